//! Tests that `status` shows one decision, and leaves the rest to `-v`.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;

/// Returns a cluster whose second commit has failed its health check.
fn failed(on_failure: &str) -> Fixture {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", on_failure));
    fixture.push(1);
    fixture.run("sync --wait").expect(0);
    fixture.push(0);
    fixture.run("sync --wait").expect(9);
    fixture
}

/// Returns the rows with this label.
fn rows<'a>(status: &'a str, label: &str) -> Vec<&'a str> {
    let texts = status.lines().filter_map(|line| line.strip_prefix(label));
    texts.map(str::trim_start).collect()
}

#[test]
fn failure_with_a_hold_and_drift_fits_on_one_screen() {
    for on_failure in ["report", "rollback"] {
        let fixture = failed(on_failure);
        fixture
            .run("pause --sync --until 2h --reason load-test")
            .expect(0);
        fixture.run("set /app manual=1").expect(0);
        fixture.push(2);

        let status = fixture.run("status --fetch").stdout;
        let all = fixture.run("status -v");
        let (shown, steps) = (rows(&status, "next"), rows(&all.stdout, "next"));
        assert!(shown.len() <= 3 && shown[0] == steps[0], "{status}");
        let more = format!("{} other steps; -v shows all", steps.len() - shown.len());
        assert_eq!(rows(&status, "more"), [more], "{status}");
        assert_eq!(all.stderr, "");

        let pause = rows(&status, "paused").concat();
        assert!(
            pause.ends_with("load-test; to lift it: `treekeeper resume --sync`"),
            "{status}"
        );
        assert_eq!(
            (rows(&status, "failed").len(), rows(&status, "drift").len()),
            (1, 1),
            "{status}"
        );
        let (_, screen) = fixture.treekeeper.run_on_terminal("status", "");
        assert!(screen.lines().count() <= 24, "{screen}");
    }
}

#[test]
fn pushed_fix_is_offered_beside_the_rollback() {
    let fixture = failed("stop");
    fixture.push(2);

    let status = fixture.run("status --fetch").stdout;
    let steps = rows(&status, "next");
    assert!(steps[0].starts_with("roll back to"), "{status}");
    assert!(
        steps[1].starts_with("if the commit contains the fix, deploy"),
        "{status}"
    );
    let stop = rows(&status, "stopped").concat();
    assert!(
        stop.ends_with("leaves the failed commit live: `treekeeper resume`"),
        "{status}"
    );
}

/// An error of 400 characters, which ends in its cause.
fn long_error() -> String {
    "could not create the bean of the shop: ".repeat(10) + "No space left"
}

/// Checks that `status` has the cause of [`long_error`] once and in two lines, and that `-v` has more of it.
fn expect_one_short_quotation(fixture: &Fixture) {
    let (_, screen) = fixture.treekeeper.run_on_terminal("status", "");
    let words = Vec::from_iter(screen.split_whitespace()).join(" ");
    assert_eq!(words.matches("No space left").count(), 1, "{screen}");
    assert!(
        screen.lines().filter(|line| line.contains("bean")).count() <= 2,
        "{screen}"
    );

    let all = fixture.run("status -v").stdout;
    assert!(all.lines().any(|row| row.matches("bean").count() > 6), "{all}");
}

#[test]
fn error_of_a_health_check_or_a_hook_is_quoted_once() {
    let command = format!("['sh', '-c', 'test ! -e ~/full || ! echo {} >&2']", long_error());
    for section in [
        format!(
            "[health]\nrun = {command}\nevery = '200ms'\nperiod = '0s'\nfailures = 1\non_failure = 'stop'"
        ),
        format!("[[after_sync]]\npaths = ['/app']\nrun = {command}\nrequired = true"),
        format!("[[after_sync]]\npaths = ['/app']\nrun = {command}"),
    ] {
        let fixture = Fixture::new();
        fixture.configure(&section);
        fixture.push(1);
        fixture.run("sync --wait").expect(0);
        fixture.treekeeper.file("full", "");
        fixture.push(2);
        fixture.run("sync --wait");

        expect_one_short_quotation(&fixture);
    }
}

#[test]
fn error_of_a_host_is_quoted_once() {
    let fixture = Fixture::new();
    let running = fixture.push(1);
    fixture.run("sync").expect(0);
    fixture.push(2);
    fixture.run("sync").expect(0);
    let report = format!(r#"{{"version":"{running}","error":"{}"}}"#, long_error());
    for host in ["/hosts/web-1", "/hosts/web-2"] {
        fixture.session().create_ephemeral(host, report.as_bytes());
    }
    fixture.set_version("null");
    fixture.push(3);
    fixture.run("status --fetch");

    expect_one_short_quotation(&fixture);
}

#[test]
fn conflict_leaves_its_diff_to_the_plan() {
    let settings = ("treekeeper.toml", "on_drift = 'never-overwrite'");
    let fixture = Fixture::synced(&[settings, ("app.zk", "/app\n  workers = 1\n")]);
    fixture.run("set /app workers=77").expect(0);
    fixture.push_files(&[settings, ("app.zk", "/app\n  workers = 2\n")]);

    let status = fixture.run("status --fetch").stdout;
    assert!(
        status.contains("both git and another client changed /app"),
        "{status}"
    );
    assert!(!status.contains("= 77"), "{status}");
    assert!(fixture.run("plan").stdout.contains("= 77"));
}

const SHOP: &str = "/shop\n  /schema\n    fields = 1\n  /synonyms\n    words = 1\n";

/// Returns the commands of all next steps.
fn commands(fixture: &Fixture) -> Vec<String> {
    let status = fixture.run("status --fetch -v").stdout;
    let command = |step: &&str| Some(step.split('`').nth(1)?.strip_prefix("treekeeper ")?.to_owned());
    rows(&status, "next").iter().filter_map(command).collect()
}

#[test]
fn drift_precedes_the_next_commit_unless_its_sync_spares_the_drift() {
    for (on_drift, tree, expected) in [
        (
            "overwrite",
            SHOP.replace("words = 1", "words = 2"),
            ["diff", "sync"],
        ),
        ("keep", SHOP.replace("words = 1", "words = 2"), ["sync", "diff"]),
        ("keep", SHOP.replace("fields = 1", "fields = 2"), ["diff", "sync"]),
        (
            "overwrite",
            SHOP.replace("fields = 1", "fields = 9"),
            ["sync", "diff"],
        ),
    ] {
        let settings = format!("on_drift = '{on_drift}'");
        let fixture = Fixture::synced(&[("treekeeper.toml", &settings), ("shop.zk", SHOP)]);
        fixture.run("set /shop/schema fields=9").expect(0);
        assert_eq!(commands(&fixture), ["diff"]);
        assert_eq!(rows(&fixture.run("status").stdout, "next").len(), 1);

        fixture.push_files(&[("treekeeper.toml", &settings), ("shop.zk", &tree)]);
        assert_eq!(commands(&fixture), expected, "{on_drift}: {tree}");
    }
}

#[test]
fn znode_with_managed_children_is_never_offered_for_ignoring() {
    let fixture = Fixture::synced(&[("shop.zk", SHOP)]);
    fixture.run("set /shop version=2").expect(0);
    let hints = fixture.run("diff").stderr;
    assert!(
        hints.contains("capture") && hints.contains("--repair") && !hints.contains("ignore"),
        "{hints}"
    );

    fixture.run("set /shop/schema fields=9").expect(0);
    let hints = fixture.run("diff").stderr;
    assert!(hints.contains(r#"`ignore = ["/shop/schema"]`"#), "{hints}");

    for path in ["/shop/schema", "/shop/synonyms", "/shop"] {
        fixture.session().delete(path);
    }
    assert!(!fixture.run("diff").stderr.contains("ignore"));
}

#[test]
fn step_names_the_role_that_the_caller_lacks() {
    let mut fixture = failed("stop");
    let tokens = ["viewer", "operator", "admin"].map(|role| {
        let token = fixture.token(&format!("{role} --role {role}"));
        fixture.treekeeper.file(role, token)
    });
    let file = fixture.treekeeper.home().join("tokens");
    fixture.configure(&format!(
        "serve.tokens = {file:?}\n{}",
        fixture.health("0s", "stop")
    ));
    fixture.start_daemon(&[]);

    for (token, is_named) in tokens.iter().zip([true, true, false]) {
        let options = format!(
            "--server http://{} --token-file {}",
            fixture.address(),
            token.display()
        );
        for command in ["status", "fleet", "sync"] {
            if command == "sync" && token.ends_with("viewer") {
                continue;
            }
            let mut screen = String::new();
            wait("the rollback", || {
                let output = fixture.run(&format!("{command} {options}"));
                screen = output.stdout + &output.stderr;
                screen.contains("`treekeeper rollback")
            });
            for line in screen.lines() {
                let is_for_admins =
                    line.contains("`treekeeper rollback") || line.contains("`treekeeper resume");
                assert_eq!(
                    line.ends_with("` (needs the admin role)"),
                    is_named && is_for_admins,
                    "{screen}"
                );
            }
        }
    }
    assert!(!fixture.run("status").stdout.contains("role"));
}

#[test]
fn failing_fetch_precedes_a_plan_that_would_need_it() {
    let fixture = Fixture::synced(&[("shop.zk", "/shop\n  /a\n  /b\n")]);
    fixture.configure("delete.znodes_max = 1");
    fixture.push_files(&[("shop.zk", "/shop\n")]);
    assert_eq!(commands(&fixture)[0], "plan");

    std::fs::rename(fixture.repository.url(), fixture.repository.place("moved")).unwrap();
    fixture.run("status --fetch").expect(1);
    let status = fixture.run("status").stdout;
    assert!(rows(&status, "next")[0].contains("then fetch again"), "{status}");
}

#[test]
fn steps_say_what_follows_a_resume_and_a_push() {
    let fixture = Fixture::synced(&[("shop.zk", SHOP)]);
    fixture.run("stop").expect(0);
    fixture.push_files(&[("shop.zk", &SHOP.replace('1', "2"))]);
    assert!(
        fixture
            .run("status --fetch")
            .stdout
            .contains("also lets newer commits in")
    );

    fixture.run("sync --force").expect(0);
    fixture.repository.git(&["reset", "--hard", "HEAD~"]);
    fixture.push_files(&[("shop.zk", &SHOP.replace('1', "3"))]);
    assert!(
        fixture
            .run("status --fetch")
            .stdout
            .contains("and push, then run `status --fetch`")
    );
}
