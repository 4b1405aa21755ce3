//! The tree that a commit defines, with its ACL rules and its digest.

pub mod acl_rules;
pub(super) mod allowance;
pub(super) mod desired;
pub(super) mod file_finding;
pub(super) mod tree_digest;
