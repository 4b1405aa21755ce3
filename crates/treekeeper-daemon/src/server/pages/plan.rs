//! The plan and drift pages, and the plan outline that forms also show.

use askama::Template;
use axum::extract::Query;
use axum::http::StatusCode;
use treekeeper_app::inspect::places::SourceLines;
use treekeeper_app::service::{Answer, Query as ClusterQuery};
use treekeeper_model::{Phrase, Revision, counted};
use treekeeper_report::follow_up::planned_reloads;
use treekeeper_report::masked_plan::MaskedPlan;
use treekeeper_status::capitalized;
use treekeeper_status::outcome::blockers;
use treekeeper_sync::action::Step;
use treekeeper_sync::gate::Blocker;

use super::changes::{ChangeParams, ChangeRange, Changes};
use super::commit::Commit;
use super::reads::read;
use super::steps::{Button, StepView};
use super::{Frame, may, show};
use crate::server::answer::Handled;
use crate::server::{Context, RequestContext};

/// The page at `/plan` and `/drift`.
#[derive(Template)]
#[template(path = "plan.html")]
struct PlanPage {
    frame: Frame,
    is_drift: bool,
    /// How many znodes differ.
    count: String,
    commit: Commit,
    outline: Outline,
    /// The link to all changes, if the page shows only some.
    whole: &'static str,
    /// The choice between git and the drift, or the removal of the pin that this plan is reviewed for.
    steps: Vec<StepView>,
    /// The sync, if it would be accepted from the caller.
    button: Option<Button>,
    /// The role that the sync needs, if the caller lacks it.
    needs: Option<&'static str>,
}

/// A reason why a plan cannot be applied.
pub(super) struct Reason {
    /// The code that `explain` accepts, if there is one.
    pub(super) code: &'static str,
    pub(super) text: Phrase,
    /// Further lines about the reason.
    pub(super) details: Vec<String>,
}

/// A plan for display: its summary, blockers, warnings and changes.
pub(super) struct Outline {
    pub(super) summary: String,
    /// Whether nothing would be written.
    pub(super) is_empty: bool,
    /// The reasons why the plan cannot be applied now.
    pub(super) reasons: Vec<Reason>,
    /// The remedies for these reasons.
    pub(super) remedies: Vec<Phrase>,
    pub(super) warnings: Vec<String>,
    pub(super) changes: Changes,
}

impl Outline {
    /// Returns the outline of a plan; for drift, it includes the last write of each znode.
    pub(super) fn of(plan: &MaskedPlan, places: &SourceLines, part: ChangeRange<'_>) -> Outline {
        let ending = plan.ending();

        let mut reasons = Reason::of(plan.blockers());

        // An error remains when the blockers are gone.
        if reasons.is_empty() || plan.has_error() {
            reasons.clear();
            let code = ending.codes.first().map_or("", |code| code.as_str());
            reasons.extend(ending.reasons.into_iter().map(|text| Reason {
                code,
                text,
                details: Vec::new(),
            }));
        }

        Outline {
            summary: plan
                .summary()
                .unwrap_or_else(|| "No changes were planned.".to_owned()),
            is_empty: plan.count() == 0,
            reasons,
            remedies: plan
                .steps()
                .into_iter()
                .map(|step| {
                    Step {
                        text: capitalized(&step.text),
                        ..step
                    }
                    .phrase()
                })
                .collect(),
            warnings: Outline::warnings(plan),
            changes: Changes::of(plan, part).written(places),
        }
    }

    /// Returns the warnings of a plan, and the reloads that follow it.
    pub(super) fn warnings(plan: &MaskedPlan) -> Vec<String> {
        let ending = plan.ending();
        ending
            .warnings
            .into_iter()
            .chain(planned_reloads(&ending.reloads))
            .collect()
    }

    /// Returns the outline for a form, which knows the blockers after its action and has the warnings at its button.
    pub(super) fn in_form(mut self, plan: &MaskedPlan, blockers: &[Blocker]) -> Outline {
        if !plan.has_error() {
            self.reasons = Reason::of(blockers);
        }
        self.remedies.clear();
        self.warnings.clear();
        self
    }
}

impl Reason {
    fn of(blockers: &[Blocker]) -> Vec<Reason> {
        let reason = |reason: blockers::Reason| Reason {
            code: reason.code.as_str(),
            text: reason.text,
            details: reason.details,
        };
        blockers::reasons(blockers).into_iter().map(reason).collect()
    }
}

/// Returns the page of the plan.
pub(crate) async fn plan(context: Context, Query(params): Query<ChangeParams>) -> Handled {
    let query = ClusterQuery::plan(None);
    page(&context, query, &params).await
}

/// Returns the drift page.
pub(crate) async fn drift(context: Context, Query(params): Query<ChangeParams>) -> Handled {
    page(&context, ClusterQuery::Drift(None), &params).await
}

/// Answers a plan or drift query, and renders its page.
async fn page(context: &RequestContext, query: ClusterQuery, params: &ChangeParams) -> Handled {
    let is_drift = matches!(query, ClusterQuery::Drift(_));
    let answer = read(context, query).await?;
    let Answer::Plan(plan, places) = &*answer else {
        unreachable!("a plan answers a question about one");
    };

    let (address, title) = if is_drift {
        ("/drift", "Drift")
    } else {
        ("/plan", "Plan")
    };
    let part = params.on(address);
    let commit = Commit::read(
        context,
        plan.attempt().commit.as_ref().map_or("", Revision::as_str),
    )
    .await;
    let mut outline = Outline::of(plan, places, part);
    if is_drift {
        outline.changes = Changes::of(&plan.as_drift(), part).written(places);
        outline.changes.read_extra_values(context).await;
    }
    let button = if is_drift {
        None
    } else {
        plan.attempt().accepted().as_ref().map(Button::of_sync)
    };

    let mut frame = Frame::new(context, "/plan", title);
    if plan.failure().is_some() {
        // The cause, such as a lost session, can end without news.
        frame.mark_unread();
    }

    // A page that shows only some of the changes links back to the whole plan.
    let is_part = !part.root.is_empty() || part.from > 0;
    let (button, needs) = match button {
        Some(button) if !may(context, button.role) => (None, Some(button.role.into_str())),
        button => (button, None),
    };
    let page = PlanPage {
        frame,
        is_drift,
        steps: plan
            .steps()
            .iter()
            .filter(|step| is_drift || matches!(step.run(), Some(treekeeper_sync::action::Action::Unpin)))
            .map(|step| StepView::new(step, |role| may(context, role)))
            .collect(),
        count: counted(plan.count(), "znode"),
        commit,
        outline,
        whole: if is_part { address } else { "" },
        button,
        needs,
    };
    Ok(show(StatusCode::OK, &page))
}
