//! Seeded runs in which an application writes while syncs and restores succeed, fail and evict: every overwritten value
//! comes back byte for byte, unless its loss was announced.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use treekeeper_testkit::proxy::{Fate, Proxy};
use treekeeper_testkit::random::Random;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

const STEPS: usize = 24;
const ZNODES: usize = 6;
/// Room for a few backups, and transactions so small that most operations need several.
const CONFIG: &str =
    "[backup]\nbytes_max = 50000\n[limits]\ntransaction_bytes = 20000\nbatch_bytes = 20000\n";

/// A value that treekeeper overwrote, with the history entry of that operation.
struct Overwritten {
    number: u64,
    path: String,
    data: Vec<u8>,
}

fn live(fixture: &Fixture) -> BTreeMap<String, Vec<u8>> {
    let paths = (0..ZNODES).map(|number| format!("/app/k{number}"));
    paths
        .filter_map(|path| Some((path.clone(), fixture.session().try_get(&path)?.0)))
        .collect()
}

fn history(fixture: &Fixture) -> BTreeMap<u64, Value> {
    let printed = fixture.treekeeper.stdout(&["history", "--json"]);
    let printed: Value = serde_json::from_str(&printed).unwrap();
    let entries = printed["deployments"].as_array().unwrap().iter();
    entries
        .map(|it| (it["number"].as_u64().unwrap(), it.clone()))
        .collect()
}

fn stored(fixture: &Fixture) -> Vec<String> {
    if fixture.session().exists("/treekeeper/backups") {
        fixture.session().children("/treekeeper/backups")
    } else {
        Vec::new()
    }
}

fn write_some(fixture: &Fixture, random: &mut Random) {
    for _ in 0..=random.below(ZNODES) {
        let path = format!("/app/k{}", random.below(ZNODES));
        let bytes = (0..8 + random.below(7_000)).map(|_| random.next().to_le_bytes()[0]);
        let data: Vec<u8> = [0xff].into_iter().chain(bytes).collect();
        fixture.session().create_if_absent(&path, b"");
        fixture.session().set(&path, &data);
    }
}

/// Runs a command, and in half of the cases interrupts it at one of its transactions.
fn run(fixture: &Fixture, arguments: &[&str], random: &mut Random) {
    let proxy = Proxy::start(fixture.connect());
    let treekeeper = Treekeeper::new(&proxy.connect(fixture.connect()), fixture.repository.path());
    treekeeper.configure(CONFIG);
    let held = if random.happens(50) {
        random.below(6)
    } else {
        1_000
    };
    proxy.hold(held);
    let running = treekeeper.start(&[arguments, &["--lock-wait", "30s"]].concat());
    wait("the end or the transaction", || {
        !running.is_running() || proxy.counted() > held
    });
    if proxy.counted() > held {
        proxy.wait_held(held);
        running.signal("INT");
        proxy.release(held, random.pick(&[Fate::Forward, Fate::Before, Fate::After]));
    }
    running.finish();
}

/// Plays a seed, and returns how many values came back and how many backups were evicted.
fn play(seed: u64) -> (usize, usize) {
    let (fixture, mut random) = (
        Fixture::synced(&[("a.zk", "/app\n  /k0\n  /k1\n")]),
        Random::new(seed),
    );
    let mut overwritten: Vec<Overwritten> = Vec::new();
    for step in 0..STEPS {
        write_some(&fixture, &mut random);
        let (before, parts) = (live(&fixture), stored(&fixture));
        let last = *history(&fixture).keys().last().unwrap();
        match overwritten.last().filter(|_| random.happens(40)) {
            Some(it) => run(&fixture, &["restore", &it.number.to_string()], &mut random),
            None => run(&fixture, &["sync", "--repair"], &mut random),
        }
        let (after, entries) = (live(&fixture), history(&fixture));
        let mut gone: Vec<_> = before
            .into_iter()
            .filter(|(path, data)| after.get(path) != Some(data))
            .collect();
        if gone.is_empty() {
            let is_new_or_gone = |name: &String| parts.contains(name) != stored(&fixture).contains(name);
            let all = parts.iter().cloned().chain(stored(&fixture));
            let changed: Vec<String> = all.filter(is_new_or_gone).collect();
            assert!(
                changed.is_empty(),
                "seed {seed}, step {step}: nothing was overwritten, but {changed:?}"
            );
            continue;
        }
        // Only the application's values begin with this byte; the others are in git.
        gone.retain(|(_, data)| data.starts_with(b"\xff"));
        if gone.is_empty() {
            continue;
        }
        let (&number, entry) = entries.last_key_value().unwrap();
        assert!(
            number > last,
            "seed {seed}, step {step}: values were overwritten without an entry"
        );
        if entry["not_saved"].as_u64().unwrap_or(0) == 0 {
            overwritten.extend(
                gone.into_iter()
                    .map(|(path, data)| Overwritten { number, path, data }),
            );
        }
    }
    let entries = history(&fixture);
    let evicted = entries.values().filter_map(|entry| entry["evicted"].as_array());
    let evicted: BTreeSet<u64> = evicted.flatten().filter_map(Value::as_u64).collect();
    fixture.said(&["sync", "--repair"]);
    overwritten.retain(|it| !evicted.contains(&it.number));
    for Overwritten { number, path, data } in &overwritten {
        fixture.said(&["restore", &number.to_string(), path]);
        assert!(
            fixture.session().get(path) == *data,
            "seed {seed}: {path} of backup {number}"
        );
    }
    (overwritten.len(), evicted.len())
}

#[test]
fn every_overwritten_value_is_restorable_unless_its_eviction_was_reported() {
    let seeds = std::env::var("TREEKEEPER_BACKUP_SEEDS").map_or(3, |count| count.parse().unwrap());
    for seed in 0..seeds {
        let (restored, evicted) = play(seed);
        assert!(
            restored > 0 && evicted > 0,
            "seed {seed}: {restored} restored, {evicted} evicted"
        );
    }
}
