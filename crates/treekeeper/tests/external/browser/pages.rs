//! Every page: for everybody, at every width, and the same as the commands print.

use serde_json::{Value, json};

use super::driver::{Browser, Setup, wait};
use super::site::{PAGES, Site};

/// What a keyboard sends for the key.
const TAB: char = '\u{e004}';
const ENTER: char = '\u{e007}';

/// Forms, of which each is a page too.
const FORMS: [&str; 4] = [
    "/orders/stop",
    "/orders/pause",
    "/orders/rollback",
    "/orders/heal",
];

/// Returns where axe-core is: `scripts/test-needs` puts it there.
fn axe() -> String {
    let target = std::env::current_exe().expect("a path");
    let found = target
        .ancestors()
        .map(|directory| directory.join("tools/axe.min.js"))
        .find(|file| file.exists());
    let file = found.expect("axe-core is in target/tools: see scripts/test-needs");
    std::fs::read_to_string(file).expect("axe-core is text")
}

/// Has axe-core look at a page, and returns each rule that it breaks with the elements.
const LOOK_AT_PAGE: &str = "
    return axe.run({ resultTypes: ['violations'] }).then((it) =>
        it.violations.map((rule) => [rule.id, rule.nodes.map((node) => node.html + ' ' + node.failureSummary)]))";

/// Asserts that the open page fits into a width and breaks no rule of axe-core.
pub(super) fn assert_usable(browser: &Browser, width: u32, about: &str) {
    let wide = browser.run("return document.documentElement.scrollWidth");
    assert!(wide.as_u64() <= Some(width.into()), "{about} is {wide} px wide");
    // As a script of the browser, not of the page, which forbids it.
    assert_eq!(browser.run(&(axe() + LOOK_AT_PAGE)), json!([]), "{about}");
}

#[test]
fn every_page_fits_the_viewport_and_is_accessible() {
    let mut site = Site::new(&[]);
    site.session
        .create("/hosts/web-1", b"{\"version\":\"older\",\"error\":\"disk full\"}");
    site.repository.commit(&[("shop.zk", "/shop\n  workers = 3\n")]);
    site.session.set("/shop/database", br#"{"pool":99}"#);
    for (width, is_dark) in [(1280, false), (360, true)] {
        let browser = Browser::start(Setup {
            width,
            is_dark,
            ..Setup::default()
        });
        site.log_in(&browser, if is_dark { "admin" } else { "viewer" });
        browser.complaints();
        for page in PAGES.iter().chain(FORMS.iter().filter(|_| is_dark)) {
            browser.open(&site.url(page));
            let about = format!("{page} at {width} px");
            assert!(browser.has("h1"), "{about}: {}", browser.text());
            assert!(!browser.source().contains("canary"), "{about}");
            assert_usable(&browser, width, &about);
            assert_eq!(browser.complaints(), [] as [String; 0], "{about}");
        }
    }
}

#[test]
fn every_page_works_without_scripts() {
    let mut site = Site::new(&[]);
    let browser = Browser::start(Setup {
        has_scripts: false,
        ..Setup::default()
    });
    site.log_in(&browser, "operator");
    for (page, text) in [
        ("Plan", "Nothing to change"),
        ("Drift", "Nothing to change"),
        ("Tree", " children"),
        ("History", "web shop"),
        ("Activity", "Activity"),
        ("Overview", "Up to date"),
    ] {
        browser.press(page);
        if page != "History" {
            wait(text, || browser.text().contains(text));
        }
        assert!(browser.has("main section"), "{page}");
    }
    browser.press("Stop");
    browser.fill("#reason", "fire");
    browser.press("Stop the cluster");
    wait("the answer", || browser.text().contains("ALL STOP: syncs"));
    assert!(site.session.text("/hosts").contains("null"));
}

/// A person without a mouse reaches everything, and sees where the focus is.
#[test]
fn dashboard_is_usable_with_only_a_keyboard() {
    let mut site = Site::new(&[]);
    let browser = Browser::start(Setup::default());
    site.log_in(&browser, "operator");
    browser.open(&site.url("/"));
    let focused = || {
        let text = browser.run("return document.activeElement.textContent.trim()");
        text.as_str().unwrap_or_default().to_owned()
    };
    browser.keys(&[TAB]);
    assert_eq!(focused(), "Skip to the content");
    let outline = "return getComputedStyle(document.activeElement).outlineStyle";
    let mut seen = Vec::new();
    while focused() != "Stop" {
        browser.keys(&[TAB]);
        assert_ne!(browser.run(outline), json!("none"), "{}", focused());
        seen.push(focused());
        assert!(seen.len() < 30, "{seen:?}");
    }
    assert!(seen.iter().any(|text| text == "History"), "{seen:?}");
    browser.keys(&[ENTER]);
    wait("the form", || browser.address().ends_with("/orders/stop"));
    wait("the reason", || {
        browser.run("return document.activeElement.id") == "reason"
    });
    browser.keys(&['f', 'i', 'r', 'e', ENTER]);
    wait("the answer", || browser.text().contains("ALL STOP: syncs"));
}

/// What a page says is what the commands print at the same moment.
#[test]
fn page_content_matches_command_output() {
    let mut site = Site::new(&["--sync", "manual"]);
    let browser = Browser::start(Setup::default());
    site.log_in(&browser, "viewer");
    site.session
        .create("/hosts/web-1", site.session.text("/hosts").as_bytes());
    site.session.set("/shop/database", br#"{"pool":99}"#);
    let tree = "/shop : web shop\n  workers = 3\n  password = 'canary'\n  /database\n    pool = 10\n  /new\n";
    site.repository.commit(&[("shop.zk", tree)]);
    wait("the commit", || {
        browser.open(&site.url("/"));
        browser.text().contains("newest")
    });
    let squeezed = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");

    let status = site.treekeeper.stdout(&["status", "--json"]);
    let status: Value = serde_json::from_str(&status).expect("JSON");
    let commit = status["commit"].as_str().expect("a commit");
    let page = browser.text();
    assert!(page.contains(&commit[..12]), "{page}");
    assert!(
        page.contains("1 of 1 converged") && status["hosts"][0]["behind"] == false,
        "{page}"
    );

    for (path, command) in [
        ("/plan", &["plan", "--on-drift", "keep"][..]),
        ("/drift", &["diff"]),
    ] {
        browser.open(&site.url(path));
        let page = squeezed(&browser.text());
        let printed = site.treekeeper.stdout(command);
        for line in printed.lines() {
            let line = line.trim_start_matches(['+', '~', '-', ' ']);
            let line = line.split("  (").next().unwrap_or_default();
            if !line.is_empty() && !line.ends_with(':') {
                assert!(
                    page.contains(&squeezed(line)),
                    "{path}: {line:?} is not in {page}"
                );
            }
        }
    }

    browser.open(&site.url("/history"));
    let history = site.treekeeper.stdout(&["history", "--json"]);
    let history: Value = serde_json::from_str(&history).expect("JSON");
    let page = browser.text();
    for deployment in history["deployments"].as_array().expect("a list") {
        let commit = deployment["commit"].as_str().expect("a commit");
        assert!(page.contains(&commit[..12]), "{page}");
        assert!(
            page.contains(deployment["by"].as_str().expect("somebody")),
            "{page}"
        );
    }
}
