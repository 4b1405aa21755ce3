//! Runs the steps after a write: Solr reloads and `[[after_sync]]` commands.

mod commands;

use treekeeper_controller::Round;
use treekeeper_engine::Updates;
use treekeeper_engine::solr::LiveConfigsets;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::follow_up::{FollowUpStep, Owed};
use treekeeper_model::skipped::SkippedReplicas;
use treekeeper_session::Session;
use treekeeper_solr::{self as solr, CatchUp, DueReindex, ReindexResults, ReindexTerms};
use treekeeper_sync::operation::Receipt;

use super::syncer::Syncer;

pub(crate) use commands::run_optional;

/// The runner of one cluster's steps, on one session.
pub(crate) struct Steps<'a> {
    pub syncer: &'a Syncer,
    pub session: &'a Session,
    pub updates: &'a Updates,
}

impl Steps<'_> {
    /// Runs the reloads and the required commands of a record.
    pub async fn run(&self, owed: &Owed, cluster: &ClusterReading, receipt: &mut Receipt) -> Round {
        let configsets = self.configsets(cluster);
        let reloads = owed.reloads();
        let reloading = solr::reload(self.syncer.solr.as_ref(), &configsets, &reloads);
        let mut round = Round::of_reloads(self.updates.during(reloading).await, receipt);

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
                    commands::run_left(self.syncer, globs, paths, cluster).await
                } else {
                    commands::run_required(self.syncer, globs, paths, plan, cluster).await
                };
                round.results.push((step.clone(), result));
            }
        }
        round
    }

    /// Reloads the skipped replicas that are active again, if Solr is configured.
    pub async fn catch_up(&self, skipped: &SkippedReplicas, cluster: &ClusterReading) -> CatchUp {
        match &self.syncer.solr {
            Some(nodes) => solr::catch_up(nodes, &self.configsets(cluster), skipped).await,
            None => CatchUp::default(),
        }
    }

    /// Asks Solr for the progress of these reindexes, if Solr is configured.
    pub async fn check_reindexes(
        &self,
        due: &[DueReindex],
        terms: ReindexTerms,
        cluster: &ClusterReading,
    ) -> ReindexResults {
        match &self.syncer.solr {
            Some(nodes) => solr::check_reindexes(nodes, &self.configsets(cluster), due, terms).await,
            None => ReindexResults::default(),
        }
    }

    fn configsets(&self, cluster: &ClusterReading) -> LiveConfigsets<'_> {
        LiveConfigsets {
            session: self.session,
            secret_names: &self.syncer.policy.rules.secret_names,
            decrypted: cluster.state.decrypted(),
            is_in_stage: self.syncer.is_in_stage,
            progress: self.updates.progress(),
        }
    }
}
