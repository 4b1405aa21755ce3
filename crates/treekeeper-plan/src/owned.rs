//! The znodes that `[ownership]` leaves to applications, where a plan has no change although the files differ.

use treekeeper_model::{
    DesiredTree, LiveTree, NodeId, OwnershipRule, Share, SharedBytes, ZnodePath, has_defined_data,
};

use super::{Change, Plan, SpareReason};

/// The differences that a plan omits because applications own the znodes.
#[derive(Clone, Debug, Default)]
pub struct OwnedDifferences {
    /// The writes that would make `create_only` znodes match their files.
    pub differing: Vec<Change>,
    /// The deletions of the znodes that no file defines, and that are kept because they are or contain `create_only` or
    /// ignored znodes. Ignored znodes are not listed.
    pub undefined: Vec<Change>,
    /// The ignored znodes that the files define, and that are therefore not compared.
    pub ignored: Vec<ZnodePath>,
}

impl OwnedDifferences {
    /// Returns the differences that `plan` omits.
    pub fn of(desired: &DesiredTree, live: &LiveTree, plan: &Plan) -> OwnedDifferences {
        let mut owned = OwnedDifferences::default();
        for (id, rule) in defined(desired) {
            let path = desired.tree.path(id);
            if rule.share == Share::Ignore {
                owned.ignored.push(path);
            } else if let Some(found) = live.find(&path).map(|found| live.content(found))
                && !found.is_unread()
                && differs(desired, id, &found.data)
            {
                owned
                    .differing
                    .push(Change::set(path, desired.tree.content(id).data.clone(), found));
            }
        }

        // The files no longer define these subtrees, which were spared for the owned znodes in them.
        for top in plan
            .spared
            .iter()
            .filter(|spared| spared.reason == SpareReason::HoldsOwned)
        {
            owned.undefined.extend(undefined(desired, live, plan, &top.path));
        }
        owned
    }
}

/// Returns the znodes of the files that are `create_only` or ignored, each with its rule, in the order of their paths.
pub fn defined(desired: &DesiredTree) -> Vec<(NodeId, &OwnershipRule)> {
    let tree = &desired.tree;
    let mut found = Vec::new();
    let mut open = vec![(tree.root(), desired.ownership.at(&ZnodePath::root()))];
    while let Some((id, lookup)) = open.pop() {
        let rule = lookup.rule().filter(|rule| rule.share >= Share::CreateOnly);
        found.extend(rule.map(|rule| (id, rule)));
        if rule.is_some() || lookup.can_match_below() {
            open.extend(
                tree.children(id)
                    .rev()
                    .map(|child| (child, lookup.child(tree.name(child)))),
            );
        }
    }
    found
}

/// Returns whether `other` differs from a desired znode's data: bytewise for a mounted znode, otherwise after decoding.
pub fn differs(desired: &DesiredTree, id: NodeId, other: &SharedBytes) -> bool {
    let data = &desired.tree.content(id).data;
    data != other && (desired.is_mounted(&desired.tree.path(id)) || !has_defined_data(data, other))
}

/// Returns the deletions of a spared subtree, unless it only exists for its ignored znodes.
fn undefined(desired: &DesiredTree, live: &LiveTree, plan: &Plan, top: &ZnodePath) -> Vec<Change> {
    let mut has_content = plan.changes.iter().any(|change| change.path().is_within(top));
    let mut deletions = Vec::new();
    for id in live.find(top).into_iter().flat_map(|top| live.walk_from(top)) {
        let path = live.path(id);
        let node = live.content(id);
        let share = desired.ownership.share(&path);
        if matches!(share, None | Some(Share::CreateOnly)) && node.ephemeral_owner.is_none() {
            has_content |= share.is_some();
            let version = node.version;
            let czxid = node.czxid;
            deletions.push(Change::Delete { path, version, czxid });
        }
    }
    deletions.retain(|_| has_content);
    deletions
}
