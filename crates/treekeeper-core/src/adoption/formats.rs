//! The `[[validate]]` rules that fit the files of a subtree.

use treekeeper_model::dubbo::{KINDS, RuleKind};
use treekeeper_model::protect::Glob;
use treekeeper_model::{LiveTree, NodeId, ZnodePath};
use treekeeper_sources::document::{Document, Format};

use super::{Skipped, System};

/// The maximum number of globs in one rule's `exclude`: each of the rule's znodes is compared with all of them.
pub const EXCLUDED_MAX: usize = 1_000;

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
    pub glob: String,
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
        _ => Vec::from_iter(by_name),
    };

    let mut rules = Vec::new();
    let mut unchecked = Vec::new();
    for (glob, format, name) in candidates {
        let is_directory = |id: &NodeId| tree.content(*id).data.is_empty() && !tree.children(*id).is_empty();
        let mut found = Glob::parse(&glob).map(|glob| glob.find(tree)).unwrap_or_default();
        found.retain(|id| !is_directory(id));
        let kind = match system {
            System::Dubbo => RuleKind::of_name(&glob),
            _ => None,
        };
        let fails = |id: &&NodeId| match (kind, &tree.content(**id).data) {
            (Some(kind), data) => !treekeeper_sources::layer::validation::is_valid_rule(kind, data),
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
                glob,
                format: name,
                kind,
                exclude,
            });
        }
    }
    (rules, unchecked)
}
