//! The commit that last changed a line.
//!
//! Like `history`, this module only reports facts; git's output is untrusted text.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use treekeeper_model::{Relation, Revision, file_path};

use super::error::GitError;
use super::history::LOG_ONE;
use super::mirror::Mirror;
use super::process::Input;

/// The commit that last changed a line, as its author wrote it: print it through [`super::escape`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlamedCommit {
    pub commit: Revision,
    /// `NAME <ADDRESS>`.
    pub author: String,
    /// The author date, in seconds since 1970.
    pub seconds: i64,
    /// The first line of the message.
    pub subject: String,
    /// The line's number in the file of that commit.
    pub line: usize,
    /// The parent that the commit has changed, if there is one.
    pub parent: Option<Revision>,
}

impl Mirror {
    /// Returns the commits that last changed these lines (counted from 1) of a file in the directory of the tree
    /// files, by line.
    pub fn blame(
        &mut self,
        revision: &Revision,
        file: &str,
        lines: &BTreeSet<usize>,
    ) -> Result<BTreeMap<usize, BlamedCommit>, GitError> {
        let path = self.full_path(file);
        let ranges = Vec::from_iter(lines.iter().map(|line| format!("-L{line},{line}")));
        self.repairing(|mirror| {
            // A file that the user's configuration names in `blame.ignoreRevsFile` may not exist in this repository.
            let mut arguments = vec!["blame", "--line-porcelain", "--ignore-revs-file="];
            arguments.extend(ranges.iter().map(String::as_str));
            arguments.extend([revision.as_str(), "--", &path]);
            let output = mirror.git(arguments, Input::Empty)?;

            let text = String::from_utf8_lossy(&output);
            let mut output = text.lines();
            let blamed = lines.iter().map(|line| Some((*line, parse(&mut output)?)));
            let blamed: Option<BTreeMap<_, _>> = blamed.collect();
            blamed.ok_or_else(|| mirror.damaged(format!("cannot blame the lines of a file in {revision}")))
        })
    }

    /// Returns the commit that last changed a file or directory below the directory of the tree files; its line is 1.
    pub fn last_change(&mut self, revision: &Revision, file: &str) -> Result<BlamedCommit, GitError> {
        let path = self.full_path(file);
        self.last_logged(revision, &["--", &path])
    }

    /// Returns the commit that last changed these lines of a file, or removed a line between them; its line is 1.
    pub fn last_change_within(
        &mut self,
        revision: &Revision,
        file: &str,
        lines: &RangeInclusive<usize>,
    ) -> Result<BlamedCommit, GitError> {
        let range = format!("-L{},{}:{}", lines.start(), lines.end(), self.full_path(file));
        self.last_logged(revision, &[&range, "--"])
    }

    /// Returns the newest commit that `git log` selects with these arguments.
    fn last_logged(&mut self, revision: &Revision, selection: &[&str]) -> Result<BlamedCommit, GitError> {
        let format = "--format=%H%x00%an <%ae>%x00%at%x00%s%x00%P%x00";
        self.repairing(|mirror| {
            let log = ["--literal-pathspecs"].into_iter().chain(LOG_ONE);
            let arguments = log
                .chain([format, revision.as_str()])
                .chain(selection.iter().copied());
            let output = mirror.git(arguments, Input::Empty)?;
            let mut fields = output.split(|byte| *byte == 0).map(String::from_utf8_lossy);
            let mut field = || fields.next().map(|field| field.into_owned());
            let mut changed = || {
                Some(BlamedCommit {
                    commit: Revision::parse(&field()?)?,
                    author: field()?,
                    seconds: field()?.parse().ok()?,
                    subject: field()?,
                    line: 1,
                    parent: first_id(&field()?),
                })
            };
            changed().ok_or_else(|| {
                mirror.damaged(format!(
                    "cannot find the commit that last changed a file in {revision}"
                ))
            })
        })
    }

    /// Returns the path of a file in the directory of the tree files, relative to the repository's root.
    pub(super) fn full_path(&self, file: &str) -> String {
        file_path::below(&self.directory(), file)
    }

    /// Returns those of these commits that are `ancestor` or descend from it; not those that the mirror lacks.
    pub fn descendants(
        &mut self,
        ancestor: &Revision,
        commits: &[Revision],
    ) -> Result<BTreeSet<Revision>, GitError> {
        let excluded = format!("^{ancestor}");
        let mut arguments = vec!["--ancestry-path", "--ignore-missing", &excluded];
        arguments.extend(commits.iter().map(Revision::as_str));
        let mut between = BTreeSet::from_iter(self.rev_list(&arguments)?);
        between.insert(ancestor.clone());
        let found = commits.iter().filter(|commit| between.contains(*commit));
        Ok(found.cloned().collect())
    }

    /// Returns whether `ancestor` is `descendant` or an ancestor of it; false if the mirror lacks one of
    /// them.
    pub fn is_behind(&mut self, ancestor: &Revision, descendant: &Revision) -> Result<bool, GitError> {
        Ok(matches!(
            self.relation(descendant, ancestor)?,
            Relation::Same | Relation::Backward
        ))
    }
}

/// Parses the output of `git blame --line-porcelain` for the next line.
fn parse<'a>(lines: &mut impl Iterator<Item = &'a str>) -> Option<BlamedCommit> {
    let mut head = lines.next()?.split(' ');
    let commit = Revision::parse(head.next()?)?;
    let line = head.next()?.parse().ok()?;
    let headers: Vec<(&str, &str)> = lines
        .take_while(|line| !line.starts_with('\t'))
        .map(|line| line.split_once(' ').unwrap_or((line, "")))
        .collect();
    let field = |wanted: &str| {
        headers
            .iter()
            .find(|(name, _)| *name == wanted)
            .map(|(_, value)| *value)
    };
    Some(BlamedCommit {
        commit,
        author: format!("{} {}", field("author")?, field("author-mail")?),
        seconds: field("author-time")?.parse().ok()?,
        subject: field("summary")?.to_owned(),
        line,
        parent: field("previous").and_then(first_id),
    })
}

fn first_id(words: &str) -> Option<Revision> {
    Revision::parse(words.split(' ').next()?)
}
