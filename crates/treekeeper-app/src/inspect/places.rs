//! Finds the source line of each change in a plan, and the commit that wrote the line.
//!
//! These locations only annotate plans for display. A plan is correct without them, so nothing here fails.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_git::escape;
use treekeeper_model::{Revision, ZnodePath};
use treekeeper_plan::{Change, property_changes};
use treekeeper_sources::{self as layer, Rules};
use treekeeper_sync::operation::{KnownCommits, Receipt};
use treekeeper_treefile::{self as treefile, FileValues};

use crate::repository::Repository;

/// Larger plans are not annotated, since users read them only in part.
const CHANGES_MAX: usize = 200;
/// The maximum number of files whose commits are looked up. Each lookup starts a git process.
const BLAMED_FILES_MAX: usize = 5;

/// A line of a tree file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceLine {
    pub file: String,
    /// The line number, starting at 1.
    pub line: usize,
    /// The commit that last changed it, and its subject, if they were looked up.
    pub commit: Option<(Revision, String)>,
}

/// The lines of changed znodes.
pub type SourceLines = BTreeMap<ZnodePath, SourceLine>;

/// Returns the source line of each change in a plan. For an updated znode, that is the line of the first property that
/// differs.
pub fn places(receipt: &Receipt, repository: &Repository, rules: &Rules) -> SourceLines {
    let mut places = SourceLines::new();
    let Some(plan) = &receipt.plan else {
        return places;
    };
    let Some(revision) = &receipt.revision else {
        return places;
    };
    if plan.is_empty() || plan.changes.len() > CHANGES_MAX {
        return places;
    }

    // A cached commit knows which files define these znodes. Otherwise all files are read.
    let mut source = repository.source(Some(revision.as_str())).with_quick_fetch();
    let paths: Vec<_> = plan.changes.iter().map(Change::path).collect();
    let read = source.defining_files(revision, rules, &paths).or_else(|| {
        source.fetch(&KnownCommits::default()).ok()?;
        Some(source.read(revision).ok()?.0)
    });
    let Some(files) = read else {
        return places;
    };
    let files = files.into_iter().map(Arc::new);
    // Only line numbers are needed, so the files that property values refer to are not read.
    let files: Vec<_> = files
        .map(|file| treefile::parse_with(file, &rules.parse_limits, &FileValues::Names).0)
        .collect();

    let mut by_file = BTreeMap::<String, Vec<(&ZnodePath, usize)>>::new();
    for change in &plan.changes {
        let Some(found) = layer::origins(&files, rules, change.path()) else {
            continue;
        };
        let differing = match change {
            Change::Set { data, old, .. } => property_changes(old, data).changes,
            Change::Create { .. } | Change::Delete { .. } => Vec::new(),
        };
        let is_first = |key| differing.first().is_some_and(|change| change.key() == key);
        let property = found.properties.iter().find(|property| is_first(&property.key));
        let Some(origin) = property.map(|property| &property.origin).or(found.nodes.first()) else {
            continue;
        };

        let lines = by_file.entry(origin.source.name.clone()).or_default();
        lines.push((change.path(), origin.line()));
    }

    for (place, (file, lines)) in by_file.into_iter().enumerate() {
        let mut blamed = BTreeMap::new();
        if place < BLAMED_FILES_MAX {
            let numbers = lines.iter().map(|(_, line)| *line).collect();
            blamed = source.blame_lines(revision, &file, &numbers).unwrap_or_default();
        }
        for (path, line) in lines {
            let written = SourceLine {
                file: escape(&file),
                line,
                commit: blamed
                    .get(&line)
                    .map(|it| (it.commit.clone(), escape(&it.subject))),
            };
            places.insert(path.clone(), written);
        }
    }
    places
}
