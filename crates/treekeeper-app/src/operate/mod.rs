//! Reads and changes the cluster's own state: interventions, holds, hosts, the lock, verdicts and the audit log.

pub mod audit;
pub mod create;
pub mod harden;
pub(crate) mod hosts;
pub(crate) mod intervene;
pub(crate) mod lock;
pub(crate) mod pause;
pub mod retire;
pub mod status;

pub(crate) use treekeeper_controller::store::ledger;
