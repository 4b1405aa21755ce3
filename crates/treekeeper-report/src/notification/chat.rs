//! The messages for chats, in which a failure and its automatic rollback or stop are one message.

use std::collections::BTreeSet;

use treekeeper_model::{NAMED_MAX, Revision, listed, phrase};
use treekeeper_status::{ClusterStatus, Kind};

use super::news::{automatic_stop, overwritten};
use super::{Event, News, Part};

/// The events that can end the story of a failure.
const OF_INCIDENT: [Event; 5] = [
    Event::Stopped,
    Event::HostFailed,
    Event::DeploymentFailed,
    Event::RolledBack,
    Event::Synced,
];

/// Returns the messages for a chat that has selected `events`. `withdraw` removes the early message about an event
/// of a commit from the outbox, and returns whether it was still waiting.
pub(super) fn messages(
    news: &[(News, Part)],
    events: &BTreeSet<Event>,
    status: &ClusterStatus,
    mut withdraw: impl FnMut(Event, Option<&str>) -> bool,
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
        if events.contains(&Event::Stopped) && is_told_by_stop(news, *part, status) {
            continue;
        }

        let mut message = news.clone();
        let is_told = match part {
            Part::Stop => {
                if automatic_stop(status).is_some() {
                    withdraw(Event::DeploymentFailed, news.commit.as_deref());
                }
                if is_told_by_stop(news, Part::HostFailure, status) {
                    withdraw(Event::HostFailed, news.commit.as_deref());
                }
                false
            }
            Part::Failure { is_repeat } => {
                let is_told = !withdraw(Event::DeploymentFailed, news.commit.as_deref()) && *is_repeat;
                if !is_told && rollback_of(news) {
                    message.text += &overwritten(status, news.commit.as_deref());
                    joined.push(&news.commit);
                }
                is_told
            }
            Part::AutomaticRollback => joined.contains(&&news.commit),
            Part::Return => events.contains(&Event::RolledBack) || !joined.is_empty(),
            Part::EarlyFailure
            | Part::HostFailure
            | Part::EarlyHostFailure
            | Part::ManualRollback
            | Part::Alone => false,
        };
        if is_told {
            continue;
        }

        let may_be_told_by_stop =
            *part == Part::HostFailure && events.contains(&Event::Stopped) && !status.has(Kind::Stopped);
        if may_be_told_by_stop {
            messages.push((message, Part::EarlyHostFailure));
        } else {
            messages.push((message, *part));
        }
    }

    end_with_failed_rollback(&mut messages, status);
    messages
}

/// Returns whether an event says nothing that the message of the current stop does not.
fn is_told_by_stop(news: &News, part: Part, status: &ClusterStatus) -> bool {
    let Some(stop) = automatic_stop(status) else {
        return false;
    };
    if news.commit.as_deref() != status.commit().map(Revision::as_str) {
        return false;
    }

    match part {
        Part::HostFailure => {
            let error_of = |name: &str| {
                status
                    .hosts()
                    .iter()
                    .find(|host| host.name == name)?
                    .error
                    .as_ref()
            };
            let mut errors = status.hosts().iter().filter_map(|host| host.error.as_ref());
            errors.all(|error| Some(error) == error_of(&stop.by))
        }
        // A host stops the cluster before the response, so its stop cannot say why there was no rollback.
        Part::EarlyFailure | Part::Failure { .. } => status.verdict().is_some_and(|verdict| {
            !stop.is_failure || (verdict.has_failed_on_hosts() && verdict.no_rollback.is_none())
        }),
        _ => false,
    }
}

/// Makes the last message say that hosts cannot deploy the rollback's target either. Otherwise a chat could end with
/// "rolled back" while the cluster is stopped.
fn end_with_failed_rollback(messages: &mut [(News, Part)], status: &ClusterStatus) {
    let rolled_back = status.reading().filter(|it| it.cluster().is_rolled_back());
    let Some(failure) = rolled_back.and_then(|it| it.convergence().failure.as_ref()) else {
        return;
    };
    // The stop has followed the rollback, even if one status shows both.
    messages.sort_by_key(|(_, part)| *part == Part::Stop);
    let Some((last, _)) = messages
        .iter_mut()
        .rfind(|(news, _)| OF_INCIDENT.contains(&news.event))
    else {
        return;
    };

    let warning = format!(
        "The rollback has failed too, on {}.",
        listed(&failure.hosts, NAMED_MAX)
    );
    // A stop's message ends with its next step.
    let text = if last.event == Event::Stopped {
        phrase!("{} {}", warning, last.phrase())
    } else {
        phrase!("{} {}", last.phrase(), warning)
    };
    last.set_text(&text);
}
