//! Encrypted files with the real `sops`, configured as docs/secure/secrets.md says.
#![allow(clippy::unwrap_used)]

use std::process::Command;

use crate::support::other_client::OtherClient;
use crate::support::repository::Repository;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

const SETTINGS: &str = "[[mount]]\nat = '/config/app'\nfrom = 'app.yaml'\nlayout = 'leaves'\n\
                        [[encrypted]]\nfiles = ['app.yaml']\nwith = 'sops'\n";

fn printed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn sops_file_is_decrypted_into_leaves_and_tampering_fails_the_sync() {
    let (connect, repository) = (Server::shared().chroot(), Repository::new());
    let (sops, key, plain) = (
        crate::parts::program("sops"),
        repository.place("key"),
        repository.place("plain.yaml"),
    );
    printed(Command::new("age-keygen").arg("-o").arg(&key));
    let recipient = printed(Command::new("age-keygen").arg("-y").arg(&key));
    std::fs::write(&plain, "db:\n  motto: Pl4nt3d\n  port: 5432\n").unwrap();
    let encrypted = || {
        printed(
            Command::new(&sops)
                .args(["--encrypt", "--age", recipient.trim()])
                .arg(&plain),
        )
    };
    let treekeeper = Treekeeper::new(&connect, repository.path())
        .with_environment("SOPS_AGE_KEY_FILE", key.to_str().unwrap());
    treekeeper.configure(&format!(
        "[decrypt.sops]\nrun = [{sops:?}, '--decrypt', '--input-type', 'yaml', '--output-type', 'yaml', '/dev/stdin']\n\
         paths = ['/config/**']\nenvironment = ['SOPS_AGE_KEY_FILE']\nallow_world_readable = true\n"
    ));
    let sync = |text: &str, status| {
        repository.commit(&[("treekeeper.toml", SETTINGS), ("app.yaml", text)]);
        let said = treekeeper.run(&["sync", "-v"]).expect(status).stderr;
        assert!(!said.contains("Pl4nt3d"), "{said}");
        said
    };
    sync(&encrypted(), 0);
    let client = OtherClient::connect(&connect);
    assert_eq!(
        ["motto", "port"].map(|key| client.text(&format!("/config/app/db/{key}"))),
        ["Pl4nt3d", "5432"]
    );
    assert!(sync(&encrypted(), 0).contains("0 created, 0 changed, 0 deleted"));
    let tampered = encrypted().replacen("db:\n", "db:\n    extra_unencrypted: 1\n", 1);
    let said = sync(&tampered, 1);
    assert!(
        said.contains("cannot be decrypted") && !said.contains("MAC"),
        "{said}"
    );
    let (_, screen) = treekeeper.run_on_terminal("plan --show-secrets", "");
    assert!(screen.contains("MAC mismatch"), "{screen}");
    // sops quotes a value that does not have the type of its tag.
    sync(&encrypted().replacen("type:str", "type:int", 1), 1);
}
