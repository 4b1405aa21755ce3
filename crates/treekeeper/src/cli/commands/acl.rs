//! `acl audit` and `acl harden`: the exposure of the live tree, and the ACLs of treekeeper's own znodes.

use clap::{Args, Subcommand};
use treekeeper_app::actor::actor;
use treekeeper_app::inspect::Subtree;
use treekeeper_app::operate::harden::{Hardener, failure};
use treekeeper_controller::znode_path::live_path;
use treekeeper_model::Problem;
use treekeeper_report::Line;
use treekeeper_session::short_lived::{on_session, on_writing_session};
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::runtime::block_on;
use crate::cli::stdout::print_folded;
use crate::cli::{reply, say};

/// Find open znodes and exposed secrets, or harden the cluster
#[derive(Debug, Args)]
pub struct AclArgs {
    /// The subcommand
    #[command(subcommand)]
    command: AclCommand,
}

/// The commands of `acl`.
#[derive(Debug, Subcommand)]
enum AclCommand {
    /// Report the znodes and secrets exposed to anonymous clients
    ///
    /// This command lists znodes that anyone can write or delete, secrets that anyone can read, and znodes
    /// that it could not read. It exits with 2 if it finds any. It needs no repository and writes nothing.
    Audit {
        /// Root of the subtree to check
        // The global `--path` already has the id `path`.
        #[arg(id = "znode", value_name = "PATH", default_value = "/")]
        path: String,
    },
    /// Show or apply the ACLs of treekeeper's own znodes, the hosts znode and the locks
    ///
    /// The section [acl.hardening] of the machine configuration names the syncers, agents and readers.
    /// Without --apply, this command writes nothing, and exits with 2 if an ACL differs. It gives advice on
    /// the ACL of `/`, but never changes that ACL.
    Harden {
        /// Set the ACLs; znodes that are created later inherit them
        #[arg(long)]
        apply: bool,
    },
}

/// Runs the subcommand.
pub fn run(global: &Global, options: &AclArgs) -> Result<Exit, Problem> {
    match &options.command {
        AclCommand::Audit { path } => audit(global, path),
        AclCommand::Harden { apply } => harden(global, *apply),
    }
}

/// Compares the live ACLs with `[acl.hardening]`, and with `apply` sets them.
fn harden(global: &Global, apply: bool) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let hardening = settings.hardening()?.ok_or_else(|| {
        Problem::configuration("the machine configuration has no [acl.hardening]").with_hint(
            "add the section; an empty one is enough without agents or readers, and admits only the identity \
             in [auth]",
        )
    })?;
    let connection = settings.connection()?;
    let lock = settings.lock();

    let report = if apply {
        block_on(on_writing_session(&connection, async |session| {
            let hardener = Hardener::new(session, hardening, lock).await?;
            Ok(hardener
                .with_enforcement(hardener.apply(&actor()).await?, &connection)
                .await?)
        }))?
    } else {
        block_on(on_session(&connection, async |session| {
            let hardener = Hardener::new(session, hardening, lock).await?;
            Ok(hardener
                .with_enforcement(hardener.compare().await?, &connection)
                .await?)
        }))?
    };

    if !(global.json || global.quiet && report.is_hardened()) {
        print_folded(&report.text())?;
    }
    let mut lines: Vec<Line> = report.advice.iter().cloned().map(Line::warning).collect();
    if !apply && !report.is_hardened() {
        lines.push(Line::hint("`treekeeper acl harden --apply` sets these ACLs"));
    }
    if report.changed.is_some_and(|changed| changed > 0) && !global.quiet {
        let hint = "if an [[acl.rule]] refers to a changed principal, `treekeeper plan` shows how to apply \
                    the change";
        lines.push(Line::hint(hint));
    }
    if !global.json {
        say::lines(&lines);
    }

    // Differences that remain after `--apply` are an error.
    if let Some(problem) = failure(&report) {
        return Err(problem);
    }
    if global.json {
        reply::print_ok(&report)?;
    }
    Ok(if report.is_hardened() {
        Exit::Done
    } else {
        Exit::Differences
    })
}

fn audit(global: &Global, path: &str) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let path = live_path(path)?;
    let connection = settings.connection()?;
    let exposure = block_on(on_session(&connection, async |session| {
        let subtree = Subtree::read_with_acls(session, &path).await?;
        subtree
            .exposure(session, &connection, settings.secret_names())
            .await
    }))?;
    reply::print_either(global, &exposure, &exposure.text())?;
    Ok(if exposure.is_clean() {
        Exit::Done
    } else {
        Exit::Differences
    })
}
