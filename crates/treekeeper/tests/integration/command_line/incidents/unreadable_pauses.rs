//! Unreadable pauses and damaged records: a sync keeps a hotfix, and the status stays available.

use super::unreadable_hosts::{hide, reveal};
use crate::support::fixture::Fixture;

const PAUSES: &str = "/treekeeper/pauses";
const KEPT: &str = "self-healing is treated as paused everywhere, so only the commit's changes are applied";

/// Returns a fixture with a hotfix at `/a` under a pause, and a new commit that changes only `/b`.
fn with_hotfix() -> Fixture {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n/b\n  n = 1\n")]);
    fixture
        .treekeeper
        .run(&["pause", "--heal", "/a", "--until", "1h"])
        .expect(0);
    fixture.session().set("/a", br#"{"n":99}"#);
    fixture.commit("second", &[("a.zk", "/a\n  n = 1\n/b\n  n = 2\n")]);
    fixture
}

#[test]
fn sync_keeps_drift_and_warns_when_pauses_or_heals_are_unreadable() {
    type Cause = fn(&Fixture);
    let faults: [(&str, Cause); 5] = [
        ("no permission to read /treekeeper/pauses", |fixture| {
            hide(fixture.session(), PAUSES)
        }),
        ("cannot read /treekeeper/pauses", |fixture| {
            fixture.session().set(PAUSES, b"damaged");
        }),
        ("cannot read /treekeeper/pauses", |fixture| {
            fixture.session().set(PAUSES, b"");
        }),
        ("cannot read /treekeeper/heals", |fixture| {
            fixture.treekeeper.run(&["resume", "--heal", "/a"]).expect(0);
            fixture.session().create("/treekeeper/heals", b"damaged");
        }),
        ("no permission to read /treekeeper/heals", |fixture| {
            fixture.treekeeper.run(&["resume", "--heal", "/a"]).expect(0);
            fixture.session().create("/treekeeper/heals", b"{}");
            hide(fixture.session(), "/treekeeper/heals");
        }),
    ];
    for (why, cause) in faults {
        let fixture = with_hotfix();
        cause(&fixture);
        for (command, n) in [
            (&["plan"][..], 1),
            (&["sync", "--revision", "main"], 2),
            (&["rollback", "1"], 1),
        ] {
            let said = fixture.both(&fixture.treekeeper.run(command).expect(0));
            assert!(said.contains(&format!("{KEPT}: {why}")), "{said}");
            assert_eq!(fixture.session().json("/a")["n"], 99, "{said}");
            assert_eq!(fixture.session().json("/b")["n"], n, "{said}");
        }
        assert!(fixture.both(&fixture.treekeeper.run(&["diff"])).contains("99"));
        fixture.treekeeper.run(&["unpin"]).expect(0);
        assert!(
            !fixture
                .said(&["sync", "--repair", "--revision", "main"])
                .contains(KEPT)
        );
        assert_eq!(fixture.session().json("/a")["n"], 1);
    }
}

#[test]
fn an_automatic_rollback_keeps_drift_while_the_pauses_are_unreadable() {
    let fixture = with_hotfix();
    let health = |program: &str| {
        format!("[health]\nrun = ['{program}']\nevery = '200ms'\nperiod = '1s'\non_failure = 'rollback'\n")
    };
    fixture.configure(&health("true"));
    fixture.treekeeper.run(&["sync", "--wait"]).expect(0);
    hide(fixture.session(), PAUSES);
    fixture.configure(&health("false"));
    fixture.commit("third", &[("a.zk", "/a\n  n = 1\n/b\n  n = 3\n")]);
    let said = fixture.both(&fixture.treekeeper.run(&["sync", "--revision", "main"]).expect(9));
    assert!(said.contains("rolled back") && said.contains(KEPT), "{said}");
    assert_eq!(fixture.session().json("/a")["n"], 99);
    assert_eq!(fixture.session().json("/b")["n"], 2);
    reveal(fixture.session(), PAUSES);
    assert!(!fixture.said(&["plan"]).contains(KEPT));
}

#[test]
fn sync_warns_that_a_heal_pause_is_ignored_without_the_deployed_commit() {
    let fixture = with_hotfix();
    fixture.overwrite_drift();
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.repository.git(&["reset", "--hard", "HEAD~1"]);
    fixture.commit("rewritten", &[("a.zk", "/a\n  n = 1\n/b\n  n = 3\n")]);
    let other_mirror = fixture.repository.place("other-mirror");
    let said = fixture.said(&[
        "sync",
        "--allow-rewind",
        "--tree-directory",
        other_mirror.to_str().unwrap(),
    ]);
    assert!(said.contains("a pause of self-healing does not apply"), "{said}");
}

#[test]
fn status_and_verdicts_remain_available_with_corrupt_pauses() {
    let fixture = Fixture::builder().clusters(&["dev-1", "prod-1"]).build();
    fixture.configure_clusters(
        &(fixture.health("0s", "report") + "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n"),
    );
    let passed = fixture.push(1);
    for cluster in ["dev-1", "prod-1"] {
        fixture.run(&format!("sync --wait --cluster {cluster}")).expect(0);
    }
    let session = &fixture.clusters["dev-1"].session;
    session.create(PAUSES, b"{\"pa");
    let why = "cannot read /treekeeper/pauses";
    for command in ["status --exit-code --cluster dev-1", "fleet --exit-code"] {
        let printed = fixture.run(command).expect(8).stdout;
        assert!(
            printed.contains(why) && printed.contains(&passed[..12]),
            "{printed}"
        );
        assert!(!printed.contains("unreachable"), "{printed}");
    }
    let newer = fixture.push(2);
    let state = |commit: &str| fixture.run(&format!("fleet --commit {commit}")).expect(0).stdout;
    assert!(state(&passed).contains("dev   passed"), "{}", state(&passed));
    assert!(state(&newer).contains("dev   unknown"), "{}", state(&newer));
    fixture.run("sync --cluster dev-1").expect(3);
    fixture.run("sync --revision main --cluster dev-1").expect(0);
    fixture.treekeeper.run(&["sync", "--cluster", "prod-1"]);
    assert_eq!(
        fixture.version_of("prod-1"),
        passed,
        "the pauses may hold a stop for prod"
    );
    fixture.push(3);
    hide(session, "/treekeeper/promotion");
    assert!(state(&passed).contains("dev   unknown"), "{}", state(&passed));
}
