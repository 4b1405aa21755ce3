//! The code that `import`, `set` and `ln` share to run an edit and report its outcome.

use treekeeper_app::authoring::edit::{EditTarget, PropertyAssignment, place, set, set_host};
use treekeeper_app::service::ClusterService;
use treekeeper_app::settings::Settings;
use treekeeper_engine::Job;
use treekeeper_model::{Problem, ZnodePath};
use treekeeper_report::reply::{Messages, Reply};
use treekeeper_session::SessionOptions;
use treekeeper_session::short_lived::on_writing_session;
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::operation::Outcome;
use treekeeper_sync::remedies::Command;

use super::client;
use super::flags::EditArgs;
use super::global::Global;
use super::output::{JsonReceipt, print_performed, print_receipt};
use super::runtime::block_on;
use super::stdout::print_json;

/// Changes properties of a znode, and reports the outcome.
pub fn change(
    global: &Global,
    settings: &Settings,
    connection: SessionOptions,
    path: ZnodePath,
    changes: Vec<PropertyAssignment>,
    flags: EditArgs,
) -> Result<Exit, Problem> {
    match place(path, &changes, &connection.hosts.clone().unwrap_or_default())? {
        EditTarget::Host(path) => {
            block_on(on_writing_session(&connection, async |session| {
                set_host(session, &path, &changes).await
            }))?;
            if global.json {
                print_json(&Reply::new(OutcomeWord::Applied, Vec::new(), Messages::default()))?;
            }
            Ok(Exit::Done)
        }
        EditTarget::Tree(path) => {
            let service = flags.service(settings)?;
            let job = set(service.syncer()?, path, changes);
            edit(global, service, job)
        }
    }
}

/// Runs an edit, reports the outcome, and returns the exit code; a dry run shows its plan.
///
/// # Errors
/// Settings that cannot be used; a stream that cannot be written to.
pub fn edit(global: &Global, service: ClusterService, job: Job) -> Result<Exit, Problem> {
    let receipt = client::edit(global, &service, job)?;
    if !global.json && matches!(receipt.outcome, Outcome::Planned) {
        print_receipt(global, receipt.clone(), Command::Edit)?;
    }
    print_performed(
        global,
        &service.listing(0).of_receipt(receipt, Command::Edit),
        JsonReceipt::Print,
    )
}
