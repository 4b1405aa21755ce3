//! When a change of others is reverted, and when it is left to a person: two programs that undo each other for ever are
//! worse than one wrong znode.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Moment;
use crate::model::{Revision, ZnodePath};
use crate::plan::{Mark, Plan};

/// How long after the heal before it each heal of the same change is due; after the last, the znode is contested.
const PAUSES: [Duration; 2] = [Duration::from_secs(30), Duration::from_secs(300)];
/// How long a heal counts.
const REMEMBERED: Duration = Duration::from_secs(3_600);
/// Changes that are remembered; of more, which somebody else's sync makes, each is healed whenever it is seen.
const MARKS_MAX: usize = 10_000;
/// Where the leader keeps them, so that the next one goes on counting.
pub const HEALS_PATH: &str = "/treekeeper/heals";
/// How much of their paths is kept there, in bytes.
const KEPT_BYTES_MAX: usize = 256 << 10;

/// What was healed within the last hour.
#[derive(Clone, Debug, Default)]
pub struct Heals {
    /// The commit that was healed to: with another one, only contested znodes are remembered.
    commit: Option<Revision>,
    /// The number of heals, and when the last one was, counted from an hour before the daemon started: so long may one
    /// of the leader before be ago.
    done: BTreeMap<Mark, (usize, Moment)>,
    /// Those by the leader before: any change there may be the one that it has reverted.
    inherited: BTreeMap<ZnodePath, (usize, Moment)>,
}

/// What the next leader gets. What was found is not in it: it may be secret, and a hash of it could be guessed.
#[derive(Serialize, Deserialize)]
struct Kept {
    commit: Option<Revision>,
    /// Each znode, the number of its heals, and when the last one was.
    healed: Vec<(ZnodePath, usize, Timestamp)>,
}

/// What is to be done about the changes of others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Changes to revert now, and no others: what comes meanwhile is judged first.
    pub healing: BTreeSet<Mark>,
    /// Znodes to leave as they are for now.
    pub left: Vec<ZnodePath>,
    /// Those among them that were changed back after every heal.
    pub contested: Vec<ZnodePath>,
    /// When the next of the others is due.
    pub again_at: Option<Moment>,
}

/// Where changes may be reverted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bounds {
    /// Not here and below: a person holds it.
    pub held: Vec<ZnodePath>,
    /// Only here and below, if a person asked for that.
    pub within: Option<ZnodePath>,
}

impl Bounds {
    fn permit(&self, path: &ZnodePath) -> bool {
        let is_held = self.held.iter().any(|held| path.is_within(held));
        !is_held && self.within.as_ref().is_none_or(|within| path.is_within(within))
    }
}

impl Heals {
    /// Returns what the leader before has left in [`HEALS_PATH`]; nothing if that makes no sense.
    ///
    /// `clock` is the time of day at `now`.
    pub fn inherited(data: &[u8], now: Moment, clock: Timestamp) -> Heals {
        let Ok(Kept { commit, healed }) = serde_json::from_slice(data) else {
            return Heals::default();
        };
        let known = healed.into_iter().filter_map(|(path, count, at)| {
            let age = Duration::try_from(clock.duration_since(at)).unwrap_or_default();
            (age < REMEMBERED && count > 0).then(|| (path, (count, now + REMEMBERED - age)))
        });
        Heals {
            commit,
            done: BTreeMap::new(),
            inherited: known.collect(),
        }
    }

    /// Returns the data for [`HEALS_PATH`].
    pub fn to_bytes(&self, now: Moment, clock: Timestamp) -> Vec<u8> {
        let done = self.done.iter().map(|((path, _), healed)| (path, healed));
        let mut counts = BTreeMap::new();
        for (path, healed) in self.inherited.iter().chain(done) {
            let most = counts.entry(path).or_insert(*healed);
            *most = (*most).max(*healed);
        }
        let mut bytes = 0;
        let healed = counts.into_iter().map_while(|(path, (count, last))| {
            bytes += path.as_str().len();
            let age = (now + REMEMBERED).saturating_sub(last);
            let at = clock.checked_sub(age).unwrap_or(clock);
            (bytes <= KEPT_BYTES_MAX).then(|| (path.clone(), count, at))
        });
        let kept = Kept {
            commit: self.commit.clone(),
            healed: healed.collect(),
        };
        serde_json::to_vec(&kept).unwrap_or_else(|_| unreachable!("it is plain JSON"))
    }

    /// Forgets what was healed here and below, so that it is healed at once, also where it was contested.
    pub fn forgive(&mut self, within: Option<&ZnodePath>) {
        let is_kept = |path: &ZnodePath| within.is_some_and(|within| !path.is_within(within));
        self.done.retain(|(path, _), _| is_kept(path));
        self.inherited.retain(|path, _| is_kept(path));
    }

    /// Forgets what was healed at the znodes that a sync has changed: their new values have not been contested.
    pub fn deployed(&mut self, plan: &Plan) {
        let changed: BTreeSet<&ZnodePath> = plan.changes.iter().map(|change| change.path()).collect();
        self.done.retain(|(path, _), _| !changed.contains(path));
        self.inherited.retain(|path, _| !changed.contains(path));
    }

    /// Returns the znodes that the data of [`HEALS_PATH`] say are no longer healed.
    pub fn contested(data: &[u8], clock: Timestamp) -> Vec<ZnodePath> {
        let healed = Heals::inherited(data, Moment::ZERO, clock).inherited.into_iter();
        healed
            .filter(|(_, (count, _))| *count > PAUSES.len())
            .map(|(path, _)| path)
            .collect()
    }

    /// Judges what a plan of the deployed commit would revert.
    pub fn judge(&mut self, plan: &Plan, commit: &Revision, bounds: &Bounds, now: Moment) -> Verdict {
        if self.commit.as_ref() != Some(commit) {
            self.commit = Some(commit.clone());
            self.done.retain(|_, (count, _)| *count > PAUSES.len());
            self.inherited.retain(|_, (count, _)| *count > PAUSES.len());
        }
        let now = now + REMEMBERED;
        let is_recent = |(_, last): &(usize, Moment)| now.saturating_sub(*last) < REMEMBERED;
        self.done.retain(|_, healed| is_recent(healed));
        self.inherited.retain(|_, healed| is_recent(healed));
        let mut verdict = Verdict::default();
        for change in &plan.changes {
            let mark = change.mark();
            let healed = self.done.get(&mark);
            let due = match healed.or_else(|| self.inherited.get(&mark.0)) {
                None => now,
                Some((count, last)) => match PAUSES.get(count - 1) {
                    Some(pause) => *last + *pause,
                    None => {
                        verdict.contested.push(mark.0.clone());
                        verdict.left.push(mark.0);
                        continue;
                    }
                },
            };
            if !bounds.permit(&mark.0) {
                verdict.left.push(mark.0);
            } else if due <= now {
                verdict.healing.insert(mark);
            } else {
                let due = due - REMEMBERED;
                verdict.again_at = Some(verdict.again_at.map_or(due, |at| at.min(due)));
                verdict.left.push(mark.0);
            }
        }
        verdict
    }

    /// Notes that these changes were reverted.
    pub fn healed(&mut self, marks: BTreeSet<Mark>, now: Moment) {
        for mark in marks {
            if self.done.len() < MARKS_MAX || self.done.contains_key(&mark) {
                let before = self.inherited.get(&mark.0).copied().unwrap_or_default();
                let (count, last) = self.done.entry(mark).or_insert(before);
                (*count, *last) = (*count + 1, now + REMEMBERED);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{DataVersion, SharedBytes, Zxid};
    use crate::plan::Change;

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

    /// Heals what is due, and returns how many changes are healed, left and contested, and when to come again.
    fn turn(
        heals: &mut Heals,
        found: &[(&'static str, &str)],
        now: u64,
    ) -> (usize, usize, usize, Option<u64>) {
        let verdict = heals.judge(&plan(found), &commit("a"), &Bounds::default(), s(now));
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
    fn the_next_leader_goes_on_counting() {
        let (mut heals, found) = (Heals::default(), [("/a", "theirs"), ("/b", "x")]);
        assert_eq!(turn(&mut heals, &found, 0), (2, 0, 0, None));
        assert_eq!(turn(&mut heals, &found[..1], 30), (1, 0, 0, None));
        let clock = |seconds: i64| Timestamp::from_second(1_000_000 + seconds).unwrap();
        let kept = heals.to_bytes(s(40), clock(40));
        insta::assert_snapshot!(String::from_utf8_lossy(&kept), @r#"{"commit":"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa","healed":[["/a",2,"1970-01-12T13:47:10Z"],["/b",1,"1970-01-12T13:46:40Z"]]}"#);
        // It starts at 100, and its time with it.
        let inherit = |at| Heals::inherited(&kept, Moment::ZERO, clock(at));
        let mut next = inherit(100);
        assert_eq!(turn(&mut next, &found, 1), (1, 1, 0, Some(230)), "one is due");
        assert_eq!(turn(&mut next, &found[..1], 230), (1, 0, 0, None));
        assert_eq!(turn(&mut next, &found[..1], 231), (0, 1, 1, None));
        // Whoever led before has not said what it found: this may be it.
        assert_eq!(turn(&mut next, &[("/a", "another's")], 229), (0, 1, 0, Some(230)));
        assert_eq!(
            turn(&mut inherit(3_640), &found, 0),
            (2, 0, 0, None),
            "an hour later"
        );
        assert_eq!(
            turn(&mut Heals::inherited(b"?", s(0), clock(0)), &found, 0),
            (2, 0, 0, None)
        );
        next = inherit(100);
        next.forgive(Some(&ZnodePath::fixed("/a")));
        assert_eq!(turn(&mut next, &found[..1], 0), (1, 0, 0, None));
    }

    #[test]
    fn a_change_that_comes_back_is_healed_three_times_an_hour() {
        let (mut heals, found) = (Heals::default(), [("/a", "theirs")]);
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
    fn other_changes_and_other_commits_are_healed_at_once() {
        let mut heals = Heals::default();
        assert_eq!(turn(&mut heals, &[("/a", "theirs")], 0), (1, 0, 0, None));
        assert_eq!(
            turn(&mut heals, &[("/a", "another's"), ("/b", "theirs")], 1),
            (2, 0, 0, None)
        );
        assert_eq!(
            turn(&mut heals, &[("/a", "theirs"), ("/c", "x")], 2),
            (1, 1, 0, Some(30))
        );
        let verdict = heals.judge(&plan(&[("/a", "theirs")]), &commit("b"), &Bounds::default(), s(3));
        assert_eq!(verdict.healing.len(), 1);
    }

    #[test]
    fn a_person_lifts_what_is_contested_and_holds_what_is_not() {
        let (mut heals, found) = (Heals::default(), [("/a/b", "theirs"), ("/c", "theirs")]);
        for now in [0, 30, 330] {
            turn(&mut heals, &found, now);
        }
        assert_eq!(turn(&mut heals, &found, 331), (0, 2, 2, None));
        heals.forgive(Some(&ZnodePath::fixed("/a")));
        assert_eq!(turn(&mut heals, &found, 332), (1, 1, 1, None));
        heals.forgive(None);
        let mut judge = |held: &[&'static str], within: Option<&'static str>| {
            let bounds = Bounds {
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
