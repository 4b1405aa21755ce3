//! The program itself: help, output, configuration and the demo.

pub(super) mod chart_schema;
pub(super) mod config_show;
pub(super) mod demo;
pub(super) mod demo_story;
pub(super) mod dev_server;
pub(super) mod documents;
mod endless_input;
pub(super) mod escapes;
pub(super) mod escapes_git;
pub(super) mod explain;
pub(super) mod explain_list;
pub(super) mod help;
pub(super) mod json;
pub(super) mod man;
pub(super) mod output;
pub(super) mod process;
pub(super) mod reference;
pub(super) mod secrets;
