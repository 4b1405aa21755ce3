//! The cluster's lock: which nodes it is.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Which other syncers the lock excludes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LockStyle {
    /// `/ZktoolsLocks/,hosts`, as zc.zkdeployment up to 0.14.
    #[default]
    Zktools,
    /// `/hosts-lock`, as zc.zkdeployment from 0.14.1 on.
    Kazoo,
    /// Both, zktools' first.
    Both,
}

impl LockStyle {
    /// Returns `the zktools lock`, `the kazoo lock` or `both locks`.
    pub fn locks(self) -> &'static str {
        match self {
            LockStyle::Zktools => "the zktools lock",
            LockStyle::Kazoo => "the kazoo lock",
            LockStyle::Both => "both locks",
        }
    }
}

impl fmt::Display for LockStyle {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            LockStyle::Zktools => "zktools",
            LockStyle::Kazoo => "kazoo",
            LockStyle::Both => "both",
        })
    }
}
