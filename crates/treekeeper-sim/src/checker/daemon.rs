//! Checks daemons against S1 to S10 of docs/internals/testing.md, as far as they decide them alone: when they
//! look, what they deploy, how often they revert the same change, and what they publish.

use std::collections::BTreeSet;

use memkeeper::database::Applied;
use serde_json::Value;

use super::mirror::{Moment, path_of};
use super::{Checker, Operation, STATE};
use crate::time::{DAEMON_SECOND, Micros};

/// One life of a daemon, numbered by start order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DaemonId(usize);

/// The longest time that a daemon may wait for anything.
const WAIT_MAX: Micros = 310 * DAEMON_SECOND;
/// How long a daemon may be without a look at the newest commit and plan to wait for the next one.
const LOOK_MAX: Micros = 400 * DAEMON_SECOND;
/// How long a hook may wait for a daemon that does nothing else.
const HOOK_MAX: Micros = 8 * DAEMON_SECOND;
/// How often one change may be reverted within an hour.
const HEALS_MAX: usize = 3;
const HOUR: Micros = 3_600 * DAEMON_SECOND;

/// Where replicas stand for election.
pub(super) const LEADERS: &str = "/treekeeper/leader";

/// What is known about one daemon.
#[derive(Clone, Debug, Default)]
pub(super) struct Daemon {
    /// When the first hook came that no look has answered.
    hooked: Option<Micros>,
    /// Whether it looks at the newest commit now, and when it last did.
    is_looking: bool,
    looked: Micros,
    /// When its last work ended.
    ended: Micros,
    /// While it reads the cluster: every commit that the state named since.
    reading: Option<BTreeSet<Option<String>>>,
    /// The same since it began the last reading that has ended.
    read: BTreeSet<Option<String>>,
    has_read: bool,
    /// When it last began to ask who leads.
    attended: Moment,
    /// What it published last.
    published: Option<Published>,
    is_gone: bool,
}

/// What a daemon is among its replicas, as it knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It has no session.
    Away,
    Standby,
    Leader,
}

/// The gist of a daemon's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    InSync,
    /// The newest commit is deployed, but the hosts or the tree differ from it.
    Deployed,
    /// The newest commit is not deployed.
    Behind,
    /// A stop, a failure, a stall or an unknown state.
    Trouble,
}

/// What a daemon publishes, as far as it is checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Published {
    pub claim: Claim,
    /// The deployed commit.
    pub commit: Option<String>,
    /// The newest commit, as the daemon knows it.
    pub target: Option<String>,
    /// Why that is not deployed.
    pub reasons: Vec<String>,
    /// Whether its last sync could not take the cluster lock.
    pub is_locked_out: bool,
    /// The moment up to which it has accounted for every write, if it looks for drift.
    pub drift_at: Option<Micros>,
}

impl Checker {
    /// Notes that a daemon starts.
    pub fn daemon_starts(&mut self) -> DaemonId {
        self.daemons.push(Daemon {
            looked: self.now,
            ended: self.now,
            ..Daemon::default()
        });
        DaemonId(self.daemons.len() - 1)
    }

    /// Notes that a daemon is gone, and knows nothing any more.
    pub fn daemon_ends(&mut self, daemon: DaemonId) {
        self.daemons[daemon.0].is_gone = true;
    }

    /// Notes that a daemon has received a hook, which a paused one does only when it wakes up.
    pub fn hooked(&mut self, daemon: DaemonId) {
        self.daemons[daemon.0].hooked.get_or_insert(self.now);
    }

    /// Notes that a daemon begins to look at the newest commit.
    pub fn daemon_looks(&mut self, daemon: DaemonId) {
        let daemon = &mut self.daemons[daemon.0];
        daemon.hooked = None;
        daemon.is_looking = true;
    }

    /// Notes that the work of a daemon has ended.
    pub fn daemon_works_no_more(&mut self, daemon: DaemonId) {
        let daemon = &mut self.daemons[daemon.0];
        daemon.ended = self.now;
        if std::mem::take(&mut daemon.is_looking) {
            daemon.looked = self.now;
        }
    }

    /// S1, S2: a daemon with nothing to do knows when it looks again, and soon if a hook came meanwhile.
    ///
    /// Without a session it can do neither, and on standby the leader answers hooks.
    pub fn daemon_waits(&mut self, daemon: DaemonId, until: Micros, standing: Standing) {
        let now = self.now;
        let Daemon {
            hooked,
            looked,
            ended,
            ..
        } = self.daemons[daemon.0];
        let number = daemon.0;
        if until > now + WAIT_MAX || (standing != Standing::Away && until > looked + LOOK_MAX) {
            let ms = (until - now) / 1_000;
            self.blame("S1", format!("daemon {number} waits for {ms} ms"));
        }
        let is_late = |hooked: Micros| until > hooked.max(ended) + HOOK_MAX;
        if standing == Standing::Leader && hooked.is_some_and(is_late) {
            self.blame("S2", format!("daemon {number} has forgotten a hook"));
        }
    }

    /// S3: a sync that follows the branch deploys a commit that was its newest one at some time since it began.
    pub(super) fn judge_overtaken(&mut self, operation: Operation, revision: &str) {
        let record = &self.records[operation.0];
        if !record.permit.follows {
            return;
        }
        let newest = self.repository.tips(record.tip);
        if !newest
            .iter()
            .any(|tip| tip == revision || self.have_one_tree(tip, revision))
        {
            let what = format!("sync {} deploys {revision}, which was overtaken", operation.0);
            self.blame("S3", what);
        }
    }

    /// S7: the same change of others is reverted three times an hour, not more, whichever daemons lead.
    ///
    /// A heal in batches that has to plan again is one heal, also if the change has come back meanwhile.
    pub(super) fn judge_heal(&mut self, operation: Operation, change: &Applied) {
        let Some(daemon) = self.records[operation.0].permit.heals else {
            return;
        };
        let path = path_of(change);
        let found = self.mirror.nodes.get(path).map(|node| &node.content);
        let key = format!("{path} {found:?}");
        let now = self.now;
        let heals = self.heals.entry(key).or_default();
        heals.retain(|_, healed| now - *healed < HOUR);
        heals.entry(operation).or_insert(now);
        if heals.len() > HEALS_MAX {
            let what = format!("daemon {} reverts the same change of {path} again", daemon.0);
            self.blame("S7", what);
        }
    }

    /// Notes that an operator's heal runs, with which the count of heals begins again.
    pub fn heal_requested(&mut self) {
        self.heals.clear();
    }

    /// Notes that a daemon asks who leads.
    pub fn daemon_attends(&mut self, daemon: DaemonId) {
        self.daemons[daemon.0].attended = self.mirror.now;
    }

    /// S9: only a replica that leads deploys, heals and notifies, or one that has not heard yet that it leads no more.
    pub fn daemon_leads(&mut self, daemon: DaemonId, session: i64) {
        let attended = self.daemons[daemon.0].attended;
        let since = self.leaders.partition_point(|(at, _)| *at <= attended);
        let mut led = self.leaders[since.saturating_sub(1)..].iter();
        if !led.any(|(_, leader)| *leader == session) {
            let what = format!("daemon {} leads, and so does another one", daemon.0);
            self.blame("S9", what);
        }
    }

    /// Notes who leads: whose candidate is the first.
    pub(super) fn note_leader(&mut self) {
        let number = |path: &String| path.rsplit('-').next().unwrap_or_default().to_owned();
        let first = self.mirror.below(LEADERS).min_by_key(|(path, _)| number(path));
        let leader = first.map_or(0, |(_, node)| node.owner);
        if self.leaders.last().is_none_or(|(_, last)| *last != leader) {
            self.leaders.push((self.mirror.now, leader));
        }
    }

    /// Notes that a daemon begins to read what it will publish.
    pub fn daemon_reads(&mut self, daemon: DaemonId) {
        let commit = self.state_commit();
        self.daemons[daemon.0].reading = Some(BTreeSet::from([commit]));
    }

    /// Notes that a daemon has read the cluster.
    pub fn daemon_has_read(&mut self, daemon: DaemonId) {
        let daemon = &mut self.daemons[daemon.0];
        (daemon.read, daemon.has_read) = (daemon.reading.take().unwrap_or_default(), true);
    }

    /// Notes the commits that `/hosts` and the state name: daemons may be reading them, and another one is another wish.
    pub(super) fn note_commit(&mut self) {
        if self.daemons.is_empty() {
            return;
        }
        let commit = self.state_commit();
        let named = self
            .mirror
            .property(super::HOSTS, "version")
            .and_then(Value::as_str);
        let wish = named.map(str::to_owned).or_else(|| commit.clone());
        if self.wish != wish {
            self.wish = wish;
            self.heals.clear();
        }
        for daemon in &mut self.daemons {
            for commits in daemon.reading.iter_mut().chain([&mut daemon.read]) {
                commits.insert(commit.clone());
            }
        }
    }

    /// S8: what a daemon publishes was so at some time since it began its last reading.
    pub fn published(&mut self, daemon: DaemonId, published: Published) {
        let read = &self.daemons[daemon.0].read;
        if self.daemons[daemon.0].has_read && !read.contains(&published.commit) && !read.contains(&None) {
            let what = format!(
                "daemon {} publishes {published:?}, and the state named {read:?}",
                daemon.0
            );
            self.blame("S8", what);
        }
        if let (Claim::InSync, Some(commit), Some(at)) =
            (published.claim, &published.commit, published.drift_at)
        {
            let at = self.times.partition_point(|time| *time < at);
            self.judge_in_sync(daemon, commit, at as Moment);
        }
        self.daemons[daemon.0].published = Some(published);
    }

    /// S10: at the moment that a published status in sync names, the tree was that of the commit.
    ///
    /// The mirror has only the present tree, so znodes that were written since that moment are left out, and nothing is
    /// judged once a sync or a restore has changed the tree.
    fn judge_in_sync(&mut self, daemon: DaemonId, commit: &str, at: Moment) {
        let is_named = self
            .mirror
            .property(super::HOSTS, "version")
            .and_then(Value::as_str)
            == Some(commit);
        if !is_named || self.synced.max(self.mirror.restored) > at {
            return;
        }
        if let Some(difference) = self.difference(commit, None, at) {
            self.blame(
                "S10",
                format!(
                    "daemon {} says that the tree was in sync at {at}, but {difference}",
                    daemon.0
                ),
            );
        }
    }

    /// S3, S4, S8: a while after everything has calmed down, every daemon knows the newest commit, and has deployed it or
    /// says what is in the way.
    pub fn judge_rest(&mut self, tip: &str) {
        let version = self.mirror.property(super::HOSTS, "version").cloned();
        let version = version.as_ref().and_then(Value::as_str).map(str::to_owned);
        let is_at_tip = version.as_deref() == Some(tip);
        let is_deployed = is_at_tip || version.is_some_and(|version| self.have_one_tree(&version, tip));
        // Two of them may be at work at the same time, even at the last moment.
        let is_alone = self.daemons.iter().filter(|daemon| !daemon.is_gone).count() == 1;
        for number in 0..self.daemons.len() {
            let Daemon {
                published, is_gone, ..
            } = &self.daemons[number];
            if *is_gone {
                continue;
            }
            let Some(published) = published.clone() else {
                return self.blame("S1", format!("daemon {number} has published nothing"));
            };
            let is_held = is_alone && published.is_locked_out;
            let is_right = match published.claim {
                Claim::InSync | Claim::Deployed => is_deployed,
                // Nobody else is there to hold the lock.
                Claim::Behind => !is_at_tip && !is_held,
                Claim::Trouble => false,
            };
            let is_right = is_right && published.target.as_deref() == Some(tip);
            if !is_right {
                let what = format!("daemon {number} rests with {published:?}, the newest commit is {tip}");
                self.blame("S4", what);
            }
        }
    }

    fn state_commit(&self) -> Option<String> {
        Some(self.mirror.property(STATE, "commit")?.as_str()?.to_owned())
    }
}
