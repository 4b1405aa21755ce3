//! The result of `acl audit`: the access that an anonymous client has to a tree.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;
use strum::IntoStaticStr;
use treekeeper_model::acl::{ADMIN, ALL, Acl, CREATE, DELETE, READ, WRITE};
use treekeeper_model::backup::is_part_without_data;
use treekeeper_model::{LiveTree, NodeId, SecretPaths, ZnodePath, counted, printable};
use treekeeper_secrets::{SecretNames, has_secrets};

use super::enforcement::Enforcement;

/// The znodes that the server refuses to delete, regardless of their ACLs.
const PERMANENT: [&str; 3] = ["/zookeeper", "/zookeeper/config", "/zookeeper/quota"];
/// The most entries of one list that the text shows.
const SHOWN_MAX: usize = 50;

/// The access that anonymous clients have to the znodes of a subtree.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct Exposure {
    /// The number of znodes that were checked.
    pub znodes: usize,
    /// The znodes that anyone may change.
    pub open: Vec<Open>,
    /// The znodes with a secret that anyone may read.
    pub secrets: Vec<String>,
    /// The znodes whose data, children or ACL could not be read. An open znode below one is still reachable by its path.
    pub unreadable: Vec<String>,
    /// Whether the server enforces ACLs; null if that was not checked. If it does not, every znode is open.
    pub acls_enforced: Option<bool>,
    #[serde(skip)]
    warning: Option<String>,
}

/// A znode that anyone may change, together with the descendants that are open in the same way.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Open {
    pub path: String,
    pub anyone_may: Vec<Change>,
    /// The number of those descendants.
    pub below: usize,
}

/// A way to change a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Change {
    Write,
    /// Delete the znode, which the ACL of its parent controls.
    Delete,
    CreateChildren,
    /// Set the znode's ACL, and thereby gain every other permission.
    SetAcl,
}

impl Exposure {
    /// Audits the subtree at `start`. `acls` has the readable ACLs of its znodes and of the parent of `start`.
    pub fn of(
        tree: &LiveTree,
        start: NodeId,
        acls: &BTreeMap<ZnodePath, Acl>,
        secret_names: &SecretNames,
        decrypted: &SecretPaths,
        enforcement: &Enforcement,
    ) -> Exposure {
        let anyone = |path: &ZnodePath| match enforcement {
            Enforcement::NotEnforced(_) => ALL,
            _ => acls.get(path).map_or(0, Acl::anonymous_permissions),
        };
        let nodes: Vec<(NodeId, ZnodePath)> = tree.walk_from(start).map(|id| (id, tree.path(id))).collect();

        // Collect the znodes that an anonymous client cannot delete. Deleting needs the permission on the
        // parent, and a znode can be deleted only after its children, so the walk goes upwards.
        let mut lasting = BTreeSet::new();
        for (_, path) in nodes.iter().rev() {
            let is_guarded = path.parent().is_none_or(|parent| anyone(&parent) & DELETE == 0);
            if is_guarded || PERMANENT.contains(&path.as_str()) || lasting.contains(path) {
                lasting.extend(path.parent().into_iter().chain([path.clone()]));
            }
        }

        let mut found = Exposure {
            znodes: nodes.len(),
            acls_enforced: enforcement.known(),
            warning: enforcement.warning(),
            ..Exposure::default()
        };
        // This maps each open znode to the index of its row in `found.open`.
        let mut groups: BTreeMap<&ZnodePath, usize> = BTreeMap::new();
        for (id, path) in &nodes {
            let node = tree.content(*id);
            let granted = anyone(path);
            // Look for secrets that anyone can read. The parts of a backup that hold only an index or an ACL
            // have none.
            if node.is_unread() || !acls.contains_key(path) {
                found.unreadable.push(path.as_str().to_owned());
            } else if granted & READ != 0
                && !is_part_without_data(path, &node.data)
                && (decrypted.has(path) || has_secrets(path, &node.data, secret_names))
            {
                found.secrets.push(path.as_str().to_owned());
            }

            let changes = [
                (granted & WRITE != 0, Change::Write),
                (!lasting.contains(path), Change::Delete),
                (granted & CREATE != 0, Change::CreateChildren),
                (granted & ADMIN != 0, Change::SetAcl),
            ];
            let anyone_may: Vec<Change> = changes
                .iter()
                .filter(|(may, _)| *may)
                .map(|(_, change)| *change)
                .collect();

            // A znode that is as open as its parent is counted in the parent's row.
            let above = path.parent().and_then(|parent| groups.get(&parent).copied());
            if let Some(group) = above.filter(|group| found.open[*group].anyone_may == anyone_may) {
                found.open[group].below += 1;
                groups.insert(path, group);
            } else if !anyone_may.is_empty() {
                groups.insert(path, found.open.len());
                found.open.push(Open {
                    path: path.as_str().to_owned(),
                    anyone_may,
                    below: 0,
                });
            }
        }
        found
    }

    /// Returns whether every znode was read, and none is exposed.
    pub fn is_clean(&self) -> bool {
        self.open.is_empty() && self.secrets.is_empty() && self.unreadable.is_empty()
    }

    /// Returns the report as text; safe to print.
    pub fn text(&self) -> String {
        let open = self.open.iter().map(|open| {
            let changes: Vec<&str> = open.anyone_may.iter().map(Into::into).collect();
            let below = if open.below == 0 {
                String::new()
            } else {
                format!(" and {} below it", open.below)
            };
            format!("{}{below}: {}", open.path, changes.join(", "))
        });
        let changeable: usize = self.open.iter().map(|open| open.below + 1).sum();
        [
            self.warning
                .iter()
                .map(|warning| format!("Warning: {warning}.\n\n"))
                .collect(),
            section("Anyone can change these znodes:", &open.collect::<Vec<_>>()),
            section("Anyone can read the secrets in these znodes:", &self.secrets),
            section(
                "These znodes could not be read, so their children were not checked:",
                &self.unreadable,
            ),
            format!(
                "Checked {}: {changeable} open to changes, {} with exposed secrets, {} unreadable.\n",
                counted(self.znodes, "znode"),
                self.secrets.len(),
                self.unreadable.len()
            ),
        ]
        .concat()
    }
}

fn section(title: &str, lines: &[String]) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let mut text = format!("{title}\n");
    text.extend(
        lines
            .iter()
            .take(SHOWN_MAX)
            .map(|line| format!("  {}\n", printable(line))),
    );
    if lines.len() > SHOWN_MAX {
        text += &format!(
            "  and {} more; --json shows the full list\n",
            lines.len() - SHOWN_MAX
        );
    }
    text + "\n"
}
