//! Seeds of the simulator, none of which may show a violation of I1 to I14, of S1 to S10 of daemons, of A1 to A5 of agents,
//! or of P1 to P15 of promotion.
//!
//! `cargo run --profile sim -p treekeeper-sim -- --first 10000 --seeds 1000000` is the long form.

use treekeeper_sim::{Options, programme};

/// How many seeds are played, unless `TREEKEEPER_SIM_SEEDS` says otherwise. Fewer seeds, as in the unoptimized run of
/// CI, are too small a sample for the floors.
const SEEDS: u64 = 3_000;

/// What must happen at least this often in every thousand seeds, or the seeds prove little.
const FLOORS: [(&str, u64); 77] = [
    ("backed up", 1_000),
    ("not backed up", 20),
    ("drift kept", 100),
    ("applied in batches", 500),
    ("outcome: applied", 5_000),
    ("outcome: refused", 1_000),
    ("outcome: in sync", 1_000),
    ("outcome: lock held", 500),
    ("outcome: invalid", 500),
    ("legacy syncs", 500),
    ("crashes", 300),
    ("fault: reply lost", 100),
    ("fault: request lost", 100),
    ("fault: session expired before", 100),
    ("fault: paused after", 100),
    ("fault: clock jump", 100),
    ("all stop by a host", 100),
    ("deploy failed", 100),
    ("version set ahead", 100),
    ("another directory", 200),
    ("operator: stop", 200),
    ("edits", 1_000),
    ("rollbacks", 500),
    ("pushed: quiet", 500),
    ("protection remembered", 50),
    ("operator: unpin", 50),
    ("operator: resume", 300),
    ("applies of saved plans", 300),
    ("plans that the server was asked about", 300),
    ("znodes read by a guess", 3_000),
    ("history: entry removed", 100),
    ("pushed: rewritten", 50),
    ("restored: a single server", 200),
    ("restored: an ensemble", 200),
    ("restored: a lock that was released", 20),
    ("restored: between two batches", 10),
    ("refused by a server that is behind", 500),
    ("agent: killed in a deploy", 100),
    ("agent: rebooted", 100),
    ("agent: session expired in a deploy", 100),
    ("agent: waited for a canary", 500),
    ("agent: waited for a lock without a session", 30),
    ("agent: waited for a slot", 300),
    ("agent: waited for its twin", 10),
    ("agent: waited in a queue", 300),
    ("daemon: hooks", 500),
    ("daemon: crashed", 100),
    ("daemon: healed", 300),
    ("daemon: contested", 1),
    ("daemon: trees remembered", 300),
    ("daemon: actions", 30),
    ("promotion: pushed a bad value", 50),
    ("promotion: reverted", 5),
    ("promotion: automatic rollbacks", 10),
    ("promotion: automatic stops", 5),
    ("promotion: failures notified", 40),
    ("promotion: edited by hand", 30),
    ("promotion: approved", 10),
    ("promotion: rejected", 3),
    ("promotion: retried", 3),
    ("promotion: stages stopped without one cluster", 3),
    ("promotion: stages resumed", 3),
    ("only the URL: syncs refused", 30),
    ("only the URL: rollbacks", 2),
    ("only the URL: rollbacks that left steps owed", 1),
    ("promotion: reloads", 100),
    ("promotion: configurations reloaded", 10),
    ("promotion: ACLs checked", 50),
    ("promotion: pauses damaged", 5),
    ("daemon: queued rollbacks", 2),
    ("daemon: queued restores", 2),
    ("daemon: pinned again", 2),
    ("solr: caught up", 2),
    ("solr: loaded", 100),
    ("solr: nodes lost", 30),
    ("solr: refused", 2),
    ("solr: timed out", 5),
];

fn seeds() -> u64 {
    std::env::var("TREEKEEPER_SIM_SEEDS").map_or(SEEDS, |seeds| seeds.parse().expect("a number"))
}

#[test]
fn invariants_hold_for_every_seed() {
    let seeds = seeds();
    let played = programme::play(0..seeds, &Options::default(), false);
    if let Some(violation) = played.violations.first() {
        panic!("{violation}");
    }
    let counts = &played.counts;
    assert!(counts.get("syncs") >= seeds);
    let floors: &[_] = if seeds < SEEDS { &[] } else { &FLOORS };
    for (what, floor) in floors {
        let least = floor * seeds / 1_000;
        assert!(
            counts.get(what) >= least,
            "{what}: {} times only, {least} at least",
            counts.get(what)
        );
    }
    println!(
        "simulator seeds: {}, syncs: {}, faults: {}, violations: {}",
        played.seeds,
        counts.get("syncs"),
        counts.get("faults"),
        played.violations.len()
    );
}

#[test]
fn following_the_suggested_next_step_is_safe_and_terminates() {
    let options = Options {
        is_on_call: true,
        ..Options::default()
    };
    let played = programme::play(0..seeds().div_ceil(7), &options, false);
    assert_eq!(played.violations.first().map(ToString::to_string), None);
    if seeds() < SEEDS {
        return;
    }

    for what in [
        "rollbacks",
        "syncs",
        "decisions",
        "waits",
        "incomplete syncs",
        "broken hosts",
        "absent hosts",
        "holding hosts",
        "holds during a fetch",
        "needless rollbacks",
        "attributed commits",
        "restores",
        "stops over failed trees lifted",
        "removed keys",
        "amended commits",
        "plans after a rollback by hand",
        "failures with two causes",
    ] {
        assert!(played.counts.get(&format!("on call: {what}")) >= 10, "{what}");
    }
    for (what, floor) in [
        ("only the URL: syncs refused", 10),
        ("only the URL: rollbacks", 10),
        ("on call: reloads after a rollback with only the URL", 3),
    ] {
        assert!(played.counts.get(what) >= floor, "{what}");
    }
}

#[test]
fn next_steps_hold_for_regression_seeds() {
    let options = Options {
        is_on_call: true,
        ..Options::default()
    };
    for seed in [269, 336, 1_025, 1_274] {
        let played = treekeeper_sim::run(seed, &options);
        assert_eq!(played.err().map(|violation| violation.to_string()), None);
    }
}

#[test]
fn same_seed_produces_the_same_run() {
    let options = Options::default();
    for seed in 0..seeds().div_ceil(8).min(20) {
        let once = treekeeper_sim::run(seed, &options).map_err(|violation| violation.to_string());
        let again = treekeeper_sim::run(seed, &options).map_err(|violation| violation.to_string());
        assert_eq!(once, again, "seed {seed}");
    }
}

#[test]
fn a_digest_depends_only_on_its_seed() {
    for has_stages in [false, true] {
        let options = Options {
            has_stages,
            ..Options::default()
        };
        let [once, again, other] = [1, 1, 2].map(|seed| treekeeper_sim::digest(seed, &options));
        assert!(once == again && once != other);
    }
}

#[test]
fn a_superseded_sync_reports_what_it_overwrote_without_a_backup() {
    let played = treekeeper_sim::run(78_094, &Options::default());
    assert_eq!(played.err().map(|violation| violation.to_string()), None);
}

#[test]
fn znode_with_keys_of_two_earlier_commits_is_backed_up() {
    let played = treekeeper_sim::run(2_165, &Options::default());
    assert_eq!(played.err().map(|violation| violation.to_string()), None);
}

#[test]
fn invariants_hold_for_regression_seeds() {
    for seed in [
        2_266, 3_230, 3_281, 3_684, 4_591, 6_552, 7_012, 7_177, 11_816, 14_948, 15_769, 19_307, 20_036,
    ] {
        let played = treekeeper_sim::run(seed, &Options::default());
        assert_eq!(played.err().map(|violation| violation.to_string()), None);
    }
}
