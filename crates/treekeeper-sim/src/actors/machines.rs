//! The machines of a cluster whose faults a story chooses. Other machines meet random faults.

use std::cell::RefCell;

/// The condition of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hardware {
    Healthy,
    /// Every deploy fails until the machine is repaired.
    Broken,
    /// The machine dies during its next deploy.
    Dying,
    /// The agent ends, and starts again.
    Restarting,
    /// The machine never returns.
    Off,
}

/// The machines of one cluster.
#[derive(Default)]
pub struct Machines {
    all: RefCell<Vec<Machine>>,
    /// The version of every deploy that has succeeded.
    deploys: RefCell<Vec<serde_json::Value>>,
    /// Every deploy that has failed, oldest first.
    failures: RefCell<Vec<FailedDeploy>>,
}

struct FailedDeploy {
    place: String,
    version: serde_json::Value,
    hardware: Hardware,
}

struct Machine {
    host: String,
    place: String,
    hardware: Hardware,
}

impl Machines {
    /// Adds a machine for a host, and returns its place.
    pub fn add(&self, host: &str, hardware: Hardware) -> String {
        let mut all = self.all.borrow_mut();
        let place = format!("{host} on machine {}", all.len());
        all.push(Machine {
            host: host.to_owned(),
            place: place.clone(),
            hardware,
        });
        place
    }

    /// Returns whether the story has no machines.
    pub fn is_empty(&self) -> bool {
        self.all.borrow().is_empty()
    }

    /// Changes the condition of a host's machine, unless it is off.
    pub fn set(&self, host: &str, hardware: Hardware) {
        for machine in self.all.borrow_mut().iter_mut() {
            if machine.host == host && machine.hardware != Hardware::Off {
                machine.hardware = hardware;
            }
        }
    }

    /// Repairs every broken machine.
    pub fn repair(&self) {
        for machine in self.all.borrow_mut().iter_mut() {
            if machine.hardware == Hardware::Broken {
                machine.hardware = Hardware::Healthy;
            }
        }
    }

    /// Returns the version of every deploy that has succeeded.
    pub fn deploys(&self) -> Vec<serde_json::Value> {
        self.deploys.borrow().clone()
    }

    /// Returns whether a commit has failed only on broken machines, one of which then failed on another version.
    pub fn are_at_fault_for(&self, commit: &str) -> bool {
        let failures = self.failures.borrow();
        let mut of_commit = failures.iter().filter(|failure| failure.version == commit);
        let has_failed_again = |(index, first): (usize, &FailedDeploy)| {
            let mut later = failures[index..].iter();
            first.version == commit && later.any(|it| it.place == first.place && it.version != commit)
        };
        of_commit.all(|failure| failure.hardware == Hardware::Broken)
            && failures.iter().enumerate().any(has_failed_again)
    }

    pub(super) fn note_failure(&self, place: &str, version: serde_json::Value, hardware: Hardware) {
        self.failures.borrow_mut().push(FailedDeploy {
            place: place.to_owned(),
            version,
            hardware,
        });
    }

    pub(super) fn at(&self, place: &str) -> Option<Hardware> {
        let all = self.all.borrow();
        Some(all.iter().find(|machine| machine.place == place)?.hardware)
    }

    pub(super) fn note_deploy(&self, version: serde_json::Value) {
        self.deploys.borrow_mut().push(version);
    }
}
