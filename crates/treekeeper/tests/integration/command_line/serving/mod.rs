//! The daemon, its API and its notifications.

mod chat;
mod dashboard;
mod dashboard_screens;
mod dead_daemon;
mod forms;
pub(super) mod notifications;
mod pauses;
pub(super) mod provider;
pub(super) mod receiver;
mod recovery;
pub(super) mod renewal;
pub(super) mod serve;
pub(super) mod serve_access;
pub(super) mod serve_actions;
mod serve_credentials;
pub(super) mod serve_drift;
pub(super) mod serve_hostile;
pub(super) mod serve_incidents;
pub(super) mod serve_oidc;
pub(super) mod serve_orders;
pub(super) mod serve_proxied;
pub(super) mod serve_reads;
pub(super) mod serve_secrets;
pub(super) mod serve_status;
pub(super) mod service;
pub(super) mod statuses;
pub(super) mod webhooks;
