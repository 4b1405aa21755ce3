//! Runs seeds: `treekeeper-sim [--seeds N] [--first SEED] [--seed S --trace] [--bug BUG]`.

use std::ops::Range;

use clap::Parser;
use treekeeper_sim::programme::Programme;
use treekeeper_sim::sabotage::Bug;
use treekeeper_sim::{Options, programme};

/// Seeds between two lines of progress.
const STAGE_SEEDS: u64 = 1_000;

/// Runs seeds of the simulator until one shows something wrong.
#[derive(Parser)]
struct Arguments {
    /// How many seeds to run.
    #[arg(long, default_value_t = 1_000)]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Runs this seed only.
    #[arg(long)]
    seed: Option<u64>,
    /// Prints every event.
    #[arg(long)]
    trace: bool,
    /// Prints a digest for each seed, which a refactoring must not change.
    #[arg(long)]
    digest: bool,
    /// Continues after a violation.
    #[arg(long)]
    all: bool,
    /// Makes every seed one about promotion.
    #[arg(long)]
    stages: bool,
    /// Makes every seed one about an operator who follows the next steps.
    #[arg(long)]
    on_call: bool,
    /// Runs with this deliberate bug, which must show.
    #[arg(long, value_enum)]
    bug: Option<Bug>,
}

fn main() -> std::process::ExitCode {
    let arguments = Arguments::parse();
    let options = Options {
        bug: arguments.bug,
        is_printed: arguments.trace,
        is_on_call: arguments.on_call,
        has_stages: arguments.stages || arguments.bug.is_some_and(Bug::needs_stages),
    };
    let (first, seeds) = match arguments.seed {
        Some(seed) => (seed, 1),
        None => (arguments.first, arguments.seeds),
    };
    if arguments.digest {
        for seed in first..first + seeds {
            println!("{seed} {}", treekeeper_sim::digest(seed, &options));
        }
        return std::process::ExitCode::SUCCESS;
    }

    let played = play_in_stages(first..first + seeds, &options, arguments.all);
    played
        .counts
        .iter()
        .for_each(|(what, count)| println!("{count:>10} {what}"));
    println!("{} seeds, {} violations", played.seeds, played.violations.len());
    std::process::ExitCode::from(u8::from(!played.violations.is_empty()))
}

/// Prints violations and progress after each stage, so that a run of hours that is interrupted can be continued.
fn play_in_stages(seeds: Range<u64>, options: &Options, is_all: bool) -> Programme {
    let mut all = Programme::default();
    for first in seeds.clone().step_by(STAGE_SEEDS as usize) {
        let end = seeds.end.min(first + STAGE_SEEDS);
        let stage = programme::play(first..end, options, is_all);
        for violation in &stage.violations {
            println!("{violation}");
        }
        all.seeds += stage.seeds;
        all.counts.merge(&stage.counts);
        all.violations.extend(stage.violations);
        if end == seeds.end || !(is_all || all.violations.is_empty()) {
            break;
        }
        let violations = all.violations.len();
        eprintln!("{violations} violations so far; an interrupted run continues with --first {end}");
    }
    all
}
