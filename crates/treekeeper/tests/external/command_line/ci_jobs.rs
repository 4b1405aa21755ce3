//! The jobs of docs/deploy/pull-requests.md, run step by step in a checkout like the forge's.

use std::fs;
use std::path::PathBuf;

use serde_json::Value;

use crate::support::documents::{blocks, root};
use crate::support::manifests::documents_in;
use crate::support::repository::Repository;
use crate::support::treekeeper::Treekeeper;

const MOUNT: &str = "[[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n";

/// A request whose target branch has gained another schema change since it branched off.
struct Request {
    repository: Repository,
    runner: Treekeeper,
    /// The options that the manual adds for a subdirectory.
    options: String,
}

impl Request {
    fn new(directory: &str, file: &str, text: &str) -> Request {
        let repository = Repository::new();
        let commit = |file: &str, text: &str| {
            let path = repository.path().join(directory).join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            repository.git(&["add", "--all"]);
            repository.commit_index("Edit");
        };
        commit("treekeeper.toml", MOUNT);
        commit("solr/shop/schema.xml", &schema("pint"));
        commit("solr/till/schema.xml", &schema("pint"));
        repository.git(&["branch", "change"]);
        commit("solr/till/schema.xml", &schema("string"));
        repository.git(&["checkout", "--quiet", "change"]);
        commit(file, text);

        let options = if directory == "." {
            String::new()
        } else {
            format!(" --path {directory}")
        };
        Request {
            repository,
            runner: Treekeeper::offline(),
            options,
        }
    }

    fn id(&self, arguments: &[&str]) -> String {
        self.repository.git(arguments).trim().to_owned()
    }

    /// Returns a clone at the request's own commit, or at its merge with the target.
    fn checkout(&self, is_merged: bool) -> PathBuf {
        let job = self
            .repository
            .place(if is_merged { "merged" } else { "detached" });
        let directory = job.to_str().unwrap();
        let git = |arguments: &[&str]| self.repository.git(&[&["-C", directory], arguments].concat());
        self.repository
            .git(&["clone", "--quiet", &self.repository.url(), directory]);
        if is_merged {
            git(&["checkout", "--quiet", "--detach", "origin/main"]);
            git(&["merge", "--quiet", "--no-ff", "--no-edit", "origin/change"]);
        }
        job
    }

    fn job(&self, heading: &str) -> Value {
        let page = fs::read_to_string(root().join("docs/deploy/pull-requests.md")).unwrap();
        let (_, section) = page.split_once(heading).unwrap();
        let mut text = blocks("yaml", section)[0].to_owned();
        assert!(
            text.contains("fetch-depth: 0") || text.contains("GIT_DEPTH: \"0\""),
            "{text}"
        );
        assert!(text.find("sh ci/install-treekeeper ").unwrap() < text.find(" treekeeper validate").unwrap());
        for command in ["treekeeper validate", "treekeeper plan"] {
            text = text.replace(command, &format!("{command}{}", self.options));
        }
        documents_in(&self.runner.file("job.yaml", text)).remove(0)
    }

    /// Returns whether the GitHub job passes, its summary, and whether it may post a new comment.
    fn on_github(&self) -> (bool, String, bool) {
        let output = self.runner.file("output", "");
        let checkout = self.checkout(true);
        let summary = self.runner.file("summary", "");
        let mut has_passed = true;
        for step in self.job("### GitHub Actions")["jobs"]["review"]["steps"]
            .as_array()
            .unwrap()
        {
            let Some(script) = step["run"].as_str() else {
                if !step["with"]["path"].is_null() {
                    assert_eq!(
                        step["with"]["only_update"],
                        "${{ steps.verdict.outputs.quiet == 'true' }}"
                    );
                }
                continue;
            };
            // The installation has its own test. A step with a condition also runs after a failure.
            if script.contains("install-treekeeper") || (!has_passed && step["if"].is_null()) {
                continue;
            }
            assert_eq!(script.contains("GITHUB_OUTPUT"), step["id"] == "verdict");
            let mut shell = self.runner.shell(script);
            shell.env("GITHUB_OUTPUT", &output);
            shell
                .current_dir(&checkout)
                .env("GITHUB_BASE_REF", "main")
                .env("GITHUB_STEP_SUMMARY", &summary);
            has_passed &= shell.output().unwrap().status.success();
        }
        let comments = fs::read_to_string(output).unwrap() != "quiet=true\n";
        (has_passed, fs::read_to_string(summary).unwrap(), comments)
    }

    /// Returns whether the GitLab job passes in a detached pipeline, and in a merged results pipeline.
    fn on_gitlab(&self) -> [bool; 2] {
        let job = self.job("### GitLab CI");
        let lines = job["review"]["script"]
            .as_array()
            .unwrap()
            .iter()
            .filter_map(Value::as_str);
        let script = Vec::from_iter(lines.filter(|line| !line.contains("install-treekeeper"))).join("\n");
        let target = self.id(&["rev-parse", "main"]);
        [false, true].map(|is_merged| {
            let job = self.checkout(is_merged);
            let mut shell = self.runner.shell(&script);
            shell
                .current_dir(&job)
                .env(
                    "CI_MERGE_REQUEST_DIFF_BASE_SHA",
                    self.id(&["merge-base", "main", "change"]),
                )
                .env(
                    "CI_MERGE_REQUEST_TARGET_BRANCH_SHA",
                    if is_merged { &target } else { "" },
                );
            let has_passed = shell.output().unwrap().status.success();
            fs::remove_dir_all(job).unwrap();
            has_passed
        })
    }
}

fn schema(price: &str) -> String {
    format!(
        "<schema version='1.6'><field name='price' type='{price}'/><fieldType name='string' class='solr.StrField'/>\
         <fieldType name='pint' class='solr.IntPointField'/></schema>"
    )
}

#[test]
fn jobs_fail_for_a_fault_of_their_own_request_only() {
    for directory in [".", "search"] {
        for (file, text, fault) in [
            ("README", "Hello".to_owned(), None),
            (
                "solr/shop/schema.xml",
                schema("string"),
                Some("`pint` → `string`"),
            ),
            ("solr/shop/schema.xml", schema("strng"), Some("undefined type")),
            ("shop.zk", "/shop\n  workers =\n".to_owned(), Some("shop.zk")),
        ] {
            let request = Request::new(directory, file, &text);
            assert_eq!(request.on_gitlab(), [fault.is_none(); 2], "{directory}: {text}");

            let (has_passed, summary, comments) = request.on_github();
            assert_eq!(comments, fault.is_some(), "{directory}: {summary}");
            assert_eq!(has_passed, fault.is_none(), "{directory}: {text}");
            assert!(
                summary.contains(fault.unwrap_or("nothing changes")),
                "{directory}: {summary}"
            );
        }
    }
}

#[test]
fn github_job_comments_on_a_change_that_passes() {
    let (has_passed, summary, comments) = Request::new(".", "solr/shop/synonyms.txt", "a, b\n").on_github();
    assert!(has_passed && comments, "{summary}");
}
