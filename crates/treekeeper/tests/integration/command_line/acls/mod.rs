//! ACLs: denials, rules, audits and hardening.

pub(super) mod access;
pub(super) mod acl_audit;
pub(super) mod acl_rules;
mod closed_copies;
pub(super) mod hardening;
pub(super) mod hardening_changes;
pub(super) mod new_znodes;
