//! A rollback restores what was live, and makes the application load it.

use std::fs;

use treekeeper_testkit::waiting::wait;

use crate::command_line::incidents::unreadable_hosts::hide;
use crate::support::commands::solr_mock::{BAD, Shop};
use crate::support::fixture::Fixture;
use crate::support::requests::state;

fn mount(at: &str) -> String {
    format!("[[mount]]\nat = '/{at}'\nfrom = '{at}'\nlayout = 'files'\n")
}

/// Returns a Solr with files that no commit has, in a cluster that was never synced.
fn unmanaged() -> Shop {
    let shop = Shop::new("");
    shop.fixture.session().delete_tree("/treekeeper");
    shop.fixture.session().delete_tree("/hosts");
    shop.fixture.session().create("/configs/shop/old.txt", b"old");
    shop.fixture.session().create("/configs/shop/same.txt", b"same");
    shop
}

fn commit_configsets(shop: &Shop, settings: &str, has_shop: bool) {
    let files = [
        ("treekeeper.toml", settings),
        ("configs/logs/solrconfig.xml", "<config/>"),
        ("configs/shop/solrconfig.xml", BAD),
        ("configs/unused/solrconfig.xml", "<config/>"),
        ("configs/shop/same.txt", "same"),
        ("configs/shop/lang/new.txt", "new"),
    ];
    shop.fixture
        .commit("next", if has_shop { &files } else { &files[..2] });
}

#[test]
fn rollback_restores_an_adopted_configset() {
    let whole = "on_drift = 'never-overwrite'\n".to_owned() + &mount("configs");
    let cases = [
        (
            mount("configs/logs"),
            mount("configs/logs") + &mount("configs/shop"),
            "--take-over /configs/shop",
        ),
        (whole.clone(), whole, "--overwrite /configs/shop/solrconfig.xml"),
    ];
    for (before, after, option) in cases {
        let shop = unmanaged();
        commit_configsets(&shop, &before, false);
        shop.run("sync").expect(0);
        let files = shop.said("tree /configs", 0);

        commit_configsets(&shop, &after, true);
        let said = shop.said(&format!("sync {option}"), 9);

        assert!(said.contains("Rolled back"), "{said}");
        assert_eq!(shop.said("tree /configs", 0), files);
        assert_eq!(shop.loaded(), "<config/>");
    }
}

#[test]
fn backup_is_restored_when_solr_rejects_the_first_commit() {
    let shop = unmanaged();
    commit_configsets(&shop, &mount("configs"), true);

    assert!(
        shop.said("sync --take-over /configs", 9)
            .contains("backup 1 was restored")
    );
    assert_eq!(shop.loaded(), "<config/>");
    assert_eq!(shop.fixture.session().text("/configs/shop/old.txt"), "old");

    // Nothing brings the refused files back.
    assert!(!shop.said("status", 0).contains("--repair"));
    assert!(
        shop.said("sync --repair", 3)
            .contains("which the application refused")
    );
    shop.run("resume --heal").expect(0);
    let (_daemon, address) = shop.serve(&["--drift", "heal"]);
    wait("the withheld heal", || {
        state(&address)["problems"]
            .to_string()
            .contains("which the application refused")
    });
    assert_eq!(
        shop.fixture.session().text("/configs/shop/solrconfig.xml"),
        "<config/>"
    );
}

/// Returns a cluster that has deployed two commits, with their ids.
fn deployed_twice(more: &str) -> (Fixture, [String; 2]) {
    let fixture = Fixture::builder().clusters(&["a"]).build();
    fixture.configure_clusters(more);
    let commits = [1, 2].map(|workers| {
        let commit = fixture.push(workers);
        fixture.repository.git(&["tag", &format!("v{workers}")]);
        fixture.run("sync").expect(0);
        commit
    });
    (fixture, commits)
}

#[test]
fn rollback_works_while_the_git_remote_is_unreachable() {
    let (fixture, [first, second]) = deployed_twice("git.retries = 0");
    fs::rename(fixture.repository.path(), fixture.treekeeper.home().join("away")).unwrap();

    for (target, commit) in [("1", &first), (&second[..12], &second), ("v1", &first)] {
        fixture.run(&format!("rollback {target}")).expect(0);
        assert_eq!(fixture.version_of("a"), *commit);
    }
    fixture.run("rollback main").expect(1);
}

#[test]
fn required_hook_failing_after_a_rollback_is_retried() {
    let hook = "[[after_sync]]\npaths = ['/app']\nrun = ['sh', '-c', 'test ! -e ~/down']\nrequired = true";
    for (failures, has_daemon) in [(6, false), (1, true)] {
        let (fixture, [first, second]) = deployed_twice(hook);
        let rollback = format!("rollback {first}");
        let down = fixture.treekeeper.file("down", "");
        for _ in 0..failures {
            let said = fixture.run(&rollback).expect(9).stderr;
            assert!(
                !said.contains(&format!("rollback {second:.12}")) && !said.contains("--force"),
                "{said}"
            );
        }
        let status = || fixture.run("status").stdout;
        assert!(status().contains("is owed"));
        assert_eq!(status().contains("automatic retries remain"), !has_daemon);

        fs::remove_file(down).unwrap();
        let _daemon = has_daemon.then(|| fixture.serve(&[]));
        if !has_daemon {
            fixture.run(&rollback).expect(0);
        }
        wait("the command", || !status().contains("after_sync"));
    }
}

#[test]
fn queued_rollback_keeps_its_original_target() {
    let (fixture, [first, _]) = deployed_twice("");
    let hold = "touch ~/began; for _ in $(seq 600); do test -e ~/end && break; sleep 0.1; done";
    fixture.configure_clusters(&format!("[[before_sync]]\nrun = ['sh', '-c', '{hold}']"));
    fixture
        .treekeeper
        .file("token", fixture.token("ada --role admin"));
    fixture.push(3);
    let (_daemon, address) = fixture.serve(&["--tokens", "tokens"]);
    wait("the running sync", || {
        fixture.treekeeper.home().join("began").exists()
    });

    fixture
        .run(&format!(
            "rollback 1 --no-wait --server http://{address} --token-file token"
        ))
        .expect(0);
    fixture.treekeeper.file("end", "");

    wait("the pin", || {
        !fixture.json("a", "/treekeeper/state")["pinned"].is_null()
    });
    assert_eq!(fixture.version_of("a"), first);
}

#[test]
fn redeploying_a_failed_tree_requires_its_commit_id() {
    let shop = Shop::new("");
    let bad = shop.commit("bad", BAD);
    shop.run("sync --revision HEAD").expect(9);
    shop.fixture.repository.git(&["tag", "release"]);
    let readme = shop.commit("readme", BAD);

    for name in ["HEAD", "main", "release", &readme] {
        assert!(
            shop.said(&format!("sync --revision {name}"), 3)
                .contains("TK1025")
        );
    }
    shop.run(&format!("sync --repair --revision {}", shop.first))
        .expect(0);
    assert_eq!(shop.version(), shop.first);

    let said = shop.said(&format!("sync --revision {bad:.12}"), 9);
    assert!(
        said.contains("warning: <bad short> is accepted because its id was specified"),
        "{said}"
    );
}

#[test]
fn unreadable_history_is_not_treated_as_empty() {
    for path in ["/treekeeper/history", "/treekeeper/history/0000000001"] {
        let (fixture, [first, _]) = deployed_twice("");
        fixture.run("stop").expect(0);
        hide(&fixture.clusters["a"].session, path);

        fixture.run(&format!("resume {first:.12} --force")).expect(1);
        assert!(fixture.version_of("a").is_null());
        fixture.run(&format!("resume {first} --force")).expect(0);
        assert_eq!(fixture.version_of("a"), first);
    }
}

#[test]
fn history_marks_failures_and_rollback_treats_numbers_as_step_counts() {
    let shop = Shop::new("");
    for (name, config, status) in [("second", "<two/>", 0), ("bad", BAD, 9), ("third", "<three/>", 0)] {
        shop.commit(name, config);
        shop.run("sync").expect(status);
    }

    let history = shop.said("history", 0);
    assert!(history.contains("\n<bad short>  failed  \"Edit\"\n"), "{history}");
    assert!(history.contains("\n<second short>  \"Edit\"\n"), "{history}");
    let said = shop.said("rollback 2", 0);
    assert!(
        said.contains("the target is 2 deployments back, at <first short>"),
        "{said}"
    );
}

#[test]
fn a_rollback_keeps_a_newer_configset_that_is_in_use() {
    let shop = Shop::new("");
    let settings = mount("configs");
    let older = shop.fixture.commit(
        "older",
        &[
            ("treekeeper.toml", &settings),
            ("configs/shop/solrconfig.xml", "<old/>"),
        ],
    );
    shop.run("sync --remove-configset logs").expect(0);
    shop.commit("newer", "<new/>");
    shop.run("sync").expect(0);

    assert!(shop.said("rollback 1", 0).contains("keeps /configs/logs"));
    assert_eq!(shop.loaded(), "<old/>");
    assert!(shop.fixture.session().exists("/configs/logs/solrconfig.xml"));

    shop.run(&format!("rollback {older} --remove-configset logs"))
        .expect(0);
    assert!(!shop.fixture.session().exists("/configs/logs"));
}

#[test]
fn commit_ids_resolve_while_the_git_remote_is_unreachable() {
    for stage in ["", "[[stage]]\nname = 'prod'"] {
        let fixture = Fixture::builder().clusters(&["prod-1"]).build();
        fixture.configure_clusters(&format!("git.retries = 0\n{stage}"));
        let commit = fixture.push(1);
        fixture.run("sync --wait").expect(0);
        let next = fixture.push(2);
        fixture.run("status --fetch").expect(0);
        fs::rename(fixture.repository.path(), fixture.treekeeper.home().join("away")).unwrap();

        for id in [&commit, &commit[..12]] {
            fixture.clusters["prod-1"].session.set("/app", b"{}");
            fixture.run(&format!("sync --repair --revision {id}")).expect(0);
            assert_eq!(fixture.json("prod-1", "/app")["workers"], 1);
        }
        for name in ["main", "HEAD"] {
            fixture.run(&format!("sync --repair --revision {name}")).expect(1);
        }
        if !stage.is_empty() {
            fixture.run(&format!("reject {next:.12}")).expect(0);
        }
        fixture.run("stop").expect(0);
        fixture.run("sync").expect(5);
    }
}

#[test]
fn a_moved_repository_with_a_relative_url_keeps_its_mirror() {
    let fixture = Fixture::new();
    let first = fixture.push(1);
    fixture.push(2);
    let home = fixture.treekeeper.home();
    fs::rename(fixture.repository.path(), home.join("trees")).unwrap();
    fixture
        .run(&format!("sync --url ./trees/ --revision {first}"))
        .expect(0);
    fixture.run("sync --url ./trees/").expect(0);

    fs::rename(home.join("trees"), home.join("away")).unwrap();
    fixture.run("rollback 1 --url ./trees/").expect(0);
    assert_eq!(fixture.version(), first);
}

#[test]
fn rollback_to_a_skipped_commit_keeps_the_verdicts_of_older_ones() {
    let fixture = Fixture::builder().clusters(&["a"]).build();
    fixture.configure_clusters(&fixture.health("0s", "report"));
    let older = fixture.push(1);
    fixture.run("sync --wait --cluster a").expect(0);
    let skipped = fixture.push(2);
    let undone = fixture.push(3);
    fixture.run("sync --wait --cluster a").expect(0);

    fixture
        .run(&format!("rollback {skipped:.12} --cluster a"))
        .expect(0);
    fixture
        .run(&format!("sync --wait --revision {skipped} --cluster a"))
        .expect(0);
    assert_eq!(fixture.verdict("a", &older)["state"], "passed");
    assert_eq!(fixture.verdict("a", &undone)["state"], "rolled-back");
}
