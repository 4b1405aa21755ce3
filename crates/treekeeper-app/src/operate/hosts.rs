//! Lists, drains and removes hosts, and builds the rules for which hosts a sync waits for.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_config::duration::duration;
use treekeeper_config::{GateKey, HostsKeys};
use treekeeper_convergence::roster::{RosterUpdate, forget_host, free_role_of, leave_rollout, remember_host};
use treekeeper_convergence::slots::free_slots_of;
use treekeeper_model::cluster::{Drained, RosterEntry};
use treekeeper_model::code::Code;
use treekeeper_model::{PathError, Problem, Revision, check_name, printable, quoted, utc};
use treekeeper_report::hosts::HostsReport;
use treekeeper_session::{self as zk, Session};
use treekeeper_sync::action::DrainBody;
use treekeeper_sync::gate::{Expected, HostConvergence, HostRules};
use treekeeper_sync::operation::{Depth, Timestamp};

use crate::repository::Repository;

/// The maximum number of versions whose distance is counted. Each takes a run of git, and the hosts of a cluster
/// usually have one or two.
const VERSIONS_MAX: usize = 10;

/// Builds the host rules from `[hosts]`.
///
/// # Errors
/// Fails if keys contradict each other, or a duration is invalid.
pub(crate) fn host_rules(keys: &HostsKeys) -> Result<HostRules, Problem> {
    let gate = keys.gate;
    let only = |key: &str, word: &str| {
        Problem::configuration(format!(
            "{key} in [hosts] has no effect without gate = \"{word}\""
        ))
    };
    if gate != GateKey::Seen && keys.missing_after.is_some() {
        return Err(only("missing_after", "seen"));
    }
    if gate != GateKey::Listed && !keys.list.is_empty() {
        return Err(only("list", "listed"));
    }

    let soak = duration("hosts.soak", &keys.soak)?;
    if keys.canary.is_empty() && !soak.is_zero() {
        return Err(Problem::configuration(
            "soak in [hosts] has no effect without a canary",
        ));
    }

    // A sync waits for the hosts that are online, for those seen before too, or for a fixed list.
    let expected = match gate {
        GateKey::Live => Expected::Live,
        GateKey::Seen => Expected::Seen {
            missing_after: keys
                .missing_after
                .as_ref()
                .map(|text| duration("hosts.missing_after", text))
                .transpose()?,
        },
        GateKey::Listed if keys.list.is_empty() => {
            return Err(
                Problem::configuration("gate in [hosts] is \"listed\", but no hosts are listed")
                    .with_hint("list the hosts that a sync waits for: list = [\"web-1\", \"web-2\"]"),
            );
        }
        GateKey::Listed => Expected::Listed(keys.list.iter().cloned().collect::<BTreeSet<_>>()),
    };
    Ok(HostRules {
        expected,
        min: keys.min,
        canaries: keys.canary.clone(),
        soak,
    })
}

/// Returns the online and the missing hosts.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub(crate) async fn hosts(session: &Session, rules: &HostRules) -> Result<HostsReport, Problem> {
    let cluster = zk::read_cluster(session, Depth::Permitted).await?;
    let convergence = HostConvergence::of(&cluster, rules, Timestamp::now());
    Ok(HostsReport::of(&cluster, &convergence))
}

/// Adds to the report how many commits each host is behind, if the mirror has its version. The remote is not contacted.
pub(crate) fn count_commits_behind(report: &mut HostsReport, repository: &Repository) {
    let Some(newest) = report.version.as_deref().and_then(Revision::parse) else {
        return;
    };
    let mut source = repository.source(None);
    let mut known: BTreeMap<Revision, Option<usize>> = BTreeMap::new();
    for host in &mut report.hosts {
        let version = host.version.as_deref().and_then(Revision::parse);
        let Some(version) = version.filter(|version| *version != newest) else {
            continue;
        };
        if known.len() < VERSIONS_MAX && !known.contains_key(&version) {
            let count = source.count_between(&version, &newest).ok().flatten();
            // After a rollback a host can be ahead.
            known.insert(version.clone(), count.filter(|count| *count > 0));
        }
        host.commits_behind = known.get(&version).copied().flatten();
    }
}

/// Takes a host out of service, or puts it back if `by` is `None`; returns whether that changed anything.
///
/// # Errors
/// Fails if the host is not on the roster, and on NoAuth or a lost session.
pub(crate) async fn drain(session: &Session, host: &str, by: Option<&str>) -> Result<bool, Problem> {
    let at = utc(Timestamp::now());
    let drained = by.map(|by| Drained {
        by: by.to_owned(),
        at,
    });
    // `None` leaves the roster as it is: the host is unknown, or already in the requested state.
    let change = |known: Option<RosterEntry>, _| {
        let known = known.or_else(|| session.lists_host(host).then(RosterEntry::default));
        let known = known.filter(|known| known.drained.is_some() != drained.is_some())?;
        Some(RosterEntry {
            drained: drained.clone(),
            ..known
        })
    };

    check(host)?;
    match remember_host(session, host, change).await? {
        RosterUpdate::Written => {
            // A drained host must not hold up the others. It stops being a canary and, if it is offline,
            // loses its slots for parallel deploys and the lock of its role.
            if by.is_some() {
                leave_rollout(session, host).await?;
                if !is_there(session, host).await? {
                    free_slots_of(session, host, None).await?;
                    free_role_of(session, host).await?;
                }
            }
            Ok(true)
        }
        RosterUpdate::Unchanged => Ok(false),
        RosterUpdate::Nothing => Err(unknown(host)),
    }
}

/// Removes a decommissioned host from the roster.
///
/// # Errors
/// Fails if the host is online or not on the roster, and on NoAuth or a lost session.
pub(crate) async fn remove(session: &Session, host: &str) -> Result<(), Problem> {
    check(host)?;
    if is_there(session, host).await? {
        let message = format!(
            "cannot remove host {}: the host is online and would rejoin the roster",
            quoted(host)
        );
        return Err(Problem::error(message).with_hint("stop the host's agent first"));
    }
    // The other hosts must not wait for this host's deploy.
    let was_canary = leave_rollout(session, host).await?;
    free_slots_of(session, host, None).await?;
    free_role_of(session, host).await?;
    // zc.zkdeployment's agents are not on the roster, but can be canaries.
    if forget_host(session, host).await? || was_canary {
        Ok(())
    } else {
        Err(unknown(host))
    }
}

/// Returns the message for a host that was drained, or put back into service if `end`.
pub(crate) fn drained(DrainBody { host, end }: &DrainBody, changed: bool) -> String {
    let state = match (end, changed) {
        (false, true) => "is drained: deployments do not wait for it while it is offline",
        (false, false) => "is already drained",
        (true, true) => "is back in service",
        (true, false) => "is already in service",
    };
    format!("Host {} {state}.", printable(host))
}

/// Returns the message for a host that was removed.
pub(crate) fn removed(host: &str) -> String {
    format!("Removed host {} from the roster.", printable(host))
}

async fn is_there(session: &Session, host: &str) -> Result<bool, Problem> {
    let cluster = zk::read_cluster(session, Depth::Hosts).await?;
    Ok(cluster.hosts.iter().any(|there| there.name == host))
}

/// Returns an error unless a host's znode can have this name.
pub(crate) fn check_host(name: &str) -> Result<(), PathError> {
    if name.contains('/') {
        Err(PathError::Character(u32::from('/')))
    } else {
        check_name(name)
    }
}

fn check(host: &str) -> Result<(), Problem> {
    check_host(host)
        .map_err(|error| Problem::usage(format!("{} is not a valid host name: {error}", quoted(host))))
}

fn unknown(host: &str) -> Problem {
    Problem::absent(format!("host {} is not on the roster", quoted(host)))
        .with_code(Code::NO_NODE)
        .with_hint("`treekeeper hosts` lists the hosts; only treekeeper's own agents are on the roster")
}
