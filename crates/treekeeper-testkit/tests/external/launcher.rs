//! Real servers that are started, killed, paused and started again: always Apache ZooKeeper.

use std::process::Command;
use std::time::Duration;

use memkeeper::database::Connect;
use treekeeper_testkit::launcher::{Ensemble, ZooKeeper};
use treekeeper_testkit::waiting::wait;
use treekeeper_testkit::wire::Greeting;
use treekeeper_testkit::wire::client::{Client, Kind};
use treekeeper_testkit::wire::connection::{Connection, new_session};

const SESSION: Duration = Duration::from_secs(20);

fn start(members: usize) -> Ensemble {
    Ensemble::start(members, &["syncLimit=8".to_owned()], &["-Xmx256m".to_owned()])
}

fn is_alive(process: &str) -> bool {
    let kill = Command::new("kill").args(["-0", process]).output();
    kill.expect("kill is there").status.success()
}

#[test]
fn dropping_a_server_kills_its_process() {
    let server = start(1);
    let process = server.members[0].process_id().to_string();
    assert!(is_alive(&process));
    drop(server);
    assert!(!is_alive(&process));
}

#[test]
fn killed_server_restarts_with_its_data() {
    let mut server = start(1);
    let connect = server.chroot("test");
    assert_eq!(connect, format!("{}/test", server.members[0].address()));
    let mut client = Client::connect(&connect, SESSION).expect("the server takes sessions");
    client.create("/a", b"data", Kind::Persistent).expect("it is new");
    let process = server.members[0].process_id();
    server.members[0].kill();
    assert!(!server.members[0].is_running() && server.members[0].role().is_none());
    assert!(client.get("/a").is_err());
    server.members[0].start_again();
    server.wait_until_it_serves().expect("it comes back");
    assert_ne!(server.members[0].process_id(), process);
    let mut client = Client::connect(&connect, SESSION).expect("the server takes sessions");
    let (data, stat) = client.get("/a").expect("the server answers").expect("it is kept");
    assert_eq!((data.as_slice(), stat.version), (&b"data"[..], 0));
    assert!(!server.members[0].transaction_logs().is_empty());
}

#[test]
fn paused_server_does_not_respond_until_resumed() {
    let server = start(1);
    let member = &server.members[0];
    assert_eq!(member.role().as_deref(), Some("standalone"));
    member.pause();
    assert_eq!(member.role(), None);
    member.resume();
    wait("the server to answer", || member.role().is_some());
}

#[test]
fn ensemble_elects_a_new_leader_after_the_leader_is_killed() {
    let mut ensemble = start(3);
    let connect = ensemble.chroot("test");
    let first = ensemble.leader().expect("a leader");
    ensemble.members[first].kill();
    wait("another leader", || ensemble.leader().is_some());
    assert_ne!(ensemble.leader(), Some(first));
    Client::connect(&connect, SESSION).expect("two of three take sessions");
    ensemble.members[first].start_again();
    ensemble.wait_until_it_serves().expect("all are back");
    assert_eq!(ensemble.members[first].role().as_deref(), Some("follower"));
}

/// Servers that were restored from a backup, and a client that has seen what came after it.
struct Restored {
    server: Ensemble,
    client: Greeting,
    seen: i64,
}

impl Restored {
    fn start(members: usize) -> Restored {
        // With a short `syncLimit`, a busy machine causes an election that breaks the writer's connection.
        let mut server = Ensemble::start(members, &[], &["-Xmx256m".to_owned()]);
        let address = server.members[0].address();
        let mut connection = Connection::open(&address).expect("the server listens");
        let client = connection
            .greet(&new_session(SESSION))
            .expect("a new session opens");
        let connect = || Client::connect(&address, SESSION).expect("the server takes sessions");
        let mut writer = connect();
        let created = writer.create("/a", b"kept", Kind::Persistent);
        created.expect("it is new");
        let backups: Vec<_> = server.members.iter().map(ZooKeeper::back_up).collect();
        let mut seen = 0;
        for version in 0..20 {
            seen = writer.set("/a", b"lost", version).expect("it is there").mzxid;
        }
        server.members.iter_mut().for_each(ZooKeeper::kill);
        for (member, backup) in server.members.iter().zip(&backups) {
            member.restore(backup);
        }
        server.members.iter_mut().for_each(ZooKeeper::start_again);
        server.wait_until_it_serves().expect("it comes back");
        let mut writer = connect();
        let (data, _) = writer.get("/a").expect("the server answers").expect("it is kept");
        assert_eq!(data, b"kept");
        let again = writer.set("/a", b"another", 0).expect("it is at its old version");
        assert_eq!(again.version, 1, "data versions repeat");
        Restored { server, client, seen }
    }

    /// Comes back to the session of the client, which has seen this transaction.
    fn greets(&self, last_zxid_seen: i64) -> std::io::Result<Greeting> {
        let address = self.server.members[0].address();
        Connection::open(address)?.greet(&Connect {
            last_zxid_seen,
            session: self.client.session,
            password: self.client.password.to_vec(),
            ..new_session(SESSION)
        })
    }
}

#[test]
fn restored_server_refuses_clients_with_a_newer_zxid() {
    let restored = Restored::start(1);
    restored
        .greets(restored.seen)
        .expect_err("the connection ends without a word");
    let greeting = restored.greets(0).expect("the session is in the backup");
    assert_eq!(greeting.session, restored.client.session);
}

#[test]
fn restored_ensemble_accepts_existing_sessions() {
    let restored = Restored::start(3);
    let greeting = restored
        .greets(restored.seen)
        .expect("its new epoch is later than all that was seen");
    assert_eq!(greeting.session, restored.client.session);
}
