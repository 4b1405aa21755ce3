//! Creates one collection. The request is sent once, because a repeated CREATE can erase an old index.

use std::collections::BTreeSet;
use std::time::Duration;

use treekeeper_model::{ZnodePath, printable};

use super::api::{COLLECTIONS, Configsets, Nodes, REQUEST_MAX};
use super::cloud::OwnFiles;
use super::config::SolrConfig;
use super::declared::DeclaredCollection;
use super::documents::Documents;
use super::handlers::HandlerTests;
use super::probe::Probe;
use super::response::Request;
use super::xml::FileSet;

const POLL: Duration = Duration::from_millis(500);

/// Why a collection is not known to work.
#[derive(Debug)]
pub enum CreateFault {
    /// Solr's cause, which can quote a secret of the configset.
    Refused(String),
    /// A node has a core of this name on its disk.
    OldIndex,
    /// Solr may still create it; safe to print.
    Unknown(String),
}

/// Returns whether every configured node is one of these live nodes.
///
/// # Errors
/// Returns the first reason against that; safe to print.
pub async fn check_nodes(solr: &impl Nodes, live: &BTreeSet<String>) -> Result<(), String> {
    let parameters = [
        ("action", "CLUSTERSTATUS"),
        ("includeAll", "false"),
        ("liveNodes", "true"),
    ];
    for node in solr.urls() {
        let response = solr.get(node, COLLECTIONS, &parameters, REQUEST_MAX).await?;
        let body = response.body().map_err(|why| format!("{node} {why}"))?;
        let seen = body["cluster"]["live_nodes"].as_array().into_iter().flatten();
        if seen
            .filter_map(|name| Some(name.as_str()?.to_owned()))
            .collect::<BTreeSet<_>>()
            != *live
        {
            return Err(format!(
                "{node} reports different live nodes than this ZooKeeper: the node is starting or belongs to \
                 another cluster"
            ));
        }
    }
    if live.len() < solr.urls().len() {
        return Err(format!(
            "only {} of {} nodes are live",
            live.len(),
            solr.urls().len()
        ));
    }
    Ok(())
}

/// Creates a collection, and waits until each shard has an active replica.
///
/// # Errors
/// Solr refuses it, or gives no result in time.
pub async fn create(
    solr: &impl Nodes,
    configsets: &impl Configsets,
    configset: &ZnodePath,
    wanted: &DeclaredCollection,
) -> Result<(), CreateFault> {
    let deadline = solr.now() + solr.timeout();
    let node = &solr.urls()[0];
    let id = format!("treekeeper-{}", solr.unique_id());
    let own = wanted.parameters();
    let mut parameters = vec![("action", "CREATE"), ("async", id.as_str())];
    parameters.extend(own.iter().map(|(name, value)| (*name, value.as_str())));
    let response = solr
        .get(node, COLLECTIONS, &parameters, REQUEST_MAX)
        .await
        .map_err(|why| CreateFault::Unknown(why.into()))?;
    match response.body() {
        Err(why) if response.status() >= 500 || response.is_timeout() => {
            return Err(CreateFault::Unknown(format!("{node} {why}")));
        }
        Err(why) => return Err(CreateFault::Refused(format!("{node} {why}"))),
        Ok(_) => await_result(solr, &id, deadline).await?,
    }

    loop {
        let cloud = configsets
            .cloud_of(configset, &wanted.name)
            .await
            .unwrap_or_default();
        if cloud
            .collections
            .iter()
            .any(|it| it.name == wanted.name && it.serves_every_shard())
        {
            return Ok(());
        }
        if solr.now() >= deadline {
            return Err(CreateFault::Unknown(
                "a shard has no active replica yet".to_owned(),
            ));
        }
        solr.sleep(POLL).await;
    }
}

async fn await_result(solr: &impl Nodes, id: &str, deadline: Duration) -> Result<(), CreateFault> {
    let about = |action| [("action", action), ("requestid", id)];
    for node in solr.urls().iter().cycle().take_while(|_| solr.now() < deadline) {
        solr.sleep(POLL).await;
        let Ok(response) = solr
            .get(node, COLLECTIONS, &about("REQUESTSTATUS"), REQUEST_MAX)
            .await
        else {
            continue;
        };
        let (Ok(body), Ok(Request::Ended(result))) = (response.body(), response.request()) else {
            continue;
        };
        if body["status"]["state"] == "notfound" {
            return Err(CreateFault::Unknown(format!(
                "{node} has no record of the request"
            )));
        }

        let _ = solr
            .get(node, COLLECTIONS, &about("DELETESTATUS"), REQUEST_MAX)
            .await;
        if body
            .to_string()
            .to_lowercase()
            .contains("another core is already defined there")
        {
            return Err(CreateFault::OldIndex);
        }
        // The overseer's own error only says that a core has failed.
        return match response.first_failure() {
            Some(cause) => Err(CreateFault::Refused(cause)),
            None => result
                .map(drop)
                .map_err(|why| CreateFault::Refused(format!("{node} {why}"))),
        };
    }
    Err(CreateFault::Unknown(format!(
        "the request {id} timed out after {} s",
        solr.timeout().as_secs()
    )))
}

/// Tries the handlers of a new collection, and returns a warning for each that fails; it can quote the configset.
pub async fn try_handlers(solr: &impl Nodes, collection: &str, files: FileSet) -> Vec<String> {
    if !solr.checks_handlers() {
        return Vec::new();
    }
    let documents = Documents::of(files, []);
    let config = SolrConfig::of(&documents, &OwnFiles::default());
    let nodes = Vec::from_iter(solr.urls());
    let probes = HandlerTests::of(&config, &config)
        .testable
        .into_iter()
        .map(|handler| Probe {
            collection: collection.to_owned(),
            handler,
        });

    let mut warnings = Vec::new();
    for probe in probes.filter(Probe::is_plain) {
        let outcome = match probe.repeat(solr, &nodes, &[collection.to_owned()]).await {
            Ok(response) if response.status() == 200 => continue,
            Ok(response) => format!(
                "responds with {}: {}",
                response.status(),
                response.error_message()
            ),
            Err(why) => format!("was not tested: {why}"),
        };
        warnings.push(format!("{} of {collection} {outcome}", printable(&probe.handler)));
    }
    warnings
}
