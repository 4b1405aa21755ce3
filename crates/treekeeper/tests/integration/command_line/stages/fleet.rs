//! `[clusters]` and `[[stage]]` without a daemon: selection, the gates of `sync`, approvals and folded plans.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const STAGES: &str = "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\napprove = true\n";

/// Replaces commits by letters.
fn named(text: &str, commits: &[&str]) -> String {
    commits
        .iter()
        .zip('A'..)
        .fold(text.to_owned(), |text, (commit, name)| {
            text.replace(&commit[..12], &name.to_string())
        })
}

#[test]
fn commands_require_a_cluster_when_several_are_configured() {
    let fixture = Fixture::builder().clusters(&["east", "west"]).build();
    fixture.configure_clusters("");
    let commit = fixture.push(1);
    for command in [
        "sync",
        "plan",
        "status",
        "stop",
        "history",
        "doctor",
        "ls /",
        "monitor --cluster",
        "sync --cluster north",
    ] {
        assert!(
            fixture
                .run(command)
                .expect(64)
                .stderr
                .contains("one of east, west"),
            "{command}"
        );
    }
    fixture.run("config check").expect(0);
    fixture
        .run(&format!("validate {}", fixture.repository.path().display()))
        .expect(0);
    fixture.run("--cluster west sync").expect(0);
    assert_eq!(
        (fixture.version_of("west"), fixture.version_of("east")),
        (commit.into(), ().into())
    );
    fixture.run("monitor --cluster west").expect(0);
    assert!(
        fixture
            .run("config show --cluster west")
            .expect(0)
            .stdout
            .contains(&fixture.clusters["west"].connect)
    );
}

#[test]
fn cluster_configuration_overrides_the_environment() {
    let mut fixture = Fixture::builder().clusters(&["east", "west"]).build();
    fixture.treekeeper = fixture
        .treekeeper
        .with_environment("TREEKEEPER_ZOOKEEPER", &fixture.clusters["east"].connect);
    fixture.configure_clusters("");
    let commit = fixture.push(1);
    fixture.run("sync --cluster west").expect(0);
    assert_eq!(fixture.version_of("west"), commit);
}

#[test]
fn invalid_cluster_and_stage_configuration_is_reported() {
    let fixture = Fixture::builder().clusters(&[]).build();
    let one = "[clusters.a]\nstage = 'dev'\n[[stage]]\nname = 'dev'\n";
    let mistakes = [
        "[clusters.a]\n[clusters.b]\n".to_owned(),
        "zookeeper = '127.0.0.1:1'\n[clusters.a]\n[clusters.b]\n".to_owned(),
        "[clusters.a]\n[cluster.b]\n".to_owned(),
        "[clusters.'a b']\n".to_owned(),
        "[clusters.a]\ngit.brunch = 'main'\n".to_owned(),
        "[clusters.a]\nserve.listen = '127.0.0.1:1'\n".to_owned(),
        "[clusters.a]\nauth.digest = 'ada:canary'\n".to_owned(),
        "[clusters.a]\nstage = 'dev'\n".to_owned(),
        "[clusters.a]\n[[stage]]\nname = 'dev'\n".to_owned(),
        "[clusters.a]\nhealth = { run = ['true'], url = 'http://127.0.0.1:1' }\n".to_owned(),
        format!("{one}[[stage]]\nname = 'prod'\n"),
        format!("{one}[[stage]]\nname = 'dev'\n"),
        format!(
            "zookeeper = '127.0.0.1:2'\n{one}[clusters.b]\nstage = 'dev'\nzookeeper = '127.0.0.1:1'\ngit.branch = 'other'\n"
        ),
        format!("{one}soak = 4\n"),
        format!("{one}max_parallel = 0\n"),
        format!("{one}windows = [{{ days = ['mo'], from = '09:00', to = '16:00' }}]\n"),
        format!("{one}windows = [{{ from = '9', to = '16:00' }}]\n"),
        format!("{one}windows = [{{ from = '9:00', to = 16:00:00, zone = 'Europe/Bonn' }}]\n"),
        format!("{one}freezes = [{{ from = 2026-12-24, to = '2026-12-23', zone = 'Europe/Berlin' }}]\n"),
    ];
    let said = mistakes.map(|text| {
        fixture.treekeeper.configure(&text);
        fixture.run("config check").expect(1).stderr
    });
    let home = fixture.treekeeper.home().display().to_string();
    assert_snapshot!(said.concat().replace(&home, "HOME"), @r#"
    error[TK1110]: [clusters.a]: `zookeeper` is required
    error[TK1110]: clusters a and b have the same `zookeeper`, so they would overwrite each other
    error[TK1110]: HOME/.config/treekeeper/treekeeper.toml:2:2: cluster.b must be a quoted string, not a section
    error[TK1110]: "a b" is not a valid cluster name: use at most 64 letters, digits, `-` and `_`, starting with a letter or digit
    error[TK1110]: [clusters.a]: unknown key `brunch`; expected `url`, `branch`, `path`, `mirror`, `history`, `retries`, `retry_pause`, `environment`
    error[TK1110]: [clusters.a]: serve.listen cannot be set per cluster
    error[TK1110]: [clusters.a]: invalid value for auth.digest; the value is hidden because it may be a secret
    error[TK1110]: [clusters.a]: there is no [[stage]] with the name "dev"
    error[TK1110]: [clusters.a]: `stage` is required, because the configuration has stages
    error[TK1110]: cluster a: [health]: set either `run` or `url`, not both
    error[TK1110]: stage "prod" has no clusters
    hint: add a section [clusters.NAME] with stage = "prod", or remove the stage
    error[TK1110]: duplicate stage name "dev"
    error[TK1110]: clusters a and b are in stages, so they must have the same `git.url`, `git.branch` and `git.mirror`
    error[TK1110]: HOME/.config/treekeeper/treekeeper.toml:5:8: stage.soak must be a quoted string, not 4
    error[TK1110]: stage "dev": max_parallel must be at least 1
    error[TK1110]: stage "dev": invalid day "mo": expected a value such as "mon"
    error[TK1110]: stage "dev": invalid time "9": expected a value such as "09:00"
    error[TK1110]: stage "dev": unknown time zone "Europe/Bonn": expected a name such as "Europe/Berlin"
    error[TK1110]: stage "dev": the freeze from "2026-12-24" ends before it begins
    "#);
}

#[test]
fn missing_health_check_program_is_reported_before_it_fails_a_commit() {
    let fixture = Fixture::builder().clusters(&["a"]).build();
    fixture.configure_clusters("[health]\nrun = ['/nowhere/check']\nfailures = 1\n");
    fixture.push(1);
    for (command, status) in [("config check", 0), ("serve --check", 0), ("sync --wait", 9)] {
        let said = fixture.run(command).expect(status).stderr;
        assert!(said.contains("the health check \"/nowhere/check\" "), "{said}");
    }
}

#[test]
fn sync_respects_the_gates_of_its_stage() {
    let fixture = Fixture::builder()
        .clusters(&["dev-1", "prod-1", "prod-2"])
        .build();
    fixture.configure_clusters(STAGES);
    let first = fixture.push(1);
    let saved = "plan --cluster prod-1 --out plan.json";
    fixture.run(saved).expect(0);
    let ways = [
        "sync".to_owned(),
        "sync --force".to_owned(),
        format!("sync --revision {first}"),
        "apply plan.json --force".to_owned(),
        format!("rollback {first}"),
    ];
    let refuse_all = || {
        ways.iter().for_each(|way| {
            assert!(
                fixture
                    .run(&format!("{way} --cluster prod-1"))
                    .expect(3)
                    .stderr
                    .contains("TK1026"),
                "{way}"
            );
        })
    };
    refuse_all();
    fixture.run(&format!("approve prod {first}")).expect(3);
    fixture.run("sync --wait --cluster dev-1").expect(0);
    refuse_all();
    assert_snapshot!(named(&fixture.run("fleet").expect(0).stdout, &[&first]), @r#"
    dev: Up to date at A.
      CLUSTER  STATE    COMMIT        SYNC         HEALTH
      dev-1    ok       A  synced       healthy

    prod: Waiting for approval of A.
      prod-1   waiting  -             out-of-sync  unknown
        A is not deployed yet: stage prod requires an approval
        next: review and approve A: `treekeeper approve prod A`
      prod-2   waiting  -             out-of-sync  unknown
        A is not deployed yet: stage prod requires an approval
        next: review and approve A: `treekeeper approve prod A`

    A "Edit"
    "#);

    let second = fixture.push(2);
    fixture.run("sync --wait --cluster dev-1").expect(0);
    let approved = fixture
        .run(&format!("approve prod {} --reason tested", &first[..7]))
        .expect(0);
    assert!(
        approved.stdout.starts_with("prod-1, prod-2, commit"),
        "{}",
        approved.stdout
    );
    assert!(fixture.json("dev-1", "/treekeeper/promotion")["approvals"][0].is_null());
    fixture
        .run(&format!("sync --cluster prod-1 --revision {second}"))
        .expect(3);
    fixture.run("sync --cluster prod-1").expect(0);
    assert_eq!(fixture.version_of("prod-1"), first);
    assert!(
        fixture
            .run("audit --cluster prod-2")
            .expect(0)
            .stdout
            .contains("(tested): Approved")
    );
}

#[test]
fn freeze_does_not_block_repair_rollback_stop_or_promotion() {
    let fixture = Fixture::builder().clusters(&["prod-1"]).build();
    fixture.configure_clusters("[[stage]]\nname = 'prod'\n");
    let first = fixture.push(1);
    fixture.run("sync --wait").expect(0);
    fixture.configure_clusters(
        "[[stage]]\nname = 'prod'\nfreezes = [{ from = 2020-01-01, to = 2999-12-31, reason = 'sale' }]\n",
    );
    let second = fixture.push(2);
    assert!(
        fixture
            .run("sync")
            .expect(3)
            .stderr
            .contains("frozen until 3000-01-01T00:00:00Z (sale)")
    );
    fixture.clusters["prod-1"].session.set("/app", b"{}");
    fixture.run("sync --repair").expect(0);
    assert_eq!(fixture.json("prod-1", "/app")["workers"], 1);
    fixture.run(&format!("promote prod {second}")).expect(64);
    fixture
        .run(&format!("promote prod {second} --reason urgent"))
        .expect(0);
    fixture.run("sync").expect(0);
    fixture.run("rollback 1").expect(0);
    fixture.run("unpin").expect(0);
    assert!(
        fixture
            .run("sync")
            .expect(3)
            .stderr
            .contains("it was rolled back in prod-1")
    );
    assert_eq!(fixture.version_of("prod-1"), first);
    fixture.run("stop").expect(0);
}

#[test]
fn fleet_plans_are_grouped_only_if_their_secrets_also_match() {
    let fixture = Fixture::builder().clusters(&["a", "b", "c"]).build();
    fixture.configure_clusters("");
    fixture
        .repository
        .commit(&[("app.zk", "/app\n  password = 'canary-1'\n")]);
    ["a", "b", "c"]
        .iter()
        .for_each(|name| drop(fixture.run(&format!("sync --cluster {name}")).expect(0)));
    fixture.clusters["b"]
        .session
        .set("/app", br#"{"password":"canary-3"}"#);
    fixture
        .repository
        .commit(&[("app.zk", "/app\n  password = 'canary-2'\n")]);
    for command in ["fleet", "fleet --json"] {
        assert!(!fixture.run(command).expect(0).stdout.contains("canary"));
    }
    let texts = ["", " --json", " --format markdown"].map(|format| {
        fixture
            .run(&format!("plan --fleet --exit-code{format}"))
            .expect(2)
            .stdout
    });
    assert!(texts.iter().all(|text| !text.contains("canary")), "{texts:?}");
    let newest = &fixture
        .repository
        .commit(&[("app.zk", "/app\n  password = 'canary-4'\n")]);
    let staged = Fixture::builder()
        .clusters(&["prod-1"])
        .repository(fixture.repository)
        .build();
    staged.configure_clusters("[[stage]]\nname = 'prod'\napprove = true\n");
    for command in ["approve", "promote"] {
        let line = format!("{command} prod {newest} --reason why");
        let shown = staged.run(&line).expect(0).stdout;
        assert!(shown.contains("password") && !shown.contains("canary"), "{shown}");
        crate::command_line::program::json::check(
            "serve-order",
            &staged.run(&(line + " --json")).expect(0).stdout,
            command,
        );
    }
    for (schema, command) in [
        (
            "serve-order",
            format!("reject {newest} --reason password=canary-5"),
        ),
        ("fleet-commit", format!("fleet --commit {newest}")),
        (
            "serve-order",
            format!("retry {newest} --reason password=canary-6"),
        ),
        ("fleet-action", "stop --all --reason password=canary-7".to_owned()),
    ] {
        let shown = staged.run(&format!("{command} --json")).expect(0);
        assert!(
            !shown.stdout.contains("canary") && !shown.stderr.contains("canary"),
            "{command}"
        );
        crate::command_line::program::json::check(schema, &shown.stdout, &command);
    }
    crate::command_line::program::json::check("fleet-plan", &texts[1], "plan --fleet");
    assert!(
        texts[0].starts_with("a, c, commit") && texts[0].contains("\nb, commit"),
        "{}",
        texts[0]
    );
    assert!(
        texts[2].starts_with("### `a`, `c`\n") && texts[2].contains("\n### `b`\n"),
        "{}",
        texts[2]
    );
}
