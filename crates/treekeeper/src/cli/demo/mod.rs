//! The parts of the demo: its story, its environment, its hosts, and its display.

#[cfg(feature = "serve")]
pub mod dashboard;
pub mod fleet;
pub mod follower;
pub mod hosts;
pub mod screen;
pub mod stage;
pub mod story;
