//! The cluster of one scenario, with its repository, whose work tree also serves as an author's clone.

use std::cell::Cell;
use std::fmt::Write as _;
use std::process::Command;

use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::proxy::distant;
use treekeeper_testkit::repository::Repository;

use crate::measure::timed;
use crate::others::FAR_ROUND_TRIP;
use crate::process;
use crate::shape::{self, Shape};
use crate::support::other_client::OtherClient;
use crate::support::treekeeper::Treekeeper;

/// The commits of a long history, and how many of them were deployed, which fills the cluster's history.
const COMMITS: usize = 2_000;
const DEPLOYMENTS: usize = 100;
/// The znodes that are edited by hand, and then captured, repaired and restored.
const EDITED_MAX: usize = 100;

/// A repository, its size, and the link to ZooKeeper.
#[derive(Clone, Copy)]
pub struct Scenario {
    pub shape: Shape,
    pub znodes: usize,
    pub distance: Distance,
    pub has_long_history: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Distance {
    Near,
    Far,
}

/// A synced cluster.
pub struct Cluster {
    pub scenario: Scenario,
    pub treekeeper: Treekeeper,
    pub repository: Repository,
    /// The connect string of the program, which has the scenario's distance.
    pub connect: String,
    session: OtherClient,
    value: Cell<usize>,
}

impl Scenario {
    /// Returns its name in the table.
    pub fn name(self) -> String {
        let mut name = format!("{}, {} znodes", self.shape.name(), self.znodes);
        if self.has_long_history {
            let _ = write!(name, ", {COMMITS} commits");
        }
        if self.distance == Distance::Far {
            let _ = write!(name, ", {} ms away", FAR_ROUND_TRIP.as_millis());
        }
        name
    }
}

impl Cluster {
    /// Commits the scenario's files, and syncs them.
    pub fn new(scenario: Scenario, zookeeper: &ZooKeeper) -> Cluster {
        let near = zookeeper.chroot();
        let cluster = Cluster {
            scenario,
            treekeeper: Treekeeper::offline(),
            repository: Repository::new(),
            connect: match scenario.distance {
                Distance::Near => near.clone(),
                Distance::Far => distant(&near, FAR_ROUND_TRIP),
            },
            session: OtherClient::connect(&near),
            value: Cell::new(0),
        };
        cluster.configure(&format!("zookeeper = {:?}", cluster.connect));
        shape::commit(&cluster.repository, &scenario.shape.files(cluster.groups()));

        let commits = if scenario.has_long_history { COMMITS } else { 3 };
        for left in (0..commits).rev() {
            shape::commit(&cluster.repository, &[cluster.next_change()]);
            if left < DEPLOYMENTS {
                process::run(&mut cluster.command("sync"));
            }
        }
        cluster.repository.point_at("main");
        cluster
    }

    /// Writes the machine configuration, with these lines for the cluster.
    pub fn configure(&self, lines: &str) {
        let url = self.repository.url();
        self.treekeeper.configure(&format!(
            "git.url = {url:?}\ngit.branch = 'main'\n{lines}\n\
             [agent]\nhost = 'web-1'\nrun_directory = {:?}\ndeploy = ['true']\n",
            self.treekeeper.home().join("agent")
        ));
    }

    /// Makes the cluster the only one of a stage that needs approvals.
    pub fn join_stage(&self) {
        self.configure(&format!(
            "[[stage]]\nname = 'prod'\napprove = true\n[clusters.one]\nstage = 'prod'\nzookeeper = {:?}",
            self.connect
        ));
    }

    /// Commits one changed value, and returns the commit.
    pub fn push(&self) -> String {
        shape::commit(&self.repository, &[self.next_change()]);
        self.repository.point_at("main");
        self.repository.git(&["rev-parse", "main"])
    }

    /// Edits many znodes by hand, and returns them with their earlier data.
    pub fn edit_by_hand(&self) -> Vec<(String, Vec<u8>)> {
        let edit = |path: String| {
            let data = self.session.get(&path);
            self.session.set(&path, br#"{"by":"hand"}"#);
            (path, data)
        };
        let leaves = self.scenario.shape.leaves(self.groups());
        leaves.take(EDITED_MAX).map(edit).collect()
    }

    /// Undoes [`Cluster::edit_by_hand`].
    pub fn undo(&self, edited: &[(String, Vec<u8>)]) {
        for (path, data) in edited {
            self.session.set(path, data);
        }
    }

    /// Returns the number of the last entry of the history.
    pub fn last_entry(&self) -> u64 {
        let output = self.command("history --json").output().unwrap();
        let history: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let entries = history["deployments"].as_array().unwrap();
        let numbers = entries.iter().filter_map(|entry| entry["number"].as_u64());
        numbers.max().unwrap()
    }

    /// Replaces `ROOT` by the managed subtree, `LEAF` by one of its znodes, and `HOME` by a directory for files.
    pub fn spell(&self, words: &str) -> String {
        let shape = self.scenario.shape;
        words
            .replace("ROOT", shape.root())
            .replace("LEAF", &shape.leaves(1).next().unwrap())
            .replace("HOME", self.treekeeper.home().to_str().unwrap())
    }

    /// Returns a command of the program that runs in the clone.
    pub fn command(&self, words: &str) -> Command {
        let words = self.spell(words);
        let mut command = self.treekeeper.command(&Vec::from_iter(words.split(' ')));
        command.current_dir(self.repository.path());
        command
    }

    fn groups(&self) -> usize {
        self.scenario.shape.groups(self.scenario.znodes)
    }

    fn next_change(&self) -> shape::File {
        self.value.set(self.value.get() + 1);
        self.scenario.shape.changed(0, self.value.get())
    }
}

/// Returns the seconds of a command. A failure counts as endless, so that one task cannot end a long run.
pub fn seconds_of(command: &mut Command) -> f64 {
    let (seconds, output) = timed(|| command.stdout(std::process::Stdio::null()).output().unwrap());
    // `acl audit` exits with 2 for its findings.
    if matches!(output.status.code(), Some(0 | 2)) {
        return seconds;
    }
    let arguments = Vec::from_iter(command.get_args());
    eprintln!(
        "{arguments:?} has failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    f64::INFINITY
}
