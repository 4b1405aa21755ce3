//! Parses znode paths that a user typed.

use treekeeper_model::{Problem, ZnodePath, quoted};

/// Parses a path that a user typed. Repeated and trailing slashes are dropped, as zc.zk's client does.
///
/// # Errors
/// Fails if the path is invalid.
pub fn znode_path(text: &str) -> Result<ZnodePath, Problem> {
    ZnodePath::parse(&collapsed(text)?).map_err(|error| wrong(text, &error))
}

/// Returns an absolute path without repeated and trailing slashes.
fn collapsed(text: &str) -> Result<String, Problem> {
    let names: Vec<&str> = absolute(text)?
        .split('/')
        .filter(|name| !name.is_empty())
        .collect();
    Ok(format!("/{}", names.join("/")))
}

/// Parses the path of a live znode, whose name may be one that no file could define.
///
/// # Errors
/// Fails if the path is invalid.
pub fn live_path(text: &str) -> Result<ZnodePath, Problem> {
    ZnodePath::parse_live(&collapsed(text)?).map_err(|error| wrong(text, &error))
}

/// Checks a path that may contain `.` and `..`.
///
/// # Errors
/// Fails if the path is not absolute.
pub fn absolute(text: &str) -> Result<&str, Problem> {
    if text.starts_with('/') {
        Ok(text)
    } else {
        Err(wrong(text, &"it does not start with /"))
    }
}

fn wrong(text: &str, why: &dyn std::fmt::Display) -> Problem {
    Problem::usage(format!("{} is not a valid znode path: {why}", quoted(text)))
}
