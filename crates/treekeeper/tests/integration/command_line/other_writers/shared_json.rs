//! The keys that `[ownership.json]` leaves to an application are never drift, and survive every write.

use serde_json::json;

use crate::support::fixture::Fixture;

const PATH: &str = "/pg/config";
const DECLARATION: &str = "[ownership.json]\n'/*/config' = ['pause']\n";

fn commit(fixture: &Fixture, on_drift: &str, declaration: &str, ttl: &str) -> String {
    let settings = format!(
        "on_drift = '{on_drift}'\n[[mount]]\nat = '{PATH}'\nfrom = 'pg.json'\nlayout = 'files'\n{declaration}"
    );
    fixture.commit(
        ttl,
        &[
            ("treekeeper.toml", &settings),
            ("pg.json", &format!("{{\n  \"ttl\": {ttl}\n}}\n")),
        ],
    )
}

#[test]
fn application_owned_key_survives_sync_repair_and_rollback() {
    for on_drift in ["overwrite", "never-overwrite"] {
        let fixture = Fixture::new();
        let first = commit(&fixture, on_drift, "", "1");
        fixture.run("sync").expect(0);
        let expect = |command: &str, ttl: u8| {
            fixture.run(command).expect(0);
            assert_eq!(
                fixture.session().json(PATH),
                json!({"pause": true, "ttl": ttl}),
                "{command}"
            );
            fixture.run("diff --exit-code").expect(0);
        };

        fixture.session().set(PATH, br#"{"ttl":1,"pause":true}"#);
        commit(&fixture, on_drift, DECLARATION, "2");
        expect("sync", 2);
        for key in ["", "ttl"] {
            let blamed = fixture
                .run(format!("blame --json {PATH} {key}").trim())
                .expect(0)
                .stdout;
            assert_eq!(
                serde_json::from_str::<serde_json::Value>(&blamed).unwrap()["live"],
                "same"
            );
        }
        assert!(
            fixture
                .printed(&["blame", PATH, "pause"])
                .contains("no sync changes this property")
        );
        expect(&format!("rollback {first}"), 1);
        fixture.session().set(PATH, br#"{"ttl":7,"pause":true}"#);
        expect(&format!("sync --repair --revision {first}"), 1);
    }
}

#[test]
fn capture_skips_application_owned_keys_and_keeps_json_formatting() {
    let fixture = Fixture::new();
    commit(&fixture, "never-overwrite", DECLARATION, "1");
    fixture.run("sync").expect(0);
    fixture.session().set(PATH, br#"{"ttl":7,"pause":true}"#);
    fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &["capture"])
        .expect(0);
    assert_eq!(
        std::fs::read_to_string(fixture.repository.path().join("pg.json")).unwrap(),
        "{\n  \"ttl\": 7\n}\n"
    );
}

#[test]
fn invalid_json_in_git_or_zookeeper_blocks_sync() {
    let fixture = Fixture::new();
    commit(&fixture, "overwrite", DECLARATION, "1");
    fixture.run("sync").expect(0);
    std::fs::write(fixture.repository.path().join("pg.json"), "\u{feff}{}").unwrap();
    let output = fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &["validate"])
        .expect(1);
    assert!(output.stderr.contains("byte order mark"), "{}", output.stderr);
    commit(&fixture, "overwrite", DECLARATION, "2,");
    assert!(fixture.run("sync").expect(1).stderr.contains("not a JSON object"));

    fixture.session().set(PATH, b"pause: true");
    commit(&fixture, "overwrite", DECLARATION, "2");
    assert!(fixture.run("sync").expect(3).stderr.contains("TK1028"));
    fixture.run(&format!("sync --overwrite {PATH}")).expect(0);
}

#[test]
fn drift_in_an_unchanged_key_is_kept_without_failing_the_commit() {
    for on_drift in ["keep", "never-overwrite"] {
        let fixture = Fixture::new();
        fixture.configure(&format!(
            "on_drift = '{on_drift}'\n[health]\nrun = ['true']\nperiod = '0s'"
        ));
        commit(&fixture, "overwrite", DECLARATION, r#"{"a": 1, "b": 1}"#);
        fixture.run("sync --wait").expect(0);
        fixture.session().set(PATH, br#"{"ttl":{"a":1,"c":3}}"#);

        commit(&fixture, "overwrite", DECLARATION, r#"{"a": 2, "b": 1}"#);
        for (command, a) in [("sync --wait", 2), ("rollback 1", 1)] {
            let said = fixture.both(&fixture.run(command).expect(0));
            assert!(
                said.contains("drift is kept") && !said.contains("conflict"),
                "{said}"
            );
            assert_eq!(fixture.session().json(PATH), json!({"ttl": {"a": a, "c": 3}}));
        }
    }
}

#[test]
fn edit_of_a_removed_object_is_refused_and_rollback_does_not_recreate_it() {
    let fixture = Fixture::new();
    for value in [r#"{"a": 1}"#, r#"{"a": 2}"#] {
        commit(&fixture, "never-overwrite", DECLARATION, value);
        fixture.run("sync").expect(0);
    }
    fixture.session().set(PATH, b"{}");
    commit(&fixture, "never-overwrite", DECLARATION, r#"{"a": 3}"#);
    fixture.run("sync").expect(3);
    assert!(fixture.run("rollback 1").expect(0).stderr.contains(""));
    assert_eq!(fixture.session().json(PATH), json!({}));
}

#[test]
fn restore_writes_application_owned_keys_only_from_a_deletion_backup() {
    let fixture = Fixture::new();
    commit(&fixture, "overwrite", DECLARATION, "1");
    fixture.run("sync").expect(0);
    fixture.session().set(PATH, br#"{"ttl":7,"pause":true}"#);
    fixture.run("sync --repair").expect(0);
    fixture.commit_with_settings("gone", "/app\n", DECLARATION);
    fixture.run("sync --prune-roots").expect(0);
    fixture.run("rollback 1").expect(0);

    for (live, backup, expected) in [
        (json!({}), 2, json!({"ttl": 7})),
        (json!({}), 3, json!({"ttl": 1, "pause": true})),
        (json!({"pause": false}), 3, json!({"ttl": 1, "pause": false})),
    ] {
        fixture.session().set(PATH, live.to_string().as_bytes());
        fixture.run(&format!("restore {backup}")).expect(0);
        assert_eq!(fixture.session().json(PATH), expected);
    }
    assert!(
        fixture
            .run("restore 2 --url /no/such/repository")
            .expect(0)
            .stderr
            .contains("[ownership.json]")
    );
}

#[test]
fn failed_value_is_detected_despite_application_keys_or_whitespace() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", "rollback"));
    fixture.session().create("/pg", b"");
    fixture.session().create(PATH, br#"{"ttl":1}"#);
    fixture.push(1);
    fixture.run("sync --wait").expect(0);

    commit(&fixture, "overwrite", DECLARATION, "2");
    fixture.run("sync --no-wait").expect(0);
    fixture.session().set(PATH, br#"{"ttl":2,"pause":true}"#);
    fixture.run("sync --wait").expect(9);
    assert_eq!(fixture.session().json(PATH), json!({"ttl": 1, "pause": true}));

    commit(&fixture, "overwrite", DECLARATION, "  2");
    fixture.run("sync").expect(3);
}
