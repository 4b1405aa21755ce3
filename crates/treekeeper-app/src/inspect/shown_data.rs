//! The data of a live znode as the Tree and Search show them, with the same masks as a plan.

use treekeeper_model::backup::is_backup;
use treekeeper_model::{
    DesiredTree, LiveTree, NodeData, Problem, Revision, SecretPaths, ZnodePath, decode, printable,
};
use treekeeper_plan::display::property_text;
use treekeeper_plan::json::write_data;
use treekeeper_plan::text_view::{NumberedLine, numbered_lines};
use treekeeper_plan::{DisplayOptions, Secrets};
use treekeeper_secrets::{MASK, Neighbors, SecretNames};
use treekeeper_session::{self as zk, Session};

use super::trees::TreeReader;

/// Everything besides the live tree that decides whether a value is secret.
pub(super) struct Masks<'a> {
    names: &'a SecretNames,
    decrypted: SecretPaths,
    deployed: DeployedTree,
}

/// The deployed commit's tree. It still has the `name` that marks a `value` as secret after another client has changed
/// or deleted that znode.
enum DeployedTree {
    Known(Box<DesiredTree>),
    /// No commit is deployed, or no shown znode can have neighbors.
    Irrelevant,
    Unreadable,
}

/// The data of one znode, and their masking policy.
#[derive(Clone, Copy)]
pub(super) struct ShownData<'a> {
    pub(super) path: &'a ZnodePath,
    pub(super) data: &'a [u8],
    pub(super) secrets: Secrets<'a>,
}

impl<'a> Masks<'a> {
    /// Reads the masks of these znodes. Their data must have been read before, because a sync lists a znode as
    /// decrypted before it writes the data.
    pub(super) async fn read(
        session: &Session,
        trees: &'a TreeReader,
        deployed: Option<Revision>,
        mut paths: impl Iterator<Item = ZnodePath>,
    ) -> Result<Masks<'a>, Problem> {
        let deployed = match deployed {
            Some(commit) if paths.any(|path| !Neighbors::paths(&path).is_empty()) => {
                match trees.clone().mirrored_tree(commit).await {
                    Some(tree) => DeployedTree::Known(Box::new(tree)),
                    None => DeployedTree::Unreadable,
                }
            }
            _ => DeployedTree::Irrelevant,
        };
        Ok(Masks {
            names: trees.secret_names(),
            decrypted: zk::decrypted(session).await?,
            deployed,
        })
    }

    /// Returns the data of a znode for display; `live` has its neighbors. Backups and decrypted data are never shown.
    pub(super) fn shown<'b>(&'b self, path: &'b ZnodePath, data: &'b [u8], live: &LiveTree) -> ShownData<'b> {
        let data = if is_backup(path) {
            &[]
        } else if self.decrypted.has(path) {
            MASK.as_bytes()
        } else {
            data
        };
        let desired = match &self.deployed {
            DeployedTree::Known(tree) => Some(&**tree),
            DeployedTree::Irrelevant | DeployedTree::Unreadable => None,
        };

        let neighbors = Neighbors::of(path, |other| versions_at(other, live, desired));
        let is_unknown =
            matches!(self.deployed, DeployedTree::Unreadable) && !Neighbors::paths(path).is_empty();
        let secrets = if is_unknown {
            Secrets::All(None)
        } else {
            Secrets::Masked(self.names)
                .at(path, &[data])
                .beside(Some(&neighbors), &[data])
        };
        ShownData { path, data, secrets }
    }
}

impl ShownData<'_> {
    /// Returns the properties as JSON.
    pub(super) fn json(self) -> String {
        let mut json = String::new();
        // Writing to a String cannot fail.
        let _ = write_data(&mut json, self.path, self.data, self.secrets);
        json
    }

    /// Returns the data as lines, if they are text or a JSON file.
    pub(super) fn text(self) -> Option<Vec<NumberedLine>> {
        let decoded = decode(self.data);
        if matches!(decoded, NodeData::Raw(_)) {
            let raw = decoded.into_properties();
            let (key, value) = raw.entries().first()?;
            return numbered_lines(key, value, self.secrets);
        }

        if !self.path.name().ends_with(".json") || self.data.is_empty() {
            return None;
        }
        let value: serde_json::Value = serde_json::from_str(&self.json()).ok()?;
        Some(
            (1..)
                .zip(format!("{value:#}").lines().map(str::to_owned))
                .collect(),
        )
    }

    /// Returns the properties with their keys, as a plan shows them.
    pub(super) fn properties(self) -> Vec<(String, String)> {
        let options = DisplayOptions {
            secrets: self.secrets,
            value_width: None,
            ..DisplayOptions::default()
        };
        let properties = decode(self.data).into_properties();
        let lines = properties.iter().map(|(key, value)| {
            let text = property_text(key, value, &[properties.entries()], &options);
            (printable(&key.to_str_lossy()).into_owned(), text)
        });
        lines.collect()
    }
}

/// Returns the data of a znode in the live tree and in the desired one.
pub(super) fn versions_at<'a>(
    path: &ZnodePath,
    live: &'a LiveTree,
    desired: Option<&'a DesiredTree>,
) -> Vec<&'a [u8]> {
    let in_live = live.find(path).map(|id| &live.content(id).data[..]);
    let in_git = desired.and_then(|it| Some(&it.data_at(path)?[..]));
    in_live.into_iter().chain(in_git).collect()
}
