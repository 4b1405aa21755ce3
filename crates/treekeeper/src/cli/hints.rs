//! The commands in hints, completed with the options that this process was started with.

use std::sync::{LazyLock, PoisonError, RwLock};

use serde_json::Value;
use treekeeper_core::report::hint::{Invocation, Scope};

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

/// Returns a text with its commands rendered.
pub fn text(text: &str) -> String {
    if text.contains("`treekeeper ") {
        reader().text(text).into_owned()
    } else {
        text.to_owned()
    }
}

/// Renders the commands in the hints and the next steps of a reply.
pub fn render(reply: &mut Value) {
    for (list, field) in [
        ("/hints", ""),
        ("/holds", "/command"),
        ("/failed_deploy/next_steps", "/command"),
    ] {
        let items = reply
            .pointer_mut(list)
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten();
        for item in items.filter_map(|item| item.pointer_mut(field)) {
            if let Value::String(hint) = item {
                *hint = if field.is_empty() {
                    text(hint)
                } else {
                    reader().command(hint)
                };
            }
        }
    }
}

#[cfg(test)]
#[cfg(all(feature = "agent", feature = "serve"))]
mod tests;
