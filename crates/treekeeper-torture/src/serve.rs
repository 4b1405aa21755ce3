//! Three daemons on one cluster, whose leader, servers and git are disturbed while others edit the tree;
//! checked by a server's own transaction log.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use treekeeper_testkit::launcher::Ensemble;
use treekeeper_testkit::random::Random;
use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::wire::client::{Client, Kind, RequestError};

use crate::bugs::Binary;
use crate::journal;
use crate::look::{self, HOSTS, Look, Meanings, ROOT, Version};
use crate::replay::{self, Rules};
use crate::replica::{Mood, Replica, SESSION_SECONDS};
use crate::servers::{self, SESSION};
use crate::shapes;
use crate::storm;
use crate::syncers::EndAll;
use crate::tally::{Summary, Tally};
use crate::tree::{TREE_FILE, Tree};

const REPLICAS: usize = 3;
const EDITORS: usize = 2;
/// Where the leader counts its heals.
const HEALS: &str = "/treekeeper/heals";
/// Hooks are lost with the daemon that they reach, so that some commits are found by a poll.
const SCHEDULE: &str = "poll = \"3s\"\nrescan = \"10s\"\ndrift = \"heal\"\n";
/// How long a commit may take to be deployed after the last disturbance, on a busy machine.
const LIVE_TIME_MAX: Duration = Duration::from_secs(150);
/// The longest pause between two edits of one editor.
const EDIT_PAUSE_MS: usize = 300;
const LOOK: Duration = Duration::from_millis(20);

/// What happens while a commit is deployed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Disturbance {
    /// The leader is killed, and another one must take over.
    LeaderKilled,
    /// The leader is paused for longer than its session lives, and goes on.
    LeaderPaused,
    /// The leader is asked to end.
    LeaderEnded,
    /// A server is killed, and started again.
    ServerKilled,
    GitHangs,
    GitFails,
    /// Git names an earlier commit as the newest.
    GitForgets,
    /// Git prints half of the files.
    GitHalves,
}

const ALL: [Disturbance; 8] = [
    Disturbance::LeaderKilled,
    Disturbance::GitHangs,
    Disturbance::LeaderPaused,
    Disturbance::GitForgets,
    Disturbance::ServerKilled,
    Disturbance::GitHalves,
    Disturbance::LeaderEnded,
    Disturbance::GitFails,
];

/// The size of a run.
#[derive(Clone, Copy, Debug)]
pub struct Amount {
    /// How many disturbances at least: each kind in turn.
    pub disturbances: usize,
    /// For how long there are more.
    pub time: Duration,
    /// How many webhooks the storm has, at 10,000 a minute.
    pub hooks: usize,
    /// The seed of edits and timing.
    pub seed: u64,
}

/// The cluster and what all threads share.
struct Stage<'a> {
    connect: String,
    repository: Repository,
    commits: Mutex<Vec<(String, Tree)>>,
    over: AtomicBool,
    seed: u64,
    tally: &'a Tally,
}

/// Disturbs the daemons `disturbances` times, storms others with hooks, and checks the log.
pub fn run(binary: &Binary, amount: &Amount) -> Summary {
    let mut servers = servers::three();
    let tally = Tally::new("serve");
    storm::run(binary, &servers, amount.hooks, &tally);
    let stage = Stage {
        connect: servers.chroot("serve"),
        repository: Repository::new(),
        commits: Mutex::default(),
        over: AtomicBool::new(false),
        seed: amount.seed,
        tally: &tally,
    };
    let takeovers = stage.play(binary, &mut servers, amount);
    stage.judge_log(&servers);
    let mut summary = tally.summary(["pushes", "disturbances"]);
    if let Some(longest) = takeovers.last() {
        let median = takeovers[takeovers.len() / 2].as_secs_f64();
        summary.details.push(format!(
            "from the death of a leader to the next commit in the tree: median {median:.1} s, at most \
             {:.1} s, with sessions of {SESSION_SECONDS} s",
            longest.as_secs_f64()
        ));
    }
    summary
}

impl Stage<'_> {
    /// Returns how long the next commit took after each death of a leader, in order of length.
    fn play(&self, binary: &Binary, servers: &mut Ensemble, amount: &Amount) -> Vec<Duration> {
        self.commit(1);
        let start = |at: usize| {
            Replica::start(
                binary,
                &self.connect,
                &self.repository,
                &format!("replica-{at}"),
                SCHEDULE,
            )
        };
        let mut replicas: Vec<Replica> = (0..REPLICAS).map(start).collect();
        let mut faults = self.wait_live();
        let mut random = Random::stream(self.seed, 0);
        let mut takeovers = Vec::new();
        std::thread::scope(|scope| {
            let _end = EndAll(&self.over);
            for editor in 0..EDITORS {
                scope.spawn(move || self.edit(editor));
            }
            let since = Instant::now();
            let is_early = |number: &usize| *number < amount.disturbances || since.elapsed() < amount.time;
            for number in (0..).take_while(is_early) {
                let disturbance = ALL[number % ALL.len()];
                let name = format!("seed {} disturbance {number} ({disturbance:?})", self.seed);
                let began = Instant::now();
                let mut faults = self.disturb(disturbance, &mut replicas, servers, &mut random);
                faults.extend(self.wait_live());
                if disturbance == Disturbance::LeaderKilled {
                    takeovers.push(began.elapsed());
                }
                self.tally.note(&format!("{disturbance:?}"));
                self.tally.case(&name, 1, faults);
                replicas.iter_mut().for_each(Replica::start_if_ended);
            }
        });
        faults.extend(self.finish(&replicas));
        faults.extend(replicas.iter_mut().flat_map(|replica| replica.end("TERM")));
        self.tally
            .case(&format!("seed {} at the end", self.seed), 0, faults);
        takeovers.sort();
        takeovers
    }

    /// Pushes a commit, and disturbs what deploys it; returns what was wrong with a daemon that ended.
    fn disturb(
        &self,
        disturbance: Disturbance,
        replicas: &mut [Replica],
        servers: &mut Ensemble,
        random: &mut Random,
    ) -> Vec<String> {
        let leader = self.leader(replicas);
        let mood = match disturbance {
            Disturbance::GitHangs => Mood::Hangs,
            Disturbance::GitFails => Mood::Fails,
            Disturbance::GitForgets => Mood::Forgets(self.earlier()),
            Disturbance::GitHalves => Mood::Halves,
            _ => Mood::Honest,
        };
        replicas[leader].set(&mood);
        self.push(replicas, random);
        // Before, while or after the commit is deployed.
        std::thread::sleep(Duration::from_millis(random.below(400) as u64));
        let session = Duration::from_secs(SESSION_SECONDS);
        match disturbance {
            Disturbance::LeaderKilled => {
                let faults = replicas[leader].end("KILL");
                self.push(replicas, random);
                return faults;
            }
            Disturbance::LeaderEnded => return replicas[leader].end("TERM"),
            Disturbance::LeaderPaused => {
                replicas[leader].signal("STOP");
                self.push(replicas, random);
                std::thread::sleep(session.mul_f64(0.5 + random.below(100) as f64 / 100.0));
                replicas[leader].signal("CONT");
            }
            Disturbance::ServerKilled => {
                // The first one's log is the witness: it lives.
                let server = 1 + random.below(2);
                servers.members[server].kill();
                self.push(replicas, random);
                std::thread::sleep(Duration::from_millis(random.below(3_000) as u64));
                servers.members[server].start_again();
                // On a busy machine an election may take longer than one wait.
                let is_back = patiently(|| servers.wait_until_it_serves().is_ok());
                assert!(is_back, "the servers have no quorum");
            }
            _ => {
                std::thread::sleep(Duration::from_millis(random.below(6_000) as u64));
                replicas[leader].set(&Mood::Honest);
            }
        }
        Vec::new()
    }

    /// Waits until a daemon leads.
    fn leader(&self, replicas: &[Replica]) -> usize {
        let mut leader = None;
        patiently(|| {
            leader = replicas.iter().position(Replica::leads);
            leader.is_some()
        });
        leader.expect("one of the daemons leads")
    }

    /// Makes a commit, and sends a webhook to one of the daemons, which may be gone.
    fn push(&self, replicas: &[Replica], random: &mut Random) {
        let number = self.commits.lock().expect("no thread has failed").len() + 1;
        self.commit(number);
        let status = replicas[random.below(replicas.len())].hook();
        self.tally.note(&format!("webhooks answered with {status}"));
        self.tally.case("push", 0, Vec::new());
    }

    fn commit(&self, number: usize) {
        let tree = if number.is_multiple_of(3) {
            shapes::groups(number)
        } else {
            shapes::small(number)
        };
        let mut commits = self.commits.lock().expect("no thread has failed");
        commits.push((self.repository.commit(&[(TREE_FILE, &tree.text())]), tree));
    }

    fn newest(&self) -> String {
        let commits = self.commits.lock().expect("no thread has failed");
        commits.last().map(|(id, _)| id.clone()).unwrap_or_default()
    }

    fn earlier(&self) -> String {
        let commits = self.commits.lock().expect("no thread has failed");
        commits[commits.len() / 2].0.clone()
    }

    /// I12: waits until the newest commit is deployed.
    fn wait_live(&self) -> Vec<String> {
        let newest = self.newest();
        let is_live = patiently(|| {
            let hosts = self.open().and_then(|mut client| client.get(HOSTS).ok()?);
            hosts.is_some_and(|(data, _)| String::from_utf8_lossy(&data).contains(&newest))
        });
        if is_live {
            Vec::new()
        } else {
            vec![format!("I12: no daemon makes {newest} the version")]
        }
    }

    /// Returns a session; `None` while servers come and go.
    fn open(&self) -> Option<Client> {
        Client::connect(&self.connect, SESSION).ok()
    }

    /// Changes, creates and deletes what daemons manage, often to what they have just healed.
    fn edit(&self, editor: usize) {
        let mut random = Random::stream(self.seed, 1_000 + editor as u64);
        let mut client = None;
        while !self.over.load(Ordering::Relaxed) {
            std::thread::sleep(Duration::from_millis(random.below(EDIT_PAUSE_MS) as u64));
            let Some(open) = &mut client else {
                client = self.open();
                continue;
            };
            let name = [
                "set-0",
                "set-3",
                "odd-1",
                "even-1",
                "same-0",
                "group-1/set-2",
                "extra",
            ][random.below(7)];
            let path = format!("{ROOT}/{name}");
            let data = format!("{{\"edited\": {}}}", random.below(3));
            let done = match random.below(5) {
                0 => open.delete(&path, -1),
                1 => open.create(&path, data.as_bytes(), Kind::Persistent).map(drop),
                _ => open.set(&path, data.as_bytes(), -1).map(drop),
            };
            match done {
                Ok(()) => self.tally.note("edits"),
                Err(RequestError::Code(_)) => {}
                Err(_) => client = None,
            }
        }
    }

    /// I1: when all others have gone, the next commit makes the tree complete.
    fn finish(&self, replicas: &[Replica]) -> Vec<String> {
        // A commit leaves contested znodes alone, and a long run has some: end the fights.
        if let Some(mut client) = self.open() {
            let _absent = client.delete(HEALS, -1);
        }
        self.push(replicas, &mut Random::stream(self.seed, 2));
        let mut faults = self.wait_live();
        let mut meanings = Meanings::of(ROOT);
        let commits = self.commits.lock().expect("no thread has failed").clone();
        meanings.commits = commits.into_iter().collect();
        let begin = Instant::now();
        // What others wrote while the last commit was deployed is healed after it.
        while begin.elapsed() < LIVE_TIME_MAX {
            let look = self.open().and_then(|mut client| Look::take(&mut client).ok());
            let Some(look) = look else { continue };
            faults = look::judge(&look, &meanings);
            if look.version() != Version::Is(self.newest()) {
                faults.push("I1: the last commit is not the version".to_owned());
            }
            if faults.is_empty() {
                return faults;
            }
            std::thread::sleep(LOOK);
        }
        faults
    }

    fn judge_log(&self, servers: &Ensemble) {
        let rules = Rules {
            chroot: "/serve".to_owned(),
            commits: self.commits.lock().expect("no thread has failed").clone(),
            locks: 1,
            are_others_free: true,
        };
        let verdict = replay::judge(&journal::read(&servers.members[0].transaction_logs()), &rules);
        self.tally.notes("transactions judged", verdict.transactions);
        self.tally.notes("edits in the managed tree", verdict.edits);
        self.tally
            .notes("changes of others that were reverted", verdict.heals.all);
        self.tally
            .notes("commits that became the version", verdict.reached.values().sum());
        let name = format!("seed {} in the log", self.seed);
        self.tally.case(&name, 0, verdict.violations);
    }
}

/// Waits until `done`, or for [`LIVE_TIME_MAX`]; returns whether it is.
fn patiently(mut done: impl FnMut() -> bool) -> bool {
    let begin = Instant::now();
    loop {
        if done() {
            return true;
        }
        if begin.elapsed() > LIVE_TIME_MAX {
            return false;
        }
        std::thread::sleep(LOOK);
    }
}
