//! The commands in hints, completed with the options that this process was started with.

use std::sync::{LazyLock, PoisonError, RwLock};

use treekeeper_model::Phrase;
use treekeeper_report::hint::{Invocation, Scope};

use super::log_format;

static READER: LazyLock<RwLock<Invocation>> = LazyLock::new(RwLock::default);

/// Adds options to the commands in hints.
pub fn add(change: impl FnOnce(&mut Invocation)) {
    change(&mut READER.write().unwrap_or_else(PoisonError::into_inner));
}

/// Returns the options for hints. On a daemon's cluster thread, they include the cluster's name.
pub fn reader() -> Invocation {
    let mut reader = READER.read().unwrap_or_else(PoisonError::into_inner).clone();
    reader.add(Scope::Cluster, "--cluster", log_format::cluster());
    reader
}

/// Returns a phrase with this process's options in its commands.
pub fn text(phrase: &Phrase) -> String {
    reader().complete(phrase).to_string()
}

#[cfg(test)]
#[cfg(all(feature = "agent", feature = "serve"))]
mod tests;
