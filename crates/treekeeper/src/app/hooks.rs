//! Commands of the operator that run before or after a sync which changes what they are about.
//!
//! Only the configuration of the machine that syncs names them: a committer must never run code there.

use std::time::Duration;

use treekeeper_core::code::Code;
use treekeeper_core::model::printable;
use treekeeper_core::model::secret::{MASK, without_secrets};
use treekeeper_core::operation::{Hook, Outcome, Receipt};

use super::config::HookKeys;
use super::duration::duration;
use super::problem::Problem;
use crate::engine;
use crate::program::{self, ProgramError};

/// How long a command may take unless the configuration says otherwise.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the commands of `[[before_sync]]`; one without `paths` is about every znode.
///
/// # Errors
/// Texts that are no globs, no program, a text that is no duration.
pub fn before_sync(sections: &[HookKeys]) -> Result<Vec<Hook>, Problem> {
    sections
        .iter()
        .map(|keys| hook("before_sync", keys, &["/**".to_owned()]))
        .collect()
}

/// Returns the commands of `[[after_sync]]`.
///
/// # Errors
/// As [`before_sync`], and no `paths`.
pub fn after_sync(sections: &[HookKeys]) -> Result<Vec<Hook>, Problem> {
    sections
        .iter()
        .map(|keys| hook("after_sync", keys, &[]))
        .collect()
}

fn hook(section: &str, keys: &HookKeys, default_paths: &[String]) -> Result<Hook, Problem> {
    let wrong = |message: &str| {
        let message = format!("the machine configuration: [[{section}]]: {}", printable(message));
        Problem::error(message).with_code(Code::CONFIGURATION)
    };
    let paths = if keys.paths.is_empty() {
        default_paths
    } else {
        &keys.paths
    };
    if keys.run.is_empty() || paths.is_empty() {
        let and = if default_paths.is_empty() {
            "`paths`, and "
        } else {
            ""
        };
        return Err(wrong(&format!("it requires {and}`run` with a program")));
    }
    let timeout = keys
        .timeout
        .as_ref()
        .map(|text| duration(&format!("{section}.timeout"), text));
    Ok(Hook {
        paths: engine::globs(paths).map_err(|message| wrong(&message))?,
        run: keys.run.clone(),
        timeout: timeout.transpose()?.unwrap_or(TIMEOUT),
    })
}

/// Runs the commands that a sync calls for, one after the other; a failure is a warning of its receipt.
pub async fn follow_up(commands: &[Hook], secret_names: &[String], receipt: &mut Receipt) {
    // An edit by hand has no commit.
    if !matches!(receipt.outcome, Outcome::Applied) || receipt.revision.is_none() {
        return;
    }
    for command in commands {
        let changed = receipt.plan.iter().flat_map(|plan| command.changed(plan));
        let input: String = changed.map(|path| format!("{path}\n")).collect();
        if input.is_empty() {
            continue;
        }
        if let Err(error) = program::run(&command.run, input.as_bytes(), command.timeout).await {
            let why = match &error {
                ProgramError::Failed { last_line, .. } if !last_line.is_empty() => {
                    format!("{error}: {last_line}")
                }
                _ => error.to_string(),
            };
            let program = command.run.first().map_or("", String::as_str);
            let why = without_secrets(&why, secret_names, |_| MASK.to_owned()).into_owned();
            receipt.warnings.push(format!(
                "the sync succeeded, but {} {}",
                printable(program),
                printable(&why)
            ));
        }
    }
}
