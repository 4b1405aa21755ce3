//! Tells an approver which changed files the previous stage never received, so that its pass says nothing about them.

use std::collections::BTreeSet;

use treekeeper_engine::{ChangedFile, ClusterFiles, Effect, changes_to};
use treekeeper_model::{Phrase, Problem, Revision};
use treekeeper_promotion::{CommitAction, CommitRequest, Facts};

use crate::inspect::trees::TreeReader;

/// Returns the warning for an approval or a promotion, if it needs one; safe to print. `reader_of` returns the reader
/// of a cluster by its name.
pub async fn unreceived_warning(
    request: &CommitRequest,
    facts: &Facts,
    reader_of: impl Fn(&str) -> Option<TreeReader>,
) -> Option<String> {
    if !matches!(request.action, CommitAction::Approve | CommitAction::Promote) {
        return None;
    }
    let stage = request.stage?;
    let previous = stage.checked_sub(1)?;

    // Clusters with the same layers, and the same commit, are compared only once.
    let mut earlier: Vec<TreeReader> = Vec::new();
    for reader in facts.members_of(previous).filter_map(|it| reader_of(&it.name)) {
        if !earlier.iter().any(|other| other.has_same_trees(&reader)) {
            earlier.push(reader);
        }
    }
    let mut compared: Vec<(TreeReader, &Revision)> = Vec::new();
    for member in facts.members_of(stage) {
        let (Some(reader), Some(current)) = (reader_of(&member.name), member.current()) else {
            continue;
        };
        let is_tried = earlier.iter().any(|other| other.has_same_trees(&reader));
        let is_repeated = compared
            .iter()
            .any(|(other, commit)| *commit == current && other.has_same_trees(&reader));
        if !is_tried && !is_repeated {
            compared.push((reader, current));
        }
    }

    let title = facts
        .hidden_names()
        .phrase(&Phrase::stage(&facts.stages[previous].name));
    let mut files = BTreeSet::new();
    for (reader, current) in compared {
        match unreceived(reader, &earlier, [current, &request.commit]).await {
            Ok(found) => files.extend(found),
            Err(problem) => {
                return Some(format!(
                    "cannot tell whether {title} received every changed file: {problem}"
                ));
            }
        }
    }
    let files = Vec::from_iter(files.iter().map(String::as_str));
    (!files.is_empty()).then(|| format!("{title} never received {}", changes_to(&files)))
}

/// Returns the files that change between two commits for one cluster, and for none of the `earlier` ones.
async fn unreceived(
    reader: TreeReader,
    earlier: &[TreeReader],
    [old, new]: [&Revision; 2],
) -> Result<Vec<String>, Problem> {
    let (cluster, changes) = reader.changed_files(old.clone(), new.clone()).await?;
    let deployed = with_effect(&changes, Effect::Deployed);
    let mut missing = deployed.clone();

    for reader in earlier {
        let (other, changes) = reader.clone().changed_files(old.clone(), new.clone()).await?;
        let received = with_effect(&changes, Effect::Deployed);
        missing.retain(|file| !received.contains(file));

        // A file in the cluster's own layer is not missed if the earlier cluster's own copy has changed with it.
        let unread = with_effect(&changes, Effect::Unread);
        let own = received.difference(&deployed);
        let copies = BTreeSet::from_iter(own.filter_map(|file| other.path_in_layer(file)));
        missing.retain(|file| !(unread.contains(file) && has_copy(&cluster, file, &copies)));
    }
    Ok(missing.into_iter().map(str::to_owned).collect())
}

fn has_copy(cluster: &ClusterFiles, file: &str, copies: &BTreeSet<&str>) -> bool {
    cluster
        .path_in_layer(file)
        .is_some_and(|path| copies.contains(path))
}

fn with_effect(files: &[ChangedFile], effect: Effect) -> BTreeSet<&str> {
    let files = files.iter().filter(|file| file.effect == effect);
    files.map(|file| file.name.as_str()).collect()
}
