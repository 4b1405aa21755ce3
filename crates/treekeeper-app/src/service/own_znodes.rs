//! The actions that only change one of treekeeper's own znodes: pauses, drains, and the removal of hosts and lock entries.

use serde::Serialize;
use treekeeper_model::pauses::Pause;
use treekeeper_model::{Problem, Reason};
use treekeeper_report::Line;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_report::interventions::{self, HostChange};
use treekeeper_report::reply::Reply;
use treekeeper_session::Session;
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{Action, DrainBody, HostBody, LockBody, PauseBody};
use treekeeper_sync::operation::Timestamp;

use super::ActionResult;
use crate::operate::lock::{CandidateName, break_candidate};
use crate::operate::{hosts, pause};

/// Runs an action that only changes one of treekeeper's own znodes.
pub(super) async fn write(
    action: &Action,
    by: &str,
    reason: Option<Reason>,
    session: &Session,
) -> Result<ActionResult, Problem> {
    let of_host = |host, changed, text| {
        ActionResult::of(Conclusion::done(text), &applied(HostChange { host, changed }))
    };
    Ok(match action {
        Action::Pause(PauseBody(hold)) => {
            let now = Timestamp::now();
            let added = Pause {
                hold: hold.map_end(|end| end.time(now)),
                by: by.to_owned(),
                reason,
                at: now,
            };
            let text = pause::pause(session, &added).await?;
            ActionResult::of(Conclusion::done(&text), &interventions::text_reply(text))
        }
        Action::Drain(body @ DrainBody { host, end }) => {
            let changed = hosts::drain(session, host, (!end).then_some(by)).await?;
            of_host(host, changed, hosts::drained(body, changed))
        }
        Action::RemoveHost(HostBody { host }) => {
            hosts::remove(session, host).await?;
            of_host(host, true, hosts::removed(host))
        }
        Action::BreakLock(LockBody { node }) => {
            let report = break_candidate(session, &CandidateName::parse(node)?).await?;
            let lines = report.lines().into_iter().map(Line::Text).collect();
            ActionResult::of(Conclusion::new(Exit::Done, lines), &applied(&report))
        }
        _ => unreachable!("`perform` runs the other actions"),
    })
}

fn applied<T: Serialize>(body: T) -> Reply<T> {
    Reply::new(OutcomeWord::Applied, Vec::new(), body)
}
