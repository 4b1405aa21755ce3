//! Repositories of several shapes with the same znodes, and commits that change a few of them.

use std::fmt::Write as _;
use std::fs;

use treekeeper_testkit::repository::Repository;

/// The znodes of a group, its parent included.
pub const GROUP_ZNODES: usize = 1_000;
const LARGE_FILES: usize = 10;

/// How groups of znodes are spread over files.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// Each group is a top-level znode in a file of its own.
    SmallFiles,
    /// The same znodes in ten files.
    LargeFiles,
    /// Small files, and one overlay that writes to every group; commits change the overlay.
    Overlaid,
    /// One file in which all groups are below one top-level znode.
    OneRoot,
    /// One mount with a raw file for each znode.
    Mounted,
}

/// The files of a work tree.
pub struct Files {
    shape: Shape,
    /// Of each group, how many of its first znodes have another value, and which.
    groups: Vec<(usize, usize)>,
    changes: usize,
}

impl Shape {
    /// Returns its name in the table.
    pub fn name(self) -> &'static str {
        match self {
            Shape::SmallFiles => "files of 1000",
            Shape::LargeFiles => "10 large files",
            Shape::Overlaid => "files of 1000 and an overlay",
            Shape::OneRoot => "one top-level znode",
            Shape::Mounted => "a mount of raw files",
        }
    }
}

impl Files {
    /// Writes and commits at least one group.
    pub fn commit(repository: &Repository, shape: Shape, znodes: usize) -> Files {
        let groups = vec![(0, 0); znodes.div_ceil(GROUP_ZNODES)];
        let files = Files {
            shape,
            groups,
            changes: 0,
        };
        let distinct = match shape {
            Shape::LargeFiles => LARGE_FILES,
            Shape::OneRoot => 1,
            Shape::SmallFiles | Shape::Overlaid | Shape::Mounted => usize::MAX,
        };
        for group in 0..files.groups.len().min(distinct) {
            files.write(repository, group, GROUP_ZNODES - 1);
        }
        if shape == Shape::Mounted {
            let mount = "[[mount]]\nat = '/all'\nfrom = 'raw'\nlayout = 'files'\n";
            write(repository, "treekeeper.toml", mount);
        }
        commit(repository);
        files
    }

    /// Commits another value at this many znodes, each time in another group, and returns the commit.
    pub fn change(&mut self, repository: &Repository, znodes: usize) -> String {
        self.changes += 1;
        let group = self.changes * 7 % self.groups.len();
        self.groups[group] = (znodes, self.changes);
        self.write(repository, group, znodes);
        commit(repository)
    }

    /// Writes the files that hold the first `znodes` of a group.
    fn write(&self, repository: &Repository, group: usize, znodes: usize) {
        let all = self.groups.iter().copied().enumerate();
        let own = format!("t{group}.zk");
        match self.shape {
            Shape::SmallFiles => write(repository, &own, &text((group, self.groups[group]))),
            Shape::LargeFiles => {
                let file = group % LARGE_FILES;
                let text: String = all.skip(file).step_by(LARGE_FILES).map(text).collect();
                write(repository, &format!("t{file}.zk"), &text);
            }
            Shape::Overlaid => {
                write(repository, &own, &text((group, (0, 0))));
                let nodes = all.map(|(group, (_, value))| format!("/t{group}/n0000\n  weight = {value}\n"));
                write(repository, "over.zkx", &nodes.collect::<String>());
            }
            Shape::OneRoot => {
                let text = format!("/all\n{}", all.map(text).collect::<String>());
                write(repository, "all.zk", &text.replace('\n', "\n  "));
            }
            Shape::Mounted => {
                let value = self.groups[group].1;
                for znode in 0..znodes {
                    let data = format!("web-{znode}.example.com:8080 {value}");
                    write(repository, &format!("raw/t{group}/n{znode:04}"), &data);
                }
            }
        }
    }
}

/// Returns a group in which the first `changed` znodes, its parent last, have this value.
fn text((group, (changed, value)): (usize, (usize, usize))) -> String {
    let weight = |znode| if znode < changed { value } else { 0 };
    let mut text = format!("/t{group}\n  weight = {}\n", weight(GROUP_ZNODES - 1));
    for znode in 0..GROUP_ZNODES - 1 {
        let _ = writeln!(
            text,
            "  /n{znode:04}\n    host = 'web-{znode}.example.com:8080'\n    weight = {}\n    \
             tags = ['a', 'b']\n    enabled = True",
            weight(znode)
        );
    }
    text
}

/// Returns the paths of a group that is a top-level znode, its parent first.
pub fn paths(group: usize) -> impl Iterator<Item = String> {
    let below = (0..GROUP_ZNODES - 1).map(move |znode| format!("/t{group}/n{znode:04}"));
    [format!("/t{group}")].into_iter().chain(below)
}

fn write(repository: &Repository, name: &str, text: &str) {
    let path = repository.path().join(name);
    fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
    fs::write(path, text).expect("a file");
}

fn commit(repository: &Repository) -> String {
    repository.git(&["add", "."]);
    repository.commit_index("A change")
}
