//! Reviews whose parts add up to more than a comment holds.

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

#[test]
fn comment_keeps_its_size_limit_its_verdict_and_its_footer() {
    let roots = |name: &str, value: &str| {
        let root = |it: usize| {
            let children = String::from_iter((0..30).map(|child| format!(" /c{child}\n  v = '{value}'\n")));
            format!("/{name}{it}{}\n{children}", "é".repeat(150))
        };
        String::from_iter((0..120).map(root))
    };
    let emptied = String::from_iter((0..120).map(|it| format!("/old{it}{}\n", "é".repeat(150))));
    let fixture = Fixture::new();
    let base = fixture.commit("first", &[("a.zk", &roots("old", "1"))]);
    fixture.commit("second", &[("a.zk", &(emptied + &roots("new", &"`".repeat(50))))]);

    let comment = Treekeeper::offline()
        .run(&[
            "plan",
            "--url",
            &fixture.repository.url(),
            "--base",
            &base,
            "--format",
            "markdown",
        ])
        .stdout;
    assert!(
        (50_000..=60_000).contains(&comment.len()),
        "{} bytes: {comment:.300}",
        comment.len()
    );
    assert!(comment.starts_with("**Blocked: "));
    assert!(comment.contains("\nThe rest is omitted; `treekeeper plan` shows the full output.\n\nCommit "));
    assert_eq!(
        comment.matches("<details>").count(),
        comment.matches("</details>").count()
    );
}
