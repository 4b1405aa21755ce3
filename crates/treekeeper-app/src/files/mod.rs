//! Reads and writes the files of this machine.

pub(crate) mod first_mounts;
pub mod source_file;
