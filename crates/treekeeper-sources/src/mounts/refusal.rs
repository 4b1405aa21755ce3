//! The diagnostics of mounts: the code, message and help of each, in one place.
//!
//! This module makes no decisions. `explain` describes each code in detail.

use treekeeper_model::code::Code;
use treekeeper_model::file_path::below;
use treekeeper_model::{Layout, ZnodePath};
use treekeeper_treefile::{Diagnostic, GitFilterOutput};

use super::names::is_shared_by_name;
use super::{DeclaredMount, Kind, MountEntry};
use crate::refusal::reserved_root;

/// Returns the path of a mount's file for use in messages.
pub(super) fn path(declared: &DeclaredMount, name: &str) -> String {
    match (declared.mount.from.as_str(), name) {
        _ if declared.mount.subdirectory.is_some() => declared.mount.file_of(name),
        (".", name) => name.to_owned(),
        (from, "") => from.to_owned(),
        (from, name) => format!("{from}/{name}"),
    }
}

/// Returns the error in a declaration that is independent of its files, if any.
pub(super) fn declaration(declared: &DeclaredMount) -> Option<Diagnostic> {
    let mount = &declared.mount;
    if mount.leads_outside() {
        let message = format!("{} is outside the directory of the tree files", mount.from);
        let label = declared.label("from", "outside the directory");
        let help = "use a path in or below the directory of the tree files";
        return Some(Diagnostic::new(Code::MOUNT_OUTSIDE, message, label).with_help(help));
    }

    if mount.at.is_reserved() {
        let top = mount.at.names().next().unwrap_or_default();
        return Some(reserved_root(top, declared.label("at", "cannot be mounted")));
    }

    let root = mount.run_time_root()?;
    if mount.i_know {
        return None;
    }
    let message = format!("{root} contains runtime state, which a sync would overwrite or delete");
    let help =
        "mount only configuration, such as Solr's /configs; to mount this znode anyway, add `i_know = true`";
    Some(Diagnostic::new(Code::RUN_TIME_ROOT, message, declared.label("at", "mounted here")).with_help(help))
}

/// Returns the diagnostic for a mount that has no files apart from the `ignored` ones.
pub(super) fn empty(declared: &DeclaredMount, ignored: &[MountEntry<'_>]) -> Diagnostic {
    let are_ignored = !ignored.is_empty();
    let from = &declared.mount.from;
    let (message, help) = if are_ignored && let Some(subdirectory) = &declared.mount.subdirectory {
        (
            format!("no directory of {from} has files in {subdirectory}"),
            "correct `from`, `subdirectory` or `ignore`",
        )
    } else if are_ignored {
        (
            format!("every file in {from} is ignored"),
            "a mount without files would delete the znode: correct `ignore`, or remove the mount",
        )
    } else {
        (
            format!("{from} does not exist or is an empty directory"),
            "`from` is relative to this file's directory; git does not store empty directories or ignored \
             files",
        )
    };

    let label = declared.label("from", "nothing to mount");
    Diagnostic::new(Code::MOUNT_EMPTY, message, label).with_help(help)
}

/// Returns the diagnostic for a `leaves` directory in which no layer has a file to mount.
pub(super) fn no_leaves_files(declared: &DeclaredMount, skipped: &[MountEntry<'_>]) -> Diagnostic {
    if skipped.is_empty() {
        return empty(declared, skipped);
    }
    let message = format!(
        "{} has no YAML, JSON or properties file to mount",
        declared.mount.from
    );
    let help = "correct `from` or `ignore`; layout `leaves` skips hidden files, ignored files, \
                the files of other mounts, and subdirectories unless you set `recursive = true`";
    let label = declared.label("from", "nothing to mount");
    Diagnostic::new(Code::MOUNT_EMPTY, message, label).with_help(help)
}

/// Returns the diagnostic for `ignore` or `recursive` in a `leaves` mount of one file, where it would have no effect.
pub(super) fn directory_key_of_one_file(
    declared: &DeclaredMount,
    listed: &[MountEntry<'_>],
) -> Option<Diagnostic> {
    let mount = &declared.mount;
    if mount.layout != Layout::Leaves || listed.is_empty() {
        return None;
    }
    let (key, help) = if mount.recursive {
        ("recursive", "mount the file's directory, or remove the key")
    } else if !mount.ignore.is_empty() {
        (
            "ignore",
            "to let an application manage keys, list their znodes in `ignore` of [ownership]",
        )
    } else {
        return None;
    };
    let message = format!("`{key}` applies to a directory, but {} is a file", mount.from);
    Some(Diagnostic::new(Code::BAD_LEAVES, message, declared.label(key, "has no effect")).with_help(help))
}

/// Returns the diagnostic for two files of one directory that would be mounted at the same znode.
pub(super) fn same_stem(declared: &DeclaredMount, stem: &str, first: &str, second: &str) -> Diagnostic {
    let at = declared.mount.at.join(stem);
    let help = if is_shared_by_name(first) || is_shared_by_name(second) {
        "every service reads that znode: name a service's file after the service"
    } else {
        "merge the two files, rename one, or add one to `ignore`"
    };
    let message = format!(
        "{} and {} both define {at}",
        path(declared, first),
        path(declared, second)
    );
    declared.diagnostic(Code::MOUNTED_TWICE, message).with_help(help)
}

/// Returns the diagnostic for a mount whose files are in a submodule.
pub fn inside_submodule(declared: &DeclaredMount, submodule: &str) -> Diagnostic {
    let message = format!("{} is inside the submodule {submodule}", declared.mount.from);
    declared
        .diagnostic(Code::SUBMODULE, message)
        .with_help("a submodule's files are in another repository: commit them to this repository")
}

/// Returns the diagnostic for an entry that is not a regular file.
pub(super) fn not_a_file(declared: &DeclaredMount, name: &str, kind: Kind) -> Diagnostic {
    let path = path(declared, name);
    let (code, kind, help) = match kind {
        Kind::Symlink => (
            Code::NOT_MOUNTABLE,
            "a symbolic link",
            "replace the link with the file itself, or add the link to `ignore`",
        ),
        Kind::Submodule => (
            Code::SUBMODULE,
            "a submodule",
            "commit the submodule's files to this repository, or add the submodule to `ignore`",
        ),
        Kind::File | Kind::Special => (Code::NOT_MOUNTABLE, "a special file", "add the file to `ignore`"),
    };
    let message = format!("{path} is {kind}, not a regular file");
    declared.diagnostic(code, message).with_help(help)
}

/// Returns the diagnostic for a name that no znode can have.
pub(super) fn bad_name(declared: &DeclaredMount, name: &str) -> Diagnostic {
    let path = path(declared, name);
    let message = format!("the file name of {path} is not a valid znode name");
    declared.diagnostic(Code::BAD_FILE_NAME, message).with_help(
        "rename the file with `git mv`, or add it to `ignore`; names must be UTF-8 without \
         control characters",
    )
}

/// Returns the diagnostic for a file that exceeds the size limit of a znode's data.
pub(super) fn too_large(declared: &DeclaredMount, name: &str, bytes: u64, allowed: usize) -> Diagnostic {
    let path = path(declared, name);
    let message = format!("{path} is {bytes} bytes; the limit for a znode is {allowed}");
    declared.diagnostic(Code::DATA_TOO_LONG, message).with_help(
        "add the file to `ignore`, or raise the limit: increase jute.maxbuffer on every server and client, \
         then set limits.jute_maxbuffer (and limits.node_data_bytes, if set) to match",
    )
}

/// Returns the diagnostic for the output of a git filter in place of a file.
pub(super) fn filtered(
    declared: &DeclaredMount,
    name: &str,
    GitFilterOutput { code, what, help }: GitFilterOutput,
) -> Diagnostic {
    let message = format!("{} is {what}, not the file itself", path(declared, name));
    declared.diagnostic(code, message).with_help(help)
}

/// Returns the diagnostic for a znode that is already defined.
pub(super) fn twice(declared: &DeclaredMount, at: &ZnodePath, first: Option<&DeclaredMount>) -> Diagnostic {
    let message = match first {
        Some(_) => format!("two mounts define {at}"),
        None => format!("a tree file and a mount both define {at}"),
    };
    let help = "a znode can be defined only once: mount at another znode, or remove one of the \
         definitions";
    Diagnostic {
        secondary: first.map(|first| first.label("at", "and here")),
        ..Diagnostic::new(Code::MOUNTED_TWICE, message, declared.label("at", "mounted here")).with_help(help)
    }
}

/// Refuses a `leaves` file that is too large to parse.
pub(super) fn leaves_too_large(declared: &DeclaredMount, bytes: u64, allowed: u64) -> Diagnostic {
    let message = format!(
        "{} is {bytes} bytes; the limit for a `leaves` file is {allowed}",
        declared.mount.from
    );
    declared
        .diagnostic(Code::TREE_TOO_LARGE, message)
        .with_help(crate::leaves::SIZE_HELP)
}

/// Refuses a configset that lacks the mount's `subdirectory`.
pub(super) fn outside_subdirectory(declared: &DeclaredMount, file: &str) -> Diagnostic {
    let path = below(&declared.mount.from, file);
    let help = "move the files into the subdirectory; alternatively, add this file to `ignore` and mount its \
                directory separately";
    let message = format!("{path} is outside the mounted subdirectory");
    let label = declared.label("subdirectory", "only this subdirectory is mounted");
    Diagnostic::new(Code::NOT_MOUNTABLE, message, label).with_help(help)
}
