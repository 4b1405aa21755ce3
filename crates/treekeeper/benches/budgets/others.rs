//! A one-shot sync of Solr configsets beside what people use instead: a kazoo script.

use std::fs;
use std::process::Command;
use std::time::Duration;

use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::proxy::distant;
use treekeeper_testkit::repository::Repository;

use crate::measure::{Budget, Report, Samples, timed};
use crate::program::Program;
use crate::shape::{self, CONFIGSET_FILES, Shape};
use crate::support::locks::python;
use crate::support::other_client::OtherClient;
use crate::{Options, process};

const KAZOO_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/budgets/upload.py");
/// The round trip to a server in another region.
pub const FAR_ROUND_TRIP: Duration = Duration::from_millis(50);

/// Measures the first sync of many files, and a sync of a few changed ones.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    first(options, zookeeper, report);
    changed(500, &options.often(), zookeeper, report);
    changed_far_away(options, zookeeper, report);
    changed(options.znodes / 5, options, zookeeper, report);
}

fn first(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let count = options.znodes / 5;
    let program = configsets(count, &zookeeper.chroot());
    let turn = |_| {
        // A machine without a mirror also lacks the files beside it.
        let mirror = program.repository().place("mirror.git");
        let _ = fs::remove_dir_all(&mirror);
        for entry in fs::read_dir(mirror.parent().unwrap()).unwrap().flatten() {
            if entry.file_name().to_string_lossy().starts_with("mirror.git") {
                fs::remove_file(entry.path()).unwrap();
            }
        }
        let ours = process::run(&mut program.command_at(&zookeeper.chroot(), &["sync"]));
        let clone = tempfile::tempdir().unwrap();
        let cloning = timed(|| {
            program
                .repository()
                .git(&["clone", "--quiet", ".", clone.path().to_str().unwrap()])
        })
        .0;
        let script = kazoo(program.repository(), &zookeeper.chroot());
        (ours, cloning + script)
    };
    // The server compiles its code in the first turn.
    turn(0);
    let (ours, cloned): (Vec<f64>, Vec<f64>) = (0..options.runs).map(turn).unzip();
    let [ours, cloned] = [ours, cloned].map(Samples::new);
    report.add(
        &format!("first `sync` of {count} files"),
        ours.ms(),
        format!("`git clone` and the kazoo script: {}", cloned.ms()),
        ours.median() / cloned.median(),
        Budget::times_as_fast(1.5),
    );
}

fn changed(count: usize, options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let program = configsets(count, &zookeeper.chroot());
    let (repository, theirs) = (program.repository(), zookeeper.chroot());
    process::run(&mut program.command(&["sync"]));
    kazoo(repository, &theirs);

    let turn = |run| {
        let changed = (0..count / 100).map(|set| Shape::Solr.changed(set, run));
        shape::commit(repository, &changed.collect::<Vec<_>>());
        repository.point_at("main");
        let ours = process::run(&mut program.command(&["sync", "--branch", "main"]));
        (ours, kazoo(repository, &theirs))
    };
    let (ours, scripts): (Vec<f64>, Vec<f64>) = (1..=options.runs).map(turn).unzip();
    let (name, text) = Shape::Solr.changed(0, options.runs);
    assert_eq!(OtherClient::connect(&theirs).text(&format!("/{name}")), text);

    let [ours, scripts] = [ours, scripts].map(Samples::new);
    report.add(
        &format!("`sync` of {count} files, 1 % changed"),
        ours.ms(),
        format!("kazoo script: {}", scripts.ms()),
        ours.median() / scripts.median(),
        Budget::times_as_fast(2.0),
    );
}

/// Measures a sync of one change in 500 files over a slow link, where round trips decide.
fn changed_far_away(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let (near, theirs) = (zookeeper.chroot(), zookeeper.chroot());
    let program = configsets(500, &distant(&near, FAR_ROUND_TRIP));
    let repository = program.repository();
    let theirs = distant(&theirs, FAR_ROUND_TRIP);
    process::run(&mut program.command(&["sync"]));
    kazoo(repository, &theirs);

    let turn = |run| {
        shape::commit(repository, &[Shape::Solr.changed(0, run)]);
        repository.point_at("main");
        let ours = process::run(&mut program.command(&["sync", "--branch", "main"]));
        (ours, kazoo(repository, &theirs))
    };
    let (ours, scripts): (Vec<f64>, Vec<f64>) = (1..=options.runs).map(turn).unzip();
    let (name, text) = Shape::Solr.changed(0, options.runs);
    assert_eq!(OtherClient::connect(&near).text(&format!("/{name}")), text);

    let [ours, scripts] = [ours, scripts].map(Samples::new);
    report.add(
        &format!(
            "`sync` of 500 files, one changed, {} ms from the server",
            FAR_ROUND_TRIP.as_millis()
        ),
        ours.ms(),
        format!("kazoo script: {}", scripts.ms()),
        ours.median() / scripts.median(),
        Budget::AtMost(1.25),
    );
}

/// Returns the program with a repository of this many files, which has a work tree for the script.
fn configsets(count: usize, connect: &str) -> Program {
    let repository = Repository::new();
    shape::commit(&repository, &Shape::Solr.files(count / CONFIGSET_FILES));
    repository.point_at("main");
    Program::of(repository, connect)
}

fn kazoo(repository: &Repository, connect: &str) -> f64 {
    let directory = repository.path().join("configs");
    process::run(
        Command::new(python())
            .args([KAZOO_SCRIPT, connect, "/configs"])
            .arg(directory),
    )
}
