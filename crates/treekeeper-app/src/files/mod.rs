//! Reads and writes the files of this machine.

pub mod first_mounts;
pub mod source_file;
