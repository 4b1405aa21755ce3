//! `export`: the live tree as a tree file, as a directory of files, or as a snapshot.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_adoption::{Skipped, unsearched_files};
use treekeeper_app::actor::actor;
use treekeeper_app::authoring::init::recognized_applications;
use treekeeper_app::authoring::{export_files as files, export_secrets};
use treekeeper_app::deploy::snapshot::{self, SnapshotOptions};
use treekeeper_app::inspect::Subtree;
use treekeeper_app::inspect::acls::known_identities;
use treekeeper_app::inspect::trees::TreeReader;
use treekeeper_app::settings::Settings;
use treekeeper_config::private_file;
use treekeeper_controller::znode_path::znode_path;
use treekeeper_git::SETTINGS_FILE;
use treekeeper_model::code::Code;
use treekeeper_model::{
    KeyOrder, Layout, NAMED_MAX, Problem, RESERVED_ROOTS, ZnodePath, counted, listed, phrase, printable,
};
use treekeeper_process::parallel;
use treekeeper_report::acl_rules::{KnownIdentities, LiveAcls};
use treekeeper_report::capture::secret_warning;
use treekeeper_report::reply::Reply;
use treekeeper_session::short_lived::on_session;
use treekeeper_session::{self as zk, SessionOptions};
use treekeeper_sources::{ExportedFiles, Rules};
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::operation::Timestamp;
use treekeeper_treefile::{Exported, LeftOut, PrintOptions, statements};

use crate::cli::flags::choice;
use crate::cli::global::Global;
use crate::cli::runtime::block_on;
use crate::cli::stdout::{print_bytes, print_json};
use crate::cli::{hints, reply, say};

/// The maximum number of omitted znodes that are listed; more would scroll the first out of view.
const LEFT_OUT_SHOWN_MAX: usize = 100;

const EXAMPLES: &str = "Examples:
  # Export properties as a tree file
  treekeeper export /crm -o crm.zk
  # Export Solr's configsets as plain files
  treekeeper export --layout files --mount /configs solr
  # Export the ACLs as rules
  treekeeper export --acl /configs >> treekeeper.toml

After you commit an export, the plan is empty.";

/// The options that conflict with `--layout`.
const NOT_IN_A_LAYOUT: [&str; 6] = ["ephemeral", "name", "python2", "all", "output", "snapshot"];

/// Write a live subtree to files
///
/// A tree file holds properties, so importing it rewrites JSON: the spacing and the order of top-level keys can
/// change. With `--layout files`, the data of a subtree are copied unchanged. Neither form has ACLs;
/// --acl exports those. A tree file marks the znodes that not everyone can read, and `import` keeps them closed.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ExportArgs {
    /// Path of the znode to export
    // The global `--path` already has the id `path`.
    #[arg(id = "znode", value_name = "PATH", default_value = "/")]
    path: String,
    /// New directory or file for --layout
    // clap does not require an option that another one excludes, so the conflicts are repeated here.
    #[arg(value_name = "DIR|FILE", requires = "layout", conflicts_with_all = NOT_IN_A_LAYOUT)]
    directory: Option<PathBuf>,
    /// Write files that can be mounted, instead of a tree file
    #[arg(long, value_name = "LAYOUT", value_parser = choice::<Layout>(), requires = "directory", conflicts_with_all = NOT_IN_A_LAYOUT)]
    layout: Option<Layout>,
    /// Also add a [[mount]] and its ACL rules to the repository file in the working directory, so that a sync
    /// recreates the same znodes
    #[arg(long, requires = "layout", conflicts_with_all = NOT_IN_A_LAYOUT)]
    mount: bool,
    /// Include ephemeral znodes
    #[arg(short, long)]
    ephemeral: bool,
    /// Rename the top znode in the output
    #[arg(long)]
    name: Option<String>,
    /// Write values in Python 2 notation (u'...' and 3L), and empty znodes as znodes without properties
    #[arg(long)]
    python2: bool,
    /// Write nothing if any znode cannot be exported
    #[arg(long)]
    strict: bool,
    /// Include /zookeeper and /treekeeper
    #[arg(long)]
    all: bool,
    /// Write to this file instead of standard output
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Write long text and binary values as files in this new directory, referenced as `schema = @"DIR/..."`
    #[arg(long, value_name = "DIR", requires = "output", conflicts_with_all = ["python2", "snapshot"])]
    values: Option<PathBuf>,
    /// Write a snapshot for `plan --against` instead (- for standard output). The file contains the managed
    /// tree, PATH's top-level znode, hosts and state. Secrets are replaced by keyed hashes, but the key is in
    /// the file, so weak secrets can be guessed
    #[arg(long, value_name = "FILE", conflicts_with_all = ["ephemeral", "name", "python2", "strict", "all", "output"])]
    snapshot: Option<PathBuf>,
    /// Write the subtree's ACLs as [[acl.rule]] sections for the repository file, instead of its data
    #[arg(long, conflicts_with_all = ["layout", "directory", "mount", "ephemeral", "name", "python2", "all", "values", "snapshot"])]
    acl: bool,
}

/// Prints or writes the live tree as a tree file, or as a snapshot.
pub fn run(global: &Global, options: &ExportArgs) -> Result<Exit, Problem> {
    match (&options.snapshot, options.layout, &options.directory) {
        (Some(file), ..) => export_snapshot(global, options, file),
        (None, Some(layout), Some(place)) => export_files(global, options, layout, place),
        (None, ..) if options.acl => export_rules(global, options),
        (None, ..) => export(global, options),
    }
}

/// Prints or writes the ACLs of the subtree as rules.
fn export_rules(global: &Global, options: &ExportArgs) -> Result<Exit, Problem> {
    let path = znode_path(&options.path)?;
    let settings = global.settings()?;
    let rules = block_on(on_session(&settings.connection()?, async |session| {
        let subtree = Subtree::read_with_acls(session, &path).await?;
        let known = known_identities(session, settings.principals().unwrap_or_default()).await?;
        Ok(subtree.acl_rules(&subtree.acls(session).await?, &known))
    }))?;

    let is_complete = rules.left_out.is_empty();
    // `--strict` writes nothing incomplete. With `--json` and no output file, the reply has the rules.
    if (is_complete || !options.strict) && !(global.json && options.output.is_none()) {
        write(options.output.as_deref(), &rules.text())?;
    }
    if !is_complete {
        let named: Vec<_> = rules.left_out.iter().map(|path| printable(path)).collect();
        let named = listed(&named, NAMED_MAX);
        say::warning(&format!(
            "no rule was exported for {named}: the ACL is unreadable or the name contains *"
        ));
    }

    if global.json {
        let (outcome, codes) = if is_complete {
            (OutcomeWord::Ok, Vec::new())
        } else {
            (OutcomeWord::Failed, vec![Code::EXPORT_INCOMPLETE])
        };
        print_json(&Reply::new(outcome, codes, &rules))?;
    }
    Ok(if is_complete { Exit::Done } else { Exit::Error })
}

/// A subtree whose data are exported.
struct Source {
    subtree: Subtree,
    acls: LiveAcls,
    identities: KnownIdentities,
    /// The cluster's layers: the configured ones, or else those of its last sync.
    layers: String,
}

/// Reads the subtree whose data are exported, and warns of its decrypted data and applications' state.
fn read(
    settings: &Settings,
    connection: &SessionOptions,
    path: &ZnodePath,
    rules: &Rules,
) -> Result<Source, Problem> {
    let (subtree, acls, identities, survey, synced_layers) =
        block_on(on_session(connection, async |session| {
            let (subtree, survey, synced_layers) = tokio::join!(
                Subtree::read_with_acls(session, path),
                recognized_applications(session, path),
                zk::synced_layers(session)
            );
            let subtree = subtree?;
            let synced_layers = synced_layers?;
            // A client that may not list the root still gets the evidence of the subtree itself.
            let survey = survey.unwrap_or_default();

            let principals = settings.principals().unwrap_or_default();
            let (acls, identities) =
                tokio::try_join!(subtree.acls(session), known_identities(session, principals))?;
            Ok((subtree, acls, identities, survey, synced_layers))
        }))?;
    let notes = subtree.application_notes(survey, rules);
    warn_of_state(&notes.state);
    for warning in &notes.ignored_writes {
        say::warning(warning);
    }
    let decrypted = subtree.decrypted();
    let named: Vec<_> = decrypted.iter().map(|path| printable(path.as_str())).collect();
    if !named.is_empty() {
        let named = listed(&named, NAMED_MAX);
        say::warning(&format!(
            "the export contains the decrypted data of {named}: do not commit the export"
        ));
    }

    let configured = settings.meaning().path;
    let layers = match synced_layers {
        Some(layers) if configured == "." => layers,
        _ => configured,
    };
    Ok(Source {
        subtree,
        acls,
        identities,
        layers,
    })
}

/// Warns that a copy of the subtree at `top` would lose the ACLs of these znodes.
fn warn_of_acls(top: &ZnodePath, paths: &[ZnodePath]) {
    if paths.is_empty() {
        return;
    }
    let named: Vec<_> = paths.iter().map(|path| printable(path.as_str())).collect();
    say::warning(&hints::text(&phrase!(
        "the ACL of {} differs from the parent's ACL, which a copy would get instead; \
         `treekeeper export --acl {}` writes the ACLs as rules",
        listed(&named, NAMED_MAX),
        top.as_str()
    )));
}

/// Warns of the ACLs that a tree file loses, or only marks as `closed`.
fn warn_of_tree_file_acls(top: &ZnodePath, subtree: &Subtree, acls: &LiveAcls, closed: &BTreeSet<ZnodePath>) {
    let mut unmarked = subtree.with_own_acls(acls);
    unmarked.retain(|path| !closed.contains(path));
    warn_of_acls(top, &unmarked);

    let exported = subtree.exported_paths();
    let marked = exported.iter().filter(|path| closed.contains(path));
    let named: Vec<_> = marked.map(|path| printable(path.as_str())).collect();
    if !named.is_empty() {
        say::warning(&hints::text(&phrase!(
            "not everyone can read {}; an import keeps the data closed, but a sync needs the rules that \
             `treekeeper export --acl {}` writes",
            listed(&named, NAMED_MAX),
            top.as_str()
        )));
    }
}

/// Warns of the exported znodes that `init` would leave to applications.
fn warn_of_state(state: &[Skipped]) {
    for skipped in state.iter().take(LEFT_OUT_SHOWN_MAX) {
        say::warning(&skipped.warning());
    }
    if !state.is_empty() {
        say::hint(
            "a sync can revert an application's writes: remove the application's znodes from the files and \
             list them in `ignore` of [ownership]",
        );
    }
}

/// Writes the subtree as files, and adds a mount for them if requested.
fn export_files(
    global: &Global,
    options: &ExportArgs,
    layout: Layout,
    directory: &Path,
) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let path = znode_path(&options.path)?;
    if path.is_root() {
        return Err(Problem::usage(
            "--layout requires a znode below the root, such as /configs",
        ));
    }
    let is_yaml = directory
        .extension()
        .is_some_and(|end| end == "yaml" || end == "yml");
    if layout == Layout::Leaves && !is_yaml {
        return Err(Problem::usage(
            "--layout leaves writes one YAML file: name it FILE.yaml",
        ));
    }
    let mount = if options.mount {
        Some(files::mount_of(&path, directory, layout)?)
    } else {
        None
    };

    let rules = settings.rules();
    let Source {
        subtree,
        acls,
        identities,
        layers,
    } = read(&settings, &connection, &path, &rules)?;
    let acl_rules = subtree.mount_rules(&acls, &identities);
    if mount.is_none() {
        warn_of_acls(&path, &subtree.with_own_acls(&acls));
    }
    let (exported, mut secret_files) = in_layout(&subtree, &path, layout, directory, &rules);
    let is_complete = exported.left_out.is_empty();
    let is_written = !exported.files.is_empty() && (is_complete || !options.strict);
    if is_written {
        match &mount {
            Some(mount) => {
                files::write_mounted(&exported.files, directory, mount, &acl_rules)?;
                if let Some(warning) = files::unread_file_warning(Path::new(SETTINGS_FILE), &layers) {
                    say::warning(&warning);
                }
            }
            None => files::write(&exported.files, directory)?,
        }
        unsearched_files(&path, &exported.files)
            .iter()
            .for_each(|warning| say::warning(warning));
    } else {
        secret_files.clear();
    }

    report(global, &path, None, &exported.left_out, &secret_files)?;
    if is_written && !global.quiet {
        let shown = directory.to_string_lossy();
        let mounted = if options.mount {
            let with = if acl_rules.rules.is_empty() {
                ""
            } else {
                ", with ACL rules"
            };
            format!(
                "; mounted at {} in {SETTINGS_FILE}{with}",
                printable(path.as_str())
            )
        } else {
            String::new()
        };
        let files = counted(exported.files.len(), "file");
        say::say(&format!("Exported {files} to {}{mounted}.", printable(&shown)));
        if exported.has_crlf() {
            say::hint(format!(
                "some files have CRLF line endings, which git may convert; to preserve them, run \
                 `echo '{}/** -text' >> .gitattributes`",
                printable(&shown)
            ));
        }
    }
    end(options.strict, &exported.left_out)
}

/// Returns the files of a subtree, and the paths below `place` of the files that contain secrets.
fn in_layout(
    subtree: &Subtree,
    path: &ZnodePath,
    layout: Layout,
    place: &Path,
    rules: &Rules,
) -> (ExportedFiles, Vec<PathBuf>) {
    if layout == Layout::Files {
        let exported = subtree.to_files(&rules.layer_limits);
        let secret_files = export_secrets::of_files(&exported, path, place, rules);
        return (exported, secret_files);
    }
    let exported = subtree.to_leaves(&rules.layer_limits);
    let has_secrets = subtree.exports_any(&subtree.secret_znodes(&rules.secret_names), &exported.left_out);
    (exported, Vec::from_iter(has_secrets.then(|| place.to_owned())))
}

/// Prints or writes the subtree as a tree file, and warns about the parts that are unsafe to sync.
fn export(global: &Global, options: &ExportArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let path = znode_path(&options.path)?;
    let rules = settings.rules();
    let Source {
        subtree,
        acls,
        layers,
        ..
    } = read(&settings, &connection, &path, &rules)?;
    let closed = subtree.closed(&acls);
    warn_of_tree_file_acls(&path, &subtree, &acls, &closed);
    let print_options = PrintOptions {
        ephemeral: options.ephemeral,
        name: options.name.clone(),
        python2: options.python2,
        all: options.all,
        values: values_directory(options)?,
        closed,
        lossless: Some(KeyOrder::Counts),
    };
    // Printing uses one processor, so the others search for secrets meanwhile.
    let (exported, secret_znodes) = std::thread::scope(|scope| {
        let search = options
            .output
            .is_some()
            .then(|| scope.spawn(|| subtree.secret_znodes(&rules.secret_names)));
        let exported = subtree.export(&print_options, &rules.parse_limits);
        (exported, search.map(parallel::joined).unwrap_or_default())
    });
    let Exported {
        text,
        values,
        left_out,
    } = &exported;

    let is_written = !options.strict || left_out.is_empty();
    if let Some(directory) = &options.values
        && is_written
        && !values.is_empty()
    {
        files::write(values, directory)?;
    }
    // With `--json` and no output file, the text is part of the reply instead.
    if is_written && !(global.json && options.output.is_none()) {
        write(options.output.as_deref(), text)?;
    }
    let output = if is_written { options.output.as_ref() } else { None };
    if let Some(warning) = output.and_then(|file| files::unread_file_warning(file, &layers)) {
        say::warning(&warning);
    }

    // Find the written files that contain secrets, including the value files beside the tree file.
    let beside = print_options.values.as_deref().unwrap_or_default();
    // Parsing the export again is slow, and unnecessary if it is a plain copy of znodes without a secret.
    let is_plain_copy = options.name.is_none() && !options.ephemeral && values.is_empty();
    let mut secret_files = Vec::new();
    if let Some(file) = output
        && (!is_plain_copy || subtree.exports_any(&secret_znodes, left_out))
    {
        secret_files = export_secrets::of_tree_file(&exported, &path, file, beside, &rules);
    }
    let shown = (is_written && output.is_none()).then_some(text);
    report(global, &path, shown, left_out, &secret_files)?;

    let reserved = reserved(text);
    if !reserved.is_empty() && !global.quiet {
        say::hint(phrase!(
            "`import` skips {}, and a sync refuses them: for a repository, remove those lines, or export \
             one top-level znode, as with `treekeeper export /crm`",
            reserved.join(", ")
        ));
    }

    end(options.strict, left_out)
}

/// Returns the `--values` directory, relative to the directory of `--output`.
fn values_directory(options: &ExportArgs) -> Result<Option<String>, Problem> {
    let Some(directory) = &options.values else {
        return Ok(None);
    };
    let Some(output) = &options.output else {
        return Ok(None);
    };

    let beside = output.parent().unwrap_or(Path::new(""));
    match files::path_below(directory, beside) {
        Some(path) => Ok(Some(path)),
        None => Err(Problem::usage(
            "--values must be a directory in or below the directory of --output",
        )),
    }
}

/// Lists the omitted znodes, and returns the exit code.
fn end(is_strict: bool, left_out: &[LeftOut]) -> Result<Exit, Problem> {
    if left_out.is_empty() {
        return Ok(Exit::Done);
    }
    name_left_out(left_out);
    let znodes = left_out.iter().map(|one| 1 + one.below).sum();
    let znodes = counted(znodes, "znode");
    say::problem(
        &Problem::error(if is_strict {
            format!("nothing was exported: {znodes} cannot be written as a tree file")
        } else {
            format!("the export is incomplete: {znodes} omitted")
        })
        .with_code(Code::EXPORT_INCOMPLETE),
    );
    say::hint(
        "syncing this file would delete the omitted znodes, unless they are listed in `protect` \
         of [delete]",
    );
    Ok(Exit::Error)
}

/// The result of an export.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ExportReply<'a> {
    path: &'a str,
    /// The tree file, unless it was written to a file or not at all.
    text: Option<&'a String>,
    left_out: Vec<LeftOutReply<'a>>,
    /// The written files that contain values that plans mask.
    secret_files: Vec<String>,
}

/// A znode that no tree file can hold.
#[derive(Serialize, JsonSchema)]
pub(crate) struct LeftOutReply<'a> {
    path: &'a str,
    /// The number of znodes below it.
    below: usize,
    reason: &'a str,
}

impl LeftOutReply<'_> {
    fn of(left_out: &LeftOut) -> LeftOutReply<'_> {
        LeftOutReply {
            path: left_out.path.as_str(),
            below: left_out.below,
            reason: &left_out.reason,
        }
    }
}

/// Warns about the files with secrets, and prints the JSON reply if requested.
fn report(
    global: &Global,
    path: &ZnodePath,
    text: Option<&String>,
    left_out: &[LeftOut],
    secret_files: &[PathBuf],
) -> Result<(), Problem> {
    let secret_files: Vec<String> = secret_files
        .iter()
        .map(|file| file.display().to_string())
        .collect();
    secret_files
        .iter()
        .for_each(|file| say::warning(&secret_warning(file)));
    if !global.json {
        return Ok(());
    }

    let (outcome, codes) = match left_out {
        [] => (OutcomeWord::Ok, Vec::new()),
        _ => (OutcomeWord::Failed, vec![Code::EXPORT_INCOMPLETE]),
    };
    let body = ExportReply {
        path: path.as_str(),
        text,
        left_out: left_out.iter().map(LeftOutReply::of).collect(),
        secret_files,
    };
    print_json(&Reply::new(outcome, codes, body))
}

fn write(file: Option<&Path>, text: &str) -> Result<(), Problem> {
    let Some(file) = file else {
        return print_bytes(text.as_bytes());
    };
    // The text may contain secrets, so it must not keep the mode of an existing file. A device cannot be replaced.
    let target = file.canonicalize().unwrap_or_else(|_| file.to_owned());
    let written = if file.exists() && !target.is_file() {
        std::fs::write(file, text)
    } else {
        private_file::replace(&target, text.as_bytes())
    };
    written.map_err(|error| {
        let file = file.to_string_lossy();
        Problem::error(format!("cannot write {}: {error}", printable(&file)))
    })
}

/// Lists the znodes that a tree file cannot represent.
fn name_left_out(left_out: &[LeftOut]) {
    for one in left_out.iter().take(LEFT_OUT_SHOWN_MAX) {
        let path = printable(one.path.as_str());
        let below = match one.below {
            0 => String::new(),
            below => format!(", with {below} below it"),
        };
        say::warning(&format!("{path} is omitted{below}: {}", printable(&one.reason)));
    }
    if let more @ 1.. = left_out.len().saturating_sub(LEFT_OUT_SHOWN_MAX) {
        say::warning(&format!("{} omitted", counted(more, "more znode")));
    }
}

/// Returns the top-level znodes of a tree file that a sync would refuse.
fn reserved(text: &str) -> Vec<&str> {
    let tops = statements(text)
        .map(|(_, line)| line)
        .filter(|line| line.starts_with('/'));
    let paths = tops.filter_map(|line| line.split(' ').next());
    paths
        .filter(|path| RESERVED_ROOTS.contains(&&path[1..]))
        .collect()
}

/// The result of writing a snapshot.
#[derive(Serialize, JsonSchema)]
pub(crate) struct SnapshotReply {
    znodes: usize,
}

/// Writes a snapshot of the managed tree and the top-level znode that `options` names.
fn export_snapshot(global: &Global, options: &ExportArgs, file: &Path) -> Result<Exit, Problem> {
    if global.json && file == Path::new("-") {
        return Err(Problem::usage(
            "writing the snapshot to standard output (-) cannot be combined with --json",
        )
        .with_hint("write to a file: `treekeeper export --json --snapshot FILE`"));
    }

    let settings = global.settings()?;
    let connection = settings.connection()?;
    // This znode is included in addition to the managed subtrees.
    let besides = znode_path(&options.path)?;
    let snapshot_options = SnapshotOptions {
        actor: &actor(),
        now: Timestamp::now(),
        secret_names: settings.secret_names(),
    };
    let repository = settings.repository().ok();
    let trees = repository.map(|repository| TreeReader::new(&repository, &settings.rules()));
    let snapshot = block_on(on_session(&connection, async |session| {
        snapshot::take(session, &besides, &snapshot_options, trees.as_ref()).await
    }))?;

    if file == Path::new("-") {
        print_bytes(snapshot.to_text().as_bytes())?
    } else {
        snapshot::write(file, &snapshot)?
    }

    if global.json {
        reply::print_ok(SnapshotReply {
            znodes: snapshot.live.len(),
        })?;
    }
    if !global.quiet {
        let roots = snapshot.live.children(snapshot.live.root()).len();
        say::say(&format!(
            "Snapshot: {} ({roots} top-level); secrets are hashed.",
            counted(snapshot.live.len(), "znode"),
        ));
    }
    Ok(Exit::Done)
}
