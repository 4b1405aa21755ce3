//! Unreadable pauses and damaged records: a sync keeps a hotfix, and the status stays available.

use super::unreadable_hosts::{hide, reveal};
use crate::support::commands::scene::Scene;
use crate::support::fleet::Fleet;

const PAUSES: &str = "/treekeeper/pauses";
const KEPT: &str = "self-healing counts as paused everywhere, so only the commit's changes apply";

/// Returns a scene with a hotfix at `/a` under a pause, and a new commit that changes only `/b`.
fn with_hotfix() -> Scene {
    let scene = Scene::synced(&[("a.zk", "/a\n  n = 1\n/b\n  n = 1\n")]);
    scene
        .treekeeper
        .run(&["pause", "--heal", "/a", "--until", "1h"])
        .expect(0);
    scene.session.set("/a", br#"{"n":99}"#);
    scene.commit("second", &[("a.zk", "/a\n  n = 1\n/b\n  n = 2\n")]);
    scene
}

#[test]
fn a_sync_keeps_drift_and_warns_unless_it_can_read_what_is_held() {
    type Cause = fn(&Scene);
    let faults: [(&str, Cause); 5] = [
        ("no permission to read /treekeeper/pauses", |scene| {
            hide(&scene.session, PAUSES)
        }),
        ("cannot read /treekeeper/pauses", |scene| {
            scene.session.set(PAUSES, b"damaged");
        }),
        ("cannot read /treekeeper/pauses", |scene| {
            scene.session.set(PAUSES, b"");
        }),
        ("cannot read /treekeeper/heals", |scene| {
            scene.treekeeper.run(&["resume", "--heal", "/a"]).expect(0);
            scene.session.create("/treekeeper/heals", b"damaged");
        }),
        ("no permission to read /treekeeper/heals", |scene| {
            scene.treekeeper.run(&["resume", "--heal", "/a"]).expect(0);
            scene.session.create("/treekeeper/heals", b"{}");
            hide(&scene.session, "/treekeeper/heals");
        }),
    ];
    for (why, cause) in faults {
        let scene = with_hotfix();
        cause(&scene);
        for (command, n) in [(&["plan"][..], 1), (&["sync"], 2), (&["rollback", "1"], 1)] {
            let said = scene.both(&scene.treekeeper.run(command).expect(0));
            assert!(said.contains(&format!("{KEPT}: {why}")), "{said}");
            assert_eq!(scene.session.json("/a")["n"], 99, "{said}");
            assert_eq!(scene.session.json("/b")["n"], n, "{said}");
        }
        assert!(scene.both(&scene.treekeeper.run(&["diff"])).contains("99"));
        scene.treekeeper.run(&["unpin"]).expect(0);
        assert!(!scene.said(&["sync", "--repair"]).contains(KEPT));
        assert_eq!(scene.session.json("/a")["n"], 1);
    }
}

#[test]
fn an_automatic_rollback_keeps_drift_while_the_pauses_are_unreadable() {
    let scene = with_hotfix();
    let health = |program: &str| {
        format!("[health]\nrun = ['{program}']\nevery = '200ms'\nperiod = '1s'\non_failure = 'rollback'\n")
    };
    scene.configure(&health("true"));
    scene.treekeeper.run(&["sync", "--wait"]).expect(0);
    hide(&scene.session, PAUSES);
    scene.configure(&health("false"));
    scene.commit("third", &[("a.zk", "/a\n  n = 1\n/b\n  n = 3\n")]);
    let said = scene.both(&scene.treekeeper.run(&["sync", "--wait"]).expect(9));
    assert!(said.contains("rolled back") && said.contains(KEPT), "{said}");
    assert_eq!(scene.session.json("/a")["n"], 99);
    assert_eq!(scene.session.json("/b")["n"], 2);
    reveal(&scene.session, PAUSES);
    assert!(!scene.said(&["plan"]).contains(KEPT));
}

#[test]
fn a_sync_warns_that_a_pause_cannot_keep_drift_without_the_deployed_commit() {
    let scene = with_hotfix();
    scene.treekeeper.run(&["sync"]).expect(0);
    scene.repository.git(&["reset", "--hard", "HEAD~1"]);
    scene.commit("rewritten", &[("a.zk", "/a\n  n = 1\n/b\n  n = 3\n")]);
    let said = scene.said(&["sync", "--allow-rewind"]);
    assert!(said.contains("a pause of self-healing does not apply"), "{said}");
}

#[test]
fn damaged_pauses_hide_neither_the_status_nor_a_verdict() {
    let fleet = Fleet::new(&["dev-1", "prod-1"]);
    fleet.configure(&(fleet.health("0s", "report") + "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n"));
    let passed = fleet.push(1);
    for cluster in ["dev-1", "prod-1"] {
        fleet.run(&format!("sync --wait --cluster {cluster}")).expect(0);
    }
    let session = &fleet.clusters["dev-1"].1;
    session.create(PAUSES, b"{\"pa");
    let why = "cannot read /treekeeper/pauses";
    for command in ["status --exit-code --cluster dev-1", "fleet --exit-code"] {
        let printed = fleet.run(command).expect(8).stdout;
        assert!(
            printed.contains(why) && printed.contains(&passed[..12]),
            "{printed}"
        );
        assert!(!printed.contains("unreachable"), "{printed}");
    }
    let newer = fleet.push(2);
    let state = |commit: &str| fleet.run(&format!("fleet --commit {commit}")).expect(0).stdout;
    assert!(state(&passed).contains("dev   passed"), "{}", state(&passed));
    assert!(state(&newer).contains("dev   unknown"), "{}", state(&newer));
    fleet.run("sync --wait --cluster dev-1").expect(0);
    fleet.treekeeper.run(&["sync", "--cluster", "prod-1"]);
    assert_eq!(
        fleet.version("prod-1"),
        passed,
        "the pauses may hold a stop for prod"
    );
    fleet.push(3);
    hide(session, "/treekeeper/promotion");
    assert!(state(&passed).contains("dev   unknown"), "{}", state(&passed));
}
