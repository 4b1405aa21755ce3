//! The attribution of a failed deployment: which commit has changed which znode.
//!
//! A commit is named for a znode only if both its tree and those of its parents were read, and differ there.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{DesiredTree, NAMED_BRIEF_MAX, Revision, SharedBytes, ZnodePath, counted, printable};
use treekeeper_sync::gate::{ChangeOrigin, UndoneChange, changed_znodes, entries_of};

use super::reverts::{self, Edit};

/// The most znodes that are stored for a commit, which keeps the ledger small.
const ZNODES_MAX: usize = 10;
/// The most commits that get a line of their own.
const LINES_MAX: usize = 10;

/// The commits behind a failure: those since the last good commit that have changed the cluster's tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FailedChange {
    /// The last good commit.
    pub since: Revision,
    /// The commit whose deployment has failed.
    pub failed: Revision,
    /// Oldest first; empty if git could not be read.
    pub commits: Vec<Revision>,
    /// How many further commits are not listed.
    pub omitted: usize,
    /// The subjects of the first commits.
    pub subjects: Subjects,
    /// The znodes that differ from the last good commit, by commit and oldest first; absent if they are unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes: Option<Vec<CommitChange>>,
    /// The commits that touch the cluster's files, but have errors or were not read in time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unread: Vec<Revision>,
}

/// One commit's part of a failed change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CommitChange {
    /// Null for the znodes that no listed commit accounts for.
    pub commit: Option<Revision>,
    /// The first of the znodes; empty if the commit has changed only ACL rules or ownership.
    pub znodes: Vec<String>,
    /// The number of all its znodes.
    pub count: usize,
}

/// A commit that has changed the cluster's tree or rules.
struct Contribution<'a> {
    commit: &'a Revision,
    /// The trees of its first parent and of itself.
    trees: [Arc<DesiredTree>; 2],
    /// The znodes that it has changed, and that differ in the failed commit.
    znodes: BTreeSet<ZnodePath>,
    changes_rules: bool,
}

/// The values of each znode that are known to come from the last good commit and the commits that were read.
struct TracedValues(BTreeMap<ZnodePath, Vec<Option<SharedBytes>>>);

impl FailedChange {
    /// The most commits whose znodes are known; they are the newest ones.
    pub const CHANGES_MAX: usize = 30;

    /// Returns a change of which only the range is known.
    pub fn unknown(since: &Revision, failed: &Revision) -> FailedChange {
        FailedChange {
            since: since.clone(),
            failed: failed.clone(),
            commits: Vec::new(),
            omitted: 0,
            subjects: Subjects::default(),
            changes: None,
            unread: Vec::new(),
        }
    }

    /// Attributes the difference between two commits to the `candidates`, which are oldest first and have their
    /// parents. `read` returns the tree of a commit. The result is `None` if it lacks one of the two.
    pub fn attribute(
        since: &Revision,
        failed: &Revision,
        candidates: &[(Revision, Vec<Revision>)],
        mut read: impl FnMut(&Revision) -> Option<Arc<DesiredTree>>,
    ) -> Option<FailedChange> {
        let good_tree = read(since)?;
        let failed_tree = read(failed)?;
        let difference = changed_znodes(&good_tree, &failed_tree);
        let has_other_rules = !have_same_rules(&good_tree, &failed_tree);

        let mut change = FailedChange::unknown(since, failed);
        let mut contributions = Vec::new();
        let mut traced = TracedValues::from_good_commit(&good_tree, &difference);
        for (commit, parents) in candidates {
            let parents: Option<Vec<_>> = parents.iter().map(&mut read).collect();
            let Some((parents, tree)) = parents.zip(read(commit)) else {
                change.unread.push(commit.clone());
                continue;
            };

            // A merge has made a change itself only where it differs from every parent.
            let of_parents = parents.iter().map(|parent| changed_znodes(parent, &tree));
            let own = of_parents.reduce(|one, other| &one & &other).unwrap_or_default();
            let changes_rules = parents.iter().all(|parent| !have_same_rules(parent, &tree));
            if own.is_empty() && !changes_rules {
                continue;
            }
            change.commits.push(commit.clone());

            // A later commit may have undone this one.
            let lasting = &own & &difference;
            traced.follow(&lasting, &parents, &tree);
            contributions.push(Contribution {
                commit,
                trees: [Arc::clone(parents.first().unwrap_or(&tree)), tree],
                znodes: lasting,
                changes_rules: changes_rules && has_other_rules,
            });
        }

        for path in &difference {
            excuse_reverts(&mut contributions, path);
        }
        let mut changes = Vec::new();
        let mut unexplained = difference.clone();
        contributions.retain(|it| !it.znodes.is_empty() || it.changes_rules);
        let older = contributions.len().saturating_sub(FailedChange::CHANGES_MAX);
        for Contribution { commit, znodes, .. } in &contributions[older..] {
            unexplained.retain(|path| !znodes.contains(path));
            changes.push(CommitChange::new(Some(commit), znodes));
        }

        // A commit that was read may have changed a znode without making its failed value.
        let has_unread = !change.unread.is_empty();
        if has_unread {
            unexplained.extend(traced.missing_in(&failed_tree));
        }
        if !unexplained.is_empty() || (has_unread && has_other_rules) {
            changes.push(CommitChange::new(None, &unexplained));
        }
        change.changes = Some(changes);
        Some(change)
    }

    /// Returns the commits that the lines name.
    pub fn named_commits(&self) -> impl Iterator<Item = &Revision> {
        let changes = self.changes.iter().flatten();
        changes.filter_map(|change| change.commit.as_ref())
    }

    /// Returns the commit that has made the whole change, if there is one.
    pub fn only_commit(&self) -> Option<&Revision> {
        match self.changes.as_deref()? {
            [only] => only.commit.as_ref(),
            _ => None,
        }
    }

    /// Returns a line for each commit with its znodes; safe to print.
    pub fn lines(&self) -> Vec<String> {
        self.first_lines(LINES_MAX)
    }

    /// Joins the first lines, unless the failed commit alone has made the change; safe to print.
    pub fn origin(&self) -> Option<String> {
        let is_own = |change: &CommitChange| change.commit.as_ref() == Some(&self.failed);
        if self.changes.as_ref()?.iter().all(is_own) {
            return None;
        }
        Some(self.first_lines(NAMED_BRIEF_MAX).join("; "))
    }

    /// Returns the end of a sentence about the failure, which is empty if there is no [`FailedChange::origin`].
    pub fn clause(&self) -> String {
        self.origin()
            .map(|origin| format!("; the change comes from {origin}"))
            .unwrap_or_default()
    }

    /// Returns the change as the gate compares it, beginning after `since`.
    pub(super) fn undone(&self, since: &Revision) -> UndoneChange {
        let origin = |change: &CommitChange| ChangeOrigin {
            name: self.name_of(change),
            znodes: change.znodes.clone(),
            is_partial: change.count > change.znodes.len(),
        };
        UndoneChange {
            origins: self.changes.iter().flatten().map(origin).collect(),
            ..UndoneChange::between(since, &self.failed)
        }
    }

    /// Keeps only the first commits. If that drops some znodes, they become unknown.
    pub(super) fn truncate(&mut self, commits_max: usize) {
        self.omitted += self.commits.len().saturating_sub(commits_max);
        self.commits.truncate(commits_max);
        self.unread.truncate(commits_max);
        self.changes.take_if(|changes| changes.len() > commits_max);
    }

    fn first_lines(&self, lines_max: usize) -> Vec<String> {
        let Some(changes) = &self.changes else {
            return vec![format!("the commits {}, which could not be read", self.range())];
        };
        if changes.is_empty() {
            return vec![format!(
                "the deployment of {:.12}, which changed no znode",
                self.failed
            )];
        }

        let line = |change| format!("{}: {}", self.name_of(change), change.listed_znodes());
        let mut lines: Vec<String> = changes.iter().take(lines_max).map(line).collect();
        if changes.len() > lines_max {
            lines.push(format!("more commits in {}", self.range()));
        }
        lines
    }

    /// Returns the name of the commit that has made a part of the change; safe to print.
    pub fn name_of(&self, change: &CommitChange) -> String {
        match &change.commit {
            Some(commit) => self.subjects.name(commit.as_str()),
            None if self.unread.is_empty() => format!("unidentified commits in {}", self.range()),
            None => format!(
                "unidentified commits in {} (some could not be read)",
                self.range()
            ),
        }
    }

    fn range(&self) -> String {
        format!("{:.12}..{:.12}", self.since, self.failed)
    }
}

impl CommitChange {
    fn new(commit: Option<&Revision>, znodes: &BTreeSet<ZnodePath>) -> CommitChange {
        let first = znodes.iter().take(ZNODES_MAX);
        CommitChange {
            commit: commit.cloned(),
            znodes: first.map(|path| path.as_str().to_owned()).collect(),
            count: znodes.len(),
        }
    }

    fn listed_znodes(&self) -> String {
        let named = &self.znodes[..self.znodes.len().min(NAMED_BRIEF_MAX)];
        let text = match self.count.saturating_sub(named.len()) {
            _ if named.is_empty() => "ACL rules or ownership".to_owned(),
            0 => named.join(", "),
            more => format!("{} and {}", named.join(", "), counted(more, "more znode")),
        };
        printable(&text).into_owned()
    }
}

impl TracedValues {
    fn from_good_commit(tree: &DesiredTree, paths: &BTreeSet<ZnodePath>) -> TracedValues {
        let start = |path: &ZnodePath| (path.clone(), vec![value_of(tree, path)]);
        TracedValues(paths.iter().map(start).collect())
    }

    /// Adds the values that a commit gives these znodes, where all of its parents have traced values.
    fn follow(&mut self, paths: &BTreeSet<ZnodePath>, parents: &[Arc<DesiredTree>], tree: &DesiredTree) {
        for path in paths {
            if let Some(values) = self.0.get_mut(path)
                && parents
                    .iter()
                    .all(|parent| values.contains(&value_of(parent, path)))
            {
                values.push(value_of(tree, path));
            }
        }
    }

    /// Returns the znodes whose values in a tree are not traced.
    fn missing_in(self, tree: &DesiredTree) -> impl Iterator<Item = ZnodePath> {
        let missing = self
            .0
            .into_iter()
            .filter(|(path, values)| !values.contains(&value_of(tree, path)));
        missing.map(|(path, _)| path)
    }
}

/// Removes a znode from the commits whose edits of it undo each other, if another commit explains its difference.
fn excuse_reverts(contributions: &mut [Contribution<'_>], path: &ZnodePath) {
    let mut editors = Vec::from_iter(contributions.iter_mut().filter(|it| it.znodes.contains(path)));
    if editors.len() < 3 {
        return;
    }

    let edit = |[before, after]: &[Arc<DesiredTree>; 2]| {
        Edit::between(entries_of(path, before), entries_of(path, after))
    };
    let cancelled = reverts::cancelling(&Vec::from_iter(editors.iter().map(|it| edit(&it.trees))));
    // Edits that only move lines seem to cancel, although the znode differs.
    if cancelled.len() < editors.len() {
        for position in cancelled {
            editors[position].znodes.remove(path);
        }
    }
}

fn value_of(commit: &DesiredTree, path: &ZnodePath) -> Option<SharedBytes> {
    commit.data_at(path).cloned()
}

fn have_same_rules(one: &DesiredTree, other: &DesiredTree) -> bool {
    one.acl_rules == other.acl_rules && one.ownership == other.ownership
}

#[cfg(test)]
mod tests {
    use treekeeper_model::SourceFile;
    use treekeeper_sources::{self as layer, Rules};

    use super::*;

    fn commit(number: usize) -> Revision {
        Revision::parse(&number.to_string().repeat(40)).unwrap()
    }

    /// Returns the lines for commits that are numbered from 0, each with its tree file and its parents.
    fn lines(history: &[(&str, &[usize])]) -> String {
        let read = |id: &Revision| {
            let (text, _) = history[id.as_str()[..1].parse::<usize>().unwrap()];
            let file = SourceFile {
                name: "app.zk".to_owned(),
                bytes: text.into(),
            };
            let (desired, errors) = layer::read(&[Arc::new(file)], &Rules::default());
            desired.filter(|_| errors.is_empty()).map(Arc::new)
        };
        let with_parents = |number: usize| {
            (
                commit(number),
                history[number].1.iter().copied().map(commit).collect(),
            )
        };
        let candidates: Vec<_> = (1..history.len()).map(with_parents).collect();

        let change = FailedChange::attribute(&commit(0), &commit(history.len() - 1), &candidates, read);
        change.unwrap().lines().join("\n")
    }

    #[test]
    fn changed_znodes_are_attributed_to_their_commits() {
        let history: [(_, &[_]); 4] = [
            ("/a\n/b\n", &[]),
            ("/a\n  n = 1\n/b\n", &[0]),
            ("# A comment\n/b\n/a\n  n=1\n", &[1]),
            ("/a\n  n = 1\n/c\n/d\n/e\n/f\n", &[2]),
        ];
        insta::assert_snapshot!(lines(&history), @r"
        111111111111: /a
        333333333333: /b, /c, /d and 2 more znodes
        ");
    }

    #[test]
    fn reverted_commits_and_clean_merges_are_not_blamed() {
        let history: [(_, &[_]); 5] = [
            ("/a\n", &[]),
            ("/a\n  n = 1\n", &[0]),
            ("/a\n", &[1]),
            ("/a\n/b\n", &[0]),
            ("/a\n/b\n", &[2, 3]),
        ];
        insta::assert_snapshot!(lines(&history), @"333333333333: /b");
    }

    #[test]
    fn reverted_commits_are_not_blamed_for_a_znode_that_another_has_changed() {
        let blamed = |values: &[(u8, u8)]| {
            let files = values.iter().map(|(n, m)| format!("/a\n  n = {n}\n  m = {m}\n"));
            let files = Vec::from_iter(files);
            let parents = Vec::from_iter((0..files.len()).map(|number| [number.saturating_sub(1)]));
            let history = files
                .iter()
                .zip(&parents)
                .map(|(file, parent)| (&file[..], &parent[..]));
            String::from_iter(lines(&Vec::from_iter(history)).lines().map(|line| &line[..1]))
        };

        assert_eq!(blamed(&[(0, 0), (1, 0), (0, 0), (0, 1)]), "3");
        assert_eq!(blamed(&[(0, 0), (1, 0), (0, 0), (2, 0)]), "3");
        assert_eq!(blamed(&[(0, 0), (1, 0), (0, 0), (1, 0)]), "3");
        assert_eq!(blamed(&[(0, 0), (1, 0), (1, 1), (0, 1)]), "2");
        assert_eq!(blamed(&[(0, 0), (1, 0), (2, 0), (2, 1), (0, 1)]), "3");
        // A partial revert, and edits that build on each other.
        assert_eq!(blamed(&[(0, 0), (1, 1), (0, 1), (2, 1)]), "123");
        assert_eq!(blamed(&[(0, 0), (1, 0), (2, 0), (3, 0)]), "123");
    }

    #[test]
    fn changes_after_an_unreadable_commit_are_attributed_to_a_range() {
        let history: [(_, &[_]); 3] = [
            ("/a\n", &[]),
            ("/a\n  n = 1\n/b\n  n =\n", &[0]),
            ("/a\n  n = 1\n", &[1]),
        ];
        insta::assert_snapshot!(lines(&history), @"unidentified commits in 000000000000..222222222222 (some could not be read): /a");
    }
}
