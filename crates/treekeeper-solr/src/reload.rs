//! The owed reloads: finds the collections, reloads them, and determines the result for each configset.

use treekeeper_model::follow_up::{Reload, StepResult};
use treekeeper_model::skipped::ReplicaChanges;
use treekeeper_model::{ZnodePath, printable};

use super::api::{Configsets, Nodes};
use super::judge::Evidence;
use super::load_times::RunningCores;
use super::probe;
use super::round::ReloadRound;

/// The results of one attempt at the owed reloads.
#[derive(Debug, Default)]
pub struct ReloadResults {
    /// Each reload, with the progress that it has made.
    pub results: Vec<(Reload, StepResult)>,
    /// The collections that have loaded.
    pub reloaded: Vec<String>,
    /// Whether a collection that was broken before has loaded.
    pub is_fix: bool,
    pub replicas: ReplicaChanges,
    /// Safe to print.
    pub warnings: Vec<String>,
    /// Safe to print.
    pub notes: Vec<String>,
}

/// Runs the owed reloads. `solr` is `None` if no nodes are configured, which leaves the reloads owed.
pub async fn reload(
    solr: Option<&impl Nodes>,
    configsets: &impl Configsets,
    reloads: &[&Reload],
) -> ReloadResults {
    let mut has_begun = false;
    let attempted = match solr {
        _ if reloads.is_empty() => Ok(ReloadResults::default()),
        Some(solr) => attempt(solr, configsets, reloads, &mut has_begun).await,
        None => Err("the machine configuration has no [solr] section".to_owned()),
    };
    attempted.unwrap_or_else(|why| {
        let owed = |reload: &&Reload| {
            let reload = Reload {
                was_requested: reload.was_requested || has_begun,
                ..(*reload).clone()
            };
            (reload, StepResult::NoVerdict(why.clone()))
        };
        ReloadResults {
            results: reloads.iter().map(owed).collect(),
            ..ReloadResults::default()
        }
    })
}

/// Reloads the collections of these configsets once, tries their handlers, and judges each reload. `has_begun`
/// is set once a node has responded.
async fn attempt(
    solr: &impl Nodes,
    configsets: &impl Configsets,
    reloads: &[&Reload],
    has_begun: &mut bool,
) -> Result<ReloadResults, String> {
    // Collections that an earlier attempt has reloaded are left alone.
    let clouds = configsets.clouds(reloads).await?;
    // `owners` has the configset of each entry in `collections`.
    let mut owners = Vec::new();
    let mut collections = Vec::new();
    for reload in reloads {
        let users = clouds.get(&reload.configset).into_iter();
        for user in users.flat_map(|cloud| cloud.users(&reload.configset)) {
            if !reload.done.contains(&user.name) {
                owners.push(&reload.configset);
                collections.push((user, *reload));
            }
        }
    }

    let cores_before = RunningCores::read(solr, configsets, reloads).await;
    let (mut evidence, silent) = if collections.is_empty() {
        Default::default()
    } else {
        configsets.begin_progress(collections.len());
        let round = ReloadRound::begin(solr, configsets).await?;
        *has_begun = true;
        let mut all = round.reload_all(&collections).await?;
        for (evidence, (_, owed)) in all.iter_mut().zip(&collections) {
            probe::check(solr, &round.nodes(), owed, evidence).await;
        }
        (all, round.silent())
    };
    let cores_after = RunningCores::read(solr, configsets, reloads).await;
    for (evidence, configset) in evidence.iter_mut().zip(&owners) {
        // Solr's errors can quote a file of the configset, including its secrets.
        let messages = evidence.messages();
        if !messages.is_empty() {
            configsets.mask(configset, messages).await;
        }
    }

    let unasked = silent
        .iter()
        .map(|why| format!("a Solr node was not checked: {why}"));
    let mut round = ReloadResults {
        warnings: unasked.collect(),
        ..ReloadResults::default()
    };
    for reload in reloads {
        let own = evidence
            .iter()
            .zip(&owners)
            .filter(|(_, owner)| ***owner == reload.configset);
        let own: Vec<&Evidence<'_>> = own.map(|(evidence, _)| evidence).collect();
        let unknown = clouds
            .get(&reload.configset)
            .and_then(|cloud| cloud.unknown.first());
        let (mut step, result) = match judge(reload, &own, unknown, &mut round) {
            // The commit is not to blame, but nothing shows that the next stage could load it.
            (step, StepResult::BrokenBefore(why)) if step.done.is_empty() && configsets.are_promoted() => {
                (step, StepResult::NoVerdict(why))
            }
            judged => judged,
        };
        if let Some(written) = reload.broken_at {
            for Evidence { collection, .. } in &own {
                let bounds = cores_before.bounds(&cores_after, collection, written);
                step.bounds.insert(collection.name.clone(), bounds);
            }
        }

        // The change counts as a fix if a collection that was down or broken before has now loaded.
        let has_loaded = |evidence: &&Evidence<'_>| {
            step.done.contains(&evidence.collection.name) && (reload.was_down || evidence.is_fix())
        };
        round.is_fix |= own.iter().any(has_loaded);
        round.results.push((step, result));
    }
    Ok(round)
}

/// Returns the reload updated with the collections that have loaded, and the worst result of any collection.
fn judge(
    reload: &Reload,
    all: &[&Evidence<'_>],
    unknown: Option<&ZnodePath>,
    round: &mut ReloadResults,
) -> (Reload, StepResult) {
    let mut reload = reload.clone();
    let mut results = Vec::new();
    for evidence in all {
        let judgement = evidence.judge();
        let name = &evidence.collection.name;
        round.warnings.extend(judgement.warnings);
        round.warnings.extend(evidence.warnings.iter().cloned());
        round.notes.extend(evidence.notes.iter().cloned());
        // Skipped replicas are tracked for a later reload only if the collection is done or entirely offline
        // (`None`). Otherwise its whole reload stays owed, or the status has its failure.
        let is_finished = matches!(judgement.result, None | Some(StepResult::Done));
        for replica in &evidence.collection.replicas {
            let configset = reload.configset.clone();
            let core = replica.core.clone();
            if evidence.has_loaded(replica) {
                round.replicas.ended.push((configset, core));
            } else if is_finished {
                round
                    .replicas
                    .skipped
                    .entry(configset)
                    .or_default()
                    .insert(core, replica.node.clone());
            }
        }

        match &judgement.result {
            Some(StepResult::Done) => {
                reload.done.insert(name.clone());
                round.reloaded.push(name.clone());
            }
            Some(StepResult::BrokenBefore(why)) => round.warnings.push(why.clone()),
            _ => {}
        }
        results.extend(judgement.result);
    }

    reload.was_requested |= !results.is_empty();
    reload.doubted_handlers = all
        .iter()
        .flat_map(|evidence| evidence.doubted_handlers.keys().cloned())
        .collect();
    reload.never_loaded = reload.done.is_empty()
        && results
            .iter()
            .any(|result| matches!(result, StepResult::Refused(_)))
        && !all.iter().any(|evidence| {
            evidence
                .collection
                .replicas
                .iter()
                .any(|it| evidence.has_loaded(it))
        });
    // If every collection is offline or read-only, nothing shows that Solr can load the files.
    if !all.is_empty() && results.is_empty() && reload.done.is_empty() {
        let why = match all.iter().find(|evidence| evidence.collection.is_read_only) {
            Some(evidence) => format!(
                "no collection has loaded the files: {} is read-only",
                printable(&evidence.collection.name)
            ),
            None => "no replica is on a live node".to_owned(),
        };
        results.push(StepResult::NoVerdict(why));
    }
    results.extend(unknown.map(|path| {
        let path = printable(path.as_str());
        StepResult::NoVerdict(format!("{path} cannot be read and may define another collection"))
    }));
    (reload, results.into_iter().max().unwrap_or(StepResult::Done))
}
