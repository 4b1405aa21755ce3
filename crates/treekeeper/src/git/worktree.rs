//! The user's working tree: stages new files in it, and commits it to a temporary repository.
//!
//! Git runs with the user's own configuration here, so the result is what their `git add` would give.

use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::clone::top_of_clone;
use super::text::escape;

/// Makes `git add` write one pack instead of a file for each object.
const INTO_ONE_PACK: [&str; 4] = ["-c", "core.bigFileThreshold=1", "-c", "core.compression=1"];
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
pub struct Snapshot(TempDir);

impl Snapshot {
    /// Commits everything below `top` that git does not ignore, on top of its HEAD if it has one.
    ///
    /// Nothing is written to `top` or its `.git`.
    ///
    /// # Errors
    /// Files that cannot be read, a failure of git.
    pub fn of(top: &Path) -> Result<Snapshot, WorktreeError> {
        let snapshot = Snapshot(tempfile::Builder::new().prefix("treekeeper-").tempdir()?);
        let (bare, index) = (snapshot.repository(), snapshot.0.path().join("index"));
        let is_clone = top_of_clone(top).is_some();
        let ask = |arguments: &[&str]| run(git(top).arg("rev-parse").args(arguments));
        let format = if is_clone {
            ask(&["--show-object-format"])?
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
        let mut parent = None;
        if is_clone {
            let place = |name| ask(&["--path-format=absolute", "--git-path", name]);
            fs::write(bare.join("objects/info/alternates"), place("objects")? + "\n")?;
            copy_index(Path::new(&place("index")?), &index)?;
            // The history of a shallow clone cannot be fetched.
            if ask(&["--is-shallow-repository"])? == "false" {
                parent = ask(&["--verify", "--quiet", "HEAD"]).ok();
            }
        }
        let staging = || {
            let mut git = git(top);
            git.env("GIT_INDEX_FILE", &index)
                .env("GIT_OBJECT_DIRECTORY", bare.join("objects"));
            if !is_clone {
                git.env("GIT_DIR", &bare).env("GIT_WORK_TREE", top);
            }
            git.args(["-c", "core.splitIndex=false"]);
            git
        };
        run(staging().args(INTO_ONE_PACK).args(["add", "--all"]))?;
        let tree = run(staging().arg("write-tree"))?;
        let mut commit = git(&bare);
        commit.env("GIT_DIR", &bare).args([
            "-c",
            "user.name=treekeeper",
            "-c",
            "user.email=treekeeper@localhost",
        ]);
        commit.args(["commit-tree", "--no-gpg-sign", "-m", "Working tree", &tree]);
        let commit = run(commit.args(parent.iter().flat_map(|parent| ["-p", parent])))?;
        run(git(&bare)
            .env("GIT_DIR", &bare)
            .args(["update-ref", "HEAD", &commit]))?;
        Ok(snapshot)
    }

    /// Returns the bare repository.
    pub fn repository(&self) -> PathBuf {
        self.0.path().join("worktree.git")
    }

    /// Returns a place for its mirror, which is removed with it.
    pub fn mirror(&self) -> PathBuf {
        self.0.path().join("mirror.git")
    }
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

/// Stages these files and directories of `directory`, even ignored ones, after `git init` if it is in no clone.
///
/// # Errors
/// A failure of git.
pub fn stage(directory: &Path, names: &[&str]) -> Result<(), WorktreeError> {
    if top_of_clone(&directory.canonicalize()?).is_none() {
        let configured = run(git(directory).args(["config", "init.defaultBranch"]));
        let branch = configured.unwrap_or_else(|_| "main".to_owned());
        run(git(directory).args(["init", "--quiet", "--initial-branch", &branch]))?;
    }
    // There may be more names than a command line takes.
    let mut list = tempfile::tempfile()?;
    list.write_all(names.join("\0").as_bytes())?;
    list.rewind()?;
    let mut add = git(directory);
    add.args(INTO_ONE_PACK).stdin(list);
    run(add.args([
        "--literal-pathspecs",
        "add",
        "--force",
        "--pathspec-from-file=-",
        "--pathspec-file-nul",
    ]))
    .map(drop)
}

/// Returns whether `url` is the remote `origin` of the clone at `top`.
pub fn has_remote(top: &Path, url: &str) -> bool {
    run(git(top).args(["config", "remote.origin.url"])).is_ok_and(|origin| origin == url)
}

fn git(directory: &Path) -> Command {
    let mut git = Command::new("git");
    git.current_dir(directory).stdin(Stdio::null());
    for name in LOCATIONS {
        git.env_remove(name);
    }
    git
}

/// Runs git and returns its output without the last newline.
fn run(git: &mut Command) -> Result<String, WorktreeError> {
    let output = git.output()?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        return Err(WorktreeError::Git(escape(
            &said.lines().collect::<Vec<_>>().join("; "),
        )));
    }
    Ok(String::from_utf8_lossy(&output.stdout)
        .trim_end_matches('\n')
        .to_owned())
}
