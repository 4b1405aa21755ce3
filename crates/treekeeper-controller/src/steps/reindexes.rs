//! The check of the owed reindexes. It needs no claim: a result is stored only if its record has not changed.

use jiff::SignedDuration;
use std::collections::BTreeSet;
use treekeeper_model::advice::{ADVICE_PATH, AdvisedReindexes};
use treekeeper_model::follow_up::{FollowUpStep, FollowUps, StepResult};
use treekeeper_model::reindex::{HOW_TO_REINDEX, Reindex, Reindexes};
use treekeeper_model::skipped::SkippedReplicas;
use treekeeper_model::{NAMED_MAX, Problem, listed, printable};
use treekeeper_solr::{DueReindex, ReindexTerms};
use treekeeper_sync::operation::Receipt;

use super::{Steps, obstacle};
use crate::connection::ClusterClient;
use crate::runtime::Runtime;
use crate::service::Service;
use crate::store::{follow_ups, ledger, records};

/// The age from which a watcher stores a count again although it has not changed.
const COUNT_AGE_MAX: SignedDuration = SignedDuration::from_mins(1);

impl<S: Service> Steps<'_, S> {
    /// Counts the old documents of these owed and advised reindexes, and ends those that are done.
    ///
    /// # Errors
    /// Fails on NoAuth or a lost session.
    pub async fn check_reindexes(
        &self,
        stored: &FollowUps,
        [owed, advised]: [&[Reindex]; 2],
        receipt: &mut Receipt,
    ) -> Result<(), Problem> {
        // Until a collection has loaded its files, its new documents may still be old ones.
        let reloads = Vec::from_iter(stored.known_owed().iter().flat_map(|owed| owed.reloads()));
        let is_loaded = |reindex: &&Reindex| {
            let mut own = reloads
                .iter()
                .filter(|reload| reload.configset == reindex.configset);
            own.all(|reload| reload.done.contains(&reindex.collection))
        };
        let loaded = Vec::from_iter(owed.iter().chain(advised).filter(is_loaded));
        if loaded.is_empty() || stored.owed.fault().is_some() {
            return Ok(());
        }

        let (ledger, cluster) = ledger::update(self.session, |_, _| {}).await?;
        if cluster.state.is_applying() {
            return Ok(());
        }
        let due = Vec::from_iter(loaded.into_iter().map(|reindex| DueReindex {
            is_watched: ledger.is_judging(reindex.commit.as_ref()),
            is_advised: advised.contains(reindex),
            reindex: reindex.clone(),
        }));
        let now = self.session.time();
        let terms = ReindexTerms {
            may_reload: obstacle(&cluster).is_none(),
            now,
        };
        let checking = self.service.check_reindexes(self.session, &due, terms, &cluster);
        let results = self.service.runtime().until_cancelled(self.cancel, checking);
        let mut results = results.await.unwrap_or_default();

        for (collection, replicas) in results.reloads {
            if !replicas.skipped.is_empty() || stored.known_skipped().is_some() {
                records::update(self.session, |skipped: &mut SkippedReplicas| {
                    skipped.apply(&replicas)
                })
                .await?;
            }
            receipt.note_once([format!("{} has no old documents left", printable(&collection))]);
            receipt.follow_up.reloaded.retain(|other| *other != collection);
            receipt.follow_up.reloaded.push(collection);
        }

        for (before, after) in &mut results.changes {
            let Some(after) = after.as_mut().filter(|it| it.obstacle.is_none()) else {
                continue;
            };
            // The receipt of a watcher's count has no operation.
            let is_recent = receipt.follow_up.sync_id.is_none()
                && before
                    .counted_at
                    .is_some_and(|at| now.duration_since(at) < COUNT_AGE_MAX);
            if after.count != before.count || !is_recent {
                after.counted_at = Some(now);
            }
        }

        // The check may have seen the files of a newer operation, which Solr has not loaded.
        results
            .changes
            .retain(|(before, after)| after.as_ref() != Some(before));
        if results.changes.is_empty() || follow_ups::read(self.session, None).await?.records != stored.records
        {
            return Ok(());
        }
        let apply = |all: &mut Vec<Reindex>| {
            for (before, after) in &results.changes {
                if let Some(place) = all.iter().position(|it| it == before) {
                    all.splice(place..=place, after.clone());
                }
            }
        };
        let has_changed = |all: &[Reindex]| results.changes.iter().any(|(before, _)| all.contains(before));
        if has_changed(advised) {
            update_advice(self.session, |record| apply(&mut record.changes)).await;
        }
        if has_changed(owed) {
            records::update(self.session, |record: &mut Reindexes| {
                apply(&mut record.collections)
            })
            .await?;
        }
        Ok(())
    }

    /// Checks the reindexes after an operation, and adds those that remain to its warnings.
    pub(super) async fn report_reindexes(
        &self,
        stored: &FollowUps,
        receipt: &mut Receipt,
    ) -> Result<(), Problem> {
        self.check_reindexes(
            stored,
            [stored.known_reindexes(), &stored.advice.changes],
            receipt,
        )
        .await?;
        if stored.known_reindexes().is_empty() {
            return Ok(());
        }

        let left = follow_ups::read(self.session, None).await?;
        for reindex in left.owed_reindexes() {
            receipt.warn_once(format!("a reindex is owed for {}", reindex.sentence()));
        }
        if left.owed_reindexes().any(Reindex::has_old_documents) {
            receipt.note_once([format!("to reindex, {HOW_TO_REINDEX}")]);
        }
        Ok(())
    }
}

/// Moves the breaking changes from the reloads that were attempted into the record of reindexes.
pub(super) async fn note_reloads(
    session: &impl ClusterClient,
    stored: &FollowUps,
    results: &mut [(FollowUpStep, StepResult)],
) -> Result<(), Problem> {
    let mut reloads = Vec::new();
    for (step, _) in results {
        if let FollowUpStep::Reload(reload) = step {
            reloads.push(reload.clone());
            reload.breaking.clear();
            reload.advised.clear();
            reload.bounds.clear();
        }
    }
    if !stored.advice.changes.is_empty() || reloads.iter().any(|reload| !reload.advised.is_empty()) {
        update_advice(session, |record| {
            reloads.iter().for_each(|reload| record.note_reload(reload))
        })
        .await;
    }
    if stored.known_reindexes().is_empty() && reloads.iter().all(|reload| reload.breaking.is_empty()) {
        return Ok(());
    }

    let change = |record: &mut Reindexes| {
        for reload in &reloads {
            record.note_reload(
                &reload.configset,
                &reload.breaking,
                reload.broken_at,
                &reload.bounds,
            );
        }
    };
    records::update(session, change).await.map(drop)
}

/// Changes the advised reindexes. A failure is only logged, since no operation depends on them.
async fn update_advice(session: &impl ClusterClient, change: impl Fn(&mut AdvisedReindexes)) {
    if let Err(problem) = records::update(session, change).await {
        session
            .runtime()
            .warn(&format!("cannot record the advised reindexes: {problem}"));
    }
}

/// Gives up the advised reindexes, and returns their names if there were any.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub async fn drop_advice(session: &impl ClusterClient) -> Result<Option<String>, Problem> {
    let advice = follow_ups::read(session, None).await?.advice;
    if advice.changes.is_empty() {
        return Ok(None);
    }
    session.delete(ADVICE_PATH).await?;
    let collections = BTreeSet::from_iter(advice.changes.iter().map(|it| printable(&it.collection)));
    Ok(Some(format!(
        "the advised reindex of {}",
        listed(&Vec::from_iter(collections), NAMED_MAX)
    )))
}
