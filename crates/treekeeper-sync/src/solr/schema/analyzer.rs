//! The index-time analyzer of a field type, in a form that is equal for analyzers which produce the same terms.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use crate::solr::xml::{Element, FileSet, resolve};

/// The attributes whose files are sets of words, in any order.
const WORD_SETS: [&str; 4] = ["words", "protected", "articles", "tags"];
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
    /// The components and their attributes, with each file replaced by its digest.
    steps: Vec<String>,
    files: BTreeMap<String, u64>,
}

/// The resource files of a configset, each of which is read once.
pub(super) struct Resources<'a> {
    files: &'a FileSet,
    digests: BTreeMap<(String, bool), u64>,
}

impl Analyzer {
    /// Returns the analyzer of a field type.
    pub fn of(field_type: &Element, resources: &mut Resources<'_>) -> Analyzer {
        let mut analyzer = Analyzer::default();
        // The file that lists an enum's values also determines how they are indexed.
        if let Some(file) = field_type.attribute("enumsConfig") {
            analyzer.add_attribute("enumsConfig", file, resources);
        }

        // Solr indexes with the query analyzer if there is no other.
        let of_type = |wanted| {
            field_type
                .children
                .iter()
                .find(|child| child.name == "analyzer" && child.attribute("type") == wanted)
        };
        let Some(element) = [Some("index"), None, Some("query")].into_iter().find_map(of_type) else {
            return analyzer;
        };
        analyzer
            .steps
            .extend(element.attribute("class").map(str::to_owned));

        // List the components in the order in which Solr runs them. Attributes with default values are left
        // out, so that spelling one out is not a change.
        for kind in ["charFilter", "tokenizer", "filter"] {
            for component in element.descendants().filter(|component| component.name == kind) {
                analyzer
                    .steps
                    .push(format!("{kind} {}", component_name(component)));
                for (name, value) in &component.attributes {
                    if !matches!(name.as_str(), "class" | "name" | "base")
                        && !DEFAULTS.contains(&(name, value))
                    {
                        analyzer.add_attribute(name, value, resources);
                    }
                }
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
            format!("{} changed, which Solr reads at index time", edited.join(" and "))
        })
    }

    fn add_attribute(&mut self, name: &str, value: &str, resources: &mut Resources<'_>) {
        let value = match name {
            "managed" => {
                &format!("_schema_analysis_stopwords_{value}.json,_schema_analysis_synonyms_{value}.json")
            }
            _ => value,
        };
        for part in value.split(',') {
            match resources.digest(part, WORD_SETS.contains(&name)) {
                Some(digest) => {
                    self.steps.push(format!("{name}={digest}"));
                    self.files.insert(part.trim().to_owned(), digest);
                }
                None => self.steps.push(format!("{name}={part}")),
            }
        }
    }
}

impl<'a> Resources<'a> {
    /// Returns the resources in these files.
    pub fn new(files: &'a FileSet) -> Resources<'a> {
        Resources {
            files,
            digests: BTreeMap::new(),
        }
    }

    /// Returns the digest of a file's lines without blank lines and comments; `None` if there is no such file.
    fn digest(&mut self, reference: &str, is_set: bool) -> Option<u64> {
        let file = resolve("", reference)?;
        let data = self.files.0.get(&file)?;
        Some(*self.digests.entry((file, is_set)).or_insert_with(|| {
            let text = data.strip_prefix("\u{feff}".as_bytes()).unwrap_or(data);
            let lines = text
                .split(|byte| matches!(byte, b'\r' | b'\n'))
                .filter(|line| !line.starts_with(b"#"));
            let mut lines: Vec<&[u8]> = lines
                .map(<[u8]>::trim_ascii)
                .filter(|line| !line.is_empty())
                .collect();
            if is_set {
                lines.sort_unstable();
                lines.dedup();
            }
            let mut hasher = DefaultHasher::new();
            lines.hash(&mut hasher);
            hasher.finish()
        }))
    }
}

/// Returns one name for both spellings, such as `class="solr.StopFilterFactory"` and `name="stop"`.
fn component_name(component: &Element) -> String {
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
