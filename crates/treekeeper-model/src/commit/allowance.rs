//! The overrides that a commit declares with `[[allow]]`.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{ZnodePath, printable, printable_json};

/// An `[[allow]]` entry. It counts only in a sync whose deployed commit has no equal one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Allowance {
    pub allowed: Allowed,
    pub reason: String,
    /// The reason with its secrets masked.
    pub shown_reason: String,
}

/// The change that an entry allows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Allowed {
    /// A schema change that breaks the indexes of the configset with this name.
    Reindex(String),
    /// The deletion of a root that no file defines any more.
    Prune(ZnodePath),
    /// The deletion of this many znodes, and as many properties, in a subtree.
    Delete { count: usize, under: ZnodePath },
}

/// A kind of `[[allow]]` entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::Display)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum AllowKind {
    Reindex,
    Prune,
    Delete,
}

impl Allowed {
    /// Returns the kind.
    pub fn kind(&self) -> AllowKind {
        match self {
            Allowed::Reindex(_) => AllowKind::Reindex,
            Allowed::Prune(_) => AllowKind::Prune,
            Allowed::Delete { .. } => AllowKind::Delete,
        }
    }

    /// Returns the lines of an entry whose reason is yet to be written; safe to print.
    pub fn template(&self) -> Vec<String> {
        [
            vec!["[[allow]]".to_owned()],
            self.keys(),
            vec!["reason = \"say why\"".to_owned()],
        ]
        .concat()
    }

    fn keys(&self) -> Vec<String> {
        // A JSON string is a TOML string.
        let key = |name: &str, text: &str| {
            format!(
                "{name} = {}",
                printable_json(&serde_json::Value::from(text).to_string())
            )
        };
        match self {
            Allowed::Reindex(name) => vec![key("reindex", name)],
            Allowed::Prune(root) => vec![key("prune", root.as_str())],
            Allowed::Delete { count, under } => {
                vec![format!("delete = {count}"), key("under", under.as_str())]
            }
        }
    }
}

impl fmt::Display for Allowance {
    /// Writes the entry in one line that is safe to print.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{} ({})",
            self.allowed.keys().join(", "),
            printable(&self.shown_reason)
        )
    }
}
