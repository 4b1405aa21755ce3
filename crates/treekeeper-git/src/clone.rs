//! Queries about a user's clone: its root, and the files that git ignores there.
//!
//! A sync never reads a clone.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

/// Returns the top of the work tree that an absolute directory is in.
pub fn top_of_clone(directory: &Path) -> Option<&Path> {
    directory.ancestors().find(|above| above.join(".git").exists())
}

/// Returns whether the clone at `top` has this commit.
pub fn has_commit(top: &Path, commit: &str) -> bool {
    let mut git = Command::new("git");
    git.current_dir(top).args(["cat-file", "-e", commit]);
    git.output().is_ok_and(|output| output.status.success())
}

/// Returns the files among these, relative to `top`, that `git add` would ignore; none if git gives no answer.
pub fn ignored<'a>(top: &Path, files: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
    // The leading `./` keeps a name that begins with a colon from being read as a pathspec.
    let input: String = files.map(|file| format!("./{file}\0")).collect();
    let mut git = Command::new("git");
    git.current_dir(top).args(["check-ignore", "--stdin", "-z"]);
    let git = git
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null());

    let output = git.spawn().and_then(|mut child| {
        let stdin = child.stdin.take();
        std::thread::scope(|scope| {
            // Git answers while it reads, and would block on a full pipe.
            scope.spawn(|| stdin.map(|mut stdin| stdin.write_all(input.as_bytes())));
            child.wait_with_output()
        })
    });

    let printed = output.map(|output| output.stdout).unwrap_or_default();
    let printed = String::from_utf8_lossy(&printed);
    printed
        .split('\0')
        .filter_map(|file| file.strip_prefix("./"))
        .map(str::to_owned)
        .collect()
}
