//! The changes of a plan for a page: grouped by top-level znode, deletes first, and paginated.

use std::collections::BTreeMap;

use serde::Deserialize;
use treekeeper_app::inspect::browse::ValueExcerpt;
use treekeeper_app::inspect::places::SourceLines;
use treekeeper_app::service::{Answer, Query};
use treekeeper_model::{Phrase, ZnodePath, printable};
use treekeeper_plan::Origin;
use treekeeper_plan::display::Colour;
use treekeeper_report::masked_plan::{ListedChange, MaskedPlan, PlanKind};

use super::reads::read_optional;
use super::{BAD, GOOD, PLAIN, ROWS_MAX, WAIT};
use crate::server::RequestContext;
use crate::server::form::address;

/// The maximum number of changes that are expanded by default.
const OPEN_MAX: usize = 40;
/// The word for a live znode that git does not define.
const EXTRA: &str = "extra";

/// The changes of a plan that are on one page.
#[derive(Default)]
pub(super) struct Changes {
    pub(super) roots: Vec<Root>,
    /// The plan's remaining lines, such as ACL changes, spared znodes, orphans and conflicts.
    pub(super) rest: Vec<Line>,
    /// The number of omitted top-level znodes, and the link to them.
    pub(super) more: Option<(usize, String)>,
}

/// A top-level znode and its changes.
pub(super) struct Root {
    pub(super) name: String,
    /// The color, the word and the number of each kind of change.
    pub(super) counts: Vec<(&'static str, &'static str, usize)>,
    pub(super) is_open: bool,
    pub(super) changes: Vec<ChangeView>,
    /// The number of omitted changes, and the link to them.
    pub(super) more: Option<(usize, String)>,
}

/// The change of a znode.
pub(super) struct ChangeView {
    pub(super) tone: &'static str,
    /// The kind of change.
    pub(super) word: &'static str,
    pub(super) path: String,
    znode: ZnodePath,
    /// The link to the znode's page, if the znode exists.
    pub(super) address: String,
    /// The time of the znode's last write, if that is shown.
    pub(super) written: Phrase,
    /// The file and line that define the znode, and the commit that wrote them, if they were looked up.
    pub(super) place: String,
    pub(super) commit: String,
    /// The cause of the difference, if it is known.
    pub(super) origin: &'static str,
    pub(super) lines: Vec<Line>,
    /// The live data of an extra znode, if it was read.
    pub(super) value: Option<ValueExcerpt>,
    /// The link to all lines, if some are left out.
    pub(super) all_lines: Option<String>,
}

/// A line of a plan.
pub(super) struct Line {
    pub(super) tone: &'static str,
    pub(super) text: String,
}

/// The query parameters that select which changes are shown.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ChangeParams {
    root: String,
    from: usize,
    full: String,
}

impl ChangeParams {
    /// Returns the selected range on a page.
    pub(super) fn on<'a>(&'a self, page: &'a str) -> ChangeRange<'a> {
        ChangeRange {
            page,
            parameters: &[],
            root: &self.root,
            from: self.from,
            full: &self.full,
        }
    }
}

/// The range of changes to show, and the page that shows them.
#[derive(Clone, Copy, Default)]
pub(super) struct ChangeRange<'a> {
    /// The address of the page.
    pub(super) page: &'a str,
    /// The page's other query parameters.
    pub(super) parameters: &'a [(&'a str, &'a str)],
    /// The only top-level znode to show; empty for all.
    pub(super) root: &'a str,
    /// The offset into the changes of `root`, or else into the top-level znodes.
    pub(super) from: usize,
    /// The znode whose change is shown with all of its lines.
    pub(super) full: &'a str,
}

impl ChangeRange<'_> {
    fn address(&self, root: &str, from: usize) -> String {
        let from = from.to_string();
        let own = [("root", root), ("from", if from == "0" { "" } else { &from })];
        address(self.page, &[self.parameters, &own].concat())
    }

    /// Returns the address of this range with all lines of one znode.
    fn in_full(&self, path: &ZnodePath) -> String {
        let from = self.from.to_string();
        let own = [("root", self.root), ("from", &from), ("full", path.as_str())];
        address(self.page, &[self.parameters, &own].concat())
    }
}

impl Changes {
    /// Returns the changes of a part of a plan.
    pub(super) fn of(plan: &MaskedPlan, part: ChangeRange<'_>) -> Changes {
        let mut roots: BTreeMap<&str, Vec<ListedChange<'_>>> = BTreeMap::new();
        for placed in plan.changes() {
            let name = placed.path.names().next().unwrap_or_default();
            roots.entry(name).or_default().push(placed);
        }

        // Deletions come first, so that a reviewer cannot miss them.
        let mut roots: Vec<_> = roots.into_iter().collect();
        let deletes = |changes: &[ListedChange<'_>]| changes.iter().any(|change| is_delete(change));
        roots.sort_by_key(|(_, changes)| !deletes(changes));
        // These lines list the znodes that are kept, and the obstacles to the plan.
        let rest = plan
            .rest_lines()
            .into_iter()
            .map(|(colour, text)| Line::new(colour, text))
            .collect();

        // One top-level znode was requested: show it expanded, and paginate its changes.
        if !part.root.is_empty() {
            roots.retain(|(name, _)| *name == part.root);
            let root = |(name, changes)| Root::new(name, changes, part.from, ROWS_MAX, true, plan, part);
            return Changes {
                roots: roots.into_iter().map(root).collect(),
                rest,
                more: None,
            };
        }

        // A large plan shows only the counts of each top-level znode, with links to its changes.
        let count = plan.count();
        let shown_max = if count <= ROWS_MAX { ROWS_MAX } else { 0 };
        let left_out = roots.len().saturating_sub(part.from).saturating_sub(ROWS_MAX);
        let more = (left_out > 0).then(|| (left_out, part.address("", part.from + ROWS_MAX)));
        let root = |(name, changes)| Root::new(name, changes, 0, shown_max, count <= OPEN_MAX, plan, part);
        let shown = roots.into_iter().skip(part.from).take(ROWS_MAX);
        Changes {
            roots: shown.map(root).collect(),
            rest,
            more,
        }
    }
}

impl Changes {
    /// Adds the file, line and commit that define each changed znode.
    pub(super) fn written(mut self, places: &SourceLines) -> Changes {
        for change in self.roots.iter_mut().flat_map(|root| &mut root.changes) {
            let Some(written) = places.get(&change.znode) else {
                continue;
            };
            change.place = format!("{}:{}", written.file, written.line);
            if let Some((commit, subject)) = &written.commit {
                change.commit = format!("{commit:.12} {subject}");
            }
        }
        self
    }

    /// Adds the live data of the znodes that git does not define, unless reading it fails or takes long.
    pub(super) async fn read_extra_values(&mut self, context: &RequestContext) {
        let changes = self.roots.iter_mut().flat_map(|root| &mut root.changes);
        let extra = Vec::from_iter(changes.filter(|change| change.word == EXTRA));
        if extra.is_empty() {
            return;
        }

        let paths = extra.iter().map(|change| change.znode.clone()).collect();
        if let Some(Answer::Values(values)) = read_optional(context, Query::Values(paths)).await.as_deref() {
            for (change, value) in extra.into_iter().zip(values) {
                change.value = Some(value.clone());
            }
        }
    }
}

/// Returns the color and the word of a change. Drift is named by its state, and not by the write that would revert it.
fn label(action: &str, plan: &MaskedPlan) -> (&'static str, &'static str) {
    match (action, plan.kind()) {
        ("create", PlanKind::Drift) => (WAIT, "missing"),
        ("change", PlanKind::Drift) => (WAIT, "changed"),
        (_, PlanKind::Drift) => (WAIT, EXTRA),
        ("create", _) => (GOOD, "create"),
        ("change", _) => (WAIT, "change"),
        _ => (BAD, "delete"),
    }
}

fn is_delete(change: &ListedChange<'_>) -> bool {
    change.action == "delete"
}

impl Root {
    fn new(
        name: &str,
        mut changes: Vec<ListedChange<'_>>,
        from: usize,
        shown_max: usize,
        is_open: bool,
        plan: &MaskedPlan,
        part: ChangeRange<'_>,
    ) -> Root {
        changes.sort_by_key(|change| !is_delete(change));
        let mut counts = Vec::new();
        for action in ["delete", "change", "create"] {
            let (tone, word) = label(action, plan);
            let count = changes.iter().filter(|change| change.action == action).count();
            counts.extend((count > 0).then_some((tone, word, count)));
        }
        let left_out = changes.len().saturating_sub(from + shown_max);
        let shown = changes.iter().skip(from).take(shown_max);
        Root {
            name: printable(&format!("/{name}")).into_owned(),
            counts,
            is_open: is_open || changes.iter().any(|change| change.path.as_str() == part.full),
            changes: shown.map(|placed| ChangeView::new(placed, plan, part)).collect(),
            more: (left_out > 0).then(|| (left_out, part.address(name, from + shown_max))),
        }
    }
}

impl ChangeView {
    /// Returns the view of one change, made from the lines that the command line prints for it.
    pub(super) fn new(change: &ListedChange<'_>, plan: &MaskedPlan, part: ChangeRange<'_>) -> ChangeView {
        let lines = if change.path.as_str() == part.full {
            plan.in_full().lines_of(change)
        } else {
            plan.lines_of(change)
        };
        let is_partial = lines.iter().any(|(colour, _)| *colour == Colour::Omitted);
        // The first line names the znode.
        let lines = lines.into_iter().skip(1);
        let path = printable(change.path.as_str()).into_owned();
        let (tone, word) = label(change.action, plan);

        let is_done = plan.kind() == PlanKind::Done;
        ChangeView {
            tone,
            word,
            written: plan
                .last_write(change)
                .map(|write| write.phrase())
                .unwrap_or_default(),
            // `Changes::written` adds the defining line and its commit later.
            place: String::new(),
            commit: String::new(),
            path,
            address: match change.action {
                // The znode does not exist yet, or has been deleted.
                "create" if !is_done => String::new(),
                "delete" if is_done => String::new(),
                _ => address("/tree", &[("path", change.path.as_str())]),
            },
            origin: match change.origin {
                None => "",
                Some(Origin::Commit) => "this commit",
                Some(Origin::Drift) => "drift",
                Some(Origin::Both) => "this commit and drift",
            },
            lines: lines.map(|(colour, text)| Line::new(colour, text)).collect(),
            value: None,
            all_lines: is_partial.then(|| part.in_full(change.path)),
            znode: change.path.clone(),
        }
    }
}

impl Line {
    fn new(colour: Colour, text: String) -> Line {
        let tone = match colour {
            Colour::None | Colour::Omitted => PLAIN,
            Colour::Green => GOOD,
            Colour::Yellow => WAIT,
            Colour::Red => BAD,
        };
        // The page has margins of its own.
        let text = text.strip_prefix("    ").map(str::to_owned).unwrap_or(text);
        Line { tone, text }
    }
}
