//! Submits an action on a stage or on all clusters to a daemon.

use hyper::Method;
use serde::Deserialize;
use treekeeper_controller::access::is_fleet_name;
use treekeeper_model::Problem;
use treekeeper_report::fleet_action::FleetActionReport;
use treekeeper_sync::action::ActionRequest;
use treekeeper_sync::operation::Timestamp;

use super::DaemonClient;

impl DaemonClient {
    /// Submits an action on the clusters of a stage, or on all; with `waits`, it waits for those that were queued.
    ///
    /// # Errors
    /// See [`DaemonClient::submit`]. A cluster in which it fails is part of the report.
    pub async fn submit_to_several(
        &self,
        request: &ActionRequest,
        stage: Option<&str>,
        waits: bool,
    ) -> Result<FleetActionReport, Problem> {
        let mut body = request.body();
        match stage {
            Some(stage) => body["stage"] = stage.into(),
            None => body["all"] = true.into(),
        }
        let name = format!("fleet/{}", request.action.kind().name());
        let answer = self.send(Method::POST, &name, body.to_string().into()).await?;
        let mut report =
            FleetActionReport::deserialize(answer).map_err(|error| self.unexpected_response(error))?;
        if !waits {
            return Ok(report);
        }

        for cluster in report.clusters.iter_mut().filter(|it| it.action.is_pending()) {
            let mut remote = self.clone();
            // A daemon without `[clusters]` names its only cluster by its connection string.
            if is_fleet_name(&cluster.name) {
                remote.base += &format!("/clusters/{}", cluster.name);
            }
            let lost = |problem: Problem| {
                cluster
                    .action
                    .clone()
                    .concluded(&(&problem).into(), Timestamp::now())
            };
            cluster.action = remote.outcome(&cluster.action.id).await.unwrap_or_else(lost);
        }
        Ok(report)
    }
}
