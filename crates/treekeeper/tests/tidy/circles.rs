//! No import cycles between the files of a module.
//!
//! An edge is a path that leaves a file by `super::` or `crate::`, followed through the re-exports of the
//! modules on its way to the file that defines what it names. A module's own children are part of it: it may
//! name them, and they it; and what one of them names outside of it, the module names.

use std::collections::{BTreeMap, BTreeSet};

use crate::scan::{Source, UsePath, paths_after, production_sources, report};

/// A module by its names.
type Module = Vec<String>;
/// Which module names which.
type Graph = BTreeMap<Module, BTreeSet<Module>>;

#[test]
fn source_files_have_no_import_cycles() {
    let sources = production_sources();
    let mut faults = Vec::new();
    let crates: BTreeSet<&str> = sources.iter().map(Source::krate).collect();
    for krate in crates {
        let of_crate: Vec<Source> = sources
            .iter()
            .filter(|source| source.krate() == krate)
            .cloned()
            .collect();
        let found = circles(&graph(&of_crate));
        faults.extend(found.iter().map(|line| format!("{krate}: {line}")));
    }
    report(&faults);
}

/// Returns the imports that are part of a cycle.
fn circles(graph: &Graph) -> Vec<String> {
    let mut found = Vec::new();
    for (from, imports) in graph {
        let back: Vec<String> = imports
            .iter()
            .filter(|to| leads_to(graph, to, from))
            .map(|to| to.join("/"))
            .collect();
        if !back.is_empty() {
            found.push(format!(
                "in a circle: {} imports {}",
                from.join("/"),
                back.join(", ")
            ));
        }
    }
    found
}

/// Returns whether imports lead from one module to another.
fn leads_to(graph: &Graph, from: &Module, to: &Module) -> bool {
    let (mut seen, mut waiting) = (BTreeSet::new(), vec![from]);
    while let Some(module) = waiting.pop() {
        if module == to {
            return true;
        }
        if seen.insert(module) {
            waiting.extend(graph.get(module).into_iter().flatten());
        }
    }
    false
}

fn graph(sources: &[Source]) -> Graph {
    let texts: BTreeMap<Module, String> = sources
        .iter()
        .filter(|source| source.module() != ["main"])
        .map(|source| (without_lib(source.module()), source.production()))
        .collect();
    let exports: BTreeMap<Module, Vec<UsePath>> = texts
        .iter()
        .map(|(module, text)| (module.clone(), exports(module, text, &texts)))
        .collect();
    let crate_graph = Map { texts, exports };
    let mut graph = Graph::new();
    for (module, text) in &crate_graph.texts {
        for other in crate_graph.imports(module, text) {
            if let Some((from, to)) = siblings(module, &other) {
                graph.entry(from).or_default().insert(to);
            }
        }
    }
    graph
}

/// Returns the modules side by side that two modules are in, unless one of the two is in the other.
fn siblings(from: &Module, to: &Module) -> Option<(Module, Module)> {
    let shared = from
        .iter()
        .zip(to)
        .take_while(|(one, other)| one == other)
        .count();
    let depth = shared + 1;
    (from.len() >= depth && to.len() >= depth).then(|| (from[..depth].to_vec(), to[..depth].to_vec()))
}

fn without_lib(module: Module) -> Module {
    if module == ["lib"] { Vec::new() } else { module }
}

/// Returns what a module re-exports of its children.
fn exports(module: &Module, text: &str, texts: &BTreeMap<Module, String>) -> Vec<UsePath> {
    let is_child = |path: &UsePath| {
        let child = path
            .names
            .first()
            .map(|name| [module.as_slice(), std::slice::from_ref(name)].concat());
        child.is_some_and(|child| texts.contains_key(&child))
    };
    paths_after(text, "use ").into_iter().filter(is_child).collect()
}

/// The modules of a crate, and what each re-exports.
struct Map {
    texts: BTreeMap<Module, String>,
    exports: BTreeMap<Module, Vec<UsePath>>,
}

impl Map {
    fn imports(&self, module: &Module, text: &str) -> BTreeSet<Module> {
        let mut found = BTreeSet::new();
        for levels in 1..=module.len() {
            let base = &module[..module.len() - levels];
            let paths = paths_after(text, &"super::".repeat(levels));
            found.extend(paths.iter().map(|path| self.resolve(base, &path.names)));
        }
        let paths = paths_after(text, "crate::");
        found.extend(paths.iter().map(|path| self.resolve(&[], &path.names)));
        found.retain(|other| !other.is_empty() && other != module);
        found
    }

    /// Returns the file that defines what a path names.
    fn resolve(&self, base: &[String], names: &[String]) -> Module {
        let mut module = base.to_vec();
        let mut rest = names;
        while let [name, others @ ..] = rest {
            let below = [module.as_slice(), std::slice::from_ref(name)].concat();
            if self.texts.contains_key(&below) {
                (module, rest) = (below, others);
                continue;
            }
            let exports = self.exports.get(&module).into_iter().flatten();
            let export = exports.clone().find(|path| path.brings() == Some(name));
            return match export {
                Some(path) => self.resolve(&module, &path.names),
                None => module,
            };
        }
        module
    }
}

#[test]
fn import_cycle_is_detected_through_reexports_and_use_groups() {
    let found = |sources: &[(&str, &str)]| {
        let source = |(path, text): &(&str, &str)| Source::made(&format!("crates/x/src/{path}"), text);
        circles(&graph(&sources.iter().map(source).collect::<Vec<_>>())).join("\n")
    };
    let root = (
        "module/mod.rs",
        "mod a;\nmod b;\nmod c;\npub use a::{Left, other as x};\npub use b::Right;\n",
    );
    assert_eq!(
        found(&[
            root,
            ("module/a.rs", "use super::{Right, Whole};"),
            ("module/b.rs", "use crate::module::Left;"),
            ("module/c.rs", "use super::a;")
        ]),
        "in a circle: module/a imports module/b\nin a circle: module/b imports module/a"
    );
    assert_eq!(
        found(&[
            root,
            ("module/a.rs", "use super::{Whole, b};"),
            ("module/b.rs", "fn f() { super::x() }"),
            ("module/c.rs", "")
        ]),
        "in a circle: module/a imports module/b\nin a circle: module/b imports module/a"
    );
    assert_eq!(
        found(&[
            root,
            ("module/a/mod.rs", "mod deep;"),
            ("module/a/deep.rs", "use crate::module::b;"),
            ("module/b.rs", "use super::a;"),
        ]),
        "in a circle: module/a imports module/b\nin a circle: module/b imports module/a",
        "what a child names, its parent names"
    );
    let straight = [
        root,
        ("module/a.rs", "use super::Right;"),
        ("module/b.rs", "use super::Whole;"),
        ("module/c.rs", "use super::{a, b};"),
    ];
    assert_eq!(found(&straight), "", "a child may name what its parent defines");
}
