//! The commands: one file each, with its arguments and help.
//!
//! Commands never import each other; their shared code is one level up, in `cli`.

pub mod acl;
pub mod activity;
#[cfg(feature = "agent")]
pub mod agent;
pub mod apply;
pub mod approve;
pub mod audit;
pub mod blame;
pub mod capture;
mod collections;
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
pub mod reject;
pub mod resolve;
pub mod restore;
pub mod resume;
pub mod retry;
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
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;

/// The groups in which the program's help lists the commands.
pub const GROUPS: [(&str, &str); 7] = [
    ("Get started", "init demo doctor config explain"),
    (
        "Deploy",
        "plan sync apply approve promote reject retry collections",
    ),
    (
        "Inspect",
        "status fleet diff history hosts blame ls tree activity audit acl",
    ),
    ("Incidents", "stop pause resume rollback unpin restore lock"),
    ("Run as a service", "serve agent monitor token"),
    ("Files", "validate fmt capture export"),
    (
        "Low level",
        "get set import ln resolve parse dev-server completions man",
    ),
];

/// The commands; the arguments of each describe it.
#[derive(Debug, Subcommand)]
pub enum Command {
    Init(init::InitArgs),
    Sync(sync::SyncArgs),
    Plan(plan::PlanArgs),
    Apply(apply::ApplyArgs),
    Fleet(fleet::FleetArgs),
    Approve(approve::ApproveArgs),
    Promote(promote::PromoteArgs),
    Reject(reject::RejectArgs),
    Retry(retry::RetryArgs),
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
    Collections(collections::CollectionsArgs),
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

impl Command {
    /// Runs the command; `program` builds the definition of the whole command line.
    ///
    /// # Errors
    /// The errors of the command.
    pub fn run(self, global: &Global, program: fn() -> clap::Command) -> Result<Exit, Problem> {
        // `--path` names a directory of the repository, and is easily mistaken for a znode path.
        refuse_misplaced_path(global, &self)?;
        match self {
            Command::Init(options) => init::run(global, &options),
            Command::Acl(options) => acl::run(global, &options),
            Command::Collections(options) => collections::run(global, &options),
            Command::Ls(options) => ls::run(global, &options),
            Command::Sync(options) => sync::run(global, &options),
            Command::Plan(options) => plan::run(global, &options),
            Command::Apply(options) => apply::run(global, &options),
            Command::Fleet(options) => fleet::run(global, &options),
            Command::Approve(options) => approve::run(global, &options),
            Command::Promote(options) => promote::run(global, &options),
            Command::Reject(options) => reject::run(global, &options),
            Command::Retry(options) => retry::run(global, &options),
            Command::Blame(options) => blame::run(global, &options),
            Command::Status(options) => status::run(global, &options),
            Command::Diff(options) => diff::run(global, &options),
            Command::Capture(options) => capture::run(global, &options),
            #[cfg(feature = "serve")]
            Command::Serve(options) => serve::run(global, &options),
            Command::Hosts(options) => hosts::run(global, &options),
            Command::Audit(options) => audit::run(global, &options),
            Command::Activity(options) => activity::run(global, &options),
            Command::Token(options) => token::run(global, &options),
            #[cfg(feature = "agent")]
            Command::Agent(options) => agent::run(global, &options),
            Command::Monitor(options) => monitor::run(global, &options),
            Command::Stop(options) => stop::run(global, &options),
            Command::Resume(options) => resume::run(global, &options),
            Command::Pause(options) => pause::run(global, &options),
            Command::History(options) => history::run(global, &options),
            Command::Rollback(options) => rollback::run(global, &options),
            Command::Restore(options) => restore::run(global, &options),
            Command::Unpin(options) => unpin::run(global, &options),
            Command::Lock(options) => lock::run(global, &options),
            Command::Validate(options) => validate::run(global, &options),
            Command::Fmt(options) => fmt::run(global, &options),
            Command::Parse(options) => parse::run(global, &options),
            Command::Tree(options) => tree::run(global, &options),
            Command::Export(options) => export::run(global, &options),
            Command::Import(options) => import::run(global, &options),
            Command::Get(options) => get::run(global, &options),
            Command::Set(options) => set::run(global, &options),
            Command::Ln(options) => ln::run(global, &options),
            Command::Resolve(options) => resolve::run(global, &options),
            Command::Doctor(options) => doctor::run(global, &options),
            #[cfg(feature = "agent")]
            Command::Demo(options) => demo::run(global, &options),
            Command::DevServer(options) => dev_server::run(global, &options),
            Command::Explain(options) => explain::run(global, &options),
            Command::Config(options) => config::run(global, &options),
            Command::Completions(options) => completions::run(global, &options, program()),
            Command::Man(options) => man::run(global, &options, program()),
        }
    }
}

/// Refuses a znode path given as a repository directory, because the command would then work on a different znode.
fn refuse_misplaced_path(global: &Global, command: &Command) -> Result<(), Problem> {
    let is_znode = global.path.iter().any(|path| path.starts_with('/'));
    let hint = match command {
        Command::Import(_) if !global.path.is_empty() => "use `--at PATH` to choose the parent znode",
        Command::Acl(_)
        | Command::Ls(_)
        | Command::Tree(_)
        | Command::Export(_)
        | Command::Get(_)
        | Command::Resolve(_)
            if is_znode =>
        {
            "pass the znode path as an argument, without `--path`"
        }
        _ => return Ok(()),
    };
    let misplaced =
        Problem::usage("--path selects a directory of the repository, which this command does not read");
    Err(misplaced.with_hint(hint))
}
