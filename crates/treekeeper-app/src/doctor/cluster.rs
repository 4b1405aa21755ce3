//! Findings about the cluster's own nodes: state, ACLs, quotas and locks. Sends no requests.

use std::borrow::Cow;
use std::fmt;

use treekeeper_model::cluster::{ClusterReading, HostsPath, LockStyle, StateNode};
use treekeeper_model::lock_queue::{Contender, Queue};
use treekeeper_model::{LiveTree, Observed, ZnodePath, counted, listed, phrase, printable};
use treekeeper_report::findings::Finding;
use treekeeper_session::{PermissionCheck, Quota, ZkError};
use treekeeper_status::DAEMON_DOWN_HINT;
use treekeeper_status::observation::DaemonPresence;
use treekeeper_sync::operation::{Restricted, Scope};

/// How many items of a kind are shown: more would hide the first.
const SHOWN_MAX: usize = 5;

/// Lists the first entries of a list, and counts the rest.
fn some<T: fmt::Display>(list: &[T]) -> String {
    listed(list, SHOWN_MAX)
}

/// Returns paths in a form that is safe to print.
fn shown(paths: &[ZnodePath]) -> Vec<Cow<'_, str>> {
    paths.iter().map(|path| printable(path.as_str())).collect()
}

fn roots(count: usize) -> String {
    counted(count, "top-level znode")
}

/// Returns the top-level znodes that syncs write.
pub(crate) fn managed(cluster: &ClusterReading) -> Vec<ZnodePath> {
    let roots = cluster.state.state().map(|state| &*state.roots);
    let roots = roots.into_iter().flatten();
    roots.map(|root| ZnodePath::root().join(root)).collect()
}

/// Checks `/hosts` and the state node.
pub(crate) fn state(cluster: &ClusterReading) -> Finding {
    if let Err(fault) = cluster.version() {
        return Finding::fail(
            "cluster",
            format!("{} {fault}", cluster.hosts_path),
            "if the znode belongs to another program, set `path` in [hosts] to a different znode; otherwise \
             run `treekeeper resume VERSION` with the commit that the hosts run",
        );
    }
    match &cluster.state {
        Observed::Unreadable { fault, .. } if fault.is_denied() => Finding::fail(
            "cluster",
            fault.to_string(),
            "grant read permission to treekeeper's identity",
        ),
        Observed::Unreadable { fault, .. } => Finding::fail(
            "cluster",
            fault.to_string(),
            "use the treekeeper release that wrote the state, or a newer release",
        ),
        Observed::Known(StateNode::Absent) if cluster.is_state_gone => Finding::warning(
            "cluster",
            "/treekeeper/state is missing, so the deployed commit is unknown",
            "run `treekeeper sync` to recreate the znode",
        ),
        Observed::Known(StateNode::Absent) if cluster.hosts_node.is_some() => Finding::ok(
            "cluster",
            format!(
                "{} exists but was never synced by treekeeper: the first sync adopts it",
                cluster.hosts_path
            ),
        ),
        Observed::Known(StateNode::Absent) => Finding::ok(
            "cluster",
            "never synced: the first sync creates the znodes it needs",
        ),
        Observed::Known(StateNode::Present(..)) if cluster.state.is_applying() => Finding::warning(
            "cluster",
            "a sync is incomplete",
            "`treekeeper status` shows how to finish the sync",
        ),
        Observed::Known(StateNode::Present(state, _)) if state.roots_version.is_none() => Finding::warning(
            "cluster",
            "/treekeeper/roots is missing, so the managed znodes are unknown",
            "run `treekeeper sync` to recreate the znode",
        ),
        Observed::Known(StateNode::Present(..)) if cluster.is_history_gone => Finding::warning(
            "cluster",
            "/treekeeper/history is missing, so earlier deployments are unknown",
            "run `treekeeper sync` to recreate the znode",
        ),
        Observed::Known(StateNode::Present(state, _)) => Finding::ok(
            "cluster",
            format!("the state is readable and lists {}", roots(state.roots.len())),
        ),
    }
}

/// Reports a daemon that is down, or that may be.
pub(crate) fn daemon(presence: DaemonPresence) -> Option<Finding> {
    let fix = match presence {
        DaemonPresence::Down => DAEMON_DOWN_HINT,
        DaemonPresence::Unknown => "grant read permission to treekeeper's identity",
        DaemonPresence::Running | DaemonPresence::None => return None,
    };
    Some(Finding::warning("daemon", presence.message(), fix))
}

/// Reports that the cluster was rewound since an earlier command.
pub(crate) fn rewound(text: String) -> Finding {
    Finding::warning(
        "history",
        text,
        "repeat any lost rollback, stop or pause; `treekeeper diff` shows the differences and how to repair \
         them",
    )
}

/// Checks whether the ACLs grant every permission that a sync needs.
pub(crate) fn reach(reach: &PermissionCheck, hosts: &HostsPath, managed: usize) -> Finding {
    if !reach.denied.is_empty() {
        return Finding::fail(
            "access",
            format!("ACLs deny {}", some(&reach.denied)),
            "grant the permission to treekeeper's identity, or configure an authorized identity in [auth]",
        );
    }
    if !reach.hidden.is_empty() {
        return Finding::warning(
            "access",
            format!("no permission to read the ACL of {}", some(&shown(&reach.hidden))),
            "grant read permission to treekeeper's identity, or configure an authorized identity in [auth]",
        );
    }
    Finding::ok(
        "access",
        format!(
            "the ACLs allow full access to /, {hosts}, /treekeeper and {}",
            roots(managed)
        ),
    )
}

/// Reports the hosts and roster entries that are denied or damaged.
pub(crate) fn unreadable_hosts(cluster: &ClusterReading) -> Option<Finding> {
    let fix = if cluster.host_faults().iter().any(|fault| fault.is_denied()) {
        "grant read permission to treekeeper's identity"
    } else {
        "restart the host's agent, or delete the znode"
    };
    Some(Finding::fail(
        "hosts",
        cluster.host_fault_summary()?,
        format!("{fix}; until then, the hosts do not count as converged"),
    ))
}

/// Reports the znodes below the managed roots that this identity cannot read.
pub(crate) fn unreadable_znodes(live: &LiveTree, scope: &Scope) -> Option<Finding> {
    let below = scope
        .subtrees
        .iter()
        .filter_map(|root| live.find(root))
        .flat_map(|root| live.walk_from(root).skip(1));
    let unread = below
        .filter(|id| live.content(*id).is_unread())
        .map(|id| live.path(id));
    let denied: Vec<ZnodePath> = unread.filter(|path| !scope.ignored.ignores(path)).collect();
    if denied.is_empty() {
        return None;
    }
    Some(Finding::warning(
        "access",
        format!("ACLs deny reading {}", some(&shown(&denied))),
        "grant read permission to treekeeper's identity, or list the znode in `ownership.ignore`",
    ))
}

/// Checks whether other clients may change the znodes that syncs write.
pub(crate) fn open_acls(reach: &PermissionCheck, has_credentials: bool) -> Finding {
    if reach.open.is_empty() {
        return Finding::ok("open ACLs", "none");
    }
    let fix = if has_credentials {
        "protect treekeeper's own znodes with `treekeeper acl harden`, and managed znodes with [[acl.rule]]; \
         `treekeeper acl audit` lists every open znode"
    } else {
        "if other clients are not trusted, give treekeeper credentials in [auth], then set ACLs"
    };
    Finding::warning(
        "open ACLs",
        format!("anyone can change {}", some(&shown(&reach.open))),
        fix,
    )
}

/// Reports whether new znodes would be readable only by some identities.
pub(crate) fn new_acls(found: Result<Vec<Restricted>, ZkError>) -> Finding {
    match found {
        Ok(found) if found.is_empty() => Finding::ok("new znodes", "readable and writable by anyone"),
        Ok(found) if found.iter().all(|acl| acl.readers.is_none()) => {
            Finding::ok("new znodes", some(&of_each(&found)))
        }
        Ok(found) => Finding::warning(
            "new znodes",
            some(&of_each(&found)),
            "if hosts or applications use other identities to read new znodes, change `acl` in [auth] or the \
             parent's ACL",
        ),
        Err(error) => Finding::warning(
            "new znodes",
            format!("cannot determine who can read new znodes: {error}"),
            "grant read permission to treekeeper's identity, or configure an authorized identity in [auth]",
        ),
    }
}

/// Describes who can read a new znode below each parent that was checked.
fn of_each(found: &[Restricted]) -> Vec<String> {
    let text = |acl: &Restricted| {
        let place = match acl.first.rsplit_once('/') {
            None | Some(("", _)) => "/".into(),
            Some((parent, _)) => printable(parent),
        };
        match acl.readers.as_deref() {
            None => format!("below {place}, readable by anyone"),
            Some(readers) => format!("below {place}, readable only by {}", some(readers)),
        }
    };
    found.iter().map(text).collect()
}

/// Checks for quotas on the managed znodes.
pub(crate) fn quotas(found: Result<Vec<Quota>, ZkError>) -> Finding {
    match found {
        Ok(found) if found.is_empty() => Finding::ok("quotas", "none on managed top-level znodes"),
        Ok(found) => {
            let reported: Vec<String> = found
                .iter()
                .map(|quota| format!("{} (limits {}; used {})", quota.path, quota.limits, quota.used))
                .collect();
            Finding::warning(
                "quotas",
                some(&reported),
                "a sync that exceeds a hard limit is refused; check the quota with `zkCli.sh listquota PATH`",
            )
        }
        Err(error) => Finding::warning(
            "quotas",
            format!("unknown: {error}"),
            "grant treekeeper's identity read permission on /zookeeper/quota, or check with \
             `zkCli.sh listquota PATH`",
        ),
    }
}

/// Checks whether the configured lock is the one that earlier syncs used.
pub(crate) fn lock_style(cluster: &ClusterReading, ours: LockStyle) -> Finding {
    match cluster.state.state() {
        Some(state) if state.generation > 0 && state.lock != ours => Finding::fail(
            "lock style",
            format!(
                "earlier syncs used {}, but this configuration uses {}",
                state.lock.locks(),
                ours.locks()
            ),
            phrase!(
                "set `lock = \"{}\"`, or switch with `treekeeper sync --adopt` once no other \
                 syncer uses the old lock",
                state.lock.to_string()
            ),
        ),
        Some(state) if state.generation > 0 => {
            Finding::ok("lock style", format!("{ours}, as in earlier syncs"))
        }
        _ => Finding::ok("lock style", ours.to_string()),
    }
}

/// Checks whether other clients take a lock; `nodes` are the queues that exist.
pub(crate) fn syncers(ours: LockStyle, contenders: &[Contender], nodes: Vec<Queue>) -> Finding {
    // Each lock style queues in its own directories, and excludes only clients that use one of them.
    let is_taken = |queue: &Queue| Queue::of(ours).contains(queue);
    let by_hand: Vec<String> = contenders
        .iter()
        .filter(|contender| contender.is_persistent())
        .map(|contender| treekeeper_model::printable(&contender.path).into_owned())
        .collect();
    if !by_hand.is_empty() {
        return Finding::fail(
            "syncers",
            format!("{} was created manually and never expires", some(&by_hand)),
            "`treekeeper lock show` lists the entry; if it is no longer needed, remove it with `lock break`",
        );
    }

    if let Some(other) = nodes.iter().find(|queue| !is_taken(queue)) {
        return Finding::warning(
            "syncers",
            format!(
                "{} exists: another syncer may be using the {} lock, which does not exclude a sync that \
                 holds {}",
                other.directory(),
                other.into_str(),
                ours.locks()
            ),
            "set `lock = \"both\"` until the other syncer is retired, then delete that syncer's lock znode",
        );
    }

    // treekeeper's own candidates record a process id.
    let other_client = |contender: &&Contender| !contender.data.contains("\"pid\"");
    match contenders.iter().find(other_client) {
        Some(contender) => Finding::warning(
            "syncers",
            format!(
                "another syncer is active: {}",
                treekeeper_model::printable(&contender.path)
            ),
            "`treekeeper lock show` lists the syncers; the lock prevents concurrent syncs",
        ),
        None => Finding::ok("syncers", "no other syncer found"),
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::cluster::{ClusterState, HostsNode, StateReading};
    use treekeeper_model::lock_queue::CandidateStat;
    use treekeeper_model::{DataVersion, RecordFault};
    use treekeeper_sync::operation::{Denial, Right};

    use super::*;

    fn line(finding: Finding) -> String {
        let fix = finding.fix.map(|fix| format!(" | {fix}")).unwrap_or_default();
        format!("{:?}: {}{fix}", finding.level, finding.text)
    }

    fn cluster(hosts: Option<&str>, state: StateReading) -> ClusterReading {
        ClusterReading {
            hosts_node: hosts.map(|data| HostsNode::new(data.as_bytes(), DataVersion(1))),
            hosts: Vec::new(),
            state,
            history: None,
            denied: Vec::new(),
            is_state_gone: false,
            ..ClusterReading::never_synced()
        }
    }

    fn synced(change: impl FnOnce(&mut ClusterState)) -> ClusterReading {
        let mut state = ClusterState::initial(LockStyle::Zktools, "jim", "1970-01-01T00:00:00Z");
        state.generation = 1;
        state.roots_version = Some(DataVersion(0));
        change(&mut state);
        cluster(
            Some("{\"version\":\"v\"}"),
            Observed::Known(StateNode::Present(Box::new(state), DataVersion(0))),
        )
    }

    #[test]
    fn state_check_reports_unsynced_invalid_and_incomplete_clusters() {
        insta::assert_snapshot!(line(state(&cluster(None, Observed::Known(StateNode::Absent)))), @"Ok: never synced: the first sync creates the znodes it needs");
        insta::assert_snapshot!(line(state(&cluster(Some("{\"version\":1}"), Observed::Known(StateNode::Absent)))), @"Ok: /hosts exists but was never synced by treekeeper: the first sync adopts it");
        insta::assert_snapshot!(line(state(&cluster(Some("raw"), Observed::Known(StateNode::Absent)))), @"Fail: /hosts holds data that is not a JSON object | if the znode belongs to another program, set `path` in [hosts] to a different znode; otherwise run `treekeeper resume VERSION` with the commit that the hosts run");
        let unreadable = RecordFault::damaged("/treekeeper/state", "its schema is 9").into();
        insta::assert_snapshot!(line(state(&cluster(None, unreadable))), @"Fail: cannot read /treekeeper/state: its schema is 9 | use the treekeeper release that wrote the state, or a newer release");
        insta::assert_snapshot!(line(state(&synced(|_| {}))), @"Ok: the state is readable and lists 0 top-level znodes");
        insta::assert_snapshot!(line(state(&synced(|state| state.roots_version = None))), @"Warning: /treekeeper/roots is missing, so the managed znodes are unknown | run `treekeeper sync` to recreate the znode");
        let applying = synced(|state| state.phase = treekeeper_model::cluster::Phase::Applying);
        insta::assert_snapshot!(line(state(&applying)), @"Warning: a sync is incomplete | `treekeeper status` shows how to finish the sync");
    }

    #[test]
    fn access_checks_report_permissions_open_acls_and_quotas() {
        let path = |text: &str| ZnodePath::parse(text).unwrap();
        let names = |names: &[&str]| names.iter().map(|name| path(name)).collect::<Vec<_>>();
        let mut found = PermissionCheck::default();
        insta::assert_snapshot!(line(reach(&found, &HostsPath::default(), 2)), @"Ok: the ACLs allow full access to /, /hosts, /treekeeper and 2 top-level znodes");
        insta::assert_snapshot!(line(open_acls(&found, false)), @"Ok: none");
        found.open = names(&["/a", "/b", "/c", "/d", "/e", "/f", "/g"]);
        insta::assert_snapshot!(line(open_acls(&found, false)), @"Warning: anyone can change /a, /b, /c, /d, /e and 2 more | if other clients are not trusted, give treekeeper credentials in [auth], then set ACLs");
        insta::assert_snapshot!(line(open_acls(&found, true)), @"Warning: anyone can change /a, /b, /c, /d, /e and 2 more | protect treekeeper's own znodes with `treekeeper acl harden`, and managed znodes with [[acl.rule]]; `treekeeper acl audit` lists every open znode");
        found.hidden = names(&["/a"]);
        insta::assert_snapshot!(line(reach(&found, &HostsPath::default(), 2)), @"Warning: no permission to read the ACL of /a | grant read permission to treekeeper's identity, or configure an authorized identity in [auth]");
        found.denied = [Right::Set, Right::DeleteIn]
            .map(|right| Denial::of(right, &path("/a")))
            .to_vec();
        insta::assert_snapshot!(line(reach(&found, &HostsPath::default(), 2)), @"Fail: ACLs deny setting /a, deleting in /a | grant the permission to treekeeper's identity, or configure an authorized identity in [auth]");
        insta::assert_snapshot!(line(quotas(Ok(Vec::new()))), @"Ok: none on managed top-level znodes");
        insta::assert_snapshot!(line(quotas(Err(ZkError::AuthFailed))), @"Warning: unknown: ZooKeeper refused the credentials | grant treekeeper's identity read permission on /zookeeper/quota, or check with `zkCli.sh listquota PATH`");
    }

    #[test]
    fn lock_checks_report_style_mismatches_and_manual_locks() {
        let recorded = synced(|_| {});
        insta::assert_snapshot!(line(lock_style(&recorded, LockStyle::Zktools)), @"Ok: zktools, as in earlier syncs");
        insta::assert_snapshot!(line(lock_style(&recorded, LockStyle::Both)), @r#"Fail: earlier syncs used the zktools lock, but this configuration uses both locks | set `lock = "zktools"`, or switch with `treekeeper sync --adopt` once no other syncer uses the old lock"#);
        let never = cluster(None, Observed::Known(StateNode::Absent));
        insta::assert_snapshot!(line(lock_style(&never, LockStyle::Kazoo)), @"Ok: kazoo");
        let zktools = LockStyle::Zktools;
        insta::assert_snapshot!(line(syncers(zktools, &[], vec![Queue::Zktools])), @"Ok: no other syncer found");
        insta::assert_snapshot!(line(syncers(zktools, &[], vec![Queue::Zktools, Queue::Kazoo])), @r#"Warning: /hosts-lock exists: another syncer may be using the kazoo lock, which does not exclude a sync that holds the zktools lock | set `lock = "both"` until the other syncer is retired, then delete that syncer's lock znode"#);
        let contender = |session, data: &str| Contender {
            queue: Queue::Zktools,
            path: "/ZktoolsLocks/,hosts/x".to_owned(),
            data: data.to_owned(),
            stat: Observed::Known(CandidateStat {
                session,
                created_ms: 0,
                czxid: 1,
                data_version: 0,
            }),
        };
        insta::assert_snapshot!(line(syncers(zktools, &[contender(Some(1), "0")], Vec::new())), @"Warning: another syncer is active: /ZktoolsLocks/,hosts/x | `treekeeper lock show` lists the syncers; the lock prevents concurrent syncs");
        insta::assert_snapshot!(line(syncers(zktools, &[contender(None, "0")], Vec::new())), @"Fail: /ZktoolsLocks/,hosts/x was created manually and never expires | `treekeeper lock show` lists the entry; if it is no longer needed, remove it with `lock break`");
        let ours = contender(Some(1), "{\"by\":\"jim\",\"pid\":4}");
        insta::assert_snapshot!(line(syncers(zktools, &[ours], Vec::new())), @"Ok: no other syncer found");
    }
}
