//! `doctor`: each line, healthy and failing, and that it changes no znode and never hangs.

use std::net::TcpListener;
use std::time::Duration;

use insta::assert_snapshot;
use serde_json::Value;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::command_line::serving::receiver::{Receiver, Reply};
use crate::support::fixture::Fixture;
use crate::support::locks::{OtherClientLock, Style};
use crate::support::other_client::{OtherClient, wait};
use crate::support::treekeeper::Treekeeper;

const GOOD: &str = "/a\n  n = 1\n";

/// Lines whose text differs between servers and machines.
const ELSEWHERE: [&str; 3] = ["git", "server", "session"];

/// Runs it, and returns the findings that are the same everywhere, without times.
fn reported(fixture: &Fixture, arguments: &[&str], status: i32) -> String {
    let before = fixture.freeze();
    let output = fixture
        .treekeeper
        .run(&[&["doctor", "--json"], arguments].concat())
        .expect(status);
    assert_eq!(fixture.freeze(), before, "it wrote");
    let json: Value = serde_json::from_str(&output.stdout).expect("JSON is printed");
    assert_eq!(
        (&json["schema"], &json["well"]),
        (&3.into(), &(status == 0).into())
    );
    let mut lines = String::new();
    for finding in json["findings"].as_array().expect("findings") {
        let text = |key: &str| finding[key].as_str().unwrap_or_default().to_owned();
        if !ELSEWHERE.contains(&text("subject").as_str()) {
            let fix = text("fix");
            let fix = if fix.is_empty() { fix } else { format!(" | {fix}") };
            lines.push_str(&format!(
                "{} {}: {}{fix}\n",
                text("level"),
                text("subject"),
                text("text")
            ));
        }
    }
    fixture.words(&without_times(&lines))
}

fn without_times(text: &str) -> String {
    let is_time = |word: &str| {
        let number = word.trim_end().trim_end_matches([';', ':']).strip_suffix('s');
        number.is_some_and(|number| number.trim_end_matches('m').parse::<u32>().is_ok())
    };
    let mut out = String::new();
    for word in text.split_inclusive([' ', '\n']) {
        if is_time(word) && (out.ends_with(" in ") || out.trim_end().ends_with("round trip:")) {
            out += "N ms";
            out += &word[word.find('s').unwrap() + 1..];
        } else {
            out += word;
        }
    }
    out
}

#[test]
fn doctor_passes_on_a_never_synced_cluster() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    assert_snapshot!(reported(&fixture, &[], 0), @"
    ok repository: fetched <first short> in N ms; the commit has 1 tree file
    ok round trip: N ms
    ok features: multi-reads, persistent watches
    ok cluster: never synced: the first sync creates the znodes it needs
    ok access: the ACLs allow full access to /, /hosts, /treekeeper and 1 top-level znode
    warning open ACLs: anyone can change / | if other clients are not trusted, give treekeeper credentials in [auth], then set ACLs
    ok new znodes: readable and writable by anyone
    ok quotas: none on managed top-level znodes
    ok lock style: zktools
    ok syncers: no other syncer found
    ok clock: no znode has a timestamp in the future
    ok request size: the server accepts 524288 bytes, the size of the largest transaction
    ");
}

#[test]
fn doctor_passes_on_a_synced_cluster() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    assert_snapshot!(reported(&fixture, &[], 0), @"
    ok repository: fetched <first short> in N ms; the commit has 1 tree file
    ok round trip: N ms
    ok features: multi-reads, persistent watches
    ok cluster: the state is readable and lists 1 top-level znode
    ok access: the ACLs allow full access to /, /hosts, /treekeeper and 1 top-level znode
    warning open ACLs: anyone can change /a, /, /hosts, /treekeeper, /treekeeper/state and 1 more | if other clients are not trusted, give treekeeper credentials in [auth], then set ACLs
    ok new znodes: readable and writable by anyone
    ok quotas: none on managed top-level znodes
    ok lock style: zktools, as in earlier syncs
    ok syncers: no other syncer found
    ok clock: no znode has a timestamp in the future
    ok request size: the server accepts 524288 bytes, the size of the largest transaction
    ");
    let text = fixture.treekeeper.run(&["doctor"]).expect(0).stdout;
    let server = match treekeeper_testkit::launcher::other_version().as_deref() {
        Some("3.8.6" | "3.9.6") => "ok       server ",
        _ => "warning  server ",
    };
    for start in ["ok       git ", server, "ok       request size  "] {
        assert!(
            text.lines().any(|line| line.starts_with(start)),
            "{start}\n{text}"
        );
    }
    assert!(text.contains(" runs 3."), "{text}");
    assert!(text.lines().last().unwrap().ends_with(" 0 failures."), "{text}");
}

#[test]
fn doctor_fails_on_conditions_that_block_a_sync() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let read_only = [Acl::anyone(Permissions::READ)];
    wait(fixture.session().client().set_acl("/a", &read_only, -1)).unwrap();
    fixture.session().create("/hosts-lock", b"");
    fixture
        .session()
        .create("/ZktoolsLocks/,hosts/by-hand--0000000000", b"");
    let lines = reported(&fixture, &["--lock", "kazoo"], 1);
    let ill: Vec<&str> = lines.lines().filter(|line| !line.starts_with("ok ")).collect();
    assert_snapshot!(ill.join("\n"), @r#"
    fail access: ACLs deny setting /a, creating in /a, deleting in /a | grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    warning open ACLs: anyone can change /, /hosts, /treekeeper, /treekeeper/state, /hosts-lock | if other clients are not trusted, give treekeeper credentials in [auth], then set ACLs
    fail lock style: earlier syncs used the zktools lock, but this configuration uses the kazoo lock | set `lock = "zktools"`, or switch with `treekeeper sync --adopt --lock kazoo` once no other syncer uses the old lock
    fail syncers: /ZktoolsLocks/,hosts/by-hand--0000000000 was created manually and never expires | `treekeeper lock show --lock kazoo` lists the entry; if it is no longer needed, remove it with `lock break`
    "#);
}

#[test]
fn doctor_reports_unreadable_znodes_unless_ignored() {
    let fixture = Fixture::synced(&[
        ("a.zk", "/a\n  /b\n"),
        ("treekeeper.toml", "ownership.ignore = ['/a/own']"),
    ]);
    fixture.session().create("/a/own", b"");
    for path in ["/a/b", "/a/own"] {
        wait(
            fixture
                .session()
                .client()
                .set_acl(path, &[Acl::anyone(Permissions::ADMIN)], -1),
        )
        .unwrap();
    }
    let report = fixture.run("doctor").stdout;
    assert!(report.contains("ACLs deny reading /a/b\n"), "{report}");
}

#[test]
fn doctor_warns_about_other_syncers() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let line = |lines: &str| {
        let found = lines.lines().find(|line| line.contains(" syncers: "));
        found.unwrap_or_default().to_owned()
    };
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    assert_snapshot!(line(&reported(&fixture, &[], 0)), @"warning syncers: another syncer is active: /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE | `treekeeper lock show` lists the syncers; the lock prevents concurrent syncs");
    lock.release();
    fixture.session().create("/hosts-lock", b"");
    assert_snapshot!(line(&reported(&fixture, &[], 0)), @r#"warning syncers: /hosts-lock exists: another syncer may be using the kazoo lock, which does not exclude a sync that holds the zktools lock | set `lock = "both"` until the other syncer is retired, then delete that syncer's lock znode"#);
}

#[test]
fn doctor_warns_about_quotas() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let (server, chroot) = fixture.connect().split_once('/').unwrap();
    let bare = OtherClient::connect(server);
    bare.create_if_absent("/zookeeper/quota", b"");
    for path in [
        format!("/zookeeper/quota/{chroot}"),
        format!("/zookeeper/quota/{chroot}/a"),
    ] {
        bare.create(&path, b"");
    }
    let base = format!("/zookeeper/quota/{chroot}/a");
    bare.create(
        &format!("{base}/zookeeper_limits"),
        b"count=1000,bytes=-1\x1b[31m",
    );
    bare.create(&format!("{base}/zookeeper_stats"), b"count=1,bytes=7");
    let lines = reported(&fixture, &[], 0);
    let line = lines.lines().find(|line| line.contains(" quotas: "));
    assert_snapshot!(line.unwrap_or_default(), @r"warning quotas: /a (limits count=1000,bytes=-1\u{1b}[31m; used count=1,bytes=7) | a sync that exceeds a hard limit is refused; check the quota with `zkCli.sh listquota PATH`");
}

#[test]
fn doctor_fails_when_transactions_exceed_the_server_request_limit() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.configure("[limits]\njute_maxbuffer = 3000000\n");
    let lines = reported(&fixture, &[], 1);
    let line = lines.lines().find(|line| line.contains(" request size: "));
    assert_snapshot!(line.unwrap_or_default(), @"fail request size: the server drops requests of 2998976 bytes, the size of the largest transaction | set `jute_maxbuffer` in [limits] to the servers' jute.maxbuffer, or raise jute.maxbuffer on every server");
}

#[test]
fn doctor_reports_an_unresponsive_server_without_hanging() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let treekeeper = Treekeeper::without_repository(&address);
    treekeeper.file("k.toml", "[limits]\nconnect_timeout = '1s'\n");
    let started = std::time::Instant::now();
    let output = treekeeper.run(&["doctor", "--config", "k.toml"]).expect(1);
    assert!(
        started.elapsed() < Duration::from_secs(60),
        "each question has a deadline"
    );
    let text = output.stdout.replace(&address, "SERVER");
    let lines: Vec<&str> = text
        .lines()
        .filter(|line| !line.starts_with("ok       git "))
        .collect();
    assert_snapshot!(lines.join("\n"), @"
    warning  repository  not configured: serve needs one, as do sync and plan outside a clone
             fix: pass --url GIT_URL, or set `url` in [git] of the machine configuration (~/.config/treekeeper/treekeeper.toml, or --config FILE); in a clone, `treekeeper plan --worktree --config k.toml` needs neither
    warning  server      SERVER accepts connections but does not respond
             fix: check the server's log, restart the server, or remove it from the connection string (--zookeeper)
    fail     session     cannot reach ZooKeeper at SERVER: no response within 1 s
             fix: check that a server is listening at the address in --zookeeper (or TREEKEEPER_ZOOKEEPER); if the server requires TLS, configure [auth.tls]
    1 ok, 2 warnings, 1 failure.
    ");
}

#[test]
fn doctor_reports_a_missing_git_executable() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let treekeeper =
        Treekeeper::without_repository(fixture.connect()).with_environment("PATH", "/nonexistent");
    let output = treekeeper.run(&["doctor"]).expect(1);
    let lines: Vec<&str> = output.stdout.lines().take(4).collect();
    assert_snapshot!(lines.join("\n"), @"
    fail     git           cannot find the git command
             fix: install git, or add its directory to PATH
    warning  repository    not configured: serve needs one, as do sync and plan outside a clone
             fix: pass --url GIT_URL, or set `url` in [git] of the machine configuration (~/.config/treekeeper/treekeeper.toml, or --config FILE); in a clone, `treekeeper plan --worktree` needs neither
    ");
}

#[test]
fn git_timeout_hint_appears_only_when_that_timeout_expired() {
    let mut fixture = Fixture::synced(&[("a.zk", "/app\n  size = 1\n")]);
    // A machine without a mirror has to fetch the deployed commit.
    fixture.treekeeper = Treekeeper::new(fixture.connect(), fixture.repository.path());
    let path = fixture
        .repository
        .path_with_git(r#"case " $* " in *" fetch "*) sleep 30;; esac"#);
    fixture.treekeeper = fixture.treekeeper.with_environment("PATH", &path);

    let doctor = fixture.treekeeper.run(&["doctor"]).expect(1).stdout;
    let blame = fixture
        .treekeeper
        .run(&["blame", "/app", "--branch", "main"])
        .expect(1)
        .stderr;
    assert!(blame.contains("`treekeeper plan --branch main`"), "{blame}");
    for said in [doctor, blame] {
        assert!(
            said.contains("limited to 10 seconds") && !said.contains("git_timeout"),
            "{said}"
        );
    }
    let status = fixture.treekeeper.run(&["status"]).expect(0).stdout;
    assert!(!status.contains("git fetch has been failing"), "{status}");

    fixture.configure("[limits]\ngit_timeout = '1s'\n");
    let said = fixture.treekeeper.run(&["doctor"]).expect(1).stdout;
    assert!(said.contains("raise git_timeout"), "{said}");
    let status = fixture.treekeeper.run(&["status"]).stdout;
    assert!(status.contains("git fetch has been failing"), "{status}");
}

#[test]
fn doctor_requests_the_health_url_once_and_runs_no_command() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", GOOD)]);
    for (status, level) in [(404, "warning"), (200, "ok")] {
        let application = Receiver::start(&[Reply::Status(status)]);
        fixture.configure(&format!("[health]\nurl = '{}/helth'\n", application.url));
        let findings = reported(&fixture, &[], 0);
        assert!(findings.contains(&format!("{level} health: ")), "{findings}");
        assert_eq!(application.received().len(), 1);
    }

    let trace = fixture.treekeeper.home().join("ran");
    fixture.configure(&format!("[health]\nrun = ['touch', '{}']\n", trace.display()));
    reported(&fixture, &[], 0);
    assert!(!trace.exists());
}
