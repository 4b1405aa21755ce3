//! The rows of the pipeline: their states, and the clusters that their buttons act on.

use std::fs;

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::forms::{User, between};
use crate::support::link::{Link, LinkState};

const CLUSTERS: [&str; 4] = ["dev-1", "prod-1", "prod-2", "prod-3"];

/// A fleet that has deployed two commits, and reaches prod-3 over a link.
struct Pipeline {
    fixture: Fixture,
    link: Link,
    first: String,
    second: String,
    admin: User,
    operator: User,
    _daemon: Foreground,
}

impl Pipeline {
    fn new() -> Pipeline {
        let mut fixture = Fixture::builder().clusters(&CLUSTERS).build();
        let remote = fixture.clusters.get_mut("prod-3").unwrap();
        let link = Link::to(&remote.connect);
        remote.connect = link.connect(&remote.connect);
        fixture.configure_clusters("[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n");
        let tokens = ["ada --role admin", "bob --role operator"].map(|options| fixture.token(options));
        let (daemon, address) = fixture.serve(&["--poll", "400ms", "--tokens", "tokens"]);

        let [first, second] = [1, 2].map(|workers| {
            let commit = fixture.push(workers);
            for name in CLUSTERS {
                fixture.wait_for_verdict(name, &commit, "passed");
            }
            commit
        });
        let [admin, operator] = tokens.map(|token| User {
            address: address.clone(),
            token,
        });
        wait("the pipeline", || {
            admin.page("/").contains("Nothing needs attention")
        });
        Pipeline {
            fixture,
            link,
            first,
            second,
            admin,
            operator,
            _daemon: daemon,
        }
    }

    /// Waits until the row of a cluster has a text, and returns the row.
    fn row_with(&self, cluster: &str, text: &str) -> String {
        let mut row = String::new();
        wait(&format!("{text} in the row of {cluster}"), || {
            row = between(&self.admin.page("/"), &format!("<b>{cluster}</b>"), "</li>");
            row.contains(text)
        });
        row
    }

    fn cut(&self) {
        self.link.set(LinkState::Cut);
        self.row_with("prod-3", ">unreachable<");
    }

    fn submit(&self, address: &str) -> String {
        self.admin
            .outcome(&self.admin.post(&self.admin.page(address), ""))
    }
}

fn button(row: &str) -> String {
    between(row.split_once("class=\"button").expect(row).1, "href=\"", "\"")
}

#[test]
fn cluster_that_missed_the_rollback_of_its_stage_is_suspect() {
    let pipeline = Pipeline::new();
    let Pipeline { fixture, first, .. } = &pipeline;
    pipeline.cut();
    pipeline.submit(&format!("/fleet/rollback?stage=prod&commit={first}"));
    pipeline.link.set(LinkState::Open);

    let row = pipeline.row_with("prod-3", ">suspect<");
    assert!(
        button(&row).contains(&format!("/clusters/prod-3/orders/rollback?target={first:.12}")),
        "{row}"
    );
    for command in ["fleet", "status --cluster prod-3"] {
        let text = fixture.run(command).stdout;
        assert!(
            text.contains("its stage was rolled back") && text.contains(&format!("rollback {first:.12}")),
            "{text}"
        );
    }
    assert!(pipeline.submit(&button(&row)).contains(">done<"));
    wait("the end of the suspicion", || {
        !fixture.run("fleet").stdout.contains("suspect")
    });
}

#[test]
fn rollback_of_one_cluster_makes_no_other_suspect() {
    let Pipeline {
        fixture,
        first,
        second,
        ..
    } = &Pipeline::new();
    fixture
        .run(&format!("rollback {first} --cluster prod-1"))
        .expect(0);
    fixture.wait_for_verdict("prod-1", second, "rolled-back");
    assert!(!fixture.run("fleet").stdout.contains("suspect"));
}

#[test]
fn unreachable_cluster_shows_its_stored_stop_and_no_pass() {
    let pipeline = Pipeline::new();
    pipeline.cut();
    let cell = between(&pipeline.admin.page("/"), "<b class=\"name\">prod</b>", "</td>");
    assert!(
        cell.contains(">unreachable<") && !cell.contains(">passed<"),
        "{cell}"
    );

    pipeline.submit("/fleet/stop?stage=*");
    pipeline.row_with("prod-3", "stop is stored");
    assert!(
        between(&pipeline.operator.page("/"), "<b>prod-1</b>", "</li>").contains("requires the admin role")
    );

    let page = pipeline.admin.page("/");
    assert!(
        page.contains("href=\"/fleet/resume\" aria-label=\"Resume all stages\""),
        "{page}"
    );
    assert!(
        pipeline
            .submit("/fleet/resume")
            .contains("No other cluster stores a stop")
    );
    assert_eq!(pipeline.fixture.version_of("dev-1"), pipeline.second);
}

#[test]
fn button_of_a_row_acts_on_its_clusters_and_no_others() {
    let pipeline = Pipeline::new();
    let fixture = &pipeline.fixture;
    for (cluster, reason) in [("prod-1", "a"), ("prod-2", "b"), ("prod-3", "b")] {
        fixture
            .run(&format!("stop --cluster {cluster} --reason {reason}"))
            .expect(0);
    }
    let address = button(&pipeline.row_with(
        "prod-2",
        "<b>prod-3</b></a></span> <span class=\"tag bad\">stopped",
    ));
    assert_eq!(address, "/fleet/resume?stage=prod&except=prod-1");
    assert!(pipeline.admin.page(&address).contains("Resume: prod-2"));

    assert_eq!(pipeline.submit(&address).matches(">done<").count(), 2);
    let stopped = CLUSTERS.map(|name| fixture.version_of(name).is_null());
    assert_eq!(stopped, [false, true, false, false]);
}

#[test]
fn commit_that_a_force_push_has_removed_shows_its_own_change() {
    let Pipeline {
        fixture,
        first,
        second,
        admin,
        ..
    } = &Pipeline::new();
    fixture.repository.git(&["reset", "--quiet", "--hard", first]);
    fixture.push(3);

    let address = format!("/fleet/commit?revision={second}");
    wait("the fetch", || admin.page(&address).contains("not on the branch"));
    let page = admin.page(&address);
    assert!(
        page.contains("~ workers = 1 -&#62; 2") && !page.contains("+ /app"),
        "{page}"
    );
}

#[test]
fn promoted_commit_is_marked_and_each_cluster_has_its_activity() {
    let Pipeline { fixture, admin, .. } = &Pipeline::new();
    assert!(
        admin
            .page("/activity")
            .contains("href=\"/clusters/prod-2/activity\"")
    );

    fixture.run("stop --stage dev --reason test").expect(0);
    let hotfix = fixture.push(3);
    fixture
        .run(&format!("promote prod {hotfix} --reason outage --yes"))
        .expect(0);
    fixture.wait_for_verdict("prod-1", &hotfix, "passed");
    for address in ["/", "/clusters/prod-1/history"] {
        wait(address, || {
            admin.page(address).matches(">skipped gates<").count() == 1
        });
    }
}

#[test]
fn commit_that_failed_in_a_later_stage_is_no_way_back() {
    let fixture = Fixture::builder()
        .clusters(&["dev-1", "prod-1", "last-1"])
        .build();
    fixture.configure_clusters(
        "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n[[stage]]\nname = 'last'\napprove = true\n",
    );
    let health = fixture.health("0s", "rollback");
    let text = fs::read_to_string(
        fixture
            .treekeeper
            .home()
            .join(".config/treekeeper/treekeeper.toml"),
    )
    .unwrap();
    let health = health.replace("[health]", "[clusters.prod-1.health]");
    fixture.treekeeper.configure(&format!("{text}{health}"));
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);

    let [good, _, rejected] = [(1, "passed"), (0, "failed"), (2, "passed")].map(|(workers, verdict)| {
        let commit = fixture.push(workers);
        fixture.wait_for_verdict("prod-1", &commit, verdict);
        commit
    });
    fixture.run(&format!("reject {rejected} --reason slow")).expect(0);
    wait("the step", || {
        let status = fixture.run(&format!("status --cluster dev-1 --server http://{address}"));
        status.stdout.contains(&format!("rollback {good:.12}"))
    });
    let direct = fixture.run("status --cluster dev-1").stdout;
    assert!(direct.contains(&format!("rollback {good:.12}")), "{direct}");
}
