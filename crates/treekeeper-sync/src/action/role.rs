//! The roles that actions require.

use schemars::JsonSchema;
use serde::Serialize;
use strum::{IntoStaticStr, VariantArray};

/// The permission level of a token's holder: each role includes the roles before it.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    serde::Deserialize,
    JsonSchema,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Role {
    /// Read everything but secrets.
    Viewer,
    /// Also sync, pause, stop, abort and approve.
    Operator,
    /// Also lift a stop, roll back, unpin, promote, and override refusals.
    Admin,
}

impl Role {
    /// Returns the role with this name.
    pub fn named(name: &str) -> Option<Role> {
        Role::VARIANTS
            .iter()
            .copied()
            .find(|role| role.into_str() == name)
    }
}
