//! The output of an operator's stop, resume, pause or unpin.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::cluster::{ClusterReading, FailedDeploy, Host, Phase};
use treekeeper_model::{
    ClusterVersion, CommandLine, Failure, NAMED_MAX, Phrase, RecordFault, Revision, counted, listed, phrase,
    short_version,
};
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_sync::intervention::{Ending, Refusal};
use treekeeper_sync::remedies::Command;

use crate::line::{self, Line, Word};
use crate::reply::{Messages, Reply};

/// The most lagging hosts that are listed individually.
const HOSTS_LISTED_MAX: usize = 10;

/// The text about a pause.
const PAUSED: &str =
    "Paused: hosts will not deploy until `treekeeper resume --hosts`, or a sync that names its commit.";

/// An intervention, as JSON output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct InterventionReport {
    /// The new version in `/hosts`, if the intervention has set it.
    pub version: Option<String>,
    #[serde(flatten)]
    pub messages: Messages,
}

/// Returns the outcome of an intervention as JSON output. `after` holds the lines about the next steps.
pub fn reply(ending: &Ending, after: &[Line]) -> Reply<InterventionReport> {
    let (outcome, version) = match ending {
        Ending::Stopped { .. } => (OutcomeWord::Applied, Some(ClusterVersion::Stop)),
        Ending::Resumed { version, .. } => (OutcomeWord::Applied, Some(version.clone())),
        Ending::Paused | Ending::Held { .. } => (OutcomeWord::Applied, Some(ClusterVersion::Paused)),
        Ending::Repinned | Ending::Unpinned { .. } => (OutcomeWord::Applied, None),
        Ending::Refused(_) => (OutcomeWord::Refused, None),
        Ending::Failed(_) => (OutcomeWord::Failed, None),
        Ending::Unknown(_) => (OutcomeWord::Unknown, None),
    };
    let done = failure_lines(ending).unwrap_or_else(|| lines(ending));
    let (messages, codes) = Messages::of(&[&done, after].concat());
    let version = version.map(|version| version.to_string());
    Reply::new(outcome, codes, InterventionReport { version, messages })
}

/// Returns the JSON output of an intervention that set no version.
pub fn text_reply(text: String) -> Reply<InterventionReport> {
    let (messages, codes) = Messages::of(&[Line::Text(text)]);
    let report = InterventionReport {
        version: None,
        messages,
    };
    Reply::new(OutcomeWord::Applied, codes, report)
}

/// The result of an action on a host.
#[derive(Serialize, JsonSchema)]
pub struct HostChange<'a> {
    pub host: &'a str,
    /// Whether the action changed anything.
    pub changed: bool,
}

/// Returns the messages about a failed intervention; `None` if it succeeded.
pub(crate) fn failure_lines(ending: &Ending) -> Option<Vec<Line>> {
    let (word, failure) = match ending {
        Ending::Stopped { .. }
        | Ending::Resumed { .. }
        | Ending::Held { .. }
        | Ending::Paused
        | Ending::Repinned
        | Ending::Unpinned { .. } => return None,
        Ending::Refused(refusal @ Refusal::Stopped) => (Word::Refused, refusal.into()),
        Ending::Refused(refusal) => (Word::Error, refusal.into()),
        Ending::Failed(failure) => (Word::Error, failure.clone()),
        Ending::Unknown(doubt) => (Word::Error, doubt.into()),
    };
    // No intervention has its own wording for a next step.
    Some(line::of_failure(word, &failure, Command::Sync))
}

/// Returns the messages about the result of an intervention.
pub fn lines(ending: &Ending) -> Vec<Line> {
    match ending {
        Ending::Stopped {
            already,
            is_reason_kept,
            state_fault,
            unkept,
            has_hosts,
        } => {
            let done = match (already, has_hosts) {
                (true, _) => "The cluster is already stopped.",
                (false, true) => "ALL STOP: host deploys and syncs are blocked.",
                (false, false) => "ALL STOP: syncs are blocked.",
            };
            stopped(done, *is_reason_kept, state_fault.as_ref(), unkept.as_ref())
        }
        Ending::Resumed {
            version,
            is_applying,
            tree_at,
            failed,
            has_hosts,
        } => {
            let warning = |commit: &Revision| {
                Line::warning(format!(
                    "the live tree is still at {commit:.12}, the last deployed commit; the next sync updates \
                     the tree"
                ))
            };
            let warning = tree_at.as_ref().map(warning);
            let done = Line::Text(resumed(version, *is_applying, *has_hosts));
            failed
                .iter()
                .flat_map(redeploying)
                .chain([done])
                .chain(warning)
                .collect()
        }
        Ending::Held { wanted, tree_at } => vec![
            Line::Text(format!(
                "The stop is lifted, but hosts wait for the next sync: the live tree is at \
                 {tree_at:.12}, not at {}.",
                wanted.short()
            )),
            Line::Hint(phrase!(
                "`treekeeper sync --revision {}` deploys that commit; to let hosts deploy it with the \
                 current tree, use `treekeeper resume {} --force`",
                wanted.to_string(),
                wanted.to_string()
            )),
        ],
        Ending::Paused => vec![Line::Note(PAUSED.into())],
        Ending::Repinned => vec![Line::Text("The cluster is pinned again.".to_owned())],
        Ending::Unpinned { pin: None, .. } => vec![Line::Text("The cluster is not pinned.".to_owned())],
        Ending::Unpinned {
            pin: Some((pin, cluster)),
            rejected,
            is_paused,
        } => vec![
            Line::Text(format!("Unpinned: the cluster was pinned {}.", pin.reported())),
            Line::Note(
                hold_after_unpin(cluster, *is_paused)
                    .unwrap_or_else(|| after_unpin(cluster, rejected.as_ref())),
            ),
        ],
        // The caller reports these as errors.
        Ending::Refused(_) | Ending::Failed(_) | Ending::Unknown(_) => Vec::new(),
    }
}

/// Returns the warning that hosts redeploy a commit that has failed.
fn redeploying(failed: &FailedDeploy) -> [Line; 2] {
    let place = match &failed.hosts[..] {
        [] => "after its sync".to_owned(),
        hosts => format!("on {}", listed(hosts, NAMED_MAX)),
    };
    [
        Line::warning(format!(
            "this command redeploys {:.12}, which failed {place}",
            failed.commit
        )),
        Line::hint("if the commit is the cause, `treekeeper status` shows how to roll it back"),
    ]
}

fn stopped(
    done: &str,
    is_reason_kept: bool,
    state_fault: Option<&RecordFault>,
    unkept: Option<&ClusterVersion>,
) -> Vec<Line> {
    let warning = match state_fault {
        Some(fault) => format!("the reason was not recorded: {fault}"),
        None => "the reason was not recorded, because the cluster has never been synced".to_owned(),
    };
    // If no state stores the previous version, the operator needs it in order to resume.
    let resume = Phrase::default().command(CommandLine::new("resume").with_all(unkept));
    let mut lines = vec![Line::Text(done.to_owned())];
    if !is_reason_kept {
        lines.push(Line::Warning(warning.into()));
    }
    lines.push(Line::Hint(resume.words(" lifts the stop")));
    lines
}

fn resumed(version: &ClusterVersion, is_incomplete: bool, has_hosts: bool) -> String {
    match version {
        ClusterVersion::Paused if is_incomplete && !has_hosts => {
            "Resumed, but the tree is incomplete until the next sync finishes.".to_owned()
        }
        ClusterVersion::Paused if is_incomplete => {
            "Resumed, but host deploys are paused: the tree is incomplete until the next sync finishes."
                .to_owned()
        }
        ClusterVersion::Paused => {
            "Resumed: the cluster is paused again, as it was before the stop.".to_owned()
        }
        version if has_hosts => format!("Resumed: hosts should run {}.", version.short()),
        version => format!("Resumed at {}.", version.short()),
    }
}

/// Describes the stop or the pause that still keeps commits out after the removal of a pin.
fn hold_after_unpin(cluster: &ClusterReading, is_paused: bool) -> Option<Phrase> {
    if cluster.hosts_node.is_some() && cluster.version() == Ok(ClusterVersion::Stop) {
        return Some(
            "The cluster is still stopped; once it is resumed, syncs follow the branch again.".into(),
        );
    }
    is_paused.then(|| "Automatic syncs are still paused; `treekeeper status` shows the next step.".into())
}

/// Describes the consequences of removing a pin.
fn after_unpin(cluster: &ClusterReading, rejected: Option<&Revision>) -> Phrase {
    if let Some(commit) = rejected {
        let commit = short_version(commit.as_str());
        return phrase!(
            "Syncs deploy new commits again, except {}, which was rolled back; `treekeeper retry {}` allows \
             that commit again.",
            commit,
            commit
        );
    }
    match cluster.state.state() {
        Some(state) if cluster.state.is_applying() => format!(
            "The rollback to {:.12} is incomplete: the next sync continues from the current tree to the \
             newest commit.",
            state.applying_commit()
        )
        .into(),
        _ => "Syncs follow the branch again; `treekeeper plan` previews the next sync.".into(),
    }
}

/// Describes the consequences of letting the hosts continue, one line each. A failed read here is not a failure of the
/// intervention.
pub fn next_steps(after: &Result<ClusterReading, Failure>) -> Vec<Line> {
    match after {
        Ok(cluster) => steps(cluster),
        Err(failure) => vec![Line::warning(format!("the hosts could not be read: {failure}"))],
    }
}

fn steps(cluster: &ClusterReading) -> Vec<Line> {
    let mut lines: Vec<Line> = hosts_that_follow(cluster).into_iter().map(Line::Text).collect();
    if let Some(state) = cluster
        .state
        .state()
        .filter(|state| state.phase == Phase::Applying)
    {
        let applied = format!(
            "{} of {} batches of {:.12}",
            state.step,
            state.steps,
            state.applying_commit()
        );
        lines.push(Line::Note(phrase!(
            "{} were applied: `treekeeper status` shows how to finish the sync.",
            applied
        )));
    }
    if let Some(pin) = cluster.pin() {
        lines.push(Line::Note(phrase!(
            "The cluster is pinned {}: syncs of other commits are blocked until `treekeeper unpin`.",
            pin.reported()
        )));
    }
    lines
}

/// Returns the lines that say which hosts must still deploy the cluster's version.
fn hosts_that_follow(cluster: &ClusterReading) -> Vec<String> {
    let expected = match cluster.version() {
        Err(_) | Ok(ClusterVersion::Stop | ClusterVersion::Paused) => return Vec::new(),
        Ok(expected) => expected,
    };
    if let Some(why) = cluster.host_fault_summary() {
        return vec![format!(
            "Cannot determine which hosts must still deploy the cluster version: {why}."
        )];
    }

    let holding = cluster.hosts.iter().filter(|host| host.is_holding()).count();
    if holding > 0 {
        let hosts = counted(holding, "host");
        return vec![format!(
            "{hosts} held back after a restore of ZooKeeper; `status` shows whether the hosts will deploy \
             the cluster version."
        )];
    }

    let is_behind = |host: &&Host| !host.runs(&expected);
    let behind: Vec<&Host> = cluster.hosts.iter().filter(is_behind).collect();
    let count = counted(cluster.hosts.len(), "host");
    match (cluster.hosts.len(), behind.len()) {
        (0, _) => Vec::new(),
        (1, 0) => vec!["The host is already at the cluster version.".to_owned()],
        (2, 0) => vec!["Both hosts are already at the cluster version.".to_owned()],
        (_, 0) => vec![format!("All {count} are already at the cluster version.")],
        (_, lagging) => {
            let head = format!(
                "{lagging} of {count} must still deploy the cluster version before another commit can be \
                 synced:"
            );
            let shown = behind.iter().take(HOSTS_LISTED_MAX).map(|host| behind_line(host));
            let rest = lagging.saturating_sub(HOSTS_LISTED_MAX);
            let rest = (rest > 0).then(|| format!("  and {rest} more: `status` shows the full list"));
            [head].into_iter().chain(shown).chain(rest).collect()
        }
    }
}

fn behind_line(host: &Host) -> String {
    let version = match host.version.known() {
        Ok(Some(version)) => format!("at {}", version.short()),
        Ok(None) => "without a version".to_owned(),
        Err(fault) => format!("with an unknown version ({fault})"),
    };
    let error = host.truncated_error().map(|error| format!(", reports: {error}"));
    format!("  host {} {version}{}", host.name, error.unwrap_or_default())
}
