//! A schema that would break an index is refused, and so is a commit after which a search handler fails.

use insta::assert_snapshot;
use serde_json::json;
use treekeeper_testkit::repository::text_of;
use treekeeper_testkit::waiting::wait;

use crate::support::commands::solr_mock::Shop;
use crate::support::forms::User;
use crate::support::requests::request;

const FINDING: &str = "price: Int -> Float. shop holds this field, so Solr would misread the old values and return wrong results.";

fn schema(kind: &str) -> String {
    format!(
        "<schema version='1.6'><fieldType name='{kind}' class='solr.{kind}PointField'/><field name='price' type='{kind}'/></schema>"
    )
}

pub(super) fn commit_schema(shop: &Shop, kind: &str, handler: &str) -> String {
    let config = format!(
        "<config><requestHandler name='/select' class='solr.SearchHandler'>{handler}</requestHandler>\
         <requestHandler name='/../logs/select' class='solr.SearchHandler'/></config>"
    );
    shop.fixture.commit(
        "next",
        &[
            (
                "treekeeper.toml",
                "[[mount]]\nat = '/configs'\nfrom = 'c'\nlayout = 'files'\n",
            ),
            ("c/logs/solrconfig.xml", "<config/>"),
            ("c/shop/solrconfig.xml", &config),
            ("c/shop/managed-schema.xml", &schema(kind)),
        ],
    )
}

/// Returns a Solr whose index holds `price` as an integer.
pub(super) fn indexed() -> Shop {
    let shop = Shop::new("");
    commit_schema(&shop, "Int", "");
    shop.run("sync").expect(0);
    shop.node().fields.insert("price", "------------:1:1:4");
    shop.node().documents = vec![10, 20, 30];
    shop.node().requests.clear();
    shop
}

pub(super) fn requests(shop: &Shop, word: &str) -> usize {
    shop.node()
        .requests
        .iter()
        .filter(|head| head.contains(word))
        .count()
}

#[test]
fn breaking_schema_change_needs_allow_reindex_except_during_recovery() {
    let shop = indexed();
    shop.run("export --snapshot live.json").expect(0);
    commit_schema(&shop, "Float", "");
    for command in ["plan", "plan --json", "plan --format markdown"] {
        assert!(shop.said(command, 0).contains(FINDING), "{command}");
    }
    assert!(
        shop.said("plan --against live.json", 0)
            .contains("price: Int -> Float. If a collection of shop holds")
    );
    for command in [
        "sync",
        "sync --force",
        "sync --repair",
        "sync --allow-reindex logs",
    ] {
        let said = shop.said(command, 3);
        assert!(
            said.contains(&format!("refused[TK1031]: {FINDING}")) && said.contains("--allow-reindex shop"),
            "{said}"
        );
    }

    assert!(
        shop.said("sync --allow-reindex shop", 0)
            .contains(&format!("warning: {FINDING}"))
    );
    assert!(shop.said("audit", 0).contains("allowing a reindex of shop"));
    shop.fixture
        .session()
        .set("/configs/shop/managed-schema.xml", schema("Long").as_bytes());
    for command in ["sync --repair", "restore 4", "rollback 1"] {
        assert!(shop.said(command, 0).contains("warning: price: "), "{command}");
    }
}

#[test]
fn solr_outage_blocks_schema_changes_except_a_revert_to_the_loaded_schema() {
    let shop = indexed();
    shop.node().outage = Some(503);
    commit_schema(&shop, "Float", "");
    assert!(
        shop.said("sync", 3)
            .contains("cannot be checked: URL responded with 503")
    );
    shop.run("sync --allow-reindex shop").expect(8);
    commit_schema(&shop, "Double", "");
    shop.run("sync").expect(3);
    commit_schema(&shop, "Int", "");
    shop.run("sync").expect(8);

    shop.fixture.configure("");
    commit_schema(&shop, "Double", "");
    assert!(
        shop.said("sync --outside-stages --adopt", 3)
            .contains("refused[TK1031]: price: Int -> Double. If shop holds")
    );
}

#[test]
fn interrupted_sync_keeps_the_allow_reindex_override() {
    let shop = indexed();
    let next = commit_schema(&shop, "Float", "");
    let mut state = shop.fixture.session().json("/treekeeper/state");
    state["phase"] = json!("applying");
    state["to"] = json!(next);
    for (granted, exit) in [(&shop.first, 3), (&next, 0)] {
        state["grants"] = json!({"commit": granted, "allow_reindex": ["shop"]});
        shop.fixture
            .session()
            .set("/treekeeper/state", state.to_string().as_bytes());
        shop.run("sync").expect(exit);
    }
}

#[test]
fn daemon_checks_the_schema_once_and_accepts_an_admin_override() {
    let shop = indexed();
    let next = commit_schema(&shop, "Float", "");
    let made = shop.run("token new ada --role admin").expect(0);
    shop.fixture.treekeeper.file("tokens", &made.stdout);
    let token = made.stderr.rsplit(' ').next().unwrap();
    let (_daemon, address) = shop.serve(&["--tokens", "tokens"]);
    let send = |line: &str, body| {
        request(
            &address,
            &format!(
                "{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {}",
                token.trim()
            ),
            body,
        )
        .1
    };
    let locks = || {
        shop.fixture
            .session()
            .try_get("/ZktoolsLocks/,hosts")
            .unwrap()
            .1
            .cversion
    };
    let before = locks();
    wait("three polls", || locks() >= before + 6);
    assert_eq!(requests(&shop, "COLSTATUS"), 1);
    assert_eq!(requests(&shop, "/select"), 0);

    let fleet = send("GET /api/v1/fleet", "");
    assert!(
        fleet.contains("Waiting for") && fleet.contains("results.") && !fleet.contains("results.."),
        "{fleet}"
    );
    let page = send("GET /plan", "");
    assert!(
        page.contains(">Allow reindex") && page.contains("shop holds this field"),
        "{page}"
    );
    let user = User {
        address: address.clone(),
        token: token.trim().to_owned(),
    };
    let form = user.page(&format!("/orders/sync?commit={next}"));
    assert!(form.contains("--allow-reindex shop"), "{form}");
    user.post(&form, "");
    wait("the commit", || shop.version() == next.as_str());
}

#[test]
fn handler_error_fails_the_commit_only_if_the_handler_worked_before() {
    for (before, after, setting, exit, words) in [
        (200, 400, "", 9, "/select now responds with 400"),
        (200, 500, "", 9, "Rolled back"),
        (
            200,
            429,
            "",
            8,
            "/select of shop answered before the write, but no longer does: URL responded with 429",
        ),
        (200, 503, "", 8, "treekeeper rollback"),
        (200, 403, "", 8, "permission `read`"),
        (503, 503, "", 0, "/select (URL responded with 503)"),
        (503, 400, "", 8, "/select of shop responds with 400"),
        (400, 500, "", 0, "Reloaded"),
        (403, 400, "", 0, "permission `read`"),
        (200, 404, "check_handlers = false", 0, "Reloaded"),
    ] {
        let shop = indexed();
        shop.configure(setting);
        shop.node()
            .loaded
            .insert("shop".to_owned(), format!("responds='{before}'"));
        commit_schema(&shop, "Int", &format!("<x responds='{after}'/>"));
        let said = shop.said("sync", exit);
        assert!(said.contains(words), "{said}");
        assert_eq!(requests(&shop, "COLSTATUS") + requests(&shop, "logs/select"), 0);
    }
}

#[test]
fn commit_whose_handler_is_unavailable_passes_once_it_answers() {
    let shop = indexed();
    let commit = commit_schema(&shop, "Int", "<x responds='429'/>");
    for _ in 0..2 {
        shop.run("sync").expect(8);
        assert_eq!(shop.verdict(&commit), "watching");
    }

    let fix = commit_schema(&shop, "Int", "<fixed/>");
    shop.run("sync --wait").expect(0);
    assert_eq!(shop.verdict(&fix), "passed");

    // A rollback to the same files only warns.
    assert!(shop.said("rollback 1 --force", 0).contains("responded with 429"));
}

#[test]
fn validate_reports_the_line_of_an_undefined_field_reference() {
    let shop = indexed();
    commit_schema(
        &shop,
        "Int",
        "<lst name='defaults'>\n<str name='df'>prize</str></lst>",
    );
    let said = shop
        .fixture
        .treekeeper
        .run_in(&shop.fixture.repository.path(), &["validate", "."])
        .expect(0)
        .stderr;
    assert!(
        said.contains("prize is not a field") && said.contains("solrconfig.xml:2"),
        "{said}"
    );
}

#[test]
fn sync_reports_solr_changes_that_were_not_checked() {
    let shop = indexed();
    let commit = |field: &str| {
        shop.fixture.commit(
            "next",
            &[
                (
                    "treekeeper.toml",
                    "[[mount]]\nat = '/configs'\nfrom = 'c'\nlayout = 'files'\n",
                ),
                ("c/logs/solrconfig.xml", "<config/>"),
                (
                    "c/shop/solrconfig.xml",
                    "<config><requestHandler name='/own' class='my.Handler'/></config>",
                ),
                ("c/shop/managed-schema.xml", &schema("Int")),
                ("c/new/solrconfig.xml", "<config/>"),
                (
                    "c/new/de/schema.xml",
                    "<!DOCTYPE schema [<!ENTITY a SYSTEM '../a.xml'>]><schema>&a;</schema>",
                ),
                (
                    "c/new/a.xml",
                    &format!("<fieldType name='string'/>\n<field name='a' type='{field}'/>"),
                ),
            ],
        )
    };
    commit("strnig");
    for command in ["plan --quiet", "plan --format markdown", "plan --json"] {
        assert!(
            shop.said(command, 0).contains("shop: not checked: handler"),
            "{command}"
        );
    }
    assert_snapshot!(shop.said("sync", 0), @r#"
    warning: /../logs/select, /select: handler removed. Clients of shop that use them would break.
    note: shop: not checked: handler "/own"
    + /configs/new
    + /configs/new/a.xml
    + /configs/new/de
    + /configs/new/de/schema.xml
    + /configs/new/solrconfig.xml
    ~ /configs/shop/solrconfig.xml
    note: new: not in use, so no collection has loaded the files
    note: shop: handlers not tested in shop: /own
    Synced to <next short>: 5 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    Reloaded the collection shop.
    "#);
    let validated = shop
        .fixture
        .treekeeper
        .run_in(&shop.fixture.repository.path(), &["validate", "."]);
    assert_snapshot!(validated.expect(0).stderr, @"
    warning[TK0586]: /configs/new/a.xml contradicts its configset: a is of the undefined type strnig
     --> ./c/new/a.xml:2:1
      |
    2 | <field name='a' type='strnig'/>
      | ^
    ");

    // Solr caches a schema at any depth, and keeps the position of an import in the configset.
    let session = shop.fixture.session();
    session.create("/configs/new/dataimport.properties", b"last_index_time=1");
    let version = || session.try_get("/configs/new/de/schema.xml").unwrap().1.version;
    let before = version();
    commit("string");
    shop.run("sync").expect(0);
    assert!(version() > before);
    assert_eq!(
        session.text("/configs/new/dataimport.properties"),
        "last_index_time=1"
    );
}

#[test]
fn solr_is_queried_between_planning_and_writing() {
    let shop = indexed();
    commit_schema(&shop, "Float", "");
    assert_snapshot!(shop.fixture.requests_of("sync", 3), @"read fetch relate files hosts lock hosts observe collections indexes release");
    assert_snapshot!(shop.fixture.requests_of("sync --allow-reindex shop", 0), @"read fetch relate files hosts lock hosts observe collections indexes baseline commit");
}

#[test]
fn allow_reindex_tolerates_only_server_errors_after_a_breaking_change() {
    for (kind, status, exit) in [("Float", 500, 0), ("Float", 400, 9), ("Int", 500, 9)] {
        let shop = indexed();
        commit_schema(&shop, kind, &format!("<x responds='{status}'/>"));
        shop.run("sync --allow-reindex shop").expect(exit);
        assert_eq!(shop.said("status", 0).contains("state     reindex"), exit == 0);
    }
}

#[test]
fn rollback_from_a_never_loaded_schema_reports_no_findings() {
    let shop = indexed();
    commit_schema(&shop, "Float", "<x class='SerchHandler'/>");
    let said = shop.said("sync --allow-reindex shop", 9);
    assert!(
        said.contains("Int -> Float") && !said.contains("Float -> Int"),
        "{said}"
    );
}

#[test]
fn handler_failure_without_a_baseline_withholds_verdicts_until_resolved() {
    for way_out in ["sync", "sync --drop-reload --wait", "rollback 3"] {
        let shop = indexed();
        let good = shop.version();
        shop.node()
            .loaded
            .insert("shop".to_owned(), "responds='503'".to_owned());
        for handler in [
            "<x responds='400'/>",
            "<y responds='400'/>",
            "<y responds='503'/>",
        ] {
            let commit = commit_schema(&shop, "Int", handler);
            shop.run("sync").expect(8);
            assert_eq!(shop.verdict(&commit), "watching");
            let status = shop.said("status --json", 0);
            assert!(status.contains("treekeeper rollback"), "{status}");
        }
        shop.fixture
            .session()
            .set("/configs/shop/solrconfig.xml", b"<config/>");
        shop.run("sync --repair").expect(8);

        if way_out == "sync" {
            commit_schema(&shop, "Int", "<fixed/>");
        }
        shop.run(way_out).expect(0);
        assert_eq!(shop.version() == good, way_out == "rollback 3");
        let status = shop.said("status", 0);
        assert!(
            status.contains("state     ok") || status.contains("state     pinned"),
            "{status}"
        );
        assert!(!status.contains("no verdict"), "{status}");
    }
}

#[test]
fn searches_that_fail_after_an_outage_are_announced_and_stay_in_the_headline() {
    let shop = indexed();
    let events = shop.fixture.treekeeper.file("events", "");
    shop.configure(&format!(
        "[[notify]]\nevents = ['after-sync-failed']\ncommand = ['sh', '-c', 'cat >> {}']\n",
        events.display()
    ));
    shop.node().outage = Some(503);
    commit_schema(&shop, "Int", "<x responds='400'/>");
    let _daemon = shop.fixture.serve(&["--poll", "400ms"]);
    wait("the owed reload", || {
        text_of(&events).contains("after-sync-failed")
    });
    assert!(!text_of(&events).contains("/select"));

    shop.node().outage = None;
    wait("the failing search", || text_of(&events).contains("/select"));

    shop.fixture.commit("broken", &[("broken.zk", "/broken = (")]);
    let status = shop.said("status --fetch", 0);
    assert!(status.lines().next().unwrap().contains("/select"), "{status}");
    assert!(
        status.contains("state     blocked") && status.contains("broken.zk"),
        "{status}"
    );
}
