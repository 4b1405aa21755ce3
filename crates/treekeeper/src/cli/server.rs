//! `--server`: sends queries and actions to `treekeeper serve` instead of connecting to ZooKeeper.

use std::path::PathBuf;

use clap::Args;
use treekeeper_app::remote::{DaemonClient, RemoteOptions, parsed, unknown_outcome};
use treekeeper_app::service::{Query, View, own_request};
use treekeeper_config::{SecretPlace, ServeKeys, read_text};
use treekeeper_http::Authorities;
use treekeeper_model::{Problem, phrase, printable};
use treekeeper_report::Line;
use treekeeper_report::activity::ActivityReport;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::hint::Scope;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use super::global::Global;
use super::output::print_rendered;
use super::runtime::block_on;
use super::stdout::{print_folded, print_json, print_reply};
use super::{hints, say};

/// The environment variable that holds the token if no token file is given.
const TOKEN: &str = "TREEKEEPER_TOKEN";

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
    /// Returns whether `--server` was given.
    pub fn is_set(&self) -> bool {
        self.server.is_some()
    }

    /// Returns the daemon that `--server` names, if any.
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

    /// Returns the daemon that `--server` names, or else the local daemon.
    ///
    /// # Errors
    /// See [`ServerArgs::daemon`].
    pub fn daemon_or_local(&self, global: &Global) -> Result<Daemon, Problem> {
        match &self.server {
            Some(url) => self.at(url, global),
            None => {
                let mut settings = global.client_settings()?;
                self.at(&local_url(settings.serve_keys()), global)
            }
        }
    }

    /// Returns a client for the daemon at `url`, and adds its options to the commands in hints.
    fn at(&self, url: &str, global: &Global) -> Result<Daemon, Problem> {
        let token = match &self.token_file {
            Some(file) => Some(SecretPlace::File(file.clone()).read_token("--token-file")?),
            None => std::env::var(TOKEN).ok().filter(|token| !token.is_empty()),
        };
        let remote = DaemonClient::new(RemoteOptions {
            url: url.to_owned(),
            token,
            token_file: self.token_file.clone(),
            authorities: match &self.server_ca {
                Some(file) => Authorities::Pem(read_text(file)?),
                None => Authorities::System,
            },
            cluster: global.cluster().map(str::to_owned),
            allow_plaintext: global.client_settings()?.allows_plaintext(),
            on_role: |role| hints::add(|reader| reader.set_role(role)),
        })?;

        hints::add(|reader| {
            reader.add(Scope::Server, "--server", Some(url));
            reader.add(
                Scope::Server,
                "--token-file",
                self.token_file.as_ref().map(|file| file.display()),
            );
            reader.add(
                Scope::Server,
                "--server-ca",
                self.server_ca.as_ref().map(|file| file.display()),
            );
        });

        Ok(Daemon {
            remote,
            is_json: global.json,
            is_quiet: global.quiet,
        })
    }
}

/// Returns the address at which this machine reaches its own daemon.
fn local_url(keys: &ServeKeys) -> String {
    let scheme = if keys.tls.certificate.is_some() {
        "https"
    } else {
        "http"
    };
    match keys.listen.rsplit_once(':') {
        Some(("0.0.0.0", port)) => format!("{scheme}://127.0.0.1:{port}"),
        Some(("[::]", port)) => format!("{scheme}://[::1]:{port}"),
        _ => format!("{scheme}://{}", keys.listen),
    }
}

/// A client of a daemon, with the options for printing its responses.
pub struct Daemon {
    pub remote: DaemonClient,
    is_json: bool,
    is_quiet: bool,
}

/// How long a command waits for an action that it has submitted to a daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitUntil {
    /// Until the daemon has accepted the action, which may still be queued.
    Accepted,
    /// Until the action has an outcome.
    Finished,
}

impl Daemon {
    /// Prints the daemon's output for a query, and returns the exit code.
    ///
    /// # Errors
    /// No answer, or a refusal; a stream that cannot be written to.
    pub fn show(&self, query: &Query, view: View) -> Result<Exit, Problem> {
        print_rendered(
            &until_interrupted(self.remote.output(query, view, &hints::reader()))?,
            query,
            view,
        )
    }

    /// Submits an action, waits as long as `until` says, and prints and exits as the local command would.
    ///
    /// # Errors
    /// See [`Daemon::submit`].
    pub fn run(&self, action: Action, reason: Option<String>, until: WaitUntil) -> Result<Exit, Problem> {
        self.print_action(&self.submit(action, reason, until)?)
    }

    /// Submits an action, and returns its audit entry.
    ///
    /// # Errors
    /// No answer, a refused request, an unknown outcome.
    pub fn submit(
        &self,
        action: Action,
        reason: Option<String>,
        until: WaitUntil,
    ) -> Result<AuditEntry, Problem> {
        let request = own_request(action, reason.as_deref());
        let entry = until_interrupted(self.remote.submit(&request))?;
        if !entry.is_pending() || until == WaitUntil::Accepted {
            return Ok(entry);
        }

        block_on(async |cancel| {
            let ended = cancel.run_until_cancelled(self.remote.outcome(&entry.id)).await;
            ended.unwrap_or_else(|| Err(unknown_outcome(&entry.id, "interrupted while waiting")))
        })
    }

    /// Prints the daemon's recent activity.
    ///
    /// # Errors
    /// See [`Daemon::show`].
    pub fn print_activity(&self) -> Result<Exit, Problem> {
        let report = until_interrupted(self.remote.read("activity"))?;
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

    /// Prints the outcome of an action, as the local command would, and returns its exit code.
    ///
    /// # Errors
    /// A stream that cannot be written to.
    pub fn print_action(&self, entry: &AuditEntry) -> Result<Exit, Problem> {
        print_action(entry, self.is_json, self.is_quiet)
    }
}

/// Prints the messages of an action, and returns its exit code.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_action(entry: &AuditEntry, is_json: bool, is_quiet: bool) -> Result<Exit, Problem> {
    let exit = entry.exit_code.map_or(Exit::Done, Exit::from_number);
    let mut lines = entry.lines();
    if entry.is_pending() {
        let id = printable(&entry.id);
        lines.push(Line::Note(phrase!(
            "Action {} is queued: `treekeeper audit {}` shows its outcome.",
            id,
            id
        )));
    }
    if is_json {
        print_reply(&entry.reply(), &lines)?;
    }
    lines.retain(|line| exit != Exit::Done || !is_quiet || matches!(line, Line::Warning(_)));
    say::lines(&lines);
    Ok(exit)
}

fn until_interrupted<T>(request: impl Future<Output = Result<T, Problem>>) -> Result<T, Problem> {
    block_on(async |cancel| {
        let answer = cancel.run_until_cancelled(request).await;
        answer.ok_or_else(|| Problem::unknown("interrupted before the daemon responded"))?
    })
}
