//! `init` and syncs beside a real Patroni with PostgreSQL.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde_json::json;
use tempfile::TempDir;
use treekeeper_testkit::launcher::free_ports;
use treekeeper_testkit::waiting::wait;

use crate::adopted::{Adopted, deploy, play_guide, printed, recover_from_guide, revert};
use crate::parts::{Part, program};
use crate::support::other_client::OtherClient;
use crate::support::pages::Shell;
use crate::support::server::Server;

/// One member of a cluster.
struct Patroni {
    process: Option<Part>,
    directory: TempDir,
    port: u16,
    api: String,
}

impl Patroni {
    fn start(connect: &str, scope: &str) -> Patroni {
        let (directory, ports) = (tempfile::tempdir().unwrap(), free_ports(2));
        let (server, chroot) = connect.split_once('/').unwrap();
        let [api, postgres] = [0, 1].map(|index| format!("127.0.0.1:{}", ports[index]));
        let configuration = json!({
            "scope": scope, "namespace": format!("/{chroot}/service"), "name": "one",
            "restapi": {"listen": api, "connect_address": api},
            "zookeeper": {"hosts": [server]},
            "bootstrap": {
                "dcs": {"loop_wait": 1, "postgresql": {"parameters": {"work_mem": "4MB"}}},
                "initdb": ["no-sync", {"auth": "trust"}, {"locale": "C"}],
            },
            "postgresql": {
                "listen": postgres, "connect_address": postgres,
                "data_dir": directory.path().join("data"), "pgpass": directory.path().join("pgpass"),
                "parameters": {"unix_socket_directories": directory.path()},
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
            },
        });
        let mut patroni = Patroni {
            process: None,
            directory,
            port: ports[1],
            api,
        };
        fs::write(patroni.file(), configuration.to_string()).unwrap();
        let mut command = Command::new(program("patroni"));
        if printed(Command::new("id").arg("-u")).as_deref() == Some("0") {
            // PostgreSQL refuses to run as root. It runs as nobody, and keeps the capability to read the checkout. A user
            // namespace would do the same, but the default seccomp profile of containers forbids it.
            command = Command::new("setpriv");
            command
                .args([
                    "--reuid=65534",
                    "--regid=65534",
                    "--clear-groups",
                    "--securebits=+no_setuid_fixup",
                ])
                .args(["--inh-caps=+dac_override", "--ambient-caps=+dac_override"])
                .arg(program("patroni"));
        }
        let log = patroni.directory.path().join("log");
        patroni.process = Some(Part::start(command.arg(patroni.file()), ports[0], &log));
        wait("PostgreSQL", || patroni.query("show work_mem").is_some());
        patroni
    }

    fn file(&self) -> PathBuf {
        self.directory.path().join("patroni.yaml")
    }

    fn query(&self, sql: &str) -> Option<String> {
        let url = format!("postgresql://postgres@127.0.0.1:{}/postgres", self.port);
        printed(Command::new(program("psql")).args([&url, "-XtAc", sql]))
    }

    fn wait_for(&self, setting: &str, value: &str) {
        wait(setting, || {
            self.query(&format!("show {setting}")).as_deref() == Some(value)
        });
    }
}

impl Drop for Patroni {
    /// A killed Patroni would leave PostgreSQL running.
    fn drop(&mut self) {
        self.process.take().into_iter().for_each(Part::terminate);
    }
}

#[test]
fn git_and_patronictl_both_configure_postgresql_without_losing_patroni_state() {
    let connect = Server::shared().chroot();
    let (patroni, session) = (Patroni::start(&connect, "orders"), OtherClient::connect(&connect));
    let position = || session.json("/service/orders/status")["optime"].as_u64().unwrap();
    wait("Patroni's state", || {
        session.exists("/service/orders/status") && session.exists("/service/orders/config")
    });
    let adopted = Adopted::new(&connect);
    assert_eq!(adopted.roots, ["/service/orders/config"]);
    let (file, at_first) = ("patroni/orders.json", position());

    adopted
        .edit_and_sync(file, |text| text.replace("4MB", "8MB"))
        .expect(0);
    patroni.wait_for("work_mem", "8MB");
    adopted.edit_and_sync(file, |text| text + ",").expect(1);
    adopted
        .edit_and_sync(file, |text| text.trim_end_matches(',').to_owned())
        .expect(0);

    patroni
        .query("create table t as select generate_series(1, 1000)")
        .unwrap();
    wait("a new WAL position", || position() > at_first);
    let mut edit = Command::new(program("patronictl"));
    edit.arg("-c").arg(patroni.file());
    printed(edit.args(["edit-config", "--force", "--quiet", "--pg", "lock_timeout=7s"])).unwrap();
    patroni.wait_for("lock_timeout", "7s");
    let (later, _billing) = (position(), Patroni::start(&connect, "billing"));
    adopted
        .edit_and_sync("README.md", |text| text + "More.\n")
        .expect(0);
    assert!(position() >= later && session.exists("/service/billing/initialize"));
    assert!(session.text("/service/orders/config").contains("lock_timeout"));

    adopted.capture();
    adopted
        .edit_and_sync(file, |text| text.replace("8MB", "16MB"))
        .expect(0);
    patroni.wait_for("work_mem", "16MB");
    assert_eq!(patroni.query("show lock_timeout").as_deref(), Some("7s"));
    adopted.treekeeper.run(&["diff", "--exit-code"]).expect(0);
}

#[test]
fn patroni_guide_works_as_documented() {
    let mut shell = Shell::new();
    let patroni = Patroni::start(shell.fixture.connect(), "orders");
    wait("the configuration", || {
        shell.fixture.session().exists("/service/orders/config")
    });
    shell.names.push(("localhost:8008", patroni.api.clone()));
    shell
        .names
        .push(("localhost:5432", format!("127.0.0.1:{}", patroni.port)));
    shell
        .names
        .push(("~/treekeeper", format!("{}/../..", env!("CARGO_MANIFEST_DIR"))));
    play_guide("patroni", &mut shell);
    recover_from_guide(&mut shell);

    let write = |settings: &str, parameters: &str, method: &str| {
        let rules = format!(r#"["host all,replication all 127.0.0.1/32 trust", "local all all {method}"]"#);
        let postgresql =
            format!(r#"{{"pg_hba": {rules}, "parameters": {{{parameters} "work_mem": "8MB"}}}}"#);
        format!(r#"echo '{{{settings} "loop_wait": 1, "postgresql": {postgresql}}}' >patroni/orders.json"#)
    };
    for (settings, parameters) in [
        // These are in effect already, so Patroni does not write them.
        (
            "",
            r#""fsync": true, "temp_buffers": "8192kB", "checkpoint_timeout": "300s", "seq_page_cost": 1.0,"#,
        ),
        ("", r#""wal_keep_segments": 32, "wal_level": "hot_standby","#),
        ("", r#""max_connections": 150, "shared_buffers": "64MB","#),
        (r#""ttl": "60", "failsafe_mode": true,"#, ""),
        (
            "",
            r#""timezone": "Europe/Berlin", "auto_explain.log_analyze": true,"#,
        ),
    ] {
        deploy(&mut shell, &write(settings, parameters, "trust"), 0, "has passed");
    }
    patroni.wait_for("timezone", "Europe/Berlin");

    for (edit, words) in [
        (
            write("", r#""timezone": "Europe/Berln","#, "trust"),
            "PostgreSQL refused timezone",
        ),
        (write(r#""ttl": "60s","#, "", "trust"), "Patroni ignores ttl"),
        (
            write(r#""maximum_lag_on_failover": "16MB","#, "", "trust"),
            "ignores maximum_lag",
        ),
        (
            write("", r#""max_connections": 10,"#, "trust"),
            "Patroni refused max_connections",
        ),
        (write("", "", "turst"), "of pg_hba.conf"),
    ] {
        deploy(&mut shell, &edit, 9, words);
        revert(&mut shell);
    }
}

#[test]
fn patroni_pause_survives_a_rollback_and_resuming_does_not_block_syncs() {
    let connect = Server::shared().chroot();
    let (patroni, session) = (Patroni::start(&connect, "orders"), OtherClient::connect(&connect));
    wait("the leader", || {
        session.exists("/service/orders/status") && session.exists("/service/orders/config")
    });
    let adopted = Adopted::new(&connect);
    let control = |verb| {
        printed(
            Command::new(program("patronictl"))
                .arg("-c")
                .arg(patroni.file())
                .args([verb, "--wait"]),
        )
        .unwrap()
    };
    let edit = |from, to| {
        adopted
            .edit_and_sync("patroni/orders.json", |text| text.replace(from, to) + "\n")
            .expect(0)
    };

    edit("4MB", "8MB");
    patroni.wait_for("work_mem", "8MB");
    let mut by_hand = Command::new(program("patronictl"));
    by_hand.arg("-c").arg(patroni.file());
    printed(by_hand.args(["edit-config", "--force", "--quiet", "--pg", "lock_timeout=7s"])).unwrap();
    control("pause");
    adopted.treekeeper.run(&["rollback", "1"]).expect(0);
    patroni.wait_for("work_mem", "4MB");
    assert_eq!(session.json("/service/orders/config")["pause"], true);

    patroni.wait_for("lock_timeout", "7s");
    control("resume");
    adopted.treekeeper.run(&["unpin"]).expect(0);
    edit("8MB", "16MB");
    patroni.wait_for("work_mem", "16MB");
}

#[test]
fn a_rollback_does_not_demote_a_promoted_cluster() {
    let connect = Server::shared().chroot();
    let patroni = Patroni::start(&connect, "orders");
    let session = OtherClient::connect(&connect);
    wait("the leader", || {
        session.exists("/service/orders/status") && session.exists("/service/orders/config")
    });
    let set = |setting: &str, is_standby: &str| {
        let mut command = Command::new(program("patronictl"));
        printed(command.arg("-c").arg(patroni.file()).args([
            "edit-config",
            "--force",
            "--quiet",
            "--set",
            setting,
        ]))
        .unwrap();
        wait(setting, || {
            patroni.query("select pg_is_in_recovery()").as_deref() == Some(is_standby)
        });
    };
    set("standby_cluster.restore_command=/bin/false", "t");

    let adopted = Adopted::new(&connect);
    adopted
        .edit_and_sync("patroni/orders.json", |text| text.replace("4MB", "8MB"))
        .expect(0);
    patroni.wait_for("work_mem", "8MB");
    set("standby_cluster=null", "f");

    adopted.treekeeper.run(&["rollback", "1"]).expect(0);
    patroni.wait_for("work_mem", "4MB");
    assert!(!session.text("/service/orders/config").contains("standby_cluster"));
    patroni.query("create table t (n int)").unwrap();
}
