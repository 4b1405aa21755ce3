//! The errors of other programs on a screen: each appears once, in about two lines that keep its cause.

use std::cmp::Reverse;

use treekeeper_model::{abridged, printable};
use treekeeper_sync::gate::Blocker;

use crate::outcome::OutcomeWord;
use crate::status::ClusterStatus;
use crate::status::drift::{Drift, UnknownDrift};

/// The characters that fit in two lines of 80 columns, with a label and line breaks between words.
const LINE_PAIR: usize = 140;
/// The characters that an error keeps in any case, however long the rest of its row is.
const KEPT_MIN: usize = 90;
/// Records keep different parts of a long error, but all keep so many characters of its start.
const SAME_START: usize = 100;
/// A shorter error is too likely to occur in a row by chance.
const RECOGNIZED_MIN: usize = 12;

/// The errors that the rows of one screen may quote.
pub struct Quotations {
    /// Longest first, since one may contain another.
    known: Vec<String>,
    shown: Vec<String>,
}

impl Quotations {
    /// Returns the errors of git, Solr, the hosts, health checks and hooks that a status has.
    pub fn of(status: &ClusterStatus) -> Quotations {
        let known = &status.known;
        let mut errors = Vec::new();

        errors.extend(known.git_failure.iter().map(|failure| failure.reason.clone()));
        errors.extend(known.leader_git_failure.iter().map(|(_, why)| why.clone()));
        errors.extend(known.heal_failure.clone());
        if let Drift::Unknown(UnknownDrift::Failed(why)) = status.drift() {
            errors.push(why.clone());
        }
        if let Some(poll) = known.obstacle() {
            errors.extend(
                poll.reasons
                    .first()
                    .filter(|_| poll.outcome == OutcomeWord::Failed)
                    .cloned(),
            );
            errors.extend(poll.blockers.iter().filter_map(last_line_of_veto));
        }

        if let Some(reading) = status.reading() {
            let verdicts = reading
                .verdict
                .iter()
                .flat_map(|it| [&it.reason, &it.still_unhealthy]);
            errors.extend(verdicts.flatten().cloned());
            errors.extend(reading.after_sync.failures.iter().map(|it| it.reason.clone()));
            let owed = reading.observation.follow_ups.known_owed();
            errors.extend(owed.and_then(|owed| Some(owed.attempt.as_ref()?.reason.clone())));
            errors.extend(reading.convergence().failure.iter().map(|it| it.error.clone()));
            for host in &reading.cluster().hosts {
                errors.extend(
                    host.truncated_error()
                        .into_iter()
                        .chain(host.truncated_repair_error()),
                );
            }
        }

        let mut known: Vec<String> = errors
            .iter()
            .map(|error| printable(error).trim_end_matches('.').to_owned())
            .filter(|error| error.len() >= RECOGNIZED_MIN)
            .collect();
        known.sort_by_key(|error| Reverse(error.len()));
        Quotations {
            known,
            shown: Vec::new(),
        }
    }

    /// Returns the text of the next row with its error abridged, or without the error if an earlier row has it.
    /// Returns `None` if the row only repeats that error.
    pub fn condense(&mut self, text: &str) -> Option<String> {
        // A headline capitalizes its first word.
        let lower = text.to_ascii_lowercase();
        let place = |error: &String| Some((lower.find(&error.to_ascii_lowercase())?, error.len()));
        let Some((start, length)) = self.known.iter().find_map(place) else {
            return Some(text.to_owned());
        };
        let (before, rest) = text.split_at(start);
        let (error, after) = rest.split_at(length);

        let lower = error.to_ascii_lowercase();
        if self.shown.iter().any(|shown| is_same_error(shown, &lower)) {
            return (!before.is_empty()).then(|| format!("{}{after}", before.trim_end_matches([':', ' '])));
        }
        self.shown.push(lower);

        let room = LINE_PAIR.saturating_sub(before.len() + after.len()).max(KEPT_MIN);
        Some(format!("{before}{}{after}", excerpt(error, room)))
    }
}

/// Returns the last line that a `[[before_sync]]` command printed before it refused a sync.
pub(super) fn last_line_of_veto(blocker: &Blocker) -> Option<String> {
    match blocker {
        Blocker::Vetoed { output, .. } => output.last().cloned(),
        _ => None,
    }
}

fn is_same_error(one: &str, other: &str) -> bool {
    let start = |error: &str| String::from_iter(error.chars().take(SAME_START));
    one.contains(&start(other)) || other.contains(&start(one))
}

/// Returns an error in about `room` characters.
fn excerpt(error: &str, room: usize) -> String {
    if error.chars().count() <= room {
        return error.to_owned();
    }
    let head_max = room / 3;

    // A list of valid choices can be far longer than the error that it ends.
    if let Some((message, choices)) = error.rsplit_once(": [")
        && choices.len() > room
        && choices.split(", ").all(|choice| !choice.contains(' '))
    {
        return abridged(message, room, 0).trim_end().to_owned();
    }

    // A Java exception ends in its root cause.
    match error.rsplit_once("Caused by: ") {
        Some((chain, cause)) if chain.len() > head_max => {
            let head = String::from_iter(chain.chars().take(head_max));
            format!("{head} ... {}", excerpt(cause, room - head_max))
        }
        _ => abridged(error, head_max, room - head_max),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excerpt_keeps_the_cause() {
        let names = "apostrophe, arabicNormalization, arabicStem, asciiFolding, ".repeat(20);
        insta::assert_snapshot!(excerpt(&format!(
            "Solr refused to reload shop: A SPI class of type org.apache.lucene.analysis.TokenFilterFactory \
             with name 'nosuch' does not exist. You need to add the corresponding JAR file. The current \
             classpath supports the following names: [{names}]"
        ), 130), @"Solr refused to reload shop: A SPI class of type org.apache.lucene.analysis.TokenFilterFactory with name 'nosuch' does not exist. ...");

        insta::assert_snapshot!(excerpt(
            "reload.sh exited with 70: Poco::Exception. Code: 1000, e.code() = 0, Exception: Failed to preprocess \
             config '/etc/clickhouse-server/config.xml': SAXParseException: Tag mismatch, line 3 column 2",
            130
        ), @"reload.sh exited with 70: Poco::Exception. ... '/etc/clickhouse-server/config.xml': SAXParseException: Tag mismatch, line 3 column 2");

        let chain = "Plugin init failure for [schema.xml] fieldType: ".repeat(5);
        insta::assert_snapshot!(excerpt(&format!(
            "the health check exited with 1 ({chain}Error loading class 'solr.Nothing')"
        ), 130), @"the health check exited with 1 (Plugin ... Plugin init failure for [schema.xml] fieldType: Error loading class 'solr.Nothing')");
        insta::assert_snapshot!(excerpt(&format!(
            "reload.sh exited with 1: The reload has failed. See {chain}Caused by: No space left on device"
        ), 130), @"reload.sh exited with 1: The reload has fai ... No space left on device");
    }
}
