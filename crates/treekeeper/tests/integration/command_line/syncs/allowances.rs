//! An `[[allow]]` entry counts once, where it is accepted, and only for what it names.

use crate::support::fixture::Fixture;

const ACCEPT: &str = "allow_from_git = ['delete', 'prune']\n";
const DELETE: &str = "[[allow]]\ndelete = 30\nunder = '/jobs'\nreason = 'OPS-12'\n";
const PRUNE: &str = "[[allow]]\nprune = '/jobs'\nreason = 'OPS-13'\n";

fn root(name: &str, children: usize) -> String {
    (0..children).fold(format!("/{name}\n"), |tree, number| {
        tree + &format!("  /n{number}\n")
    })
}

fn synced(tree: &str, configuration: &str) -> Fixture {
    let fixture = Fixture::synced(&[("a.zk", tree)]);
    fixture.configure(configuration);
    fixture
}

fn expect(fixture: &Fixture, command: &str, exit: i32, words: &str) {
    let said = fixture.both(&fixture.run(command).expect(exit));
    assert!(said.contains(words), "{command}: {said}");
}

#[test]
fn allow_entry_applies_once_and_only_where_accepted() {
    let fixture = synced(&root("jobs", 60), "");
    fixture.commit_with_settings("tidy", &root("jobs", 30), "");
    expect(
        &fixture,
        "plan --format markdown",
        0,
        "[[allow]]\ndelete = 30\nunder = \"/jobs\"\n",
    );

    fixture.commit_with_settings("declare", &root("jobs", 30), DELETE);
    expect(&fixture, "sync", 3, "(OPS-12) is not accepted here");
    fixture.configure(ACCEPT);
    for command in ["plan", "sync", "audit"] {
        expect(
            &fixture,
            command,
            0,
            "allowed by the commit: delete = 30, under = \"/jobs\" (OPS-12)",
        );
    }

    fixture.commit_with_settings(
        "again",
        &root("jobs", 0),
        &DELETE.replace('\'', "\"").replace('\n', " # x\r\n"),
    );
    expect(&fixture, "sync", 3, "was already used");
    fixture.commit_with_settings("renew", &root("jobs", 0), &DELETE.replace("12", "14"));
    fixture.run("sync").expect(0);
}

#[test]
fn allow_entry_does_not_cover_other_deletions() {
    let fixture = synced(&(root("jobs", 40) + &root("jobs2", 30)), ACCEPT);
    for (tree, settings, words) in [
        (
            root("jobs", 0) + &root("jobs2", 30),
            DELETE.replace("30", "10"),
            "does not cover",
        ),
        (
            root("jobs", 10) + &root("jobs2", 0),
            DELETE.to_owned(),
            "of /jobs2",
        ),
        (root("jobs2", 0), PRUNE.to_owned(), "of /jobs2"),
        (
            root("jobs", 10),
            format!("delete.protect = ['/jobs/n20']\n{DELETE}"),
            "TK1012",
        ),
    ] {
        fixture.commit_with_settings("next", &tree, &settings);
        expect(&fixture, "sync", 3, words);
    }
}

#[test]
fn allow_entry_prunes_its_orphan_except_in_a_rollback() {
    for bump in ["commit", "tree"] {
        let fixture = synced("/app\n/jobs\n/other\n", &format!("{ACCEPT}bump = '{bump}'"));
        let mut commits = Vec::new();
        for (tree, settings, stays) in [
            ("/app\n", "", true),
            ("/app\n", PRUNE, false),
            ("/app\n/jobs\n", "", true),
            ("/app\n  n = 1\n/jobs\n", "", true),
        ] {
            commits.push(fixture.commit_with_settings("next", tree, settings));
            fixture.run("sync").expect(0);
            assert_eq!(fixture.session().exists("/jobs"), stays);
        }
        fixture.run(&format!("rollback {}", commits[1])).expect(0);
        assert!(fixture.session().exists("/jobs") && fixture.session().exists("/other"));
    }
}

#[test]
fn allow_entry_survives_an_interrupted_sync() {
    let fixture = synced(&root("jobs", 30), ACCEPT);
    let mut state = fixture.state();
    state["phase"] = "applying".into();
    state["to"] = fixture
        .commit_with_settings("tidy", &root("jobs", 0), DELETE)
        .into();
    fixture.write("/treekeeper/state", &state.to_string());
    expect(&fixture, "sync", 0, "30 deleted");
}

#[test]
fn invalid_allow_entry_is_rejected() {
    let fixture = Fixture::new();
    for (keys, words) in [
        ("reindex = 'shop'", "missing field `reason`"),
        ("reindex = 'shop'\nreason = ' '", "`reason` is empty"),
        ("reindex = '*'\nreason = 'a'", "one configset"),
        ("delete = 4\nreason = 'a'", "exactly one"),
        ("prune = '/'\nreason = 'a'", "below the root"),
        ("force = true\nreason = 'a'", "unknown field `force`"),
    ] {
        fixture.commit_with_settings("next", "/app\n", &format!("[[allow]]\n{keys}"));
        expect(&fixture, "sync", 1, words);
    }
}

#[test]
fn allow_entries_in_one_sync_are_summed() {
    let fixture = synced(&root("jobs", 60), ACCEPT);
    fixture.commit_with_settings("first", &root("jobs", 30), DELETE);
    fixture.commit_with_settings("second", &root("jobs", 0), &(DELETE.replace("12", "14") + DELETE));
    expect(&fixture, "sync", 0, "60 deleted");
}

#[test]
fn suggested_allow_entry_covers_only_the_change() {
    let fixture = synced(
        &format!("/jobs\n  {}", root("old", 30).replace("  /", "    /")),
        ACCEPT,
    );
    fixture.commit_with_settings("tidy", "/jobs\n", "");
    expect(
        &fixture,
        "plan --format markdown",
        0,
        "delete = 31\nunder = \"/jobs/old\"\n",
    );
}

#[test]
fn allow_entry_is_suggested_only_where_accepted() {
    for (configuration, is_offered) in [(ACCEPT, true), ("", false)] {
        let fixture = synced(&(root("jobs", 30) + "/old\n"), configuration);
        let offers = |command| fixture.both(&fixture.run(command)).contains("[[allow]]");

        fixture.commit_with_settings("orphan", &root("jobs", 30), "");
        assert_eq!(offers("plan"), is_offered);
        fixture.commit_with_settings("tidy", "/jobs\n", "");
        assert_eq!(offers("sync"), is_offered);
        assert_eq!(offers("status"), is_offered);
    }
}
