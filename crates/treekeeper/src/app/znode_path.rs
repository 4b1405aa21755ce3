//! Znode paths as typed by a user.

use treekeeper_core::model::{ZnodePath, quoted};

use super::problem::Problem;

/// Returns the path that a user typed; repeated and trailing slashes are dropped, as by the original's
/// client.
///
/// # Errors
/// What is wrong with it.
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

/// Returns the path of a znode that somebody wants to see: its name may be one that no file could define.
///
/// # Errors
/// What is wrong with it.
pub fn live_path(text: &str) -> Result<ZnodePath, Problem> {
    ZnodePath::parse_live(&collapsed(text)?).map_err(|error| wrong(text, &error))
}

/// Returns the path of a managed root: a top-level znode, such as `/kafka`, or a mount, such as `/configs/shop`.
///
/// # Errors
/// A path that is wrong, or the root.
pub fn managed_root(text: &str) -> Result<ZnodePath, Problem> {
    let path = znode_path(text)?;
    match path.is_root() {
        false => Ok(path),
        true => Err(Problem::usage(format!(
            "{} is neither a top-level znode, such as /kafka, nor a mount",
            quoted(text)
        ))),
    }
}

/// Checks a path that may contain `.` and `..`.
///
/// # Errors
/// A path that is not absolute.
pub fn absolute(text: &str) -> Result<&str, Problem> {
    match text.starts_with('/') {
        true => Ok(text),
        false => Err(wrong(text, &"it does not start with /")),
    }
}

fn wrong(text: &str, why: &dyn std::fmt::Display) -> Problem {
    Problem::usage(format!("{} is not a valid znode path: {why}", quoted(text)))
}
