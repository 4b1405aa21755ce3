//! Mounts and layouts that a sync must refuse: each with its own code, its place and help. Nothing may be written.

use std::fs;
use std::os::unix::fs::symlink;

use memkeeper::{Server, ServerOptions};

use super::repositories::nodes;
use crate::support::repository::Repository;
use crate::support::treekeeper::Treekeeper;

/// What the work tree holds besides `treekeeper.toml` and `solr/schema.xml`.
enum Beside {
    Nothing,
    /// A file and its bytes.
    File(&'static str, Vec<u8>),
    /// A symbolic link to a file outside.
    Link(&'static str),
    Submodule(&'static str),
}

/// A mount with a fault.
struct Case {
    what: &'static str,
    /// `at`, `from` and `layout`.
    mount: [&'static str; 3],
    beside: Beside,
    /// The code, and where it is reported.
    expected: (&'static str, &'static str),
}

const SOLR: [&str; 3] = ["/configs", "solr", "files"];
const SPRING: [&str; 3] = ["/config", "spring.yaml", "leaves"];
/// The lines of `at` and of `from`.
const AT: &str = "treekeeper.toml:2:1";
const FROM: &str = "treekeeper.toml:3:1";

fn cases() -> Vec<Case> {
    let case = |what, mount, beside, code, place| Case {
        what,
        mount,
        beside,
        expected: (code, place),
    };
    let yaml = |text: &str| Beside::File("spring.yaml", text.as_bytes().to_vec());
    let pointer = "version https://git-lfs.github.com/spec/v1\noid sha256:4d7a\nsize 12345\n";
    let many: String = (0..100_000).map(|key| format!("key{key}: v\n")).collect();
    vec![
        case(
            "a reserved root",
            ["/hosts/x", "solr", "files"],
            Beside::Nothing,
            "TK0301",
            AT,
        ),
        case(
            "a run-time root",
            ["/brokers", "solr", "files"],
            Beside::Nothing,
            "TK1303",
            AT,
        ),
        case(
            "a znode of a tree file",
            ["/a", "solr", "files"],
            Beside::Nothing,
            "TK1304",
            AT,
        ),
        case(
            "a directory outside",
            ["/configs", "../solr", "files"],
            Beside::Nothing,
            "TK1301",
            FROM,
        ),
        case(
            "a directory that is not there",
            ["/configs", "slor", "files"],
            Beside::Nothing,
            "TK1302",
            FROM,
        ),
        case(
            "a file over the limit",
            SOLR,
            Beside::File("solr/big", vec![b'x'; 1 << 20]),
            "TK0406",
            FROM,
        ),
        case(
            "a pointer of Git LFS",
            SOLR,
            Beside::File("solr/big", pointer.into()),
            "TK0116",
            FROM,
        ),
        case("a symbolic link", SOLR, Beside::Link("solr/link"), "TK1305", FROM),
        case(
            "a submodule",
            SOLR,
            Beside::Submodule("solr/module"),
            "TK1309",
            FROM,
        ),
        case(
            "a name that ZooKeeper refuses",
            SOLR,
            Beside::File("solr/a\u{1}b", b"x".to_vec()),
            "TK1306",
            FROM,
        ),
        case(
            "leaves that are not UTF-8",
            SPRING,
            Beside::File("spring.yaml", b"a: 1\nb: \xff\n".to_vec()),
            "TK0110",
            "spring.yaml:2:4",
        ),
        case(
            "a list in place of keys",
            SPRING,
            yaml("- a\n"),
            "TK1307",
            "spring.yaml:1:1",
        ),
        case(
            "a key that is there twice",
            SPRING,
            yaml("a: 1\nb: 2\na: 3\n"),
            "TK1308",
            "spring.yaml:3:1",
        ),
        case("a tag", SPRING, yaml("a: !!int 1\n"), "TK1310", "spring.yaml:1:4"),
        case(
            "a profile",
            SPRING,
            yaml("spring.profiles: dev\n"),
            "TK1370",
            "spring.yaml:1:1",
        ),
        case(
            "an endless alias",
            SPRING,
            yaml("a: &a [*a]\n"),
            "TK1371",
            "spring.yaml:1:8",
        ),
        case(
            "100,000 keys in one file",
            SPRING,
            yaml(&many),
            "TK0407",
            "spring.yaml:66925:1",
        ),
    ]
}

#[test]
fn invalid_mounts_are_rejected_with_error_code_position_and_help() {
    let cases = cases();
    let wrong: Vec<String> = cases.iter().filter_map(wrong).collect();
    assert!(
        wrong.is_empty(),
        "{} of {}:\n{}",
        wrong.len(),
        cases.len(),
        wrong.join("\n")
    );
    let mut codes: Vec<&str> = cases.iter().map(|case| case.expected.0).collect();
    codes.sort_unstable();
    codes.dedup();
    assert_eq!(codes.len(), cases.len(), "each has a code of its own");
    println!("bad mounts: {}", cases.len());
}

/// Returns what is wrong with a refusal, if anything is.
fn wrong(case: &Case) -> Option<String> {
    let (said, is_written) = refused(case.mount, &case.beside);
    let (code, place) = case.expected;
    let has = |text: String| said.contains(&text);
    let is_right = has(format!("error[{code}]: "))
        && has(format!(" --> {place}\n"))
        && has(" = help: ".to_owned())
        && !is_written;
    (!is_right).then(|| {
        let written = if is_written { " (it wrote)" } else { "" };
        format!("{}{written}: {code} at {place} expected\n{said}", case.what)
    })
}

/// Returns what a sync prints that fails, and whether it wrote.
fn refused([at, from, layout]: [&str; 3], beside: &Beside) -> (String, bool) {
    let server = Server::start(ServerOptions::default()).expect("a free loopback port");
    let repository = Repository::new();
    let settings = format!("[[mount]]\nat = '{at}'\nfrom = '{from}'\nlayout = '{layout}'\n");
    repository.commit(&[
        ("a.zk", "/a\n"),
        ("treekeeper.toml", &settings),
        ("solr/schema.xml", "<schema/>"),
    ]);
    let place = |name: &str| repository.path().join(name);
    match beside {
        Beside::Nothing => {}
        Beside::File(name, bytes) => fs::write(place(name), bytes).expect("a file can be written"),
        Beside::Link(name) => symlink("/etc/passwd", place(name)).expect("a link can be made"),
        Beside::Submodule(name) => {
            let entry = format!("160000,{},{name}", repository.git(&["rev-parse", "HEAD"]));
            repository.git(&["update-index", "--add", "--cacheinfo", &entry]);
        }
    }
    if !matches!(beside, Beside::Submodule(_)) {
        repository.git(&["add", "--all"]);
    }
    repository.commit_index("with a fault");
    let before = nodes(&server);
    let treekeeper = Treekeeper::new(&server.connect_string(), repository.url());
    let output = treekeeper.run(&["sync"]).expect(1);
    (output.stderr, nodes(&server) != before)
}
