//! Daemons of one cluster in this process: orders, replicas and pauses, without a server in between.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use insta::assert_snapshot;
use tokio_util::sync::CancellationToken;
use treekeeper_app::settings::Settings as Configuration;
use treekeeper_config::Overrides;
use treekeeper_daemon::supervisor::{Daemon, Handle, Settings};
use treekeeper_model::ZnodePath;
use treekeeper_model::pauses::Hold;
use treekeeper_reconciler::requests::action_name;
use treekeeper_reconciler::{Drift, Schedule, Syncing};
use treekeeper_status::ClusterStatus;
use treekeeper_sync::action::{
    Action, ActionRequest, HealBody, PauseBody, PauseEnd, ResumeBody, RollbackBody, SyncBody,
};
use treekeeper_sync::operation::Timestamp;
use treekeeper_testkit::proxy::Proxy;
use treekeeper_testkit::waiting;
use treekeeper_testkit::wire::{GET_CHILDREN, MULTI_READ};

use crate::support::fixture::Fixture;
use crate::support::foreground::PACE;
use crate::support::locks::{OtherClientLock, Style};
use crate::support::other_client::wait;
use crate::support::requests::IDLE_TIME_MIN;

/// Waits for the lock for as long as a test may take.
const PATIENT: &str = "lock_wait = \"80s\"\n[limits]\nsession_timeout = \"60s\"\n";
/// Deploys nothing by itself.
const MANUAL: Schedule = Schedule {
    syncing: Syncing::Manual,
    ..RARELY
};
/// Reverts what others change.
const HEALING: Schedule = Schedule {
    drift: Drift::Heal,
    ..RARELY
};
/// Only what happens can be what a test saw.
const RARELY: Schedule = Schedule {
    syncing: Syncing::Auto,
    drift: Drift::Report,
    poll: Duration::from_secs(3_600),
    rescan: Duration::from_secs(3_600),
    stale_max: Duration::from_secs(3_600),
    pace: PACE,
};

/// A running daemon; it ends when this is dropped.
struct Replica {
    handle: Handle,
    cancel: CancellationToken,
    running: Option<JoinHandle<()>>,
}

impl Replica {
    fn start(fixture: &Fixture, name: &str, schedule: Schedule) -> Replica {
        Replica::start_at(fixture, fixture.connect(), name, schedule)
    }

    fn start_at(fixture: &Fixture, connect: &str, name: &str, schedule: Schedule) -> Replica {
        let file = fixture.treekeeper.file("daemon.toml", PATIENT);
        let configuration = Configuration::read(&Overrides {
            config: Some(file),
            zookeeper: Some(connect.to_owned()),
            url: Some(fixture.repository.url()),
            tree_directory: Some(fixture.repository.place(name)),
            ..Overrides::default()
        });
        let configuration = configuration.unwrap();
        let connection = configuration.connection().unwrap();
        let settings = Settings {
            syncer: configuration.syncer(connection, None, name.to_owned()).unwrap(),
            repository: configuration.repository().unwrap(),
            schedule,
            health: None,
            membership: None,
        };
        let (daemon, handle, _) = Daemon::new(settings);
        let cancel = CancellationToken::new();
        let ending = cancel.clone();
        // Without optimization an operation needs more than a thread of a test has.
        let thread = std::thread::Builder::new().stack_size(32 << 20);
        let running = thread.spawn(move || wait(daemon.run(&ending)));
        Replica {
            handle,
            cancel,
            running: Some(running.unwrap()),
        }
    }

    fn report(&self) -> ClusterStatus {
        self.handle.snapshot().report
    }

    fn wait_for(&self, state: &str) {
        waiting::wait(state, || self.report().state().into_str() == state);
    }

    fn wait_for_lead(&self) {
        waiting::wait("a leader in sync", || self.is_ok_as(|status| status.is_leader()));
    }

    fn wait_for_standby(&self) {
        waiting::wait("a standby in sync", || {
            self.is_ok_as(|status| status.known.daemon.is_standby)
        });
    }

    fn is_ok_as(&self, has_role: fn(&ClusterStatus) -> bool) -> bool {
        let status = self.report();
        status.state().into_str() == "ok" && has_role(&status)
    }

    fn wait_until_idle(&self) {
        waiting::wait("the daemon to be idle", || {
            self.handle.snapshot().idle_time() >= IDLE_TIME_MIN
        });
    }

    /// Gives an order, and returns its id, or why it is refused.
    fn order(&self, action: Action) -> Result<String, String> {
        let taken = wait(self.handle.submit(by_jim(action)));
        taken
            .problem
            .map_or(Ok(taken.entry.id), |problem| Err(problem.to_string()))
    }

    /// Returns the activities, with commits replaced by one word.
    fn said(&self, commits: &[&String]) -> String {
        let activities = self.handle.activity().activities;
        let text: Vec<String> = activities
            .into_iter()
            .map(|activity| activity.text.into())
            .collect();
        let text = text.join("\n");
        let replaced = |text: String, commit: &&String| {
            text.replace(commit.as_str(), "COMMIT")
                .replace(&commit[..12], "COMMIT")
        };
        commits.iter().fold(text, replaced)
    }

    fn end(&mut self) {
        self.cancel.cancel();
        if let Some(running) = self.running.take() {
            running.join().unwrap();
        }
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        self.end();
    }
}

fn by_jim(action: Action) -> ActionRequest {
    ActionRequest {
        action,
        by: "jim".to_owned(),
        reason: None,
        reviewed: None,
    }
}

fn in_an_hour() -> Timestamp {
    Timestamp::now() + Duration::from_secs(3_600)
}

const RESUME: Action = Action::Resume(ResumeBody {
    pause_only: false,
    version: None,
    force: false,
});

/// S5: an abort waits for nothing that it aborts.
#[test]
fn stop_and_abort_take_effect_during_a_running_operation() {
    let fixture = Fixture::for_faults();
    let first = fixture.deploy("/a\n  x = 1\n");
    let mut other = OtherClientLock::new(Style::Zktools, fixture.connect());
    other.hold();
    let second = fixture.commit_tree("/a\n  x = 2\n");
    let replica = Replica::start(&fixture, "one", RARELY);
    waiting::wait("the sync to wait for the lock", || {
        fixture.candidates().len() == 2
    });
    replica.order(Action::Stop).unwrap();
    assert_eq!(fixture.version(), serde_json::Value::Null);
    replica.order(RESUME).unwrap();
    assert_eq!(fixture.version(), first);
    replica.order(Action::Abort).unwrap();
    waiting::wait("the sync to end", || fixture.candidates().len() == 1);
    other.release();
    replica.wait_until_idle();
    assert_eq!(
        replica.order(RESUME).unwrap_err(),
        format!("the hosts are neither stopped nor paused: the cluster version is {first}")
    );
    // An aborted sync is not begun again by itself, and what a person asks for is done.
    replica.order(Action::Sync(SyncBody::default())).unwrap();
    waiting::wait("the sync", || fixture.version() == second);
    replica.wait_for_lead();
    // The daemon also reports the stop if it reads the cluster before the resume.
    let said = replica.said(&[&first, &second]);
    let certain: Vec<&str> = said
        .lines()
        .filter(|line| !line.starts_with("ALL STOP, by"))
        .collect();
    assert_snapshot!(certain.join("\n"), @r#"
    Stop: ALL STOP: syncs are blocked.
    Resume: Resumed at COMMIT.
    Abort: Aborting the running operation.
    Interrupted; nothing was written.
    The tree is in sync.
    Resume: the hosts are neither stopped nor paused: the cluster version is COMMIT.
    Sync: queued for the leader.
    Sync: begins.
    Synced to COMMIT: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    Sync: Synced to COMMIT: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
}

#[test]
fn standby_takes_over_when_the_leader_exits() {
    let fixture = Fixture::for_faults();
    let first = fixture.commit_tree("/a\n  x = 1\n");
    let mut leader = Replica::start(&fixture, "one", RARELY);
    leader.wait_for_lead();
    let standby = Replica::start(&fixture, "two", RARELY);
    standby.wait_for_standby();
    assert_eq!(standby.report().known.daemon.leader.as_deref(), Some("one"));
    assert!(leader.handle.snapshot().is_leader && !standby.handle.snapshot().is_leader);
    // A hook reaches the leader through whichever replica hears it.
    let second = fixture.commit_tree("/a\n  x = 2\n");
    standby.handle.hook();
    waiting::wait("the deployment", || fixture.version() == second);
    waiting::wait("the news", || {
        standby.report().commit().is_some_and(|it| it.as_str() == second)
    });
    standby.wait_for_standby();
    // Whoever becomes the leader looks at git at once.
    let third = fixture.commit_tree("/a\n  x = 3\n");
    leader.end();
    waiting::wait("the news", || {
        standby.report().commit().is_some_and(|it| it.as_str() == third)
    });
    standby.wait_for_lead();
    assert_snapshot!(standby.said(&[&first, &second, &third]), @"
    Another replica is the leader.
    The tree is in sync.
    This replica is the leader.
    Synced to COMMIT: 0 created, 1 changed, 0 deleted in 1 transaction (branch main).
    ");
}

#[test]
fn leader_becomes_standby_when_its_candidate_is_deleted() {
    let fixture = Fixture::for_faults();
    fixture.deploy("/a\n  x = 1\n");
    let one = Replica::start(&fixture, "one", RARELY);
    one.wait_for_lead();
    let two = Replica::start(&fixture, "two", RARELY);
    two.wait_for_standby();
    let candidates = || fixture.session().children("/treekeeper/leader");
    let first = candidates()
        .into_iter()
        .min_by_key(|name| name.rsplit('-').next().map(str::to_owned));
    fixture
        .session()
        .delete(&format!("/treekeeper/leader/{}", first.unwrap()));
    two.wait_for_lead();
    one.wait_for_standby();
    assert_eq!(candidates().len(), 2);
}

#[test]
fn standby_forwards_actions_to_the_leader() {
    let fixture = Fixture::for_faults();
    let first = fixture.deploy("/a\n  x = 1\n");
    let leader = Replica::start(&fixture, "one", MANUAL);
    leader.wait_for_lead();
    let standby = Replica::start(&fixture, "two", MANUAL);
    standby.wait_for_standby();
    let second = fixture.commit_tree("/a\n  x = 2\n");
    standby.order(Action::Sync(SyncBody::default())).unwrap();
    waiting::wait("the sync", || fixture.version() == second);
    let back = Action::Rollback(RollbackBody {
        target: "1".to_owned(),
        force: Default::default(),
        ..RollbackBody::default()
    });
    standby.order(back).unwrap();
    waiting::wait("the rollback", || fixture.version() == first);
    waiting::wait("orders to be forgotten", || {
        fixture.session().children("/treekeeper/requests").is_empty()
    });
    // The poll that follows the rollback may already have reported the pin.
    let said = leader.said(&[&first, &second]);
    let actions = said
        .lines()
        .filter(|line| !line.starts_with("COMMIT is not deployed: the cluster is pinned"));
    assert_snapshot!(Vec::from_iter(actions).join("\n"), @r#"
    The tree is in sync.
    Sync: begins.
    Synced to COMMIT: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    Sync: Synced to COMMIT: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    Rollback 1: begins.
    Synced to COMMIT: 0 created, 1 changed, 0 deleted in 1 transaction ("Edit").
    Rollback 1: Rolled back to COMMIT: 0 created, 1 changed, 0 deleted in 1 transaction ("Edit").
    "#);
    assert_snapshot!(fixture.direct().stdout(&["history"]).matches(" jim").count(), @"2");
}

#[test]
fn pauses_defer_automatic_work_but_not_requested_actions() {
    let fixture = Fixture::for_faults();
    fixture.deploy("/a\n  x = 1\n/b\n  x = 1\n");
    let replica = Replica::start(&fixture, "one", HEALING);
    replica.wait_for_lead();
    let pause = |hold: Hold| {
        let body = PauseBody(hold.map_end(|until| PauseEnd::At(*until)));
        replica.order(Action::Pause(body)).unwrap()
    };
    pause(Hold::Hosts);
    replica.wait_for("paused");
    fixture.write("/b", "{\"x\":8}");
    waiting::wait("the drift", || replica.report().drift().is_found());
    assert_eq!(fixture.version(), false);
    replica.order(RESUME).unwrap();
    waiting::wait("the heal", || fixture.tree("/b") == "/b {\"x\":1}\n");
    pause(Hold::Sync { until: in_an_hour() });
    pause(Hold::Heal {
        path: Some(ZnodePath::fixed("/a")),
        until: in_an_hour(),
    });
    replica.wait_for("paused");
    fixture.write("/a", "{\"x\":9}");
    fixture.write("/b", "{\"x\":9}");
    waiting::wait("the heal of the other", || fixture.tree("/b") == "/b {\"x\":1}\n");
    assert_eq!(fixture.tree("/a"), "/a {\"x\":9}\n");
    replica.order(Action::Heal(HealBody::default())).unwrap();
    waiting::wait("the heal that was ordered", || {
        fixture.tree("/a") == "/a {\"x\":1}\n"
    });

    let commit = fixture.commit_tree("/a\n  x = 2\n/b\n  x = 1\n");
    replica.handle.hook();
    waiting::wait("the plan", || {
        replica.report().target().is_some_and(|it| it.as_str() == commit)
    });
    assert_ne!(fixture.version(), commit);
    pause(Hold::Sync {
        until: Timestamp::now(),
    });
    waiting::wait("the sync", || fixture.version() == commit);
}

/// S7: who reverts the same change again and again is no less of a nuisance for being several.
#[test]
fn heal_backoff_survives_a_leader_change() {
    let fixture = Fixture::for_faults();
    fixture.deploy("/a\n  x = 1\n");
    let mut leader = Replica::start(&fixture, "one", HEALING);
    leader.wait_for_lead();
    fixture.write("/a", "{\"x\":9}");
    waiting::wait("the heal", || fixture.tree("/a") == "/a {\"x\":1}\n");
    leader.end();
    let next = Replica::start(&fixture, "two", HEALING);
    next.wait_for_lead();
    fixture.write("/a", "{\"x\":9}");
    waiting::wait("the drift", || next.report().drift().is_found());
    assert_eq!(fixture.tree("/a"), "/a {\"x\":9}\n", "it is not due yet");
    next.order(Action::Heal(HealBody::default())).unwrap();
    waiting::wait("the heal that was ordered", || {
        fixture.tree("/a") == "/a {\"x\":1}\n"
    });
}

#[test]
fn new_ephemeral_znode_is_read_without_a_full_rescan() {
    let fixture = Fixture::for_faults();
    fixture.deploy("/a\n  x = 1\n");
    let proxy = Proxy::start(fixture.connect());
    let replica = Replica::start_at(&fixture, &proxy.connect(fixture.connect()), "one", RARELY);
    replica.wait_for_lead();
    replica.wait_until_idle();

    let listings = proxy.frames(GET_CHILDREN);
    assert!(listings > 0, "the election and the lock's queue are listed");
    for service in 0..3 {
        let reads = proxy.frames(MULTI_READ);
        fixture
            .session()
            .create_ephemeral(&format!("/a/service-{service}"), b"");
        waiting::wait("its reading", || proxy.frames(MULTI_READ) > reads);
        replica.wait_until_idle();
    }
    assert_eq!(proxy.frames(GET_CHILDREN), listings);
    assert_eq!(replica.report().state().into_str(), "ok");
}

/// S2: what comes while the daemon works is not forgotten.
#[test]
fn push_during_a_running_sync_is_deployed() {
    let fixture = Fixture::for_faults();
    fixture.commit_tree("/a\n  x = 1\n");
    fixture.proxy().hold(0);
    let replica = Replica::start_at(
        &fixture,
        &fixture.proxy().connect(fixture.connect()),
        "one",
        RARELY,
    );
    let mut second = String::new();
    fixture.proxy().at(0, || {
        second = fixture.commit_tree("/a\n  x = 2\n");
        replica.handle.hook();
    });
    waiting::wait("the push", || fixture.version() == second);
    replica.wait_for_lead();
}

/// S8: whatever is published names the commit, the version and the transaction of one moment, whoever deploys.
#[test]
fn published_status_comes_from_a_single_consistent_read() {
    let fixture = Fixture::for_faults();
    fixture.deploy("/a\n  x = 0\n");
    let replica = Replica::start(&fixture, "one", RARELY);
    replica.wait_for_lead();
    let named = || (fixture.version(), fixture.stat("/hosts").mzxid);
    let mut deployed = BTreeMap::from([(named().0.to_string(), named().1)]);
    let over = AtomicBool::new(false);
    let published = std::thread::scope(|scope| {
        let reading = scope.spawn(|| {
            let mut published = Vec::new();
            while !over.load(Ordering::Relaxed) && published.len() < 100_000 {
                published.push(replica.report());
                std::thread::sleep(Duration::from_millis(1));
            }
            published
        });
        for number in 1..=6 {
            let commit = fixture.commit_tree(&format!("/a\n  x = {number}\n"));
            match number % 2 {
                0 => replica.handle.hook(),
                _ => drop(fixture.direct().run(&["sync"])),
            }
            waiting::wait("the deployment", || fixture.version() == commit);
            deployed.insert(named().0.to_string(), named().1);
            waiting::wait("the news", || {
                replica.report().commit().is_some_and(|it| it.as_str() == commit)
            });
        }
        over.store(true, Ordering::Relaxed);
        reading.join().unwrap()
    });
    for report in published {
        let version = serde_json::to_string(&report.reading().unwrap().version()).unwrap();
        assert_eq!(
            report.reading().unwrap().version(),
            report.commit().map(ToString::to_string),
            "{report:?}"
        );
        assert_eq!(
            report.reading().unwrap().zxid().map(|zxid| zxid.0).as_ref(),
            deployed.get(&version),
            "{report:?}"
        );
    }
}

/// A leader may die between carrying out an order and forgetting it.
#[test]
fn action_runs_only_once_across_a_leader_crash() {
    let fixture = Fixture::for_faults();
    fixture.deploy("/a\n  x = 1\n");
    let second = fixture.deploy("/a\n  x = 2\n");
    fixture.deploy("/a\n  x = 3\n");
    let mut leader = Replica::start(&fixture, "one", MANUAL);
    leader.wait_for_lead();
    let back = || {
        Action::Rollback(RollbackBody {
            target: "1".to_owned(),
            force: Default::default(),
            ..RollbackBody::default()
        })
    };
    let id = leader.order(back()).unwrap();
    let is_forgotten = || fixture.session().children("/treekeeper/requests").is_empty();
    waiting::wait("the rollback", || fixture.version() == second && is_forgotten());
    leader.end();
    let order = serde_json::to_vec(&by_jim(back())).unwrap();
    let path = format!("/treekeeper/requests/{}", action_name(&id));
    fixture.session().create(&path, &order);
    let next = Replica::start(&fixture, "two", MANUAL);
    waiting::wait("the order to be forgotten", is_forgotten);
    waiting::wait("the refusal", || next.report().is_blocked());
    assert_eq!(fixture.version(), second);
}
