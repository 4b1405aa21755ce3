//! The law of escapes, for what comes from git and from files: authors, subjects, names of branches and
//! files, saved plans and snapshots.

use std::fs;

use super::escapes::{HOSTILE, Law, NAME, plant, taint_history, taint_state};
use crate::support::fixture::Fixture;

/// Gives the newest commit a hostile author and subject.
fn amend(fixture: &Fixture) {
    let author = format!(
        "{} <{}@example.com>",
        HOSTILE.replace(['<', '>', '\r'], ""),
        "a\u{202e}\u{ad}"
    );
    fixture.repository.git(&[
        "commit",
        "--quiet",
        "--amend",
        "--allow-empty",
        "-m",
        HOSTILE,
        "--author",
        &author,
    ]);
}

#[test]
fn commit_authors_and_subjects_are_escaped() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let file = format!("{NAME}.zk");
    fixture.commit(
        "next",
        &[("a.zk", "/a\n  n = 2\n"), (&file, "/b\n  password = '1'\n")],
    );
    amend(&fixture);
    let mut law = Law::default();
    for arguments in [
        &["plan"][..],
        &["blame", "/a"],
        &["blame", "/a", "n"],
        &["blame", "/b", "--json"],
        &["sync", "-v"],
        &["blame", "/b"],
        &["blame", "/b", "password"],
        &["blame", "/b", HOSTILE],
        &["blame", HOSTILE],
        &["blame", &format!("/{NAME}")],
        &["status"],
        &["history"],
        &["rollback", "1", "--dry-run"],
        &["rollback", "1"],
        &["plan"],
        &["unpin"],
        &["sync"],
    ] {
        law.run(&fixture, arguments);
    }
    let said = fixture.treekeeper.stdout(&["blame", "/b"]);
    assert!(
        said.contains(r"x\u{1b}[31m") && said.contains(r"a\u{202e}\u{ad}@example.com"),
        "{said}"
    );
    taint_state(&fixture, &["by", "at"]);
    taint_history(&fixture);
    for arguments in [
        &["blame", "/b"][..],
        &["blame", "/b", "--json"],
        &["history"],
        &["history", "--json"],
    ] {
        law.run(&fixture, arguments);
    }
    fixture.repository.git(&["branch", "b\u{202e}\u{ad}<b>@ops"]);
    for arguments in [
        &["plan", "--branch", "absent"][..],
        &["plan", "--branch", "absent", "--format", "markdown"],
        &["plan", "--branch", "b\u{202e}\u{ad}<b>@ops"],
        &["plan", "--path", "d\u{202e}", "--format", "markdown"],
        &["doctor", "--branch", "absent"],
    ] {
        law.run(&fixture, arguments);
    }
    law.hold(15);
}

#[test]
fn file_names_and_repository_settings_are_escaped() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let mut law = Law::default();
    let file = format!("{NAME}.zk");
    let glob = format!(
        "[delete]\nprotect = [\"/a/{}\"]\n",
        NAME.replace('\u{202e}', "\\u202E")
    );
    let key = "\"x\u{202e}\u{ad}\" = 1\n";
    fixture.session().create(&format!("/a/{NAME}"), b"{}");
    for files in [
        &[(&*file, "/a\n  n = \u{202e}\n  <b>@ops\n")][..],
        &[(&*file, "/a\n"), ("b.zk", "/a\n")],
        &[("a.zk", "/a\n"), ("treekeeper.toml", &glob)],
        &[("a.zk", "/a\n"), ("treekeeper.toml", key)],
        &[
            ("a.zk", "/a\n"),
            ("treekeeper.toml", "[delete]\nprotect = ['x\u{202e}']\n"),
        ],
    ] {
        fixture.commit("hostile", files);
        let names = files.iter().map(|(name, _)| *name);
        fs::read_dir(fixture.treekeeper.home())
            .unwrap()
            .flatten()
            .for_each(|entry| drop(fs::remove_file(entry.path())));
        names
            .zip(files)
            .for_each(|(name, (_, text))| drop(fixture.treekeeper.file(name, text)));
        for arguments in [
            &["plan"][..],
            &["plan", "--json"],
            &["plan", "--format", "markdown"],
            &["sync", "--dry-run", "--force", "--repair"],
            &["sync", "--dry-run", "--force", "--format", "markdown"],
            &["validate", "."],
            &["validate", ".", "--format", "json"],
            &["validate", ".", "--format", "sarif"],
        ] {
            law.run(&fixture, arguments);
        }
    }
    law.hold(20);
}

#[test]
fn saved_plans_and_snapshots_escape_control_characters() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    plant(&fixture);
    taint_state(&fixture, &["by", "at"]);
    fixture.commit(
        "next",
        &[
            ("a.zk", "/a\n  n = u'\\x1b[31m\\u202e\\xad'\n"),
            (&format!("{NAME}.zk"), "/b\n"),
        ],
    );
    amend(&fixture);
    let home = fixture.treekeeper.home().to_owned();
    let read = |name: &str| fs::read_to_string(home.join(name)).unwrap_or_default();
    let mut law = Law::default();
    for arguments in [
        &["plan", "--out", "plan.json"][..],
        &["export", "--snapshot", "snapshot.json"],
        &["plan", "--against", "snapshot.json"],
        &["plan", "--against", "snapshot.json", "--json"],
        &["plan", "--against", "snapshot.json", "--format", "markdown"],
        &["apply", "plan.json"],
        &["apply", "plan.json", "--force"],
        &["apply", HOSTILE],
        &["plan", "--against", HOSTILE],
    ] {
        law.run(&fixture, arguments);
    }
    for name in ["plan.json", "snapshot.json"] {
        assert!(read(name).contains("202e"), "{name}: {}", read(name));
        law.judge_text(name, &read(name));
    }
    // What another program has written into such a file.
    let raw = "x\u{202e}\u{ad}<b>@ops";
    let actor = crate::support::fixture::machine();
    let tainted = read("snapshot.json").replace(&actor, raw);
    assert!(tainted.contains(raw), "{tainted}");
    fixture.treekeeper.file("tainted.json", tainted);
    fixture
        .treekeeper
        .file("kind.json", format!("{{\"kind\":\"{raw}\",\"schema\":1}}"));
    fixture
        .treekeeper
        .file("format.json", format!("{{\"format\":\"{raw}\",\"{raw}\":1}}"));
    for arguments in [
        &["plan", "--against", "tainted.json"][..],
        &["plan", "--against", "tainted.json", "--format", "markdown"],
        &["plan", "--against", "tainted.json", "--json"],
        &["plan", "--against", "format.json"],
        &["plan", "--against", "kind.json", "--format", "markdown"],
        &["apply", "kind.json"],
        &["apply", "format.json"],
    ] {
        law.run(&fixture, arguments);
    }
    law.hold(8);
}
