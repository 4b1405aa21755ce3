//! A scene in which treekeeper and Solr have identities, for the tests of ACL rules and encrypted files.

use std::os::unix::fs::PermissionsExt;

use base64::prelude::{BASE64_STANDARD, Engine};
use sha1::{Digest, Sha1};
use treekeeper_zookeeper::{Acl, Permissions};

use super::scene::Scene;
use crate::support::foreground::Foreground;
use crate::support::other_client::{OtherClient, wait, with_digest};

pub struct Secured {
    pub scene: Scene,
    /// A client with treekeeper's identity.
    pub keeper: OtherClient,
}

/// Returns the id of a user whose password is `secret`.
pub fn digest(user: &str) -> String {
    format!(
        "{user}:{}",
        BASE64_STANDARD.encode(Sha1::digest(format!("{user}:secret")))
    )
}

/// Returns an `[[acl.rule]]`.
pub fn rule(paths: &str, grant: &str) -> String {
    let paths: Vec<&str> = paths.split(' ').collect();
    format!("[[acl.rule]]\npaths = {paths:?}\ngrant = {{ {grant} }}\n")
}

impl Secured {
    pub fn new(more: &str) -> Secured {
        let scene = Scene::new();
        let keeper = OtherClient::with(with_digest(&scene.connect, "keeper:secret"));
        let secured = Secured { scene, keeper };
        secured.configure("keeper", more);
        secured
    }

    /// Configures treekeeper as this user; `more` continues the section `[acl]`, after an optional first line of
    /// top-level keys that ends in `;`.
    pub fn configure(&self, user: &str, more: &str) {
        let file = |name: &str, text: String| {
            let path = self.scene.repository.place(name);
            std::fs::write(&path, text).expect("the directory can be written");
            std::fs::set_permissions(&path, PermissionsExt::from_mode(0o600)).expect("it is ours");
            path
        };
        let (own, solr) = (
            file(user, format!("{user}:secret")),
            file("solr", format!("digest:{}\r\n", digest("solr"))),
        );
        let (top, more) = more.split_once(";\n").unwrap_or(("", more));
        self.scene.configure(&format!(
            "{top}\n[auth]\ndigest = {{ file = {own:?} }}\n[acl]\nprincipals.solr = {{ file = {solr:?} }}\n{more}"
        ));
    }

    /// Starts a daemon, and returns it with its address.
    pub fn serve(&self, arguments: &[&str]) -> (Foreground, String) {
        let all = [&["serve", "--listen", "127.0.0.1:0"], arguments].concat();
        let mut daemon = Foreground::start_with_messages(&self.scene.treekeeper, &all);
        let line = daemon.line_with("treekeeper serves http://");
        (daemon, line.rsplit('/').next().expect("an address").to_owned())
    }

    /// Returns the ACL of a znode without hashes, and its version.
    pub fn acl(&self, path: &str) -> String {
        let (acl, stat) = wait(self.keeper.client().get_acl(path)).expect("the ACL can be read");
        let entry = |it: &Acl| {
            let name = it.identity.id.split(':').next().unwrap_or_default();
            format!(
                "{name}:{}",
                treekeeper_core::model::acl::letters(it.permissions.0)
            )
        };
        let mut entries: Vec<String> = acl.iter().map(entry).collect();
        entries.sort();
        format!("{} v{}", entries.join(" "), stat.aversion)
    }

    /// Gives anyone these permissions, and treekeeper all.
    pub fn open(&self, path: &str, permissions: Permissions) {
        let acl = [
            Acl::new(permissions, "world", "anyone"),
            Acl::new(Permissions::ALL, "auth", ""),
        ];
        wait(self.keeper.client().set_acl(path, &acl, -1)).expect("the ACL can be set");
    }

    /// Runs a command, and returns what it printed; no hash is in it.
    pub fn run(&self, arguments: &str, status: i32) -> String {
        let arguments: Vec<&str> = arguments.split(' ').collect();
        let text = self
            .scene
            .both(&self.scene.treekeeper.run(&arguments).expect(status));
        for user in ["keeper", "solr", "ci"] {
            assert!(!text.contains(&digest(user)[user.len() + 1..]), "{text}");
        }
        text
    }

    /// Returns the lines of a refusal or an error, after which no version was set.
    pub fn refused(&self, arguments: &str, status: i32) -> String {
        let version = || {
            self.keeper
                .try_get("/hosts")
                .map(|(_, stat)| stat.version)
                .unwrap_or_default()
        };
        let before = version();
        let text = self.run(arguments, status);
        assert_eq!(version(), before, "{text}");
        let lines = text
            .lines()
            .filter(|line| line.starts_with("refused") || line.starts_with("error"));
        lines.collect::<Vec<_>>().join("\n")
    }
}
