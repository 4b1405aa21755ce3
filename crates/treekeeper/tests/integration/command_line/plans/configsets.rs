//! `plan --base` on Solr's files: schemas outside a whole configset, and files that Solr cannot load.

use super::base::PullRequest;

const SCHEMA: &str = "<schema version='1.6'><uniqueKey>id</uniqueKey>\n\
                      <field name='id' type='string'/><field name='price' type='pint'/><!--more-->\n\
                      <fieldType name='string' class='solr.StrField'/>\
                      <fieldType name='pint' class='solr.IntPointField'/></schema>";

fn mount(at: &str, from: &str) -> String {
    format!("[[mount]]\nat = '{at}'\nfrom = '{from}'\nlayout = 'files'\ntrim = false\n")
}

/// Returns a pull request that changes the type of a field in a repository with only this schema.
fn retyped(settings: &str, file: &str) -> PullRequest {
    let others = [("treekeeper.toml", settings), ("other/notes", "")];
    let new = SCHEMA.replace("type='pint'", "type='string'");
    PullRequest::new(
        &[&others[..], &[(file, SCHEMA)]].concat(),
        &[&others[..], &[(file, &new)]].concat(),
    )
}

#[test]
fn schema_is_compared_without_its_solrconfig() {
    for name in ["schema.xml", "managed-schema", "managed-schema.xml", "books.xml"] {
        let request = retyped(&mount("/configs/shop", "solr/shop"), &format!("solr/shop/{name}"));
        let output = request.printed("--check", 3);
        assert!(output.contains("price: pint -> string"), "{name}: {output}");
        assert!(!output.contains("warning"), "{name}: {output}");
    }
}

#[test]
fn schema_outside_a_configset_is_reported_with_its_mount() {
    let mut warnings = String::new();
    for (at, from, file) in [
        ("/shop", "solr/shop", "solr/shop/schema.xml"),
        ("/configs", "shop/conf", "shop/conf/schema.xml"),
        ("/solr", "solr", "solr/shop/schema.xml"),
        ("/solr", "solr", "solr/shop/conf/managed-schema"),
        ("/shop/schema.xml", "shop/schema.xml", "shop/schema.xml"),
        ("/other", "other", "solr/shop/schema.xml"),
    ] {
        let json = retyped(&mount(at, from), file).json("--check");
        warnings += &format!("{}\n", json["warnings"][0].as_str().unwrap());
    }
    insta::assert_snapshot!(warnings, @r#"
    the schema /shop/schema.xml was not compared, because it is in no configset: mount solr/shop with `at = "/configs/shop"`
    the schema /configs/schema.xml was not compared, because it is in no configset: mount shop/conf with `at = "/configs/shop"`
    the schema /solr/shop/schema.xml was not compared, because it is in no configset: mount solr with `at = "/configs"`
    the schema /solr/shop/conf/managed-schema was not compared, because it is in no configset: mount solr with `at = "/configs"` and `subdirectory = "conf"`
    the schema /shop/schema.xml was not compared, because it is in no configset: mount shop/schema.xml with `at = "/configs/shop/schema.xml"`
    the schema solr/shop/schema.xml was not compared, because it is in no configset: mount solr/shop with `at = "/configs/shop"`
    "#);
}

#[test]
fn other_programs_schemas_are_not_reported() {
    let settings = mount("/configs/billing", "billing") + &mount("/types", "types");
    let files = |text| {
        [
            ("treekeeper.toml", &*settings),
            ("billing/schema.xml", text),
            ("types/schema.xml", text),
        ]
    };
    let request = PullRequest::new(
        &files("<schema><element name='a'/></schema>"),
        &files("<schema><element name='b'/></schema>"),
    );
    assert!(!request.printed("--check", 0).contains("warning"));
}

const CONFIG: &str = "<config><schemaFactory class='ClassicIndexSchemaFactory'/><!--more--></config>";

/// Returns a pull request from one schema and configuration to another, with these further settings.
fn edited(settings: &str, [old, new]: [[&str; 2]; 2]) -> PullRequest {
    let mounts = mount("/configs", "solr");
    let more = format!("{mounts}{settings}");
    let files = |settings, [schema, config]: [_; 2]| {
        [
            ("treekeeper.toml", settings),
            ("solr/shop/schema.xml", schema),
            ("solr/shop/solrconfig.xml", config),
        ]
    };
    PullRequest::new(&files(&*mounts, old), &files(&*more, new))
}

fn with(more: &str) -> String {
    SCHEMA.replace("<!--more-->", more)
}

#[test]
fn check_refuses_a_configset_that_solr_cannot_load() {
    let mut reasons = String::new();
    for [schema, config] in [
        [&*with("<field name='shelf' type='strng'/>"), CONFIG],
        [&SCHEMA.replace("type='pint'", "type='pnit'"), CONFIG],
        [&SCHEMA.replace("type='pint'", ""), CONFIG],
        [&with("<field name='shelf'"), CONFIG],
        [&format!("{SCHEMA}\n>>>>>>> main"), CONFIG],
        ["", CONFIG],
        [SCHEMA, "<config>\n<query></config>"],
        [
            &with("<field name='tags' type='string' multiValue='true'/>"),
            CONFIG,
        ],
        [
            SCHEMA,
            "<config><initParams><float name='tie'>0,1</float></initParams></config>",
        ],
    ] {
        let request = edited(
            "[[allow]]\nreindex = 'shop'\nreason = 'any'\n",
            [[SCHEMA, CONFIG], [schema, config]],
        );
        request.plan("--check").expect(3);
        reasons += &format!("{}\n", request.json("--check")["reasons"]);
        assert!(request.printed("", 0).contains("Solr would fail to load"));
    }
    insta::assert_snapshot!(reasons, @r#"
    ["shelf: of the undefined type strng. Solr would fail to load a collection of shop."]
    ["price: of the undefined type pnit. Solr would fail to load a collection of shop."]
    ["price: defined without a type. Solr would fail to load a collection of shop."]
    ["schema.xml: not well-formed XML at line 3. Solr would fail to load a collection of shop."]
    ["schema.xml: not well-formed XML at line 4. Solr would fail to load a collection of shop."]
    ["schema.xml: not well-formed XML at line 1. Solr would fail to load a collection of shop."]
    ["solrconfig.xml: not well-formed XML at line 2. Solr would fail to load a collection of shop."]
    ["tags: defined with multiValue instead of multiValued. Solr would fail to load a collection of shop."]
    ["tie: not a number such as 0.5. Solr would fail to load a collection of shop."]
    "#);
}

#[test]
fn unloadable_configset_gets_no_allow_entry() {
    let request = edited(
        "",
        [
            [SCHEMA, CONFIG],
            [&SCHEMA.replace("type='pint'", "type='pnit'"), CONFIG],
        ],
    );
    for format in ["text", "markdown", "json"] {
        let output = request.printed(&format!("--check --format {format}"), 3);
        assert!(
            output.contains("TK1035") && !output.contains("reindex"),
            "{output}"
        );
    }
}

#[test]
fn fault_that_is_uncertain_or_older_than_the_commit_passes() {
    let undefined = "<field name='shelf' type='strng'/>";
    let include = "<xi:include xmlns:xi='http://www.w3.org/2001/XInclude' href='types.xml'/>";
    let stop = "<fieldType name='t' class='solr.TextField'><analyzer><filter name='stop' words='a.txt'/></analyzer></fieldType>";
    for (old, new) in [
        ("", stop),
        ("", &format!("{include}{undefined}")),
        ("", "<field name='shelf' type='${shelf.type:strng}'/>"),
        (undefined, &format!("{undefined}<field name='size' type='pint'/>")),
        ("<field", "\n<field"),
        ("<field", undefined),
    ] {
        edited("", [[&with(old), CONFIG], [&with(new), CONFIG]])
            .plan("--check")
            .expect(0);
    }
}

#[test]
fn added_configset_must_load_unless_the_base_has_its_files() {
    let settings = mount("/configs", "solr");
    let settings = ("treekeeper.toml", &*settings);
    let broken = with("<field name='shelf' type='strng'/>");
    let broken = ("solr/shop/schema.xml", &*broken);
    let sound = ("solr/till/schema.xml", SCHEMA);

    let added = PullRequest::new(&[settings, sound], &[settings, sound, broken]);
    added.plan("--check").expect(3);

    let mounted = PullRequest::new(&[sound, broken], &[settings, sound, broken]);
    assert!(
        mounted
            .printed("--check", 0)
            .contains("warning: shelf: of the undefined type")
    );
}

#[test]
fn check_refuses_a_deleted_schema_unless_its_configset_goes_too() {
    let settings = mount("/configs", "solr").replace("trim = false", "");
    let kept = [("treekeeper.toml", &*settings), ("solr/till/schema.xml", SCHEMA)];
    let config = [&kept[..], &[("solr/shop/solrconfig.xml", CONFIG)]].concat();
    let whole = [&config[..], &[("solr/shop/schema.xml", SCHEMA)]].concat();

    let request = PullRequest::new(&whole, &config);
    assert!(request.printed("--check", 3).contains("schema.xml: deleted"));
    PullRequest::new(&whole, &kept).plan("--check").expect(0);
}

#[test]
fn file_that_a_rule_calls_invalid_keeps_its_exit_code() {
    let rule = "[[validate]]\npaths = ['/configs/**/*.xml']\nformat = 'xml'\n";
    edited(rule, [[SCHEMA, CONFIG], ["<schema>", CONFIG]])
        .plan("--check")
        .expect(1);
}

#[test]
fn comment_leads_with_the_verdict_and_has_equal_findings_once() {
    let settings = mount("/configs", "solr");
    let new = SCHEMA.replace("type='pint'", "type='string'");
    let files = |schema| {
        let mut files = vec![("treekeeper.toml", &*settings)];
        files.extend(["solr/logs/schema.xml", "solr/shop/schema.xml"].map(|name| (name, schema)));
        files
    };
    let request = PullRequest::new(&files(SCHEMA), &files(&new));

    let comment = request.printed("--check --format markdown", 3);
    let (visible, folded) = comment.split_once("<details>").unwrap();
    insta::assert_snapshot!(visible, @r#"
    **Blocked: a schema change would break the index of `logs`, `shop`.**

    `price`: `pint` → `string`. If a collection of `logs`, `shop` holds this field, Solr would refuse new documents and fail queries on it. (TK1031)

    If no document has this field, or you will reindex, add this entry to `treekeeper.toml` (for clusters with `allow_from_git`):

    ```toml
    [[allow]]
    reindex = "logs"
    reason = "say why"
    [[allow]]
    reindex = "shop"
    reason = "say why"
    ```
    "#);
    assert!(folded.contains("Plan: 0 to create, 2 to change"), "{folded}");

    let text = request.printed("--check", 3);
    assert_eq!(text.matches("If no document has this field").count(), 1, "{text}");
    assert!(!text.contains("hint:"), "{text}");
}

#[test]
fn comment_keeps_the_harm_of_long_findings_and_folds_many_warnings() {
    let settings = mount("/configs", "solr");
    let long = |kind: &str| {
        let name = "contributor_organisation_name".repeat(20);
        String::from_iter((0..30).map(|number| format!("<field name='{name}{number}' type='{kind}'/>")))
    };
    let old = SCHEMA.replace("<!--more-->", &long("pint"));
    let new = SCHEMA.replace("<!--more-->", &long("string"));
    let strays = ["a", "b", "c", "d", "e"].map(|name| format!("old/{name}/schema.xml"));
    let files = |schema| {
        let mut files = vec![("treekeeper.toml", &*settings), ("solr/shop/schema.xml", schema)];
        files.extend(strays.iter().map(|name| (name.as_str(), schema)));
        files
    };
    let request = PullRequest::new(&files(&old), &files(&new));

    let comment = request.printed("--check --format markdown", 3);
    assert!(
        comment.contains("refuse new documents and fail queries on them. (TK1031)"),
        "{comment}"
    );
    let (visible, _) = comment
        .split_once("<summary>2 more warnings</summary>")
        .expect(&comment);
    assert_eq!(visible.matches("Warning: ").count(), 3, "{comment}");
}
