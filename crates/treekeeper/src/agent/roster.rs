//! Has the host remembered, so that a sync can miss it, and so that two agents of its name never deploy at a time.

use treekeeper_core::convergence::slot;
use treekeeper_core::model::cluster::{Deploying, Enrolment, ROSTER_PATH};
use treekeeper_core::model::{ZnodePath, printable, utc};
use treekeeper_core::operation::Timestamp;

use super::turn::Hold;
use super::{Agent, LOOK};
use crate::progress::NOTE;
use crate::zk::{self, Session, ZkError};

impl Agent {
    /// Writes to the roster that this host is in service and deploys nothing now. Nothing depends on it here: what fails is
    /// said only.
    pub(super) async fn enrol(&mut self, session: &Session) {
        let at = self.place();
        let mut has_twin = false;
        let renew = |known: Option<Enrolment>, since_ms| {
            let mut known = self.renewed(known);
            known.deploying = known.deploying.filter(|other| other.at != at);
            let left =
                |other: &Deploying| slot::left(other.seconds, since_ms, Timestamp::now().as_millisecond());
            has_twin = known.deploying.as_ref().and_then(left).is_some();
            Some(known)
        };
        match zk::remember_host(session, &self.settings.host, renew).await {
            Ok(_) => (self.is_entered, self.has_twin) = (false, has_twin),
            Err(error) => tracing::warn!(target: NOTE, "nobody will miss this host: {error}"),
        }
    }

    /// Writes to the roster that this host deploys from now on; returns what to wait for if another agent of its name may
    /// still deploy: one that has lost its session finishes its work.
    pub(super) async fn enter_alone(
        &mut self,
        session: &Session,
        now_ms: i64,
    ) -> Result<Option<Hold>, ZkError> {
        let ours = Deploying {
            at: self.place(),
            seconds: self.holder(self.settings.retry_pause).seconds,
        };
        let mut other = None;
        let renew = |known: Option<Enrolment>, since_ms| {
            let mut known = self.renewed(known);
            other = known.deploying.replace(ours.clone()).and_then(|other| {
                let left = slot::left(other.seconds, since_ms, now_ms)?;
                (other.at != ours.at).then_some((other.at, left))
            });
            other.is_none().then_some(known)
        };
        let entered = zk::remember_host(session, &self.settings.host, renew).await;
        let Some((at, left)) = other else {
            match entered {
                Ok(_) => (self.is_entered, self.has_twin) = (true, false),
                Err(error) if session.is_over() => return Err(error),
                Err(error) => tracing::warn!(target: NOTE, "nobody will miss this host: {error}"),
            }
            return Ok(None);
        };
        let path = ZnodePath::fixed(ROSTER_PATH).join(&self.settings.host);
        Ok(Some(Hold {
            why: format!("another agent of this name deploys on {}", printable(&at)),
            watch: Some(zk::watch_host(session, &path).await?),
            at_most: left.min(LOOK),
        }))
    }

    fn renewed(&self, known: Option<Enrolment>) -> Enrolment {
        let now = utc(Timestamp::now());
        known
            .unwrap_or_default()
            .renewed(self.settings.role.as_deref(), &now)
    }

    /// Returns what another agent of this name can't have.
    pub(super) fn place(&self) -> String {
        format!("{}:{}", self.settings.machine, self.directory.path().display())
    }
}
