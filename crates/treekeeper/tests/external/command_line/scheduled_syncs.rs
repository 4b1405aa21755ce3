//! The commands of the systemd timer and of the CronJob, with the faults that they must report.

use crate::support::documents::root;
use crate::support::fixture::Fixture;
use crate::support::{manifests, units};

fn cron_job_arguments() -> String {
    let objects = manifests::documents_in(&root().join("contrib/kubernetes/sync.yaml"));
    let container = &manifests::pod(&objects[0]).unwrap()["spec"]["containers"][0];
    let arguments: Vec<String> = serde_json::from_value(container["args"].clone()).unwrap();
    arguments.join(" ")
}

fn is_success_for_the_timer(code: i32) -> bool {
    let accepted = units::settings("sync", "SuccessExitStatus").join(" ");
    code == 0 || accepted.split(' ').any(|it| it == code.to_string())
}

#[test]
fn timer_and_cron_job_roll_back_an_unhealthy_commit_and_fail() {
    for arguments in [units::start_arguments("sync"), cron_job_arguments()] {
        let fixture = Fixture::new();
        fixture.configure(&fixture.health("1s", "rollback"));
        // The verdicts are in the cluster, so they outlast a lost volume.
        let run = |mirror: &str| {
            fixture
                .run(&format!("{arguments} --tree-directory {mirror}"))
                .status
        };

        let good = fixture.push(2);
        assert_eq!(run("first"), 0, "{arguments}");

        fixture.push(0);
        let codes = [run("second"), run("third")];
        assert_eq!(codes, [9, 3], "{arguments}");
        assert!(!codes.into_iter().any(is_success_for_the_timer));
        assert_eq!(fixture.version(), good);
    }
}

#[test]
fn timer_fails_without_a_verdict_but_not_while_a_host_is_behind() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("1h", "rollback"));
    let command = format!("{} --wait-timeout 1s", units::start_arguments("sync"));
    fixture.push(2);

    fixture.run(&command).expect(8);
    assert!(!is_success_for_the_timer(8));

    fixture
        .session()
        .create_ephemeral("/hosts/web-1", br#"{"version": "old"}"#);
    fixture.run(&command).expect(4);
    assert!(is_success_for_the_timer(4));
}

#[test]
fn timer_deploys_nothing_during_a_pause_and_does_not_fail() {
    let fixture = Fixture::new();
    let command = units::start_arguments("sync");
    let deployed = fixture.push(2);
    fixture.run(&command).expect(0);

    fixture.run("pause --sync --until 2h").expect(0);
    fixture.push(3);
    assert!(is_success_for_the_timer(fixture.run(&command).expect(10).status));
    assert_eq!(fixture.version(), deployed);
}

#[test]
fn cron_job_keeps_its_state_between_runs() {
    let objects = manifests::documents_in(&root().join("contrib/kubernetes/sync.yaml"));
    let state = &manifests::pod(&objects[0]).unwrap()["spec"]["volumes"][0];
    assert_eq!(objects[1]["kind"], "PersistentVolumeClaim");
    assert_eq!(
        state["persistentVolumeClaim"]["claimName"],
        objects[1]["metadata"]["name"]
    );
}
