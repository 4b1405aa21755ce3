//! The ACL phase over memkeeper's database, with a mishap at every single write.
//!
//! The real operation and pipeline run without a network, so every step can be enumerated instead of drawn. After each
//! write, real clients try to read every znode; the checker knows only the commits, and nothing of the product.

mod ensemble;
mod process;

use std::collections::BTreeMap;
use std::fmt::Write;

use self::ensemble::{Ensemble, READERS};
use self::process::Process;
use crate::random::Random;

/// The znodes that commits may define, parents first.
const PATHS: [&str; 5] = ["/a", "/a/b", "/a/c", "/a/d", "/e"];

/// A bug on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AclBug {
    /// The new ACL is set before the data.
    NewAclFirst,
    /// The old ACL stays until after the data.
    DataFirst,
    /// A call does not expect the ACL version that was read.
    AnyVersion,
}

/// What befalls a sync at one of its writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mishap {
    /// The process dies before it.
    Crash,
    /// It is applied, and its reply is lost.
    LostReply,
    /// The lock is broken before it.
    LockBreak,
    /// Before it, an operator changes the ACL that it is about to set.
    AclChanged,
}

/// The value of each znode, and the readers that its rule names.
type Commit = BTreeMap<&'static str, (u64, Vec<&'static str>)>;

/// Runs the commits of a seed with each mishap at each write, and returns how many runs that were.
///
/// # Errors
/// The first violation.
pub fn run(seed: u64, bug: Option<AclBug>) -> Result<usize, String> {
    let mut random = Random::new(seed);
    let commits = [(); 3].map(|()| commit(&mut random));
    let mut runs = 0;
    for mishap in [
        Mishap::Crash,
        Mishap::LostReply,
        Mishap::LockBreak,
        Mishap::AclChanged,
    ] {
        for step in 0.. {
            // The next sync finishes the commit, or goes on to another one.
            let next = &commits[1 + random.below(2) as usize];
            let has_struck = story([&commits[0], &commits[1], next], (mishap, step), bug)
                .map_err(|violation| format!("seed {seed}, {mishap:?} at write {step}: {violation}"))?;
            runs += 1;
            if !has_struck {
                break;
            }
        }
    }
    Ok(runs)
}

fn commit(random: &mut Random) -> Commit {
    let mut commit = Commit::new();
    for path in PATHS {
        if path.len() == 2 || random.per_mille(800) {
            let readers = READERS.into_iter().filter(|_| random.per_mille(500)).collect();
            commit.insert(path, (random.below(2), readers));
        }
    }
    commit
}

/// Syncs three commits, the second with a mishap; returns whether it had that many writes.
fn story(commits: [&Commit; 3], mishap: (Mishap, usize), bug: Option<AclBug>) -> Result<bool, String> {
    let mut ensemble = Ensemble::new();
    let mut has_struck = false;
    for (number, commit) in commits.into_iter().enumerate() {
        ensemble.allow(commit);
        let mut process = Process::new(&mut ensemble, Some(mishap).filter(|_| number == 1), bug);
        let is_applied = process.sync(number, commit);
        has_struck |= process.has_struck;
        let must_succeed = !process.has_struck || [Mishap::LostReply, Mishap::AclChanged].contains(&mishap.0);
        process.end();
        ensemble.violation.take().map_or(Ok(()), Err)?;
        match is_applied {
            true => ensemble.check_deployed(number, commit)?,
            false if must_succeed => return Err(format!("sync {number} failed")),
            false => {}
        }
    }
    Ok(has_struck)
}

/// Returns the tree file of a commit.
fn tree_file(commit: &Commit) -> String {
    commit.iter().fold(String::new(), |mut text, (path, (value, _))| {
        let (parent, name) = path.rsplit_once('/').unwrap_or_default();
        let indent = "  ".repeat(parent.len() / 2);
        let _ = writeln!(text, "{indent}/{name}\n{indent}  v = {value}");
        text
    })
}
