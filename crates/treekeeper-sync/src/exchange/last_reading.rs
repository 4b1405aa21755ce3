//! A check that reads the state again after a reconnect, before a transaction relies on it.
//!
//! Servers that were restored from a backup repeat data versions, so a transaction's checks could pass on another state
//! than the one that was read. No connection survives a restore, so a transaction is sent only on a connection on which
//! the state was read.

use std::fmt::Display;

use smart_default::SmartDefault;
use treekeeper_model::cluster::ClusterReading;

use crate::operation::CommitAnswer;

/// An operation's latest reading of the cluster.
#[derive(Debug, SmartDefault)]
pub struct LastReading {
    /// The number of the connection on which the reading began.
    connection: u64,
    #[default(ClusterReading::never_synced())]
    cluster: ClusterReading,
}

impl LastReading {
    /// Remembers a reading that began on this connection.
    pub fn new(connection: u64, cluster: &ClusterReading) -> LastReading {
        let cluster = ClusterReading {
            hosts_node: cluster.hosts_node.clone(),
            state: cluster.state.clone(),
            ..ClusterReading::never_synced()
        };
        LastReading { connection, cluster }
    }

    /// Checks that the reading holds on the present connection; on a later one than its own, by awaiting `read`.
    ///
    /// # Errors
    /// Returns the answer to give for the unsent commit, after which the operation reads everything again.
    pub async fn confirm<E: Display>(
        &mut self,
        connection: u64,
        read: impl Future<Output = Result<ClusterReading, E>>,
    ) -> Result<(), CommitAnswer> {
        if connection == self.connection {
            return Ok(());
        }
        let now = read
            .await
            .map_err(|error| CommitAnswer::Unknown(error.to_string()))?;
        let hosts = |it: &ClusterReading| it.hosts_node.clone().map(|it| (it.properties, it.data_version));
        if now.state != self.cluster.state || hosts(&now) != hosts(&self.cluster) {
            return Err(CommitAnswer::Unknown(
                "the cluster state changed while the connection was down".to_owned(),
            ));
        }
        self.connection = connection;
        Ok(())
    }
}
