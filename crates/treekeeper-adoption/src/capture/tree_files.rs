//! Capture of znodes in tree files, property by property.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::{
    KeyOrder, NodeData, Properties, SharedBytes, SourceFile, Text, Value, ZnodePath, decode, encode,
    file_path,
};
use treekeeper_sources::{NodeOrigins, Origin, origins};
use treekeeper_treefile::{self as treefile, FileValues, PrintOptions, edit};

use super::batch::Splice;
use super::editor::{Editor, ReadDeployed, Reason, alone, is_same};
use super::text::TextFile;

/// The property whose value, if it is the only one, is the data of its znode.
const TEXT: &str = "string_value";

/// A property with the statement that defines it.
struct PropertyStatement {
    key: Text,
    value: Value,
    statement: String,
}

impl Editor<'_> {
    /// Edits the properties in which the live data differ from the deployed data, and returns the resulting data.
    pub(super) fn change_in_tree_files(
        &mut self,
        path: &ZnodePath,
        [ours, deployed, live]: [&SharedBytes; 3],
        read_deployed: &mut ReadDeployed<'_>,
    ) -> Result<SharedBytes, Reason> {
        // `ours` is the znode's data in the working copy, and `found` has the statements that define it.
        // `spelled` has the statements that an export would write for the live data.
        let found = self.origins(path).ok_or(Reason::Conflict)?;
        let mut spelled = self.spelled(path, live)?;

        // A znode whose only property is `string_value` (`TEXT`) holds that value as raw data. If the files
        // (`text`) or the live data (`is_text`) have that form, the data cannot be merged by property and are
        // replaced as a whole.
        let text = found
            .properties
            .first()
            .filter(|it| it.key == TEXT && found.properties.len() == 1);
        let is_text = matches!(spelled.as_slice(), [only] if only.key == TEXT);
        let (keys, result): (BTreeSet<Text>, _) = if text.is_some() || is_text {
            // Replacing the data would lose a local edit. `false` compares decoded data instead of bytes.
            if !is_same(Some(ours), Some(deployed), false) {
                return Err(Reason::Conflict);
            }
            // An export would split live JSON into properties. If the author wrote JSON as one string, or
            // refers to a file with `@"path"`, keep that form and store the live bytes unchanged.
            let is_json = matches!(decode(ours), NodeData::Properties(it) if !it.is_empty());
            if text.is_some_and(|text| is_json || file_of_value(&text.origin).is_some()) {
                spelled = vec![spell(TEXT.into(), Value::Bytes(live.to_vec().into()))];
            }
            // List the old and the new keys, so that the loop below also removes the obsolete properties.
            let old = found.properties.iter().map(|it| &it.key);
            (
                old.chain(spelled.iter().map(|it| &it.key)).cloned().collect(),
                live.clone(),
            )
        } else {
            // A three-way merge returns the keys to edit, and fails if both sides changed a key differently.
            merged([ours, deployed, live].map(|data| decode(data).into_properties()))?
        };

        for key in keys {
            match spelled.iter().find(|it| it.key == key) {
                Some(property) => self.set_property(path, property)?,
                None => self.remove_property(path, &key, read_deployed)?,
            }
        }
        Ok(result)
    }

    /// Adds a znode to the last file that defines its parent.
    pub(super) fn add_to_tree_files(&mut self, path: &ZnodePath, data: &SharedBytes) -> Result<(), Reason> {
        let exported = self.exported(path, data)?;
        let parent = path
            .parent()
            .and_then(|parent| self.origins(&parent)?.nodes.pop());
        let parent = parent.ok_or_else(|| Reason::because("no tree file defines the znode's parent"))?;
        self.edit_at(&parent, |text, at| edit::add_node(text, at, &exported));
        Ok(())
    }

    /// Removes a znode without children from every file that defines it.
    pub(super) fn delete_in_tree_files(
        &mut self,
        path: &ZnodePath,
        read_deployed: &mut ReadDeployed<'_>,
    ) -> Result<(), Reason> {
        let found = self
            .origins(path)
            .ok_or_else(|| Reason::because("the znode exists only as an ancestor of a mount"))?;
        if self.batch.is_some() && found.nodes.len() > 1 {
            return Err(Reason::NOT_IN_BATCH);
        }
        // Remove the last definition first, so that the offsets of the others stay valid.
        for (number, node) in found.nodes.iter().rev().enumerate() {
            self.edit_lines_at(node, edit::remove_node);
            if number > 0 {
                self.check_hidden(read_deployed)?;
            }
        }
        Ok(())
    }

    fn set_property(
        &mut self,
        path: &ZnodePath,
        PropertyStatement {
            key,
            value,
            statement,
        }: &PropertyStatement,
    ) -> Result<(), Reason> {
        let found = self.origins(path).ok_or(Reason::Conflict)?;
        let Some(old) = found.properties.iter().find(|it| it.key == *key) else {
            let node = found.nodes.last().ok_or(Reason::Conflict)?;
            self.edit_at(node, |text, at| edit::add_property(text, at, statement));
            return Ok(());
        };
        match (file_of_value(&old.origin), value) {
            (Some(file), Value::String(text)) => self.write(&file, Some(text.as_bytes().into())),
            (Some(file), Value::Bytes(bytes)) => self.write(&file, Some(bytes.clone().into())),
            _ => self.edit_lines_at(&old.origin, |text, at| {
                edit::set_property(text, at, value, statement)
            }),
        }
        Ok(())
    }

    /// Removes a property, and the definitions that it overrides.
    fn remove_property(
        &mut self,
        path: &ZnodePath,
        key: &Text,
        read_deployed: &mut ReadDeployed<'_>,
    ) -> Result<(), Reason> {
        for number in 0..self.copy.tree_files.len() {
            let found = self.origins(path).ok_or(Reason::Conflict)?;
            let Some(property) = found.properties.iter().find(|it| it.key == *key) else {
                break;
            };
            self.edit_lines_at(&property.origin, edit::remove_property);
            if self.batch.is_some() {
                if !property.overridden.is_empty() {
                    return Err(Reason::NOT_IN_BATCH);
                }
                return Ok(());
            }
            if number > 0 {
                self.check_hidden(read_deployed)?;
            }
        }
        Ok(())
    }

    /// Makes an edit that needs only the statement and its nested lines, so that a batch does not copy the whole file.
    fn edit_lines_at(&mut self, origin: &Origin, edit: impl FnOnce(&str, usize) -> String) {
        let Some(batch) = &mut self.batch else {
            return self.edit_at(origin, edit);
        };
        let name = &origin.source.name;
        let at = origin.span().start;
        let file = batch.text(&self.files, name);
        let part = edit::lines_at(&file.text, at);
        let with = edit(&file.text[part.clone()], at - part.start);
        let file = name.clone();
        batch.pending.push(Splice { file, part, with });
    }

    fn edit_at(&mut self, origin: &Origin, edit: impl FnOnce(&str, usize) -> String) {
        let name = &origin.source.name;
        if let Some(batch) = &mut self.batch {
            let file = batch.text(&self.files, name);
            let edited = edit(&file.text, origin.span().start);
            return batch.pending.push(Splice::between(name, &file.text, &edited));
        }
        let bytes = self.files.get(name).cloned().unwrap_or_default();
        let file = TextFile::new(&bytes);
        self.write(
            name,
            Some(file.with(&edit(&file.text, origin.span().start)).into()),
        );
    }

    /// Returns the current definitions of a znode in the files; offsets refer to a [`TextFile`].
    fn origins(&mut self, path: &ZnodePath) -> Option<NodeOrigins> {
        let stale = std::mem::take(&mut self.stale);
        for (place, name) in self.copy.tree_files.iter().enumerate() {
            if place < self.trees.len() && !stale.contains(name) {
                continue;
            }
            let tree = self.parsed(name, TextFile::new(self.files.get(name)?).text);
            match self.trees.get_mut(place) {
                Some(old) => *old = tree,
                None => self.trees.push(tree),
            }
        }
        origins(&self.trees, &self.copy.rules, path)
    }

    fn parsed(&self, name: &str, text: String) -> treefile::FileTree {
        let name = name.to_owned();
        let bytes = text.into_bytes();
        treefile::parse_with(
            Arc::new(SourceFile { name, bytes }),
            &self.copy.rules.parse_limits,
            &FileValues::Names,
        )
        .0
    }

    /// Returns a znode alone as a tree file.
    fn exported(&self, path: &ZnodePath, data: &SharedBytes) -> Result<String, Reason> {
        let (tree, id) = alone(path, data);
        let order = if self.zc_zk_trees.covers(path) {
            KeyOrder::Ignored
        } else {
            KeyOrder::Counts
        };
        let options = PrintOptions {
            lossless: Some(order),
            ..PrintOptions::default()
        };
        let mut exported = treefile::export(&tree, id, &options, &self.copy.rules.parse_limits);
        match exported.left_out.pop() {
            Some(left_out) => Err(Reason::Inexpressible(left_out.reason)),
            None => Ok(exported.text),
        }
    }

    /// Returns the properties that stand for data, as an export writes them.
    fn spelled(&self, path: &ZnodePath, data: &SharedBytes) -> Result<Vec<PropertyStatement>, Reason> {
        let text = self.exported(path, data)?;
        let node = self.parsed("export.zk", text.clone()).nodes.pop();
        let properties = node.map(|node| node.properties).unwrap_or_default().into_iter();
        let spelled = properties.map(|property| {
            if edit::is_node(&text, property.at as usize) {
                spell(property.key, property.value)
            } else {
                PropertyStatement {
                    statement: edit::statement_at(&text, property.at as usize).to_owned(),
                    key: property.key,
                    value: property.value,
                }
            }
        });
        Ok(spelled.collect())
    }
}

/// Returns the keys that drift has changed and the working copy hasn't, and the data with both kinds of changes.
fn merged([ours, deployed, live]: [Properties; 3]) -> Result<(BTreeSet<Text>, SharedBytes), Reason> {
    let mut ours = BTreeMap::from_iter(ours.into_entries());
    let deployed = BTreeMap::from_iter(deployed.into_entries());
    let live = BTreeMap::from_iter(live.into_entries());
    let mut keys = BTreeSet::new();
    for key in deployed.keys().chain(live.keys()) {
        if live.get(key) == deployed.get(key) || live.get(key) == ours.get(key) {
            continue;
        }
        if ours.get(key) != deployed.get(key) {
            return Err(Reason::Conflict);
        }
        keys.insert(key.clone());
        match live.get(key) {
            Some(value) => ours.insert(key.clone(), value.clone()),
            None => ours.remove(key),
        };
    }
    let data = encode(&Properties::from_entries(ours.into_iter().collect())).map_err(|_| Reason::Conflict)?;
    Ok((keys, data.into()))
}

/// Spells a property whose key needs no quotes.
fn spell(key: Text, value: Value) -> PropertyStatement {
    let statement = format!("{} = {}", key.to_str_lossy(), edit::expression(&value));
    PropertyStatement {
        key,
        value,
        statement,
    }
}

/// Returns the file that is the value of a property, if its line names one.
fn file_of_value(origin: &Origin) -> Option<String> {
    let path = treefile::named_in(std::str::from_utf8(&origin.source.bytes[origin.span()]).ok()?)?;
    Some(file_path::below(
        treefile::directory_of(&origin.source.name),
        &path,
    ))
}
