//! What must never be printed: values of properties whose names sound secret, and treekeeper's own
//! credentials.

use crate::support::fixture::Fixture;
use crate::support::treekeeper::{Output, Treekeeper};

const CANARY: &str = "canary-7f3a";

/// Secret-looking names, the last only by configuration, with values that must not be seen.
fn tree(suffix: &str) -> String {
    let names = [
        "password",
        "db_passwd",
        "PWD",
        "clientSecret",
        "api_token",
        "credentials",
        "private_key",
        "API_KEY",
    ];
    let lines: String = names
        .iter()
        .map(|name| format!("  {name} = '{CANARY}-{suffix}'\n"))
        .collect();
    format!("/a\n  n = 1\n{lines}  house_number = '{CANARY}-{suffix}'\n")
}

fn assert_silent(what: &str, output: &Output) {
    for (stream, text) in [("stdout", &output.stdout), ("stderr", &output.stderr)] {
        assert!(
            !text.contains(CANARY),
            "{what} tells a secret on {stream}:\n{text}"
        );
    }
}

#[test]
fn a_syntax_error_does_not_print_the_secret_in_its_line() {
    let fixture = Fixture::new();
    let mounts = "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\n[[validate]]\npaths = ['/m/*.xml']\nformat = 'xml'\n";
    let leaves = |name: &str| format!("[[mount]]\nat = '/m'\nfrom = '{name}'\nlayout = 'leaves'\n");
    for (settings, name, text) in [
        (String::new(), "a.zk", "/db\n  conf = {'password'; 'Pl4nt3d'}\n"),
        (String::new(), "a.zk", "/db\n  conf = {'password', 'Pl4nt3d'}\n"),
        (String::new(), "a.zk", "/db\n  conf = {'password: 'Pl4nt3d'}\n"),
        (String::new(), "a.zk", "/db\n  conf = {'token': 'a' Pl4nt3d}\n"),
        (
            leaves("a.json"),
            "a.json",
            "{\"a\": 1,\n \"apiKey\"; \"Pl4nt3d\"}",
        ),
        (leaves("a.yaml"), "a.yaml", "a: 1\npassword: \"a\" Pl4nt3d\n"),
        (leaves("a.properties"), "a.properties", "password=a\\uPl4nt3d\n"),
        (
            mounts.to_owned(),
            "m/a.xml",
            "<a>\n<str name=password>Pl4nt3d</str></a>",
        ),
        (
            mounts.to_owned(),
            "m/a.xml",
            "<a>\n<password Pl4nt3d</password></a>",
        ),
    ] {
        fixture.commit("broken", &[("treekeeper.toml", &settings), (name, text)]);
        for format in ["text", "markdown", "json"] {
            let said = fixture.both(&fixture.treekeeper.run(&["plan", "--format", format]).expect(1));
            assert!(said.contains(name) && !said.contains("Pl4nt3d"), "{said}");
        }
    }
}

#[test]
fn plan_shows_ordinary_settings_and_masks_secret_values() {
    let fixture = Fixture::new();
    fixture.configure("[secrets]\nnot_secret = ['page-token']\n");
    let settings =
        "[[mount]]\nat = '/config/shop'\nfrom = 'a.properties'\nlayout = 'leaves'\nseparator = '.'\n";
    let commit = |text| fixture.commit("next", &[("treekeeper.toml", settings), ("a.properties", text)]);
    commit("db.password=${DB}\nssl.key-store-type=JKS\napi.page-token=a\n");
    fixture.said(&["sync"]);
    commit("db.password=Pl4nt3d\nssl.key-store-type=PKCS12\napi.page-token=next\n");
    for format in ["text", "json"] {
        let plan = fixture.printed(&["plan", "--format", format]);
        assert!(
            plan.contains("PKCS12") && plan.contains("next") && !plan.contains("Pl4nt3d"),
            "{plan}"
        );
    }
}

#[test]
fn secret_values_are_never_printed() {
    let fixture = Fixture::new();
    fixture.configure("[secrets]\nnames = ['house_number']\n");
    let run = |arguments: &[&str], status: i32| {
        let output = fixture
            .treekeeper
            .run(&[arguments, &["-v"]].concat())
            .expect(status);
        assert_silent(&arguments.join(" "), &output);
        output
    };
    fixture.commit("first", &[("a.zk", &tree("one"))]);
    for arguments in [
        &["plan"][..],
        &["plan", "--json"],
        &["sync", "--dry-run"],
        &["plan", "--show-secrets"],
        &["sync"],
    ] {
        run(arguments, 0);
    }
    fixture.commit("second", &[("a.zk", &tree("two"))]);
    let shown = run(&["plan"], 0).stdout;
    assert!(shown.contains("password = ••• (changed, "), "{shown}");
    run(&["plan", "--check", "--out", "plan.json"], 0);
    assert_file_is_silent(&fixture, "plan.json");
    fixture
        .session()
        .set("/a", format!("{{\"password\":\"{CANARY}-by-hand\"}}").as_bytes());
    run(&["apply", "plan.json"], 7);
    run(&["apply", "plan.json", "--json"], 7);
    run(&["plan", "--out", "plan.json", "--json"], 0);
    assert_file_is_silent(&fixture, "plan.json");
    for arguments in [
        &["sync", "--dry-run", "--check"][..],
        &["apply", "plan.json"],
        &["apply", "plan.json", "--force"],
    ] {
        let output = fixture.treekeeper.run(&[arguments, &["-v"]].concat());
        assert_silent(&arguments.join(" "), &output);
    }
    assert!(
        fixture
            .treekeeper
            .stdout(&["get", "/a", "password"])
            .contains("-two")
    );
    fixture
        .session()
        .set("/a", format!("{{\"password\":\"{CANARY}-again\"}}").as_bytes());
    for arguments in [
        &["plan", "--json"][..],
        &["sync", "--dry-run", "--json"],
        &["sync", "--json"],
        &["status"],
        &["status", "--json"],
        &["hosts"],
        &["hosts", "--json"],
        &["lock", "show"],
        &["diff"],
        &["diff", "--json"],
        &["doctor"],
        &["config", "show"],
        &["plan", "--format", "markdown"],
        &["export", "--snapshot", "-"],
        &["blame", "/a"],
        &["blame", "/a", "house_number"],
        &["blame", "/a", "password", "--json"],
        &["history"],
        &["history", "--json"],
        &["rollback", "1"],
        &["unpin"],
        &["unpin", "--json"],
        &["audit", "--json"],
        &["sync"],
    ] {
        run(arguments, 0);
    }
    run(&["set", "/a", &format!("password='{CANARY}-three'")], 0);
    for (arguments, status) in [
        (&["capture", "-v"][..], 1),
        (&["capture", "/a", "-v", "--dry-run"], 0),
        (&["capture", "/a", "--json"], 0),
    ] {
        let output = fixture.treekeeper.run_in(&fixture.repository.path(), arguments);
        assert_silent("capture", &output.expect(status));
    }
    let file = fixture.treekeeper.file("f.zk", tree("four"));
    run(&["import", file.to_str().unwrap(), "--dry-run"], 0);
    run(&["import", file.to_str().unwrap(), "--dry-run", "--json"], 0);
    fixture.commit("third", &[("a.zk", "/a\n")]);
    run(&["plan"], 0);
    run(&["plan", "--json"], 0);
    // The data commands print data: that is what they are for.
    assert!(
        fixture
            .treekeeper
            .stdout(&["get", "/a", "password"])
            .contains(CANARY)
    );
    assert!(fixture.treekeeper.stdout(&["export", "/a"]).contains(CANARY));
    let nested = |suffix: &str| format!("/a\n  deep = {{'list': [{{'token': '{CANARY}-{suffix}'}}]}}\n");
    fixture.commit("nested", &[("a.zk", &nested("one"))]);
    run(&["sync"], 0);
    fixture.commit("nested again", &[("a.zk", &nested("two"))]);
    let shown = run(&["plan", "--out", "plan.json"], 0).stdout;
    assert!(shown.contains("'token': •••"), "{shown}");
    let text = std::fs::read_to_string(fixture.treekeeper.home().join("plan.json")).unwrap();
    assert!(!text.contains(CANARY), "{text}");
    run(&["plan", "--json"], 0);
}

fn assert_file_is_silent(fixture: &Fixture, name: &str) {
    let text = std::fs::read_to_string(fixture.treekeeper.home().join(name)).expect("a plan was saved");
    assert!(!text.contains(CANARY), "{name} holds a secret:\n{text}");
    assert!(text.contains("\"password\":{\"secret\":\""), "{text}");
}

/// The commands whose purpose is printing what they read, or that never read a tree.
const PRINT_DATA: [&str; 7] = ["parse", "tree", "export", "get", "fmt", "resolve", "ln"];
const MEET_NO_SECRET: [&str; 16] = [
    "acl",
    "ls",
    "activity",
    "agent",
    "hosts",
    "token",
    "monitor",
    "resume",
    "pause",
    "stop",
    "demo",
    "dev-server",
    "explain",
    "completions",
    "man",
    "help",
];
/// The commands that are tested here, or in the tests of `fleet` and `collections`.
const LOOKED_AT: [&str; 26] = [
    "collections",
    "fleet",
    "approve",
    "promote",
    "reject",
    "retry",
    "init",
    "audit",
    "sync",
    "plan",
    "apply",
    "status",
    "history",
    "rollback",
    "unpin",
    "lock",
    "validate",
    "import",
    "set",
    "blame",
    "diff",
    "doctor",
    "config",
    "serve",
    "restore",
    "capture",
];

#[test]
fn every_command_is_classified_for_secret_leak_tests() {
    let help = Treekeeper::offline().stdout(&["help", "commands"]);
    let names = super::reference::listed(&help);
    let known = [&PRINT_DATA[..], &MEET_NO_SECRET, &LOOKED_AT].concat();
    for name in names.iter().map(String::as_str) {
        assert!(
            known.contains(&name),
            "does `{name}` print secrets? run it in a test here with the canary, and list it"
        );
    }
}

#[test]
fn diagnostics_redact_secrets_in_source_lines() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let bad = [
        format!("/a\n  password = '{CANARY}\n"),
        format!("/a\n  password = {CANARY}\n"),
        format!("/a\n  password = open('{CANARY}')\n"),
        format!("/a\n  password = '{CANARY}'\n  password = '{CANARY}'\n"),
        format!("/a\n  x = 1\n    password = '{CANARY}'\n"),
        format!("password = '{CANARY}'\n/a\n"),
        format!("/a\n  api_token = '{CANARY}' + 1\n"),
        format!("/a\n  password: {CANARY}\n"),
        format!("/a\n  secret = ['{CANARY}', \n"),
    ];
    for text in &bad {
        fixture.commit("bad", &[("a.zk", text)]);
        for arguments in [&["sync", "-v"][..], &["sync", "--json"], &["plan", "--json"]] {
            assert_silent(text, &fixture.treekeeper.run(arguments).expect(1));
        }
        let file = fixture.treekeeper.file("bad.zk", text);
        for command in ["validate", "parse", "import"] {
            let output = fixture
                .treekeeper
                .run(&[command, file.to_str().unwrap()])
                .expect(1);
            assert_silent(&format!("{command} of {text}"), &output);
        }
        let output = fixture
            .treekeeper
            .run(&["validate", "--json", file.to_str().unwrap()])
            .expect(1);
        assert_silent(text, &output);
    }
    fixture.commit(
        "overlaid",
        &[
            ("a.zk", "/a\n"),
            ("b.zkx", &format!("/a\n  password = '{CANARY}-b'\n")),
            ("c.zkx", &format!("/a\n  password = '{CANARY}-c'\n")),
        ],
    );
    assert_silent("two overlays", &fixture.treekeeper.run(&["sync"]).expect(1));
    for value in [
        format!("'{CANARY}"),
        CANARY.to_owned(),
        format!("open('{CANARY}')"),
        format!("'{CANARY}' % 1"),
    ] {
        let output = fixture
            .treekeeper
            .run(&["set", "/a", &format!("password={value}")])
            .expect(64);
        assert_silent("set", &output);
    }
}

#[test]
fn url_credentials_are_never_printed() {
    let fixture = Fixture::new();
    fixture.configure("[git]\nretry_pause = '1ms'\n");
    for url in [
        format!("https://jim:{CANARY}@127.0.0.1:1/trees.git"),
        format!("https://{CANARY}@127.0.0.1:1/trees.git"),
        format!("http://jim:{CANARY}@127.0.0.1:1/trees.git"),
        format!("git://jim:{CANARY}@127.0.0.1:1/trees.git"),
        format!("ftp://jim:{CANARY}@127.0.0.1:1/trees.git"),
        format!("https://jim:{CANARY}@127.0.0.1:1/trees.git?token={CANARY}"),
    ] {
        let output = fixture.treekeeper.run(&["sync", "-v", "--url", &url]).expect(1);
        assert_silent(&url, &output);
    }
    for url in [
        format!("https://ci:gl/{CANARY}@127.0.0.1:1/trees.git"),
        format!("https:/ci:{CANARY}@127.0.0.1:1/trees.git"),
        format!("https//ci:{CANARY}@127.0.0.1:1/trees.git"),
        format!("ci:{CANARY}@127.0.0.1:trees.git"),
    ] {
        for command in [
            "plan --format markdown",
            "doctor",
            "doctor --json",
            "config show",
            "status",
        ] {
            let arguments: Vec<_> = command.split(' ').chain(["-v", "--url", &url]).collect();
            assert_silent(&url, &fixture.treekeeper.run(&arguments));
        }
    }
    let mirrors = walk(fixture.treekeeper.home());
    assert!(!mirrors.iter().any(|path| path.contains(CANARY)), "{mirrors:?}");
}

#[test]
fn zookeeper_credentials_are_never_printed() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let environment = Treekeeper::new(fixture.connect(), fixture.repository.path())
        .with_environment("ZK_SECRET", &format!("keeper:{CANARY}"));
    let secret = environment.file("secret", format!("keeper:{CANARY}\n"));
    let by_variable = environment.file("env.toml", "[auth.digest]\nenv = 'ZK_SECRET'\n");
    let by_file = environment.file(
        "file.toml",
        format!("[auth.digest]\nfile = '{}'\n", secret.display()),
    );
    let inline = environment.file("inline.toml", format!("[auth]\ndigest = 'keeper:{CANARY}'\n"));
    let unset = environment.file("unset.toml", "[auth.digest]\nenv = 'ABSENT'\n");
    let mangled = environment.file("m", CANARY);
    let mangled = environment.file(
        "mangled.toml",
        format!("[auth.sasl]\nfile = '{}'\n", mangled.display()),
    );
    for config in [&by_variable, &by_file] {
        let config = config.to_str().unwrap();
        for arguments in [
            &["sync"][..],
            &["status"],
            &["plan"],
            &["tree"],
            &["lock", "show"],
            &["stop"],
            &["resume"],
        ] {
            let output = environment
                .run(&[arguments, &["-v", "--config", config]].concat())
                .expect(0);
            assert_silent(&arguments.join(" "), &output);
        }
    }
    for config in [&inline, &unset, &mangled] {
        let output = environment
            .run(&["sync", "-v", "--config", config.to_str().unwrap()])
            .expect(1);
        assert_silent(&config.display().to_string(), &output);
    }
}

/// Returns every path below a directory.
fn walk(directory: &std::path::Path) -> Vec<String> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        found.push(path.display().to_string());
        if path.is_dir() && !path.is_symlink() {
            found.extend(walk(&path));
        }
    }
    found
}
