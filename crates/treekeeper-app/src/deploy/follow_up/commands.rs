//! Runs the `[[after_sync]]` commands.

use std::collections::BTreeSet;

use treekeeper_controller::steps::commit_of;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::follow_up::{FollowUpStep, StepResult};
use treekeeper_model::{Revision, SecretPaths, ZnodePath, abridged, printable};
use treekeeper_plan::Plan;
use treekeeper_process::program::{Output, Program, ProgramError};
use treekeeper_sync::operation::{Hook, Receipt};

use crate::deploy::syncer::Syncer;

/// The most characters that the cluster stores of the start of a failure message; it stores a quarter as many of the end.
const REASON_MAX: usize = 400;

/// Runs the optional commands whose paths an applied plan wrote. A failure adds a warning to the receipt.
///
/// Returns the name of each command that ran, with the reason if it failed.
pub(crate) async fn run_optional(syncer: &Syncer, receipt: &mut Receipt) -> Vec<(String, Option<String>)> {
    let mut results = Vec::new();
    let commit = commit_of(receipt);
    let operation = if receipt.is_restore { "restore" } else { "sync" };
    for hook in &syncer.optional_hooks {
        let name = printable(&format!("{} for {}", hook.run[0], hook.globs().join(" "))).into_owned();
        if receipt.writes.follows_interruption {
            receipt.warn_once(format!(
                "the optional after_sync command {name} did not run for the znodes that the interrupted sync \
                 wrote; run the command manually if needed"
            ));
        }

        let written: Vec<&ZnodePath> = receipt.plan.iter().flat_map(|plan| hook.written(plan)).collect();
        if written.is_empty() {
            continue;
        }

        // The command's output is withheld if one of its znodes holds decrypted data.
        let secret = receipt.plan.iter().map(|plan| &plan.secret);
        let failure = run(syncer, hook, &written, has_any(secret, &written), commit.as_ref())
            .await
            .err()
            .map(|(_, why)| why);

        let warning = failure
            .as_ref()
            .map(|why| format!("the {operation} succeeded, but {why}"));
        receipt.warn_all(warning);

        // This run also ends a failure of the command as an owed step.
        results.push((
            FollowUpStep::optional_hook(hook.globs(), BTreeSet::new()).name(),
            None,
        ));
        results.push((
            name,
            failure.map(|why| format!("the optional after_sync command {why}")),
        ));
    }
    results
}

/// Runs the required commands with these globs, on the paths of `plan` or else on the recorded ones.
pub(super) async fn run_required(
    syncer: &Syncer,
    globs: &[String],
    recorded: &BTreeSet<ZnodePath>,
    plan: Option<&Plan>,
    cluster: &ClusterReading,
) -> StepResult {
    let mut results = Vec::new();
    let commit = cluster.deployed();
    let decrypted = cluster.state.decrypted();
    for hook in syncer
        .policy
        .follow_ups
        .hooks
        .iter()
        .filter(|it| it.globs() == globs)
    {
        let mut paths: Vec<&ZnodePath> = plan.iter().flat_map(|plan| hook.written(plan)).collect();
        // The paths of another operation are only in the record.
        let planned: BTreeSet<&ZnodePath> = paths.iter().copied().collect();
        let is_missing = |path: &&ZnodePath| {
            !planned
                .range::<&ZnodePath, _>(path..)
                .any(|it| it.is_within(path))
        };
        paths.extend(recorded.iter().filter(is_missing));

        // The command's output is withheld if one of its znodes holds decrypted data.
        let secret = plan.iter().map(|plan| &plan.secret).chain([&decrypted]);
        results.push(
            match run(syncer, hook, &paths, has_any(secret, &paths), commit.as_ref()).await {
                Ok(()) => StepResult::Done,
                // Only an exit code is a refusal; a signal or a timeout gives no verdict.
                Err((ProgramError::Failed { status, .. }, why)) if status.code().is_some() => {
                    StepResult::Refused(format!("the after_sync command {why}"))
                }
                Err((_, why)) => StepResult::NoVerdict(why),
            },
        );
    }

    let absent = || {
        StepResult::NoVerdict("the machine configuration has no required command with these paths".to_owned())
    };
    // Results are ordered by severity, so the worst one counts.
    results.into_iter().max().unwrap_or_else(absent)
}

/// Runs the optional commands with these globs for a machine that does not have them. Their failure fails no commit.
pub(super) async fn run_left(
    syncer: &Syncer,
    globs: &[String],
    recorded: &BTreeSet<ZnodePath>,
    cluster: &ClusterReading,
) -> StepResult {
    let paths = Vec::from_iter(recorded);
    let is_secret = has_any([&cluster.state.decrypted()].into_iter(), &paths);
    let hooks = syncer
        .optional_hooks
        .iter()
        .chain(&syncer.policy.follow_ups.hooks);

    let mut results = Vec::new();
    for hook in hooks.filter(|hook| hook.globs() == globs) {
        results.push(
            match run(syncer, hook, &paths, is_secret, cluster.deployed().as_ref()).await {
                Ok(()) => StepResult::Done,
                Err((_, why)) => StepResult::BrokenBefore(format!("the optional after_sync command {why}")),
            },
        );
    }
    let absent =
        || StepResult::NoVerdict("the machine configuration has no command with these paths".to_owned());
    results.into_iter().max().unwrap_or_else(absent)
}

/// Returns whether a path holds decrypted data. A recorded path can stand for its subtree.
fn has_any<'a>(mut secret: impl Iterator<Item = &'a SecretPaths>, paths: &[&ZnodePath]) -> bool {
    secret.any(|secret| paths.iter().any(|path| secret.has_any_within(path)))
}

/// Runs a command with the changed paths as its input; an error comes with a sentence that is safe to print.
async fn run(
    syncer: &Syncer,
    hook: &Hook,
    paths: &[&ZnodePath],
    is_secret: bool,
    commit: Option<&Revision>,
) -> Result<(), (ProgramError, String)> {
    let input: String = paths.iter().map(|path| format!("{path}\n")).collect();
    let variables = syncer
        .hook_environment
        .variables(commit.map_or("", Revision::as_str));
    let program = Program {
        words: &hook.run,
        input: input.as_bytes(),
        variables: &variables,
        timeout: hook.timeout,
        output: Output::Dropped,
    };

    program.run().await.map_err(|error| {
        let why = match &error {
            ProgramError::Failed { output, .. } if is_secret && !output.trim().is_empty() => {
                error.without_output(&hook.run[0])
            }
            ProgramError::Failed { last_line, .. } if !last_line.is_empty() => {
                format!("{error}: {last_line}")
            }
            ProgramError::Failed { .. } => {
                format!("{error} and printed no reason to standard error (standard output is discarded)")
            }
            _ => error.to_string(),
        };
        let why = syncer.policy.rules.secret_names.mask(&why);
        let why = abridged(&why, REASON_MAX, REASON_MAX / 4);
        (error, printable(&format!("{} {why}", hook.run[0])).into_owned())
    })
}
