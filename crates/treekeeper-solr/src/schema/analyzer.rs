//! The analyzers of a field type, in a form that is equal for analyzers which produce the same terms.

use std::collections::{BTreeMap, BTreeSet};

use super::resources::{Resources, Syntax, digest};
use crate::xml::Element;

/// The attributes whose files are sets of words, in any order.
const WORD_SETS: [&str; 4] = ["words", "protected", "articles", "tags"];
/// The steps for synonyms, whose files can be edited freely at query time.
const SYNONYM_STEPS: [&str; 5] = [
    "filter synonym",
    "filter synonymgraph",
    "filter managedsynonym",
    "filter managedsynonymgraph",
    "filter flattengraph",
];
/// Common attributes with their default values.
const DEFAULTS: [(&str, &str); 6] = [
    ("ignoreCase", "false"),
    ("expand", "true"),
    ("maxTokenLength", "255"),
    ("preserveOriginal", "false"),
    ("replace", "all"),
    ("enablePositionIncrements", "true"),
];

/// The steps that turn a value into terms.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Analyzer {
    /// The name of each component, and the digest of its attributes and files.
    steps: Vec<(String, u64)>,
    files: BTreeMap<String, u64>,
}

impl Analyzer {
    /// Returns the analyzer of a field type at index time.
    pub(crate) fn for_index(field_type: &Element, resources: &mut Resources<'_>) -> Analyzer {
        Analyzer::of(field_type, [Some("index"), None, Some("query")], resources)
    }

    /// Returns the digest of the steps in which the query analyzer differs from this one, without the synonyms' files.
    pub(crate) fn asymmetry(&self, field_type: &Element, resources: &mut Resources<'_>) -> Option<u64> {
        let query = Analyzer::of(field_type, [Some("query"), None, Some("index")], resources);
        let [ours, theirs] = [self, &query].map(|analyzer| {
            Vec::from_iter(analyzer.steps.iter().map(|(name, settings)| {
                (
                    name,
                    (!SYNONYM_STEPS.contains(&name.as_str())).then_some(settings),
                )
            }))
        });
        if ours == theirs {
            return None;
        }

        // The names keep the order of the steps that both have.
        let [our_set, their_set] = [&ours, &theirs].map(BTreeSet::from_iter);
        let order: Vec<_> = theirs.iter().map(|(name, _)| name).collect();
        Some(digest((&our_set ^ &their_set, order)))
    }

    /// Returns whether a value becomes one term, as sorting needs it.
    pub(crate) fn keeps_values_whole(&self) -> bool {
        self.steps.iter().any(|(name, _)| name == "tokenizer keyword")
    }

    /// Returns the digest of all steps and their files.
    pub(crate) fn digest(&self) -> u64 {
        digest(&self.steps)
    }

    /// Reads the first analyzer that has one of these types.
    fn of(field_type: &Element, types: [Option<&str>; 3], resources: &mut Resources<'_>) -> Analyzer {
        let mut analyzer = Analyzer::default();
        // The file with the rules of a collation determines its keys.
        if let Some(file) = field_type.attribute("custom") {
            let rules = analyzer.read(file, Syntax::Lines, resources);
            analyzer.steps.push(("rules".to_owned(), rules));
        }

        let of_type = |wanted| {
            field_type
                .children
                .iter()
                .find(|child| child.name == "analyzer" && child.attribute("type") == wanted)
        };
        let Some(element) = types.into_iter().find_map(of_type) else {
            return analyzer;
        };
        analyzer.steps.extend(
            element
                .attribute("class")
                .map(|class| ("analyzer".to_owned(), digest(class))),
        );

        // This is the order in which Solr runs the components.
        for kind in ["charFilter", "tokenizer", "filter"] {
            for component in element.descendants().filter(|component| component.name == kind) {
                let settings = analyzer.settings(component, resources);
                analyzer
                    .steps
                    .push((format!("{kind} {}", component_name(component)), settings));
            }
        }
        analyzer
    }

    /// Describes how `new` differs, if it does. Values are never quoted, since they can be secret.
    pub fn difference(&self, new: &Analyzer) -> Option<String> {
        if self.steps == new.steps {
            return None;
        }
        let edited = new
            .files
            .iter()
            .filter(|(name, digest)| self.files.get(*name).is_some_and(|old| old != *digest));
        let edited: Vec<&str> = edited.map(|(name, _)| name.as_str()).collect();
        Some(if edited.is_empty() {
            "the index-time analyzer changed".to_owned()
        } else {
            format!("{} (read at index time) changed", edited.join(" and "))
        })
    }

    /// Returns the digest of a component's attributes, without those that spell out a default.
    fn settings(&mut self, component: &Element, resources: &mut Resources<'_>) -> u64 {
        let is_snowball = component
            .attribute("format")
            .is_some_and(|it| it.eq_ignore_ascii_case("snowball"));
        let mut settings = Vec::new();
        for (name, value) in &component.attributes {
            let setting = match name.as_str() {
                "class" | "name" | "base" => continue,
                name if DEFAULTS.contains(&(name, value)) => continue,
                "managed" => {
                    let files = format!(
                        "_schema_analysis_stopwords_{value}.json,_schema_analysis_synonyms_{value}.json"
                    );
                    self.read(&files, Syntax::Lines, resources)
                }
                "words" if is_snowball => self.read(value, Syntax::Snowball, resources),
                name if WORD_SETS.contains(&name) => self.read(value, Syntax::Words, resources),
                _ => self.read(value, Syntax::Lines, resources),
            };
            settings.push((name, setting));
        }
        digest((settings, &component.variables))
    }

    /// Returns the digest of a value, in which each file counts with its content instead of its name.
    fn read(&mut self, value: &str, syntax: Syntax, resources: &mut Resources<'_>) -> u64 {
        let mut parts = Vec::new();
        for part in value.split(',') {
            let content = resources.named(part, syntax);
            self.files
                .extend(content.map(|content| (part.trim().to_owned(), content)));
            parts.push(content.ok_or(part));
        }
        digest(parts)
    }
}

/// Returns one name for both spellings, such as `class="solr.StopFilterFactory"` and `name="stop"`.
pub(super) fn component_name(component: &Element) -> String {
    let mut name = component
        .attribute("class")
        .or(component.attribute("name"))
        .unwrap_or_default();
    if name.starts_with("solr.") || name.starts_with("org.apache.") {
        name = name.rsplit('.').next().unwrap_or(name);
    }
    let suffixes = [
        "TokenizerFactory",
        "CharFilterFactory",
        "TokenFilterFactory",
        "FilterFactory",
    ];
    suffixes
        .iter()
        .find_map(|suffix| name.strip_suffix(suffix))
        .unwrap_or(name)
        .to_ascii_lowercase()
}
