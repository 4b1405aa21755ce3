//! A one-shot sync of Solr configsets beside what people use instead: a kazoo script, and `zkCli.sh` fed from a file.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs::{self, File};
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
const FAR_ROUND_TRIP: Duration = Duration::from_millis(50);
/// Where Debian has it.
const ZK_CLI: &str = "/usr/share/zookeeper/bin/zkCli.sh";

/// Measures the first sync of many files, and a sync of a few changed ones.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    first(options, zookeeper, report);
    changed(500, 3.5, &options.often(), zookeeper, report);
    changed_far_away(options, zookeeper, report);
    changed(options.znodes / 5, 6.0, options, zookeeper, report);
}

fn first(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let count = options.znodes / 5;
    let (program, files) = configsets(count, &zookeeper.chroot());
    let turn = |_| {
        let _ = fs::remove_dir_all(program.repository().place("mirror.git"));
        let ours = process::run(&mut program.command_at(&zookeeper.chroot(), &["sync"]));
        let clone = tempfile::tempdir().unwrap();
        let cloning = timed(|| {
            program
                .repository()
                .git(&["clone", "--quiet", ".", clone.path().to_str().unwrap()])
        })
        .0;
        let script = kazoo(program.repository(), &zookeeper.chroot());
        ((ours, script), cloning + script)
    };
    // The server compiles its code in the first turn.
    turn(0);
    let (times, cloned): ((Vec<f64>, Vec<f64>), Vec<f64>) = (0..options.runs).map(turn).unzip();
    let [ours, cloned] = [times.0.clone(), cloned].map(Samples::new);
    let zk_cli = zk_cli("create", &files, program.repository(), &zookeeper.chroot());
    add(
        &format!("first `sync` of {count} files"),
        times,
        zk_cli,
        Budget::None,
        report,
    );
    report.add(
        "the same, times faster",
        ours.ms(),
        format!("`git clone` and the script: {}", cloned.ms()),
        cloned.median() / ours.median(),
        Budget::AtLeast(1.5),
    );
}

fn changed(count: usize, times_faster: f64, options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let (program, files) = configsets(count, &zookeeper.chroot());
    let (repository, theirs) = (program.repository(), zookeeper.chroot());
    process::run(&mut program.command(&["sync"]));
    kazoo(repository, &theirs);
    let clones = tempfile::tempdir().unwrap();
    let [checkout, bare] = ["checkout", "bare"].map(|name| clones.path().join(name).display().to_string());
    repository.git(&["clone", "--quiet", "--no-local", ".", &checkout]);
    repository.git(&["clone", "--quiet", "--no-local", "--bare", ".", &bare]);

    let mut ours = Vec::new();
    let mut scripts = Vec::new();
    let mut with_pulls = Vec::new();
    let mut fetches = Vec::new();
    for run in 1..=options.runs {
        let changed = (0..count / 100).map(|set| Shape::Solr.changed(set, run));
        shape::commit(repository, &changed.collect::<Vec<_>>());
        repository.point_at("main");

        ours.push(process::run(&mut program.command(&["sync", "--branch", "main"])));
        let (pull, _) = timed(|| repository.git(&["-C", &checkout, "pull", "--quiet", "--ff-only"]));
        let script = kazoo(repository, &theirs);
        scripts.push(script);
        with_pulls.push(pull + script);
        fetches.push(timed(|| repository.git(&["-C", &bare, "fetch", "--quiet", "origin", "main:main"])).0);
    }

    let (name, text) = Shape::Solr.changed(0, options.runs);
    assert_eq!(OtherClient::connect(&theirs).text(&format!("/{name}")), text);
    let zk_cli = zk_cli("set", &files, repository, &theirs);
    add(
        &format!("`sync` of {count} files, 1 % changed"),
        (ours.clone(), scripts),
        zk_cli,
        Budget::AtLeast(times_faster),
        report,
    );

    let [ours, with_pulls, fetches] = [ours, with_pulls, fetches].map(Samples::new);
    report.add(
        "the same, times faster",
        ours.ms(),
        format!("`git pull` and the script: {}", with_pulls.ms()),
        with_pulls.median() / ours.median(),
        Budget::None,
    );
    report.add(
        "the same, times as long",
        ours.ms(),
        format!("`git fetch` alone: {}", fetches.ms()),
        ours.median() / fetches.median(),
        Budget::None,
    );
}

/// Measures a sync of one change in 500 files over a slow link, where round trips decide.
fn changed_far_away(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let (near, theirs) = (zookeeper.chroot(), zookeeper.chroot());
    let (program, _) = configsets(500, &distant(&near, FAR_ROUND_TRIP));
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

/// Returns a repository of this many files, with a work tree for the script, and those files.
fn configsets(count: usize, connect: &str) -> (Program, Vec<shape::File>) {
    let (repository, mut files) = (Repository::new(), Shape::Solr.files(count / CONFIGSET_FILES));
    shape::commit(&repository, &files);
    repository.point_at("main");
    files.retain(|(name, _)| name.starts_with("configs/"));
    (Program::of(repository, connect), files)
}

fn kazoo(repository: &Repository, connect: &str) -> f64 {
    let directory = repository.path().join("configs");
    process::run(
        Command::new(python())
            .args([KAZOO_SCRIPT, connect, "/configs"])
            .arg(directory),
    )
}

/// Writes every file by a command of its own, as one line: `zkCli.sh` cannot compare, and reads no line breaks.
fn zk_cli(verb: &str, files: &[shape::File], repository: &Repository, connect: &str) -> f64 {
    let directories = files
        .iter()
        .flat_map(|(name, _)| name.match_indices('/').map(|(end, _)| &name[..end]));
    let directories: BTreeSet<&str> = directories.filter(|_| verb == "create").collect();
    let mut script: String = directories
        .iter()
        .map(|name| format!("create /{name}\n"))
        .collect();
    for (name, text) in files {
        let _ = writeln!(script, "{verb} /{name} \"{}\"", text.replace('\n', " "));
    }
    let path = repository.place("commands");
    fs::write(&path, script + "quit\n").expect("a file");
    let mut command = Command::new(ZK_CLI);
    command
        .args(["-server", connect])
        .stdin(File::open(path).expect("a file"));
    let (seconds, output) = timed(|| command.output().expect("zkCli.sh starts"));
    let (name, text) = files.last().expect("there are files");
    let written = OtherClient::connect(connect).text(&format!("/{name}"));
    assert_eq!(written, text.replace('\n', " "), "{}", output.status);
    seconds
}

fn add(work: &str, (ours, kazoo): (Vec<f64>, Vec<f64>), zk_cli: f64, budget: Budget, report: &mut Report) {
    let (ours, kazoo) = (Samples::new(ours), Samples::new(kazoo));
    let baselines = [
        (format!("kazoo script: {}", kazoo.ms()), kazoo.median(), budget),
        (
            format!("`zkCli.sh`: {:.0} ms", zk_cli * 1e3),
            zk_cli,
            Budget::None,
        ),
    ];
    for (baseline, seconds, budget) in baselines {
        report.add(
            &format!("{work}, times faster"),
            ours.ms(),
            baseline,
            seconds / ours.median(),
            budget,
        );
    }
}
