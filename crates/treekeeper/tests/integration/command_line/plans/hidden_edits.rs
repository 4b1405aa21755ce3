//! Warnings about edits of a configset that Solr will not read.

use crate::support::fixture::Fixture;

const MOUNT: &str = "[[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n";
const CONFIG: &str = "<config>\n\
    <requestHandler name='/select' class='solr.SearchHandler'><int name='rows'>10</int></requestHandler>\n\
    <requestHandler name='/query' class='solr.SearchHandler'><int name='rows'>11</int></requestHandler>\n\
    <updateHandler><autoCommit><maxTime>12</maxTime><maxDocs>13</maxDocs></autoCommit></updateHandler>\n\
    <query><filterCache size='14' autowarmCount='${warm:15}'/></query>\n\
    </config>\n";
const OVERLAY: &str = r#"{
    "requestHandler": {"/select": {"name": "/select", "class": "solr.SearchHandler", "rows": 50}},
    "props": {"updateHandler": {"autoCommit": {"maxTime": 1}}, "query": {"filterCache": {"size": 1}}},
    "userProps": {"warm": 1}
}"#;

#[test]
fn plan_warns_of_an_edit_that_the_overlay_replaces() {
    let files = |config| [("treekeeper.toml", MOUNT), ("solr/shop/solrconfig.xml", config)];
    let fixture = Fixture::synced(&files(CONFIG));
    fixture
        .session()
        .create("/configs/shop/configoverlay.json", OVERLAY.as_bytes());

    let edits = [
        ("10", Some("handler \"/select\"")),
        ("11", None),
        ("12", Some("property updateHandler.autoCommit.maxTime")),
        ("13", None),
        ("14", Some("property query.filterCache.size")),
        ("15", Some("the default of property warm")),
    ];
    let configs = edits.map(|(value, _)| CONFIG.replace(value, "20"));
    for (config, (_, expected)) in configs.iter().zip(edits) {
        fixture.push_files(&files(config));
        let warnings = fixture.run("plan").expect(0).stderr;
        let hidden = warnings.lines().filter_map(|line| {
            Some(
                line.strip_prefix("warning: the change to ")?
                    .split_once(" has no effect")?
                    .0,
            )
        });
        assert_eq!(Vec::from_iter(hidden), Vec::from_iter(expected), "{warnings}");
    }
}

/// Returns what `validate` says about a configset with this configuration, and a schema in this file.
fn validated(config: &str, schema: &str) -> String {
    let fixture = Fixture::new();
    fixture.push_files(&[
        ("treekeeper.toml", MOUNT),
        ("solr/shop/solrconfig.xml", &format!("<config>{config}</config>")),
        (&format!("solr/shop/{schema}"), "<schema/>"),
    ]);
    fixture.said(&["validate", &fixture.repository.url()])
}

#[test]
fn validate_warns_of_a_schema_that_solr_will_convert() {
    let classic = "<schemaFactory class=\"ClassicIndexSchemaFactory\"/>";
    let chain = |is_default: bool| {
        format!(
            "<updateRequestProcessorChain default='${{update.autoCreateFields:{is_default}}}'>\
             <processor class='solr.AddSchemaFieldsUpdateProcessorFactory'/>\
             <processor class='solr.RunUpdateProcessorFactory'/></updateRequestProcessorChain>"
        )
    };
    for (config, is_schemaless) in [
        (String::new(), false),
        (
            "<schemaFactory class='ManagedIndexSchemaFactory'/>".to_owned(),
            false,
        ),
        (chain(false), false),
        (chain(true), true),
    ] {
        let said = validated(&config, "schema.xml");
        assert!(said.contains("TK0589") && said.contains(classic), "{said}");
        assert_eq!(said.contains("schemaless"), is_schemaless, "{said}");
    }
    for (config, schema) in [(classic, "schema.xml"), ("", "managed-schema.xml")] {
        assert!(!validated(config, schema).contains("TK0589"));
    }
}

#[test]
fn xml_rule_of_the_example_accepts_entity_files() {
    let settings = include_str!("../../../../../../examples/solr/treekeeper.toml");
    let declaring =
        "<!DOCTYPE config [<!ENTITY extra SYSTEM 'solrconfig_extra.xml'>]><config>&extra;</config>";
    for (config, extra, status) in [
        (declaring, "<a/>\n<b/>\n", 0),
        (declaring, "<!-- nothing -->", 0),
        (declaring, "<a/>\n<b/>\n<c></d>\n", 1),
        ("<config/>", "<a/>\n<b/>\n", 1),
    ] {
        let fixture = Fixture::new();
        fixture.push_files(&[
            ("treekeeper.toml", settings),
            ("configsets/shop/solrconfig.xml", config),
            ("configsets/shop/solrconfig_extra.xml", extra),
        ]);
        let errors = fixture.run("plan").expect(status).stderr;
        assert_eq!(
            errors.contains("extra.xml:3:"),
            extra.contains("</d>"),
            "{errors}"
        );
    }
}
