//! The submission of a form, which runs at most once, and only while every cluster is as its preview showed it.
//!
//! The previews are made again and compared. Each cluster then repeats the check under its lock, or in the transaction
//! that lifts its hold.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use axum::Extension;
use axum::response::{IntoResponse, Redirect, Response};
use futures_util::future::join_all;
use treekeeper_app::service::new_action_id;
use treekeeper_app::service::several::FleetAction;
use treekeeper_model::Problem;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::ActionState;
use treekeeper_sync::action::ActionRequest;
use treekeeper_sync::operation::Timestamp;

use super::draft::{Draft, Scope};
use super::outcome;
use super::page::{busy, render};
use crate::server::form::address;
use crate::server::pages::form::{Form, Place};
use crate::server::{Context, answer};
use crate::supervisor::preview::{Preview, consequences};

/// How often, and at which intervals, a submission looks for the end of a queued action before it shows it as running.
const LOOKS_MAX: u32 = 55;
const LOOK_INTERVAL_MIN: Duration = Duration::from_millis(10);
const LOOK_INTERVAL_MAX: Duration = Duration::from_millis(100);
/// How long a submission waits for the daemon to read the clusters again.
const REFRESH_MAX: Duration = Duration::from_secs(1);

/// The forms that are being submitted, by id. A double click waits for the first one.
#[derive(Default)]
pub(crate) struct Submissions(Mutex<BTreeMap<String, Weak<tokio::sync::Mutex<()>>>>);

impl Submissions {
    fn lock_of(&self, id: &str) -> Arc<tokio::sync::Mutex<()>> {
        let mut running = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        running.retain(|_, lock| lock.strong_count() > 0);
        let lock = running.get(id).and_then(Weak::upgrade).unwrap_or_default();
        running.insert(id.to_owned(), Arc::downgrade(&lock));
        lock
    }
}

/// Runs the action of a form and redirects to its outcome, or returns the form with the reason why nothing ran.
pub(crate) async fn submit(
    Extension((form, place)): Extension<(Form, Place)>,
    context: Context,
    body: String,
) -> Response {
    // A browser abandons its request on a second click, which must not interrupt the first submission.
    let submitted = tokio::spawn(async move {
        match Draft::new(context.0, form, place, &body).await {
            Ok(draft) => submit_once(&draft).await,
            Err(problem) => answer::problem(&problem),
        }
    });
    submitted
        .await
        .unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}

async fn submit_once(draft: &Draft) -> Response {
    // The id becomes the name of a znode.
    let id = match draft.field("id") {
        id if id.len() == new_action_id().len() && id.bytes().all(|byte| byte.is_ascii_hexdigit()) => {
            id.to_owned()
        }
        _ => new_action_id(),
    };
    let lock = draft.context.submissions.lock_of(&id);
    let _turn = lock.lock().await;

    let clusters = draft.clusters();
    let is_repeated = !outcome::entries(&draft.context.fleet.clusters, &id)
        .await
        .is_empty();
    if !is_repeated {
        let request = match draft.request() {
            Ok(request) => request,
            Err(problem) => return render(draft, &[], Some(&problem)).await,
        };
        let previews = draft.previews(&request.action).await;
        if draft.is_path_edited() {
            return render(draft, &previews, None).await;
        }
        if let Err(problem) = check(draft, &request, &previews) {
            return render(draft, &previews, Some(&problem)).await;
        }
        run(draft, &id, request, &previews).await;
    }

    for look in 1..=LOOKS_MAX {
        let entries = outcome::entries(&clusters, &id).await;
        if !entries.iter().any(|(_, entry)| entry.is_pending()) {
            break;
        }
        tokio::time::sleep(LOOK_INTERVAL_MAX.min(LOOK_INTERVAL_MIN * look)).await;
    }
    // A value that keeps changing can also do so between this check and the cluster's own.
    let ended = outcome::entries(&clusters, &id).await;
    if !is_repeated
        && !ended.is_empty()
        && ended.iter().all(|(_, entry)| entry.state == ActionState::Refused)
        && let Ok(request) = draft.request()
        && request.action.takes_lock()
    {
        let previews = draft.previews(&request.action).await;
        if !busy(draft, &previews).is_empty()
            && let Err(problem) = check(draft, &request, &previews)
        {
            return render(draft, &previews, Some(&problem)).await;
        }
    }

    // The next page must not show the state from before the action.
    let mut refreshes = Vec::new();
    for cluster in &clusters {
        refreshes.push(cluster.handle.refresh());
    }
    let _ = tokio::time::timeout(REFRESH_MAX, join_all(refreshes)).await;

    let parameters = [
        ("order", &id[..]),
        ("repeated", if is_repeated { "true" } else { "" }),
    ];
    Redirect::to(&address(draft.place.page(), &parameters)).into_response()
}

/// Checks that the caller may submit the form, and has seen and confirmed these previews.
fn check(draft: &Draft, request: &ActionRequest, previews: &[Preview]) -> Result<(), Problem> {
    let bound = previews.iter().filter_map(|preview| preview.bound(request).ok());
    let role = bound.map(|bound| bound.action.role()).max();
    draft.permits(role.unwrap_or(request.action.role()))?;
    if draft.form.needs_reason() && draft.reason().is_none() {
        return Err(Problem::usage("a reason is required"));
    }
    draft.check_stages(&request.action)?;

    // A cluster that has become unreachable is left out, and must not keep the action from the others.
    let shown = |preview: &Preview| draft.field(&preview.binding().0);
    let mut reachable = previews.iter().filter(|it| it.is_read() || !it.lifted.is_empty());
    if let Some(difference) = reachable.find_map(|it| it.difference(shown(it), &draft.unbound())) {
        return Err(Problem::refused(
            if previews.iter().all(|it| shown(it).is_empty()) {
                "nothing was done yet; review the preview, and submit the form again".to_owned()
            } else {
                format!(
                    "the preview has changed, so nothing was done: {difference}; review it, and \
                 submit the form again"
                )
            },
        ));
    }

    let confirmed = Vec::from_iter(draft.field("confirmed").split('|'));
    if !consequences(previews).iter().all(|it| confirmed.contains(it)) {
        return Err(Problem::refused(
            "the action needs an override that you have not confirmed, so nothing was done",
        ));
    }
    Ok(())
}

/// Runs the action, and leaves an outcome with each of its clusters.
async fn run(draft: &Draft, id: &str, request: ActionRequest, previews: &[Preview]) {
    let fleet = &draft.context.fleet;
    let ended = |problem: &Problem| {
        AuditEntry::of(id, Timestamp::now(), &request).concluded(&problem.into(), Timestamp::now())
    };
    let clusters = draft.clusters();

    if let Some(on_commit) = &draft.on_commit {
        if let Err(problem) = fleet
            .grant(id.to_owned(), on_commit.clone(), draft.facts.clone())
            .await
        {
            clusters
                .iter()
                .for_each(|it| it.handle.note_unconfirmed(&ended(&problem)));
        }
        return;
    }

    let mut requests = BTreeMap::new();
    for cluster in &clusters {
        let preview = previews.iter().find(|it| it.cluster.name == cluster.name);
        match preview.map_or_else(|| Ok(request.clone()), |preview| preview.bound(&request)) {
            Ok(own) if draft.scope == Scope::Cluster || draft.is_partial() => {
                drop(requests.insert(cluster.name.clone(), own))
            }
            Ok(own) => drop(requests.insert(cluster.name.clone(), own.of_stage())),
            Err(problem) => cluster.handle.note_unconfirmed(&ended(&problem)),
        }
    }

    if draft.scope == Scope::Cluster {
        let handle = &draft.context.handle;
        if let Some(own) = requests.into_values().next() {
            handle.note_unconfirmed(&handle.submit_as(id, own).await.entry);
        }
    } else if !requests.is_empty() {
        // A stop is stored in every cluster, also in those that the caller may not see.
        for done in fleet
            .whole()
            .act(FleetAction::of_each(id, request.clone(), requests))
            .await
            .clusters
        {
            let own = clusters.iter().filter(|cluster| cluster.name == done.name);
            own.for_each(|cluster| cluster.handle.note_unconfirmed(&done.action));
        }
    }
}
