//! The effects of changes to `copyField` rules and to their destinations.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::listed;

use super::definition::Schema;
use super::field::{Family, Field};
use super::finding::{Effect, FINDING_NAMES_MAX, SchemaChange};

/// The source and the destination of a `copyField`.
type Rule = (String, String);

/// The names of a schema, sorted by their starts and by their ends, to find those that a glob matches.
struct Sources<'a> {
    schema: &'a Schema,
    forward: BTreeSet<String>,
    backward: BTreeSet<String>,
}

/// Returns the changes from one schema to another.
pub(super) fn between(old: &Schema, new: &Schema) -> Vec<SchemaChange> {
    let mut changes = Vec::new();
    if old.copies != new.copies {
        // No old document has a field that is new itself.
        let [before, after] = [old, new].map(Sources::of);
        let added = new
            .copies
            .difference(&old.copies)
            .filter(|(source, _)| before.has(source));
        changes.extend(as_one(Effect::LacksCopies, "new copyField to", added.collect()));
        let removed = old
            .copies
            .difference(&new.copies)
            .filter(|(source, destination)| after.has(source) && new.written(destination).is_some());
        changes.extend(as_one(
            Effect::StopsCopying,
            "no longer copied to",
            removed.collect(),
        ));
    }

    for (middle, cause) in chains(new).difference(&chains(old)) {
        changes.push(SchemaChange::new(Effect::StopsCopying, middle, cause));
    }

    let overfilled_now = overfilled(new);
    for destination in overfilled_now.difference(&overfilled(old)) {
        changes.push(SchemaChange::new(
            Effect::RefusesSeveralValues,
            destination,
            "single-valued, but copyField can write multiple values to it",
        ));
    }
    for destination in &(&destinations(new) - &destinations(old)) - &overfilled_now {
        if old.written(destination).is_some()
            && new
                .written(destination)
                .is_some_and(|field| !field.is("multiValued"))
        {
            changes.push(SchemaChange::new(
                Effect::RefusesOwnValues,
                destination,
                "single-valued and now populated by copyField",
            ));
        }
    }
    for rule in &new.copies {
        if parses_text(new, rule) && !parses_text(old, rule) {
            changes.push(SchemaChange::new(
                Effect::RefusesText,
                &rule.1,
                "a number or date, but copyField writes text to it",
            ));
        }
    }
    changes
}

/// Gives the changes of many rules one cause, so that they become one finding.
fn as_one(effect: Effect, phrase: &str, rules: Vec<&Rule>) -> Vec<SchemaChange> {
    let destinations: BTreeSet<&String> = rules.iter().map(|(_, destination)| destination).collect();
    let cause = format!(
        "{phrase} {}",
        listed(&Vec::from_iter(destinations), FINDING_NAMES_MAX)
    );
    rules
        .iter()
        .map(|(source, _)| SchemaChange::new(effect, source, &cause))
        .collect()
}

/// Returns each field whose copied values a second rule seems to copy on, which Solr does not do, and that in words.
fn chains(schema: &Schema) -> BTreeSet<(&str, String)> {
    let mut found = BTreeSet::new();
    for (first, middle) in &schema.copies {
        let onward = schema.copies.range((middle.clone(), String::new())..);
        for (_, last) in onward.take_while(|(source, _)| source == middle) {
            if first != last && !schema.copies.contains(&(first.clone(), last.clone())) {
                found.insert((
                    middle.as_str(),
                    format!("in a chain of copyField rules, so {last} gets no values of {first}"),
                ));
            }
        }
    }
    found
}

fn destinations(schema: &Schema) -> BTreeSet<&str> {
    schema
        .copies
        .iter()
        .map(|(_, destination)| destination.as_str())
        .collect()
}

fn parses_text(schema: &Schema, rule: &Rule) -> bool {
    let family = schema.lookup(&rule.0).and_then(|source| source.field_type.family);
    schema.copies.contains(rule)
        && family.is_some_and(Family::is_textual)
        && schema.written(&rule.1).and_then(Field::number).is_some()
}

/// Returns the single-valued fields to which several values can be copied.
fn overfilled(schema: &Schema) -> BTreeSet<&str> {
    let mut sources: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (source, destination) in schema.copies.iter().chain(&schema.repeated_copies) {
        if !destination.contains('*')
            && schema
                .lookup(destination)
                .is_some_and(|field| !field.is("multiValued"))
        {
            sources.entry(destination).or_default().push(source);
        }
    }
    let has_several = |source: &str| {
        source.contains('*') || schema.lookup(source).is_some_and(|field| field.is("multiValued"))
    };
    sources.retain(|_, sources| sources.len() > 1 || has_several(sources[0]));
    sources.into_keys().collect()
}

impl Sources<'_> {
    fn of(schema: &Schema) -> Sources<'_> {
        Sources {
            schema,
            forward: schema.names().map(str::to_owned).collect(),
            backward: schema.names().map(reversed).collect(),
        }
    }

    fn has(&self, source: &str) -> bool {
        if self.schema.lookup(source).is_some() {
            return true;
        }
        let (names, start) = match (source.strip_prefix('*'), source.strip_suffix('*')) {
            (Some(end), _) => (&self.backward, reversed(end)),
            (None, Some(start)) => (&self.forward, start.to_owned()),
            (None, None) => return false,
        };
        names
            .range(start.clone()..)
            .next()
            .is_some_and(|name| name.starts_with(&start))
    }
}

fn reversed(name: &str) -> String {
    name.chars().rev().collect()
}
