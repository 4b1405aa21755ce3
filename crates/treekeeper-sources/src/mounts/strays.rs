//! Warnings about files that git and desktop environments leave in a mounted directory.
//!
//! They still become znodes: only `ignore` leaves a file out.

use std::collections::BTreeSet;

use treekeeper_model::code::Code;
use treekeeper_model::{KEEP_FILE, SOLR_DATA_FILE, printable};
use treekeeper_treefile::Diagnostic;

use super::{DeclaredMount, refusal};

/// Names of files and directories of git, macOS, Windows and KDE.
const NAMES: [&str; 16] = [
    ".gitattributes",
    ".gitignore",
    ".gitkeep",
    ".gitmodules",
    ".keep",
    ".AppleDouble",
    ".DS_Store",
    ".Spotlight-V100",
    ".Trashes",
    ".fseventsd",
    ".localized",
    "__MACOSX",
    "Thumbs.db",
    "desktop.ini",
    "ehthumbs.db",
    ".directory",
];

/// Returns the `ignore` pattern for a stray file; `None` for any other file.
pub(crate) fn pattern(path: &str) -> Option<&str> {
    path.split('/').find_map(|name| {
        if name.starts_with("._") {
            // macOS keeps the extended attributes of a file in `._NAME`.
            Some("._*")
        } else {
            NAMES
                .iter()
                .any(|it| it.eq_ignore_ascii_case(name))
                .then_some(name)
        }
    })
}

/// Returns whether a file, or its znode, causes a warning about metadata files.
pub fn is_stray(path: &str) -> bool {
    is_directory_file(path) || pattern(path).is_some()
}

/// Returns whether a file describes its directory in a mount with `directory_files`.
pub fn is_directory_file(path: &str) -> bool {
    matches!(path.rsplit('/').next(), Some(KEEP_FILE | SOLR_DATA_FILE))
}

/// Returns the warnings about files of a mount that are probably not meant as znodes.
pub(crate) fn warnings<'a>(
    declared: &DeclaredMount,
    paths: impl Iterator<Item = &'a str> + Clone,
) -> Vec<Diagnostic> {
    let data_file = paths
        .clone()
        .filter(|path| path.rsplit('/').next() == Some(SOLR_DATA_FILE))
        .min();
    let of_data = data_file.map(|path| {
        let message = format!(
            "{} contains its directory's znode data, but would become a separate znode",
            refusal::path(declared, path)
        );
        let help = "set `directory_files = true` in the [[mount]]";
        declared.diagnostic(Code::STRAY_FILE, message).with_help(help)
    });
    let unmounted = declared.unmounted_configs.iter().map(|file| {
        let message = format!(
            "{} is not deployed, because no mount includes it",
            printable(file)
        );
        let label = declared.label("subdirectory", "only this subdirectory is mounted");
        let help =
            "move the configset into the subdirectory, mount it separately, or add the file to `ignore`";
        Diagnostic::new(Code::MISPLACED_CONFIG, message, label).with_help(help)
    });
    of_data
        .into_iter()
        .chain(unmounted)
        .chain(warning(declared, paths))
        .collect()
}

/// Returns one warning for all stray files of a mount, with the complete `ignore` line that leaves them out.
fn warning<'a>(declared: &DeclaredMount, paths: impl Iterator<Item = &'a str>) -> Option<Diagnostic> {
    let strays: BTreeSet<&str> = paths.filter(|path| pattern(path).is_some()).collect();
    let first = refusal::path(declared, strays.first()?);

    let added: BTreeSet<&str> = strays.iter().filter_map(|path| pattern(path)).collect();
    let present = declared.mount.ignore.iter().map(ToString::to_string);
    let patterns = present.chain(added.into_iter().map(str::to_owned));
    // Use JSON's quoting to write each pattern as a TOML string.
    let patterns: Vec<String> = patterns
        .map(|it| serde_json::Value::from(it).to_string())
        .collect();

    let message = match strays.len() {
        1 => format!("{first} is a git or desktop metadata file that would become a znode"),
        all => format!("{all} git or desktop metadata files, such as {first}, would become znodes"),
    };
    let help = if strays.iter().all(|path| is_directory_file(path)) {
        format!(
            "set `directory_files = true` in the [[mount]] to create only the directory, or `ignore = \
                 [{}]`",
            patterns.join(", ")
        )
    } else {
        format!("set `ignore = [{}]` in the [[mount]]", patterns.join(", "))
    };
    Some(declared.diagnostic(Code::STRAY_FILE, message).with_help(help))
}
