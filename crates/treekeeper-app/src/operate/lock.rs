//! Lists the candidates in the queues of the cluster lock, and removes a candidate.

use treekeeper_model::cluster::LockStyle;
use treekeeper_model::code::Code;
use treekeeper_model::lock_queue::{Contender, Queue};
use treekeeper_model::remedy::CandidateRemedy;
use treekeeper_model::{Problem, printable};
use treekeeper_report::lock::{Addresses, BreakReport, LockReport, role};
use treekeeper_session::{self as zk, CandidateRemoval, Session, SessionOptions};

/// Returns all candidates in the queues of both locks, from the point of view of a client that takes `lock`.
/// The servers of `connection` are asked for each client's address.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub(crate) async fn show(
    session: &Session,
    connection: &SessionOptions,
    lock: LockStyle,
) -> Result<LockReport, Problem> {
    let contenders = zk::contenders(session, LockStyle::Both).await?;
    let addresses = addresses(connection, &contenders).await;
    Ok(LockReport::of(lock, &contenders, &addresses))
}

async fn addresses(connection: &SessionOptions, contenders: &[Contender]) -> Addresses {
    let sessions: Vec<i64> = contenders.iter().filter_map(Contender::session).collect();
    let found = zk::addresses(connection, &sessions).await;
    let pairs = sessions.into_iter().zip(found);
    pairs
        .filter_map(|(session, address)| Some((session, address?)))
        .collect()
}

/// A candidate as a user names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CandidateName {
    /// `None` if only the name was given.
    queue: Option<Queue>,
    name: String,
}

impl CandidateName {
    /// Parses a candidate's path, or only its last segment.
    ///
    /// # Errors
    /// Fails if the path is not directly below a lock's directory.
    pub fn parse(text: &str) -> Result<CandidateName, Problem> {
        let queues = Queue::of(LockStyle::Both);
        let is_name = |name: &str| !name.is_empty() && !name.contains('/');
        if is_name(text) {
            return Ok(CandidateName {
                queue: None,
                name: text.to_owned(),
            });
        }

        let below = queues.iter().find_map(|queue| {
            let name = text.strip_prefix(queue.directory())?.strip_prefix('/')?;
            is_name(name).then(|| (*queue, name.to_owned()))
        });
        match below {
            Some((queue, name)) => Ok(CandidateName {
                queue: Some(queue),
                name,
            }),
            None => {
                let directories: Vec<&str> = queues.iter().map(|queue| queue.directory()).collect();
                Err(Problem::usage(format!(
                    "{} is not a lock entry: lock entries are direct children of {}",
                    printable(text),
                    directories.join(" and ")
                ))
                .with_code(Code::NO_CANDIDATE)
                .with_remedy(CandidateRemedy::List))
            }
        }
    }

    fn is(&self, contender: &Contender) -> bool {
        let name = contender.path.strip_prefix(contender.queue.directory());
        let name = name.and_then(|rest| rest.strip_prefix('/'));
        // A name with unprintable characters also matches in its escaped form.
        let is_named = name.is_some_and(|name| name == self.name || printable(name) == self.name.as_str());
        self.queue.is_none_or(|queue| queue == contender.queue) && is_named
    }
}

/// Removes one candidate.
///
/// # Errors
/// Fails if the candidate does not exist or has changed, and on NoAuth or a lost session.
pub(crate) async fn break_candidate(
    session: &Session,
    named: &CandidateName,
) -> Result<BreakReport, Problem> {
    let all = zk::contenders(session, LockStyle::Both).await?;
    let candidate = find_candidate(&all, named)?;
    let role = role(candidate, &all);

    let kept = |why: &str, step: CandidateRemedy| {
        let shown = printable(&named.name);
        Problem::error(format!("{shown} {why}; nothing was removed"))
            .with_code(Code::NO_CANDIDATE)
            .with_remedy(step)
    };
    match zk::break_candidate(session, candidate).await? {
        CandidateRemoval::Removed => {}
        CandidateRemoval::Gone => {
            return Err(kept("was already released", CandidateRemedy::ShowCurrent));
        }
        CandidateRemoval::Changed => {
            let why = "was modified concurrently";
            return Err(kept(why, CandidateRemedy::Recheck));
        }
        CandidateRemoval::HasChildren => {
            let step = CandidateRemedy::DeleteChildren(candidate.path.clone());
            return Err(kept("has children, so it is not a lock entry", step));
        }
    }

    let left = zk::contenders(session, LockStyle::Both).await?;
    Ok(BreakReport::of(candidate, role, &left))
}

fn find_candidate<'c>(all: &'c [Contender], named: &CandidateName) -> Result<&'c Contender, Problem> {
    let shown = printable(&named.name);
    let mut found = all.iter().filter(|contender| named.is(contender));
    match (found.next(), found.next()) {
        (Some(candidate), None) => Ok(candidate),
        (Some(_), Some(_)) => Err(Problem::error(format!("both locks have an entry {shown}"))
            .with_code(Code::NO_CANDIDATE)
            .with_remedy(CandidateRemedy::NameFullPath)),
        (None, _) => Err(
            Problem::error(format!("lock entry {shown} does not exist; nothing was removed"))
                .with_code(Code::NO_CANDIDATE)
                .with_remedy(CandidateRemedy::ListOthers),
        ),
    }
}
