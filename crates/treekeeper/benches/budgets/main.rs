//! Measures every budget of speed and memory and prints a table of them: `make bench`.
//!
//! Each work is measured next to its baseline in one run on one machine, since only ratios can be trusted. A
//! real Apache ZooKeeper is started for it, with its disk writes on.
//!
//! `cargo bench -p treekeeper --bench budgets -- [ZNODES] [--runs N] [--part NAME]... [--only TEXT] [--json FILE] [--svg FILE] [--strict]`

// A baseline that cannot be measured is a broken benchmark, and ends it.
#![allow(clippy::unwrap_used)]

mod acls;
mod agents;
mod daemon;
mod dashboard;
#[allow(dead_code, reason = "the browser tests use the rest")]
#[path = "../../tests/external/browser/driver.rs"]
mod driver;
mod fleet;
mod following;
mod interfaces;
mod measure;
mod others;
#[allow(dead_code, reason = "the slow suite uses the rest")]
#[path = "../../tests/slow/parts.rs"]
mod parts;
mod plot;
mod process;
mod program;
mod raw;
mod reload;
mod schema;
mod server;
mod shape;
#[allow(dead_code, reason = "the slow suite uses the rest")]
#[path = "../../tests/slow/solr_cloud.rs"]
mod solr_cloud;
#[path = "../../../treekeeper-sync/src/operation/stepper/mod.rs"]
mod stepper;
#[path = "../../tests/support/mod.rs"]
mod support;
mod tree_text;

use std::process::ExitCode;
use std::sync::Arc;

use measure::Report;
use program::Program;
use shape::Shape;
use treekeeper_model::{DesiredTree, SourceFile};
use treekeeper_sources::{self as layer, Rules};
use treekeeper_testkit::launcher::ZooKeeper;

/// The same trees on every machine.
const SEED: u64 = 1;
const ZNODES: usize = 100_000;
const RUNS: usize = 5;

/// The parts of a run that names none, in their order.
const USUAL_PARTS: [&str; 11] = [
    "schema",
    "solr",
    "rules",
    "spring",
    "overlays",
    "others",
    "apply",
    "read",
    "drift",
    "fleet",
    "interfaces",
];
/// The parts that run only when they are named.
const OTHER_PARTS: [&str; 5] = ["million", "acls", "dashboard", "agents", "reload"];

/// The factor for runs of short works whose ratio has a budget: they are sensitive to other load on the
/// machine.
const MORE_RUNS: usize = 3;

/// What to measure.
#[derive(Clone)]
pub struct Options {
    znodes: usize,
    runs: usize,
    strict: bool,
    /// All of [`USUAL_PARTS`] if empty.
    parts: Vec<String>,
    /// A part of the name of the scenarios that `interfaces` measures.
    only: String,
    json: Option<String>,
    svg: Option<String>,
}

impl Options {
    /// Returns the same with more runs, for works whose ratio has a budget.
    fn often(&self) -> Options {
        Options {
            runs: self.runs * MORE_RUNS,
            ..self.clone()
        }
    }
}

const USAGE: &str =
    "[ZNODES] [--runs N] [--part NAME]... [--only TEXT] [--json FILE] [--svg FILE] [--strict]";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let options = match options(arguments) {
        Ok(options) => options,
        Err(reason) => {
            eprintln!(
                "{reason}; usage: {USAGE}\nparts: {}",
                [&USUAL_PARTS[..], &OTHER_PARTS].concat().join(", ")
            );
            return ExitCode::from(64);
        }
    };
    let before = process::machine();
    println!(
        "{} znodes, medians of {} runs (least-greatest)\n{before}",
        options.znodes, options.runs
    );
    let mut report = Report::default();
    measure_all(&options, &mut report);
    println!("\n{report}");
    let after = process::machine();
    println!("after the run: {after}");
    if let Some(file) = &options.json {
        let about = serde_json::json!({
            "znodes": options.znodes, "runs": options.runs, "before": before, "after": after,
        });
        write(file, &format!("{:#}\n", report.json(about)));
    }
    match report.missed() {
        0 => println!("all budgets are met"),
        missed => println!("FAIL: {missed} budgets are missed"),
    }
    if options.strict && report.missed() > 0 {
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Writes a file, named relative to the root of the project.
fn write(file: &str, text: &str) {
    let file = std::path::Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join(file);
    std::fs::write(&file, text).unwrap_or_else(|error| panic!("cannot write {}: {error}", file.display()));
}

/// Measures all requested parts, each on a server of its own.
fn measure_all(options: &Options, report: &mut Report) {
    let named = options.parts.iter().map(String::as_str).collect();
    let parts: Vec<&str> = if options.parts.is_empty() {
        USUAL_PARTS.into()
    } else {
        named
    };
    let mut curves = Vec::new();
    for part in parts {
        let zookeeper = &start_server();
        eprintln!(
            "measuring {part} on {}",
            zookeeper.word("srvr").lines().next().unwrap_or_default()
        );
        match part {
            "solr" => curves.extend(following::measure(Shape::Solr, options, zookeeper, report)),
            "rules" => drop(following::measure(
                Shape::SolrWithRules,
                options,
                zookeeper,
                report,
            )),
            "spring" => curves.extend(following::measure(Shape::Spring, options, zookeeper, report)),
            "overlays" => curves.extend(following::measure(Shape::Overlays, options, zookeeper, report)),
            "schema" => schema::measure(&options.often(), report),
            "others" => others::measure(options, zookeeper, report),
            "apply" => server::apply(&options.often(), zookeeper, &random_tree(options), report),
            "read" => {
                let connect = zookeeper.chroot();
                process::run(&mut Program::new(options.znodes, &connect).command(&["sync"]));
                server::read(options, &connect, &random_tree(options), report);
            }
            "drift" => daemon::measure(options, zookeeper, report),
            "fleet" => fleet::measure(options, zookeeper, report),
            "interfaces" => interfaces::measure(options, zookeeper, report),
            "million" => following::million(options, zookeeper, report),
            "acls" => acls::check(options, &zookeeper.chroot(), &random_tree(options), report),
            "dashboard" => dashboard::measure(options, zookeeper, report),
            "agents" => agents::measure(zookeeper, report),
            "reload" => reload::measure(&options.often(), zookeeper, report),
            _ => unreachable!("the names were checked"),
        }
    }
    if let Some(file) = options.svg.as_ref().filter(|_| !curves.is_empty()) {
        write(
            file,
            &plot::svg(
                "One changed value, from the commit to the new version (medians)",
                &curves,
            ),
        );
    }
}

/// Returns the tree of [`Program::new`].
fn random_tree(options: &Options) -> DesiredTree {
    let file = Arc::new(SourceFile {
        name: "tree.zk".to_owned(),
        bytes: tree_text::tree_text(options.znodes, SEED, 0, 1).into_bytes(),
    });
    layer::read(&[file], &Rules::default())
        .0
        .expect("the generated tree is good")
}

fn server_properties() -> [String; 4] {
    [
        "-Xmx5000m",
        "-XX:TieredStopAtLevel=4",
        "-Dzookeeper.forceSync=yes",
        "-Dzookeeper.preAllocSize=65536",
    ]
    .map(str::to_owned)
}

/// Starts a server that compiles hot code and waits for its disk, like servers in production.
fn start_server() -> ZooKeeper {
    ZooKeeper::start_with(&[], &server_properties())
}

fn options(arguments: Vec<String>) -> Result<Options, String> {
    let mut options = Options {
        znodes: ZNODES,
        runs: RUNS,
        strict: false,
        parts: Vec::new(),
        only: String::new(),
        json: None,
        svg: None,
    };
    let mut arguments = arguments.into_iter();
    while let Some(argument) = arguments.next() {
        let number = |text: Option<String>| {
            text.and_then(|text| text.parse::<usize>().ok())
                .filter(|number| *number > 0)
                .ok_or_else(|| format!("{argument} is not a number of anything"))
        };
        match argument.as_str() {
            // cargo passes this to every benchmark.
            "--bench" => {}
            "--strict" => options.strict = true,
            "--part" => {
                let part = arguments
                    .next()
                    .filter(|part| USUAL_PARTS.iter().chain(&OTHER_PARTS).any(|it| it == part));
                options.parts.push(part.ok_or("--part wants the name of a part")?);
            }
            "--only" => options.only = arguments.next().ok_or("--only wants a text")?,
            "--json" => options.json = Some(arguments.next().ok_or("--json wants a file")?),
            "--svg" => options.svg = Some(arguments.next().ok_or("--svg wants a file")?),
            "--runs" => options.runs = number(arguments.next())?,
            _ => options.znodes = number(Some(argument.clone()))?,
        }
    }
    Ok(options)
}
