//! What people can order from a page, and who may.

use std::fmt::Write as _;

use insta::assert_snapshot;

use super::driver::{Browser, Setup, wait};
use super::site::{Site, TREE};

/// Sends a form, and waits for what became of the order.
fn send(browser: &Browser, answer: &str) {
    browser.click("main form button");
    wait(answer, || browser.text().contains(answer));
}

#[test]
fn admin_can_run_actions_from_the_dashboard() {
    let mut site = Site::new(&["--drift", "report"]);
    let browser = Browser::start(Setup::default());
    site.log_in(&browser, "admin");
    let first = site.repository.git(&["rev-parse", "HEAD"]).trim().to_owned();

    browser.press("Stop");
    browser.fill("#reason", "fire");
    send(&browser, "ALL STOP: syncs");
    assert!(site.session.text("/hosts").contains("null"));
    // The page changes by itself: nothing is loaded again.
    wait("the way back", || browser.has("a[href='/orders/resume']"));
    browser.click("a[href='/orders/resume']");
    send(&browser, "Resumed");
    assert!(site.session.text("/hosts").contains(&first));

    browser.open(&site.url("/orders/pause"));
    browser.click("#until option[value='8h']");
    wait("the command of the choice", || {
        browser.text().contains("--sync --until 8h")
    });
    browser.fill("#reason", "a move");
    send(&browser, "Automatic syncs are paused until");
    let second = site.repository.commit(&[(
        "shop.zk",
        "/shop : web shop\n  workers = 7\n  /database\n  /preview\n",
    )]);
    wait("the commit", || {
        browser.open(&site.url("/plan"));
        browser.text().contains("workers = 2 -> 7")
    });
    let subject = site.repository.git(&["log", "-1", "--format=%s"]);
    assert_eq!(browser.texts("main .commit b"), [subject.trim()]);
    browser.press("Sync now");
    wait("the confirmation", || browser.has("section.order"));
    assert_eq!(browser.texts("main .commit b"), [subject.trim()]);
    send(&browser, &format!("Synced to {second:.12}"));
    wait("the sync", || site.session.text("/hosts").contains(&second));
    assert!(site.session.text("/shop").contains('7'));

    wait("the history", || {
        browser.open(&site.url("/history"));
        browser.has("a[aria-label^='Roll back to']")
    });
    browser.click("a[aria-label^='Roll back to']");
    // Its plan comes first.
    wait("the plan", || browser.text().contains("workers = 7 -> 2"));
    browser.fill("#reason", "a mistake");
    send(&browser, "Rolled back to");
    wait("the rollback", || site.session.text("/hosts").contains(&first));

    browser.open(&site.url("/orders/unpin"));
    let form = browser.text();
    assert!(
        form.contains("workers = 2 -> 7") && form.contains("was rolled back"),
        "{form}"
    );
    assert!(!form.contains("Currently blocked"), "{form}");
    send(&browser, "Unpinned: ");
    site.session.set("/shop/database", br#"{"pool":99}"#);
    wait("the drift", || {
        browser.open(&site.url("/drift"));
        browser.text().contains("pool: live 99, git 10")
    });
    browser.press("Heal");
    send(&browser, "Healed to");
    wait("the heal", || site.session.text("/shop/database").contains("10"));

    browser.open(&site.url("/orders/abort"));
    browser.fill("#reason", "for nothing");
    send(&browser, "Nothing to abort");
    browser.press("End the pause");
    send(&browser, "no longer paused");
    wait("the newest commit", || {
        site.session.text("/hosts").contains(&second)
    });
}

#[test]
fn action_forms_are_shown_only_to_authorized_roles() {
    let mut site = Site::new(&[]);
    let mut table = String::new();
    for role in ["viewer", "operator", "admin"] {
        let cookie = site.cookie(role);
        for order in [
            "stop", "resume", "pause", "rollback", "unpin", "heal", "sync", "abort",
        ] {
            let page = site.exchange(&format!("GET /orders/{order}"), &cookie, "");
            let refusal = page.split_once("<p class=\"bad\">").map(|(_, rest)| rest);
            let said = if page.contains(&format!("action=\"/orders/{order}\"")) {
                "a form"
            } else {
                refusal
                    .map(|rest| rest.trim_start_matches("This action is not available: "))
                    .and_then(|rest| rest.split('<').next())
                    .unwrap_or("nothing")
            };
            writeln!(table, "{role}, {order}: {said}").expect("a String takes it");
        }
    }
    assert_snapshot!(table, @"
    viewer, stop: viewer has the role viewer, but this action requires operator.
    viewer, resume: viewer has the role viewer, but this action requires admin.
    viewer, pause: viewer has the role viewer, but this action requires operator.
    viewer, rollback: viewer has the role viewer, but this action requires admin.
    viewer, unpin: viewer has the role viewer, but this action requires admin.
    viewer, heal: viewer has the role viewer, but this action requires admin.
    viewer, sync: viewer has the role viewer, but this action requires operator.
    viewer, abort: viewer has the role viewer, but this action requires operator.
    operator, stop: a form
    operator, resume: operator has the role operator, but this action requires admin.
    operator, pause: a form
    operator, rollback: operator has the role operator, but this action requires admin.
    operator, unpin: operator has the role operator, but this action requires admin.
    operator, heal: operator has the role operator, but this action requires admin.
    operator, sync: a form
    operator, abort: a form
    admin, stop: a form
    admin, resume: nothing is stopped, and no host deploys are paused.
    admin, pause: a form
    admin, rollback: a form
    admin, unpin: a form
    admin, heal: a form
    admin, sync: a form
    admin, abort: a form
    ");
}

/// Whoever asks for what isn't there learns why, and still has the way to a stop.
#[test]
fn invalid_rollback_target_shows_an_error_and_keeps_the_stop_link() {
    let mut site = Site::new(&[]);
    let headers = site.cookie("admin") + "Accept: text/html\r\n";
    let ask = |target: &str| site.exchange(&format!("GET /orders/rollback?target={target}"), &headers, "");
    let beyond = ask("99");
    assert!(
        beyond.starts_with("HTTP/1.1 404") && beyond.contains("the history contains only"),
        "{beyond}"
    );
    let unknown = ask("nothing");
    assert!(
        unknown.contains("nothing is not a branch, tag or commit"),
        "{unknown}"
    );
    assert!(!unknown.contains("name=\"reason\""), "{unknown}");
    for page in [beyond, unknown] {
        assert!(page.contains("href=\"/orders/stop\""), "{page}");
    }
}

/// Rewrites `beat` of the managed `/shop`, as an application would.
fn beat(site: &Site, beat: u32) {
    let mut shop = site.session.json("/shop");
    shop["beat"] = beat.into();
    site.session.set("/shop", shop.to_string().as_bytes());
}

#[test]
fn znode_that_keeps_changing_blocks_no_form() {
    let mut site = Site::new(&["--drift", "report", "--sync", "manual"]);
    let browser = Browser::start(Setup::default());
    site.log_in(&browser, "admin");
    browser.open(&site.url("/orders/sync"));
    send(&browser, "(branch main");
    wait("the sync", || site.session.exists("/shop"));

    // The end of a hold writes no znode.
    site.treekeeper.run(&["stop"]).expect(0);
    beat(&site, 1);
    browser.open(&site.url("/orders/resume"));
    beat(&site, 2);
    send(&browser, "Resumed");

    // A heal replaces the value, so it needs the operator's consent.
    browser.open(&site.url("/orders/heal"));
    beat(&site, 3);
    send(&browser, "another client has changed /shop");
    browser.click("input[name='unbound']");
    beat(&site, 4);
    send(&browser, "Healed to");
    assert!(!site.session.text("/shop").contains("beat"));

    // A sync keeps the value, and is bound to its commit.
    let push = |workers: u32| {
        site.repository.commit(&[(
            "shop.zk",
            &TREE.replace("workers = 2", &format!("workers = {workers}")),
        )])
    };
    push(7);
    browser.open(&site.url("/orders/sync"));
    let last = push(8);
    beat(&site, 5);
    send(&browser, "another commit has replaced the one that you reviewed");
    beat(&site, 6);
    send(&browser, &format!("Synced to {last:.12}"));
    assert_eq!(site.session.json("/shop")["beat"], 6);
}

#[test]
fn part_of_a_large_plan_has_no_button_and_keeps_the_reason() {
    let mut site = Site::new(&[]);
    let browser = Browser::start(Setup {
        width: 360,
        ..Setup::default()
    });
    site.log_in(&browser, "admin");
    site.treekeeper
        .run(&["pause", "--sync", "--until", "1h"])
        .expect(0);
    let children = String::from_iter((0..300).map(|number| format!("  /n{number}\n")));
    site.repository
        .commit(&[("many.zk", &format!("/many\n{children}"))]);

    browser.open(&site.url("/orders/sync"));
    let height = browser.run("return document.querySelector('header .stop').offsetHeight");
    assert!(height.as_u64().unwrap() >= 44, "{height}");

    browser.fill("#reason", "more & more");
    browser.click("details.root summary");
    browser.press("Show 301 changes");
    wait("the part", || browser.text().contains("a part of the changes"));
    assert!(!browser.has("main form button"));
    browser.press("Return to the form");
    wait("the form", || browser.has("#reason"));
    assert_eq!(
        browser.run("return document.getElementById('reason').value"),
        "more & more"
    );
}
