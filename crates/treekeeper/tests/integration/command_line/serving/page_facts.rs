//! The pages of one cluster credit the right commit, and agree with each other.

use std::fs;

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use crate::support::commands::machine::machine;
use crate::support::fixture::{Fixture, RARELY};
use crate::support::foreground::Foreground;
use crate::support::forms::{User, between};
use crate::support::requests::request;

fn serve(fixture: &Fixture, poll: &str) -> (Foreground, User) {
    let token = fixture.token("ada --role admin");
    let (daemon, address) = fixture.serve(&["--poll", poll, "--tokens", "tokens"]);
    let user = User { address, token };
    wait("the first poll", || {
        user.json("/api/v1/status")["observed"]["git"].is_string()
    });
    (daemon, user)
}

/// Commits one file as this author.
fn commit_as(fixture: &Fixture, author: &str, subject: &str, file: &str, text: &str) {
    let repository = &fixture.repository;
    fs::write(repository.path().join(file), text).unwrap();
    repository.git(&["add", "--all"]);
    repository.git(&[
        "commit",
        "--quiet",
        "-m",
        subject,
        &format!("--author={author} <a@example.com>"),
    ]);
    fixture.name(author, &repository.git(&["rev-parse", "HEAD"]));
}

#[test]
fn deployment_lists_its_commits_with_their_authors_and_znodes() {
    let fixture = Fixture::synced(&[("shop.zk", "/shop\n  n = 1\n"), ("crm.zk", "/crm\n")]);
    commit_as(&fixture, "Bob", "Wait longer", "shop.zk", "/shop\n  n = 2\n");
    commit_as(&fixture, "Carol", "Add a port", "crm.zk", "/crm\n  /port\n");
    commit_as(&fixture, "Dave", "Fix a typo", "README.md", "notes");
    fixture.run("sync").expect(0);
    fixture.run("rollback 1").expect(0);

    let listed = |number| {
        let text = fixture.printed(&["history", "show", number]);
        Vec::from_iter(text.lines().skip(1).take(4)).join("\n")
    };
    assert_snapshot!(listed("2"), @r#"
    Commits:
      <Dave short> "Fix a typo" by Dave: no znode
      <Carol short> "Add a port" by Carol: /crm/port
      <Bob short> "Wait longer" by Bob: /shop
    "#);
    assert!(listed("3").starts_with("Undone commits:\n  <Dave short>"));
    assert!(
        fixture
            .printed(&["history"])
            .contains("3 commits up to \"Fix a typo\"")
    );

    let (_daemon, user) = serve(&fixture, RARELY);
    let page = user.page("/history/2");
    assert_eq!(
        between(&page, "<h1>", "</h1>"),
        "Deployment of 3 commits up to Fix a typo"
    );
    assert!(!page.contains("<dt>author</dt>"), "{page}");
    let bob = between(&page, "Wait longer", "</p>");
    assert!(
        bob.contains("Bob") && bob.contains("/shop") && !bob.contains("/crm"),
        "{bob}"
    );
    assert!(between(&user.page("/history"), "Add a port", "</p>").contains("Carol"));
    assert!(between(&user.page("/history/3"), "<h1>", "</h1>").starts_with("Rollback to "));
}

#[test]
fn each_property_has_its_own_last_change() {
    let fixture = Fixture::synced(&[("shop.zk", "/shop\n  a = 1\n  b = 1\n  c = 1\n")]);
    commit_as(
        &fixture,
        "Bob",
        "Raise c",
        "shop.zk",
        "/shop\n  a = 1\n  b = 1\n  c = 2\n",
    );
    commit_as(
        &fixture,
        "Carol",
        "Raise a",
        "shop.zk",
        "/shop\n  a = 2\n  b = 1\n  c = 2\n",
    );
    fixture.run("sync").expect(0);

    let (_daemon, user) = serve(&fixture, RARELY);
    let page = user.page("/tree?path=/shop&tab=files");
    for (start, end, subject) in [
        ("<dt>last change", "</dd>", "Raise a"),
        ("a = 2", "</tr>", "Raise a"),
        ("b = 1", "</tr>", "Edit"),
        ("c = 2", "</tr>", "Raise c"),
    ] {
        assert!(between(&page, start, end).contains(subject), "{start}: {page}");
    }
}

#[test]
fn failure_on_a_host_stays_in_the_history_without_health_checks() {
    let fixture = Fixture::synced(&[("app.zk", "/app\n  n = 1\n")]);
    let host = machine(
        &fixture,
        "web",
        "if [ -e ~/full ]; then echo No space left on device; exit 1; fi",
    );
    let agent = Foreground::start_with_messages(&host, &["agent"]);
    let (_daemon, user) = serve(&fixture, "1s");
    wait("the host", || user.page("/hosts").contains("1 of 1"));

    let full = host.file("full", "");
    let failed = fixture.commit_tree("/app\n  n = 2\n");
    wait("the host's output", || {
        user.page("/hosts").contains("No space left on device")
    });
    wait("the stop", || fixture.version().is_null());
    fs::remove_file(full).unwrap();
    fixture.commit_tree("/app\n  n = 1\n");
    fixture.run("sync --force").expect(0);

    wait("the revert", || user.page("/history").contains("/history/3"));
    let history = user.page("/history");
    assert!(
        between(&history, "/history/2", "</li>").contains(">failed<"),
        "{history}"
    );
    assert!(!history.contains(&format!("target={failed}")), "{history}");
    let page = user.page("/history/2");
    assert!(
        page.contains(">failed<") && !page.contains("Roll back to this"),
        "{page}"
    );
    let warned = fixture
        .run(&format!("rollback {failed} --dry-run --force"))
        .stderr;
    assert!(warned.contains("failed on the hosts"), "{warned}");

    let mut agent = agent;
    agent.messages_until_ended("-TERM");
    wait("the absence", || user.page("/hosts").contains("last seen"));
}

#[test]
fn deployment_shows_deleted_values_and_kept_znodes() {
    let tree = "/app\n  /old\n    port = 8443\n    password = 'hunter2'\n  /busy\n";
    let fixture = Fixture::synced(&[("app.zk", tree)]);
    fixture.session().create_ephemeral("/app/busy/client", b"");
    fixture.commit_tree("/app\n");
    fixture.run("sync").expect(0);
    let shown = fixture.printed(&["history", "show", "2"]);
    assert!(
        shown.contains("- port = 8443") && !shown.contains("hunter2"),
        "{shown}"
    );
    assert!(
        shown.contains("/app/busy was kept") && !shown.contains("- /app/busy"),
        "{shown}"
    );

    let (_daemon, user) = serve(&fixture, RARELY);
    let page = user.page("/history/2");
    assert!(
        page.contains("delete 1<") && page.contains("/app/busy was kept"),
        "{page}"
    );
    assert!(!page.contains("counts above differ"), "{page}");
}

#[test]
fn omitted_lines_have_a_link() {
    let text = String::from_iter((0..900).map(|number| format!("line {number}\n")));
    let mount = "[[mount]]\nat = '/c'\nfrom = 'c'\nlayout = 'files'\n";
    let fixture = Fixture::synced(&[("treekeeper.toml", mount), ("c/a.txt", &text)]);
    let (_daemon, user) = serve(&fixture, RARELY);

    let page = user.page("/history/1");
    assert!(!page.contains("line 800"));
    let link = page
        .split("\">Show all lines")
        .next()
        .unwrap()
        .rsplit("href=\"")
        .next()
        .unwrap();
    assert!(user.page(&link.replace("&#38;", "&")).contains("line 800"));
}

#[test]
fn drift_is_named_by_its_state() {
    let fixture = Fixture::synced(&[("app.zk", "/app\n  /gone\n")]);
    fixture.session().delete("/app/gone");
    fixture.session().create("/app/added", b"");
    let (_daemon, user) = serve(&fixture, RARELY);

    let page = user.page("/drift");
    assert!(
        page.contains(">extra</span> <a") && page.contains(">missing</span> <b>/app/gone"),
        "{page}"
    );
    let changes = page.split_once("<details").unwrap().1;
    assert!(
        !changes.contains("tag good") && !changes.contains("tag bad"),
        "{page}"
    );
    assert!(page.contains("/refresh?next=/drift\""), "{page}");
}

#[test]
fn search_finds_what_the_tree_shows() {
    let xml = String::from_iter((1..=400).map(|number| format!("\t<field name=\"f{number}\"/>\n")));
    let fixture = Fixture::synced(&[
        (
            "treekeeper.toml",
            "[[mount]]\nat = '/c'\nfrom = 'c'\nlayout = 'files'\n",
        ),
        (
            "app.zk",
            "/app\n  dir = 'C:\\\\temp'\n  threads = 8\n  password = 'hunter2'\n",
        ),
        ("c/limits.json", "{\"max\": 50}"),
        ("c/schema.xml", &format!("<fields>\n{xml}</fields>\n")),
        ("c/db.properties", "home=D:\\data\npassword=hunter2\n"),
    ]);
    let (_daemon, user) = serve(&fixture, RARELY);

    let found = |text: &str| {
        let encoded = String::from_iter(text.bytes().map(|byte| format!("%{byte:02x}")));
        let report = user.json(&format!("/api/v1/search?text={encoded}"));
        let hit = |hit: &serde_json::Value| {
            format!(
                " {} {} {}",
                hit["path"].as_str().unwrap(),
                hit["lines"][0]["number"],
                hit["property"].as_str().unwrap()
            )
        };
        format!(
            "{text} ->{}\n",
            String::from_iter(report["hits"].as_array().unwrap().iter().map(hit))
        )
    };
    let texts = [
        "C:\\temp",
        "C:\\\\temp",
        "D:\\data",
        "\"max\": 50",
        "threads=8",
        "name=\"f250\"",
        "hunter2",
    ];
    assert_snapshot!(String::from_iter(texts.map(found)), @r#"
    C:\temp -> /app null dir = 'C:\\temp'
    C:\\temp -> /app null dir = 'C:\\temp'
    D:\data -> /c/db.properties 1 home=D:\data
    "max": 50 -> /c/limits.json 2 "max": 50
    threads=8 -> /app null threads = 8
    name="f250" -> /c/schema.xml 251 <field name="f250"/>
    hunter2 ->
    "#);
    assert!(user.page("/tree?text=f250").contains("schema.xml#line-251"));
}

#[test]
fn value_stays_masked_without_the_znode_that_names_it() {
    let fixture = Fixture::synced(&[
        (
            "treekeeper.toml",
            "[[mount]]\nat = '/c'\nfrom = 'app.yaml'\nlayout = 'leaves'\n",
        ),
        (
            "app.yaml",
            "env:\n  - name: API_KEY\n    value: s3cr3tvalue\n  - name: COLOR\n    value: turquoise\n",
        ),
    ]);
    let (_daemon, user) = serve(&fixture, RARELY);
    let shows = |item: usize, value: &str| {
        let path = format!("/c/env%5B{item}%5D");
        let pages = [
            format!("/tree?path={path}"),
            format!("/tree?path={path}/value"),
            format!("/tree?path={path}/value&tab=files"),
            format!("/api/v1/search?text={value:.6}"),
        ];
        pages.map(|page| user.page(&page).contains(value))
    };
    assert_eq!(shows(1, "turquoise"), [true; 4]);

    fixture.session().delete("/c/env[0]/name");
    assert_eq!(shows(0, "s3cr3tvalue"), [false; 4]);
    fixture.session().set("/c/env[1]/name", b"API_TOKEN");
    wait("the live name to mask it", || shows(1, "turquoise") == [false; 4]);
}

#[test]
fn side_tree_has_the_neighbors_of_a_late_child() {
    let children = String::from_iter((1000..1500).map(|number| format!("  /n{number}\n")));
    let fixture = Fixture::synced(&[("app.zk", &format!("/app\n{children}"))]);
    let (_daemon, user) = serve(&fixture, RARELY);
    let page = user.page("/tree?path=/app/n1400");
    let names = [">n1387<", ">n1388<", ">n1412<", ">n1413<", ">475 more<"];
    assert_eq!(
        names.map(|name| page.contains(name)),
        [false, true, true, false, true]
    );
}

#[test]
fn every_page_says_that_git_is_down() {
    let fixture = Fixture::synced(&[("app.zk", "/app\n")]);
    let (_daemon, user) = serve(&fixture, "1s");
    let repository = fixture.repository.path();
    fs::rename(&repository, repository.with_extension("away")).unwrap();

    for address in ["/", "/plan", "/drift", "/history", "/fleet"] {
        wait(address, || {
            user.page(address).contains("git fetch has been failing")
        });
        assert!(!between(&user.page(address), "<header>", "</header>").contains(">synced<"));
    }
}

#[test]
fn pages_do_not_use_up_the_rate_limit_of_a_stop() {
    let fixture = Fixture::synced(&[("app.zk", "/app\n")]);
    let (_daemon, user) = serve(&fixture, RARELY);
    let status = |line: &str, more: &str| {
        let head = format!(
            "{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {}{more}",
            user.token
        );
        request(&user.address, &head, "").0
    };

    let is_limited = || status("GET /assets/none", "") == 429;
    wait("the limit of reads", || (0..1_000).any(|_| is_limited()));
    // The allowance of reads returns too slowly to explain these.
    for _ in 0..20 {
        assert_eq!(status("GET /assets/none", "\r\nTreekeeper-Refresh: 1"), 404);
        assert_ne!(status("POST /logout", ""), 429);
    }
    assert_eq!(status("GET /orders/stop", ""), 200);
    assert_eq!(status("POST /api/v1/stop", ""), 202);
}

#[test]
fn retry_keeps_the_failure_in_the_history_and_revives_no_older_one() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", "rollback"));
    let good = fixture.commit("good", &[("app.zk", "/app\n  workers = 1\n")]);
    fixture.run("sync").expect(0);
    let bad = fixture.commit("bad", &[("app.zk", "/app\n  workers = 0\n")]);
    fixture.run("sync").expect(9);
    let fix = fixture.commit("fix", &[("app.zk", "/app\n  workers = 2\n")]);
    fixture.run("sync").expect(0);
    fixture.run(&format!("rollback {good}")).expect(0);

    fixture.run(&format!("retry {fix}")).expect(0);
    let status = fixture.run("status").stdout;
    assert!(status.contains("state     pinned"), "{status}");

    fixture.run(&format!("retry {bad}")).expect(0);
    let (_daemon, user) = serve(&fixture, RARELY);
    let history = user.page("/history");
    assert!(
        between(&history, "/history/2", "</li>").contains(">failed<"),
        "{history}"
    );
    for commit in [bad, good] {
        assert!(!history.contains(&format!("target={commit}")), "{history}");
    }
}

#[test]
fn drift_has_the_masked_data_of_an_extra_znode() {
    let fixture = Fixture::synced(&[("app.zk", "/app\n")]);
    let data = br#"{"color":"turquoise","password":"hunter2"}"#;
    fixture.session().create("/app/added", data);
    let (_daemon, user) = serve(&fixture, RARELY);

    let page = user.page("/drift");
    assert!(page.contains("turquoise") && !page.contains("hunter2"), "{page}");
}

#[test]
fn reformatted_file_is_explained() {
    let mount = "[[mount]]\nat = '/c'\nfrom = 'c'\nlayout = 'files'\n";
    let fixture = Fixture::synced(&[("treekeeper.toml", mount), ("c/a.json", r#"{"a": 1, "b": 2}"#)]);
    fixture.session().set("/c/a.json", br#"{"a":1,"b":2}"#);
    let (_daemon, user) = serve(&fixture, RARELY);

    let page = user.page("/tree?path=/c/a.json&tab=files");
    assert!(page.contains("in another format"), "{page}");
}

#[test]
fn every_listed_commit_of_a_long_push_has_its_znodes() {
    let fixture = Fixture::synced(&[("app.zk", "/app\n")]);
    let mut tree = "/app\n".to_owned();
    for number in 1..=32 {
        tree += &format!("  /n{number}\n");
        fixture.commit_tree(&tree);
    }
    fixture.run("sync").expect(0);

    let text = fixture.printed(&["history", "show", "2"]);
    for number in 3..=32 {
        assert!(text.contains(&format!(": /app/n{number}\n")), "{text}");
    }
}
