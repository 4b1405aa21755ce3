//! `init`: writes the repository that describes a cluster.

mod scan;

pub use scan::{ClusterScan, inspect};

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use treekeeper_core::adoption::{
    ATTRIBUTES, AdoptedSubtree, DirectoryContents, FormatRule, Repository, System,
};
use treekeeper_model::code::Code;
use treekeeper_model::{SharedBytes, ZnodePath, printable};
use treekeeper_sources::treefile::SourceFile;
use treekeeper_sync::solr::layout::CONFIG_FILE;

use crate::engine;
use crate::files::file_error::FileError;
use crate::git::{
    self, AsCommitted, Committed, DirectoryFiles, Entry, FileSource, ReadLimits, SETTINGS_FILE,
};
use crate::problem::Problem;
use crate::progress::{Amount, Progress};

/// The last section of the generated README.
const NEXT_STEPS: &str = "
To make a change:

1. Edit a file, and preview the result with `treekeeper plan --worktree`.
2. Commit and push it.
3. Run `treekeeper sync`, unless `treekeeper serve` follows the branch.
";

/// Returns a small subtree to start with, under a name that is not among `tops`.
pub fn example(tops: &[String]) -> AdoptedSubtree {
    let mut name = "example".to_owned();
    while tops.contains(&name) {
        name.push('_');
    }
    AdoptedSubtree {
        validate: vec![FormatRule {
            kind: None,
            glob: format!("/{name}/**/*.yaml"),
            format: "yaml",
            exclude: Vec::new(),
        }],
        znodes: 2,
        files: vec![("settings.yaml".to_owned(), bytes("greeting: Hello\nthreads: 2\n"))],
        ..AdoptedSubtree::new(ZnodePath::root().join(&name), System::Other)
    }
}

fn bytes(text: &str) -> SharedBytes {
    text.as_bytes().to_vec().into()
}

/// Refuses a directory that is a treekeeper repository already.
///
/// # Errors
/// Fails if the directory has a repository file or tree files, or is not a directory.
pub fn check_is_new(directory: &Path) -> Result<(), Problem> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(|error| FileError::reading(directory, error))?,
    };
    let mut names = entries.flatten().map(|entry| entry.file_name());
    match names.find(|name| name == SETTINGS_FILE || git::is_tree_file(name.as_encoded_bytes())) {
        Some(name) => {
            let file = printable(&directory.join(name).to_string_lossy()).into_owned();
            Err(Problem::error(format!(
                "this is a treekeeper repository: {file} already exists; nothing was written"
            ))
            .with_code(Code::FILE_SYSTEM)
            .with_hint("choose a new directory, or add a subtree with `treekeeper export`"))
        }
        None => Ok(()),
    }
}

fn exists(path: &Path) -> Problem {
    Problem::error(format!(
        "{} already exists; nothing was written",
        printable(&path.to_string_lossy())
    ))
    .with_code(Code::FILE_SYSTEM)
    .with_hint(
        "init never overwrites a file: choose a new directory, or add a subtree with \
         `treekeeper export`",
    )
}

/// Returns the files, links and submodules below a directory that git tracks or would add.
pub fn entries(directory: &Path) -> BTreeSet<String> {
    if !directory.is_dir() {
        return BTreeSet::new();
    }
    Committed::of(directory)
        .files
        .iter()
        .map(|name| name.trim_end_matches('/').to_owned())
        .collect()
}

/// Writes a repository into a directory, creates a git repository unless it is in one, and stages the files.
///
/// # Errors
/// Fails if a file exists or cannot be written, in which case no new file is left behind, or if git fails.
pub fn write(
    repository: &Repository,
    directory: &Path,
    entries: &BTreeSet<String>,
    progress: &Progress,
) -> Result<(), Problem> {
    // Parse the generated repository file first, so that `init` never writes one that a sync rejects.
    let settings = SourceFile {
        name: SETTINGS_FILE.to_owned(),
        bytes: repository.settings.clone().into_bytes(),
    };
    engine::repository_settings(&Arc::new(settings)).map_err(|fault| {
        Problem::error(format!(
            "the cluster does not fit into one repository file: {}",
            fault.message
        ))
        .with_hint("adopt its subtrees one by one with `export --layout`, or use a chroot")
    })?;

    // None of the new paths may exist yet, which also makes it safe to remove them after a failure.
    let is_there = |name: &str| directory.join(name).symlink_metadata().is_ok();
    let own = own_files(repository, directory);
    let places = repository.created.iter();
    let names: Vec<&str> = places
        .chain(own.iter().map(|(name, _)| name))
        .map(String::as_str)
        .collect();
    if let Some(name) = names.iter().find(|name| is_there(name)) {
        return Err(exists(&directory.join(name)));
    }

    // Staging a file below a submodule would remove the submodule from the index.
    let mut above = names.iter().flat_map(|name| Path::new(name).ancestors().skip(1));
    if let Some(entry) = above.find(|path| entries.contains(&*path.to_string_lossy())) {
        return Err(exists(&directory.join(entry)));
    }

    progress.begin("writing files", Amount::Known(repository.files.len()));
    let counted = repository.files.iter().inspect(|_| progress.advance(1));
    if let Err(error) = write_files(counted.chain(&own), directory) {
        // A partial subtree would be synced as if it were complete.
        for path in names.iter().map(|name| directory.join(name)) {
            let _ = fs::remove_dir_all(&path).or_else(|_| fs::remove_file(&path));
        }
        return Err(Problem::from(error).with_code(Code::FILE_SYSTEM));
    }

    let mut files: Vec<_> = repository
        .files
        .iter()
        .chain(&own)
        .map(|(name, data)| (name.as_str(), &data[..]))
        .collect();
    files.sort_unstable_by_key(|(name, _)| *name);
    progress.begin("staging files", Amount::Uncounted);
    git::stage(directory, &files).map_err(|error| {
        Problem::error(format!("the files were written, but not staged: {error}"))
            .with_hint("run `git init` and `git add --force .` in the directory")
    })
}

/// Returns the repository file, the README and the git attributes, except for files that the directory already has.
fn own_files(repository: &Repository, directory: &Path) -> Vec<(String, SharedBytes)> {
    let is_there = |name: &str| directory.join(name).symlink_metadata().is_ok();
    let mut own = vec![(SETTINGS_FILE.to_owned(), bytes(&repository.settings))];
    if !is_there("README.md") {
        let readme = format!("{}{NEXT_STEPS}", repository.readme);
        own.push(("README.md".to_owned(), bytes(&readme)));
    }

    // The attributes must not affect files that the directory already has.
    let directories = repository.directories.iter();
    let lines = |name: &str, prefix: &str, all: &str| -> String {
        if !is_there(name) {
            return format!("{all} {ATTRIBUTES}\n");
        }
        let places = repository
            .places
            .iter()
            .filter(|place| repository.created.contains(place));
        let inside = places.filter_map(|place| place.strip_prefix(name)?.strip_prefix('/'));
        inside
            .map(|place| format!("{prefix}/{place} {ATTRIBUTES}\n{prefix}/{place}/** {ATTRIBUTES}\n"))
            .collect()
    };
    if is_there(".gitattributes") {
        own.extend(directories.map(|name| (format!("{name}/.gitattributes"), bytes(&lines(name, "", "*")))));
    } else {
        let text = format!(
            "# Znodes get exactly the bytes of these files, so git must not convert them.\n* {ATTRIBUTES}\n"
        );
        let of_mounts: String = directories
            .map(|name| lines(name, &format!("/{name}"), &format!("/{name}/**")))
            .collect();
        let has_others = fs::read_dir(directory)
            .is_ok_and(|mut all| all.any(|entry| entry.is_ok_and(|entry| entry.file_name() != ".git")));
        own.push((
            ".gitattributes".to_owned(),
            bytes(if has_others { &of_mounts } else { &text }),
        ));
    }
    own
}

fn write_files<'a>(
    files: impl Iterator<Item = &'a (String, SharedBytes)>,
    directory: &Path,
) -> Result<(), FileError> {
    let mut last = PathBuf::new();
    for (name, data) in files {
        let file = directory.join(name);
        let above = file.parent().unwrap_or(directory);
        if last != above {
            fs::create_dir_all(above).map_err(|error| FileError::doing("create", above, error))?;
            last = above.to_owned();
        }
        let created = OpenOptions::new().write(true).create_new(true).open(&file);
        created
            .and_then(|mut created| created.write_all(data))
            .map_err(|error| FileError::writing(&file, error))?;
    }
    Ok(())
}

/// Reads each directory below `directory` that has a `solrconfig.xml`, as git would commit it.
pub fn existing_configsets(directory: &Path, limits: &ReadLimits) -> BTreeMap<String, DirectoryContents> {
    if !directory.is_dir() {
        return BTreeMap::new();
    }
    let committed = Committed::of(directory);
    let read = |config: &String| {
        let (from, name) = config.rsplit_once('/').unwrap_or((".", config));
        if name != CONFIG_FILE {
            return None;
        }

        let directory = &directory.join(from);
        // `AsCommitted` leaves out the files that git ignores, and applies git's filters to the others.
        let mut source = AsCommitted(DirectoryFiles { directory, limits }, &committed);
        let (files, others): (Vec<_>, Vec<_>) =
            source.list(&["."]).ok()?.into_iter().partition(Entry::is_file);
        let names: Vec<String> = files
            .iter()
            .chain(&others)
            .map(|entry| entry.text().to_owned())
            .collect();
        // Links cannot be mounted, so they must differ from the live files.
        let data = engine::read_data(files, &mut source)
            .ok()?
            .into_iter()
            .chain(std::iter::repeat(bytes("not a regular file")));
        let mut contents: DirectoryContents = names.into_iter().zip(data).collect();
        // Git may convert the line endings.
        for (name, data) in contents.iter_mut().filter(|(_, data)| data.contains(&b'\r')) {
            *data = committed.stored(&directory.join(name)).ok()?.into();
        }
        Some((from.to_owned(), contents))
    };
    committed.files.iter().filter_map(read).collect()
}
