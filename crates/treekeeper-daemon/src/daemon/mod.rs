//! Assembles `serve`: a source for each branch, a supervisor and a notifier for each cluster, and one HTTP server.
//!
//! This module prints nothing: its caller supplies a [`Log`].

mod cluster;
mod clusters;
mod configured;
mod manager;
mod reload;

use std::net::SocketAddr;
use std::sync::Arc;

use clusters::Clusters;
use reload::Reloader;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use treekeeper_config::changed_files::ChangedFiles;
use treekeeper_model::Problem;
use treekeeper_process::service_manager;
use treekeeper_session::runtime::Tokio;

use crate::server::{self, Server};
use crate::supervisor::Notice;

pub use cluster::cluster_of_thread;
pub use configured::{Configuration, LoadedConfiguration};
pub use reload::{check_reload, credential_files};

/// The output of a daemon.
pub trait Log {
    /// Reports that the daemon listens at this URL.
    ///
    /// # Errors
    /// A stream that cannot be written to.
    fn serving(&self, url: String) -> Result<(), Problem>;

    /// Returns the function that logs the notices of one cluster, on that cluster's thread.
    fn of_cluster(&self) -> Box<dyn FnMut(&Notice) + Send>;

    /// Reports a reload, and its problem if it failed.
    fn reloaded(&self, problem: Option<&Problem>, text: &str);
}

/// Serves until `cancel` is cancelled. `files` were recorded before the configuration was read, and `read` reads it
/// again.
///
/// # Errors
/// An address that is in use; a system without signals or threads; a panic in a cluster's thread.
pub async fn run(
    mut configured: LoadedConfiguration,
    files: ChangedFiles,
    read: impl Fn() -> Result<Configuration, Problem>,
    log: &dyn Log,
    cancel: &CancellationToken,
) -> Result<(), Problem> {
    let reloads = signal(SignalKind::hangup())
        .map_err(|error| Problem::error(format!("cannot listen for signals: {error}")))?;
    let listen = configured.listen;
    let listener = TcpListener::bind(listen)
        .await
        .map_err(|error| cannot_listen(listen, &error))?;
    let address = listener
        .local_addr()
        .map_err(|error| cannot_listen(listen, &error))?;
    let scheme = if configured.tls.is_some() { "https" } else { "http" };
    log.serving(format!("{scheme}://{address}"))?;

    // Start the clusters. The reloader then owns them, and sends each new configuration to the server.
    let mut clusters = Clusters::new(log, cancel);
    let fleet = clusters.follow(&mut configured)?;
    let promoter = Arc::clone(&fleet.promoter);
    let (server_config, received) = watch::channel(reload::server_config(&configured, fleet));
    let mut reloader = Reloader {
        principals: reload::principals(&configured.configuration),
        configuration: configured.configuration,
        listen,
        clusters,
        hooks: configured.hooks.rules(),
        server_config,
    };

    let server = Server::new(configured.hooks, address, received.clone());
    let following = async {
        tokio::join!(
            reloader.run(reloads, files, read, log),
            promoter.run(&Tokio),
            manager::report(received)
        );
    };
    tokio::join!(
        server::serve(listener, server, cancel),
        cancel.run_until_cancelled(following)
    );

    service_manager::stopping();
    // Wait for all clusters to end; the result is false if one has panicked.
    if reloader.clusters.end().await {
        Ok(())
    } else {
        Err(Problem::error("the daemon exited because of an internal error"))
    }
}

fn cannot_listen(address: SocketAddr, error: &std::io::Error) -> Problem {
    Problem::error(format!("cannot listen on {address}: {error}"))
        .with_hint("`--listen 127.0.0.1:0` picks a free port and prints it")
}
