//! The reader of trees: by multi-reads, and one by one as on servers before 3.6.

use std::sync::atomic::{AtomicBool, Ordering};

use treekeeper_model::{LiveNode, LiveTree, Tree, ZnodePath};
use treekeeper_session::{ExpectedChildren, ReadMethod, Session, SessionOptions, observe_more};
use treekeeper_sync::operation::Scope;

use crate::support::other_client::OtherClient;
use crate::support::proxy::Proxy;
use crate::support::server::Server;

/// The requests that list children.
const LISTINGS: [i32; 2] = [8, 12];

/// Returns every node with its data, data version and owner.
fn reported(tree: &LiveTree) -> Vec<String> {
    tree.walk()
        .map(|id| {
            let node = tree.content(id);
            format!("{} {:?} {:?}", tree.path(id), node, tree.children(id).len())
        })
        .collect()
}

fn read(connect: &str, method: ReadMethod, scope: &Scope) -> LiveTree {
    let [tree] = read_with(connect, method, scope, [&ExpectedChildren::default()]);
    tree
}

/// Reads once with each of `hints`, on one session.
fn read_with<const N: usize>(
    connect: &str,
    method: ReadMethod,
    scope: &Scope,
    hints: [&ExpectedChildren; N],
) -> [LiveTree; N] {
    let options = SessionOptions {
        connect: connect.to_owned(),
        ..SessionOptions::default()
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    runtime.expect("a runtime").block_on(async {
        let session = Session::open(&options).await.expect("the server answers");
        let mut trees = Vec::new();
        for hints in hints {
            let tree = Tree::new(LiveNode::unread());
            let tree = observe_more(&session, tree, scope, method, hints).await;
            trees.push(tree.expect("the tree can be read"));
        }
        session.close().await;
        trees.try_into().expect("as many trees as hints")
    })
}

/// Returns expected children for these paths, parents before children.
fn hints(paths: &[String]) -> ExpectedChildren {
    let mut tree = Tree::new(());
    for path in paths {
        let path = ZnodePath::parse(path).expect("a path");
        let mut at = tree.root();
        for name in path.names() {
            at = match tree.child(at, name) {
                Some(child) => child,
                None => tree.add(at, name, ()),
            };
        }
    }
    let hints = ExpectedChildren::default();
    hints.complete(&tree.map(|_| Default::default()));
    hints
}

fn below(root: &str) -> Scope {
    Scope::new(vec![ZnodePath::parse(root).expect("a path")], Vec::new())
}

#[test]
fn batched_and_single_reads_return_the_same_tree() {
    let connect = Server::shared().chroot();
    let other_client = OtherClient::connect(&connect);
    for root in ["/a", "/b"] {
        other_client.create(root, b"{\"root\":1}");
        for group in 0..5 {
            other_client.create(&format!("{root}/{group}"), b"");
            for leaf in 0..60 {
                let data = "x".repeat(leaf * 40);
                other_client.create(&format!("{root}/{group}/{leaf}"), data.as_bytes());
            }
        }
    }
    other_client.create_ephemeral("/a/0/mine", b"here");
    let path = |text: &str| ZnodePath::parse(text).expect("a path");
    let scope = Scope::new(
        vec![path("/a"), path("/absent")],
        vec![path("/b/1/2"), path("/b/none")],
    );
    let batched = reported(&read(&connect, ReadMethod::Batched, &scope));
    let single = reported(&read(&connect, ReadMethod::Single, &scope));
    assert_eq!(batched, single);
    // /a, 5 groups, 300 leaves, the ephemeral one, and /b/1/2 with its two ancestors, which were not read.
    assert_eq!(batched.len(), 1 + 5 + 300 + 1 + 3);
    assert!(
        batched
            .iter()
            .any(|line| line.starts_with("/a/0/mine") && line.contains("Some("))
    );
}

#[test]
fn expected_children_hints_do_not_change_the_result() {
    let connect = Server::shared().chroot();
    let other_client = OtherClient::connect(&connect);
    let mut paths = vec!["/a".to_owned()];
    for group in ["x", "y", "z"] {
        paths.push(format!("/a/{group}"));
        paths.extend(["1", "2", "2/deep", "2/deep/er", "3"].map(|leaf| format!("/a/{group}/{leaf}")));
    }
    paths
        .iter()
        .for_each(|path| other_client.create(path, path.as_bytes()));
    let replaced = |from: &str, to: &str| -> Vec<String> {
        let changed = paths.iter().map(|path| path.replace(from, to));
        changed.collect()
    };
    let without = |end: &str| -> Vec<String> {
        let left = paths.iter().filter(|path| !path.ends_with(end));
        left.cloned().collect()
    };
    let more = [paths.clone(), vec!["/a/x/3/more".to_owned(), "/a/z/4".to_owned()]].concat();
    let stale = [without("/deep/er"), vec!["/a/y/2/deep/est".to_owned()]].concat();
    let reported_with = |method, expected: &[String]| {
        let [plain, hinted] = read_with(
            &connect,
            method,
            &below("/a"),
            [&ExpectedChildren::default(), &hints(expected)],
        );
        (reported(&plain), reported(&hinted))
    };
    for method in [ReadMethod::Batched, ReadMethod::Single] {
        for expected in [
            paths.clone(),
            replaced("/y", "/yy"),
            replaced("/2", "/0"),
            replaced("/deep/er", "/deep/other"),
            without("/3"),
            more.clone(),
            stale.clone(),
            vec!["/b".to_owned()],
        ] {
            let (plain, hinted) = reported_with(method, &expected);
            assert_eq!(plain.len(), paths.len());
            assert_eq!(plain, hinted, "{expected:?}");
        }
    }
}

#[test]
fn correct_hints_avoid_listing_children() {
    let connect = Server::shared().chroot();
    let other_client = OtherClient::connect(&connect);
    let paths = ["/a", "/a/x", "/a/x/1", "/a/y", "/a/y/2"].map(str::to_owned);
    paths.iter().for_each(|path| other_client.create(path, b""));
    let listings = |hints: &ExpectedChildren| {
        let proxy = Proxy::start(&connect);
        read_with(
            &proxy.connect(&connect),
            ReadMethod::Single,
            &below("/a"),
            [hints],
        );
        LISTINGS.map(|opcode| proxy.frames(opcode)).iter().sum::<usize>()
    };
    assert_eq!(listings(&ExpectedChildren::default()), 3);
    assert_eq!(listings(&hints(&paths)), 0);
    assert_eq!(listings(&hints(&paths[..4])), 1);
}

/// `/a` always has `kept`; `guess` comes and goes. A reader that took two existing expected names and a count
/// of two for the complete list of children would sometimes lose `kept`.
/// the children would lose `kept` now and then.
#[test]
fn concurrently_created_child_does_not_hide_a_sibling() {
    let connect = Server::shared().chroot();
    let other_client = OtherClient::connect(&connect);
    for path in ["/a", "/a/first", "/a/kept"] {
        other_client.create(path, b"");
    }
    let expected = hints(&["/a", "/a/first", "/a/guess"].map(str::to_owned));
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let other_client = OtherClient::connect(&connect);
            for _ in 0..10_000 {
                other_client.create("/a/guess", b"");
                other_client.delete("/a/guess");
                if is_over.load(Ordering::Relaxed) {
                    return;
                }
            }
        });
        let trees = read_with(&connect, ReadMethod::Batched, &below("/a"), [&expected; 1_000]);
        is_over.store(true, Ordering::Relaxed);
        let kept = ZnodePath::parse("/a/kept").expect("a path");
        let lost = trees.iter().filter(|tree| tree.find(&kept).is_none());
        assert_eq!(lost.count(), 0);
    });
}
