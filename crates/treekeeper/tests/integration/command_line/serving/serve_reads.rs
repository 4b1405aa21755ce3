//! `serve`: what its API answers is what the commands print, with the same secrets masked, and never too much of it.

use insta::assert_snapshot;
use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use crate::command_line::program::json::check;
use crate::support::fixture::{Fixture, RARELY};
use crate::support::foreground::Foreground;
use crate::support::requests::{get, state};

const TREE: &str = "/app\n  n = 1\n  password = 'canary-one'\n";

/// Starts a daemon that has deployed a tree with a secret.
fn serving(fixture: &Fixture) -> (Foreground, String) {
    fixture.repository.commit(&[("app.zk", TREE)]);
    let (daemon, address) = fixture.serve(&["--poll", RARELY, "--rescan", RARELY, "--sync", "manual"]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    (daemon, address)
}

/// Reads a path that must be there, in the form of a schema.
fn read(address: &str, schema: &str, path: &str) -> Value {
    let (status, body) = get(address, &format!("/api/v1/{path}"));
    assert_eq!(status, 200, "{path}: {body}");
    assert!(!body.contains("canary"), "{path}: {body}");
    check(schema, &body, path);
    serde_json::from_str(&body).expect("JSON")
}

/// Removes the hashes that a secret is compared by within one output.
fn forget_hashes(value: &mut Value) {
    match value {
        Value::Object(entries) => {
            entries.retain(|name, _| !name.ends_with("_hash"));
            entries.values_mut().for_each(forget_hashes);
        }
        Value::Array(items) => items.iter_mut().for_each(forget_hashes),
        _ => {}
    }
}

#[test]
fn api_responses_match_cli_json_output() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = serving(&fixture);
    fixture
        .session()
        .set("/app", br#"{"n":99,"password":"canary-one"}"#);
    for (schema, path, command) in [
        ("plan", "drift", &["diff"][..]),
        ("hosts", "hosts", &["hosts"][..]),
        ("history", "history", &["history"][..]),
        ("history-show", "history/1", &["history", "show", "1"][..]),
    ] {
        let printed = fixture.treekeeper.stdout(&[command, &["--json"]].concat());
        let mut printed: Value = serde_json::from_str(&printed).expect("JSON");
        let mut answered = read(&address, schema, path);
        // The daemon has the repository at hand, and says whose the commits are.
        if let Some(commits) = answered
            .as_object_mut()
            .and_then(|answered| answered.remove("commits"))
        {
            let [author, subject] = ["author", "subject"].map(|key| commits.to_string().contains(key));
            assert!(author && subject, "{path}: {commits}");
        }
        printed.as_object_mut().map(|printed| printed.remove("commits"));
        let zxid = answered
            .as_object_mut()
            .and_then(|answered| answered.remove("zxid"));
        assert_eq!(zxid.is_some(), path == "drift", "{path}: {zxid:?}");
        // Each output has a key of its own.
        [&mut printed, &mut answered].into_iter().for_each(forget_hashes);
        assert_eq!(answered, printed, "{path}");
    }
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 3\n")]);
    let daemon = fixture.serve(&["--poll", RARELY, "--sync", "manual"]);
    wait("the look", || state(&daemon.1).to_string().contains(&commit));
    let mut plan = read(&daemon.1, "plan", "plan");
    let printed = fixture
        .treekeeper
        .stdout(&["plan", "--json", "--on-drift", "keep"]);
    let mut printed: Value = serde_json::from_str(&printed).expect("JSON");
    assert!(
        plan.as_object_mut()
            .is_some_and(|plan| plan.remove("zxid").is_some())
    );
    [&mut plan, &mut printed].into_iter().for_each(forget_hashes);
    assert_eq!(plan, printed);
    assert_eq!(plan["commit"], commit);
}

#[test]
fn znode_endpoint_masks_secrets() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = serving(&fixture);
    let mut znode = read(&address, "serve-znode", "znode?path=/app");
    for changing in ["ctime", "mtime", "czxid", "mzxid"] {
        znode[changing] = 0.into();
    }
    assert_snapshot!(znode, @r#"{"acl":["world:anyone:cdrwa"],"bytes":31,"children":0,"codes":[],"ctime":0,"czxid":0,"mtime":0,"mzxid":0,"outcome":"ok","path":"/app","properties":{"n":1,"password":"•••"},"schema":3,"session":null,"version":0}"#);
    fixture
        .session()
        .create("/app/raw", b"\xff\x00\x1b[2J\xe2\x80\xae");
    assert_snapshot!(read(&address, "serve-znode", "znode?path=/app/raw")["properties"], @r#"{"string_value":{"hex":"ff001b5b324ae280ae"}}"#);
    fixture.session().create("/app/long", &[b'x'; 100_000]);
    let long = read(&address, "serve-znode", "znode?path=%2Fapp%2Flong");
    assert_eq!(long["properties"], Value::Null);
    assert_eq!(long["excerpt"].as_str().map(str::len), Some(64 * 1024));
}

#[test]
fn tree_endpoint_paginates_children() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = serving(&fixture);
    for number in 0..450 {
        fixture.session().create(&format!("/app/{number:03}"), b"");
    }
    let mut names = Vec::new();
    let mut pages = 0;
    let mut next = Value::from("");
    while let Some(after) = next.as_str() {
        let page = read(&address, "serve-tree", &format!("tree?path=/app&after={after}"));
        assert_eq!(page["total"], 450);
        let children = page["children"].as_array().expect("a list");
        names.extend(children.iter().map(|child| child["name"].to_string()));
        next = page["next"].clone();
        pages += 1;
    }
    assert_eq!((names.len(), pages), (450, 3));
    assert!(names.is_sorted());
}

#[test]
fn invalid_api_queries_return_an_error_reason() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = serving(&fixture);
    let refused = |path: &str| {
        let (status, body) = get(&address, &format!("/api/v1/{path}"));
        check("error", &body, path);
        let body: Value = serde_json::from_str(&body).expect("JSON");
        format!("{path}: {status} {}", body["reasons"][0])
    };
    let found = [
        "znode",
        "znode?path=app",
        "znode?path=/nowhere",
        "znode?path=/a%00b",
        "tree?path=/nowhere",
        "history/99",
        "history/first",
        "plan?back_to=",
        "plan?back_to=none",
        "nothing",
    ];
    assert_snapshot!(found.map(refused).join("\n"), @r#"
    znode: 400 "`path` must be a znode path"
    znode?path=app: 400 "\"app\" is not a valid znode path: it does not start with /"
    znode?path=/nowhere: 404 "znode /nowhere does not exist"
    znode?path=/a%00b: 400 "\"/a\\u{0}b\" is not a valid znode path: character U+0000 is not allowed in a znode name"
    tree?path=/nowhere: 404 "znode /nowhere does not exist"
    history/99: 404 "deployment 99 is not in the history or cannot be read"
    history/first: 400 "expected a deployment number"
    plan?back_to=: 404 "\"\" is not a valid branch name, tag name or commit id"
    plan?back_to=none: 404 "none is not a branch, tag or commit of the repository"
    nothing: 404 "not found"
    "#);
    check("status", &get(&address, "/api/v1/status").1, "status");
}

#[test]
fn tree_page_shows_file_lines_and_a_drift_diff() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = serving(&fixture);
    let mount = "[[mount]]\nat = '/files'\nfrom = 'files'\nlayout = 'files'\n";
    fixture.repository.commit(&[
        ("app.zk", TREE),
        ("treekeeper.toml", mount),
        ("files/a.properties", "port=1\npassword=canary\n"),
    ]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture
        .session()
        .set("/files/a.properties", b"port=<2>\npassword=canary\n");
    let [data, sides] =
        ["data", "files"].map(|tab| get(&address, &format!("/tree?path=/files/a.properties&tab={tab}")).1);
    assert!(
        data.contains(r#"<li id="line-2" value="2"><span class="key">password=</span>"#),
        "{data}"
    );
    assert!(
        sides.contains("<del>port=1</del>") && sides.contains("<ins>port=&#60;2&#62;</ins>"),
        "{sides}"
    );
    assert!(!data.contains("canary") && !sides.contains("canary"));
}

#[test]
fn hosts_page_filters_by_name_and_role() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = serving(&fixture);
    for (name, role) in [("web-1", "web"), ("web-2", "canary"), ("db-1", "db")] {
        let data = format!(r#"{{"version":1,"role":"{role}"}}"#);
        fixture
            .session()
            .create(&format!("/hosts/{name}"), data.as_bytes());
    }
    let found = |query: &str| {
        let (_, page) = get(&address, &format!("/hosts?{query}"));
        ["db-1", "web-1", "web-2"].map(|name| page.contains(&format!("<b>{name}</b>")))
    };
    wait("the hosts", || found("") == [true; 3]);
    assert_eq!(found("name=WEB"), [false, true, true]);
    assert_eq!(found("name=web&role=canary"), [false, false, true]);
}

#[test]
fn hosts_page_progress_counts_missing_hosts_unless_they_are_drained() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = serving(&fixture);
    let session = fixture.session();
    session.create("/hosts/web-1", session.text("/hosts").as_bytes());
    session.create("/treekeeper/roster", b"");
    for name in ["web-1", "web-2", "web-3"] {
        session.create(&format!("/treekeeper/roster/{name}"), b"{}");
    }
    fixture.treekeeper.run(&["hosts", "drain", "web-3"]).expect(0);

    let page = || get(&address, "/hosts").1;
    wait("the hosts", || {
        page().contains("1 of 2 hosts converged, 1 missing.")
    });
    let page = page();
    assert!(page.contains(r#"<progress value="1" max="2""#), "{page}");
}
