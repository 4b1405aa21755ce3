//! Runs the `[[before_sync]]` commands that may refuse a plan.

use treekeeper_model::printable;
use treekeeper_process::program::{Output, Program, ProgramError};
use treekeeper_report::plan::masked_json;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::ApprovalRequest;

/// Passes the plan, as `plan --json` prints it, to each command, and stops at the first failure.
pub(super) async fn approve(approval: &ApprovalRequest) -> Option<Blocker> {
    let names = &approval.receipt.secrets;
    let json = masked_json(&approval.receipt);

    for hook in &approval.hooks {
        let program = Program {
            words: &hook.run,
            input: json.as_bytes(),
            variables: &[],
            timeout: hook.timeout,
            output: Output::WithErrors,
        };
        let Err(error) = program.run().await else {
            continue;
        };

        // The command's output is withheld if it checked a secret znode, because it may quote the data.
        let program = hook.run.first().map_or("", String::as_str);
        let is_secret = |plan| hook.changed(plan).any(|path| plan.secret.has(path));
        let (how, output) = match &error {
            _ if approval.receipt.plan.as_deref().is_some_and(is_secret) => {
                (error.without_output(program), "".into())
            }
            ProgramError::Failed { output, .. } => (error.to_string(), names.mask(output)),
            _ => (error.to_string(), "".into()),
        };
        return Some(Blocker::Vetoed {
            program: printable(program).into_owned(),
            how,
            output: output.lines().map(|line| printable(line).into_owned()).collect(),
        });
    }
    None
}
