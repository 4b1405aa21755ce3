//! Mounts of Spring files from git to the server, and the warnings about mounted files.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

fn mount(from: &str, more: &str) -> String {
    format!("[[mount]]\nat = '/c'\nfrom = '{from}'\nlayout = 'leaves'\n{more}")
}

#[test]
fn the_prod_layer_replaces_lists_and_selects_its_documents() {
    let fixture = Fixture::new();
    let prod = "admins[0]=root\nlog.sql=DEBUG\nlog=WARN\n#---\nspring.profiles=dev\nauth=off\n";
    fixture.commit(
        "first",
        &[
            ("base/treekeeper.toml", &mount("a.yaml", "")),
            (
                "base/a.yaml",
                "admins: [ann, guest, intern]\nauth: on\nlog: INFO\n",
            ),
            (
                "prod/treekeeper.toml",
                &mount("a.properties", "profiles = ['prod']\n"),
            ),
            ("prod/a.properties", prod),
        ],
    );
    fixture.configure("[git]\npath = ['base', 'prod']\n");
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(fixture.session().children("/c"), ["admins[0]", "auth", "log"]);
    for (path, text) in [
        ("admins[0]", "root"),
        ("auth", "on"),
        ("log", "WARN"),
        ("log/sql", "DEBUG"),
    ] {
        assert_eq!(fixture.session().get(&format!("/c/{path}")), text.as_bytes());
    }
    let blamed = fixture.printed(&["blame", "/c/log"]);
    assert!(blamed.contains("prod/a.properties:3"), "{blamed}");
}

#[test]
fn repeated_keys_and_stray_files_are_warnings_of_validate_plan_and_sync() {
    let fixture = Fixture::new();
    let files = "[[mount]]\nat = '/s'\nfrom = 'solr'\nlayout = 'files'\nignore = ['*.md'%]\n";
    let commit = |name: &str, ignored: &str, properties: &str| {
        let settings = mount("a.properties", &files.replace('%', ignored));
        let files = [
            ("treekeeper.toml", settings.as_str()),
            ("a.properties", properties),
            ("solr/schema.xml", "<schema/>"),
            ("solr/._schema.xml", "x"),
            ("solr/.DS_Store", "x"),
            ("solr/lang/.gitkeep", ""),
        ];
        fixture.commit(name, &files);
    };
    let warnings = |command: &str| {
        let said = fixture.said(&[command]);
        let warnings = said.lines().filter(|line| line.starts_with("warning"));
        warnings.collect::<Vec<_>>().join("\n")
    };
    commit("first", "", "db.password=hunter2\ndb.password=hunter3\n");
    assert_snapshot!(fixture.said(&["validate", fixture.repository.path().to_str().unwrap()]), @r#"
    warning[TK1360]: duplicate key db.password; the last value is used
     --> a.properties:2:1
      |
    2 | db.password=•••
      | ^^^^^^^^^^^^^^^
      = help: remove the earlier line

    warning[TK1361]: 3 git or desktop metadata files, such as solr/.DS_Store, would become znodes
     --> REPOSITORY/treekeeper.toml:7:1
      |
    7 | from = 'solr'
      | ^^^^^^^^^^^^^ mounted here
      = help: set `ignore = ["*.md", ".DS_Store", "._*", ".gitkeep"]` in the [[mount]]

    warning[TK0580]: /s/._schema.xml is not well-formed XML: unexpected text or markup; a document must have exactly one root element
     --> REPOSITORY/solr/._schema.xml:1:1
      |
    1 | x
      | ^
      = help: correct the file; if the application reads it as it is, set `content_warnings = false` in the [[mount]]
    "#);
    let planned = warnings("plan");
    assert_snapshot!(planned, @r#"
    warning: a.properties:2: duplicate key db.password; the last value is used; remove the earlier line
    warning: treekeeper.toml:7: 3 git or desktop metadata files, such as solr/.DS_Store, would become znodes; set `ignore = ["*.md", ".DS_Store", "._*", ".gitkeep"]` in the [[mount]]
    warning: /s/._schema.xml is not well-formed XML: unexpected text or markup; a document must have exactly one root element (line 1); correct the file; if the application reads it as it is, set `content_warnings = false` in the [[mount]] [TK0580]
    "#);
    assert_eq!(warnings("sync"), planned);
    assert_eq!(fixture.session().get("/c/db/password"), b"hunter3");
    commit(
        "second",
        r#", ".DS_Store", "._*", ".gitkeep""#,
        "db.password=hunter3\n",
    );
    assert_eq!(warnings("plan"), "");
}

#[test]
fn default_server_accepts_a_file_at_the_default_size_limit() {
    let fixture = Fixture::new();
    let bytes = treekeeper_sources::LayerLimits::default().node_data_bytes;
    assert!(bytes >= 1_000_000);
    let settings = "[[mount]]\nat = '/s'\nfrom = 'solr'\nlayout = 'files'\n";
    for letter in ["x", "y"] {
        let text = letter.repeat(bytes);
        fixture.commit(
            letter,
            &[
                ("treekeeper.toml", settings),
                ("solr/a", &text),
                ("solr/b", &text),
            ],
        );
        fixture.treekeeper.run(&["sync"]).expect(0);
        assert!(fixture.printed(&["plan"]).starts_with("Nothing to change"));
    }
}
