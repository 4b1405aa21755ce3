//! The edits of `solrconfig.xml` that have no effect, because `configoverlay.json` replaces what they change.

use std::collections::BTreeSet;

use super::config::SolrConfig;
use super::overlay::OVERLAY_FILE;
use super::xml::Element;

/// Returns the labels of the edited parts that an unchanged entry of the overlay replaces.
pub(super) fn between(old: &SolrConfig<'_>, new: &SolrConfig<'_>) -> Vec<String> {
    let (Some(old_root), Some(new_root)) = (&old.xml.root, &new.xml.root) else {
        return Vec::new();
    };
    let is_unchanged = |entry: &&Element| old.documents.overlay.iter().any(|it| it.means_the_same_as(entry));
    let entries = new
        .documents
        .overlay
        .iter()
        .filter(|entry| &*entry.file == OVERLAY_FILE);

    let mut labels = Vec::new();
    for entry in entries.filter(is_unchanged) {
        if entry.key().is_empty() {
            for path in settings(entry) {
                let value = setting(new_root, &path);
                if value.is_some() && value != setting(old_root, &path) {
                    labels.push(format!("property {}", path.join(".")));
                }
            }
        } else if entry.name == "property" {
            let [before, after] = [old_root, new_root].map(|root| defaults(root, entry.key()));
            if !after.is_subset(&before) {
                labels.push(format!("the default of property {}", entry.key()));
            }
        } else if is_plugin_edited(entry, old_root, new_root) {
            labels.push(entry.label());
        }
    }
    labels
}

/// Returns whether the plugin that an entry replaces was added, changed or removed.
fn is_plugin_edited(entry: &Element, old: &Element, new: &Element) -> bool {
    let is_replaced = |part: &&Element| part.name == entry.name && part.key() == entry.key();
    match [old, new].map(|root| root.children.iter().find(is_replaced)) {
        [Some(old), Some(new)] => !old.means_the_same_as(new),
        [old, new] => old.or(new).is_some(),
    }
}

/// Returns the paths of the values in a section of the overlay, such as `query.filterCache.size`.
fn settings(section: &Element) -> Vec<Vec<&str>> {
    let mut paths: Vec<_> = section.children.iter().flat_map(settings).collect();
    if section.children.is_empty() {
        paths.push(Vec::new());
    }
    for path in &mut paths {
        path.insert(0, &section.name);
    }
    paths
}

/// Returns the value at such a path, whose last name is that of an attribute or of an element.
fn setting<'a>(element: &'a Element, path: &[&str]) -> Option<&'a str> {
    let Some((name, rest)) = path.split_first() else {
        return Some(&element.text);
    };
    let mut children = element.children.iter().filter(|child| child.name == *name);
    let attribute = if rest.is_empty() {
        element.attribute(name)
    } else {
        None
    };
    attribute.or_else(|| children.find_map(|child| setting(child, rest)))
}

/// Returns the defaults that a document gives to a property, as in `${rows:20}`.
fn defaults<'a>(root: &'a Element, property: &str) -> BTreeSet<&'a str> {
    let opening = format!("${{{property}:");
    let mut found = BTreeSet::new();
    for value in root.descendants().flat_map(|element| element.variables.values()) {
        found.extend(
            value
                .split(&opening)
                .skip(1)
                .filter_map(|rest| rest.split('}').next()),
        );
    }
    found
}
