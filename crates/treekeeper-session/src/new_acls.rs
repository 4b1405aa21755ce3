//! Determines the ACLs of new znodes by reading the ACLs of their parents.

use std::collections::HashMap;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use treekeeper_model::ZnodePath;
use treekeeper_model::acl::{Acl, AclEntry, Identity};
use treekeeper_model::backup::is_backup;
use treekeeper_plan::acls::FoundAcl;
use treekeeper_plan::{Change, Plan};
use treekeeper_sync::operation::{Commitment, Op, Restricted};
use treekeeper_zookeeper::{Error, ErrorCode};

use super::acl::{NewAcl, NewAcls, readable, wire_acl};
use super::{Session, ZkError};

/// ACL reads in flight at once.
const IN_FLIGHT_MAX: usize = 1_024;

/// Returns the znodes that a plan creates.
fn created(plan: &Plan) -> impl Iterator<Item = &ZnodePath> {
    plan.parts().0.iter().map(Change::path)
}

/// Returns the znodes that a plan would create with a restricted ACL, grouped by ACL.
///
/// # Errors
/// An ACL that may not be read, a lost session, the request deadline.
pub async fn restricted(session: &Session, plan: &Plan) -> Result<Vec<Restricted>, ZkError> {
    if created(plan).next().is_none() {
        return Ok(Vec::new());
    }
    Ok(session.acls_of(plan).await?.restricted_of(plan))
}

/// Returns the restricted ACLs that a new child of each of `parents` would get.
///
/// # Errors
/// See [`restricted`].
pub async fn restricted_in(session: &Session, parents: &[ZnodePath]) -> Result<Vec<Restricted>, ZkError> {
    let read = || session.new_acls(parents);
    let acls = session.repeat(READING, NEW, read).await?;
    let new: Vec<ZnodePath> = parents.iter().map(|parent| parent.join("new")).collect();
    Ok(acls.restricted(new.iter()))
}

/// The action that an error names when the ACLs can't be read.
const READING: &str = "reading the ACLs above";
const NEW: &str = "new znodes";

impl Session {
    /// Returns the ACLs for the znodes that a plan creates.
    pub(super) async fn acls_of(&self, plan: &Plan) -> Result<NewAcls, ZkError> {
        let parents = || plan.parents.iter().map(|(path, _)| path);
        self.repeat(READING, NEW, || self.new_acls(parents())).await
    }

    /// Returns the ACL to send for a rule.
    ///
    /// The server fills in our own digest: a server that hashes with another algorithm would otherwise lock us out.
    pub(super) fn ruled_acl(&self, acl: &Acl) -> Acl {
        let own = self
            .own_identity
            .as_ref()
            .filter(|own| own.scheme == "digest" && !self.has_certificate);
        let entry = |(identity, permissions): (Identity, i32)| {
            let identity = if own == Some(&identity) {
                Identity::creator()
            } else {
                identity
            };
            AclEntry::new(identity, permissions)
        };
        Acl(acl.grants().map(entry).collect())
    }

    /// Returns the ACLs for the znodes that a commitment creates. An existing znode that it restores first gets its
    /// saved ACL if its current ACL allows more, so that the old data reach no new readers.
    pub(super) async fn acls_for(&self, commitment: &Commitment) -> Result<NewAcls, ZkError> {
        let acls = self.acls_of(commitment.plan()).await?;

        // Read the ACLs that our own new znodes inherit, and the ACL that limits the copies in a backup.
        let ops = commitment
            .transactions()
            .iter()
            .flat_map(|transaction| transaction.head.iter().chain(&transaction.tail));
        // `parts` returns the plan's creates (0), sets (1) and deletes (2).
        let planned = commitment.plan().parts().0.iter().map(Change::path);
        let created = ops
            .clone()
            .filter(|op| matches!(op, Op::Create(..)))
            .map(Op::path)
            .chain(planned);
        let has_copies = commitment.acls().keys().any(is_backup);
        let own = async || {
            let mut acls = acls.clone();
            let store = async {
                if has_copies {
                    self.store_acl().await
                } else {
                    Ok(Acl::default())
                }
            };
            let ((), store) = tokio::try_join!(self.inherit(&mut acls, created.clone()), store)?;
            Ok((acls, store))
        };
        let (mut acls, store) = self.repeat(READING, NEW, own).await?;

        // Later entries replace earlier ones: the plan's ACLs, then saved ACLs, then those of backup parts.
        for (path, acl) in &commitment.plan().acls.created {
            acls.given.insert(path.as_str().to_owned(), self.ruled_acl(acl));
        }
        for (path, saved) in commitment.acls() {
            let acl = saved.restorable(self.is_authenticated);
            acls.given.insert(path.as_str().to_owned(), acl);
        }
        for op in ops {
            if let (Op::Create(path, data), Some(limit)) = (op, commitment.acls().get(op.path())) {
                acls.given
                    .insert(path.as_str().to_owned(), self.copy_acl(data, limit, &store));
            }
        }

        // Restrict existing znodes before the restored data is written to them.
        let mut restrictions = Vec::new();
        for path in commitment.plan().parts().1.iter().map(Change::path) {
            restrictions.extend(
                commitment
                    .acls()
                    .get(path)
                    .map(|saved| self.restrict(path, saved)),
            );
        }
        let restricting = stream::iter(restrictions).buffer_unordered(IN_FLIGHT_MAX);
        restricting.try_collect::<()>().await?;
        Ok(acls)
    }

    /// Gives a znode its saved ACL, if its current one allows more.
    async fn restrict(&self, path: &ZnodePath, saved: &Acl) -> Result<(), ZkError> {
        if let Some((live, _)) = self.acl_of(path).await?
            && !live.is_within(saved)
        {
            let acl = wire_acl(&saved.restorable(self.is_authenticated).with_admins_of(&live));
            let set = || self.client.set_acl(path.as_str(), &acl, -1);
            self.repeat("setting the saved ACL of", path.as_str(), set)
                .await?;
        }
        Ok(())
    }

    /// Returns the ACLs for treekeeper's own new znodes, and for new children of `/` and of these existing znodes.
    pub(super) async fn new_acls<'a>(
        &self,
        parents: impl IntoIterator<Item = &'a ZnodePath>,
    ) -> Result<NewAcls, Error> {
        let hosts = self.hosts.path.clone().unwrap_or_default();
        // The three ACLs are for treekeeper's own znodes, the hosts' znodes, and all other znodes.
        let of_all = |own: Acl, of_hosts: Acl, others: Acl| NewAcls {
            own,
            of_hosts,
            hosts: hosts.clone(),
            others: Some(others),
            found: HashMap::new(),
            given: HashMap::new(),
        };
        if let NewAcl::Open = self.new_acl {
            let open = Acl::open();
            return Ok(of_all(open.clone(), open.clone(), open));
        }

        let root = &self.root_acl().await?;
        // A masked digest would match nobody. The planner has refused or completed those of managed znodes.
        let (visible, _) = root.unmasked(self.own_identity.as_slice());
        let visible = if root.is_masked() { &visible } else { root };
        // We must be able to write the znodes that we create, regardless of who may write in `/`.
        let shared = if self.is_authenticated && !root.is_open() {
            Acl([visible.0.clone(), Acl::creator().0].concat())
        } else {
            visible.clone()
        };
        if let NewAcl::Given(given) = &self.new_acl {
            // Our own znodes stay readable for every identity that can read `/`.
            return Ok(of_all(readable(given, visible), shared, given.clone()));
        }

        // No ACL is configured, so each new znode inherits its parent's.
        let read = parents.into_iter().map(|path| self.live_acl(path));
        let mut found: HashMap<String, Acl> = stream::iter(read)
            .buffered(IN_FLIGHT_MAX)
            .try_filter_map(async |found| Ok(found))
            .try_collect()
            .await?;
        let all_match_root = found.values().all(|acls| acls == root);
        // The empty path stands for `/`.
        found.insert(String::new(), root.clone());
        Ok(NewAcls {
            own: shared.clone(),
            of_hosts: shared,
            hosts: hosts.clone(),
            others: all_match_root.then(|| root.clone()),
            found,
            given: HashMap::new(),
        })
    }

    /// Returns the ACL of a znode; `None` if it is gone, which the transaction will detect.
    async fn live_acl(&self, path: &ZnodePath) -> Result<Option<(String, Acl)>, Error> {
        if let Some(acl) = self.early_acls.take_parent(path).and_then(FoundAcl::into_acl) {
            return Ok(Some((path.as_str().to_owned(), acl)));
        }
        match self.get_acl(path.as_str()).await {
            Ok((acls, _)) => Ok(Some((path.as_str().to_owned(), acls))),
            Err(Error::Server(ErrorCode::NoNode)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the ACL of `/`. It is read once, unless it is masked: an operator may then be granting us ADMIN.
    pub(super) async fn root_acl(&self) -> Result<Acl, Error> {
        let acl = self.root_acl.get_or_try_init(|| self.read_root_acl()).await?;
        if acl.is_masked() {
            return self.read_root_acl().await;
        }
        Ok(acl.clone())
    }

    async fn read_root_acl(&self) -> Result<Acl, Error> {
        match self.get_acl("/").await {
            Ok((acls, _)) => Ok(acls),
            // The readers of `/` are unknown, so only we may read new znodes.
            Err(Error::Server(ErrorCode::NoAuth)) if self.is_authenticated => Ok(Acl::creator()),
            Err(Error::Server(ErrorCode::NoAuth)) => Ok(Acl::open()),
            Err(error) => Err(error),
        }
    }
}
