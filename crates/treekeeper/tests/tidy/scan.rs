//! Reads sources as text: simple enough to be trusted, not clever.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The crates that may do input and output. Any other crate, also a new one, must be pure.
const SHELL: &[&str] = &[
    "memkeeper",
    "treekeeper",
    "treekeeper-agent",
    "treekeeper-app",
    "treekeeper-config",
    "treekeeper-daemon",
    "treekeeper-engine",
    "treekeeper-git",
    "treekeeper-gssapi",
    "treekeeper-http",
    "treekeeper-process",
    "treekeeper-session",
    "treekeeper-zookeeper",
];

/// The crates that are not released.
pub const FOR_TESTS: &[&str] = &["treekeeper-sim", "treekeeper-testkit", "treekeeper-torture"];

/// A source file and what is in it.
#[derive(Clone, Debug)]
pub struct Source {
    /// Its path below the root of the workspace.
    pub path: String,
    pub text: String,
}

impl Source {
    /// Returns a source that is not on disk, for the tests of the checks.
    pub fn made(path: &str, text: &str) -> Source {
        Source {
            path: path.to_owned(),
            text: text.to_owned(),
        }
    }

    /// Returns the text with empty lines in place of comments and test-only code.
    pub fn production(&self) -> String {
        production(&self.text)
    }

    /// Returns the crate of `crates/NAME/...`.
    pub fn krate(&self) -> &str {
        self.path.split('/').nth(1).unwrap_or_default()
    }

    /// Returns whether it belongs to a pure crate.
    pub fn is_pure(&self) -> bool {
        is_pure(self.krate())
    }

    /// Returns the module path: `crates/x/src/plan/diff.rs` is `[plan, diff]`, a `lib.rs` is `[lib]`.
    pub fn module(&self) -> Vec<String> {
        let below = self.path.splitn(4, '/').nth(3).unwrap_or_default();
        let below = below.strip_suffix(".rs").unwrap_or(below);
        let mut names: Vec<String> = below.split('/').map(str::to_owned).collect();
        if names.len() > 1 && names.last().is_some_and(|name| name == "mod") {
            names.pop();
        }
        names
    }
}

/// Returns whether a crate must do no input or output.
pub fn is_pure(krate: &str) -> bool {
    !SHELL.contains(&krate) && !FOR_TESTS.contains(&krate)
}

/// Fails if there is any fault.
pub fn report(faults: &[String]) {
    assert!(
        faults.is_empty(),
        "{} faults:\n{}",
        faults.len(),
        faults.join("\n")
    );
}

/// Returns the root of the workspace.
pub fn root() -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// Returns a file's path below the root, for reading.
pub fn show(file: &Path) -> String {
    file.strip_prefix(root()).unwrap_or(file).display().to_string()
}

/// Returns a file's text.
pub fn read(file: &Path) -> String {
    fs::read_to_string(file).unwrap_or_else(|error| panic!("can't read {}: {error}", file.display()))
}

/// Returns whether a file is Rust.
pub fn is_rust(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "rs")
}

/// Returns every Rust source of every crate.
pub fn all_sources() -> Vec<Source> {
    let sources = sources_below("crates");
    assert!(
        sources.len() > 10,
        "a scanner that finds no sources finds no faults: {sources:?}"
    );
    sources
}

/// Returns the sources of libraries and programs: test modules, which have `tests` in their path, are left
/// out.
pub fn production_sources() -> Vec<Source> {
    let is_test = |path: &str| {
        path.trim_end_matches(".rs")
            .split('/')
            .any(|name| name == "tests")
    };
    all_sources()
        .into_iter()
        .filter(|source| source.path.contains("/src/") && !is_test(&source.path))
        .collect()
}

fn sources_below(directory: &str) -> Vec<Source> {
    let files = files_below(&root().join(directory));
    let rust = files.into_iter().filter(|file| is_rust(file));
    rust.map(|file| Source {
        path: show(&file),
        text: read(&file),
    })
    .collect()
}

/// Returns the files below a directory, sorted, without those of git and cargo.
pub fn files_below(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut waiting = vec![directory.to_owned()];
    while let Some(directory) = waiting.pop() {
        let Ok(entries) = fs::read_dir(directory) else {
            continue;
        };
        for entry in entries {
            let entry = entry.expect("a directory can be listed");
            let kind = entry.file_type().expect("an entry has a type");
            let hidden = [".git", "target", "__pycache__"]
                .iter()
                .any(|name| entry.file_name() == *name);
            if kind.is_dir() && !hidden {
                waiting.push(entry.path());
            } else if kind.is_file() && !hidden {
                files.push(entry.path());
            }
        }
    }
    files.sort();
    files
}

/// Returns the text with empty lines in place of comments and test-only code.
///
/// An item ends where rustfmt puts its last line: at the attribute's own indent.
pub fn production(text: &str) -> String {
    let mut code = String::new();
    let mut end_of_test: Option<String> = None;
    for line in text.lines() {
        let indent = &line[..line.len() - line.trim_start().len()];
        if line.trim() == "#[cfg(test)]" {
            end_of_test = Some(indent.to_owned());
        } else if let Some(outer) = &end_of_test {
            let last = line.trim_end().ends_with([';', '}']);
            if indent == outer && last {
                end_of_test = None;
            }
        } else if !line.trim_start().starts_with("//") {
            code.push_str(line);
        }
        code.push('\n');
    }
    code
}

/// Returns whether a name may continue to the left of this position.
fn goes_on_before(text: &str, at: usize) -> bool {
    let before = text[..at].chars().next_back();
    before.is_some_and(|character| is_of_a_name(character) || character == ':')
}

/// Returns whether a character may be in a name.
pub fn is_of_a_name(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// Returns every path that begins with `prefix`, without it: `std::{fs::File, io}` gives `fs::File` and `io`.
pub fn paths_after(text: &str, prefix: &str) -> Vec<UsePath> {
    let mut paths = Vec::new();
    for (at, _) in text.match_indices(prefix) {
        // `my_crate::` and `super::super::super::` are other paths.
        if !goes_on_before(text, at) {
            branches(&text[at + prefix.len()..], &[], &mut paths);
        }
    }
    paths
}

/// A path, and its name in the file if that is not the last segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsePath {
    /// The names in order.
    pub names: Vec<String>,
    /// The name after `as`.
    pub alias: Option<String>,
}

impl UsePath {
    /// Returns the name that an import of the path adds.
    pub fn brings(&self) -> Option<&str> {
        self.alias.as_deref().or(self.names.last().map(String::as_str))
    }
}

/// Reads a path or a group of paths after `before`, and returns how many bytes it took.
fn branches(text: &str, before: &[String], paths: &mut Vec<UsePath>) -> usize {
    let mut names = before.to_vec();
    let mut at = 0;
    loop {
        let rest = &text[at..];
        if rest.starts_with('{') {
            return at + group(rest, &names, paths);
        }
        let end = rest
            .find(|character| !is_of_a_name(character))
            .unwrap_or(rest.len());
        if end == 0 {
            break;
        }
        if &rest[..end] != "self" {
            names.push(rest[..end].to_owned());
        }
        at += end;
        match text[at..].strip_prefix("::") {
            Some(_) => at += 2,
            None => break,
        }
    }
    let alias = text[at..].strip_prefix(" as ").map(|rest| {
        let end = rest
            .find(|character| !is_of_a_name(character))
            .unwrap_or(rest.len());
        rest[..end].to_owned()
    });
    at += alias.as_ref().map_or(0, |alias| " as ".len() + alias.len());
    if names.len() > before.len() || !before.is_empty() {
        paths.push(UsePath { names, alias });
    }
    at
}

/// Reads a group up to its closing brace.
fn group(text: &str, before: &[String], paths: &mut Vec<UsePath>) -> usize {
    let mut at = 1;
    while let Some(character) = text[at..].chars().next() {
        match character {
            '}' => return at + 1,
            ',' => at += 1,
            _ if character.is_whitespace() => at += character.len_utf8(),
            _ if is_of_a_name(character) || character == '{' => at += branches(&text[at..], before, paths),
            // `*` and anything else is not a name.
            _ => at += character.len_utf8(),
        }
    }
    at
}

/// Returns every identifier of a text.
pub fn words(text: &str) -> BTreeSet<&str> {
    text.split(|character: char| !is_of_a_name(character)).collect()
}

/// Returns the first names of paths.
pub fn heads(paths: Vec<UsePath>) -> BTreeSet<String> {
    let first = |path: UsePath| path.names.into_iter().next();
    paths.into_iter().filter_map(first).collect()
}

#[test]
fn scanner_expands_grouped_use_paths() {
    let read = |text: &str| {
        let paths = paths_after(text, "crate::");
        let shown = |path: &UsePath| match &path.alias {
            Some(alias) => format!("{} as {alias}", path.names.join("::")),
            None => path.names.join("::"),
        };
        paths.iter().map(shown).collect::<Vec<_>>().join(", ")
    };
    assert_eq!(
        read("use crate::{model::{Value, self, tree::*}, layer};"),
        "model::Value, model, model::tree, layer"
    );
    assert_eq!(
        read("let x = crate::treefile::parse(); my_crate::no(); super::crate::no()"),
        "treefile::parse"
    );
    assert_eq!(read("use crate::a::B as C;\nuse crate::d;"), "a::B as C, d");
    assert_eq!(
        heads(paths_after("use std::{fs::File, io};", "std::")),
        BTreeSet::from(["fs", "io"].map(str::to_owned))
    );
}

#[test]
fn production_text_excludes_comments_and_test_modules() {
    let text = "a\n// b\n#[cfg(test)]\nmod tests {\n    c;\n}\nd\n#[cfg(test)]\nmod tests;\ne\n";
    assert_eq!(production(text), "a\n\n\n\n\n\nd\n\n\ne\n");
}

#[test]
fn crate_and_module_are_derived_from_the_file_path() {
    let source = |path: &str| Source::made(path, "");
    assert_eq!(source("crates/x/src/plan/diff.rs").module(), ["plan", "diff"]);
    assert_eq!(source("crates/x/src/plan/mod.rs").module(), ["plan"]);
    assert_eq!(source("crates/x/src/lib.rs").module(), ["lib"]);
    assert_eq!(source("crates/x/src/lib.rs").krate(), "x");
}
