//! The ACL diff: compares desired ACLs with live ACLs, and finds the reasons to refuse a plan.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::acl::{ADMIN, ALL, Acl, CREATE, DELETE, Identity, READ, WRITE};
use treekeeper_model::{DesiredTree, Plaintext, SecretPaths, ZnodePath};

use super::{AclChange, AclFault, AclPlan, FoundAcl, LiveAcl, Target};
use crate::plan::{Change, DriftFingerprint, Plan};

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
    /// The desired tree; `None` for a restore.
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
    pub fn judge(&self) -> (AclPlan, Vec<AclFault>) {
        let mut acls = AclPlan::default();
        let mut faults = Vec::new();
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
            if old.acl.is_same_as(&target.acl) || deleted.contains(&target.path) {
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
                acls.reported.push(change);
                continue;
            }
            // An ACL must not lock us out, or grant anonymous clients more outside the ACL scope.
            faults.extend(self.refusal(target, &old.acl, &parents));
            faults.extend(self.refusal_of_change(&change, is_written));
            // While the data are written, others have only the access that both ACLs grant.
            change.interim = is_written.then(|| self.interim(old, &target.acl));
            acls.changes.push(change);
        }

        // New znodes: parents come first, so a child can inherit the ACL that was just chosen.
        let creates: &[Change] = if self.desired.is_some() { creates } else { &[] };
        let mut usual = BTreeMap::new();
        for path in creates.iter().map(Change::path) {
            let without_rules = self.without_rules(path, &mut usual);
            let acl = match self.target(path) {
                Some(target) => {
                    faults.extend(self.refusal(target, &without_rules, &parents));
                    Some(Arc::clone(&target.acl))
                }
                None => self.inherited(path, &acls),
            };

            // Write exactly the ACL that was checked, even if the parent's ACL changes meanwhile.
            let is_pinned = self.default.is_none() && self.secret.has(path) && !without_rules.0.is_empty();
            let acl = match acl {
                None if is_pinned => Some(Arc::clone(&without_rules)),
                acl => acl,
            };
            faults.extend(self.exposure(path, acl.as_ref().unwrap_or(&without_rules)));
            if let Some(acl) = acl {
                acls.created.insert(path.clone(), acl);
            }
        }

        // Decrypted data must not be world-readable, or be written under an ACL that is wider than its rule.
        faults.extend(self.exposures(&acls));
        faults.extend(written.iter().filter_map(|path| self.excess(path, &acls)));
        (acls, faults)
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

    fn target(&self, path: &ZnodePath) -> Option<&Target> {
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

    /// Returns why a znode may not get its rule's ACL in place of `before`.
    fn refusal(&self, target: &Target, before: &Acl, parents: &BTreeSet<ZnodePath>) -> Option<AclFault> {
        let path = &target.path;
        let defined = self
            .desired
            .and_then(|it| Some(it.tree.children(it.tree.find(path)?)));
        let needed = match defined {
            _ if parents.contains(path) || path.is_reserved() => ALL,
            Some(children) if !children.is_empty() => READ | WRITE | CREATE | DELETE | ADMIN,
            Some(_) => READ | WRITE | ADMIN,
            None => READ | ADMIN,
        };
        let lacking = needed & !target.acl.granted_to(self.session);
        let added = target.acl.anonymous_permissions() & !before.anonymous_permissions();
        match () {
            () if lacking != 0 => Some(AclFault::LocksOut(path.clone(), lacking)),
            () if added != 0 && !target.is_in_scope => Some(AclFault::Widens(path.clone(), added)),
            () => None,
        }
    }

    fn refusal_of_change(&self, change: &AclChange, is_written: bool) -> Option<AclFault> {
        let path = &change.path;
        let old = &change.old.acl;
        if old.granted_to(self.session) & ADMIN == 0 {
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

    /// Returns the ACL that `auth.acl` gives a new znode; `known` has the ACLs of the new znodes before it.
    fn without_rules(&self, path: &ZnodePath, known: &mut BTreeMap<ZnodePath, Arc<Acl>>) -> Arc<Acl> {
        let parent = path.parent().unwrap_or_else(ZnodePath::root);
        let acl = match (known.get(&parent), self.default, self.others.get(&parent)) {
            (Some(acl), ..) | (None, None, Some(FoundAcl::Present(LiveAcl { acl, .. }))) => Arc::clone(acl),
            (None, Some(default), _) => Arc::new(default.clone()),
            (None, None, _) => Arc::default(),
        };
        known.insert(path.clone(), Arc::clone(&acl));
        acl
    }

    /// Returns the ACL that a new znode without a rule inherits, if this plan sets its parent's ACL.
    fn inherited(&self, path: &ZnodePath, acls: &AclPlan) -> Option<Arc<Acl>> {
        if self.default.is_some() {
            return None;
        }
        let parent = path.parent()?;
        let changed = || acls.change_at(&parent).map(|change| &change.new);
        acls.created.get(&parent).or_else(changed).cloned()
    }

    /// Returns the refusal of decrypted data under this ACL.
    fn exposure(&self, path: &ZnodePath, acl: &Acl) -> Option<AclFault> {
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
            FoundAcl::Present(live) => live.acl.beyond(rule).labels(),
            FoundAcl::Hidden | FoundAcl::Absent => Vec::new(),
        };
        Some(AclFault::ExceedsRule(path.clone(), excess))
    }

    /// Returns the refusals for existing znodes, by their rules and by the ACLs that they keep.
    fn exposures(&self, acls: &AclPlan) -> Vec<AclFault> {
        let exposure = |path: &ZnodePath| {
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
        };
        let encrypted = self.desired.into_iter().flat_map(|it| it.encrypted.keys());
        encrypted.filter_map(exposure).collect()
    }
}
