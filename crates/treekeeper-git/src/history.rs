//! The ancestry and metadata of commits.
//!
//! Facts only: the gates decide whether a rewind is allowed.

use std::collections::BTreeSet;
use std::time::SystemTime;

use treekeeper_model::Relation;
use treekeeper_model::Revision;

use super::error::GitError;
use super::mirror::Mirror;
use super::process::Input;
use super::text::utf8_lines;

/// The arguments that print one commit in the format that follows, regardless of git's configuration.
pub(super) const LOG_ONE: [&str; 7] = [
    "log",
    "-1",
    "--no-show-signature",
    "--no-color",
    "--no-decorate",
    "--no-patch",
    "--encoding=UTF-8",
];

/// A commit's metadata, unescaped: print it through [`super::escape`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitMetadata {
    pub commit: Revision,
    /// `NAME <ADDRESS>`.
    pub author: String,
    /// The first paragraph of the message, in one line.
    pub subject: String,
    /// The commit date, in seconds since 1970.
    pub seconds: i64,
    pub parents: Vec<Revision>,
    /// The signer, if the signature was checked and is valid.
    pub signer: Option<String>,
}

/// How far the branch was ahead of a commit at the last poll of the remote.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BranchLead {
    pub commits: usize,
    /// The newest commit of the branch.
    pub tip: Revision,
    /// When the remote was polled.
    pub asked: SystemTime,
}

impl Mirror {
    /// Remembers the tip of the configured branch.
    pub fn note_tip(&self, tip: &Revision) {
        self.place
            .note_tip(self.options.branch.as_deref().unwrap_or_default(), tip);
    }

    /// Returns the tip of the default branch if it is the one of the last poll, and otherwise fetches. It records no tip.
    ///
    /// # Errors
    /// See [`Mirror::fetch`].
    pub fn poll(&mut self) -> Result<Option<Revision>, GitError> {
        // A configured branch needs only the fetch; the remote's default branch takes a second connection.
        if self.options.branch.is_some() {
            return self.fetch().map(|()| None);
        }
        match self.remote_tip()? {
            Some(tip) if self.place.was_tip(&tip) => Ok(Some(tip)),
            _ => self.fetch().map(|()| None),
        }
    }

    /// Returns how far the configured branch is ahead of `deployed`, without contacting the remote; `None` if the
    /// remote was never polled, or the mirror lacks one of the commits.
    ///
    /// # Errors
    /// A git that can't be run.
    pub fn ahead(&self, deployed: &Revision) -> Result<Option<BranchLead>, GitError> {
        let branch = self.options.branch.as_deref().unwrap_or_default();
        // The last command may have named the default branch with an option.
        let by_name = || self.place.last_tip(&self.followed_branch()?);
        let Some((tip, asked)) = self.place.last_tip(branch).or_else(by_name) else {
            return Ok(None);
        };
        let count = self.count_between(deployed, &tip)?;
        Ok(count.map(|commits| BranchLead { commits, tip, asked }))
    }

    /// Returns a commit and up to `count` of its ancestors, each before its parents.
    ///
    /// # Errors
    /// A git that can't be run, a damaged mirror.
    pub fn ancestors(&mut self, tip: &Revision, count: usize) -> Result<Vec<Revision>, GitError> {
        let limit = format!("--max-count={count}");
        self.rev_list(&["--topo-order", &limit, tip.as_str(), "--"])
    }

    /// Returns the first parent of a commit; `None` for a root commit, or at the edge of a shallow clone.
    ///
    /// # Errors
    /// A git that can't be run, a damaged mirror.
    pub fn first_parent(&mut self, commit: &Revision) -> Result<Option<Revision>, GitError> {
        let arguments = [
            "--first-parent",
            "--skip=1",
            "--max-count=1",
            commit.as_str(),
            "--",
        ];
        Ok(self.rev_list(&arguments)?.pop())
    }

    /// Returns up to `count` commits that `newer` has and `older` lacks, each before its parents.
    ///
    /// # Errors
    /// A git that can't be run, a damaged mirror.
    pub fn between(
        &mut self,
        older: &Revision,
        newer: &Revision,
        count: usize,
    ) -> Result<Vec<Revision>, GitError> {
        let limit = format!("--max-count={count}");
        let range = format!("{older}..{newer}");
        self.rev_list(&["--topo-order", &limit, &range, "--"])
    }

    /// Returns the commits that `git rev-list` prints for these arguments.
    pub(super) fn rev_list(&mut self, arguments: &[&str]) -> Result<Vec<Revision>, GitError> {
        let arguments = [&["rev-list"][..], arguments].concat();
        let output = self.repairing(|mirror| mirror.git(&arguments, Input::Empty))?;
        let text = String::from_utf8_lossy(&output);
        Ok(text.lines().filter_map(Revision::parse).collect())
    }

    /// Returns the commits between two commits that touch a tree file, a repository file, or one of these other files
    /// or directories. They are oldest first, each with its parents.
    ///
    /// # Errors
    /// A git that can't be run, a commit that the mirror lacks.
    pub fn commits_touching(
        &self,
        older: &Revision,
        newer: &Revision,
        others: &BTreeSet<String>,
    ) -> Result<Vec<(Revision, Vec<Revision>)>, GitError> {
        let mut input = format!("{older}..{newer}\n--\n");
        for layer in &self.layers {
            let names = self.directory.iter().chain(layer);
            let directory: String = names.map(|name| glob_escaped(name) + "/").collect();
            for pattern in ["*.zk", "*.zkx", super::SETTINGS_FILE] {
                input += &format!(":(glob){directory}{pattern}\n");
            }
        }
        for path in others.iter().filter(|path| !path.contains('\n')) {
            input += &format!(":(literal){}\n", self.full_path(path));
        }

        // Unlike `--parents`, the format prints a commit's own parents, also those that touch no such file.
        let arguments = [
            "rev-list",
            "--topo-order",
            "--reverse",
            "--format=%H %P",
            "--stdin",
        ];
        let output = self.git(arguments, Input::Bytes(input.into_bytes()))?;
        let with_parents = |line: &str| {
            let mut ids = line.split(' ').map(Revision::parse);
            Some((ids.next()??, ids.flatten().collect()))
        };
        Ok(String::from_utf8_lossy(&output)
            .lines()
            .filter_map(with_parents)
            .collect())
    }

    /// Returns how many commits `newer` has that `older` lacks; `None` if the mirror lacks one of the two.
    ///
    /// # Errors
    /// A git that can't be run.
    pub fn count_between(&self, older: &Revision, newer: &Revision) -> Result<Option<usize>, GitError> {
        let range = format!("{older}..{newer}");
        let (finished, output) = self.run(
            Some(self.place.mirror()),
            ["rev-list", "--count", &range, "--"],
            Input::Empty,
        )?;
        if !finished.status.success() {
            return Ok(None);
        }
        Ok(String::from_utf8_lossy(&output).trim().parse().ok())
    }

    /// Returns whether a branch or a tag of the last fetch contains a commit.
    ///
    /// # Errors
    /// A git that can't be run.
    pub fn is_published(&self, commit: &Revision) -> Result<bool, GitError> {
        let arguments = [
            "for-each-ref",
            "--count=1",
            "--contains",
            commit.as_str(),
            "refs/heads",
            "refs/tags",
        ];
        let (finished, output) = self.run(Some(self.place.mirror()), arguments, Input::Empty)?;
        Ok(finished.status.success() && !output.is_empty())
    }

    /// Returns the repository's identity (the smallest id of the root commits that `revision` descends from)
    /// and how `revision` relates to `deployed`, if given; `root` is the identity that `deployed` has, if known.
    ///
    /// Git is asked for both concurrently, and for the list of the tree files, which [`Mirror::read`] then
    /// finds cached.
    pub fn survey(
        &mut self,
        revision: &Revision,
        deployed: Option<&Revision>,
        root: Option<&Revision>,
    ) -> Result<(Revision, Option<Relation>), GitError> {
        let needed: Vec<&Revision> = deployed.into_iter().chain([revision]).collect();
        self.place.note_needed(&needed);

        // A close descendant of the deployed commit has the same root, which saves a walk of the whole
        // history.
        if let Some(deployed) = deployed
            && let Some(root) = root
            && self.is_next(deployed, revision)
        {
            return Ok((root.clone(), Some(Relation::Forward)));
        }

        let (root, relation, entries) = self.repairing(|mirror| {
            std::thread::scope(|scope| {
                let entries = scope.spawn(|| mirror.tree_entries(revision));
                let relation =
                    deployed.map(|deployed| scope.spawn(|| mirror.relation_of(deployed, revision)));
                let root = mirror.root(revision);
                let relation = relation.map(joined).transpose();
                // Other errors are reported when the files are read.
                let entries = match joined(entries) {
                    Err(damage @ GitError::MirrorDamaged { .. }) => return Err(damage),
                    entries => entries.ok(),
                };
                Ok((root?, relation?, entries))
            })
        })?;

        self.entries = entries.map(|entries| (revision.clone(), entries));
        Ok((root, relation))
    }

    /// Returns whether a few commits with one parent each lead from `descendant` to `ancestor`: then they have the same
    /// root, and the whole history need not be walked.
    /// It also keeps the subject of `descendant`, and whether these commits add no file.
    fn is_next(&mut self, ancestor: &Revision, descendant: &Revision) -> bool {
        let range = format!("{ancestor}..{descendant}");
        let output = self.git(
            [
                "log",
                "--format=commit %H %P%n>%s",
                "--raw",
                // The user's configuration must not change the output.
                "--no-renames",
                "--no-relative",
                "--no-color",
                "--no-show-signature",
                "--ignore-submodules=none",
                "--encoding=UTF-8",
                "--max-count=64",
                &range,
                "--",
            ],
            Input::Empty,
        );
        let output = String::from_utf8_lossy(&output.unwrap_or_default()).into_owned();
        let subject = output.lines().find_map(|line| line.strip_prefix('>'));
        self.subject = subject.map(|subject| (descendant.clone(), subject.to_owned()));

        let last = output
            .lines()
            .filter_map(|line| line.strip_prefix("commit "))
            .try_fold(descendant.as_str(), |commit, line| {
                line.strip_prefix(commit)?.strip_prefix(' ')
            });
        let is_next = last == Some(ancestor.as_str());

        // The old mode of an added file is 0.
        if is_next && !output.lines().any(|line| line.starts_with(":000000 ")) {
            self.without_additions = Some((ancestor.clone(), descendant.clone()));
        }
        is_next
    }

    /// Returns whether [`Mirror::survey`] has seen that no file was added between two commits.
    pub fn is_known_to_add_nothing(&self, old: &Revision, new: &Revision) -> bool {
        self.without_additions
            .as_ref()
            .is_some_and(|(from, to)| from == old && to == new)
    }

    /// Returns the subject of a commit, if [`Mirror::survey`] has seen it; safe to print.
    pub fn known_subject(&self, commit: &Revision) -> Option<String> {
        let (known, subject) = self.subject.as_ref()?;
        (known == commit).then(|| super::escape(subject))
    }

    fn root(&self, revision: &Revision) -> Result<Revision, GitError> {
        let output = self.git(
            ["rev-list", "--max-parents=0", revision.as_str(), "--"],
            Input::Empty,
        )?;
        let root = utf8_lines(&output).filter_map(Revision::parse).min();
        root.ok_or_else(|| self.damaged(format!("commit {revision} has no root")))
    }

    /// Returns how `to`, a commit of the mirror, relates to `from`.
    pub fn relation(&mut self, from: &Revision, to: &Revision) -> Result<Relation, GitError> {
        self.repairing(|mirror| mirror.relation_of(from, to))
    }

    fn relation_of(&self, from: &Revision, to: &Revision) -> Result<Relation, GitError> {
        if from == to {
            return Ok(Relation::Same);
        }
        match self.is_ancestor(from, to)? {
            Ancestry::Behind => Ok(Relation::Forward),
            Ancestry::NotBehind => match self.is_ancestor(to, from)? {
                Ancestry::Behind => Ok(Relation::Backward),
                Ancestry::NotBehind => Ok(Relation::Diverged),
                Ancestry::Unclear(complaint) => Err(self.damaged(complaint)),
            },
            Ancestry::Unclear(complaint) => match self.commits(&[from.as_str(), to.as_str()])?.as_slice() {
                [None, Some(_)] => Ok(Relation::Unknown),
                [Some(_), Some(_)] => Err(self.damaged(complaint)),
                _ => Err(self.damaged(format!("commit {to} is missing"))),
            },
        }
    }

    /// Returns the metadata of these commits, skipping any that the mirror lacks. The signature is verified only for a
    /// single commit, since each verification takes a process.
    ///
    /// # Errors
    /// A git that can't be run, a damaged mirror.
    pub fn described(&self, commits: &[Revision]) -> Result<Vec<CommitMetadata>, GitError> {
        // The fields are the id, author, subject, signature status, signer, commit time and parents.
        let format = match commits.len() {
            1 => "--format=%H%x00%an <%ae>%x00%s%x00%G?%x00%GS%x00%ct%x00%P%x00",
            _ => "--format=%H%x00%an <%ae>%x00%s%x00%x00%x00%ct%x00%P%x00",
        };
        let arguments = LOG_ONE.into_iter().filter(|argument| *argument != "-1");
        let list = ["--no-walk=unsorted", "--ignore-missing", "--stdin", format];
        let ids: String = commits.iter().map(|commit| format!("{commit}\n")).collect();
        let output = self.git(arguments.chain(list), Input::Bytes(ids.into_bytes()))?;

        let fields: Vec<String> = output
            .split(|byte| *byte == 0)
            .map(|field| String::from_utf8_lossy(field).trim_start_matches('\n').to_owned())
            .collect();
        let described = fields.chunks_exact(7).filter_map(|fields| {
            Some(CommitMetadata {
                commit: Revision::parse(&fields[0])?,
                author: fields[1].clone(),
                subject: fields[2].clone(),
                seconds: fields[5].parse().unwrap_or_default(),
                parents: fields[6].split(' ').filter_map(Revision::parse).collect(),
                // Good, or good by a key whose owner is not certain.
                signer: ["G", "U"]
                    .contains(&fields[3].as_str())
                    .then(|| fields[4].clone()),
            })
        });
        Ok(described.collect())
    }

    fn is_ancestor(&self, ancestor: &Revision, descendant: &Revision) -> Result<Ancestry, GitError> {
        let arguments = [
            "merge-base",
            "--is-ancestor",
            ancestor.as_str(),
            descendant.as_str(),
        ];
        let (finished, _) = self.run(Some(self.place.mirror()), arguments, Input::Empty)?;
        Ok(match finished.status.code() {
            Some(0) => Ancestry::Behind,
            Some(1) => Ancestry::NotBehind,
            _ => Ancestry::Unclear(finished.complaint),
        })
    }
}

/// Git's answer about the ancestry of two commits.
enum Ancestry {
    Behind,
    NotBehind,
    /// Git failed with this message, most likely because one of the commits is missing.
    Unclear(String),
}

/// Escapes the characters that have a meaning in a glob of git.
fn glob_escaped(name: &str) -> String {
    let escaped = |character| match character {
        '*' | '?' | '[' | '\\' => format!("\\{character}"),
        _ => String::from(character),
    };
    name.chars().map(escaped).collect()
}

fn joined<T>(thread: std::thread::ScopedJoinHandle<'_, T>) -> T {
    let panicked = |panic| std::panic::resume_unwind(panic);
    thread.join().unwrap_or_else(panicked)
}
