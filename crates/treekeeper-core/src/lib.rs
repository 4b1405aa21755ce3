//! The pure core of treekeeper: it evaluates tree files, builds a commit's desired tree, plans the changes, and decides
//! whether they may be applied now.
//!
//! Nothing in the core reads a clock, a file, an environment variable or a socket; `now` and everything observed are
//! arguments. The shell does all input and output. This crate has the top layers, and re-exports the modules of the three
//! crates below it.

// The paths of earlier releases, which `tidy` forbids in this workspace.
#[doc(hidden)]
pub use treekeeper_model::{self as model, code};
#[doc(hidden)]
pub use treekeeper_sources::{capture, document, expression, layer, treefile};
#[doc(hidden)]
pub use treekeeper_sync::{
    access, action, convergence, exchange, gate, intervention, operation, plan, reconciler, snapshot, solr,
};

pub mod admission;
pub mod adoption;
pub mod controller;
pub mod explain;
pub mod notification;
pub mod observation;
pub mod outcome;
pub mod problem;
pub mod promotion;
pub mod report;
pub mod status;
pub mod znode_path;
