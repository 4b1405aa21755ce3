//! The staleness check of a saved plan: finds every difference between the state that it expects and the current state.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::cluster::{ClusterReading, INITIAL_VERSION, Phase, STATE_PATH};
use treekeeper_model::{LiveNode, LiveTree, ZnodePath, Zxid, printable};
use treekeeper_secrets::SecretNames;

use super::write::{saved_acls, write_properties, write_properties_as_first_release};
use super::{HostsBase, SavedAcl, SavedOperation, SavedPlan, StateBase, hosts_base, state_base};
use crate::{Change, Plan, Secrets};

/// A precondition of a saved plan that no longer holds; safe to print.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(
    rename = "StaleItemReport",
    description = "One change since a plan was saved."
)]
pub struct StaleItem {
    pub path: String,
    /// The state that the plan expects.
    pub expected: String,
    pub found: String,
}

impl fmt::Display for StaleItem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let StaleItem {
            path,
            expected,
            found,
        } = self;
        write!(formatter, "{path}: expected {expected}, found {found}")
    }
}

impl StaleItem {
    /// Returns a difference at `path`.
    pub fn new(path: &str, expected: impl Into<String>, found: impl Into<String>) -> StaleItem {
        StaleItem {
            path: printable(path).into_owned(),
            expected: printable(&expected.into()).into_owned(),
            found: printable(&found.into()).into_owned(),
        }
    }
}

/// How much of a saved plan is still to be applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remaining {
    /// The whole plan.
    Whole,
    /// The changes that earlier batches of this same plan have not applied yet.
    Rest,
}

impl SavedPlan {
    /// Returns the differences in the cluster's own nodes.
    ///
    /// Nodes that were absent may have been prepared for a first sync, which does not count as a difference.
    pub fn stale_cluster(&self, cluster: &ClusterReading) -> Vec<StaleItem> {
        let mut stale = Vec::new();

        // A "base" is the part of a znode that a saved plan records, such as its data version.
        let hosts = hosts_base(cluster);
        let is_ready = |hosts: &HostsBase| hosts.data_version == 0 && hosts.version == INITIAL_VERSION;
        let is_same = match (&self.hosts, &hosts) {
            (None, found) => found.as_ref().is_none_or(is_ready),
            (expected, found) => expected == found,
        };
        if !is_same {
            stale.push(StaleItem::new(
                cluster.hosts_path.path().as_str(),
                hosts_words(&self.hosts),
                hosts_words(&hosts),
            ));
        }

        let state = state_base(cluster);
        let is_unused = cluster.known_state().is_none_or(|state| {
            state.generation == 0 && state.phase == Phase::Clean && state.commit.is_none()
        });
        let is_same = match (&self.state, &state) {
            (None, found) => found.is_none() || is_unused,
            (expected, found) => expected == found,
        };
        if !is_same {
            // The czxid identifies the transaction that created a znode, so it reveals a recreated one.
            let created = |state: &Option<StateBase>| state.as_ref().map(|state| state.czxid);
            let is_recreated =
                self.state.is_some() && state.is_some() && created(&self.state) != created(&state);
            stale.push(StaleItem::new(
                STATE_PATH,
                state_words(&self.state, is_recreated),
                state_words(&state, is_recreated),
            ));
        }
        stale
    }

    /// Returns the differences between this saved plan and `plan`, newly made from `live`, sorted by path.
    ///
    /// `secret_names` look secret besides the built-in ones.
    pub fn stale_tree(
        &self,
        plan: &Plan,
        live: &LiveTree,
        remaining: Remaining,
        secret_names: &SecretNames,
    ) -> Vec<StaleItem> {
        // `parents` has the creation zxid of each live znode below which the plan creates a child.
        let parents: BTreeMap<&ZnodePath, Zxid> =
            plan.parents.iter().map(|(path, zxid)| (path, *zxid)).collect();
        let mut now: BTreeMap<&str, &Change> = plan
            .changes
            .iter()
            .map(|change| (change.path().as_str(), change))
            .collect();

        let mut stale = Vec::new();
        for operation in &self.operations {
            match now.remove(operation.path.as_str()) {
                Some(change) => {
                    let differs = self.differs(operation, change, live, &parents);
                    stale.extend(
                        differs.or_else(|| {
                            self.shown_properties_mismatch(operation, plan, change, secret_names)
                        }),
                    );
                }
                // An earlier batch has already made this change.
                None if remaining == Remaining::Rest => {}
                None => stale.push(gone(operation, live)),
            }
        }

        // The remaining changes are not in the saved plan.
        stale.extend(now.into_values().map(|change| added(change, live)));
        stale.extend(self.stale_acls(plan, remaining));
        stale.sort_by(|left, right| left.path.cmp(&right.path));
        stale
    }

    /// Returns the znodes at which `plan` writes or overwrites different ACLs than this saved plan.
    fn stale_acls(&self, plan: &Plan, remaining: Remaining) -> Vec<StaleItem> {
        const NONE: &str = "no ACL to set";
        // ACLs are compared by their descriptions, which also serve as the message. The ACL version counts
        // only while no batch of the plan has been applied.
        let words = |labels: &[String], version: Option<i32>| {
            let over = match version {
                Some(version) if remaining == Remaining::Whole => format!(" at ACL version {version}"),
                _ => String::new(),
            };
            format!("{} to set{over}", labels.join(" "))
        };
        let saved = self.acls.iter();
        let mut saved: BTreeMap<&str, String> = saved
            .map(|it| (&*it.path, words(&it.acl, it.acl_version)))
            .collect();

        let mut stale = Vec::new();
        for SavedAcl {
            path,
            acl,
            acl_version,
        } in saved_acls(plan)
        {
            let expected = saved.remove(path.as_str()).unwrap_or_else(|| NONE.to_owned());
            let found = words(&acl, acl_version);
            if expected != found {
                stale.push(StaleItem::new(path.as_str(), expected, found));
            }
        }
        // The new plan no longer sets the leftover ACLs, which is expected only after earlier batches.
        if remaining == Remaining::Whole {
            for (path, expected) in saved {
                stale.push(StaleItem::new(path, expected, NONE));
            }
        }
        stale
    }

    /// Returns how a change that both plans make at one path differs.
    fn differs(
        &self,
        operation: &SavedOperation,
        change: &Change,
        live: &LiveTree,
        parents: &BTreeMap<&ZnodePath, Zxid>,
    ) -> Option<StaleItem> {
        // Both plans must expect the same data version of the same znode, which its czxid identifies.
        let found = change.expectation();
        let expected = (operation.version, operation.czxid);
        if operation.action != change.action() || found != expected {
            return Some(stale(operation, live));
        }

        // A new znode has no version to compare, so check that its parent is still the same znode.
        let parent = change.path().parent();
        let czxid = parent.as_ref().and_then(|parent| parents.get(parent));
        let is_create = matches!(change, Change::Create { .. });
        if is_create
            && let Some(parent) = &parent
            && let Some(expected) = operation.parent_czxid
            && let Some(Zxid(czxid)) = czxid
            && expected != *czxid
        {
            return Some(StaleItem::new(
                parent.as_str(),
                format!("the znode created at zxid 0x{expected:x}"),
                format!("a znode created at zxid 0x{czxid:x} (deleted and recreated)"),
            ));
        }

        // The saved plan has only a keyed hash of the data to write.
        let data = change.data().map(|data| self.key.short(data));
        (data != operation.data).then(|| {
            StaleItem::new(
                change.path().as_str(),
                "the data that the plan shows",
                "different data: this release or configuration reads the commit differently",
            )
        })
    }
}

impl SavedPlan {
    /// Returns a difference if a change writes other properties than the saved plan showed to its reader.
    fn shown_properties_mismatch(
        &self,
        operation: &SavedOperation,
        plan: &Plan,
        change: &Change,
        secret_names: &SecretNames,
    ) -> Option<StaleItem> {
        let data = change.data()?;
        // Renders the data under one masking policy, and compares the result with the saved properties.
        // Release 0.1.0 had its own rules for recognizing secrets.
        let is_shown_by = |secrets: Secrets<'_>| {
            let mut text = String::new();
            // Writing to a String cannot fail.
            let _ = if self.is_of_first_release {
                write_properties_as_first_release(&mut text, data, &self.key, secret_names)
            } else {
                write_properties(&mut text, data, &self.key, secrets)
            };
            serde_json::from_str(&text).ok() == operation.properties
        };

        let alone = Secrets::Hashed(secret_names, &self.key);
        // Release 0.2.0 did not mask values because of their neighbors, nor in data that are not UTF-8 text.
        let is_binary = data.contains(&0) || std::str::from_utf8(data).is_err();
        let masked = plan.secrets_of(change, alone);
        let matches_masked = |shown| super::masks::matches_masked(shown, data, &self.key);
        // Accept the current masking, or any masking that an earlier release may have used.
        if is_shown_by(masked)
            || is_shown_by(alone.at(change.path(), &[data]))
            || (is_binary && is_shown_by(Secrets::Shown))
            || (self.has_other_masks && operation.properties.as_ref().is_some_and(matches_masked))
        {
            return None;
        }

        Some(StaleItem::new(
            change.path().as_str(),
            "the properties that the plan shows",
            "different properties: the plan was edited, or the names in [secrets] changed",
        ))
    }
}

fn at<'a>(path: &str, live: &'a LiveTree) -> Option<&'a LiveNode> {
    let path = ZnodePath::parse(path).ok()?;
    Some(live.content(live.find(&path)?))
}

fn expected_words(operation: &SavedOperation) -> String {
    match operation.version {
        Some(version) => format!("data version {version}"),
        None => "no znode".to_owned(),
    }
}

/// Returns the difference between a live znode and the state that an operation expects.
fn stale(operation: &SavedOperation, live: &LiveTree) -> StaleItem {
    let Some(node) = at(&operation.path, live) else {
        return StaleItem::new(&operation.path, expected_words(operation), "no znode");
    };
    let is_recreated = operation.czxid.is_some_and(|czxid| czxid != node.czxid.0);
    let found = if is_recreated {
        format!(
            "data version {} of a znode created at zxid 0x{:x} (deleted and recreated)",
            node.version.0, node.czxid.0
        )
    } else {
        format!("data version {}", node.version.0)
    };
    let expected = match (operation.version, operation.czxid) {
        (Some(version), Some(czxid)) if is_recreated => {
            format!("data version {version} of the znode created at zxid 0x{czxid:x}")
        }
        _ => expected_words(operation),
    };
    StaleItem::new(&operation.path, expected, found)
}

/// Returns why an operation is no longer planned.
fn gone(operation: &SavedOperation, live: &LiveTree) -> StaleItem {
    let is_same = at(&operation.path, live).is_some_and(|node| {
        (Some(node.version.0), Some(node.czxid.0)) == (operation.version, operation.czxid)
    });
    match (is_same, operation.action.as_str()) {
        (true, "delete") => StaleItem::new(
            &operation.path,
            "a znode that can be deleted",
            "descendants that must be kept: ephemeral znodes or queued agents",
        ),
        (true, _) => StaleItem::new(
            &operation.path,
            "data to be changed",
            "no change: self-healing is paused here, or this release or configuration reads the commit \
             differently",
        ),
        (false, _) => stale(operation, live),
    }
}

/// Returns the difference for a change that the saved plan does not hold.
fn added(change: &Change, live: &LiveTree) -> StaleItem {
    let path = change.path().as_str();
    let found = match (change, at(path, live)) {
        (Change::Create { .. }, _) | (_, None) => "a missing znode that must be created".to_owned(),
        (Change::Set { .. }, Some(node)) => {
            format!(
                "data version {}, with data that differs from the files",
                node.version.0
            )
        }
        (Change::Delete { .. }, Some(node)) => {
            format!(
                "data version {} of a znode that the files do not define",
                node.version.0
            )
        }
    };
    StaleItem::new(path, "nothing to do", found)
}

fn hosts_words(hosts: &Option<HostsBase>) -> String {
    match hosts {
        None => "no znode".to_owned(),
        Some(hosts) => format!(
            "cluster version {} at data version {}",
            hosts.version, hosts.data_version
        ),
    }
}

fn state_words(state: &Option<StateBase>, with_creation: bool) -> String {
    match state {
        None => "no znode".to_owned(),
        Some(state) if with_creation => format!(
            "data version {} of the znode created at zxid 0x{:x}",
            state.data_version, state.czxid
        ),
        Some(state) => format!("data version {}", state.data_version),
    }
}
