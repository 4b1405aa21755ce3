//! Saved plans: written and read back the way the program does it.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use treekeeper_model::{OnDrift, Overlay};
use treekeeper_plan::saved::{SavedOptions, SavedPlan, SavedPlanMetadata, write};
use treekeeper_secrets::{HashKey, SecretNames};
use treekeeper_sync::operation::Receipt;

use super::Scene;

/// A saved plan.
#[derive(Clone, Debug)]
pub struct Saved {
    /// As read back from its file.
    pub plan: Arc<SavedPlan>,
    /// The znodes that it writes.
    pub paths: BTreeSet<String>,
}

/// Saves the plan of a receipt and reads it back; `None` if the receipt has no plan.
pub fn save(scene: &Rc<Scene>, receipt: &Receipt, prune_roots: bool, on_drift: OnDrift) -> Option<Saved> {
    let (plan, base, revision) = (
        receipt.plan.as_ref()?,
        receipt.preview.base.as_ref()?,
        receipt.revision.as_ref()?,
    );
    let saving = SavedPlanMetadata {
        treekeeper: "simulator",
        at: "1970-01-01T00:00:00Z",
        by: "somebody@somewhere",
        zookeeper: "simulator",
        revision,
        base,
        options: SavedOptions {
            only_prunes: false,
            path: ".".to_owned(),
            overlay: Overlay::Merge,
            prune_roots,
            on_drift,
            bump: scene.setting.bump,
        },
        refused_by: &[],
        key: HashKey::new([7; 16]),
        secret_names: SecretNames::built_in(),
    };
    let mut text = String::new();
    write(&mut text, plan, &saving).ok()?;
    scene.world.count("plans that were saved");
    let read = SavedPlan::read(&text);
    if let Err(fault) = &read {
        let what = format!("a plan that was written can't be read: {fault}");
        scene.world.with_checker(|checker| checker.blame("I10", what));
    }
    let paths = plan
        .changes
        .iter()
        .map(|change| change.path().as_str().to_owned());
    Some(Saved {
        plan: Arc::new(read.ok()?),
        paths: paths.collect(),
    })
}
