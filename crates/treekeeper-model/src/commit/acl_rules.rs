//! ACLs as desired state: the repository's rules name principals, which the machine configuration maps to identities.
//!
//! `plan::acls` matches the rules against znodes and plans the resulting changes.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::acl::{ALL, Acl, Identity};
use crate::hardening::Hardening;
use crate::protect::Glob;

/// The built-in principal for every client.
pub const ANYONE: &str = "anyone";
/// The built-in principal for treekeeper.
pub const SELF: &str = "self";

/// An `[[acl.rule]]`; if several rules match a znode, the last one wins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclRule {
    pub paths: Vec<Glob>,
    /// The permissions of each principal.
    pub grant: BTreeMap<String, i32>,
}

/// How to handle an existing ACL that differs from its rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum AclMode {
    /// The difference is reported.
    #[default]
    Report,
    /// The ACL is changed.
    Enforce,
}

/// The ACL settings of the machine configuration.
#[derive(Clone, Debug, Default)]
pub struct AclPolicy {
    pub mode: AclMode,
    /// The paths where rules may apply to znodes that the commit does not define, and may grant `anyone` more.
    pub scope: Vec<Glob>,
    pub principals: BTreeMap<String, Vec<Identity>>,
    /// The ACL of a new znode without a rule; `None` means the parent's ACL.
    pub default: Option<Acl>,
    pub hardening: Option<Hardening>,
}

impl AclPolicy {
    /// Returns the configured identities of `self` and of the syncers.
    pub fn syncers(&self) -> impl Iterator<Item = &Identity> {
        let hardened = self.hardening.iter().flat_map(|it| &it.syncers);
        self.principals.get(SELF).into_iter().flatten().chain(hardened)
    }

    /// Returns an ACL with all permissions for the syncers added.
    pub fn with_syncers(&self, acl: &Acl) -> Acl {
        let syncers = self.syncers().map(|identity| (identity.clone(), ALL));
        Acl::of_grants(acl.grants().chain(syncers))
    }
}

impl AclRule {
    /// Resolves the rule to an ACL, with `own` as the identities of `self`, and a placeholder for each principal that
    /// the machine configuration does not define.
    pub fn resolved(&self, policy: &AclPolicy, own: &[Identity]) -> Acl {
        let mut grants = Vec::new();
        for (name, permissions) in &self.grant {
            let identities = match name.as_str() {
                ANYONE => vec![Identity::anyone()],
                SELF => own.to_vec(),
                other => match policy.principals.get(other) {
                    Some(identities) => identities.clone(),
                    None => vec![Identity::undefined(other)],
                },
            };
            grants.extend(identities.into_iter().map(|identity| (identity, *permissions)));
        }
        Acl::of_grants(grants)
    }
}
