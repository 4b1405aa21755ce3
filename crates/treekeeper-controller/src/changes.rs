//! Change tracking for a daemon's published state, so that clients know which parts to read again.

use std::collections::BTreeMap;

use strum::{IntoStaticStr, VariantArray};
use treekeeper_report::status::looks_like;
use treekeeper_status::ClusterStatus;
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_sync::operation::Timestamp;

/// A part of the published state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Topic {
    Status,
    Plan,
    Drift,
    Hosts,
    History,
    Activity,
}

impl Topic {
    /// Returns the topics in which two status reports differ, ignoring the times of the reports.
    pub fn differing(old: &ClusterStatus, new: &ClusterStatus) -> Vec<Topic> {
        let changed = |topic: &Topic| match topic {
            Topic::Status => !looks_like(old, new),
            Topic::Plan => {
                (old.target(), old.commit(), old.drift()) != (new.target(), new.commit(), new.drift())
            }
            Topic::Drift => old.drift() != new.drift(),
            Topic::Hosts => {
                (
                    old.hosts(),
                    old.hosts_unknown(),
                    old.reading().and_then(ReadingWithDrift::version),
                ) != (
                    new.hosts(),
                    new.hosts_unknown(),
                    new.reading().and_then(ReadingWithDrift::version),
                )
            }
            Topic::History => old.commit() != new.commit(),
            Topic::Activity => false,
        };
        Topic::VARIANTS.iter().copied().filter(changed).collect()
    }
}

/// The generation in which each topic last changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changes {
    generation: u64,
    last: BTreeMap<Topic, u64>,
}

impl Changes {
    /// Creates a tracker in which every topic is new. The first generation is greater than any of an earlier daemon on
    /// this machine.
    pub fn new(now: Timestamp) -> Changes {
        let generation = u64::try_from(now.as_millisecond()).unwrap_or_default();
        Changes {
            generation,
            last: Topic::VARIANTS.iter().map(|topic| (*topic, generation)).collect(),
        }
    }

    /// Returns the current generation.
    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// Returns the topics that changed after `generation`, or all topics if that generation is not from this daemon.
    pub fn since(&self, generation: u64) -> Vec<Topic> {
        let is_known = generation <= self.generation;
        let changed = self
            .last
            .iter()
            .filter(|(_, last)| !is_known || **last > generation);
        changed.map(|(topic, _)| *topic).collect()
    }

    /// Starts a new generation in which `topics` have changed.
    pub fn note(&mut self, topics: &[Topic]) {
        self.generation += 1;
        self.last
            .extend(topics.iter().map(|topic| (*topic, self.generation)));
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_status::StatusInputs;

    use super::*;

    #[test]
    fn changes_since_a_generation_list_the_changed_topics() {
        let mut changes = Changes::new(Timestamp::constant(1_800_000_000, 0));
        let first = changes.generation();
        assert_eq!(changes.since(0), Topic::VARIANTS);
        assert_eq!(changes.since(first), []);
        changes.note(&[Topic::Hosts]);
        changes.note(&[Topic::Status, Topic::Activity]);
        assert_eq!(
            changes.since(first),
            [Topic::Status, Topic::Hosts, Topic::Activity]
        );
        assert_eq!(changes.since(first + 1), [Topic::Status, Topic::Activity]);
        assert_eq!(changes.since(u64::MAX), Topic::VARIANTS);
    }

    #[test]
    fn newer_timestamp_alone_changes_no_topic() {
        let old = ClusterStatus::of(&StatusInputs::default());
        let new = old.amended(|known| known.tree.compared_at = Some(Timestamp::UNIX_EPOCH));
        assert_eq!(Topic::differing(&old, &new), []);
        let commit = treekeeper_model::Revision::parse(&"feed".repeat(10)).unwrap();
        let new = old.amended(|known| known.note_newest(&commit, Timestamp::UNIX_EPOCH));
        assert_eq!(Topic::differing(&old, &new), [Topic::Status, Topic::Plan]);
    }
}
