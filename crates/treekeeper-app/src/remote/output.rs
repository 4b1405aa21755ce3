//! Requests the rendered output of a read-only command from a daemon.

use serde::Deserialize;
use serde_json::Value;
use treekeeper_core::outcome::exit::Exit;
use treekeeper_core::report::Line;
use treekeeper_core::report::audit::{AuditEntry, AuditReport};
use treekeeper_core::report::hint::{Invocation, Scope};
use treekeeper_model::ZnodePath;
use treekeeper_model::code::Code;
use treekeeper_sync::action::Overrides;

use super::DaemonClient;
use crate::problem::{Kind, Problem};
use crate::service::{Format, Output, Preview, Printed, Query, SyncPreview, View};

impl DaemonClient {
    /// Returns the output of a read-only command.
    ///
    /// # Errors
    /// Fails if the daemon does not respond or refuses the request.
    pub async fn output(&self, query: &Query, view: View, reader: &Invocation) -> Result<Printed, Problem> {
        let json =
            |text: serde_json::Result<String>| text.unwrap_or_else(|_| unreachable!("it is plain JSON"));
        let query_json = json(serde_json::to_string(query));
        let view_json = json(serde_json::to_string(&view));
        let reader_json = json(serde_json::to_string(&reader.within(&[
            Scope::Server,
            Scope::Cluster,
            Scope::Machine,
        ])));
        match self
            .read_with(
                "output",
                &[
                    ("query", &query_json),
                    ("view", &view_json),
                    ("reader", &reader_json),
                ],
            )
            .await
        {
            Err(problem) if problem.kind == Kind::Absent => self.of_old_daemon(query, view).await,
            answer => Printed::deserialize(answer?).map_err(|error| self.unexpected_response(error)),
        }
    }

    /// Reads the report behind a command from a daemon of 0.3.0 or earlier, which renders no output.
    async fn of_old_daemon(&self, query: &Query, view: View) -> Result<Printed, Problem> {
        let too_old = || {
            Problem::error("this daemon is too old for the command or one of its options")
                .with_hint("upgrade the daemon")
        };

        if (view.full && !matches!(query, Query::Status { .. })) || view.format == Format::Markdown {
            return Err(too_old());
        }
        let (route, mut parameters) = old_route(query).ok_or_else(too_old)?;
        if view.format == Format::Text {
            parameters.push(("text", "true".to_owned()));
        }
        let parameters: Vec<(&str, &str)> = parameters
            .iter()
            .map(|(name, value)| (*name, &value[..]))
            .collect();
        let report = self.read_with(&route, &parameters).await?;

        let mut output = Output {
            heading: Vec::new(),
            footer: String::new(),
            messages: Vec::new(),
            exit: Exit::Done,
        };
        let text = match query {
            Query::Audit => AuditReport::deserialize(&report)
                .ok()
                .map(|log| log.entries.iter().map(AuditEntry::text).collect()),
            Query::Action(_) => AuditEntry::deserialize(&report["action"])
                .ok()
                .map(|entry| entry.details(&Invocation::default())),
            Query::Plan(_) | Query::Drift(_) => {
                (output.messages, output.exit) = of_old_plan(&report, query, view)?;
                report["text"].as_str().map(str::to_owned)
            }
            _ => report["text"].as_str().map(str::to_owned),
        };

        let text = if view.format == Format::Json {
            Some(format!("{report:#}\n"))
        } else {
            text
        };
        Ok(Printed::new(text.ok_or_else(too_old)?, &output))
    }
}

/// Returns the route and the parameters of a query, if an earlier release can answer it.
fn old_route(query: &Query) -> Option<(String, Vec<(&'static str, String)>)> {
    let path = |path: &ZnodePath| ("path", path.as_str().to_owned());
    let (route, parameters) = match query {
        Query::Status { fetch: false } => ("status", Vec::new()),
        // The old route takes no options for a sync, so only the plain plan can be requested.
        Query::Plan(Preview::Sync(sync))
            if *sync
                == (SyncPreview {
                    fetch: true,
                    ..SyncPreview::default()
                }) =>
        {
            ("plan", Vec::new())
        }
        Query::Plan(Preview::Rollback { target, overrides }) if *overrides == Overrides::default() => {
            ("plan", vec![("back_to", target.clone())])
        }
        Query::Plan(Preview::Restore {
            number,
            paths,
            no_backup: false,
        }) => (
            "plan",
            paths
                .iter()
                .map(path)
                .chain([("restore", number.to_string())])
                .collect(),
        ),
        Query::Drift(None) => ("drift", Vec::new()),
        Query::Hosts => ("hosts", Vec::new()),
        Query::History => ("history", Vec::new()),
        Query::Audit => ("audit", Vec::new()),
        Query::Deployment(number) => return Some((format!("history/{number}"), Vec::new())),
        // The id becomes part of the URL's path without escaping.
        Query::Action(id) if id.bytes().all(|byte| byte.is_ascii_alphanumeric()) => {
            return Some((format!("actions/{id}"), Vec::new()));
        }
        Query::Blame {
            path: znode,
            key,
            revision,
        } => {
            let others = [("key", key), ("revision", revision)]
                .map(|(name, value)| (name, value.clone().unwrap_or_default()));
            ("blame", others.into_iter().chain([path(znode)]).collect())
        }
        _ => return None,
    };
    Some((route.to_owned(), parameters))
}

/// Returns the messages and the exit code of a plan.
fn of_old_plan(report: &Value, query: &Query, view: View) -> Result<(Vec<Line>, Exit), Problem> {
    let texts = |field: &str| Vec::<String>::deserialize(&report[field]).unwrap_or_default();
    let reasons = texts("reasons");
    let codes = texts("codes");
    if report["plan"].is_null() {
        return Err(Problem::error(reasons.join("; ")));
    }

    let has = |code: Code| codes.iter().any(|known| known == code.as_str());
    // The preview of a rollback or a restore is a dry run: if it has blockers, it exits as the real command
    // would. A plain plan only warns about them.
    let is_dry_run = matches!(
        query,
        Query::Plan(Preview::Rollback { .. } | Preview::Restore { .. })
    ) && !codes.is_empty();
    let differs = ["created", "changed", "deleted", "acls_changed"]
        .iter()
        .any(|count| report["plan"]["counts"][count].as_u64() > Some(0));
    let exit = match is_dry_run {
        _ if view.exit_code && differs => Exit::Differences,
        true if has(Code::STOPPED) => Exit::Stopped,
        true if has(Code::NOT_CONVERGED) || has(Code::MISSING_HOSTS) => Exit::NotConverged,
        true => Exit::Refused,
        false => Exit::Done,
    };

    let blocked = reasons
        .iter()
        .map(|reason| format!("a sync would be blocked now: {reason}"));
    Ok((
        texts("warnings")
            .into_iter()
            .chain(blocked)
            .map(Line::Warning)
            .collect(),
        exit,
    ))
}
