//! Pages that stay open in Chromium behind nginx are never green during an outage, and recover by themselves.

use std::fs;
use std::time::Instant;

use treekeeper_testkit::launcher::free_ports;

use crate::driver::{Browser, Setup, wait};
use crate::parts::nginx;
use crate::support::commands::machine::machine;
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::link::{Link, LinkState};

const PAGES: [&str; 13] = [
    "/",
    "/fleet",
    "/fleet/commit?revision=main",
    "/plan",
    "/drift",
    "/tree?path=/app",
    "/tree?path=/app&tab=files",
    "/tree?text=workers",
    "/hosts",
    "/history",
    "/history/1",
    "/activity",
    "/orders/rollback?target=1",
];

/// Returns the texts of the visible elements that have the color of success.
const GREEN: &str = "const isGreen = (it) => ['color', 'borderLeftColor', 'borderTopColor']\
    .some((name) => getComputedStyle(it)[name] === 'rgb(17, 101, 58)');\
    return [...document.querySelectorAll('body *')].filter((it) => it.checkVisibility() && isGreen(it))\
    .map((it) => it.innerText)";

/// A window for each page.
struct Wall {
    browser: Browser,
    windows: Vec<String>,
}

impl Wall {
    /// Waits until every page meets a condition, without touching any.
    fn wait_for(&self, what: &str, condition: impl Fn(&str) -> bool) {
        let began = Instant::now();
        for (window, page) in self.windows.iter().zip(PAGES) {
            self.browser.turn_to(window);
            wait(&format!("{what} on {page}"), || condition(page));
        }
        eprintln!("{what}: {:.1?}", began.elapsed());
    }

    fn wait_for_trouble(&self, what: &str, words: &str) {
        self.wait_for(what, |_| {
            self.browser.text().contains(words) && self.browser.run(GREEN) == serde_json::json!([])
        });
    }

    fn wait_for_recovery(&self) {
        self.wait_for("recovery", |page| {
            let is_well = if page.starts_with("/fleet") {
                self.browser.has(".tag.good")
            } else {
                self.browser.texts("#state.good") == ["ok"]
            };
            let text = self.browser.text();
            is_well
                && !self.browser.has(".stale")
                && !text.contains("unavailable")
                && !text.contains("failing")
                && !text.contains("out of date")
        });
    }
}

#[test]
fn no_page_is_green_during_an_outage_and_each_recovers() {
    let mut fixture = Fixture::builder().clusters(&["prod-1"]).build();
    let direct = fixture.connect().to_owned();
    let link = Link::to(&direct);
    let host = machine(&fixture, "web", "true");
    fixture.clusters.get_mut("prod-1").unwrap().connect = link.connect(&direct);
    fixture.configure_clusters("[[stage]]\nname = 'prod'\n");
    let token = fixture.token("ada --role admin");

    let ports = free_ports(2);
    let listen = format!("127.0.0.1:{}", ports[1]);
    let serve = || {
        let arguments = ["serve", "--listen", &listen, "--poll", "1s", "--tokens", "tokens"];
        let mut daemon = Foreground::start_with_messages(&fixture.treekeeper, &arguments);
        daemon.line_with("treekeeper serves http://");
        daemon
    };
    let daemon = serve();
    fixture.wait_for_verdict("prod-1", &fixture.push(1), "passed");
    let _agent = Foreground::start_with_messages(&host, &["agent"]);
    fixture.wait_for_verdict("prod-1", &fixture.push(2), "passed");
    let site = format!(
        "server {{ listen 127.0.0.1:{}; location / {{ proxy_pass http://{listen}; proxy_set_header Host $http_host; }} }}",
        ports[0]
    );
    let _nginx = nginx(fixture.treekeeper.home(), ports[0], &site);

    let browser = Browser::start(Setup::default());
    let url = |page: &str| format!("http://127.0.0.1:{}{page}", ports[0]);
    browser.open(&url("/login"));
    browser.fill("#token", &token);
    browser.press("Sign in");
    wait("the overview", || browser.address() == url("/"));
    wait("the color of success", || {
        browser.run(GREEN) != serde_json::json!([])
    });
    let open = |page| {
        let window = browser.new_window();
        browser.open(&url(page));
        browser.run("window.isSame = true");
        window
    };
    let windows = PAGES.map(open).into();
    let wall = Wall { browser, windows };
    wall.wait_for_recovery();

    for (what, state) in [
        ("a cut link", LinkState::Cut),
        ("a frozen link", LinkState::Frozen),
    ] {
        link.set(state);
        wall.wait_for_trouble(what, "unreachable");
        link.set(LinkState::Open);
        wall.wait_for_recovery();
    }

    // The verdicts stay true while git is down, but nothing says that the cluster is up to date.
    let repository = fixture.repository.path();
    fs::rename(&repository, repository.with_extension("away")).unwrap();
    wall.wait_for("git's failure", |page| {
        let is_told =
            page.starts_with("/orders") || wall.browser.text().contains("git fetch has been failing");
        is_told
            && !wall
                .browser
                .has("#state.good, .now.good, .stage.good, .good[title=sync]")
    });
    fs::rename(repository.with_extension("away"), &repository).unwrap();
    wall.wait_for_recovery();

    daemon.signal("-STOP");
    wall.wait_for_trouble("a frozen daemon", "has not been current since");
    daemon.signal("-CONT");
    wall.wait_for_recovery();

    drop(daemon);
    wall.wait_for_trouble("a killed daemon", "has not been current since");
    let _daemon = serve();
    wall.wait_for_recovery();
    wall.wait_for("the first load", |_| {
        wall.browser.run("return window.isSame") == true
    });
}
