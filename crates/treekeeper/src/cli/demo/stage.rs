//! The demo's environment: a ZooKeeper, a git repository and their directory, all removed afterwards.
//!
//! Nothing in the user's environment or configuration affects the demo's commands.

use std::ffi::OsStr;
use std::fs::{self, DirBuilder};
use std::io::Read;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use treekeeper_app::settings::Settings;
use treekeeper_app::settings::agent::AgentSettings;
use treekeeper_config::{self as config, Environment, Overrides};
use treekeeper_git::GitError;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{Problem, printable, shell_word};
use treekeeper_session::short_lived::on_session;
use treekeeper_session::{self as zk, Playground, SessionOptions};
use treekeeper_sync::operation::Depth;

use super::follower::DemoDaemon;
use super::hosts::{self, Hosts};
use super::story::{FILES, TREE, TREE_FILE};
use crate::cli::global::Global;
use crate::cli::runtime::block_on_to_the_end;

/// Prefixes of the user's environment variables that would change a command's behavior.
const FOREIGN_VARIABLES: [&str; 5] = ["TREEKEEPER_", "ZC_ZK_", "GIT_", "XDG_", "LC_"];
/// Fixed, so that every run makes the same commits.
const COMMIT_TIME: &str = "2026-01-05T09:00:00+00:00";
/// Defines `treekeeper` as this very program with the demo's configuration, and runs the command shown.
const SHELL_SCRIPT: &str = r#"treekeeper() { TREEKEEPER_CONFIG="$demo_config" "$demo_program" --color "$demo_color" "$@"; }
eval "$1""#;
/// Creates the repository; older versions of git have no --initial-branch.
const REPOSITORY_SCRIPT: &str = "git init --quiet --template= . && git symbolic-ref HEAD refs/heads/main \
                                 && git config user.name Demo && git config user.email demo@example.com \
                                 && git add . && git commit --quiet --message 'The shop'";

/// The server that the demo runs on.
enum DemoServer {
    /// Our own in-memory server.
    Embedded(memkeeper::Server),
    /// Our own znode on the user's server.
    Borrowed(Playground),
}

/// The demo's environment: its server, its directory and the settings of its hosts.
pub struct DemoEnvironment {
    directory: Directory,
    server: DemoServer,
    connect: String,
    program: PathBuf,
    /// The connection to the server itself.
    outer: SessionOptions,
    /// The connection to the demo's chroot.
    pub(super) inner: SessionOptions,
    /// The settings of the hosts' agents.
    hosts: Vec<AgentSettings>,
}

/// The result of a command in the demo.
pub struct CommandOutput {
    /// The exit code; `None` if a signal terminated the command.
    pub code: Option<i32>,
    /// Both streams, interleaved as printed.
    pub output: String,
}

impl DemoEnvironment {
    /// Sets everything up; on failure, leaves nothing behind.
    ///
    /// # Errors
    /// No git, no space for temporary files, an unusable server.
    pub fn set_up(global: &Global) -> Result<DemoEnvironment, Problem> {
        let program = std::env::current_exe()
            .map_err(|error| Problem::error(format!("cannot find the treekeeper executable: {error}")))?;
        let directory = Directory::make()?;
        directory.make_repository()?;

        // The credentials in the user's `--config` apply only to a server given with `--zookeeper`.
        let (server, auth) = match &global.zookeeper {
            Some(_) => (
                None,
                global.config.as_deref().map(config::auth).transpose()?.flatten(),
            ),
            None => (Some(embedded()?), None),
        };
        let outer_connect = match (&server, &global.zookeeper) {
            (Some(server), _) => server.connect_string(),
            (None, Some(connect)) => connect.clone(),
            (None, None) => unreachable!("a server is embedded where none is named"),
        };

        let connection_to = |connect: &str| {
            directory.write_configuration(connect, auth.clone())?;
            let settings = Settings::read(&Overrides {
                zookeeper: Some(connect.to_owned()),
                config: Some(directory.configuration()),
                environment: Environment::Ignored,
                ..global.overrides()
            });
            settings?.connection()
        };
        // `outer` connects to the server itself, and `inner` to the demo's tree, which on the user's server
        // is a chroot. Each call rewrites the configuration file, so `inner` must come last.
        let outer = connection_to(&outer_connect)?;
        let connect = match server {
            Some(_) => outer_connect,
            None => below(&outer_connect, directory.name())?,
        };
        let inner = connection_to(&connect)?;

        let host = |name: &&str| {
            let settings = Settings::read(&Overrides {
                config: Some(directory.write_host(name)?),
                environment: Environment::Ignored,
                ..Overrides::default()
            });
            settings?.agent(None)
        };
        let hosts = hosts::NAMES.iter().map(host).collect::<Result<_, _>>()?;

        // Must be last: from here on there is a znode on the user's server.
        let server = match server {
            Some(server) => DemoServer::Embedded(server),
            None => DemoServer::Borrowed(block_on_to_the_end(on_session(&outer, async |session| {
                Ok(Playground::make(session, directory.name()).await?)
            }))?),
        };
        Ok(DemoEnvironment {
            directory,
            server,
            connect,
            program,
            outer,
            inner,
            hosts,
        })
    }

    /// Returns a description of the server that the demo runs on.
    pub fn place(&self) -> String {
        match &self.server {
            DemoServer::Embedded(_) => format!("an in-memory ZooKeeper at {}", self.connect),
            DemoServer::Borrowed(_) => format!("ZooKeeper at {}", printable(&self.connect)),
        }
    }

    /// Returns the repository's directory.
    pub fn repository(&self) -> PathBuf {
        self.directory.repository()
    }

    /// Returns the file of the machine configuration.
    pub(super) fn configuration(&self) -> PathBuf {
        self.directory.configuration()
    }

    /// Returns the prefix with which a user can run a command as the demo does.
    ///
    /// It names the server although the file does too: a variable in the user's terminal would override the
    /// file.
    pub fn command(&self) -> String {
        format!(
            "{} --config {} --zookeeper {}",
            shell_word(&self.program.to_string_lossy()),
            shell_word(&self.directory.configuration().to_string_lossy()),
            self.connect
        )
    }

    /// Runs a command as if typed in the repository.
    ///
    /// # Errors
    /// A shell that cannot be started.
    pub fn run(&self, command: &str, color: &str) -> Result<CommandOutput, Problem> {
        ended(self.shell_of(command, color))
    }

    /// Returns the shell that runs a command as if typed in the repository.
    pub fn shell_of(&self, command: &str, color: &str) -> Command {
        let mut shell = self.directory.shell(SHELL_SCRIPT);
        shell
            .args(["sh", command])
            .env("demo_program", &self.program)
            .env("demo_config", self.directory.configuration())
            .env("demo_color", color);
        shell
    }

    /// Starts `treekeeper` with these arguments in the background; it runs until the result is dropped.
    ///
    /// # Errors
    /// A program that cannot be started.
    pub fn follow(&self, arguments: &str) -> Result<DemoDaemon, Problem> {
        let mut daemon = self.directory.isolated(&self.program);
        daemon
            .env("TREEKEEPER_CONFIG", self.directory.configuration())
            .args(["--color", "never"])
            .args(arguments.split(' '));
        DemoDaemon::start(daemon)
    }

    /// Edits the tree file.
    ///
    /// # Errors
    /// A file that cannot be read or written, or does not contain `old`.
    pub fn edit(&self, old: &str, new: &str) -> Result<(), Problem> {
        let file = self.repository().join(TREE_FILE);
        let text = config::read_text(&file)?;
        if !text.contains(old) {
            return Err(Problem::error(format!("{TREE_FILE} does not contain {old:?}")));
        }
        write(&file, &text.replace(old, new))
    }

    /// Starts the agents of the hosts.
    ///
    /// # Errors
    /// A directory that can't be written to, a system that provides no threads.
    pub fn start_hosts(&self) -> Result<Hosts, Problem> {
        let settings = self.hosts.iter().cloned();
        Hosts::start(settings.map(|settings| (settings, self.inner.clone())).collect())
    }

    /// Makes the next deploy of a host block until [`DemoEnvironment::hurry`].
    ///
    /// # Errors
    /// A directory that can't be written to.
    pub fn slow_down(&self, host: &str) -> Result<(), Problem> {
        write(&self.directory.slow(host), "")
    }

    /// Unblocks all deploys.
    pub fn hurry(&self) {
        for host in hosts::NAMES {
            // Most hosts have no such file.
            let _ = fs::remove_file(self.directory.slow(host));
        }
    }

    /// Reads the version that hosts should run, and the versions that they report.
    ///
    /// # Errors
    /// A server that is gone.
    pub fn cluster(&self) -> Result<ClusterReading, Problem> {
        block_on_to_the_end(on_session(&self.inner, async |session| {
            Ok(zk::read_cluster(session, Depth::Hosts).await?)
        }))
    }

    /// Makes a host report the version that hosts should run.
    ///
    /// # Errors
    /// A server that is gone.
    #[cfg(feature = "serve")]
    pub fn converge(&self, host: &str) -> Result<(), Problem> {
        block_on_to_the_end(on_session(&self.inner, async |session| {
            Ok(zk::converge(session, host).await?)
        }))
    }

    /// Tears everything down.
    ///
    /// # Errors
    /// A server that is unreachable or refuses the cleanup; the message names the znode that remains.
    pub fn tear_down(self) -> Result<(), Problem> {
        let playground = match self.server {
            DemoServer::Borrowed(playground) => playground,
            DemoServer::Embedded(mut server) => {
                server.stop();
                return Ok(());
            }
        };
        let removed = block_on_to_the_end(on_session(&self.outer, async |session| {
            Ok(playground.remove(session).await?)
        }));
        removed.map_err(|problem| {
            Problem::error(format!("cannot delete the demo's znode: {}", problem.message())).with_hint(
                format!("delete {} with zkCli's `deleteall`", printable(playground.path())),
            )
        })
    }
}

fn embedded() -> Result<memkeeper::Server, Problem> {
    memkeeper::Server::start(memkeeper::ServerOptions::default())
        .map_err(|error| Problem::error(format!("cannot start the in-memory ZooKeeper: {error}")))
}

/// Returns the connection string with one more node in its chroot.
fn below(connect: &str, name: &str) -> Result<String, Problem> {
    let (servers, chroot) = zk::split(connect)?;
    Ok(format!("{}{chroot}/{name}", servers.join(",")))
}

/// Runs a process to completion, and captures both streams together.
fn ended(mut command: Command) -> Result<CommandOutput, Problem> {
    let cannot = |error: std::io::Error| Problem::error(format!("cannot run a shell: {error}"));
    let (mut reader, writer) = std::io::pipe().map_err(cannot)?;
    let mut child = command
        .stdin(Stdio::null())
        .stdout(writer.try_clone().map_err(cannot)?)
        .stderr(writer)
        .spawn()
        .map_err(cannot)?;
    // The command holds our copies of the write end; the pipe would never reach its end with them open.
    drop(command);
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).map_err(cannot)?;
    Ok(CommandOutput {
        code: child.wait().map_err(cannot)?.code(),
        output: String::from_utf8_lossy(&bytes).into_owned(),
    })
}

/// Writes a file.
pub(super) fn write(file: &Path, text: &str) -> Result<(), Problem> {
    fs::write(file, text).map_err(|error| cannot_write(file, &error))
}

fn cannot_write(path: &Path, error: &std::io::Error) -> Problem {
    let shown = path.to_string_lossy().into_owned();
    Problem::error(format!("cannot write {}: {error}", printable(&shown)))
        .with_hint("the demo needs a temporary directory: set TMPDIR to a writable directory")
}

/// A temporary directory for the repository, its mirror and a home directory; removed when dropped.
struct Directory {
    path: PathBuf,
    name: String,
}

impl Directory {
    fn make() -> Result<Directory, Problem> {
        let random = uuid::Uuid::new_v4().simple().to_string();
        let name = format!("treekeeper-demo-{}", &random[..12]);
        let path = std::env::temp_dir().join(&name);
        let path = std::path::absolute(&path).unwrap_or(path);
        DirBuilder::new()
            .mode(0o700)
            .create(&path)
            .map_err(|error| cannot_write(&path, &error))?;
        Ok(Directory { path, name })
    }

    /// Returns the name, which is random and so unique, here and on a server.
    fn name(&self) -> &str {
        &self.name
    }

    fn repository(&self) -> PathBuf {
        self.path.join("repository")
    }

    fn configuration(&self) -> PathBuf {
        self.path.join("treekeeper.toml")
    }

    fn make_repository(&self) -> Result<(), Problem> {
        for directory in [self.repository().join("solr/shop"), self.path.join("home")] {
            fs::create_dir_all(&directory).map_err(|error| cannot_write(&directory, &error))?;
        }
        for (name, text) in FILES.into_iter().chain([(TREE_FILE, TREE)]) {
            write(&self.repository().join(name), text)?;
        }
        let made = ended(self.shell(REPOSITORY_SCRIPT))?;
        match made.code {
            Some(0) => Ok(()),
            Some(127) => Err(GitError::GitMissing.into()),
            _ => Err(Problem::error(format!(
                "cannot create a git repository: {}",
                printable(made.output.trim())
            ))),
        }
    }

    fn write_configuration(&self, connect: &str, auth: Option<toml::Value>) -> Result<(), Problem> {
        let text = |path: PathBuf| toml::Value::from(path.to_string_lossy().into_owned());
        let git = toml::Table::from_iter([
            ("url".to_owned(), text(self.repository())),
            ("mirror".to_owned(), text(self.path.join("mirror"))),
        ]);
        let canary = vec![toml::Value::from(hosts::NAMES[0])];
        let hosts = toml::Table::from_iter([("canary".to_owned(), canary.into())]);
        let mut table = toml::Table::from_iter([
            ("zookeeper".to_owned(), connect.into()),
            ("git".to_owned(), git.into()),
            ("hosts".to_owned(), hosts.into()),
        ]);
        table.extend(auth.map(|auth| ("auth".to_owned(), auth)));
        write(&self.configuration(), &table.to_string())
    }

    /// Writes the configuration of a host's machine, and returns its path.
    fn write_host(&self, name: &str) -> Result<PathBuf, Problem> {
        let text = |path: PathBuf| toml::Value::from(path.to_string_lossy().into_owned());
        let run = self.path.join(name);
        let file = toml::Table::from_iter([
            ("path".to_owned(), text(run.join(hosts::FILE))),
            ("from".to_owned(), "/shop".into()),
        ]);
        let deploy = ["/bin/sh", "-c", hosts::DEPLOY].map(toml::Value::from);
        let agent = toml::Table::from_iter([
            ("host".to_owned(), name.into()),
            ("run_directory".to_owned(), text(run)),
            ("deploy".to_owned(), deploy.to_vec().into()),
            // With `--keep`, one host never finishes its deploy.
            ("timeout".to_owned(), "7d".into()),
            ("file".to_owned(), vec![toml::Value::from(file)].into()),
        ]);
        let path = self.path.join(format!("{name}.toml"));
        write(
            &path,
            &toml::Table::from_iter([("agent".to_owned(), agent.into())]).to_string(),
        )?;
        Ok(path)
    }

    /// Returns the file whose existence blocks a host's deploys.
    fn slow(&self, host: &str) -> PathBuf {
        self.path.join(format!("{host}.slow"))
    }

    fn shell(&self, script: &str) -> Command {
        let mut shell = self.isolated("/bin/sh");
        shell.args(["-c", script]);
        shell
    }

    /// Returns a program in the repository, isolated from the user's settings.
    fn isolated(&self, program: impl AsRef<OsStr>) -> Command {
        let mut isolated = Command::new(program);
        isolated.current_dir(self.repository());
        for (name, _) in std::env::vars_os() {
            let text = name.to_string_lossy();
            if FOREIGN_VARIABLES.iter().any(|prefix| text.starts_with(prefix)) {
                isolated.env_remove(&name);
            }
        }
        isolated
            .env("HOME", self.path.join("home"))
            .env("LC_ALL", "C")
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .env("GIT_AUTHOR_DATE", COMMIT_TIME)
            .env("GIT_COMMITTER_DATE", COMMIT_TIME);
        isolated
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // Files that cannot be removed are left to the system's cleanup of temporary files.
        let _ = fs::remove_dir_all(&self.path);
    }
}
