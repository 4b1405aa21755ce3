//! Every test file is reached: a test that no runner reaches passes for ever.

use std::fs;
use std::path::Path;

use crate::scan::{files_below, is_rust, read, report, root, show};

#[test]
fn every_test_file_is_referenced_by_a_test_target() {
    let mut faults = Vec::new();
    for krate in fs::read_dir(root().join("crates")).expect("crates can be listed") {
        let krate = krate.expect("crates can be listed").path();
        let manifest = read(&krate.join("Cargo.toml"));
        if manifest.contains("autotests = false") {
            faults.push(format!("{}: switches the finding of tests off", show(&krate)));
        }
        let tests = krate.join("tests");
        let files = files_below(&tests);
        let texts: Vec<String> = files
            .iter()
            .filter(|file| is_rust(file))
            .map(|file| read(file))
            .collect();
        let code = texts.concat();
        for file in files.iter().filter(|file| file.parent() != Some(&tests)) {
            // Cargo takes tests/NAME/main.rs for a test binary.
            let is_target = file.ends_with("main.rs") && file.parent().and_then(Path::parent) == Some(&tests);
            if !is_target && !is_reached(file, &code) {
                faults.push(format!("{}: no test names it", show(file)));
            }
        }
    }
    report(&faults);
}

/// A module is reached by `mod`, data by its own name or by the name of its directory.
fn is_reached(file: &Path, code: &str) -> bool {
    let name = |path: &Path| {
        path.file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    };
    let directory = file.parent().map(name).unwrap_or_default();
    let any = |needle: String| memchr::memmem::find(code.as_bytes(), needle.as_bytes()).is_some();
    if is_rust(file) {
        let stem = file
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        let module = if stem == "mod" { directory } else { stem };
        return any(format!("mod {module};"));
    }
    let by_directory = directory != "data" && any(format!("{directory}/\""));
    any(format!("{}\"", name(file))) || by_directory
}

#[test]
fn unreferenced_test_file_is_detected() {
    let code = "mod known;\nmod module;\ninclude_str!(\"data/a.zk\");\nlist(\"cases/\");";
    let reached = |path: &str| is_reached(Path::new(path), code);
    assert!(
        reached("x/known.rs")
            && reached("x/module/mod.rs")
            && reached("x/data/a.zk")
            && reached("x/cases/b.zk")
    );
    assert!(!reached("x/attic.rs") && !reached("x/attic/mod.rs") && !reached("x/data/b.zk"));
}
