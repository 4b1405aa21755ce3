//! `retry` in a cluster without a stage: it clears a commit's failure, and lifts nothing else.

use jiff::Timestamp;
use treekeeper_controller::Service as _;
use treekeeper_controller::store::{ledger, records};
use treekeeper_model::code::Code;
use treekeeper_model::{ClusterVersion, Problem};
use treekeeper_report::conclusion::Conclusion;
use treekeeper_report::{Line, interventions};
use treekeeper_sync::action::CommitBody;

use super::{ActionResult, ClusterService, Run};
use crate::promotion::grant::{check_commit_id, optional_stage};

impl ClusterService {
    /// Gives a failed commit another chance, or admits a commit that the failure of another one holds back.
    pub(super) async fn retry(&self, body: &CommitBody, run: &mut Run<'_>) -> Result<ActionResult, Problem> {
        optional_stage(&[], body.stage.as_deref())?;
        check_commit_id(&body.commit)?;
        let refused = |why: &str| {
            Problem::refused(format!("cannot retry {:.12}: {why}", body.commit))
                .with_code(Code::FAILED_COMMIT)
                .with_hint("`treekeeper status` shows the next step")
        };

        let rules = self.rules();
        let session = run.connection.session();
        if !rules.has_verdicts(&records::read(session).await?) {
            return Err(refused("the cluster stores no failure"));
        }

        let (mut stored, cluster) = ledger::read(session).await?;
        if stored.stage.is_some() {
            return Err(refused(
                "the cluster belongs to a stage, but this configuration does not assign it to that stage",
            ));
        }

        // Without a daemon, nobody may have recorded a host's failure yet.
        let watch = rules.watch.unwrap_or_default();
        stored.note_failed_hosts(&cluster, &rules.hosts, &watch, Timestamp::now());
        let id = body.commit.to_ascii_lowercase();
        let known = stored
            .verdicts
            .iter()
            .rfind(|verdict| verdict.commit.as_str().starts_with(&id));
        let commit = match known {
            Some(verdict) => verdict.commit.clone(),
            None if stored.failed_trees().next().is_some() => self.resolve(Some(&id), run.cancel).await?,
            None => return Err(refused("the commit has no verdict in this cluster")),
        };
        let change = stored
            .retry_of(&commit)
            .map_err(|fault| refused(&fault.to_string()))?;
        let (_, cluster) = ledger::update(session, |ledger, cluster| {
            ledger.apply("", &change, cluster, Timestamp::now())
        })
        .await?;

        let effect = if cluster.current().as_ref() == Some(&commit) {
            "a daemon or the next sync will check the commit again"
        } else {
            "the next sync can deploy the commit"
        };
        let text = format!("Retrying {commit:.12}: {effect}.");
        let mut conclusion = Conclusion {
            commit: Some(commit),
            ..Conclusion::done(&text)
        };
        if cluster.version() == Ok(ClusterVersion::Stop)
            || cluster.are_hosts_paused()
            || cluster.pin().is_some()
        {
            conclusion.lines.push(Line::hint(
                "a retry does not lift a stop, pause or pin; `treekeeper status` shows the next step",
            ));
        }
        Ok(ActionResult::of(conclusion, &interventions::text_reply(text)))
    }
}
