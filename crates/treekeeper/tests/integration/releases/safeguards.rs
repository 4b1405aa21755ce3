//! Today's program honors the safeguards that releases store since 0.3.0: backups, the audit log, health verdicts,
//! approvals, ACL identities and the list of decrypted znodes, and since 0.4.0 owed reloads, principals and stops.
//! `scripts/release/stored.py` describes the scenes.

use serde_json::{Value, json};
use treekeeper_model::cluster::LEDGER_PATH;
use treekeeper_model::history::{Entry, HISTORY_PATH};
use treekeeper_model::record::Record;
use treekeeper_promotion::Ledger;
use treekeeper_zookeeper::{Acl, Permissions};

use super::stored::{Cluster, FIRST, SECOND};
use crate::support::commands::solr_mock::start_node;
use crate::support::foreground::Foreground;
use crate::support::other_client::{OtherClient, wait, with_digest};
use crate::support::releases::Release;
use crate::support::treekeeper::Treekeeper;

/// The digest login with which the scenes with ACLs were recorded.
const LOGIN: &str = "ops:ops-word";

/// Restores a scene with ACLs, and logs in treekeeper and the other client.
fn logged_in(release: &Release, file: &str, commits: &str) -> Cluster {
    let mut cluster = Cluster::restore_with(release, file, commits);
    cluster.treekeeper = cluster
        .treekeeper
        .with_environment("LOGIN", LOGIN)
        .with_environment("TREEKEEPER_AUTH_DIGEST", "{ env = 'LOGIN' }");
    cluster.session = OtherClient::with(with_digest(&cluster.connect, LOGIN));
    cluster
}

/// Returns some fields of each item of a list.
fn columns(list: &Value, fields: &[&str]) -> Value {
    let row = |item: &Value| fields.iter().map(|field| item[field].clone()).collect::<Value>();
    list.as_array().unwrap().iter().map(row).collect()
}

#[test]
fn repair_edit_and_restore_backups_from_earlier_releases_can_be_restored() {
    for release in Release::with_safeguards() {
        let cluster = Cluster::restore(&release, "backups.json");
        assert_eq!(
            cluster.history(),
            json!([
                [SECOND, "restore"],
                [SECOND, "edit"],
                [SECOND, "repair"],
                [SECOND, "sync"],
                [FIRST, "sync"]
            ])
        );
        assert_eq!(cluster.session.json("/reports")["hour"], 5);
        cluster.json(0, &["restore", "5"]);
        assert_eq!(cluster.session.json("/reports")["hour"], 4);

        assert_eq!(cluster.session.json("/shop/search")["shards"], 9);
        cluster.json(0, &["restore", "4"]);
        assert_eq!(cluster.session.json("/shop/search")["shards"], 3);

        cluster.json(0, &["restore", "3"]);
        assert_eq!(
            ["/db", "/reports", "/shop/extra"].map(|path| cluster.session.text(path)),
            [
                r#"{"url": "postgres://db-2/shop"}"#,
                r#"{"hour": 5}"#,
                "written by hand"
            ]
        );
    }
}

#[test]
fn hardening_restricts_backups_and_preserves_their_saved_acls() {
    for release in Release::with_safeguards() {
        let cluster = Cluster::restore(&release, "backups.json");
        let digest = cluster.treekeeper.file("digest", "keeper:secret");
        cluster.treekeeper.configure(&format!(
            "[auth]\ndigest = {{ file = {digest:?} }}\n[acl.hardening]\n"
        ));
        let names = cluster.session.children("/treekeeper/backups");
        cluster.json(0, &["acl", "harden", "--apply"]);
        for name in names {
            assert!(
                crate::support::other_client::wait(
                    cluster
                        .session
                        .client()
                        .get_data(&format!("/treekeeper/backups/{name}"))
                )
                .is_err()
            );
        }
        cluster.json(0, &["restore", "3"]);
        assert_eq!(
            cluster.session.text("/shop/extra"),
            "written by hand",
            "it is open, as it was saved"
        );
    }
}

#[test]
fn ledgers_from_earlier_releases_round_trip_unchanged() {
    for release in Release::with_safeguards() {
        for scene in ["failed", "promoted-dev", "promoted-prod"] {
            let znodes: Vec<Value> =
                serde_json::from_str(&release.read(&format!("znodes/{scene}.json"))).unwrap();
            let stored = znodes.iter().find(|it| it["path"] == LEDGER_PATH).unwrap()["data"]
                .as_str()
                .unwrap();
            let written = serde_json::from_slice::<Ledger>(stored.as_bytes())
                .unwrap()
                .to_bytes();
            assert_eq!(String::from_utf8(written).unwrap(), stored, "{scene}");
        }
    }
}

#[test]
fn audit_log_from_earlier_releases_can_be_listed_and_appended_to() {
    for release in Release::with_safeguards() {
        let cluster = Cluster::restore(&release, "backups.json");
        cluster.json(0, &["pause", "--reason", "upgrade"]);
        let mut entries = cluster.json(0, &["audit"])["entries"].take();
        // Since 0.5.0, the repair has an entry too.
        if Release::with_branches().any(|later| later.version == release.version) {
            assert_eq!(entries.as_array_mut().unwrap().pop().unwrap()["action"], "sync");
        }
        assert_eq!(
            columns(&entries, &["action", "reason", "state"]),
            json!([
                ["pause", "upgrade", "succeeded"],
                ["resume", null, "succeeded"],
                ["stop", "incident", "succeeded"],
                ["restore", "undo", "succeeded"]
            ])
        );
    }
}

#[test]
fn stored_failed_verdict_still_blocks_its_commit() {
    for release in Release::with_safeguards() {
        let cluster = Cluster::restore(&release, "failed.json");
        cluster.treekeeper.configure("[health]\nrun = ['true']\n");
        let refusal = cluster.treekeeper.run(&["sync"]).expect(3).stderr;
        assert!(refusal.contains("TK1025"), "{refusal}");
        assert!(refusal.contains("the health check exited with 1"), "{refusal}");
        assert_eq!(cluster.session.json("/hosts")["version"], FIRST);

        cluster.repository.git(&["read-tree", SECOND]);
        cluster.repository.commit_index("Try again");
        assert_eq!(cluster.json(3, &["sync"])["codes"][0], "TK1025");
        cluster.repository.git(&["read-tree", FIRST]);
        let next = cluster.repository.commit_index("Revert");
        cluster.json(0, &["sync", "--no-wait"]);
        assert_eq!(cluster.session.json("/hosts")["version"], next);
    }
}

#[test]
fn stored_verdict_and_approval_promote_a_commit_to_the_next_stage() {
    for release in Release::with_safeguards() {
        let dev = Cluster::restore(&release, "promoted-dev.json");
        let sync_to = |prod: &Cluster, status: i32| {
            let treekeeper = Treekeeper::offline();
            treekeeper.configure(&format!(
                "git.url = '{}'\nhealth = {{ run = ['true'], period = '1s' }}\n\
                 stage = [{{ name = 'dev' }}, {{ name = 'prod', approve = true }}]\n\
                 clusters.dev-1 = {{ stage = 'dev', zookeeper = '{}' }}\n\
                 clusters.prod-1 = {{ stage = 'prod', zookeeper = '{}' }}\n",
                dev.repository.url(),
                dev.connect,
                prod.connect
            ));
            treekeeper.run(&["sync", "--cluster", "prod-1"]).expect(status);
            treekeeper.stdout(&["fleet"])
        };
        // The verdict of dev makes the commit a candidate, which waits for an approval.
        let fleet = sync_to(&Cluster::restore(&release, "synced.json"), 3);
        assert!(
            fleet.contains(&format!("approval of {}", &SECOND[..12])),
            "{fleet}"
        );

        let approved = Cluster::restore(&release, "promoted-prod.json");
        sync_to(&approved, 0);
        approved.expect_second_commit();
    }
}

#[test]
fn a_recorded_identity_is_not_locked_out() {
    for release in Release::with_safeguards() {
        let cluster = logged_in(&release, "acls.json", "repository-acls.txt");
        // Without `self` in the configuration, the rule would drop the second identity.
        cluster.treekeeper.configure("[acl]\nmode = 'enforce'\n");
        let refusal = cluster.treekeeper.run(&["sync", "--repair"]).expect(3).stderr;
        assert!(refusal.contains("digest:standby"), "{refusal}");
        cluster.json(0, &["sync", "--repair", "--adopt"]);
    }
}

#[test]
fn acl_backup_from_earlier_releases_can_be_restored() {
    for release in Release::with_safeguards() {
        let cluster = logged_in(&release, "acls.json", "repository-acls.txt");
        let acl = || wait(cluster.session.client().get_acl("/db")).unwrap().0;
        assert_eq!(acl().len(), 2);
        cluster.json(0, &["restore", "3"]);
        assert_eq!(acl(), [Acl::anyone(Permissions::ALL)]);
    }
}

#[test]
fn znode_decrypted_by_an_earlier_release_shows_no_drift() {
    for release in Release::with_safeguards() {
        let cluster = logged_in(&release, "encrypted.json", "repository-encrypted.txt");
        cluster
            .treekeeper
            .configure("[decrypt.base64]\nrun = ['base64', '-d']\npaths = ['/greeting']\n");
        cluster.json(0, &["diff", "--exit-code"]);
        cluster.session.set("/greeting", b"drift");
        cluster.json(0, &["sync", "--repair"]);
        assert_eq!(cluster.session.text("/greeting"), "open sesame");
    }
}

#[test]
fn a_decrypted_znode_stays_masked_after_its_file_is_removed() {
    for release in Release::with_safeguards() {
        let cluster = logged_in(&release, "encrypted.json", "repository-encrypted.txt");
        cluster
            .repository
            .commit(&[("greeting.zk", "/greeting\n  string_value = 'hello'\n")]);
        let plan = cluster.treekeeper.stdout(&["plan", "--show-secrets"]);
        assert!(plan.contains("~ /greeting") && !plan.contains("sesame"), "{plan}");
        let tree = cluster.treekeeper.stdout(&["tree", "/greeting", "--mask"]);
        assert!(tree.contains("greeting") && !tree.contains("sesame"), "{tree}");
    }
}

#[test]
fn owed_reload_is_performed_by_the_next_sync() {
    for release in Release::with_owed_reloads() {
        let cluster = Cluster::restore_with(&release, "owed.json", "repository-owed.txt");
        let status = cluster.treekeeper.stdout(&["status"]);
        assert!(
            status.contains("the reload for /configs/shop is owed"),
            "{status}"
        );
        let entry = cluster.treekeeper.stdout(&["history", "show", "3"]);
        assert!(
            entry.contains("the optional after_sync command false failed"),
            "{entry}"
        );

        let (url, node) = start_node(&cluster.connect);
        cluster.treekeeper.configure(&format!("[solr]\nurl = '{url}'\n"));
        cluster.json(0, &["sync"]);
        assert_eq!(node.lock().unwrap().loaded["shop"], "<config></config>");
        assert!(!cluster.treekeeper.stdout(&["status"]).contains("owed"));
    }
}

#[test]
fn agent_restricts_its_znodes_to_the_recorded_principals() {
    for release in Release::with_owed_reloads() {
        let cluster = logged_in(&release, "hardened.json", "repository.txt");
        let agent = Treekeeper::without_repository(&cluster.connect)
            .with_environment("LOGIN", "standby:standby-word");
        agent.configure(&format!(
            "auth.digest.env = 'LOGIN'\n[agent]\nhost = 'web-1'\nrun_directory = {:?}\ndeploy = ['true']\n",
            agent.home().join("run")
        ));
        agent.run(&["agent", "--once"]).expect(0);

        let (acl, _) = wait(cluster.session.client().get_acl("/treekeeper/roster/web-1")).unwrap();
        let mut users: Vec<&str> = acl
            .iter()
            .filter_map(|entry| entry.identity.id.split(':').next())
            .collect();
        users.sort_unstable();
        assert_eq!(users, ["ops", "standby"]);
    }
}

#[test]
fn stored_stop_propagates_to_a_cluster_that_was_offline() {
    for release in Release::with_owed_reloads() {
        let up = Cluster::restore(&release, "stored-stop.json");
        let down = Cluster::restore(&release, "synced.json");
        let treekeeper = Treekeeper::offline();
        treekeeper.configure(&format!(
            "git.url = '{}'\nclusters.up.zookeeper = '{}'\nclusters.down.zookeeper = '{}'\n",
            down.repository.url(),
            up.connect,
            down.connect
        ));

        treekeeper.run(&["sync", "--cluster", "down"]).expect(5);
        let status = down.json(5, &["status", "--exit-code"]);
        assert!(status["holds"][0]["origin"].to_string().contains("incident"));
        assert_eq!(down.session.json("/treekeeper/state")["commit"], FIRST);
    }
}

#[test]
fn recorded_branch_is_followed_and_rollback_works_across_a_path_change() {
    for release in Release::with_branches() {
        let cluster = Cluster::restore_with(&release, "moved.json", "repository-moved.txt");
        assert_eq!(cluster.json(0, &["sync", "--path", "trees"])["branch"], "release");

        cluster.json(0, &["rollback", FIRST, "--path", "trees"]);
        assert_eq!(cluster.session.json("/shop")["threads"], 2);
    }
}

#[test]
fn status_reports_a_replica_skipped_by_an_earlier_release() {
    for release in Release::with_branches() {
        let cluster = Cluster::restore_with(&release, "skipped.json", "repository-owed.txt");
        let status = cluster.treekeeper.stdout(&["status"]);
        assert!(status.contains("shop_shard1_replica_n2"), "{status}");
    }
}

#[test]
fn daemon_reapplies_a_stored_pin_after_a_restore() {
    const FILE: &str = "mirror.seen.daemon.json";
    for release in Release::with_branches() {
        let cluster = Cluster::restore(&release, "synced.json");
        cluster
            .treekeeper
            .file(FILE, release.read(FILE).replace("CLUSTER", &cluster.connect));

        let treekeeper = cluster.treekeeper.with(&["--tree-directory", "mirror"]);
        let _daemon = Foreground::start(&treekeeper, &["serve", "--listen", "127.0.0.1:0"]);
        treekeeper_testkit::waiting::wait("the pin", || {
            cluster.session.json("/treekeeper/state")["pinned"]["commit"] == FIRST
        });
    }
}

#[test]
fn daemon_reapplies_a_stored_stop_after_a_restore() {
    for release in Release::with_remembered_stops() {
        let cluster = Cluster::restore(&release, "before-stop.json");
        let remembered = release
            .read("stopped.seen.daemon.json")
            .replace("CLUSTER", &cluster.connect);
        cluster.treekeeper.file("mirror.seen.daemon.json", remembered);

        let treekeeper = cluster.treekeeper.with(&["--tree-directory", "mirror"]);
        let _daemon = Foreground::start(&treekeeper, &["serve", "--listen", "127.0.0.1:0"]);
        treekeeper_testkit::waiting::wait("the stop", || cluster.session.json("/hosts")["version"].is_null());
        assert_eq!(cluster.session.json("/treekeeper/state")["commit"], FIRST);
    }
}

#[test]
fn agent_honors_a_restore_hold_from_an_earlier_release() {
    for release in Release::with_holding_agents() {
        let cluster = Cluster::restore(&release, "holding.json");
        let created_ms = cluster.session.try_get("/hosts").unwrap().1.ctime.to_string();
        let home = cluster.treekeeper.home();
        std::fs::create_dir(home.join("run")).unwrap();
        for name in ["agent.lock", "host_version", "hosts_seen", "output.log", "status"] {
            let text = release.read(&format!("holding-run-directory/{name}"));
            cluster
                .treekeeper
                .file(&format!("run/{name}"), text.replace("CREATED", &created_ms));
        }
        cluster.treekeeper.configure(&format!(
            "[agent]\nhost = 'web-1'\nrun_directory = {:?}\ndeploy = ['touch', {:?}]\n",
            home.join("run"),
            home.join("deployed")
        ));

        cluster.treekeeper.run(&["agent", "--once"]);
        assert!(!home.join("deployed").exists());

        std::fs::remove_file(home.join("run/hosts_seen")).unwrap();
        cluster.treekeeper.run(&["agent", "--once"]).expect(0);
        assert!(home.join("deployed").exists());
    }
}

#[test]
fn status_shows_hold_reasons_stored_by_earlier_releases() {
    for release in Release::with_holding_agents() {
        let cluster = Cluster::restore(&release, "reasons.json");
        cluster.attach_pause_note();
        let status = cluster.treekeeper.stdout(&["status"]);
        for reason in ["checkout errors", "kernel upgrade", "database migration"] {
            assert!(status.contains(reason), "{status}");
        }
    }
}

#[test]
fn each_authors_pause_holds_until_it_is_resumed() {
    for release in Release::with_pauses_by_author() {
        let cluster = Cluster::restore(&release, "authors.json");
        let pauses = || columns(&cluster.json(0, &["status"])["pauses"], &["by", "until"]);
        assert_eq!(
            pauses(),
            json!([
                ["ann@ci", "2101-01-01T00:00:00Z"],
                ["bob@ci", "2100-01-01T00:00:00Z"]
            ])
        );

        cluster.json(0, &["resume", "--sync"]);
        assert_eq!(pauses(), json!([]));
    }
}

#[test]
fn repair_spares_other_clients_znodes_in_a_stored_shared_root() {
    for release in Release::with_shared_roots() {
        let cluster = Cluster::restore_with(&release, "shared.json", "repository-shared.txt");
        cluster.repository.git(&["reset", "--quiet", "--hard", "main~1"]);
        cluster.json(0, &["unpin"]);

        cluster.json(3, &["sync", "--repair"]);
        assert_eq!(cluster.session.children("/config/fax"), ["kafka", "port"]);

        cluster.json(0, &["sync", "--repair", "--take-over", "/config/fax"]);
        assert_eq!(cluster.session.children("/config/fax"), ["port"]);
    }
}

#[test]
fn stored_automatic_rollback_is_still_known_as_automatic() {
    for release in Release::with_automatic_rollbacks() {
        let cluster = Cluster::restore(&release, "failed.json");
        assert_eq!(cluster.history()[0], json!([FIRST, "rollback"]));

        let newest = cluster.session.children(HISTORY_PATH).pop().unwrap();
        let stored = cluster.session.text(&format!("{HISTORY_PATH}/{newest}"));
        assert!(Entry::read(stored.as_bytes()).unwrap().automatic);
    }
}
