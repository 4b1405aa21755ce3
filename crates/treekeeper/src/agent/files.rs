//! Files made of the tree: each is read in one version, checked, and replaced whole.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use treekeeper_core::convergence::content::{Content, linked, property_links};
use treekeeper_core::convergence::rendering::render;
use treekeeper_core::model::{DataVersion, ZnodePath, printable};
use treekeeper_core::operation::Scope;

use super::command::Failed;
use crate::app::agent_file::FileSettings;
use crate::app::private_file::{NewFile, replace};
use crate::zk::{self, ReadMethod, Session, ZkError};

/// Marks files that have not taken their place yet.
const MARK: &str = "treekeeper";
/// The file with the paths of those whose reload has not succeeded yet.
const RELOADS: &str = "reloads";

/// A file as it should be.
pub struct Rendered {
    pub settings: FileSettings,
    bytes: Vec<u8>,
}

/// Why files were not rendered.
pub enum Unrendered {
    /// `/hosts` was written meanwhile: the tree may be of two versions.
    Overtaken,
    Failed(Failed),
    Session(ZkError),
}

impl From<ZkError> for Unrendered {
    fn from(error: ZkError) -> Unrendered {
        match error {
            ZkError::Denied { .. } | ZkError::NoNode(_) | ZkError::Other { .. } => {
                Unrendered::Failed(Failed::new(error.to_string()))
            }
            error => Unrendered::Session(error),
        }
    }
}

/// Returns the files of the version that `/hosts` asked for at this data version.
///
/// A sync writes `/hosts` before it changes the tree in more than one transaction, and with its last one. So what was
/// read while `/hosts` stayed as it was is one version's.
pub async fn rendered(
    session: &Session,
    hosts: &ZnodePath,
    at: DataVersion,
    files: &[FileSettings],
) -> Result<Vec<Rendered>, Unrendered> {
    let mut rendered = Vec::new();
    for file in files {
        rendered.push(one(session, file).await?);
    }
    match rendered.is_empty() || zk::is_asked_for(session, hosts, at).await? {
        true => rendered
            .into_iter()
            .collect::<Result<_, _>>()
            .map_err(Unrendered::Failed),
        false => Err(Unrendered::Overtaken),
    }
}

/// Returns one file; what is wrong with it counts only if the tree was of one version.
async fn one(session: &Session, file: &FileSettings) -> Result<Result<Rendered, Failed>, Unrendered> {
    let name = printable(&file.path.to_string_lossy()).into_owned();
    let failed = |why: &dyn std::fmt::Display| {
        Failed::new(format!("{name} cannot be made: {}", printable(&why.to_string())))
    };
    let format = match file.format() {
        Ok(format) => format,
        Err(problem) => return Ok(Err(failed(&problem))),
    };
    let scope = Scope::new(vec![file.from.clone()], Vec::new());
    let tree = zk::observe(session, &scope, ReadMethod::Batched).await?;
    let links = property_links(&tree, &file.from);
    let linked = match zk::read_links(session, |known| linked(&links, known)).await? {
        Ok(linked) => linked,
        Err(error) => return Ok(Err(failed(&error))),
    };
    let content = match Content::of(&tree, &file.from, &linked) {
        Ok(content) => content,
        Err(error) => return Ok(Err(failed(&error))),
    };
    let rendered = render(&content, &format).map_err(|unfit| failed(&unfit));
    Ok(rendered.map(|bytes| Rendered {
        settings: file.clone(),
        bytes,
    }))
}

impl Rendered {
    /// Returns whether the file on the disk is another one.
    pub fn differs(&self) -> bool {
        let is_equal = || -> std::io::Result<bool> {
            let mode = fs::metadata(&self.settings.path)?.permissions().mode() & 0o777;
            Ok(mode == self.settings.mode && fs::read(&self.settings.path)? == self.bytes)
        };
        !is_equal().unwrap_or(false)
    }

    /// Writes the file beside the old one, whose owner it gets.
    fn write(&self) -> std::io::Result<NewFile> {
        let path = &self.settings.path;
        let new = NewFile::write(path, MARK, &self.bytes, 0o600)?;
        if let Ok(old) = fs::metadata(path) {
            let file = File::open(new.path())?;
            let is_ours = file
                .metadata()
                .is_ok_and(|new| (new.uid(), new.gid()) == (old.uid(), old.gid()));
            if !is_ours {
                fchown(&file, Some(old.uid()), Some(old.gid()))?;
            }
        }
        fs::set_permissions(new.path(), Permissions::from_mode(self.settings.mode))?;
        Ok(new)
    }
}

/// Replaces the files that differ, all or none of them, and then runs their reloads; `run` runs a command.
///
/// # Errors
/// A directory that can't be written to, a check or a reload that fails.
pub fn install(
    files: &[Rendered],
    directory: &Path,
    run: impl Fn(&[String]) -> Result<(), Failed>,
) -> Result<(), Failed> {
    let cannot_write = |path: &Path, error| {
        let path = path.to_string_lossy();
        Failed::new(format!("cannot write {}: {error}", printable(&path)))
    };
    let mut new = Vec::new();
    for file in files.iter().filter(|file| file.differs()) {
        let path = &file.settings.path;
        let written = file.write().map_err(|error| cannot_write(path, error))?;
        let checked = run(&with_path(&file.settings.check, written.path()));
        checked
            .map_err(|failed| failed.about(&format!("{} is refused", printable(&path.to_string_lossy()))))?;
        new.push((path.clone(), written));
    }
    // Noted first: a process that is killed in between reloads when it runs again.
    let list = directory.join(RELOADS);
    let mut pending = pending(&list);
    if !new.is_empty() {
        pending.extend(new.iter().map(|(path, _)| path.clone()));
        let noted = serde_json::to_vec(&pending).map_err(std::io::Error::from);
        let noted = noted.and_then(|noted| replace(&list, &noted));
        noted.map_err(|error| cannot_write(&list, error))?;
    }
    for (path, written) in new {
        written.take_place().map_err(|error| cannot_write(&path, error))?;
    }
    let changed = files.iter().filter(|file| pending.contains(&file.settings.path));
    let reloads: BTreeSet<&[String]> = changed.map(|file| &file.settings.reload[..]).collect();
    reloads.into_iter().try_for_each(run)?;
    // If it stays, the next deploy reloads in vain.
    let _ = fs::remove_file(list);
    Ok(())
}

/// Returns the files that were replaced, and not reloaded.
fn pending(list: &Path) -> BTreeSet<PathBuf> {
    let text = fs::read(list).unwrap_or_default();
    serde_json::from_slice(&text).unwrap_or_default()
}

fn with_path(words: &[String], path: &Path) -> Vec<String> {
    let path = path.to_string_lossy();
    words.iter().map(|word| word.replace("{path}", &path)).collect()
}
