//! Runs the pending Solr reloads: finds the collections, reloads them, and determines the result for each configset.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_core::exchange::Client;
use treekeeper_core::model::cluster::ClusterReading;
use treekeeper_core::model::follow_up::{Owed, Reload, Step, StepResult};
use treekeeper_core::model::secret::{MASK, is_secret_place, secrets_in};
use treekeeper_core::model::solr::SolrCloud;
use treekeeper_core::model::{ZnodePath, printable};
use treekeeper_core::operation::Receipt;
use treekeeper_core::solr::Evidence;

use super::{Round, Steps};
use crate::plaintext;
use crate::zk::{self, ZkError};

/// A shorter value would also mask parts of words.
const SECRET_BYTES_MIN: usize = 3;

/// Runs the reloads of a record.
pub(super) async fn reload(
    steps: &Steps<'_>,
    owed: &Owed,
    cluster: &ClusterReading,
    receipt: &mut Receipt,
) -> Round {
    let reloads = owed.steps.iter().filter_map(|step| match step {
        Step::Reload(reload) => Some(reload),
        Step::Hook { .. } => None,
    });
    let reloads: Vec<&Reload> = reloads.collect();
    if reloads.is_empty() {
        return Round::default();
    }
    attempt(steps, &reloads, cluster, receipt)
        .await
        .unwrap_or_else(|why| {
            let owed = |reload: &&Reload| {
                (
                    Step::Reload((*reload).clone()),
                    StepResult::NoVerdict(why.clone()),
                )
            };
            Round {
                results: reloads.iter().map(owed).collect(),
                is_fix: false,
            }
        })
}

async fn attempt(
    steps: &Steps<'_>,
    reloads: &[&Reload],
    cluster: &ClusterReading,
    receipt: &mut Receipt,
) -> Result<Round, String> {
    let solr = steps
        .syncer
        .solr
        .as_ref()
        .ok_or("the machine configuration has no [solr]")?;
    let clouds = clouds(steps, reloads).await.map_err(|error| error.to_string())?;
    let (mut owners, mut collections) = (Vec::new(), Vec::new());
    for reload in reloads {
        let users = clouds.get(&reload.configset).into_iter();
        for user in users.flat_map(|cloud| cloud.users(&reload.configset)) {
            if !reload.done.contains(&user.name) {
                owners.push(&reload.configset);
                collections.push((user, &reload.failed_before));
            }
        }
    }
    let (mut evidence, silent) = match collections.as_slice() {
        [] => Default::default(),
        collections => solr.reload(collections, steps.updates).await?,
    };
    let unasked = silent
        .iter()
        .map(|why| format!("a Solr node was not checked: {why}"));
    receipt.warnings.extend(unasked);
    for (evidence, configset) in evidence
        .iter_mut()
        .zip(&owners)
        .filter(|(it, _)| it.has_messages())
    {
        mask_causes(steps, configset, cluster, evidence).await;
    }
    let mut round = Round::default();
    for reload in reloads {
        let own = evidence
            .iter()
            .zip(&owners)
            .filter(|(_, it)| ***it == reload.configset);
        let own: Vec<&Evidence<'_>> = own.map(|(evidence, _)| evidence).collect();
        let unknown = clouds
            .get(&reload.configset)
            .and_then(|cloud| cloud.unknown.first());
        let (step, result) = match judge(reload, &own, unknown, receipt) {
            // The commit is not to blame, but nothing shows that the next stage could load it.
            (step, StepResult::BrokenBefore(why)) if step.done.is_empty() && steps.syncer.is_in_stage => {
                (step, StepResult::NoVerdict(why))
            }
            judged => judged,
        };
        let has_loaded =
            |it: &&Evidence<'_>| step.done.contains(&it.collection.name) && (reload.was_down || it.is_fix());
        round.is_fix |= own.iter().any(has_loaded);
        round.results.push((Step::Reload(step), result));
    }
    Ok(round)
}

/// Returns the values in a configset that plans mask, the longest first; `None` if they cannot all be known.
async fn secrets_of(
    steps: &Steps<'_>,
    configset: &ZnodePath,
    cluster: &ClusterReading,
) -> Option<Vec<String>> {
    if cluster.state.decrypted().has_any_within(configset) {
        return None;
    }
    let files = zk::observe_permitted(steps.session, configset).await.ok()?;
    let (names, mut found) = (&steps.syncer.policy.secret_names, Vec::new());
    for id in files.walk() {
        let text = String::from_utf8_lossy(&files.content(id).data);
        let all = is_secret_place(&files.path(id), names).then_some(0..text.len());
        let values = secrets_in(&text, names)
            .into_iter()
            .chain(all)
            .flat_map(|range| text[range].lines());
        let values = values.map(|value| value.trim().trim_matches(['"', '\'']));
        found.extend(
            values
                .filter(|value| value.len() >= SECRET_BYTES_MIN)
                .map(str::to_owned),
        );
    }
    found.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    Some(found)
}

/// Reads the SolrCloud of each configset that still exists.
async fn clouds(steps: &Steps<'_>, reloads: &[&Reload]) -> Result<BTreeMap<ZnodePath, SolrCloud>, ZkError> {
    let roots: BTreeSet<ZnodePath> = reloads
        .iter()
        .map(|it| SolrCloud::root_of(&it.configset))
        .collect();
    let read = zk::read_collections(steps.session, &Vec::from_iter(roots)).await?;
    let mut clouds = BTreeMap::new();
    for Reload { configset, .. } in reloads {
        if steps.session.stat(configset.as_str()).await?.is_some() {
            clouds.insert(
                configset.clone(),
                SolrCloud::of(&SolrCloud::root_of(configset), &read),
            );
        }
    }
    Ok(clouds)
}

/// Returns the reload updated with the collections that have loaded, and the worst result of any collection.
fn judge(
    reload: &Reload,
    all: &[&Evidence<'_>],
    unknown: Option<&ZnodePath>,
    receipt: &mut Receipt,
) -> (Reload, StepResult) {
    let (mut reload, mut results) = (reload.clone(), Vec::new());
    for evidence in all {
        let (judgement, name) = (evidence.judge(), &evidence.collection.name);
        receipt.warnings.extend(judgement.warnings);
        match &judgement.result {
            Some(StepResult::Done) => {
                reload.done.insert(name.clone());
                receipt.follow_up.reloaded.retain(|other| other != name);
                receipt.follow_up.reloaded.push(name.clone());
            }
            Some(StepResult::BrokenBefore(why)) => receipt.warnings.push(why.clone()),
            _ => {}
        }
        results.extend(judgement.result);
    }
    if !all.is_empty() && results.is_empty() && reload.done.is_empty() {
        results.push(StepResult::NoVerdict("no replica is on a live node".to_owned()));
    }
    results.extend(unknown.map(|path| {
        let path = printable(path.as_str());
        StepResult::NoVerdict(format!("{path} cannot be read, and may name another collection"))
    }));
    (reload, results.into_iter().max().unwrap_or(StepResult::Done))
}

/// Masks the secrets in Solr's errors: a parser's message can quote the file.
async fn mask_causes(
    steps: &Steps<'_>,
    configset: &ZnodePath,
    cluster: &ClusterReading,
    evidence: &mut Evidence<'_>,
) {
    let known = secrets_of(steps, configset, cluster).await;
    let names = &steps.syncer.policy.secret_names;
    let Some(known) = known else {
        return evidence.withhold_messages(plaintext::WITHHELD, |message| {
            plaintext::withhold("Solr", message)
        });
    };
    for cause in evidence.messages() {
        let masked = known
            .iter()
            .fold(cause.clone(), |cause, secret| cause.replace(secret, MASK));
        *cause = names.mask(&masked).into_owned();
    }
}
