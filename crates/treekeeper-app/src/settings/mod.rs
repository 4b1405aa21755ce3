//! Converts the configuration into small, validated values, so that each use case takes only the settings that it
//! needs.
//!
//! Flags override the environment, which overrides the files. An unusable value is refused when it is used,
//! so that a setting that a command does not need never blocks it.

pub mod agent;
pub mod agent_file;
pub(super) mod credentials;
pub mod fleet_settings;
pub mod notify;
pub mod oidc;
pub mod principals;
mod safeguards;
pub mod serve;
pub(super) mod solr;
pub(super) mod stages;
pub mod tokens;
pub(super) mod zkdeployment;

use std::path::{Path, PathBuf};
use std::time::Duration;

use treekeeper_config::duration::duration;
use treekeeper_config::{
    ACL_HINT, AclKey, AclWord, Config, LimitKeys, Overrides, PathKey, SecretPlace, ServeKeys, Sources,
    StandIn,
};
use treekeeper_engine::Decrypters;
use treekeeper_engine::solr::Solr;
use treekeeper_git::{GitOptions, ProcessLimits, ReadLimits, Snapshot, is_work_tree, repository_name};
use treekeeper_model::cluster::{HostsPath, LockStyle, Meaning};
use treekeeper_model::code::Code;
use treekeeper_model::remedy::Fix;
use treekeeper_model::safeguards::Safeguards;
use treekeeper_model::{AllowKind, Layers, Ownership, Problem, printable};
use treekeeper_plan::JUTE_MAXBUFFER;
use treekeeper_promotion::Stage;
use treekeeper_secrets::SecretNames;
use treekeeper_session::{NewAcl, PROBE_OVERHEAD_BYTES, SessionOptions};
use treekeeper_sources::{LayerLimits, Rules};
use treekeeper_treefile::ParseLimits;

use self::agent::{AgentSettings, HostSettings};
use self::credentials::{credentials, tls_files};
use self::notify::Recipient;
use self::oidc::OidcSettings;
use self::serve::ServeSettings;
use super::repository::Repository;
use crate::deploy::policy::{self, SyncPolicy};
use crate::deploy::syncer::Syncer;
use crate::deploy::{access, hooks};
use crate::promotion::health_check::HealthCheck;
use crate::repository::memory::GenerationRecord;
use crate::repository::mirror_place::{default_mirror, mirror_in};

/// All settings, read and merged.
#[derive(Clone, Debug)]
pub struct Settings {
    pub(super) config: Config,
    ownership: Ownership,
    /// The name of its `[clusters.NAME]` section.
    section: Option<String>,
    stage: Option<Stage>,
    /// Whether the repository is the snapshot of a shallow or partial clone.
    lacks_history: bool,
    /// The objects that the mirror of a snapshot borrows.
    lent_objects: Option<std::path::PathBuf>,
    /// Whether a file or the environment sets `allow_from_git`.
    has_allow_from_git: bool,
    /// Whether a flag, a file or the environment sets `git.path`.
    pub(crate) has_path: bool,
    /// Whether one of them sets `overlay`.
    pub(crate) has_overlay: bool,
    /// Whether one of them sets `lock`.
    pub(crate) has_lock: bool,
    /// Set if a clone supplies the URL.
    stand_in: Option<StandIn>,
}

impl Settings {
    /// Reads the configuration of the cluster that the overrides select, and applies them.
    ///
    /// # Errors
    /// Fails if the configuration cannot be read, or if the cluster is unknown or is not selected although there are
    /// several.
    pub fn read(overrides: &Overrides) -> Result<Settings, Problem> {
        let sources = Sources::read(overrides)?;
        Settings::of(
            &sources,
            sources.selected(overrides.cluster.as_deref())?,
            overrides,
        )
    }

    /// Reads the configuration for a command that needs no cluster. If there are several and none is selected, returns
    /// their shared keys.
    ///
    /// # Errors
    /// Fails if the configuration cannot be read, or the cluster is unknown.
    pub fn read_any(overrides: &Overrides) -> Result<Settings, Problem> {
        let sources = Sources::read(overrides)?;
        match sources.selected(overrides.cluster.as_deref()) {
            Err(_) if overrides.cluster.is_none() => Settings::of(&sources, None, overrides),
            selected => Settings::of(&sources, selected?, overrides),
        }
    }

    /// Returns the settings of a `[clusters.NAME]` section, or those outside of any. Flags override the section only if
    /// they select it: otherwise one `--zookeeper` would point all clusters at one ensemble.
    pub(super) fn of(
        sources: &Sources,
        name: Option<&str>,
        overrides: &Overrides,
    ) -> Result<Settings, Problem> {
        let (mut config, stage) = match name {
            Some(name) => sources.of_cluster(name, overrides)?,
            None => (sources.shared.clone(), None),
        };
        if name.is_none() || name == overrides.cluster.as_deref() || sources.shared.clusters.len() == 1 {
            overrides.apply(&mut config);
        }
        let from_clone = overrides.from_clone.get(&name.map(str::to_owned));
        if let Some(from_clone) = from_clone {
            from_clone.apply(&mut config);
        }
        let stage = name
            .map(|name| stages::of_cluster(&config.stage, name, stage.as_deref()))
            .transpose()?;
        Ok(Settings {
            ownership: policy::ownership(&config.ownership)?,
            section: name.map(str::to_owned),
            stage: stage.flatten(),
            lacks_history: false,
            lent_objects: None,
            has_allow_from_git: sources.sets(name, "allow_from_git"),
            has_path: overrides.path.is_some() || sources.sets(name, "git.path"),
            has_overlay: overrides.overlay.is_some() || sources.sets(name, "overlay"),
            has_lock: overrides.lock.is_some() || sources.sets(name, "lock"),
            stand_in: from_clone.and_then(|it| it.stand_in.clone()),
            config,
        })
    }

    /// Returns the settings with further overrides.
    pub fn with(&self, overrides: &Overrides) -> Settings {
        let mut settings = self.clone();
        overrides.apply(&mut settings.config);
        settings.stand_in = overrides.stand_in.clone().or(settings.stand_in);
        settings
    }

    /// Returns the name of the cluster's `[clusters.NAME]` section.
    pub fn section(&self) -> Option<&str> {
        self.section.as_deref()
    }

    /// Returns the stage of the cluster, if it is in one.
    pub fn stage(&self) -> Option<&Stage> {
        self.stage.as_ref()
    }

    /// Returns how new deployments are watched; `None` without `[health]`, a stage, `[solr]` and required commands.
    ///
    /// # Errors
    /// Fails if a value in `[health]` cannot be used.
    pub fn health(&self) -> Result<Option<HealthCheck>, Problem> {
        let has_steps = self.config.solr.is_some() || self.config.after_sync.iter().any(|it| it.required);
        let is_watched = self.config.health.is_some() || self.stage.is_some() || has_steps;
        is_watched
            .then(|| {
                HealthCheck::of(
                    &self.config,
                    solr::of(&self.config).ok().flatten(),
                    self.stage(),
                    self.hook_environment(),
                )
            })
            .transpose()
    }

    /// Returns the Solr nodes, if they are configured.
    ///
    /// # Errors
    /// Fails if a value in `[solr]` cannot be used.
    pub fn solr(&self) -> Result<Option<Solr>, Problem> {
        self::solr::of(&self.config)
    }

    fn hook_environment(&self) -> hooks::HookEnvironment {
        hooks::HookEnvironment {
            cluster: self.cluster_name(),
            zookeeper: self.config.zookeeper.clone(),
        }
    }

    /// Returns the lock style.
    pub fn lock(&self) -> LockStyle {
        self.config.lock
    }

    /// Returns the property names that look secret, in addition to the built-in ones.
    pub fn secret_names(&self) -> &SecretNames {
        &self.config.secrets
    }

    /// Adds property names that look secret.
    pub(crate) fn add_secret_names(&mut self, names: &[String]) {
        for name in names {
            if !self.config.secrets.names.contains(name) {
                self.config.secrets.names.push(name.clone());
            }
        }
    }

    /// Returns the rules for building a tree from files.
    pub fn rules(&self) -> Rules {
        let (parse_limits, layer_limits) = tree_limits(&self.config.limits);
        Rules {
            overlay: self.config.overlay,
            parse_limits,
            layer_limits,
            mounts: self.config.mount.clone(),
            ownership: self.ownership.clone(),
            layers: Layers::of_path(&self.config.git.path.joined()),
            secret_names: self.secret_names().clone(),
            ..Rules::default()
        }
    }

    /// Returns the settings that determine a commit's tree on this machine: path, overlay mode and mounts.
    pub fn meaning(&self) -> Meaning {
        Meaning::new(&self.config.git.path.joined(), self.config.overlay)
            .with_mounts(self.config.mount.clone())
    }

    /// Returns the size of the request with which `doctor` tests the servers.
    pub fn transaction_bytes_max(&self) -> usize {
        let limits = &self.config.limits;
        let largest = limits.jute_maxbuffer.saturating_sub(PROBE_OVERHEAD_BYTES);
        if limits.jute_maxbuffer > JUTE_MAXBUFFER {
            largest
        } else {
            limits.transaction_bytes.min(largest)
        }
    }

    /// Returns the servers' limit for a request.
    ///
    /// # Errors
    /// Fails if the setting is out of range.
    pub fn jute_maxbuffer(&self) -> Result<usize, Problem> {
        match self.config.limits.jute_maxbuffer {
            bytes @ 65_536..=60_000_000 => Ok(bytes),
            bytes => Err(Problem::configuration(format!(
                "`jute_maxbuffer` in [limits] must be between 65536 and 60000000, not {bytes}"
            ))),
        }
    }

    /// Returns the session options, including the credentials, which are read here.
    ///
    /// # Errors
    /// Fails if credentials or durations cannot be used.
    pub fn connection(&self) -> Result<SessionOptions, Problem> {
        let keys = &self.config.auth;
        let limits = &self.config.limits;
        let options = SessionOptions {
            jute_maxbuffer: self.jute_maxbuffer()?,
            connect: self.config.zookeeper.clone(),
            credentials: credentials(keys)?,
            tls: keys.tls.as_ref().map(tls_files).transpose()?,
            allow_plaintext: keys.allow_plaintext,
            new_acl: new_acl(&keys.acl)?,
            hosts: self.hosts()?,
            listed_hosts: self.config.hosts.list.clone().into(),
            connect_timeout: duration("limits.connect_timeout", &limits.connect_timeout)?,
            request_timeout: duration("limits.request_timeout", &limits.request_timeout)?,
            session_timeout: duration("limits.session_timeout", &limits.session_timeout)?,
            ..SessionOptions::default()
        };

        if keys.acl == AclKey::Word(AclWord::Creator) && !options.is_authenticated() {
            return Err(Problem::configuration(
                "acl = \"creator\" in [auth] requires credentials",
            ));
        }
        if !options.may_write_what_it_creates() {
            return Err(Problem::configuration(
                "acl in [auth] would prevent treekeeper from changing or deleting the znodes that it creates",
            )
            .with_hint(
                "grant cdrwa to treekeeper's identity, for example with \"auth::cdrwa\" and credentials",
            ));
        }
        Ok(options)
    }

    /// Returns the configured node of the hosts.
    fn hosts(&self) -> Result<Option<HostsPath>, Problem> {
        let path = self.config.hosts.path.as_deref();
        path.map(HostsPath::parse)
            .transpose()
            .map_err(|wrong| Problem::configuration(format!("path in [hosts] is invalid: {wrong}")))
    }

    /// Returns whether credentials may be sent in the clear to other machines.
    pub fn allows_plaintext(&self) -> bool {
        self.config.auth.allow_plaintext
    }

    /// Returns whether a repository is configured.
    pub fn has_repository(&self) -> bool {
        self.config.git.url.is_some()
    }

    /// Returns the configured repository.
    ///
    /// # Errors
    /// Fails if the URL is missing or not allowed, or a duration is invalid.
    pub fn repository(&self) -> Result<Repository, Problem> {
        let Some(url) = &self.config.git.url else {
            return Err(Problem::usage("no repository is configured")
                .with_code(Code::CONFIGURATION)
                .with_remedy(Fix::ConfigureRepository));
        };
        let mirror = match &self.config.git.mirror {
            Some(directory) => mirror_in(directory),
            None => default_mirror(url)?,
        };

        let mut options = GitOptions::new(url, mirror)?;
        let keys = &self.config.git;
        let limits = &self.config.limits;
        options.branch.clone_from(&self.config.git.branch);
        options.path = keys.path.joined();
        options.lacks_history = self.lacks_history;
        if let Some(stand_in) = &self.stand_in {
            options.borrowed_objects.clone_from(&stand_in.borrowed_objects);
        }
        options.borrowed_objects.extend(self.lent_objects.clone());
        options.is_temporary = self.lent_objects.is_some();
        options.check()?;
        options.retries = keys.retries;
        options.retry_pause = duration("git.retry_pause", &keys.retry_pause)?;

        // git must not inherit the variables that hold treekeeper's secrets.
        for place in self.config.secret_places() {
            if let SecretPlace::Env(name) = place {
                options.environment.withhold(name);
            }
        }
        options.environment.pass(&keys.environment);

        options.fetch_max = duration("limits.git_timeout", &limits.git_timeout)?;
        options.limits = ProcessLimits {
            wall_max: Some(options.fetch_max),
            memory_bytes_max: Some(limits.git_memory_bytes).filter(|bytes| *bytes > 0),
            file_bytes_max: Some(limits.repository_bytes),
            ..options.limits
        };
        Ok(Repository::new(options, self.read_limits()).decrypting(self.decrypters()?))
    }

    /// Returns the programs that decrypt files.
    ///
    /// # Errors
    /// Fails if a `[decrypt.NAME]` section cannot be used.
    pub fn decrypters(&self) -> Result<Decrypters, Problem> {
        access::decrypters(&self.config)
    }

    /// Reads the default branch of a local repository instead of the configured one, and `path` in it if that is given.
    pub fn replace_repository(&mut self, snapshot: &Snapshot, path: Option<String>) {
        self.lacks_history = snapshot.lacks_history;
        self.lent_objects = snapshot.lent_objects();
        let keys = &mut self.config.git;
        keys.url = Some(snapshot.repository().to_string_lossy().into_owned());
        keys.branch = Some("worktree".to_owned());
        keys.mirror = Some(snapshot.mirror());
        if let Some(path) = path {
            keys.path = PathKey::One(path);
        }
    }

    /// Keeps only the settings that concern a commit and its limits, for a review without a cluster. Unless the
    /// configuration says otherwise, the cluster is assumed to accept all `[[allow]]` entries.
    pub(crate) fn forget_cluster(&mut self) {
        let config = std::mem::take(&mut self.config);
        self.stage = None;
        self.config = Config {
            allow_from_git: if self.has_allow_from_git {
                config.allow_from_git
            } else {
                vec![AllowKind::Reindex, AllowKind::Prune, AllowKind::Delete]
            },
            overlay: config.overlay,
            mount: config.mount,
            git: config.git,
            roots: config.roots,
            delete: config.delete,
            ownership: config.ownership,
            secrets: config.secrets,
            limits: config.limits,
            ..Config::default()
        };
    }

    /// Returns the URL of the configured repository.
    pub fn git_url(&self) -> Option<&str> {
        self.config.git.url.as_deref()
    }

    /// Returns the name of the repository that a sync records; `None` if a clone supplies the URL.
    fn configured_repository(&self) -> Option<String> {
        if self.stand_in.is_some() {
            return None;
        }
        repository_name(self.git_url()?)
    }

    /// Returns the configured branch.
    pub(crate) fn git_branch(&self) -> Option<&str> {
        self.config.git.branch.as_deref()
    }

    /// Returns the size limits that are checked before tree files are read.
    pub fn read_limits(&self) -> ReadLimits {
        ReadLimits {
            file_bytes_max: self.config.limits.file_bytes as u64,
            total_bytes_max: self.config.limits.repository_bytes,
            ..ReadLimits::default()
        }
    }

    /// Returns the keys of `[serve]`, for its flags to override.
    pub fn serve_keys(&mut self) -> &mut ServeKeys {
        &mut self.config.serve
    }

    /// Returns the daemon's settings.
    ///
    /// # Errors
    /// Fails if a duration can't be used.
    pub fn serve(&self) -> Result<ServeSettings, Problem> {
        ServeSettings::of(&self.config.serve)
    }

    /// Returns the settings of single sign-on, if it is configured.
    ///
    /// # Errors
    /// Fails if keys or secrets cannot be used.
    pub fn oidc(&self) -> Result<Option<OidcSettings>, Problem> {
        self.config
            .serve
            .oidc
            .as_ref()
            .map(OidcSettings::read)
            .transpose()
    }

    /// Returns the files with tokens, secrets and certificates.
    pub fn credential_files(&self) -> Vec<PathBuf> {
        self.config.credential_files()
    }

    /// Returns whether this machine has an agent.
    pub fn has_agent(&self) -> bool {
        let agent = &self.config.agent;
        !(agent.deploy.is_empty() && agent.after.is_empty() && agent.file.is_empty())
    }

    /// Returns the settings of the agent. A configuration file of zc.zkdeployment's agent overrides some of them.
    ///
    /// # Errors
    /// Fails if there is no deploy command, or a value can't be used.
    pub fn agent(&self, original: Option<&Path>) -> Result<AgentSettings, Problem> {
        AgentSettings::of(
            &agent::keys_with(&self.config.agent, original)?,
            self.secret_names(),
        )
    }

    /// Returns the host name and run directory of the agent. A configuration file of zc.zkdeployment's agent overrides
    /// them.
    ///
    /// # Errors
    /// Fails if the host name is not a valid znode name, or the file can't be used.
    pub fn host(&self, original: Option<&Path>) -> Result<HostSettings, Problem> {
        HostSettings::of(&agent::keys_with(&self.config.agent, original)?)
    }

    /// Returns the cluster's name as it is shown to users and passed to other programs.
    pub fn cluster_name(&self) -> String {
        let name = self.section.as_ref().or(self.config.cluster.as_ref());
        printable(name.unwrap_or(&self.config.zookeeper)).into_owned()
    }

    /// Returns the recipients of notifications, with their secrets, which are read here.
    ///
    /// # Errors
    /// Fails if a secret can't be read, an address is invalid, or keys conflict.
    pub fn recipients(&self, repository: &Repository) -> Result<Vec<Recipient>, Problem> {
        notify::recipients(&self.config.notify, &self.config.commit_status, repository)
    }

    /// Reads the secrets that authenticate webhooks.
    ///
    /// # Errors
    /// Fails if a secret can't be read or is too short.
    pub fn webhook_secrets(&self) -> Result<Vec<String>, Problem> {
        serve::webhook_secrets(&self.config.webhook)
    }

    /// Returns the syncer for `actor` over `connection`; `lock_wait` overrides the configured one.
    ///
    /// # Errors
    /// Fails if the connection string, a duration or a glob is invalid.
    pub fn syncer(
        &self,
        connection: SessionOptions,
        lock_wait: Option<Duration>,
        actor: String,
    ) -> Result<Syncer, Problem> {
        Ok(Syncer {
            optional_hooks: hooks::after_sync(&self.config.after_sync, |it| !it.required)?,
            solr: self.solr()?,
            safeguards: Safeguards {
                list: safeguards::of(&self.config),
                actor: actor.clone(),
                repository: self.configured_repository(),
                is_work_tree: self.git_url().is_some_and(is_work_tree),
                clone: self.stand_in.as_ref().and_then(|it| it.recorded_name.clone()),
            },
            on_refusal: self.config.health.as_ref().and_then(|keys| keys.on_failure),
            is_in_stage: self.stage.is_some(),
            hook_environment: self.hook_environment(),
            policy: SyncPolicy::new(&self.config, self.rules(), lock_wait, &connection)?,
            memory: self.memory_of(&connection),
            connection,
            actor,
            order: None,
        })
    }

    /// Returns the record of a cluster's last seen generation, if a repository is configured.
    pub fn memory_of(&self, connection: &SessionOptions) -> Option<GenerationRecord> {
        let repository = self.repository().ok()?;
        Some(
            repository
                .memory_of(&connection.connect)
                .of_section(self.section.as_deref()),
        )
    }
}

/// Returns the limits of files and trees.
fn tree_limits(keys: &LimitKeys) -> (ParseLimits, LayerLimits) {
    let parse = ParseLimits {
        file_bytes: keys.file_bytes,
        line_bytes: keys.line_bytes,
        depth: keys.depth,
        path_bytes: keys.path_bytes,
        znodes: keys.znodes,
        node_data_bytes: keys.data_bytes_max(),
        child_names_bytes: keys.child_names_bytes,
        expanded_bytes: keys.expanded_bytes_max(),
        diagnostics: keys.diagnostics,
    };
    let layer = LayerLimits {
        znodes: keys.znodes,
        depth: keys.depth,
        path_bytes: keys.path_bytes,
        node_data_bytes: keys.data_bytes_max(),
        child_names_bytes: keys.child_names_bytes,
        repeated_file_bytes: keys.repeated_file_bytes,
        expanded_bytes: keys.expanded_bytes_max(),
    };
    (parse, layer)
}

/// Returns the ACL of new znodes.
fn new_acl(key: &AclKey) -> Result<NewAcl, Problem> {
    Ok(match key {
        AclKey::Word(AclWord::Inherit) => NewAcl::Inherit,
        AclKey::Word(AclWord::Open) => NewAcl::Open,
        AclKey::Word(AclWord::Creator) => NewAcl::creator(),
        AclKey::Entries(entries) => NewAcl::parse(entries).map_err(|wrong| {
            Problem::configuration(format!("acl in [auth] has {}", printable(&wrong))).with_hint(ACL_HINT)
        })?,
    })
}
