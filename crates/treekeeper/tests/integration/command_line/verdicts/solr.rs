//! `[solr]`: an operation reloads the collections of the configsets that it changed, and a refusal fails its commit.

use insta::assert_snapshot;

use crate::support::commands::solr_mock::{BAD, Shop};

#[test]
fn only_the_collections_of_a_changed_configset_are_planned_and_reloaded() {
    let shop = Shop::new("");
    let second = shop.commit("second", "<two/>");
    assert!(
        shop.said("plan", 0)
            .contains("Solr will reload the collection shop.")
    );
    assert!(shop.said("plan --format markdown", 0).contains("reload"));
    assert!(shop.said("plan --json", 0).contains(r#""collections":["shop"]"#));
    assert_eq!(shop.node().requests, [""; 0]);
    assert_snapshot!(shop.said("sync", 0), @r#"
    note: every sync of this cluster now needs these safeguards: [solr]
    ~ /configs/shop/solrconfig.xml
    Synced to <second short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    Reloaded the collection shop.
    "#);
    assert_eq!(
        shop.node().loaded,
        [("shop".to_owned(), "<two/>".to_owned())].into()
    );
    assert_eq!(shop.verdict(&second), "passed");

    shop.node().requests.clear();
    shop.commit("readme", "<two/>");
    shop.run("sync").expect(0);
    assert_eq!(shop.node().requests, [""; 0]);
}

#[test]
fn apply_repair_restore_and_rollback_reload_collections() {
    let shop = Shop::new("");
    shop.commit("second", "<two/>");
    shop.run("plan --out plan.json").expect(0);
    shop.run("apply plan.json").expect(0);
    assert_eq!(shop.loaded(), "<two/>");
    shop.fixture
        .session()
        .set("/configs/shop/solrconfig.xml", b"<urgent/>");
    shop.node().loaded.clear();
    shop.run("sync --repair").expect(0);
    assert_eq!(shop.loaded(), "<two/>");
    shop.run("restore 3").expect(0);
    assert_eq!(shop.loaded(), "<urgent/>");
    shop.run("rollback 1").expect(0);
    assert_eq!(shop.loaded(), "<config/>");
}

#[test]
fn commit_rejected_by_solr_is_rolled_back_and_not_redeployed() {
    for is_slow in [false, true] {
        let shop = Shop::new("");
        shop.node().is_slow = is_slow;
        let bad = shop.commit("bad", BAD);
        let said = shop.said("sync", 9);
        let waiting = "waiting for the reload of shop\n";
        assert_eq!(said.contains(waiting), is_slow);
        insta::allow_duplicates! { assert_snapshot!(said.replace(waiting, ""), @r#"
        note: every sync of this cluster now needs these safeguards: [solr]
        ~ /configs/shop/solrconfig.xml
        Synced to <bad short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
        Rolled back to <first short>: 0 created, 1 changed, 0 deleted in 1 transaction.
        Reloaded the collection shop.
        error[TK1027]: <bad short> failed and was rolled back to <first short>: Solr refused to reload shop: Error loading class 'solr.SerchHandler'
        hint: push a fix or a revert, then see how to deploy the new commit: `treekeeper status --fetch`
        "#) }
        assert_eq!(
            (shop.version(), shop.verdict(&bad)),
            (shop.first.as_str().into(), "failed".into())
        );
        assert_eq!(
            (shop.loaded(), shop.node().failed.len()),
            ("<config/>".to_owned(), 0)
        );
        assert!(shop.said("sync", 3).contains("TK1025"));
        assert!(shop.said("history show 2", 0).contains("solr.SerchHandler"));

        shop.commit("readme", BAD);
        assert!(shop.said("sync", 3).contains("has the same tree"));
        assert_eq!(shop.version(), shop.first);
        let fix = shop.commit("fix", "<fixed/>");
        shop.run("sync").expect(0);
        assert_eq!(
            (shop.loaded(), shop.verdict(&fix)),
            ("<fixed/>".to_owned(), "passed".into())
        );
    }
}

#[test]
fn explicit_on_failure_is_honored_and_the_rejected_files_keep_failing() {
    let shop = Shop::new("[health]\non_failure = 'report'\n");
    let bad = shop.commit("bad", BAD);
    shop.run("sync").expect(9);
    assert_eq!(shop.version(), bad);
    assert!(shop.said("status", 0).contains("solr.SerchHandler"));
    let readme = shop.commit("readme", BAD);
    shop.run("sync").expect(3);
    shop.run(&format!("sync --force --revision {readme}")).expect(9);
    assert_eq!(shop.verdict(&readme), "failed");

    let shop = Shop::new("[health]\non_failure = 'stop'\n");
    shop.commit("bad", BAD);
    shop.run("sync").expect(9);
    assert!(shop.version().is_null());
}

#[test]
fn refused_rollback_is_reported_without_stopping_the_cluster() {
    let shop = Shop::new("[[before_sync]]\nrun = ['sh', '-c', 'mkdir ~/once']\n");
    let bad = shop.commit("bad", BAD);
    let said = shop.said("sync", 9);
    assert!(said.contains("not rolled back"), "{said}");
    assert_eq!(shop.version(), bad);
}

#[test]
fn restore_rejected_by_solr_is_reported_without_a_rollback() {
    let shop = Shop::new("");
    let second = shop.commit("second", "<two/>");
    shop.fixture
        .session()
        .set("/configs/shop/solrconfig.xml", BAD.as_bytes());
    shop.run("sync").expect(0);
    assert!(shop.said("restore 2", 9).contains("solr.SerchHandler"));
    assert_eq!(
        (shop.version(), shop.verdict(&second)),
        (second.as_str().into(), "passed".into())
    );
    assert!(shop.said("status", 0).contains("solr.SerchHandler"));
    shop.run("sync --repair").expect(0);
    assert!(!shop.said("status", 0).contains("solr.SerchHandler"));
}

#[test]
fn already_broken_collection_does_not_fail_the_commit_and_recovers_after_a_fix() {
    let shop = Shop::new("");
    shop.fixture.configure("");
    shop.commit("broken", BAD);
    shop.run("sync").expect(0);
    shop.node().failed.insert("shop".to_owned());
    shop.node().dead.insert("shop".to_owned());
    shop.configure("[health]\nrun = ['false']\nfailures = 1\non_failure = 'rollback'\n");

    let other = shop.commit("other", &format!("{BAD}\n"));
    assert!(
        shop.said("sync --no-wait", 0)
            .contains("was broken before this change")
    );
    assert_eq!(shop.version(), other);
    let fix = shop.commit("fix", "<fixed/>");
    shop.run("sync --wait").expect(9);
    assert_ne!(shop.version(), other);
    assert_eq!(
        (shop.loaded(), shop.node().dead.len()),
        ("<fixed/>".to_owned(), 0)
    );
    assert_eq!(shop.verdict(&fix), "failed");
}

#[test]
fn credentials_are_sent_and_never_printed() {
    let shop = Shop::new("");
    for (key, secret, header) in [
        (
            "credentials",
            "\u{feff}ada:canary\r\n",
            "authorization: Basic YWRhOmNhbmFyeQ==",
        ),
        ("token", "canary\n", "authorization: Bearer canary"),
    ] {
        let file = shop.fixture.treekeeper.file(key, secret);
        shop.configure(&format!("{key} = {{ file = '{}' }}\n", file.display()));
        shop.commit(key, &format!("<{key}/>"));
        shop.node().requests.clear();
        assert!(!shop.said("sync -vv", 0).contains("canary"));
        let requests = shop.node().requests.clone();
        assert!(
            requests.len() > 1 && requests.iter().all(|it| it.contains(header)),
            "{requests:?}"
        );
    }
}

#[test]
fn secrets_in_solr_error_messages_are_masked() {
    let shop = Shop::new("");
    shop.commit(
        "bad",
        "<config><str name='password'>solr.SerchHandler</str></config>",
    );
    let said = shop.said("sync", 9) + &shop.said("history", 0);
    assert!(
        said.contains("Error loading class") && !said.contains("Serch"),
        "{said}"
    );
}

#[test]
fn commit_affecting_only_a_broken_collection_does_not_pass_its_stage() {
    let shop = Shop::new("");
    shop.node().failed.insert("shop".to_owned());
    shop.configure("[[stage]]\nname = 'dev'\n[clusters.dev]\nstage = 'dev'\n");
    let bad = shop.commit("bad", BAD);
    assert!(shop.said("sync --cluster dev", 8).contains("was broken before"));
    assert_eq!(shop.verdict(&bad), "watching");
}

#[test]
fn any_edit_of_a_refused_configset_is_judged_by_solr_again() {
    for stage in ["", "stage = 'dev'\n[[stage]]\nname = 'dev'\n"] {
        let shop = Shop::new(&format!("[clusters.dev]\n{stage}"));
        shop.commit("bad", BAD);
        shop.run("sync --cluster dev").expect(9);

        let beside = shop.commit("beside", &format!("{BAD}\n<!-- more -->"));
        shop.run("sync --cluster dev").expect(9);
        assert_eq!(shop.verdict(&beside), "failed");
    }
}
