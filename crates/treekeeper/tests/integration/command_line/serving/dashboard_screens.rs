//! The text and the colors of the dashboard's pages.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::other_client::OtherClient;
use crate::support::requests::get;

/// The arguments of a daemon that writes nothing.
const PASSIVE: [&str; 6] = ["--poll", "400ms", "--sync", "manual", "--drift", "report"];

/// Commits `app.zk` with a subject.
fn commit(fixture: &Fixture, subject: &str, tree: &str) -> String {
    std::fs::write(fixture.repository.path().join("app.zk"), tree).unwrap();
    fixture.repository.git(&["add", "app.zk"]);
    fixture.repository.commit_index(subject)
}

/// Returns a page once it contains a text.
fn page_with(address: &str, path: &str, text: &str) -> String {
    let mut page = String::new();
    wait(text, || {
        page = get(address, path).1;
        page.contains(text)
    });
    page
}

/// Returns the text from the element that begins with `start` up to `end`, with a placeholder for each time and each
/// short commit id.
fn text_of(page: &str, start: &str, end: &str) -> String {
    let part = &page[page.find(start).expect(page)..];
    let mut text = String::new();
    for element in part.split(end).next().unwrap().split('<').skip(1) {
        let (tag, content) = element.split_once('>').unwrap();
        text += match tag {
            _ if tag.starts_with("time ") => "TIME",
            _ if tag.starts_with("code title") => "ID",
            _ => content,
        };
    }

    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let lines: Vec<String> = text.lines().map(words).filter(|line| !line.is_empty()).collect();
    lines.join("\n").replace("&#34;", "\"").replace("&#62;", ">")
}

#[test]
fn card_has_one_row_for_clusters_with_the_same_state_cause_and_step() {
    let fixture = Fixture::builder()
        .clusters(&["prod-1", "prod-2", "prod-3"])
        .build();
    fixture.configure_clusters(&(fixture.health("0s", "report") + "[[stage]]\nname = 'prod'"));
    commit(&fixture, "Eight workers", "/app\n  workers = 8\n");
    for cluster in fixture.clusters.keys() {
        fixture.run(&format!("sync --wait --cluster {cluster}")).expect(0);
    }
    commit(&fixture, "No <b>workers</b>", "/app\n  workers = 0\n");
    fixture.run("sync --wait --cluster prod-2").expect(9);

    let (_daemon, address) = fixture.serve(&PASSIVE);
    let card = || text_of(&get(&address, "/fleet").1, "<section class=\"stage", "</section>");
    wait("the first polls", || {
        let card = card();
        card.contains("prod-1, prod-3") && card.contains("push a fix") && !card.contains("preview")
    });
    insta::assert_snapshot!(card(), @r#"
    prod
    No &#60;b>workers&#60;/b> TIME
    prod-2 failed
    The health check exited with 1 (no workers)
    Next: roll back to "Eight workers", which pins the cluster until you unpin it. This requires the admin role.
    prod-1, prod-3 waiting
    has "Eight workers"
    "No &#60;b>workers&#60;/b>" will not be deployed: the commit failed in prod-2
    Next: push a fix or a revert, then see how to deploy the new commit
    "#);
}

#[test]
fn card_without_stages_shows_a_shared_hold_once() {
    let fixture = Fixture::builder().clusters(&["east", "west"]).build();
    fixture.configure_clusters("");
    commit(&fixture, "Eight workers", "/app\n  workers = 8\n");
    for cluster in fixture.clusters.keys() {
        fixture.run(&format!("sync --cluster {cluster}")).expect(0);
    }
    let (_daemon, address) = fixture.serve(&PASSIVE);
    let page = page_with(&address, "/fleet", ">Up to date.<");
    assert!(!page.contains("<nav"), "{page}");
    insta::assert_snapshot!(text_of(&page, "<section class=\"stage", "</section>"), @"
    Clusters
    Eight workers TIME
    Up to date.
    east, west ok
    ");

    for cluster in fixture.clusters.keys() {
        fixture
            .run(&format!(
                "pause --sync --until 1h --reason drill --cluster {cluster}"
            ))
            .expect(0);
        fixture
            .run(&format!("stop --reason fire --cluster {cluster}"))
            .expect(0);
    }
    // The daemon observes the clusters one by one.
    let mut page = String::new();
    wait("one row for both stops", || {
        page = get(&address, "/fleet").1;
        text_of(&page, "<section class=\"stage", "</section>").contains("east, west stopped")
    });
    assert_eq!(page.matches("</time>: fire").count(), 1, "{page}");
}

#[test]
fn only_a_failed_stopped_or_unreadable_cluster_is_red() {
    let fixture = Fixture::builder().clusters(&["dev-1", "prod-1"]).build();
    fixture.configure_clusters("");
    commit(&fixture, "Eight workers", "/app\n  workers = 8\n");
    for cluster in fixture.clusters.keys() {
        fixture.run(&format!("sync --cluster {cluster}")).expect(0);
    }
    fixture.configure_clusters("[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'");
    let (_daemon, address) = fixture.serve(&PASSIVE);
    let shows = |tone: &str, state: &str| {
        let badge = format!("class=\"tag {tone}\">{state}<");
        page_with(&address, "/clusters/prod-1/", &badge);
        page_with(
            &address,
            "/fleet",
            &format!("<section class=\"stage {tone} worst\">\n<h2>prod"),
        );
    };
    shows("good", "ok");

    fixture.run("pause --sync --until 1h --cluster prod-1").expect(0);
    shows("wait", "paused");
    let cluster = OtherClient::connect(&fixture.clusters["prod-1"].connect);
    cluster.set("/app", br#"{"workers":9}"#);
    shows("wait", "drifted");
    assert!(!get(&address, "/clusters/prod-1/activity").1.contains("tag bad"));

    // An unreadable record makes the cluster red, although its state is still the drift.
    cluster.set("/treekeeper/promotion", b"damaged");
    shows("bad", "drifted");
    fixture.run("stop --cluster prod-1").expect(0);
    shows("bad", "stopped");
}

/// Returns the overview's timeline, without the name of this machine's user.
fn timeline(page: &str) -> String {
    let text = text_of(page, "<div id=\"deployments\"", "</section>");
    let lines = text.lines().filter(|line| *line != "TIME");
    let lines: Vec<&str> = lines.filter_map(|line| line.split(" by ").next()).collect();
    lines.join("\n")
}

#[test]
fn timeline_shows_deployments_and_rollbacks_with_their_recorded_verdicts() {
    let fixture = Fixture::new();
    commit(&fixture, "Unwatched", "/app\n  workers = 1\n");
    fixture.run("sync").expect(0);
    fixture.configure(&fixture.health("0s", "rollback"));
    commit(&fixture, "Eight <workers>", "/app\n  workers = 8\n  /pool\n");
    fixture.run("sync --wait").expect(0);
    commit(&fixture, "No workers", "/app\n  workers = 0\n");
    fixture.run("sync --wait").expect(9);

    let (_daemon, address) = fixture.serve(&PASSIVE);
    insta::assert_snapshot!(timeline(&page_with(&address, "/", ">live<")), @"
    Last deployments
    Automatic rollback to Eight &#60;workers> live
    ID Ada, 1 znode created, 1 changed, rollback
    No workers failed
    ID Ada, 1 znode changed, 1 deleted, sync
    Eight &#60;workers> passed
    ID Ada, 1 znode created, 1 changed, sync
    Unwatched superseded
    ID Ada, 1 znode created, sync
    ");

    fixture.session().set("/treekeeper/promotion", b"damaged");
    // The page reads the history itself, and the daemon's status follows a moment later.
    wait("the unknown verdicts", || {
        !timeline(&page_with(&address, "/", "/treekeeper/promotion")).contains("passed")
    });
}

#[test]
fn timeline_follows_syncs_and_reports_unreadable_entries() {
    let fixture = Fixture::new();
    commit(&fixture, "First", "/app\n  workers = 1\n");
    fixture.run("sync").expect(0);
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    page_with(&address, "/", ">live<");

    let entry = fixture.session().children("/treekeeper/history").remove(0);
    fixture
        .session()
        .set(&format!("/treekeeper/history/{entry}"), b"damaged");
    commit(&fixture, "Second", "/app\n  workers = 2\n");
    insta::assert_snapshot!(timeline(&page_with(&address, "/", "Second</b></a> <span class=\"tag live")), @"
    Last deployments
    Second live
    ID Ada, 1 znode changed, sync
    Entry 1 cannot be read: expected value at line 1 column 1
    ");
}

#[test]
fn failure_lists_each_znode_once_under_its_last_commit() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", "report"));
    let tree =
        |workers: usize, size: usize| format!("/app\n  workers = {workers}\n  /pool\n    size = {size}\n");
    commit(&fixture, "Good", &tree(8, 1));
    fixture.run("sync --wait").expect(0);
    commit(&fixture, "A larger pool", &tree(9, 2));
    commit(&fixture, "No workers", &tree(0, 2));
    fixture.run("sync --wait").expect(9);

    let (_daemon, address) = fixture.serve(&PASSIVE);
    let page = page_with(&address, "/", "workers = 8");
    insta::assert_snapshot!(text_of(&page, "<dd class=\"changed", "</dd>"), @"
    any change since the last commit that passed may be the cause:
    A larger pool ID Ada, TIME
    change /app/pool
    ~ size = 1 -> 2
    and 1 znode that a later commit changed again
    No workers ID Ada, TIME
    change /app
    ~ workers = 8 -> 0
    ");
}

#[test]
fn overview_quotes_the_error_of_a_host_once() {
    let fixture = Fixture::new();
    let good = commit(&fixture, "Good", "/app\n  workers = 8\n");
    fixture.run("sync").expect(0);
    commit(&fixture, "Bad", "/app\n  workers = 0\n");
    fixture.run("sync").expect(0);
    let error = "the deploy exited with code 1: workers must be positive";
    let host = serde_json::json!({ "version": good, "error": error });
    fixture
        .session()
        .create_ephemeral("/hosts/web", host.to_string().as_bytes());
    fixture
        .treekeeper
        .run(&["stop", "--reason", "web failed"])
        .expect(0);

    let (_daemon, address) = fixture.serve(&PASSIVE);
    let page = page_with(&address, "/", "</time>: web failed");
    assert_eq!(page.matches("must be positive").count(), 1, "{page}");
}

#[test]
fn recovered_cluster_and_held_commit_are_amber() {
    let fixture = Fixture::builder().clusters(&["prod-1"]).build();
    fixture.configure_clusters(&(fixture.health("0s", "rollback") + "[[stage]]\nname = 'prod'"));
    commit(&fixture, "Eight workers", "/app\n  workers = 8\n");
    fixture.run("sync --wait").expect(0);
    commit(&fixture, "No workers", "/app\n  workers = 0\n");
    fixture.run("sync --wait").expect(9);
    commit(&fixture, "Add a till", "/app\n  workers = 0\n/till\n");

    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    // While the daemon starts, a page can have either text without the other.
    let mut overview = String::new();
    wait("the recovery with an amber badge", || {
        overview = page_with(&address, "/clusters/prod-1/", "the service has recovered");
        overview.contains("class=\"tag wait\">failed<")
    });
    assert!(!overview.contains("class=\"now bad\""), "{overview}");
    assert!(overview.contains("Automatic rollback to <b>Eight"), "{overview}");
    assert!(overview.find("<dt>cause").unwrap() < overview.find("<dt>failed").unwrap());

    let pipeline = page_with(&address, "/fleet", "<span class=\"tag wait\">held</span>");
    assert_eq!(
        pipeline.matches("<span class=\"tag bad\">failed</span>").count(),
        1,
        "{pipeline}"
    );
}
