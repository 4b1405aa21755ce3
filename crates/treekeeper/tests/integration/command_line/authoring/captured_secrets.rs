//! `capture` writes no secret that git does not have, unless it is given the znode's exact path.

use insta::assert_snapshot;

use crate::command_line::program::json::check;
use crate::support::fixture::Fixture;

const SETTINGS: &str = "[[mount]]\nat = '/files'\nfrom = 'files'\nlayout = 'files'\n\
                        [[mount]]\nat = '/keys'\nfrom = 'keys.yaml'\nlayout = 'leaves'\n";
const TREE: &str = "/app\n  /db\n    host = 'db-1'\n    password = 'Old4vLm2'\n  /mail\n    port = 25\n";

/// Returns a cluster with a secret in each kind of file.
fn synced() -> Fixture {
    Fixture::synced(&[
        ("treekeeper.toml", SETTINGS),
        ("app.zk", TREE),
        ("files/db.properties", "host=db-1\npassword=Old4vLm2\n"),
        (
            "keys.yaml",
            "port: 80\nurl: https://shop:Old4vLm2@db-1/shop\nenv:\n  name: DB_PASSWORD\n  value: Old4vLm2\n",
        ),
    ])
}

fn capture(fixture: &Fixture, arguments: &[&str], status: i32) -> String {
    let arguments = [&["capture"], arguments].concat();
    let output = fixture.treekeeper.run_in(&fixture.repository.path(), &arguments);
    fixture.both(&output.expect(status))
}

/// Returns the lines that the work tree has gained.
fn added(fixture: &Fixture) -> String {
    fixture.repository.git(&["add", "--all"]);
    let diff = fixture.repository.git(&["diff", "--cached", "--unified=0"]);
    let lines = diff.lines().filter(|line| line.starts_with('+'));
    Vec::from_iter(lines).join("\n")
}

#[test]
fn new_secrets_are_skipped_in_every_kind_of_file() {
    let fixture = synced();
    let session = fixture.session();
    session.set("/app/db", br#"{"host":"db-1","password":"Zq8rT4vLm2"}"#);
    session.set("/app/mail", br#"{"port":25,"password":"Old4vLm2"}"#);
    session.create("/app/new", br#"{"pool":{"api_key":"Zq8rT4vLm2"}}"#);
    session.create("/app/new/child", b"1");
    session.set(
        "/files/db.properties",
        b"host=db-1\npassword=Old4vLm2\ntoken=Zq8rT4vLm2\n",
    );
    session.create("/files/store.jks", b"\xfe\xed\xfe\xed\0\0\0\x02");
    session.create("/keys/password", b"Zq8rT4vLm2");
    session.set("/keys/env/value", b"Zq8rT4vLm2");
    session.set("/keys/port", b"81");

    let said = capture(&fixture, &["--dry-run"], 1);
    assert_snapshot!(said, @"
    changed /keys/port (keys.yaml)
    Would capture 1 znode in 1 file.
    warning: keys.yaml may contain a secret; check the file before you commit it
    warning: /app/db was changed, but cannot be captured: the znode may contain a secret that is not in git
    warning: /app/mail was changed, but cannot be captured: the znode may contain a secret that is not in git
    warning: /app/new was created, but cannot be captured: the znode may contain a secret that is not in git
    warning: /app/new/child was created, but cannot be captured: the znode's parent is not in the working copy: capture the parent first
    warning: /files/db.properties was changed, but cannot be captured: the znode may contain a secret that is not in git
    warning: /files/store.jks was created, but cannot be captured: the znode may contain a secret that is not in git
    warning: /keys/env/value was changed, but cannot be captured: the znode may contain a secret that is not in git
    warning: /keys/password was created, but cannot be captured: the znode may contain a secret that is not in git
    error[TK1150]: the drift of 8 znodes was not captured
    hint: run `treekeeper diff` to see the drift, then edit the files manually
    hint: put a secret in an encrypted file, or ignore its znode in [ownership]; `treekeeper capture PATH` with the znode's exact path writes it unencrypted
    ");
    let json = fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &["capture", "--json"]);
    check("capture", &json.expect(1).stdout, "new secrets");
    // The path of an ancestor is not the exact path.
    capture(&fixture, &["/app", "/files", "/keys", "--take-live"], 1);
    assert_snapshot!(added(&fixture), @"
    +++ b/keys.yaml
    +port: 81
    ");
}

#[test]
fn exact_path_captures_only_that_secret() {
    let fixture = synced();
    fixture.session().create("/keys/password", b"Zq8rT4vLm2");
    fixture.session().create("/keys/token", b"Other4vLm2");
    capture(&fixture, &["/", "/keys/password"], 1);
    assert_snapshot!(added(&fixture), @"
    +++ b/keys.yaml
    +password: Zq8rT4vLm2
    ");

    // The working copy has the first secret now, and the other one is declared harmless.
    fixture.configure("[secrets]\nnot_secret = ['/keys/token']\n");
    capture(&fixture, &[], 0);
    assert!(added(&fixture).contains("+token: Other4vLm2"));
}

#[test]
fn changes_beside_a_secret_that_git_has_are_captured() {
    let fixture = synced();
    let session = fixture.session();
    session.set("/app/db", br#"{"host":"db-2","password":"Old4vLm2"}"#);
    session.set("/files/db.properties", b"password=Old4vLm2\nhost=db-2\n");
    session.set("/keys/url", b"https://shop:Old4vLm2@db-2/shop");
    session.delete("/keys/env/value");

    // The deployed commit counts, also if the working copy has another secret.
    let edited = TREE.replace("Old4vLm2", "Next4vLm2");
    std::fs::write(fixture.repository.path().join("app.zk"), edited).unwrap();
    capture(&fixture, &["--take-live"], 0);
    assert_eq!(added(&fixture).matches("db-2").count(), 3);
}

#[test]
fn secret_in_a_key_that_the_application_owns_does_not_stop_the_capture() {
    let settings = "[[mount]]\nat = '/files'\nfrom = 'files'\nlayout = 'files'\n\
                    [ownership.json]\n'/files/config' = ['password']\n";
    let fixture = Fixture::synced(&[("treekeeper.toml", settings), ("files/config", "{\"ttl\": 30}\n")]);
    fixture
        .session()
        .set("/files/config", br#"{"ttl":40,"password":"Zq8rT4vLm2"}"#);
    capture(&fixture, &[], 0);
    assert_snapshot!(added(&fixture), @r#"
    +++ b/files/config
    +{"ttl": 40}
    "#);
}
