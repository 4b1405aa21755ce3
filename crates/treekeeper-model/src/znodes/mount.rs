//! Mounts: directories and files of the repository that become znodes directly, without a tree file.
//!
//! This module only declares mounts. The shell reads their files, and `layer` turns the files into znodes.

use std::borrow::Cow;
use std::fmt;
use std::sync::LazyLock;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::protect::{Glob, GlobError};
use crate::file_path::{below, leads_outside, spelled};
use crate::{PathError, ZnodePath};

/// The file that holds the data of a znode that has children.
pub const NODE_DATA_FILE: &str = ".znode-data";

/// The file in which `solr zk downconfig` stores the data of a znode that has children.
pub const SOLR_DATA_FILE: &str = "zknode.data";

/// The file by which git users keep an empty directory.
pub const KEEP_FILE: &str = ".gitkeep";
/// The maximum number of patterns in one mount: each file is compared with all of them.
const IGNORE_MAX: usize = 100;

/// The znodes with the runtime state of known systems: Kafka, HBase, BookKeeper, Pulsar, Druid, Solr and ClickHouse.
pub static RUN_TIME_ROOTS: LazyLock<[ZnodePath; 10]> = LazyLock::new(|| {
    [
        "/brokers",
        "/controller",
        "/hbase",
        "/ledgers",
        "/managed-ledgers",
        "/druid",
        "/overseer",
        "/live_nodes",
        "/collections",
        "/clickhouse/tables",
    ]
    .map(ZnodePath::fixed)
});

/// Returns the root of a known system's runtime state that is at, above or below this path.
pub fn run_time_root(at: &ZnodePath) -> Option<&'static str> {
    let mut roots = RUN_TIME_ROOTS.iter();
    let found = roots.find(|root| at.is_within(root) || root.is_within(at));
    found.map(ZnodePath::as_str)
}

/// How files become znodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Layout {
    /// Each znode is a file with the znode's raw data, or a directory if it has children.
    Files,
    /// Each znode is a key in a configuration file, and holds the key's value as text.
    Leaves,
}

/// How nested keys are joined in the names of znodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Separator {
    /// Each key is a znode: `/server/port`.
    #[default]
    #[serde(rename = "/")]
    Slash,
    /// The nested keys form one znode: `/server.port`.
    #[serde(rename = ".")]
    Dot,
}

impl Separator {
    /// Returns the separator character.
    pub fn sign(self) -> char {
        match self {
            Separator::Slash => '/',
            Separator::Dot => '.',
        }
    }
}

/// A directory or a file of the repository, and the znode at which it is mounted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Keys", into = "Keys")]
pub struct Mount {
    pub at: ZnodePath,
    /// Relative to the directory of the tree files: names joined by slashes, or `.`.
    pub from: String,
    pub layout: Layout,
    /// The separator of nested keys in the `leaves` layout.
    pub separator: Separator,
    /// The active Spring profiles of `leaves`; `None` refuses documents that name one.
    pub profiles: Option<Vec<String>>,
    /// Whether a `leaves` directory also mounts the files of its subdirectories.
    pub recursive: bool,
    /// Files that are left out.
    pub ignore: Vec<FilePattern>,
    /// Whether znodes that no file defines are deleted.
    pub trim: bool,
    /// Whether the mount may overlap the runtime state of a known system.
    pub i_know: bool,
    /// Whether ciphertext and conflict markers in the mounted files cause a warning.
    pub content_warnings: bool,
    /// The subdirectory that stands for each directory of `from`, as in `NAME/conf`.
    pub subdirectory: Option<String>,
    /// Whether [`SOLR_DATA_FILE`] and [`KEEP_FILE`] describe their directory, instead of becoming znodes.
    pub directory_files: bool,
    /// Whether the mount was not declared itself, but stands for one file of a `leaves` directory.
    pub is_of_directory: bool,
}

impl Mount {
    /// Returns a mount with the default of every optional key.
    pub fn new(at: ZnodePath, from: String, layout: Layout) -> Mount {
        Mount {
            at,
            from,
            layout,
            separator: Separator::default(),
            profiles: None,
            recursive: false,
            ignore: Vec::new(),
            trim: true,
            i_know: false,
            content_warnings: true,
            subdirectory: None,
            directory_files: false,
            is_of_directory: false,
        }
    }

    /// Returns the mount with `from` prefixed by `directory`, the directory of its declaration.
    pub fn below(self, directory: &str) -> Mount {
        let from = if self.from.starts_with('/') {
            // An absolute path stays absolute, so it still leads outside.
            self.from
        } else {
            below(directory, &self.from)
        };
        Mount { from, ..self }
    }

    /// Returns a znode's path relative to the mount point, which is empty for the mount point itself; `None` if it is
    /// outside.
    pub fn path_of<'a>(&self, znode: &'a ZnodePath) -> Option<&'a str> {
        let rest = || znode.as_str()[self.at.as_str().len()..].trim_start_matches('/');
        znode.is_within(&self.at).then(rest)
    }

    /// Returns the file or directory for such a relative path in the `files` layout, prefixed with `from`.
    pub fn file_of(&self, path: &str) -> String {
        match &self.subdirectory {
            _ if path.is_empty() => below(&self.from, "."),
            Some(subdirectory) if path != NODE_DATA_FILE => {
                let (name, rest) = path.split_at(path.find('/').unwrap_or(path.len()));
                below(&self.from, &format!("{name}/{subdirectory}{rest}"))
            }
            _ => below(&self.from, path),
        }
    }

    /// Removes `subdirectory` from the path of a file below `from`; `None` if the file is outside of it.
    pub fn without_subdirectory<'a>(&self, file: &'a str) -> Option<Cow<'a, str>> {
        match &self.subdirectory {
            Some(subdirectory) if file != NODE_DATA_FILE => {
                let (name, inside) = file.split_once('/')?;
                let rest = inside.strip_prefix(subdirectory)?;
                (rest.is_empty() || rest.starts_with('/')).then(|| format!("{name}{rest}").into())
            }
            _ => Some(file.into()),
        }
    }

    /// Returns the names of the files that can hold the data of a directory's znode; the first that exists wins.
    pub fn data_files(&self) -> &'static [&'static str] {
        if self.directory_files {
            &[SOLR_DATA_FILE, NODE_DATA_FILE]
        } else {
            &[NODE_DATA_FILE]
        }
    }

    /// Returns whether `from` leads out of the directory of the tree files.
    pub fn leads_outside(&self) -> bool {
        leads_outside(&self.from)
    }

    /// Returns the znode with the run-time data of a known system that the mount would write or delete.
    pub fn run_time_root(&self) -> Option<&'static str> {
        if self.trim {
            return run_time_root(&self.at);
        }
        // A mount that deletes nothing is harmless above such a znode.
        let found = RUN_TIME_ROOTS.iter().find(|root| self.at.is_within(root));
        found.map(ZnodePath::as_str)
    }

    /// Returns whether the mount ignores a file, given by its path relative to `from`.
    pub fn ignores(&self, file: &str) -> bool {
        let is_data = file.rsplit('/').next() == Some(NODE_DATA_FILE);
        !is_data && self.ignore.iter().any(|pattern| pattern.matches(file))
    }
}

/// A mount as written in the configuration.
#[derive(Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "MountKeys")]
#[serde(deny_unknown_fields)]
struct Keys {
    at: String,
    from: String,
    layout: Layout,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    separator: Option<Separator>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    profiles: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    recursive: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    ignore: Vec<String>,
    #[serde(default = "yes", skip_serializing_if = "is_yes")]
    trim: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    i_know: bool,
    #[serde(default = "yes", skip_serializing_if = "is_yes")]
    content_warnings: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subdirectory: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    directory_files: bool,
}

fn yes() -> bool {
    true
}

fn is_yes(value: &bool) -> bool {
    *value
}

/// Why a mount is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MountFault {
    #[error("`at` must be a znode path, such as /configs/shop: {0}")]
    At(PathError),
    #[error("`at` cannot be the root: mount each directory at its own znode")]
    Root,
    #[error("`from` must name a directory or a file")]
    From,
    #[error("{0:?} in `ignore`: {1}")]
    Pattern(String, PatternFault),
    #[error("{0:?} in `profiles` is not a single profile name")]
    Profile(String),
    #[error(
        "`separator`, `profiles` and `recursive` apply only to layout `leaves`; \
         `subdirectory` and `directory_files` apply only to layout `files`"
    )]
    OfOtherLayout,
    #[error("`ignore` has {0} patterns; the limit is {IGNORE_MAX}")]
    TooManyPatterns(usize),
    #[error("`subdirectory` must be a relative path, such as conf")]
    Subdirectory,
}

impl TryFrom<Keys> for Mount {
    type Error = MountFault;

    /// Validates the configured keys of a mount.
    fn try_from(keys: Keys) -> Result<Mount, MountFault> {
        let at = ZnodePath::parse(&keys.at).map_err(MountFault::At)?;
        if at.is_root() {
            return Err(MountFault::Root);
        }
        if keys.from.is_empty() || keys.from.contains(char::is_control) {
            return Err(MountFault::From);
        }
        // `spelled` normalizes a path, so "." covers every way to name the directory itself.
        if keys.subdirectory.as_deref().is_some_and(|name| {
            spelled(name) == "." || leads_outside(name) || name.contains(char::is_control)
        }) {
            return Err(MountFault::Subdirectory);
        }
        if keys.ignore.len() > IGNORE_MAX {
            return Err(MountFault::TooManyPatterns(keys.ignore.len()));
        }

        let has_keys_of_other_layout = match keys.layout {
            Layout::Files => keys.separator.is_some() || keys.profiles.is_some() || keys.recursive,
            Layout::Leaves => keys.subdirectory.is_some() || keys.directory_files,
        };
        if has_keys_of_other_layout {
            return Err(MountFault::OfOtherLayout);
        }

        // These characters are the operators of Spring's profile expressions.
        let is_name = |name: &str| {
            !name.is_empty() && name == name.trim() && !name.contains([',', '!', '&', '|', '(', ')'])
        };
        if let Some(name) = keys.profiles.iter().flatten().find(|name| !is_name(name)) {
            return Err(MountFault::Profile(name.clone()));
        }

        let pattern = |text: &String| {
            FilePattern::parse(text).map_err(|fault| MountFault::Pattern(text.clone(), fault))
        };
        Ok(Mount {
            at,
            from: match keys.from.strip_prefix('/') {
                // Keep the path absolute, so that it is refused later.
                Some(path) => format!("/{path}"),
                None => spelled(&keys.from),
            },
            layout: keys.layout,
            separator: keys.separator.unwrap_or_default(),
            profiles: keys.profiles,
            recursive: keys.recursive,
            ignore: keys.ignore.iter().map(pattern).collect::<Result<_, _>>()?,
            trim: keys.trim,
            i_know: keys.i_know,
            content_warnings: keys.content_warnings,
            subdirectory: keys.subdirectory.as_deref().map(spelled),
            directory_files: keys.directory_files,
            is_of_directory: false,
        })
    }
}

impl From<Mount> for Keys {
    fn from(mount: Mount) -> Keys {
        Keys {
            at: mount.at.as_str().to_owned(),
            from: mount.from,
            layout: mount.layout,
            separator: (mount.separator != Separator::default()).then_some(mount.separator),
            profiles: mount.profiles,
            recursive: mount.recursive,
            ignore: mount.ignore.into_iter().map(|pattern| pattern.text).collect(),
            trim: mount.trim,
            i_know: mount.i_know,
            content_warnings: mount.content_warnings,
            subdirectory: mount.subdirectory,
            directory_files: mount.directory_files,
        }
    }
}

/// A file pattern as in `.gitignore`; the supported wildcards are `*` and `**`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FilePattern {
    text: String,
    glob: Glob,
}

/// Why a file pattern is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatternFault {
    #[error("unsupported .gitignore syntax; use only names, * and **")]
    UnsupportedSyntax,
    #[error("{0}")]
    Glob(GlobError),
}

impl FilePattern {
    /// Parses a pattern.
    ///
    /// # Errors
    /// Syntax of `.gitignore` that is not supported.
    pub fn parse(text: &str) -> Result<FilePattern, PatternFault> {
        if text.starts_with(['!', '#']) || text.contains(['?', '[', '\\']) {
            return Err(PatternFault::UnsupportedSyntax);
        }
        let name = text.trim_end_matches('/');
        // A slash before the end anchors the pattern at the top; a trailing slash matches only directories.
        let start = match name.trim_start_matches('/') {
            anchored if name.contains('/') => format!("/{anchored}"),
            anywhere => format!("/**/{anywhere}"),
        };
        let end = if name.len() < text.len() { "/*/**" } else { "/**" };
        let glob = Glob::parse(&(start + end)).map_err(PatternFault::Glob)?;
        Ok(FilePattern {
            text: text.to_owned(),
            glob,
        })
    }

    /// Returns the equivalent glob, relative to the mount point.
    pub(crate) fn glob(&self) -> &Glob {
        &self.glob
    }

    /// Returns whether the pattern matches a file or any of its parent directories.
    pub fn matches(&self, file: &str) -> bool {
        self.glob.matches_names(file.split('/'))
    }
}

impl fmt::Display for FilePattern {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(json: &str) -> Result<Mount, String> {
        serde_json::from_str(json).map_err(|error| error.to_string())
    }

    fn ignored(pattern: &str, files: &[&'static str]) -> String {
        let pattern = FilePattern::parse(pattern).unwrap();
        let ignored = files.iter().filter(|file| pattern.matches(file));
        ignored.copied().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn mount_round_trips_through_json() {
        for json in [
            r#"{"at":"/configs/shop","from":"solr/shop","layout":"files"}"#,
            r#"{"at":"/a","from":".","layout":"files","ignore":["*.md","/b/"],"trim":false,"i_know":true}"#,
            r#"{"at":"/a","from":"a.yaml","layout":"leaves","separator":"."}"#,
            r#"{"at":"/a","from":"a.yaml","layout":"leaves","profiles":[]}"#,
        ] {
            assert_eq!(serde_json::to_string(&read(json).unwrap()).unwrap(), json);
        }
        let spelled = read(r#"{"at":"/a","from":"./b//c/","layout":"files"}"#).unwrap();
        assert_eq!(spelled.from, "b/c");
    }

    #[test]
    fn invalid_mounts_are_rejected_with_a_reason() {
        let refused = |at: &str, from: &str, more: &str| {
            read(&format!(
                r#"{{"at":"{at}","from":"{from}","layout":"files"{more}}}"#
            ))
            .unwrap_err()
        };
        insta::assert_snapshot!([
            refused("configs", "x", ""),
            refused("/a/../b", "x", ""),
            refused("/", "x", ""),
            refused("/a", "", ""),
            refused("/a", "x", r#","ignore":["!b"]"#),
            refused("/a", "x", r#","ignore":["b**"]"#),
            refused("/a", "x", r#","separator":".""#),
            refused("/a", "x", r#","profiles":[]"#),
            read(r#"{"at":"/a","from":"x","layout":"leaves","profiles":["a,b"]}"#).unwrap_err(),
        ].join("\n"), @r#"
        `at` must be a znode path, such as /configs/shop: path does not start with /
        `at` must be a znode path, such as /configs/shop: ".." is not a valid znode name
        `at` cannot be the root: mount each directory at its own znode
        `from` must name a directory or a file
        "!b" in `ignore`: unsupported .gitignore syntax; use only names, * and **
        "b**" in `ignore`: ** must be a whole segment, as in /roles/**
        `separator`, `profiles` and `recursive` apply only to layout `leaves`; `subdirectory` and `directory_files` apply only to layout `files`
        `separator`, `profiles` and `recursive` apply only to layout `leaves`; `subdirectory` and `directory_files` apply only to layout `files`
        "a,b" in `profiles` is not a single profile name
        "#);
        for (from, outside) in [("..", true), ("a/../../b", true), ("/etc", true), ("..a", false)] {
            let mount = read(&format!(r#"{{"at":"/a","from":"{from}","layout":"files"}}"#)).unwrap();
            assert_eq!(mount.leads_outside(), outside, "{from}");
        }
    }

    #[test]
    fn ignore_patterns_match_like_gitignore() {
        let files = ["a.md", "b/a.md", "b/a.mdx", "md/x", "x/md/y/z", ".git", "b/.k/x"];
        assert_eq!(ignored("*.md", &files), "a.md b/a.md");
        assert_eq!(ignored("/*.md", &files), "a.md");
        assert_eq!(ignored("b/*.md", &files), "b/a.md");
        assert_eq!(ignored("md", &files), "md/x x/md/y/z");
        assert_eq!(ignored(".*", &files), ".git b/.k/x");
        assert_eq!(ignored(".git/", &files), "");
        assert_eq!(ignored("b/", &files), "b/a.md b/a.mdx b/.k/x");
        let of = |at: &str, trim: bool| {
            let mount = read(&format!(
                r#"{{"at":"{at}","from":"x","layout":"files","trim":{trim}}}"#
            ));
            mount.unwrap().run_time_root()
        };
        assert_eq!(of("/brokers/ids", false), Some("/brokers"));
        assert_eq!(of("/clickhouse", true), Some("/clickhouse/tables"));
        assert_eq!((of("/clickhouse", false), of("/configs", true)), (None, None));
        let mount = read(r#"{"at":"/a","from":".","layout":"files","ignore":[".*"]}"#).unwrap();
        assert!(mount.ignores("b/.x") && !mount.ignores("b/.znode-data") && !mount.ignores("b/x"));
    }
}
