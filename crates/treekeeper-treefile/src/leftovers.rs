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

/// Returns the line of the first marker, if a text has at least two of the three markers of a conflict, in their order.
///
/// A single marker may be intentional: a row of equal signs underlines a heading.
pub fn unresolved_conflict(text: &[u8]) -> Option<Range<usize>> {
    if !may_have_conflict(text) {
        return None;
    }

    let mut start = 0;
    let mut opened: Option<(u8, Range<usize>)> = None;
    for line in text.split_inclusive(|byte| *byte == b'\n') {
        let marker = line.trim_ascii_end();
        if is_conflict_marker(&String::from_utf8_lossy(marker)) {
            match (&opened, marker[0]) {
                (Some((b'<', first)), b'=' | b'>') | (Some((b'=', first)), b'>') => {
                    return Some(first.clone());
                }
                (_, sign @ (b'<' | b'=')) => opened = Some((sign, start..start + marker.len())),
                _ => {}
            }
        }
        start += line.len();
    }
    None
}

/// Returns whether a text has the first or the last marker of a conflict anywhere; a cheap test.
pub fn may_have_conflict(text: &[u8]) -> bool {
    [b"<<<<<<<", b">>>>>>>"]
        .iter()
        .any(|marker| memchr::memmem::find(text, *marker).is_some())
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
    fn two_of_three_markers_are_a_conflict() {
        for (text, is_conflict) in [
            ("<<<<<<< HEAD\r\na\r\n=======\r\nb\r\n", true),
            ("a\n=======\nb\n>>>>>>> topic", true),
            ("<<<<<<< HEAD\na\n>>>>>>> topic\n", true),
            ("<<<<<<< HEAD\na\n", false),
            (">>>>>>> quoted\nTitle\n=======\nOther\n=======\n", false),
        ] {
            assert_eq!(
                unresolved_conflict(text.as_bytes()).is_some(),
                is_conflict,
                "{text}"
            );
        }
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
