//! Plans that involve a local file: against a snapshot, or saved for `apply`.

use std::path::Path;

use treekeeper_config::private_file::random_key;
use treekeeper_controller::admission::{SyncRequest, sync_request};
use treekeeper_engine::run_against;
use treekeeper_model::{Intent, Problem, Revision};
use treekeeper_plan::saved::SavedOptions;
use treekeeper_plan::snapshot::Snapshot;
use treekeeper_report::masked_plan::{MaskedPlan, PlanKind};
use treekeeper_report::snapshot::SnapshotReport;
use treekeeper_session::SessionOptions;
use treekeeper_sync::operation::{Event, Mode, Timestamp};

use super::ClusterService;
use super::answer::Answer;
use super::query::SyncPreview;
use crate::actor::actor;
use crate::deploy::{plan_file, sync};
use crate::inspect::places::SourceLines;
use crate::settings::Settings;

impl ClusterService {
    /// Plans against a snapshot, without ZooKeeper: credentials are not read.
    ///
    /// # Errors
    /// Fails if the settings cannot be used.
    pub fn plan_against(
        mut settings: Settings,
        snapshot: &Snapshot,
        preview: &SyncPreview,
        print_event: &mut dyn FnMut(&Event),
    ) -> Result<Answer, Problem> {
        // Names that were secret when the snapshot was taken must be secret in the plan too.
        settings.add_secret_names(snapshot.redaction.names());
        let repository = settings.repository()?;
        let syncer = settings.syncer(SessionOptions::default(), None, actor())?;
        let request = SyncRequest {
            mode: Mode::Plan,
            ..sync_request(Intent::Deploy, preview.revision.clone(), &preview.overrides)?
        };
        let mut receipt = run_against(
            sync::plan_against(&syncer, &repository, snapshot, &request),
            snapshot,
            print_event,
        );
        let commits = repository.commits(receipt.revision.as_ref().map(Revision::as_str));
        receipt.fetched.subject = commits.into_values().next().map(|commit| commit.subject);
        receipt.guidance.requested.revision.clone_from(&preview.revision);
        receipt.guidance.requested.overrides = preview.overrides.clone();

        let mut plan = MaskedPlan::new(receipt, PlanKind::Pending, random_key());
        plan.against = Some(SnapshotReport::of(snapshot, Timestamp::now()));
        Ok(Answer::Plan(plan, SourceLines::new()))
    }

    /// Saves the plan that answered a preview, and returns whether there was one.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn save(&self, answer: &Answer, preview: &SyncPreview, file: &Path) -> Result<bool, Problem> {
        let syncer = self.syncer()?;
        let Answer::Plan(plan, _) = answer else {
            return Ok(false);
        };

        let request = sync_request(Intent::Deploy, None, &preview.overrides)?;
        let options = SavedOptions {
            path: self.repository()?.path().to_owned(),
            overlay: syncer.policy.rules.overlay,
            bump: syncer.policy.bump,
            on_drift: syncer
                .policy
                .on_drift(&request, plan.unmasked().checks.repository_on_drift),
            prune_roots: syncer.policy.with_configured(&request.overrides).prune_roots,
            only_prunes: plan.unmasked().checks.only_prunes,
        };
        if plan.is_made() {
            plan_file::write(file, plan.unmasked(), syncer, options, Timestamp::now())?;
        }
        Ok(plan.is_made())
    }
}
