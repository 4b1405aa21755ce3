//! A session as the core's [`Client`], on which the protocols of agents and daemons run.

use std::time::Duration;

use treekeeper_controller::{ClusterClient, Runtime};
use treekeeper_model::cluster::{ClusterReading, Host, LockStyle};
use treekeeper_model::history::{self, Entry, HISTORY_PATH, HistoryRecord};
use treekeeper_model::lock_queue::{Contender, Queue};
use treekeeper_model::{ClusterVersion, Observed, Zxid};
use treekeeper_plan::Plan;
use treekeeper_sync::exchange::{Client, Found, contender};
use treekeeper_sync::operation::{Denial, Depth};

use super::run::read_cluster;
use crate::process::{Clock, Session, SessionError};
use crate::sabotage::Bug;
use crate::world::OneShot;

impl Client for Session {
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

    /// Every simulated ACL admits every client.
    fn is_denied(_: &SessionError) -> bool {
        false
    }

    fn is_refused(error: &SessionError) -> bool {
        matches!(error, SessionError::NoNode(_))
    }

    async fn watch(&self, path: &str) -> Result<(Found, OneShot), SessionError> {
        let watch = self.world().watch_once(self.client, Some(path));
        let found = self.get(path).await?;
        Ok((
            found.map_or(Found::Absent, |node| Found::Data(node.data, node.stat)),
            watch,
        ))
    }

    async fn hosts(&self) -> Result<Vec<Host>, SessionError> {
        Ok(read_cluster(self, Depth::Hosts).await?.hosts)
    }

    async fn reconnected(&self) {
        self.world().watch_once(self.client, None).await;
    }
}

impl ClusterClient for Session {
    fn runtime(&self) -> impl Runtime {
        Clock::of(self.world())
    }

    async fn read_cluster(&self, depth: Depth) -> Result<ClusterReading, SessionError> {
        let mut cluster = read_cluster(self, depth).await?;
        let stopped = cluster
            .hosts_node
            .as_mut()
            .filter(|it| it.version == Ok(ClusterVersion::Stop));
        if let (Some(node), Some(Bug::StopUnnoticed)) = (stopped, self.access.tampering.bug()) {
            node.version = Ok(ClusterVersion::Paused);
        }
        Ok(cluster)
    }

    async fn contenders(&self, lock: LockStyle) -> Result<Vec<Contender>, SessionError> {
        let mut found = Vec::new();
        for queue in Queue::of(lock) {
            for name in queue.sorted(self.children(queue.directory()).await?) {
                let path = format!("{}/{name}", queue.directory());
                let node = self.get(&path).await?;
                found.extend(node.map(|node| contender(*queue, path, &node.data, &node.stat)));
            }
        }
        Ok(found)
    }

    async fn history(&self) -> Result<Observed<Vec<HistoryRecord>>, SessionError> {
        let names = self.children(HISTORY_PATH).await?;
        let mut numbers: Vec<u64> = names.iter().filter_map(|name| history::number(name)).collect();
        numbers.sort_unstable();
        let mut found = Vec::new();
        for number in numbers {
            let node = self
                .get(&format!("{HISTORY_PATH}/{}", history::name(number)))
                .await?;
            found.extend(node.map(|node| HistoryRecord {
                number,
                created_ms: node.stat.ctime_ms,
                zxid: Zxid(node.stat.czxid),
                entry: Entry::read(&node.data),
            }));
        }
        found.retain(|_| self.access.tampering.bug() != Some(Bug::NewRootLeft));
        Ok(Observed::Known(found))
    }

    async fn denials(&self, _: &Plan) -> Result<Vec<Denial>, SessionError> {
        Ok(Vec::new())
    }

    fn denied_path(_: &SessionError) -> Option<&str> {
        None
    }

    fn is_unanswered(error: &SessionError) -> bool {
        matches!(error, SessionError::Deadline(_) | SessionError::SessionLost(_))
    }
}
