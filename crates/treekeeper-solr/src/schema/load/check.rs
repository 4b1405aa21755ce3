//! The faults that a plan leaves in one configset, and those among them that may block it.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::code::Code;
use treekeeper_model::{Affected, DesiredTree, FileFinding, Fingerprint, Phrase, ZnodePath, printable};

use super::{Inspection, KnownFaults, UsedConfigset};
use crate::configsets::ConfigsetUsers;
use crate::documents::Documents;
use crate::rules::CheckRules;
use crate::schema::finding::{Effect, FindingKind, SchemaChange, SchemaFinding};
use crate::xml::{FileSet, path_of};

/// The faults of a planned configset.
#[derive(Debug)]
pub struct LoadCheck {
    /// Whether Solr gives its own verdict after the write. Only the faults that it would not report may then block.
    pub(crate) is_reloaded: bool,
    configset: ZnodePath,
    inspection: Inspection,
    live: FileSet,
    faults: Vec<Fault>,
}

#[derive(Debug)]
struct Fault {
    change: SchemaChange,
    /// Whether the plan writes the fault, which the live files do not have.
    is_written: bool,
    blocks: bool,
}

impl LoadCheck {
    /// Finds the faults of the planned files; `None` if there are none, or if the plan deploys no commit.
    pub(crate) fn of(
        configset: &ZnodePath,
        [live, planned]: [&Documents; 2],
        users: &ConfigsetUsers,
        rules: &CheckRules<'_>,
    ) -> Option<LoadCheck> {
        let desired = rules.desired?;
        let is_removed = FileSet::of_desired(desired, configset).0.is_empty();
        let files = live.files.0.keys().chain(planned.files.0.keys());
        let secret = files.filter(|file| rules.secret.has(&path_of(configset, file)));
        let inspection = Inspection {
            variants: users.variants(),
            secret: secret.cloned().collect(),
            is_removable: is_removed || rules.allows_removal(configset),
            in_use: (!users.collections.is_empty()).then(|| UsedConfigset {
                path: configset.clone(),
                ownership: desired.ownership.clone(),
            }),
        };

        let found = inspection.faults(planned, live);
        if found.is_empty() {
            return None;
        }
        let older = KnownFaults::of(&inspection.faults(live, live));
        let faults = found.into_iter().map(|change| Fault {
            is_written: !older.may_include(&change),
            blocks: false,
            change,
        });
        Some(LoadCheck {
            is_reloaded: false,
            configset: configset.clone(),
            faults: faults.collect(),
            live: live.files.clone(),
            inspection,
        })
    }

    /// Returns the faults that block if the commit introduces them.
    pub fn candidates(&self) -> Vec<FileFinding> {
        let candidates = self
            .faults
            .iter()
            .filter(|fault| fault.may_block(self.is_reloaded));
        candidates.map(|fault| self.finding_of(&fault.change)).collect()
    }

    /// Returns the [`LoadCheck::candidates`] that an earlier commit has too.
    pub fn candidates_in(&self, earlier: &DesiredTree) -> Vec<FileFinding> {
        let versions = [FileSet::of_desired(earlier, &self.configset), self.live.clone()];
        let [earlier, live] = versions.map(|files| Documents::of(files, &self.inspection.variants));
        // A commit without the configset has deleted none of its files.
        if earlier.files.0.is_empty() {
            return Vec::new();
        }

        let older = KnownFaults::of(&self.inspection.faults(&earlier, &live));
        self.faults
            .iter()
            .filter(|fault| fault.may_block(self.is_reloaded) && older.may_include(&fault.change))
            .map(|fault| self.finding_of(&fault.change))
            .collect()
    }

    /// Takes one verdict for each of the [`LoadCheck::candidates`], which says whether it blocks.
    pub fn block(&mut self, verdicts: &mut impl Iterator<Item = bool>) {
        for fault in &mut self.faults {
            fault.blocks = fault.may_block(self.is_reloaded) && verdicts.next() == Some(true);
        }
    }

    /// Returns whether the plan writes a fault, which also explains why parts of the configset cannot be judged.
    pub(in crate::schema) fn has_written_fault(&self) -> bool {
        self.faults.iter().any(|fault| fault.is_written)
    }

    /// Returns whether a written fault explains a change. A broken index stays a finding unless that fault blocks.
    pub(in crate::schema) fn explains(&self, change: &SchemaChange) -> bool {
        self.faults.iter().filter(|fault| fault.is_written).any(|fault| {
            let may_replace = fault.blocks || change.effect.kind() != FindingKind::Index;
            change.effect == Effect::Unknown || (fault.change.subject == change.subject && may_replace)
        })
    }

    /// Returns the findings, those that block first. `names` stands for the `collections` in a sentence.
    pub(in crate::schema) fn findings(&self, collections: &[String], names: &[Phrase]) -> Vec<SchemaFinding> {
        let mut groups = BTreeMap::<_, BTreeSet<_>>::new();
        for Fault { change, blocks, .. } in &self.faults {
            let group = groups.entry((!blocks, change.effect, &change.cause));
            group.or_default().insert(change.subject.clone());
        }

        let mut findings = Vec::new();
        for ((is_warning, effect, cause), subjects) in groups {
            let fields = Vec::from_iter(subjects);
            let harm = effect.sentence(fields.len(), None, names);

            findings.push(SchemaFinding {
                collections: collections.to_vec(),
                blocks: !is_warning,
                ..SchemaFinding::new(&self.configset, effect, fields, cause.clone(), harm)
            });
        }
        findings
    }

    fn finding_of(&self, change: &SchemaChange) -> FileFinding {
        let identity = (&self.configset, &change.subject, &change.cause);
        FileFinding {
            code: Code::UNLOADABLE,
            message: printable(&format!("{}: {}", change.subject, change.cause)).into_owned(),
            affects: Affected::Subtree(self.configset.clone()),
            fingerprint: Fingerprint::new(identity, identity),
        }
    }
}

impl Fault {
    fn may_block(&self, is_reloaded: bool) -> bool {
        self.is_written && !(is_reloaded && self.change.effect == Effect::FailsToLoad)
    }
}
