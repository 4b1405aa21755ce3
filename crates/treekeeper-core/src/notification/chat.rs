//! The messages for chats, in which the events of a failure and its automatic rollback are one message.

use std::collections::BTreeSet;

use treekeeper_model::Revision;

use super::news::overwritten;
use super::{Event, News, Part};
use crate::status::ClusterStatus;

/// Returns the messages for a chat that has selected `events`. `withdraw` removes the early message about the failure
/// of a commit from the outbox, and returns whether it was still waiting.
pub(super) fn messages(
    news: &[(News, Part)],
    events: &BTreeSet<Event>,
    status: &ClusterStatus,
    mut withdraw: impl FnMut(Option<&str>) -> bool,
) -> Vec<(News, Part)> {
    let rollback_of = |failure: &News| {
        let mut rollbacks = news.iter().filter(|(_, part)| *part == Part::AutomaticRollback);
        rollbacks.any(|(rollback, _)| rollback.commit == failure.commit)
    };
    let mut joined = Vec::new();
    let mut messages = Vec::new();
    for (news, part) in news
        .iter()
        .filter(|(news, part)| part.is_selected(news.event, events))
    {
        let mut message = news.clone();
        let is_told = match part {
            Part::Failure { is_repeat } => {
                let is_told = !withdraw(news.commit.as_deref()) && *is_repeat;
                if !is_told && rollback_of(news) {
                    message.text += &overwritten(status, news.commit.as_deref());
                    joined.push(&news.commit);
                }
                is_told
            }
            Part::AutomaticRollback => joined.contains(&&news.commit),
            Part::Return => events.contains(&Event::RolledBack) || !joined.is_empty(),
            Part::EarlyFailure | Part::ManualRollback | Part::Alone => false,
        };
        if !is_told {
            message.named = named_commits(&message, status);
            messages.push((message, *part));
        }
    }
    messages
}

/// Returns the commits whose short ids are in a message.
fn named_commits(news: &News, status: &ClusterStatus) -> Vec<String> {
    let ledger = status.reading().and_then(|reading| reading.ledger());
    let verdicts = ledger.iter().flat_map(|ledger| &ledger.verdicts);
    let undone = status.known.state().and_then(|state| state.undone_deployment());
    let known: BTreeSet<&str> = verdicts
        .map(|verdict| &verdict.commit)
        .chain(undone.map(|undone| &undone.commit))
        .chain(status.commit())
        .map(Revision::as_str)
        .chain(news.commit.as_deref())
        .collect();
    let named = known
        .into_iter()
        .filter(|id| news.text.contains(&format!("{id:.12}")));
    named.map(str::to_owned).collect()
}
