//! Agents and a Solr node for the command-line tests.

pub mod machine;
pub mod solr_mock;
