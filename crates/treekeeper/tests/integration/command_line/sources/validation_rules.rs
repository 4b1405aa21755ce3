//! `[[validate]]`: data that break a rule never go live, and the diagnostic names the file and the line.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const MOUNT: &str = "[[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n";
const XML: &str = "[[validate]]\npaths = ['/configs/**']\nformat = 'xml'\n";
const PORTS: &str = "[[validate]]\npaths = ['/app/*']\nformat = 'json'\nschema = '../schemas/app.json'\n";

/// Runs `validate` in the work tree.
fn validate(fixture: &Fixture, arguments: &[&str], status: i32) -> String {
    let arguments = [&["validate"], arguments].concat();
    let output = fixture.treekeeper.run_in(&fixture.repository.path(), &arguments);
    fixture.both(&output.expect(status))
}

#[test]
fn invalid_file_fails_validate_plan_and_sync() {
    let settings = format!("{MOUNT}{XML}");
    let files = |text| {
        [
            ("treekeeper.toml", settings.as_str()),
            ("solr/shop/solrconfig.xml", text),
        ]
    };
    let fixture = Fixture::synced(&files("<config/>"));
    fixture.commit(
        "broken",
        &files("<config>\n  <password>hunter2</passwd>\n</config>\n"),
    );
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    INFO VCS Version: <broken>
    INFO ZK Version: <first>
    error[TK1380]: /configs/shop/solrconfig.xml is not well-formed XML: expected '•••' tag, not '•••'
     --> solr/shop/solrconfig.xml:2:13
      |
    2 |   <password>•••
      |             ^^^
     ::: treekeeper.toml:6:9
      |
    6 | paths = ['/configs/**']
      |         --------------- required by this rule

    error: found 1 error in the files; nothing was written
    ");
    for command in [&["plan"][..], &["sync", "--dry-run"], &["sync", "--force"]] {
        assert!(
            fixture.refusal(command, 1).contains("error[TK1380]"),
            "{command:?}"
        );
    }
    assert!(validate(&fixture, &["."], 1).contains(" --> ./solr/shop/solrconfig.xml:2:"));
    for (schema, command) in [("validate", &["validate", "."][..]), ("plan", &["plan"])] {
        let arguments = [command, &["--json"]].concat();
        let output = fixture
            .treekeeper
            .run_in(&fixture.repository.path(), &arguments)
            .expect(1);
        crate::command_line::program::json::check(schema, &output.stdout, schema);
        assert!(output.stdout.contains("TK1380") && !output.stdout.contains("hunter2"));
    }
    assert!(validate(&fixture, &["--format", "sarif", "."], 1).contains("solr/shop/solrconfig.xml"));
}

#[test]
fn rules_validate_the_merged_layers() {
    let fixture = Fixture::new();
    let base = format!(
        "{MOUNT}{XML}{PORTS}[[mount]]\nat = '/app/keys'\nfrom = 'keys.yaml'\nlayout = 'leaves'\n\
         [[validate]]\npaths = ['/app/keys/*']\nformat = 'json'\n"
    );
    let commit = |name, prod, keys, file| {
        let files = [
            (
                "schemas/app.json",
                r#"{"$ref": "port.json", "required": ["port"]}"#,
            ),
            (
                "schemas/port.json",
                r#"{"properties": {"port": {"type": "integer"}}}"#,
            ),
            ("base/treekeeper.toml", &base),
            (
                "base/app.zk",
                "/app\n  /web\n    port = 'unset'\n  /db\n    string_value = @'db.json'\n",
            ),
            ("base/db.json", file),
            ("base/keys.yaml", keys),
            ("base/solr/a.xml", "<replaced"),
            ("prod/treekeeper.toml", MOUNT),
            ("prod/solr/a.xml", "<a/>"),
            ("prod/app.zk", prod),
        ];
        fixture.commit(name, &files);
    };
    fixture.configure("[git]\npath = ['base', 'prod']\n");
    commit(
        "good",
        "/app/web\n  port = 80\n",
        "list: '[1]'\n",
        "{\"port\": 1}",
    );
    assert_snapshot!(validate(&fixture, &["base", "prod"], 0), @"Valid: 2 files, 3 mounts, 7 znodes.");
    fixture.said(&["sync"]);
    commit(
        "bad",
        "/app/web\n  port = '80'\n",
        "a: 1\nlist: '[1'\n",
        "{\n  \"port\": null\n}",
    );
    assert_snapshot!(fixture.refusal(&["plan"], 1), @r#"
    error[TK1381]: /app/db does not match its schema at /port: the value is not of type "integer"
      --> base/db.json:2:3
       |
     2 |   "port": null
       |   ^^^^^^
      ::: base/treekeeper.toml:11:10
       |
    11 | schema = '../schemas/app.json'
       |          --------------------- required by this rule

    error[TK1380]: /app/keys/list is not valid JSON: unexpected end of input while parsing a list
      --> base/keys.yaml:2:1
       |
     2 | list: '[1'
       | ^^^^ on line 1 of this value
      ::: base/treekeeper.toml:17:9
       |
    17 | paths = ['/app/keys/*']
       |         --------------- required by this rule

    error[TK1381]: /app/web does not match its schema at /port: the value is not of type "integer"
      --> prod/app.zk:2:3
       |
     2 |   port = '80'
       |   ^^^^
      ::: base/treekeeper.toml:11:10
       |
    11 | schema = '../schemas/app.json'
       |          --------------------- required by this rule

    error: found 3 errors in the files; nothing was written
    hint: push a fix or a revert, then see how to deploy the new commit: `treekeeper status --fetch`
    "#);
}

#[test]
fn schema_is_read_from_anywhere_in_the_commit_and_changes_take_effect() {
    let fixture = Fixture::new();
    let commit = |name, schema| {
        let tree = ("trees/app.zk", "/app\n  /web\n    port = 80\n");
        fixture.commit(
            name,
            &[
                ("trees/treekeeper.toml", PORTS),
                tree,
                ("schemas/app.json", schema),
            ],
        );
    };
    fixture.configure("[git]\npath = 'trees'\n");
    commit("first", "{}");
    fixture.said(&["sync"]);
    validate(&fixture, &["trees"], 0);
    commit("stricter", r#"{"required": ["host"]}"#);
    assert!(
        fixture
            .refusal(&["sync"], 1)
            .contains("\"host\" is a required property")
    );
    assert!(validate(&fixture, &["trees/app.zk", "trees/treekeeper.toml"], 1).contains("TK1381"));
    let outside = fixture.repository.place("outside.json");
    std::fs::write(&outside, "{}").unwrap();
    commit("outside", r#"{"$ref": "../../outside.json"}"#);
    assert_snapshot!(fixture.refusal(&["plan"], 1), @r#"
    error[TK1382]: the target of $ref is outside the repository
     --> schemas/app.json:1:3
      |
    1 | {"$ref": "../../outside.json"}
      |   ^^^^
      = help: commit the schema and every file that it refers to; remote schemas are not fetched

    error: found 1 error in the files; nothing was written
    hint: push a fix or a revert, then see how to deploy the new commit: `treekeeper status --fetch`
    "#);
    assert!(validate(&fixture, &["trees"], 1).contains("TK1382"));
    commit("linked", r#"{"$ref": "link/outside.json"}"#);
    let link = fixture.repository.path().join("schemas/link");
    std::os::unix::fs::symlink(outside.parent().unwrap(), link).unwrap();
    assert!(validate(&fixture, &["trees"], 1).contains("is not a regular file"));
}

#[test]
fn validation_errors_do_not_show_secret_values() {
    let fixture = Fixture::new();
    let settings = "[[mount]]\nat = '/secrets/m'\nfrom = 'keys.yaml'\nlayout = 'leaves'\n\
                    [[validate]]\npaths = ['/secrets/m/*', '/pin']\nformat = 'json'\n";
    let keys = ("keys.yaml", "a: hunter2\nb:\n- hunter2\n");
    fixture.commit(
        "first",
        &[
            ("treekeeper.toml", settings),
            keys,
            ("a.zk", "/pin\n  string_value = 'hunter2'\n"),
        ],
    );
    fixture.configure("[secrets]\nnames = ['pin']\n");
    let said = fixture.refusal(&["plan"], 1);
    assert!(said.contains("3 errors") && !said.contains("hunter2"), "{said}");
}

#[test]
fn without_a_rule_only_changed_znodes_get_a_warning() {
    let settings = format!("{MOUNT}[[validate]]\npaths = ['solr/*.xml']\nformat = 'xml'\n");
    let fixture = Fixture::new();
    fixture.commit("no glob", &[("treekeeper.toml", &settings)]);
    assert_snapshot!(fixture.refusal(&["plan"], 1), @"
    error[TK1110]: treekeeper.toml:6 in commit <no glob short>: in `paths`: a glob must begin with a slash, such as /roles/**
    hint: correct the repository file, then check the file with `treekeeper validate`
    hint: push a fix or a revert, then see how to deploy the new commit: `treekeeper status --fetch`
    ");
    let settings = settings.replace("'solr/*", "'/solr/*");
    let files = |text| {
        [
            ("treekeeper.toml", settings.as_str()),
            ("solr/a.xml", "<config><unclosed"),
            ("solr/b.yml", text),
            ("solr/dir.json/c.txt", "{"),
        ]
    };
    fixture.commit("first", &files("a: 1"));
    assert_snapshot!(validate(&fixture, &["."], 0), @r"
    Valid: 1 mount, 5 znodes; 2 warnings.
    warning[TK0580]: /configs/a.xml is not well-formed XML: unexpected end of input inside an element
     --> ./solr/a.xml:1:18
      |
    1 | <config><unclosed
      |                  ^
      = help: correct the file; if the application reads it as it is, set `content_warnings = false` in the [[mount]]

    warning[TK0581]: this [[validate]] rule matches no znode
     --> ./treekeeper.toml:6:9
      |
    6 | paths = ['/solr/*.xml']
      |         ^^^^^^^^^^^^^^^
      = help: `paths` are znode paths, not file paths; * matches within one name, and ** matches several levels
    ");
    assert!(
        fixture
            .said(&["sync"])
            .contains("/configs/a.xml is not well-formed XML")
    );
    assert_eq!(fixture.session().text("/configs/a.xml"), "<config><unclosed");
    fixture.commit("second", &files("a: 1\na: 2"));
    assert_snapshot!(fixture.said(&["plan"]), @r#"
    Plan for commit <second short> "Edit" (branch main):
    warning: treekeeper.toml:6: this [[validate]] rule matches no znode [TK0581]
    A sync would be blocked now:
      - [TK1038] /configs/b.yml is not valid YAML: duplicate key 'a' (line 2); correct the file; if the application reads it as it is, set `content_warnings = false` in the [[mount]] [TK0580]
    hint: correct the file in git
    hint: or deploy <second short>, which ignores the finding: `treekeeper sync --revision <second short> --force=files`
    "#);
}

#[test]
fn a_daemon_applies_a_changed_schema() {
    let fixture = Fixture::for_daemon();
    let commit = |tree, schema| {
        let settings = "[[validate]]\npaths = ['/app']\nformat = 'json'\nschema = 's.json'\n";
        fixture.repository.commit(&[
            ("treekeeper.toml", settings),
            ("app.zk", tree),
            ("s.json", schema),
        ])
    };
    let first = commit("/app\n  n = 1\n", "{}");
    let (mut daemon, _) = fixture.serve(&["--poll", "400ms"]);
    fixture.wait_for_commit(&first);
    commit("/app\n  n = 1\n", r#"{"required": ["m"]}"#);
    daemon.line_with("\"m\" is a required property");
    assert!(fixture.hosts_text().contains(&first));
    fixture.wait_for_commit(&commit("/app\n  m = 1\n", r#"{"required": ["m"]}"#));
}
