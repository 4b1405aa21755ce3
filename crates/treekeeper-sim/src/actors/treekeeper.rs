//! A machine that runs treekeeper repeatedly: syncs, plans, edits, and what an operator would do after a
//! refusal.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use treekeeper_model::cluster::LockStyle;
use treekeeper_model::{
    Bump, Intent, OnDrift, Overlay, Ownership, OwnershipRule, RootScope, RuleSource, Share, SourceFile, Text,
    Value, ZnodePath,
};
use treekeeper_plan::{DriftFingerprint, Trim};
use treekeeper_sources::{LayerLimits, Rules, merge_at};
use treekeeper_status::drift::Compared;
use treekeeper_sync::action::{Force, Overrides};
use treekeeper_sync::gate::{Admission, Blocker, Policy};
use treekeeper_sync::operation::{CommitChoice, Edit, EditOptions, HeldDrift, Mode, Operation, SyncOptions};
use treekeeper_treefile::{ParseLimits, parse};

use super::Scene;
use super::context::{Configuration, context, context_of};
use super::saved::{Saved, save};
use crate::checker::{self, DaemonId, Permit};
use crate::driver::{Drive, Driven, run};
use crate::git::Source;
use crate::process::Access;
use crate::repository::Mirror;
use crate::sabotage::{Bug, Tampering};
use crate::time::{MILLISECOND, Micros, SECOND};

/// What a sync is asked to do.
#[derive(Clone, Debug, Default)]
pub struct Ask {
    /// Plan or dry run; `None` applies.
    pub mode: Option<Mode>,
    /// `--repair`.
    pub repair: bool,
    pub on_drift: OnDrift,
    /// `rollback` to this commit.
    pub rollback: Option<String>,
    pub overrides: Overrides,
    /// `--lock-wait`.
    pub lock_wait: Micros,
    /// Whether faults may hit.
    pub is_faulty: bool,
    /// Whether a plan that is only shown is checked on the server.
    pub asks_server: bool,
    /// The saved plan to apply instead.
    pub saved: Option<Saved>,
    /// The daemon that asks.
    pub daemon: Option<DaemonId>,
    /// What a daemon compares the tree with, or reverts it to.
    pub again: Option<Again>,
    /// The commit to deploy, whatever the branch says by now.
    pub named: Option<String>,
    /// Whether it is to deploy the newest commit.
    pub follows: bool,
    /// The gates of verdicts and stages.
    pub admission: Admission,
    /// Subtrees whose drift stays.
    pub held: Vec<ZnodePath>,
    /// The id of the queued action that it carries out.
    pub action: Option<String>,
    pub configuration: Configuration,
    /// Whether the cluster's own machines have a stage or a safeguard that this one lacks.
    pub is_unguarded: bool,
}

/// The deployed commit, to look at it again.
#[derive(Clone, Debug)]
pub struct Again {
    pub deployed: Compared,
    /// The subtree to compare; `None` for all.
    pub within: Option<ZnodePath>,
    /// The only changes to revert, where it is to be healed.
    pub reverts: Option<BTreeSet<DriftFingerprint>>,
}

impl Ask {
    /// Returns the commit that is named, if it is not the newest one.
    fn revision(&self) -> Option<String> {
        let saved = self.saved.as_ref().map(|saved| &saved.plan.revision);
        let again = self.again.as_ref().map(|again| &again.deployed.revision);
        let known = saved.or(again).map(ToString::to_string);
        known
            .or_else(|| self.rollback.clone())
            .or_else(|| self.named.clone())
    }
}

/// Runs treekeeper until the scene is calm.
pub async fn treekeeper(scene: Rc<Scene>, lock: LockStyle) {
    let world = &scene.world;
    let mut mirror = Mirror::default();
    let mut ask = Ask::default();
    loop {
        world
            .sleep(world.between(20 * MILLISECOND, 1_200 * MILLISECOND))
            .await;
        if scene.is_calm.get() {
            return;
        }
        if world.below(20) == 0 {
            mirror = Mirror::default();
        }
        let (operation, number) = if world.below(8) == 0 {
            edit(&scene, lock)
        } else {
            ask = drawn(&scene, ask);
            sync(&scene, lock, &ask)
        };
        let drive = drive(&scene, lock, &ask, number, &mut mirror);
        match world.crashable(run(operation, number, drive)).await {
            Some(driven) => ask = after(&scene, &ask, &driven),
            None => {
                world.count("crashes");
                world.with_checker(|checker| checker.crashed(number));
                ask = Ask::default();
            }
        }
    }
}

/// Draws the options of the next sync, on top of what the operator grants after the last one.
fn drawn(scene: &Rc<Scene>, granted: Ask) -> Ask {
    let world = &scene.world;
    let mode = match world.below(12) {
        0 => Some(Mode::Plan),
        1 => Some(Mode::DryRun),
        _ => None,
    };
    let lock_wait = if world.below(3) == 0 {
        world.between(0, 3 * SECOND)
    } else {
        0
    };
    let rollback = (world.below(10) == 0 && granted.saved.is_none()).then(|| {
        let line = scene.repository.line(&scene.repository.tip().revision);
        line[world.below(line.len() as u64) as usize].clone()
    });
    let repair = world.below(6) == 0;
    let on_drift = match (&granted.saved, world.below(8)) {
        (Some(saved), _) => saved.plan.options.on_drift,
        (None, 0 | 1) if !repair => OnDrift::Keep,
        (None, 2) if !repair => OnDrift::Refuse,
        (None, _) => OnDrift::Overwrite,
    };
    Ask {
        mode,
        rollback,
        repair,
        on_drift,
        asks_server: world.below(2) == 0,
        overrides: Overrides {
            force: if granted.overrides.force.is_set() || world.below(12) == 0 {
                Force::ALL
            } else {
                Force::default()
            },
            prune_roots: world.below(8) == 0,
            ..granted.overrides
        },
        lock_wait,
        is_faulty: true,
        ..granted
    }
}

/// Returns what the operator grants after a refusal, at random.
fn after(scene: &Rc<Scene>, asked: &Ask, driven: &Driven) -> Ask {
    // At random, a shown plan is saved and applied in place of the next sync.
    let keeps = driven.ending == checker::Ending::Planned && scene.world.below(2) == 0;
    let saved = keeps
        .then(|| {
            save(
                scene,
                &driven.receipt,
                asked.overrides.prune_roots,
                asked.on_drift,
            )
        })
        .flatten();
    let mut ask = Ask {
        saved,
        ..Ask::default()
    };
    let blockers = crate::ending::blockers(&driven.receipt).into_iter();
    for blocker in blockers.filter(|_| scene.world.below(3) == 0) {
        match blocker {
            Blocker::Stopped { .. }
            | Blocker::NotConverged { .. }
            | Blocker::UnreadHosts { .. }
            | Blocker::Absent(_) => ask.overrides.force = Force::ALL,
            Blocker::History { .. } | Blocker::Rewritten { .. } => ask.overrides.allow_rewind = true,
            Blocker::NoBackup { .. } => ask.overrides.no_backup = true,
            Blocker::TooManyDeletes(over) => allow(&mut ask.overrides, over.allowance),
            Blocker::NotTakenOver(unnamed) => allow(&mut ask.overrides, unnamed.allowance()),
            Blocker::OtherRepository { .. }
            | Blocker::OtherMeaning { .. }
            | Blocker::OtherLock { .. }
            | Blocker::OtherHosts { .. } => {
                ask.overrides.adopt = true;
            }
            // Protection can't be lifted by a grant, and a pin is up to the operator.
            Blocker::Pinned { .. }
            | Blocker::Restored { .. }
            | Blocker::Protected { .. }
            | Blocker::ConfigsetInUse(_)
            | Blocker::BreaksIndex(_)
            | Blocker::Misread(_)
            | Blocker::Unloadable(_)
            | Blocker::TooLargeForSolr(_)
            | Blocker::OtherCluster(_)
            | Blocker::NoFiles { .. }
            | Blocker::SkippedFile { .. }
            | Blocker::LinkedDirectory { .. }
            | Blocker::OtherBranch { .. }
            | Blocker::Drift(_)
            | Blocker::Conflict(_)
            | Blocker::Acl { .. }
            | Blocker::Withheld(_)
            | Blocker::Vetoed { .. } => {}
        }
    }
    ask
}

/// Allows this many deletions, or more if they are allowed already.
fn allow(overrides: &mut Overrides, deletions: usize) {
    overrides.allow_delete = overrides.allow_delete.max(Some(deletions));
}

/// Returns a sync that has not begun, and registers it with the checker.
pub fn sync(scene: &Rc<Scene>, lock: LockStyle, ask: &Ask) -> (Operation, checker::Operation) {
    let mode = match ask.saved {
        Some(_) => Mode::Apply,
        None => ask.mode.unwrap_or(Mode::Apply),
    };
    scene.world.count(match mode {
        Mode::Apply if ask.saved.is_some() => "applies of saved plans",
        Mode::Apply => "syncs",
        Mode::DryRun => "dry runs",
        Mode::Plan => "plans",
    });
    if ask.rollback.is_some() {
        scene.world.count("rollbacks");
    }
    let options = options(scene, lock, ask, mode);
    let is_undoing = ask.admission.undoes.is_some();
    let permit = Permit {
        is_edit: false,
        force: ask.overrides.force.is_set() || is_undoing,
        any_history: ask.overrides.allow_rewind || ask.rollback.is_some(),
        adopt: ask.overrides.adopt,
        is_rollback: ask.rollback.is_some() && !is_undoing,
        may_skip_backup: ask.overrides.no_backup || ask.rollback.is_some(),
        limits_itself: ask.rollback.is_some() && !ask.overrides.no_backup,
        bumps_by_tree: scene.bump() == Bump::Tree,
        prune_roots: ask.overrides.prune_roots || is_undoing,
        deletes_max: scene.setting.deletes_max,
        allow_delete: ask.overrides.allow_delete.unwrap_or(0),
        locks: locks(lock),
        is_dry: mode != Mode::Apply,
        only: None,
        keeps: ask.on_drift == OnDrift::Keep || (ask.rollback.is_some() && ask.on_drift == OnDrift::Refuse),
        follows: ask.follows,
        is_unguarded: ask.is_unguarded,
        held: ask.held.iter().map(ToString::to_string).collect(),
        heals: ask.daemon.filter(|_| ask.again.is_some()),
    };
    let permit = match &ask.saved {
        None => permit,
        Some(saved) => Permit {
            only: Some(saved.paths.clone()),
            bumps_by_tree: saved.plan.options.bump == Bump::Tree,
            prune_roots: saved.plan.options.prune_roots,
            ..permit
        },
    };
    let number = scene.world.with_checker(|checker| checker.begin(permit));
    let mut context = context_of(scene, ask.configuration);
    if let Some(action) = &ask.action {
        context.sync_id = format!("{action}-{}", context.sync_id);
    }
    let operation = match &ask.saved {
        Some(saved) => Operation::apply(Arc::clone(&saved.plan), options, context),
        None if ask.asks_server => Operation::sync(options, context).with_server_check(),
        None => Operation::sync(options, context),
    };
    (operation, number)
}

fn options(scene: &Rc<Scene>, lock: LockStyle, ask: &Ask, mode: Mode) -> SyncOptions {
    SyncOptions {
        mode,
        policy: Policy {
            intent: match ask.rollback {
                Some(_) => Intent::Rollback,
                None if ask.repair => Intent::Repair,
                None => Intent::Deploy,
            },
            overrides: Overrides {
                adopt: ask.overrides.adopt || scene.setting.bug == Some(Bug::TakesOverUnasked),
                take_over: match scene.setting.bug {
                    Some(Bug::TakeOverForgotten) => crate::generate::roots(),
                    _ => Vec::new(),
                },
                ..ask.overrides.clone()
            },
            lock,
        },
        wanted: match (&ask.rollback, &ask.again, &ask.named) {
            (None, None, None) => CommitChoice::Newest,
            (_, Some(_), _) if mode == Mode::Plan => CommitChoice::Deployed,
            _ => CommitChoice::Named,
        },
        within: ask.again.as_ref().and_then(|again| again.within.clone()),
        reverts: ask.again.as_ref().and_then(|again| again.reverts.clone()),
        is_comparison: ask.again.is_some() && mode == Mode::Plan,
        admission: ask.admission.clone(),
        held: HeldDrift::at(ask.held.clone()),
        bump: scene.bump(),
        path: match ask
            .again
            .as_ref()
            .and_then(|again| again.deployed.meaning.as_ref())
        {
            Some(meaning) => meaning.path.clone(),
            None => directory(scene),
        },
        on_drift: match scene.setting.bug {
            Some(Bug::DriftOverwritten) => Some(OnDrift::Overwrite),
            _ => Some(ask.on_drift),
        },
        rules: Rules {
            ownership: ownership(scene),
            ..Rules::default()
        },
        ..SyncOptions::default()
    }
}

fn ownership(scene: &Rc<Scene>) -> Ownership {
    let globs = checker::OWNED.into_iter().zip([Share::Ignore, Share::CreateOnly]);
    let rules =
        globs.filter_map(|(glob, share)| OwnershipRule::parse(glob, share, RuleSource::Configuration).ok());
    Ownership::new(rules.filter(|_| scene.setting.data.has_ownership).collect())
}

/// Returns the directory that a sync reads: in some scenes not always the same one, as if two syncers were configured
/// differently. What is in it is the same.
fn directory(scene: &Rc<Scene>) -> String {
    if scene.is_calm.get() || !scene.setting.has_two_directories || scene.world.below(4) > 0 {
        return SyncOptions::default().path;
    }
    scene.world.count("another directory");
    "elsewhere".to_owned()
}

/// Returns how an operation reaches the world.
pub fn drive<'a>(
    scene: &Rc<Scene>,
    lock: LockStyle,
    ask: &Ask,
    number: checker::Operation,
    mirror: &'a mut Mirror,
) -> Drive<'a> {
    Drive {
        access: access(scene, checker::Who::Treekeeper(number), ask.is_faulty),
        lock,
        lock_wait: ask.lock_wait,
        solr: Rc::clone(&scene.solr),
        source: Source {
            repository: scene.repository.clone(),
            mirror,
            revision: ask.revision(),
            passes_files: scene.world.between(1, 64) <= 8,
        },
    }
}

/// Returns how somebody who runs treekeeper reaches the server.
pub fn access(scene: &Rc<Scene>, who: checker::Who, is_faulty: bool) -> Access {
    Access {
        world: scene.world.clone(),
        who,
        session_timeout: scene.setting.session_timeout,
        request_timeout: 10 * SECOND,
        is_faulty,
        tampering: Tampering::of(scene.setting.bug),
    }
}

fn locks(style: LockStyle) -> usize {
    match style {
        LockStyle::Zktools | LockStyle::Kazoo => 1,
        LockStyle::Both => 2,
    }
}

/// Returns a `set` or an `import` of a node of the newest commit.
fn edit(scene: &Rc<Scene>, lock: LockStyle) -> (Operation, checker::Operation) {
    let world = &scene.world;
    world.count("edits");
    let tip = scene.repository.tip();
    let paths: Vec<&String> = tip.desired.nodes.keys().collect();
    let base = if paths.is_empty() {
        "/app".to_owned()
    } else {
        world.draw(|random| (*random.pick(&paths)).clone())
    };
    let base = ZnodePath::parse(&base).unwrap_or_else(|_| unreachable!("a path of the generator"));
    let edit = if world.below(2) == 0 {
        let value = Value::String(Text::from(format!("{}", world.below(1_000)).as_str()));
        Edit::Properties(vec![(Text::from("edited"), value)])
    } else {
        imported(&base, world.below(100))
    };
    let mode = if world.below(8) == 0 {
        Mode::DryRun
    } else {
        Mode::Apply
    };
    begin_edit(scene, lock, base, edit, mode)
}

/// Returns an edit that has not begun, and registers it with the checker.
pub fn begin_edit(
    scene: &Rc<Scene>,
    lock: LockStyle,
    base: ZnodePath,
    edit: Edit,
    mode: Mode,
) -> (Operation, checker::Operation) {
    let world = &scene.world;
    let is_dry = mode != Mode::Apply;
    let permit = Permit {
        is_edit: true,
        may_skip_backup: matches!(edit, Edit::Restore(_)),
        locks: locks(lock),
        is_dry,
        ..Permit::default()
    };
    let number = world.with_checker(|checker| checker.begin(permit));
    let options = EditOptions {
        dry_run: is_dry,
        policy: Policy {
            overrides: Overrides {
                allow_delete: Some(100),
                ..Overrides::default()
            },
            lock,
            ..Policy::default()
        },
        base,
        edit,
    };
    (Operation::edit(options, context(scene)), number)
}

fn imported(base: &ZnodePath, value: u64) -> Edit {
    let text = format!("/imported\n  n = {value}\n  /x\n  /y : queue\n");
    let source = SourceFile {
        name: "import.zk".to_owned(),
        bytes: text.into_bytes(),
    };
    let (tree, _) = parse(Arc::new(source), &ParseLimits::default());
    let merged = merge_at(vec![tree], Overlay::Merge, &LayerLimits::default(), base);
    let mut graft = merged.unwrap_or_else(|_| unreachable!("a right file"));
    Arc::make_mut(&mut graft.desired.roots)
        .values_mut()
        .for_each(|scope| *scope = RootScope::Trim);
    let trim = if value.is_multiple_of(2) {
        Trim::ByRoot
    } else {
        Trim::Never
    };
    Edit::Tree(graft, trim)
}

/// Runs one sync from a new machine.
pub async fn clean(scene: &Rc<Scene>, ask: &Ask) -> (Driven, checker::Operation) {
    let lock = scene.setting.locks[0];
    let mut mirror = Mirror::default();
    let (operation, number) = sync(scene, lock, ask);
    let drive = drive(scene, lock, ask, number, &mut mirror);
    (run(operation, number, drive).await, number)
}
