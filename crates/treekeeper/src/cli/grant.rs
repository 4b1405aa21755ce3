//! The common part of `approve`, `promote`, `reject` and `retry`: show the plans, ask, and record the decision.

use std::io::{IsTerminal, stderr, stdin, stdout};

use clap::Args;
use treekeeper_app::actor::actor;
use treekeeper_app::promotion::grant::{
    UnresolvedCommitRequest, check_reason, check_stages, optional_stage, refusal, reindex_note, ruling,
    store_decision, warnings,
};
use treekeeper_app::service::{SyncPreview, fleet};
use treekeeper_app::settings::fleet_settings::FleetSettings;
use treekeeper_model::{Phrase, Problem, printable};
use treekeeper_promotion::{CommitAction, CommitRequest, Facts};
use treekeeper_report::fleet_plan::FleetPlan;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{Action, CommitBody, GrantBody};

use super::action::Reason;
use super::client::perform;
use super::global::Global;
use super::in_clone::{self, Clusters, Purpose};
use super::output::{JsonReceipt, print_performed};
use super::reply::print_ok;
use super::runtime::block_on;
use super::say;
use super::server::{Daemon, ServerArgs, WaitUntil, print_action};
use super::stdout::print_text;

/// The stage and the commit of an approval or a promotion.
#[derive(Debug, Args)]
pub struct GrantArgs {
    /// Name of the stage
    stage: String,

    /// Commit ID, at least 7 hex digits
    commit: String,

    /// Only show the plans
    #[arg(short, long)]
    dry_run: bool,

    /// Skip the confirmation prompt (the default without a terminal, or if CI is set)
    #[arg(short, long)]
    yes: bool,

    #[command(flatten)]
    server: ServerArgs,
}

/// The commit of a rejection or a retry.
#[derive(Debug, Args)]
pub struct CommitArgs {
    /// Commit ID, at least 7 hex digits
    commit: String,

    /// Act only in this stage; a token limited to the stage is sufficient
    #[arg(long, value_name = "NAME")]
    stage: Option<String>,

    #[command(flatten)]
    why: Reason,

    #[command(flatten)]
    server: ServerArgs,
}

impl CommitArgs {
    /// Rejects or retries the commit.
    ///
    /// # Errors
    /// An unknown stage or commit; a repository or a daemon that cannot be reached.
    pub fn run(&self, global: &Global, action: fn(CommitBody) -> Action) -> Result<Exit, Problem> {
        let action = action(CommitBody {
            commit: self.commit.clone(),
            stage: self.stage.clone(),
        });
        if let Some(daemon) = self.server.daemon(global)? {
            return daemon.run(action, self.why.reason.clone(), WaitUntil::Finished);
        }
        let settings = global.fleet()?;
        if settings.stages.is_empty() && matches!(action, Action::Retry(_)) {
            let performed = perform(global, global.service()?, action, self.why.reason.clone())?;
            return print_performed(global, &performed, JsonReceipt::Print);
        }

        let global = &in_clone::locally(global, Clusters::All, Purpose::Write)?;
        let settings = global.fleet()?;
        let (request, facts) = surveyed(&settings, &action, self.why.reason.as_deref())?;
        // `store` judges the request again, so it also reports a refusal.
        store(global, &settings, &request, &facts)
    }
}

impl GrantArgs {
    /// Shows the plans, and approves or promotes the commit.
    ///
    /// # Errors
    /// An unknown stage or commit; a repository or a daemon that cannot be reached; no confirmation.
    pub fn run(
        &self,
        global: &Global,
        action: fn(GrantBody) -> Action,
        reason: Option<&str>,
    ) -> Result<Exit, Problem> {
        let action = action(GrantBody {
            stage: self.stage.clone(),
            commit: self.commit.clone(),
        });
        check_reason(requested(&action).action, reason)?;
        if let Some(daemon) = self.server.daemon(global)? {
            return self.remotely(&daemon, global, action, reason);
        }

        let purpose = if self.dry_run {
            Purpose::PlanOfCommit
        } else {
            Purpose::Write
        };
        let global = &in_clone::locally(global, Clusters::All, purpose)?;
        let settings = global.fleet()?;
        // Read the state of the clusters. `judged` is an error if that state does not allow the request.
        let (mut request, mut facts) = surveyed(&settings, &action, reason)?;
        let planned = SyncPreview::of_grant(request.action, &request.commit);
        let judged = ruling(&request, &facts);

        if self.dry_run || (judged.is_ok() && !global.json) {
            let plan = block_on(async |cancel| {
                let mut plan = fleet::plan(&settings, request.stage, &planned, Some(&facts), &cancel).await?;
                plan.unreceived = fleet::unreceived(&settings, &request, &facts).await?;
                Ok(plan)
            })?;
            // There is only one JSON reply, so the refusal replaces the plan.
            if self.dry_run && judged.is_err() && global.json {
                return judged.map(|_| Exit::Done);
            }
            show(&plan, global)?;
        }

        if self.dry_run {
            say::warnings(&texts(warnings(&request, &facts)));
            if let Some(note) = reindex_note(&request, &facts) {
                say::say(&format!("note: {note}"));
            }
            return judged.map(|_| Exit::Done);
        }

        if judged.is_ok() && self.asks(global) {
            self.confirm(request.action, &texts(warnings(&request, &facts)))?;
            // The commit may have failed while the prompt was waiting for an answer.
            (request, facts) = surveyed(&settings, &action, reason)?;
        }
        store(global, &settings, &request, &facts)
    }

    /// Like [`Self::run`], through a daemon.
    fn remotely(
        &self,
        daemon: &Daemon,
        global: &Global,
        action: Action,
        reason: Option<&str>,
    ) -> Result<Exit, Problem> {
        // Fetch the plans, which also say whether the daemon would refuse the request. There is only one JSON
        // reply, so with `--json` only a dry run shows them.
        if self.dry_run || !global.json {
            let kind = requested(&action).action;
            let parameters = [
                ("stage", &self.stage[..]),
                ("commit", &self.commit),
                ("grant", kind.into_str()),
            ];
            let mut plan: FleetPlan = daemon.report("fleet/plan", &parameters)?;
            let refused = plan
                .refusal
                .take()
                .map(|why| refusal(printable(&why).into_owned().into()));
            if refused.is_none() || (self.dry_run && !global.json) {
                show(&plan, global)?;
            }

            if self.dry_run {
                plan.warnings
                    .iter()
                    .for_each(|warning| say::warning(&printable(warning)));
                return refused.map_or(Ok(Exit::Done), Err);
            }
            if self.asks(global) {
                // Stop at a refusal: a moment later, the daemon could accept the action without a confirmation.
                if let Some(problem) = refused {
                    return Err(problem);
                }
                self.confirm(kind, &plan.warnings)?;
            }
        }
        daemon.run(action, reason.map(str::to_owned), WaitUntil::Finished)
    }

    /// Returns whether to prompt for confirmation: the user has seen the plans and can answer.
    fn asks(&self, global: &Global) -> bool {
        let is_ci = std::env::var_os("CI").is_some_and(|value| !value.is_empty());
        !self.yes
            && !global.json
            && !is_ci
            && stdin().is_terminal()
            && stdout().is_terminal()
            && stderr().is_terminal()
    }

    fn confirm(&self, action: CommitAction, warnings: &[String]) -> Result<(), Problem> {
        warnings
            .iter()
            .for_each(|warning| say::warning(&printable(warning)));
        let (verb, preposition) = if action == CommitAction::Approve {
            ("Approve", "for")
        } else {
            ("Promote", "to")
        };
        let question = format!("{verb} {:.12} {preposition} stage {}?", self.commit, self.stage);
        if say::is_confirmed(&question) {
            return Ok(());
        }
        Err(Problem::error("canceled; nothing was stored"))
    }
}

fn requested(action: &Action) -> UnresolvedCommitRequest<'_> {
    UnresolvedCommitRequest::of(action).unwrap_or_else(|| unreachable!("it is an action on a commit"))
}

/// Reads the clusters that an action concerns, and returns its request with their facts.
fn surveyed(
    settings: &FleetSettings,
    action: &Action,
    reason: Option<&str>,
) -> Result<(CommitRequest, Facts), Problem> {
    let requested = requested(action);
    let stage = optional_stage(&settings.stages, requested.stage)?;
    check_stages(&settings.stages)?;
    // Every action except an approval also concerns the later stages.
    let last = if requested.action == CommitAction::Approve {
        stage
    } else {
        None
    };
    let facts = block_on(async |cancel| fleet::survey_for(settings, last, requested.commit, &cancel).await)?;
    Ok((requested.resolved(&facts, &actor(), reason)?, facts))
}

fn store(
    global: &Global,
    settings: &FleetSettings,
    request: &CommitRequest,
    facts: &Facts,
) -> Result<Exit, Problem> {
    let connection = |name: &str| match settings.clusters.iter().find(|it| it.cluster_name() == name) {
        Some(cluster) => cluster.connection(),
        None => unreachable!("the facts are those of these settings"),
    };
    let id = treekeeper_app::service::new_action_id();
    let entry = block_on(async |_| Ok(store_decision(&id, request, facts, connection, |_, _| ()).await))?;
    print_action(&entry, global.json, global.quiet)
}

fn show(plan: &FleetPlan, global: &Global) -> Result<(), Problem> {
    if global.json {
        return print_ok(plan);
    }
    print_text(&plan.text())?;
    if let Some(warning) = &plan.unreceived {
        say::warning(&printable(warning));
    }
    Ok(())
}

fn texts(warnings: Vec<Phrase>) -> Vec<String> {
    warnings.into_iter().map(String::from).collect()
}
