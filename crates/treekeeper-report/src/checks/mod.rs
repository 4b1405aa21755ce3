//! The reports of the commands that check files, ACLs and servers, and of `capture`.

pub mod acl_rules;
pub mod capture;
pub mod collections;
pub mod diagnostics;
pub mod enforcement;
pub mod exposure;
pub mod files;
pub mod findings;
pub mod hardening;
pub mod sarif;
