//! Human-readable output of a plan: changes per znode and per property, deletes last and grouped, then spared znodes,
//! then a summary.
//!
//! The output is streamed: a plan of a million changes is never one string. The terminal's width is not considered.

use std::fmt::{self, Write};

use jiff::Timestamp;
use smart_default::SmartDefault;

use super::acls::AclChange;
use super::line_diff::Sign;
use super::property::{PropertyChange, property_changes};
pub use super::property_text::without_middle;
use super::property_text::{PropertyLine, PropertyView};
pub use super::spelling::escaped;
use treekeeper_model::{
    NAMED_MAX, NAMED_REVIEW_MAX, Phrase, Text, Value, ZnodePath, decode_verbatim, listed, phrase,
};
use treekeeper_secrets::SecretNames;

use super::{
    Batch, Change, LastWrite, Obstacle, Origin, Origins, OrphanReason, Plan, Protected, Secrets, spared_texts,
};

/// The maximum number of ACL differences of each kind that a page lists.
const ACLS_ON_A_PAGE_MAX: usize = 200;

/// The line in place of decrypted data.
const CONCEALED: &str = "      (decrypted data, not shown)";

/// Whether the text is coloured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Style {
    /// No escape sequence is ever written.
    #[default]
    Plain,
    /// Creates are green, changes yellow, deletes and obstacles red.
    Ansi,
}

/// The options for displaying a plan.
#[derive(Clone, Copy, Debug, SmartDefault)]
pub struct DisplayOptions<'a> {
    #[default(Style::Plain)]
    pub style: Style,
    #[default(Secrets::Masked(SecretNames::built_in()))]
    pub secrets: Secrets<'a>,
    /// The maximum number of characters shown of a value; `None` shows the whole value.
    #[default(Some(120))]
    pub value_width: Option<usize>,
    /// The last write of each znode that the plan changes; empty if it is not to be shown.
    pub last_writes: &'a [Option<LastWrite>],
    /// The origins of the changes, if known; drift is then shown separately.
    pub origins: Option<&'a Origins>,
    /// Whether all changes revert drift.
    pub is_drift: bool,
    /// Whether the changes of drift go from git to the live data, instead of back.
    pub is_from_git: bool,
    /// Whether the plan was already applied; if so, the summary of the planned changes is omitted.
    pub is_done: bool,
    /// The hint on how to delete an orphan; nothing is printed if it is empty.
    pub orphans_go_by: &'a str,
    /// The hint on how to see values in full; nothing is printed if it is empty.
    pub rest_shown_by: &'a str,
}

impl<'a> DisplayOptions<'a> {
    fn properties(&self, secrets: Secrets<'a>) -> PropertyView<'a> {
        PropertyView {
            secrets,
            width: self.value_width,
            is_drift: self.is_drift,
            is_from_git: self.is_from_git,
        }
    }
}

/// Writes `plan`, to be applied as `batches`, to `out`.
pub fn write_plan(
    out: &mut impl Write,
    plan: &Plan,
    batches: &[Batch],
    options: &DisplayOptions<'_>,
) -> fmt::Result {
    let out = &mut LineWriter {
        out,
        style: options.style,
    };
    let mut display = Display {
        out,
        options,
        is_compact: true,
    };

    match options.origins.filter(|origins| origins.has_drift()) {
        None => display.changes(plan, None)?,
        Some(origins) => {
            if origins.has_commit() {
                display.line(Colour::None, "Changes in this commit:")?;
                display.changes(plan, Some((origins, Origin::Commit)))?;
            }
            display.line(Colour::None, "Drift since the last sync:")?;
            display.changes(plan, Some((origins, Origin::Drift)))?;
        }
    }

    display.rest(plan, usize::MAX)?;
    if options.is_done {
        Ok(())
    } else {
        display.line(Colour::None, &summary(plan, batches))
    }
}

/// Returns the lines of the change at this index of a plan.
pub fn change_lines(plan: &Plan, place: usize, options: &DisplayOptions<'_>) -> Vec<(Colour, String)> {
    let mut lines = Vec::new();
    let mut display = Display {
        out: &mut lines,
        options,
        is_compact: false,
    };
    // Appending to a list cannot fail.
    let _ = display.change(plan, place, None);
    lines
}

/// Returns the lines about znodes that are kept, and about the reasons why the plan cannot be applied.
pub fn rest_lines(plan: &Plan, options: &DisplayOptions<'_>) -> Vec<(Colour, String)> {
    let mut lines = Vec::new();
    let mut display = Display {
        out: &mut lines,
        options,
        is_compact: false,
    };
    let _ = display.rest(plan, ACLS_ON_A_PAGE_MAX);
    lines
}
/// Returns a property as a plan shows it; `versions` are all properties of its znode, before and after.
pub fn property_text(
    key: &Text,
    value: &Value,
    versions: &[&[(Text, Value)]],
    options: &DisplayOptions<'_>,
) -> String {
    options
        .properties(options.secrets)
        .among(versions)
        .property(key, value)
}

/// Returns a message that names the znodes whose drift is kept, if any; safe to print.
pub fn kept_text(plan: &Plan) -> Option<String> {
    let mut paths: Vec<&ZnodePath> = plan.kept_drift.iter().map(Change::path).collect();
    paths.sort_unstable();
    let place = |path: &ZnodePath| match plan.merged.get(path) {
        Some(keys) if !keys.kept.is_empty() && !plan.secret.has(path) => {
            escaped(&format!("{path} ({})", listed(&keys.kept, NAMED_MAX)))
        }
        _ => escaped(path.as_str()),
    };
    let paths: Vec<String> = paths.into_iter().map(place).collect();
    (!paths.is_empty()).then(|| format!("drift is kept at {}", listed(&paths, NAMED_MAX)))
}

/// Returns a message that names the znodes whose drift is reverted, if any; safe to print.
pub fn reverted_text(plan: &Plan) -> Option<String> {
    // A later check may have taken a change out of the plan.
    let written = plan.changes.iter().map(Change::path);
    let mut paths = Vec::from_iter(written.filter(|path| plan.reverted_drift.contains(path)));
    paths.sort_unstable();
    let paths: Vec<String> = paths.iter().map(|path| escaped(path.as_str())).collect();
    (!paths.is_empty()).then(|| format!("drift is overwritten at {}", listed(&paths, NAMED_REVIEW_MAX)))
}

/// Returns a line for each znode that both the commit and another client changed; safe to print.
pub fn conflict_texts(plan: &Plan) -> impl Iterator<Item = String> {
    plan.conflicts.iter().map(|path| {
        let is_refused = plan.refused_conflicts.contains(path);
        let result = if is_refused {
            "so the sync is refused"
        } else {
            "and the commit takes precedence"
        };
        let merged = plan.merged.get(path).filter(|_| !plan.secret.has(path));
        let keys = merged.map(|keys| format!(" ({})", listed(&keys.overwritten, NAMED_MAX)));
        let place = escaped(&format!("{path}{}", keys.unwrap_or_default()));
        format!("conflict: {place} was also changed in ZooKeeper, {result}")
    })
}

/// Returns a message that names a protected znode and the reason for its protection.
pub(crate) fn protected_text(protected: &Protected) -> String {
    let path = escaped(protected.path.as_str());
    let glob = escaped(protected.by.glob.as_str());
    format!(
        "{path} cannot be deleted: it is protected by {glob} {}",
        protected.by.protected_by
    )
}

/// Returns why a plan cannot be applied, safe to print.
pub fn obstacle_text(obstacle: &Obstacle) -> String {
    let safe = |path: &ZnodePath| ZnodePath::root().join(escaped(path.as_str()).trim_start_matches('/'));
    let safe = match obstacle {
        Obstacle::BelowEphemeral { path, ephemeral } => Obstacle::BelowEphemeral {
            path: safe(path),
            ephemeral: safe(ephemeral),
        },
        Obstacle::ParentMissing { path } => Obstacle::ParentMissing { path: safe(path) },
    };
    safe.to_string()
}

/// Returns `Plan: 2 to create, 1 to change, 3 to delete (1 transaction, 1,234 bytes).`, or that nothing differs.
pub fn summary(plan: &Plan, batches: &[Batch]) -> String {
    let blocked = !plan.obstacles.is_empty() || !plan.protected.is_empty();
    if plan.is_empty() && blocked {
        return "Nothing can be applied.".to_owned();
    }
    if plan.is_empty() && !plan.kept_drift.is_empty() {
        return format!(
            "Nothing to change; drift is kept in {}.",
            number(plan.kept_drift.len(), "znode")
        );
    }

    let reported = match plan.acls.reported.len() {
        0 => String::new(),
        1 => " 1 ACL differs from its rule.".to_owned(),
        several => format!(" {} ACLs differ from their rules.", thousands(several)),
    };
    if plan.is_empty() && !plan.uncompared.is_empty() {
        return format!("Nothing to change, but encrypted data was not compared.{reported}");
    }
    if plan.is_empty() && !reported.is_empty() {
        return format!("Nothing to change.{reported}");
    }
    if plan.is_empty() {
        return format!("Nothing to change: {} in sync.", are(plan.unchanged));
    }

    let counts = plan.counts();
    let bytes = batches.iter().map(|batch| batch.bytes).sum();
    // A refused plan was not cut into transactions.
    let size = match batches.len() {
        0 => String::new(),
        // The ACL phase adds transactions of its own.
        _ if counts.acl > 0 => String::new(),
        transactions => format!(
            " ({}, {})",
            number(transactions, "transaction"),
            number(bytes, "byte")
        ),
    };
    let acls = match counts.acl {
        0 => String::new(),
        count => format!(", {} to set", number(count, "ACL")),
    };
    format!(
        "Plan: {} to create, {} to change, {} to delete{acls}{size}.{reported}{}",
        thousands(counts.create),
        thousands(counts.set),
        thousands(counts.delete),
        if blocked {
            " The plan cannot be applied."
        } else {
            ""
        },
    )
}

fn are(znodes: usize) -> String {
    let verb = if znodes == 1 { "is" } else { "are" };
    format!("{} {verb}", number(znodes, "znode"))
}

fn number(count: usize, noun: &str) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", thousands(count))
}

fn thousands(count: usize) -> String {
    treekeeper_model::thousands(count as u64)
}

/// The colour of a line, which indicates the kind of change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Colour {
    None,
    /// A creation.
    Green,
    /// A change.
    Yellow,
    /// A deletion, or an obstacle.
    Red,
    /// The count of lines that are left out; a terminal does not colour it.
    Omitted,
}

/// A destination for the lines of a plan.
trait LineSink {
    fn line(&mut self, colour: Colour, text: &str) -> fmt::Result;
}

impl LineSink for Vec<(Colour, String)> {
    fn line(&mut self, colour: Colour, text: &str) -> fmt::Result {
        self.push((colour, text.to_owned()));
        Ok(())
    }
}

/// A terminal or a file.
struct LineWriter<'a, W> {
    out: &'a mut W,
    style: Style,
}

impl<W: Write> LineSink for LineWriter<'_, W> {
    fn line(&mut self, colour: Colour, text: &str) -> fmt::Result {
        let start = match (self.style, colour) {
            (Style::Plain, _) | (Style::Ansi, Colour::None | Colour::Omitted) => {
                return writeln!(self.out, "{text}");
            }
            (Style::Ansi, Colour::Green) => "\x1b[32m",
            (Style::Ansi, Colour::Yellow) => "\x1b[33m",
            (Style::Ansi, Colour::Red) => "\x1b[31m",
        };
        writeln!(self.out, "{start}{text}\x1b[0m")
    }
}

/// The origin whose changes are shown; all of them if there is none.
type Part<'a> = Option<(&'a Origins, Origin)>;

struct Display<'a, S> {
    out: &'a mut S,
    options: &'a DisplayOptions<'a>,
    /// Whether a short change shares the line of its path.
    is_compact: bool,
}

impl<S: LineSink> Display<'_, S> {
    fn line(&mut self, colour: Colour, text: &str) -> fmt::Result {
        self.out.line(colour, text)
    }

    /// Writes all changes, or only the changes of one origin.
    fn changes(&mut self, plan: &Plan, part: Part<'_>) -> fmt::Result {
        let mut changes = plan.for_reading();
        changes.try_for_each(|(place, _)| self.change(plan, place, part))
    }

    /// Writes ACLs that differ, each with its removed and added entries.
    fn acls(&mut self, changes: &[AclChange], sign: char, words: &str, shown_max: usize) -> fmt::Result {
        for change in changes.iter().take(shown_max) {
            let path = escaped(change.path.as_str());
            self.line(Colour::Yellow, &format!("{sign} {path} {words}"))?;
            let old = change.old.acl.labels();
            let new = change.new.labels();
            for entry in old.iter().filter(|entry| !new.contains(entry)) {
                self.line(Colour::Red, &format!("    - {entry}"))?;
            }
            for entry in new.iter().filter(|entry| !old.contains(entry)) {
                self.line(Colour::Green, &format!("    + {entry}"))?;
            }
            if old == new {
                self.line(Colour::None, "      (the hash of a digest differs)")?;
            }
        }
        match changes.len().saturating_sub(shown_max) {
            0 => Ok(()),
            more => self.line(Colour::None, &format!("{sign} and {}", number(more, "more ACL"))),
        }
    }

    /// Writes the ACL differences, the znodes that are kept, and the reasons why the plan cannot be applied.
    fn rest(&mut self, plan: &Plan, acls_max: usize) -> fmt::Result {
        self.acls(&plan.acls.changes, '~', "(ACL)", acls_max)?;
        self.acls(
            &plan.acls.reported,
            '?',
            "(ACL differs from its rule, not enforced)",
            acls_max,
        )?;

        for glob in &plan.uncompared {
            self.line(
                Colour::None,
                &format!("? {}: encrypted, not compared", escaped(glob)),
            )?;
        }
        for text in spared_texts(&plan.spared) {
            self.line(Colour::None, &format!("= {text}"))?;
        }
        if let Some(text) = kept_text(plan) {
            self.line(Colour::None, &format!("= {text}"))?;
        }
        for text in conflict_texts(plan) {
            self.line(Colour::Yellow, &format!("! {text}"))?;
        }

        for orphan in plan
            .orphans
            .iter()
            .filter(|orphan| orphan.stays != OrphanReason::Protected)
        {
            let path = escaped(orphan.path.as_str());
            let znodes = number(orphan.znodes, "znode");
            let go_by = match orphan.stays.reason().unwrap_or(self.options.orphans_go_by) {
                "" => String::new(),
                words => format!(" ({words})"),
            };
            let text = format!("? {path} ({znodes}) is no longer in the files and is kept{go_by}");
            self.line(Colour::None, &text)?;
        }

        for protected in &plan.protected {
            self.line(Colour::Red, &format!("! {}", protected_text(protected)))?;
        }
        for obstacle in &plan.obstacles {
            self.line(Colour::Red, &format!("! {}", obstacle_text(obstacle)))?;
        }
        Ok(())
    }

    /// Writes the change at `place` with its properties, unless it belongs to another `part` of the output.
    fn change(&mut self, plan: &Plan, place: usize, part: Part<'_>) -> fmt::Result {
        let change = &plan.changes[place];
        if let Some((origins, part)) = part
            && let Some(origin) = origins.at(place)
            && ![part, Origin::Both].contains(&origin)
        {
            return Ok(());
        }

        let last_write = self.options.last_writes.get(place).copied().flatten();
        let written = last_write.map_or(String::new(), |write| format!("  ({})", write.phrase()));
        let name = escaped(change.path().as_str());
        let path = format!("{name}{written}");
        let mut view = self
            .options
            .properties(plan.secrets_of(change, self.options.secrets));
        view.is_drift |= matches!(part, Some((_, Origin::Drift)));

        match change {
            Change::Create { .. } if plan.secret.has(change.path()) => {
                self.line(Colour::Green, &format!("+ {path}"))?;
                self.line(Colour::None, CONCEALED)
            }
            Change::Set { .. } if plan.secret.has(change.path()) => {
                self.line(Colour::Yellow, &format!("~ {path}"))?;
                self.line(Colour::None, CONCEALED)
            }
            Change::Create { data, .. } => {
                self.line(Colour::Green, &format!("+ {path}"))?;
                self.whole_data(Sign::Added, data, view)
            }
            Change::Set { data, old, .. } => {
                let mut found = property_changes(old, data);
                // A znode can appear under both the commit and the drift, each with its own properties.
                if let Some((origins, part)) = part {
                    origins.keep(place, data, part, &mut found.changes);
                }
                let view = view.among(&[&found.naming]);
                if self.is_compact
                    && let [PropertyChange::Change(key, old, new)] = found.changes.as_slice()
                    && let Some(sides) = view.short_change(key, old, new)
                {
                    return self.line(Colour::Yellow, &format!("~ {name}: {sides}{written}"));
                }

                self.line(Colour::Yellow, &format!("~ {path}"))?;
                for change in &found.changes {
                    self.property_change(change, view)?;
                }
                match found.unchanged {
                    0 => Ok(()),
                    count => self.line(Colour::None, &format!("      ({} unchanged)", thousands(count))),
                }
            }
            Change::Delete { .. } => {
                self.line(Colour::Red, &format!("- {path}"))?;
                let old = plan.deleted_data.get(change.path());
                old.map_or(Ok(()), |data| self.whole_data(Sign::Removed, data, view))
            }
        }
    }

    /// Writes all properties of a created or deleted znode.
    fn whole_data(&mut self, sign: Sign, data: &[u8], view: PropertyView<'_>) -> fmt::Result {
        let properties = decode_verbatim(data).into_properties();
        // One property can mark another as secret, so masking has to see all of them.
        let view = view.among(&[properties.entries()]);
        for (key, value) in properties.iter() {
            view.whole(sign, key, value)
                .iter()
                .try_for_each(|line| self.property_line(line))?;
        }
        Ok(())
    }

    fn property_change(&mut self, change: &PropertyChange, view: PropertyView<'_>) -> fmt::Result {
        let lines = match change {
            PropertyChange::Add(key, value) => view.whole(Sign::Added, key, value),
            PropertyChange::Remove(key, value) => view.whole(Sign::Removed, key, value),
            PropertyChange::Change(key, old, new) => view.change(key, old, new),
        };
        lines.iter().try_for_each(|line| self.property_line(line))
    }

    fn property_line(&mut self, line: &PropertyLine) -> fmt::Result {
        let (colour, text) = match line {
            PropertyLine::Added(text) => (Colour::Green, format!("    + {text}")),
            PropertyLine::Removed(text) => (Colour::Red, format!("    - {text}")),
            PropertyLine::Changed(text) => (Colour::Yellow, format!("    ~ {text}")),
            PropertyLine::OfText(Sign::Same, text) => (Colour::None, format!("          {text}")),
            PropertyLine::OfText(Sign::Removed, text) => (Colour::Red, format!("        - {text}")),
            PropertyLine::OfText(Sign::Added, text) => (Colour::Green, format!("        + {text}")),
            PropertyLine::LeftOut(lines) => {
                let shown_by = match self.options.rest_shown_by {
                    "" => String::new(),
                    words => format!(" ({words})"),
                };
                let text = format!("          {} more{shown_by}", number(*lines, "line"));
                (Colour::Omitted, text)
            }
        };
        self.line(colour, &text)
    }
}

impl LastWrite {
    /// Says when the znode was last written, and by which transaction.
    pub fn phrase(self) -> Phrase {
        let at = Timestamp::from_millisecond(self.mtime_ms).unwrap_or(Timestamp::UNIX_EPOCH);
        phrase!("written {}, zxid {}", at, format!("{:#x}", self.mzxid.0))
    }
}
