//! `init`: writes the repository that describes a cluster, or adds a subtree to one.

mod existing;
mod scan;

pub use existing::ExistingRepository;
pub use scan::{ClusterScan, inspect, recognized_applications};

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use treekeeper_adoption::{
    ATTRIBUTES, AdoptedSubtree, Destination, DirectoryContents, FormatRule, NEW_SETTINGS, Repository, System,
};
use treekeeper_config::file_error::FileError;
use treekeeper_engine as engine;
use treekeeper_git::{
    self as git, AsCommitted, Committed, DirectoryFiles, Entry, FileSource, ReadLimits, SETTINGS_FILE,
};
use treekeeper_model::code::Code;
use treekeeper_model::{Problem, SharedBytes, ZnodePath, printable};
use treekeeper_process::progress::{Amount, Progress};
use treekeeper_solr::layout::CONFIG_FILE;

use super::new_files::NewFiles;
use super::repository_file::RepositoryFile;

/// Returns a small subtree to start with.
pub fn example() -> AdoptedSubtree {
    let name = "example";
    AdoptedSubtree {
        validate: vec![FormatRule {
            kind: None,
            globs: vec![format!("/{name}/**/*.yaml")],
            format: "yaml",
            exclude: Vec::new(),
        }],
        znodes: 2,
        files: vec![("settings.yaml".to_owned(), bytes("greeting: Hello\nthreads: 2\n"))],
        ..AdoptedSubtree::new(ZnodePath::root().join(name), System::Other)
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
    match names.find(|name| git::is_layer_file(name.as_encoded_bytes())) {
        Some(name) => {
            let file = printable(&directory.join(name).to_string_lossy()).into_owned();
            Err(Problem::error(format!(
                "the directory is already a treekeeper repository: {file} exists; nothing was written"
            ))
            .with_code(Code::FILE_SYSTEM)
            .with_hint("add a subtree with `treekeeper init --add PATH`, or choose a new directory"))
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
    .with_hint("init never overwrites files: move the existing file, or choose a new directory")
}

/// Returns the files, links and submodules below a directory that git tracks or would add.
fn entries(directory: &Path) -> BTreeSet<String> {
    if !directory.is_dir() {
        return BTreeSet::new();
    }
    Committed::of(directory)
        .files
        .iter()
        .map(|name| name.trim_end_matches('/').to_owned())
        .collect()
}

/// The place that `init` writes to.
pub struct Target {
    pub directory: PathBuf,
    pub destination: Destination,
    pub existing: Option<ExistingRepository>,
}

impl Target {
    /// Returns the last layer of an existing repository, or else `directory`.
    pub fn new(directory: &Path, existing: Option<ExistingRepository>) -> Target {
        let directory = existing.as_ref().map_or(directory, |it| &it.directory).to_owned();
        let destination = Destination {
            entries: entries(&directory),
            is_repository: existing.is_some(),
            mounts: existing.iter().flat_map(|it| it.mounts.clone()).collect(),
            lower_directories: existing
                .iter()
                .flat_map(|it| it.lower_directories.clone())
                .collect(),
        };
        Target {
            directory,
            destination,
            existing,
        }
    }

    /// Returns a warning for each new file that a sync would try to decrypt.
    pub fn encryption_warnings(&self, repository: &Repository) -> Vec<String> {
        let files = repository.files.iter();
        files
            .filter_map(|(name, _)| self.existing.as_ref()?.encryption_warning(name))
            .collect()
    }

    /// Writes the files of the subtrees at `roots`, creates a git repository unless the directory is in one, and
    /// stages the files, except those that are to be encrypted. Returns warnings.
    ///
    /// # Errors
    /// Fails if a file exists or cannot be written, in which case no new file is left behind, or if git fails.
    pub fn write(
        &self,
        repository: &Repository,
        roots: &[ZnodePath],
        progress: &Progress,
    ) -> Result<Vec<String>, Problem> {
        let directory = &self.directory;
        let file = RepositoryFile::read(directory)?;
        let start = if self.existing.is_some() { "" } else { NEW_SETTINGS };
        let settings = file.extended(start, &repository.settings)?;
        let (own, warnings) = self.own_files(repository);

        let mut new_files = NewFiles::default();
        new_files.add(&file.path);
        for name in repository.created.iter().chain(own.iter().map(|(name, _)| name)) {
            self.check_is_free(name)?;
            new_files.add(&directory.join(name));
        }

        progress.begin("writing files", Amount::Known(repository.files.len()));
        let counted = repository.files.iter().inspect(|_| progress.advance(1));
        write_files(counted.chain(&own), directory)
            .and_then(|()| file.write(&settings))
            .map_err(|error| Problem::from(error).with_code(Code::FILE_SYSTEM))?;
        if let Some(Err(problem)) = self.existing.as_ref().map(|it| it.check_extended(roots)) {
            file.restore()?;
            return Err(problem);
        }
        new_files.keep();

        progress.begin("staging files", Amount::Uncounted);
        // Git may convert the line endings of the repository file.
        let stored = settings
            .contains(&b'\r')
            .then(|| Committed::of(directory).stored(&file.path).ok());
        let settings = stored.flatten().unwrap_or(settings);
        let is_to_encrypt = |name: &str| self.existing.as_ref().is_some_and(|it| it.is_encrypted(name));
        let written = repository.files.iter().filter(|(name, _)| !is_to_encrypt(name));
        let written = written.chain(&own);
        let mut files: Vec<_> = written.map(|(name, data)| (name.as_str(), &data[..])).collect();
        files.push((SETTINGS_FILE, &settings));
        files.sort_unstable_by_key(|(name, _)| *name);
        git::stage(directory, &files).map_err(|error| {
            Problem::error(format!("the files were written but not staged: {error}"))
                .with_hint("run `git init` and `git add --force .` in the directory")
        })?;
        Ok(warnings)
    }

    /// Returns the configsets in the directory that no mount covers.
    pub fn configsets(&self, limits: &ReadLimits) -> BTreeMap<String, DirectoryContents> {
        let mut configsets = existing_configsets(&self.directory, limits);
        let mounts = &self.destination.mounts;
        configsets.retain(|directory, _| {
            !mounts
                .iter()
                .any(|mount| Path::new(directory).starts_with(&mount.from))
        });
        configsets
    }

    fn has(&self, name: &str) -> bool {
        self.directory.join(name).symlink_metadata().is_ok()
    }

    /// Refuses a new path that exists, or is below a file or a submodule.
    fn check_is_free(&self, name: &str) -> Result<(), Problem> {
        if self.has(name) {
            return Err(exists(&self.directory.join(name)));
        }
        // Staging a file below a submodule would remove the submodule from the index.
        let mut above = Path::new(name).ancestors().skip(1);
        match above.find(|path| self.destination.entries.contains(&*path.to_string_lossy())) {
            Some(entry) => Err(exists(&self.directory.join(entry))),
            None => Ok(()),
        }
    }

    /// Returns the README and the git attributes that the directory lacks, and warnings about the attributes that
    /// cannot be added.
    fn own_files(&self, repository: &Repository) -> (Vec<(String, SharedBytes)>, Vec<String>) {
        let mut own = Vec::new();
        if self.existing.is_none() && !self.has("README.md") {
            own.push(("README.md".to_owned(), bytes(&repository.readme)));
        }

        let mut warnings = Vec::new();
        let first_file = repository.files.first().map_or(SETTINGS_FILE, |(name, _)| name);
        // Only the `files` layout depends on line endings, but a new directory gets its attributes for later files.
        let has_new_directory = repository.directories.iter().any(|name| !self.has(name));
        let is_needed = repository.has_raw_files || has_new_directory;
        if self.existing.is_some() && (!is_needed || git::keeps_line_endings(&self.directory, first_file)) {
            return (own, warnings);
        }
        for (name, text) in attribute_files(repository, &self.directory) {
            if self.existing.is_some() && (self.has(&name) || text.is_empty()) {
                let file = self.directory.join(&name);
                warnings.extend(text.lines().next().map(|_| {
                    format!(
                        "git may convert the line endings of the new files; to prevent that, add `{}` to {}",
                        printable(&text.lines().collect::<Vec<_>>().join("` and `")),
                        printable(&file.to_string_lossy())
                    )
                }));
            } else {
                own.push((name, bytes(&text)));
            }
        }
        (own, warnings)
    }
}

/// Returns the `.gitattributes` files that keep git from converting the new files.
fn attribute_files(repository: &Repository, directory: &Path) -> Vec<(String, String)> {
    let is_there = |name: &str| directory.join(name).symlink_metadata().is_ok();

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
        return directories
            .map(|name| (format!("{name}/.gitattributes"), lines(name, "", "*")))
            .collect();
    }

    let has_others = fs::read_dir(directory)
        .is_ok_and(|mut all| all.any(|entry| entry.is_ok_and(|entry| entry.file_name() != ".git")));
    let text = if has_others {
        directories
            .map(|name| lines(name, &format!("/{name}"), &format!("/{name}/**")))
            .collect()
    } else {
        format!(
            "# Znodes get exactly the bytes of these files, so git must not convert them.\n* {ATTRIBUTES}\n"
        )
    };
    vec![(".gitattributes".to_owned(), text)]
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
fn existing_configsets(directory: &Path, limits: &ReadLimits) -> BTreeMap<String, DirectoryContents> {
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
