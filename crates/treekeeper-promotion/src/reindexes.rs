//! What an approver learns about the reindexes of the earlier stages. They hold no commit back.

use treekeeper_model::{NAMED_BRIEF_MAX, Phrase, Revision, phrase};

use super::facts::{Facts, Member};

impl Facts {
    /// Returns a warning for each stage before this one that owes a reindex; safe to print.
    pub fn reindex_warnings(&self, stage: usize) -> Vec<Phrase> {
        let mut warnings = Vec::new();
        for earlier in 0..stage {
            let mut owed = Vec::new();
            for member in self.members_of(earlier) {
                let collections = member.health.reindexes.iter();
                owed.extend(collections.map(|name| {
                    if member.name == self.stages[earlier].name {
                        phrase!("{}", name)
                    } else {
                        phrase!("{} in {}", name, Phrase::clusters(&[&member.name]))
                    }
                }));
            }
            if owed.is_empty() {
                continue;
            }

            let stage = &self.stages[earlier];
            let mut warning = phrase!("{} has not finished its reindex", Phrase::stage(&stage.name));
            if !stage.is_hidden {
                let more = owed.len().saturating_sub(NAMED_BRIEF_MAX);
                warning = phrase!(
                    "{} of {}",
                    warning,
                    Phrase::joined(owed.iter().take(NAMED_BRIEF_MAX), ", ")
                );
                if more > 0 {
                    warning = phrase!("{} and {} more", warning, more);
                }
            }
            warnings.push(self.hidden_names().phrase(&warning).printable());
        }
        warnings
    }

    /// Returns the note that no earlier stage owes a reindex, if the changes up to this commit have caused one there.
    pub fn reindex_note(&self, stage: usize, commit: &Revision) -> Option<String> {
        let is_coming = |changed: &Revision| {
            let mut members = self.members_of(stage);
            !self.branch.is_newer(changed, Some(commit))
                && members.any(|member| self.branch.is_newer(changed, member.current()))
        };
        let had_reindex = |member: &Member| {
            let mut verdicts = member.health.ledger.verdicts.iter();
            verdicts.any(|verdict| verdict.watch.has_reindex && is_coming(&verdict.commit))
        };

        let earlier = Vec::from_iter((0..stage).flat_map(|earlier| self.members_of(earlier)));
        let is_done = |member: &&Member| member.unavailable.is_none() && member.health.reindexes.is_empty();
        (earlier.iter().all(is_done) && earlier.into_iter().any(had_reindex))
            .then(|| "the earlier stages no longer owe a reindex".to_owned())
    }
}
