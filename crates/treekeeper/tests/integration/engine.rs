//! The engine in a long-lived process: one session carries one operation after the other, and a cancelled
//! operation releases the lock at the next gap, with nothing half applied.

#![allow(clippy::unwrap_used)]

use std::sync::{Arc, Mutex};
use std::thread;

use insta::assert_snapshot;
use tokio_util::sync::CancellationToken;
use tracing_subscriber::layer::SubscriberExt;
use treekeeper_app::deploy::sync::sync;
use treekeeper_app::deploy::syncer::Syncer;
use treekeeper_app::settings::Settings;
use treekeeper_controller::admission::{Clearance, SyncRequest};
use treekeeper_engine::{self as engine, Connection, Job, UpdateStream, drive, updates};
use treekeeper_sync::intervention::{Command, Ending, Intervention};
use treekeeper_sync::operation::{Event, Outcome, Receipt, Timestamp};
use treekeeper_testkit::waiting;

use crate::support::fixture::Fixture;
use crate::support::in_process;
use crate::support::leaves::{leaves, stored, text};
use crate::support::locks::{OtherClientLock, Style};
use crate::support::other_client::wait;
use crate::support::proxy::Fate;

/// Small transactions, so that small trees need batches; long sessions.
const SMALL: &str = "[limits]\ntransaction_operations = 20\nbatch_bytes = 1900\nsession_timeout = \"60s\"\n";

/// A fixture, and a syncer in this process that connects through the proxy.
struct Engine {
    fixture: Fixture,
    settings: Settings,
    syncer: Syncer,
}

impl Engine {
    fn new() -> Engine {
        let fixture = Fixture::for_faults();
        let (settings, syncer) = in_process::syncer(&fixture, SMALL);
        Engine {
            fixture,
            settings,
            syncer,
        }
    }

    fn link(&self) -> Connection {
        wait(Connection::open(self.syncer.connection_options())).unwrap()
    }

    fn job(&self, lock_wait: u64) -> Job {
        let mut syncer = self.syncer.clone();
        syncer.policy.lock_wait = std::time::Duration::from_secs(lock_wait);
        let repository = self.settings.repository().unwrap();
        let request = SyncRequest::default();
        sync(&syncer, &repository, &request, &Clearance::ungated(&request))
    }

    /// Syncs to the end on a link.
    fn sync(&self, connection: &mut Connection) -> Receipt {
        self.sync_until(connection, 0, &CancellationToken::new())
    }

    /// Syncs until cancelled.
    fn sync_until(&self, connection: &mut Connection, lock_wait: u64, cancel: &CancellationToken) -> Receipt {
        let (updates, _) = updates();
        wait(drive(self.job(lock_wait), connection, &updates, cancel))
    }

    /// Syncs on a link, and cancels it once `when` returns; `after` runs before the receipt is awaited.
    fn end_sync(
        &self,
        connection: &mut Connection,
        lock_wait: u64,
        when: impl FnOnce(&CancellationToken),
    ) -> Receipt {
        let cancel = CancellationToken::new();
        thread::scope(|scope| {
            let running = scope.spawn(|| self.sync_until(connection, lock_wait, &cancel));
            when(&cancel);
            running.join().unwrap()
        })
    }
}

/// Returns how it ended, and how much of it is in the tree.
fn reported(receipt: &Receipt) -> String {
    match &receipt.outcome {
        Outcome::Failed(failure) => {
            let code = failure.code.map(|code| code.to_string()).unwrap_or_default();
            format!("failed[{code}]: {failure}")
        }
        other => format!("{other:?}"),
    }
}

fn events(stream: &mut UpdateStream) -> Vec<String> {
    let mut lines = Vec::new();
    while let Some(update) = stream.take() {
        if let engine::Update::Event(event) = update {
            lines.push(event.to_string());
        }
    }
    lines
}

#[test]
fn consecutive_operations_reuse_the_same_session() {
    let engine = Engine::new();
    let mut connection = engine.link();
    let id = connection.session().id();
    let first = engine.fixture.commit_tree("/a\n  x = 1\n");
    assert!(matches!(engine.sync(&mut connection).outcome, Outcome::Applied));
    engine.fixture.expect_clean(&first);
    let second = engine.fixture.commit_tree("/a\n  x = 2\n");
    assert!(matches!(engine.sync(&mut connection).outcome, Outcome::Applied));
    engine.fixture.expect_clean(&second);
    assert!(matches!(engine.sync(&mut connection).outcome, Outcome::InSync));
    let stop = Command::Stop { reason: None };
    let stopped = wait(engine::intervene(
        &mut connection,
        Intervention::new(stop, "a-test", Timestamp::now()),
    ));
    assert!(matches!(stopped, Ending::Stopped { already: false, .. }));
    engine.fixture.commit_tree("/a\n  x = 3\n");
    assert!(matches!(
        engine.sync(&mut connection).outcome,
        Outcome::Refused(_)
    ));
    let resume = Command::Resume {
        version: None,
        force: false,
    };
    let resumed = wait(engine::intervene(
        &mut connection,
        Intervention::new(resume, "a-test", Timestamp::now()),
    ));
    assert!(matches!(resumed, Ending::Resumed { .. }));
    assert!(matches!(engine.sync(&mut connection).outcome, Outcome::Applied));
    assert_eq!(engine.fixture.tree("/a"), "/a {\"x\":3}\n");
    assert!(connection.is_usable());
    assert_eq!(connection.session().id(), id);
    wait(connection.close());
}

#[test]
fn operation_events_arrive_in_order_on_a_single_stream() {
    let engine = Engine::new();
    let commit = engine.fixture.commit_tree("/a\n  x = 1\n");
    let mut connection = engine.link();
    let (updates, mut stream) = updates();
    let job = engine.job(0);
    let cancel = CancellationToken::new();
    let lines = thread::scope(|scope| {
        scope.spawn(|| {
            wait(drive(job, &mut connection, &updates, &cancel));
            drop(updates);
        });
        let mut lines = Vec::new();
        while let Some(update) = wait(stream.next()) {
            if let engine::Update::Event(event) = update {
                lines.push(event.to_string());
            }
        }
        lines
    });
    assert_snapshot!(lines.join("\n").replace(&commit, "COMMIT"), @"
    VCS Version: COMMIT
    ZK Version: initial
    Version mismatch detected, resyncing
    Importing app.zk
    ");
    assert_eq!(events(&mut stream), Vec::<String>::new());
}

#[test]
fn connection_stays_usable_after_a_disconnect_during_commit() {
    let engine = Engine::new();
    engine.fixture.commit_tree("/a\n  x = 1\n");
    let mut connection = engine.link();
    engine.fixture.proxy().script(1, Fate::After);
    let receipt = engine.sync(&mut connection);
    assert!(matches!(receipt.outcome, Outcome::Applied), "{receipt:?}");
    assert!(connection.is_usable());
}

#[test]
fn cancelling_a_sync_waiting_for_the_lock_removes_its_candidate() {
    let engine = Engine::new();
    engine.fixture.deploy("/a\n  x = 1\n");
    let commit = engine.fixture.commit_tree("/a\n  x = 2\n");
    let mut holder = OtherClientLock::new(Style::Zktools, engine.fixture.connect());
    holder.hold();
    let mut connection = engine.link();
    let receipt = engine.end_sync(&mut connection, 600, |cancel| {
        waiting::wait("the candidate", || engine.fixture.candidates().len() == 2);
        cancel.cancel();
    });
    assert_snapshot!(reported(&receipt), @"failed[TK1131]: interrupted; nothing was written");
    assert_eq!(engine.fixture.tree("/a"), "/a {\"x\":1}\n");
    if !connection.is_usable() {
        wait(connection.close());
        connection = engine.link();
    }
    waiting::wait("the candidate to go", || {
        engine.fixture.candidates() == [holder.candidate()]
    });
    holder.release();
    assert!(matches!(engine.sync(&mut connection).outcome, Outcome::Applied));
    engine.fixture.expect_clean(&commit);
}

#[test]
fn sync_cancelled_between_batches_is_finished_by_the_next_sync() {
    let engine = Engine::new();
    let commit = engine.fixture.commit_tree(&text(&leaves(12, 10, 1)));
    let mut connection = engine.link();
    let held = 3;
    engine.fixture.proxy().hold(held);
    let receipt = engine.end_sync(&mut connection, 0, |cancel| {
        engine.fixture.proxy().at(held, || cancel.cancel());
    });
    // How many were in flight depends on the network.
    let reported = reported(&receipt);
    assert!(
        reported.starts_with("failed[TK1131]: interrupted; "),
        "{reported}"
    );
    assert!(
        reported.ends_with(" batches were applied, and the sync is marked as incomplete"),
        "{reported}"
    );
    assert_eq!(engine.fixture.version(), false);
    assert!(
        engine.fixture.phase().starts_with("applying"),
        "{}",
        engine.fixture.phase()
    );
    assert_eq!(engine.fixture.candidates(), Vec::<String>::new());
    assert!(connection.is_usable());
    assert!(matches!(engine.sync(&mut connection).outcome, Outcome::Applied));
    assert_eq!(
        engine.fixture.tree("/big").lines().count(),
        stored(&leaves(12, 10, 1)).lines().count()
    );
    engine.fixture.expect_clean(&commit);
}

#[test]
fn sync_cancelled_before_writing_changes_nothing_and_releases_the_lock() {
    let engine = Engine::new();
    let before = engine.fixture.deploy("/a\n  x = 1\n");
    engine.fixture.commit_tree("/a\n  x = 2\n");
    let mut connection = engine.link();
    let cancel = CancellationToken::new();
    let (updates, mut stream) = updates();
    let job = engine.job(0);
    let receipt = thread::scope(|scope| {
        let running = scope.spawn(|| {
            let receipt = wait(drive(job, &mut connection, &updates, &cancel));
            drop(updates);
            receipt
        });
        while let Some(update) = wait(stream.next()) {
            if let engine::Update::Event(Event::Resyncing) = update {
                cancel.cancel();
            }
        }
        running.join().unwrap()
    });
    assert_snapshot!(reported(&receipt), @"failed[TK1131]: interrupted; nothing was written");
    engine.fixture.expect_clean(&before);
    assert!(connection.is_usable());
}

/// Cancels an operation when it announces its request with this number, and records all of them.
#[derive(Clone)]
struct Canceller {
    at: usize,
    cancel: CancellationToken,
    requests: Arc<Mutex<Vec<String>>>,
}

impl<S: tracing::Subscriber> tracing_subscriber::Layer<S> for Canceller {
    fn on_event(&self, event: &tracing::Event<'_>, _: tracing_subscriber::layer::Context<'_, S>) {
        if !event.metadata().target().contains("engine::drive") {
            return;
        }
        let mut requests = self.requests.lock().unwrap();
        if requests.len() == self.at {
            self.cancel.cancel();
        }
        event.record(&mut |_: &tracing::field::Field, message: &dyn std::fmt::Debug| {
            requests.extend(format!("{message:?}").split(' ').next().map(str::to_owned));
        });
    }
}

#[test]
fn a_cancellation_at_any_request_frees_the_lock_and_leaves_no_backup() {
    let engine = Engine::new();
    let session = engine.fixture.session();
    engine.fixture.commit_tree("/a\n  x = 1\n");
    engine.sync(&mut engine.link());
    // This drift is too large for the plan's transaction, so its backup is written ahead.
    let drift = "x".repeat(4_000);
    session.set("/a", drift.as_bytes());
    engine.fixture.commit_tree("/a\n  x = 2\n");

    // While only one subscriber exists, tracing asks the thread that first reaches an event whether it is wanted.
    let _second = tracing::Dispatch::new(tracing_subscriber::registry());
    let mut lines = Vec::new();
    for at in 0..30 {
        let canceller = Canceller {
            at,
            cancel: CancellationToken::new(),
            requests: Arc::default(),
        };
        let mut connection = engine.link();
        let _installed =
            tracing::subscriber::set_default(tracing_subscriber::registry().with(canceller.clone()));
        let receipt = engine.sync_until(&mut connection, 0, &canceller.cancel);
        lines.push(format!(
            "{} => {}",
            canceller.requests.lock().unwrap()[at..].join(" "),
            reported(&receipt)
        ));

        assert!(
            connection.is_usable() && session.children("/ZktoolsLocks/,hosts").is_empty(),
            "{lines:?}"
        );
        if receipt.outcome.is_success() {
            break;
        }
        assert_eq!(session.text("/a"), drift);
        assert_eq!(receipt.backup, None);
    }
    assert_snapshot!(lines.join("\n"), @"
    reading => failed[TK1131]: interrupted; nothing was written
    fetching => failed[TK1131]: interrupted; nothing was written
    checking => failed[TK1131]: interrupted; nothing was written
    reading => failed[TK1131]: interrupted; nothing was written
    reading => failed[TK1131]: interrupted; nothing was written
    acquiring => failed[TK1131]: interrupted; nothing was written
    reading releasing => failed[TK1131]: interrupted; nothing was written
    comparing releasing => failed[TK1131]: interrupted; nothing was written
    reading releasing => failed[TK1131]: interrupted; nothing was written
    listing releasing => failed[TK1131]: interrupted; nothing was written
    reading releasing => failed[TK1131]: interrupted; nothing was written
    sending listing releasing => failed[TK1131]: interrupted; nothing was written
    sending listing sending releasing => failed[TK1131]: interrupted; nothing was written
     => Applied
    ");
}
