//! The budget of a commit's expanded tree, which all of its files share.

use std::sync::Arc;

use serde_json::json;
use treekeeper_engine::{CommitCache, RepositorySource};
use treekeeper_git::{GitOptions, ReadLimits};
use treekeeper_sources::Rules;
use treekeeper_sync::operation::KnownCommits;
use treekeeper_testkit::repository::Repository;

use crate::support::fixture::Fixture;

const BUDGET: &str = "[limits]\nexpanded_bytes = 1000000\n";
const REFUSAL: &str = "limits.expanded_bytes";

/// The kinds of expansion; [`files`] makes each part of them cost between 340 and 500 kB.
const KINDS: [&str; 9] = [
    "expressions",
    "escapes",
    "znodes",
    "values",
    "aliases",
    "lists",
    "mounts",
    "listings",
    "mixed",
];

/// Returns files with three parts, of which the first `large` ones expand. The settings do not depend on that number.
fn files(kind: &str, large: usize) -> Vec<(String, String)> {
    let mount = |at: &str, from: &str, layout: &str| {
        format!("[[mount]]\nat = '/{at}'\nfrom = '{from}'\nlayout = '{layout}'\n")
    };
    let mut settings = String::new();
    let mut files = vec![
        ("base.zk".to_owned(), "/base\n".to_owned()),
        ("value".to_owned(), "v".repeat(100_000)),
    ];
    for part in 0..3 {
        let scale = usize::from(part < large);
        let lines =
            |count: usize, line: &dyn Fn(usize) -> String| String::from_iter((0..count * scale).map(line));
        let tree_file = |body: String| (format!("t{part}.zk"), format!("/t{part}\n{body}"));
        let kind = if kind == "mixed" {
            ["expressions", "aliases", "mounts"][part]
        } else {
            kind
        };
        match kind {
            "expressions" => files.push(tree_file(format!(" x = 'x' * {}\n", 400_000 * scale))),
            "escapes" => files.push(tree_file(format!(" x = '\\0' * {}\n", 70_000 * scale))),
            "znodes" => files.push(tree_file(lines(4_000, &|it| format!(" /n{it}\n")))),
            "values" => files.push(tree_file(lines(4, &|it| format!(" v{it} = @'value'\n")))),
            "aliases" => {
                let aliases = lines(40, &|it| format!("k{it}: *a\n"));
                files.push((
                    format!("l{part}.yaml"),
                    format!("a: &a {}\n{aliases}", "x".repeat(10_000)),
                ));
                settings += &mount(&format!("l{part}"), &format!("l{part}.yaml"), "leaves");
            }
            "lists" => {
                let text = format!("{}[]={}x\n", "k".repeat(900), "x,".repeat(400 * scale));
                files.push((format!("l{part}.properties"), text));
                settings += &mount(&format!("l{part}"), &format!("l{part}.properties"), "leaves");
            }
            "mounts" => {
                files.push((format!("d{part}/file"), "x".repeat(400_000 * scale)));
                settings
                    .extend((0..2).map(|it| mount(&format!("m{part}x{it}"), &format!("d{part}"), "files")));
            }
            _ => {
                files.extend((0..=100 * scale).map(|it| (format!("d{part}/{it}"), String::new())));
                settings
                    .extend((0..40).map(|it| mount(&format!("m{part}x{it}"), &format!("d{part}"), "files")));
            }
        }
    }
    files.push(("treekeeper.toml".to_owned(), settings));
    files
}

fn commit(repository: &Repository, files: &[(String, String)]) -> String {
    repository.commit(&Vec::from_iter(
        files.iter().map(|(name, text)| (name.as_str(), text.as_str())),
    ))
}

#[test]
fn all_files_of_a_commit_share_one_budget() {
    for kind in KINDS {
        let fixture = Fixture::new();
        fixture.configure(BUDGET);
        let directory = fixture.repository.path().display().to_string();
        commit(&fixture.repository, &files(kind, 2));
        fixture.treekeeper.run(&["validate", &directory]).expect(0);

        commit(&fixture.repository, &files(kind, 3));
        for command in [&["validate", &directory][..], &["sync"]] {
            let said = fixture.treekeeper.run(command).expect(1).stderr;
            assert!(said.contains(REFUSAL), "{kind}: {said}");
        }
    }
}

#[test]
fn cached_commit_does_not_decide_whether_the_next_one_fits() {
    let mut rules = Rules::default();
    rules.layer_limits.expanded_bytes = 1_000_000;
    let rules = Arc::new(rules);
    for kind in KINDS {
        let repository = Repository::new();
        let cache = Arc::new(CommitCache::default());
        // The sum of the changes passes the limit long before the last commit does.
        for large in [1, 2, 3, 2, 0, 2, 1, 2, 3] {
            commit(&repository, &files(kind, large));
            let options = GitOptions::new(&repository.url(), repository.place("mirror")).unwrap();
            let mut source = RepositorySource::new(options, None, ReadLimits::default())
                .with_cache(Some(Arc::clone(&cache)));
            let (revision, _) = source.fetch(&KnownCommits::default()).unwrap();
            let cached = source.read_desired(&revision, &rules, &Arc::default()).unwrap();
            let uncached = source.read_uncached(&revision, &rules).unwrap();
            assert_eq!(
                [cached.is_ok(), uncached.is_ok()],
                [large < 3; 2],
                "{kind}, {large} large parts"
            );
        }
    }
}

#[test]
fn budget_blocks_neither_a_rollback_nor_a_smaller_commit() {
    let fixture = Fixture::new();
    commit(&fixture.repository, &files("expressions", 3));
    fixture.said(&["sync"]);

    fixture.configure(BUDGET);
    commit(&fixture.repository, &files("expressions", 2));
    fixture.said(&["sync"]);
    assert_eq!(fixture.session().json("/t2"), json!({"x": ""}));
    fixture.said(&["rollback", "1"]);
    assert!(fixture.session().get("/t2").len() > 400_000);
}

#[test]
fn higher_limit_of_repeated_files_raises_the_budget() {
    let fixture = Fixture::new();
    let tree = String::from_iter((0..275).map(|it| format!("/n{it}\n  v = @'large'\n")));
    fixture.commit("first", &[("a.zk", &tree), ("large", &"x".repeat(1_000_000))]);
    fixture.configure("[limits]\nrepeated_file_bytes = 280000000\n");
    fixture.said(&["validate", fixture.repository.path().to_str().unwrap()]);
}

#[test]
fn large_leaves_files_are_refused_before_they_are_parsed() {
    let fixture = Fixture::new();
    fixture.configure(BUDGET);
    let mount = (
        "treekeeper.toml",
        "[[mount]]\nat = '/a'\nfrom = 'a.yaml'\nlayout = 'leaves'\n",
    );
    for (text, cause) in [
        (
            format!("a: {}", "x".repeat(70_000)),
            "the limit for a `leaves` file is 62500",
        ),
        (
            format!("[[{}", "a,".repeat(4_000)),
            "4002 lines and punctuation marks; the limit is 3906",
        ),
    ] {
        fixture.commit("first", &[mount, ("a.yaml", &text)]);
        let said = fixture.refusal(&["plan"], 1);
        assert!(said.contains(cause) && said.contains(REFUSAL), "{said}");
    }
}
