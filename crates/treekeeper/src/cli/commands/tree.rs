//! `tree`: prints the live tree as text, or as one line of JSON.

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_app::inspect::Subtree;
use treekeeper_controller::znode_path::live_path;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::Fix;
use treekeeper_model::{Problem, counted};
use treekeeper_report::reply::Reply;
use treekeeper_session::short_lived::on_session;
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_treefile::PrintOptions;

use crate::cli::global::Global;
use crate::cli::runtime::block_on;
use crate::cli::stdout::print_bytes;
use crate::cli::{reply, say};

/// Print a live subtree with its data
#[derive(Debug, Args)]
pub struct TreeArgs {
    /// Path of the top znode
    // The global `--path` already has the id `path`.
    #[arg(id = "znode", value_name = "PATH", default_value = "/")]
    path: String,
    /// Include /zookeeper and /treekeeper
    #[arg(long)]
    all: bool,
    /// Mask secrets, as plans do
    #[arg(long)]
    mask: bool,
    /// Print values in Python 2 notation: u'...' and 3L
    #[arg(long)]
    python2: bool,
}

/// The fields that accompany the tree in a reply.
#[derive(Serialize, JsonSchema)]
pub(crate) struct TreeReply<'a> {
    path: &'a str,
    /// The number of znodes that could not be read for lack of permission.
    unread: usize,
}

/// Prints the live tree.
pub fn run(global: &Global, options: &TreeArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let path = live_path(&options.path)?;
    let mut subtree = block_on(on_session(&connection, async |session| {
        Subtree::read(session, &path).await
    }))?;
    if options.mask {
        subtree.mask(settings.secret_names());
    }

    // If ACLs deny reading some znodes, the rest is still printed, but the command fails.
    let unread = subtree.unread();
    if global.json {
        let body = TreeReply {
            path: path.as_str(),
            unread,
        };
        let reply = match unread {
            0 => Reply::ok(body),
            _ => Reply::new(OutcomeWord::Failed, vec![Code::DENIED], body),
        };
        reply::print_with(&reply, "tree", &subtree.to_json(options.all))?;
    } else {
        let print_options = PrintOptions {
            ephemeral: true,
            python2: options.python2,
            all: options.all,
            ..PrintOptions::default()
        };
        print_bytes(subtree.to_text(&print_options).as_bytes())?;
    }

    if unread == 0 {
        return Ok(Exit::Done);
    }
    say::problem(&incomplete(unread));
    Ok(Exit::Error)
}

fn incomplete(unread: usize) -> Problem {
    let unread = counted(unread, "znode");
    Problem::error(format!("the tree is incomplete: no permission to read {unread}"))
        .with_code(Code::DENIED)
        .with_remedy(Fix::GrantAccess)
}
