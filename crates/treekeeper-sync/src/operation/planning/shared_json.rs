//! The checks of znodes that `[ownership.json]` shares with an application.

use crate::code::Code;
use crate::model::{OnDrift, json_fault, json_object, printable};
use crate::operation::evaluate::Deployment;
use crate::operation::{Failure, Receipt};
use crate::plan::{Change, Plan};

impl Deployment<'_> {
    /// Marks live data that are not JSON as conflicts, since they may hold the application's keys in another form.
    ///
    /// # Errors
    /// Fails if the plan would write data that are not JSON, and so cannot keep those keys.
    pub fn check_shared_json(&self, plan: &mut Plan, receipt: &mut Receipt) -> Result<(), Failure> {
        let desired = self.desired;
        let desired = self.with_left_ownership(desired);
        let overwrites_all = self.policy.overrides.on_drift == Some(OnDrift::Overwrite);
        for change in plan
            .changes
            .iter()
            .filter(|change| desired.ownership.keys_at(change.path()).is_some())
        {
            let path = change.path();
            if let Some(fault) = change.data().and_then(json_fault)
                && desired.is_decrypted()
            {
                let message = format!("{} {fault}", printable(path.as_str()));
                return Err(Failure::new(message).with_code(Code::BAD_CONTENT));
            }
            if matches!(change, Change::Set { old, .. } if json_object(old).is_none()) {
                plan.conflicts.insert(path.clone());
                if !overwrites_all && !self.may_overwrite(change) {
                    plan.refused_conflicts.insert(path.clone());
                }
            }
        }

        for rule in desired.ownership.json() {
            for id in rule.glob.find(&desired.tree) {
                let defined = json_object(&desired.tree.content(id).data).unwrap_or_default();
                for key in rule.keys.iter().filter(|key| defined.get(key).is_some()) {
                    let warning = format!(
                        "the key {key} of {} is not synced, because [ownership.json] leaves it to the \
                         application",
                        desired.tree.path(id)
                    );
                    receipt.warn_once(printable(&warning).into_owned());
                }
            }
        }
        Ok(())
    }
}
