//! The collections that a repository file declares. They are only used to create the missing ones.

use serde::Deserialize;
use treekeeper_model::{DesiredTree, quoted};

use super::layout::CONFIG_FILE;

/// The most cores that one command creates.
pub const CORES_MAX: usize = 200;
/// The limit of each number, and of the length of a name.
const COUNT_MAX: usize = 1_000;
const NAME_BYTES_MAX: usize = 200;

/// A `[[collection]]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeclaredCollection {
    pub name: String,
    pub configset: String,
    #[serde(default = "one")]
    pub shards: usize,
    /// The NRT replicas of each shard; 1 unless there are TLOG replicas.
    replicas: Option<usize>,
    #[serde(default)]
    tlog_replicas: usize,
    #[serde(default)]
    pull_replicas: usize,
    /// A file within the configset.
    pub schema: Option<String>,
}

fn one() -> usize {
    1
}

impl DeclaredCollection {
    /// Checks the names and the numbers.
    ///
    /// # Errors
    /// Returns the first fault; safe to print.
    pub fn check(&self) -> Result<(), String> {
        for (key, name) in [("name", &self.name), ("configset", &self.configset)] {
            if !is_name(name) {
                return Err(format!(
                    "`{key}` of a [[collection]] must consist of 1 to {NAME_BYTES_MAX} letters, digits and \
                     `._-`, and must not begin with `.` or `-`"
                ));
            }
        }
        let counts = [
            self.shards,
            self.nrt_replicas(),
            self.tlog_replicas,
            self.pull_replicas,
        ];
        let fault = if self
            .schema
            .as_ref()
            .is_some_and(|file| !file.split('/').all(is_name))
        {
            "`schema` must be a file within the configset".to_owned()
        } else if self.shards == 0 {
            "`shards` must be at least 1".to_owned()
        } else if counts.iter().any(|count| *count > COUNT_MAX) {
            format!("shard and replica counts are limited to {COUNT_MAX}")
        } else if self.nrt_replicas() + self.tlog_replicas == 0 {
            "`replicas` or `tlog_replicas` must be at least 1".to_owned()
        } else {
            return Ok(());
        };
        Err(format!("in the collection {}, {fault}", quoted(&self.name)))
    }

    /// Returns the warning about a configset or schema that the repository lacks.
    pub fn warning(&self, desired: &DesiredTree) -> Option<String> {
        let lacking = self.lacking_in(desired)?;
        Some(format!(
            "the collection {} needs {lacking}, which is not in the repository",
            self.name
        ))
    }

    /// Returns the configset or the schema that a commit lacks.
    fn lacking_in(&self, DesiredTree { tree, .. }: &DesiredTree) -> Option<String> {
        let mut configsets = tree.walk().filter(|id| tree.name(*id) == self.configset);
        let Some(top) = configsets.find(|id| tree.name(tree.parent(*id)) == "configs") else {
            return Some(format!("the configset {}", self.configset));
        };
        let lacks = |file: &&str| {
            file.split('/')
                .try_fold(top, |id, name| tree.child(id, name))
                .is_none()
        };
        let file = [CONFIG_FILE]
            .into_iter()
            .chain(self.schema.as_deref())
            .find(lacks)?;
        Some(format!("{file} in the configset {}", self.configset))
    }

    /// Returns the same collection with one shard and one replica.
    pub fn minimal(self) -> DeclaredCollection {
        DeclaredCollection {
            shards: 1,
            replicas: Some(1),
            tlog_replicas: 0,
            pull_replicas: 0,
            ..self
        }
    }

    /// Counts the replicas of one shard.
    pub fn replicas(&self) -> usize {
        self.nrt_replicas() + self.tlog_replicas + self.pull_replicas
    }

    /// Describes the collection; safe to print.
    pub fn description(&self) -> String {
        let mut text = format!(
            "{}: configset {}, shards {}, replicas per shard {}",
            self.name,
            self.configset,
            self.shards,
            self.replicas()
        );
        if self.replicas() != self.nrt_replicas() {
            text += &format!(" ({} TLOG, {} PULL)", self.tlog_replicas, self.pull_replicas);
        }
        text.extend(self.schema.iter().map(|file| format!(", schema {file}")));
        text
    }

    /// Returns the parameters of Solr's CREATE.
    pub(super) fn parameters(&self) -> Vec<(&'static str, String)> {
        let mut all = vec![
            ("name", self.name.clone()),
            ("collection.configName", self.configset.clone()),
            ("numShards", self.shards.to_string()),
            ("nrtReplicas", self.nrt_replicas().to_string()),
            ("tlogReplicas", self.tlog_replicas.to_string()),
            ("pullReplicas", self.pull_replicas.to_string()),
        ];
        all.extend(self.schema.clone().map(|file| ("property.schema", file)));
        all
    }

    fn nrt_replicas(&self) -> usize {
        self.replicas.unwrap_or(usize::from(self.tlog_replicas == 0))
    }
}

fn is_name(name: &str) -> bool {
    (1..=NAME_BYTES_MAX).contains(&name.len())
        && !name.starts_with(['.', '-'])
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}
