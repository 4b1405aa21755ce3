//! Queued actions, which only the leader can run. They use the same operations as the commands.

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::{ClusterVersion, Failure, Problem, Revision, Zxid};
use treekeeper_reconciler::HealScope;
use treekeeper_reconciler::replica::Replica;
use treekeeper_reconciler::requests::{ABORT, Identified, REQUESTS_MAX, REQUESTS_PATH, action_name};
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_report::problem::{other_release, stopped_later};
use treekeeper_status::drift::Drift;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{Action, ActionRequest, HealBody, SyncBody};
use treekeeper_sync::exchange::{Client, create_own};
use treekeeper_sync::operation::{Depth, Outcome, Timestamp};
use treekeeper_sync::remedies::Command;

use super::drift::HealMode;
use super::poll::{CommitChoice, SyncOrigin};
use super::process::{CancelOf, ConnectionOf, Process, Progress, SessionOf};
use super::{Daemon, Notice};
use crate::connection::{ClusterClient, Connection};
use crate::deploy::check_deployed;
use crate::rollback;
use crate::runtime::Runtime;
use crate::service::{Run, Service};
use crate::store::audit;

/// An action that waits for the leader.
pub(super) struct QueueEntry {
    pub(super) id: String,
    pub(super) request: Box<ActionRequest>,
    /// When the action was queued, in milliseconds since 1970 by the server's clock.
    pub(super) created_ms: i64,
    /// The transaction that queued the action.
    pub(super) created: Zxid,
}

impl QueueEntry {
    fn entry(&self) -> AuditEntry {
        let at = Timestamp::from_millisecond(self.created_ms).unwrap_or_default();
        AuditEntry::of(&self.id, at, &self.request)
    }

    /// Returns the commit that an earlier leader deployed for this action, if that leader died before recording the
    /// outcome.
    fn deployed<'a>(&self, cluster: &'a ClusterReading) -> Option<&'a Revision> {
        let mut outcomes = cluster.known_state()?.outcomes.iter();
        let done = outcomes.find(|sync| sync.sync_id.starts_with(&self.id) && sync.step == 0);
        done.map(|sync| &sync.commit)
    }

    /// Returns whether the action would override an ALL STOP that was raised after the action was queued.
    fn overrides_a_later_stop(&self, cluster: &ClusterReading) -> bool {
        let stopped = cluster
            .hosts_node
            .as_ref()
            .filter(|node| node.version == Ok(ClusterVersion::Stop));
        self.request.action.overrides().force.stop && stopped.and_then(|node| node.zxid) > Some(self.created)
    }
}

impl<P: Process> Daemon<P> {
    /// Runs the first queued action, records its outcome, and removes it from the queue.
    pub(super) async fn run_action(
        &mut self,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<(), Problem> {
        let Some(queued) = self.actions.pop_front() else {
            return Ok(());
        };

        // An action stays queued until its outcome is recorded, so it may have run already.
        let recorded = match audit::stored(connection.session(), &queued.id).await {
            // Actions must work without the permission to use the audit log.
            Err(problem) if problem.code() == Some(Code::DENIED) => None,
            stored => stored?,
        };
        let mut known = recorded.into_iter().chain(self.process.recent_action(&queued.id));
        if known.all(|entry| entry.is_pending()) {
            let elected = connection.session().id();
            let ended = self.run_once(&queued, connection, cancel).await;
            let ended = ended.unwrap_or_else(|problem| (&problem).into());

            // A shutdown or a lost session ends our leadership, so a failure says nothing about the action.
            let is_cut_off = self.runtime.is_cancelled(cancel)
                || connection.session().is_over()
                || connection.session().id() != elected;
            if is_cut_off && ended.exit != Exit::Done {
                // The action stays queued for the next leader.
                return Err(Failure::new(ended.result).into());
            }
            self.conclude(connection.session(), &queued, &ended).await;
        }

        let path = format!("{REQUESTS_PATH}/{}", action_name(&queued.id));
        connection.session().delete(&path).await?;
        Ok(())
    }

    /// Records the outcome of an action, unless another leader has already recorded it.
    pub(super) async fn conclude(&mut self, session: &SessionOf<P>, queued: &QueueEntry, ended: &Conclusion) {
        let recorded = audit::stored(session, &queued.id).await.ok().flatten();
        if recorded.is_some_and(|entry| !entry.is_pending()) {
            return;
        }
        let entry = queued.entry().concluded(ended, self.runtime.time());
        audit::record_or_warn(session, &entry, &format!("action {}", entry.id)).await;
        self.process.record(Progress::Concluded(&entry));
        self.process.announce(Notice::Action(Box::new(entry))).await;
    }

    /// Runs a queued action, unless a previous leader has completed it or a later stop forbids it.
    async fn run_once(
        &mut self,
        queued: &QueueEntry,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<Conclusion, Problem> {
        let cluster = connection.session().read_cluster(Depth::Permitted).await?;
        if let Some(commit) = queued.deployed(&cluster) {
            return Ok(Conclusion {
                commit: Some(commit.clone()),
                ..Conclusion::done(format!("Completed at {commit:.12} by the previous leader."))
            });
        }
        if queued.overrides_a_later_stop(&cluster) {
            return Err(stopped_later());
        }

        let begins = AuditEntry {
            result: "begins".to_owned().into(),
            ..queued.entry()
        };
        self.process.announce(Notice::Action(Box::new(begins))).await;

        let request = &*queued.request;
        let id = &queued.id[..];
        if let Action::Heal(heal) = &request.action {
            // The heal runs in the name of the operator who requested it.
            let own = self.service.clone();
            self.service = own.acting(request, Some(id));
            let ended = self.heal_now(heal, connection, cancel).await;
            self.service = own;
            return ended;
        }

        let service = self.service.clone();
        let began = self.now();
        let is_newest =
            matches!(request.action, Action::Sync(SyncBody { revision: None, .. })) && !self.is_staged();
        let choice = if is_newest {
            CommitChoice::Newest
        } else {
            CommitChoice::Given
        };
        let perform =
            async |run: &mut Run<'_, P::Service>| Box::pin(service.run_action(request, id, run)).await;
        let performed = self.supervise(choice, connection, cancel, perform).await;
        let receipt = performed.as_ref().ok().and_then(|(_, receipt)| receipt.as_ref());

        // An abort that came too late to prevent the sync does not count.
        self.was_aborted &= !receipt.is_some_and(|it| it.outcome.is_success());
        match receipt {
            // Neither a pause nor an outdated preview is a blocker of the commit, which the status shows as pending.
            Some(receipt)
                if receipt.has_yielded_to_pause() || matches!(receipt.outcome, Outcome::Stale(_)) =>
            {
                self.resolve_newest(cancel).await
            }
            Some(receipt) if !matches!(request.action, Action::Restore(_)) => {
                self.note_sync(receipt, began, SyncOrigin::Requested, choice, cancel)
                    .await;
            }
            // The reviewed commit may no longer be the newest, and the status must show the newest.
            None if is_newest && !self.was_aborted => self.resolve_newest(cancel).await,
            _ => {}
        }
        Ok(performed?.0)
    }

    /// Runs a heal that an operator has requested, which also covers paused and contested znodes.
    async fn heal_now(
        &mut self,
        HealBody { commit, path }: &HealBody,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<Conclusion, Problem> {
        if let Some(reviewed) = commit {
            check_deployed(reviewed, connection.session()).await?;
        }

        // Forget the earlier heals, so that even znodes that keep drifting back are healed at once.
        self.heals(connection.session()).await?.forgive(path.as_ref());
        let bounds = HealScope {
            held: Vec::new(),
            within: path.clone(),
        };
        let (_, heals) = self
            .compare(HealMode::Requested(bounds), connection, cancel)
            .await?;

        // If a heal was refused and parts of it were applied afterwards, the outcome is the refusal.
        if let Some(receipt) = heals.first() {
            return Ok(Conclusion::of_receipt(receipt, Command::Sync, "Healed"));
        }
        match (self.drift(), path) {
            (Drift::Unknown(why), _) => Err(Problem::error(format!("nothing was healed: {why}"))),
            (_, Some(path)) => Ok(Conclusion::done(format!(
                "Nothing to heal: there is no drift at or below {path}."
            ))),
            (_, None) => Ok(Conclusion::done("Nothing to heal: there is no drift.")),
        }
    }
}

/// Queues an action for the leader. Returns the outcome at once if there is nothing to queue.
///
/// `section` is the cluster's name in `[clusters]`, which the command in a hint needs.
///
/// # Errors
/// Fails on a full queue, on a leader of another release, on NoAuth, or on a lost session, which leaves the outcome unknown.
pub async fn queue<C: ClusterClient>(
    session: &C,
    request: &ActionRequest,
    id: &str,
    section: Option<&str>,
) -> Result<Option<Conclusion>, Problem> {
    if session.children(REQUESTS_PATH).await?.len() >= REQUESTS_MAX {
        return Err(Problem::busy(format!(
            "the queue is full: {REQUESTS_MAX} actions are waiting for the leader"
        )));
    }

    // An abort has a fixed name, so at most one is queued.
    let is_abort = request.action == Action::Abort;
    let name = if is_abort {
        ABORT.to_owned()
    } else {
        action_name(id)
    };
    let mut stored = Identified {
        id: id.to_owned(),
        request: Box::new(request.clone()),
    };
    if let Action::Rollback(body) = &mut stored.request.action {
        // Resolve the commit now: if a sync runs first, "one deployment back" would mean another one.
        rollback::fix_target(body, session).await?;
    }

    // A leader of another release might drop the action. Every release obeys an abort, by the znode's name.
    if !is_abort {
        match Replica::is_leader_of_another_release(session).await {
            Ok(true) => return Err(other_release(stored.request.action, section)),
            // An unreadable election must not block a rollback.
            Err(error) if !C::is_denied(&error) => return Err(Problem::from(error)),
            Ok(false) | Err(_) => {}
        }
    }

    let data = serde_json::to_vec(&stored).unwrap_or_else(|_| unreachable!("it is plain JSON"));
    match create_own(session, &format!("{REQUESTS_PATH}/{name}"), &data).await {
        // `false` means that the znode already existed.
        Ok(false) if is_abort => Ok(Some(Conclusion::done(
            "Nothing to do: an abort is already queued.",
        ))),
        Ok(_) => Ok(None),
        Err(error) if C::is_unanswered(&error) => Err(Problem::unknown(format!(
            "{error}; the action may or may not have been queued"
        ))),
        Err(error) => Err(Problem::from(error)),
    }
}

/// Returns the outcome of an abort.
pub fn aborted(was_running: bool) -> Conclusion {
    Conclusion::done(if was_running {
        "Aborting the running operation."
    } else {
        "Nothing to abort: no operation is running."
    })
}
