//! Export of a live tree as files that mount back to the same tree.

use treekeeper_model::{LiveTree, NODE_DATA_FILE, NodeId, SharedBytes, check_name};
use treekeeper_treefile::{GitFilterOutput, LeftOut};

use crate::LayerLimits;

/// The longest name of a file.
const NAME_BYTES_MAX: usize = 255;
/// Files with a special meaning to git: they would change how their siblings are committed.
const FILES_OF_GIT: [&str; 3] = [".gitattributes", ".gitignore", ".gitmodules"];

/// A live subtree as files.
#[derive(Clone, Debug, Default)]
pub struct ExportedFiles {
    /// The files, sorted by their paths relative to the exported znode; the path is empty if that znode has no
    /// children.
    pub files: Vec<(String, SharedBytes)>,
    /// The znodes that files can't hold, sorted by path. Ephemeral znodes are omitted silently: no sync deletes them.
    pub left_out: Vec<LeftOut>,
}

impl ExportedFiles {
    /// Returns whether a file has CRLF line endings.
    pub fn has_crlf(&self) -> bool {
        let mut files = self.files.iter();
        files.any(|(_, data)| memchr::memmem::find(data, b"\r\n").is_some())
    }
}

/// A znode of the subtree.
struct Place {
    id: NodeId,
    parent: usize,
    is_left_out: bool,
    has_children: bool,
}

/// Returns the subtree at `start` as files that can be mounted within `limits`.
pub fn export_files(tree: &LiveTree, start: NodeId, limits: &LayerLimits) -> ExportedFiles {
    let mut exported = ExportedFiles::default();
    let mut places: Vec<Place> = Vec::new();
    let mut stack = vec![(start, 0)];
    while let Some((id, parent)) = stack.pop() {
        let place = places.len();
        let node = tree.content(id);
        // Find out why the znode cannot be a file. The first znode is the mount point, whose name is not
        // used.
        let reason = match place {
            0 => data_reason(&node.data, limits),
            _ => name_reason(tree.name(id)).or_else(|| data_reason(&node.data, limits)),
        };
        let reason = if node.is_unread() {
            Some("the znode's ACL denies read access".to_owned())
        } else {
            reason
        };

        let is_left_out = reason.is_some() || (place > 0 && node.ephemeral_owner.is_some());
        places.push(Place {
            id,
            parent,
            is_left_out,
            has_children: false,
        });
        if let Some(reason) = reason {
            exported.left_out.push(LeftOut::new(tree, id, reason));
        }
        if !is_left_out {
            stack.extend(tree.children(id).rev().map(|child| (child, place)));
        }
    }

    // A znode of which no child is written is a file, and a directory otherwise.
    for place in (1..places.len()).rev() {
        if !places[place].is_left_out {
            let parent = places[place].parent;
            places[parent].has_children = true;
        }
    }

    // A parent precedes its children, so its path is already known.
    let mut paths: Vec<String> = Vec::with_capacity(places.len());
    for place in &places {
        let path = match paths.get(place.parent).map(String::as_str) {
            None => String::new(),
            Some("") => tree.name(place.id).to_owned(),
            Some(above) => format!("{above}/{}", tree.name(place.id)),
        };
        let data = &tree.content(place.id).data;
        if !place.is_left_out && !place.has_children {
            exported.files.push((path.clone(), data.clone()));
        } else if !place.is_left_out && !data.is_empty() {
            let separator = if path.is_empty() { "" } else { "/" };
            exported
                .files
                .push((format!("{path}{separator}{NODE_DATA_FILE}"), data.clone()));
        }
        paths.push(path);
    }
    exported
}

/// Returns why git can't keep a file of this name, or a mount can't read it.
fn name_reason(name: &str) -> Option<String> {
    // On every platform, git refuses names that some file system treats as `.git`.
    let plain = name.split(':').next().unwrap_or_default();
    let plain = plain.trim_end_matches([' ', '.']).to_ascii_lowercase();
    let reason = if [".git", "git~1"].contains(&plain.as_str()) {
        "git cannot store a file with this name"
    } else if FILES_OF_GIT.contains(&name) {
        "a file with this name has a special meaning to git"
    } else if name == NODE_DATA_FILE {
        "this file name is reserved for the data of its directory"
    } else if name.len() > NAME_BYTES_MAX {
        "a file name is limited to 255 bytes"
    } else {
        return check_name(name).err().map(|error| error.to_string());
    };
    Some(reason.to_owned())
}

fn data_reason(data: &[u8], limits: &LayerLimits) -> Option<String> {
    let bytes = data.len();
    let allowed = limits.node_data_bytes;
    if bytes > allowed {
        return Some(format!(
            "the znode's data is {bytes} bytes, which exceeds limits.node_data_bytes ({allowed})"
        ));
    }
    GitFilterOutput::of(data).map(|it| format!("the znode's data is {}, which cannot be mounted", it.what))
}
