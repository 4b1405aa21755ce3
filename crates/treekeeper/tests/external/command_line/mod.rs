//! The command line beside other programs, and on Apache ZooKeeper with settings of its own.

mod ancestors;
mod auth;
mod canary;
mod ci_jobs;
mod contrib;
mod documents;
mod encrypted;
mod git_token;
mod hanging_fetch;
mod hardening_changes;
mod init_process;
mod layout_clients;
mod package;
mod plaintext;
mod probes;
mod reloads;
mod restored_servers;
mod scheduled_syncs;
mod serve_tls;
mod server_setups;
mod units;
