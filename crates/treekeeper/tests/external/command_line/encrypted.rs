//! `[[encrypted]]` with the real `age`: where plaintext goes, and where it never does.

use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::Permissions;

use crate::support::fixture::{Fixture, rule};
use crate::support::requests::request;

/// It is in every plaintext, also as a key, and looks like no secret.
pub const PLANTED: &str = "Pl4nt3d";
const SETTINGS: &str = "[[encrypted]]\nfiles = ['*.age']\nwith = 'age'\nsuffix = '.age'\n\
    [[mount]]\nat = '/solr'\nfrom = 'solr'\nlayout = 'files'\n\
    [[mount]]\nat = '/spring'\nfrom = 'app.yaml.age'\nlayout = 'leaves'\n";
const TREE: &str = "/app\n  plain = 1\n  motto = @'motto.age'\n";
pub const ZNODES: [&str; 3] = ["/app", "/solr/conf.json", "/spring/greeting"];

/// Returns a fixture with logins and an age key.
pub fn with_key() -> Fixture {
    let fixture = Fixture::builder().logins("").build();
    let key = key_file(&fixture);
    let made = Command::new("age-keygen").arg("-o").arg(&key).output();
    assert!(
        made.expect("age is there: scripts/test-needs installs it")
            .status
            .success()
    );
    configure_age(&fixture, "", "");
    fixture
}

/// `before` is for `[acl]`, and `more` for `[decrypt.age]`. Each run of the program adds a line to a file.
pub fn configure_age(fixture: &Fixture, before: &str, more: &str) {
    let key = key_file(fixture);
    let runs = key.with_extension("runs");
    let run = format!("echo >> {runs:?}; exec age --decrypt --identity {key:?}");
    let section =
        format!("[decrypt.age]\nrun = ['sh', '-c', '{run}']\npaths = ['/app', '/solr/*', '/spring/**']\n");
    fixture.configure_login("keeper", &format!("{before}{section}{more}"));
}

fn key_file(fixture: &Fixture) -> PathBuf {
    fixture.repository.place("age.key")
}

fn age_runs(fixture: &Fixture) -> usize {
    std::fs::read(key_file(fixture).with_extension("runs"))
        .unwrap_or_default()
        .len()
}

fn encrypt(fixture: &Fixture, text: &str) -> String {
    let mut age = Command::new("age");
    age.args(["--encrypt", "--armor", "--identity"])
        .arg(key_file(fixture));
    let mut child = age.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap()
}

/// Commits the three kinds of encrypted file, closed by a rule, and these other files over them.
pub fn commit_encrypted(fixture: &Fixture, edition: &str, others: &[(&str, &str)]) {
    let settings = SETTINGS.to_owned() + &rule("/app /solr/** /spring/**", "self = 'cdrwa'");
    let mut files = std::collections::BTreeMap::from([
        ("treekeeper.toml", settings),
        ("a.zk", TREE.to_owned()),
        ("solr/plain.txt", format!("visible-{edition}")),
        ("motto.age", encrypt(fixture, &format!("{PLANTED}-{edition}"))),
        (
            "solr/conf.json.age",
            encrypt(fixture, &format!("{{\"{PLANTED}\": \"{edition}\"")),
        ),
        (
            "app.yaml.age",
            encrypt(fixture, &format!("greeting: {PLANTED}-{edition}\n")),
        ),
    ]);
    files.extend(others.iter().map(|(name, text)| (*name, (*text).to_owned())));
    let files: Vec<_> = files
        .iter()
        .map(|(name, text)| (*name, text.as_str()))
        .filter(|it| !it.1.is_empty())
        .collect();
    fixture.commit(edition, &files);
}

pub fn synced_with_key() -> Fixture {
    let fixture = with_key();
    commit_encrypted(&fixture, "one", &[]);
    fixture.transcript("sync", 0);
    fixture
}

#[test]
fn each_encrypted_file_is_decrypted_once_per_command() {
    let fixture = with_key();
    commit_encrypted(&fixture, "one", &[]);
    assert_snapshot!(fixture.transcript("plan", 0), @r#"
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
    hint: if the plan is as intended, deploy it: `treekeeper sync`
    "#);
    fixture.transcript("sync", 0);
    assert_eq!(age_runs(&fixture), 6);
    let expected = [
        r#"{"motto":"Pl4nt3d-one","plain":1}"#,
        r#"{"Pl4nt3d": "one""#,
        "Pl4nt3d-one",
    ];
    assert_eq!(ZNODES.map(|path| fixture.keeper().text(path)), expected);
}

#[test]
fn reencrypting_the_same_plaintext_changes_no_znode() {
    let fixture = synced_with_key();
    let written = || ["/app", "/solr", "/spring"].map(|path| fixture.keeper().mzxids(path));
    let before = written();
    commit_encrypted(&fixture, "one", &[]);
    assert!(
        fixture
            .transcript("sync", 0)
            .contains("0 created, 0 changed, 0 deleted")
    );
    assert_eq!(written(), before);
    configure_age(&fixture, "bump = 'tree';\n", "");
    let version = || fixture.keeper().text("/hosts");
    let deployed = version();
    for _ in 0..2 {
        commit_encrypted(&fixture, "one", &[]);
        fixture.transcript("sync", 0);
        assert_eq!(version(), deployed);
    }
    commit_encrypted(&fixture, "two", &[("solr/plain.txt", "visible-one")]);
    fixture.transcript("sync", 0);
    assert_ne!(version(), deployed);
    assert_eq!(fixture.keeper().text("/spring/greeting"), "Pl4nt3d-two");
}

#[test]
fn plan_works_without_the_key_but_sync_fails() {
    let fixture = synced_with_key();
    let snapshot = fixture.repository.place("snapshot.json");
    fixture.transcript(&format!("export --snapshot {}", snapshot.display()), 0);
    commit_encrypted(&fixture, "two", &[]);
    fixture.configure_login("keeper", "");
    assert_snapshot!(fixture.transcript("plan", 0), @r#"
    ~ /solr/plain.txt: visible-one -> visible-two
    ? /app: encrypted, not compared
    ? /solr/conf.json: encrypted, not compared
    ? /spring/**: encrypted, not compared
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    Plan for commit <two short> "Edit" (branch main):
    warning: encrypted, not compared: motto.age cannot be decrypted: the machine configuration has no [decrypt.age] [TK1362]
    "#);
    let against = fixture.transcript(&format!("plan --against {}", snapshot.display()), 0);
    assert!(
        against.contains("? /app: encrypted, not compared")
            && against.contains("0 to create, 1 to change, 0 to delete"),
        "{against}"
    );
    let clone = fixture.repository.place("clone").display().to_string();
    fixture
        .repository
        .git(&["clone", "-q", &fixture.repository.url(), &clone]);
    assert!(
        fixture
            .transcript(&format!("validate {clone}"), 0)
            .contains("encrypted, not compared")
    );
    fixture.transcript("diff --exit-code", 0);
    assert!(
        fixture
            .treekeeper
            .run(&["doctor"])
            .stdout
            .contains("cannot be decrypted")
    );
    assert_snapshot!(fixture.refused("sync", 1), @"error[TK1140]: motto.age cannot be decrypted: the machine configuration has no [decrypt.age]");
    assert_eq!(fixture.keeper().text("/solr/plain.txt"), "visible-one");
}

#[test]
fn decrypter_errors_are_shown_only_with_show_secrets_on_a_terminal() {
    let fixture = with_key();
    commit_encrypted(&fixture, "one", &[("motto.age", &format!("{PLANTED}\n"))]);
    let treekeeper = &fixture.treekeeper;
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
fn sync_fails_if_the_decrypter_fails_times_out_or_exceeds_the_size_limit() {
    let fixture = with_key();
    commit_encrypted(&fixture, "one", &[]);
    let programs = [
        "'/nonexistent'",
        "'sleep', '60'",
        "'yes'",
        "'sh', '-c', 'echo no key >&2; exit 1'",
        "'sh', '-c', 'echo half; echo half >&2; exit 1'",
    ];
    let said = programs.map(|run| {
        fixture.configure_login(
            "keeper",
            &format!("[decrypt.age]\nrun = [{run}]\npaths = ['/**']\ntimeout = '1s'\n"),
        );
        fixture.refused("sync", 1)
    });
    assert_snapshot!(said.join("\n"), @"
    error[TK1140]: motto.age cannot be decrypted: /nonexistent cannot be started: No such file or directory (os error 2)
    error[TK1140]: motto.age cannot be decrypted: sleep timed out after 1 s
    error[TK1140]: motto.age cannot be decrypted: yes wrote more than 1040000 bytes
    error[TK1140]: motto.age cannot be decrypted: sh failed with exit status: 1; the output may contain decrypted data and is printed only with --show-secrets on a terminal
    error[TK1140]: motto.age cannot be decrypted: sh failed with exit status: 1
    ");
    assert!(fixture.keeper().children("/").is_empty());
}

#[test]
fn plaintext_is_limited_to_allowed_paths_and_never_quoted_in_errors() {
    let fixture = synced_with_key();
    let bare = encrypt(&fixture, PLANTED);
    let as_properties = SETTINGS.replace("app.yaml.age", "app.properties.age");
    let cases: [&[(&str, &str)]; 5] = [
        &[("solr/public/moved.age", &bare)],
        &[("a.zk", "/elsewhere\n  motto = @'motto.age'\n")],
        &[("solr/conf.json", "{}")],
        &[("app.yaml.age", &encrypt(&fixture, &format!("a: 1\n{PLANTED}: [")))],
        &[("treekeeper.toml", &as_properties), ("app.properties.age", &bare)],
    ];
    let said = cases.map(|files| {
        commit_encrypted(&fixture, "one", files);
        assert!(!fixture.transcript("plan --json", 1).contains(PLANTED));
        fixture
            .refused("sync", 1)
            .lines()
            .next()
            .unwrap_or_default()
            .to_owned()
    });
    assert_snapshot!(said.join("\n"), @"
    error[TK1141]: solr/public/moved.age would be decrypted into /solr/public/moved, which `paths` in [decrypt.age] does not allow
    error[TK1141]: motto.age would be decrypted into /elsewhere, which `paths` in [decrypt.age] does not allow
    error[TK1141]: removing the suffix from solr/conf.json.age leaves a name that is empty or already in use
    error[TK1141]: the plaintext of app.yaml.age has an error on line 2 [TK1307]
    error[TK1141]: the plaintext of app.properties.age has a key without a value
    ");
}

#[test]
fn plaintext_is_not_written_to_a_world_readable_znode() {
    let fixture = with_key();
    commit_encrypted(&fixture, "one", &[("treekeeper.toml", SETTINGS)]);
    let mut said = vec![fixture.refused("sync", 3)];
    commit_encrypted(&fixture, "one", &[]);
    fixture.transcript("sync", 0);
    fixture.open("/app", Permissions::ADMIN);
    commit_encrypted(&fixture, "one", &[("solr/plain.txt", "other")]);
    said.push(fixture.refused("sync", 3));
    assert!(
        fixture
            .transcript("acl audit /app", 2)
            .contains("Anyone can read the secrets")
    );
    assert_snapshot!(said.join("\n"), @"
    refused[TK1024]: anyone could read the decrypted data in /app (and 2 more of the same kind)
    refused[TK1024]: anyone could read the decrypted data in /app
    ");
    configure_age(&fixture, "mode = 'enforce'\n", "");
    fixture.transcript("sync", 0);
    assert_eq!(fixture.acl("/app"), "keeper:cdrwa v2");
    let opened = SETTINGS.to_owned() + &rule("/app", "self = 'cdrwa', anyone = 'r'");
    commit_encrypted(&fixture, "one", &[("treekeeper.toml", &opened)]);
    configure_age(&fixture, "", "");
    assert!(fixture.refused("sync --outside-stages", 3).contains("TK1024"));
    configure_age(&fixture, "", "allow_world_readable = true\n");
    fixture.transcript("sync --outside-stages", 0);
}

#[test]
fn schema_validation_skips_decrypted_data() {
    let fixture = with_key();
    let validate =
        "[[validate]]\npaths = ['/solr/*.json', '/app']\nformat = 'properties'\nschema = 'no.json'\n";
    let settings = format!("{SETTINGS}{validate}{}", rule("/**", "self = 'cdrwa'"));
    commit_encrypted(
        &fixture,
        "one",
        &[("treekeeper.toml", &settings), ("no.json", "false")],
    );
    fixture.transcript("sync", 0);
}

#[test]
fn capture_skips_drift_in_encrypted_files_and_captures_the_rest() {
    let fixture = synced_with_key();
    let clone = fixture.repository.place("clone");
    fixture.repository.git(&[
        "clone",
        "-q",
        &fixture.repository.url(),
        &clone.display().to_string(),
    ]);
    for path in ZNODES.into_iter().chain(["/solr/plain.txt"]) {
        fixture.keeper().set(path, b"by hand");
    }
    fixture.keeper().create("/spring/extra", b"by hand");
    let output = fixture.treekeeper.run_in(&clone, &["capture"]).expect(1);
    assert_snapshot!(fixture.both(&output), @"
    changed /solr/plain.txt (solr/plain.txt)
    Captured 1 znode in 1 file.
    warning: /app was changed, but cannot be captured: the znode contains decrypted data: edit the encrypted file instead
    warning: /solr/conf.json was changed, but cannot be captured: the znode contains decrypted data: edit the encrypted file instead
    warning: /spring/extra was created, but cannot be captured: the znode contains decrypted data: edit the encrypted file instead
    warning: /spring/greeting was changed, but cannot be captured: the znode contains decrypted data: edit the encrypted file instead
    error[TK1150]: the drift of 4 znodes was not captured
    hint: run `treekeeper diff` to see the drift, then edit the files manually
    ");
    let changed = fixture
        .repository
        .git(&["-C", &clone.display().to_string(), "status", "--short"]);
    assert_eq!(changed.trim(), "M solr/plain.txt");
}

#[test]
fn daemon_decrypts_each_blob_once_and_heals_without_leaking_plaintext() {
    let fixture = synced_with_key();
    let (keeper, before) = (fixture.keeper(), age_runs(&fixture));
    commit_encrypted(&fixture, "two", &[]);
    let token = fixture.token("vera --role viewer");
    let (mut daemon, address) = fixture.serve(&["--drift", "heal", "-vv", "--tokens", "tokens"]);
    let is_deployed = || keeper.text("/spring/greeting") == "Pl4nt3d-two";
    wait("the sync", is_deployed);
    keeper.set("/spring/greeting", b"Pl4nt3d by hand");
    wait("the heal", is_deployed);
    // This one stays: the same change is healed again only after a pause.
    keeper.set("/spring/greeting", b"Pl4nt3d by hand");
    let routes = "/ /plan /drift /history/1 /history/2 /activity /api/v1/plan?back_to=1&text=true /api/v1/drift?text=true \
                  /api/v1/history/2?text=true /api/v1/plan?restore=3&text=true /api/v1/search?text=two \
                  /tree?path=/ /tree?path=/spring /tree?path=/solr";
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
            let head = format!("GET {route} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}");
            answer = request(&address, &head, "");
            !matches!(answer.0, 429 | 503)
        });
        assert!(
            answer.0 == 200 && !answer.1.contains(PLANTED),
            "{route}: {answer:?}"
        );
    }
    assert!(!daemon.messages_until_ended("-TERM").contains(PLANTED));
    assert_eq!(age_runs(&fixture) - before, 6, "three files of two commits");
}

#[test]
fn backup_and_restore_do_not_expose_a_secret_after_its_acl_is_fixed() {
    let fixture = synced_with_key();
    configure_age(&fixture, "mode = 'enforce'\n", "");
    fixture.keeper().set("/solr/conf.json", b"rotated by hand");
    fixture.open("/solr/conf.json", Permissions::READ);
    assert!(
        fixture
            .transcript("sync --repair", 0)
            .contains("Saved 1 znode in backup 2")
    );
    assert!(
        fixture
            .transcript("history show 2", 0)
            .contains("~ /solr/conf.json (ACL)")
    );
    assert!(
        fixture
            .transcript("acl audit", 2)
            .contains(" 0 with exposed secrets")
    );
    assert!(
        fixture
            .transcript("restore 2", 0)
            .contains("the ACL of /solr/conf.json is not restored")
    );
    assert_eq!(fixture.keeper().text("/solr/conf.json"), "rotated by hand");
    assert_eq!(fixture.acl("/solr/conf.json"), "keeper:cdrwa v3");
}
