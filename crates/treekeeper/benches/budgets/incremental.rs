//! What a change costs where the tree is known: the daemon's own sync, from the end of the fetch until a client that
//! watches `/hosts` hears of it, by the size of the tree.
//!
//! Beside it is the same transaction with its lock, on a bare socket and after a fetch as well, since a server waits for a
//! disk that git has just written to. The daemon as a process is measured in `following`.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use memkeeper::database::{
    Acl, Check, Create, CreateMode, CreateReply, Delete, Reads, Request, SetData, Write,
};
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;
use treekeeper::app::config::Overrides;
use treekeeper::app::repository::Repository as Source;
use treekeeper::app::request::SyncRequest;
use treekeeper::app::settings::Settings;
use treekeeper::app::sync::{drift, sync};
use treekeeper::app::syncer::Syncer;
use treekeeper::engine::{Link, RepositorySource, drive, updates};
use treekeeper_core::operation::{KnownCommits, Mode, Outcome, Receipt};
use treekeeper_core::report::drift::Compared;
use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::repository::Repository;

use crate::measure::{Budget, Report, Samples, timed};
use crate::plot::Series;
use crate::process;
use crate::program::Program;
use crate::raw::{self, Raw};
use crate::server::{READ_MIN, READS_IN_FLIGHT, read_frames, runtime};
use crate::shape::{Files, GROUP_ZNODES, Shape, paths};
use crate::support::other_client::OtherClient;
use crate::tree_text::tree_text;
use crate::{Options, SEED};

const QUEUE: &str = "/ZktoolsLocks/,hosts";
/// About as long as a sync takes from the end of the fetch until it asks for the lock: a server that was idle for that long
/// answers later.
const BEFORE_LOCK: Duration = Duration::from_millis(4);

/// Measures changes in trees of a hundredth to ten times the znodes, and returns the curve of one changed znode.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) -> Series {
    let mut curve = Vec::new();
    for znodes in sizes(options) {
        let repository = Repository::new();
        let mut files = Files::commit(&repository, Shape::SmallFiles, znodes);
        let mut scene = Scene::new(repository, zookeeper);
        let (one, raw) = scene.syncs(&mut files, options.runs, 1);
        report.add(
            &format!("serve: 1 of {znodes} znodes changed, from fetched to applied"),
            one.ms(),
            format!("raw lock and transaction: {}", raw.ms()),
            one.median() / raw.median(),
            Budget::None,
        );
        if znodes >= options.znodes {
            let (many, raw) = scene.syncs(&mut files, options.runs, 1_000);
            report.add(
                &format!("serve: 1000 of {znodes} znodes changed, from fetched to applied"),
                many.ms(),
                format!("raw reads and transaction: {}", raw.ms()),
                many.median() / raw.median(),
                Budget::AtMost(1.5),
            );
            scene.scans(
                options.runs,
                &format!("{znodes} znodes in files of 1000"),
                Budget::None,
                report,
            );
        }
        curve.push((znodes, one.median()));
        scene.end(znodes);
    }
    let (repository, znodes) = (Repository::new(), options.znodes * 10);
    repository.commit(&[("tree.zk", &tree_text(znodes, SEED, 0, 1))]);
    let mut scene = Scene::new(repository, zookeeper);
    scene.scans(
        options.runs,
        &format!("the {znodes} znodes of `read`"),
        Budget::AtLeast(READ_MIN),
        report,
    );
    scene.end(znodes);
    let (least, greatest) = (curve[0], curve[curve.len() - 1]);
    report.add(
        &format!("serve: 1 znode changed, {} to {} znodes", least.0, greatest.0),
        format!("{:.1} ms", greatest.1 * 1e3),
        format!("{:.1} ms", least.1 * 1e3),
        greatest.1 / least.1,
        Budget::AtMost(5.0),
    );
    Series {
        name: "serve, after the fetch".to_owned(),
        points: curve,
    }
}

/// Returns the sizes of the trees.
pub fn sizes(options: &Options) -> [usize; 3] {
    [options.znodes / 100, options.znodes, options.znodes * 10]
        .map(|znodes| znodes.next_multiple_of(GROUP_ZNODES).max(GROUP_ZNODES))
}

/// A repository and a cluster that is synced from it on one session.
struct Scene {
    program: Program,
    syncer: Syncer,
    source: Source,
    runtime: Runtime,
    link: Link,
    session: OtherClient,
    address: String,
    chroot: String,
}

impl Scene {
    fn new(repository: Repository, zookeeper: &ZooKeeper) -> Scene {
        let connect = zookeeper.chroot();
        let settings = Settings::read(&Overrides {
            zookeeper: Some(connect.clone()),
            url: Some(repository.url()),
            tree_directory: Some(repository.place("mirror.git")),
            ..Overrides::default()
        });
        let settings = settings.expect("settings");
        let connection = settings.connection().expect("a connection");
        let (address, chroot) = connect.split_once('/').expect("a chroot");
        let syncer = settings.syncer(connection, None, "a-bench".to_owned());
        let (syncer, runtime) = (syncer.expect("a syncer"), runtime());
        let link = runtime.block_on(Link::open(syncer.access()));
        let mut scene = Scene {
            program: Program::of(repository, &connect),
            syncer,
            source: settings.repository().expect("a repository").remembering(),
            runtime,
            link: link.expect("a session").remembering(),
            session: OtherClient::connect(&connect),
            address: address.to_owned(),
            chroot: format!("/{chroot}"),
        };
        process::run(&mut scene.program.command(&["sync"]));
        scene.look();
        scene
    }

    fn end(self, znodes: usize) {
        self.runtime.block_on(self.link.close());
        self.program.empty_again(znodes);
    }

    fn fetch(&self) {
        let fetched = self.source.source(None).fetch(&KnownCommits::default());
        fetched.expect("the commit is fetched");
    }

    /// Commits a change, fetches it, and returns the seconds until its sync is seen.
    fn sync(&mut self, files: &mut Files, changed: usize) -> f64 {
        let revision = files.change(self.program.repository(), changed);
        self.fetch();
        let request = SyncRequest {
            revision: Some(revision),
            ..SyncRequest::default()
        };
        let mut job = sync(&self.syncer, &self.source, &request, Mode::Apply);
        job.repository = job.repository.map(RepositorySource::mirror_first);
        let hosts = format!("{}/hosts", self.chroot);
        let watch = Raw::connect(&self.address).watch(&hosts);
        let begin = Instant::now();
        let (_, receipt) = self.timed(job);
        assert!(matches!(receipt.outcome, Outcome::Applied), "{receipt:?}");
        assert_eq!(receipt.plan.map(|plan| plan.changes.len()), Some(changed));
        (watch.join().expect("the version has changed") - begin).as_secs_f64()
    }

    /// Looks at what was written since, as the daemon does whenever it hears of something.
    fn look(&mut self) -> (f64, Receipt) {
        let session = self.link.session();
        let deployed = treekeeper::app::status::deployed(session);
        let deployed: Compared = self.runtime.block_on(deployed).expect("a deployed commit");
        self.timed(drift(&self.syncer, &self.source, &deployed, None))
    }

    fn timed(&mut self, job: treekeeper::engine::Job) -> (f64, Receipt) {
        let (updates, _) = updates();
        let (link, cancel) = (&mut self.link, CancellationToken::new());
        timed(|| self.runtime.block_on(drive(job, link, &updates, &cancel)))
    }

    /// Changes this many znodes again and again, each time in another file, and returns the seconds of the syncs, and those
    /// of what they come to as frames.
    fn syncs(&mut self, files: &mut Files, runs: usize, changed: usize) -> (Samples, Samples) {
        let (mut ours, mut bare) = (Vec::new(), Vec::new());
        // The first one finds nothing known of plans.
        for run in 0..=runs {
            let took = self.sync(files, changed);
            self.program.repository().commit_index("No change");
            self.fetch();
            let raw = self.raw(changed);
            self.look();
            if run > 0 {
                ours.push(took);
                bare.push(raw);
            }
        }
        (Samples::new(ours), Samples::new(bare))
    }

    /// Returns the seconds of a lock, the reads of as many znodes if they are several, and a transaction, as frames.
    fn raw(&self, changed: usize) -> f64 {
        let mut raw = Raw::connect(&self.address);
        let path = |name: &str| format!("{}{name}", self.chroot);
        let znodes: Vec<String> = paths(0).take(changed).map(|znode| path(&znode)).collect();
        let (queue, lock) = (path(QUEUE), format!("{}/bench", path(QUEUE)));
        let candidate = Request::Create(Create {
            path: lock.clone(),
            data: (*b"").into(),
            acls: Acl::open(),
            mode: CreateMode::Ephemeral,
            reply: CreateReply::Path,
        });
        let waiting = Request::GetChildren {
            path: queue,
            watch: false,
        };
        let mut frames = vec![raw::single(&candidate), raw::single(&waiting)];
        if changed > 1 {
            let reads = znodes.iter().cloned().map(Reads::Data);
            frames.push(raw::multi_read(&reads.collect::<Vec<_>>()));
        }
        let set = |path: String, data: &[u8]| {
            Write::SetData(SetData {
                path,
                data: data.into(),
                version: -1,
            })
        };
        // Each gets what it has: nothing differs from the files afterwards.
        let own: Vec<_> = paths(0)
            .take(changed)
            .map(|znode| self.session.get(&znode))
            .collect();
        let (hosts, state) = (self.session.get("/hosts"), self.session.get("/treekeeper/state"));
        let entry = path("/treekeeper/history/bench");
        let mut writes = vec![
            Write::Check(Check {
                path: lock.clone(),
                version: 0,
            }),
            set(path("/hosts"), &hosts),
            set(path("/treekeeper/state"), &state),
            // A sync notes each deployment, and forgets the oldest.
            Write::Create(Create {
                path: entry.clone(),
                data: state.as_slice().into(),
                acls: Acl::open(),
                mode: CreateMode::Persistent,
                reply: CreateReply::Path,
            }),
            Write::Delete(Delete {
                path: entry,
                version: 0,
            }),
        ];
        writes.extend(znodes.into_iter().zip(&own).map(|(path, data)| set(path, data)));
        writes.push(Write::Delete(Delete {
            path: lock,
            version: 0,
        }));
        frames.push(raw::single(&Request::Multi(writes)));
        thread::sleep(BEFORE_LOCK);
        timed(|| raw.exchange(&frames, 1)).0
    }

    /// Measures a new session's first comparison, with its watches, alternating with frames that read the same.
    fn scans(&mut self, runs: usize, tree: &str, budget: Budget, report: &mut Report) {
        let deployed = self.look().1.revision.expect("a commit");
        let desired = self
            .source
            .source(None)
            .tree_in_mirror(&deployed, &Arc::default());
        let desired = desired.ok().flatten().expect("a tree");
        let frames = read_frames(&self.chroot, &desired);
        let turn = |_| {
            let new = self.runtime.block_on(Link::open(self.syncer.access()));
            let old = std::mem::replace(&mut self.link, new.expect("a session").remembering());
            self.runtime.block_on(old.close());
            let mut raw = Raw::connect(&self.address);
            let (bare, ()) = timed(|| raw.exchange(&frames, READS_IN_FLIGHT));
            let (ours, receipt) = self.look();
            assert_eq!(receipt.plan.map(|plan| plan.unchanged), Some(desired.tree.len()));
            (ours, bare)
        };
        let (ours, bare) = (0..runs).map(turn).unzip();
        let (ours, bare) = (Samples::new(ours), Samples::new(bare));
        report.add(
            &format!("serve: first scan and comparison of {tree}"),
            ours.ms(),
            format!("raw multi-reads of known paths: {}", bare.ms()),
            bare.median() / ours.median(),
            budget,
        );
    }
}
