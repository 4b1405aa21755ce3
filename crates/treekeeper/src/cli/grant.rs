//! The common part of `approve` and `promote`: show the plans of a commit in a stage, then record the permission.

use clap::Args;
use treekeeper_core::action::{Action, GrantBody};
use treekeeper_core::model::printable;
use treekeeper_core::promotion::Grant;
use treekeeper_core::report::exit::Exit;
use treekeeper_core::report::fleet_plan::FleetPlan;

use super::global::Global;
use super::reply::print_ok;
use super::runtime::block_on;
use super::say;
use super::server::{Daemon, ServerArgs};
use super::stdout::{print_json, print_text};
use crate::app::Problem;
use crate::app::actor::actor;
use crate::app::promotion::grant::{GrantRequest, check_reason, commit_named, refusal, stage_named};
use crate::app::service::{SyncPreview, fleet};

/// The stage and the commit of an approval or a promotion.
#[derive(Debug, Args)]
pub struct GrantArgs {
    /// Name of the stage
    stage: String,

    /// Commit id, with at least 7 digits
    commit: String,

    /// Only show the plans
    #[arg(short, long)]
    dry_run: bool,

    #[command(flatten)]
    server: ServerArgs,
}

impl GrantArgs {
    /// Shows the plans, and approves or promotes the commit.
    ///
    /// # Errors
    /// An unknown stage or commit; a repository or a daemon that cannot be reached.
    pub fn run(&self, global: &Global, grant: Grant, reason: Option<&str>) -> Result<Exit, Problem> {
        check_reason(grant, reason)?;
        if let Some(daemon) = self.server.daemon(global)? {
            return self.remotely(&daemon, global, grant, reason);
        }
        let settings = global.fleet()?;
        let stage = stage_named(&settings.stages, &self.stage)?;
        // A promotion warns of failures in later stages too.
        let last = Some(stage).filter(|_| grant == Grant::Approve);
        let facts = block_on(async |cancel| fleet::survey(&settings, last, None, &cancel).await)?;
        let commit = commit_named(&facts, &self.commit)?;
        let planned = SyncPreview {
            revision: Some(commit.to_string()),
            ..SyncPreview::default()
        };
        let request = GrantRequest {
            grant,
            stage,
            commit,
            by: actor(),
            reason: reason.map(str::to_owned),
        };
        let judged = request.approval(&facts);
        if self.dry_run || (judged.is_ok() && !global.json) {
            let plan = block_on(async |cancel| fleet::plan(&settings, Some(stage), &planned, &cancel).await)?;
            if self.dry_run && judged.is_err() && global.json {
                return judged.map(|_| Exit::Done);
            }
            show(&plan, global)?;
        }
        if self.dry_run {
            say::warnings(request.warning(&facts).as_slice());
            return judged.map(|_| Exit::Done);
        }
        let members = facts
            .members
            .iter()
            .zip(&settings.clusters)
            .filter(|(member, _)| member.stage == Some(stage));
        let clusters = members
            .map(|(member, cluster)| (member.name.clone(), cluster.connection()))
            .collect();
        let entry = block_on(async |_| Ok(request.carry_out(&facts, clusters).await))?;
        let exit = entry.exit_code.map_or(Exit::Done, Exit::from_number);
        if global.json {
            print_json(&entry.reply())?;
        }
        if exit != Exit::Done || !global.quiet {
            say::lines(&entry.lines());
        }
        Ok(exit)
    }

    fn remotely(
        &self,
        daemon: &Daemon,
        global: &Global,
        grant: Grant,
        reason: Option<&str>,
    ) -> Result<Exit, Problem> {
        if self.dry_run || !global.json {
            let asked = [
                ("stage", &self.stage[..]),
                ("commit", &self.commit),
                ("grant", grant.into_str()),
            ];
            let mut plan: FleetPlan = daemon.report("fleet/plan", &asked)?;
            let refused = plan
                .refusal
                .take()
                .map(|why| refusal(printable(&why).into_owned()));
            if refused.is_none() || (self.dry_run && !global.json) {
                show(&plan, global)?;
            }
            if self.dry_run {
                return refused.map_or(Ok(Exit::Done), Err);
            }
        }
        let target = GrantBody {
            stage: self.stage.clone(),
            commit: self.commit.clone(),
        };
        let action = match grant {
            Grant::Approve => Action::Approve(target),
            Grant::Promote => Action::Promote(target),
        };
        daemon.run(action, reason.map(str::to_owned), true)
    }
}

fn show(plan: &FleetPlan, global: &Global) -> Result<(), Problem> {
    if global.json {
        print_ok(plan)
    } else {
        print_text(&plan.text())
    }
}
