//! A sync of one changed file with its reload, beside a bare RELOAD and beside Solr's own upload, on a real Solr.

use std::fs;
use std::process::Command;

use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::repository::Repository;

use crate::measure::{Budget, Report, Samples};
use crate::parts::program;
use crate::solr_cloud::{SOLR_10, SolrNode};
use crate::support::treekeeper::Treekeeper;
use crate::{Options, process};

/// Turns in which the servers compile their code.
const WARM_UP: usize = 5;

/// Measures the three in turns.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let (connect, repository) = (zookeeper.chroot(), Repository::new());
    let (solr, treekeeper) = (
        SolrNode::start(&connect, ""),
        Treekeeper::new(&connect, repository.path()),
    );
    solr.open_shop(1);
    treekeeper.configure(&format!("solr.url = '{}'", solr.url()));
    treekeeper
        .run_in(&repository.path(), &["init", "--yes"])
        .expect(0);
    let directory = repository.path().join("solr/configs/shop");
    let sync = || {
        repository.git(&["add", "--all"]);
        repository.commit_index("Change a synonym");
        process::run(&mut treekeeper.command(&["sync"]))
    };
    sync();
    let url = format!("{}/admin/collections?action=RELOAD&name=products", solr.url());
    let reload =
        || process::run(Command::new(program("curl")).args(["--silent", "--fail", "--noproxy", "*", &url]));
    let turn = |run: usize| {
        fs::write(directory.join("synonyms.txt"), format!("couch{run}, sofa\n")).unwrap();
        let ours = sync();
        assert_eq!(solr.hits(&format!("couch{run}")), Some(1));
        let bare = reload();
        let mut upload = SolrNode::script(SOLR_10, treekeeper.home());
        upload.args(["zk", "upconfig", "-z", &connect, "-n", "uploaded", "-d"]);
        [ours, bare, process::run(upload.arg(&directory)) + reload()]
    };
    let turns: Vec<[f64; 3]> = (0..WARM_UP + options.runs).map(turn).collect();
    let [ours, bare, uploaded] =
        [0, 1, 2].map(|it| Samples::new(turns[WARM_UP..].iter().map(|turn| turn[it]).collect()));
    for (name, theirs, budget) in [
        ("a bare RELOAD", bare, Budget::None),
        ("`upconfig` and RELOAD", uploaded, Budget::AtMost(0.25)),
    ] {
        let (baseline, ratio) = (
            format!("{name}: {}", theirs.ms()),
            ours.median() / theirs.median(),
        );
        report.add(
            "`sync` of one file, with its reload",
            ours.ms(),
            baseline,
            ratio,
            budget,
        );
    }
}
