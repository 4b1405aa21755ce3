//! `collections`: lists Solr's collections, and creates the declared ones that are missing.

use std::io::{IsTerminal, stderr, stdin};
use std::time::Duration;

use clap::Args;
use treekeeper_app::actor::actor;
use treekeeper_app::inspect::inventory::{self, Inventory};
use treekeeper_app::operate::create::{Creation, settled_cluster};
use treekeeper_app::settings::Settings;
use treekeeper_config::duration;
use treekeeper_model::code::Code;
use treekeeper_model::{Problem, counted};
use treekeeper_report::collections::{CollectionRow, CollectionState, CollectionsReport};
use treekeeper_session::short_lived::{on_session, on_writing_session};
use treekeeper_solr::DeclaredCollection;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::in_clone::{self, Clusters, Purpose};
use crate::cli::progress_line::shown;
use crate::cli::runtime::block_on;
use crate::cli::stdout::print_bytes;
use crate::cli::{reply, say};

/// List Solr's collections, or create the missing ones
///
/// This command compares the live collections with the [[collection]] entries of the deployed commit. It
/// never changes or deletes a collection or an alias.
#[derive(Debug, Args)]
pub struct CollectionsArgs {
    /// Exit with 2 if a declared collection is missing, is inactive, or uses another configset
    #[arg(long)]
    exit_code: bool,
    /// Create the missing collections through [solr] (at most 200 cores)
    #[arg(long)]
    create: bool,
    /// Skip the confirmation prompt; required without a terminal
    #[arg(long, requires = "create")]
    yes: bool,
    /// Only show the collections that would be created
    #[arg(long, requires = "create")]
    dry_run: bool,
    /// Create one shard with one replica, for a single node on a laptop or in CI
    #[arg(long, requires = "create")]
    minimal: bool,
    /// How long to wait for Solr's nodes
    #[arg(long, requires = "create", value_name = "DURATION", default_value = "2m", value_parser = duration::parse)]
    wait_timeout: Duration,
}

/// Runs the command.
pub fn run(global: &Global, options: &CollectionsArgs) -> Result<Exit, Problem> {
    let purpose = if options.create && !options.dry_run {
        Purpose::Write
    } else {
        Purpose::Report
    };
    let global = &in_clone::locally(global, Clusters::Selected, purpose)?;
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let (
        declared,
        Inventory {
            mut report, missing, ..
        },
    ) = block_on(on_session(&connection, async |session| {
        if options.create {
            settled_cluster(session).await?;
        }
        let declared = inventory::declared(session, || settings.repository()).await?;
        if declared.is_none() && (options.create || options.exit_code) {
            return Err(Problem::error(
                "no commit is deployed to this cluster, so no collection is declared",
            )
            .with_code(Code::NO_REVISION)
            .with_hint("check the chroot, or sync the repository first"));
        }
        let declared = declared.unwrap_or_default();
        let inventory = Inventory::read(session, &declared).await?;
        Ok((declared, inventory))
    }))?;
    if !global.path.is_empty() {
        say::say("note: the declarations are read from the deployed directory, regardless of --path");
    }
    say::warnings(&report.warnings);

    if options.create && !missing.is_empty() {
        create(
            global,
            options,
            &settings,
            missing.into_iter().map(|(wanted, _)| wanted).collect(),
            &mut report,
        )?;
        let after = block_on(on_session(&connection, async |session| {
            Inventory::read(session, &declared).await
        }))?;
        report.collections = after.report.collections;
    } else if options.create && !global.quiet {
        say::say("No declared collection is missing.");
    }

    let is_silent = options.create && global.quiet;
    if !global.json && !is_silent {
        print_bytes(report.text().as_bytes())?;
    }
    // A script that goes on after `--create` relies on collections that work.
    let is_broken = |row: &&CollectionRow| {
        row.differs() && matches!(row.state, CollectionState::HalfCreated | CollectionState::Down)
    };
    if options.create
        && !options.dry_run
        && let Some(row) = report.collections.iter().find(is_broken)
    {
        return Err(Problem::error(format!(
            "{} is {} and was left unchanged",
            row.name, row.state
        )));
    }
    if global.json {
        reply::print_ok(&report)?;
    }
    let differs = options.exit_code && report.collections.iter().any(CollectionRow::differs);
    Ok(if differs { Exit::Differences } else { Exit::Done })
}

/// Shows the collections, asks, and creates them one by one.
fn create(
    global: &Global,
    options: &CollectionsArgs,
    settings: &Settings,
    mut wanted: Vec<DeclaredCollection>,
    report: &mut CollectionsReport,
) -> Result<(), Problem> {
    let solr = settings.solr()?.ok_or_else(|| {
        Problem::configuration("the machine configuration has no [solr] section")
            .with_hint("add the section, with the `url` of each node")
    })?;
    if options.minimal {
        wanted = wanted.into_iter().map(DeclaredCollection::minimal).collect();
    }
    let creation = Creation {
        solr: &solr,
        secret_names: settings.secret_names(),
        wanted,
        is_minimal: options.minimal,
    };
    let connection = settings.connection()?;
    let warnings = block_on(on_session(&connection, async |session| {
        creation.check(session).await
    }))?;

    for wanted in &creation.wanted {
        say::say(&format!("+ {}", wanted.description()));
    }
    say::say(
        "note: a collection that is missing from ZooKeeper may still have an index on disk; creating the \
         collection can destroy that index",
    );
    say::warnings(&warnings);
    report.warnings.extend(warnings);
    if options.dry_run {
        report.would_create = creation.wanted.into_iter().map(|wanted| wanted.name).collect();
        return Ok(());
    }
    if !options.yes {
        confirm(creation.wanted.len())?;
    }

    block_on(on_session(&connection, async |session| {
        shown(global.quiet, &mut |_| {}, async |updates| {
            updates
                .during(creation.await_nodes(session, options.wait_timeout, updates.progress()))
                .await
        })
        .await?;
        creation.check(session).await
    }))?;
    for wanted in &creation.wanted {
        if crate::cli::signals::arrived().is_some() {
            return Err(Problem::error(format!(
                "interrupted before creating {}",
                wanted.name
            )));
        }
        let created = block_on(on_writing_session(&connection, async |session| {
            shown(global.quiet, &mut |_| {}, async |updates| {
                updates
                    .during(creation.create(session, wanted, &actor(), updates.progress()))
                    .await
            })
            .await
        }))?;
        let Some(warnings) = created else { continue };
        say::say(&format!("Created {}.", wanted.name));
        say::warnings(&warnings);
        report.warnings.extend(warnings);
        report.created.push(wanted.name.clone());
    }
    Ok(())
}

fn confirm(count: usize) -> Result<(), Problem> {
    if !stdin().is_terminal() || !stderr().is_terminal() {
        return Err(Problem::usage(
            "nothing was created: without a terminal, --create requires --yes",
        ));
    }
    if !say::is_confirmed(&format!("Create {}?", counted(count, "collection"))) {
        return Err(Problem::error("canceled; nothing was created"));
    }
    Ok(())
}
