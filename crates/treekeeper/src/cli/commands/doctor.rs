//! `doctor`: checks the prerequisites of a sync, and suggests fixes.

use clap::Args;
use treekeeper_app::doctor::{DoctorOptions, repository, zookeeper};
use treekeeper_app::promotion::health_check;
use treekeeper_model::{Failure, Problem};
use treekeeper_report::findings::{FindingsReport, Level};
use treekeeper_report::reply::Reply;
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::operation::Timestamp;

use crate::cli::global::Global;
use crate::cli::runtime::block_on;
use crate::cli::stdout::{print_json, print_text};
use crate::cli::terminal::{GREEN, RED, YELLOW};
use crate::cli::{fold, hints};

/// Check the servers, permissions and repository
///
/// This command checks git, the repository, server versions, the session and its latency, permissions, open
/// ACLs, hardening, safeguards, quotas, the request size limit, the lock, other syncers, the clock, Solr and the URL of
/// [health]. It changes nothing, runs no configured command, and exits with 1 if a check fails; warnings are
/// not failures.
#[derive(Debug, Args)]
pub struct DoctorArgs {}

/// Runs all checks and prints a line for each; returns 1 if one fails.
pub fn run(global: &Global, _: &DoctorArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let configured = settings.has_repository().then(|| settings.repository());
    // Check git first: the ZooKeeper checks need the managed subtrees of the newest commit.
    let (mut findings, newest) = repository(configured, &settings.rules());

    let subject = DoctorOptions {
        connection: &connection,
        lock: settings.lock(),
        newest,
        transaction_bytes_max: settings.transaction_bytes_max(),
        clock: Timestamp::now,
        // This machine's record of the last generation of the cluster's state that it has seen.
        memory: settings.memory_of(&connection),
        solr: settings.solr()?,
        hardening: settings.hardening()?,
        safeguards: settings
            .syncer(connection.clone(), None, String::new())?
            .safeguards(),
    };
    findings.extend(block_on(async |cancel| {
        let checks = async {
            let mut findings = zookeeper(&subject).await;
            findings.extend(health_check::doctor_finding(settings.health()).await);
            findings
        };
        let checked = cancel.run_until_cancelled(checks).await;
        checked.ok_or_else(|| Failure::interrupted().into())
    })?);

    for fix in findings.iter_mut().filter_map(|finding| finding.fix.as_mut()) {
        *fix = hints::reader().complete(fix);
    }
    let report = FindingsReport::of(findings);
    if global.json {
        let outcome = if report.well {
            OutcomeWord::Ok
        } else {
            OutcomeWord::Failed
        };
        print_json(&Reply::new(outcome, Vec::new(), &report))?;
    } else {
        print_text(&as_text(&report, fold::columns_of(&std::io::stdout())))?
    }
    Ok(if report.well { Exit::Done } else { Exit::Error })
}

/// Returns the findings as text, folded to `columns` if given.
fn as_text(report: &FindingsReport, columns: Option<usize>) -> String {
    let subjects = report.findings.iter().map(|finding| finding.subject.len());
    let width = subjects.max().unwrap_or(0);
    let mut text = String::new();
    for finding in &report.findings {
        let style = match finding.level {
            Level::Ok => GREEN,
            Level::Warning => YELLOW,
            Level::Fail => RED,
        };
        let word = finding.level.into_str();
        let line = format!(
            "{style}{word:7}{style:#}  {:width$}  {}",
            finding.subject, finding.text
        );
        let fix = finding.fix.as_ref().map(|fix| format!("         fix: {fix}"));

        // Continuation lines are indented to the column where the text begins.
        let lines = [(Some(line), 11 + width), (fix, 14)];
        for (line, indent) in lines {
            let Some(line) = line else { continue };
            let folded = fold::fold(&line, columns.unwrap_or(usize::MAX), indent);
            text.push_str(&format!("{}\n", folded.join("\n")));
        }
    }

    text.push_str(&format!("{}\n", report.sum()));
    text
}
