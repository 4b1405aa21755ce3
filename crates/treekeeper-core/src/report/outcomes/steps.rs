//! Progress messages that explain each step of an operation.

use crate::model::{NAMED_MAX, ZnodePath, listed, printable};
use crate::operation::{Commitment, Depth, KnownCommits, Request, Scope};
use crate::report::counted;

/// Describes the next step and its reason, as a sentence without a full stop; safe to print.
pub fn step(request: &Request) -> String {
    match request {
        Request::ReadCluster(Depth::Versions) => {
            "reading the cluster version and treekeeper's state".to_owned()
        }
        Request::ReadCluster(Depth::Hosts | Depth::Fleet | Depth::Permitted) => {
            "reading the hosts, which must all run the deployed commit".to_owned()
        }
        Request::Fetch { known, .. } => fetch(known),
        Request::Relate { deployed, target } => {
            format!("checking that {target:.12} descends from the deployed commit {deployed:.12}")
        }
        Request::ListBetween { deployed, target, .. } => {
            format!("listing the commits between {deployed:.12} and {target:.12}")
        }
        Request::ReadFiles { revision, .. } => format!("reading the tree files of {revision:.12}"),
        Request::Prepare { .. } => "creating any missing znodes that a sync needs".to_owned(),
        Request::AcquireLock(..) => "acquiring the cluster lock, then rereading the cluster".to_owned(),
        Request::Observe(scope) => observe(scope),
        Request::ReadCollections(_) => {
            "reading Solr's collections, since the plan changes a configset".to_owned()
        }
        Request::ReadIndexes(_) => "asking Solr which fields its indexes hold".to_owned(),
        Request::ReadBaseline(_) => "asking Solr which cores have already failed".to_owned(),
        Request::Survey(_) => {
            "asking the server for our identity, and reading the znodes in the ACL scope".to_owned()
        }
        Request::ReadAcls(paths) => format!("reading {}", counted(paths.len(), "ACL")),
        Request::Approve(_) => "running the [[before_sync]] commands on the plan".to_owned(),
        Request::ReadStore(_) => {
            "listing the backups, and reading the ACLs of the znodes to back up".to_owned()
        }
        Request::Commit(commitment) => commit(commitment),
        Request::CheckOnServer { .. } => {
            "checking the plan on the server, with transactions that cannot commit".to_owned()
        }
        Request::CheckAccess(..) => "reading the ACLs of the znodes that the plan changes".to_owned(),
        Request::Barrier => "the reply was lost: checking whether the transaction was applied".to_owned(),
        Request::Reopen => {
            "the session was lost: opening a new one, and waiting until the old one can no longer \
             write"
                .to_owned()
        }
        Request::Release => "releasing the lock".to_owned(),
        Request::Done(_) => "done".to_owned(),
    }
}

fn fetch(known: &KnownCommits) -> String {
    match &known.deployed {
        Some(deployed) => format!("fetching the commit to deploy; {deployed:.12} is deployed"),
        None => "fetching the commit to deploy; nothing is deployed yet".to_owned(),
    }
}

fn observe(scope: &Scope) -> String {
    let paths: Vec<&ZnodePath> = scope.subtrees.iter().chain(&scope.nodes).collect();
    match paths.as_slice() {
        [] => "nothing to compare: the files define no znodes".to_owned(),
        paths => format!(
            "comparing {} with the files, to write only the differences",
            printable(&listed(paths, NAMED_MAX))
        ),
    }
}

fn commit(commitment: &Commitment) -> String {
    let changes = counted(commitment.plan().changes.len(), "change");
    match commitment.transactions().len() {
        1 => format!("sending {changes} in one atomic transaction"),
        several => format!(
            "sending {changes} in {several} consecutive transactions, because they do not fit \
             into one"
        ),
    }
}
