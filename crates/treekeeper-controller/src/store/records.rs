//! The one place that reads and decodes the ledger, the pauses, the heals, the safeguards and the record of a
//! restore.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use treekeeper_model::cluster::{HEALS_PATH, LEDGER_PATH, OWN_PATH};
use treekeeper_model::pauses::PAUSES_PATH;
use treekeeper_model::rewind::REWIND_PATH;
use treekeeper_model::safeguards::SAFEGUARDS_PATH;
use treekeeper_model::{Observed, Problem, RecordFault};
use treekeeper_promotion::Ledger;
use treekeeper_reconciler::election::LEADER_PATH;
use treekeeper_status::observation::{DaemonPresence, Records};
use treekeeper_sync::exchange::{Found, ReadNode};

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

/// Decodes a record that is about to be updated; `None` if it is absent. A damaged record is never overwritten.
pub(crate) fn for_update<T: DeserializeOwned>(
    path: &str,
    node: Option<ReadNode>,
) -> Result<Option<T>, Problem> {
    match node.map(|node| Observed::parse(path, &node.data)) {
        None => Ok(None),
        Some(Observed::Known(record)) => Ok(Some(record)),
        Some(Observed::Unreadable { fault, .. }) => Err((&fault).into()),
    }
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
