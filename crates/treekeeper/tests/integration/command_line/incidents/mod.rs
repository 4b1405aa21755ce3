//! Inspecting and operating one cluster.

pub(super) mod audit;
pub(super) mod blame;
pub(super) mod data;
pub(super) mod doctor;
pub(super) mod lock;
mod long_reasons;
mod next_steps;
mod offered;
mod one_screen;
pub(super) mod operator;
pub(super) mod printed_commands;
mod rollback;
mod rollback_anywhere;
mod screens;
pub(super) mod status;
pub(super) mod stops;
pub(super) mod unreadable;
pub(super) mod unreadable_hosts;
pub(super) mod unreadable_pauses;
pub(super) mod unreadable_records;
