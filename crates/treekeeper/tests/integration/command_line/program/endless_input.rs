//! Files that never end.

use crate::support::fixture::Fixture;

#[test]
fn endless_files_are_refused_with_their_limit() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    for (arguments, limit) in [
        (&["status", "--config", "/dev/zero"][..], "16 MiB"),
        (&["plan", "--against", "/dev/zero"], "1024 MiB"),
        (&["apply", "/dev/zero"], "1024 MiB"),
    ] {
        let said = fixture.treekeeper.run(arguments).expect(1).stderr;
        assert!(
            said.contains(&format!("the file exceeds the size limit of {limit}")),
            "{said}"
        );
    }
}
