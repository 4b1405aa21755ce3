//! The host's entry in the roster. It lets a sync detect a missing host, and keeps two agents of one name from
//! deploying at the same time.

use std::time::Duration;

use treekeeper_model::cluster::{Deploying, LastDeploy, RosterEntry};
use treekeeper_model::{ClusterVersion, DataVersion, Revision, utc};
use treekeeper_sync::exchange::Client;

use super::machine::{Machine, SessionError};
use super::state::{Agent, Halt, OrHalt};
use crate::agent_locks::AgentLock;
use crate::roster::{entry_path, remember_host};
use crate::slot::{self, Holder};

impl<M: Machine> Agent<M> {
    /// Writes to the roster that this host is in service and deploys nothing now. A failure is only logged.
    pub(super) async fn enrol(&mut self, client: &M::Client) {
        let rules = self.machine.rules();
        let renew = |known, _| {
            let mut known = self.renewed(known);
            known.deploying = known.deploying.filter(|other| other.at != rules.place);
            let own = self
                .convergence
                .own()
                .and_then(|own| ClusterVersion::from_value(own).revision());
            if let Some(last) = &mut known.last_deploy {
                last.has_succeeded |= own.is_some_and(|own| own.as_str() == last.commit);
            }
            Some(known)
        };
        match remember_host(client, &rules.host, renew).await {
            Ok(_) => self.is_entered = false,
            Err(error) => self.warn(format!(
                "this host is not on the roster, so its absence will go unnoticed: {error}"
            )),
        }
    }

    /// Writes to the roster that this agent deploys from now on. If another agent of its name may still be deploying,
    /// returns instead where that one runs, and for how much longer at most.
    pub(super) async fn enter_alone(
        &mut self,
        client: &M::Client,
        holder: &Holder,
        commit: Option<&Revision>,
        now_ms: i64,
    ) -> Result<Option<(String, Duration)>, SessionError<M>> {
        let mut twin = None;
        let renew = |known, since_ms| {
            let mut known = self.renewed(known);
            known.last_deploy = commit.map(|commit| self.last_deploy(&known, commit));
            let ours = Deploying {
                at: holder.at.clone(),
                seconds: holder.seconds,
                commit: commit.map(Revision::to_string),
            };
            let other = known
                .deploying
                .replace(ours)
                .filter(|other| other.at != holder.at);
            // A twin is an agent of this name in another place (`at`) whose deploy has not timed out.
            twin = other.and_then(|other| Some((other.at, slot::left(other.seconds, since_ms, now_ms)?)));
            twin.is_none().then_some(known)
        };

        match remember_host(client, &holder.host, renew).await {
            // Agents need not be allowed to write the roster.
            Err(error) if M::Client::is_refused(&error) => self.warn(format!(
                "this host is not on the roster, so its absence will go unnoticed: {error}"
            )),
            entered => {
                self.is_entered |= twin.is_none();
                entered?;
            }
        }
        Ok(twin)
    }

    /// Releases the lock of the role that this host has kept from an earlier deploy; returns false if it must stay,
    /// because another agent of this name may be deploying under it.
    pub(super) async fn release_role(&mut self, client: &M::Client) -> Result<bool, Halt<M>> {
        let rules = self.machine.rules();
        let Some(role) = &rules.role else {
            return Ok(true);
        };
        let Some(lock) = AgentLock::of_role(client, role, &[&rules.host]).await.or_halt()? else {
            return Ok(true);
        };
        if let Some(entry) = client.get_permitted(&entry_path(&rules.host)).await.or_halt()?
            && let Some(twin) = RosterEntry::new(&entry.data, DataVersion::ANY).deploying
            && twin.at != rules.place
        {
            let now_ms = self.server_clock(client).await?.now_ms(client);
            if slot::left(twin.seconds, entry.stat.mtime_ms, now_ms).is_some() {
                return Ok(false);
            }
        }
        lock.release(client).await.or_halt()?;
        Ok(true)
    }

    /// Returns the record of a deploy that begins now. A restart does not make a host a latecomer to a commit that it
    /// has tried before.
    fn last_deploy(&self, known: &RosterEntry, commit: &Revision) -> LastDeploy {
        let earlier = known
            .last_deploy
            .clone()
            .filter(|last| last.commit == commit.as_str());
        let mut last = earlier.unwrap_or_else(|| LastDeploy {
            commit: commit.to_string(),
            has_joined_later: self.joined_at.as_ref() == Some(commit),
            has_succeeded: false,
        });
        last.has_joined_later |= known.drained.is_some() || self.convergence.own().is_none();
        last
    }

    fn renewed(&self, known: Option<RosterEntry>) -> RosterEntry {
        let role = self.machine.rules().role.as_deref();
        known.unwrap_or_default().renewed(role, &utc(self.machine.time()))
    }
}
