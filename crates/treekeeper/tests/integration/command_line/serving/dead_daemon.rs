//! Every screen says when the daemon is down, until it is started again or retired.

use insta::assert_snapshot;
use serde_json::Value;
use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::{Fixture, digest};
use crate::support::other_client::{self, OtherClient};
use crate::support::requests::request;

fn status(fixture: &Fixture) -> Value {
    serde_json::from_str(&fixture.run("status --json").expect(0).stdout).unwrap()
}

/// Returns a synced cluster whose daemon has ended.
fn with_dead_daemon() -> Fixture {
    let mut fixture = Fixture::for_daemon();
    fixture.run("sync").expect(0);
    assert_eq!(status(&fixture)["daemon"], "none");

    fixture.start_daemon(&[]);
    wait("the election", || status(&fixture)["daemon"] == "running");
    fixture.run("serve --retire").expect(3);
    fixture.stop_daemon();
    fixture
}

#[test]
fn a_dead_daemon_is_reported_until_it_is_retired() {
    let fixture = with_dead_daemon();
    let dead = status(&fixture);
    assert_eq!(dead["state"], "unknown");
    assert_eq!(dead["next_steps"][0]["text"], "start the daemon");
    fixture.run("status --exit-code").expect(8);
    fixture.run("fleet --exit-code").expect(8);
    let screens = || {
        ["status", "fleet", "doctor"].map(|screen| {
            fixture
                .both(&fixture.run(screen).expect(0))
                .contains("no daemon is running")
        })
    };
    assert_eq!(screens(), [true; 3]);

    fixture.run("serve --retire").expect(0);
    assert_eq!(screens(), [false; 3]);
    assert_eq!(status(&fixture)["state"], "ok");
    fixture.run("status --exit-code").expect(0);
    fixture.run("fleet --exit-code").expect(0);
}

#[test]
fn status_names_the_commit_that_a_restarted_daemon_would_deploy() {
    let mut fixture = with_dead_daemon();
    fixture.treekeeper = fixture
        .treekeeper
        .with_environment("TREEKEEPER_HEALTH_RUN", "['true']");
    fixture.commit_value("next");

    let status = fixture.printed(&["status", "--fetch"]);
    let rows = status
        .lines()
        .filter(|row| row.starts_with("next") || row.starts_with("daemon"));
    assert_snapshot!(Vec::from_iter(rows).join("\n"), @r#"
    daemon    no daemon is running with access to the cluster, so automatic deployments, health checks and rollbacks are suspended; start the daemon, or run `treekeeper serve --retire --config HOME/treekeeper.toml` if the daemon was removed permanently
    next      start the daemon, whose next sync deploys the newest commit, currently <next short> "Edit"
    next      or deploy the newest commit: `treekeeper sync --config HOME/treekeeper.toml`
    "#);
}

#[test]
fn daemon_state_is_unknown_when_the_election_is_unreadable() {
    let fixture = with_dead_daemon();
    // ClickHouse Keeper 24.12 would drop an entry for `world:anyone`, and leave the znode open.
    let closed = [Acl::new(Permissions::ALL, "digest", "other:aGFzaA==")];
    other_client::wait(
        fixture
            .session()
            .client()
            .set_acl("/treekeeper/leader", &closed, -1),
    )
    .unwrap();

    assert_eq!(status(&fixture)["daemon"], "unknown");
    assert!(
        fixture
            .run("status")
            .stdout
            .contains("cannot determine whether a daemon is running")
    );
}

#[test]
fn daemon_leaves_the_election_only_while_it_is_locked_out() {
    let mut fixture = Fixture::for_daemon();
    fixture.start_daemon(&["--poll", "400ms"]);
    let owner = OtherClient::with(other_client::with_digest(fixture.connect(), "owner:secret"));
    let set_acl = |path, acl: &[Acl]| other_client::wait(owner.client().set_acl(path, acl, -1)).unwrap();
    let closed = [Acl::new(Permissions::ALL, "auth", "")];
    let candidates = || owner.children("/treekeeper/leader");
    let deployed = fixture.commit_value("first");
    fixture.wait_for_commit(&deployed);
    let first_candidate = candidates();

    set_acl("/hosts", &closed);
    wait("the denial", || {
        request(fixture.address(), "GET /readyz HTTP/1.1\r\nHost: localhost", "").0 != 200
    });
    assert_eq!(candidates(), first_candidate);

    set_acl("/treekeeper", &closed);
    wait("the daemon to leave", || candidates().is_empty());

    set_acl("/hosts", &Acl::open());
    set_acl("/treekeeper", &Acl::open());
    fixture.wait_for_commit(&fixture.commit_value("second"));
    assert_eq!(candidates().len(), 1);
}

/// Returns a cluster whose leader is logged in as `reader`, and a client that may change ACLs.
fn with_leader() -> (Fixture, OtherClient) {
    let mut fixture = Fixture::for_daemon();
    fixture.treekeeper = fixture
        .treekeeper
        .with_environment("LOGIN", "reader:secret")
        .with_environment("TREEKEEPER_AUTH_DIGEST", "{ env = 'LOGIN' }");
    fixture.start_daemon(&["--poll", "400ms"]);
    fixture.wait_for_commit(&fixture.commit_value("first"));
    let owner = OtherClient::with(other_client::with_digest(fixture.connect(), "owner:secret"));
    (fixture, owner)
}

fn set_election_acl(owner: &OtherClient, acl: &[Acl]) {
    other_client::wait(owner.client().set_acl("/treekeeper/leader", acl, -1)).expect("the ACL can be set");
}

#[test]
fn leader_that_may_not_list_the_election_leaves_it() {
    let (fixture, owner) = with_leader();

    set_election_acl(&owner, &[Acl::new(Permissions::ALL, "auth", "")]);

    wait("the daemon to leave", || {
        owner.children("/treekeeper/leader").is_empty()
    });
    set_election_acl(&owner, &Acl::open());
    fixture.wait_for_commit(&fixture.commit_value("second"));
}

#[test]
fn leader_that_may_only_read_leaves_the_election() {
    let (fixture, owner) = with_leader();

    let acl = [
        Acl::new(Permissions::ALL, "auth", ""),
        Acl::new(Permissions::READ, "digest", &digest("reader")),
    ];
    set_election_acl(&owner, &acl);

    wait("the daemon to leave", || {
        owner.children("/treekeeper/leader").is_empty()
    });
    assert_ne!(status(&fixture)["daemon"], "running");
    wait("the daemon's own status", || {
        let remote = fixture.run(&format!("status --server http://{}", fixture.address()));
        remote.stdout.contains("no daemon is running")
    });
    set_election_acl(&owner, &Acl::open());
    fixture.wait_for_commit(&fixture.commit_value("second"));
}
