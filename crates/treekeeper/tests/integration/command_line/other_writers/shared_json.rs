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
fn a_key_survives_syncs_repairs_and_a_rollback_to_before_its_declaration() {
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
                .contains("no sync changes it")
        );
        expect(&format!("rollback {first}"), 1);
        fixture.session().set(PATH, br#"{"ttl":7,"pause":true}"#);
        expect(&format!("sync --repair --revision {first}"), 1);
    }
}

#[test]
fn capture_takes_the_other_keys_and_keeps_the_file_readable() {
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
fn data_that_are_not_json_are_neither_written_nor_overwritten() {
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
