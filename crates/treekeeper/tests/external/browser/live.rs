//! Pages that are left open: they follow, cost one stream, and say so when they can't.

use serde_json::json;

use super::driver::{Browser, Setup, wait};
use super::site::{Site, TREE};

/// Tabs that hold the lock under which one of them listens, and those that wait for it.
const LISTENERS: &str = "return navigator.locks.query().then((it) => [it.held.length, it.pending.length])";

#[test]
fn six_tabs_share_one_event_stream_and_all_update() {
    let mut site = Site::new(&[]);
    let browser = Browser::start(Setup::default());
    site.log_in(&browser, "viewer");
    for _ in 0..5 {
        browser.new_tab();
        browser.open(&site.url("/"));
    }
    assert_eq!(browser.tabs().len(), 6);
    wait("one listener", || browser.run(LISTENERS)[0] == json!(1));
    let commit = site.repository.commit(&[(
        "shop.zk",
        "/shop : web shop\n  workers = 3\n  /database\n  /preview\n",
    )]);
    wait("the sync", || site.session.text("/hosts").contains(&commit));
    for tab in browser.tabs() {
        browser.turn_to(&tab);
        wait("the commit", || browser.text().contains(&commit[..12]));
        assert_eq!(browser.run(LISTENERS)[0], json!(1));
    }
}

#[test]
fn page_reports_a_server_outage_and_reconnects() {
    let mut site = Site::new(&[]);
    let browser = Browser::start(Setup::default());
    let browser = &browser;
    site.log_in(browser, "viewer");
    site.daemon.signal("-KILL");
    wait("the message", || {
        browser.text().contains("The server is not responding")
    });
    site.restart();
    wait("the page", || !browser.text().contains("is not responding"));
    assert!(!browser.text().contains("Your session has expired"));
}

#[test]
fn revoking_a_token_closes_the_event_stream() {
    let mut site = Site::new(&[]);
    let browser = Browser::start(Setup::default());
    site.log_in(&browser, "viewer");
    wait("the listener", || browser.run(LISTENERS)[0] == json!(1));
    site.change_tokens("");
    wait("the message", || {
        browser.text().contains("Your session has expired")
    });
    // Nobody asks again and again.
    wait("the end", || browser.run(LISTENERS) == json!([0, 0]));
    browser.press("Sign in");
    wait("the form", || browser.address() == site.url("/login"));
}

#[test]
fn open_pages_follow_a_second_hand_edit_and_keep_their_input() {
    let mut site = Site::new(&[]);
    let browser = Browser::start(Setup::default());
    site.log_in(&browser, "viewer");
    let windows = ["/drift", "/tree?path=/shop/database"].map(|page| {
        let window = browser.new_window();
        browser.open(&site.url(page));
        window
    });
    browser.fill("#text", "half a wo");

    for pool in [4711, 4712] {
        site.session
            .set("/shop/database", format!("{{\"pool\":{pool}}}").as_bytes());
        for window in &windows {
            browser.turn_to(window);
            wait("the edit", || {
                browser.text().contains(&pool.to_string()) && browser.texts("#state.wait") == ["drifted"]
            });
        }
    }
    assert_eq!(browser.run("return document.activeElement.value"), "half a wo");
}

#[test]
fn form_keeps_its_preview_and_says_that_it_is_out_of_date() {
    let mut site = Site::new(&["--sync", "manual"]);
    let browser = Browser::start(Setup::default());
    site.log_in(&browser, "admin");
    let commit = |workers: usize| {
        site.repository
            .commit(&[("shop.zk", &TREE.replace("= 2", &format!("= {workers}")))])
    };
    commit(4711);
    browser.open(&site.url("/orders/sync"));
    let binding = "return document.querySelector('[name^=shown]').value";
    let shown = browser.run(binding);

    commit(4712);
    wait("the message", || {
        browser.text().contains("This preview is out of date")
    });
    assert!(browser.text().contains("4711") && !browser.text().contains("4712"));
    assert_eq!(browser.run(binding), shown);
    browser.press("Show the new preview");
    wait("the new preview", || browser.text().contains("4712"));
}
