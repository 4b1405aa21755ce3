//! Tests that Slack gets one message for one happening.

use treekeeper_testkit::waiting::wait;

use super::receiver::{Receiver, Reply, wait_for_empty_outbox};
use crate::support::commands::machine::{configured, host};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::locks::{OtherClientLock, Style};
use crate::support::treekeeper::Treekeeper;

/// A daemon that has deployed a healthy commit, with one chat for each selection of events.
struct Chats {
    fixture: Fixture,
    chats: Vec<Receiver>,
    good: String,
}

impl Chats {
    fn start(on_failure: Option<&str>, selections: &[&str]) -> Chats {
        let mut fixture = Fixture::new();
        let mut configuration = on_failure.map_or(String::new(), |it| fixture.health("0s", it));
        // A test can delay the verdict with a file.
        let gate = fixture.treekeeper.home().join("checks-wait");
        let wait = format!("while test -e {}; do sleep 0.1; done; git -C", gate.display());
        configuration = configuration.replace("git -C", &wait);
        let mut chats = Vec::new();
        for (index, selection) in selections.iter().enumerate() {
            let chat = Receiver::start(&[Reply::Status(200)]);
            let file = fixture.treekeeper.file(&format!("slack-{index}"), &chat.url);
            configuration += &format!("[[notify]]\nslack.file = {file:?}\n{selection}\n");
            chats.push(chat);
        }
        fixture.configure(&format!("cluster = 'shop'\n{configuration}"));
        let good = fixture.push(1);
        fixture.run("sync --wait").expect(0);
        fixture.start_daemon(&["--poll", "400ms"]);

        let started = Chats { fixture, chats, good };
        started.wait_for("Deployed");
        started
    }

    /// Starts the agent of a host that deploys the good commit, and nothing after it.
    fn host_whose_disk_fills(&self) -> (Treekeeper, Foreground) {
        let script = "if [ -e ~/full ]; then echo No space left; exit 1; fi; touch ~/full";
        let machine = configured(
            &self.fixture,
            "web-1",
            &format!("deploy = ['sh', '-c', '{script}']"),
        );
        let agent = Foreground::start(&machine, &["agent"]);
        wait("the first deploy", || {
            host(&self.fixture, "web-1")["version"] == self.good
        });
        (machine, agent)
    }

    /// Waits until the first chat has got a text, and nothing else is queued.
    fn wait_for(&self, text: &str) {
        self.chats[0].wait_until(text, |request| request.text.contains(text));
        wait_for_empty_outbox(&self.fixture);
    }

    /// Returns a chat's messages since the one that begins the story of a commit.
    fn since(&self, chat: usize, commit: &str) -> Vec<String> {
        let received = self.chats[chat].received();
        let texts = received
            .iter()
            .map(|request| request.json()["text"].as_str().expect("a text").to_owned());
        texts
            .skip_while(|text| !text.contains(&commit[..12]))
            .filter(|text| !text.starts_with(&format!("shop: Deployed {commit:.12} \"")))
            .map(|text| {
                text.replace(&commit[..12], "NEW")
                    .replace(&self.good[..12], "GOOD")
            })
            .collect()
    }
}

#[test]
fn failure_and_its_rollback_are_one_message() {
    let selections = [
        "",
        "events = ['rolled-back']",
        "events = ['deployment-failed']",
        "events = ['synced']",
    ];
    let chats = Chats::start(Some("rollback"), &selections);
    let bad = chats.fixture.push(0);
    chats.wait_for("rolled back");

    let [failure] = &chats.since(0, &bad)[..] else {
        panic!("{:?}", chats.since(0, &bad));
    };
    assert!(
        failure.starts_with("shop: NEW \"") && failure.contains("\" failed and was rolled back to GOOD \""),
        "{failure}"
    );
    assert!(failure.ends_with("(no workers)."), "{failure}");
    assert!(
        chats
            .since(1, &bad)
            .concat()
            .starts_with("shop: Rolled back from NEW")
    );
    assert_eq!(chats.since(2, &bad), chats.since(0, &bad));
    assert!(chats.since(3, &bad).concat().starts_with("shop: Deployed GOOD"));
}

#[test]
fn failure_does_not_wait_for_a_late_rollback() {
    let chats = Chats::start(Some("rollback"), &[""]);
    let gate = chats.fixture.treekeeper.file("checks-wait", "");
    let bad = chats.fixture.push(0);
    chats.fixture.wait_for_commit(&bad);
    let mut lock = OtherClientLock::new(Style::Zktools, chats.fixture.connect());
    wait("the lock", || lock.try_hold());
    std::fs::remove_file(gate).expect("the file exists");
    chats.wait_for("failed");
    lock.release();
    chats.wait_for("olled back");

    let messages = chats.since(0, &bad);
    assert_eq!(messages.len(), 2, "{messages:?}");
    assert!(messages[0].contains("\" failed: "), "{messages:?}");
    assert!(
        messages[1].starts_with("shop: Rolled back from NEW"),
        "{messages:?}"
    );
}

#[test]
fn failure_and_its_stop_are_one_message() {
    let selections = ["", "events = ['stopped']", "events = ['deployment-failed']"];
    let chats = Chats::start(Some("stop"), &selections);
    let bad = chats.fixture.push(0);
    chats.chats[2].wait_until("the failure", |request| request.text.contains("no workers"));
    chats.wait_for("ALL STOP");

    let [stop] = &chats.since(0, &bad)[..] else {
        panic!("{:?}", chats.since(0, &bad));
    };
    assert!(stop.contains("(no workers)") && stop.contains("Next: "), "{stop}");
    assert_eq!(chats.since(1, &bad), chats.since(0, &bad));
    assert_eq!(chats.since(2, &bad).len(), 1);
}

#[test]
fn failure_on_a_host_and_its_stop_are_one_message() {
    for on_failure in [None, Some("stop")] {
        let chats = Chats::start(on_failure, &["", "events = ['host-failed']"]);
        let (_host, _agent) = chats.host_whose_disk_fills();
        let bad = chats.fixture.push(2);
        chats.chats[1].wait_until("the host's error", |request| request.text.contains("web-1"));
        if on_failure.is_some() {
            chats.fixture.wait_for_verdict("", &bad, "failed");
        }
        chats.wait_for("ALL STOP");

        let [stop] = &chats.since(0, &bad)[..] else {
            panic!("{:?}", chats.since(0, &bad));
        };
        assert!(stop.contains("web-1") && stop.contains("No space left"), "{stop}");
    }
}

#[test]
fn last_message_says_that_the_rollback_has_failed_too() {
    for on_failure in [None, Some("rollback")] {
        let chats = Chats::start(on_failure, &[""]);
        let (_host, _agent) = chats.host_whose_disk_fills();
        let bad = chats.fixture.push(2);
        chats.wait_for("ALL STOP");
        if on_failure.is_none() {
            chats
                .fixture
                .run(&format!("rollback {} --force", chats.good))
                .expect(0);
        }
        chats.wait_for("failed too");

        let messages = chats.since(0, &bad);
        assert!(
            messages
                .last()
                .unwrap()
                .contains("The rollback has failed too, on web-1."),
            "{messages:#?}"
        );
    }
}

#[test]
fn rollback_by_hand_is_reported_after_an_automatic_one() {
    let chats = Chats::start(Some("rollback"), &["", "events = ['rolled-back']"]);
    let second = chats.fixture.push(2);
    chats.fixture.wait_for_verdict("", &second, "passed");
    chats.fixture.push(0);
    chats.wait_for("rolled back");

    chats.fixture.run(&format!("rollback {}", chats.good)).expect(0);
    chats.wait_for("by hand");

    for chat in 0..2 {
        let messages = chats.since(chat, &second);
        let by_hand = Vec::from_iter(messages.iter().filter(|text| text.contains("by hand")));
        assert_eq!(by_hand.len(), 1, "{messages:?}");
        assert!(
            by_hand[0].contains("from NEW") && by_hand[0].contains("to GOOD"),
            "{messages:?}"
        );
    }
}

#[test]
fn rollback_by_hand_names_its_author_and_reason() {
    for (on_failure, workers, event) in [(None, 2, "Deployed"), (Some("report"), 0, "failed")] {
        let chats = Chats::start(on_failure, &[""]);
        let new = chats.fixture.push(workers);
        chats.chats[0].wait_until(event, |request| {
            request.text.contains(event) && request.text.contains(&new[..12])
        });
        let rollback = format!("rollback {} --reason slow-searches", chats.good);
        chats.fixture.run(&rollback).expect(0);
        chats.wait_for("by hand");

        let messages = chats.since(0, &new);
        let rollbacks = Vec::from_iter(messages.iter().filter(|text| text.contains("by hand")));
        assert_eq!(rollbacks.len(), 1, "{messages:?}");
        assert!(
            rollbacks[0].starts_with("shop: Rolled back by hand from NEW \""),
            "{messages:?}"
        );
        assert!(
            rollbacks[0].contains("\", by ") && rollbacks[0].ends_with(": slow-searches."),
            "{messages:?}"
        );
        assert!(!messages.concat().contains("Deployed"), "{messages:?}");
    }
}
