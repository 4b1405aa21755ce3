//! Writes the live data of znodes back into mounts with layout `files`, which map each file to one znode.

use treekeeper_model::{KEEP_FILE, Mount, NODE_DATA_FILE, SharedBytes, ZnodePath, file_path};
use treekeeper_sources::{DeclaredMount, export_files};

use super::editor::{Editor, ReadDeployed, Reason, alone};
use super::working_copy::below;

impl Editor<'_> {
    /// Writes the data of a znode into the last layer that has a file for it, or else into the last layer.
    pub(super) fn write_mounted(
        &mut self,
        path: &ZnodePath,
        data: &SharedBytes,
        layers: &[&DeclaredMount],
    ) -> Result<(), Reason> {
        // A znode that an export would leave out cannot be stored as a file.
        let (tree, _) = alone(path, data);
        if let Some(left_out) = export_files(&tree, tree.root(), &self.copy.rules.layer_limits)
            .left_out
            .pop()
        {
            return Err(Reason::Inexpressible(left_out.reason));
        }

        let has_file = |layer: &&&DeclaredMount| self.file_with_data(layer, path).is_some();
        let has_directory = |layer: &&&DeclaredMount| self.has_files(layer, path);
        let layer = layers
            .iter()
            .rfind(has_file)
            .or(layers.iter().rfind(has_directory));
        let Some(declared) = layer.or(layers.last()) else {
            unreachable!("a mount has a layer")
        };

        let mount = &declared.mount;
        let mut name = place(&declared.mount, path);
        let is_directory = |name: &str| {
            let mut inside = below(&self.files, name)
                .map(|(path, _)| path)
                .chain(below(&self.copy.others, name).map(|(path, _)| path));
            inside.any(|path| !path.is_empty())
        };
        // A znode that is a directory keeps its own data in a file inside that directory.
        if is_directory(&name) {
            name = self
                .file_with_data(declared, path)
                .unwrap_or_else(|| file_path::below(&name, NODE_DATA_FILE));
        } else if declared.skips(mount.path_of(path).unwrap_or_default()) {
            return Err(Reason::because("the mount ignores files with this name"));
        }

        let above = path.ancestors();
        for ancestor in above.take_while(|it| it.is_within(&mount.at)) {
            // A file becomes a directory. Even empty data override the data of an earlier layer.
            let file = place(mount, &ancestor);
            if let Some(data) = self.files.get(&file).cloned() {
                self.write(&file, None);
                if !data.is_empty()
                    || layers
                        .iter()
                        .any(|it| self.file_with_data(it, &ancestor).is_some())
                {
                    self.write(&file_path::below(&file, NODE_DATA_FILE), Some(data));
                }
            }
        }

        self.write(&name, Some(data.clone()));
        Ok(())
    }

    /// Deletes the file of a znode without children in every layer.
    pub(super) fn delete_mounted(
        &mut self,
        path: &ZnodePath,
        layers: &[&DeclaredMount],
        read_deployed: &mut ReadDeployed<'_>,
    ) -> Result<(), Reason> {
        let files = layers
            .iter()
            .rev()
            .filter_map(|it| Some((*it, self.file_with_data(it, path)?)));
        let mut files: Vec<(&DeclaredMount, String)> = files.collect();
        for (number, (_, file)) in files.iter().enumerate() {
            self.write(file, None);
            // Every file after the first was overridden, so a local change to it has not been detected yet.
            if number > 0 {
                self.check_hidden(read_deployed)?;
            }
        }

        // With `directory_files`, a remaining `.gitkeep` would still create the znode.
        for declared in layers.iter().filter(|declared| declared.mount.directory_files) {
            let marker = file_path::below(&place(&declared.mount, path), KEEP_FILE);
            if self.files.contains_key(&marker) {
                self.write(&marker, None);
                files.push((declared, marker));
            }
        }

        // Git keeps no empty directory: a file must stand for a parent that stays, and no layer may be without files.
        let parent = path.parent().unwrap_or_else(ZnodePath::root);
        for (declared, _) in files {
            let is_kept = layers.iter().any(|it| self.has_files(it, &parent));
            let empty = [(&parent, is_kept), (&declared.mount.at, false)];
            if let Some((znode, _)) = empty
                .iter()
                .find(|(znode, is_kept)| !is_kept && !self.has_files(declared, znode))
            {
                let data = self.znodes.get(*znode).cloned().unwrap_or_default();
                self.write(
                    &file_path::below(&place(&declared.mount, znode), NODE_DATA_FILE),
                    Some(data),
                );
            }
        }
        Ok(())
    }

    /// Returns the file of a layer that holds the data of a znode.
    fn file_with_data(&self, declared: &DeclaredMount, path: &ZnodePath) -> Option<String> {
        let name = place(&declared.mount, path);
        let is_skipped = declared.skips(declared.mount.path_of(path)?);
        let inside = declared
            .mount
            .data_files()
            .iter()
            .map(|file| file_path::below(&name, file));
        let file = if is_skipped { None } else { Some(name.clone()) };
        inside.chain(file).find(|name| self.files.contains_key(name))
    }

    /// Returns whether a layer has files for a znode or its descendants.
    fn has_files(&self, declared: &DeclaredMount, path: &ZnodePath) -> bool {
        let rest = declared.mount.path_of(path).unwrap_or_default();
        let mut files = below(&self.files, &place(&declared.mount, path));
        files.any(|(name, _)| !declared.skips(file_path::below(rest, name).trim_end_matches('/')))
    }
}

fn place(mount: &Mount, path: &ZnodePath) -> String {
    mount.file_of(mount.path_of(path).unwrap_or_default())
}
