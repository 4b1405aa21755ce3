//! The cluster that a case of `faults` begins with, and what a sync may do to it.

use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::wire::client::{Client, Kind};

use crate::look::{self, Look, Meanings};
use crate::servers::SESSION;
use crate::shapes::Shape;

/// Nodes in every chroot that treekeeper must leave alone.
const BYSTANDERS: [&str; 3] = ["/foreign", "/foreign/node", "/hosts/web-1"];

/// A shape that is ready to run.
pub struct Prepared {
    pub shape: Shape,
    pub repository: Repository,
    pub old: Option<String>,
    pub new: String,
    /// All nodes of the deployed cluster, parents first.
    pub template: Vec<(String, Vec<u8>)>,
    pub meanings: Meanings,
    /// How many frames a sync without faults sends.
    pub frames: usize,
    /// How many of them are transactions that write.
    pub writes: usize,
}

impl Prepared {
    /// Writes the deployed cluster to a chroot; the returned session holds the ephemeral node.
    pub fn restore(&self, connect: &str) -> Client {
        let mut client = Client::connect(connect, SESSION).expect("the server takes sessions");
        client
            .create_all(&self.template)
            .expect("an empty chroot takes everything");
        if let Some(path) = self.shape.ephemeral {
            client
                .create(path, b"{\"v\":1}", Kind::Ephemeral)
                .expect("its parent is deployed");
        }
        client
    }

    /// Returns the znodes that a sync must leave alone.
    pub fn bystanders(&self) -> Vec<String> {
        let deployed = self.old.is_some();
        let mut paths: Vec<String> = BYSTANDERS[..if deployed { 3 } else { 2 }]
            .iter()
            .map(|path| (*path).to_owned())
            .collect();
        if let Some(path) = self.shape.ephemeral {
            paths.push(path.to_owned());
            // Its ancestors too, except the root that the commit defines.
            let ancestors = path
                .match_indices('/')
                .skip(2)
                .map(|(end, _)| path[..end].to_owned());
            paths.extend(ancestors);
        }
        paths
    }

    /// I5: nothing was applied twice, judging by the data versions, which all began at 0.
    pub fn judge_once(&self, look: &Look) -> Vec<String> {
        let Some(old) = &self.shape.old else {
            return Vec::new();
        };
        let mut faults = Vec::new();
        for (path, properties) in &self.shape.after.nodes {
            let changed = old.nodes.get(path).is_some_and(|before| before != properties);
            let version = look.nodes.get(path).map(|(_, stat)| stat.version);
            if version.is_some_and(|version| version != i32::from(changed)) {
                faults.push(format!(
                    "I5: {path} was written {version:?} times, not {}",
                    i32::from(changed)
                ));
            }
        }
        let hosts = look.nodes.get(look::HOSTS).map_or(-1, |(_, stat)| stat.version);
        let expected = i32::from(self.shape.name != "no-op");
        if !self.shape.is_batched && hosts != expected {
            faults.push(format!("I5: /hosts was written {hosts} times, not {expected}"));
        }
        faults
    }
}
