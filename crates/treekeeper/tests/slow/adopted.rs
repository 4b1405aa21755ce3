//! A repository that `init` has made of a real application's cluster.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::process::Command;

use treekeeper_testkit::repository::Repository;

use crate::parts::program;
use crate::support::pages::{Shell, play};
use crate::support::treekeeper::{Output, Treekeeper};

/// The repository after its first sync.
pub struct Adopted {
    repository: Repository,
    pub treekeeper: Treekeeper,
    /// The subtrees that it manages.
    pub roots: Vec<String>,
}

impl Adopted {
    pub fn new(connect: &str) -> Adopted {
        let repository = Repository::new();
        let treekeeper = Treekeeper::new(connect, repository.path());
        let said = treekeeper
            .run_in(&repository.path(), &["init", "--yes", "--json"])
            .expect(0);
        let reply: serde_json::Value = serde_json::from_str(&said.stdout).unwrap();
        let roots = reply["roots"].as_array().unwrap().iter();
        let roots = roots
            .map(|root| root["path"].as_str().unwrap().to_owned())
            .collect();
        let adopted = Adopted {
            repository,
            treekeeper,
            roots,
        };
        adopted.edit_and_sync("README.md", |text| text).expect(0);
        adopted
    }

    /// Changes a file, commits everything, and syncs.
    pub fn edit_and_sync(&self, name: &str, change: impl FnOnce(String) -> String) -> Output {
        let file = self.repository.path().join(name);
        fs::write(&file, change(fs::read_to_string(&file).unwrap())).unwrap();
        self.repository.git(&["add", "--all"]);
        self.repository.commit_index("Change the configuration");
        self.treekeeper.run(&["sync"])
    }

    /// Commits the live values.
    pub fn capture(&self) {
        self.treekeeper
            .run_in(&self.repository.path(), &["capture"])
            .expect(0);
        self.repository.git(&["commit", "--all", "--message", "Capture"]);
    }
}

/// Returns what a client program prints, or `None` if it fails.
pub fn printed(command: &mut Command) -> Option<String> {
    let output = command.output().unwrap();
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Runs the commands of an application's guide, with its clients on the search path.
pub fn play_guide(name: &str, shell: &mut Shell) {
    for client in ["curl", "psql"] {
        std::os::unix::fs::symlink(
            program(client),
            shell.fixture.repository.place("bin").join(client),
        )
        .unwrap();
    }
    play(
        &format!("{}/../../docs/adopt/{name}.md", env!("CARGO_MANIFEST_DIR")),
        shell,
        10,
    );
}

/// Deploys the result of a shell command, and checks the sync's exit code and words.
pub fn deploy(shell: &mut Shell, edit: &str, exit: i32, words: &str) {
    let (said, code) = shell.run(&format!(
        "{edit} && git commit -qam Edit && git push -q && treekeeper sync --wait"
    ));
    assert!(code == exit && said.contains(words), "{edit}: {code}\n{said}");
}

/// Shortens the guide's health period, and reverts the mistake with which the guide ends.
pub fn recover_from_guide(shell: &mut Shell) {
    let shorten = r#"s/^every.*/every = "1s"\nfailures = 5/; s/^period.*/period = "5s"/"#;
    assert_eq!(
        shell
            .run(&format!(
                "perl -pi -e '{shorten}' ~/.config/treekeeper/treekeeper.toml"
            ))
            .1,
        0
    );
    revert(shell);
}

/// Reverts the last commit, which must make the application healthy.
pub fn revert(shell: &mut Shell) {
    deploy(shell, "git revert --no-commit HEAD", 0, "has passed");
}
