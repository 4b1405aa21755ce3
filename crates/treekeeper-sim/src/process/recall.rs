//! How a daemon's session remembers the tree, as the product does, and what the checker is shown of it.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::{LiveTree, ZnodePath};
use treekeeper_plan::DiffCache;
use treekeeper_sync::exchange::{Expected, TreeCache};
use treekeeper_sync::operation::{Operation, Scope};

use super::remembered::{Known, Remembered};
use super::session::{Session, SessionError};
use crate::sabotage::Bug;
use crate::stepper::Stepper;

impl Session {
    /// Makes its operations begin with what the one before has read.
    pub fn remember(&self) {
        let tree = Known {
            cache: TreeCache::default(),
            watch: self.world().watch(self.client),
        };
        self.remembered.set(Some(Box::new(Remembered {
            tree,
            plans: DiffCache::default(),
        })));
    }

    /// Gives an operation what earlier plans have shown.
    pub fn remind(&self, operation: Operation) -> Stepper {
        let Some(mut remembered) = self.remembered.take() else {
            return Stepper::new(operation, None);
        };
        let plans = std::mem::take(&mut remembered.plans);
        self.remembered.set(Some(remembered));
        Stepper::new(operation, Some(plans))
    }

    /// Keeps what an operation leaves for the next one.
    pub fn learn(&self, operation: &mut Stepper) {
        if let Some(mut remembered) = self.remembered.take() {
            remembered.plans = operation.take_cache().unwrap_or_default();
            self.remembered.set(Some(remembered));
        }
    }

    /// Reads what `scope` names, or only what was written there since it was read last.
    pub async fn observe_again(&self, scope: &Scope, expected: &Expected) -> Result<LiveTree, SessionError> {
        let Some(mut remembered) = self.remembered.take() else {
            return self.observe_expecting(scope, expected).await;
        };
        let read = self.refresh(&mut remembered.tree, scope, expected).await;
        self.remembered.set(Some(remembered));
        match read? {
            Some(tree) => Ok(tree),
            None => self.observe_expecting(scope, expected).await,
        }
    }

    async fn refresh(
        &self,
        known: &mut Known,
        scope: &Scope,
        expected: &Expected,
    ) -> Result<Option<LiveTree>, SessionError> {
        let Known { cache, watch } = known;
        let (world, bug) = (self.world().clone(), self.access.tampering.bug());
        let news = world.news(watch);
        if (news.is_broken || !self.is_connected()) && bug != Some(Bug::TreeKept) {
            cache.forget();
        }
        // What was written while the connection was broken is never reported.
        let reported = news.paths.iter().filter(|_| !news.is_broken);
        let paths = reported.filter_map(|path| ZnodePath::of_server(path));
        let paths = paths.filter(|path| !path.is_reserved());
        match bug {
            Some(Bug::ReportsDropped) => paths.step_by(2).for_each(|path| cache.wrote(path)),
            _ => paths.for_each(|path| cache.wrote(path)),
        }
        if !cache.is_empty() {
            world.count("daemon: trees remembered");
        }
        let missing = cache.missing(scope);
        let read = self.observe_expecting(&missing.scope, expected).await?;
        let Some(tree) = cache.take(missing, &read) else {
            return Ok(None);
        };
        // What was written since then may be in the tree or not.
        if let Some(since) = world.written_since(watch)
            && let Some(operation) = self.operation()
        {
            let since: BTreeSet<String> = since.into_iter().collect();
            let roots = scope.subtrees.iter().map(ZnodePath::to_string);
            let (roots, seen) = (roots.collect::<Vec<_>>(), seen(&tree, scope));
            world.with_checker(|checker| checker.remembers(operation, &roots, &seen, &since));
        }
        Ok(Some(tree))
    }
}

/// Returns the data, data version and session of each znode of a scope.
fn seen<'a>(tree: &'a LiveTree, scope: &Scope) -> BTreeMap<String, (&'a [u8], i32, i64)> {
    let tops = scope.subtrees.iter().filter_map(|path| tree.find(path));
    let ids = tops.flat_map(|top| tree.walk_from(top));
    let shown = |id| {
        let node = tree.content(id);
        let owner = node.ephemeral_owner.unwrap_or(0);
        let path = tree.path(id).as_str().to_owned();
        (path, (&node.data[..], node.version.0, owner))
    };
    ids.map(shown).collect()
}
