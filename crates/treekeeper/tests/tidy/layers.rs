//! Within a crate, imports point down only, and siblings never import each other. Cargo keeps the order of the crates.

use std::collections::BTreeSet;

use crate::scan::{Source, heads, paths_after, production_sources, read, report, root};

/// The modules of each crate and the layers they are on (the code map). Imports point down only.
///
/// A new top-level module belongs in this table and in docs/internals/code-map.md.
const LAYERS: &[(&str, &[(&str, u8)])] = &[
    (
        "treekeeper-model",
        &[
            ("code", 0),
            ("remedy", 0),
            ("strings", 0),
            ("options", 1),
            ("values", 1),
            ("znodes", 2),
            ("records", 3),
            ("commit", 4),
            ("errors", 4),
            ("secrets", 5),
            ("lib", 9),
        ],
    ),
    (
        "treekeeper-sources",
        &[
            ("document", 0),
            ("expression", 0),
            ("treefile", 0),
            ("layer", 1),
            ("capture", 2),
            ("lib", 9),
        ],
    ),
    (
        "treekeeper-sync",
        &[
            ("access", 2),
            ("action", 1),
            ("plan", 2),
            ("snapshot", 2),
            ("solr", 2),
            ("gate", 2),
            ("operation", 3),
            ("intervention", 3),
            ("convergence", 3),
            ("exchange", 4),
            ("reconciler", 4),
            ("remedies", 4),
            ("lib", 9),
        ],
    ),
    (
        "treekeeper-core",
        &[
            ("explain", 0),
            ("adoption", 0),
            ("promotion", 1),
            ("observation", 2),
            ("outcome", 2),
            ("status", 3),
            ("report", 4),
            ("notification", 5),
            ("znode_path", 5),
            ("admission", 6),
            ("controller", 7),
            ("lib", 9),
        ],
    ),
    (
        "treekeeper-zookeeper",
        &[
            ("sasl", 0),
            ("error", 1),
            ("tls", 2),
            ("options", 3),
            ("session", 4),
            ("driver", 5),
            ("watch", 6),
            ("client", 7),
            ("multi", 8),
            ("read", 8),
            ("lib", 9),
        ],
    ),
    (
        "memkeeper",
        &[("database", 0), ("wire", 1), ("server", 2), ("lib", 9)],
    ),
    (
        "treekeeper-app",
        &[
            ("system", 1),
            ("process", 2),
            ("program", 3),
            ("plaintext", 3),
            ("progress", 3),
            ("runtime", 3),
            ("git", 3),
            ("http", 3),
            ("zk", 3),
            ("solr", 4),
            ("engine", 5),
            ("actor", 6),
            ("worker", 6),
            ("duration", 7),
            ("session", 7),
            ("files", 8),
            ("config", 9),
            ("repository", 9),
            ("inspect", 10),
            ("operate", 11),
            ("deploy", 12),
            ("doctor", 12),
            ("promotion", 13),
            ("settings", 14),
            ("authoring", 15),
            ("service", 15),
            ("remote", 16),
            ("lib", 20),
        ],
    ),
    (
        "treekeeper-daemon",
        &[
            ("service_manager", 3),
            ("supervisor", 6),
            ("agent", 6),
            ("notifier", 7),
            ("server", 7),
            ("daemon", 8),
            ("lib", 10),
        ],
    ),
    (
        "treekeeper-testkit",
        &[
            ("http", 0),
            ("kind", 0),
            ("locker", 0),
            ("random", 0),
            ("repository", 0),
            ("runner", 0),
            ("text", 0),
            ("waiting", 0),
            ("wire", 0),
            ("launcher", 1),
            ("proxy", 1),
            ("server", 2),
            ("lib", 9),
        ],
    ),
    (
        "treekeeper-sim",
        &[
            ("commit", 0),
            ("counts", 0),
            ("planted", 0),
            ("protocol", 0),
            ("random", 0),
            ("sabotage", 1),
            ("time", 0),
            ("watch_model", 0),
            ("generate", 1),
            ("print", 1),
            ("repository", 2),
            ("checker", 3),
            ("world", 4),
            ("ending", 5),
            ("git", 5),
            ("translate", 5),
            ("process", 6),
            ("saboteur", 7),
            ("solr", 7),
            ("driver", 8),
            ("acl_phase", 8),
            ("actors", 9),
            ("many_hosts", 10),
            ("pipeline", 10),
            ("scenario", 11),
            ("programme", 12),
            ("main", 13),
            ("lib", 13),
        ],
    ),
    (
        "treekeeper-torture",
        &[
            ("bugs", 0),
            ("heals", 0),
            ("journal", 0),
            ("servers", 0),
            ("tally", 0),
            ("tree", 0),
            ("program", 1),
            ("shapes", 1),
            ("look", 2),
            ("replica", 2),
            ("prepared", 3),
            ("replay", 3),
            ("subject", 3),
            ("faults", 4),
            ("kills", 4),
            ("readers", 4),
            ("syncers", 4),
            ("agents", 5),
            ("editors", 5),
            ("ensemble", 5),
            ("soak", 5),
            ("storm", 5),
            ("serve", 6),
            ("main", 9),
            ("lib", 9),
        ],
    ),
];

/// Modules of one layer where one may import the other; all others on a layer must not.
const SAME_LAYER: &[(&str, &str)] = &[
    ("treefile", "expression"),
    ("gate", "plan"),
    ("gate", "solr"),
    ("solr", "plan"),
    ("exchange", "reconciler"),
    ("intervention", "operation"),
    ("git", "progress"),
    ("plaintext", "progress"),
    ("program", "plaintext"),
    ("zk", "progress"),
    ("runtime", "progress"),
    ("zk", "runtime"),
];

#[test]
fn modules_import_only_from_lower_layers() {
    let sources = production_sources();
    report(&[faults(&sources), gone(&sources, LAYERS)].concat());
}

#[test]
fn code_map_documents_the_enforced_layers() {
    let map = read(&root().join("docs/internals/code-map.md"));
    let sections: Vec<&str> = map.split("\n### ").skip(1).collect();
    assert!(!sections.is_empty());

    for section in sections {
        let (krate, modules) = LAYERS
            .iter()
            .find(|(krate, _)| section.starts_with(krate))
            .expect(section);
        for (module, layer) in modules.iter().filter(|(module, _)| *module != "lib") {
            assert!(
                section.contains(&format!("| {layer} | `{module}` |")),
                "{krate}: {module}"
            );
        }
    }
}

/// Returns the modules of a table that no source is in.
fn gone(sources: &[Source], layers: &[(&str, &[(&str, u8)])]) -> Vec<String> {
    let mut gone = Vec::new();
    for (krate, modules) in layers {
        let is_there = |module: &str| {
            let mut of_crate = sources.iter().filter(|source| source.krate() == *krate);
            of_crate.any(|source| source.module()[0] == module)
        };
        let absent = modules.iter().filter(|(module, _)| !is_there(module));
        gone.extend(absent.map(|(module, _)| format!("{krate} has no `{module}`: take it off LAYERS")));
    }
    gone
}

fn faults(sources: &[Source]) -> Vec<String> {
    let mut faults = Vec::new();
    for source in sources {
        let Some((_, modules)) = LAYERS.iter().find(|(krate, _)| *krate == source.krate()) else {
            continue;
        };
        let module = source.module();
        let Some(own) = layer(modules, &module[0]) else {
            faults.push(format!(
                "{}: `{}` is on no layer: add it to LAYERS",
                source.path, module[0]
            ));
            continue;
        };
        for imported in imported_modules(&source.production(), &module) {
            let Some(other) = layer(modules, &imported) else {
                continue;
            };
            let pair = (module[0].as_str(), imported.as_str());
            if other >= own && imported != module[0] && !SAME_LAYER.contains(&pair) {
                faults.push(format!(
                    "{}: `{}` must not import `{imported}`",
                    source.path, module[0]
                ));
            }
        }
    }
    faults
}

fn layer(modules: &[(&str, u8)], module: &str) -> Option<u8> {
    modules
        .iter()
        .find(|(name, _)| *name == module)
        .map(|(_, layer)| *layer)
}

/// Returns the modules that a module names by `crate::` or by enough `super::` to leave its own module.
fn imported_modules(text: &str, module: &[String]) -> BTreeSet<String> {
    let mut modules = heads(paths_after(text, "crate::"));
    modules.extend(heads(paths_after(text, &"super::".repeat(module.len()))));
    modules
}

#[test]
fn upward_or_sibling_import_is_detected() {
    let found = |path: &str, text: &str| faults(&[Source::made(path, text)]).join("\n");
    let core = "crates/treekeeper-sync/src";
    let up = found(
        &format!("{core}/plan/diff.rs"),
        "use crate::{model::Path, operation};",
    );
    assert_eq!(
        up,
        format!("{core}/plan/diff.rs: `plan` must not import `operation`")
    );
    let up = found(
        &format!("{core}/plan/diff.rs"),
        "let x = super::super::exchange::x();",
    );
    assert!(up.ends_with("must not import `exchange`"), "{up}");
    let aside = found("crates/treekeeper-git/src/lib.rs", "use crate::zk::Session;");
    assert!(aside.ends_with("`git` must not import `zk`"), "{aside}");
    let nowhere = found(&format!("{core}/attic.rs"), "");
    assert!(nowhere.contains("is on no layer"), "{nowhere}");
    let known = [Source::made(&format!("{core}/plan/mod.rs"), "")];
    assert_eq!(
        gone(&known, &[("treekeeper-sync", &[("plan", 1), ("attic", 1)])]),
        ["treekeeper-sync has no `attic`: take it off LAYERS"]
    );
    let fine = "use crate::code::Code;\nuse super::batch;\n#[cfg(test)]\nuse crate::exchange::x;\n";
    assert_eq!(found(&format!("{core}/plan/diff.rs"), fine), "");
}
