//! Runs stop, resume, pause and unpin, and reports how each ended.

use treekeeper_core::intervention::{Command, Ending};
use treekeeper_core::report::conclusion::Conclusion;
use treekeeper_core::report::interventions::{failure_lines, lines, next_steps, reply};

use super::ending::print_late_signal;
use super::global::Global;
use super::runtime::block_on;
use super::say;
use super::stdout::print_json;
use crate::app::actor::actor;
use crate::app::{Problem, intervene as intervention};

/// Carries out an intervention, and reports how it ended.
pub fn intervene(global: &Global, mut command: Command) -> Result<Conclusion, Problem> {
    let (settings, actor) = (global.settings()?, actor());
    let ending = block_on(async |cancel| {
        let mut link = intervention::open(&settings, &actor, &cancel).await?;
        if let Command::Resume {
            version: Some(version),
            ..
        } = &mut command
        {
            let named = std::mem::take(version);
            *version = intervention::named_version(&link, named, settings.repository().ok()).await?;
        }
        let ending = intervention::intervene(&mut link, command, &actor, &cancel).await;
        // Report what was done before the next request, which may fail.
        match failure_lines(&ending) {
            Some(failure) => say::lines(&failure),
            None if global.quiet => {}
            None => say::lines(&lines(&ending)),
        }
        let mut after = Vec::new();
        if let (Ending::Resumed { .. }, false) = (&ending, global.quiet) {
            let hosts = cancel.run_until_cancelled(intervention::hosts(&link)).await;
            after = hosts.iter().flat_map(next_steps).collect();
            say::lines(&after);
        }
        if global.json {
            print_json(&reply(&ending, &after))?;
        }
        link.close().await;
        Ok(ending)
    })?;
    if failure_lines(&ending).is_none() {
        print_late_signal();
    }
    Ok(Conclusion::of_intervention(&ending, &[]))
}
