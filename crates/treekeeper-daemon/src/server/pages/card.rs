//! The card of a stage (`card.html`): its commit, and a row for each cluster with its state, cause and next step.
//!
//! Clusters that share all of these share a row.

use treekeeper_model::{Phrase, Revision, counted, phrase};
use treekeeper_report::fleet::{ClusterReport, StageReport};
use treekeeper_report::history::Commits;
use treekeeper_report::status::condensed;
use treekeeper_status::{ClusterStatus, Condition, Kind, ReindexReport, State, Topic};
use treekeeper_sync::action::Step;

use super::commit::Commit;
use super::offers::{Offer, Offers};
use super::{BAD, GOOD, PLAIN, WAIT, sentences, tone};

/// The rows that are shown at once, and the clusters of a row; the others are behind a summary.
const SHOWN_MAX: usize = 6;

/// One stage, or all clusters of a fleet without stages.
pub(super) struct Card {
    pub(super) name: String,
    pub(super) is_stuck: bool,
    /// That of the most troubled cluster.
    pub(super) urgency: Option<Urgency>,
    /// The commit of the most troubled cluster that has one.
    pub(super) commit: Option<Commit>,
    /// What the stage waits for, if no row has a cause.
    pub(super) sentence: Option<Phrase>,
    /// The most troubled rows, and the others.
    pub(super) shown: Vec<Row>,
    pub(super) others: Vec<Row>,
    /// The actions on all clusters.
    pub(super) offers: Vec<Offer>,
}

/// Clusters with the same state, commit, cause and step.
pub(super) struct Row {
    pub(super) names: Vec<String>,
    pub(super) state: State,
    pub(super) tone: &'static str,
    /// Their commit, unless that is the card's.
    pub(super) commit: Option<Commit>,
    pub(super) cause: Option<Phrase>,
    /// The stop that other clusters store for them, unless that is the cause.
    pub(super) stored_stop: Option<Phrase>,
    pub(super) reindexes: Vec<ReindexReport>,
    step: Option<Step>,
    pub(super) button: Option<Offer>,
    /// The role that the step needs, if the caller lacks it.
    pub(super) needs: Option<&'static str>,
}

/// The key that sorts the most troubled cluster first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Urgency {
    color: Option<usize>,
    is_untroubled: bool,
    state: State,
}

impl Card {
    /// Returns the card of a stage; `known` has the commits that its clusters mention.
    pub(super) fn new(report: &StageReport, offers: &Offers<'_>, known: &Commits) -> Card {
        let stage = report.name.as_ref().and_then(|name| offers.facts.stage(name));
        let mut clusters: Vec<(&ClusterReport, &ClusterStatus)> = report
            .clusters
            .iter()
            .filter_map(|cluster| Some((cluster, offers.status(stage, &cluster.name)?)))
            .collect();
        clusters.sort_by_key(|(_, status)| Urgency::of(status));
        let own_commit = clusters.iter().find_map(|(cluster, _)| cluster.commit.as_ref());

        let mut rows: Vec<Row> = Vec::new();
        for (cluster, status) in &clusters {
            let row = Row::new(cluster, status, own_commit, known);
            match rows.iter_mut().find(|other| other.is_like(&row)) {
                Some(other) => other.names.extend(row.names),
                None => rows.push(row),
            }
        }
        for row in &mut rows {
            let Some(step) = &row.step else {
                continue;
            };
            row.button = offers.of_step(stage, &row.names, step);
            row.needs = (!offers.may(step.role(), stage)).then(|| step.role().into_str());
        }

        let sentence = match own_commit {
            _ if rows.iter().any(|row| row.cause.is_some()) => None,
            Some(commit) if offers.facts.branch.tip() == Some(commit) => {
                let is_git_down = clusters.iter().any(|(_, status)| status.has(Kind::GitDown));
                Some(
                    if is_git_down {
                        "Up to date as of the last fetch."
                    } else {
                        "Up to date."
                    }
                    .into(),
                )
            }
            _ => Some(report.sentence.clone()),
        };
        Card {
            name: report.name.as_deref().unwrap_or("Clusters").to_owned(),
            is_stuck: report.stuck,
            urgency: clusters.first().map(|(_, status)| Urgency::of(status)),
            commit: own_commit.map(|commit| Commit::new(commit.as_str(), known)),
            sentence,
            others: rows.split_off(rows.len().min(SHOWN_MAX)),
            shown: rows,
            offers: offers.of_stage(stage),
        }
    }

    pub(super) fn tone(&self) -> &'static str {
        self.shown.first().map_or(PLAIN, |worst| worst.tone)
    }

    /// Returns how many of the other clusters are in each state.
    pub(super) fn summary(&self) -> String {
        let clusters = |rows: &[Row]| rows.iter().map(|row| row.names.len()).sum::<usize>();
        let alike = self.others.chunk_by(|one, other| one.state == other.state);
        let counts =
            Vec::from_iter(alike.map(|rows| format!("{} {}", clusters(rows), rows[0].state.into_str())));
        format!(
            "{}: {}",
            counted(clusters(&self.others), "more cluster"),
            counts.join(", ")
        )
    }
}

impl Row {
    fn new(
        cluster: &ClusterReport,
        status: &ClusterStatus,
        own_commit: Option<&Revision>,
        known: &Commits,
    ) -> Row {
        let commit = cluster
            .commit
            .as_ref()
            .filter(|commit| Some(*commit) != own_commit);
        let cause = cause_of(status).map(|cause| condensed(&cause));
        let stored_stop = status
            .find(Kind::StopDue)
            .map(Condition::message)
            .filter(|stop| Some(stop) != cause.as_ref());
        Row {
            stored_stop: stored_stop.map(Phrase::capitalized),
            reindexes: status.reindexes().iter().take(SHOWN_MAX).cloned().collect(),
            needs: None,
            names: vec![cluster.name.clone()],
            state: status.state(),
            tone: tone(status),
            commit: commit.map(|commit| Commit::new(commit.as_str(), known)),
            cause: cause.map(Phrase::capitalized),
            step: cluster.first_step().and(status.steps().into_iter().next()),
            button: None,
        }
    }

    fn is_like(&self, other: &Row) -> bool {
        // Times are not compared, since a hold reaches the clusters one by one.
        let slots = |row: &Row| {
            let commit = row.commit.as_ref().map(|commit| commit.id.clone());
            (
                row.state,
                row.tone,
                commit,
                row.cause.as_ref().map(sentences::timeless),
                row.stored_stop.is_some(),
                row.reindexes.clone(),
                row.step(),
            )
        };
        slots(self) == slots(other)
    }

    /// Returns the names that are shown at once, and the others.
    pub(super) fn names(&self) -> (&[String], &[String]) {
        self.names.split_at(self.names.len().min(SHOWN_MAX))
    }

    pub(super) fn step(&self) -> Option<Phrase> {
        Some(self.step.as_ref()?.description())
    }
}

/// Returns the one cause of a cluster's state, or else its first problem.
fn cause_of(status: &ClusterStatus) -> Option<Phrase> {
    let rows = status.rows();
    if status.state() == State::Ok {
        // The headline of the page reports a failing fetch.
        let mut problems = rows.rows.into_iter().filter(|row| row.topic != Topic::Git);
        return problems
            .find(|row| matches!(row.label, "problem" | "reload"))
            .map(|row| row.text);
    }

    let subject = status.subject()?;
    Some(match (rows.cause(), subject) {
        (Some(row), Condition::RolledBack(verdict) | Condition::StillUnhealthy(verdict)) => {
            phrase!("{} was rolled back: {}", verdict.commit, row.text)
        }
        (Some(row), _) if matches!(row.topic, Topic::Failure | Topic::Hold) => row.text.clone(),
        (_, Condition::ReindexOwed(_)) => "a reindex is owed".into(),
        _ => subject.message(),
    })
}

impl Urgency {
    fn of(status: &ClusterStatus) -> Urgency {
        let own_tone = tone(status);
        Urgency {
            color: [BAD, WAIT, GOOD].iter().position(|tone| *tone == own_tone),
            is_untroubled: !status.state().is_troubled(),
            state: status.state(),
        }
    }
}
