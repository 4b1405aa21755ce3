//! `capture`: copies drift into the working copy, so that it can be committed.
//!
//! It computes the drift with the same job as `diff`.

use std::collections::BTreeSet;

use clap::Args;
use treekeeper_app::authoring::capture::{self, Checkout, Winner, Writing};
use treekeeper_app::deploy::sync;
use treekeeper_app::operate::status;
use treekeeper_app::service::ClusterService;
use treekeeper_controller::Service as _;
use treekeeper_controller::znode_path::znode_path;
use treekeeper_git as git;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::Retry;
use treekeeper_model::{Problem, SecretPaths, ZnodePath, counted};
use treekeeper_plan::Change;
use treekeeper_report::capture::CaptureReport;
use treekeeper_report::diagnostics::NOTHING_WRITTEN;
use treekeeper_report::line::Line;
use treekeeper_report::reply::Reply;
use treekeeper_session::short_lived::on_session;
use treekeeper_status::drift::{Compared, Drift};
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::operation::{OVERTAKEN, Outcome};
use treekeeper_sync::remedies::Command;

use crate::cli::global::Global;
use crate::cli::in_clone::{self, Clusters, Purpose};
use crate::cli::runtime::block_on;
use crate::cli::stdout::{print_bytes, print_json};
use crate::cli::{client, output, reply, say, signals};

const EXAMPLES: &str = "Examples:
  # Capture all drift
  treekeeper capture
  # Capture the drift of one subtree
  treekeeper capture /configs/shop

Exit codes: 0 all drift was captured, 1 some drift was not captured, or an error.";

/// Copy drift into a clone, so that you can commit it
///
/// Each change is written to the file and layer that define the znode; comments and other lines are preserved. A
/// znode with a conflicting edit in the working copy is listed and skipped. So is a znode with a secret that is not
/// in git, unless you give its exact path. Nothing is staged, committed or written to ZooKeeper.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct CaptureArgs {
    /// Capture only these subtrees
    // The global `--path` already has the id `path`.
    #[arg(id = "subtrees", value_name = "PATH", default_value = "/")]
    paths: Vec<String>,
    /// Show what would be captured, without writing files
    #[arg(short = 'n', long)]
    dry_run: bool,
    /// Resolve conflicts with the live values, discarding the working copy's edits to those znodes
    #[arg(long)]
    take_live: bool,
}

impl CaptureArgs {
    fn writing(&self) -> Writing {
        if self.dry_run {
            Writing::Nothing
        } else {
            Writing::Files
        }
    }

    fn winner(&self) -> Winner {
        if self.take_live {
            Winner::Live
        } else {
            Winner::WorkingCopy
        }
    }
}

/// Captures the drift and returns 0, or 1 if some of it is left.
pub fn run(global: &Global, options: &CaptureArgs) -> Result<Exit, Problem> {
    let global = &in_clone::locally(global, Clusters::Selected, Purpose::Report)?;
    let settings = global.settings()?;
    let connection = settings.connection()?.for_reading();
    let paths = options.paths.iter().map(|path| znode_path(path));
    let paths: Vec<ZnodePath> = paths.collect::<Result<_, _>>()?;
    let top = capture::top_of_clone()?;
    let repository = settings.repository()?;
    let deployed = || block_on(on_session(&connection, status::deployed));
    let mut compared = deployed()?;

    // The drift is the plan that would restore the deployed commit.
    let service = ClusterService::new(&settings)?.for_reading();
    let newest = if options.take_live {
        newer_commit(&service, &compared)
    } else {
        None
    };
    let mut changes = Vec::<Change>::new();
    let mut secret = SecretPaths::default();
    let mut create_only = BTreeSet::new();
    let mut ignored = BTreeSet::new();
    for (place, path) in paths.iter().enumerate() {
        let within = (!path.is_root()).then(|| path.clone());
        let job = sync::drift(service.syncer()?, &repository, &compared, within.clone());
        let receipt = client::edit(global, &service, job)?;
        // Planning did not succeed, so report its outcome as `plan` would.
        if !matches!(receipt.outcome, Outcome::Planned) {
            return output::print_performed(
                global,
                &service.of_receipt(receipt, Command::Plan),
                output::JsonReceipt::Print,
            );
        }

        // The comparison follows a sync that overtakes it, but all paths must be compared with one commit.
        if place == 0 && receipt.revision.as_ref() != Some(&compared.source) {
            compared = deployed()?;
        }
        Drift::measured_from(&compared, &receipt).ok_or_else(overtaken)?;
        let plan = receipt.plan.unwrap_or_default();
        secret.clone_from(&plan.secret);
        // `owned` has the differences that a sync leaves alone because of create-only or ignored znodes. Its
        // `undefined` znodes are live ones that no file defines.
        let owned = receipt.checks.owned;
        let is_unmanaged =
            within.is_some() && plan.managed == 0 && plan.is_empty() && owned.undefined.is_empty();
        // A refused commit can add a mount over live data, which is no drift of the deployed commit.
        let mut is_new = false;
        if let Some(newest) = &newest {
            let job = sync::comparison(service.syncer()?, &repository, newest, within);
            let pending = client::edit(global, &service, job)?;
            Drift::measured_from(newest, &pending).ok_or_else(overtaken)?;
            let pending = pending.plan.unwrap_or_default();
            let roots = receipt
                .files
                .roots
                .keys()
                .map(|root| ZnodePath::root().join(root));
            let deployed_roots = if is_unmanaged { Vec::new() } else { roots.collect() };
            changes.extend(overwritten_outside(&pending.changes, &deployed_roots));
            is_new = pending.managed > 0;
            secret.clone_from(&pending.secret);
        }
        if is_unmanaged && !is_new {
            return Err(status::unmanaged(path, compared.revision.as_str()));
        }

        changes.extend_from_slice(&plan.changes);
        changes.extend(owned.undefined);

        // A create-only znode is expected to differ, so it is captured only if it is named explicitly.
        for change in owned.differing.into_iter().filter(|it| it.path().is_within(path)) {
            if paths.contains(change.path()) {
                changes.push(change);
            } else {
                create_only.insert(change.path().to_string());
            }
        }
        let within_path = owned.ignored.iter().filter(|it| it.is_within(path));
        ignored.extend(within_path.map(ZnodePath::to_string));
    }

    // A plan lacks the data of the znodes that it would delete, so read them now.
    let principals = settings.principals().unwrap_or_default();
    let drift = block_on(on_session(&connection, async |session| {
        capture::drifted(session, &changes, principals).await
    }))?;
    if !drift.znodes.is_empty() {
        warn_of_missing_commit(&top, compared.revision.as_str());
    }

    let checkout = Checkout::new(
        top,
        repository,
        settings.rules(),
        settings.read_limits(),
        compared,
    );
    // A signal ends the process at once, until the capture calls `end_work` before it writes files.
    signals::begin_computing();
    match checkout.capture(
        &drift,
        &paths,
        &secret,
        options.writing(),
        options.winner(),
        signals::end_work,
    )? {
        Ok(mut report) => {
            report.create_only = Vec::from_iter(create_only);
            report.ignored = Vec::from_iter(ignored);
            print(global, &report)
        }
        Err(found) => reply::print_invalid(global, &found, settings.secret_names(), NOTHING_WRITTEN),
    }
}

/// Returns the changes that would overwrite or delete znodes outside these roots.
fn overwritten_outside<'a>(changes: &'a [Change], roots: &'a [ZnodePath]) -> impl Iterator<Item = Change> {
    let is_outside = |change: &&Change| !roots.iter().any(|root| change.path().is_within(root));
    let overwriting = changes
        .iter()
        .filter(|change| !matches!(change, Change::Create { .. }));
    overwriting.filter(is_outside).cloned()
}

fn overtaken() -> Problem {
    Problem::error(format!("{OVERTAKEN}, so nothing was captured")).with_remedy(Retry::BetweenSyncs)
}

/// Returns the newest commit, unless it is deployed or git cannot be reached.
fn newer_commit(service: &ClusterService, deployed: &Compared) -> Option<Compared> {
    let newest = block_on(async |cancel| service.resolve(None, &cancel).await);
    let newest = newest
        .inspect_err(|problem| {
            say::warning(&format!(
                "the mounts defined in newer commits are not captured: {problem}"
            ))
        })
        .ok()?;
    (newest != deployed.source).then(|| Compared {
        revision: newest.clone(),
        source: newest,
        meaning: deployed.meaning.clone(),
    })
}

fn warn_of_missing_commit(top: &std::path::Path, commit: &str) {
    if !git::has_commit(top, commit) {
        say::lines(&[Line::warning(format!(
            "this clone does not contain the deployed commit {commit:.12}: pull, or check that you are in \
             the right repository"
        ))]);
    }
}

/// Prints the report of a capture, and returns the exit code.
fn print(global: &Global, report: &CaptureReport) -> Result<Exit, Problem> {
    let is_complete = report.skipped.is_empty();
    match (global.json, is_complete) {
        (false, _) => print_bytes(report.text().as_bytes())?,
        (true, true) => reply::print_ok(report)?,
        (true, false) => print_json(&Reply::new(
            OutcomeWord::Failed,
            vec![Code::CAPTURE_INCOMPLETE],
            report,
        ))?,
    }
    say::lines(&report.warnings());

    if !is_complete {
        let message = format!(
            "the drift of {} was not captured",
            counted(report.skipped.len(), "znode")
        );
        let problem = Problem::error(message).with_code(Code::CAPTURE_INCOMPLETE);
        say::problem(
            &problem.with_hint("run `treekeeper diff` to see the drift, then edit the files manually"),
        );
        if report.skipped.iter().any(|znode| znode.cause == "secret") {
            say::hint(
                "put a secret in an encrypted file, or ignore its znode in [ownership]; \
                 `treekeeper capture PATH` with the znode's exact path writes it unencrypted",
            );
        }
        if report.skipped.iter().any(|znode| znode.cause == "conflict") {
            say::hint("`--take-live` replaces the working copy's side of a conflict with the live value");
        }
        return Ok(Exit::Error);
    }

    if !report.files.is_empty() && !report.dry_run && !global.quiet {
        say::hint(
            "review the changes with `git status` and `git diff`, then commit and push them; \
             `treekeeper status --fetch` has the next step",
        );
    }
    Ok(Exit::Done)
}
