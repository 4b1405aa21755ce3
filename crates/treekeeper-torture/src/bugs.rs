//! Planted bugs: does the programme catch them?
//!
//! A relay between the binary and the server changes transactions to what a treekeeper with the bug would
//! have sent, so that no build of treekeeper ever contains one. The simulator runs the same ones, and more
//! (docs/internals/testing.md).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use memkeeper::database::{Check, Request, Write};
use memkeeper::wire::Operation;
use treekeeper_testkit::proxy::relay::Relay;
use treekeeper_testkit::wire::{Frame, encode_request, integer};

/// How long a slow treekeeper waits before each transaction.
const SLOW: Duration = Duration::from_millis(200);
/// The offset of a transaction's results in a reply.
const RESULTS_AT: usize = 20;
/// The size of a result's header: an opcode, whether it is the last, and an error.
const RESULT_BYTES: usize = 9;
/// The opcode of a refused operation's result.
const ERROR: i32 = -1;
const STAT_BYTES: usize = 68;

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Bug {
    /// Transactions don't check the candidates of the lock.
    NoFence,
    /// Transactions don't check the data version of `/hosts`, and are slow.
    NoHostsCheck,
    /// The version is written with the marker, before the batches.
    VersionFirst,
    /// Parents are deleted before their children.
    DeletesFromTheRoot,
}

/// The treekeeper under test, and its planted bug.
#[derive(Clone, Debug)]
pub struct Binary {
    pub path: PathBuf,
    pub bug: Option<Bug>,
}

impl Binary {
    /// Returns a binary without a bug.
    pub fn new(path: &Path) -> Binary {
        Binary {
            path: path.to_owned(),
            bug: None,
        }
    }

    /// Returns the binary with a bug.
    pub fn with(path: &Path, bug: Bug) -> Binary {
        Binary {
            bug: Some(bug),
            ..Binary::new(path)
        }
    }
}

/// Starts a relay to the servers of a connect string that gives a treekeeper this bug until it is dropped.
pub fn relay(connect: &str, bug: Bug) -> Relay {
    Relay::start(connect, move |pair| {
        let replaced = Replaced::default();
        let known = replaced.clone();
        pair.carry(
            move |frame| spoil(&frame, bug, &known),
            move |frame| honest(&frame, &replaced),
        );
    })
}

/// The operations that the client believes to have sent, by request number; its replies must match them.
type Replaced = Arc<Mutex<BTreeMap<i32, Vec<Operation>>>>;

/// Returns a client's frame as a treekeeper with the bug would have sent it.
fn spoil(frame: &Frame, bug: Bug, replaced: &Replaced) -> Vec<u8> {
    let (Some(xid), Some(writes)) = (frame.xid(), frame.transaction()) else {
        return frame.bytes().to_vec();
    };
    let operations = writes.iter().map(Operation::of_write).collect();
    known(replaced).insert(xid, operations);
    encode_request(xid, &Request::Multi(spoiled(bug, writes)))
}

/// Returns a reply as if the client's own request had been applied.
fn honest(frame: &Frame, replaced: &Replaced) -> Vec<u8> {
    let mut bytes = frame.bytes().to_vec();
    if let Some(operations) = frame.xid().and_then(|xid| known(replaced).remove(&xid)) {
        name_results(&mut bytes, &operations);
    }
    bytes
}

fn known(replaced: &Replaced) -> MutexGuard<'_, BTreeMap<i32, Vec<Operation>>> {
    replaced.lock().expect("no thread has failed")
}

/// Makes the results of a reply match these operations, where they say nothing but success.
fn name_results(frame: &mut [u8], operations: &[Operation]) {
    let mut at = RESULTS_AT;
    for operation in operations {
        let kind = integer(frame, at);
        let named = Operation::from_code(kind);
        if matches!(named, Some(Operation::Check | Operation::Delete)) && frame.len() >= at + 4 {
            frame[at..at + 4].copy_from_slice(&operation.code().to_be_bytes());
        }
        at += RESULT_BYTES;
        at += match named {
            Some(Operation::SetData) => STAT_BYTES,
            Some(Operation::Create) => 4 + usize::try_from(integer(frame, at)).unwrap_or(0),
            _ if kind == ERROR => 4,
            _ => 0,
        };
    }
}

/// Returns the operations that a treekeeper with the bug would send.
fn spoiled(bug: Bug, mut writes: Vec<Write>) -> Vec<Write> {
    match bug {
        Bug::NoFence => {
            for write in &mut writes {
                let path = path_of(write);
                let start = path.find("/ZktoolsLocks/").or(path.find("/hosts-lock/"));
                if let (Some(start), Write::Check(_) | Write::Delete(_)) = (start, &write) {
                    // A check that always holds, and whose result is as empty.
                    let (path, version) = (path[..start].to_owned(), -1);
                    *write = Write::Check(Check { path, version });
                }
            }
        }
        Bug::NoHostsCheck => {
            // Long enough for an ALL STOP to be raised meanwhile.
            thread::sleep(SLOW);
            writes
                .iter_mut()
                .filter(|write| path_of(write).ends_with("/hosts"))
                .for_each(expect_any_version);
        }
        Bug::VersionFirst => version_first(&mut writes),
        Bug::DeletesFromTheRoot => {
            // Deletes of the lock come last, after other operations, and stay there.
            let deletes = writes.split_mut(|write| !matches!(write, Write::Delete(_)));
            deletes.for_each(|deletes| deletes.sort_by(|one, other| path_of(one).cmp(path_of(other))));
        }
    }
    writes
}

/// Makes `/hosts` name the commit where batches begin.
fn version_first(writes: &mut [Write]) {
    let commit = writes
        .iter()
        .filter(|write| path_of(write).ends_with("/treekeeper/state"))
        .find_map(|write| {
            let state: serde_json::Value = serde_json::from_slice(data_of(write)?).ok()?;
            let is_applying = state["phase"] == "applying" && state["step"] == 0;
            Some(state["to"].as_str().filter(|_| is_applying)?.to_owned())
        });
    let Some(commit) = commit else { return };
    for write in writes {
        if let Write::SetData(set) = write
            && set.path.ends_with("/hosts")
        {
            let text = String::from_utf8_lossy(&set.data).into_owned();
            let named = text.replace("\"version\":false", &format!("\"version\":\"{commit}\""));
            set.data = named.into_bytes().into();
        }
    }
}

fn path_of(write: &Write) -> &str {
    match write {
        Write::Create(create) => &create.path,
        Write::Delete(delete) => &delete.path,
        Write::SetData(set) => &set.path,
        Write::Check(check) => &check.path,
    }
}

/// Returns the data that an operation writes.
fn data_of(write: &Write) -> Option<&[u8]> {
    match write {
        Write::Create(create) => Some(&create.data),
        Write::SetData(set) => Some(&set.data),
        Write::Delete(_) | Write::Check(_) => None,
    }
}

fn expect_any_version(write: &mut Write) {
    match write {
        Write::Create(_) => {}
        Write::Delete(delete) => delete.version = -1,
        Write::SetData(set) => set.version = -1,
        Write::Check(check) => check.version = -1,
    }
}

#[cfg(test)]
mod tests {
    use memkeeper::database::{Delete, SetData};

    use super::*;

    fn check(path: &str) -> Write {
        let (path, version) = (path.to_owned(), 1);
        Write::Check(Check { path, version })
    }

    fn delete(path: &str) -> Write {
        let (path, version) = (path.to_owned(), 2);
        Write::Delete(Delete { path, version })
    }

    fn set(path: &str, data: &str) -> Write {
        Write::SetData(SetData {
            path: path.to_owned(),
            data: data.as_bytes().into(),
            version: 3,
        })
    }

    #[test]
    fn no_fence_bug_replaces_lock_operations_with_trivial_checks() {
        let writes = vec![
            check("/t/ZktoolsLocks/,hosts/c"),
            set("/t/a", ""),
            delete("/t/hosts-lock/c"),
        ];
        let always = |path: &str| {
            let (path, version) = (path.to_owned(), -1);
            Write::Check(Check { path, version })
        };
        assert_eq!(
            spoiled(Bug::NoFence, writes),
            [always("/t"), set("/t/a", ""), always("/t")]
        );
    }

    #[test]
    fn no_hosts_check_bug_accepts_any_hosts_data_version() {
        let spoiled = spoiled(
            Bug::NoHostsCheck,
            vec![check("/t/hosts"), set("/t/hosts", "{}"), set("/t/a", "")],
        );
        let versions = spoiled.iter().map(|write| match write {
            Write::Check(check) => check.version,
            Write::SetData(set) => set.version,
            _ => 0,
        });
        assert_eq!(versions.collect::<Vec<_>>(), [-1, -1, 3]);
    }

    #[test]
    fn version_first_bug_writes_the_commit_instead_of_the_marker() {
        let state = set(
            "/t/treekeeper/state",
            r#"{"phase":"applying","step":0,"to":"c0ffee"}"#,
        );
        let marker = set("/t/hosts", r#"{"version":false}"#);
        let named = set("/t/hosts", r#"{"version":"c0ffee"}"#);
        assert_eq!(
            spoiled(Bug::VersionFirst, vec![state.clone(), marker.clone()]),
            [state, named]
        );
        // A later batch is unchanged.
        let later = set(
            "/t/treekeeper/state",
            r#"{"phase":"applying","step":1,"to":"c0ffee"}"#,
        );
        assert_eq!(
            spoiled(Bug::VersionFirst, vec![later.clone(), marker.clone()]),
            [later, marker]
        );
    }

    #[test]
    fn deletes_from_the_root_bug_deletes_parents_before_children() {
        let writes = vec![
            delete("/t/b/c"),
            delete("/t/b"),
            set("/t/hosts", ""),
            delete("/t/a/lock"),
            delete("/t/a"),
        ];
        let expected = [
            delete("/t/b"),
            delete("/t/b/c"),
            set("/t/hosts", ""),
            delete("/t/a"),
            delete("/t/a/lock"),
        ];
        assert_eq!(spoiled(Bug::DeletesFromTheRoot, writes), expected);
    }

    /// A deletion that became a check is answered as the deletion that the client sent.
    #[test]
    fn reply_is_rewritten_to_match_the_original_operations() {
        let part = |kind: i32, body: &[u8]| [&kind.to_be_bytes()[..], &[0; 5], body].concat();
        let reply = |kinds: [i32; 2]| {
            let [first, last] = kinds;
            let set = part(Operation::SetData.code(), &[7; STAT_BYTES]);
            [vec![0; RESULTS_AT], part(first, &[]), set, part(last, &[])].concat()
        };
        let (check, delete) = (Operation::Check, Operation::Delete);
        let mut frame = reply([check.code(), check.code()]);
        name_results(&mut frame, &[delete, Operation::SetData, delete]);
        assert_eq!(frame, reply([delete.code(), delete.code()]));
    }
}
