//! The notes and the verification that follow an applied plan.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::acl::Acl;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{NAMED_MAX, ZnodePath, listed, printable};
use treekeeper_plan::Plan;
use treekeeper_plan::acls::FoundAcl;

use crate::operation::progress::Progress;
use crate::operation::read::Reading;
use crate::operation::run::Run;
use crate::operation::{Goal, Receipt};

/// Completes the record of an applied plan, and reads its ACLs back, because some servers drop entries.
pub(crate) async fn report_applied(run: &mut Run<'_>, reading: &Reading<'_>, progress: &mut Progress<'_>) {
    progress.note_applied_backup();
    let Some(plan) = &progress.plan else { return };
    if matches!(reading.operation.goal, Goal::Edit(_)) {
        note_drift(plan, &reading.cluster, &mut run.receipt);
    } else if let Some(origin) = reading.cluster.pause_origin() {
        // The pause may be newer than the screen that has suggested this command.
        let notice = format!("this has ended the pause of host deploys {origin}; `pause` sets it again");
        run.receipt.notices.push(notice);
    }

    let paths: Vec<ZnodePath> = written(plan).into_keys().cloned().collect();
    if paths.is_empty() {
        return;
    }
    let Ok(shell) = run.shell.online() else { return };
    match shell.read_acls(paths).await {
        Ok(read) => warn_of_changed_acls(plan, &read, &mut run.receipt),
        Err(failure) => run.receipt.warn_once(format!(
            "the plan was applied but could not be verified: {failure}"
        )),
    }
}

/// Adds a note if an edit changed managed znodes: the change is drift until the files have it too.
fn note_drift(plan: &Plan, cluster: &ClusterReading, receipt: &mut Receipt) {
    let Some(state) = cluster.known_state() else {
        return;
    };

    let names = plan.changes.iter().flat_map(|change| change.path().prefixes());
    let managed: BTreeSet<&str> = names.filter(|name| state.roots.contains(*name)).collect();
    if managed.is_empty() {
        return;
    }
    let Some(commit) = &state.commit else {
        return;
    };

    let named = managed.iter().map(|root| format!("/{}", printable(root)));
    let named = listed(&named.collect::<Vec<_>>(), NAMED_MAX);
    let verb = if managed.len() == 1 { "is" } else { "are" };
    receipt.notes.push(format!(
        "{named} {verb} managed: a later sync can revert any difference from {commit:.12} as drift, unless \
         [ownership] allows the difference"
    ));
}

/// Warns of ACLs that are not as they were written.
fn warn_of_changed_acls(plan: &Plan, read: &[FoundAcl], receipt: &mut Receipt) {
    let is_kept = |acl: &Acl, found: &FoundAcl| match found {
        // The server has put our identities in place of the creator.
        FoundAcl::Present(it) if *acl == Acl::creator() => it.acl.anonymous_permissions() == 0,
        FoundAcl::Present(it) => it.acl.is_same_as(acl),
        _ => false,
    };
    let differing = written(plan)
        .into_iter()
        .zip(read)
        .filter(|((_, acl), found)| !is_kept(acl, found));
    let differing: Vec<_> = differing.map(|((path, _), _)| printable(path.as_str())).collect();
    if !differing.is_empty() {
        receipt.warn_once(format!(
            "the ACL of {} was changed by the server or another client after it was written",
            listed(&differing, NAMED_MAX)
        ));
    }
}

/// Returns the ACLs to read back: those that were changed, and one new znode of each ACL.
fn written(plan: &Plan) -> BTreeMap<&ZnodePath, &Acl> {
    let samples: BTreeMap<&Acl, &ZnodePath> = plan
        .acls
        .created
        .iter()
        .map(|(path, acl)| (&**acl, path))
        .collect();
    let changed = plan.acls.changes.iter().map(|it| (&it.path, &*it.new));
    changed
        .chain(samples.into_iter().map(|(acl, path)| (path, acl)))
        .collect()
}
