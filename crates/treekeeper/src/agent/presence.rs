//! Keeps the host's node below `/hosts`: its session, its claim, and both again when they are lost during a deploy.

use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_core::model::cluster::INITIAL_VERSION;
use treekeeper_core::model::{Value, printable};

use super::{Agent, Broken, LOOK};
use crate::app::Problem;
use crate::progress::NOTE;
use crate::service_manager;
use crate::zk::{self, Claim, Session, ZkError};

/// How often it asks whether another session has let go of its node, and whether its own has ended during a deploy.
const CLAIM_PAUSE: Duration = Duration::from_millis(500);

impl Agent {
    /// Continues the session of an agent that was killed here, or opens one.
    pub(super) async fn open(&mut self) -> Result<Session, ZkError> {
        let servers = &self.connection.connect;
        if let Some(session) = self.successor.take().filter(|session| !session.is_over()) {
            self.directory.keep_session(servers, session.key());
            return Ok(session);
        }
        if let Some(key) = self.directory.session(servers)
            && let Some(session) = Session::resume(&self.connection, &key).await?
        {
            tracing::info!(target: NOTE, "the agent before this one was killed: its session continues");
            return Ok(session);
        }
        let session = Session::open(&self.connection).await?;
        self.directory.keep_session(servers, session.key());
        Ok(session)
    }

    /// Returns whether the cluster has been synced; unless `once`, waits for that.
    pub(super) async fn await_first_sync(
        &mut self,
        session: &Session,
        once: bool,
        cancel: &CancellationToken,
    ) -> Result<bool, Broken> {
        let why = format!("{} names no commit yet", printable(self.hosts.as_str()));
        let mut is_said = false;
        while !cancel.is_cancelled() && self.is_unsynced(session).await? {
            if once {
                if zk::watch_hosts(session, &self.hosts).await?.0.is_some() {
                    // Servers that refuse the host's node are the more useful error.
                    self.report(session, cancel).await?;
                }
                let problem = Problem::error(format!("nothing was deployed: {why}"));
                return Err(problem.with_hint("run `treekeeper sync` first").into());
            }
            if !std::mem::replace(&mut is_said, true) {
                tracing::info!(target: NOTE, "waiting for the first sync: {why}");
                service_manager::status("waiting for the first sync");
            }
            let watch = zk::watch_host(session, &self.hosts).await?;
            // It may have been written before the watch was set.
            if self.is_unsynced(session).await? {
                tokio::select! {
                    _ = tokio::time::timeout(LOOK, watch.wait()) => {}
                    Some(settings) = self.reloads.recv() => self.reload(settings),
                    () = cancel.cancelled() => {}
                }
            }
        }
        Ok(!cancel.is_cancelled())
    }

    /// A sync first creates the hosts' node with a placeholder, and a host that registered then would block that sync.
    async fn is_unsynced(&self, session: &Session) -> Result<bool, ZkError> {
        let placeholder = Value::String(INITIAL_VERSION.into());
        let (node, _) = zk::watch_hosts(session, &self.hosts).await?;
        Ok(node.is_none_or(|node| {
            node.properties.get("version") == Some(&placeholder)
                && self.convergence.own() != Some(&placeholder)
        }))
    }

    /// Writes what is known of the host to its node, which becomes this session's; waits for an earlier session of this
    /// host to end.
    pub(super) async fn report(
        &mut self,
        session: &Session,
        cancel: &CancellationToken,
    ) -> Result<(), Broken> {
        let begin = tokio::time::Instant::now();
        let patience = session.timeout() * 2;
        let mut is_waiting = false;
        loop {
            let data = self.record.to_bytes(self.convergence.own());
            let node = || printable(self.node.as_str()).into_owned();
            match zk::claim_host(session, &self.node, &data).await? {
                Claim::Ours => return Ok(()),
                Claim::Replaced(old) => {
                    let version = old.get("version").filter(|version| **version != Value::Null);
                    if let (None, Some(version)) = (self.convergence.own(), version) {
                        // An operator registered the host by hand, with what runs there.
                        self.directory.write_version(version)?;
                        self.convergence.deployed(version.clone());
                        continue;
                    }
                    return Ok(());
                }
                Claim::Taken if begin.elapsed() >= patience => {
                    return Err(
                        Problem::busy(format!("another agent is running: it holds {}", node())).into(),
                    );
                }
                Claim::Taken => {
                    if !is_waiting {
                        let limit = patience.as_secs();
                        tracing::info!(target: NOTE, "another session holds {}: waiting for its end, up to {limit} s", node());
                        is_waiting = true;
                    }
                    tokio::select! {
                        () = tokio::time::sleep(CLAIM_PAUSE) => {}
                        () = cancel.cancelled() => return Ok(()),
                    }
                }
            }
        }
    }

    /// Awaits a part of a deploy. If the session ends meanwhile, the host registers on another one, which the agent then
    /// continues: without its node, the cluster would count as converged.
    pub(super) async fn while_present<T>(&mut self, session: &Session, work: impl Future<Output = T>) -> T {
        let data = self.record.to_bytes(self.convergence.own());
        let returning = async {
            loop {
                tokio::time::sleep(CLAIM_PAUSE).await;
                if self.successor.as_ref().unwrap_or(session).is_over()
                    && let Ok(opened) = Session::open(&self.connection).await
                {
                    self.directory
                        .keep_session(&self.connection.connect, opened.key());
                    let opened = self.successor.insert(opened);
                    // Another agent of this name may have the node meanwhile.
                    while !opened.is_over()
                        && matches!(
                            zk::claim_host(opened, &self.node, &data).await,
                            Err(_) | Ok(Claim::Taken)
                        )
                    {
                        tokio::time::sleep(CLAIM_PAUSE).await;
                    }
                }
            }
        };
        tokio::select! {
            done = work => done,
            never = returning => never,
        }
    }
}
