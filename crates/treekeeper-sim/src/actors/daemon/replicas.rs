//! What a daemon has to do with the others of its cluster: sessions, who leads, and hooks that came to a standby.

use treekeeper_core::exchange::{Client, Replica};
use treekeeper_core::model::ClusterVersion;
use treekeeper_core::model::cluster::ClusterReading;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::reconciler::election::LEADER_PATH;
use treekeeper_core::reconciler::requests::REQUESTS_PATH;
use treekeeper_core::reconciler::{Event, Heals, Holds, Role};

use super::Daemon;
use crate::actors::treekeeper::access;
use crate::checker::Who;
use crate::process::{Session, SessionError};
use crate::sabotage::Bug;
use crate::time::DAEMON_SPEED;

/// Returns whether a path is a replica's or one of their requests.
pub(super) fn is_call(path: &str) -> bool {
    path.starts_with(LEADER_PATH) || path.starts_with(REQUESTS_PATH)
}

impl Daemon<'_> {
    /// Opens a session.
    pub(super) async fn join(&mut self) {
        let access = access(self.scene, Who::OtherClient, !self.scene.is_calm.get());
        self.session = Session::open(&access).await.ok();
        self.session.iter().for_each(Session::remember);
    }

    /// Gives up the session, and with it the role.
    pub(super) async fn part(&mut self) {
        if let Some(session) = self.session.take() {
            session.close().await;
        }
        self.hear(Event::Disconnected);
    }

    /// Reads the cluster, takes part in the election, and reads what is asked and held; `None` if that fails.
    pub(super) async fn observe(&mut self) -> Option<ClusterReading> {
        let cluster = self.read().await?;
        self.listen(&cluster);
        let id = self.id;
        self.scene
            .world
            .with_checker(|checker| checker.daemon_attends(id));
        let session = self.lend()?;
        let attended = async {
            let elected = self.replica.elect(&session, b"{}").await?;
            let requests = elected.requests(&session).await?;
            for (_, path, _) in &requests {
                session.delete(path).await?;
            }
            Ok::<_, SessionError>((elected.role, !requests.is_empty()))
        };
        let attended = attended.await;
        self.keep(Some(session)).await;
        let (role, hooked) = attended.ok()?;
        let role = if self.has_bug(Bug::TwoLeaders) {
            Role::Leader
        } else {
            role
        };
        self.hear(Event::Elected(role));
        self.known.is_standby = role == Role::Standby;
        self.hear(Event::Held(Holds {
            hosts: cluster.version() == Ok(ClusterVersion::Paused) && !cluster.state.is_applying(),
            ..Holds::default()
        }));
        if hooked {
            self.hear(Event::Hook);
        }
        Some(cluster)
    }

    /// Lets the leader know that the branch may have moved; `None` if that fails.
    pub(super) async fn forward(&mut self) -> Option<()> {
        self.scene.world.count("daemon: hook forwarded");
        let session = self.lend()?;
        let sent = Replica::forward(&session).await;
        self.keep(Some(session)).await;
        sent.ok()
    }

    /// Returns what was healed within the last hour, also by the leader before; `None` if that can't be read.
    pub(super) async fn heals(&mut self) -> Option<Heals> {
        if self.has_bug(Bug::HealsNotInherited) {
            self.replica.heals.get_or_insert_default();
        }
        let (session, now, time) = (self.lend()?, self.now(), self.clock());
        let heals = self.replica.heals(&session, now, time).await.cloned();
        self.keep(Some(session)).await;
        heals.ok()
    }

    /// Leaves them for the next leader; `None` if that fails.
    pub(super) async fn keep_heals(&mut self, heals: &Heals) -> Option<()> {
        let session = self.lend()?;
        let kept = Replica::keep_heals(&session, heals, self.now(), self.clock()).await;
        self.keep(Some(session)).await;
        kept.ok()
    }

    /// Returns the time of day that the daemons go by.
    fn clock(&self) -> Timestamp {
        let now = self.scene.world.now() * DAEMON_SPEED;
        Timestamp::from_microsecond(now as i64).unwrap_or(Timestamp::UNIX_EPOCH)
    }

    /// Tells the checker that this replica does what only the leader may do.
    pub(super) fn leads(&self) {
        // Without a session nothing comes of it.
        if let Some(session) = self.session.as_ref().filter(|session| session.is_usable()) {
            let (world, id, session) = (&self.scene.world, self.id, session.id());
            world.with_checker(|checker| checker.daemon_leads(id, session));
        }
    }
}
