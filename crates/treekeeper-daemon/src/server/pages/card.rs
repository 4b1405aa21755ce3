//! The card of a stage (`card.html`): its commit, the causes of its state, the next steps, and its clusters.
//!
//! A card names its commit once, and has each cause and each step once, however many clusters share it.

use treekeeper_core::promotion::Wait;
use treekeeper_core::report::fleet::{ClusterReport, StageReport};
use treekeeper_core::report::history::Commits;
use treekeeper_core::report::status::{Quotations, capitalized};
use treekeeper_core::status::{ClusterCondition, ClusterStatus, Condition, Kind};
use treekeeper_model::{NAMED_BRIEF_MAX, Phrase, Revision, SpanKind, counted, listed, phrase};

use super::commit::Commit;
use super::offers::{Offer, Offers};
use super::{BAD, Frame, GOOD, PLAIN, Part, WAIT, sentences, tone};

/// The clusters that are shown at once; the others are behind a summary.
const SHOWN_MAX: usize = 4;
/// The most causes on a card, and the most steps.
const REMARKS_MAX: usize = 5;

/// The conditions that the row of a hold describes.
const OF_HOLD: [Kind; 6] = [
    Kind::Stopped,
    Kind::BlockedByStop,
    Kind::Pinned,
    Kind::BlockedByPin,
    Kind::HostsPaused,
    Kind::SyncsPaused,
];

/// One stage, or all clusters of a fleet without stages.
pub(super) struct Card {
    pub(super) name: String,
    pub(super) is_stuck: bool,
    /// That of the most troubled cluster.
    pub(super) urgency: Option<Urgency>,
    /// The commit of the most troubled cluster that has one.
    pub(super) commit: Option<Commit>,
    /// The most troubled cluster's come first.
    pub(super) causes: Vec<Remark>,
    pub(super) omitted_causes: usize,
    pub(super) steps: Vec<Remark>,
    pub(super) offers: Vec<Offer>,
    /// The most troubled clusters, and the others.
    pub(super) shown: Vec<Row>,
    pub(super) others: Vec<Row>,
}

/// A cause or a step.
pub(super) struct Remark {
    /// The clusters that it applies to; empty if it applies to all.
    pub(super) clusters: String,
    pub(super) parts: Vec<Part>,
}

/// One cluster.
pub(super) struct Row {
    pub(super) name: String,
    pub(super) state: ClusterCondition,
    pub(super) tone: &'static str,
    /// Its commit, unless that is the card's.
    pub(super) commit: Option<Commit>,
}

/// The key that sorts the most troubled cluster first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Urgency {
    color: Option<usize>,
    is_untroubled: bool,
    state: ClusterCondition,
}

/// A sentence, and the parts of it that are compared with those of other clusters.
struct Statement {
    text: Phrase,
    key: String,
}

/// The distinct statements of a card, each with its clusters.
#[derive(Default)]
struct Statements<'a>(Vec<(Statement, Vec<&'a str>)>);

/// The wording of a card's statements, in the order in which they are read.
struct Wording<'a> {
    frame: &'a Frame,
    own_commit: Option<&'a Revision>,
    /// The id of the other commit that was named last.
    last_named: String,
    cluster_count: usize,
}

impl Card {
    /// Returns the card of a stage; `known` has the commits that its clusters mention.
    pub(super) fn new(report: &StageReport, offers: &Offers<'_>, frame: &Frame, known: &Commits) -> Card {
        let stage = report.name.as_ref().and_then(|name| offers.facts.stage(name));
        let mut clusters: Vec<(&ClusterReport, &ClusterStatus)> = report
            .clusters
            .iter()
            .filter_map(|cluster| Some((cluster, offers.status(stage, &cluster.name)?)))
            .collect();
        clusters.sort_by_key(|(_, status)| Urgency::of(status));
        let own_commit = clusters.iter().find_map(|(cluster, _)| cluster.commit.as_ref());
        let has_failure = clusters.iter().any(|(_, status)| status.failure().is_some());

        let mut causes = Statements::default();
        let mut steps = Statements::default();
        let mut rows = Vec::new();
        for (cluster, status) in &clusters {
            // The failure explains why the other clusters do not get the commit.
            if !(has_failure && is_only_spared(status)) {
                causes.add(&cluster.name, causes_of(status));
            }
            steps.add(
                &cluster.name,
                cluster
                    .first_step()
                    .and(status.steps().first())
                    .map(|step| Statement::new(&step.description())),
            );

            let other_commit = cluster
                .commit
                .as_ref()
                .filter(|commit| Some(*commit) != own_commit);
            rows.push(Row {
                name: cluster.name.clone(),
                state: status.word(),
                tone: tone(status),
                commit: other_commit.map(|commit| Commit::new(commit.as_str(), known)),
            });
        }

        // If no cluster has anything to report, the stage says what it waits for.
        if causes.0.is_empty() {
            let ending = own_commit.map_or(".".to_owned(), |commit| format!(" at {commit:.12}."));
            let sentence = report.sentence.strip_suffix(&ending).unwrap_or(&report.sentence);
            causes.0.push((
                Statement::new(&report.sentence.truncated(sentence.len())),
                Vec::new(),
            ));
        }

        let mut wording = Wording {
            frame,
            own_commit,
            last_named: String::new(),
            cluster_count: rows.len(),
        };
        Card {
            name: report.name.as_deref().unwrap_or("Clusters").to_owned(),
            is_stuck: report.stuck,
            urgency: clusters.first().map(|(_, status)| Urgency::of(status)),
            commit: own_commit.map(|commit| Commit::new(commit.as_str(), known)),
            omitted_causes: causes.0.len().saturating_sub(REMARKS_MAX),
            causes: wording
                .remarks(&causes)
                .into_iter()
                .map(Remark::capitalized)
                .collect(),
            steps: wording.remarks(&steps),
            offers: offers.of_stage(stage),
            others: rows.split_off(rows.len().min(SHOWN_MAX)),
            shown: rows,
        }
    }

    pub(super) fn tone(&self) -> &'static str {
        self.shown.first().map_or(PLAIN, |worst| worst.tone)
    }

    /// Returns how many of the other clusters are in each state.
    pub(super) fn summary(&self) -> String {
        let alike = self.others.chunk_by(|one, other| one.state == other.state);
        let counts: Vec<String> = alike
            .map(|it| format!("{} {}", it.len(), it[0].state.into_str()))
            .collect();
        format!(
            "{}: {}",
            counted(self.others.len(), "more cluster"),
            counts.join(", ")
        )
    }
}

/// Returns the causes of a cluster's state: its failure, its holds, and the other conditions that need a step.
fn causes_of(status: &ClusterStatus) -> Vec<Statement> {
    let state = status.word();
    let mut quotations = Quotations::default();
    if state == ClusterCondition::Ok {
        // The headline of the page reports a failing fetch.
        let mut problems = status.problems();
        if let Some(failure) = &status.known.git_failure {
            problems.retain(|problem| !problem.ends_with(&failure.reason));
        }
        let abridged = problems.iter().filter_map(|problem| quotations.condense(problem));
        return abridged.map(|text| Statement::new(&text)).collect();
    }
    let mut causes = Vec::new();

    if let Some((commit, cause)) = status.failure() {
        let text = match status.failed_tree() {
            Some(_) => cause,
            None => phrase!("{} failed and was rolled back: {}", commit, cause),
        };
        causes.extend(quotations.condense(&text).map(|text| Statement::new(&text)));
    }

    let told = status.incident_messages();
    let mut conditions: Vec<&Condition> = status.conditions.iter().collect();
    conditions.retain(|condition| {
        let word = condition.word();
        let is_notable = word == state
            || matches!(word, ClusterCondition::Failed | ClusterCondition::Unknown)
            || condition.kind() == Kind::StopDue;
        is_notable && !OF_HOLD.contains(&condition.kind()) && !told.contains(&condition.message())
    });
    conditions.sort_by_key(|condition| condition.word());
    conditions.dedup_by_key(|condition| condition.word());
    for condition in conditions {
        causes.extend(
            quotations
                .condense(&condition.message())
                .map(|text| Statement::new(&text)),
        );
    }

    for hold in status.hold_rows() {
        // The time is not compared, since a hold reaches the clusters one by one.
        let text = phrase!("{} {}", hold.label, sentences::hold(&hold));
        let text = quotations.condense(&text).unwrap_or_default();
        let key = text.replacing(|_, kind| (*kind == SpanKind::Time).then(Phrase::default));
        causes.push(Statement {
            text,
            key: key.into(),
        });
    }
    causes
}

/// Returns whether a cluster only waits because its stage has rejected the newest commit.
fn is_only_spared(status: &ClusterStatus) -> bool {
    let held_back = status.known.held_back.last();
    status.word() == ClusterCondition::Waiting
        && held_back.is_some_and(|held| matches!(held.wait, Wait::Rejected(_)))
}

impl Urgency {
    fn of(status: &ClusterStatus) -> Urgency {
        let own_tone = tone(status);
        Urgency {
            color: [BAD, WAIT, GOOD].iter().position(|tone| *tone == own_tone),
            is_untroubled: !status.word().is_troubled(),
            state: status.word(),
        }
    }
}

impl Statement {
    fn new(text: &Phrase) -> Statement {
        Statement {
            text: text.with_full_stop(),
            key: text.to_string(),
        }
    }
}

impl<'a> Statements<'a> {
    fn add(&mut self, cluster: &'a str, statements: impl IntoIterator<Item = Statement>) {
        for statement in statements {
            match self.0.iter_mut().find(|(known, _)| known.key == statement.key) {
                Some((_, clusters)) => clusters.push(cluster),
                None => self.0.push((statement, vec![cluster])),
            }
        }
    }
}

impl Wording<'_> {
    fn remarks(&mut self, statements: &Statements<'_>) -> Vec<Remark> {
        let frame = self.frame;
        let mut remarks = Vec::new();
        for (statement, clusters) in statements.0.iter().take(REMARKS_MAX) {
            let parts = frame.phrase(&statement.text.replacing(|_, kind| self.pronoun(kind)));

            let is_of_some = (1..self.cluster_count).contains(&clusters.len());
            let clusters = if is_of_some {
                listed(clusters, NAMED_BRIEF_MAX)
            } else {
                String::new()
            };
            remarks.push(Remark { clusters, parts });
        }
        remarks
    }

    /// Returns the words for the card's commit, and for the one that was named last.
    fn pronoun(&mut self, kind: &SpanKind) -> Option<Phrase> {
        let SpanKind::Commit(id) = kind else {
            return None;
        };
        if self.own_commit.is_some_and(|own| own.as_str() == id) {
            return Some("this commit".into());
        }
        (std::mem::replace(&mut self.last_named, id.clone()) == *id).then(|| "that commit".into())
    }
}

impl Remark {
    /// Capitalizes the remark, unless it follows the names of clusters.
    fn capitalized(mut self) -> Remark {
        if self.clusters.is_empty()
            && let Some(Part::Text(start)) = self.parts.first_mut()
        {
            *start = capitalized(start);
        }
        self
    }
}
