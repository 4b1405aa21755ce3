//! A live subtree as the input of a rendered file: properties by name, resolved property links, and children.
//!
//! Ephemeral znodes are left out: they change between two versions, and a file belongs to one version.

use std::collections::BTreeMap;
use std::iter::Peekable;

use serde::{Deserialize, Serialize};
use treekeeper_model::links::{self, KnownZnodes, LinkError};
use treekeeper_model::{LiveTree, NodeData, NodeId, Value, ZnodePath, decode, encode, json_value};

/// The maximum depth of a subtree that is rendered.
const DEPTH_MAX: usize = 100;
/// The suffix of keys that are links.
const SYMBOLIC: &str = " ->";
const PROPERTY: &str = " =>";

/// A znode in a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Content {
    pub properties: BTreeMap<String, Value>,
    pub children: BTreeMap<String, Content>,
    /// Its data, if it has no children and they are not a JSON object, as in a mount.
    pub text: Option<Vec<u8>>,
    /// Its data, if it has no children and no links, and they are JSON that no tree file has written, as in a mounted file.
    pub document: Option<Vec<u8>>,
}

/// A subtree as it was read: its znodes in preorder. Agents keep it in their run directories.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subtree(Vec<Znode>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Znode {
    depth: usize,
    name: String,
    data: Data,
    /// The values of its property links, each as JSON.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    links: BTreeMap<String, String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum Data {
    Text(String),
    Bytes(Vec<u8>),
}

/// Why a subtree has no content for a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoContent {
    #[error("znode {0} does not exist")]
    Absent(ZnodePath),
    #[error("{0} is more than {DEPTH_MAX} levels deep")]
    TooDeep(ZnodePath),
    #[error("a property link of {0} leads to a value that is not UTF-8")]
    NotUtf8(ZnodePath),
}

/// A property link: the znode that has it, and the property's own name.
pub type PropertyLink = (ZnodePath, String);

/// The values that property links lead to.
pub type Linked = BTreeMap<PropertyLink, Value>;

/// Returns the property links at and below `from`.
pub fn property_links(tree: &LiveTree, from: &ZnodePath) -> Vec<PropertyLink> {
    let mut links = Vec::new();
    for id in tree
        .find(from)
        .into_iter()
        .flat_map(|start| tree.walk_from(start))
    {
        for (key, _) in decode(&tree.content(id).data).into_properties().iter() {
            if let Some(name) = key.to_str_lossy().strip_suffix(PROPERTY) {
                links.push((tree.path(id), name.to_owned()));
            }
        }
    }
    links
}

/// Returns the values of property links.
///
/// # Errors
/// Fails if more znodes must be read first, or a link leads nowhere.
pub fn linked(links: &[PropertyLink], known: &KnownZnodes) -> Result<Linked, LinkError> {
    let value = |link: &PropertyLink| links::property(link.0.as_str(), &link.1, known);
    links
        .iter()
        .map(|link| Ok((link.clone(), value(link)?)))
        .collect()
}

impl Subtree {
    /// Returns the subtree at `from`.
    ///
    /// # Errors
    /// Fails if the znode does not exist, the subtree is too deep, or a linked value is not text.
    pub fn of(tree: &LiveTree, from: &ZnodePath, linked: &Linked) -> Result<Subtree, NoContent> {
        let start = tree.find(from).filter(|id| !tree.content(*id).is_unread());
        let mut waiting = vec![(start.ok_or_else(|| NoContent::Absent(from.clone()))?, 0)];
        let mut znodes = Vec::new();

        while let Some((id, depth)) = waiting.pop() {
            let path = tree.path(id);
            if depth == DEPTH_MAX {
                return Err(NoContent::TooDeep(path));
            }

            // `linked` has the resolved values of property links by path and name; take those of this znode.
            let links = linked.range((path.clone(), String::new())..);
            let links = links
                .take_while(|((at, _), _)| *at == path)
                .map(|((_, name), value)| {
                    if matches!(value, Value::Bytes(bytes) if std::str::from_utf8(bytes).is_err()) {
                        return Err(NoContent::NotUtf8(path.clone()));
                    }
                    let json = value.to_json();
                    Ok((name.clone(), String::from_utf8_lossy(&json).into_owned()))
                });
            znodes.push(Znode {
                depth,
                name: tree.name(id).to_owned(),
                data: String::from_utf8(tree.content(id).data.to_vec())
                    .map_or_else(|error| Data::Bytes(error.into_bytes()), Data::Text),
                links: links.collect::<Result<_, _>>()?,
            });

            let is_lasting = |child: &NodeId| tree.content(*child).ephemeral_owner.is_none();
            waiting.extend(
                tree.children(id)
                    .filter(is_lasting)
                    .map(|child| (child, depth + 1)),
            );
        }
        Ok(Subtree(znodes))
    }

    /// Returns the content from which files are rendered.
    pub fn content(&self) -> Content {
        let mut znodes = self.0.iter().filter(|znode| znode.depth < DEPTH_MAX).peekable();
        znodes
            .next()
            .map(|top| content(top, &mut znodes))
            .unwrap_or_default()
    }
}

/// Builds a znode's content, taking its descendants from `rest`, which is in preorder.
fn content<'a>(znode: &Znode, rest: &mut Peekable<impl Iterator<Item = &'a Znode>>) -> Content {
    let mut found = Content::default();
    while let Some(child) = rest.next_if(|next| next.depth > znode.depth) {
        found.children.insert(child.name.clone(), content(child, rest));
    }

    let data = match &znode.data {
        Data::Text(text) => text.as_bytes(),
        Data::Bytes(bytes) => bytes,
    };
    let decoded = decode(data);
    // A leaf whose data are not a JSON object is plain text.
    if found.children.is_empty() && (matches!(decoded, NodeData::Raw(_)) || !data.contains(&b'{')) {
        found.text = Some(data.to_vec());
    }
    let properties = decoded.into_properties();
    // JSON that differs from our own encoding did not come from a tree file, so its exact bytes are kept.
    if found.children.is_empty() && found.text.is_none() && encode(&properties).ok().as_deref() != Some(data)
    {
        found.document = Some(data.to_vec());
    }

    // Links are left out, and the values that the property links lead to take their place.
    for (key, value) in properties.into_entries() {
        // A name with half of a surrogate pair cannot be rendered, so its bytes become a value that cannot either.
        let value = match key.as_str() {
            Some(_) => value,
            None => Value::Bytes(key.as_bytes().into()),
        };
        let key = key.to_str_lossy().into_owned();
        if key.ends_with(SYMBOLIC) || key.ends_with(PROPERTY) {
            found.document = None;
        } else {
            found.properties.insert(key, value);
        }
    }
    let linked = znode.links.iter();
    let linked = linked.filter_map(|(name, json)| Some((name.clone(), json_value(json.as_bytes())?)));
    found.properties.extend(linked);
    found
}
