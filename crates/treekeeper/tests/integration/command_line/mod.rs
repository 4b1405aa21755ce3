//! The command line on a server and a real git: what it refuses, what it leaves alone, what it prints.
//!
//! Every text for users is compared completely; read a changed one as an operator at 3 a.m. would.

mod acls;
mod agents;
mod authoring;
mod each_command;
mod incidents;
mod other_writers;
mod plans;
mod program;
mod serving;
mod sources;
mod stages;
mod syncs;
mod verdicts;
