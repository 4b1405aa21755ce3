//! Today's program opens what each release stored: znodes in every state, a saved plan, a snapshot, a configuration,
//! tokens and an agent's run directory. `scripts/release/stored.py` describes how they were written.

use std::fs;

use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use treekeeper_testkit::http::request;
use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::foreground::Foreground;
use crate::support::other_client::{self, OtherClient};
use crate::support::releases::Release;
use crate::support::repository::Repository;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

/// The two commits of every recorded repository.
pub(super) const FIRST: &str = "a06530fa5cdf5ef599cb7903a57afae791e51355";
pub(super) const SECOND: &str = "08e061e22edc327014dee32d93f983d535c41d7f";

#[derive(Deserialize)]
struct Znode {
    path: String,
    czxid: i64,
    version: i32,
    data: String,
    /// The scheme, id and permissions of each entry; absent for the open ACL.
    acl: Option<Vec<(String, String, i32)>>,
}

/// A cluster that holds recorded znodes, and the repository that they came from.
pub(super) struct Cluster {
    pub(super) connect: String,
    pub(super) session: OtherClient,
    pub(super) treekeeper: Treekeeper,
    znodes: Vec<Znode>,
    pub(super) repository: Repository,
}

impl Cluster {
    pub(super) fn restore(release: &Release, file: &str) -> Cluster {
        Cluster::restore_with(release, file, "repository.txt")
    }

    /// Restores the znodes of a scene that has its own commits.
    pub(super) fn restore_with(release: &Release, file: &str, commits: &str) -> Cluster {
        println!("{file} of {}", release.version);
        let repository = Repository::new();
        repository.git_with(&["fast-import", "--quiet"], release.read(commits).as_bytes());
        let connect = Server::shared().chroot();
        let session = OtherClient::connect(&connect);
        let znodes: Vec<Znode> = serde_json::from_str(&release.read(&format!("znodes/{file}"))).unwrap();
        for Znode {
            path, version, data, ..
        } in &znodes
        {
            session.create(path, data.as_bytes());
            for _ in 0..*version {
                session.set(path, data.as_bytes());
            }
        }
        // Children first, while their parents are still open.
        for znode in znodes.iter().rev() {
            let Some(entries) = &znode.acl else { continue };
            let entry = |(scheme, id, bits): &(String, String, i32)| Acl::new(Permissions(*bits), scheme, id);
            let acl: Vec<Acl> = entries.iter().map(entry).collect();
            other_client::wait(session.client().set_acl(&znode.path, &acl, -1)).unwrap();
        }
        Cluster {
            treekeeper: Treekeeper::new(&connect, repository.path()),
            connect,
            session,
            znodes,
            repository,
        }
    }

    /// Makes the note of a pause apply. It names a write of `/hosts` by its time, which a copy of the znodes lacks.
    pub(super) fn attach_pause_note(&self) {
        let mut state = self.session.json("/treekeeper/state");
        let written_ms = self.session.try_get("/hosts").unwrap().1.mtime;
        state["carried"]["chosen"]["at_ms"] = written_ms.into();
        state["pause"]["chosen"]["at_ms"] = written_ms.into();
        self.session
            .set("/treekeeper/state", state.to_string().as_bytes());
    }

    /// Runs a command that must end with `status`, and returns its JSON.
    pub(super) fn json(&self, status: i32, arguments: &[&str]) -> Value {
        let output = self.treekeeper.run(&[arguments, &["--json"]].concat());
        serde_json::from_str(&output.expect(status).stdout).unwrap()
    }

    /// Returns the commit and kind of each deployment, newest first.
    pub(super) fn history(&self) -> Value {
        let history = self.json(0, &["history"]);
        let deployments = history["deployments"].as_array().unwrap().iter();
        deployments.map(|it| json!([it["commit"], it["kind"]])).collect()
    }

    pub(super) fn expect_second_commit(&self) {
        assert_eq!(self.session.json("/hosts")["version"], SECOND);
        assert_eq!(self.session.json("/shop")["password"], "second-password");
        assert_eq!(self.session.children("/shop"), ["banner", "providers", "search"]);
        self.json(0, &["status", "--exit-code"]);
    }
}

/// Returns the action and path of each change of a plan.
fn changes(reply: &Value) -> Value {
    let changes = reply["plan"]["changes"].as_array().unwrap().iter();
    changes.map(|it| json!([it["action"], it["path"]])).collect()
}

fn changes_of_second_commit() -> Value {
    json!([
        ["create", "/shop/search"],
        ["change", "/db"],
        ["change", "/shop"],
        ["delete", "/shop/cache"]
    ])
}

#[test]
fn upgraded_cluster_keeps_its_history_and_syncs_the_next_commit() {
    for release in Release::all() {
        let cluster = Cluster::restore(&release, "synced.json");
        let status = cluster.json(0, &["status", "--exit-code"]);
        assert_eq!(status["commit"], FIRST);
        assert_eq!(changes(&cluster.json(0, &["sync"])), changes_of_second_commit());
        cluster.expect_second_commit();
        assert_eq!(cluster.history(), json!([[SECOND, "sync"], [FIRST, "sync"]]));
        cluster.json(0, &["rollback", "1"]);
        assert_eq!(cluster.session.json("/shop")["password"], "first-password");
    }
}

#[test]
fn upgrade_does_not_bump_the_version_of_an_unchanged_tree() {
    for release in Release::all() {
        let cluster = Cluster::restore(&release, "synced.json");
        let (repository, sync) = (&cluster.repository, ["sync"]);
        cluster.treekeeper.configure("bump = 'tree'");
        repository.point_at(FIRST);
        for subject in ["The same tree", "Still the same tree"] {
            repository.commit_index(subject);
            cluster.json(0, &sync);
            assert_eq!(cluster.session.json("/hosts")["version"], FIRST);
        }
        repository.git(&["read-tree", SECOND]);
        let changed = repository.commit_index("Another tree");
        cluster.json(0, &sync);
        repository.commit_index("That tree again");
        cluster.json(0, &sync);
        assert_eq!(cluster.session.json("/hosts")["version"], changed);
    }
}

#[test]
fn half_applied_sync_is_completed_after_an_upgrade() {
    for release in Release::all() {
        let cluster = Cluster::restore(&release, "half-applied.json");
        let status = cluster.json(0, &["status"]);
        assert_eq!(status["sync"]["reason"], "applying");
        assert!(status["sentence"].to_string().contains(&SECOND[..12]), "{status}");
        let rest = json!(changes_of_second_commit().as_array().unwrap()[1..]);
        assert_eq!(changes(&cluster.json(0, &["sync"])), rest);
        cluster.expect_second_commit();
    }
}

#[test]
fn stored_stop_keeps_its_reason_and_resumes_at_the_previous_version() {
    for release in Release::all() {
        let cluster = Cluster::restore(&release, "stopped.json");
        let stop = &cluster.json(5, &["status", "--exit-code"])["holds"][0];
        assert!(stop["origin"].to_string().contains("incident"), "{stop}");
        cluster.json(5, &["sync"]);
        cluster.json(0, &["resume"]);
        assert_eq!(cluster.session.json("/hosts")["version"], FIRST);
    }
}

#[test]
fn stored_pin_blocks_syncs_until_unpinned() {
    for release in Release::all() {
        let cluster = Cluster::restore(&release, "pinned.json");
        let pin = &cluster.json(0, &["status"])["holds"][0];
        assert_eq!(pin["kind"], "pin");
        assert!(pin["text"].to_string().contains(&FIRST[..12]), "{pin}");
        assert_eq!(
            cluster.history(),
            json!([[FIRST, "rollback"], [SECOND, "sync"], [FIRST, "sync"]])
        );
        cluster.json(3, &["sync"]);
        cluster.json(0, &["unpin"]);
        cluster.json(0, &["sync"]);
        cluster.expect_second_commit();
    }
}

#[test]
fn stored_pause_is_reported_and_holds_a_sync_if_it_has_a_note() {
    for release in Release::all() {
        let cluster = Cluster::restore(&release, "paused.json");
        assert_eq!(cluster.json(0, &["status"])["holds"][0]["kind"], "hosts");
        // Before 0.7.0, a pause was only a version of False.
        if Release::with_holding_agents().any(|later| later.version == release.version) {
            cluster.attach_pause_note();
            cluster.json(10, &["sync"]);
            cluster.json(0, &["resume"]);
        }
        cluster.json(0, &["sync"]);
        cluster.expect_second_commit();
    }
}

#[test]
fn plan_against_a_stored_snapshot_matches_the_live_plan() {
    for release in Release::all() {
        let cluster = Cluster::restore(&release, "synced.json");
        let snapshot = release.path("snapshot.json");
        let plan = cluster.json(0, &["plan", "--against", &snapshot]);
        assert_eq!(changes(&plan), changes_of_second_commit());
        let properties = plan["plan"]["changes"][2]["properties"].as_array().unwrap();
        let keys: Vec<&Value> = properties.iter().map(|it| &it["key"]).collect();
        assert_eq!(keys, ["password", "threads"]);
        assert_eq!(
            (&properties[1]["old"], &properties[1]["new"]),
            (&json!(2), &json!(4))
        );
        assert!(!plan.to_string().contains("-word"), "{plan}");
        cluster.json(
            0,
            &["plan", "--against", &snapshot, "--revision", FIRST, "--exit-code"],
        );
    }
}

#[test]
fn plan_saved_by_an_earlier_release_can_be_applied() {
    for release in Release::all() {
        let cluster = Cluster::restore(&release, "synced.json");
        // As it was written, it passes every check of the file and is refused for its servers.
        let refusal = cluster.json(1, &["apply", &release.path("plan.json")]);
        assert!(
            refusal["reasons"][0]
                .as_str()
                .unwrap()
                .starts_with("the plan was created for 127.0.0.1:")
        );

        let plan = moved_to(&cluster, &release.read("plan.json"));
        let misleading = sealed(&plan.replace("\"threads\":4", "\"threads\":2"));
        cluster.treekeeper.file("misleading.json", misleading);
        cluster.json(7, &["apply", "misleading.json"]);
        cluster.treekeeper.file("plan.json", sealed(&plan));
        assert_eq!(
            changes(&cluster.json(0, &["apply", "plan.json"])),
            changes_of_second_commit()
        );
        cluster.expect_second_commit();
    }
}

/// Returns a plan with the address and the zxids of `cluster`, which a restored cluster cannot share with the original.
fn moved_to(cluster: &Cluster, plan: &str) -> String {
    let moved = |line: &str| {
        let whole = line.trim_end_matches([',', ']']);
        let path = match serde_json::from_str::<Value>(whole) {
            Ok(operation) if operation["action"] == "create" => "/shop".to_owned(),
            Ok(operation) => operation["path"].as_str().unwrap().to_owned(),
            Err(_) if line.starts_with("\"state\":") => "/treekeeper/state".to_owned(),
            Err(_) if line.starts_with("\"zookeeper\":") => {
                return format!("\"zookeeper\":\"{}\",", cluster.connect);
            }
            Err(_) => return line.to_owned(),
        };
        let recorded = cluster.znodes.iter().find(|znode| znode.path == path).unwrap();
        let (_, stat) = cluster.session.try_get(&path).unwrap();
        line.replace(&recorded.czxid.to_string(), &stat.czxid.to_string())
    };
    // The line breaks are the only white space between values, and the digest leaves them out.
    plan.lines().map(moved).collect()
}

/// Replaces the digest of a plan that has no white space between its values.
fn sealed(plan: &str) -> String {
    let (content, _) = plan.rsplit_once(",\"digest\":").unwrap();
    format!("{content},\"digest\":\"sha256:{:x}\"}}", Sha256::digest(content))
}

#[test]
fn default_configuration_of_earlier_releases_is_accepted() {
    for release in Release::all() {
        let cluster = Cluster::restore(&release, "synced.json");
        cluster.json(0, &["sync", "--config", &release.path("configuration.toml")]);
        cluster.expect_second_commit();
    }
}

#[test]
fn roster_and_pauses_from_earlier_releases_are_readable() {
    for release in Release::with_services() {
        let cluster = Cluster::restore(&release, "services.json");
        let host = &cluster.json(0, &["hosts"])["hosts"][0];
        assert_eq!((&host["name"], &host["role"]), (&json!("web-1"), &json!("web")));
        let pause = &cluster.json(0, &["status"])["pauses"][0];
        assert_eq!(
            (&pause["path"], &pause["reason"]),
            (&json!("/db"), &json!("repairs"))
        );
    }
}

#[test]
fn daemon_delivers_the_stored_outbox_and_accepts_stored_tokens() {
    for release in Release::with_services() {
        let cluster = Cluster::restore(&release, "services.json");
        let received = cluster.treekeeper.file("received", "");
        let command = format!("[\"sh\", \"-c\", \"cat >> {}\"]", received.display());
        cluster
            .treekeeper
            .configure(&format!("[[notify]]\nname = \"pager\"\ncommand = {command}\n"));
        let arguments = [
            "serve",
            "--listen",
            "127.0.0.1:0",
            "--tokens",
            &release.path("tokens"),
        ];
        let mut daemon = Foreground::start_with_messages(&cluster.treekeeper, &arguments);
        let line = daemon.line_with("treekeeper serves");
        let address = line
            .split("http://")
            .nth(1)
            .unwrap()
            .split(['/', ' '])
            .next()
            .unwrap();

        let outbox = cluster
            .znodes
            .iter()
            .find(|znode| znode.path == "/treekeeper/outbox");
        let outbox: Value = serde_json::from_str(&outbox.unwrap().data).unwrap();
        let text = outbox["messages"][0]["content"]["news"]["text"].as_str().unwrap();
        let time = outbox["messages"][0]["at"].as_str().unwrap();
        wait("the notification in the outbox", || {
            let received = fs::read_to_string(&received).unwrap();
            received.contains(text) && received.contains(time)
        });

        let status = |token: &str, call: &str| {
            let head = format!(
                "{call} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {}",
                token.trim()
            );
            request(address, &head, "").unwrap().0
        };
        let token = release.read("tokens.bearer");
        assert_eq!(status(&token, "GET /api/v1/status"), 200);
        assert_eq!(
            status(&token, "POST /api/v1/unpin"),
            403,
            "an operator is no admin"
        );
        assert_eq!(status("another", "GET /api/v1/status"), 401);
    }
}

#[test]
fn agent_reads_the_deployed_version_from_a_stored_run_directory() {
    for release in Release::with_services() {
        let cluster = Cluster::restore(&release, "services.json");
        let (home, treekeeper) = (cluster.treekeeper.home(), &cluster.treekeeper);
        fs::create_dir(home.join("run")).unwrap();
        for file in fs::read_dir(release.path("run-directory/")).unwrap().flatten() {
            fs::copy(file.path(), home.join("run").join(file.file_name())).unwrap();
        }
        let home = home.display();
        treekeeper.configure(&format!(
            "[agent]\nhost = \"web-1\"\nrun_directory = \"{home}/run\"\ndeploy = [\"touch\", \"{home}/deployed\"]\n"
        ));
        let has_deployed = || {
            treekeeper.run(&["agent", "--once"]).expect(0);
            treekeeper.home().join("deployed").exists()
        };
        assert!(!has_deployed(), "the host runs the second commit already");
        cluster.json(0, &["rollback", "1"]);
        assert!(has_deployed());
    }
}
