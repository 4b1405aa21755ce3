//! `dev-server`: an in-memory ZooKeeper in the foreground, for development and CI.
//!
//! The server loses all data when it exits and has no access control, so it listens only on this machine by default.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use memkeeper::database::{
    Acl, Connect, Connected, Create, CreateMode, CreateReply, Database, DatabaseOptions, Dialect, Millis,
    Request, SessionId,
};
use memkeeper::{Exposure, Server, ServerOptions};
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_app::authoring::validate::TreeFiles;
use treekeeper_git as git;
use treekeeper_model::{DesiredTree, Problem, printable, quoted};
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::interrupt::Interrupts;
use crate::cli::{reply, say};

/// Run an in-memory ZooKeeper for development and CI
///
/// Never use this server in production.
///
/// The server runs in the foreground until Ctrl-C or SIGTERM, then exits with 0 and discards all data. Any
/// ZooKeeper client can connect: it speaks the protocol of ZooKeeper 3.8, or emulates ClickHouse Keeper
/// (--dialect), without TLS, SASL or quotas.
///
/// When the server is ready and has loaded --import, it prints one line on standard output for scripts to
/// wait for: `memkeeper serves at 127.0.0.1:2181 (development and tests only: everything is in memory)`. If
/// an imported file is invalid, it reports every error and exits with 1.
#[derive(Debug, Args)]
pub struct DevServerArgs {
    /// Address to listen on; port 0 picks a free one
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:2181")]
    listen: String,
    /// Load the tree files (*.zk, *.zkx) in this directory at startup, merged as in a sync
    #[arg(long, value_name = "DIR")]
    import: Option<PathBuf>,
    /// Server to emulate [default: zookeeper]
    #[arg(long, value_enum, default_value_t, hide_default_value = true)]
    dialect: DialectArg,
    /// Allow --listen on an address that other machines can reach; the server has no access control
    #[arg(long)]
    allow_remote: bool,
}

/// The value of --dialect.
#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum DialectArg {
    /// Apache ZooKeeper 3.8
    #[default]
    Zookeeper,
    /// ClickHouse Keeper: a session cannot be resumed
    Keeper,
    /// ClickHouse Keeper 24.12, which has no persistent watches and no create2
    OldKeeper,
}

impl DialectArg {
    /// Returns the options for a new database of this dialect.
    fn options(self) -> DatabaseOptions {
        let dialect = match self {
            DialectArg::Zookeeper => Dialect::ZooKeeper,
            DialectArg::Keeper => Dialect::Keeper,
            DialectArg::OldKeeper => Dialect::OldKeeper,
        };
        DatabaseOptions {
            dialect,
            ..DatabaseOptions::begun_at(now())
        }
    }
}

/// The reply that announces that the server accepts connections.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Ready<'a> {
    address: &'a str,
}

/// Serves until a signal arrives.
pub fn run(global: &Global, options: &DevServerArgs) -> Result<Exit, Problem> {
    let listen = address(&options.listen)?;
    if !listen.ip().is_loopback() && !options.allow_remote {
        return Err(Problem::usage(format!(
            "other machines can reach {listen}, and this server has no access control"
        ))
        .with_hint("listen on 127.0.0.1, or add --allow-remote on a trusted network"));
    }

    let mut database = Database::new(options.dialect.options());
    let Some(directory) = &options.import else {
        return serve(listen, database, None, global);
    };

    // Validate the files and build the desired tree, as `validate` does.
    let settings = global.settings_without_cluster()?;
    let rules = settings.rules();
    let files = TreeFiles::read(
        std::slice::from_ref(directory),
        &git::ReadLimits::default(),
        &rules,
    )?;
    let verdict = files.judge(&rules, &settings.decrypters()?)?;
    let found = &verdict.diagnostics;
    let secrets = settings.secret_names();
    let tree = match &verdict.desired {
        Some(tree) if found.is_empty() => tree,
        _ => return reply::print_invalid(global, found, secrets, "; no server was started"),
    };

    import(&mut database, tree, now())?;
    let summary = format!("Imported {}.", verdict.report(secrets).contents());
    // The files are not needed while the server runs.
    drop((verdict, files));
    serve(listen, database, Some(summary), global)
}

/// Serves the seeded database until a signal arrives.
fn serve(
    listen: SocketAddr,
    database: Database,
    summary: Option<String>,
    global: &Global,
) -> Result<Exit, Problem> {
    // Handle signals first: a script that waits for the line below may send one at once.
    let interrupts = Interrupts::listen()?;
    let options = ServerOptions {
        listen,
        // The caller has already refused an address that would expose the server unintentionally.
        exposure: Exposure::Everybody,
        frame_bytes_max: request_limit(global),
        ..ServerOptions::default()
    };
    let mut server = Server::start_with(database, options).map_err(|error| {
        Problem::error(format!("cannot listen on {listen}: {error}"))
            .with_hint("`--listen 127.0.0.1:0` picks a free port and prints it")
    })?;

    if let Some(summary) = summary
        && !global.quiet
    {
        say::say(&summary);
    }
    let address = server.address().to_string();
    let line =
        format!("memkeeper serves at {address} (development and tests only: everything is in memory)\n");
    reply::print_either(global, Ready { address: &address }, &line)?;

    interrupts.wait();
    server.stop();
    Ok(Exit::Done)
}

fn now() -> Millis {
    jiff::Timestamp::now().as_millisecond()
}

/// Resolves `HOST:PORT`.
fn address(text: &str) -> Result<SocketAddr, Problem> {
    let wrong = |why: String| {
        Problem::usage(format!("cannot listen on {}: {why}", quoted(text)))
            .with_hint("use an address and a port, such as 127.0.0.1:2181 or [::1]:0")
    };
    let mut found = text.to_socket_addrs().map_err(|error| wrong(error.to_string()))?;
    found
        .next()
        .ok_or_else(|| wrong("the name does not resolve".to_owned()))
}

/// Imports a tree into an empty database, without the wire protocol: no client sees a partial tree, and no
/// lock is left.
fn import(database: &mut Database, tree: &DesiredTree, now: Millis) -> Result<(), Problem> {
    // The session id 0 with a zeroed password requests a new session.
    let connect = Connect {
        last_zxid_seen: 0,
        timeout: 0,
        session: SessionId(0),
        password: vec![0; 16],
        read_only: false,
    };
    let Connected::Open { connection, .. } =
        database.connect(&connect, std::net::Ipv4Addr::LOCALHOST.into(), now)
    else {
        unreachable!("a new session is neither expired nor ahead")
    };

    for node in tree.tree.walk() {
        let path = tree.tree.path(node).to_string();
        let create = Request::Create(Create {
            path: path.clone(),
            data: tree.tree.content(node).data.as_ref().into(),
            acls: Acl::open(),
            mode: CreateMode::Persistent,
            reply: CreateReply::Path,
        });
        let reply = database.call(connection, create, now);
        reply
            .result
            .map_err(|code| Problem::error(format!("cannot create {}: {code:?}", printable(&path))))?;
    }

    database.call(connection, Request::CloseSession, now);
    Ok(())
}

/// Returns the configured `jute_maxbuffer`. Scripts often write the configuration only once they know the address.
fn request_limit(global: &Global) -> usize {
    let configured = global
        .settings_without_cluster()
        .and_then(|settings| settings.jute_maxbuffer());
    configured.unwrap_or_else(|problem| {
        tracing::debug!("using the default jute.maxbuffer: {problem}");
        ServerOptions::default().frame_bytes_max
    })
}
