//! A git remote that neither answers nor fails.

use std::fs;
use std::process::Command;

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::forms::User;

#[test]
fn fetch_that_hangs_is_reported_before_its_timeout() {
    let single = Fixture::synced(&[("app.zk", "/app\n")]);
    let fleet = Fixture::builder().clusters(&["dev-1", "dev-2"]).build();
    fleet.configure_clusters("[[stage]]\nname = 'dev'\n");
    fleet.push(1);

    let served = [&single, &fleet].map(|fixture| {
        let token = fixture.token("ada --role admin");
        let (daemon, address) = fixture.serve(&["--poll", "1s", "--tokens", "tokens"]);
        let user = User { address, token };
        wait("the first poll", || {
            let page = user.page("/");
            page.contains("Up to date") || page.contains("Nothing needs attention")
        });
        // Git waits for a writer of this pipe.
        let pipe = fixture.repository.path().join(".git/packed-refs");
        assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        (daemon, user, pipe)
    });
    for (_, user, _) in &served {
        wait("the overdue fetch", || {
            user.page("/").contains("has not finished")
        });
    }
    for (_, user, pipe) in &served {
        let writer = fs::File::options().write(true).open(pipe).unwrap();
        fs::remove_file(pipe).unwrap();
        drop(writer);
        wait("the next fetch", || !user.page("/").contains("git fetch"));
    }
}
