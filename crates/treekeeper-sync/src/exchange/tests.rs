//! The assertions of exchanges and commitments, each seen to fail; and the message order of those that a test
//! against a server can't distinguish.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::lock_queue::Queue;
use treekeeper_model::{DataVersion, LiveNode, LiveTree, SharedBytes, Tree, ZnodePath, Zxid};
use treekeeper_plan::{Change, Plan};

use super::candidate::create_candidate;
use super::guesses_for_tests::Guesses;
use super::*;
use crate::operation::{CommitAnswer, Commitment, Depth, Op, OpFault, Scope, Transaction};

/// Returns the message of the assertion that this breaks.
fn broken(work: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(work)).expect_err("an assertion fails");
    let said = panic.downcast_ref::<String>().cloned();
    said.or_else(|| panic.downcast_ref::<&str>().map(|said| (*said).to_owned()))
        .expect("a panic says why")
}

fn path(text: &str) -> ZnodePath {
    ZnodePath::parse(text).unwrap()
}

fn candidate() -> ZnodePath {
    path("/ZktoolsLocks/,hosts/0-lock--0000000001")
}

fn create(text: &str) -> Change {
    Change::Create {
        path: path(text),
        data: SharedBytes::default(),
    }
}

fn delete(text: &str) -> Change {
    Change::Delete {
        path: path(text),
        version: DataVersion(0),
        czxid: Zxid(1),
    }
}

fn plan(changes: Vec<Change>) -> Arc<Plan> {
    Arc::new(Plan {
        changes,
        ..Plan::default()
    })
}

/// Returns a transaction of these changes that sets the state at a version.
fn transaction(changes: std::ops::Range<usize>, state: i32) -> Transaction {
    Transaction {
        head: vec![Op::Set(path("/treekeeper/state"), Vec::new(), DataVersion(state))],
        changes,
        tail: Vec::new(),
    }
}

fn fenced(changes: Vec<Change>, transactions: Vec<Transaction>, in_flight: usize) -> Arc<Commitment> {
    Arc::new(Commitment::fenced(
        &[candidate()],
        &plan(changes),
        transactions,
        in_flight,
    ))
}

fn three() -> Arc<Commitment> {
    let transactions = vec![transaction(0..0, 5), transaction(0..1, 6), transaction(1..2, 7)];
    fenced(vec![create("/a"), create("/b")], transactions, 2)
}

fn id() -> String {
    "0".repeat(32)
}

const SECOND: Duration = Duration::from_secs(1);

/// A server whose replies break the protocol: it misnames a new znode, and answers no read.
struct BrokenServer;

impl Transport for BrokenServer {
    type Error = String;

    fn now(&self) -> Duration {
        Duration::ZERO
    }

    fn deadline(&self) -> Duration {
        SECOND
    }

    fn error_of(&self, fault: Fault) -> String {
        format!("{fault:?}")
    }

    async fn send(&self, _: &ZkRequest) -> Result<ZkReply, String> {
        Ok(ZkReply::Found(Vec::new()))
    }

    async fn send_until(&self, _: &ZkRequest, _: Duration) -> Result<ZkReply, String> {
        Ok(ZkReply::Created(Created {
            path: path("/ZktoolsLocks/,hosts/other"),
            ctime_ms: 0,
            siblings: None,
        }))
    }

    async fn observe(&self, _: &Scope) -> Result<LiveTree, String> {
        Ok(Tree::new(LiveNode::unread()))
    }

    async fn observe_permitted(&self, scope: &Scope) -> Result<LiveTree, String> {
        self.observe(scope).await
    }

    async fn wait(&self, _: Duration, _: Option<&str>) -> Result<(), String> {
        Ok(())
    }
}

/// Returns the message of the assertion that this exchange breaks.
fn broken_by(exchange: impl Future) -> String {
    broken(|| drop(exchange.now_or_never()))
}

#[test]
fn commitment_asserts_ordering_completeness_and_fencing() {
    let said = [
        broken(|| drop(Commitment::fenced(&[], &plan(Vec::new()), Vec::new(), 1))),
        broken(|| {
            drop(fenced(
                vec![create("/a/b"), create("/a")],
                vec![transaction(0..2, 0)],
                1,
            ))
        }),
        broken(|| {
            drop(fenced(
                vec![delete("/a"), delete("/a/b")],
                vec![transaction(0..2, 0)],
                1,
            ))
        }),
        broken(|| {
            drop(fenced(
                vec![delete("/a"), create("/b")],
                vec![transaction(0..2, 0)],
                1,
            ))
        }),
        broken(|| {
            drop(fenced(
                vec![create("/a"), create("/b")],
                vec![transaction(0..1, 0)],
                1,
            ))
        }),
        broken(|| {
            let transactions = vec![transaction(1..2, 0), transaction(0..1, 1)];
            drop(fenced(vec![create("/a"), create("/b")], transactions, 1));
        }),
        broken(|| {
            let transactions = vec![transaction(0..1, 0), transaction(1..2, 0)];
            drop(fenced(vec![create("/a"), create("/b")], transactions, 1));
        }),
        broken(|| drop(fenced(Vec::new(), vec![transaction(0..0, 0)], 0))),
    ];
    insta::assert_snapshot!(said.join("\n"), @"
    nothing is written without the lock
    a plan creates, then sets, then deletes
    a plan creates, then sets, then deletes
    a plan creates, then sets, then deletes
    transactions take the changes in order, each once
    transactions take the changes in order, each once
    what two transactions in a row write expects the version that the first one makes
    one transaction is in flight at least
    ");
    let fence = three()
        .transactions()
        .iter()
        .map(|transaction| transaction.head[0].clone())
        .collect::<Vec<_>>();
    assert!(
        fence
            .iter()
            .all(|op| *op == Op::Check(candidate(), DataVersion(0)))
    );
}

#[test]
fn first_transaction_is_sent_alone_and_the_rest_are_pipelined() {
    let mut pipeline = Pipeline::new(three());
    let place = |multi: Option<Multi>| multi.map(|multi| multi.place().unwrap().1);
    assert_eq!(place(pipeline.send()), Some(0));
    assert_eq!(place(pipeline.send()), None);
    assert_eq!(pipeline.record_reply(ZkReply::Applied(Some(Zxid(7)))), 0);
    assert_eq!(place(pipeline.send()), Some(1));
    assert_eq!(place(pipeline.send()), Some(2));
    assert_eq!(pipeline.record_reply(ZkReply::Applied(Some(Zxid(8)))), 1);
    assert_eq!(pipeline.record_reply(ZkReply::Applied(Some(Zxid(9)))), 1);
    assert!(matches!(
        pipeline.end(),
        CommitAnswer::Applied { zxid: Some(Zxid(9)) }
    ));
}

#[test]
fn pipeline_stops_sending_after_a_rejected_transaction() {
    let mut pipeline = Pipeline::new(three());
    pipeline.send();
    pipeline.record_reply(ZkReply::Applied(None));
    pipeline.send();
    pipeline.send();
    pipeline.record_reply(ZkReply::Refused(Some(1), OpFault::BadVersion));
    assert!(pipeline.send().is_none() && pipeline.is_waiting());
    pipeline.record_reply(ZkReply::Lost("the connection was lost".to_owned()));
    let ended = pipeline.end();
    assert!(
        matches!(
            ended,
            CommitAnswer::Rejected {
                transaction: 1,
                operation: Some(1),
                ..
            }
        ),
        "{ended:?}"
    );
}

#[test]
fn halted_pipeline_reports_the_number_of_applied_transactions() {
    let mut pipeline = Pipeline::new(three());
    pipeline.send();
    pipeline.record_reply(ZkReply::Applied(None));
    pipeline.send();
    pipeline.halt();
    assert!(pipeline.send().is_none() && pipeline.is_waiting());
    pipeline.record_reply(ZkReply::Applied(None));
    let ended = pipeline.end();
    assert!(
        matches!(ended, CommitAnswer::Halted { transactions: 2 }),
        "{ended:?}"
    );
}

#[test]
fn exchanges_panic_when_their_preconditions_are_violated() {
    let small = || {
        Arc::new(Commitment::fenced(
            &[candidate()],
            &plan(Vec::new()),
            Vec::new(),
            1,
        ))
    };

    let said = [
        broken(|| drop(Multi::planned(small(), 0))),
        broken(|| {
            let unfenced = Commitment::unfenced(plan(Vec::new()), vec![transaction(0..0, 0)], 1);
            drop(Multi::planned(Arc::new(unfenced), 0));
        }),
        broken_by(barrier(&BrokenServer, &[])),
        broken_by(HeldLock::default().acquire(&BrokenServer, LockStyle::Both, "me", &[id()], SECOND)),
        broken_by(create_candidate(&BrokenServer, Queue::Zktools, "1", "")),
        broken_by(create_candidate(&BrokenServer, Queue::Zktools, &id(), "")),
        broken(|| {
            Pipeline::new(small()).record_reply(ZkReply::Done);
        }),
        broken(|| {
            let mut pipeline = Pipeline::new(three());
            pipeline.send();
            pipeline.end();
        }),
        broken(|| {
            let mut pipeline = Pipeline::new(three());
            pipeline.send();
            pipeline.record_reply(ZkReply::Applied(Some(Zxid(9))));
            pipeline.send();
            pipeline.record_reply(ZkReply::Applied(Some(Zxid(8))));
        }),
        broken(|| drop(ZnodePath::fixed("no path"))),
        broken_by(read_cluster(
            &BrokenServer,
            Depth::Versions,
            &ConfiguredHosts::default(),
        )),
    ];
    insta::assert_snapshot!(said.join("\n"), @"
    a commitment has this transaction
    the head of every transaction is the fence
    without a lock there is nothing to wait for
    each queue needs an id of its own
    an id is long enough to be unique
    the server only adds a number to the name
    an answer belongs to a transaction that was sent
    every answer was heard
    transactions apply in order
    a constant is a path
    each read has an answer
    ");
}

#[test]
fn reader_panics_on_pending_reads_or_inconsistent_guesses() {
    let scope = Scope::new(vec![path("/a")], Vec::new());
    let reader = || {
        let tree = Tree::new(LiveNode::unread());
        TreeReader::new(tree, &scope, ReadMethod::Batched, ReadLimits::default())
    };
    let said = [
        broken(|| drop(reader().finish())),
        broken(|| {
            let mut reader = reader();
            let expected = Expected::default();
            let batch = reader.next(0, &expected).unwrap();
            let stat = Stat {
                children: 2,
                ..Stat::default()
            };
            reader
                .take(
                    batch,
                    vec![super::ReadAnswer::Found(Found::Data(
                        SharedBytes::default(),
                        stat,
                    ))],
                )
                .unwrap();
            let batch = reader.next(0, &expected).unwrap();
            let twice = Found::Children(vec!["x".to_owned(), "x".to_owned()]);
            let _ = reader.take(batch, vec![super::ReadAnswer::Found(twice)]);
        }),
        broken(|| {
            let mut tree = Tree::new(());
            let parent = tree.add(tree.root(), "a", ());
            tree.add(parent, "x", ());
            let expected = Expected::of(&tree.map(|_| Default::default()));
            let mut reader = reader();
            let batch = reader.next(0, &expected).unwrap();
            let stat = Stat {
                children: 1,
                ..Stat::default()
            };
            reader
                .take(
                    batch,
                    vec![super::ReadAnswer::Found(Found::Data(
                        SharedBytes::default(),
                        stat,
                    ))],
                )
                .unwrap();
            // The guessed child is asked for, and has no answer yet.
            reader.next(0, &expected).unwrap();
            reader.finish();
        }),
        broken(|| {
            Guesses::default().add(0, 1);
        }),
        broken(|| {
            let mut guesses = Guesses::default();
            let guess = guesses.add(1, 1);
            guesses.answer(guess, Some(1));
            guesses.answer(guess, Some(1));
        }),
    ];
    insta::assert_snapshot!(said.join("\n"), @"
    nothing is left to be read
    siblings have different names
    every guess was proved or refuted
    a guess names a node
    each child answers once
    ");
}
