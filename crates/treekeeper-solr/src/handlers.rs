//! The request handlers of a configuration, and which of them a query can test.

use std::collections::{BTreeMap, BTreeSet};

use super::config::SolrConfig;
use super::xml::Element;

/// The handlers that Solr also has without a definition.
const IMPLICIT_HANDLERS: [&str; 26] = [
    "/admin/",
    "/admin/file",
    "/admin/logging",
    "/admin/luke",
    "/admin/mbeans",
    "/admin/ping",
    "/admin/plugins",
    "/admin/properties",
    "/admin/segments",
    "/admin/system",
    "/admin/threads",
    "/analysis/document",
    "/analysis/field",
    "/config",
    "/debug/dump",
    "/export",
    "/get",
    "/graph",
    "/replication",
    "/sql",
    "/stream",
    "/terms",
    "/update",
    "/update/csv",
    "/update/json",
    "/update/json/docs",
];
/// The parameters that make a query build or load a dictionary.
pub(super) const DICTIONARY_PARAMETERS: [&str; 6] = [
    "spellcheck.build",
    "spellcheck.reload",
    "suggest.build",
    "suggest.buildAll",
    "suggest.reload",
    "suggest.reloadAll",
];
/// Follows the path of a ping handler, which is tested with its own query.
pub(super) const PING: &str = "?action=ping";

/// The handlers of a changed configuration, by the path of their test.
#[derive(Clone, Debug, Default)]
pub(super) struct HandlerTests {
    pub testable: BTreeSet<String>,
    /// The handlers for which no query is known that is cheap and changes nothing.
    pub untestable: BTreeSet<String>,
    pub removed: BTreeSet<String>,
    /// The handlers that are new, or have another definition.
    pub changed: BTreeSet<String>,
    /// The handlers that are new.
    pub added: BTreeSet<String>,
}

impl HandlerTests {
    /// Sorts the handlers of two versions. The query is sent to both, so it must suit both.
    pub fn of(old: &SolrConfig<'_>, new: &SolrConfig<'_>) -> HandlerTests {
        let mut before = testability(old, &BTreeSet::new());
        let kept = before.keys().cloned().collect();
        let mut tests = HandlerTests::default();
        for (path, (is_testable, handler)) in testability(new, &kept) {
            if !before.contains_key(&path) {
                tests.added.insert(path.clone());
            }
            if before
                .get(&path)
                .is_none_or(|(_, old)| !handler.means_the_same_as(old))
            {
                tests.changed.insert(path.clone());
            }
            // A search handler whose class becomes an unknown one may be misspelled, so it must still answer.
            let was_testable = before.remove(&path).map(|(was_testable, _)| was_testable);
            if was_testable.is_none_or(|was| was == Some(true))
                && is_testable.or(was_testable.flatten()) == Some(true)
            {
                tests.testable.insert(path);
            } else {
                tests.untestable.insert(path);
            }
        }
        tests.removed = before.into_keys().collect();
        tests
    }
}

/// Returns whether a handler must answer its test query. Any other may need a client's parameters.
pub(super) fn needs_no_parameters(handler: &str) -> bool {
    handler == "/select" || handler.ends_with(PING)
}

/// Returns the paths of the search handlers that a query cannot harm, `/select` first.
pub(super) fn search_handlers(config: &SolrConfig<'_>) -> Vec<String> {
    let mut paths = Vec::new();
    for (path, (is_testable, _)) in testability(config, &BTreeSet::new()) {
        if is_testable == Some(true) && !path.ends_with(PING) {
            paths.push(path);
        }
    }
    paths.sort_by_key(|path| path != "/select");
    paths
}

/// Returns the handlers that Solr no longer has under the configuration `new`.
pub(super) fn removed<'a>(old: &SolrConfig<'a>, new: &SolrConfig<'_>) -> Vec<&'a str> {
    if !new.xml.gaps.is_empty() {
        return Vec::new();
    }
    let kept = by_name(new);
    by_name(old)
        .into_keys()
        .filter(|name| !kept.contains_key(name) && !IMPLICIT_HANDLERS.contains(name))
        .collect()
}

fn by_name<'a>(config: &SolrConfig<'a>) -> BTreeMap<&'a str, &'a Element> {
    config
        .enabled("requestHandler")
        .map(|handler| (handler.key(), handler))
        .collect()
}

/// Returns whether a query can test each handler, apart from those for updates and administration; `None` for an
/// unknown class. A handler at one of the `kept` paths counts whatever its class.
fn testability<'a>(
    config: &SolrConfig<'a>,
    kept: &BTreeSet<String>,
) -> BTreeMap<String, (Option<bool>, &'a Element)> {
    let mut building = config.parameters();
    building
        .retain(|it| it.is_invariant && DICTIONARY_PARAMETERS.contains(&it.name) && it.value.text != "false");
    let may_all_build = building.iter().any(|it| it.owner.name != "requestHandler");
    let building: BTreeSet<&str> = building.iter().map(|it| it.owner.key()).collect();

    let mut handlers = by_name(config);
    // Before Solr 10, the default handler serves `/select` if no handler has that name.
    let default = handlers
        .values()
        .find(|it| it.attribute("default") == Some("true"));
    if let Some(&default) = default.or(handlers.get("standard"))
        && !default.key().starts_with('/')
        && !handlers.contains_key("/select")
    {
        handlers.remove(default.key());
        handlers.insert("/select", default);
    }

    let mut all = BTreeMap::new();
    for (path, handler) in handlers {
        let is_cheap = !may_all_build && !building.contains(handler.key());
        match handler.class() {
            "SearchHandler" => all.insert(path.to_owned(), (Some(is_cheap), handler)),
            "PingRequestHandler" => all.insert(format!("{path}{PING}"), (Some(is_cheap), handler)),
            _ if !kept.contains(path)
                && (IMPLICIT_HANDLERS.contains(&path) || path.starts_with("/update")) =>
            {
                continue;
            }
            _ => all.insert(path.to_owned(), ((!is_cheap).then_some(false), handler)),
        };
    }
    all
}
