//! A machine that runs treekeeper's own agent, `convergence/agent`: commands fail, sessions expire in the middle of a
//! deploy, the agent is killed, and the machine reboots.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::rc::Rc;
use std::time::Duration;

use treekeeper_convergence::agent::{Agent, Halt, Machine, Note, Rules, WaitOutcome, first};
use treekeeper_convergence::restore::SeenWrites;
use treekeeper_convergence::rollout::Parallel;
use treekeeper_convergence::{Convergence, Failed, WAITING, status_word};
use treekeeper_model::{DataVersion, Value, ZnodePath, write_json};
use treekeeper_sync::intervention::Command;
use treekeeper_sync::operation::Timestamp;

use super::operator::act;
use super::treekeeper::access;
use super::{Hardware, Scene};
use crate::checker::{Deploy, Limits, Who};
use crate::driver::micros;
use crate::planted::Harm;
use crate::process::{Access, Session, SessionError};
use crate::sabotage::Bug;
use crate::time::{MILLISECOND, Micros, SECOND};
use crate::world::{ClientId, OneShot};

/// How long a command runs at most.
const COMMAND_MAX: Micros = 12 * SECOND;
/// How often a machine notices that it is to end, or has no node.
const POLL: Micros = 250 * MILLISECOND;

/// What outlives an agent's process: its run directory, and its command.
#[derive(Default)]
struct Disk {
    version: RefCell<Option<Value>>,
    status: RefCell<String>,
    seen: Cell<Option<SeenWrites>>,
    session: Cell<Option<ClientId>>,
}

/// One process of the agent.
struct Host<'a> {
    scene: &'a Rc<Scene>,
    access: Access,
    rules: Rules,
    limits: &'a Limits,
    disk: &'a Disk,
}

/// Runs the agent of the host `name` on the machine `place` again and again, until the hosts are to end.
pub async fn host(scene: Rc<Scene>, name: String, place: String, limits: Limits) {
    let (world, disk) = (&scene.world, Disk::default());
    let mut rules = Rules {
        hosts: ZnodePath::fixed("/hosts"),
        host: name,
        machine: place.clone(),
        place: place.clone(),
        role: limits.role.map(str::to_owned),
        lock: limits.lock.map(ZnodePath::fixed),
        max_parallel: limits.parallel_max.map(Parallel::Count),
        retries: world.below(3) as u32,
        retry_pause: Duration::from_micros(world.between(10 * MILLISECOND, 2 * SECOND)),
        stops: world.below(4) > 0,
        commands_max: Duration::from_micros(COMMAND_MAX),
        slack: Duration::from_secs(2),
    };
    if scene.machines.at(&place).is_some() {
        rules.retries = 0;
        rules.stops = true;
    }
    while !scene.are_hosts_over.get() && scene.machines.at(&place) != Some(Hardware::Off) {
        if scene.machines.at(&place) == Some(Hardware::Restarting) {
            scene.machines.set(&rules.host, Hardware::Healthy);
        }
        world.sleep(world.between(10 * MILLISECOND, SECOND)).await;
        let host = Host {
            scene: &scene,
            access: access(&scene, Who::Agent, true),
            rules: rules.clone(),
            limits: &limits,
            disk: &disk,
        };
        match world.crashable(Agent::new(host).run(false)).await {
            Some(Err(Halt::NameTaken(_))) => world.count("agent: name taken"),
            Some(_) => {}
            None if world.below(3) == 0 => {
                world.count("agent: rebooted");
                world.with_checker(|checker| checker.deploy_ends(&place));
                disk.session.set(None);
                // Long enough at times for its slots to expire.
                world.sleep(world.between(0, scene.setting.downtime_max)).await;
            }
            None => world.count("agent: killed"),
        }
    }
}

impl Host<'_> {
    fn has_bug(&self, bug: Bug) -> bool {
        self.scene.setting.bug == Some(bug)
    }

    fn hardware(&self) -> Option<Hardware> {
        self.scene.machines.at(&self.rules.place)
    }

    fn keep(&self, session: Session) -> Session {
        let id = session.id();
        self.disk.session.set(Some(session.client));
        self.scene
            .world
            .with_checker(|checker| checker.agent_session(id, &self.rules.place));
        session
    }

    /// Waits for the end of a command. A4: meanwhile the host has a node, soon after the last fault.
    async fn await_command(&self, until: Micros) {
        let world = &self.scene.world;
        let (mut seen, patience) = (world.now(), 4 * self.access.session_timeout + 2 * SECOND);
        while world.now() < until {
            world.sleep(POLL.min(until - world.now())).await;
            if world.with_checker(|checker| checker.is_registered(&self.rules.host)) {
                seen = world.now();
            } else if world.now() > world.with(|inner| inner.troubled_until).max(seen) + patience {
                let what = format!("{} deploys, and is not back in /hosts", self.rules.place);
                world.with_checker(|checker| checker.blame("A4", what));
            }
        }
    }
}

impl Machine for Host<'_> {
    type Client = Session;
    type Problem = Infallible;
    type Work = Value;

    fn rules(&self) -> &Rules {
        &self.rules
    }

    fn time(&self) -> Timestamp {
        let world = &self.scene.world;
        Timestamp::new(world.wall_clock(), (world.now() % SECOND * 1_000) as i32).unwrap_or_default()
    }

    fn note(&mut self, note: Note) {
        let world = &self.scene.world;
        world.trace(|| format!("{}: {note:?}", self.rules.place));
        let Note::Info(text) = note else { return };
        for (said, counted) in [
            ("the canary", "agent: waited for a canary"),
            ("limit on parallel deploys", "agent: waited for a slot"),
            ("waiting in the deploy queue", "agent: waited in a queue"),
            ("the same lock", "agent: waited for a lock without a session"),
            ("another agent with this name", "agent: waited for its twin"),
            ("deployed", "agent: deployed"),
        ] {
            if text.contains(said) {
                world.count(counted);
            }
        }
    }

    fn is_cancelled(&self) -> bool {
        self.scene.are_hosts_over.get()
            || matches!(self.hardware(), Some(Hardware::Restarting | Hardware::Off))
    }

    async fn cancelled(&self) {
        while !self.is_cancelled() {
            self.scene.world.sleep(4 * POLL).await;
        }
    }

    async fn sleep(&self, span: Duration) {
        self.scene.world.sleep(micros(span)).await;
    }

    async fn wait<T>(&mut self, event: impl Future<Output = T>, span: Duration) -> WaitOutcome<T> {
        let over = async {
            first(self.sleep(span), self.cancelled()).await;
            if self.is_cancelled() {
                WaitOutcome::Interrupted
            } else {
                WaitOutcome::TimedOut
            }
        };
        first(async { WaitOutcome::By(event.await) }, over).await
    }

    async fn resume(&self) -> Result<Option<Session>, SessionError> {
        let resumed = self
            .disk
            .session
            .get()
            .and_then(|dead| self.scene.world.resume(dead));
        Ok(resumed.map(|client| self.keep(Session::of(&self.access, client))))
    }

    async fn open(&self) -> Result<Session, SessionError> {
        // The session is kept until it is closed, which is after the deploy.
        if self.has_bug(Bug::AwayWhileDeploying) && self.disk.session.take().is_some() {
            self.scene.world.sleep(COMMAND_MAX).await;
        }
        Ok(self.keep(Session::open(&self.access).await?))
    }

    async fn close(&self, session: Session) {
        self.disk
            .session
            .update(|kept| kept.filter(|kept| *kept != session.client));
        session.close().await;
    }

    fn is_fatal(_: &SessionError) -> bool {
        false
    }

    fn convergence(&self) -> Convergence {
        Convergence::restored(
            self.disk.version.borrow().clone(),
            &self.status(),
            self.disk.seen.get(),
        )
    }

    fn status(&self) -> String {
        self.disk.status.borrow().clone()
    }

    fn restore_status(&self, status: &str) {
        if self.status().ends_with(WAITING) {
            self.disk.status.replace(status.to_owned());
        }
    }

    fn write_status(&self, version: &Value, status: &str) -> Result<(), Infallible> {
        self.disk
            .status
            .replace(format!("0.0 1 {} {status}", status_word(version)));
        Ok(())
    }

    fn write_version(&self, version: &Value) -> Result<(), Infallible> {
        self.disk.version.replace(Some(version.clone()));
        Ok(())
    }

    fn write_seen(&self, seen: SeenWrites) -> Result<(), Infallible> {
        if !self.has_bug(Bug::AgentForgetsWrites) {
            self.disk.seen.set(Some(seen));
        }
        Ok(())
    }

    async fn end_leftover(&self) {
        let world = &self.scene.world;
        world.sleep(world.between(0, 300 * MILLISECOND)).await;
        if !self.has_bug(Bug::LeftoverRuns) {
            world.with_checker(|checker| checker.deploy_ends(&self.rules.place));
        }
    }

    async fn prepare(
        &self,
        _: &Session,
        version: &Value,
        _: DataVersion,
        _: Option<&Value>,
    ) -> Result<Option<Result<Value, Failed>>, SessionError> {
        Ok(Some(Ok(version.clone())))
    }

    async fn execute(&self, version: Value) -> Result<(), Failed> {
        let (world, is_calm) = (&self.scene.world, self.scene.is_calm.get());
        let mishap = if is_calm || self.hardware().is_some() {
            u64::MAX
        } else {
            world.below(self.scene.setting.deploys_per_mishap)
        };
        let span = world.between(
            MILLISECOND,
            if mishap < 2 {
                COMMAND_MAX
            } else {
                200 * MILLISECOND
            },
        );
        let deploy = Deploy {
            host: self.rules.host.clone(),
            place: self.rules.place.clone(),
            limits: self.limits.clone(),
            until: world.now() + span,
        };
        let (version, until) = (json(&version), deploy.until);
        world.with_checker(|checker| checker.deploy_begins(deploy, &version));
        if let (0, Some(client)) = (mishap, self.disk.session.get()) {
            world.count("agent: session expired in a deploy");
            world.expire_client(client);
        } else if mishap == 1 {
            world.count("agent: killed in a deploy");
            self.await_command(world.between(world.now(), until)).await;
            world.crash();
            std::future::pending::<()>().await;
        }
        self.await_command(until).await;
        let fails = match self.hardware() {
            Some(Hardware::Dying) => {
                self.scene.machines.set(&self.rules.host, Hardware::Off);
                world.crash();
                std::future::pending().await
            }
            Some(hardware) => {
                let harmful = world.with_checker(|checker| checker.harmful());
                let undeployable = harmful.iter().find(|(_, harm)| *harm == Harm::Undeployable);
                if let (Some((path, _)), Hardware::Healthy) = (undeployable, hardware) {
                    world.with_checker(|checker| checker.note_complaint(path));
                }
                let fails = hardware == Hardware::Broken || undeployable.is_some();
                if fails {
                    self.scene
                        .machines
                        .note_failure(&self.rules.place, version.clone(), hardware);
                }
                fails
            }
            None => !is_calm && world.per_mille(80),
        };
        if !fails {
            self.scene.machines.note_deploy(version);
            return Ok(());
        }
        world.count("deploy failed");
        world.with_checker(|checker| checker.deploy_failed(version));
        Err(Failed::new("no room left"))
    }

    async fn stop(&self, _: &Session, version: Value, reason: String) -> bool {
        let stop = if self.has_bug(Bug::HastyStop) {
            Command::Stop { reason: Some(reason) }
        } else {
            Command::StopFailed {
                version,
                host: self.rules.hosts.join(&self.rules.host),
                reason,
            }
        };
        act(self.scene, Who::Host, stop, true).await.is_some()
    }

    async fn refresh(&mut self, _: &Session, _: DataVersion) -> Result<Option<OneShot>, SessionError> {
        Ok(None)
    }

    async fn repair(&mut self, _: &Convergence) -> Option<String> {
        None
    }
}

fn json(version: &Value) -> serde_json::Value {
    let mut json = Vec::new();
    write_json(version, &mut json);
    serde_json::from_slice(&json).unwrap_or_default()
}
