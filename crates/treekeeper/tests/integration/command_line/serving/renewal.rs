//! A token that expires while `--wait` waits.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::{APP_FILES, Fixture, SECRET};
use crate::support::foreground::Foreground;

/// Revokes the token during a wait, and returns the exit code.
fn exit_of_wait(is_renewed: bool) -> i32 {
    let mut tokens = Vec::new();
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration_with(|treekeeper| {
            for name in ["old", "new"] {
                let made: serde_json::Value = serde_json::from_str(
                    &treekeeper.stdout(&["token", "new", name, "--role", "admin", "--json"]),
                )
                .expect("JSON");
                tokens.push(["token", "line"].map(|key| made[key].as_str().expect("a text").to_owned()));
            }
            format!(
                "[serve]\ntokens = {:?}\n",
                treekeeper.file("tokens", &tokens[0][1])
            )
        })
        .build();
    let (mut daemon, address) = fixture.serve(&["--sync", "manual"]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let version = || fixture.session().get("/hosts");
    fixture.session().create("/hosts/web", &version());
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    fixture.treekeeper.file("token", &tokens[0][0]);
    let server = format!("http://{address}");
    let waiting = Foreground::start(
        &fixture.treekeeper,
        &["sync", "--wait", "--server", &server, "--token-file", "token"],
    );
    fixture.wait_for_commit(&commit);

    fixture.treekeeper.file("tokens", &tokens[1][1]);
    daemon.signal("-HUP");
    let status = ["status", "--server", &server, "--token-file", "token"];
    wait("the revocation", || fixture.treekeeper.run(&status).status == 1);
    if is_renewed {
        fixture.treekeeper.file("token", &tokens[1][0]);
    }
    fixture.session().set("/hosts/web", &version());
    let (code, _) = waiting.finish();
    daemon.messages_until_ended("-TERM");
    code
}

#[test]
fn wait_succeeds_when_the_token_file_is_renewed() {
    assert_eq!(exit_of_wait(true), 0);
}

#[test]
fn wait_reports_an_unknown_outcome_when_the_token_expires() {
    assert_eq!(exit_of_wait(false), 8);
}
