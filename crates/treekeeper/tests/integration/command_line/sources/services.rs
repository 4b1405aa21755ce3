//! A Config Server's repository, with a directory for each service.

use crate::support::fixture::Fixture;

const SETTINGS: &str = "treekeeper.toml";
const MOUNT: &str = "[[mount]]\nat = '/config'\nfrom = 'spring'\nlayout = 'leaves'\n";
const RECURSIVE: &str = "recursive = true\n";
const SHOP: (&str, &str) = ("spring/shop.yml", "port: 1\n");
const FAX: (&str, &str) = ("spring/fax.yml", "port: 2\n");

/// Commits the directory mount with more settings, and these files.
fn push(fixture: &Fixture, more: &str, files: &[(&str, &str)]) {
    fixture.push_files(&[&[(SETTINGS, &*format!("{MOUNT}{more}"))], files].concat());
}

fn synced(more: &str, files: &[(&str, &str)]) -> Fixture {
    let fixture = Fixture::new();
    push(&fixture, more, files);
    fixture.run("sync").expect(0);
    fixture
}

/// Runs a command in the clone, and returns both of its outputs.
fn said(fixture: &Fixture, command: &str, code: i32) -> String {
    let arguments = Vec::from_iter(command.split(' '));
    fixture.both(
        &fixture
            .treekeeper
            .run_in(&fixture.repository.path(), &arguments)
            .expect(code),
    )
}

fn services(fixture: &Fixture) -> String {
    let mut names = fixture.session().children("/config");
    names.sort();
    names.join(" ")
}

#[test]
fn recursive_mount_takes_subdirectories_except_those_of_others() {
    let more =
        "recursive = true\nignore = ['old']\n[[mount]]\nat = '/eu'\nfrom = 'spring/eu'\nlayout = 'leaves'\n";
    let fixture = synced(
        more,
        &[
            SHOP,
            ("spring/team/fax/fax-prod.yml", "port: 2"),
            ("spring/.github/build.yml", "["),
            ("spring/old/shop.yml", "["),
            ("spring/eu/shop.yml", "port: 3"),
            ("spring/dev/treekeeper.toml", MOUNT),
            ("spring/dev/spring/shop.yml", "["),
        ],
    );
    assert_eq!(services(&fixture), "fax-prod shop");
    assert_eq!(fixture.session().json("/eu/shop/port"), 3);
}

#[test]
fn services_come_move_and_go_in_a_recursive_mount() {
    let fixture = synced(RECURSIVE, &[SHOP, ("spring/a/fax.yml", FAX.1)]);
    push(&fixture, RECURSIVE, &[SHOP, ("spring/b/c/fax.yml", FAX.1)]);
    let moved = said(&fixture, "sync", 0);
    assert!(
        moved.contains("0 created, 0 changed, 0 deleted") && !moved.contains("warning"),
        "{moved}"
    );

    push(&fixture, RECURSIVE, &[SHOP, FAX, ("spring/b/fax.yml", FAX.1)]);
    assert!(
        said(&fixture, "sync", 1).contains("spring/b/fax.yml and spring/fax.yml both define /config/fax")
    );

    push(&fixture, RECURSIVE, &[SHOP]);
    fixture.run("sync").expect(0);
    assert_eq!(services(&fixture), "shop");
}

#[test]
fn recursive_mount_replaces_one_mount_for_each_subdirectory() {
    let files = [("spring/a/shop.yml", SHOP.1), ("spring/b/fax.yml", FAX.1)];
    let each = MOUNT.replace("spring", "spring/a") + &MOUNT.replace("spring", "spring/b");
    let fixture = Fixture::synced(&[(SETTINGS, &each), files[0], files[1]]);
    push(&fixture, RECURSIVE, &files);
    let output = said(&fixture, "sync", 0);
    assert!(
        output.contains("0 created, 0 changed, 0 deleted") && !output.contains("no longer"),
        "{output}"
    );
    assert!(!said(&fixture, "status", 0).contains("orphan"));
}

#[test]
fn shared_name_in_a_subdirectory_is_reported_without_guessing_the_service() {
    let fixture = Fixture::new();
    let shared = [
        ("spring/application.yml", "a: 1"),
        ("spring/shop/application-prod.yml", "a: 2"),
    ];
    push(&fixture, RECURSIVE, &shared);
    for command in ["validate .", "plan"] {
        let output = said(&fixture, command, 0);
        assert_eq!(output.matches("every service reads").count(), 1, "{output}");
        assert!(output.contains("name it after that service\n"), "{output}");
    }

    push(
        &fixture,
        RECURSIVE,
        &[shared[0], ("spring/shop/application.yml", "a: 2")],
    );
    assert!(said(&fixture, "validate .", 1).contains("after the service\n"));
}

#[test]
fn file_that_moves_into_a_skipped_directory_keeps_its_znodes() {
    for (more, path) in [("", "spring/team/fax.yml"), (RECURSIVE, "spring/.old/fax.yml")] {
        let fixture = synced(more, &[SHOP, FAX]);
        push(&fixture, more, &[SHOP, (path, FAX.1)]);
        let output = said(&fixture, "sync", 0);
        assert_eq!(services(&fixture), "fax shop");
        assert_eq!(output.contains("`recursive = true`"), more.is_empty(), "{output}");
    }
}

#[test]
fn namesake_in_a_subdirectory_does_not_keep_a_removed_file() {
    let namesake = ("spring/old/fax.yml", FAX.1);
    let fixture = synced("", &[SHOP, FAX, namesake]);
    push(&fixture, "", &[SHOP, namesake]);
    fixture.run("sync").expect(0);
    assert_eq!(services(&fixture), "shop");
}

#[test]
fn added_files_that_are_skipped_are_named() {
    let more = "ignore = ['*.txt']\n";
    let fixture = synced(more, &[SHOP]);
    let added = [
        "orders.yalm",
        "billing",
        "README.md",
        "docs/readme",
        ".editorconfig",
        "notes.txt",
    ];
    let paths = added.map(|name| format!("spring/{name}"));
    let files = Vec::from_iter(paths.iter().map(|path| (&**path, "")).chain([SHOP]));
    push(&fixture, more, &files);
    for command in ["plan", "sync"] {
        let output = said(&fixture, command, 0);
        assert!(
            output.contains("no mount covers spring/billing, spring/orders.yalm;"),
            "{output}"
        );
    }
}

#[test]
fn suffix_before_the_extension_is_reported() {
    let more = "[[encrypted]]\nfiles = ['*.enc.yml', '*.enc']\nwith = 'sops'\nsuffix = '.enc'\n";
    let fixture = Fixture::new();
    push(
        &fixture,
        more,
        &[("spring/shop.enc.yml", SHOP.1), ("spring/fax.yml.enc", FAX.1)],
    );
    for command in ["validate .", "plan"] {
        let output = said(&fixture, command, 0);
        assert_eq!(output.matches("`suffix`").count(), 1, "{output}");
        assert!(output.contains("encrypt shop.yml in place"), "{output}");
    }
}

#[test]
fn rollback_brings_a_file_back_without_taking_over_other_znodes() {
    for on_drift in ["overwrite", "keep", "refuse", "never-overwrite"] {
        let fixture = synced("", &[SHOP, FAX]);
        fixture.configure(&format!("on_drift = '{on_drift}'"));
        push(&fixture, "", &[SHOP]);
        fixture.run("sync").expect(0);
        for path in ["/config/fax", "/config/fax/port", "/config/fax/kafka"] {
            fixture.session().create(path, b"9");
        }

        fixture.run("rollback 1").expect(0);
        assert_eq!(fixture.session().json("/config/fax/port"), 2, "{on_drift}");
        fixture.run("unpin").expect(0);

        // A later commit can delete the file's own keys, and no sync deletes the other znode.
        push(&fixture, "", &[SHOP, (FAX.0, "size: 3")]);
        fixture.run("sync --on-drift keep").expect(0);
        for command in ["sync --repair", "sync --repair --on-drift overwrite"] {
            assert!(
                said(&fixture, command, 3).contains("/config/fax/kafka"),
                "{on_drift}"
            );
        }
        fixture
            .run("sync --repair --on-drift overwrite --take-over /config/fax")
            .expect(0);
        assert_eq!(fixture.session().children("/config/fax"), ["size"]);
    }
}

fn delete_service(fixture: &Fixture, name: &str) {
    fixture.repository.git(&["reset", "--quiet", "--hard"]);
    fixture.session().delete(&format!("/config/{name}/port"));
    fixture.session().delete(&format!("/config/{name}"));
}

#[test]
fn capture_removes_the_file_of_a_deleted_service() {
    let fixture = synced(RECURSIVE, &[SHOP, ("spring/team/fax.yml", FAX.1)]);
    delete_service(&fixture, "fax");
    fixture.session().set("/config/shop/port", b"9");
    said(&fixture, "capture", 0);
    assert_eq!(
        fixture.repository.git(&["diff", "--name-status"]).trim(),
        "M\tspring/shop.yml\nD\tspring/team/fax.yml"
    );
}

#[test]
fn capture_only_names_a_file_that_holds_more_than_the_deleted_service() {
    let assert_named = |fixture: &Fixture, why: &str| {
        let before = fixture.repository.git(&["diff"]);
        let output = said(fixture, "capture", 1);
        assert!(
            output.contains("spring/fax.yml yourself") && output.contains(why),
            "{output}"
        );
        assert_eq!(fixture.repository.git(&["diff"]), before);
    };

    let documents = (
        FAX.0,
        "port: 2\n---\nspring.config.activate.on-profile: dev\nport: 3\n",
    );
    let encrypted = "[[encrypted]]\nfiles = ['fax.yml']\nwith = 'test'\n";
    for (more, files, why) in [
        ("profiles = []\n", &[SHOP, documents][..], "other profiles"),
        ("", &[FAX], "no file left"),
        (encrypted, &[SHOP, FAX], "is encrypted"),
    ] {
        let fixture = Fixture::new();
        fixture.configure(
            "[decrypt.test]\nrun = ['cat']\npaths = ['/config/**']\nallow_world_readable = true\n",
        );
        push(&fixture, more, files);
        fixture.run("sync").expect(0);
        delete_service(&fixture, "fax");
        assert_named(&fixture, why);
    }

    let fixture = synced("", &[SHOP, FAX]);
    delete_service(&fixture, "fax");
    std::fs::write(fixture.repository.path().join(FAX.0), "# The fax\nport: 2\n").unwrap();
    assert_named(&fixture, "not deployed");

    let fixture = Fixture::new();
    fixture.configure("git.path = ['base', 'prod']");
    fixture.push_files(&[
        ("base/treekeeper.toml", MOUNT),
        ("base/spring/fax.yml", FAX.1),
        ("prod/treekeeper.toml", MOUNT),
        ("prod/spring/shop.yml", SHOP.1),
    ]);
    fixture.run("sync").expect(0);
    delete_service(&fixture, "fax");
    assert_named(&fixture, "lower layer");
}

/// Returns the output of `validate` for these files.
fn validated(more: &str, files: &[(&str, &str)], code: i32) -> String {
    let fixture = Fixture::new();
    push(&fixture, more, files);
    said(&fixture, "validate .", code)
}

#[test]
fn cipher_values_are_reported_once_for_a_file() {
    let files = [
        ("spring/shop.yml", "a: '{cipher}01'\nb: '{cipher}02'\n"),
        ("spring/fax.properties", "a={cipher}03"),
    ];
    assert_eq!(validated("", &files, 0).matches("encrypt.key").count(), 2);
    assert!(!validated("content_warnings = false", &files, 0).contains("warning"));
}

#[test]
fn keys_that_a_service_now_wins_are_named_without_values() {
    let shared = "pool:\n  max-size: 71\nsame: 1\nurl: 72\nhosts: [a, b]\n";
    let own = "pool.maxSize: 81\nsame: 1\nurl: 82\nhosts: [a]\n";
    let files = |name| {
        [
            (name, shared),
            ("spring/shop.yml", own),
            ("spring/shop-prod.yml", "url: 3"),
            ("spring/shop-dev.yml", "url: 4"),
        ]
    };

    let output = validated("", &files("spring/application-prod.yml"), 0);
    let warnings = Vec::from_iter(output.lines().filter(|line| line.starts_with("warning")));
    insta::assert_snapshot!(warnings.join("\n"), @"warning[TK1363]: spring/shop.yml overrides hosts (application-prod), pool.maxSize (application-prod), which a Config Server would take from the shared file");
    assert!(!output.contains("71") && !output.contains("81"), "{output}");

    let encrypted = "[[encrypted]]\nfiles = ['shop.yml']\nwith = 'sops'\n";
    for (more, name) in [
        ("", "spring/application,prod.yml"),
        (encrypted, "spring/application-prod.yml"),
    ] {
        assert!(!validated(more, &files(name), 0).contains("Config Server"));
    }
}

#[test]
fn invalid_yaml_gets_only_help_that_fits() {
    for (text, help) in [
        ("a: 1\nb\nc: 2\n", Some("a colon")),
        ("a:\n  b 1\n  c: 2\n", Some("a colon")),
        ("a:\n  b:1\n  c: 2\n", Some("a colon")),
        ("a:\n\tb: 1\n", Some("tabs")),
        ("a:\n  b: 'one\n  two'\n", Some("close the quotes")),
        ("a:\n  b: [1,\n  2]\n", Some("close the brackets")),
        ("a:\n  b: {\n    c: 1\n}\n", Some("close the brackets")),
        ("a: 1\n  b: 2\n", None),
        ("a:\n    b: 1\n  c: 2\n", None),
        ("a: @b@\n", None),
    ] {
        let output = validated("", &[("spring/shop.yml", text)], 1);
        let given = output.lines().find(|line| line.contains("= help:"));
        assert_eq!(given.is_some(), help.is_some(), "{output}");
        assert!(
            given.zip(help).is_none_or(|(given, help)| given.contains(help)),
            "{output}"
        );
    }
}

#[test]
fn gateway_key_and_blank_file_get_their_own_advice() {
    for file in [
        ("spring/gateway.yml", "cors:\n  '[/**]':\n    age: 1\n"),
        ("spring/gateway.properties", "cors.[/**].age=1"),
    ] {
        assert!(validated("", &[file], 1).contains("application's own file"));
    }

    let fixture = synced("profiles = []\n", &[SHOP, FAX]);
    push(&fixture, "profiles = []\n", &[SHOP, (FAX.0, "# nothing\n")]);
    let output = said(&fixture, "plan", 0);
    assert!(
        output.contains("/config/fax becomes empty, because its file has no keys"),
        "{output}"
    );
}

#[test]
fn added_service_gets_the_settings_of_a_lower_layer_and_the_advice_to_encrypt() {
    let settings = "separator = '.'\nprofiles = ['prod']\nrecursive = true\n\
                    [[encrypted]]\nfiles = ['till.*']\nwith = 'sops'\n";
    let fixture = Fixture::new();
    fixture.configure("git.path = ['base', 'prod']");
    fixture.push_files(&[
        (
            "base/treekeeper.toml",
            &format!("{}{settings}", MOUNT.replace("spring", "services")),
        ),
        ("base/services/shop.yml", SHOP.1),
        ("prod/app.zk", "/app\n"),
    ]);
    fixture.run("sync").expect(0);
    fixture.repository.git(&["reset", "--quiet", "--hard"]);
    for (path, data) in [("/config/till", ""), ("/config/till/server.port", "80")] {
        fixture.session().create(path, data.as_bytes());
    }

    let output = said(&fixture, "init --add /config/till", 0);
    assert!(
        output.contains("prod/services/till.yaml matches an [[encrypted]] rule, so it is not staged"),
        "{output}"
    );
    assert_eq!(
        fixture
            .repository
            .git(&["status", "--porcelain", "--untracked-files"]),
        "A  prod/treekeeper.toml\n?? prod/services/till.yaml"
    );
    let blob = fixture
        .repository
        .git(&["hash-object", "prod/services/till.yaml"]);
    let objects = fixture
        .repository
        .git(&["cat-file", "--batch-all-objects", "--batch-check"]);
    assert!(!objects.contains(blob.trim()), "git has stored the plaintext");
    let written = std::fs::read_to_string(fixture.repository.path().join("prod/treekeeper.toml")).unwrap();
    for line in [
        "from = \"services\"",
        "separator = \".\"",
        "profiles = [\"prod\"]",
        "recursive = true",
    ] {
        assert!(written.contains(line), "{written}");
    }
}

#[test]
fn file_that_gets_a_skipped_name_keeps_its_znodes() {
    let notes = ("spring/shop.md", "");
    for name in ["spring/fax.ylm", "spring/fax", "spring/.fax.yml"] {
        let fixture = synced("", &[SHOP, FAX, notes, ("spring/crm.yml", "")]);
        push(&fixture, "", &[(name, FAX.1), notes, ("spring/crm.yml", "")]);
        fixture.run("sync").expect(0);
        assert_eq!(services(&fixture), "crm fax", "{name}");
    }
}

#[test]
fn validate_does_not_name_a_deleted_file() {
    let fixture = Fixture::new();
    push(&fixture, "", &[SHOP, FAX]);
    std::fs::remove_file(fixture.repository.path().join(FAX.0)).unwrap();
    assert!(!said(&fixture, "validate .", 0).contains("fax"));
}

#[test]
fn skipped_file_of_one_layer_blocks_the_sync_until_it_is_ignored() {
    for (layer, name) in [
        ("prod", "shop/shop.yml"),
        ("prod", "shop.ylm"),
        ("base", "shop/shop.yml"),
    ] {
        let fixture = Fixture::new();
        fixture.configure("git.path = ['base', 'prod']");
        let push = |more: &str, name: &str| {
            let settings = format!("{MOUNT}{more}");
            let path = |of: &str| format!("{of}/spring/{}", if of == layer { name } else { "shop.yml" });
            fixture.push_files(&[
                ("base/treekeeper.toml", &settings),
                ("prod/treekeeper.toml", &settings),
                (&path("base"), "port: 1\nbase: 1"),
                (&path("prod"), "port: 2\nprod: 1"),
            ]);
        };
        push("", "shop.yml");
        fixture.run("sync").expect(0);

        push("", name);
        let output = said(&fixture, "sync", 3);
        assert!(
            output.contains(&format!("{layer}/spring/{name} is skipped")),
            "{output}"
        );
        assert_eq!(fixture.session().children("/config/shop").len(), 3);

        push(&format!("ignore = ['{name}']"), name);
        fixture.run("sync").expect(0);
        assert_eq!(fixture.session().children("/config/shop").len(), 2);
    }
}

#[test]
fn tree_file_that_hides_a_service_is_named() {
    let fax = ("spring/fax/fax.yml", FAX.1);
    let fixture = synced(RECURSIVE, &[SHOP, fax]);
    push(&fixture, RECURSIVE, &[SHOP, fax, ("spring/fax/old.zk", "/old\n")]);
    for command in ["validate .", "plan", "sync"] {
        let output = said(&fixture, command, 0);
        assert!(output.contains("spring/fax/old.zk makes it a layer"), "{output}");
    }
    assert_eq!(services(&fixture), "fax shop");
}

#[test]
fn first_plan_and_sync_name_the_skipped_files() {
    let fixture = Fixture::new();
    push(
        &fixture,
        "",
        &[SHOP, ("spring/orders.yalm", ""), ("spring/fax/fax.yml", "")],
    );
    for command in ["plan", "sync"] {
        let output = said(&fixture, command, 0);
        assert!(
            output.contains("no mount covers spring/fax/fax.yml, spring/orders.yalm;"),
            "{output}"
        );
    }
    assert!(!said(&fixture, "plan", 0).contains("no mount"));
}

/// Commits the work tree with a symbolic link, or a submodule, in place of this path.
fn commit_link(fixture: &Fixture, path: &str, is_submodule: bool) {
    let repository = &fixture.repository;
    let entry = if is_submodule {
        format!("160000,{},{path}", repository.git(&["rev-parse", "HEAD"]).trim())
    } else {
        let target = repository.git_with(&["hash-object", "-w", "--stdin"], b"../shared");
        format!("120000,{},{path}", target.trim())
    };
    repository.git(&["rm", "-r", "--quiet", "--ignore-unmatch", path]);
    repository.git(&["update-index", "--add", "--cacheinfo", &entry]);
    repository.commit_index("Link");
}

#[test]
fn directory_that_becomes_a_link_or_a_submodule_blocks_the_sync() {
    const PAY: (&str, &str) = ("spring/team/payments/pay.yml", "timeout: 7\n");
    for (path, is_submodule) in [("spring/team/payments", false), ("spring/team", true)] {
        let fixture = synced(RECURSIVE, &[SHOP, PAY]);
        commit_link(&fixture, "spring/other", is_submodule);
        fixture.run("sync").expect(0);

        commit_link(&fixture, path, is_submodule);
        let linked = fixture.repository.git(&["rev-parse", "HEAD"]);
        for command in ["sync", "sync --force", "plan --base HEAD~ --check"] {
            let output = said(&fixture, command, 3);
            assert!(
                output.contains(&format!("{path} is now a symbolic link")),
                "{output}"
            );
        }
        assert_eq!(services(&fixture), "pay shop");

        // The files may move elsewhere in the mount, and leave a link behind.
        push(&fixture, RECURSIVE, &[SHOP, ("spring/billing/pay.yml", PAY.1)]);
        commit_link(&fixture, path, is_submodule);
        fixture.run("sync").expect(0);

        push(&fixture, RECURSIVE, &[SHOP, PAY]);
        fixture.run("sync").expect(0);
        fixture
            .run(&format!("rollback {} --dry-run", linked.trim()))
            .expect(0);

        push(&fixture, "recursive = true\nignore = ['team/']\n", &[SHOP]);
        commit_link(&fixture, path, is_submodule);
        fixture.run("sync").expect(0);
        assert_eq!(services(&fixture), "shop");
    }
}
