//! How far the branch is ahead of the deployed commit.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

#[test]
fn status_reports_how_many_commits_the_branch_is_ahead() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let branch = |arguments: &[&str]| {
        let text = fixture.printed(&[&["status"], arguments].concat());
        let line = text
            .lines()
            .find(|line| line.starts_with("branch"))
            .unwrap_or_default();
        line.split(" (fetched ").next().unwrap_or_default().to_owned()
    };
    assert_snapshot!(branch(&[]), @"branch    main, up to date");
    fixture.commit("second", &[("a.zk", "/a\n  n = 1\n")]);
    fixture.commit("third", &[("a.zk", "/a\n  n = 2\n")]);
    assert_snapshot!(branch(&[]), @"branch    main, up to date");
    assert_snapshot!(branch(&["--fetch"]), @r#"branch    main, 2 commits ahead, at <third short> "Edit""#);
    assert_snapshot!(branch(&[]), @r#"branch    main, 2 commits ahead, at <third short> "Edit""#);
    fixture.treekeeper.run(&["status", "--exit-code"]).expect(2);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.treekeeper.run(&["status", "--exit-code"]).expect(0);
}
