//! The protections that hold without a deployed commit to compare with.

use crate::support::fixture::Fixture;

const MOUNT: &str = "[[mount]]\nat = '/app'\nfrom = 'conf'\nlayout = 'files'\n";

#[test]
fn refused_first_sync_stays_refused_after_another_commit() {
    let wildcard = format!("{MOUNT}ignore = ['*.{{pem,key}}']\n");
    let conflict = "<<<<<<< ours\na\n=======\nb\n>>>>>>> theirs\n";
    for (settings, content) in [(wildcard.as_str(), "private"), (MOUNT, conflict)] {
        let fixture = Fixture::new();
        for readme in ["one", "two"] {
            fixture.repository.commit(&[
                ("treekeeper.toml", settings),
                ("conf/tls.key", content),
                ("README", readme),
            ]);
            fixture.run("sync").expect(3);
        }
        assert!(!fixture.session().exists("/app"));
    }
}
