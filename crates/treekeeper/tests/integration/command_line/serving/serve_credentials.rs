//! A daemon with ZooKeeper credentials and without tokens shows the status, and no data of any znode.

use std::collections::BTreeSet;

use insta::assert_snapshot;
use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::requests::{request, state};

/// A value that does not look secret, so that no mask hides it.
const DATA: &str = "only-for-payroll";

const PAGES: &str = "/ /fleet /fleet/commit /fleet/approve /fleet/rollback /fleet/stop /plan /drift \
                     /tree /hosts /history /history/1 /activity /login /metrics /readyz /orders/sync \
                     /orders/rollback /orders/unpin /orders/stop";
const PARAMETERS: &str = "path=/app&revision=main&target=1";

fn tree(value: &str) -> String {
    format!("/app\n  owner = '{value}'\n")
}

/// Reads a route as a browser, with these further headers.
fn read(address: &str, route: &str, headers: &str) -> (u16, String) {
    let head = format!("GET {route} HTTP/1.1\r\nHost: localhost\r\nAccept: text/html{headers}");
    let mut answer = (0, String::new());
    wait(route, || {
        answer = request(address, &head, "");
        !matches!(answer.0, 429 | 503)
    });
    answer
}

/// Reads every page and every GET route of the API but the event stream, and returns those that need no token.
fn open_routes(address: &str) -> String {
    let api: Value = serde_json::from_str(&read(address, "/api/v1/openapi.json", "").1).unwrap();
    let api = api["paths"].as_object().unwrap().iter();
    let api = api.filter(|(path, methods)| methods.get("get").is_some() && !path.ends_with("/events"));
    let api = api.map(|(path, _)| path.replace("{number}", "1").replace("{id}", "1"));

    let mut open = BTreeSet::new();
    for route in PAGES.split(' ').map(str::to_owned).chain(api) {
        let (status, body) = read(address, &format!("{route}?{PARAMETERS}"), "");
        assert!(!body.contains(DATA), "{route}: {body}");
        if status == 401 {
            assert!(body.contains("treekeeper token new"), "{route}: {body}");
        } else {
            open.insert(route);
        }
    }
    Vec::from_iter(open).join(" ")
}

/// Runs the commands that read through a daemon, and returns those that need no token.
fn open_commands(fixture: &Fixture, address: &str) -> String {
    let commands = "status,status -v,status --json,status --fetch -v,status --fetch --json,monitor --cluster,\
                    history,history show 1,lock show,fleet,hosts,plan,diff,blame /app,audit,sync --dry-run,\
                    rollback 1 --dry-run,restore 1 --dry-run";
    let mut open = Vec::new();
    for command in commands.split(',') {
        let output = fixture.run(&format!("{command} --server http://{address}"));
        let said = output.stdout + &output.stderr;
        assert!(!said.contains(DATA), "{command}: {said}");
        if !said.contains("token new") {
            open.push(command);
        }
    }
    open.join(", ")
}

fn wait_for_code(address: &str, code: &str) {
    wait(code, || state(address)["codes"].to_string().contains(code));
}

#[test]
fn only_the_status_is_served_until_tokens_are_configured() {
    let fixture = Fixture::builder()
        .logins("on_drift = 'never-overwrite';\n")
        .build();
    let commit = fixture.commit_tree(&tree(DATA));
    let (mut daemon, address) = fixture.serve(&["--poll", "400ms"]);
    wait("the deployment", || state(&address)["commit"] == commit);

    // The refusal of a conflict quotes both sides.
    let live = format!(r#"{{"owner":"{DATA}-live"}}"#);
    fixture.keeper().set("/app", live.as_bytes());
    fixture.commit_tree(&tree(&format!("{DATA}-next")));
    wait("the conflict", || {
        state(&address)["blockers"].to_string().contains("/app")
    });

    assert_snapshot!(open_routes(&address), @"/ /api/v1/fleet /api/v1/fleet/commit /api/v1/history /api/v1/lock /api/v1/openapi.json /api/v1/output /api/v1/status /fleet /fleet/stop /history /login /metrics /orders/stop /readyz");
    assert_snapshot!(open_commands(&fixture, &address), @"status, status -v, status --json, status --fetch -v, status --fetch --json, monitor --cluster, history, lock show, fleet");
    for page in ["/", "/fleet", "/login"] {
        assert!(
            read(&address, page, "").1.contains("Then restart the daemon"),
            "{page}"
        );
    }

    let token = fixture.token("vera --role viewer");
    let tokens = fixture.treekeeper.home().join("tokens");
    fixture.configure_login(
        "keeper",
        &format!("on_drift = 'never-overwrite';\n[serve]\ntokens = {tokens:?}\n"),
    );
    daemon.signal("-HUP");
    daemon.line_with("Reloaded the configuration");
    let bearer = format!("\r\nAuthorization: Bearer {token}");
    for route in [
        "/",
        "/api/v1/status",
        "/tree?path=/app",
        "/api/v1/znode?path=/app",
    ] {
        wait(route, || read(&address, route, &bearer).1.contains(DATA));
        assert!(!read(&address, route, "").1.contains(DATA), "{route}");
    }
}

#[test]
fn errors_of_commits_and_hooks_quote_no_data() {
    let hook = "[[before_sync]]\nrun = ['sh', '-c', 'grep vetoed && exit 1; exit 0']\n";
    let fixture = Fixture::builder().logins(hook).build();
    let commit = fixture.commit_tree(&tree(DATA));
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    wait("the deployment", || state(&address)["commit"] == commit);

    fixture.commit_tree(&tree(&format!("{DATA}-vetoed")));
    wait_for_code(&address, "TK");
    // The daemon holds the lock whenever it runs the hook again.
    wait("the hook's output", || fixture.run("sync").stderr.contains(DATA));
    open_routes(&address);
    open_commands(&fixture, &address);

    let vetoed = state(&address)["codes"].clone();
    fixture.repository.commit(&[
        ("app.zk", &tree(DATA)),
        (
            "treekeeper.toml",
            "[[validate]]\npaths = ['/app']\nformat = 'json'\nschema = 'app.json'\n",
        ),
        ("app.json", r#"{"properties":{"owner":{"type":"integer"}}}"#),
    ]);
    wait("the invalid commit", || state(&address)["codes"] != vetoed);
    assert!(
        fixture.run("sync").stderr.contains(DATA),
        "the error quotes the data"
    );
    open_routes(&address);
    open_commands(&fixture, &address);
}

#[test]
fn failed_commit_is_shown_without_its_differences() {
    let health = "[health]\nrun = ['false']\nevery = '100ms'\nfailures = 1\non_failure = 'report'\n";
    let fixture = Fixture::builder().logins("").build();
    fixture.commit_tree(&tree("nobody"));
    fixture.said(&["sync"]);
    fixture.configure_login("keeper", health);
    fixture.commit_tree(&tree(DATA));
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    wait("the incident", || {
        read(&address, "/", "").1.contains("<dt>failed</dt>")
    });
    open_routes(&address);
    open_commands(&fixture, &address);
}

/// Deploys a commit on which a program fails and prints the data, and reads every route.
fn output_is_withheld(settings: &str, failure: &str) {
    let fixture = Fixture::builder().logins("").build();
    fixture.commit_tree(&tree("nobody"));
    fixture.said(&["sync"]);
    let run = format!("['sh', '-c', 'echo {DATA} >&2; exit 1']");
    fixture.configure_login("keeper", &settings.replace("RUN", &run));
    fixture.commit_tree(&tree("somebody"));
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    wait(failure, || {
        let status = state(&address).to_string();
        status.contains("only with a token") && status.contains(failure)
    });

    wait("the output", || {
        fixture.run("status --json").stdout.contains(DATA)
    });
    open_routes(&address);
    open_commands(&fixture, &address);
}

#[test]
fn output_of_a_health_check_needs_a_token() {
    for response in ["report", "stop", "rollback"] {
        let health =
            format!("[health]\nrun = RUN\nevery = '100ms'\nfailures = 1\non_failure = '{response}'\n");
        output_is_withheld(&health, "\"failed\"");
    }
}

#[test]
fn output_of_a_command_needs_a_token() {
    for is_required in [false, true] {
        let command = format!("[[after_sync]]\npaths = ['/app']\nrun = RUN\nrequired = {is_required}\n");
        output_is_withheld(&command, "\"step\"");
    }
}

#[test]
fn output_of_an_agent_needs_a_token() {
    let fixture = Fixture::builder().logins("").build();
    fixture.commit_tree(&tree("nobody"));
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    wait("the deployment", || state(&address)["state"] == "ok");

    let host = format!(r#"{{"error":"a check failed","error_tail":"{DATA}","repair_error":"{DATA}"}}"#);
    fixture.keeper().create("/hosts/web-1", host.as_bytes());
    wait("the host", || {
        state(&address).to_string().contains("a check failed")
    });
    assert!(fixture.run("status -v").stdout.contains(DATA));
    open_routes(&address);
    open_commands(&fixture, &address);
}

#[test]
fn credentials_of_one_cluster_close_all_clusters() {
    let fixture = Fixture::builder().clusters(&["open", "closed"]).build();
    let login = fixture.treekeeper.file("login", "keeper:secret");
    let (open, closed) = (
        &fixture.clusters["open"].connect,
        &fixture.clusters["closed"].connect,
    );
    fixture.treekeeper.configure(&format!(
        "git.url = {:?}\n[clusters.open]\nzookeeper = {open:?}\n\
         [clusters.closed]\nzookeeper = {closed:?}\nauth.digest.file = {login:?}\n",
        fixture.repository.url()
    ));
    let commit = fixture.commit_tree(&tree(DATA));
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    for name in ["open", "closed"] {
        let status = format!("/api/v1/clusters/{name}/status");
        wait("the deployment", || {
            read(&address, &status, "")
                .1
                .contains(&format!("\"commit\": \"{commit}"))
        });
        for route in [
            format!("/api/v1/clusters/{name}/znode"),
            format!("/clusters/{name}/tree"),
        ] {
            assert_eq!(
                read(&address, &format!("{route}?path=/app"), "").0,
                401,
                "{route}"
            );
        }
    }
    assert_eq!(read(&address, "/api/v1/fleet/plan", "").0, 401);
    assert_eq!(read(&address, "/", "").0, 200);
}
