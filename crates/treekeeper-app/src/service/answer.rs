//! Renders the answers to queries. A command and a daemon produce the same output.

use std::fmt::{self, Write};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{Problem, ZnodePath, printable_json};
use treekeeper_plan::Style;
use treekeeper_report::Line;
use treekeeper_report::audit::{AuditEntry, AuditReport, Message};
use treekeeper_report::blame::BlameReport;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_report::hint::Invocation;
use treekeeper_report::history::{Commits, HistoryReport, KnownDeployment};
use treekeeper_report::hosts::HostsReport;
use treekeeper_report::lock::LockReport;
use treekeeper_report::masked_plan::{MaskedPlan, MessageOptions};
use treekeeper_report::problem::problem_reply;
use treekeeper_report::reading::Rows;
use treekeeper_report::reply::Reply;
use treekeeper_report::status::{MonitorReport, cluster_finding, status_reply, status_text, time_rows};
use treekeeper_report::znode::{LevelReport, SearchReport};
use treekeeper_solr::SolrCloud;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_status::{ClusterStatus, StatusInputs};
use treekeeper_sync::operation::Timestamp;

use crate::inspect::browse::{ValueExcerpt, ZnodeDetails};
use crate::inspect::places::SourceLines;

/// The answer to a query. Every way to render it masks secrets.
#[derive(Debug)]
pub enum Answer {
    Status(StatusAnswer),
    Monitor(StatusAnswer),
    Plan(MaskedPlan, SourceLines),
    Hosts(HostsReport),
    Lock(Box<LockReport>),
    History(HistoryReport, Commits),
    Deployment(Box<KnownDeployment>, MaskedPlan, Commits),
    Level(LevelReport),
    Znode(ZnodeDetails),
    Blame(BlameReport),
    Audit(AuditReport),
    Action(Box<AuditEntry>),
    Search(SearchReport),
    Values(Vec<ValueExcerpt>),
    Collections(Vec<(ZnodePath, SolrCloud)>),
    Reading(Box<ReadingWithDrift>),
}

/// A status, and how it was observed.
#[derive(Clone, Debug)]
pub struct StatusAnswer {
    pub status: Box<ClusterStatus>,
    /// Whether a daemon has published the status, so that the text shows its times.
    pub is_published: bool,
    pub subjects: Subjects,
    pub warnings: Vec<String>,
    /// Why a command could not read the cluster.
    pub problem: Option<Problem>,
}

/// The output options of a read-only command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct View {
    pub format: Format,
    /// Whether long values are shown in full.
    pub full: bool,
    /// Whether summaries are left out.
    pub quiet: bool,
    /// Whether the exit code reports differences.
    pub exit_code: bool,
}

/// The format of standard output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    #[default]
    Text,
    Json,
    /// Only for plans.
    Markdown,
    /// Only for `monitor`.
    Nagios,
}

/// The messages that a command prints around the body of an answer, and its exit code.
#[derive(Clone, Debug)]
pub struct Output {
    /// For standard error, before the body.
    pub heading: Vec<Line>,
    /// For standard output, after the body; unlike the body, it holds none of the cluster's data.
    pub footer: String,
    /// For standard error, at the end.
    pub messages: Vec<Line>,
    pub exit: Exit,
}

/// The output of a command, as a daemon sends it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Printed {
    /// For standard error, before `text`.
    pub heading: Vec<Message>,
    /// For standard output.
    pub text: String,
    /// For standard output, after `text`.
    pub footer: String,
    /// For standard error, at the end.
    pub messages: Vec<Message>,
    pub exit_code: u8,
}

/// A report of deployments, with the metadata of their commits.
#[derive(Serialize, JsonSchema)]
pub struct WithCommits<'a, T> {
    #[serde(flatten)]
    report: &'a T,
    #[schemars(with = "Commits")]
    commits: &'a Commits,
}

impl StatusAnswer {
    /// Returns the status that a daemon has published.
    pub fn published(status: ClusterStatus) -> StatusAnswer {
        StatusAnswer {
            is_published: true,
            ..StatusAnswer::local(status)
        }
    }

    pub(super) fn local(status: ClusterStatus) -> StatusAnswer {
        StatusAnswer {
            status: Box::new(status),
            is_published: false,
            subjects: Subjects::default(),
            warnings: Vec::new(),
            problem: None,
        }
    }

    pub(super) fn unreachable(problem: Problem) -> StatusAnswer {
        let known = StatusInputs {
            outage: Some(problem.message().to_owned()),
            ..StatusInputs::default()
        };
        StatusAnswer {
            problem: Some(problem),
            ..StatusAnswer::local(ClusterStatus::of(&known))
        }
    }
}

impl Answer {
    /// Writes the body of the answer. In JSON, each list of a plan has at most `items_max` entries.
    ///
    /// # Errors
    /// Fails if writing to `out` fails.
    pub fn write(
        &self,
        out: &mut impl Write,
        view: View,
        reader: &Invocation,
        style: Style,
        items_max: usize,
    ) -> fmt::Result {
        let now = Timestamp::now();
        let text = match (self, view.format) {
            (_, Format::Json) => return self.write_json(out, reader, items_max),
            (Answer::Plan(plan, _), Format::Markdown) => plan.markdown(reader),
            (Answer::Plan(plan, _), _) if plan.is_made() => return plan.write_text(out, style, view.full),
            (Answer::Deployment(report, plan, commits), _) => {
                writeln!(out, "{}", report.title())?;
                out.write_str(&report.commit_lines(commits))?;
                return plan.write_text(out, style, view.full);
            }
            (Answer::Status(answer), _) if answer.problem.is_none() => {
                let rows = if view.full { Rows::All } else { Rows::Notable };
                let text = status_text(&answer.status, &answer.subjects, reader, rows, now);
                if answer.is_published {
                    text + &time_rows(&answer.status, rows, now)
                } else {
                    text
                }
            }
            (Answer::Monitor(answer), Format::Nagios) => {
                cluster_finding(&answer.status, now).to_nagios() + "\n"
            }
            (Answer::Monitor(answer), _) => cluster_finding(&answer.status, now).text + "\n",
            (Answer::Hosts(report), _) => report.text(now),
            (Answer::Lock(report), _) => report.text(now),
            (Answer::History(report, commits), _) => report.text(commits, reader).unwrap_or_default(),
            (Answer::Blame(report), _) => report.text(reader),
            (Answer::Audit(log), _) => log.entries.iter().map(AuditEntry::text).collect(),
            (Answer::Action(entry), _) => entry.details(reader),
            _ => String::new(),
        };
        out.write_str(&text)
    }

    /// Returns the messages around the body, and the exit code.
    pub fn output(&self, view: View, reader: &Invocation) -> Output {
        let is_text = view.format == Format::Text;
        let mut output = Output {
            heading: Vec::new(),
            footer: String::new(),
            messages: Vec::new(),
            exit: Exit::Done,
        };

        let options = MessageOptions {
            is_text,
            quiet: view.quiet,
            is_markdown: view.format == Format::Markdown,
        };
        let empty = |text: &str| vec![Line::Text(text.to_owned())];
        match self {
            Answer::Plan(plan, _) => {
                if !view.quiet {
                    output.heading.extend(plan.heading(is_text));
                }
                // After a server check, the footer says that ZooKeeper would accept the plan.
                if is_text && let Some(line) = plan.accepted() {
                    output.footer = line + "\n";
                }
                output.messages = plan.messages(options);
                output.exit = plan.exit(view.exit_code);
            }
            Answer::Deployment(report, plan, _) => {
                if is_text {
                    output.footer.push_str(&report.closing_lines(reader));
                }
                output.heading = plan.messages(options);
            }
            Answer::Status(StatusAnswer {
                status,
                warnings,
                problem,
                ..
            }) => {
                output.heading = warnings.iter().cloned().map(Line::warning).collect();
                output
                    .messages
                    .extend(problem.iter().flat_map(|problem| Conclusion::from(problem).lines));
                output.exit = match status.known.outage {
                    _ if view.exit_code => status.exit(),
                    None if !status.known.git.is_missed => Exit::Done,
                    _ => Exit::Error,
                };
            }
            Answer::Monitor(it) => {
                output.exit = Exit::of_level(cluster_finding(&it.status, Timestamp::now()).level)
            }
            Answer::History(report, _) if is_text && report.deployments.is_empty() => {
                output.messages = empty("No deployments recorded yet.");
            }
            Answer::Audit(log) => {
                if is_text && log.entries.is_empty() {
                    output.messages = empty("No actions recorded yet.");
                }
                output.messages.extend(log.fault().map(Line::warning));
            }
            _ => {}
        }
        output
    }

    /// Writes the answer as one JSON reply.
    fn write_json(&self, out: &mut impl Write, reader: &Invocation, items_max: usize) -> fmt::Result {
        let text = match self {
            Answer::Plan(plan, _) => return plan.write_json(out, items_max),
            Answer::Deployment(report, plan, commits) => {
                let mut json = String::new();
                plan.write_json(&mut json, items_max)?;
                Reply::ok(WithCommits { report, commits }).with("plan", json.trim_end()) + "\n"
            }
            Answer::Znode(seen) => Reply::ok(&seen.report).with("properties", &seen.properties) + "\n",
            Answer::Status(answer) => {
                let mut reply = status_reply(&answer.status, reader);
                if let Some(problem) = &answer.problem {
                    let error = problem_reply(problem, reader);
                    reply.outcome = error.outcome;
                    reply.codes = error.codes;
                    reply.body.error = Some(error.body);
                }
                json(&reply)?
            }
            Answer::Monitor(answer) => json(&MonitorReport::reply(
                &cluster_finding(&answer.status, Timestamp::now()),
                Some(&answer.status),
            ))?,
            Answer::Hosts(report) => json(&Reply::ok(report))?,
            Answer::Lock(report) => json(&Reply::ok(report))?,
            Answer::History(report, commits) => json(&Reply::ok(WithCommits { report, commits }))?,
            Answer::Level(report) => json(&Reply::ok(report))?,
            Answer::Blame(report) => json(&Reply::ok(report))?,
            Answer::Audit(report) => json(&Reply::ok(report))?,
            Answer::Action(entry) => json(&Reply::ok(entry.report()))?,
            Answer::Search(report) => json(&Reply::ok(report))?,
            Answer::Values(_) | Answer::Collections(_) | Answer::Reading(_) => {
                unreachable!("the API cannot ask for these")
            }
        };
        out.write_str(&printable_json(&text))
    }
}

impl Printed {
    /// Returns the output with this body.
    pub fn new(text: String, output: &Output) -> Printed {
        let messages = |lines: &[Line]| lines.iter().map(Message::whole).collect();
        Printed {
            heading: messages(&output.heading),
            text,
            footer: output.footer.clone(),
            messages: messages(&output.messages),
            exit_code: output.exit as u8,
        }
    }

    /// Returns the output of a command that has failed.
    pub fn of_problem(problem: &Problem, view: View, reader: &Invocation) -> Printed {
        let Conclusion { lines, exit, .. } = problem.into();
        let text = if view.format == Format::Json {
            json(&problem_reply(problem, reader)).unwrap_or_default()
        } else {
            String::new()
        };
        let output = Output {
            heading: Vec::new(),
            footer: String::new(),
            messages: lines,
            exit,
        };
        Printed::new(text, &output)
    }

    /// Returns the messages around the body, and the exit code.
    pub fn output(&self) -> Output {
        let lines = |messages: &[Message]| messages.iter().map(Message::line).collect();
        Output {
            heading: lines(&self.heading),
            footer: self.footer.clone(),
            messages: lines(&self.messages),
            exit: Exit::from_number(self.exit_code),
        }
    }
}

/// Returns a report as JSON with sorted keys.
fn json(report: &impl Serialize) -> Result<String, fmt::Error> {
    Ok(format!(
        "{:#}\n",
        serde_json::to_value(report).map_err(|_| fmt::Error)?
    ))
}
