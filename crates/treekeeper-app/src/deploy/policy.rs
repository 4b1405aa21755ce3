//! The configured rules for syncs and edits.

use std::sync::Arc;
use std::time::Duration;

use treekeeper_config::duration::duration;
use treekeeper_config::{Config, HistoryKey, LimitKeys, OwnershipKeys};
use treekeeper_controller::admission::{Clearance, SyncRequest};
use treekeeper_engine as engine;
use treekeeper_model::acl::Acl;
use treekeeper_model::acl_rules::AclPolicy;
use treekeeper_model::backup::BACKUP_BYTES_MAX;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::protect::Glob;
use treekeeper_model::safeguards::Safeguard;
use treekeeper_model::{
    AllowKind, Bump, Intent, OnDrift, Ownership, OwnershipRule, Problem, Reason, RuleSource, Share,
    ZnodePath, printable,
};
use treekeeper_plan::{BatchLimits, DeleteBudget, WireSizes};
use treekeeper_session::{self as zk, SessionOptions};
use treekeeper_sources::Rules;
use treekeeper_sync::action::Reviewed;
use treekeeper_sync::action::{Overrides, managed_root};
use treekeeper_sync::gate::{HostRules, Policy};
use treekeeper_sync::operation::{BackupRules, CommitChoice, Context, FollowUpRules, Hook, SyncOptions};

use super::access::acl_policy;
use super::hooks;
use crate::operate::hosts::host_rules;

/// The rules for every sync and edit of this process.
#[derive(Clone, Debug)]
pub struct SyncPolicy {
    pub lock: LockStyle,
    pub lock_wait: Duration,
    /// The reason of the action that is being run, with secrets masked.
    pub reason: Option<Reason>,
    /// The preview that this action is bound to.
    pub reviewed: Option<Reviewed>,
    pub rules: Rules,
    /// Which commits change the version in `/hosts`.
    pub bump: Bump,
    delete_budget: DeleteBudget,
    allowed_roots: Vec<ZnodePath>,
    protect: Vec<Glob>,
    batch_limits: BatchLimits,
    /// The overrides that the configuration gives to every sync.
    overrides: Overrides,
    allow_from_git: Vec<AllowKind>,
    repair: bool,
    pub hosts: HostRules,
    on_drift: Option<OnDrift>,
    backup: BackupRules,
    before_sync: Vec<Hook>,
    /// The steps that are required after a write.
    pub follow_ups: FollowUpRules,
    acl: Arc<AclPolicy>,
}

impl SyncPolicy {
    /// Returns the policy from the configuration.
    ///
    /// # Errors
    /// Fails if the connection string, a duration, a glob or a path is invalid.
    pub(crate) fn new(
        config: &Config,
        rules: Rules,
        lock_wait: Option<Duration>,
        connection: &SessionOptions,
    ) -> Result<SyncPolicy, Problem> {
        let lock_wait = lock_wait.map_or_else(|| duration("lock_wait", &config.lock_wait), Ok)?;

        // The chroot and the ACL are part of the requests, so they count toward a transaction's size.
        let (_, chroot) = zk::split(&connection.connect)?;
        let acl = connection.new_acl.fixed().unwrap_or_else(Acl::open);
        let acl = acl
            .0
            .iter()
            .map(|entry| (entry.scheme.as_str(), entry.id.as_str()));
        let wire = WireSizes {
            chroot_bytes: chroot.len(),
            acl_bytes: WireSizes::acl_bytes(acl),
        };

        if config.repair && config.on_drift.is_some_and(|mode| mode != OnDrift::Overwrite) {
            let message = "`repair = true` overwrites drift, so `on_drift` must be \"overwrite\"";
            return Err(Problem::configuration(message));
        }

        Ok(SyncPolicy {
            lock: config.lock,
            lock_wait,
            rules,
            reason: None,
            reviewed: None,
            bump: config.bump,
            delete_budget: DeleteBudget {
                znodes_max: config.delete.znodes_max,
                percent_max: config.delete.percent_max,
            },
            allowed_roots: roots("allow in [roots]", &config.roots.allow)?,
            protect: engine::globs(&config.delete.protect).map_err(|message| {
                Problem::configuration(format!("the machine configuration: {}", printable(&message)))
            })?,
            batch_limits: batch_limits(&config.limits, wire),
            overrides: Overrides {
                take_over: roots("take_over in [delete]", &config.delete.take_over)?,
                allow_rewind: config.git.history == HistoryKey::Any,
                prune_roots: config.delete.prune_roots,
                ..Overrides::default()
            },
            allow_from_git: config.allow_from_git.clone(),
            repair: config.repair,
            hosts: host_rules(&config.hosts)?,
            on_drift: config.on_drift,
            backup: BackupRules {
                bytes_max: match config.backup.bytes_max {
                    // The default grows with the server's request limit, so that the largest znode fits.
                    BACKUP_BYTES_MAX => BACKUP_BYTES_MAX.max(2 * connection.jute_maxbuffer),
                    configured => configured,
                },
            },
            before_sync: hooks::before_sync(&config.before_sync)?,
            follow_ups: FollowUpRules {
                reloads_solr: config.solr.is_some(),
                hooks: super::hooks::after_sync(&config.after_sync, |it| it.required)?,
            },
            acl: Arc::new(acl_policy(&config.acl, &connection.new_acl)?),
        })
    }

    /// Adapts the policy to a daemon; `requested` overrides the configuration.
    pub fn for_daemon(&mut self, requested: Option<OnDrift>) {
        self.repair = self.repairs(requested);
        self.on_drift = requested.or(self.on_drift);
    }

    /// Makes edits and restores overwrite data without a backup.
    pub(crate) fn decline_backups(&mut self) {
        self.overrides.no_backup = true;
    }

    /// Returns whether every sync is a repair: `repair` is configured, and no flag selects another drift mode than
    /// overwriting.
    fn repairs(&self, requested: Option<OnDrift>) -> bool {
        self.repair && requested.is_none_or(|requested| requested == OnDrift::Overwrite)
    }

    /// Returns the drift mode of a sync, given the mode that the repository file sets.
    pub fn on_drift(&self, request: &SyncRequest, repository: OnDrift) -> OnDrift {
        self.chosen_on_drift(request).unwrap_or(repository)
    }

    /// Returns the mode that a flag or the machine configuration sets.
    fn chosen_on_drift(&self, request: &SyncRequest) -> Option<OnDrift> {
        let repairs = request.intent == Intent::Repair || (request.intent == Intent::Deploy && self.repair);
        let configured = if repairs {
            Some(OnDrift::Overwrite)
        } else {
            self.on_drift
        };
        request.overrides.on_drift.or(configured)
    }

    /// Returns the safeguard of the configured drift mode, if that is stricter than the default.
    pub(super) fn drift_safeguard(&self) -> Option<Safeguard> {
        let mode = self.on_drift?;
        matches!(mode, OnDrift::Refuse | OnDrift::NeverOverwrite).then_some(Safeguard::OnDrift { mode })
    }

    /// Returns the requested overrides together with the configured ones.
    pub(crate) fn with_configured(&self, requested: &Overrides) -> Overrides {
        self.overrides.union(requested)
    }

    /// Returns the identity and limits of one operation by `actor`.
    pub fn context(&self, actor: &str) -> Context {
        Context {
            sync_id: uuid::Uuid::new_v4().simple().to_string(),
            actor: actor.to_owned(),
            lock_wait: self.lock_wait,
            delete_budget: self.delete_budget,
            protect: self.protect.clone(),
            secrets: self.rules.secret_names.clone(),
            hosts: self.hosts.clone(),
            backup: self.backup,
            before_sync: self.before_sync.clone(),
            follow_ups: self.follow_ups.clone(),
            acl: Arc::clone(&self.acl),
            batch_limits: self.batch_limits.clone(),
        }
    }

    /// Returns the options of a sync, from a request and this policy. The repository's settings are added later.
    pub fn options(&self, request: &SyncRequest, clearance: &Clearance) -> SyncOptions {
        let intent = match request.intent {
            Intent::Deploy if self.repairs(request.overrides.on_drift) => Intent::Repair,
            intent => intent,
        };
        SyncOptions {
            mode: request.mode,
            policy: Policy {
                intent,
                overrides: self.with_configured(&clearance.overrides),
                lock: self.lock,
            },
            wanted: match clearance.revision {
                Some(_) => CommitChoice::Named,
                None => CommitChoice::Newest,
            },
            reason: self.reason.clone(),
            // The automatic rollback that may follow an action has no preview.
            reviewed: if clearance.gates.undoes.is_some() || clearance.gates.is_reviewed {
                None
            } else {
                self.reviewed.clone()
            },
            bump: self.bump,
            within: None,
            reverts: None,
            on_drift: self.chosen_on_drift(request),
            refuses_conflicts: false,
            held: clearance.held.clone(),
            // The configured key would make every poll read the tree for as long as an orphan is in use.
            prunes_deployed: request.overrides.prune_roots && intent != Intent::Repair,
            is_comparison: false,
            allow_from_git: self.allow_from_git.clone(),
            allowed_roots: self.allowed_roots.clone(),
            // The caller fills in these three from the repository and this machine's record of earlier syncs.
            path: String::new(),
            was_synced: false,
            lacks_history: false,
            admission: clearance.gates.clone(),
            rules: self.rules.clone(),
        }
    }

    /// Returns the policy of an edit, which may delete `allow_delete` znodes in any case.
    pub(crate) fn of_edit(&self, allow_delete: Option<usize>) -> Policy {
        Policy {
            overrides: Overrides {
                allow_delete,
                no_backup: self.overrides.no_backup,
                ..Overrides::default()
            },
            lock: self.lock,
            ..Policy::default()
        }
    }
}

/// Returns the rules of `[ownership]` in the configuration.
///
/// # Errors
/// Fails if a glob is invalid, or there are too many.
pub(crate) fn ownership(keys: &OwnershipKeys) -> Result<Ownership, Problem> {
    let lists = [
        (&keys.ignore, Share::Ignore),
        (&keys.create_only, Share::CreateOnly),
    ];
    let rules = lists.into_iter().flat_map(|(list, share)| {
        list.iter()
            .map(move |text| OwnershipRule::parse(text, share, RuleSource::Configuration))
    });
    let rules =
        Ownership::check_size(keys.ignore.len() + keys.create_only.len()).and_then(|()| rules.collect());
    rules.map(Ownership::new).map_err(|message| {
        Problem::configuration(format!("the machine configuration: {}", printable(&message)))
    })
}

/// Returns the managed roots that a key of the configuration lists.
fn roots(key: &str, roots: &[String]) -> Result<Vec<ZnodePath>, Problem> {
    let root = |text: &String| {
        managed_root(text)
            .map_err(|problem| Problem::configuration(format!("the machine configuration: {key}: {problem}")))
    };
    roots.iter().map(root).collect()
}

fn batch_limits(keys: &LimitKeys, wire: WireSizes) -> BatchLimits {
    let transaction_bytes_max = keys.transaction_bytes.min(keys.jute_maxbuffer);
    BatchLimits {
        request_bytes_max: keys.jute_maxbuffer,
        transaction_bytes_max,
        transaction_operations_max: keys.transaction_operations,
        // A batch is a transaction too.
        batch_bytes_max: keys.batch_bytes.min(transaction_bytes_max),
        batch_operations_max: keys.transaction_operations,
        wire,
        ..BatchLimits::default()
    }
}
