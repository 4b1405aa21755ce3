//! The binding of a form to its preview: the field that records what was shown, and the request that runs only that.

use std::collections::BTreeSet;

use sha2::{Digest, Sha256};
use treekeeper_model::{NAMED_MAX, Problem, ZnodePath, hex, listed, printable};
use treekeeper_report::masked_plan::MaskedPlan;
use treekeeper_sync::action::{Action, ActionRequest, RollbackBody};
use treekeeper_sync::gate::Blocker;

use super::Preview;

impl Preview {
    /// Returns the name and the value of the field that binds a submission to this preview.
    pub(crate) fn binding(&self) -> (String, String) {
        (format!("shown.{}", self.cluster.name), self.shown().join("_"))
    }

    /// Returns the commit, a digest of the holds and the gates, and the changes.
    fn shown(&self) -> [String; 3] {
        // The hosts' reports change all the time.
        let lasting = self.blockers.iter().filter(|blocker| !blocker.is_of_hosts());
        let codes = Vec::from_iter(lasting.map(Blocker::code));
        let holds = serde_json::json!([
            self.subject,
            self.holds,
            self.lifted,
            self.waits,
            codes,
            self.command.is_some()
        ]);

        // The sync after the end of a hold plans anew, so no value binds. Each deletion is a kind of its own.
        let planned = self.plan().into_iter().flat_map(MaskedPlan::changes);
        let kinds = planned.map(|change| {
            (
                change.action,
                (change.action == "delete").then(|| change.path.as_str()),
            )
        });
        let changes = match self.written_plan() {
            Some(_) => self.changes.clone(),
            None => hex(&Sha256::digest(
                serde_json::json!(BTreeSet::from_iter(kinds)).to_string(),
            )),
        };
        let commit = self.commit().map(|commit| commit.to_string());
        [
            commit.unwrap_or_default(),
            hex(&Sha256::digest(holds.to_string())),
            changes,
        ]
    }

    /// Returns the znodes whose live values differ from those that a field has recorded, if no other change does.
    pub(crate) fn departures(&self, field: &str) -> Option<Vec<ZnodePath>> {
        self.written_plan()?.departures(field.rsplit('_').next()?)
    }

    /// Returns how this preview differs from the one that a field has recorded, apart from the `unbound` znodes.
    pub(crate) fn difference(&self, field: &str, unbound: &[ZnodePath]) -> Option<String> {
        let [commit, holds, changes] = self.shown();
        let [shown_commit, shown_holds, shown_changes] = Vec::from_iter(field.split('_'))[..] else {
            return Some(format!("{} was not part of it", self.cluster.name));
        };

        if commit != shown_commit && !commit.is_empty() && !shown_commit.is_empty() {
            return Some("another commit has replaced the one that you reviewed".to_owned());
        }
        if holds != shown_holds || commit != shown_commit {
            return Some("the deployed commit, a hold or a blocker is another one now".to_owned());
        }

        let Some(mut departed) = self.departures(field) else {
            return (changes != shown_changes).then(|| "the plan has other changes now".to_owned());
        };
        departed.retain(|path| !unbound.contains(path));
        (!departed.is_empty()).then(|| {
            format!(
                "another client has changed {}",
                printable(&listed(&departed, NAMED_MAX))
            )
        })
    }

    /// Returns the request that runs exactly this preview.
    ///
    /// # Errors
    /// The cluster cannot be read, or the action would be refused.
    pub(crate) fn bound(&self, request: &ActionRequest) -> Result<ActionRequest, Problem> {
        let mut action = request.action.clone();
        match (&mut action, self.command.clone()) {
            (Action::Sync(sync), Some(command)) => {
                sync.commit = Some(command.commit);
                sync.overrides = command.overrides;
            }
            (Action::Rollback(rollback), Some(command)) => {
                *rollback = RollbackBody::new(command.commit.to_string(), command.overrides);
                rollback.commit = Some(command.commit);
            }
            (Action::Heal(heal), Some(command)) => heal.commit = Some(command.commit),
            // A stop that is stored for the cluster can be lifted without it.
            (Action::Resume(_), _) if !self.lifted.is_empty() => {}
            (action, _) if self.is_read() && !action.takes_lock() => {}
            _ => {
                let reasons = self
                    .plan()
                    .map(|plan| plan.attempt().reasons())
                    .unwrap_or_default();
                let refusal = Problem::refused(reasons.first().map_or("there is no plan", |reason| reason));
                return Err(self.problem.clone().unwrap_or(refusal));
            }
        }
        Ok(ActionRequest {
            action,
            reviewed: Some(
                self.holds
                    .clone()
                    .unwrap_or_default()
                    .with_changes(self.changes.clone()),
            ),
            ..request.clone()
        })
    }
}
