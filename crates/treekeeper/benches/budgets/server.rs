//! Reading and writing a real server: our adapter against a socket with pre-encoded frames, alternating.

use std::sync::Arc;

use memkeeper::database::Reads;
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::{DataVersion, DesiredTree, LiveNode, LiveTree, Revision, Tree, ZnodePath};
use treekeeper_plan::{self as plan, BatchLimits, Change, DeleteBudget, DiffOptions, Plan, WireSizes};
use treekeeper_secrets::SecretNames;
use treekeeper_session::{self as zk, HeldLock, ReadMethod, Session, SessionOptions};
use treekeeper_sync::gate::HostRules;
use treekeeper_sync::operation::{
    AbsentNodes, CommitAnswer, Commitment, Context, Depth, LockAnswer, Operation, Scope, SyncOptions,
    Timestamp,
};
use treekeeper_testkit::launcher::ZooKeeper;

use crate::Options;
use crate::measure::{Budget, Report, Samples, timed};
use crate::raw::{self, Fence, Raw};
use crate::stepper::{Answer, Request as Step, Stepper};
use crate::support::other_client::OtherClient;

const READ_OPERATIONS: usize = 1_000;
pub const READS_IN_FLIGHT: usize = 2;
const SINGLES_IN_FLIGHT: usize = 1_000;
/// Our least share of the speed of pipelined single reads.
const READ_TIMES_FASTER: f64 = 4.0;
const WRITES_IN_FLIGHT: usize = 4;
/// The required share of the speed of pre-encoded frames.
pub const SHARE_MIN: f64 = 0.8;
const LOCK: &str = "/lock";
const STATE: &str = "/state";

/// Returns a runtime like the program's.
pub fn runtime() -> Runtime {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .expect("threads can be started")
}

/// Returns the program's session options.
pub fn session_options(connect: &str) -> SessionOptions {
    SessionOptions {
        connect: connect.to_owned(),
        ..SessionOptions::default()
    }
}

/// Returns the limits of a sync below a chroot of this many bytes.
pub fn context(chroot_bytes: usize) -> Context {
    Context {
        backup: Default::default(),
        before_sync: Vec::new(),
        follow_ups: Default::default(),
        acl: Default::default(),
        sync_id: "0".repeat(32),
        actor: "bench".to_owned(),
        lock_wait: std::time::Duration::ZERO,
        delete_budget: DeleteBudget::default(),
        batch_limits: BatchLimits {
            wire: WireSizes {
                chroot_bytes,
                ..WireSizes::default()
            },
            ..BatchLimits::default()
        },
        protect: Vec::new(),
        secrets: SecretNames::default(),
        hosts: HostRules::default(),
    }
}

/// Measures creating the complete tree in fenced and chained transactions.
pub fn apply(options: &Options, zookeeper: &ZooKeeper, desired: &DesiredTree, report: &mut Report) {
    let empty: LiveTree = Tree::new(LiveNode::unread());
    let plan = Arc::new(plan::diff(desired, &empty, &DiffOptions::default()));
    let (mut ours, mut baseline) = (Vec::new(), Vec::new());
    for _ in 0..options.runs {
        let connect = zookeeper.chroot();
        ours.push(apply_ours(&connect, desired));
        empty_again(&connect, &plan);
        let connect = prepared_chroot(zookeeper);
        baseline.push(apply_raw(&connect, &plan, &batches(&plan, &connect)));
        empty_again(&connect, &plan);
    }
    let (ours, baseline) = (Samples::new(ours), Samples::new(baseline));
    report.add(
        &format!("create {} znodes", plan.changes.len()),
        ours.ms(),
        format!("raw multis, {WRITES_IN_FLIGHT} in flight: {}", baseline.ms()),
        ours.median() / baseline.median(),
        Budget::times_as_fast(SHARE_MIN),
    );
}

fn prepared_chroot(zookeeper: &ZooKeeper) -> String {
    let connect = zookeeper.chroot();
    let client = OtherClient::connect(&connect);
    client.create(LOCK, b"");
    client.create(STATE, b"{}");
    connect
}

fn batches(plan: &Plan, connect: &str) -> Vec<std::ops::Range<usize>> {
    let limits = BatchLimits {
        fence_bytes: 256,
        fence_operations: 2,
        ..context(split(connect).1.len()).batch_limits
    };
    let batches = plan::batches(plan, &limits).expect("no node is too large");
    batches.into_iter().map(|batch| batch.range).collect()
}

/// Returns the seconds of sending the transactions of a first sync, and nothing else of it.
pub fn apply_ours(connect: &str, desired: &DesiredTree) -> f64 {
    let runtime = runtime();
    let session = runtime
        .block_on(Session::open(&session_options(connect)))
        .expect("a session");
    let commitment = runtime.block_on(first_commitment(&session, desired));
    let (seconds, (answer, _)) = timed(|| {
        runtime.block_on(zk::commit(
            &session,
            &commitment,
            session.connection(),
            &CancellationToken::new(),
        ))
    });
    assert!(matches!(answer, CommitAnswer::Applied { .. }), "{answer:?}");
    runtime.block_on(session.close());
    seconds
}

/// Runs a sync of an empty cluster, without git, until it holds the lock and wants to write.
async fn first_commitment(session: &Session, desired: &DesiredTree) -> Arc<Commitment> {
    let mut operation = Stepper::new(
        Operation::sync(SyncOptions::default(), context(session.chroot_bytes())),
        None,
    );
    let commit = Revision::parse(&"1".repeat(40)).expect("an id");
    let mut answer = Answer::Done;
    loop {
        answer = match operation.next(answer, Timestamp::now()) {
            Step::ReadCluster(depth) => Answer::Cluster(zk::read_cluster(session, depth).await.unwrap()),
            Step::Fetch { .. } => Answer::Fetched {
                branch: None,
                revision: commit.clone(),
                repository: commit.clone(),
            },
            Step::ReadFiles { .. } => Answer::Desired {
                names: ["tree.zk".to_owned()].into(),
                desired: Box::new(desired.clone()),
                protect: Vec::new(),
                unread: Vec::new(),
                validated: Default::default(),
            },
            Step::Prepare { hosts, state } => {
                zk::prepare(session, &AbsentNodes { hosts, state }).await.unwrap();
                Answer::Done
            }
            Step::AcquireLock(wait, _) => {
                let mut lock = HeldLock::default();
                zk::acquire(session, LockStyle::default(), "{}", wait, &mut lock)
                    .await
                    .unwrap();
                let HeldLock { candidates, since_ms } = lock;
                Answer::Lock(LockAnswer::Held { candidates, since_ms })
            }
            Step::Observe(_) => Answer::Observed(Box::new(Tree::new(LiveNode::unread()))),
            Step::CheckAccess(..) => Answer::Denied(Vec::new()),
            Step::Commit(commitment) => return commitment,
            other => panic!("a first sync does not {}", other.name()),
        };
    }
}

fn apply_raw(connect: &str, plan: &Plan, batches: &[std::ops::Range<usize>]) -> f64 {
    let (address, chroot) = split(connect);
    let frame = |(step, range): (usize, &std::ops::Range<usize>)| {
        let fence = Fence {
            lock: LOCK,
            state: STATE,
            version: step as i32,
        };
        raw::multi(chroot, Some(&fence), &plan.changes[range.clone()])
    };
    let frames: Vec<Vec<u8>> = batches.iter().enumerate().map(frame).collect();
    let mut raw = Raw::connect(address);
    timed(|| raw.exchange(&frames, WRITES_IN_FLIGHT)).0
}

/// Deletes what was created, so that the server doesn't grow from run to run.
fn empty_again(connect: &str, plan: &Plan) {
    let (address, chroot) = split(connect);
    let deletes: Vec<Change> = plan
        .changes
        .iter()
        .rev()
        .map(|change| Change::Delete {
            path: change.path().clone(),
            version: DataVersion(0),
            czxid: treekeeper_model::Zxid(0),
        })
        .collect();
    let frames: Vec<Vec<u8>> = deletes
        .chunks(READ_OPERATIONS)
        .map(|changes| raw::multi(chroot, None, changes))
        .collect();
    Raw::connect(address).exchange(&frames, WRITES_IN_FLIGHT);
}

/// Measures reading the complete tree at `connect`.
pub fn read(options: &Options, connect: &str, desired: &DesiredTree, report: &mut Report) {
    let readers = Readers::new(connect, desired);
    let turns: Vec<_> = (0..options.runs).map(|_| readers.turn()).collect();
    readers.close();
    add_read(desired.tree.len(), &turns, report);
}

/// Adds the line of reading `znodes` znodes, compared with pre-encoded frames.
pub fn add_read(znodes: usize, turns: &[[f64; 4]], report: &mut Report) {
    let [ours, singles, multis, expected] =
        [0, 1, 2, 3].map(|way| Samples::new(turns.iter().map(|it| it[way]).collect()));
    report.add(
        &format!("read {znodes} unknown znodes"),
        ours.ms(),
        format!(
            "raw single reads of known paths, {SINGLES_IN_FLIGHT} in flight: {}; unbounded multi-reads: {}",
            singles.ms(),
            multis.ms()
        ),
        ours.median() / singles.median(),
        Budget::None,
    );
    report.add(
        &format!("read {znodes} znodes whose paths a sync expects"),
        expected.ms(),
        format!("the single reads: {}", singles.ms()),
        expected.median() / singles.median(),
        Budget::times_as_fast(READ_TIMES_FASTER),
    );
}

/// Our reader, on its own session.
pub struct Reader {
    runtime: Runtime,
    session: Session,
    scope: Scope,
}

impl Reader {
    /// Returns a reader of all that a sync has put below `connect`.
    pub fn new(connect: &str) -> Reader {
        let runtime = runtime();
        let (session, cluster) = runtime.block_on(async {
            let session = Session::open(&session_options(connect)).await.expect("a session");
            let cluster = zk::read_cluster(&session, Depth::Versions).await;
            (session, cluster.expect("a synced cluster"))
        });
        let state = cluster.state.state().expect("a state");
        let scope = Scope {
            subtrees: state
                .roots
                .iter()
                .map(|root| ZnodePath::root().join(root))
                .collect(),
            ..Scope::default()
        };
        Reader {
            runtime,
            session,
            scope,
        }
    }

    /// Reads the tree and returns the seconds, and the number of znodes.
    pub fn read(&self, expected: &zk::ExpectedChildren) -> (f64, usize) {
        let observe = zk::observe_more(
            &self.session,
            Tree::new(LiveNode::unread()),
            &self.scope,
            ReadMethod::Batched,
            expected,
        );
        let (seconds, tree) = timed(|| self.runtime.block_on(observe));
        (seconds, tree.expect("the tree can be read").len())
    }

    /// Ends the session.
    pub fn close(self) {
        self.runtime.block_on(self.session.close());
    }
}

/// Our reader and the raw one, to alternate on one tree.
pub struct Readers {
    ours: Reader,
    expected: zk::ExpectedChildren,
    address: String,
    frames: Vec<Vec<u8>>,
    singles: Vec<Vec<u8>>,
    znodes: usize,
}

impl Readers {
    /// Returns the readers of the tree that a sync has put below `connect`.
    pub fn new(connect: &str, desired: &DesiredTree) -> Readers {
        let expected = zk::ExpectedChildren::default();
        expected.complete(&desired.tree);
        Readers {
            expected,
            ours: Reader::new(connect),
            address: split(connect).0.to_owned(),
            frames: read_frames(connect, desired),
            singles: reads(connect, desired).into_iter().map(raw::read).collect(),
            znodes: desired.tree.len(),
        }
    }

    /// Returns the seconds of our reader, of raw single reads, of raw multi-reads, and of our reader if it expects the paths.
    pub fn turn(&self) -> [f64; 4] {
        let mut raw = Raw::connect(&self.address);
        let baseline = timed(|| raw.exchange(&self.frames, READS_IN_FLIGHT)).0;
        let singles = timed(|| raw.exchange(&self.singles, SINGLES_IN_FLIGHT)).0;
        let (ours, znodes) = self.ours.read(&Default::default());
        assert_eq!(znodes, self.znodes);
        [ours, singles, baseline, self.ours.read(&self.expected).0]
    }

    /// Ends our session.
    pub fn close(self) {
        self.ours.close();
    }
}

/// Returns the multi-reads of a walk.
pub fn read_frames(connect: &str, desired: &DesiredTree) -> Vec<Vec<u8>> {
    reads(connect, desired)
        .chunks(READ_OPERATIONS)
        .map(raw::multi_read)
        .collect()
}

/// The operations of a walk: the data of every node, the children of those that have some.
fn reads(connect: &str, desired: &DesiredTree) -> Vec<Reads> {
    let (_, chroot) = split(connect);
    let tree = &desired.tree;
    let mut operations = Vec::new();
    for node in tree.walk() {
        let path = format!("{chroot}{}", tree.path(node));
        if !tree.children(node).is_empty() {
            operations.extend([Reads::Data(path.clone()), Reads::Children(path)]);
        } else {
            operations.push(Reads::Data(path));
        }
    }
    operations
}

/// Splits `HOST:PORT/chroot`.
pub fn split(connect: &str) -> (&str, &str) {
    connect.split_at(connect.find('/').unwrap_or(connect.len()))
}
