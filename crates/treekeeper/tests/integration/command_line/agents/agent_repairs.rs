//! `agent`: its files stay right between deploys, and are written as operators have them.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};

use insta::assert_snapshot;
use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use crate::support::commands::machine::{configured, home, host, text, words};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;

const SHOP: &[(&str, &str)] = &[("shop.zk", "/shop\n  port = 80\n")];
const ONE: &str = "\
deploy = ['/bin/sh', '-c', 'echo deployed >> HOME/ran']
[[agent.file]]
path = 'HOME/shop.env'
from = '/shop'
format = 'env'
check = ['/bin/sh', '-c', '! test -e HOME/refuse']
reload = ['/bin/sh', '-c', 'echo reloaded >> HOME/ran']
";
const PORT_80: &str = "PORT=\"80\"\n";

fn mode(web: &Treekeeper, name: &str) -> u32 {
    fs::metadata(web.home().join(name))
        .expect("a file")
        .permissions()
        .mode()
        & 0o777
}

fn remove(web: &Treekeeper, name: &str) {
    fs::remove_file(web.home().join(name)).expect("a file");
}

#[test]
fn deleted_file_is_restored_from_the_deployed_data() {
    let fixture = Fixture::synced(SHOP);
    let web = configured(&fixture, "web-1", ONE);
    web.run(&["agent", "--once"]).expect(0);
    assert_eq!(mode(&web, "run/subtrees.json"), 0o600);
    fixture.session().set("/shop", br#"{"port":666}"#);
    remove(&web, "shop.env");
    assert_snapshot!(words(&fixture, &web, &web.stdout(&["agent", "--dry-run"])), @"
    web-1         runs <first>
    would deploy  nothing: the host is up to date
    would write   HOME/shop.env
    would run     /bin/sh -c ! test -e HOME/refuse
    would run     /bin/sh -c echo reloaded >> HOME/ran
    ");
    let said = web.run(&["agent", "--once"]).expect(0).stderr;
    assert_eq!(words(&fixture, &web, &said), "repaired HOME/shop.env\n");
    assert_eq!(text(&web, "ran"), "reloaded\ndeployed\nreloaded\n");

    // Under ALL STOP it takes no new data, and it needs no ZooKeeper.
    fixture.commit("second", &[("shop.zk", "/shop\n  port = 81\n")]);
    fixture.said(&["sync"]);
    fixture.said(&["stop"]);
    web.file("shop.env", "edited");
    web.run(&["agent", "--once"]).expect(0);
    assert_eq!(text(&web, "shop.env"), PORT_80);
    remove(&web, "shop.env");
    let keys = format!("[limits]\nconnect_timeout = '1s'\n[agent]\nrun_directory = 'HOME/run'\n{ONE}");
    web.configure(&keys.replace("HOME", &home(&web)));
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    web.run(&["agent", "--once", "-z", &silent.local_addr().unwrap().to_string()])
        .expect(1);
    assert_eq!(text(&web, "shop.env"), PORT_80);
}

#[test]
fn sync_repair_updates_rendered_files() {
    let fixture = Fixture::synced(SHOP);
    fixture.session().set("/shop", br#"{"port":666}"#);
    let web = configured(&fixture, "web-1", ONE);
    let _agent = Foreground::start(&web, &["agent"]);
    wait("the deploy", || host(&fixture, "web-1")["version"].is_string());
    assert!(text(&web, "shop.env").contains("666"));
    fixture.said(&["sync", "--repair"]);
    wait("the reload", || {
        text(&web, "ran") == "reloaded\ndeployed\nreloaded\n"
    });
    assert_eq!(text(&web, "shop.env"), PORT_80);
}

#[test]
fn sighup_reloads_config_and_failed_repair_does_not_stop_the_cluster() {
    let fixture = Fixture::synced(SHOP);
    let web = configured(&fixture, "web-1", ONE);
    let mut agent = Foreground::start_with_messages(&web, &["agent"]);
    wait("the deploy", || host(&fixture, "web-1")["version"].is_string());
    let monitor = |status| words(&fixture, &web, &web.run(&["monitor"]).expect(status).stdout);
    web.file("shop.env", "edited");
    assert_eq!(monitor(1), "<first>; HOME/shop.env was modified\n");

    web.file("refuse", "");
    agent.signal("-HUP");
    wait("the report", || {
        host(&fixture, "web-1")["repair_error"].is_string()
    });
    assert_snapshot!(monitor(1), @"<first>; cannot repair the files: HOME/shop.env failed its check: /bin/sh exited with code 1");
    assert_ne!(fixture.session().json("/hosts")["version"], Value::Null);

    remove(&web, "refuse");
    web.configure("nonsense");
    agent.signal("-HUP");
    agent.line_with("the previous one remains in effect");
    wait("the repair", || host(&fixture, "web-1")["repair_error"].is_null());
    assert_eq!(text(&web, "shop.env"), PORT_80);

    let keys = "[agent]\nhost = 'web-1'\nrun_directory = 'HOME/run'\n[[agent.file]]\npath = 'HOME/new'\nfrom = '/shop'\nformat = 'env'\n";
    web.configure(&keys.replace("HOME", &home(&web)));
    agent.signal("-HUP");
    wait("the new file", || text(&web, "new") == PORT_80);
    assert_eq!(monitor(0), "<first>\n");
}

#[test]
fn agent_preserves_symlinks_and_modes_and_creates_missing_directories() {
    let fixture = Fixture::synced(SHOP);
    let file = |path: &str, name: &str| {
        format!(
            "[[agent.file]]\npath = 'HOME/{path}'\nfrom = '/shop'\nformat = 'env'\nreload = ['/bin/sh', '-c', 'echo {name} $0 >> HOME/ran', '{{path}}']\n"
        )
    };
    let keys = [
        file("link", "z"),
        file("dangling", "y"),
        file("new/deep/file", "x"),
    ]
    .concat();
    let web = configured(&fixture, "web-1", &keys);
    fs::set_permissions(web.file("target", "old"), Permissions::from_mode(0o604)).unwrap();
    symlink("target", web.home().join("link")).unwrap();
    symlink("later/target", web.home().join("dangling")).unwrap();
    web.run(&["agent", "--once"]).expect(0);
    assert_eq!(
        ["target", "later/target", "new/deep/file"].map(|name| text(&web, name)),
        [PORT_80; 3]
    );
    assert!(web.home().join("link").is_symlink());
    assert_eq!(
        ["target", "new/deep/file", "run/output.log"].map(|name| mode(&web, name)),
        [0o604, 0o640, 0o640]
    );
    assert_eq!(
        words(&fixture, &web, &text(&web, "ran")),
        "z HOME/link\ny HOME/dangling\nx HOME/new/deep/file\n"
    );
}

#[test]
fn agent_check_rejects_unusable_paths_and_scripts() {
    let fixture = Fixture::synced(SHOP);
    let said = |keys: &str| {
        let web = configured(&fixture, "web-1", keys);
        fs::set_permissions(web.file("script", "#!/bin/sh\r\n"), Permissions::from_mode(0o755)).unwrap();
        fs::create_dir(web.home().join("directory")).unwrap();
        symlink("circle", web.home().join("circle")).unwrap();
        symlink("script", web.home().join("link")).unwrap();
        let said = web.run(&["agent", "--check"]).expect(1).stderr;
        words(&fixture, &web, said.lines().next().unwrap())
    };
    let file = |path: &str| format!("[[agent.file]]\npath = 'HOME/{path}'\nfrom = '/shop'\n");
    let keys = [
        file("directory"),
        file("script/below"),
        file("circle"),
        file("script") + &file("link"),
        "deploy = ['HOME/script']".to_owned(),
    ];
    assert_snapshot!(keys.map(|keys| said(&keys)).join("\n"), @r#"
    error[TK1110]: cannot write HOME/directory: the destination is not a regular file
    error[TK1110]: cannot write HOME/script/below: not a directory
    error[TK1110]: cannot write HOME/circle: too many levels of symbolic links
    error[TK1110]: two [[agent.file]] sections write HOME/link
    error[TK1110]: [agent] specifies the command HOME/script, whose interpreter "/bin/sh\r" does not exist
    "#);
}

#[test]
fn output_log_of_background_processes_is_size_limited() {
    let fixture = Fixture::synced(SHOP);
    let script = "(until test -e HOME/go; do test -e HOME/run || exit; sleep 0.1; done; yes | head -c 30000000; touch HOME/printed) &";
    let web = configured(
        &fixture,
        "web-1",
        &format!("deploy = ['/bin/sh', '-c', '{script}']"),
    );
    let _agent = Foreground::start(&web, &["agent"]);
    wait("the deploy", || host(&fixture, "web-1")["version"].is_string());
    web.file("go", "");
    wait("the output", || web.home().join("printed").exists());
    let blocks =
        || std::os::unix::fs::MetadataExt::blocks(&fs::metadata(web.home().join("run/output.log")).unwrap());
    wait("the trim", || blocks() * 512 <= 2 << 20);
}

#[test]
fn an_agent_waits_for_the_first_sync() {
    let fixture = Fixture::new();
    let web = configured(&fixture, "web-1", "deploy = ['true']");
    let said = web.run(&["agent", "--once"]).expect(1).stderr;
    assert!(
        said.contains("nothing was deployed: /hosts has no cluster version yet"),
        "{said}"
    );
    let mut agent = Foreground::start_with_messages(&web, &["agent"]);
    agent.line_with("waiting for the first sync");
    fixture.commit("first", SHOP);
    fixture.said(&["sync"]);
    wait("the deploy", || host(&fixture, "web-1")["version"].is_string());
}
