//! Reads and changes the cluster's own state: interventions, holds, hosts, the lock, verdicts and the audit log.

pub mod audit;
pub mod create;
pub mod harden;
pub mod hosts;
pub mod intervene;
pub mod lock;
pub mod pause;
pub mod retire;
pub mod status;

pub use treekeeper_controller::store::ledger;
