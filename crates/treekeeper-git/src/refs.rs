//! The branches and tags of the last fetch, kept in memory, and the grammar of their names.
//!
//! The refs on disk may be those of another repository or another process's fetch; names are resolved only
//! from here.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use super::error::{GitError, HeadKind};
use super::text::{escape, escape_bytes, utf8_lines};

const BRANCHES: &str = "refs/heads/";
const TAGS: &str = "refs/tags/";
/// The mirror's copy of the remote's HEAD.
pub(super) const REMOTE_HEAD: &str = "refs/treekeeper/head";

/// The remote's HEAD.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Head {
    /// HEAD names this branch, which need not exist.
    Branch(String),
    /// HEAD names a commit.
    Detached,
    /// HEAD names nothing that exists.
    Unborn,
}

/// The ref or object id that a revision name refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// The object that a branch or tag names.
    Ref(String),
    /// The digits of an object id, all or the first few.
    Digits(String),
}

/// The branches and tags of one fetch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Refs(BTreeMap<String, String>);

impl Refs {
    /// Reads the refs of a mirror, which always stores them as files (gitrepository-layout(5)).
    pub(crate) fn read(mirror: &Path) -> io::Result<Refs> {
        let mut refs = match fs::read(mirror.join("packed-refs")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Refs::default(),
            packed => Refs::parse(&packed?),
        };

        // A loose ref replaces a packed one.
        let mut directories = vec!["refs".to_owned()];
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(mirror.join(&directory))? {
                let entry = entry?;
                let Ok(name) = entry.file_name().into_string() else {
                    continue;
                };
                let name = format!("{directory}/{name}");
                if entry.file_type()?.is_dir() {
                    directories.push(name);
                } else if !name.ends_with(".lock") {
                    refs.0
                        .insert(name, fs::read_to_string(entry.path())?.trim_end().to_owned());
                }
            }
        }
        refs.0.retain(|name, id| {
            is_digits(id) && (name.starts_with(BRANCHES) || name.starts_with(TAGS) || name == REMOTE_HEAD)
        });
        Ok(refs)
    }

    /// Parses lines of an id and a name, skipping names that are not UTF-8.
    pub(crate) fn parse(output: &[u8]) -> Refs {
        let pairs = utf8_lines(output).filter_map(|line| line.split_once(' '));
        Refs(pairs.map(|(id, name)| (name.to_owned(), id.to_owned())).collect())
    }

    /// Returns the object that a branch names.
    pub(crate) fn branch(&self, branch: &str) -> Option<&str> {
        self.0.get(&format!("{BRANCHES}{branch}")).map(String::as_str)
    }

    /// Returns the names of the branches, sorted and escaped.
    pub(crate) fn branches(&self) -> Vec<String> {
        self.0
            .keys()
            .filter_map(|name| name.strip_prefix(BRANCHES))
            .map(escape)
            .collect()
    }

    /// Returns the branch to use when none is configured.
    pub(crate) fn default_branch<'a>(&self, head: &'a Head, url: &str) -> Result<&'a str, GitError> {
        let available = self.branches();
        if available.is_empty() && *head != Head::Detached {
            return Err(GitError::RepositoryEmpty { url: url.to_owned() });
        }
        let kind = match head {
            Head::Branch(branch) if self.branch(branch).is_some() => return Ok(branch),
            Head::Branch(_) | Head::Unborn => HeadKind::Unborn,
            Head::Detached => HeadKind::Detached,
        };
        Err(GitError::NoDefaultBranch {
            url: url.to_owned(),
            kind,
            available,
        })
    }

    /// Returns the target of `revision`, a checked name.
    ///
    /// As in git, full ids come first; then branches and tags, which must not conflict; then abbreviated ids.
    pub(crate) fn target(&self, revision: &str) -> Result<Target, GitError> {
        if is_digits(revision) && matches!(revision.len(), 40 | 64) {
            return Ok(Target::Digits(revision.to_owned()));
        }
        let exact = self
            .0
            .get(if revision == "HEAD" { REMOTE_HEAD } else { revision });
        let branch = self.branch(revision);
        let tag = self.0.get(&format!("{TAGS}{revision}"));
        match (exact, branch, tag) {
            (Some(id), ..) => Ok(Target::Ref(id.clone())),
            (None, Some(branch), Some(tag)) if branch != tag => Err(GitError::RevisionAmbiguous {
                revision: revision.to_owned(),
                detail: "a branch and a tag have this name".to_owned(),
            }),
            (None, Some(id), _) => Ok(Target::Ref(id.to_owned())),
            (None, None, Some(id)) => Ok(Target::Ref(id.clone())),
            (None, None, None) if is_digits(revision) => Ok(Target::Digits(revision.to_owned())),
            (None, None, None) => Err(GitError::RevisionMissing {
                revision: revision.to_owned(),
            }),
        }
    }
}

/// The result of `ls-remote --symref`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Remote {
    pub head: Head,
    /// The requested refs, including HEAD, and the objects that they name.
    ids: BTreeMap<String, String>,
}

impl Remote {
    /// Parses git's output, skipping invalid lines.
    pub(crate) fn parse(output: &[u8]) -> Remote {
        let mut named = None;
        let mut ids = BTreeMap::new();
        for (value, name) in utf8_lines(output).filter_map(|line| line.split_once('\t')) {
            match value.strip_prefix("ref: ") {
                Some(target) if name == "HEAD" => named = Some(target),
                Some(_) => {}
                None => drop(ids.insert(name.to_owned(), value.to_owned())),
            }
        }
        let head = match named.map(|target| target.strip_prefix(BRANCHES)) {
            Some(Some(branch)) => Head::Branch(branch.to_owned()),
            Some(None) => Head::Detached,
            None if ids.contains_key("HEAD") => Head::Detached,
            None => Head::Unborn,
        };
        Remote { head, ids }
    }

    /// Returns the object that a ref names, if it was requested and exists.
    pub(crate) fn id(&self, name: &str) -> Option<&str> {
        self.ids.get(name).map(String::as_str)
    }

    /// Lets HEAD name `branch` in place of the one that is checked out, if it exists and HEAD is not detached.
    pub(crate) fn prefer(&mut self, branch: &str) {
        if self.head != Head::Detached
            && let Some(id) = self.ids.get(&full_branch(branch)).cloned()
        {
            self.head = Head::Branch(branch.to_owned());
            self.ids.insert("HEAD".to_owned(), id);
        }
    }

    /// Returns the branches of the remote's own remotes, with their objects.
    pub(crate) fn tracked(&self) -> BTreeMap<&str, &str> {
        let tracked = self.ids.iter().filter_map(|(name, id)| {
            let (_, branch) = name.strip_prefix("refs/remotes/")?.split_once('/')?;
            Some((branch, id.as_str()))
        });
        tracked.collect()
    }

    /// Returns the length of the remote's object ids, if it has any.
    pub(crate) fn id_length(&self) -> Option<usize> {
        self.ids.values().next().map(String::len)
    }
}

/// Returns a branch's full name.
pub(crate) fn full_branch(branch: &str) -> String {
    format!("{BRANCHES}{branch}")
}

/// Returns a branch's name without `refs/heads/`, or refuses it.
pub(crate) fn checked_branch(name: &str) -> Result<String, GitError> {
    checked_revision(name.strip_prefix(BRANCHES).unwrap_or(name))
}

/// Returns the name of a branch, tag or commit unchanged, or refuses it: never an option, never an
/// expression.
pub(crate) fn checked_revision(name: &str) -> Result<String, GitError> {
    let is_hostile = |character: char| character.is_control() || " ~^:?*[\\".contains(character);
    let is_component = |part: &str| !part.is_empty() && !part.starts_with('.') && !part.ends_with(".lock");
    let is_name = !name.starts_with('-')
        && !name.ends_with('.')
        && name != "@"
        && !name.contains("..")
        && !name.contains("@{")
        && !name.contains(is_hostile)
        && name.len() <= 1024
        && name.split('/').all(is_component);
    if is_name {
        Ok(name.to_owned())
    } else {
        Err(GitError::NameRefused {
            name: escape_bytes(name.as_bytes()),
        })
    }
}

fn is_digits(text: &str) -> bool {
    text.len() >= 4 && text.len() <= 64 && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_ref_names_and_revision_expressions_are_rejected() {
        for name in ["main", "a/b.c", "v1.0", "0defaced", "refs/tags/v1", "größe"] {
            assert!(checked_revision(name).is_ok(), "{name}");
        }
        for name in [
            "",
            "-x",
            "--upload-pack=x",
            "a..b",
            "a b",
            "main~1",
            "main^{tree}",
            "a:b",
            "@",
            "@{-1}",
            "a@{1}",
            "/a",
            "a/",
            "a//b",
            ".a",
            "a/.b",
            "a.lock",
            "a.",
            "a\nb",
            "*",
            "a[b",
            "a\\b",
        ] {
            assert!(checked_revision(name).is_err(), "{name}");
        }
        assert_eq!(checked_branch("refs/heads/main").unwrap(), "main");
    }

    #[test]
    fn same_named_branch_and_tag_are_ambiguous_only_if_targets_differ() {
        let refs = Refs::parse(b"11 refs/heads/a\n22 refs/tags/a\n33 refs/heads/beef\n33 refs/tags/beef\n");
        let target = |name: &str| refs.target(name).map_err(|error| error.to_string());
        assert_eq!(
            target("a"),
            Err("a is ambiguous: a branch and a tag have this name".to_owned())
        );
        assert_eq!(target("refs/tags/a"), Ok(Target::Ref("22".to_owned())));
        assert_eq!(target("beef"), Ok(Target::Ref("33".to_owned())));
        assert_eq!(target("beefed"), Ok(Target::Digits("beefed".to_owned())));
        assert_eq!(
            target("b"),
            Err("b is not a branch, tag or commit of the repository".to_owned())
        );
    }

    #[test]
    fn remote_head_is_parsed_from_ls_remote_output() {
        let id = "1".repeat(40);
        let read = |text: &str| {
            let remote = Remote::parse(text.replace("ID", &id).as_bytes());
            let length = remote.id_length();
            (remote.head, length)
        };
        assert_eq!(
            read("ref: refs/heads/a/b\tHEAD\nID\tHEAD\nID\trefs/heads/HEAD\n"),
            (Head::Branch("a/b".to_owned()), Some(40))
        );
        assert_eq!(
            read("ID\tHEAD\nref: refs/heads/x\trefs/remotes/o/HEAD\n"),
            (Head::Detached, Some(40))
        );
        assert_eq!(read("ID\trefs/heads/HEAD\n"), (Head::Unborn, Some(40)));
        assert_eq!(read(""), (Head::Unborn, None));
    }

    #[test]
    fn loose_ref_overrides_a_packed_ref() {
        let mirror = tempfile::tempdir().unwrap();
        fs::create_dir_all(mirror.path().join("refs/heads/a")).unwrap();
        for (name, text) in [
            (
                "packed-refs",
                "# pack-refs with: peeled\n1111 refs/heads/a/b\n2222 refs/heads/c\n^5555\n",
            ),
            ("refs/heads/a/b", "3333\n"),
            ("refs/heads/c.lock", "4444\n"),
        ] {
            fs::write(mirror.path().join(name), text).unwrap();
        }
        let refs = Refs::read(mirror.path()).unwrap();
        assert_eq!(refs.branches(), ["a/b", "c"]);
        assert_eq!(refs.branch("a/b"), Some("3333"));
    }
}
