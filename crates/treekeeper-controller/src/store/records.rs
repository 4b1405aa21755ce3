//! The reading of the records that every sync needs, and the update of any declared record.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use treekeeper_model::cluster::{HEALS_PATH, LEDGER_PATH, OWN_PATH};
use treekeeper_model::pauses::PAUSES_PATH;
use treekeeper_model::record::Record;
use treekeeper_model::rewind::REWIND_PATH;
use treekeeper_model::safeguards::SAFEGUARDS_PATH;
use treekeeper_model::{Observed, Problem, RecordFault};
use treekeeper_promotion::Ledger;
use treekeeper_reconciler::election::LEADER_PATH;
use treekeeper_status::observation::{DaemonPresence, Records};
use treekeeper_sync::exchange::{Found, ReadNode, UPDATE_TRIES_MAX, update_own};

use crate::connection::ClusterClient;

/// Reads the records in one request.
///
/// # Errors
/// Fails on a lost session.
pub async fn read(session: &impl ClusterClient) -> Result<Records, Problem> {
    let [parent, ledger, pauses, heals, rewind, safeguards, election] = session
        .get_all_permitted([
            OWN_PATH,
            LEDGER_PATH,
            PAUSES_PATH,
            HEALS_PATH,
            REWIND_PATH,
            SAFEGUARDS_PATH,
            LEADER_PATH,
        ])
        .await?;
    let ledger_zxid = change_zxid(&ledger, &parent);
    let pauses_zxid = change_zxid(&pauses, &parent);

    let ledger = match ledger {
        Found::Absent => Observed::Known(None),
        found => decode::<Arc<Ledger>>(LEDGER_PATH, found).map(|ledger| Some(Arc::clone(ledger))),
    };
    let pauses = decode(PAUSES_PATH, pauses);
    Ok(Records {
        change_zxids: [
            ledger.known().ok().and(ledger_zxid),
            pauses.known().ok().and(pauses_zxid),
        ],
        deletions: match &parent {
            Found::Data(_, stat) => {
                i64::from(stat.child_version).saturating_sub_unsigned(stat.children as u64)
            }
            _ => 0,
        },
        ledger,
        pauses,
        heals: decode(HEALS_PATH, heals),
        rewind: decode(REWIND_PATH, rewind),
        safeguards: decode(SAFEGUARDS_PATH, safeguards),
        // Each daemon has an ephemeral candidate, and their parent outlasts them.
        daemon: match election {
            Found::Absent => DaemonPresence::None,
            Found::Data(_, stat) if stat.children > 0 => DaemonPresence::Running,
            Found::Data(..) => DaemonPresence::Down,
            _ => DaemonPresence::Unknown,
        },
    })
}

/// Changes a record by compare-and-set. `change` gets the stored record, if there is one, and returns a result with the
/// record to store; it is called again if another client writes first.
///
/// # Errors
/// Fails on a damaged or full record, NoAuth, a lost session, or if every attempt conflicts with another client.
pub async fn replace<R: Record, T>(
    session: &impl ClusterClient,
    mut change: impl AsyncFnMut(Option<&R>) -> Result<(T, Option<R>), Problem>,
) -> Result<T, Problem> {
    let path = R::DECLARED.path;
    let updated = update_own(session, path, async |node: Option<ReadNode>| {
        let old = match node.map(|node| R::observed(&node.data)) {
            Some(Observed::Known(record)) => Some(record),
            Some(Observed::Unreadable { fault, .. }) if !R::DECLARED.is_replaceable => {
                return Err(Problem::from(&fault));
            }
            _ => None,
        };

        let (result, new) = change(old.as_ref()).await?;
        let new = new.filter(|new| Some(new) != old.as_ref());
        let data = new.map(|new| new.fitted(old.as_ref())).transpose();
        Ok((result, data.map_err(|full| Problem::refused(full.to_string()))?))
    });

    updated.await?.ok_or_else(|| {
        Problem::busy(format!(
            "other clients changed {path} {UPDATE_TRIES_MAX} times in a row"
        ))
    })
}

/// Like [`replace`], for a record that is empty while it is absent. Returns the changed record.
///
/// # Errors
/// See [`replace`].
pub async fn update<R: Record + Default>(
    session: &impl ClusterClient,
    mut change: impl FnMut(&mut R),
) -> Result<R, Problem> {
    replace(session, async |old: Option<&R>| {
        let mut record = old.cloned().unwrap_or_default();
        change(&mut record);
        let is_needed = old.is_some() || record != R::default();
        Ok((record.clone(), is_needed.then_some(record)))
    })
    .await
}

fn decode<T: DeserializeOwned + Default>(path: &str, found: Found) -> Observed<T> {
    match found {
        Found::Absent => Observed::Known(T::default()),
        Found::Data(data, _) => Observed::parse(path, &data),
        _ => RecordFault::denied(path).into(),
    }
}

/// Returns the last transaction that wrote a record, or 0 if it is absent and its parent can tell of a deletion.
fn change_zxid(record: &Found, parent: &Found) -> Option<i64> {
    match (record, parent) {
        (Found::Data(_, stat), _) => Some(stat.mzxid),
        (Found::Absent, Found::Data(..) | Found::Absent) => Some(0),
        _ => None,
    }
}
