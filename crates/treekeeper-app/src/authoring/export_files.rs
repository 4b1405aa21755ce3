//! Writes a live subtree as files of a repository, and declares the mount that turns them back into znodes.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Component, Path, PathBuf};

use treekeeper_adoption::{Additions, NEW_SETTINGS, mount_section};
use treekeeper_config::file_error::FileError;
use treekeeper_git::{SETTINGS_FILE, is_layer_file, top_of_clone};
use treekeeper_model::code::Code;
use treekeeper_model::{
    Layout, Mount, NAMED_MAX, Problem, SharedBytes, ZnodePath, file_path, listed, printable,
};
use treekeeper_report::acl_rules::ExportedRules;

use super::new_files::NewFiles;
use super::repository_file::RepositoryFile;
use super::worktree::configured_layers;

/// Writes the files into a new or empty directory. A subtree of one znode becomes one file.
///
/// # Errors
/// Fails if the directory is not empty or can't be written to. No exported files are left behind.
pub fn write(files: &[(String, SharedBytes)], place: &Path) -> Result<(), Problem> {
    write_then(files, place, || Ok(()))
}

/// Writes the files, and removes them again if that or `finish` fails.
fn write_then(
    files: &[(String, SharedBytes)],
    place: &Path,
    finish: impl FnOnce() -> Result<(), Problem>,
) -> Result<(), Problem> {
    let failed = |error| Problem::from(FileError::writing(place, error)).with_code(Code::FILE_SYSTEM);
    if place.is_file() {
        let message = format!("{} already exists", printable(&place.to_string_lossy()));
        return Err(Problem::error(message)
            .with_code(Code::FILE_SYSTEM)
            .with_hint("choose a new name"));
    }
    let is_empty = match fs::read_dir(place) {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) if error.kind() == ErrorKind::NotFound => true,
        Err(error) => return Err(failed(error)),
    };
    if !is_empty {
        let place = place.to_string_lossy();
        let place = printable(&place);
        return Err(Problem::error(format!(
            "{place} is not empty: the existing files would also become znodes"
        ))
        .with_code(Code::FILE_SYSTEM)
        .with_hint(format!(
            "choose a new directory, or delete the existing directory with `rm -r {place}`"
        )));
    }

    // A subtree of one znode replaces the empty directory.
    let was_directory = matches!(files, [(name, _)] if name.is_empty()) && fs::remove_dir(place).is_ok();
    let mut new_files = NewFiles::default();
    for (name, _) in files {
        new_files.add(&place.join(name).components().collect::<PathBuf>());
    }
    if let Err(problem) = write_all(files, place).map_err(failed).and_then(|()| finish()) {
        drop(new_files);
        if was_directory {
            let _ = fs::create_dir(place);
        }
        return Err(problem);
    }
    new_files.keep();
    Ok(())
}

/// Creates the files with their directories. A file with an empty path replaces `place` itself.
fn write_all(files: &[(String, SharedBytes)], place: &Path) -> io::Result<()> {
    // The files may hold secrets, as the tree does.
    let mut directories = DirBuilder::new();
    directories.recursive(true).mode(0o700);

    let mut last = PathBuf::new();
    for (path, data) in files {
        let file = match path.as_str() {
            "" => place.to_owned(),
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
            "--mount writes treekeeper.toml in the working directory, so the files must be inside that \
             directory",
        )
        .with_hint(
            "run the command in the directory that contains the tree files, and export to a subdirectory",
        )
    })?;

    // Parsing the declaration applies the same checks as reading it from the repository file.
    let text = mount_section(at, from, layout);
    let mount: Mount = toml::from_str(text.trim_start_matches("[[mount]]"))
        .map_err(|error| Problem::usage(printable(error.message()).into_owned()))?;

    check_mountable(at, mount.run_time_root())?;
    Ok(mount)
}

/// Returns a warning if `file` is a repository file or a tree file in none of the cluster's `layers`.
pub fn unread_file_warning(file: &Path, layers: &str) -> Option<String> {
    let name = file.file_name()?.to_string_lossy();
    if layers == "." || !is_layer_file(name.as_bytes()) {
        return None;
    }

    let absolute = file.canonicalize().ok()?;
    let directory = absolute.parent()?;
    let top = match top_of_clone(directory) {
        Some(top) => top,
        None if name == SETTINGS_FILE => directory,
        // A tree file outside any clone is only a copy.
        None => return None,
    };
    if configured_layers(layers, top)
        .iter()
        .any(|layer| layer == directory)
    {
        return None;
    }
    Some(format!(
        "this cluster reads only {}, so a sync ignores {}",
        printable(layers).replace(':', ", "),
        printable(&absolute.strip_prefix(top).ok()?.to_string_lossy())
    ))
}

/// Refuses a reserved znode, and one whose mount would cover `run_time_root`.
pub(super) fn check_mountable(at: &ZnodePath, run_time_root: Option<&str>) -> Result<(), Problem> {
    if let Some(root) = run_time_root {
        return Err(Problem::refused(format!(
            "{root} holds the runtime state of another system; a sync from git would overwrite that system's \
             changes"
        ))
        .with_code(Code::RUN_TIME_ROOT)
        .with_hint(
            "name only that system's configuration; if the znodes are your own, write a [[mount]] with \
             `i_know = true`",
        ));
    }
    if at.is_reserved() {
        let problem = Problem::refused(format!("{} is reserved", printable(at.as_str())));
        let hint = "name a znode that treekeeper and ZooKeeper do not use themselves";
        return Err(problem.with_code(Code::RESERVED).with_hint(hint));
    }
    Ok(())
}

/// Returns ACL rules as sections of a repository file.
///
/// # Errors
/// Fails if a znode lacks the rule that it needs, since a sync could then create it with a wider ACL.
pub fn acl_sections(rules: &ExportedRules) -> Result<String, Problem> {
    if rules.left_out.is_empty() {
        return Ok(rules.sections());
    }
    let named: Vec<_> = rules.left_out.iter().map(|path| printable(path)).collect();
    Err(Problem::error(format!(
        "no [[acl.rule]] can keep the ACL of {}: the ACL is unreadable, or no glob can name the path; \
         nothing was written",
        listed(&named, NAMED_MAX)
    ))
    .with_code(Code::EXPORT_INCOMPLETE)
    .with_hint("adopt the other subtrees individually with `treekeeper init --add PATH`"))
}

/// Writes the files of a mount, and adds the mount and its ACL rules to the repository file in the working directory,
/// unless they are there already.
///
/// # Errors
/// Fails if the repository file is unusable or has a different mount at the same znode, or as [`write()`] does. No
/// file is left behind.
pub fn write_mounted(
    files: &[(String, SharedBytes)],
    place: &Path,
    mount: &Mount,
    acl_rules: &ExportedRules,
) -> Result<(), Problem> {
    let file = RepositoryFile::read(Path::new(""))?;
    let declared = &file.settings.mounts;
    let is_declared = declared.iter().any(|known| known.mount == *mount);
    if !is_declared && declared.iter().any(|known| known.mount.at == mount.at) {
        let at = printable(mount.at.as_str());
        return Err(
            Problem::error(format!("{SETTINGS_FILE} already has a different mount at {at}"))
                .with_code(Code::MOUNTED_TWICE)
                .with_hint("remove the existing mount, or correct its `from`"),
        );
    }

    let mut additions = Additions {
        acl_rules: acl_sections(acl_rules)?,
        ..Additions::default()
    };
    if acl_rules.are_in(&file.settings.acl_rules) {
        additions.acl_rules.clear();
    }
    if !is_declared {
        additions.mounts = format!("\n{}", mount_section(&mount.at, &mount.from, mount.layout));
    } else if additions.acl_rules.is_empty() {
        return write(files, place);
    }
    let settings = file.extended(NEW_SETTINGS, &additions)?;
    write_then(files, place, || Ok(file.write(&settings)?))
}
