//! The reasons, warnings and notes of a comment, and the verdict that follows from them.

use std::collections::BTreeMap;

use treekeeper_model::code::Code;
use treekeeper_model::{NAMED_BRIEF_MAX, NAMED_DETAILED_MAX, NAMED_REVIEW_MAX, Phrase, SpanKind, listed};
use treekeeper_solr::SchemaFinding;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::Receipt;

use super::inline::{code, prose, sentence};
use crate::follow_up;
use crate::summary::restricted;

/// Equal findings of several configsets.
struct Finding<'a> {
    first: &'a SchemaFinding,
    configsets: Vec<&'a str>,
}

/// Returns why a plan is blocked, as the end of the first line.
pub(super) fn verdict(blockers: &[Blocker]) -> String {
    let mut broken = Vec::new();
    let mut unloadable = Vec::new();
    let mut others = Vec::new();
    for blocker in blockers {
        match blocker {
            Blocker::BreaksIndex(finding) => broken.push(finding.configset_name()),
            Blocker::Unloadable(finding) => unloadable.push(finding.configset_name()),
            _ => others.push(blocker),
        }
    }

    let mut causes = Vec::new();
    for (harm, mut configsets) in [
        ("Solr would refuse or misread", unloadable),
        ("a schema change would break the index of", broken),
    ] {
        configsets.dedup();
        if !configsets.is_empty() {
            causes.push(format!("{harm} {}", names(&configsets, NAMED_BRIEF_MAX)));
        }
    }
    causes.extend(others.first().map(|first| reason(first)));
    if others.len() > 1 {
        causes.push(format!("and {} more", others.len() - 1));
    }
    causes.join("; ")
}

/// Returns a paragraph for each blocker that the verdict does not state in full.
pub(super) fn reasons(receipt: &Receipt, blockers: &[Blocker]) -> Vec<String> {
    let is_finding = |blocker: &&Blocker| matches!(blocker, Blocker::BreaksIndex(_) | Blocker::Unloadable(_));
    let mut paragraphs = Vec::new();
    if blockers.iter().any(|blocker| is_finding(&blocker)) {
        for finding in merged(receipt, |finding| finding.blocks) {
            let code = if finding.first.breaks_index() {
                Code::BREAKS_INDEX
            } else {
                Code::UNLOADABLE
            };
            paragraphs.push(format!("{} ({code})", finding.paragraph()));
        }
    }
    let others = blockers.iter().filter(|blocker| !is_finding(blocker)).skip(1);
    paragraphs.extend(others.map(|blocker| format!("Also, {}.", reason(blocker))));
    paragraphs
}

fn reason(blocker: &Blocker) -> String {
    format!(
        "{} ({})",
        sentence(&blocker.phrase().without_ending(&['.'])),
        blocker.code()
    )
}

/// Returns the warnings, those about schemas first.
pub(super) fn warnings(receipt: &Receipt) -> Vec<String> {
    let findings = merged(receipt, |finding| !finding.blocks && !finding.is_note());
    let mut warnings = Vec::from_iter(findings.iter().map(Finding::paragraph));

    let others = receipt
        .warnings
        .iter()
        .cloned()
        .chain(follow_up::manual_reloads(receipt).map(Phrase::from));
    warnings.extend(others.map(|warning| prose(&warning)));
    if receipt.before.altered_by_hand {
        warnings.push("the cluster version was changed manually after the last sync".to_owned());
    }
    warnings
}

/// Returns the remarks that need no action.
pub(super) fn notes(receipt: &Receipt) -> Vec<String> {
    let unchecked = merged(receipt, SchemaFinding::is_note)
        .into_iter()
        .map(|finding| {
            let parts = prose(&listed(&finding.first.fields, NAMED_REVIEW_MAX));
            format!(
                "not checked in {}: {parts}",
                names(&finding.configsets, NAMED_DETAILED_MAX)
            )
        });
    let others = receipt.notes.iter().cloned();
    let others = others
        .chain(follow_up::planned_reloads(&receipt.checks.reloads))
        .chain(restricted(receipt));
    unchecked.chain(others.map(|note| prose(&note))).collect()
}

/// Returns the wanted findings, with the equal ones of several configsets as one.
fn merged(receipt: &Receipt, is_wanted: impl Fn(&SchemaFinding) -> bool) -> Vec<Finding<'_>> {
    let key = |finding: &SchemaFinding| {
        let harm = finding
            .harm
            .replacing(|_, kind| (*kind == SpanKind::Name).then(Phrase::default));
        (finding.fields.clone(), finding.change.clone(), harm)
    };
    let mut places = BTreeMap::new();
    let mut merged: Vec<Finding<'_>> = Vec::new();
    for first in receipt
        .checks
        .schema_findings
        .iter()
        .filter(|finding| is_wanted(finding))
    {
        let place = *places.entry(key(first)).or_insert(merged.len());
        if place == merged.len() {
            merged.push(Finding {
                first,
                configsets: Vec::new(),
            });
        }
        merged[place].configsets.push(first.configset_name());
    }
    merged
}

impl Finding<'_> {
    /// Returns the fields, their change and its harm. Only the lists and the names are abridged.
    fn paragraph(&self) -> String {
        let configsets = names(&self.configsets, NAMED_DETAILED_MAX);
        let harm = self.first.harm.clone().capitalized();
        let harm = harm.pieces().map(|(text, kind)| match kind {
            SpanKind::Name => configsets.clone(),
            _ => prose(text),
        });
        let fields = Vec::from_iter(self.first.fields.iter().map(String::as_str));
        format!(
            "{}: {}. {}.",
            names(&fields, NAMED_DETAILED_MAX),
            prose(&self.first.change),
            String::from_iter(harm)
        )
    }
}

fn names(names: &[&str], shown_max: usize) -> String {
    listed(&Vec::from_iter(names.iter().map(|name| code(name))), shown_max)
}
