//! Notifications to people and forges: their events, the detection of new events, and the outbox.
//!
//! Each published status is compared with the state that was last notified. That state and the undelivered messages
//! form one [`Outbox`], stored in one znode, so the next leader continues with it and a change of leader loses nothing.
//! This module sends nothing itself.

mod attempts;
mod chat;
mod news;
mod outbox;
mod reindexes;
mod status;
mod text;
mod verdicts;

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

pub use attempts::{DeliveryAttempts, DeliveryOutcome};
pub use news::News;
pub use outbox::{Content, Message, Observed, Outbox, Sink, Subscription};
pub use status::{CommitStatus, Progress, Until};
pub use text::{Notification, chat_text};

/// An event that triggers a notification.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum Event {
    /// A new commit was deployed.
    Synced,
    /// The newest commit cannot be deployed until an operator acts.
    Refused,
    /// Other clients have changed the tree.
    Drift,
    /// Znodes drift again after every heal.
    Contested,
    /// ALL STOP was set.
    Stopped,
    /// ALL STOP was lifted.
    Resumed,
    /// All hosts have the deployed commit.
    Converged,
    /// A host reports an error.
    HostFailed,
    /// The daemon has had no successful operation for ten minutes.
    Stalled,
    /// Git has been unreachable for 15 minutes.
    GitStale,
    /// A deployment has failed in a reload, in a health check or on a host.
    DeploymentFailed,
    /// The cluster has been rolled back from a failed deployment. A recipient without `synced` also gets every other
    /// rollback by hand.
    RolledBack,
    /// A commit is waiting for an approval.
    ApprovalRequired,
    /// A reload or an `[[after_sync]]` command has failed without failing a deployment, or has no verdict.
    AfterSyncFailed,
    /// A deployment has neither passed nor failed by the timeout of its stage.
    VerdictOverdue,
    /// A commit has not passed a stage within the stage's timeout, and is not waiting for an approval or a
    /// window.
    StageStuck,
    /// ZooKeeper was restored from an older copy, or has lost its data.
    Restored,
    /// A Solr collection holds documents from another schema.
    ReindexOwed,
    /// That reindex is done, or was given up.
    ReindexEnded,
}

/// The part of an event in the story of a failure, which a chat gets as one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    /// An event that always has a message of its own.
    Alone,
    /// ALL STOP, whose message has the failure that has raised it, if any.
    Stop,
    /// Errors of hosts.
    HostFailure,
    /// The same in a chat that may still get the stop: an agent reports its error before it raises ALL STOP.
    EarlyHostFailure,
    /// A failure whose stop or rollback has not finished. Only chats get it.
    EarlyFailure,
    /// A failure whose response has finished.
    Failure {
        /// Whether the early message has said everything except for the rollback.
        is_repeat: bool,
    },
    AutomaticRollback,
    /// The deployment that a `rolled-back` event reports too.
    Return,
    /// A rollback by hand that a `synced` event reports too. Only recipients without that event get it.
    ManualRollback,
}

impl Part {
    /// Returns whether a recipient that has selected these events gets an event with this part.
    fn is_selected(self, event: Event, selection: &BTreeSet<Event>) -> bool {
        selection.contains(&event) && !(self == Part::ManualRollback && selection.contains(&Event::Synced))
    }
}

/// The longest text of a message, in characters.
const TEXT_MAX: usize = 500;

/// Returns the text, made safe to print and truncated.
fn shown(text: &str, characters_max: usize) -> String {
    let text = treekeeper_model::printable(text);
    match text.char_indices().nth(characters_max) {
        Some((end, _)) => format!("{}...", text.get(..end).unwrap_or_default()),
        None => text.into_owned(),
    }
}

#[cfg(test)]
mod tests;
