//! `capture`: drift becomes edits of a clone, and after their commit the plan is empty.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use insta::assert_snapshot;
use treekeeper_testkit::repository::Repository;

use crate::command_line::program::json::check;
use crate::support::fixture::Fixture;
use crate::support::treekeeper::Output;

const MOUNTS: &str = "[[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n\
                      [[mount]]\nat = '/config/shop'\nfrom = 'shop.yaml'\nlayout = 'leaves'\n";

/// Runs treekeeper in a directory of the work tree.
fn run(fixture: &Fixture, directory: &str, arguments: &[&str], status: i32) -> Output {
    let directory = fixture.repository.path().join(directory);
    fixture.treekeeper.run_in(&directory, arguments).expect(status)
}

/// Commits the work tree, checks that nothing is left to do, and returns the lines that the commit changes.
fn accept_capture(fixture: &Fixture) -> String {
    fixture.commit_work_tree("captured");
    let plan = fixture.printed(&["plan"]);
    assert!(plan.contains("Nothing to change"), "{plan}");
    let diff = fixture
        .repository
        .git(&["show", "--format=", "--unified=0", "--no-renames"]);
    let is_shown = |line: &&str| line.starts_with(['+', '-']) && !line.contains("/dev/null");
    diff.lines().filter(is_shown).collect::<Vec<_>>().join("\n")
}

#[test]
fn capture_writes_drift_to_the_defining_layer() {
    let fixture = Fixture::new();
    fixture.commit(
        "first",
        &[
            ("base/treekeeper.toml", MOUNTS),
            (
                "base/crm.zk",
                "# CRM\n/crm\n  threads = 3  # enough\n  host = 'localhost'\n  /old\n",
            ),
            ("base/solr/shop/schema.xml", "<schema/>\n"),
            ("base/solr/shop/lang/stop.txt", "the\n"),
            (
                "base/shop.yaml",
                "server:\n  port: 8080 # http\n  host: localhost\n",
            ),
            ("envs/prod/treekeeper.toml", MOUNTS),
            ("envs/prod/crm.zk", "/crm\n  host = 'db'\n"),
            ("envs/prod/solr/shop/config.xml", "<config/>\n"),
            ("envs/prod/shop.yaml", "server:\n  host: shop\n"),
        ],
    );
    fixture.configure("[git]\npath = ['base', 'envs/prod']\n");
    fixture.said(&["sync"]);
    assert_snapshot!(fixture.both(&run(&fixture, ".", &["capture"], 0)), @"Nothing to capture: the live tree matches <first short>.");
    let session = fixture.session();
    session.set("/crm", br#"{"host":"db2","threads":4}"#);
    session.delete("/crm/old");
    session.create("/crm/new", br#"{"n":1}"#);
    session.create_ephemeral("/crm/worker", b"");
    session.set("/configs/shop/schema.xml", b"<schema version='2'/>\n");
    session.delete_tree("/configs/shop/lang");
    session.create("/configs/blog", b"");
    session.create("/configs/blog/logo", b"\xff\x00");
    session.set("/config/shop/server/port", b"9090");
    session.set("/config/shop/server/host", b"shop2");
    session.create("/config/shop/password", b"hunter2");
    let schema = fixture.repository.path().join("base/solr/shop/schema.xml");
    fs::set_permissions(&schema, fs::Permissions::from_mode(0o640)).unwrap();
    let live = fixture.freeze();
    check(
        "capture",
        &run(&fixture, ".", &["capture", "--dry-run", "--json"], 1).stdout,
        "dry run",
    );
    assert_eq!(fixture.repository.git(&["status", "--porcelain"]), "");
    assert_snapshot!(fixture.both(&run(&fixture, ".", &["capture", "/crm/new", "/crm/old"], 0)), @"
    created /crm/new (envs/prod/crm.zk)
    deleted /crm/old (base/crm.zk)
    Captured 2 znodes in 2 files.
    hint: review the changes with `git status` and `git diff`, then commit and push them; `treekeeper status --fetch` has the next step
    ");
    assert_snapshot!(fixture.both(&run(&fixture, "envs/prod", &["capture", "/", "/config/shop/password"], 0)), @"
    created /config/shop/password (envs/prod/shop.yaml)
    changed /config/shop/server/host (envs/prod/shop.yaml)
    changed /config/shop/server/port (base/shop.yaml)
    created /configs/blog
    created /configs/blog/logo (envs/prod/solr/blog/logo)
    deleted /configs/shop/lang
    deleted /configs/shop/lang/stop.txt (base/solr/shop/lang/stop.txt)
    changed /configs/shop/schema.xml (base/solr/shop/schema.xml)
    changed /crm (base/crm.zk, envs/prod/crm.zk)
    created /crm/new (already in the working copy)
    deleted /crm/old (already in the working copy)
    Captured 11 znodes in 7 files.
    warning: envs/prod/shop.yaml may contain a secret; check the file before you commit it
    hint: review the changes with `git status` and `git diff`, then commit and push them; `treekeeper status --fetch` has the next step
    ");
    assert_eq!(fixture.freeze(), live, "capture only reads ZooKeeper");
    assert_eq!(fs::metadata(&schema).unwrap().permissions().mode() & 0o777, 0o640);
    assert!(!fixture.repository.path().join("base/solr/shop/lang").exists());
    assert_snapshot!(accept_capture(&fixture), @"
    --- a/base/crm.zk
    +++ b/base/crm.zk
    -  threads = 3  # enough
    +  threads = 4  # enough
    -  /old
    --- a/base/shop.yaml
    +++ b/base/shop.yaml
    -  port: 8080 # http
    +  port: 9090 # http
    --- a/base/solr/shop/lang/stop.txt
    -the
    --- a/base/solr/shop/schema.xml
    +++ b/base/solr/shop/schema.xml
    -<schema/>
    +<schema version='2'/>
    --- a/envs/prod/crm.zk
    +++ b/envs/prod/crm.zk
    -  host = 'db'
    +  host = 'db2'
    +  /new
    +    n = 1
    --- a/envs/prod/shop.yaml
    +++ b/envs/prod/shop.yaml
    -  host: shop
    +  host: shop2
    +password: hunter2
    ");
}

#[test]
fn capture_lists_skipped_drift_and_preserves_uncommitted_edits() {
    let fixture = Fixture::new();
    let settings = format!("{MOUNTS}[[validate]]\npaths = ['/configs/*.xml']\nformat = 'xml'\n");
    fixture.commit(
        "first",
        &[
            (".gitignore", "*.log\n"),
            ("trees/treekeeper.toml", &settings),
            ("trees/solr/a.xml", "<a/>"),
            ("trees/solr/b.txt", "b"),
            ("trees/solr/file", "data"),
            ("trees/shop.yaml", "a: 1\nb: 1\n"),
        ],
    );
    fixture.configure("[git]\npath = 'trees'\n");
    fixture.said(&["sync"]);
    let file = |name: &str| fixture.repository.path().join("trees").join(name);
    fs::write(file("solr/b.txt"), "mine").unwrap();
    fs::write(file("shop.yaml"), "# Mine\na: 1\nb: mine\n").unwrap();
    fixture.session().set("/configs/a.xml", b"<a");
    fixture.session().set("/configs/b.txt", b"theirs");
    fixture.session().create("/configs/.git", b"");
    fixture.session().create("/configs/c.log", b"");
    fixture.session().create("/configs/file/child", b"c");
    fixture.session().set("/config/shop/a", b"2");
    fixture.session().create("/config/shop/binary", b"\xff");
    assert_snapshot!(fixture.both(&run(&fixture, ".", &["capture"], 1)), @"
    changed /config/shop/a (trees/shop.yaml)
    created /configs/c.log (trees/solr/c.log)
    created /configs/file/child (trees/solr/file, trees/solr/file/.znode-data, trees/solr/file/child)
    Captured 3 znodes in 5 files.
    warning: git ignores trees/solr/c.log: add the file with `git add --force`
    warning: /config/shop/binary was created, but cannot be captured: the znode's data is not UTF-8
    warning: /configs/.git was created, but cannot be captured: git cannot store a file with this name
    warning: /configs/a.xml was changed, but cannot be captured: /configs/a.xml is not well-formed XML: the root element is missing or incomplete
    warning: /configs/b.txt was changed, but cannot be captured: the working copy has a different, undeployed change to this znode
    error[TK1150]: the drift of 4 znodes was not captured
    hint: run `treekeeper diff` to see the drift, then edit the files manually
    hint: `--take-live` replaces the working copy's side of a conflict with the live value
    ");
    let text = |name: &str| fs::read_to_string(file(name)).unwrap();
    assert_eq!(text("shop.yaml"), "# Mine\na: 2\nb: mine\n");
    let texts = [
        "solr/a.xml",
        "solr/b.txt",
        "solr/file/.znode-data",
        "solr/file/child",
    ]
    .map(text);
    assert_eq!(texts, ["<a/>", "mine", "data", "c"]);
    check(
        "capture",
        &run(&fixture, ".", &["capture", "--json"], 1).stdout,
        "incomplete",
    );
    fs::write(file("shop.yaml"), "a: [").unwrap();
    check(
        "invalid",
        &run(&fixture, ".", &["capture", "--json"], 1).stdout,
        "broken files",
    );
    assert!(
        run(&fixture, ".", &["capture", "/elsewhere"], 1)
            .stderr
            .contains("TK1127")
    );
    assert_snapshot!(fixture.refusal(&["capture"], 1), @"
    error[TK1151]: HOME is not in a clone of a git repository
    hint: clone the repository and run the command in the clone
    ");
}

#[test]
fn capture_refuses_to_write_through_a_symlink() {
    let settings = "[[mount]]\nat = '/configs'\nfrom = 'solr/shop'\nlayout = 'files'\n";
    let fixture = Fixture::synced(&[("treekeeper.toml", settings), ("solr/shop/a", "1")]);
    let (inside, outside) = (
        fixture.repository.path().join("solr"),
        fixture.repository.place("outside"),
    );
    fs::rename(&inside, &outside).unwrap();
    std::os::unix::fs::symlink(&outside, &inside).unwrap();
    fixture.session().set("/configs/a", b"2");
    assert!(
        run(&fixture, ".", &["capture"], 1)
            .stderr
            .contains("symbolic link")
    );
    assert_eq!(fs::read(outside.join("shop/a")).unwrap(), b"1");
}

#[test]
fn export_warns_about_each_file_with_a_secret() {
    let fixture = Fixture::new();
    let long = format!(
        "{}password=hunter2\n",
        "# A long text is a file of its own.\n".repeat(40)
    );
    for (path, data) in [
        ("/app", ""),
        ("/app/db.password", "hunter2"),
        ("/app/host", "db"),
        ("/app/more", ""),
        ("/app/more/long", &long),
        ("/app/more/security.json", r#"{"credentials":{"solr":"hunter2"}}"#),
    ] {
        fixture.session().create(path, data.as_bytes());
    }
    let exports = [
        "--layout files /app files",
        "--layout leaves --mount /app keys.yaml",
        "/app --output app.zk",
        "/app/more/long --output long.zk --values values",
        "/app/host --output host.zk",
    ];
    let said = exports.map(|line| {
        let arguments: Vec<&str> = ["export", "--quiet"].into_iter().chain(line.split(' ')).collect();
        run(&fixture, ".", &arguments, 0).stderr
    });
    assert_snapshot!(said.concat(), @"
    warning: files/db.password may contain a secret; check the file before you commit it
    warning: files/more/long may contain a secret; check the file before you commit it
    warning: files/more/security.json may contain a secret; check the file before you commit it
    warning: keys.yaml may contain a secret; check the file before you commit it
    warning: app.zk may contain a secret; check the file before you commit it
    warning: values/app/more/long may contain a secret; check the file before you commit it
    ");
    let json = run(
        &fixture,
        ".",
        &["export", "--json", "/app", "--output", "app.zk"],
        0,
    )
    .stdout;
    check("export", &json, "secrets");
    assert!(json.contains("\"secret_files\": [\n    \"app.zk\""), "{json}");
}

#[test]
fn capture_warns_when_the_clone_lacks_the_deployed_commit() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("app.zk", "/app\n  n = 1\n")]);
    fixture.said(&["sync"]);
    fixture.session().set("/app", br#"{"n":2}"#);
    let other = Repository::new();
    other.commit(&[("other.zk", "/other\n")]);
    let said = fixture
        .treekeeper
        .run_in(&other.path(), &["capture", "--dry-run"])
        .stderr;
    assert!(
        said.contains("this clone does not contain the deployed commit"),
        "{said}"
    );
}
