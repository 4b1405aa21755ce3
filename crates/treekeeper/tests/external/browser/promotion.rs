//! A commit's way from dev to prod on the fleet's page, with each stage on its own Apache ZooKeeper.

use treekeeper_testkit::launcher::ZooKeeper;

use super::driver::{Browser, Setup, wait};
use crate::support::fixture::Fixture;

#[test]
fn a_failed_commit_is_rolled_back_and_its_fix_is_approved_for_prod() {
    let [dev, prod] = [(); 2].map(|()| ZooKeeper::start_with(&[], &[]));
    let fixture = Fixture::builder()
        .clusters_on([
            ("dev-1", dev.chroot()),
            ("prod-1", prod.chroot()),
            ("prod-2", prod.chroot()),
        ])
        .build();
    let good = fixture.push(1);
    fixture.configure_clusters("");
    fixture
        .clusters
        .keys()
        .for_each(|name| drop(fixture.run(&format!("sync --cluster {name}")).expect(0)));
    let stages = "[[stage]]\nname = 'dev'\nsoak = '8s'\n[[stage]]\nname = 'prod'\napprove = true\n";
    fixture.configure_clusters(&(fixture.health("400ms", "rollback") + stages));
    let token = fixture.token("ada --role operator");
    let (_daemon, address) = fixture.serve(&["--poll", "1s", "--tokens", "tokens"]);

    let browser = Browser::start(Setup::default());
    browser.open(&format!("http://{address}/"));
    browser.fill("#token", &token);
    browser.press("Sign in");
    let see = |text: &str| wait(text, || browser.text().contains(text));
    see("Up to date.");
    browser.complaints();
    assert_eq!(browser.texts(".stage h2"), ["dev", "prod"]);

    let bad = fixture.push(0);
    see("\"Edit\" was rolled back: the health check exited with 1 (no workers)");
    see("\"Edit\" will not be deployed: the commit failed in dev-1");
    assert_eq!(fixture.json("dev-1", "/app")["workers"], 1);

    let fix = fixture.push(2);
    see("\"Edit\" is healthy");
    see("\"Edit\" is waiting for approval in stage prod");
    assert_eq!(
        [fixture.version_of("prod-1"), fixture.version_of("prod-2")],
        [&good[..]; 2]
    );
    browser.press("Approve");
    see("Commits that this action admits");
    see("prod-1, prod-2");
    see("workers");
    browser.click("main form button");
    wait("prod", || browser.texts(".stage .cause") == ["Up to date."; 2]);
    assert_eq!(fixture.json("prod-2", "/app")["workers"], 2);
    assert!(fixture.verdict("prod-1", &bad).is_null());

    browser.click("a[href='/clusters/prod-2/']");
    see("Up to date.");
    browser.click("nav a[href='/clusters/prod-2/activity']");
    see(&format!("Approved {fix:.12} for stage prod"));
    assert_eq!(browser.complaints(), [""; 0]);
}

#[test]
fn pinned_stage_offers_a_promotion_and_a_form_keeps_its_command_after_back() {
    let fixture = Fixture::builder().clusters(&["dev-1", "prod-1"]).build();
    fixture.configure_clusters("");
    for workers in [1, 2] {
        fixture.push(workers);
        for name in fixture.clusters.keys() {
            fixture.run(&format!("sync --cluster {name}")).expect(0);
        }
    }
    fixture.configure_clusters("[[stage]]\nname = 'dev'\nsoak = '1h'\n[[stage]]\nname = 'prod'\n");
    fixture.run("rollback 1 --cluster prod-1").expect(0);
    let hotfix = fixture.push(3);

    let token = fixture.token("ada --role admin");
    let (_daemon, address) = fixture.serve(&["--poll", "1s", "--tokens", "tokens"]);
    let browser = Browser::start(Setup::default());
    browser.open(&format!("http://{address}/"));
    browser.fill("#token", &token);
    browser.press("Sign in");

    let promotion = format!("a[href='/fleet/promote?stage=prod&commit={hotfix}']");
    wait("the promotion", || browser.has(&promotion));
    browser.click(&promotion);
    wait("the pin", || {
        browser
            .text()
            .contains("nothing is deployed yet, because the cluster is pinned")
    });

    browser.open(&format!("http://{address}/fleet/stop"));
    browser.click("#stage option[value='dev']");
    browser.fill("#reason", "fire");
    browser.click("main form button");
    wait("the stop", || {
        fixture.version_of("dev-1").is_null() && !browser.has("#stage")
    });
    browser.run("history.back()");
    wait("the command", || {
        browser.texts("#command").concat().contains("--stage dev")
    });
}
