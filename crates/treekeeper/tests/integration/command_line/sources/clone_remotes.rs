//! A clone chooses its remote by the cluster's record, deploys only pushed commits, and can always roll back.

use insta::assert_snapshot;
use serde_json::json;

use super::clone_as_repository::Laptop;
use crate::support::fixture::Fixture;

/// Defines `edit N`, which commits `N` workers, and replaces ssh by a shell on this machine.
const PRELUDE: &str = r#"edit() { printf '/shop\n  workers = %s\n' $1 > shop.zk; git add .; git commit -qm "$1 workers"; }
    export GIT_SSH_VARIANT=simple GIT_SSH_COMMAND='sh -c '\''cd ~; eval "$2"'\'' ssh'"#;

/// A cluster with the team's repository `~/team.git`, and Ann's clone `~/ann` of it.
struct Team(Laptop);

impl Team {
    /// Returns a team whose cluster is new.
    fn new() -> Team {
        let team = Team(Laptop::of(Fixture::new()));
        team.run(
            "git init -q --bare -b main team.git; git init -q -b main ann
             cd ann; git remote add origin ~/team.git; edit 2; git push -qu origin main",
        );
        team
    }

    /// Returns a team that has deployed 2 workers and then 8 by URL. Bob's clone `~/bob` has both commits, and its
    /// `origin` is a fork that has only the first.
    fn with_fork() -> Team {
        let team = Team::new();
        team.run(
            "treekeeper sync --url ~/team.git; git clone -q --bare team.git fork.git; git clone -q fork.git bob
             cd ann; edit 8; git push -q; treekeeper sync --url ~/team.git
             cd ../bob; git remote add upstream ~/team.git; git pull -q --ff-only upstream main",
        );
        team
    }

    /// Runs a script, and returns its output with a word for each commit id.
    fn run(&self, script: &str) -> String {
        let text = self.0.run(&format!("{PRELUDE}\n{script}"));
        let is_id = |word: &str| {
            let digits = word.trim_end_matches([':', ';', ',', '.']);
            digits.len() == 12 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
        };
        let lines = text.lines().map(|line| {
            let words = line.split(' ').map(|word| {
                if is_id(word) {
                    format!("ID{}", &word[12..])
                } else {
                    word.to_owned()
                }
            });
            Vec::from_iter(words).join(" ")
        });
        Vec::from_iter(lines).join("\n")
    }

    fn workers(&self) -> String {
        self.run("treekeeper get --raw /shop | tr -dc 0-9")
    }

    fn record(&self) -> String {
        self.run("treekeeper get --raw /treekeeper/safeguards")
    }
}

#[test]
fn clone_uses_the_recorded_remote_instead_of_a_fork() {
    let team = Team::with_fork();
    // A fork with further commits is no evidence either.
    for change in [
        "true",
        "edit 9; git push -q origin main; git reset -q --hard HEAD~",
    ] {
        let text = team.run(&format!(
            "cd bob; {change}; tk status --fetch --exit-code; tk plan --exit-code; tk sync"
        ));
        assert!(text.contains("(the remote upstream of this clone)"), "{text}");
        assert_eq!(text.matches("[0]").count(), 3, "{text}");
        assert_eq!(team.workers(), "8");
    }
}

#[test]
fn clone_without_a_recorded_remote_reads_the_first_with_the_deployed_commit() {
    let team = Team::with_fork();
    team.0.forget_repository();
    assert_snapshot!(team.run("cd bob; tk status --fetch --exit-code | grep -e Repository -e '^\\[' ; tk diff"), @"
    Repository: ~/team.git (the remote upstream of this clone)
    [0]
    Repository: ~/team.git (the remote upstream of this clone)
    Nothing to change: 1 znode is in sync.
    [0]
    ");
    assert_snapshot!(team.run("cd bob; git remote remove upstream; tk plan"), @"
    note: this clone is not used as the repository: branch main of the remote origin lacks the deployed commit ID
    error[TK1110]: no repository is configured
    hint: pass --url GIT_URL, or set `url` in [git] of the machine configuration (~/.config/treekeeper/treekeeper.toml, or --config FILE); in a clone, `treekeeper plan --worktree` needs neither
    [64]
    ");
    assert!(!team.run("cd bob; tk status --fetch").contains("rewritten"));
}

#[test]
fn clone_of_a_fork_cannot_deploy() {
    let team = Team::with_fork();
    let script =
        "cd bob; git remote remove upstream; edit 9; git push -q; tk sync; git remote remove origin; tk sync";
    assert_snapshot!(team.run(script), @"
    error[TK1110]: this clone cannot deploy: the cluster is deployed from ~/team.git, which is not a remote of this clone
    hint: add that repository with `git remote add`; otherwise run the command on a configured machine, or use --server or --url GIT_URL
    [64]
    error[TK1110]: this clone cannot deploy: the cluster is deployed from ~/team.git, which is not a remote of this clone
    hint: add that repository with `git remote add`; otherwise run the command on a configured machine, or use --server or --url GIT_URL
    [64]
    ");
    assert_eq!(team.workers(), "8");
}

#[test]
fn force_push_to_the_recorded_remote_is_reported() {
    let team = Team::with_fork();
    let text = team.run("cd ann; git commit -q --amend -m Other; git push -qf; tk plan");
    assert!(text.contains("history was rewritten"), "{text}");
}

#[test]
fn remote_matches_in_another_form_of_its_url() {
    let team = Team::new();
    team.run("treekeeper sync --url git@localhost:team.git");
    assert_snapshot!(team.record(), @r#"{"safeguards":[],"repository":"localhost/team"}"#);

    let synced = team.run(
        "git config --global url.ann@localhost:.insteadOf https://ann:s3cret@localhost/
         cd ann; git remote set-url origin https://ann:s3cret@localhost/team; edit 3; git push -q; tk sync -q",
    );
    assert_eq!(synced, "[0]");
    assert_eq!(team.workers(), "3");
    assert_snapshot!(team.record(), @r#"{"safeguards":[],"repository":"localhost/team"}"#);
}

#[test]
fn status_in_a_clone_notes_an_unpushed_commit() {
    let team = Team::with_fork();
    let notes = |script: &str| team.run(&format!("cd bob; {script}; tk status | grep ^note || true"));
    assert_snapshot!(notes("true"), @"");
    assert_snapshot!(notes("edit 9"), @"note: changes that are uncommitted, or not pushed to main, are not in the status; `treekeeper plan --worktree` includes them");
}

#[test]
fn clone_deploys_only_pushed_commits() {
    let team = Team::with_fork();
    team.run("cd bob; edit 9; git push -q origin main; treekeeper plan --revision HEAD --out ../plan.json");
    assert_snapshot!(team.run("cd bob; tk sync -q; tk sync --revision HEAD"), @"
    note: changes that are uncommitted, or not pushed to main, are not in the plan; `treekeeper plan --worktree` includes them
    [0]
    error: commit ID is not pushed to upstream
    hint: push it first: without --url, a clone uses only pushed commits
    [64]
    ");
    for command in [
        "sync --revision $(git rev-parse HEAD)",
        "apply ../plan.json",
        "rollback HEAD",
    ] {
        let text = team.run(&format!("cd bob; tk {command}"));
        assert!(
            text.contains("is not pushed to upstream") && text.ends_with("[64]"),
            "{command}: {text}"
        );
    }
    // The plan has left nothing in the mirror that a configured sync could find.
    assert!(
        team.run("cd bob; tk sync --url ~/team.git --revision HEAD")
            .ends_with("[1]")
    );
    assert_eq!(team.workers(), "8");

    assert_eq!(
        team.run("cd bob; git push -q ~/team.git main; tk apply -q ../plan.json"),
        "[0]"
    );
    assert_eq!(team.workers(), "9");
}

#[test]
fn sole_remote_deploys_a_new_cluster_from_that_clone_only() {
    let team = Team::new();
    assert_snapshot!(team.run("cd ann; git remote add fork ../fork.git; tk sync; git remote remove fork"), @"
    error[TK1110]: this clone cannot deploy: the cluster has not recorded which of the clone's remotes is its repository
    hint: sync once with --url GIT_URL, which records your team's repository for all clones
    [64]
    ");
    assert_eq!(
        team.run("cd ann; tk sync -q; edit 3; git push -q; tk sync -q"),
        "[0]\n[0]"
    );
    assert_eq!(team.workers(), "3");
    assert!(!team.record().contains("repository"));

    assert_snapshot!(team.run("git clone -q team.git bob; cd bob; tk sync 2>&1 | sed 's/, [^ ]*:/, HOST:/'"), @"
    error[TK1110]: this clone cannot deploy: the cluster is deployed from another clone, HOST:~/ann
    hint: sync once with --url GIT_URL, which records your team's repository for all clones
    [64]
    ");
    assert_eq!(
        team.run("cd bob; tk sync -q --url ../team.git; tk sync -q"),
        "[0]\n[0]"
    );
    assert_snapshot!(team.record(), @r#"{"safeguards":[],"repository":"~/team.git"}"#);
}

#[test]
fn clone_that_has_deployed_keeps_deploying_after_it_gets_a_remote() {
    for options in ["", "--url ."] {
        let team = Team::new();
        team.run(&format!(
            "cd ann; git remote remove origin; edit 3; treekeeper sync {options}"
        ));
        let unpushed = team.run("cd ann; git remote add origin ~/team.git; tk sync");
        assert!(
            unpushed.contains("lacks the deployed commit") && unpushed.ends_with("[64]"),
            "{unpushed}"
        );
        assert!(unpushed.contains("hint: push it first"), "{unpushed}");

        assert_eq!(
            team.run("cd ann; edit 4; git push -qu origin main; tk sync -q"),
            "[0]"
        );
        assert_eq!(team.workers(), "4");
        let amended = team.run("cd ann; git commit -q --amend -m Other; git push -qf; tk plan");
        assert!(amended.contains("history was rewritten"), "{amended}");
    }
}

#[test]
fn deployed_commit_that_was_never_pushed_is_not_only_blamed_on_a_force_push() {
    let team = Team::new();
    team.run("cd ann; tk sync; edit 3; treekeeper sync --url .");
    let text = team.run("treekeeper plan --url ~/team.git --tree-directory ~/other-mirror");
    assert!(text.contains("or the deployed commit was never pushed"), "{text}");
}

#[test]
fn clone_without_a_remote_cannot_claim_a_cluster_of_an_earlier_release() {
    let team = Team::with_fork();
    team.0.forget_repository();
    let text =
        team.run("cd ann; git remote remove origin; tk sync -q; git remote add origin ~/team.git; tk sync");
    assert!(text.starts_with("[0]\n") && text.ends_with("[64]"), "{text}");
    assert_snapshot!(team.record(), @r#"{"safeguards":[]}"#);
}

#[test]
fn every_clone_of_the_repository_can_roll_back() {
    for change in [
        "true",
        "git remote remove upstream",
        "git remote remove upstream; git remote remove origin",
        "mv ../team.git ../down.git",
        // The clone has fetched the commits, and no local branch has them.
        "mv ../team.git ../down.git; git checkout -q --orphan new; git commit -qm New; git branch -qD main",
        // The clone lacks the deployed commit.
        "cd ..; git clone -q fork.git behind; cd behind",
        "cd ..; git clone -q --depth 1 file://$HOME/team.git shallow; cd shallow",
    ] {
        let team = Team::with_fork();
        team.0.fixture.session().create("/treekeeper/leader", b"");
        let ledger = br#"{"stage": {"name": "prod", "cluster": "prod-1"}}"#;
        // Without the deployed commit, a stage needs the verdict of the target, which this ledger lacks.
        if !change.contains("behind") {
            team.0.fixture.session().create("/treekeeper/promotion", ledger);
        }
        let record = team.record();

        // The laptop has never made a mirror.
        let script = format!("export XDG_STATE_HOME=~/laptop; cd bob; {change}; tk rollback 1 --dry-run");
        let text = team.run(&format!("{script}; tk rollback 1"));
        assert_eq!(text.matches("[0]").count(), 2, "{change}: {text}");
        assert_eq!(team.workers(), "2", "{change}");
        assert_eq!(team.record(), record);
    }
}

#[test]
fn rollback_without_the_git_host_takes_only_known_commits() {
    let team = Team::with_fork();
    team.0.forget_repository();
    team.run("mv team.git down.git; cd ann; git tag good HEAD~; edit 9");
    assert_snapshot!(team.run("cd ann; tk rollback main"), @"
    error: commit ID is not pushed to the cluster's repository
    hint: push it first: without --url, a clone uses only pushed commits
    [64]
    ");
    assert!(team.run("cd ann; tk rollback good").ends_with("[0]"));
    assert_eq!(team.workers(), "2");
}

#[test]
fn head_is_the_checkout() {
    let team = Team::with_fork();
    team.run("cd ann; git switch -qc change; edit '= 3'");
    let check = |options: &str| team.run(&format!("cd ann; tk plan --revision HEAD --check {options}"));
    assert!(check("").contains("shop.zk:2"), "{}", check(""));

    team.run("cd ann; git push -qu origin change");
    for options in ["", "--url ~/team.git"] {
        let text = check(options);
        assert!(text.contains("shop.zk:2") && !text.ends_with("[0]"), "{text}");
        let text = team.run(&format!("cd ann; tk plan --base main --revision HEAD {options}"));
        assert!(text.contains("shop.zk:2") && !text.ends_with("[0]"), "{text}");
    }

    assert_snapshot!(team.run("cd ann; edit 5; tk plan --revision HEAD"), @r#"
    Repository: ~/team.git (the remote origin of this clone)
    Plan for commit ID "5 workers":
    ~ /shop
        ~ workers = 8 -> 5
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    [0]
    "#);
    assert!(
        team.run("cd ann; tk blame /shop workers --revision HEAD")
            .contains("5 workers")
    );
    assert_eq!(team.run("cd ann; git push -q; tk sync -q --revision HEAD"), "[0]");
    assert_eq!(team.workers(), "5");
}

#[test]
fn history_has_subjects_in_every_clone() {
    let team = Team::with_fork();
    for change in ["true", "rm -r ~/laptop; mv ../team.git ../down.git"] {
        let text = team.run(&format!(
            "export XDG_STATE_HOME=~/laptop; cd bob; {change}; tk history"
        ));
        assert!(text.contains("2 workers") && text.contains("8 workers"), "{text}");
    }
}

#[test]
fn remote_without_a_url_is_no_remote() {
    let team = Team::new();
    let text = team.run(
        "cd ann; git remote remove origin; git config --global remote.origin.prune true
         git config remote.old.fetch '+refs/heads/*:refs/remotes/old/*'; edit 3; tk sync -q",
    );
    assert_eq!(text, "[0]");
    assert_eq!(team.workers(), "3");
}

#[test]
fn init_pushes_to_the_recorded_remote() {
    let team = Team::with_fork();
    team.0.fixture.session().create("/crm", b"{}");
    let text = team
        .run("cd bob; treekeeper init --yes --add /crm 2>&1 | grep -E '^  (git|treekeeper) ' | cut -c 3-");
    assert_snapshot!(text, @"
    git commit -m 'Adopt /crm'
    git push upstream HEAD
    treekeeper sync
    ");
}

#[test]
fn new_cluster_is_not_deployed_from_a_clone_that_has_pushed_nothing() {
    let team = Team(Laptop::of(Fixture::new()));
    let said = team.run(
        "git init -q --bare -b main team.git; git init -q -b main ann
         cd ann; git remote add origin ~/team.git; edit 2; tk sync",
    );
    assert!(said.contains("push it first"), "{said}");
}

#[test]
fn restore_in_a_clone_keeps_the_keys_of_an_application() {
    for change in ["true", "mv ~/team.git ~/away.git"] {
        let team = Team::new();
        team.run(
            r#"cd ann; printf '[ownership.json]\n"/shop" = ["leader"]\n' > treekeeper.toml
               edit 3; git push -q; treekeeper sync
               treekeeper set /shop workers=7 leader=1; treekeeper set /shop workers=8 leader=2"#,
        );
        let restored = team.run(&format!("cd ann; {change}; tk restore 3"));
        assert!(!restored.contains("warning"), "{restored}");
        let shop = team.0.fixture.session().json("/shop");
        assert_eq!(shop, json!({"leader": 2, "workers": 7}), "{restored}");
    }
}

#[test]
fn unpin_in_a_clone_warns_that_the_next_commit_has_the_failed_change() {
    let team = Team::with_fork();
    team.run("cd ann; treekeeper rollback 1; echo /mail > mail.zk; edit 8; git push -q");
    let unpinned = team.run("cd ann; tk unpin");
    assert!(
        unpinned.contains("reintroduces the change to /shop"),
        "{unpinned}"
    );
}

#[test]
fn work_tree_does_not_replace_the_recorded_remote() {
    let team = Team::with_fork();

    team.run("cd bob; treekeeper sync --url .; cd ../ann; edit 9; git push -q; treekeeper sync");

    assert!(team.record().contains("team.git"));
    assert_eq!(team.workers(), "9");
}

#[test]
fn url_defaults_to_the_recorded_layers() {
    let team = Team::new();

    team.run(
        "cd ann; mkdir prod; printf '/shop\\n  workers = 7\\n' > prod/shop.zkx; edit 3; git push -q
        treekeeper sync --url ~/team.git --path . --path prod
        edit 4; git push -q; treekeeper sync --url ~/team.git --adopt",
    );

    assert_eq!(team.workers(), "7");
}

#[test]
fn plan_before_the_first_push_says_to_push() {
    let team = Team(Laptop::of(Fixture::new()));

    let text = team.run(
        "git init -q --bare -b main team.git; git init -q -b main ann
        cd ann; git remote add origin ~/team.git; edit 2; tk plan",
    );

    assert!(text.contains("push it first") && text.contains("--url"), "{text}");
}
