//! The ACL rules that keep captured znodes closed in other clusters, and after a rebuild.

use std::collections::BTreeMap;
use std::path::Path;

use treekeeper_core::adoption::Additions;
use treekeeper_core::report::acl_rules::{ExportedRules, KnownIdentities, LiveAcls};
use treekeeper_model::acl::{ADMIN, READ};
use treekeeper_model::acl_rules::{ANYONE, AclRule};
use treekeeper_model::{Subtrees, ZnodePath, file_path};
use treekeeper_sources::capture::{Capture, WorkingCopy};

use crate::authoring::export_files::acl_sections;
use crate::authoring::repository_file::RepositoryFile;
use crate::git::SETTINGS_FILE;
use crate::problem::Problem;

/// Adds a rule for each captured znode that would inherit an open ACL instead of its closed one. The rule goes into the
/// layer of the znode's file, so that every cluster that gets the znode gets the rule.
///
/// `acls` has the ACLs of the new znodes and of their parents.
pub(super) fn add(
    capture: &mut Capture,
    copy: &mut WorkingCopy,
    base: &Path,
    acls: &LiveAcls,
    identities: &KnownIdentities,
) -> Result<(), Problem> {
    let mut declared = Vec::new();
    for layer in &copy.layers {
        declared.extend_from_slice(&RepositoryFile::read(&base.join(layer))?.settings.acl_rules);
    }

    let mut by_layer: BTreeMap<String, Subtrees> = BTreeMap::new();
    for (path, files) in &mut capture.captured {
        if !acls.is_closed_below_open_parent(path) || is_closed_by(&declared, path) {
            continue;
        }
        let layer = files.first().and_then(|file| copy.layer_of(file));
        let layer = layer.or(copy.layers.last()).cloned().unwrap_or_default();
        files.insert(file_path::below(&layer, SETTINGS_FILE));
        by_layer.entry(layer).or_default().insert(path.clone());
    }

    for (layer, closed) in by_layer {
        let additions = Additions {
            acl_rules: acl_sections(&ExportedRules::of_exceptions(acls, &closed, identities))?,
            ..Additions::default()
        };
        let file = RepositoryFile::read(&base.join(&layer))?;
        let name = file_path::below(&layer, SETTINGS_FILE);
        capture
            .files
            .insert(name.clone(), Some(file.extended("", &additions)?.into()));
        copy.files.extend(file.bytes.map(|bytes| (name, bytes.into())));
    }
    Ok(())
}

/// Returns whether the rule for a znode keeps anonymous clients from reading it.
fn is_closed_by(rules: &[AclRule], path: &ZnodePath) -> bool {
    let rule = rules
        .iter()
        .rfind(|rule| rule.paths.iter().any(|glob| glob.matches(path)));
    rule.is_some_and(|rule| {
        rule.grant
            .get(ANYONE)
            .is_none_or(|granted| granted & (READ | ADMIN) == 0)
    })
}
