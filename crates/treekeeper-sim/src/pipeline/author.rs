//! Pushes the commits of a fleet: good ones, ones with a bad value, ones that change no file, broken ones and reverts.
//!
//! A commit that changes a root never keeps a bad value: nothing could tell it from a fix.

use std::rc::Rc;

use serde_json::Value;

use crate::actors::{Fleet, Scene, Setting};
use crate::commit::{Commit, FileModel, Properties, READER, READERS};
use crate::generate;
use crate::planted::{Harm, Planted, SOLR_FILE, VALUE};
use crate::random::Random;

/// The znodes that every commit defines below `/app`.
pub(super) const PATHS: [&str; 3] = ["/app/a", "/app/b", SOLR_FILE];

/// A znode with one key, which only some commits define.
pub(super) const GROUP: &str = "/app/group";

/// Returns the first commit.
pub(super) fn first(random: &mut Random, setting: &Setting) -> Commit {
    let nodes = PATHS.map(|path| (path.to_owned(), good(random, setting)));
    let file = FileModel {
        name: "app.zk".to_owned(),
        nodes: nodes
            .into_iter()
            .chain(
                ["/app", "/app/configs", "/app/configs/shop"]
                    .map(|path| (path.to_owned(), Properties::new())),
            )
            .collect(),
    };
    generate::finished(random, None, vec![file])
}

/// Pushes a commit with a new tree and no bad value.
pub(super) fn push_good(scene: &Scene) -> Rc<Commit> {
    push_files(scene, "pushed", changed(scene).0)
}

/// Pushes a good commit that changes Solr's file.
pub(super) fn push_for_solr(scene: &Scene) -> Rc<Commit> {
    let (mut files, _) = changed(scene);
    let value = scene.world.draw(|random| good(random, &scene.setting));
    files[0].nodes.insert(SOLR_FILE.to_owned(), value);
    push_files(scene, "pushed", files)
}

/// Pushes a good commit that needs several transactions.
pub(super) fn push_large(scene: &Scene) {
    let (mut files, _) = changed(scene);
    for number in 0..2 * scene.setting.operations_max {
        files[0].nodes.insert(
            format!("/app/n{number}"),
            scene.world.draw(|random| good(random, &scene.setting)),
        );
    }
    push_files(scene, "pushed", files);
}

/// Pushes a good commit that defines [`GROUP`].
pub(super) fn push_group(scene: &Scene) {
    let (mut files, _) = changed(scene);
    for path in [GROUP.to_owned(), format!("{GROUP}/key")] {
        let value = scene.world.draw(|random| good(random, &scene.setting));
        files[0].nodes.insert(path, value);
    }
    push_files(scene, "pushed", files);
}

/// Pushes a good commit that does not define [`GROUP`].
pub(super) fn push_without_group(scene: &Scene) {
    let (mut files, _) = changed(scene);
    files[0].nodes.retain(|path, _| !path.starts_with(GROUP));
    push_files(scene, "pushed", files);
}

/// Pushes a commit that changes no file.
pub(super) fn push_quiet(scene: &Scene) {
    push_files(scene, "pushed: quiet", scene.repository.tip().files.clone());
}

/// Replaces the newest commit by a good one, with a force push.
pub(super) fn push_amended(scene: &Scene) {
    let Some(parent) = scene.repository.tip().parent.clone() else {
        return;
    };
    let (files, _) = changed(scene);
    let commit = scene
        .world
        .draw(|random| generate::finished(random, Some(parent), files));
    publish(scene, "pushed: rewritten", commit);
}

/// Pushes a commit that changes only the root of another service.
pub(super) fn push_other_service(scene: &Scene) {
    let tip = scene.repository.tip();
    if tip
        .desired
        .nodes
        .values()
        .any(|node| Planted::among(node).is_some())
    {
        return;
    }

    push_other_service_over(scene, &tip);
}

/// Pushes the files of a commit, with a new value in the root of another service.
pub(super) fn push_other_service_over(scene: &Scene, base: &Commit) {
    let mut files = base.files.clone();
    let value = scene.world.draw(|random| good(random, &scene.setting));
    files[0].nodes.insert("/appendix".to_owned(), value);
    push_files(scene, "pushed: another service", files);
}

fn push_files(scene: &Scene, what: &'static str, files: Vec<FileModel>) -> Rc<Commit> {
    let parent = Some(scene.repository.tip().revision.clone());
    publish(
        scene,
        what,
        scene
            .world
            .draw(|random| generate::finished(random, parent, files)),
    )
}

/// Pushes a commit with a file that no parser accepts.
pub(super) fn push_broken(scene: &Scene) {
    let (parent, files) = (Some(scene.repository.tip().revision.clone()), changed(scene).0);
    let commit = scene.world.draw(|random| {
        let commit = generate::finished(random, parent, files);
        generate::with_error(random, commit)
    });
    publish(scene, "pushed: broken", commit);
}

fn publish(scene: &Scene, what: &'static str, commit: Commit) -> Rc<Commit> {
    scene.world.count(what);
    scene
        .world
        .trace(|| format!("{what} {}: {:?}", commit.revision, commit.desired.nodes));
    let commit = scene.repository.push(commit);
    scene.daemons.hooks.set(());
    commit
}

/// Takes back the newest commit, unless that would bring a bad value back.
pub(super) fn revert(fleet: &Fleet, tip: &Commit) {
    let scene = &fleet.clusters[0].scene;
    let parent = tip
        .parent
        .as_ref()
        .and_then(|parent| scene.repository.get(parent));
    let is_good = |it: &Rc<Commit>| {
        it.desired
            .nodes
            .values()
            .all(|node| Planted::among(node).is_none())
    };
    if let Some(parent) = parent.filter(|it| is_good(it) && it.desired != tip.desired) {
        push_files(scene, "promotion: reverted", parent.files.clone());
        if let Some(checker) = &fleet.checker {
            checker
                .borrow_mut()
                .revert(&tip.revision, &parent.revision, scene.world.now());
        }
    }
}

/// Returns the files of the newest commit without its bad value and with one znode changed, and the path of that.
fn changed(scene: &Scene) -> (Vec<FileModel>, &'static str) {
    let mut files = scene.repository.tip().files.clone();
    files[0].nodes.retain(|path, _| path.starts_with("/app"));
    let changed = scene.world.draw(|random| *random.pick(&PATHS));
    for (path, properties) in &mut files[0].nodes {
        if path == changed || Planted::among(properties).is_some() {
            *properties = scene.world.draw(|random| good(random, &scene.setting));
        }
    }
    (files, changed)
}

/// Pushes a new bad value, in one of the usual znodes or in a new top-level one.
pub(super) fn push_bad(fleet: &Fleet, harm: Harm) {
    let scene = &fleet.clusters[0].scene;
    let change = changed(scene);
    let stage = scene.world.below(fleet.stages.len() as u64 + 1).saturating_sub(1);
    plant(fleet, change, harm, stage as usize);
}

/// Pushes a new bad value that harms this stage and the later ones.
pub(super) fn push_bad_for(fleet: &Fleet, harm: Harm, stage: usize) {
    plant(fleet, changed(&fleet.clusters[0].scene), harm, stage);
}

fn plant(fleet: &Fleet, change: (Vec<FileModel>, &str), harm: Harm, stage: usize) {
    let scene = &fleet.clusters[0].scene;
    let world = &scene.world;
    let (mut files, path) = change;
    let harm = match harm {
        // Without a soak there are too few checks.
        Harm::Flapping if fleet.stages[stage].soak.is_zero() => Harm::Unhealthy,
        Harm::Unhealthy if scene.setting.reloads && world.below(3) == 0 => Harm::Refused,
        harm => harm,
    };
    let number = scene.repository.tip_place() as u64;
    let is_root = harm == Harm::Unhealthy && world.below(5) == 0;
    let path = if is_root {
        format!("/new{number}")
    } else {
        path.to_owned()
    };
    let value = Value::from(Planted { harm, stage, number }.text());
    files[0]
        .nodes
        .entry(path)
        .or_default()
        .insert(VALUE.to_owned(), value);
    push_files(scene, "promotion: pushed a bad value", files);
}

fn good(random: &mut Random, setting: &Setting) -> Properties {
    let reader = setting
        .data
        .has_acl_rules
        .then(|| (READER, Value::from(*random.pick(&READERS))));
    let properties = reader
        .into_iter()
        .chain([(VALUE, Value::from(random.below(1 << 40)))]);
    properties.map(|(name, value)| (name.to_owned(), value)).collect()
}
