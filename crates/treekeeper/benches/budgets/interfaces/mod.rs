//! Every command, page, form and API read beside a sync of one change, which reads every managed znode.
//!
//! Each cluster's times go to standard error. The table has the worst ratio of each interface, and each missed budget.

mod cluster;
mod commands;
mod served;

use std::collections::BTreeMap;

use treekeeper_testkit::launcher::ZooKeeper;

use self::cluster::{Cluster, Distance, Scenario};
use crate::Options;
use crate::measure::{Budget, Report, Samples};
use crate::shape::Shape;

/// There are about a hundred tasks in each scenario.
const RUNS_MAX: usize = 3;

/// The yardstick of a task, and the budget of their ratio.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    /// At most this many syncs.
    Syncs(u8),
    /// Twice as fast as the kazoo script that dumps the same subtree.
    AheadOfScript,
}

const USUAL: Target = Target::Syncs(3);
/// For tasks that read only managed znodes.
const MANAGED: Target = Target::Syncs(2);

/// The seconds of each run of each task in one scenario.
#[derive(Default)]
struct Times {
    syncs: Vec<f64>,
    scripts: Vec<f64>,
    tasks: BTreeMap<Task, Vec<f64>>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Task {
    interface: &'static str,
    name: String,
    target: Target,
}

/// A task's result in one scenario.
struct Timing {
    scenario: String,
    ours: Samples,
    baseline: Samples,
}

/// Measures every task in every scenario.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let runs = options.runs.min(RUNS_MAX);
    let mut worst = BTreeMap::<Task, Timing>::new();
    for scenario in scenarios(options.znodes * 3 / 10) {
        if !scenario.name().contains(&options.only) {
            continue;
        }
        let cluster = Cluster::new(scenario, zookeeper);
        let mut times = Times::default();
        for _ in 0..runs {
            commands::measure(&cluster, &mut times);
        }
        for _ in 0..runs {
            served::measure(&cluster, &mut times);
        }
        cluster.join_stage();
        for _ in 0..runs {
            commands::measure_in_stage(&cluster, &mut times);
        }
        for _ in 0..runs {
            served::measure_in_stage(&cluster, &mut times);
        }
        // An agent comes last, since syncs wait for hosts.
        for _ in 0..runs {
            commands::measure_agent(&cluster, &mut times);
        }

        for (task, seconds) in times.tasks {
            let baseline = match task.target {
                Target::Syncs(_) => &times.syncs,
                Target::AheadOfScript => &times.scripts,
            };
            let timing = Timing {
                scenario: scenario.name(),
                ours: Samples::new(seconds),
                baseline: Samples::new(baseline.clone()),
            };
            let [ours, baseline] = [&timing.ours, &timing.baseline].map(Samples::ms);
            eprintln!(
                "{} | {ours} | {baseline} | {:.2}",
                timing.name(&task),
                timing.ratio()
            );
            if worst.get(&task).is_none_or(|it| it.ratio() < timing.ratio()) {
                worst.insert(task, timing);
            }
        }
    }
    add_rows(&worst, report);
}

fn scenarios(large: usize) -> [Scenario; 9] {
    let scenario = |shape, znodes, distance| Scenario {
        shape,
        znodes,
        distance,
        has_long_history: false,
    };
    [
        scenario(Shape::Solr, large / 60, Distance::Near),
        scenario(Shape::Solr, large, Distance::Near),
        scenario(Shape::Spring, large, Distance::Near),
        scenario(Shape::Deep, large, Distance::Near),
        scenario(Shape::LargeValues, large / 100, Distance::Near),
        Scenario {
            has_long_history: true,
            ..scenario(Shape::Overlays, large / 10, Distance::Near)
        },
        scenario(Shape::Spring, large / 60, Distance::Far),
        scenario(Shape::Solr, large / 10, Distance::Far),
        scenario(Shape::Deep, large / 10, Distance::Far),
    ]
}

/// Adds the worst task of each interface and target, and every other one that misses its budget.
fn add_rows(worst: &BTreeMap<Task, Timing>, report: &mut Report) {
    let mut sorted = Vec::from_iter(worst);
    sorted.sort_by(|one, other| other.1.ratio().total_cmp(&one.1.ratio()));
    sorted.sort_by_key(|(task, _)| (task.interface, task.target));

    let mut group = None;
    for (task, timing) in sorted {
        let (yardstick, budget) = match task.target {
            Target::Syncs(count) => ("`sync`", Budget::AtMost(count.into())),
            Target::AheadOfScript => ("kazoo script", Budget::times_as_fast(2.0)),
        };
        let is_worst = group != Some((task.interface, task.target));
        group = Some((task.interface, task.target));
        if is_worst || !budget.is_met(timing.ratio()) {
            let baseline = format!("{yardstick}: {}", timing.baseline.ms());
            report.add(
                &timing.name(task),
                timing.ours.ms(),
                baseline,
                timing.ratio(),
                budget,
            );
        }
    }
}

impl Times {
    fn add(&mut self, interface: &'static str, name: &str, target: Target, seconds: f64) {
        let task = Task {
            interface,
            name: name.to_owned(),
            target,
        };
        self.tasks.entry(task).or_default().push(seconds);
    }
}

impl Timing {
    fn ratio(&self) -> f64 {
        self.ours.median() / self.baseline.median()
    }

    fn name(&self, task: &Task) -> String {
        format!("{}: `{}`, {}", task.interface, task.name, self.scenario)
    }
}
