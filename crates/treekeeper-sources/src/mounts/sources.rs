//! Finds the mounts that read a file, and the layers over them.

use std::collections::BTreeMap;
use std::path::Path;

use treekeeper_model::{Layout, Mount, ZnodePath};

use super::DeclaredMount;
use super::directory::skip;

/// The mounts of a valid commit, by the files that they read.
pub struct MountSources<'a> {
    by_source: BTreeMap<&'a Path, Vec<DeclaredMount>>,
    /// The mounts at each znode, the lowest layer first.
    by_znode: BTreeMap<&'a ZnodePath, Vec<&'a Mount>>,
}

/// A mount's use of a file.
pub struct FileUse<'a> {
    pub mount: &'a Mount,
    /// The znode that a file of the `files` layout becomes, relative to the mount.
    pub znode: String,
}

impl<'a> MountSources<'a> {
    /// Indexes the mounts of [`super::ExpandedMounts::all`].
    pub fn new(mounts: &'a [Mount]) -> MountSources<'a> {
        let mut by_source = BTreeMap::<_, Vec<_>>::new();
        let mut by_znode = BTreeMap::<_, Vec<_>>::new();
        for mount in mounts {
            let from = if mount.from == "." { "" } else { &mount.from };
            let declared = DeclaredMount::configured(mount);
            by_source.entry(Path::new(from)).or_default().push(declared);
            by_znode.entry(&mount.at).or_default().push(mount);
        }
        MountSources { by_source, by_znode }
    }

    /// Returns the uses of a file: by `files` mounts, and by the `leaves` mounts of exactly this file.
    pub fn uses(&self, file: &str) -> Vec<FileUse<'_>> {
        let mut uses = Vec::new();
        for (declared, rest) in self.above(file) {
            let mount = &declared.mount;
            let path = match mount.layout {
                Layout::Files => declared.path_of_file(rest),
                Layout::Leaves => rest.is_empty().then(Default::default),
            };
            let Some(path) = path else {
                continue;
            };

            let (directory, name) = path.rsplit_once('/').unwrap_or(("", &path));
            let is_data = mount.data_files().contains(&name);
            let znode = if is_data { directory } else { &path }.to_owned();
            uses.push(FileUse { mount, znode });
        }
        uses
    }

    /// Returns whether a mount would read a file of this name, which need not exist.
    pub fn would_read(&self, file: &str) -> bool {
        let is_in_directory = |(declared, rest): (&DeclaredMount, &str)| {
            declared.mount.layout == Layout::Leaves && skip(&declared.mount, rest, rest).is_none()
        };
        !self.uses(file).is_empty() || self.above(file).any(is_in_directory)
    }

    /// Returns whether a mount's `ignore` names a file.
    pub fn ignores(&self, file: &str) -> bool {
        self.above(file)
            .any(|(declared, rest)| declared.mount.ignores(rest))
    }

    /// Returns the mounts of later layers at the znode of a mount, the lowest first.
    pub fn later(&self, mount: &Mount) -> &[&'a Mount] {
        let layers = self.by_znode.get(&mount.at).map_or(&[][..], Vec::as_slice);
        let place = layers.iter().position(|layer| *layer == mount);
        place.map_or(&[], |place| &layers[place + 1..])
    }

    /// Returns the mounts at and above a file, each with the file's path relative to its `from`.
    fn above<'f>(&self, file: &'f str) -> impl Iterator<Item = (&DeclaredMount, &'f str)> {
        Path::new(file).ancestors().flat_map(move |above| {
            let rest = file[above.as_os_str().len()..].trim_start_matches('/');
            let mounts = self.by_source.get(above).into_iter().flatten();
            mounts.map(move |declared| (declared, rest))
        })
    }
}
