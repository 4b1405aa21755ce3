//! A session as the core's [`controller::Connection`], and its persistent watches.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use treekeeper_controller::signal::Signal;
use treekeeper_controller::{self as controller, WatchError, WatchedChanges, Watches};
use treekeeper_model::cluster::OWN_PATH;
use treekeeper_model::{Problem, ZnodePath};

use crate::commit::is_within;
use crate::process::{Access, Session, SessionError};
use crate::sabotage::Bug;
use crate::world::Watch;

/// A session that operations borrow.
pub struct Connection {
    session: Session,
    /// Whether the session was closed, or lost by an operation.
    is_over: bool,
}

/// The watches of one session.
pub struct Watching {
    session: Session,
    hosts: ZnodePath,
    roots: BTreeSet<ZnodePath>,
    watch: Cell<Watch>,
    changes: RefCell<WatchedChanges>,
    is_interrupted: Cell<bool>,
    has_ended: Cell<bool>,
    /// Whether something has happened that [`Watches::news`] has not returned for.
    has_news: Cell<bool>,
}

impl Connection {
    /// Opens a session.
    ///
    /// # Errors
    /// No server can be reached.
    pub async fn open(access: &Access) -> Result<Connection, SessionError> {
        let session = Session::open(access).await?;
        Ok(Connection {
            session,
            is_over: false,
        })
    }

    /// Lends the session, with what it remembers, to work that returns it or another one.
    pub async fn lend<T>(&mut self, work: impl AsyncFnOnce(Session) -> (T, Option<Session>)) -> T {
        let (access, copy) = (self.session.access.clone(), self.session.clone());
        let (done, session) = work(std::mem::replace(&mut self.session, copy)).await;
        match session {
            Some(session) => self.session = session.lend(&access),
            None => self.is_over = true,
        }
        done
    }
}

impl Drop for Connection {
    /// Asks the server to end the session, as a client library does.
    fn drop(&mut self) {
        if !self.is_over {
            self.session.let_go();
        }
    }
}

impl controller::Connection for Connection {
    type Session = Session;
    type Watches = Watching;

    fn session(&self) -> &Session {
        &self.session
    }

    fn is_usable(&self) -> bool {
        !self.is_over && self.session.is_usable()
    }

    async fn close(mut self) {
        self.is_over = true;
        self.session.clone().close().await;
    }

    fn with_cache(self) -> Connection {
        self.session.remember();
        self
    }

    /// The checker is to see what the remembered tree gets wrong, so it is never read again.
    fn rescan(&mut self, _: Duration) {}

    async fn sweep(&mut self) -> Result<bool, Problem> {
        Ok(false)
    }

    fn hash_ahead(&self) {}

    async fn watch(
        &self,
        hosts: &ZnodePath,
        roots: BTreeSet<ZnodePath>,
        _: &Signal<()>,
    ) -> Result<Watching, WatchError> {
        if !self.session.is_connected() {
            return Err(WatchError::Failed);
        }
        Ok(Watching {
            session: self.session.clone(),
            hosts: hosts.clone(),
            roots,
            watch: Cell::new(self.session.world().watch(self.session.client)),
            changes: RefCell::default(),
            is_interrupted: Cell::new(false),
            has_ended: Cell::new(false),
            has_news: Cell::new(false),
        })
    }
}

impl Watching {
    /// Notes what the server has reported.
    fn listen(&self) {
        let (mut changes, mut watch) = (self.changes.borrow_mut(), self.watch.get());
        let (was_empty, had_coordination) = (changes.is_empty(), changes.coordination);
        let news = self.session.world().news(&mut watch);
        self.watch.set(watch);
        let has_just_ended = self.session.is_over() && !self.has_ended.replace(true);
        if news.is_broken || has_just_ended {
            (changes.coordination, changes.everything) = (true, true);
        }
        for path in news.paths.iter().filter(|_| !news.is_broken) {
            if is_within(path, self.hosts.as_str()) {
                changes.hosts = true;
            } else if is_within(path, OWN_PATH) {
                changes.note_own(path);
            } else if self.roots.iter().any(|root| is_within(path, root.as_str())) {
                changes.paths.extend(ZnodePath::of_server(path));
            }
        }
        let is_interrupted = !self.session.is_connected();
        let has_just_broken = !self.is_interrupted.replace(is_interrupted) && is_interrupted;
        if has_just_broken
            || (was_empty && !changes.is_empty())
            || (changes.coordination && !had_coordination)
        {
            self.has_news.set(true);
        }
    }
}

impl Watches for Watching {
    fn is_of(&self, session: i64, roots: &BTreeSet<ZnodePath>) -> bool {
        self.session.id() == session && self.roots == *roots
    }

    async fn changed(&self) {
        self.listen();
        while !self.has_news.take() {
            if self.session.is_over() {
                return std::future::pending().await;
            }
            self.session.world().watch_anything(self.session.client).await;
            self.listen();
        }
    }

    fn is_interrupted(&self) -> bool {
        !self.session.is_connected()
    }

    fn take(&self) -> WatchedChanges {
        self.listen();
        self.changes.take()
    }

    fn peek(&self) -> WatchedChanges {
        self.listen();
        let mut changes = self.changes.borrow().clone();
        changes
            .paths
            .retain(|_| self.session.access.tampering.bug() != Some(Bug::InSyncUnverified));
        changes
    }
}
