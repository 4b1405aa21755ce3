//! The rate limit of self-healing, which decides when drift is reverted and when it is left to an operator.
//!
//! Two programs that undo each other's writes forever are worse than one wrong znode.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use treekeeper_model::{Revision, ZnodePath};
use treekeeper_plan::{DriftFingerprint, Plan};

use super::Moment;

/// The delays before the second and third heal of a znode if the same change returns. After the third heal, the znode
/// is contested.
const PAUSES: [Duration; 2] = [Duration::from_secs(30), Duration::from_secs(300)];
/// How long a heal counts towards the limit.
const REMEMBERED: Duration = Duration::from_secs(3_600);
/// The most znodes that are tracked. Further znodes, as after another client's sync, are healed whenever they drift.
const PATHS_MAX: usize = 10_000;
/// The most bytes of paths that are stored in that znode.
const KEPT_BYTES_MAX: usize = 256 << 10;

/// The heals of the last hour.
#[derive(Clone, Debug, Default)]
pub struct Heals {
    /// The commit that the heals restored. When the commit changes, only contested znodes stay tracked.
    commit: Option<Revision>,
    done: BTreeMap<ZnodePath, ZnodeHeals>,
}

/// The heals of one znode.
#[derive(Clone, Copy, Debug)]
struct ZnodeHeals {
    count: usize,
    /// The time of the last heal, counted from an hour before the daemon started: an earlier leader's heal may be that
    /// old.
    last: Moment,
    /// The hash of the reverted change. It is unknown for an earlier leader's heal, and then any change counts as the
    /// same.
    found: Option<u64>,
}

impl ZnodeHeals {
    fn is_contested(&self) -> bool {
        self.count > PAUSES.len()
    }
}

/// The stored form of the heals, for the next leader. It omits the reverted data, which may be secret and could be
/// guessed from a hash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredHeals {
    commit: Option<Revision>,
    /// Each znode, the number of its heals, and when the last one was.
    healed: Vec<(ZnodePath, usize, Timestamp)>,
    /// How far the clock of those times was ahead of the server's.
    #[serde(default)]
    skew_ms: i64,
}

/// The decision on which drifted znodes to heal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealDecision {
    /// The only changes to revert now. Later changes need a new decision.
    pub healing: BTreeSet<DriftFingerprint>,
    /// The znodes that are not healed for now.
    pub left: Vec<ZnodePath>,
    /// The znodes in `left` that drifted again after every heal.
    pub contested: Vec<ZnodePath>,
    /// When the next delayed heal is due.
    pub again_at: Option<Moment>,
}

/// The subtrees in which drift may be reverted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealScope {
    /// The subtrees whose healing an operator has paused.
    pub held: Vec<ZnodePath>,
    /// The only subtree to heal, if an operator has named one.
    pub within: Option<ZnodePath>,
}

impl HealScope {
    fn permit(&self, path: &ZnodePath) -> bool {
        let is_held = self.held.iter().any(|held| path.is_within(held));
        !is_held && self.within.as_ref().is_none_or(|within| path.is_within(within))
    }
}

impl Heals {
    /// Returns the heals that the previous leader stored in `HEALS_PATH`.
    ///
    /// They age by the server's clock, which shows `server_time` at `now`, so a leader with a fast clock forgets none.
    pub fn inherited(stored: &StoredHeals, now: Moment, server_time: Timestamp) -> Heals {
        let clock = server_time.checked_add(SignedDuration::from_millis(stored.skew_ms));
        Heals::unexpired(stored, now, clock.unwrap_or(server_time))
    }

    /// Returns the stored heals that still count if their writer's clock shows `clock` at `now`.
    fn unexpired(stored: &StoredHeals, now: Moment, clock: Timestamp) -> Heals {
        let StoredHeals { commit, healed, .. } = stored.clone();
        let known = healed.into_iter().filter_map(|(path, count, at)| {
            let age = Duration::try_from(clock.duration_since(at)).unwrap_or_default();
            (age < REMEMBERED && count > 0).then(|| {
                let last = now + REMEMBERED - age;
                let found = None;
                (path, ZnodeHeals { count, last, found })
            })
        });
        Heals {
            commit,
            done: known.collect(),
        }
    }

    /// Returns the data for `HEALS_PATH`. At `now`, our clock shows `clock` and the server's `server_time`.
    pub fn to_bytes(&self, now: Moment, clock: Timestamp, server_time: Timestamp) -> Vec<u8> {
        let mut bytes = 0;
        let healed = self
            .done
            .iter()
            .map_while(|(path, &ZnodeHeals { count, last, .. })| {
                bytes += path.as_str().len();
                let age = (now + REMEMBERED).saturating_sub(last);
                let at = clock.checked_sub(age).unwrap_or(clock);
                (bytes <= KEPT_BYTES_MAX).then(|| (path.clone(), count, at))
            });
        let kept = StoredHeals {
            commit: self.commit.clone(),
            healed: healed.collect(),
            skew_ms: clock.as_millisecond() - server_time.as_millisecond(),
        };
        serde_json::to_vec(&kept).unwrap_or_else(|_| unreachable!("it is plain JSON"))
    }

    /// Forgets the heals in a subtree, or all heals, so that even contested znodes are healed at once.
    pub fn forgive(&mut self, within: Option<&ZnodePath>) {
        let is_kept = |path: &ZnodePath| within.is_some_and(|within| !path.is_within(within));
        self.done.retain(|path, _| is_kept(path));
    }

    /// Returns whether the heals restored this commit.
    pub fn are_of(&self, commit: Option<&Revision>) -> bool {
        self.commit.as_ref() == commit
    }

    /// Forgets the heals of the znodes that a sync has changed, since their new values have not been contested.
    pub fn deployed(&mut self, plan: &Plan) {
        let changed: BTreeSet<&ZnodePath> = plan.changes.iter().map(|change| change.path()).collect();
        self.done
            .retain(|path, _| !changed.contains(path) && plan.acls.change_at(path).is_none());
    }

    /// Returns the contested znodes among the stored heals, which are no longer healed.
    pub fn contested(stored: &StoredHeals, clock: Timestamp) -> Vec<ZnodePath> {
        let healed = Heals::unexpired(stored, Moment::ZERO, clock).done.into_iter();
        healed
            .filter(|(_, healed)| healed.is_contested())
            .map(|(path, _)| path)
            .collect()
    }

    /// Decides which changes in a plan of the deployed commit to revert now.
    pub fn judge(&mut self, plan: &Plan, commit: &Revision, bounds: &HealScope, now: Moment) -> HealDecision {
        // A new commit resets the counts, except for contested znodes, which have used up their three heals.
        if self.commit.as_ref() != Some(commit) {
            self.commit = Some(commit.clone());
            self.done.retain(|_, healed| healed.is_contested());
        }

        // The times of heals are offset by `REMEMBERED`, so that those before startup are not negative.
        let now = now + REMEMBERED;
        self.done
            .retain(|_, healed| now.saturating_sub(healed.last) < REMEMBERED);

        let mut decision = HealDecision::default();
        // A mark is the path of a drifted znode and a hash of its live state.
        for mark in plan.marks() {
            let due = match self.done.get(&mark.0) {
                Some(healed) if healed.is_contested() => {
                    decision.contested.push(mark.0.clone());
                    decision.left.push(mark.0);
                    continue;
                }
                // The same change has returned, so back off. The hash is unknown for an earlier leader's
                // heal.
                Some(healed) if healed.found.is_none_or(|found| found == mark.1) => {
                    healed.last + PAUSES[healed.count - 1]
                }
                _ => now,
            };

            // `left` lists the znodes that are not healed now: contested, paused, out of scope or not yet
            // due.
            if !bounds.permit(&mark.0) {
                decision.left.push(mark.0);
            } else if due <= now {
                decision.healing.insert(mark);
            } else {
                let due = due - REMEMBERED;
                decision.again_at = Some(decision.again_at.map_or(due, |at| at.min(due)));
                decision.left.push(mark.0);
            }
        }
        decision
    }

    /// Records that these changes were reverted.
    pub fn healed(&mut self, marks: BTreeSet<DriftFingerprint>, now: Moment) {
        for (path, found) in marks {
            let count = self.done.get(&path).map_or(0, |healed| healed.count) + 1;
            if count > 1 || self.done.len() < PATHS_MAX {
                let last = now + REMEMBERED;
                let found = Some(found);
                self.done.insert(path, ZnodeHeals { count, last, found });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::{DataVersion, SharedBytes, Zxid};
    use treekeeper_plan::Change;

    use super::*;

    fn s(seconds: u64) -> Moment {
        Duration::from_secs(seconds)
    }

    fn plan(found: &[(&'static str, &str)]) -> Plan {
        let set = |(path, old): &(&'static str, &str)| Change::Set {
            path: ZnodePath::fixed(path),
            data: SharedBytes::default(),
            old: SharedBytes::from(old.as_bytes().to_vec()),
            version: DataVersion(1),
            czxid: Zxid(1),
        };
        Plan {
            changes: found.iter().map(set).collect(),
            ..Plan::default()
        }
    }

    fn commit(digit: &str) -> Revision {
        Revision::parse(&digit.repeat(40)).unwrap()
    }

    /// Heals the due changes, and returns how many are healed, left and contested, and when the next heal is due.
    fn turn(
        heals: &mut Heals,
        found: &[(&'static str, &str)],
        now: u64,
    ) -> (usize, usize, usize, Option<u64>) {
        let verdict = heals.judge(&plan(found), &commit("a"), &HealScope::default(), s(now));
        let said = (
            verdict.healing.len(),
            verdict.left.len(),
            verdict.contested.len(),
            verdict.again_at.map(|at| at.as_secs()),
        );
        heals.healed(verdict.healing, s(now));
        said
    }

    #[test]
    fn new_leader_inherits_the_heal_counts() {
        let mut heals = Heals::default();
        let found = [("/a", "theirs"), ("/b", "x")];
        assert_eq!(turn(&mut heals, &found, 0), (2, 0, 0, None));
        assert_eq!(turn(&mut heals, &found[..1], 30), (1, 0, 0, None));
        let clock = |seconds: i64| Timestamp::from_second(1_000_000 + seconds).unwrap();
        // The first leader's clock is two hours behind.
        let kept = heals.to_bytes(s(40), clock(40 - 7_200), clock(40));
        insta::assert_snapshot!(String::from_utf8_lossy(&kept), @r#"{"commit":"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa","healed":[["/a",2,"1970-01-12T11:47:10Z"],["/b",1,"1970-01-12T11:46:40Z"]],"skew_ms":-7200000}"#);
        // It starts at 100, and its time with it.
        let inherit = |at| Heals::inherited(&serde_json::from_slice(&kept).unwrap(), Moment::ZERO, clock(at));
        let mut next = inherit(100);
        assert_eq!(turn(&mut next, &found, 1), (1, 1, 0, Some(230)), "one is due");
        // The previous leader did not store the reverted change, so this change may be the same.
        assert_eq!(turn(&mut next, &[("/a", "another's")], 229), (0, 1, 0, Some(230)));
        assert_eq!(turn(&mut next, &found[..1], 230), (1, 0, 0, None));
        assert_eq!(turn(&mut next, &found[..1], 231), (0, 1, 1, None));
        assert_eq!(
            turn(&mut inherit(3_640), &found, 0),
            (2, 0, 0, None),
            "an hour later"
        );
        assert_eq!(
            turn(
                &mut Heals::inherited(&StoredHeals::default(), s(0), clock(0)),
                &found,
                0
            ),
            (2, 0, 0, None)
        );
        next = inherit(100);
        next.forgive(Some(&ZnodePath::fixed("/a")));
        assert_eq!(turn(&mut next, &found[..1], 0), (1, 0, 0, None));
    }

    #[test]
    fn recurring_drift_is_healed_at_most_three_times_an_hour() {
        let mut heals = Heals::default();
        let found = [("/a", "theirs")];
        assert_eq!(turn(&mut heals, &found, 0), (1, 0, 0, None));
        assert_eq!(turn(&mut heals, &found, 1), (0, 1, 0, Some(30)));
        assert_eq!(turn(&mut heals, &found, 30), (1, 0, 0, None));
        assert_eq!(turn(&mut heals, &found, 31), (0, 1, 0, Some(330)));
        assert_eq!(turn(&mut heals, &found, 330), (1, 0, 0, None));
        assert_eq!(turn(&mut heals, &found, 331), (0, 1, 1, None));
        assert_eq!(turn(&mut heals, &found, 3_929), (0, 1, 1, None));
        assert_eq!(turn(&mut heals, &found, 3_930), (1, 0, 0, None), "an hour later");
    }

    #[test]
    fn drift_with_changing_values_is_healed_at_most_three_times() {
        let mut heals = Heals::default();
        for (now, value) in [(0, "a"), (1, "b"), (2, "c")] {
            assert_eq!(turn(&mut heals, &[("/a", value)], now), (1, 0, 0, None));
        }
        assert_eq!(turn(&mut heals, &[("/a", "d")], 3), (0, 1, 1, None));
    }

    #[test]
    fn new_drift_or_a_new_commit_is_healed_without_backoff() {
        let mut heals = Heals::default();
        assert_eq!(turn(&mut heals, &[("/a", "theirs")], 0), (1, 0, 0, None));
        assert_eq!(
            turn(&mut heals, &[("/a", "another's"), ("/b", "theirs")], 1),
            (2, 0, 0, None)
        );
        assert_eq!(
            turn(&mut heals, &[("/b", "theirs"), ("/c", "x")], 2),
            (1, 1, 0, Some(31))
        );
        let verdict = heals.judge(
            &plan(&[("/b", "theirs")]),
            &commit("b"),
            &HealScope::default(),
            s(3),
        );
        assert_eq!(verdict.healing.len(), 1);
    }

    #[test]
    fn operator_can_reset_the_heal_limit_and_restrict_healing_by_path() {
        let mut heals = Heals::default();
        let found = [("/a/b", "theirs"), ("/c", "theirs")];
        for now in [0, 30, 330] {
            turn(&mut heals, &found, now);
        }
        assert_eq!(turn(&mut heals, &found, 331), (0, 2, 2, None));
        heals.forgive(Some(&ZnodePath::fixed("/a")));
        assert_eq!(turn(&mut heals, &found, 332), (1, 1, 1, None));
        heals.forgive(None);
        let mut judge = |held: &[&'static str], within: Option<&'static str>| {
            let bounds = HealScope {
                held: held.iter().map(|path| ZnodePath::fixed(path)).collect(),
                within: within.map(ZnodePath::fixed),
            };
            let verdict = heals.judge(&plan(&found), &commit("a"), &bounds, s(333));
            let healing = verdict.healing.iter().map(|(path, _)| path.to_string());
            healing.collect::<Vec<_>>().join(" ")
        };
        assert_eq!(judge(&[], None), "/a/b /c");
        assert_eq!(judge(&["/a"], None), "/c");
        assert_eq!(judge(&["/a"], Some("/a/b")), "");
        assert_eq!(judge(&[], Some("/a")), "/a/b");
    }
}
