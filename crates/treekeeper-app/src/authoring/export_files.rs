//! Writes a live subtree as files of a repository, and declares the mount that turns them back into znodes.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::{Layout, Mount, SharedBytes, ZnodePath, file_path, printable};
use treekeeper_sources::layer::DeclaredMount;
use treekeeper_sources::treefile::SourceFile;

use crate::engine::{self, SettingsFault};
use crate::files::file_error::FileError;
use crate::files::private_file::replace_with_mode;
use crate::git::SETTINGS_FILE;
use crate::problem::Problem;

/// The permissions of the settings file: others work on the repository too, and it holds no secrets.
const SETTINGS_MODE: u32 = 0o644;

/// Writes the files into a new or empty directory. A subtree of one znode becomes one file.
///
/// # Errors
/// Fails if the directory is not empty or can't be written to. No exported files are left behind.
pub fn write(files: &[(String, SharedBytes)], place: &Path) -> Result<(), Problem> {
    let failed = |error| Problem::from(FileError::writing(place, error)).with_code(Code::FILE_SYSTEM);
    let is_empty = match fs::read_dir(place) {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) if error.kind() == ErrorKind::NotFound => true,
        Err(error) => return Err(failed(error)),
    };
    if !is_empty {
        let place = place.to_string_lossy();
        let place = printable(&place);
        return Err(
            Problem::error(format!("{place} is not empty: its files would become znodes too"))
                .with_code(Code::FILE_SYSTEM)
                .with_hint(format!(
                    "choose a new directory, or empty this one: rm -r {place}"
                )),
        );
    }

    let is_new = !place.exists();
    write_all(files, place).map_err(|error| {
        // A partial export would be mounted as if it were complete.
        let _ = fs::remove_dir_all(place).or_else(|_| fs::remove_file(place));
        if !is_new {
            let _ = fs::create_dir(place);
        }
        failed(error)
    })
}

/// Creates the files with their directories. A file with an empty path replaces `place` itself.
fn write_all(files: &[(String, SharedBytes)], place: &Path) -> io::Result<()> {
    // The files may hold secrets, as the tree does.
    let mut directories = DirBuilder::new();
    directories.recursive(true).mode(0o700);

    let mut last = PathBuf::new();
    for (path, data) in files {
        let file = match path.as_str() {
            "" => {
                let _ = fs::remove_dir(place);
                place.to_owned()
            }
            path => place.join(path),
        };

        let above = file.parent().unwrap_or(place);
        if last != above {
            if !above.as_os_str().is_empty() {
                directories.create(above)?;
            }
            last = above.to_owned();
        }

        let mut options = OpenOptions::new();
        options.write(true).create_new(true).mode(0o600);
        options.open(&file)?.write_all(data)?;
    }
    Ok(())
}

/// Returns `path` relative to `directory`, spelled as in a tree file, if it is at or below that directory. Both
/// arguments are relative to the working directory.
pub fn path_below(path: &Path, directory: &Path) -> Option<String> {
    let plain = |path: &Path| -> PathBuf {
        let parts = path.components();
        parts.filter(|part| *part != Component::CurDir).collect()
    };
    let path = plain(path);
    let path = path.strip_prefix(plain(directory)).ok()?;
    let is_inside = path.components().all(|part| matches!(part, Component::Normal(_)));
    if !is_inside {
        return None;
    }
    path.to_str().map(file_path::spelled)
}

/// Returns the mount for these files. It is meant to be declared in the working directory, which holds the tree files.
///
/// # Errors
/// Fails if the files are outside of the working directory, or the znode can't be mounted.
pub fn mount_of(at: &ZnodePath, files: &Path, layout: Layout) -> Result<Mount, Problem> {
    let from = &path_below(files, Path::new("")).ok_or_else(|| {
        Problem::usage(
            "--mount writes treekeeper.toml in the working directory, so the files must be \
             below it",
        )
        .with_hint(
            "run the command in the directory of the tree files, and export into a \
                 subdirectory",
        )
    })?;

    // Parsing the declaration applies the same checks as reading it from the repository file.
    let text = declaration(at, from, layout);
    let mount: Mount =
        toml::from_str(&text).map_err(|error| Problem::usage(printable(error.message()).into_owned()))?;

    if let Some(root) = mount.run_time_root() {
        return Err(Problem::refused(format!(
            "{root} is the runtime state of a running system, and syncing it from git would \
             overwrite that system's changes"
        ))
        .with_code(Code::RUN_TIME_ROOT));
    }
    if at.is_reserved() {
        let problem = Problem::refused(format!("{} is reserved", printable(at.as_str())));
        return Err(problem.with_code(Code::RESERVED));
    }
    Ok(mount)
}

/// Adds a mount to the settings file in the working directory, unless it is there already.
///
/// # Errors
/// Fails if the settings file is unusable, or has a different mount at the same znode.
pub fn declare(mount: &Mount) -> Result<(), Problem> {
    let path = Path::new(SETTINGS_FILE);
    let mut bytes = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        read => {
            treekeeper_model::text_file::readable(&read.map_err(|error| FileError::reading(path, error))?)
                .into_owned()
        }
    };

    let declared = mounts(&bytes)?;
    if declared.iter().any(|known| known.mount == *mount) {
        return Ok(());
    }
    if declared.iter().any(|known| known.mount.at == mount.at) {
        let at = printable(mount.at.as_str());
        return Err(
            Problem::error(format!("{SETTINGS_FILE} already mounts something else at {at}"))
                .with_code(Code::MOUNTED_TWICE)
                .with_hint("remove that mount, or correct its `from`"),
        );
    }

    if !bytes.is_empty() {
        bytes.extend_from_slice(if bytes.ends_with(b"\n") { b"\n" } else { b"\n\n" });
    }
    bytes.extend_from_slice(b"[[mount]]\n");
    bytes.extend_from_slice(declaration(&mount.at, &mount.from, mount.layout).as_bytes());

    // Never write a file that cannot be parsed again.
    mounts(&bytes)?;
    replace_with_mode(path, &bytes, SETTINGS_MODE).map_err(|error| FileError::writing(path, error).into())
}

/// Returns the mounts of a settings file.
fn mounts(bytes: &[u8]) -> Result<Vec<DeclaredMount>, Problem> {
    let file = SourceFile {
        name: SETTINGS_FILE.to_owned(),
        bytes: bytes.to_vec(),
    };
    let settings = engine::repository_settings(&Arc::new(file)).map_err(|fault| {
        Problem::error(format!("{SETTINGS_FILE}: {}", fault.message))
            .with_code(SettingsFault::CODE)
            .with_hint(fault.hint())
    })?;
    Ok(settings.mounts)
}

/// Returns the keys of a mount.
fn declaration(at: &ZnodePath, from: &str, layout: Layout) -> String {
    let quoted = |text: &str| toml::Value::String(text.to_owned());
    format!(
        "at = {}\nfrom = {}\nlayout = {}\n",
        quoted(at.as_str()),
        quoted(from),
        quoted(layout.into_str())
    )
}
