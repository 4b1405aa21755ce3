//! The parts of JSON that properties lose: the digits of numbers, and the order of the keys in nested objects.
//!
//! A *verbatim* value keeps both. It can be compared and written, but its nested keys are not sorted.

use std::collections::BTreeMap;

use super::decode::{decode_unrepeated, decode_verbatim};
use super::{decode, encode};
use crate::{NodeData, Properties, SharedBytes, Text, Value};

/// Whether the order of the keys in nested objects has a meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyOrder {
    Counts,
    /// The order is arbitrary, as in the dictionaries of zc.zk.
    Ignored,
}

/// How the numbers of a value with sorted keys were read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Numbers {
    /// As floating-point numbers, like all properties.
    Rounded,
    /// With their digits, wherever rounding would change them.
    Exact,
}

/// Returns whether data keep their meaning when they are decoded as properties and encoded again.
pub fn survives_as_properties(data: &[u8], order: KeyOrder) -> bool {
    match order {
        KeyOrder::Counts => decode_unrepeated(data) == Some(decode(data)),
        KeyOrder::Ignored => decode_exact(data) == decode(data),
    }
}

/// Returns whether a subtree has only properties, and links or registered providers; `znodes` has the name and the
/// data of each persistent znode.
pub fn is_of_zc_zk<'a>(znodes: impl Iterator<Item = (&'a str, &'a [u8])>) -> bool {
    let mut is_marked = false;
    for (name, data) in znodes {
        let NodeData::Properties(properties) = decode(data) else {
            return false;
        };
        let mut keys = properties.iter().map(|(key, _)| key.as_bytes());
        is_marked |= name == "providers" || keys.any(|key| key.ends_with(b" ->") || key.ends_with(b" =>"));
    }
    is_marked
}

/// Returns whether `live` has the data that a tree file defines.
///
/// Properties specify no digits beyond their precision and no order, but JSON that the file has as a text does.
pub fn has_defined_data(defined: &[u8], live: &[u8]) -> bool {
    let meaning = decode(defined);
    meaning == decode(live)
        && (is_encoding_of(&meaning, defined) || decode_verbatim(defined) == decode_verbatim(live))
}

/// Returns the bytes that give a live znode the data that a tree file defines.
///
/// The live digits and order stay wherever the file's properties do not change them.
pub fn written_over(defined: &SharedBytes, live: &[u8]) -> SharedBytes {
    if survives_as_properties(live, KeyOrder::Counts) {
        return defined.clone();
    }
    let meaning = decode(defined);
    if !is_encoding_of(&meaning, defined) {
        return defined.clone();
    }
    encode_like(meaning.into_properties(), &[live], Numbers::Rounded)
}

/// Encodes a merge of [`crate::json_object`]s with the digits and the order of its sources, of which the first is
/// preferred.
pub fn merged_bytes(merged: Properties, sources: &[&[u8]]) -> SharedBytes {
    encode_like(merged, sources, Numbers::Exact)
}

/// Like [`decode`], but a number that rounding would change keeps its digits.
pub(crate) fn decode_exact(data: &[u8]) -> NodeData {
    match decode_verbatim(data) {
        NodeData::Properties(verbatim) => {
            NodeData::Properties(sorted_entries(verbatim.entries(), Numbers::Exact))
        }
        raw => raw,
    }
}

fn is_encoding_of(meaning: &NodeData, data: &[u8]) -> bool {
    match meaning {
        NodeData::Properties(properties) => encode(properties).is_ok_and(|encoded| encoded == data),
        NodeData::Raw(_) => false,
    }
}

fn encode_like(properties: Properties, sources: &[&[u8]], numbers: Numbers) -> SharedBytes {
    let sources: Vec<Properties> = sources
        .iter()
        .map(|source| decode_verbatim(source).into_properties())
        .collect();
    let entry = |(key, value): (Text, Value)| {
        let models: Vec<&Value> = sources.iter().filter_map(|source| source.find(&key)).collect();
        (key, like(&value, &models, numbers))
    };
    let entries = properties.into_entries().into_iter().map(entry);

    Value::Object(entries.collect()).to_json().into()
}

/// Returns a sorted value in which each part that one of the verbatim `models` has is spelled as it is there.
fn like(value: &Value, models: &[&Value], numbers: Numbers) -> Value {
    if let Some(model) = models.iter().find(|model| sorted(model, numbers) == *value) {
        return Value::clone(model);
    }
    match value {
        Value::Object(entries) => Value::Object(entries_like(entries, models, numbers)),
        Value::Array(items) => Value::Array(items_like(items, models, numbers)),
        _ => value.clone(),
    }
}

/// Orders the entries as a model with the same keys does, or else as the first model, with the new keys last.
fn entries_like(entries: &[(Text, Value)], models: &[&Value], numbers: Numbers) -> Vec<(Text, Value)> {
    let mut objects: Vec<BTreeMap<&Text, (usize, &Value)>> = Vec::new();
    for model in models {
        if let Value::Object(members) = model {
            let placed = members.iter().enumerate();
            objects.push(
                placed
                    .map(|(place, (key, value))| (key, (place, value)))
                    .collect(),
            );
        }
    }

    let mut spelled = Vec::new();
    for (key, value) in entries {
        let models: Vec<&Value> = objects.iter().filter_map(|it| Some(it.get(key)?.1)).collect();
        spelled.push((key.clone(), like(value, &models, numbers)));
    }

    let keys = || entries.iter().map(|(key, _)| key);
    let with_same_keys = objects.iter().find(|object| object.keys().copied().eq(keys()));
    if let Some(order) = with_same_keys.or(objects.first()) {
        spelled.sort_by_key(|(key, _)| order.get(key).map_or(usize::MAX, |(place, _)| *place));
    }
    spelled
}

/// Spells each item as the equal item of a model, which may have moved, or else as the item in its place.
fn items_like(items: &[Value], models: &[&Value], numbers: Numbers) -> Vec<Value> {
    let mut lists = Vec::new();
    let mut known = BTreeMap::new();
    for model in models {
        if let Value::Array(list) = model {
            lists.push(list);
            for item in list {
                known.entry(sorted(item, numbers).to_json()).or_insert(item);
            }
        }
    }

    let spell = |(place, item): (usize, &Value)| {
        let in_place = lists.iter().filter_map(|list| list.get(place));
        let models: Vec<&Value> = in_place.chain(known.get(&item.to_json()).copied()).collect();
        like(item, &models, numbers)
    };
    items.iter().enumerate().map(spell).collect()
}

/// Returns a verbatim value with sorted keys, and without the spelling of its numbers.
fn sorted(verbatim: &Value, numbers: Numbers) -> Value {
    match verbatim {
        Value::Object(entries) => Value::Object(sorted_entries(entries, numbers).into_entries()),
        Value::Array(items) => Value::Array(items.iter().map(|item| sorted(item, numbers)).collect()),
        Value::BigInt(text) if text.contains(['.', 'e', 'E']) => match text.parse() {
            Ok(number) if numbers == Numbers::Rounded || is_exactly(number, text) => Value::Float(number),
            _ => verbatim.clone(),
        },
        _ => verbatim.clone(),
    }
}

fn sorted_entries(entries: &[(Text, Value)], numbers: Numbers) -> Properties {
    let entry = |(key, value): &(Text, Value)| (key.clone(), sorted(value, numbers));
    Properties::from_entries(entries.iter().map(entry).collect())
}

/// Returns whether a number is written with the significant digits of the text that it was parsed from.
fn is_exactly(number: f64, text: &str) -> bool {
    let digits = |text: &str| {
        let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
        mantissa.replace(['-', '.'], "").trim_matches('0').to_owned()
    };
    number.is_finite() && digits(&format!("{number:e}")) == digits(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json_object;

    fn json(text: &str) -> SharedBytes {
        text.replace('\'', "\"").into_bytes().into()
    }

    #[test]
    fn long_numbers_and_unsorted_nested_keys_do_not_survive() {
        for (text, with_order, without_order) in [
            ("{ 'b': 0.1, 'a': {'x': 1e+22, 'y': [NaN, -0.0]} }", true, true),
            ("{'n':123456789012345678901234567890}", true, true),
            ("plain text", true, true),
            ("{'n':12345678901234567.89}", false, false),
            ("{'n':[{'m':0.10000000000000000001}]}", false, false),
            ("{'n':1e400}", false, false),
            ("{'n':1e-400}", false, false),
            ("{'n':19.90,'m':1E3,'z':0.00}", false, true),
            ("{'o':{'b':1,'a':2}}", false, true),
            ("{'l':[[{'b':1,'a':2}]]}", false, true),
            ("{'o':{'a':1,'a':2}}", false, true),
            ("{'a':1,'a':2}", false, true),
        ] {
            let survives = |order| survives_as_properties(&json(text), order);
            assert_eq!(survives(KeyOrder::Counts), with_order, "{text}");
            assert_eq!(survives(KeyOrder::Ignored), without_order, "{text}");
        }
    }

    #[test]
    fn only_json_text_defines_digits_and_order() {
        for (defined, live, is_same) in [
            ("{'o':{'a':2,'b':1.5}}", "{'o': {'b':1.50,'a':2}}", true),
            ("{'o':{'b':1,'a':2}}", "{'o': {'b':1, 'a':2}}", true),
            ("{'o':{'b':1,'a':2}}", "{'o':{'a':2,'b':1}}", false),
            ("{'n':12345678901234567.89}", "{'n':12345678901234567.88}", false),
            ("{}", "", true),
        ] {
            assert_eq!(
                has_defined_data(&json(defined), &json(live)),
                is_same,
                "{defined}"
            );
        }
    }

    #[test]
    fn properties_leave_the_spelling_of_unchanged_values() {
        for [defined, live, written] in [
            [
                "{'k':2,'n':1.2345678901234568e+16}",
                "{'n':12345678901234567.89,'k':1}",
                "{'k':2,'n':12345678901234567.89}",
            ],
            [
                "{'o':{'a':3,'b':1.5,'z':0}}",
                "{'o':{'z':0,'gone':1,'b':1.50}}",
                "{'o':{'z':0,'b':1.50,'a':3}}",
            ],
            [
                "{'l':[0,{'a':1,'b':2}]}",
                "{'l':[{'b':2,'a':1}]}",
                "{'l':[0,{'b':2,'a':1}]}",
            ],
            ["{'n': 1.5}", "{'n':1.50}", "{'n': 1.5}"],
            ["text", "{'n':1.50}", "text"],
        ] {
            assert_eq!(
                written_over(&json(defined), &json(live)),
                json(written),
                "{defined}"
            );
        }
    }

    #[test]
    fn merge_has_the_digits_and_the_order_of_its_sources() {
        let live = json("{'n':0.10000000000000000001,'o':{'z':1,'a':1},'p':2.50}");
        let new = json("{'n':0.1,'o':{'z':1,'m':1,'a':1}}");
        let merged = json("{'n':0.1,'o':{'a':1,'m':1,'z':1},'p':2.5}");
        let bytes = merged_bytes(json_object(&merged).unwrap(), &[&live, &new]);
        assert_eq!(bytes, json("{'n':0.1,'o':{'z':1,'m':1,'a':1},'p':2.50}"));
    }
}
