//! The names of sequential znodes.

use super::path::ZnodePath;

/// ZooKeeper appends this many digits to the name of a sequential znode.
const SEQUENCE_DIGITS: usize = 10;

/// Returns the name of a sequential znode without its counter.
pub fn sequence_prefix(name: &str) -> Option<&str> {
    let (prefix, counter) = name.split_at_checked(name.len().checked_sub(SEQUENCE_DIGITS)?)?;
    // A counter starts at zero, unlike a date or a phone number.
    (counter.starts_with('0') && counter.bytes().all(|byte| byte.is_ascii_digit())).then_some(prefix)
}

/// Returns the glob of a sequential znode and its siblings. ZooKeeper pads the numbers with zeros, so it also covers
/// future ones.
pub fn sequence_glob(path: &ZnodePath) -> Option<ZnodePath> {
    let prefix = sequence_prefix(path.name())?;
    Some(path.parent()?.join(&format!("{prefix}0*")))
}

/// Returns the item of `ignore` that leaves a znode to an application, with its successors if it is sequential.
pub fn ignore_entry(path: &ZnodePath) -> String {
    // JSON's escapes are valid TOML, and no path has a control character.
    serde_json::Value::from(sequence_glob(path).as_ref().unwrap_or(path).as_str()).to_string()
}
