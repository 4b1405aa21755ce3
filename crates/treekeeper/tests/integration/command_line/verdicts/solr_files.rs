//! Solr loads the files that a sync wrote, or the sync warns that it does not.

use crate::support::fixture::Fixture;

const MOUNT: (&str, &str) = (
    "treekeeper.toml",
    "on_drift = 'never-overwrite'\n[[mount]]\nat = '/configs'\nfrom = 'c'\nlayout = 'files'\n",
);
const CONFIG: &str = "/configs/shop/solrconfig.xml";

fn including(root: &str, href: &str) -> String {
    format!("<{root} xmlns:x='http://www.w3.org/2001/XInclude'><x:include href='{href}'/></{root}>")
}

/// Commits exactly these files of the configset `shop`.
fn commit_shop_files(fixture: &Fixture, files: &[(&str, &str)]) {
    let names: Vec<String> = files.iter().map(|(name, _)| format!("c/shop/{name}")).collect();
    let mut all = vec![MOUNT, ("c/logs/solrconfig.xml", "<config/>")];
    all.extend(
        names
            .iter()
            .zip(files)
            .map(|(name, (_, text))| (&name[..], *text)),
    );
    fixture.commit("next", &all);
}

fn run(fixture: &Fixture, command: &str) -> String {
    fixture.both(
        &fixture
            .treekeeper
            .run(&command.split(' ').collect::<Vec<_>>())
            .expect(0),
    )
}

fn sync(fixture: &Fixture, files: &[(&str, &str)]) -> String {
    commit_shop_files(fixture, files);
    run(fixture, "sync")
}

fn last_write(fixture: &Fixture, path: &str) -> i64 {
    fixture.session().try_get(path).unwrap().1.mzxid
}

fn is_written_with(fixture: &Fixture, file: &str) -> bool {
    last_write(fixture, CONFIG) == last_write(fixture, &format!("/configs/shop/{file}"))
}

#[test]
fn including_file_is_rewritten_only_when_an_included_file_changes() {
    let cases = [
        (including("config", "parts/a b.xml"), true),
        (including("config", "./parts/a%20b.xml"), true),
        (including("config", "solrres:/parts/a%20b.xml"), true),
        (including("config", "more/list.xml"), true),
        (
            format!(
                "\u{feff}<?xml version='1.0'?>\r\n{}\r\n",
                including("config", "more/list.xml")
            ),
            true,
        ),
        (
            "<!DOCTYPE config [<!ENTITY a SYSTEM 'more/list.xml'>]><config>&a;</config>".to_owned(),
            true,
        ),
        (including("config", "a b.xml"), false),
        (including("config", "solrconfig.xml"), false),
        (
            format!("<config><!-- {} --></config>", including("old", "parts/a b.xml")),
            false,
        ),
    ];
    let fixture = Fixture::new();
    let list = including("list", "../parts/a%20b.xml");
    for (config, is_included) in cases {
        for part in ["<one/>", "<two/>"] {
            sync(
                &fixture,
                &[
                    ("solrconfig.xml", &config),
                    ("more/list.xml", &list),
                    ("parts/a b.xml", part),
                ],
            );
        }

        assert_eq!(
            is_written_with(&fixture, "parts/a b.xml"),
            is_included,
            "{config}"
        );
        run(&fixture, "diff --exit-code");
    }
}

#[test]
fn sync_rollback_and_restore_rewrite_the_including_file_with_its_live_data() {
    let fixture = Fixture::new();
    let edit = |part| commit_shop_files(&fixture, &[("solrconfig.xml", "<config/>"), ("part.xml", part)]);
    edit("<one/>");
    run(&fixture, "sync");
    let live = including("config", "part.xml");
    fixture.session().set(CONFIG, live.as_bytes());
    fixture.session().set("/configs/shop/part.xml", b"<urgent/>");
    edit("<two/>");

    for command in [
        "sync --overwrite /configs/shop/part.xml",
        "rollback 1",
        "restore 2",
    ] {
        let before = last_write(&fixture, CONFIG);
        run(&fixture, command);

        assert!(
            last_write(&fixture, CONFIG) > before && is_written_with(&fixture, "part.xml"),
            "{command}"
        );
        assert_eq!(fixture.session().text(CONFIG), live);
    }
}

#[test]
fn each_batch_with_an_included_file_rewrites_the_including_file() {
    let fixture = Fixture::new();
    let config = format!(
        "<config>{}{}</config>",
        including("a", "a.xml"),
        including("b", "b.xml")
    );
    for letter in ["x", "y"] {
        let part = format!("<part>{}</part>", letter.repeat(300_000));
        commit_shop_files(
            &fixture,
            &[("solrconfig.xml", &config), ("a.xml", &part), ("b.xml", &part)],
        );
        run(&fixture, "plan --check");
        run(&fixture, "sync");
    }

    assert!(is_written_with(&fixture, "b.xml"));
    assert_eq!(fixture.session().try_get(CONFIG).unwrap().1.version, 2);
}

#[test]
fn recreated_configset_never_reuses_a_data_version() {
    let fixture = Fixture::new();
    let mut versions = Vec::new();
    for _ in 0..3 {
        sync(&fixture, &[]);
        for config in ["<one/>", "<two/>"] {
            assert!(!sync(&fixture, &[("solrconfig.xml", config)]).contains("warning"));
            assert_eq!(fixture.session().text(CONFIG), config);
            versions.push(fixture.session().try_get(CONFIG).unwrap().1.version);
        }
    }

    assert!(
        versions[0] == 0 && versions.is_sorted_by(|one, next| one < next),
        "{versions:?}"
    );
}

#[test]
fn sync_warns_about_a_schema_rewritten_by_solr() {
    let fixture = Fixture::new();
    let schema = including("schema", "part.xml");
    let edit = |name, part| {
        sync(
            &fixture,
            &[
                ("solrconfig.xml", "<config/>"),
                (name, &schema),
                ("part.xml", part),
            ],
        )
    };
    edit("schema.xml", "<one/>");
    fixture
        .session()
        .create("/configs/shop/managed-schema.xml", b"<schema/>");
    fixture.session().create("/collections", b"");
    fixture
        .session()
        .create("/collections/shop", br#"{"configName": "shop"}"#);
    assert!(
        fixture
            .refusal(&["sync", "--repair"], 3)
            .contains("without its managed schema")
    );
    assert!(
        run(&fixture, "sync --repair --remove-configset shop").contains("Solr converts schema.xml again")
    );

    edit("managed-schema.xml", "<one/>");
    fixture
        .session()
        .set("/configs/shop/managed-schema.xml", b"<schema><one/></schema>");
    assert!(edit("managed-schema.xml", "<two/>").contains("no longer includes that file"));
}

#[test]
fn sync_warns_about_edits_to_an_unused_schema_file() {
    let classic = "<schemaFactory class='solr.ClassicIndexSchemaFactory'/>";
    let cases = [
        ("<config/>".to_owned(), "managed-schema.xml", "schema.xml"),
        (
            format!("<config><!-- {classic} --></config>"),
            "managed-schema",
            "schema.xml",
        ),
        (
            format!("<config>{classic}</config>"),
            "schema.xml",
            "managed-schema.xml",
        ),
        (
            including("config", "factory.xml"),
            "schema.xml",
            "managed-schema.xml",
        ),
    ];
    for (config, read, ignored) in cases {
        let fixture = Fixture::new();
        let edit = |one, other| {
            sync(
                &fixture,
                &[
                    ("solrconfig.xml", &config),
                    ("factory.xml", classic),
                    (read, one),
                    (ignored, other),
                ],
            )
        };
        edit("<old/>", "<old/>");

        assert!(!edit("<new/>", "<old/>").contains("warning"), "{config}");
        let said = edit("<new/>", "<new/>");
        assert!(
            said.contains(&format!(
                "{ignored} has no effect, because Solr reads {read} instead"
            )),
            "{said}"
        );
        assert!(said.contains("ClassicIndexSchemaFactory"), "{said}");
    }
}
