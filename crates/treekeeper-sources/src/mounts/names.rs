//! The warnings about files of a `leaves` directory whose names select another znode than their authors expect.

use treekeeper_model::code::Code;
use treekeeper_model::printable;
use treekeeper_treefile::Diagnostic;

use super::DeclaredMount;
use crate::EncryptedFiles;

/// Returns whether a file is in a subdirectory, and has a name that Spring reads for every service.
pub(super) fn is_shared_by_name(path: &str) -> bool {
    let name = path.rsplit_once('/').unwrap_or_default().1;
    name.strip_prefix("application")
        .is_some_and(|rest| rest.starts_with(['.', '-', ',']))
}

/// Returns the warnings about the mount of the file at `path` in its directory.
pub(super) fn warnings(member: &DeclaredMount, path: &str, encrypted: &[EncryptedFiles]) -> Vec<Diagnostic> {
    let mount = &member.mount;
    let warning = |problem: &str, help: String| {
        let message = format!("{} becomes {}, {problem}", mount.from, mount.at.as_str());
        member
            .diagnostic(Code::MISLEADING_NAME, printable(&message))
            .with_help(help)
    };

    let mut warnings = Vec::new();
    if mount.content_warnings && is_shared_by_name(path) {
        let help = "if it is for one service, name it after that service".to_owned();
        warnings.push(warning("which every service reads", help));
    }

    // sops takes the format from the last extension, so its users put their suffix before it.
    let name = path.rsplit('/').next().unwrap_or(path);
    if let Some(rule) = EncryptedFiles::of(encrypted, &mount.from)
        && !name.ends_with(&rule.suffix)
        && let Some((stem, extension)) = name.rsplit_once(&format!("{}.", rule.suffix))
    {
        let help =
            format!("encrypt {stem}.{extension} in place, and list it in `files` of the [[encrypted]] rule");
        warnings.push(warning(
            "because `suffix` is only removed from the end of a name",
            printable(&help).into_owned(),
        ));
    }
    warnings
}

/// Returns the warning that a recursive mount skips the directory of a tree file.
pub(super) fn taken_for_layer(declared: &DeclaredMount, tree_file: &str) -> Diagnostic {
    let directory = tree_file
        .rsplit_once('/')
        .map_or(tree_file, |(directory, _)| directory);
    let message = format!("the files in {directory} are not synced, because {tree_file} makes it a layer");
    declared
        .diagnostic(Code::SKIPPED_DIRECTORY, printable(&message))
        .with_help("move the tree file away; if the directory is a layer, add it to `ignore`")
}
