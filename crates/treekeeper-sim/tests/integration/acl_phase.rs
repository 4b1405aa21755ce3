//! The ACL phase with a mishap at every write.

use treekeeper_sim::acl_phase::{AclBug, run};

#[test]
fn data_is_never_exposed_under_the_wrong_acl() {
    let runs: usize = (0..25)
        .map(|seed| run(seed, None).unwrap_or_else(|violation| panic!("{violation}")))
        .sum();
    assert!(runs > 500, "only {runs} runs");
}

#[test]
fn every_planted_acl_bug_is_detected() {
    for (bug, words) in [
        (AclBug::NewAclFirst, " reads "),
        (AclBug::DataFirst, " reads "),
        (AclBug::AnyVersion, "was overwritten"),
    ] {
        let violation = (0..25).find_map(|seed| run(seed, Some(bug)).err());
        assert!(
            violation.as_ref().is_some_and(|it| it.contains(words)),
            "{bug:?}: {violation:?}"
        );
    }
}
