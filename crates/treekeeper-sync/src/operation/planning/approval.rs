//! The last questions before a plan is written: Solr's present state, and the `[[before_sync]]` commands.

use std::mem::take;

use treekeeper_model::{ZnodePath, Zxid};
use treekeeper_plan::acls::FoundAcl;
use treekeeper_plan::{Change, Plan};

use super::CheckedPlan;
use crate::operation::progress::Progress;
use crate::operation::run::{End, Run, Setback};
use crate::operation::{ApprovalRequest, Goal, Hook, OpFault, Operation, Outcome, Receipt};

/// Records Solr's state if a reload will follow, and lets the operator's commands refuse the plan.
pub async fn approve(
    run: &mut Run<'_>,
    operation: &Operation,
    checked: &mut CheckedPlan,
    progress: &mut Progress<'_>,
) -> Result<(), Setback> {
    // Documents may have arrived since Solr's earlier answer.
    if checked.solr.is_repeated {
        progress.replans.needs_fresh_indexes = true;
        return Err(Setback::Replan);
    }
    let effect = &mut checked.solr.effect;
    if !effect.owed.is_empty() && operation.may_reload() {
        let baseline = run
            .shell
            .online()?
            .read_baseline(take(&mut effect.probes))
            .await?;
        effect.note_baseline(&baseline);
        run.receipt.note_once(effect.untried_notes(&baseline));
        run.receipt.note_once(baseline.notes);
    }

    // A plan that is partly applied can no longer be refused.
    let plan = &checked.plan;
    let is_asked = matches!(operation.goal, Goal::Sync) && progress.batches.is_none();
    let is_concerned = |hook: &&Hook| is_asked && hook.changed(plan).next().is_some();
    let hooks: Vec<Hook> = operation
        .context
        .before_sync
        .iter()
        .filter(is_concerned)
        .cloned()
        .collect();
    if hooks.is_empty() {
        return Ok(());
    }

    let approval = Box::new(ApprovalRequest {
        hooks,
        receipt: Receipt {
            outcome: Outcome::Planned,
            plan: Some(plan.concealed()),
            secrets: operation.context.secrets.clone(),
            backup: progress.backup.report.clone(),
            generation: None,
            ..run.receipt.clone()
        },
    });
    if let Some(veto) = run.shell.online()?.approve(approval).await? {
        return Err(veto.into());
    }

    if let Some(path) = find_recreated(run, plan).await? {
        progress.note_conflict(path, OpFault::BadVersion)?;
        return Err(Setback::Replan);
    }
    Ok(())
}

/// Returns a znode that was deleted and recreated while the commands ran. A transaction detects a deletion, but can only
/// expect a data version, which starts at 0 again.
async fn find_recreated(run: &mut Run<'_>, plan: &Plan) -> Result<Option<ZnodePath>, End> {
    let paths: Vec<ZnodePath> = relied_on(plan).map(|(path, _)| path.clone()).collect();
    if paths.is_empty() {
        return Ok(None);
    }

    // The stats come with the ACLs.
    let found = run.shell.online()?.read_acls(paths).await?;
    for ((path, czxid), found) in relied_on(plan).zip(found) {
        let is_recreated = match found {
            FoundAcl::Present(now) => now.czxid != czxid,
            FoundAcl::Hidden => true,
            FoundAcl::Absent => false,
        };
        if is_recreated {
            return Ok(Some(path.clone()));
        }
    }
    Ok(None)
}

/// Returns the znodes that a plan overwrites, each with the transaction that created it.
fn relied_on(plan: &Plan) -> impl Iterator<Item = (&ZnodePath, Zxid)> {
    plan.changes.iter().filter_map(|change| match change {
        Change::Set { path, czxid, .. } | Change::Delete { path, czxid, .. } => Some((path, *czxid)),
        Change::Create { .. } => None,
    })
}
