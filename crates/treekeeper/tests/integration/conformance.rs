//! Compares treekeeper's commands with the original's behavior, case by case, on a server.
//!
//! The cases were made by running the original.
//! Wording that is the original's (`printed`, messages of exceptions) isn't compared.

use std::path::PathBuf;

use crate::support::cases::{Different, expected_nodes, list, live_nodes, play_all, prepare, same, string};
use crate::support::other_client::OtherClient;
use crate::support::server::{Kind, Server};
use crate::support::treekeeper::{Output, Treekeeper};
use serde_json::Value;

/// Import cases with intentional differences.
const DIFFERENT_IMPORTS: &[Different] = &[(
    "import-path2-002",
    "a dry run below a path that does not exist says that the import would fail (plan and apply agree)",
)];

/// Export cases with intentional differences.
const DIFFERENT_EXPORTS: &[Different] = &[(
    "export-plink-001",
    "property links export as `p => /b q`, which imports back (docs/adopt/migration.md)",
)];

/// Resolve cases with intentional differences.
const DIFFERENT_RESOLVES: &[Different] = &[];

/// One case's tree in its own chroot; ephemeral nodes live as long as this does.
struct Stage {
    session: OtherClient,
    _other: OtherClient,
    treekeeper: Treekeeper,
}

impl Stage {
    fn prepare(case: &Value) -> Stage {
        let connect = Server::shared().chroot();
        let (session, other) = (OtherClient::connect(&connect), OtherClient::connect(&connect));
        prepare(list(case, "before"), &session, &other);
        Stage {
            session,
            _other: other,
            treekeeper: Treekeeper::without_repository(&connect),
        }
    }
}

#[test]
fn import_result_matches_the_original_tool() {
    play_all(
        &format!("import on {}", Kind::chosen().name()),
        include_str!("../data/import.json"),
        DIFFERENT_IMPORTS,
        play_import,
    );
}

fn play_import(case: &Value) -> Result<(), String> {
    let stage = Stage::prepare(case);
    let file: PathBuf = stage.treekeeper.file("case.zk", string(case, "text"));
    let file = file.display().to_string();
    let mut arguments = vec!["import", &file, "--at", string(case, "path")];
    // The original's `trim=False` and `trim=None` differ in what they print, not in what they keep.
    if case["trim"] == true {
        arguments.push("--trim");
    }
    if case["dry_run"] == true {
        arguments.push("--dry-run");
    }
    let output = stage.treekeeper.run(&arguments);
    succeeded_or_failed(case, &output)?;
    same(
        "the tree",
        live_nodes(&stage.session),
        expected_nodes(list(case, "after")),
    )
}

#[test]
fn export_output_matches_the_original_tool() {
    play_all(
        &format!("export on {}", Kind::chosen().name()),
        include_str!("../data/export.json"),
        DIFFERENT_EXPORTS,
        play_export,
    );
}

fn play_export(case: &Value) -> Result<(), String> {
    let stage = Stage::prepare(case);
    let mut arguments = vec!["export", "--python2", string(case, "path")];
    if case["ephemeral"] == true {
        arguments.push("--ephemeral");
    }
    if let Some(name) = case["name_option"].as_str() {
        arguments.extend(["--name", name]);
    }
    let shows_machinery = string(case, "path") == "/" && case.to_string().contains("/ZktoolsLocks");
    if shows_machinery {
        arguments.push("--all");
    }
    let output = stage.treekeeper.run(&arguments);
    succeeded_or_failed(case, &output)?;
    match case["text"].as_str() {
        Some(text) => same("the text", output.stdout.as_str(), text),
        None => Ok(()),
    }
}

#[test]
fn link_resolution_matches_the_original_tool() {
    play_all(
        &format!("resolve on {}", Kind::chosen().name()),
        include_str!("../data/resolve.json"),
        DIFFERENT_RESOLVES,
        play_resolve,
    );
}

fn play_resolve(case: &Value) -> Result<(), String> {
    let stage = Stage::prepare(case);
    let path = string(case, "path");
    if case["kind"] == "property" {
        let output = stage.treekeeper.run(&["get", path, string(case, "key")]);
        succeeded_or_failed(case, &output)?;
        let Some(value) = case.get("value") else {
            return Ok(());
        };
        let found: Value =
            serde_json::from_str(&output.stdout).map_err(|error| format!("{error}: {output:?}"))?;
        return same("the value", &found, &value["json"]);
    }
    let output = stage.treekeeper.run(&["resolve", path]);
    succeeded_or_failed(case, &output)?;
    let found = output.stdout.trim_end_matches('\n');
    match case["resolved_node"].as_str() {
        Some(node) if found == node || Some(found) == case["resolved"].as_str() => Ok(()),
        Some(node) => same("the path", found, node),
        None => Ok(()),
    }
}

/// Compares only whether it failed: which exception the original raised doesn't matter.
fn succeeded_or_failed(case: &Value, output: &Output) -> Result<(), String> {
    let must_fail = case.get("error").is_some();
    match (must_fail, output.status) {
        (false, 0) => Ok(()),
        (true, status) if status > 0 => Ok(()),
        (true, status) => Err(format!("it must fail, and ended with {status}: {output:?}")),
        (false, status) => Err(format!("it ended with {status}: {}", output.stderr)),
    }
}
