//! The record of the safeguards with which a cluster is synced, so that they hold on every machine.
//!
//! The record has names and globs. It must never contain a secret or a command line.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::record::{self, Declaration, Record};
use crate::{NAMED_DETAILED_MAX, OnDrift, listed, printable};

/// The znode of the [`SafeguardRecord`].
pub const SAFEGUARDS_PATH: &str = record::SAFEGUARDS.path;

/// A setting of the machine configuration that protects a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "name", rename_all = "kebab-case")]
pub enum Safeguard {
    /// `[health]`, and whether it has `run` or `url`.
    Health {
        has_check: bool,
    },
    Solr,
    /// A key of `[hosts]` that makes a sync wait for more than the online hosts.
    Hosts {
        key: String,
    },
    /// `[acl]`, and whether its mode is `enforce`.
    Acl {
        enforces: bool,
    },
    /// `auth.acl`, if it closes new znodes.
    AuthAcl,
    /// An `on_drift` that is stricter than the default.
    OnDrift {
        mode: OnDrift,
    },
    /// A glob of `delete.protect`.
    Protect {
        glob: String,
    },
    /// A glob of `ownership.ignore`.
    Ignore {
        glob: String,
    },
    /// A glob of `ownership.create_only`.
    CreateOnly {
        glob: String,
    },
    BeforeSync {
        paths: Vec<String>,
    },
    AfterSync {
        paths: Vec<String>,
        is_required: bool,
    },
}

/// The safeguards of one machine's configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Safeguards {
    pub list: Vec<Safeguard>,
    /// The process that has the configuration, such as `user@machine`.
    pub actor: String,
    /// The host and the path of the configured URL.
    pub repository: Option<String>,
    /// Whether that URL is a clone with a work tree.
    pub is_work_tree: bool,
    /// The machine and the directory of the clone that deploys the cluster without a configured URL.
    pub clone: Option<String>,
}

/// The safeguards that a cluster has recorded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SafeguardRecord {
    pub safeguards: Vec<RecordedSafeguard>,
    /// See [`Safeguards::repository`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// See [`Safeguards::is_work_tree`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_work_tree: bool,
    /// See [`Safeguards::clone`]; only kept until a repository is recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clone: Option<String>,
}

/// A safeguard, and the actor that recorded it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedSafeguard {
    #[serde(flatten)]
    pub safeguard: Safeguard,
    pub by: String,
}

impl Safeguard {
    /// Returns whether the safeguard is work that follows a write.
    pub fn is_step(&self) -> bool {
        matches!(self, Safeguard::Solr | Safeguard::AfterSync { .. })
    }

    /// Returns whether a configuration with this safeguard gives verdicts.
    pub fn gives_verdicts(&self) -> bool {
        matches!(
            self,
            Safeguard::Health { .. }
                | Safeguard::Solr
                | Safeguard::AfterSync {
                    is_required: true,
                    ..
                }
        )
    }

    /// Returns whether this safeguard protects at least as much as `other`.
    fn covers(&self, other: &Safeguard) -> bool {
        use Safeguard as Is;
        match (self, other) {
            (Is::Health { has_check: ours }, Is::Health { has_check: theirs })
            | (Is::Acl { enforces: ours }, Is::Acl { enforces: theirs }) => ours >= theirs,
            // Neither of the strict modes overwrites drift.
            (Is::OnDrift { .. }, Is::OnDrift { .. }) => true,
            (Is::Protect { glob: ours }, Is::Protect { glob: theirs })
            | (Is::Ignore { glob: ours }, Is::Ignore { glob: theirs } | Is::CreateOnly { glob: theirs })
            | (Is::CreateOnly { glob: ours }, Is::CreateOnly { glob: theirs }) => includes(ours, theirs),
            (Is::BeforeSync { paths: ours }, Is::BeforeSync { paths: theirs }) => include_all(ours, theirs),
            (
                Is::AfterSync {
                    paths: ours,
                    is_required,
                },
                Is::AfterSync {
                    paths: theirs,
                    is_required: was_required,
                },
            ) => is_required >= was_required && include_all(ours, theirs),
            _ => self == other,
        }
    }
}

impl fmt::Display for Safeguard {
    /// Names the setting as the configuration has it; safe to print.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self {
            Safeguard::Health { has_check: true } => "a check in [health]".to_owned(),
            Safeguard::Health { has_check: false } => "[health]".to_owned(),
            Safeguard::Solr => "[solr]".to_owned(),
            Safeguard::Hosts { key } => format!("{key} in [hosts]"),
            Safeguard::Acl { enforces: true } => "mode = \"enforce\" in [acl]".to_owned(),
            Safeguard::Acl { enforces: false } => "[acl]".to_owned(),
            Safeguard::AuthAcl => "auth.acl".to_owned(),
            Safeguard::OnDrift { mode } => format!("on_drift = \"{}\"", mode.into_str()),
            Safeguard::Protect { glob } => format!("{glob} in delete.protect"),
            Safeguard::Ignore { glob } => format!("{glob} in ownership.ignore"),
            Safeguard::CreateOnly { glob } => format!("{glob} in ownership.create_only"),
            Safeguard::BeforeSync { paths } => format!("[[before_sync]] for {}", paths.join(" ")),
            Safeguard::AfterSync { paths, is_required } => {
                let required = if *is_required { "required " } else { "" };
                format!("{required}[[after_sync]] for {}", paths.join(" "))
            }
        };
        formatter.write_str(&printable(&name))
    }
}

impl Safeguards {
    /// Returns whether the configuration has a `[health]` section.
    pub fn has_health(&self) -> bool {
        self.covers(&Safeguard::Health { has_check: false })
    }

    /// Returns whether the configuration protects at least as much as a safeguard.
    pub fn covers(&self, safeguard: &Safeguard) -> bool {
        self.list.iter().any(|ours| ours.covers(safeguard))
    }
}

impl SafeguardRecord {
    /// Returns the recorded safeguards that a configuration lacks.
    pub fn lacking(&self, configured: &Safeguards) -> Vec<RecordedSafeguard> {
        let is_lacking = |recorded: &&RecordedSafeguard| !configured.covers(&recorded.safeguard);
        self.safeguards.iter().filter(is_lacking).cloned().collect()
    }

    /// Returns the record with exactly the safeguards of a configuration. Those that stay keep their authors.
    pub fn replaced_by(&self, configured: &Safeguards) -> SafeguardRecord {
        let recorded = |safeguard: &Safeguard| {
            self.find(safeguard)
                .cloned()
                .unwrap_or_else(|| RecordedSafeguard {
                    safeguard: safeguard.clone(),
                    by: configured.actor.clone(),
                })
        };
        // One person's work tree must not take the place of the team's repository.
        let is_kept = self.repository.is_some()
            && self.repository != configured.repository
            && configured.is_work_tree
            && !self.is_work_tree;
        let (repository, is_work_tree) = if is_kept || configured.repository.is_none() {
            (self.repository.as_ref(), self.is_work_tree)
        } else {
            (configured.repository.as_ref(), configured.is_work_tree)
        };
        let clone = configured.clone.as_ref().or(self.clone.as_ref());
        SafeguardRecord {
            safeguards: configured.list.iter().map(recorded).collect(),
            repository: repository.cloned(),
            is_work_tree,
            clone: if repository.is_none() {
                clone.cloned()
            } else {
                None
            },
        }
    }

    /// Returns the record with the further safeguards of a configuration.
    pub fn extended_by(&self, configured: &Safeguards) -> SafeguardRecord {
        let mut record = self.replaced_by(configured);
        record.safeguards.extend(self.lacking(configured));
        record.safeguards.sort_by(|a, b| a.safeguard.cmp(&b.safeguard));
        record
    }

    /// Returns the safeguards of this record that `other` does not cover.
    pub fn beyond(&self, other: &SafeguardRecord) -> Vec<RecordedSafeguard> {
        self.lacking(&Safeguards {
            list: other.safeguards.iter().map(|it| it.safeguard.clone()).collect(),
            ..Safeguards::default()
        })
    }

    fn find(&self, safeguard: &Safeguard) -> Option<&RecordedSafeguard> {
        self.safeguards.iter().find(|it| it.safeguard == *safeguard)
    }
}

/// Lists the names of safeguards; safe to print.
pub fn names(safeguards: &[RecordedSafeguard]) -> String {
    let names: Vec<String> = safeguards.iter().map(|it| it.safeguard.to_string()).collect();
    listed(&names, NAMED_DETAILED_MAX)
}

/// Lists the actors that recorded safeguards; safe to print.
pub fn authors(safeguards: &[RecordedSafeguard]) -> String {
    let mut authors: Vec<_> = safeguards.iter().map(|it| printable(&it.by)).collect();
    authors.sort();
    authors.dedup();
    listed(&authors, NAMED_DETAILED_MAX)
}

/// Returns whether a glob is equal to another one, or matches a whole subtree that contains it.
fn includes(ours: &str, theirs: &str) -> bool {
    let below = ours.strip_suffix("/**").and_then(|top| theirs.strip_prefix(top));
    ours == theirs || below.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

fn include_all(ours: &[String], theirs: &[String]) -> bool {
    theirs
        .iter()
        .all(|theirs| ours.iter().any(|ours| includes(ours, theirs)))
}

impl Record for SafeguardRecord {
    const DECLARED: Declaration = record::SAFEGUARDS;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine(actor: &str, list: Vec<Safeguard>) -> Safeguards {
        Safeguards {
            list,
            actor: actor.to_owned(),
            ..Safeguards::default()
        }
    }

    fn hook(paths: &[&str], is_required: bool) -> Safeguard {
        Safeguard::AfterSync {
            paths: paths.iter().map(|path| (*path).to_owned()).collect(),
            is_required,
        }
    }

    #[test]
    fn stronger_safeguard_covers_a_weaker_one() {
        let pairs = [
            (hook(&["/app/**"], true), hook(&["/app/**"], false)),
            (hook(&["/app/**"], true), hook(&["/app/a/*", "/app"], true)),
            (hook(&["/**"], false), hook(&["/app"], false)),
            (
                Safeguard::Health { has_check: true },
                Safeguard::Health { has_check: false },
            ),
            (
                Safeguard::Acl { enforces: true },
                Safeguard::Acl { enforces: false },
            ),
        ];
        for (stronger, weaker) in pairs {
            assert!(stronger.covers(&weaker), "{stronger}");
            assert!(!weaker.covers(&stronger), "{weaker}");
        }
        assert!(!hook(&["/app/**"], true).covers(&hook(&["/apples"], true)));
    }

    #[test]
    fn extended_record_keeps_lacking_safeguards_and_their_authors() {
        let first = SafeguardRecord::default().extended_by(&machine("ci", vec![Safeguard::Solr]));
        let second = first.extended_by(&machine("ann", vec![hook(&["/app"], true)]));
        insta::assert_snapshot!(String::from_utf8(second.to_bytes()).unwrap(), @r#"{"safeguards":[{"name":"solr","by":"ci"},{"name":"after-sync","paths":["/app"],"is_required":true,"by":"ann"}]}"#);
        assert_eq!(
            serde_json::from_slice::<SafeguardRecord>(&second.to_bytes()).unwrap(),
            second
        );
    }
}
