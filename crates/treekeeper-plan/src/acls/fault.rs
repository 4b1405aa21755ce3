//! The reasons to refuse a plan's ACLs, or the destination of its decrypted data.

use treekeeper_model::acl::{Acl, letters};
use treekeeper_model::code::Code;
use treekeeper_model::deleted_acls::ACLS_PATH;
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{NAMED_BRIEF_MAX, ZnodePath, listed, printable, quoted};

/// A reason to refuse a plan because of an ACL; `Display` is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AclFault {
    #[error(
        "an [[acl.rule]] names the principal {}, which [acl.principals] does not define",
        quoted(_0)
    )]
    UnknownPrincipal(String),
    /// A new znode would get masked digests; holds their labels.
    #[error(
        "the ACL of the new znode {} cannot be written: ZooKeeper hides the hash of {} from clients without \
         the permission `a`",
        printable(_0.as_str()), printable(&listed(_1, NAMED_BRIEF_MAX))
    )]
    Masked(ZnodePath, Vec<String>),
    #[error(
        "{} may have been closed before its deletion, and its ACL cannot be read from {ACLS_PATH}",
        printable(_0.as_str())
    )]
    Forgotten(ZnodePath),
    /// Other data come to a path that was closed, and would have more readers.
    #[error(
        "{} had an ACL of its own before its deletion, and its new data would have more readers",
        printable(_0.as_str())
    )]
    Reused(ZnodePath),
    /// The manual ACLs of deleted znodes cannot be remembered.
    #[error(
        "the ACL of {} cannot be saved in {ACLS_PATH} before the deletion: {}",
        printable(znodes),
        printable(why)
    )]
    Unsaved { znodes: String, why: String },
    #[error(
        "an [[acl.rule]] names {}, which is neither defined by the commit nor included in `scope` in [acl]",
        printable(_0)
    )]
    OutOfScope(String),
    /// A rule gives anyone more access outside the scope; holds the new permissions.
    #[error("an [[acl.rule]] would give anyone the permissions `{}` on {}, which is outside `scope` in \
             [acl]", letters(*_1), printable(_0.as_str()))]
    Widens(ZnodePath, i32),
    /// An ACL would lock treekeeper out; holds the missing permissions.
    #[error(
        "the ACL would lock treekeeper out of {}: the permissions `{}` would be missing",
        printable(_0.as_str()), letters(*_1)
    )]
    LocksOut(ZnodePath, i32),
    #[error(
        "the ACL of {} cannot be changed: treekeeper does not have the permission `a` on that znode",
        printable(_0.as_str())
    )]
    NotAdmin(ZnodePath),
    #[error(
        "the sync would remove {} from `self`, revoking access that earlier syncs granted",
        printable(&_0.join(", "))
    )]
    DropsIdentities(Vec<String>),
    /// Anyone could read decrypted data; holds the name of the `[decrypt.NAME]` section, if known.
    #[error("anyone could read the decrypted data in {}", printable(_0.as_str()))]
    Exposes(ZnodePath, Option<String>),
    #[error(
        "a value that looks secret is not written to {}, because its ACL lets anyone read it and its \
         [[acl.rule]] does not",
        printable(_0.as_str())
    )]
    ExposesSecret(ZnodePath),
    /// The ACL of a znode with decrypted data exceeds its rule; holds the extra entries, or none if the ACL is
    /// unreadable.
    #[error("decrypted data is not written to {}, because its ACL {}", printable(_0.as_str()), excess(_1))]
    ExceedsRule(ZnodePath, Vec<String>),
    /// A client that cannot read a znode can delete it, and treekeeper cannot prevent that during the write.
    #[error("decrypted data is not written to {}, because another client could replace that znode during the \
             write", printable(_0.as_str()))]
    Replaceable(ZnodePath),
    /// An import has no identity to which it could restrict a new znode.
    #[error("the file marks {} as closed, but anyone could read the new znode", printable(_0.as_str()))]
    CannotClose(ZnodePath),
    #[error("the file marks {} as closed, but anyone can read the existing znode", printable(_0.as_str()))]
    NotClosed(ZnodePath),
}

fn excess(entries: &[String]) -> String {
    if entries.is_empty() {
        return "cannot be read".to_owned();
    }
    format!(
        "grants more than its [[acl.rule]]: {}",
        listed(entries, NAMED_BRIEF_MAX)
    )
}

impl AclFault {
    /// Returns the refusal of a new znode's ACL that has masked digests.
    pub(super) fn masked(path: &ZnodePath, acl: &Acl) -> AclFault {
        let writable = acl.writable();
        let masked = acl.0.iter().filter(|entry| !writable.0.contains(entry));
        AclFault::Masked(
            path.clone(),
            masked.map(|entry| entry.identity().label()).collect(),
        )
    }

    /// Returns the code that `explain` documents.
    pub fn code(&self) -> Code {
        match self {
            AclFault::UnknownPrincipal(_)
            | AclFault::OutOfScope(_)
            | AclFault::Widens(..)
            | AclFault::Reused(_) => Code::ACL_RULE,
            AclFault::LocksOut(..)
            | AclFault::NotAdmin(_)
            | AclFault::DropsIdentities(_)
            | AclFault::Masked(..)
            | AclFault::Forgotten(_) => Code::ACL_LOCKOUT,
            AclFault::Unsaved { .. } => Code::NO_BACKUP,
            AclFault::Exposes(..)
            | AclFault::ExposesSecret(_)
            | AclFault::ExceedsRule(..)
            | AclFault::Replaceable(_)
            | AclFault::CannotClose(_)
            | AclFault::NotClosed(_) => Code::WORLD_READABLE,
        }
    }

    /// Returns the way to lift the refusal.
    pub fn lift(&self) -> LiftBlocker {
        match self {
            AclFault::UnknownPrincipal(_) => LiftBlocker::Principal,
            AclFault::OutOfScope(_) | AclFault::Widens(..) => LiftBlocker::AclScope,
            AclFault::Masked(..) => LiftBlocker::MaskedAcl,
            AclFault::Forgotten(_) => LiftBlocker::ForgottenAcl,
            AclFault::Reused(path) => LiftBlocker::ReusedPath(path.clone()),
            AclFault::Unsaved { .. } => LiftBlocker::AclStore,
            AclFault::LocksOut(..) => LiftBlocker::Lockout,
            AclFault::NotAdmin(_) => LiftBlocker::Admin,
            AclFault::DropsIdentities(_) => LiftBlocker::Identities,
            AclFault::Exposes(_, with) => LiftBlocker::WorldReadable(with.clone()),
            AclFault::ExposesSecret(_) => LiftBlocker::OpenAcl,
            AclFault::ExceedsRule(..) => LiftBlocker::WiderAcl,
            AclFault::Replaceable(_) => LiftBlocker::Replaceable,
            AclFault::CannotClose(_) => LiftBlocker::ImportIdentity,
            AclFault::NotClosed(_) => LiftBlocker::ImportTarget,
        }
    }
}
