//! Everything that depends on Linux, each with a fallback for other systems and for a hidden `/proc`.

use std::fs::{self, File};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::process::{ChildStdout, Command, Stdio};

use rustix::process::{Pid, getpid};

/// A shell command that prints the shell's own process as [`Process::parse`] reads it.
pub const PRINT_PROCESS: &str = "{ read -r stat </proc/self/stat && echo \"$stat\" || \
    LC_ALL=C TZ=UTC /bin/ps -o pid=,stat=,lstart= -p $$ || true; } 2>/dev/null";

/// A process, identified by its id and, since ids are reused, its start time.
#[derive(Debug, PartialEq, Eq)]
pub struct Process {
    pub id: Pid,
    /// One word, which is only good for comparing.
    pub started: String,
}

impl Process {
    /// Returns a process that runs; `None` if it has ended, or if the system does not tell.
    pub fn find(id: Pid) -> Option<Process> {
        if Path::new("/proc/self/stat").exists() {
            return Process::parse(&fs::read_to_string(format!("/proc/{id}/stat")).ok()?);
        }
        Process::parse(&printed(
            "/bin/ps",
            &["-o", "pid=,stat=,lstart=", "-p", &id.to_string()],
        )?)
    }

    /// Parses a line of `/proc/ID/stat` or of `ps`; `None` for a process that has ended.
    pub fn parse(line: &str) -> Option<Process> {
        let (id, rest) = line.trim().split_once(' ')?;
        // The program's name, in parentheses, may contain any character.
        let (state, started) = match rest.rsplit_once(") ") {
            Some((_, fields)) => (fields, fields.split(' ').nth(19)?.to_owned()),
            None => (rest.trim_start(), rest.split_whitespace().skip(1).collect()),
        };
        let id = pid(id)?;
        (!state.starts_with('Z')).then_some(Process { id, started })
    }

    /// Returns whether the process still runs.
    pub fn lives(&self) -> bool {
        Process::find(self.id).as_ref() == Some(self)
    }
}

/// The local users or groups, in the format of `/etc/passwd`.
pub struct Accounts(String);

impl Accounts {
    /// The size limit of a file. A machine with more accounts has a directory service.
    const BYTES_MAX: u64 = 1 << 20;

    /// Reads the users; there are none if their file cannot be read.
    pub fn users() -> Accounts {
        Accounts::read("/etc/passwd")
    }

    /// Reads the groups; there are none if their file cannot be read.
    pub fn groups() -> Accounts {
        Accounts::read("/etc/group")
    }

    /// Returns the name of an id.
    pub fn name(&self, id: u32) -> Option<String> {
        let (name, _) = self.entries().find(|(_, own)| *own == id)?;
        Some(name.to_owned())
    }

    /// Returns the id of a name.
    pub fn id(&self, name: &str) -> Option<u32> {
        let (_, id) = self.entries().find(|(own, _)| *own == name)?;
        Some(id)
    }

    fn read(file: &str) -> Accounts {
        if fs::metadata(file).is_ok_and(|found| found.len() > Accounts::BYTES_MAX) {
            return Accounts(String::new());
        }
        Accounts(fs::read_to_string(file).unwrap_or_default())
    }

    fn entries(&self) -> impl Iterator<Item = (&str, u32)> {
        self.0.lines().filter_map(|line| {
            let mut fields = line.split(':');
            Some((fields.next()?, fields.nth(1)?.parse().ok()?))
        })
    }
}

/// Parses a process id.
pub fn pid(text: &str) -> Option<Pid> {
    Pid::from_raw(text.trim().parse().ok().filter(|id| *id > 0)?)
}

/// Returns the processes whose standard input is this file, each with the value of a variable; none without `/proc`.
pub fn readers_of(file: &Path, variable: &str) -> Vec<(Pid, String)> {
    let prefix = format!("{variable}=");
    let reader = |entry: fs::DirEntry| {
        if fs::read_link(entry.path().join("fd/0")).ok()? != file {
            return None;
        }
        let environment = fs::read(entry.path().join("environ")).ok()?;
        let environment = String::from_utf8_lossy(&environment);
        let value = environment.split('\0').find_map(|it| it.strip_prefix(&prefix))?;
        Some((pid(entry.file_name().to_str()?)?, value.to_owned()))
    };
    fs::read_dir("/proc")
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(reader)
        .collect()
}

/// Returns the arguments of a process; none without `/proc`.
pub fn arguments_of(id: Pid) -> Vec<String> {
    let line = fs::read(format!("/proc/{id}/cmdline")).unwrap_or_default();
    let line = String::from_utf8_lossy(&line);
    line.split_terminator('\0').map(str::to_owned).collect()
}

/// Returns whether a socket listens on exactly this address; `None` without `/proc`.
pub fn has_listener(address: SocketAddr) -> Option<bool> {
    const LISTENING: &str = "0A";

    let (table, octets) = match address.ip() {
        IpAddr::V4(ip) => ("tcp", ip.octets().to_vec()),
        IpAddr::V6(ip) => ("tcp6", ip.octets().to_vec()),
    };
    // The kernel prints an address as 32-bit words in the machine's byte order.
    let words = octets.as_chunks().0.iter().map(|word| u32::from_ne_bytes(*word));
    let host: String = words.map(|word| format!("{word:08X}")).collect();
    let local = format!("{host}:{:04X}", address.port());

    let sockets = fs::read_to_string(format!("/proc/self/net/{table}")).ok()?;
    Some(sockets.lines().any(|socket| {
        let fields: Vec<&str> = socket.split_whitespace().collect();
        matches!(fields[..], [_, bound, _, LISTENING, ..] if bound == local)
    }))
}

/// Returns a text that differs for each boot of each machine.
pub fn boot_id() -> Option<String> {
    fs::read_to_string("/proc/sys/kernel/random/boot_id")
        .ok()
        .or_else(|| printed("/usr/sbin/sysctl", &["-n", "kern.bootsessionuuid"]))
}

/// Returns whether a file is known to be mounted by itself, as in a container.
pub fn is_mount_point(path: &Path) -> bool {
    let escaped = |character| match character {
        ' ' | '\t' | '\n' | '\\' => format!("\\{:03o}", u32::from(character)),
        _ => character.to_string(),
    };
    let path: String = path.to_string_lossy().chars().map(escaped).collect();
    let mounts = fs::read("/proc/self/mountinfo").unwrap_or_default();
    String::from_utf8_lossy(&mounts)
        .lines()
        .any(|mount| mount.split(' ').nth(4) == Some(&path))
}

/// Returns whether this process has `CAP_CHOWN`.
pub fn may_change_owners() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let effective = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    effective.is_some_and(|bits| u64::from_str_radix(bits.trim(), 16).is_ok_and(|bits| bits & 1 != 0))
}

/// Returns whether this process must reap orphans.
pub fn inherits_orphans() -> bool {
    #[cfg(target_os = "linux")]
    if rustix::process::child_subreaper().is_ok_and(|reaper| reaper.is_some()) {
        return true;
    }
    getpid().is_init()
}

/// Frees the disk space of the first `bytes` of a file.
#[cfg(target_os = "linux")]
pub fn punch_hole(file: &File, bytes: u64) -> io::Result<()> {
    use rustix::fs::{FallocateFlags, fallocate};
    let hole = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
    Ok(fallocate(file, hole, 0, bytes)?)
}

/// Fails, because only Linux has these flags of `fallocate`.
#[cfg(not(target_os = "linux"))]
pub fn punch_hole(_file: &File, _bytes: u64) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Gives a pipe the largest size for unprivileged users, so that both ends wait less for each other.
#[cfg(target_os = "linux")]
pub(crate) fn enlarge_pipe(pipe: &ChildStdout) {
    // If refused, the pipe keeps its size.
    let _ = rustix::pipe::fcntl_setpipe_size(pipe, 1 << 20);
}

/// Does nothing, because only Linux can resize a pipe.
#[cfg(not(target_os = "linux"))]
pub(crate) fn enlarge_pipe(_pipe: &ChildStdout) {}

fn printed(program: &str, arguments: &[&str]) -> Option<String> {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .env("LC_ALL", "C")
        .env("TZ", "UTC")
        .stdin(Stdio::null());
    let output = command.output().ok().filter(|output| output.status.success())?;
    String::from_utf8(output.stdout).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accounts_are_found_by_id_and_by_name() {
        let users = Accounts("root:x:0:0:root:/root:/bin/sh\nada:x:1000:1000::/srv/ada:\nbad\n".to_owned());
        assert_eq!(users.name(1000).as_deref(), Some("ada"));
        assert_eq!(users.id("root"), Some(0));
        assert_eq!(users.name(7), None);
    }

    #[test]
    fn ps_output_identifies_a_process_unless_it_is_a_zombie() {
        let parse = |state, time| Process::parse(&format!("  417 {state}   Fri Jan  2 {time} 2026  \n"));
        assert_eq!(parse("Ss", "03:04:05").map(|it| it.id), pid("417"));
        assert_eq!(parse("Ss", "03:04:05"), parse("R+", "03:04:05"));
        assert_ne!(parse("Ss", "03:04:05"), parse("Ss", "03:04:06"));
        assert_eq!(parse("Z", "03:04:05"), None);
    }
}
