//! Every configuration in the documents passes `config check`; some need certificates from openssl.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use treekeeper_model::SourceFile;

use crate::support::documents::{blocks, documents};
use crate::support::fixture::digest;
use crate::support::keys::Keys;
use crate::support::treekeeper::Treekeeper;

#[test]
fn every_documented_configuration_passes_config_check() {
    let treekeeper = Treekeeper::offline();
    let home = treekeeper.home();
    // Create the files that the examples refer to, in the test's home directory instead of /etc.
    for name in [
        "webhook",
        "webhook.old",
        "prod-1",
        "oidc-client",
        "oidc-session",
        "keytab",
        "solr",
        "solr-zookeeper",
    ] {
        // A keytab begins with this byte.
        fs::write(home.join(name), "\x05 a:secret that is long enough for all\n").unwrap();
        fs::set_permissions(home.join(name), fs::Permissions::from_mode(0o600)).unwrap();
    }
    for name in ["backup.acl", "hosts.acl"] {
        fs::write(home.join(name), format!("digest:{}", digest("backup"))).unwrap();
        fs::set_permissions(home.join(name), fs::Permissions::from_mode(0o600)).unwrap();
    }
    fs::write(
        home.join("tokens"),
        treekeeper.stdout(&["token", "new", "ada", "--role", "admin"]),
    )
    .unwrap();
    let keys = Keys::make();
    let (certificate, key) = keys.client_files();
    fs::copy(certificate, home.join("tls.pem")).unwrap();
    fs::copy(key, home.join("tls.key")).unwrap();
    let mut count = 0;
    for (name, text) in documents() {
        for block in blocks("toml", &text) {
            count += 1;
            // Only a repository's own settings have these rules.
            if [
                "[[validate]]",
                "[[acl.rule]]",
                "[[collection]]",
                "[[allow]]",
                "[ownership.json]",
            ]
            .iter()
            .any(|header| block.contains(header))
            {
                let file = SourceFile {
                    name: name.to_string(),
                    bytes: block.into(),
                };
                treekeeper_engine::repository_settings(&file.into()).unwrap();
                continue;
            }
            let file = home.join("checked.toml");
            fs::write(&file, on_this_machine(block, &home.display().to_string())).unwrap();
            let checked = treekeeper.run(&["config", "check", "--config", file.to_str().unwrap()]);
            assert_eq!(checked.status, 0, "{name}:\n{block}\n{}", checked.stderr);
            assert!(!checked.stderr.contains("warning"), "{name}: {}", checked.stderr);
        }
    }
    assert!(count >= 10, "{count} configurations were found");
}

/// Returns an example configuration with programs and directories that exist here.
fn on_this_machine(block: &str, home: &str) -> String {
    let mut is_agent_file = false;
    let mut adapted = String::new();
    for (number, line) in block.lines().enumerate() {
        is_agent_file = line.starts_with("[[agent.file]]") || (is_agent_file && !line.starts_with('['));
        let key = line.split(' ').next().unwrap_or_default();
        adapted += &match line.splitn(3, '"').collect::<Vec<_>>()[..] {
            [start, _, rest] if ["deploy", "after", "check", "reload", "run", "command"].contains(&key) => {
                format!("{start}\"true\"{rest}\n")
            }
            [start, _, rest] if is_agent_file && key == "path" => {
                format!("{start}\"{home}/file-{number}\"{rest}\n")
            }
            _ => line.replace("/etc/treekeeper", home) + "\n",
        };
    }
    adapted
}
