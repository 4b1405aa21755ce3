//! The commands: one file each, with its arguments and help.
//!
//! Commands never import each other; what they share is one level up, in files named after what they own.

pub mod acl;
pub mod activity;
#[cfg(feature = "agent")]
pub mod agent;
pub mod apply;
pub mod approve;
pub mod audit;
pub mod blame;
pub mod capture;
pub mod completions;
pub mod config;
#[cfg(feature = "agent")]
pub mod demo;
pub mod dev_server;
pub mod diff;
pub mod doctor;
pub mod explain;
pub mod export;
pub mod fleet;
pub mod fmt;
pub mod get;
pub mod history;
pub mod hosts;
pub mod import;
pub mod init;
pub mod ln;
pub mod lock;
pub mod ls;
pub mod man;
pub mod monitor;
pub mod parse;
pub mod pause;
pub mod plan;
pub mod promote;
pub mod resolve;
pub mod restore;
pub mod resume;
pub mod rollback;
#[cfg(feature = "serve")]
pub mod serve;
pub mod set;
pub mod status;
pub mod stop;
pub mod sync;
pub mod token;
pub mod tree;
pub mod unpin;
pub mod validate;

use clap::Subcommand;

/// The commands; the arguments of each describe it, and `help.rs` puts it in a group.
#[derive(Debug, Subcommand)]
pub enum Command {
    Init(init::InitArgs),
    Sync(sync::SyncArgs),
    Plan(plan::PlanArgs),
    Apply(apply::ApplyArgs),
    Fleet(fleet::FleetArgs),
    Approve(approve::ApproveArgs),
    Promote(promote::PromoteArgs),
    Blame(blame::BlameArgs),
    Status(status::StatusArgs),
    Diff(diff::DiffArgs),
    Capture(capture::CaptureArgs),
    #[cfg(feature = "serve")]
    Serve(serve::ServeArgs),
    Hosts(hosts::HostsArgs),
    Activity(activity::ActivityArgs),
    Audit(audit::AuditArgs),
    Token(token::TokenArgs),
    #[cfg(feature = "agent")]
    Agent(agent::AgentArgs),
    Monitor(monitor::MonitorArgs),
    Stop(stop::StopArgs),
    Resume(resume::ResumeArgs),
    Pause(pause::PauseArgs),
    History(history::HistoryArgs),
    Rollback(rollback::RollbackArgs),
    Restore(restore::RestoreArgs),
    Unpin(unpin::UnpinArgs),
    Lock(lock::LockArgs),
    Validate(validate::ValidateArgs),
    Fmt(fmt::FmtArgs),
    Parse(parse::ParseArgs),
    Ls(ls::ListArgs),
    Acl(acl::AclArgs),
    Tree(tree::TreeArgs),
    Export(export::ExportArgs),
    Import(import::ImportArgs),
    Get(get::GetArgs),
    Set(set::SetArgs),
    Ln(ln::LinkArgs),
    Resolve(resolve::ResolveArgs),
    Doctor(doctor::DoctorArgs),
    #[cfg(feature = "agent")]
    Demo(demo::DemoArgs),
    DevServer(dev_server::DevServerArgs),
    Explain(explain::ExplainArgs),
    Config(config::ConfigArgs),
    Completions(completions::CompletionsArgs),
    Man(man::ManArgs),
}
