//! A bad week on the pipeline page, with Apache ZooKeeper.
//!
//! With `TREEKEEPER_TEST_PICTURES` set to a directory, it saves a picture of each state there; see `scripts/pictures`.

use std::fs;
use std::path::Path;

use base64::Engine;
use serde_json::{Value, json};
use treekeeper_testkit::launcher::ZooKeeper;

use super::driver::{Browser, Setup, wait};
use super::pages::assert_usable;
use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

const STAGES: &str =
    "[[stage]]\nname = 'dev'\nsoak = '4s'\n[[stage]]\nname = 'prod'\napprove = true\nmax_parallel = 1\n";

struct Week {
    fixture: Fixture,
    browser: Browser,
}

impl Week {
    fn see(&self, text: &str) {
        wait(text, || self.browser.text().contains(text));
    }

    fn push(&self, subject: &str, workers: usize) -> String {
        let repository = &self.fixture.repository;
        fs::write(
            repository.path().join("app.zk"),
            format!("/app\n  workers = {workers}\n"),
        )
        .expect("a work tree");
        repository.git(&["add", "app.zk"]);
        // The pictures should not show the fixed date of other tests.
        let today = "alias.today=!env -u GIT_AUTHOR_DATE -u GIT_COMMITTER_DATE git commit";
        repository.git(&["-c", today, "today", "--quiet", "-m", subject]);
        repository.git(&["rev-parse", "HEAD"])
    }

    /// Clicks the button with this label.
    fn open_form(&self, label: &str) {
        self.browser.click(&format!("a[aria-label='{label}']"));
        self.see("In a terminal");
    }

    fn submit(&self, reason: &str) {
        self.browser.fill("#reason", reason);
        self.browser.click("main form button");
    }

    fn approve(&self, commit: &str) {
        self.open_form(&format!("Approve prod {commit:.12}"));
        self.submit("reviewed");
    }

    /// Makes the health check of a cluster fail, or pass again.
    fn set_failing(&self, cluster: &str, is_failing: bool) {
        self.fixture
            .treekeeper
            .file(cluster, if is_failing { "HTTP 503 from the shop" } else { "" });
    }

    fn resize(&self, width: u32) {
        let size = json!({ "width": width, "height": 600, "deviceScaleFactor": 1, "mobile": false });
        self.browser.control("Emulation.setDeviceMetricsOverride", &size);
    }

    /// Returns the name of the stage whose card is at the top left in a window of this width.
    fn first_stage(&self, width: u32) -> Value {
        self.resize(width);
        self.browser.run(
            "const cards = [...document.querySelectorAll('.stage')];
             cards.sort((one, other) => one.offsetTop - other.offsetTop || one.offsetLeft - other.offsetLeft);
             return cards[0].querySelector('h2').textContent",
        )
    }

    /// Checks the open page on a desktop and on a phone, and in both themes.
    fn look(&self, name: &str) {
        for (width, theme) in [(360, "dark"), (1280, "light")] {
            let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": theme }] });
            self.browser.control("Emulation.setEmulatedMedia", &media);
            self.resize(width);
            if let Some(directory) = std::env::var_os("TREEKEEPER_TEST_PICTURES") {
                self.browser
                    .run("document.documentElement.style.scrollbarGutter = 'auto'");
                let height = self.browser.run("return document.documentElement.scrollHeight");
                let clip = json!({ "x": 0, "y": 0, "width": width, "height": height, "scale": 1 });
                let wanted = json!({ "captureBeyondViewport": true, "clip": clip });
                let taken = self.browser.control("Page.captureScreenshot", &wanted);
                let png = base64::prelude::BASE64_STANDARD.decode(taken["data"].as_str().expect("a picture"));
                let file = Path::new(&directory).join(format!("{name}-{theme}-{width}.png"));
                fs::write(file, png.expect("Base64")).expect("a directory for pictures");
            }
            assert_usable(&self.browser, width, name);
        }
    }

    /// The commit passes in prod-1 and fails in prod-2, so prod-3 never gets it.
    fn fail_in_one_cluster(&self) -> String {
        let bad = self.push("Raise the workers to 64", 64);
        self.open_form(&format!("Approve prod {bad:.12}"));
        self.see("Raise the workers to 64");
        self.look("approval");
        self.submit("reviewed");
        self.see("prod-2 (failed)");
        self.see("suspect");
        self.see("out of memory");
        self.look("failure");
        assert_eq!(self.first_stage(360), "prod");
        assert_eq!(self.first_stage(1280), "dev");
        self.browser.click("a[href='/clusters/prod-2/']");
        self.see("workers = 8 -> 64");
        self.see("Last deployments");
        self.look("overview");
        self.browser.press("Fleet");
        self.browser.press("Raise the workers to 64");
        self.see("Health checks");
        self.look("commit");
        self.browser.press("Fleet");
        bad
    }

    fn stop_without(&self, down: &mut ZooKeeper) {
        down.kill();
        self.see("unreachable");
        self.open_form("Stop prod");
        self.submit("the shop is down");
        self.see("prod-3: cannot reach ZooKeeper");
        self.see("Done in 2 of 3 clusters; the stop is stored for prod-3");
        self.look("stop");
        assert!(self.fixture.version_of("prod-1").is_null() && self.fixture.version_of("prod-2").is_null());
        self.see("stopped");
        assert!(self.browser.has("a[aria-label='Resume prod']"));
        self.look("stopped");
        down.start_again();
        let status = || self.fixture.run("status --cluster prod-3").stdout;
        wait("the stop of prod-3", || status().contains("the shop is down"));
    }

    fn roll_back(&self, good: &str, bad: &str) {
        assert!(
            !self
                .browser
                .has(&format!("a[aria-label='Roll back prod {bad:.12}']"))
        );
        self.open_form(&format!("Roll back prod {good:.12}"));
        self.see("Nothing to change");
        self.look("rollback");
        self.browser.click("input[name=confirmed]");
        self.submit("64 workers are too many");
        for cluster in ["prod-1", "prod-2"] {
            wait("the rollback", || self.fixture.version_of(cluster) == good);
            assert_eq!(self.fixture.json(cluster, "/app")["workers"], 8);
        }
        self.see("pinned");
        self.look("rolled-back");
    }

    /// Returns the fix, which first fails in dev for a cause of its own.
    fn retry_a_false_alarm(&self) -> String {
        self.set_failing("dev-1", true);
        let fix = self.push("Settle for 16 workers", 16);
        self.see("dev-1 (failed)");
        self.see("HTTP 503 from the shop");
        self.look("false-alarm");
        self.set_failing("dev-1", false);
        self.open_form(&format!("Retry {fix:.12}"));
        self.submit("the load balancer was down");
        self.see("\"Settle for 16 workers\" is waiting for approval");
        fix
    }
}

/// Returns a `[health]` section: prod-2 cannot run 64 workers, and a file can make any cluster fail.
fn health(treekeeper: &Treekeeper) -> String {
    let (home, program) = (treekeeper.home().display(), env!("CARGO_BIN_EXE_treekeeper"));
    let check = format!(
        "! grep -s . {home}/$TREEKEEPER_CLUSTER && if test $TREEKEEPER_CLUSTER = prod-2 && {program} --config /dev/null \
         -z $TREEKEEPER_ZOOKEEPER get /app | grep -q 64; then echo out of memory; exit 1; fi"
    );
    format!(
        "[health]\nrun = ['sh', '-c', {check:?}]\nevery = '500ms'\ntimeout = '30s'\nperiod = '1s'\nfailures = 2\n"
    )
}

#[test]
fn operator_recovers_a_fleet_from_failures_on_the_pipeline_page() {
    let [steady, mut shaky] = [(); 2].map(|()| ZooKeeper::start_with(&[], &[]));
    let chroot = |name| {
        (
            name,
            if name == "prod-3" {
                shaky.chroot()
            } else {
                steady.chroot()
            },
        )
    };
    let mut fixture = Fixture::builder()
        .clusters_on(["dev-1", "prod-1", "prod-2", "prod-3"].map(chroot))
        .build();
    fixture.treekeeper = fixture
        .treekeeper
        .with_environment("TREEKEEPER_ACTOR", "treekeeper@ops-1");
    fixture.configure_clusters(&(health(&fixture.treekeeper) + STAGES));
    let week = Week {
        fixture,
        browser: Browser::start(Setup::default()),
    };
    week.browser
        .control("Emulation.setScrollbarsHidden", &json!({ "hidden": true }));
    let good = week.push("Run the shop with 8 workers", 8);
    let token = week.fixture.token("ada --role admin");
    let (_daemon, address) = week.fixture.serve(&["--poll", "1s", "--tokens", "tokens"]);
    week.browser.open(&format!("http://{address}/"));
    week.browser.fill("#token", &token);
    week.browser.press("Sign in");
    week.approve(&good);
    week.fixture.wait_for_verdict("prod-3", &good, "passed");
    week.see("Nothing needs attention");

    let bad = week.fail_in_one_cluster();
    week.stop_without(&mut shaky);
    week.roll_back(&good, &bad);
    let fix = week.retry_a_false_alarm();
    week.look("pipeline");

    week.open_form("Unpin prod");
    week.submit("the fix is ready");
    week.see("Unpinned");
    assert_eq!(
        week.fixture.version_of("prod-1"),
        good,
        "a retry skips no approval"
    );
    week.approve(&fix);
    week.fixture
        .run(&format!("fleet --commit {fix} --wait prod"))
        .expect(0);
    week.see("Nothing needs attention");
    week.look("fixed");
    assert_eq!(week.fixture.json("prod-2", "/app")["workers"], 16);
}
