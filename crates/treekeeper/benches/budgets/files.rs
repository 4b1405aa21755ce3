//! A mount of raw files, ten times as many as there are znodes elsewhere: its plan against reading the same tree.

use std::fmt::Write;

use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::repository::Repository;

use crate::measure::{Budget, Report};
use crate::program::Program;
use crate::{Options, process};

/// The bytes of each file.
const FILE_BYTES: usize = 100;
/// The files of each directory.
const DIRECTORY_FILES: usize = 1_000;
const MOUNT: &str = "[[mount]]\nat = '/raw'\nfrom = 'raw'\nlayout = 'files'\n";

/// Measures time and memory of a plan where nothing changed, and where one file of a hundred did.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let files = options.znodes * 10;
    let repository = Repository::new();
    import(&repository, 0..files, 0);
    let program = Program::of(repository, &zookeeper.chroot());
    process::run(&mut program.command(&["sync"]));
    let work = format!("plan of {files} raw files");
    let unchanged = format!("{work}, nothing changed");
    program.plan_beside_reading(options, &unchanged, "look", Budget::None, report);
    let peak = process::peak_memory(&mut program.command(&["plan"]));
    report.add_peak(
        &format!("peak memory of a {work}"),
        peak,
        files * FILE_BYTES,
        files,
    );
    import(program.repository(), (0..files).step_by(100), 1);
    program.remote("fetch");
    let changed = format!("{work}, 1 % changed");
    program.plan_beside_reading(options, &changed, "fetch", Budget::None, report);
    program.empty_again(2 * files);
}

/// Commits these files as they are at a revision, on top of what is there: through git's own format, for a work tree of
/// a million files would take longer than everything that is measured.
fn import(repository: &Repository, files: impl Iterator<Item = usize>, revision: usize) {
    let parent = match revision {
        0 => "",
        _ => "from refs/heads/main^0\n",
    };
    let mut stream = format!(
        "commit refs/heads/main\ncommitter a <a@example.com> 1700000000 +0000\ndata 1\n{revision}\n{parent}\
         M 100644 inline treekeeper.toml\ndata {}\n{MOUNT}\n",
        MOUNT.len()
    );
    for file in files {
        let (directory, name) = (file / DIRECTORY_FILES, file % DIRECTORY_FILES);
        let text = format!("{file:07} {revision} ").repeat(FILE_BYTES / 10);
        let _ = write!(
            stream,
            "M 100644 inline raw/{directory}/{name}\ndata {FILE_BYTES}\n{}\n",
            &text[..FILE_BYTES]
        );
    }
    repository.git_with(&["fast-import", "--quiet", "--force"], stream.as_bytes());
}
