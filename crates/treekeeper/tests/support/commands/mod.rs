//! The fixtures of the command-line tests.

pub mod desk;
pub mod machine;
pub mod scene;
pub mod secured;
pub mod solr_mock;
