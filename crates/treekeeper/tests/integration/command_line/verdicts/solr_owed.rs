//! A reload without a verdict stays owed, until a sync or the daemon does it or an operator drops it.

use std::fs;

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use crate::support::commands::solr_mock::{BAD, Shop};
use crate::support::foreground::Foreground;

#[test]
fn next_sync_retries_an_owed_reload() {
    let shop = Shop::new("");
    let second = shop.commit("second", "<two/>");
    shop.node().outage = Some(401);
    assert_snapshot!(shop.said("sync", 8), @r#"
    note: every sync of this cluster now needs these safeguards: [solr]
    ~ /configs/shop/solrconfig.xml
    Synced to <second short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    error[TK1029]: the reload for /configs/shop is owed: URL responded with 401: check `credentials` or `token` in [solr]
    hint: the daemon or the next `treekeeper sync` retries; to cancel the retries, sync with `--drop-reload`
    "#);
    for status in [403, 500, 503] {
        shop.node().outage = Some(status);
        shop.run("sync").expect(8);
    }
    assert!(
        shop.said("status", 0)
            .contains("the reload for /configs/shop is owed")
    );
    assert_eq!(
        (shop.version(), shop.verdict(&second)),
        (second.as_str().into(), "watching".into())
    );
    shop.fixture.configure("");
    shop.run("sync --wait --wait-timeout 1s").expect(8);
    shop.configure("");
    shop.node().outage = None;
    assert_snapshot!(shop.said("sync", 0), @"
    Already at <second short> (branch main). The live tree was not compared; `treekeeper diff` checks for drift.
    Reloaded the collection shop.
    ");
    assert_eq!(
        (shop.loaded(), shop.verdict(&second)),
        ("<two/>".to_owned(), "passed".into())
    );
    assert!(!shop.said("status", 0).contains("owed"));
}

#[test]
fn newer_commit_inherits_the_owed_reload_and_rollback_skips_unverified_commits() {
    let shop = Shop::new("");
    shop.commit("bad", BAD);
    shop.node().outage = Some(503);
    shop.run("sync").expect(8);
    shop.node().outage = None;
    shop.commit("readme", BAD);
    shop.run("sync").expect(9);
    assert_eq!(
        (shop.version(), shop.loaded()),
        (shop.first.as_str().into(), "<config/>".to_owned())
    );
}

#[test]
fn drop_reload_discards_an_owed_reload() {
    let shop = Shop::new("");
    shop.commit("second", "<two/>");
    shop.node().outage = Some(503);
    shop.run("sync").expect(8);
    assert!(
        shop.said("sync --drop-reload", 0)
            .contains("Dropped the reload for /configs/shop.")
    );
    shop.run("sync").expect(0);
    assert!(!shop.said("status", 0).contains("owed"));
    assert!(shop.said("audit", 0).contains("drop"));
}

#[test]
fn owed_reload_survives_a_crash_after_the_write() {
    let shop = Shop::new("[limits]\nsession_timeout = '4s'\n");
    shop.commit("second", "<two/>");
    shop.node().hangs = true;
    let sync = shop.fixture.treekeeper.start(&["sync"]);
    wait("the reload", || {
        shop.node().requests.iter().any(|it| it.contains("RELOAD"))
    });
    sync.kill();
    shop.node().hangs = false;
    assert!(shop.said("status", 0).contains("is owed"));
    shop.run("sync").expect(0);
    assert_eq!(shop.loaded(), "<two/>");
}

#[test]
fn daemon_retries_an_owed_reload_and_rolls_back_on_failure() {
    let shop = Shop::new("");
    let log = shop.fixture.treekeeper.home().join("events");
    shop.configure(&format!(
        "[[notify]]\ncommand = ['sh', '-c', 'cat >> {}']\n",
        log.display()
    ));
    let arguments = ["serve", "--listen", "127.0.0.1:0", "--poll", "400ms"];
    let mut daemon = Foreground::start_with_messages(&shop.fixture.treekeeper, &arguments);
    daemon.line_with("treekeeper serves");
    shop.node().outage = Some(503);
    let bad = shop.commit("bad", BAD);
    daemon.line_with("TK1029");
    shop.node().outage = None;
    daemon.line_with("refused[TK1025]");
    assert_eq!(
        (shop.version(), shop.verdict(&bad)),
        (shop.first.as_str().into(), "failed".into())
    );
    wait("the notifications", || {
        let events = fs::read_to_string(&log).unwrap_or_default();
        ["\"deployment-failed\"", "\"rolled-back\"", "solr.SerchHandler"]
            .iter()
            .all(|it| events.contains(it))
    });

    let fix = shop.commit("fix", "<fixed/>");
    daemon.line_with("Reloaded the collection shop.");
    wait("the verdict", || shop.verdict(&fix) == "passed");
    assert_eq!(shop.loaded(), "<fixed/>");
}
