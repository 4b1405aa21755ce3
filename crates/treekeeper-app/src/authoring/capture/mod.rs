//! Writes drift into the working copy of a clone.
//!
//! The core decides which edits express the drift. Nothing here writes to ZooKeeper, to git's index or to a commit.

mod acl_rules;
mod read;
mod write;

use std::collections::BTreeMap;
use std::iter::successors;
use std::path::{Path, PathBuf};

use treekeeper_adoption::capture::{self, Capture, DriftedZnode, Reason, WorkingCopy};
use treekeeper_git::{self as git, ReadLimits};
use treekeeper_model::acl::Identity;
use treekeeper_model::code::Code;
use treekeeper_model::file_path::spelled;
use treekeeper_model::{Layers, Problem, SecretPaths, SharedBytes, ZnodePath, printable};
use treekeeper_plan::Change;
use treekeeper_report::acl_rules::{KnownIdentities, LiveAcls};
use treekeeper_report::capture::CaptureReport;
use treekeeper_session::{self as zk, ReadMethod, Session};
use treekeeper_sources::Rules;
use treekeeper_status::drift::Compared;
use treekeeper_sync::operation::Scope;
use treekeeper_treefile::Diagnostic;

use self::acl_rules::ClosedZnodes;
use crate::inspect::acls::{known_identities, live_acls};
use crate::repository::Repository;

/// Whether the files are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Writing {
    Files,
    Nothing,
}

/// The side that wins when both the working copy and another client changed a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Winner {
    WorkingCopy,
    Live,
}

/// The drift that a capture writes down.
pub struct LiveDrift {
    /// Sorted by path.
    pub znodes: Vec<DriftedZnode>,
    /// The ACLs of the znodes that the deployed commit lacks, and of their ancestors.
    acls: LiveAcls,
    identities: KnownIdentities,
}

/// A clone of the repository, with the settings that locate the deployed commit's files in it.
pub struct Checkout {
    top: PathBuf,
    /// The directory that file names are relative to, as in the mirror.
    directory: String,
    /// The directories of the tree files, relative to `directory`, the lowest layer first.
    layers: Vec<String>,
    rules: Rules,
    limits: ReadLimits,
    repository: Repository,
    deployed: Compared,
}

/// Returns the root of the clone that contains the working directory.
///
/// # Errors
/// Fails if the working directory is not in a clone.
pub fn top_of_clone() -> Result<PathBuf, Problem> {
    let here = Path::new(".").canonicalize().unwrap_or_default();
    git::top_of_clone(&here).map(Path::to_owned).ok_or_else(|| {
        Problem::error(format!(
            "{} is not in a clone of a git repository",
            printable(&here.to_string_lossy())
        ))
        .with_code(Code::NO_CLONE)
        .with_hint("clone the repository and run the command in the clone")
    })
}

/// Returns the drift that these changes would repair, with the live data of the znodes that they delete.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub async fn drifted(
    session: &Session,
    changes: &[Change],
    principals: BTreeMap<String, Vec<Identity>>,
) -> Result<LiveDrift, Problem> {
    let extra = changes.iter().filter(|change| change.data().is_none());
    let scope = Scope::new(Vec::new(), extra.map(|change| change.path().clone()).collect());
    let tree = zk::observe(session, &scope, ReadMethod::Batched).await?;
    let drifted = |change: &Change| {
        let path = change.path().clone();
        let (deployed, live) = match change {
            Change::Create { data, .. } => (Some(data.clone()), None),
            Change::Set { data, old, .. } => (Some(data.clone()), Some(old.clone())),
            // A znode that has been deleted in the meantime is no longer drift.
            Change::Delete { .. } => {
                let node = Some(tree.content(tree.find(&path)?)).filter(|node| !node.is_unread())?;
                (None, Some(node.data.clone()))
            }
        };
        Some((path.clone(), DriftedZnode { path, deployed, live }))
    };
    let by_path: BTreeMap<ZnodePath, DriftedZnode> = changes.iter().filter_map(drifted).collect();
    let created = by_path.values().filter(|znode| znode.deployed.is_none());
    let lines = created.flat_map(|znode| successors(Some(znode.path.clone()), ZnodePath::parent));
    Ok(LiveDrift {
        acls: live_acls(session, lines.collect()).await?,
        identities: known_identities(session, principals).await?,
        znodes: by_path.into_values().collect(),
    })
}

impl Checkout {
    /// Returns the clone at `top`, which is read with the settings of the deployed commit.
    pub fn new(
        top: PathBuf,
        mut repository: Repository,
        mut rules: Rules,
        limits: ReadLimits,
        deployed: Compared,
    ) -> Checkout {
        // `meaning` holds the directory, overlay mode and mounts with which the commit was deployed.
        if let Some(meaning) = &deployed.meaning {
            repository = repository.at(&meaning.path);
            rules.overlay = meaning.overlay;
            rules.mounts = meaning.mounts.clone();
        }
        rules.layers = Layers::of_path(repository.path());

        // File names are relative to the only layer, or to the top of the clone if there are several.
        let mut layers: Vec<String> = repository.path().split(':').map(spelled).collect();
        let directory = match layers.as_mut_slice() {
            [only] => std::mem::replace(only, ".".to_owned()),
            _ => ".".to_owned(),
        };

        Checkout {
            top,
            directory,
            layers,
            rules,
            limits,
            repository,
            deployed,
        }
    }

    /// Edits the files so that they describe the live state of these znodes, or returns the errors in the files.
    /// A new secret is captured only for the znodes that the user has `named`.
    ///
    /// # Errors
    /// Fails if files can't be read or written, or were modified concurrently.
    pub fn capture(
        &self,
        drift: &LiveDrift,
        named: &[ZnodePath],
        secret: &SecretPaths,
        writing: Writing,
        winner: Winner,
        before_writing: impl FnOnce(),
    ) -> Result<Result<CaptureReport, Vec<Diagnostic>>, Problem> {
        let base = self.top.join(&self.directory);
        let mut copy = match read::working_copy(&base, &self.layers, &self.rules, secret, &self.limits)? {
            Ok(copy) => copy,
            Err(found) => return Ok(Err(found)),
        };

        let mut source = self.repository.source(None);
        let mut known = BTreeMap::new();
        // A file that can't be read counts as empty, which protects every line of the working copy's version.
        let mut read = |name: &str| {
            source
                .mounted_file(&self.deployed.source, name)
                .map(|file| file.bytes)
        };
        let mut read_deployed = |name: &str| {
            let file = known.entry(name.to_owned());
            SharedBytes::clone(file.or_insert_with(|| read(name).unwrap_or_default().into()))
        };

        let closed = ClosedZnodes::find(drift, &self.layers, &base)?;
        let mut capture = match edits(
            &copy,
            &drift.znodes,
            &closed.unnameable(),
            named,
            winner,
            &mut read_deployed,
        ) {
            Ok(capture) => capture,
            Err(found) => return Ok(Err(found)),
        };
        closed.add_rules(&mut capture, &mut copy, &base, drift)?;

        // The command line defers signals from here on, so that they do not interrupt the writes.
        before_writing();
        if writing == Writing::Files {
            write::files(&base, &copy.files, &capture.files)?;
        }

        let mut report = CaptureReport::new(
            &capture,
            &drift.znodes,
            &self.directory,
            self.deployed.revision.clone(),
        );
        report.dry_run = writing == Writing::Nothing;
        // Flag the files that git ignores, because a commit would leave them out.
        let written = report.files.iter().filter(|it| !it.deleted);
        let ignored = git::ignored(&self.top, written.map(|it| it.file.as_str()));
        for file in &mut report.files {
            file.ignored = ignored.contains(&file.file);
        }
        Ok(Ok(report))
    }
}

/// Returns the edits that capture the drift, except for new secrets in znodes that are not `named`, and for closed znodes that no ACL rule can name.
fn edits(
    copy: &WorkingCopy,
    drift: &[DriftedZnode],
    unnameable: &[ZnodePath],
    named: &[ZnodePath],
    winner: Winner,
    read_deployed: &mut dyn FnMut(&str) -> SharedBytes,
) -> Result<Capture, Vec<Diagnostic>> {
    let desired = copy.desired()?;
    let mut withheld = capture::znodes_with_new_secrets(copy, &desired, drift);
    withheld.retain(|path| !named.contains(path));
    let mut wanted = drift.to_vec();
    wanted.retain(|drifted| !withheld.contains(&drifted.path) && !unnameable.contains(&drifted.path));

    // Drift that is expressed relative to the working copy replaces its edits.
    if winner == Winner::Live {
        wanted = capture::relative_to_working_copy(&desired, &wanted);
    }

    let mut capture = capture::capture(copy, &desired, &wanted, read_deployed)?;
    capture
        .skipped
        .extend(withheld.into_iter().map(|path| (path, Reason::Secret)));
    let reason = Reason::Inexpressible("the znode is closed, and no ACL rule can name it".to_owned());
    capture
        .skipped
        .extend(unnameable.iter().map(|path| (path.clone(), reason.clone())));
    Ok(capture)
}
