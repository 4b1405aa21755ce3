//! Reads and judges responses that were recorded from Solr 10.0.0. Their stack traces and core lists are shortened.

use std::collections::{BTreeMap, BTreeSet};

use insta::assert_snapshot;

use super::cloud::{Collection, Replica};
use super::judge::{Evidence, Judgement};
use super::response::Request;
use super::*;

const NODE: &str = "127.0.0.1:8983_solr";
const CORE: &str = "shop_shard1_replica_n1";

macro_rules! recorded {
    ($status:literal, $name:literal) => {
        Response::new($status, include_bytes!(concat!("recorded/", $name, ".json")))
    };
}

fn replica(core: &str, node: &str, state: &str) -> Replica {
    Replica {
        name: format!("node_of_{core}"),
        core: core.to_owned(),
        node: node.to_owned(),
        is_live: node != "gone",
        is_pull: false,
        state: Some(state.to_owned()),
    }
}

/// Returns the judgement as text. `cause` is why the core has failed afterwards, if it has.
fn judge(replicas: &[Replica], response: &Response, cause: Option<&str>, was_broken: bool) -> String {
    let collection = Collection {
        name: "shop".to_owned(),
        configset: "shop".to_owned(),
        replicas: replicas.to_vec(),
        has_per_replica_state: false,
        is_read_only: false,
        shards: Default::default(),

        own_files: Default::default(),
    };
    let evidence = Evidence {
        broken_handlers: Default::default(),
        doubted_handlers: Default::default(),
        notes: Vec::new(),
        warnings: Vec::new(),
        collection,
        is_core_by_core: false,
        failed_before: &BTreeSet::from_iter(was_broken.then(|| CORE.to_owned())),
        was_down: false,
        reloaded: response.reloaded(),
        failed: BTreeMap::from_iter(cause.map(|cause| (CORE.to_owned(), SolrMessage::new(cause.to_owned())))),
        revived: BTreeSet::new(),
    };
    let Judgement { result, warnings } = evidence.judge();
    format!("{result:?} {warnings:?}")
}

#[test]
fn refused_reload_is_detected_despite_http_status_200() {
    let (replicas, refused) = ([replica(CORE, NODE, "active")], recorded!(200, "refused"));
    assert!(refused.body().is_ok());
    assert_snapshot!(judge(&replicas, &recorded!(200, "reloaded"), None, false), @"Some(Done) []");
    assert_snapshot!(judge(&replicas, &refused, Some("no class"), false), @r#"Some(Refused("Solr refused to reload shop: no class")) []"#);
    assert_snapshot!(judge(&replicas, &refused, None, false), @r#"Some(Refused("Solr refused to reload shop on 127.0.0.1:8983_solr: Unable to reload core [shop_shard1_replica_n1]; see that node's log for the cause")) []"#);
    assert_snapshot!(judge(&replicas, &refused, Some("no class"), true), @r#"Some(BrokenBefore("the collection shop was broken before this change and is still broken: no class")) []"#);
}

#[test]
fn inconclusive_responses_yield_no_verdict() {
    let active = [replica(CORE, NODE, "active")];
    let nothing = recorded!(200, "no-active-replica");
    let cases = [
        judge(&active, &recorded!(400, "no-collection"), None, false),
        judge(&active, &Response::new(401, b"<html>"), None, false),
        judge(&active, &Response::new(403, b""), None, false),
        judge(&active, &Response::new(200, b"<html>Sign in</html>"), None, false),
        judge(
            &active,
            &recorded!(200, "refused"),
            Some("Java heap space"),
            false,
        ),
        judge(&active, &nothing, None, false),
        judge(&[replica(CORE, NODE, "down")], &nothing, None, false),
    ];
    assert!(
        cases.iter().all(|it| it.starts_with("Some(NoVerdict(")),
        "{cases:#?}"
    );
}

#[test]
fn replica_on_a_dead_node_is_skipped_with_a_warning() {
    let replicas = [replica(CORE, NODE, "active"), replica("shop_2", "gone", "active")];
    assert_snapshot!(judge(&replicas, &recorded!(200, "reloaded"), None, false), @r#"Some(Done) ["the reload of shop skipped shop_2 on gone, whose node is not live"]"#);
}

#[test]
fn async_reload_yields_the_same_result_as_a_synchronous_reload() {
    let ended = |response: Response| match response.request() {
        Ok(Request::Ended(ended)) => ended,
        other => panic!("{other:?}"),
    };
    assert!(recorded!(200, "submitted").body().is_ok());
    assert_eq!(recorded!(200, "running").request(), Ok(Request::Running));
    assert_eq!(
        ended(recorded!(200, "completed")),
        recorded!(200, "reloaded").reloaded()
    );
    assert_eq!(
        ended(recorded!(200, "failed")),
        recorded!(200, "refused").reloaded()
    );
    assert_snapshot!(ended(recorded!(200, "failed-in-overseer")).unwrap_err(), @"reports: Could not find collection : nope");
    assert_snapshot!(ended(recorded!(200, "not-found")).unwrap_err(), @"has no record of the reload request");
}

#[test]
fn root_cause_is_extracted_as_one_line_with_its_location() {
    assert_eq!(recorded!(200, "status").failed_cores(), Ok(BTreeMap::new()));
    assert_snapshot!(recorded!(200, "status-refused").failed_cores().unwrap()[CORE], @"Error loading class 'solr.SerchHandler'");
    assert_snapshot!(recorded!(500, "core-class").root_cause().unwrap(), @"Error loading class 'solr.SerchHandler'");
    assert_snapshot!(recorded!(500, "core-schema").root_cause().unwrap(), @r#"[schema.xml] fieldType "text_general": [schema.xml] analyzer/filter "lowcase": A SPI class of type org.apache.lucene.analysis.TokenFilterFactory with name 'lowcase' does not exist. You need to add the corresponding JAR file supporting this ..."#);
    assert_snapshot!(recorded!(500, "core-xml").root_cause().unwrap(), @r#"systemId: solrres:/solrconfig.xml; lineNumber: 506; columnNumber: 5; The element type "query" must be terminated by the matching end-tag "</query>""#);
}

fn results(succeeded: &[&str], failed: &[&str]) -> Response {
    let of =
        |keys: &[&str]| serde_json::Value::from_iter(keys.iter().map(|key| (*key, "Unable to reload core")));
    let body =
        serde_json::json!({"responseHeader": {"status": 0}, "success": of(succeeded), "failure": of(failed)});
    Response::new(200, body.to_string().as_bytes())
}

#[test]
fn reload_results_are_matched_by_node_or_replica_key() {
    let replicas = [replica("a", "n1", "active"), replica("b", "n1", "active")];
    let judged =
        |succeeded: &[&str], failed: &[&str]| judge(&replicas, &results(succeeded, failed), None, false);

    for keys in [
        &["n1"][..],
        &["n1/node_of_a", "n1/node_of_b"],
        &["n1:a", "n1:b"],
        &["n1#1", "n1#2"],
    ] {
        assert_eq!(judged(keys, &[]), "Some(Done) []", "{keys:?}");
        assert!(
            judged(&keys[1..], &keys[..1]).starts_with("Some(Refused"),
            "{keys:?}"
        );
    }
    assert!(judged(&["n1/node_of_a"], &[]).starts_with("Some(NoVerdict"));
}

#[test]
fn a_dead_replica_neither_hides_a_refusal_nor_fails_a_commit() {
    let replicas = [replica(CORE, "n1", "down"), replica("healthy", "n2", "active")];

    // Behind a load balancer, its failure may not have been seen before the write.
    for was_seen in [true, false] {
        let judged = |response| judge(&replicas, &response, Some("damaged index"), was_seen);
        let loaded = judged(results(&["n2"], &[]));
        assert!(
            loaded.starts_with("Some(Done)") && loaded.contains(CORE),
            "{loaded}"
        );
        assert!(judged(results(&[], &["n2"])).contains("refused to reload shop on n2"));
    }
}

#[test]
fn a_refusal_outranks_a_missing_verdict() {
    let judged = judge(
        &[replica(CORE, NODE, "active")],
        &Response::new(504, b""),
        Some("no class"),
        false,
    );
    assert_snapshot!(judged, @r#"Some(Refused("Solr refused to reload shop: no class")) []"#);
}
