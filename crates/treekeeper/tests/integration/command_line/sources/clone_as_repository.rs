//! Without a configured URL, commands use the clone that they run in.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

const LAYERS: &[(&str, &str)] = &[
    ("base/shop.zk", "/shop\n  threads = 4\n  host = 'db-1'\n"),
    ("prod/shop.zkx", "/shop\n  threads = 8\n"),
    ("README.md", "The shop\n"),
];

/// A machine that knows only the cluster, and whose home directory has the clones.
pub(super) struct Laptop {
    pub fixture: Fixture,
    treekeeper: Treekeeper,
}

impl Laptop {
    /// Returns a laptop for a cluster that is deployed from the branch `live` of a layered repository.
    pub fn new() -> Laptop {
        let fixture = Fixture::new();
        fixture.commit("first", LAYERS);
        fixture.repository.git(&["branch", "live"]);
        fixture
            .run("sync --branch live --path base:prod --overlay replace")
            .expect(0);
        Laptop::of(fixture)
    }

    pub fn of(fixture: Fixture) -> Laptop {
        let treekeeper = Treekeeper::without_repository(fixture.connect());
        Laptop::running(fixture, treekeeper)
    }

    fn running(fixture: Fixture, treekeeper: Treekeeper) -> Laptop {
        let treekeeper = treekeeper.with_environment("ORIGIN", &fixture.repository.url());
        Laptop { fixture, treekeeper }
    }

    /// Runs a script, in which `tk` also prints the exit code, and returns its output without the log lines.
    pub fn run_raw(&self, script: &str) -> String {
        let script = format!(
            "exec 2>&1; git config --global user.name Ann; git config --global user.email ann@example.com
             tk() {{ treekeeper \"$@\" && echo '[0]' || echo \"[$?]\"; }}
             {script}"
        );
        let output = self.treekeeper.shell(&script).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{text}");

        let text = text.replace(self.treekeeper.home().to_str().unwrap(), "~");
        let lines = text.lines().filter(|line| !line.starts_with("INFO "));
        Vec::from_iter(lines).join("\n")
    }

    /// Like `run_raw`, with words for what differs from run to run.
    pub fn run(&self, script: &str) -> String {
        self.fixture.words(&self.run_raw(script))
    }

    /// Creates the clone `~/own`, which has the branch `live` and no remote, and has deployed the cluster with 0.10.0.
    pub fn clone_without_remote(&self) {
        self.run("git clone -q -b live $ORIGIN own && git -C own remote remove origin");
        self.forget_repository();
    }

    /// Makes the cluster one of 0.10.0.
    pub fn forget_repository(&self) {
        self.fixture.session().delete("/treekeeper/safeguards");
    }
}

#[test]
fn clone_with_a_remote_reports_as_a_configured_machine() {
    let laptop = Laptop::new();
    laptop.fixture.write("/shop", r#"{"threads": 9}"#);
    laptop.run("git clone -q $ORIGIN clone");

    let configured = "--url $ORIGIN --branch live --path base:prod --overlay replace";
    for command in [
        "status --json",
        "diff --json",
        "blame /shop threads --json",
        "history show 1",
    ] {
        let run = |options: &str| {
            let text = laptop.run(&format!("cd clone/prod; tk {command} {options}"));
            // The suggested commands repeat the options, and times differ.
            let is_same =
                |line: &&str| line.contains(": ") && !line.contains("treekeeper ") && !line.contains("_ms");
            let kept = text.lines().filter(is_same).map(str::to_owned);
            (Vec::from_iter(kept), text.ends_with("[0]"))
        };
        let own = run("");
        assert!(own.1, "{command}");
        assert_eq!(own, run(configured), "{command}");
    }
    assert_snapshot!(laptop.run("cd clone; tk diff"), @r#"
    Drift since the last sync:
    ~ /shop  (written TIME, zxid 0xSESSION)
        ~ threads: live 9, git 8
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    hint: to keep the live values, capture them in a clone and commit: `treekeeper capture`
    hint: if the drift is an application's state, keep that state out of the files and add `ignore = ["/shop"]` to [ownership] in treekeeper.toml
    hint: or revert the tree to <first short>, which overwrites all drift (with a backup): `treekeeper sync --revision <first short> --repair`
    [0]
    "#);
}

#[test]
fn clone_cannot_deploy_until_a_configured_sync_records_the_repository() {
    let laptop = Laptop::new();
    laptop.forget_repository();
    laptop.run(
        "git clone -q -b live $ORIGIN clone; cd clone; sed -i s/8/16/ prod/shop.zkx; git commit -qam More",
    );
    laptop.run("cd clone; git push -q");
    laptop.fixture.name(
        "more",
        laptop.fixture.repository.git(&["rev-parse", "live"]).trim(),
    );
    assert_snapshot!(laptop.run("cd clone; tk plan --out ../plan.json; treekeeper plan 2>&1 | grep hint; treekeeper status | grep next; tk sync"), @r#"
    Repository: REPOSITORY (the remote origin of this clone)
    Plan for commit <more short> "More" (branch live):
    ~ /shop
        ~ threads = 8 -> 16
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    Saved: `treekeeper apply ../plan.json` (on a configured machine) applies exactly this plan, unless the cluster changes first.
    [0]
    hint: if the plan is as intended, deploy it: `treekeeper sync` (on a configured machine, or with --server)
    Repository: REPOSITORY (the remote origin of this clone)
    next      deploy the newest commit: `treekeeper sync` (on a configured machine, or with --server)
    error[TK1110]: this clone cannot deploy: the cluster has not recorded its repository and its safeguards yet
    hint: sync once on the configured machine that has your team's checks and keys, even with nothing to deploy; if there is none, sync once with --url GIT_URL
    [64]
    "#);

    let before = laptop.fixture.freeze();
    for command in ["sync --adopt", "apply ../plan.json", "collections --create --yes"] {
        let text = laptop.run(&format!("cd clone; tk {command}"));
        assert!(text.ends_with("[64]"), "{command}: {text}");
    }
    assert_eq!(laptop.fixture.freeze(), before);

    laptop
        .fixture
        .run("sync --branch live --path base:prod --overlay replace")
        .expect(0);
    assert_eq!(laptop.run("cd clone; tk sync -q"), "[0]");
}

#[test]
fn clone_prefers_the_remote_that_the_deployed_branch_tracks() {
    let laptop = Laptop::new();
    laptop.forget_repository();
    assert_snapshot!(laptop.run(
        "git clone -q -o team -b live $ORIGIN clone; git clone -q --bare $ORIGIN fork
         cd clone; git remote add origin ../fork
         git checkout -qb work; tk plan"
    ), @r#"
    Repository: REPOSITORY (the remote team of this clone)
    Plan for commit <first short> "Edit" (branch live):
    Nothing to change: 1 znode is in sync.
    [0]
    "#);
}

#[test]
fn plan_notes_only_the_changes_to_deployed_files() {
    let laptop = Laptop::new();
    laptop.run("git clone -q -b live $ORIGIN clone");
    let note = |change: &str| {
        laptop.run(&format!(
            "cd clone; {change}; treekeeper plan 2>&1 | grep note || true"
        ))
    };

    assert_eq!(
        note("echo more >> README.md; git commit -qam Text; echo x > base/x.txt"),
        ""
    );
    let uncommitted = note("sed -i s/8/16/ prod/shop.zkx");
    assert_snapshot!(uncommitted, @"note: changes that are uncommitted, or not pushed to live, are not in the plan; `treekeeper plan --worktree` includes them");
    assert_eq!(note("git commit -qam More"), uncommitted);
    assert_snapshot!(note("cd prod"), @"note: changes that are uncommitted, or not pushed to live, are not in the plan; `treekeeper plan --worktree --path base:prod --overlay replace` includes them");
    assert_snapshot!(laptop.run("cd clone; tk plan --worktree --quiet"), @"
    ~ /shop
        ~ threads = 8 -> 16
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    [0]
    ");
    assert_eq!(note("git push -q"), "");
}

#[test]
fn clone_without_a_remote_is_synced_with_the_recorded_layers() {
    let laptop = Laptop::new();
    laptop.clone_without_remote();
    let synced = laptop.run("cd own/prod; sed -i s/8/16/ shop.zkx; git commit -qam More; tk sync --adopt -q");
    assert_eq!(synced, "[0]");
    assert_snapshot!(laptop.fixture.state()["meaning"], @r#"{"overlay":"replace","path":"base:prod"}"#);
    assert_snapshot!(laptop.fixture.tree("/shop"), @r#"/shop {"threads":16}"#);

    assert!(laptop.run("cd own; tk rollback 1").ends_with("[0]"));
    assert_snapshot!(laptop.fixture.tree("/shop"), @r#"/shop {"threads":8}"#);

    // Only a flag or the configuration changes the layers.
    assert!(laptop.run("cd own; tk plan --path base").contains("TK10"));
    laptop.treekeeper.configure("git.path = \"base\"\n");
    assert!(laptop.run("cd own; tk plan").contains("TK10"));
}

#[test]
fn clone_without_a_remote_is_not_used_beside_a_daemon() {
    let laptop = Laptop::new();
    laptop.clone_without_remote();
    laptop.fixture.session().create("/treekeeper/leader", b"");
    assert_snapshot!(laptop.run("cd own; tk sync"), @"
    error[TK1110]: this clone cannot deploy: the cluster has a daemon or a stage, which has not recorded its repository
    hint: run the command on a configured machine, or use --server or --url GIT_URL; for a daemon that is gone permanently, see `serve --retire`
    [64]
    ");
}

#[test]
fn clone_without_a_remote_is_not_used_in_a_stage() {
    let laptop = Laptop::new();
    laptop.clone_without_remote();
    let ledger = br#"{"stage": {"name": "prod", "cluster": "prod-1"}}"#;
    laptop.fixture.session().create("/treekeeper/promotion", ledger);
    let text = laptop.run("cd own; tk sync --outside-stages");
    assert!(
        text.contains("a daemon or a stage") && text.ends_with("[64]"),
        "{text}"
    );
}

#[test]
fn clone_of_another_repository_is_ignored() {
    let laptop = Laptop::new();
    let elsewhere = laptop.run("tk sync --adopt; tk plan");
    let other = "git init -q -b live other; cd other; mkdir base; echo /other > base/o.zk; git add .; git commit -qm One";
    assert_eq!(
        laptop.run(&format!("{other}; tk sync --adopt; tk plan")),
        elsewhere
    );

    // The cluster's commits are in the clone, but not on its branch.
    assert_eq!(
        laptop.run("cd other; git fetch -q $ORIGIN live:theirs; tk sync --adopt; tk plan"),
        elsewhere
    );
}

#[test]
fn unusable_clone_gets_one_note() {
    let laptop = Laptop::new();
    laptop.forget_repository();
    let elsewhere = laptop.run("tk plan");
    let note = |name: &str, options: &str, change: &str| {
        let text = laptop.run(&format!(
            "git clone -q {options} file://$ORIGIN {name}; cd {name}; {change}; tk plan; tk status > ../status"
        ));
        let (note, rest) = text.split_once('\n').unwrap();
        let (refusal, note_of_status) = rest.rsplit_once('\n').unwrap();
        assert_eq!(refusal, elsewhere);
        // Curl's error has the milliseconds that the attempt took.
        let without_duration = |text: &str| match text.split_once(" ms:") {
            Some((start, end)) => start.trim_end_matches(char::is_numeric).to_owned() + end,
            None => text.to_owned(),
        };
        assert_eq!(without_duration(note_of_status), without_duration(note));
        assert!(laptop.run("tail -1 status").ends_with("[0]"));
        note.to_owned()
    };
    let remote = |name: &str, url: &str| note(name, "", &format!("git remote set-url origin {url}"));

    assert_snapshot!([
        note("shallow", "--depth 1", "git remote remove origin"),
        note("single", "--single-branch", "git remote remove origin"),
        remote("gone", "../missing"),
        remote("plain", "http://ann:s3cret@127.0.0.1:1/shop.git"),
        remote("helper", "ext::id"),
    ].join("\n"), @r#"
    note: this clone is not used as the repository: it is shallow; `git fetch --unshallow` completes it
    note: this clone is not used as the repository: it has no branch live
    note: this clone is not used as the repository: there is no repository at ~/gone/../missing
    note: this clone is not used as the repository: refused the git URL "http://127.0.0.1:1/shop.git": http:// is not allowed, because anyone on the network could change the tree; use ssh://HOST/PATH, USER@HOST:PATH, https://HOST/PATH or a local path
    note: this clone is not used as the repository: refused the git URL "ext:***": remote helpers (NAME::ADDRESS) are not allowed, because they can run any program; use ssh://HOST/PATH, USER@HOST:PATH, https://HOST/PATH or a local path
    "#);
    for (name, url) in [
        ("https", "https://ann:s3cret@127.0.0.1:1/a"),
        ("ssh", "ssh://ann@127.0.0.1:1/a"),
    ] {
        let note = remote(name, url);
        assert!(
            note.contains("127.0.0.1") && !note.contains("ann@") && !note.contains("s3cret"),
            "{note}"
        );
    }
    let foreign = note("foreign", "", "export GIT_TEST_ASSUME_DIFFERENT_OWNER=1");
    assert!(foreign.contains("dubious ownership"), "{foreign}");
}

#[test]
fn first_sync_needs_files_and_unambiguous_layers() {
    let laptop = Laptop::of(Fixture::new());
    let elsewhere = laptop.run("tk sync");
    let empty = "git init -q -b main own; cd own; echo Text > README.md; git add .; git commit -qm One";
    assert_eq!(laptop.run(&format!("{empty}; tk sync")), elsewhere);

    let layers = "cd own; mkdir base prod; echo /shop > base/a.zk; echo /shop > prod/a.zkx; git add .; git commit -qm Two";
    assert_snapshot!(laptop.run(&format!("{layers}; cd prod; tk sync")), @"
    note: this clone is not used as the repository: it has files in base, prod; choose the layers with --path
    error[TK1110]: no repository is configured
    hint: pass --url GIT_URL, or set `url` in [git] of the machine configuration (~/.config/treekeeper/treekeeper.toml, or --config FILE); in a clone, `treekeeper plan --worktree` needs neither
    [64]
    ");
    assert_eq!(
        laptop.run("cd own; tk sync --path base:prod -q; tk status --exit-code | tail -1"),
        "[0]\n[0]"
    );
}

#[test]
fn snapshot_is_planned_with_its_recorded_layers() {
    let laptop = Laptop::new();
    let text = laptop.run(
        "git clone -q $ORIGIN clone; cd clone; treekeeper export -q --snapshot ../live.json
         tk plan --against ../live.json --exit-code -z 127.0.0.1:1",
    );
    assert!(text.ends_with("[0]"), "{text}");
}

#[test]
fn clusters_of_stages_share_the_remote_of_the_clone() {
    let fixture = Fixture::builder().clusters(&["dev-1", "prod-1"]).build();
    fixture.commit("first", LAYERS);
    let stages = "[[stage]]\nname = \"dev\"\n[[stage]]\nname = \"prod\"\n";
    fixture.configure_clusters(stages);
    fixture.run("sync --cluster dev-1 --path base").expect(0);

    let configuration = std::fs::read_to_string(
        fixture
            .treekeeper
            .home()
            .join(".config/treekeeper/treekeeper.toml"),
    );
    let configuration = configuration.unwrap();
    let (_url, without_url) = configuration.split_once('\n').unwrap();
    let laptop = Laptop::running(fixture, Treekeeper::offline());
    laptop
        .treekeeper
        .configure(&format!("{without_url}git.path = \"base:prod\"\n"));
    let text = laptop
        .run_raw("git clone -q $ORIGIN clone; cd clone; tk fleet; tk plan --cluster dev-1; tk plan --fleet");
    assert_eq!(text.matches("[0]").count(), 3, "{text}");

    // Only the cluster that is synced needs a record of the repository.
    let text = laptop.run_raw("cd clone; tk sync --cluster dev-1 --path base");
    assert!(text.ends_with("[0]"), "{text}");

    // The remote's tip has passed, which says nothing about another commit that is checked out.
    let wait = "tk fleet --commit HEAD --wait dev --wait-timeout 1s";
    laptop.run_raw("cd clone; treekeeper sync --cluster dev-1 --path base --wait");
    let text = laptop.run_raw(&format!("cd clone; {wait}"));
    assert!(text.ends_with("[0]"), "{text}");
    laptop.run_raw("cd clone; git commit -q --allow-empty -m Unpushed");
    let head = laptop.run_raw("git -C clone rev-parse --short=12 HEAD");
    for options in ["", "--url $ORIGIN"] {
        let text = laptop.run_raw(&format!("cd clone; {wait} {options}"));
        assert!(text.contains(&head) && text.contains("not pushed"), "{text}");
        assert!(!text.ends_with("[0]"), "{text}");
    }
}

#[test]
fn commands_that_init_prints_and_writes_work_as_they_stand() {
    let with_remote = "git init -q --bare -b main shared; git clone -q shared app 2> /dev/null; cd app";
    for (before, directory) in [
        ("true", "zk"),
        ("mkdir zk; cd zk", "."),
        ("git init -q -b main app; cd app", "zk"),
        (with_remote, "zk"),
    ] {
        // Only a flag names the cluster.
        let laptop = Laptop::running(Fixture::new(), Treekeeper::offline());
        let connect = laptop.fixture.connect();
        laptop.run(&format!(
            "{before}; treekeeper init -z {connect} --yes {directory} > ~/printed
             grep -E '^  (git|treekeeper|\\(cd) ' ~/printed > ~/commands; . ~/commands
             cd {directory}; sed -i s/Hello/Hi/ $(git grep -l Hello)
             step() {{ grep \"^$1\" README.md | cut -d '`' -f 2; }}
             $(step 1) | grep Hi; git commit -qam Greet
             if step 2 | grep -q push; then git push -q origin HEAD; fi
             $(step 3)"
        ));

        assert!(laptop.fixture.tree("/example").contains("Hi"), "{before}");
        let printed = laptop.run("cat commands");
        for step in ["--url", " push origin HEAD\n", "/shared --path zk"] {
            assert_eq!(printed.contains(step), before == with_remote, "{printed}");
        }
    }
}

#[test]
fn clone_with_a_detached_head_follows_the_recorded_branch() {
    let laptop = Laptop::new();
    laptop.clone_without_remote();
    laptop.run("cd own; git switch -q --detach; sed -i s/8/16/ prod/shop.zkx; git commit -qam More");
    assert!(laptop.run("cd own; tk plan --exit-code").ends_with("[0]"));
    assert!(
        laptop
            .run("cd own; tk plan --exit-code --revision HEAD")
            .ends_with("[2]")
    );
}

#[test]
fn worktree_of_one_layer_names_the_recorded_layers() {
    let laptop = Laptop::new();
    laptop.clone_without_remote();
    let text = laptop.run("cd own/prod; tk plan --worktree");
    assert!(
        text.contains("use `treekeeper plan --worktree --path base:prod`"),
        "{text}"
    );
    assert!(
        !laptop
            .run("cd own/prod; tk plan --worktree --path base:prod")
            .contains("only one directory")
    );
}
