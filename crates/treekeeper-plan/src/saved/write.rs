//! Serialization of a saved plan: ASCII-only JSON, one operation per line.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use serde::Serialize;
use treekeeper_model::acl::Acl;
use treekeeper_model::{Revision, Text, Value, ZnodePath, Zxid, decode};
use treekeeper_secrets::{HashKey, SecretNames, first_release};

use super::{Canonical, Created, DIGEST, KIND, PlanBase, SCHEMA, SavedAcl, SavedOptions};
use crate::json::{orphan, spared, string, write_item, write_object, write_value};
use crate::{Change, Plan, Secrets};

/// The metadata of a saved plan.
#[derive(Clone, Debug)]
pub struct SavedPlanMetadata<'a> {
    /// The release that made the plan.
    pub treekeeper: &'a str,
    /// RFC 3339.
    pub at: &'a str,
    /// Such as `user@machine`.
    pub by: &'a str,
    /// The servers and the chroot, for people.
    pub zookeeper: &'a str,
    /// The commit that the plan deploys.
    pub revision: &'a Revision,
    pub base: &'a PlanBase,
    /// The options that influenced the plan.
    pub options: SavedOptions,
    /// The blockers at the time when the plan was made, safe to print.
    pub refused_by: &'a [String],
    /// A random key for the hashes.
    pub key: HashKey,
    /// Names that look secret besides the built-in ones.
    pub secret_names: &'a SecretNames,
}

/// Writes `plan` to `out` as one JSON object and a newline.
///
/// The properties are the result of each create or change, with values as `plan::json` writes them; a secret is
/// `{"secret": "0123456789abcdef"}`, its keyed hash.
pub fn write(out: &mut impl Write, plan: &Plan, saving: &SavedPlanMetadata<'_>) -> fmt::Result {
    let mut out = HashingWriter {
        out,
        canonical: Canonical::default(),
    };
    head(&mut out, plan, saving)?;

    let parents: BTreeMap<&ZnodePath, Zxid> = plan.parents.iter().map(|(path, zxid)| (path, *zxid)).collect();
    list(&mut out, "operations", &plan.changes, |out, change| {
        operation(out, plan, change, &parents, saving)
    })?;

    let acls = saved_acls(plan);
    if !acls.is_empty() {
        list(&mut out, "acls", &acls, write_item)?;
    }

    // These znodes stay although the files do not define them. Orphans are the top-level znodes that the
    // files used to define.
    list(&mut out, "spared", &plan.spared, |out, znode| {
        write_item(out, &spared(znode))
    })?;
    list(&mut out, "orphans", &plan.orphans, |out, znode| {
        write_item(out, &orphan(znode))
    })?;

    // The digest covers everything before it, so it bypasses the hashing writer.
    let digest = out.canonical.finish();
    write!(out.out, ",\n{DIGEST}:\"{digest}\"}}\n")
}

/// Returns each ACL that a plan writes, with the ACL version that it expects of an existing znode.
pub(super) fn saved_acls(plan: &Plan) -> Vec<SavedAcl> {
    let saved = |path: &ZnodePath, acl: &Acl, acl_version| SavedAcl {
        path: path.to_string(),
        acl: acl.labels(),
        acl_version,
    };
    let created = plan.acls.created.iter().map(|(path, acl)| saved(path, acl, None));
    let changed = plan.acls.changes.iter();
    created
        .chain(changed.map(|it| saved(&it.path, &it.new, Some(it.old.version))))
        .collect()
}

/// Writes the fields before the operations: the plan's origin, its options and the state that it expects.
fn head(out: &mut impl Write, plan: &Plan, saving: &SavedPlanMetadata<'_>) -> fmt::Result {
    let base = saving.base;
    write!(out, "{{\n\"kind\":\"{KIND}\",\n\"schema\":{SCHEMA}")?;
    field(out, "treekeeper", saving.treekeeper)?;
    let created = Created {
        at: saving.at.to_owned(),
        by: saving.by.to_owned(),
    };
    field(out, "created", created)?;
    field(out, "zookeeper", saving.zookeeper)?;
    field(out, "repository", &base.repository)?;
    field(out, "commit", saving.revision)?;
    field(out, "options", &saving.options)?;
    // The key of this file's hashes is stored so that they can be recomputed when the plan is applied.
    field(out, "key", saving.key.hex())?;
    // The plan is stale once either of these znodes has changed.
    field(out, "hosts", &base.hosts)?;
    field(out, "state", &base.state)?;

    let counts = plan.counts();
    write!(
        out,
        ",\n\"counts\":{{\"create\":{},\"change\":{},\"delete\":{},\"unchanged\":{},\"managed\":{}}}",
        counts.create, counts.set, counts.delete, plan.unchanged, plan.managed
    )?;
    list(out, "refused_by", saving.refused_by, |out, reason| {
        string(out, reason)
    })
}

/// Writes a field that holds a list, one item per line.
fn list<W: Write, T>(
    out: &mut W,
    name: &str,
    items: &[T],
    mut item: impl FnMut(&mut W, &T) -> fmt::Result,
) -> fmt::Result {
    write!(out, ",\n\"{name}\":[")?;
    for (place, it) in items.iter().enumerate() {
        out.write_str(if place > 0 { ",\n" } else { "\n" })?;
        item(out, it)?;
    }
    out.write_str("]")
}

fn field(out: &mut impl Write, name: &str, value: impl Serialize) -> fmt::Result {
    write!(out, ",\n\"{name}\":")?;
    write_item(out, &value)
}

/// Writes one change, with the versions that it expects and a keyed hash of its data.
fn operation(
    out: &mut impl Write,
    plan: &Plan,
    change: &Change,
    parents: &BTreeMap<&ZnodePath, Zxid>,
    saving: &SavedPlanMetadata<'_>,
) -> fmt::Result {
    write!(out, "{{\"action\":\"{}\",\"path\":", change.action())?;
    string(out, change.path().as_str())?;

    // The czxid (creation zxid) reveals if the znode, or the parent of a new one, is recreated later.
    match change {
        Change::Create { path, .. } => {
            let parent = path.parent().and_then(|parent| parents.get(&parent).copied());
            if let Some(Zxid(czxid)) = parent {
                write!(out, ",\"parent_czxid\":{czxid}")?;
            }
        }
        Change::Set { version, czxid, .. } | Change::Delete { version, czxid, .. } => {
            write!(out, ",\"version\":{},\"czxid\":{}", version.0, czxid.0)?;
        }
    }

    if let Some(data) = change.data() {
        write!(out, ",\"data\":\"{}\",\"properties\":", saving.key.short(data))?;
        let secrets = plan.secrets_of(change, Secrets::Hashed(saving.secret_names, &saving.key));
        write_properties(out, data, &saving.key, secrets)?;
    }
    out.write_str("}")
}

/// Writes the properties that result from a change, as shown to the plan's reader.
pub(super) fn write_properties(
    out: &mut impl Write,
    data: &[u8],
    hash_key: &HashKey,
    secrets: Secrets<'_>,
) -> fmt::Result {
    let properties = decode(data).into_properties();
    let secrets = secrets.among(&[properties.entries()]);
    write_object(out, properties.iter(), secrets, |out, secret| {
        write!(out, "{{\"secret\":\"{}\"}}", hash_key.short(&secret.to_json()))
    })
}

/// Writes the properties as release 0.1.0 showed them, which had different rules for recognizing secrets.
pub(super) fn write_properties_as_first_release(
    out: &mut impl Write,
    data: &[u8],
    hash_key: &HashKey,
    secret_names: &SecretNames,
) -> fmt::Result {
    let string = |text: String| Value::String(Text::from(text.as_str()));
    let nested = |secret: &Value| string(Secrets::Hashed(secret_names, hash_key).masked(secret));
    let shown = |(key, value): (Text, Value)| {
        if !first_release::is_secret(&key, &secret_names.names) {
            return (
                key,
                first_release::without_nested(&value, &secret_names.names, &nested),
            );
        }
        let hash = string(hash_key.short(&value.to_json()));
        (key, Value::Object(vec![(Text::from("secret"), hash)]))
    };
    let entries = decode(data).into_properties().into_entries().into_iter();
    write_value(out, &Value::Object(entries.map(shown).collect()), Secrets::Shown)
}

/// A writer that also hashes its output.
struct HashingWriter<'a, W> {
    out: &'a mut W,
    canonical: Canonical,
}

impl<W: Write> Write for HashingWriter<'_, W> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.canonical.add(text);
        self.out.write_str(text)
    }
}
