//! A real forge: a push to Gitea goes live by its webhook, the commit gets its status, and its users sign in.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;
use treekeeper_testkit::http::request;
use treekeeper_testkit::launcher::free_ports;
use treekeeper_testkit::repository::{Repository, text_of};
use treekeeper_testkit::waiting::wait;

use crate::driver::{Browser, Setup};
use crate::parts::{Part, nginx, program, serve};
use crate::support::foreground::Foreground;
use crate::support::keys::Keys;
use crate::support::other_client::OtherClient;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

const SECRET: &str = "correct horse battery staple";
const PASSWORD: &str = "canary-of-a-password";

/// Gitea with the private repository `ada/trees`, and nginx in front of it for TLS.
struct Gitea {
    _parts: [Part; 2],
    home: TempDir,
    keys: Keys,
    /// Gitea's own address.
    plain: String,
    /// The address with TLS.
    secure: String,
    token: String,
}

impl Gitea {
    fn start() -> Gitea {
        Gitea::at(|_, secure| format!("https://127.0.0.1:{secure}/"))
    }

    /// Starts Gitea with the public URL that `root` makes of the plain and the secure port.
    fn at(root: fn(u16, u16) -> String) -> Gitea {
        let (home, keys) = (TempDir::new().unwrap(), Keys::make());
        let [port, secure, other] = [(); 3].map(|()| free_ports(1)[0]);
        let root = root(port, secure);
        // Containers run tests as root, which Gitea must be told to accept.
        let text = format!(
            "I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true\n\
             [server]\nHTTP_ADDR = 127.0.0.1\nHTTP_PORT = {port}\nROOT_URL = {root}\n\
             DISABLE_SSH = true\nOFFLINE_MODE = true\n[database]\nDB_TYPE = sqlite3\n[security]\nINSTALL_LOCK = true\n\
             [webhook]\nALLOWED_HOST_LIST = loopback\n[cron.update_checker]\nENABLED = false\n"
        );
        std::fs::write(home.path().join("app.ini"), text).unwrap();
        let gitea = |arguments: &str| {
            let mut command = Command::new(program("gitea"));
            command
                .env("HOME", home.path())
                .arg("--work-path")
                .arg(home.path());
            command
                .arg("--config")
                .arg(home.path().join("app.ini"))
                .args(arguments.split(' '));
            command
        };
        let run = |arguments: &str| {
            let output = gitea(arguments).output().unwrap();
            assert!(output.status.success(), "{output:?}");
            String::from_utf8(output.stdout)
                .unwrap()
                .lines()
                .last()
                .unwrap_or_default()
                .to_owned()
        };
        run("migrate");
        run(&format!(
            "admin user create --username ada --password {PASSWORD} --email ada@example.com --must-change-password=false"
        ));
        let token = run("admin user generate-access-token --username ada --scopes all --raw");
        let server = Part::start(&mut gitea("web"), port, &home.path().join("gitea.log"));
        let (certificate, key) = keys.client_files();
        let site = format!(
            "ssl_certificate {}; ssl_certificate_key {};\n\
             server {{ listen 127.0.0.1:{secure} ssl; location / {{ proxy_pass http://127.0.0.1:{port}; }}\n\
               location /away/ {{ rewrite ^/away(.*) https://localhost:{other}$1 permanent; }} }}\n\
             log_format credentials 'credentials: $http_authorization';\n\
             server {{ listen 127.0.0.1:{other} ssl; access_log {}/other.log credentials; return 401; }}",
            certificate.display(),
            key.display(),
            home.path().display()
        );
        let gitea = Gitea {
            _parts: [nginx(home.path(), secure, &site), server],
            home,
            keys,
            plain: format!("127.0.0.1:{port}"),
            secure: format!("127.0.0.1:{secure}"),
            token,
        };
        gitea.api(
            "POST /user/repos",
            &json!({"name": "trees", "private": true, "default_branch": "main"}),
        );
        gitea
    }

    fn api(&self, line: &str, body: &Value) -> Value {
        let (line, token) = (line.replace(" /", " /api/v1/"), &self.token);
        let head =
            format!("{line} HTTP/1.0\r\nAuthorization: token {token}\r\nContent-Type: application/json");
        let (status, answer) = request(&self.plain, &head, &body.to_string()).unwrap();
        assert!(status < 300, "{line}: {status} {answer}");
        serde_json::from_str(&answer).unwrap()
    }

    /// Commits and pushes a tree, and returns the commit.
    fn push(&self, repository: &Repository, tree: &str) -> String {
        let commit = repository.commit(&[("app.zk", tree)]);
        let url = format!("http://ada:{PASSWORD}@{}/ada/trees.git", self.plain);
        repository.git(&["push", "--quiet", &url, "main"]);
        commit
    }

    fn treekeeper(&self, connect: &str, path: &str) -> Treekeeper {
        let authority = self.keys.ca_file().display().to_string();
        Treekeeper::new(connect, format!("https://ada:{PASSWORD}@{}{path}", self.secure))
            .with_environment("GIT_SSL_CAINFO", &authority)
            .with_environment("SSL_CERT_FILE", &authority)
    }

    /// Waits until Gitea sums up the statuses of a commit as this.
    fn wait_for(&self, commit: &str, state: &str) {
        wait(state, || {
            let status = self.api(
                &format!("GET /repos/ada/trees/commits/{commit}/status"),
                &Value::Null,
            );
            status["state"] == state && status["total_count"] == 1
        });
    }
}

#[test]
fn pushed_commit_is_deployed_and_gets_a_commit_status() {
    let (gitea, repository, connect) = (Gitea::start(), Repository::new(), Server::shared().chroot());
    let first = gitea.push(&repository, "/app\n  n = 1\n");
    let treekeeper = gitea.treekeeper(&connect, "/ada/trees.git");
    let [secret, token] =
        [("secret", SECRET), ("token", &gitea.token)].map(|(name, text)| treekeeper.file(name, text));
    treekeeper.configure(&format!(
        "[webhook]\nsecret = {{ file = {secret:?} }}\n\
         [commit_status]\nforge = 'gitea'\nurl = 'https://{}'\nrepository = 'ada/trees'\ntoken = {{ file = {token:?} }}\n",
        gitea.secure
    ));
    let (_daemon, address) = serve(&treekeeper, &[]);
    gitea.wait_for(&first, "success");
    let hook =
        json!({"url": format!("http://{address}/hooks/git"), "content_type": "json", "secret": SECRET});
    gitea.api(
        "POST /repos/ada/trees/hooks",
        &json!({"type": "gitea", "active": true, "events": ["push"], "config": hook}),
    );

    gitea.wait_for(&gitea.push(&repository, "/app\n  n = 2\n"), "success");
    let session = OtherClient::connect(&connect);
    assert_eq!(session.text("/app"), r#"{"n":2}"#);
    gitea.wait_for(&gitea.push(&repository, "/app\n  n = (\n"), "failure");

    // A commit that waits and is then overtaken was never deployed.
    session.create("/hosts/one", br#"{"version":"older"}"#);
    let overtaken = gitea.push(&repository, "/app\n  n = 3\n");
    gitea.wait_for(&overtaken, "pending");
    let last = gitea.push(&repository, "/app\n  n = 4\n");
    gitea.wait_for(&last, "pending");
    session.delete("/hosts/one");
    gitea.wait_for(&last, "success");
    gitea.wait_for(&overtaken, "failure");
}

#[test]
fn fetch_follows_a_rename_without_sending_credentials_to_other_hosts() {
    let (gitea, repository, connect) = (Gitea::start(), Repository::new(), Server::shared().chroot());
    gitea.push(&repository, "/app\n  n = 1\n");
    gitea.api("PATCH /repos/ada/trees", &json!({"name": "renamed"}));
    gitea
        .treekeeper(&connect, "/ada/trees.git")
        .run(&["sync"])
        .expect(0);
    assert_eq!(OtherClient::connect(&connect).text("/app"), r#"{"n":1}"#);

    let moved = gitea.treekeeper(&connect, "/away/ada/renamed.git");
    moved.configure("[git]\nretries = 0\n");
    let said = moved.run(&["plan"]).expect(1).stderr;
    assert!(!said.contains(PASSWORD), "{said}");
    let seen = text_of(&gitea.home.path().join("other.log"));
    assert!(
        !seen.is_empty() && seen.lines().all(|line| line == "credentials: -"),
        "{seen}"
    );
}

#[test]
fn group_member_signs_in_with_oidc_and_appears_in_the_audit_log() {
    // For the browser, `localhost` and the daemon's 127.0.0.1 are different sites.
    let gitea = Gitea::at(|port, _| format!("http://localhost:{port}/"));
    let (repository, connect) = (Repository::new(), Server::shared().chroot());
    repository.commit(&[("app.zk", "/app\n  n = 1\n")]);
    let discovery = request(&gitea.plain, "GET /.well-known/openid-configuration HTTP/1.0", "")
        .unwrap()
        .1;
    let issuer = &serde_json::from_str::<Value>(&discovery).unwrap()["issuer"];
    let address = format!("127.0.0.1:{}", free_ports(1)[0]);
    let client = json!({"name": "tk", "confidential_client": true, "redirect_uris": [format!("http://{address}/login/callback")]});
    let client = gitea.api("POST /user/applications/oauth2", &client);
    let treekeeper = Treekeeper::new(&connect, repository.path());
    let secret = treekeeper.file("client", client["client_secret"].as_str().unwrap());
    let session = treekeeper.file("session", SECRET.repeat(2));
    treekeeper.configure(&format!(
        "[serve.oidc]\nissuer = {issuer}\nclient_id = {}\nscopes = ['profile', 'email', 'groups']\n\
         client_secret = {{ file = {secret:?} }}\nsession_secret = {{ file = {session:?} }}\n\
         [[serve.oidc.rule]]\nclaims = {{ groups = 'ops' }}\nrole = 'operator'\n",
        client["client_id"]
    ));
    let mut daemon = Foreground::start_with_messages(&treekeeper, &["serve", "--listen", &address]);
    daemon.line_with("Synced to");

    let browser = Browser::start(Setup::default());
    browser.open(&format!("http://{address}/tree?path=/app"));
    browser.press("Sign in with single sign-on");
    wait("Gitea's form", || browser.has("#user_name"));
    browser.fill("#user_name", "ada");
    browser.fill("#password", PASSWORD);
    browser.click("form button.primary");
    browser.click("#authorize-app");
    wait("the refusal", || {
        browser
            .text()
            .contains("no rule in [serve.oidc] grants ada@example.com a role")
    });

    gitea.api("POST /orgs", &json!({"username": "ops"}));
    browser.press("Sign in with single sign-on");
    wait("the page that was asked for", || {
        browser.address().ends_with("/tree?path=/app")
    });
    browser.press("Stop");
    wait("the form", || browser.has("#reason"));
    browser.fill("#reason", "a drill");
    browser.click("main form button");
    wait("the audit entry", || {
        treekeeper.stdout(&["audit"]).contains("ada@example.com")
    });
    browser.open(&format!("http://{address}/"));
    browser.press("Sign out");
    wait("the sign-in page", || browser.address().ends_with("/login"));
}
