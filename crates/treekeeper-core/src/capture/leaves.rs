//! Captures znodes of mounts with layout `leaves`.
//!
//! The syntax modules only propose edits. The reader that a sync uses decides which one is right, so documents,
//! profiles, aliases and layers need no second implementation here.

use super::editor::{Editor, ReadDeployed, Reason};
use super::text::TextFile;
use super::working_copy::{Files, Znodes};
use super::{properties, yaml};
use crate::layer::Declared;
use crate::model::{SharedBytes, ZnodePath};

/// The most definitions of one key, in all layers and documents, that are removed.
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

impl Editor<'_> {
    /// Sets the text of a key where it is defined, or else adds it to the last layer that can take it.
    pub(super) fn write_leaf(
        &mut self,
        path: &ZnodePath,
        data: &SharedBytes,
        layers: &[&Declared],
    ) -> Result<(), Reason> {
        let text = std::str::from_utf8(data).map_err(|_| Reason::because("its data is not UTF-8"))?;
        let files = self.files_of(layers);
        let mut wanted = self.copy.znodes_of(layers, &files).unwrap_or_default();
        wanted.insert(path.clone(), data.clone());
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

    /// Removes every definition of a key that takes effect, or would without the later ones.
    pub(super) fn delete_leaf(
        &mut self,
        path: &ZnodePath,
        layers: &[&Declared],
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
            let all: Vec<(&Declared, Files)> = all.collect();
            let last = all
                .iter()
                .find(|(_, files)| self.is_result(layers, files, &wanted));
            let uncovers_another = |(declared, edited): &&(&Declared, Files)| {
                let of_layer = |files| self.copy.znodes_of(&[declared], files)?.remove(path);
                of_layer(edited) != of_layer(&files)
                    && self.copy.znodes_of(layers, edited).map(without).as_ref() == Some(&wanted)
            };
            let Some((declared, edited)) = last.or_else(|| all.iter().find(uncovers_another)) else {
                break;
            };
            self.take(declared, edited);
            if number > 0 {
                self.check_hidden(read_deployed)?;
            }
            if last.is_some() {
                return Ok(());
            }
        }
        Err(no_edit(layers))
    }

    fn files_of(&self, layers: &[&Declared]) -> Files {
        let names = layers.iter().map(|declared| &declared.mount.from);
        names
            .filter_map(|name| Some((name.clone(), self.files.get(name)?.clone())))
            .collect()
    }

    fn is_result(&self, layers: &[&Declared], files: &Files, wanted: &Znodes) -> bool {
        self.copy.znodes_of(layers, files).as_ref() == Some(wanted)
    }

    fn take(&mut self, declared: &Declared, files: &Files) {
        self.write(&declared.mount.from, files.get(&declared.mount.from).cloned());
    }
}

/// Returns the files with each edit of one layer that may have the result, the least intrusive first.
fn proposals<'a>(
    files: &Files,
    declared: &'a Declared,
    path: &ZnodePath,
    edit: Edit<'_>,
) -> Vec<(&'a Declared, Files)> {
    let mount = &declared.mount;
    let (Some(bytes), Some(key)) = (
        files.get(&mount.from),
        mount.path_of(path).filter(|it| !it.is_empty()),
    ) else {
        return Vec::new();
    };
    let file = TextFile::new(bytes);
    let texts = if mount.from.ends_with(".properties") {
        let keys = properties::Keys::new(&file);
        let key = key.replace('/', ".");
        match edit {
            Edit::Replace(value) => keys.replace(&key, value),
            Edit::Insert(value) => keys.insert(&key, value),
            Edit::InsertLiterally(_) => Vec::new(),
            Edit::Remove => keys.remove(&key),
        }
    } else {
        let keys = yaml::Keys::new(&file.text, mount);
        match edit {
            Edit::Replace(value) => keys.replace(key, value),
            Edit::Insert(value) => keys.insert(key, value, yaml::steps),
            Edit::InsertLiterally(value) => keys.insert(key, value, yaml::literal_steps),
            Edit::Remove => keys.remove(key),
        }
    };
    let with = |bytes: Vec<u8>| {
        let mut files = files.clone();
        files.insert(mount.from.clone(), bytes.into());
        (declared, files)
    };
    texts.iter().map(|text| with(file.with(text))).collect()
}

fn no_edit(layers: &[&Declared]) -> Reason {
    let files: Vec<&str> = layers.iter().map(|it| it.mount.from.as_str()).collect();
    Reason::Inexpressible(format!(
        "no edit of the keys in {} changes this znode alone",
        files.join(", ")
    ))
}
