//! The commit that last changed a value.
//!
//! Git knows only the last change of a line, which may be that of a comment, of white space or of the line's position.
//! So the search goes on in the commit's parent for as long as the file defines the same value there.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use treekeeper_engine::RepositorySource;
use treekeeper_git::BlamedCommit;
use treekeeper_model::{Problem, Revision, SourceFile};

/// The most versions of a file that one search reads. Beyond that, a value gets the last change of its line.
const VERSIONS_MAX: usize = 100;

/// The values that one version of a file defines, by key.
pub(super) type Definitions<K, V> = BTreeMap<K, Definition<V>>;

/// A value and its place in a file.
pub(super) struct Definition<V> {
    pub line: usize,
    pub value: V,
    /// Whether the value has further lines, whose changes and removals git would not report.
    pub has_more_lines: bool,
    /// The lines that enclose the value, if they are known. Commits that leave them alone need no comparison.
    pub block: Option<RangeInclusive<usize>>,
}

/// The last change of a value within its file.
pub(super) struct LastChange {
    pub commit: BlamedCommit,
    /// Whether the file had no definitions before it, so that another file may have had them.
    pub is_first: bool,
}

/// A value in an earlier version of its file.
#[derive(PartialEq, Eq)]
enum EarlierValue {
    Same {
        line: usize,
        block: Option<RangeInclusive<usize>>,
    },
    Different,
    /// The file had no definitions, or another name.
    Absent,
    /// Too many versions were read.
    Unknown,
}

/// Returns the last change of each wanted value of a file. `parse` finds the values in another version of it.
pub(super) fn last_changes<K: Ord + Clone, V: PartialEq>(
    repository: &mut RepositorySource,
    revision: &Revision,
    file: &str,
    wanted: &Definitions<K, V>,
    parse: impl Fn(Arc<SourceFile>) -> Definitions<K, V>,
) -> Result<BTreeMap<K, LastChange>, Problem> {
    let mut versions = BTreeMap::<Revision, Definitions<K, V>>::new();
    let mut compare = |repository: &mut RepositorySource, commit: &Revision, key: &K| {
        if versions.len() < VERSIONS_MAX && !versions.contains_key(commit) {
            let source = repository.mounted_file(commit, file).ok();
            let source = source.filter(|source| !source.bytes.is_empty());
            versions.insert(
                commit.clone(),
                source.map(|source| parse(Arc::new(source))).unwrap_or_default(),
            );
        }
        let Some(definitions) = versions.get(commit) else {
            return EarlierValue::Unknown;
        };
        match definitions.get(key) {
            Some(earlier) if earlier.value == wanted[key].value => EarlierValue::Same {
                line: earlier.line,
                block: earlier.block.clone(),
            },
            None if definitions.is_empty() => EarlierValue::Absent,
            _ => EarlierValue::Different,
        }
    };

    let mut changes = BTreeMap::new();
    let mut parents = BTreeMap::new();
    let lines = Vec::from_iter(wanted.iter().map(|(key, it)| (key, it.line)));
    let mut pending = BTreeMap::from([(revision.clone(), lines)]);
    while let Some((revision, keys)) = pending.pop_first() {
        let lines = keys.iter().map(|(_, line)| *line).collect();
        let by_line = repository.blame_lines(&revision, file, &lines)?;

        for (key, line) in keys {
            let mut change = by_line[&line].clone();
            // Git's blame names no parent for the commit that has added a file.
            if change.parent.is_none() {
                let of_file = || repository.last_change(&change.commit, file).ok()?.parent;
                change.parent = parents
                    .entry(change.commit.clone())
                    .or_insert_with(of_file)
                    .clone();
            }
            if wanted[key].has_more_lines
                || compare(repository, &change.commit, key) == EarlierValue::Different
            {
                change = last_of_file(repository, file, &revision, &mut |repository, commit| {
                    compare(repository, commit, key)
                })?
                .map_or(change, |of_file| BlamedCommit { line, ..of_file });
            }

            let earlier = change
                .parent
                .clone()
                .map(|parent| (compare(repository, &parent, key), parent));
            if let Some((EarlierValue::Same { line, .. }, parent)) = earlier {
                pending.entry(parent).or_default().push((key, line));
            } else {
                let is_first = matches!(earlier, Some((EarlierValue::Absent, _)));
                changes.insert(
                    key.clone(),
                    LastChange {
                        commit: change,
                        is_first,
                    },
                );
            }
        }
    }
    Ok(changes)
}

/// Returns the last commit of a file whose parent has another value; `None` if too many versions would be read.
fn last_of_file(
    repository: &mut RepositorySource,
    file: &str,
    revision: &Revision,
    compare: &mut impl FnMut(&mut RepositorySource, &Revision) -> EarlierValue,
) -> Result<Option<BlamedCommit>, Problem> {
    let mut last = None::<BlamedCommit>;
    // Each step reads another version, of which `compare` has a bound.
    while let Some(from) = last.as_ref().map_or(Some(revision), |it| it.parent.as_ref()) {
        let block = match compare(repository, from) {
            EarlierValue::Same { block, .. } => block,
            EarlierValue::Different | EarlierValue::Absent => break,
            EarlierValue::Unknown => return Ok(None),
        };
        let of_block = block.and_then(|lines| repository.last_change_within(from, file, &lines).ok());
        last = match of_block {
            Some(change) if matches!(compare(repository, &change.commit), EarlierValue::Same { .. }) => {
                Some(change)
            }
            // The value can also change elsewhere, such as with the name of its parent.
            _ => Some(repository.last_change(from, file)?),
        };
    }
    Ok(last)
}
