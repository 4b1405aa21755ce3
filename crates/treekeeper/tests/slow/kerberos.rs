//! Kerberos: a real KDC, and a ZooKeeper that admits only its principals.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::process::Command;
use std::time::Duration;

use insta::assert_snapshot;
use tempfile::TempDir;
use treekeeper_testkit::launcher::{ZooKeeper, free_ports};
use treekeeper_testkit::repository::Repository;

use crate::parts::{Part, program, serve};
use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;

const PRINCIPAL: &str = "treekeeper/ops-1@LAB.TEST";

struct Realm {
    kdc: Option<Part>,
    port: u16,
    home: TempDir,
}

impl Realm {
    fn start(ticket_life: &str) -> Realm {
        let mut realm = Realm {
            kdc: None,
            port: free_ports(1)[0],
            home: TempDir::new().unwrap(),
        };
        let (home, port) = (realm.file(""), realm.port);
        // One file serves the clients and the KDC. Nothing in it leads to the DNS or to another realm.
        let text = format!(
            "[libdefaults]\ndefault_realm = LAB.TEST\ndefault_ccache_name = FILE:{home}cache\nclockskew = 3\n\
             dns_lookup_kdc = false\ndns_lookup_realm = false\ndns_uri_lookup = false\nrdns = false\n\
             dns_canonicalize_hostname = false\nqualify_shortname = \"\"\nudp_preference_limit = 1\n\
             [kdcdefaults]\nkdc_listen = 127.0.0.1:{port}\nkdc_tcp_listen = 127.0.0.1:{port}\n\
             [realms]\nLAB.TEST = {{\nkdc = 127.0.0.1:{port}\ndatabase_name = {home}principals\n\
             key_stash_file = {home}stash\nmax_life = {ticket_life}\n}}\n"
        );
        fs::write(realm.file("krb5.conf"), text).unwrap();
        realm.run("../sbin/kdb5_util", "create -s -P master");
        for (principal, keytab) in [
            ("zookeeper/localhost", "server"),
            (PRINCIPAL, "keytab"),
            ("other/localhost", "other"),
        ] {
            realm.run(
                "../sbin/kadmin.local",
                &format!("-p lab addprinc -randkey {principal}"),
            );
            realm.run(
                "../sbin/kadmin.local",
                &format!("-p lab ktadd -k {home}{keytab} {principal}"),
            );
        }
        realm.start_kdc();
        realm
    }

    fn file(&self, name: &str) -> String {
        format!("{}/{name}", self.home.path().display())
    }

    fn command(&self, name: &str, arguments: &str) -> Command {
        let mut command = Command::new(program(name));
        command
            .env_remove("KRB5CCNAME")
            .env("KRB5_CONFIG", self.file("krb5.conf"));
        command
            .env("KRB5_KDC_PROFILE", self.file("krb5.conf"))
            .args(arguments.split(' '));
        command
    }

    fn run(&self, name: &str, arguments: &str) {
        let output = self.command(name, arguments).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    fn start_kdc(&mut self) {
        let log = self.home.path().join("kdc.log");
        self.kdc = Some(Part::start(
            &mut self.command("../sbin/krb5kdc", "-n"),
            self.port,
            &log,
        ));
    }

    fn zookeeper(&self) -> ZooKeeper {
        let login = format!(
            "Server {{ com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true \
             isInitiator=false keyTab={:?} principal=\"zookeeper/localhost@LAB.TEST\"; }};",
            self.file("server")
        );
        fs::write(self.file("jaas.conf"), login).unwrap();
        ZooKeeper::start_with(
            &["authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider".to_owned()],
            &[
                format!("-Djava.security.auth.login.config={}", self.file("jaas.conf")),
                format!("-Djava.security.krb5.conf={}", self.file("krb5.conf")),
                "-Dzookeeper.sessionRequireClientSASLAuth=true".to_owned(),
            ],
        )
    }

    /// Returns a machine with these keys in `[auth.kerberos]`, where `REALM/` stands for the realm's directory.
    fn machine(&self, connect: &str, repository: &Repository, keys: &str) -> Treekeeper {
        let treekeeper = Treekeeper::new(connect, repository.path());
        treekeeper.configure(&format!(
            "[auth]\nacl = 'creator'\n[auth.kerberos]\n{}",
            keys.replace("REALM/", &self.file(""))
        ));
        treekeeper.with_environment("KRB5_CONFIG", &self.file("krb5.conf"))
    }
}

fn by_name(zookeeper: &ZooKeeper) -> String {
    zookeeper.address().replace("127.0.0.1", "localhost")
}

#[test]
fn commands_authenticate_with_a_keytab_or_ticket_and_explain_failures() {
    let (mut realm, repository) = (Realm::start("10h"), Repository::new());
    let zookeeper = realm.zookeeper();
    let (name, address) = (by_name(&zookeeper), zookeeper.address());
    repository.commit(&[("a.zk", "/a\n  n = 1\n")]);
    let keytab = "keytab = 'REALM/keytab'\n";
    let ours = realm.machine(&name, &repository, keytab);
    ours.run(&["sync"]).expect(0);
    let found = ours.run(&["doctor"]).stdout;
    assert!(found.contains(&format!("sasl:{PRINCIPAL}")), "{found}");
    let named = format!("{keytab}server_principal = 'zookeeper/localhost@LAB.TEST'");
    realm
        .machine(&address, &repository, &named)
        .run(&["get", "/a"])
        .expect(0);

    let refusal = |connect: &str, keys: &str| {
        let said = realm
            .machine(connect, &repository, keys)
            .run(&["get", "/a"])
            .expect(1)
            .stderr;
        let error = said.lines().find(|line| line.starts_with("error")).unwrap();
        error.replace(&realm.file(""), "REALM/")
    };
    assert_snapshot!(refusal(&name, "keytab = 'REALM/other'"), @"error[TK1104]: ZooKeeper denies reading /a");
    assert_snapshot!(refusal(&address, keytab), @"error[TK1105]: the SASL login failed: Kerberos, as treekeeper/ops-1@LAB.TEST: Server zookeeper/127.0.0.1@LAB.TEST not found in Kerberos database; use the servers' host names in the connection string, or set `service` or `server_principal`");
    assert_snapshot!(refusal(&name, &format!("{keytab}service = 'other'")), @"error[TK1105]: the SASL login failed: Kerberos, as treekeeper/ops-1@LAB.TEST: ZooKeeper rejected the ticket; check that the server uses Kerberos and that its keytab contains the current key for the server principal");
    assert_snapshot!(refusal(&name, &format!("{keytab}principal = 'other/localhost'")), @"error[TK1105]: the SASL login failed: Kerberos, as other/localhost: the keytab has no valid key for this principal; `klist -k REALM/keytab` lists the keys");
    assert_snapshot!(refusal(&name, "keytab = 'REALM/absent'"), @"error[TK1110]: cannot read REALM/absent: No such file or directory (os error 2)");
    assert_snapshot!(refusal(&name, "keytab = 'REALM/krb5.conf'"), @"error[TK1110]: REALM/krb5.conf is not a keytab");
    assert_snapshot!(refusal(&name, ""), @"error[TK1105]: the SASL login failed: Kerberos, as the user of the ticket cache: No Kerberos credentials available (default cache: FILE:REALM/cache); run `kinit`, or set `keytab`");
    realm.run("kinit", &format!("-k -t {} {PRINCIPAL}", realm.file("keytab")));
    realm
        .machine(&name, &repository, "")
        .run(&["get", "/a"])
        .expect(0);
    realm.run(
        "../sbin/kadmin.local",
        &format!("-p lab cpw -randkey {PRINCIPAL}"),
    );
    realm.run(
        "../sbin/kadmin.local",
        &format!("-p lab modprinc +requires_preauth {PRINCIPAL}"),
    );
    assert_snapshot!(refusal(&name, keytab), @"error[TK1105]: the SASL login failed: Kerberos, as the first principal in REALM/keytab: Preauthentication failed (with the keytab REALM/keytab)");

    realm.kdc = None;
    let said = ours
        .run(&["get", "/a"])
        .expect(1)
        .stderr
        .replace(&realm.file(""), "REALM/");
    assert_snapshot!(&said[said.find("error").unwrap()..], @"
    error[TK1103]: the SASL login is temporarily unavailable: Kerberos, as the first principal in REALM/keytab: Cannot contact any KDC for realm 'LAB.TEST'
    hint: check that a KDC from krb5.conf is reachable, then retry; `serve` and `agent` retry automatically
    ");
}

#[test]
fn daemon_and_agent_survive_ticket_expiry_and_a_kdc_outage() {
    let (mut realm, repository) = (Realm::start("6s"), Repository::new());
    let mut zookeeper = realm.zookeeper();
    let first = repository.commit(&[("a.zk", "/a\n  n = 1\n")]);
    let keys = format!(
        "keytab = 'REALM/keytab'\nprincipal = '{PRINCIPAL}'\n\
         [agent]\nhost = 'web'\nrun_directory = 'REALM/run'\ndeploy = ['true']"
    );
    let treekeeper = realm.machine(&by_name(&zookeeper), &repository, &keys);
    let (mut daemon, _) = serve(&treekeeper, &["--poll", "1s"]);
    daemon.line_with(&format!("Synced to {first:.12}"));
    let mut agent = Foreground::start_with_messages(&treekeeper, &["agent"]);
    agent.line_with(&first[..12]);

    realm.kdc = None;
    // The tickets expire, also with the tolerated clock skew.
    std::thread::sleep(Duration::from_secs(10));
    zookeeper.kill();
    zookeeper.start_again();
    daemon.line_with("Cannot contact any KDC");
    realm.start_kdc();
    daemon.line_with("obtained a ticket; the KDC is reachable again");
    let second = repository.commit(&[("a.zk", "/a\n  n = 2\n")]);
    daemon.line_with(&format!("Synced to {second:.12}"));
    agent.line_with(&second[..12]);
}

#[test]
fn agents_on_a_hardened_cluster_survive_a_server_key_rotation() {
    let (realm, repository) = (Realm::start("10h"), Repository::new());
    let mut zookeeper = realm.zookeeper();
    let name = by_name(&zookeeper);
    let first = repository.commit(&[("a.zk", "/a\n  n = 1\n")]);
    let syncer = realm.machine(
        &name,
        &repository,
        "keytab = 'REALM/keytab'\n[acl.principals]\nhosts = ['sasl:host/web-1@LAB.TEST', 'sasl:host/web-2@LAB.TEST']\n\
         [acl.hardening]\nagents = ['hosts']",
    );
    syncer.run(&["acl", "harden", "--apply"]).expect(0);
    let (mut daemon, _) = serve(&syncer, &["--poll", "1s"]);
    daemon.line_with(&format!("Synced to {first:.12}"));
    let admin = |command: String| realm.run("../sbin/kadmin.local", &format!("-p lab {command}"));
    let mut agents = ["web-1", "web-2"].map(|host| {
        admin(format!("addprinc -randkey host/{host}"));
        admin(format!("ktadd -k {} host/{host}", realm.file(host)));
        let keys = format!(
            "keytab = 'REALM/{host}'\n[agent]\nhost = '{host}'\nrun_directory = 'REALM/run-{host}'\ndeploy = ['true']\n\
             max_parallel = '1'\nlock = '/shop'"
        );
        let machine = realm.machine(&name, &repository, &keys);
        let mut agent = Foreground::start_with_messages(&machine, &["agent"]);
        agent.line_with(&format!("deployed {first:.12}"));
        (agent, machine)
    });

    zookeeper.kill();
    fs::remove_file(realm.file("server")).unwrap();
    admin(format!("ktadd -k {} zookeeper/localhost", realm.file("server")));
    zookeeper.start_again();
    let second = repository.commit(&[("a.zk", "/a\n  n = 2\n")]);
    daemon.line_with(&format!("Synced to {second:.12}"));
    for (agent, _) in &mut agents {
        agent.line_with(&format!("deployed {second:.12}"));
    }
    syncer.run(&["acl", "harden"]).expect(0);
}
