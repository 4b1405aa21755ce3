//! The source settings: which files of a commit are read, and how they become a tree.
//!
//! Two syncers that read one commit differently would undo each other, as two repositories would.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::file_path::spelled;
use crate::{Layers, Mount, Overlay, printable};

/// The settings that determine how the files of a commit are read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Meaning {
    /// The directory of the tree files in the repository: names joined by slashes, or `.` for its top; several are
    /// layers, joined by colons.
    pub path: String,
    /// How `.zkx` files are layered on `.zk` files.
    #[serde(default)]
    pub overlay: Overlay,
    /// The mounts from the configuration of the syncing machine, in addition to the repository's own mounts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mounts: Vec<Mount>,
    /// Settings of a newer release. This release cannot apply them, so it would read commits differently.
    #[serde(flatten)]
    pub extra: Map<String, Value>,
}

impl Default for Meaning {
    fn default() -> Meaning {
        Meaning::new("", Overlay::default())
    }
}

impl Meaning {
    /// Returns the settings for tree files in `path`, which is normalized.
    pub fn new(path: &str, overlay: Overlay) -> Meaning {
        Meaning {
            path: Layers::joined(&path.split(':').map(spelled).collect::<Vec<_>>()),
            overlay,
            mounts: Vec::new(),
            extra: Map::new(),
        }
    }

    /// Returns the same settings for another directory.
    pub fn at(&self, path: &str) -> Meaning {
        Meaning {
            path: path.to_owned(),
            ..self.clone()
        }
    }

    /// Adds the mounts of the machine configuration.
    pub fn with_mounts(self, mounts: Vec<Mount>) -> Meaning {
        Meaning { mounts, ..self }
    }

    /// Describes the differences between these settings and `ours`, as the middle of one sentence for each; safe to
    /// print.
    pub fn against(&self, ours: &Meaning) -> (String, String) {
        let mut differences = Vec::new();
        if self.path != ours.path {
            differences.push((self.place(), ours.place()));
        }
        if self.overlay != ours.overlay {
            differences.push((self.layering(), ours.layering()));
        }
        if self.mounts != ours.mounts {
            differences.push((self.mounting(), ours.mounting()));
        }
        if self.extra != ours.extra {
            differences.push((self.rules(), ours.rules()));
        }
        let (theirs, ours): (Vec<_>, Vec<_>) = differences.into_iter().unzip();
        (theirs.join(" and "), ours.join(" and "))
    }

    fn place(&self) -> String {
        match self.path.as_str() {
            "." => "the files at the top of the repository".to_owned(),
            path => format!("the files in {}", printable(path).replace(':', ", then ")),
        }
    }

    fn layering(&self) -> String {
        format!("overlays as `{}`", self.overlay.into_str())
    }

    fn mounting(&self) -> String {
        match self.mounts.as_slice() {
            [] => "no configured mounts".to_owned(),
            mounts => {
                let places: Vec<&str> = mounts.iter().map(|mount| mount.at.as_str()).collect();
                format!("[[mount]] at {}", printable(&places.join(", ")))
            }
        }
    }

    fn rules(&self) -> String {
        let names: Vec<&str> = self.extra.keys().map(String::as_str).collect();
        match names.as_slice() {
            [] => "no other rules".to_owned(),
            names => format!("rules of a newer release ({})", printable(&names.join(", "))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_directory_paths_are_normalized() {
        let path = |path| Meaning::new(path, Overlay::Merge).path;
        for top in ["", ".", "./", "./."] {
            assert_eq!(path(top), ".", "{top}");
        }
        for nested in ["a/b", "./a/b/", "a//b", "a/./b"] {
            assert_eq!(path(nested), "a/b", "{nested}");
        }
        assert_ne!(path("a"), path("A"));
    }

    #[test]
    fn comparison_reports_only_the_settings_that_differ() {
        let said = |one: &Meaning, other: &Meaning| {
            let (theirs, ours) = one.against(other);
            format!("{theirs} | {ours}")
        };
        let top = Meaning::default();
        let nested = Meaning::new("envs/\u{1b}[2J", Overlay::Replace);
        insta::assert_snapshot!(said(&top, &nested), @r"the files at the top of the repository and overlays as `merge` | the files in envs/\u{1b}[2J and overlays as `replace`");
        let newer: Meaning =
            serde_json::from_str(r#"{"path": ".", "overlay": "merge", "environment": "prod"}"#).unwrap();
        assert_ne!(newer, top, "rules that this release doesn't know are other rules");
        insta::assert_snapshot!(said(&newer, &top), @"rules of a newer release (environment) | no other rules");
        let mount = serde_json::from_str(r#"{"at": "/x", "from": "x", "layout": "files"}"#).unwrap();
        let mounting = Meaning::default().with_mounts(vec![mount]);
        insta::assert_snapshot!(said(&mounting, &top), @"[[mount]] at /x | no configured mounts");
        let read = |meaning: &Meaning| serde_json::from_slice(&serde_json::to_vec(meaning).unwrap()).unwrap();
        assert_eq!((newer.clone(), nested.clone()), (read(&newer), read(&nested)));
        assert_eq!(mounting, read(&mounting));
    }
}
