//! The commands that check or write the files of a repository.

pub(super) mod capture;
mod captured_secrets;
pub(super) mod committed_files;
pub(super) mod doubtful;
pub(super) mod exported_files;
pub(super) mod exports;
mod first_mounts;
pub(super) mod fmt;
pub(super) mod init;
mod init_add;
pub(super) mod init_applications;
mod json_meaning;
mod real_repositories;
pub(super) mod sarif;
pub(super) mod validate;
