//! Trees of other programs, put there and read back by their kind of client: Solr's configsets, and the keys of Spring,
//! Dubbo, Curator and ClickHouse.

use std::fs;
use std::path::Path;
use std::process::Command;

use insta::assert_snapshot;

use crate::support::locks::python;
use crate::support::repository::Repository;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples/layouts");

/// Runs kazoo, and returns what it prints.
fn kazoo(arguments: &[&str]) -> String {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/kazoo_files.py");
    let output = Command::new(python())
        .arg(script)
        .args(arguments)
        .output()
        .expect("Python is there");
    let complaints = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{complaints}");
    String::from_utf8(output.stdout).expect("it prints text")
}

/// Returns the files of a configset as Solr has them: bytes that are no text, line ends of Windows, blanks in names.
fn configset(place: &Path) -> String {
    let all_bytes: Vec<u8> = (0..=u8::MAX).collect();
    let files: [(&str, &[u8]); 7] = [
        ("managed-schema.xml", b"<schema name=\"shop\" version=\"1.6\"/>\n"),
        ("solrconfig.xml", b"<config/>"),
        ("lang/stopwords_en.txt", b"the\r\nand\r\n"),
        ("lang/contractions fr.txt", b"l\nm\n"),
        ("model.bin", &all_bytes),
        ("synonyms.txt", b""),
        (".hidden", b"not uploaded"),
    ];
    for (name, bytes) in files {
        let file = place.join(name);
        fs::create_dir_all(file.parent().expect("a directory")).expect("a directory can be made");
        fs::write(file, bytes).expect("a file can be written");
    }
    place.display().to_string()
}

#[test]
fn solr_configset_is_adopted_and_copied_byte_for_byte() {
    let (server, copy) = (Server::shared().chroot(), Server::shared().chroot());
    let repository = Repository::new();
    let uploaded = configset(&repository.place("conf"));
    kazoo(&["upload", &server, &uploaded, "/configs/shop"]);
    let before = kazoo(&["read", &server, "/configs"]);
    assert!(
        before.contains("/configs/shop/lang/contractions fr.txt b'l\\nm\\n'"),
        "{before}"
    );
    let treekeeper = Treekeeper::new(&server, repository.path());
    let adopt = ["export", "--layout", "files", "--mount", "/configs", "solr"];
    treekeeper.run_in(&repository.path(), &adopt).expect(0);
    repository.git(&["add", "--all"]);
    repository.commit_index("Adopt Solr's configsets");
    let plan = treekeeper.stdout(&["plan"]);
    assert!(plan.starts_with("Nothing to change"), "{plan}");
    treekeeper.run(&["sync"]).expect(0);
    assert_eq!(kazoo(&["read", &server, "/configs"]), before);
    // Another cluster gets the same bytes.
    Treekeeper::new(&copy, repository.path()).run(&["sync"]).expect(0);
    assert_eq!(kazoo(&["read", &copy, "/configs"]), before);
}

#[test]
fn mounts_produce_the_spring_dubbo_curator_and_clickhouse_layouts() {
    let server = Server::shared().chroot();
    let repository = Repository::new();
    let mount = |at: &str, from: &str, layout: &str| {
        format!("[[mount]]\nat = '{at}'\nfrom = '{from}'\nlayout = '{layout}'\n")
    };
    let settings = [
        // Spring Cloud Zookeeper: config/application for all, config/NAME,PROFILE for one.
        mount("/config/application", "application.yaml", "leaves"),
        mount("/config/shop,prod", "shop-prod.properties", "leaves") + "separator = '.'\n",
        // Dubbo: NAMESPACE/config/GROUP/KEY, with rules named SERVICE:VERSION:GROUP.KIND.
        mount("/dubbo/config/dubbo", "dubbo", "files"),
        mount("/clickhouse/config", "clickhouse", "files"),
    ];
    repository.commit(&[
        ("treekeeper.toml", &settings.concat()),
        (
            "application.yaml",
            "spring:\n  datasource:\n    url: jdbc:h2:mem\n    pool-size: 010\nflags: [on, 'off']\n",
        ),
        (
            "shop-prod.properties",
            "server.port=8080\nserver.ssl.enabled: true\n",
        ),
        ("dubbo/dubbo.properties", "dubbo.consumer.timeout=3000\n"),
        (
            "dubbo/com.example.Shop:1.0:eu.condition-router",
            "enabled: true\n",
        ),
        ("clickhouse/remote_servers", "<shop><shard/></shop>\n"),
    ]);
    Treekeeper::new(&server, repository.path())
        .run(&["sync"])
        .expect(0);
    let read = |path: &str| kazoo(&["read", &server, path]);
    assert_snapshot!([read("/config"), read("/dubbo"), read("/clickhouse")].concat(), @r"
    /config b''
    /config/application b''
    /config/application/flags[0] b'on'
    /config/application/flags[1] b'off'
    /config/application/spring b''
    /config/application/spring/datasource b''
    /config/application/spring/datasource/pool-size b'010'
    /config/application/spring/datasource/url b'jdbc:h2:mem'
    /config/shop,prod b''
    /config/shop,prod/server.port b'8080'
    /config/shop,prod/server.ssl.enabled b'true'
    /dubbo b''
    /dubbo/config b''
    /dubbo/config/dubbo b''
    /dubbo/config/dubbo/com.example.Shop:1.0:eu.condition-router b'enabled: true\n'
    /dubbo/config/dubbo/dubbo.properties b'dubbo.consumer.timeout=3000\n'
    /clickhouse b''
    /clickhouse/config b''
    /clickhouse/config/remote_servers b'<shop><shard/></shop>\n'
    ");
}

#[test]
fn the_examples_can_be_synced() {
    let server = Server::shared().chroot();
    let repository = Repository::new();
    let status = Command::new("cp")
        .args(["-R", &format!("{EXAMPLES}/."), &repository.url()])
        .status();
    assert!(status.expect("cp is there").success());
    repository.git(&["add", "--all"]);
    repository.commit_index("The examples");
    let treekeeper = Treekeeper::new(&server, repository.path());
    treekeeper.run(&["sync"]).expect(0);
    let plan = treekeeper.stdout(&["plan"]);
    assert!(plan.starts_with("Nothing to change"), "{plan}");
}
