//! The `[[validate]]` rules that fit the files of a subtree.

use std::collections::BTreeSet;

use treekeeper_formats::{Document, Format};
use treekeeper_model::dubbo::{KINDS, RuleKind};
use treekeeper_model::protect::Glob;
use treekeeper_model::{LiveTree, NodeId, ZnodePath};

use super::{Skipped, System};

/// The maximum number of globs in one rule's `exclude`: each of the rule's znodes is compared with all of them.
pub const EXCLUDED_MAX: usize = 1_000;

/// The maximum number of globs in the rule for JSON without a file extension, for the same reason.
const JSON_GLOBS_MAX: usize = 1_000;

/// File name extensions, each with its format and the format's name in a rule.
const FORMATS: [(&str, Format, &str); 5] = [
    ("xml", Format::Xml, "xml"),
    ("json", Format::Json, "json"),
    ("yaml", Format::Yaml, "yaml"),
    ("yml", Format::Yaml, "yaml"),
    ("properties", Format::Properties, "properties"),
];

/// A rule for a new repository.
#[derive(Clone, Debug)]
pub struct FormatRule {
    pub globs: Vec<String>,
    pub format: &'static str,
    /// The kind of Dubbo's rules whose schema applies.
    pub kind: Option<&'static RuleKind>,
    /// The znodes that match and are invalid.
    pub exclude: Vec<String>,
}

/// Returns a rule for each format in which some znodes parse, and the znodes that no rule checks because they do not.
pub(super) fn rules(tree: &LiveTree, top: &ZnodePath, system: System) -> (Vec<FormatRule>, Vec<Skipped>) {
    let path = top.as_str();
    let glob_of = |ending: &str| {
        if path.ends_with(&format!(".{ending}")) {
            path.to_owned()
        } else {
            format!("{path}/**/*.{ending}")
        }
    };
    let by_name = FORMATS
        .iter()
        .map(|(ending, format, name)| (glob_of(ending), *format, *name));
    let candidates = match system {
        // An included fragment may be named *.xml without being a document, so the fragment rule replaces the
        // XML rule, which is the first in `FORMATS`.
        System::ClickHouse => [(format!("{path}/**"), Format::XmlFragment, "xml-fragment")]
            .into_iter()
            .chain(by_name.skip(1))
            .collect(),
        System::Patroni => vec![(path.to_owned(), Format::Json, "json")],
        System::Dubbo => by_name
            .chain(
                KINDS
                    .iter()
                    .map(|kind| (glob_of(kind.suffix), Format::Yaml, "yaml")),
            )
            .collect(),
        // Solr's JSON is lenient, and is checked without a rule.
        System::Solr => by_name.filter(|(_, format, _)| *format != Format::Json).collect(),
        _ => Vec::from_iter(by_name),
    };

    let mut rules = Vec::new();
    let mut unchecked = Vec::new();
    for (glob, format, name) in candidates {
        let mut found = Glob::parse(&glob).map(|glob| glob.find(tree)).unwrap_or_default();
        found.retain(|id| !is_directory(tree, *id));
        let kind = match system {
            System::Dubbo => RuleKind::of_name(&glob),
            _ => None,
        };
        let fails = |id: &&NodeId| match (kind, &tree.content(**id).data) {
            (Some(kind), data) => !treekeeper_sources::validation::is_valid_rule(kind, data),
            (None, data) => Document::new(data, format).check().is_err(),
        };
        let failed: Vec<ZnodePath> = found.iter().filter(fails).map(|id| tree.path(*id)).collect();

        let exclude: Vec<String> = failed.iter().map(|it| it.as_str().to_owned()).collect();
        let is_expressible =
            exclude.len() <= EXCLUDED_MAX && exclude.iter().all(|it| Glob::parse(it).is_ok());
        // The new repository must pass its own rules, so a rule has to exclude every znode that fails.
        let is_for_later_rules = kind.is_some() && (top.name() == "config" || !found.is_empty());
        let has_rule = (is_for_later_rules || failed.len() < found.len()) && is_expressible;
        let expected = kind.map_or_else(|| format.to_string(), |_| "a valid Dubbo rule".to_owned());

        let consequence = if has_rule {
            "the validation rule excludes this znode".to_owned()
        } else {
            format!("there is no validation rule for {glob}")
        };
        unchecked.extend(
            failed
                .iter()
                .map(|it| Skipped::new(it, &format!("the data is not {expected}; {consequence}"))),
        );
        if has_rule {
            rules.push(FormatRule {
                globs: vec![glob],
                format: name,
                kind,
                exclude,
            });
        }
    }

    // The other known systems have rules for their own formats.
    if !matches!(
        system,
        System::Solr | System::Patroni | System::ClickHouse | System::Spring
    ) {
        let globs = unnamed_json(tree, top, system);
        if globs.len() > JSON_GLOBS_MAX {
            let reason = "JSON and other data are mixed in too many places for a validation rule";
            unchecked.push(Skipped::new(top, reason));
        } else if !globs.is_empty() {
            rules.push(FormatRule {
                globs,
                format: "json",
                kind: None,
                exclude: Vec::new(),
            });
        }
    }
    (rules, unchecked)
}

/// Returns whether data is a JSON object or list.
pub(super) fn is_json(data: &[u8]) -> bool {
    matches!(data.trim_ascii_start(), [b'{' | b'[', ..]) && Document::new(data, Format::Json).check().is_ok()
}

/// Returns whether a name ends like a document of a known format.
pub(super) fn is_document_name(name: &str) -> bool {
    Format::of_name(name).is_some() || name.ends_with(".properties")
}

fn is_directory(tree: &LiveTree, id: NodeId) -> bool {
    tree.content(id).data.is_empty() && !tree.children(id).is_empty()
}

/// Returns globs for the znodes that hold JSON although their names have no format. A wildcard stands for several
/// znodes only if all of them hold JSON.
fn unnamed_json(tree: &LiveTree, top: &ZnodePath, system: System) -> Vec<String> {
    let Some(top_id) = tree.find(top) else {
        return Vec::new();
    };
    let json: BTreeSet<NodeId> = tree
        .walk_from(top_id)
        .filter(|id| is_unnamed_json(tree, *id))
        .collect();

    // Kafka and Helix write only JSON, so one value is evidence enough.
    let values_min = if matches!(system, System::Kafka | System::Helix) {
        1
    } else {
        2
    };
    let are_all_json = |ids: &mut dyn Iterator<Item = NodeId>| {
        let values: Vec<NodeId> = ids.filter(|id| !is_directory(tree, *id)).collect();
        values.len() >= values_min && values.iter().all(|id| json.contains(id))
    };
    if are_all_json(&mut tree.walk_from(top_id)) {
        return vec![format!("{}/**", top.as_str())];
    }

    let mut globs = Vec::from_iter(json.contains(&top_id).then(|| top.as_str().to_owned()));
    for parent in tree.walk_from(top_id) {
        if are_all_json(&mut tree.children(parent)) {
            globs.push(format!("{}/*", tree.path(parent).as_str()));
        } else {
            let children = tree.children(parent).filter(|id| json.contains(id));
            globs.extend(children.map(|id| tree.path(id).as_str().to_owned()));
        }
    }
    globs
}

/// Returns whether a znode holds JSON that no rule by name covers, and a glob can name it: a star has no escape.
fn is_unnamed_json(tree: &LiveTree, id: NodeId) -> bool {
    let name = tree.name(id);
    let has_rule = is_document_name(name) || RuleKind::of_name(name).is_some();
    !has_rule && is_json(&tree.content(id).data) && !tree.path(id).as_str().contains('*')
}
