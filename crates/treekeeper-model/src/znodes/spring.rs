//! The layout of Spring Cloud Zookeeper: `/config/CONTEXT/KEY`, with list items named `name[0]`.

use super::path::ZnodePath;

/// Returns whether a znode is in Spring's default root.
pub fn is_in_root(path: &ZnodePath) -> bool {
    path.names().next() == Some("config")
}

/// Returns each index in a name with the text before it: `a[1].b[0]` has (`a`, `1`) and (`a[1].b`, `0`).
pub fn indexes(name: &str) -> impl Iterator<Item = (&str, &str)> {
    name.match_indices('[').filter_map(|(at, _)| {
        let rest = &name[at + 1..];
        let (index, after) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
        (!index.is_empty() && after.starts_with(']')).then_some((&name[..at], index))
    })
}

/// Returns the path of the outermost list that holds a znode, without an index.
pub fn list_of(path: &str) -> Option<&str> {
    indexes(path).next().map(|(list, _)| list)
}

/// Returns the glob of all items of a list.
pub fn items_of(list: &str) -> String {
    format!("{list}[*]*")
}
