//! `serve`: runs the daemon in the foreground.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_app::operate::retire;
use treekeeper_config::{MetricsKey, ServeKeys};
use treekeeper_daemon::daemon::{self, Configuration, LoadedConfiguration, Log};
use treekeeper_daemon::supervisor::Notice;
use treekeeper_model::Problem;
use treekeeper_reconciler::{Drift, Syncing};
use treekeeper_report::reply::Nothing;
use treekeeper_session::short_lived::on_writing_session;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::daemon_log::DaemonLog;
use crate::cli::flags::{OnDriftArgs, choice};
use crate::cli::foreground::{end_by, report_checked};
use crate::cli::global::Global;
use crate::cli::interrupt::Interrupts;
use crate::cli::runtime::{block_on, block_on_to_the_end};
use crate::cli::{hints, reply, say};

/// How long the daemon may take to finish the transaction in flight, release the lock and close the session.
const ENDING_MAX: Duration = Duration::from_secs(10);

/// Deploy every push, watch for drift, and serve the dashboard
///
/// The daemon fetches from git at the --poll interval, and immediately when a webhook arrives at /hooks/git
/// ([webhook] in the machine configuration). It retries blocked syncs. It reports a ZooKeeper or git error
/// once, and retries indefinitely. On shutdown, it finishes the transaction in flight and exits with 0.
///
/// You can run any number of replicas: one is the leader, and the others are on standby.
///
/// With [clusters] in the configuration, the daemon serves every cluster, and promotes commits through the
/// stages.
///
/// SIGHUP reloads the configuration; an invalid one is ignored. Only a change to `listen` requires a restart.
/// Token, secret and certificate files are reloaded whenever they change.
///
/// The daemon serves the dashboard, /livez, /readyz, /metrics and /api/v1 at http://127.0.0.1:7070. Without
/// --tokens, access is read-only and local, and a daemon with ZooKeeper credentials shows only the status;
/// `treekeeper token new` creates tokens.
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
    /// Record that the cluster no longer has a daemon, and exit
    #[arg(long, conflicts_with = "check")]
    retire: bool,
}

impl ServeArgs {
    /// Overrides the configuration with the flags.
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

    fn configuration(&self, global: &Global) -> Result<Configuration, Problem> {
        let mut fleet = global.fleet()?;
        if let Some(only) = global.cluster() {
            if !fleet.stages.is_empty() {
                return Err(
                    Problem::usage("a daemon with stages must serve every cluster in those stages")
                        .with_hint("omit --cluster"),
                );
            }
            fleet.clusters.retain(|cluster| cluster.cluster_name() == only);
        }
        for settings in fleet.clusters.iter_mut().chain([&mut fleet.shared]) {
            self.apply(settings.serve_keys());
        }
        Ok(Configuration {
            fleet,
            on_drift: self.on_drift.asked,
            invocation: hints::reader(),
        })
    }
}

/// The reply that announces that the daemon accepts requests.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Ready {
    url: String,
}

/// Serves until a signal arrives.
pub fn run(global: &Global, options: &ServeArgs) -> Result<Exit, Problem> {
    if options.retire {
        return retire(global);
    }
    let configuration = options.configuration(global)?;
    for warning in configuration.fleet.warnings() {
        say::warning(&warning);
    }
    let files = daemon::credential_files(&configuration);
    let configured = LoadedConfiguration::read(configuration)?;
    if options.check {
        daemon::check_reload(&configured)?;
        return report_checked(global);
    }
    // Listen first: a script that waits for the first line may send a signal at once.
    let interrupts = Interrupts::listen()?;
    block_on_to_the_end(async |cancel| {
        end_by(interrupts, cancel.clone(), ENDING_MAX);
        daemon::run(
            configured,
            files,
            || options.configuration(global),
            &Output(global),
            &cancel,
        )
        .await?;
        Ok(Exit::Done)
    })
}

/// Retires the daemon of every cluster that it would serve.
fn retire(global: &Global) -> Result<Exit, Problem> {
    let clusters = match global.cluster() {
        Some(_) => vec![global.settings()?],
        None => global.fleet()?.clusters,
    };
    for cluster in &clusters {
        let had_daemon = block_on(on_writing_session(&cluster.connection()?, async |session| {
            retire::retire(session).await
        }))?;
        let result = if had_daemon {
            "The daemon is retired."
        } else {
            "Nothing changed: no daemon serves the cluster."
        };
        match clusters.len() {
            1 => say::say(result),
            _ => say::say(&format!("{}: {result}", cluster.cluster_name())),
        }
    }

    if global.json {
        reply::print_ok(Nothing {})?;
    }
    Ok(Exit::Done)
}

/// The daemon's log on standard error.
struct Output<'a>(&'a Global);

impl Log for Output<'_> {
    fn serving(&self, url: String) -> Result<(), Problem> {
        say::begin_daemon_log(&format!("treekeeper serves {url}"));
        if self.0.json {
            reply::print_ok(Ready { url })
        } else {
            Ok(())
        }
    }

    fn of_cluster(&self) -> Box<dyn FnMut(&Notice) + Send> {
        let mut log = DaemonLog::new(self.0.quiet);
        Box::new(move |notice| log.note(notice))
    }

    fn reloaded(&self, problem: Option<&Problem>, text: &str) {
        if let Some(problem) = problem {
            say::problem(problem);
        }
        say::say(text);
    }
}
