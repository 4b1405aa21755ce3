//! `--json`: every command, whatever happens, prints one object that the schemas in docs/schema describe whole.

use std::collections::BTreeSet;
use std::error::Error;
use std::fs;
use std::path::Path;

use jsonschema::{Retrieve, Uri};
use serde_json::Value;

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;

const GOOD: &str = "/a\n  n = 1\n  password = 'x'\n  /b\n";

/// Reads one schema from another's directory.
struct Schemas;

impl Retrieve for Schemas {
    fn retrieve(&self, uri: &Uri<String>) -> Result<Value, Box<dyn Error + Send + Sync>> {
        let name = uri.as_str().rsplit('/').next().unwrap_or_default();
        Ok(schema(name.trim_end_matches(".json")))
    }
}

fn schema(name: &str) -> Value {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../docs/schema/{name}.json"));
    let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_str(&text).expect("a schema is JSON")
}

/// Fails unless a text is one object of this schema.
pub fn check(name: &str, text: &str, about: &str) {
    check_by(&schema(name), text, about);
}

/// Fails unless a text is JSON of this schema.
pub fn check_by(schema: &Value, text: &str, about: &str) {
    let found: Value = serde_json::from_str(text).unwrap_or_else(|error| panic!("{about}: {error}\n{text}"));
    let validator = jsonschema::options()
        .with_retriever(Schemas)
        .build(schema)
        .expect("a schema is valid");
    let faults = validator.iter_errors(&found);
    let faults: Vec<String> = faults
        .map(|fault| format!("{} at {}", fault, fault.instance_path()))
        .collect();
    assert!(faults.is_empty(), "{about}: {}\n{text}", faults.join("\n"));
}

/// Runs a command that must end with `status`, and checks what it prints.
fn run(treekeeper: &Treekeeper, schema: &str, status: i32, line: &str) {
    let arguments: Vec<&str> = line.split(' ').chain(["--json"]).collect();
    let output = treekeeper.run(&arguments).expect(status);
    check(schema, &output.stdout, line);
}

/// Every command in the order of a story: the schema, the exit code, the arguments.
const STORY: &[(&str, i32, &str)] = &[
    ("plan", 0, "plan --check"),
    ("plan", 0, "sync --dry-run"),
    ("plan", 0, "sync"),
    ("plan", 0, "sync"),
    ("plan", 0, "diff"),
    ("error", 1, "capture"),
    ("plan", 0, "set /a n=2"),
    ("plan", 0, "ln /b /a/link"),
    ("plan", 2, "diff --exit-code"),
    ("plan", 2, "plan --exit-code --out plan.json"),
    ("plan", 0, "apply plan.json"),
    ("plan", 7, "apply plan.json"),
    ("plan", 0, "import more.zk"),
    ("invalid", 1, "import wrong.zk"),
    ("status", 0, "status"),
    ("plan", 0, "restore 2 --dry-run"),
    ("error", 1, "restore 99"),
    ("history", 0, "history"),
    ("audit", 0, "audit"),
    ("history-show", 0, "history show 1"),
    ("error", 1, "history show 99"),
    ("status", 0, "status --fetch"),
    ("blame", 0, "blame /a"),
    ("blame", 0, "blame /a n"),
    ("blame", 0, "blame /more"),
    ("lock-show", 0, "lock show"),
    ("error", 1, "lock break nobody"),
    ("tree", 0, "tree"),
    ("ls", 0, "ls /a"),
    ("acl-audit", 2, "acl audit /a"),
    ("error", 1, "ls /nowhere"),
    ("init", 0, "init --yes adopted"),
    ("get", 0, "get /a"),
    ("get", 0, "get /a n"),
    ("error", 1, "get /nowhere"),
    ("resolve", 0, "resolve /a"),
    ("export", 0, "export /a"),
    ("export", 0, "export --snapshot live.json"),
    ("plan", 0, "plan --against live.json"),
    ("error", 64, "export --snapshot -"),
    ("doctor", 0, "doctor"),
    ("collections", 0, "collections"),
    ("intervention", 0, "stop --reason why"),
    ("plan", 5, "sync --revision main~0"),
    ("intervention", 0, "resume"),
    ("intervention", 1, "resume"),
    ("intervention", 0, "pause"),
    ("intervention", 0, "pause --heal /a --until 2h --reason why"),
    ("status", 0, "status"),
    ("error", 64, "pause --until 2h"),
    ("intervention", 0, "unpin"),
    ("error", 1, "rollback 1"),
    ("validate", 0, "validate more.zk"),
    ("validate", 1, "validate wrong.zk"),
    ("fmt", 0, "fmt more.zk"),
    ("fmt", 1, "fmt --check wrong.zk"),
    ("tree", 0, "parse more.zk"),
    ("invalid", 1, "parse wrong.zk"),
    ("explain", 0, "explain"),
    ("explain", 0, "explain TK1001"),
    ("explain", 0, "explain exit 3"),
    ("error", 64, "explain nonsense"),
    ("config-show", 0, "config show"),
    ("config-check", 0, "config check"),
    ("text", 0, "config example"),
    ("text", 0, "config schema"),
    ("text", 0, "completions bash"),
    ("text", 0, "man"),
    ("text", 0, "man pages"),
    ("ready", 0, "serve --check"),
    ("error", 1, "activity --server http://127.0.0.1:1"),
    ("token", 0, "token new ada --role viewer"),
    ("error", 1, "agent --check"),
    ("monitor", 0, "monitor --cluster"),
    ("hosts", 0, "hosts"),
    ("fleet", 0, "fleet"),
    ("error", 64, "approve prod 0123456"),
    ("error", 64, "promote prod 0123456 --reason why"),
    ("error", 64, "reject 0123456"),
    ("error", 3, "retry 0123456"),
    ("error", 1, "hosts drain nobody"),
    ("error", 64, "demo"),
    ("error", 64, "sync --nonsense"),
    ("plan", 1, "sync --branch nowhere"),
];

#[test]
fn json_output_of_every_command_matches_its_schema() {
    let fixture = Fixture::new();
    fixture.overwrite_drift();
    fixture.commit("first", &[("a.zk", GOOD)]);
    let directory = fixture.treekeeper.home();
    for (name, text) in [("more.zk", "/more\n"), ("wrong.zk", "/more\n/more\n")] {
        fs::write(directory.join(name), text).unwrap();
    }
    for (schema, status, line) in STORY {
        run(&fixture.treekeeper, schema, *status, line);
    }
    // What an agent writes.
    for path in ["/treekeeper/roster", "/treekeeper/roster/web-1"] {
        fixture.session().create(path, b"{}");
    }
    for line in ["hosts drain web-1", "hosts drain web-1", "hosts remove web-1"] {
        run(&fixture.treekeeper, "host", 0, line);
    }
}

#[test]
fn acl_harden_json_matches_its_schema_with_and_without_apply() {
    let fixture = Fixture::builder().logins("[acl.hardening]").build();
    for (status, line) in [(2, "acl harden"), (0, "acl harden --apply")] {
        run(&fixture.treekeeper, "acl-harden", status, line);
    }
}

#[test]
fn every_command_has_a_json_schema_test() {
    let help = Treekeeper::offline().stdout(&["help", "commands"]);
    let named = super::reference::listed(&help);
    let named: BTreeSet<&str> = named.iter().map(String::as_str).collect();
    let checked = STORY.iter().filter_map(|(_, _, line)| line.split(' ').next());
    let checked: BTreeSet<&str> = checked.chain(["dev-server", "help"]).collect();
    let missing: Vec<_> = named.difference(&checked).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn dev_server_ready_message_matches_its_schema() {
    let arguments = ["dev-server", "--listen", "127.0.0.1:0", "--json"];
    let mut server = Foreground::start(&Treekeeper::offline(), &arguments);
    let mut text = String::new();
    while !text.ends_with("}\n") {
        text.push_str(&format!("{}\n", server.line_with("")));
    }
    check("ready", &text, "dev-server");
}

#[test]
fn json_output_with_a_held_lock_matches_its_schema() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.commit("second", &[("a.zk", "/a\n")]);
    let candidate = "/ZktoolsLocks/,hosts/0123456789abcdef0123456789abcdef-lock--0000000000";
    fixture.session().create(candidate, b"created manually");
    run(&fixture.treekeeper, "plan", 6, "sync");
    run(&fixture.treekeeper, "lock-show", 0, "lock show");
    run(
        &fixture.treekeeper,
        "lock-break",
        0,
        &format!("lock break {candidate}"),
    );
}
