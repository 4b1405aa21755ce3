//! The ACL diff: compares desired ACLs with live ACLs, and finds the reasons to refuse a plan.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::acl::{ADMIN, ALL, Acl, CREATE, DELETE, Identity, READ, WRITE};
use treekeeper_model::deleted_acls::DeletedAcl;
use treekeeper_model::{DesiredTree, NAMED_MAX, Plaintext, SecretPaths, ZnodePath, listed, printable};
use treekeeper_secrets::{Neighbors, SecretNames, has_secrets};

use super::{AclChange, AclFault, AclPlan, FoundAcl, LiveAcl, Target};
use crate::{Change, DriftFingerprint, Plan};

/// The ACL differences that a plan applies, besides those of the znodes whose data it changes.
#[derive(Clone, Copy)]
pub enum AclSelection<'a> {
    /// No differences, not even for znodes whose data change.
    Nothing,
    /// All differences outside these subtrees.
    Except(&'a [ZnodePath]),
    Only(&'a BTreeSet<DriftFingerprint>),
}

/// The inputs for checking the ACLs of a plan.
pub struct AclCheck<'a> {
    pub plan: &'a Plan,
    /// The desired tree; `None` for an edit.
    pub desired: Option<&'a DesiredTree>,
    /// The znodes that rules match, sorted by path.
    pub targets: &'a [Target],
    /// The ACL of each target, in the same order.
    pub found: &'a [FoundAcl],
    /// The ACLs of [`AclCheck::uncached_paths`].
    pub others: &'a BTreeMap<ZnodePath, FoundAcl>,
    /// `auth.acl`; `None` if new znodes inherit their parent's ACL.
    pub default: Option<&'a Acl>,
    /// The identities of this session.
    pub session: &'a [Identity],
    /// The identities that `self` stands for.
    pub own: &'a [Identity],
    pub selection: AclSelection<'a>,
    pub secret: &'a SecretPaths,
    /// The names that look secret, besides the built-in ones.
    pub secret_names: &'a SecretNames,
    pub creation: Creation<'a>,
}

/// The inputs that only the ACLs of new znodes depend on.
pub struct Creation<'a> {
    /// The ACLs of deleted znodes.
    pub remembered: &'a BTreeMap<ZnodePath, DeletedAcl>,
    /// Those among them that now get other data than git last had there.
    pub reused: &'a BTreeSet<ZnodePath>,
    /// Whether the plan is of a commit that could still get a rule, unlike an edit or a repair.
    pub can_add_rule: bool,
    /// The znodes that get their ACLs from the backup that is being restored.
    pub restored: &'a BTreeSet<&'a ZnodePath>,
    /// The identities whose digests can replace masked ones.
    pub known: &'a [Identity],
    /// The identities that stand for this session in an ACL; none if it is anonymous.
    pub ours: &'a [Identity],
    /// Whether this is a rollback or a restore, which an incomplete ACL must not refuse.
    pub is_recovery: bool,
    /// Whether this is a rollback to a commit that was deployed, whose rules a sync has accepted.
    pub was_deployed: bool,
    /// Whether the plan is only shown, maybe to a client that is no syncer.
    pub is_preview: bool,
}

/// The result of an [`AclCheck`].
#[derive(Default)]
pub struct AclVerdict {
    pub acls: AclPlan,
    /// The reasons to refuse the plan.
    pub faults: Vec<AclFault>,
    /// Whether a new znode gets the ACL of a rule.
    pub applies_rule: bool,
    /// The new znodes whose ACLs have our identity in place of entries that cannot be written.
    pub substituted: Vec<ZnodePath>,
    /// The znodes that must not be created, because no usable ACL is known for them or for an ancestor.
    pub skipped: BTreeSet<ZnodePath>,
    /// The new znodes of a preview whose remembered ACLs this client may not read.
    pub unread: Vec<ZnodePath>,
    /// The znodes whose ACLs a recovery leaves as they are, since it may not change them.
    pub unchanged: Vec<ZnodePath>,
    /// The znodes that a recovery must not write, because their ACLs would expose decrypted data.
    pub exposing: BTreeSet<ZnodePath>,
}

impl AclVerdict {
    /// Returns the warnings about new znodes that do not get the ACL that they should have.
    pub fn warnings(&self) -> Vec<String> {
        let named = |paths: &[ZnodePath]| printable(&listed(paths, NAMED_MAX)).into_owned();
        let mut warnings = Vec::new();
        if !self.substituted.is_empty() {
            warnings.push(format!(
                "the ACL of {} has treekeeper's identity in place of entries that treekeeper cannot write; \
                 add \
                 those entries again with `setAcl`",
                named(&self.substituted)
            ));
        }
        if !self.skipped.is_empty() {
            warnings.push(format!(
                "skipping {}: the ACL has entries that treekeeper cannot write, and treekeeper has no \
                 identity to \
                 put in their place; create the znode by hand with its ACL",
                named(&Vec::from_iter(self.skipped.iter().cloned()))
            ));
        }
        if !self.unchanged.is_empty() {
            warnings.push(format!(
                "the ACL of {} differs from its rule and is not changed",
                named(&self.unchanged)
            ));
        }
        if !self.exposing.is_empty() {
            warnings.push(format!(
                "skipping {}: the ACL would expose decrypted data; restrict it, then repair the drift",
                named(&Vec::from_iter(self.exposing.iter().cloned()))
            ));
        }
        if !self.unread.is_empty() {
            warnings.push(format!(
                "the ACL that {} had before its deletion cannot be read with this identity",
                named(&self.unread)
            ));
        }
        warnings
    }
}

impl AclCheck<'_> {
    /// Returns the znodes whose ACLs are never taken from the cache: znodes that hold decrypted data, get new data, or
    /// get new children.
    pub fn uncached_paths(
        plan: &Plan,
        desired: Option<&DesiredTree>,
        targets: &[Target],
    ) -> BTreeSet<ZnodePath> {
        let (creates, sets, _) = plan.parts();
        let is_target = |path: &&ZnodePath| targets.binary_search_by(|it| it.path.cmp(path)).is_ok();
        let written = sets.iter().map(Change::path).filter(is_target);
        let encrypted = desired.into_iter().flat_map(|it| it.encrypted.keys());
        let parents = plan.parents.iter().map(|(path, _)| path);
        let root = (!creates.is_empty()).then(ZnodePath::root);
        written
            .chain(encrypted)
            .chain(parents)
            .cloned()
            .chain(root)
            .collect()
    }

    /// Returns the plan's ACL changes, and the reasons to refuse it.
    pub fn judge(&self) -> AclVerdict {
        let mut verdict = AclVerdict::default();
        let (creates, sets, deletes) = self.plan.parts();
        let paths =
            |changes: &'_ [Change]| changes.iter().map(Change::path).cloned().collect::<BTreeSet<_>>();
        let written = paths(sets);
        let deleted = paths(deletes);
        let parents = creates.iter().chain(deletes).filter_map(|it| it.path().parent());
        let parents: BTreeSet<ZnodePath> = parents.collect();

        // Existing znodes: a difference from the rule is corrected if it is selected, and otherwise reported.
        for (target, found) in self.targets.iter().zip(self.found) {
            let FoundAcl::Present(old) = found else { continue };
            if old.acl.satisfies(&target.acl) || deleted.contains(&target.path) {
                continue;
            }

            let is_written = written.contains(&target.path);
            let mut change = AclChange {
                path: target.path.clone(),
                old: old.clone(),
                new: Arc::clone(&target.acl),
                interim: None,
            };
            if !self.selects(&change, is_written) {
                verdict.acls.reported.push(change);
                continue;
            }

            let faults = self.faults_of_change(target, &change, is_written, &parents);
            let is_rollback = self.creation.is_recovery && self.desired.is_some();
            if is_rollback && (!faults.is_empty() || !target.acl.is_complete()) {
                verdict.unchanged.push(target.path.clone());
                verdict.acls.reported.push(change);
                continue;
            }
            verdict.faults.extend(faults);
            if target.acl.undefined().is_some() {
                verdict.acls.reported.push(change);
                continue;
            }

            // While the data are written, others have only the access that both ACLs grant.
            change.interim = is_written.then(|| self.interim(old, &target.acl));
            verdict.acls.changes.push(change);
        }

        self.judge_creates(&parents, &mut verdict);
        self.judge_secrets(&written, &mut verdict);
        verdict
    }

    /// Returns the reasons not to give an existing znode the ACL of its rule.
    fn faults_of_change(
        &self,
        target: &Target,
        change: &AclChange,
        is_written: bool,
        parents: &BTreeSet<ZnodePath>,
    ) -> Vec<AclFault> {
        if let Some(principal) = target.acl.undefined() {
            return vec![AclFault::UnknownPrincipal(principal.to_owned())];
        }

        // An ACL must not lock us out, or grant anonymous clients more outside the ACL scope.
        let of_rule = self
            .lockout(target, parents)
            .or_else(|| Self::widening(target, &change.old.acl));
        of_rule
            .into_iter()
            .chain(self.refusal_of_change(change, is_written))
            .collect()
    }

    /// Checks that decrypted data are not world-readable, and not written under an ACL that is wider than its rule.
    fn judge_secrets(&self, written: &BTreeSet<ZnodePath>, verdict: &mut AclVerdict) {
        let AclVerdict {
            acls,
            faults,
            exposing,
            ..
        } = verdict;

        if self.creation.is_recovery {
            let exposes = |path: &&ZnodePath| {
                self.exposure_at(path, acls).is_some() || self.excess(path, acls).is_some()
            };
            exposing.extend(written.iter().filter(exposes).cloned());

            // No rule may open a znode that keeps its decrypted data.
            acls.changes
                .retain(|change| self.exposure(&change.path, &change.new).is_none());
            return;
        }

        let encrypted = self.desired.into_iter().flat_map(|it| it.encrypted.keys());
        faults.extend(encrypted.filter_map(|path| self.exposure_at(path, acls)));
        faults.extend(written.iter().filter_map(|path| self.excess(path, acls)));
        faults.extend(
            self.plan
                .parts()
                .1
                .iter()
                .filter_map(|change| self.exposed_secret(change, acls)),
        );
    }

    /// Returns the refusal to write decrypted data to a znode that another client could replace, and that cannot get a
    /// child which prevents that. The ACLs of the znode and of its parent must be among `others`.
    ///
    /// A sync learns this from the server when it creates that child; this function predicts it for a preview.
    pub fn unguardable(&self, path: &ZnodePath, acls: &AclPlan) -> Option<AclFault> {
        let while_written = |path: &ZnodePath| match (acls.change_at(path), self.others.get(path)?) {
            (Some(change), _) => Some(change.interim.as_ref().unwrap_or(&change.new)),
            (None, FoundAcl::Present(live)) => Some(&live.acl),
            (None, FoundAcl::Hidden | FoundAcl::Absent) => None,
        };
        let acl = while_written(path)?;
        let parent = while_written(&path.parent()?).map_or_else(Acl::open, |parent| Acl::clone(parent));
        if !acl.is_replaceable_below(&parent) {
            return None;
        }

        // A session that may not write stands in for a syncer, whose identity is unknown.
        let ours = acl.possibly_granted_to(self.session);
        let syncers = if ours & WRITE == 0 {
            acl.grants().fold(0, |all, (_, permissions)| all | permissions)
        } else {
            ours
        };
        let needed = CREATE | DELETE;
        let can_guard = syncers & needed == needed && acl.anonymous_permissions() & needed == 0;
        (!can_guard).then(|| AclFault::Replaceable(path.clone()))
    }

    pub(super) fn target(&self, path: &ZnodePath) -> Option<&Target> {
        let place = self.targets.binary_search_by(|it| it.path.cmp(path));
        place.ok().map(|place| &self.targets[place])
    }

    fn selects(&self, change: &AclChange, is_written: bool) -> bool {
        match self.selection {
            AclSelection::Nothing => false,
            _ if is_written => true,
            AclSelection::Except(held) => !held.iter().any(|held| change.path.is_within(held)),
            AclSelection::Only(marks) => marks.contains(&change.mark()),
        }
    }

    /// Returns the refusal of a rule's ACL that lacks a permission which we need.
    pub(super) fn lockout(&self, target: &Target, parents: &BTreeSet<ZnodePath>) -> Option<AclFault> {
        let path = &target.path;
        let defined = self
            .desired
            .and_then(|it| Some(it.tree.children(it.tree.find(path)?)));
        let mut needed = match defined {
            _ if parents.contains(path) || path.is_reserved() => ALL,
            Some(children) if !children.is_empty() => READ | WRITE | CREATE | DELETE | ADMIN,
            Some(_) => READ | WRITE | ADMIN,
            None => READ | ADMIN,
        };
        // Only `enforce` changes an ACL later.
        if matches!(self.selection, AclSelection::Nothing) {
            needed &= !ADMIN;
        }

        let lacking = needed & !target.acl.granted_to(self.session);
        (lacking != 0).then(|| AclFault::LocksOut(path.clone(), lacking))
    }

    /// Returns the refusal of a rule's ACL that gives anyone more than `before` does, outside the scope.
    pub(super) fn widening(target: &Target, before: &Acl) -> Option<AclFault> {
        let added = target.acl.anonymous_permissions() & !before.anonymous_permissions();
        (added != 0 && !target.is_in_scope).then(|| AclFault::Widens(target.path.clone(), added))
    }

    fn refusal_of_change(&self, change: &AclChange, is_written: bool) -> Option<AclFault> {
        let path = &change.path;
        let old = &change.old.acl;
        // ZooKeeper masks digests only for a client without ADMIN, whatever an entry with our user name grants.
        if old.is_masked() || old.granted_to(self.session) & ADMIN == 0 {
            return Some(AclFault::NotAdmin(path.clone()));
        }
        // Decrypted data outlive their file in an orphan.
        let is_replaced = is_written || self.desired.is_some_and(|it| it.root_of(path).is_some());
        let opens = change.new.anonymous_permissions() & !old.anonymous_permissions() & READ != 0;
        (opens && !is_replaced && self.secret.has(path)).then(|| AclFault::Exposes(path.clone(), None))
    }

    /// Returns the interim ACL: treekeeper has full access, and others have only the access that both `old` and `new`
    /// grant.
    fn interim(&self, old: &LiveAcl, new: &Acl) -> Arc<Acl> {
        let ours = new.grants().map(|(identity, _)| identity).filter(|identity| {
            let alone = Acl::of_grants([(identity.clone(), ALL)]);
            let is_us = self.own.contains(identity) || alone.granted_to(self.session) == ALL;
            is_us && alone.anonymous_permissions() == 0
        });
        let ours = ours
            .chain(self.own.iter().cloned())
            .map(|identity| (identity, ALL));
        Arc::new(Acl::of_grants(old.acl.intersect(new).grants().chain(ours)))
    }

    /// Returns the refusal of decrypted data under this ACL.
    pub(super) fn exposure(&self, path: &ZnodePath, acl: &Acl) -> Option<AclFault> {
        let encrypted = self.desired?.encrypted.get(path)?;
        let is_private = Plaintext::Present {
            allows_world_readable: false,
        };
        let is_exposed = encrypted.plaintext == is_private && acl.anonymous_permissions() & READ != 0;
        is_exposed.then(|| AclFault::Exposes(path.clone(), Some(encrypted.with.clone())))
    }

    /// Returns the refusal to write decrypted data to a znode that keeps an ACL which grants more than its rule.
    fn excess(&self, path: &ZnodePath, acls: &AclPlan) -> Option<AclFault> {
        let is_private = Plaintext::Present {
            allows_world_readable: false,
        };
        let rule = &self.target(path)?.acl;
        if self.desired?.encrypted.get(path)?.plaintext != is_private || acls.change_at(path).is_some() {
            return None;
        }
        let excess = match self.others.get(path)? {
            // This case is refused as an exposure.
            FoundAcl::Present(live) if live.acl.anonymous_permissions() & READ != 0 => return None,
            FoundAcl::Present(live) if live.acl.is_within(rule) => return None,
            FoundAcl::Present(live) => match rule.undefined() {
                None => live.acl.beyond(rule).labels(),
                Some(_) if self.creation.is_recovery && live.acl.satisfies(rule) => return None,
                Some(principal) => {
                    return Some(AclFault::UnknownPrincipal(principal.to_owned()));
                }
            },
            FoundAcl::Hidden | FoundAcl::Absent => Vec::new(),
        };
        Some(AclFault::ExceedsRule(path.clone(), excess))
    }

    /// Returns the refusal to write a value that looks secret to a znode that anyone can read against its rule.
    fn exposed_secret(&self, change: &Change, acls: &AclPlan) -> Option<AclFault> {
        let path = change.path();
        let desired = self.desired?;
        let rule = &self.target(path)?.acl;
        let FoundAcl::Present(live) = self.others.get(path)? else {
            return None;
        };
        let is_public = |acl: &Acl| acl.anonymous_permissions() & READ != 0;
        let stays_public = is_public(&live.acl) && !is_public(rule) && acls.change_at(path).is_none();
        // Decrypted data have a refusal and an exemption of their own.
        if !stays_public || desired.encrypted.contains_key(path) {
            return None;
        }

        let data = change.data()?;
        let neighbors = Neighbors::of(path, |other| desired.data_at(other).map(|data| &data[..]));
        let is_secret =
            has_secrets(path, data, self.secret_names) || neighbors.make_secret(&[data], self.secret_names);
        is_secret.then(|| AclFault::ExposesSecret(path.clone()))
    }

    /// Returns the refusal for an existing znode, by its rule and by the ACL that it keeps.
    fn exposure_at(&self, path: &ZnodePath, acls: &AclPlan) -> Option<AclFault> {
        let FoundAcl::Present(live) = self.others.get(path)? else {
            return None;
        };
        let kept = acls.change_at(path).is_none().then_some(&live.acl);
        let mut all = self
            .target(path)
            .map(|target| &target.acl)
            .into_iter()
            .chain(kept);
        all.find_map(|acl| self.exposure(path, acl))
    }
}
