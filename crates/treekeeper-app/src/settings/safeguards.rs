//! Lists the safeguards of a machine configuration, which a cluster records.

use treekeeper_config::{AclKey, AclKeys, AclWord, Config, GateKey, HookKeys, HostsKeys};
use treekeeper_model::acl_rules::AclMode;
use treekeeper_model::safeguards::Safeguard;

/// Returns the safeguards of a configuration, in their order. The policy adds that of the drift mode.
pub(super) fn of(config: &Config) -> Vec<Safeguard> {
    let mut all = Vec::from_iter(config.health.iter().map(|keys| Safeguard::Health {
        has_check: keys.run.is_some() || keys.url.is_some(),
    }));
    all.extend(config.solr.is_some().then_some(Safeguard::Solr));
    all.extend(of_hosts(&config.hosts));

    all.extend(of_acl(&config.acl));
    if !matches!(config.auth.acl, AclKey::Word(AclWord::Inherit | AclWord::Open)) {
        all.push(Safeguard::AuthAcl);
    }

    let globs = |globs: &[String], safeguard: fn(String) -> Safeguard| {
        Vec::from_iter(globs.iter().cloned().map(safeguard))
    };
    all.extend(globs(&config.delete.protect, |glob| Safeguard::Protect { glob }));
    all.extend(globs(&config.ownership.ignore, |glob| Safeguard::Ignore { glob }));
    all.extend(globs(&config.ownership.create_only, |glob| {
        Safeguard::CreateOnly { glob }
    }));

    all.extend(config.before_sync.iter().map(of_before_sync));
    all.extend(config.after_sync.iter().map(|keys| Safeguard::AfterSync {
        paths: keys.paths.clone(),
        is_required: keys.required,
    }));

    all.sort();
    all.dedup();
    all
}

fn of_hosts(keys: &HostsKeys) -> impl Iterator<Item = Safeguard> {
    let all = [
        ("canary", !keys.canary.is_empty()),
        ("gate", keys.gate != GateKey::Live),
        ("min", keys.min > 0),
    ];
    let set = all.into_iter().filter(|(_, is_set)| *is_set);
    set.map(|(key, _)| Safeguard::Hosts { key: key.to_owned() })
}

fn of_acl(keys: &AclKeys) -> Option<Safeguard> {
    let AclKeys {
        mode,
        scope,
        principals,
        hardening,
    } = keys;
    let enforces = *mode == AclMode::Enforce;
    let is_set = enforces || !scope.is_empty() || !principals.is_empty() || hardening.is_some();
    is_set.then_some(Safeguard::Acl { enforces })
}

/// A command without `paths` matches every znode.
fn of_before_sync(keys: &HookKeys) -> Safeguard {
    let mut paths = keys.paths.clone();
    if paths.is_empty() {
        paths.push("/**".to_owned());
    }
    Safeguard::BeforeSync { paths }
}
