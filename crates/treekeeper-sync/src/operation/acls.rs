//! ACL handling in a sync or a restore: the reads before the gates check the plan, and the verification after it is
//! applied.
//!
//! Without ACL rules, encrypted files and saved ACLs, this module makes no request.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;
use std::sync::Arc;

use super::{Goal, Operation, OperationStep, Request, Scope};
use crate::gate::Blocker;
use crate::model::acl::{ALL, Acl, Identity, READ};
use crate::model::acl_rules::{AclMode, SELF};
use crate::model::cluster::ClusterReading;
use crate::model::{LiveTree, NAMED_MAX, ZnodePath, listed, printable};
use crate::plan::acls::{AclCheck, AclFault, AclMatcher, AclSelection, FoundAcl, Target};
use crate::plan::{Change, Plan, WireSizes};

/// The session's identities and the unmanaged znodes that ACL rules may match.
#[derive(Clone, Debug)]
pub struct Survey {
    /// The identities of this session; `None` if it has some that the server cannot name.
    pub session: Option<Vec<Identity>>,
    /// The requested znodes; unreadable ones are included and marked as unread.
    pub outside: LiveTree,
}

/// A plan that waits for ACLs, and the ACLs known so far.
#[derive(Debug, Default)]
pub(super) struct AclState {
    waiting: Option<(Plan, Box<LiveTree>)>,
    session: Vec<Identity>,
    own: Vec<Identity>,
    /// The ACL of each rule, if all of them could be resolved.
    resolved: Option<Vec<Arc<Acl>>>,
    targets: Vec<Target>,
    /// The ACL of each target; `None` while it is being read.
    found: Vec<Option<FoundAcl>>,
    /// The other znodes whose ACLs are requested; their answers follow those of the targets.
    others: Vec<ZnodePath>,
    faults: Vec<AclFault>,
}

impl Operation {
    fn matcher(&self) -> Option<AclMatcher<'_>> {
        Some(AclMatcher {
            desired: self.files.desired.as_ref()?,
            scope: &self.context.acl.scope,
            hosts: self.cluster.hosts_path.path(),
        })
    }

    /// Reads the identities and znodes that a plan's ACLs depend on, if any, and then runs the gates on the plan.
    pub(super) fn check_acls(&mut self, plan: Plan, live: Box<LiveTree>) -> Request {
        self.acls = AclState::default();
        let (has_rules, has_encrypted) = self.files.desired.as_ref().map_or((false, false), |desired| {
            (!desired.acl_rules.is_empty(), !desired.encrypted.is_empty())
        });
        if has_rules && self.redaction.is_some() {
            self.receipt
                .warn_once("ACLs are not compared, because a snapshot has none".to_owned());
        }

        // A restore may have to open the ACLs of parents temporarily, to create znodes below them.
        let has_parents =
            self.restored().is_some() && !(plan.parents.is_empty() && self.closed_parents().is_empty());
        let is_needed = has_rules
            || has_encrypted
            || !self.previewed_secrets(&plan).is_empty()
            || has_parents
            || !self.restored_targets(&live).is_empty();
        if !is_needed || self.redaction.is_some() {
            return self.judge_plan(plan, &live);
        }

        // The survey reads the session's identities, the unmanaged subtrees that rules may cover, and the top
        // znode of each stray glob, which points outside both the commit and the ACL scope.
        let scope = self.matcher().map(|matcher| {
            let within = self.options.within.as_ref();
            let narrowed = |top: ZnodePath| match within {
                Some(within) if within.is_within(&top) => Some(within.clone()),
                _ => within.is_none_or(|within| top.is_within(within)).then_some(top),
            };
            let subtrees = matcher.outside().into_iter().filter_map(narrowed);
            let strays: BTreeSet<_> = matcher.strays().map(|glob| glob.prefix()).collect();
            Scope::new(subtrees.collect(), strays.into_iter().collect())
        });

        self.acls.waiting = Some((plan, live));
        self.request(
            OperationStep::Surveying,
            Request::Survey(scope.unwrap_or_default()),
        )
    }

    /// Finds the znodes that the rules match, and requests the ACLs that are not cached.
    pub(super) fn surveyed(&mut self, survey: Survey) -> Request {
        let Some((plan, live)) = self.acls.waiting.take() else {
            unreachable!("a survey is made for a plan")
        };
        self.identify(survey.session);
        let mut targets = match self.goal {
            Goal::Sync => self.ruled_targets(&plan, &live, &survey.outside),
            Goal::Edit(_) => self.restored_targets(&live),
        };
        if let Some(within) = &self.options.within {
            targets.retain(|target| target.path.is_within(within));
        }

        // These ACLs are always read afresh, because the safety of a write or of a secret depends on them.
        let mut others = AclCheck::uncached_paths(&plan, self.files.desired.as_deref(), &targets);
        others.extend(self.closed_parents().into_iter().map(|it| it.path.clone()));
        for path in self.previewed_secrets(&plan) {
            others.extend(path.parent());
            others.insert(path.clone());
        }

        // A sync reuses the ACLs that earlier plans have read.
        let memory = match self.goal {
            Goal::Sync => self.memory.as_ref(),
            Goal::Edit(_) => None,
        };
        let known = |target: &Target| match target.live {
            None => Some(FoundAcl::Absent),
            Some(_) if others.contains(&target.path) => None,
            Some(_) => Some(FoundAcl::Present(
                memory?.acls.recall(target, self.cluster.state.version())?.clone(),
            )),
        };
        let found: Vec<_> = targets.iter().map(known).collect();
        let unknown = targets.iter().zip(&found).filter(|(_, found)| found.is_none());
        let unknown = unknown
            .map(|(target, _)| &target.path)
            .filter(|path| !others.contains(path));
        let paths = unknown.chain(&others).cloned().collect();

        self.acls.targets = targets;
        self.acls.found = found;
        self.acls.others = others.into_iter().collect();
        self.acls.waiting = Some((plan, live));
        self.request(OperationStep::ReadingAcls, Request::ReadAcls(paths))
    }

    /// Stores a reading of the cluster, which may invalidate the cached ACLs.
    pub(super) fn take_cluster(&mut self, cluster: ClusterReading) {
        if let Some(memory) = &mut self.memory {
            memory.acls.follow(&cluster.state, &self.context.sync_id);
        }
        self.cluster = cluster;
    }

    /// Determines the identities that the principal `self` stands for.
    fn identify(&mut self, session: Option<Vec<Identity>>) {
        let configured = self.context.acl.principals.get(SELF);
        let session = session.or_else(|| configured.cloned()).unwrap_or_default();
        let own = configured.cloned();
        let mut own = own.unwrap_or_else(|| {
            session
                .iter()
                .filter(|it| it.is_authenticated())
                .cloned()
                .collect()
        });

        // If `self` covered more identities in earlier syncs, applying the rules would lock those out.
        let recorded = self.cluster.state.state().map_or(&[][..], |it| &it.identities);
        let is_dropped = |label: &&String| !own.iter().any(|it| it.label() == **label);
        let dropped: Vec<String> = recorded.iter().filter(is_dropped).cloned().collect();
        if !dropped.is_empty() && self.has_acl_rules() && !self.options.policy.overrides.adopt {
            if self.options.is_comparison {
                // Drift must not depend on the identity that checks for it.
                own = recorded.iter().map(|label| Identity::of_label(label)).collect();
            } else {
                self.acls.faults.push(AclFault::DropsIdentities(dropped));
            }
        }

        self.acls.session = session;
        self.acls.own = own;
    }

    /// Returns the secret znodes that a previewed plan overwrites, each of which the real operation would guard.
    fn previewed_secrets<'p>(&self, plan: &'p Plan) -> Vec<&'p ZnodePath> {
        if self.takes_lock() || self.options.is_comparison {
            return Vec::new();
        }
        let (_, sets, _) = plan.parts();
        sets.iter()
            .map(Change::path)
            .filter(|path| plan.secret.has(path))
            .collect()
    }

    fn has_acl_rules(&self) -> bool {
        self.files
            .desired
            .as_ref()
            .is_some_and(|it| !it.acl_rules.is_empty())
    }

    /// Returns the identities of `self` for the state, if this sync has applied rules.
    pub(super) fn identities(&self) -> Option<Vec<String>> {
        let labels: BTreeSet<String> = self.acls.own.iter().map(Identity::label).collect();
        self.has_acl_rules().then(|| labels.into_iter().collect())
    }

    /// Returns the znodes that the ACL rules match, and records the faults and warnings of the rules.
    fn ruled_targets(&mut self, plan: &Plan, live: &LiveTree, outside: &LiveTree) -> Vec<Target> {
        let Some(matcher) = self.matcher() else {
            return Vec::new();
        };

        // A stray glob points outside both the commit and the machine's ACL scope. It is a fault if its top
        // znode is reserved, or exists and is not left from an earlier commit.
        let orphans = self.possible_orphans();
        let is_taken = |top: ZnodePath| {
            let is_orphan = top.prefixes().any(|root| orphans.contains(root));
            matcher.is_reserved(&top) || (outside.find(&top).is_some() && !is_orphan)
        };
        let strays = matcher.strays().filter(|glob| is_taken(glob.prefix()));
        let mut faults: Vec<_> = strays
            .map(|it| AclFault::OutOfScope(it.as_str().to_owned()))
            .collect();

        let rules = &matcher.desired.acl_rules;
        let acls = rules
            .iter()
            .map(|rule| rule.resolved(&self.context.acl, &self.acls.own).map(Arc::new));
        let acls = acls.collect::<Result<Vec<_>, _>>();
        let (targets, warnings) = match &acls {
            Ok(acls) => {
                let (targets, mut idle) = self.unsettled_targets(matcher, acls, plan, live, outside);
                // Idle rules match no znode. A plan for one subtree cannot tell, and a fault says more.
                if self.options.within.is_some() || !faults.is_empty() {
                    idle.clear();
                }
                let named = idle
                    .into_iter()
                    .map(|rule| printable(rules[rule].paths[0].as_str()));
                let warnings = named.map(|glob| format!("the [[acl.rule]] for {glob} matches no znode"));
                (targets, warnings.take(NAMED_MAX).collect())
            }
            Err(name) => {
                let fault = AclFault::UnknownPrincipal((*name).to_owned());
                let warning = self
                    .options
                    .is_comparison
                    .then(|| format!("ACLs are not compared: {fault}"));
                faults.push(fault);
                (Vec::new(), Vec::from_iter(warning))
            }
        };

        self.acls.resolved = acls.ok();
        self.acls.faults.append(&mut faults);
        for warning in warnings {
            self.receipt.warn_once(warning);
        }
        targets
    }

    /// Like [`AclMatcher::targets`], but omits the znodes that the plan does not change and whose ACLs are known to be
    /// correct.
    fn unsettled_targets(
        &self,
        matcher: AclMatcher<'_>,
        acls: &[Arc<Acl>],
        plan: &Plan,
        live: &LiveTree,
        outside: &LiveTree,
    ) -> (Vec<Target>, Vec<usize>) {
        let memory = self.memory.as_ref().map(|memory| &memory.acls);
        let mut only = memory.and_then(|memory| memory.unsettled(matcher, acls, live));
        if let Some(only) = &mut only {
            only.extend(plan.changes.iter().map(|change| change.path().clone()));
            only.extend(AclCheck::uncached_paths(plan, Some(matcher.desired), &[]));
        }

        // Debug builds verify that the cache hides no znode whose ACL differs.
        let is_covered = |target: &Target| {
            let known = memory.and_then(|memory| memory.recall(target, self.cluster.state.version()));
            only.as_ref().is_none_or(|only| only.contains(&target.path))
                || self
                    .options
                    .within
                    .as_ref()
                    .is_some_and(|within| !target.path.is_within(within))
                || known.is_some_and(|known| known.acl.is_same_as(&target.acl))
                || outside.find(&target.path).is_some()
        };
        debug_assert!(
            matcher
                .targets(acls, live, outside, None)
                .0
                .iter()
                .all(is_covered),
            "memory is true"
        );

        matcher.targets(acls, live, outside, only.as_ref())
    }

    /// Returns the existing znodes whose ACLs a restore puts back, except those that would expose decrypted data.
    fn restored_targets(&mut self, live: &LiveTree) -> Vec<Target> {
        // Use the backup's entries for replaced ACLs. An ACL whose password hashes the server masked cannot
        // be written back.
        let originals = self.restored().into_iter().flat_map(|it| &it.znodes);
        let originals = originals.filter(|it| !it.replaced.is_data() && !it.acl.is_masked());
        let secret = self.cluster.state.decrypted();
        let (exposing, originals): (Vec<_>, Vec<_>) =
            originals.partition(|it| it.acl.anonymous_permissions() & READ != 0 && secret.has(&it.path));

        let targets = originals.into_iter().filter_map(|original| {
            let node = live.content(live.find(&original.path)?);
            // Identities that `self` has gained since the backup keep their access.
            let is_new = |identity: &&Identity| original.acl.granted_to(std::slice::from_ref(identity)) == 0;
            let added = self
                .acls
                .own
                .iter()
                .filter(is_new)
                .map(|identity| (identity.clone(), ALL));
            Some(Target {
                path: original.path.clone(),
                acl: Arc::new(Acl::of_grants(original.acl.grants().chain(added))),
                live: Some((node.czxid, node.acl_version)),
                is_in_scope: true,
            })
        });
        let mut targets: Vec<Target> = targets.collect();
        targets.sort_by(|one, other| one.path.cmp(&other.path));

        let named: Vec<_> = exposing.iter().map(|it| printable(it.path.as_str())).collect();
        if !named.is_empty() {
            let named = listed(&named, NAMED_MAX);
            self.receipt.warn_once(format!(
                "the ACL of {named} is not restored: anyone could read decrypted data"
            ));
        }
        targets
    }

    /// Adds the changes that follow from the live ACLs to the plan, and runs the gates on it.
    pub(super) fn acls_read(&mut self, mut read: Vec<FoundAcl>) -> Request {
        let Some((mut plan, live)) = self.acls.waiting.take() else {
            unreachable!("ACLs are read for a plan")
        };
        let targets = std::mem::take(&mut self.acls.targets);
        let paths = std::mem::take(&mut self.acls.others);
        // The answers for the uncached targets come first, and `complete` merges them with the cached ACLs.
        let of_others = read.split_off(read.len() - paths.len());
        let others: BTreeMap<ZnodePath, FoundAcl> = paths.into_iter().zip(of_others).collect();
        let found = self.complete(&targets, read, &others);
        self.remember_checked(&live, targets.iter().zip(&found));

        let hidden = targets
            .iter()
            .zip(&found)
            .filter(|(_, acl)| **acl == FoundAcl::Hidden);
        let hidden: Vec<_> = hidden
            .map(|(target, _)| printable(target.path.as_str()))
            .collect();
        if !hidden.is_empty() {
            let named = listed(&hidden, NAMED_MAX);
            self.receipt.warn_once(format!(
                "the ACL of {named} cannot be read, so it is not compared"
            ));
        }

        let check = AclCheck {
            plan: &plan,
            desired: self.files.desired.as_deref(),
            targets: &targets,
            found: &found,
            others: &others,
            default: self.context.acl.default.as_ref(),
            session: &self.acls.session,
            own: &self.acls.own,
            // Report mode corrects no ACL, a heal only the drift that it was given, and any other operation
            // every ACL outside the subtrees where self-healing is paused.
            selection: match (&self.goal, self.context.acl.mode, &self.options.reverts) {
                (Goal::Sync, AclMode::Report, _) => AclSelection::Nothing,
                (_, _, Some(marks)) => AclSelection::Only(marks),
                (_, _, None) => AclSelection::Except(&self.options.held.paths),
            },
            secret: &plan.secret,
        };
        let (mut acls, mut faults) = check.judge();
        // A real sync is refused if another client could replace a znode while a secret is written to it. A
        // preview has to predict that from the ACLs.
        for path in self.previewed_secrets(&plan) {
            faults.extend(check.unguardable(path, &acls));
        }
        self.keep_secrets_closed(&mut acls, &plan.secret);
        self.acls.faults.append(&mut faults);

        // A create carries its ACL, so batches must have room for the largest one.
        let bytes = |acl: &Arc<Acl>| WireSizes::acl_bytes(acl.0.iter().map(|it| (&*it.scheme, &*it.id)));
        let wire = &mut self.context.batch_limits.wire;
        wire.acl_bytes = acls.created.values().map(bytes).fold(wire.acl_bytes, usize::max);
        if self.takes_lock()
            && let Some(memory) = &mut self.memory
        {
            memory.acls.forget(acls.changes.iter().map(|change| &change.path));
        }

        plan.acls = acls;
        self.open_parents(&mut plan, &self.acls.session, &self.acls.own, &others);
        self.judge_plan(plan, &live)
    }

    /// Returns the ACL of each target, and caches the ACLs that were just read.
    fn complete(
        &mut self,
        targets: &[Target],
        read: Vec<FoundAcl>,
        others: &BTreeMap<ZnodePath, FoundAcl>,
    ) -> Vec<FoundAcl> {
        let mut read = read.into_iter();
        let state = self.cluster.state.version();
        let known = std::mem::take(&mut self.acls.found);
        let mut memory = self.memory.as_mut().map(|memory| &mut memory.acls);
        let found = targets.iter().zip(known).map(|(target, known)| {
            known.unwrap_or_else(|| {
                let found = others.get(&target.path).cloned().or_else(|| read.next());
                if let (Some(memory), Some(FoundAcl::Present(acl))) = (&mut memory, &found) {
                    memory.keep(target.path.clone(), acl.clone(), state);
                }
                found.unwrap_or(FoundAcl::Absent)
            })
        });
        found.collect()
    }

    fn remember_checked<'t>(
        &mut self,
        live: &LiveTree,
        found: impl Iterator<Item = (&'t Target, &'t FoundAcl)>,
    ) {
        let resolved = self.acls.resolved.take();
        let Some(mut memory) = self.memory.take() else {
            return;
        };
        match (self.matcher(), resolved) {
            (Some(matcher), Some(acls)) if self.options.within.is_none() => {
                memory.acls.checked(matcher, acls, live, found)
            }
            // These ACLs may have changed since the last complete check.
            _ => memory.acls.unsettle(found.map(|(target, _)| target.path.clone())),
        }
        self.memory = Some(memory);
    }

    /// Returns the ACL blockers: the first fault of each kind, with the number of further faults.
    pub(super) fn acl_blockers(&mut self) -> Vec<Blocker> {
        let mut kinds: Vec<(AclFault, usize)> = Vec::new();
        for fault in std::mem::take(&mut self.acls.faults) {
            match kinds
                .iter_mut()
                .find(|(it, _)| discriminant(it) == discriminant(&fault))
            {
                Some((_, more)) => *more += 1,
                None => kinds.push((fault, 0)),
            }
        }
        kinds
            .into_iter()
            .map(|(fault, more)| Blocker::Acl { fault, more })
            .collect()
    }

    /// Reads back the ACLs that were changed, and one new znode of each ACL: some servers drop entries.
    pub(super) fn verify_acls(&mut self) -> Request {
        let plan = self.plan.clone().unwrap_or_default();
        match written(&plan).into_keys().cloned().collect::<Vec<_>>() {
            paths if paths.is_empty() => self.finish(),
            paths => self.request(OperationStep::VerifyingAcls, Request::ReadAcls(paths)),
        }
    }

    /// Warns of ACLs that are not as they were written.
    pub(super) fn acls_verified(&mut self, read: &[FoundAcl]) -> Request {
        let plan = self.plan.clone().unwrap_or_default();
        let is_kept =
            |acl: &Acl, found: &FoundAcl| matches!(found, FoundAcl::Present(it) if it.acl.is_same_as(acl));
        let differing = written(&plan)
            .into_iter()
            .zip(read)
            .filter(|((_, acl), found)| !is_kept(acl, found));
        let differing: Vec<_> = differing.map(|((path, _), _)| printable(path.as_str())).collect();
        if !differing.is_empty() {
            self.receipt.warnings.push(format!(
                "the ACL of {} differs from the one that was written: the server or another client has changed it",
                listed(&differing, NAMED_MAX)
            ));
        }
        self.finish()
    }
}

/// Returns the ACLs to read back.
fn written(plan: &Plan) -> BTreeMap<&ZnodePath, &Acl> {
    let samples: BTreeMap<&Acl, &ZnodePath> = plan
        .acls
        .created
        .iter()
        .map(|(path, acl)| (&**acl, path))
        .collect();
    let changed = plan.acls.changes.iter().map(|it| (&it.path, &*it.new));
    changed
        .chain(samples.into_iter().map(|(acl, path)| (path, acl)))
        .collect()
}
