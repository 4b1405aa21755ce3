//! Decides from a plan whether its sync or rollback is offered, and with which overrides.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use treekeeper_app::service::{Answer, Query};
use treekeeper_core::report::masked_plan::MaskedPlan;
use treekeeper_model::{CommandLine, Revision, printable_json};
use treekeeper_sync::access::Role;
use treekeeper_sync::action::{Overrides, StepKind};

use super::steps::{Button, sync_title};
use crate::server::RequestContext;
use crate::server::form::address;

/// How long a page waits for a part that it can do without.
pub(super) const OPTIONAL_READ_MAX: Duration = Duration::from_secs(2);

/// An action that would be accepted.
pub(super) struct Review {
    commit: Revision,
    pub(super) overrides: Overrides,
    /// The effects of the overrides, as the words after "this"; empty if nothing blocks the action.
    pub(super) consequences: String,
    pub(super) command: CommandLine,
}

impl Review {
    /// Returns the action that applies a plan; `None` if it would be refused with any overrides.
    pub(super) fn of(plan: &MaskedPlan) -> Option<Review> {
        let accepted = plan.attempt().accepted()?;
        Some(Review {
            commit: accepted.commit.clone(),
            consequences: accepted.consequences.join(" and "),
            overrides: accepted.overrides.clone(),
            command: accepted.step(StepKind::Override, "").command()?,
        })
    }

    /// Returns the button of a sync.
    pub(super) fn sync_button(&self) -> Button {
        let overrides = &self.overrides;
        let is_override = overrides.overrides_anything();

        Button {
            title: sync_title(overrides),
            address: address("/orders/sync", &[("commit", self.commit.as_str())]),
            role: if is_override { Role::Admin } else { Role::Operator },
            is_plain: is_override,
        }
    }

    /// Returns the overrides as a form's field. JSON keeps the spaces and invisible characters of paths intact.
    pub(super) fn field(&self) -> String {
        let mut overrides = json!(self.overrides);
        if let Value::Object(fields) = &mut overrides {
            // A rollback refuses the fields that only a sync has.
            fields.retain(|_, value| !value.is_null() && *value != false && *value != json!([]));
        }
        printable_json(&overrides.to_string()).to_string()
    }
}

/// Answers a query for a page that must also work without it; `None` if it fails or takes long.
pub(super) async fn read_optional(context: &RequestContext, query: Query) -> Option<Arc<Answer>> {
    if context.handle.published().borrow().outage.is_some() {
        return None;
    }

    let reader = context.reader();
    tokio::time::timeout(OPTIONAL_READ_MAX, reader.read(query))
        .await
        .ok()?
        .ok()
}
