//! A fleet in stages with a daemon, for the tests of promotion.

use std::fs;

use treekeeper_testkit::waiting::wait;

use crate::support::fleet::Fleet;
use crate::support::foreground::Foreground;

pub(crate) const ONE_BY_ONE: &str = "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\nmax_parallel = 1\n";

/// A fleet with a daemon, whose check reads the live tree.
pub(crate) struct Scene {
    pub(crate) fleet: Fleet,
    pub(crate) daemon: Foreground,
    pub(crate) address: String,
}

impl Scene {
    /// Deploys a first commit. The check fails while the file `down` exists, or `/app` holds `bad-STAGE` or `bad-only-CLUSTER`.
    pub(crate) fn new(clusters: &[&str], health: &str, stages: &str) -> Scene {
        let fleet = Fleet::new(clusters);
        let (home, program) = (
            fleet.treekeeper.home().display(),
            env!("CARGO_BIN_EXE_treekeeper"),
        );
        let check = format!(
            "! test -e {home}/down && ! {program} --config /dev/null -z $TREEKEEPER_ZOOKEEPER get /app | grep -q -e bad-${{TREEKEEPER_CLUSTER%-*}} -e bad-only-$TREEKEEPER_CLUSTER"
        );
        fleet.configure(&format!(
            "[[notify]]\ncommand = ['sh', '-c', '(tr -d \"\\n\"; echo) >> {home}/events']\n\
             [health]\nrun = ['sh', '-c', {check:?}]\nevery = '200ms'\ntimeout = '30s'\n{health}\n{stages}"
        ));
        let (daemon, address) = fleet.serve(&["--poll", "1s"]);
        let scene = Scene {
            fleet,
            daemon,
            address,
        };
        let first = scene.push("first");
        clusters
            .iter()
            .for_each(|it| scene.fleet.wait_for(it, &first, "passed"));
        scene
    }

    /// Replaces a text in the configuration, and restarts the daemon.
    pub(crate) fn reconfigure(&mut self, old: &str, new: &str) {
        let file = self
            .fleet
            .treekeeper
            .home()
            .join(".config/treekeeper/treekeeper.toml");
        self.fleet.treekeeper.configure(
            &fs::read_to_string(file)
                .expect("a configuration")
                .replace(old, new),
        );
        (self.daemon, self.address) = self.fleet.serve(&["--poll", "1s"]);
    }

    pub(crate) fn push(&self, value: &str) -> String {
        self.fleet
            .repository
            .commit(&[("app.zk", &format!("/app\n  v = '{value}'\n"))])
    }

    pub(crate) fn value(&self, cluster: &str) -> String {
        self.fleet.json(cluster, "/app")["v"]
            .as_str()
            .unwrap_or_default()
            .to_owned()
    }

    /// Waits until a command prints a text, with the daemon and without it.
    pub(crate) fn wait_until_shown(&self, command: &str, text: &str) {
        for command in [
            format!("{command} --server http://{}", self.address),
            command.to_owned(),
        ] {
            wait(&format!("{command} to show {text}"), || {
                self.fleet.run(&command).stdout.contains(text)
            });
        }
    }

    /// Counts the notifications of an event that contain a text.
    pub(crate) fn events(&self, event: &str, text: &str) -> usize {
        let events = fs::read_to_string(self.fleet.treekeeper.home().join("events")).unwrap_or_default();
        events
            .lines()
            .filter(|line| line.contains(event) && line.contains(text))
            .count()
    }

    pub(crate) fn wait_for_event(&self, event: &str, text: &str) {
        wait(&format!("{event} with {text}"), || self.events(event, text) > 0);
    }
}
