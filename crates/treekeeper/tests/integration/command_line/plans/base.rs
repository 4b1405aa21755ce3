//! `plan --base`: the review of a pull request from git alone.

use std::fs;
use std::path::{Path, PathBuf};

use insta::assert_snapshot;
use serde_json::Value;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::{Output, Treekeeper};

const SHOP: &str = "/shop\n  threads = 3\n  password = 'canary-1'\n";

/// A clone whose `main` has a base, and whose detached HEAD has a change.
pub(super) struct PullRequest {
    fixture: Fixture,
    /// The program, with a cluster and a repository that do not exist.
    treekeeper: Treekeeper,
}

impl PullRequest {
    pub(super) fn new(base: &[(&str, &str)], head: &[(&str, &str)]) -> PullRequest {
        let fixture = Fixture::new();
        fixture.commit("base", base);
        fixture.repository.git(&["checkout", "--detach"]);
        fixture.commit("head", head);
        let treekeeper = Treekeeper::without_repository("127.0.0.1:1")
            .with_environment("TREEKEEPER_GIT_URL", "/missing")
            .with_environment("TREEKEEPER_GIT_BRANCH", "other");
        PullRequest { fixture, treekeeper }
    }

    fn plan_in(&self, directory: &Path, options: &str) -> Output {
        let command = format!("plan {options}");
        self.treekeeper
            .run_in(directory, &Vec::from_iter(command.split_whitespace()))
    }

    pub(super) fn plan(&self, options: &str) -> Output {
        self.plan_in(&self.fixture.repository.path(), &format!("--base main {options}"))
    }

    /// Returns everything that a plan with this exit code prints.
    pub(super) fn printed(&self, options: &str, status: i32) -> String {
        self.fixture.both(&self.plan(options).expect(status))
    }

    pub(super) fn json(&self, options: &str) -> Value {
        let output = self.plan(&format!("--json {options}"));
        serde_json::from_str(&output.stdout).expect(&output.stderr)
    }

    /// Returns a clone as a CI job makes it, without a local branch.
    fn checkout(&self, name: &str, option: &str) -> PathBuf {
        let repository = &self.fixture.repository;
        repository.git(&["config", "uploadpack.allowFilter", "true"]);
        repository.git(&["branch", "--force", "change"]);
        let job = repository.place(name);
        let (url, directory) = (format!("file://{}", repository.url()), job.to_str().unwrap());
        repository.git(&["clone", option, "--branch", "change", &url, directory]);
        repository.git(&["-C", directory, "checkout", "--detach"]);
        job
    }
}

fn more_threads() -> PullRequest {
    let changed = SHOP.replace('3', "5").replace("canary-1", "canary-2");
    PullRequest::new(&[("shop.zk", SHOP)], &[("shop.zk", &changed)])
}

#[test]
fn plan_compares_with_the_merge_base_in_every_format() {
    let request = more_threads();
    let git = |arguments: &[&str]| request.fixture.repository.git(arguments);
    let head = git(&["rev-parse", "HEAD"]).trim().to_owned();
    git(&["checkout", "main"]);
    request
        .fixture
        .commit("later", &[("shop.zk", SHOP), ("later.zk", "/later\n")]);
    git(&["checkout", &head]);

    let text = request.printed("--exit-code", 2);
    let markdown = request.printed("--format markdown", 0);
    for output in [&text, &markdown] {
        assert!(
            output.contains("threads = 3 -> 5") && !output.contains("canary"),
            "{output}"
        );
        assert!(
            output.contains("<base short>") && output.contains("<head short>"),
            "{output}"
        );
        assert!(
            output.contains("the cluster was not read") && !output.contains("later"),
            "{output}"
        );
        assert!(!output.contains("treekeeper sync"), "{output}");
    }
    let json = request.json("");
    assert_eq!(json["commit"], head);
    assert_eq!(json["base"]["commit"], git(&["rev-parse", "HEAD~"]).trim());
    assert!(!json.to_string().contains("canary"));

    request.plan("--revision main --exit-code").expect(0);
    request.plan("--out plan.json").expect(64);
    request.plan("--server http://127.0.0.1:1").expect(64);
}

#[test]
fn worktree_layers_and_urls_can_be_reviewed() {
    let request = PullRequest::new(
        &[("base/shop.zk", SHOP), ("prod/shop.zk", "/shop\n  threads = 8\n")],
        &[("base/shop.zk", SHOP), ("prod/shop.zk", "/shop\n  threads = 9\n")],
    );
    let repository = &request.fixture.repository;
    assert!(
        request
            .printed("--path base --path prod", 0)
            .contains("threads = 8 -> 9")
    );
    request.plan("--path base --exit-code").expect(0);

    repository.git(&["branch", "change"]);
    let url = format!(
        "--url file://{} --branch change --base origin/main --path prod",
        repository.url()
    );
    let remote = request.plan_in(request.treekeeper.home(), &url).expect(0);
    assert!(remote.stdout.contains("threads = 8 -> 9"), "{}", remote.stdout);

    fs::write(repository.path().join("prod/shop.zk"), "/shop\n  threads = 10\n").unwrap();
    let edited = request
        .plan_in(&repository.path().join("prod"), "--base main --worktree")
        .expect(0);
    assert!(edited.stdout.contains("threads = 8 -> 10"), "{}", edited.stdout);
}

#[test]
fn clones_of_ci_jobs_work_or_say_how_to_fetch_the_base() {
    let request = more_threads();
    for (name, option, base) in [
        ("whole", "--quiet", "origin/main"),
        ("blobless", "--filter=blob:none", "main"),
        ("two", "--depth=2", "HEAD~"),
    ] {
        let output = request
            .plan_in(&request.checkout(name, option), &format!("--base {base}"))
            .expect(0);
        assert!(
            output.stdout.contains("threads = 3 -> 5"),
            "{name}: {}",
            output.stdout
        );
    }

    let shallow = request.checkout("shallow", "--depth=1");
    let refusal = request.plan_in(&shallow, "--base origin/main").expect(1).stderr;
    let command = refusal
        .split('`')
        .find_map(|span| span.strip_prefix("git "))
        .expect(&refusal);
    let mut arguments = vec!["-C", shallow.to_str().unwrap()];
    arguments.extend(command.split(' ').map(|word| word.trim_matches('\'')));
    request.fixture.repository.git(&arguments);
    request
        .plan_in(&shallow, "--base origin/main --exit-code")
        .expect(2);
}

#[test]
fn base_without_files_is_empty() {
    for (file, options) in [("shop.zk", "--check"), ("zk/shop.zk", "--check --path zk")] {
        let request = PullRequest::new(&[("README", "")], &[(file, SHOP)]);
        assert!(request.printed(options, 0).contains("1 to create"));
    }
}

#[test]
fn fix_of_an_invalid_base_passes_without_a_plan() {
    let invalid = [("shop.zk", "/shop\n  password = canary-1\n")];
    let request = PullRequest::new(&invalid, &[("shop.zk", SHOP)]);
    for format in ["text", "markdown"] {
        let output = request.printed(&format!("--check --format {format}"), 0);
        assert!(
            output.contains("cannot be compared") && output.contains("shop.zk"),
            "{output}"
        );
        assert!(
            !output.contains("to create") && !output.contains("canary"),
            "{output}"
        );
    }
    assert_eq!(request.json("")["plan"], Value::Null);
    request.plan("--exit-code").expect(2);

    PullRequest::new(&[("shop.zk", SHOP)], &invalid)
        .plan("")
        .expect(1);
}

#[test]
fn encrypted_files_that_differ_are_named_and_never_decrypted() {
    let settings = "[[mount]]\nat = '/keys'\nfrom = 'keys'\nlayout = 'files'\n\
                    [[encrypted]]\nfiles = ['keys/*']\nwith = 'age'\n";
    let files = |changed, other| {
        [
            ("treekeeper.toml", settings),
            ("keys/same", "1"),
            ("keys/changed", changed),
            (other, "4"),
        ]
    };
    let request = PullRequest::new(&files("2", "keys/removed"), &files("3", "keys/added"));
    let ran = request.treekeeper.home().join("ran");
    request.treekeeper.configure(&format!(
        "[decrypt.age]\nrun = ['touch', {ran:?}]\npaths = ['/keys/**']\n"
    ));

    assert_snapshot!(request.printed("", 0), @r#"
    + /keys/added
          (decrypted data, not shown)
    - /keys/removed
    ? /keys/added: encrypted, not compared
    ? /keys/changed: encrypted, not compared
    ? /keys/same: encrypted, not compared
    Plan: 1 to create, 0 to change, 1 to delete (1 transaction, N bytes).
    Planned against the merge base <base short> "Edit"; the cluster was not read.
    Plan for commit <head short> "Edit":
    warning: encrypted, not compared: keys/added differs from the base [TK1362]
    warning: encrypted, not compared: keys/changed differs from the base [TK1362]
    warning: encrypted, not compared: keys/removed differs from the base [TK1362]
    "#);
    assert!(!ran.exists());
}

/// Returns a pull request that changes the type of a field, and adds these lines to the repository file.
fn retyped(more: &str) -> PullRequest {
    let mount = "[[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n";
    let config = "<config><schemaFactory class='ClassicIndexSchemaFactory'/></config>";
    let schema = |field_type| {
        format!(
            "<schema version='1.6'><field name='price' type='{field_type}'/>\
             <fieldType name='string' class='solr.StrField'/><fieldType name='pint' class='solr.IntPointField'/>\
             </schema>"
        )
    };
    let files = |settings, schema| {
        [
            ("treekeeper.toml", settings),
            ("solr/shop/solrconfig.xml", config),
            ("solr/shop/schema.xml", schema),
        ]
    };
    let (settings, old, new) = (format!("{mount}{more}"), schema("pint"), schema("string"));
    PullRequest::new(&files(mount, &old), &files(&settings, &new))
}

#[test]
fn check_refuses_a_schema_that_an_index_could_not_take() {
    let request = retyped("");
    assert!(request.printed("", 0).contains("price: pint -> string"));
    assert_snapshot!(request.fixture.words(&request.plan("--check").expect(3).stderr), @r#"
    Planned against the merge base <base short> "Edit"; the cluster was not read.
    Plan for commit <head short> "Edit":
    note: no Solr has loaded shop; a review finds only some faults
    A sync would be blocked now:
      - [TK1031] price: pint -> string. If a collection of shop holds this field, Solr would refuse new documents and fail queries on it.
    If no document has this field, or you will reindex, add this entry to treekeeper.toml (for clusters with `allow_from_git`):
      [[allow]]
      reindex = "shop"
      reason = "say why"
    "#);
}

#[test]
fn check_ignores_what_only_the_cluster_decides() {
    let request = more_threads();
    request.treekeeper.configure(
        "hosts.min = 3\nlock = 'kazoo'\nsolr.url = 'http://127.0.0.1:1/solr'\n[[before_sync]]\nrun = ['false']\n\
         [[stage]]\nname = 'prod'\napprove = true\n[clusters.one]\nzookeeper = '127.0.0.1:1'\nstage = 'prod'\n\
         [clusters.two]\nzookeeper = '127.0.0.1:2'\nstage = 'prod'\n",
    );
    for options in ["--check", "--check --cluster one"] {
        assert_eq!(request.json(options)["reasons"], serde_json::json!([]));
    }
}

#[test]
fn entries_count_unless_the_configuration_excludes_their_kind() {
    let request = retyped("[[allow]]\nreindex = 'shop'\nreason = 'prices have a currency'\n");
    let output = request.printed("--check", 0);
    assert!(
        output.contains("must have \"reindex\" in `allow_from_git`"),
        "{output}"
    );
    for (kinds, status) in [("['reindex']", 0), ("['delete']", 3), ("[]", 3)] {
        request.treekeeper.configure(&format!("allow_from_git = {kinds}"));
        request.plan("--check").expect(status);
    }
}

#[test]
fn entries_lift_the_delete_limits_but_no_protection() {
    let allow = "[[allow]]\ndelete = 2\nunder = '/shop'\nreason = 'unused'\n";
    let protect = "delete.protect = ['/shop/a']\n";
    for (base, head, status) in [("", "", 3), ("", allow, 0), (protect, allow, 3)] {
        let request = PullRequest::new(
            &[("shop.zk", "/shop\n  /a\n  /b\n"), ("treekeeper.toml", base)],
            &[("shop.zk", "/shop\n"), ("treekeeper.toml", head)],
        );
        request.treekeeper.configure("delete.znodes_max = 1");
        request.plan("").expect(0);
        request.plan("--check").expect(status);
    }
}

#[test]
fn markdown_has_a_finding_before_its_entry() {
    for options in ["--format markdown", "--format markdown --check"] {
        let comment = retyped("").plan(options).stdout;
        let place = |text| comment.find(text).expect(&comment);
        assert!(
            place("`price`: `pint` → `string`") < place("reindex = \"shop\""),
            "{comment}"
        );
    }
}

#[test]
fn sparse_partial_clone_can_be_reviewed() {
    let request = PullRequest::new(
        &[("shop.zk", SHOP), ("app/main.rb", "1")],
        &[("shop.zk", "/shop\n"), ("app/main.rb", "1")],
    );
    let repository = &request.fixture.repository;
    request.checkout("whole", "--quiet");
    let job = repository.place("sparse");
    let url = format!("file://{}", repository.url());
    let clone = ["clone", "--sparse", "--filter=blob:none", "--branch", "change"];
    repository.git(&[&clone[..], &[&url, job.to_str().unwrap()]].concat());
    request.plan_in(&job, "--base main --exit-code").expect(2);
}

#[test]
fn review_that_compares_nothing_says_why() {
    let moved = PullRequest::new(&[("old/shop.zk", SHOP)], &[("new/shop.zk", SHOP)]);
    assert!(moved.printed("--path new", 0).contains("it has files in old"));
    let request = more_threads();
    assert!(
        request
            .printed("--revision main", 0)
            .contains("its own merge base")
    );
    assert!(!request.printed("", 0).contains("warning"));
}

#[test]
fn changed_encrypted_file_is_a_difference() {
    let settings = "[[mount]]\nat = '/keys'\nfrom = 'keys'\nlayout = 'files'\n\
                    [[encrypted]]\nfiles = ['keys/*']\nwith = 'age'\n";
    let files = |data, readme| {
        [
            ("treekeeper.toml", settings),
            ("keys/db", data),
            ("README", readme),
        ]
    };
    for (data, status) in [("1", 0), ("2", 2)] {
        let request = PullRequest::new(&files("1", "old"), &files(data, "new"));
        request.plan("--exit-code").expect(status);
    }
}

#[test]
fn error_of_git_is_passed_on() {
    let mut request = more_threads();
    request.treekeeper = request
        .treekeeper
        .with_environment("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1");
    let output = request.plan("--format markdown").expect(1);
    for text in [output.stderr, output.stdout] {
        assert!(
            text.contains("dubious ownership") && text.contains("safe.directory"),
            "{text}"
        );
    }
}

#[test]
fn markdown_is_never_empty() {
    let request = more_threads();
    let repository = request.fixture.repository.path();
    for (directory, options, status) in [
        (&*repository, "--base missing", 1),
        (&*repository, "--base main --config missing.toml", 1),
        (&*repository, "--base main --path missing", 1),
        (&*repository, "--base main --nonsense", 64),
        (request.treekeeper.home(), "--base main", 64),
    ] {
        let output = request.plan_in(directory, &format!("{options} --format markdown"));
        let comment = output.expect(status).stdout;
        assert_eq!(comment.matches("**Failed: ").count(), 1, "{options}: {comment}");
    }
}
