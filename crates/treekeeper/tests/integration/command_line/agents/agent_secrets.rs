//! `agent`: decrypted data and the modes of the files that get it.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use insta::assert_snapshot;

use crate::support::commands::machine::{configured, text, words};
use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

const SETTINGS: &str = "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\n\
                        [[encrypted]]\nfiles = ['*.enc']\nwith = 'test'\nsuffix = '.enc'\n";
const FILE: &str = "[[agent.file]]\npath = 'HOME/app.json'\nfrom = '/m'\n";

/// Returns a cluster without secrets, and a host whose file all users can read.
fn deployed(keys: &str) -> (Fixture, Treekeeper) {
    let fixture = Fixture::new();
    fixture.configure("[decrypt.test]\nrun = ['cat']\npaths = ['/m/**']\nallow_world_readable = true\n");
    sync(&fixture, "plain", &[("m/port", "80"), ("m/login", "none")]);
    let web = configured(&fixture, "web-1", keys);
    web.file("port.jinja", "{{ children.port.string_value }}");
    once(&web, 0);
    set_mode(&web, 0o644);
    (fixture, web)
}

fn sync(fixture: &Fixture, name: &str, files: &[(&str, &str)]) {
    fixture.commit(name, &[files, &[("treekeeper.toml", SETTINGS)]].concat());
    fixture.said(&["sync"]);
}

fn sync_secret(fixture: &Fixture, port: &str, login: &str) {
    sync(fixture, login, &[("m/port", port), ("m/login.enc", login)]);
}

fn once(web: &Treekeeper, status: i32) -> String {
    web.run(&["agent", "--once"]).expect(status).stderr
}

fn set_mode(web: &Treekeeper, mode: u32) {
    fs::set_permissions(web.home().join("app.json"), fs::Permissions::from_mode(mode)).unwrap();
}

/// Returns the file's mode and content.
fn file(web: &Treekeeper) -> String {
    let mode = fs::metadata(web.home().join("app.json"))
        .unwrap()
        .permissions()
        .mode();
    let content: String = text(web, "app.json").split_whitespace().collect();
    format!("{:o} {content}", mode & 0o777)
}

#[test]
fn first_decrypted_data_for_an_open_file_fails_the_deploy_until_mode_is_set() {
    let (fixture, web) = deployed(FILE);
    let before = file(&web);
    sync_secret(&fixture, "81", "one");
    let preview = web.run(&["agent", "--dry-run"]).expect(1).stderr;
    assert!(preview.contains("set `mode`"), "{preview}");
    assert_snapshot!(words(&fixture, &web, &once(&web, 1)), @r#"
    deploying <one short>
    warning: <one short> could not be deployed: all users can read HOME/app.json, which may get decrypted data; set `mode` in its [[agent.file]] section, such as "0640"
    warning: raised ALL STOP, so no other host deploys this cluster version
    error: the cluster version could not be deployed
    "#);
    assert_eq!(file(&web), before);

    let home = web.home().display().to_string();
    let keys = format!("[agent]\nhost = 'web-1'\nrun_directory = 'HOME/run'\n{FILE}mode = '0600'\n");
    web.configure(&keys.replace("HOME", &home));
    fixture.said(&["resume"]);
    once(&web, 0);
    assert_snapshot!(file(&web), @r#"600 {"login":"one","port":"81"}"#);
}

#[test]
fn rollback_does_not_clear_the_way_for_the_refused_data() {
    let (fixture, web) = deployed(FILE);
    let before = file(&web);
    sync_secret(&fixture, "81", "one");
    once(&web, 1);
    // The cluster still lists the znode as decrypted.
    fixture.said(&["rollback", "1", "--force"]);
    once(&web, 0);
    once(&web, 0);

    fixture.said(&["unpin"]);
    sync_secret(&fixture, "82", "two");
    assert!(once(&web, 1).contains("set `mode`"));
    assert_eq!(file(&web), before);
}

#[test]
fn open_file_that_has_decrypted_data_keeps_its_mode_and_is_updated() {
    let (fixture, web) = deployed(FILE);
    set_mode(&web, 0o640);
    sync_secret(&fixture, "81", "one");
    once(&web, 0);
    set_mode(&web, 0o644);
    let first = file(&web);

    // A repair, and a restart without the run directory.
    fs::write(web.home().join("app.json"), "edited").unwrap();
    once(&web, 0);
    assert_eq!(file(&web), first);
    fs::remove_dir_all(web.home().join("run")).unwrap();
    once(&web, 0);

    // Earlier releases did not list the files with decrypted data.
    let mut stored: serde_json::Value = serde_json::from_str(&text(&web, "run/subtrees.json")).unwrap();
    let listed = stored.as_object_mut().unwrap().remove("secret_files").unwrap();
    assert_eq!(listed.as_array().unwrap().len(), 1);
    fs::write(web.home().join("run/subtrees.json"), stored.to_string()).unwrap();
    sync_secret(&fixture, "81", "two");
    once(&web, 0);
    assert_snapshot!(file(&web), @r#"644 {"login":"two","port":"81"}"#);
}

#[test]
fn rollback_writes_decrypted_data_without_changing_the_mode() {
    let (fixture, web) = deployed(FILE);
    sync_secret(&fixture, "81", "one");
    sync(&fixture, "without", &[("m/port", "82")]);
    once(&web, 0);
    fixture.said(&["rollback", "1"]);
    once(&web, 0);
    assert_snapshot!(file(&web), @r#"644 {"login":"one","port":"81"}"#);
}

#[test]
fn template_that_uses_no_decrypted_data_needs_no_mode() {
    let (fixture, web) = deployed(&format!("{FILE}template = 'HOME/port.jinja'\n"));
    sync_secret(&fixture, "81", "one");
    once(&web, 0);
    assert_eq!(file(&web), "644 81");
}

#[test]
fn repair_puts_no_decrypted_data_into_a_newly_configured_open_file() {
    let template = format!("{FILE}template = 'HOME/port.jinja'\n");
    let (fixture, web) = deployed(&template);
    sync_secret(&fixture, "81", "one");
    once(&web, 0);

    let other = web.file("other.json", "{}");
    fs::set_permissions(other, fs::Permissions::from_mode(0o644)).unwrap();
    let added = FILE.replace("app.json", "other.json");
    let keys = format!("[agent]\nhost = 'web-1'\nrun_directory = 'HOME/run'\n{template}{added}");
    web.configure(&keys.replace("HOME", &web.home().display().to_string()));
    fs::write(web.home().join("app.json"), "edited").unwrap();

    let said = web.run(&["agent", "--once"]).stderr;
    assert!(
        said.contains("other.json, which may get decrypted data"),
        "{said}"
    );
    assert_eq!(text(&web, "other.json"), "{}");
    assert_eq!(file(&web), "644 81");
}
