//! The rule for findings that make a file wrong: such a finding blocks the commit that introduces it.
//!
//! Other commits are read only if the plan has such a finding.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use treekeeper_formats::{Document, Format};
use treekeeper_model::code::Code;
use treekeeper_model::{Affected, DesiredTree, FileFinding, Intent, Layout, Mount, Revision, ZnodePath};
use treekeeper_plan::Plan;

use crate::gate::Blocker;
use crate::operation::ValidFiles;
use crate::operation::evaluate::Deployment;
use crate::operation::run::{End, Run};

/// The maximum number of findings that a plan lists as blockers, and as warnings.
const SHOWN_MAX: usize = 20;

/// Returns a blocker for each finding that the commit introduces, and warns of the others.
pub(crate) async fn check(
    run: &mut Run<'_>,
    deployment: Deployment<'_>,
    plan: &Plan,
) -> Result<Vec<Blocker>, End> {
    let desired = deployment.desired;
    let validated = &deployment.files.validated;
    let secrets = &deployment.context.secrets;
    let written = || plan.changes.iter().filter_map(|it| Some((it.path(), it.data()?)));

    let mut findings = validated.findings(desired, written(), secrets);
    // Solr's check has already refused a malformed schema or configuration.
    let is_refused = |path: &ZnodePath| {
        run.receipt
            .checks
            .schema_findings
            .iter()
            .any(|it| it.blocks_file(path))
    };
    findings.retain(|it| it.code != Code::UNPARSABLE || !it.affects.path().is_some_and(is_refused));

    let mut blocks = vec![false; findings.len()];
    if findings.iter().any(|it| it.code.is_misreading()) {
        let paths: BTreeSet<&ZnodePath> = written().map(|(path, _)| path).collect();
        let is_written = |finding: &FileFinding| match &finding.affects {
            Affected::Znode(path) => paths.contains(path),
            Affected::Subtree(top) => paths.iter().any(|path| path.is_within(top)),
            Affected::Commit => true,
        };
        let is_candidate = |finding: &FileFinding| finding.code.is_misreading() && is_written(finding);
        if findings.iter().any(is_candidate) {
            let of_earlier = |earlier: &ValidFiles| {
                earlier
                    .validated
                    .earlier_findings(&earlier.desired, desired, &findings, secrets)
            };
            blocks = introduced(run, deployment, &findings, of_earlier).await?;
            for (blocks, finding) in blocks.iter_mut().zip(&findings) {
                *blocks &= is_candidate(finding);
            }
        }
    }

    let mut blocks = blocks.into_iter();
    let mut blocking = Vec::from_iter(findings.extract_if(.., |_| blocks.next() == Some(true)));
    // The conflicts of one file have the same message.
    blocking.dedup();
    findings.dedup();
    findings.retain(|finding| !blocking.iter().take(SHOWN_MAX).any(|it| it == finding));
    let hidden = findings.len().saturating_sub(SHOWN_MAX) + blocking.len().saturating_sub(SHOWN_MAX);
    for finding in findings.into_iter().take(SHOWN_MAX) {
        run.receipt.warn_once(finding.message);
    }
    if hidden > 0 {
        run.receipt
            .warn_once(format!("content warnings not shown: {hidden}"));
    }
    let blockers = blocking
        .into_iter()
        .map(|finding| Blocker::Misread(finding.message));
    Ok(blockers.take(SHOWN_MAX).collect())
}

/// Returns for each finding whether it blocks because the commit introduces it; none does in a rollback or by force.
///
/// The commit is compared with the base or the deployed commit, or else with its first parent. `of_earlier` returns the
/// findings of the same kind in that commit.
pub(crate) async fn introduced(
    run: &mut Run<'_>,
    deployment: Deployment<'_>,
    findings: &[FileFinding],
    of_earlier: impl FnOnce(&ValidFiles) -> Vec<FileFinding>,
) -> Result<Vec<bool>, End> {
    let policy = deployment.policy;
    let target = &deployment.target.revision;
    let is_deployed = deployment.cluster.current().as_ref() == Some(target);
    if policy.intent == Intent::Rollback || policy.overrides.force.files || is_deployed {
        return Ok(vec![false; findings.len()]);
    }

    let (revision, earlier) = read_predecessor(run, deployment).await?;
    let mut blocks = FileFinding::are_new(findings, &earlier.as_ref().map(of_earlier).unwrap_or_default());
    let earlier = earlier.map(|files| files.desired);
    let is_of_deployed = earlier.is_some() && revision == deployment.cluster.current();
    let mut edited = None;
    for (blocks, finding) in blocks.iter_mut().zip(findings).filter(|(blocks, _)| **blocks) {
        let Some(path) = finding
            .affects
            .path()
            .filter(|path| is_added(path, earlier.as_ref()))
        else {
            continue;
        };
        if finding.code == Code::UNPARSABLE {
            // A new file may be a template, or of a dialect that its application reads.
            *blocks = earlier
                .as_ref()
                .is_some_and(|earlier| was_valid_elsewhere(path, deployment.desired, earlier));
        } else if let Some(revision) = revision.as_ref().filter(|_| finding.code.is_fault_of_file()) {
            // A commit that only begins to mount a file does not introduce that file's faults.
            if edited.is_none() {
                edited = Some(run.shell.edited_files(revision.clone(), target.clone()).await?);
            }
            let edited = edited.as_ref().and_then(Option::as_deref);
            *blocks = !edited.is_some_and(|edited| is_unedited(path, &deployment.files.mounts, edited));
        }
    }

    // The parent may have been refused for the same finding.
    for (blocks, finding) in blocks.iter_mut().zip(findings) {
        *blocks |= !is_of_deployed && finding.code.needs_deployed_precedent();
    }
    Ok(blocks)
}

/// Returns the commit to compare with, and its files if they are valid.
async fn read_predecessor(
    run: &mut Run<'_>,
    deployment: Deployment<'_>,
) -> Result<(Option<Revision>, Option<ValidFiles>), End> {
    if let Some(deployed) = deployment.cluster.current()
        && let Some(files) = deployment.versions.read_other(run, deployed.clone()).await?
    {
        return Ok((Some(deployed), Some(files)));
    }
    let Some(parent) = run.shell.first_parent(deployment.target.revision.clone()).await? else {
        return Ok((None, None));
    };
    let files = deployment.versions.read_other(run, parent.clone()).await?;
    Ok((Some(parent), files))
}

fn is_added(path: &ZnodePath, earlier: Option<&Arc<DesiredTree>>) -> bool {
    earlier.is_none_or(|earlier| earlier.tree.find(path).is_none())
}

/// Returns whether a new file is a renamed one that parsed: a file that is gone, and had most of the same words.
fn was_valid_elsewhere(path: &ZnodePath, desired: &DesiredTree, earlier: &DesiredTree) -> bool {
    let (Some(format), Some(id)) = (Format::of_name(path.name()), desired.tree.find(path)) else {
        return false;
    };
    let ours = words(&desired.tree.content(id).data);
    earlier.tree.walk().any(|id| {
        let path = earlier.tree.path(id);
        if Format::of_name(path.name()) != Some(format) || desired.tree.find(&path).is_some() {
            return false;
        }
        let data = &earlier.tree.content(id).data;
        let theirs = words(data);
        let is_similar = 2 * ours.intersection(&theirs).count() > ours.union(&theirs).count();
        is_similar && Document::new(data, format).check().is_ok()
    })
}

fn words(data: &[u8]) -> BTreeSet<&[u8]> {
    let words = data.split(|byte| byte.is_ascii() && !byte.is_ascii_alphanumeric());
    words.filter(|word| !word.is_empty()).collect()
}

/// Returns whether a subtree comes from mounts, and none of the `edited` files is mounted within it.
fn is_unedited(subtree: &ZnodePath, mounts: &[Mount], edited: &[String]) -> bool {
    let sources = mounts.iter().filter_map(|mount| {
        let from = Path::new(&mount.from);
        let mut source = from.strip_prefix(".").unwrap_or(from).to_owned();
        if mount.layout == Layout::Files {
            source.extend(subtree.names().skip(mount.at.names().count()));
        }
        (subtree.is_within(&mount.at) || mount.at.is_within(subtree)).then_some(source)
    });
    let sources: Vec<PathBuf> = sources.collect();
    // A repository file is edited to add the mount, and may lie in the mounted directory.
    let mut files = edited
        .iter()
        .map(Path::new)
        .filter(|file| !file.ends_with("treekeeper.toml"));
    !sources.is_empty() && !files.any(|file| sources.iter().any(|source| file.starts_with(source)))
}
