//! The messages about the blockers of a sync, shared by all output formats.

use treekeeper_model::cluster::{ERRORS_SHOWN_MAX, FailingHost};
use treekeeper_model::code::Code;
use treekeeper_model::{AllowKind, Allowed, Phrase, ZnodePath, phrase, printable};
use treekeeper_sync::gate::{Absence, Blocker, MissingHost};
use treekeeper_sync::operation::Receipt;

/// The introduction of the `[[allow]]` entries that a commit lacks.
const TO_ALLOW: &str =
    "If this is intended, add these lines to treekeeper.toml (for clusters with `allow_from_git`):";

/// The same for a finding about an index that was not read.
const TO_ALLOW_UNREAD_INDEX: &str = "If no document has this field, or you will reindex, add this entry to \
                                     treekeeper.toml (for clusters with `allow_from_git`):";

/// The same for roots that no file defines any longer.
const TO_PRUNE: &str = "To delete these znodes with all their data, add these lines to treekeeper.toml (for \
                        clusters with `allow_from_git`):";

/// The message about one blocker; its lines are safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reason {
    pub code: Code,
    pub text: Phrase,
    /// Further lines with details.
    pub details: Vec<String>,
}

/// Returns the `[[allow]]` entries that a commit lacks, in groups with their introductions. `is_of_base` says that
/// the plan was made against a merge base, and so without the indexes.
pub fn to_allow<'a>(
    entries: impl IntoIterator<Item = &'a Allowed>,
    is_of_base: bool,
) -> Vec<(&'static str, Vec<&'a Allowed>)> {
    let is_of_index = |entry: &&Allowed| is_of_base && entry.kind() == AllowKind::Reindex;
    let (of_index, others): (Vec<_>, Vec<_>) = entries.into_iter().partition(is_of_index);
    let has_prune = others.iter().any(|entry| entry.kind() == AllowKind::Prune);
    let (prunes, others) = others
        .into_iter()
        .partition(|entry| has_prune && entry.kind() != AllowKind::Reindex);
    let mut groups = vec![
        (TO_ALLOW_UNREAD_INDEX, of_index),
        (TO_PRUNE, prunes),
        (TO_ALLOW, others),
    ];
    groups.retain(|(_, entries)| !entries.is_empty());
    groups
}

/// Returns the blockers that need a hint besides those of [`to_allow`].
pub fn without_hint_to_allow(receipt: &Receipt, blockers: &[Blocker], is_of_base: bool) -> Vec<Blocker> {
    let has_entry = is_of_base && receipt.checks.allow_from_git.contains(&AllowKind::Reindex);
    let needs_hint = |blocker: &&Blocker| !(has_entry && matches!(blocker, Blocker::BreaksIndex(_)));
    blockers.iter().filter(needs_hint).cloned().collect()
}

/// Returns the message of each blocker, in order.
pub fn reasons(blockers: &[Blocker]) -> Vec<Reason> {
    let reason = |blocker: &Blocker| Reason {
        code: blocker.code(),
        text: blocker.phrase(),
        details: [&details(blocker), blocker.unused_allowances()].concat(),
    };
    blockers.iter().map(reason).collect()
}

/// Returns the reasons, with the lagging hosts merged into one reason at the front: each has a line of its
/// own in the log, and there may be hundreds.
pub fn reasons_with_hosts_counted(blockers: &[Blocker]) -> Vec<Reason> {
    let (lagging, others): (Vec<Blocker>, Vec<Blocker>) = blockers
        .iter()
        .cloned()
        .partition(|blocker| matches!(blocker, Blocker::NotConverged { .. }));
    let hosts = lagging.first().map(|first| Reason {
        code: first.code(),
        text: match lagging.len() {
            1 => "1 host has not converged".into(),
            several => phrase!("{} hosts have not converged", several),
        },
        details: Vec::new(),
    });
    hosts.into_iter().chain(reasons(&others)).collect()
}

/// Returns a line for each znode with drift, up to a bound.
fn drifted(paths: &[ZnodePath]) -> Vec<String> {
    const LISTED_MAX: usize = 100;
    let listed = paths
        .iter()
        .take(LISTED_MAX)
        .map(|path| printable(path.as_str()).into_owned());
    let more = paths.len().saturating_sub(LISTED_MAX);
    listed
        .chain((more > 0).then(|| format!("and {more} more")))
        .collect()
}

/// Returns the details of a blocker: the changes that would be lost, or the failing hosts of a stopped cluster.
fn details(blocker: &Blocker) -> Vec<String> {
    match blocker {
        Blocker::Stopped { hosts, .. } => failing(hosts),
        Blocker::TooManyDeletes(over) => over.details(),
        Blocker::NotTakenOver(unnamed) => unnamed.details(),
        Blocker::Absent(Absence::Missing(hosts)) if hosts.len() > 1 => missing(hosts),
        Blocker::Drift(paths) if paths.len() > 1 => drifted(paths),
        Blocker::Conflict(conflicts) => conflicts.sides.clone(),
        Blocker::Vetoed { output, .. } => output.clone(),
        Blocker::NotConverged { .. }
        | Blocker::Restored { .. }
        | Blocker::UnreadHosts { .. }
        | Blocker::Absent(_)
        | Blocker::Acl { .. }
        | Blocker::Withheld(_)
        | Blocker::Drift(_)
        | Blocker::NoBackup { .. }
        | Blocker::History { .. }
        | Blocker::Rewritten { .. }
        | Blocker::OtherRepository { .. }
        | Blocker::OtherMeaning { .. }
        | Blocker::Pinned { .. }
        | Blocker::OtherLock { .. }
        | Blocker::OtherHosts { .. }
        | Blocker::NoFiles { .. }
        | Blocker::SkippedFile { .. }
        | Blocker::LinkedDirectory { .. }
        | Blocker::OtherBranch { .. }
        | Blocker::ConfigsetInUse(_)
        | Blocker::BreaksIndex(_)
        | Blocker::Misread(_)
        | Blocker::Unloadable(_)
        | Blocker::TooLargeForSolr(_)
        | Blocker::OtherCluster(_)
        | Blocker::Protected { .. } => Vec::new(),
    }
}

fn missing(hosts: &[MissingHost]) -> Vec<String> {
    let line = |host: &MissingHost| format!("host {} is {}", host.name, host.absence);
    cut(hosts.iter().map(line).collect(), "hosts")
}

/// Returns the first lines, and which command shows the others.
fn cut(mut lines: Vec<String>, command: &str) -> Vec<String> {
    let rest = lines.len().saturating_sub(ERRORS_SHOWN_MAX);
    if rest > 0 {
        lines.truncate(ERRORS_SHOWN_MAX);
        lines.push(format!("and {rest} more: `{command}` shows the full list"));
    }
    lines
}

fn failing(hosts: &[FailingHost]) -> Vec<String> {
    let line = |host: &FailingHost| {
        let version = match &host.version {
            Some(version) => format!("at {}", version.short()),
            None => "without a version".to_owned(),
        };
        format!("host {} {version} reports: {}", host.name, host.error)
    };
    cut(hosts.iter().map(line).collect(), "status")
}
