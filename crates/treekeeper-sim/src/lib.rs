//! Test only: a seeded simulator of syncers, rivals, agents and faults on memkeeper's database.
//!
//! [`run`] runs one seed: the same seed is always the same run. [`checker`] checks what happens; it shares no
//! code with the planner, the gates or the parser.
//!
//! Start with `scenario.rs`, which turns a seed into a world and its actors.

pub mod acl_phase;
pub mod actors;
pub mod checker;
pub mod commit;
mod counts;
pub mod driver;
mod ending;
pub mod generate;
pub mod git;
mod many_hosts;
mod pipeline;
pub mod planted;
pub mod print;
pub mod process;
pub mod programme;
pub mod protocol;
pub mod random;
pub mod repository;
pub mod sabotage;
mod saboteur;
pub mod scenario;
mod solr;
#[path = "../../treekeeper-sync/src/operation/stepper/mod.rs"]
pub mod stepper;
mod time;
mod translate;
pub mod watch_model;
pub mod world;

pub use counts::{Counts, Violation};
pub use scenario::{Options, digest, run};

/// A seed allocates small values all the time: with the C library's allocator that is a quarter of its time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
