//! Reads the files of a working copy.

pub(crate) mod first_mounts;
pub mod source_file;
