//! The messages for chats, in which the events of a failure and its automatic rollback are one message.

use std::collections::BTreeSet;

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
            messages.push((message, *part));
        }
    }
    messages
}
