//! Decides from a plan whether its sync, rollback or heal is offered, and with which overrides.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use treekeeper_core::access::Role;
use treekeeper_core::action::Overrides;
use treekeeper_core::model::{Revision, printable_json};
use treekeeper_core::report::masked_plan::MaskedPlan;

use crate::app::service::{Answer, Query};
use crate::server::RequestContext;
use crate::server::form::address;

/// How long a page waits for a part that it can do without.
const OPTIONAL_READ_MAX: Duration = Duration::from_secs(2);

/// An action that would be accepted.
pub(super) struct Review {
    commit: Revision,
    pub(super) overrides: Overrides,
    /// The effects of the overrides, as the words after "to"; empty if nothing blocks the action.
    pub(super) consequences: String,
    pub(super) command: String,
}

/// A link to a form or to a plan.
pub(super) struct Button {
    pub(super) title: &'static str,
    pub(super) address: String,
    /// The least role that can use it.
    pub(super) role: Role,
    /// Whether it overrides a blocker, and so must not look like the main button.
    pub(super) is_override: bool,
}

impl Review {
    /// Returns the action that applies a plan; `None` if it would be refused with any overrides.
    pub(super) fn of(plan: &MaskedPlan) -> Option<Review> {
        if plan.failure().is_some() {
            return None;
        }

        let accepted = plan.accepted_command()?;
        Some(Review {
            commit: plan.ending().commit?,
            consequences: accepted.consequences(),
            command: accepted.command.to_string(),
            overrides: accepted.command.overrides,
        })
    }

    /// Returns the action that applies the plan in an answer.
    pub(super) fn of_answer(answer: &Answer) -> Option<Review> {
        let Answer::Plan(plan, _) = answer else {
            unreachable!("a plan answers a question about one");
        };
        Review::of(plan)
    }

    /// Returns the button of a sync.
    pub(super) fn sync_button(&self) -> Button {
        let overrides = &self.overrides;
        let is_override = overrides.overrides_anything();
        let title = if !overrides.overwrite.is_empty() || overrides.on_drift.is_some() {
            "Let git win"
        } else if !overrides.allow_reindex.is_empty() {
            "Allow reindex"
        } else if overrides.lifts_a_check() {
            "Sync anyway"
        } else if overrides.repair {
            "Repair"
        } else {
            "Sync now"
        };

        Button {
            title,
            address: address("/orders/sync", &[("commit", self.commit.as_str())]),
            role: if is_override { Role::Admin } else { Role::Operator },
            is_override,
        }
    }

    /// Returns the button of a heal, unless the repair needs an override, which a heal cannot have.
    pub(super) fn heal_button(&self) -> Option<Button> {
        if !self.consequences.is_empty() {
            return None;
        }
        Some(Button::new(
            "Heal",
            &address("/orders/heal", &[("commit", self.commit.as_str())]),
            Role::Admin,
        ))
    }

    /// Returns whether `--force` is the only override.
    pub(super) fn needs_only_force(&self) -> bool {
        self.overrides
            == Overrides {
                force: true,
                ..Overrides::default()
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

impl Button {
    pub(super) fn new(title: &'static str, address: &str, role: Role) -> Button {
        Button {
            title,
            address: address.to_owned(),
            role,
            is_override: false,
        }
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
