//! Within a crate, imports point down only, and siblings never import each other. Cargo keeps the order of the crates.

use std::collections::BTreeSet;

use crate::scan::{Source, heads, paths_after, production_sources, report};

/// Stands for the modules of a crate that have no row, which may import each other.
const OTHERS: &str = "*";

/// The layers within each crate that has any. Imports point down only.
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
            ("lib", 9),
        ],
    ),
    ("treekeeper-treefile", &[("expression", 0), (OTHERS, 1)]),
    (
        "treekeeper-sync",
        &[
            ("action", 0),
            ("gate", 1),
            ("operation", 2),
            ("exchange", 3),
            ("intervention", 4),
            ("remedies", 4),
            ("lib", 9),
        ],
    ),
    (
        "treekeeper-status",
        &[("observation", 0), ("outcome", 0), (OTHERS, 1)],
    ),
    (
        "treekeeper-report",
        &[("explain", 0), (OTHERS, 1), ("notification", 2)],
    ),
    (
        "treekeeper-controller",
        &[("access", 0), ("admission", 0), (OTHERS, 1)],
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
            ("actor", 0),
            ("worker", 0),
            ("files", 0),
            ("repository", 0),
            ("inspect", 1),
            ("operate", 2),
            ("deploy", 3),
            ("doctor", 3),
            ("promotion", 4),
            ("settings", 5),
            ("authoring", 6),
            ("service", 6),
            ("remote", 7),
            ("lib", 9),
        ],
    ),
    (
        "treekeeper-daemon",
        &[
            ("supervisor", 0),
            ("notifier", 1),
            ("server", 1),
            ("daemon", 2),
            ("lib", 9),
        ],
    ),
    (
        "treekeeper-testkit",
        &[
            ("http", 0),
            ("kind", 0),
            ("locker", 0),
            ("random", 0),
            ("runner", 0),
            ("text", 0),
            ("waiting", 0),
            ("wire", 0),
            ("launcher", 1),
            ("proxy", 1),
            ("repository", 2),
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

#[test]
fn modules_import_only_from_lower_layers() {
    let sources = production_sources();
    report(&[faults(&sources), gone(&sources, LAYERS)].concat());
}

/// Returns the modules of a table that no source is in.
fn gone(sources: &[Source], layers: &[(&str, &[(&str, u8)])]) -> Vec<String> {
    let mut gone = Vec::new();
    for (krate, modules) in layers {
        let is_there = |module: &str| {
            let mut of_crate = sources.iter().filter(|source| source.krate() == *krate);
            of_crate.any(|source| source.module()[0] == module)
        };
        let absent = modules
            .iter()
            .filter(|(module, _)| *module != OTHERS && !is_there(module));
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
        let Some(own) = row(modules, &module[0]) else {
            faults.push(format!(
                "{}: `{}` is on no layer: add it to LAYERS",
                source.path, module[0]
            ));
            continue;
        };
        for imported in imported_modules(&source.production(), &module) {
            let Some(other) = row(modules, &imported) else {
                continue;
            };
            if other != own && other.1 >= own.1 {
                faults.push(format!(
                    "{}: `{}` must not import `{imported}`",
                    source.path, module[0]
                ));
            }
        }
    }
    faults
}

/// Returns the row of the table that covers a module.
fn row<'a>(modules: &[(&'a str, u8)], module: &str) -> Option<(&'a str, u8)> {
    let named = |wanted: &str| modules.iter().copied().find(|(name, _)| *name == wanted);
    named(module).or(named(OTHERS))
}

/// Returns the modules that a module names by `crate::` or by enough `super::` to leave its own module.
fn imported_modules(text: &str, module: &[String]) -> BTreeSet<String> {
    let mut modules = heads(paths_after(text, "crate::"));
    modules.extend(heads(paths_after(text, &"super::".repeat(module.len()))));
    modules
}

#[test]
fn upward_or_sibling_import_is_detected() {
    let found = |path: &str, text: &str| {
        faults(&[Source::made(&format!("crates/treekeeper-{path}"), text)]).join("\n")
    };
    let up = found(
        "sync/src/gate/blocker.rs",
        "use crate::{action::Step, operation};",
    );
    assert_eq!(
        up,
        "crates/treekeeper-sync/src/gate/blocker.rs: `gate` must not import `operation`"
    );
    let up = found("sync/src/gate/blocker.rs", "let x = super::super::exchange::x();");
    assert!(up.ends_with("must not import `exchange`"), "{up}");
    let aside = found("daemon/src/server/mod.rs", "use crate::notifier::notify;");
    assert!(aside.ends_with("`server` must not import `notifier`"), "{aside}");
    let into_root = found("status/src/observation.rs", "use crate::ClusterStatus;");
    assert!(
        into_root.ends_with("must not import `ClusterStatus`"),
        "{into_root}"
    );
    let nowhere = found("sync/src/attic.rs", "");
    assert!(nowhere.contains("is on no layer"), "{nowhere}");

    let known = [Source::made("crates/treekeeper-sync/src/gate.rs", "")];
    assert_eq!(
        gone(
            &known,
            &[("treekeeper-sync", &[("gate", 1), ("attic", 1), (OTHERS, 2)])]
        ),
        ["treekeeper-sync has no `attic`: take it off LAYERS"]
    );

    let fine = "use crate::action::Step;\nuse super::stopped;\n#[cfg(test)]\nuse crate::exchange::x;\n";
    assert_eq!(found("sync/src/gate/blocker.rs", fine), "");
    assert_eq!(
        found("status/src/table.rs", "use crate::{condition, outcome};"),
        ""
    );
}
