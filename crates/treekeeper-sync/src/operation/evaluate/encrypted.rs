//! Encrypted files in an operation: the znodes that are secret, and the behavior without the key.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::remedy::Fix;
use treekeeper_model::{
    Bump, DesiredNode, DesiredTree, Failure, Ownership, OwnershipRule, RuleSource, SecretPaths, Share, Tree,
    printable,
};
use treekeeper_plan::{Change, Plan, TreeDigest};
use treekeeper_secrets::Ciphertext;

use super::{Deployment, Evaluated};
use crate::operation::read::Reading;
use crate::operation::run::{End, Run};
use crate::operation::{Mode, Receipt};

/// The maximum number of reasons for missing plaintext that a plan lists.
const REASONS_MAX: usize = 5;

/// Returns the digest in the state if the commit only encrypts the deployed files anew, which only their plaintext shows.
pub(crate) async fn reencrypted_digest(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    commit: &mut Evaluated,
) -> Result<Option<String>, End> {
    let new = Arc::clone(&commit.files.desired);
    let deployed = reading.cluster.deployed();
    let may_be_same =
        reading.operation.options.bump == Bump::Tree && !new.encrypted.is_empty() && new.is_decrypted();
    if !may_be_same || deployed.is_none() {
        return Ok(None);
    }

    if let Some(unread) = commit.deployment(reading).first_unread(reading.cluster.current()) {
        commit.read_earlier(run, reading, unread).await?;
    }
    let is_same = commit
        .deployment(reading)
        .deployed_tree()
        .is_some_and(|old| is_reencrypted(old, &new));
    let state = reading
        .cluster
        .known_state()
        .filter(|state| is_same && state.commit == deployed);
    Ok(state.and_then(|state| state.tree_sha256.clone()))
}

impl Deployment<'_> {
    /// Returns the znodes that hold decrypted data now, or will after this operation, or ever did.
    pub(crate) fn secret_paths(&self) -> SecretPaths {
        let mut paths = self.cluster.state.decrypted();
        let trees = [self.desired].into_iter().chain(self.earlier.all_read());
        paths.add(trees.flat_map(|tree| &*tree.encrypted));
        paths
    }

    /// Returns the globs of the znodes whose desired data are unknown, or whose live data are: a snapshot has none.
    pub fn uncompared(&self, tree: &DesiredTree) -> Vec<String> {
        let all = tree.encrypted.iter();
        let unknown = all.filter(|(_, it)| self.redaction.is_some() || it.plaintext.fault().is_some());
        unknown.map(|(path, it)| it.glob(path)).collect()
    }

    /// Returns a tree in which the uncompared znodes are only created, and never changed or deleted.
    pub(crate) fn without_uncompared(&self, mut tree: DesiredTree) -> DesiredTree {
        let rule =
            |glob: &String| OwnershipRule::parse(glob, Share::CreateOnly, RuleSource::Configuration).ok();
        let rules: Vec<_> = self.uncompared(&tree).iter().filter_map(rule).collect();
        if !rules.is_empty() {
            tree.ownership = tree.ownership.with(&Ownership::new(rules));
        }
        tree
    }

    /// Returns a failure if the plan would replace decrypted data with ciphertext, in the same znode or in a
    /// new sibling. That happens when an encrypted file no longer matches an `[[encrypted]]` rule.
    pub(crate) fn replaces_decrypted(&self, plan: &Plan) -> Option<Failure> {
        let desired = self.desired;
        let decrypted = self.cluster.state.decrypted();
        if decrypted.is_empty() {
            return None;
        }

        // A renamed file appears in the plan as a deletion and a creation below the same parent.
        let is_deleted = |change: &&Change| change.data().is_none() && decrypted.has(change.path());
        let deleted = plan.changes.iter().filter(is_deleted).map(Change::path);
        let deleted: BTreeMap<_, _> = deleted.map(|path| (path.parent(), path)).collect();
        let (path, replaced, program) = plan.changes.iter().find_map(|change| {
            let replaced = match change {
                Change::Set { path, old, .. } if decrypted.has(path) && Ciphertext::find(old).is_none() => {
                    path
                }
                Change::Create { path, .. } => deleted.get(&path.parent())?,
                _ => return None,
            };
            let data = change.data()?;
            if desired.encrypted.contains_key(change.path()) {
                return None;
            }
            Some((change.path(), replaced, Ciphertext::find(data)?.0))
        })?;

        let message = format!(
            "the file for {path} is encrypted with {program} but matches no [[encrypted]] rule, so its \
             ciphertext would replace the decrypted data in {replaced}"
        );
        let failure = Failure::new(printable(&message)).with_code(Code::REPLACES_DECRYPTED);
        Some(
            failure
                .with_hint("if the file was renamed, correct `files` and `suffix` in its [[encrypted]] rule"),
        )
    }

    /// Returns why a sync fails without the plaintext of a file; a plan only warns.
    pub(crate) fn lacks_plaintext(&self, receipt: &mut Receipt) -> Option<Failure> {
        let desired = self.desired;
        let faults = desired.encrypted.values().rev();
        let faults: BTreeMap<&str, &str> = faults
            .filter_map(|it| Some((it.plaintext.fault()?, &*it.file)))
            .collect();
        let mut messages = faults
            .iter()
            .map(|(why, file)| format!("{} cannot be decrypted: {why}", printable(file)));

        if self.options.mode != Mode::Plan {
            return Some(
                Failure::new(messages.next()?)
                    .with_code(Code::NOT_DECRYPTED)
                    .with_remedy(Fix::ConfigureDecryption),
            );
        }
        // Against a base, nothing is decrypted, and the caller names the files that differ.
        if self.is_against_base() {
            return None;
        }
        for message in messages.take(REASONS_MAX) {
            receipt.warn_once(format!(
                "encrypted, not compared: {message} [{}]",
                Code::NOT_COMPARED
            ));
        }
        None
    }
}

/// Returns whether two commits differ in nothing but how their files are encrypted.
fn is_reencrypted(old: &DesiredTree, new: &DesiredTree) -> bool {
    let without_nodes = |tree: &DesiredTree| {
        TreeDigest::of(&DesiredTree {
            tree: Tree::new(DesiredNode::default()),
            ..tree.clone()
        })
    };
    old.encrypted.keys().eq(new.encrypted.keys())
        && old.encrypted != new.encrypted
        && old.tree.len() == new.tree.len()
        && new.tree.changed_since(&old.tree).is_empty()
        && without_nodes(old).force() == without_nodes(new).force()
}
