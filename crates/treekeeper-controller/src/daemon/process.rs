//! The process that runs a daemon: its settings, its status, its log and its metrics.

use std::sync::Arc;
use std::time::Duration;

use treekeeper_model::{Problem, Revision, ZnodePath};
use treekeeper_reconciler::{Ending, Role, Schedule, Work};
use treekeeper_report::audit::AuditEntry;
use treekeeper_status::StatusInputs;
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_sync::operation::Receipt;

use super::notice::Notice;
use super::refresh::Refreshes;
use crate::membership::Membership;
use crate::service::{Cancel, Service, Session};
use crate::signal::Signal;

pub(super) type RuntimeOf<P> = <<P as Process>::Service as Service>::Runtime;
pub(super) type ConnectionOf<P> = <<P as Process>::Service as Service>::Connection;
pub(super) type SessionOf<P> = Session<<P as Process>::Service>;
pub(super) type CancelOf<P> = Cancel<<P as Process>::Service>;
pub(super) type WatchesOf<P> = <ConnectionOf<P> as crate::connection::Connection>::Watches;

/// The process that hosts a daemon, implemented by the binary and by the simulator.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Process: Clone {
    type Service: Service;
    /// A request to borrow the live tree that the daemon's session has cached.
    type Loan;

    /// Returns the data of this replica's candidate in the election.
    fn identity(&self, actor: &str) -> String;
    /// Publishes the status. `drifted` lists the first drifted znodes, if they have changed.
    fn publish(&self, known: &StatusInputs, drifted: Option<&Arc<[ZnodePath]>>);
    /// Logs a notice.
    async fn announce(&self, notice: Notice);
    /// Updates the metrics and the recent activities.
    fn record(&self, progress: Progress<'_>);
    /// Returns a recent action, even if the audit log could not be written.
    fn recent_action(&self, id: &str) -> Option<AuditEntry>;
    /// Reads any other state that the replicas share. Runs concurrently with each election.
    async fn read_shared(&self, session: &SessionOf<Self>);
    /// Waits for a request to borrow the tree.
    async fn next_loan(&self) -> Self::Loan;
    /// Serves a request to borrow the tree.
    async fn lend(&self, connection: &mut ConnectionOf<Self>, loan: Self::Loan);
}

/// The settings of a daemon.
#[derive(Clone)]
pub struct Settings<S> {
    pub service: S,
    pub schedule: Schedule,
    pub membership: Option<Membership>,
}

/// The signals that control a running daemon. Clones share them.
#[derive(Clone)]
pub struct Controls<S> {
    /// The current settings. A running operation keeps the settings that it started with.
    pub settings: Signal<Settings<S>>,
    /// Signals that the branch may have moved.
    pub hooks: Signal<()>,
    /// Aborts the running operation. The signal has receivers only while an operation runs.
    pub aborts: Signal<()>,
    pub refreshes: Refreshes,
}

/// An event in the daemon that updates the metrics or the recent activities.
pub enum Progress<'a> {
    /// The daemon is alive.
    Heartbeat,
    /// The daemon is idle for this long, in this role.
    Waiting(Duration, Option<Role>),
    Began(Work),
    Ended(Work, Ending),
    /// The daemon has opened its session.
    Connected,
    /// The daemon has received a webhook.
    WebhookReceived,
    /// Git reports this commit as the newest.
    Found(&'a Revision),
    /// A poll of the newest commit has finished after this time.
    Polled(&'a Receipt, Duration),
    /// An attempt to revert drift has ended after this time.
    Healed(&'a Receipt, Duration),
    /// The daemon starts to read the cluster.
    Reading,
    Read(&'a ReadingWithDrift),
    /// One of the cluster's records cannot be read.
    Unreadable(&'a Problem),
    /// Znodes of the managed tree were written.
    TreeWritten,
    /// The audit log has a new entry.
    Audited,
    /// A queued action has ended.
    Concluded(&'a AuditEntry),
}

impl<S> Controls<S> {
    /// Returns the controls of a daemon that has not started.
    pub fn new(settings: Settings<S>) -> Controls<S> {
        Controls {
            settings: Signal::new(settings),
            hooks: Signal::default(),
            aborts: Signal::default(),
            refreshes: Refreshes::default(),
        }
    }
}
