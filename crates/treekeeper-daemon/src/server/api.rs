//! The API's read-only routes. They return the same reports as the commands with `--json`, with the same secrets
//! masked, and with a size limit.

use std::fmt;
use std::sync::Arc;

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, RawQuery};
use axum::http::StatusCode;
use axum::response::Response;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use treekeeper_app::inspect::history::EntryName;
use treekeeper_app::service::{Answer, Format, Preview, Printed, Query as ClusterQuery, View};
use treekeeper_controller::znode_path::live_path;
use treekeeper_model::Problem;
use treekeeper_plan::Style;
use treekeeper_report::hint::Invocation;
use treekeeper_report::reply::Reply;
use treekeeper_report::status::status_reply;
use treekeeper_sync::action::{PathText, Role};

use super::answer::{Handled, bad_request};
use super::form::fields;
use super::gate::{forbidden, withheld};
use super::{Context, RequestContext, answer};
use crate::supervisor::absent_if_unknown;

/// The maximum size of a response.
const ANSWER_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The limits on list lengths that are tried in turn, until a response fits.
const ITEMS_MAX: [usize; 4] = [1_000, 100, 10, 0];

/// Returns the published state of the cluster.
pub(super) async fn status(context: Context) -> Response {
    answer::json(
        StatusCode::OK,
        &status_reply(&context.handle.snapshot().report, &Invocation::default()),
    )
}

/// Returns the present and the missing hosts.
pub(super) async fn hosts(context: Context, form: ParsedTextOption) -> Handled {
    respond_in(&context, ClusterQuery::Hosts, form).await
}

/// Returns the holder and the waiters of the lock.
pub(super) async fn lock(context: Context, form: ParsedTextOption) -> Handled {
    respond_in(&context, ClusterQuery::Lock, form).await
}

/// A read-only command.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Command {
    /// The command's query, as JSON.
    query: String,
    /// The options that shape its output, as JSON.
    view: String,
    /// The options that the commands in its next steps get, as JSON.
    reader: Option<String>,
}

/// Returns the output of a read-only command. A failure of the command is part of the output, not an HTTP error.
pub(super) async fn output(context: Context, command: ParsedQuery<Command>) -> Response {
    let parsed = command.ok().and_then(|command| {
        let query: ClusterQuery = serde_json::from_str(&command.query).ok()?;
        let view: View = serde_json::from_str(&command.view).ok()?;
        let mut reader: Invocation = match &command.reader {
            Some(reader) => serde_json::from_str(reader).ok()?,
            None => Invocation::default(),
        };
        reader.set_role(context.caller.role());
        Some((query, view, reader))
    });
    let Some((query, view, reader)) = parsed else {
        return bad_request("this daemon does not support the command or one of its options");
    };

    if !context.disclosure().allows(&query) {
        return withheld();
    }

    // A checked plan sends transactions to ZooKeeper. They cannot commit, but a viewer may not send them.
    let role = if query.checks_on_server() {
        Role::Operator
    } else {
        Role::Viewer
    };
    if let Err(denial) = context.require(role) {
        return forbidden(&denial);
    }

    let found = match query {
        ClusterQuery::Action(id) => {
            let entry = context.cluster.action(&id).await;
            entry.map(|entry| Arc::new(Answer::Action(Box::new(entry))))
        }
        query => context.reader().read(query).await,
    };

    // JSON that is too large is rendered again with shorter lists; other formats get one attempt.
    let printed = found.and_then(|found| {
        let mut limits = [usize::MAX]
            .into_iter()
            .chain(ITEMS_MAX)
            .take(if view.format == Format::Json {
                usize::MAX
            } else {
                1
            });
        let text = limits.find_map(|items_max| written(&found, view, &reader, items_max).ok());
        let text = text.ok_or_else(|| {
            Problem::error("the output exceeds the daemon's size limit").with_hint("omit --server")
        })?;
        Ok(Printed::new(text, &found.output(view, &reader)))
    });

    answer::json(
        StatusCode::OK,
        &printed.unwrap_or_else(|problem| Printed::of_problem(&problem, view, &reader)),
    )
}

/// Returns the audit log.
pub(super) async fn audit(context: Context) -> Handled {
    respond(&context, ClusterQuery::Audit, false).await
}

/// Returns an action, with its outcome once it has one.
pub(super) async fn action(context: Context, id: Result<Path<String>, PathRejection>) -> Handled {
    let Path(id) = id.map_err(|_| bad_request("expected an action id"))?;
    let entry = context.cluster.action(&id).await?;
    Ok(answer::json(StatusCode::OK, &Reply::ok(entry.report())))
}

/// Returns the daemon's recent activity.
pub(super) async fn activity(context: Context) -> Response {
    answer::json(StatusCode::OK, &Reply::ok(context.handle.activity()))
}

/// The commit or backup to plan, and the form of the response.
#[derive(Deserialize, JsonSchema)]
pub(super) struct PlanParams {
    /// Plans this commit, tag or branch instead of the newest commit.
    revision: Option<String>,
    /// Plans a rollback to this commit instead.
    back_to: Option<String>,
    /// Plans the restore of this backup instead.
    restore: Option<u64>,
    /// With `restore`: only these znodes and their descendants.
    #[serde(skip)]
    #[schemars(!skip, default, with = "Vec<PathText>")]
    path: Vec<String>,
    /// Adds the text that the command prints.
    #[serde(default)]
    text: bool,
}

/// Whether a response includes the text that the command prints.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Form {
    /// Adds the text that the command prints.
    #[serde(default)]
    text: bool,
}

type ParsedTextOption = Result<Query<Form>, QueryRejection>;

/// Returns the plan of a sync, a rollback or a restore.
pub(super) async fn plan(
    context: Context,
    RawQuery(query): RawQuery,
    planned: ParsedQuery<PlanParams>,
) -> Handled {
    let expected = "`back_to` must be a commit, `restore` a backup number, and `text` true or false";
    let Query(mut planned) = planned.map_err(|_| bad_request(expected))?;

    let Some(number) = planned.restore else {
        let query = planned
            .back_to
            .map_or(ClusterQuery::plan(planned.revision), ClusterQuery::rollback);
        return respond(&context, query, planned.text).await;
    };

    // `Query` cannot parse repeated parameters.
    let fields = fields(&query.unwrap_or_default()).into_iter();
    planned
        .path
        .extend(fields.filter(|(name, _)| name == "path").map(|(_, path)| path));
    let paths = planned.path.iter().map(|path| live_path(path));
    let restore = Preview::Restore {
        number,
        paths: paths.collect::<Result<_, _>>()?,
        no_backup: false,
    };
    respond(&context, ClusterQuery::Plan(restore), planned.text).await
}

/// Returns the drift from the deployed commit.
pub(super) async fn drift(context: Context, form: ParsedTextOption) -> Handled {
    respond_in(&context, ClusterQuery::Drift(None), form).await
}

/// Returns the last deployments.
pub(super) async fn history(context: Context, form: ParsedTextOption) -> Handled {
    respond_in(&context, ClusterQuery::History, form).await
}

/// Returns the changes of a deployment.
pub(super) async fn deployment(
    context: Context,
    number: Result<Path<u64>, PathRejection>,
    form: ParsedTextOption,
) -> Handled {
    let Path(number) = number.map_err(|_| bad_request("expected a deployment number"))?;
    let query = ClusterQuery::Deployment(EntryName::Number(number));
    respond_in(&context, query, form).await
}

/// The znode to read.
#[derive(Deserialize, JsonSchema)]
pub(super) struct ZnodeParams {
    /// The znode.
    #[schemars(with = "PathText")]
    path: String,
}

/// The page of a znode's children to list.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Page {
    #[serde(flatten)]
    place: ZnodeParams,
    /// Only children whose names come after this one.
    #[serde(default)]
    after: String,
}

/// The znode or property whose origin is requested.
#[derive(Deserialize, JsonSchema)]
pub(super) struct BlameParams {
    #[serde(flatten)]
    place: ZnodeParams,
    /// One property.
    key: Option<String>,
    /// Uses the files of this commit instead of the deployed one.
    revision: Option<String>,
    /// Adds the text that the command prints.
    #[serde(default)]
    text: bool,
}

type ParsedQuery<T> = Result<Query<T>, QueryRejection>;

/// Returns a page of the children of a znode.
pub(super) async fn level(context: Context, page: ParsedQuery<Page>) -> Handled {
    let Query(page) = page.map_err(no_path)?;
    let path = live_path(&page.place.path)?;
    respond(&context, ClusterQuery::Level(path, page.after), false).await
}

/// Returns a znode.
pub(super) async fn znode(context: Context, place: ParsedQuery<ZnodeParams>) -> Handled {
    let Query(place) = place.map_err(no_path)?;
    let path = live_path(&place.path)?;
    respond(&context, ClusterQuery::Znode(path), false).await
}

/// Returns the file, line and commit that define a znode.
pub(super) async fn blame(context: Context, blamed: ParsedQuery<BlameParams>) -> Handled {
    let Query(blamed) = blamed.map_err(no_path)?;
    let query = ClusterQuery::Blame {
        path: live_path(&blamed.place.path)?,
        key: blamed.key,
        revision: blamed.revision,
    };
    respond(&context, query, blamed.text).await
}

fn no_path(_: QueryRejection) -> Response {
    bad_request("`path` must be a znode path")
}

/// The parameters of a search.
#[derive(Deserialize, JsonSchema)]
pub(super) struct SearchParams {
    /// The text to find, ignoring case.
    #[schemars(length(min = 1))]
    text: String,
}

/// Returns the managed znodes that contain a text.
pub(super) async fn search(context: Context, wanted: Result<Query<SearchParams>, QueryRejection>) -> Handled {
    match wanted {
        Ok(Query(wanted)) if !wanted.text.is_empty() => {
            respond(&context, ClusterQuery::Search(wanted.text), false).await
        }
        _ => Err(bad_request("`text` must be a search string").into()),
    }
}

async fn respond_in(context: &RequestContext, query: ClusterQuery, form: ParsedTextOption) -> Handled {
    let Query(form) = form.map_err(|_| bad_request("`text` must be true or false"))?;
    respond(context, query, form.text).await
}

/// Answers a query; with `has_text`, includes the text that the command prints.
async fn respond(context: &RequestContext, query: ClusterQuery, has_text: bool) -> Handled {
    let found = context.reader().read(query).await?;
    if let Answer::Plan(plan, _) = &*found
        && let Some(failure) = plan.failure()
    {
        return Err(absent_if_unknown(failure.clone().into()).into());
    }

    let view = View::default();
    let json = View {
        format: Format::Json,
        ..View::default()
    };
    let reader = Invocation::default();
    let with_text = |items_max| {
        let json = written(&found, json, &reader, items_max)?;
        if !has_text {
            return Ok(json);
        }
        let Some(open) = json.trim_end().strip_suffix('}') else {
            return Ok::<_, fmt::Error>(json);
        };

        // Append the text as the last field of the JSON object.
        let text = written(&found, view, &reader, items_max)? + &found.output(view, &reader).footer;
        Ok(format!(
            "{},\n\"text\":{}}}\n",
            open.trim_end(),
            Value::from(text)
        ))
    };
    // Render with shorter and shorter lists until the response fits the size limit.
    Ok(fitting(with_text))
}

/// Returns a response whose lists are truncated to fit the size limit.
fn fitting(write: impl Fn(usize) -> Result<String, fmt::Error>) -> Response {
    let fits = |items_max| write(items_max).ok().filter(|it| it.len() <= ANSWER_BYTES_MAX);
    match ITEMS_MAX.into_iter().find_map(fits) {
        Some(json) => answer::text(StatusCode::OK, json),
        None => answer::refusal(
            StatusCode::CONFLICT,
            "the response is too large",
            Some("`treekeeper plan` and `treekeeper diff` show the full output"),
        ),
    }
}

/// Renders the body of a response; fails if it is too large.
fn written(found: &Answer, view: View, reader: &Invocation, items_max: usize) -> Result<String, fmt::Error> {
    let mut out = Bounded::default();
    found.write(&mut out, view, reader, Style::Plain, items_max)?;
    Ok(out.0)
}

/// A string that is limited to the maximum size of a response.
#[derive(Default)]
struct Bounded(String);

impl fmt::Write for Bounded {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.0.len() + text.len() > ANSWER_BYTES_MAX {
            return Err(fmt::Error);
        }
        self.0.push_str(text);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_items_are_truncated_to_fit_the_size_limit() {
        let item = "x".repeat(100_000);
        let answer = |items: usize| {
            let shown = std::cell::Cell::new(0);
            let response = fitting(|items_max| {
                shown.set(items.min(items_max));
                Ok(item.repeat(items.min(items_max)))
            });
            (response.status().as_u16(), shown.get())
        };
        assert_eq!(answer(5), (200, 5));
        assert_eq!(answer(5_000), (200, 10));
        let too_long = fitting(|_| Ok("x".repeat(5_000_000)));
        assert_eq!(too_long.status(), StatusCode::CONFLICT);
    }
}
