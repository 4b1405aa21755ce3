//! What a daemon has to do with the others of its cluster: sessions, who leads, and hooks that came to a standby.

use memkeeper::database::{Create, CreateMode, Delete, Request, Response, SetData};
use treekeeper_core::model::ClusterVersion;
use treekeeper_core::model::cluster::ClusterReading;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::reconciler::election::{LEADER_PATH, candidate, role};
use treekeeper_core::reconciler::requests::{LOOK, REQUESTS_PATH};
use treekeeper_core::reconciler::{Event, HEALS_PATH, Heals, Holds, Role};

use super::Daemon;
use crate::actors::treekeeper::access;
use crate::checker::Who;
use crate::process::Session;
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
        if self.candidate.replace(session.client) != Some(session.client) {
            // Another daemon may have led meanwhile.
            self.heals = None;
        }
        let elected = elect(&session).await;
        let hooked = match elected {
            Some(Role::Leader) => take_request(&session).await,
            _ => false,
        };
        self.keep(Some(session)).await;
        let role = match self.has_bug(Bug::TwoLeaders) {
            true => Role::Leader,
            false => elected?,
        };
        self.hear(Event::Elected(role));
        self.known.is_standby = role == Role::Standby;
        if self.known.is_standby {
            self.heals = None;
        }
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
        let sent = create(
            &session,
            &format!("{REQUESTS_PATH}/{LOOK}"),
            CreateMode::Persistent,
        )
        .await;
        self.keep(Some(session)).await;
        sent
    }

    /// Returns what was healed within the last hour, also by the leader before; `None` if that can't be read.
    pub(super) async fn heals(&mut self) -> Option<Heals> {
        if let Some(heals) = &self.heals {
            return Some(heals.clone());
        }
        if self.has_bug(Bug::HealsNotInherited) {
            return Some(Heals::default());
        }
        let read = Request::GetData {
            path: HEALS_PATH.to_owned(),
            watch: false,
        };
        let session = self.lend()?;
        let left = session.repeat("reading the heals", read, None).await;
        self.keep(Some(session)).await;
        Some(match left.ok()? {
            Ok(Response::Data(data, _)) => Heals::inherited(&data, self.now(), self.clock()),
            _ => Heals::default(),
        })
    }

    /// Leaves them for the next leader; `None` if that fails.
    pub(super) async fn keep_heals(&mut self, heals: &Heals) -> Option<()> {
        let write = Request::SetData(SetData {
            path: HEALS_PATH.to_owned(),
            data: heals.to_bytes(self.now(), self.clock()).into(),
            version: -1,
        });
        let session = self.lend()?;
        let kept = async {
            create(&session, HEALS_PATH, CreateMode::Persistent).await?;
            // A restore may have taken the node in between, and with it what was healed.
            session.repeat("keeping the heals", write, None).await.ok()
        };
        let kept = kept.await;
        self.keep(Some(session)).await;
        kept.map(drop)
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

/// Returns the role of a session, which becomes a candidate unless it is one; `None` if that fails.
async fn elect(session: &Session) -> Option<Role> {
    let own = session.id();
    if let Some(role) = role(&names(session, LEADER_PATH).await?, own) {
        return Some(role);
    }
    for parent in ["/treekeeper", LEADER_PATH, REQUESTS_PATH] {
        create(session, parent, CreateMode::Persistent).await?;
    }
    let path = format!("{LEADER_PATH}/{}", candidate(own));
    create(session, &path, CreateMode::EphemeralSequential).await?;
    role(&names(session, LEADER_PATH).await?, own)
}

/// Takes the request to look at the branch, if there is one.
async fn take_request(session: &Session) -> bool {
    let path = format!("{REQUESTS_PATH}/{LOOK}");
    let delete = Request::Delete(Delete { path, version: -1 });
    matches!(session.repeat("taking a request", delete, None).await, Ok(Ok(_)))
}

async fn names(session: &Session, path: &str) -> Option<Vec<String>> {
    let list = Request::GetChildren {
        path: path.to_owned(),
        watch: false,
    };
    match session.repeat("listing", list, None).await.ok()? {
        Ok(Response::Children(names)) => Some(names),
        _ => Some(Vec::new()),
    }
}

/// Creates a node unless it is there; `None` if the session is gone.
async fn create(session: &Session, path: &str, mode: CreateMode) -> Option<()> {
    let create = Request::Create(Create::open(path, b"{}", mode));
    session.repeat("creating", create, None).await.ok().map(|_| ())
}
