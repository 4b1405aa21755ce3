//! Programs that saw decrypted data: their output reaches no message and no znode.
#![allow(clippy::unwrap_used)]

use insta::assert_snapshot;
use treekeeper_testkit::proxy::Proxy;
use treekeeper_zookeeper::{Acl, Permissions};

use super::encrypted::{PLANTED, ZNODES, commit_encrypted, configure_age, synced_with_key, with_key};
use crate::support::commands::machine::{configured, text, words};
use crate::support::fixture::{Fixture, digest, rule};
use crate::support::other_client::wait;

/// Fails, and quotes the marker.
fn failing() -> String {
    format!(
        "run = ['sh', '-c', 'echo rejected {} >&2; exit 3']\n",
        PLANTED.replacen('4', "\"4\"", 1)
    )
}

/// Checks the reports and treekeeper's znodes.
fn assert_marker_is_nowhere(fixture: &Fixture) {
    for command in [
        "status",
        "status --json",
        "history --json",
        "audit --json",
        "hosts --json",
    ] {
        let output = fixture.treekeeper.run(&command.split(' ').collect::<Vec<_>>());
        assert!(!(output.stdout + &output.stderr).contains(PLANTED), "{command}");
    }
    for node in ["/treekeeper", "/hosts"]
        .iter()
        .flat_map(|top| fixture.keeper().dump(top))
    {
        assert!(
            !String::from_utf8_lossy(&node.data).contains(PLANTED),
            "{}",
            node.path
        );
    }
}

#[test]
fn output_of_hooks_triggered_by_decrypted_data_is_withheld() {
    for (section, status) in [
        ("[[before_sync]]\npaths = ['/spring/**']\n", 3),
        ("[[after_sync]]\npaths = ['/spring/**']\n", 0),
        ("[[after_sync]]\npaths = ['/spring/**']\nrequired = true\n", 9),
        ("[health]\nevery = '100ms'\nfailures = 1\n", 9),
    ] {
        let fixture = synced_with_key();
        configure_age(&fixture, "", &format!("{section}{}", failing()));
        commit_encrypted(&fixture, "two", &[]);
        let said = fixture.transcript("sync --wait -v", status);
        assert!(
            said.contains("only with --show-secrets") && !said.contains(PLANTED),
            "{said}"
        );
        assert_marker_is_nowhere(&fixture);

        commit_encrypted(&fixture, "three", &[]);
        let (_, screen) = fixture
            .treekeeper
            .run_on_terminal("sync --force --wait --show-secrets", "");
        assert!(screen.contains(PLANTED), "{section}{screen}");
        assert_marker_is_nowhere(&fixture);
    }
}

#[test]
fn output_of_hooks_on_unencrypted_znodes_is_reported() {
    let fixture = synced_with_key();
    configure_age(
        &fixture,
        "",
        &format!("[[after_sync]]\npaths = ['/solr/plain.txt']\n{}", failing()),
    );
    commit_encrypted(&fixture, "two", &[]);
    assert!(
        fixture
            .transcript("sync", 0)
            .contains(&format!("rejected {PLANTED}"))
    );
}

#[test]
fn agent_writes_check_output_for_decrypted_data_only_to_its_local_log() {
    let deploy = |from: &str, others: &[(&str, &str)]| {
        let fixture = with_key();
        commit_encrypted(&fixture, "one", others);
        fixture.transcript("sync", 0);
        let keys = format!(
            "[[agent.file]]\npath = 'HOME/file'\nfrom = '{from}'\ncheck = ['sh', '-c', 'cat $0; exit 2', '{{path}}']\n\
             [auth]\ndigest = {{ env = 'DIGEST' }}"
        );
        let web = configured(&fixture, "web", &keys).with_environment("DIGEST", "keeper:secret");
        let said = web.run(&["agent", "--once"]).expect(1).stderr;
        assert_marker_is_nowhere(&fixture);
        let line = said
            .lines()
            .find(|line| line.contains("could not be deployed:"))
            .unwrap();
        (words(&fixture, &web, line), text(&web, "run/output.log"))
    };
    let (said, log) = deploy("/spring", &[]);
    assert_snapshot!(said, @"warning: <one short> could not be deployed: HOME/file failed its check: sh exited with code 2; the output may contain decrypted data, so it is stored only in HOME/run/output.log on the host");
    assert!(log.contains(PLANTED));
    let linked = [("b.zk", "/linked\n  motto => /app motto\n")];
    assert_eq!(deploy("/linked", &linked).0, said);
    assert_snapshot!(deploy("/solr/plain.txt", &[]).0, @"warning: <one short> could not be deployed: HOME/file failed its check: sh exited with code 2: visible-one");
}

#[test]
fn decrypted_data_is_not_leaked_to_a_client_that_recreates_the_znode() {
    // The second ACL hides behind our user name, since ZooKeeper masks the hashes for a client without ADMIN.
    let others = Acl::new(Permissions::ALL, "digest", "keeper:AAAAAAAAAAAAAAAAAAAAAAAAAAA=");
    let ours = Acl::new(
        Permissions::READ | Permissions::WRITE,
        "digest",
        &digest("keeper"),
    );
    for (acl, is_closed) in [
        (vec![Acl::new(Permissions::ALL, "ip", "127.0.0.1")], true),
        (vec![others, ours], false),
    ] {
        let fixture = synced_with_key();
        let stranger = fixture.session();
        stranger.delete("/app");
        stranger.create("/app", b"{}");
        wait(stranger.client().set_acl("/app", &acl, -1)).unwrap();
        commit_encrypted(&fixture, "two", &[]);
        let said = fixture.refused("sync", 3);
        assert!(
            said.contains("TK1024") && said.contains("grants more than its [[acl.rule]]"),
            "{said}"
        );
        assert_eq!(fixture.keeper().text("/app"), "{}");

        configure_age(&fixture, "mode = 'enforce'\n", "");
        fixture.transcript("sync", if is_closed { 0 } else { 3 });
        assert_eq!(fixture.keeper().text("/app").contains(PLANTED), is_closed);
        assert!(!is_closed || wait(stranger.client().get_data("/app")).is_err());
    }
}

#[test]
fn decrypted_data_is_not_leaked_if_the_znode_is_replaced_after_the_acl_check() {
    let (mut replaced, mut prevented) = (0, 0);
    // The first transaction places a guard, and the second is the sync's own.
    for moment in 0..2 {
        let fixture = synced_with_key();
        let proxy = Proxy::start(fixture.connect());
        commit_encrypted(&fixture, "two", &[]);
        proxy.hold(moment);
        let (treekeeper, through) = (&fixture.treekeeper, proxy.connect(fixture.connect()));
        let output = std::thread::scope(|scope| {
            let sync = scope.spawn(|| treekeeper.run(&["sync", "--zookeeper", &through]));
            proxy.at(moment, || {
                match wait(fixture.session().client().delete("/app", -1)) {
                    Ok(()) => {
                        fixture.session().create("/app", b"{}");
                        replaced += 1;
                    }
                    Err(_) => prevented += 1,
                }
            });
            sync.join().unwrap()
        });
        if let Ok((data, _)) = wait(fixture.session().client().get_data("/app")) {
            assert_eq!(&data[..], b"{}");
            assert!(output.expect(3).stderr.contains("TK1024"));
        } else {
            output.expect(0);
            assert!(fixture.keeper().text("/app").contains(&format!("{PLANTED}-two")));
        }
        for path in ZNODES {
            assert_eq!(fixture.keeper().children(path), [""; 0], "the guard is removed");
        }
    }
    assert!(replaced > 0 && prevented > 0, "{replaced} {prevented}");
}

#[test]
fn decrypted_data_is_not_written_to_a_znode_that_cannot_be_guarded() {
    let fixture = synced_with_key();
    let client = fixture.keeper().client();
    let narrow = Permissions::READ | Permissions::WRITE | Permissions::ADMIN;
    wait(client.set_acl("/app", &[Acl::new(narrow, "auth", "")], -1)).unwrap();
    commit_encrypted(&fixture, "two", &[]);
    assert_snapshot!(fixture.refused("sync", 3), @"refused[TK1024]: decrypted data is not written to /app, because another client could replace that znode during the write");
    assert!(fixture.keeper().text("/app").contains(&format!("{PLANTED}-one")));
    assert_eq!(fixture.refused("sync --dry-run", 3), fixture.refused("sync", 3));
    let plan = || fixture.treekeeper.stdout(&["plan", "--json"]);
    assert!(plan().contains("TK1024"), "{}", plan());

    fixture.open("/", Permissions::READ);
    assert!(!plan().contains("TK1024"));
    fixture.transcript("sync", 0);
}

#[test]
fn backup_and_restore_do_not_expose_decrypted_data_to_an_ip_acl() {
    let fixture = synced_with_key();
    let stranger = fixture.session().client();
    let open = [Acl::new(Permissions::ALL, "ip", "127.0.0.1")];
    fixture
        .keeper()
        .set("/spring/greeting", format!("{PLANTED} by hand").as_bytes());
    wait(fixture.keeper().client().set_acl("/spring/greeting", &open, -1)).unwrap();
    wait(fixture.keeper().client().set_acl("/app", &open, -1)).unwrap();
    configure_age(&fixture, "mode = 'enforce'\n", "");
    fixture.transcript("sync --repair", 0);
    assert!(
        fixture
            .transcript("restore 2", 0)
            .contains("the ACL of /app is not restored")
    );
    let parts = fixture.keeper().children("/treekeeper/backups").into_iter();
    for path in parts
        .map(|name| format!("/treekeeper/backups/{name}"))
        .chain(["/app".to_owned(), "/spring/greeting".to_owned()])
    {
        let data = wait(stranger.get_data(&path))
            .map(|(data, _)| data)
            .unwrap_or_default();
        assert!(!String::from_utf8_lossy(&data).contains(PLANTED), "{path}");
    }
}

#[test]
fn a_decrypter_may_contact_only_the_configured_vault() {
    let fixture = with_key();
    commit_encrypted(&fixture, "one", &[]);
    let allowed = |variables: &[(&str, &str)]| {
        let mut machine =
            crate::support::treekeeper::Treekeeper::new(fixture.connect(), fixture.repository.path());
        machine.configure("[decrypt.age]\nrun = ['sh', '-c', 'printf %s $SOPS_HC_VAULT_ALLOWLIST > $HOME/list']\npaths = ['/**']");
        for (name, value) in variables {
            machine = machine.with_environment(name, value);
        }
        machine.run(&["plan"]);
        text(&machine, "list")
    };
    assert_eq!(allowed(&[]), "none");
    assert_eq!(
        allowed(&[("VAULT_ADDR", "https://a"), ("SOPS_HC_VAULT_ALLOWLIST", "")]),
        "https://a"
    );
    assert_eq!(
        allowed(&[
            ("VAULT_ADDR", "https://a"),
            ("SOPS_HC_VAULT_ALLOWLIST", "https://b")
        ]),
        "https://b"
    );
}

#[test]
fn anonymous_syncer_restricts_secret_backups_to_its_ip_address() {
    let fixture = Fixture::new();
    fixture
        .configure("[acl.principals]\nops = 'ip:127.0.0.1'\n[decrypt.age]\nrun = ['cat']\npaths = ['/app']");
    let settings =
        "[[encrypted]]\nfiles = ['*.age']\nwith = 'age'\n".to_owned() + &rule("/app", "ops = 'cdrwa'");
    fixture.commit(
        "first",
        &[
            ("a.zk", "/app\n  motto = @'m.age'\n"),
            ("m.age", PLANTED),
            ("treekeeper.toml", &settings),
        ],
    );
    fixture.said(&["sync"]);
    fixture.session().set("/app", PLANTED.as_bytes());
    fixture.said(&["sync", "--repair"]);
    let names = fixture.session().children("/treekeeper/backups");
    let copy = names.iter().find(|name| !name.ends_with("index")).unwrap();
    let (acl, _) = wait(
        fixture
            .session()
            .client()
            .get_acl(&format!("/treekeeper/backups/{copy}")),
    )
    .unwrap();
    assert_eq!(acl, [Acl::new(Permissions::ALL, "ip", "127.0.0.1")]);
}
