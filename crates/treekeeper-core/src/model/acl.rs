//! Access control lists, as backups keep them and `restore` puts them back.

/// The permission to read.
pub const READ: i32 = 1;
/// The permission to set data.
pub const WRITE: i32 = 2;
/// The permission to create children.
pub const CREATE: i32 = 4;
/// The permission to delete children.
pub const DELETE: i32 = 8;
/// The permission to set the ACL.
pub const ADMIN: i32 = 16;
/// Every permission.
const ALL: i32 = 31;

/// One entry of an ACL.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AclEntry {
    pub scheme: String,
    pub id: String,
    /// ZooKeeper's bits.
    pub permissions: i32,
}

/// The ACL of a znode.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acl(pub Vec<AclEntry>);

impl AclEntry {
    /// Returns whether the server replaced the hash of a digest, as it does for clients without ADMIN.
    fn is_masked(&self) -> bool {
        self.scheme == "digest" && self.id.ends_with(":x")
    }

    /// Returns the entry for whoever creates the znode.
    fn creator(permissions: i32) -> AclEntry {
        AclEntry {
            scheme: "auth".to_owned(),
            id: String::new(),
            permissions,
        }
    }
}

impl Acl {
    /// Returns the permissions that an anonymous client has, or can give itself.
    pub fn of_anyone(&self) -> i32 {
        let is_anyone =
            |entry: &&AclEntry| entry.scheme == "world" || entry.scheme == "ip" && entry.id.ends_with("/0");
        let granted = self
            .0
            .iter()
            .filter(is_anyone)
            .fold(0, |sum, entry| sum | entry.permissions);
        if granted & ADMIN == 0 { granted } else { ALL }
    }

    /// Returns whether the server withheld a part of it.
    pub fn is_masked(&self) -> bool {
        self.0.iter().any(AclEntry::is_masked)
    }

    /// Returns the ACL of a copy of a znode that we have read: the same, and it still lets us read.
    ///
    /// A masked entry matches nobody, and may have been ours.
    pub fn of_copy(&self, is_authenticated: bool) -> Acl {
        let mut readers = self.0.iter().filter(|entry| entry.permissions & READ != 0);
        let is_public = readers.any(|entry| entry.scheme == "world");
        let needs_us = is_authenticated && self.is_masked() && !is_public;
        let us = needs_us.then(|| AclEntry::creator(READ));
        Acl(self.0.iter().cloned().chain(us).collect())
    }

    /// Returns the ACL to restore a znode with: masked entries cannot be written, so we take their place.
    pub fn restorable(&self, is_authenticated: bool) -> Acl {
        if !self.is_masked() || !is_authenticated {
            return self.clone();
        }
        let known = self.0.iter().filter(|entry| !entry.is_masked());
        Acl(known.cloned().chain([AclEntry::creator(ALL)]).collect())
    }

    /// Returns whether it grants nobody anything that `other` does not.
    pub fn is_within(&self, other: &Acl) -> bool {
        self.0.iter().all(|entry| {
            let same =
                |it: &&AclEntry| it.scheme == "world" || (&it.scheme, &it.id) == (&entry.scheme, &entry.id);
            let granted = other
                .0
                .iter()
                .filter(same)
                .fold(0, |sum, it| sum | it.permissions);
            entry.permissions & !granted == 0
        })
    }
}
