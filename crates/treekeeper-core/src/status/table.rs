//! The meaning of each condition in the released views, and the ranking of each view (docs/reference/states.md).

use super::ClusterStatus;
use super::condition::Condition;
use super::condition::Kind::{self, *};
use super::parts::{ClusterCondition, Health, HealthReason, Summary, SyncReason, SyncStatus};
use crate::outcome::exit::Exit;
use crate::promotion::Verdict;

/// The meaning of a condition in each view; `None` if it does not affect that view.
struct Meaning {
    sync: Option<SyncReason>,
    health: Option<HealthReason>,
    word: ClusterCondition,
    /// The JSON field `condition`, and the exit code of `status --exit-code`.
    summary: Option<(Summary, Exit)>,
}

/// Returns the row of a condition. The columns are the sync reason, the health reason, the word and the summary.
#[rustfmt::skip]
fn meaning(kind: Kind) -> Meaning {
    use {ClusterCondition as W, Exit as X, HealthReason as H, Summary as C, SyncReason as S};

    let (sync, health, word, summary) = match kind {
        Unreachable     => (Some(S::Unreachable),  Some(H::Unreachable), W::Unreachable, Some((C::Unknown, X::Unknown))),
        Starting        => (Some(S::Observing),    Some(H::NoVerdict),   W::Unknown,     Some((C::Observing, X::Unknown))),
        Broken          => (Some(S::Incomparable), Some(H::NoVerdict),   W::Unknown,     Some((C::Unknown, X::Unknown))),
        UnreadRecord    => (None,                  Some(H::NoVerdict),   W::Unknown,     Some((C::Unknown, X::Unknown))),
        Failed          => (None,                  Some(H::Failed),      W::Failed,      Some((C::Unhealthy, X::Differences))),
        FailedOnHosts   => (None,                  Some(H::Failed),      W::Failed,      None),
        HostsBroken     => (None,                  Some(H::Failed),      W::Failed,      None),
        Suspect         => (None,                  None,                 W::Suspect,     None),
        StillUnhealthy  => (None,                  Some(H::Failed),      W::Failed,      Some((C::Unhealthy, X::Differences))),
        Unloaded        => (None,                  Some(H::Failed),      W::Failed,      Some((C::Unhealthy, X::Differences))),
        Stopped         => (None,                  Some(H::Stopped),     W::Stopped,     Some((C::Stopped, X::Stopped))),
        StopDue         => (None,                  None,                 W::Blocked,     None),
        Applying        => (Some(S::Applying),     Some(H::Converging),  W::Pending,     Some((C::Applying, X::Differences))),
        BetweenBatches  => (None,                  None,                 W::Ok,          Some((C::Paused, X::Differences))),
        RolledBack      => (None,                  Some(H::RolledBack),  W::Failed,      None),
        Drifted         => (Some(S::Drifted),      None,                 W::Drifted,     Some((C::Drifted, X::Differences))),
        OffPin          => (None,                  None,                 W::Pinned,      None),
        Pinned          => (None,                  None,                 W::Pinned,      None),
        HostsPaused     => (None,                  Some(H::Paused),      W::Paused,      Some((C::Paused, X::Differences))),
        SyncsPaused     => (None,                  Some(H::Paused),      W::Paused,      Some((C::Paused, X::Differences))),
        Refused         => (None,                  None,                 W::Ok,          None),
        Withheld        => (Some(S::Waiting),      None,                 W::Waiting,     Some((C::Pending, X::Differences))),
        Blocked         => (Some(S::Blocked),      None,                 W::Blocked,     Some((C::Blocked, X::Differences))),
        BlockedByPin    => (Some(S::Pinned),       None,                 W::Pinned,      Some((C::Blocked, X::Differences))),
        BlockedByStop   => (Some(S::Blocked),      None,                 W::Stopped,     Some((C::Blocked, X::Differences))),
        BlockedByHosts  => (Some(S::Blocked),      None,                 W::Converging,  Some((C::Blocked, X::Differences))),
        OtherFiles      => (Some(S::Blocked),      None,                 W::Blocked,     Some((C::Blocked, X::Differences))),
        GitDown         => (None,                  None,                 W::Ok,          None),
        Stalled         => (Some(S::Stalled),      None,                 W::Blocked,     Some((C::Stalled, X::Differences))),
        Behind          => (Some(S::Pending),      None,                 W::Pending,     Some((C::Pending, X::Differences))),
        Undeployed      => (Some(S::Pending),      None,                 W::Pending,     Some((C::Pending, X::Differences))),
        NeverSynced     => (None,                  Some(H::NeverSynced), W::Waiting,     None),
        VersionChanged  => (Some(S::Pending),      None,                 W::Pending,     Some((C::Pending, X::Differences))),
        Released        => (Some(S::Pending),      None,                 W::Pending,     Some((C::Pending, X::Differences))),
        Incomparable    => (Some(S::Incomparable), None,                 W::Unknown,     Some((C::Unknown, X::Unknown))),
        NoRepository    => (Some(S::Incomparable), None,                 W::Unknown,     Some((C::Unknown, X::Unknown))),
        ReloadDelayed   => (None,                  Some(H::NoVerdict),   W::Unknown,     Some((C::Unknown, X::Unknown))),
        SearchFails     => (None,                  None,                 W::Unknown,     None),
        Overdue         => (None,                  Some(H::NoVerdict),   W::Unknown,     Some((C::Unknown, X::Unknown))),
        HostsConverging => (None,                  Some(H::Converging),  W::Converging,  Some((C::Converging, X::NotConverged))),
        HostsAbsent     => (None,                  None,                 W::Converging,  None),
        HostsHolding    => (None,                  Some(H::Converging),  W::Converging,  Some((C::Converging, X::NotConverged))),
        Reloading       => (None,                  Some(H::Converging),  W::Converging,  Some((C::Converging, X::Unknown))),
        Watching        => (None,                  Some(H::Watching),    W::Watching,    None),
        Observing       => (Some(S::Observing),    None,                 W::Waiting,     Some((C::Observing, X::Unknown))),
        HeldBack        => (Some(S::Waiting),      None,                 W::Waiting,     Some((C::Pending, X::Differences))),
        Ungated         => (None,                  None,                 W::Ungated,     None),
        HealingPaused   => (None,                  None,                 W::Ok,          None),
        HostsAtFault    => (None,                  None,                 W::Ok,          None),
        FailedInStage   => (None,                  None,                 W::Ok,          None),
        NoDaemon        => (None,                  None,                 W::Ok,          None),
        Unconfigured    => (None,                  None,                 W::Ok,          None),
        Reverted        => (None,                  None,                 W::Ok,          None),
        Locked          => (None,                  None,                 W::Ok,          None),
        Standby         => (None,                  None,                 W::Ok,          Some((C::Standby, X::Done))),
    };
    Meaning { sync, health, word, summary }
}

// Each view shows the first of its conditions that holds. The words are ranked by `ClusterCondition::rank`.
#[rustfmt::skip]
const SYNC_RANKING: &[Kind] = &[
    Unreachable, Starting, Broken, Applying, Withheld, BlockedByPin, Blocked, BlockedByStop, BlockedByHosts,
    OtherFiles, Stalled, Behind, Undeployed, VersionChanged, Drifted, Incomparable, NoRepository, Observing,
    Released, HeldBack,
];
#[rustfmt::skip]
const HEALTH_RANKING: &[Kind] = &[
    Unreachable, Starting, Failed, StillUnhealthy, Unloaded, FailedOnHosts, HostsBroken, Stopped, Broken, UnreadRecord,
    ReloadDelayed, Overdue, RolledBack, Applying, HostsPaused, SyncsPaused, NeverSynced, HostsHolding, HostsConverging,
    Reloading, Watching,
];
#[rustfmt::skip]
const SUMMARY_RANKING: &[Kind] = &[
    Unreachable, Starting, Stopped, HostsPaused, BetweenBatches, SyncsPaused, Applying, Failed, StillUnhealthy,
    Unloaded, Broken, Withheld, BlockedByPin, Blocked, BlockedByStop, BlockedByHosts, OtherFiles, Stalled, Behind,
    Undeployed, VersionChanged, Drifted, Incomparable, Released, Overdue, ReloadDelayed, UnreadRecord,
    HostsHolding, HostsConverging, Reloading, NoRepository, Observing, HeldBack, Standby,
];

impl Condition {
    /// Returns the state that this condition calls for.
    pub fn word(&self) -> ClusterCondition {
        meaning(self.kind()).word
    }
}

impl ClusterStatus {
    fn first_of(&self, ranking: &[Kind]) -> Option<&Condition> {
        ranking.iter().find_map(|kind| self.find(*kind))
    }

    /// Returns whether the cluster has the right commit and tree.
    pub fn sync(&self) -> SyncStatus {
        SyncStatus::of(
            self.first_of(SYNC_RANKING)
                .and_then(|first| Some((meaning(first.kind()).sync?, first.message()))),
        )
    }

    /// Returns the condition that determines the health.
    pub(crate) fn health_condition(&self) -> Option<&Condition> {
        self.first_of(HEALTH_RANKING)
    }

    /// Returns whether the deployment works.
    pub fn health(&self) -> Health {
        let mut health = Health::of(
            self.health_condition()
                .and_then(|first| Some((meaning(first.kind()).health?, first.message()))),
        );
        if health.reason.is_none() && self.has(Kind::Suspect) {
            health.message = "the cluster's own check has not failed".into();
        } else if health.reason.is_none() {
            health.message = self.verdict().map(Verdict::sentence).unwrap_or_default();
        }
        health
    }

    /// Returns the condition that determines the summary and the exit code.
    pub fn leading(&self) -> Option<&Condition> {
        self.first_of(SUMMARY_RANKING)
    }

    fn outcome(&self) -> (Summary, Exit) {
        self.leading()
            .and_then(|first| meaning(first.kind()).summary)
            .unwrap_or((Summary::InSync, Exit::Done))
    }

    /// Returns the summary of the sync status and the health.
    pub fn summary(&self) -> Summary {
        self.outcome().0
    }

    /// Returns the exit code of `status --exit-code`.
    pub fn exit(&self) -> Exit {
        self.outcome().1
    }

    /// Returns the most troubled of the states that apply.
    pub fn word(&self) -> ClusterCondition {
        self.conditions
            .iter()
            .map(Condition::word)
            .min_by_key(|word| word.rank())
            .unwrap_or(ClusterCondition::Ok)
    }
}

#[cfg(test)]
mod tests {
    use strum::VariantArray;

    use super::*;

    #[test]
    fn each_view_ranks_exactly_its_own_conditions() {
        for kind in Kind::VARIANTS {
            let row = meaning(*kind);
            assert_eq!(
                [row.sync.is_some(), row.health.is_some(), row.summary.is_some()],
                [SYNC_RANKING, HEALTH_RANKING, SUMMARY_RANKING].map(|ranking| ranking.contains(kind)),
                "{kind:?}"
            );
        }
    }

    #[test]
    fn a_client_derives_the_exit_code_from_the_summary() {
        for kind in SUMMARY_RANKING.iter().filter(|kind| **kind != Reloading) {
            let (summary, exit) = meaning(*kind).summary.unwrap();
            let published: crate::report::published::Published =
                serde_json::from_value(serde_json::json!({ "state": summary, "later": 1 })).unwrap();
            assert_eq!(published.exit(), exit, "{kind:?}");
        }
    }
}
