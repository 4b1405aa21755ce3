//! `sync --wait` through a daemon.

use tokio_util::sync::CancellationToken;
use treekeeper_promotion::{HostsState, Verdict};
use treekeeper_report::conclusion::Conclusion;
use treekeeper_report::published::Published;
use treekeeper_report::status::NextStep;

use super::{DaemonClient, parsed};
use crate::promotion::wait::{DeploymentState, Wait, add_next_steps, needs_next_steps};

impl Wait {
    /// Waits by reading the status of a daemon.
    pub async fn remotely(&self, remote: &DaemonClient, cancel: &CancellationToken) -> Conclusion {
        let mut was_seen = false;
        let mut last = Published::default();
        let poll = async || {
            let status: Published = parsed(remote.read("status").await?)?;
            let verdict = status
                .verdict
                .clone()
                .filter(|verdict| verdict.commit == self.commit);
            let rechecked = status.verdict.clone().filter(Verdict::is_rechecking);
            let hosts = if status.verdict.is_none() || rechecked.is_some() || verdict.is_some() {
                status.hosts_at(self.commit.as_str())
            } else {
                None
            };
            let hosts = hosts.or(verdict.as_ref().map(|_| HostsState::Converging));

            // The status can lag behind the action, and that of a standby even more.
            was_seen |= hosts.is_some();
            last = status;
            Ok(was_seen.then(|| DeploymentState {
                is_unattended: false,
                hosts,
                verdict,
                rechecked,
                is_stopped: last.is_stopped(),
            }))
        };

        let mut ended = self.until_decided(poll, cancel).await;
        if needs_next_steps(&ended) {
            add_next_steps(
                &mut ended,
                last.is_stopped(),
                last.next_steps.iter().map(NextStep::phrase),
            );
        }
        ended
    }
}
