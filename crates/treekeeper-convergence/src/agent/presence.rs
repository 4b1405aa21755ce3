//! The host's registration below `/hosts`: its session and its znode, which are restored if they are lost during a
//! deploy.

use std::time::Duration;

use treekeeper_model::cluster::INITIAL_VERSION;
use treekeeper_model::{ClusterVersion, DataVersion, Value, printable};
use treekeeper_sync::exchange::{Client, Fault, Transport};
use treekeeper_sync::operation::OpFault;

use super::machine::{Machine, Note};
use super::state::{Agent, Halt, OrHalt, POLL_INTERVAL, first};
use crate::host_node::{Claim, claim_host, watch_hosts};

/// The polling interval for another session's release of the host's znode, and for the end of our session during a
/// deploy.
const CLAIM_PAUSE: Duration = Duration::from_millis(500);

/// The server's clock: hosts compare no clocks of their own. It is never ahead of the server.
#[derive(Clone, Copy)]
pub(super) struct ServerClock {
    read_ms: i64,
    /// When it was read, by the client's clock.
    at: Duration,
}

impl ServerClock {
    pub(super) fn now_ms(self, client: &impl Client) -> i64 {
        let since = client.now().saturating_sub(self.at).as_millis();
        self.read_ms
            .saturating_add(i64::try_from(since).unwrap_or(i64::MAX))
    }
}

impl<M: Machine> Agent<M> {
    /// Continues the session that was opened during a deploy or that a killed agent has left, or opens one.
    pub(super) async fn open(&mut self) -> Result<M::Client, Halt<M>> {
        if let Some(client) = self.successor.take().filter(|client| !client.is_over()) {
            return Ok(client);
        }
        let opened = async {
            match self.machine.resume().await.or_halt()? {
                Some(client) => Ok(client),
                None => self.machine.open().await.or_halt(),
            }
        };
        let cancelled = async {
            self.machine.cancelled().await;
            Err(Halt::Cancelled)
        };
        first(cancelled, opened).await
    }

    /// Waits until the cluster has been synced; with `once`, fails unless it has.
    ///
    /// A sync first creates the hosts' node with a placeholder, and a host that registered then would block that sync.
    pub(super) async fn await_first_sync(&mut self, client: &M::Client, once: bool) -> Result<(), Halt<M>> {
        let hosts = self.machine.rules().hosts.clone();
        let placeholder = Value::String(INITIAL_VERSION.into());
        let mut is_logged = false;

        while !self.machine.is_cancelled() {
            let (node, change) = watch_hosts(client, &hosts).await.or_halt()?;
            if let Some(node) = &node
                && (node.properties.get("version") != Some(&placeholder)
                    || self.convergence.own() == Some(&placeholder))
            {
                self.joined_at = node.version.as_ref().ok().and_then(ClusterVersion::revision);
                return Ok(());
            }

            if once {
                if node.is_some() {
                    // Servers that refuse the host's node are the more useful error.
                    self.report(client).await?;
                }
                return Err(Halt::NotSynced(hosts));
            }

            if !std::mem::replace(&mut is_logged, true) {
                self.info(format!(
                    "waiting for the first sync: {} has no version yet",
                    printable(hosts.as_str())
                ));
                self.machine
                    .note(Note::Status("waiting for the first sync".to_owned()));
            }
            self.machine.wait(change, POLL_INTERVAL).await;
        }
        Err(Halt::Cancelled)
    }

    /// Claims the host's znode for this session and writes the host's record; waits for an earlier session of this host
    /// to end.
    pub(super) async fn report(&mut self, client: &M::Client) -> Result<(), Halt<M>> {
        let begin = client.now();
        let wait_max = client.timeout() * 2;
        let mut is_logged = false;

        loop {
            match claim_host(client, &self.node, &self.data()).await.or_halt()? {
                Claim::Ours => return Ok(()),
                // Our ephemeral znode has replaced a persistent one. Its version is adopted only if the agent
                // does not know which version runs here.
                Claim::Replaced(old) => {
                    let version = old.get("version").filter(|version| **version != Value::Null);
                    let Some(version) = version else {
                        return Ok(());
                    };
                    if self.convergence.own().is_some() {
                        return Ok(());
                    }

                    // An operator registered the host by hand, with the version that runs there.
                    self.machine.write_version(version).map_err(Halt::RunDirectory)?;
                    self.convergence.deployed(version.clone());
                }
                Claim::Taken if self.machine.is_cancelled() => return Err(Halt::Cancelled),
                Claim::Taken if client.now() - begin >= wait_max => {
                    return Err(Halt::NameTaken(self.node.clone()));
                }
                Claim::Taken => {
                    if !std::mem::replace(&mut is_logged, true) {
                        let node = printable(self.node.as_str());
                        let limit = wait_max.as_secs();
                        self.info(format!(
                            "another session holds {node}: waiting up to {limit} s for that session to expire"
                        ));
                    }
                    first(self.machine.sleep(CLAIM_PAUSE), self.machine.cancelled()).await;
                }
            }
        }
    }

    /// Reports, and reads the server's clock from another write of the host's node.
    pub(super) async fn server_clock(&mut self, client: &M::Client) -> Result<ServerClock, Halt<M>> {
        self.report(client).await?;
        let path = self.node.as_str();
        let written = client.set(path, &self.data(), DataVersion::ANY).await.or_halt()?;
        let gone = || Halt::Session(client.error_of(Fault::refused("writing", path, OpFault::NoNode)));
        Ok(ServerClock {
            read_ms: written.ok_or_else(gone)?.mtime_ms,
            at: client.now(),
        })
    }

    /// Repairs the files if that is due; returns whether the host's record has changed.
    pub(super) async fn repair(&mut self) -> bool {
        let error = self.machine.repair(&self.convergence).await;
        std::mem::replace(&mut self.record.repair_error, error) != self.record.repair_error
    }

    /// Awaits a part of a deploy. If the session ends meanwhile, the host registers on another one, which the agent then
    /// continues: without its node, the cluster would count as converged.
    pub(super) async fn while_registered<T>(
        &mut self,
        client: &M::Client,
        work: impl AsyncFnOnce(&M) -> T,
    ) -> T {
        let data = self.data();
        let machine = &self.machine;

        // This loop never ends, and is dropped when `work` finishes.
        let returning = async {
            loop {
                machine.sleep(CLAIM_PAUSE).await;
                if self.successor.as_ref().unwrap_or(client).is_over()
                    && let Ok(opened) = machine.open().await
                {
                    let opened = self.successor.insert(opened);
                    // Another agent of this name may have the node meanwhile.
                    while !opened.is_over()
                        && matches!(
                            claim_host(opened, &self.node, &data).await,
                            Err(_) | Ok(Claim::Taken)
                        )
                    {
                        machine.sleep(CLAIM_PAUSE).await;
                    }
                }
            }
        };

        first(work(machine), returning).await
    }

    fn data(&self) -> Vec<u8> {
        self.record.to_bytes(self.convergence.own())
    }
}
