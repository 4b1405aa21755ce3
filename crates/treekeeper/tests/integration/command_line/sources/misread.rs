//! A finding that makes a file wrong blocks the commit that introduces it, and no other.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

const SETTINGS: &str = "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\n\
                        [[mount]]\nat = '/config'\nfrom = 'spring'\nlayout = 'leaves'\nprofiles = []\n";
const CONFLICT: &str = "<<<<<<< HEAD\ntv\n=======\ntelevision\n>>>>>>> topic\n";
const CLEAN: [(&str, &str); 5] = [
    ("treekeeper.toml", SETTINGS),
    ("a.zk", "/a\n  n = 1\n"),
    ("m/a.json", "{}"),
    ("spring/shop.properties", "a=1\n"),
    ("value.txt", CONFLICT),
];

/// Returns a file for each kind of finding.
fn faults() -> Vec<(&'static str, String)> {
    let faults = [
        ("m/words.txt", CONFLICT),
        ("m/token", "-----BEGIN AGE ENCRYPTED FILE-----\n"),
        ("m/a.json", "{\"a\": 1,}"),
        (
            "treekeeper.toml",
            &format!("{SETTINGS}ignore = ['*.{{pem,key}}']\n"),
        ),
        ("spring/shop.properties", "a=1\nmime.text/html=html\n"),
        (
            "spring/shop.properties",
            "a=1\n#---\nspring.config.activate.on-profile=default\na=2\n",
        ),
        (
            "spring/till.yml",
            "a: 1\n---\nspring.config.activate.on-profile: '!default'\na: 2\n",
        ),
        ("a.zk", "/a\n  /b\n/a/b/c\n  since = 2026-01-02\n"),
        ("a.zk", "/a\n  'a limit' = 1,000\n"),
        ("a.zk", "/a\r\n  city = 'K\\u00f6ln'\r\n"),
        ("b.zkx", "\u{feff}/a\n  url = \"http:\\/\\/shop\"\n"),
        ("a.zk", "/a\n  password = 1,000\n"),
        ("a.zk", "/a\n  words = @'value.txt'\n"),
    ];
    faults.map(|(name, text)| (name, text.to_owned())).into()
}

/// Commits the clean files with these changes.
fn commit(fixture: &Fixture, changes: &[(&str, &str)]) -> String {
    let is_kept = |(name, _): &&(&str, &str)| changes.iter().all(|(changed, _)| changed != name);
    let files = Vec::from_iter(CLEAN.iter().filter(is_kept).chain(changes).copied());
    fixture.repository.commit(&files)
}

fn review(fixture: &Fixture, base: &str, status: i32) -> String {
    let arguments = [
        "plan",
        "--url",
        &fixture.repository.url(),
        "--base",
        base,
        "--check",
    ];
    let output = Treekeeper::offline().run(&arguments).expect(status);
    output.stdout + &output.stderr
}

#[test]
fn each_finding_blocks_a_sync_and_a_review_with_its_right_spelling() {
    let fixture = Fixture::new();
    let base = commit(&fixture, &[]);
    fixture.said(&["sync"]);

    let mut refusals = String::new();
    for (name, text) in faults() {
        commit(&fixture, &[(name, &text)]);
        let said = fixture.refusal(&["sync"], 3);
        let refusal = said.lines().find(|line| line.starts_with("refused")).unwrap();
        assert!(review(&fixture, &base, 3).contains(refusal.split_once(": ").unwrap().1));
        refusals += &format!("{refusal}\n");
    }
    assert_eq!(fixture.state()["commit"], base);
    assert_snapshot!(refusals, @r#"
    refused[TK1038]: /m/words.txt contains the markers of a merge conflict (line 1); resolve the conflict; if the markers are intended, set `content_warnings = false` in the [[mount]] [TK0584]
    refused[TK1038]: /m/token is encrypted with age, but no [[encrypted]] rule matches its file (line 1); add an [[encrypted]] rule; if the application decrypts the data, set `content_warnings = false` in the [[mount]] [TK0583]
    refused[TK1038]: /m/a.json is not valid JSON: trailing commas are not allowed (line 1); correct the file; if the application reads it as it is, set `content_warnings = false` in the [[mount]] [TK0580]
    refused[TK1038]: treekeeper.toml:10: {pem,key} is not a supported wildcard and is matched literally; write "*.pem", "*.key" [TK0585]
    refused[TK1038]: spring/shop.properties:2: the slash in mime.text/html becomes a level, so the key is read as mime.text.html; write the key that way, or keep it in the application's own file [TK1367]
    refused[TK1038]: spring/shop.properties:3: `profiles = []` drops this document, which Spring applies without an active profile; write `profiles = ["default"]` in the [[mount]] [TK1369]
    refused[TK1038]: spring/till.yml:3: `profiles = []` applies this document, which Spring drops without an active profile; write `profiles = ["default"]` in the [[mount]] [TK1369]
    refused[TK1038]: a.zk:4: this value is evaluated as arithmetic; write '2026-01-02' with quotes; for arithmetic, put spaces around the operators [TK0502]
    refused[TK1038]: a.zk:2: the comma splits this number into a list; write 1000; for a list, put a space after each comma [TK0506]
    refused[TK1038]: a.zk:2: the backslash of this escape stays in the value; write u'\u00f6', or the character itself; to keep the backslash, write \\u00f6 [TK0507]
    refused[TK1038]: b.zkx:2: the backslash of this escape stays in the value; write / alone; to keep the backslash, write \\/ [TK0507]
    refused[TK1038]: a.zk:2: the comma splits this number into a list; write it like 1000; for a list, put a space after each comma [TK0506]
    refused[TK1038]: /a contains the markers of a merge conflict in words (line 1); resolve the conflict; if the markers are intended, indent them [TK0504]
    "#);
}

#[test]
fn forced_finding_stays_a_warning_and_blocks_no_rollback() {
    for (name, text) in faults() {
        let fixture = Fixture::new();
        commit(&fixture, &[]);
        fixture.said(&["sync"]);
        let faulty = commit(&fixture, &[(name, &text)]);
        assert!(
            fixture.said(&["sync", "--force"]).contains("[TK"),
            "{name}: {text}"
        );

        // The finding moves to another line, and its znode is written again.
        let edited = match name {
            "m/a.json" | "m/words.txt" | "m/token" => format!("{text}\n"),
            _ => format!("# moved\n{}", text.trim_start_matches('\u{feff}')),
        };
        commit(&fixture, &[(name, &edited), ("z.zkx", "/a\n  more = 1\n")]);
        review(&fixture, &faulty, 0);
        assert!(fixture.said(&["sync"]).contains("[TK"), "{name}: {text}");

        commit(&fixture, &[]);
        fixture.said(&["sync"]);
        fixture.said(&["rollback", "1"]);
    }
}

#[test]
fn older_finding_excuses_a_move_but_no_further_finding() {
    let fixture = Fixture::new();
    let date = "/a\n  since = 2026-01-02\n";
    commit(&fixture, &[("a.zk", date), ("m/old", CONFLICT)]);
    fixture.said(&["sync", "--force"]);

    for (tree, copy) in [
        ("/a\n  since = 2027-01-02\n", ""),
        ("/a\n  since = 2026-01-02\n  until = 2026-01-02\n", ""),
        (date, CONFLICT),
    ] {
        commit(&fixture, &[("a.zk", tree), ("m/old", CONFLICT), ("m/copy", copy)]);
        fixture.refusal(&["sync"], 3);
    }
    commit(&fixture, &[("a.zk", date), ("m/old", &CONFLICT.repeat(2))]);
    fixture.refusal(&["sync"], 3);
    commit(
        &fixture,
        &[("a.zk", "/a\n /b\n  since = 2026-01-02\n"), ("m/new", CONFLICT)],
    );
    fixture.said(&["sync"]);
}

#[test]
fn cluster_without_a_deployed_commit_compares_with_the_first_parent() {
    let fixture = Fixture::new();
    let faulty = [("m/words.txt", CONFLICT), ("a.zk", "/a\n  n = 1,000\n")];
    commit(&fixture, &faulty);
    fixture.first_refusal(&["sync"], 3);
    commit(&fixture, &[faulty[0], faulty[1], ("README", "")]);
    fixture.first_refusal(&["sync"], 3);

    commit(&fixture, &[faulty[1], ("README", "")]);
    fixture.said(&["sync"]);
    assert_eq!(fixture.session().text("/a"), r#"{"n":[1,0]}"#);
}

#[test]
fn finding_in_data_that_the_plan_does_not_write_is_a_warning() {
    let fixture = Fixture::new();
    commit(&fixture, &[("a.zk", "/a\n  n = 2023\n")]);
    fixture.said(&["sync"]);
    commit(&fixture, &[("a.zk", "/a\n  n = 2026-01-02\n  /b\n")]);
    assert!(fixture.said(&["sync"]).contains("[TK0502]"));
}

#[test]
fn new_unparsable_file_and_exempt_mount_block_nothing() {
    let fixture = Fixture::new();
    commit(&fixture, &[]);
    fixture.said(&["sync"]);
    commit(&fixture, &[("m/template.xml", "#if($a) <a> #end")]);
    assert!(fixture.said(&["sync"]).contains("[TK0580]"));

    let settings = SETTINGS.replace("'files'\n", "'files'\ncontent_warnings = false\n");
    let faults = faults();
    let mut files = Vec::from_iter(faults[..3].iter().map(|(name, text)| (*name, text.as_str())));
    files.push(("treekeeper.toml", &settings));
    commit(&fixture, &files);
    assert!(!fixture.said(&["sync"]).contains("TK05"));
}

#[test]
fn file_that_is_renamed_and_broken_blocks() {
    let fixture = Fixture::new();
    let base = commit(&fixture, &[("m/old.json", r#"{"host": "db-1", "port": 80}"#)]);
    fixture.said(&["sync"]);
    commit(&fixture, &[("m/new/db.json", r#"{"host": "db-1", "port": 80,}"#)]);
    assert!(fixture.refusal(&["sync"], 3).contains("[TK0580]"));
    review(&fixture, &base, 3);

    commit(&fixture, &[("m/template.json", "{{ routes }}")]);
    fixture.said(&["sync"]);
}

#[test]
fn finding_in_an_encrypted_file_blocks_without_quoting_it() {
    let fixture = Fixture::new();
    fixture.configure("[decrypt.test]\nrun = ['cat']\npaths = ['/db/**']\nallow_world_readable = true\n");
    let settings = "[[mount]]\nat = '/db'\nfrom = 'db.properties.enc'\nlayout = 'leaves'\n\
                    [[encrypted]]\nfiles = ['*.enc']\nwith = 'test'\nsuffix = '.enc'\n";
    commit(
        &fixture,
        &[("treekeeper.toml", settings), ("db.properties.enc", "a=1\n")],
    );
    fixture.said(&["sync"]);
    commit(
        &fixture,
        &[
            ("treekeeper.toml", settings),
            ("db.properties.enc", "a=1\nb/c=hidden\n"),
        ],
    );
    let said = fixture.refusal(&["sync"], 3);
    assert!(
        said.contains("db.properties.enc would be misread; validate a decrypted copy [TK1367]"),
        "{said}"
    );
    assert!(!said.contains("b/c") && !said.contains("hidden"), "{said}");
}

#[test]
fn commit_that_only_mounts_a_file_does_not_introduce_its_conflict() {
    let fixture = Fixture::new();
    let unmounted = [
        ("a.zk", "/a\n"),
        ("m/words.txt", CONFLICT),
        ("spring/shop.properties", "a=1\n"),
    ];
    let base = fixture.repository.commit(&unmounted);
    fixture.said(&["sync"]);
    commit(&fixture, &[("m/words.txt", CONFLICT)]);

    assert!(review(&fixture, &base, 0).contains("[TK0584]"));
    fixture.said(&["sync"]);
}

#[test]
fn daemon_holds_the_commit_until_it_is_corrected() {
    let mut fixture = Fixture::for_daemon();
    let first = commit(&fixture, &[]);
    fixture.start_daemon(&["--poll", "400ms"]);
    fixture.wait_for_commit(&first);

    commit(&fixture, &[("a.zk", "/a\n  n = 1,000\n")]);
    treekeeper_testkit::waiting::wait("the refusal", || {
        let (_, status) = treekeeper_testkit::http::request(
            fixture.address(),
            "GET /api/v1/status HTTP/1.1\r\nHost: localhost",
            "",
        )
        .unwrap();
        status.contains("TK0506")
    });
    assert_eq!(fixture.state()["commit"], first);
    let corrected = commit(&fixture, &[("a.zk", "/a\n  n = 1000\n")]);
    fixture.wait_for_commit(&corrected);
}
