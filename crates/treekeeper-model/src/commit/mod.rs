//! A commit: its branch, its files, and the tree that it defines, with its ACL rules and its digest.

pub mod acl_rules;
pub(super) mod allowance;
pub(super) mod branch;
pub(super) mod desired;
pub(super) mod file_finding;
pub(super) mod source_file;
pub(super) mod tree_digest;
