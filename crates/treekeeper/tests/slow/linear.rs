//! Counts instructions: four times the tree must not cost much more than four times the work.
//!
//! Counted by valgrind, so that nothing depends on the machine or on other load: an accidentally quadratic
//! algorithm fails here without a clock. This binary runs itself under valgrind, once for each work and size.

#[path = "linear/live_tree.rs"]
mod live_tree;
#[path = "../../benches/budgets/tree_text.rs"]
mod tree_text;

use std::fmt::Write;
use std::process::Command;
use std::sync::Arc;

use treekeeper_adoption::capture::{DriftedZnode, WorkingCopy, capture};
use treekeeper_model::{DesiredTree, LiveNode, LiveTree, SourceFile, Tree, ZnodePath};
use treekeeper_plan::{self as plan, BatchLimits, DiffOptions, DisplayOptions, Plan, Secrets};
use treekeeper_secrets::SecretNames;
use treekeeper_sources::{self as layer, DeclaredMount, Rules};
use treekeeper_treefile as treefile;

/// Holds the work for the test that runs under valgrind: `WORK SIZE`.
const VARIABLE: &str = "TREEKEEPER_COUNTED_WORK";
/// The nodes of the smaller tree; the greater has four times as many.
const NODES: usize = 500;
/// The most that four times the tree may cost. Sorting alone makes it a little more than 4.
const RATIO_MAX: f64 = 4.7;
const WORKS: [&str; 11] = [
    "nothing",
    "read",
    "read flat",
    "overlay",
    "errors",
    "diff",
    "create",
    "format",
    "capture yaml",
    "capture properties",
    "capture zk",
];

fn files(text: String, name: &str) -> Arc<SourceFile> {
    Arc::new(SourceFile {
        name: name.to_owned(),
        bytes: text.into_bytes(),
    })
}

fn desired(sources: &[Arc<SourceFile>]) -> DesiredTree {
    let (desired, diagnostics) = layer::read(sources, &Rules::default());
    assert!(diagnostics.is_empty(), "{:?}", diagnostics[0].message);
    desired.expect("the tree is good")
}

/// Returns nodes that are all at the top, in no order.
fn flat(nodes: usize) -> String {
    let node = |number: usize| format!("/n{}\n  x = {number}\n", number * 7_919 % 1_000_003);
    (0..nodes).map(node).collect()
}

fn plan(desired: &DesiredTree, live: &LiveTree) -> Plan {
    plan::diff(desired, live, &DiffOptions::default())
}

/// Prints a plan in both forms and splits it into transactions, and returns the bytes of all that.
fn reported(plan: &Plan) -> usize {
    let batches = plan::batches(plan, &BatchLimits::default()).expect("no node is too large");
    let mut text = String::new();
    plan::display::write_plan(&mut text, plan, &batches, &DisplayOptions::default())
        .expect("a string takes all");
    plan::json::write_plan(
        &mut text,
        plan,
        &batches,
        Secrets::Masked(SecretNames::built_in()),
    )
    .expect("a string takes all");
    text.len()
}

/// Captures a change of every 20th key of one file, and returns how many were captured.
fn captured(extension: &str, keys: usize) -> usize {
    let line = |key: usize| match (extension, key / 100, key % 100) {
        ("yaml", group, 0) => format!("g{group}:\n  k{key}: v\n"),
        ("yaml", ..) => format!("  k{key}: v\n"),
        ("properties", group, _) => format!("g{group}.k{key}=v\n"),
        (_, group, 0) => format!("  /g{group}\n    /k{key}\n      string_value = 'v'\n"),
        _ => format!("    /k{key}\n      string_value = 'v'\n"),
    };
    let (name, mut text) = (format!("a.{extension}"), (0..keys).map(line).collect::<String>());
    let mut copy = WorkingCopy::default();
    if extension == "zk" {
        text.insert_str(0, "/m\n");
        copy.tree_files.push(name.clone());
    } else {
        let mount = serde_json::json!({"at": "/m", "from": name, "layout": "leaves"});
        let mount = serde_json::from_value(mount).expect("a mount");
        copy.mounts.push(DeclaredMount::configured(&mount));
    }
    copy.files.insert(name, text.as_bytes().into());
    let drifted = |key: usize| DriftedZnode {
        path: ZnodePath::parse(&format!("/m/g{}/k{key}", key / 100)).expect("a path"),
        deployed: Some(b"v"[..].into()),
        live: Some(b"needs: #quotes"[..].into()),
    };
    let drift: Vec<DriftedZnode> = (0..keys).step_by(20).map(drifted).collect();
    let result = capture(&copy, &copy.desired().unwrap(), &drift, &mut |_| {
        Default::default()
    })
    .expect("the file is good");
    assert_eq!(result.captured.len(), drift.len(), "{:?}", result.skipped);
    drift.len()
}

/// Does one work on a tree of `nodes` nodes, and returns something that depends on all of it.
fn perform(work: &str, nodes: usize) -> usize {
    let text = || tree_text::tree_text(nodes, 1, 0, 1);
    match work {
        "nothing" => 0,
        "read" => desired(&[files(text(), "a.zk")]).tree.len(),
        "read flat" => desired(&[files(flat(nodes), "a.zk")]).tree.len(),
        "overlay" => {
            let overlay = flat(nodes).replace("  x =", "  y =");
            desired(&[files(flat(nodes), "a.zk"), files(overlay, "b.zkx")])
                .tree
                .len()
        }
        "errors" => {
            let wrong = (0..nodes).fold(String::new(), |mut text, number| {
                let _ = write!(text, "/n{number}\n   a = foo\n  b = [1,\n");
                text
            });
            let (_, diagnostics) = layer::read(&[files(wrong, "a.zk")], &Rules::default());
            diagnostics.len()
        }
        "diff" => {
            let desired = desired(&[files(text(), "a.zk")]);
            let plan = plan(&desired, &live_tree::live_tree(&desired, 10));
            reported(&plan) + plan.unchanged
        }
        "create" => {
            let desired = desired(&[files(text(), "a.zk")]);
            let plan = plan(&desired, &Tree::new(LiveNode::unread()));
            reported(&plan)
        }
        "format" => {
            let canonical = treefile::canonical(&files(text(), "a.zk"), &Rules::default().parse_limits);
            canonical.expect("the tree is good").len()
        }
        _ => captured(work.strip_prefix("capture ").expect("a known work"), 4 * nodes),
    }
}

#[test]
fn every_workload_produces_a_result() {
    let given = std::env::var(VARIABLE).unwrap_or_default();
    if let Some((work, nodes)) = given.rsplit_once(' ') {
        perform(work, nodes.parse().expect("a number"));
        return;
    }
    for work in WORKS.iter().skip(1) {
        assert!(perform(work, 20) > 0, "{work}");
    }
}

/// Returns the instructions of one run of this binary.
fn instructions(work: &str, nodes: usize) -> f64 {
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--callgrind-out-file=/dev/null"])
        .arg(std::env::current_exe().expect("this program has a file"))
        .args([
            "--exact",
            "linear::every_workload_produces_a_result",
            "--test-threads=1",
        ])
        .env(VARIABLE, format!("{work} {nodes}"))
        .output()
        .expect(
            "these tests need valgrind: install it, on Debian and Ubuntu with `apt-get install valgrind`",
        );
    let reported = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{work}: {reported}");
    let line = reported.lines().find_map(|line| line.split_once("Collected : "));
    line.and_then(|(_, count)| count.trim().parse().ok())
        .unwrap_or_else(|| panic!("valgrind counted nothing:\n{reported}"))
}

#[test]
fn instruction_count_grows_linearly_with_tree_size() {
    let nothing = instructions("nothing", 0);
    let mut grown = Vec::new();
    for work in WORKS.iter().skip(1) {
        let [less, more] = [NODES, 4 * NODES].map(|nodes| instructions(work, nodes) - nothing);
        let ratio = more / less;
        println!(
            "instructions {work}: {less:.2e} for {NODES} nodes, {ratio:.2} times as many for four times the nodes"
        );
        if ratio > RATIO_MAX {
            grown.push(format!("{work}: {ratio:.2}"));
        }
    }
    assert!(
        grown.is_empty(),
        "more than {RATIO_MAX} times the instructions: {grown:?}"
    );
}
