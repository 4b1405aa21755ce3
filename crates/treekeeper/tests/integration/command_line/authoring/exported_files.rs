//! `export --layout`: a tree of other programs becomes a repository, and the plan after it is empty.

use std::collections::BTreeMap;
use std::path::Path;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

/// A Solr cluster with two configsets and its run-time data.
fn solr() -> Fixture {
    let fixture = Fixture::new();
    for (path, data) in [
        ("/configs", ""),
        ("/configs/shop", "{\"trusted\":true}"),
        ("/configs/shop/schema.xml", "<schema name=\"shop\"/>\n"),
        ("/configs/shop/params.json", "{ \"params\": {} }"),
        ("/configs/shop/lang", ""),
        ("/configs/shop/lang/stopwords_en.txt", "the\r\nand\r\n"),
        ("/configs/_default", ""),
        ("/configs/_default/empty", ""),
        ("/live_nodes", ""),
    ] {
        fixture.session().create(path, data.as_bytes());
    }
    fixture
}

/// Runs treekeeper in the work tree of the repository.
fn export(fixture: &Fixture, arguments: &[&str]) -> String {
    let output = fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &[&["export"], arguments].concat());
    fixture.both(&output)
}

fn files(directory: &Path) -> Vec<String> {
    let mut found = Vec::new();
    let mut waiting = vec![directory.to_owned()];
    while let Some(place) = waiting.pop() {
        for entry in std::fs::read_dir(&place).expect("a directory") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                waiting.push(path)
            } else {
                found.push(
                    path.strip_prefix(directory)
                        .expect("it is below")
                        .display()
                        .to_string(),
                )
            }
        }
    }
    found.sort();
    found
}

#[test]
fn export_with_mount_produces_an_empty_plan() {
    let fixture = solr();
    assert_snapshot!(export(&fixture, &["--layout", "files", "--mount", "/configs", "solr"]), @"
    warning: the files include /configs/*/params.json, although an application writes there (written by Solr's APIs)
    hint: a sync can revert an application's writes: remove the application's znodes from the files and list them in `ignore` of [ownership]
    Exported 5 files to solr; mounted at /configs in treekeeper.toml.
    hint: some files have CRLF line endings, which git may convert; to preserve them, run `echo 'solr/** -text' >> .gitattributes`
    ");
    assert_snapshot!(files(&fixture.repository.path().join("solr")).join("\n"), @"
    _default/empty
    shop/.znode-data
    shop/lang/stopwords_en.txt
    shop/params.json
    shop/schema.xml
    ");
    let settings = std::fs::read_to_string(fixture.repository.path().join("treekeeper.toml"));
    assert_snapshot!(settings.expect("it was written"), @r#"
    # The repository file: which files become which znodes, and the rules for them.
    # Servers and credentials belong in the machine configuration.

    # A sync keeps the changes of other clients, and is refused if a commit conflicts with them.
    on_drift = "never-overwrite"

    [[mount]]
    at = "/configs"
    from = "solr"
    layout = "files"
    "#);
    fixture.commit_work_tree("adopted");
    assert_snapshot!(fixture.printed(&["plan"]), @"Nothing to change: 8 znodes are in sync.");
    let before: BTreeMap<_, _> = fixture.freeze_tree();
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(
        fixture.freeze_tree(),
        before,
        "the first sync takes over and writes nothing"
    );
}

#[test]
fn single_znode_is_exported_as_a_single_file() {
    let fixture = solr();
    let file = "schema.xml";
    export(
        &fixture,
        &["--layout", "files", "--mount", "/configs/shop/schema.xml", file],
    );
    let written = std::fs::read_to_string(fixture.repository.path().join(file)).expect("it was written");
    assert_eq!(written, "<schema name=\"shop\"/>\n");
    fixture.commit_work_tree("adopted");
    assert_snapshot!(fixture.printed(&["plan"]), @"Nothing to change: 1 znode is in sync.");

    assert_snapshot!(export(&fixture, &["--layout", "files", "/configs/shop/schema.xml", file]), @"
    error[TK1209]: schema.xml already exists
    hint: choose a new name
    ");
}

#[test]
fn export_layout_reports_invalid_arguments_and_unsupported_znodes() {
    let fixture = solr();
    let said = |arguments: &[&str]| export(&fixture, &[&["--layout", "files"], arguments].concat());
    fixture.session().create("/configs/shop/.git", b"x");
    assert_snapshot!([
        said(&["/", "x"]),
        said(&["--mount", "/live_nodes", "x"]),
        said(&["--mount", "/configs", "../x"]),
        said(&["--strict", "/configs", "x"]),
        said(&["--mount", "/configs", "x"]),
        said(&["/configs", "x"]),
        said(&["--mount", "/configs", "y"]),
    ].join("\n"), @"
    error: --layout requires a znode below the root, such as /configs

    refused[TK1303]: /live_nodes holds the runtime state of another system; a sync from git would overwrite that system's changes
    hint: name only that system's configuration; if the znodes are your own, write a [[mount]] with `i_know = true`

    error: --mount writes treekeeper.toml in the working directory, so the files must be inside that directory
    hint: run the command in the directory that contains the tree files, and export to a subdirectory

    warning: the files include /configs/*/params.json, although an application writes there (written by Solr's APIs)
    hint: a sync can revert an application's writes: remove the application's znodes from the files and list them in `ignore` of [ownership]
    warning: /configs/shop/.git is omitted: git cannot store a file with this name
    error[TK1138]: nothing was exported: 1 znode cannot be written as a tree file
    hint: syncing this file would delete the omitted znodes, unless they are listed in `protect` of [delete]

    warning: the files include /configs/*/params.json, although an application writes there (written by Solr's APIs)
    hint: a sync can revert an application's writes: remove the application's znodes from the files and list them in `ignore` of [ownership]
    Exported 5 files to x; mounted at /configs in treekeeper.toml.
    hint: some files have CRLF line endings, which git may convert; to preserve them, run `echo 'x/** -text' >> .gitattributes`
    warning: /configs/shop/.git is omitted: git cannot store a file with this name
    error[TK1138]: the export is incomplete: 1 znode omitted
    hint: syncing this file would delete the omitted znodes, unless they are listed in `protect` of [delete]

    warning: the files include /configs/*/params.json, although an application writes there (written by Solr's APIs)
    hint: a sync can revert an application's writes: remove the application's znodes from the files and list them in `ignore` of [ownership]
    error[TK1209]: x is not empty: the existing files would also become znodes
    hint: choose a new directory, or delete the existing directory with `rm -r x`

    warning: the files include /configs/*/params.json, although an application writes there (written by Solr's APIs)
    hint: a sync can revert an application's writes: remove the application's znodes from the files and list them in `ignore` of [ownership]
    error[TK1304]: treekeeper.toml already has a different mount at /configs
    hint: remove the existing mount, or correct its `from`
    ");
}

#[test]
fn leaves_layout_exports_a_single_yaml_file() {
    let fixture = Fixture::new();
    for (path, data) in [
        ("/config", ""),
        ("/config/shop", ""),
        ("/config/shop/server", ""),
        ("/config/shop/server/port", "8080"),
        ("/config/shop/null", "null"),
        ("/config/shop/empty", ""),
        ("/config/shop/text", "a: b\n# c\n"),
    ] {
        fixture.session().create(path, data.as_bytes());
    }
    let said = export(
        &fixture,
        &["--layout", "leaves", "--mount", "/config/shop", "shop.yaml"],
    );
    let file = std::fs::read_to_string(fixture.repository.path().join("shop.yaml")).expect("it was written");
    assert_snapshot!(said + &file, @r#"
    Exported 1 file to shop.yaml; mounted at /config/shop in treekeeper.toml.
    empty:
    "null": "null"
    server:
      port: 8080
    text: "a: b\n# c\n"
    "#);
    fixture.commit_work_tree("adopted");
    assert_snapshot!(fixture.printed(&["plan"]), @"Nothing to change: 6 znodes are in sync.");
    assert_snapshot!(export(&fixture, &["--layout", "leaves", "/config/shop", "shop.txt"]), @"error: --layout leaves writes one YAML file: name it FILE.yaml");
}
