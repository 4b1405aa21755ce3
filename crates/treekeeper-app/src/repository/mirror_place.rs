//! Chooses the directory of the repository's mirror.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use treekeeper_model::Problem;
use treekeeper_model::remedy::Fix;

use super::memory::copy_records;

/// The home of the packages' user, which is also the state directory of their units.
const SERVICE_HOME: &str = "var/lib/treekeeper";

/// Returns the mirror's directory inside the directory that the user named.
///
/// Users of zc.zkdeployment name its work tree, which is left alone: the mirror then gets a subdirectory.
pub(crate) fn mirror_in(directory: &Path) -> PathBuf {
    let is_ours = directory.join("HEAD").exists();
    let is_free = fs::read_dir(directory).map_or(true, |mut entries| entries.next().is_none());
    if is_ours || is_free {
        directory.to_owned()
    } else {
        directory.join("treekeeper.git")
    }
}

/// Returns the mirror's directory in the user's state directory, one per URL.
pub(crate) fn default_mirror(url: &str) -> Result<PathBuf, Problem> {
    let state = std::env::var_os("XDG_STATE_HOME").map(PathBuf::from);
    if let Some(state) = state.filter(|path| path.is_absolute()) {
        return mirror_among(&state.join("treekeeper/mirrors"), url);
    }
    let Some(home) = std::env::var_os("HOME").map(PathBuf::from) else {
        return Err(Problem::configuration(
            "no directory for the git mirror: neither XDG_STATE_HOME nor HOME is set",
        )
        .with_remedy(Fix::NameMirrorDirectory));
    };

    let personal = mirror_among(&home.join(".local/state/treekeeper/mirrors"), url)?;
    if !home.ends_with(SERVICE_HOME) {
        return Ok(personal);
    }

    // `sudo -u treekeeper` lacks the units' variables, and must still find their mirror. Where no unit has run, an
    // existing mirror stays in use, with the records beside it.
    let shared = mirror_among(&home.join("mirrors"), url)?;
    if personal.is_dir() && !shared.is_dir() {
        return Ok(personal);
    }
    Ok(shared)
}

/// Returns the place of a URL's mirror in a directory of mirrors.
fn mirror_among(mirrors: &Path, url: &str) -> Result<PathBuf, Problem> {
    let as_written = mirrors.join(directory_name(url));
    if Path::new(url).is_absolute() {
        return Ok(as_written);
    }

    // A relative path names another repository in each working directory.
    let Some(repository) = former_place(Path::new(url)) else {
        return Ok(as_written);
    };
    let own = mirrors.join(directory_name(&repository.to_string_lossy()));
    // A path that does not exist is a remote URL, or a repository that has moved and left its mirror behind.
    if !repository.exists() && !own.is_dir() {
        return Ok(as_written);
    }

    /// Returns the canonical form of a relative path, or the one that it had while its last components existed.
    fn former_place(path: &Path) -> Option<PathBuf> {
        let path = std::path::absolute(path).ok()?;
        path.ancestors().find_map(|ancestor| {
            let mut place = fs::canonicalize(ancestor).ok()?;
            place.extend(path.strip_prefix(ancestor).ok()?);
            Some(place)
        })
    }
    if !as_written.is_dir() {
        return Ok(own);
    }

    // Until 0.4.0 those repositories shared a mirror, which can hold deployed commits that git has lost.
    // The first repository to claim it keeps it; the others get a new mirror and a copy of its records.
    if claim(&as_written, &repository) {
        return Ok(as_written);
    }
    copy_records(&as_written, &own).map_err(|error| {
        Problem::error(format!(
            "cannot copy the records stored next to {}: {error}",
            as_written.display()
        ))
    })?;
    Ok(own)
}

/// Gives a mirror to the first repository that asks for it, and returns whether that is `repository`.
fn claim(mirror: &Path, repository: &Path) -> bool {
    let owner = mirror.with_extension("git.owner");
    symlink(repository, &owner).is_ok() || fs::read_link(&owner).is_ok_and(|found| found == repository)
}

/// Returns the name of a URL's mirror: the readable end of the URL, and a hash.
fn directory_name(url: &str) -> String {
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
    format!(
        "{}-{:08x}.git",
        name[start..].trim_matches(['.', '_']),
        hasher.finish() as u32
    )
}
