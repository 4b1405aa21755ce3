//! Laws of plans over trees that are shared with applications: ownership, and drift that is kept.

use std::sync::Arc;

use treekeeper_model::{OnDrift, Ownership, OwnershipRule, RuleSource, Share};
use treekeeper_sync::operation::{Mode, Outcome};
use treekeeper_testkit::random::Random;

use super::world::{Case, Cluster, Frozen};
use super::{plan_of, reported, saved, says_ok, seeds};
use crate::support::repository::Repository;

/// Returns whether a path is at or below a second-level node of this name.
fn is_below(path: &str, name: &str) -> bool {
    path.split('/').nth(2) == Some(name)
}

/// Returns whether a node was created, set or deleted between two readings.
fn was_written(path: &str, before: &Frozen, after: &Frozen) -> bool {
    let zxids = |frozen: &Frozen| frozen.get(path).map(|(czxid, mzxid, ..)| (*czxid, *mzxid));
    zxids(before) != zxids(after)
}

/// Plays a case; returns how many znodes kept their drift.
fn play(seed: u64, repository: &Repository) -> usize {
    let mut random = Random::new(!seed);
    let mut case = Case::generate(&mut random);
    let cluster = Cluster::build(&case, repository, &mut random);
    let is_shared = seed.is_multiple_of(2);
    let globs = [("/*/z", Share::Ignore), ("/*/y", Share::CreateOnly)].into_iter();
    let rules =
        globs.map(|(glob, share)| OwnershipRule::parse(glob, share, RuleSource::Configuration).unwrap());
    case.ownership = Ownership::new(rules.filter(|_| is_shared).collect());
    case.on_drift = random.pick(&[OnDrift::Keep, OnDrift::Keep, OnDrift::Overwrite]);
    let (before, planned) = (cluster.freeze_tree(), cluster.plan(&case, Mode::Plan));
    let context = format!("seed {seed}\n{}{case:#?}", reported(&planned));
    if !matches!(planned.outcome, Outcome::Planned) {
        return 0;
    }
    let applied = cluster.apply(&case, Arc::new(saved(&planned, &case)));
    assert_eq!(
        says_ok(&planned),
        matches!(applied.outcome, Outcome::Applied),
        "{}{context}",
        reported(&applied)
    );
    if !says_ok(&planned) {
        return 0;
    }
    let after = cluster.freeze_tree();
    let earlier = case.earlier.as_ref().filter(|_| case.on_drift == OnDrift::Keep);
    for path in before.keys().chain(after.keys()).chain(case.desired.keys()) {
        let is_written = was_written(path, &before, &after);
        let is_changed = |path: &String| earlier.is_none_or(|it| it.get(path) != case.desired.get(path));
        if is_shared && (is_below(path, "z") || (is_below(path, "y") && before.contains_key(path))) {
            assert!(!is_written, "{path} is an application's; {context}");
        } else if let Some(wanted) = case.desired.get(path).filter(|_| is_changed(path)) {
            let found = cluster.properties(path);
            let is_unreadable = found.is_none() && after.contains_key(path);
            // Under `keep`, only the keys that the commit changes must follow it.
            let merged = earlier.and_then(|it| it.get(path)).zip(found.as_ref());
            let is_merged = merged.is_some_and(|(old, found)| {
                let mut keys = old.keys().chain(wanted.keys());
                keys.all(|key| old.get(key) == wanted.get(key) || found.get(key) == wanted.get(key))
            });
            assert!(
                is_unreadable || is_merged || found.as_ref() == Some(wanted),
                "{path} is {found:?}; {context}"
            );
        } else if is_written && !is_changed(path) {
            let is_parent = case
                .desired
                .keys()
                .any(|below| below.starts_with(path) && is_changed(below));
            // A top-level node that only one of the commits has brings all below it along.
            assert!(
                (is_parent && !before.contains_key(path)) || is_changed(&path[..2].to_owned()),
                "{path} was to stay; {context}"
            );
        }
    }
    assert!(plan_of(&cluster.plan(&case, Mode::Plan)).is_empty(), "{context}");
    plan_of(&planned).kept_drift.len()
}

#[test]
fn sync_writes_only_git_owned_data_and_preserves_drift_in_keep_mode() {
    let (repository, seeds) = (Repository::new(), seeds());
    let kept: usize = seeds.iter().map(|seed| play(*seed, &repository)).sum();
    assert!(kept > 0 || seeds.len() == 1, "no case had drift to keep");
}
