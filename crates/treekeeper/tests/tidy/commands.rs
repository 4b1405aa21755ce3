//! The command line has a file for each command, and no command knows another one.

use std::collections::BTreeSet;

use crate::scan::{Source, heads, paths_after, production_sources, report};

const MODULE: &str = "crates/treekeeper/src/cli/commands/";

/// Returns the names of the commands as they are typed: those of their files.
pub fn names(sources: &[Source]) -> Vec<String> {
    let files = sources
        .iter()
        .filter_map(|source| source.path.strip_prefix(MODULE));
    let stems = files.filter_map(|file| file.strip_suffix(".rs"));
    let names: Vec<String> = stems
        .filter(|stem| *stem != "mod")
        .map(|stem| stem.replace('_', "-"))
        .collect();
    assert!(names.len() > 20, "a scanner that finds no commands: {names:?}");
    names
}

#[test]
fn each_command_has_its_own_file_and_imports_no_other_command() {
    let sources = production_sources();
    let module: Vec<Source> = sources
        .iter()
        .filter(|source| source.path.starts_with(MODULE))
        .cloned()
        .collect();
    let mut faults = strangers(&module);
    let list = module.iter().find(|source| source.path.ends_with("/mod.rs"));
    let list = list.map(|source| source.production()).unwrap_or_default();
    faults.extend(unlisted(&list, &names(&sources)));
    report(&faults);
}

/// Returns the commands that name another one, or the list of all.
fn strangers(module: &[Source]) -> Vec<String> {
    let mut faults = Vec::new();
    for source in module.iter().filter(|source| !source.path.ends_with("/mod.rs")) {
        let text = source.production();
        let names_the_module = heads(paths_after(&text, "crate::cli::")).contains("commands");
        if names_the_module || !paths_after(&text, "super::").is_empty() {
            faults.push(format!("{}: names another command", source.path));
        }
    }
    faults
}

/// Returns the files that are no variant of the list of commands, and the variants without a file.
fn unlisted(list: &str, names: &[String]) -> Vec<String> {
    let (_, variants) = list.split_once("\npub enum Command {").unwrap_or_default();
    let variants = variants.split('}').next().unwrap_or_default();
    let typed = |line: &str| {
        // Some commands can be left out of a build.
        let line = line.trim();
        let (variant, _) = line.split_once('(').filter(|_| !line.starts_with('#'))?;
        let mut name = String::new();
        for character in variant.chars() {
            if character.is_uppercase() && !name.is_empty() {
                name.push('-');
            }
            name.extend(character.to_lowercase());
        }
        Some(name)
    };
    let listed: BTreeSet<String> = variants.lines().filter_map(typed).collect();
    let files: BTreeSet<String> = names.iter().cloned().collect();
    let differing = listed.symmetric_difference(&files);
    differing
        .map(|name| format!("{name}: a command has one file, and a file one command"))
        .collect()
}

#[test]
fn cross_command_import_or_unlisted_command_is_detected() {
    let made = |text: &str| [Source::made(&format!("{MODULE}plan.rs"), text)];
    assert_eq!(strangers(&made("use crate::cli::commands::sync;")).len(), 1);
    assert_eq!(strangers(&made("use super::sync::SyncArgs;")).len(), 1);
    assert!(strangers(&made("use crate::cli::say;\nuse crate::app::deploy::sync;")).is_empty());
    let list = "\npub enum Command {\n    Plan(plan::PlanArgs),\n    DevServer(x::Y),\n}\n";
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    assert!(unlisted(list, &names(&["plan", "dev-server"])).is_empty());
    assert_eq!(unlisted(list, &names(&["plan", "sync"])).len(), 2);
}
