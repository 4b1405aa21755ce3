//! Test support: runs an operation one request at a time, for the simulator, the benchmarks and the unit tests.

#![allow(dead_code, reason = "each of these uses a part")]

mod messages;

use std::cell::RefCell;
use std::future::poll_fn;
use std::mem::take;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use treekeeper_model::cluster::{ClusterReading, LockStyle};
use treekeeper_model::pauses::Pauses;
use treekeeper_model::protect::Glob;
use treekeeper_model::{Failure, LiveTree, Observed, Relation, Revision, SourceFile, ZnodePath};
use treekeeper_plan::acls::FoundAcl;
use treekeeper_plan::{DiffCache, Plan};
use treekeeper_solr::{Baseline, IndexQuery, Indexes, Probe, Reads, Znodes};
use treekeeper_sources::validation::ValidationSummary;
use treekeeper_sources::{self as layer, Rules};
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{
    AbsentNodes, ApprovalRequest, BarrierAnswer, CommitAnswer, Commitment, Denial, Depth, Evaluation, Event,
    Fetched, FilesRequest, KnownCommits, LockAnswer, OnlineShell, Operation, Pending, Receipt, Scope,
    ServerCheckAnswer, Shell, Store, Survey, Timestamp, ValidFiles,
};

pub use messages::{Answer, Request};

/// An operation that hands out its requests.
pub struct Stepper {
    running: LocalBoxFuture<'static, Receipt>,
    mailbox: Rc<RefCell<Mailbox>>,
}

/// The data that pass between the operation and the test.
#[derive(Default)]
struct Mailbox {
    request: Option<Request>,
    answer: Option<Answer>,
    now: Timestamp,
    events: Vec<Event>,
    cache: Option<DiffCache>,
}

/// A shell that leaves each request in the mailbox.
struct MailboxShell(Rc<RefCell<Mailbox>>);

impl Stepper {
    /// Returns an operation that has not begun; see [`Operation::run`].
    pub fn new(operation: Operation, mut cache: Option<DiffCache>) -> Stepper {
        let mailbox = Rc::default();
        let mut shell = MailboxShell(Rc::clone(&mailbox));
        let running = Box::pin(async move {
            let receipt = operation.run(&mut shell, &mut cache).await;
            shell.0.borrow_mut().cache = cache;
            receipt
        });
        Stepper { running, mailbox }
    }

    /// Takes the answer to the last request (`Answer::Done` to start), and returns the next request.
    pub fn next(&mut self, answer: Answer, now: Timestamp) -> Request {
        self.mailbox.borrow_mut().answer = Some(answer);
        self.mailbox.borrow_mut().now = now;
        if let Some(receipt) = self.running.as_mut().now_or_never() {
            return Request::Done(Box::new(receipt));
        }
        self.mailbox
            .borrow_mut()
            .request
            .take()
            .unwrap_or_else(|| unreachable!("an operation waits only for its shell"))
    }

    /// Returns the events since the last call.
    pub fn take_events(&mut self) -> Vec<Event> {
        take(&mut self.mailbox.borrow_mut().events)
    }

    /// Returns the cache of an operation that has ended.
    pub fn take_cache(&mut self) -> Option<DiffCache> {
        self.mailbox.borrow_mut().cache.take()
    }
}

impl MailboxShell {
    fn ask<T>(&self, request: Request, unpack: impl FnOnce(Answer) -> T + 'static) -> Pending<'_, T> {
        self.0.borrow_mut().request = Some(request);
        self.0.borrow_mut().answer = None;
        let answer = poll_fn(|_| {
            self.0
                .borrow_mut()
                .answer
                .take()
                .map_or(Poll::Pending, Poll::Ready)
        });
        Box::pin(answer.map(|answer| match answer {
            Answer::Failed(failure) => Err(failure),
            answer => Ok(unpack(answer)),
        }))
    }
}

impl Shell for MailboxShell {
    fn now(&self) -> Timestamp {
        self.0.borrow().now
    }

    fn log(&mut self, event: Event) {
        self.0.borrow_mut().events.push(event);
    }

    fn read_cluster(&mut self, depth: Depth) -> Pending<'_, ClusterReading> {
        self.ask(Request::ReadCluster(depth), |answer| match answer {
            Answer::Cluster(cluster) => cluster,
            other => unexpected(&other),
        })
    }

    fn fetch(&mut self, known: KnownCommits, prefetch: Scope) -> Pending<'_, Fetched> {
        self.ask(Request::Fetch { known, prefetch }, |answer| match answer {
            Answer::Fetched {
                revision,
                repository,
                branch,
            } => Fetched {
                revision,
                repository,
                branch,
            },
            other => unexpected(&other),
        })
    }

    fn relate(&mut self, deployed: Revision, target: Revision) -> Pending<'_, Relation> {
        self.ask(Request::Relate { deployed, target }, |answer| match answer {
            Answer::Relation(relation) => relation,
            other => unexpected(&other),
        })
    }

    fn list_between(
        &mut self,
        deployed: Revision,
        target: Revision,
        commits_max: usize,
    ) -> Pending<'_, Vec<Revision>> {
        self.ask(
            Request::ListBetween {
                deployed,
                target,
                commits_max,
            },
            |answer| match answer {
                Answer::Commits(commits) => commits,
                other => unexpected(&other),
            },
        )
    }

    fn read_files(&mut self, request: FilesRequest) -> Pending<'_, Evaluation> {
        let FilesRequest {
            revision,
            path,
            rules,
            was_deployed,
            is_in_history: _,
            prefetch,
        } = request;
        self.ask(
            Request::ReadFiles {
                revision,
                path,
                rules: Arc::clone(&rules),
                was_deployed,
                prefetch,
            },
            move |answer| match answer {
                Answer::Files { files, protect } => evaluate(files, protect, &rules),
                Answer::Desired {
                    names,
                    desired,
                    protect,
                    unread,
                    validated,
                } => Ok(ValidFiles {
                    names,
                    desired: desired.into(),
                    mounts: Arc::default(),
                    protect,
                    unread,
                    validated,
                }),
                Answer::Invalid(diagnostics) => Err(diagnostics),
                other => unexpected(&other),
            },
        )
    }

    fn observe(&mut self, scope: Scope) -> Pending<'_, LiveTree> {
        self.ask(Request::Observe(scope), |answer| match answer {
            Answer::Observed(tree) => *tree,
            other => unexpected(&other),
        })
    }

    fn online(&mut self) -> Result<&mut dyn OnlineShell, Failure> {
        Ok(self)
    }
}

impl OnlineShell for MailboxShell {
    fn prepare(&mut self, absent: AbsentNodes) -> Pending<'_, ()> {
        self.ask(
            Request::Prepare {
                hosts: absent.hosts,
                state: absent.state,
            },
            |answer| match answer {
                Answer::Done => (),
                other => unexpected(&other),
            },
        )
    }

    fn acquire_lock(
        &mut self,
        wait: Duration,
        style: Option<LockStyle>,
        _: Scope,
    ) -> Pending<'_, LockAnswer> {
        self.ask(Request::AcquireLock(wait, style), |answer| match answer {
            Answer::Lock(answer) => answer,
            other => unexpected(&other),
        })
    }

    fn read_collections(&mut self, reads: Reads) -> Pending<'_, Znodes> {
        self.ask(Request::ReadCollections(reads), |answer| match answer {
            Answer::Collections(znodes) => *znodes,
            other => unexpected(&other),
        })
    }

    fn read_indexes(&mut self, query: IndexQuery) -> Pending<'_, Indexes> {
        self.ask(Request::ReadIndexes(query), |answer| match answer {
            Answer::Indexes(indexes) => indexes,
            other => unexpected(&other),
        })
    }

    fn read_baseline(&mut self, probes: Vec<Probe>) -> Pending<'_, Baseline> {
        self.ask(Request::ReadBaseline(probes), |answer| match answer {
            Answer::Baseline(baseline) => baseline,
            other => unexpected(&other),
        })
    }

    fn survey(&mut self, scope: Scope) -> Pending<'_, Survey> {
        self.ask(Request::Survey(scope), |answer| match answer {
            Answer::Surveyed(survey) => *survey,
            other => unexpected(&other),
        })
    }

    fn read_acls(&mut self, paths: Vec<ZnodePath>) -> Pending<'_, Vec<FoundAcl>> {
        self.ask(Request::ReadAcls(paths), |answer| match answer {
            Answer::Acls(acls) => acls,
            other => unexpected(&other),
        })
    }

    fn approve(&mut self, approval: Box<ApprovalRequest>) -> Pending<'_, Option<Blocker>> {
        self.ask(Request::Approve(approval), |answer| match answer {
            Answer::Done => None,
            Answer::Vetoed(blocker) => Some(blocker),
            other => unexpected(&other),
        })
    }

    fn read_pauses(&mut self) -> Pending<'_, Observed<Pauses>> {
        self.ask(Request::ReadPauses, |answer| match answer {
            Answer::Pauses(pauses) => pauses,
            other => unexpected(&other),
        })
    }

    fn read_store(&mut self, paths: Vec<ZnodePath>) -> Pending<'_, Result<Store, String>> {
        self.ask(Request::ReadStore(paths), |answer| match answer {
            Answer::Store(store) => store,
            other => unexpected(&other),
        })
    }

    fn commit(&mut self, commitment: Arc<Commitment>) -> Pending<'_, CommitAnswer> {
        self.ask(Request::Commit(commitment), |answer| match answer {
            Answer::Commit(answer) => answer,
            other => unexpected(&other),
        })
    }

    fn check_on_server(
        &mut self,
        absent: AbsentNodes,
        commitment: Arc<Commitment>,
    ) -> Pending<'_, ServerCheckAnswer> {
        self.ask(
            Request::CheckOnServer {
                hosts: absent.hosts,
                state: absent.state,
                commitment,
            },
            |answer| match answer {
                Answer::ServerChecked(answer) => answer,
                other => unexpected(&other),
            },
        )
    }

    fn check_access(&mut self, plan: Arc<Plan>, request_bytes: usize) -> Pending<'_, Vec<Denial>> {
        self.ask(Request::CheckAccess(plan, request_bytes), |answer| match answer {
            Answer::Denied(denied) => denied,
            other => unexpected(&other),
        })
    }

    fn barrier(&mut self) -> Pending<'_, BarrierAnswer> {
        self.ask(Request::Barrier, |answer| match answer {
            Answer::BarrierAnswered { held, cluster } => BarrierAnswer {
                holds_lock: held,
                cluster,
            },
            other => unexpected(&other),
        })
    }

    fn reopen(&mut self) -> Pending<'_, ClusterReading> {
        self.ask(Request::Reopen, |answer| match answer {
            Answer::Cluster(cluster) => cluster,
            other => unexpected(&other),
        })
    }

    fn release(&mut self) -> Pending<'_, ()> {
        self.ask(Request::Release, |answer| match answer {
            Answer::Done => (),
            other => unexpected(&other),
        })
    }
}

/// Evaluates tree files, as the engine would.
fn evaluate(files: Vec<SourceFile>, protect: Vec<Glob>, rules: &Rules) -> Evaluation {
    let names = files.iter().map(|file| file.name.clone()).collect();
    let files: Vec<_> = files.into_iter().map(Arc::new).collect();
    match layer::read(&files, rules) {
        (Some(desired), diagnostics) if diagnostics.is_empty() => Ok(ValidFiles {
            names,
            desired: Arc::new(desired),
            mounts: Arc::default(),
            protect,
            unread: Vec::new(),
            validated: ValidationSummary::default(),
        }),
        (_, diagnostics) => Err(diagnostics),
    }
}

fn unexpected(answer: &Answer) -> ! {
    unreachable!("the test has answered another request: {answer:?}")
}
