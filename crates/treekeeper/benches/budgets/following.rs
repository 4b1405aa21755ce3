//! One changed value in trees of several shapes and sizes: from the webhook to the new version, and as a one-shot sync.

use std::thread;
use std::time::Instant;

use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::repository::Repository;

use crate::daemon::{Daemon, PACE};
use crate::measure::{Budget, Report, Samples};
use crate::plot::Series;
use crate::program::Program;
use crate::raw::Raw;
use crate::server::split;
use crate::shape::{self, Shape};
use crate::{Options, process};

const SMALL: usize = 1_000;
/// Pushes that are not measured: the server compiles its code in them.
const WARM_UP: usize = 2;

/// A tree and its daemon.
struct Served {
    daemon: Daemon,
    connect: String,
    groups: usize,
}

/// Measures a shape at three sizes, and returns the curves of `serve` and of `sync`.
pub fn measure(shape: Shape, options: &Options, zookeeper: &ZooKeeper, report: &mut Report) -> [Series; 2] {
    let sizes = [SMALL, options.znodes / 5, options.znodes * 2];
    let served = sizes.map(|znodes| start(shape, znodes, zookeeper));
    let pushes = pushes(shape, &served, options);
    add_growth(
        shape,
        sizes[2],
        [&pushes[2], &pushes[0]],
        if matches!(shape, Shape::Solr | Shape::SolrWithRules) {
            Budget::None
        } else {
            Budget::AtMost(2.0)
        },
        report,
    );
    let syncs = served.map(|Served { daemon, groups, .. }| {
        let program = daemon.stop();
        let sync = |run: usize| {
            shape::commit(
                program.repository(),
                &[shape.changed(run % groups, 1_000_000 + run)],
            );
            process::run(&mut program.command(&["sync"]))
        };
        Samples::new((0..options.runs).map(sync).collect())
    });
    let work = format!("`sync`, one changed value, {}, {} znodes", shape.name(), sizes[2]);
    let (baseline, ratio) = (
        format!("{SMALL} znodes: {}", syncs[0].ms()),
        syncs[2].median() / syncs[0].median(),
    );
    report.add(&work, syncs[2].ms(), baseline, ratio, Budget::None);
    [("serve", &pushes[..]), ("sync", &syncs[..])].map(|(command, samples)| Series {
        name: format!("{command}: {}", shape.name()),
        points: sizes
            .into_iter()
            .zip(samples.iter().map(Samples::median))
            .collect(),
    })
}

/// Measures tree files with overlays at ten times the usual size, and the daemon's memory from its first sync on.
pub fn million(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let (shape, znodes) = (Shape::Overlays, options.znodes * 10);
    let served = [SMALL, znodes].map(|znodes| start(shape, znodes, zookeeper));
    let pushes = pushes(shape, &served, options);
    add_growth(
        shape,
        znodes,
        [&pushes[1], &pushes[0]],
        Budget::AtMost(3.0),
        report,
    );
    let megabytes = served[1].daemon.peak_bytes() as f64 / 1e6;
    let work = format!("`serve`, peak memory in MB, {znodes} znodes");
    report.add(
        &work,
        format!("{megabytes:.0} MB"),
        "-".to_owned(),
        megabytes,
        Budget::AtMost(500.0),
    );
}

fn add_growth(
    shape: Shape,
    znodes: usize,
    [large, small]: [&Samples; 2],
    budget: Budget,
    report: &mut Report,
) {
    report.add(
        &format!("`serve`, one changed value, {}, {znodes} znodes", shape.name()),
        large.ms(),
        format!("{SMALL} znodes: {}", small.ms()),
        large.median() / small.median(),
        budget,
    );
}

/// Starts a daemon on an empty cluster, and waits until it has deployed the tree and compared it.
fn start(shape: Shape, znodes: usize, zookeeper: &ZooKeeper) -> Served {
    let (connect, repository, groups) = (zookeeper.chroot(), Repository::new(), shape.groups(znodes));
    shape::commit(&repository, &shape.files(groups));
    let daemon = Daemon::on(Program::of(repository, &connect), &connect, &[]);
    daemon.wait_until(|| daemon.status().contains(r#""state": "ok""#));
    daemon.settle();
    Served {
        daemon,
        connect,
        groups,
    }
}

/// Pushes to the daemons in turn, so that other load affects all of them.
fn pushes(shape: Shape, served: &[Served], options: &Options) -> Vec<Samples> {
    let mut seconds = vec![Vec::new(); served.len()];
    for push in 1..=WARM_UP + options.often().runs {
        for (
            Served {
                daemon,
                connect,
                groups,
            },
            seconds,
        ) in served.iter().zip(&mut seconds)
        {
            shape::commit(
                daemon.program.repository(),
                &[shape.changed(push * 7 % groups, 100_000 + push)],
            );
            thread::sleep(PACE / served.len() as u32);
            let (address, chroot) = split(connect);
            let (written, begin) = (
                Raw::connect(address).watch(&format!("{chroot}/hosts")),
                Instant::now(),
            );
            daemon.push();
            seconds.push((written.join().expect("the version changes") - begin).as_secs_f64());
        }
    }
    seconds
        .iter()
        .map(|all| Samples::new(all[WARM_UP..].to_vec()))
        .collect()
}
