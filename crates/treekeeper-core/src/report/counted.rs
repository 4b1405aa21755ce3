//! Counts with their nouns.

/// Returns `1 file`, `2 files`.
pub fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Returns `, 2 ACLs`, to follow other counts; nothing if there are none.
pub fn and_acls(count: usize) -> String {
    match count {
        0 => String::new(),
        count => format!(", {}", counted(count, "ACL")),
    }
}
