//! Servers as they are set up in the field: what treekeeper cannot work with is named, and the rest works.

use std::fs::File;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::time::{Duration, SystemTime};
use std::{io, thread};

use insta::assert_snapshot;
use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::waiting;
use treekeeper_testkit::wire::GET_CHILDREN;
use treekeeper_zookeeper::{Acl, Error, Identity, Permissions};

use crate::support::commands::machine::{host, machine};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::keys::{ClientCertificate, Keys, start_with_sasl_and, start_with_tls};
use crate::support::other_client::{OtherClient, wait, with_sasl};
use crate::support::requests::state;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

const GOOD: &str = "/a\n  n = 1\n";

fn fixture_on(zookeeper: &ZooKeeper) -> Fixture {
    let fixture = Fixture::builder().on(&zookeeper.address()).build();
    fixture.commit("first", &[("a.zk", GOOD)]);
    fixture
}

/// Creates a znode whose ACL admits only these addresses.
fn create_for_addresses(fixture: &Fixture, path: &str, addresses: &str) {
    fixture.session().create(path, b"");
    let acl = [Acl::new(Permissions::ALL, "ip", addresses)];
    wait(fixture.session().client().set_acl(path, &acl, -1)).unwrap();
}

/// Returns the error and the hint of a command that fails.
fn failure(fixture: &Fixture, arguments: &[&str]) -> String {
    let said = fixture.words(&fixture.treekeeper.run(arguments).expect(1).stderr);
    let lines = said.lines().filter(|line| !line.starts_with("INFO "));
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn local_sessions_without_upgrading_produce_a_specific_error() {
    let ensemble =
        treekeeper_testkit::launcher::Ensemble::start(2, &["localSessionsEnabled=true".to_owned()], &[]);
    let fixture = fixture_on(&ensemble.members[0]);
    assert_snapshot!(failure(&fixture, &["sync"]), @"
    error[TK1139]: the ZooKeeper servers refuse ephemeral znodes: local sessions are enabled, but session upgrading is disabled
    hint: set localSessionsUpgradingEnabled=true in zoo.cfg on every server
    ");
    let findings = fixture.treekeeper.run(&["doctor"]).expect(1).stdout;
    assert!(
        findings.contains("localSessionsUpgradingEnabled=true"),
        "{findings}"
    );
    let agent = machine(&fixture, "web-1", "true")
        .run(&["agent", "--once"])
        .expect(1);
    assert!(agent.stderr.contains("local sessions"), "{}", agent.stderr);
}

#[test]
fn server_with_skip_acl_is_reported_and_accepts_a_batched_sync() {
    let zookeeper = ZooKeeper::start_with(&["skipACL=yes".to_owned()], &[]);
    let fixture = Fixture::builder().on(&zookeeper.address()).build();
    let login = fixture.treekeeper.file("login", "ops:a-long-word");
    let hardening = format!(
        "[auth]\ndigest = {{ file = {login:?} }}\n[acl.principals]\nhosts = 'ip:192.0.2.1'\n[acl.hardening]\nagents = ['hosts']\n"
    );
    create_for_addresses(&fixture, "/configs", "192.0.2.1");
    let mount = "[[mount]]\nat = '/configs'\nfrom = 'c'\nlayout = 'files'\n";
    let words = "word\n".repeat(80_000);
    fixture.commit(
        "large",
        &[
            ("treekeeper.toml", mount),
            ("c/1", &words),
            ("c/2", &words),
            ("c/3", &words),
        ],
    );
    assert!(fixture.said(&["sync"]).contains("transactions"));

    let said = |command: &str, status| fixture.both(&fixture.run(command).expect(status));
    assert!(said("doctor", 0).contains("ACLs are not enforced"));
    assert!(said("acl audit /configs", 2).contains("4 open to changes"));
    fixture.configure(&hardening);
    assert!(said("acl harden --apply", 0).contains("Not hardened: the ACLs are set, but not enforced."));
    assert!(said("doctor", 1).contains("ACLs are not enforced"));
}

#[test]
fn matching_ip_acl_is_not_mistaken_for_skip_acl() {
    let zookeeper = ZooKeeper::start_with(&[], &[]);
    let fixture = fixture_on(&zookeeper);
    create_for_addresses(&fixture, "/a", "127.0.0.0/8");
    let said = fixture.run("acl audit /a").stdout;
    assert!(
        said.contains("was not checked") && !said.contains("not enforced"),
        "{said}"
    );
}

#[test]
fn without_persistent_watches_the_daemon_warns_and_rescans() {
    let manager = "-Dzookeeper.watchManagerName=org.apache.zookeeper.server.watch.WatchManagerOptimized";
    let zookeeper = ZooKeeper::start_with(&[], &[manager.to_owned()]);
    let fixture = fixture_on(&zookeeper);
    let findings = fixture.treekeeper.run(&["doctor"]).expect(0).stdout;
    assert!(findings.contains("zookeeper.watchManagerName"), "{findings}");
    let arguments = ["serve", "--listen", "127.0.0.1:0", "--rescan", "1s"];
    let mut daemon = Foreground::start_with_messages(&fixture.treekeeper, &arguments);
    let address = daemon
        .line_with("treekeeper serves")
        .rsplit('/')
        .next()
        .unwrap()
        .to_owned();
    assert_snapshot!(daemon.line_with("watch"), @"warning: the servers' watch manager (zookeeper.watchManagerName) does not support persistent watches, so drift is detected only at each rescan");
    waiting::wait("the first sync", || state(&address)["state"] == "ok");
    fixture.session().set("/a", b"{}");
    waiting::wait("a rescan to find the drift", || {
        state(&address)["drift"]["changed"] == 1
    });
    assert!(
        !daemon.messages_until_ended("-TERM").contains("watch manager"),
        "it warns once"
    );
}

#[test]
fn certificate_without_a_subject_alt_name_fails_with_a_hint() {
    let keys = Keys::make_for("");
    let zookeeper = start_with_tls(&keys, ClientCertificate::NotAsked);
    let fixture = fixture_on(&zookeeper);
    let ca = keys.ca_file();
    fixture.configure(&format!(
        "[limits]\nconnect_timeout = '60s'\n[auth.tls]\nca = '{}'\n",
        ca.display()
    ));
    assert_snapshot!(failure(&fixture, &["sync", "-z", &zookeeper.secure_address()]), @"
    error[TK1103]: the certificate of the ZooKeeper server localhost must have a subjectAltName; a host name in the CN is not sufficient
    hint: reissue the certificate with the keytool option `-ext SAN=dns:localhost`
    ");
}

#[test]
fn failed_sasl_login_does_not_fall_back_to_an_anonymous_sync() {
    let (mut zookeeper, _jaas) =
        start_with_sasl_and("ops", "word", &["-Dzookeeper.allowSaslFailedClients=true"]);
    let fixture = fixture_on(&zookeeper);
    let file = fixture.treekeeper.file("sasl", "ops:another");
    fixture.configure(&format!("[auth]\nsasl = {{ file = '{}' }}\n", file.display()));
    assert_snapshot!(failure(&fixture, &["sync"]), @"
    error[TK1105]: ZooKeeper refused the credentials
    hint: check the credentials in [auth]; servers in FIPS mode refuse every `sasl` password
    ");
    assert!(!fixture.session().exists("/hosts"));

    let mut options = with_sasl(&zookeeper.address(), "ops", "word");
    options.session_timeout = Duration::from_secs(60);
    let session = OtherClient::with(options);
    zookeeper.kill();
    zookeeper.start_again();
    let (scheme, id) = ("sasl".to_owned(), "ops".to_owned());
    let identity = Identity { scheme, id };
    waiting::wait("the login on the next connection", || {
        match wait(session.client().who_am_i()) {
            Err(Error::ConnectionLoss) => false,
            identities => identities.unwrap().contains(&identity),
        }
    });
}

#[test]
fn missing_credentials_are_reported_when_the_server_requires_authentication() {
    let (zookeeper, _jaas) =
        start_with_sasl_and("ops", "word", &["-Dzookeeper.sessionRequireClientSASLAuth=true"]);
    let said = Treekeeper::without_repository(&zookeeper.address())
        .run(&["status"])
        .expect(1);
    assert_snapshot!(said.stderr, @"
    error[TK1105]: ZooKeeper closed the session because authentication is required
    hint: configure credentials in [auth] for the scheme that the servers enforce
    ");
}

/// Makes `zk-0` resolve to these addresses for programs that run with nss_wrapper.
fn resolve(treekeeper: &Treekeeper, addresses: &[&str], age: Duration) -> String {
    let text: String = addresses
        .iter()
        .map(|address| format!("{address} zk-0\n"))
        .collect();
    let file = treekeeper.file("hosts", text);
    // The library reads the file again when its time, in seconds, has changed.
    File::open(&file)
        .unwrap()
        .set_modified(SystemTime::now() - age)
        .unwrap();
    file.display().to_string()
}

#[test]
fn session_survives_a_dns_change_and_skips_an_unresponsive_address() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let server = Server::shared().address();
    let port = server.rsplit(':').next().unwrap();
    let old_address = TcpListener::bind(format!("127.0.0.2:{port}")).unwrap();
    let web = machine(&fixture, "web-1", "true");
    let hosts = resolve(&web, &["127.0.0.2"], Duration::from_secs(100));
    let web = web
        .with_environment("LD_PRELOAD", "libnss_wrapper.so")
        .with_environment("NSS_WRAPPER_HOSTS", &hosts);
    let connect = fixture.connect().replace("127.0.0.1", "zk-0");
    let _agent = Foreground::start(&web, &["agent", "--zookeeper", &connect]);

    old_address.set_nonblocking(true).unwrap();
    let mut accepted = None;
    waiting::wait("the agent to connect, which needs libnss-wrapper", || {
        accepted = old_address.accept().ok();
        accepted.is_some()
    });
    let (near, far) = (accepted.unwrap().0, TcpStream::connect(&server).unwrap());
    for (from, to) in [(&near, &far), (&far, &near)] {
        let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
        thread::spawn(move || io::copy(&mut from, &mut to));
    }
    waiting::wait("the host to deploy", || {
        host(&fixture, "web-1")["version"].is_string()
    });
    let owner = || {
        fixture
            .session()
            .try_get("/hosts/web-1")
            .map(|(_, stat)| stat.ephemeral_owner)
    };
    let before = owner();

    // The old address still takes connections, and answers none.
    resolve(&web, &["127.0.0.2", "127.0.0.1"], Duration::ZERO);
    near.shutdown(Shutdown::Both).unwrap();
    far.shutdown(Shutdown::Both).unwrap();
    let second = fixture.commit("second", &[("a.zk", "/a\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    waiting::wait("the host to deploy again", || {
        host(&fixture, "web-1")["version"] == second
    });
    assert_eq!(owner(), before);
}

#[test]
fn exceeded_server_quota_is_reported_with_a_hint() {
    let lines = ["enforceQuota=true".to_owned()];
    let zookeeper = ZooKeeper::start_with(&lines, &[]);
    let fixture = Fixture::builder().on(&zookeeper.address()).build();
    fixture.commit("first", &[("a.zk", "/a\n  /b\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let other_client = fixture.session();
    other_client.create("/zookeeper/quota/a", b"");
    other_client.create("/zookeeper/quota/a/zookeeper_stats", b"count=2,bytes=0");
    let limits = b"count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=2";
    other_client.create("/zookeeper/quota/a/zookeeper_limits", limits);
    fixture.commit("next", &[("a.zk", "/a\n  /b\n  /c\n")]);
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    error[TK1109]: the server refused to write /a/c: a quota would be exceeded
    hint: raise the quota: `zkCli.sh listquota PATH` shows it, and `zkCli.sh setquota` sets it
    ");
    let checked = fixture.treekeeper.run(&["plan", "--check"]).expect(1);
    assert_snapshot!(fixture.words(&checked.stderr), @r#"
    Plan for commit <next short> "Edit" (branch main):
    error[TK1122]: the server would refuse the plan: creating /a/c: a quota would be exceeded
    hint: raise the quota: `zkCli.sh listquota PATH` shows it, and `zkCli.sh setquota` sets it
    "#);
}

/// Returns a server with this `jute.maxbuffer`, and a fixture on it.
fn with_request_limit(bytes: usize) -> (ZooKeeper, Fixture) {
    let server = ZooKeeper::start_with(&[], &[format!("-Djute.maxbuffer={bytes}")]);
    let fixture = Fixture::builder().on(&server.chroot()).build();
    (server, fixture)
}

const KEEPING_MOUNT: (&str, &str) = (
    "treekeeper.toml",
    "on_drift = 'keep'\n[[mount]]\nat = '/app'\nfrom = 'app'\nlayout = 'files'\n",
);

#[test]
fn lowered_request_size_limit_is_detected_before_the_first_batch() {
    let (_server, fixture) = with_request_limit(200_000);
    let line = "a, b\n";
    fixture.commit(
        "first",
        &[
            KEEPING_MOUNT,
            ("app/a", &line.repeat(30_000)),
            ("app/z", &line.repeat(80_000)),
        ],
    );

    assert!(fixture.run("sync").expect(1).stderr.contains("TK1135"));
    assert!(!fixture.session().exists("/app"));
}

#[test]
fn deployed_commits_stay_readable_without_the_raised_jute_maxbuffer() {
    let (_server, fixture) = with_request_limit(4_000_000);
    let model = "a, b\n".repeat(300_000);
    let commit = |value| {
        fixture.commit(
            value,
            &[
                KEEPING_MOUNT,
                ("app/model", &model),
                ("app/mode", "git"),
                ("app/value", value),
            ],
        )
    };
    fixture.configure("limits.jute_maxbuffer = 4000000");
    for value in ["first", "second"] {
        commit(value);
        fixture.run("sync").expect(0);
    }
    fixture.session().set("/app/mode", b"hotfix");

    fixture.configure("");
    for command in [
        "diff",
        "history show 2",
        "blame /app/value",
        "rollback 1",
        "unpin",
    ] {
        fixture.run(command).expect(0);
    }
    assert_eq!(fixture.session().text("/app/value"), "first");
    assert_eq!(fixture.session().text("/app/mode"), "hotfix");

    // A new commit is still subject to this machine's limit.
    commit("third");
    assert!(fixture.run("sync").stderr.contains("jute_maxbuffer"));
}

/// Unknown paths also cost a stat each, but the number of stats depends on the round-trip time.
#[test]
fn a_sync_does_not_list_the_directories_of_a_known_configset() {
    let fixture = Fixture::builder().proxy().build();
    let names: Vec<String> = (0..200)
        .map(|number| format!("configs/shop/{number}/words.txt"))
        .collect();
    let sync = |text| {
        let mut files = vec![
            (
                "treekeeper.toml",
                "[[mount]]\nat = '/configs'\nfrom = 'configs'\nlayout = 'files'\n",
            ),
            ("configs/shop/solrconfig.xml", "<config/>"),
            ("configs/shop/synonyms.txt", text),
        ];
        files.extend(names.iter().map(|name| (name.as_str(), "word")));
        fixture.commit(text, &files);
        fixture.run("sync").expect(0);
    };
    sync("first");
    let before = fixture.proxy().frames(GET_CHILDREN);

    sync("second");
    let listings = fixture.proxy().frames(GET_CHILDREN) - before;
    assert!(listings < names.len(), "{listings} listings");
}
