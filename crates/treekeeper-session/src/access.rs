//! Finds out in advance which changes of a plan an ACL would deny.
//!
//! Batches cannot be rolled back, so they are checked first. A permission that the client cannot evaluate (it depends
//! on how a server maps `sasl` and `x509` identities) counts as granted: the server decides.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use treekeeper_model::ZnodePath;
use treekeeper_model::acl::{Acl, CREATE, DELETE, Identity, READ, WRITE};
use treekeeper_plan::acls::FoundAcl;
use treekeeper_plan::{self as plan, BatchLimits, Change, Plan};
use treekeeper_sync::exchange::check_changes;
use treekeeper_sync::operation::{Denial, Right};

use super::acl_calls::{found_acls, read_acls};
use super::lock::unique_id;
use super::{Session, ZkError};

/// Up to this many ACLs cost less to read than the plan costs to send to the server.
const READ_FIRST_MAX: usize = 200;
/// Parts of a plan that are checked at once.
const PARTS_IN_FLIGHT_MAX: usize = 4;
/// The most denials that are shown; more would hide the first.
const SHOWN_MAX: usize = 20;

/// The permissions that a plan needs on each znode.
type Needs = HashMap<ZnodePath, i32>;

/// Returns the changes of a plan that ACLs deny, sorted by path; empty if no denial is known.
///
/// The server may not enforce ACLs, so it is asked before anything is denied, with transactions that it evaluates but
/// cannot apply. ACLs judge only the changes that it has not accepted.
///
/// # Errors
/// A lost session or the request deadline.
pub async fn denied(session: &Session, plan: &Plan) -> Result<Vec<Denial>, ZkError> {
    let mut needs = needs(plan);
    if needs.len() <= READ_FIRST_MAX {
        // The server's answer can only remove denials. Some releases of ClickHouse Keeper mishandle a denied transaction.
        let denied = denied_by_acls(session, &needs).await?;
        if denied.is_empty() || session.is_keeper() {
            return Ok(denied);
        }
    }
    take_allowed(session, plan, &mut needs).await?;
    denied_by_acls(session, &needs).await
}

/// Returns the permissions among `needs` that the ACLs deny to this session.
async fn denied_by_acls(session: &Session, needs: &Needs) -> Result<Vec<Denial>, ZkError> {
    if needs.is_empty() {
        return Ok(Vec::new());
    }

    let mut paths: Vec<ZnodePath> = needs.keys().cloned().collect();
    paths.sort_unstable();
    // For an absent znode or a hidden ACL, the transaction will get the same answer and report it.
    let acls = read_acls(session, &paths).await?;

    // ZooKeeper 3.6 closes the connection when it is asked for the identities, and the sync must then plan again.
    let is_open = acls
        .iter()
        .all(|(path, acl)| needs[path] & !acl.granted_to(&[]) == 0);
    if is_open {
        return Ok(Vec::new());
    }
    let Some(identities) = identities(session).await else {
        return Ok(Vec::new());
    };
    let all = acls
        .iter()
        .flat_map(|(path, acl)| denials(path, acl, needs[path], &identities));
    Ok(all.take(SHOWN_MAX).collect())
}

/// Returns the permissions among `needed` that an ACL certainly denies to a session.
fn denials(path: &ZnodePath, acl: &Acl, needed: i32, session: &[Identity]) -> Vec<Denial> {
    let lacking = needed & !acl.possibly_granted_to(session);
    let rights = [
        (READ, Right::Read),
        (WRITE, Right::Set),
        (CREATE, Right::CreateIn),
        (DELETE, Right::DeleteIn),
    ];
    let denied = rights
        .into_iter()
        .filter(|(permission, _)| lacking & permission != 0);
    denied.map(|(_, right)| Denial::of(right, path)).collect()
}

/// Removes from `needs` the permissions for the parts of the plan that the server would accept.
async fn take_allowed(session: &Session, plan: &Plan, needs: &mut Needs) -> Result<(), ZkError> {
    // A change that fits into no request is refused elsewhere; its ACLs are still checked.
    let batches = plan::batches(plan, &BatchLimits::default()).unwrap_or_default();
    let ranges = batches.into_iter().map(|batch| batch.range);
    let parts = plan::independent(&plan.changes, ranges)
        .into_iter()
        .map(|places| {
            let changes = places.into_iter().map(|place| plan.changes[place].clone());
            Arc::new(Plan {
                changes: changes.collect(),
                ..Plan::default()
            })
        });

    let checks = parts.filter(|part| !part.changes.is_empty()).map(async |part| {
        let is_accepted = check_changes(session, Arc::clone(&part), &unique_id()).await?;
        Ok((is_accepted, part))
    });
    let mut answers = stream::iter(checks).buffered(PARTS_IN_FLIGHT_MAX);
    while let Some((is_accepted, part)) = answers.try_next().await? {
        if is_accepted {
            take(needs, &part);
        }
    }
    Ok(())
}

/// Removes from `needs` the permissions for changes that the server has allowed.
fn take(needs: &mut Needs, allowed: &Plan) {
    for (path, allowed) in self::needs(allowed) {
        let Entry::Occupied(mut entry) = needs.entry(path) else {
            continue;
        };
        *entry.get_mut() &= !allowed;
        if *entry.get() == 0 {
            entry.remove();
        }
    }
}

/// The result of checking our identity's permissions on a set of znodes.
#[derive(Debug, Default)]
pub struct PermissionCheck {
    pub denied: Vec<Denial>,
    /// Nodes that everyone may change.
    pub open: Vec<ZnodePath>,
    /// Nodes whose ACL we may not read.
    pub hidden: Vec<ZnodePath>,
}

/// Returns our permissions on nodes that a sync writes: each is read, set, and has children created and
/// deleted.
///
/// Absent nodes are skipped.
///
/// # Errors
/// A lost session or the request deadline.
pub async fn reach(session: &Session, nodes: &[ZnodePath]) -> Result<PermissionCheck, ZkError> {
    let identities = identities(session).await;
    let mut reach = PermissionCheck::default();
    for (path, found) in nodes.iter().zip(found_acls(session, nodes).await?) {
        match found {
            FoundAcl::Absent => {}
            FoundAcl::Hidden => reach.hidden.push(path.clone()),
            FoundAcl::Present(live) => {
                let changes = WRITE | CREATE | DELETE;
                if live.acl.granted_to(&[]) & changes != 0 {
                    reach.open.push(path.clone());
                }
                if let Some(identities) = &identities {
                    reach
                        .denied
                        .extend(denials(path, &live.acl, READ | changes, identities));
                }
            }
        }
    }
    Ok(reach)
}

/// Returns the identities that the server reports for this session, a digest as its user alone; `None` before 3.7.
pub async fn identities(session: &Session) -> Option<Vec<Identity>> {
    // ClickHouse Keeper cannot be asked, but knows no other identity than the digest.
    if session.is_keeper() {
        return Some(Vec::from_iter(session.own_identity.clone()));
    }
    let identities = session.client.who_am_i().await.ok()?;
    Some(
        identities
            .iter()
            .map(|it| Identity::new(&it.scheme, &it.id))
            .collect(),
    )
}

/// Returns the permissions that the plan needs on existing znodes.
fn needs(plan: &Plan) -> Needs {
    let mut created = HashSet::new();
    let mut needs: Needs = HashMap::new();
    for change in &plan.changes {
        match change {
            Change::Create { path, .. } => {
                if let Some(parent) = path.parent().filter(|parent| !created.contains(&parent)) {
                    *needs.entry(parent).or_default() |= CREATE;
                }
                created.insert(path);
            }
            Change::Set { path, .. } => *needs.entry(path.clone()).or_default() |= WRITE,
            Change::Delete { path, .. } => {
                if let Some(parent) = path.parent() {
                    *needs.entry(parent).or_default() |= DELETE;
                }
            }
        }
    }
    needs
}
