//! Ciphertext does not go live by accident, and decrypted data are validated without being quoted.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

pub const SETTINGS: &str = "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\n\
                            [[encrypted]]\nfiles = ['*.age']\nwith = 'age'\nsuffix = '.age'\n";
const MOUNT: &str = "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\n";
const ARMOR: &str = "-----BEGIN AGE ENCRYPTED FILE-----\n";
const SOPS: &str = "a: ENC[AES256_GCM,data:eA==,type:str]\nb: ENC[AES256_GCM,data:eQ==,type:str]\n";

/// Returns a fixture whose decrypter only removes age's first line.
pub fn decrypting() -> Fixture {
    let fixture = Fixture::new();
    fixture.configure(
        "[decrypt.age]\nrun = ['sed', '/BEGIN AGE/d']\npaths = ['/m/**']\nallow_world_readable = true\n",
    );
    fixture
}

fn first_lines(said: &str) -> String {
    let is_wanted = |line: &&str| line.starts_with("error") || line.starts_with("warning");
    said.lines().filter(is_wanted).collect::<Vec<_>>().join("\n")
}

#[test]
fn git_crypt_ciphertext_is_rejected_in_every_file_type() {
    let fixture = Fixture::synced(&[("treekeeper.toml", MOUNT), ("m/a", "1")]);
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
        fixture.commit("encrypted", files);
        let said = fixture.refusal(&["sync"], 1);
        assert!(said.contains("error[TK0118]"), "{said}");
    }
}

#[test]
fn ciphertext_does_not_replace_decrypted_data_after_a_rename() {
    let (fixture, file) = (decrypting(), format!("{ARMOR}Pl4nt3d"));
    fixture.commit("first", &[("treekeeper.toml", SETTINGS), ("m/db.age", &file)]);
    assert_eq!(first_lines(&fixture.said(&["sync"])), "");
    for (settings, name) in [(SETTINGS, "m/db"), (SETTINGS, "m/db.enc"), (MOUNT, "m/db.age")] {
        fixture.commit("renamed", &[("treekeeper.toml", settings), (name, &file)]);
        for command in ["plan", "sync"] {
            let said = fixture.both(&fixture.treekeeper.run(&[command]).expect(1));
            assert!(
                said.contains("error[TK1142]") && !said.contains("Pl4nt3d"),
                "{said}"
            );
        }
        assert_eq!(fixture.session().text("/m/db"), "Pl4nt3d");
    }
}

#[test]
fn ciphertext_and_merge_conflict_warnings_can_be_disabled_per_mount() {
    let settings = format!("{MOUNT}[[mount]]\nat = '/keys'\nfrom = 'a.yaml'\nlayout = 'leaves'\n");
    let commit = |fixture: &Fixture, settings: &str| {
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
        fixture.commit("first", &files);
        let validated = fixture
            .treekeeper
            .run_in(&fixture.repository.path(), &["validate"])
            .expect(0);
        first_lines(&(validated.stderr + &fixture.said(&["sync", "--force"])))
    };
    assert_snapshot!(commit(&Fixture::new(), &settings), @"
    warning[TK0583]: /keys/a is encrypted with sops, but no [[encrypted]] rule matches its file
    warning[TK0583]: /m/age is encrypted with age, but no [[encrypted]] rule matches its file
    warning[TK0583]: /m/vault is encrypted with Ansible Vault, but no [[encrypted]] rule matches its file
    warning[TK0584]: /m/words contains the markers of a merge conflict
    warning: /keys/a is encrypted with sops, but no [[encrypted]] rule matches its file (line 1); add an [[encrypted]] rule; if the application decrypts the data, set `content_warnings = false` in the [[mount]] [TK0583]
    warning: /m/age is encrypted with age, but no [[encrypted]] rule matches its file (line 1); add an [[encrypted]] rule; if the application decrypts the data, set `content_warnings = false` in the [[mount]] [TK0583]
    warning: /m/vault is encrypted with Ansible Vault, but no [[encrypted]] rule matches its file (line 1); add an [[encrypted]] rule; if the application decrypts the data, set `content_warnings = false` in the [[mount]] [TK0583]
    warning: /m/words contains the markers of a merge conflict (line 2); resolve the conflict; if the markers are intended, set `content_warnings = false` in the [[mount]] [TK0584]
    ");
    let quiet = settings.replace("layout", "content_warnings = false\nlayout");
    assert_eq!(commit(&Fixture::new(), &quiet), "");
}

#[test]
fn decrypted_data_is_validated_by_format_but_not_by_schema() {
    let fixture = decrypting();
    let settings =
        format!("{SETTINGS}[[validate]]\npaths = ['/m/*.json']\nformat = 'json'\nschema = 's.json'\n");
    let commit = |text| {
        let files = [
            ("treekeeper.toml", &*settings),
            ("s.json", r#"{"required":["b"]}"#),
            ("m/a.json.age", text),
        ];
        fixture.commit("next", &files);
    };
    commit(r#"{"a":"Pl4nt3d"}"#);
    assert_eq!(first_lines(&fixture.said(&["sync"])), "");
    for text in ["", r#"{"a":Pl4nt3d}"#] {
        commit(text);
        let validated = fixture
            .treekeeper
            .run_in(&fixture.repository.path(), &["validate"])
            .expect(1);
        for said in [fixture.refusal(&["sync"], 1), validated.stderr] {
            assert!(
                said.contains("/m/a.json is not valid JSON: decrypt ") && !said.contains("Pl4nt3d"),
                "{said}"
            );
        }
    }
}

#[test]
fn empty_conflicted_or_lfs_encrypted_file_is_rejected() {
    let fixture = decrypting();
    let leaves = SETTINGS.replace("'m'\nlayout = 'files'", "'m/a.yaml.age'\nlayout = 'leaves'");
    for (text, cause) in [
        ("\n", "is empty"),
        ("<<<<<<< HEAD\na\n=======\nb\n>>>>>>> topic\n", "merge conflict"),
        (
            "version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 4\n",
            "LFS pointer",
        ),
    ] {
        fixture.commit("next", &[("treekeeper.toml", &leaves), ("m/a.yaml.age", text)]);
        let validated = fixture
            .treekeeper
            .run_in(&fixture.repository.path(), &["validate"])
            .expect(1);
        for said in [fixture.first_refusal(&["sync"], 1), validated.stderr] {
            assert!(said.contains(cause), "{said}");
        }
    }
}
