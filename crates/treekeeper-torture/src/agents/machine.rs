//! A machine with an agent, and what its deploys leave for the judge.
//!
//! Everything that deploys says so in the records of its host, whichever machine it is on.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use memkeeper::database::{Connect, Request, SessionId};
use serde_json::Value;
use treekeeper_testkit::proxy::{Counted, Fate, Proxy, Script};
use treekeeper_testkit::runner::{Process, Runner, Running};
use treekeeper_testkit::wire::connection::{Connection, new_session};

use super::mishap::Habit;

/// The sessions of agents: short, so that many end.
pub const SESSION: Duration = Duration::from_secs(4);
/// How long a command may take that hangs: far longer than any other takes on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(12);
/// How long a session may withstand being closed by another client: its own one takes it back.
const CLOSING_TIME_MAX: Duration = Duration::from_secs(30);

/// Deploys: `deploy RECORDS FILE`. It says when it begins and when it is done, whether another deploy of this host runs,
/// and whether the file is of its version.
const DEPLOY: &str = r#"#!/bin/sh
ulimit -S -f unlimited
version=$TREEKEEPER_VERSION
exec 9>>"$1/busy"
flock -n 9 || echo "$version" >>"$1/overlaps"
test "$(grep -c ": $version,*$" "$2")" = 2 || echo "$version" >>"$1/torn"
echo "$version" >>"$1/begun"
case $(cat "$1/habit") in
forks) sleep 600 9>&- >/dev/null 2>&1 & echo $! >>"$1/daemons" ;;
hangs) sleep 600 ;;
ignores) trap '' TERM; sleep 600 ;;
prints) head -c 1000000000 /dev/zero ;;
signal) kill -ABRT $$ ;;
fails) echo no room left >&2; exit 3 ;;
waits) echo "$version" >>"$1/waiting"; until test -e "$1/go"; do sleep 0.02; done; echo "$version" >>"$1/failed"; exit 3 ;;
holds) echo "$version" >>"$1/waiting"; until test -e "$1/go"; do sleep 0.02; done ;;
esac
sleep 0.05
echo "$version" >>"$1/done"
"#;

/// Kills the agent at a frame, if it is armed.
type Trap = Arc<Mutex<Option<Process>>>;

/// A machine.
pub struct Machine {
    runner: Runner,
    records: PathBuf,
    proxy: Proxy,
    trap: Trap,
    agent: Option<Running>,
}

impl Machine {
    /// Returns a machine of a host, whose agent is not running yet.
    pub fn new(binary: &Path, connect: &str, host: &str, records: &Path) -> Machine {
        let trap = Trap::default();
        let armed = trap.clone();
        let proxy = Proxy::start_with(
            connect,
            Script {
                counted: Counted::Frames,
                hook: Some(Box::new(move || {
                    if let Some(agent) = lock(&armed).take() {
                        agent.kill();
                    }
                })),
                ..Script::default()
            },
        );
        // A full disk sends no signal, as the limit that plays it does.
        let shell = "trap '' XFSZ; exec \"$0\" \"$@\"";
        let runner = Runner::new("/bin/sh").with(&["-c", shell, &binary.display().to_string()]);
        let (home, records) = (runner.home().display().to_string(), records.to_owned());
        let deploy = runner.file("deploy", DEPLOY).display().to_string();
        runner.file(
            "treekeeper.toml",
            format!(
                "zookeeper = '{}'\n[agent]\nhost = '{host}'\nrun_directory = '{home}/run'\ntimeout = '{}s'\n\
                 session_timeout = '{}s'\ndeploy = ['/bin/sh', '{deploy}', '{}', '{home}/app.json']\n\
                 [[agent.file]]\npath = '{home}/app.json'\nfrom = '/app'\n",
                proxy.connect(connect),
                TIMEOUT.as_secs(),
                SESSION.as_secs(),
                records.display(),
            ),
        );
        Machine {
            runner,
            records,
            proxy,
            trap,
            agent: None,
        }
    }

    /// Starts the agent.
    pub fn start(&mut self) {
        self.agent = Some(self.runner.start(&["--config", "treekeeper.toml", "agent"]));
    }

    /// Returns whether the agent runs.
    pub fn runs(&self) -> bool {
        self.agent.as_ref().is_some_and(Running::is_running)
    }

    /// Ends the agent, if there is one, and returns how it ended, with all that it printed; a negative code is a signal's.
    pub fn stop(&mut self) -> Option<(i32, String)> {
        let mut agent = self.agent.take()?;
        agent.process().kill();
        let status = agent.process().ended().expect("it was waited for");
        let output = agent.output(status);
        Some((output.status, output.stdout + &output.stderr))
    }

    /// Kills all that a power cut would.
    pub fn cut_power(&mut self) -> Option<(i32, String)> {
        let ended = self.stop();
        let command = self.read("run/command");
        if let Some(id) = command.split(' ').next().filter(|id| !id.is_empty()) {
            let group = format!("-{id}");
            let mut kill = Command::new("kill");
            let _ = kill.args(["-KILL", "--", &group]).stderr(Stdio::null()).status();
        }
        // The next system has another id.
        let session = self.read("run/session");
        if let Ok(mut session) = serde_json::from_str::<Value>(&session) {
            session["boot"] = "another".into();
            self.runner.file("run/session", session.to_string());
        }
        ended
    }

    /// Deletes what the agent remembers.
    pub fn lose_run_directory(&self) {
        let _ = fs::remove_dir_all(self.runner.home().join("run"));
    }

    /// Has the k-th frame from now on meet a fate; the agent may be killed at that moment.
    pub fn script(&self, frame: usize, fate: Fate, is_killed: bool) {
        if is_killed {
            *lock(&self.trap) = self.agent.as_ref().map(|agent| agent.process().clone());
        }
        self.proxy.script(self.proxy.counted() + frame, fate);
    }

    /// Returns how many frames have met a fate.
    pub fn faults(&self) -> usize {
        self.proxy.faults()
    }

    /// Lets the agent reach no server from now on.
    pub fn darken(&self) {
        self.proxy.script(self.proxy.counted(), Fate::BeforeAndDark);
    }

    /// Lets the agent reach servers, and takes back what frames were to meet.
    pub fn heal(&self) {
        *lock(&self.trap) = None;
        let now = self.proxy.counted();
        (now..now + 100).for_each(|frame| self.proxy.script(frame, Fate::Forward));
        self.proxy.light();
    }

    /// Lets the agent's writes to files fail, or succeed again.
    pub fn fill_disk(&self, is_full: bool) {
        let Some(agent) = &self.agent else {
            return;
        };
        let limit = if is_full {
            "--fsize=1:"
        } else {
            "--fsize=unlimited:"
        };
        let mut prlimit = Command::new("prlimit");
        let id = agent.process().id().to_string();
        let _ = prlimit.args(["--pid", &id, limit]).stderr(Stdio::null()).status();
    }

    /// Ends the agent's session at a server, by its own key.
    pub fn expire(&self, server: &str) {
        let kept: Value = serde_json::from_str(&self.read("run/session")).unwrap_or_default();
        let digits = kept["key"]["password"].as_str().unwrap_or_default().as_bytes();
        let byte = |pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
        let connect = Connect {
            session: SessionId(kept["key"]["id"].as_i64().unwrap_or_default()),
            password: digits.chunks(2).filter_map(byte).collect(),
            ..new_session(SESSION)
        };
        let begin = Instant::now();
        while begin.elapsed() < CLOSING_TIME_MAX {
            let closed = Connection::open(server).and_then(|mut connection| {
                if connection.greet(&connect)?.timeout <= 0 {
                    return Ok(true);
                }
                connection.send(&Request::CloseSession)?;
                Ok(connection.receive()?.is_some())
            });
            if closed.unwrap_or(false) {
                return;
            }
        }
    }

    /// Returns a file below the machine's home; empty if it isn't there.
    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.runner.home().join(name)).unwrap_or_default()
    }

    /// Returns how much space the output of commands takes, in bytes.
    pub fn output_bytes(&self) -> u64 {
        use std::os::unix::fs::MetadataExt;
        let output = fs::metadata(self.runner.home().join("run/output.log"));
        output.map_or(0, |output| output.blocks() * 512)
    }

    /// Sets what the command does from now on.
    pub fn behave(&self, habit: Habit) {
        let _ = fs::remove_file(self.records.join("go"));
        // At once: a command may read it now.
        let new = self.records.join("habit.new");
        fs::write(&new, habit.word()).expect("the records can be written to");
        fs::rename(new, self.records.join("habit")).expect("the records can be written to");
    }

    /// Lets a command go on that waits.
    pub fn go(&self) {
        File::create(self.records.join("go")).expect("the records can be written to");
    }

    /// Returns the lines of a record.
    pub fn record(&self, name: &str) -> Vec<String> {
        let text = fs::read_to_string(self.records.join(name)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.cut_power();
        for daemon in self.record("daemons") {
            let mut kill = Command::new("kill");
            let _ = kill.args(["-KILL", &daemon]).stderr(Stdio::null()).status();
        }
    }
}

fn lock(trap: &Trap) -> MutexGuard<'_, Option<Process>> {
    trap.lock().unwrap_or_else(PoisonError::into_inner)
}
