//! A commit that is read as a change to the one before means what the plain reading of all files says: with layers,
//! overlays, values that are files, mounts, encrypted files, validation rules, and whatever is wrong with them.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use treekeeper_app::repository::Repository as Source;
use treekeeper_engine::{Decrypter, Decrypters};
use treekeeper_git::{GitOptions, ReadLimits};
use treekeeper_model::protect::Glob;
use treekeeper_model::{DesiredTree, Failure, Layers, Revision};
use treekeeper_plan::TreeDigest;
use treekeeper_process::progress::Progress;
use treekeeper_sources::{Destination, Rules};
use treekeeper_sync::operation::{Evaluation, KnownCommits, ValidFiles};
use treekeeper_testkit::random::Random;
use treekeeper_testkit::repository::Repository;

const COMMITS: usize = 150;
const SETTINGS: &str = "mount = [
  { at = '/m/raw', from = 'raw', layout = 'files', ignore = ['*.md'] },
  { at = '/a/both', from = 'both', layout = 'files' },
  { at = '/l', from = 'keys.properties', layout = 'leaves', trim = false },
  { at = '/m/raw/d/inner', from = 'secret.properties.enc', layout = 'leaves' },
]
encrypted = [{ files = ['*.enc'], with = 'test', suffix = '.enc' }]
validate = [{ paths = ['/m/raw/**/z'], format = 'json' }]";
const POINTER: &str = "version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 1\n";
/// In place of a text: there is no such file.
const ABSENT: &str = "absent";
/// In place of a text: the file is a symbolic link.
const LINK: &str = "link";

/// Files with what they may be; the first commit has the first.
const FILES: [(&str, &[&str]); 31] = [
    ("base/treekeeper.toml", &[SETTINGS, SETTINGS, SETTINGS, "wrong"]),
    (
        "base/a.zk",
        &[
            "/a\n/b\n",
            "/a\n  x = 1\n/b\n",
            "/a\n  /both\n",
            "/b\n",
            "x = 1",
            ABSENT,
        ],
    ),
    (
        "base/b.zk",
        &[
            "/c\n  x = @'value'\n",
            "/c\n/b/d\n",
            "/c\n  x = @'value.enc'\n/b/d\n  string_value = @'value.enc'\n",
            "/m\n",
            "/a\n",
            "",
            LINK,
            ABSENT,
        ],
    ),
    (
        "base/o.zkx",
        &[
            "/b\n  y = 1\n",
            "/b\n  y = 2\n/o\n",
            "/m\n  y = @r'value'\n",
            ABSENT,
        ],
    ),
    ("base/c.ZK", &[ABSENT, "/unread\n"]),
    ("base/value", &["1", "2", "3", LINK, ABSENT]),
    ("base/keys.properties", &["k=1\n", "k=2\nj=1\n", ABSENT]),
    ("base/raw/x", &["1", "2", "", POINTER, LINK, ABSENT]),
    ("base/raw/x/y", &[ABSENT, "1"]),
    ("base/raw/d/y", &["1", "2", ABSENT]),
    ("base/raw/d/e/z", &["1", "2", "{", ABSENT]),
    ("base/raw/d/e/z.enc", &[ABSENT, "1", "{"]),
    ("base/raw/d/.gitkeep", &[ABSENT, ""]),
    ("base/raw/s.enc", &["1", "#1", "2", ABSENT]),
    ("base/value.enc", &["1", "#1", "2"]),
    ("base/secret.properties.enc", &["k=1\n", "#k=1\n", "k=2\nj=1\n"]),
    ("prod/keys.properties", &["k=3\n", "i=3\n"]),
    ("base/raw/d/.znode-data", &["1", "", ABSENT]),
    ("base/raw/.znode-data", &["1", ABSENT]),
    ("base/raw/read.md", &["1", "2", ABSENT]),
    ("base/raw/\u{202e}", &[ABSENT, "1"]),
    ("base/raw/t/o/o/deep", &[ABSENT, "1"]),
    ("base/both/x", &["1", "2", ABSENT]),
    (
        "prod/treekeeper.toml",
        &["mount = [{ at = '/a/both', from = 'both', layout = 'files' }, \
           { at = '/sets', from = 'sets', layout = 'files', subdirectory = 'conf', directory_files = true }, \
           { at = '/l', from = 'keys.properties', layout = 'leaves' }]"],
    ),
    ("prod/both/x", &["3", "4", ABSENT]),
    ("prod/sets/a/conf/x", &["1", "2"]),
    ("prod/sets/b/conf/x", &["1", "2", ABSENT]),
    ("prod/sets/b/core.properties", &["1", ABSENT]),
    ("prod/both/y", &["3", "4"]),
    ("prod/a.zk", &["/b\n  y = 3\n", "/p\n", "/c/e\n", ABSENT]),
    ("README", &["1", "2", ABSENT]),
];

const DIRECTORY_SETTINGS: &str = "mount = [
  { at = '/config', from = 'spring', layout = 'leaves', profiles = [], ignore = ['c.json'], recursive = true },
  { at = '/other', from = 'spring/named.yml', layout = 'leaves' },
]
encrypted = [{ files = ['*.enc'], with = 'test', suffix = '.enc' }]";

/// Like [`FILES`], for a `leaves` directory in two layers.
const DIRECTORY_FILES: [(&str, &[&str]); 15] = [
    ("base/treekeeper.toml", &[DIRECTORY_SETTINGS]),
    (
        "base/spring/a.yml",
        &["k: 1", "k: 2", "spring.profiles: x\nk: 3", "k: [", ABSENT],
    ),
    ("base/spring/a.properties", &[ABSENT, ABSENT, "k=1"]),
    ("base/spring/b.properties", &["k=1", "k=1\nk=2", LINK, ABSENT]),
    ("base/spring/b.properties.bak", &[ABSENT, "1"]),
    ("base/spring/c.json", &["{", "{}", ABSENT]),
    ("base/spring/named.yml", &["k: 1", "k: 2", ABSENT]),
    ("base/spring/s.yml.enc", &["k: 1", "#k: 1", "j: 2", ABSENT]),
    ("base/spring/.hidden.yml", &[ABSENT, "["]),
    ("base/spring/sub/d.yml", &[ABSENT, "k: 1", "k: 2", "["]),
    ("base/spring/sub/deep/application.yml", &["k: 1", "k: 2", ABSENT]),
    ("prod/spring/sub/d.yml", &[ABSENT, "["]),
    (
        "prod/treekeeper.toml",
        &["mount = [{ at = '/config', from = 'spring', layout = 'leaves' }]"],
    ),
    ("prod/spring/a.yaml", &["j: 1", "k: 4", ABSENT]),
    ("prod/spring/e.yml", &[ABSENT, "k: 1", "k: 2", "k: [", LINK]),
];

type Files = BTreeMap<&'static str, &'static str>;

fn commit(repository: &Repository, files: &Files) -> Revision {
    let is_directory = |name: &str| {
        let mut below = files
            .iter()
            .filter(|(other, _)| other.starts_with(&format!("{name}/")));
        below.any(|(_, text)| *text != ABSENT)
    };
    let files = files
        .iter()
        .filter(|(name, text)| **text != ABSENT && !is_directory(name));
    let (links, files): (Vec<_>, Vec<_>) = files
        .map(|(name, text)| (*name, *text))
        .partition(|(_, text)| *text == LINK);
    let mut id = repository.commit(&files);
    for (name, _) in links {
        let blob = repository.git_with(&["hash-object", "-w", "--stdin"], b"elsewhere");
        repository.git(&["update-index", "--add", "--cacheinfo", "120000", &blob, name]);
        id = repository.commit_index("A link");
    }
    Revision::parse(&id).unwrap()
}

/// Returns the repository, whose "ciphertext" is the plaintext with any number signs in it.
fn source(repository: &Repository, path: &str) -> Source {
    let decrypter = Decrypter {
        run: ["tr", "-d", "#"].map(str::to_owned).into(),
        timeout: Duration::from_secs(60),
        environment: Vec::new(),
        output_bytes_max: 1_000,
        destination: Destination {
            paths: vec![Glob::parse("/**").unwrap()],
            allows_world_readable: true,
        },
    };
    let options = GitOptions::new(&repository.url(), repository.place("mirror.git")).unwrap();
    let decrypters = Decrypters::new([("test".to_owned(), decrypter)].into());
    Source::new(options, ReadLimits::default())
        .at(path)
        .decrypting(decrypters)
}

/// Returns what a commit means or what is wrong with it, and whether all tree files were read for that.
fn read(source: &Source, revision: &Revision) -> (Result<String, String>, bool) {
    let mut rules = Rules {
        layers: Layers::of_path(source.path()),
        ..Rules::default()
    };
    rules.layer_limits.depth = 5;
    let (progress, rules) = (Progress::default(), Arc::new(rules));
    let idle = format!("{:?}", progress.now());
    let mut source = source.source(None);
    source.fetch(&KnownCommits::default()).unwrap();
    let revised = meaning(source.read_desired(revision, &rules, &progress));
    assert_eq!(revised, meaning(source.read_uncached(revision, &rules)));
    (revised, format!("{:?}", progress.now()) != idle)
}

fn meaning(answer: Result<Evaluation, Failure>) -> Result<String, String> {
    match answer {
        Ok(Ok(ValidFiles {
            names,
            desired,
            mounts,
            protect,
            unread,
            validated,
        })) => {
            let digest = TreeDigest::of(&desired).force().to_owned();
            let DesiredTree {
                tree,
                roots,
                mounted,
                directories,
                ownership,
                acl_rules,
                encrypted,
                on_drift,
                allowances,
                expanded_bytes: _,
                misreadings,
            } = &*desired;
            let nodes: Vec<_> = tree.walk().map(|id| (tree.path(id), tree.content(id))).collect();
            Ok(format!(
                "{names:?} {mounts:?} {directories:?} {protect:?} {unread:?} {validated:?} {roots:?} {mounted:?} {ownership:?} {acl_rules:?} {encrypted:?} {on_drift:?} {allowances:?} {misreadings:?} {nodes:?} {digest}"
            ))
        }
        other => Err(format!("{other:?}")),
    }
}

/// Returns the files that exist in a `leaves` directory.
fn in_directories(files: &Files) -> Vec<&'static str> {
    let present = files
        .iter()
        .filter(|(name, text)| name.contains("/spring/") && **text != ABSENT);
    present.map(|(name, _)| *name).collect()
}

fn agree(choices: &[(&'static str, &'static [&'static str])], path: &str, format: &str, seed: u64) {
    let (repository, mut random) = (Repository::with_format(format), Random::new(seed));
    let lasting = source(&repository, path).with_cache();
    let mut valid: Files = choices.iter().map(|(name, texts)| (*name, texts[0])).collect();
    let (mut files, mut invalid) = (valid.clone(), 0);
    let commits = std::env::var("TREEKEEPER_COMMITS").map_or(COMMITS, |count| count.parse().unwrap());
    for number in 0..commits {
        let revision = commit(&repository, &files);
        let (meaning, has_read_all) = read(&lasting, &revision);
        if meaning.is_ok() {
            let has_other_mounts = number == 0 || in_directories(&valid) != in_directories(&files);
            assert_eq!(has_read_all, has_other_mounts, "from {valid:?} to {files:?}");
            valid = files;
        } else {
            invalid += 1;
        }
        files = valid.clone();
        for _ in 0..=random.below(4) {
            let (name, texts) = random.pick(choices);
            files.insert(name, random.pick(texts));
        }
    }
    assert!(
        (commits / 10..commits * 2 / 3).contains(&invalid),
        "{invalid} are invalid"
    );
}

#[test]
fn incremental_read_of_one_directory_equals_the_full_read() {
    agree(&FILES, "base", "sha256", 1);
}

#[test]
fn incremental_read_of_layers_equals_the_full_read() {
    agree(&FILES, "base:prod", "sha1", 2);
}

#[test]
fn incremental_read_of_a_leaves_directory_equals_the_full_read() {
    agree(&DIRECTORY_FILES, "base:prod", "sha1", 3);
}

#[test]
fn incremental_read_revalidates_when_data_rules_or_schemas_change() {
    let repository = Repository::new();
    let lasting = source(&repository, "base").with_cache();
    let settings = "mount = [{ at = '/m', from = 'm', layout = 'files' }]\n\
                    validate = [{ paths = ['/a', '/m/*'], format = 'json', schema = '../s.json' }]";
    let first = Files::from([
        ("base/treekeeper.toml", settings),
        ("base/a.zk", "/a\n  n = 1\n"),
        ("base/m/x", "{}"),
        ("base/m/d/y", "not JSON"),
        ("s.json", r#"{"$ref": "t.json"}"#),
        ("t.json", r#"{"properties": {"n": {"maximum": 5}}}"#),
    ]);
    for (name, text, code) in [
        ("README", "1", ""),
        ("base/a.zk", "/a\n  n = 2\n", ""),
        ("base/a.zk", "/a\n  n = 6\n", "TK1381"),
        ("base/m/x", "{", "TK1380"),
        ("base/m/new", "", "TK1380"),
        ("t.json", r#"{"required": ["m"]}"#, "TK1381"),
        ("t.json", ABSENT, "TK1382"),
        (
            "base/treekeeper.toml",
            "validate = [{ paths = ['/a'], format = 'xml' }]",
            "TK1380",
        ),
        ("t.json", "true", ""),
    ] {
        let mut files = first.clone();
        files.insert(name, text);
        let revision = commit(&repository, &files);
        let (meaning, has_read_all) = read(&lasting, &revision);
        match meaning {
            Ok(_) => assert!(code.is_empty() && has_read_all == (name == "README"), "{name}"),
            Err(found) => assert!(!code.is_empty() && found.contains(code), "{name}: {found}"),
        }
    }
}
