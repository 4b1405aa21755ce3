//! Claims on turns of `max_parallel`, which a cluster stores in at least half of the stage's witnesses before a sync.
//!
//! A cluster stores its claim first and then reads all claims again, so the last of several racing clusters sees the
//! other claims.

use std::sync::Arc;

use futures_util::future::join_all;
use treekeeper_model::Revision;
use treekeeper_promotion::{Facts, Ledger, Member, Turn, Wait};

use super::connection::{ClusterClient, Connection};
use super::service::{Service, Session};
use super::store::{ledger, records};

/// Claims a cluster's turn for a commit that its stage has admitted. Updates `facts` with the claims that were read.
///
/// # Errors
/// Returns the wait if other clusters hold all turns, or too few witnesses have stored the claim.
pub(crate) async fn claim<S: Service>(
    service: &S,
    facts: &mut Facts,
    cluster: &str,
    commit: &Revision,
) -> Result<(), Wait> {
    let Some(member) = facts.member(cluster).cloned() else {
        unreachable!("only a member of the fleet needs a turn")
    };
    let turn = Turn {
        commit: commit.clone(),
        cluster: member.name.clone(),
    };

    // A turn is one of the `max_parallel` places in which clusters deploy at once. The witnesses are a few
    // clusters of the fleet whose ledgers store the claims on these places.
    let witnesses: Vec<Member> = facts.witnesses(&member).into_iter().cloned().collect();
    // With two witnesses one is enough: requiring both would tolerate no outage.
    let needed = witnesses.len().div_ceil(2);

    // Witnesses that seem to be down are tried only if the others are too few.
    let (reachable, others): (Vec<_>, Vec<_>) = witnesses.iter().partition(|it| it.unavailable.is_none());
    let mut connections = Vec::new();
    for group in [reachable, others] {
        if connections.len() < needed {
            let store = |witness| update(service, witness, |ledger| facts.claim(ledger, &turn));
            connections.extend(join_all(group.into_iter().map(store)).await.into_iter().flatten());
        }
    }

    // Reading after all writes shows the claims that other clusters have made at the same time.
    let read = join_all(connections.into_iter().map(async |(name, connection)| {
        let stored = records::read(connection.session()).await;
        connection.close().await;
        Some((name, stored.ok()?.ledger.known().ok()?.as_ref()?.turns.clone()))
    }));
    let mut confirmed = 0;
    for (name, turns) in read.await.into_iter().flatten() {
        confirmed += usize::from(turns.contains(&turn));
        for witness in facts.members.iter_mut().filter(|it| it.name == name) {
            Arc::make_mut(&mut witness.health.ledger).turns.clone_from(&turns);
        }
    }

    match facts.turn_wait(&member, commit) {
        Some(wait) => Err(wait),
        None if confirmed < needed => Err(Wait::Witnesses {
            names: witnesses.iter().map(|it| it.name.clone()).collect(),
        }),
        None => Ok(()),
    }
}

/// Removes a cluster's claims on commits that it never deployed, unless a sync is running there.
pub(crate) async fn release<S: Service>(
    service: &S,
    facts: &Facts,
    cluster: &str,
    session: &Session<S>,
) -> Option<()> {
    let member = facts.member(cluster)?;
    // Every deployed commit has a verdict, so a claim without one was never used.
    let is_unused =
        |own: &Ledger, turn: &Turn| turn.cluster == cluster && own.verdict(&turn.commit).is_none();
    let mut witnesses = facts.witnesses(member);
    witnesses.retain(|witness| {
        let mut turns = witness.health.ledger.turns.iter();
        turns.any(|turn| is_unused(&member.health.ledger, turn))
    });
    // A holder or a waiter of the cluster lock may be a sync that is about to use the claim.
    if witnesses.is_empty() || !session.contenders(service.rules().lock).await.ok()?.is_empty() {
        return None;
    }

    // The facts may be stale, so the cluster's own ledger decides which claims are unused.
    let (own, _) = ledger::read(session)
        .await
        .ok()
        .filter(|(_, it)| !it.state.is_applying())?;

    let remove = |witness| {
        update(service, witness, |ledger| {
            ledger.turns.retain(|turn| !is_unused(&own, turn))
        })
    };
    let connections = join_all(witnesses.into_iter().map(remove)).await;
    join_all(
        connections
            .into_iter()
            .flatten()
            .map(|(_, connection)| connection.close()),
    )
    .await;
    Some(())
}

/// Updates the ledger of a witness, and on success returns the name of the witness and the connection.
async fn update<S: Service>(
    service: &S,
    witness: &Member,
    change: impl Fn(&mut Ledger),
) -> Option<(String, S::Connection)> {
    let connection = service.connect_to(&witness.name).await.ok()?;
    if ledger::update(connection.session(), |ledger, _| change(ledger))
        .await
        .is_err()
    {
        connection.close().await;
        return None;
    }
    Some((witness.name.clone(), connection))
}
