//! Why an operation does what it does next, for people who want to follow it.

use super::counted;
use crate::model::{ZnodePath, listed, printable};
use crate::operation::{Commitment, Depth, KnownCommits, Request, Scope};

/// Top-level znodes that are named.
const NAMED_MAX: usize = 5;

/// Returns what is done next and why, as a sentence without its end; safe to print.
pub fn step(request: &Request) -> String {
    match request {
        Request::ReadCluster(Depth::Versions) => {
            "reads the version and treekeeper's state: what is deployed, and whether it is stopped".to_owned()
        }
        Request::ReadCluster(Depth::Hosts | Depth::Fleet | Depth::Permitted) => {
            "reads the hosts: a commit is deployed once all of them have the one before".to_owned()
        }
        Request::Fetch { known, .. } => fetch(known),
        Request::Relate { deployed, target } => {
            format!("asks git whether {target:.12} descends from {deployed:.12}, which is deployed")
        }
        Request::ReadFiles { revision, .. } => format!("reads the tree files of {revision:.12}"),
        Request::Prepare { .. } => "creates what is absent of the nodes that a sync needs".to_owned(),
        Request::AcquireLock(..) => {
            "takes the cluster lock, after which all that was read so far is read again".to_owned()
        }
        Request::Observe(scope) => observe(scope),
        Request::Approve(_) => "runs the [[before_sync]] commands on the plan".to_owned(),
        Request::ReadStore(_) => "lists the backups, and reads the ACLs of the znodes to back up".to_owned(),
        Request::Commit(commitment) => commit(commitment),
        Request::CheckOnServer { .. } => {
            "asks the server about the plan, in transactions that can't be applied".to_owned()
        }
        Request::CheckAccess(_) => "reads the ACLs of what the plan changes".to_owned(),
        Request::Barrier => "the reply was lost: looks whether the transaction was applied".to_owned(),
        Request::Reopen => {
            "the session was lost: opens another one, and waits until nothing of the first can be applied"
                .to_owned()
        }
        Request::ReadBack(_) => "reads what was written".to_owned(),
        Request::Release => "gives the lock back".to_owned(),
        Request::Done(_) => "is done".to_owned(),
    }
}

fn fetch(known: &KnownCommits) -> String {
    match &known.deployed {
        Some(deployed) => format!("asks git for the commit to deploy; {deployed:.12} is deployed"),
        None => "asks git for the commit to deploy; none is deployed".to_owned(),
    }
}

fn observe(scope: &Scope) -> String {
    let paths: Vec<&ZnodePath> = scope.subtrees.iter().chain(&scope.nodes).collect();
    match paths.as_slice() {
        [] => "compares no znode: the files define none".to_owned(),
        paths => format!(
            "compares {} with the files: only what differs is written",
            printable(&listed(paths, NAMED_MAX))
        ),
    }
}

fn commit(commitment: &Commitment) -> String {
    let changes = counted(commitment.plan().changes.len(), "change");
    match commitment.transactions().len() {
        1 => format!("sends {changes} in one transaction: all of it is applied, or nothing"),
        several => format!(
            "sends {changes} in {several} transactions, since they don't fit into one: each is applied only after the \
             one before"
        ),
    }
}
