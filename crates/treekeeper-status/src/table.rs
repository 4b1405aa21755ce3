//! The table that gives each condition its meaning and its rank (docs/reference/states.md).

use treekeeper_promotion::Verdict;

use super::ClusterStatus;
use super::condition::Condition;
use super::condition::Kind::{self, *};
use super::parts::{Health, HealthReason, State, SyncReason, SyncStatus};
use crate::Topic;
use crate::observation::DaemonPresence;
use crate::outcome::exit::Exit;

/// A rank and a value; `None` if the condition does not affect the column. The lowest rank that holds decides.
type Cell<T> = Option<(u8, T)>;

/// The row of a condition.
struct Meaning {
    /// Ranked by [`State::rank`].
    state: State,
    /// The exit code of `status --exit-code`.
    exit: Cell<Exit>,
    sync: Cell<SyncReason>,
    health: Cell<HealthReason>,
}

#[rustfmt::skip]
fn meaning(kind: Kind) -> Meaning {
    use {Exit as X, HealthReason as H, State as W, SyncReason as S};

    let (state, exit, sync, health) = match kind {
        Unreachable     => (W::Unreachable, Some(( 1, X::Unknown)),      Some(( 1, S::Unreachable)),  Some(( 1, H::Unreachable))),
        Starting        => (W::Unknown,     Some(( 2, X::Unknown)),      Some(( 2, S::Observing)),    Some(( 2, H::NoVerdict))),
        Stopped         => (W::Stopped,     Some(( 3, X::Stopped)),      None,                        Some(( 8, H::Stopped))),
        HostsPaused     => (W::Paused,      Some(( 4, X::Differences)),  None,                        Some((15, H::Paused))),
        BetweenBatches  => (W::Ok,          Some(( 5, X::Differences)),  None,                        None),
        SyncsPaused     => (W::Paused,      Some(( 6, X::Differences)),  None,                        Some((16, H::Paused))),
        Applying        => (W::Pending,     Some(( 7, X::Differences)),  Some(( 4, S::Applying)),     Some((14, H::Converging))),
        Failed          => (W::Failed,      Some(( 8, X::Differences)),  None,                        Some(( 3, H::Failed))),
        StillUnhealthy  => (W::Failed,      Some(( 9, X::Differences)),  None,                        Some(( 4, H::Failed))),
        Unloaded        => (W::Failed,      Some((10, X::Differences)),  None,                        Some(( 5, H::Failed))),
        Broken          => (W::Unknown,     Some((11, X::Unknown)),      Some(( 3, S::Incomparable)), Some(( 9, H::NoVerdict))),
        Unguarded       => (W::Blocked,     Some((12, X::Differences)),  Some(( 5, S::Blocked)),      None),
        Withheld        => (W::Waiting,     Some((13, X::Differences)),  Some(( 6, S::Waiting)),      None),
        BlockedByPin    => (W::Pinned,      Some((14, X::Differences)),  Some(( 7, S::Pinned)),       None),
        Blocked         => (W::Blocked,     Some((15, X::Differences)),  Some(( 8, S::Blocked)),      None),
        BlockedByStop   => (W::Stopped,     Some((16, X::Differences)),  Some(( 9, S::Blocked)),      None),
        BlockedByHosts  => (W::Converging,  Some((17, X::Differences)),  Some((10, S::Blocked)),      None),
        OtherFiles      => (W::Blocked,     Some((18, X::Differences)),  Some((11, S::Blocked)),      None),
        Stalled         => (W::Blocked,     Some((19, X::Differences)),  Some((12, S::Stalled)),      None),
        Behind          => (W::Pending,     Some((20, X::Differences)),  Some((13, S::Pending)),      None),
        Undeployed      => (W::Pending,     Some((21, X::Differences)),  Some((14, S::Pending)),      None),
        VersionChanged  => (W::Pending,     Some((22, X::Differences)),  Some((15, S::Pending)),      None),
        Drifted         => (W::Drifted,     Some((23, X::Differences)),  Some((16, S::Drifted)),      None),
        Incomparable    => (W::Unknown,     Some((24, X::Unknown)),      Some((17, S::Incomparable)), None),
        Released        => (W::Pending,     Some((25, X::Differences)),  Some((20, S::Pending)),      None),
        Overdue         => (W::Unknown,     Some((26, X::Unknown)),      None,                        Some((12, H::NoVerdict))),
        ReloadDelayed   => (W::Unknown,     Some((27, X::Unknown)),      None,                        Some((11, H::NoVerdict))),
        UnreadRecord    => (W::Unknown,     Some((28, X::Unknown)),      None,                        Some((10, H::NoVerdict))),
        HostsHolding    => (W::Converging,  Some((29, X::NotConverged)), None,                        Some((18, H::Converging))),
        HostsConverging => (W::Converging,  Some((30, X::NotConverged)), None,                        Some((19, H::Converging))),
        Reloading       => (W::Converging,  Some((31, X::Unknown)),      None,                        Some((20, H::Converging))),
        ReindexOwed     => (W::Reindex,     Some((32, X::Differences)),  None,                        Some((21, H::Reindex))),
        NoRepository    => (W::Unknown,     Some((33, X::Unknown)),      Some((18, S::Incomparable)), None),
        Observing       => (W::Waiting,     Some((34, X::Unknown)),      Some((19, S::Observing)),    None),
        HeldBack        => (W::Waiting,     Some((35, X::Differences)),  Some((21, S::Waiting)),      None),
        Standby         => (W::Ok,          Some((36, X::Done)),         None,                        None),
        FailedOnHosts   => (W::Failed,      None,                        None,                        Some(( 6, H::Failed))),
        HostsBroken     => (W::Failed,      None,                        None,                        Some(( 7, H::Failed))),
        Suspect         => (W::Suspect,     None,                        None,                        None),
        StopDue         => (W::Blocked,     None,                        None,                        None),
        RolledBack      => (W::Failed,      None,                        None,                        Some((13, H::RolledBack))),
        OffPin          => (W::Pinned,      None,                        None,                        None),
        Pinned          => (W::Pinned,      None,                        None,                        None),
        Refused         => (W::Ok,          None,                        None,                        None),
        GitDown         => (W::Ok,          None,                        None,                        None),
        NeverSynced     => (W::Waiting,     None,                        None,                        Some((17, H::NeverSynced))),
        SearchFails     => (W::Unknown,     None,                        None,                        None),
        HostsAbsent     => (W::Converging,  None,                        None,                        None),
        Watching        => (W::Watching,    None,                        None,                        Some((22, H::Watching))),
        Ungated         => (W::Ungated,     None,                        None,                        None),
        HealingPaused   => (W::Ok,          None,                        None,                        None),
        PausedUnderStop => (W::Ok,          None,                        None,                        None),
        HostsGone       => (W::Ok,          None,                        None,                        Some((23, H::NoVerdict))),
        HostsAtFault    => (W::Ok,          None,                        None,                        None),
        FailedInStage   => (W::Ok,          None,                        None,                        None),
        NoDaemon        => (W::Ok,          None,                        None,                        None),
        Unconfigured    => (W::Ok,          None,                        None,                        None),
        Reverted        => (W::Ok,          None,                        None,                        None),
        Reintroduced    => (W::Ok,          None,                        None,                        None),
        Locked          => (W::Ok,          None,                        None,                        None),
    };
    Meaning { state, exit, sync, health }
}

/// The place of a condition on a screen.
pub(crate) struct Layout {
    pub topic: Topic,
    /// The label of its row; empty if it has none, or if it is a hold or a blocker, which label their own.
    pub label: &'static str,
    pub lead: Lead,
    pub title: &'static str,
}

/// The first line of the text, if the headline is about a condition.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lead {
    Title,
    Message,
    /// The sentence about the version and the hosts.
    Reading,
}

#[rustfmt::skip]
pub(crate) fn layout(kind: Kind) -> Layout {
    use {Lead as L, Topic as T};

    let (topic, label, lead, title) = match kind {
        Unreachable      => (T::Other,      "problem",  L::Title,   "ZooKeeper is unavailable"),
        Starting         => (T::Other,      "",         L::Title,   "The daemon is starting"),
        UnreadRecord     => (T::Other,      "problem",  L::Title,   "The health is unknown"),
        Broken           => (T::Reading,    "problem",  L::Reading, "The health is unknown"),
        Failed | FailedOnHosts | Suspect => (T::Failure, "cause", L::Title,
            "The deployed commit failed and is still live"),
        StillUnhealthy => (T::Failure, "cause", L::Title,
            "Rolled back, but the cluster is still unhealthy, so the commit may not be the cause"),
        RolledBack => (T::Failure, "cause", L::Title,
            "Rolled back, but the recovery is not confirmed yet"),
        HostsBroken      => (T::Other,      "problem",  L::Message, "Hosts cannot deploy"),
        Unloaded         => (T::Other,      "reload",   L::Message, "The application refuses the live files"),
        Stopped | BlockedByStop => (T::Hold, "", L::Title,
            "ALL STOP: nothing is deployed until you resume"),
        StopDue          => (T::Other,      "stop",     L::Message, "A stop is stored for this cluster"),
        Applying         => (T::Reading,    "applying", L::Reading, "A sync is incomplete"),
        SearchFails => (T::Other, "", L::Title,
            "Searches are failing, and the commit has no verdict"),
        Drifted          => (T::Other,      "drift",    L::Message, "The tree has drifted"),
        ReindexOwed      => (T::Other,      "",         L::Message, "A reindex is owed"),
        OffPin           => (T::Other,      "note",     L::Message, "Syncs are blocked"),
        Pinned | BlockedByPin => (T::Hold,       "",         L::Title,   "Rolled back and pinned"),
        HostsPaused      => (T::Hold,       "",         L::Title,   "Host deploys are paused"),
        SyncsPaused      => (T::Hold,       "",         L::Title,   "Automatic syncs are paused"),
        HostsAbsent      => (T::Other,      "",         L::Reading, "Hosts are offline"),
        HostsGone        => (T::Other,      "problem",  L::Title,   "No host has the deployed commit"),
        Unguarded        => (T::Other,      "problem",  L::Message, "Syncs are blocked"),
        OtherFiles       => (T::Other,      "files",    L::Message, "Syncs are blocked"),
        Withheld         => (T::NextCommit, "",         L::Title,   "The next commit is waiting"),
        Blocked          => (T::NextCommit, "",         L::Title,   "The next commit is blocked"),
        HostsConverging | BlockedByHosts => (T::Other,      "",         L::Reading, "Hosts have not converged"),
        GitDown => (T::Git, "problem", L::Title,
            "The repository cannot be fetched, so newer commits may be missing"),
        Stalled          => (T::Git,        "problem",  L::Message, "Syncs are blocked"),
        Behind | Released => (T::NextCommit, "pending",  L::Message, "The next commit is waiting for a sync"),
        Undeployed | NeverSynced => (T::Other,      "",         L::Reading, "No commit is deployed"),
        VersionChanged   => (T::Other,      "",         L::Title,   "The cluster version was changed manually"),
        HostsHolding     => (T::Other,      "note",     L::Message, "Hosts are holding their version"),
        Incomparable     => (T::Git,        "drift",    L::Title,   "The drift is unknown"),
        NoRepository     => (T::Reading,    "drift",    L::Reading, "The drift is unknown"),
        ReloadDelayed    => (T::Verdict,    "reload",   L::Title,   "The application may not have loaded the commit"),
        Reloading        => (T::Verdict,    "reload",   L::Title,   "A reload is running"),
        Overdue          => (T::Verdict,    "verdict",  L::Message, "The health is unknown"),
        Watching         => (T::Verdict,    "verdict",  L::Message, "The deployed commit is being watched"),
        Observing        => (T::Other,      "",         L::Title,   "The tree is being compared"),
        HeldBack         => (T::Other,      "held",     L::Message, "The next commit is waiting"),
        Ungated          => (T::Other,      "note",     L::Message, "The deployed commit bypassed the stages"),
        NoDaemon         => (T::Daemon,     "daemon",   L::Title,   "No daemon is running"),
        Standby          => (T::Other,      "standby",  L::Title,   ""),
        BetweenBatches | PausedUnderStop | HealingPaused | Refused | HostsAtFault | FailedInStage | Unconfigured
        | Reverted | Reintroduced | Locked => (T::Other, "", L::Title, ""),
    };
    Layout { topic, label, lead, title }
}

impl Condition {
    /// Returns the state that this condition calls for.
    pub fn state(&self) -> State {
        meaning(self.kind()).state
    }
}

impl ClusterStatus {
    /// Returns the most troubled of the states that apply.
    pub fn state(&self) -> State {
        let states = self.conditions.iter().map(Condition::state);
        match states.min_by_key(|state| state.rank()).unwrap_or(State::Ok) {
            State::Ok | State::Watching if self.is_doubted() => State::Unknown,
            state => state,
        }
    }

    /// Returns the exit code of `status --exit-code`.
    pub fn exit(&self) -> Exit {
        match self.first(|row| row.exit).map_or(Exit::Done, |(_, exit)| exit) {
            Exit::Done if self.is_doubted() => Exit::Unknown,
            exit => exit,
        }
    }

    /// Returns whether the cluster must not look well: nothing would deploy the next commit or notice a failure, no
    /// host runs the commit, or a requested fetch has failed.
    fn is_doubted(&self) -> bool {
        self.daemon() == DaemonPresence::Down || self.has(Kind::HostsGone) || self.known.git.is_missed
    }

    /// Returns the condition that determines the exit code.
    pub fn leading(&self) -> Option<&Condition> {
        self.first(|row| row.exit).map(|(condition, _)| condition)
    }

    /// Returns whether a stop, or a pause of hosts or syncs, is the leading condition.
    pub fn is_held(&self) -> bool {
        matches!(
            self.leading().map(Condition::kind),
            Some(Stopped | HostsPaused | BetweenBatches | SyncsPaused)
        )
    }

    /// Returns whether the next commit is blocked, and no hold or live failure comes first.
    pub fn is_blocked(&self) -> bool {
        self.leading().is_some_and(|leading| {
            leading.blocked().is_some() || matches!(leading.kind(), OtherFiles | Unguarded)
        })
    }

    /// Returns whether the cluster has the right commit and tree.
    pub fn sync(&self) -> SyncStatus {
        let first = self.first(|row| row.sync);
        SyncStatus::of(first.map(|(condition, reason)| (reason, condition.message())))
    }

    /// Returns whether the deployment works.
    pub fn health(&self) -> Health {
        let first = self.first(|row| row.health);
        let mut health = Health::of(first.map(|(condition, reason)| (reason, condition.message())));
        if health.reason.is_none() && self.has(Kind::Suspect) {
            health.message = "the cluster's own check has not failed".into();
        } else if health.reason.is_none() {
            health.message = self.verdict().map(Verdict::sentence).unwrap_or_default();
        }
        health
    }

    /// Returns the condition that determines the health.
    pub fn health_condition(&self) -> Option<&Condition> {
        self.first(|row| row.health).map(|(condition, _)| condition)
    }

    /// Returns the condition with the lowest rank in a column, and its value there.
    fn first<T>(&self, column: fn(Meaning) -> Cell<T>) -> Option<(&Condition, T)> {
        self.conditions
            .iter()
            .filter_map(|condition| Some((condition, column(meaning(condition.kind()))?)))
            .min_by_key(|(_, (rank, _))| *rank)
            .map(|(condition, (_, value))| (condition, value))
    }
}

#[cfg(test)]
mod tests {
    use strum::VariantArray;

    use super::*;

    fn has_distinct_ranks<T>(column: fn(Meaning) -> Cell<T>) -> bool {
        let cells = Kind::VARIANTS.iter().filter_map(|kind| column(meaning(*kind)));
        let mut ranks: Vec<u8> = cells.map(|(rank, _)| rank).collect();
        ranks.sort_unstable();
        ranks.is_sorted_by(|earlier, later| earlier < later)
    }

    #[test]
    fn no_two_conditions_share_a_rank() {
        assert!(has_distinct_ranks(|row| row.exit));
        assert!(has_distinct_ranks(|row| row.sync));
        assert!(has_distinct_ranks(|row| row.health));
    }
}
