//! `--stage` and `--all`: one action on several clusters.

use clap::Args;
use treekeeper_app::promotion::grant::optional_stage;
use treekeeper_app::service::{Query, check_action, own_request, several};
use treekeeper_model::Problem;
use treekeeper_model::problem::Kind;
use treekeeper_report::Line;
use treekeeper_report::fleet::FleetReport;
use treekeeper_report::fleet_action::FleetActionReport;
use treekeeper_report::hint::Scope;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use super::action::ActionArgs;
use super::client::show;
use super::global::Global;
use super::hints;
use super::in_clone::Clusters;
use super::runtime::block_on;
use super::say;
use super::server::ServerArgs;
use super::stdout::{print_folded, print_reply, print_text};

/// The options of an action that can run on one cluster, a stage or all clusters.
#[derive(Clone, Debug, Args)]
pub struct FleetActionArgs {
    /// Act on every cluster of this stage, in parallel
    #[arg(long, value_name = "NAME", conflicts_with = "all")]
    stage: Option<String>,
    /// Act on every cluster, in parallel
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    pub action: ActionArgs,
    #[command(flatten)]
    pub server: ServerArgs,
}

impl FleetActionArgs {
    /// Runs an action on the selected clusters, prints the outcome, and returns the exit code.
    ///
    /// # Errors
    /// An unknown stage; a daemon that does not answer; for one cluster, the errors of the action.
    pub fn run(&self, global: &Global, action: Action) -> Result<Exit, Problem> {
        // Without `--stage` or `--all`, this is an ordinary action on one cluster.
        if !self.is_set(global)? {
            return self.action.run(global, &self.server, action).map_err(|problem| {
                let is_ambiguous = || {
                    global.cluster().is_none() && global.fleet().is_ok_and(|fleet| fleet.members().len() > 1)
                };
                if problem.kind == Kind::Usage && is_ambiguous() {
                    problem
                        .with_hint("use `--stage NAME` to select a stage, or `--all` to select every cluster")
                } else {
                    problem
                }
            });
        }

        // Refuse invalid arguments once, before any cluster is contacted.
        check_action(&action)?;
        let stage = self.stage.as_deref();
        let waits = self.action.waits(&self.server)?;
        let request = own_request(action, self.action.why.reason.as_deref());

        let report = match self.server.daemon(global)? {
            Some(daemon) => block_on(async |cancel| {
                let submitted =
                    cancel.run_until_cancelled(daemon.remote.submit_to_several(&request, stage, waits));
                submitted
                    .await
                    .unwrap_or_else(|| Err(Problem::unknown("interrupted; the action may still run")))
            })?,
            None => {
                let settings = global.fleet()?;
                let stage = optional_stage(&settings.stages, stage)?;
                block_on(async |cancel| several::run(&settings, stage, request, &cancel).await)?
            }
        };
        print(global, &report)
    }

    /// Prints the answer of each selected cluster to a query, and returns the first exit code that is not 0.
    ///
    /// # Errors
    /// An unknown stage; a daemon that does not answer; for one cluster, the errors of the query.
    pub fn show(&self, global: &Global, query: &Query) -> Result<Exit, Problem> {
        if !self.is_set(global)? {
            return show(global, &self.server, query, global.view());
        }
        if global.json {
            return Err(Problem::usage("with --json, a dry run supports only one cluster")
                .with_hint("pass --cluster NAME"));
        }

        let names = self.names(global)?;
        let mut exit = Exit::Done;
        for name in &names {
            print_text(&format!("{}:\n", treekeeper_model::printable(name)))?;
            let one = Global {
                // If `--all` finds a single cluster, that is the default one and needs no name.
                cluster: if names.len() > 1 || self.stage.is_some() {
                    Some(name.clone())
                } else {
                    None
                },
                ..global.clone()
            };

            // The hints of each answer name its cluster; the previous options are restored afterwards.
            let others = hints::reader();
            hints::add(|reader| reader.add(Scope::Cluster, "--cluster", one.cluster()));
            let shown = show(&one, &self.server, query, global.view()).inspect_err(say::problem);
            hints::add(|reader| *reader = others);
            if exit == Exit::Done {
                exit = shown.unwrap_or(Exit::Error);
            }
        }
        Ok(exit)
    }

    /// Returns the clusters that the command reads.
    pub fn scope(&self) -> Clusters<'static> {
        if self.all || self.stage.is_some() {
            Clusters::All
        } else {
            Clusters::Selected
        }
    }

    fn is_set(&self, global: &Global) -> Result<bool, Problem> {
        let is_set = self.all || self.stage.is_some();
        if is_set && global.cluster().is_some() {
            return Err(Problem::usage(
                "--cluster cannot be combined with --stage or --all",
            ));
        }
        Ok(is_set)
    }

    fn names(&self, global: &Global) -> Result<Vec<String>, Problem> {
        let Some(daemon) = self.server.daemon(global)? else {
            let settings = global.fleet()?;
            let stage = optional_stage(&settings.stages, self.stage.as_deref())?;
            let members = settings
                .members()
                .into_iter()
                .filter(|it| self.all || it.stage == stage);
            return Ok(members.map(|it| it.name).collect());
        };
        let stages = daemon.report::<FleetReport>("fleet", &[])?.stages.into_iter();
        let clusters = stages
            .filter(|it| self.all || it.name == self.stage)
            .flat_map(|it| it.clusters);
        let mut names: Vec<String> = clusters.map(|it| it.name).collect();
        names.sort();
        Some(names)
            .filter(|it| !it.is_empty())
            .ok_or_else(|| Problem::usage("the daemon reports no matching stage"))
    }
}

fn print(global: &Global, report: &FleetActionReport) -> Result<Exit, Problem> {
    let exit = report.exit();
    let mut lines = report.lines();
    let is_silent = global.quiet && exit == Exit::Done;
    if global.json {
        print_reply(&report.reply(), &report.lines())?;
    } else if !is_silent {
        print_folded(&report.text())?;
    }
    lines.retain(|line| !is_silent || matches!(line, Line::Warning(_)));
    say::lines(&lines);
    Ok(exit)
}
