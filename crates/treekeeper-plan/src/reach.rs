//! How the files manage a znode: whether they own its descendants, and how its data are compared.

use treekeeper_model::RootScope;

/// The way in which the files manage a znode that both trees have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ManagedAs {
    /// The znode is in tree files: its data are properties.
    Files(RootScope),
    /// The znode is in a mount: its data are bytes.
    Bytes { trims: bool },
    /// The znode is only an ancestor of a mount: it is created if absent, and otherwise left unchanged.
    MountAncestor,
}

impl ManagedAs {
    /// Returns whether descendants that no file defines are deleted.
    pub fn trims(self) -> bool {
        matches!(
            self,
            ManagedAs::Files(RootScope::Trim) | ManagedAs::Bytes { trims: true }
        )
    }

    /// Returns whether the data are compared byte by byte, without decoding.
    pub fn compares_bytes(self) -> bool {
        matches!(self, ManagedAs::Bytes { .. })
    }
}
