//! The attributes that Solr refuses on a field or a field type, as in its `FieldProperties` and `FieldType.setArgs`.

use treekeeper_plan::similarity;

use crate::schema::field::Family;
use crate::xml::Element;

/// The attributes of both fields and types.
const PROPERTIES: [&str; 24] = [
    "name",
    "binary",
    "docValues",
    "docValuesFormat",
    "indexed",
    "large",
    "multiValued",
    "omitNorms",
    "omitPositions",
    "omitTermFreqAndPositions",
    "postingsFormat",
    "required",
    "sortMissingFirst",
    "sortMissingLast",
    "storeOffsetsWithPositions",
    "stored",
    "termOffsets",
    "termPayloads",
    "termPositions",
    "termVectors",
    "tokenized",
    "uninvertible",
    "useDocValuesAsStored",
    "useRawVectorsAsStored",
];
/// The local names of the `xml:` attributes, which Solr skips.
const XML_ATTRIBUTES: [&str; 4] = ["base", "id", "lang", "space"];
/// The attributes of text types.
const TEXT_ATTRIBUTES: [&str; 3] = [
    "autoGeneratePhraseQueries",
    "enableGraphQueries",
    "synonymQueryStyle",
];
/// The least [`similarity`] of a misspelling to the right name.
const SIMILARITY_MIN: f32 = 0.8;

/// Returns why Solr refuses the attributes of a `field` or a `dynamicField`.
pub(super) fn of_field(field: &Element) -> Vec<String> {
    let known = [&PROPERTIES[..], &["type", "default"]].concat();
    unknown(field, &known).map(|name| cause(name, &known)).collect()
}

/// Returns why Solr refuses the attributes of a `fieldType`. A custom class can take any attribute.
pub(super) fn of_type(field_type: &Element) -> Vec<String> {
    let class = field_type.class();
    if field_type.variables.contains_key("class") || Some(class) == field_type.attribute("class") {
        return Vec::new();
    }
    let Some(family) = Family::of(class) else {
        return Vec::new();
    };

    let own = own_attributes(class, family);
    // Schemas before version 1.3 may have `compressThreshold`.
    let common = ["class", "positionIncrementGap", "compressThreshold"];
    let known = [&PROPERTIES[..], &common, own.as_deref().unwrap_or_default()].concat();
    unknown(field_type, &known)
        .filter(|name| own.is_some() || right_spelling(name, &known).is_some())
        .map(|name| cause(name, &known))
        .collect()
}

/// Returns a cause for each switch that is meant to be on, but is off because Solr takes only `true` for true.
pub(super) fn misread_switches(element: &Element) -> Vec<String> {
    let is_switch = |name: &str| {
        PROPERTIES.contains(&name) && !["name", "docValuesFormat", "postingsFormat"].contains(&name)
    };
    let mut causes = Vec::new();
    for (name, value) in &element.attributes {
        let word = value.trim().to_ascii_lowercase();
        let means_true = word.starts_with('t') || ["1", "on", "y", "yes"].contains(&word.as_str());
        let is_misread = means_true && !value.eq_ignore_ascii_case("true");
        if is_misread && is_switch(name) && !element.variables.contains_key(name) {
            causes.push(format!(
                "defined with {name}=\"{value}\", which means false; write \"true\""
            ));
        }
    }
    causes
}

/// Returns the attributes that a class adds; `None` if they depend on Solr's version or on a library.
fn own_attributes(class: &str, family: Family) -> Option<Vec<&'static str>> {
    Some(match family {
        Family::String | Family::Bool | Family::Binary | Family::Point(_) => Vec::new(),
        Family::Text if class == "TextField" => TEXT_ATTRIBUTES.into(),
        Family::SortableText | Family::NestPath => [&TEXT_ATTRIBUTES[..], &["maxCharsForDocValues"]].concat(),
        Family::Trie if class != "EnumField" => vec!["precisionStep", "type"],
        Family::Enum => vec!["enumName", "enumsConfig"],
        _ => return None,
    })
}

fn unknown<'a>(element: &'a Element, known: &[&str]) -> impl Iterator<Item = &'a str> {
    let names = element.attributes.keys().map(String::as_str);
    names.filter(|name| !known.contains(name) && !XML_ATTRIBUTES.contains(name))
}

fn cause(name: &str, known: &[&str]) -> String {
    match right_spelling(name, known) {
        Some(right) => format!("defined with {name} instead of {right}"),
        None => format!("defined with the unknown attribute {name}"),
    }
}

fn right_spelling<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let name = name.to_ascii_lowercase();
    let rated = known
        .iter()
        .map(|right| (similarity(&name, &right.to_ascii_lowercase()), *right));
    let (rating, right) = rated.max_by(|one, other| one.0.total_cmp(&other.0))?;
    (rating >= SIMILARITY_MIN).then_some(right)
}
