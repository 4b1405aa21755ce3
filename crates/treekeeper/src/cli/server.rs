//! `--server`: asks `treekeeper serve` instead of ZooKeeper.

use std::path::PathBuf;

use clap::Args;
use serde_json::Value;
use treekeeper_core::code::Code;
use treekeeper_core::model::order::What;
use treekeeper_core::model::printable;
use treekeeper_core::report::activity::ActivityReport;
use treekeeper_core::report::published::{Published, PublishedPlan};

use super::exit::Exit;
use super::global::Global;
use super::runtime::block_on;
use super::say;
use super::stdout::{print_folded, print_json, print_text};
use crate::app::Problem;
use crate::app::config::{LISTEN, SecretPlace, read_text};
use crate::app::remote::{Remote, RemoteOptions};
use crate::http::Authorities;

/// Holds the token where no file does.
const TOKEN: &str = "TREEKEEPER_TOKEN";

/// The daemon that is asked.
#[derive(Clone, Debug, Args)]
pub struct ServerArgs {
    /// Ask `treekeeper serve` at this address: needs a token, but neither ZooKeeper nor git
    #[arg(long, value_name = "URL")]
    server: Option<String>,
    /// File with the token for --server [default: the token in TREEKEEPER_TOKEN]
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// File with the authorities that sign the server's certificate [default: those that the system trusts]
    #[arg(long, value_name = "FILE")]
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
                Err(Problem::usage("--token-file and --server-ca are for --server"))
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
            None => self.at(&format!("http://{LISTEN}"), global),
        }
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
            allow_plaintext: global.settings()?.allows_plaintext(),
        })?;
        Ok(Daemon {
            remote,
            is_json: global.json,
            is_quiet: global.quiet,
        })
    }
}

/// A daemon that a command asks, and how its answers are printed.
pub struct Daemon {
    remote: Remote,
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
            false => print_folded(&published.text())?,
        }
        Ok(published)
    }

    /// Prints what a sync would do, or what others have changed; returns whether there is anything.
    ///
    /// # Errors
    /// See [`Daemon::print_status`].
    pub fn print_plan(&self, name: &str) -> Result<bool, Problem> {
        if self.is_json {
            let report = self.read(name)?;
            let plan: PublishedPlan = parsed(report.clone())?;
            // Without a plan the answer says why, as that to any other failure.
            return match plan.is_made() {
                true => print_json(&report).map(|()| plan.differs()),
                false => Err(unplanned(&plan)),
            };
        }
        let plan: PublishedPlan = parsed(self.read(&format!("{name}?text=true"))?)?;
        if !plan.is_made() {
            return Err(unplanned(&plan));
        }
        print_text(&plan.text())?;
        say::warnings(&plan.warnings);
        for reason in &plan.reasons {
            say::warning(&format!("a sync would be refused now: {}", printable(reason)));
        }
        Ok(plan.differs())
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
            None => say::say("Nothing has happened since it started."),
        }
        Ok(Exit::Done)
    }

    /// Gives an order, and prints what came of it as far as that is known.
    ///
    /// # Errors
    /// See [`Daemon::print_status`].
    pub fn order(&self, what: &What, reason: Option<&str>) -> Result<Exit, Problem> {
        let taken = block_on(async |cancel| {
            let taken = cancel.run_until_cancelled(self.remote.order(what, reason)).await;
            taken.unwrap_or_else(|| Err(interrupted()))
        })?;
        if self.is_json {
            print_json(&taken)?;
            return Ok(Exit::Done);
        }
        if self.is_quiet {
            return Ok(Exit::Done);
        }
        let id = taken["order"].as_str().unwrap_or_default();
        // It was taken, whatever becomes of this request.
        let report = self.read("activity").and_then(parsed::<ActivityReport>);
        let activities = report.map(|report| report.activities).unwrap_or_default();
        let of_order = activities
            .iter()
            .filter(|activity| activity.order.as_deref() == Some(id));
        let texts: Vec<&str> = of_order.map(|activity| activity.text.as_str()).collect();
        match texts.is_empty() {
            true => say::say("It was accepted: `treekeeper activity --server URL` shows what becomes of it."),
            false => texts.iter().for_each(|text| say::say(&printable(text))),
        }
        Ok(Exit::Done)
    }

    fn read(&self, name: &str) -> Result<Value, Problem> {
        block_on(async |cancel| {
            let read = cancel.run_until_cancelled(self.remote.read(name)).await;
            read.unwrap_or_else(|| Err(interrupted()))
        })
    }
}

fn parsed<T: serde::de::DeserializeOwned>(report: Value) -> Result<T, Problem> {
    serde_json::from_value(report).map_err(|error| {
        Problem::error("the daemon answers in a form that this release doesn't know").with_cause(error)
    })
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
    Problem::unknown("interrupted before the daemon has answered")
}
