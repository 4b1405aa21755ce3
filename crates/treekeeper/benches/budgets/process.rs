//! The cost of programs: time, processor time, memory. Linux only, by `/proc`.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Instant;

/// The unit of processor time in `/proc`; fixed by Linux's ABI.
const TICKS_A_SECOND: f64 = 100.0;

/// Runs a program to its end, which must be a success, and returns the seconds.
pub fn run(command: &mut Command) -> f64 {
    let begin = Instant::now();
    let output = command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .output()
        .expect("the program can be started");
    let seconds = begin.elapsed().as_secs_f64();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "{command:?} ended with {}:\n{stderr}",
        output.status
    );
    seconds
}

/// Returns a size of `/proc/ID/status` in bytes.
pub fn status_bytes(status: &str, key: &str) -> Option<usize> {
    let line = status.lines().find_map(|line| line.strip_prefix(key))?;
    let kib: usize = line.trim().trim_end_matches("kB").trim().parse().ok()?;
    Some(kib * 1024)
}

/// Returns user and system time of a running process and of those that it waited for, in seconds.
pub fn processor_seconds_of(id: u32) -> f64 {
    ticks(&id.to_string()).iter().sum::<f64>() / TICKS_A_SECOND
}

/// Returns a process's user and system time, and those of its children.
fn ticks(process: &str) -> [f64; 4] {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).expect("/proc is there");
    // The second field is the name in brackets, which may contain anything.
    let (_, rest) = stat.rsplit_once(')').expect("a name in brackets");
    [14, 15, 16, 17].map(|field| {
        let text = rest.split_whitespace().nth(field - 3).expect("enough fields");
        text.parse::<f64>().expect("a number")
    })
}

/// Describes this machine in one line.
pub fn machine() -> String {
    let line = |file: &str, key: &str| {
        let text = fs::read_to_string(file).unwrap_or_default();
        let found = text.lines().find_map(|line| line.strip_prefix(key)).unwrap_or("");
        found.trim_start_matches([' ', '\t', ':']).trim().to_owned()
    };
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    format!(
        "{} x {}, {} of memory, load {}",
        std::thread::available_parallelism().map_or(0, |count| count.get()),
        line("/proc/cpuinfo", "model name"),
        line("/proc/meminfo", "MemTotal:"),
        load.split(' ').next().unwrap_or("unknown"),
    )
}
