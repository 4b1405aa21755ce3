//! The options of one sync or rollback.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::model::{NAMED_MAX, OnDrift, listed};

/// The options of one sync or rollback, named as its flags.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Overrides {
    pub force: bool,
    pub no_backup: bool,
    pub allow_delete: Option<usize>,
    pub take_over: Vec<String>,
    pub allow_rewind: bool,
    pub adopt: bool,
    // A leader of an earlier release refuses a field that it does not know.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remove_configset: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allow_reindex: Vec<String>,
    pub prune_roots: bool,
    pub repair: bool,
    pub on_drift: Option<OnDrift>,
    // Left out if empty, because a leader of 0.3.0 rejects unknown fields.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub overwrite: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub drop_reload: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub outside_stages: bool,
    pub lock_wait_ms: Option<u64>,
}

impl Overrides {
    /// Returns whether any option lifts a safety check.
    pub fn lifts_a_check(&self) -> bool {
        let drift_only = Overrides {
            repair: self.repair,
            on_drift: self.on_drift,
            lock_wait_ms: self.lock_wait_ms,
            ..Overrides::default()
        };
        *self != drift_only
    }

    /// Returns whether any option overrides the configured checks or writes.
    pub fn overrides_anything(&self) -> bool {
        self.lifts_a_check() || self.repair || self.on_drift.is_some()
    }
}

impl fmt::Display for Overrides {
    /// Writes the options as the end of an action's description.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flags = [
            (self.force, " by force"),
            (self.no_backup, " without a backup"),
            (self.repair, ", repairing drift"),
            (self.allow_rewind, ", allowing a rewind"),
            (self.adopt, ", adopting the tree"),
            (self.prune_roots, ", pruning roots"),
            (self.drop_reload, ", dropping the owed reload"),
            (self.outside_stages, ", outside the stages"),
        ];
        let mut words: Vec<String> = flags
            .iter()
            .filter(|(is_set, _)| *is_set)
            .map(|(_, text)| (*text).to_owned())
            .collect();

        let removed = self
            .remove_configset
            .iter()
            .map(|name| crate::model::printable(name));
        words.extend(removed.map(|name| format!(", removing the configset {name}")));
        words.extend(
            self.allow_delete
                .map(|count| format!(", allowing {count} deletions")),
        );
        words.extend(
            self.on_drift
                .map(|mode| format!(", on drift: {}", mode.into_str())),
        );
        for name in &self.allow_reindex {
            words.push(format!(
                ", allowing a reindex of {}",
                crate::model::printable(name)
            ));
        }
        if !self.take_over.is_empty() {
            words.push(format!(", taking over {}", listed(&self.take_over, NAMED_MAX)));
        }
        if !self.overwrite.is_empty() {
            words.push(format!(", overwriting {}", listed(&self.overwrite, NAMED_MAX)));
        }

        formatter.write_str(&words.concat())
    }
}
