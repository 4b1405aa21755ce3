//! What a team chooses once, in its configuration, and a saved plan remembers: words that mean the same everywhere.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

/// What the properties of a `.zkx` file do to a node that another file defines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Overlay {
    /// Property by property; two overlays may not disagree.
    #[default]
    Merge,
    /// Entire znodes, and the last file wins, as in zc.zkdeployment.
    Replace,
}

/// Which commits move the version of `/hosts`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Bump {
    /// Every commit, as the original.
    #[default]
    Commit,
    /// Those whose merged tree differs from the deployed one: a commit that only touches a README does not make the
    /// hosts deploy.
    Tree,
}

/// What a sync does with drift.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum OnDrift {
    /// Make the whole tree match the commit, after backing the drift up.
    #[default]
    Overwrite,
    /// Write only the znodes that the commit changed.
    Keep,
    /// Exit with 3 instead of overwriting any drift.
    Refuse,
}
