//! `validate`: checks tree files without a server, for CI and pre-commit hooks.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use treekeeper_app::authoring::validate::TreeFiles;
use treekeeper_app::authoring::worktree;
use treekeeper_app::settings::Settings;
use treekeeper_model::{CommandLine, NAMED_MAX, Problem, listed};
use treekeeper_report::reply::Reply;
use treekeeper_report::{diagnostics, sarif};
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_treefile::Label;

use crate::cli::global::Global;
use crate::cli::say;
use crate::cli::stdout::{print_bytes, print_json};

const EXAMPLES: &str = "Examples:
  # Check the current directory
  treekeeper validate
  # Produce annotations for a code host
  treekeeper validate --format sarif trees

Exit codes: 0 no errors (warnings are allowed), 1 errors. `treekeeper explain CODE` explains an error.";

/// How `validate` reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum FormatArg {
    /// Human-readable text, on standard error
    Text,
    /// The same as --json, on standard output
    Json,
    /// SARIF 2.1.0, on standard output
    Sarif,
}

/// Check a repository's files without a cluster
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ValidateArgs {
    /// Output format [default: text]
    #[arg(long, value_name = "FORMAT")]
    format: Option<FormatArg>,
    /// Tree files and the repository file, or their directory; several directories are layered in order
    /// [default: the layers of --path, or the nearest directory with such files, up to the clone's root]
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
}

/// Parses and merges the given files or directory, and reports all errors.
pub fn run(global: &Global, options: &ValidateArgs) -> Result<Exit, Problem> {
    let format = match (options.format, global.json) {
        (None, false) => FormatArg::Text,
        (None | Some(FormatArg::Json), true) => FormatArg::Json,
        (Some(_), true) => {
            return Err(Problem::usage("--json and --format cannot be combined"));
        }
        (Some(format), false) => format,
    };

    let settings = global.settings_without_cluster()?;
    let paths = paths(global, options, &settings);
    let rules = settings.rules();
    let files = TreeFiles::read(&paths, &settings.read_limits(), &rules)?;
    let verdict = files.judge(&rules, &settings.decrypters()?)?;
    let found = &verdict.diagnostics;
    let secrets = settings.secret_names();

    // Files that lie beside mounted ones but belong to no mount may be intended, so they only get a warning.
    if let Some(unmounted) = &verdict.unmounted {
        say::warning(unmounted);
    }
    if let Some(first) = verdict.skipped_layers.first() {
        let command = CommandLine::new("validate").with_all(paths.iter().map(|path| path.display()));
        let warning = format!(
            "the files in {} were not checked; to check a layer, pass it after its base: `{}`",
            listed(&verdict.skipped_layers, NAMED_MAX),
            command.with(first)
        );
        say::warning(&warning);
    }
    match format {
        FormatArg::Json => {
            let outcome = if found.is_empty() {
                OutcomeWord::Ok
            } else {
                OutcomeWord::Invalid
            };
            let codes = found.iter().map(|diagnostic| diagnostic.code).collect();
            print_json(&Reply::new(outcome, codes, verdict.report(secrets)))?;
        }
        FormatArg::Sarif => {
            let directory = std::env::current_dir()
                .map_err(|error| Problem::error(format!("cannot find the working directory: {error}")))?;
            let uri_of = |label: &Label| sarif::uri(Path::new(&label.source.name), &directory);
            let all: Vec<_> = found.iter().chain(&verdict.warnings).cloned().collect();
            print_json(&sarif::log(&all, secrets, uri_of))?;
        }
        FormatArg::Text => {
            say::lines(&diagnostics::places(&verdict.warnings, secrets));
            for file in &verdict.unread {
                say::warning(&format!(
                    "{file} is ignored: a tree file's extension must be .zk or .zkx, in lowercase"
                ));
            }
            if verdict.skips_mounts {
                say::warning("mounted files were not checked; to check them, pass their directory");
            }
            if found.is_empty() {
                let sentence = verdict.report(secrets).sentence();
                print_bytes(format!("{sentence}\n").as_bytes())?;
            } else {
                say::lines(&diagnostics::lines(found, secrets, ""));
            }
        }
    }

    Ok(if found.is_empty() { Exit::Done } else { Exit::Error })
}

/// Returns the files or the layers to check.
fn paths(global: &Global, options: &ValidateArgs, settings: &Settings) -> Vec<PathBuf> {
    let has_flag = !global.path.is_empty();
    let names_only_here = has_flag && options.paths == [Path::new(".")];
    if !options.paths.is_empty() && !names_only_here {
        if has_flag {
            say::warning("--path is ignored, because the arguments name the files to check");
        }
        return options.paths.clone();
    }

    let here = std::env::current_dir().unwrap_or_default();
    let configured = settings.meaning().path;
    let mut layers = worktree::configured_layers(&configured, &here);
    // The layers of the machine configuration may be those of another repository.
    if !has_flag {
        let nearest = worktree::nearest_tree(&here).unwrap_or(&here);
        layers = worktree::layers_at(&configured, &here);
        if configured == "." || !layers.iter().any(|layer| layer.is_dir()) {
            layers = vec![nearest.to_owned()];
        }
    }
    relative(&layers, &here)
}

/// Returns directories relative to the working directory, so that diagnostics stay short.
fn relative(directories: &[PathBuf], here: &Path) -> Vec<PathBuf> {
    // All begin with the same `..`, so that they still show their common ancestor.
    let holds_all = |above: &Path| directories.iter().all(|directory| directory.starts_with(above));
    let mut ancestors = here.ancestors().enumerate();
    let Some((levels, common)) = ancestors.find(|(_, above)| holds_all(above)) else {
        return directories.to_vec();
    };

    let spelled = |directory: &PathBuf| {
        let mut path: PathBuf = std::iter::repeat_n("..", levels).collect();
        path.extend(directory.strip_prefix(common).unwrap_or(directory));
        if path.as_os_str().is_empty() {
            path.push(".");
        }
        path
    };
    directories.iter().map(spelled).collect()
}
