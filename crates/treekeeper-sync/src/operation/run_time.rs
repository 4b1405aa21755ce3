//! A guard that keeps tree files from accidentally taking over top-level znodes with the runtime state of known
//! systems.

use std::collections::BTreeMap;

use super::{Failure, Operation};
use crate::code::Code;
use crate::model::{RUN_TIME_ROOTS, RootScope, ZnodePath, printable, run_time_root};

impl Operation {
    /// Returns a failure if a tree file owns a znode with runtime state, such as Solr's `/collections`; only
    /// warns if an earlier commit already owned it.
    ///
    /// Mounts have their own setting to allow this.
    pub(super) fn owns_run_time_data(&mut self) -> Option<Failure> {
        let desired = self.files.desired.clone()?;
        let near = RUN_TIME_ROOTS.iter().flat_map(|known| desired.roots_near(known));
        // Only `Trim` roots are dangerous, since a sync deletes their undefined znodes. Overlays do not.
        let owned: BTreeMap<_, _> = near.filter(|(_, scope)| *scope == RootScope::Trim).collect();

        for root in owned.into_keys() {
            let path = ZnodePath::root().join(root);
            let Some(data) = run_time_root(&path) else {
                continue;
            };
            if desired.mounted.iter().any(|mounted| mounted.at == path)
                || self.options.allowed_roots.contains(&path)
            {
                continue;
            }

            let shown = printable(path.as_str());
            let state = self.cluster.state.state();
            if state.is_some_and(|state| state.roots.contains(root)) {
                let warning = format!("a tree file owns {shown}, but running systems write to {data}");
                self.receipt.warn_once(warning);
                continue;
            }

            let message =
                format!("a tree file defines {shown}: a sync would delete the runtime state in {data}");
            return Some(
                Failure::new(message)
                    .with_code(Code::RUN_TIME_ROOT)
                    .with_hint(format!(
                        "rename the znode; if this is intended, add it to [roots] in the \
                         machine configuration: allow = [\"{shown}\"]"
                    )),
            );
        }
        None
    }
}
