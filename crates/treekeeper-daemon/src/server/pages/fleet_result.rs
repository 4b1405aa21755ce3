//! The page with the outcome of an action in each cluster, which reloads itself until all of them have ended.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::future::join_all;
use serde::Deserialize;
use treekeeper_app::Problem;
use treekeeper_core::outcome::exit::Exit;
use treekeeper_core::report::audit::AuditEntry;
use treekeeper_core::report::fleet_action::{ClusterAction, FleetActionReport};
use treekeeper_core::report::status::capitalized;
use treekeeper_model::Phrase;
use treekeeper_sync::action::ActionKind;
use treekeeper_sync::operation::Timestamp;

use super::fleet_actions::Form;
use super::{BAD, Frame, GOOD, WAIT, show};
use crate::server::form::address;
use crate::server::gate::Caller;
use crate::server::{RequestContext, answer};

/// How long the page waits for a cluster's audit log.
const READ_MAX: Duration = Duration::from_secs(3);

/// A queued action on several clusters, which has the same id in each.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Queued {
    order: String,
    stage: Option<String>,
}

/// The page.
#[derive(Template)]
#[template(path = "fleet_action.html")]
struct ResultPage {
    frame: Frame,
    report: FleetActionReport,
    /// The address that shows the outcome again, while a cluster has not finished.
    again: Option<String>,
}

/// Shows the outcome of an action as far as it is known.
pub(super) fn respond(
    context: &RequestContext,
    caller: &Caller,
    form: Form,
    report: FleetActionReport,
) -> Response {
    let pending = report.clusters.iter().find(|cluster| cluster.action.is_pending());
    let again = pending.map(|cluster| {
        address(
            "/fleet/result",
            &[
                ("order", &cluster.action.id),
                ("stage", report.stage.as_deref().unwrap_or_default()),
            ],
        )
    });
    let frame = Frame::new(context, caller, "/fleet", form.title);
    show(StatusCode::OK, &ResultPage { frame, report, again })
}

/// Reads the outcome of a rollback, the only action on several clusters that is queued.
pub(crate) async fn page(
    Extension(context): Extension<Arc<RequestContext>>,
    Extension(caller): Extension<Caller>,
    Query(Queued { order, stage }): Query<Queued>,
) -> Response {
    let form = Form::of(ActionKind::Rollback);
    let mut clusters: Vec<_> = context.fleet.clusters.iter().collect();
    clusters.retain(|cluster| {
        (stage.is_none() || cluster.stage == stage) && caller.sees(cluster.stage.as_deref())
    });
    if clusters.is_empty() {
        return answer::problem(&Problem::absent("the stage does not exist"));
    }

    let reads: Vec<_> = clusters
        .iter()
        .map(|cluster| tokio::time::timeout(READ_MAX, cluster.action(&order)))
        .collect();
    let unknown = |why: &str| {
        let problem = Problem::unknown(format!("the outcome cannot be read: {why}"));
        AuditEntry::new(&order, Timestamp::now(), "", form.kind.name(), "", None)
            .concluded(&(&problem).into(), Timestamp::now())
    };
    let mut report = FleetActionReport {
        stage,
        ..FleetActionReport::default()
    };
    for (cluster, read) in clusters.iter().zip(join_all(reads).await) {
        let action = match read {
            Ok(Ok(entry)) => entry,
            Ok(Err(problem)) => unknown(problem.message()),
            Err(_) => unknown("ZooKeeper is not responding"),
        };
        report.clusters.push(ClusterAction {
            name: cluster.name.clone(),
            action,
        });
    }
    respond(&context, &caller, form, report)
}

impl ResultPage {
    fn sentences(&self) -> Vec<Phrase> {
        let sentence = |phrase: Phrase, text: &str| {
            if phrase.commands().is_empty() {
                capitalized(text).into()
            } else {
                phrase
            }
        };
        self.report
            .lines()
            .iter()
            .map(|line| sentence(line.phrase(), line.text()))
            .collect()
    }

    fn tone(&self) -> &'static str {
        match (self.report.exit(), &self.again) {
            (Exit::Done, None) => GOOD,
            (Exit::Done, Some(_)) => WAIT,
            _ => BAD,
        }
    }
}
