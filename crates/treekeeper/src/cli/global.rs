//! The options of every command, and how they override the environment and the files.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{ArgAction, Args, ValueEnum};
use treekeeper_app::service::{ClusterService, Format, View};
use treekeeper_app::settings::Settings;
use treekeeper_app::settings::fleet_settings::FleetSettings;
use treekeeper_config::Overrides;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::{Layers, Overlay, Problem};
use treekeeper_report::hint::{Invocation, Scope};
use treekeeper_report::summary::CHANGES_SHOWN_MAX;

use super::flags::choice;
use super::log_format::LogFormat;

/// Options that every command takes, before or after its name.
#[derive(Clone, Debug, Args)]
pub struct Global {
    /// ZooKeeper servers and chroot [env: TREEKEEPER_ZOOKEEPER, then ZC_ZK_CONNECTION_STRING; default:
    /// 127.0.0.1:2181]
    #[arg(short, long, global = true, value_name = "HOST:PORT[,HOST:PORT...][/CHROOT]")]
    pub zookeeper: Option<String>,
    /// Cluster to use, if the configuration or the daemon has several
    #[arg(long, global = true, value_name = "NAME")]
    pub cluster: Option<String>,

    /// Git repository: an ssh or https URL, or a local path [default: the current clone, or its remote]
    #[arg(short, long, global = true, value_name = "GIT_URL")]
    pub url: Option<String>,
    /// Branch to deploy [default: the remote's HEAD]
    #[arg(long, global = true, value_name = "NAME")]
    pub branch: Option<String>,
    /// Directory of the tree files in the repository, not searched recursively [default: the root]. Repeat
    /// the flag, or write BASE:PROD, to layer directories in order
    #[arg(long, global = true, value_name = "DIR")]
    pub path: Vec<String>,
    /// Directory of the git mirror [default: in the user's state directory]
    #[arg(short, long, global = true, value_name = "DIR")]
    pub tree_directory: Option<PathBuf>,
    /// Machine configuration [env: TREEKEEPER_CONFIG; default: treekeeper/treekeeper.toml in the user's and the
    /// system's configuration directory]
    #[arg(long, global = true, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Whether .zkx overlays merge properties or replace whole znodes
    #[arg(long, global = true, value_name = "MODE", value_parser = choice::<Overlay>())]
    pub overlay: Option<Overlay>,
    /// Lock style, for mutual exclusion with other syncers
    #[arg(long, global = true, value_name = "STYLE", value_parser = choice::<LockStyle>())]
    pub lock: Option<LockStyle>,
    /// Print JSON on standard output
    #[arg(long, global = true)]
    pub json: bool,
    /// Explain each decision on standard error; -vv also shows the requests to ZooKeeper and git
    #[arg(short, long, global = true, action = ArgAction::Count)]
    pub verbose: u8,
    /// Suppress logs and summaries; print only errors and requested output
    #[arg(short, long, global = true, conflicts_with = "verbose")]
    pub quiet: bool,
    /// Write standard error as a structured log with timestamps [default: plain text]
    #[arg(long, global = true, value_name = "FORMAT")]
    pub log_format: Option<LogFormat>,
    /// When to use color
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    pub color: ColorArg,

    /// The values that the clone around the working directory supplies, by the name of each cluster's section.
    #[arg(skip)]
    pub from_clone: BTreeMap<Option<String>, Overrides>,
    /// Whether the cluster's recorded settings apply, but have not been looked up.
    #[arg(skip)]
    pub lacks_recorded: bool,
}

/// `--color`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ColorArg {
    /// On a terminal, unless NO_COLOR is set
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

impl Global {
    /// Returns the options that override the environment and the files.
    pub fn overrides(&self) -> Overrides {
        Overrides {
            config: self.config.clone(),
            cluster: self.cluster().map(str::to_owned),
            zookeeper: self.zookeeper.clone(),
            url: self.url.clone(),
            branch: self.branch.clone(),
            path: (!self.path.is_empty()).then(|| Layers::joined(&self.path)),
            tree_directory: self.tree_directory.clone(),
            overlay: self.overlay,
            lock: self.lock,
            from_clone: self.from_clone.clone(),
            ..Overrides::default()
        }
    }

    /// Adds the values that a clone supplies for the cluster with these settings.
    pub fn complete_from_clone(&mut self, settings: &Settings, values: Overrides) {
        self.from_clone
            .insert(settings.section().map(str::to_owned), values);
    }

    /// Adds the options that select the cluster and the repository to the commands in hints.
    pub fn add_to(&self, reader: &mut Invocation) {
        // Returns an enum value as it is spelled on the command line.
        fn word(value: Option<impl serde::Serialize>) -> Option<String> {
            serde_json::to_value(value?).ok()?.as_str().map(str::to_owned)
        }

        reader.add(
            Scope::Machine,
            "--config",
            self.config.as_ref().map(|file| file.display()),
        );
        reader.add(Scope::Cluster, "--cluster", self.cluster());
        reader.add(Scope::Machine, "--zookeeper", self.zookeeper.as_ref());
        reader.add(Scope::Machine, "--lock", word(self.lock));

        // Omit a URL that may hold credentials: HTTP with a user or a query, or any with `user:password@`.
        let is_plain = |url: &&String| {
            !(url.starts_with("http") && url.contains(['@', '?']))
                && url
                    .rsplit_once('@')
                    .is_none_or(|(user, _)| !user.rsplit("//").next().unwrap_or(user).contains(':'))
        };
        reader.add(Scope::Repository, "--url", self.url.as_ref().filter(is_plain));
        reader.add(Scope::Repository, "--branch", self.branch.as_ref());
        reader.add(Scope::Repository, "--path", self.overrides().path);
        reader.add(
            Scope::Repository,
            "--tree-directory",
            self.tree_directory.as_ref().map(|it| it.display()),
        );
        reader.add(Scope::Repository, "--overlay", word(self.overlay));
    }

    /// Returns the service of the selected cluster.
    ///
    /// # Errors
    /// A configuration that cannot be read, or a connection that cannot be used.
    pub fn service(&self) -> Result<ClusterService, Problem> {
        let mut service = ClusterService::open(&self.overrides())?.listing(self.changes_shown_max());
        service.lacks_recorded = self.lacks_recorded;
        Ok(service)
    }

    /// Returns the default view of an answer.
    pub fn view(&self) -> View {
        View {
            format: if self.json { Format::Json } else { Format::Text },
            quiet: self.quiet,
            ..View::default()
        }
    }

    /// Returns the maximum number of changed znodes that a command lists.
    pub fn changes_shown_max(&self) -> usize {
        match self.verbose {
            0 => CHANGES_SHOWN_MAX,
            _ => usize::MAX,
        }
    }

    /// Reads the configuration and applies the options.
    ///
    /// # Errors
    /// A configuration that cannot be read.
    pub fn settings(&self) -> Result<Settings, Problem> {
        Settings::read(&self.overrides())
    }

    /// Like [`Global::settings`], for a command that needs no cluster.
    ///
    /// # Errors
    /// A configuration that cannot be read.
    pub fn settings_without_cluster(&self) -> Result<Settings, Problem> {
        Settings::read_any(&self.overrides())
    }

    /// Returns this machine's settings for a command with `--server`, whose `--cluster` names one of the daemon's.
    ///
    /// # Errors
    /// A configuration that cannot be read.
    pub fn client_settings(&self) -> Result<Settings, Problem> {
        Settings::read_any(&Overrides {
            cluster: None,
            ..self.overrides()
        })
    }

    /// Reads the configuration of all clusters.
    ///
    /// # Errors
    /// A configuration that cannot be read.
    pub fn fleet(&self) -> Result<FleetSettings, Problem> {
        FleetSettings::read(&self.overrides())
    }

    /// Returns the cluster that `--cluster` names; a bare `monitor --cluster` names none.
    pub fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref().filter(|name| !name.is_empty())
    }
}
