//! Checks the login to each Solr node, that it uses this ZooKeeper, and that every live node is listed.

use std::collections::BTreeSet;
use std::time::Duration;

use treekeeper_http::Address;
use treekeeper_model::{NAMED_DETAILED_MAX, ZnodePath, listed, printable};
use treekeeper_report::findings::Finding;
use treekeeper_session::{Session, ZkError};
use treekeeper_solr::{NodeLimit, Nodes, Probe, SolrError, SolrErrorKind, core_status};
use treekeeper_sync::exchange::Client;

use super::client::Solr;

const SUBJECT: &str = "solr";
const REQUEST_MAX: Duration = Duration::from_secs(15);

/// Returns a finding for each configured node, and one for the live nodes that are not configured.
pub async fn findings(solr: &Solr, session: &Session) -> Result<Vec<Finding>, ZkError> {
    let mut findings = Vec::new();
    let mut unlisted = BTreeSet::new();
    let mut listed_nodes = BTreeSet::new();
    for url in &solr.urls {
        let node = match SolrNode::fetch(solr, url).await {
            Ok(node) => node,
            Err(why) => {
                let fix = if why.kind == SolrErrorKind::Forbidden {
                    "grant the user core-admin-read, core-admin-edit, collection-admin-read, \
                     collection-admin-edit and config-read; with the Solr operator's security.json, assign \
                     the roles `k8s` and `admin`"
                } else {
                    "check that the node is running and that `url` and the login in [solr] are correct"
                };
                findings.push(Finding::fail(SUBJECT, why.to_string(), fix));
                continue;
            }
        };

        // A Solr node that uses this ZooKeeper has registered itself in `live_nodes`.
        let live = session.children(&node.live_nodes(session.chroot())).await?;
        let version = printable(&node.version);
        let zookeeper = printable(&node.zookeeper);
        findings.push(if node.is_below(session.chroot()) && live.contains(&node.name) {
            unlisted.extend(live);
            Finding::ok(
                SUBJECT,
                format!("{url} runs Solr {version}, uses this ZooKeeper, and accepts the login"),
            )
        } else {
            Finding::fail(
                SUBJECT,
                format!(
                    "{url} is not a live node of this cluster; the node uses the ZooKeeper at {zookeeper}"
                ),
                "correct `url` in [solr], or `zookeeper` and its chroot",
            )
        });

        if !node.failed_cores.is_empty() {
            let cores = listed(&node.failed_cores, NAMED_DETAILED_MAX);
            findings.push(Finding::warning(
                SUBJECT,
                format!("{url} cannot load {}", printable(&cores)),
                "check the node's log for the cause",
            ));
        }

        if let Some(NodeLimit { bytes, .. }) = node.limit
            && bytes < session.jute_maxbuffer
        {
            let allowed = session.jute_maxbuffer;
            findings.push(Finding::warning(
                SUBJECT,
                format!(
                    "{url} has a jute.maxbuffer of {bytes}, so a larger file breaks the node's ZooKeeper \
                     connection"
                ),
                format!("restart the node with -Djute.maxbuffer={allowed} in SOLR_OPTS"),
            ));
        }

        // Only the first node that responds gets a test query.
        if listed_nodes.is_empty() && solr.checks_handlers {
            findings.extend(query_finding(solr, url, node.collection).await);
        }
        listed_nodes.insert(node.name);
    }

    let unlisted: Vec<_> = unlisted
        .difference(&listed_nodes)
        .map(|name| printable(name))
        .collect();
    if !unlisted.is_empty() {
        findings.push(Finding::warning(
            SUBJECT,
            format!(
                "live nodes are missing from the configuration: {}",
                listed(&unlisted, NAMED_DETAILED_MAX)
            ),
            "add the nodes to `url` in [solr], so that treekeeper can detect and revive their failed cores",
        ));
    }
    findings.extend(health_finding(solr).await);
    Ok(findings)
}

/// Returns why no reload would run, if the session's chroot is at or below Solr's `configs`; safe to print.
pub(crate) async fn chroot_fault(solr: &Solr, session: &Session) -> Option<String> {
    let chroot = session.chroot();
    let may_be_inside = chroot.split('/').any(|name| name == "configs");
    if !may_be_inside
        || session
            .children("/live_nodes")
            .await
            .is_ok_and(|nodes| !nodes.is_empty())
    {
        return None;
    }

    let mut why = String::new();
    for url in &solr.urls {
        match SolrNode::fetch(solr, url).await {
            Ok(node) if node.is_below(chroot) => return None,
            Ok(node) => {
                why = format!("{url} uses the ZooKeeper at {}", node.zookeeper);
                break;
            }
            Err(error) => why = format!("the chroot appears to be inside Solr's configsets, and {error}"),
        }
    }
    Some(
        printable(&format!(
            "[solr] cannot reload collections from the chroot {chroot}: {why}"
        ))
        .into_owned(),
    )
}

/// Checks that the login may request the URL of `[health]`, since a denial would fail every commit.
async fn health_finding(solr: &Solr) -> Option<Finding> {
    const CHECK: &str = "check `url` in [health] and the collection that the URL queries";
    let status = match solr.send(solr.health_url.clone()?, REQUEST_MAX).await {
        Ok(reply) => reply.status(),
        Err(error) => {
            return Some(Finding::fail(
                SUBJECT,
                format!("the health check received no response: {error}"),
                CHECK,
            ));
        }
    };
    let text = format!("the health check responds with {status}");
    Some(match status.as_u16() {
        200..300 => Finding::ok(SUBJECT, text),
        401 | 403 => Finding::fail(SUBJECT, text, "grant the permission `read` to the user in [solr]"),
        _ => Finding::fail(SUBJECT, text, CHECK),
    })
}

/// Checks that the login may send the queries that test the search handlers.
async fn query_finding(solr: &Solr, url: &Address, collection: Option<String>) -> Option<Finding> {
    let probe = Probe {
        collection: collection?,
        handler: "/select".to_owned(),
    };
    let is_denied = probe.is_plain()
        && probe
            .send(solr, url)
            .await
            .is_err_and(|why| why.kind == SolrErrorKind::Forbidden);
    is_denied.then(|| {
        Finding::warning(
            SUBJECT,
            format!(
                "the login is not permitted to query {}, so search handlers are not checked after a reload",
                probe.collection
            ),
            "grant the permission `read` to the user in [solr], or set `check_handlers = false`",
        )
    })
}

/// A Solr node as it describes itself.
struct SolrNode {
    name: String,
    version: String,
    failed_cores: Vec<String>,
    /// Any collection of its cluster.
    collection: Option<String>,
    /// Its connection string.
    zookeeper: String,
    limit: Option<NodeLimit>,
}

impl SolrNode {
    async fn fetch(solr: &Solr, url: &Address) -> Result<SolrNode, SolrError> {
        let failed = core_status(solr, url, REQUEST_MAX).await?;
        let collections = solr
            .get(url, "/admin/collections", &[("action", "LIST")], REQUEST_MAX)
            .await?;
        let listing = collections
            .body()
            .map_err(|error| error.of(format!("the Collections API of {url}")))?;
        let response = solr.get(url, "/admin/info/system", &[], REQUEST_MAX).await?;
        let system = response.body().map_err(|error| error.of(url))?;
        let text = |value: &serde_json::Value| value.as_str().unwrap_or("unknown").to_owned();
        Ok(SolrNode {
            collection: listing["collections"][0].as_str().map(str::to_owned),
            failed_cores: failed.into_keys().collect(),
            name: text(&system["node"]),
            version: text(&system["lucene"]["solr-spec-version"]),
            zookeeper: text(&system["zkHost"]),
            limit: NodeLimit::of(system),
        })
    }

    fn chroot(&self) -> &str {
        let start = self.zookeeper.find('/').unwrap_or(self.zookeeper.len());
        self.zookeeper[start..].trim_end_matches('/')
    }

    /// Returns whether a session with this chroot can see the node's znodes.
    fn is_below(&self, chroot: &str) -> bool {
        format!("{}/", self.chroot()).starts_with(&format!("{}/", chroot.trim_end_matches('/')))
    }

    /// Returns the path of Solr's `live_nodes` for a session with this chroot.
    fn live_nodes(&self, chroot: &str) -> String {
        let root = self.chroot().strip_prefix(chroot.trim_end_matches('/'));
        let path = root.and_then(|root| ZnodePath::of_server(&format!("{root}/live_nodes")));
        path.map_or("/live_nodes".to_owned(), |path| path.as_str().to_owned())
    }
}
