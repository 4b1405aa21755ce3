//! Authentication to ZooKeeper: TLS, client certificates, SASL, digest, and the ACL of what treekeeper
//! creates.

use insta::assert_snapshot;
use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::Fixture;
use crate::support::keys::{ClientCertificate, Keys, start_with_sasl, start_with_tls};
use crate::support::other_client::{OtherClient, wait, with_digest, with_sasl};
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

const GOOD: &str = "/a\n  n = 1\n";
const CANARY: &str = "canary-91bd";

/// Runs a command with this configuration and `-v`, and returns its output, which must contain no secret.
fn run(fixture: &Fixture, config: &str, arguments: &[&str], status: i32) -> String {
    fixture.configure(config);
    let output = fixture
        .treekeeper
        .run(&[arguments, &["-v"]].concat())
        .expect(status);
    for text in [&output.stdout, &output.stderr] {
        assert!(!text.contains(CANARY), "{arguments:?} tells a secret:\n{text}");
    }
    let is_log = |line: &str| {
        [" INFO ", " WARN ", "DEBUG "]
            .iter()
            .any(|level| line.starts_with(level))
    };
    let lines = output.stderr.lines().filter(|line| !is_log(line));
    fixture.words(&lines.map(|line| format!("{line}\n")).collect::<String>())
}

/// How many seconds a server that accepts us may take, however busy the machine is.
const PATIENCE: u64 = 60;

/// Returns a configuration that waits up to `seconds` for a server, with this `[auth]`.
fn within(seconds: u64, auth: &str) -> String {
    format!("[limits]\nconnect_timeout = '{seconds}s'\n{auth}")
}

/// Returns the `[auth]` of a client that trusts this CA.
fn tls(ca: &str) -> String {
    format!("[auth.tls]\nca = '{ca}'\n")
}

/// Runs a command that every server rejects, which lasts for the complete timeout, and returns its output.
///
/// On a busy machine a server may answer later than that: then the command is run with a longer timeout.
fn turned_away(fixture: &Fixture, auth: &str, arguments: &[&str]) -> String {
    for seconds in [3, 10, 30, PATIENCE] {
        let said = run(fixture, &within(seconds, auth), arguments, 1);
        if !said.contains("no response within") {
            return said;
        }
    }
    panic!("no server answered within {PATIENCE} s");
}

/// Returns the identities that a znode's ACL names.
fn owners(session: &OtherClient, path: &str) -> Vec<String> {
    let acls = wait(session.client().get_acl(path))
        .expect("the ACL can be read")
        .0;
    acls.iter()
        .map(|acl| format!("{}:{}", acl.identity.scheme, acl.identity.id))
        .collect()
}

#[test]
fn sync_over_tls_succeeds_only_with_a_trusted_ca() {
    let keys = Keys::make();
    let zookeeper = start_with_tls(&keys, ClientCertificate::NotAsked);
    let fixture = Fixture::builder().on(&zookeeper.address()).build();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let secure = zookeeper.secure_address();
    let good = tls(keys.ca_file().to_str().unwrap());
    run(&fixture, &within(PATIENCE, &good), &["sync", "-z", &secure], 0);
    assert_eq!(fixture.session().text("/a"), r#"{"n":1}"#);
    let before = fixture.freeze();
    let strangers = Keys::make();
    let said = |auth: &str, server: &str| {
        let said = turned_away(&fixture, auth, &["sync", "--repair", "-z", server]);
        assert_eq!(fixture.freeze(), before);
        said.replace(&secure, "SECURE")
    };
    assert_snapshot!(said(&tls(strangers.ca_file().to_str().unwrap()), &secure), @"
    error[TK1103]: cannot reach ZooKeeper at SECURE: no server accepted a session: the server's certificate was rejected: its signature does not match the trusted CA of that name
    hint: check that a server accepts TLS at the address in --zookeeper (or TREEKEEPER_ZOOKEEPER); the server's certificate must match the host name and `ca` in [auth.tls]
    ");
    assert_snapshot!(said(&tls("/absent.pem"), &secure), @"error[TK1110]: cannot read /absent.pem: No such file or directory (os error 2)");
    let garbage = fixture.treekeeper.file("garbage.pem", "no certificate");
    assert_snapshot!(said(&tls(garbage.to_str().unwrap()), &secure), @"error[TK1110]: the TLS files cannot be used: the CA file contains no usable certificate");
    // Plain text to the TLS port, and TLS to the plain port.
    assert_snapshot!(said("", &secure), @"
    error[TK1103]: cannot reach ZooKeeper at SECURE: no server accepted a session: the server closed the connection
    hint: check that a server is listening at the address in --zookeeper (or TREEKEEPER_ZOOKEEPER); if the server requires TLS, configure [auth.tls]
    ");
    let plain = zookeeper.address().replace("127.0.0.1", "localhost");
    assert_snapshot!(said(&good, &plain).replace(&plain, "PLAIN"), @"
    error[TK1103]: cannot reach ZooKeeper at PLAIN: no server accepted a session: the server closed the connection
    hint: check that a server accepts TLS at the address in --zookeeper (or TREEKEEPER_ZOOKEEPER); the server's certificate must match the host name and `ca` in [auth.tls]
    ");
}

#[test]
fn tls_hostname_mismatch_is_rejected() {
    let keys = Keys::make_for("DNS:zookeeper.example.com");
    let zookeeper = start_with_tls(&keys, ClientCertificate::NotAsked);
    let fixture = Fixture::builder().on(&zookeeper.address()).build();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let secure = zookeeper.secure_address();
    let auth = tls(keys.ca_file().to_str().unwrap());
    let said = turned_away(&fixture, &auth, &["sync", "-z", &secure]);
    assert_snapshot!(said.replace(&secure, "SECURE"), @r#"
    error[TK1103]: cannot reach ZooKeeper at SECURE: no server accepted a session: the server's certificate was rejected: certificate not valid for name "localhost"; certificate is only valid for DnsName("zookeeper.example.com")
    hint: check that a server accepts TLS at the address in --zookeeper (or TREEKEEPER_ZOOKEEPER); the server's certificate must match the host name and `ca` in [auth.tls]
    "#);
    assert!(!fixture.session().exists("/hosts"));
}

#[test]
fn mutual_tls_requires_a_client_certificate_and_key() {
    let keys = Keys::make();
    let zookeeper = start_with_tls(&keys, ClientCertificate::Required);
    let fixture = Fixture::builder().on(&zookeeper.address()).build();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let secure = zookeeper.secure_address();
    let ca = tls(keys.ca_file().to_str().unwrap());
    let said = turned_away(&fixture, &ca, &["sync", "-z", &secure]);
    assert!(said.contains("cannot reach ZooKeeper at localhost:"), "{said}");
    let (certificate, key) = keys.client_files();
    let (certificate, key) = (certificate.to_str().unwrap(), key.to_str().unwrap());
    let half = format!("{ca}certificate = '{certificate}'\n");
    assert_snapshot!(run(&fixture, &within(PATIENCE, &half), &["sync", "-z", &secure], 1), @"error[TK1110]: [auth.tls] requires both certificate and key, or neither");
    run(
        &fixture,
        &within(PATIENCE, &format!("{half}key = '{key}'\n")),
        &["sync", "-z", &secure],
        0,
    );
    assert_eq!(fixture.session().text("/a"), r#"{"n":1}"#);
}

#[test]
fn sasl_login_succeeds_only_with_the_correct_password() {
    let (zookeeper, _jaas) = start_with_sasl("keeper", CANARY);
    let fixture = Fixture::builder().on(&zookeeper.address()).build();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let config = |secret: &str| {
        let file = fixture.treekeeper.file("sasl", secret);
        let text = format!(
            "[auth]\nacl = 'creator'\nsasl = {{ file = '{}' }}\n",
            file.display()
        );
        within(PATIENCE, &text)
    };
    let wrong = config(&format!("keeper:{CANARY}-wrong\n"));
    assert_snapshot!(run(&fixture, &wrong, &["sync"], 1), @r"
    error[TK1105]: ZooKeeper refused the credentials
    hint: check the credentials in [auth]; servers in FIPS mode refuse every `sasl` password
    ");
    assert!(!fixture.session().exists("/hosts"));
    let right = config(&format!("keeper:{CANARY}\n"));
    run(&fixture, &right, &["sync"], 0);
    run(&fixture, &right, &["status"], 0);
    run(&fixture, &right, &["stop"], 0);
    run(&fixture, &right, &["resume"], 0);
    // What treekeeper created belongs to it.
    let client = OtherClient::with(with_sasl(&zookeeper.address(), "keeper", CANARY));
    assert_eq!(owners(&client, "/a"), ["sasl:keeper"]);
    assert_eq!(client.text("/a"), r#"{"n":1}"#);
}

#[test]
fn sync_fails_when_servers_do_not_support_sasl() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let file = fixture.treekeeper.file("sasl", format!("keeper:{CANARY}\n"));
    let config = format!("[auth]\nsasl = {{ file = '{}' }}\n", file.display());
    assert_snapshot!(run(&fixture, &config, &["sync"], 1), @"
    error[TK1134]: the servers ignored the credentials: SASL is not enabled, so the session would be anonymous
    hint: set up SASL on every server (authProvider.sasl and a JAAS file), or use `digest` in [auth]
    ");
    assert!(!fixture.session().exists("/hosts"));
}

#[test]
fn sync_reports_requests_dropped_for_exceeding_the_server_limit() {
    let zookeeper = ZooKeeper::start_with(&[], &["-Djute.maxbuffer=100000".to_owned()]);
    let fixture = Fixture::builder().on(&zookeeper.address()).build();
    let value = "x".repeat(1_000);
    let children: String = (0..200)
        .map(|number| format!("  /c{number}\n    v = '{value}'\n"))
        .collect();
    fixture.commit("first", &[("a.zk", &format!("/a\n{children}"))]);
    let said = run(&fixture, "", &["sync"], 1);
    assert!(
        said.contains("error[TK1135]: the servers drop requests of"),
        "{said}"
    );
    assert!(!fixture.session().exists("/a"));
}

#[test]
fn creator_acl_restricts_new_znodes_to_the_digest_identity() {
    let connect = Server::shared().chroot();
    let fixture = Fixture::builder().on(&connect).build();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let secret = fixture.treekeeper.file("digest", format!("keeper:{CANARY}\r\n"));
    let config = format!(
        "[auth]\nacl = 'creator'\ndigest = {{ file = '{}' }}\n",
        secret.display()
    );
    run(&fixture, &config, &["sync"], 0);
    let pair = format!("keeper:{CANARY}");
    let client = OtherClient::with(with_digest(&connect, &pair));
    let owners_of_a = owners(&client, "/a");
    assert!(
        owners_of_a.len() == 1 && owners_of_a[0].starts_with("digest:keeper:"),
        "{owners_of_a:?}"
    );
    assert_eq!(
        owners(&client, "/hosts"),
        ["world:anyone"],
        "hosts register there"
    );
    for path in [
        "/treekeeper",
        "/treekeeper/state",
        "/ZktoolsLocks",
        "/ZktoolsLocks/,hosts",
    ] {
        let owners = owners(&client, path);
        assert_eq!(
            owners,
            [&owners_of_a[0], "world:anyone"],
            "{path}: all can read it"
        );
    }
    // A client without the password is refused, with the reason.
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    assert_snapshot!(run(&fixture, "", &["sync", "--outside-stages"], 1), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    error[TK1104]: ZooKeeper denies creating a candidate in /ZktoolsLocks/,hosts
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    assert_snapshot!(run(&fixture, "", &["tree"], 1), @"
    error[TK1104]: the tree is incomplete: no permission to read 1 znode
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    // The variable has the same effect as the file.
    let by_variable = Treekeeper::new(&connect, fixture.repository.path())
        .with_environment("ZK_DIGEST", &format!("keeper:{CANARY}"));
    let file = by_variable.file("k.toml", "[auth]\nacl = 'creator'\ndigest.env = 'ZK_DIGEST'\n");
    let output = by_variable
        .run(&["sync", "-v", "--repair", "--config", file.to_str().unwrap()])
        .expect(0);
    assert!(!output.stderr.contains(CANARY));
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    run(&fixture, &config, &["sync"], 0);
}

#[test]
fn open_acl_setting_creates_world_readable_znodes() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let secret = fixture.treekeeper.file("digest", format!("keeper:{CANARY}\n"));
    run(
        &fixture,
        &format!(
            "[auth]\nacl = 'open'\ndigest = {{ file = '{}' }}\n",
            secret.display()
        ),
        &["sync"],
        0,
    );
    assert_eq!(fixture.session().text("/a"), r#"{"n":1}"#);
}

#[test]
fn invalid_auth_settings_are_rejected() {
    let fixture = Fixture::new();
    let said = |config: &str| run(&fixture, config, &["tree"], 1);
    assert_snapshot!(said("[auth]\nacl = 'creator'\n"), @r#"error[TK1110]: acl = "creator" in [auth] requires credentials"#);
    assert_snapshot!(said("[auth]\ndigest = { env = 'ABSENT' }\n"), @"error[TK1110]: the environment variable for digest in [auth] is not set");
    assert_snapshot!(said("[auth]\ndigest = { env = 'HOME' }\n"), @"error[TK1110]: the secret for digest in [auth] is not of the form user:password");
    assert_snapshot!(said("[auth]\ndigest = { env = 'HOME' }\nsasl = { env = 'HOME' }\n"), @"error[TK1110]: [auth] sets both digest and sasl: use only one");
    assert_snapshot!(said(&format!("[auth]\ndigest = 'keeper:{CANARY}'\n")), @r#"
    error[TK1110]: HOME/.config/treekeeper/treekeeper.toml:2:10: invalid value in [auth]; the value is hidden because it may be a secret
    hint: refer to the secret instead: `digest = { file = "/path" }` or `digest = { env = "NAME" }`
    "#);
}

/// What only the server can check fails in the middle: the marker stays, and the next sync repairs.
#[test]
fn acl_denial_during_batches_leaves_the_marker_until_the_next_sync() {
    let (zookeeper, _jaas) = start_with_sasl("keeper", CANARY);
    let fixture = Fixture::builder().on(&zookeeper.address()).build();
    let tree = |number: usize| {
        let children: String = ('b'..='i')
            .map(|name| format!("  /{name}\n    n = {number}\n"))
            .collect();
        format!("/a\n{children}")
    };
    let file = fixture.treekeeper.file("sasl", format!("keeper:{CANARY}"));
    let config = format!(
        "[limits]\ntransaction_operations = 6\n[auth]\nacl = 'open'\nsasl = {{ file = '{}' }}\n",
        file.display()
    );
    fixture.commit("first", &[("a.zk", &tree(1))]);
    run(&fixture, &config, &["sync"], 0);
    let acls = [
        Acl::anyone(Permissions::READ | Permissions::ADMIN),
        Acl::new(Permissions::ALL, "sasl", "somebody-else"),
    ];
    wait(fixture.session().client().set_acl("/a/h", &acls, -1)).unwrap();
    fixture.commit("second", &[("a.zk", &tree(2))]);
    assert_snapshot!(run(&fixture, &config, &["sync"], 1), @r"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    error[TK1104]: ZooKeeper denies writing /a/h; 3 of 4 batches were applied, and the sync is marked as incomplete
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]; run `treekeeper sync` to repair the tree
    ");
    assert_eq!(fixture.session().json("/hosts")["version"], false);
    wait(
        fixture
            .session()
            .client()
            .set_acl("/a/h", &[Acl::anyone(Permissions::ALL)], -1),
    )
    .unwrap();
    run(&fixture, &config, &["sync"], 0);
    assert_eq!(fixture.session().text("/a/h"), r#"{"n":2}"#);
}
