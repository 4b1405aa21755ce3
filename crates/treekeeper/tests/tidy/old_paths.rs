//! An import names the module that has the code, never a hidden re-export that keeps a released path working.

use crate::scan::{Source, all_sources, paths_after, report};

#[test]
fn no_source_uses_a_hidden_re_export() {
    let sources = all_sources();
    assert!(!sources.iter().all(|source| hidden_paths(source).is_empty()));
    report(&faults(&sources));
}

/// Returns the paths that a file's hidden re-exports add to its crate.
fn hidden_paths(source: &Source) -> Vec<Vec<String>> {
    let mut module = source.module();
    module.retain(|name| name != "lib");

    let items = source.text.split("#[doc(hidden)]\n").skip(1);
    items
        .filter_map(|item| item.split(';').next())
        .flat_map(|item| paths_after(item, "pub use "))
        .filter_map(|path| Some([module.clone(), vec![path.brings()?.to_owned()]].concat()))
        .collect()
}

fn faults(sources: &[Source]) -> Vec<String> {
    let mut faults = Vec::new();
    for exporter in sources {
        let hidden = hidden_paths(exporter);
        if hidden.is_empty() {
            continue;
        }

        let krate = format!("{}::", exporter.krate().replace('-', "_"));
        for source in sources {
            // A string such as a log target is no path.
            let mut used = paths_after(&source.text.replace(&format!("\"{krate}"), ""), &krate);
            if source.krate() == exporter.krate() && source.path.contains("/src/") {
                used.extend(paths_after(&source.text, "crate::"));
            }
            used.retain(|path| hidden.iter().any(|old| path.names.starts_with(old)));
            faults.extend(
                used.iter()
                    .map(|path| format!("{}: {krate}{} is an old path", source.path, path.names.join("::"))),
            );
        }
    }
    faults
}

#[test]
fn hidden_reexport_use_is_detected_within_and_across_crates() {
    let sources = [
        Source::made(
            "crates/a-b/src/lib.rs",
            "#[doc(hidden)]\npub use low::{plan, gate as door};",
        ),
        Source::made("crates/a-b/src/x.rs", "use crate::{plan::Plan, planet};"),
        Source::made(
            "crates/c/src/y.rs",
            "use crate::plan; fn f() { a_b::door::open() }",
        ),
    ];
    assert_eq!(
        faults(&sources),
        [
            "crates/a-b/src/x.rs: a_b::plan::Plan is an old path",
            "crates/c/src/y.rs: a_b::door::open is an old path",
        ]
    );
}
