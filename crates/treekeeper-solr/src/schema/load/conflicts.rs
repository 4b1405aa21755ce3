//! The attributes of a field or a type that contradict each other or its class.

use crate::schema::field::{Family, Field};
use crate::xml::Element;

/// An attribute, and its value.
type Switch = (&'static str, bool);

/// The switches of one field that exclude any of some others.
const EXCLUSIONS: [(&[Switch], &[Switch]); 6] = [
    (&[("stored", false)], &[("binary", true), ("large", true)]),
    (
        &[("indexed", false)],
        &[
            ("termVectors", true),
            ("termPositions", true),
            ("termOffsets", true),
            ("termPayloads", true),
            ("uninvertible", true),
        ],
    ),
    (
        &[("indexed", false)],
        &[
            ("omitNorms", false),
            ("omitTermFreqAndPositions", false),
            ("omitPositions", false),
        ],
    ),
    (
        &[("uninvertible", false), ("docValues", false)],
        &[("sortMissingFirst", true), ("sortMissingLast", true)],
    ),
    (&[("omitTermFreqAndPositions", true)], &[("omitPositions", false)]),
    (
        &[("termVectors", false)],
        &[
            ("termPositions", true),
            ("termOffsets", true),
            ("termPayloads", true),
        ],
    ),
];

/// The switches that the classes of a family refuse, whether the field or its type has them.
const UNSUPPORTED: [(Family, Switch); 4] = [
    (Family::Text, ("docValues", true)),
    (Family::Vector, ("docValues", true)),
    (Family::PrefixTree, ("docValues", true)),
    (Family::PrefixTree, ("omitNorms", false)),
];

/// Returns why Solr refuses the element of a field, whose effective definition is `field`.
pub(super) fn of_field(element: &Element, field: &Field) -> Option<String> {
    let states = |(name, value): &Switch| {
        element
            .attribute(name)
            .is_some_and(|it| it.eq_ignore_ascii_case("true") == *value)
    };
    for (given, excluded) in EXCLUSIONS {
        if given.iter().all(states)
            && let Some((name, value)) = excluded.iter().find(|it| states(it))
        {
            let given = Vec::from_iter(given.iter().map(|(name, value)| format!("{name}=\"{value}\"")));
            return Some(format!(
                "defined with {}, but {name}=\"{value}\"",
                given.join(" and ")
            ));
        }
    }

    let field_type = &field.field_type;
    let family = field_type.family?;
    if !field_type.variables.is_empty() {
        return None;
    }
    if field.is("large") && field.is("stored") && (field.is("multiValued") || field.number().is_some()) {
        return Some("large, but has multiple values or is a number".to_owned());
    }
    let mut unsupported = UNSUPPORTED.iter().filter(|(own, _)| *own == family);
    let (_, (name, value)) = unsupported.find(|(_, (name, value))| field.is(name) == *value)?;
    Some(format!(
        "a {} {} {name}",
        field_type.class,
        if *value { "with" } else { "without" }
    ))
}

/// Returns why Solr refuses a type, even if no field has it.
pub(super) fn of_type(element: &Element) -> Option<String> {
    let class = element.class();
    let family = Family::of(class).filter(|_| Some(class) != element.attribute("class"))?;
    let is_plain = matches!(
        family,
        Family::String | Family::Bool | Family::Point(_) | Family::Trie | Family::Enum | Family::Binary
    );
    let has_analyzer = element.children.iter().any(|child| child.name == "analyzer");
    (is_plain && has_analyzer).then(|| format!("a {class} with an analyzer"))
}
