//! The user's working tree: stages new files in it, and commits it to a temporary repository.
//!
//! Git runs with the user's own configuration here, so a snapshot holds the same content as their `git add` would
//! stage.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::clone::top_of_clone;
use super::text::escape;

/// Variables that point git at another repository, as they are set in a hook.
const LOCATIONS: [&str; 4] = [
    "GIT_DIR",
    "GIT_WORK_TREE",
    "GIT_INDEX_FILE",
    "GIT_OBJECT_DIRECTORY",
];

/// Why git could not work on a directory.
#[derive(Debug, thiserror::Error)]
pub enum WorktreeError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("git failed: {0}")]
    Git(String),
}

/// A working tree as the only branch of a temporary repository, which is removed when this is dropped.
#[derive(Debug)]
pub struct Snapshot {
    directory: TempDir,
    /// Whether the clone is shallow or partial, so that the commit has no parent.
    pub lacks_history: bool,
    /// The files outside the sparse checkout of a partial clone, which may lack their data.
    pub omitted: Vec<PathBuf>,
    /// Whether a mirror can borrow every object that the commit reaches.
    is_complete: bool,
}

impl Snapshot {
    /// Commits everything below `top` that git does not ignore, on top of its HEAD if it has one.
    ///
    /// Nothing is written to `top` or its `.git`.
    ///
    /// # Errors
    /// Files that cannot be read, a failure of git.
    pub fn of(top: &Path) -> Result<Snapshot, WorktreeError> {
        let is_clone = top_of_clone(top).is_some();
        let mut snapshot = Snapshot::empty(top, is_clone)?;
        let bare = snapshot.repository();
        let index = snapshot.directory.path().join("index");
        let rev_parse = |arguments: &[&str]| run(git(top).arg("rev-parse").args(arguments));

        // Copy the clone's index, so that only changed files are stored.
        let mut parent = None;
        let mut is_partial = false;
        if is_clone {
            copy_index(Path::new(&place_of(top, "index")?), &index)?;
            // The history of a shallow or partial clone cannot be fetched.
            is_partial = is_partial_clone(top);
            snapshot.lacks_history = is_partial || is_shallow(top);
            if !snapshot.lacks_history {
                parent = rev_parse(&["--verify", "--quiet", "HEAD"]).ok();
            }
        }

        // Stage the files with the temporary repository's index and object directory.
        let staging = || {
            let mut git = git(top);
            git.env("GIT_INDEX_FILE", &index)
                .env("GIT_OBJECT_DIRECTORY", bare.join("objects"));
            if !is_clone {
                git.env("GIT_DIR", &bare).env("GIT_WORK_TREE", top);
            }
            git.args(["-c", "core.splitIndex=false", "-c", "index.sparse=false"]);
            git
        };
        run(staging().args(["add", "--all"]))?;
        if is_partial {
            snapshot.omitted = omit_skipped(staging)?;
        }
        let tree = run(staging().arg("write-tree"))?;

        snapshot.commit(&tree, parent.as_deref())?;
        snapshot.is_complete = parent.is_some();
        Ok(snapshot)
    }

    /// Returns a temporary repository without a commit. If `borrows`, it has the objects of the repository at `top`.
    ///
    /// # Errors
    /// A failure of git.
    pub fn empty(top: &Path, borrows: bool) -> Result<Snapshot, WorktreeError> {
        let snapshot = Snapshot {
            directory: tempfile::Builder::new().prefix("treekeeper-").tempdir()?,
            lacks_history: false,
            omitted: Vec::new(),
            is_complete: false,
        };
        let bare = snapshot.repository();
        let format = if borrows {
            run(git(top).args(["rev-parse", "--show-object-format"]))?
        } else {
            "sha1".to_owned()
        };
        run(git(top)
            .args([
                "init",
                "--quiet",
                "--bare",
                "--initial-branch=worktree",
                "--object-format",
                &format,
            ])
            .arg(&bare))?;
        if borrows {
            fs::write(
                bare.join("objects/info/alternates"),
                place_of(top, "objects")? + "\n",
            )?;
        }
        Ok(snapshot)
    }

    /// Replaces the history by two commits with the trees of `base` and `head`, and returns their ids. A mirror of
    /// them needs no other commit of the clone.
    ///
    /// # Errors
    /// A failure of git.
    pub fn stack(&mut self, base: &str, head: &str) -> Result<[String; 2], WorktreeError> {
        let [base, head] =
            [base, head].map(|commit| run(self.git().arg("rev-parse").arg(format!("{commit}^{{tree}}"))));
        let lower = self.commit(&base?, None)?;
        let upper = self.commit(&head?, Some(&lower))?;
        self.lacks_history = false;
        self.is_complete = true;
        Ok([lower, upper])
    }

    /// Commits a tree as the tip of the branch, and returns its id.
    fn commit(&self, tree: &str, parent: Option<&str>) -> Result<String, WorktreeError> {
        let commit = run(self
            .git()
            .args([
                "-c",
                "user.name=treekeeper",
                "-c",
                "user.email=treekeeper@localhost",
            ])
            .args(["commit-tree", "--no-gpg-sign", "-m", "Working tree", tree])
            .args(parent.iter().flat_map(|parent| ["-p", parent])))?;
        run(self.git().args(["update-ref", "HEAD", &commit]))?;
        Ok(commit)
    }

    fn git(&self) -> Command {
        let bare = self.repository();
        let mut git = git(&bare);
        git.env("GIT_DIR", &bare);
        git
    }

    /// Returns the committed bytes of a file, whose name is relative to the repository's root.
    pub(super) fn file(&self, name: &Path) -> Result<Vec<u8>, WorktreeError> {
        let mut object = OsString::from("HEAD:");
        object.push(name);
        output(self.git().args(["cat-file", "blob"]).arg(object))
    }

    /// Returns the bare repository.
    pub fn repository(&self) -> PathBuf {
        self.directory.path().join("worktree.git")
    }

    /// Returns the objects that the snapshot's mirror borrows, so that it need not copy them.
    pub fn lent_objects(&self) -> Option<PathBuf> {
        self.is_complete.then(|| self.repository().join("objects"))
    }

    /// Returns a path for the snapshot's mirror, which is removed with the snapshot.
    pub fn mirror(&self) -> PathBuf {
        self.directory.path().join("mirror.git")
    }
}

/// The files below a directory, relative to it, as git sees them.
#[derive(Default)]
pub(super) struct WorktreeFiles {
    /// The files that git tracks or would add; a tracked one may have been deleted.
    pub added: Vec<PathBuf>,
    /// The files and directories that git ignores.
    pub ignored: Vec<PathBuf>,
    /// The files that have a filter.
    pub filtered: Vec<PathBuf>,
}

/// Lists the files below `directory`, which need not be in a clone.
pub(super) fn list_worktree(directory: &Path) -> Result<WorktreeFiles, WorktreeError> {
    // Git needs a repository to apply ignore rules and attributes, so an empty one stands in for a clone.
    let bare = top_of_clone(directory)
        .is_none()
        .then(tempfile::tempdir)
        .transpose()?;
    if let Some(bare) = &bare {
        run(git(bare.path()).args(["init", "--quiet", "--bare", "--template="]))?;
    }
    let run_git = |arguments: &str, input: &[u8]| {
        let mut git = git(directory);
        if let Some(bare) = &bare {
            git.env("GIT_DIR", bare.path()).env("GIT_WORK_TREE", directory);
        }
        output(git.args(arguments.split(' ')).stdin(as_file(input)?))
    };

    let ignored = run_git(
        "ls-files -z --exclude-standard --others --ignored --directory",
        b"",
    )?;
    let files = run_git("ls-files -z --exclude-standard --others --cached", b"")?;
    let attributes = run_git("check-attr -z --stdin filter", &files)?;

    // `check-attr` prints three fields for each file: its name, the attribute and the value.
    let attributes: Vec<&[u8]> = attributes.split(|byte| *byte == 0).collect();
    let filtered = attributes.as_chunks().0.iter();
    let filtered = filtered.filter(|[_, _, value]| !matches!(*value, b"unspecified" | b"unset"));
    let path = |name: &[u8]| PathBuf::from(OsStr::from_bytes(name));
    let ignored = ignored.split(|byte| *byte == 0).filter(|name| !name.is_empty());
    Ok(WorktreeFiles {
        added: files
            .split(|byte| *byte == 0)
            .filter(|name| !name.is_empty())
            .map(path)
            .collect(),
        ignored: ignored.map(path).collect(),
        filtered: filtered.map(|[name, ..]| path(name)).collect(),
    })
}

/// Removes the files that are not checked out from an index, and returns them.
fn omit_skipped(git: impl Fn() -> Command) -> Result<Vec<PathBuf>, WorktreeError> {
    let listed = output(git().args(["ls-files", "-z", "-t"]))?;
    let skipped: Vec<&[u8]> = listed
        .split(|byte| *byte == 0)
        .filter_map(|line| line.strip_prefix(b"S "))
        .collect();
    run(git()
        .args(["update-index", "--force-remove", "-z", "--stdin"])
        .stdin(as_file(&skipped.join(&0))?))?;
    Ok(skipped
        .into_iter()
        .map(|name| OsStr::from_bytes(name).into())
        .collect())
}

/// Copies an index with its modification time, by which git decides which files it must read again.
fn copy_index(from: &Path, to: &Path) -> io::Result<()> {
    let Ok(metadata) = fs::metadata(from) else {
        return Ok(());
    };
    fs::copy(from, to)?;
    File::options()
        .write(true)
        .open(to)?
        .set_modified(metadata.modified()?)
}

/// Returns bytes as a file, for the standard input of git.
pub(super) fn as_file(bytes: &[u8]) -> io::Result<File> {
    let mut file = tempfile::tempfile()?;
    file.write_all(bytes)?;
    file.rewind()?;
    Ok(file)
}

/// Returns whether the attributes of a file in `directory` keep git from converting its line endings.
pub fn keeps_line_endings(directory: &Path, file: &str) -> bool {
    run(git(directory).args(["check-attr", "text", "--", file]))
        .is_ok_and(|line| line.ends_with(": text: unset"))
}

/// Returns the absolute path of a file in a repository's git directory.
pub(super) fn place_of(top: &Path, name: &str) -> Result<String, WorktreeError> {
    run(git(top).args(["rev-parse", "--path-format=absolute", "--git-path", name]))
}

/// Returns whether a clone lacks the older commits.
pub fn is_shallow(top: &Path) -> bool {
    run(git(top).args(["rev-parse", "--is-shallow-repository"])).is_ok_and(|answer| answer == "true")
}

/// Returns whether a clone fetches objects only when it needs them.
pub(super) fn is_partial_clone(top: &Path) -> bool {
    let promisors = r"^(remote\..*\.promisor|extensions\.partialclone)$";
    run(git(top).args(["config", "--get-regexp", promisors])).is_ok()
}

pub(super) fn git(directory: &Path) -> Command {
    let mut git = Command::new("git");
    git.current_dir(directory).stdin(Stdio::null());
    for name in LOCATIONS {
        git.env_remove(name);
    }
    git
}

/// Runs git and returns its output without the last newline.
pub(super) fn run(git: &mut Command) -> Result<String, WorktreeError> {
    Ok(String::from_utf8_lossy(&output(git)?)
        .trim_end_matches('\n')
        .to_owned())
}

fn output(git: &mut Command) -> Result<Vec<u8>, WorktreeError> {
    let output = git.output()?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let lines: Vec<&str> = stderr
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty())
            .collect();
        return Err(WorktreeError::Git(escape(&lines.join("; ").replace(":; ", ": "))));
    }
    Ok(output.stdout)
}
