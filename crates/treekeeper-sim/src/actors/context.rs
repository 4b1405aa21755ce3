//! The machine configurations of the simulated treekeepers.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use treekeeper_model::acl::Identity;
use treekeeper_model::acl_rules::{AclMode, AclPolicy};
use treekeeper_model::protect::Glob;
use treekeeper_model::safeguards::{Safeguard, Safeguards};
use treekeeper_plan::{BatchLimits, DeleteBudget};
use treekeeper_secrets::SecretNames;
use treekeeper_sync::gate::{Expected, HostRules};
use treekeeper_sync::operation::{BackupRules, Context, FollowUpRules, Hook};

use super::{Scene, Setting};
use crate::commit::READERS;
use crate::sabotage::Bug;

/// The configuration of the machine that runs an operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Configuration {
    /// It has all settings of the scene.
    #[default]
    Full,
    /// It has no `[health]`, `[solr]`, `[hosts]`, `[acl]`, stage or command.
    OnlyUrl,
}

/// Returns the safeguards of the full configuration.
pub fn safeguards(setting: &Setting, has_probe: bool) -> Safeguards {
    let mut list = Vec::new();
    if has_probe {
        list.push(Safeguard::Health { has_check: true });
    }
    if setting.reloads {
        list.push(Safeguard::Solr);
        list.push(Safeguard::AfterSync {
            paths: reload().globs(),
            is_required: true,
        });
    }
    if setting.hosts.expected != Expected::Live {
        let key = "gate".to_owned();
        list.push(Safeguard::Hosts { key });
    }
    if setting.data.has_acl_rules {
        list.push(Safeguard::Acl { enforces: true });
    }

    list.sort();
    Safeguards {
        list,
        actor: "daemon".to_owned(),
        ..Safeguards::default()
    }
}

/// Returns the context of one operation on a machine with this configuration.
pub(super) fn context_of(scene: &Rc<Scene>, configuration: Configuration) -> Context {
    let full = context(scene);
    match configuration {
        Configuration::Full => full,
        Configuration::OnlyUrl => Context {
            follow_ups: FollowUpRules::default(),
            acl: Arc::default(),
            hosts: HostRules::default(),
            ..full
        },
    }
}

/// Returns the identity and limits of one operation.
pub(super) fn context(scene: &Rc<Scene>) -> Context {
    let setting = &scene.setting;
    // The deliberate bug: half of what is sent is counted.
    let off = if setting.bug == Some(Bug::SizesHalved) {
        2
    } else {
        1
    };
    let transaction_bytes_max = setting.transaction_bytes_max * off;
    Context {
        sync_id: scene.world.draw(|random| random.hexadecimal(32)),
        actor: "somebody@somewhere".to_owned(),
        lock_wait: Duration::ZERO,
        delete_budget: DeleteBudget {
            znodes_max: match setting.bug {
                Some(Bug::BudgetForgotten) => usize::MAX,
                _ => setting.deletes_max,
            },
            percent_max: 30,
        },
        protect: if scene.is_unprotected.get() {
            Vec::new()
        } else {
            setting.protect.clone()
        },
        secrets: SecretNames::default(),
        backup: BackupRules {
            bytes_max: if setting.data.is_store_small { 600 } else { 1 << 24 },
        },
        before_sync: Vec::new(),
        follow_ups: FollowUpRules {
            reloads_solr: setting.reloads,
            hooks: Vec::from_iter(setting.reloads.then(reload)),
        },
        acl: Arc::new(setting.data.has_acl_rules.then(acl_policy).unwrap_or_default()),
        hosts: if scene.are_hosts_over.get() {
            HostRules::default()
        } else {
            setting.hosts.clone()
        },
        batch_limits: BatchLimits {
            transaction_bytes_max,
            transaction_operations_max: setting.operations_max,
            batch_bytes_max: transaction_bytes_max,
            batch_operations_max: setting.operations_max,
            request_bytes_max: setting.request_bytes_max * off,
            ..BatchLimits::default()
        },
    }
}

fn reload() -> Hook {
    Hook {
        paths: Glob::parse("/app/*").into_iter().collect(),
        run: vec!["reload".to_owned()],
        timeout: Duration::MAX,
    }
}

fn acl_policy() -> AclPolicy {
    let named = READERS
        .into_iter()
        .map(|it| (it, it))
        .chain([("self", "127.0.0.1")]);
    AclPolicy {
        hardening: None,
        mode: AclMode::Enforce,
        scope: Glob::parse("/app/**").into_iter().collect(),
        principals: named
            .map(|(name, address)| (name.to_owned(), vec![Identity::new("ip", address)]))
            .collect(),
        default: None,
    }
}
