//! `man`: a page for every command, made from the help texts.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::fs;

use super::reference::listed;
use crate::support::treekeeper::Treekeeper;

#[test]
fn man_writes_a_page_for_each_command() {
    let treekeeper = Treekeeper::offline();
    let said = treekeeper.run(&["man", "pages/man1"]).expect(0);
    let pages = treekeeper.home().join("pages/man1");
    let count = fs::read_dir(&pages).unwrap().count();
    assert_eq!(said.stderr, format!("Wrote {count} pages into pages/man1.\n"));
    let commands = listed(&treekeeper.stdout(&["help", "commands"]));
    assert!(commands.len() > 15 && commands.len() < count, "{commands:?}");
    for command in &commands {
        let page = fs::read_to_string(pages.join(format!("treekeeper-{command}.1"))).unwrap();
        assert!(page.contains(&format!(".TH treekeeper-{command} 1")), "{page}");
    }
    let sync = fs::read_to_string(pages.join("treekeeper-sync.1")).unwrap();
    assert!(
        sync.contains("allow\\-delete") && sync.contains("\\-zookeeper"),
        "{sync}"
    );
    assert!(pages.join("treekeeper-lock-show.1").exists());
    let format = fs::read_to_string(pages.join("treekeeper.toml.5")).unwrap();
    assert!(format.contains("TREEKEEPER_GIT_URL"), "{format}");
}

#[test]
fn man_without_a_directory_prints_the_main_page() {
    let treekeeper = Treekeeper::offline();
    let page = treekeeper.stdout(&["man"]);
    assert!(page.contains("treekeeper\\-lock(1)"), "{page}");
    treekeeper.run(&["man", "."]).expect(0);
    let written = fs::read_to_string(treekeeper.home().join("treekeeper.1")).unwrap();
    assert_eq!(page, written);
}

#[test]
fn man_fails_when_the_directory_cannot_be_created() {
    let treekeeper = Treekeeper::offline();
    treekeeper.file("occupied", "");
    let said = treekeeper.run(&["man", "occupied"]).expect(1).stderr;
    insta::assert_snapshot!(said, @"error: cannot write occupied: File exists (os error 17)");
}
