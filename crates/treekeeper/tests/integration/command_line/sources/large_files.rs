//! Files above the default `jute.maxbuffer`.

use crate::support::commands::scene::Scene;
use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;

const MOUNT: (&str, &str) = (
    "treekeeper.toml",
    "[[mount]]\nat = '/app'\nfrom = 'app'\nlayout = 'files'\n",
);
const RAISED: &str = "[limits]\njute_maxbuffer = 3000000\n";

#[test]
fn one_setting_lets_a_large_file_be_synced_backed_up_and_restored() {
    let host = Scene::new();
    host.configure(RAISED);
    let mut server = Foreground::start(&host.treekeeper, &["dev-server", "--listen", "127.0.0.1:0"]);
    let line = server.line_with("memkeeper serves at ");
    let scene = Scene::on(line.split(' ').nth(3).unwrap());
    let live = "a".repeat(1_200_000);
    scene.session.create("/app", b"");
    scene.session.create("/app/model", live.as_bytes());
    let committed = "b".repeat(1_200_000);
    scene.commit("first", &[MOUNT, ("app/model", &committed), ("app/small", "1")]);
    assert!(scene.refusal(&["sync"], 1).contains("limits.jute_maxbuffer"));

    scene.configure(RAISED);
    scene.said(&["sync"]);
    assert!(scene.session.get("/app/model") == committed.as_bytes());
    scene.said(&["doctor"]);
    scene.said(&["restore", "1", "--quiet"]);
    assert!(scene.session.get("/app/model") == live.as_bytes());
}

#[test]
fn a_limit_above_that_of_the_server_changes_nothing() {
    let scene = Scene::synced(&[MOUNT, ("app/small", "1")]);
    scene.configure(RAISED);
    let large = "b".repeat(1_200_000);
    for small in ["1", "2"] {
        scene.commit("large", &[MOUNT, ("app/model", &large), ("app/small", small)]);
        let error = scene.refusal(&["sync"], 1);
        assert!(
            error.contains("the servers drop requests of") && error.contains("jute_maxbuffer"),
            "{error}"
        );
    }
    assert!(
        scene
            .treekeeper
            .run(&["doctor"])
            .expect(1)
            .stdout
            .contains("jute_maxbuffer")
    );
}

#[test]
fn the_dev_server_starts_before_its_configuration_is_written() {
    let machine = Treekeeper::offline().with_environment("TREEKEEPER_CONFIG", "later.toml");
    let mut server = Foreground::start(&machine, &["dev-server", "--listen", "127.0.0.1:0"]);
    assert!(server.line_with("memkeeper serves at ").contains("127.0.0.1:"));
}
