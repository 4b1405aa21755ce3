//! Detection of git artifacts in a tree file (filter output and conflict markers), so that each gives one error and not
//! one per line.

use std::ops::Range;

use treekeeper_model::code::Code;

/// A pointer file is shorter than this (the specification of Git LFS).
const POINTER_BYTES_MAX: usize = 1_024;

/// The minimum number of identical characters in a conflict marker; the attribute `conflict-marker-size` may set more.
const MARKER_LENGTH_MIN: usize = 7;

/// The output of a git filter, which a commit holds in place of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GitFilterOutput {
    pub code: Code,
    /// A description of the output, as a noun phrase.
    pub what: &'static str,
    pub help: &'static str,
}

impl GitFilterOutput {
    /// Recognizes the files of Git LFS and git-crypt.
    pub fn of(file: &[u8]) -> Option<GitFilterOutput> {
        if file.starts_with(b"\0GITCRYPT\0") {
            return Some(GitFilterOutput {
                code: Code::GIT_CRYPT,
                what: "git-crypt's ciphertext",
                help: "remove the file's pattern from .gitattributes, and encrypt the file with sops or age \
                       under an [[encrypted]] rule",
            });
        }
        is_lfs_pointer(file).then_some(GitFilterOutput {
            code: Code::LFS_POINTER,
            what: "a Git LFS pointer",
            help: "commit the file itself: remove its pattern from .gitattributes, and add the file again",
        })
    }
}

fn is_lfs_pointer(file: &[u8]) -> bool {
    let has_line = |start: &[u8]| {
        file.split(|byte| *byte == b'\n')
            .any(|line| line.starts_with(start))
    };
    file.len() < POINTER_BYTES_MAX
        && file.starts_with(b"version http")
        && has_line(b"oid ")
        && has_line(b"size ")
}

/// Returns whether an unindented line is one of git's conflict markers.
pub fn is_conflict_marker(line: &str) -> bool {
    let Some(sign @ (b'<' | b'|' | b'=' | b'>')) = line.bytes().next() else {
        return false;
    };
    let length = line.bytes().take_while(|byte| *byte == sign).count();
    length >= MARKER_LENGTH_MIN && matches!(line.as_bytes().get(length), None | Some(b' '))
}

/// Returns the line of the first marker, if a text has both sides of an unresolved conflict.
///
/// A single marker may be intentional: a row of equal signs underlines a heading.
pub fn unresolved_conflict(text: &[u8]) -> Option<Range<usize>> {
    const FIRST: &[u8] = b"\n<<<<<<<";
    let begin = if text.starts_with(&FIRST[1..]) {
        0
    } else {
        memchr::memmem::find(text, FIRST)? + 1
    };
    let rest = String::from_utf8_lossy(&text[begin..]);
    let mut marks = rest.lines().filter(|line| is_conflict_marker(line));
    let first = marks.next()?;
    let is_whole = marks.any(|line| line.starts_with('=')) && marks.any(|line| line.starts_with('>'));
    is_whole.then_some(begin..begin + first.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lfs_pointers_of_every_version_are_recognized() {
        for version in [
            "https://git-lfs.github.com/spec/v1",
            "https://hawser.github.com/spec/v1",
        ] {
            for end in ["\n", "\r\n"] {
                let lines = [
                    &format!("version {version}"),
                    "ext-0-foo sha256:1",
                    "oid sha256:4d7a",
                    "size 12",
                ];
                assert!(is_lfs_pointer(lines.join(end).as_bytes()));
            }
        }
        assert!(!is_lfs_pointer(b"/version\n  oid = 1\n"));
        assert!(!is_lfs_pointer(b"version https://example.com\n"));
    }

    #[test]
    fn conflict_markers_are_recognized_only_alone_or_before_a_space() {
        for line in [
            "<<<<<<< HEAD",
            "||||||| 1a2b3c4",
            "=======",
            ">>>>>>> topic/x",
            "<<<<<<<<<<<< ours",
        ] {
            assert!(is_conflict_marker(line), "{line}");
        }
        for line in ["", "<<<<<< HEAD", "=======x", "/a", "<======", "-------"] {
            assert!(!is_conflict_marker(line), "{line}");
        }
    }
}
