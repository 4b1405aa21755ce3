//! Deletions in top-level znodes that treekeeper has not managed before.
//!
//! Their other owners do not know about tree files: an application may depend on znodes there that no file defines.

use std::collections::BTreeSet;
use std::fmt;

use treekeeper_model::ZnodePath;

use super::display::escaped;
use super::{Change, Plan, PropertyChange, property_changes};

/// The maximum number of znodes and properties that a refusal lists.
const LISTED_MAX: usize = 20;

/// The znodes and properties that the first sync of some top-level znodes would delete.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TakeoverLosses {
    /// The top-level znodes and mounts.
    pub roots: Vec<ZnodePath>,
    /// Znodes that the plan deletes there.
    pub znodes: usize,
    /// Properties that the plan removes there from znodes that stay.
    pub properties: usize,
    /// The first few of these znodes and properties; safe to print.
    pub listed: Vec<String>,
    /// Whether one of the roots is an orphan, which an earlier sync has managed.
    pub has_orphan: bool,
}

impl TakeoverLosses {
    /// Returns the losses of `plan` in the top-level znodes and mounts whose names are not in `known`; `None` if there
    /// are none.
    pub fn of(plan: &Plan, known: &BTreeSet<&str>) -> Option<TakeoverLosses> {
        // A loss counts the znodes and properties that the plan removes below one root. Removed files were managed.
        let directories = plan.losses.iter().filter(|loss| loss.is_of_removed_files);
        let mut known = known.clone();
        known.extend(directories.map(|loss| &*loss.root));
        let losses = plan.losses.iter().filter(|loss| !known.contains(&*loss.root));
        let mut found = TakeoverLosses::default();
        for loss in losses {
            found.roots.push(ZnodePath::root().join(&loss.root));
            found.znodes += loss.znodes;
            found.properties += loss.properties;
        }
        if found.roots.is_empty() {
            return None;
        }

        let new: BTreeSet<&str> = plan.losses.iter().map(|loss| &*loss.root).collect();
        let is_taken_over = |change: &&Change| {
            // A change belongs to the deepest root above it that has losses.
            let root = change.path().prefixes().rev().find(|root| new.contains(root));
            root.is_some_and(|root| !known.contains(root))
        };
        // List examples for the message. A plan deletes leaves first, so reversing it lists parents first.
        let (_, sets, deletes) = plan.parts();
        // A mounted file is compared by its bytes, so the keys that it loses are not counted.
        let removed = sets
            .iter()
            .filter(is_taken_over)
            .flat_map(removed_properties)
            .take(found.properties);
        let deleted = deletes.iter().rev().filter(is_taken_over);
        let deleted = deleted.map(|change| escaped(change.path().as_str()));
        found.listed = removed.chain(deleted).take(LISTED_MAX).collect();
        Some(found)
    }

    /// Returns the allowance that covers all of these losses.
    pub fn allowance(&self) -> usize {
        self.znodes.max(self.properties)
    }

    /// Returns a line for each listed loss, and the number of further losses.
    pub fn details(&self) -> Vec<String> {
        let more = (self.znodes + self.properties).saturating_sub(self.listed.len());
        let more = (more > 0).then(|| format!("and {more} more"));
        self.listed.iter().cloned().chain(more).collect()
    }
}

fn removed_properties(change: &Change) -> Vec<String> {
    let Change::Set { path, data, old, .. } = change else {
        return Vec::new();
    };
    let line = |change: &PropertyChange| match change {
        PropertyChange::Remove(key, _) => Some(format!(
            "{} of {}",
            escaped(&key.to_str_lossy()),
            escaped(path.as_str())
        )),
        PropertyChange::Add(..) | PropertyChange::Change(..) => None,
    };
    property_changes(old, data)
        .changes
        .iter()
        .filter_map(line)
        .collect()
}

impl fmt::Display for TakeoverLosses {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = self.roots.first().map(|root| escaped(root.as_str()));
        let first = first.unwrap_or_default();
        let (singular, plural) = if self.has_orphan {
            ("is not managed", "are not managed")
        } else {
            ("was never synced", "were never synced")
        };
        match self.roots.len().saturating_sub(1) {
            0 => write!(formatter, "{first} {singular} by treekeeper and contains")?,
            more => write!(
                formatter,
                "{first} and {more} more {plural} by treekeeper and contain"
            )?,
        }

        let counted = |count: usize, one: &str, many: &str| match count {
            0 => None,
            1 => Some(format!("1 {one}")),
            count => Some(format!("{count} {many}")),
        };
        let held = [
            counted(self.znodes, "znode", "znodes"),
            counted(self.properties, "property", "properties"),
        ];
        let verb = if self.znodes + self.properties == 1 {
            "is"
        } else {
            "are"
        };
        let held: Vec<String> = held.into_iter().flatten().collect();
        write!(formatter, " {} that {verb} not in git", held.join(" and "))
    }
}
