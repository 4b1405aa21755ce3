//! One daemon, or two replicas, for several clusters.

use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::{Cluster, Fixture, RARELY, SECRET};
use crate::support::requests::{get, request};
use crate::support::server::Server;

pub fn hook(address: &str) {
    let head = format!("POST /hooks/git HTTP/1.1\r\nHost: localhost\r\nX-Gitlab-Token: {SECRET}");
    assert_eq!(request(address, &head, "{}").0, 202);
}

fn json(address: &str, path: &str) -> Value {
    serde_json::from_str(&get(address, path).1).unwrap_or_default()
}

#[test]
fn push_triggers_one_fetch_and_an_unreachable_cluster_causes_no_delay() {
    let fixture = Fixture::builder().clusters(&["a", "b", "c"]).build();
    fixture.configure_clusters("[clusters.down]\nzookeeper = '127.0.0.1:1'\n");
    let reached = |commit: &str| {
        wait("all clusters", || {
            ["a", "b", "c"].iter().all(|it| fixture.version_of(it) == commit)
        })
    };
    let first = fixture.push(1);
    let (mut daemon, address) = fixture.serve(&["--poll", RARELY]);
    reached(&first);
    let second = fixture.push(2);
    hook(&address);
    reached(&second);
    daemon.line_with("[b] Synced to");
    wait("the view", || {
        json(&address, "/api/v1/fleet")["stages"][0]["clusters"][0]["state"] == "unreachable"
    });
    wait("the status", || {
        json(&address, "/api/v1/clusters/b/status")["state"] == "ok"
    });

    let metrics = get(&address, "/metrics").1;
    for line in [
        "treekeeper_git_fetch_total{outcome=\"succeeded\"} 2",
        "treekeeper_zookeeper_connected{cluster=\"down\"} 0",
        "treekeeper_zookeeper_connected{cluster=\"b\"} 1",
        "# TYPE treekeeper_state gauge",
    ] {
        assert_eq!(
            metrics.lines().filter(|it| *it == line).count(),
            1,
            "{line} in {metrics}"
        );
    }
    let paths = [
        "/api/v1/status",
        "/api/v1/clusters/nope/status",
        "/readyz",
        "/",
        "/clusters/a/tree",
    ];
    assert_eq!(paths.map(|path| get(&address, path).0), [400, 404, 200, 200, 200]);
    fixture
        .run(&format!("status --server http://{address}"))
        .expect(64);
    fixture
        .run(&format!("status --server http://{address} --cluster a"))
        .expect(0);
    assert!(
        fixture
            .run(&format!("plan --fleet --server http://{address}"))
            .expect(1)
            .stdout
            .starts_with("a, b, c, commit")
    );
    daemon.signal("-TERM");
    assert_eq!(daemon.finish().0, 0);
}

#[test]
fn sighup_adds_and_removes_clusters() {
    let mut fixture = Fixture::builder().clusters(&["kept", "old"]).build();
    fixture.configure_clusters("");
    let first = fixture.push(1);
    let (mut daemon, address) = fixture.serve(&["--poll", RARELY]);
    wait("the first commit", || fixture.version_of("old") == first);
    let old = fixture.clusters.remove("old").expect("a cluster").session;
    let connect = Server::shared().chroot();
    fixture.clusters.insert("new".to_owned(), Cluster::on(&connect));
    fixture.configure_clusters("");
    daemon.signal("-HUP");
    daemon.line_with("Reloaded the configuration");
    wait("the old cluster to be left", || {
        old.children("/treekeeper/leader").is_empty()
    });
    let second = fixture.push(2);
    hook(&address);
    wait("both", || {
        fixture.version_of("new") == second && fixture.version_of("kept") == second
    });
    assert!(old.text("/hosts").contains(&first));
    assert_eq!(get(&address, "/api/v1/clusters/old/status").0, 404);
}

#[test]
fn replicas_promote_without_polling_and_approvals_survive_a_restart() {
    let fixture = Fixture::builder()
        .clusters(&["dev-1", "prod-1", "prod-2"])
        .build();
    fixture.configure_clusters(
        "[[stage]]\nname = 'dev'\nsoak = '1s'\n[[stage]]\nname = 'prod'\napprove = true\nmax_parallel = 1\n",
    );
    let first = fixture.push(1);
    let (mut leader, _) = fixture.serve(&["--poll", RARELY]);
    fixture.wait_for_verdict("dev-1", &first, "passed");
    let (mut standby, address) = fixture.serve(&["--poll", RARELY, "--tree-directory", "second-mirror"]);
    wait("the standby", || {
        json(&address, "/api/v1/fleet")["stages"][1]["unapproved"] == first
    });
    let second = fixture.push(2);
    hook(&address);
    wait("the next commit", || {
        json(&address, "/api/v1/fleet")["stages"][1]["unapproved"] == second
    });
    fixture.run(&format!("approve prod {first}")).expect(0);
    fixture.wait_for_verdict("prod-2", &first, "passed");
    let synced_at = |name: &str| {
        fixture.verdict(name, &first)["since"]
            .to_string()
            .trim_matches('"')
            .parse::<jiff::Timestamp>()
            .ok()
    };
    assert!(synced_at("prod-1") < synced_at("prod-2"));
    assert_eq!(fixture.version_of("prod-1"), first);

    standby.messages_until_ended("-TERM");
    leader.messages_until_ended("-TERM");
    fixture.run(&format!("approve prod {second}")).expect(0);
    let _next = fixture.serve(&["--poll", RARELY]);
    fixture.wait_for_verdict("prod-2", &second, "passed");
}

#[test]
fn pending_commit_is_deployed_when_the_freeze_ends() {
    let fixture = Fixture::builder().clusters(&["prod-1"]).build();
    let end = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(5);
    fixture.configure_clusters(&format!(
        "[[stage]]\nname = 'prod'\nfreezes = [{{ from = '2020-01-01', to = '{end}' }}]\n"
    ));
    let commit = fixture.push(1);
    let _daemon = fixture.serve(&["--poll", RARELY]);
    wait("the sync", || fixture.version_of("prod-1") == commit);
    assert!(jiff::Timestamp::now() >= end);
}

#[test]
fn a_token_works_only_in_its_stages() {
    let fixture = Fixture::builder().clusters(&["dev-1", "prod-1"]).build();
    fixture.configure_clusters("[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\napprove = true\n");
    let commit = fixture.push(1);
    let [dev, operator, admin] = [
        "dev --role admin --stage dev",
        "op --role operator --stage prod",
        "root --role admin",
    ]
    .map(|it| fixture.token(it));
    let (_daemon, address) = fixture.serve(&["--tokens", "tokens"]);
    let send = |token: &str, line: &str, body: &str| {
        request(
            &address,
            &format!("{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}"),
            body,
        )
    };
    wait("the wait", || {
        send(&admin, "GET /api/v1/fleet", "")
            .1
            .contains("Waiting for approval")
    });
    let body = format!(r#"{{"stage":"prod","commit":"{commit}","reason":"go"}}"#);
    for (token, line, body) in [
        (&dev, "POST /api/v1/approve", &body[..]),
        (&dev, "POST /api/v1/clusters/dev-1/approve", &body),
        (&dev, "POST /api/v1/promote", &body),
        (&dev, "POST /api/v1/clusters/prod-1/stop", ""),
        (&dev, "GET /api/v1/clusters/prod-1/tree?path=/", ""),
        (&dev, "GET /clusters/prod-1/", ""),
        (&dev, "GET /api/v1/fleet/plan?stage=prod", ""),
        (&operator, "POST /api/v1/promote", &body),
    ] {
        assert_eq!(send(token, line, body).0, 403, "{line}");
    }
    for line in [
        "GET /api/v1/fleet",
        "GET /api/v1/fleet/plan",
        "GET /metrics",
        "GET /",
    ] {
        let (status, text) = send(&dev, line, "");
        assert!(
            status == 200 && text.contains("dev-1") && !text.contains("prod-1"),
            "{line}: {text}"
        );
    }
    let remotely = |token: &str, command: &str| {
        fixture.treekeeper.file("token", token);
        fixture.run(&format!("{command} --server http://{address} --token-file token"))
    };
    remotely(&admin, "sync --force --cluster prod-1").expect(3);
    remotely(&operator, &format!("approve prod {commit}")).expect(0);
    fixture.wait_for_verdict("prod-1", &commit, "passed");
}
