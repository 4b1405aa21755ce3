//! Checks the ACLs of treekeeper's own znodes, the hosts' znode and the locks.

use treekeeper_model::acl::{CREATE, DELETE, READ, WRITE};
use treekeeper_model::cluster::{LockStyle, OWN_PATH};
use treekeeper_model::hardening::{Hardening, HardeningArea};
use treekeeper_model::{NAMED_MAX, ZnodePath, listed, printable};
use treekeeper_report::enforcement::Enforcement;
use treekeeper_report::findings::Finding;
use treekeeper_session::{OwnZnode, Session, ZkError};

use crate::operate::harden::Hardener;

const SUBJECT: &str = "hardening";
const ENFORCEMENT: &str = "enforcement";

/// Adds the topmost znodes that anyone can change, unless one above them is listed.
pub(super) fn add_open(open: &mut Vec<ZnodePath>, own: &[OwnZnode]) {
    for znode in own.iter().filter(|it| is_open(it, CREATE | DELETE | WRITE)) {
        let is_listed = |above: &ZnodePath| znode.path.is_within(above);
        if !open.iter().any(is_listed) {
            open.push(znode.path.clone());
        }
    }
}

/// Compares the ACLs with `[acl.hardening]`. Without that section, it checks that a cluster whose `/treekeeper` is closed
/// has no gaps.
pub(super) async fn findings(
    hardening: Option<&Hardening>,
    lock: LockStyle,
    session: &Session,
    own: &[OwnZnode],
) -> Result<Vec<Finding>, ZkError> {
    let Some(hardening) = hardening else {
        return Ok(Vec::from_iter(gaps(own)));
    };

    let report = match Hardener::new(session, hardening.clone(), lock).await {
        Ok(hardener) => hardener.compare().await?,
        Err(problem) => {
            return Ok(vec![Finding::fail(
                SUBJECT,
                problem.message(),
                "run `treekeeper acl harden` for details",
            )]);
        }
    };

    let finding = if report.is_hardened() {
        Finding::ok(
            SUBJECT,
            format!("all {} znodes have the expected ACLs", own.len()),
        )
    } else {
        Finding::fail(
            SUBJECT,
            format!("ACLs do not match [acl.hardening]: {}", report.unhardened()),
            "`treekeeper acl harden` shows the differences; `treekeeper acl harden --apply` corrects the \
             ACLs",
        )
    };
    let advice = |text: &String| {
        Finding::warning(
            SUBJECT,
            text,
            "\"Harden a cluster\" in the manual describes the steps",
        )
    };
    Ok([finding]
        .into_iter()
        .chain(report.advice.iter().map(advice))
        .collect())
}

/// Returns the finding about the permissions of an agent or a reader of a hardened cluster.
pub(super) fn not_a_syncer() -> Finding {
    Finding::warning(
        "access",
        "this identity is not a syncer of this hardened cluster, so it cannot sync or check the hardening",
        "no action is needed for an agent or a reader; otherwise add the identity to `syncers` in \
         [acl.hardening], and apply the change as an existing syncer",
    )
}

/// Returns the finding that replaces all others about ACLs. It fails if the cluster `is_relying` on them.
pub(super) fn not_enforced(enforcement: &Enforcement, is_relying: bool) -> Finding {
    let fix =
        "remove `skipACL` from the servers' configuration, or restrict network access to trusted clients";
    if is_relying {
        Finding::fail(ENFORCEMENT, enforcement.to_string(), fix)
    } else {
        Finding::warning(ENFORCEMENT, enforcement.to_string(), fix)
    }
}

pub(super) fn not_checked(enforcement: &Enforcement) -> Finding {
    Finding::warning(
        ENFORCEMENT,
        enforcement.to_string(),
        "no action is needed unless the servers set `skipACL`",
    )
}

/// Returns whether anonymous clients may not read `/treekeeper`.
pub(super) fn is_closed(own: &[OwnZnode]) -> bool {
    own.iter()
        .any(|it| it.path.as_str() == OWN_PATH && !is_open(it, READ))
}

fn gaps(own: &[OwnZnode]) -> Option<Finding> {
    if !is_closed(own) {
        return None;
    }
    // Monitors without credentials may be meant to read the hosts.
    let is_gap = |it: &&OwnZnode| {
        is_open(it, CREATE | DELETE | WRITE) || (it.area != HardeningArea::Hosts && is_open(it, READ))
    };
    let gaps: Vec<_> = own
        .iter()
        .filter(is_gap)
        .map(|it| printable(it.path.as_str()))
        .collect();
    (!gaps.is_empty()).then(|| {
        Finding::warning(
            SUBJECT,
            format!(
                "/treekeeper is protected, but anyone can read or change {}",
                listed(&gaps, NAMED_MAX)
            ),
            "configure [acl.hardening], then run `treekeeper acl harden --apply`",
        )
    })
}

fn is_open(znode: &OwnZnode, permissions: i32) -> bool {
    znode
        .acl
        .as_ref()
        .is_some_and(|acl| acl.anonymous_permissions() & permissions != 0)
}
