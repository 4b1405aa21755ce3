//! The digest that identifies the plan that would undo a plan.
//!
//! A digest is the SHA-256 of one JSON line per znode, sorted by path: the action, the path, and the resulting
//! properties. It covers neither the data versions that the plan was made against nor the order of the changes. Values
//! that look secret are masked, so that a digest can't be used to guess passwords.

use std::collections::BTreeMap;

use sha2::{Digest, Sha256};
use treekeeper_model::{LiveTree, Properties, ZnodePath, decode, hex};
use treekeeper_secrets::MASK;

use super::json::{string, write_object};
use super::{Change, Plan, Secrets};

/// Returns the digest of the plan that would undo `plan`, which was made against `live`.
pub fn inverse_digest(plan: &Plan, live: &LiveTree, secrets: Secrets<'_>) -> String {
    let lines = sorted(plan).into_iter().map(|change| match change {
        Change::Create { path, .. } => ("delete", path, None),
        Change::Set { path, old, .. } => ("set", path, Some(&old[..])),
        Change::Delete { path, .. } => {
            let live = live.find(path).map(|node| &live.content(node).data[..]);
            ("create", path, Some(live.unwrap_or_default()))
        }
    });
    hashed(plan, lines, secrets)
}

/// The action, the path, and the resulting data.
type Line<'a> = (&'static str, &'a ZnodePath, Option<&'a [u8]>);

/// Returns the changes sorted by path. Paths are unique, so an in-place sort will do: this runs at a sync's peak memory
/// use.
fn sorted(plan: &Plan) -> Vec<&Change> {
    let mut changes: Vec<&Change> = plan.changes.iter().collect();
    changes.sort_unstable_by(|one, other| one.path().cmp(other.path()));
    changes
}

fn hashed<'a>(plan: &Plan, lines: impl Iterator<Item = Line<'a>>, secrets: Secrets<'_>) -> String {
    let mut hasher = Sha256::new();
    for (action, path, data) in lines {
        let data = if plan.secret.has(path) { None } else { data };
        let secrets = plan.secrets_at(path, data.as_slice(), secrets);
        hasher.update(spelled(action, path, data, &Properties::default(), secrets).as_bytes());
    }
    hex(&hasher.finalize())
}

/// Returns the line of one znode, without the properties that `unchanged` has too.
pub(super) fn spelled(
    action: &str,
    path: &ZnodePath,
    data: Option<&[u8]>,
    unchanged: &Properties,
    secrets: Secrets<'_>,
) -> String {
    let mut out = format!("{{\"action\":\"{action}\",\"path\":");
    // Writing to a string never fails.
    let _ = string(&mut out, path.as_str());
    if let Some(data) = data {
        out.push_str(",\"properties\":");
        let properties = decode(data).into_properties();
        let secrets = secrets.among(&[properties.entries()]);
        let unchanged = BTreeMap::from_iter(unchanged.iter().map(|(key, value)| (key, value)));
        let shown = properties
            .iter()
            .filter(|(key, value)| unchanged.get(key) != Some(&value));
        let _ = write_object(&mut out, shown, secrets, |out, _| string(out, MASK));
    }
    out.push_str("}\n");
    out
}

#[cfg(test)]
mod tests {
    use treekeeper_model::{DataVersion, LiveNode, Tree, Zxid};
    use treekeeper_secrets::SecretNames;

    use super::*;

    /// Returns the digest of a plan, in hexadecimal digits.
    fn digest(plan: &Plan, secrets: Secrets<'_>) -> String {
        let lines = sorted(plan).into_iter().map(|change| match change {
            Change::Create { path, data } => ("create", path, Some(&data[..])),
            Change::Set { path, data, .. } => ("set", path, Some(&data[..])),
            Change::Delete { path, .. } => ("delete", path, None),
        });
        hashed(plan, lines, secrets)
    }

    fn path(text: &str) -> ZnodePath {
        ZnodePath::parse(text).unwrap()
    }

    fn create(at: &str, data: &[u8]) -> Change {
        Change::Create {
            path: path(at),
            data: data.into(),
        }
    }

    fn set(at: &str, old: &[u8], data: &[u8]) -> Change {
        Change::Set {
            path: path(at),
            data: data.into(),
            old: old.into(),
            version: DataVersion(3),
            czxid: Zxid(9),
        }
    }

    fn delete(at: &str, version: i32) -> Change {
        Change::Delete {
            path: path(at),
            version: DataVersion(version),
            czxid: Zxid(9),
        }
    }

    fn plan(changes: Vec<Change>) -> Plan {
        Plan {
            changes,
            ..Plan::default()
        }
    }

    const NONE: Secrets<'static> = Secrets::Masked(SecretNames::built_in());

    #[test]
    fn inverse_digest_equals_the_digest_of_the_undo_plan() {
        let mut live: LiveTree = Tree::new(LiveNode::unread());
        let gone = LiveNode {
            data: b"{\"n\": 2}".as_slice().into(),
            ..LiveNode::unread()
        };
        live.add(live.root(), "gone", gone);
        let forth = plan(vec![
            create("/new", b"{\"a\":1}"),
            set("/both", b"{\"b\": 1.0}", b"{\"b\":2}"),
            delete("/gone", 4),
        ]);
        let back = plan(vec![
            create("/gone", b"{\"n\":2}"),
            set("/both", b"{\"b\":2}", b"{\"b\":1.0}"),
            delete("/new", 0),
        ]);
        assert_eq!(inverse_digest(&forth, &live, NONE), digest(&back, NONE));
        assert_ne!(digest(&forth, NONE), digest(&back, NONE));
    }

    #[test]
    fn plan_digest_is_the_sha256_of_its_json_lines() {
        let plan = plan(vec![
            create("/b", b"{\"password\":\"canary\",\"n\":[1,null]}"),
            delete("/a", 7),
        ]);
        let lines = "{\"action\":\"delete\",\"path\":\"/a\"}\n\
                     {\"action\":\"create\",\"path\":\"/b\",\"properties\":{\"n\":[1,null],\"password\":\"\\u2022\\u2022\\u2022\"}}\n";
        assert_eq!(digest(&plan, NONE), hex(&Sha256::digest(lines)));
    }

    #[test]
    fn secret_values_do_not_affect_the_plan_digest() {
        let of = |secret: &str, other: &str| {
            let data = format!("{{\"password\":\"{secret}\",\"pin\":\"{secret}\",\"n\":\"{other}\"}}");
            let names = SecretNames::with(&["pin"]);
            digest(
                &plan(vec![create("/a", data.as_bytes())]),
                Secrets::Masked(&names),
            )
        };
        assert_eq!(of("x", "1"), of("y", "1"));
        assert_ne!(of("x", "1"), of("x", "2"));
    }
}
