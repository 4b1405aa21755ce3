//! `--server`: asks `treekeeper serve` instead of ZooKeeper.

use std::path::PathBuf;

use clap::Args;
use serde::Deserialize;
use serde_json::Value;
use treekeeper_core::code::Code;
use treekeeper_core::model::order::What;
use treekeeper_core::model::{printable, shell_word};
use treekeeper_core::report::Line;
use treekeeper_core::report::activity::ActivityReport;
use treekeeper_core::report::audit::{AuditEntry, AuditReport};
use treekeeper_core::report::exit::Exit;
use treekeeper_core::report::published::{Published, PublishedPlan};

use super::global::Global;
use super::runtime::block_on;
use super::say;
use super::stdout::{print_folded, print_json, print_text};
use crate::app::Problem;
use crate::app::config::{SecretPlace, ServeKeys, read_text};
use crate::app::remote::{Remote, RemoteOptions, unknown_outcome};
use crate::http::Authorities;

/// Holds the token where no file does.
const TOKEN: &str = "TREEKEEPER_TOKEN";

/// The commands that messages suggest and that take `--server`.
const REMOTE_COMMANDS: [&str; 13] = [
    "activity", "audit", "diff", "fleet", "history", "hosts", "plan", "restore", "resume", "rollback",
    "status", "sync", "unpin",
];

/// Whether a command waits for an action that is queued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waiting {
    ForOutcome,
    No,
}

/// The daemon that is asked.
#[derive(Clone, Debug, Args)]
pub struct ServerArgs {
    /// Send the request to `treekeeper serve` at this URL; requires a token, but no access to ZooKeeper or git
    #[arg(long, global = true, value_name = "URL")]
    server: Option<String>,
    /// File with the token for --server [default: the token in TREEKEEPER_TOKEN]
    #[arg(long, global = true, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// CA file for the server's certificate [default: the system's certificate authorities]
    #[arg(long, global = true, value_name = "FILE")]
    server_ca: Option<PathBuf>,
}

impl ServerArgs {
    /// Returns the daemon that is to be asked, if one is.
    ///
    /// # Errors
    /// An address, token or file that can't be used.
    pub fn daemon(&self, global: &Global) -> Result<Option<Daemon>, Problem> {
        match &self.server {
            Some(url) => self.at(url, global).map(Some),
            None if self.token_file.is_some() || self.server_ca.is_some() => {
                Err(Problem::usage("--token-file and --server-ca require --server"))
            }
            None => Ok(None),
        }
    }

    /// Returns the daemon that is to be asked; without an address, that of this machine.
    ///
    /// # Errors
    /// See [`ServerArgs::daemon`].
    pub fn daemon_or_local(&self, global: &Global) -> Result<Daemon, Problem> {
        match &self.server {
            Some(url) => self.at(url, global),
            None => self.at(&format!("http://{}", ServeKeys::default().listen), global),
        }
    }

    /// Returns the flags that make another command ask the same daemon.
    fn flags(&self, url: &str) -> String {
        let files = [
            ("--token-file", &self.token_file),
            ("--server-ca", &self.server_ca),
        ];
        let files = files
            .into_iter()
            .filter_map(|(flag, file)| Some((flag, file.as_ref()?.display().to_string())));
        let flags = [("--server", url.to_owned())].into_iter().chain(files);
        flags
            .map(|(flag, value)| format!(" {flag} {}", shell_word(&value)))
            .collect()
    }

    fn at(&self, url: &str, global: &Global) -> Result<Daemon, Problem> {
        let token = match &self.token_file {
            Some(file) => Some(SecretPlace::File(file.clone()).read("--token-file")?),
            None => std::env::var(TOKEN).ok().filter(|token| !token.is_empty()),
        };
        let remote = Remote::new(RemoteOptions {
            url: url.to_owned(),
            token,
            authorities: match &self.server_ca {
                Some(file) => Authorities::Pem(read_text(file)?),
                None => Authorities::System,
            },
            cluster: global.cluster().map(str::to_owned),
            // The cluster is one of the daemon's, not of this machine's configuration.
            allow_plaintext: Global {
                cluster: None,
                ..global.clone()
            }
            .any_settings()?
            .allows_plaintext(),
        })?;
        Ok(Daemon {
            remote,
            flags: self.flags(url)
                + &global
                    .cluster()
                    .map(|name| format!(" --cluster {name}"))
                    .unwrap_or_default(),
            is_json: global.json,
            is_quiet: global.quiet,
        })
    }
}

/// A daemon that a command asks, and how its answers are printed.
pub struct Daemon {
    remote: Remote,
    /// The flags that name it.
    flags: String,
    is_json: bool,
    is_quiet: bool,
}

impl Daemon {
    /// Prints the published state of the cluster; returns it.
    ///
    /// # Errors
    /// No answer, or a refusal; a stream that can't be written to.
    pub fn print_status(&self) -> Result<Published, Problem> {
        let report = self.read("status")?;
        let published: Published = parsed(report.clone())?;
        match self.is_json {
            true => print_json(&report)?,
            false => print_folded(&self.with_flags(&published.text()))?,
        }
        Ok(published)
    }

    /// Prints what a sync, rollback or restore would do, or what others have changed; returns it.
    ///
    /// # Errors
    /// See [`Daemon::print_status`].
    pub fn print_plan(&self, name: &str, parameters: &[(&str, &str)]) -> Result<PublishedPlan, Problem> {
        let report = self.read_for_printing(name, parameters)?;
        let plan: PublishedPlan = parsed(report.clone())?;
        // Without a plan the answer says why, as that to any other failure.
        if !plan.is_made() {
            return Err(unplanned(&plan));
        }
        if self.is_json {
            return print_json(&report).map(|()| plan);
        }
        print_text(&plan.text())?;
        say::warnings(&plan.warnings);
        for reason in &plan.reasons {
            say::warning(&format!("a sync would be blocked now: {}", printable(reason)));
        }
        Ok(plan)
    }

    /// Prints a report as the local command does; `nothing` is said if its text is empty.
    ///
    /// # Errors
    /// See [`Daemon::print_status`].
    pub fn print_report(
        &self,
        name: &str,
        parameters: &[(&str, &str)],
        nothing: &str,
    ) -> Result<Exit, Problem> {
        let report = self.read_for_printing(name, parameters)?;
        match report["text"].as_str() {
            _ if self.is_json => print_json(&report)?,
            None => {
                return Err(Problem::error("this daemon is too old to send the text")
                    .with_hint("use --json, or upgrade it"));
            }
            Some("") => say::say(nothing),
            Some(text) => {
                let lines: String = text
                    .lines()
                    .map(|line| printable(line).into_owned() + "\n")
                    .collect();
                print_text(&self.with_flags(&lines))?;
            }
        }
        Ok(Exit::Done)
    }

    /// Reads the audit log.
    ///
    /// # Errors
    /// No answer, or a refusal.
    pub fn audit(&self) -> Result<AuditReport, Problem> {
        parsed(self.read("audit")?)
    }

    /// Reads one action.
    ///
    /// # Errors
    /// No answer, or a refusal.
    pub fn action(&self, id: &str) -> Result<AuditEntry, Problem> {
        until_interrupted(self.remote.action(id))
    }

    /// Prints what the daemon did and heard.
    ///
    /// # Errors
    /// See [`Daemon::print_status`].
    pub fn print_activity(&self) -> Result<Exit, Problem> {
        let report = self.read("activity")?;
        if self.is_json {
            print_json(&report)?;
            return Ok(Exit::Done);
        }
        match parsed::<ActivityReport>(report)?.text() {
            Some(text) => print_folded(&text)?,
            None => say::say("No activity since the daemon started."),
        }
        Ok(Exit::Done)
    }

    /// Submits an action, waits for its outcome unless `waiting` says otherwise, and ends as the local command would.
    ///
    /// # Errors
    /// See [`Daemon::print_status`]; an outcome that is not known.
    pub fn order(&self, what: &What, reason: Option<&str>, waiting: Waiting) -> Result<Exit, Problem> {
        let answer = until_interrupted(self.remote.order(what, reason))?;
        let Ok(mut entry) = AuditEntry::deserialize(&answer["action"]) else {
            return self.of_old_daemon(what, &answer, waiting);
        };
        if entry.is_pending() && waiting == Waiting::ForOutcome {
            entry = block_on(async |cancel| {
                let ended = cancel.run_until_cancelled(self.remote.outcome(&entry.id)).await;
                ended.unwrap_or_else(|| Err(unknown_outcome(&entry.id, "interrupted while waiting")))
            })?;
        }
        self.print_action(&entry)
    }

    /// Submits an action that ends at once, and returns its entry.
    ///
    /// # Errors
    /// No answer, or a request that the daemon does not take.
    pub fn post(&self, route: &str, body: &Value) -> Result<AuditEntry, Problem> {
        parsed(until_interrupted(self.remote.post(route, body))?["action"].take())
    }

    /// Reads a report.
    ///
    /// # Errors
    /// No answer, or a refusal.
    pub fn report<T: serde::de::DeserializeOwned>(
        &self,
        name: &str,
        parameters: &[(&str, &str)],
    ) -> Result<T, Problem> {
        parsed(until_interrupted(self.remote.read_with(name, parameters))?)
    }

    /// Runs a sync, and returns its entry without printing it.
    ///
    /// # Errors
    /// See [`Daemon::order`].
    pub fn sync(&self, what: &What, reason: Option<&str>) -> Result<AuditEntry, Problem> {
        let entry: AuditEntry = parsed(until_interrupted(self.remote.order(what, reason))?["action"].take())?;
        if entry.is_pending() {
            until_interrupted(self.remote.outcome(&entry.id))
        } else {
            Ok(entry)
        }
    }

    /// Returns the client.
    pub fn remote(&self) -> &Remote {
        &self.remote
    }

    /// Prints how an action ended, as the local command would, and returns its exit code.
    ///
    /// # Errors
    /// A stream that cannot be written to.
    pub fn print_action(&self, entry: &AuditEntry) -> Result<Exit, Problem> {
        let exit = entry.exit_code.map_or(Exit::Done, Exit::from_number);
        let mut lines = entry.lines();
        if entry.is_pending() {
            let id = printable(&entry.id);
            lines.push(Line::Text(format!(
                "Action {id} is queued: `treekeeper audit {id}` shows its outcome."
            )));
        }
        if self.is_json {
            print_json(&entry.reply())?;
        }
        lines.retain(|line| exit != Exit::Done || !self.is_quiet || matches!(line, Line::Warning(_)));
        lines
            .into_iter()
            .for_each(|line| say::line(&line.map(|text| self.with_flags(text))));
        Ok(exit)
    }

    /// A daemon of 0.2.0 answers once it has done an intervention, and reports no outcome of what it queues.
    fn of_old_daemon(&self, what: &What, answer: &Value, waiting: Waiting) -> Result<Exit, Problem> {
        if waiting == Waiting::ForOutcome && matches!(what, What::Sync { .. } | What::Rollback { .. }) {
            return Err(Problem::unknown(
                "the action was queued, but this daemon is too old to report its outcome",
            )
            .with_hint("upgrade the daemon, or pass --no-wait; `treekeeper activity` shows what it does"));
        }
        if self.is_json {
            print_json(answer)?;
        } else if !self.is_quiet {
            say::say(&format!("Accepted: {what}."));
        }
        Ok(Exit::Done)
    }

    /// Adds the flags that name this daemon to the commands that a text suggests, so that they work as they are printed.
    fn with_flags(&self, text: &str) -> String {
        let with = |part: &str| {
            let mut words = part.split(' ');
            let takes_them = words.next() == Some("treekeeper")
                && words.next().is_some_and(|name| REMOTE_COMMANDS.contains(&name));
            format!("{part}{}", if takes_them { &self.flags[..] } else { "" })
        };
        text.split('`').map(with).collect::<Vec<_>>().join("`")
    }

    fn read(&self, name: &str) -> Result<Value, Problem> {
        until_interrupted(self.remote.read(name))
    }

    fn read_for_printing(&self, name: &str, parameters: &[(&str, &str)]) -> Result<Value, Problem> {
        let text = [("text", if self.is_json { "" } else { "true" })];
        until_interrupted(self.remote.read_with(name, &[parameters, &text].concat()))
    }
}

fn until_interrupted<T>(request: impl Future<Output = Result<T, Problem>>) -> Result<T, Problem> {
    block_on(async |cancel| {
        cancel
            .run_until_cancelled(request)
            .await
            .unwrap_or_else(|| Err(interrupted()))
    })
}

fn parsed<T: serde::de::DeserializeOwned>(report: Value) -> Result<T, Problem> {
    serde_json::from_value(report)
        .map_err(|error| Problem::error("this release cannot parse the daemon's response").with_cause(error))
}

/// Returns why there is no plan.
fn unplanned(plan: &PublishedPlan) -> Problem {
    let codes = plan.codes.first().and_then(|code| Code::find(code));
    let problem = Problem::error(printable(&plan.reasons.join("; ")));
    match codes {
        Some(code) => problem.with_code(code),
        None => problem,
    }
}

fn interrupted() -> Problem {
    Problem::unknown("interrupted before the daemon responded")
}
