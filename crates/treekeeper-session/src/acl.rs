//! The ACL of new znodes: their parent's, unless another one is configured.
//!
//! Treekeeper's own znodes, `/hosts` and the locks can be read by all who can read `/`, unless they inherit another ACL
//! (`own_acls`): hosts and other syncers need them.

use std::collections::HashMap;

use treekeeper_model::acl::{self, Acl, AclEntry, CREATE, DELETE, Identity, READ, WRITE};
use treekeeper_model::cluster::HostsPath;
use treekeeper_model::{ZnodePath, printable};
use treekeeper_plan::{Change, Plan};
use treekeeper_sync::operation::Restricted;
use treekeeper_zookeeper as wire;

/// The configured ACL of new znodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum NewAcl {
    /// The ACL of the parent znode.
    #[default]
    Inherit,
    /// All permissions for anyone.
    Open,
    Given(Acl),
}

impl NewAcl {
    /// Returns the ACL that grants all permissions to the znode's creator, and none to others.
    pub fn creator() -> NewAcl {
        NewAcl::Given(Acl::creator())
    }

    /// Parses entries such as `world:anyone:r` and `auth::cdrwa`.
    ///
    /// # Errors
    /// The first invalid entry.
    pub fn parse(entries: &[String]) -> Result<NewAcl, String> {
        let parsed: Result<Vec<AclEntry>, String> = entries.iter().map(|entry| parse(entry)).collect();
        match parsed? {
            entries if entries.is_empty() => Err("an empty list".to_owned()),
            entries => Ok(NewAcl::Given(Acl(entries))),
        }
    }

    /// Returns whether treekeeper may write the znodes that it creates. An explicit ACL must grant that to anyone or to
    /// the session's identity, whose user name `is_us` recognizes.
    pub(crate) fn includes_us(&self, is_authenticated: bool, is_us: impl Fn(&str) -> bool) -> bool {
        let NewAcl::Given(acls) = self else {
            return true;
        };
        let needed = CREATE | DELETE | READ | WRITE;
        acls.grants().any(|(identity, permissions)| {
            let is_ours = match identity.scheme.as_str() {
                "world" => true,
                "auth" => is_authenticated,
                "digest" | "sasl" => identity.id.split(':').next().is_some_and(&is_us),
                // The client address that the servers see is unknown.
                _ => false,
            };
            is_ours && permissions & needed == needed
        })
    }

    /// Returns the ACL itself; `None` if it is the parent's.
    pub fn fixed(&self) -> Option<Acl> {
        match self {
            NewAcl::Inherit => None,
            NewAcl::Open => Some(Acl::open()),
            NewAcl::Given(acl) => Some(acl.clone()),
        }
    }
}

fn parse(entry: &str) -> Result<AclEntry, String> {
    let parts = entry.split_once(':').and_then(|(scheme, rest)| {
        let (id, letters) = rest.rsplit_once(':')?;
        Some((scheme, id, letters))
    });
    let Some((scheme, id, letters)) =
        parts.filter(|(scheme, _, letters)| !scheme.is_empty() && !letters.is_empty())
    else {
        return Err(format!(
            "the invalid entry {entry:?}: expected SCHEME:ID:PERMISSIONS"
        ));
    };
    let permissions = acl::permissions(letters)
        .ok_or_else(|| format!("the invalid entry {entry:?}: permissions must be letters from cdrwa"))?;
    match (scheme, id) {
        ("world", id) if id != "anyone" => Err(format!(
            "the invalid entry {entry:?}: the id for world must be anyone"
        )),
        ("digest", id) if !id.contains(':') => Err(format!(
            "the invalid entry {entry:?}: the id for digest must be USER:HASH, as shown by `getAcl`"
        )),
        _ => Ok(AclEntry::new(Identity::new(scheme, id), permissions)),
    }
}

/// The ACLs for a set of new znodes.
#[derive(Clone, Debug, Default)]
pub(super) struct NewAcls {
    /// The ACL of treekeeper's own znodes.
    pub(super) own: Acl,
    /// The ACL of the hosts' znode and of the children that agents create.
    pub(super) of_hosts: Acl,
    /// The hosts' node.
    pub(super) hosts: HostsPath,
    /// The ACL of all other znodes, if they share one.
    pub(super) others: Option<Acl>,
    /// The ACLs of the existing parents, by path; `/` has the empty path.
    pub(super) found: HashMap<String, Acl>,
    /// The ACLs of backups, of restored znodes, and of znodes with an ACL rule.
    pub(super) given: HashMap<String, Acl>,
}

impl NewAcls {
    /// Returns the ACL for one of the new znodes.
    pub(super) fn of(&self, path: &ZnodePath) -> &Acl {
        if let Some(acls) = self.given.get(path.as_str()) {
            return acls;
        }
        if path.is_within(self.hosts.path()) {
            return &self.of_hosts;
        }
        if self.is_own(path) {
            return &self.own;
        }
        if let Some(acls) = &self.others {
            return acls;
        }
        let mut at = path.as_str();
        while let Some((parent, _)) = at.rsplit_once('/') {
            if let Some(acls) = self.found.get(parent) {
                return acls;
            }
            at = parent;
        }
        &self.own
    }

    /// Returns whether a znode belongs to treekeeper or to an agent.
    pub(super) fn is_own(&self, path: &ZnodePath) -> bool {
        path.is_reserved() || path.is_within(self.hosts.path())
    }

    /// Returns the znodes that a plan creates with a restricted ACL, grouped by ACL.
    pub(super) fn restricted_of(mut self, plan: &Plan) -> Vec<Restricted> {
        let ruled = plan.acls.created.iter();
        self.given
            .extend(ruled.map(|(path, acl)| (path.as_str().to_owned(), Acl::clone(acl))));
        self.restricted(plan.parts().0.iter().map(Change::path))
    }

    /// Returns the new znodes among `paths` that get a restricted ACL, grouped by ACL.
    pub(super) fn restricted<'a>(&self, paths: impl Iterator<Item = &'a ZnodePath>) -> Vec<Restricted> {
        if self.others.as_ref().is_some_and(Acl::is_open) && self.given.is_empty() {
            return Vec::new();
        }
        let mut found: Vec<(&Acl, Restricted)> = Vec::new();
        for path in paths.filter(|path| !self.is_own(path)) {
            let acls = self.of(path);
            match found.iter_mut().find(|(known, _)| *known == acls) {
                Some((_, restricted)) => restricted.znodes += 1,
                None if acls.is_open() => {}
                None => found.push((acls, restricted(acls, path))),
            }
        }
        found.into_iter().map(|(_, restricted)| restricted).collect()
    }
}

/// Returns the ACL of a reply.
pub(super) fn acl_of_entries(entries: Vec<wire::Acl>) -> Acl {
    // ClickHouse Keeper reports an open ACL as empty.
    if entries.is_empty() {
        return Acl::open();
    }
    let convert = |entry: wire::Acl| AclEntry {
        scheme: entry.identity.scheme,
        id: entry.identity.id,
        permissions: entry.permissions.0,
    };
    Acl(entries.into_iter().map(convert).collect())
}

/// Converts an ACL to the form of the wire protocol.
pub(super) fn wire_acl(acl: &Acl) -> Vec<wire::Acl> {
    let convert =
        |entry: &AclEntry| wire::Acl::new(wire::Permissions(entry.permissions), &entry.scheme, &entry.id);
    acl.0.iter().map(convert).collect()
}

fn restricted(acl: &Acl, first: &ZnodePath) -> Restricted {
    let reader = |(identity, _): (Identity, i32)| match identity.scheme.as_str() {
        "auth" => "treekeeper".to_owned(),
        _ => printable(&identity.label()).into_owned(),
    };
    let readers = acl.grants().filter(|(_, permissions)| permissions & READ != 0);
    Restricted {
        acl: acl.0.iter().map(AclEntry::label).collect(),
        readers: (acl.granted_to(&[]) & READ == 0).then(|| readers.map(reader).collect()),
        first: first.as_str().to_owned(),
        znodes: 1,
    }
}

/// Returns `given`, plus the read permission for every identity that has it in `root`.
pub(super) fn readable(given: &Acl, root: &Acl) -> Acl {
    let readers = given.having(READ);
    let added = root.having(READ);
    let added = added
        .grants()
        .filter(|(reader, _)| readers.grants().all(|(it, _)| it != *reader));
    let added = added.map(|(reader, _)| AclEntry::new(reader, READ));
    Acl(given.0.iter().cloned().chain(added).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn acls(entries: &[&str]) -> Acl {
        let entries: Vec<String> = entries.iter().map(|entry| (*entry).to_owned()).collect();
        match NewAcl::parse(&entries).unwrap() {
            NewAcl::Given(acls) => acls,
            other => unreachable!("{other:?}"),
        }
    }

    #[test]
    fn acl_entries_are_parsed_as_scheme_id_and_permissions() {
        let parsed = acls(&[
            "world:anyone:r",
            "auth::cdrwa",
            "digest:app:aGFzaA==:rw",
            "ip:::1:r",
        ]);
        let ids: Vec<_> = parsed
            .0
            .iter()
            .map(|entry| (entry.scheme.as_str(), entry.id.as_str()))
            .collect();
        let expected = [
            ("world", "anyone"),
            ("auth", ""),
            ("digest", "app:aGFzaA=="),
            ("ip", "::1"),
        ];
        assert_eq!(ids, expected);
        assert_eq!(parsed.0[1].permissions, acl::ALL);
        for wrong in [
            "",
            "world",
            "world:anyone",
            "world:anyone:",
            "world:anyone:x",
            ":a:r",
        ] {
            assert!(NewAcl::parse(&[wrong.to_owned()]).is_err(), "{wrong}");
        }
        assert!(NewAcl::parse(&[]).is_err());
    }

    #[test]
    fn readers_of_the_root_can_read_treekeeper_znodes() {
        let given = acls(&["auth::cdrwa"]);
        let own = readable(&given, &acls(&["world:anyone:r", "digest:a:x:cdwa"]));
        assert_eq!(own, acls(&["auth::cdrwa", "world:anyone:r"]));
        assert_eq!(readable(&own, &acls(&["world:anyone:cdrwa"])), own);
    }

    #[test]
    fn new_znode_inherits_the_acl_of_its_nearest_existing_ancestor() {
        let path = |text| ZnodePath::parse(text).unwrap();
        let root = acls(&["world:anyone:r"]);
        let app = acls(&["digest:app:x:cdrwa"]);
        let new = NewAcls {
            own: root.clone(),
            of_hosts: root.clone(),
            hosts: HostsPath::default(),
            others: None,
            found: HashMap::from([(String::new(), root.clone()), ("/app".to_owned(), app.clone())]),
            given: HashMap::new(),
        };
        assert_eq!(new.of(&path("/app/new/below")), &app);
        assert_eq!(new.of(&path("/other/app")), &root);
        assert_eq!(new.of(&path("/hosts/app")), &root);
    }
}
