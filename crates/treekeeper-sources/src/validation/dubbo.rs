//! The faults of Dubbo's rules that no schema can describe: their names, and the form of their YAML.

use serde_json::Value;
use treekeeper_formats::snakeyaml::{self, Refusal};
use treekeeper_formats::{Document, Format, yaml};
use treekeeper_model::dubbo::{KINDS, RuleKind, is_center, is_interface};
use treekeeper_model::{DesiredTree, NodeId, Tree, ZnodePath, printable};

/// The way to turn a rule off.
pub(super) const EMPTY_ADVICE: &str =
    "Dubbo ignores an empty rule: delete the rule, or keep its entries and set `enabled: false`";

/// Returns whether data are a valid rule of a kind.
pub fn is_valid_rule(kind: &RuleKind, data: &[u8]) -> bool {
    let schema: Value = serde_json::from_str(kind.schema).unwrap_or_default();
    let values = snakeyaml::document(data).values();
    values.is_ok_and(|values| values.iter().all(|value| jsonschema::is_valid(&schema, value)))
}

/// Returns whether a rule has no entries.
pub(super) fn is_empty(rule: &Value) -> bool {
    let is_empty = |value: &Value| value.is_null() || value.as_array().is_some_and(Vec::is_empty);
    is_empty(rule)
        || rule.as_object().is_some_and(serde_json::Map::is_empty)
        || entries(rule).is_some_and(is_empty)
}

fn entries(rule: &Value) -> Option<&Value> {
    ["conditions", "configs", "tags"]
        .iter()
        .find_map(|key| rule.get(key))
}

/// Returns whether a znode can be in a configuration center; a cheap test.
pub(super) fn may_be_rule(path: &ZnodePath) -> bool {
    path.as_str()[1..].contains("/config/")
}

/// Returns the data of a znode as a document; one with the name of a rule is read as Dubbo reads it.
pub(super) fn document<'a>(path: &ZnodePath, data: &'a [u8], format: Format) -> Document<'a> {
    if format == Format::Yaml && RuleKind::of_name(path.name()).is_some() {
        return snakeyaml::document(data);
    }
    Document::new(data, format)
}

/// Returns the offset at which Dubbo cannot parse a rule, and the reason as a predicate.
pub(super) fn refusal(DesiredTree { tree, .. }: &DesiredTree, id: NodeId) -> Option<(usize, String)> {
    let kind = RuleKind::of_name(tree.name(id))?;
    if tree.child(center_above(tree, id)?, kind.group) != Some(tree.parent(id)) {
        return None;
    }

    let data = &tree.content(id).data;
    let Some(refusal) = snakeyaml::refusal(data) else {
        // The parser's message can quote a secret.
        let error = yaml::read(&snakeyaml::document(data).text)
            .err()
            .filter(|it| !it.is_expansion)?;
        return Some((
            error.at.start,
            "is not valid YAML, so Dubbo ignores the rule".to_owned(),
        ));
    };
    Some(match refusal {
        Refusal::Utf16 => (
            0,
            "is UTF-16, so Dubbo ignores the rule: save the file as UTF-8".to_owned(),
        ),
        Refusal::Unprintable(at, character) => (
            at,
            format!(
                "has the unprintable character U+{:04X}, so Dubbo ignores the rule: remove it, \
                 and save the file as UTF-8",
                u32::from(character)
            ),
        ),
        Refusal::Tab(at) => (
            at,
            "has a tab that Dubbo cannot parse, so it ignores the rule: use spaces".to_owned(),
        ),
    })
}

fn center_above<T>(tree: &Tree<T>, id: NodeId) -> Option<NodeId> {
    let mut ancestors = std::iter::successors(Some(id), |id| (*id != tree.root()).then(|| tree.parent(*id)));
    ancestors.find(|above| *above != id && is_center(tree, *above))
}

/// Returns why Dubbo ignores the rule in a znode, as a predicate.
pub(super) fn fault(DesiredTree { tree, .. }: &DesiredTree, id: NodeId) -> Option<String> {
    let center = center_above(tree, id)?;
    let name = tree.name(id);
    let document = snakeyaml::document(&tree.content(id).data);
    let values = document.values().unwrap_or_default();
    let first = values.first().unwrap_or(&Value::Null);

    let Some(kind) = RuleKind::of_name(name) else {
        let meant = KINDS
            .iter()
            .find(|kind| name.contains(&format!(".{}.", kind.suffix)));
        let is_rule =
            first.get("configVersion").is_some() || (first.get("key").is_some() && entries(first).is_some());
        let suffixes = Vec::from_iter(KINDS.iter().map(|kind| kind.suffix)).join(", .");
        return meant.map(misnamed).or_else(|| {
            is_rule.then(|| format!("is never read by Dubbo: the name must end in one of .{suffixes}"))
        });
    };

    let (subject, _) = name.rsplit_once('.')?;
    let is_known_subject = match subject.matches(':').count() {
        0 => !is_interface(subject) || first["scope"] == "application",
        colons => colons == 2 && kind.is_for_services,
    };
    if !is_known_subject || tree.child(center, kind.group) != Some(tree.parent(id)) {
        Some(misnamed(kind))
    } else if values.len() > 1 && !kind.has_several_documents {
        Some("has multiple documents, so Dubbo ignores the rule: keep only one document".to_owned())
    } else if !kind.has_several_documents && has_empty_document(&document.text) {
        Some(
            "has a `---` that adds an empty document, so Dubbo ignores the rule: remove that line".to_owned(),
        )
    } else if kind.suffix == "configurators" && !is_empty(first) && is_for_no_one(subject, first) {
        Some(format!(
            "is named after an application, but applies to none of its services: set `scope: application` \
             and `key: {}`",
            printable(subject)
        ))
    } else if document.text.contains("!!org.")
        && yaml::read(&document.text).is_ok_and(|yaml| yaml.first_tagged.is_some())
    {
        Some("has a class tag, so Dubbo ignores the rule: remove the tag".to_owned())
    } else {
        values
            .iter()
            .any(is_empty)
            .then(|| format!("is empty; {EMPTY_ADVICE}"))
    }
}

/// Returns whether a text with at most one value has several documents, which SnakeYAML's `load` refuses.
fn has_empty_document(text: &str) -> bool {
    text.contains("---") && yaml::read(text).is_ok_and(|yaml| yaml.graph.documents.len() > 1)
}

/// Returns whether the configurators that only `application` reads name another application, or take its name for
/// that of a service.
fn is_for_no_one(application: &str, rule: &Value) -> bool {
    let Some(key) = rule["key"]
        .as_str()
        .filter(|key| *key != "*" && !application.contains(':'))
    else {
        return false;
    };
    (rule["scope"] == "application") != (key == application)
}

fn misnamed(
    RuleKind {
        suffix,
        group,
        is_for_services,
        ..
    }: &RuleKind,
) -> String {
    let mut text = format!("is never read by Dubbo: rename the rule to {group}/APPLICATION.{suffix}");
    if *is_for_services {
        text += &format!(" or {group}/INTERFACE:VERSION:GROUP.{suffix}");
    }
    text
}
