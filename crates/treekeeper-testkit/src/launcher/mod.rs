//! Starts Debian's Apache ZooKeeper on a free loopback port with a temporary data directory; a test may kill it, pause
//! it, fill its disk, and start it again on the same data.
//!
//! No server outlives its test process: a watchdog holds the reading end of a pipe that closes when we end,
//! however we end. On a machine without ZooKeeper, a test fails with a message that says what to install;
//! nothing is skipped.

mod ensemble;
mod java;

use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::kind::Kind;
use crate::wire::client::chroot_on;
pub use ensemble::Ensemble;
use java::Process;
pub use java::{class_path, java, other_version, program};

/// How long a server may take to answer; a busy two-core machine needs several seconds.
const BOOT_TIME_MAX: Duration = Duration::from_secs(90);
/// How often a start is tried: another process may have taken the free port meanwhile.
const BOOT_TRIES_MAX: usize = 5;
/// How long one four-letter word may take; a server that is still booting may never answer.
const WORD_TIME_MAX: Duration = Duration::from_secs(1);
/// The polling interval while waiting for a server to answer.
const LOOK: Duration = Duration::from_millis(25);

/// A ZooKeeper server, running or not; it is killed when it is dropped.
pub struct ZooKeeper {
    port: u16,
    secure_port: u16,
    properties: Vec<String>,
    process: Option<Process>,
    // Dropped after the process that writes there.
    directory: TempDir,
}

impl ZooKeeper {
    /// Starts a plain server.
    pub fn start() -> ZooKeeper {
        ZooKeeper::start_with(&[], &[])
    }

    /// Starts a server with more lines in its configuration and more JVM properties (`-Dname=value`); the
    /// later of two lines or properties with the same name wins.
    ///
    /// `{secure_port}` in a line is replaced by a second free port, which `secure_address` returns.
    pub fn start_with(lines: &[String], properties: &[String]) -> ZooKeeper {
        Kind::ZooKeeper.announce();
        started("ZooKeeper", || {
            let mut zookeeper = ZooKeeper::prepare(&free_ports(2), lines, properties, None);
            zookeeper.start_again();
            zookeeper.wait_until_it_serves()?;
            Ok(zookeeper)
        })
    }

    /// Creates the directory of a server, which is a member of an ensemble if it has a number.
    fn prepare(ports: &[u16], lines: &[String], properties: &[String], number: Option<usize>) -> ZooKeeper {
        let directory = tempfile::Builder::new()
            .prefix("treekeeper-zookeeper-")
            .tempdir()
            .expect("a temporary directory");
        let (port, secure_port) = (ports[0], ports[1]);
        let text = configuration(directory.path(), port, secure_port, lines);
        fs::write(directory.path().join("zoo.cfg"), text).expect("the temporary directory can be written to");
        let zookeeper = ZooKeeper {
            port,
            secure_port,
            properties: properties.to_vec(),
            process: None,
            directory,
        };
        if let Some(number) = number {
            let data = zookeeper.data();
            fs::create_dir_all(&data).expect("the temporary directory can be written to");
            fs::write(data.join("myid"), format!("{number}\n")).expect("the directory can be written to");
        }
        zookeeper
    }

    /// Returns the address of the plain client port, as `127.0.0.1:PORT`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns the address of the TLS port; the host is a name, since certificates are for names.
    pub fn secure_address(&self) -> String {
        format!("localhost:{}", self.secure_port)
    }

    /// Returns the process id of the server, which must be running.
    pub fn process_id(&self) -> u32 {
        self.process.as_ref().expect("the server runs").id()
    }

    /// Creates a node for one test and returns the connect string that ends in it.
    pub fn chroot(&self) -> String {
        chroot_on(&self.address())
    }

    /// Returns the answer to a four-letter word such as `srvr` or `mntr`.
    pub fn word(&self, word: &str) -> String {
        four_letter_word(self.port, word).expect("a running server answers four-letter words")
    }

    /// Kills the server immediately, as a machine failure would.
    pub fn kill(&mut self) {
        self.process = None;
    }

    /// Starts a stopped server on its existing data, without waiting for it.
    pub fn start_again(&mut self) {
        assert!(self.process.is_none(), "it runs already");
        self.process = Some(Process::start(self.directory.path(), &self.properties));
    }

    /// Returns a copy of the server's files: snapshots, transactions and epochs. It may run meanwhile.
    pub fn back_up(&self) -> TempDir {
        let backup = tempfile::tempdir().expect("a temporary directory");
        copy_files(&self.data().join("version-2"), backup.path());
        backup
    }

    /// Replaces the files of a stopped server by a backup.
    pub fn restore(&self, backup: &TempDir) {
        assert!(self.process.is_none(), "its files are still written to");
        let files = self.data().join("version-2");
        fs::remove_dir_all(&files).expect("the data directory can be written to");
        fs::create_dir(&files).expect("the data directory can be written to");
        copy_files(backup.path(), &files);
    }

    /// Suspends the process.
    pub fn pause(&self) {
        self.signal("STOP");
        if let Some(process) = &self.process {
            // Threads stop one by one, and the last may still answer a request.
            crate::waiting::wait("the server to stand still", || process.stands_still());
        }
    }

    /// Resumes a suspended process.
    pub fn resume(&self) {
        self.signal("CONT");
    }

    fn signal(&self, signal: &str) {
        if let Some(process) = &self.process {
            process.signal(signal);
        }
    }

    /// From now on, writes of the process to files fail as if the disk were full.
    pub fn fill_disk(&self) {
        let status = Command::new(program("prlimit", "util-linux"))
            .args(["--pid", &self.process_id().to_string(), "--fsize=1:1"])
            .status();
        assert!(
            status.is_ok_and(|status| status.success()),
            "prlimit sets a limit"
        );
    }

    /// Returns whether there is a process.
    pub fn is_running(&mut self) -> bool {
        self.process
            .as_mut()
            .is_some_and(|process| process.ended().is_none())
    }

    /// Returns `leader`, `follower` or `standalone`; None while it doesn't serve.
    pub fn role(&self) -> Option<String> {
        self.process.as_ref()?;
        let answer = four_letter_word(self.port, "srvr")?;
        let line = answer.lines().find_map(|line| line.strip_prefix("Mode: "))?;
        Some(line.trim().to_owned())
    }

    /// Returns the files of its transaction log, oldest first.
    pub fn transaction_logs(&self) -> Vec<PathBuf> {
        let mut logs: Vec<(u64, PathBuf)> = fs::read_dir(self.data().join("version-2"))
            .into_iter()
            .flatten()
            .filter_map(|entry| {
                let path = entry.ok()?.path();
                let zxid = path.file_name()?.to_str()?.strip_prefix("log.")?.to_owned();
                Some((u64::from_str_radix(&zxid, 16).ok()?, path))
            })
            .collect();
        logs.sort();
        logs.into_iter().map(|(_, path)| path).collect()
    }

    /// Returns the server's log so far.
    pub fn log(&self) -> String {
        fs::read_to_string(self.directory.path().join("log")).unwrap_or_default()
    }

    fn data(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    /// Returns whether this very server answers: `conf` names the data directory, which no other server
    /// shares.
    fn serves(&self) -> bool {
        let data = self.data().display().to_string();
        four_letter_word(self.port, "conf").is_some_and(|answer| answer.contains(&data))
    }

    /// Waits until the server, which has been started, serves.
    fn wait_until_it_serves(&mut self) -> Result<(), String> {
        let begin = Instant::now();
        while begin.elapsed() < BOOT_TIME_MAX {
            let ended = self.process.as_mut().and_then(Process::ended);
            if let Some(status) = ended {
                return Err(format!("the server ended with {status}:\n{}", self.log()));
            }
            if self.serves() {
                return Ok(());
            }
            std::thread::sleep(LOOK);
        }
        Err(format!(
            "the server didn't answer within {} s:\n{}",
            BOOT_TIME_MAX.as_secs(),
            self.log()
        ))
    }
}

fn copy_files(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).expect("the directory can be read") {
        let entry = entry.expect("the directory can be read");
        fs::copy(entry.path(), to.join(entry.file_name())).expect("the file can be copied");
    }
}

/// Starts something, in several tries if necessary.
fn started<T>(what: &str, start: impl Fn() -> Result<T, String>) -> T {
    let mut reasons = Vec::new();
    for _ in 0..BOOT_TRIES_MAX {
        match start() {
            Ok(started) => return started,
            Err(reason) => reasons.push(reason),
        }
    }
    panic!(
        "{what} didn't start in {BOOT_TRIES_MAX} tries:\n{}",
        reasons.join("\n")
    );
}

/// Short ticks allow short sessions and quick elections; the maximum session timeout is left to clients.
fn configuration(directory: &Path, port: u16, secure_port: u16, lines: &[String]) -> String {
    let more = lines
        .join("\n")
        .replace("{secure_port}", &secure_port.to_string());
    format!(
        "tickTime=200\n\
         minSessionTimeout=400\n\
         maxSessionTimeout=60000\n\
         dataDir={}\n\
         clientPort={port}\n\
         clientPortAddress=127.0.0.1\n\
         maxClientCnxns=0\n\
         admin.enableServer=false\n\
         4lw.commands.whitelist=*\n\
         {more}\n",
        directory.join("data").display()
    )
}

/// Returns `count` ports that are free now and that this process has not handed out lately.
///
/// They lie below the kernel's ephemeral range, so that no other socket takes one while its server is stopped.
pub fn free_ports(count: usize) -> Vec<u16> {
    const FIRST: u32 = 12_000;
    const PORTS: u32 = 20_000;
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    // Test programs that run at the same time begin far apart.
    let offset = std::process::id().wrapping_mul(7_919) % PORTS;
    let candidates = (0..PORTS).map(|_| FIRST + (offset + TAKEN.fetch_add(1, Ordering::Relaxed)) % PORTS);
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
    let ports: Vec<u16> = candidates
        .map(|port| port as u16)
        .filter(is_free)
        .take(count)
        .collect();
    assert_eq!(ports.len(), count, "loopback has free ports");
    ports
}

/// Sends the server a four-letter word; None while it doesn't serve.
fn four_letter_word(port: u16, word: &str) -> Option<String> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let mut stream = TcpStream::connect_timeout(&address, WORD_TIME_MAX).ok()?;
    stream.set_read_timeout(Some(WORD_TIME_MAX)).ok()?;
    stream.write_all(word.as_bytes()).ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    Some(answer)
}
