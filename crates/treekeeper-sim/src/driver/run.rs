//! One process: an operation or intervention from its first request to its end, as the engine drives it.

use std::cell::Cell;
use std::fmt::Write;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use memkeeper::database::Response;
use treekeeper_controller::store::records;
use treekeeper_model::acl::{Acl, Identity};
use treekeeper_model::backup::BACKUPS_PATH;
use treekeeper_model::cluster::{ClusterReading, LockStyle, OWN_PATH};
use treekeeper_model::lock_queue::Queue;
use treekeeper_model::{Failure, LiveNode, Revision, Tree, ZnodePath};
use treekeeper_report::plan::masked_json;
use treekeeper_solr::{Znodes, baseline, read_indexes};
use treekeeper_sync::exchange::{self, ConfiguredHosts, Expected, HeldLock, LastReading, WriteOutcome};
use treekeeper_sync::intervention::{self, Command, Intervention, InterventionShell};
use treekeeper_sync::operation::{
    AbsentNodes, CommitAnswer, Commitment, Depth, Event, LockAnswer, Op, Operation, Outcome, Receipt, Scope,
    Store, Survey, Timestamp,
};

use super::exchange::Announced;
use crate::checker::{self, Ended, Ending};
use crate::ending;
use crate::git::{self, Source};
use crate::process::{Access, Session, SessionError};
use crate::sabotage::Bug;
use crate::saboteur::Saboteur;
use crate::solr::Solr;
use crate::stepper::{Answer, Request};
use crate::time::{MILLISECOND, Micros};
use crate::world::{Sent, World};

/// What an operation needs from the world.
pub struct Drive<'a> {
    pub access: Access,
    pub lock: LockStyle,
    /// The lock timeout.
    pub lock_wait: Micros,
    pub source: Source<'a>,
    pub solr: Rc<Solr>,
}

/// How a process ended.
#[derive(Clone, Debug)]
pub struct Driven {
    pub ending: Ending,
    /// All text meant for people.
    pub text: String,
    pub receipt: Receipt,
}

/// Requests per conversation; more mean that it never ends.
const REQUESTS_MAX: usize = 1_000;
/// The pause between two polls while waiting for a dead session's candidates to go.
const REOPEN_PAUSE: Micros = 200 * MILLISECOND;

struct Driver<'a> {
    session: Session,
    drive: Drive<'a>,
    number: checker::Operation,
    candidates: Vec<ZnodePath>,
    expected: Expected,
    last_reading: LastReading,
    saboteur: Saboteur,
    commitments: usize,
    is_ambiguous: bool,
    /// Whether the operation has warned that it overwrites data without a backup.
    has_warned: bool,
}

/// Runs `operation` to its end on its own session.
pub async fn run(operation: Operation, number: checker::Operation, drive: Drive<'_>) -> Driven {
    let (driven, session) = run_on(None, operation, number, drive).await;
    if let Some(session) = session {
        // Closing also drops what was not released; the checker has already judged that.
        session.close().await;
    }
    driven
}

/// Runs `operation` to its end, on a session that is lent or on a new one, and has the checker check what it reports.
pub async fn run_on(
    lent: Option<Session>,
    operation: Operation,
    number: checker::Operation,
    drive: Drive<'_>,
) -> (Driven, Option<Session>) {
    let world = drive.access.world.clone();
    let faults_before = world.with(|inner| inner.counts.get("faults"));
    let (lock_wait, request_timeout) = (drive.lock_wait, drive.access.request_timeout);
    let mut text = String::new();
    let mut is_reached = true;
    let mut session_left = None;
    let is_connected = lent.as_ref().is_none_or(Session::is_connected);
    let opened = match lent {
        Some(session) => Ok(session.lend(&drive.access)),
        None => Session::open(&drive.access).await,
    };
    let (receipt, is_ambiguous, has_warned) = match opened {
        Err(error) => {
            is_reached = false;
            (ending::unreachable(Failure::from(error)), false, false)
        }
        Ok(session) => {
            let saboteur = Saboteur::new(drive.access.tampering.bug());
            let mut driver = Driver {
                session,
                drive,
                number,
                candidates: Vec::new(),
                expected: Expected::default(),
                last_reading: LastReading::default(),
                saboteur,
                commitments: 0,
                is_ambiguous: false,
                has_warned: false,
            };
            let receipt = Box::pin(driver.converse(operation, &mut text)).await;
            let is_released = matches!(receipt.outcome, Outcome::Applied) || driver.candidates.is_empty();
            // Servers that were restored from a backup may bring a candidate back: it goes with its session.
            let own = driver.session.id();
            let is_own = matches!(&receipt.outcome, Outcome::LockHeld(held) if held.is_held_by(own));
            let is_noticed = driver.session.access.tampering.bug() != Some(Bug::OldLockKept);
            driver.session.must_close |= !is_released || (is_own && is_noticed);
            session_left = Some(driver.session);
            (receipt, driver.is_ambiguous, driver.has_warned)
        }
    };
    let ending = ending::describe(&receipt, &mut text);
    let faults = world.with(|inner| inner.counts.get("faults")) - faults_before;
    let reported = Ended {
        ending,
        has_sent: receipt.writes.transactions > 0,
        is_ambiguous,
        has_faults: faults > 0 || !is_reached || !is_connected,
        lock_wait,
        request_timeout,
        cause: ending::cause(&receipt),
        applied_part: receipt.writes.applied_part,
        is_unsaved: has_warned || receipt.backup.as_ref().is_some_and(|backup| backup.not_saved > 0),
        is_limited: receipt
            .warnings
            .iter()
            .any(|it| it.ends_with("because it cannot make a backup")),
        text: text.clone(),
    };
    world.trace(|| format!("operation {} ends {ending:?}: {}", number.0, text.trim_end()));
    world.record(|| format!("{text}{}", masked_json(&receipt)));
    ending::count(&world, ending, &receipt);
    world.with_checker(|checker| checker.reported(number, &reported));
    let driven = Driven {
        ending,
        text,
        receipt,
    };
    (driven, session_left)
}

fn now(world: &World) -> Timestamp {
    Timestamp::from_second(world.wall_clock()).unwrap_or(Timestamp::UNIX_EPOCH)
}

/// Describes a request for the digest, with the arguments that git gets; the server records its own requests.
fn described(request: &Request) -> String {
    let arguments = match request {
        Request::Fetch { known, .. } => known.deployed.iter().map(ToString::to_string).collect(),
        Request::Relate { deployed, target } | Request::ListBetween { deployed, target, .. } => {
            format!("{deployed} {target}")
        }
        Request::ReadFiles {
            revision,
            path,
            was_deployed,
            ..
        } => format!(
            "{revision} {} {was_deployed}",
            path.as_deref().unwrap_or_default()
        ),
        _ => String::new(),
    };
    format!("{} {arguments}", request.name())
}

impl Driver<'_> {
    async fn converse(&mut self, operation: Operation, text: &mut String) -> Receipt {
        let (world, number) = (self.drive.access.world.clone(), self.number.0);
        let mut answer = Answer::Done;
        let mut operation = self.session.remind(operation);
        for _ in 0..REQUESTS_MAX {
            let request = operation.next(answer, now(&world));
            for event in operation.take_events() {
                self.has_warned |= matches!(event, Event::Unsaved(_));
                let _ = writeln!(text, "{} {event}", event.level());
                world.record(|| event.to_string());
            }
            let request = match request {
                Request::Done(receipt) => {
                    self.session.learn(&mut operation);
                    return *receipt;
                }
                request => self.saboteur.request(request),
            };
            answer = match request {
                Err(answer) => *answer,
                Ok(request) => {
                    world.trace(|| format!("operation {number}: {}", request.name()));
                    world.record(|| described(&request));
                    let answer = self.perform(request).await.unwrap_or_else(Answer::Failed);
                    self.saboteur.answer(answer)
                }
            };
        }
        world.with_checker(|checker| checker.blame("I10", format!("operation {number} asks for ever")));
        Receipt::default()
    }

    async fn perform(&mut self, request: Request) -> Result<Answer, Failure> {
        let world = self.drive.access.world.clone();

        let session = &self.session;
        Ok(match request {
            Request::ReadCluster(depth) => Answer::Cluster(self.read_cluster(depth).await?),
            Request::Fetch { known, .. } => {
                // A commit id needs no git host.
                git::reach(
                    &world,
                    self.drive.access.is_faulty && self.drive.source.revision.is_none(),
                )
                .await?;
                self.drive.source.fetch(&known)
            }
            Request::Relate { deployed, target } => {
                let source = &mut self.drive.source;
                let relation = source.relation(&deployed, &target);
                let tree = |commit: &Revision| Some(source.repository.get(commit.as_str())?.desired.clone());
                Answer::Relation(
                    self.saboteur
                        .relation(relation, || tree(&deployed) == tree(&target)),
                )
            }
            Request::ListBetween { .. } => Answer::Commits(Vec::new()),
            Request::ReadFiles { revision, rules, .. } => {
                self.drive.source.read(&revision, &rules, &mut self.expected)?
            }
            Request::Prepare { hosts, state } => {
                exchange::prepare(session, &AbsentNodes { hosts, state }).await?;
                Answer::Done
            }
            Request::AcquireLock(_, style) => self.acquire(style).await?,
            Request::Observe(scope) => {
                world.with_checker(|checker| checker.observe_begins(self.number));
                let mut observed = session.observe_again(&scope, &self.expected).await?;
                self.saboteur.remember(self.drive.source.mirror, &mut observed);
                world.with_checker(|checker| checker.observe_ends(self.number));
                Answer::Observed(Box::new(observed))
            }
            Request::Survey(_) => Answer::Surveyed(Box::new(survey())),
            Request::ReadAcls(paths) => Answer::Acls(session.read_acls(&paths).await?),
            Request::ReadCollections(_) => Answer::Collections(Box::new(Znodes {
                tree: self.drive.solr.znodes(),
                with_deletions: Default::default(),
            })),
            Request::ReadIndexes(query) => Answer::Indexes(read_indexes(&*self.drive.solr, &query).await),
            Request::ReadBaseline(probes) => Answer::Baseline(baseline(&*self.drive.solr, probes).await),
            Request::Approve(_) => Answer::Done,
            Request::ReadPauses => Answer::Pauses(records::read(session).await?.pauses),
            Request::ReadStore(paths) => Answer::Store(Ok(read_store(session, paths).await?)),
            Request::Commit(commitment) => Answer::Commit(self.commit(&commitment).await),
            Request::CheckOnServer {
                hosts,
                state,
                commitment,
            } => {
                world.count("plans that the server was asked about");
                let id = world.draw(|random| random.hexadecimal(32));
                let absent = AbsentNodes { hosts, state };
                Answer::ServerChecked(exchange::check_commitment(session, &commitment, &absent, &id).await?)
            }
            // Every simulated ACL admits every client.
            Request::CheckAccess(..) => Answer::Denied(Vec::new()),
            Request::Barrier => {
                world.count("barriers");
                let held = self.barrier().await?;
                let cluster = self.read_cluster(Depth::Hosts).await?;
                Answer::BarrierAnswered { held, cluster }
            }
            Request::Reopen => {
                world.count("sessions opened again");
                Answer::Cluster(self.reopen().await?)
            }
            Request::Release => self.release().await?,
            Request::Done(_) => unreachable!("the loop ends before"),
        })
    }

    async fn read_cluster(&mut self, depth: Depth) -> Result<ClusterReading, SessionError> {
        let connection = self.session.world().connection(self.session.client);
        let cluster = read_cluster(&self.session, depth).await?;
        self.last_reading = LastReading::new(connection, &cluster);
        Ok(cluster)
    }

    async fn release(&mut self) -> Result<Answer, SessionError> {
        let mut lock = HeldLock {
            candidates: std::mem::take(&mut self.candidates),
            since_ms: 0,
        };
        let released = lock.release(&self.session).await;
        self.session.must_close = released.is_err();
        released.map(|_| Answer::Done)
    }

    async fn commit(&mut self, commitment: &Arc<Commitment>) -> CommitAnswer {
        let session = &self.session;
        self.commitments += 1;
        if commitment.transactions().len() > 1 {
            session.world().count("commitments of several transactions");
        }
        let connection = session.world().connection(session.client);
        let hosts = ConfiguredHosts::default();
        let read = exchange::read_cluster(session, Depth::Versions, &hosts);
        let answer = match self.last_reading.confirm(connection, read).await {
            Err(answer) if session.access.tampering.bug() != Some(Bug::RestoreUnnoticed) => answer,
            _ => session.commit(commitment, self.commitments, connection).await,
        };
        self.is_ambiguous |= matches!(answer, CommitAnswer::Unknown(_));
        answer
    }

    /// Returns whether the lock is still held. A client usually learns here that its session has expired.
    async fn barrier(&mut self) -> Result<bool, SessionError> {
        let held = exchange::barrier(&self.session, &self.candidates).await;
        let second = self.saboteur.second_session(&self.session, &self.candidates);
        let Some(session) = second.await else {
            return held;
        };
        self.session = session;
        exchange::barrier(&self.session, &self.candidates).await
    }

    async fn acquire(&mut self, style: Option<LockStyle>) -> Result<Answer, Failure> {
        let (style, session) = (style.unwrap_or(self.drive.lock), &self.session);
        let id = |_: &Queue| session.world().draw(|random| random.hexadecimal(32));
        let ids = Queue::of(style).iter().map(id);
        let ids: Vec<String> = ids.map(|id| session.access.tampering.id(id)).collect();
        let wait = Duration::from_micros(self.drive.lock_wait);
        let mut lock = HeldLock::default();
        let held = lock.acquire(session, style, "somebody", &ids, wait).await;
        self.candidates = lock.candidates;
        Ok(Answer::Lock(match held? {
            Some(held) => LockAnswer::Busy(held),
            None => LockAnswer::Held {
                candidates: self.candidates.clone(),
                since_ms: lock.since_ms,
            },
        }))
    }

    /// Opens a new session, waits until the old one's candidates are gone, and reads the cluster.
    async fn reopen(&mut self) -> Result<ClusterReading, Failure> {
        let access = self.drive.access.clone();
        let deadline = access.world.now() + access.session_timeout * 2 + access.request_timeout;
        loop {
            match self.reopen_once(deadline).await {
                Ok(Some(cluster)) => return Ok(cluster),
                Ok(None) if access.world.now() > deadline => {
                    return Err(
                        SessionError::Deadline("waiting for the lost session to expire".to_owned()).into(),
                    );
                }
                Err(error) if access.world.now() > deadline => return Err(error.into()),
                Ok(None) | Err(_) => access.world.sleep(REOPEN_PAUSE).await,
            }
        }
    }

    async fn reopen_once(&mut self, deadline: Micros) -> Result<Option<ClusterReading>, SessionError> {
        self.session.let_go();
        self.session = Session::open(&self.drive.access).await?;
        let span = Duration::from_micros(deadline.saturating_sub(self.session.world().now()));
        if !exchange::wait_for_departure(&self.session, self.drive.lock, &self.candidates, span).await? {
            return Ok(None);
        }
        let cluster = read_cluster(&self.session, Depth::Hosts).await?;
        self.candidates.clear();
        Ok(Some(cluster))
    }
}

/// Returns the identities of a session; every client has the same address.
fn survey() -> Survey {
    Survey {
        session: Some(vec![Identity::new("ip", "127.0.0.1")]),
        outside: Tree::new(LiveNode::unread()),
    }
}

/// Lists the backups; in the simulator every ACL is open.
async fn read_store(session: &Session, paths: Vec<ZnodePath>) -> Result<Store, SessionError> {
    let (own, backups) = (ZnodePath::fixed(OWN_PATH), ZnodePath::fixed(BACKUPS_PATH));
    let nodes = [&paths[..], std::slice::from_ref(&own)].concat();
    let found = session.observe(&Scope::new(Vec::new(), nodes)).await?;
    let list = memkeeper::database::Request::GetChildren {
        path: backups.to_string(),
        watch: false,
    };
    let store = match session.repeat("listing the backups", list, None).await? {
        Ok(Response::Children(names)) => Store::of_names(Some(&names)),
        _ => Store::default(),
    };
    let acl = |path| found.find(path).map(|id| (Acl::open(), found.content(id).czxid));
    Ok(Store {
        acls: paths.iter().map(acl).collect(),
        has_own_root: found.find(&own).is_some(),
        ..store
    })
}

/// Reads what the cluster says of itself.
pub async fn read_cluster(session: &Session, depth: Depth) -> Result<ClusterReading, SessionError> {
    let operation = session.operation();
    let first = Cell::new(operation.map(Sent::Reading));
    let read =
        exchange::read_cluster(&Announced { session, first }, depth, &ConfiguredHosts::default()).await?;
    if let Some(operation) = operation {
        session
            .world()
            .with_checker(|checker| checker.read_cluster_ends(operation));
    }
    Ok(read)
}

/// Runs an intervention; `None` if no server could be reached.
pub async fn intervene(access: &Access, command: Command) -> Option<intervention::Ending> {
    let session = Session::open(access).await.ok()?;
    let by = match &command {
        Command::StopFailed { host, .. } => host.name().to_owned(),
        _ => "operator".to_owned(),
    };
    let intervention = Intervention::new(command, &by, now(&access.world));
    let mut shell = Intervening { access, session };
    let ending = intervention.run(&mut shell).await;
    shell.session.close().await;
    Some(ending)
}

/// The process that runs an intervention.
struct Intervening<'a> {
    access: &'a Access,
    session: Session,
}

impl InterventionShell for Intervening<'_> {
    async fn read_cluster(&mut self, depth: Depth) -> Result<ClusterReading, Failure> {
        Ok(read_cluster(&self.session, depth).await?)
    }

    async fn write(&mut self, ops: Vec<Op>) -> Result<WriteOutcome, Failure> {
        let ops = self.access.tampering.intervention(ops);
        Ok(exchange::write_once(&self.session, ops).await?)
    }

    async fn wait(&mut self, span: Duration) {
        self.session.world().sleep(span.as_micros() as Micros).await;
    }

    async fn reopen(&mut self) -> Result<(), Failure> {
        self.session.let_go();
        self.session = Session::open(self.access).await?;
        Ok(())
    }
}
