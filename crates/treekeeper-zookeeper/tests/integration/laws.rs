//! The session's guarantees over seeded random scripts, with the connection lost at every frame of each.
//!
//! `TREEKEEPER_SEEDS=2000` is the long form.

use std::collections::{BTreeMap, BTreeSet};

use memkeeper::database::{Acl, AddWatchMode, Create, CreateMode, Request, Response, SetData, Write};
use treekeeper_testkit::random::Random;
use treekeeper_wire::Operation;
use treekeeper_wire::client::MultiFrame;
use treekeeper_zookeeper::session::{Answer, Call, Output, ReadResult, WatchId};
use treekeeper_zookeeper::{Error, Options, WatchEvent};

use super::world::World;

const SEEDS: u64 = 60;
const STEPS: usize = 90;
/// The znodes that another client writes. The first has the persistent watch, so one-shot watches collide with it.
const KEYS: [&str; 3] = ["/tree", "/tree/a", "/alone"];

/// What a request was for.
#[derive(Clone, Debug)]
enum Asked {
    Create(String),
    Read(&'static str),
    WatchOnce(&'static str),
    WatchTree,
}

/// A caller of the session, which checks every output.
#[derive(Default)]
struct Caller {
    asked: Vec<Asked>,
    answered: BTreeSet<usize>,
    last_answered: Option<usize>,
    created: Vec<String>,
    /// The token of the persistent watch, once it is set.
    tree_watch: Option<usize>,
    is_interrupted: bool,
    /// The data versions that must still hold, since the persistent watch has reported nothing.
    cache: BTreeMap<String, i32>,
    /// The one-shot watches that have not fired, with the data version that each was set at.
    waiting: BTreeMap<usize, (&'static str, i32)>,
    tree_events: usize,
}

impl Caller {
    fn ask(&mut self, world: &mut World, asked: Asked, is_multi: bool) {
        let token = self.asked.len();
        let id = WatchId(token as u64);
        let call = match (&asked, is_multi) {
            (Asked::Create(path), true) => {
                let mut frame = MultiFrame::new(Operation::Multi, "");
                frame.create(path, None, &Acl::creator(), CreateMode::Ephemeral);
                frame.check("/", -1);
                Call::multi(Operation::Multi, frame)
            }
            (Asked::Create(path), false) => Call::new(&Request::Create(Create {
                acls: Acl::creator(),
                ..Create::open(path, b"", CreateMode::Ephemeral)
            })),
            (Asked::Read(key), _) => {
                let mut frame = MultiFrame::new(Operation::MultiRead, "");
                frame.get_data(key);
                Call::multi(Operation::MultiRead, frame)
            }
            (Asked::WatchOnce(key), _) => Call::watch_data(id, (*key).to_owned()),
            (Asked::WatchTree, _) => {
                Call::add_watch(id, KEYS[0].to_owned(), AddWatchMode::PersistentRecursive)
            }
        };
        self.asked.push(asked);
        world.session.submit(call, token);
    }

    fn listen(&mut self, world: &mut World) {
        while let Some(output) = world.session.poll() {
            match output {
                Output::Reply(token, result) => self.reply(world, token, result),
                Output::Event(id, event, _) => self.event(usize::try_from(id.0).unwrap(), event),
                Output::State(_) | Output::Challenge(_) => assert!(!world.session.has_ended()),
            }
        }
    }

    fn reply(&mut self, world: &mut World, token: usize, result: Result<Answer, Error>) {
        assert!(self.answered.insert(token), "request {token} has two replies");
        assert!(
            self.last_answered.replace(token) < Some(token),
            "request {token} is out of order"
        );
        match (self.asked[token].clone(), result) {
            (Asked::WatchTree, Err(Error::ConnectionLoss)) => self.ask(world, Asked::WatchTree, false),
            (_, Err(Error::ConnectionLoss)) => {}
            (Asked::WatchTree, Ok(_)) => (self.tree_watch, self.is_interrupted) = (Some(token), false),
            // The ACL needs the identity, so a create that succeeds shows that the connection has it.
            (Asked::Create(path), Ok(Answer::Single(_) | Answer::Multi(Ok(_)))) => self.created.push(path),
            (Asked::WatchOnce(key), Ok(Answer::Single(Response::Data(_, stat)))) => {
                self.waiting.insert(token, (key, stat.version));
            }
            (Asked::Read(key), Ok(Answer::Reads(reads))) => {
                let [ReadResult::Data(_, stat)] = reads.results[..] else {
                    panic!("{reads:?}");
                };
                if key.starts_with(KEYS[0]) && self.tree_watch.is_some() && !self.is_interrupted {
                    let known = *self.cache.entry(key.to_owned()).or_insert(stat.version);
                    assert_eq!(
                        known, stat.version,
                        "a reply shows a change of {key} before its event"
                    );
                }
            }
            other => panic!("{other:?}"),
        }
    }

    fn event(&mut self, token: usize, event: WatchEvent) {
        match event {
            _ if matches!(self.asked[token], Asked::WatchOnce(_)) => drop(self.waiting.remove(&token)),
            WatchEvent::Node(_, path) => {
                self.tree_events += 1;
                self.cache.remove(&path);
            }
            other => {
                self.is_interrupted = other != WatchEvent::Restored;
                self.cache.clear();
            }
        }
    }

    fn settle(&mut self, world: &mut World) {
        while world.move_request() | world.move_reply() {
            self.listen(world);
        }
    }
}

fn write(world: &mut World, key: &str) {
    let (path, data) = (key.to_owned(), [1].into());
    world
        .edit(Request::SetData(SetData {
            path,
            data,
            version: -1,
        }))
        .unwrap();
}

/// Plays one script and returns the number of its frames.
fn play(seed: u64, cuts: Vec<usize>) -> usize {
    let options = Options {
        digest: Some("ops:word".to_owned()),
        ..Options::new("unused")
    };
    let (mut world, mut caller) = (World::new(&options, cuts), Caller::default());
    for key in KEYS {
        world
            .edit(Request::Create(Create::open(key, b"", CreateMode::Persistent)))
            .unwrap();
    }
    let mut random = Random::new(seed);
    let watch_at = random.below(STEPS / 3);
    for step in 0..STEPS {
        let (key, is_multi) = (random.pick(&KEYS), random.happens(50));
        match random.below(12) {
            _ if step == watch_at => caller.ask(&mut world, Asked::WatchTree, false),
            0 => caller.ask(&mut world, Asked::Create(format!("/made-{step}")), is_multi),
            1 | 2 => caller.ask(&mut world, Asked::Read(key), true),
            3 => caller.ask(&mut world, Asked::WatchOnce(key), false),
            4 | 5 => write(&mut world, key),
            6..9 => drop(world.move_request()),
            _ => drop(world.move_reply()),
        }
        caller.listen(&mut world);
    }
    caller.settle(&mut world);
    let frames = world.frames;
    check_the_end(&mut world, &mut caller);
    frames
}

fn check_the_end(world: &mut World, caller: &mut Caller) {
    assert_eq!(
        caller.answered.len(),
        caller.asked.len(),
        "a request has no reply"
    );
    let id = world.session.key().unwrap().id;
    for path in &caller.created {
        assert_eq!(world.database.node(path).unwrap().stat.ephemeral_owner, id);
    }
    let created = world.requests.iter().filter_map(|request| match request {
        Request::Create(create) => Some(&create.path),
        Request::Multi(writes) => writes.iter().find_map(|write| match write {
            Write::Create(create) => Some(&create.path),
            _ => None,
        }),
        _ => None,
    });
    assert_eq!(
        created.clone().count(),
        created.collect::<BTreeSet<_>>().len(),
        "a write was sent twice"
    );
    for (key, version) in caller.waiting.values() {
        let now = world.database.node(key).unwrap().stat.version;
        assert_eq!(now, *version, "a one-shot watch has missed a change of {key}");
    }
    let before = caller.tree_events;
    KEYS.iter().for_each(|key| write(world, key));
    world.stop_cutting();
    caller.settle(world);
    assert_eq!(caller.tree_events, before + 2, "the persistent watch is gone");
    assert!(
        caller.waiting.is_empty(),
        "one-shot watches are gone: {:?}",
        caller.waiting
    );
}

#[test]
fn session_guarantees_hold_after_a_connection_loss_at_any_frame() {
    let seeds = std::env::var("TREEKEEPER_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    for seed in 0..seeds {
        let frames = play(seed, Vec::new());
        assert!(frames > 30, "seed {seed} has only {frames} frames");
        for cut in 1..=frames {
            // The second cut falls into the reconnect, or soon after it.
            let second = cut + 1 + (cut + usize::try_from(seed).unwrap()) % 9;
            for cuts in [vec![cut], vec![cut, second]] {
                let played = std::panic::catch_unwind(|| play(seed, cuts.clone()));
                assert!(played.is_ok(), "seed {seed}, cuts at the frames {cuts:?}");
            }
        }
    }
}
