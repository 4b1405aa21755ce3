//! The queries and answers of a caller whose token is limited to stages.

use std::sync::Arc;

use treekeeper_app::service::{Answer, Query, StatusAnswer};
use treekeeper_model::audit::AUDIT_PATH;
use treekeeper_model::cluster::LEDGER_PATH;
use treekeeper_model::pauses::PAUSES_PATH;
use treekeeper_model::problem::Kind;
use treekeeper_model::{Failure, Problem, ZnodePath};
use treekeeper_promotion::HiddenNames;
use treekeeper_report::audit::AuditReport;

/// The znodes in which a cluster stores the names of other stages' clusters.
const FLEET_RECORDS: [&str; 3] = [AUDIT_PATH, LEDGER_PATH, PAUSES_PATH];

/// Refuses a query for the data of a record that can have hidden names: the data of a znode is never altered.
pub(super) fn check_query(query: &Query) -> Result<(), Problem> {
    let paths = match query {
        Query::Znode(path) => std::slice::from_ref(path),
        Query::Values(paths) => paths,
        _ => return Ok(()),
    };
    let is_record = |path: &ZnodePath| {
        FLEET_RECORDS
            .iter()
            .any(|record| path.is_within(&ZnodePath::fixed(record)))
    };
    if paths.iter().any(is_record) {
        let message = "this znode can name the clusters of other stages, so reading it requires access to \
                       all stages";
        return Err(Problem::of(Kind::Denied, Failure::new(message)));
    }
    Ok(())
}

/// Returns an answer without the hidden names.
pub(super) fn concealed_answer(answer: Arc<Answer>, hidden: &HiddenNames) -> Arc<Answer> {
    let status = |answer: &StatusAnswer| StatusAnswer {
        status: Box::new(answer.status.clone().concealed(hidden)),
        ..answer.clone()
    };
    Arc::new(match &*answer {
        Answer::Status(answer) => Answer::Status(status(answer)),
        Answer::Monitor(answer) => Answer::Monitor(status(answer)),
        Answer::Plan(plan, lines) => Answer::Plan(plan.concealed(hidden), lines.clone()),
        Answer::Action(entry) => Answer::Action(Box::new(entry.concealed(hidden))),
        Answer::Audit(log) => Answer::Audit(AuditReport {
            entries: log.entries.iter().map(|entry| entry.concealed(hidden)).collect(),
            unreadable: log.unreadable,
        }),
        // These are about the cluster alone.
        Answer::Hosts(_)
        | Answer::Lock(_)
        | Answer::History(..)
        | Answer::Deployment(..)
        | Answer::Level(_)
        | Answer::Znode(_)
        | Answer::Blame(_)
        | Answer::Search(_)
        | Answer::Values(_)
        | Answer::Reading(_)
        | Answer::Collections(_) => return answer,
    })
}
