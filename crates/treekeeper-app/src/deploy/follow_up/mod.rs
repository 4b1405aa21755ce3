//! Runs the steps after a write: Solr reloads and `[[after_sync]]` commands.

mod commands;

use treekeeper_controller::Round;
use treekeeper_engine::Updates;
use treekeeper_engine::solr::LiveConfigsets;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::follow_up::{FollowUpStep, Owed};
use treekeeper_session::Session;
use treekeeper_solr as solr;
use treekeeper_sync::operation::Receipt;

use super::syncer::Syncer;

pub(crate) use commands::run_optional;

/// Runs the reloads and the required commands of a record.
pub(crate) async fn run(
    syncer: &Syncer,
    session: &Session,
    updates: &Updates,
    owed: &Owed,
    cluster: &ClusterReading,
    receipt: &mut Receipt,
) -> Round {
    let configsets = configsets(syncer, session, updates, cluster);
    let reloads = owed.reloads();
    let reloading = solr::reload(syncer.solr.as_ref(), &configsets, &reloads);
    let mut round = Round::of_reloads(updates.during(reloading).await, receipt);

    // The record may hold a shortened list of paths. Only the process that applied the plan has all of them.
    let is_own = owed.sync_ids.iter().eq(&receipt.follow_up.sync_id) && receipt.writes.transactions > 0;
    let plan = if is_own { receipt.plan.as_deref() } else { None };
    for step in &owed.steps {
        if let FollowUpStep::Hook {
            globs,
            paths,
            is_optional,
        } = step
        {
            let result = if *is_optional {
                commands::run_left(syncer, globs, paths, cluster).await
            } else {
                commands::run_required(syncer, globs, paths, plan, cluster).await
            };
            round.results.push((step.clone(), result));
        }
    }
    round
}

/// Returns the reader of the configsets that a step compares with Solr.
pub(crate) fn configsets<'a>(
    syncer: &'a Syncer,
    session: &'a Session,
    updates: &'a Updates,
    cluster: &ClusterReading,
) -> LiveConfigsets<'a> {
    LiveConfigsets {
        session,
        secret_names: &syncer.policy.rules.secret_names,
        decrypted: cluster.state.decrypted(),
        is_in_stage: syncer.is_in_stage,
        progress: updates.progress(),
    }
}
