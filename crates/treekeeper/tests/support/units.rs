//! The systemd units in `contrib`, for tests that run their commands without systemd.

use std::fs;
use std::path::PathBuf;

use super::documents::root;

/// Returns the path of `treekeeper-NAME.service`.
pub fn unit(name: &str) -> PathBuf {
    root().join(format!("contrib/systemd/treekeeper-{name}.service"))
}

/// Returns the values of a setting in a unit, in their order.
pub fn settings(name: &str, key: &str) -> Vec<String> {
    let text = fs::read_to_string(unit(name)).unwrap();
    let values = text
        .lines()
        .filter_map(|line| line.strip_prefix(key)?.strip_prefix('='));
    values.map(str::to_owned).collect()
}

/// Returns the arguments with which a unit starts treekeeper.
pub fn start_arguments(name: &str) -> String {
    let command = settings(name, "ExecStart").concat();
    command.strip_prefix("/usr/bin/treekeeper ").unwrap().to_owned()
}
