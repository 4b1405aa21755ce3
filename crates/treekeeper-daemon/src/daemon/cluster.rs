//! The thread of one cluster: its supervisor, its notifier and its log.
//!
//! Comparing a large tree keeps a thread busy, and must not delay another cluster.

use std::cell::RefCell;
use std::sync::Arc;

use tokio::sync::{oneshot, watch};
use tokio_util::sync::CancellationToken;
use treekeeper_app::settings;
use treekeeper_engine::CacheClient;
use treekeeper_model::Problem;

use super::Log;
use crate::notifier::{NotifierSettings, notify};
use crate::supervisor::{Cluster, Daemon, Disclosure, Handle, Reader, Settings};

/// The same stack size as the main thread's.
const STACK_BYTES: usize = 8 * 1024 * 1024;

thread_local! {
    static NAME: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Returns the name of the cluster that this thread runs, if the configuration has `[clusters]`.
pub fn cluster_of_thread() -> Option<String> {
    NAME.with_borrow(Clone::clone)
}

/// A running cluster.
pub(super) struct Running {
    handle: Handle,
    cache: CacheClient,
    pub(super) notifier: watch::Sender<NotifierSettings>,
    pub(super) cancel: CancellationToken,
    /// Closed when the thread ends.
    pub(super) ended: oneshot::Receiver<()>,
}

impl Running {
    /// Starts a cluster, which ends when `cancel` or its own token is cancelled.
    pub(super) fn start(
        name: Option<String>,
        settings: Settings,
        notifier: NotifierSettings,
        log: &dyn Log,
        cancel: &CancellationToken,
    ) -> Result<Running, Problem> {
        // Through this channel, plans for the dashboard and the API get the live tree from the daemon's watch
        // cache. The daemon answers whenever it has no other work.
        let (cache, borrowers) = CacheClient::new();
        let (daemon, handle, mut notices) = Daemon::new(settings);
        let (notifier, recipients) = watch::channel(notifier);
        let own = cancel.child_token();
        let mut print = log.of_cluster();
        let (ending, ended) = oneshot::channel();
        let running = Running {
            handle: handle.clone(),
            cache,
            notifier,
            cancel: own.clone(),
            ended,
        };

        let runtime = tokio::runtime::Handle::current();
        let all = cancel.clone();
        let run = move || {
            NAME.set(name);
            // A panic ends the process, so that its service manager restarts it.
            let on_panic = all.drop_guard();
            let printing = async {
                while let Some(notice) = notices.recv().await {
                    print(&notice);
                }
            };
            let all = async {
                tokio::join!(
                    daemon.lending(borrowers).run(&own),
                    notify(&handle, recipients, &own),
                    printing
                );
            };
            runtime.block_on(Box::pin(all));
            on_panic.disarm();
            let _ = ending.send(());
        };

        let spawned = std::thread::Builder::new()
            .name("cluster".to_owned())
            .stack_size(STACK_BYTES)
            .spawn(run);
        spawned.map_err(|error| Problem::error(format!("cannot start a thread: {error}")))?;
        Ok(running)
    }

    /// Replaces the cluster's settings.
    pub(super) fn configure(&self, settings: Settings, notifier: NotifierSettings) {
        self.handle.configure(settings);
        self.notifier.send_replace(notifier);
    }

    /// Returns the HTTP server's view of the cluster, with a new reader.
    pub(super) fn served(&self, settings: &settings::Settings, disclosure: Disclosure) -> Arc<Cluster> {
        let handle = self.handle.disclosing(disclosure);
        Arc::new(Cluster {
            name: settings.cluster_name(),
            stage: settings.stage().map(|stage| stage.name.clone()),
            reader: Arc::new(Reader::new(&handle, self.cache.clone())),
            handle,
        })
    }
}
