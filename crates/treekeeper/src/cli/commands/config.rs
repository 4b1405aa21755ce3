//! `config`: shows every key with its value and origin, checks the configuration, or prints an example file.
//!
//! The output of `show` and `example` is a valid configuration file.

use std::path::Path;

use clap::{Args, Subcommand};
use toml::Value;
use treekeeper_app::service::check;
use treekeeper_app::settings::fleet_settings::FleetSettings;
use treekeeper_config::{self as config, ConfigReport, Origin, ValueReport};
use treekeeper_model::{Problem, printable};
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::reply::{self, print_ok, print_script};
use crate::cli::stdout::{print_json, print_text};
use crate::cli::{config_pages, say};

/// Show or check the machine configuration
#[derive(Debug, Args)]
pub struct ConfigArgs {
    /// The subcommand
    #[command(subcommand)]
    command: ConfigCommand,
}

/// The commands of `config`.
#[derive(Debug, Subcommand)]
enum ConfigCommand {
    /// Show each key with its value and source: flag, environment variable, file or default
    ///
    /// The output is a valid machine configuration. It contains no secrets, only references to them.
    Show,
    /// Validate the machine configuration, the environment, and referenced secrets and certificates
    ///
    /// This command opens no connections. It reports every problem, and exits with 1 if it finds any.
    Check,
    /// Print a commented machine configuration with every key and its default
    Example,
    /// Print the JSON Schema of the machine configuration, for editors
    Schema,
}

/// Shows or checks the configuration.
pub fn run(global: &Global, options: &ConfigArgs) -> Result<Exit, Problem> {
    match options.command {
        ConfigCommand::Show => show(global),
        ConfigCommand::Check => check(global),
        ConfigCommand::Example => {
            print_script(config_pages::example().as_bytes(), global.json)?;
            Ok(Exit::Done)
        }
        ConfigCommand::Schema => {
            print_script(format!("{:#}\n", config::schema()).as_bytes(), global.json)?;
            Ok(Exit::Done)
        }
    }
}

/// Reports the configuration's problems, or a summary if it is valid.
fn check(global: &Global) -> Result<Exit, Problem> {
    let found = check::check(&global.overrides(), start);
    say::warnings(&found.warnings);
    found.problems.iter().for_each(say::problem);
    let is_ok = found.problems.is_empty();
    if global.json {
        print_json(&reply::of_check(found))?;
    } else if is_ok {
        let read: Vec<&str> = found
            .files
            .iter()
            .chain(&found.variables)
            .map(String::as_str)
            .collect();
        let from = if read.is_empty() {
            "built-in defaults only".to_owned()
        } else {
            printable(&read.join(", ")).into_owned()
        };
        say::say(&format!("The configuration is valid (sources: {from})."));
    }
    Ok(if is_ok { Exit::Done } else { Exit::Error })
}

/// Builds the agent and the daemon, if they are configured, and returns their configuration errors.
fn start(fleet: &FleetSettings) -> Vec<Problem> {
    #[cfg_attr(not(any(feature = "agent", feature = "serve")), expect(unused_mut))]
    let mut problems = Vec::new();
    #[cfg(feature = "agent")]
    for settings in fleet
        .clusters
        .iter()
        .filter(|settings| settings.has_agent())
        .take(1)
    {
        problems.extend(
            settings
                .agent(None)
                .and_then(|agent| treekeeper_agent::check_without_writing(&agent))
                .err(),
        );
    }

    // The daemon counts as configured if every cluster has a repository.
    if fleet.clusters.iter().all(|settings| settings.has_repository()) {
        #[cfg(feature = "serve")]
        problems.extend({
            use treekeeper_daemon::daemon::{Configuration, LoadedConfiguration};
            LoadedConfiguration::read(Configuration {
                fleet: fleet.clone(),
                on_drift: None,
                invocation: Default::default(),
            })
            .err()
        });
    }
    problems
}

/// Prints every key.
fn show(global: &Global) -> Result<Exit, Problem> {
    let report = config::report(&global.overrides())?;
    if global.json {
        print_ok(&report)?
    } else {
        print_text(&as_text(&report))?
    }
    Ok(Exit::Done)
}

/// Wider lines are ignored when the comments are aligned.
const VALUE_WIDTH_MAX: usize = 48;

/// Renders the configuration as TOML, with the origin of each value in an aligned comment.
fn as_text(report: &ConfigReport) -> String {
    let mut text = String::new();
    for file in &report.files {
        let read = if file.read { "read" } else { "not found" };
        text.push_str(&format!("# {}: {read}\n", printable(&file.path)));
    }

    let lines: Vec<(String, String)> = report.values.iter().map(|row| line(row, report)).collect();
    let width = lines.iter().map(|(start, _)| start.chars().count());
    let width = width.filter(|width| *width <= VALUE_WIDTH_MAX).max().unwrap_or(0);

    let mut section = "";
    for (value, (start, end)) in report.values.iter().zip(lines) {
        let (of, _) = split(value.key);
        if of != section {
            section = of;
            // The header of a section such as `[auth.tls]` alone enables a feature, so it is commented out
            // unless the configuration has it.
            let mark = if report.optional.get(section) == Some(&false) {
                "# "
            } else {
                ""
            };
            text.push_str(&format!("\n{mark}[{section}]\n"));
        }
        text.push_str(&format!("{start:width$}  # {end}\n"));
    }
    text
}

/// Returns the section of a key, empty for top-level keys, and its name in the section.
fn split(key: &str) -> (&str, &str) {
    key.rsplit_once('.').unwrap_or(("", key))
}

fn line(row: &ValueReport, report: &ConfigReport) -> (String, String) {
    let (section, name) = split(row.key);
    match &row.value {
        // The key's section is commented out too, unless the configuration has it.
        Some(value) if report.optional.contains_key(section) && row.source == Origin::Default => {
            (format!("# {name} = {}", literal(value)), reported(&row.source))
        }
        Some(value) => (format!("{name} = {}", literal(value)), reported(&row.source)),
        None => (
            format!("# {name}"),
            row.otherwise.trim_end_matches('.').replacen('N', "n", 1),
        ),
    }
}

/// Returns a value as TOML on one line and in ASCII, which no terminal or locale changes.
fn literal(value: &Value) -> String {
    let escaped = |character: char| match character {
        '"' | '\\' => format!("\\{character}"),
        ' '..='~' => character.to_string(),
        _ => format!("\\U{:08X}", u32::from(character)).replace("U0000", "u"),
    };
    let entry = |(key, value): (&String, &Value)| format!("{key} = {}", literal(value));
    match value {
        Value::String(text) => format!("\"{}\"", text.chars().map(escaped).collect::<String>()),
        Value::Array(items) => format!("[{}]", items.iter().map(literal).collect::<Vec<_>>().join(", ")),
        Value::Table(table) => format!("{{ {} }}", table.iter().map(entry).collect::<Vec<_>>().join(", ")),
        value => value.to_string(),
    }
}

fn reported(source: &Origin) -> String {
    let shown = |path: &Path| printable(&path.to_string_lossy()).into_owned();
    match source {
        Origin::Flag(flag) => format!("flag {flag}"),
        Origin::Environment(name) => format!("environment variable {name}"),
        Origin::File(path) => format!("file {}", shown(path)),
        Origin::Default => "default".to_owned(),
    }
}
