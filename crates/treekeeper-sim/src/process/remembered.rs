//! What a session that lasts remembers from one operation to the next.

use treekeeper_plan::DiffCache;
use treekeeper_sync::exchange::TreeCache;

use crate::world::Watch;

/// What a session knows, and what earlier plans have shown.
pub struct Remembered {
    pub tree: Known,
    pub plans: DiffCache,
}

/// Subtrees that were read, and what reports their changes.
pub struct Known {
    pub cache: TreeCache,
    pub watch: Watch,
}
