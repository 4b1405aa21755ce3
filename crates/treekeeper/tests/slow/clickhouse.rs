//! `init` and syncs beside Debian's ClickHouse server.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;
use std::process::Command;

use treekeeper_testkit::launcher::free_ports;
use treekeeper_testkit::waiting::wait;

use crate::adopted::{Adopted, deploy, play_guide, printed, recover_from_guide, revert};
use crate::parts::{Part, program};
use crate::support::other_client::OtherClient;
use crate::support::pages::Shell;
use crate::support::server::Server;

const SERVERS: &str = "<first><shard><replica><host>127.0.0.1</host><port>9</port></replica></shard></first>";

/// Starts a server that takes its clusters from ZooKeeper, and returns it with its HTTP port.
fn start(connect: &str, directory: &Path) -> (Part, u16) {
    let (ports, home) = (free_ports(3), directory.display());
    let (server, chroot) = connect.split_once('/').unwrap();
    let (host, port) = server.split_once(':').unwrap();
    let configuration = format!(
        "<yandex><logger><console>1</console><level>warning</level></logger><listen_host>127.0.0.1</listen_host>\
         <http_port>{}</http_port><tcp_port>{}</tcp_port><interserver_http_port>{}</interserver_http_port>\
         <interserver_http_host>127.0.0.1</interserver_http_host><path>{home}/</path><timezone>UTC</timezone>\
         <mark_cache_size>5368709120</mark_cache_size><profiles><default/></profiles><quotas><default/></quotas>\
         <users><default><password/><networks><ip>127.0.0.1</ip></networks><profile>default</profile>\
         <quota>default</quota></default></users>\
         <zookeeper><node><host>{host}</host><port>{port}</port></node><root>/{chroot}</root></zookeeper>\
         <distributed_ddl><path>/clickhouse/main/task_queue/ddl</path></distributed_ddl>\
         <remote_servers from_zk=\"/clickhouse/remote_servers\"/></yandex>",
        ports[0], ports[1], ports[2]
    );
    let file = directory.join("config.xml");
    fs::write(&file, configuration).unwrap();
    let mut command = Command::new(program("clickhouse-server"));
    command.current_dir(directory).arg("--config-file").arg(file);
    (
        Part::start(&mut command, ports[0], &directory.join("log")),
        ports[0],
    )
}

#[test]
fn sync_updates_clickhouse_config_and_preserves_tables_created_later() {
    let (connect, directory) = (Server::shared().chroot(), tempfile::tempdir().unwrap());
    let session = OtherClient::connect(&connect);
    session.create("/clickhouse", b"");
    session.create("/clickhouse/remote_servers", SERVERS.as_bytes());
    let (_server, port) = start(&connect, directory.path());
    let query = |sql: &str| {
        let url = format!("http://127.0.0.1:{port}/");
        printed(Command::new(program("curl")).args(["-sf", "--noproxy", "*", "--data-binary", sql, &url]))
            .expect(sql)
    };
    let create = |name: &str, path: &str| {
        query(&format!(
            "create table {name} (n UInt8) engine = ReplicatedMergeTree('{path}', 'r1') order by n"
        ));
        query(&format!("insert into {name} values (1)"));
    };
    create("orders", "/clickhouse/main/tables/0/orders");
    create("visits", "/stats/0/visits");
    let adopted = Adopted::new(&connect);
    assert_eq!(adopted.roots, ["/clickhouse/remote_servers"]);

    create("refunds", "/clickhouse/main/tables/0/refunds");
    create("carts", "/clickhouse/other/carts");
    create("clicks", "/stats/0/clicks");
    let file = "clickhouse/remote_servers";
    adopted
        .edit_and_sync(file, |text| text.replace("first>", "second>"))
        .expect(0);
    wait("the new cluster", || {
        query("select cluster from system.clusters where cluster = 'second'") == "second"
    });
    adopted.edit_and_sync(file, |text| text + "<third>").expect(1);
    adopted
        .edit_and_sync(file, |text| text.replace("<third>", ""))
        .expect(0);
    adopted.treekeeper.run(&["sync", "--repair"]).expect(0);
    for table in ["orders", "visits", "refunds", "carts", "clicks"] {
        query(&format!("insert into {table} values (2)"));
        assert_eq!(query(&format!("select sum(n) from {table}")), "3");
    }
    adopted.treekeeper.run(&["diff", "--exit-code"]).expect(0);
}

#[test]
fn clickhouse_guide_works_as_documented() {
    let (mut shell, directory) = (Shell::new(), tempfile::tempdir().unwrap());
    shell.fixture.session().create("/clickhouse", b"");
    shell
        .fixture
        .session()
        .create("/clickhouse/remote_servers", SERVERS.as_bytes());
    let (_server, port) = start(shell.fixture.connect(), directory.path());
    shell.names.push(("localhost:8123", format!("127.0.0.1:{port}")));
    play_guide("clickhouse", &mut shell);
    recover_from_guide(&mut shell);

    let write = |shards: &str| format!("echo '<first>{shards}</first>' >clickhouse/remote_servers");
    let replica = "<replica><host>127.0.0.1</host><port>9</port></replica>";
    for shards in [
        "<shard><replica><host>127.0.0.1</host></replica></shard>".to_owned(),
        "<shard><replica><port>9</port></replica></shard>".to_owned(),
        format!("<shard><weight>heavy</weight>{replica}</shard>"),
        format!("<shard><internal_replication>ture</internal_replication>{replica}</shard>"),
        format!("<shrad>{replica}</shrad>"),
    ] {
        deploy(&mut shell, &write(&shards), 9, "healthy again");
        revert(&mut shell);
    }

    for (shards, replicas) in [
        (format!("<shard>{replica}{replica}</shard>"), "2\n"),
        (format!("<shard>{replica}<!-- {replica} --></shard>"), "1\n"),
        (format!("<shard>{replica}</shard>").repeat(3), "3\n"),
        (
            format!("<shard>\n  <weight>2</weight>\n  {replica}\n</shard>"),
            "1\n",
        ),
        (replica.replace("replica", "node").repeat(2), "2\n"),
    ] {
        deploy(&mut shell, &write(&shards), 0, "has passed");
        let count = "curl --silent localhost:8123 --data 'select count() from system.clusters'";
        assert_eq!(shell.run(count).0, replicas, "{shards}");
    }
}
