//! Keeps an application's keys and formatting out of the captured files of `[ownership.json]`.

use treekeeper_model::{DesiredTree, Ownership, SharedBytes, json_layout, json_object};

use super::editor::DriftedZnode;

/// Returns the drift of a znode in terms of the working copy's file, if it is compared as JSON.
pub(super) fn relative(drifted: &DriftedZnode, ownership: &Ownership, working: &DesiredTree) -> DriftedZnode {
    let Some(keys) = ownership.keys_at(&drifted.path) else {
        return drifted.clone();
    };
    let ours = working.data_at(&drifted.path);
    let as_file = |data: &SharedBytes| match ours {
        Some(ours) if keys.are_equal(ours, data) => ours.clone(),
        _ => in_layout_of(ours, keys.merge(data, ours.map_or(b"", |ours| ours))),
    };
    DriftedZnode {
        path: drifted.path.clone(),
        deployed: drifted.deployed.as_ref().map(as_file),
        live: drifted.live.as_ref().map(as_file),
    }
}

/// Returns JSON in the layout of its file, or indented if there is none yet.
fn in_layout_of(file: Option<&SharedBytes>, data: SharedBytes) -> SharedBytes {
    match file
        .and_then(|file| json_layout::updated(file, &data))
        .or_else(|| json_layout::indented(&data))
    {
        // Duplicate keys could change the meaning.
        Some(text) if json_object(text.as_bytes()) == json_object(&data) => text.into_bytes().into(),
        _ => data,
    }
}
