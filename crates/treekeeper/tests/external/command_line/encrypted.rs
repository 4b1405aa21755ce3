//! `[[encrypted]]` with the real `age`: where plaintext goes, and where it never does.

use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::Permissions;

use crate::support::commands::desk::get;
use crate::support::commands::secured::{Secured, rule};

/// It is in every plaintext, also as a key, and looks like no secret.
pub const PLANTED: &str = "Pl4nt3d";
const SETTINGS: &str = "[[encrypted]]\nfiles = ['*.age']\nwith = 'age'\nsuffix = '.age'\n\
    [[mount]]\nat = '/solr'\nfrom = 'solr'\nlayout = 'files'\n\
    [[mount]]\nat = '/spring'\nfrom = 'app.yaml.age'\nlayout = 'leaves'\n";
const TREE: &str = "/app\n  plain = 1\n  motto = @'motto.age'\n";
pub const ZNODES: [&str; 3] = ["/app", "/solr/conf.json", "/spring/greeting"];

/// A secured scene with a key.
pub struct Keyed {
    pub secured: Secured,
    key: PathBuf,
}

impl Keyed {
    pub fn new() -> Keyed {
        let secured = Secured::new("");
        let key = secured.scene.repository.place("age.key");
        let made = Command::new("age-keygen").arg("-o").arg(&key).output();
        assert!(
            made.expect("age is there: scripts/test-needs installs it")
                .status
                .success()
        );
        let keyed = Keyed { secured, key };
        keyed.configure("", "");
        keyed
    }

    /// `before` is for `[acl]`, and `more` for `[decrypt.age]`. Each run of the program adds a line to a file.
    pub fn configure(&self, before: &str, more: &str) {
        let (key, runs) = (&self.key, self.key.with_extension("runs"));
        let run = format!("echo >> {runs:?}; exec age --decrypt --identity {key:?}");
        let section = format!(
            "[decrypt.age]\nrun = ['sh', '-c', '{run}']\npaths = ['/app', '/solr/*', '/spring/**']\n"
        );
        self.secured
            .configure("keeper", &format!("{before}{section}{more}"));
    }

    fn runs(&self) -> usize {
        std::fs::read(self.key.with_extension("runs"))
            .unwrap_or_default()
            .len()
    }

    fn encrypt(&self, text: &str) -> String {
        let mut age = Command::new("age");
        age.args(["--encrypt", "--armor", "--identity"]).arg(&self.key);
        let mut child = age.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
        String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap()
    }

    /// Commits the three kinds of encrypted file, closed by a rule, and these other files over them.
    pub fn commit(&self, edition: &str, others: &[(&str, &str)]) {
        let settings = SETTINGS.to_owned() + &rule("/app /solr/** /spring/**", "self = 'cdrwa'");
        let mut files = std::collections::BTreeMap::from([
            ("treekeeper.toml", settings),
            ("a.zk", TREE.to_owned()),
            ("solr/plain.txt", format!("visible-{edition}")),
            ("motto.age", self.encrypt(&format!("{PLANTED}-{edition}"))),
            (
                "solr/conf.json.age",
                self.encrypt(&format!("{{\"{PLANTED}\": \"{edition}\"")),
            ),
            (
                "app.yaml.age",
                self.encrypt(&format!("greeting: {PLANTED}-{edition}\n")),
            ),
        ]);
        files.extend(others.iter().map(|(name, text)| (*name, (*text).to_owned())));
        let files: Vec<_> = files
            .iter()
            .map(|(name, text)| (*name, text.as_str()))
            .filter(|it| !it.1.is_empty())
            .collect();
        self.secured.scene.commit(edition, &files);
    }

    pub fn synced() -> Keyed {
        let keyed = Keyed::new();
        keyed.commit("one", &[]);
        keyed.secured.run("sync", 0);
        keyed
    }
}

#[test]
fn mounts_leaves_and_values_are_decrypted_once_each() {
    let keyed = Keyed::new();
    keyed.commit("one", &[]);
    assert_snapshot!(keyed.secured.run("plan", 0), @r#"
    + /app
          (decrypted data, not shown)
    + /solr
    + /solr/conf.json
          (decrypted data, not shown)
    + /solr/plain.txt
        + text: 1 line
            + 1  visible-one
    + /spring
    + /spring/greeting
          (decrypted data, not shown)
    Plan: 6 to create, 0 to change, 0 to delete (1 transaction, N bytes).
    Plan for commit <one short> "Edit" (branch main):
    note: /app and 5 more new znodes get the ACL digest:keeper:cdrwa; only digest:keeper can read them
    "#);
    keyed.secured.run("sync", 0);
    assert_eq!(keyed.runs(), 6);
    let expected = [
        r#"{"motto":"Pl4nt3d-one","plain":1}"#,
        r#"{"Pl4nt3d": "one""#,
        "Pl4nt3d-one",
    ];
    assert_eq!(ZNODES.map(|path| keyed.secured.keeper.text(path)), expected);
}

#[test]
fn encrypting_again_writes_nothing() {
    let keyed = Keyed::synced();
    let written = || ["/app", "/solr", "/spring"].map(|path| keyed.secured.keeper.mzxids(path));
    let before = written();
    keyed.commit("one", &[]);
    assert!(
        keyed
            .secured
            .run("sync", 0)
            .contains("0 created, 0 changed, 0 deleted")
    );
    assert_eq!(written(), before);
    keyed.configure("bump = 'tree';\n", "");
    let version = || keyed.secured.keeper.text("/hosts");
    let deployed = version();
    for _ in 0..2 {
        keyed.commit("one", &[]);
        keyed.secured.run("sync", 0);
        assert_eq!(version(), deployed);
    }
    keyed.commit("two", &[("solr/plain.txt", "visible-one")]);
    keyed.secured.run("sync", 0);
    assert_ne!(version(), deployed);
    assert_eq!(keyed.secured.keeper.text("/spring/greeting"), "Pl4nt3d-two");
}

#[test]
fn without_the_key_reviews_work_and_a_sync_fails() {
    let keyed = Keyed::synced();
    let (secured, snapshot) = (
        &keyed.secured,
        keyed.secured.scene.repository.place("snapshot.json"),
    );
    secured.run(&format!("export --snapshot {}", snapshot.display()), 0);
    keyed.commit("two", &[]);
    secured.configure("keeper", "");
    assert_snapshot!(secured.run("plan", 0), @r#"
    ~ /solr/plain.txt: visible-one -> visible-two
    ? /app: encrypted, not compared
    ? /solr/conf.json: encrypted, not compared
    ? /spring/**: encrypted, not compared
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    Plan for commit <two short> "Edit" (branch main):
    warning: encrypted, not compared: motto.age cannot be decrypted: the machine configuration has no [decrypt.age] [TK1362]
    "#);
    let against = secured.run(&format!("plan --against {}", snapshot.display()), 0);
    assert!(
        against.contains("? /app: encrypted, not compared")
            && against.contains("0 to create, 1 to change, 0 to delete"),
        "{against}"
    );
    let clone = secured.scene.repository.place("clone").display().to_string();
    secured
        .scene
        .repository
        .git(&["clone", "-q", &secured.scene.repository.url(), &clone]);
    assert!(
        secured
            .run(&format!("validate {clone}"), 0)
            .contains("encrypted, not compared")
    );
    secured.run("diff --exit-code", 0);
    assert!(
        secured
            .scene
            .treekeeper
            .run(&["doctor"])
            .stdout
            .contains("cannot be decrypted")
    );
    assert_snapshot!(secured.refused("sync", 1), @"error[TK1140]: motto.age cannot be decrypted: the machine configuration has no [decrypt.age]");
    assert_eq!(secured.keeper.text("/solr/plain.txt"), "visible-one");
}

#[test]
fn plaintext_that_age_quotes_is_shown_only_on_a_terminal_that_asks_for_it() {
    let keyed = Keyed::new();
    keyed.commit("one", &[("motto.age", &format!("{PLANTED}\n"))]);
    let treekeeper = &keyed.secured.scene.treekeeper;
    for command in [
        "plan",
        "plan --json",
        "plan --show-secrets",
        "sync",
        "status",
        "doctor",
    ] {
        let output = treekeeper.run(&command.split(' ').collect::<Vec<_>>());
        assert!(!(output.stdout + &output.stderr).contains(PLANTED), "{command}");
    }
    for (command, is_shown) in [("plan", false), ("plan --show-secrets", true)] {
        let (_, screen) = treekeeper.run_on_terminal(command, "");
        assert!(
            screen.contains("cannot be decrypted") && screen.contains(PLANTED) == is_shown,
            "{screen}"
        );
    }
}

#[test]
fn a_program_that_fails_hangs_or_floods_stops_the_sync() {
    let keyed = Keyed::new();
    keyed.commit("one", &[]);
    let programs = [
        "'/nonexistent'",
        "'sleep', '60'",
        "'yes'",
        "'sh', '-c', 'echo no key >&2; exit 1'",
        "'sh', '-c', 'echo half; echo half >&2; exit 1'",
    ];
    let said = programs.map(|run| {
        keyed.secured.configure(
            "keeper",
            &format!("[decrypt.age]\nrun = [{run}]\npaths = ['/**']\ntimeout = '1s'\n"),
        );
        keyed.secured.refused("sync", 1)
    });
    assert_snapshot!(said.join("\n"), @"
    error[TK1140]: motto.age cannot be decrypted: /nonexistent cannot be started: No such file or directory (os error 2)
    error[TK1140]: motto.age cannot be decrypted: sleep timed out after 1 s
    error[TK1140]: motto.age cannot be decrypted: yes wrote more than 1040000 bytes
    error[TK1140]: motto.age cannot be decrypted: sh failed with exit status: 1; its output can quote decrypted data, so it is printed only with --show-secrets on a terminal
    error[TK1140]: motto.age cannot be decrypted: sh failed with exit status: 1
    ");
    assert!(keyed.secured.keeper.children("/").is_empty());
}

#[test]
fn plaintext_goes_only_where_the_machine_allows_and_no_error_quotes_it() {
    let keyed = Keyed::synced();
    let bare = keyed.encrypt(PLANTED);
    let as_properties = SETTINGS.replace("app.yaml.age", "app.properties.age");
    let cases: [&[(&str, &str)]; 5] = [
        &[("solr/public/moved.age", &bare)],
        &[("a.zk", "/elsewhere\n  motto = @'motto.age'\n")],
        &[("solr/conf.json", "{}")],
        &[("app.yaml.age", &keyed.encrypt(&format!("a: 1\n{PLANTED}: [")))],
        &[("treekeeper.toml", &as_properties), ("app.properties.age", &bare)],
    ];
    let said = cases.map(|files| {
        keyed.commit("one", files);
        assert!(!keyed.secured.run("plan --json", 1).contains(PLANTED));
        keyed
            .secured
            .refused("sync", 1)
            .lines()
            .next()
            .unwrap_or_default()
            .to_owned()
    });
    assert_snapshot!(said.join("\n"), @"
    error[TK1141]: solr/public/moved.age would be decrypted into /solr/public/moved, which `paths` in [decrypt.age] does not allow
    error[TK1141]: motto.age would be decrypted into /elsewhere, which `paths` in [decrypt.age] does not allow
    error[TK1141]: without its suffix, solr/conf.json.age has no name, or that of another file or directory
    error[TK1141]: the plaintext of app.yaml.age has an error in line 2 [TK1307]
    error[TK1141]: the plaintext of app.properties.age has a key without a value
    ");
}

#[test]
fn a_znode_that_anyone_may_read_gets_no_plaintext() {
    let keyed = Keyed::new();
    let secured = &keyed.secured;
    keyed.commit("one", &[("treekeeper.toml", SETTINGS)]);
    let mut said = vec![secured.refused("sync", 3)];
    keyed.commit("one", &[]);
    secured.run("sync", 0);
    secured.open("/app", Permissions::ADMIN);
    keyed.commit("one", &[("solr/plain.txt", "other")]);
    said.push(secured.refused("sync", 3));
    assert!(
        secured
            .run("acl audit /app", 2)
            .contains("Anyone can read the secrets")
    );
    assert_snapshot!(said.join("\n"), @"
    refused[TK1024]: anyone could read the decrypted data in /app (and 2 more like it)
    refused[TK1024]: anyone could read the decrypted data in /app
    ");
    keyed.configure("mode = 'enforce'\n", "");
    secured.run("sync", 0);
    assert_eq!(secured.acl("/app"), "keeper:cdrwa v2");
    let opened = SETTINGS.to_owned() + &rule("/app", "self = 'cdrwa', anyone = 'r'");
    keyed.commit("one", &[("treekeeper.toml", &opened)]);
    keyed.configure("", "");
    assert!(secured.refused("sync", 3).contains("TK1024"));
    keyed.configure("", "allow_world_readable = true\n");
    secured.run("sync", 0);
}

#[test]
fn a_schema_is_not_applied_to_plaintext() {
    let keyed = Keyed::new();
    let validate =
        "[[validate]]\npaths = ['/solr/*.json', '/app']\nformat = 'properties'\nschema = 'no.json'\n";
    let settings = format!("{SETTINGS}{validate}{}", rule("/**", "self = 'cdrwa'"));
    keyed.commit("one", &[("treekeeper.toml", &settings), ("no.json", "false")]);
    keyed.secured.run("sync", 0);
}

#[test]
fn capture_takes_other_drift_and_leaves_the_encrypted_files() {
    let keyed = Keyed::synced();
    let (secured, clone) = (&keyed.secured, keyed.secured.scene.repository.place("clone"));
    secured.scene.repository.git(&[
        "clone",
        "-q",
        &secured.scene.repository.url(),
        &clone.display().to_string(),
    ]);
    for path in ZNODES.into_iter().chain(["/solr/plain.txt"]) {
        secured.keeper.set(path, b"by hand");
    }
    secured.keeper.create("/spring/extra", b"by hand");
    let output = secured.scene.treekeeper.run_in(&clone, &["capture"]).expect(1);
    assert_snapshot!(secured.scene.both(&output), @"
    changed /solr/plain.txt (solr/plain.txt)
    Captured 1 znode in 1 file.
    warning: /app was changed, but cannot be captured: it holds decrypted data: edit the encrypted file instead
    warning: /solr/conf.json was changed, but cannot be captured: it holds decrypted data: edit the encrypted file instead
    warning: /spring/extra was created, but cannot be captured: it holds decrypted data: edit the encrypted file instead
    warning: /spring/greeting was changed, but cannot be captured: it holds decrypted data: edit the encrypted file instead
    error[TK1150]: the drift of 4 znodes was not captured
    hint: `treekeeper diff` shows it; edit the files manually, or let a sync revert it
    ");
    let changed = secured
        .scene
        .repository
        .git(&["-C", &clone.display().to_string(), "status", "--short"]);
    assert_eq!(changed.trim(), "M solr/plain.txt");
}

#[test]
fn a_daemon_decrypts_each_blob_once_heals_it_and_shows_it_nowhere() {
    let keyed = Keyed::synced();
    let (keeper, before) = (&keyed.secured.keeper, keyed.runs());
    keyed.commit("two", &[]);
    let (mut daemon, address) = keyed.secured.serve(&["--drift", "heal", "-vv"]);
    let is_deployed = || keeper.text("/spring/greeting") == "Pl4nt3d-two";
    wait("the sync", is_deployed);
    keeper.set("/spring/greeting", b"Pl4nt3d by hand");
    wait("the heal", is_deployed);
    // This one stays: the same change is healed again only after a pause.
    keeper.set("/spring/greeting", b"Pl4nt3d by hand");
    let routes = "/ /plan /drift /history/1 /history/2 /activity /api/v1/plan?back_to=1&text=true /api/v1/drift?text=true \
                  /api/v1/history/2?text=true /api/v1/plan?restore=3&text=true /api/v1/search?text=two";
    let views = [
        "/tree?path=",
        "/tree?tab=files&path=",
        "/api/v1/znode?path=",
        "/api/v1/blame?text=true&path=",
    ];
    let of_znodes = ZNODES
        .iter()
        .flat_map(|path| views.map(|route| format!("{route}{path}")));
    for route in routes.split(' ').map(str::to_owned).chain(of_znodes) {
        let mut answer = (0, String::new());
        wait(&route, || {
            answer = get(&address, &route);
            !matches!(answer.0, 429 | 503)
        });
        assert!(
            answer.0 == 200 && !answer.1.contains(PLANTED),
            "{route}: {answer:?}"
        );
    }
    assert!(!daemon.messages_until_ended("-TERM").contains(PLANTED));
    assert_eq!(keyed.runs() - before, 6, "three files of two commits");
}

#[test]
fn closing_an_exposed_secret_leaves_no_open_copy_and_a_restore_does_not_open_it() {
    let keyed = Keyed::synced();
    let secured = &keyed.secured;
    keyed.configure("mode = 'enforce'\n", "");
    secured.keeper.set("/solr/conf.json", b"rotated by hand");
    secured.open("/solr/conf.json", Permissions::READ);
    assert!(
        secured
            .run("sync --repair", 0)
            .contains("Saved 1 znode in backup 2")
    );
    assert!(
        secured
            .run("history show 2", 0)
            .contains("~ /solr/conf.json (ACL)")
    );
    assert!(secured.run("acl audit", 2).contains(" 0 with exposed secrets"));
    assert!(
        secured
            .run("restore 2", 0)
            .contains("the ACL of /solr/conf.json is not restored")
    );
    assert_eq!(secured.keeper.text("/solr/conf.json"), "rotated by hand");
    assert_eq!(secured.acl("/solr/conf.json"), "keeper:cdrwa v3");
}
