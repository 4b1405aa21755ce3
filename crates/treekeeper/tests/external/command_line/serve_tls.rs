//! `--server` over TLS, for people without access to ZooKeeper.

use crate::support::fixture::{APP_FILES, Fixture, RARELY};
use crate::support::foreground::Foreground;
use crate::support::keys::Keys;
use crate::support::treekeeper::Treekeeper;
use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

#[test]
fn cli_reaches_the_daemon_over_tls_without_zookeeper_access() {
    let fixture = Fixture::for_daemon();
    let token = fixture.token("ada --role admin");
    let keys = Keys::make();
    let (certificate, key) = keys.client_files();
    let certificate = certificate.display().to_string();
    let key = key.display().to_string();
    let arguments = [
        "serve",
        "--listen",
        "127.0.0.1:0",
        "--poll",
        RARELY,
        "--tokens",
        "tokens",
        "--tls-certificate",
        &certificate,
        "--tls-key",
        &key,
    ];
    let mut daemon = Foreground::start_with_messages(&fixture.treekeeper, &arguments);
    let line = daemon.line_with("treekeeper serves https://127.0.0.1:");
    let port = line.rsplit(':').next().expect("a port");
    let server = format!("https://localhost:{port}");
    let ca = keys.ca_file().display().to_string();
    let person = Treekeeper::offline().with_environment("TREEKEEPER_TOKEN", &token);
    let run = |command: &[&str], status| {
        let asked = ["--server", &server, "--server-ca", &ca];
        let output = person.run(&[command, &asked].concat()).expect(status);
        let commit = fixture.repository.git(&["rev-parse", "HEAD"]);
        (output.stdout + &output.stderr)
            .replace(&format!(" --server {server} --server-ca {ca}"), " FLAGS")
            .replace(&commit, "COMMIT")
            .replace(&commit[..12], "SHORT")
    };
    wait("the first look", || run(&["status"], 0).contains("state     ok"));
    let status = run(&["status", "--exit-code"], 0);
    let shown: Vec<&str> = status
        .lines()
        .map(|line| {
            line.split(" by ")
                .next()
                .unwrap_or(line)
                .split(" (fetched")
                .next()
                .unwrap_or(line)
        })
        .collect();
    assert_snapshot!(shown.join("\n"), @r#"
    At version SHORT.
    state     ok
    deployed  SHORT "Edit"
    branch    main, up to date
    "#);
    fixture.session().set("/app", b"{\"n\":7}");
    for (command, status, line) in [
        ("plan", 0, "drift is kept at /app\n"),
        ("diff", 2, "~ n: live 7, git 1\n"),
    ] {
        let shown = run(&[command, "--exit-code"], status);
        assert!(shown.contains(line), "{shown}");
    }
    assert_snapshot!(run(&["stop", "--reason", "fire"], 0), @"
    ALL STOP: syncs are blocked.
    hint: `treekeeper resume FLAGS` lifts the stop
    ");
    wait("the stop", || run(&["status"], 0).contains("ALL STOP"));
    run(&["status", "--exit-code"], 5);
    assert_snapshot!(run(&["resume"], 0), @"Resumed at SHORT.");
    assert!(run(&["sync", "--dry-run"], 0).contains("Already at SHORT"));
    assert!(run(&["activity"], 0).contains("(by ada)"));
    let stranger = Treekeeper::offline().run(&["status", "--server", &server, "--server-ca", &ca]);
    assert_snapshot!(stranger.expect(1).stderr, @"
    error: a token is required
    hint: pass a token with `--token-file FILE` or TREEKEEPER_TOKEN; the daemon's operator can create a token with `token new` and add it to the tokens file
    ");
}

#[test]
fn refused_certificates_of_a_recipient_are_explained_in_words() {
    let keys = Keys::make();
    let ca = keys.ca_file();
    for ((certificate, key), words) in [
        ((ca.clone(), ca.with_extension("key")), "it is a CA's certificate"),
        (keys.client_files(), "it is not signed by a trusted CA"),
    ] {
        // Any HTTPS server will do as the recipient.
        let recipient = Fixture::for_daemon();
        let [certificate, key] = [certificate, key].map(|file| file.display().to_string());
        let tls = ["--tls-certificate", &certificate, "--tls-key", &key];
        let arguments = [&["serve", "--listen", "127.0.0.1:0", "--poll", RARELY], &tls[..]].concat();
        let mut server = Foreground::start_with_messages(&recipient.treekeeper, &arguments);
        let line = server.line_with("treekeeper serves https://127.0.0.1:");
        let port = line.rsplit(':').next().expect("a port");

        let fixture = Fixture::builder().files(APP_FILES).build();
        let url = fixture
            .treekeeper
            .file("url", format!("https://localhost:{port}/hook"));
        fixture.configure(&format!("[[notify]]\nslack = {{ file = {url:?} }}\n"));
        let (mut daemon, _) = fixture.serve(&["--poll", RARELY]);
        let warning = daemon.line_with("cannot notify");
        assert!(warning.contains(words), "{warning}");
    }
}
