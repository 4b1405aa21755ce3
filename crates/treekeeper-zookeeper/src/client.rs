//! The handle of a session: its requests, with paths below the chroot.
//!
//! Requests are sent in the order in which their futures are first polled. A request that waits for a connection is
//! never sent once its future is dropped. No request has a deadline of its own.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use treekeeper_wire::Malformed;
use treekeeper_wire::message::{
    Acl, AddWatchMode, Create, CreateMode, CreateReply, Delete, ErrorCode, Identity, Request, Response,
    SetData, Stat,
};

use crate::driver::{self, Command, Status};
use crate::error::{ConnectError, DialError, End, Error};
use crate::options::{Options, SessionKey};
use crate::session::{Answer, Call, State, WatchEvent};
use crate::watch::{OneShot, Watch};

/// A session. Clones share it, and it is closed when the last of them is dropped.
#[derive(Clone)]
pub struct Client {
    commands: mpsc::UnboundedSender<Command>,
    status: watch::Receiver<Status>,
    key: Arc<SessionKey>,
    chroot: Arc<str>,
}

/// A znode that was created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Created {
    /// With its number, if it is sequential.
    pub path: String,
    /// `None` unless the server is known to be of release 3.5 or newer.
    pub stat: Option<Stat>,
}

impl Client {
    /// Opens or resumes a session, trying all servers until the connect timeout is over.
    ///
    /// # Errors
    /// Fails if no server answers, the credentials are refused, or the session to resume has expired.
    pub async fn connect(options: Options) -> Result<Client, ConnectError> {
        let limit = options.connect_timeout;
        let chroot = Arc::from(options.chroot.as_str());
        let is_alone = options.servers.len() == 1;
        let (commands, mut status) = driver::spawn(options);
        let is_decided = |status: &Status| {
            let is_hopeless = is_alone && status.failure.as_ref().is_some_and(DialError::is_lasting);
            status.connections > 0 || matches!(status.state, State::Ended(_)) || is_hopeless
        };
        let _ = tokio::time::timeout(limit, status.wait_for(is_decided)).await;
        let now = status.borrow().clone();
        match (now.state, now.key, now.failure) {
            (State::Ended(end), ..) => Err(ConnectError::Ended(end)),
            (_, Some(key), _) if now.connections > 0 => Ok(Client {
                commands,
                status,
                key: Arc::new(key),
                chroot,
            }),
            (_, _, None | Some(DialError::Silence)) => Err(ConnectError::Silence),
            (_, _, Some(failure)) => Err(ConnectError::Dial(failure)),
        }
    }

    /// Returns the session's id and password, which can resume it.
    pub fn key(&self) -> &SessionKey {
        &self.key
    }

    /// Returns the timeout that the servers granted.
    pub fn timeout(&self) -> Duration {
        self.status.borrow().timeout
    }

    /// Returns the chroot, which is empty or a path.
    pub fn chroot(&self) -> &str {
        &self.chroot
    }

    /// Returns the state of the session.
    pub fn state(&self) -> State {
        self.status.borrow().state.clone()
    }

    /// Returns the highest zxid seen in a reply.
    pub fn last_zxid(&self) -> i64 {
        self.status
            .borrow()
            .zxid
            .load(std::sync::atomic::Ordering::Relaxed)
    }

    /// Returns the number of the current or last connection.
    pub fn connection(&self) -> u64 {
        self.status.borrow().connections
    }

    /// Waits until the session has no connection.
    pub async fn disconnected(&self) {
        let is_lost = |status: &Status| !matches!(status.state, State::Connected | State::ReadOnly);
        let _ = self.status.clone().wait_for(is_lost).await;
    }

    /// Returns whether the session is over.
    pub fn has_ended(&self) -> bool {
        matches!(self.status.borrow().state, State::Ended(_))
    }

    /// Waits until the session is on a later connection than now, or is over.
    pub async fn reconnected(&self) {
        let mut status = self.status.clone();
        let before = status.borrow().connections;
        let _ = status
            .wait_for(|status| status.connections > before || matches!(status.state, State::Ended(_)))
            .await;
    }

    /// Drops this handle and waits until the session is over, which needs the other handles to be dropped too.
    pub async fn close(self) {
        let mut status = self.status.clone();
        drop(self);
        let _ = status
            .wait_for(|status| matches!(status.state, State::Ended(_)))
            .await;
    }

    /// Returns the stat of a znode, or `None` if it is absent. Since 3.8.4 and 3.9.2 this needs the permission READ.
    pub async fn exists(&self, path: &str) -> Result<Option<Stat>, Error> {
        let path = self.on_server(path);
        let watch = false;
        found_stat(self.request(&Request::Exists { path, watch }).await)
    }

    /// Returns the stat of a znode and sets a watch on it, even if it is absent.
    pub async fn watch_exists(&self, path: &str) -> Result<(Option<Stat>, OneShot), Error> {
        let once = OneShot::new(&self.commands);
        let response = self
            .single(Call::watch_stat(once.watch.id, self.on_server(path)))
            .await;
        Ok((found_stat(response)?, once))
    }

    /// Returns the data and the stat of a znode.
    pub async fn get_data(&self, path: &str) -> Result<(Vec<u8>, Stat), Error> {
        let path = self.on_server(path);
        let watch = false;
        Ok(found_data(self.request(&Request::GetData { path, watch }).await?))
    }

    /// Returns the data and the stat of a znode, and sets a watch on it.
    pub async fn watch_data(&self, path: &str) -> Result<(Vec<u8>, Stat, OneShot), Error> {
        let once = OneShot::new(&self.commands);
        let (data, stat) = found_data(
            self.single(Call::watch_data(once.watch.id, self.on_server(path)))
                .await?,
        );
        Ok((data, stat, once))
    }

    /// Sets a persistent watch on a znode, which need not exist.
    ///
    /// `listener` must not block. It receives a change's event before any reply that reflects the change is returned.
    pub async fn add_watch(
        &self,
        path: &str,
        mode: AddWatchMode,
        mut listener: impl FnMut(WatchEvent) + Send + 'static,
    ) -> Result<Watch, Error> {
        let chroot = Arc::clone(&self.chroot);
        let translating = move |event| match event {
            WatchEvent::Node(kind, path) => listener(WatchEvent::Node(kind, below(&chroot, path))),
            other => listener(other),
        };
        let watch = Watch::new(&self.commands, Box::new(translating));
        self.single(Call::add_watch(watch.id, self.on_server(path), mode))
            .await?;
        Ok(watch)
    }

    /// Returns the names of the children of a znode, in no order.
    pub async fn get_children(&self, path: &str) -> Result<Vec<String>, Error> {
        let path = self.on_server(path);
        let watch = false;
        match self.request(&Request::GetChildren { path, watch }).await? {
            Response::Children(names) => Ok(names),
            _ => unexpected(),
        }
    }

    /// Creates a znode.
    pub async fn create(
        &self,
        path: &str,
        data: &[u8],
        acls: &[Acl],
        mode: CreateMode,
    ) -> Result<Created, Error> {
        let server_path = self.on_server(path);
        let create = Create {
            path: server_path.clone(),
            data: data.into(),
            acls: acls.to_vec(),
            mode,
            reply: CreateReply::PathAndStat,
        };
        let (made, stat) = match self.request(&Request::Create(create)).await? {
            // The session asks for the stat only if the server is known to support that.
            Response::Path(made) => (made, None),
            Response::Created(made, stat) => (made, Some(stat)),
            _ => unexpected(),
        };

        // The server may only append a sequence number, which is negative once its counter has overflowed.
        let number = made.strip_prefix(&server_path);
        let number = number.filter(|number| number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-'));
        let path = format!("{path}{}", number.ok_or(Malformed::Number)?);
        Ok(Created { path, stat })
    }

    /// Sets the data of a znode that is at `version`; -1 matches any.
    pub async fn set_data(&self, path: &str, data: &[u8], version: i32) -> Result<Stat, Error> {
        let path = self.on_server(path);
        let data = data.into();
        self.request(&Request::SetData(SetData { path, data, version }))
            .await
            .map(stat)
    }

    /// Deletes a znode that is at `version`; -1 matches any.
    pub async fn delete(&self, path: &str, version: i32) -> Result<(), Error> {
        let path = self.on_server(path);
        self.request(&Request::Delete(Delete { path, version }))
            .await
            .map(drop)
    }

    /// Returns the ACL and the stat of a znode.
    pub async fn get_acl(&self, path: &str) -> Result<(Vec<Acl>, Stat), Error> {
        let path = self.on_server(path);
        match self.request(&Request::GetAcl { path }).await? {
            Response::Acl(acls, stat) => Ok((acls, stat)),
            _ => unexpected(),
        }
    }

    /// Sets the ACL of a znode whose ACL is at `version`; -1 matches any.
    pub async fn set_acl(&self, path: &str, acls: &[Acl], version: i32) -> Result<Stat, Error> {
        let path = self.on_server(path);
        let acls = acls.to_vec();
        self.request(&Request::SetAcl { path, acls, version })
            .await
            .map(stat)
    }

    /// Returns the identities of the connection. A server before 3.7 refuses, and closes the connection.
    pub async fn who_am_i(&self) -> Result<Vec<Identity>, Error> {
        match self.request(&Request::WhoAmI).await? {
            Response::Identities(identities) => Ok(identities),
            _ => unexpected(),
        }
    }

    /// Submits a call now; the future only waits for its reply.
    pub(crate) fn call(&self, call: Call) -> impl Future<Output = Result<Answer, Error>> + use<> {
        let (replier, reply) = oneshot::channel();
        let _ = self.commands.send(Command::Call(call, replier));
        let status = self.status.clone();
        async move {
            reply.await.unwrap_or_else(|_| match &status.borrow().state {
                State::Ended(end) => Err(Error::Ended(end.clone())),
                // The runtime is shutting down.
                _ => Err(Error::Ended(End::Closed)),
            })
        }
    }

    async fn request(&self, request: &Request) -> Result<Response, Error> {
        self.single(Call::new(request)).await
    }

    async fn single(&self, call: Call) -> Result<Response, Error> {
        match self.call(call).await? {
            Answer::Single(response) => Ok(response),
            _ => unexpected(),
        }
    }

    pub(crate) fn on_server(&self, path: &str) -> String {
        match path {
            "/" if !self.chroot.is_empty() => self.chroot.to_string(),
            path => format!("{}{path}", self.chroot),
        }
    }
}

/// Returns the path of an event without the chroot. The session passes on only events at or below a watched path.
fn below(chroot: &str, mut path: String) -> String {
    path.drain(..chroot.len());
    if path.is_empty() { "/".to_owned() } else { path }
}

fn stat(response: Response) -> Stat {
    match response {
        Response::Stat(stat) => stat,
        _ => unexpected(),
    }
}

fn found_stat(response: Result<Response, Error>) -> Result<Option<Stat>, Error> {
    match response {
        Err(Error::Server(ErrorCode::NoNode)) => Ok(None),
        response => response.map(stat).map(Some),
    }
}

fn found_data(response: Response) -> (Vec<u8>, Stat) {
    match response {
        Response::Data(data, stat) => (data.to_vec(), stat),
        _ => unexpected(),
    }
}

pub(crate) fn unexpected() -> ! {
    unreachable!("a reply is decoded by the operation of its request, whatever the server sends")
}
