//! The law of next steps beside a daemon and three agents, on an Apache ZooKeeper whose data can be restored.
//!
//! After each event, an operator on another machine follows the steps until the cluster is `ok`.

use std::collections::BTreeMap;
use std::fs;

use serde_json::Value;
use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::{Cluster, Fixture};
use crate::support::foreground::Foreground;
use crate::support::requests::state;
use crate::support::treekeeper::Treekeeper;

const CLUSTER: &str = "prod-1";
const HOSTS: [&str; 3] = ["web-1", "web-2", "web-3"];
const DEPLOY: &str = "while [ -e ~/hang ]; do sleep 0.1; done; \
                      if [ -e ~/full ]; then echo No space left; exit 1; fi; echo $TREEKEEPER_VERSION >> ~/deploys";
const SLOW_GIT: &str = "case \" $* \" in *' fetch '* | *' ls-remote '*) \
                        while [ -e ~/slow ]; do touch ~/waiting; sleep 0.1; done ;; esac";
const HEALTH: &str = "[health]\nrun = ['true']\nevery = '200ms'\nperiod = '0s'\ntimeout = '30s'\n";
const STAGE: &str = "[[stage]]\nname = 'prod'\n";

struct Scene {
    fixture: Fixture,
    /// The agent of each host, and its machine.
    hosts: BTreeMap<&'static str, (Foreground, Treekeeper)>,
    server: ZooKeeper,
    commits: usize,
    /// The last commit with which the cluster was `ok`.
    passed: String,
    /// The directory of the operator's mirror.
    mirror: &'static str,
}

impl Scene {
    fn new(settings: &str) -> Scene {
        let server = ZooKeeper::start();
        let mut fixture = Fixture::builder()
            .clusters_on([(CLUSTER, server.chroot())])
            .build();
        fixture.configure_clusters(&format!("limits.session_timeout = '10s'\n{settings}"));
        let path = fixture.repository.path_with_git(SLOW_GIT);
        fixture.treekeeper = fixture.treekeeper.with_environment("PATH", &path);

        let mut scene = Scene {
            fixture,
            hosts: BTreeMap::new(),
            server,
            commits: 0,
            passed: String::new(),
            mirror: "laptop",
        };
        scene.push();
        scene.start_daemon();
        for host in HOSTS {
            scene.start_agent(host, scene.machine(host));
        }
        wait("the hosts", || {
            scene.status()["convergence"]["converged"] == HOSTS.len()
        });
        scene.push();
        scene.follow_to_ok();
        scene
    }

    fn start_daemon(&mut self) {
        self.fixture.start_daemon(&["--poll", "400ms"]);
    }

    fn machine(&self, host: &str) -> Treekeeper {
        let keys = format!("session_timeout = '6s'\ndeploy = ['sh', '-c', '{DEPLOY}']");
        crate::support::commands::machine::configured(&self.fixture, host, &keys)
    }

    fn start_agent(&mut self, host: &'static str, machine: Treekeeper) {
        self.hosts.insert(
            host,
            (Foreground::start_with_messages(&machine, &["agent"]), machine),
        );
    }

    fn stop_agent(&mut self, host: &str) -> Treekeeper {
        let (mut agent, machine) = self.hosts.remove(host).unwrap();
        agent.messages_until_ended("-TERM");
        machine
    }

    /// Pushes a change of one of two services, in turns.
    fn push(&mut self) -> String {
        self.commits += 1;
        let tree = format!(
            "/app\n  n = {}\n/other\n  n = {}\n",
            self.commits / 2,
            self.commits.div_ceil(2)
        );
        self.fixture.commit_tree(&tree)
    }

    fn status(&self) -> Value {
        let output = self
            .fixture
            .run(&format!("status --fetch --json --tree-directory {}", self.mirror));
        serde_json::from_str(&output.stdout).expect(&output.stderr)
    }

    fn wait_for_word(&self, word: &str) {
        wait(word, || self.status()["state"] == word);
    }

    /// Runs the first step of a status that acts, unless that only waits.
    fn follow(&mut self, status: &Value) {
        let steps = status["next_steps"].as_array().unwrap();
        assert!(!steps.is_empty(), "{status}");
        assert_ne!(steps[0]["kind"], "override", "{status}");
        let Some(step) = steps.iter().find(|step| step["kind"] != "inspect") else {
            return;
        };
        println!("{step}");

        match step["action"].as_str().unwrap() {
            // The daemon deploys the newest commit by itself.
            "sync" if step["kind"] == "act" => return,
            _ if step["kind"] == "wait" || step["kind"] == "override" => return,
            "rollback" => assert_eq!(step["commit"], self.passed, "{status}"),
            "status" | "unpin" => drop(self.push()),
            _ => {}
        }
        let arguments = step["arguments"].as_array().unwrap().iter();
        let arguments: Vec<&str> = arguments.map(|word| word.as_str().unwrap()).collect();
        // The daemon may hold the lock, or have been faster.
        let output = self.fixture.treekeeper.run(&arguments);
        assert!([0, 6].contains(&output.status), "{status}\n{}", output.stderr);
    }

    fn follow_to_ok(&mut self) {
        wait("the steps to lead to ok", || {
            let status = self.status();
            if status["state"] != "ok" {
                self.follow(&status);
                return false;
            }
            self.passed = status["commit"].as_str().unwrap().to_owned();
            true
        });
    }

    /// Follows the steps while a disk stays full, and then repairs it.
    fn follow_until_repaired(&mut self, host: &str) {
        for _ in 0..2 {
            wait("the stop", || self.fixture.version().is_null());
            self.follow(&self.status());
        }
        wait("the stop", || self.fixture.version().is_null());

        let status = self.status();
        assert_eq!(status["commit"], self.passed, "{status}");
        assert_eq!(status["convergence"]["failure"]["blame"], "host", "{status}");
        let sentence = status["sentence"].as_str().unwrap();
        assert!(
            sentence.contains(host) && sentence.contains("No space left"),
            "{sentence}"
        );
        fs::remove_file(self.hosts[host].1.home().join("full")).unwrap();
    }

    fn join_broken(&mut self) {
        self.stop_agent("web-3");
        let machine = self.machine("web-3");
        machine.file("full", "");
        self.start_agent("web-3", machine);
        self.follow_until_repaired("web-3");
    }

    fn fail_until_repaired(&mut self) {
        self.hosts["web-2"].1.file("full", "");
        self.push();
        self.follow_until_repaired("web-2");
    }

    fn die_in_mid_deploy(&mut self) {
        let (agent, machine) = self.hosts.remove("web-3").unwrap();
        let hang = machine.file("hang", "");
        self.push();
        wait("the deploy", || {
            self.fixture.json(CLUSTER, "/hosts/web-3")["state"] == "deploying"
        });
        agent.signal("-KILL");
        fs::remove_file(hang).unwrap();
    }

    fn drain(&mut self) {
        self.stop_agent("web-2");
        self.fixture.run("hosts drain web-2").expect(0);
        self.push();
    }

    fn force_push(&mut self) {
        self.fixture.repository.point_at(&format!("{}~1", self.passed));
        self.push();
        self.mirror = "new-laptop";
        self.wait_for_word("blocked");

        let steps = self.status()["next_steps"].to_string();
        assert!(
            steps.contains("--allow-rewind") && !steps.contains("doctor"),
            "{steps}"
        );
        self.fixture
            .run("sync --allow-rewind --lock-wait 30s --tree-directory new-laptop")
            .expect(0);
    }

    fn pause_during_fetch(&mut self) {
        let slow = self.fixture.treekeeper.file("slow", "");
        wait("the fetch", || {
            self.fixture.treekeeper.home().join("waiting").exists()
        });
        self.fixture.run("pause").expect(0);
        let later = self.push();
        fs::remove_file(slow).unwrap();

        wait("the poll", || state(self.fixture.address())["behind"] == 1);
        assert_eq!(self.fixture.version(), false);
        assert_ne!(self.fixture.state()["commit"], later);
    }

    /// Restores a copy that lacks a sync and a stop. One agent runs on, one restarts, and one returns only after the resume.
    fn restore(&mut self) {
        let copy = self.server.back_up();
        self.push();
        self.follow_to_ok();
        self.fixture.run("stop").expect(0);
        wait("the daemon", || state(self.fixture.address())["stopped"] == true);
        let deploys = self.deploys();

        self.fixture.stop_daemon();
        let [early, late] = ["web-2", "web-3"].map(|host| self.stop_agent(host));
        self.server.kill();
        self.server.restore(&copy);
        self.server.start_again();
        wait("the server", || self.server.role().is_some());
        let cluster = Cluster::on(self.fixture.connect());
        self.fixture.clusters.insert(CLUSTER.to_owned(), cluster);

        self.start_agent("web-2", early);
        self.wait_for_holding(2);
        self.start_daemon();
        wait("the response", || {
            self.fixture.session().exists("/treekeeper/rewind")
        });
        self.fixture.run("resume").expect(0);
        self.start_agent("web-3", late);
        self.wait_for_holding(3);
        assert_eq!(self.deploys(), deploys);

        self.follow_to_ok();
        assert_eq!(self.deploys(), deploys);
    }

    fn wait_for_holding(&self, count: usize) {
        let is_holding =
            |host: &&&str| self.fixture.json(CLUSTER, &format!("/hosts/{host}"))["state"] == "holding";
        wait("the hosts to hold", || {
            HOSTS.iter().filter(is_holding).count() == count
        });
    }

    fn deploys(&self) -> Vec<String> {
        let machines = self.hosts.values();
        machines
            .map(|(_, machine)| fs::read_to_string(machine.home().join("deploys")).unwrap())
            .collect()
    }
}

fn check(settings: &[&str]) {
    let mut scene = Scene::new(&settings.concat());
    for event in [
        Scene::join_broken,
        Scene::fail_until_repaired,
        Scene::pause_during_fetch,
        Scene::restore,
        Scene::force_push,
        Scene::die_in_mid_deploy,
        Scene::drain,
    ] {
        event(&mut scene);
        scene.follow_to_ok();
    }
}

const SEEN: &str = "[hosts]\ngate = 'seen'\n";
const LISTED: &str = "[hosts]\ngate = 'listed'\nlist = ['web-1', 'web-2', 'web-3']\n";

#[test]
fn suggested_steps_are_safe_for_live_hosts() {
    check(&[]);
}

#[test]
fn suggested_steps_are_safe_for_live_hosts_with_health_checks_in_a_stage() {
    check(&[HEALTH, STAGE]);
}

#[test]
fn suggested_steps_are_safe_for_seen_hosts_in_a_stage() {
    check(&[SEEN, STAGE]);
}

#[test]
fn suggested_steps_are_safe_for_seen_hosts_with_health_checks() {
    check(&[SEEN, HEALTH]);
}

#[test]
fn suggested_steps_are_safe_for_listed_hosts() {
    check(&[LISTED]);
}

#[test]
fn suggested_steps_are_safe_for_listed_hosts_with_health_checks() {
    check(&[LISTED, HEALTH]);
}
