//! The events at the start and at the end of a reindex.

use std::collections::BTreeSet;

use treekeeper_model::reindex::HOW_TO_REINDEX;
use treekeeper_model::{NAMED_MAX, Phrase, listed, phrase};
use treekeeper_status::ClusterStatus;

use super::Event;

/// Returns the new events, and updates the collections whose reindex was notified as owed.
pub(super) fn news(notified: &mut BTreeSet<String>, status: &ClusterStatus) -> Vec<(Event, Phrase)> {
    // An unreadable record ends nothing.
    let stored = status.reading().map(|reading| &reading.observation.follow_ups);
    if stored.is_none_or(|stored| stored.reindexes.fault().is_some()) {
        return Vec::new();
    }

    let owed = status.reindexes();
    let mut news = Vec::new();
    let ended = Vec::from_iter(notified.extract_if(.., |name| owed.iter().all(|it| it.collection != *name)));
    if !ended.is_empty() {
        let text = phrase!("The reindex of {} is no longer owed.", listed(&ended, NAMED_MAX));
        news.push((Event::ReindexEnded, text));
    }

    // The first check may find that nothing is owed.
    let checked = owed
        .iter()
        .filter(|it| it.documents.is_some() || it.obstacle.is_some());
    let begun = Vec::from_iter(checked.filter(|it| notified.insert(it.collection.clone())));
    let subject = match &begun[..] {
        [] => return news,
        [only] => only.message.clone(),
        several => listed(
            &Vec::from_iter(several.iter().map(|it| &it.collection)),
            NAMED_MAX,
        )
        .into(),
    };
    let text = phrase!("A reindex is owed for {}. Next: {}.", subject, HOW_TO_REINDEX);
    news.push((Event::ReindexOwed, text));
    news
}
