//! Every record, denied and damaged, against every front end: the result is unknown, and names the record.

use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use super::unreadable_hosts::{hide, reveal};
use crate::support::fixture::Fixture;
use crate::support::requests::{get, state};

const RECORDS: [&str; 12] = [
    "/treekeeper/rollout",
    "/treekeeper/state",
    "/treekeeper/roots",
    "/hosts/web-1",
    "/treekeeper/roster/web-2",
    "/treekeeper/pauses",
    "/treekeeper/promotion",
    "/treekeeper/follow-up-owed-1",
    "/treekeeper/follow-up-failures",
    "/treekeeper/follow-up-skipped",
    "/treekeeper/follow-up-reindex",
    "/treekeeper/heals",
];

/// The commands that run both with and without a daemon, and their exit codes.
const COMMANDS: [(&str, i32); 3] = [
    ("status --exit-code", 8),
    ("fleet --exit-code", 8),
    ("monitor --cluster", 1),
];

#[derive(Clone, Copy, Debug)]
enum Fault {
    Denied,
    Damaged,
}

/// Returns a cluster in a stage with this health period, and its commit.
fn synced(period: &str) -> (Fixture, String) {
    let fixture = Fixture::builder().clusters(&["dev-1"]).build();
    fixture.configure_clusters(&(fixture.health(period, "report") + "[[stage]]\nname = 'dev'\n"));
    let commit = fixture.push(1);
    fixture.run("sync --no-wait").expect(0);
    fixture.clusters["dev-1"]
        .session
        .create("/treekeeper/roster", b"");
    (fixture, commit)
}

/// Calls `check` while each record is unreadable in each way, and repairs the record afterwards.
fn with_each_fault(fixture: &Fixture, check: impl Fn(&str, Fault), await_repair: impl Fn()) {
    let session = &fixture.clusters["dev-1"].session;
    for path in RECORDS {
        for fault in [Fault::Denied, Fault::Damaged] {
            println!("{path}: {fault:?}");
            let intact = session.try_get(path);
            if intact.is_none() {
                session.create(path, b"damaged");
            }
            match fault {
                Fault::Denied => hide(session, path),
                Fault::Damaged => {
                    session.set(path, b"damaged");
                }
            }

            check(path, fault);

            reveal(session, path);
            match intact {
                Some((data, _)) => {
                    session.set(path, &data);
                }
                None => session.delete(path),
            }
            await_repair();
        }
    }
}

/// Waits until the daemon has observed this very fault.
fn await_fault(address: &str, path: &str, fault: Fault) {
    wait("the daemon to name the record", || {
        let view = get(address, "/api/v1/fleet").1;
        view.contains(path)
            && view.contains("no permission") == matches!(fault, Fault::Denied)
            && state(address)["health"]["status"] == "unknown"
            && state(address)["state"] == "unknown"
    });
}

#[track_caller]
fn assert_names(printed: &str, path: &str) {
    assert!(printed.contains(path), "{printed}");
    for word in ["healthy", "state     ok", "unreachable", "no version"] {
        assert!(!printed.contains(word), "{word}: {printed}");
    }
}

#[test]
fn cluster_with_an_unreadable_record_is_never_reported_as_healthy() {
    let (fixture, _) = synced("0s");
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    let await_health = || wait("good health", || state(&address)["health"]["status"] == "healthy");
    await_health();

    let check = |path: &str, fault| {
        await_fault(&address, path, fault);
        for server in [String::new(), format!(" --server http://{address}")] {
            for (command, exit) in COMMANDS {
                assert_names(
                    &fixture.run(&format!("{command}{server}")).expect(exit).stdout,
                    path,
                );
            }
        }

        let printed = fixture.run("status --json").expect(0).stdout;
        assert_names(&printed.replace("healthy_ms", ""), path);
        assert_eq!(
            serde_json::from_str::<Value>(&printed).unwrap()["health"]["status"],
            "unknown"
        );

        let doctor: Value = serde_json::from_str(&fixture.run("doctor --json").expect(1).stdout).unwrap();
        let mut findings = doctor["findings"].as_array().unwrap().iter();
        assert!(
            findings.any(|finding| finding["level"] == "fail" && finding["text"].to_string().contains(path)),
            "{doctor}"
        );

        for page in ["/clusters/dev-1/", "/fleet"] {
            let page = get(&address, page).1;
            assert!(page.contains(path) && !page.contains(">healthy<"), "{page}");
        }
    };
    with_each_fault(&fixture, check, await_health);
}

#[test]
fn commit_under_health_check_is_unknown_while_a_record_is_unreadable() {
    let (fixture, commit) = synced("1h");
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    let await_watch = || wait("the watch", || state(&address)["health"]["reason"] == "watching");
    await_watch();

    let check = |path: &str, fault| {
        await_fault(&address, path, fault);
        for server in [String::new(), format!(" --server http://{address}")] {
            let printed = fixture
                .run(&format!("fleet --commit {commit}{server}"))
                .expect(0)
                .stdout;
            assert_names(&printed, path);
            assert!(printed.contains("dev  unknown"), "{printed}");
        }
    };
    with_each_fault(&fixture, check, await_watch);
}

#[test]
fn stop_works_while_a_record_is_unreadable() {
    let (fixture, commit) = synced("0s");
    let check = |_: &str, _| {
        fixture.run("stop").expect(0);
        assert_eq!(fixture.version_of("dev-1"), Value::Null);
    };
    with_each_fault(&fixture, check, || {
        fixture.run(&format!("resume {commit} --force")).expect(0);
    });
}

#[test]
fn all_data_is_masked_while_the_list_of_decrypted_znodes_is_unreadable() {
    let (fixture, _) = synced("0s");
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    let session = &fixture.clusters["dev-1"].session;
    session.create("/vault", b"open sesame");
    let is_shown = || {
        [
            fixture.run("tree /vault --mask").stdout,
            get(&address, "/clusters/dev-1/tree?path=/vault").1,
        ]
        .map(|text| text.contains("sesame"))
    };
    wait("the data", || is_shown() == [true, true]);

    hide(session, "/treekeeper/state");
    assert_eq!(is_shown(), [false, false]);

    reveal(session, "/treekeeper/state");
    session.set("/treekeeper/state", b"damaged");
    assert_eq!(is_shown(), [false, false]);
}
