//! The law of the canary: a value under a name that sounds secret is in no output of any command but those
//! that print data, in no file that treekeeper leaves behind, and in none of its own znodes.

use std::fs;
use std::path::Path;

use treekeeper_zookeeper::{Acl, Permissions};

use super::encrypted::{PLANTED, ZNODES, commit_encrypted, configure_age, synced_with_key};
use crate::support::fixture::Fixture;
use crate::support::other_client::wait;
use crate::support::treekeeper::Output;

/// What must not be seen: a text and a number.
const CANARIES: [&str; 2] = ["canary-7f3a", "73371337"];

/// What was run, and which outputs contained a secret.
#[derive(Default)]
struct Law {
    faults: Vec<String>,
    /// Outputs that showed a redaction.
    masked: usize,
}

impl Law {
    /// Runs a command, also with `-v`, and checks all its output.
    fn run(&mut self, fixture: &Fixture, arguments: &[&str]) -> Output {
        let output = fixture.treekeeper.run(&[arguments, &["-v"]].concat());
        let what = arguments.join(" ");
        for text in [&output.stdout, &output.stderr] {
            self.judge(&what, text);
            let is_masked =
                text.contains("•••") || text.contains("\\u2022\\u2022") || text.contains("\"secret");
            self.masked += usize::from(is_masked);
        }
        output
    }

    fn judge(&mut self, what: &str, text: &str) {
        for line in text
            .lines()
            .filter(|line| CANARIES.iter().chain([&PLANTED]).any(|it| line.contains(it)))
        {
            self.faults.push(format!("{what}: {line}"));
        }
    }

    /// Checks every file below a directory; git's own objects are compressed commits, which hold what was
    /// committed.
    fn judge_files(&mut self, directory: &Path) {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() && !path.is_symlink() {
                self.judge_files(&path);
            } else if path.extension().is_none_or(|end| end != "zk") {
                let text = String::from_utf8_lossy(&fs::read(&path).unwrap_or_default()).into_owned();
                self.judge(&path.display().to_string(), &text);
            }
        }
    }

    /// Checks treekeeper's own nodes other than the copies in backups, and the locks.
    fn judge_own_nodes(&mut self, fixture: &Fixture) {
        for root in ["/treekeeper", "/hosts", "/ZktoolsLocks"] {
            let is_copy = |path: &str| path.starts_with("/treekeeper/backups/") && !path.ends_with("-index");
            for node in fixture
                .session()
                .dump(root)
                .iter()
                .filter(|node| !is_copy(&node.path))
            {
                self.judge(&node.path, &String::from_utf8_lossy(&node.data));
            }
        }
    }

    fn hold(mut self, fixture: &Fixture, masked_min: usize) {
        self.judge_files(fixture.treekeeper.home());
        self.judge_own_nodes(fixture);
        assert!(
            self.faults.is_empty(),
            "secrets are told:\n{}",
            self.faults.join("\n")
        );
        assert!(
            self.masked >= masked_min,
            "only {} outputs showed a mask",
            self.masked
        );
    }
}

/// A tree with secrets of every kind of value, at every depth, with built-in names and a configured one.
fn tree(suffix: &str) -> String {
    let [text, number] = CANARIES;
    format!(
        "/a\n  n = '{suffix}'\n  password = '{text}-{suffix}'\n  api_token = {number}{}\n  house_number = u'{text}-{suffix}'\n  \
         list = [{{'secret': ['{text}-{suffix}', {number}]}}]\n  private_key = {{'pem': '{text}-{suffix}'}}\n  \
         /b-{suffix}\n    credentials = ('{text}', {number})\n    passwd = '{text}' * 2\n",
        suffix.len()
    )
}

fn overlay(suffix: &str) -> String {
    format!(
        "/a\n  client_secret = '{}-{suffix}'\n/o\n  pwd = '{}'\n",
        CANARIES[0], CANARIES[0]
    )
}

/// A cluster at one tree, and a commit with another in which every secret differs.
fn fixture() -> Fixture {
    let fixture = Fixture::new();
    fixture.configure("[secrets]\nnames = ['house_number']\n");
    fixture.commit("first", &[("a.zk", &tree("one")), ("o.zkx", &overlay("one"))]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.commit(
        "second",
        &[("a.zk", &tree("three")), ("o.zkx", &overlay("three"))],
    );
    fixture
}

/// Every read-only view of a plan, a tree or a cluster.
const LOOKS: &[&[&str]] = &[
    &["plan"],
    &["plan", "--json"],
    &["plan", "--format", "markdown"],
    &["plan", "--check"],
    &["plan", "--check", "--json"],
    &["plan", "--check", "--format", "markdown"],
    &["plan", "--out", "plan.json"],
    &["plan", "--out", "other.json", "--json"],
    &["plan", "--show-secrets"],
    &["sync", "--dry-run"],
    &["sync", "--dry-run", "--json"],
    &["sync", "--dry-run", "--check"],
    &["sync", "--dry-run", "--check", "--json"],
    &["sync", "--dry-run", "--check", "--format", "markdown"],
    &["sync", "--dry-run", "--show-secrets"],
    &["diff"],
    &["diff", "--json"],
    &["diff", "--format", "markdown"],
    &["diff", "/a", "--show-secrets"],
    &["status"],
    &["status", "--json"],
    &["history"],
    &["history", "--json"],
    &["blame", "/a"],
    &["blame", "/a", "--json"],
    &["blame", "/a", "password"],
    &["blame", "/a", "house_number"],
    &["blame", "/a", "list"],
    &["blame", "/a", "api_token", "--json"],
    &["blame", "/o", "pwd"],
    &["blame", "/a", "absent"],
    &["rollback", "1", "--dry-run"],
    &["rollback", "1", "--dry-run", "--json"],
    &["export", "--snapshot", "snapshot.json"],
    &["export", "--snapshot", "-"],
    &["plan", "--against", "snapshot.json"],
    &["plan", "--against", "snapshot.json", "--json"],
    &["plan", "--against", "snapshot.json", "--format", "markdown"],
    &["doctor"],
    &["doctor", "--json"],
    &["lock", "show"],
    &["lock", "show", "--json"],
    &["config", "show"],
    &["config", "show", "--json"],
    &["explain", "TK1007"],
    &["import", "f.zk", "--dry-run"],
    &["import", "f.zk", "--dry-run", "--json"],
    &["import", "f.zk", "--dry-run", "--trim", "--at", "/a"],
    &["validate", "f.zk"],
    &["validate", "f.zk", "--json"],
    &["validate", "f.zk", "--format", "sarif"],
];

#[test]
fn secrets_never_appear_in_output_files_or_state_znodes() {
    let fixture = fixture();
    fixture.overwrite_drift();
    fixture.treekeeper.file("f.zk", tree("five"));
    let mut law = Law::default();
    let look = |law: &mut Law| {
        LOOKS
            .iter()
            .for_each(|arguments| drop(law.run(&fixture, arguments)))
    };
    look(&mut law);
    // Drift, and data that no file would write.
    let by_hand = format!(
        "{{\"password\":\"{}-hand\",\"api_token\":[{}],\"x\":{{\"token\":1}}}}",
        CANARIES[0], CANARIES[1]
    );
    fixture.session().set("/a", by_hand.as_bytes());
    fixture.session().create("/a/extra", by_hand.as_bytes());
    law.run(&fixture, &["apply", "plan.json"]).expect(7);
    law.run(&fixture, &["apply", "plan.json", "--json"]).expect(7);
    look(&mut law);
    law.run(&fixture, &["apply", "plan.json"]).expect(0);
    look(&mut law);
    for arguments in [
        &["rollback", "1"][..],
        &["unpin"],
        &["sync", "--json"],
        &["sync", "--repair", "--json"],
        &["stop", "--reason", "a pause"],
        &["sync", "--json"],
        &["resume"],
        &["pause"],
        &["set", "/a", &format!("password='{}-set'", CANARIES[0])],
        &["set", "/a", &format!("password='{}-set", CANARIES[0])],
        &["set", "/a/absent", &format!("password='{}-set'", CANARIES[0])],
        &["history", "show", "5"],
        &["restore", "2", "--dry-run"],
        &["restore", "2"],
        &["restore", "5", "--json"],
        &["import", "f.zk"],
        &["import", "f.zk", "--json"],
    ] {
        law.run(&fixture, arguments);
    }
    // Everything is deleted: the plan lists only names.
    fixture.commit("none", &[("z.zk", "/z\n")]);
    look(&mut law);
    law.run(&fixture, &["sync", "--prune-roots", "--allow-delete", "100"]);
    look(&mut law);
    law.hold(&fixture, 80);
}

#[test]
fn server_errors_do_not_leak_secrets() {
    let fixture = fixture();
    let mut law = Law::default();
    let asks: &[&[&str]] = &[
        &["plan", "--check"],
        &["plan", "--check", "--json"],
        &["plan", "--check", "--format", "markdown"],
        &["sync", "--dry-run", "--check"],
        &["sync"],
        &["sync", "--json"],
        &["doctor"],
    ];
    // A server that denies writing, then reading.
    for permission in [Permissions::READ, Permissions::WRITE] {
        let acl = [Acl::anyone(permission | Permissions::ADMIN)];
        wait(fixture.session().client().set_acl("/a", &acl, -1)).expect("the ACL can be set");
        for arguments in asks {
            let output = law.run(&fixture, arguments);
            assert!(
                arguments == &["doctor"] || output.status == 1,
                "{arguments:?} {}",
                output.stderr
            );
        }
        law.run(&fixture, &["diff"]);
        law.run(&fixture, &["blame", "/a", "password"]);
        law.run(
            &fixture,
            &["set", "/a", &format!("password='{}-set'", CANARIES[0])],
        );
    }
    let acl = [Acl::anyone(Permissions::ALL)];
    wait(fixture.session().client().set_acl("/a", &acl, -1)).expect("the ACL can be set");
    // A value that no server accepts, and one that JSON can't express.
    let long = format!("/a\n  password = '{}' * 100000\n", CANARIES[0]);
    let not_text = format!("/a\n  password = '\\xff{}'\n", CANARIES[0]);
    let not_finite = format!("/a\n  password = ['{}', 1e999]\n", CANARIES[0]);
    for text in [long, not_text, not_finite] {
        fixture.commit("bad", &[("a.zk", &text)]);
        fixture.treekeeper.file("bad.zk", &text);
        for arguments in asks {
            law.run(&fixture, arguments);
        }
        law.run(&fixture, &["import", "bad.zk"]);
        law.run(&fixture, &["validate", "bad.zk", "--format", "sarif"]);
        law.run(&fixture, &["parse", "bad.zk"]);
    }
    law.hold(&fixture, 8);
}

#[test]
fn decrypted_data_stay_secret_through_changes_drift_and_deletion() {
    let fixture = synced_with_key();
    let keeper = fixture.keeper();
    let hook = fixture.treekeeper.home().join("hook.json");
    configure_age(
        &fixture,
        "",
        &format!(
            "[[before_sync]]\nrun = ['sh', '-c', 'cat >> {}']\n",
            hook.display()
        ),
    );
    let [plan, snapshot] =
        ["plan.json", "snapshot.json"].map(|name| fixture.treekeeper.home().join(name).display().to_string());
    let mut law = Law::default();
    let mut look = |last: &[&str]| {
        let commands = format!(
            "plan,plan --json,plan --format markdown,plan --full,diff,diff --json,status,history,tree --mask,acl audit,\
             plan --out {plan},export --snapshot {snapshot},plan --against {snapshot},blame /app,blame /app motto,\
             blame /app --json,blame /solr/conf.json,blame /spring/greeting,history show 1,history show 2 --json,\
             set /app n=1"
        );
        for command in commands.split(',').chain(last.iter().copied()) {
            let output = law.run(&fixture, &command.split(' ').collect::<Vec<_>>());
            assert_ne!(output.status, 64, "{command}: {}", output.stderr);
        }
        for file in [&plan, &snapshot] {
            let text = fs::read_to_string(file).unwrap_or_default();
            let about = |line: &&str| ZNODES.iter().any(|path| line.contains(&format!("\"{path}\",")));
            assert!(
                text.lines()
                    .filter(about)
                    .all(|line| !line.contains("\"properties\": {") && !line.contains("\"secret\"")),
                "{text}"
            );
        }
    };
    commit_encrypted(&fixture, "two", &[]);
    look(&["sync"]);
    for path in ZNODES {
        keeper.set(path, format!("{{\"{PLANTED}\": \"{PLANTED}\"}}").as_bytes());
    }
    look(&["sync --repair", "restore 3 --dry-run", "restore 3"]);
    // The files become plain, or go; a machine without the key must still hide what the znodes held.
    let mount = "[[mount]]\nat = '/solr'\nfrom = 'solr'\nlayout = 'files'\n";
    commit_encrypted(
        &fixture,
        "three",
        &[
            ("treekeeper.toml", mount),
            ("a.zk", "/app\n  motto = 'plain'\n"),
            ("solr/conf.json.age", ""),
        ],
    );
    fixture.configure_login("keeper", "");
    look(&["sync"]);
    look(&["rollback 1 --dry-run"]);
    assert!(fs::read_to_string(&hook).unwrap().contains("\"decrypted\":true"));
    // The backups are as closed as their znodes, so anonymous clients cannot dump them.
    for name in keeper.children("/treekeeper/backups") {
        if !name.ends_with("-index") {
            keeper.delete(&format!("/treekeeper/backups/{name}"));
        }
    }
    law.hold(&fixture, 0);
}
