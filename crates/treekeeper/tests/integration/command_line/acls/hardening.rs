//! `acl harden`: a hardened cluster works for its syncers, agents and readers, and for nobody else.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait as until;
use treekeeper_zookeeper::{Acl, CreateMode, Error, ErrorCode, Permissions};

use crate::command_line::serving::serve_proxied::{ask, sign_in};
use crate::support::commands::machine::configured;
use crate::support::commands::machine::{DEPLOY, LIMITED};
use crate::support::fixture::{Fixture, digest};
use crate::support::foreground::Foreground;
use crate::support::other_client::{OtherClient, wait, with_digest};
use crate::support::treekeeper::Treekeeper;

const OWN: [&str; 5] = [
    "/treekeeper",
    "/hosts",
    "/ZktoolsLocks",
    "/agent-locks",
    "/role-locks",
];
/// Configures the syncer with these agents; `more` has further sections.
pub fn configure(fixture: &Fixture, agents: &[&str], more: &str) {
    let agents: Vec<_> = agents.iter().map(|it| format!("digest:{}", digest(it))).collect();
    let reader = digest("reader");
    fixture.configure_login(
        "keeper",
        &format!(
            "principals.hosts = {agents:?}\nprincipals.monitor = 'digest:{reader}'\n\
             [acl.hardening]\nagents = ['hosts']\nreaders = ['monitor']\n{more}"
        ),
    );
}

/// Returns the report of `doctor`, in which only the version of the server may fail.
fn doctor(fixture: &Fixture) -> String {
    let report = fixture.treekeeper.run(&["doctor"]).stdout;
    let failures = report.lines().filter(|line| line.starts_with("fail"));
    let others: Vec<_> = failures.filter(|line| !line.contains("ZOOKEEPER-4925")).collect();
    assert_eq!(others, [""; 0], "{report}");
    report
}

/// Returns a machine that knows only its own password.
fn machine(fixture: &Fixture, name: &str) -> Treekeeper {
    let auth = "[auth]\ndigest = { env = 'DIGEST' }";
    configured(fixture, name, &format!("{DEPLOY}{LIMITED}{auth}"))
        .with_environment("DIGEST", &format!("{name}:secret"))
}

pub fn agent(fixture: &Fixture, name: &str) -> (Treekeeper, Foreground) {
    let machine = machine(fixture, name);
    let agent = Foreground::start_with_messages(&machine, &["agent"]);
    (machine, agent)
}

pub fn commit_numbered(fixture: &Fixture, number: u32) -> String {
    let tree = format!("/a\n  n = {number}\n/role-locks\n  /web\n");
    fixture.commit(&format!("c{number}"), &[("a.zk", &tree)])
}

pub fn converge(fixture: &Fixture, commit: &str, hosts: &[&str]) {
    for host in hosts {
        until(host, || {
            let node = fixture.keeper().try_get(&format!("/hosts/{host}"));
            node.is_some_and(|(data, _)| {
                serde_json::from_slice::<serde_json::Value>(&data).unwrap()["version"] == commit
            })
        });
    }
}

fn own_znodes(client: &OtherClient) -> Vec<String> {
    let mut paths: Vec<String> = OWN
        .iter()
        .filter(|it| client.exists(it))
        .map(|it| (*it).to_owned())
        .collect();
    for place in 0.. {
        let Some(path) = paths.get(place).cloned() else {
            break;
        };
        let children = wait(client.client().get_children(&path)).unwrap_or_default();
        paths.extend(children.iter().map(|name| format!("{path}/{name}")));
    }
    paths
}

/// Tries everything on each of treekeeper's znodes as this client, and returns what succeeded, and the znodes.
fn attack(fixture: &Fixture, client: &OtherClient) -> (Vec<String>, Vec<String>) {
    let (paths, client, mut done) = (own_znodes(fixture.keeper()), client.client(), Vec::new());
    for path in &paths {
        let child = format!("{path}/intruder");
        // The wrong versions keep an allowed request from changing anything: the server checks the ACL first.
        let tries = [
            ("read", wait(client.get_data(path)).map(drop)),
            ("list", wait(client.get_children(path)).map(drop)),
            ("write", wait(client.set_data(path, b"", i32::MAX)).map(drop)),
            ("delete", wait(client.delete(path, i32::MAX))),
            (
                "set-acl",
                wait(client.set_acl(path, &Acl::open(), i32::MAX)).map(drop),
            ),
            (
                "create",
                wait(client.create(&child, b"", &Acl::open(), CreateMode::Ephemeral))
                    .and_then(|_| wait(fixture.keeper().client().delete(&child, -1))),
            ),
        ];
        let is_stopped = |result: &Result<(), Error>| {
            matches!(result, Err(Error::Server(ErrorCode::NoAuth | ErrorCode::NoNode)))
        };
        done.extend(
            tries
                .iter()
                .filter(|(_, it)| !is_stopped(it))
                .map(|(what, _)| format!("{what} {path}")),
        );
    }
    (done, paths)
}

fn set_acl(fixture: &Fixture, path: &str, agents: Permissions, anyone: Option<Permissions>) {
    let mut acl = vec![Acl::new(Permissions::ALL, "digest", &digest("keeper"))];
    acl.extend(["web-1", "web-2"].map(|host| Acl::new(agents, "digest", &digest(host))));
    acl.extend(anyone.map(|it| Acl::new(it, "world", "anyone")));
    wait(fixture.keeper().client().set_acl(path, &acl, -1)).unwrap();
}

fn close_root(fixture: &Fixture) {
    set_acl(fixture, "/", Permissions::READ, Some(Permissions::READ));
}

#[test]
fn hardening_denies_anonymous_clients_access_to_every_internal_znode() {
    let fixture = Fixture::builder().logins("").build();
    let hook = fixture.repository.place("hook");
    let features = format!(
        "[hosts]\ncanary = ['web-1']\n[health]\nrun = ['true']\nperiod = '0s'\n[[notify]]\ncommand = ['false']\n\
         [[after_sync]]\npaths = ['/a']\nrequired = true\nrun = ['sh', '-c', 'while [ -e {0} ]; do sleep 0.05; done']\n\
         [[after_sync]]\npaths = ['/a']\nrun = ['false']\n",
        hook.display()
    );
    let made = fixture
        .treekeeper
        .run(&["token", "new", "ada", "--role", "admin"])
        .expect(0);
    let token = made.stderr.trim_end().rsplit(' ').next().unwrap();
    fixture.treekeeper.file("token", token);
    let features = format!(
        "{features}[serve]\ntokens = {:?}\n",
        fixture.treekeeper.file("tokens", &made.stdout)
    );
    configure(&fixture, &["web-1", "web-2"], &features);
    fixture.transcript("acl harden --apply", 0);
    close_root(&fixture);
    let mut seen = BTreeSet::new();
    let mut check = || {
        let (done, paths) = attack(&fixture, fixture.session());
        assert_eq!(done, [""; 0]);
        seen.extend(paths);
    };

    let first = commit_numbered(&fixture, 1);
    fixture.transcript("sync", 0);
    let ((web_1, _first), (web_2, _second)) = (agent(&fixture, "web-1"), agent(&fixture, "web-2"));
    converge(&fixture, &first, &["web-1", "web-2"]);
    let (mut daemon, address) = fixture.serve(&["--drift", "heal", "--poll", "400ms"]);
    fixture.keeper().set("/a", b"by hand");
    daemon.line_with("Healed");
    fixture.transcript(&format!("sync --server http://{address} --token-file token"), 0);
    let cookie = format!(
        "Cookie: {}\r\nOrigin: http://localhost",
        sign_in(&address, "/login", token)
    );
    assert_eq!(ask(&address, "POST /logout", &cookie).0, 303);
    until("the logout", || fixture.keeper().exists("/treekeeper/logouts"));

    // The locks, the slots and the owed command exist only while a deploy lasts.
    let hold = web_1.file("hold", "");
    std::fs::write(&hook, "").unwrap();
    let second = commit_numbered(&fixture, 2);
    until("the deploy and the command", || {
        let is_deploying = fixture.keeper().json("/hosts/web-1")["state"] == "deploying";
        is_deploying && fixture.keeper().exists("/treekeeper/follow-up-claim")
    });
    check();
    [hold, hook]
        .iter()
        .for_each(|file| std::fs::remove_file(file).unwrap());
    converge(&fixture, &second, &["web-1", "web-2"]);

    fixture.transcript("pause --heal /a --until 1h", 0);
    fixture.transcript("set /a n=7", 0);
    web_2.file("fail", "");
    commit_numbered(&fixture, 3);
    until("the stop by the agent", || {
        fixture.transcript("audit", 0).contains("web-2")
    });
    assert!(fixture.transcript("status", 0).contains("ALL STOP"));
    check();
    daemon.messages_until_ended("-TERM");
    fixture.transcript("acl harden", 0);

    let kinds: BTreeSet<String> = seen
        .iter()
        .map(|path| {
            let names = path.split('/').map(|name| {
                if name.contains(|it: char| it.is_ascii_digit()) {
                    "*"
                } else {
                    name
                }
            });
            names.collect::<Vec<_>>().join("/")
        })
        .collect();
    assert_snapshot!(Vec::from_iter(kinds).join("\n"), @"
    /ZktoolsLocks
    /ZktoolsLocks/,hosts
    /agent-locks
    /agent-locks/,shop
    /agent-locks/,shop/*
    /agent-locks/held,shop
    /agent-locks/held,shop/*
    /hosts
    /hosts/*
    /role-locks
    /role-locks/web
    /role-locks/web/*
    /treekeeper
    /treekeeper/*
    /treekeeper/audit
    /treekeeper/audit/*
    /treekeeper/backups
    /treekeeper/backups/*
    /treekeeper/edits
    /treekeeper/edits/*
    /treekeeper/follow-up-claim
    /treekeeper/follow-up-failures
    /treekeeper/heals
    /treekeeper/history
    /treekeeper/history/*
    /treekeeper/leader
    /treekeeper/leader/*
    /treekeeper/logouts
    /treekeeper/logouts/*
    /treekeeper/outbox
    /treekeeper/pauses
    /treekeeper/principals
    /treekeeper/promotion
    /treekeeper/requests
    /treekeeper/rollout
    /treekeeper/roots
    /treekeeper/roster
    /treekeeper/roster/*
    /treekeeper/safeguards
    /treekeeper/slots
    /treekeeper/slots/*
    /treekeeper/state
    ");
}

#[test]
fn acl_harden_previews_applies_and_admits_a_new_host() {
    let fixture = Fixture::builder().logins("").build();
    let first = commit_numbered(&fixture, 1);
    fixture.transcript("sync", 0);
    assert_snapshot!(fixture.refused("acl harden", 1), @"error[TK1110]: the machine configuration has no [acl.hardening]");
    let (_web_1, _first) = agent(&fixture, "web-1");
    converge(&fixture, &first, &["web-1"]);
    until("the release of the locks", || {
        let is_held = |path: &String| {
            path.matches('/').count() == 3 && !path.contains("history") && !path.contains("roster")
        };
        !own_znodes(fixture.keeper()).iter().any(is_held)
    });
    configure(&fixture, &["web-1"], "");
    assert_snapshot!(fixture.transcript("acl harden", 2), @"
    Syncers: digest:keeper
    Agents:  digest:web-1
    Readers: digest:reader

    ZNODES                            SYNCERS  AGENTS  READERS  DIFFERING
    /hosts                            cdrwa    cdrw    r        2 of 2
    /agent-locks, /role-locks         cdrwa    cdrw    r        5 of 5
    the cluster lock                  cdrwa    r       r        2 of 2
    /treekeeper                       cdrwa    r       r        5 of 5
    /treekeeper/{state,roster,slots}  cdrwa    cdrw    r        4 of 4
    /treekeeper/audit                 cdrwa    cr      r        1 of 1
    /treekeeper/backups               cdrwa    -       r        0 of 0
    the copies in backups             cdrwa    -       -        0 of 0
    /treekeeper/principals            cdrwa    ra      r        0 of 0

    - world:anyone:cdrwa on /treekeeper and 18 more
    + /treekeeper/principals
    + /treekeeper/backups

    Not hardened: 2 znodes to create, 19 ACLs to change.
    warning: each host that is online (web-1) loses access unless its identity is among the agents; a host without access counts as missing and cannot report a failed deploy
    warning: the ACL of / lets anyone delete a childless top-level znode, such as a lock or /hosts, and recreate it with another ACL; grant `d` and `a` on / only to the syncers and to applications that need these permissions
    hint: `treekeeper acl harden --apply` sets these ACLs
    ");
    assert!(
        fixture
            .transcript("doctor", 1)
            .contains("not match [acl.hardening]")
    );
    assert!(fixture.transcript("acl harden --apply", 0).contains("Hardened: "));
    close_root(&fixture);
    assert!(doctor(&fixture).contains("znodes have the expected ACLs"));
    assert!(fixture.transcript("audit", 0).contains("acl harden"));

    // The first agent keeps running, and does not know of the second.
    configure(&fixture, &["web-1", "web-2"], "");
    fixture.transcript("acl harden --apply", 0);
    let (_web_2, _second) = agent(&fixture, "web-2");
    converge(&fixture, &first, &["web-2"]);
    let second = commit_numbered(&fixture, 2);
    fixture.transcript("sync", 0);
    converge(&fixture, &second, &["web-1", "web-2"]);
    assert_eq!(
        fixture.acl("/hosts/web-2"),
        "keeper:cdrwa reader:r web-1:cdrw web-2:cdrw v0"
    );
    fixture.transcript("hosts drain web-2", 0);
    fixture.transcript("acl harden", 0);

    let reader = machine(&fixture, "reader");
    for command in ["status", "hosts", "history", "audit"] {
        reader.run(&[command]).expect(0);
    }
    reader.run(&["stop"]).expect(1);
    assert!(
        reader
            .run(&["doctor"])
            .stdout
            .contains("not a syncer of this hardened cluster")
    );
    let by = |user: &str| {
        attack(
            &fixture,
            &OtherClient::with(with_digest(fixture.connect(), &format!("{user}:secret"))),
        )
        .0
    };
    assert!(
        by("reader")
            .iter()
            .all(|it| it.starts_with("read") || it.starts_with("list"))
    );
    let of_agent = by("web-1");
    for denied in [
        "create /treekeeper",
        "delete /treekeeper/state",
        "set-acl /hosts",
        "create /ZktoolsLocks/,hosts",
        "list /treekeeper/backups",
    ] {
        assert!(!of_agent.contains(&denied.to_owned()), "{denied}");
    }
}

#[test]
fn invalid_principals_fail_hardening_without_changing_acls() {
    let fixture = Fixture::builder().logins("").build();
    commit_numbered(&fixture, 1);
    fixture.transcript("sync", 0);
    let refusal = |keys: &str, status| {
        fixture.configure_login(
            "keeper",
            &format!("principals.odd = 'nonsense:x'\n[acl.hardening]\n{keys}"),
        );
        let said = fixture.refused("acl harden --apply", status);
        assert_eq!(fixture.acl("/treekeeper"), "anyone:cdrwa v0");
        assert!(!fixture.keeper().exists("/treekeeper/principals"));
        said
    };
    assert_snapshot!(refusal("syncers = ['solr']", 3), @"refused[TK1023]: hardening would lock this client out: its identity (digest:keeper, ip:127.0.0.1) is not among the syncers");
    assert_snapshot!(refusal("agents = ['hots']", 1), @r#"error[TK1110]: agents in [acl.hardening] lists "hots", which is not defined in [acl.principals]"#);
    assert_snapshot!(refusal("agents = ['anyone']", 1), @"error[TK1110]: agents in [acl.hardening] would grant access to every client");
    assert_snapshot!(refusal("agents = ['digest:web:password']", 1), @"error[TK1110]: agents in [acl.hardening] lists an identity; define a principal for it in [acl.principals], and list the principal's name");
    assert!(refusal("agents = ['odd']", 1).contains("ACL"));
}

#[test]
fn manually_hardened_cluster_stays_restricted_and_functional() {
    let fixture = Fixture::builder().logins("").build();
    commit_numbered(&fixture, 1);
    fixture.transcript("sync", 0);
    fixture.keeper().create("/agent-locks", b"");
    let change = Permissions::CREATE | Permissions::DELETE | Permissions::READ | Permissions::WRITE;
    for path in own_znodes(fixture.keeper()) {
        let agents = if path.starts_with("/Zk") {
            Permissions::READ
        } else {
            change
        };
        set_acl(
            &fixture,
            &path,
            agents,
            (path == "/hosts").then_some(Permissions::READ),
        );
    }
    close_root(&fixture);
    fixture.keeper().set("/a", b"by hand");
    let second = commit_numbered(&fixture, 2);
    fixture.transcript("sync", 0);
    let ((_web_1, first_agent), (_web_2, second_agent)) =
        (agent(&fixture, "web-1"), agent(&fixture, "web-2"));
    converge(&fixture, &second, &["web-1", "web-2"]);
    fixture.transcript("hosts drain web-2", 0);
    // Agents cannot see the digests, so their entries are readable, and the directories of their locks are open.
    let (mut done, _) = attack(&fixture, fixture.session());
    done.retain(|it| {
        !it.contains("/agent-locks/")
            && !it.starts_with("list")
            && !it.contains("/slots/")
            && !it.contains("/lr-")
    });
    done.sort();
    assert_snapshot!(done.join("\n"), @"
    read /hosts
    read /hosts/web-1
    read /hosts/web-2
    read /treekeeper/roster/web-1
    ");
    assert!(doctor(&fixture).contains("/treekeeper is protected, but anyone can read or change"));

    configure(&fixture, &["web-1", "web-2"], "");
    for agent in [first_agent, second_agent] {
        agent.signal("-TERM");
        agent.finish();
    }
    until("the hosts to leave", || {
        fixture.keeper().children("/hosts").is_empty()
    });
    fixture.transcript("acl harden --apply", 0);
    assert_eq!(attack(&fixture, fixture.session()).0, [""; 0]);
}
