//! What a person asks of a daemon, whichever replica is asked.

use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Revision, ZnodePath, printable};

/// Something that a person asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    #[serde(flatten)]
    pub what: What,
    /// Who asks, such as the name of a token.
    pub by: String,
    pub reason: Option<String>,
}

/// What is to be done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "order", rename_all = "kebab-case")]
pub enum What {
    /// Deploys the newest commit, also where syncs are manual or paused.
    Sync {
        /// Overrides ALL STOP and hosts that have not converged.
        force: bool,
        /// Overwrites drift without backing it up.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        no_backup: bool,
    },
    /// Deploys the newest commit if it is this one. A tag of its own, which a leader of 0.2.0 cannot take for `Sync`.
    SyncCommit {
        commit: Revision,
        force: bool,
        no_backup: bool,
    },
    /// Heals if this commit is deployed.
    HealCommit {
        commit: Revision,
        path: Option<ZnodePath>,
    },
    /// Raises ALL STOP.
    Stop,
    /// Ends a stop or a pause of the hosts.
    Resume {
        /// The version to put back; the one that the stop replaced by default.
        version: Option<String>,
        /// Whether hosts are to run it although the tree is that of another commit.
        #[serde(default)]
        force: bool,
    },
    /// Holds something for a while.
    Pause(Hold),
    /// Goes back to an earlier commit, and pins the cluster there.
    Rollback {
        /// A commit, tag or branch, or how many deployments to go back.
        target: String,
        /// Overrides ALL STOP and hosts that have not converged.
        force: bool,
    },
    /// Lifts a pin.
    Unpin,
    /// Ends the operation that runs now.
    Abort,
    /// Reverts changes of others now, also those that came back after every heal.
    Heal {
        /// Only here and below.
        path: Option<ZnodePath>,
    },
}

/// What is held, and until when.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "kebab-case")]
pub enum Hold {
    /// The hosts, until the next sync.
    Hosts,
    /// The healing of this znode and those below it, or of all.
    Heal {
        path: Option<ZnodePath>,
        until: Timestamp,
    },
    /// The deployment of new commits by daemons.
    Sync { until: Timestamp },
}

impl fmt::Display for What {
    /// Writes the order as words; safe to print.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let force = |force: &bool| if *force { " by force" } else { "" };
        let text = match self {
            What::Sync {
                force: by_force,
                no_backup,
            } => {
                format!(
                    "sync{}{}",
                    force(by_force),
                    if *no_backup { " without a backup" } else { "" }
                )
            }
            What::SyncCommit {
                commit,
                force,
                no_backup,
            } => {
                let (force, no_backup) = (*force, *no_backup);
                format!("{} of {commit:.12}", What::Sync { force, no_backup })
            }
            What::HealCommit { commit, path } => {
                format!("{} to {commit:.12}", What::Heal { path: path.clone() })
            }
            What::Stop => "stop".to_owned(),
            What::Resume { version: None, .. } => "resume".to_owned(),
            What::Resume {
                version: Some(version),
                force: by_force,
            } => format!("resume with {version}{}", force(by_force)),
            What::Pause(Hold::Sync { until }) if until.is_zero() => "end of the pause of syncs".to_owned(),
            What::Pause(Hold::Heal { path, until }) if until.is_zero() => {
                format!(
                    "end of the pause of healing {}",
                    path.as_ref().map_or("/", ZnodePath::as_str)
                )
            }
            What::Pause(Hold::Hosts) => "pause of the hosts".to_owned(),
            What::Pause(Hold::Sync { until }) => format!("pause of syncs until {until:.0}"),
            What::Pause(Hold::Heal { path: None, until }) => format!("pause of healing until {until:.0}"),
            What::Pause(Hold::Heal {
                path: Some(path),
                until,
            }) => format!("pause of healing {path} until {until:.0}"),
            What::Rollback {
                target,
                force: by_force,
            } => format!("rollback to {target}{}", force(by_force)),
            What::Unpin => "unpin".to_owned(),
            What::Abort => "abort".to_owned(),
            What::Heal { path: None } => "heal".to_owned(),
            What::Heal { path: Some(path) } => format!("heal {path}"),
        };
        formatter.write_str(&printable(&text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_are_read_as_they_were_written() {
        let until = Timestamp::from_second(1_767_323_045).unwrap();
        let path = Some(ZnodePath::fixed("/app"));
        let orders = [
            What::Sync {
                force: true,
                no_backup: false,
            },
            What::Pause(Hold::Heal {
                path: path.clone(),
                until,
            }),
            What::Rollback {
                target: "1".to_owned(),
                force: false,
            },
            What::Heal { path },
        ];
        let text = orders.map(|what| {
            let order = Order {
                what,
                by: "jim".to_owned(),
                reason: None,
            };
            let json = serde_json::to_string(&order).unwrap();
            assert_eq!(serde_json::from_str::<Order>(&json).unwrap(), order, "{json}");
            format!("{}: {json}", order.what)
        });
        insta::assert_snapshot!(text.join("\n"), @r#"
        sync by force: {"order":"sync","force":true,"by":"jim","reason":null}
        pause of healing /app until 2026-01-02T03:04:05Z: {"order":"pause","what":"heal","path":"/app","until":"2026-01-02T03:04:05Z","by":"jim","reason":null}
        rollback to 1: {"order":"rollback","target":"1","force":false,"by":"jim","reason":null}
        heal /app: {"order":"heal","path":"/app","by":"jim","reason":null}
        "#);
    }
}
