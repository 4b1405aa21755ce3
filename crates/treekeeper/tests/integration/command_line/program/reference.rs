//! docs/reference is made by the program: `TREEKEEPER_WRITE_DOCS=1` writes it, to be reviewed before the commit.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;

use treekeeper_report::explain::EXITS;

use crate::support::documents::hold;
use crate::support::treekeeper::Treekeeper;

/// Returns the names of the commands that a help text lists.
pub fn listed(help: &str) -> Vec<String> {
    let is_group = |part: &&str| {
        let title = part.lines().next().unwrap_or_default();
        title == "Commands:" || (help.contains("Get started:") && title.ends_with(':') && title != "Options:")
    };
    help.split("\n\n")
        .filter(is_group)
        .flat_map(str::lines)
        .filter(|line| line.starts_with("  ") && !line.starts_with("   "))
        .filter_map(|line| line.split_whitespace().next())
        .filter(|name| *name != "help")
        .map(str::to_owned)
        .collect()
}

fn block(kind: &str, text: &str) -> String {
    format!("```{kind}\n{}\n```\n", text.trim_end())
}

/// Returns the name and the help of every command below `above`.
fn helps(treekeeper: &Treekeeper, above: &[&str]) -> Vec<(String, String)> {
    let topic = if above.is_empty() { &["commands"] } else { above };
    let help = treekeeper.stdout(&[&["help"], topic].concat());
    let names = listed(&help);
    let mut found = Vec::new();
    if !above.is_empty() {
        found.push((above.join(" "), help));
    }
    for name in names {
        found.extend(helps(treekeeper, &[above, &[name.as_str()]].concat()));
    }
    found
}

/// Splits a help text into options with their descriptions, and other lines.
fn entries(help: &str) -> Vec<String> {
    let mut entries: Vec<String> = Vec::new();
    for line in help.split_inclusive('\n') {
        let continues = line.trim().is_empty() || line.starts_with("          ");
        match entries.last_mut() {
            Some(entry) if continues => entry.push_str(line),
            _ => entries.push(line.to_owned()),
        }
    }
    entries
}

/// Returns the long name of the option that an entry describes.
fn option_name(entry: &str) -> Option<&str> {
    if !entry.starts_with("  -") && !entry.starts_with("      --") {
        return None;
    }
    entry.split_whitespace().find(|word| word.starts_with("--"))
}

/// Adds the help of every command. An option that an earlier command describes in the same words becomes a link.
fn add_commands(page: &mut String, treekeeper: &Treekeeper) {
    let mut described: BTreeMap<String, String> = BTreeMap::new();
    for (command, help) in helps(treekeeper, &[]) {
        let mut text = String::new();
        let mut heading = String::new();
        let mut shared: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for entry in entries(&help) {
            let name = option_name(&entry);
            if name == Some("--help") || entry.starts_with("For global options") {
                continue;
            }

            // A heading is printed with its first remaining entry.
            if !entry.starts_with(' ') {
                heading.clear();
                if entry.ends_with(":\n") && !entry.contains(' ') {
                    heading = entry;
                    continue;
                }
            }
            if let Some(name) = name {
                let first = described
                    .entry(entry.trim().to_owned())
                    .or_insert_with(|| command.clone());
                if *first != command {
                    shared.entry(first.clone()).or_default().push(format!("`{name}`"));
                    continue;
                }
            }
            text.push_str(&std::mem::take(&mut heading));
            text.push_str(&entry);
        }

        page.push_str(&format!("\n## {command}\n\n{}", block("text", &text)));
        for (first, names) in shared {
            let anchor = first.replace(' ', "-");
            page.push_str(&format!("\nAs in [{first}](#{anchor}): {}.\n", names.join(", ")));
        }
    }
}

#[test]
fn command_reference_matches_the_help_output() {
    let treekeeper = Treekeeper::offline();
    let mut page = "# Commands\n\n\
                    `treekeeper help COMMAND` prints all options of a command, and `treekeeper man` writes manual pages.\n\
                    Data goes to standard output, everything else to standard error.\n\
                    With `--json` every command prints one object, also when it fails, with `schema`, `outcome` and `codes`; \
                    [docs/schema](../schema) has a JSON Schema for each.\n\
                    `-v` explains each decision, `-vv` also shows the requests to ZooKeeper and git.\n\n"
        .to_owned();
    page.push_str(&block("text", &treekeeper.stdout(&["help", "commands"])));
    let options = treekeeper.stdout(&["help", "options"]);
    page.push_str(&format!(
        "\n## Options of every command\n\n{}",
        block("text", &options)
    ));
    add_commands(&mut page, &treekeeper);
    assert!(page.contains("\n## lock show\n"), "{page}");
    hold("reference/commands.md", &page);
}

#[test]
fn configuration_reference_matches_the_example_file() {
    let example = Treekeeper::offline().stdout(&["config", "example"]);
    let page = "# Configuration\n\n\
                Flags override the environment, which overrides the file.\n\
                The file is `/etc/treekeeper/treekeeper.toml`, and over it `treekeeper/treekeeper.toml` in the user's configuration \
                directory; `--config` or `TREEKEEPER_CONFIG` names another one instead.\n\
                The working directory is never searched, and an unknown key is an error.\n\n\
                `treekeeper config check` validates the file, `treekeeper config show` shows where each value comes from, and \
                `treekeeper config example` prints the file below, which has every key.\n\
                `TREEKEEPER_ACTOR` replaces the user's name in the lock and in the history, for example with the name of a CI \
                job.\n\n";
    hold(
        "reference/configuration.md",
        &format!("{page}{}", block("toml", &example)),
    );
}

#[test]
fn exit_code_reference_lists_every_error_code() {
    let mut page = "# Exit codes\n\n\
                    Every command uses these exit codes, except `monitor`, which uses those of Nagios.\n\
                    Refusals, errors and diagnostics begin with a code, such as `refused[TK1007]`; `treekeeper explain TK1007` \
                    describes its cause and its fix.\n\
                    An interrupted command finishes its current write, releases the lock, and prints the effect on the next sync; \
                    `serve` and `agent` then exit with 0.\n\n\
                    | code | meaning | refusals and errors |\n| --- | --- | --- |\n"
        .to_owned();
    for exit in EXITS {
        let entries = exit.entries();
        let codes: Vec<String> = entries
            .iter()
            .map(|entry| format!("{} `{}`", entry.code.as_str(), entry.name))
            .collect();
        page.push_str(&format!(
            "| {} | {} | {} |\n",
            exit.number,
            exit.meaning,
            codes.join(", ")
        ));
    }
    hold("reference/exit-codes.md", &page);
}
