//! Layers: directories of tree files, each applied on top of the earlier ones, so one repository can serve many
//! clusters.

use crate::file_path::spelled;

/// Separates the directories in a single string, as in PATH; no directory name contains it.
const SEPARATOR: char = ':';

/// The directories, lowest layer first; empty if there is only one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layers(Vec<String>);

impl Layers {
    /// Parses a list of directories such as `base:envs/prod`.
    pub fn of_path(path: &str) -> Layers {
        Layers::of(path.split(SEPARATOR).map(named).collect())
    }

    /// Returns the layers for directories that are named like the prefixes of their files' paths.
    pub fn of(directories: Vec<String>) -> Layers {
        match directories.len() {
            0 | 1 => Layers::default(),
            _ => Layers(directories),
        }
    }

    /// Joins several directories into one string.
    pub fn joined(directories: &[String]) -> String {
        directories.join(&SEPARATOR.to_string())
    }

    /// Returns the layer of a file, counted from 0.
    pub fn rank(&self, file: &str) -> usize {
        let directory = file.rsplit_once('/').map_or("", |(directory, _)| directory);
        self.0.iter().position(|known| known == directory).unwrap_or(0)
    }
}

/// Normalizes a directory to the prefix of its files' paths; the top directory is empty.
fn named(directory: &str) -> String {
    match spelled(directory) {
        top if top == "." => String::new(),
        directory => directory,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_belongs_to_the_layer_of_its_directory() {
        let layers = Layers::of_path(".:./envs//prod/");
        assert_eq!(layers.rank("a.zk"), 0);
        assert_eq!(layers.rank("envs/prod/a.zk"), 1);
        assert_eq!(Layers::of_path("envs/prod"), Layers::default());
        assert_eq!(
            Layers::joined(&["base".to_owned(), "envs/prod".to_owned()]),
            "base:envs/prod"
        );
    }
}
