//! The steps for each blocker: they work, an override is never the first, and it names its commit.

use crate::support::fixture::Fixture;

const APP: &str = "/app\n  n = 1\n  /a\n  /b\n  /c\n";
const CHANGED: &str = "/app\n  n = 2\n  /a\n  /b\n  /c\n";
const EMPTIED: &str = "/app\n  n = 2\n";
const STAGE: &str = "[[stage]]\nname = 'prod'\n[clusters.one]\nstage = 'prod'\n";
/// The commands that write nothing, so that they can share one cluster.
const READERS: [&str; 7] = [
    "status",
    "plan",
    "diff",
    "history",
    "fleet",
    "doctor",
    "lock show",
];

/// A way to block the next sync of a cluster that has deployed [`APP`].
struct Block {
    code: &'static str,
    /// The machine configuration after the first sync.
    settings: &'static str,
    arrange: fn(&Fixture),
    /// Whether an offered sync overrides the blocker.
    has_override: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Context {
    Alone,
    Staged,
    Stopped,
    Pinned,
}

fn change(fixture: &Fixture) {
    fixture.commit("second", &[("app.zk", CHANGED)]);
}

fn delete(fixture: &Fixture) {
    fixture.commit("second", &[("app.zk", EMPTIED)]);
}

fn lag(fixture: &Fixture) {
    change(fixture);
    fixture
        .session()
        .create_ephemeral("/hosts/web", br#"{"version":"old"}"#);
}

fn rewrite(fixture: &Fixture) {
    fixture.repository.git(&["reset", "--hard", "HEAD~"]);
    change(fixture);
}

fn replace_repository(fixture: &Fixture) {
    fixture.repository.git(&["update-ref", "-d", "HEAD"]);
    change(fixture);
}

fn lose_files(fixture: &Fixture) {
    fixture.commit("second", &[("README", "")]);
}

fn move_files(fixture: &Fixture) {
    fixture.commit("second", &[("moved/app.zk", CHANGED)]);
}

fn take_over(fixture: &Fixture) {
    fixture.session().create("/kafka", b"");
    fixture.session().create("/kafka/topics", b"");
    fixture.commit("second", &[("app.zk", APP), ("kafka.zk", "/kafka\n")]);
}

fn conflict(fixture: &Fixture) {
    fixture.session().set("/app", br#"{"n":7}"#);
    change(fixture);
}

fn everything(fixture: &Fixture) {
    rewrite(fixture);
    fixture.session().set("/app", br#"{"n":7}"#);
    lag(fixture);
    delete(fixture);
}

fn blocks() -> Vec<Block> {
    let hard = |code, settings, arrange| Block {
        code,
        settings,
        arrange,
        has_override: false,
    };
    let soft = |code, settings, arrange| Block {
        code,
        settings,
        arrange,
        has_override: true,
    };
    vec![
        soft("TK1002", "", lag),
        soft("TK1003", "", rewrite),
        soft("TK1004", "", replace_repository),
        soft("TK1005", "lock = 'kazoo'", change),
        soft("TK1007", "delete.znodes_max = 1", delete),
        hard("TK1012", "delete.protect = ['/app/a']", delete),
        hard("TK1013", "", lose_files),
        soft("TK1014", "git.path = 'moved'", move_files),
        soft("TK1016", "hosts.path = '/machines'", change),
        soft("TK1015", "", take_over),
        soft("TK1018", "hosts.min = 1", change),
        soft("TK1019", "on_drift = 'refuse'", conflict),
        soft("TK1028", "on_drift = 'never-overwrite'", conflict),
        soft(
            "TK1002",
            "on_drift = 'never-overwrite'\ndelete.znodes_max = 1",
            everything,
        ),
    ]
}

fn blocked(block: &Block, context: Context) -> Fixture {
    let fixture = Fixture::new();
    let stage = if context == Context::Staged { STAGE } else { "" };
    fixture.configure(stage);
    fixture.repository.commit_index("Start");
    let first = fixture.commit("first", &[("app.zk", APP)]);
    fixture.said(&["sync", "--wait"]);
    match context {
        Context::Stopped => drop(fixture.said(&["stop"])),
        Context::Pinned => drop(fixture.said(&["rollback", &first])),
        Context::Alone | Context::Staged => {}
    }
    fixture.configure(&format!("{}\n{stage}", block.settings));
    (block.arrange)(&fixture);
    fixture
}

/// Returns the output of the commands that an operator tries first, and the commands that it offers.
fn offers(fixture: &Fixture) -> (String, Vec<String>) {
    let mut text = String::new();
    for command in ["sync", "plan", "status", "diff"] {
        let output = fixture.treekeeper.run(&[command]);
        text += &output.stdout;
        text += &output.stderr;
    }
    let mut commands = Vec::new();
    for command in text
        .split('`')
        .filter_map(|span| span.strip_prefix("treekeeper "))
    {
        if !commands.iter().any(|known| known == command) {
            commands.push(command.to_owned());
        }
    }
    (text, commands)
}

fn assert_accepted(fixture: &Fixture, command: &str, offered_in: &str) {
    let output = fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &Vec::from_iter(command.split(' ')));
    // A plain capture keeps the undeployed edit of a conflict, and names the flag that discards it.
    if command == "capture" && output.stderr.contains("a different, undeployed change") {
        return assert!(output.stderr.contains("--take-live"), "{}", output.stderr);
    }
    assert_eq!(
        output.status, 0,
        "`{command}` said:\n{}\nand was offered in:\n{offered_in}",
        output.stderr
    );
}

/// Runs each offered command in a state that `build` makes, and returns the offers.
fn assert_all_accepted(build: impl Fn() -> Fixture) -> (String, Vec<String>) {
    let mut fixture = build();
    let (mut text, mut commands) = offers(&fixture);

    let status = fixture.printed(&["status"]);
    let word = status
        .lines()
        .find_map(|line| line.strip_prefix("state     "))
        .unwrap();
    let fleet = fixture.printed(&["fleet"]);
    assert!(fleet.contains(&format!("  {word} ")), "{status}{fleet}");

    let (readers, writers): (Vec<usize>, Vec<usize>) =
        (0..commands.len()).partition(|index| READERS.iter().any(|name| commands[*index].starts_with(name)));
    for index in readers {
        assert_accepted(&fixture, &commands[index], &text);
    }
    for (earlier_writers, index) in writers.into_iter().enumerate() {
        if earlier_writers > 0 {
            fixture = build();
            (text, commands) = offers(&fixture);
        }
        assert_accepted(&fixture, &commands[index], &text);
    }
    (text, commands)
}

fn check(context: Context) {
    for block in blocks() {
        let (text, commands) = assert_all_accepted(|| blocked(&block, context));
        // A stopped cluster waits for no host.
        let is_moot = context == Context::Stopped && ["TK1002", "TK1018"].contains(&block.code);
        assert!(is_moot || text.contains(block.code), "{}: {text}", block.code);

        let deploys = |command: &String| command.starts_with("sync") && !command.contains("--repair");
        let is_overridable = block.has_override && context != Context::Pinned;
        let is_takeover = ["TK1004", "TK1005", "TK1014", "TK1016"].contains(&block.code);
        assert_eq!(
            commands.iter().any(deploys),
            is_overridable && !is_takeover,
            "{text}"
        );
        if is_takeover && is_overridable {
            let flags = text
                .split('`')
                .find(|span| span.starts_with("--") && span.ends_with("--adopt"))
                .expect(&text);
            assert_accepted(&blocked(&block, context), &format!("sync {flags}"), &text);
        }
        assert!(
            commands
                .iter()
                .filter(|command| deploys(command))
                .all(|command| command.contains("--revision")),
            "{text}"
        );
        let first_hint = text.lines().find(|line| line.starts_with("hint:")).unwrap();
        assert!(!first_hint.contains("`treekeeper sync"), "{text}");
    }
}

#[test]
fn suggested_steps_work_for_each_blocker_on_a_standalone_cluster() {
    check(Context::Alone);
}

#[test]
fn suggested_steps_work_for_each_blocker_in_a_stage() {
    check(Context::Staged);
}

#[test]
fn suggested_steps_work_for_each_blocker_on_a_stopped_cluster() {
    check(Context::Stopped);
}

#[test]
fn suggested_steps_work_for_each_blocker_on_a_pinned_cluster() {
    check(Context::Pinned);
}

#[test]
fn suggested_command_combines_all_overrides_with_user_flags() {
    let fixture = blocked(&blocks().pop().unwrap(), Context::Stopped);
    let typed = [
        "sync",
        "--quiet",
        "--prune-roots",
        "--lock-wait",
        "1min",
        "--reason",
        "a test",
    ];
    insta::assert_snapshot!(fixture.both(&fixture.treekeeper.run(&typed).expect(5)), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME
    The operation would also be blocked by:
      - [TK1003] history was rewritten: <second short> does not descend from the deployed commit <first short>
      - [TK1007] the plan deletes 3 znodes; the limit is 1
        /app: 3 of 4 znodes (75%)
      - [TK1028] both git and another client changed /app
        /app, from ZooKeeper (-) to git (+):
            ~ n = 7 -> 2
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    hint: restore the branch, or `git merge` the deployed commit into it and push
    hint: review the deletions; `--dry-run` shows the whole plan
    hint: to keep the live values, capture them in a clone and commit, which discards your undeployed edits of those znodes: `treekeeper capture --take-live /app`
    hint: or deploy <second short>, which deletes all orphans, lifts ALL STOP, undoes the deployed commits that are not in the target commit's history, allows the deletions once and overwrites the live values (with a backup): `treekeeper sync --revision <second short> --force=stop --allow-rewind --prune-roots --allow-delete 3 --overwrite /app --lock-wait 60s --reason 'a test'`
    ");
}

#[test]
fn every_override_of_a_conflict_is_audited() {
    for options in [
        &["--overwrite", "/app"][..],
        &["--on-drift", "overwrite"],
        &["--repair"],
    ] {
        let fixture = Fixture::synced(&[("app.zk", APP)]);
        fixture.configure("on_drift = 'never-overwrite'");
        fixture.said(&["sync", "--repair"]);
        assert_eq!(fixture.printed(&["audit"]), "");

        conflict(&fixture);
        fixture.said(&[&["sync"], options].concat());
        assert!(fixture.printed(&["audit"]).contains("succeeded"), "{options:?}");
    }
}

#[test]
fn rollback_over_the_delete_limit_suggests_a_dry_run_first() {
    for stage in ["", STAGE] {
        let (text, commands) = assert_all_accepted(|| failed(stage));
        assert!(
            commands[0].starts_with("rollback") && commands[0].contains("--dry-run"),
            "{text}"
        );
        assert!(commands[1].ends_with("--force=stop --allow-delete 3"), "{text}");
    }
}

/// Returns a cluster whose failed commit can only be undone by more deletions than the limit allows.
fn failed(stage: &str) -> Fixture {
    let fixture = Fixture::new();
    let configure = |check: &str, limit: usize| {
        fixture.configure(&format!(
            "delete.znodes_max = {limit}\n[health]\nrun = ['{check}']\nperiod = '0s'\nfailures = 1\n\
             on_failure = 'stop'\n{stage}"
        ));
    };
    configure("true", 100);
    fixture.commit("first", &[("app.zk", EMPTIED)]);
    fixture.said(&["sync", "--wait"]);
    configure("false", 100);
    fixture.commit("bad", &[("app.zk", APP)]);
    fixture.treekeeper.run(&["sync", "--wait"]).expect(9);
    // Untouched znodes would not count against the limit.
    for path in ["/app/a", "/app/b", "/app/c"] {
        fixture.write(path, "{}");
    }
    configure("true", 1);
    fixture
}

#[test]
fn stage_awaiting_approval_suggests_the_approve_command() {
    for hold in ["status", "stop"] {
        let (text, commands) = assert_all_accepted(|| {
            let fixture = blocked(
                &Block {
                    code: "",
                    settings: "",
                    arrange: change,
                    has_override: false,
                },
                Context::Staged,
            );
            fixture.configure(&STAGE.replace("[clusters", "approve = true\n[clusters"));
            fixture.said(&[hold]);
            fixture
        });
        assert!(
            commands.iter().any(|command| command.starts_with("approve prod")),
            "{text}"
        );
    }
}

#[test]
fn in_use_configset_missing_from_git_suggests_remove_configset() {
    let (text, _) = assert_all_accepted(|| {
        let fixture = Fixture::synced(&[("solr.zk", "/configs\n")]);
        for path in [
            "/configs/shop",
            "/configs/shop/solrconfig.xml",
            "/live_nodes",
            "/collections",
        ] {
            fixture.session().create(path, b"");
        }
        fixture
            .session()
            .create("/collections/shop", br#"{"configName":"shop"}"#);
        fixture
    });
    assert!(text.contains("--remove-configset shop"), "{text}");
}

#[test]
fn suggested_steps_work_while_another_client_holds_the_lock() {
    let (text, _) = assert_all_accepted(|| {
        let fixture = Fixture::synced(&[("app.zk", APP)]);
        fixture
            .session()
            .create_candidate("/ZktoolsLocks/,hosts/other-lock--", b"0");
        change(&fixture);
        fixture
    });
    assert!(text.contains("TK1008"), "{text}");
}

#[test]
fn status_is_consistent_during_a_concurrent_sync() {
    let fixture = Fixture::synced(&[("app.zk", APP)]);
    change(&fixture);
    // The git of the status runs a sync from another mirror, after the cluster was read.
    let once = fixture.repository.place("once");
    let path = fixture.repository.path_with_git(&format!(
        "mkdir {once:?} 2>/dev/null && {:?} sync -z {} --url {:?} --tree-directory {once:?} </dev/null >/dev/null 2>&1",
        env!("CARGO_BIN_EXE_treekeeper"), fixture.connect(), fixture.repository.path()));
    let status = fixture
        .treekeeper
        .with_environment("PATH", &path)
        .stdout(&["status", "--fetch"]);
    assert!(status.contains("\nstate     ok\n"), "{status}");
}

#[test]
fn status_suggests_approval_for_a_never_synced_cluster() {
    let (text, _) = assert_all_accepted(|| {
        let fixture = Fixture::new();
        fixture.configure(&STAGE.replace("[clusters", "approve = true\n[clusters"));
        change(&fixture);
        fixture
    });
    assert!(text.contains("next      review and approve"), "{text}");
}
