//! A force push of the commit that a stage has deployed.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;

const SHOP: (&str, &str) = ("shop.zk", "/app\n  /shop\n");
const BOTH: (&str, &str) = ("shop.zk", "/app\n  /shop\n  /till\n    url = 'db-1'\n");

/// Returns dev and prod, which have deployed the shop and then the till.
fn released(settings: &str) -> Fixture {
    let fixture = Fixture::builder().clusters(&["dev-1", "prod-1"]).build();
    fixture.configure_clusters(&format!(
        "{settings}\n[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\napprove = true"
    ));
    for file in [SHOP, BOTH] {
        let commit = fixture.push_files(&[file]);
        fixture.run("sync --wait --cluster dev-1").expect(0);
        fixture.run(&format!("approve prod {commit} --yes")).expect(0);
        fixture.run("sync --wait --cluster prod-1").expect(0);
    }
    fixture
}

#[test]
fn stage_waits_for_the_approval_of_a_reworded_commit() {
    for settings in ["", "git.history = 'any'"] {
        let fixture = released(settings);
        let deployed = fixture.version_of("prod-1");
        fixture.repository.git(&["commit", "--amend", "-m", "Reworded"]);
        let reworded = fixture.repository.git(&["rev-parse", "HEAD"]);
        fixture
            .run("sync --wait --allow-rewind --cluster dev-1")
            .expect(0);

        let refusal = fixture.run("sync --allow-rewind --cluster prod-1").stderr;
        assert!(refusal.contains("requires an approval"), "{refusal}");
        assert_eq!(fixture.version_of("prod-1"), deployed);
        let status = fixture.run("status --cluster prod-1").stdout;
        let first = status.lines().find(|line| line.starts_with("next"));
        assert!(first.unwrap().contains("treekeeper approve prod"), "{status}");

        fixture.run(&format!("approve prod {reworded} --yes")).expect(0);
        fixture.run("sync --allow-rewind --cluster prod-1").expect(0);
        assert_eq!(fixture.json("prod-1", "/app/till")["url"], "db-1");
    }
}

#[test]
fn data_that_a_force_push_only_drops_is_backed_up() {
    let fixture = released("");
    fixture.repository.git(&["reset", "--hard", "HEAD~"]);
    let tip = fixture.repository.git(&["rev-parse", "HEAD"]);

    for options in [
        "--wait --cluster dev-1",
        &format!("--revision {tip} --cluster prod-1"),
    ] {
        let output = fixture.run(&format!("sync --allow-rewind {options}")).expect(0);
        let synced = output.stdout + &output.stderr;
        assert!(synced.contains("Saved 1 znode"), "{synced}");
    }
}

#[test]
fn rollback_in_an_earlier_stage_does_not_send_a_stage_back() {
    for has_daemon in [false, true] {
        let fixture = Fixture::builder().clusters(&["dev-1", "prod-1"]).build();
        fixture.configure_clusters("git.history = 'any'\n[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'");
        let old = fixture.push(1);
        let released = fixture.push(2);
        for cluster in ["dev-1", "prod-1"] {
            fixture.run(&format!("sync --wait --cluster {cluster}")).expect(0);
        }

        // No cluster had the old commit, so it passes in dev only now.
        fixture.run(&format!("rollback {old} --cluster dev-1")).expect(0);
        let (mut daemon, _) = fixture.serve(&["--poll", "400ms"]);
        fixture.wait_for_verdict("dev-1", &old, "passed");
        daemon.messages_until_ended("-TERM");
        fixture.repository.git(&["commit", "--amend", "-m", "Reworded"]);

        let _daemon = has_daemon.then(|| fixture.serve(&["--poll", "400ms"]));
        fixture.run("sync --allow-rewind --cluster prod-1");
        assert_eq!(fixture.version_of("prod-1"), released);

        // A commit that descends from the new one counts, although it is not the tip.
        let next = fixture.push(3);
        fixture.push(4);
        fixture
            .run(&format!("promote prod {next} --yes --reason test"))
            .expect(0);
        if !has_daemon {
            fixture.run("sync --cluster prod-1").expect(0);
        }
        wait("the promoted commit", || fixture.version_of("prod-1") == next);
    }
}

#[test]
fn ancestor_of_the_removed_commit_cannot_be_promoted() {
    let fixture = released("");
    let old = fixture.repository.git(&["rev-parse", "HEAD~"]);
    fixture.repository.git(&["commit", "--amend", "-m", "Reworded"]);

    let refusal = fixture
        .run(&format!("promote prod {old} --yes --reason test"))
        .stderr;
    assert!(refusal.contains("which a force push has removed"), "{refusal}");
}
