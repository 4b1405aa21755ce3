//! Access control lists: their permissions, their comparison, and their display without password hashes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::printable;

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
pub const ALL: i32 = 31;
/// The letter of each permission, as in `zkCli.sh`.
const LETTERS: [(char, i32); 5] = [
    ('c', CREATE),
    ('d', DELETE),
    ('r', READ),
    ('w', WRITE),
    ('a', ADMIN),
];
/// The placeholder that replaces a digest's hash for clients without ADMIN.
const MASKED_HASH: &str = ":x";
/// The scheme of the placeholder for a principal that the machine configuration does not define.
const UNDEFINED_SCHEME: &str = "undefined";

/// The scheme and id of an ACL entry.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identity {
    pub scheme: String,
    pub id: String,
}

/// One entry of an ACL.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AclEntry {
    pub scheme: String,
    pub id: String,
    /// ZooKeeper's permission bits.
    pub permissions: i32,
}

/// The ACL of a znode.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Acl(pub Vec<AclEntry>);

/// Returns the permissions that letters such as `cdrwa` stand for.
pub fn permissions(letters: &str) -> Option<i32> {
    let bit = |letter| {
        LETTERS
            .iter()
            .find(|(known, _)| *known == letter)
            .map(|(_, bit)| *bit)
    };
    letters
        .chars()
        .try_fold(0, |sum, letter| Some(sum | bit(letter)?))
}

/// Returns permissions as letters.
pub fn letters(permissions: i32) -> String {
    let all = LETTERS.iter().filter(|(_, bit)| permissions & bit != 0);
    all.map(|(letter, _)| *letter).collect()
}

impl Identity {
    /// Returns the identity with this scheme and id.
    pub fn new(scheme: &str, id: &str) -> Identity {
        Identity {
            scheme: scheme.to_owned(),
            id: id.to_owned(),
        }
    }

    /// Returns the identity that every client has.
    pub fn anyone() -> Identity {
        Identity::new("world", "anyone")
    }

    /// Returns the `auth` identity, which the server replaces by the identities of the client that sets the ACL.
    pub fn creator() -> Identity {
        Identity::new("auth", "")
    }

    /// Returns the placeholder for an undefined principal. It matches no client, and is never written.
    pub fn undefined(principal: &str) -> Identity {
        Identity::new(UNDEFINED_SCHEME, principal)
    }

    /// Returns whether the identity requires credentials and can be named in an ACL.
    pub fn is_authenticated(&self) -> bool {
        !["ip", "world", "super"].contains(&self.scheme.as_str())
    }

    /// Parses `SCHEME:ID`.
    ///
    /// # Errors
    /// A description of the mistake. It does not quote the input, which may contain a password.
    pub fn parse(text: &str) -> Result<Identity, &'static str> {
        let parts = text.split_once(':');
        let parts = parts.filter(|(scheme, id)| !scheme.is_empty() && !id.is_empty());
        let (scheme, id) = parts.ok_or("expected SCHEME:ID, such as sasl:solr")?;
        // ZooKeeper accepts any text as a hash, also a password or the masked form, and then nobody matches.
        let is_hash = |hash: &str| {
            let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
            matches!(hash.len(), 28 | 44 | 88) && hash.ends_with('=') && hash.bytes().all(is_base64)
        };
        match scheme {
            _ if text.contains(char::is_control) || text != text.trim() => {
                Err("the identity must be one line without leading or trailing whitespace")
            }
            "world" if id != "anyone" => Err("the id for the world scheme must be anyone"),
            "auth" => Err("the auth scheme does not name a specific identity"),
            "digest" if !id.split_once(':').is_some_and(|(_, hash)| is_hash(hash)) => {
                Err("expected digest:USER:HASH, where HASH is the Base64 hash, not the password")
            }
            // Any other id is printed.
            _ if scheme != "digest" && id.rsplit_once(':').is_some_and(|(_, hash)| is_hash(hash)) => {
                Err("the id contains a digest hash, so the scheme must be digest")
            }
            _ => Ok(Identity::new(scheme, id)),
        }
    }

    /// Returns the identity that a [label](Identity::label) stands for; a digest has its hash masked.
    pub fn of_label(label: &str) -> Identity {
        match label.split_once(':').unwrap_or((label, "")) {
            ("digest", user) => Identity::new("digest", &format!("{user}{MASKED_HASH}")),
            (scheme, id) => Identity::new(scheme, id),
        }
    }

    /// Returns `SCHEME:ID` without the hash of a digest; it is not escaped for a terminal.
    pub fn label(&self) -> String {
        format!("{}:{}", self.scheme, self.name())
    }

    /// Returns the id without the hash of a digest.
    pub fn name(&self) -> &str {
        match self.scheme.as_str() {
            "digest" => self.id.split(':').next().unwrap_or_default(),
            _ => &self.id,
        }
    }

    /// Returns whether an entry for `other` applies to a client with this identity.
    ///
    /// Digests are compared by user alone where a hash is masked, or was made by another algorithm.
    fn is_matched_by(&self, other: &Identity) -> bool {
        match self.scheme.as_str() {
            scheme if scheme != other.scheme => false,
            "digest" if self.id.len() != other.id.len() => self.name() == other.name(),
            "ip" => is_in_network(&self.id, &other.id).unwrap_or(self.id == other.id),
            _ => self.id == other.id,
        }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.label())
    }
}

/// Returns whether `address` is in `network`, which is an address or `ADDRESS/BITS`; `None` if either is malformed.
pub(crate) fn is_in_network(address: &str, network: &str) -> Option<bool> {
    use core::net::IpAddr;
    let (base, bits) = network.split_once('/').unwrap_or((network, "128"));
    let bits: u32 = bits.parse().ok()?;
    let common = match (address.parse().ok()?, base.parse().ok()?) {
        (IpAddr::V4(left), IpAddr::V4(right)) => {
            (u128::from(left.to_bits() ^ right.to_bits()) << 96).leading_zeros()
        }
        (IpAddr::V6(left), IpAddr::V6(right)) => (left.to_bits() ^ right.to_bits()).leading_zeros(),
        _ => return Some(false),
    };
    Some(common >= bits.min(128))
}

impl AclEntry {
    /// Returns the entry that grants `permissions` to an identity.
    pub fn new(Identity { scheme, id }: Identity, permissions: i32) -> AclEntry {
        AclEntry {
            scheme,
            id,
            permissions,
        }
    }

    /// Returns the entry in the form `digest:solr:r`; safe to print.
    pub fn label(&self) -> String {
        format!(
            "{}:{}",
            printable(&self.identity().label()),
            letters(self.permissions)
        )
    }

    /// Returns the identity that the entry applies to.
    pub fn identity(&self) -> Identity {
        Identity::new(&self.scheme, &self.id)
    }

    /// Returns whether the server replaced the hash of a digest, as it does for clients without ADMIN.
    fn is_masked(&self) -> bool {
        self.scheme == "digest" && self.id.ends_with(MASKED_HASH)
    }

    fn is_for_anyone(&self) -> bool {
        self.scheme == "world" || self.scheme == "ip" && self.id.ends_with("/0")
    }

    fn is_undefined(&self) -> bool {
        self.scheme == UNDEFINED_SCHEME
    }

    /// Returns whether the entry names a real identity.
    fn is_complete(&self) -> bool {
        !self.is_masked() && !self.is_undefined()
    }
}

impl Acl {
    /// Returns the ACL that grants all permissions to anyone.
    pub fn open() -> Acl {
        Acl::of_grants([(Identity::anyone(), ALL)])
    }

    /// Returns the ACL that grants all permissions to the client that sets it, and none to others.
    pub fn creator() -> Acl {
        Acl::of_grants([(Identity::creator(), ALL)])
    }

    /// Returns the placeholder for a restricted ACL that cannot be read.
    pub fn unknown() -> Acl {
        Acl::of_grants([(Identity::undefined("unknown"), ALL)])
    }

    /// Returns the ACL with one entry for each identity that is granted anything, in a fixed order.
    pub fn of_grants(grants: impl IntoIterator<Item = (Identity, i32)>) -> Acl {
        let mut all: BTreeMap<Identity, i32> = BTreeMap::new();
        for (identity, permissions) in grants.into_iter().filter(|(_, it)| *it != 0) {
            *all.entry(identity).or_default() |= permissions;
        }
        let entry = |(identity, permissions)| AclEntry::new(identity, permissions);
        Acl(all.into_iter().map(entry).collect())
    }

    /// Returns the entries as pairs of identity and permissions.
    pub fn grants(&self) -> impl Iterator<Item = (Identity, i32)> {
        self.0.iter().map(|entry| (entry.identity(), entry.permissions))
    }

    /// Returns whether both ACLs grant the same permissions; if either is masked, digests are compared by user.
    pub fn is_same_as(&self, other: &Acl) -> bool {
        let is_masked = self.is_masked() || other.is_masked();
        let plain = |acl: &Acl| {
            let mut entries = acl.distinct();
            if is_masked {
                for entry in &mut entries {
                    *entry = AclEntry::new(Identity::of_label(&entry.identity().label()), entry.permissions);
                }
                entries.sort();
            }
            entries
        };

        self == other || plain(self) == plain(other)
    }

    /// Returns one entry for each identity, in a fixed order. Two masked digests of one user are two identities.
    fn distinct(&self) -> Vec<AclEntry> {
        let (mut entries, visible): (Vec<_>, Vec<_>) = self.0.iter().cloned().partition(AclEntry::is_masked);
        entries.extend(Acl::of_grants(Acl(visible).grants()).0);
        entries.sort();
        entries
    }

    /// Returns whether this ACL is that of a rule. An undefined principal stands for any identities other than anyone
    /// that have exactly its permissions.
    pub fn satisfies(&self, rule: &Acl) -> bool {
        let (undefined, defined): (Vec<_>, Vec<_>) = rule.0.iter().cloned().partition(AclEntry::is_undefined);
        if undefined.is_empty() {
            return self.is_same_as(rule);
        }

        let is_named = |entry: &AclEntry| {
            entry.scheme == "world"
                || defined
                    .iter()
                    .any(|it| it.identity().label() == entry.identity().label())
        };
        let (named, others): (Vec<_>, Vec<_>) = self.distinct().into_iter().partition(is_named);
        let permissions = |entries: &[AclEntry]| BTreeSet::from_iter(entries.iter().map(|it| it.permissions));
        permissions(&others) == permissions(&undefined) && Acl(named).is_same_as(&Acl(defined))
    }

    /// Returns the first principal that the machine configuration does not define.
    pub fn undefined(&self) -> Option<&str> {
        let entry = self.0.iter().find(|entry| entry.is_undefined())?;
        Some(&entry.id)
    }

    /// Returns whether the ACL can be written: it has no masked digest and no undefined principal.
    pub fn is_complete(&self) -> bool {
        self.0.iter().all(AclEntry::is_complete)
    }

    /// Returns the entries that can be written.
    pub fn writable(&self) -> Acl {
        Acl(self
            .0
            .iter()
            .filter(|entry| entry.is_complete())
            .cloned()
            .collect())
    }

    /// Returns the ACL as the server would store it for a client with these identities.
    pub fn naming_creator(&self, identities: &[Identity]) -> Acl {
        let mut grants = Vec::new();
        for (identity, permissions) in self.grants() {
            if identity == Identity::creator() {
                grants.extend(identities.iter().map(|it| (it.clone(), permissions)));
            } else {
                grants.push((identity, permissions));
            }
        }
        Acl::of_grants(grants)
    }

    /// Returns whether an anonymous client has a permission here that it lacks under `other`.
    pub fn is_more_public_than(&self, other: &Acl) -> bool {
        self.anonymous_permissions() & !other.anonymous_permissions() != 0
    }

    /// Returns the permissions of a client with these identities.
    pub fn granted_to(&self, identities: &[Identity]) -> i32 {
        if identities.iter().any(|it| it.scheme == "super") {
            return ALL;
        }
        let applies =
            |entry: &Identity| entry.scheme == "world" || identities.iter().any(|it| it.is_matched_by(entry));
        let ours = self.grants().filter(|(entry, _)| applies(entry));
        ours.fold(0, |sum, (_, permissions)| sum | permissions)
    }

    /// Returns the permissions that a client with these identities may have: also those of entries that only the server
    /// can evaluate, because it maps `sasl` and `x509` names or has a provider of its own.
    pub fn possibly_granted_to(&self, identities: &[Identity]) -> i32 {
        let is_unknown = |entry: &&AclEntry| match entry.scheme.as_str() {
            "world" | "digest" | "auth" => false,
            "ip" => is_in_network("::", &entry.id).is_none(),
            "sasl" | "x509" => identities.iter().any(|it| it.scheme == entry.scheme),
            _ => true,
        };
        let unknown = self.0.iter().filter(is_unknown);
        unknown.fold(self.granted_to(identities), |sum, entry| sum | entry.permissions)
    }

    /// Returns whether the ACL grants all permissions to anyone.
    pub fn is_open(&self) -> bool {
        self.granted_to(&[]) & ALL == ALL
    }

    /// Returns the intersection of two ACLs: the permissions that both grant.
    pub fn intersect(&self, other: &Acl) -> Acl {
        Acl::of_grants(self.grants().chain(other.grants()).map(|(identity, _)| {
            let both = self.granted_exactly(&identity) & other.granted_exactly(&identity);
            (identity, both)
        }))
    }

    /// Returns the entries in the form `digest:solr:r`, sorted and safe to print.
    pub fn labels(&self) -> Vec<String> {
        self.distinct().iter().map(AclEntry::label).collect()
    }

    /// Returns the permissions that an anonymous client has, or can give itself.
    pub fn anonymous_permissions(&self) -> i32 {
        let granted = self
            .0
            .iter()
            .filter(|entry| entry.is_for_anyone())
            .fold(0, |sum, entry| sum | entry.permissions);
        if granted & ADMIN == 0 { granted } else { ALL }
    }

    /// Returns whether a client that cannot read a znode with this ACL can delete it below a parent with that ACL.
    pub fn is_replaceable_below(&self, parent: &Acl) -> bool {
        let deleters = parent.having(DELETE | ADMIN);
        deleters
            .grants()
            .any(|(identity, _)| self.granted_exactly(&identity) & (READ | ADMIN) == 0)
    }

    /// Returns whether the server masked the hash of any digest.
    pub fn is_masked(&self) -> bool {
        self.0.iter().any(AclEntry::is_masked)
    }

    /// Returns the ACL with each masked digest replaced by the known digests of the same user, and the permissions of
    /// the entries that are dropped because no digest is known.
    pub fn unmasked(&self, known: &[Identity]) -> (Acl, i32) {
        let mut grants = Vec::new();
        let mut hidden = 0;
        for entry in &self.0 {
            let identity = entry.identity();
            let count = grants.len();
            if entry.is_masked() {
                // A label is the scheme and the user name, without the password hash.
                let is_meant = |candidate: &&Identity| {
                    candidate.label() == identity.label() && !candidate.id.ends_with(MASKED_HASH)
                };
                let meant: BTreeSet<&Identity> = known.iter().filter(is_meant).collect();

                // A known digest cannot stand for two passwords of its user.
                if meant.len() >= self.0.iter().filter(|it| it.identity() == identity).count() {
                    grants.extend(
                        meant
                            .into_iter()
                            .map(|candidate| (candidate.clone(), entry.permissions)),
                    );
                }
            } else {
                grants.push((identity, entry.permissions));
            }

            if grants.len() == count {
                hidden |= entry.permissions;
            }
        }
        (Acl::of_grants(grants), hidden)
    }

    /// Returns the ACL with masked digests replaced by known digests where possible, for a comparison.
    pub fn completed(&self, known: &[Identity]) -> Acl {
        let (unmasked, _) = self.unmasked(known);
        let is_left_out =
            |(it, _): &(Identity, i32)| unmasked.grants().all(|(kept, _)| kept.label() != it.label());
        Acl::of_grants(unmasked.grants().chain(self.grants().filter(is_left_out)))
    }

    /// Returns the entries that have one of these permissions.
    pub fn having(&self, permissions: i32) -> Acl {
        Acl::of_grants(self.grants().filter(|(_, granted)| granted & permissions != 0))
    }

    /// Returns the entries that do not apply to every client.
    pub fn without_anyone(&self) -> Acl {
        Acl(self
            .0
            .iter()
            .filter(|entry| !entry.is_for_anyone())
            .cloned()
            .collect())
    }

    /// Returns whether the ACL contains the hash of a digest.
    pub fn has_hashes(&self) -> bool {
        self.0
            .iter()
            .any(|entry| entry.scheme == "digest" && !entry.is_masked())
    }

    /// Adapts a saved ACL so that a session with these identities keeps access. The session's digest replaces a digest
    /// with the same user's earlier password, and the session is added if it could not even read.
    pub fn admitting(&self, session: &[Identity]) -> Acl {
        let is_new = |it: &&Identity| it.scheme == "digest" && self.grants().all(|(saved, _)| saved != **it);
        let renewed = |(saved, permissions): (Identity, i32)| {
            let is_successor = |it: &&Identity| it.label() == saved.label() && it.id.len() == saved.id.len();
            let current = session.iter().filter(is_new).find(is_successor);
            (current.cloned().unwrap_or(saved), permissions)
        };
        let renewed = Acl::of_grants(self.grants().map(renewed));
        let is_shut_out = renewed.granted_to(session) & READ == 0;
        let ours = session.iter().filter(|it| is_shut_out && it.is_authenticated());
        Acl::of_grants(renewed.grants().chain(ours.map(|it| (it.clone(), ALL))))
    }

    /// Returns the ACL to restore a znode with. Masked entries cannot be written, so our own identity replaces them if
    /// we have one.
    pub fn restorable(&self, is_authenticated: bool) -> Acl {
        let mut acl = self.writable();
        if is_authenticated && self.is_masked() {
            acl.0.extend(Acl::creator().0);
        }
        acl
    }

    /// Returns the ACL without ADMIN for the identities that lack it in `other`. If nobody has it then, the ADMIN grants
    /// of `other` are added, except a grant to anyone, which would open the znode.
    pub fn with_admins_of(self, other: &Acl) -> Acl {
        let limited = self.grants().filter_map(|(identity, permissions)| {
            let is_admin = identity == Identity::creator()
                || other.granted_to(std::slice::from_ref(&identity)) & ADMIN != 0;
            let permissions = if is_admin {
                permissions
            } else {
                permissions & !ADMIN
            };
            (permissions != 0).then_some((identity, permissions))
        });
        let acl = Acl::of_grants(limited);
        if !acl.having(ADMIN).0.is_empty() {
            return acl;
        }
        let admins = other.writable().having(ADMIN).0.into_iter();
        let named = admins.filter(|entry| !entry.is_for_anyone());
        Acl::of_grants(acl.grants().chain(named.map(|entry| (entry.identity(), ADMIN))))
    }

    /// Returns whether the ACL grants no permission beyond those of `other`.
    pub fn is_within(&self, other: &Acl) -> bool {
        self.beyond(other).0.is_empty()
    }

    /// Returns the permissions that this ACL grants and `other` does not. A masked digest matches no other entry.
    pub fn beyond(&self, other: &Acl) -> Acl {
        Acl::of_grants(self.grants().map(|(identity, permissions)| {
            let excess = permissions & !other.granted_exactly(&identity);
            (identity, excess)
        }))
    }

    /// Returns the permissions of the entries for this identity and for anyone.
    fn granted_exactly(&self, identity: &Identity) -> i32 {
        let own = self
            .grants()
            .filter(|(it, _)| it == identity || it.scheme == "world");
        own.fold(0, |sum, (_, permissions)| sum | permissions)
    }
}

#[cfg(test)]
pub(crate) mod tests;
