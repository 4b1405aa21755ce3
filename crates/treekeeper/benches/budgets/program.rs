//! The program with a repository, its mirror, and a place in ZooKeeper that is synced from it.

use std::process::Command;

use treekeeper_testkit::repository::Repository;

use crate::support::other_client::OtherClient;
use crate::support::treekeeper::Treekeeper;
use crate::tree_text::tree_text;
use crate::{SEED, process};

/// The program, and what it syncs.
pub struct Program {
    treekeeper: Treekeeper,
    repository: Repository,
    connect: String,
}

impl Program {
    /// Commits a random tree of `znodes` znodes; nothing is synced yet.
    pub fn new(znodes: usize, connect: &str) -> Program {
        let repository = Repository::new();
        repository.commit(&[("tree.zk", &tree_text(znodes, SEED, 0, 1))]);
        Program::of(repository, connect)
    }

    /// Returns the program with a repository of other files.
    pub fn of(repository: Repository, connect: &str) -> Program {
        let mirror = repository.place("mirror.git").display().to_string();
        Program {
            treekeeper: Treekeeper::offline().with(&[
                "--url",
                &repository.url(),
                "--tree-directory",
                &mirror,
            ]),
            repository,
            connect: connect.to_owned(),
        }
    }

    /// Deletes the complete tree, so that the server doesn't grow from part to part.
    pub fn empty_again(&self, znodes: usize) {
        self.repository.commit(&[("tree.zk", "# nothing\n")]);
        let all = znodes.to_string();
        process::run(&mut self.command(&["sync", "--prune-roots", "--allow-delete", &all]));
    }

    /// Returns some managed znodes that hold data, no two of them the same.
    pub fn some_znodes(&self, session: &OtherClient, count: usize) -> Vec<String> {
        let own = ["/hosts", "/treekeeper", "/zookeeper", "/ZktoolsLocks"];
        let nodes = session.dump("/").into_iter();
        let nodes = nodes.filter(|node| !node.data.is_empty() && node.path != "/");
        let managed = nodes.filter(|node| !own.iter().any(|own| node.path.starts_with(own)));
        managed.map(|node| node.path).take(count).collect()
    }

    /// Returns the repository that it syncs.
    pub fn repository(&self) -> &Repository {
        &self.repository
    }

    /// Returns the program with its directory.
    pub fn treekeeper(&self) -> &Treekeeper {
        &self.treekeeper
    }

    /// Returns the program on this tree's chroot.
    pub fn command(&self, arguments: &[&str]) -> Command {
        self.command_at(&self.connect, arguments)
    }

    /// Returns the program on another chroot, or through a relay.
    pub fn command_at(&self, connect: &str, arguments: &[&str]) -> Command {
        let mut command = self.treekeeper.command(arguments);
        command.env("TREEKEEPER_ZOOKEEPER", connect);
        command
    }
}
