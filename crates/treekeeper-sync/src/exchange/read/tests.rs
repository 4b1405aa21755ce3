//! The tree reader against a tiny server: its requests, and that it misses nothing.

use std::collections::BTreeMap;

use treekeeper_model::Tree;

use super::*;

/// A server: each znode with its czxid and pzxid.
#[derive(Clone, Default)]
struct Server {
    nodes: BTreeMap<String, (i64, i64)>,
    zxid: i64,
}

impl Server {
    fn of(paths: &[&str]) -> Server {
        let mut server = Server::default();
        paths.iter().for_each(|path| server.create(path));
        server
    }

    fn create(&mut self, path: &str) {
        self.zxid += 1;
        self.nodes.insert(path.to_owned(), (self.zxid, self.zxid));
        self.changed(path);
    }

    fn delete(&mut self, path: &str) {
        self.zxid += 1;
        self.nodes.remove(path);
        self.changed(path);
    }

    fn changed(&mut self, path: &str) {
        let parent = path.rsplit_once('/').map_or("", |(parent, _)| parent);
        if let Some((_, pzxid)) = self.nodes.get_mut(parent) {
            *pzxid = self.zxid;
        }
    }

    fn children(&self, path: &str) -> Vec<String> {
        let below = |other: &&String| other.rsplit_once('/').is_some_and(|(parent, _)| parent == path);
        let names = self.nodes.keys().filter(below);
        names
            .map(|path| path.rsplit_once('/').unwrap().1.to_owned())
            .collect()
    }

    fn stat(&self, path: &str) -> Stat {
        let (czxid, pzxid) = self.nodes[path];
        Stat {
            czxid,
            pzxid,
            children: self.children(path).len(),
            ..Stat::default()
        }
    }

    fn answer(&self, (what, path): (ReadKind, &str)) -> Found {
        if !self.nodes.contains_key(path) {
            return Found::Absent;
        }
        match what {
            ReadKind::Children => Found::Children(self.children(path)),
            ReadKind::Data { .. } | ReadKind::Guess(_) => {
                Found::Data(SharedBytes::default(), self.stat(path))
            }
        }
    }
}

fn expected(paths: &[&str]) -> Expected {
    let mut tree = Tree::new(());
    for path in paths {
        let mut at = tree.root();
        for name in path.split('/').skip(1) {
            at = tree.child(at, name).unwrap_or_else(|| tree.add(at, name, ()));
        }
    }
    Expected::of(&tree.map(|_| Default::default()))
}

/// A change that another client makes on a server.
type Change = fn(&mut Server);

/// Reads `/a` in batches of two, changing the server after the number of batches in `change`; returns the tree and the
/// requests.
fn read(mut server: Server, expected: &Expected, change: Option<(usize, Change)>) -> (String, String) {
    let scope = Scope::new(vec![ZnodePath::parse("/a").unwrap()], Vec::new());
    let limits = ReadLimits {
        batch_reads_max: 2,
        ..ReadLimits::default()
    };
    let tree = Tree::new(LiveNode::unread());
    let mut reader = TreeReader::new(tree, &scope, ReadMethod::Batched, limits);
    let mut asked = Vec::new();
    for turn in 0.. {
        if let Some((after, change)) = change.filter(|(after, _)| *after == turn) {
            assert!(after > 0);
            change(&mut server);
        }
        let Some(batch) = reader.next(0, expected) else {
            break;
        };
        let found = batch
            .reads()
            .map(|read| Answer::Found(server.answer(read)))
            .collect();
        asked.extend(batch.reads().map(|(what, path)| match what {
            ReadKind::Children => format!("ls {path}"),
            ReadKind::Data { .. } => format!("get {path}"),
            ReadKind::Guess(_) => format!("guess {path}"),
        }));
        reader.take(batch, found).unwrap();
    }
    let tree = reader.finish();
    let paths: Vec<String> = tree
        .walk()
        .map(|node| tree.path(node).as_str().to_owned())
        .collect();
    (paths.join(" "), asked.join(", "))
}

const TREE: [&str; 4] = ["/a", "/a/x", "/a/x/1", "/a/y"];

#[test]
fn tree_matching_the_expectation_is_read_without_listing_children() {
    let (tree, asked) = read(Server::of(&TREE), &expected(&TREE), None);
    insta::assert_snapshot!(tree, @"/a /a/x /a/x/1 /a/y");
    insta::assert_snapshot!(asked, @"get /a, guess /a/x, guess /a/y, guess /a/x/1");
    let (tree, asked) = read(Server::of(&TREE), &Expected::default(), None);
    insta::assert_snapshot!(tree, @"/a /a/x /a/x/1 /a/y");
    insta::assert_snapshot!(asked, @"get /a, ls /a, get /a/x, get /a/y, ls /a/x, get /a/x/1");
}

#[test]
fn wrong_guess_falls_back_to_listing_children() {
    let (tree, asked) = read(Server::of(&TREE), &expected(&["/a/x/1", "/a/z"]), None);
    insta::assert_snapshot!(tree, @"/a /a/x /a/x/1 /a/y");
    insta::assert_snapshot!(asked, @"get /a, guess /a/x, guess /a/z, guess /a/x/1, ls /a, get /a/y");
    let (tree, asked) = read(Server::of(&TREE), &expected(&["/a/x", "/a/y", "/a/z"]), None);
    insta::assert_snapshot!(tree, @"/a /a/x /a/x/1 /a/y");
    insta::assert_snapshot!(asked, @"get /a, ls /a, get /a/x, get /a/y, ls /a/x, get /a/x/1");
}

#[test]
fn child_created_after_the_parent_read_forces_a_listing() {
    // When the parent answers, it has x and b; then y replaces b.
    let server = Server::of(&["/a", "/a/x", "/a/b"]);
    let change: Change = |server| {
        server.delete("/a/b");
        server.create("/a/y");
        server.create("/a/b");
    };
    let (tree, asked) = read(server, &expected(&["/a/x", "/a/y"]), Some((1, change)));
    insta::assert_snapshot!(tree, @"/a /a/b /a/x /a/y");
    insta::assert_snapshot!(asked, @"get /a, guess /a/x, guess /a/y, ls /a, get /a/b");
}

/// Reads `/a` over a slow link, changing the server after the first wave; returns the tree and the waves.
///
/// Like an older server, this one shows the stat of a znode named `denied`.
fn read_in_waves(mut server: Server, expected: &Expected, change: Change) -> (String, Vec<String>) {
    let (scope, tree) = (Scope::of_roots(["a"]), Tree::new(LiveNode::unread()));
    let mut reader = TreeReader::new(tree, &scope, ReadMethod::Batched, ReadLimits::default()).past_denials();
    reader.measure(2 * SLOW_ROUND_TRIP);

    let mut waves = Vec::new();
    loop {
        let mut batches = Vec::new();
        while let Some(batch) = reader.next(batches.len(), expected) {
            batches.push(batch);
        }
        if batches.is_empty() {
            break;
        }
        let mut wave = Vec::new();
        for batch in batches {
            let answer = |(what, path): (ReadKind, &str)| {
                let (request, answer) = match server.answer((what, path)) {
                    Found::Data(_, stat) if batch.wants_sizes => ("stat", Answer::Size(0, stat)),
                    _ if path.ends_with("denied") => {
                        ("denied", Answer::Found(Found::Refused(OpFault::NoAuth)))
                    }
                    found @ Found::Children(_) => ("ls", Answer::Found(found)),
                    found @ Found::Absent => ("absent", Answer::Found(found)),
                    found => ("get", Answer::Found(found)),
                };
                wave.push(format!("{request} {path}"));
                answer
            };
            let answers = batch.reads().map(answer).collect();
            reader.take(batch, answers).unwrap();
        }
        if waves.is_empty() {
            change(&mut server);
        }
        waves.push(wave.join(", "));
    }

    let tree = reader.finish();
    let paths: Vec<String> = tree.walk().map(|node| tree.path(node).to_string()).collect();
    assert_eq!(tree.len(), paths.len());
    (paths.join(" "), waves)
}

#[test]
fn slow_link_reads_an_expected_tree_of_any_depth_in_two_waves() {
    let (tree, waves) = read_in_waves(Server::of(&TREE), &expected(&TREE), |_| ());
    assert_eq!(tree, TREE.join(" "));
    insta::assert_snapshot!(waves.join("\n"), @"
    stat /a, stat /a/x, stat /a/y, stat /a/x/1
    get /a, get /a/x, get /a/y, get /a/x/1
    ");
}

#[test]
fn slow_link_read_returns_the_live_tree_for_any_expected_tree() {
    let all = ["/a", "/a/x", "/a/x/1", "/a/x/2", "/a/y", "/a/y/1"];
    let subset = |bits: usize| -> Vec<&str> {
        let has = |path: &str| (0..all.len()).all(|at| !path.starts_with(all[at]) || bits >> at & 1 == 1);
        all.into_iter().filter(|path| has(path)).collect()
    };
    for (live, wanted) in (0..64).flat_map(|live| (0..64).map(move |wanted| (live, wanted))) {
        let (tree, _) = read_in_waves(Server::of(&subset(live)), &expected(&subset(wanted)), |_| ());
        assert_eq!(tree, subset(live).join(" "), "expecting {:?}", subset(wanted));
    }
}

#[test]
fn child_replaced_after_its_stat_is_found_by_a_listing() {
    let change: Change = |server| {
        server.delete("/a/y");
        server.create("/a/z");
    };
    let (tree, _) = read_in_waves(Server::of(&TREE), &expected(&TREE), change);
    assert_eq!(tree, "/a /a/x /a/x/1 /a/z");
}

#[test]
fn denied_znode_has_no_children_although_its_stat_is_visible() {
    let paths = ["/a", "/a/denied", "/a/denied/1", "/a/denied/1/2"];
    let (tree, _) = read_in_waves(Server::of(&paths), &expected(&paths), |_| ());
    assert_eq!(tree, "/a /a/denied");
}

#[test]
fn znode_whose_listing_is_denied_is_unread() {
    let server = Server::of(&TREE);
    let top = ZnodePath::parse("/a").unwrap();
    let scope = Scope::new(vec![top.clone()], Vec::new());
    let tree = Tree::new(LiveNode::unread());
    let mut reader = TreeReader::new(tree, &scope, ReadMethod::Batched, ReadLimits::default()).past_denials();
    while let Some(batch) = reader.next(0, &Expected::default()) {
        let answer = |read| match read {
            (ReadKind::Children, "/a/x") => Answer::Found(Found::Refused(OpFault::NoAuth)),
            read => Answer::Found(server.answer(read)),
        };
        let found = batch.reads().map(answer).collect();
        reader.take(batch, found).unwrap();
    }

    let tree = reader.finish();
    assert_eq!(
        Vec::from_iter(tree.unread_from(tree.find(&top).unwrap()).map(|id| tree.path(id))),
        [top.join("x")]
    );
}

/// Reads 200 large znodes behind 2,000 tiny ones; returns the bytes in flight at each step, and the multi-reads.
fn read_large(
    expects: bool,
    loses_connection: bool,
    large: usize,
    round_trip_ms: u64,
) -> (Vec<usize>, usize) {
    let tiny = (0..2_000).map(|number| format!("/a/s{number}"));
    let paths: Vec<String> = tiny
        .chain((0..200).map(|number| format!("/a/x{number}")))
        .collect();
    let paths: Vec<&str> = ["/a"]
        .into_iter()
        .chain(paths.iter().map(String::as_str))
        .collect();
    let (server, size) = (
        Server::of(&paths),
        |path: &str| if path.contains('x') { large } else { 1 },
    );
    let expected = if expects {
        expected(&paths)
    } else {
        Expected::default()
    };
    let data = SharedBytes::from(vec![0; large]);
    let (scope, tree) = (Scope::of_roots(["a"]), Tree::new(LiveNode::unread()));
    let mut reader = TreeReader::new(tree, &scope, ReadMethod::Batched, ReadLimits::default());
    let (mut in_flight, mut bytes, mut multi_reads) = (VecDeque::<Batch>::new(), Vec::new(), 0);
    loop {
        while let Some(batch) = reader.next(in_flight.len(), &expected) {
            multi_reads += usize::from(batch.is_one_request);
            in_flight.push_back(batch);
        }
        let reads = in_flight
            .iter()
            .filter(|it| !it.wants_sizes)
            .flat_map(Batch::reads);
        bytes.push(reads.map(|(_, path)| size(path)).sum());
        match in_flight.pop_front() {
            Some(batch) if batch.is_one_request && loses_connection => reader.read_singly(batch),
            Some(batch) => {
                let answer = |(what, path)| match what {
                    ReadKind::Data { .. } | ReadKind::Guess(_) if batch.wants_sizes => {
                        Answer::Size(size(path), server.stat(path))
                    }
                    _ if path.contains('x') => Answer::Found(Found::Data(data.clone(), Stat::default())),
                    _ => Answer::Found(server.answer((what, path))),
                };
                let answers = batch.reads().map(answer).collect();
                reader.measure(Duration::from_millis(round_trip_ms));
                reader.take(batch, answers).unwrap();
            }
            None => break,
        }
    }
    assert_eq!(reader.finish().len(), paths.len());
    (bytes, multi_reads)
}

#[test]
fn bytes_in_flight_are_bounded_with_or_without_an_expected_tree() {
    for expects in [false, true] {
        let (bytes, _) = read_large(expects, false, 1_000_000, 0);
        assert!(bytes.iter().all(|bytes| *bytes <= window::WORST_CASE_BYTES_MAX));
        let wide = bytes.iter().filter(|bytes| **bytes > IN_FLIGHT_BYTES_MAX).count();
        assert!((1..=3).contains(&wide), "the window narrows at once: {wide}");
    }
}

#[test]
fn reader_requests_sizes_on_a_slow_link_or_after_an_oversized_znode() {
    for round_trip_ms in [5, 20] {
        let (steps, _) = read_large(true, false, 1, round_trip_ms);
        assert!(steps.len() < 30, "{}", steps.len());
    }
    let (bytes, _) = read_large(true, false, 3_500_000, 0);
    assert!(bytes.iter().filter(|bytes| **bytes > IN_FLIGHT_BYTES_MAX).count() <= 3);
}

#[test]
fn slow_link_has_the_same_bound_on_bytes_in_flight() {
    let (bytes, _) = read_large(true, false, 1_000_000, 20);
    assert!(bytes.iter().all(|bytes| *bytes <= IN_FLIGHT_BYTES_MAX));
}

#[test]
fn multi_reads_are_disabled_after_a_lost_multi_read() {
    let (bytes, multi_reads) = read_large(true, true, 1_000_000, 0);
    let bytes = bytes.into_iter().max().unwrap();
    assert!(
        bytes <= IN_FLIGHT_BYTES_MAX && multi_reads <= 4,
        "{bytes} {multi_reads}"
    );
}

#[test]
fn live_data_equal_to_the_desired_data_shares_its_allocation() {
    let node = |data: &str| treekeeper_model::DesiredNode {
        data: data.as_bytes().into(),
    };
    let mut desired = Tree::new(node(""));
    desired.add(desired.root(), "a", node("same"));
    desired.add(desired.root(), "b", node("x"));
    let (scope, tree) = (Scope::of_roots(["a", "b"]), Tree::new(LiveNode::unread()));
    let mut reader = TreeReader::new(tree, &scope, ReadMethod::Batched, ReadLimits::default());
    let batch = reader.next(0, &Expected::of(&desired)).unwrap();
    let found = ["same", "y"].map(|data| Answer::Found(Found::Data(node(data).data, Stat::default())));
    reader.take(batch, found.into()).unwrap();
    let live = reader.finish();
    let read: Vec<_> = live.walk().map(|id| &live.content(id).data[..]).collect();
    assert_eq!(read, [&b"same"[..], b"y"]);
    assert_eq!(
        read[0].as_ptr(),
        desired.content(desired.walk().next().unwrap()).data.as_ptr()
    );
}

#[test]
fn unexpected_znodes_are_sized_before_reading_when_the_limit_is_assumed() {
    let names = |prefix: &str| Vec::from_iter((0..40).map(|number| format!("/a/{prefix}{number}")));
    let paths = [vec!["/a".to_owned()], names("known"), names("other")].concat();
    let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
    let server = Server::of(&paths);
    let expected = expected(&paths[..41]);
    let scope = Scope::new(vec![ZnodePath::parse("/a").unwrap()], Vec::new());
    let limits = ReadLimits {
        is_limit_assumed: true,
        ..ReadLimits::default()
    };

    let mut reader = TreeReader::new(Tree::new(LiveNode::unread()), &scope, ReadMethod::Batched, limits);
    let mut sized = Vec::new();
    while let Some(batch) = reader.next(0, &expected) {
        let answers = batch.reads().map(|(what, path)| {
            if batch.wants_sizes && what != ReadKind::Children {
                sized.push(path.to_owned());
                return Answer::Size(0, server.stat(path));
            }
            Answer::Found(server.answer((what, path)))
        });
        let answers = answers.collect();
        reader.take(batch, answers).unwrap();
    }

    assert!(
        sized.len() == 40 && sized.iter().all(|path| path.contains("other")),
        "{sized:?}"
    );
    assert_eq!(
        reader
            .finish()
            .contents()
            .filter(|node| !node.is_unread())
            .count(),
        paths.len()
    );
}
