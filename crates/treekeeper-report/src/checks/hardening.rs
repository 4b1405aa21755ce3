//! The result of `acl harden`: the ACLs that treekeeper's own znodes should have, and which of them differ.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::acl::{ADMIN, Acl, CREATE, DELETE, Identity, READ, letters};
use treekeeper_model::hardening::{Hardening, HardeningArea};
use treekeeper_model::{NAMED_MAX, ZnodePath, counted, listed, printable};

use super::enforcement::Enforcement;
use crate::output::table::table;

/// The hardening of one cluster; safe to print.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct HardeningReport {
    /// The identities of the syncers, without the hashes of digests.
    pub syncers: Vec<String>,
    pub agents: Vec<String>,
    pub readers: Vec<String>,
    pub areas: Vec<AreaReport>,
    /// The directories that hardening creates, and that do not exist.
    pub missing: Vec<String>,
    /// The znodes whose ACLs differ, or cannot be read.
    pub differing: Vec<Difference>,
    /// The number of znodes that `--apply` has created or changed; null without it.
    pub changed: Option<usize>,
    /// Remaining risks, such as in the ACL of `/`, which is never changed.
    pub advice: Vec<String>,
    /// The advice that online hosts may lose access, if there is any.
    #[serde(skip)]
    pub lockout: Option<String>,
    /// Whether the server enforces ACLs; null if that was not checked.
    pub acls_enforced: Option<bool>,
}

/// A group of znodes with the same ACL. Syncers have every permission.
#[derive(Debug, Serialize, JsonSchema)]
pub struct AreaReport {
    pub name: String,
    /// The permissions of agents, as letters from `cdrwa`.
    pub agents: String,
    pub readers: String,
    /// The number of znodes in the group.
    pub znodes: usize,
    /// The number of znodes in the group whose ACLs differ.
    pub differing: usize,
}

/// A znode whose ACL differs from the hardened ACL.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Difference {
    pub path: String,
    /// The ACL entries that the znode should not have; null if its ACL cannot be read.
    pub excess: Option<Vec<String>>,
    /// The ACL entries that the znode lacks.
    pub lacking: Vec<String>,
}

impl HardeningReport {
    /// Compares the ACLs of the covered znodes, each `None` if it cannot be read, with the configured ones.
    pub fn of<'a>(
        hardening: &Hardening,
        hosts: &ZnodePath,
        znodes: impl Iterator<Item = (&'a ZnodePath, HardeningArea, Option<&'a Acl>)>,
    ) -> HardeningReport {
        // An area is a group of treekeeper's znodes that should have the same ACL.
        let areas = HardeningArea::ALL.map(|area| {
            let (agents, readers) = area.permissions();
            let report = AreaReport {
                name: name(area, hosts),
                agents: letters(agents),
                readers: letters(readers),
                znodes: 0,
                differing: 0,
            };
            (area, (hardening.acl(area), report))
        });
        let mut areas = BTreeMap::from(areas);

        let mut differing = Vec::new();
        for (path, area, live) in znodes {
            let Some((wanted, report)) = areas.get_mut(&area) else {
                continue;
            };
            report.znodes += 1;
            if !live.is_some_and(|live| live.is_same_as(wanted)) {
                report.differing += 1;
                // The server may mask the hashes of digests. Fill in the known ones, so that they do not show
                // as differences.
                let known: Vec<Identity> = wanted.grants().map(|(identity, _)| identity).collect();
                let live = live.map(|live| live.completed(&known));
                differing.push(Difference {
                    path: printable(path.as_str()).into_owned(),
                    excess: live.as_ref().map(|live| live.beyond(wanted).labels()),
                    lacking: live.map(|live| wanted.beyond(&live).labels()).unwrap_or_default(),
                });
            }
        }

        let labels = |all: &[Identity]| all.iter().map(|it| printable(&it.label()).into_owned()).collect();
        HardeningReport {
            syncers: labels(&hardening.syncers),
            agents: labels(&hardening.agents),
            readers: labels(&hardening.readers),
            areas: areas.into_values().map(|(_, report)| report).collect(),
            differing,
            ..HardeningReport::default()
        }
    }

    /// Adds whether the ACLs have any effect.
    pub fn note(&mut self, enforcement: &Enforcement) {
        self.acls_enforced = enforcement.known();
        self.advice.extend(enforcement.warning());
    }

    /// Returns whether every znode exists and has its ACL.
    pub fn is_hardened(&self) -> bool {
        self.missing.is_empty() && self.differing.is_empty()
    }

    /// Returns the first znodes that are missing or differ, as a list in a sentence.
    pub fn unhardened(&self) -> String {
        let all = self.differing.iter().map(|it| &it.path).chain(&self.missing);
        listed(&all.collect::<Vec<_>>(), NAMED_MAX)
    }

    /// Returns the principals, the table of areas, the differences and a summary.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for (role, all) in [
            ("Syncers", &self.syncers),
            ("Agents", &self.agents),
            ("Readers", &self.readers),
        ] {
            let named = if all.is_empty() {
                "none".to_owned()
            } else {
                listed(all, NAMED_MAX)
            };
            text += &format!("{:9}{named}\n", format!("{role}:"));
        }

        let row = |area: &AreaReport| {
            let [agents, readers] =
                [&area.agents, &area.readers].map(|it| if it.is_empty() { "-" } else { it });
            let differing = format!("{} of {}", area.differing, area.znodes);
            // Syncers always have every permission: create, delete, read, write and admin.
            [&*area.name, "cdrwa", agents, readers, &differing].map(str::to_owned)
        };
        let titles = ["ZNODES", "SYNCERS", "AGENTS", "READERS", "DIFFERING"].map(str::to_owned);
        let areas = table([titles].into_iter().chain(self.areas.iter().map(row)));
        format!("{text}\n{areas}\n{}{}\n", self.differences(), self.summary())
    }

    /// Returns each entry that is removed or added, with the znodes that it concerns.
    fn differences(&self) -> String {
        let mut entries: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for Difference {
            path,
            excess,
            lacking,
        } in &self.differing
        {
            let removed = excess.iter().flatten().map(|it| format!("- {it}"));
            let hidden = excess
                .is_none()
                .then(|| "? no permission to read the ACL".to_owned());
            for entry in removed
                .chain(lacking.iter().map(|it| format!("+ {it}")))
                .chain(hidden)
            {
                entries.entry(entry).or_default().push(path);
            }
        }

        let lines = entries
            .iter()
            .map(|(entry, paths)| format!("{entry} on {}\n", listed(paths, 1)));
        let mut text: String = lines
            .chain(self.missing.iter().map(|path| format!("+ {path}\n")))
            .collect();
        if !text.is_empty() {
            text.push('\n');
        }
        text
    }

    /// Returns the result in one sentence.
    pub fn summary(&self) -> String {
        let missing = counted(self.missing.len(), "znode");
        let differing = counted(self.differing.len(), "ACL");
        match self.changed {
            None if !self.is_hardened() => {
                format!("Not hardened: {missing} to create, {differing} to change.")
            }
            Some(changed) if !self.is_hardened() => {
                format!(
                    "Not hardened: {} changed, {differing} remaining.",
                    counted(changed, "znode")
                )
            }
            _ if self.acls_enforced == Some(false) => {
                "Not hardened: the ACLs are set, but not enforced.".to_owned()
            }
            None | Some(0) => "The cluster is hardened.".to_owned(),
            Some(changed) => format!("Hardened: {} created or changed.", counted(changed, "znode")),
        }
    }
}

fn name(area: HardeningArea, hosts: &ZnodePath) -> String {
    let name = match area {
        HardeningArea::Hosts => &printable(hosts.as_str()),
        HardeningArea::AgentLocks => "/agent-locks, /role-locks",
        HardeningArea::Lock => "the cluster lock",
        HardeningArea::Own => "/treekeeper",
        HardeningArea::Shared => "/treekeeper/{state,roster,slots}",
        HardeningArea::Audit => "/treekeeper/audit",
        HardeningArea::Backups => "/treekeeper/backups",
        HardeningArea::Copies => "the copies in backups",
        HardeningArea::Principals => "/treekeeper/principals",
    };
    name.to_owned()
}

/// Returns the risks in the ACL of `/`, which is `None` if it cannot be read. `absent` has our top-level znodes that do not
/// exist.
pub fn root_advice(root: Option<&Acl>, syncers: &[Identity], absent: &[&str]) -> Vec<String> {
    let Some(root) = root else {
        return vec![
            "cannot determine who can delete top-level znodes, because the ACL of / is unreadable".to_owned(),
        ];
    };

    let needed = CREATE | DELETE | READ;
    let lacks = |syncer: &&Identity| root.granted_to(std::slice::from_ref(syncer)) & needed != needed;
    let lacking: Vec<String> = syncers
        .iter()
        .filter(lacks)
        .map(|it| printable(&it.label()).into_owned())
        .collect();

    let open = (root.anonymous_permissions() & (DELETE | ADMIN) != 0).then(|| {
        "the ACL of / lets anyone delete a childless top-level znode, such as a lock or /hosts, and recreate \
         it with another ACL; grant `d` and `a` on / only to the syncers and to applications that need these \
         permissions"
            .to_owned()
    });
    let closed = (!lacking.is_empty()).then(|| {
        format!(
            "the ACL of / does not grant `cdr` to {}; syncs need these permissions for top-level znodes",
            listed(&lacking, NAMED_MAX)
        )
    });

    let can_create = open.is_none() && root.anonymous_permissions() & CREATE != 0 && !absent.is_empty();
    let squatted = can_create.then(|| {
        let absent = printable(&absent.join(" and ")).into_owned();
        format!(
            "the ACL of / lets anyone create {absent}, which can block deploys; grant `c` on / only to \
             applications that need this permission"
        )
    });
    open.into_iter().chain(squatted).chain(closed).collect()
}
