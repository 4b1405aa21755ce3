//! One sync of the ACL simulation: performs the operation's requests at once, and meets its mishap.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use memkeeper::database::{self, ConnectionId, Delete, ErrorCode, Response};
use treekeeper_model::acl::{ALL, Acl, Identity, READ};
use treekeeper_model::acl_rules::{AclMode, AclPolicy, AclRule};
use treekeeper_model::cluster::{ClusterReading, LockStyle};
use treekeeper_model::protect::Glob;
use treekeeper_model::{
    DesiredTree, LiveNode, LiveTree, OnDrift, Relation, Revision, SourceFile, Tree, ZnodePath,
};
use treekeeper_plan::BatchLimits;
use treekeeper_plan::acls::{FoundAcl, SetAcl};
use treekeeper_secrets::SecretNames;
use treekeeper_sources::{self as layer, Rules};
use treekeeper_sync::exchange::{
    self, ConfiguredHosts, Expected, Fault, HeldLock, Multi, Pipeline, ReadAnswer, ReadLimits, ReadMethod,
    Transport, TreeReader, ZkReply, ZkRequest,
};
use treekeeper_sync::operation::{
    AbsentNodes, BackupRules, CommitAnswer, Commitment, Context, Depth, LockAnswer, Operation, Scope, Survey,
    SyncOptions, Timestamp,
};

use super::ensemble::{Ensemble, READERS, address, revision};
use super::{AclBug, Commit, Mishap, tree_file};
use crate::process::read::request;
use crate::stepper::{Answer, Request, Stepper};
use crate::translate::{self, entries};

/// Requests of one sync; more mean that it never ends.
const REQUESTS_MAX: usize = 200;
const TIMEOUT: Duration = Duration::from_secs(1);

/// A process with its session.
pub struct Process<'a> {
    ensemble: &'a mut Ensemble,
    connection: ConnectionId,
    session: i64,
    candidates: Vec<ZnodePath>,
    /// With the number of writes before it.
    mishap: Option<(Mishap, usize)>,
    pub has_struck: bool,
    is_dead: bool,
    is_lock_broken: bool,
    bug: Option<AclBug>,
}

/// The session of a process, on which every request is answered at once and no time passes.
struct Direct<'a, 'b>(RefCell<&'a mut Process<'b>>);

impl<'a, 'b> Direct<'a, 'b> {
    fn of(process: &'a mut Process<'b>) -> Direct<'a, 'b> {
        Direct(RefCell::new(process))
    }
}

impl Transport for Direct<'_, '_> {
    type Error = &'static str;

    fn now(&self) -> Duration {
        Duration::ZERO
    }

    fn deadline(&self) -> Duration {
        TIMEOUT
    }

    fn error_of(&self, _: Fault) -> &'static str {
        "the exchange failed"
    }

    async fn send(&self, ask: &ZkRequest) -> Result<ZkReply, &'static str> {
        let mut process = self.0.borrow_mut();
        let result = process.call(translate::request(ask));
        Ok(translate::heard(ask, result, process.session))
    }

    async fn send_until(&self, ask: &ZkRequest, _: Duration) -> Result<ZkReply, &'static str> {
        self.send(ask).await
    }

    async fn observe(&self, scope: &Scope) -> Result<LiveTree, &'static str> {
        self.0.borrow_mut().observe(scope).ok_or("the read failed")
    }

    async fn observe_permitted(&self, scope: &Scope) -> Result<LiveTree, &'static str> {
        self.observe(scope).await
    }

    async fn wait(&self, _: Duration, _: Option<&str>) -> Result<(), &'static str> {
        Err("no time passes")
    }
}

/// Returns the result of an exchange on a [`Direct`] session; `None` if it failed.
fn finished<T>(exchange: impl Future<Output = Result<T, &'static str>>) -> Option<T> {
    exchange.now_or_never()?.ok()
}

fn identity(principal: &str) -> Identity {
    Identity::new("ip", &address(principal).to_string())
}

fn desired(commit: &Commit) -> Option<DesiredTree> {
    let file = SourceFile {
        name: "a.zk".to_owned(),
        bytes: tree_file(commit).into_bytes(),
    };
    let rule = |(path, (_, readers)): (&&str, &(u64, Vec<&str>))| {
        let readers = readers.iter().map(|name| ((*name).to_owned(), READ));
        AclRule {
            paths: Glob::parse(path).into_iter().collect(),
            grant: readers.chain([("self".to_owned(), ALL)]).collect(),
        }
    };
    Some(DesiredTree {
        acl_rules: commit.iter().map(rule).collect(),
        ..layer::read(&[Arc::new(file)], &Rules::default()).0?
    })
}

fn context(number: usize) -> Context {
    let named = READERS[1..].iter().chain(&["self"]);
    Context {
        sync_id: format!("{number:032}"),
        actor: "somebody@somewhere".to_owned(),
        lock_wait: Duration::ZERO,
        delete_budget: Default::default(),
        // Every change is a batch of its own, so that a crash can fall between any two.
        batch_limits: BatchLimits {
            transaction_bytes_max: 1,
            batch_bytes_max: 1,
            ..BatchLimits::default()
        },
        protect: Vec::new(),
        secrets: SecretNames::default(),
        hosts: Default::default(),
        backup: BackupRules { bytes_max: 0 },
        before_sync: Vec::new(),
        follow_ups: Default::default(),
        acl: Arc::new(AclPolicy {
            hardening: None,
            mode: AclMode::Enforce,
            scope: Glob::parse("/**").into_iter().collect(),
            principals: named
                .map(|name| ((*name).to_owned(), vec![identity(name)]))
                .collect(),
            default: None,
        }),
    }
}

impl<'a> Process<'a> {
    /// Starts a process.
    pub fn new(
        ensemble: &'a mut Ensemble,
        mishap: Option<(Mishap, usize)>,
        bug: Option<AclBug>,
    ) -> Process<'a> {
        let (connection, session) = ensemble.connect("self");
        Process {
            ensemble,
            connection,
            session,
            candidates: Vec::new(),
            mishap,
            has_struck: false,
            is_dead: false,
            is_lock_broken: false,
            bug,
        }
    }

    /// Syncs a commit, and returns whether it was applied.
    pub fn sync(&mut self, number: usize, commit: &Commit) -> bool {
        // The earlier commits cannot be read, so any other policy would refuse to overwrite their data.
        let options = SyncOptions {
            on_drift: Some(OnDrift::Overwrite),
            ..SyncOptions::default()
        };
        let mut operation = Stepper::new(Operation::sync(options, context(number)), None);
        let mut answer = Some(Answer::Done);
        for _ in 0..REQUESTS_MAX {
            let Some(given) = answer.filter(|_| !self.is_dead) else {
                break;
            };
            answer = match operation.next(given, Timestamp::UNIX_EPOCH) {
                Request::Done(receipt) => return receipt.outcome.is_success(),
                request => self.perform(request, number, commit),
            };
        }
        false
    }

    /// Ends the session, as its expiry would.
    pub fn end(mut self) {
        let _ = self.call(database::Request::CloseSession);
    }

    fn perform(&mut self, request: Request, number: usize, commit: &Commit) -> Option<Answer> {
        Some(match request {
            Request::ReadCluster(depth) => Answer::Cluster(self.read_cluster(depth)?),
            Request::Fetch { .. } => Answer::Fetched {
                branch: None,
                revision: Revision::parse(&revision(number))?,
                repository: Revision::parse(&revision(0))?,
            },
            Request::Relate { .. } => Answer::Relation(Relation::Forward),
            Request::ReadFiles { revision: asked, .. } if asked.as_str() != revision(number) => {
                Answer::Invalid(Vec::new())
            }
            Request::ReadFiles { .. } => Answer::Desired {
                names: ["a.zk".to_owned()].into(),
                desired: Box::new(desired(commit)?),
                protect: Vec::new(),
                unread: Vec::new(),
                validated: Default::default(),
            },
            Request::Prepare { hosts, state } => {
                finished(exchange::prepare(
                    &Direct::of(self),
                    &AbsentNodes { hosts, state },
                ))?;
                Answer::Done
            }
            Request::AcquireLock(..) => self.acquire(number)?,
            Request::Observe(scope) => Answer::Observed(Box::new(self.observe(&scope)?)),
            Request::Survey(_) => Answer::Surveyed(Box::new(Survey {
                session: Some(vec![identity("self")]),
                outside: Tree::new(LiveNode::unread()),
            })),
            Request::ReadAcls(paths) => Answer::Acls(paths.iter().map(|path| self.acl(path)).collect()),
            Request::CheckAccess(..) => Answer::Denied(Vec::new()),
            Request::Commit(commitment) => Answer::Commit(self.commit(&commitment)),
            Request::Barrier => Answer::BarrierAnswered {
                held: self.barrier()?,
                cluster: self.read_cluster(Depth::Hosts)?,
            },
            Request::Release => Answer::Done,
            other => unreachable!("nothing here leads to `{}`", other.name()),
        })
    }

    fn read_cluster(&mut self, depth: Depth) -> Option<ClusterReading> {
        finished(exchange::read_cluster(
            &Direct::of(self),
            depth,
            &ConfiguredHosts::default(),
        ))
    }

    fn barrier(&mut self) -> Option<bool> {
        let candidates = self.candidates.clone();
        finished(exchange::barrier(&Direct::of(self), &candidates))
    }

    fn acquire(&mut self, number: usize) -> Option<Answer> {
        let ids = vec![format!("{number:032}"); 2];
        let mut lock = HeldLock::default();
        let busy = finished(lock.acquire(
            &Direct::of(self),
            LockStyle::default(),
            "somebody",
            &ids,
            Duration::ZERO,
        ))?;
        self.candidates = lock.candidates;
        busy.is_none().then(|| {
            Answer::Lock(LockAnswer::Held {
                candidates: self.candidates.clone(),
                since_ms: 0,
            })
        })
    }

    fn call(&mut self, request: database::Request) -> Result<Response, ErrorCode> {
        self.ensemble.call(self.connection, request)
    }

    fn observe(&mut self, scope: &Scope) -> Option<LiveTree> {
        let (tree, expected) = (Tree::new(LiveNode::unread()), Expected::default());
        let mut reader = TreeReader::new(tree, scope, ReadMethod::Batched, ReadLimits::default());
        while let Some(batch) = reader.next(0, &expected) {
            let Ok(Response::Multi(results)) = self.call(request(&batch)) else {
                return None;
            };
            reader
                .take(
                    batch,
                    results
                        .into_iter()
                        .map(translate::found)
                        .map(ReadAnswer::Found)
                        .collect(),
                )
                .ok()?;
        }
        Some(reader.finish())
    }

    fn acl(&mut self, path: &ZnodePath) -> FoundAcl {
        let path = path.as_str().to_owned();
        translate::found_acl(self.call(database::Request::GetAcl { path }))
    }

    fn commit(&mut self, commitment: &Arc<Commitment>) -> CommitAnswer {
        let mut pipeline = Pipeline::new(Arc::clone(commitment));
        while let Some(multi) = pipeline.send() {
            pipeline.record_reply(self.transact(&multi, commitment));
            let Some(calls) = pipeline.acl_calls() else {
                continue;
            };
            if self.is_lock_broken {
                self.ensemble.violation = Some("a group of calls began after the lock was broken".to_owned());
            }
            let replies = calls.iter().map(|call| self.set_acl(call, commitment)).collect();
            pipeline.handle_acl_replies(replies);
        }
        pipeline.end()
    }

    fn transact(&mut self, multi: &Multi, commitment: &Commitment) -> ZkReply {
        let writes = translate::with_acls(translate::writes(multi), commitment);
        self.write(database::Request::Multi(writes)).map_or_else(
            || ZkReply::Lost(String::new()),
            |result| translate::written(Ok(result)),
        )
    }

    fn set_acl(&mut self, call: &SetAcl, commitment: &Commitment) -> ZkReply {
        if !self.is_dead && !self.ensemble.version().contains("false") {
            self.ensemble.violation = Some(format!("the ACL of {} is set without the marker", call.path));
        }
        let change = commitment.plan().acls.change_at(&call.path);
        let interim = change.filter(|it| it.interim.is_some() && it.old.version == call.version);
        let acl = match (self.bug, interim) {
            (Some(AclBug::NewAclFirst), Some(change)) => &change.new,
            (Some(AclBug::DataFirst), Some(change)) => &change.old.acl,
            _ => &call.acl,
        };
        let is_contested = self.mishap == Some((Mishap::AclChanged, 0));
        let request = database::Request::SetAcl {
            path: call.path.as_str().to_owned(),
            acls: entries(acl),
            version: if self.bug == Some(AclBug::AnyVersion) {
                -1
            } else {
                call.version
            },
        };
        match self.write(request) {
            None => ZkReply::Lost(String::new()),
            Some(Err(code)) => ZkReply::Refused(None, translate::op_fault(code)),
            Some(Ok(_)) if is_contested => {
                self.ensemble.violation = Some(format!("an unseen ACL of {} was overwritten", call.path));
                ZkReply::Done
            }
            Some(Ok(_)) => ZkReply::Done,
        }
    }

    /// Performs a write, or meets the mishap; `None` if there is no reply.
    fn write(&mut self, request: database::Request) -> Option<Result<Response, ErrorCode>> {
        let striking = self
            .mishap
            .take_if(|(_, before)| *before == 0)
            .map(|(mishap, _)| mishap);
        self.mishap.iter_mut().for_each(|(_, before)| *before -= 1);
        self.has_struck |= striking.is_some();
        match (striking, &request) {
            (Some(Mishap::Crash), _) => self.is_dead = true,
            (Some(Mishap::LockBreak), _) => {
                for path in self.candidates.clone() {
                    let (path, version) = (path.as_str().to_owned(), -1);
                    self.is_lock_broken |= self
                        .call(database::Request::Delete(Delete { path, version }))
                        .is_ok();
                }
            }
            (Some(Mishap::AclChanged), database::Request::SetAcl { path, .. }) => {
                let (path, acls) = (path.clone(), entries(&Acl::of_grants([(identity("self"), ALL)])));
                let _ = self.call(database::Request::SetAcl {
                    path,
                    acls,
                    version: -1,
                });
            }
            _ => {}
        }
        if self.is_dead {
            return None;
        }
        let result = self.call(request);
        self.ensemble.check_readers();
        (striking != Some(Mishap::LostReply)).then_some(result)
    }
}
