//! Reloads the configuration and the files with credentials. An invalid configuration or file changes nothing.

use std::net::SocketAddr;
use std::sync::Arc;

use tokio::signal::unix::Signal;
use tokio::sync::watch;
use treekeeper_app::settings::Settings;
use treekeeper_app::settings::notify::Recipient;
use treekeeper_app::settings::principals::Principals;
use treekeeper_config::changed_files::ChangedFiles;
use treekeeper_model::Problem;
use treekeeper_process::{service_manager, system};
use treekeeper_report::activity::{Activity, ActivityKind};

use super::Log;
use super::clusters::Clusters;
use super::configured::{self, Configuration, LoadedConfiguration};
use crate::notifier::NotifierSettings;
use crate::server::{HookRules, Oidc, ServerConfig};
use crate::supervisor::Fleet;

/// The parts of the daemon that a reload updates.
pub(super) struct Reloader<'a> {
    pub(super) configuration: Configuration,
    /// The configured address, in which port 0 is not resolved.
    pub(super) listen: SocketAddr,
    pub(super) clusters: Clusters<'a>,
    pub(super) hooks: HookRules,
    /// The principals that each cluster was configured with.
    pub(super) principals: Vec<Option<Principals>>,
    pub(super) server_config: watch::Sender<ServerConfig>,
}

/// Returns the files with the credentials of all clusters, as they are now.
pub fn credential_files(configuration: &Configuration) -> ChangedFiles {
    let fleet = &configuration.fleet;
    let mut files: Vec<_> = fleet
        .clusters
        .iter()
        .flat_map(Settings::credential_files)
        .collect();
    files.sort();
    files.dedup();
    ChangedFiles::new(files)
}

/// Checks that the daemon which systemd is about to reload would accept a valid configuration.
///
/// # Errors
/// Fails if `MAINPID`, which systemd sets for a reload, names a daemon that listens on another address.
pub fn check_reload(configured: &LoadedConfiguration) -> Result<(), Problem> {
    let Some(daemon) = std::env::var("MAINPID").ok().and_then(|id| system::pid(&id)) else {
        return Ok(());
    };
    // A flag overrides the configuration, and port 0 stands for any port.
    let has_flag = system::arguments_of(daemon)
        .iter()
        .any(|it| it.starts_with("--listen"));
    if has_flag || configured.listen.port() == 0 {
        return Ok(());
    }
    if system::has_listener(configured.listen) == Some(false) {
        return Err(needs_restart(configured.listen));
    }
    Ok(())
}

fn needs_restart(address: SocketAddr) -> Problem {
    Problem::configuration(format!(
        "changing the listen address to {address} requires a restart"
    ))
    .with_hint("restart the daemon, or revert `listen` in [serve]")
}

/// Reads the principals of each cluster.
pub(super) fn principals(configuration: &Configuration) -> Vec<Option<Principals>> {
    configuration
        .fleet
        .clusters
        .iter()
        .map(Settings::principals)
        .collect()
}

/// Returns the server's part of a configuration.
pub(super) fn server_config(configured: &LoadedConfiguration, fleet: Arc<Fleet>) -> ServerConfig {
    let serve = &configured.serve;
    ServerConfig {
        title: configured.configuration.fleet.shared.cluster_name(),
        tokens: configured.tokens.clone(),
        disclosure: configured.disclosure,
        oidc: configured.oidc.clone(),
        tls: configured.tls.clone(),
        hosts: serve.hosts.clone(),
        base_path: serve.base_path.clone(),
        url: serve.url.clone(),
        invocation: configured.configuration.invocation.clone(),
        has_open_metrics: serve.has_open_metrics,
        reload_failures: Default::default(),
        fleet,
    }
}

impl Reloader<'_> {
    /// Calls `read` at each SIGHUP, and reads the files with credentials when they change; it never returns.
    pub(super) async fn run(
        &mut self,
        mut signals: Signal,
        mut files: ChangedFiles,
        read: impl Fn() -> Result<Configuration, Problem>,
        log: &dyn Log,
    ) {
        loop {
            let (place, result, done, failed) = tokio::select! {
                Some(()) = signals.recv() => {
                    service_manager::reloading();
                    let result = read().and_then(|new| {
                        let watched = credential_files(&new);
                        self.take(new).map(|()| files = watched)
                    });
                    service_manager::ready();
                    let invalid = "The new configuration is invalid; the previous one remains in effect.";
                    (0, result, "Reloaded the configuration.", invalid)
                }
                () = files.changed() => {
                    let invalid = "A changed token, secret or certificate is invalid; its previous value \
                                   remains in effect.";
                    (1, self.renew(), "Reloaded the changed tokens, secrets or certificates.", invalid)
                }
            };

            let text = if result.is_ok() { done } else { failed };
            let failure = result
                .as_ref()
                .err()
                .map(|problem| format!("{failed} Cause: {problem}"));
            self.server_config
                .send_modify(|it| it.reload_failures[place] = failure);
            log.reloaded(result.as_ref().err(), text);
            self.server_config
                .borrow()
                .fleet
                .note(&Activity::new(ActivityKind::Configuration, text));
        }
    }

    /// Applies a new configuration completely, or not at all.
    fn take(&mut self, configuration: Configuration) -> Result<(), Problem> {
        let promoter = Arc::clone(&self.server_config.borrow().fleet.promoter);
        let mut configured = LoadedConfiguration::read_for(configuration, promoter)?;
        if configured.listen != self.listen {
            return Err(needs_restart(configured.listen));
        }
        let fleet = self.clusters.follow(&mut configured)?;
        self.hooks.replace(&configured.hooks);
        configured.oidc = self.with_known_keys(configured.oidc.take());
        self.server_config.send_replace(server_config(&configured, fleet));
        self.principals = principals(&configured.configuration);
        self.configuration = configured.configuration;
        Ok(())
    }

    /// Returns the running single sign-on if its settings are unchanged: it has the keys of a provider that may be down.
    fn with_known_keys(&self, new: Option<Arc<Oidc>>) -> Option<Arc<Oidc>> {
        let old = self.server_config.borrow().oidc.clone();
        new.map(|new| old.filter(|old| old.settings() == new.settings()).unwrap_or(new))
    }

    /// Loads new tokens, secrets and certificates, each kind on its own: a broken file must not keep a revoked token
    /// alive.
    fn renew(&mut self) -> Result<(), Problem> {
        let fleet = &self.configuration.fleet;
        let serve = fleet.shared.serve()?;
        let server_config = &self.server_config;

        // Unchanged single sign-on settings keep their fetched keys, because the provider may be down.
        let oidc = fleet
            .shared
            .oidc()
            .map(|new| self.with_known_keys(new.map(Oidc::new).map(Arc::new)));
        let mut renewed = vec![
            oidc.map(|oidc| server_config.send_modify(|it| it.oidc = oidc)),
            serve
                .tokens()
                .map(|tokens| server_config.send_modify(|it| it.tokens = tokens)),
            configured::certificate(&serve).map(|tls| server_config.send_modify(|it| it.tls = tls)),
            configured::hooks(fleet).map(|hooks| self.hooks.replace(&hooks)),
        ];

        let mut must_reconnect = false;
        for (settings, running) in fleet.clusters.iter().zip(self.clusters.all()) {
            let connection = configured::connection(settings);
            let compared =
                connection.map(|new| must_reconnect |= running.notifier.borrow().connection != new);
            let both = [renew_recipients(settings, &running.notifier), compared];
            renewed.extend(both.map(|result| result.map_err(|problem| fleet.of_cluster(settings, problem))));
        }

        // New ZooKeeper credentials or ACL principals need the whole configuration to be applied again. With
        // the old principals, the daemon would keep granting access to a host that was removed.
        if must_reconnect || principals(&self.configuration) != self.principals {
            renewed.push(self.take(self.configuration.clone()));
        }
        renewed.into_iter().collect()
    }
}

fn renew_recipients(settings: &Settings, notifier: &watch::Sender<NotifierSettings>) -> Result<(), Problem> {
    let new = settings.recipients(&settings.repository()?)?;
    // Replacing the recipients ends their pauses, so do it only if a secret has changed.
    let secrets = |all: &[Recipient]| all.iter().map(|it| it.channel.secret()).collect::<Vec<_>>();
    if secrets(&notifier.borrow().recipients) != secrets(&new) {
        notifier.send_modify(|notifier| notifier.recipients = new);
    }
    Ok(())
}
