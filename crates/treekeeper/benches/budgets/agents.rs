//! Many hosts: how soon after a new version the last of 1,000 agents begins to deploy it, and how soon all of them rest
//! after ALL STOP.
//!
//! All agents are in this process, each on a session of its own. Their deploys run no command: on their own machines that
//! would take no time from each other.

use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tokio::task::LocalSet;
use tokio_util::sync::CancellationToken;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use treekeeper_agent::{Agent, BEGUN};
use treekeeper_app::settings::agent::{AgentSettings, OnFailure};
use treekeeper_secrets::SecretNames;
use treekeeper_session::SessionOptions;
use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::wire::client::chroot_on;

use crate::measure::{Budget, Report, Samples};
use crate::support::other_client::OtherClient;

const AGENTS: usize = 1_000;
const BUMPS: usize = 40;
const STOPS: usize = 10;
const LOOK: Duration = Duration::from_millis(5);
const PATIENCE: Duration = Duration::from_secs(120);
/// Each machine has a disk of its own: here they share the memory, where there is such a place.
const MEMORY: &str = "/dev/shm";

/// When each deploy has begun since this was emptied.
static BEGINS: Mutex<Vec<Instant>> = Mutex::new(Vec::new());

/// Notes when deploys begin.
struct Clock;

impl<S: Subscriber> Layer<S> for Clock {
    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        metadata.target() == BEGUN
    }

    fn on_event(&self, _: &Event<'_>, _: Context<'_, S>) {
        BEGINS.lock().expect("no thread panics").push(Instant::now());
    }
}

/// Measures agents on both servers.
pub fn measure(zookeeper: &ZooKeeper, report: &mut Report) {
    tracing::subscriber::set_global_default(tracing_subscriber::registry().with(Clock))
        .expect("this is the only part that listens");
    let roomy = memkeeper::ServerOptions {
        connections_max: 2 * AGENTS,
        ..memkeeper::ServerOptions::default()
    };
    let memkeeper = memkeeper::Server::start(roomy).expect("it can be started");
    measure_on(&chroot_on(&memkeeper.connect_string()), "memkeeper", 1.0, report);
    drop(memkeeper);
    measure_on(&zookeeper.chroot(), "Apache ZooKeeper", 3.0, report);
}

/// Measures agents on one server, whose last deploy has to begin within `bound` seconds.
fn measure_on(connect: &str, server: &str, bound: f64, report: &mut Report) {
    let client = OtherClient::connect(connect);
    client.create("/hosts", br#"{"version":0}"#);
    let place = if Path::new(MEMORY).is_dir() {
        tempfile::tempdir_in(MEMORY)
    } else {
        tempfile::tempdir()
    };
    let place = place.expect("a temporary directory");
    let cancel = CancellationToken::new();
    std::thread::scope(|scope| {
        scope.spawn(|| run_agents(connect, place.path(), &cancel));
        wait_for_all(&client, 0);
        let mut version = 0;
        let mut bump = |client: &OtherClient| {
            version += 1;
            BEGINS.lock().expect("no thread panics").clear();
            let begin = Instant::now();
            client.set("/hosts", format!("{{\"version\":{version}}}").as_bytes());
            (version, begin)
        };
        let bumps = (0..BUMPS).map(|_| {
            let (version, begin) = bump(&client);
            wait_for_all(&client, version);
            let begins = BEGINS.lock().expect("no thread panics");
            assert_eq!(begins.len(), AGENTS, "every agent deploys it once");
            let last = begins.iter().max().expect("there are agents");
            last.duration_since(begin).as_secs_f64()
        });
        let bumps = Samples::new(bumps.collect());
        let stops = (0..STOPS).map(|_| {
            bump(&client);
            wait(|| BEGINS.lock().expect("no thread panics").len() >= AGENTS / 10);
            let begin = Instant::now();
            client.set("/hosts", br#"{"version":null}"#);
            wait(|| states(&client).iter().all(|state| state != "deploying"));
            let rested = begin.elapsed().as_secs_f64();
            let (version, _) = bump(&client);
            wait_for_all(&client, version);
            rested
        });
        let stops = Samples::new(stops.collect());
        cancel.cancel();
        for (what, samples, value, bound) in [
            (
                "the last deploy begins, 95 % within",
                &bumps,
                bumps.quantile(0.95),
                bound,
            ),
            ("all rest after ALL STOP", &stops, stops.median(), 2.0),
        ] {
            let work = format!("agents: {AGENTS} on {server}, {what}, in s");
            report.add(&work, samples.ms(), "-".to_owned(), value, Budget::AtMost(bound));
        }
    });
}

/// Runs all agents until they are cancelled.
fn run_agents(connect: &str, place: &Path, cancel: &CancellationToken) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let agents = LocalSet::new();
    for number in 0..AGENTS {
        let settings = AgentSettings {
            secret_names: SecretNames::default(),
            host: format!("web-{number}"),
            machine: format!("web-{number}.example.com"),
            role: None,
            run_directory: place.join(number.to_string()),
            deploy: Vec::new(),
            after: Vec::new(),
            timeout: PATIENCE,
            lock: None,
            retries: 0,
            retry_pause: Duration::ZERO,
            on_failure: OnFailure::Stop,
            max_parallel: None,
            session_timeout: PATIENCE,
            metrics: None,
            files: Vec::new(),
        };
        let connection = SessionOptions {
            connect: connect.to_owned(),
            session_timeout: PATIENCE,
            connect_timeout: PATIENCE,
            ..SessionOptions::default()
        };
        let agent = Agent::new(settings, connection).expect("the settings are right");
        let cancel = cancel.clone();
        agents.spawn_local(async move { agent.run(false, &cancel).await.expect("nothing ends an agent") });
    }
    runtime.expect("a runtime").block_on(agents);
}

fn wait(is_so: impl Fn() -> bool) {
    let begin = Instant::now();
    while !is_so() {
        assert!(begin.elapsed() < PATIENCE, "it never happened");
        std::thread::sleep(LOOK);
    }
}

/// Waits until all agents have deployed a version.
fn wait_for_all(client: &OtherClient, version: usize) {
    // The first version may be deployed before anybody counts.
    wait(|| version == 0 || BEGINS.lock().expect("no thread panics").len() >= AGENTS);
    wait(|| {
        let nodes = nodes(client);
        nodes.len() == AGENTS && nodes.iter().all(|node| node["version"] == version)
    });
}

fn states(client: &OtherClient) -> Vec<serde_json::Value> {
    nodes(client).iter().map(|node| node["state"].clone()).collect()
}

/// Returns what the hosts' nodes say.
fn nodes(client: &OtherClient) -> Vec<serde_json::Value> {
    let names = client.children("/hosts");
    let read = |name: &String| serde_json::from_slice(&client.get(&format!("/hosts/{name}"))).expect("JSON");
    names.iter().map(read).collect()
}
