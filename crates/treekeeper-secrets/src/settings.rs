//! The `[secrets]` section of the machine configuration, and the rules for word lists.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::ZnodePath;

/// Parts of the names of dictionaries and synonym lists.
const WORD_LISTS: [&str; 10] = [
    "dict",
    "keepword",
    "protword",
    "spelling",
    "stemmer",
    "stopword",
    "synonym",
    "thesaurus",
    "vocab",
    "wordlist",
];

/// Values that are masked in output.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "SecretKeys")]
#[serde(deny_unknown_fields, default)]
pub struct SecretNames {
    /// Additional substrings that mark a property name as secret, such as ["pin"]. The built-in substrings,
    /// such as password, still apply.
    pub names: Vec<String>,
    /// Complete names of keys and znodes that look like secrets but are not masked, such as ["page_token"].
    pub not_secret: Vec<String>,
    /// Whether the text is a list of words, in which a word such as "password" is not a key.
    #[serde(skip)]
    pub(super) is_word_list: bool,
}

static BUILT_IN: SecretNames = SecretNames {
    names: Vec::new(),
    not_secret: Vec::new(),
    is_word_list: false,
};
static WORD_LIST: SecretNames = SecretNames {
    names: Vec::new(),
    not_secret: Vec::new(),
    is_word_list: true,
};

impl SecretNames {
    /// Returns the built-in rules alone.
    pub const fn built_in() -> &'static SecretNames {
        &BUILT_IN
    }

    /// Returns the built-in rules with additional secret names.
    pub fn with(names: &[&str]) -> SecretNames {
        SecretNames {
            names: names.iter().map(|name| (*name).to_owned()).collect(),
            ..SecretNames::default()
        }
    }

    /// Returns the rules for the data of the znode at `path`.
    pub fn at(&self, path: &ZnodePath) -> &SecretNames {
        let Some((stem, extension)) = path.name().rsplit_once('.') else {
            return self;
        };
        let is_named = || {
            let stem = stem.to_ascii_lowercase();
            WORD_LISTS.iter().any(|part| stem.contains(part))
        };
        let is_word_list = match extension {
            "dic" | "aff" => true,
            // Solr reads the text files of a configset as word lists.
            "txt" => is_named() || path.names().any(|name| name == "configs"),
            "csv" | "tsv" => is_named(),
            "json" => stem.starts_with("_schema_analysis_"),
            _ => false,
        };
        if is_word_list { &WORD_LIST } else { self }
    }
}
