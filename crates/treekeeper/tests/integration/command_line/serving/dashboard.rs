//! The dashboard's buttons and tables. The law of buttons: the form of every offered button is accepted.

use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use crate::support::commands::solr_mock::{BAD, Shop};
use crate::support::fixture::{APP_FILES, Fixture, RARELY, SECRET};
use crate::support::foreground::Foreground;
use crate::support::forms::{User, between};
use crate::support::requests::{exchange, get, request, state, wait_until_idle};

/// A daemon that writes only on request, and a user's token.
struct Dashboard {
    _daemon: Foreground,
    user: User,
}

impl Dashboard {
    fn start(fixture: &Fixture, role: &str) -> Dashboard {
        let token = fixture.token(&format!("{role} --role {role}"));
        let (daemon, address) = fixture.serve(&[
            "--poll", RARELY, "--sync", "manual", "--drift", "report", "--tokens", "tokens",
        ]);
        let dashboard = Dashboard {
            _daemon: daemon,
            user: User { address, token },
        };
        wait("the first fetch", || {
            dashboard.json("/api/v1/status")["target"].is_string()
        });
        dashboard
    }

    fn page(&self, path: &str) -> String {
        self.user.page(path)
    }

    fn json(&self, path: &str) -> Value {
        self.user.json(path)
    }

    /// Returns the title and the link of each button that deploys or heals.
    fn buttons(&self) -> Vec<(String, String)> {
        let pages = ["/", "/plan", "/drift"].map(|path| self.page(path)).concat();
        let links = pages.split("<a class=\"button").skip(1);
        let mut buttons: Vec<_> = links
            .map(|link| (between(link, ">", "<"), between(link, "href=\"", "\"")))
            .collect();
        buttons.retain(|(_, link)| {
            ["sync", "heal", "rollback"]
                .iter()
                .any(|name| link.starts_with(&format!("/orders/{name}")))
        });
        buttons.sort();
        buttons.dedup();
        buttons
    }

    /// Submits the form of a cluster's action, and returns the finished action.
    fn submit(&self, page: &str) -> Value {
        let id = between(&self.user.post(page, ""), "?order=", "\r");
        let action = || self.json(&format!("/api/v1/actions/{id}"))["action"].take();
        wait("the outcome", || action()["state"] != "pending");
        action()
    }
}

/// Returns a cluster with a pending commit, and with the blockers that `words` names.
fn blocked(words: &str) -> Fixture {
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration("on_drift = 'never-overwrite'\ndelete.znodes_max = 1\ndelete.protect = ['/app/c']")
        .build();
    let deployed = fixture
        .repository
        .commit(&[("app.zk", "/app\n  n = 1\n  /a\n  /b\n  /c\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);

    let mut children = "  /a\n    n = 2\n  /b\n  /c\n";
    for word in words.split_whitespace() {
        match word {
            "pin" => {
                fixture.treekeeper.run(&["rollback", &deployed]).expect(0);
            }
            "stop" => {
                fixture.treekeeper.run(&["stop"]).expect(0);
            }
            "conflict" => {
                fixture.session().set("/app", br#"{"n":7}"#);
            }
            "lag" => {
                fixture
                    .session()
                    .create_ephemeral("/hosts/web", br#"{"version":"old"}"#);
            }
            "failure" => {
                fixture
                    .repository
                    .commit(&[("app.zk", "/app\n  n = 0\n  /a\n  /b\n  /c\n")]);
                fixture.treekeeper.run(&["sync"]).expect(0);
                let host = serde_json::json!({ "version": deployed, "error": "exit 1" });
                fixture
                    .session()
                    .create_ephemeral("/hosts/web", host.to_string().as_bytes());
            }
            "deletes" => children = "  /c\n",
            "protected" => children = "  /a\n  /b\n",
            _ => assert_eq!(word, "nothing"),
        }
    }
    fixture
        .repository
        .commit(&[("app.zk", &format!("/app\n  n = 2\n{children}"))]);
    fixture
}

/// Submits each offered form in a cluster of its own, and returns the titles of the buttons.
fn accepted_buttons(words: &str) -> String {
    let mut titles = Vec::new();
    loop {
        let fixture = blocked(words);
        let dashboard = Dashboard::start(&fixture, "admin");
        let buttons = dashboard.buttons();
        if !buttons.iter().any(|(_, link)| link.starts_with("/orders/sync")) {
            assert!(
                !dashboard.page("/orders/sync").contains("action=\"/orders/sync"),
                "{words}"
            );
        }

        if let Some((title, link)) = buttons.get(titles.len()) {
            let action = dashboard.submit(&dashboard.page(link));
            assert_eq!(action["state"], "succeeded", "{words}, {title}: {action}");
            titles.push(title.clone());
        }
        if titles.len() >= buttons.len() {
            return format!("{words}: {titles:?}");
        }
    }
}

#[test]
fn every_offered_form_is_accepted() {
    let states = [
        "nothing",
        "lag",
        "deletes",
        "protected",
        "conflict",
        "stop",
        "stop conflict lag deletes",
        "stop protected",
        "pin",
        "pin conflict",
        "lag conflict",
        "failure stop",
    ];
    insta::assert_snapshot!(states.map(accepted_buttons).join("\n"), @r#"
    nothing: ["Sync now", "Sync now"]
    lag: ["Sync anyway"]
    deletes: ["Sync anyway"]
    protected: []
    conflict: ["Heal", "Let git win"]
    stop: ["Sync anyway"]
    stop conflict lag deletes: ["Let git win"]
    stop protected: []
    pin: []
    pin conflict: ["Heal"]
    lag conflict: ["Heal", "Let git win"]
    failure stop: ["Roll back", "Sync anyway"]
    "#);
}

#[test]
fn rollback_form_includes_all_required_overrides() {
    let fixture = blocked("stop lag conflict");
    let dashboard = Dashboard::start(&fixture, "admin");
    let deployed = fixture.repository.git(&["rev-parse", "HEAD~"]);

    let form = dashboard.page(&format!("/orders/rollback?target={}", deployed.trim()));
    assert!(form.contains("I understand that this lifts ALL STOP"), "{form}");
    assert_eq!(dashboard.submit(&form)["state"], "succeeded");
}

#[test]
fn conflict_override_requires_admin_and_covers_only_reviewed_paths() {
    let fixture = blocked("conflict");
    let dashboard = Dashboard::start(&fixture, "admin");
    wait("the conflict", || {
        dashboard.page("/").contains("Why syncs are blocked")
    });
    let overview = dashboard.page("/");
    assert!(
        overview.contains("capture --take-live /app") && !overview.contains("Sync now"),
        "{overview}"
    );
    assert_eq!(Dashboard::start(&fixture, "operator").buttons(), []);

    let form = dashboard.page("/orders/sync");
    fixture.session().set("/app/a", br#"{"n":8}"#);
    let changed = dashboard.user.post(&form, "");
    assert!(changed.contains("the preview has changed"), "{changed}");
    assert_eq!(fixture.session().json("/app")["n"], 7);
    assert_eq!(dashboard.submit(&changed)["state"], "succeeded");
    assert!(dashboard.page("/activity").contains("kind=order\">action "));
}

#[test]
fn drift_leads_to_its_capture_its_ownership_rule_and_its_repair() {
    let fixture = Fixture::for_daemon();
    fixture.run("sync").expect(0);
    fixture.session().create("/app/state", b"");
    let dashboard = Dashboard::start(&fixture, "admin");
    wait("the drift", || {
        dashboard.page("/").contains("href=\"/drift\">Review the drift")
    });

    let page = dashboard.page("/drift");
    assert!(page.contains("written <time "), "{page}");
    assert!(
        page.contains("treekeeper capture") && page.contains("[ownership]"),
        "{page}"
    );
    let form = dashboard.page(&format!(
        "/orders/heal{}",
        between(&page, "href=\"/orders/heal", "\"")
    ));
    assert_eq!(dashboard.submit(&form)["state"], "succeeded");
    assert!(!fixture.session().exists("/app/state"));
}

#[test]
fn activity_page_marks_resolved_drift_as_good() {
    let fixture = blocked("conflict");
    let dashboard = Dashboard::start(&fixture, "viewer");
    let shows = |text: &str| wait(text, || dashboard.page("/activity").contains(text));
    shows("tag wait\">drift<");

    fixture.session().set("/app", br#"{"n":1}"#);
    shows("tag good\">drift<");
}

#[test]
fn refresh_triggers_a_fetch_and_rejects_cross_site_requests() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", RARELY]);
    wait("the first sync", || state(&address)["commit"].is_string());
    wait_until_idle(&address, None);
    let pushed = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    let head = |site| format!("POST /refresh HTTP/1.1\r\nHost: localhost\r\nSec-Fetch-Site: {site}");

    assert_eq!(request(&address, &head("cross-site"), "").0, 403);
    let response = exchange(&address, &head("same-origin"), "part=//elsewhere");
    assert!(response.contains("location: /\r"), "{response}");
    fixture.wait_for_commit(&pushed);
}

#[test]
fn tree_page_masks_and_truncates_child_values() {
    let fixture = blocked("nothing");
    fixture.session().create("/app/port", b"8080");
    fixture.session().create("/app/password", b"hunter2");
    fixture.session().create("/app/db", br#"{"password":"hunter2"}"#);
    fixture
        .session()
        .create("/app/long", "word ".repeat(100).as_bytes());
    fixture.session().create("/app/large", &[b'x'; 70_000]);

    let page = Dashboard::start(&fixture, "viewer").page("/tree?path=/app");
    assert!(
        ["8080", "...</pre>", "70000 bytes"]
            .iter()
            .all(|text| page.contains(text)),
        "{page}"
    );
    assert!(!page.contains("hunter2"), "{page}");
}

#[test]
fn hosts_section_appears_after_the_first_agent_registers() {
    let fixture = blocked("nothing");
    let dashboard = Dashboard::start(&fixture, "viewer");
    wait("the first reading", || {
        dashboard.json("/api/v1/status")["commit"].is_string()
    });
    for page in ["/", "/history"].map(|path| dashboard.page(path)) {
        assert!(
            !page.contains("Hosts") && !page.contains("no hosts") && !page.contains("Solr"),
            "{page}"
        );
    }
    assert!(dashboard.page("/hosts").contains("No hosts are registered"));

    fixture
        .session()
        .create_ephemeral("/hosts/web", br#"{"version":"old"}"#);
    wait("the host", || dashboard.page("/").contains(">Hosts<"));
}

#[test]
fn fleet_page_shows_the_approve_button_in_its_header() {
    let stage = "[[stage]]\nname = 'prod'\napprove = true\n[clusters.one]\nstage = 'prod'";
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration(stage)
        .build();
    let dashboard = Dashboard::start(&fixture, "operator");
    wait("the button", || {
        between(&dashboard.page("/fleet"), "<h1>", "</section>").contains(">Approve prod ")
    });
}

#[test]
fn dashboard_shows_the_last_reload_result_of_each_collection() {
    let shop = Shop::new("[health]\non_failure = 'report'\n");
    let (_daemon, address) = shop.serve(&[]);
    let shows = |text: &str| wait(text, || get(&address, "/").1.contains(text));
    shows("Up to date");
    assert!(!get(&address, "/").1.contains("Solr collections"));

    shop.commit("bad", BAD);
    shows("shop</a></td><td><span class=\"tag bad\">failed");

    shop.fixture
        .session()
        .set("/treekeeper/follow-up-failures", b"damaged");
    shows("shop</a></td><td><span class=\"tag bad\">unknown");
}

#[test]
fn a_failed_stage_offers_its_rollback_and_warns_before_a_resume() {
    let fixture = Fixture::builder().clusters(&["prod-1"]).build();
    fixture.configure_clusters(&(fixture.health("0s", "stop") + "[[stage]]\nname = 'prod'"));
    let good = fixture.push(1);
    fixture.run("sync --wait").expect(0);
    let bad = fixture.push(0);
    fixture.run("sync --wait").expect(9);
    let dashboard = Dashboard::start(&fixture, "admin");
    wait("the rollback", || {
        dashboard.page("/fleet").contains("/fleet/rollback?")
    });
    assert!(dashboard.page("/fleet/resume?stage=prod").contains(&bad[..12]));
    assert_eq!(
        dashboard
            .page("/clusters/prod-1/")
            .split("</section>")
            .next()
            .unwrap()
            .matches("no workers")
            .count(),
        1
    );

    let query = between(&dashboard.page("/fleet"), "/fleet/rollback?", "\"");
    let form = dashboard.page(&format!("/fleet/rollback?{query}"));
    let outcome = dashboard.user.outcome(&dashboard.user.post(&form, ""));
    assert!(outcome.contains(">done<"), "{outcome}");
    assert_eq!(fixture.version_of("prod-1"), good);
}

/// Returns a stage with approvals after an event, its daemon, and its newest commit.
fn pipeline_after(event: &str) -> (Fixture, Dashboard, String) {
    let fixture = Fixture::builder().clusters(&["prod-1"]).build();
    fixture.configure_clusters("[[stage]]\nname = 'prod'");
    for workers in [1, 2] {
        fixture.push(workers);
        fixture.run("sync --wait").expect(0);
    }
    fixture.configure_clusters(
        "delete.protect = ['/app']\ndelete.prune_roots = true\n[[stage]]\nname = 'prod'\napprove = true",
    );
    if event == "force push" {
        fixture.repository.git(&["reset", "--hard", "HEAD~"]);
    }
    let newest = if event == "protected" {
        fixture.commit_tree("/other\n")
    } else {
        fixture.push(3)
    };
    if !["nothing", "force push", "protected"].contains(&event) {
        fixture.run(&event.replace("NEWEST", &newest)).expect(0);
    }

    let token = fixture.token("admin --role admin");
    let (daemon, address) = fixture.serve(&["--poll", "400ms", "--tokens", "tokens"]);
    let dashboard = Dashboard {
        _daemon: daemon,
        user: User { address, token },
    };
    wait("the stage's decision", || {
        let status = dashboard.json("/api/v1/status");
        status["held_back"].to_string().contains(&newest)
            && (event.starts_with("reject") || status["codes"] != serde_json::json!([]))
    });
    (fixture, dashboard, newest)
}

/// Submits each button of the pipeline in a fleet of its own, checks its effect, and returns the actions.
fn effective_buttons(event: &str) -> String {
    let mut actions = Vec::new();
    loop {
        let (fixture, dashboard, newest) = pipeline_after(event);
        let page = dashboard.page("/fleet");
        let links = page
            .split("<a class=\"button")
            .skip(1)
            .map(|link| between(link, "href=\"", "\""));
        let links: std::collections::BTreeSet<String> = links
            .filter(|link| link.starts_with("/fleet/") && link.contains('?'))
            .collect();
        let link = links.iter().nth(actions.len()).expect(&page);
        let form = dashboard.page(link);
        assert!(!form.contains(" checked"), "{form}");
        dashboard.user.post(&form, "");

        let action = between(link, "/fleet/", "?");
        let named = link
            .split_once("commit=")
            .map_or(&newest[..], |(_, commit)| commit);
        let is_listed = |key: &str| {
            fixture.json("prod-1", "/treekeeper/promotion")[key]
                .to_string()
                .contains(named)
        };
        wait(&format!("{action} after {event}"), || match action.as_str() {
            "promote" if event == "rollback 1" => {
                form.contains("because the cluster is pinned") && is_listed("approvals")
            }
            "promote" | "rollback" => fixture.version_of("prod-1") == named,
            "approve" => is_listed("approvals"),
            "reject" => is_listed("rejections"),
            "retry" => !is_listed("rejections"),
            "stop" => fixture.version_of("prod-1").is_null(),
            "resume" => fixture.version_of("prod-1").is_string(),
            "unpin" => fixture.state()["pinned"].is_null(),
            other => panic!("no effect is known for {other}"),
        });
        actions.push(action);
        if actions.len() == links.len() {
            return format!("{event}: {}", actions.join(", "));
        }
    }
}

#[test]
fn pipeline_buttons_take_effect_in_every_state() {
    let events = [
        "nothing",
        "force push",
        "protected",
        "stop",
        "rollback 1",
        "reject NEWEST --reason late",
    ];
    insta::assert_snapshot!(events.map(effective_buttons).join("\n"), @"
    nothing: approve, promote, reject, rollback, stop
    force push: approve, reject, stop
    protected: approve, reject, rollback, stop
    stop: approve, reject, resume, rollback
    rollback 1: approve, promote, reject, stop, unpin
    reject NEWEST --reason late: retry, rollback, stop
    ");
}
