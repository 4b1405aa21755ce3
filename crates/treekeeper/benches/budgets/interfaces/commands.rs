//! The commands that run without a daemon. Each round leaves the cluster in sync.

use std::fs;
use std::process::Command;

use super::cluster::{Cluster, Distance, seconds_of};
use super::{MANAGED, Target, Times, USUAL};
use crate::process;
use crate::support::locks::python;

const DUMP_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/budgets/dump.py");

/// The commands that read a cluster which is in sync, or only files.
const READS: [(&str, Target); 26] = [
    ("status", USUAL),
    ("status --fetch", USUAL),
    ("fleet", USUAL),
    ("diff", USUAL),
    ("history", USUAL),
    ("hosts", USUAL),
    ("blame LEAF", USUAL),
    ("ls ROOT", USUAL),
    ("get LEAF", USUAL),
    ("resolve LEAF", USUAL),
    ("audit", USUAL),
    ("lock show", USUAL),
    ("collections", USUAL),
    ("monitor --cluster", USUAL),
    ("config check", USUAL),
    ("validate", USUAL),
    ("acl audit", USUAL),
    ("doctor", MANAGED),
    ("export --snapshot HOME/snapshot", MANAGED),
    ("tree ROOT", Target::AheadOfScript),
    ("export ROOT -o HOME/tree.zk", Target::AheadOfScript),
    ("export --layout files ROOT HOME/files", Target::AheadOfScript),
    ("init --yes HOME/adopted", Target::AheadOfScript),
    ("parse HOME/tree.zk", USUAL),
    ("fmt HOME/tree.zk", USUAL),
    ("import HOME/tree.zk", USUAL),
];

/// The commands that review and deploy a new commit, and then hold the cluster.
const DEPLOYMENT: [&str; 16] = [
    "plan",
    "plan --worktree",
    "plan --base HEAD~1",
    "plan --against HOME/snapshot",
    "plan --out HOME/plan.json",
    "sync --dry-run",
    "apply HOME/plan.json",
    "rollback 1 --dry-run",
    "rollback 1 --reason drill",
    "unpin",
    "stop --reason drill",
    "resume",
    "pause --reason drill",
    "resume",
    "pause --sync --until 1h --reason drill",
    "resume --sync",
];

/// Runs each command once.
pub fn measure(cluster: &Cluster, times: &mut Times) {
    let sync = |times: &mut Times| {
        cluster.push();
        times.syncs.push(process::run(&mut cluster.command("sync")));
    };
    let run = |times: &mut Times, words: &str, target| {
        times.add("command", words, target, seconds_of(&mut cluster.command(words)));
    };

    sync(times);
    let mut script = Command::new(python());
    script.args(["-B", DUMP_SCRIPT, &cluster.connect, cluster.scenario.shape.root()]);
    times.scripts.push(process::run(&mut script));
    for directory in ["files", "adopted"] {
        let _ = fs::remove_dir_all(cluster.treekeeper.home().join(directory));
    }
    for (words, target) in READS {
        run(times, words, target);
    }

    sync(times);
    cluster.push();
    for words in DEPLOYMENT {
        run(times, words, USUAL);
    }
    process::run(&mut cluster.command("sync"));

    // Drift is captured, then overwritten, and then restored from its backup.
    sync(times);
    let edited = cluster.edit_by_hand();
    run(times, "capture", MANAGED);
    cluster.repository.point_at("main");
    run(times, "sync --repair", USUAL);
    let number = cluster.last_entry();
    let restore = match cluster.scenario.distance {
        Distance::Near => MANAGED,
        Distance::Far => USUAL,
    };
    for (name, target) in [("history show", USUAL), ("restore", restore)] {
        let seconds = seconds_of(&mut cluster.command(&format!("{name} {number}")));
        times.add("command", name, target, seconds);
    }
    run(times, "set LEAF size=1", USUAL);
    let seconds = seconds_of(&mut cluster.command("import HOME/tree.zk --allow-delete 1000"));
    times.add("command", "import over the edits", USUAL, seconds);
    cluster.undo(&edited);
}

/// Runs each command of promotions once.
pub fn measure_in_stage(cluster: &Cluster, times: &mut Times) {
    let commit = cluster.push();
    for words in [
        "fleet --commit COMMIT",
        "plan --fleet",
        "reject COMMIT --reason drill",
        "retry COMMIT",
        "approve prod COMMIT --yes",
        "promote prod COMMIT --reason drill",
        "sync --cluster one",
    ] {
        let seconds = seconds_of(&mut cluster.command(&words.replace("COMMIT", &commit)));
        times.add("command in a stage", words, USUAL, seconds);
    }
}

/// Runs the first deploy of an agent without files, and of one that renders the whole managed subtree.
pub fn measure_agent(cluster: &Cluster, times: &mut Times) {
    let file = "[[agent.file]]\npath = 'HOME/agent/tree.json'\nfrom = 'ROOT'\nformat = 'json'";
    for (name, files) in [("agent --once", ""), ("agent --once, with a file", file)] {
        cluster.configure(&format!(
            "zookeeper = {:?}\n{}",
            cluster.connect,
            cluster.spell(files)
        ));
        let _ = fs::remove_dir_all(cluster.treekeeper.home().join("agent"));
        let seconds = seconds_of(&mut cluster.command("agent --once"));
        times.add("agent", name, USUAL, seconds);
    }
}
