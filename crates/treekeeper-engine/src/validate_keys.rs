//! Parses the `[[validate]]` rules of the repository file.

use std::ops::Range;
use std::sync::Arc;

use serde::Deserialize;
use toml::Spanned;
use treekeeper_adoption::EXCLUDED_MAX;
use treekeeper_formats::Format;
use treekeeper_model::SourceFile;
use treekeeper_model::protect::{GLOBS_MAX, Glob};
use treekeeper_sources::validation::Rule;
use treekeeper_treefile::Label;

/// The maximum number of rules in one file. Each rule is looked up in the tree.
const RULES_MAX: usize = 1_000;

/// The keys of a rule.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RuleKeys {
    paths: Spanned<Vec<Spanned<String>>>,
    #[serde(default)]
    exclude: Vec<Spanned<String>>,
    format: Format,
    schema: Option<Spanned<String>>,
}

/// Returns the rules of a repository file, or the first error and its byte range.
pub(super) fn rules(
    keys: Vec<RuleKeys>,
    file: &Arc<SourceFile>,
) -> Result<Vec<Rule>, (String, Range<usize>)> {
    if let Some(extra) = keys.get(RULES_MAX) {
        return Err((
            format!("too many [[validate]] rules; the limit is {RULES_MAX}"),
            extra.paths.span(),
        ));
    }

    let glob = |key: &str, text: &Spanned<String>| {
        Glob::parse(text.get_ref()).map_err(|error| (format!("in `{key}`: {error}"), text.span()))
    };

    let rule = |RuleKeys {
                    paths,
                    exclude,
                    format,
                    schema,
                }| {
        if !(1..=GLOBS_MAX).contains(&paths.get_ref().len()) {
            return Err((format!("`paths` must have 1 to {GLOBS_MAX} globs"), paths.span()));
        }
        if let Some(extra) = exclude.get(EXCLUDED_MAX) {
            return Err((
                format!("too many globs in `exclude`; the limit is {EXCLUDED_MAX}"),
                extra.span(),
            ));
        }
        if let Some(schema) = &schema
            && !format.has_values()
        {
            let message = "`schema` applies only to the formats json, yaml and properties";
            return Err((message.to_owned(), schema.span()));
        }

        Ok(Rule {
            paths: paths
                .get_ref()
                .iter()
                .map(|it| glob("paths", it))
                .collect::<Result<_, _>>()?,
            exclude: exclude
                .iter()
                .map(|it| glob("exclude", it))
                .collect::<Result<_, _>>()?,
            format,
            schema: schema.map(|schema| (schema.get_ref().clone(), Label::new(file, schema.span()))),
            declared: Label::new(file, paths.span()),
        })
    };
    keys.into_iter().map(rule).collect()
}
