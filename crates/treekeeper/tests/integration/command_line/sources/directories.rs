//! A `leaves` mount of a directory, beside other clients' znodes.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const SETTINGS: &str = "treekeeper.toml";
const MOUNT: &str = "[[mount]]\nat = '/config'\nfrom = 'spring'\nlayout = 'leaves'\n";
const SHOP: (&str, &str) = ("spring/shop.yml", "port: 1\n");
const FAX: (&str, &str) = ("spring/fax.yml", "db:\n  host: a\nport: 2\n");

/// Commits the directory mount with more settings, and these files.
fn push(fixture: &Fixture, more: &str, files: &[(&str, &str)]) -> String {
    fixture.push_files(&[&[(SETTINGS, &*format!("{MOUNT}{more}"))], files].concat())
}

fn synced(files: &[(&str, &str)]) -> Fixture {
    let fixture = Fixture::new();
    push(&fixture, "", files);
    fixture.run("sync").expect(0);
    fixture
}

/// Runs a command, and returns both of its outputs.
fn said(fixture: &Fixture, command: &str, code: i32) -> String {
    fixture.both(&fixture.run(command).expect(code))
}

/// Returns the paths below `/config`, without that prefix.
fn znodes(fixture: &Fixture) -> String {
    let all = fixture.session().dump("/config").into_iter();
    let below = all.filter_map(|node| Some(node.path.strip_prefix("/config/")?.to_owned()));
    below.collect::<Vec<_>>().join(" ")
}

fn keys(count: usize) -> String {
    (0..count).map(|key| format!("key{key}: 1\n")).collect()
}

fn single_mount(name: &str) -> String {
    format!("[[mount]]\nat = '/config/{name}'\nfrom = 'spring/{name}.yml'\nlayout = 'leaves'\n")
}

#[test]
fn directory_mount_includes_config_files_and_skips_other_files() {
    let fixture = Fixture::new();
    fixture.session().create("/config", b"theirs");
    fixture.session().create("/config/topics", b"theirs");
    let more =
        "ignore = ['package.json']\n[[mount]]\nat = '/other'\nfrom = 'spring/named.yml'\nlayout = 'leaves'\n";
    push(
        &fixture,
        more,
        &[
            SHOP,
            ("spring/shop,prod.YAML", "port: 2"),
            ("spring/mail.properties", "port=3"),
            ("spring/v1.2.json", "{\"port\": 4}"),
            ("spring/named.yml", "port: 5"),
            ("spring/package.json", "["),
            ("spring/.hidden.yml", "["),
            ("spring/README.md", "["),
            ("spring/old/fax.yml", "["),
        ],
    );

    let output = said(&fixture, "sync", 0);
    assert_eq!(output.matches("Importing spring\n").count(), 1, "{output}");
    assert_snapshot!(znodes(&fixture), @"mail mail/port shop shop/port shop,prod shop,prod/port topics v1.2 v1.2/port");
    fixture.run("diff --exit-code").expect(0);
    assert!(said(&fixture, "blame /config/mail/port", 0).contains("spring/mail.properties:1"));
}

#[test]
fn invalid_directories_are_rejected() {
    let fixture = Fixture::new();
    let single = "[[mount]]\nat = '/one'\nfrom = 'spring/shop.yml'\nlayout = 'leaves'\nignore = ['x']\n";
    let cases: [(&str, &[(&str, &str)]); 4] = [
        ("", &[SHOP, ("spring/shop.properties", "")]),
        ("", &[("spring/README.md", "")]),
        ("", &[("README.md", "")]),
        (single, &[SHOP, FAX]),
    ];
    let errors = cases.map(|(more, files)| {
        push(&fixture, more, files);
        let output = fixture.run("sync").expect(1).stderr;
        output
            .lines()
            .find(|line| line.starts_with("error"))
            .unwrap()
            .to_owned()
    });
    assert_snapshot!(errors.join("\n"), @"
    error[TK1304]: spring/shop.properties and spring/shop.yml both define /config/shop
    error[TK1302]: spring has no YAML, JSON or properties file to mount
    error[TK1302]: spring does not exist or is an empty directory
    error[TK1307]: `ignore` applies to a directory, but spring/shop.yml is a file
    ");
}

#[test]
fn layers_merge_by_file_stem_and_tolerate_a_missing_directory() {
    let fixture = Fixture::new();
    let base = [
        ("base/treekeeper.toml", MOUNT),
        ("prod/treekeeper.toml", MOUNT),
        ("base/spring/shop.yml", "port: 1\nsize: 1\n"),
    ];
    let prod = [
        ("prod/spring/shop.properties", "port=2"),
        ("prod/spring/fax.yml", "port: 3"),
    ];
    fixture.push_files(&[&base[..], &prod].concat());
    fixture.run("sync --path base:prod").expect(0);
    assert_eq!(znodes(&fixture), "fax fax/port shop shop/port shop/size");
    assert_eq!(fixture.session().json("/config/shop/port"), 2);

    fixture.push_files(&base);
    fixture.run("sync --path base:prod").expect(0);
    assert_eq!(znodes(&fixture), "shop shop/port shop/size");
}

#[test]
fn file_with_no_matching_profile_becomes_empty_and_warns_once() {
    let fixture = synced(&[SHOP, FAX]);
    let docker = (
        "spring/fax.yml",
        "spring.config.activate.on-profile: docker\nport: 2\n",
    );
    push(&fixture, "profiles = []\n", &[SHOP, docker]);
    for command in ["plan", "sync"] {
        assert!(said(&fixture, command, 0).contains("warning: /config/fax becomes empty"));
    }
    assert_eq!(znodes(&fixture), "fax shop shop/port");

    push(
        &fixture,
        "profiles = []\n",
        &[("spring/shop.yml", "port: 5"), docker],
    );
    assert!(!said(&fixture, "sync", 0).contains("warning"));
}

#[test]
fn removed_file_deletes_only_the_znodes_that_it_defined() {
    let fixture = synced(&[SHOP, FAX]);
    fixture.session().create("/config/fax/db/password", b"not in git");
    fixture.session().set("/config/fax/port", b"9");
    push(&fixture, "", &[SHOP]);

    let output = said(&fixture, "sync", 0);
    assert!(
        output.contains("/config/fax is no longer in the files, but is kept: its remaining znodes"),
        "{output}"
    );
    assert_eq!(znodes(&fixture), "fax fax/db fax/db/password shop shop/port");
    assert!(said(&fixture, "status", 0).contains("/config/fax"));
    assert!(output.contains("backup"), "{output}");

    // The rest may be another application's, so no entry is suggested for it.
    fixture.configure("allow_from_git = ['prune']");
    push(&fixture, "", &[("spring/shop.yml", "port: 5")]);
    let plan = said(&fixture, "plan", 0);
    assert!(!plan.contains("[[allow]]"), "{plan}");
}

#[test]
fn restored_file_does_not_take_over_another_clients_znodes() {
    let fixture = synced(&[SHOP, FAX]);
    fixture.session().create("/config/fax/kafka", b"not in git");
    push(&fixture, "", &[SHOP]);
    fixture.run("sync").expect(0);

    push(&fixture, "", &[SHOP, FAX]);
    for command in ["sync", "sync --repair"] {
        let output = said(&fixture, command, 3);
        assert!(output.contains("/config/fax is not managed by"), "{output}");
        assert!(output.contains("/config/fax/kafka"), "{output}");
        assert!(output.contains("to keep znodes, add them to git"), "{output}");
        assert_eq!(znodes(&fixture), "fax fax/kafka shop shop/port");
    }

    // Ignoring the znode keeps it.
    push(
        &fixture,
        "[ownership]\nignore = ['/config/fax/kafka']\n",
        &[SHOP, FAX],
    );
    fixture.run("sync").expect(0);
    assert_eq!(
        znodes(&fixture),
        "fax fax/db fax/db/host fax/kafka fax/port shop shop/port"
    );
}

#[test]
fn removed_file_conflicts_with_another_clients_write() {
    let fixture = Fixture::new();
    let settings = format!("on_drift = 'never-overwrite'\n{MOUNT}");
    fixture.push_files(&[(SETTINGS, &settings), SHOP, FAX]);
    fixture.run("sync").expect(0);
    fixture.session().set("/config/fax/port", b"9");

    fixture.push_files(&[(SETTINGS, &settings), SHOP]);
    assert!(said(&fixture, "sync", 3).contains("/config/fax/port"));
    fixture.run("sync --overwrite /config/fax/port").expect(0);
    assert_eq!(znodes(&fixture), "shop shop/port");
}

#[test]
fn encrypted_file_is_mounted_and_its_removal_warns_without_the_key() {
    let decrypt = "[decrypt.test]\nrun = ['cat']\npaths = ['/config/**']\nallow_world_readable = true\n";
    let encrypted = "[[encrypted]]\nfiles = ['*.enc']\nwith = 'test'\nsuffix = '.enc'\n";
    let fixture = Fixture::new();
    fixture.configure(decrypt);
    push(
        &fixture,
        encrypted,
        &[SHOP, ("spring/db.yml.enc", "password: hunter2")],
    );
    fixture.run("sync").expect(0);
    assert_eq!(znodes(&fixture), "db db/password shop shop/port");

    push(&fixture, encrypted, &[SHOP]);
    fixture.configure("");
    assert!(
        said(&fixture, "plan", 0).contains("the removed file spring/db.yml.enc cannot be decrypted here")
    );
    fixture.configure(decrypt);
    assert!(!said(&fixture, "sync", 0).contains("hunter2"));
    assert_eq!(znodes(&fixture), "shop shop/port");
}

#[test]
fn capture_writes_a_live_value_into_its_file() {
    let fixture = synced(&[SHOP, FAX]);
    fixture.session().set("/config/fax/port", b"9");
    fixture.repository.git(&["reset", "--quiet", "--hard"]);
    let clone = fixture.repository.path();
    fixture.treekeeper.run_in(&clone, &["capture"]).expect(0);
    let text = std::fs::read_to_string(clone.join(FAX.0)).unwrap();
    assert_eq!(text, FAX.1.replace('2', "9"));
}

#[test]
fn znodes_are_kept_unless_their_file_is_removed() {
    let other = "[[mount]]\nat = '/config'\nfrom = 'other'\nlayout = 'leaves'\n";
    let cases: [(String, &[(&str, &str)]); 5] = [
        (format!("{MOUNT}trim = false\n"), &[SHOP]),
        (format!("{MOUNT}ignore = ['fax.*']\n"), &[SHOP, FAX]),
        (MOUNT.to_owned(), &[SHOP, ("spring/fax.yml.age", "ciphertext")]),
        (single_mount("shop"), &[SHOP]),
        (other.to_owned(), &[("other/shop.yml", SHOP.1)]),
    ];
    for (settings, files) in cases {
        let fixture = synced(&[SHOP, FAX]);
        let before = znodes(&fixture);
        fixture.push_files(&[&[(SETTINGS, &*settings)], files].concat());
        let output = said(&fixture, "sync", 0);
        assert!(
            output.contains("/config/fax is no longer in the files"),
            "{settings}{output}"
        );
        assert_eq!(znodes(&fixture), before, "{settings}");
    }
}

#[test]
fn rollback_keeps_the_znodes_that_existed_before_the_file() {
    let fixture = synced(&[SHOP]);
    fixture.session().create("/config/fax", b"");
    fixture.session().create("/config/fax/port", b"2");
    push(&fixture, "", &[SHOP, FAX, ("spring/mail.yml", "port: 1")]);
    fixture.run("sync").expect(0);
    let changed = ("spring/fax.yml", "db:\n  host: b\nport: 2\n");
    push(&fixture, "", &[SHOP, changed, ("spring/mail.yml", "port: 2")]);
    fixture.run("sync").expect(0);

    assert!(said(&fixture, "rollback 2", 0).contains("/config/fax is no longer in the files"));
    assert_eq!(znodes(&fixture), "fax fax/port shop shop/port");
}

#[test]
fn delete_limit_for_removed_files_is_relative_to_the_whole_directory() {
    let (large, small) = (keys(80), keys(25));
    let (shop, fax) = (("spring/shop.yml", &*large), ("spring/fax.yml", &*small));
    let fixture = synced(&[shop, fax]);

    push(&fixture, "", &[fax]);
    assert!(said(&fixture, "sync", 3).contains("deletes 76% of /config (81 of 107 znodes)"));
    push(&fixture, "", &[shop, ("spring/fax.yml", "key0: 1")]);
    assert!(said(&fixture, "sync", 3).contains("of /config/fax (24 of 26 znodes)"));
    push(&fixture, "", &[shop]);
    fixture.run("sync").expect(0);
    assert!(!znodes(&fixture).contains("fax"));
}

#[test]
fn switching_to_a_directory_mount_causes_no_changes_or_orphans() {
    let singles = single_mount("shop") + &single_mount("fax");
    let whole = "[[mount]]\nat = '/config'\nfrom = 'all.yml'\nlayout = 'leaves'\n";
    let all = ("all.yml", "shop: {port: 1}\nfax: {db: {host: a}, port: 2}\n");
    for settings in [&*singles, whole] {
        let fixture = Fixture::synced(&[(SETTINGS, settings), all, SHOP, FAX]);
        push(&fixture, "", &[SHOP, FAX]);
        let output = said(&fixture, "sync", 0);
        assert!(output.contains("0 created, 0 changed, 0 deleted"), "{output}");
        assert!(!output.contains("no longer"), "{output}");
        assert!(!said(&fixture, "status", 0).contains("orphan"));

        push(&fixture, "", &[SHOP]);
        fixture.run("sync").expect(0);
        assert_eq!(znodes(&fixture), "shop shop/port");
    }
}

#[test]
fn plan_suggests_all_allow_entries_needed_for_a_bulk_removal() {
    let names: Vec<String> = (0..25).map(|number| format!("s{number}")).collect();
    let paths: Vec<String> = names.iter().map(|name| format!("spring/{name}.yml")).collect();
    let text = keys(25);
    let settings: String = names.iter().map(|name| single_mount(name)).collect();
    let settings = settings + &single_mount("shop");
    let mut files = vec![(SETTINGS, &*settings), SHOP];
    files.extend(paths.iter().map(|path| (&**path, &*text)));
    let fixture = Fixture::synced(&files);
    fixture.configure("allow_from_git = ['prune', 'delete']");

    fixture.push_files(&[(SETTINGS, &single_mount("shop")), SHOP]);
    let markdown = fixture.run("plan --format markdown").expect(0).stdout;
    let entries = markdown
        .split("```toml\n")
        .nth(1)
        .unwrap()
        .split("```")
        .next()
        .unwrap();
    assert_eq!(entries.matches("[[allow]]").count(), 26, "{entries}");
    assert!(entries.contains("delete = 650\nunder = \"/config\""), "{entries}");

    fixture.push_files(&[(SETTINGS, &(single_mount("shop") + entries)), SHOP]);
    fixture.run("sync").expect(0);
    assert_eq!(znodes(&fixture), "shop shop/port");
}

#[test]
fn delete_limits_apply_to_deletes_beyond_the_allowed_count() {
    let fixture = synced(&[("spring/shop.yml", &keys(60))]);
    fixture.configure("allow_from_git = ['delete']");
    for (count, code) in [(38, 3), (39, 0)] {
        let entry = format!("[[allow]]\ndelete = {count}\nunder = '/config'\nreason = 'cleanup'\n");
        push(&fixture, &entry, &[("spring/shop.yml", &keys(1))]);
        fixture.run("sync").expect(code);
    }
}

#[test]
fn sync_warns_only_about_changed_or_unmounted_files() {
    let raw = "[[mount]]\nat = '/raw'\nfrom = 'raw'\nlayout = 'files'\n";
    let doubtful = [("spring/mail.properties", "a=1\na=2\n"), ("raw/.DS_Store", "")];
    let fixture = Fixture::new();
    push(&fixture, raw, &[&doubtful[..], &[SHOP, ("raw/x", "1")]].concat());
    assert_eq!(said(&fixture, "sync", 0).matches("warning").count(), 2);

    let changed = [
        ("spring/shop.yml", "port: 5"),
        ("raw/x", "2"),
        ("spring/billing/app.yml", "a: 1"),
    ];
    push(&fixture, raw, &[&doubtful[..], &changed].concat());
    let output = said(&fixture, "sync", 0);
    assert_eq!(output.matches("warning").count(), 1, "{output}");
    assert!(
        output.contains("no mount covers spring/billing/app.yml"),
        "{output}"
    );
}

#[test]
fn mount_inside_a_submodule_fails_and_names_the_submodule() {
    for from in ["vendor/config", "vendor/config/shop.yml"] {
        let fixture = Fixture::new();
        let commit = fixture.push_files(&[(SETTINGS, &MOUNT.replace("spring", from))]);
        let repository = &fixture.repository;
        repository.git(&[
            "update-index",
            "--add",
            "--cacheinfo",
            "160000",
            &commit,
            "vendor",
        ]);
        repository.commit_index("Add a submodule");
        assert!(said(&fixture, "sync", 1).contains(&format!("{from} is inside the submodule vendor")));
    }
}

#[test]
fn failed_hook_without_stderr_reports_that_stdout_is_discarded() {
    let fixture = Fixture::new();
    fixture.configure("[[after_sync]]\npaths = ['/config/**']\nrun = ['sh', '-c', 'echo hunter2; exit 1']");
    push(&fixture, "", &[SHOP]);
    let output = fixture.both(&fixture.run("sync"));
    assert!(output.contains(" (standard output is discarded"), "{output}");
    assert!(!output.contains("hunter2"), "{output}");
}
