//! Checking the ACLs of a tree against one rule, beside raw `getACL` calls.

use std::sync::Arc;
use std::time::Instant;

use treekeeper_model::acl::ALL;
use treekeeper_model::acl_rules::{ANYONE, AclRule};
use treekeeper_model::protect::Glob;
use treekeeper_model::{DesiredTree, Revision};
use treekeeper_session::{self as zk, ReadMethod, Session};
use treekeeper_sync::operation::{Mode, Operation, SyncOptions, Timestamp};
use treekeeper_wire::message;

use crate::Options;
use crate::measure::{Budget, Report, Samples, timed};
use crate::raw::{self, Raw};
use crate::server::{apply_ours, context, runtime, session_options, split};
use crate::stepper::{Answer, Request, Stepper};

const RATIO_MIN: f64 = 0.7;
const IN_FLIGHT: usize = 1_024;

/// Measures both in turn, on a tree that it creates.
pub fn check(options: &Options, connect: &str, desired: &DesiredTree, report: &mut Report) {
    apply_ours(connect, desired);
    let rule = AclRule {
        paths: vec![Glob::parse("/**").expect("a glob")],
        grant: [(ANYONE.to_owned(), ALL)].into(),
    };
    let desired = DesiredTree {
        acl_rules: Arc::from([rule]),
        ..desired.clone()
    };
    let (address, chroot) = split(connect);
    let paths = desired
        .tree
        .walk()
        .map(|id| format!("{chroot}{}", desired.tree.path(id)));
    let frames: Vec<_> = paths
        .map(|path| raw::single(&message::Request::GetAcl { path }))
        .collect();
    let (runtime, mut raw) = (runtime(), Raw::connect(address));
    let session = runtime
        .block_on(Session::open(&session_options(connect)))
        .expect("a session");
    let mut turn = || {
        (
            runtime.block_on(plan(&session, &desired)),
            timed(|| raw.exchange(&frames, IN_FLIGHT)).0,
        )
    };
    // The server compiles its code in the first one.
    turn();
    let (ours, baseline) = (0..options.runs).map(|_| turn()).unzip();
    let (ours, baseline) = (Samples::new(ours), Samples::new(baseline));
    report.add(
        &format!("check the ACLs of {} znodes", desired.tree.len()),
        ours.ms(),
        format!("raw getACL, {IN_FLIGHT} in flight: {}", baseline.ms()),
        ours.median() / baseline.median(),
        Budget::times_as_fast(RATIO_MIN),
    );
}

/// Plans, and returns the seconds that the rule adds: matching it, reading the ACLs and comparing them.
async fn plan(session: &Session, desired: &DesiredTree) -> f64 {
    let options = SyncOptions {
        mode: Mode::Plan,
        ..SyncOptions::default()
    };
    let mut operation = Stepper::new(Operation::sync(options, context(session.chroot_bytes())), None);
    let revision = Revision::parse(&"1".repeat(40)).expect("a commit");
    let (mut answer, mut began) = (Answer::Done, None);
    loop {
        answer = match operation.next(answer, Timestamp::now()) {
            Request::ReadCluster(depth) => {
                Answer::Cluster(zk::read_cluster(session, depth).await.expect("a cluster"))
            }
            Request::Fetch { .. } => Answer::Fetched {
                branch: None,
                revision: revision.clone(),
                repository: revision.clone(),
            },
            Request::Relate { .. } => Answer::Relation(treekeeper_model::Relation::Forward),
            Request::ReadFiles { .. } => Answer::Desired {
                names: ["a.zk".to_owned()].into(),
                desired: Box::new(desired.clone()),
                protect: Vec::new(),
                unread: Vec::new(),
                validated: Default::default(),
            },
            Request::Observe(scope) => Answer::Observed(Box::new(
                zk::observe(session, &scope, ReadMethod::Batched)
                    .await
                    .expect("a tree"),
            )),
            Request::Survey(scope) => {
                began = Some(Instant::now());
                Answer::Surveyed(Box::new(zk::survey(session, scope).await.expect("a survey")))
            }
            Request::ReadAcls(paths) => {
                assert_eq!(paths.len(), desired.tree.len());
                Answer::Acls(zk::found_acls(session, &paths).await.expect("the ACLs"))
            }
            Request::Done(receipt) => {
                assert!(receipt.plan.is_some_and(|plan| !plan.has_differences()));
                return began.expect("a plan with a rule surveys").elapsed().as_secs_f64();
            }
            other => unreachable!("a plan does not {}", other.name()),
        };
    }
}
