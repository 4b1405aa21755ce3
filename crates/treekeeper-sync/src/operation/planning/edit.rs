//! The plan of a manual edit: `import`, `set` and `ln`.
//!
//! Edits use the same planner, lock and fence as a sync, and never mark `/hosts`.

use treekeeper_model::code::Code;
use treekeeper_model::remedy::Fix;
use treekeeper_model::{
    Failure, LiveNode, LiveTree, NodeData, SharedBytes, Text, Value, ZnodePath, decode_verbatim, encode,
    printable,
};
use treekeeper_plan::{self as plan, Change, DiffOptions, Plan, nested_cluster_markers};

use crate::operation::types::denial;
use crate::operation::{Edit, EditOptions, Scope};

/// Returns the plan of an edit.
pub(crate) fn plan(options: &EditOptions, live: &LiveTree) -> Result<Plan, Failure> {
    match &options.edit {
        Edit::Tree(graft, trim) => {
            let diff_options = DiffOptions {
                base: options.base.clone(),
                trim: *trim,
                live_parents: graft.live_parents.clone(),
                ..DiffOptions::default()
            };
            Ok(plan::diff(&graft.desired, live, &diff_options))
        }
        Edit::Properties(changes) => with_properties(&options.base, changes, live),
        Edit::Restore(restore) => super::restore::plan(restore, live),
        Edit::Bytes(data) => {
            let node = readable(&options.base, live)?;
            Ok(with_data(&options.base, node, data.clone(), node.data == *data))
        }
    }
}

/// Returns the znodes to read for the plan of an edit.
pub(crate) fn scope(options: &EditOptions) -> Scope {
    match &options.edit {
        Edit::Tree(graft, _) => {
            let tree = &graft.desired.tree;
            let children = tree.children(tree.root());
            Scope::new(
                children
                    .map(|child| options.base.join(tree.name(child)))
                    .collect(),
                vec![options.base.clone()],
            )
        }
        Edit::Restore(restore) => super::restore::scope(&restore.znodes),
        Edit::Properties(_) | Edit::Bytes(_) => Scope::new(
            Vec::new(),
            // The siblings of a `hosts` znode show whether it belongs to another cluster.
            [options.base.clone()]
                .into_iter()
                .chain(nested_cluster_markers(&options.base))
                .collect(),
        ),
    }
}

fn missing(path: &ZnodePath) -> Failure {
    Failure::new(format!(
        "there is no znode {}",
        treekeeper_model::printable(path.as_str())
    ))
    .with_code(Code::NO_NODE)
    .with_remedy(Fix::CreateZnode)
}

/// Applications read the text as it is: with a property beside it, it would be one value of a JSON object.
fn not_properties(path: &ZnodePath) -> Failure {
    Failure::new(format!(
        "{} contains text, not properties",
        printable(path.as_str())
    ))
    .with_code(Code::NOT_PROPERTIES)
    .with_remedy(Fix::SetAsText)
}

/// Returns the plan that changes these properties of one node, the root included, and nothing else.
fn with_properties(path: &ZnodePath, changes: &[(Text, Value)], live: &LiveTree) -> Result<Plan, Failure> {
    let node = readable(path, live)?;
    let found = decode_verbatim(&node.data);
    if matches!(&found, NodeData::Raw(data) if !data.is_empty())
        && changes.iter().any(|(key, _)| *key != "string_value")
    {
        return Err(not_properties(path));
    }

    let mut properties = found.into_properties();
    for (key, value) in changes {
        properties.set(key.clone(), value.clone());
    }
    let shown = treekeeper_model::printable(path.as_str());
    let data = encode(&properties).map_err(|error| Failure::new(format!("cannot set {shown}: {error}")))?;
    let is_same = decode_verbatim(&data) == decode_verbatim(&node.data);
    Ok(with_data(path, node, data.into(), is_same))
}

/// Returns the node to edit.
fn readable<'a>(path: &ZnodePath, live: &'a LiveTree) -> Result<&'a LiveNode, Failure> {
    let node = live.content(live.find(path).ok_or_else(|| missing(path))?);
    if node.is_unread() {
        Err(denial::unread(std::slice::from_ref(path)))
    } else {
        Ok(node)
    }
}

/// Returns the plan that gives one node these data, unless they are the same.
fn with_data(path: &ZnodePath, node: &LiveNode, data: SharedBytes, is_same: bool) -> Plan {
    let mut plan = Plan {
        managed: 1,
        unchanged: usize::from(is_same),
        ..Plan::default()
    };
    if !is_same {
        plan.changes.push(Change::set(path.clone(), data, node));
    }
    plan
}
