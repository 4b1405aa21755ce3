//! `serve`: the daemon in the foreground.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;
use tokio::net::TcpListener;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::mpsc::Receiver;
use tokio::sync::watch;
use treekeeper_core::reconciler::{Drift, Syncing};
use treekeeper_core::report::activity::ActivityKind;
use treekeeper_core::report::exit::Exit;

use crate::app::changed_files::ChangedFiles;
use crate::app::config::{MetricsKey, ServeKeys};
use crate::app::notify::Recipient;
use crate::app::oidc::OidcSettings;
use crate::app::serve::ServeSettings;
use crate::app::{Problem, settings};
use crate::cli::choice::choice;
use crate::cli::daemon_log::DaemonLog;
use crate::cli::foreground::{end_by, report_checked};
use crate::cli::global::Global;
use crate::cli::interrupt::Interrupts;
use crate::cli::lock_wait::LockWait;
use crate::cli::on_drift::OnDriftArgs;
use crate::cli::operate::syncer;
use crate::cli::runtime::block_on_to_the_end;
use crate::cli::{reply, say};
use crate::controller::{Daemon, Handle, Note, Notice, Reader, Settings, Snapshot};
use crate::engine::CacheClient;
use crate::notifier::{Audience, notify};
use crate::server::{self, Followed, HookRules, HookSecrets, Hooks, Oidc, Reception, Site, Tls};
use crate::service_manager;
use crate::zk::SessionOptions;

/// How long the daemon may take to finish the transaction in flight, and to return the lock and the session.
const ENDING_MAX: Duration = Duration::from_secs(10);

/// Deploy every push, watch for drift, and serve the dashboard
///
/// It fetches from git every --poll, and immediately when a webhook arrives at /hooks/git ([webhook] in the machine
/// configuration). It retries blocked syncs. It reports a ZooKeeper or git error once, and retries indefinitely. On
/// shutdown, it finishes the transaction in flight and exits with 0.
///
/// You can run any number of replicas: one is the leader, and the others are on standby.
///
/// SIGHUP reloads the configuration; an invalid one is ignored. Only a change to `listen` requires a restart.
/// Token, secret and certificate files are reloaded whenever they change.
///
/// It serves the dashboard, /livez, /readyz, /metrics and /api/v1 at http://127.0.0.1:7070. Without --tokens,
/// access is read-only and local; `treekeeper token new` creates tokens.
#[derive(Debug, Args)]
pub struct ServeArgs {
    /// Address to listen on; port 0 picks a free one [default: 127.0.0.1:7070]
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// How often to fetch from git [default: 60s]
    #[arg(long, value_name = "DURATION")]
    poll: Option<String>,
    /// How often to compare the tree with the deployed commit [default: 15m]
    #[arg(long, value_name = "DURATION")]
    rescan: Option<String>,
    /// Suspend self-healing when git has been unreachable for this long [default: 15m]
    #[arg(long, value_name = "DURATION")]
    stale_max: Option<String>,
    /// ZooKeeper session timeout, which is also the failover time between replicas [default: 10s]
    #[arg(long, value_name = "DURATION")]
    session_timeout: Option<String>,
    /// Whether new commits are deployed automatically [default: auto]
    #[arg(long, value_name = "WHAT", value_parser = choice::<Syncing>())]
    sync: Option<Syncing>,
    /// How to handle drift [default: report]
    #[arg(long, value_name = "WHAT", value_parser = choice::<Drift>())]
    drift: Option<Drift>,
    #[command(flatten)]
    on_drift: OnDriftArgs,
    /// File of access tokens, with lines of `name role sha256`
    #[arg(long, value_name = "FILE")]
    tokens: Option<PathBuf>,
    /// Host names to accept in requests, in addition to the listen address
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    hosts: Vec<String>,
    /// Path prefix of the dashboard behind a reverse proxy, such as /treekeeper
    #[arg(long, value_name = "PATH")]
    base_path: Option<String>,
    /// Allow plain HTTP on a non-loopback address, when a proxy terminates TLS
    #[arg(long)]
    allow_plaintext: bool,
    /// Who can read /metrics [default: token]
    #[arg(long, value_name = "WHO", value_parser = choice::<MetricsKey>())]
    metrics: Option<MetricsKey>,
    /// TLS certificate file in PEM format; without one, the server uses plain HTTP
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_certificate: Option<PathBuf>,
    /// TLS private key file
    #[arg(long, value_name = "FILE", requires = "tls_certificate")]
    tls_key: Option<PathBuf>,
    /// Check the configuration and exit
    #[arg(long)]
    check: bool,
}

impl ServeArgs {
    /// Puts the flags over the configuration.
    fn apply(&self, keys: &mut ServeKeys) {
        fn set<T>(key: &mut T, flag: Option<T>) {
            if let Some(flag) = flag {
                *key = flag;
            }
        }
        set(&mut keys.listen, self.listen.clone());
        set(&mut keys.poll, self.poll.clone());
        set(&mut keys.rescan, self.rescan.clone());
        set(&mut keys.stale_max, self.stale_max.clone());
        set(&mut keys.session_timeout, self.session_timeout.clone());
        set(&mut keys.sync, self.sync);
        set(&mut keys.drift, self.drift);
        set(&mut keys.metrics, self.metrics);
        set(&mut keys.tokens, self.tokens.clone().map(Some));
        set(
            &mut keys.hosts,
            Some(self.hosts.clone()).filter(|hosts| !hosts.is_empty()),
        );
        set(&mut keys.base_path, self.base_path.clone().map(Some));
        set(&mut keys.tls.certificate, self.tls_certificate.clone().map(Some));
        set(&mut keys.tls.key, self.tls_key.clone().map(Some));
        keys.allow_plaintext |= self.allow_plaintext;
    }

    fn settings(&self, global: &Global) -> Result<settings::Settings, Problem> {
        let mut settings = global.settings()?;
        self.apply(settings.serve_keys());
        Ok(settings)
    }
}

/// A daemon that can be asked, for programs.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Ready {
    url: String,
}

/// What the configuration says, all of it checked.
struct Configured {
    listen: SocketAddr,
    settings: Settings,
    hooks: Hooks,
    reception: Reception,
    audience: Audience,
}

/// What runs beside the daemon and follows the configuration.
struct Running {
    handle: Handle,
    cache: CacheClient,
    /// As it was configured: a port of 0 stays one.
    listen: SocketAddr,
    hooks: HookRules,
    reception: watch::Sender<Reception>,
    audience: watch::Sender<Audience>,
}

impl Configured {
    /// Reads the files that the settings name.
    fn read(
        settings: &settings::Settings,
        options: &ServeArgs,
        cache: &CacheClient,
    ) -> Result<Configured, Problem> {
        let serve = settings.serve()?;
        let connection = SessionOptions {
            session_timeout: serve.session_timeout,
            ..settings.connection()?
        };
        let repository = settings.repository()?.remembering();
        let followed = Followed::new(repository.branch(), repository.server_path());
        let secrets = HookSecrets::new(settings.webhook_secrets()?);
        let tokens = serve.tokens()?;
        let cluster = settings.cluster_name();
        let audience = Audience {
            connection: connection.clone(),
            cluster: cluster.clone(),
            recipients: settings.recipients(&repository)?,
        };
        let mut syncer = syncer(settings, connection, LockWait::default())?;
        syncer
            .policy
            .for_daemon(serve.schedule.drift, options.on_drift.asked);
        let reader = Reader::new(
            syncer.clone(),
            repository.clone(),
            settings.rules(),
            cache.clone(),
        );
        Ok(Configured {
            listen: serve.address(&tokens)?,
            settings: Settings {
                syncer,
                repository,
                schedule: serve.schedule,
            },
            hooks: Hooks::new(secrets, followed),
            reception: Reception {
                cluster,
                tokens,
                oidc: settings.oidc()?.map(Oidc::new).map(Arc::new),
                tls: certificate(&serve)?,
                hosts: serve.hosts,
                base_path: serve.base_path,
                has_open_metrics: serve.has_open_metrics,
                reader: Arc::new(reader),
            },
            audience,
        })
    }
}

impl Running {
    /// Replaces everything by what the configuration says now, or nothing.
    fn take(&self, mut configured: Configured) -> Result<(), Problem> {
        if configured.listen != self.listen {
            let (old, new) = (self.listen, configured.listen);
            let text =
                format!("treekeeper is listening on {old}, and cannot move to {new} without a restart");
            return Err(Problem::configuration(text).with_hint("restart it, or revert `listen` in [serve]"));
        }
        self.handle.configure(configured.settings);
        self.hooks.replace(&configured.hooks);
        self.audience.send_replace(configured.audience);
        configured.reception.oidc = self.with_known_keys(configured.reception.oidc);
        let old = self.reception.send_replace(configured.reception);
        tokio::spawn(async move { old.reader.close().await });
        Ok(())
    }

    /// Returns the running single sign-on if its settings are unchanged: it has the keys of a provider that may be down.
    fn with_known_keys(&self, new: Option<Arc<Oidc>>) -> Option<Arc<Oidc>> {
        let old = self.reception.borrow().oidc.clone();
        new.map(|new| old.filter(|old| old.settings() == new.settings()).unwrap_or(new))
    }

    /// Takes new tokens, secrets and certificates, each kind on its own: a broken file must not keep a revoked token alive.
    fn renew(&self, settings: &settings::Settings, options: &ServeArgs) -> Result<(), Problem> {
        let (serve, repository) = (settings.serve()?, settings.repository()?);
        let followed = Followed::new(repository.branch(), repository.server_path());
        let hooks = settings
            .webhook_secrets()
            .map(|secrets| Hooks::new(HookSecrets::new(secrets), followed));
        let recipients = |new: Vec<Recipient>| {
            // Replacing them ends their pauses.
            let secrets = |all: &[Recipient]| all.iter().map(|it| it.way.secret()).collect::<Vec<_>>();
            if secrets(&self.audience.borrow().recipients) != secrets(&new) {
                self.audience.send_modify(|audience| audience.recipients = new);
            }
        };
        let connection = |new: SessionOptions| {
            let new = SessionOptions {
                session_timeout: serve.session_timeout,
                ..new
            };
            if self.audience.borrow().connection == new {
                return Ok(());
            }
            self.take(Configured::read(settings, options, &self.cache)?)
        };
        let oidc = |new: Option<OidcSettings>| {
            let new = self.with_known_keys(new.map(Oidc::new).map(Arc::new));
            self.reception.send_modify(|it| it.oidc = new);
        };
        let renewed = [
            settings.oidc().map(oidc),
            serve
                .tokens()
                .map(|tokens| self.reception.send_modify(|it| it.tokens = tokens)),
            certificate(&serve).map(|tls| self.reception.send_modify(|it| it.tls = tls)),
            hooks.map(|hooks| self.hooks.replace(&hooks)),
            settings.recipients(&repository).map(recipients),
            settings.connection().and_then(connection),
        ];
        renewed.into_iter().collect()
    }
}

fn certificate(serve: &ServeSettings) -> Result<Option<Tls>, Problem> {
    let read = |(certificate, key): (String, String)| {
        Tls::new(&certificate, &key)
            .map_err(|fault| Problem::configuration(format!("[serve.tls]: {fault}")).with_cause(fault))
    };
    serve.certificate()?.map(read).transpose()
}

/// Serves until a signal arrives.
pub fn run(global: &Global, options: &ServeArgs) -> Result<Exit, Problem> {
    let (cache, borrowers) = CacheClient::new();
    let settings = options.settings(global)?;
    let files = ChangedFiles::new(settings.credential_files());
    let configured = Configured::read(&settings, options, &cache)?;
    if options.check {
        return report_checked(global);
    }
    // Listen first: whoever waits for the line below may send a signal at once.
    let interrupts = Interrupts::listen()?;
    let (daemon, handle, notices) = Daemon::new(configured.settings);
    let log = DaemonLog::new(global.quiet, handle.settings());
    let running = Running {
        listen: configured.listen,
        hooks: configured.hooks.rules(),
        reception: watch::Sender::new(configured.reception),
        audience: watch::Sender::new(configured.audience),
        handle: handle.clone(),
        cache,
    };
    block_on_to_the_end(async |cancel| {
        let reloads = signal(SignalKind::hangup())
            .map_err(|error| Problem::error(format!("cannot listen for signals: {error}")))?;
        let listener = listen(running.listen).await?;
        let address = listener
            .local_addr()
            .map_err(|error| cannot_listen(running.listen, &error))?;
        let scheme = match running.reception.borrow().tls {
            Some(_) => "https",
            None => "http",
        };
        let url = format!("{scheme}://{address}");
        say::begin_daemon_log(&format!("treekeeper serves {url}"));
        if global.json {
            reply::print_ok(Ready { url })?;
        }
        end_by(interrupts, cancel.clone(), ENDING_MAX);
        let reception = running.reception.subscribe();
        let site = Site::new(handle.clone(), configured.hooks, address, reception);
        tokio::join!(
            daemon.lending(borrowers).run(&cancel),
            server::serve(listener, site, &cancel),
            notify(&handle, running.audience.subscribe(), &cancel),
            cancel.run_until_cancelled(reload(reloads, (settings, files), global, options, &running)),
            report_to_manager(handle.published()),
            print(notices, log)
        );
        Ok(Exit::Done)
    })
}

/// Reads the configuration again at each SIGHUP, and the files with credentials when they change. What cannot be used
/// changes nothing.
async fn reload(
    mut signals: Signal,
    (mut settings, mut files): (settings::Settings, ChangedFiles),
    global: &Global,
    options: &ServeArgs,
    running: &Running,
) {
    loop {
        let (read, done, failed) = tokio::select! {
            Some(()) = signals.recv() => {
                service_manager::reloading();
                let read = options.settings(global).and_then(|new| {
                    let watched = ChangedFiles::new(new.credential_files());
                    running.take(Configured::read(&new, options, &running.cache)?)?;
                    (settings, files) = (new, watched);
                    Ok(())
                });
                service_manager::ready();
                (read, "Reloaded the configuration.", "The new configuration is invalid; the previous one remains in effect.")
            }
            () = files.changed() => {
                let read = running.renew(&settings, options);
                (read, "Reloaded the changed tokens, secrets or certificates.", "A changed token, secret or certificate is invalid; its previous value \
                     remains in effect.")
            }
        };
        let text = read.inspect_err(say::problem).map_or(failed, |()| done);
        say::say(text);
        running.handle.note(Note::new(ActivityKind::Configuration, text));
    }
}

/// Reports to the service manager until the daemon has ended. The daemon alone feeds the watchdog: each sign of life is
/// passed on, and no other.
async fn report_to_manager(mut published: watch::Receiver<Snapshot>) {
    let (mut is_ready, mut said, mut beat) = (false, String::new(), None);
    while published.changed().await.is_ok() {
        let snapshot = published.borrow_and_update();
        if !is_ready && snapshot.report.observed_at.is_some() {
            is_ready = true;
            service_manager::ready();
        }
        if snapshot.report.sentence != said {
            said.clone_from(&snapshot.report.sentence);
            service_manager::status(&said);
        }
        if beat.replace(snapshot.beat()) != Some(snapshot.beat()) {
            service_manager::alive();
        }
    }
    service_manager::stopping();
}

/// Prints notices until the daemon has ended.
async fn print(mut notices: Receiver<Notice>, mut log: DaemonLog) {
    while let Some(notice) = notices.recv().await {
        log.note(&notice);
    }
}

async fn listen(address: SocketAddr) -> Result<TcpListener, Problem> {
    let listening = TcpListener::bind(address).await;
    listening.map_err(|error| cannot_listen(address, &error))
}

fn cannot_listen(address: SocketAddr, error: &std::io::Error) -> Problem {
    Problem::error(format!("cannot listen on {address}: {error}"))
        .with_hint("`--listen 127.0.0.1:0` picks a free port and prints it")
}
