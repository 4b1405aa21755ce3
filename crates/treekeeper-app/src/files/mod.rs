//! Reads and writes the files of this machine.

pub mod changed_files;
pub mod file_error;
pub mod first_mounts;
pub mod private_file;
pub mod source_file;
pub mod text_file;
