//! Files above the default `jute.maxbuffer`.

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;

const MOUNT: (&str, &str) = (
    "treekeeper.toml",
    "[[mount]]\nat = '/app'\nfrom = 'app'\nlayout = 'files'\n",
);
const RAISED: &str = "[limits]\njute_maxbuffer = 3000000\n";

#[test]
fn raised_jute_maxbuffer_allows_syncing_and_restoring_a_large_file() {
    let host = Fixture::new();
    host.configure(RAISED);
    let mut server = Foreground::start(&host.treekeeper, &["dev-server", "--listen", "127.0.0.1:0"]);
    let line = server.line_with("memkeeper serves at ");
    let fixture = Fixture::builder().on(line.split(' ').nth(3).unwrap()).build();
    let live = "a".repeat(1_200_000);
    fixture.session().create("/app", b"");
    fixture.session().create("/app/model", live.as_bytes());
    let committed = "b".repeat(1_200_000);
    fixture.commit("first", &[MOUNT, ("app/model", &committed), ("app/small", "1")]);
    assert!(fixture.refusal(&["sync"], 1).contains("limits.jute_maxbuffer"));

    fixture.configure(RAISED);
    fixture.said(&["sync"]);
    assert!(fixture.session().get("/app/model") == committed.as_bytes());
    fixture.said(&["doctor"]);
    fixture.said(&["restore", "1", "--quiet"]);
    assert!(fixture.session().get("/app/model") == live.as_bytes());
}

#[test]
fn sync_fails_when_jute_maxbuffer_exceeds_the_server_limit() {
    let fixture = Fixture::synced(&[MOUNT, ("app/small", "1")]);
    fixture.configure(RAISED);
    let large = "b".repeat(1_200_000);
    for small in ["1", "2"] {
        fixture.commit("large", &[MOUNT, ("app/model", &large), ("app/small", small)]);
        let error = fixture.refusal(&["sync"], 1);
        assert!(
            error.contains("the servers drop requests of") && error.contains("jute_maxbuffer"),
            "{error}"
        );
    }
    assert!(
        fixture
            .treekeeper
            .run(&["doctor"])
            .expect(1)
            .stdout
            .contains("jute_maxbuffer")
    );
}

#[test]
fn dev_server_starts_without_its_configuration_file() {
    let machine = Treekeeper::offline().with_environment("TREEKEEPER_CONFIG", "later.toml");
    let mut server = Foreground::start(&machine, &["dev-server", "--listen", "127.0.0.1:0"]);
    assert!(server.line_with("memkeeper serves at ").contains("127.0.0.1:"));
}
