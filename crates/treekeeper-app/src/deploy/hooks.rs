//! Builds the hooks: operator commands that run before or after a sync that changes matching znodes.
//!
//! Only the machine configuration can define hooks, because a committer must never run code on the machine that syncs.

use std::time::Duration;

use treekeeper_config::HookKeys;
use treekeeper_config::duration::duration;
use treekeeper_engine as engine;
use treekeeper_model::{Problem, printable};
use treekeeper_sync::operation::Hook;

/// How long a command may take unless the configuration says otherwise.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the commands of `[[before_sync]]`. A command without `paths` matches every znode.
///
/// # Errors
/// Fails if a glob or duration is invalid, the program is missing, or `required` is set.
pub(crate) fn before_sync(sections: &[HookKeys]) -> Result<Vec<Hook>, Problem> {
    if sections.iter().any(|keys| keys.required) {
        return Err(Problem::configuration(
            "the machine configuration: [[before_sync]]: `required` is valid only in [[after_sync]]",
        ));
    }
    sections
        .iter()
        .map(|keys| hook("before_sync", keys, &["/**".to_owned()]))
        .collect()
}

/// Returns the commands of `[[after_sync]]` that `is_chosen` selects.
///
/// # Errors
/// Fails on the same invalid values as [`before_sync`], and if `paths` is missing.
pub(crate) fn after_sync(
    sections: &[HookKeys],
    is_chosen: fn(&&HookKeys) -> bool,
) -> Result<Vec<Hook>, Problem> {
    sections
        .iter()
        .filter(is_chosen)
        .map(|keys| hook("after_sync", keys, &[]))
        .collect()
}

/// Builds a hook from its section; `default_paths` apply if it sets no `paths`.
fn hook(section: &str, keys: &HookKeys, default_paths: &[String]) -> Result<Hook, Problem> {
    let wrong = |message: &str| {
        let message = format!("the machine configuration: [[{section}]]: {}", printable(message));
        Problem::configuration(message)
    };

    let paths = if keys.paths.is_empty() {
        default_paths
    } else {
        &keys.paths
    };
    if keys.run.is_empty() || paths.is_empty() {
        let and = if default_paths.is_empty() {
            "a glob in `paths` and "
        } else {
            ""
        };
        return Err(wrong(&format!("the section requires {and}a program in `run`")));
    }

    let timeout = keys
        .timeout
        .as_ref()
        .map(|text| duration(&format!("{section}.timeout"), text));
    Ok(Hook {
        // The glob parser is shared with `protect`, and names that key in its errors.
        paths: engine::globs(paths)
            .map_err(|message| wrong(&message.replace("in `protect`", "in `paths`")))?,
        run: keys.run.clone(),
        timeout: timeout.transpose()?.unwrap_or(TIMEOUT),
    })
}

/// The cluster's name and connection string, which hooks and health checks get as environment variables.
#[derive(Clone)]
pub struct HookEnvironment {
    pub cluster: String,
    pub zookeeper: String,
}

impl HookEnvironment {
    /// Returns the variables of a command that runs while `commit` is deployed.
    pub fn variables<'a>(&'a self, commit: &'a str) -> [(&'a str, &'a str); 3] {
        [
            ("TREEKEEPER_CLUSTER", &self.cluster),
            ("TREEKEEPER_ZOOKEEPER", &self.zookeeper),
            ("TREEKEEPER_VERSION", commit),
        ]
    }
}
