//! How `pause` and `resume` set and end the pauses of daemons.

use treekeeper_core::model::order::{Hold, What};
use treekeeper_core::model::pauses::Pause;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::report::interventions;

use super::exit::Exit;
use super::global::Global;
use super::runtime::block_on;
use super::say;
use super::server::Daemon;
use super::stdout::print_json;
use crate::app::actor::actor;
use crate::app::pause::pause;
use crate::app::problem::Problem;
use crate::app::session::on_writing_session;

/// Sets a pause through the daemon, if one is named, or in ZooKeeper; one whose time is over ends an earlier one.
pub fn set_pause(
    global: &Global,
    daemon: Option<Daemon>,
    hold: Hold,
    reason: Option<String>,
) -> Result<Exit, Problem> {
    if let Some(daemon) = daemon {
        return daemon.order(&What::Pause(hold), reason.as_deref());
    }
    let added = Pause {
        hold,
        by: actor(),
        reason,
        at: Timestamp::now(),
    };
    let connection = global.settings()?.connection()?;
    let text = block_on(on_writing_session(&connection, async |session| {
        pause(session, &added).await
    }))?;
    if !global.quiet {
        say::say(&text);
    }
    if global.json {
        print_json(&interventions::said(text))?;
    }
    Ok(Exit::Done)
}
