//! A session as the core's [`Client`], on which the protocols of agents and daemons run.

use std::time::Duration;

use treekeeper_core::exchange::{Ask, Client, Delivery, Fault, Found, Heard};
use treekeeper_core::model::LiveTree;
use treekeeper_core::model::cluster::Host;
use treekeeper_core::operation::{Depth, Scope};

use super::run::read_cluster;
use crate::process::{Session, SessionError};
use crate::world::OneShot;

impl Client for Session {
    type Error = SessionError;
    type Watch = OneShot;

    fn id(&self) -> i64 {
        Session::id(self)
    }

    fn timeout(&self) -> Duration {
        Duration::from_micros(self.access.session_timeout)
    }

    fn is_over(&self) -> bool {
        Session::is_over(self)
    }

    fn now(&self) -> Duration {
        Duration::from_micros(self.world().now())
    }

    fn error_of(&self, fault: Fault) -> SessionError {
        fault.into()
    }

    /// The simulator has no ACLs.
    fn is_denied(_: &SessionError) -> bool {
        false
    }

    fn is_refused(error: &SessionError) -> bool {
        matches!(error, SessionError::NoNode(_))
    }

    async fn ask(&self, ask: &Ask) -> Result<Heard, SessionError> {
        self.deliver(ask, Delivery::Repeat, &mut None).await
    }

    async fn ask_once(&self, ask: &Ask) -> Result<Heard, SessionError> {
        let deadline = Duration::from_micros(self.deadline());
        self.deliver(ask, Delivery::Once { deadline }, &mut None).await
    }

    async fn watch(&self, path: &str) -> Result<(Found, OneShot), SessionError> {
        let watch = self.world().watch_once(self.client, Some(path));
        let found = self.get(path).await?;
        Ok((
            found.map_or(Found::Absent, |node| Found::Data(node.data, node.stat)),
            watch,
        ))
    }

    async fn observe(&self, scope: &Scope) -> Result<LiveTree, SessionError> {
        Session::observe(self, scope).await
    }

    async fn hosts(&self) -> Result<Vec<Host>, SessionError> {
        Ok(read_cluster(self, Depth::Hosts).await?.hosts)
    }

    async fn reconnected(&self) {
        self.world().watch_once(self.client, None).await;
    }
}
