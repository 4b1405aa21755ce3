//! A token that is limited to stages learns no name of the other stages, and halts none of their rollouts.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::{Value, json};
use treekeeper_testkit::proxy::{Counted, Fate, Proxy, Script};
use treekeeper_testkit::waiting::wait;

use super::staged::staged;
use crate::command_line::incidents::unreadable_hosts::{hide, reveal};
use crate::support::fixture::Fixture;
use crate::support::requests::{get, request};

const CLUSTERS: [&str; 3] = ["dev-1", "prod-1", "prod-2"];
const PAUSES: &str = "/treekeeper/pauses";

/// Values in znodes, which every reader gets unchanged. The health check fails for the last two.
const USERS_TEXT: &str = "dev-1 and prod-1";
const BAD_IN_DEV: &str = "bad-dev";
const BAD_IN_PROD: &str = "bad-only-prod-1";

/// The pages of a cluster and of the fleet; the routes of the API come from its OpenAPI description.
const CLUSTER_PAGES: &str = "/ /plan /drift /tree /hosts /history /history/1 /activity /metrics /nothing \
    /orders/abort /orders/drain /orders/heal /orders/pause /orders/remove-host /orders/resume /orders/retry \
    /orders/rollback /orders/stop /orders/sync /orders/unpause /orders/unpin";
const FLEET_PAGES: &str = "/ /metrics /nothing /fleet /fleet/commit /fleet/pause /fleet/unpause /fleet/approve /fleet/promote \
    /fleet/reject /fleet/retry /fleet/rollback /fleet/stop /fleet/resume /fleet/unpin";

/// A fleet whose stage prod needs approvals, with a daemon that needs tokens.
struct Fleet {
    fixture: Fixture,
    /// The admin of all stages.
    root: User,
    dev: User,
    prod: User,
}

/// An admin with a token.
struct User {
    stage: &'static str,
    token: String,
    /// The stage whose name, which its clusters' names begin with, the user must never see.
    hidden: Option<&'static str>,
}

impl Fleet {
    fn new() -> Fleet {
        let fixture = staged(
            &CLUSTERS,
            "period = '0s'\nfailures = 2\non_failure = 'rollback'",
            "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n",
        );
        let user = |options: &str, stage, hidden| User {
            stage,
            token: fixture.token(&format!("{options} --role admin")),
            hidden,
        };
        let mut fleet = Fleet {
            root: user("root", "", None),
            dev: user("dana --stage dev", "dev", Some("prod")),
            prod: user("pia --stage prod", "prod", Some("dev")),
            fixture,
        };
        fleet.reconfigure("name = 'prod'\n", "name = 'prod'\napprove = true\n");
        fleet.wait_for(&fleet.root, "fleet", "prod: Up to date");
        fleet
    }

    /// Replaces a text in the configuration, and restarts the daemon.
    fn reconfigure(&mut self, old: &str, new: &str) {
        let home = self.fixture.treekeeper.home();
        let text = std::fs::read_to_string(home.join(".config/treekeeper/treekeeper.toml")).unwrap();
        self.fixture.configure(&text.replace(old, new));
        self.fixture
            .start_daemon(&["--poll", "400ms", "--tokens", "tokens"]);
    }

    /// Restarts the daemon with a cluster behind a proxy that lets no client through.
    fn cut(&mut self, cluster: &str) -> Proxy {
        let script = Script {
            counted: Counted::Frames,
            fates: [(0, Fate::BeforeAndDark)].into(),
            ..Script::default()
        };
        let connect = self.fixture.clusters[cluster].connect.clone();
        let proxy = Proxy::start_with(&connect, script);
        self.reconfigure(&format!("{connect:?}"), &format!("{:?}", proxy.connect(&connect)));
        proxy
    }

    /// Runs a command through the daemon, and returns its exit code and all of its output.
    fn run(&self, user: &User, command: &str) -> (i32, String) {
        self.fixture.treekeeper.file("token", &user.token);
        let address = self.fixture.address();
        let output = self
            .fixture
            .run(&format!("{command} --server http://{address} --token-file token"));
        let said = output.stdout + &output.stderr;
        user.check(command, &said);
        (output.status, said)
    }

    fn expect(&self, user: &User, command: &str, status: i32) -> String {
        let (actual, said) = self.run(user, command);
        assert_eq!(actual, status, "{command}: {said}");
        said
    }

    fn wait_for(&self, user: &User, command: &str, text: &str) {
        wait(&format!("{command} to show {text}"), || {
            self.run(user, command).1.contains(text)
        });
    }

    /// Sends a request as a browser does, and returns the status and the body of the response.
    fn send(&self, user: &User, line: &str, body: &str) -> (u16, String) {
        let head = format!(
            "{line} HTTP/1.1\r\nHost: localhost\r\nAccept: text/html\r\nAuthorization: Bearer {}",
            user.token
        );
        let mut response = (429, String::new());
        wait("the rate limit", || {
            response = request(self.fixture.address(), &head, body);
            response.0 != 429
        });
        user.check(line, &response.1);
        response
    }

    /// Returns the paths of the API that have this method, after `/api/v1`.
    fn routes(&self, method: &str) -> Vec<String> {
        let (_, document) = self.send(&self.root, "GET /api/v1/openapi.json", "");
        let document: Value = serde_json::from_str(&document).unwrap();
        let mut routes = Vec::new();
        for (path, methods) in document["paths"].as_object().unwrap() {
            let path = path.trim_start_matches("/api/v1").replace("{number}", "1");
            // An event stream never ends, and the description is the same for every fleet.
            if methods.get(method).is_some() && path != "/events" && path != "/openapi.json" {
                routes.push(path);
            }
        }
        assert!(routes.len() > 15, "{routes:?}");
        routes
    }

    /// Reads every route, form and action about a commit, which fails the test if one has a hidden name.
    fn read_everything(&self, user: &User, commit: &str) {
        let stage = user.stage;
        let cluster = format!("/clusters/{stage}-1");
        let mut paths = BTreeSet::new();
        let query = format!("commit={commit}&revision={commit}&path=/app&text=true&target={commit}");
        for page in CLUSTER_PAGES.split(' ') {
            paths.insert(format!("{cluster}{page}"));
        }
        for page in FLEET_PAGES.split(' ') {
            paths.extend([format!("{page}?{query}"), format!("{page}?{query}&stage={stage}")]);
        }
        for route in self.routes("get") {
            paths.insert(format!("/api/v1{cluster}{route}?{query}"));
        }
        for action in ["approve", "promote", "reject", "retry"] {
            paths.insert(format!(
                "/api/v1/fleet/plan?commit={commit}&stage={stage}&grant={action}"
            ));
        }
        paths.insert(format!("/api/v1{cluster}/plan?back_to={commit}&text=true"));
        for record in ["", "/pauses", "/promotion", "/audit"] {
            paths.insert(format!("{cluster}/tree?path=/treekeeper{record}"));
            paths.insert(format!("/api/v1{cluster}/znode?path=/treekeeper{record}"));
        }

        let (_, log) = self.send(user, &format!("GET /api/v1{cluster}/audit"), "");
        let log: Value = serde_json::from_str(&log).unwrap();
        for entry in log["entries"].as_array().unwrap() {
            let id = entry["id"].as_str().unwrap();
            paths.insert(format!("/api/v1{cluster}/actions/{id}"));
            paths.insert(format!("{cluster}/?order={id}"));
        }
        for path in paths {
            let (status, body) = self.send(user, &format!("GET {path}"), "");
            assert!(status != 500 && status != 401, "{path}: {body}");
        }
        self.read_first_event(user, "/api/v1/events");
        self.read_first_event(user, &format!("/api/v1{cluster}/events"));

        for command in [
            "status --fetch",
            "status --json",
            "plan",
            "sync --dry-run",
            "monitor",
            "audit",
            "activity",
        ] {
            let (status, said) = self.run(user, &format!("{command} --cluster {stage}-1"));
            assert_ne!(status, 64, "{command}: {said}");
        }
        for command in ["fleet", "plan --fleet", &format!("fleet --commit {commit}")] {
            assert!(self.run(user, command).1.contains(stage), "{command}");
        }
    }

    fn read_first_event(&self, user: &User, path: &str) {
        // An id that is not from this daemon makes every topic new.
        let head = format!(
            "GET {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {}\r\nLast-Event-ID: 1\r\n\r\n",
            user.token
        );
        wait("an event", || {
            let mut stream = TcpStream::connect(self.fixture.address()).unwrap();
            stream.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
            stream.write_all(head.as_bytes()).unwrap();
            let lines = BufReader::new(stream).lines().map_while(Result::ok);
            let mut checked = lines.inspect(|line| user.check(path, line));
            checked.any(|line| line.starts_with("data:"))
        });
    }

    fn read_as_both(&self, commit: &str) {
        self.read_everything(&self.dev, commit);
        self.read_everything(&self.prod, commit);
    }

    /// Pushes a commit, and waits until the daemon knows that it has passed dev.
    fn pass_dev(&self, value: &str) -> String {
        let commit = self.fixture.commit_value(value);
        self.wait_for(
            &self.root,
            "fleet",
            &format!("Waiting for approval of {commit:.12}"),
        );
        commit
    }
}

impl User {
    fn check(&self, request: &str, response: &str) {
        let Some(hidden) = self.hidden else {
            return;
        };
        let values = [USERS_TEXT, BAD_IN_DEV, BAD_IN_PROD].into_iter();
        let response = values.fold(response.to_owned(), |text, value| text.replace(value, ""));
        for line in response.lines() {
            let mut words = line.split(|character: char| !character.is_ascii_alphanumeric());
            assert!(
                !words.any(|word| word == hidden),
                "{request} names {hidden}: {line}"
            );
        }
    }
}

#[test]
fn no_route_names_another_stage_after_a_hotfix_or_a_failure() {
    let fleet = Fleet::new();
    let Fleet {
        fixture,
        root,
        dev,
        prod,
    } = &fleet;

    // A hotfix waits for dev, and then skips it.
    fleet.expect(dev, "pause --sync --until 1h --cluster dev-1", 0);
    let hotfix = fixture.commit_value(USERS_TEXT);
    fleet.wait_for(prod, "status --cluster prod-1", "has not passed another stage");
    assert!(
        fleet
            .expect(root, "sync --cluster prod-1", 3)
            .contains("has not passed stage dev")
    );
    fleet.expect(prod, "sync --cluster prod-1", 3);
    fleet.expect(prod, &format!("approve prod {hotfix} --yes"), 3);
    assert!(fleet.expect(dev, "plan --cluster dev-1", 0).contains(USERS_TEXT));
    fleet.read_everything(prod, &hotfix);
    fleet.expect(prod, &format!("promote prod {hotfix} --reason urgent --yes"), 0);
    fixture.wait_for_verdict("prod-1", &hotfix, "passed");
    fleet.read_everything(dev, &hotfix);
    fleet.expect(dev, "resume --sync --cluster dev-1", 0);
    fixture.wait_for_verdict("dev-1", &hotfix, "passed");

    // A commit fails in dev.
    let bad = fixture.commit_value(BAD_IN_DEV);
    fleet.wait_for(root, "fleet", "failed in dev-1");
    wait("the rollback", || fixture.version_of("dev-1") == hotfix);
    fleet.expect(root, "sync --cluster prod-1", 3);
    fleet.expect(root, &format!("approve prod {bad} --yes"), 3);
    let preview = format!("GET /api/v1/fleet/plan?commit={bad}&stage=prod&grant=promote");
    assert!(
        fleet
            .send(prod, &preview, "")
            .1
            .contains("failed in another cluster")
    );
    assert!(
        fleet
            .expect(prod, "audit --cluster prod-1", 0)
            .contains("failed in another cluster")
    );
    fleet.read_everything(prod, &bad);
}

#[test]
fn no_route_names_another_stage_after_actions_on_all_stages() {
    let fleet = Fleet::new();
    let Fleet { root, dev, prod, .. } = &fleet;

    // A commit fails only in prod, and dev returns to it.
    let bad = fleet.pass_dev(BAD_IN_PROD);
    fleet.expect(prod, &format!("approve prod {bad} --yes"), 0);
    fleet.wait_for(root, "fleet", "failed in prod-1");
    let next = fleet.pass_dev("next");
    assert!(
        fleet
            .expect(root, &format!("reject {next}"), 0)
            .contains("remains deployed in dev-1")
    );
    let said = fleet.expect(dev, &format!("rollback {bad} --stage dev"), 0);
    assert!(said.contains("failed in another cluster"), "{said}");
    fleet.read_as_both(&next);

    // Each cluster stores the stop for all others, and the hints of the retry name the stopped clusters.
    fleet.expect(root, "stop --all --reason fire", 0);
    fleet.wait_for(root, "fleet", "Stopped in prod-1, prod-2");
    let said = fleet.expect(root, &format!("retry {next}"), 0);
    assert!(said.contains("still stopped: prod-1, prod-2"), "{said}");
    fleet.read_as_both(&bad);
}

#[test]
fn no_route_names_an_unreadable_or_unreachable_cluster_of_another_stage() {
    let mut fleet = Fleet::new();
    let Fleet {
        fixture,
        root,
        dev,
        prod,
    } = &fleet;
    fleet.expect(dev, "stop --stage dev", 0);
    assert_eq!(
        fixture.json("prod-1", PAUSES)["stops"][0]["clusters"],
        json!(["dev-1"])
    );
    fleet.expect(dev, "resume --stage dev", 0);

    // Unreadable pauses hold back the clusters of all stages.
    let mut commit = String::new();
    for (cluster, user) in [("prod-1", dev), ("dev-1", prod)] {
        let session = &fixture.clusters[cluster].session;
        let own = format!("--cluster {}-1", user.stage);
        hide(session, PAUSES);
        fleet.wait_for(root, &format!("status --fetch --cluster {cluster}"), PAUSES);
        fleet.wait_for(root, "fleet", PAUSES);
        commit = fixture.commit_value(&format!("value-{}", cluster.len()));
        fleet.wait_for(
            user,
            &format!("plan {own}"),
            "whether another cluster stores a stop",
        );
        fleet.expect(root, &format!("sync {own}"), 3);
        fleet.read_everything(user, &commit);
        reveal(session, PAUSES);
    }

    let proxy = fleet.cut("prod-2");
    fleet.wait_for(&fleet.root, "fleet", "unreachable");
    fleet.run(&fleet.root, "stop --all");
    fleet.read_everything(&fleet.dev, &commit);
    proxy.light();

    let _proxy = fleet.cut("dev-1");
    fleet.wait_for(&fleet.root, "fleet", "unreachable");
    fleet.read_everything(&fleet.prod, &commit);
}

#[test]
fn names_of_other_stages_are_refused_like_unknown_names() {
    let fleet = Fleet::new();
    let commit = fleet.pass_dev("next");
    let requests = |stage: &str| {
        let cluster = format!("/clusters/{stage}-1");
        let query = format!("stage={stage}&commit={commit}&reason=why");
        let mut all = vec![(format!("GET /api/v1/fleet/plan?{query}"), String::new())];
        for method in ["get", "post"] {
            for route in fleet.routes(method) {
                all.push((
                    format!("{} /api/v1{cluster}{route}", method.to_uppercase()),
                    String::new(),
                ));
            }
        }
        for page in CLUSTER_PAGES.split(' ') {
            all.push((format!("GET {cluster}{page}"), String::new()));
        }
        for action in ["approve", "promote", "reject", "retry"] {
            let body = json!({ "stage": stage, "commit": commit, "reason": "why" });
            all.push((format!("POST /api/v1/{action}"), body.to_string()));
        }
        all.push((
            "POST /api/v1/fleet/stop".to_owned(),
            json!({ "stage": stage }).to_string(),
        ));
        for form in [
            "approve", "promote", "reject", "retry", "rollback", "stop", "resume", "unpin",
        ] {
            all.push((format!("GET /fleet/{form}?{query}"), String::new()));
        }
        all
    };

    let send = |(line, body): &(String, String)| {
        let (status, text) = fleet.send(&fleet.dev, line, body);
        assert_eq!(status, 403, "{line}: {text}");
        // A page has the generation of the status.
        text.replace(|character: char| character.is_ascii_digit(), "")
    };
    for (hidden, unknown) in requests("prod").iter().zip(&requests("nope")) {
        assert_eq!(send(hidden), send(unknown), "{}", hidden.0);
    }
    assert_eq!(fleet.send(&fleet.root, "GET /clusters/nope-1/", "").0, 404);

    // Leaving out the token tells no more.
    for name in ["prod-1", "nope-1"] {
        let page = format!("/clusters/{name}/");
        wait("the redirect", || get(fleet.fixture.address(), &page).0 == 303);
    }
}

#[test]
fn limited_token_cannot_reject_a_commit_that_a_later_stage_has_taken() {
    let mut fleet = Fleet::new();
    let Fleet {
        fixture,
        root,
        dev,
        prod,
    } = &fleet;
    let unwanted = fleet.pass_dev("unwanted");
    let offers = |token, address: &str| fleet.send(token, "GET /fleet", "").1.contains(address);
    wait("the Reject button", || {
        offers(dev, &format!("/fleet/reject?stage=dev&#38;commit={unwanted}"))
    });
    fleet.expect(dev, &format!("reject {unwanted} --stage dev"), 0);
    wait("the Retry button", || {
        offers(root, &format!("/fleet/retry?commit={unwanted}"))
    });

    // A retry lifts no rejection of another stage.
    fleet.expect(prod, &format!("reject {unwanted} --stage prod"), 0);
    let progress = format!("fleet --commit {unwanted}");
    fleet.wait_for(dev, &progress, "rejected by dana");
    fleet.wait_for(prod, &progress, "rejected by pia");
    let retry = json!({ "commit": unwanted }).to_string();
    assert_eq!(
        fleet.send(dev, "POST /api/v1/clusters/dev-1/retry", &retry).0,
        403
    );
    fleet.expect(dev, &format!("retry {unwanted} --stage dev"), 0);
    fleet.wait_for(dev, &progress, "passed");
    assert!(fleet.expect(prod, &progress, 0).contains("rejected by pia"));

    // The commit is approved, and waits in both clusters.
    fleet.expect(prod, "pause --sync --until 1h --stage prod", 0);
    let commit = fleet.pass_dev("wanted");
    fleet.expect(prod, &format!("approve prod {commit} --yes"), 0);
    wait("the approval", || {
        !fleet.run(root, "fleet").1.contains("Waiting for approval")
    });
    let refusal = fleet.expect(dev, &format!("reject {commit} --stage dev"), 1);
    insta::assert_snapshot!(refusal.replace(&commit[..12], "COMMIT"), @r"
    error: cannot reject COMMIT with your token: a later stage has approved or deployed it, or a newer commit
    hint: push a revert, or ask an operator of all stages to reject the commit
    ");
    let form = format!("stage=dev&commit={commit}");
    let (_, page) = fleet.send(dev, &format!("GET /fleet/reject?{form}"), "");
    assert!(page.contains("a later stage has approved"), "{page}");
    assert_eq!(fleet.send(dev, "POST /fleet/reject", &form).0, 403);
    fleet.expect(prod, "resume --sync --stage prod", 0);
    fixture.wait_for_verdict("prod-2", &commit, "passed");

    // The button goes away with the permission.
    fleet.expect(dev, "pause --sync --until 1h --stage dev", 0);
    let hotfix = fixture.commit_value("hotfix");
    let button = format!("/fleet/reject?stage=dev&#38;commit={hotfix}");
    let has_button = || fleet.send(dev, "GET /fleet", "").1.contains(&button);
    wait("the button", has_button);
    fleet.expect(prod, &format!("promote prod {hotfix} --reason urgent --yes"), 0);
    wait("no button", || !has_button());
    fleet.expect(dev, "resume --sync --stage dev", 0);

    // An earlier stage that has the commit is no obstacle.
    let next = fleet.pass_dev("next");
    let said = fleet.expect(prod, &format!("reject {next} --stage prod"), 0);
    assert!(said.contains("remains deployed in another cluster"), "{said}");

    // An unreachable cluster may have deployed it, but a rollback and a stop always work.
    let _proxy = fleet.cut("prod-2");
    let Fleet { root, dev, .. } = &fleet;
    fleet.wait_for(root, "fleet", "unreachable");
    let refusal = fleet.expect(dev, &format!("reject {next} --stage dev"), 1);
    assert!(refusal.contains("cannot be read"), "{refusal}");
    fleet.expect(dev, &format!("rollback {commit} --stage dev"), 0);
    fleet.expect(dev, "stop --stage dev", 0);
}
