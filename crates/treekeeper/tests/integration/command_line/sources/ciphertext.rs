//! Ciphertext does not go live by accident, and decrypted data are validated without being quoted.

use insta::assert_snapshot;

use crate::support::commands::scene::Scene;

pub const SETTINGS: &str = "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\n\
                            [[encrypted]]\nfiles = ['*.age']\nwith = 'age'\nsuffix = '.age'\n";
const MOUNT: &str = "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\n";
const ARMOR: &str = "-----BEGIN AGE ENCRYPTED FILE-----\n";
const SOPS: &str = "a: ENC[AES256_GCM,data:eA==,type:str]\nb: ENC[AES256_GCM,data:eQ==,type:str]\n";

/// Returns a scene whose decrypter only removes age's first line.
pub fn decrypting() -> Scene {
    let scene = Scene::new();
    scene.configure(
        "[decrypt.age]\nrun = ['sed', '/BEGIN AGE/d']\npaths = ['/m/**']\nallow_world_readable = true\n",
    );
    scene
}

fn first_lines(said: &str) -> String {
    let is_wanted = |line: &&str| line.starts_with("error") || line.starts_with("warning");
    said.lines().filter(is_wanted).collect::<Vec<_>>().join("\n")
}

#[test]
fn a_file_of_git_crypt_is_refused_wherever_it_is_read() {
    let scene = Scene::synced(&[("treekeeper.toml", MOUNT), ("m/a", "1")]);
    let (crypt, leaves) = (
        "\0GITCRYPT\0abc",
        "[[mount]]\nat = '/m'\nfrom = 'a.yaml'\nlayout = 'leaves'\n",
    );
    let commits: [&[(&str, &str)]; 4] = [
        &[("treekeeper.toml", MOUNT), ("m/a", crypt)],
        &[("treekeeper.toml", leaves), ("a.yaml", crypt)],
        &[("a.zk", "/m\n  a = @'value'\n"), ("value", crypt)],
        &[("a.zk", crypt)],
    ];
    for files in commits {
        scene.commit("encrypted", files);
        let said = scene.refusal(&["sync"], 1);
        assert!(said.contains("error[TK0118]"), "{said}");
    }
}

#[test]
fn ciphertext_does_not_replace_decrypted_data_after_a_rename() {
    let (scene, file) = (decrypting(), format!("{ARMOR}Pl4nt3d"));
    scene.commit("first", &[("treekeeper.toml", SETTINGS), ("m/db.age", &file)]);
    assert_eq!(first_lines(&scene.said(&["sync"])), "");
    for (settings, name) in [(SETTINGS, "m/db"), (SETTINGS, "m/db.enc"), (MOUNT, "m/db.age")] {
        scene.commit("renamed", &[("treekeeper.toml", settings), (name, &file)]);
        for command in ["plan", "sync"] {
            let said = scene.both(&scene.treekeeper.run(&[command]).expect(1));
            assert!(
                said.contains("error[TK1142]") && !said.contains("Pl4nt3d"),
                "{said}"
            );
        }
        assert_eq!(scene.session.text("/m/db"), "Pl4nt3d");
    }
}

#[test]
fn other_ciphertext_and_conflicts_get_a_warning_that_a_mount_can_turn_off() {
    let settings = format!("{MOUNT}[[mount]]\nat = '/keys'\nfrom = 'a.yaml'\nlayout = 'leaves'\n");
    let commit = |scene: &Scene, settings: &str| {
        let files = [
            ("treekeeper.toml", settings),
            ("a.yaml", SOPS),
            ("m/age", ARMOR),
            ("m/heading", "Words\n=======\n<<<<<<< is a marker\n"),
            ("m/vault", "$ANSIBLE_VAULT;1.1;AES256\n3132\n"),
            (
                "m/words",
                "tv\r\n<<<<<<< HEAD\r\na\r\n=======\r\nb\r\n>>>>>>> topic\r\n",
            ),
        ];
        scene.commit("first", &files);
        let validated = scene
            .treekeeper
            .run_in(&scene.repository.path(), &["validate"])
            .expect(0);
        first_lines(&(validated.stderr + &scene.said(&["sync"])))
    };
    assert_snapshot!(commit(&Scene::new(), &settings), @"
    warning[TK0583]: /keys/a is encrypted with sops, and no [[encrypted]] rule matches its file
    warning[TK0583]: /m/age is encrypted with age, and no [[encrypted]] rule matches its file
    warning[TK0583]: /m/vault is encrypted with Ansible Vault, and no [[encrypted]] rule matches its file
    warning[TK0584]: /m/words contains both sides of a merge conflict
    warning: /keys/a is encrypted with sops, and no [[encrypted]] rule matches its file (line 1); add an [[encrypted]] rule; if the application decrypts it, set `content_warnings = false` in the [[mount]] [TK0583]
    warning: /m/age is encrypted with age, and no [[encrypted]] rule matches its file (line 1); add an [[encrypted]] rule; if the application decrypts it, set `content_warnings = false` in the [[mount]] [TK0583]
    warning: /m/vault is encrypted with Ansible Vault, and no [[encrypted]] rule matches its file (line 1); add an [[encrypted]] rule; if the application decrypts it, set `content_warnings = false` in the [[mount]] [TK0583]
    warning: /m/words contains both sides of a merge conflict (line 2); resolve the conflict; if the markers are intended, set `content_warnings = false` in the [[mount]] [TK0584]
    ");
    let quiet = settings.replace("layout", "content_warnings = false\nlayout");
    assert_eq!(commit(&Scene::new(), &quiet), "");
}

#[test]
fn the_format_of_a_rule_applies_to_decrypted_data_and_its_schema_does_not() {
    let scene = decrypting();
    let settings =
        format!("{SETTINGS}[[validate]]\npaths = ['/m/*.json']\nformat = 'json'\nschema = 's.json'\n");
    let commit = |text| {
        let files = [
            ("treekeeper.toml", &*settings),
            ("s.json", r#"{"required":["b"]}"#),
            ("m/a.json.age", text),
        ];
        scene.commit("next", &files);
    };
    commit(r#"{"a":"Pl4nt3d"}"#);
    assert_eq!(first_lines(&scene.said(&["sync"])), "");
    for text in ["", r#"{"a":Pl4nt3d}"#] {
        commit(text);
        let validated = scene
            .treekeeper
            .run_in(&scene.repository.path(), &["validate"])
            .expect(1);
        for said in [scene.refusal(&["sync"], 1), validated.stderr] {
            assert!(
                said.contains("/m/a.json is not valid JSON: decrypt ") && !said.contains("Pl4nt3d"),
                "{said}"
            );
        }
    }
}

#[test]
fn an_encrypted_file_that_cannot_be_meant_is_refused() {
    let scene = decrypting();
    let leaves = SETTINGS.replace("'m'\nlayout = 'files'", "'m/a.yaml.age'\nlayout = 'leaves'");
    for (text, cause) in [
        ("\n", "is empty"),
        ("<<<<<<< HEAD\na\n=======\nb\n>>>>>>> topic\n", "merge conflict"),
        (
            "version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 4\n",
            "LFS pointer",
        ),
    ] {
        scene.commit("next", &[("treekeeper.toml", &leaves), ("m/a.yaml.age", text)]);
        let validated = scene
            .treekeeper
            .run_in(&scene.repository.path(), &["validate"])
            .expect(1);
        for said in [scene.first_refusal(&["sync"], 1), validated.stderr] {
            assert!(said.contains(cause), "{said}");
        }
    }
}
