//! One deploy from its beginning to its report, with its retries.

use std::time::Duration;

use treekeeper_model::{ClusterVersion, DataVersion, Value};

use super::machine::{Machine, Note, SessionError};
use super::state::{Agent, Halt, OrHalt, first};
use super::turn::Turn;
use crate::host_node::is_asked_for;
use crate::{DEPLOYING, Failed, says_deploying};

/// The outcome of a deploy or of one attempt.
enum Ended {
    Deployed,
    Failed(Failed),
    /// `/hosts` was written, or a slot was lost, before the try began.
    Overtaken,
    /// The agent is shutting down; the next agent starts the deploy again.
    Interrupted,
}

impl<M: Machine> Agent<M> {
    /// Deploys a version, and reports the result in the host's znode. `at` is the data version of `/hosts`
    /// that asked for it, and `turn` has the locks and slots that allow this host to deploy.
    pub(super) async fn deploy(
        &mut self,
        client: &M::Client,
        version: Value,
        at: DataVersion,
        turn: &mut Turn,
    ) -> Result<(), Halt<M>> {
        let shown = ClusterVersion::from_value(&version).short();
        // `before.1` is the content of the status file before this turn.
        let again = if says_deploying(&turn.before.1, &version) {
            " again, because the last attempt was interrupted"
        } else {
            ""
        };
        self.info(format!("deploying {shown}{again}"));
        self.machine.note(Note::Status(format!("deploying {shown}")));
        self.note_waiting(&version);
        self.enter(DEPLOYING, None);
        self.report(client).await?;

        match self.tries(client, &version, at, turn).await.or_halt()? {
            // The agent is shutting down. The other hosts of its role wait until this host has deployed.
            Ended::Interrupted => {
                turn.keeps_role = true;
                return Ok(());
            }
            // `/hosts` was written or a slot was lost before an attempt began, so restore the earlier status.
            Ended::Overtaken => {
                self.go_back(turn);
                self.machine.note(Note::Overtaken);
            }
            Ended::Deployed => {
                turn.keeps_role = false;
                self.enter("done", None);
                self.record.repair_error = None;
                self.convergence.deployed(version);
                self.info(format!("deployed {shown}"));
                self.machine.note(Note::Status(format!("runs {shown}")));
            }
            Ended::Failed(failed) => {
                // As with zc.zkdeployment, the other hosts of its role have to wait.
                turn.keeps_role = true;
                let why = failed.line();
                self.warn(format!("{shown} could not be deployed: {why}"));
                self.machine
                    .note(Note::Status(format!("{shown} could not be deployed")));
                self.enter("error", Some(failed));
                if let Err(problem) = self.machine.write_status(&version, "error") {
                    self.warn(problem.to_string());
                }
                // Passing a reason makes the agent raise ALL STOP next, if it is configured to do so.
                self.convergence
                    .failed(version, at, self.machine.rules().stops.then_some(why));
            }
        }

        self.report(client).await
    }

    /// Records the agent's new state, for its znode and its metrics.
    fn enter(&mut self, state: &'static str, failed: Option<Failed>) {
        let now = self.machine.time();
        let since = self.record.since.replace(now);
        self.record.state = state;
        self.record.error = failed.as_ref().map(|failed| failed.message.clone());
        self.record.error_tail = failed.as_ref().map(|failed| failed.tail.clone());
        let seconds = since.map_or(0.0, |since| now.duration_since(since).as_secs_f64());
        self.machine.note(match state {
            DEPLOYING => Note::Deploying,
            _ => Note::Ended { failed, seconds },
        });
    }

    /// Tries to deploy a version, as often as configured and as long as `/hosts` asks for it.
    async fn tries(
        &mut self,
        client: &M::Client,
        version: &Value,
        at: DataVersion,
        turn: &mut Turn,
    ) -> Result<Ended, SessionError<M>> {
        let mut pause = self.machine.rules().retry_pause;
        let mut left = self.machine.rules().retries;
        loop {
            let failed = match self.once(client, version, at, turn, pause).await? {
                Ended::Failed(_) if self.machine.is_cancelled() => return Ok(Ended::Interrupted),
                Ended::Failed(failed) if left > 0 => failed,
                ended => return Ok(ended),
            };

            let shown = ClusterVersion::from_value(version).short();
            let seconds = pause.as_secs_f32();
            self.warn(format!(
                "{shown} could not be deployed: {}; retrying in {seconds} s",
                failed.line()
            ));
            // Keep the host's znode registered during the pause, or the cluster could count as converged.
            self.while_registered(client, async |machine| {
                first(machine.sleep(pause), machine.cancelled()).await
            })
            .await;
            if self.machine.is_cancelled() {
                return Ok(Ended::Interrupted);
            }

            pause *= 2;
            left -= 1;
        }
    }

    /// Prepares and runs one attempt to deploy, unless `/hosts` has changed or the turn is lost.
    async fn once(
        &mut self,
        client: &M::Client,
        version: &Value,
        at: DataVersion,
        turn: &mut Turn,
        pause: Duration,
    ) -> Result<Ended, SessionError<M>> {
        let work = loop {
            if !is_asked_for(client, &self.machine.rules().hosts, at).await? {
                return Ok(Ended::Overtaken);
            }
            match self
                .machine
                .prepare(client, version, at, self.convergence.own())
                .await?
            {
                Some(Ok(work)) => break work,
                Some(Err(failed)) => return Ok(Ended::Failed(failed)),
                // A sync wrote while the files were being rendered, so check `/hosts` and render them again.
                None => {}
            }
        };

        // Make sure that the host's deploy slots last for this attempt and the pause after it.
        if !self.keep_turn(client, turn, pause).await? {
            return Ok(Ended::Overtaken);
        }

        let ran = self.execute(client, version, work).await;
        Ok(ran.map_or_else(Ended::Failed, |()| Ended::Deployed))
    }

    /// Does the work, and notes it in the run directory. A deploy that cannot be noted has failed, since the next agent
    /// would not know of it.
    async fn execute(&mut self, client: &M::Client, version: &Value, work: M::Work) -> Result<(), Failed> {
        let unnoted = |problem: M::Problem| Failed::new(problem.to_string());
        self.machine.write_status(version, DEPLOYING).map_err(unnoted)?;
        self.convergence.begun();
        let ran = self
            .while_registered(client, async |machine| machine.execute(work).await)
            .await;
        self.machine.note(Note::Ran);
        ran?;
        self.machine.write_version(version).map_err(unnoted)?;
        self.machine.write_status(version, "done").map_err(unnoted)
    }
}
