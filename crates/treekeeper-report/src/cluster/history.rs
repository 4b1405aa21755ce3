//! The report of `history`: the last deployments, heals and edits, newest first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::follow_up::FailureLog;
use treekeeper_model::history::{Entry, HistoryRecord, Kind};
use treekeeper_model::subjects::{named_commit, quoted_subject};
use treekeeper_model::{Phrase, Revision, Withhold, brief_duration, counted, listed, phrase, printable};
use treekeeper_plan::Counts;
use treekeeper_status::drift::and_acls;

use crate::hint::Invocation;

/// The deployments in the history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, Withhold)]
pub struct HistoryReport {
    /// Newest first.
    pub deployments: Vec<Deployment>,
    /// The numbers of backups whose entries have left the history.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub older_backups: Vec<u64>,
    /// Why heals and edits are not listed, if ACLs hide them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[public]
    pub edits_unknown: Option<String>,
    /// Why it is unknown which commits, reloads and commands have failed, if ACLs hide that.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[public]
    pub failures_unknown: Option<String>,
}

/// One entry of the history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, Withhold)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "nearly every entry is known")]
pub enum Deployment {
    Known(KnownDeployment),
    #[public]
    Unreadable {
        number: u64,
        /// Why the entry cannot be read; safe to print.
        unreadable: String,
    },
}

/// A readable history entry, with its commit, time and actor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, Withhold)]
pub struct KnownDeployment {
    pub number: u64,
    #[public]
    pub commit: String,
    /// The previous version in `/hosts`.
    #[public]
    pub from: Option<String>,
    /// RFC 3339.
    #[public]
    pub at: String,
    #[public]
    pub by: String,
    #[public]
    pub kind: Kind,
    /// The number of created znodes.
    pub created: usize,
    /// The number of changed znodes.
    pub changed: usize,
    /// The number of deleted znodes.
    pub deleted: usize,
    /// The number of changed ACLs.
    #[serde(default)]
    pub acls: usize,
    pub duration_ms: i64,
    /// The time from the deployment until its last host ran it; absent without hosts, or if they did not converge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub converge_ms: Option<i64>,
    /// The digest of the plan that would undo the deployment.
    #[public]
    pub inverse: Option<String>,
    /// The number of znodes that were backed up.
    pub saved: usize,
    /// The number of znodes that were overwritten although their backup failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_saved: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[public]
    pub not_saved_reason: Option<String>,
    /// The older backups that were deleted to make room for this backup.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub evicted: Vec<u64>,
    /// Whether the deployment wrote its backup but did not finish. The counts then come from its plan.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub interrupted: bool,
    /// The commits that the deployment brought, or that a rollback undid, newest first. Absent if that is only
    /// `commit`, or if git cannot tell.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[public]
    pub included: Vec<IncludedCommit>,
    /// The number of all those commits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub included_count: Option<usize>,
    /// The commit that was deployed before.
    #[serde(skip)]
    pub before: Option<Revision>,
    /// The znodes that the commit deletes, and that the deployment kept for other clients' znodes below them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[public]
    pub kept: Vec<String>,
    /// Whether the commit is known to have failed in this cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub failed: bool,
    /// The znodes in the backup, if they were requested and the backup is still stored.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[public]
    pub backup: Vec<SavedZnode>,
    /// Why reloads or `[[after_sync]]` commands failed after the deployment.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<Phrase>,
    /// Why the failures are unknown, if ACLs hide them; only for a single entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[public]
    pub failures_unknown: Option<String>,
    /// Whether the rollback was the response to a failed commit.
    #[serde(skip)]
    pub is_automatic: bool,
    /// Whether a later entry has deployed the same commit.
    #[serde(skip)]
    pub is_repeated: bool,
    #[serde(skip)]
    #[public]
    sync_id: String,
}

/// One of the commits of a deployment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct IncludedCommit {
    /// Null for the znodes that no listed commit accounts for.
    pub commit: Option<Revision>,
    /// The first znodes of the deployment that the commit has changed; only for a single entry.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub znodes: Vec<String>,
    /// The number of all those znodes; absent if they were not looked up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<usize>,
}

/// A znode in a backup; never its content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SavedZnode {
    pub path: String,
    pub bytes: usize,
    /// Whether the operation deleted the znode.
    pub deleted: bool,
    /// Whether the backup holds the znode's old ACL rather than its data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub acl: bool,
}

/// The git metadata of commits, by commit id.
pub type Commits = BTreeMap<String, CommitReport>;

/// The git metadata of a commit; all fields are safe to print.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct CommitReport {
    /// `NAME <ADDRESS>`.
    pub author: String,
    /// The first paragraph of the commit message.
    pub subject: String,
    /// The commit date; RFC 3339.
    pub date: String,
    /// The signer, if git can verify the signature.
    pub signer: Option<String>,
    /// The commit's page on the forge, if the repository is on a server.
    #[serde(skip)]
    pub page: Option<String>,
    #[serde(skip)]
    pub parents: Vec<Revision>,
}

impl CommitReport {
    /// Returns the author's name without the email address.
    pub fn author_name(&self) -> &str {
        self.author
            .rsplit_once(" <")
            .map_or(&self.author, |(name, _)| name)
    }
}

impl IncludedCommit {
    /// Describes the commit's znodes, if they were looked up; safe to print.
    pub fn znodes_text(&self) -> Option<String> {
        let named = printable(&self.znodes.join(", ")).into_owned();
        Some(match self.count?.saturating_sub(self.znodes.len()) {
            _ if named.is_empty() => "no znode".to_owned(),
            0 => named,
            more => format!("{named} and {}", counted(more, "more znode")),
        })
    }
}

/// The most older backups that are listed by number.
const OLDER_SHOWN_MAX: usize = 20;

/// The width of the text.
const COLUMNS_MAX: usize = 80;

impl HistoryReport {
    /// Returns the report of entries that come oldest first.
    ///
    /// `converged` is the commit that all hosts run now, and since when.
    pub fn of(recorded: &[HistoryRecord], mut converged: Option<(String, i64)>) -> HistoryReport {
        let mut deployments = Vec::new();
        let mut later = BTreeSet::new();
        for (place, one) in recorded.iter().enumerate().rev() {
            let mut deployment = Deployment::of(one);
            if let (Deployment::Known(known), Ok(entry)) = (&mut deployment, &one.entry) {
                if known.is_deployment() {
                    known.is_repeated = !later.insert(&entry.commit);
                    known.before = commit_before(entry, &recorded[..place]);
                    let own = converged.take().filter(|(commit, _)| *commit == known.commit);
                    let since = own.map(|(_, at_ms)| at_ms.saturating_sub(one.created_ms));
                    known.converge_ms = since.filter(|ms| *ms >= 0);
                }
                // The earliest record wins: agents that restart later drop out of the figure.
                converged = entry.from.clone().zip(entry.from_converged_ms).or(converged);
            }
            deployments.push(deployment);
        }
        HistoryReport {
            deployments,
            older_backups: Vec::new(),
            edits_unknown: None,
            failures_unknown: None,
        }
    }

    /// Returns the readable entries, newest first.
    pub fn known_mut(&mut self) -> impl Iterator<Item = &mut KnownDeployment> {
        self.deployments
            .iter_mut()
            .filter_map(|deployment| match deployment {
                Deployment::Known(known) => Some(known),
                Deployment::Unreadable { .. } => None,
            })
    }

    /// Returns the report as text for people; `None` without deployments.
    pub fn text(&self, commits: &Commits, reader: &Invocation) -> Option<String> {
        (!self.deployments.is_empty()).then(|| self.table(commits, reader))
    }

    /// Returns the table of deployments, followed by notes on failures and backups.
    fn table(&self, commits: &Commits, reader: &Invocation) -> String {
        let known = self.deployments.iter().filter_map(|deployment| match deployment {
            Deployment::Known(known) => Some(known),
            Deployment::Unreadable { .. } => None,
        });
        let mut text: String = known.map(|known| known.row(commits)).collect();

        for deployment in &self.deployments {
            match deployment {
                Deployment::Unreadable { number, unreadable } => {
                    text.push_str(&format!("(#{number} cannot be read: {unreadable})\n"));
                }
                Deployment::Known(known) => {
                    let label = known.label();
                    // Losses are znodes that were not backed up, and older backups that were evicted.
                    text.extend(known.losses().map(|loss| format!("({label} {loss})\n")));
                    text.extend(
                        known
                            .failures
                            .iter()
                            .map(|why| format!("(after {label}, {why})\n")),
                    );
                }
            }
        }

        text.extend(
            self.failures_unknown
                .iter()
                .map(|why| format!("(some failures are not listed: {why})\n")),
        );
        text.extend(
            self.edits_unknown
                .iter()
                .map(|why| format!("(heals and edits are not listed: {why})\n")),
        );
        if !self.older_backups.is_empty() {
            let numbers: Vec<String> = self.older_backups.iter().rev().map(u64::to_string).collect();
            text.push_str(&format!(
                "(older backups: {})\n",
                listed(&numbers, OLDER_SHOWN_MAX)
            ));
        }
        text + &reader.complete(&phrase!(
            "To roll back, specify a commit id: `treekeeper rollback COMMIT`\n"
        ))
    }
}

impl KnownDeployment {
    /// Returns the report of an entry.
    pub fn of(recorded: &HistoryRecord, entry: &Entry) -> KnownDeployment {
        KnownDeployment {
            number: recorded.number,
            commit: entry.commit.clone(),
            from: entry.from.clone(),
            at: entry.at.clone(),
            by: entry.by.clone(),
            kind: entry.kind,
            acls: entry.acls,
            created: entry.created,
            changed: entry.changed,
            deleted: entry.deleted,
            duration_ms: entry.duration_ms(recorded.created_ms),
            converge_ms: None,
            inverse: entry.inverse.clone(),
            saved: entry.saved,
            not_saved: Some(entry.not_saved).filter(|count| *count > 0),
            not_saved_reason: entry.not_saved_reason.clone(),
            evicted: entry.evicted.clone(),
            interrupted: entry.interrupted,
            included: Vec::new(),
            included_count: None,
            before: None,
            kept: Vec::new(),
            failed: false,
            backup: Vec::new(),
            failures: Vec::new(),
            failures_unknown: None,
            is_automatic: entry.automatic,
            is_repeated: false,
            sync_id: entry.sync_id.clone(),
        }
    }

    /// Returns whether the deployment may have changes of other commits than its own.
    pub fn has_other_commits(&self, commits: &Commits) -> bool {
        let parents = commits.get(&self.commit).map(|commit| &commit.parents);
        self.before.as_ref().is_some_and(|before| {
            before.as_str() != self.commit && parents.is_some_and(|parents| parents[..] != [before.clone()])
        })
    }

    /// Returns the words before the name of a deployment's last commit, if it has others.
    pub fn range_words(&self, commits: &Commits) -> Option<String> {
        if self.kind == Kind::Rollback || !self.has_other_commits(commits) {
            return None;
        }
        match self.included_count {
            Some(0 | 1) => None,
            Some(count) => Some(format!("{count} commits up to")),
            None => Some("commits up to".to_owned()),
        }
    }

    /// Returns the lines that list the deployment's commits with their authors and znodes; safe to print.
    pub fn commit_lines(&self, commits: &Commits) -> String {
        let mut text = String::new();
        if !self.included.is_empty() {
            text += if self.kind == Kind::Rollback {
                "Undone commits:\n"
            } else {
                "Commits:\n"
            };
        }
        for included in &self.included {
            let known = included.commit.as_ref().and_then(|id| commits.get(id.as_str()));
            text += &match (&included.commit, known) {
                (Some(id), Some(known)) => format!(
                    "  {} by {}",
                    named_commit(id.as_str(), Some(&known.subject)),
                    known.author_name()
                ),
                (Some(id), None) => format!("  {id:.12}"),
                (None, _) => "  other commits".to_owned(),
            };
            text.extend(included.znodes_text().map(|znodes| format!(": {znodes}")));
            text.push('\n');
        }
        if self.unlisted_commits() > 0 {
            text += &format!("  and {}\n", counted(self.unlisted_commits(), "more commit"));
        }
        text
    }

    /// Returns how many of the deployment's commits are not in `included`.
    pub fn unlisted_commits(&self) -> usize {
        let listed = self.included.iter().filter(|it| it.commit.is_some()).count();
        self.included_count.unwrap_or(0).saturating_sub(listed)
    }

    /// Returns the sentences about differences between the commits that the deployment did not write; safe to print.
    pub fn kept_sentences(&self) -> impl Iterator<Item = String> {
        let sentence = |path: &String| {
            format!(
                "{} was kept, because it contained other clients' znodes.",
                printable(path)
            )
        };
        self.kept.iter().map(sentence)
    }

    /// Adds the steps that failed after the deployment.
    pub fn note_failures(&mut self, log: &FailureLog) {
        let failures = log.after(&self.sync_id);
        self.failures = failures
            .map(|failure| Phrase::quotation(&failure.to_string()))
            .collect();
    }

    /// Returns the start of the entry's row: its commit, or its number if it has deployed none; safe to print.
    ///
    /// A number beside a commit could be taken for the number of deployments to roll back.
    pub fn label(&self) -> String {
        if self.kind.is_deployment() {
            return printable(&format!("{:.12}", self.commit)).into_owned();
        }
        format!("#{}", self.number)
    }

    /// Returns the name that selects exactly this entry.
    pub fn name(&self) -> String {
        if self.is_deployment() && !self.is_repeated {
            return self.label();
        }
        self.number.to_string()
    }

    /// Returns the entry's two lines in the list.
    fn row(&self, commits: &Commits) -> String {
        let KnownDeployment {
            number,
            commit,
            at,
            by,
            created,
            changed,
            deleted,
            ..
        } = self;
        let mark = if self.failed { "failed  " } else { "" };
        let range = self
            .range_words(commits)
            .map(|words| words + " ")
            .unwrap_or_default();
        let subject = match commits.get(commit) {
            _ if !self.kind.is_deployment() => self.kind_text(),
            Some(commit) => range + &quoted_subject(&commit.subject),
            None => String::new(),
        };
        let heading = format!("{:12}  {mark}{subject}", self.label());

        let mut changes = format!("+{created} ~{changed} -{deleted}{}", and_acls(self.acls));
        if self.saved > 0 {
            changes += &format!(", backup {number}");
        }
        let details = format!("    {at}  {}  {changes}  {}  {by}", self.kind_text(), self.took());
        fitted(&heading) + &fitted(&printable(&details))
    }

    /// Returns the heading above the changes, which describes the deployment, its actor and its time.
    pub fn title(&self) -> String {
        let commit = &self.commit;
        let by = &self.by;
        let at = &self.at;
        let kind = self.kind_text();
        let text = if self.is_deployment() {
            format!("{commit:.12}, deployed by {by} at {at} ({kind})")
        } else {
            format!("{kind} by {by} at {at}")
        };
        printable(&text).into_owned()
    }

    /// Returns the lines below the changes.
    pub fn closing_lines(&self, reader: &Invocation) -> String {
        [self.sum()]
            .into_iter()
            .chain(self.kept_sentences())
            .chain(
                self.failed
                    .then(|| "The commit has failed in this cluster.".to_owned()),
            )
            .chain(self.failures.iter().map(|why| format!("Afterwards, {why}.")))
            .chain(
                self.failures_unknown
                    .iter()
                    .map(|why| format!("Failed reloads are not listed: {why}.")),
            )
            .chain(self.losses().map(|loss| format!("The operation {loss}.")))
            .chain(self.backup_lines(reader))
            .map(|line| line + "\n")
            .collect()
    }

    /// Describes the znodes that were not backed up and the evicted backups, each as the end of a sentence; safe to
    /// print.
    pub fn losses(&self) -> impl Iterator<Item = String> {
        let reason = printable(self.not_saved_reason.as_deref().unwrap_or_default());
        let not_saved = self
            .not_saved
            .map(|count| format!("did not back up {}: {reason}", counted(count, "znode")));
        not_saved
            .into_iter()
            .chain(super::backup::evictions(&self.evicted))
    }

    /// Returns whether the entry deployed its commit.
    pub fn is_deployment(&self) -> bool {
        self.kind.is_deployment() && !self.interrupted
    }

    /// Returns the number of changes of each kind.
    pub fn counts(&self) -> Counts {
        Counts {
            create: self.created,
            set: self.changed,
            delete: self.deleted,
            acl: self.acls,
        }
    }

    /// Returns the kind of entry, and whether it is incomplete.
    pub fn kind_text(&self) -> String {
        let end = if self.interrupted { " (incomplete)" } else { "" };
        format!("{}{end}", self.kind.into_str())
    }

    /// Returns the lines about the backup; safe to print.
    fn backup_lines(&self, reader: &Invocation) -> Vec<String> {
        let number = self.number;
        let znodes = counted(self.saved, "znode");
        let head = match (self.saved, self.backup.is_empty()) {
            (0, _) => return Vec::new(),
            (_, true) => format!("The backup of {znodes} is no longer stored."),
            (_, false) => reader
                .complete(&phrase!(
                    "The backup contains {} (restore with `treekeeper restore {}`):",
                    znodes,
                    number
                ))
                .to_string(),
        };
        let lines = self.backup.iter().map(|it| {
            let path = printable(&it.path);
            let bytes = counted(it.bytes, "byte");
            let bytes = if it.acl { "ACL" } else { &bytes };
            format!("  {} {path} ({bytes})", if it.deleted { '-' } else { '~' })
        });
        [head].into_iter().chain(lines).collect()
    }

    /// Formats the duration of the deployment.
    pub fn took(&self) -> String {
        brief_duration(Duration::from_millis(self.duration_ms.max(0).unsigned_abs()))
    }

    /// Returns the line with the counts, which follows the changes.
    fn sum(&self) -> String {
        format!(
            "{} created, {} changed, {} deleted{} in {}.",
            self.created,
            self.changed,
            self.deleted,
            and_acls(self.acls),
            self.took()
        )
    }
}

impl Deployment {
    fn of(recorded: &HistoryRecord) -> Deployment {
        let number = recorded.number;
        match &recorded.entry {
            Err(reason) => Deployment::Unreadable {
                number,
                unreadable: reason.clone(),
            },
            Ok(entry) => Deployment::Known(KnownDeployment::of(recorded, entry)),
        }
    }
}

/// Returns the commit that was deployed before an entry, given the earlier entries.
fn commit_before(entry: &Entry, earlier: &[HistoryRecord]) -> Option<Revision> {
    // After a stop or a pause, the entry says so instead of naming the commit.
    let replaced = entry.from.as_deref().and_then(Revision::parse);
    let earlier = earlier.iter().rev().filter_map(|one| one.entry.as_ref().ok());
    let mut finished = earlier.filter(|entry| !entry.interrupted);
    replaced.or_else(|| finished.find_map(|entry| Revision::parse(&entry.commit)))
}

/// Cuts a line to the width of the text, and ends it.
fn fitted(line: &str) -> String {
    let line = line.trim_end();
    if line.chars().count() <= COLUMNS_MAX {
        return format!("{line}\n");
    }
    format!("{line:.0$}...\n", COLUMNS_MAX - 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn convergence_time_is_derived_from_the_next_entry_or_the_live_hosts() {
        let recorded = |number: u64, commit: &str, kind: &str, from: &str, converged: Option<i64>| {
            let entry = serde_json::json!({
                "schema": 1, "commit": commit, "from": from, "at": "", "by": "", "sync_id": "", "kind": kind,
                "created": 0, "changed": 0, "deleted": 0, "from_converged_ms": converged,
            });
            HistoryRecord {
                zxid: treekeeper_model::Zxid(0),
                number,
                created_ms: number as i64 * 1_000,
                entry: Entry::read(entry.to_string().as_bytes()),
            }
        };
        let history = [
            recorded(1, "a", "sync", "", None),
            recorded(2, "a", "repair", "a", Some(1_300)),
            recorded(3, "b", "sync", "a", Some(1_200)),
            recorded(4, "a", "rollback", "None", None),
        ];
        let times = |live: &str| -> Vec<Option<i64>> {
            let report = HistoryReport::of(&history, Some((live.to_owned(), 4_050)));
            let time = |deployment| match deployment {
                Deployment::Known(known) => known.converge_ms,
                Deployment::Unreadable { unreadable, .. } => panic!("{unreadable}"),
            };
            report.deployments.into_iter().map(time).collect()
        };
        assert_eq!(times("a"), [Some(50), None, None, Some(300)]);
        assert_eq!(times("c"), [None, None, None, Some(300)]);
    }

    #[test]
    fn unreadable_history_entries_are_reported_below_the_table() {
        let strange = HistoryRecord {
            zxid: treekeeper_model::Zxid(0),
            number: 7,
            created_ms: 0,
            entry: Err("unsupported schema version 9 (this release supports 1)".to_owned()),
        };
        let report = HistoryReport::of(&[strange], None);
        insta::assert_snapshot!(report.text(&Commits::new(), &Invocation::default()).unwrap(), @"
        (#7 cannot be read: unsupported schema version 9 (this release supports 1))
        To roll back, specify a commit id: `treekeeper rollback COMMIT`
        ");
        insta::assert_snapshot!(serde_json::to_value(&report).unwrap(), @r#"{"deployments":[{"number":7,"unreadable":"unsupported schema version 9 (this release supports 1)"}]}"#);
        assert_eq!(
            HistoryReport::of(&[], None).text(&Commits::new(), &Invocation::default()),
            None
        );
    }
}
