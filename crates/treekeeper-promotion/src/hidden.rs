//! The stages that are hidden from a reader, and the words that stand in for their names.
//!
//! A hidden stage takes part in every decision; only messages leave out its name and those of its clusters. A sentence
//! marks such names with [`Phrase::stage`] and [`Phrase::clusters`], so its wording does not matter, and the texts of
//! users stay as they are.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::{Phrase, Place, SpanKind};
use treekeeper_sync::gate::Blocker;

use super::facts::{Facts, Member};
use super::wait::ANOTHER_STAGE;

const ANOTHER_CLUSTER: &str = "another cluster";

/// The names of the stages and clusters that a reader may not see.
#[derive(Clone, Debug, Default)]
pub struct HiddenNames {
    stages: Arc<BTreeSet<String>>,
    clusters: Arc<BTreeSet<String>>,
}

impl Facts {
    /// Returns the facts for a reader from whom these stages are hidden.
    #[must_use]
    pub fn hiding(mut self, is_hidden: impl Fn(&str) -> bool) -> Facts {
        for stage in Arc::make_mut(&mut self.stages) {
            stage.is_hidden = is_hidden(&stage.name);
        }
        self
    }

    /// Returns whether a cluster is in a hidden stage.
    pub fn hides(&self, member: &Member) -> bool {
        // Facts that only serve for stops or verdicts have no stages.
        let stage = member.stage.and_then(|stage| self.stages.get(stage));
        stage.is_some_and(|stage| stage.is_hidden)
    }

    /// Returns the indexes of the stages that are not hidden.
    pub fn shown_stages(&self) -> impl Iterator<Item = usize> + Clone {
        (0..self.stages.len()).filter(|stage| !self.stages[*stage].is_hidden)
    }

    /// Returns the names of the hidden stages and of their clusters.
    pub fn hidden_names(&self) -> HiddenNames {
        let stages = self.stages.iter().filter(|stage| stage.is_hidden);
        let clusters = self.members.iter().filter(|member| self.hides(member));
        HiddenNames {
            stages: Arc::new(stages.map(|stage| stage.name.clone()).collect()),
            clusters: Arc::new(clusters.map(|member| member.name.clone()).collect()),
        }
    }
}

impl HiddenNames {
    /// Returns whether nothing is hidden.
    pub fn is_empty(&self) -> bool {
        self.stages.is_empty()
    }

    /// Returns whether a stage is hidden.
    pub fn has_stage(&self, name: &str) -> bool {
        self.stages.contains(name)
    }

    /// Returns a list of clusters in which one entry stands for all hidden ones.
    fn clusters<'a>(&self, names: &'a [String]) -> Vec<&'a str> {
        let mut shown = Vec::new();
        for name in names {
            if !self.clusters.contains(name) {
                shown.push(name.as_str());
            } else if !shown.contains(&ANOTHER_CLUSTER) {
                shown.push(ANOTHER_CLUSTER);
            }
        }
        shown
    }

    /// Removes the hidden names from blockers.
    pub fn conceal_blockers(&self, blockers: &mut [Blocker]) {
        for blocker in blockers {
            if let Blocker::Withheld(withheld) = blocker {
                withheld.why = self.phrase(&withheld.why);
            }
        }
    }

    /// Returns a message without the hidden names.
    pub fn phrase(&self, message: &Phrase) -> Phrase {
        message.replacing(|_, span| match span {
            SpanKind::Place(Place::Stage(name)) if self.has_stage(name) => Some(ANOTHER_STAGE.into()),
            SpanKind::Place(Place::Clusters(names))
                if names.iter().any(|name| self.clusters.contains(name)) =>
            {
                Some(Phrase::clusters(&self.clusters(names)))
            }
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::{Revision, phrase};

    use super::*;
    use crate::{Cause, Rejection, Wait};

    fn concealed(phrase: &Phrase) -> String {
        let hidden = HiddenNames {
            stages: Arc::new(["prod".to_owned()].into()),
            clusters: Arc::new(["prod", "prod-1"].map(str::to_owned).into()),
        };
        // A stored sentence is concealed like a new one.
        let stored = Phrase::from(phrase.to_string()).with_places(&phrase.places());
        assert_eq!(*hidden.phrase(&stored), *hidden.phrase(phrase));
        hidden.phrase(phrase).into()
    }

    #[test]
    fn no_wait_names_a_hidden_stage_or_cluster() {
        let commit = Revision::parse(&"1".repeat(40)).unwrap();
        let causes = [
            Cause::Failed,
            Cause::RolledBack,
            Cause::Invalid {
                reason: "app.zk has an error".into(),
                at: jiff::Timestamp::UNIX_EPOCH,
            },
            Cause::SameTree {
                failed: commit.clone(),
            },
            Cause::SameChange {
                description: "the change of /app".into(),
            },
            Cause::SameAsWithdrawn {
                withdrawn: commit.clone(),
            },
            Cause::Reverted { by: commit.clone() },
        ];
        let rejections = causes.map(|cause| Wait::Rejected(Rejection::new("prod-1", &commit, cause)));
        let others = [
            Wait::NotPassed { stage: "prod".into() },
            Wait::Witnesses {
                names: ["dev-1", "prod", "prod-1"].map(str::to_owned).into(),
            },
            Wait::UnreadStops {
                cluster: "prod-1".into(),
                why: "denied".into(),
            },
        ];

        for wait in rejections.into_iter().chain(others) {
            assert!(wait.phrase().contains("prod"), "{wait}");
            assert!(!concealed(&wait.phrase()).contains("prod"), "{wait}");
        }
    }

    #[test]
    fn names_are_hidden_in_any_wording_and_in_a_truncated_sentence() {
        let clusters = Phrase::clusters(&["prod-1", "dev-1", "prod", "prod-10"]);
        let sentence = phrase!("{} and {} broke", Phrase::stage("prod"), clusters);
        insta::assert_snapshot!(concealed(&sentence), @"another stage and another cluster, dev-1, prod-10 broke");
        assert!(!concealed(&sentence.truncated(20)).contains("prod-1,"));
        assert_eq!(concealed(&sentence.truncated(9)), "another stage");
    }

    #[test]
    fn texts_of_users_keep_hidden_names() {
        let text = "Synced to 0123456789ab \"Fix what failed in prod-1, for stage prod\"";
        assert_eq!(concealed(&text.into()), text);
    }
}
