//! The parser of snapshots. Every field is checked, since the file comes from a store that others can write.

use std::collections::BTreeSet;

use treekeeper_model::cluster::{ClusterReading, Host, HostsNode, StateReading};
use treekeeper_model::{
    ClusterVersion, DataVersion, LiveNode, LiveTree, Observed, Text, Tree, Value, ZnodePath, Zxid, from_hex,
    json_value, printable,
};
use treekeeper_secrets::{HashKey, Redaction};

use super::{FORMAT, SCHEMA, Snapshot};

/// Why a file is not a snapshot that this release reads; safe to print.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// Not JSON, or truncated.
    #[error("the file is truncated or is not valid JSON")]
    NotJson,
    #[error("the file is not a treekeeper snapshot")]
    NotASnapshot,
    #[error("unsupported schema version {found} (this release supports 1 to {SCHEMA})")]
    Schema { found: i64 },
    /// A field is absent or has an impossible value.
    #[error("{place}: {fault}")]
    Field { place: String, fault: &'static str },
}

impl Snapshot {
    /// Parses the text of a file.
    ///
    /// # Errors
    /// Text that [`Snapshot::to_text`] did not write, or that was edited into something invalid.
    pub fn parse(text: &[u8]) -> Result<Snapshot, SnapshotError> {
        let value = json_value(text).ok_or(SnapshotError::NotJson)?;
        let top = Fields::new(&value, "the file").map_err(|_| SnapshotError::NotASnapshot)?;
        if top.text("format").ok().as_deref() != Some(FORMAT) {
            return Err(SnapshotError::NotASnapshot);
        }
        let redaction = match top.number("schema")? {
            1 => Redaction::of_named_secrets,
            found if found == i64::from(SCHEMA) => Redaction::new,
            found => return Err(SnapshotError::Schema { found }),
        };
        let secrets = Fields::new(top.get("secrets")?, "secrets")?;
        let key = HashKey::parse(&secrets.text("key")?).ok_or_else(|| secrets.fault("key", "invalid key"))?;
        Ok(Snapshot {
            taken: top.text("taken")?,
            by: top.text("by")?,
            redaction: redaction(key, secrets.texts("names")?),
            cluster: cluster(&top)?,
            others: top.texts("others")?.into_iter().collect::<BTreeSet<_>>(),
            live: live(top.list("nodes")?)?,
        })
    }
}

/// An object of the file, with a description of where it is.
struct Fields<'a> {
    entries: &'a [(Text, Value)],
    place: String,
}

impl<'a> Fields<'a> {
    fn new(value: &'a Value, place: &str) -> Result<Fields<'a>, SnapshotError> {
        match value {
            Value::Object(entries) => Ok(Fields {
                entries,
                place: place.to_owned(),
            }),
            _ => Err(SnapshotError::Field {
                place: place.to_owned(),
                fault: "expected an object",
            }),
        }
    }

    fn fault(&self, key: &str, fault: &'static str) -> SnapshotError {
        SnapshotError::Field {
            place: format!("{key} of {}", self.place),
            fault,
        }
    }

    fn find(&self, key: &str) -> Option<&'a Value> {
        let entries = self.entries;
        entries
            .iter()
            .find(|(name, _)| *name == *key)
            .map(|(_, value)| value)
    }

    fn get(&self, key: &str) -> Result<&'a Value, SnapshotError> {
        self.find(key)
            .ok_or_else(|| self.fault(key, "the field is missing"))
    }

    fn number(&self, key: &str) -> Result<i64, SnapshotError> {
        match self.get(key)? {
            Value::Int(number) => Ok(*number),
            _ => Err(self.fault(key, "expected an integer")),
        }
    }

    fn version(&self, key: &str) -> Result<DataVersion, SnapshotError> {
        let number = i32::try_from(self.number(key)?);
        let number = number.map_err(|_| self.fault(key, "expected a data version"))?;
        Ok(DataVersion(number))
    }

    fn text(&self, key: &str) -> Result<String, SnapshotError> {
        text(self.get(key)?).ok_or_else(|| self.fault(key, "expected a string"))
    }

    fn list(&self, key: &str) -> Result<&'a [Value], SnapshotError> {
        match self.get(key)? {
            Value::Array(items) => Ok(items),
            _ => Err(self.fault(key, "expected a list")),
        }
    }

    fn texts(&self, key: &str) -> Result<Vec<String>, SnapshotError> {
        let texts = self.list(key)?.iter().map(text).collect::<Option<Vec<_>>>();
        texts.ok_or_else(|| self.fault(key, "expected a list of strings"))
    }
}

fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => text.as_str().map(str::to_owned),
        _ => None,
    }
}

/// Parses the hosts and the state of a snapshot.
fn cluster(top: &Fields<'_>) -> Result<ClusterReading, SnapshotError> {
    let mut reading = ClusterReading::never_synced();

    if *top.get("hosts")? != Value::Null {
        let hosts = Fields::new(top.get("hosts")?, "hosts")?;
        // Rebuild the data of the hosts znode from its version, so that the usual parser can read them.
        let version = (Text::from("version"), hosts.get("version")?.clone());
        let data = Value::Object(vec![version]).to_json();
        reading.hosts_node = Some(HostsNode::new(&data, hosts.version("data_version")?));
        for item in hosts.list("hosts")? {
            let host = Fields::new(item, "a host")?;
            reading.hosts.push(Host {
                error: host.find("error").and_then(text),
                ..Host::new(
                    host.text("name")?,
                    Observed::Known(host.find("version").map(ClusterVersion::from_value)),
                )
            });
        }
    }

    if *top.get("state")? != Value::Null {
        let state = top.get("state")?.to_json();
        let roots = top.get("roots")?.to_json();
        // A snapshot is never the base of a write, so the versions of treekeeper's own nodes don't matter.
        let state = StateReading::new(&state, DataVersion(0), Zxid(0));
        reading.state = state.with_roots(Some((&roots, DataVersion(0))));
        match reading.state.state() {
            Some(state) => reading.hosts_path = state.hosts.clone(),
            None => return Err(top.fault("state", "this release does not support the value")),
        }
    }
    Ok(reading)
}

/// Builds the tree from a snapshot's znodes, in which parents precede their children.
fn live(nodes: &[Value]) -> Result<LiveTree, SnapshotError> {
    let mut tree = Tree::new(LiveNode::unread());
    let mut counts = Vec::with_capacity(nodes.len());
    for (place, item) in nodes.iter().enumerate() {
        let mut node = Fields::new(item, &format!("znode {}", place + 1))?;
        let path = node.text("path")?;
        let path = ZnodePath::of_server(&path).ok_or_else(|| node.fault("path", "expected a znode path"))?;
        node.place = format!("znode {}", printable(path.as_str()));

        let no_parent = || node.fault("path", "the znode must be listed after its parent");
        let parent = path
            .parent()
            .and_then(|parent| tree.find(&parent))
            .ok_or_else(no_parent)?;
        let name = path.names().last().ok_or_else(no_parent)?;
        if tree.child(parent, name).is_some() {
            return Err(node.fault("path", "the znode is listed twice"));
        }

        let content = content(&node)?;
        let id = tree.add(parent, name, content);
        counts.push((id, node.number("children")?));
    }

    // The recorded numbers of children reveal znodes that are missing from the file.
    let short = counts
        .iter()
        .find(|(id, count)| usize::try_from(*count) != Ok(tree.children(*id).len()));
    match short {
        None => Ok(tree),
        Some((id, _)) => Err(SnapshotError::Field {
            place: format!("children of znode {}", printable(tree.path(*id).as_str())),
            fault: "the count does not match the number of children in the file",
        }),
    }
}

fn content(node: &Fields<'_>) -> Result<LiveNode, SnapshotError> {
    let data = match (node.find("properties"), node.find("hex")) {
        (Some(properties @ Value::Object(_)), _) => properties.to_json(),
        (Some(_), _) => return Err(node.fault("properties", "expected an object")),
        // Schema 1 has raw data in this form.
        (None, Some(digits)) => text(digits)
            .and_then(|digits| from_hex(digits.as_bytes()))
            .ok_or_else(|| node.fault("hex", "expected hexadecimal digits"))?,
        (None, None) => Vec::new(),
    };
    Ok(LiveNode {
        data: data.into(),
        version: node.version("version")?,
        acl_version: 0,
        czxid: Zxid(node.number("czxid")?),
        mzxid: Zxid(0),
        mtime_ms: 0,
        ephemeral_owner: match node.find("ephemeral") {
            None => None,
            Some(_) => Some(node.number("ephemeral")?),
        },
    })
}
