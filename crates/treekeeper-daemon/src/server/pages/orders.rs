//! The forms of actions, each with a description of its effect and the equivalent command.
//!
//! A form has only the fields that the API accepts, and is handled by the same code: no action runs here.

use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;
use serde_json::{Map, Value};
use treekeeper_app::Problem;
use treekeeper_app::duration::until;
use treekeeper_app::service::{Answer, Preview, Query as ClusterQuery};
use treekeeper_model::{CommandLine, Phrase, Revision, shell_word, short_version};
use treekeeper_sync::action::{ActionKind, Overrides};

use super::changes::ChangeRange;
use super::commit::Commit;
use super::plan::Outline;
use super::review::Review;
use super::steps::warning;
use super::{Frame, can_return_to, may, show};
use crate::server::form::{address, fields};
use crate::server::gate::Caller;
use crate::server::{RequestContext, actions, answer};

/// The form of an action.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ActionForm {
    /// The action's name in the API.
    pub(crate) name: &'static str,
    /// The form's URL path.
    pub(crate) address: &'static str,
    pub(crate) kind: ActionKind,
    /// The button's label.
    pub(super) title: &'static str,
    /// A description of the action's effect.
    about: &'static str,
    /// Whether the action blocks other users or reverses an earlier decision.
    pub(super) is_grave: bool,
    needs_reason: bool,
}

const fn act(
    name: &'static str,
    address: &'static str,
    kind: ActionKind,
    title: &'static str,
    about: &'static str,
) -> ActionForm {
    ActionForm {
        name,
        address,
        kind,
        title,
        about,
        is_grave: false,
        needs_reason: false,
    }
}

const fn grave(
    name: &'static str,
    address: &'static str,
    kind: ActionKind,
    title: &'static str,
    about: &'static str,
) -> ActionForm {
    ActionForm {
        is_grave: true,
        needs_reason: true,
        ..act(name, address, kind, title, about)
    }
}

/// How long a submitted form waits for the daemon to read the cluster again.
const REFRESH_MAX: std::time::Duration = std::time::Duration::from_secs(1);

/// All forms.
pub(crate) const ACTION_FORMS: [ActionForm; 12] = [
    act(
        "sync",
        "/orders/sync",
        ActionKind::Sync,
        "Sync now",
        "Deploys the newest commit, even if syncs are manual or paused.",
    ),
    grave(
        "stop",
        "/orders/stop",
        ActionKind::Stop,
        "Stop everything",
        "Blocks all syncs and deploys until you resume. The deployed commit stays live.",
    ),
    act(
        "resume",
        "/orders/resume",
        ActionKind::Resume,
        "Resume",
        "Lifts ALL STOP or a pause of host deploys. Other holds remain in effect.",
    ),
    act(
        "pause",
        "/orders/pause",
        ActionKind::Pause,
        "Pause",
        "Suspends automatic syncs, self-healing or host deploys. The pause expires automatically.",
    ),
    act(
        "unpause",
        "/orders/unpause",
        ActionKind::Pause,
        "End the pause",
        "Resumes automatic syncs or self-healing now.",
    ),
    grave(
        "rollback",
        "/orders/rollback",
        ActionKind::Rollback,
        "Roll back",
        "Deploys an earlier commit and pins the cluster at that commit until you remove the pin.",
    ),
    act(
        "unpin",
        "/orders/unpin",
        ActionKind::Unpin,
        "Unpin",
        "Removes the pin, so that syncs follow the branch again.",
    ),
    act(
        "heal",
        "/orders/heal",
        ActionKind::Heal,
        "Heal",
        "Reverts drift to the deployed commit, including znodes that self-healing skips.",
    ),
    act(
        "retry",
        "/orders/retry",
        ActionKind::Retry,
        "Retry",
        "Allows a failed commit to be tried again. A retry does not lift a stop, pause or pin.",
    ),
    act(
        "drain",
        "/orders/drain",
        ActionKind::Drain,
        "Drain",
        "Takes a host out of service, so that nothing waits for the host. Stop the host's agent first.",
    ),
    act(
        "remove-host",
        "/orders/remove-host",
        ActionKind::RemoveHost,
        "Remove",
        "Removes a host from the roster. Stop the host's agent first.",
    ),
    grave(
        "abort",
        "/orders/abort",
        ActionKind::Abort,
        "Abort",
        "Aborts the running operation. Changes that are already written remain, and the next sync applies \
         the rest.",
    ),
];

/// The start of an API call, for actions that no command performs.
const CALL: &str = "curl -X POST -H \"Authorization: Bearer $TREEKEEPER_TOKEN\"";

impl ActionForm {
    /// Returns the form of the action with this name.
    pub(super) fn named(name: &str) -> Option<ActionForm> {
        ACTION_FORMS.into_iter().find(|act| act.name == name)
    }

    /// Returns the equivalent command, given the deployed commit; `None` if only the API has the action.
    fn command(&self, params: &FormParams, deployed: Option<&Revision>) -> Option<CommandLine> {
        let path = Some(&params.path).filter(|path| !path.is_empty());
        let for_two_hours = ["--until", "2h", "--reason", "REASON"];
        let line = match self.name {
            "stop" => CommandLine::new("stop --reason REASON"),
            "pause" if path.is_none() => CommandLine::new("pause --sync").with_all(for_two_hours),
            "pause" => CommandLine::new("pause --heal")
                .with_all(path)
                .with_all(for_two_hours),
            "unpause" if params.what == "sync" => CommandLine::new("resume --sync"),
            "unpause" => CommandLine::new("resume --heal").with_all(path),
            "rollback" if params.target.is_empty() => CommandLine::new("rollback COMMIT"),
            "rollback" => CommandLine::new("rollback").with(short_version(&params.target)),
            "heal" if path.is_none() => {
                CommandLine::new("sync --repair --revision").with(short_version(deployed?.as_str()))
            }
            "retry" | "resume" if !params.commit.is_empty() => {
                CommandLine::new(self.name).with(short_version(&params.commit))
            }
            "drain" => CommandLine::new("hosts drain").with(&params.host),
            "remove-host" => CommandLine::new("hosts remove").with(&params.host),
            "heal" | "abort" => return None,
            name => CommandLine::new(name),
        };
        Some(line)
    }

    /// Returns the equivalent request to a cluster's API.
    fn call(&self, api: &str, params: &FormParams) -> String {
        let call = format!("{CALL} {}", shell_word(&format!("{api}/{}", self.name)));
        if params.path.is_empty() {
            return call;
        }
        let body = serde_json::json!({ "path": params.path }).to_string();
        format!("{call} -d {}", shell_word(&body))
    }
}

/// The query parameters that prefill a form.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct FormParams {
    /// The commit of a rollback.
    target: String,
    /// The commit whose plan was shown, for a sync or a heal; the commit of a retry; the version of a resume.
    commit: String,
    /// The host to drain or remove.
    host: String,
    /// The znode of a heal or a pause.
    path: String,
    /// The kind of pause to end.
    what: String,

    prune_roots: bool,
    root: String,
    from: usize,
}

/// The page of a form.
#[derive(Template)]
#[template(path = "order.html")]
struct ActionFormPage {
    frame: Frame,
    act: ActionForm,
    asked: FormParams,
    command: String,
    /// The commit that the action deploys or reverts to.
    commit: Commit,
    /// Whether another commit has replaced the one that the link named.
    is_replaced: bool,
    /// The plan of a sync or a rollback, or of the sync that follows an unpin.
    outline: Option<Outline>,
    /// The required role, if the caller lacks it.
    needs: &'static str,
    /// Whether tokens are configured; without them, the dashboard is read-only.
    has_tokens: bool,
    /// Whether the commit of a rollback has failed, or was rolled back.
    is_rejected: bool,
    warning: Option<Phrase>,
}

impl ActionFormPage {
    /// Returns the reviewed action, if it needs overrides.
    fn overriding(&self) -> Option<&Review> {
        let review = self.outline.as_ref()?.review.as_ref();
        review.filter(|review| review.overrides.overrides_anything())
    }

    /// Returns whether the action would be refused with any overrides.
    fn is_refused(&self) -> bool {
        let has_no_review = self
            .outline
            .as_ref()
            .is_some_and(|outline| outline.review.is_none());
        has_no_review && self.act.kind != ActionKind::Unpin
    }

    /// Returns whether the commit of a rollback is still to be chosen.
    fn is_open(&self) -> bool {
        let is_planned = self.outline.as_ref().is_some_and(|outline| outline.is_planned);
        self.act.name == "rollback" && (!is_planned || self.is_rejected)
    }
}

/// Returns the form of an action; that of a sync, a rollback or an unpin includes its plan.
pub(crate) async fn show_form(
    Extension(context): Extension<Arc<RequestContext>>,
    Extension(caller): Extension<Caller>,
    uri: Uri,
    Query(mut params): Query<FormParams>,
) -> Response {
    let Some(mut act) = ActionForm::named(uri.path().trim_start_matches("/orders/")) else {
        return answer::refusal(StatusCode::NOT_FOUND, "not found", None);
    };
    let query = match act.name {
        "rollback" if !params.target.is_empty() => Some(ClusterQuery::Plan(Preview::Rollback {
            target: params.target.clone(),
            overrides: Overrides {
                prune_roots: params.prune_roots,
                ..Overrides::default()
            },
        })),
        // The plan of a named commit would skip the gates of its stage.
        "sync" | "unpin" => Some(ClusterQuery::plan(None)),
        _ => None,
    };
    // Planning a sync overwrites `params.commit`. Keep the link's commit, to tell if it was superseded.
    let linked = params.commit.clone();
    let outline = match query {
        Some(query) => match planned(&context, act, query, &mut params).await {
            Ok(outline) if act.kind == ActionKind::Unpin => Some(outline.after_unpin()),
            Ok(outline) => Some(outline),
            // An unpin needs no plan, and the form links to the page that shows the error.
            Err(_) if act.kind == ActionKind::Unpin => None,
            Err(problem) => return answer::problem(&problem),
        },
        None => None,
    };

    // The overrides of a sync determine its title and its role.
    let review = outline.as_ref().and_then(|outline| outline.review.as_ref());
    let mut role = act.kind.role();
    if params.commit.is_empty() && context.handle.are_hosts_paused() {
        role = act.kind.least_role();
    }
    if let Some(review) = review
        && act.kind == ActionKind::Sync
    {
        let button = review.sync_button();
        act.title = button.title;
        act.is_grave = button.is_plain;
        role = button.role;
    }
    let needs = if may(&context, &caller, role) {
        ""
    } else {
        role.into_str()
    };

    let report = context.handle.snapshot().report;
    // Choose the commit that the action would deploy or revert to.
    let id = match act.name {
        "sync" | "heal" | "retry" | "resume" | "unpin" if !params.commit.is_empty() => {
            Some(params.commit.as_str())
        }
        "sync" | "unpin" => report.target().map(Revision::as_str),
        "resume" | "unpause" if report.known.is_behind() && params.what != "heal" => {
            report.target().map(Revision::as_str)
        }
        "heal" => report.commit().map(Revision::as_str),
        "rollback" => Some(params.target.as_str()),
        _ => None,
    };
    let cluster = (!context.fleet.sources.is_empty()).then(|| format!("/clusters/{}", context.cluster.name));
    let api = format!("{}/api/v1{}", context.url, cluster.unwrap_or_default());
    let frame = Frame::new(&context, &caller, "", act.title);
    let command = match review {
        Some(review) if review.overrides.overrides_anything() => Some(review.command.clone()),
        _ => act.command(&params, report.commit()),
    };
    let page = ActionFormPage {
        commit: Commit::read(&context, id.unwrap_or_default()).await,
        command: command.map_or_else(|| act.call(&api, &params), |command| frame.command(&command)),
        frame,
        warning: warning(act.kind, &report),
        is_replaced: !linked.is_empty() && linked != params.commit,
        is_rejected: act.name == "rollback" && !can_return_to(&report, &params.target),
        outline,
        needs,
        has_tokens: context.oidc().is_some() || !context.server_config.borrow().tokens.is_empty(),
        act,
        asked: params,
    };
    show(StatusCode::OK, &page)
}

/// Returns the plan for a form, and resolves a rollback's target to a commit id. Unlike "one deployment back", the id
/// does not change with the next deployment.
async fn planned(
    context: &RequestContext,
    act: ActionForm,
    query: ClusterQuery,
    params: &mut FormParams,
) -> Result<Outline, Problem> {
    let answer = context.reader().read(query).await?;
    let Answer::Plan(plan, places) = &*answer else {
        unreachable!("a plan answers a question about one");
    };
    if let Some(commit) = plan.attempt().commit {
        if act.kind == ActionKind::Rollback {
            params.target = commit.to_string();
        } else {
            params.commit = commit.to_string();
        }
    }

    let parameters = [
        ("target", &params.target[..]),
        ("commit", &params.commit),
        ("prune_roots", if params.prune_roots { "true" } else { "" }),
    ];
    let part = ChangeRange {
        page: act.address,
        parameters: &parameters,
        root: &params.root,
        from: params.from,
    };
    Ok(Outline::of(plan, places, part))
}

/// Submits the action of a form, and redirects to its outcome.
pub(crate) async fn submit(
    context: Extension<Arc<RequestContext>>,
    caller: Extension<Caller>,
    uri: Uri,
    body: String,
) -> Response {
    let Some(act) = ActionForm::named(uri.path().trim_start_matches("/orders/")) else {
        return answer::refusal(StatusCode::NOT_FOUND, "not found", None);
    };
    let response = match body_of(&body) {
        Ok(mut body) => {
            // The caller was authorized only for this cluster's stage.
            if act.kind == ActionKind::Retry {
                body.insert("stage".to_owned(), context.cluster.stage.clone().into());
            }
            actions::take(&context, &caller, act.kind, body).await
        }
        Err(problem) => answer::problem(&problem),
    };
    // The overview must not show the state from before the action.
    let _ = tokio::time::timeout(REFRESH_MAX, context.handle.refresh()).await;
    match response.extensions().get::<actions::ActionId>() {
        Some(actions::ActionId(id)) => Redirect::to(&address("/", &[("order", id)])).into_response(),
        None => response,
    }
}

/// Converts a submitted form into the body of an API request.
pub(super) fn body_of(form: &str) -> Result<Map<String, Value>, Problem> {
    let mut fields = fields(form);
    fields.retain(|(_, value)| !value.trim().is_empty());
    let is_of_hosts = fields
        .iter()
        .any(|(name, value)| name == "what" && value == "hosts");
    let mut body = Map::new();
    for (name, value) in fields {
        let value = value.trim().to_owned();
        match &name[..] {
            "force" => body.insert(name, Value::Bool(true)),
            "overrides" => {
                body.extend(actions::body(value.as_bytes())?);
                None
            }
            "allow_reindex" => body.insert(name, value.split('/').collect()),
            // A pause of the hosts does not expire.
            "until" | "path" if is_of_hosts => None,
            "until" => body.insert(name, until(&value)?.to_string().into()),
            _ => body.insert(name, value.into()),
        };
    }
    Ok(body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn form_fields_are_converted_to_an_api_request_body() {
        let said = |form| {
            body_of(form).map_or_else(
                |problem| problem.to_string(),
                |body| Value::Object(body).to_string(),
            )
        };
        let forms = [
            "reason=a+%3Cb%3E&force=on",
            "what=hosts&until=2h&path=/a&reason=",
            "what=heal&until=2h&path=%2Fa",
            "what=sync&until=soon",
        ];
        insta::assert_snapshot!(forms.map(said).join("\n"), @r#"
        {"force":true,"reason":"a <b>"}
        {"what":"hosts"}
        {"path":"/a","until":"2h","what":"heal"}
        "soon" is not a valid time
        "#);
    }

    #[test]
    fn equivalent_commands_are_shell_quoted() {
        let target = |target: &str| FormParams {
            target: target.to_owned(),
            ..FormParams::default()
        };
        let act = ActionForm::named("rollback").unwrap();
        let commands =
            ["", "abc", "a; rm -rf '/'"].map(|name| act.command(&target(name), None).unwrap().to_string());
        insta::assert_snapshot!(commands.join("\n"), @r"
        treekeeper rollback COMMIT
        treekeeper rollback abc
        treekeeper rollback 'a; rm -rf '\''/'\'''
        ");
        let heal = FormParams {
            path: "/a".to_owned(),
            ..FormParams::default()
        };
        let act = ActionForm::named("heal").unwrap();
        insta::assert_snapshot!(act.call("http://tk/api/v1", &heal), @r#"curl -X POST -H "Authorization: Bearer $TREEKEEPER_TOKEN" http://tk/api/v1/heal -d '{"path":"/a"}'"#);
    }
}
