//! The top of treekeeper's pure core: admission, promotion, the status, the reports and the daemon's logic.
//!
//! Nothing in the core reads a clock, a file, an environment variable or a socket; `now` and everything observed are
//! arguments. The shell does all input and output.
//!
//! Start with `sync` in `controller/deploy.rs`, which takes a commit from its trigger to its verdict, and asks
//! [`admission`] for its target and gates. [`status`] decides a cluster's conditions and next steps, and [`report`]
//! renders them.

pub mod admission;
pub mod controller;
pub mod znode_path;
