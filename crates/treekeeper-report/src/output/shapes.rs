//! The schemas of replies that are joined from separately written parts, and of trees, which are too deep for serde.
//!
//! No value of these types exists. The tests check the replies against their schemas.
#![expect(dead_code, reason = "only the schemas of these types are used")]

use schemars::JsonSchema;
use serde_json::{Map, Value};
use treekeeper_plan::json::Changes;

/// A znode with its descendants.
#[derive(JsonSchema)]
pub struct Node {
    name: String,
    properties: Map<String, Value>,
    children: Vec<Node>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    ephemeral: bool,
    /// Whether ACLs forbid reading the znode.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unread: bool,
}

/// A report with its plan.
#[derive(JsonSchema)]
pub struct WithPlan<T> {
    #[serde(flatten)]
    report: T,
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<Changes<'static>>,
}

/// A report with the properties of its znode.
#[derive(JsonSchema)]
pub struct WithProperties<T> {
    #[serde(flatten)]
    report: T,
    /// The API masks secrets, and sends null in place of more than 64 KiB.
    properties: Option<Map<String, Value>>,
}

/// A report with additional optional fields.
#[derive(JsonSchema)]
pub struct Maybe<T, More> {
    #[serde(flatten)]
    report: T,
    #[serde(flatten)]
    more: Option<More>,
}
