//! The ACLs of new znodes below `/treekeeper`, the hosts' znode and the locks.
//!
//! They are read for each creation, at most a moment before it: a running agent or daemon must follow `acl harden` at once.

use std::collections::BTreeSet;
use std::sync::Once;
use std::time::Instant;

use futures_util::future::{join, join_all, try_join_all};
use treekeeper_model::acl::{ALL, Acl, CREATE, Identity};
use treekeeper_model::audit::AUDIT_PATH;
use treekeeper_model::backup::{BACKUPS_PATH, DataPart, is_backup, part_acl};
use treekeeper_model::cluster::OWN_PATH;
use treekeeper_model::hardening::{
    AGENT_DIRECTORIES, HardeningArea, Inheritance, PRINCIPALS_PATH, sibling_model,
};
use treekeeper_model::lock_queue::{AGENT_LOCKS, ROLE_LOCKS};
use treekeeper_model::{ZnodePath, printable};
use treekeeper_plan::acls::FoundAcl;
use treekeeper_process::progress::NOTE;
use treekeeper_sync::exchange::{Client, Kind, Mode};
use treekeeper_zookeeper::Error;

use super::acl::NewAcls;
use super::{Session, ZkError};

impl Session {
    /// Reads the ACLs that the next new children of `parents` depend on. Errors are ignored, because they recur then.
    pub async fn prefetch_acls(&self, parents: &[&'static str]) {
        let requested = Instant::now();
        let reads = parents.iter().map(|&parent| async move {
            if let Ok(acl) = self.found_acl(parent).await {
                self.early_acls.insert(parent, requested, acl);
            }
        });
        let all = join(self.new_acls([]), join_all(reads));
        let _ = tokio::time::timeout(self.request_timeout, all).await;
    }

    /// Returns the ACL that a new znode of ours inherits; `None` if its parent is open.
    pub(super) async fn inherited_acl(&self, path: &ZnodePath) -> Result<Option<Acl>, Error> {
        let hosts = self.hosts.path.clone().unwrap_or_default();
        // The cluster may name another hosts' znode than the configuration.
        let area = HardeningArea::of(path, hosts.path()).unwrap_or(HardeningArea::Hosts);
        let Some(model) = self
            .model_acl(path, area)
            .await?
            .filter(|acl| acl.anonymous_permissions() != ALL)
        else {
            return Ok(None);
        };

        // ZooKeeper hides the digests in an ACL from clients without ADMIN. They are looked up in the ACL of
        // the principals' znode, where agents have that permission.
        let (principals, session) =
            tokio::join!(self.visible_acl(PRINCIPALS_PATH), self.request_identities());
        let principals = principals?.flatten();
        let inheritance = Inheritance {
            path,
            area,
            principals: principals.as_ref(),
            session: session.as_deref(),
        };
        let (acl, is_widened) = inheritance.acl(&model);

        if is_widened {
            static WARNED: Once = Once::new();
            WARNED.call_once(|| {
                tracing::warn!(
                    target: NOTE,
                    "{} has a more permissive ACL than its parent, because ZooKeeper hides the parent's \
                     digests from this client; `acl harden` corrects the ACL",
                    printable(path.as_str())
                );
            });
        }
        Ok(Some(self.ruled_acl(&acl)))
    }

    /// Returns the ACL of the znode that a new znode inherits from; `None` if that is `/` or cannot be read.
    async fn model_acl(&self, path: &ZnodePath, area: HardeningArea) -> Result<Option<Acl>, Error> {
        // The parent may be created in the same transaction.
        for at in path.and_ancestors() {
            // In a hardened cluster, which the principals' znode marks, top-level znodes and the state copy
            // the ACL of a designated znode.
            if let Some(sibling) = sibling_model(&at, area) {
                let (marker, sibling) =
                    tokio::try_join!(self.visible_acl(PRINCIPALS_PATH), self.visible_acl(sibling))?;
                if let (Some(_), Some(acl)) = (marker, sibling) {
                    return Ok(acl);
                }
            }

            if at.as_str() == AGENT_LOCKS {
                // Where agents may create znodes in `/treekeeper`, its ACL names all of them.
                let own = self.visible_acl(OWN_PATH).await?.flatten();
                let session = self.request_identities().await.unwrap_or_default();
                return Ok(own.filter(|acl| acl.granted_to(&session) & CREATE != 0));
            }

            let Some(parent) = at.parent().filter(|parent| !parent.is_root()) else {
                break;
            };
            if let Some(acl) = self.visible_acl(parent.as_str()).await? {
                return Ok(acl);
            }
        }
        Ok(None)
    }

    /// Returns `None` if a znode is absent, and `Some(None)` if its ACL may not be read.
    async fn visible_acl(&self, path: &str) -> Result<Option<Option<Acl>>, Error> {
        let found = match self.early_acls.take(path) {
            Some(found) => found,
            None => self.found_acl(path).await?,
        };
        Ok((found != FoundAcl::Absent).then(|| found.into_acl()))
    }

    /// Adds the inherited ACLs for the new znodes that are treekeeper's own.
    pub(super) async fn inherit<'a>(
        &self,
        acls: &mut NewAcls,
        created: impl Iterator<Item = &'a ZnodePath>,
    ) -> Result<(), Error> {
        // The directories of role locks come from tree files, so they count as ours only in a hardened
        // cluster, which the principals' znode marks.
        let roles = ZnodePath::fixed(ROLE_LOCKS);
        let mut created: BTreeSet<&ZnodePath> = created
            .filter(|path| acls.is_own(path) || path.is_within(&roles))
            .collect();
        if created.iter().any(|path| !acls.is_own(path)) && self.visible_acl(PRINCIPALS_PATH).await?.is_none()
        {
            created.retain(|path| acls.is_own(path));
        }

        // The many parts of a backup have one parent, so one lookup serves them all.
        let (parts, others): (Vec<_>, Vec<_>) = created.into_iter().partition(|path| is_backup(path));
        let mut groups: Vec<_> = others.chunks(1).collect();
        if !parts.is_empty() {
            groups.push(&parts[..]);
        }
        let read = groups
            .into_iter()
            .map(async |group| Ok::<_, Error>((group, self.inherited_acl(group[0]).await?)));
        for (group, inherited) in try_join_all(read).await? {
            let entry = |path: &&ZnodePath| Some((path.as_str().to_owned(), inherited.clone()?));
            acls.given.extend(group.iter().filter_map(entry));
        }
        Ok(())
    }

    /// Returns the ACL that limits the copies in backups: the permissions that both `/treekeeper` and the store grant.
    pub(super) async fn store_acl(&self) -> Result<Acl, Error> {
        let (own, store) = tokio::try_join!(self.visible_acl(OWN_PATH), self.visible_acl(BACKUPS_PATH))?;
        let both = [own, store].into_iter().flatten().map(Option::unwrap_or_default);
        Ok(both.fold(Acl::open(), |shared, acl| shared.intersect(&acl)))
    }

    /// Returns the ACL of a data part of a backup, which this session can always read.
    pub(super) fn copy_acl(&self, data: &[u8], limit: &Acl, store: &Acl) -> Acl {
        let acl = part_acl(limit, store);
        match (self.is_authenticated, acl.anonymous_permissions()) {
            (true, ALL) => acl,
            (true, _) => self.ruled_acl(&Acl::of_grants(acl.grants().chain([(Identity::creator(), ALL)]))),
            (false, _) if !acl.0.is_empty() => acl,
            // A session without credentials has read the original as anyone, or by its address.
            (false, _) => {
                let (original, _) = DataPart::parse(data)
                    .and_then(|it| it.acl)
                    .unwrap_or_default()
                    .unmasked(&[]);
                let shared = part_acl(&original, store);
                if shared.0.is_empty() { original } else { shared }
            }
        }
    }

    /// Creates the missing directories in which agents create znodes. An agent cannot give them the ACL of
    /// `/treekeeper` if that has digests, which ZooKeeper hides from it.
    ///
    /// # Errors
    /// NoAuth, a lost session.
    pub async fn create_agent_directories(&self) -> Result<(), ZkError> {
        if !self.is_authenticated {
            return Ok(());
        }
        let present = self.children(OWN_PATH).await?;
        let is_missing = |path: &&str| {
            !present.is_empty() && !present.iter().any(|name| path.rsplit('/').next() == Some(name))
        };
        for path in AGENT_DIRECTORIES.into_iter().filter(is_missing) {
            let kind = if path == AUDIT_PATH { Kind::Own } else { Kind::Open };
            self.create(path, b"{}", kind(Mode::Persistent)).await?;
        }
        Ok(())
    }
}
