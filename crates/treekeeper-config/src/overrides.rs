//! The caller's overrides, usually flags, which take precedence over the environment and the files.

use std::collections::BTreeMap;
use std::path::PathBuf;

use treekeeper_model::cluster::LockStyle;
use treekeeper_model::{Mount, Overlay};

use super::keys::{Config, PathKey};

/// Whether environment variables are read as configuration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Environment {
    #[default]
    Read,
    /// For the demo, which must behave the same on every machine.
    Ignored,
}

/// Values that override the environment and the files; `None` keeps the configured value.
#[derive(Clone, Debug, Default)]
pub struct Overrides {
    /// The file to use instead of the user's and the system's.
    pub config: Option<PathBuf>,
    /// The `[clusters.NAME]` section to use.
    pub cluster: Option<String>,
    /// `HOST:PORT[,...][/chroot]`.
    pub zookeeper: Option<String>,
    pub url: Option<String>,
    pub branch: Option<String>,
    /// The directory of the tree files in the repository.
    pub path: Option<String>,
    /// The mirror's directory.
    pub tree_directory: Option<PathBuf>,
    pub overlay: Option<Overlay>,
    pub lock: Option<LockStyle>,
    /// The mounts for a configuration that has none.
    pub mounts: Vec<Mount>,
    pub environment: Environment,
    /// The values that a clone supplies for the clusters without a URL, by the name of each cluster's section.
    pub from_clone: BTreeMap<Option<String>, Overrides>,
    /// Set if `url` comes from a clone.
    pub stand_in: Option<StandIn>,
}

/// The facts about a clone that supplies the URL, which therefore is not a configured one.
#[derive(Clone, Debug, Default)]
pub struct StandIn {
    /// The name under which a sync records that the cluster is deployed from this clone; `None` if it must not.
    pub recorded_name: Option<String>,
    /// Object directories with commits that the repository may lack.
    pub borrowed_objects: Vec<PathBuf>,
}

impl Overrides {
    /// Applies the overrides to a configuration.
    pub fn apply(&self, config: &mut Config) {
        let flags = self.clone();
        let git = &mut config.git;
        git.url = flags.url.or(git.url.take());
        git.branch = flags.branch.or(git.branch.take());
        git.path = flags.path.map_or(git.path.clone(), PathKey::One);
        git.mirror = flags.tree_directory.or(git.mirror.take());
        config.lock = flags.lock.unwrap_or(config.lock);
        if config.mount.is_empty() {
            config.mount = flags.mounts;
        }
        config.overlay = flags.overlay.unwrap_or(config.overlay);
        config.zookeeper = flags.zookeeper.unwrap_or(config.zookeeper.clone());
    }

    /// Returns the overridden keys with their values.
    pub(super) fn keys(&self) -> impl Iterator<Item = (&'static str, String)> {
        let keys = [
            ("zookeeper", self.zookeeper.clone()),
            ("git.url", self.url.clone()),
            ("git.branch", self.branch.clone()),
            ("git.path", self.path.clone()),
            (
                "git.mirror",
                self.tree_directory
                    .as_ref()
                    .map(|path| path.to_string_lossy().into_owned()),
            ),
            (
                "overlay",
                self.overlay.map(|overlay| overlay.into_str().to_owned()),
            ),
            ("lock", self.lock.as_ref().map(LockStyle::to_string)),
        ];
        keys.into_iter().filter_map(|(key, value)| Some((key, value?)))
    }
}

/// Returns the option that sets a configuration key.
pub(super) fn flag_of(key: &str) -> &'static str {
    match key {
        "zookeeper" => "--zookeeper",
        "git.url" => "--url",
        "git.branch" => "--branch",
        "git.path" => "--path",
        "git.mirror" => "--tree-directory",
        "overlay" => "--overlay",
        "lock" => "--lock",
        _ => "",
    }
}
