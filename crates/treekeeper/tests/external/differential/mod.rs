//! memkeeper against Apache ZooKeeper: both get the same random requests, and every byte of their replies is
//! compared.
//!
//! `TREEKEEPER_SEQUENCES=10000 cargo test -p treekeeper --test external differential::` is the long form;
//! `TREEKEEPER_SEED=17` runs one seed again, and with both set that many from that seed on.

mod client;
mod generator;
mod pair;
mod play;
mod reading;
mod report;
mod sequence;

use std::time::Instant;

use memkeeper::database::Request;
use treekeeper_testkit::launcher::other_version;

use pair::{Pair, Types};
use sequence::Action;

/// The default number of sequences.
const SEQUENCES: u64 = 500;
/// Reported differences per pair of servers, before giving up.
const REPORTS_MAX: usize = 3;

#[test]
fn memkeeper_and_zookeeper_reply_identically_to_random_requests() {
    let (first, count) = asked();
    let seeds = first..first + count;
    let begin = Instant::now();
    let played = std::thread::scope(|scope| {
        let play = |types| {
            let seeds: Vec<u64> = seeds.clone().filter(|seed| Types::of(*seed) == types).collect();
            scope.spawn(move || play_seeds(types, &seeds))
        };
        let threads = [play(Types::Extended), play(Types::Plain)];
        threads.map(|thread| thread.join().expect("playing doesn't panic"))
    });
    let requests: usize = played.iter().map(|played| played.requests).sum();
    let reports: Vec<String> = played.into_iter().flat_map(|played| played.reports).collect();
    println!(
        "differential sequences: {count} ({requests} requests), {} differences",
        reports.len()
    );
    println!("differential time: {} s", begin.elapsed().as_secs());
    assert!(reports.is_empty(), "{}", reports.join("\n"));
}

struct Played {
    requests: usize,
    reports: Vec<String>,
}

fn play_seeds(types: Types, seeds: &[u64]) -> Played {
    let mut played = Played {
        requests: 0,
        reports: Vec::new(),
    };
    for seed in seeds {
        let mut pair = Pair::lock(types);
        let mut sequence = generator::sequence(*seed);
        if other_version().is_some() {
            sequence.steps.retain(|step| is_of_every_release(&step.action));
        }
        match pair.compare(&sequence) {
            Ok(requests) => played.requests += requests,
            Err(difference) => {
                let text = report::report(&mut pair, sequence, difference);
                played.reports.push(format!(
                    "TREEKEEPER_SEED={seed} shows a difference ({types:?} types):\n{text}"
                ));
                if played.reports.len() == REPORTS_MAX {
                    break;
                }
            }
        }
    }
    played
}

/// Returns whether the answer to an action is the same in every release: memkeeper answers as 3.8.0, which also counts
/// frames that can't be read, and knows a `check` by itself.
fn is_of_every_release(action: &Action) -> bool {
    !matches!(
        action,
        Action::Bytes { .. } | Action::Call(Request::Check(_) | Request::Unknown(_))
    )
}

/// Returns the first seed and the number of sequences, as the environment says.
fn asked() -> (u64, u64) {
    let number = |name| {
        let text = std::env::var(name).ok()?;
        Some(
            text.parse()
                .unwrap_or_else(|_| panic!("{name} is no number: {text}")),
        )
    };
    match (number("TREEKEEPER_SEED"), number("TREEKEEPER_SEQUENCES")) {
        (None, count) => (0, count.unwrap_or(SEQUENCES)),
        (Some(seed), count) => (seed, count.unwrap_or(1)),
    }
}
