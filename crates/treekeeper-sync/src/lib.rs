//! The part of treekeeper's pure core that changes one cluster: plans, gates, operations and their ZooKeeper messages.

pub mod access;
pub mod action;
pub mod convergence;
pub mod exchange;
pub mod gate;
pub mod intervention;
pub mod operation;
pub mod plan;
pub mod reconciler;
pub mod remedies;
pub mod snapshot;
pub mod solr;
