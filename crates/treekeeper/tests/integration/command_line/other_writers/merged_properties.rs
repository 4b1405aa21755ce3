//! The properties of a tree file are merged by key.

use crate::support::fixture::Fixture;

const SCHEMA: &str = r#"{"properties": {"enabled": {"type": "boolean"}}}"#;

fn commit(fixture: &Fixture, percent: u32, mode: &str) {
    let tree = format!("/flags\n  enabled = True\n  percent = {percent}\n");
    let settings = format!(
        "on_drift = '{mode}'\n[[validate]]\npaths = ['/flags']\nformat = 'json'\nschema = 'flags.json'\n"
    );
    fixture.repository.commit(&[
        ("a.zk", &tree),
        ("treekeeper.toml", &settings),
        ("flags.json", SCHEMA),
    ]);
}

/// Deploys 10 and then 90 percent, and writes the znode by hand.
fn edited(mode: &str, live: &str) -> Fixture {
    let fixture = Fixture::new();
    for percent in [10, 90] {
        commit(&fixture, percent, mode);
        fixture.run("sync").expect(0);
    }
    fixture.write("/flags", live);
    fixture
}

#[test]
fn rollback_undoes_only_the_keys_of_its_commits() {
    let whole = r#"{"enabled":true,"percent":10}"#;
    for (mode, live, expected) in [
        (
            "keep",
            r#"{"enabled":false,"percent":90}"#,
            r#"{"enabled":false,"percent":10}"#,
        ),
        (
            "never-overwrite",
            r#"{"enabled":false,"percent":50}"#,
            r#"{"enabled":false,"percent":10}"#,
        ),
        (
            "refuse",
            r#"{"enabled":false,"percent":90}"#,
            r#"{"enabled":false,"percent":10}"#,
        ),
        ("overwrite", r#"{"enabled":false,"percent":90}"#, whole),
        ("never-overwrite", r#"{"enabled":"no","percent":90}"#, whole),
        ("never-overwrite", "off", whole),
    ] {
        let fixture = edited(mode, live);
        fixture.run("rollback 1").expect(0);
        assert_eq!(fixture.session().text("/flags"), expected, "{mode}, {live}");
    }
}

#[test]
fn conflict_is_a_key_that_both_sides_changed() {
    let fixture = edited("never-overwrite", r#"{"enabled":false,"percent":90}"#);
    commit(&fixture, 20, "never-overwrite");
    assert!(
        fixture
            .printed(&["plan"])
            .contains("drift is kept at /flags (enabled)")
    );
    fixture.run("sync").expect(0);

    fixture.write("/flags", r#"{"enabled":false,"percent":0}"#);
    commit(&fixture, 30, "never-overwrite");
    fixture.run("sync").expect(3);
}

#[test]
fn kept_key_delays_no_verdict() {
    let fixture = edited("keep", r#"{"enabled":false,"percent":90}"#);
    fixture.configure("[health]\nrun = ['true']\nevery = '100ms'\nperiod = '200ms'\n");
    commit(&fixture, 20, "keep");
    fixture.run("sync --wait --wait-timeout 30s").expect(0);
}
