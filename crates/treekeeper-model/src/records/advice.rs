//! The record of the schema changes after which searches can miss old documents.
//!
//! They are counted like owed reindexes, but nothing depends on them. Release 0.11.0 does not read this znode.

use std::mem::take;

use serde::{Deserialize, Serialize};

use super::follow_up_reload::Reload;
use super::record::{self, Declaration, Record};
use super::reindex::{BreakingChange, Formats, Reindex};
use crate::Withhold;

/// The znode of [`AdvisedReindexes`].
pub const ADVICE_PATH: &str = record::ADVICE.path;

/// The most changes that are listed; the oldest are dropped.
const CHANGES_MAX: usize = 100;
/// The most earlier schemas that a change tells apart. The documents of older ones count with the oldest of these.
const BATCHES_MAX: usize = 8;

/// The advised reindexes of a cluster. Each field of a collection is in at most one of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, Withhold)]
pub struct AdvisedReindexes {
    /// Oldest first.
    pub changes: Vec<Reindex>,
}

impl AdvisedReindexes {
    /// Records an attempt at a reload. A repetition does no harm.
    pub fn note_reload(&mut self, reload: &Reload) {
        for change in &reload.advised {
            for collection in &change.collections {
                self.open(reload, collection, change);
            }
        }
        self.changes
            .drain(..self.changes.len().saturating_sub(CHANGES_MAX));
        for reindex in &mut self.changes {
            reindex.note_reload(&reload.configset, &reload.bounds);
        }
    }

    /// Adds a change, which takes its fields over from the earlier changes, with what is known of their documents.
    fn open(&mut self, reload: &Reload, collection: &str, change: &BreakingChange) {
        let mut new = Reindex::new(&reload.configset, collection, change, reload.broken_at);
        let mut unlisted = take(&mut new.formats);

        let mut opened = Vec::new();
        for older in &mut self.changes {
            if older.is_of(&reload.configset, collection) {
                let is_changed = |field: &String, _: &mut String| unlisted.remove(field).is_some();
                let formats = Formats::from_iter(older.formats.extract_if(.., is_changed));
                // The fields that stay may have fewer old documents.
                if !formats.is_empty() {
                    older.trail.checkpoint = None;
                }
                opened.push(Reindex {
                    formats,
                    batches: older.batches[older.batches.len().saturating_sub(BATCHES_MAX)..].to_vec(),
                    ..new.clone()
                });
            }
        }
        opened.push(Reindex {
            formats: unlisted,
            ..new
        });

        self.changes.append(&mut opened);
        self.changes.retain(|reindex| !reindex.formats.is_empty());
    }
}

impl Record for AdvisedReindexes {
    const DECLARED: Declaration = record::ADVICE;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ZnodePath;
    use crate::history::Kind;

    fn change(record: &mut AdvisedReindexes, fields: &[&str], old_format: &str) {
        let mut reload = Reload::new(ZnodePath::parse("/configs/shop").unwrap());
        reload.advised.push(BreakingChange {
            collections: ["shop".to_owned()].into(),
            unconfirmed: [].into(),
            formats: fields
                .iter()
                .map(|it| ((*it).to_owned(), old_format.to_owned()))
                .collect(),
            kind: Kind::Sync,
            commit: None,
        });
        record.note_reload(&reload);
    }

    #[test]
    fn changes_of_one_field_are_merged() {
        let mut record = AdvisedReindexes::default();
        change(&mut record, &["body", "title"], "first");
        change(&mut record, &["title", "tags"], "second");
        change(&mut record, &["title", "tags"], "second");

        let listed = Vec::from_iter(record.changes.iter().map(|it| format!("{:?}", it.formats)));
        assert_eq!(
            listed,
            [
                r#"{"body": "first"}"#,
                r#"{"title": "first"}"#,
                r#"{"tags": "second"}"#
            ]
        );
    }

    #[test]
    fn list_is_bounded() {
        let mut record = AdvisedReindexes::default();
        for number in 0..=CHANGES_MAX {
            change(&mut record, &[&number.to_string()], "first");
        }
        assert_eq!(record.changes.len(), CHANGES_MAX);
        assert!(record.changes[0].formats.contains_key("1"));
    }
}
