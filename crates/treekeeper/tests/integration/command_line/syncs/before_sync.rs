//! `[[before_sync]]`: commands of the configuration that may refuse a plan.

use insta::assert_snapshot;
use treekeeper_testkit::repository::text_of;

use crate::command_line::program::json::check;
use crate::support::fixture::Fixture;

fn fixture(script: &str, keys: &str) -> Fixture {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n/b\n")]);
    fixture.configure(&format!(
        "[[before_sync]]\nrun = [\"sh\", \"-c\", {script:?}]\n{keys}"
    ));
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n  password = 'hunter2'\n/b\n")]);
    fixture
}

#[test]
fn before_sync_command_receives_the_plan_before_the_first_write() {
    let fixture = fixture("cat > plan.json", "");
    let plan = fixture.treekeeper.home().join("plan.json");
    fixture.said(&["sync", "--dry-run"]);
    assert!(!plan.exists());
    fixture.said(&["sync"]);
    let plan = text_of(&plan);
    check("plan", &plan, "the input");
    assert!(plan.contains("\"/a\"") && !plan.contains("hunter2"), "{plan}");
}

#[test]
fn failing_before_sync_command_blocks_the_sync() {
    let refusal = |script, keys| fixture(script, keys).refusal(&["sync", "--quiet"], 3);
    assert_snapshot!(refusal("echo n is too large; echo token=abc >&2; exit 9", ""), @"
    refused[TK1021]: the [[before_sync]] command sh failed with exit status: 9
      n is too large
      token=•••
    hint: fix the problem that the command reports, or change [[before_sync]] in the machine configuration
    ");
    assert_snapshot!(refusal("sleep 60", "timeout = \"1s\"\n"), @"
    refused[TK1021]: the [[before_sync]] command sh timed out after 1 s
    hint: fix the problem that the command reports, or change [[before_sync]] in the machine configuration
    ");
    fixture("exit 1", "paths = [\"/b/**\"]\n").said(&["sync"]);
}

#[test]
fn repository_file_cannot_configure_a_before_sync_command() {
    let fixture = Fixture::new();
    fixture.commit(
        "first",
        &[
            ("a.zk", "/a\n"),
            ("treekeeper.toml", "[[before_sync]]\nrun = [\"true\"]\n"),
        ],
    );
    assert!(
        fixture
            .refusal(&["sync"], 1)
            .contains("unknown field `before_sync`")
    );
}
