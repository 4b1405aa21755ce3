//! Access to the records of owed steps, the log of failed steps, and the claim to run the steps.

use treekeeper_model::advice::{ADVICE_PATH, AdvisedReindexes};
use treekeeper_model::cluster::OWN_PATH;
use treekeeper_model::follow_up::{CLAIM_PATH, FAILURES_PATH, FollowUps, OWED_PREFIX};
use treekeeper_model::reindex::REINDEX_PATH;
use treekeeper_model::skipped::SKIPPED_PATH;
use treekeeper_model::{Observed, Problem, RecordFault};
use treekeeper_sync::exchange::{Kind, Mode};

use crate::connection::ClusterClient;

/// Reads the follow-ups of a cluster. If an ACL denies them, they are unreadable.
///
/// # Errors
/// Fails on a lost session.
pub async fn observe<C: ClusterClient>(session: &C, names: Option<&[String]>) -> Result<FollowUps, Problem> {
    match read(session, names).await {
        Err(error) if C::is_denied(&error) => {
            let fault = RecordFault::denied(C::denied_path(&error).unwrap_or(OWN_PATH));
            Ok(FollowUps {
                records: Vec::new(),
                owed: fault.clone().into(),
                log: fault.clone().into(),
                skipped: fault.clone().into(),
                reindexes: fault.into(),
                advice: AdvisedReindexes::default(),
            })
        }
        read => Ok(read?),
    }
}

/// Like [`observe`], for a process that acts on the follow-ups and therefore needs access to them.
///
/// `names` are our znodes as a reading of the cluster has listed them; without them, they are listed now. A record of
/// owed steps is created with its commit, so the result includes those of the reading's commit.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub async fn read<C: ClusterClient>(session: &C, names: Option<&[String]>) -> Result<FollowUps, C::Error> {
    let names = match names {
        Some(names) => names.to_vec(),
        None => session.children(OWN_PATH).await?,
    };

    let mut stored = FollowUps::absent();
    let mut records = Vec::new();
    for name in names {
        let path = format!("{OWN_PATH}/{name}");
        if path == ADVICE_PATH {
            let node = session.get_permitted(&path).await?;
            let advice = node.map(|node| Observed::<AdvisedReindexes>::parse(ADVICE_PATH, &node.data));
            stored.advice = advice.and_then(|it| it.known().ok().cloned()).unwrap_or_default();
        }
        if ![FAILURES_PATH, SKIPPED_PATH, REINDEX_PATH].contains(&&path[..]) && !path.starts_with(OWED_PREFIX)
        {
            continue;
        }
        match session.get(&path).await? {
            Some(node) if path == FAILURES_PATH => stored.log = Observed::parse(FAILURES_PATH, &node.data),
            Some(node) if path == SKIPPED_PATH => stored.skipped = Observed::parse(SKIPPED_PATH, &node.data),
            Some(node) if path == REINDEX_PATH => {
                stored.reindexes = Observed::parse(REINDEX_PATH, &node.data)
            }
            node => records.extend(node.map(|node| (node.stat.czxid, path, node.data))),
        }
    }
    records.sort_by_key(|(created, ..)| *created);
    for (_, path, data) in records {
        stored.add_record(path, &data);
    }
    Ok(stored)
}

/// Claims the owed steps until [`CLAIM_PATH`] is deleted or the session ends. Returns whether this session holds the
/// claim.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub(crate) async fn claim(session: &impl ClusterClient, actor: &str) -> Result<bool, Problem> {
    let created = session.create(CLAIM_PATH, actor.as_bytes(), Kind::Own(Mode::Ephemeral));
    if created.await?.is_some() {
        return Ok(true);
    }
    // A request that is repeated after a broken connection finds its own znode.
    let stat = session.stat(CLAIM_PATH).await?;
    Ok(stat.is_some_and(|stat| stat.ephemeral_owner == session.id()))
}
