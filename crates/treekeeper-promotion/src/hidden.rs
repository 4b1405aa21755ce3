//! The stages that are hidden from a reader, and the words that stand in for their names.
//!
//! A hidden stage takes part in every decision; only messages leave out its name and those of its clusters.
//! Sentences that are made from [`Facts`] never have such a name. Those that were made earlier, such as the entries of
//! the audit log, lose it only where treekeeper's own wording puts a name, so that the texts of users stay as they are.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{Phrase, SpanKind};
use treekeeper_sync::gate::Blocker;

use super::facts::{Facts, Member};
use super::records::Rejection;
use super::wait::{ANOTHER_STAGE, Wait};

const ANOTHER_CLUSTER: &str = "another cluster";

/// The words before `stage NAME`, in sentences that can be about another stage.
const BEFORE_STAGE: &str = "the commit has not passed ";

/// The words before a list of clusters, in sentences that can be about another stage. `#` is the short id of a commit.
/// Audit logs keep the wording of earlier releases, so a reworded sentence needs an additional entry.
const BEFORE_CLUSTERS: [&str; 14] = [
    "# failed in ",
    "commit failed in ",
    "which failed in ",
    "whether the target failed in ",
    "# was rolled back in ",
    "commit was rolled back in ",
    "which was rolled back in ",
    "# before it passed in ",
    "has the same tree for ",
    "recorded in a majority of ",
    "cannot determine whether ",
    "the commit remains deployed in ",
    "still stopped: ",
    "still pinned: ",
];

/// The words after a cluster's name, in a sentence that begins with it.
const AFTER_CLUSTER: &str = ", grant read permission on ";

const SHORT_ID_DIGITS: usize = 12;

/// The names of the stages and clusters that a reader may not see.
#[derive(Clone, Debug, Default)]
pub struct HiddenNames {
    stages: Arc<BTreeSet<String>>,
    clusters: Arc<BTreeSet<String>>,
}

impl Facts {
    /// Returns the facts for a reader from whom these stages are hidden.
    #[must_use]
    pub fn hiding(mut self, is_hidden: impl Fn(&str) -> bool) -> Facts {
        for stage in Arc::make_mut(&mut self.stages) {
            stage.is_hidden = is_hidden(&stage.name);
        }
        self
    }

    /// Returns whether a cluster is in a hidden stage.
    pub fn hides(&self, member: &Member) -> bool {
        // Facts that only serve for stops or verdicts have no stages.
        let stage = member.stage.and_then(|stage| self.stages.get(stage));
        stage.is_some_and(|stage| stage.is_hidden)
    }

    /// Returns the indexes of the stages that are not hidden.
    pub fn shown_stages(&self) -> impl Iterator<Item = usize> + Clone {
        (0..self.stages.len()).filter(|stage| !self.stages[*stage].is_hidden)
    }

    /// Returns `stage NAME`, or the words for a hidden stage.
    pub fn stage_title(&self, stage: usize) -> String {
        let stage = &self.stages[stage];
        if stage.is_hidden {
            return ANOTHER_STAGE.to_owned();
        }
        format!("stage {}", stage.name)
    }

    /// Returns the names of the hidden stages and of their clusters.
    pub fn hidden_names(&self) -> HiddenNames {
        let stages = self.stages.iter().filter(|stage| stage.is_hidden);
        let clusters = self.members.iter().filter(|member| self.hides(member));
        HiddenNames {
            stages: Arc::new(stages.map(|stage| stage.name.clone()).collect()),
            clusters: Arc::new(clusters.map(|member| member.name.clone()).collect()),
        }
    }
}

impl HiddenNames {
    /// Returns whether nothing is hidden.
    pub fn is_empty(&self) -> bool {
        self.stages.is_empty()
    }

    /// Returns whether a stage is hidden.
    pub fn has_stage(&self, name: &str) -> bool {
        self.stages.contains(name)
    }

    /// Returns a cluster's name, or the words for a hidden cluster.
    pub fn cluster(&self, name: &str) -> String {
        if self.clusters.contains(name) {
            return ANOTHER_CLUSTER.to_owned();
        }
        name.to_owned()
    }

    /// Returns a list of clusters in which one entry stands for all hidden ones.
    pub fn clusters(&self, names: &[impl AsRef<str>]) -> Vec<String> {
        let mut shown = Vec::new();
        for name in names {
            let name = self.cluster(name.as_ref());
            if name != ANOTHER_CLUSTER || !shown.contains(&name) {
                shown.push(name);
            }
        }
        shown
    }

    /// Returns a rejection as it may be shown.
    pub fn rejection(&self, rejection: Rejection) -> Rejection {
        Rejection {
            cluster: self.cluster(&rejection.cluster),
            ..rejection
        }
    }

    /// Returns a wait as it may be shown.
    pub fn wait(&self, wait: Wait) -> Wait {
        match wait {
            Wait::NotPassed { stage } => Wait::NotPassed {
                stage: stage.filter(|stage| !self.has_stage(stage)),
            },
            Wait::Rejected(rejection) => Wait::Rejected(self.rejection(rejection)),
            Wait::Witnesses { names } => Wait::Witnesses {
                names: self.clusters(&names),
            },
            Wait::UnreadStops { cluster, why } => Wait::UnreadStops {
                cluster: self.cluster(&cluster),
                why,
            },
            // These name only the waiting stage and its clusters.
            Wait::OffBranch
            | Wait::Stopped { .. }
            | Wait::Comparison { .. }
            | Wait::Approval { .. }
            | Wait::OtherCommit { .. }
            | Wait::Outdated { .. }
            | Wait::Window { .. }
            | Wait::Freeze { .. }
            | Wait::Turn { .. } => wait,
        }
    }

    /// Removes the hidden names from blockers.
    pub fn conceal_blockers(&self, blockers: &mut [Blocker]) {
        for blocker in blockers {
            let Blocker::Withheld(withheld) = blocker else {
                continue;
            };
            withheld.why = self.phrase(&withheld.why);
            if let LiftBlocker::UnreadStops(cluster) = &mut withheld.lift {
                *cluster = self.cluster(cluster);
            }
        }
    }

    /// Removes the hidden names from a message.
    pub fn conceal(&self, message: &mut String) {
        *message = self.part(message, 0..message.len());
    }

    /// Returns a message without the hidden names.
    pub fn phrase(&self, message: &Phrase) -> Phrase {
        let mut end = 0;
        message.replacing(|text, span| {
            let start = end;
            end += text.len();
            (*span == SpanKind::Words).then(|| self.part(message, start..end).into())
        })
    }

    /// Returns a part of a message without the hidden names. The rest of the message is its context.
    fn part(&self, message: &str, Range { mut start, end }: Range<usize>) -> String {
        if self.is_empty() {
            return message[start..end].to_owned();
        }

        let mut shown = String::new();
        while let Some(next) = message[start..end].chars().next() {
            let before = &message[..start];
            let rest = &message[start..end];
            if let Some((bytes, words)) = self.replacement(before, rest) {
                shown += &words;
                start += bytes;
            } else {
                shown.push(next);
                start += next.len_utf8();
            }
        }
        shown
    }

    /// If `rest` begins with hidden names, returns their length and the words that replace them.
    fn replacement(&self, before: &str, rest: &str) -> Option<(usize, String)> {
        if !before.ends_with(' ') {
            return None;
        }

        if ends_with(before, BEFORE_STAGE) {
            let name = first_name(rest.strip_prefix("stage ")?);
            let bytes = "stage ".len() + name.len();
            return self.has_stage(name).then(|| (bytes, ANOTHER_STAGE.to_owned()));
        }

        let is_list = BEFORE_CLUSTERS.iter().any(|words| ends_with(before, words))
            || rest[first_name(rest).len()..].starts_with(AFTER_CLUSTER);
        if !is_list {
            return None;
        }
        let names = first_names(rest);
        let has_hidden = names.iter().any(|name| self.clusters.contains(*name));
        has_hidden.then(|| (names.join(", ").len(), self.clusters(&names).join(", ")))
    }
}

/// Returns whether a text ends with these words, which may begin a sentence.
fn ends_with(text: &str, words: &str) -> bool {
    let literal = words.trim_start_matches('#');
    let Some((start, end)) = text.split_at_checked(text.len().saturating_sub(literal.len())) else {
        return false;
    };
    let digits = start.bytes().rev().take_while(u8::is_ascii_hexdigit);
    end.eq_ignore_ascii_case(literal) && (literal == words || digits.count() >= SHORT_ID_DIGITS)
}

/// Returns the start of a text that could be the name of a stage or a cluster.
fn first_name(text: &str) -> &str {
    let is_of_name = |character: char| character.is_ascii_alphanumeric() || "_-".contains(character);
    &text[..text.len() - text.trim_start_matches(is_of_name).len()]
}

/// Returns the list of names with which a text begins.
fn first_names(text: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for item in text.split(", ") {
        let name = first_name(item);
        names.push(name);
        if name != item {
            break;
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use treekeeper_model::{Revision, phrase};

    use super::*;
    use crate::Cause;

    fn hidden() -> HiddenNames {
        HiddenNames {
            stages: Arc::new(["prod".to_owned()].into()),
            clusters: Arc::new(["prod", "prod-1"].map(str::to_owned).into()),
        }
    }

    fn concealed(text: &str) -> String {
        let mut text = text.to_owned();
        hidden().conceal(&mut text);
        text
    }

    #[test]
    fn stored_sentence_of_a_wait_is_concealed_like_the_wait() {
        let commit = Revision::parse(&"1".repeat(40)).unwrap();
        let causes = [
            Cause::Failed,
            Cause::RolledBack,
            Cause::Invalid {
                reason: "app.zk has an error".into(),
                at: Timestamp::UNIX_EPOCH,
            },
            Cause::SameTree {
                failed: commit.clone(),
            },
            Cause::SameChange {
                description: "the change of /app".into(),
            },
            Cause::SameAsWithdrawn {
                withdrawn: commit.clone(),
            },
            Cause::Reverted { by: commit.clone() },
        ];
        let member = Member {
            name: "prod-1".into(),
            ..Member::default()
        };
        let rejections = causes.map(|cause| Wait::Rejected(Rejection::new(&member, &commit, cause)));
        let others = [
            Wait::NotPassed {
                stage: Some("prod".into()),
            },
            Wait::Witnesses {
                names: ["dev-1", "prod", "prod-1"].map(str::to_owned).into(),
            },
            Wait::UnreadStops {
                cluster: "prod-1".into(),
                why: "denied".into(),
            },
        ];

        for wait in rejections.into_iter().chain(others) {
            let shown = hidden().wait(wait.clone()).phrase();
            assert!(!shown.contains("prod"), "{shown}");
            assert_eq!(hidden().phrase(&wait.phrase()), shown);
            assert_eq!(concealed(&wait.to_string()), *shown);
        }
    }

    #[test]
    fn lists_keep_the_clusters_that_are_shown() {
        insta::assert_snapshot!(
            concealed("0123456789ab failed in dev-1, prod, prod-1, prod-10. In prod-1, grant read permission on /a"),
            @"0123456789ab failed in dev-1, another cluster, prod-10. In another cluster, grant read permission on /a"
        );
    }

    #[test]
    fn texts_of_users_keep_hidden_names() {
        for text in [
            "Synced to 0123456789ab \"Fix what failed in prod-1, for stage prod\"",
            "  ~ /prod/prod-1: mode = \"prod\" → prod-1",
            "the commit was rejected by ada: not for prod, ä prod-1",
        ] {
            assert_eq!(concealed(text), text);
        }
        let output = phrase!("{}", Phrase::quotation("the commit failed in prod-1"));
        assert_eq!(hidden().phrase(&output), output);
    }
}
