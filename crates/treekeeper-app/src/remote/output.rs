//! Requests the rendered output of a read-only command from a daemon.

use serde::Deserialize;
use treekeeper_model::Problem;
use treekeeper_report::hint::{Invocation, Scope};

use super::DaemonClient;
use crate::service::{Printed, Query, View};

impl DaemonClient {
    /// Returns the output of a read-only command.
    ///
    /// # Errors
    /// Fails if the daemon does not respond or refuses the request.
    pub async fn output(&self, query: &Query, view: View, reader: &Invocation) -> Result<Printed, Problem> {
        let json =
            |text: serde_json::Result<String>| text.unwrap_or_else(|_| unreachable!("it is plain JSON"));
        let query_json = json(serde_json::to_string(query));
        let view_json = json(serde_json::to_string(&view));
        let reader_json = json(serde_json::to_string(&reader.within(&[
            Scope::Server,
            Scope::Cluster,
            Scope::Machine,
        ])));
        let parameters = [
            ("query", &query_json[..]),
            ("view", &view_json),
            ("reader", &reader_json),
        ];
        let answer = self.read_with("output", &parameters).await?;
        Printed::deserialize(answer).map_err(|error| self.unexpected_response(error))
    }
}
