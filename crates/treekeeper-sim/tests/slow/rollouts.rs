//! Rollouts to hosts that fail and die: canaries first, no more at once than are allowed, and none is left out.

use treekeeper_sim::rollout;

const SEEDS: u64 = 2_000;

#[test]
fn every_host_gets_a_version_in_its_turn() {
    let mut counts = treekeeper_sim::Counts::default();
    for seed in 0..SEEDS {
        match rollout::run(seed) {
            Ok(counted) => counts.merge(&counted),
            Err(violation) => panic!("{violation}"),
        }
    }
    for (what, least) in [
        ("rollout: waited for a canary", 1),
        ("rollout: waited for a slot", 1),
        ("host died while it deployed", 1),
        ("host lost its session while it deployed", 1),
        ("deploy failed", 1),
    ] {
        assert!(
            counts.get(what) >= least * SEEDS / 10,
            "{what}: {}",
            counts.get(what)
        );
    }
    println!(
        "rollouts: {SEEDS}, deploys that died: {}",
        counts.get("host died while it deployed")
    );
}
