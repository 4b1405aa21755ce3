//! What a session remembers of the tree is the tree: whatever others write, and however often the connection breaks, its
//! plans are those of a session that reads everything.

#![allow(clippy::unwrap_used)]

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_app::deploy::sync::{drift, sync};
use treekeeper_app::deploy::syncer::Syncer;
use treekeeper_app::operate::status;
use treekeeper_app::repository::Repository;
use treekeeper_controller::admission::{Clearance, SyncRequest};
use treekeeper_engine::{CacheClient, Connection, Job, drive, updates};
use treekeeper_plan::Plan;
use treekeeper_sync::operation::{Outcome, Receipt};
use treekeeper_testkit::proxy::Proxy;
use treekeeper_testkit::random::Random;
use treekeeper_testkit::wire::{ADD_WATCH, MULTI_READ};
use treekeeper_zookeeper::{Acl, CreateMode, Permissions};

use crate::support::fixture::{Fixture, PATIENT};
use crate::support::in_process;
use crate::support::other_client::wait;

const ROUNDS: usize = 60;
const ROOTS: usize = 5;

/// One cluster, a session that lasts, and how to open others.
struct Daemon {
    fixture: Fixture,
    syncer: Syncer,
    repository: Repository,
    link: Connection,
}

impl Daemon {
    fn new() -> Daemon {
        Daemon::with("")
    }

    /// Returns one with these sections in its configuration.
    fn with(sections: &str) -> Daemon {
        let fixture = Fixture::for_faults();
        let (settings, syncer) = in_process::syncer(&fixture, &format!("{PATIENT}\n{sections}"));
        Daemon {
            link: wait(Connection::open(syncer.connection_options()))
                .unwrap()
                .with_cache(),
            repository: settings.repository().unwrap().with_cache(),
            fixture,
            syncer,
        }
    }

    /// Opens a session in place of one that has ended, as the daemon does.
    fn reopen(&mut self) {
        if !self.link.is_usable() {
            self.link = wait(Connection::open(self.syncer.connection_options()))
                .unwrap()
                .with_cache();
        }
    }

    fn sync(&mut self) -> Receipt {
        let job = sync(
            &self.syncer,
            &self.repository,
            &SyncRequest::default(),
            &Clearance::ungated(&SyncRequest::default()),
        );
        run(job, &mut self.link)
    }

    /// Returns what differs from the deployed commit, as a session sees it that knows all or nothing.
    fn drift(&self, link: &mut Connection) -> Arc<Plan> {
        let deployed = wait(status::deployed(link.session())).unwrap();
        let receipt = run(drift(&self.syncer, &self.repository, &deployed, None), link);
        assert!(
            matches!(receipt.outcome, Outcome::Planned | Outcome::InSync),
            "{receipt:?}"
        );
        receipt.plan.unwrap_or_default()
    }

    /// Fails unless both see the same.
    fn check(&mut self, what: &str) {
        self.reopen();
        let mut link = std::mem::replace(
            &mut self.link,
            wait(Connection::open(self.syncer.connection_options())).unwrap(),
        );
        let known = self.drift(&mut link);
        let mut fresh = std::mem::replace(&mut self.link, link);
        assert_eq!(known, self.drift(&mut fresh), "{what}");
        wait(fresh.close());
    }

    /// Writes something as another client; what isn't possible is left out.
    fn edit(&self, random: &mut Random) {
        let session = self.fixture.session();
        let top = format!("/r{}", random.below(ROOTS));
        let path = format!("{top}/n{}", random.below(8));
        let mode = if random.happens(20) {
            CreateMode::Ephemeral
        } else {
            CreateMode::Persistent
        };
        match random.below(5) {
            0 => drop(session.try_create(&path, b"{\"by\":\"hand\"}", mode)),
            1 => drop(session.try_create(&format!("{path}/below"), b"", mode)),
            2 if session.exists(&path) => drop(session.set(&path, b"{\"x\":9}")),
            3 if session.exists(&path) => session.delete_tree(&path),
            4 if random.happens(20) && session.exists(&top) => session.delete_tree(&top),
            _ => {}
        }
    }
}

fn run(job: Job, link: &mut Connection) -> Receipt {
    let (updates, _) = updates();
    wait(drive(job, link, &updates, &CancellationToken::new()))
}

/// Returns a commit's files: each has a top-level znode with some below it.
fn files(random: &mut Random) -> Vec<(String, String)> {
    let file = |root: usize| {
        let nodes = (0..8).filter(|_| random.happens(60));
        let nodes: Vec<usize> = nodes.collect();
        let nodes = nodes
            .iter()
            .map(|node| format!("  /n{node}\n    x = {}\n", random.below(3)));
        (
            format!("r{root}.zk"),
            format!("/r{root}\n{}", nodes.collect::<String>()),
        )
    };
    (0..ROOTS).map(file).collect()
}

#[test]
fn unreadable_new_host_fails_a_cached_sync() {
    let mut daemon = Daemon::new();
    daemon.fixture.repository.commit(&[("a.zk", "/a\n  x = 1\n")]);
    assert!(matches!(daemon.sync().outcome, Outcome::Applied));
    let acls = [Acl::new(Permissions::ALL, "digest", "ada:none")];
    // Newer servers tell nobody of a znode that they may not read.
    let client = daemon.fixture.session().client();
    wait(client.create("/hosts/secret", b"{}", &acls, CreateMode::Persistent)).unwrap();
    daemon.fixture.repository.commit(&[("a.zk", "/a\n  x = 2\n")]);
    let receipt = daemon.sync();
    assert!(matches!(receipt.outcome, Outcome::Failed(_)), "{receipt:?}");
}

#[test]
fn cached_host_that_becomes_unreadable_fails_the_sync() {
    let mut daemon = Daemon::new();
    let commit = daemon.fixture.repository.commit(&[("a.zk", "/a\n  x = 1\n")]);
    assert!(matches!(daemon.sync().outcome, Outcome::Applied));
    let converged = format!("{{\"version\":\"{commit}\"}}");
    daemon
        .fixture
        .session()
        .create("/hosts/web", converged.as_bytes());
    daemon.check("the host is known");
    let acls = [Acl::anyone(Permissions::WRITE)];
    wait(daemon.fixture.session().client().set_acl("/hosts/web", &acls, -1)).unwrap();
    daemon.fixture.repository.commit(&[("a.zk", "/a\n  x = 2\n")]);
    let receipt = daemon.sync();
    assert!(matches!(receipt.outcome, Outcome::Failed(_)), "{receipt:?}");
}

#[test]
fn children_of_an_unreadable_znode_are_not_treated_as_absent() {
    let mut daemon = Daemon::new();
    daemon.fixture.repository.commit(&[("a.zk", "/a\n  x = 1\n")]);
    assert!(matches!(daemon.sync().outcome, Outcome::Applied));
    let all_but_read = Permissions::CREATE | Permissions::DELETE | Permissions::WRITE | Permissions::ADMIN;
    let acls = [Acl::anyone(all_but_read)];
    let client = daemon.fixture.session().client();
    wait(client.set_acl("/treekeeper", &acls, -1)).unwrap();
    // Everything is read again, under watches that were allowed before.
    treekeeper_controller::Connection::rescan(&mut daemon.link, Duration::ZERO);
    daemon.fixture.repository.commit(&[("a.zk", "/a\n  x = 2\n")]);
    let receipt = daemon.sync();
    assert!(matches!(receipt.outcome, Outcome::Applied), "{receipt:?}");
}

#[test]
fn acl_rules_are_enforced_after_changes_by_another_syncer() {
    let mut daemon = Daemon::with("[acl]\nmode = 'enforce'\nprincipals.near = 'ip:192.0.2.1'\n");
    let (mut random, mut rights) = (Random::new(5), [0; 2]);
    let grants = [("r", Permissions::READ), ("w", Permissions::WRITE)];
    for round in 0..ROUNDS {
        // Rules often return to an earlier value, and no data change: no watch reports anything.
        rights[random.below(2)] = random.below(2);
        let rule = |(name, place): (&str, usize)| {
            let near = grants[place].0;
            format!("[[acl.rule]]\npaths = ['/{name}']\ngrant = {{ anyone = 'cdrwa', near = '{near}' }}\n")
        };
        let rules: String = ["a", "b"].into_iter().zip(rights).map(rule).collect();
        let settings = format!("# {round}\n{rules}");
        let files = [("a.zk", "/a\n/b\n"), ("treekeeper.toml", &*settings)];
        daemon.fixture.repository.commit(&files);
        let other = random.happens(30).then(|| {
            let link = wait(Connection::open(daemon.syncer.connection_options())).unwrap();
            std::mem::replace(&mut daemon.link, link)
        });
        let receipt = daemon.sync();
        assert!(
            matches!(receipt.outcome, Outcome::Applied),
            "round {round}: {receipt:?}"
        );
        if let Some(own) = other {
            wait(std::mem::replace(&mut daemon.link, own).close());
        }
        for (path, place) in ["/a", "/b"].into_iter().zip(rights) {
            let (acl, _) = wait(daemon.fixture.session().client().get_acl(path)).unwrap();
            let expected = Acl::new(grants[place].1, "ip", "192.0.2.1");
            assert!(acl.contains(&expected), "round {round}: {path} has {acl:?}");
        }
    }
}

#[test]
fn thousands_of_roots_share_one_watch_that_ignores_unmanaged_znodes() {
    let mut daemon = Daemon::new();
    let text: String = (0..2_500).map(|root| format!("/r{root}\n")).collect();
    daemon.fixture.deploy(&text);
    let proxy = Proxy::start(daemon.fixture.connect());
    let mut access = daemon.syncer.connection_options();
    access.session.connect = proxy.connect(daemon.fixture.connect());
    daemon.link = wait(Connection::open(access)).unwrap().with_cache();
    daemon.check("at first");
    assert_eq!(proxy.frames(ADD_WATCH), 1);
    let session = daemon.fixture.session();
    session.set("/r7", b"{\"by\":\"hand\"}");
    session.create("/r8/extra", b"");
    session.delete("/r9");
    let own = daemon.fixture.stat("/r8/extra").mzxid;
    session.create("/foreign", b"");
    daemon.check("after edits");
    assert_eq!(
        daemon.link.zxid().map(|zxid| zxid.0),
        Some(own),
        "/foreign is not read"
    );
    daemon.fixture.commit_tree(&(text + "/foreign\n"));
    assert!(matches!(daemon.sync().outcome, Outcome::Applied));
    daemon.check("with a new root");
    daemon.fixture.session().set("/foreign", b"{\"by\":\"hand\"}");
    daemon.check("after an edit of the new root");
}

#[test]
fn cached_tree_matches_a_fresh_read() {
    let mut daemon = Daemon::new();
    let (mut random, mut deployed) = (Random::new(23), 0);
    for round in 0..ROUNDS {
        let what = match random.below(if round == 0 { 1 } else { 6 }) {
            0 => {
                let files = files(&mut random);
                let files: Vec<_> = files.iter().map(|(name, text)| (&name[..], &text[..])).collect();
                daemon.fixture.repository.commit(&files);
                "a push"
            }
            1 => {
                daemon.fixture.proxy().cut();
                "a cut"
            }
            _ => "edits",
        };
        (0..random.below(6)).for_each(|_| daemon.edit(&mut random));
        if random.happens(50) || round == 0 {
            daemon.reopen();
            let receipt = daemon.sync();
            // A connection that breaks meanwhile may end it.
            let is_fine = matches!(
                receipt.outcome,
                Outcome::Applied | Outcome::InSync | Outcome::Refused(_)
            );
            assert!(is_fine || what == "a cut", "round {round}: {receipt:?}");
            deployed += usize::from(matches!(receipt.outcome, Outcome::Applied));
        }
        daemon.check(&format!("round {round}: {what}"));
    }
    assert!(deployed > ROUNDS / 10, "{deployed} syncs have changed something");
}

#[test]
fn plan_from_a_shared_cache_is_current_and_rereads_only_changed_znodes() {
    let mut daemon = Daemon::new();
    let chain: String = (0..30).map(|depth| format!("{:depth$}/n\n", "")).collect();
    daemon.fixture.repository.commit(&[("a.zk", &chain)]);
    assert!(matches!(daemon.sync().outcome, Outcome::Applied));
    daemon.check("after the sync");
    let (cache, mut requests) = CacheClient::new();
    let mut reader = wait(Connection::open(daemon.syncer.connection_options()))
        .unwrap()
        .with_shared_cache(cache);
    let deployed = wait(status::deployed(reader.session())).unwrap();
    daemon.fixture.session().set("/n/n", b"{\"by\":\"hand\"}");
    let job = drift(&daemon.syncer, &daemon.repository, &deployed, None);
    let (updates, _) = updates();
    let (before, cancel) = (
        daemon.fixture.proxy().frames(MULTI_READ),
        CancellationToken::new(),
    );
    let (receipt, ()) = wait(async {
        let lending = async { daemon.link.lend(requests.recv().await.unwrap()).await };
        tokio::join!(Box::pin(drive(job, &mut reader, &updates, &cancel)), lending)
    });
    // Reading the tree takes a request for each level.
    assert!((1..10).contains(&(daemon.fixture.proxy().frames(MULTI_READ) - before)));
    let (plan, zxid) = (receipt.plan.unwrap(), reader.zxid());
    assert_eq!(plan.changes.len(), 1);
    // Nobody answers now, as when the daemon is busy.
    assert_eq!(daemon.drift(&mut reader), plan);
    assert!(zxid.is_some() && reader.zxid() == zxid);
}
