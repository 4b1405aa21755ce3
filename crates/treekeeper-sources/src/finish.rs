//! The last step of joining: turns the draft into the desired tree, encodes each node once and checks the overall
//! limits.
//!
//! This step is independent of overlays.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::{
    ChunkBuilder, DesiredNode, DesiredTree, EncodeError, NodeId, RootScope, Span, Tree, ZnodePath,
    encode_entries,
};
use treekeeper_treefile::{Diagnostic, FileProperty};

use super::draft::{Draft, DraftId, Drafts};
use super::join::{Joined, property_place};
use super::refusal::{self, Limit, Sources};
use super::{Graft, LayerLimits};

/// Returns the desired tree for a draft, or all diagnostics about the files.
pub(super) fn finish(
    joined: Joined,
    base: &ZnodePath,
    limits: &LayerLimits,
) -> Result<Graft, Vec<Diagnostic>> {
    let roots = roots(&joined.drafts);
    let mut finisher = Finisher {
        drafts: joined.drafts,
        sources: &joined.sources,
        limits,
        diagnostics: joined.diagnostics,
        data: ChunkBuilder::default(),
        live_parents: Vec::new(),
    };

    let places = finisher.tree(base);

    if finisher.diagnostics.is_empty() {
        // All data were encoded into one buffer, and each node now gets its slice of it.
        let data = std::mem::take(&mut finisher.data).finish();
        let tree = places.map(|place| DesiredNode {
            data: data.part(place),
        });
        // These znodes occur only as ancestors in paths such as `/a/b`, so they must already exist.
        let live_parents = finisher.live_parents.iter().map(|id| tree.path(*id)).collect();
        Ok(Graft {
            desired: DesiredTree::new(tree, Arc::new(roots)),
            live_parents,
            closed: Vec::new(),
        })
    } else {
        Err(finisher.diagnostics)
    }
}

fn roots(drafts: &Drafts) -> BTreeMap<Box<str>, RootScope> {
    let scope = |trim| if trim { RootScope::Trim } else { RootScope::Keep };
    let tops = drafts.nodes[0].children.iter().map(|child| &drafts.nodes[*child]);
    tops.map(|top| (top.name.clone(), scope(top.trim))).collect()
}

struct Finisher<'a> {
    drafts: Drafts,
    sources: &'a Sources,
    limits: &'a LayerLimits,
    diagnostics: Vec<Diagnostic>,
    /// All nodes' encoded data.
    data: ChunkBuilder,
    live_parents: Vec<NodeId>,
}

/// A node to process next.
struct PendingNode {
    draft: DraftId,
    parent: NodeId,
    depth: usize,
    path_bytes: usize,
}

impl Finisher<'_> {
    /// Returns the tree, with the span of each node's data.
    fn tree(&mut self, base: &ZnodePath) -> Tree<Span> {
        // A draft is a merged node that is not encoded yet. Draft 0 is the root, which does not count.
        let drafts = &self.drafts.nodes[1..];
        let all = drafts.iter().filter(|draft| draft.defined).count();
        let mut tree = Tree::new(Span::default());
        let base_bytes = if base.is_root() { 0 } else { base.as_str().len() };
        let top = PendingNode {
            draft: 0,
            parent: tree.root(),
            depth: base.names().count(),
            path_bytes: base_bytes,
        };
        self.check_child_names(0);

        let mut stack = Vec::new();
        push_children(&self.drafts, &top, tree.root(), &mut stack);
        let mut znodes = 0;
        while let Some(pending) = stack.pop() {
            if self.drafts.nodes[pending.draft].defined {
                znodes += 1;
            }
            // The limit is reported once, at the first znode that exceeds it.
            if self.drafts.nodes[pending.draft].defined && znodes == self.limits.znodes + 1 {
                self.refuse(pending.draft, Limit::Znodes, all);
            }
            self.check(&pending);

            let data = self.data(pending.draft);
            let Draft { name, defined, .. } = &self.drafts.nodes[pending.draft];
            let id = tree.add(pending.parent, name, data);
            if !*defined {
                self.live_parents.push(id);
            }
            push_children(&self.drafts, &pending, id, &mut stack);
        }
        tree
    }

    /// Checks the limits at one node; a limit of paths is reported where a branch first exceeds it.
    fn check(&mut self, pending: &PendingNode) {
        let limits = self.limits;
        let name_bytes = self.drafts.nodes[pending.draft].name.len() + 1;

        if pending.depth == limits.depth + 1 {
            self.refuse(pending.draft, Limit::Depth, pending.depth);
        }
        if pending.path_bytes > limits.path_bytes && pending.path_bytes - name_bytes <= limits.path_bytes {
            self.refuse(pending.draft, Limit::Path, pending.path_bytes);
        }

        self.check_child_names(pending.draft);
    }

    fn check_child_names(&mut self, id: DraftId) {
        let nodes = &self.drafts.nodes;
        let children = &nodes[id].children;
        let bytes: usize = children.iter().map(|child| nodes[*child].name.len()).sum();
        if bytes > self.limits.child_names_bytes {
            self.refuse(id, Limit::ChildNames, bytes);
        }
    }

    /// Reports that a node exceeds a limit.
    fn refuse(&mut self, id: DraftId, limit: Limit, actual: usize) {
        let nodes = &self.drafts.nodes;
        let (path, place) = match nodes[id].children.last() {
            // No line defines the root, so its last child stands for it.
            Some(last) if id == 0 => ("/".to_owned(), nodes[*last].place),
            _ => (self.drafts.path(id), nodes[id].place),
        };

        let (code, message, help) = limit.exceeded(&path, actual);
        let remark = format!("the limit is {}", limit.allowed(self.limits));
        let label = refusal::label(self.sources, place, remark);
        self.diagnostics
            .push(Diagnostic::new(code, message, label).with_help(help));
    }

    /// Encodes the data of a node, removes its properties from the draft, and returns the data's span.
    fn data(&mut self, id: DraftId) -> Span {
        if !self.drafts.nodes[id].defined {
            return Span::default();
        }

        let (properties, owners) = sorted_properties(&mut self.drafts.nodes[id]);
        let place = self.drafts.nodes[id].place;
        let entries = properties.iter().map(|property| (&property.key, &property.value));
        match self.data.add(|out| encode_entries(entries, out)) {
            Ok(span) => {
                let bytes = (span.1 - span.0) as usize;
                if bytes > self.limits.node_data_bytes {
                    self.refuse(id, Limit::Data, bytes);
                }
                span
            }
            Err(error) => {
                // Point at the offending property, which may come from another file than the node.
                let key = match &error {
                    EncodeError::StringValueNotBytes => "string_value",
                    EncodeError::NotUtf8 { key } => key,
                };
                let index = properties
                    .iter()
                    .position(|property| property.key.to_str_lossy() == key);
                let place = index.map_or(place, |index| {
                    let owner = owners.get(index).copied().unwrap_or(place.file);
                    property_place(owner, &properties[index])
                });
                let path = self.drafts.path(id);
                self.diagnostics
                    .push(refusal::not_encodable(self.sources, place, &path, &error));
                Span::default()
            }
        }
    }
}

/// Takes the properties out of a draft, in the order of their keys, and the file of each as in
/// [`Draft::owners`].
fn sorted_properties(draft: &mut Draft) -> (Vec<FileProperty>, Vec<u32>) {
    let mut properties = std::mem::take(&mut draft.properties);
    let owners = std::mem::take(&mut draft.owners);
    if owners.is_empty() {
        properties.sort_unstable_by(|left, right| left.key.cmp(&right.key));
        return (properties, owners);
    }
    let mut owned: Vec<_> = properties.into_iter().zip(owners).collect();
    owned.sort_unstable_by(|left, right| left.0.key.cmp(&right.0.key));
    owned.into_iter().unzip()
}

/// Pushes the children of the current node, the first of them on top.
fn push_children(drafts: &Drafts, step: &PendingNode, id: NodeId, stack: &mut Vec<PendingNode>) {
    for child in drafts.nodes[step.draft].children.iter().rev() {
        let path_bytes = step.path_bytes + drafts.nodes[*child].name.len() + 1;
        stack.push(PendingNode {
            draft: *child,
            parent: id,
            depth: step.depth + 1,
            path_bytes,
        });
    }
}
