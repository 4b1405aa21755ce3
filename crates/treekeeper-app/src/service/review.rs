//! The plan of a pull request against its merge base, from git alone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_config::private_file::random_key;
use treekeeper_controller::admission::{SyncRequest, sync_request};
use treekeeper_engine::{RepositorySource, edited_schemas, run_against};
use treekeeper_model::cluster::ClusterState;
use treekeeper_model::code::Code;
use treekeeper_model::{DesiredTree, Intent, NAMED_MAX, Phrase, Problem, Revision, listed, printable};
use treekeeper_plan::snapshot::Snapshot;
use treekeeper_report::base::{BaseReport, ReviewedCommits};
use treekeeper_report::ending::Ending;
use treekeeper_report::masked_plan::{MaskedPlan, PlanKind};
use treekeeper_session::SessionOptions;
use treekeeper_solr as solr;
use treekeeper_status::outcome::reasons::needs_another_commit;
use treekeeper_sync::operation::{Event, KnownCommits, Mode, Outcome, Receipt, ValidFiles};

use super::ClusterService;
use super::answer::Answer;
use super::query::SyncPreview;
use crate::actor::actor;
use crate::deploy::sync;
use crate::files::first_mounts;
use crate::inspect::places::SourceLines;
use crate::settings::Settings;

const OWN_BASE: &str = "the commit is its own merge base, so nothing was compared; \
                        name the change with --revision, or use --worktree for uncommitted edits";

/// The files of a base.
enum BaseFiles {
    Valid(Box<ValidFiles>),
    Absent,
    /// The first error.
    Invalid(Phrase),
}

impl ClusterService {
    /// Plans the head of a pull request as if its merge base were deployed. `settings` must point at their copies.
    ///
    /// # Errors
    /// Fails if the settings cannot be used, or git cannot read the commits.
    pub fn plan_against_base(
        settings: &Settings,
        commits: &ReviewedCommits,
        preview: &SyncPreview,
        print_event: &mut dyn FnMut(&Event),
    ) -> Result<Answer, Problem> {
        // The plan reads the base again, as the deployed commit.
        let repository = settings.repository()?.with_cache();
        let mut source = repository.source(None);
        // The copy of the base is the root commit.
        let (head, base) = source.fetch(&KnownCommits::default())?;
        let files = read(&mut source, &base, settings)?;
        let moved_from = match files {
            BaseFiles::Absent => source.other_tree_directories(&base)?,
            _ => Vec::new(),
        };
        let snapshot = match &files {
            BaseFiles::Valid(files) => {
                let state = ClusterState {
                    repository: Some(base.clone()),
                    meaning: Some(settings.meaning()),
                    ..ClusterState::initial(settings.lock(), "", "")
                };
                Snapshot::of_commit(&base, &files.desired, &files.protect, state)
            }
            BaseFiles::Absent | BaseFiles::Invalid(_) => Snapshot::empty(),
        };

        let syncer = settings.syncer(SessionOptions::default(), None, actor())?;
        let request = SyncRequest {
            mode: Mode::Plan,
            check: preview.check,
            ..sync_request(Intent::Deploy, Some(head.to_string()), &preview.overrides)?
        };
        let job = sync::plan_against(&syncer, &repository, &snapshot, &request);
        let mut receipt = run_against(job, &snapshot, print_event);

        let (old, fault) = match files {
            BaseFiles::Valid(files) => (Some(files.desired), None),
            BaseFiles::Absent => (None, None),
            BaseFiles::Invalid(fault) => (None, Some(commits.with_real_ids(&fault).to_string())),
        };
        let mut encrypted_changes = BTreeSet::new();
        match (&fault, &receipt.plan) {
            (Some(fault), Some(_)) => receipt = without_plan(receipt, fault),
            (None, Some(plan)) if !plan.secret.is_empty() => {
                if let BaseFiles::Valid(new) = read(&mut source, &head, settings)? {
                    encrypted_changes = differing_encrypted_files(old.as_deref(), &new.desired);
                }
            }
            _ => {}
        }
        receipt.warn_all(encrypted_changes.iter().map(|file| {
            format!(
                "encrypted, not compared: {} differs from the base [{}]",
                printable(file),
                Code::NOT_COMPARED
            )
        }));
        let edited = edited_schemas(&mut source, [&base, &head], &settings.read_limits())?;
        if let Some(plan) = &receipt.plan {
            let uncompared = solr::uncompared_schemas(plan, &receipt.files.mounts, &edited);
            receipt.warn_all(uncompared);
        }
        if commits.is_own_base() {
            receipt.warn_once(OWN_BASE.to_owned());
        }
        if !moved_from.is_empty() {
            receipt.warn_once(format!(
                "every znode counts as new, because the base lacks this path; it has files in {}",
                printable(&listed(&moved_from, NAMED_MAX))
            ));
        }
        if let Outcome::Failed(failure) = &mut receipt.outcome
            && failure.code == Some(Code::NO_TREE_FILES)
        {
            first_mounts::suggest(failure, &source.files_of_first_layer(&head)?);
        }
        commits.rename(&mut receipt);
        receipt.guidance.requested.overrides = preview.overrides.clone();

        let mut plan = MaskedPlan::new(receipt, PlanKind::Pending, random_key());
        plan.is_checked = preview.check;
        plan.base = Some(BaseReport {
            fault,
            encrypted_changes,
            ..commits.base.clone()
        });
        if let Some(directory) = &commits.directory {
            plan.name_directory(directory.clone());
        }
        Ok(Answer::Plan(plan, SourceLines::new()))
    }
}

/// Reads the files of a commit as those of a deployed one.
fn read(source: &mut RepositorySource, commit: &Revision, settings: &Settings) -> Result<BaseFiles, Problem> {
    let rules = Arc::new(settings.rules().without_write_limits());
    let outcome = match source.read_desired(commit, &rules, &Arc::default()) {
        Ok(Ok(files)) if files.names.is_empty() => return Ok(BaseFiles::Absent),
        Ok(Ok(files)) => return Ok(BaseFiles::Valid(Box::new(files))),
        Ok(Err(diagnostics)) => Outcome::Invalid(diagnostics),
        Err(failure) if failure.code == Some(Code::NO_DIRECTORY) => return Ok(BaseFiles::Absent),
        Err(failure) if needs_another_commit(&Outcome::Failed(failure.clone())) => {
            return Ok(BaseFiles::Invalid(failure.message));
        }
        Err(failure) => return Err(failure.into()),
    };
    let receipt = Receipt {
        outcome,
        secrets: settings.secret_names().clone(),
        ..Receipt::default()
    };
    Ok(BaseFiles::Invalid(
        Ending::of(&receipt)
            .reasons
            .into_iter()
            .next()
            .unwrap_or_default(),
    ))
}

/// Reduces the plan against an empty cluster to its result that the files are valid.
fn without_plan(planned: Receipt, fault: &str) -> Receipt {
    let warning =
        format!("the files are valid, but cannot be compared with those of the base, which are not: {fault}");
    Receipt {
        outcome: Outcome::Planned,
        warnings: [vec![warning.into()], planned.all_warnings()].concat(),
        secrets: planned.secrets,
        ..Receipt::default()
    }
}

/// Returns the encrypted files that were added, changed or removed.
fn differing_encrypted_files(old: Option<&DesiredTree>, new: &DesiredTree) -> BTreeSet<String> {
    let none = BTreeMap::new();
    let (old, new) = (old.map_or(&none, |old| &old.encrypted), &*new.encrypted);
    let differing = old
        .iter()
        .chain(new)
        .filter(|(path, _)| old.get(path) != new.get(path));
    differing.map(|(_, encrypted)| encrypted.file.clone()).collect()
}
