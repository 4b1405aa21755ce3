//! The documents and the files for other programs, with the examples in them.

use std::fs;
use std::path::{Path, PathBuf};

/// Returns the root of the repository.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns the documents and the files for other programs that may show commands, with their texts.
pub fn documents() -> Vec<(String, String)> {
    let places = [
        "",
        "docs",
        "docs/adopt",
        "docs/deploy",
        "docs/incidents",
        "docs/internals",
        "docs/secure",
        "contrib/helm/treekeeper",
        "contrib/kubernetes",
        "contrib/systemd",
    ];
    let mut found = Vec::new();
    for place in places {
        for entry in fs::read_dir(root().join(place)).unwrap() {
            let path = entry.unwrap().path();
            let end = path.extension().and_then(|end| end.to_str()).unwrap_or_default();
            if ["md", "yaml", "service"].contains(&end) {
                let name = format!("{place}/{}", path.file_name().unwrap().to_string_lossy());
                found.push((name, fs::read_to_string(&path).unwrap()));
            }
        }
    }
    for name in [
        "docs/reference/drift.md",
        "docs/reference/health.md",
        "docs/reference/notifications.md",
        "docs/reference/promotion.md",
        "docs/reference/solr.md",
        "docs/reference/servers.md",
        "docs/reference/tree-format.md",
    ] {
        found.push((name.to_owned(), fs::read_to_string(root().join(name)).unwrap()));
    }
    found
}

/// Returns the blocks of a kind, such as `toml`, in a document.
pub fn blocks<'a>(kind: &str, text: &'a str) -> Vec<&'a str> {
    let begin = format!("\n```{kind}\n");
    let ends = |rest: &'a str| &rest[..rest.find("\n```").unwrap() + 1];
    text.split(&begin).skip(1).map(ends).collect()
}

/// Compares a page with what the program says now, or writes it.
pub fn hold(page: &str, text: &str) {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs");
    let path = format!("{directory}/{page}");
    if std::env::var_os("TREEKEEPER_WRITE_DOCS").is_some() {
        fs::write(&path, text).unwrap();
    }
    let written = fs::read_to_string(&path).unwrap();
    let differs = written
        .lines()
        .zip(text.lines())
        .position(|(old, new)| old != new);
    assert!(
        written == text,
        "docs/{page} is out of date at line {}: run this test with TREEKEEPER_WRITE_DOCS=1",
        differs.map_or_else(|| written.lines().count(), |line| line + 1)
    );
}
