//! The ACL of each new znode: the one that it had before its deletion, its rule's, or the one that it inherits.
//!
//! No ACL is written with a masked digest or an undefined principal. A sync is refused instead, and a rollback
//! substitutes its own identity.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::acl::{ADMIN, ALL, Acl, CREATE, READ};
use treekeeper_model::deleted_acls::{AclOrigin, DeletedAcl};
use treekeeper_model::{ZnodePath, json_object};

use super::judge::AclVerdict;
use super::{AclCheck, AclFault, AclPlan, AclSelection, FoundAcl, LiveAcl};
use crate::Change;

/// The source of a new znode's ACL.
enum Source {
    /// Its earlier ACL; `None` if that cannot be read.
    Remembered(Option<Acl>),
    /// The earlier ACL of other data at its path, which only limits the readers.
    Reused(Acl),
    Rule(Arc<Acl>),
    /// The parent's ACL, which this plan has chosen or must keep.
    Parent(Arc<Acl>),
    /// `auth.acl`, or the ACL of the nearest existing ancestor.
    Usual,
}

/// Returns whether a change creates the file in which Solr keeps its users' credentials.
pub fn creates_solr_security(change: &Change) -> bool {
    let Change::Create { path, data } = change else {
        return false;
    };
    let has_plugin = || {
        json_object(data).is_some_and(|it| {
            ["authentication", "authorization"]
                .iter()
                .any(|key| it.get(key).is_some())
        })
    };
    path.name() == "security.json" && (path.names().count() == 1 || has_plugin())
}

impl AclCheck<'_> {
    /// Chooses the ACLs of the new znodes. `parents` are the znodes that gain or lose children.
    pub(super) fn judge_creates(&self, parents: &BTreeSet<ZnodePath>, verdict: &mut AclVerdict) {
        // Parents come first, so a child can inherit the ACL that was just chosen.
        let mut usual = BTreeMap::new();
        let mut returned = BTreeSet::new();
        for change in self.plan.parts().0 {
            let path = change.path();
            let without_rules = self.without_rules(path, &mut usual);
            if self.creation.restored.contains(path) {
                continue;
            }
            if path
                .parent()
                .is_some_and(|parent| verdict.skipped.contains(&parent))
            {
                verdict.skipped.insert(path.clone());
                continue;
            }

            let source = self.source(path, &without_rules, &returned, &verdict.acls);
            let is_parent = parents.contains(path);
            let mut acl = match source {
                Source::Remembered(acl) => {
                    returned.insert(path.clone());
                    self.returning(path, acl, is_parent, verdict)
                }
                Source::Reused(earlier) => self.reusing(change, &earlier, &without_rules, verdict),
                Source::Rule(acl) => self.ruled(path, &acl, &without_rules, parents, verdict),
                Source::Parent(acl) => {
                    if path.parent().is_some_and(|parent| returned.contains(&parent)) {
                        returned.insert(path.clone());
                    }
                    self.inheriting(change, &acl, verdict).or(Some(acl))
                }
                Source::Usual => {
                    // Write exactly the ACL that was checked, even if the parent's ACL changes meanwhile.
                    let is_pinned =
                        self.default.is_none() && self.secret.has(path) && !without_rules.0.is_empty();
                    let adapted = self.inheriting(change, &without_rules, verdict);
                    adapted.or_else(|| is_pinned.then(|| Arc::clone(&without_rules)))
                }
            };
            let chosen = acl.as_ref().unwrap_or(&without_rules);
            if let Some(exposure) = self.exposure(path, chosen) {
                acl = self.substitute(path, &chosen.without_anyone(), exposure, verdict);
            }
            if verdict.skipped.contains(path) {
                continue;
            }

            // An incomplete ACL remains only in a plan that cannot be applied.
            if let Some(acl) = acl.filter(|acl| acl.is_complete()) {
                verdict.acls.created.insert(path.clone(), acl);
            }
        }
    }

    /// Decides where the ACL of a new znode comes from. `returned` are the new znodes that have their earlier ACLs.
    fn source(
        &self,
        path: &ZnodePath,
        without_rules: &Acl,
        returned: &BTreeSet<ZnodePath>,
        acls: &AclPlan,
    ) -> Source {
        let rule = self.target(path).map(|target| &target.acl);
        if let Some(earlier) = self.creation.remembered.get(path)
            && self.prefers(path, earlier, rule.map(AsRef::as_ref), without_rules)
        {
            match &earlier.acl {
                Some(acl) if self.creation.reused.contains(path) => {
                    return rule.map_or_else(
                        || Source::Reused(acl.clone()),
                        |rule| Source::Rule(Arc::clone(rule)),
                    );
                }
                acl => return Source::Remembered(acl.clone()),
            }
        }

        let parent = path.parent().unwrap_or_else(ZnodePath::root);
        let planned = acls
            .created
            .get(&parent)
            .or_else(|| acls.change_at(&parent).map(|change| &change.new));
        let of_parent = planned.or_else(|| match self.others.get(&parent)? {
            FoundAcl::Present(live) => Some(&live.acl),
            FoundAcl::Hidden | FoundAcl::Absent => None,
        });
        let has_parents_rule = rule == self.target(&parent).map(|target| &target.acl);
        if let Some(acl) = of_parent.filter(|_| has_parents_rule) {
            // Only the top of a deleted subtree is remembered, and an earlier batch may have created that.
            let has_returned = returned.contains(&parent) || self.is_remembered_above(path, acl);
            // The parent's ACL shows whom an undefined principal stands for.
            let defines_rule = rule.is_some_and(|rule| rule.undefined().is_some() && acl.satisfies(rule));
            if defines_rule || (has_returned && self.may_replace_rule(path, acl, rule.map(AsRef::as_ref))) {
                return Source::Parent(Arc::clone(acl));
            }
        }

        match (rule, planned) {
            (Some(rule), _) => Source::Rule(Arc::clone(rule)),
            (None, Some(acl)) if self.default.is_none() => Source::Parent(Arc::clone(acl)),
            (None, _) => Source::Usual,
        }
    }

    /// Returns whether a znode gets its earlier ACL instead of its rule's or the usual one.
    fn prefers(&self, path: &ZnodePath, earlier: &DeletedAcl, rule: Option<&Acl>, usual: &Acl) -> bool {
        let Some(rule) = rule else {
            if earlier.origin == AclOrigin::Rule && self.default.is_some_and(|default| !default.is_open()) {
                return false;
            }
            // A later commit may put other data at the path, so only a rollback opens it again.
            let opens = earlier
                .acl
                .as_ref()
                .is_some_and(|acl| acl.is_more_public_than(usual));
            return !opens || (self.creation.is_recovery && !self.secret.has(path));
        };

        let usable = earlier
            .acl
            .as_ref()
            .filter(|acl| acl.completed(self.creation.known).is_complete());
        match (&earlier.acl, earlier.origin) {
            (Some(acl), _) if rule.undefined().is_some() && acl.satisfies(rule) => true,
            (_, AclOrigin::Rule | AclOrigin::Open) => false,
            // A rule that closes the znode is the way out if the earlier ACL cannot be written.
            _ if usable.is_none() && rule.anonymous_permissions() & READ == 0 => false,
            (Some(acl), AclOrigin::Manual) => self.may_replace_rule(path, acl, Some(rule)),
            (None, AclOrigin::Manual) => true,
        }
    }

    /// Returns whether an ACL that was set by hand takes precedence over a rule.
    fn may_replace_rule(&self, path: &ZnodePath, manual: &Acl, rule: Option<&Acl>) -> bool {
        let Some(rule) = rule else {
            return true;
        };
        if manual.is_more_public_than(rule) {
            return false;
        }
        let is_reported = matches!(self.selection, AclSelection::Nothing);
        rule.is_more_public_than(manual) || (is_reported && !self.secret.has(path))
    }

    /// Returns whether this ACL is the manual one of the nearest remembered ancestor.
    fn is_remembered_above(&self, path: &ZnodePath, acl: &Acl) -> bool {
        let mut ancestors = path.ancestors();
        let Some(earlier) = ancestors.find_map(|above| self.creation.remembered.get(&above)) else {
            return false;
        };
        earlier.origin == AclOrigin::Manual && earlier.acl.as_ref().is_some_and(|it| it.is_same_as(acl))
    }

    /// Returns the ACL of a znode that gets its earlier one.
    fn returning(
        &self,
        path: &ZnodePath,
        acl: Option<Acl>,
        is_parent: bool,
        verdict: &mut AclVerdict,
    ) -> Option<Arc<Acl>> {
        let Some(acl) = acl else {
            if self.creation.is_preview {
                verdict.unread.push(path.clone());
                return Some(Arc::new(Acl::unknown()));
            }
            return self.substitute(path, &Acl::unknown(), AclFault::Forgotten(path.clone()), verdict);
        };

        let acl = acl.completed(self.creation.known);
        if !acl.is_complete() {
            return self.substitute(path, &acl, AclFault::masked(path, &acl), verdict);
        }
        let acl = acl.admitting(self.session);
        if is_parent && self.creation.is_recovery && !self.may_create_below(&acl) {
            return self.substitute(path, &acl, AclFault::LocksOut(path.clone(), CREATE), verdict);
        }
        Some(Arc::new(acl))
    }

    /// Returns the ACL of new data at a path that had an ACL of its own: the usual one, unless that adds a reader.
    fn reusing(
        &self,
        change: &Change,
        earlier: &Acl,
        usual: &Arc<Acl>,
        verdict: &mut AclVerdict,
    ) -> Option<Arc<Acl>> {
        let known = self.creation.known;
        let earlier = earlier.completed(known);
        let usual = usual.completed(known).naming_creator(self.creation.ours);
        if usual.beyond(&earlier).having(READ | ADMIN).0.is_empty() {
            return self.inheriting(change, &usual, verdict).or(Some(Arc::new(usual)));
        }

        let common = usual.intersect(&earlier).writable().admitting(self.session);
        if self.creation.can_add_rule || common.0.is_empty() {
            verdict.faults.push(AclFault::Reused(change.path().clone()));
        }
        Some(Arc::new(common))
    }

    /// Returns the ACL of a znode that gets its rule's.
    fn ruled(
        &self,
        path: &ZnodePath,
        rule: &Arc<Acl>,
        without_rules: &Acl,
        parents: &BTreeSet<ZnodePath>,
        verdict: &mut AclVerdict,
    ) -> Option<Arc<Acl>> {
        verdict.applies_rule = true;
        let target = self.target(path)?;
        if !self.creation.was_deployed {
            verdict.faults.extend(Self::widening(target, without_rules));
        }

        let fault = match rule.undefined() {
            Some(principal) => Some(AclFault::UnknownPrincipal(principal.to_owned())),
            None => self.lockout(target, parents),
        };
        match fault {
            Some(fault) => self.substitute(path, rule, fault, verdict),
            // `self` may stand for the identities that the cluster has recorded, which have no hashes.
            None if rule.is_masked() && self.creation.is_recovery => {
                self.substitute(path, rule, AclFault::masked(path, rule), verdict)
            }
            None => Some(Arc::clone(rule)),
        }
    }

    /// Returns the ACL of a znode that inherits one, unless that can be written as it is.
    fn inheriting(&self, change: &Change, inherited: &Acl, verdict: &mut AclVerdict) -> Option<Arc<Acl>> {
        let mut acl = inherited.completed(self.creation.known);
        // Solr hides this file from its read-only user too.
        let writers = acl.having(ALL & !READ);
        if creates_solr_security(change) && !writers.0.is_empty() && !acl.is_same_as(&writers) {
            acl = writers.naming_creator(self.creation.ours).admitting(self.session);
        }

        if acl.is_complete() {
            return (!acl.is_same_as(inherited) || inherited.is_masked()).then(|| Arc::new(acl));
        }
        // The server will deny the write, or a syncer with ADMIN will apply the plan that a reader is shown.
        if !self.may_create_below(inherited) {
            return None;
        }
        self.substitute(
            change.path(),
            &acl,
            AclFault::masked(change.path(), &acl),
            verdict,
        )
    }

    /// Returns an ACL that cannot be written as it is, with our identity in place of its incomplete entries. Only a
    /// recovery does that, and skips the znode if it has no identity; a sync gets the fault.
    fn substitute(
        &self,
        path: &ZnodePath,
        acl: &Acl,
        fault: AclFault,
        verdict: &mut AclVerdict,
    ) -> Option<Arc<Acl>> {
        if !self.creation.is_recovery {
            verdict.faults.push(fault);
            return Some(Arc::new(acl.clone()));
        }
        if self.creation.ours.is_empty() {
            verdict.skipped.insert(path.clone());
            return None;
        }

        verdict.substituted.push(path.clone());
        let ours = self.creation.ours.iter().map(|identity| (identity.clone(), ALL));
        Some(Arc::new(Acl::of_grants(acl.writable().grants().chain(ours))))
    }

    /// Returns whether this session may have CREATE under an ACL. An old server does not report its identities.
    fn may_create_below(&self, acl: &Acl) -> bool {
        self.session.is_empty() || acl.possibly_granted_to(self.session) & CREATE != 0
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
}
