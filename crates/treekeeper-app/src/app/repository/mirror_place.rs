//! Chooses the directory of the repository's mirror.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};

use treekeeper_core::model::remedy::Fix;

use crate::app::problem::Problem;

/// Returns the mirror's directory inside the directory that the user named.
///
/// Users of zc.zkdeployment name its work tree, which is left alone: the mirror then gets a subdirectory.
pub(in crate::app) fn mirror_in(directory: &Path) -> PathBuf {
    let is_ours = directory.join("HEAD").exists();
    let is_free = std::fs::read_dir(directory).map_or(true, |mut entries| entries.next().is_none());
    if is_ours || is_free {
        directory.to_owned()
    } else {
        directory.join("treekeeper.git")
    }
}

/// Returns the mirror's directory in the user's state directory, one per URL.
pub(in crate::app) fn default_mirror(url: &str) -> Result<PathBuf, Problem> {
    let state = std::env::var_os("XDG_STATE_HOME")
        .map(PathBuf::from)
        .filter(|path| path.is_absolute())
        .or_else(|| Some(PathBuf::from(std::env::var_os("HOME")?).join(".local/state")));
    let Some(state) = state else {
        return Err(Problem::configuration(
            "no directory for the git mirror: neither XDG_STATE_HOME nor HOME is set",
        )
        .with_remedy(Fix::NameMirrorDirectory));
    };
    // A relative path names another repository in each working directory.
    let absolute = if Path::new(url).is_relative() {
        std::fs::canonicalize(url).ok()
    } else {
        None
    };
    let url = absolute.as_deref().and_then(Path::to_str).unwrap_or(url);

    // Anything before the host in a URL, or in its query, may be a secret and is left out.
    let without_query = url.split_once('?').map_or(url, |(before, _)| before);
    let without_user = without_query
        .rsplit_once('@')
        .map_or(without_query, |(_, rest)| rest);
    let name: String = without_user
        .chars()
        .map(|character| {
            if character.is_ascii_alphanumeric() || ".-".contains(character) {
                character
            } else {
                '_'
            }
        })
        .collect();
    let start = name.len().saturating_sub(100);
    // Different URLs may map to one name without their special characters. If another release uses another
    // hash, that costs one clone.
    let mut hasher = DefaultHasher::new();
    without_user.hash(&mut hasher);
    let name = format!(
        "{}-{:08x}.git",
        name[start..].trim_matches(['.', '_']),
        hasher.finish() as u32
    );
    Ok(state.join("treekeeper/mirrors").join(name))
}
