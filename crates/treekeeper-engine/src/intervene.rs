//! Drives an intervention: stop, resume, pause, unpin.

use std::time::Duration;

use treekeeper_model::Failure;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_session::{self as zk, Session};
use treekeeper_sync::exchange::WriteOutcome;
use treekeeper_sync::intervention::{Command, Ending, Intervention, InterventionShell};
use treekeeper_sync::operation::{Depth, Op, Timestamp};

use super::Connection;

/// Runs an intervention on behalf of the operator `by`.
///
/// An intervention takes no lock. If the session is lost, `connection` gets a new session and can no longer be used for
/// operations.
pub async fn intervene(connection: &mut Connection, intervention: Intervention) -> Ending {
    intervention.run(&mut Caller::Operator(connection)).await
}

/// Runs an intervention on an agent's only session. A lost session is not reopened.
pub async fn intervene_on(session: &Session, command: Command, by: &str, now: Timestamp) -> Ending {
    let intervention = Intervention::new(command, by, now);
    intervention.run(&mut Caller::Agent(session)).await
}

/// The owner of the session on which an intervention runs.
enum Caller<'a> {
    Operator(&'a mut Connection),
    Agent(&'a Session),
}

impl Caller<'_> {
    fn session(&self) -> &Session {
        match self {
            Caller::Operator(connection) => &connection.session,
            Caller::Agent(session) => session,
        }
    }
}

impl InterventionShell for Caller<'_> {
    async fn read_cluster(&mut self, depth: Depth) -> Result<ClusterReading, Failure> {
        Ok(zk::read_cluster(self.session(), depth).await?)
    }

    async fn write(&mut self, ops: Vec<Op>) -> Result<WriteOutcome, Failure> {
        Ok(zk::write_once(self.session(), ops).await?)
    }

    async fn wait(&mut self, span: Duration) {
        tokio::time::sleep(span).await;
    }

    async fn reopen(&mut self) -> Result<(), Failure> {
        let Caller::Operator(connection) = self else {
            return Err(Failure::new("the ZooKeeper session was lost"));
        };
        connection.must_close = true;
        // This drops the old session's client, which asks the server to end it.
        connection.session = Session::open(&connection.options.session).await?;
        Ok(())
    }
}
