//! Normalizes repository paths, so that each file and directory has exactly one name.

/// Returns a relative path without `.` and repeated slashes; the top directory is `.`.
pub fn spelled(path: &str) -> String {
    let names = path.split('/').filter(|name| !matches!(*name, "" | "."));
    match names.collect::<Vec<_>>().join("/") {
        top if top.is_empty() => ".".to_owned(),
        path => path,
    }
}

/// Returns whether a path leads out of the directory that it is relative to.
pub fn leads_outside(path: &str) -> bool {
    path.starts_with('/') || path.split('/').any(|name| name == "..")
}

/// Prefixes a path that is relative to `directory` with that directory.
pub fn below(directory: &str, path: &str) -> String {
    match (directory, path) {
        ("" | ".", path) => path.to_owned(),
        (directory, ".") => directory.to_owned(),
        (directory, path) => format!("{directory}/{path}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_paths_normalize_to_the_same_name() {
        for (path, name) in [
            ("./a//b/", "a/b"),
            ("", "."),
            ("./", "."),
            ("a/../b", "a/../b"),
            ("/a", "a"),
        ] {
            assert_eq!(spelled(path), name);
        }
        assert_eq!(below("envs/prod", "."), "envs/prod");
        assert_eq!(below(".", "a/b"), "a/b");
        assert_eq!(below("base", "a"), "base/a");
        assert!(leads_outside("/a") && leads_outside("a/../b") && !leads_outside("a/..b"));
    }
}
