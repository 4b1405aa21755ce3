//! The numbers and booleans that Solr cannot parse, in the places where its `SolrConfig` and `DOMUtil` parse them.

use crate::config::SolrConfig;
use crate::schema::finding::{Contradiction, Effect};
use crate::xml::Element;

/// The plugins of a configuration, separated by spaces. Solr parses their settings even if they are disabled.
const PLUGINS: &str = "cache circuitBreaker codecFactory directoryFactory expressible indexReaderFactory \
                       initParams queryConverter queryParser queryResponseWriter recoveryStrategy \
                       requestHandler restManager schemaFactory searchComponent statsCache transformer \
                       updateProcessor updateRequestProcessorChain valueSourceParser \
                       indexConfig/deletionPolicy indexConfig/mergedSegmentWarmer \
                       indexConfig/mergePolicyFactory indexConfig/mergeScheduler indexConfig/metrics \
                       query/listener updateHandler/listener updateHandler/updateLog";

/// The elements whose text is an `int`, separated by spaces.
const INTEGERS: &str = "indexConfig/maxBufferedDocs indexConfig/maxCommitMergeWaitTime \
                        indexConfig/ramPerThreadHardLimitMB indexConfig/writeLockTimeout \
                        query/maxBooleanClauses query/maxWarmingSearchers query/queryResultMaxDocsCached \
                        query/queryResultWindowSize query/slowQueryThresholdMillis \
                        updateHandler/autoCommit/maxDocs updateHandler/autoCommit/maxTime \
                        updateHandler/autoSoftCommit/maxDocs updateHandler/autoSoftCommit/maxTime";
const DOUBLES: &str = "indexConfig/ramBufferSizeMB";

/// The elements of a named list.
const LIST_ITEMS: [&str; 8] = ["arr", "bool", "double", "float", "int", "long", "lst", "str"];

/// Returns the faults of a configuration's values.
pub(super) fn of_config<'a>(config: &SolrConfig<'a>) -> Vec<Contradiction<'a>> {
    let mut found = Vec::new();
    for path in PLUGINS.split(' ') {
        for plugin in at_path(&config.xml.root, path) {
            found.extend(of_plugin(plugin));
        }
    }

    for (paths, kind) in [(INTEGERS, "int"), (DOUBLES, "double")] {
        // Solr reads the overlay's value instead, or else the first element.
        let paths = paths.split(' ');
        let read = paths.filter(|path| below(&config.documents.overlay, path).is_empty());
        for setting in read.filter_map(|path| at_path(&config.xml.root, path).first().copied()) {
            found.extend(of_value(setting, kind, &setting.name));
        }
    }
    found
}

/// Returns the faults of the settings of a `similarity`, which only a factory reads.
pub(super) fn of_similarity(similarity: &Element) -> Vec<Contradiction<'_>> {
    if !similarity.class().ends_with("SimilarityFactory") {
        return Vec::new();
    }
    of_list(similarity)
}

fn at_path<'a>(root: &'a Option<Element>, path: &str) -> Vec<&'a Element> {
    root.as_ref()
        .map_or_else(Vec::new, |root| below(&root.children, path))
}

/// Returns the elements at a path that begins with the name of one of these.
fn below<'a>(elements: &'a [Element], path: &str) -> Vec<&'a Element> {
    let Some((first, rest)) = path.split_once('/') else {
        return elements.iter().filter(|it| it.name == path).collect();
    };
    let parents = elements.iter().filter(|it| it.name == first);
    parents.flat_map(|it| below(&it.children, rest)).collect()
}

/// Every child of a plugin is a setting, or else another plugin.
fn of_plugin(plugin: &Element) -> Vec<Contradiction<'_>> {
    let mut found = of_list(plugin);
    for child in &plugin.children {
        if !LIST_ITEMS.contains(&child.name.as_str()) {
            found.extend(of_plugin(child));
        }
    }
    found
}

fn of_list(list: &Element) -> Vec<Contradiction<'_>> {
    let mut found = Vec::new();
    for item in &list.children {
        match item.name.as_str() {
            // Solr skips an array in an array.
            "arr" if list.name == "arr" => {}
            "arr" | "lst" => found.extend(of_list(item)),
            kind => {
                let name = item.attribute("name").or(list.attribute("name"));
                found.extend(of_value(item, kind, name.unwrap_or(kind)));
            }
        }
    }
    found
}

/// Returns the fault of a value of this kind. It never quotes the value, which can be a secret.
fn of_value<'a>(value: &'a Element, kind: &str, name: &str) -> Option<Contradiction<'a>> {
    let (parses, expected): (fn(&str) -> bool, _) = match kind {
        "int" => (is_integer::<i32>, "a 32-bit integer such as 10"),
        "long" => (is_integer::<i64>, "a 64-bit integer such as 10"),
        "float" | "double" => (is_decimal, "a number such as 0.5"),
        "bool" => (is_boolean, "true or false"),
        _ => return None,
    };
    // The text of children is a part of the value, and their place in it is not kept.
    if !value.children.is_empty() || parses(value.untrimmed.as_ref().unwrap_or(&value.text)) {
        return None;
    }

    let cause = if parses(&value.text) {
        format!("written with white space inside <{}>", value.name)
    } else {
        format!("not {expected}")
    };
    Some(Contradiction::new(value, Effect::FailsToLoad, name, cause))
}

/// Follows Java's `Integer.valueOf`, which trims nothing and accepts the digits of every script.
fn is_integer<T: std::str::FromStr>(text: &str) -> bool {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    text.parse::<T>().is_ok() || (!digits.is_ascii() && digits.chars().all(char::is_numeric))
}

/// Follows Java's `Double.valueOf`.
fn is_decimal(text: &str) -> bool {
    let text = text.trim_matches(|character| character <= ' ');
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if matches!(unsigned, "NaN" | "Infinity") {
        return true;
    }

    let number = unsigned.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(unsigned);
    let number = number.to_ascii_lowercase();
    let Some(hexadecimal) = number.strip_prefix("0x") else {
        let starts_with_digit = number.starts_with(|first: char| first.is_ascii_digit() || first == '.');
        return starts_with_digit && number.parse::<f64>().is_ok();
    };
    hexadecimal.split_once('p').is_some_and(|(mantissa, exponent)| {
        let digits = mantissa.replacen('.', "", 1);
        !digits.is_empty()
            && digits.chars().all(|it| it.is_ascii_hexdigit())
            && exponent.parse::<i64>().is_ok()
    })
}

/// Follows Solr's `StrUtils.parseBool`, which looks only at the start of most words.
fn is_boolean(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let starts = ["true", "on", "yes", "false", "off"];
    text == "no" || starts.iter().any(|start| text.starts_with(start))
}
