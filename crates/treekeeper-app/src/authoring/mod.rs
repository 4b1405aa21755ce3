//! Creates, checks and edits tree files, and imports or sets znodes by hand.

pub mod capture;
pub mod clone_repository;
pub mod edit;
pub mod export_files;
pub mod export_secrets;
pub mod format;
pub mod init;
mod new_files;
mod repository_file;
pub mod review;
pub(super) mod schemas;
pub mod validate;
pub mod worktree;
