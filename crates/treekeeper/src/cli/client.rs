//! Calls the cluster service: in this process, or through a daemon with `--server`.

use tokio_util::sync::CancellationToken;
use treekeeper_app::service::{ActionResult, ClusterService, Query, View, own_request};
use treekeeper_config::private_file::random_key;
use treekeeper_engine::{Job, Updates};
use treekeeper_model::Problem;
use treekeeper_plan::Secrets;
use treekeeper_report::plan::write_changes;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;
use treekeeper_sync::operation::{Event, Receipt};

use super::global::Global;
use super::output::{JsonReceipt, print_answer, print_performed, reveal, reveal_program_output};
use super::progress_line::shown;
use super::runtime::block_on;
use super::say;
use super::server::ServerArgs;
use super::stdout::print_with;

/// Prints the answer to a query, and returns the exit code.
///
/// # Errors
/// The errors of the query; a daemon that does not answer.
pub fn show(global: &Global, server: &ServerArgs, query: &Query, view: View) -> Result<Exit, Problem> {
    show_with(global, server, query, view, false)
}

/// Like [`show`], with `--show-secrets`.
///
/// # Errors
/// See [`show`].
pub fn show_with(
    global: &Global,
    server: &ServerArgs,
    query: &Query,
    view: View,
    show_secrets: bool,
) -> Result<Exit, Problem> {
    match server.daemon(global)? {
        Some(_) if show_secrets => Err(no_secrets_from_a_daemon()),
        Some(daemon) => daemon.show(query, view),
        None => {
            reveal_program_output(show_secrets);
            let service = global.service()?;
            let mut answer = call(global, async |updates, cancel| {
                service.answer(query, updates, cancel).await
            })?;
            reveal(&mut answer, show_secrets);
            print_answer(&answer, view)
        }
    }
}

/// Returns the error for `--show-secrets` with `--server`.
pub fn no_secrets_from_a_daemon() -> Problem {
    Problem::usage("a daemon never sends secrets: omit --show-secrets or --server")
}

/// Runs an action in this process, without printing its outcome.
///
/// # Errors
/// The errors of the action.
pub fn perform(
    global: &Global,
    service: ClusterService,
    action: Action,
    reason: Option<String>,
) -> Result<ActionResult, Problem> {
    // Rollbacks and restores show their whole plan before they apply it.
    let shows_plan = !global.json
        && (matches!(action, Action::Rollback(_)) || (matches!(action, Action::Restore(_)) && !global.quiet));
    // The plan already shows the changed znodes, so the summary lists none.
    let service = if shows_plan { service.listing(0) } else { service };
    let request = own_request(action, reason.as_deref());

    let mut print_event = say::event_printer(global.quiet);
    let mut printed = Ok(());
    // Secrets are shown as hashes. A random key prevents guessing them from the output.
    let key = random_key();
    let mut print = |event: &Event| match (event, service.syncer()) {
        (Event::Planned(plan, batches), Ok(syncer)) if shows_plan => {
            let secrets = Secrets::Hashed(&syncer.policy.rules.secret_names, &key);
            printed = print_with(|mut out| write_changes(&mut out, plan, batches, secrets));
        }
        (Event::Planned(..), _) => {}
        (event, _) => print_event(event),
    };

    // `shown` passes the action's events to `print`, and displays a progress line.
    let run = async |cancel| {
        shown(global.quiet, &mut print, async |updates| {
            service.run(&request, &updates, &cancel).await
        })
        .await
    };
    let performed = block_on(run)?;

    if let Err(problem) = printed {
        // The action is done and reported, but failing to print its plan is still an error.
        print_performed(global, &performed, JsonReceipt::Omit)?;
        return Err(problem);
    }
    Ok(performed)
}

/// Runs an import, an edit or a comparison.
///
/// # Errors
/// Settings that cannot be used.
pub fn edit(global: &Global, service: &ClusterService, job: Job) -> Result<Receipt, Problem> {
    call(global, async |updates, cancel| {
        service.edit(job, updates, cancel).await
    })
}

/// Awaits a call of the service, with its log lines printed and its progress shown; a signal cancels it.
///
/// # Errors
/// The errors of the call.
pub fn call<T>(
    global: &Global,
    call: impl AsyncFnOnce(&Updates, &CancellationToken) -> Result<T, Problem>,
) -> Result<T, Problem> {
    let mut print_event = say::event_printer(global.quiet);
    let mut print = |event: &Event| {
        if !matches!(event, Event::Planned(..)) {
            print_event(event);
        }
    };
    block_on(async |cancel| {
        shown(global.quiet, &mut print, async |updates| {
            call(&updates, &cancel).await
        })
        .await
    })
}
