//! The ACLs of treekeeper's own znodes, the hosts' znode and the locks (docs/internals/protocol.md, "Hardening").
//!
//! [`Hardening`] defines the ACL of each of these znodes. A new znode copies the ACL of an existing znode
//! ([`Inheritance`]), so agents need no list of principals.

use super::audit::AUDIT_PATH;
use super::backup::{BACKUPS_PATH, PartName};
use super::cluster::{OWN_PATH, ROSTER_PATH, SLOTS_PATH, STATE_PATH};
use super::deleted_acls::ACLS_PATH;
use super::lock_queue::{AGENT_LOCKS, KAZOO_LOCK, ROLE_LOCKS, ZKTOOLS_LOCK, ZKTOOLS_ROOT};
use crate::ZnodePath;
use crate::acl::{ADMIN, ALL, Acl, CREATE, DELETE, Identity, READ, WRITE};

/// The znode that marks a hardened cluster. ZooKeeper hides digests from clients without ADMIN, so agents have ADMIN
/// here, and look up the digests that they need for the ACLs of their new znodes.
pub const PRINCIPALS_PATH: &str = "/treekeeper/principals";
/// The directories in `/treekeeper` in which agents create znodes.
pub const AGENT_DIRECTORIES: [&str; 3] = [ROSTER_PATH, SLOTS_PATH, AUDIT_PATH];

/// The permissions to change a znode and its children.
const CHANGE: i32 = CREATE | DELETE | READ | WRITE;

/// The identities of `[acl.hardening]`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hardening {
    pub syncers: Vec<Identity>,
    pub agents: Vec<Identity>,
    pub readers: Vec<Identity>,
    /// Whether the identity of the process is a syncer too, because `self` is not configured.
    pub includes_session: bool,
}

/// A group of znodes with the same ACL. Syncers have every permission on all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HardeningArea {
    /// The hosts' znode and its children.
    Hosts,
    /// The locks between hosts.
    AgentLocks,
    /// The cluster lock.
    Lock,
    /// The rest of `/treekeeper`.
    Own,
    /// The state, in which an agent records its ALL STOP, the roster and the slots.
    Shared,
    Audit,
    /// The stores of backups and of remembered ACLs, and their indexes.
    Backups,
    /// The parts of backups that hold data and ACLs.
    Copies,
    Principals,
}

impl HardeningArea {
    /// Every area.
    pub const ALL: [HardeningArea; 9] = [
        HardeningArea::Hosts,
        HardeningArea::AgentLocks,
        HardeningArea::Lock,
        HardeningArea::Own,
        HardeningArea::Shared,
        HardeningArea::Audit,
        HardeningArea::Backups,
        HardeningArea::Copies,
        HardeningArea::Principals,
    ];

    /// Returns the area of a znode; `None` if hardening does not cover it.
    pub fn of(path: &ZnodePath, hosts: &ZnodePath) -> Option<HardeningArea> {
        let is_in = |tops: &[&'static str]| tops.iter().any(|top| path.is_within(&ZnodePath::fixed(top)));
        let is_copy = || PartName::parse(path.name()).is_some_and(|name| name.is_data);
        Some(match path.as_str() {
            _ if path.is_within(hosts) => HardeningArea::Hosts,
            _ if is_in(&[AGENT_LOCKS, ROLE_LOCKS]) => HardeningArea::AgentLocks,
            ZKTOOLS_ROOT => HardeningArea::Lock,
            _ if is_in(&[ZKTOOLS_LOCK, KAZOO_LOCK]) => HardeningArea::Lock,
            PRINCIPALS_PATH => HardeningArea::Principals,
            _ if is_in(&[STATE_PATH, ROSTER_PATH, SLOTS_PATH]) => HardeningArea::Shared,
            _ if is_in(&[AUDIT_PATH]) => HardeningArea::Audit,
            _ if is_in(&[BACKUPS_PATH, ACLS_PATH]) && is_copy() => HardeningArea::Copies,
            _ if is_in(&[BACKUPS_PATH, ACLS_PATH]) => HardeningArea::Backups,
            _ if is_in(&[OWN_PATH]) => HardeningArea::Own,
            _ => return None,
        })
    }

    /// Returns the top-level znodes of all areas.
    pub fn roots(hosts: &ZnodePath) -> Vec<ZnodePath> {
        let fixed = [OWN_PATH, ZKTOOLS_ROOT, KAZOO_LOCK, AGENT_LOCKS, ROLE_LOCKS].map(ZnodePath::fixed);
        fixed.into_iter().chain([hosts.clone()]).collect()
    }

    /// Returns the permissions of agents and of readers.
    pub fn permissions(self) -> (i32, i32) {
        match self {
            HardeningArea::Hosts | HardeningArea::AgentLocks | HardeningArea::Shared => (CHANGE, READ),
            HardeningArea::Lock | HardeningArea::Own => (READ, READ),
            HardeningArea::Audit => (CREATE | READ, READ),
            HardeningArea::Backups => (0, READ),
            HardeningArea::Copies => (0, 0),
            HardeningArea::Principals => (READ | ADMIN, READ),
        }
    }

    fn is_written_by_agents(self) -> bool {
        self.permissions().0 & CREATE != 0
    }
}

impl Hardening {
    /// Returns the ACL of an area.
    pub fn acl(&self, area: HardeningArea) -> Acl {
        let (of_agents, of_readers) = area.permissions();
        let groups = [
            (&self.syncers, ALL),
            (&self.agents, of_agents),
            (&self.readers, of_readers),
        ];
        let grants = groups
            .into_iter()
            .flat_map(|(identities, permissions)| identities.iter().map(move |it| (it.clone(), permissions)));
        Acl::of_grants(grants)
    }
}

/// The inputs for the ACL of one new znode.
pub struct Inheritance<'a> {
    pub path: &'a ZnodePath,
    pub area: HardeningArea,
    /// The ACL of [`PRINCIPALS_PATH`], if the cluster is hardened.
    pub principals: Option<&'a Acl>,
    /// The identities of the creating session; `None` if it has some that the server cannot name.
    pub session: Option<&'a [Identity]>,
}

/// Returns the znode whose ACL a new znode copies in a hardened cluster, unless it copies its parent's.
pub fn sibling_model(path: &ZnodePath, area: HardeningArea) -> Option<&'static str> {
    if path.as_str() == ACLS_PATH {
        return Some(BACKUPS_PATH);
    }
    let is_first = path.names().count() == 1 || path.as_str() == STATE_PATH;
    is_first.then_some(if area.is_written_by_agents() {
        ROSTER_PATH
    } else {
        OWN_PATH
    })
}

impl Inheritance<'_> {
    /// Returns the ACL that the znode inherits from `model`, and whether `anyone` had to get additional permissions.
    pub fn acl(&self, model: &Acl) -> (Acl, bool) {
        let session = self.session.unwrap_or_default();
        let known = self.principals.into_iter().flat_map(Acl::grants);
        let known: Vec<Identity> = known
            .map(|(identity, _)| identity)
            .chain(session.iter().cloned())
            .collect();
        // ZooKeeper can mask the password digests in an ACL. Restore those that we know; `hidden` has the
        // permissions of the entries that cannot be restored.
        let (acl, hidden) = model.unmasked(&known);
        // Only a hardened cluster has stored principals, and there the restored ACL is used as it is.
        if self.principals.is_some() && !acl.0.is_empty() {
            return (acl, false);
        }

        // The ACLs were set by hand. Users whose digests stay masked can only be admitted by admitting everyone.
        let for_anyone = match hidden {
            0 => 0,
            _ if !self.area.is_written_by_agents() || self.path.as_str() == STATE_PATH => 0,
            _ if self.is_directory() => ALL,
            _ => READ,
        };
        let is_widened = for_anyone & !acl.anonymous_permissions() != 0;

        // Unless the ACL already lets our session change the znode, add an entry that does.
        let is_anonymous = self
            .session
            .is_some_and(|all| !all.iter().any(Identity::is_authenticated));
        let creator = if is_anonymous {
            Identity::anyone()
        } else {
            Identity::creator()
        };
        let is_ours = acl.granted_to(session) & CHANGE == CHANGE;
        let added = [
            (Identity::anyone(), for_anyone),
            (creator, if is_ours { 0 } else { ALL }),
        ];
        (Acl::of_grants(acl.grants().chain(added)), is_widened)
    }

    /// Returns whether other hosts create children in the znode.
    fn is_directory(&self) -> bool {
        let is_lock = self.path.is_within(&ZnodePath::fixed(AGENT_LOCKS)) && self.path.names().count() <= 2;
        is_lock || AGENT_DIRECTORIES.contains(&self.path.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::acl::tests::acl;

    /// Returns the ACL that the host `a` gives a new znode.
    fn inherited(path: &'static str, model: &str, principals: Option<&str>) -> String {
        let path = ZnodePath::fixed(path);
        let principals = principals.map(acl);
        let inheritance = Inheritance {
            path: &path,
            area: HardeningArea::of(&path, &ZnodePath::fixed("/hosts")).unwrap(),
            principals: principals.as_ref(),
            session: Some(&[Identity::new("digest", "a:A="), Identity::new("sasl", "a")]),
        };
        let (acl, _) = inheritance.acl(&acl(model));
        assert!(!acl.is_masked());
        acl.labels().join(" ")
    }

    const MASKED: &str = "digest:tk:x:cdrwa digest:a:x:cdrw";

    #[test]
    fn new_znodes_in_a_hardened_cluster_never_get_an_open_acl() {
        let both_passwords = Some("digest:tk:OLD=:cdrwa digest:tk:NEW=:cdrwa digest:a:A=:ra");
        insta::assert_snapshot!(inherited("/hosts/a", MASKED, both_passwords), @"digest:a:cdrw digest:tk:cdrwa digest:tk:cdrwa");
        insta::assert_snapshot!(inherited("/agent-locks/,shop", MASKED, Some("sasl:other:r")), @"digest:a:cdrw");
    }

    #[test]
    fn visible_entries_of_manually_set_acls_are_inherited() {
        insta::assert_snapshot!(inherited("/hosts/a", "sasl:tk:cdrwa sasl:a:cdrw", None), @"sasl:a:cdrw sasl:tk:cdrwa");
        insta::assert_snapshot!(inherited("/hosts/a", MASKED, None), @"digest:a:cdrw world:anyone:r");
        insta::assert_snapshot!(inherited("/treekeeper/pauses", MASKED, None), @"digest:a:cdrw");
        insta::assert_snapshot!(inherited("/hosts/a", "world:anyone:cr", None), @"auth::cdrwa world:anyone:cr");
    }
}
