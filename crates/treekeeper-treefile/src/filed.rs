//! Values that an export writes to separate files: long texts and binary data.

use std::collections::BTreeMap;

use treekeeper_model::{NODE_DATA_FILE, SharedBytes, Text, Value, ZnodePath};

/// A multi-line text is kept in the tree file up to this size, and a single line up to `LINE_BYTES_MAX`.
const LINES_BYTES_MAX: usize = 60;
const LINE_BYTES_MAX: usize = 1_000;
/// The longest name of a file.
const NAME_BYTES_MAX: usize = 255;

/// The value files of an export, by their paths.
#[derive(Debug, Default)]
pub(super) struct ValueFiles(BTreeMap<String, SharedBytes>);

impl ValueFiles {
    /// Adds the value of a property and returns its path; `None` if the value can stay in the tree file, or if no file
    /// can have the name.
    pub(super) fn add(
        &mut self,
        znode: &ZnodePath,
        has_children: bool,
        key: &Text,
        value: &Value,
    ) -> Option<String> {
        let bytes = match value {
            Value::Bytes(bytes) => &**bytes,
            Value::String(text) => text.as_str()?.as_bytes(),
            _ => return None,
        };

        let bytes_max = match memchr::memchr(b'\n', bytes) {
            Some(_) => LINES_BYTES_MAX,
            None => LINE_BYTES_MAX,
        };
        if bytes.len() <= bytes_max && std::str::from_utf8(bytes).is_ok() {
            return None;
        }

        let znode = znode.as_str().trim_start_matches('/');
        // `string_value` is the znode's raw data, so its file is named as it would be in a mount.
        let path = match key.as_str()? {
            "string_value" if has_children => format!("{znode}/{NODE_DATA_FILE}"),
            "string_value" => znode.to_owned(),
            key if key.contains('/') => return None,
            key => format!("{znode}.{key}"),
        };

        // The names must be portable, and the path must not collide with an earlier file or directory.
        let is_free = path.trim_end_matches(NODE_DATA_FILE).split('/').all(is_plain) && self.has_room(&path);
        if !is_free {
            return None;
        }
        self.0.insert(path.clone(), bytes.into());
        Some(path)
    }

    /// Returns whether neither this path nor a directory of it is a file, and the path is no directory.
    fn has_room(&self, path: &str) -> bool {
        let directories = path.match_indices('/').map(|(end, _)| &path[..end]);
        let mut taken = directories.chain([path]);
        let below = format!("{path}/");
        let next = self.0.range(below.clone()..).next();
        !taken.any(|path| self.0.contains_key(path))
            && !next.is_some_and(|(next, _)| next.starts_with(&below))
    }

    /// Returns the files in the order of their paths.
    pub(super) fn into_files(self) -> Vec<(String, SharedBytes)> {
        self.0.into_iter().collect()
    }
}

/// Returns whether every file system and git keep a file of this name as it is.
fn is_plain(name: &str) -> bool {
    let is_kept = |it: char| it.is_ascii_alphanumeric() || matches!(it, '.' | '_' | '-' | '+' | '@' | ',');
    !name.starts_with('.') && name.len() <= NAME_BYTES_MAX && name.chars().all(is_kept)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_or_binary_value_gets_a_unique_file_or_remains_inline() {
        let mut filed = ValueFiles::default();
        let long = Value::String(Text::from("line\n".repeat(20)));
        let mut add = |znode: &str, has_children: bool, key: &str| {
            let znode = ZnodePath::parse(znode).unwrap();
            filed
                .add(&znode, has_children, &Text::from(key), &long)
                .unwrap_or_default()
        };
        assert_eq!(add("/a/b", false, "string_value"), "a/b");
        assert_eq!(add("/a", true, "string_value"), "a/.znode-data");
        assert_eq!(add("/a", true, "schema"), "a.schema");
        assert_eq!(add("/a.schema", false, "string_value"), "");
        assert_eq!(add("/a.schema/x", false, "string_value"), "");
        assert_eq!(add("/c/x", false, "string_value"), "c/x");
        assert_eq!(add("/c", false, "string_value"), "");
        assert_eq!(add("/.git", false, "string_value"), "");
        assert_eq!(add("/d", false, "a/b"), "");
        let add = |value: &Value| {
            let znode = ZnodePath::parse("/x").unwrap();
            ValueFiles::default().add(&znode, false, &Text::from("string_value"), value)
        };
        assert_eq!(add(&Value::Bytes(b"short\n".as_slice().into())), None);
        assert_eq!(
            add(&Value::Bytes(b"\xff".as_slice().into())),
            Some("x".to_owned())
        );
    }
}
