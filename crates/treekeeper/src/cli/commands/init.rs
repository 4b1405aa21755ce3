//! `init`: creates a repository from a live cluster.

use std::io::{IsTerminal, stdin};
use std::path::{Path, PathBuf};

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_app::Problem;
use treekeeper_app::authoring::init;
use treekeeper_app::git::top_of_clone;
use treekeeper_app::progress::Progress;
use treekeeper_app::session::on_session;
use treekeeper_app::settings::Settings;
use treekeeper_core::adoption::{AdoptedSubtree, Form, Secret, Skipped, System, mount_existing, repository};
use treekeeper_core::outcome::exit::Exit;
use treekeeper_core::report::acl_rules::ExportedRules;
use treekeeper_model::secrets::is_unsearchable;
use treekeeper_model::{NAMED_MAX, ZnodePath, counted, listed, printable};
use treekeeper_sync::solr::is_essential;

use crate::cli::global::Global;
use crate::cli::progress_line::shown;
use crate::cli::runtime::block_on;
use crate::cli::stdout::print_bytes;
use crate::cli::{reply, say};

const EXAMPLES: &str = "\
It reads the tree, skips runtime state and secrets, writes the rest as files, and stages them in git. It never writes to \
ZooKeeper and never overwrites a file. Syncing the result changes no znode.

Example:
  treekeeper init --zookeeper zk1:2181 zk-config";

/// Rows of one list that are printed without `--verbose`.
const ROWS_MAX: usize = 40;

/// Create a repository from a live cluster
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct InitArgs {
    /// Directory of the new repository
    #[arg(value_name = "DIR", default_value = ".")]
    directory: PathBuf,
    /// Manage every subtree that is found, without asking
    #[arg(short, long)]
    yes: bool,
}

/// A new repository.
#[derive(Serialize, JsonSchema)]
pub(crate) struct InitReply {
    directory: String,
    /// The subtrees that the repository manages.
    roots: Vec<RootReply>,
    /// Runtime state, and other subtrees that are left alone.
    skipped: Vec<Skipped>,
    /// Znodes that are left out because they contain secrets.
    secrets: Vec<String>,
    /// The location of the first secret in each of these znodes, and the command that adopts it anyway.
    secret_lines: Vec<Overridable>,
    /// The entries of `skipped` that only look like runtime state, each with the command that adopts it anyway.
    suspected: Vec<Overridable>,
    /// Managed znodes that no validation rule checks, because they do not parse.
    unvalidated: Vec<Skipped>,
    /// The lines for the repository file that keep the ACLs that differ from their parents'.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    acl_rules: Vec<String>,

    /// The commands that lead to the first sync.
    next: Vec<String>,
    /// The section that the machine configuration still needs, so that syncs reload Solr.
    solr: Option<&'static str>,
}

/// A subtree that is left out because it may contain secrets or runtime state.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Overridable {
    path: String,
    reason: String,
    /// The line of a secret, from 1.
    line: Option<usize>,
    /// Whether its entry in `[ownership]` must be deleted for the command to take effect.
    is_ignored: bool,
    command: String,
}

/// A subtree of a new repository.
#[derive(Serialize, JsonSchema)]
pub(crate) struct RootReply {
    path: String,
    /// `solr`, `patroni`, `clickhouse`, `dubbo`, `spring` or `other`.
    system: &'static str,
    /// `files`, `leaves` or `tree file`.
    layout: &'static str,
    /// Its file or directory in the repository.
    from: String,
    znodes: usize,
}

/// Reads the cluster, writes the repository, and prints the next commands.
pub fn run(global: &Global, options: &InitArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let rules = settings.rules();
    init::check_is_new(&options.directory)?;
    let mut found = block_on(on_session(&connection, async |session| {
        let inspect = async |updates| init::inspect(session, &connection, &rules, &updates).await;
        shown(global.quiet, &mut |_| {}, inspect).await
    }))?;

    if !options.yes && stdin().is_terminal() && std::io::stderr().is_terminal() {
        found.roots = chosen(found.roots, &mut found.skipped)?;
    } else if !options.yes && !global.quiet && !global.json {
        say::say("Not running in a terminal; using the defaults, as with --yes.");
    }
    if found.roots.iter().all(|root| root.files.is_empty()) {
        found.roots.push(init::example(&found.tops));
        if !global.quiet {
            say::say("No configuration to adopt; writing an example.");
        }
    }

    let mut warnings = Vec::new();
    // If the directory already has a copy of a live configset, mount that copy instead of writing another.
    if found.roots.iter().any(|root| root.system == System::Solr) {
        let existing = init::existing_configsets(&options.directory, &settings.read_limits());
        warnings = mount_existing(&mut found.roots, &existing);
        warnings.extend(incomplete_configsets(&found.roots));
    }
    warnings.extend(unsearched_files(&found.roots));
    warnings.extend(own_acls(&found.acl_rules()));

    let entries = init::entries(&options.directory);
    let repository = repository(&found.roots, &entries);
    let directory = options.directory.clone();
    let places = repository.places.clone();
    block_on(async |_| {
        let write = move |progress: &Progress| init::write(&repository, &directory, &entries, progress);
        shown(global.quiet, &mut |_| {}, async |updates| {
            updates.while_blocking(write).await
        })
        .await
    })?;

    let report = InitReply::new(global, &settings, &options.directory, &found, places);
    // `tops` names the top-level znodes, and `/treekeeper` holds treekeeper's own state.
    if found.tops.iter().any(|name| name == "treekeeper") {
        say::warning(
            "treekeeper has been used on this cluster; if another repository manages it, the first sync \
             needs --adopt",
        );
    }
    if global.json {
        reply::print_ok(&report)?;
    } else if !global.quiet {
        let rows_max = if global.verbose > 0 { usize::MAX } else { ROWS_MAX };
        print_bytes(report.text(rows_max).as_bytes())?;
    }
    for warning in &warnings {
        say::warning(warning);
    }
    Ok(Exit::Done)
}

/// Warns of the ACLs that only these rules would keep.
fn own_acls(exported: &ExportedRules) -> Option<String> {
    let globs = exported
        .rules
        .iter()
        .flat_map(|rule| &rule.paths)
        .chain(&exported.left_out);
    let paths: Vec<_> = globs
        .map(|glob| printable(glob.trim_end_matches("/**")))
        .collect();
    (!paths.is_empty()).then(|| {
        format!(
            "the ACL of {} differs from its parent's: without an [[acl.rule]], a znode that a commit deletes \
         comes back with its parent's ACL",
            listed(&paths, NAMED_MAX)
        )
    })
}

/// Warns of each `solrconfig.xml` or schema that is left out.
fn incomplete_configsets(roots: &[AdoptedSubtree]) -> Vec<String> {
    let mut warnings = Vec::new();
    for root in roots.iter().filter(|root| root.system == System::Solr) {
        let secrets = root
            .secrets
            .iter()
            .map(|secret| (secret.path.as_str(), "it seems to contain a secret"));
        let others = root
            .ignored
            .iter()
            .map(|skipped| (skipped.path.as_str(), skipped.reason.as_str()));
        for (path, reason) in secrets.chain(others) {
            if ZnodePath::parse(path).is_ok_and(|path| is_essential(&path)) {
                warnings.push(format!(
                    "{} is left out, so git cannot change it or rebuild its configset: {reason}",
                    printable(path)
                ));
            }
        }
    }
    warnings
}

/// Returns a warning for each compressed file in which a secret would go unnoticed.
fn unsearched_files(roots: &[AdoptedSubtree]) -> Vec<String> {
    let mut warnings = Vec::new();
    for root in roots {
        for (name, _) in root.files.iter().filter(|(_, data)| is_unsearchable(data)) {
            let path = format!("{}/{name}", root.path);
            let path = printable(path.trim_end_matches('/'));
            warnings.push(format!(
                "{path} cannot be unpacked: check it for passwords before you commit"
            ));
        }
    }
    warnings
}

fn layout(root: &AdoptedSubtree) -> &'static str {
    match root.form {
        Form::Mount(layout) => layout.into_str(),
        Form::TreeFile => "tree file",
    }
}

/// Asks which subtrees to manage, and adds the others to `skipped`.
fn chosen(roots: Vec<AdoptedSubtree>, skipped: &mut Vec<Skipped>) -> Result<Vec<AdoptedSubtree>, Problem> {
    let mut kept = Vec::new();
    let mut takes_all = false;
    for root in roots {
        let path = printable(root.path.as_str());
        let question = format!(
            "Manage {path} ({})? [Y]es, [n]o, [a]ll, [q]uit",
            counted(root.znodes, "znode")
        );

        let is_wanted = loop {
            if takes_all || root.files.is_empty() {
                break true;
            }
            say::say(&question);
            let answer = stdin()
                .lines()
                .next()
                .and_then(Result::ok)
                .unwrap_or_else(|| "q".to_owned());
            match answer.trim().to_lowercase().as_str() {
                "" | "y" | "yes" => break true,
                "n" | "no" => break false,
                "a" | "all" => takes_all = true,
                "q" | "quit" => return Err(Problem::error("cancelled; nothing was written")),
                _ => say::say("Answer y, n, a or q."),
            }
        };

        if is_wanted {
            kept.push(root)
        } else {
            skipped.push(Skipped::new(&root.path, "not selected"))
        }
    }
    Ok(kept)
}

/// Returns the commands up to the first sync, with the options that no configuration supplies.
fn next_commands(global: &Global, settings: &Settings, directory: &Path) -> Vec<String> {
    let absolute = directory.canonicalize().unwrap_or_else(|_| directory.to_owned());
    let top = top_of_clone(&absolute).unwrap_or(&absolute);
    let git = if directory == Path::new(".") {
        "git".to_owned()
    } else {
        format!("git -C {}", word(directory))
    };

    let mut sync = command(global, "sync");
    let configured = settings.git_url().filter(|_| global.url.is_none());
    if configured.is_none() {
        sync.push_str(&format!(" --url {}", word(top)));
    }

    // `--path` is needed if the directory's place in the clone differs from the configured `git.path`.
    let below = absolute.strip_prefix(top).unwrap_or(Path::new(""));
    if Path::new(".").join(below) != Path::new(".").join(settings.meaning().path) {
        sync.push_str(&format!(
            " --path {}",
            word(if top == absolute { Path::new(".") } else { below })
        ));
    }

    let mut commands = vec![format!("{git} commit -m 'Adopt the cluster'")];
    if let Some(remote) = configured.and_then(|url| push_target(top, url)) {
        commands.push(format!("{git} push {remote} HEAD"));
    }
    commands.push(sync);
    commands
}

/// Returns the name of the configured repository for `git push`; `None` if it is the clone itself.
fn push_target(top: &Path, url: &str) -> Option<String> {
    if treekeeper_app::git::has_remote(top, url) {
        return Some("origin".to_owned());
    }
    if Path::new(url.trim_start_matches("file://"))
        .canonicalize()
        .is_ok_and(|path| path == top)
    {
        return None;
    }

    // An HTTP address can hold a token, before its host or in its query.
    let public = match url.split_once("://") {
        Some((scheme @ ("http" | "https"), rest)) => {
            format!("{scheme}://{}", rest.rsplit('@').next()?.split('?').next()?)
        }
        _ => url.to_owned(),
    };
    Some(word(Path::new(&public)))
}

/// Returns a command with the options that locate the cluster.
fn command(global: &Global, name: &str) -> String {
    let mut command = format!("treekeeper {name}");
    let config = global
        .config
        .iter()
        .map(|file| file.canonicalize().unwrap_or_else(|_| file.clone()));
    command.extend(config.map(|file| format!(" --config {}", word(&file))));
    command.extend(
        global
            .zookeeper
            .iter()
            .map(|servers| format!(" --zookeeper {}", word(Path::new(servers)))),
    );
    command.extend(
        global
            .cluster
            .iter()
            .map(|cluster| format!(" --cluster {}", word(Path::new(cluster)))),
    );
    command
}

/// Returns the command that adds a subtree to the new repository.
fn export_command(global: &Global, directory: &Path, path: &str) -> String {
    let plain = |character: char| {
        if character.is_ascii_alphanumeric() || "._,".contains(character) {
            character
        } else {
            '-'
        }
    };
    let place: String = path.trim_start_matches(['/', '.']).chars().map(plain).collect();
    let export = format!(
        "{} --layout files --mount {} adopted/{place}",
        command(global, "export"),
        word(Path::new(path))
    );
    if directory == Path::new(".") {
        export
    } else {
        format!("(cd {} && {export})", word(directory))
    }
}

/// Quotes a path as one shell word.
fn word(text: &Path) -> String {
    let text = text.to_string_lossy();
    if text
        .chars()
        .all(|it| it.is_ascii_alphanumeric() || "/._-:,@".contains(it))
    {
        text.into_owned()
    } else {
        format!("'{}'", text.replace('\'', "'\\''"))
    }
}

impl InitReply {
    /// Summarizes which subtrees were adopted and which were left out, with the commands to run next.
    fn new(
        global: &Global,
        settings: &Settings,
        directory: &Path,
        found: &init::ClusterScan,
        places: Vec<String>,
    ) -> InitReply {
        let roots = &found.roots;
        let root_reply = |(root, from): (&AdoptedSubtree, String)| RootReply {
            path: root.path.as_str().to_owned(),
            system: root.system.into_str(),
            layout: layout(root),
            from,
            znodes: root.znodes,
        };
        // Describes an excluded subtree, with the `export` command that adopts it anyway. `is_ignored` means
        // that its entry in `[ownership]` must be deleted too.
        let overridable = |path: &str, reason: String, line, is_ignored| Overridable {
            path: path.to_owned(),
            reason,
            line,
            is_ignored,
            command: export_command(global, directory, path),
        };
        let secret = |secret: &Secret| match &secret.line {
            Some((line, text)) => overridable(
                secret.path.as_str(),
                format!("line {line}: {text}"),
                Some(*line),
                true,
            ),
            None => overridable(
                secret.path.as_str(),
                "its name, place or content marks it as a secret".to_owned(),
                None,
                true,
            ),
        };

        let secrets = roots.iter().flat_map(|root| &root.secrets);
        let ignored = roots.iter().flat_map(|root| &root.ignored).map(|it| (it, true));
        let skipped = found.skipped.iter().map(|it| (it, false)).chain(ignored);
        // These subtrees were left out only because they look like runtime state.
        let suspected = skipped.clone().filter(|(it, _)| it.is_guess);
        let has_solr = roots.iter().any(|root| root.system == System::Solr);

        InitReply {
            directory: directory.to_string_lossy().into_owned(),
            // `places` has the file or directory of each subtree, or an empty string if it has no files.
            roots: roots
                .iter()
                .zip(places)
                .filter(|(_, from)| !from.is_empty())
                .map(root_reply)
                .collect(),
            suspected: suspected
                .map(|(it, is_ignored)| overridable(&it.path, it.reason.clone(), None, is_ignored))
                .collect(),
            skipped: skipped.map(|(it, _)| it.clone()).collect(),
            secrets: secrets.clone().map(|it| it.path.as_str().to_owned()).collect(),
            secret_lines: secrets.map(secret).collect(),
            unvalidated: roots.iter().flat_map(|root| root.unvalidated.clone()).collect(),
            acl_rules: found.acl_rules().text().lines().map(str::to_owned).collect(),
            next: next_commands(global, settings, directory),
            // Suggest a `[solr]` section if configsets were adopted and none is configured.
            solr: (has_solr && matches!(settings.solr(), Ok(None)))
                .then_some(treekeeper_app::solr::SECTION_EXAMPLE),
        }
    }

    /// Returns the ways to manage the znodes with secrets.
    fn secret_advice(&self) -> Vec<String> {
        let Some(first) = self.secret_lines.first() else {
            return Vec::new();
        };
        vec![
            format!(
                "1. Delete its line from [ownership] in treekeeper.toml, and export it, as in: {}",
                first.command
            ),
            "2. If it is a secret, replace the file by one encrypted with age or sops, name that in \
             `from` of its mount, and add an [[encrypted]] rule (docs/secure/secrets.md)."
                .to_owned(),
            "3. If it is not, commit the file as it is. `init` adopts a znode if `not_secret` of \
             [secrets] in the machine configuration lists its path."
                .to_owned(),
        ]
    }

    /// Renders the reply as titled lists of at most `rows_max` rows each.
    fn text(&self, rows_max: usize) -> String {
        let root = |root: &RootReply| {
            (
                root.path.clone(),
                format!(
                    "{} ({}, {})",
                    root.from,
                    root.layout,
                    counted(root.znodes, "znode")
                ),
            )
        };
        let skipped = |skipped: &Skipped| (skipped.path.clone(), skipped.reason.clone());
        let alone = |text: &String| (text.clone(), String::new());
        let secret = |secret: &Overridable| (secret.path.clone(), secret.reason.clone());
        let command = |excluded: &Overridable| {
            let first = if excluded.is_ignored {
                "  # and delete its line from [ownership] in treekeeper.toml"
            } else {
                ""
            };
            alone(&format!("{}{first}", excluded.command))
        };

        let solr = self.solr.iter().flat_map(|section| section.lines());
        let lists: [(&str, Vec<_>); 9] = [
            ("Managed:", self.roots.iter().map(root).collect()),
            ("Not managed:", self.skipped.iter().map(skipped).collect()),
            (
                "To adopt a subtree that only looks like an application's state:",
                self.suspected.iter().map(command).collect(),
            ),
            (
                "Managed, but not validated:",
                self.unvalidated.iter().map(skipped).collect(),
            ),
            (
                "Excluded because they contain secrets (see [ownership] in treekeeper.toml):",
                self.secret_lines.iter().map(secret).collect(),
            ),
            (
                "To manage one of these:",
                self.secret_advice().iter().map(alone).collect(),
            ),
            (
                "To keep the ACLs that differ from their parents', add this to treekeeper.toml:",
                self.acl_rules.iter().map(alone).collect(),
            ),
            (
                "To reload Solr's collections after a sync, add this to the machine configuration, with \
                 your URL:",
                solr.map(|line| alone(&line.to_owned())).collect(),
            ),
            (
                "The files are staged. Review them, then run:",
                self.next.iter().map(alone).collect(),
            ),
        ];

        let lists = lists.iter().filter(|(_, rows)| !rows.is_empty());
        lists
            .map(|(title, rows)| list(title, rows, rows_max))
            .collect::<Vec<_>>()
            .join("\n")
    }
}

/// Returns a title and rows of two columns.
fn list(title: &str, rows: &[(String, String)], rows_max: usize) -> String {
    const WIDTH_MAX: usize = 36;
    let width = rows
        .iter()
        .map(|(first, _)| first.chars().count())
        .max()
        .unwrap_or(0)
        .min(WIDTH_MAX);
    let mut text = format!("{title}\n");
    for (first, second) in rows.iter().take(rows_max) {
        text.push_str(format!("  {:<width$}  {}", printable(first), printable(second)).trim_end());
        text.push('\n');
    }
    if let more @ 1.. = rows.len().saturating_sub(rows_max) {
        text.push_str(&format!("  and {more} more (-v lists all)\n"));
    }
    text
}
