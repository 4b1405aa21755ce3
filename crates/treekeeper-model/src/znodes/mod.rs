//! Znodes and trees: paths, ACLs, links, and the rules that cover subtrees.

pub mod acl;
pub mod dubbo;
pub(super) mod encrypted;
pub mod links;
pub(super) mod live;
pub(super) mod mount;
pub(super) mod ownership;
pub(super) mod path;
pub mod protect;
pub mod sequential;
pub(super) mod shared_json;
pub mod spring;
pub(super) mod subtrees;
pub(super) mod tree;
