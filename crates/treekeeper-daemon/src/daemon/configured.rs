//! The configuration of a daemon, with every file that it names read and checked.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use treekeeper_app::actor::actor;
use treekeeper_app::repository::Repository;
use treekeeper_app::settings;
use treekeeper_app::settings::fleet_settings::FleetSettings;
use treekeeper_app::settings::serve::ServeSettings;
use treekeeper_controller::access::Tokens;
use treekeeper_model::{OnDrift, Problem};
use treekeeper_report::hint::{Invocation, Scope};
use treekeeper_session::SessionOptions;
use treekeeper_sync::operation::Timestamp;

use crate::notifier::NotifierSettings;
use crate::server::{Followed, HookSecrets, Hooks, Oidc, Tls};
use crate::supervisor::{Disclosure, Membership, Peers, Promoter, Settings, Source};

/// The configuration with the flags of `serve` applied.
#[derive(Clone, Debug)]
pub struct Configuration {
    pub fleet: FleetSettings,
    /// Overrides `on_drift` in every cluster.
    pub on_drift: Option<OnDrift>,
    /// The options with which the daemon was started, for the commands in hints.
    pub invocation: Invocation,
}

/// A validated configuration, with its files read.
pub struct LoadedConfiguration {
    pub(super) configuration: Configuration,
    pub(super) listen: SocketAddr,
    pub(super) serve: ServeSettings,
    pub(super) tokens: Tokens,
    pub(super) disclosure: Disclosure,
    pub(super) oidc: Option<Arc<Oidc>>,
    pub(super) tls: Option<Tls>,
    pub(super) hooks: Hooks,
    pub(super) promoter: Arc<Promoter>,
    pub(super) sources: Vec<(Arc<Source>, Repository)>,
    /// In the order of the configuration's clusters.
    pub(super) clusters: Vec<(Settings, NotifierSettings)>,
}

impl LoadedConfiguration {
    /// Reads the files that a configuration names.
    ///
    /// # Errors
    /// The first value or file that cannot be used.
    pub fn read(configuration: Configuration) -> Result<LoadedConfiguration, Problem> {
        LoadedConfiguration::read_for(configuration, Arc::new(Promoter::new(Timestamp::now())))
    }

    /// Builds the clusters, git sources and server settings of a configuration, and reads its credentials.
    pub(super) fn read_for(
        configuration: Configuration,
        promoter: Arc<Promoter>,
    ) -> Result<LoadedConfiguration, Problem> {
        let fleet = &configuration.fleet;
        let serve = fleet.shared.serve()?;
        let repositories = fleet.repositories()?;
        let sources = sources(fleet, &repositories)?;

        // Each cluster gets the connection options of all clusters. Invalid options are skipped here, because
        // building their own cluster reports them below.
        let peer = |cluster: &settings::Settings| Some((cluster.cluster_name(), connection(cluster).ok()?));
        let peers: Peers = Arc::new(fleet.clusters.iter().filter_map(peer).collect());

        let cluster = |(settings, repository): (&settings::Settings, &Repository)| {
            let membership = Membership {
                name: settings.cluster_name(),
                promoter: Arc::clone(&promoter),
                source: sources
                    .get(&repository.origin())
                    .map(|(source, _)| Arc::clone(source)),
                stage: settings.stage().map(|stage| stage.name.clone()),
            };
            let read = cluster(
                settings,
                repository.clone(),
                membership,
                Arc::clone(&peers),
                configuration.on_drift,
            );
            read.map_err(|problem| fleet.of_cluster(settings, problem))
        };
        let clusters: Vec<(Settings, NotifierSettings)> = fleet
            .clusters
            .iter()
            .zip(&repositories)
            .map(cluster)
            .collect::<Result<_, _>>()?;

        let hooks = hooks(fleet)?;
        let tokens = serve.tokens()?;
        Ok(LoadedConfiguration {
            listen: serve.address(&tokens)?,
            disclosure: disclosure(&clusters, &tokens),
            oidc: fleet.shared.oidc()?.map(Oidc::new).map(Arc::new),
            tls: certificate(&serve)?,
            sources: sources.into_values().collect(),
            configuration,
            serve,
            tokens,
            hooks,
            promoter,
            clusters,
        })
    }
}

/// Returns the limit for all clusters: one cluster's pages can show facts that were read from another.
fn disclosure(clusters: &[(Settings, NotifierSettings)], tokens: &Tokens) -> Disclosure {
    let has_credentials = clusters
        .iter()
        .any(|(cluster, _)| cluster.syncer.connection.is_authenticated());
    if has_credentials && !tokens.are_required() {
        Disclosure::StatusOnly
    } else {
        Disclosure::Everything
    }
}

type Sources<'a> = BTreeMap<(&'a std::path::Path, Option<&'a str>), (Arc<Source>, Repository)>;

/// Returns a source for each branch, which polls at the shortest interval of its clusters.
fn sources<'a>(fleet: &FleetSettings, repositories: &'a [Repository]) -> Result<Sources<'a>, Problem> {
    if !fleet.has_sections {
        return Ok(Sources::new());
    }

    let mut schedules = Vec::new();
    for (settings, repository) in fleet.clusters.iter().zip(repositories) {
        let serve = settings
            .serve()
            .map_err(|problem| fleet.of_cluster(settings, problem))?;
        schedules.push((serve.schedule, repository));
    }

    schedules.sort_by_key(|(schedule, _)| schedule.poll);
    let mut sources = Sources::new();
    for (schedule, repository) in schedules {
        sources
            .entry(repository.origin())
            .or_insert_with(|| (Arc::new(Source::new(schedule)), repository.clone()));
    }
    Ok(sources)
}

/// Returns the settings for the supervisor and the notifier of one cluster.
fn cluster(
    settings: &settings::Settings,
    repository: Repository,
    membership: Membership,
    peers: Peers,
    on_drift: Option<OnDrift>,
) -> Result<(Settings, NotifierSettings), Problem> {
    let schedule = settings.serve()?.schedule;
    let connection = connection(settings)?;

    // Commands in notifications need these options to reach this daemon and this cluster.
    let mut invocation = Invocation::default();
    invocation.add(Scope::Server, "--server", settings.serve()?.url);
    invocation.add(
        Scope::Cluster,
        "--cluster",
        membership.source.as_ref().map(|_| &membership.name),
    );
    let notifier = NotifierSettings {
        invocation,
        connection: connection.clone(),
        cluster: settings.cluster_name(),
        recipients: settings.recipients(&repository)?,
        repository: repository.clone(),
    };

    let mut syncer = settings.syncer(connection, None, actor())?;
    syncer.policy.for_daemon(on_drift);
    // Without `[clusters]` there is no shared git source, so the cluster caches its own commits.
    let repository = match membership.source {
        Some(_) => repository,
        None => settings.repository()?.with_cache(),
    };
    Ok((
        Settings {
            syncer,
            repository,
            schedule,
            health: settings.health()?,
            membership: Some((membership, peers)),
        },
        notifier,
    ))
}

/// Returns how the daemon's sessions with a cluster are opened.
pub(super) fn connection(settings: &settings::Settings) -> Result<SessionOptions, Problem> {
    Ok(SessionOptions {
        session_timeout: settings.serve()?.session_timeout,
        ..settings.connection()?
    })
}

/// Returns the rules of webhooks, for the branches of all clusters.
pub(super) fn hooks(fleet: &FleetSettings) -> Result<Hooks, Problem> {
    let repositories = fleet.repositories()?;
    let followed = repositories
        .iter()
        .map(|it| Followed::new(it.branch(), it.server_path()));
    let secrets = HookSecrets::new(fleet.shared.webhook_secrets()?);
    Ok(Hooks::new(
        secrets,
        followed.reduce(Followed::and).unwrap_or_default(),
    ))
}

/// Reads the server's certificate, if it has one.
pub(super) fn certificate(serve: &ServeSettings) -> Result<Option<Tls>, Problem> {
    let read = |(certificate, key): (String, String)| {
        Tls::new(&certificate, &key)
            .map_err(|fault| Problem::configuration(format!("[serve.tls]: {fault}")).with_cause(fault))
    };
    serve.certificate()?.map(read).transpose()
}
