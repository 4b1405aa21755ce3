//! Every link of a page leads to a file and a heading that exist, and so does every page that a source names.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::scan::{all_sources, files_below, read, report, root, show};

fn pages() -> Vec<PathBuf> {
    let mut pages = files_below(&root().join("docs"));
    pages.extend(files_below(&root().join("contrib")));
    let entries = std::fs::read_dir(root()).into_iter().flatten().flatten();
    pages.extend(entries.map(|entry| entry.path()));
    pages.retain(|page| page.extension().is_some_and(|extension| extension == "md"));
    pages
}

#[test]
fn documentation_has_no_broken_links() {
    let pages = pages();
    assert!(pages.len() > 10, "a scanner that finds no pages: {pages:?}");
    let mut faults = Vec::new();
    for page in &pages {
        let directory = page.parent().unwrap_or(page);
        for target in targets(&read(page)) {
            if !leads_somewhere(page, directory, &target) {
                faults.push(format!("{}: {target} leads nowhere", show(page)));
            }
        }
    }
    report(&faults);
}

/// Returns the targets of the links of a page that are not code.
fn targets(text: &str) -> Vec<String> {
    let mut is_code = false;
    let mut found = Vec::new();
    for line in text.lines() {
        if line.starts_with("```") {
            is_code = !is_code;
        }
        let links = line.split("](").skip(1).filter(|_| !is_code);
        found.extend(links.filter_map(|rest| rest.split(')').next().map(str::to_owned)));
    }
    found
}

fn leads_somewhere(page: &Path, directory: &Path, target: &str) -> bool {
    if target.contains("://") {
        return true;
    }
    let (file, heading) = target.split_once('#').unwrap_or((target, ""));
    let file = match file {
        "" => page.to_owned(),
        file => directory.join(file),
    };
    file.exists() && (heading.is_empty() || headings(&read(&file)).contains(heading))
}

/// Returns the names that code hosts give to the headings of a page.
fn headings(text: &str) -> BTreeSet<String> {
    let titles = text.lines().filter_map(|line| line.strip_prefix('#'));
    let name = |title: &str| {
        let title = title
            .trim_start_matches('#')
            .trim()
            .to_lowercase()
            .replace(' ', "-");
        title
            .chars()
            .filter(|character| character.is_alphanumeric() || "-_".contains(*character))
            .collect()
    };
    titles.map(name).collect()
}

#[test]
fn documentation_references_in_source_files_resolve() {
    let mut faults = Vec::new();
    let mut texts = Vec::new();
    for source in all_sources() {
        texts.push((source.path.clone(), source.text.clone()));
    }
    for directory in [
        "contrib",
        "examples",
        "scripts",
        "crates/treekeeper-report/src/explain/texts",
    ] {
        for file in files_below(&root().join(directory)) {
            // Binary files name no pages.
            if let Ok(text) = std::fs::read_to_string(&file) {
                texts.push((show(&file), text));
            }
        }
    }

    let manual = root().join("docs");
    for (path, text) in texts {
        for rest in text.split("docs/").skip(1) {
            let end =
                rest.find(|character: char| !character.is_alphanumeric() && !"/-_.#".contains(character));
            let name = rest[..end.unwrap_or(rest.len())].trim_end_matches('.');
            if name.contains(".md") && !leads_somewhere(&manual, &manual, name) {
                faults.push(format!("{path}: there is no docs/{name}"));
            }
        }
    }
    report(&faults);
}

#[test]
fn broken_link_is_detected() {
    let page = root().join("README.md");
    let leads = |target: &str| leads_somewhere(&page, &root(), target);
    assert!(
        leads("docs/how-it-works.md")
            && leads("https://example.com")
            && leads("docs/how-it-works.md#glossary")
    );
    assert!(!leads("docs/nowhere") && !leads("README.md#nothing"));
    assert_eq!(targets("a [b](c) and [d](e)\n```\n[f](g)\n```\n"), ["c", "e"]);
}
