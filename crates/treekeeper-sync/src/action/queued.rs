//! The serialized form of an action that is queued for the leader.
//!
//! A leader of 0.2.0 ignores unknown fields and drops unknown tags, so an action that a later field restricts has a tag of
//! its own. A later leader refuses unknown overrides.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use treekeeper_model::{Revision, ZnodePath};

use super::{Action, HealBody, Overrides, RollbackBody, SyncBody};

#[derive(Serialize, Deserialize)]
#[serde(tag = "order", rename_all = "kebab-case")]
enum Queued {
    Sync {
        force: bool,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        no_backup: bool,
    },
    SyncWith {
        revision: Option<String>,
        commit: Option<Revision>,
        overrides: Overrides,
    },
    Rollback {
        target: String,
        force: bool,
    },
    RollbackWith {
        target: String,
        commit: Option<Revision>,
        overrides: Overrides,
    },
    Heal {
        path: Option<ZnodePath>,
    },
    HealCommit {
        commit: Revision,
        path: Option<ZnodePath>,
    },
    #[serde(untagged)]
    Other(Action),
}

/// Writes an action in the simplest queued form that can express its options.
pub(super) fn serialize<S: Serializer>(action: &Action, to: S) -> Result<S::Ok, S::Error> {
    let overrides = action.overrides();
    let Overrides { force, no_backup, .. } = overrides;
    let plain = Overrides {
        force,
        no_backup,
        ..Overrides::default()
    };
    let is_plain = overrides == plain;

    // A leader of version 0.2.0 ignores unknown fields. An action with newer options therefore gets its own
    // tag, so that such a leader drops it instead of running it without them.
    match action.clone() {
        Action::Sync(SyncBody {
            revision: None,
            commit: None,
            ..
        }) if is_plain => Queued::Sync { force, no_backup },
        Action::Sync(SyncBody { revision, commit, .. }) => Queued::SyncWith {
            revision,
            commit,
            overrides,
        },
        Action::Rollback(RollbackBody {
            target, commit: None, ..
        }) if is_plain => Queued::Rollback { target, force },
        Action::Rollback(RollbackBody { target, commit, .. }) => Queued::RollbackWith {
            target,
            commit,
            overrides,
        },
        Action::Heal(HealBody { commit: None, path }) => Queued::Heal { path },
        Action::Heal(HealBody {
            commit: Some(commit),
            path,
        }) => Queued::HealCommit { commit, path },
        other => Queued::Other(other),
    }
    .serialize(to)
}

/// Reads an action from any of its queued forms; options that a form lacks get their defaults.
pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Action, D::Error> {
    Ok(match Queued::deserialize(from)? {
        Queued::Sync { force, no_backup } => Action::Sync(SyncBody {
            overrides: Overrides {
                force,
                no_backup,
                ..Overrides::default()
            },
            ..SyncBody::default()
        }),
        Queued::SyncWith {
            revision,
            commit,
            overrides,
        } => Action::Sync(SyncBody {
            revision,
            commit,
            overrides,
        }),
        Queued::Rollback { target, force } => Action::Rollback(RollbackBody {
            target,
            force,
            ..RollbackBody::default()
        }),
        Queued::RollbackWith {
            target,
            commit,
            overrides,
        } => Action::Rollback(RollbackBody {
            target,
            commit,
            force: overrides.force,
            remove_configset: overrides.remove_configset,
            prune_roots: overrides.prune_roots,
            allow_delete: overrides.allow_delete,
            on_drift: overrides.on_drift,
            lock_wait_ms: overrides.lock_wait_ms,
        }),
        Queued::Heal { path } => Action::Heal(HealBody { commit: None, path }),
        Queued::HealCommit { commit, path } => Action::Heal(HealBody {
            commit: Some(commit),
            path,
        }),
        Queued::Other(action) => action,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::action::ActionRequest;

    #[test]
    fn queued_actions_from_earlier_releases_round_trip() {
        let commit = "0defaced0defaced0defaced0defaced0defaced";
        let overrides = json!({
            "force": false, "no_backup": false, "allow_delete": 3, "take_over": [], "allow_rewind": false, "adopt": false,
            "prune_roots": false, "repair": false, "on_drift": null, "lock_wait_ms": null,
        });
        let read = |stored: &Value| serde_json::from_value::<ActionRequest>(stored.clone());
        for mut stored in [
            json!({"order": "sync", "force": true}),
            json!({"order": "sync-with", "revision": "v1", "commit": commit, "overrides": overrides}),
            json!({"order": "rollback", "target": "1", "force": false}),
            json!({"order": "rollback-with", "target": "1", "commit": null, "overrides": overrides}),
            json!({"order": "heal", "path": "/a"}),
            json!({"order": "heal-commit", "commit": commit, "path": null}),
            json!({"order": "restore", "number": 7, "paths": ["/a"], "lock_wait_ms": null}),
            json!({"order": "abort"}),
        ] {
            stored["by"] = "jim".into();
            stored["reason"] = Value::Null;
            assert_eq!(serde_json::to_value(read(&stored).unwrap()).unwrap(), stored);
        }
        assert!(read(&json!({"order": "sync-with", "overrides": {"later": true}, "by": "jim"})).is_err());
    }
}
