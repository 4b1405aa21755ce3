//! What the daemon publishes: one word for the state of the cluster, and what it is based on.

use serde::Serialize;

use super::counted;
use super::drift::{Drift, NoDrift};
use super::ending::Ending;
use super::hosts::{MissingReport, RolloutReport};
use super::reply::{OutcomeWord, SCHEMA};
use super::status::{Health, HostReport, StatusReport};
use super::times::Times;
use crate::code::Code;
use crate::model::ClusterVersion;
use crate::model::order::Hold;
use crate::model::pauses::Pause;

/// The state of a cluster: the first of these that holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// ALL STOP is set.
    Stopped,
    /// Hosts hold until the next sync, or new commits are held for a while.
    Paused,
    /// A sync has batches left.
    Applying,
    /// The newest commit can't be deployed until something else changes.
    Blocked,
    /// Nothing has succeeded for ten minutes.
    Stalled,
    /// A newer commit waits for a person who deploys it, or for the next attempt.
    Pending,
    /// Others have changed the tree since the commit was deployed.
    Drifted,
    /// The tree could not be compared with the deployed commit. Without ZooKeeper, it replaces every state but `Stalled`.
    Unknown,
    /// Hosts are on their way to the deployed commit.
    Converging,
    /// All is as it should be, and another replica leads.
    Standby,
    /// Nothing is known yet.
    Observing,
    InSync,
}

impl Condition {
    /// Every condition, in the order in which they are asked.
    pub const ALL: [Condition; 12] = [
        Condition::Stopped,
        Condition::Paused,
        Condition::Applying,
        Condition::Blocked,
        Condition::Stalled,
        Condition::Pending,
        Condition::Drifted,
        Condition::Unknown,
        Condition::Converging,
        Condition::Standby,
        Condition::Observing,
        Condition::InSync,
    ];

    /// Returns the word that programs read.
    pub fn as_str(self) -> &'static str {
        match self {
            Condition::Stopped => "stopped",
            Condition::Paused => "paused",
            Condition::Applying => "applying",
            Condition::Blocked => "blocked",
            Condition::Stalled => "stalled",
            Condition::Pending => "pending",
            Condition::Drifted => "drifted",
            Condition::Unknown => "unknown",
            Condition::Converging => "converging",
            Condition::Standby => "standby",
            Condition::Observing => "observing",
            Condition::InSync => "in-sync",
        }
    }
}

/// What the daemon knows, as it was read last.
#[derive(Clone, Debug, Default)]
pub struct Known {
    /// The cluster, and when it was read; RFC 3339.
    pub cluster: Option<(StatusReport, String)>,
    /// How the last look at the newest commit ended.
    pub look: Option<Ending>,
    /// Whether nothing has succeeded for so long that a person should know.
    pub is_stalled: bool,
    /// How many commits the deployed one is behind the newest.
    pub behind: Option<usize>,
    /// Znodes that others change back after every heal.
    pub contested: Vec<String>,
    /// Why the last heal was refused or failed.
    pub heal_failure: Option<String>,
    /// Why the cluster can't be read now.
    pub away: Option<String>,
    /// Whether another replica leads.
    pub is_standby: bool,
    /// Who leads; safe to print.
    pub leader: Option<String>,
    /// What people hold for a while.
    pub pauses: Vec<Pause>,
    /// Since when git has not answered; RFC 3339.
    pub git_stale_since: Option<String>,
    /// When the newest commit was first seen; RFC 3339.
    pub seen_at: Option<String>,
}

/// A published state: everything in it comes from one reading of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DaemonReport {
    /// [`SCHEMA`].
    pub schema: u32,
    pub state: Condition,
    /// One sentence.
    pub sentence: String,
    /// The deployed commit.
    pub commit: Option<String>,
    /// The newest commit, as it was last resolved.
    pub target: Option<String>,
    /// What hosts should run.
    pub version: Option<String>,
    /// When the cluster was read; RFC 3339.
    pub observed_at: Option<String>,
    /// A transaction that the reading includes; it may include later ones.
    pub zxid: Option<i64>,
    /// How many commits the deployed one is behind the newest, if that is known.
    pub behind: Option<usize>,
    pub drift: Drift,
    /// Znodes that others change back after every heal; safe to print.
    pub contested: Vec<String>,
    /// Why the newest commit is not deployed.
    pub blockers: Vec<String>,
    /// The codes of the blockers for `explain`.
    pub codes: Vec<Code>,
    /// Whether nothing but hosts that have not converged is the reason.
    #[serde(skip)]
    pub waits_for_hosts: bool,
    /// Sorted by name.
    pub hosts: Vec<HostReport>,
    /// Whether this replica deploys, heals and notifies.
    pub is_leader: bool,
    /// Who leads, if that is known; safe to print.
    pub leader: Option<String>,
    /// What people hold for a while; each ends by itself.
    pub pauses: Vec<Pause>,
    /// Since when git has not answered, if it doesn't; RFC 3339.
    pub git_stale_since: Option<String>,
    /// Hosts that are remembered and not there, except those that were drained.
    pub missing: Vec<MissingReport>,
    /// How far the version is, if canaries deploy it first and hosts lack it.
    pub rollout: Option<RolloutReport>,
    pub times: Times,
}

impl DaemonReport {
    /// Returns what is to be published.
    pub fn of(known: &Known) -> DaemonReport {
        let state = condition(known);
        let look = known.look.as_ref();
        let (cluster, observed_at) = known.cluster.clone().unzip();
        let blockers = look.map(|look| look.reasons.clone()).unwrap_or_default();
        DaemonReport {
            schema: SCHEMA,
            state,
            sentence: sentence(known, state),
            commit: cluster.as_ref().and_then(|cluster| cluster.commit.clone()),
            target: look.and_then(|look| look.commit.clone()),
            version: cluster.as_ref().and_then(|cluster| cluster.version.clone()),
            observed_at,
            zxid: cluster.as_ref().and_then(StatusReport::zxid).map(|zxid| zxid.0),
            behind: known.behind,
            drift: match &cluster {
                Some(cluster) => cluster.drift.clone(),
                None => Drift::Unknown(NoDrift::NothingDeployed),
            },
            contested: known.contested.clone(),
            blockers,
            codes: look.map(|look| look.codes.clone()).unwrap_or_default(),
            missing: cluster
                .as_ref()
                .map(|cluster| cluster.missing.clone())
                .unwrap_or_default(),
            rollout: cluster.as_ref().and_then(|cluster| cluster.rollout.clone()),
            times: Times::of(known.seen_at.clone(), cluster.as_ref()),
            waits_for_hosts: look.is_some_and(|look| look.waits_for_hosts),
            hosts: cluster.map(|cluster| cluster.hosts).unwrap_or_default(),
            is_leader: !known.is_standby && known.away.is_none(),
            leader: known.leader.clone(),
            pauses: known.pauses.clone(),
            git_stale_since: known.git_stale_since.clone(),
        }
    }

    /// Returns whether there are hosts, and all of them have the deployed commit.
    pub fn has_converged(&self) -> bool {
        let is_held = matches!(
            self.state,
            Condition::Stopped | Condition::Paused | Condition::Applying
        );
        !is_held && !self.hosts.is_empty() && !self.hosts.iter().any(|host| host.behind)
    }
}

fn condition(known: &Known) -> Condition {
    let cluster = known.cluster.as_ref().map(|(cluster, _)| cluster);
    if cluster.is_some() && known.away.is_some() && !known.is_stalled {
        return Condition::Unknown;
    }
    let outcome = known.look.as_ref().map(|look| look.outcome);
    // A commit with the tree of the deployed one is as good as deployed.
    let reached = |look: &Ending| look.stays_at.clone().or_else(|| look.commit.clone());
    let target = known.look.as_ref().and_then(reached);
    let holds = |condition: Condition| match condition {
        Condition::Stopped => cluster.is_some_and(|cluster| cluster.stopped),
        Condition::Paused => cluster.is_some_and(|cluster| cluster.paused) || held(known).is_some(),
        Condition::Applying => cluster.is_some_and(StatusReport::is_applying),
        Condition::Blocked => matches!(outcome, Some(OutcomeWord::Refused | OutcomeWord::Invalid)),
        Condition::Stalled => known.is_stalled,
        Condition::Pending => cluster.is_some_and(|cluster| target.is_some() && target != cluster.commit),
        Condition::Drifted => cluster.is_some_and(|cluster| cluster.drift.is_found()),
        Condition::Unknown => cluster.is_some_and(|cluster| {
            cluster.health() == Health::Broken || matches!(cluster.drift, Drift::Unknown(NoDrift::Failed(_)))
        }),
        Condition::Converging => cluster.is_some_and(|cluster| cluster.hosts.iter().any(|host| host.behind)),
        Condition::Standby => known.is_standby && cluster.is_some() && outcome.is_some(),
        // Git may have been away since the start: then nobody knows what should be there.
        Condition::Observing => {
            let is_empty = cluster.is_none_or(|cluster| cluster.commit.is_none());
            cluster.is_none() || outcome.is_none() || (is_empty && target.is_none())
        }
        Condition::InSync => true,
    };
    let found = Condition::ALL.into_iter().find(|condition| holds(*condition));
    found.unwrap_or(Condition::InSync)
}

/// Returns the pause that holds new commits.
fn held(known: &Known) -> Option<&Pause> {
    let is_of_syncs = |pause: &&Pause| matches!(pause.hold, Hold::Sync { .. });
    known.pauses.iter().find(is_of_syncs)
}

/// Returns the sentence: what the cluster says of itself, or what keeps it from the newest commit.
fn sentence(known: &Known, state: Condition) -> String {
    let cluster = known.cluster.as_ref().map(|(cluster, _)| cluster);
    let target = known.look.as_ref().and_then(|look| look.commit.as_deref());
    let target = ClusterVersion::Text(target.unwrap_or("the newest commit").into()).short();
    let reason = known.look.as_ref().and_then(|look| look.reasons.first());
    if let (Condition::Unknown, Some(why), Some((_, at))) = (state, &known.away, &known.cluster) {
        return format!("The cluster cannot be read: {why}. It was last read at {at}.");
    }
    match (state, cluster, reason) {
        (Condition::Observing, Some(cluster), Some(reason)) => {
            format!("{} No commit is known yet: {reason}.", cluster.status)
        }
        (Condition::Observing, _, _) => match &known.away {
            Some(why) => format!("Nothing is known yet: {why}."),
            None => "Nothing is known yet.".to_owned(),
        },
        (Condition::Blocked, _, Some(reason)) => format!("{target} is not deployed: {reason}."),
        (Condition::Stalled, _, Some(reason)) => format!("No success for ten minutes: {reason}."),
        (Condition::Pending, _, Some(reason)) => format!("{target} is not deployed yet: {reason}."),
        (Condition::Pending, _, None) => format!("{target} is planned and waits for a sync."),
        (Condition::Drifted, Some(cluster), _) => {
            let contested = match known.contested.len() {
                0 => String::new(),
                count => format!("; {} changed back after every heal", counted(count, "znode")),
            };
            let failure = known.heal_failure.as_ref();
            let failure = failure.map_or(String::new(), |why| format!(" It is not healed: {why}."));
            format!(
                "The tree has drifted: {}{contested}.{failure}",
                cluster.drift.counted()
            )
        }
        (Condition::Unknown, Some(cluster), _) if cluster.health() != Health::Broken => {
            format!("Drift is {}.", cluster.drift.counted())
        }
        (Condition::Paused, Some(cluster), _) => match held(known).filter(|_| !cluster.paused) {
            Some(pause) => pause.reported(),
            None => cluster.status.clone(),
        },
        (Condition::Standby, Some(cluster), _) => {
            let leader = known.leader.as_deref().unwrap_or("another replica");
            format!("{} This replica is on standby: {leader} leads.", cluster.status)
        }
        (_, Some(cluster), _) => cluster.status.clone(),
        (_, None, _) => "Nothing is known yet.".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::cluster::{ClusterReading, HostsNode, StateReading};
    use crate::model::{DataVersion, Revision};
    use crate::operation::{Failure, Outcome, Receipt};
    use crate::plan::Counts;

    const DEPLOYED: &str = "0defaced0defaced0defaced0defaced0defaced";
    const NEWER: &str = "feed1234feed1234feed1234feed1234feed1234";

    fn cluster(version: &str, drift: Drift) -> Option<(StatusReport, String)> {
        let data = format!("{{\"version\":{version}}}");
        let reading = ClusterReading {
            hosts_node: Some(HostsNode::new(data.as_bytes(), DataVersion(0))),
            hosts: Vec::new(),
            state: StateReading::Absent,
            history: None,
            denied: Vec::new(),
            is_state_gone: false,
            ..ClusterReading::default()
        };
        let report = StatusReport::of(&reading, &[], drift);
        Some((report, "2026-01-02T03:04:05Z".to_owned()))
    }

    fn look(revision: &str, outcome: Outcome) -> Option<Ending> {
        let receipt = Receipt {
            outcome,
            revision: Revision::parse(revision),
            ..Receipt::default()
        };
        Some(Ending::of(&receipt, &[]))
    }

    fn said(known: &Known) -> String {
        let report = DaemonReport::of(known);
        format!("{}: {}", report.state.as_str(), report.sentence)
    }

    fn drift(set: usize) -> Drift {
        Drift::Known(Counts {
            set,
            ..Counts::default()
        })
    }

    #[test]
    fn a_cluster_without_a_commit_is_not_in_sync_with_a_git_that_never_answered() {
        let known = Known {
            cluster: Some((
                StatusReport::of(&ClusterReading::default(), &[], drift(0)),
                String::new(),
            )),
            look: look("", Outcome::Failed(Failure::new("git is away"))),
            ..Known::default()
        };
        insta::assert_snapshot!(said(&known), @"observing: Never synced: there is no /hosts. No commit is known yet: git is away.");
    }

    #[test]
    fn one_word_and_one_sentence_say_how_the_cluster_is() {
        let deployed = format!("\"{DEPLOYED}\"");
        let mut known = Known::default();
        insta::assert_snapshot!(said(&known), @"observing: Nothing is known yet.");
        known.away = Some("no server answers".to_owned());
        insta::assert_snapshot!(said(&known), @"observing: Nothing is known yet: no server answers.");
        known.cluster = cluster(&deployed, drift(0));
        known.look = look(DEPLOYED, Outcome::InSync);
        assert!(said(&known).starts_with("unknown: The cluster cannot be read: no server answers."));
        assert!(!DaemonReport::of(&known).is_leader);
        known.away = None;
        insta::assert_snapshot!(said(&known), @"in-sync: At 0defaced0def, no hosts.");
        known.cluster = cluster(&deployed, drift(2));
        insta::assert_snapshot!(said(&known), @"drifted: The tree has drifted: 2 changed, 0 missing, 0 extra.");
        known.look = look(NEWER, Outcome::Planned);
        insta::assert_snapshot!(said(&known), @"pending: feed1234feed is planned and waits for a sync.");
        known.look = look(NEWER, Outcome::Failed(Failure::new("git is away")));
        insta::assert_snapshot!(said(&known), @"pending: feed1234feed is not deployed yet: git is away.");
        let unchanged = Receipt {
            outcome: Outcome::InSync,
            revision: Revision::parse(NEWER),
            stays_at: Revision::parse(DEPLOYED),
            ..Receipt::default()
        };
        known.cluster = cluster(&deployed, drift(0));
        let failed = known.look.replace(Ending::of(&unchanged, &[]));
        insta::assert_snapshot!(said(&known), @"in-sync: At 0defaced0def, no hosts.");
        (known.look, known.is_stalled) = (failed, true);
        insta::assert_snapshot!(said(&known), @"stalled: No success for ten minutes: git is away.");
        known.cluster = cluster("null", drift(2));
        insta::assert_snapshot!(said(&known), @"stopped: ALL STOP, by a host or by hand. `treekeeper resume` ends it.");
    }
}
