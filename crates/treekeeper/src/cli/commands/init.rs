//! `init`: creates a repository from a live cluster, or adds a subtree to one.

use std::io::{IsTerminal, stdin};
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use treekeeper_adoption::{
    AdoptedSubtree, Repository, Skipped, System, mount_existing, repository, unsearched_files,
};
use treekeeper_app::authoring::clone_repository::{Access, RecordedCluster};
use treekeeper_app::authoring::export_files::acl_sections;
use treekeeper_app::authoring::init::{self, ClusterScan, ExistingRepository, Target};
use treekeeper_app::settings::Settings;
use treekeeper_controller::znode_path::znode_path;
use treekeeper_model::{Problem, RESERVED_ROOTS, ZnodePath, counted, printable};
use treekeeper_process::progress::Progress;
use treekeeper_session as zk;
use treekeeper_session::short_lived::on_session;
use treekeeper_solr::is_essential;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::init_commands::Commands;
use crate::cli::init_report::InitReply;
use crate::cli::progress_line::shown;
use crate::cli::runtime::block_on;
use crate::cli::stdout::print_bytes;
use crate::cli::{reply, say};

const EXAMPLES: &str = "\
The command writes the live tree to files, except runtime state and secrets, and stages the files in git. It never \
writes to ZooKeeper and never overwrites a file; --add extends the repository file. Syncing the result changes no znode.

Examples:
  treekeeper init --zookeeper zk1:2181 zk-config
  # Adopt one more subtree
  treekeeper init --add /shop/config zk-config";

/// Rows of one list that are printed without `--verbose`.
const ROWS_MAX: usize = 40;

/// Create a repository from a live cluster
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct InitArgs {
    /// Directory of the repository
    #[arg(value_name = "DIR", default_value = ".")]
    directory: PathBuf,
    /// Adopt every discovered subtree without prompting
    #[arg(short, long)]
    yes: bool,
    /// Adopt only this subtree, into a new or an existing repository, even if it looks like an application's state
    #[arg(long, value_name = "PATH")]
    add: Option<String>,
}

/// Reads the cluster, writes the repository or adds to it, and prints the next commands.
pub fn run(global: &Global, options: &InitArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let added = options.add.as_deref().map(added_path).transpose()?;
    if added.is_none() {
        init::check_is_new(&options.directory)?;
    }

    let (synced_layers, existing, mut found) = block_on(on_session(&connection, async |session| {
        let synced_layers = zk::synced_layers(session).await?;
        let mut rules = settings.rules();
        let mut existing = None;
        if let Some(path) = &added {
            existing = ExistingRepository::find(&settings, synced_layers.as_deref(), &options.directory)?;
            match &existing {
                Some(existing) => {
                    existing.check_unmanaged(path)?;
                    rules.ownership = existing.ownership.clone();
                }
                None => init::check_is_new(&options.directory)?,
            }
        }
        let principals = settings.principals().unwrap_or_default();
        let inspect = async |updates| {
            init::inspect(session, &connection, &rules, principals, added.as_ref(), &updates).await
        };
        let found = shown(global.quiet, &mut |_| {}, inspect).await?;
        Ok((synced_layers, existing, found))
    }))?;
    if added.is_none() {
        choose(global, options, &mut found)?;
    }

    let target = Arc::new(Target::new(&options.directory, existing));
    let commands = Commands {
        global,
        directory: &options.directory,
        target: &target,
    };
    let has_files = found.roots.iter().any(|root| !root.files.is_empty());
    let mut next = Vec::new();
    let mut warnings = Vec::new();
    let mut places = Vec::new();
    if has_files {
        warnings = adoption_warnings(&settings, &target, &mut found);
        let mut repository = repository(&found.roots, &target.destination);
        repository.settings.acl_rules = acl_sections(&found.acl_rules())?;
        repository.readme += &commands.readme_steps(&settings, synced_layers.as_deref());
        places.clone_from(&repository.places);
        let unencrypted = target.encryption_warnings(&repository);
        warnings.extend(write(global, Arc::clone(&target), repository, &found.roots)?);
        if !unencrypted.is_empty() {
            next.push("# first encrypt the new files, as the warnings say".to_owned());
        }
        // The files are written, so a cluster that cannot be read now only makes the sync name its repository.
        let cluster =
            block_on(async |cancel| RecordedCluster::read(&settings, Access::Deploy, &cancel).await);
        let cluster = cluster.ok().flatten();
        next.extend(commands.to_first_sync(
            &settings,
            cluster.as_ref(),
            synced_layers.as_deref(),
            added.as_ref(),
        ));
        warnings.extend(unencrypted);
    } else if !global.quiet {
        say::say("Nothing was adopted, and no file was written.");
    }

    let report = InitReply::new(&commands, &settings, &found, places, next);
    if global.json && (has_files || added.is_none()) {
        reply::print_ok(&report)?;
    } else if !global.json && !global.quiet {
        let rows_max = if global.verbose > 0 { usize::MAX } else { ROWS_MAX };
        print_bytes(report.text(rows_max).as_bytes())?;
    }
    for warning in &warnings {
        say::warning(warning);
    }
    match added.filter(|_| !has_files) {
        Some(path) => Err(Problem::refused(format!(
            "cannot adopt {}: it contains a secret",
            printable(path.as_str())
        ))
        .with_hint(format!(
            "export the znode, and encrypt its file before you commit: `{}`",
            commands.export(path.as_str())
        ))),
        None => Ok(Exit::Done),
    }
}

fn added_path(text: &str) -> Result<ZnodePath, Problem> {
    let path = znode_path(text)?;
    if path.is_root() {
        return Err(Problem::usage(
            "--add requires a znode below the root, such as /shop/config",
        ));
    }
    Ok(path)
}

/// Lets the operator choose among the subtrees, and adds an example if the server is empty.
fn choose(global: &Global, options: &InitArgs, found: &mut ClusterScan) -> Result<(), Problem> {
    if !options.yes && stdin().is_terminal() && std::io::stderr().is_terminal() {
        found.roots = chosen(std::mem::take(&mut found.roots), &mut found.skipped)?;
    } else if !options.yes && !global.quiet && !global.json {
        say::say("Not running in a terminal; using the defaults, as with --yes.");
    }
    if found
        .tops
        .iter()
        .all(|name| RESERVED_ROOTS.contains(&name.as_str()))
    {
        found.roots.push(init::example());
        if !global.quiet {
            say::say("No configuration to adopt; writing an example.");
        }
    }
    Ok(())
}

/// Mounts the configsets that the directory already holds, and returns the warnings about all subtrees.
fn adoption_warnings(settings: &Settings, target: &Target, found: &mut ClusterScan) -> Vec<String> {
    let mut warnings = Vec::new();
    match &target.existing {
        Some(existing) => warnings.extend(existing.warnings(&found.roots)),
        // `/treekeeper` holds treekeeper's own state.
        None if found.tops.iter().any(|name| name == "treekeeper") => warnings.push(
            "treekeeper was previously used on this cluster; if another repository manages the cluster, the \
             first sync requires --adopt"
                .to_owned(),
        ),
        None => {}
    }
    if found.roots.iter().any(|root| root.system == System::Solr) {
        warnings.extend(mount_existing(
            &mut found.roots,
            &target.configsets(&settings.read_limits()),
        ));
        warnings.extend(incomplete_configsets(&found.roots));
    }
    for root in &found.roots {
        warnings.extend(root.suspicion.iter().map(Skipped::warning));
        warnings.extend(root.ignored_writes());
        warnings.extend(unsearched_files(&root.path, &root.files));
    }
    warnings
}

fn write(
    global: &Global,
    target: Arc<Target>,
    repository: Repository,
    roots: &[AdoptedSubtree],
) -> Result<Vec<String>, Problem> {
    let paths: Vec<ZnodePath> = roots.iter().map(|root| root.path.clone()).collect();
    block_on(async |_| {
        let write = move |progress: &Progress| target.write(&repository, &paths, progress);
        shown(global.quiet, &mut |_| {}, async |updates| {
            updates.while_blocking(write).await
        })
        .await
    })
}

/// Warns of each `solrconfig.xml` or schema that is left out.
fn incomplete_configsets(roots: &[AdoptedSubtree]) -> Vec<String> {
    let mut warnings = Vec::new();
    for root in roots.iter().filter(|root| root.system == System::Solr) {
        let secrets = root
            .secrets
            .iter()
            .map(|secret| (secret.path.as_str(), "the znode may contain a secret"));
        let others = root
            .ignored
            .iter()
            .map(|skipped| (skipped.path.as_str(), skipped.reason.as_str()));
        for (path, reason) in secrets.chain(others) {
            if ZnodePath::parse(path).is_ok_and(|path| is_essential(&path)) {
                warnings.push(format!(
                    "{} is excluded, so a sync cannot change it or rebuild its configset: {reason}",
                    printable(path)
                ));
            }
        }
    }
    warnings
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
                "q" | "quit" => return Err(Problem::error("canceled; nothing was written")),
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
