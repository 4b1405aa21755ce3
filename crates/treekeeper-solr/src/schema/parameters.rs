//! The parameters that a handler, an `initParams` or a parameter set adds to requests, and their unchecked changes.

use std::collections::{BTreeMap, BTreeSet};

use super::definition::Schema;
use super::resources::{digest, whole};
use crate::config::list_in;
use crate::xml::Element;

/// The parameters of one owner, by their labels.
#[derive(Default)]
pub(super) struct Parameters(BTreeMap<String, Values>);

/// The digests of one parameter's values.
#[derive(Default)]
struct Values {
    all: Vec<u64>,
    /// The parts that are not known to be harmless.
    unverified: BTreeSet<u64>,
}

impl Parameters {
    /// Adds the parameters of an element.
    pub fn add(&mut self, owner: &Element, schema: &Schema) {
        for (list, parameters) in owner.children.iter().filter_map(|child| list_in(owner, child)) {
            for parameter in parameters {
                self.add_value(list, parameter, schema);
            }
        }
    }

    fn add_value(&mut self, list: &str, parameter: &Element, schema: &Schema) {
        let name = parameter.key();
        let is_plain = list == "defaults" && parameter.variables.is_empty() && !parameter.text.is_empty();
        if is_plain && name == "rows" && parameter.text.parse::<u16>().is_ok() {
            return;
        }

        let label = if list == "defaults" {
            name.to_owned()
        } else {
            format!("{name} in {list}")
        };
        let values = self.0.entry(label).or_default();
        let value = digest((
            values.all.len(),
            whole(parameter),
            name == "df" && parameter.untrimmed.is_some(),
        ));
        values.all.push(value);
        if is_plain && matches!(name, "fl" | "qf" | "pf") {
            values
                .unverified
                .extend(unverified_words(name, &parameter.text, schema).map(digest));
        } else {
            values.unverified.insert(value);
        }
    }

    /// Returns the labels of the parameters that were removed, or whose change is not known to be harmless.
    pub fn differences<'a>(&'a self, new: &'a Parameters) -> impl Iterator<Item = &'a String> {
        let changed = new.0.iter().filter(|(label, after)| match self.0.get(*label) {
            Some(before) => before.all != after.all && before.unverified != after.unverified,
            None => !after.unverified.is_empty(),
        });
        changed
            .map(|(label, _)| label)
            .chain(self.0.keys().filter(|label| !new.0.contains_key(*label)))
    }
}

/// Returns the words of `fl`, `qf` or `pf` that are not plain names of suitable fields.
fn unverified_words<'a>(parameter: &str, text: &'a str, schema: &Schema) -> impl Iterator<Item = &'a str> {
    let is_returned = parameter == "fl";
    let mut depth = 0;
    let words = text.split(move |character: char| {
        depth += i32::from("([{".contains(character)) - i32::from(")]}".contains(character));
        depth == 0 && (character.is_whitespace() || (is_returned && character == ','))
    });

    let names = words
        .filter(|word| !word.is_empty())
        .map(move |word| if is_returned { word } else { without_boost(word) });
    names.filter(move |name| {
        let is_plain = name
            .chars()
            .all(|character| character.is_alphanumeric() || "_.-".contains(character));
        // A catch-all pattern would verify any misspelling.
        match schema.written(name).filter(|field| is_plain && field.name != "*") {
            Some(field) if is_returned => !field.is("stored") && !field.is("docValues"),
            Some(field) => !field.is("indexed"),
            None => !is_returned || *name != "score",
        }
    })
}

fn without_boost(word: &str) -> &str {
    match word.split_once('^') {
        Some((name, boost)) if boost.parse::<f32>().is_ok_and(|boost| boost >= 0.0) => name,
        _ => word,
    }
}
