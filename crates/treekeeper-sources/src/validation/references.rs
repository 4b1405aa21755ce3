//! The limits on a JSON Schema's references, which the validator follows by recursion and without a bound.
//!
//! Every branch counts as taken, so the results are upper bounds.

use std::collections::HashMap;

use jsonschema::{Registry, Uri};
use serde_json::Value;

/// The most subschemas that the check of a document may be inside at once; they must fit on the stack.
const CHAIN_MAX: usize = 4_000;
/// The most subschemas that may apply to one value, counting each way to reach them.
const APPLIED_MAX: usize = 100_000;
/// The levels of the deepest document that the parsers accept.
const DOCUMENT_DEPTH: usize = 256;

const REFERENCES: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];

/// The subschemas that a subschema applies, by their indexes. The root is the first.
#[derive(Default)]
struct Subschema {
    /// Those for the same value.
    in_place: Vec<usize>,
    /// Those for its items, keys and properties.
    below: Vec<usize>,
}

/// Returns the limit that the schema at this address exceeds, as the end of a sentence about the schema.
pub(super) fn exceeded_limit(registry: &Registry<'_>, address: Uri<String>) -> Option<String> {
    let all = subschemas(registry, address)?;
    let order = targets_first(&all);

    // A reference back to a subschema that is still open counts nothing, since the validator does not follow it.
    let mut applied = vec![0_usize; all.len()];
    for &id in &order {
        applied[id] = 1 + all[id].in_place.iter().map(|it| applied[*it]).sum::<usize>();
        if applied[id] > APPLIED_MAX {
            return Some(format!(
                "applies more than the limit of {APPLIED_MAX} subschemas to one value"
            ));
        }
    }

    // Each round allows the document one more level.
    let mut shallower = vec![0; all.len()];
    for _ in 0..=DOCUMENT_DEPTH {
        let mut chains = vec![0; all.len()];
        for &id in &order {
            let in_place = all[id].in_place.iter().map(|it| chains[*it]);
            let below = all[id].below.iter().map(|it| shallower[*it]);
            chains[id] = 1 + in_place.chain(below).max().unwrap_or(0);
        }
        if chains[0] > CHAIN_MAX {
            return Some(format!(
                "nests `$ref`s and subschemas deeper than the limit of {CHAIN_MAX}"
            ));
        }
        if chains == shallower {
            break;
        }
        shallower = chains;
    }
    None
}

/// Returns the subschemas that the root can reach. The compiler reports the references that lead nowhere.
fn subschemas(registry: &Registry<'_>, address: Uri<String>) -> Option<Vec<Subschema>> {
    let (root, resolver, draft) = registry.resolver(address).lookup("#").ok()?.into_inner();
    let resolver = resolver.in_subresource(draft.create_resource_ref(root)).ok()?;

    let mut all = vec![Subschema::default()];
    let mut indexes = HashMap::from([(std::ptr::from_ref(root), 0)]);
    let mut waiting = vec![(0, root, resolver, draft)];
    while let Some((id, schema, resolver, draft)) = waiting.pop() {
        for (keyword, value) in schema.as_object().into_iter().flatten() {
            let mut targets = Vec::new();
            if let Some(reference) = value.as_str().filter(|_| REFERENCES.contains(&keyword.as_str())) {
                targets.extend(resolver.lookup(reference).ok().map(|found| found.into_inner()));
            }
            for inner in members(keyword, value) {
                let draft = draft.detect(inner);
                let resolver = resolver.in_subresource(draft.create_resource_ref(inner));
                targets.extend(resolver.ok().map(|resolver| (inner, resolver, draft)));
            }

            for (target, resolver, draft) in targets {
                let index = *indexes.entry(std::ptr::from_ref(target)).or_insert(all.len());
                if index == all.len() {
                    all.push(Subschema::default());
                    waiting.push((index, target, resolver, draft));
                }
                if descends(keyword) {
                    all[id].below.push(index);
                } else {
                    all[id].in_place.push(index);
                }
            }
        }
    }
    Some(all)
}

/// Returns the subschemas that are written in a keyword's value.
fn members<'a>(keyword: &str, value: &'a Value) -> Vec<&'a Value> {
    let is_map = matches!(
        keyword,
        "properties" | "patternProperties" | "dependentSchemas" | "dependencies"
    );
    let is_logic = matches!(
        keyword,
        "allOf" | "anyOf" | "oneOf" | "not" | "if" | "then" | "else"
    );
    match value {
        Value::Object(map) if is_map => map.values().collect(),
        Value::Array(list) if is_logic || descends(keyword) => list.iter().collect(),
        Value::Object(_) if is_logic || descends(keyword) => vec![value],
        _ => Vec::new(),
    }
}

/// Returns whether a keyword applies its subschemas to the parts of a value.
fn descends(keyword: &str) -> bool {
    matches!(
        keyword,
        "properties"
            | "patternProperties"
            | "additionalProperties"
            | "unevaluatedProperties"
            | "propertyNames"
            | "items"
            | "prefixItems"
            | "additionalItems"
            | "unevaluatedItems"
            | "contains"
    )
}

/// Returns all indexes, each after those that it applies in place, except in a cycle.
fn targets_first(all: &[Subschema]) -> Vec<usize> {
    let mut order = Vec::with_capacity(all.len());
    let mut is_seen = vec![false; all.len()];
    for start in 0..all.len() {
        if std::mem::replace(&mut is_seen[start], true) {
            continue;
        }
        let mut open = vec![(start, all[start].in_place.iter())];
        while let Some((id, targets)) = open.last_mut() {
            match targets.find(|target| !is_seen[**target]) {
                Some(&target) => {
                    is_seen[target] = true;
                    open.push((target, all[target].in_place.iter()));
                }
                None => {
                    order.push(*id);
                    open.pop();
                }
            }
        }
    }
    order
}
