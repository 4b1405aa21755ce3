//! Debian's Apache ZooKeeper as a program: its jars, its process, and the watchdog that ends it.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

const MAIN_CLASS: &str = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
const JARS_DIRECTORY: &str = "/usr/share/java";
/// Names a directory with all jars of another ZooKeeper: `scripts/matrix` sets it.
const OTHER_JARS: &str = "TREEKEEPER_TEST_JARS";
/// The jars that the server and its tools need; zookeeper.jar's manifest names most of the others.
/// slf4j-simple puts warnings on standard error, where a failed start finds its reason.
const JARS: [&str; 7] = [
    "zookeeper.jar",
    "slf4j-simple.jar",
    "netty-codec.jar",
    "netty-resolver.jar",
    "netty-handler.jar",
    "snappy-java.jar",
    "commons-cli.jar",
];

/// A running process of a server; dropping it kills it.
pub(super) struct Process {
    server: Child,
    watchdog: Child,
}

impl Process {
    /// Starts a server in its directory, which is deleted when this process ends.
    pub fn start(directory: &Path, properties: &[String]) -> Process {
        let log = File::options()
            .create(true)
            .append(true)
            .open(directory.join("log"))
            .expect("the temporary directory can be written to");
        let server = Command::new(java())
            .args([
                "-Xmx512m",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-Xshare:auto",
            ])
            .args([
                "-Djava.net.preferIPv4Stack=true",
                "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
            ])
            // Tests don't cut the power of the machine, so don't wait for its disk: a killed process loses
            // nothing that it has written.
            .args(["-Dzookeeper.forceSync=no", "-Dzookeeper.preAllocSize=4096"])
            // Off by default for the sake of old servers; memkeeper has it on.
            .arg("-Dzookeeper.extendedTypesEnabled=true")
            .args(properties)
            .args(["-cp", &class_path(), MAIN_CLASS])
            .arg(directory.join("zoo.cfg"))
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("a file handle can be copied"))
            .stderr(log)
            .spawn()
            .expect("java can be started");
        let watchdog = spawn_watchdog(server.id(), directory);
        Process { server, watchdog }
    }

    /// Returns the process id.
    pub fn id(&self) -> u32 {
        self.server.id()
    }

    /// Returns its exit status, if it has ended.
    pub fn ended(&mut self) -> Option<std::process::ExitStatus> {
        self.server.try_wait().expect("a child can be waited for")
    }

    /// Sends a signal, such as `STOP`.
    pub fn signal(&self, signal: &str) {
        let _ = Command::new("kill")
            .args([format!("-{signal}"), self.id().to_string()])
            .status();
    }

    /// Returns whether all its threads are stopped or have ended; without `/proc`, always.
    pub fn stands_still(&self) -> bool {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.id()));
        threads.into_iter().flatten().flatten().all(|thread| {
            let stat = std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
            // The state follows the name, which may contain anything.
            let state = stat.rsplit_once(") ").map(|(_, rest)| rest);
            state.is_none_or(|state| state.starts_with(['T', 't', 'Z', 'X']))
        })
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The watchdog goes first: once the server was waited for, its id may belong to another process.
        for child in [&mut self.watchdog, &mut self.server] {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Starts a shell that kills the server and removes its data when the pipe from this process ends.
///
/// Statics are never dropped and a killed process drops nothing, but the kernel closes every pipe.
/// Other children don't keep the pipe open: pipes of the standard library are closed on exec.
fn spawn_watchdog(server: u32, directory: &Path) -> Child {
    Command::new("sh")
        .args(["-c", "cat >/dev/null; kill -9 \"$1\"; rm -rf \"$2\"", "watchdog"])
        .arg(server.to_string())
        .arg(directory)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("sh is there")
}

/// Returns the java command.
pub fn java() -> PathBuf {
    program("java", "default-jre-headless")
}

/// Returns where `name` is on the path; panics with what to install if it isn't.
pub fn program(name: &str, package: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .map(|directory| directory.join(name))
        .find(|file| file.is_file())
        .unwrap_or_else(|| {
            panic!(
                "these tests need `{name}`: install it, on Debian and Ubuntu with `apt-get install {package}`"
            )
        })
}

/// Returns the version of the ZooKeeper that `TREEKEEPER_TEST_JARS` chooses, by its directory's name; `None` for Debian's.
pub fn other_version() -> Option<String> {
    let directory = PathBuf::from(std::env::var_os(OTHER_JARS)?);
    Some(directory.file_name()?.to_string_lossy().into_owned())
}

/// Returns the class path of Debian's ZooKeeper, or of the one whose jars are in `TREEKEEPER_TEST_JARS`; panics with what
/// to install if it is missing.
pub fn class_path() -> String {
    if let Ok(directory) = std::env::var(OTHER_JARS)
        && !directory.is_empty()
    {
        return format!("{directory}/*");
    }
    let jars = Path::new(JARS_DIRECTORY);
    assert!(
        jars.join("zookeeper.jar").is_file(),
        "these tests need Apache ZooKeeper in {JARS_DIRECTORY}: install it, on Debian and Ubuntu with \
         `apt-get install zookeeper`"
    );
    JARS.map(|jar| jars.join(jar).display().to_string()).join(":")
}
