//! The agent's protocol: it follows the version that `/hosts` names, waits for its turn, deploys, and reports.
//!
//! It is compatible with zc.zkdeployment's, so that old and new agents, syncers and monitors work in one cluster. Files,
//! commands and clocks belong to the [`Machine`].

mod deploy;
mod machine;
mod presence;
mod state;
mod turn;
mod twin;

use std::time::Duration;

use state::{OrHalt, POLL_INTERVAL, any};
use treekeeper_model::cluster::{HOLDING, HostsNode};
use treekeeper_model::{DataVersion, Value};
use treekeeper_sync::exchange::Client;

use super::host_node::{read_carried, watch_hosts};
use crate::{AgentStep, Rest, WAITING};

pub use machine::{Machine, Note, Rules, SessionError, WaitOutcome, Watch};
pub use state::{Agent, Halt, first};

/// The first pause before another session is opened; it doubles up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);

impl<M: Machine> Agent<M> {
    /// Follows `/hosts` on one session after another until it is cancelled; with `once`, until there is nothing to deploy.
    pub async fn run(mut self, once: bool) -> Result<(), Halt<M>> {
        let ended = self.sessions(once).await;
        if let Some(successor) = self.successor.take() {
            self.machine.close(successor).await;
        }
        ended
    }

    /// Follows `/hosts` on one session after another, with a growing pause after each failure. With `once`, a
    /// failure is returned instead.
    async fn sessions(&mut self, once: bool) -> Result<(), Halt<M>> {
        let mut pause = RETRY_MIN;
        while !self.machine.is_cancelled() {
            let error = match self.open().await {
                Ok(client) => {
                    pause = RETRY_MIN;
                    let ended = self.follow(&client, once).await;
                    if matches!(ended, Ok(()) | Err(Halt::Cancelled)) {
                        self.machine.note(Note::Stopping);
                    }
                    self.machine.close(client).await;
                    match ended {
                        // A replacement session was already opened during the deploy, so no pause is needed.
                        Err(Halt::Session(_)) if self.successor.is_some() => continue,
                        Err(Halt::Session(error)) => error,
                        ended => return ended,
                    }
                }
                Err(Halt::Session(error)) if !M::is_fatal(&error) => error,
                Err(halt) => return Err(halt),
            };

            // Two tasks need no ZooKeeper: terminating a command that a killed agent left running, and
            // repairing the host's files.
            self.machine.end_leftover().await;
            self.repair().await;
            if once {
                return Err(Halt::Session(error));
            }

            self.warn(format!("{error}; retrying in {} s", pause.as_secs()));
            self.machine
                .note(Note::Status("waiting for ZooKeeper".to_owned()));
            self.machine.wait(std::future::pending::<()>(), pause).await;
            pause = (pause * 2).min(RETRY_MAX);
        }
        Ok(())
    }

    /// Follows `/hosts` on one session.
    async fn follow(&mut self, client: &M::Client, once: bool) -> Result<(), Halt<M>> {
        self.await_first_sync(client, once).await?;
        if self.is_entered {
            // The roster may still show a deploy from the last session. It is over, so clear it.
            self.enrol(client).await;
            if self.record.state != "error" {
                // Release its slots and lock before registering: another agent of this name may have the
                // host's znode by now, and wait for them.
                self.release_leftovers(client).await.or_halt()?;
            }
        }
        if self.record.state == "error" {
            // On a new node, the error of an earlier version would look like a failure of the present one.
            let (hosts, _) = self.read_hosts(client).await?;
            if matches!(self.convergence.next(hosts.as_ref()), AgentStep::Deploy(_)) {
                self.record.state = WAITING;
            }
        }

        self.report(client).await?;
        self.machine.note(Note::Ready);
        // Terminate a command that a killed agent left running. The session is resumed first, because it
        // could otherwise expire during this wait.
        self.machine.end_leftover().await;
        self.enrol(client).await;

        // Role locks and slots are persistent znodes, so an earlier session may have left ours behind.
        let mut may_hold_role = true;
        let mut may_hold_slot = true;
        while !self.machine.is_cancelled() {
            let (hosts, change) = self.read_hosts(client).await?;
            let at = hosts.as_ref().map_or(DataVersion(0), |node| node.data_version);
            let step = self.convergence.next(hosts.as_ref());
            // The next holder of the slot must not begin with a version that failed here.
            if may_hold_slot && !matches!(step, AgentStep::Stop { .. }) {
                self.release_leftovers(client).await.or_halt()?;
                may_hold_slot = false;
            }

            match step {
                AgentStep::Deploy(version) => {
                    may_hold_role = true;
                    if let Some(mut turn) = self.turn(client, &version, change).await? {
                        self.deploy(client, version, at, &mut turn).await?;
                        // After a failed deploy, raise ALL STOP before the next host gets the turn.
                        if let AgentStep::Stop { version, why } = self.convergence.next(hosts.as_ref()) {
                            self.stop(client, version, why).await;
                        }
                        self.end_turn(client, turn).await.or_halt()?;
                    }
                }
                AgentStep::Stop { version, why } => self.stop(client, version, why).await,
                AgentStep::Rest(why) => {
                    if may_hold_role && why == Rest::Converged {
                        may_hold_role = !self.release_role(client).await?;
                    }
                    if !once {
                        self.report_rest(client, why).await?;
                    }
                    // `synced` is a watch for the next sync or heal, if this host needs one.
                    let synced = self.maintain_while_idle(client, why, at).await?;
                    if once {
                        return self.end(why);
                    }

                    let changed = async {
                        any([change].into_iter().chain(synced).collect()).await;
                    };
                    let woken = self
                        .machine
                        .wait(first(changed, client.reconnected()), POLL_INTERVAL)
                        .await;
                    if !matches!(woken, WaitOutcome::Interrupted) {
                        // The node may have been deleted, or set back by a restore of the servers from a snapshot.
                        self.report(client).await?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Reads and watches `/hosts`, and remembers its newest writes.
    async fn read_hosts(&mut self, client: &M::Client) -> Result<(Option<HostsNode>, Watch<M>), Halt<M>> {
        let (hosts, change) = watch_hosts(client, &self.machine.rules().hosts).await.or_halt()?;
        let carried = read_carried(client).await.or_halt()?;
        if let Some(seen) = self.convergence.observe(hosts.as_ref(), carried)
            && let Err(problem) = self.machine.write_seen(seen)
        {
            self.warn(problem.to_string());
        }
        Ok((hosts, change))
    }

    /// Reports that a hold after a restore begins or ends, and withdraws the error of a version that was replaced.
    async fn report_rest(&mut self, client: &M::Client, why: Rest) -> Result<(), Halt<M>> {
        let is_holding = match why {
            Rest::Stopped | Rest::Paused => self.convergence.is_holding() && self.record.state != "error",
            _ => why == Rest::Restored,
        };
        match (self.record.state, is_holding) {
            (HOLDING, true) => return Ok(()),
            (_, true) => self.warn(Rest::Restored.hindrance().unwrap_or_default().to_owned()),
            (HOLDING, false) => {}
            ("error", false) if why == Rest::Converged => {}
            (_, false) => return Ok(()),
        }

        self.record.state = if is_holding { HOLDING } else { "done" };
        self.record.error = None;
        self.record.error_tail = None;
        self.report(client).await
    }

    /// Keeps the host's znode and the files up to date while there is nothing to deploy; returns a watch for the next
    /// sync or heal, if one matters.
    async fn maintain_while_idle(
        &mut self,
        client: &M::Client,
        why: Rest,
        at: DataVersion,
    ) -> Result<Option<Watch<M>>, Halt<M>> {
        if matches!(self.record.state, "deploying" | "waiting") {
            // A session or an agent has ended in the middle of a turn.
            self.record.state = "done";
            self.machine.note(Note::Overtaken);
            self.report(client).await?;
        }
        let mut synced = None;
        if why == Rest::Converged {
            synced = self.machine.refresh(client, at).await.or_halt()?;
        }
        if self.repair().await {
            self.report(client).await?;
        }
        Ok(synced)
    }

    /// Returns the result of an agent that deploys once.
    fn end(&mut self, why: Rest) -> Result<(), Halt<M>> {
        // `/hosts` can't show the failure: the ALL STOP that was raised for it looks like any other.
        if self.record.state == "error" {
            return Err(Halt::NotDeployed);
        }
        if let Some(why) = &self.record.repair_error {
            return Err(Halt::NotRepaired(why.clone()));
        }
        if let Some(hindrance) = why.hindrance() {
            self.info(format!("nothing was deployed: {hindrance}"));
        }
        Ok(())
    }

    async fn stop(&mut self, client: &M::Client, version: Value, why: String) {
        if self.machine.stop(client, version, why).await {
            self.convergence.stopped();
        }
    }
}
