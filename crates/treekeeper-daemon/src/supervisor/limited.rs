//! The fleet as a caller sees it whose token is limited to stages.
//!
//! The view has only the clusters of those stages, and no message from it names another stage or cluster. Its facts
//! still have every stage, marked as hidden, so that a gate decides the same for every caller.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_promotion::{Backlog, HiddenNames};

use super::fleet::{Cluster, Fleet};
use super::handle::Handle;

impl Fleet {
    /// Returns the view of a caller who `sees` only some stages; `None` if those have no cluster.
    pub(crate) fn limited(self: &Arc<Fleet>, sees: impl Fn(Option<&str>) -> bool) -> Option<Arc<Fleet>> {
        let mut shown: Vec<&Arc<Cluster>> = self.clusters.iter().collect();
        shown.retain(|cluster| sees(cluster.stage.as_deref()));
        if shown.is_empty() {
            return None;
        }
        if shown.len() == self.clusters.len() {
            return Some(Arc::clone(self));
        }

        let facts = self.promoter.facts().hiding(|stage| !sees(Some(stage)));
        let hidden = facts.hidden_names();
        let concealing = |cluster: &Arc<Cluster>| {
            Arc::new(Cluster {
                name: cluster.name.clone(),
                stage: cluster.stage.clone(),
                handle: Handle {
                    hidden: hidden.clone(),
                    ..cluster.handle.clone()
                },
                reader: Arc::new(cluster.reader.hiding(&hidden)),
            })
        };
        Some(Arc::new(Fleet {
            clusters: shown.into_iter().map(concealing).collect(),
            sources: self.sources.clone(),
            promoter: Arc::clone(&self.promoter),
            git: self.git.clone(),
            whole: Some(Arc::clone(self)),
        }))
    }

    /// Returns the fleet with all its clusters, for an action that stores something in each. It conceals nothing.
    pub(crate) fn whole(self: &Arc<Fleet>) -> &Arc<Fleet> {
        self.whole.as_ref().unwrap_or(self)
    }

    /// Returns the names that this view hides.
    pub fn hidden(&self) -> &HiddenNames {
        // All clusters hide the same names.
        &self.clusters[0].handle.hidden
    }

    /// Returns the backlog of each stage of this view, by its name.
    pub(crate) fn backlogs(&self) -> BTreeMap<String, Backlog> {
        let mut backlogs = self.promoter.backlogs();
        backlogs.retain(|stage, _| !self.hidden().has_stage(stage));
        backlogs
    }
}
