//! A daemon that deploys a push every second for a long time, and needs no more memory and no more file
//! descriptors at the end than soon after its start. Linux only, by `/proc`.

use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::wire::client::Client;

use crate::bugs::Binary;
use crate::look::HOSTS;
use crate::replica::Replica;
use crate::servers::{self, SESSION};
use crate::shapes;
use crate::tally::{Summary, Tally};
use crate::tree::TREE_FILE;

const PUSH_EVERY: Duration = Duration::from_secs(1);
const SAMPLE_EVERY: Duration = Duration::from_secs(10);
/// How long the last push may take.
const LIVE_TIME_MAX: Duration = Duration::from_secs(150);
/// What an allocator may keep: a twentieth, and this.
const KEPT_BYTES: u64 = 2 << 20;
/// Connections and commands that run at the moment of a sample.
const KEPT_FILES: u64 = 8;

/// What a process has at a moment.
#[derive(Clone, Copy, Debug)]
struct Sample {
    seconds: u64,
    /// Resident memory.
    bytes: u64,
    /// Open file descriptors.
    files: u64,
}

/// Pushes for so long, and draws the samples if a file is named.
pub fn run(binary: &Binary, time: Duration, svg: Option<&Path>) -> Summary {
    let servers = servers::one();
    let connect = servers.chroot("soak");
    let repository = Repository::new();
    // It would lock the branch after some thousand commits.
    repository.git(&["config", "gc.auto", "0"]);
    let tally = Tally::new("soak");
    let push = |number| repository.commit(&[(TREE_FILE, &shapes::small(number).text())]);
    let mut newest = push(1);
    let schedule = "poll = \"1h\"\nrescan = \"1m\"\n";
    let mut replica = Replica::start(binary, &connect, &repository, "soaked", schedule);
    let id = replica.process_id();
    let (began, mut samples) = (Instant::now(), Vec::new());
    for number in 2.. {
        if began.elapsed() > time {
            break;
        }
        newest = push(number);
        let status = replica.hook();
        let faults = (status != 202).then(|| format!("a webhook was answered with {status}"));
        tally.case("push", 0, faults.into_iter().collect());
        if began.elapsed() >= SAMPLE_EVERY * samples.len() as u32 {
            samples.push(sample(id, began.elapsed().as_secs()));
        }
        std::thread::sleep((PUSH_EVERY * (number as u32 - 1)).saturating_sub(began.elapsed()));
    }
    let mut faults = judge(&samples);
    if !is_live(&connect, &newest) {
        faults.push(format!("I12: the last push, {newest}, is not deployed"));
    }
    tally.notes("looks at the remote", replica.looks());
    faults.extend(replica.end("TERM"));
    tally.case("at the end", 0, faults);
    if let Some(file) = svg {
        fs::write(file, draw(&samples)).expect("the drawing can be written");
    }
    let mut summary = tally.summary(["pushes", "faults"]);
    summary.details.extend(
        samples
            .iter()
            .step_by(samples.len().div_ceil(12).max(1))
            .map(|sample| {
                let Sample {
                    seconds,
                    bytes,
                    files,
                } = sample;
                format!(
                    "after {} min: {:.1} MB, {files} file descriptors",
                    seconds / 60,
                    *bytes as f64 / 1e6
                )
            }),
    );
    summary
}

fn is_live(connect: &str, commit: &str) -> bool {
    let mut client = Client::connect(connect, SESSION).expect("the server takes sessions");
    let begin = Instant::now();
    while begin.elapsed() < LIVE_TIME_MAX {
        let hosts = client.get(HOSTS).expect("the server answers");
        if hosts.is_some_and(|(data, _)| String::from_utf8_lossy(&data).contains(commit)) {
            return true;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    false
}

fn sample(id: u32, seconds: u64) -> Sample {
    let status = fs::read_to_string(format!("/proc/{id}/status")).expect("the daemon runs");
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = resident.and_then(|text| text.trim().trim_end_matches("kB").trim().parse::<u64>().ok());
    let files = fs::read_dir(format!("/proc/{id}/fd")).expect("the daemon is ours");
    Sample {
        seconds,
        bytes: kib.expect("a size") * 1024,
        files: files.count() as u64,
    }
}

/// I10: compares the last quarter with the second one; in the first, a daemon still grows to its size.
fn judge(samples: &[Sample]) -> Vec<String> {
    let quarter = samples.len() / 4;
    if quarter == 0 {
        return vec!["a soak needs more than a minute".to_owned()];
    }
    let median = |samples: &[Sample], of: fn(&Sample) -> u64| {
        let mut values: Vec<u64> = samples.iter().map(of).collect();
        values.sort_unstable();
        values[values.len() / 2]
    };
    let (early, late) = (
        &samples[quarter..2 * quarter],
        &samples[samples.len() - quarter..],
    );
    let mut faults = Vec::new();
    let mut compare = |what: &str, of: fn(&Sample) -> u64, kept: u64| {
        let (before, after) = (median(early, of), median(late, of));
        if after > before + before / 20 + kept {
            faults.push(format!("I10: {what} grew from {before} to {after}"));
        }
    };
    compare("memory", |sample| sample.bytes, KEPT_BYTES);
    compare(
        "the number of file descriptors",
        |sample| sample.files,
        KEPT_FILES,
    );
    faults
}

/// Returns both curves, each from 0 to its own greatest value.
fn draw(samples: &[Sample]) -> String {
    const WIDTH: f64 = 760.0;
    const HEIGHT: f64 = 260.0;
    let last = samples.last().map_or(1, |sample| sample.seconds.max(1));
    let mut out = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" \
         font-family=\"sans-serif\" font-size=\"13\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"#ffffff\"/>\n"
    );
    let memory: Vec<f64> = samples.iter().map(|sample| sample.bytes as f64 / 1e6).collect();
    let files: Vec<f64> = samples.iter().map(|sample| sample.files as f64).collect();
    let curves = [
        ("MB of memory", "#0b6e99", memory),
        ("file descriptors", "#c4532c", files),
    ];
    for (at, (name, colour, values)) in curves.into_iter().enumerate() {
        let greatest = values.iter().copied().fold(1.0, f64::max);
        let least = values.iter().copied().fold(greatest, f64::min);
        let points: Vec<String> = samples
            .iter()
            .zip(&values)
            .map(|(sample, value)| {
                let across = 20.0 + (WIDTH - 40.0) * sample.seconds as f64 / last as f64;
                let up = HEIGHT - 40.0 - (HEIGHT - 110.0) * value / greatest;
                format!("{across:.1},{up:.1}")
            })
            .collect();
        // Writing to a String cannot fail.
        let _ = writeln!(
            out,
            "<polyline points=\"{}\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"1.5\"/>\n\
             <text x=\"20\" y=\"{}\" fill=\"{colour}\">{name}: {least:.0} to {greatest:.0}</text>",
            points.join(" "),
            24 + 20 * at
        );
    }
    let _ = writeln!(
        out,
        "<line x1=\"20\" x2=\"{}\" y1=\"{y}\" y2=\"{y}\" stroke=\"#222222\"/>\n\
         <text x=\"20\" y=\"{}\" fill=\"#222222\">{} minutes, a push every second</text>\n</svg>",
        WIDTH - 20.0,
        HEIGHT - 18.0,
        last / 60,
        y = HEIGHT - 40.0
    );
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn soak_check_flags_resource_growth_and_passes_a_steady_daemon() {
        let samples = |grows: u64| -> Vec<Sample> {
            let sample = |at: u64| Sample {
                seconds: at * 10,
                bytes: (40 << 20) + (at % 5) * 100_000 + grows * at * 100_000,
                files: 20 + at % 7 + grows * at,
            };
            (0..100).map(sample).collect()
        };
        assert_eq!(judge(&samples(0)), Vec::<String>::new());
        assert_eq!(judge(&samples(1)).len(), 2);
        assert_eq!(judge(&samples(0)[..3]).len(), 1);
        assert!(draw(&samples(0)).contains("16 minutes"));
    }
}
