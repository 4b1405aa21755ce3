//! One whole incident, as "A host has failed" in docs/incidents/start.md describes it: two replicas, real agents, a browser.

use serde_json::Value;
use treekeeper_testkit::repository::Repository;

use super::driver::{Browser, Setup, wait};
use super::site::start;
use crate::support::foreground::Foreground;
use crate::support::other_client::OtherClient;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

/// Starts an agent whose deploy fails for a tree without threads.
fn agent(connect: &str, repository: &Repository, name: &str) -> (Foreground, Treekeeper) {
    let machine = Treekeeper::without_repository(connect);
    let (run, path) = (machine.home().join("run"), repository.path());
    let deploy = format!(
        "! git -C {} show \"$TREEKEEPER_VERSION:app.zk\" | grep 'threads = 0'",
        path.display()
    );
    machine.configure(&format!(
        "[agent]\nhost = '{name}'\nrun_directory = {run:?}\ndeploy = ['sh', '-c', {deploy:?}]\n"
    ));
    (Foreground::start_with_messages(&machine, &["agent"]), machine)
}

#[test]
fn failed_canary_is_fixed_from_the_dashboard_after_a_leader_failover() {
    let (connect, repository) = (Server::shared().chroot(), Repository::new());
    let push = |threads: usize| repository.commit(&[("app.zk", &format!("/app\n  threads = {threads}\n"))]);
    let (good, session) = (push(4), OtherClient::connect(&connect));
    let treekeeper = Treekeeper::new(&connect, repository.path());
    treekeeper.configure("[hosts]\ncanary = ['web-1']\n");
    treekeeper.run(&["sync"]).expect(0);
    let _agents = ["web-1", "web-2"].map(|name| agent(&connect, &repository, name));
    let runs = |host: &str, commit: &str| {
        let node = session.try_get(&format!("/hosts/{host}"));
        node.is_some_and(|(data, _)| {
            serde_json::from_slice::<Value>(&data).is_ok_and(|host| host["version"] == commit)
        })
    };
    wait("the hosts", || runs("web-1", &good) && runs("web-2", &good));
    let made = treekeeper
        .run(&["token", "new", "ada", "--role", "admin"])
        .expect(0);
    treekeeper.file("tokens", &made.stdout);
    let replica = |mirror: &str| {
        let line = format!("serve --tokens tokens --poll 1s --session-timeout 2s --tree-directory {mirror}");
        start(
            &treekeeper,
            &line.split(' ').map(str::to_owned).collect::<Vec<_>>(),
            "127.0.0.1:0",
        )
    };
    let (leader, _) = replica("first");
    wait("the leader", || {
        session.exists("/treekeeper/leader") && session.children("/treekeeper/leader").len() == 1
    });
    let (_standby, address) = replica("second");
    let browser = Browser::start(Setup::default());
    let open = |path: &str| browser.open(&format!("http://{address}{path}"));
    let shows = |text: &str| wait(text, || browser.text().contains(text));
    open("/login");
    browser.fill(
        "#token",
        made.stderr.trim_end().rsplit(' ').next().expect("a token"),
    );
    browser.press("Sign in");
    shows("2 of 2 converged");

    let bad = push(0);
    shows("commit failed and is still live");
    shows(&format!("treekeeper rollback {good:.12} --force=stop"));
    shows("0 of 2 converged");
    assert!(runs("web-2", &good));
    let fix = push(8);
    open("/orders/resume");
    shows(&format!("keeps the failed commit {bad:.12}"));
    open("/");
    let deploy = format!("#other-steps a[href*='orders/sync?commit={fix}']");
    wait("the step for the fix", || browser.has(&deploy));
    browser.click("#other-steps summary");

    // The takeover updates the page, which must not swallow a click.
    browser.click_during(&deploy, || {
        let updates = || {
            browser
                .run("return performance.getEntriesByName(location.href).length")
                .as_u64()
        };
        let before = updates();
        leader.signal("-KILL");
        wait("the takeover", || {
            session.children("/treekeeper/leader").len() == 1
        });
        wait("an update of the page", || updates() > before);
    });
    // The form needs a plan and a status while the new leader polls, which together start dozens of git processes. On
    // an overloaded machine that exceeds the server's 5 seconds for a request, and the page says to retry.
    wait("the plan of the fix", || {
        let text = browser.text();
        if text.contains("the request timed out") {
            browser.open(&browser.address());
        }
        text.contains("threads = 0 -> 8")
    });
    browser.fill("#reason", "the fix");
    browser.click("input[name=confirmed]");
    browser.click("main form button");
    shows(&format!("Synced to {fix:.12}"));
    shows("2 of 2 converged");
    assert!(!browser.text().contains("still live"));

    open("/activity");
    let rows = browser.texts("#audit li");
    assert_eq!(rows.len(), 2, "{rows:?}");
    for (row, parts) in rows.iter().zip([
        [&format!("sync of {fix:.12} by force (the fix)")[..], "by ada"],
        [&format!("stop ({bad:.12} failed"), "by web-1"],
    ]) {
        assert!(
            row.contains("succeeded") && parts.iter().all(|part| row.contains(part)),
            "{row}"
        );
    }
    let log = treekeeper.stdout(&["audit"]);
    assert_eq!(log.matches("succeeded").count(), 2, "{log}");
}
