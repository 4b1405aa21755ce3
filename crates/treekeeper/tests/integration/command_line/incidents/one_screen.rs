//! Tests that `status` shows one decision, and leaves the rest to `-v`.

use crate::support::fixture::Fixture;

/// Returns a cluster whose second commit has failed its health check.
fn failed(on_failure: &str) -> Fixture {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", on_failure));
    fixture.push(1);
    fixture.run("sync --wait").expect(0);
    fixture.push(0);
    fixture.run("sync --wait").expect(9);
    fixture
}

/// Returns the rows with this label.
fn rows<'a>(status: &'a str, label: &str) -> Vec<&'a str> {
    let texts = status.lines().filter_map(|line| line.strip_prefix(label));
    texts.map(str::trim_start).collect()
}

#[test]
fn failure_with_a_hold_and_drift_fits_on_one_screen() {
    for on_failure in ["report", "rollback"] {
        let fixture = failed(on_failure);
        fixture
            .run("pause --sync --until 2h --reason load-test")
            .expect(0);
        fixture.run("set /app manual=1").expect(0);
        fixture.push(2);

        let status = fixture.run("status --fetch").stdout;
        let all = fixture.run("status -v");
        let (shown, steps) = (rows(&status, "next"), rows(&all.stdout, "next"));
        assert!(shown.len() <= 3 && shown[0] == steps[0], "{status}");
        let more = format!("{} other steps; -v shows all", steps.len() - shown.len());
        assert_eq!(rows(&status, "more"), [more], "{status}");
        assert_eq!(all.stderr, "");

        let pause = rows(&status, "paused").concat();
        assert!(
            pause.ends_with("load-test; to lift it: `treekeeper resume --sync`"),
            "{status}"
        );
        assert_eq!(
            (rows(&status, "failed").len(), rows(&status, "drift").len()),
            (1, 1),
            "{status}"
        );
        let (_, screen) = fixture.treekeeper.run_on_terminal("status", "");
        assert!(screen.lines().count() <= 24, "{screen}");
    }
}

#[test]
fn pushed_fix_is_offered_beside_the_rollback() {
    let fixture = failed("stop");
    fixture.push(2);

    let status = fixture.run("status --fetch").stdout;
    let steps = rows(&status, "next");
    assert!(steps[0].starts_with("roll back to"), "{status}");
    assert!(
        steps[1].starts_with("if the commit contains the fix, deploy"),
        "{status}"
    );
    let stop = rows(&status, "stopped").concat();
    assert!(
        stop.ends_with("leaves the failed commit live: `treekeeper resume`"),
        "{status}"
    );
}
