//! The ACL rules that keep captured znodes closed in other clusters, and after a rebuild.

use std::collections::BTreeMap;
use std::iter::successors;
use std::path::Path;

use treekeeper_adoption::Additions;
use treekeeper_adoption::capture::{Capture, WorkingCopy};
use treekeeper_git::SETTINGS_FILE;
use treekeeper_model::acl::{ADMIN, READ};
use treekeeper_model::acl_rules::{ANYONE, AclRule};
use treekeeper_model::{Problem, Subtrees, ZnodePath, file_path};
use treekeeper_report::acl_rules::{ExportedRules, LiveAcls, subtree_glob};

use super::LiveDrift;
use crate::authoring::export_files::acl_sections;
use crate::authoring::repository_file::RepositoryFile;

/// The new znodes that git would give to more readers than they have.
pub(super) struct ClosedZnodes {
    /// Each znode, with the last layer that has a rule for it.
    paths: BTreeMap<ZnodePath, Option<usize>>,
}

impl ClosedZnodes {
    pub(super) fn find(drift: &LiveDrift, layers: &[String], base: &Path) -> Result<ClosedZnodes, Problem> {
        let mut declared = Vec::new();
        for (place, layer) in layers.iter().enumerate() {
            let rules = RepositoryFile::read(&base.join(layer))?.settings.acl_rules;
            declared.extend(rules.iter().map(|rule| (place, rule.clone())));
        }

        let mut paths = BTreeMap::new();
        for znode in drift.znodes.iter().filter(|znode| znode.deployed.is_none()) {
            let path = &znode.path;
            let last = declared
                .iter()
                .rfind(|(_, rule)| rule.paths.iter().any(|glob| glob.matches(path)));
            if needs_rule(path, last.map(|(_, rule)| rule), &drift.acls) {
                paths.insert(path.clone(), last.map(|(place, _)| *place));
            }
        }
        Ok(ClosedZnodes { paths })
    }

    /// Returns the znodes that no rule can name.
    pub(super) fn unnameable(&self) -> Vec<ZnodePath> {
        self.paths
            .keys()
            .filter(|path| subtree_glob(path).is_none())
            .cloned()
            .collect()
    }

    /// Adds the rules of the captured znodes. A rule goes into the layer of its znode's file, so that every cluster
    /// that gets the znode gets the rule, and into a later layer whose own rule would override it.
    pub(super) fn add_rules(
        &self,
        capture: &mut Capture,
        copy: &mut WorkingCopy,
        base: &Path,
        drift: &LiveDrift,
    ) -> Result<(), Problem> {
        let mut by_layer: BTreeMap<usize, Subtrees> = BTreeMap::new();
        for (path, ruled_in) in &self.paths {
            let Some(files) = capture.captured.get_mut(path) else {
                continue;
            };
            let layer = files.first().and_then(|file| copy.layer_of(file));
            let own = copy
                .layers
                .iter()
                .position(|it| Some(it) == layer)
                .unwrap_or_default();
            for place in [own, ruled_in.unwrap_or_default().max(own)] {
                files.insert(file_path::below(&copy.layers[place], SETTINGS_FILE));
                by_layer.entry(place).or_default().insert(path.clone());
            }
        }

        let mut acls = drift.acls.clone();
        acls.0.retain(|path, _| !capture.skipped.contains_key(path));
        for (place, closed) in by_layer {
            let additions = Additions {
                acl_rules: acl_sections(&ExportedRules::of_exceptions(&acls, &closed, &drift.identities))?,
                ..Additions::default()
            };
            let file = RepositoryFile::read(&base.join(&copy.layers[place]))?;
            let name = file_path::below(&copy.layers[place], SETTINGS_FILE);
            capture
                .files
                .insert(name.clone(), Some(file.extended("", &additions)?.into()));
            copy.files.extend(file.bytes.map(|bytes| (name, bytes.into())));
        }
        Ok(())
    }
}

/// Returns whether a new znode with this rule, if any, would get more readers in another cluster.
fn needs_rule(path: &ZnodePath, rule: Option<&AclRule>, acls: &LiveAcls) -> bool {
    let mut ancestors = successors(path.parent(), ZnodePath::parent);
    let closing = rule.filter(|rule| {
        rule.grant
            .get(ANYONE)
            .is_none_or(|granted| granted & (READ | ADMIN) == 0)
    });
    let Some(rule) = closing else {
        // A cluster that is closed from its root down is the matter of its machines' configuration.
        return ancestors.any(|ancestor| acls.is_closed_below(path, &ancestor));
    };

    // A rule for the parent has the parent's readers. Any other rule was written for this znode.
    ancestors.next().is_some_and(|parent| {
        rule.paths.iter().any(|glob| glob.matches(&parent)) && acls.is_closed_below(path, &parent)
    })
}
