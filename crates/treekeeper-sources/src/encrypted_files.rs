//! Which znodes may hold the plaintext of encrypted files, and the related diagnostics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::protect::Glob;
use treekeeper_model::{DesiredTree, FileFinding, SourceFile, listed, printable};
use treekeeper_treefile::Diagnostic;
use treekeeper_treefile::budget::Budget;

use super::encrypted_rule::EncryptedFiles;
use super::leaves::leaves_within;
use super::{DeclaredMount, LayerLimits, Leaf};

/// The znodes that may hold the plaintext of one `[decrypt.NAME]` section.
#[derive(Clone, Debug)]
pub struct Destination {
    pub paths: Vec<Glob>,
    pub allows_world_readable: bool,
}

impl EncryptedFiles {
    /// Returns a warning for each reason why files of a tree were not decrypted.
    pub fn not_compared(rules: &[EncryptedFiles], desired: &DesiredTree) -> Vec<Diagnostic> {
        let mut files: BTreeMap<(&str, &str), BTreeSet<_>> = BTreeMap::new();
        for it in desired.encrypted.values() {
            if let Some(why) = it.plaintext.fault() {
                files
                    .entry((&it.with, why))
                    .or_default()
                    .insert(printable(&it.file));
            }
        }
        let warning = |((with, why), files): ((&str, &str), BTreeSet<_>)| {
            let message = format!(
                "{}: encrypted, not compared: {why}",
                listed(&Vec::from_iter(files), 5)
            );
            let rule = rules.iter().rfind(|rule| rule.with == with)?;
            Some(Diagnostic {
                code: Code::NOT_COMPARED,
                ..rule.fault(&message, "only the machine that syncs needs the decryption key")
            })
        };
        files.into_iter().filter_map(warning).collect()
    }

    /// Returns an error about one of the section's files.
    pub(super) fn fault(&self, message: &str, help: &str) -> Diagnostic {
        Diagnostic::new(Code::ENCRYPTED_FILE, printable(message), self.declared.clone()).with_help(help)
    }

    /// Returns the error for a plaintext that the machine configuration does not allow at `place`.
    pub(super) fn not_allowed(&self, file: &str, place: &str) -> Diagnostic {
        let message = format!(
            "{file} would be decrypted into {place}, which `paths` in [decrypt.{}] does not allow",
            self.with
        );
        self.fault(
            &message,
            "move the file, or add the znode to `paths` in the machine configuration",
        )
    }

    /// Returns the reason why nothing is decrypted on a machine that lacks the `[decrypt.NAME]` section.
    pub(super) fn unknown(&self) -> String {
        format!(
            "the machine configuration has no [decrypt.{}]",
            printable(&self.with)
        )
    }

    /// Returns the keys of a plaintext, and its findings. No message names a key: the file may be any secret that a
    /// committer has moved here.
    pub(super) fn checked_leaves(
        &self,
        declared: &DeclaredMount,
        plaintext: &[u8],
        destination: &Destination,
        limits: &LayerLimits,
        budget: &Budget,
    ) -> Result<(Vec<Leaf>, Vec<FileFinding>), Box<Diagnostic>> {
        let file = &declared.mount.from;
        let at = &declared.mount.at;
        let source = Arc::new(SourceFile {
            name: self.plain_name(file).to_owned(),
            bytes: plaintext.to_vec(),
        });
        let found = leaves_within(&source, &declared.mount, limits, budget).map_err(|found| {
            let first = found
                .first()
                .map(|it| format!(" on line {} [{}]", it.place().0, it.code));
            let message = format!(
                "the plaintext of {file} has an error{}",
                first.unwrap_or_default()
            );
            self.fault(
                &message,
                "decrypt the file and correct the error; check that the format's extension precedes the \
                 encryption suffix in the file name",
            )
        })?;

        // A program that fails silently must not delete every key.
        if plaintext.trim_ascii().is_empty() {
            let message = format!("the plaintext of {file} is empty");
            return Err(Box::new(
                self.fault(&message, "to define no keys, encrypt a comment or `{}`"),
            ));
        }

        // Any line is a key in this format, so a bare password would become the name of a znode.
        if source.name.to_lowercase().ends_with(".properties")
            && found.leaves.iter().any(|it| it.text.trim_matches('=').is_empty())
        {
            let message = format!("the plaintext of {file} has a key without a value");
            return Err(Box::new(self.fault(
                &message,
                "give each key a value; keys become znode names, which are not secret",
            )));
        }

        // Every key must become a znode that is allowed to hold this decryption program's plaintext.
        let is_allowed = |leaf: &Leaf| destination.paths.iter().any(|glob| glob.matches(&leaf.znode(at)));
        if !found.leaves.iter().all(is_allowed) {
            return Err(Box::new(self.not_allowed(file, &format!("a znode below {at}"))));
        }

        let mut misreadings = found.misreadings;
        for finding in &mut misreadings {
            let code = finding.code;
            finding.message = format!(
                "the plaintext of {} would be misread; validate a decrypted copy [{code}]",
                printable(file)
            );
        }
        Ok((found.leaves, misreadings))
    }
}
