//! Keeps an application's keys and formatting out of the captured files of `[ownership.json]`.

use super::editor::DriftedZnode;
use crate::model::{DesiredTree, Ownership, SharedBytes, json_object};

/// Returns the drift of a znode in terms of the working copy's file, if it is compared as JSON.
pub(super) fn relative(drifted: &DriftedZnode, ownership: &Ownership, working: &DesiredTree) -> DriftedZnode {
    let Some(keys) = ownership.keys_at(&drifted.path) else {
        return drifted.clone();
    };
    let ours = working
        .tree
        .find(&drifted.path)
        .map(|id| &working.tree.content(id).data);
    let as_file = |data: &SharedBytes| match ours {
        Some(ours) if keys.are_equal(ours, data) => ours.clone(),
        Some(ours) if ours.trim_ascii().contains(&b'\n') => indented(keys.merge(data, ours), ours),
        Some(ours) => keys.merge(data, ours),
        None => keys.merge(data, b""),
    };
    DriftedZnode {
        path: drifted.path.clone(),
        deployed: drifted.deployed.as_ref().map(as_file),
        live: drifted.live.as_ref().map(as_file),
    }
}

/// Returns JSON with one key on each line and the line endings of `file`, unless that would round a number.
fn indented(data: SharedBytes, file: &[u8]) -> SharedBytes {
    let line_end = if file.contains(&b'\r') { "\r\n" } else { "\n" };
    let text = serde_json::from_slice::<serde_json::Value>(&data).map(|value| format!("{value:#}\n"));
    match text {
        Ok(text) if json_object(text.as_bytes()) == json_object(&data) => {
            text.replace('\n', line_end).into_bytes().into()
        }
        _ => data,
    }
}
