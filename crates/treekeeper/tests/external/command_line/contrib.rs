//! What operators import: alerts fire when they should, by Prometheus's own judgement.

use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns promtool: the system's, or the one that scripts/test-needs has unpacked.
fn promtool() -> PathBuf {
    let own = Path::new(env!("CARGO_BIN_EXE_treekeeper")).ancestors().nth(2);
    let own = own.map(|target| target.join("tools/promtool"));
    own.filter(|path| path.exists())
        .unwrap_or_else(|| PathBuf::from("promtool"))
}

fn run(arguments: &[&str]) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../contrib/prometheus");
    let output = Command::new(promtool())
        .args(arguments)
        .current_dir(directory)
        .output()
        .expect("promtool is there: scripts/test-needs unpacks it");
    let said = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&said));
}

#[test]
fn prometheus_alert_rules_pass_their_unit_tests() {
    run(&["check", "rules", "rules.yaml"]);
    run(&["test", "rules", "rules_test.yaml"]);
}
