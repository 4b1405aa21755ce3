//! A form is bound to its preview, runs once, and says what happened. `form_laws.rs` tries every form with events.

use std::fs;

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::{Fixture, LOCK, RARELY};
use crate::support::foreground::Foreground;
use crate::support::forms::{User, between};
use crate::support::requests::request;

/// Returns a cluster with two deployed commits, the first of them, and its daemon with an admin.
fn served(settings: &str) -> (Fixture, String, Foreground, User) {
    let fixture = Fixture::new();
    fixture.configure(settings);
    let first = fixture.commit_tree("/app\n  n = 1\n  /other\n");
    fixture.run("sync").expect(0);
    fixture.commit_tree("/app\n  n = 2\n  /other\n");
    fixture.run("sync").expect(0);
    let (daemon, user) = serve(&fixture);
    wait("the first poll", || user.json("/api/v1/status")["state"] == "ok");
    (fixture, first, daemon, user)
}

fn serve(fixture: &Fixture) -> (Foreground, User) {
    let token = fixture.token("ada --role admin");
    let (daemon, address) = fixture.serve(&["--poll", RARELY, "--tokens", "tokens"]);
    (daemon, User { address, token })
}

fn status(response: &str) -> &str {
    response.split(' ').nth(1).unwrap()
}

#[test]
fn change_while_a_rollback_waits_for_the_lock_refuses_it() {
    let (fixture, first, _daemon, user) = served("on_drift = 'overwrite'\nlock_wait = '60s'\n");
    let form = user.page(&format!("/orders/rollback?target={first}"));
    let holder = fixture
        .session()
        .create_candidate(&format!("{LOCK}/0123456789abcdef0123456789abcdef-lock--"), b"");
    let response = std::thread::scope(|scope| {
        let submitted = scope.spawn(|| user.post(&form, ""));
        wait("the queue of the lock", || {
            fixture.session().children(LOCK).len() == 2
        });
        fixture.session().create("/app/unseen", b"");
        fixture.session().delete(&holder);
        submitted.join().unwrap()
    });

    let outcome = user.outcome(&response);
    assert!(
        outcome.contains(">refused<") && outcome.contains("changed after the preview"),
        "{outcome}"
    );
    assert!(fixture.session().exists("/app/unseen"));
    assert_eq!(fixture.session().json("/app")["n"], 2);
}

#[test]
fn unrelated_drift_and_reports_of_hosts_refuse_nothing() {
    let (fixture, first, _daemon, user) = served("");
    fixture
        .session()
        .create_ephemeral("/hosts/web", br#"{"version":"old"}"#);
    let form = user.page(&format!("/orders/rollback?target={first}"));
    assert!(form.contains("does not wait for the hosts"), "{form}");

    fixture.session().set("/app/other", br#"{"by":"hand"}"#);
    let report = serde_json::json!({ "version": fixture.version() });
    fixture.session().set("/hosts/web", report.to_string().as_bytes());
    let outcome = user.outcome(&user.post(&form, ""));
    assert!(
        outcome.contains(">done<") && !outcome.contains("by force"),
        "{outcome}"
    );
    assert_eq!(fixture.session().json("/app")["n"], 1);
}

#[test]
fn override_that_was_not_confirmed_returns_the_form() {
    let (fixture, first, _daemon, user) = served("");
    let form = user.page(&format!("/orders/rollback?target={first}"));
    fixture
        .session()
        .create_ephemeral("/hosts/web", br#"{"version":"old"}"#);
    let response = user.post(&form, "");
    assert_eq!(status(&response), "409");
    assert!(
        response.contains("I understand that this does not wait"),
        "{response}"
    );
    assert_eq!(fixture.session().json("/app")["n"], 2);
}

#[test]
fn repeated_submission_runs_once() {
    let (fixture, _, _daemon, user) = served("");
    let form = user.page("/orders/stop");
    std::thread::scope(|scope| {
        scope.spawn(|| user.post(&form, ""));
        user.post(&form, "");
    });
    fixture.run("resume").expect(0);
    assert!(
        user.outcome(&user.post(&form, ""))
            .contains("nothing was repeated")
    );

    // Another replica finds the action in the audit log.
    let (_replica, address) = fixture.serve(&["--poll", RARELY, "--tokens", "tokens"]);
    let other = User {
        address,
        token: user.token.clone(),
    };
    other.page("/");
    assert!(
        other
            .outcome(&other.post(&form, ""))
            .contains("nothing was repeated")
    );
    assert!(fixture.version().is_string());
    assert_eq!(user.json("/api/v1/audit")["entries"].as_array().unwrap().len(), 2);
}

#[test]
fn rollback_unpin_and_resume_work_while_git_is_down() {
    let (fixture, first, _daemon, user) = served("");
    let repository = fixture.repository.path();
    fs::rename(&repository, repository.with_extension("away")).unwrap();

    fixture.run("stop --reason migration").expect(0);
    let resume = user.page("/orders/resume");
    assert!(
        between(&resume, "This lifts", "</p>").contains("migration"),
        "{resume}"
    );
    assert!(resume.contains("may have newer commits"), "{resume}");
    for address in [
        "/orders/resume",
        &format!("/orders/rollback?target={first}"),
        "/orders/unpin",
    ] {
        let outcome = user.outcome(&user.post(&user.page(address), ""));
        assert!(outcome.contains(">done<"), "{address}: {outcome}");
    }
}

#[test]
fn overwritten_conflict_is_reported_with_its_backup() {
    let (fixture, _, _daemon, user) = served("");
    fixture.session().set("/app", br#"{"n":7}"#);
    fixture.commit_tree("/app\n  n = 3\n  /other\n");
    let outcome = user.outcome(&user.post(&user.page("/orders/sync"), ""));
    assert!(outcome.contains("is in backup 3."), "{outcome}");
}

#[test]
fn wrong_input_returns_the_form_with_it() {
    let (_fixture, _, _daemon, user) = served("");
    for (address, typed, error, kept) in [
        (
            "/orders/stop",
            "reason=++",
            "a reason is required",
            "name=\"reason\"",
        ),
        ("/orders/heal", "path=app", "app", "name=\"path\" value=\"app\""),
        (
            "/orders/pause",
            "what=sync&path=/app&until=8h",
            "only to a pause of self-healing",
            "\"8h\" selected",
        ),
    ] {
        let response = user.post(&user.page(address), typed);
        assert_eq!(status(&response), "400", "{response}");
        assert!(
            between(&response, "role=\"alert\">", "</p>").contains(error),
            "{response}"
        );
        assert!(response.contains(kept), "{response}");
    }

    let head = "POST /orders/stop HTTP/1.1\r\nHost: localhost\r\nAccept: text/html";
    let (code, page) = request(&user.address, head, "reason=fire");
    assert_eq!(code, 401);
    assert!(
        page.contains("/login?next=/orders/stop%3Freason%3Dfire"),
        "{page}"
    );
}

#[test]
fn each_cluster_has_its_own_outcome_during_an_outage() {
    let mut fixture = Fixture::builder().clusters(&["prod-1", "prod-2"]).build();
    let closed = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    fixture.clusters.get_mut("prod-2").unwrap().connect = closed.to_string();
    fixture.configure_clusters("[[stage]]\nname = 'prod'\napprove = true\n");
    let commit = fixture.commit_tree("/app\n");
    let (_daemon, user) = serve(&fixture);
    wait("the fetch", || user.page("/api/v1/fleet").contains(&commit));

    let rows = |address: &str| {
        let outcome = user.outcome(&user.post(&user.page(address), ""));
        Vec::from_iter(outcome.split("<li>").skip(1).map(str::to_owned))
    };
    let approved = rows(&format!("/fleet/approve?stage=prod&commit={commit}"));
    assert!(
        approved[0].contains("Done in 1 of 2")
            && approved[2].contains(">done<")
            && approved[2].contains("prod-1"),
        "{approved:?}"
    );
    assert!(
        !approved[1].contains(">done<") && approved[1].contains("prod-2"),
        "{approved:?}"
    );

    let stopped = &rows("/clusters/prod-2/orders/stop")[0];
    assert!(
        stopped.contains("is not stopped") || stopped.contains("may not be stopped"),
        "{stopped}"
    );
}

#[test]
fn heal_of_a_path_shows_and_reverts_only_its_drift() {
    let (fixture, _, _daemon, user) = served("");
    fixture.run("pause --heal --until 1h --reason test").expect(0);
    fixture.session().set("/app", br#"{"n":7}"#);
    fixture.session().set("/app/other", br#"{"by":"hand"}"#);

    let form = user.post(&user.page("/orders/heal"), "path=/app/other");
    assert_eq!(status(&form), "200", "{form}");
    assert!(form.contains("Nothing was done yet"), "{form}");
    assert!(fixture.session().text("/app/other").contains("hand"));
    assert!(form.contains("0 to create, 1 to change"), "{form}");
    let outcome = user.outcome(&user.post(&form, ""));
    assert!(outcome.contains(">done<"), "{outcome}");
    assert_eq!(fixture.session().json("/app")["n"], 7);
    assert!(!fixture.session().text("/app/other").contains("hand"));
}

#[test]
fn host_that_is_edited_after_the_preview_gets_its_own() {
    let (_fixture, _, _daemon, user) = served("");
    let response = user.post(&user.page("/orders/drain?host=web-1"), "host=web-2");
    assert_eq!(status(&response), "409", "{response}");
    assert!(response.contains("name=\"host\" value=\"web-2\""), "{response}");
}

#[test]
fn several_clusters_roll_back_only_to_a_named_commit() {
    let (_fixture, _, _daemon, user) = served("");
    let form = user.page("/fleet/rollback?target=1");
    assert!(form.contains("is not a commit id"), "{form}");
    assert!(!form.contains("name=\"reason\""), "{form}");
}

#[test]
fn stop_does_not_hide_an_invalid_commit() {
    let (fixture, _, _daemon, user) = served("");
    fixture.run("stop --reason test").expect(0);
    fixture.commit_tree("/app\n  n = = 3\n");
    for address in ["/orders/resume", "/orders/sync"] {
        let page = user.page(address);
        assert!(page.contains("TK0201"), "{address}: {page}");
    }
}

#[test]
fn resume_is_not_offered_without_a_stop() {
    let (_fixture, _, _daemon, user) = served("");
    let form = user.page("/orders/resume");
    assert!(form.contains("nothing is stopped"), "{form}");
    assert!(!form.contains("name=\"reason\""), "{form}");
}

#[test]
fn result_names_commits_by_their_short_ids() {
    let (_fixture, first, _daemon, user) = served("");
    let form = user.page(&format!("/orders/rollback?target={first}"));
    let outcome = user.outcome(&user.post(&form, ""));
    assert!(
        outcome.contains(&first[..12]) && !outcome.contains(&first),
        "{outcome}"
    );
}

#[test]
fn stage_asks_again_for_a_target_that_it_refuses() {
    let fixture = Fixture::builder().clusters(&["prod-1"]).build();
    fixture.configure_clusters("[[stage]]\nname = 'prod'\napprove = true\n");
    let commit = fixture.commit_tree("/app\n");
    let (_daemon, user) = serve(&fixture);
    wait("the fetch", || user.page("/api/v1/fleet").contains(&commit));

    let form = user.page(&format!("/fleet/rollback?stage=prod&target={commit}"));
    assert!(form.contains("can roll back only to"), "{form}");
    assert!(
        form.contains(&format!("name=\"target\" value=\"{commit}\" auto")),
        "{form}"
    );
    assert!(user.page("/fleet").contains("\"/clusters/prod-1/activity\""));
}
