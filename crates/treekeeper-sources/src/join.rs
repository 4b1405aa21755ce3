//! Joining of parsed files into one draft of the tree.
//!
//! This step encodes nothing and checks only semantic rules: which file may define which znode.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::{Layers, Overlay, RESERVED_ROOTS, SourceFile, ZnodePath};
use treekeeper_treefile::{Diagnostic, FileNode, FileProperty, FileTree};

use super::draft::{Draft, DraftId, Drafts, Place};
use super::refusal;

/// The handling of a path such as `/a/b` when no file defines `/a`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Parents {
    Defined,
    /// The parent need not be defined, but must exist in the live tree.
    MayLive,
}

/// The result of joining all files.
pub(super) struct Joined {
    pub drafts: Drafts,
    pub sources: Vec<Arc<SourceFile>>,
    pub diagnostics: Vec<Diagnostic>,
}

/// Joins `files`: `.zk` first, then `.zkx`, each group in the byte order of the names; then the files of later layers
/// in the same order, all of them as overlays.
pub(super) fn join(
    mut files: Vec<FileTree>,
    overlay: Overlay,
    layers: &Layers,
    base: &ZnodePath,
    parents: Parents,
) -> Joined {
    let is_overlay = |name: &str| name.ends_with(".zkx");
    files.sort_by_cached_key(|file| {
        let name = &file.source.name;
        (layers.rank(name), is_overlay(name), name.clone())
    });
    let ranks: Vec<usize> = files.iter().map(|file| layers.rank(&file.source.name)).collect();
    let is_base = |(file, rank): &(&FileTree, &usize)| **rank == 0 && !is_overlay(&file.source.name);
    let base_count = files.iter().zip(&ranks).take_while(is_base).count();

    let mut joiner = Joiner {
        drafts: Drafts::new(files.iter().map(|file| file.nodes.len()).sum()),
        sources: files.iter().map(|file| file.source.clone()).collect(),
        files: files.into_iter().map(|file| file.nodes).collect(),
        base_count,
        ranks,
        overlay,
        base: base.clone(),
        parents,
        waiting: BTreeMap::new(),
        diagnostics: Vec::new(),
    };
    joiner.run();

    Joined {
        drafts: joiner.drafts,
        sources: joiner.sources,
        diagnostics: joiner.diagnostics,
    }
}

/// A node of a file.
#[derive(Clone, Copy, Debug)]
struct FileNodeRef {
    file: usize,
    node: usize,
}

struct Joiner {
    drafts: Drafts,
    files: Vec<Vec<FileNode>>,
    sources: Vec<Arc<SourceFile>>,
    base_count: usize,
    /// The layer of each file.
    ranks: Vec<usize>,
    overlay: Overlay,
    base: ZnodePath,
    parents: Parents,
    /// Nodes written as paths, by depth, path and file, so that parents come before children.
    waiting: BTreeMap<(usize, String, usize, usize), FileNodeRef>,
    diagnostics: Vec<Diagnostic>,
}

impl Joiner {
    fn run(&mut self) {
        for file in 0..self.base_count {
            self.lay(FileNodeRef { file, node: 0 }, 0);
        }
        self.decide();
        self.give_up_waiting();
        for file in self.base_count..self.files.len() {
            self.lay(FileNodeRef { file, node: 0 }, 0);
            self.decide();
        }
        self.give_up_waiting();
    }

    /// Adds the descendants of a file's node below `target`.
    fn lay(&mut self, written: FileNodeRef, target: DraftId) {
        let file = written.file;
        let mut stack = vec![(written.node, target)];
        while let Some((node, target)) = stack.pop() {
            let mut children = std::mem::take(&mut self.files[file][node].children);
            if children
                .iter()
                .any(|child| self.files[file][*child as usize].name.contains('/'))
            {
                let (paths, names) = children
                    .into_iter()
                    .partition(|child| self.files[file][*child as usize].name.contains('/'));
                children = names;
                self.wait(file, paths, target);
            }
            let nodes = &self.files[file];
            let name = |child: &u32| &nodes[*child as usize].name;
            if !children.is_sorted_by(|left, right| name(left) <= name(right)) {
                children.sort_by(|left, right| name(left).cmp(name(right)));
            }
            self.lay_siblings(file, &children, target, &mut stack);
        }
    }

    /// Merges siblings, sorted by name, into the children that `target` already has.
    fn lay_siblings(
        &mut self,
        file: usize,
        siblings: &[u32],
        target: DraftId,
        stack: &mut Vec<(usize, DraftId)>,
    ) {
        let old = std::mem::take(&mut self.drafts.nodes[target].children);
        let mut all = Vec::with_capacity(old.len() + siblings.len());
        let mut old = old.into_iter().peekable();
        for node in siblings.iter().map(|node| *node as usize) {
            let written = FileNodeRef { file, node };
            // Draft 0 is the root, so this is a top-level node.
            if target == 0 && self.refuse_reserved(written, None) {
                continue;
            }

            let name = &self.files[file][node].name;
            while let Some(before) = old.next_if(|child| self.drafts.nodes[*child].name < *name) {
                all.push(before);
            }
            // A twin is an existing child with the same name, which this node overlays.
            let twin = old.next_if(|child| self.drafts.nodes[*child].name == *name);
            // The parser rejects duplicate siblings, but hand-built trees may have them.
            let twin_of_sibling = all
                .last()
                .copied()
                .filter(|child| self.drafts.nodes[*child].name == *name);

            let id = match twin.or(twin_of_sibling) {
                Some(twin) => self.lay_over(written, twin),
                None => Some(self.create(written, target)),
            };
            if twin_of_sibling.is_none() {
                all.extend(twin.or(id));
            }
            if let Some(id) = id
                && !self.files[file][node].children.is_empty()
            {
                stack.push((node, id));
            }
        }

        all.extend(old);
        self.drafts.nodes[target].children = all;
    }

    /// Turns a node of a file into a new draft, which is not yet among the parent's children.
    fn create(&mut self, written: FileNodeRef, parent: DraftId) -> DraftId {
        let place = self.place(written);
        let node = &mut self.files[written.file][written.node];
        let name = match node.name.rsplit('/').find(|part| !part.is_empty()) {
            Some(part) if part.len() != node.name.len() => part.into(),
            _ => std::mem::take(&mut node.name),
        };
        let properties = std::mem::take(&mut node.properties);
        let id = self.add_draft(name, parent, place);
        self.drafts.nodes[id].defined = true;
        self.drafts.nodes[id].properties = properties;
        id
    }

    /// Adds a draft that is not defined, and that its parent does not list yet.
    fn add_draft(&mut self, name: Box<str>, parent: DraftId, place: Place) -> DraftId {
        let trim = !self.sources[place.file as usize].name.ends_with(".zkx");
        self.drafts.nodes.push(Draft {
            name,
            parent,
            place,
            trim,
            ..Draft::default()
        });
        self.drafts.nodes.len() - 1
    }

    /// Overlays a node of a file on the existing draft at its path, if that is allowed.
    fn lay_over(&mut self, written: FileNodeRef, id: DraftId) -> Option<DraftId> {
        let place = self.place(written);
        let first = self.drafts.nodes[id].place;
        // The node has only occurred as an ancestor in a longer path, so this is its first definition.
        if !self.drafts.nodes[id].defined {
            let draft = &mut self.drafts.nodes[id];
            draft.place = place;
            draft.defined = true;
            draft.properties = std::mem::take(&mut self.files[written.file][written.node].properties);
            return Some(id);
        }

        // Only an overlay may define a znode again, and only one that another file has defined.
        if written.file < self.base_count || first.file == place.file {
            let path = self.drafts.path(id);
            let at_top = self.drafts.nodes[id].parent == 0;
            self.diagnostics.push(if at_top && first.file != place.file {
                refusal::root_twice(&self.sources, place, first, path.trim_start_matches('/'))
            } else {
                refusal::node_twice(&self.sources, place, first, &path)
            });
            return None;
        }

        match self.overlay {
            Overlay::Replace => self.replace(written, id, place),
            Overlay::Merge => self.merge(written, id, place),
        }
        Some(id)
    }

    fn replace(&mut self, written: FileNodeRef, id: DraftId, place: Place) {
        let draft = &mut self.drafts.nodes[id];
        // A path that had to wait for its parent must not override a file that comes after its own.
        if place.file >= draft.place.file {
            draft.properties = std::mem::take(&mut self.files[written.file][written.node].properties);
            draft.place = place;
        }
    }

    /// Overlays the properties of an overlay's node on a draft's, one by one, both in the order of their
    /// keys.
    fn merge(&mut self, written: FileNodeRef, id: DraftId, place: Place) {
        let mut added = std::mem::take(&mut self.files[written.file][written.node].properties);
        added.sort_by(|left, right| left.key.cmp(&right.key));

        // The properties may now come from different files, so each one records its own.
        let draft = &mut self.drafts.nodes[id];
        if draft.owners.is_empty() {
            draft.owners = vec![draft.place.file; draft.properties.len()];
        }
        draft.place = place;
        let owners = std::mem::take(&mut draft.owners);
        let mut old: Vec<_> = std::mem::take(&mut draft.properties)
            .into_iter()
            .zip(owners)
            .collect();
        old.sort_by(|left, right| left.0.key.cmp(&right.0.key));

        let mut merged = Vec::with_capacity(old.len() + added.len());
        let mut old = old.into_iter().peekable();
        for property in added {
            while let Some(before) = old.next_if(|other| other.0.key < property.key) {
                merged.push(before);
            }
            if let Some((other, owner)) = old.next_if(|other| other.0.key == property.key) {
                // Two overlays of the same layer must not set a property to different values.
                self.check_override(id, place.file, &property, owner, &other);
            }
            merged.push((property, place.file));
        }
        merged.extend(old);

        let draft = &mut self.drafts.nodes[id];
        (draft.properties, draft.owners) = merged.into_iter().unzip();
    }

    /// Refuses a property that another overlay of the same layer has set to another value.
    fn check_override(
        &mut self,
        id: DraftId,
        new_file: u32,
        new: &FileProperty,
        old_file: u32,
        old: &FileProperty,
    ) {
        let is_of_layer = self.ranks[old_file as usize] == self.ranks[new_file as usize];
        if old_file as usize >= self.base_count && is_of_layer && old.value != new.value {
            let here = property_place(new_file, new);
            let there = property_place(old_file, old);
            let path = self.drafts.path(id);
            let key = new.key.to_str_lossy();
            self.diagnostics
                .push(refusal::overlays_differ(&self.sources, here, there, &path, &key));
        }
    }

    /// Defers nodes that are written as paths until their parents exist.
    fn wait(&mut self, file: usize, paths: Vec<u32>, target: DraftId) {
        let below = self.drafts.path(target);
        for node in paths.into_iter().map(|node| node as usize) {
            let written = FileNodeRef { file, node };
            let name = &self.files[file][node].name;
            let parts: Vec<&str> = name.split('/').filter(|part| !part.is_empty()).collect();
            let Some(first) = parts.first() else {
                self.diagnostics
                    .push(refusal::nameless(&self.sources, self.place(written)));
                continue;
            };
            let root = first.to_string();
            let path = parts.iter().fold(below.clone(), |path, part| path + "/" + part);
            if target == 0 && self.refuse_reserved(written, Some(&root)) {
                continue;
            }
            self.waiting
                .insert((path.matches('/').count(), path, file, node), written);
        }
    }

    /// Adds the waiting paths whose parents exist.
    fn decide(&mut self) {
        let mut undecided = BTreeMap::new();
        while let Some((key, written)) = self.waiting.pop_first() {
            match self.parent_of(&key.1) {
                Some(parent) => self.place_path(written, &key.1, parent),
                None => {
                    undecided.insert(key, written);
                }
            }
        }
        self.waiting = undecided;
    }

    /// Refuses the paths that are still deferred, or assumes that their parents are live.
    fn give_up_waiting(&mut self) {
        while let Some((key, written)) = self.waiting.pop_first() {
            let path = &key.1;
            let parent = match (self.parent_of(path), self.parents) {
                (Some(parent), _) => parent,
                (None, Parents::MayLive) => self.assume_live_parents(path, written),
                (None, Parents::Defined) => {
                    let parent = &path[..path.rfind('/').unwrap_or(0)];
                    let place = self.place(written);
                    self.diagnostics
                        .push(refusal::parent_missing(&self.sources, place, path, parent));
                    continue;
                }
            };
            self.place_path(written, path, parent);
        }
    }

    fn parent_of(&self, path: &str) -> Option<DraftId> {
        let (parent, _) = path.rsplit_once('/')?;
        parent
            .split('/')
            .skip(1)
            .try_fold(0, |node, name| self.drafts.child(node, name).ok())
    }

    /// Returns the parent of `path`, created with all of its ancestors where no file defines them.
    fn assume_live_parents(&mut self, path: &str, written: FileNodeRef) -> DraftId {
        let place = self.place(written);
        let parent = path.rsplit_once('/').map_or("", |(parent, _)| parent);
        parent
            .split('/')
            .skip(1)
            .fold(0, |node, name| match self.drafts.child(node, name) {
                Ok(child) => child,
                Err(at) => {
                    let id = self.add_draft(name.into(), node, place);
                    self.drafts.nodes[node].children.insert(at, id);
                    id
                }
            })
    }

    /// Adds a node that is written as a path, and its descendants.
    fn place_path(&mut self, written: FileNodeRef, path: &str, parent: DraftId) {
        let name = path.rsplit('/').next().unwrap_or_default();
        let id = match self.drafts.child(parent, name) {
            Ok(twin) => self.lay_over(written, twin),
            Err(at) => {
                let id = self.create(written, parent);
                self.drafts.nodes[parent].children.insert(at, id);
                Some(id)
            }
        };
        if let Some(id) = id {
            self.lay(written, id);
        }
    }

    /// Refuses a top-level node of a file if its name, `root` where it is a path, is reserved.
    fn refuse_reserved(&mut self, written: FileNodeRef, root: Option<&str>) -> bool {
        let name = root.unwrap_or(&self.files[written.file][written.node].name);
        // Names such as `zookeeper` are reserved only at the root. Below another base, only the base matters.
        let refused = if self.base.is_root() {
            RESERVED_ROOTS.contains(&name)
        } else {
            self.base.is_reserved()
        };
        if refused {
            let root = self.base.names().next().unwrap_or(name);
            self.diagnostics
                .push(refusal::reserved(&self.sources, self.place(written), root));
        }
        refused
    }

    fn place(&self, written: FileNodeRef) -> Place {
        let node = &self.files[written.file][written.node];
        Place {
            file: written.file as u32,
            at: node.at,
            length: node.name.len() as u32 + 1,
        }
    }
}

/// Returns the location of a property's name.
pub(super) fn property_place(file: u32, property: &FileProperty) -> Place {
    let key = property.key.as_bytes();
    let name = key
        .strip_suffix(b" ->")
        .or(key.strip_suffix(b" =>"))
        .unwrap_or(key);
    Place {
        file,
        at: property.at,
        length: name.len() as u32,
    }
}
