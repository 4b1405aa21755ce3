//! docs/schema is generated from the types that are printed: `TREEKEEPER_WRITE_DOCS=1` writes it.
#![expect(dead_code, reason = "only the schemas of these types are used")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::Value;
use treekeeper_config as config;
use treekeeper_controller::access::NewToken;
use treekeeper_plan::json::Changes;
use treekeeper_report::notification::Notification;
use treekeeper_report::reply::{Messages, Nothing, Reply};
use treekeeper_report::shapes::{Maybe, Node, WithProperties};
use treekeeper_report::{audit, capture, files, findings, interventions, lock, page, status};

use super::commands::{dev_server, export, get, ls, man, resolve, serve, tree};
use super::reply;

type Shape = fn(&mut SchemaGenerator) -> Schema;

/// One of two reports.
struct Either<A, B>(A, B);

impl<A: JsonSchema, B: JsonSchema> JsonSchema for Either<A, B> {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        format!("{}_or_{}", A::schema_name(), B::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({ "anyOf": [A::json_schema(generator), B::json_schema(generator)] })
    }
}

/// One property of a znode.
#[derive(JsonSchema)]
struct Property {
    #[serde(flatten)]
    asked: get::GetTarget<'static>,
    value: Value,
}

/// A tree, of the cluster or of tree files.
#[derive(JsonSchema)]
struct Tree {
    tree: Node,
}

/// Returns the types that are printed or sent, other than the API's responses.
#[rustfmt::skip]
fn shapes() -> Vec<(&'static str, Shape)> {
    vec![
        ("action", audit::AuditEntry::json_schema),
        ("agent", Reply::<treekeeper_agent::Preview>::json_schema),
        ("candidate", lock::CandidateReport::json_schema),
        ("capture", Reply::<capture::CaptureReport>::json_schema),
        ("changes", Changes::json_schema),
        ("collections", Reply::<treekeeper_report::collections::CollectionsReport>::json_schema),
        ("config-check", Reply::<reply::Checked>::json_schema),
        ("config-show", Reply::<config::ConfigReport>::json_schema),
        ("doctor", Reply::<findings::FindingsReport>::json_schema),
        ("explain", Reply::<Either<treekeeper_report::explain::Entry, Either<page::Catalogue, page::ExitPage>>>::json_schema),
        ("export", Reply::<Either<export::ExportReply, Either<export::SnapshotReply, treekeeper_report::acl_rules::ExportedRules>>>::json_schema),
        ("fmt", Reply::<files::FormatReport>::json_schema),
        ("get", Reply::<Either<WithProperties<get::GetTarget>, Property>>::json_schema),
        ("host", Reply::<interventions::HostChange>::json_schema),
        ("init", Reply::<super::init_report::InitReply>::json_schema),
        ("intervention", Reply::<Either<interventions::InterventionReport, Messages>>::json_schema),
        ("invalid", Reply::<reply::Invalid>::json_schema),
        ("lock-break", Reply::<lock::BreakReport>::json_schema),
        ("acl-harden", Reply::<treekeeper_report::hardening::HardeningReport>::json_schema),
        ("acl-audit", Reply::<treekeeper_report::exposure::Exposure>::json_schema),
        ("ls", Reply::<ls::Listing>::json_schema),
        ("monitor", Reply::<status::MonitorReport>::json_schema),
        ("notification", Notification::json_schema),
        ("ready", Reply::<Maybe<Maybe<Nothing, serve::Ready>, dev_server::Ready>>::json_schema),
        ("reply", Reply::<Nothing>::json_schema),
        ("resolve", Reply::<resolve::RealPath>::json_schema),
        ("text", Reply::<Either<reply::Script, man::Pages>>::json_schema),
        ("token", Reply::<NewToken>::json_schema),
        ("tree", Reply::<Maybe<Tree, tree::TreeReply>>::json_schema),
        ("validate", Reply::<files::ValidationReport>::json_schema),
    ]
}

/// Returns the file of a shape. It allows no other fields, so that the tests of the output find one that it lacks.
fn file(name: &str, shape: Shape) -> Value {
    let mut generator = SchemaSettings::draft2020_12().for_serialize().into_generator();
    let (mut root, mut definitions) = (shape(&mut generator).to_value(), generator.take_definitions(true));
    // The common fields are part of other objects.
    let own = (name != "reply").then_some(&mut root);
    for schema in definitions.values_mut().chain(own) {
        if schema["properties"].is_object() {
            schema["unevaluatedProperties"] = false.into();
        }
    }
    root["$schema"] = "https://json-schema.org/draft/2020-12/schema".into();
    root["title"] = name.into();
    if let Some(root) = root.as_object_mut() {
        root.remove("description");
        root.extend((!definitions.is_empty()).then(|| ("$defs".to_owned(), definitions.into())));
    }
    root
}

#[test]
fn published_json_schemas_match_the_rust_types() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/schema");
    let shapes = shapes()
        .into_iter()
        .chain(treekeeper_daemon::server::answers().filter(|(name, _)| *name != "openapi"));
    let mut files: BTreeMap<String, Value> = shapes
        .map(|(name, shape)| (format!("{name}.json"), file(name, shape)))
        .collect();
    files.insert("configuration.json".to_owned(), config::schema());
    for (name, schema) in &files {
        let (path, text) = (format!("{directory}/{name}"), format!("{schema:#}\n"));
        if std::env::var_os("TREEKEEPER_WRITE_DOCS").is_some() {
            fs::write(&path, &text).unwrap();
        }
        let is_current = fs::read_to_string(&path).is_ok_and(|written| written == text);
        assert!(
            is_current,
            "docs/schema/{name} is out of date: run this test with TREEKEEPER_WRITE_DOCS=1"
        );
    }
    let written = fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap());
    assert_eq!(written.collect::<BTreeSet<_>>(), files.into_keys().collect());
}
