//! The commit that last changed a value.
//!
//! Git knows only the last change of a line, which may be that of a comment, of white space or of the line's position.
//! So the search goes on in the commit's parent for as long as the file defines the same value there.

use std::collections::BTreeMap;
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
    /// Whether other lines can change the value, as in a block of YAML.
    pub may_span_lines: bool,
}

/// A value in an earlier version of its file.
#[derive(PartialEq, Eq)]
enum EarlierValue {
    Same {
        line: usize,
    },
    Different,
    /// The file had another name, or too many versions were read.
    Unknown,
}

/// Returns the last change of each wanted value of a file. `parse` finds the values in another version of it.
pub(super) fn last_changes<K: Ord + Clone, V: PartialEq>(
    repository: &mut RepositorySource,
    revision: &Revision,
    file: &str,
    wanted: &Definitions<K, V>,
    parse: impl Fn(Arc<SourceFile>) -> Definitions<K, V>,
) -> Result<BTreeMap<K, BlamedCommit>, Problem> {
    let mut versions = BTreeMap::<Revision, Option<Definitions<K, V>>>::new();
    let mut compare = |repository: &mut RepositorySource, commit: &Revision, key: &K| {
        if versions.len() < VERSIONS_MAX && !versions.contains_key(commit) {
            let source = repository.mounted_file(commit, file).ok();
            let source = source.filter(|source| !source.bytes.is_empty());
            versions.insert(commit.clone(), source.map(|source| parse(Arc::new(source))));
        }
        let Some(Some(definitions)) = versions.get(commit) else {
            return EarlierValue::Unknown;
        };
        match definitions.get(key) {
            Some(earlier) if earlier.value == wanted[key].value => EarlierValue::Same { line: earlier.line },
            _ => EarlierValue::Different,
        }
    };

    let mut changes = BTreeMap::new();
    let lines = Vec::from_iter(wanted.iter().map(|(key, it)| (key, it.line)));
    let mut pending = BTreeMap::from([(revision.clone(), lines)]);
    while let Some((revision, keys)) = pending.pop_first() {
        let lines = keys.iter().map(|(_, line)| *line).collect();
        let by_line = repository.blame_lines(&revision, file, &lines)?;
        for (key, line) in keys {
            let mut change = by_line[&line].clone();
            if wanted[key].may_span_lines
                && compare(repository, &change.commit, key) == EarlierValue::Different
            {
                change = BlamedCommit {
                    line,
                    ..repository.last_change(&revision, file)?
                };
            }

            if let Some(parent) = &change.parent
                && let EarlierValue::Same { line } = compare(repository, parent, key)
            {
                pending.entry(parent.clone()).or_default().push((key, line));
            } else {
                changes.insert(key.clone(), change);
            }
        }
    }
    Ok(changes)
}
