//! Plans, reviews and approvals name the changed files that a cluster does not get.

use std::collections::BTreeMap;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::requests::request;
use crate::support::treekeeper::Output;

const MOUNTS: &str = "[[mount]]\nat = '/files'\nfrom = 'files'\nlayout = 'files'\nignore = ['*.bak']\n\
                      [[mount]]\nat = '/config'\nfrom = 'spring'\nlayout = 'leaves'\n";
const MORE_MOUNTS: &str = "[[mount]]\nat = '/more'\nfrom = 'more'\nlayout = 'files'\n";

/// Commits a base and two environments, with these files added or replaced; an empty text removes a file.
fn commit(fixture: &Fixture, edits: &[(&str, &str)]) -> String {
    let base = format!("{MOUNTS}{MORE_MOUNTS}");
    let mut files = BTreeMap::from([
        ("base/treekeeper.toml", base.as_str()),
        ("base/files/shared.txt", "1"),
        ("base/files/words.txt", "base"),
        ("base/more/a.txt", "1"),
        ("base/spring/shop.yaml", "pool: 20\nport: 80\nhosts: [a, b]\n"),
        ("base/spring/notes.yml.txt", "1"),
        (
            "base/app.zk",
            "/app\n  threads = 8\n  port = 1\n  motd = @'motd.txt'\n  logo = @'logo.txt'\n",
        ),
        ("base/motd.txt", "hello"),
        ("base/logo.txt", "logo"),
        ("dev/treekeeper.toml", MOUNTS),
        ("dev/files/words.txt", "dev"),
        ("dev/files/own.txt", "dev"),
        ("dev/spring/shop.properties", "pool=2\nhosts[0]=dev\n"),
        ("dev/app.zk", "/app\n  threads = 1\n  motd = 'dev'\n"),
        ("prod/treekeeper.toml", MOUNTS),
        ("prod/files/own.txt", "prod"),
    ]);
    files.extend(edits.iter().copied());
    files.retain(|_, text| !text.is_empty());
    fixture.push_files(&Vec::from_iter(files))
}

fn dev() -> (Fixture, String) {
    let fixture = Fixture::new();
    fixture.configure("git.path = ['base', 'dev']\n");
    let first = commit(&fixture, &[]);
    fixture.run("sync").expect(0);
    (fixture, first)
}

/// Returns the lines about files that a cluster does not get.
fn named(output: Output) -> String {
    let text = output.stderr + &output.stdout;
    let lines = text.lines().map(str::trim);
    let lines = lines.filter(|line| line.contains("no effect") || line.contains("received"));
    Vec::from_iter(lines).join("\n")
}

fn planned(fixture: &Fixture, edits: &[(&str, &str)]) -> String {
    commit(fixture, edits);
    named(fixture.run("plan").expect(0))
}

#[test]
fn plan_warns_of_a_change_that_a_later_layer_overrides() {
    let (fixture, _) = dev();
    for (file, text) in [
        ("base/files/words.txt", "edited"),
        ("base/files/words.txt", ""),
        ("base/files/own.txt", "added"),
        ("base/spring/shop.yaml", "pool: 30\nport: 80\nhosts: [a, b]\n"),
        ("base/spring/shop.yaml", "port: 80\nhosts: [a, b, c]\n"),
        (
            "base/app.zk",
            "/app\n  threads = 9\n  port = 1\n  motd = @'motd.txt'\n  logo = @'logo.txt'\n",
        ),
        ("base/motd.txt", "edited"),
    ] {
        assert_eq!(
            planned(&fixture, &[(file, text)]),
            format!("warning: the change to {file} has no effect here, because a later layer overrides it")
        );
    }
}

#[test]
fn plan_does_not_name_changes_that_arrive_or_are_no_configuration() {
    let (fixture, _) = dev();
    for edit in [
        ("base/files/shared.txt", "2"),
        ("base/files/words.txt", "dev"),
        ("base/spring/shop.yaml", "pool: 30\nport: 81\nhosts: [a, b]\n"),
        ("base/spring/shop.yaml", "pool: 2\nport: 80\nhosts: [a, b]\n"),
        (
            "base/spring/shop.yaml",
            "# A comment\npool: 20\nport: 80\nhosts: [a, b]\n",
        ),
        (
            "base/app.zk",
            "/app\n  threads = 9\n  port = 2\n  motd = @'motd.txt'\n  logo = @'logo.txt'\n",
        ),
        (
            "base/app.zk",
            "/app\n  threads = 1\n  port = 1\n  motd = @'motd.txt'\n  logo = @'logo.txt'\n",
        ),
        ("base/logo.txt", "edited"),
        ("dev/files/words.txt", ""),
        ("base/files/words.bak", "ignored"),
        ("base/README", "text"),
        ("prod/notes.md", "text"),
        (".github/workflows/ci.yml", "on: push"),
        ("Jenkinsfile", "pipeline {}"),
        ("src/Main.java", "class Main {}"),
    ] {
        assert_eq!(planned(&fixture, &[edit]), "", "{edit:?}");
    }
    let together = [("dev/files/own.txt", "2"), ("prod/files/own.txt", "2")];
    assert_eq!(planned(&fixture, &together), "");
}

#[test]
fn plan_names_unread_files_within_a_bounded_length() {
    let (fixture, _) = dev();
    assert_snapshot!(planned(&fixture, &[("prod/files/own.txt", "2")]), @"note: the change to prod/files/own.txt has no effect here, because the cluster does not read it");
    assert_snapshot!(planned(&fixture, &[("base/spring/notes.yml.txt", "2"), ("base/more/a.txt", "2")]), @"note: the change to base/spring/notes.yml.txt has no effect here, because the cluster does not read it");

    let names = Vec::from_iter((10..40).map(|number| format!("dev/more/{number}")));
    let edits = Vec::from_iter(names.iter().map(|name| (name.as_str(), "1")));
    assert_snapshot!(planned(&fixture, &edits), @"warning: the changes to dev/more/10, dev/more/11, dev/more/12, dev/more/13, dev/more/14, dev/more/15, dev/more/16, dev/more/17, dev/more/18, dev/more/19 and 20 more have no effect here, because no [[mount]] of the same layer covers them");
}

#[test]
fn review_dry_run_and_sync_name_the_file_until_it_is_synced() {
    let (fixture, first) = dev();
    let edit = [("base/files/words.txt", "edited")];
    let warning = planned(&fixture, &edit);
    assert!(warning.contains("words.txt"));

    let review = ["plan", "--base", &first, "--format", "markdown"];
    let review = fixture.treekeeper.run_in(&fixture.repository.path(), &review);
    let review = review.expect(0).stdout;
    assert_snapshot!(review.split_once("\nCommit ").unwrap().0, @"
    **Passed: no znode changes, with 1 warning.**

    Warning: the change to `base/files/words.txt` has no effect here, because a later layer overrides it
    ");
    for command in ["sync --dry-run", "sync"] {
        assert_eq!(named(fixture.run(command).expect(0)), warning, "{command}");
    }
    assert_eq!(named(fixture.run("plan").expect(0)), "");
    assert_eq!(named(fixture.run("rollback 1").expect(0)), "");
}

#[test]
fn file_is_named_once_if_hosts_stay_at_the_earlier_commit() {
    let (fixture, _) = dev();
    fixture.configure("bump = 'tree'\ngit.path = ['base', 'dev']\n");
    commit(&fixture, &[("base/files/shared.txt", "2")]);
    fixture.run("sync --adopt").expect(0);

    commit(
        &fixture,
        &[("base/files/shared.txt", "2"), ("base/files/words.txt", "edited")],
    );
    assert!(named(fixture.run("sync").expect(0)).contains("words.txt"));
    assert_eq!(named(fixture.run("sync").expect(0)), "");
}

#[test]
fn approval_names_the_files_that_the_previous_stage_never_received() {
    let fixture = Fixture::builder().clusters(&["dev", "prod"]).build();
    let mut configuration = format!(
        "git.url = {:?}\n[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\napprove = true\n",
        fixture.repository.url()
    );
    for (name, cluster) in &fixture.clusters {
        configuration += &format!(
            "[clusters.{name}]\nzookeeper = {:?}\nstage = '{name}'\ngit.path = ['base', '{name}']\n",
            cluster.connect
        );
    }
    fixture.configure(&configuration);
    let deploy_to_dev = |edits: &[(&str, &str)]| {
        let id = commit(&fixture, edits);
        fixture.run("sync --cluster dev --wait").expect(0);
        id
    };
    let first = deploy_to_dev(&[]);
    fixture.run(&format!("approve prod {first}")).expect(0);
    fixture.run("sync --cluster prod --wait").expect(0);

    let together = deploy_to_dev(&[("dev/files/own.txt", "2"), ("prod/files/own.txt", "2")]);
    assert_eq!(
        named(
            fixture
                .run(&format!("approve prod {together} --dry-run"))
                .expect(0)
        ),
        ""
    );

    // The hidden edit is older than the commit that is approved.
    let mut edits = vec![("base/files/words.txt", "edited")];
    deploy_to_dev(&edits);
    edits.extend([("base/files/shared.txt", "2"), ("prod/files/own.txt", "3")]);
    let last = deploy_to_dev(&edits);
    let warning = "stage dev never received the changes to base/files/words.txt, prod/files/own.txt";
    let promote = format!("promote prod {last} --reason urgent --dry-run");
    assert_eq!(
        named(fixture.run(&promote).expect(0)),
        format!("warning: {warning}")
    );

    let (_daemon, address) = fixture.serve(&["--poll", "1h"]);
    fixture.wait_for_verdict("dev", &last, "passed");
    let head = format!("GET /fleet/approve?stage=prod&commit={last} HTTP/1.1\r\nHost: localhost");
    treekeeper_testkit::waiting::wait("the warning of the form", || {
        request(&address, &head, "").1.contains(warning)
    });
    let remotely = fixture.run(&format!(
        "approve prod {last} --dry-run --server http://{address}"
    ));
    assert_eq!(named(remotely.expect(0)), format!("warning: {warning}"));

    commit(&fixture, &[&edits[..], &[("base/motd.txt", "edited")]].concat());
    assert_snapshot!(named(fixture.run("plan --fleet").expect(0)), @"note: the change to base/motd.txt has no effect here, because a later layer overrides it");
}
