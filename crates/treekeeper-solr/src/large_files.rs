//! Files above ZooKeeper's default limit. A Solr node that reads one without its own `jute.maxbuffer` loses its session.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::Value;
use treekeeper_model::{NAMED_DETAILED_MAX, ZnodePath, listed, printable};
use treekeeper_plan::JUTE_MAXBUFFER;

use super::api::Nodes;
use super::files::Files;

/// The overhead of a reply: its header, the data's length and the stat.
const REPLY_BYTES: usize = 88;
const REQUEST_MAX: Duration = Duration::from_secs(5);

/// A file that a plan makes larger than a node reads by default.
#[derive(Clone, Debug)]
pub struct LargeFile {
    path: ZnodePath,
    /// The limit that the file needs before and after the plan.
    needed_before: usize,
    needed: usize,
    pub(super) live_nodes: Option<BTreeSet<String>>,
    /// Whether a node that cannot read it refuses the plan.
    pub may_block: bool,
}

/// The largest reply from ZooKeeper that a Solr node accepts.
#[derive(Clone, Debug)]
pub struct NodeLimit {
    pub node: String,
    pub bytes: usize,
}

impl LargeFile {
    /// Returns the large files of a configset that grow, or are new.
    pub(super) fn all(files: &Files<'_>) -> Vec<LargeFile> {
        let all = files.configset.changes.iter().map(|(name, change)| LargeFile {
            path: change.path().clone(),
            needed_before: files.before(name).map_or(0, |node| node.data.len()) + REPLY_BYTES,
            needed: change.data().map_or(0, <[u8]>::len) + REPLY_BYTES,
            live_nodes: None,
            may_block: false,
        });
        all.filter(|file| file.needed > file.needed_before.max(JUTE_MAXBUFFER))
            .collect()
    }

    /// Names the nodes whose limit the file now exceeds; safe to print.
    pub fn excess(&self, limits: &[NodeLimit]) -> Option<String> {
        let low = limits
            .iter()
            .filter(|limit| (self.needed_before..self.needed).contains(&limit.bytes));
        let low: Vec<String> = low
            .map(|limit| format!("{} has {}", limit.node, limit.bytes))
            .collect();
        (!low.is_empty()).then(|| {
            format!(
                "{}, but {}",
                self.requirement(),
                printable(&listed(&low, NAMED_DETAILED_MAX))
            )
        })
    }

    /// Returns a warning, unless every live node is known to accept the file; safe to print.
    pub fn warning(&self, limits: &[NodeLimit]) -> Option<String> {
        let accepts = |node: &String| {
            limits
                .iter()
                .any(|limit| limit.node == *node && limit.bytes >= self.needed)
        };
        let is_accepted = !limits.is_empty()
            && self
                .live_nodes
                .as_ref()
                .is_some_and(|nodes| nodes.iter().all(accepts));
        let is_first = self.needed_before <= JUTE_MAXBUFFER;
        self.excess(limits).or_else(|| {
            (is_first && !is_accepted).then(|| {
                format!(
                    "{}; a node with a lower limit loses its ZooKeeper connection",
                    self.requirement()
                )
            })
        })
    }

    fn requirement(&self) -> String {
        format!(
            "{} needs -Djute.maxbuffer={} or more on every Solr node",
            printable(self.path.as_str()),
            self.needed
        )
    }
}

impl NodeLimit {
    /// Reads the JVM arguments in a response of `/admin/info/system`; `None` if they are hidden.
    pub fn of(system: &Value) -> Option<NodeLimit> {
        let arguments = system["jvm"]["jmx"]["commandLineArgs"].as_array()?;
        let stated = arguments
            .iter()
            .rev()
            .find_map(|it| it.as_str()?.strip_prefix("-Djute.maxbuffer="));
        let bytes = match stated {
            Some(value) => java_integer(value)?,
            None => JUTE_MAXBUFFER,
        };
        Some(NodeLimit {
            node: system["node"].as_str().unwrap_or("a node").to_owned(),
            bytes,
        })
    }
}

/// Returns the limits of the configured nodes that show theirs.
pub(super) async fn read_limits(solr: &impl Nodes) -> Vec<NodeLimit> {
    let mut requests = Vec::new();
    for node in solr.urls() {
        requests.push(solr.get(node, "/admin/info/system", &[], REQUEST_MAX));
    }
    let responses = join_all(requests).await.into_iter().flatten();
    responses
        .filter_map(|response| NodeLimit::of(response.body().ok()?))
        .collect()
}

fn java_integer(text: &str) -> Option<usize> {
    match text.to_ascii_lowercase().strip_prefix("0x") {
        Some(digits) => usize::from_str_radix(digits, 16).ok(),
        None => text.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn large_file_is_refused_by_a_known_limit_and_warns_unless_all_nodes_allow_it() {
        let file = LargeFile {
            path: ZnodePath::fixed("/configs/shop/a.txt"),
            needed_before: 100,
            needed: 2_000_000,
            live_nodes: Some(["a", "b"].map(str::to_owned).into()),
            may_block: true,
        };
        let limit = |node, arguments| {
            NodeLimit::of(&json!({"node": node, "jvm": {"jmx": {"commandLineArgs": arguments}}}))
        };
        for (arguments, is_refused, is_named) in [
            (json!(["-Xmx1g"]), true, true),
            (
                json!(["-Djute.maxbuffer=3000000", "-Djute.maxbuffer=1999999"]),
                true,
                true,
            ),
            (json!(["-Djute.maxbuffer=0x9fffff"]), false, false),
            (json!(["-Djute.maxbuffer=--REDACTED--"]), false, true),
            (json!(null), false, true),
        ] {
            let limits = [
                limit("a", json!(["-Djute.maxbuffer=2000000"])),
                limit("b", arguments),
            ];
            let limits: Vec<_> = limits.into_iter().flatten().collect();
            assert_eq!(
                (file.excess(&limits).is_some(), file.warning(&limits).is_some()),
                (is_refused, is_named),
                "{limits:?}"
            );
        }
    }
}
