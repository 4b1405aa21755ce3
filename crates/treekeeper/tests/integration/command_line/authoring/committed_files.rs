//! `validate` gives the verdict of `plan --worktree`, and warns of rules and globs that have no effect.

use std::fs;
use std::os::unix::fs::symlink;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const SETTINGS: &str =
    "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\n[[validate]]\npaths = ['/m/**']\nformat = 'xml'\n";

/// Runs both commands, which must end with `status`, and returns what `validate` said.
fn both(fixture: &Fixture, status: i32) -> String {
    let top = fixture.repository.path();
    fixture
        .treekeeper
        .run_in(&top, &["plan", "--worktree"])
        .expect(status);
    fixture
        .treekeeper
        .run_in(&top.join("m"), &["validate"])
        .expect(status)
        .stderr
}

#[test]
fn gitignored_files_are_skipped_unless_tracked() {
    let ignored = "*.swp\nbuild/\n.#*\n";
    let fixture = Fixture::synced(&[
        ("treekeeper.toml", SETTINGS),
        (".gitignore", ignored),
        ("m/a", "<a/>"),
    ]);
    let top = fixture.repository.path();
    fs::create_dir(top.join("m/build")).unwrap();
    for name in ["m/.a.swp", "m/build/b"] {
        fs::write(top.join(name), "\0").unwrap();
    }
    symlink("lock", top.join(".#a.zk")).unwrap();
    assert_eq!(both(&fixture, 0), "");
    fixture.repository.git(&["add", "--force", "m/build/b"]);
    assert!(both(&fixture, 1).contains("/m/build/b is not well-formed"));
}

#[test]
fn file_stored_as_an_lfs_pointer_is_rejected() {
    let fixture = Fixture::synced(&[("treekeeper.toml", SETTINGS), ("m/a", "<a/>")]);
    let top = fixture.repository.path();
    fs::write(top.join(".gitattributes"), "*.big filter=lfs\n").unwrap();
    fs::write(top.join("m/b.big"), "<b/>").unwrap();
    assert_eq!(both(&fixture, 0), "");
    let clean =
        "cat >/dev/null; printf 'version https://git-lfs.github.com/spec/v1\\noid sha256:00\\nsize 4\\n'";
    fixture.repository.git(&["config", "filter.lfs.clean", clean]);
    assert!(both(&fixture, 1).contains("m/b.big is a Git LFS pointer"));
}

#[test]
fn ineffective_rules_and_globs_produce_warnings() {
    let fixture = Fixture::new();
    let settings = "[[mount]]\nat = '/m'\nfrom = 'm.yaml'\nlayout = 'leaves'\n\
                    [[mount]]\nat = '/empty'\nfrom = 'empty.yaml'\nlayout = 'leaves'\n\
                    [[validate]]\npaths = ['/m']\nformat = 'yaml'\n\
                    [[validate]]\npaths = ['/m/a', '/m/*.{yml,yaml}']\nformat = 'yaml'\nschema = 's.json'\n\
                    [[validate]]\npaths = ['/m/*']\nexclude = ['/m/a']\nformat = 'json'\n\
                    [ownership]\nignore = ['/m/shard?', '/m/hosts[0]']\n";
    let files = [
        ("treekeeper.toml", settings),
        ("m.yaml", "a: 1\n"),
        ("empty.yaml", ""),
        ("s.json", r#"{"typ":"object"}"#),
    ];
    fixture.commit("first", &files);
    let warnings = |said: &str| {
        said.lines()
            .filter(|line| line.starts_with("warning") && line.contains("[TK"))
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    let synced = warnings(&fixture.said(&["sync", "--force"]));
    assert_snapshot!(synced.join("\n"), @r#"
    warning: treekeeper.toml:10: this [[validate]] rule matches only znodes without data, such as directories [TK0581]
    warning: treekeeper.toml:17: this [[validate]] rule excludes every znode that it matches [TK0581]
    warning: treekeeper.toml:15: the schema s.json accepts every value [TK0581]
    warning: treekeeper.toml:13: {yml,yaml} is not a supported wildcard and is matched literally; write "/m/*.yml", "/m/*.yaml" [TK0585]
    warning: treekeeper.toml:21: ? is not a supported wildcard and is matched literally; write "/m/shard*", or a glob for each alternative [TK0585]
    "#);
    let validated = fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &["validate"])
        .expect(0);
    assert_eq!(warnings(&validated.stderr).len(), synced.len());
    assert!(fixture.session().children("/empty").is_empty());
}
