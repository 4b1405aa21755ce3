//! The comparison of two schemas. It returns only the changes that can do harm.

use std::collections::BTreeSet;

use super::copies;
use super::definition::{ROOT_FIELD, Schema};
use super::field::{FORM_PROPERTIES, Family, Field, VECTOR_PROPERTIES};
use super::finding::{Effect, FindingKind, SchemaChange};
use super::form::{Form, Postings};
use crate::xml::Gaps;

/// The properties that change the indexed values of a field, but not its form.
pub(super) const VALUE_PROPERTIES: [&str; 26] = [
    "termPositions",
    "termOffsets",
    "termPayloads",
    "precisionStep",
    "maxCharsForDocValues",
    "geo",
    "prefixTree",
    "maxDistErr",
    "maxLevels",
    "worldBounds",
    "dimension",
    "subFieldSuffix",
    "subFieldType",
    "amountLongSuffix",
    "codeStrSuffix",
    "language",
    "country",
    "locale",
    "strength",
    "decomposition",
    "variant",
    "alternate",
    "caseLevel",
    "caseFirst",
    "numeric",
    "variableTop",
];

/// Returns the changes from one schema to another.
pub(super) fn between(old: &Schema, new: &Schema) -> BTreeSet<SchemaChange> {
    // Gaps are the parts of a schema that could not be read, such as a missing include.
    let mut changes = BTreeSet::from_iter(of_gaps("the schema", &old.gaps, &new.gaps));
    // A definition that seems to be added or removed may be in an unknown part that has changed.
    let is_complete = old.gaps == new.gaps;

    for name in old.names().chain(new.names()).collect::<BTreeSet<_>>() {
        // `written` is `None` if the field is undefined, or if Solr ignores its values.
        let before = old.written(name);
        let after = new.written(name);
        if before == after {
            continue;
        }
        if let (Some(before), Some(after)) = (before, after) {
            changes.extend(of_stored_values(before, after));
            changes.extend(of_requests(before, after));
            changes.extend(of_retrieval(before, after));
        }
        if !is_complete {
            continue;
        }
        if before.is_some() && after.is_none() && name != ROOT_FIELD {
            let is_declared = new.lookup(name).is_some_and(|field| field.name == name);
            changes.insert(SchemaChange::new(
                Effect::BreaksRequests,
                name,
                if is_declared {
                    "neither indexed nor stored, and without docValues"
                } else {
                    "removed"
                },
            ));
        }
    }

    // Solr updates and deletes documents by `uniqueKey`, or by `_root_` if the schema has that field. After a
    // change to either, an update can duplicate an old document.
    if old.unique_key != new.unique_key
        && (is_complete || (old.unique_key.is_some() && new.unique_key.is_some()))
    {
        let [before, after] = [old, new].map(|schema| schema.unique_key.as_deref().unwrap_or("none"));
        changes.insert(if old.is_key_assumed || new.is_key_assumed {
            SchemaChange::new(
                Effect::Unknown,
                "uniqueKey",
                format!("{before} -> {after}, but the value depends on a ${{property}}"),
            )
        } else {
            SchemaChange::new(Effect::Duplicates, "uniqueKey", format!("{before} -> {after}"))
        });
    }
    if is_complete {
        let has_root = new.has_root();
        if old.has_root() != has_root {
            changes.insert(SchemaChange::new(
                Effect::Duplicates,
                ROOT_FIELD,
                if has_root { "added" } else { "removed" },
            ));
        }
        for name in new.required().difference(&old.required()) {
            changes.insert(SchemaChange::new(
                Effect::RequiresValue,
                name,
                "required, without a default",
            ));
        }
        changes.extend(copies::between(old, new));
    }
    changes
}

/// Returns a change for each unknown part of a document that is not the same in both versions.
pub(super) fn of_gaps(subject: &str, old: &Gaps, new: &Gaps) -> Vec<SchemaChange> {
    let changed = new
        .iter()
        .filter(|(why, data)| old.get(*why) != Some(data))
        .map(|(why, _)| why.clone());
    let ended = old
        .keys()
        .filter(|why| !new.contains_key(*why))
        .map(|why| format!("in the old configset, {why}"));
    changed
        .chain(ended)
        .map(|why| SchemaChange::new(Effect::Unknown, subject, why))
        .collect()
}

/// Returns the worst effect that a new definition has on the values which were indexed under the old one.
pub(super) fn of_stored_values(old: &Field, new: &Field) -> Option<SchemaChange> {
    let mut change = with_defaults(old, new)?;
    // Another class breaks the index whatever the other attributes are.
    let is_same_class = old.field_type.class == new.field_type.class;
    let mut assumed = old.assumed().chain(new.assumed());
    if change.effect.kind() == FindingKind::Index
        && assumed.any(|name| is_same_class || matches!(name, "type" | "class"))
    {
        change.is_assumed = true;
        change.cause += ", unless Solr sets the ${property}";
    }
    Some(change)
}

/// Returns the same effect, given that each property has its default.
fn with_defaults(old: &Field, new: &Field) -> Option<SchemaChange> {
    // If a definition is a dynamic field's pattern, the change is reported under the more specific name.
    let change = |effect, cause: String| Some(SchemaChange::new(effect, narrower(old, new), cause));
    let analyzer = old.field_type.analyzer.difference(&new.field_type.analyzer);
    let is_same_class = old.field_type.class == new.field_type.class;
    // A form is the set of structures that Lucene keeps for a field. If either is unknown, only an unchanged
    // definition is known to be harmless.
    let (before, after) = match (old.form(), new.form()) {
        (Ok(before), Ok(after)) => (before, after),
        (_, Err(why)) | (Err(why), _) => {
            let is_same = is_same_class
                && analyzer.is_none()
                && old.stated_attributes() == new.stated_attributes()
                && old.field_type.version.total_cmp(&new.field_type.version).is_eq()
                && (!old.field_type.class.is_empty() || old.field_type.name == new.field_type.name);
            return if is_same {
                None
            } else {
                change(Effect::Unknown, format!("changed, and {why}"))
            };
        }
    };

    let is_vector = |field: &Field| field.field_type.family == Some(Family::Vector) && field.is("indexed");
    let is_other_vector = is_vector(old) != is_vector(new)
        || (is_vector(new) && !differences(old, new, &VECTOR_PROPERTIES).is_empty());
    // Lucene refuses a document whose field has another form than the index.
    if before != after || is_other_vector {
        let effect = if is_same_class && !is_other_vector {
            Effect::Refuses
        } else {
            Effect::RefusesAndFails
        };
        return change(effect, cause(old, new));
    }
    if is_vector(new) && !is_same_class {
        return change(Effect::Unknown, cause(old, new));
    }
    if let (Some(before), Some(after)) = (&old.field_type.enum_values, &new.field_type.enum_values)
        && !after.starts_with(before)
    {
        return change(
            Effect::Misreads,
            "enum values were inserted, removed or moved".to_owned(),
        );
    }
    let is_only_stored = after == Form::default() && !old.is("indexed") && !new.is("indexed");
    // A Trie class and its Point class store a number in the same way.
    if is_only_stored && old.number().is_some() && old.number() == new.number() {
        return None;
    }
    // The form is the same, but another class reads the old values differently, unless both hold text.
    if !is_same_class
        && ![old, new]
            .iter()
            .all(|field| field.field_type.family.is_some_and(Family::is_textual))
    {
        return change(Effect::Misreads, cause(old, new));
    }

    // The values of a field that is only stored depend on no other property.
    if is_only_stored {
        return None;
    }
    // The remaining changes leave the index valid, but apply to old documents only after reindexing.
    let mut causes = differences(old, new, &VALUE_PROPERTIES);
    if after.postings >= Postings::Positions && old.is("multiValued") {
        causes.extend(differences(old, new, &["positionIncrementGap"]));
    }
    if old.is("indexed") != new.is("indexed") {
        causes.push(cause(old, new));
    }
    causes.extend(analyzer);
    if causes.is_empty() {
        return None;
    }
    change(Effect::NeedsReindex, causes.join(", "))
}

/// Returns the requests that a field no longer accepts, unless a change of its form already says so.
fn of_requests(old: &Field, new: &Field) -> Option<SchemaChange> {
    let form = new.form().ok()?;
    if old.form() != Ok(form) {
        return None;
    }
    if old.is("multiValued") && !new.is("multiValued") {
        return Some(SchemaChange::new(
            Effect::RefusesSeveralValues,
            narrower(old, new),
            "multiValued true -> false",
        ));
    }
    // Only a text field that keeps its values whole is meant for sorting.
    let is_prose =
        new.field_type.family == Some(Family::Text) && !new.field_type.analyzer.keeps_values_whole();
    let is_incidental = is_prose && new.property("uninvertible").is_empty();
    let loses_sorting = !is_incidental && old.can_sort() && !new.can_sort() && form != Form::default();
    loses_sorting.then(|| {
        SchemaChange::new(
            Effect::BreaksSorting,
            narrower(old, new),
            format!(
                "uninvertible true -> false{}, without docValues",
                version_note(old, new)
            ),
        )
    })
}

/// Returns the effect on a field whose values can no longer be read back.
fn of_retrieval(old: &Field, new: &Field) -> Option<SchemaChange> {
    if !old.is_retrievable() || new.is_retrievable() {
        return None;
    }
    let (effect, cause) = if new.is("docValues") {
        (Effect::BreaksRequests, "no longer returned by default")
    } else {
        (Effect::ErasesValues, "now neither stored nor in docValues")
    };
    Some(SchemaChange::new(effect, narrower(old, new), cause))
}

/// Describes the edit that has changed a field's form or class.
fn cause(old: &Field, new: &Field) -> String {
    let [before, after] = [old, new].map(|field| &field.field_type);
    let mut parts = Vec::new();
    if before.name != after.name {
        parts.push(format!("{} -> {}", before.name, after.name));
    } else if before.class != after.class {
        parts.push(format!("{} -> {}", before.class, after.class));
    }

    let mut note = String::new();
    if before.class == after.class {
        let changed = FORM_PROPERTIES
            .into_iter()
            .filter(|name| old.is(name) != new.is(name));
        parts.extend(changed.map(|name| format!("{name} {} -> {}", old.is(name), new.is(name))));
        parts.extend(differences(old, new, &VECTOR_PROPERTIES));
        note = version_note(old, new);
    }
    if narrower(old, new) != old.name {
        note += &format!(" (previously matched {})", old.name);
    } else if old.name != new.name {
        note += &format!(" (now matches {})", new.name);
    }
    parts.join(", ") + &note
}

fn version_note(old: &Field, new: &Field) -> String {
    let [before, after] = [old, new].map(|field| field.field_type.version);
    if before.total_cmp(&after).is_eq() {
        return String::new();
    }
    format!(" (schema version {before:.1} -> {after:.1})")
}

fn differences(old: &Field, new: &Field, properties: &[&str]) -> Vec<String> {
    let shown = |value: &str| if value.is_empty() { "unset" } else { value }.to_owned();
    let changed = properties
        .iter()
        .filter(|name| !old.property(name).eq_ignore_ascii_case(new.property(name)));
    changed
        .map(|name| {
            format!(
                "{name} {} -> {}",
                shown(old.property(name)),
                shown(new.property(name))
            )
        })
        .collect()
}

/// Returns the name of the definition that shadows the other.
fn narrower<'a>(old: &'a Field, new: &'a Field) -> &'a str {
    std::cmp::max_by_key(&old.name, &new.name, |name| (!name.contains('*'), name.len()))
}
