//! The forms of the actions on a commit or on a stage. They are handled by the same code as API requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;
use treekeeper_app::Problem;
use treekeeper_app::promotion::grant::{UnresolvedCommitRequest, ruling, stage_named, warnings};
use treekeeper_app::service::SyncPreview;
use treekeeper_core::promotion::{ClusterBlocker, Facts, Member};
use treekeeper_core::report::fleet_plan::FleetPlan;
use treekeeper_model::{CommandLine, NAMED_MAX, Phrase, Revision, listed, phrase};
use treekeeper_sync::access::Role;
use treekeeper_sync::action::ActionKind;

use super::commit::{self, Commit};
use super::fleet_actions::Form;
use super::offers::Offers;
use super::orders::body_of;
use super::pipeline::Pipeline;
use super::steps::warning;
use super::{Frame, fleet_result, show};
use crate::server::actions::{self, ActionId};
use crate::server::gate::Caller;
use crate::server::{RequestContext, answer};

/// Commits that the page of an approval lists.
const ADMITTED_MAX: usize = 100;

/// The value of the field `stage` for all clusters; no stage can have this name.
const ALL: &str = "*";

/// The subject of a form.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Subject {
    stage: Option<String>,
    commit: String,
}

/// The page of a form.
#[derive(Template)]
#[template(path = "fleet_form.html")]
struct FormPage {
    frame: Frame,
    form: Form,
    stage: Option<String>,
    /// The values and labels of the scopes that a stop can have.
    scopes: Vec<(String, String)>,
    commit: Commit,
    /// The commits that an approval or a promotion admits, and how many more there are.
    pipeline: Pipeline,
    unlisted: usize,
    plan: FleetPlan,
    warnings: Vec<Phrase>,
    /// Whether a rollback would be refused without its override.
    needs_force: bool,
    /// Why the caller cannot submit the form.
    denial: Option<String>,
}

/// Returns a form, with the plans of its action.
pub(crate) async fn show_form(
    Extension(form): Extension<Form>,
    Extension(context): Extension<Arc<RequestContext>>,
    Extension(caller): Extension<Caller>,
    Query(subject): Query<Subject>,
) -> Response {
    match page(form, &context, &caller, subject).await {
        Ok(page) => show(StatusCode::OK, &page),
        Err(problem) => answer::problem(&problem),
    }
}

/// Builds the form of a fleet action, with its preview and the reason why it would be refused, if any.
async fn page(
    form: Form,
    context: &RequestContext,
    caller: &Caller,
    subject: Subject,
) -> Result<FormPage, Problem> {
    // An approval or a promotion admits a commit to one stage. A rejection or a retry needs only a commit.
    let needs_stage = form.admits() || form.kind == ActionKind::Rollback;
    if needs_stage && (subject.stage.is_none() || subject.commit.is_empty()) {
        return Err(Problem::usage("`stage` and `commit` are required"));
    }
    let commit = if needs_stage || form.on_commit().is_some() {
        Some(context.fleet.commit(&subject.commit).await?)
    } else {
        None
    };

    let facts = context.fleet.facts();
    let role = form.kind.role();
    let named = subject.stage.as_ref();
    let stage = named.map(|name| stage_named(&facts.stages, name)).transpose()?;
    if stage.is_some() {
        context.permits(caller, &facts, stage, Role::Viewer)?;
    }

    // Only a stop offers a choice of scopes: those that the caller may stop.
    let scopes = [None].into_iter().chain((0..facts.stages.len()).map(Some));
    let scopes = scopes
        .filter(|it| form.kind == ActionKind::Stop && context.permits(caller, &facts, *it, role).is_ok());
    let scope = |stage: Option<usize>| match stage.map(|it| &facts.stages[it].name) {
        Some(name) => (name.clone(), format!("Stage {name}")),
        None => (ALL.to_owned(), "All clusters".to_owned()),
    };
    let first = scopes.clone().next().flatten();
    let first = first.map(|it| facts.stages[it].name.clone());

    let mut page = FormPage {
        frame: Frame::new(context, caller, "/fleet", form.title),
        form,
        scopes: scopes.map(scope).collect(),
        commit: Commit::default(),
        pipeline: Pipeline::default(),
        unlisted: 0,
        plan: FleetPlan::default(),
        warnings: Vec::new(),
        needs_force: false,
        denial: None,
        stage: subject.stage.clone().or(first),
    };

    // A denial does not fail the request, because a viewer may still see the preview.
    let mut judged = context.permits(caller, &facts, stage, role);
    // The stop form is usable if the caller may stop any scope.
    if !page.scopes.is_empty() {
        judged = Ok(());
    }
    if let (Some(action), Some(commit)) = (form.on_commit(), &commit) {
        let stage = subject.stage.as_deref();
        let commit = commit.as_str();
        let request = UnresolvedCommitRequest {
            action,
            stage,
            commit,
        }
        .resolved(&facts, "", None)?;
        judged = context.permits_on_commit(caller, &facts, &request, role);
        if judged.is_ok() {
            page.warnings = warnings(&request, &facts).into_iter().map(Phrase::from).collect();
            // Decide the request without storing the result, to learn whether it would be refused.
            judged = ruling(&request, &facts).map(drop);
            if judged.is_ok()
                && let Some(why) = treekeeper_app::promotion::grant::idle_promotion(&request, &facts)
            {
                page.warnings.clear();
                judged = Err(Problem::error(why));
            }
        }
    }
    page.denial = judged.err().map(|problem| problem.message().to_owned());

    page.warnings.extend(cluster_warnings(
        &Offers::new(context, caller, &facts),
        form.kind,
        stage,
    ));
    if let Some(commit) = &commit {
        let reviewed_stage = if needs_stage { stage } else { None };
        page.review(context, caller, &facts, reviewed_stage, commit).await;
    }
    Ok(page)
}

impl FormPage {
    /// Adds the commit and its changes in the stage, if there is one, and the checks of a rollback.
    async fn review(
        &mut self,
        context: &RequestContext,
        caller: &Caller,
        facts: &Facts,
        stage: Option<usize>,
        commit: &Revision,
    ) {
        // An approval or a promotion also brings the earlier commits that the stage still lacks.
        let mut admitted: &[Revision] = match stage {
            Some(stage) if self.form.admits() => admitted(facts, stage, commit),
            _ => &[],
        };
        self.unlisted = admitted.len().saturating_sub(ADMITTED_MAX);
        admitted = &admitted[..admitted.len() - self.unlisted];

        let plan = async {
            let Some(stage) = stage else {
                return FleetPlan::default();
            };
            // A rollback shows the difference between each cluster's current commit and the target.
            let Some(action) = self.form.on_commit() else {
                return context
                    .fleet
                    .changes(facts, stage, commit, |it| it.current().or(Some(commit)).cloned())
                    .await;
            };
            let preview = SyncPreview::of_grant(action, commit);
            context.fleet.plan(|it| it.stage == self.stage, &preview).await
        };

        let ids = admitted.iter().chain([commit]).map(Revision::to_string).collect();
        let unreceived = async {
            let request = UnresolvedCommitRequest {
                action: self.form.on_commit()?,
                stage: self.stage.as_deref(),
                commit: commit.as_str(),
            };
            let request = request.resolved(facts, "", None).ok()?;
            context.fleet.unreceived(&request, facts).await
        };
        let (plan, unreceived, known) = tokio::join!(plan, unreceived, commit::read(context, ids));
        self.warnings.extend(unreceived.map(Phrase::from));
        self.plan = plan;
        self.commit = Commit::new(commit.as_str(), &known);
        self.pipeline = Pipeline::of(&Offers::new(context, caller, facts), admitted, &known)
            .up_to(self.stage.as_deref().unwrap_or_default());

        if let Some(stage) = stage
            && self.form.kind == ActionKind::Rollback
        {
            // A rollback must be forced if a cluster is stopped, or its hosts may not have converged.
            let is_held = |member: &Member| {
                member.health.lag.is_some()
                    || matches!(member.health.trouble, Some((ClusterBlocker::Stopped, _)))
            };
            self.needs_force = facts.members_of(stage).any(is_held);
            let refusal = "the stage can roll back only to a commit that it deployed earlier and that has \
                           not failed in any cluster";
            if self.denial.is_none() && !facts.can_roll_back(stage, commit) {
                self.denial = Some(refusal.to_owned());
            }
        }
    }

    /// Returns the equivalent command.
    fn command(&self) -> CommandLine {
        let named = CommandLine::new(self.form.kind.name());
        let commit = Some(self.commit.short()).filter(|commit| !commit.is_empty());
        let mut line = match &self.stage {
            Some(stage) if self.form.admits() => named.with(stage).with_all(commit),
            Some(stage) => named.with_all(commit).with("--stage").with(stage),
            None if self.form.on_commit().is_some() => named.with_all(commit),
            None => named.with("--all"),
        };
        if self.needs_force {
            line = line.with("--force");
        }
        if self.form.needs_reason() {
            line = line.with_all(["--reason", "REASON"]);
        }
        line
    }
}

/// Returns the commits that a commit brings to the cluster of a stage that is furthest behind, newest first.
fn admitted<'a>(facts: &'a Facts, stage: usize, commit: &Revision) -> &'a [Revision] {
    let branch = &facts.branch;
    let members = facts.members_of(stage);
    let behind = members.filter_map(|it| branch.age(it.current()?)).max();
    let newest = branch.age(commit).unwrap_or_default();
    branch
        .commits()
        .get(newest..behind.unwrap_or(branch.commits().len()))
        .unwrap_or_default()
}

/// Returns each warning about an action once, with the clusters that it concerns.
fn cluster_warnings(offers: &Offers, action: ActionKind, stage: Option<usize>) -> Vec<Phrase> {
    let mut names = BTreeMap::<Phrase, Vec<&str>>::new();
    for (name, status) in offers.statuses(stage) {
        if let Some(warning) = warning(action, &status) {
            names.entry(warning).or_default().push(name);
        }
    }
    names
        .iter()
        .map(|(warning, names)| phrase!("in {}, {}", listed(names, NAMED_MAX), warning))
        .collect()
}

/// Submits a form. An action on a commit leads back to the pipeline, and any other to its outcome in each cluster.
pub(crate) async fn submit(
    Extension(form): Extension<Form>,
    Extension(context): Extension<Arc<RequestContext>>,
    Extension(caller): Extension<Caller>,
    fields: String,
) -> Response {
    let mut body = match body_of(&fields) {
        Ok(body) => body,
        Err(problem) => return answer::problem(&problem),
    };

    if form.on_commit().is_some() {
        let response = actions::take(&context, &caller, form.kind, body).await;
        // Only an accepted action has an id; any other response is an error to show.
        return match response.extensions().get::<ActionId>() {
            Some(_) => Redirect::to("/fleet").into_response(),
            None => response,
        };
    }

    if body.get("stage").is_some_and(|stage| stage == ALL) {
        body.remove("stage");
        body.insert("all".to_owned(), true.into());
    }
    match context.act(&caller, form.kind, body).await {
        Ok(report) => fleet_result::respond(&context, &caller, form, report),
        Err(problem) => answer::problem(&problem),
    }
}
