//! Drives an intervention: stop, resume, pause, unpin.

use treekeeper_model::Failure;
use treekeeper_session::{self as zk, Session, ZkError};
use treekeeper_sync::intervention::{Answer, Command, Ending, Intervention, Request};
use treekeeper_sync::operation::{Depth, Timestamp};

use super::Connection;

/// Runs an intervention on behalf of the operator `by`.
///
/// An intervention takes no lock. If the session is lost, `connection` gets a new session and can no longer be used for
/// operations.
pub async fn intervene(connection: &mut Connection, mut intervention: Intervention) -> Ending {
    let mut answer = Answer::Nothing;
    loop {
        answer = match intervention.next(answer) {
            Request::Done(ending) => return *ending,
            Request::Reopen(depth) => {
                connection.must_close = true;
                match Session::open(&connection.options.session).await {
                    Err(error) => Answer::Failed(error.into()),
                    Ok(session) => {
                        // This drops the old session's client, which asks the server to end it.
                        connection.session = session;
                        read(&connection.session, depth).await
                    }
                }
            }
            request => perform(&connection.session, request).await,
        };
    }
}

/// Runs an intervention on an agent's only session. A lost session is not reopened.
pub async fn intervene_on(session: &Session, command: Command, by: &str, now: Timestamp) -> Ending {
    let mut intervention = Intervention::new(command, by, now);
    let mut answer = Answer::Nothing;
    loop {
        answer = match intervention.next(answer) {
            Request::Done(ending) => return *ending,
            request => perform(session, request).await,
        };
    }
}

/// Performs a request that needs no other session.
async fn perform(session: &Session, request: Request) -> Answer {
    match request {
        Request::ReadCluster(depth) => read(session, depth).await,
        Request::Write(ops) => match zk::write_once(session, ops).await {
            Ok(answer) => answer,
            Err(error) => Answer::Failed(error.into()),
        },
        Request::Wait(span) => {
            tokio::time::sleep(span).await;
            Answer::Nothing
        }
        Request::Reopen(_) => Answer::Failed(Failure::new("the ZooKeeper session was lost")),
        Request::Done(_) => unreachable!("the loops end before"),
    }
}

async fn read(session: &Session, depth: Depth) -> Answer {
    let read: Result<_, ZkError> = zk::read_cluster(session, depth).await;
    match read {
        Ok(cluster) => Answer::Cluster(Box::new(cluster)),
        Err(error) => Answer::Failed(error.into()),
    }
}
