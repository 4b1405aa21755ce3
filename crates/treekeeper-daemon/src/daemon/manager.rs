//! Reports the state of all clusters to the service manager.

use std::sync::Arc;

use futures_util::future::select_all;
use tokio::sync::watch;
use treekeeper_process::service_manager;

use crate::server::ServerConfig;
use crate::supervisor::{Fleet, Snapshot};

/// Reports until the future is dropped. The watchdog is fed only when the cluster with the oldest heartbeat has a new
/// one.
pub(super) async fn report(mut server_config: watch::Receiver<ServerConfig>) {
    let mut is_ready = false;
    let mut last_status = String::new();
    let mut beat = None;
    loop {
        let fleet = Arc::clone(&server_config.borrow_and_update().fleet);
        let mut published: Vec<_> = fleet
            .clusters
            .iter()
            .map(|cluster| cluster.handle.published())
            .collect();

        // A reload can change the set of clusters, so the outer loop then subscribes again.
        while !server_config.has_changed().unwrap_or(false) {
            // The service is ready as soon as one cluster has been read.
            if !is_ready
                && published
                    .iter()
                    .any(|it| it.borrow().report.observed_at().is_some())
            {
                is_ready = true;
                service_manager::ready();
            }

            let sentence = sentence(&fleet, &published);
            if sentence != last_status {
                service_manager::status(&sentence);
                last_status = sentence;
            }

            let oldest = published.iter().map(|it| it.borrow().beat).min();
            if std::mem::replace(&mut beat, oldest) != oldest {
                service_manager::alive();
            }

            // Waiting consumes a configuration change, so it is marked again for the loop's condition.
            let news = select_all(published.iter_mut().map(|it| Box::pin(changed(it))));
            tokio::select! {
                _ = news => {}
                Ok(()) = server_config.changed() => server_config.mark_changed(),
            }
            if fleet.clusters.len() > 1 {
                tokio::time::sleep(FLEET_PAUSE).await;
            }
        }
    }
}

/// The pause between reports: with many clusters, the status changes all the time.
const FLEET_PAUSE: std::time::Duration = std::time::Duration::from_millis(500);

async fn changed(published: &mut watch::Receiver<Snapshot>) {
    if published.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
}

fn sentence(fleet: &Fleet, published: &[watch::Receiver<Snapshot>]) -> String {
    if let [only] = published {
        return only.borrow().report.sentence().into();
    }
    let clusters = fleet.report().stages.into_iter().flat_map(|stage| stage.clusters);
    let troubled = clusters.filter(|cluster| cluster.state.is_troubled()).count();
    format!("{} clusters, {troubled} with problems.", published.len())
}
