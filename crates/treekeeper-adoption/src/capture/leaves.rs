//! Capture of znodes in mounts with layout `leaves`.
//!
//! The syntax modules only propose edits. The reader that a sync uses decides which edit is right, so documents,
//! profiles, aliases and layers need no second implementation here.

use std::collections::BTreeMap;

use treekeeper_model::{Layout, Mount, SharedBytes, ZnodePath};
use treekeeper_sources::DeclaredMount;

use super::batch::{Batch, Splice};
use super::editor::{DriftedZnode, Editor, ReadDeployed, Reason};
use super::text::TextFile;
use super::working_copy::{Files, Znodes};
use super::{properties, yaml};

/// The maximum number of definitions of one key, in all layers and documents, that are removed.
const DEFINITIONS_MAX: usize = 32;

/// The edits of a key, in the order in which they are tried.
#[derive(Clone, Copy)]
enum Edit<'a> {
    Replace(&'a str),
    Insert(&'a str),
    /// As `Insert`, with `name[0]` as a key and not as an item of a list.
    InsertLiterally(&'a str),
    Remove,
}

/// The keys of a file, in either syntax.
enum Keys<'a> {
    Properties(properties::Keys<'a>),
    Yaml(yaml::Keys<'a>),
}

impl<'a> Keys<'a> {
    fn new(file: &'a TextFile, mount: &'a Mount) -> Keys<'a> {
        if mount.from.ends_with(".properties") {
            Keys::Properties(properties::Keys::new(file))
        } else {
            Keys::Yaml(yaml::Keys::new(&file.text, mount))
        }
    }

    /// Returns the text after each way to make an edit, the least intrusive first.
    fn edited(&self, mount: &Mount, path: &ZnodePath, edit: Edit<'_>) -> Vec<String> {
        let Some(key) = mount.path_of(path) else {
            return Vec::new();
        };
        let dotted = key.replace('/', ".");
        match (self, edit) {
            (Keys::Properties(keys), Edit::Replace(value)) => keys.replace(&dotted, value),
            (Keys::Properties(keys), Edit::Insert(value)) => keys.insert(&dotted, value),
            (Keys::Properties(_), Edit::InsertLiterally(_)) => Vec::new(),
            (Keys::Properties(keys), Edit::Remove) => keys.remove(&dotted),
            (Keys::Yaml(keys), Edit::Replace(value)) => keys.replace(key, value),
            (Keys::Yaml(keys), Edit::Insert(value)) => keys.insert(key, value, yaml::steps),
            (Keys::Yaml(keys), Edit::InsertLiterally(value)) => keys.insert(key, value, yaml::literal_steps),
            (Keys::Yaml(keys), Edit::Remove) => keys.remove(key),
        }
    }
}

impl Editor<'_> {
    /// Returns a batch with the first edit that would be tried for each of these znodes that is a key.
    pub(super) fn propose_leaves(&self, drift: &[&DriftedZnode]) -> Batch {
        let mut by_mount: BTreeMap<&ZnodePath, Vec<&DriftedZnode>> = BTreeMap::new();
        for drifted in drift {
            if let Some(last) = self
                .layers_at(&drifted.path)
                .pop()
                .filter(|it| it.mount.layout == Layout::Leaves)
            {
                by_mount.entry(&last.mount.at).or_default().push(drifted);
            }
        }

        let mut batch = Batch::default();
        for (at, drift) in by_mount {
            // Parse each file once for all of its keys. The last layer comes first, because it takes effect.
            let mounts = self.layers_at(at).into_iter().rev().map(|it| &it.mount);
            let mounts = mounts.filter(|it| self.files.contains_key(&it.from));
            let files: Vec<_> = mounts.map(|it| (it, batch.text(&self.files, &it.from))).collect();
            let layers: Vec<_> = files
                .iter()
                .map(|(mount, file)| (mount, file, Keys::new(file, mount)))
                .collect();

            for drifted in drift {
                let edits = match drifted.live.as_deref().map(std::str::from_utf8) {
                    Some(Ok(text)) => vec![Edit::Replace(text), Edit::Insert(text)],
                    // Binary data cannot be the value of a key; `write_leaf` reports that.
                    Some(Err(_)) => Vec::new(),
                    None => vec![Edit::Remove],
                };
                let mut tried = edits
                    .into_iter()
                    .flat_map(|edit| layers.iter().map(move |layer| (edit, layer)));
                let splice = tried.find_map(|(edit, (mount, file, keys))| {
                    let edited = keys.edited(mount, &drifted.path, edit).into_iter().next()?;
                    Some(Splice::between(&mount.from, &file.text, &edited))
                });
                if let Some(splice) = splice {
                    batch.leaves.insert(drifted.path.clone(), splice);
                }
            }
        }
        batch
    }

    /// Makes the edit that the batch has proposed for a key.
    pub(super) fn take_proposed_leaf(&mut self, path: &ZnodePath) -> Result<(), Reason> {
        let batch = self.batch.as_mut().ok_or(Reason::NOT_IN_BATCH)?;
        batch
            .pending
            .push(batch.leaves.remove(path).ok_or(Reason::NOT_IN_BATCH)?);
        Ok(())
    }

    /// Sets the text of a key where it is defined, or else adds it to the last layer that can take it.
    pub(super) fn write_leaf(
        &mut self,
        path: &ZnodePath,
        data: &SharedBytes,
        layers: &[&DeclaredMount],
    ) -> Result<(), Reason> {
        let text = std::str::from_utf8(data).map_err(|_| Reason::because("the znode's data is not UTF-8"))?;
        let files = self.files_of(layers);
        let mut wanted = self.copy.znodes_of(layers, &files).unwrap_or_default();
        wanted.insert(path.clone(), data.clone());

        // Take the first candidate edit after which the files evaluate to exactly the wanted znodes.
        // `InsertLiterally` writes `name[0]` as a key instead of a list item.
        for edit in [
            Edit::Replace(text),
            Edit::Insert(text),
            Edit::InsertLiterally(text),
        ] {
            let mut proposals = layers
                .iter()
                .rev()
                .flat_map(|it| proposals(&files, it, path, edit));
            if let Some((declared, files)) =
                proposals.find(|(_, files)| self.is_result(layers, files, &wanted))
            {
                self.take(declared, &files);
                return Ok(());
            }
        }
        Err(no_edit(layers))
    }

    /// Removes every definition of a key that takes effect, or would take effect without the later definitions.
    pub(super) fn delete_leaf(
        &mut self,
        path: &ZnodePath,
        layers: &[&DeclaredMount],
        read_deployed: &mut ReadDeployed<'_>,
    ) -> Result<(), Reason> {
        let without = |mut znodes: Znodes| {
            znodes.remove(path);
            znodes
        };
        let wanted = without(self.copy.znodes_of(layers, &self.files).unwrap_or_default());

        for number in 0..DEFINITIONS_MAX {
            let files = self.files_of(layers);
            let all = layers
                .iter()
                .rev()
                .flat_map(|it| proposals(&files, it, path, Edit::Remove));
            let all: Vec<(&DeclaredMount, Files)> = all.collect();

            // Prefer the edit that removes the znode; otherwise, uncover the next overridden definition.
            let last = all
                .iter()
                .find(|(_, files)| self.is_result(layers, files, &wanted));
            let uncovers_another = |(declared, edited): &&(&DeclaredMount, Files)| {
                let of_layer = |files| self.copy.znodes_of(&[declared], files)?.remove(path);
                of_layer(edited) != of_layer(&files)
                    && self.copy.znodes_of(layers, edited).map(without).as_ref() == Some(&wanted)
            };
            let Some((declared, edited)) = last.or_else(|| all.iter().find(uncovers_another)) else {
                break;
            };

            self.take(declared, edited);
            // This definition was overridden, so a local change to it has not been detected yet.
            if number > 0 {
                self.check_hidden(read_deployed)?;
            }
            if last.is_some() {
                return Ok(());
            }
        }
        Err(no_edit(layers))
    }

    fn files_of(&self, layers: &[&DeclaredMount]) -> Files {
        let names = layers.iter().map(|declared| &declared.mount.from);
        names
            .filter_map(|name| Some((name.clone(), self.files.get(name)?.clone())))
            .collect()
    }

    fn is_result(&self, layers: &[&DeclaredMount], files: &Files, wanted: &Znodes) -> bool {
        self.copy.znodes_of(layers, files).as_ref() == Some(wanted)
    }

    fn take(&mut self, declared: &DeclaredMount, files: &Files) {
        self.write(&declared.mount.from, files.get(&declared.mount.from).cloned());
    }
}

/// Returns the files with each edit of one layer that may have the result, the least intrusive first.
fn proposals<'a>(
    files: &Files,
    declared: &'a DeclaredMount,
    path: &ZnodePath,
    edit: Edit<'_>,
) -> Vec<(&'a DeclaredMount, Files)> {
    let mount = &declared.mount;
    let Some(bytes) = files.get(&mount.from) else {
        return Vec::new();
    };
    let file = TextFile::new(bytes);
    let texts = Keys::new(&file, mount).edited(mount, path, edit);
    let with = |bytes: Vec<u8>| {
        let mut files = files.clone();
        files.insert(mount.from.clone(), bytes.into());
        (declared, files)
    };
    texts.iter().map(|text| with(file.with(text))).collect()
}

fn no_edit(layers: &[&DeclaredMount]) -> Reason {
    let files: Vec<&str> = layers.iter().map(|it| it.mount.from.as_str()).collect();
    Reason::Inexpressible(format!(
        "no edit of the keys in {} changes only this znode",
        files.join(", ")
    ))
}
