//! Timed pauses. They are stored in the cluster, so that every daemon respects them, and expire automatically.
//!
//! A writer's clock may be ahead, so a pause that it takes for expired stays stored until its place is needed.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::fleet_stop::FleetStop;
use super::record::{self, Declaration, Record};
use super::rewind::REWOUND;
use crate::{Phrase, Reason, ZnodePath, phrase, printable};

/// The znode that stores the pauses.
pub const PAUSES_PATH: &str = record::PAUSES.path;
/// The maximum number of pauses that operators can have set at once.
pub const PAUSES_MAX: usize = 100;
/// The maximum size of all paused paths, so that a default server still accepts the record with its stops.
pub const PATHS_BYTES_MAX: usize = 256 << 10;
/// The length of each reason in a full record.
const BRIEF_REASON_CHARACTERS: usize = 100;

/// The end of a pause that lasts until an operator resumes, in the year 2200: every release needs a time there.
pub const UNTIL_RESUMED: Timestamp = Timestamp::constant(7_258_118_400, 0);
/// The end that asks to resume. No clock arrives at it by being wrong.
pub const RESUMED: Timestamp = Timestamp::UNIX_EPOCH;
/// The prefix of the reason of a pause that a restore created.
pub const RESTORED: &str = "restored from backup ";
/// The limits on the number of restore pauses and on the size of their paths; beyond either, pauses are merged into
/// wider ones.
const RESTORED_MAX: usize = 50;
const RESTORED_BYTES_MAX: usize = 64 << 10;

/// The activity that a pause suspends, and the pause's end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "what", rename_all = "kebab-case")]
pub enum Hold<End = Timestamp> {
    /// Host deploys, until they are resumed.
    Hosts,
    /// Self-healing of this znode and its descendants, or of all znodes.
    Heal { path: Option<ZnodePath>, until: End },
    /// The deployment of new commits by daemons.
    Sync { until: End },
}

/// A pause with an end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Pause {
    #[serde(flatten)]
    pub hold: Hold,
    pub by: String,
    pub reason: Option<Reason>,
    /// When the pause began.
    pub at: Timestamp,
}

/// The stored pauses of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pauses {
    pauses: Vec<Pause>,
    /// At most one record for each cluster of the fleet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stops: Vec<FleetStop>,
    /// Counts `resume --sync`, which also accepts a restore of ZooKeeper on the machines that have noticed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resumes: Option<u64>,
}

impl<End> Hold<End> {
    /// Returns the same pause with its end converted.
    pub fn map_end<Other>(&self, convert: impl FnOnce(&End) -> Other) -> Hold<Other> {
        match self {
            Hold::Hosts => Hold::Hosts,
            Hold::Heal { path, until } => Hold::Heal {
                path: path.clone(),
                until: convert(until),
            },
            Hold::Sync { until } => Hold::Sync {
                until: convert(until),
            },
        }
    }
}

impl Hold {
    /// Returns when the pause expires; a pause of the hosts does not.
    pub fn until(&self) -> Option<Timestamp> {
        match self {
            Hold::Hosts => None,
            Hold::Heal { until, .. } | Hold::Sync { until } => Some(*until),
        }
    }

    /// Returns whether this pause suspends all the self-healing that `other` suspends.
    pub fn covers(&self, other: &Hold) -> bool {
        let Hold::Heal { path, .. } = self else {
            return false;
        };
        let Hold::Heal { path: below, .. } = other else {
            return false;
        };
        path.as_ref()
            .is_none_or(|path| below.as_ref().is_some_and(|below| below.is_within(path)))
    }

    /// Returns whether both pauses suspend the same activity, regardless of their ends.
    pub fn is_of(&self, other: &Hold) -> bool {
        match (self, other) {
            (Hold::Sync { .. }, Hold::Sync { .. }) => true,
            (Hold::Heal { path, .. }, Hold::Heal { path: other, .. }) => path == other,
            _ => false,
        }
    }
}

impl Pause {
    /// Returns whether a daemon has set the pause after a restore of ZooKeeper.
    pub fn is_of_a_rewind(&self) -> bool {
        self.reason
            .as_ref()
            .is_some_and(|reason| reason.starts_with(REWOUND))
    }

    /// Returns whether the pause has not expired.
    pub fn lasts(&self, now: Timestamp) -> bool {
        self.hold.until().is_some_and(|until| until > now)
    }

    /// Returns whether this pause takes the place of another one: that of the same author and activity.
    pub fn replaces(&self, other: &Pause) -> bool {
        other.hold.is_of(&self.hold) && other.by == self.by && !other.is_of_a_rewind()
    }

    fn was_added_with(&self, other: &Pause) -> bool {
        self.at == other.at && self.by == other.by
    }

    fn is_of_a_restore(&self) -> bool {
        matches!(self.hold, Hold::Heal { .. })
            && self.reason.as_ref().is_some_and(|it| it.starts_with(RESTORED))
    }

    /// Returns the subtree whose self-healing is paused.
    fn path(&self) -> ZnodePath {
        match &self.hold {
            Hold::Heal { path: Some(path), .. } => path.clone(),
            _ => ZnodePath::root(),
        }
    }

    /// Returns a copy of this pause that suspends the self-healing of a subtree.
    fn of_healing(&self, path: ZnodePath, until: Timestamp) -> Pause {
        let path = Some(path).filter(|path| !path.is_root());
        Pause {
            hold: Hold::Heal { path, until },
            ..self.clone()
        }
    }

    /// Describes a pause that begins at `now` and may end an earlier pause; safe to print.
    pub fn reported_at(&self, now: Timestamp) -> String {
        let (what, are) = self.what();
        match self.hold.until() {
            Some(until) if until <= now => printable(&format!("{what} {are} no longer paused.")).into_owned(),
            _ => self.reported().into(),
        }
    }

    /// Describes the paused activity, the end, the author and the reason in one sentence; safe to print.
    pub fn reported(&self) -> Phrase {
        let (what, are) = self.what();
        let details = self.details();
        phrase!("{} {} paused {}.", what, are, details).printable()
    }

    /// Describes the pause as a line of a list.
    pub fn line(&self) -> Phrase {
        phrase!("{} {}", self.scope(), self.origin())
    }

    /// Describes the paused activity and the end, in lower case; safe to print.
    pub fn scope(&self) -> Phrase {
        let (what, _) = self.what();
        let (first, rest) = what.split_at(1);
        phrase!("{}{} until {}", first.to_lowercase(), rest, self.end()).printable()
    }

    /// Returns the subject and the verb of the description.
    fn what(&self) -> (String, &'static str) {
        match &self.hold {
            Hold::Hosts => ("The hosts".to_owned(), "are"),
            Hold::Sync { .. } => ("Automatic syncs".to_owned(), "are"),
            Hold::Heal { path: None, .. } => ("Self-healing".to_owned(), "is"),
            Hold::Heal { path: Some(path), .. } => (format!("Self-healing of {path}"), "is"),
        }
    }

    /// Describes the end and the origin of the pause; safe to print.
    pub fn details(&self) -> Phrase {
        phrase!("until {} {}", self.end(), self.origin())
    }

    fn end(&self) -> Phrase {
        match self.hold.until() {
            Some(until) if until != UNTIL_RESUMED => phrase!("{}", until),
            _ => "further notice".into(),
        }
    }

    /// Describes the author, the start and the reason, as the words after the end; safe to print.
    pub fn origin(&self) -> Phrase {
        let why = self.reason.as_deref().map(|reason| phrase!(": {}", reason));
        phrase!("(by {} since {}){}", self.by, self.at, why.unwrap_or_default()).printable()
    }
}

impl Pauses {
    /// Counts the end of the pauses of automatic syncs, if `pause` is that.
    pub fn counting(mut self, pause: &Pause) -> Pauses {
        if pause.hold == (Hold::Sync { until: RESUMED }) {
            self.resumes = Some(self.resumes.unwrap_or(0).saturating_add(1));
        }
        self
    }

    /// Returns the pauses that have not expired.
    pub fn lasting(&self, now: Timestamp) -> impl Iterator<Item = &Pause> {
        self.pauses.iter().filter(move |pause| pause.lasts(now))
    }

    /// Returns the pauses with `pause` added, replacing its author's earlier pause of the same activity.
    ///
    /// The end [`RESUMED`] ends the pauses of all authors. If its path has none, it ends the pauses below that path.
    pub fn with(&self, pause: Pause, now: Timestamp) -> Pauses {
        let mut pauses = self.pauses.clone();
        if pause.hold.until() == Some(RESUMED) {
            let ends_below = !self.lasting(now).any(|other| other.hold.is_of(&pause.hold));
            let is_ended = |other: &Pause| {
                other.hold.is_of(&pause.hold) || (ends_below && pause.hold.covers(&other.hold))
            };
            pauses.retain(|other| !is_ended(other));
        } else {
            pauses.retain(|other| !pause.replaces(other));
            pauses.push(pause);
        }

        let is_operators = |pause: &Pause| !pause.is_of_a_restore();
        while pauses.iter().filter(|it| is_operators(it)).count() > PAUSES_MAX
            && let Some(place) = first_expired(&pauses, is_operators, now)
        {
            pauses.remove(place);
        }
        Pauses {
            pauses,
            ..self.clone()
        }
    }

    /// Returns the pauses with self-healing of `paths` paused like `pause`; a longer pause of the same path is kept.
    ///
    /// Where there are too many paths, their ancestors are paused instead.
    pub fn with_healing_of(&self, paths: &[ZnodePath], pause: &Pause) -> Pauses {
        // Only the pauses that restores of backups have set may be dropped or merged below.
        let stored = self.pauses.iter().cloned();
        let (mut restored, mut pauses): (Vec<Pause>, Vec<Pause>) = stored.partition(Pause::is_of_a_restore);

        // A pause covers a subtree, so only the topmost paths need one.
        let all: BTreeSet<&ZnodePath> = paths.iter().collect();
        let is_top = |path: &&&ZnodePath| !path.ancestors().any(|ancestor| all.contains(&ancestor));
        let until = pause.hold.until().unwrap_or(pause.at);
        restored.extend(
            all.iter()
                .filter(is_top)
                .map(|path| pause.of_healing((*path).clone(), until)),
        );

        let bytes = |all: &[Pause]| all.iter().map(|it| it.path().as_str().len()).sum::<usize>();
        let is_over_limit = |all: &[Pause]| all.len() > RESTORED_MAX || bytes(all) > RESTORED_BYTES_MAX;
        while is_over_limit(&restored)
            && let Some(place) = first_expired(&restored, |_| true, pause.at)
        {
            restored.remove(place);
        }

        let mut depth = restored
            .iter()
            .map(|it| it.path().names().count())
            .max()
            .unwrap_or(0);
        while is_over_limit(&restored) {
            restored = merged(restored, depth, pause);
            depth = depth.saturating_sub(1);
        }

        pauses.append(&mut restored);
        Pauses {
            pauses,
            ..self.clone()
        }
    }

    /// Returns the pauses without those that were added like `pause`.
    pub fn without(&self, pause: &Pause) -> Pauses {
        let others = self.pauses.iter().filter(|it| !it.was_added_with(pause));
        Pauses {
            pauses: others.cloned().collect(),
            ..self.clone()
        }
    }

    /// Returns the pauses with the record of a stop or resume of several clusters added.
    pub fn with_stop(&self, stop: FleetStop) -> Pauses {
        Pauses {
            stops: stop.replacing(&self.stops),
            ..self.clone()
        }
    }

    /// Returns the pauses with a note that these clusters have taken the stop of this id.
    pub fn with_stop_taken(&self, id: &str, clusters: &[String]) -> Pauses {
        let mut pauses = self.clone();
        for stop in pauses.stops.iter_mut().filter(|stop| stop.id == id) {
            stop.taken_by.extend_from_slice(clusters);
            stop.taken_by.sort();
            stop.taken_by.dedup();
        }
        pauses
    }

    /// Returns the bytes of the paths whose self-healing is paused, or was.
    pub fn path_bytes(&self) -> usize {
        self.pauses.iter().map(|it| it.path().as_str().len()).sum()
    }

    /// Returns the number of pauses that operators have set.
    pub fn operator_pause_count(&self) -> usize {
        self.pauses.iter().filter(|it| !it.is_of_a_restore()).count()
    }

    /// Returns when the pause of automatic syncs ends, if there is one.
    pub fn syncing_until(&self, now: Timestamp) -> Option<Timestamp> {
        let syncing = |pause: &Pause| match pause.hold {
            Hold::Sync { until } => Some(until),
            _ => None,
        };
        self.lasting(now).filter_map(syncing).max()
    }

    /// Returns when the pause of all self-healing ends, if there is one.
    pub fn healing_until(&self, now: Timestamp) -> Option<Timestamp> {
        let healing = |pause: &Pause| match &pause.hold {
            Hold::Heal { path: None, until } => Some(*until),
            _ => None,
        };
        self.lasting(now).filter_map(healing).max()
    }

    /// Returns `Pauses::heal_paused_paths`, and the root if all self-healing is paused.
    pub fn unhealed_subtrees(&self, now: Timestamp) -> Vec<ZnodePath> {
        let all = self.healing_until(now).map(|_| ZnodePath::root());
        self.heal_paused_paths(now).into_iter().chain(all).collect()
    }

    /// Returns the roots of the subtrees whose self-healing is paused.
    pub(crate) fn heal_paused_paths(&self, now: Timestamp) -> Vec<ZnodePath> {
        let path = |pause: &Pause| match &pause.hold {
            Hold::Heal { path, .. } => path.clone(),
            _ => None,
        };
        self.lasting(now).filter_map(path).collect()
    }
}

/// Returns the place of the selected pause that has expired first, if any has.
fn first_expired(pauses: &[Pause], is_selected: impl Fn(&Pause) -> bool, now: Timestamp) -> Option<usize> {
    let expired =
        (0..pauses.len()).filter(|place| is_selected(&pauses[*place]) && !pauses[*place].lasts(now));
    expired.min_by_key(|place| pauses[*place].hold.until())
}

/// Merges the pauses into one for each subtree of at most this depth. A merged pause lasts as long as the longest pause
/// that it replaces and belongs to another restore than the `newest`, which may take its own pause back.
fn merged(pauses: Vec<Pause>, depth: usize, newest: &Pause) -> Vec<Pause> {
    let mut by_path: BTreeMap<ZnodePath, Pause> = BTreeMap::new();
    for pause in pauses {
        let path = pause
            .path()
            .names()
            .take(depth)
            .fold(ZnodePath::root(), |path, name| path.join(name));
        let other = by_path.get(&path).unwrap_or(&pause);
        let until = other.hold.until().max(pause.hold.until()).unwrap_or(pause.at);
        let older = if other.was_added_with(newest) {
            &pause
        } else {
            other
        };
        let merged = older.of_healing(path.clone(), until);
        by_path.insert(path, merged);
    }
    by_path.into_values().collect()
}

impl Record for Pauses {
    const DECLARED: Declaration = record::PAUSES;

    fn drop_details(&mut self) {
        let of_pauses = self.pauses.iter_mut().map(|pause| &mut pause.reason);
        for reason in of_pauses.chain(self.stops.iter_mut().map(|stop| &mut stop.reason)) {
            *reason = reason.take().map(|it| it.shortened(BRIEF_REASON_CHARACTERS));
        }
    }

    fn asks_for_more(&self, old: &Pauses) -> bool {
        self.operator_pause_count() > old.operator_pause_count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn pause(hold: Hold) -> Pause {
        Pause {
            hold,
            by: "jim".to_owned(),
            reason: Some(Reason::of_masked("a drill".to_owned())),
            at: at(0),
        }
    }

    #[test]
    fn pauses_expire_and_replace_earlier_pauses_of_the_same_kind() {
        let heal = |path: Option<&'static str>, until| {
            pause(Hold::Heal {
                path: path.map(ZnodePath::fixed),
                until: at(until),
            })
        };
        let pauses = Pauses::default()
            .with(pause(Hold::Sync { until: at(500) }), at(0))
            .with(pause(Hold::Sync { until: at(100) }), at(0))
            .with(heal(Some("/a"), 50), at(0))
            .with(heal(None, 70), at(0));
        let pauses: Pauses = serde_json::from_slice(&pauses.to_bytes()).unwrap();
        assert_eq!(pauses.syncing_until(at(99)), Some(at(100)));
        assert_eq!(pauses.syncing_until(at(100)), None);
        assert_eq!(pauses.healing_until(at(1)), Some(at(70)));
        assert_eq!(pauses.heal_paused_paths(at(49)), [ZnodePath::fixed("/a")]);
        assert_eq!(pauses.heal_paused_paths(at(50)), []);
        assert_eq!(pauses.with(heal(None, 99), at(80)).lasting(at(80)).count(), 2);
        let said: Vec<Phrase> = pauses.lasting(at(1)).map(Pause::reported).collect();
        insta::assert_snapshot!(Phrase::joined(&said, "\n"), @"
        Automatic syncs are paused until 1970-01-01T00:01:40Z (by jim since 1970-01-01T00:00:00Z): a drill.
        Self-healing of /a is paused until 1970-01-01T00:00:50Z (by jim since 1970-01-01T00:00:00Z): a drill.
        Self-healing is paused until 1970-01-01T00:01:10Z (by jim since 1970-01-01T00:00:00Z): a drill.
        ");
    }

    #[test]
    fn longest_pause_of_several_authors_applies_until_all_are_lifted() {
        let by = |author: &str, until| Pause {
            by: author.to_owned(),
            ..pause(Hold::Sync { until: at(until) })
        };
        let pauses = Pauses::default()
            .with(by("ada", 500), at(0))
            .with(by("bob", 100), at(0));
        assert_eq!(pauses.syncing_until(at(1)), Some(at(500)));
        assert_eq!(
            pauses.with(by("ada", 50), at(1)).syncing_until(at(1)),
            Some(at(100))
        );
        assert_eq!(pauses.with(by("eve", 0), at(1)).syncing_until(at(1)), None);
    }

    #[test]
    fn pause_from_a_wrong_clock_ends_no_other_pause() {
        let by = |author: &str, until| Pause {
            by: author.to_owned(),
            ..pause(Hold::Sync { until: at(until) })
        };
        let pauses = Pauses::default().with(by("bob", 500), at(100));
        let restore = Pause {
            reason: Some(Reason::of_masked(format!("{RESTORED}1"))),
            at: at(9_000),
            ..by("ada", 9_100)
        };

        for changed in [
            pauses.with(by("ada", 50), at(100)),
            pauses.with(by("ada", 9_100), at(9_000)),
            pauses.with_healing_of(&[ZnodePath::fixed("/a")], &restore),
        ] {
            assert!(changed.lasting(at(100)).any(|it| it.by == "bob"));
        }
    }

    #[test]
    fn expired_pauses_make_room_for_new_ones() {
        let mut pauses = Pauses::default();
        for second in 1..=150 {
            let added = Pause {
                by: second.to_string(),
                ..pause(Hold::Sync {
                    until: at(second + 10),
                })
            };
            pauses = pauses.with(added, at(second));
        }
        assert_eq!(pauses.operator_pause_count(), PAUSES_MAX);
        assert_eq!(pauses.lasting(at(150)).count(), 10);
    }

    #[test]
    fn restore_pauses_are_compacted_and_not_counted_as_operator_pauses() {
        let path = |number: i64| {
            ZnodePath::fixed("/app")
                .join(&format!("{}\u{200b}", number % 7))
                .join(&number.to_string())
        };
        let mut pauses = Pauses::default();
        for number in 0..500 {
            let restore = Pause {
                reason: Some(Reason::of_masked(format!("{RESTORED}{number}"))),
                at: at(number),
                ..pause(Hold::Sync { until: at(3_600) })
            };
            pauses = serde_json::from_slice(&pauses.with_healing_of(&[path(number)], &restore).to_bytes())
                .unwrap();
        }
        let held = pauses.heal_paused_paths(at(600));
        assert!((0..500).all(|number| held.iter().any(|held| path(number).is_within(held))));
        assert!(held.len() <= RESTORED_MAX && !held.contains(&ZnodePath::fixed("/app")));
        assert_eq!(pauses.operator_pause_count(), 0);
    }

    #[test]
    fn record_with_the_longest_reasons_fits_into_a_request() {
        let stop = |number: usize| FleetStop {
            id: number.to_string(),
            at: Timestamp::UNIX_EPOCH,
            by: "jim".to_owned(),
            reason: Some(Reason::of_masked("\u{1}".repeat(1_000))),
            is_lifted: false,
            clusters: vec![number.to_string()],
            replaced: None,
            taken_by: Vec::new(),
        };
        let pauses = Pauses {
            stops: (0..500).map(stop).collect(),
            ..Pauses::default()
        };
        let bytes = pauses.clone().fitted(None).unwrap();
        assert!(bytes.len() < 500_000);
        assert_eq!(serde_json::from_slice::<Pauses>(&bytes).unwrap().stops.len(), 500);
    }
}
