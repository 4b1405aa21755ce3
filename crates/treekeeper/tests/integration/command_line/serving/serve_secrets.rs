//! Secrets of every kind in docs/secure/secrets.md are planted, and no route, page, message, notification or znode of ours has one.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::{APP_FILES, Fixture, SECRET};
use crate::support::requests::request;

/// Every planted secret has this in it.
const PLANTED: &str = "Pl4nt3d";

const TREE: &str = r#"/app
  password = '@'
  license = '@'
  nested = {'db': {'apiKey': '@'}}
  pair = {'name': 'API_KEY', 'value': '@'}
  manifest = {'kind': 'Secret', 'stringData': {'x': '@'}}
  command = ['tool', '--password', '@']
  url = 'https://me:@@example.com/?sig=@@@'
  key = '-----BEGIN PRIVATE KEY-----\n@\n-----END PRIVATE KEY-----'
  forge = 'ghp_@@@@0123456789abcdefghijklmnop'
  sql = "CREATE USER me IDENTIFIED BY '@'"
  long = 'FILLER password=@ FILLER'
  /pair
    name = 'DB_PASSWORD'
    value = '@'
  /secrets
    /db
      anything = '@'
"#;
const LEAVES: &str = "env:\n  - name: API_KEY\n    value: @\nargs: [--password, @]\ndb:\n  password: @\n";
const TEXT: &str = "user = J\u{fc}rgen\npassword = @\n<secret>@</secret>\n";
const MOUNTS: &str = "[[mount]]\nat = '/leaves'\nfrom = 'app.yaml'\nlayout = 'leaves'\n[[mount]]\nat = '/files'\nfrom = 'files'\nlayout = 'files'\n";
const ZNODES: [&str; 11] = [
    "/app",
    "/app/pair",
    "/app/secrets/db",
    "/leaves/env%5B0%5D/value",
    "/leaves/args%5B1%5D",
    "/leaves/db/password",
    "/files/utf8",
    "/files/latin1",
    "/files/utf16",
    "/files/utf16-ascii",
    "/treekeeper/state",
];

fn plant(text: &str, round: &str) -> String {
    let text = text
        .replace("@@example", "@\u{1}example")
        .replace("FILLER", &"x".repeat(110));
    text.replace('@', &format!("{PLANTED}{round}"))
        .replace('\u{1}', "@")
}

fn latin1(text: &str) -> Vec<u8> {
    text.chars().map(|character| character as u8).collect()
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn commit_secrets(fixture: &Fixture, round: &str, more: &[(&str, Vec<u8>)]) -> String {
    let text = plant(TEXT, round);
    let files = [
        ("app.zk", plant(TREE, round).into_bytes()),
        ("app.yaml", plant(LEAVES, round).into_bytes()),
        ("treekeeper.toml", MOUNTS.into()),
        ("files/latin1", latin1(&text)),
        ("files/utf16", utf16(&format!("\u{feff}{text}"))),
        ("files/utf16-ascii", utf16(&text.replace('\u{fc}', "u"))),
        ("files/utf8", text.into_bytes()),
    ];
    fixture.repository.git(&["rm", "-r", "--quiet", "."]);
    std::fs::create_dir_all(fixture.repository.path().join("files")).expect("a directory");
    for (name, bytes) in files.iter().chain(more) {
        std::fs::write(fixture.repository.path().join(name), bytes).expect("a file");
    }
    fixture.repository.git(&["add", "--all"]);
    fixture.repository.commit_index(round)
}

/// Fails if a text has a planted secret: as it is, as UTF-16, escaped or in hexadecimal digits.
fn assert_masked(place: &str, text: &str) {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let plain = ["\0", "\\u0000", "\\x00", "\\u{0}", "\\0"]
        .iter()
        .fold(text.to_owned(), |text, nul| text.replace(nul, ""));
    for form in [PLANTED.to_owned(), hex(PLANTED.as_bytes()), hex(&utf16(PLANTED))] {
        assert!(!plain.contains(&form), "{place} shows a secret: {text}");
    }
}

fn search_everywhere(fixture: &Fixture, get: &dyn Fn(&str) -> String) {
    let routes = "/ /plan /drift /hosts /history /history/1 /history/2 /activity /metrics /readyz?verbose /tree?text=a \
                  /orders/rollback?target=1 /api/v1/status /api/v1/plan?text=true /api/v1/plan?back_to=1&text=true \
                  /api/v1/plan?restore=2&text=true /api/v1/drift?text=true /api/v1/hosts /api/v1/history \
                  /api/v1/history/1?text=true /api/v1/history/2?text=true /api/v1/search?text=a /api/v1/search?text=value \
                  /api/v1/activity /api/v1/audit";
    let of_znodes = [
        "/tree?path=",
        "/tree?tab=files&path=",
        "/api/v1/znode?path=",
        "/api/v1/blame?text=true&path=",
    ];
    let of_znodes = ZNODES
        .iter()
        .flat_map(|path| of_znodes.map(|route| format!("{route}{path}")));
    for route in routes.split(' ').map(str::to_owned).chain(of_znodes) {
        assert_masked(&route, &get(&route));
    }
    assert!(get(&format!("/api/v1/search?text={PLANTED}")).contains("\"hits\": []"));
    let commands = "plan --full,plan --json,plan --format markdown,plan --out plan.json,diff --full,diff --json,status,audit,\
                    history show 1 --full,history show 2 --json,blame /app/pair value,tree --mask /leaves,tree --mask /files";
    for command in commands.split(',') {
        let output = fixture.treekeeper.run(&command.split(' ').collect::<Vec<_>>());
        assert!(!output.stderr.contains("Usage:"), "{}", output.stderr);
        assert_masked(command, &(output.stdout + &output.stderr));
    }
    assert_masked(
        "a saved plan",
        &std::fs::read_to_string(fixture.treekeeper.home().join("plan.json")).expect("a plan"),
    );
}

#[test]
fn planted_secrets_are_masked_everywhere() {
    let fixture = Fixture::builder().files(APP_FILES).webhook(SECRET).configuration_with(|treekeeper| {
        let log = treekeeper.file("notified", "");
        format!(
            "[secrets]\nnames = ['license']\n[[notify]]\ncommand = ['sh', '-c', 'cat >> \"$0\"', {log:?}]\n"
        )
    }).build();
    let admin = fixture.token("ada --role admin");
    commit_secrets(&fixture, "one", &[]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let (mut daemon, address) =
        fixture.serve(&["--poll", "400ms", "--sync", "manual", "--tokens", "tokens", "-vv"]);
    let send = |line: &str| {
        let head = format!("{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {admin}");
        let mut answer = (0, String::new());
        wait(line, || {
            answer = request(&address, &head, "");
            !matches!(answer.0, 429 | 503)
        });
        answer.1
    };
    let get = |route: &str| send(&format!("GET {route}"));
    let wait_for = |commit: &str| wait("the look", || get("/api/v1/status").contains(commit));
    let edit = || {
        fixture
            .session()
            .set("/files/latin1", &latin1(&plant(TEXT, "edit")));
        fixture
            .session()
            .set("/leaves/env[0]/value", plant("@", "edit").as_bytes());
        fixture.session().set(
            "/app/pair",
            plant(r#"{"name":"DB_PASSWORD","value":"@"}"#, "edit").as_bytes(),
        );
    };
    edit();
    commit_secrets(&fixture, "two", &[]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    edit();
    fixture.session().create(
        "/hosts/web-1",
        plant(r#"{"version":"old","error":"login failed: password=@"}"#, "host").as_bytes(),
    );
    wait_for(&commit_secrets(&fixture, "three", &[]));
    assert!(get("/plan").contains("•••"));
    search_everywhere(&fixture, &get);

    let broken = plant(
        "/broken\n  password = '@\n  token = @ @\n  secret '@'\n  x = {'password': '@'\n",
        "broken",
    );
    let more = [
        ("broken.zk", broken.into_bytes()),
        (
            "latin1.zk",
            latin1(&plant("/l\n  password = '\u{fc}@'\n", "broken")),
        ),
    ];
    let yaml = [(
        "app.yaml",
        plant("db:\n  password: \"@\n  token: [@\n", "broken").into_bytes(),
    )];
    for files in [&more[..], &yaml] {
        wait_for(&commit_secrets(&fixture, "four", files));
        send("POST /api/v1/sync");
        wait("the action", || !get("/api/v1/audit").contains("\"pending\""));
        for route in [
            "/",
            "/plan",
            "/activity",
            "/api/v1/status",
            "/api/v1/plan?text=true",
            "/api/v1/audit",
        ] {
            assert_masked(route, &get(route));
        }
        let output = fixture.treekeeper.run(&["plan"]).expect(1);
        assert_masked("diagnostics", &output.stderr);
    }

    assert_masked("the log", &daemon.messages_until_ended("-TERM"));
    let notified = std::fs::read_to_string(fixture.treekeeper.home().join("notified")).expect("a file");
    assert!(notified.contains("drift"), "{notified}");
    assert_masked("the notifications", &notified);
    let mut ours = vec!["/treekeeper".to_owned()];
    while let Some(path) = ours.pop() {
        let data = fixture
            .session()
            .try_get(&path)
            .map(|(data, _)| data)
            .unwrap_or_default();
        assert_masked(&path, &String::from_utf8_lossy(&data));
        let children = fixture
            .session()
            .children(&path)
            .into_iter()
            .filter(|name| name != "backups");
        ours.extend(children.map(|name| format!("{path}/{name}")));
    }
}
