//! The ACLs of a sync or an edit: the reads, and the changes and refusals that follow from them.
//!
//! Without ACL rules, encrypted files and saved ACLs, this module only reads the ACLs around creates and deletes.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;
use std::sync::Arc;

use treekeeper_model::acl::{ALL, Acl, Identity, READ};
use treekeeper_model::acl_rules::{AclMode, SELF};
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::deleted_acls::DeletedAcl;
use treekeeper_model::safeguards::Safeguard;
use treekeeper_model::{DesiredTree, Intent, LiveTree, NAMED_MAX, ZnodePath, listed, printable, quoted};
use treekeeper_plan::acls::{
    AclCheck, AclFault, AclMatcher, AclSelection, AclVerdict, Creation, FoundAcl, Target,
    creates_solr_security,
};
use treekeeper_plan::{Change, DiffCache, Plan};

use super::deleted_acls::{AclWrites, Deletions, read_lineage, remembered};
use super::restored_acls::{
    check_restrictions, closed_parents, keep_secrets_closed, known_identities, open_parents, overwritten,
};
use super::reused_paths;
use crate::gate::{Blocker, Policy};
use crate::operation::evaluate::Deployment;
use crate::operation::read::Reading;
use crate::operation::run::{End, Run};
use crate::operation::{AclLineage, Goal, Operation, Receipt, Scope};

/// The result of checking a plan's ACLs.
pub(crate) struct AclOutcome {
    pub blockers: Vec<Blocker>,
    /// The identities of `self`, if the commit has rules.
    pub identities: Option<Vec<String>>,
    pub deleted: AclWrites,
    /// See [`known_identities`].
    pub known: Vec<Identity>,
}

/// The inputs and the findings of one check.
struct AclPlanner<'a> {
    operation: &'a Operation,
    policy: &'a Policy,
    cluster: &'a ClusterReading,
    desired: Option<&'a DesiredTree>,
    only_prunes: bool,
    /// See [`Creation::was_deployed`].
    was_deployed: bool,
    receipt: &'a mut Receipt,
    cache: &'a mut Option<DiffCache>,
    session: Vec<Identity>,
    own: Vec<Identity>,
    /// The identities that stand for this session in an ACL.
    ours: Vec<Identity>,
    /// The recorded identities of `self` that a new znode must keep, and that this machine lacks.
    dropped: Vec<String>,
    /// The earlier ACLs of the znodes that the plan creates, and of their ancestors.
    remembered: BTreeMap<ZnodePath, DeletedAcl>,
    /// See [`Creation::reused`].
    reused: BTreeSet<ZnodePath>,
    /// The ACL of each rule.
    resolved: Option<Vec<Arc<Acl>>>,
    faults: Vec<AclFault>,
}

/// The ACLs that a plan depends on.
struct AclReads {
    targets: Vec<Target>,
    /// The ACL of each target; `None` if it must be read.
    cached: Vec<Option<FoundAcl>>,
    /// The znodes whose ACLs are always read.
    others: BTreeSet<ZnodePath>,
}

/// Reads the identities and the ACLs that a plan depends on, if any, and adds its ACL changes.
pub(crate) async fn check(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    deployment: Option<Deployment<'_>>,
    plan: &mut Plan,
    live: &LiveTree,
    store_refusal: Option<&str>,
) -> Result<AclOutcome, End> {
    let operation = reading.operation;
    let lineage = read_lineage(run, operation, &reading.cluster, plan).await?;
    let remembered = remembered(plan, &lineage, deployment);
    let mut reused = BTreeSet::new();
    if reading.policy.intent != Intent::Rollback && operation.restored().is_none() && !remembered.is_empty() {
        reused = reused_paths::find(run, deployment, plan, &lineage, &remembered).await?;
    }

    let mut planner = AclPlanner {
        operation,
        policy: &reading.policy,
        cluster: &reading.cluster,
        desired: deployment.map(|it| &**it.desired),
        only_prunes: deployment.is_some_and(|it| it.versions.only_prunes()),
        was_deployed: deployment.is_some_and(|it| it.returns_to_deployed()),
        receipt: &mut run.receipt,
        cache: run.cache,
        session: Vec::new(),
        own: Vec::new(),
        ours: Vec::new(),
        dropped: Vec::new(),
        remembered,
        reused,
        resolved: None,
        faults: Vec::new(),
    };

    if let Some(scope) = planner.survey_scope(plan, live, &lineage) {
        let survey = run.shell.online()?.survey(scope).await?;
        planner.identify(survey.session);
        let targets = match deployment {
            Some(deployment) => {
                planner.ruled_targets(plan, live, &survey.outside, &deployment.possible_orphans())
            }
            None => planner.restored_targets(live),
        };

        let reads = planner.reads(plan, targets);
        let found = run.shell.online()?.read_acls(reads.paths()).await?;
        planner.add_changes(plan, live, reads, found);
    }

    let deployed = deployment.and_then(|it| it.deployed_tree());
    let deletions = Deletions {
        operation,
        lineage: &lineage,
        cluster: &reading.cluster,
        rules: deployed.map_or(&[], |it| &it.acl_rules),
        own: &planner.own,
    };
    let deleted = deletions.writes(plan, store_refusal, planner.receipt);
    let deleted = deleted.unwrap_or_else(|fault| {
        planner.faults.push(fault);
        AclWrites::default()
    });
    Ok(AclOutcome {
        identities: planner.identities(),
        blockers: planner.acl_blockers(),
        known: known_identities(operation, &planner.session),
        deleted,
    })
}

impl AclReads {
    /// Returns the uncached targets, and then the other znodes.
    fn paths(&self) -> Vec<ZnodePath> {
        let unknown = self
            .targets
            .iter()
            .zip(&self.cached)
            .filter(|(_, cached)| cached.is_none());
        let unknown = unknown
            .map(|(target, _)| &target.path)
            .filter(|path| !self.others.contains(path));
        unknown.chain(&self.others).cloned().collect()
    }
}

impl AclPlanner<'_> {
    fn matcher(&self) -> Option<AclMatcher<'_>> {
        Some(AclMatcher {
            desired: self.desired?,
            scope: &self.operation.context.acl.scope,
            hosts: self.cluster.hosts_path.path(),
        })
    }

    /// Returns whether this is a rollback from a machine without the cluster's `[acl]`, and so without its scope.
    fn lacks_acl_settings(&self) -> bool {
        let mut lacking = self.operation.options.admission.lacking.iter();
        self.policy.intent == Intent::Rollback && lacking.any(|it| matches!(it, Safeguard::Acl { .. }))
    }

    /// Returns whether this is a rollback or a restore.
    fn is_recovery(&self) -> bool {
        self.policy.intent == Intent::Rollback || self.operation.restored().is_some()
    }

    /// Returns whether a new znode may not simply inherit its ACL, or the ACL of a deleted one may be worth remembering.
    fn has_unusual_acls(&self, plan: &Plan, lineage: &AclLineage) -> bool {
        let (creates, _, deletes) = plan.parts();
        let default = self.operation.context.acl.default.as_ref();
        let is_open = lineage.is_open() && default.is_none_or(Acl::is_open);
        let is_open_again = |earlier: &DeletedAcl| is_open && earlier.acl.as_ref().is_some_and(Acl::is_open);
        if !self.remembered.values().all(is_open_again) {
            return true;
        }
        if is_open {
            return false;
        }

        let is_masked = |path: &ZnodePath| lineage.acl_of(path).is_some_and(Acl::is_masked);
        let inherits_masks = !creates.is_empty() && default.is_none() && lineage.live.keys().any(is_masked);
        inherits_masks
            || creates.iter().any(creates_solr_security)
            || (self.operation.takes_lock() && !deletes.is_empty())
    }

    /// Returns the znodes to read with the session's identities; `None` if the plan depends on no ACL.
    fn survey_scope(&mut self, plan: &Plan, live: &LiveTree, lineage: &AclLineage) -> Option<Scope> {
        let has_rules = self.has_acl_rules();
        let has_encrypted = self.desired.is_some_and(|desired| !desired.encrypted.is_empty());
        if has_rules && self.operation.redaction.is_some() {
            self.receipt
                .warn_once("ACLs are not compared, because snapshots do not contain ACLs".to_owned());
        }

        // A restore may have to restrict znodes, or to open the ACLs of parents temporarily.
        let restores = self.operation.restored().is_some() && !plan.is_empty();
        let is_needed = has_rules
            || has_encrypted
            || !self.previewed_secrets(plan).is_empty()
            || restores
            || self.has_unusual_acls(plan, lineage)
            || !self.restored_targets(live).is_empty();
        if !is_needed || self.operation.redaction.is_some() {
            return None;
        }

        // The survey reads the session's identities, the unmanaged subtrees that rules may cover, and the top
        // znode of each stray glob, which points outside both the commit and the ACL scope.
        let scope = self.matcher().map(|matcher| {
            let within = self.operation.options.within.as_ref();
            let narrowed = |top: ZnodePath| match within {
                Some(within) if within.is_within(&top) => Some(within.clone()),
                _ => within.is_none_or(|within| top.is_within(within)).then_some(top),
            };
            let subtrees = matcher.outside().into_iter().filter_map(narrowed);
            let strays: BTreeSet<_> = matcher.strays().map(|glob| glob.prefix()).collect();
            Scope::new(subtrees.collect(), strays.into_iter().collect())
        });
        Some(scope.unwrap_or_default())
    }

    /// Returns the ACLs that the targets and the plan need, with those that are cached.
    fn reads(&self, plan: &Plan, mut targets: Vec<Target>) -> AclReads {
        if let Some(within) = &self.operation.options.within {
            targets.retain(|target| target.path.is_within(within));
        }

        // These ACLs are always read afresh, because the safety of a write or of a secret depends on them.
        let mut others = AclCheck::uncached_paths(plan, self.desired, &targets);
        let restored = [closed_parents(self.operation), overwritten(self.operation, plan)];
        others.extend(restored.iter().flatten().map(|it| it.path.clone()));
        for path in self.previewed_secrets(plan) {
            others.extend(path.parent());
            others.insert(path.clone());
        }

        // A sync reuses the ACLs that earlier plans have read.
        let memory = match self.operation.goal {
            Goal::Sync => self.cache.as_ref(),
            Goal::Edit(_) => None,
        };
        let known = |target: &Target| match target.live {
            None => Some(FoundAcl::Absent),
            Some(_) if others.contains(&target.path) => None,
            Some(_) => Some(FoundAcl::Present(
                memory?.acls.recall(target, self.cluster.state.version())?.clone(),
            )),
        };
        AclReads {
            cached: targets.iter().map(known).collect(),
            targets,
            others,
        }
    }

    /// Determines the identities that the principal `self` stands for.
    fn identify(&mut self, session: Option<Vec<Identity>>) {
        // An old server cannot name our identities, but fills them in.
        self.ours = match &session {
            Some(session) => authenticated(session),
            None => vec![Identity::creator()],
        };

        let configured = self.operation.context.acl.principals.get(SELF);
        let session = session.or_else(|| configured.cloned()).unwrap_or_default();
        let mut own = configured.cloned().unwrap_or_else(|| authenticated(&session));

        // If `self` covered more identities in earlier syncs, applying the rules would lock those out.
        let recorded = self.cluster.known_state().map_or(&[][..], |it| &it.identities);
        let is_dropped = |label: &&String| !own.iter().any(|it| it.label() == **label);
        let dropped: Vec<String> = recorded.iter().filter(is_dropped).cloned().collect();
        if !dropped.is_empty() && self.has_acl_rules() && !self.policy.overrides.adopt {
            let is_exempt = self.operation.options.is_comparison || self.is_recovery();
            if self.operation.context.acl.mode == AclMode::Enforce && !is_exempt {
                self.faults.push(AclFault::DropsIdentities(dropped));
            } else {
                // Drift must not depend on the identity that checks for it.
                own = recorded.iter().map(|label| Identity::of_label(label)).collect();
                if !is_exempt {
                    self.dropped = dropped;
                }
            }
        }

        self.session = session;
        self.own = own;
    }

    /// Returns the secret znodes that a previewed plan overwrites, each of which the real operation would guard.
    fn previewed_secrets<'p>(&self, plan: &'p Plan) -> Vec<&'p ZnodePath> {
        if self.operation.takes_lock() || self.operation.options.is_comparison {
            return Vec::new();
        }
        let (_, sets, _) = plan.parts();
        sets.iter()
            .map(Change::path)
            .filter(|path| plan.secret.has(path))
            .collect()
    }

    fn has_acl_rules(&self) -> bool {
        self.desired.is_some_and(|it| !it.acl_rules.is_empty())
    }

    /// Returns the identities of `self` for the state, if this sync has applied rules.
    pub fn identities(&self) -> Option<Vec<String>> {
        let labels: BTreeSet<String> = self.own.iter().map(Identity::label).collect();
        (self.has_acl_rules() && !self.lacks_acl_settings()).then(|| labels.into_iter().collect())
    }

    /// Returns the znodes that the ACL rules match, and records the faults and warnings of the rules.
    fn ruled_targets(
        &mut self,
        plan: &Plan,
        live: &LiveTree,
        outside: &LiveTree,
        orphans: &BTreeSet<Box<str>>,
    ) -> Vec<Target> {
        let Some(matcher) = self.matcher() else {
            return Vec::new();
        };

        // A stray glob points outside both the commit and the machine's ACL scope. It is a fault if its top
        // znode is reserved, or exists and is not left from an earlier commit.

        let is_taken = |top: ZnodePath| {
            let is_orphan = top.prefixes().any(|root| orphans.contains(root));
            matcher.is_reserved(&top) || (outside.find(&top).is_some() && !is_orphan)
        };
        let strays = matcher
            .strays()
            .filter(|glob| !self.is_recovery() && is_taken(glob.prefix()));
        let mut faults: Vec<_> = strays
            .map(|it| AclFault::OutOfScope(it.as_str().to_owned()))
            .collect();

        let rules = &matcher.desired.acl_rules;
        let policy = &self.operation.context.acl;
        let acls = rules
            .iter()
            .map(|rule| Arc::new(rule.resolved(policy, &self.own)));
        let acls: Vec<Arc<Acl>> = acls.collect();
        let (targets, mut idle) = self.unsettled_targets(matcher, &acls, plan, live, outside);

        // Idle rules match no znode. A plan for one subtree cannot tell, and a fault says more.
        if self.operation.options.within.is_some() || self.lacks_acl_settings() || !faults.is_empty() {
            idle.clear();
        }
        let named = idle
            .into_iter()
            .map(|rule| printable(rules[rule].paths[0].as_str()));
        let warnings = named.map(|glob| format!("the [[acl.rule]] for {glob} matches no znode"));
        let mut warnings: Vec<String> = warnings.take(NAMED_MAX).collect();
        if policy.mode == AclMode::Enforce
            && let Some(principal) = acls.iter().find_map(|acl| acl.undefined())
        {
            warnings.push(format!(
                "[acl.principals] does not define {}, so any identity with its permissions counts as that \
                 principal",
                quoted(principal)
            ));
        }

        self.resolved = Some(acls);
        self.faults.append(&mut faults);
        self.receipt.warn_all(warnings);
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
        let memory = self.cache.as_ref().map(|memory| &memory.acls);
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
                    .operation
                    .options
                    .within
                    .as_ref()
                    .is_some_and(|within| !target.path.is_within(within))
                || known.is_some_and(|known| known.acl.satisfies(&target.acl))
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
        let originals = self.operation.restored().into_iter().flat_map(|it| &it.znodes);
        let originals = originals.filter(|it| !it.replaced.is_data() && !it.acl.is_masked());
        let secret = self.cluster.state.decrypted();
        let (exposing, originals): (Vec<_>, Vec<_>) =
            originals.partition(|it| it.acl.anonymous_permissions() & READ != 0 && secret.has(&it.path));

        let targets = originals.into_iter().filter_map(|original| {
            let node = live.content(live.find(&original.path)?);
            // Identities that `self` has gained since the backup keep their access.
            let is_new = |identity: &&Identity| original.acl.granted_to(std::slice::from_ref(identity)) == 0;
            let added = self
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
                "the ACL of {named} is not restored, because it would let anyone read decrypted data"
            ));
        }
        targets
    }

    /// Adds the changes that follow from the live ACLs to the plan.
    fn add_changes(&mut self, plan: &mut Plan, live: &LiveTree, reads: AclReads, mut read: Vec<FoundAcl>) {
        let AclReads {
            targets,
            cached,
            others: paths,
        } = reads;
        // The answers for the uncached targets come first, and `complete` merges them with the cached ACLs.
        let of_others = read.split_off(read.len() - paths.len());
        let others: BTreeMap<ZnodePath, FoundAcl> = paths.into_iter().zip(of_others).collect();
        let found = self.complete(&targets, cached, read, &others);
        self.remember_checked(live, targets.iter().zip(&found));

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

        let known = known_identities(self.operation, &self.session);
        let saved = self.operation.restored().into_iter();
        let saved = saved.flat_map(|restore| restore.znodes.iter().chain(&restore.parents));
        let restored = saved
            .filter(|it| it.replaced.is_data())
            .map(|it| &it.path)
            .collect();
        let check = AclCheck {
            plan,
            desired: self.desired,
            targets: &targets,
            found: &found,
            others: &others,
            default: self.operation.context.acl.default.as_ref(),
            session: &self.session,
            own: &self.own,
            // Report mode corrects no ACL, a heal only the drift that it was given, and any other operation
            // every ACL outside the subtrees where self-healing is paused.
            selection: match (
                &self.operation.goal,
                self.operation.context.acl.mode,
                &self.operation.options.reverts,
            ) {
                (Goal::Sync, AclMode::Report, _) => AclSelection::Nothing,
                _ if self.only_prunes => AclSelection::Nothing,
                (_, _, Some(marks)) => AclSelection::Only(marks),
                (_, _, None) => AclSelection::Except(&self.operation.options.held.paths),
            },
            secret: &plan.secret,
            secret_names: &self.operation.context.secrets,
            creation: Creation {
                remembered: &self.remembered,
                reused: &self.reused,
                can_add_rule: self.desired.is_some() && self.policy.intent == Intent::Deploy,
                restored: &restored,
                known: &known,
                ours: &self.ours,
                is_recovery: self.is_recovery(),
                was_deployed: self.was_deployed,
                is_preview: !self.operation.takes_lock(),
            },
        };
        let mut verdict = check.judge();
        // A real sync is refused if another client could replace a znode while a secret is written to it. A
        // preview has to predict that from the ACLs.
        for path in self.previewed_secrets(plan) {
            verdict.faults.extend(check.unguardable(path, &verdict.acls));
        }
        self.adopt_verdict(plan, verdict);
        let faults = check_restrictions(self.operation, plan, &self.session, &others, self.receipt);
        self.faults.extend(faults);
        open_parents(self.operation, plan, &self.session, &self.own, &others);
    }

    /// Puts the chosen ACLs into the plan, and records the faults and warnings.
    fn adopt_verdict(&mut self, plan: &mut Plan, mut verdict: AclVerdict) {
        if verdict.applies_rule && !self.dropped.is_empty() {
            verdict
                .faults
                .retain(|fault| !matches!(fault, AclFault::LocksOut(..)));
            self.faults.push(AclFault::DropsIdentities(self.dropped.clone()));
        }
        self.faults.append(&mut verdict.faults);
        if !self.operation.options.is_comparison {
            self.receipt.warn_all(verdict.warnings());
            if !verdict.skipped.is_empty() || !verdict.exposing.is_empty() {
                plan.keep_drift(|path| verdict.skipped.contains(path) || verdict.exposing.contains(path));
            }
        }

        let mut acls = verdict.acls;
        if self.operation.restored().is_some() {
            keep_secrets_closed(&mut acls, &plan.secret, self.receipt);
        }
        if self.operation.takes_lock()
            && let Some(memory) = self.cache
        {
            memory.acls.forget(acls.changes.iter().map(|change| &change.path));
        }
        plan.acls = acls;
    }

    /// Returns the ACL of each target, and caches the ACLs that were just read.
    fn complete(
        &mut self,
        targets: &[Target],
        known: Vec<Option<FoundAcl>>,
        read: Vec<FoundAcl>,
        others: &BTreeMap<ZnodePath, FoundAcl>,
    ) -> Vec<FoundAcl> {
        let mut read = read.into_iter();
        let state = self.cluster.state.version();

        let mut memory = self.cache.as_mut().map(|memory| &mut memory.acls);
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
        let resolved = self.resolved.take();
        let Some(mut memory) = self.cache.take() else {
            return;
        };
        match (self.matcher(), resolved) {
            (Some(matcher), Some(acls)) if self.operation.options.within.is_none() => {
                memory.acls.checked(matcher, acls, live, found)
            }
            // These ACLs may have changed since the last complete check.
            _ => memory.acls.unsettle(found.map(|(target, _)| target.path.clone())),
        }
        *self.cache = Some(memory);
    }

    /// Returns the ACL blockers: the first fault of each kind, with the number of further faults.
    fn acl_blockers(&mut self) -> Vec<Blocker> {
        let mut kinds: Vec<(AclFault, usize)> = Vec::new();
        for fault in std::mem::take(&mut self.faults) {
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
}

fn authenticated(identities: &[Identity]) -> Vec<Identity> {
    let authenticated = identities.iter().filter(|it| it.is_authenticated());
    authenticated.cloned().collect()
}
