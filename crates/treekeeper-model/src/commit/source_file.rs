//! A file of the repository.

use std::borrow::Cow;
use std::sync::Arc;

use crate::text_file;

/// A file of the repository: its name and its bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceFile {
    /// The file's name, such as `foo.zk`.
    pub name: String,
    /// The bytes as git holds them, up to the file limit.
    pub bytes: Vec<u8>,
}

impl SourceFile {
    /// Returns the file as parsers and diagnostics need it: see [`text_file::readable`].
    pub fn readable(self: &Arc<Self>) -> Arc<SourceFile> {
        match text_file::readable(&self.bytes) {
            Cow::Borrowed(_) => Arc::clone(self),
            Cow::Owned(bytes) => Arc::new(SourceFile {
                name: self.name.clone(),
                bytes,
            }),
        }
    }

    /// Returns the number of the line, from 1, that the byte offset `at` is in; it counts all lines before it.
    pub fn line_at(&self, at: usize) -> usize {
        let before = &self.bytes[..at.min(self.bytes.len())];
        1 + memchr::memchr_iter(b'\n', before).count()
    }
}
