//! What a server sends, as the client's session reads it.

use std::time::Duration;

use treekeeper_wire::Operation;
use treekeeper_wire::client::{self, Greeting, MultiFrame};
use treekeeper_wire::message::{AddWatchMode, Create, CreateMode, Request, SessionId};
use treekeeper_zookeeper::session::{Answer, Call, Output, ReadResult, Session, WatchId};
use treekeeper_zookeeper::{End, Options, WatchEvent};

/// Whatever a server sends: no panic, one reply for each request, data only from within the reply, and events only
/// for the watched subtree. The first byte chooses the request that is answered first.
pub fn replies(bytes: &[u8]) {
    let _ = (
        client::decode_connected(bytes),
        client::is_read_only(bytes),
        client::decode_sasl_token(bytes),
    );
    let Some((first, input)) = bytes.split_first() else {
        return;
    };
    let greeting = Greeting {
        session: SessionId(1),
        password: [1; 16],
        timeout: 10_000,
    };
    let mut session = Session::new(&Options::new("unused"));
    session.greeted(&greeting, false, Duration::ZERO);
    let mut calls = calls();
    let count = calls.len();
    calls.rotate_left(usize::from(*first) % count);
    for (token, call) in calls.into_iter().enumerate() {
        session.submit(call, token);
    }
    assert!(session.receive(input, Duration::ZERO) <= input.len());
    session.end(End::Closed);
    let mut answered = Vec::new();
    while let Some(output) = session.poll() {
        match output {
            Output::Reply(token, result) => {
                answered.push(token);
                if let Ok(Answer::Reads(reads)) = result {
                    let is_within = |result: &ReadResult| match result {
                        ReadResult::Data(range, _) => range.end <= reads.data.len(),
                        _ => true,
                    };
                    assert!(reads.results.len() == 2 && reads.results.iter().all(is_within));
                    assert!(reads.data.len() <= input.len());
                }
            }
            Output::Event(_, WatchEvent::Node(_, path), _) => {
                assert!(path == "/a" || path.starts_with("/a/"))
            }
            _ => {}
        }
    }
    answered.sort_unstable();
    assert!(answered.into_iter().eq(0..count));
}

/// Returns one request for each kind of reply.
fn calls() -> Vec<Call> {
    let path = || "/a".to_owned();
    let mut reads = MultiFrame::new(Operation::MultiRead, "");
    reads.get_data("/a");
    reads.get_children("/a");
    let mut writes = MultiFrame::new(Operation::Multi, "");
    writes.set_data("/a", Some(b""), -1);
    writes.check("/a", -1);
    vec![
        Call::add_watch(WatchId(1), path(), AddWatchMode::PersistentRecursive),
        Call::multi(Operation::MultiRead, reads),
        Call::multi(Operation::Multi, writes),
        Call::watch_data(WatchId(2), path()),
        Call::watch_stat(WatchId(3), path()),
        Call::new(&Request::GetAcl { path: path() }),
        Call::new(&Request::Create(Create::open("/a", b"", CreateMode::Persistent))),
        Call::new(&Request::WhoAmI),
    ]
}
