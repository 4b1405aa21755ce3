//! The actors of a run: treekeepers, legacy syncers, hosts, editors, operators, and the author of commits.
//!
//! Each runs in a loop until the scene is calm; none knows of the others.

mod agent;
mod author;
mod context;
mod editor;
mod fighter;
mod host;
mod legacy;
mod machines;
mod operator;
mod replica;
mod restorer;
mod saved;
mod treekeeper;

use std::cell::Cell;
use std::rc::Rc;

use memkeeper::database::{Create, CreateMode, Delete, ErrorCode, Request, Response, SetData, Stat};
use treekeeper_model::Bump;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::protect::Glob;
use treekeeper_sync::gate::HostRules;

pub use agent::agent;
pub use author::author;
pub use context::{Configuration, safeguards};
pub use editor::{chronicler, editor, unprotect};
pub use fighter::fighter;
pub use host::host;
pub use legacy::{kazoo, zktools};
pub use machines::{Hardware, Machines};
pub use operator::{act, end_pauses, operator, resume, unpin};
pub use replica::{ClusterSettings, Daemons, Fleet, Service, backups, replica};
pub use restorer::{restore_a_held_lock, restorer};
pub use treekeeper::{Ask, clean, treekeeper};

use crate::checker::{DataRules, Who};
use crate::repository::Repository;
use crate::sabotage::Bug;
use crate::solr::Solr;
use crate::time::{MILLISECOND, Micros};
use crate::world::{ClientId, Outcome, World};

/// What all actors share.
pub struct Scene {
    pub world: World,
    pub repository: Repository,
    /// Set when all actors are to finish.
    pub is_calm: Cell<bool>,
    /// Set when the hosts with treekeeper's agent are to finish.
    pub are_hosts_over: Cell<bool>,
    /// Set when treekeepers protect nothing any more, and every commit moves the version.
    pub is_unprotected: Cell<bool>,
    pub daemons: Rc<Daemons>,
    pub setting: Setting,
    pub solr: Rc<Solr>,
    pub machines: Machines,
}

impl Scene {
    /// Returns the scene of a cluster at the start of a run.
    pub fn new(world: World, repository: Repository, daemons: Rc<Daemons>, setting: Setting) -> Rc<Scene> {
        Rc::new(Scene {
            solr: Rc::new(Solr::new(world.clone())),
            world,
            repository,
            machines: Machines::default(),
            is_calm: Cell::new(false),
            are_hosts_over: Cell::new(false),
            is_unprotected: Cell::new(false),
            daemons,
            setting,
        })
    }

    /// Returns which commits move the version.
    pub fn bump(&self) -> Bump {
        if self.is_unprotected.get() {
            Bump::Commit
        } else {
            self.setting.bump
        }
    }

    /// Tells daemons that the branch has moved, most of the time.
    pub fn hook(&self) {
        if self.daemons.are_there && self.world.below(4) > 0 {
            self.daemons.hooks.set(());
            self.world.count("daemon: hooks");
        }
    }
}

/// What a seed decides up front.
#[derive(Clone, Debug)]
pub struct Setting {
    /// The lock style of each treekeeper.
    pub locks: Vec<LockStyle>,
    /// Session timeout that treekeepers ask for.
    pub session_timeout: Micros,
    /// Largest plan, in bytes, that goes in a single transaction.
    pub transaction_bytes_max: usize,
    /// Operations per transaction.
    pub operations_max: usize,
    /// Largest request, in bytes, that the server accepts.
    pub request_bytes_max: usize,
    /// Deletes that need no grant.
    pub deletes_max: usize,
    /// Which commits change the version.
    pub bump: Bump,
    /// Never deleted.
    pub protect: Vec<Glob>,
    /// Whether syncs disagree about the directory of the tree files.
    pub has_two_directories: bool,
    /// Which hosts syncs wait for, and which deploy first.
    pub hosts: HostRules,
    /// How many hosts may deploy at once.
    pub parallel_max: Option<usize>,
    /// Of so many deploys, one loses its session and one its agent.
    pub deploys_per_mishap: u64,
    /// How long a reboot takes at most.
    pub downtime_max: Micros,
    /// What belongs to applications, and how much room backups have.
    pub data: DataRules,
    /// Whether Solr is reloaded, and a required command follows every other write below `/app`.
    pub reloads: bool,
    /// The deliberate bug.
    pub bug: Option<Bug>,
}

/// A session of a client other than treekeeper; it meets only the server's faults.
pub(crate) struct Plain {
    world: World,
    client: ClientId,
}

impl Plain {
    /// Opens a session, waiting until a server can be reached.
    pub async fn open(scene: &Rc<Scene>, who: Who, timeout: Micros) -> Plain {
        loop {
            if let Some(client) = scene.world.open(who, timeout) {
                return Plain {
                    world: scene.world.clone(),
                    client,
                };
            }
            scene.world.sleep(100 * MILLISECOND).await;
        }
    }

    /// Sends a request; `None` if it failed or got no answer.
    pub async fn ask(&self, request: Request) -> Option<Response> {
        self.world.call(self.client, request).await.ok()?.ok()
    }

    async fn get(&self, path: &str) -> Outcome {
        let request = Request::GetData {
            path: path.to_owned(),
            watch: false,
        };
        self.world.call(self.client, request).await
    }

    /// Reads data.
    pub async fn data(&self, path: &str) -> Option<(Vec<u8>, Stat)> {
        match self.get(path).await {
            Ok(Ok(Response::Data(data, stat))) => Some((data.to_vec(), stat)),
            _ => None,
        }
    }

    /// Lists children.
    pub async fn children(&self, path: &str) -> Vec<String> {
        match self
            .ask(Request::GetChildren {
                path: path.to_owned(),
                watch: false,
            })
            .await
        {
            Some(Response::Children(mut names)) => {
                names.sort_unstable();
                names
            }
            _ => Vec::new(),
        }
    }

    /// Creates a node and returns its path.
    pub async fn create(&self, path: &str, data: &[u8], mode: CreateMode) -> Option<String> {
        match self.ask(Request::Create(Create::open(path, data, mode))).await? {
            Response::Created(path, _) => Some(path),
            _ => None,
        }
    }

    /// Sets data at a version.
    pub async fn set(&self, path: &str, data: &[u8], version: i32) -> bool {
        self.ask(Request::SetData(SetData {
            path: path.to_owned(),
            data: data.into(),
            version,
        }))
        .await
        .is_some()
    }

    /// Deletes a node at any version; returns whether it was deleted or already gone.
    pub async fn delete(&self, path: &str) -> bool {
        let request = Request::Delete(Delete {
            path: path.to_owned(),
            version: -1,
        });
        matches!(
            self.world.call(self.client, request).await,
            Ok(Ok(_) | Err(ErrorCode::NoNode))
        )
    }

    /// Returns whether the session is over.
    pub fn is_over(&self) -> bool {
        self.world.is_ended(self.client)
    }

    /// Ends the session.
    pub async fn close(self) {
        let _ = self.world.call(self.client, Request::CloseSession).await;
        self.world.abandon(self.client);
    }
}
