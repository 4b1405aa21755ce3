//! An operator's rollback, to a commit or by a number of deployments.

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::Inspect;
use treekeeper_model::{Intent, Phrase, Problem, Revision, counted, history as ring, printable};
use treekeeper_sync::action::RollbackBody;
use treekeeper_sync::operation::{Depth, Receipt};

use super::connection::{ClusterClient, Connection};
use super::deploy;
use super::service::{Run, Service};
use crate::admission::{SyncRequest, Trigger, sync_request};

/// A number with more digits is an abbreviated commit id, not a number of steps.
const STEP_DIGITS_MAX: usize = 2;

/// The requested target of a rollback.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// A number of deployments to go back.
    Steps(usize),
    /// A commit, tag or branch.
    Revision(String),
}

impl Target {
    /// Parses a target.
    pub fn parse(text: &str) -> Target {
        let is_number = text.len() <= STEP_DIGITS_MAX && text.bytes().all(|byte| byte.is_ascii_digit());
        let steps = text.parse().ok().filter(|steps| is_number && *steps > 0);
        steps.map_or_else(|| Target::Revision(text.to_owned()), Target::Steps)
    }
}

/// Runs a rollback.
///
/// # Errors
/// See [`resolve`] and [`deploy::sync`].
pub async fn run<S: Service>(
    service: &S,
    body: &RollbackBody,
    trigger: &Trigger,
    run: &mut Run<'_, S>,
) -> Result<Receipt, Problem> {
    let (revision, warnings) = match (Target::parse(&body.target), &body.commit) {
        (Target::Steps(steps), Some(fixed)) if trigger.is_served() => (
            fixed.to_string(),
            Vec::from_iter(counted_back(steps, fixed.as_str())),
        ),
        // Only a full id can be checked against the review without the git host.
        (Target::Revision(id), Some(reviewed)) if reviewed.as_str().starts_with(&id) => {
            (reviewed.to_string(), Vec::new())
        }
        _ => resolve(&body.target, run.connection.session()).await?,
    };
    let request = SyncRequest {
        reviewed: body.commit.clone(),
        // A daemon keeps its mirror current, and its own fetch may be hanging.
        is_fetched: trigger.is_served(),
        is_of_stage: body.is_of_stage,
        ..sync_request(Intent::Rollback, Some(revision), &body.overrides())?
    };

    let mut receipt = Box::pin(deploy::sync(service, &request, trigger, run)).await?;
    receipt
        .warnings
        .splice(..0, warnings.into_iter().map(Phrase::from));
    Ok(receipt)
}

/// Fixes the commit of a rollback that is about to be queued: after a sync that runs first, a number of deployments
/// would mean another one.
///
/// # Errors
/// See [`resolve`].
pub(super) async fn fix_target(body: &mut RollbackBody, session: &impl ClusterClient) -> Result<(), Problem> {
    if let Target::Steps(steps) = Target::parse(&body.target) {
        let (meant, _) = deployed_before(session, steps).await?;
        match &body.commit {
            // The leader then refuses it as differing from the review.
            Some(reviewed) if reviewed.as_str() != meant => body.target = meant,
            _ => body.commit = Revision::parse(&meant),
        }
    }
    Ok(())
}

/// Resolves the target of a rollback to a commit, tag or branch, with warnings about the history.
///
/// # Errors
/// Fails if the history does not reach that far, or the session is lost.
pub async fn resolve(target: &str, session: &impl ClusterClient) -> Result<(String, Vec<String>), Problem> {
    match Target::parse(target) {
        Target::Revision(revision) => Ok((revision, Vec::new())),
        Target::Steps(steps) => deployed_before(session, steps).await,
    }
}

/// Returns the commit that was deployed `steps` deployments ago, with warnings that are safe to print.
///
/// # Errors
/// Fails if the history does not reach that far, or the session is lost.
async fn deployed_before(
    session: &impl ClusterClient,
    steps: usize,
) -> Result<(String, Vec<String>), Problem> {
    let cluster = session.read_cluster(Depth::Versions).await;
    let recorded = session.history().await;
    let cluster = cluster?;
    let history = recorded?;
    let recorded = history.known()?;
    let Some(deployed) = cluster.deployed() else {
        return Err(
            Problem::absent("nothing has been deployed yet, so there is nothing to roll back to")
                .with_code(Code::NO_WAY_BACK),
        );
    };

    let entries: Vec<_> = recorded
        .iter()
        .filter_map(|recorded| recorded.entry.as_ref().ok())
        .map(|entry| (entry.kind, entry.commit.as_str()))
        .collect();
    // Repairs, and deployments that a rollback has undone, do not count as steps.
    let line: Vec<&str> = (0..)
        .map_while(|steps| ring::back(entries.iter().copied(), deployed.as_str(), steps))
        .collect();
    let incomplete = usize::from(has_incomplete_deployment(&cluster, &line));
    let found = |steps: usize| line.get(steps.checked_sub(incomplete)?).copied();
    let passed_over = recorded.iter().filter_map(|recorded| {
        let reason = recorded.entry.as_ref().err()?;
        let number = recorded.number;
        Some(format!(
            "skipping history entry {number}, which cannot be read: {reason}"
        ))
    });
    let earlier = |commit: &str| {
        let warnings = passed_over.chain(counted_back(steps, commit));
        (commit.to_owned(), warnings.collect())
    };

    // If the history is too short, the error says how far it reaches.
    found(steps).map(earlier).ok_or_else(|| {
        let reach = (0..steps)
            .rev()
            .find(|fewer| found(*fewer).is_some())
            .unwrap_or(0);
        let deployments = counted(reach, "deployment");
        let newest = cluster.known_state().and_then(|state| state.to.as_ref());
        let deployed = match newest {
            Some(newest) if incomplete > 0 => newest,
            _ => &deployed,
        };
        Problem::absent(format!(
            "the history contains only {deployments} before {deployed:.12}, but the rollback requires {steps}"
        ))
        .with_code(Code::NO_WAY_BACK)
        .with_remedy(Inspect::History)
    })
}

/// Returns whether the tree has a part of a new commit, which counts as the latest deployment. `line` has the
/// deployed commit and those before it, which only a repair or a rollback applies again.
fn has_incomplete_deployment(cluster: &ClusterReading, line: &[&str]) -> bool {
    let Some(state) = cluster.known_state() else {
        return false;
    };
    let pinned = cluster.pin().map(|pin| &pin.commit);
    state
        .interrupted
        .iter()
        .chain(&state.to)
        .any(|commit| Some(commit) != pinned && !line.contains(&commit.as_str()))
}

/// Returns the warning that names the target of a number, which the operator may have taken for that of a backup.
fn counted_back(steps: usize, commit: &str) -> Option<String> {
    let warning = format!("the target is {steps} deployments back, at {commit:.12}");
    (steps > 1).then(|| printable(&warning).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rollback_target_is_a_step_count_from_1_to_99_or_a_revision() {
        assert_eq!(Target::parse("1"), Target::Steps(1));
        assert_eq!(Target::parse("99"), Target::Steps(99));
        for name in ["0", "100", "2815226f0bab", "v1", "+1", ""] {
            assert_eq!(Target::parse(name), Target::Revision(name.to_owned()), "{name}");
        }
    }
}
