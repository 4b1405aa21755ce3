//! Searches the paths and the shown data of the managed znodes. Masked values are not searched, because a hit would
//! confirm a guess.

use treekeeper_model::{Problem, decode, printable};
use treekeeper_plan::text_view::{NumberedLine, numbered_lines_among};
use treekeeper_report::znode::{Hit, HitLine, SearchReport};
use treekeeper_session::{self as zk, Session};
use treekeeper_sync::operation::Scope;

use super::browse::readable_cluster;
use super::shown_data::{Masks, ShownData};
use super::trees::TreeReader;

/// The maximum number of search results, and of the lines of each.
const HITS_MAX: usize = 200;
const LINES_MAX: usize = 5;
/// The most characters that are shown of a line, and how many of them may precede the hit.
const WIDTH_MAX: usize = 200;
const LEAD_MAX: usize = 60;

/// A search text.
struct Pattern {
    lowercase: String,
    plain: String,
}

/// Returns the managed znodes whose path or data contain `text`, ignoring case and the notation of values.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub(crate) async fn search(
    session: &Session,
    text: &str,
    trees: &TreeReader,
) -> Result<SearchReport, Problem> {
    let cluster = readable_cluster(session).await?;
    let roots = cluster.state.state().map(|state| &*state.roots);
    let scope = Scope::of_roots(roots.into_iter().flatten().map(String::as_str));
    let desired = trees.expected_tree(&cluster).await;
    let tree = zk::observe_expecting(session, &scope, desired.as_ref()).await?;
    let masks = Masks::read(
        session,
        trees,
        cluster.deployed(),
        tree.walk().map(|id| tree.path(id)),
    )
    .await?;

    let pattern = Pattern::new(text);
    let mut report = SearchReport {
        text: printable(text).into_owned(),
        ..SearchReport::default()
    };
    for id in tree.walk().filter(|id| !tree.content(*id).is_unread()) {
        let path = tree.path(id);
        report.searched += 1;
        let Some(hit) = pattern.hit(masks.shown(&path, &tree.content(id).data, &tree)) else {
            continue;
        };
        if report.hits.len() == HITS_MAX {
            report.has_more = true;
            break;
        }
        report.hits.push(hit);
    }
    Ok(report)
}

impl Pattern {
    fn new(text: &str) -> Pattern {
        Pattern {
            lowercase: text.to_lowercase(),
            plain: plain(text),
        }
    }

    fn is_in(&self, line: &str) -> bool {
        line.to_lowercase().contains(&self.lowercase)
            || (!self.plain.is_empty() && plain(line).contains(&self.plain))
    }

    /// Returns the hit in a znode, if there is one.
    fn hit(&self, shown: ShownData<'_>) -> Option<Hit> {
        let (properties, lines) = match shown.text() {
            Some(text) => (Vec::new(), self.lines(text)),
            None => self.in_properties(shown),
        };
        let mut properties = properties.into_iter();
        let property = properties.next().or_else(|| Some(lines.first()?.text.clone()));
        let is_found = property.is_some() || shown.path.as_str().to_lowercase().contains(&self.lowercase);
        is_found.then(|| Hit {
            path: shown.path.as_str().to_owned(),
            property,
            other_properties: properties.collect(),
            line_count: lines.len(),
            lines: lines.into_iter().take(LINES_MAX).collect(),
        })
    }

    /// Returns the properties that match, with the matching lines of the first one's value if that has several.
    fn in_properties(&self, shown: ShownData<'_>) -> (Vec<String>, Vec<HitLine>) {
        let mut found = Vec::from_iter(shown.properties().into_iter().enumerate());
        found.retain(|(_, (_, line))| self.is_in(line));
        let Some((first, _)) = found.first() else {
            return (Vec::new(), Vec::new());
        };

        let all = decode(shown.data).into_properties();
        let (key, value) = &all.entries()[*first];
        let text = numbered_lines_among(key, value, all.entries(), shown.secrets);
        let excerpts = found.iter().map(|(_, (_, line))| self.excerpt(line));
        (excerpts.collect(), self.lines(text.unwrap_or_default()))
    }

    fn lines(&self, text: Vec<NumberedLine>) -> Vec<HitLine> {
        // Most texts have no hit, which one search of all lines shows.
        let whole = Vec::from_iter(text.iter().map(|(_, line)| line.as_str())).join("\n");
        let whole = unquoted(&whole);
        if !self.plain.split('=').all(|word| whole.contains(word)) {
            return Vec::new();
        }

        let mut found = Vec::new();
        for (number, line) in text {
            if self.is_in(&line) {
                let text = self.excerpt(&printable(line.trim()));
                found.push(HitLine { number, text });
            }
        }
        found
    }

    /// Returns a line, or the part of a long one around the hit.
    fn excerpt(&self, line: &str) -> String {
        let length = line.chars().count();
        if length <= WIDTH_MAX {
            return line.to_owned();
        }
        let lowercase = line.to_lowercase();
        let before = lowercase
            .find(&self.lowercase)
            .map_or(0, |at| lowercase[..at].chars().count());
        let start = before.saturating_sub(LEAD_MAX);
        format!(
            "{}{}{}",
            if start > 0 { "..." } else { "" },
            String::from_iter(line.chars().skip(start).take(WIDTH_MAX)),
            if start + WIDTH_MAX < length { "..." } else { "" }
        )
    }
}

/// Returns a text without the differences between notations, so that `"max": 50` and `max=50` both equal `max = 50`.
fn plain(text: &str) -> String {
    Vec::from_iter(unquoted(text).split([':', '=']).map(str::trim)).join("=")
}

fn unquoted(text: &str) -> String {
    let mut bytes = text.to_lowercase().into_bytes();
    bytes.retain(|byte| !matches!(byte, b'"' | b'\'' | b'\\'));
    String::from_utf8(bytes).unwrap_or_else(|_| unreachable!("only ASCII was removed"))
}
