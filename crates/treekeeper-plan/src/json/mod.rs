//! JSON output of a plan, with the same content and the same masking as the text output.
//!
//! The output is streamed, one change per line. It is pure ASCII, so that it can't carry terminal escapes.

mod format;
mod types;
mod value;

use std::fmt::{self, Write};

pub(super) use format::write_item;
pub use types::Changes;
pub use value::write_data;
pub(super) use value::{string, write_object, write_value};

use format::{LazyList, RawJson};
use treekeeper_model::protect::ProtectedBy;
use treekeeper_model::{Value, decode_verbatim};
use treekeeper_secrets::MASK;

use super::acls::AclChange;
use super::property::{PropertyChange, property_changes};
use super::{
    Batch, Change, LastWrite, Obstacle, Origins, Orphan, Plan, Protected, Secrets, SpareReason, Spared,
};

/// Writes `plan`, to be applied as `batches`, to `out` as one JSON object and a newline.
///
/// Values are JSON; a byte string is `{"bytes": "text"}`, or `{"hex": "ff00"}` where it is not UTF-8; a
/// number that JSON can't hold is a string. A masked value is `"•••"`; a masked property has `"secret": true`
/// and a keyed hash beside each value, comparable within this text only.
pub fn write_plan(out: &mut impl Write, plan: &Plan, batches: &[Batch], secrets: Secrets<'_>) -> fmt::Result {
    write_plan_with(out, plan, batches, PlanAnnotations::default(), secrets)
}

/// Optional annotations of a plan's changes, and a limit on the output.
#[derive(Clone, Copy, Debug, Default)]
pub struct PlanAnnotations<'a> {
    /// The last write of each znode; empty if it is not to be shown.
    pub last_writes: &'a [Option<LastWrite>],
    /// The origins of the changes, if known.
    pub origins: Option<&'a Origins>,
    /// How many items of each list are written; `None` writes all.
    pub items_max: Option<usize>,
}

/// Writes the plan as `write_plan` does, and annotates each change with the last write of its znode, as `mtime` in
/// milliseconds since 1970 and `mzxid`, and with its `origin`, which is `commit`, `drift` or `commit-and-drift`.
pub fn write_plan_with(
    out: &mut impl Write,
    plan: &Plan,
    batches: &[Batch],
    about: PlanAnnotations<'_>,
    secrets: Secrets<'_>,
) -> fmt::Result {
    let items_max = about.items_max.unwrap_or(usize::MAX);
    let left_out = |count: usize| count.saturating_sub(items_max);
    let changed = plan.acls.changes.iter().map(acl_change);
    let reported = plan.acls.reported.iter().map(|change| types::AclChange {
        enforced: false,
        ..acl_change(change)
    });

    let changes = Changes {
        counts: counts(plan),
        transactions: batches.len(),
        bytes: batches.iter().map(|batch| batch.bytes).sum(),
        left_out: left_out(plan.changes.len()),
        kept_left_out: left_out(plan.kept_drift.len()),
        spared_left_out: left_out(plan.spared.len()),
        orphans_left_out: left_out(plan.orphans.len()),
        protected_left_out: left_out(plan.protected.len()),
        obstacles_left_out: left_out(plan.obstacles.len()),
        // The last changes are the deletes, which matter most.
        changes: LazyList(
            left_out(plan.changes.len())..plan.changes.len(),
            Box::new(|index| change(plan, index, about, secrets)),
        ),
        acls: changed.chain(reported).take(items_max).collect(),
        not_compared: plan
            .uncompared
            .iter()
            .take(items_max)
            .map(String::as_str)
            .collect(),
        drift_kept: plan.kept_drift.len(),
        kept: plan
            .kept_drift
            .iter()
            .take(items_max)
            .map(|it| it.path().as_str())
            .collect(),
        spared: plan.spared.iter().take(items_max).map(spared).collect(),
        orphans: plan.orphans.iter().take(items_max).map(orphan).collect(),
        protected: plan.protected.iter().take(items_max).map(protected).collect(),
        obstacles: plan.obstacles.iter().take(items_max).map(obstacle).collect(),
    };

    format::write_lines(out, &changes)?;
    out.write_str("\n")
}

fn counts(plan: &Plan) -> types::Counts {
    let counts = plan.counts();
    let has_acls = plan.acls.differing() > 0;
    types::Counts {
        created: counts.create,
        changed: counts.set,
        deleted: counts.delete,
        acls_changed: has_acls.then_some(counts.acl),
        acls_reported: has_acls.then_some(plan.acls.reported.len()),
        unchanged: plan.unchanged,
        managed: plan.managed,
    }
}

/// Returns the JSON form of the change at `index`, with its secrets masked.
fn change<'a>(
    plan: &'a Plan,
    index: usize,
    about: PlanAnnotations<'_>,
    secrets: Secrets<'_>,
) -> types::Change<'a> {
    let change = &plan.changes[index];
    let path = change.path();
    let secrets = plan.secrets_of(change, secrets);

    // One property can mark another as secret, so `among` shows the siblings to the masking policy.
    let (properties, unchanged) = match change {
        Change::Create { data, .. } => {
            let entries = decode_verbatim(data).into_properties().into_entries();
            let secrets = secrets.among(&[&entries]);
            let added = entries
                .into_iter()
                .map(|(key, value)| PropertyChange::Add(key, value));
            (Some(added.map(|it| property(&it, secrets)).collect()), None)
        }
        Change::Set { data, old, .. } => {
            let found = property_changes(old, data);
            let secrets = secrets.among(&[&found.naming]);
            let changed = found.changes.iter().map(|it| property(it, secrets));
            (Some(changed.collect()), Some(found.unchanged))
        }
        Change::Delete { .. } => (None, None),
    };

    let (version, czxid) = change.expectation();

    let last_write = about.last_writes.get(index).copied().flatten();
    types::Change {
        action: change.action(),
        path: path.as_str(),
        properties,
        unchanged,
        version,
        czxid,
        mtime: last_write.map(|it| it.mtime_ms),
        mzxid: last_write.map(|it| it.mzxid.0),
        decrypted: plan.secret.has(path),
        acl: plan.acls.created.get(path).map(|acl| acl.labels()),
        conflict: plan.conflicts.contains(path),
        reverts_drift: plan.reverted_drift.contains(path),
        origin: about
            .origins
            .and_then(|origins| origins.at(index))
            .map(|it| it.into_str()),
    }
}

/// Returns the JSON form of a property's change.
fn property(change: &PropertyChange, secrets: Secrets<'_>) -> types::PropertyChange {
    let (action, old, new) = match change {
        PropertyChange::Add(_, new) => ("add", None, Some(new)),
        PropertyChange::Change(_, old, new) => ("change", Some(old), Some(new)),
        PropertyChange::Remove(_, old) => ("remove", Some(old), None),
    };

    // If either value is secret, both are masked.
    let secret = old
        .iter()
        .chain(&new)
        .any(|value| secrets.mask(change.key(), value));
    let shown = |value: &Value| {
        let mut json = String::new();
        // Writing to a String cannot fail.
        let _ = if secret {
            string(&mut json, MASK)
        } else {
            write_value(&mut json, value, secrets)
        };
        RawJson(json)
    };
    let hash = |value: Option<&Value>| if secret { secrets.hash(value?) } else { None };

    types::PropertyChange {
        action,
        key: change.key().to_str_lossy().into_owned(),
        secret,
        old: old.map(shown),
        old_hash: hash(old),
        new: new.map(shown),
        new_hash: hash(new),
    }
}

fn acl_change(change: &AclChange) -> types::AclChange<'_> {
    types::AclChange {
        path: change.path.as_str(),
        old: change.old.acl.labels(),
        new: change.new.labels(),
        enforced: true,
    }
}

/// Returns the JSON form of a spared znode.
pub(super) fn spared(spared: &Spared) -> types::Spared<'_> {
    let (reason, session) = match spared.reason {
        SpareReason::Ephemeral { owner } => ("ephemeral", Some(format!("0x{owner:x}"))),
        SpareReason::HoldsEphemeral => ("holds-ephemeral", None),
        SpareReason::HoldsRoleLocks => ("holds-role-locks", None),
        SpareReason::Protected => ("protected", None),
        SpareReason::HoldsProtected => ("holds-protected", None),
        SpareReason::HoldsOwned | SpareReason::Owned => ("holds-owned", None),
    };
    types::Spared {
        path: spared.path.as_str(),
        reason,
        session,
    }
}

/// Returns the JSON form of a top-level znode that the files no longer define.
pub(super) fn orphan(orphan: &Orphan) -> types::Orphan<'_> {
    types::Orphan {
        path: orphan.path.as_str(),
        znodes: orphan.znodes,
        reason: orphan.stays.word(),
    }
}

fn protected(protected: &Protected) -> types::Protected<'_> {
    types::Protected {
        path: protected.path.as_str(),
        glob: protected.by.glob.as_str(),
        by: match protected.by.protected_by {
            ProtectedBy::Configuration => "configuration",
            ProtectedBy::Repository => "repository",
            ProtectedBy::Cluster => "cluster",
        },
    }
}

fn obstacle(obstacle: &Obstacle) -> types::Obstacle<'_> {
    let (reason, path, ephemeral) = match obstacle {
        Obstacle::BelowEphemeral { path, ephemeral } => ("below-ephemeral", path, Some(ephemeral.as_str())),
        Obstacle::ParentMissing { path } => ("parent-missing", path, None),
    };
    types::Obstacle {
        reason,
        path: path.as_str(),
        ephemeral,
    }
}
