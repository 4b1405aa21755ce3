//! The plans of one commit for several clusters, with identical plans grouped.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::{Failure, Phrase, counted, listed, printable};
use treekeeper_sync::remedies::REST_SHOWN_BY;

use crate::hint::Invocation;
use crate::markdown::{self, COMMENT_BYTES_MAX};
use crate::masked_plan::MaskedPlan;

/// Bytes that each later group needs for its heading and summary.
const HEADING_BYTES: usize = 400;

/// The most bytes of the text of one plan.
const TEXT_BYTES_MAX: usize = 1 << 20;

const NAMES_MAX: usize = 10;

/// The plans of several clusters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FleetPlan {
    pub groups: Vec<PlanGroup>,
    /// Why the commit cannot be approved or promoted, if the request has asked that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// The warnings of that action.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The warning that the previous stage never received some of the files that the action would change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreceived: Option<String>,
}

/// Clusters with identical plans.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PlanGroup {
    pub clusters: Vec<String>,
    pub commit: Option<String>,
    /// How many znodes and ACLs would change; `None` if there is no plan.
    pub changes: Option<usize>,
    /// The plan as text, with secrets masked.
    pub text: String,
    /// Whether the text leaves lines of a long value out.
    #[serde(skip)]
    pub is_abridged: bool,
    /// The plan as a pull request comment.
    pub markdown: String,
    /// Why there is no plan, or why a sync would be blocked.
    pub reasons: Vec<Phrase>,
}

impl FleetPlan {
    /// Groups the identical plans of these clusters, keeping their order.
    pub fn of<'a>(plans: impl IntoIterator<Item = (&'a str, Result<&'a MaskedPlan, Failure>)>) -> FleetPlan {
        let mut groups: Vec<(Option<&MaskedPlan>, PlanGroup)> = Vec::new();
        for (name, planned) in plans {
            let plan = planned.as_ref().ok().copied();
            let is_same = |(other, _): &&mut (Option<&MaskedPlan>, _)| {
                other
                    .zip(plan)
                    .is_some_and(|(a, b)| a.is_like(b) && a.plan.allowed == b.plan.allowed)
            };
            match groups.iter_mut().find(is_same) {
                Some((_, group)) => group.clusters.push(name.to_owned()),
                None => groups.push((plan, PlanGroup::of(name, planned))),
            }
        }
        FleetPlan {
            groups: groups.into_iter().map(|(_, group)| group).collect(),
            ..FleetPlan::default()
        }
    }

    /// Returns whether every cluster has a plan.
    pub fn is_complete(&self) -> bool {
        self.groups.iter().all(|group| group.changes.is_some())
    }

    /// Returns whether anything would change.
    pub fn differs(&self) -> bool {
        self.groups.iter().any(|group| group.changes > Some(0))
    }

    /// Returns the plans as text; safe to print.
    pub fn text(&self) -> String {
        let group = |group: &PlanGroup| {
            let commit = group.commit.iter().map(|commit| format!(", commit {commit:.12}"));
            let heading = format!("{}{}:", group.clusters.join(", "), commit.collect::<String>());
            let word = if group.changes.is_some() {
                "blocked"
            } else {
                "no plan"
            };
            let reasons = group.reasons.iter().map(|reason| format!("{word}: {reason}"));
            let lines = group.text.lines().map(str::to_owned).chain(reasons);
            let lines = [heading].into_iter().chain(lines.map(|line| format!("  {line}")));
            lines
                .map(|line| printable(line.trim_end()).into_owned() + "\n")
                .collect::<String>()
        };
        self.groups.iter().map(group).collect::<Vec<_>>().join("\n")
    }

    /// Returns the plans as one pull request comment. Plans that do not fit are summarized.
    pub fn markdown(&self) -> String {
        let mut out = String::new();
        for (index, group) in self.groups.iter().enumerate() {
            let later = self.groups.len() - index - 1;
            let names: Vec<String> = group.clusters.iter().map(|name| markdown::code(name)).collect();
            let heading = format!("### {}\n\n", listed(&names, NAMES_MAX));
            let room = COMMENT_BYTES_MAX.saturating_sub(out.len() + heading.len());
            if room < 2 * HEADING_BYTES {
                let omitted = format!("{} omitted.\n", counted(later + 1, "plan"));
                return markdown::fitted(&out, &omitted);
            }
            out += &heading;
            if group.markdown.len() + (later + 1) * HEADING_BYTES <= room {
                out += &group.markdown;
            } else {
                out += group.markdown.lines().next().unwrap_or_default();
                out += " The details are omitted; `plan --fleet` shows them.\n";
            }
            out.push('\n');
        }
        markdown::fitted(&out, "")
    }
}

impl PlanGroup {
    /// Returns a group of one cluster, with its plan or the reason why it has none.
    fn of(name: &str, planned: Result<&MaskedPlan, Failure>) -> PlanGroup {
        let clusters = vec![name.to_owned()];
        let mut text = String::new();
        let plan = match planned {
            Ok(plan) => plan,
            Err(failure) => {
                let markdown = markdown::without_plan(&failure, &Invocation::of_cluster(name));
                return PlanGroup {
                    clusters,
                    commit: None,
                    changes: None,
                    is_abridged: false,
                    text,
                    markdown,
                    reasons: vec![failure.message],
                };
            }
        };

        let ending = plan.attempt();
        let is_planned = plan.summary().is_some() && plan.failure().is_none();
        if is_planned {
            text.extend(plan.plan.allowed_notes().map(|note| note + "\n"));
            let without_effect = plan.receipt.without_effect.iter();
            text.extend(without_effect.map(|note| format!("note: {note}\n")));
            // Writing to a string cannot fail.
            let _ = plan.write_text(&mut text, treekeeper_plan::Style::Plain, false);
        }
        if text.len() > TEXT_BYTES_MAX {
            text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
            text += &format!("\n...\n{}\n", plan.summary().unwrap_or_default());
        }

        PlanGroup {
            reasons: ending.reasons(),
            clusters,
            commit: ending.commit.map(|commit| commit.to_string()),
            changes: is_planned.then(|| plan.count()),
            is_abridged: text.contains(REST_SHOWN_BY),
            text,
            markdown: plan.markdown(&Invocation::of_cluster(name)),
        }
    }
}
