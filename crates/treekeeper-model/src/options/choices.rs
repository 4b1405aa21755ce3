//! Configuration options that several modules share and that a saved plan records.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

/// How the properties of a `.zkx` file combine with a znode that another file defines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Overlay {
    /// An overlay sets individual properties; two overlays must not conflict.
    #[default]
    Merge,
    /// An overlay replaces entire znodes, and the last file wins.
    Replace,
}

/// Which commits change the version in `/hosts`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Bump {
    /// Every commit.
    #[default]
    Commit,
    /// Only commits that change the tree, so that a change to a README does not make the hosts deploy.
    Tree,
}

// Ordered by strictness. `Refuse` is not last, because a first sync and self-healing still overwrite under it.
/// How a sync handles drift.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum OnDrift {
    /// Make the whole tree match the commit, after backing up the drift.
    Overwrite,
    /// Write only the znodes that the commit changed.
    #[default]
    Keep,
    /// Exit with 3 instead of overwriting any drift.
    Refuse,
    /// Like keep, but exit with 3 if the commit changes a znode that has drifted.
    NeverOverwrite,
}

impl OnDrift {
    /// Returns whether drift is taken out of the plan; the other modes plan the whole tree.
    pub fn keeps(self) -> bool {
        matches!(self, OnDrift::Keep | OnDrift::NeverOverwrite)
    }
}
