//! An agent's decisions: when `/hosts` names another version than the host runs, the agent deploys that version.
//!
//! This crate is pure: it runs no command, and knows nothing of git or the daemon. It also builds the agent's record of
//! its host. Old agents, syncers and monitors read that record, so it keeps zc.zkdeployment's names.
//!
//! Start with [`Convergence`], which returns the next [`AgentStep`]. [`agent`] is the protocol around it, [`rollout`]
//! decides when it is a host's turn, and [`rendering`] produces the files that an agent writes.

pub mod agent;
mod agent_locks;
pub mod content;
pub mod host_node;
pub mod monitor;
pub mod rendering;
pub mod restore;
pub mod rollout;
pub mod roster;
mod slot;
pub mod slots;

use jiff::Timestamp;
use monitor::Status;
use treekeeper_model::cluster::{CarriedVersion, HostsNode};
use treekeeper_model::{ClusterVersion, DataVersion, Properties, Text, Value, encode, printable};
use treekeeper_secrets::masked_text;

use crate::restore::SeenWrites;

/// The status while a deploy has to wait: nothing of the version is there yet.
pub const WAITING: &str = "waiting";
/// The status while files are written and commands run.
pub(crate) const DEPLOYING: &str = "deploying";

/// An agent's next step.
#[derive(Clone, Debug, PartialEq)]
pub enum AgentStep {
    /// Deploy this version.
    Deploy(Value),
    /// Raise ALL STOP: this version failed here, and `/hosts` still asks for it.
    Stop {
        version: Value,
        why: String,
    },
    Rest(Rest),
}

/// Why there is nothing to do until `/hosts` is written again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rest {
    /// The host runs the version.
    Converged,
    /// ALL STOP.
    Stopped,
    /// Hosts hold until the next sync.
    Paused,
    /// The version failed here, and nobody has asked for it again.
    Failed,
    /// `/hosts` is not there, or names no version.
    NoVersion,
    /// ZooKeeper was restored from an older copy, and nobody has chosen a version since.
    Restored,
}

impl Rest {
    /// Returns the reason that keeps the agent from deploying, if the host may be out of date.
    pub fn hindrance(self) -> Option<&'static str> {
        match self {
            Rest::Converged | Rest::Failed => None,
            Rest::Stopped => Some("ALL STOP is in effect"),
            Rest::Paused => Some("the hosts are paused, or a sync is in progress"),
            Rest::Restored => Some(
                "ZooKeeper was restored from an older copy, so this host keeps its deployed version until a \
                 sync, rollback or resume sets the cluster version",
            ),
            Rest::NoVersion => Some("the hosts znode has no version"),
        }
    }
}

/// An agent's deploy state for its host.
#[derive(Clone, Debug, Default)]
pub struct Convergence {
    /// The version that was deployed here last.
    own: Option<Value>,
    /// Whether a deploy has begun since: the host may run a mix of two versions.
    is_torn: bool,
    failed: Option<Failure>,
    seen: Option<SeenWrites>,
}

/// A version that could not be deployed.
#[derive(Clone, Debug)]
struct Failure {
    version: Value,
    /// The data version of `/hosts` that asked for it.
    at: DataVersion,
    /// Why it failed, as long as ALL STOP is to be raised for it.
    unstopped: Option<String>,
}

impl Convergence {
    /// Returns the state at startup, given the version that an earlier agent has deployed.
    pub fn new(own: Option<Value>) -> Convergence {
        Convergence {
            own,
            ..Convergence::default()
        }
    }

    /// Returns the state at startup, from the run directory's version and status.
    pub fn restored(own: Option<Value>, status: &str, seen: Option<SeenWrites>) -> Convergence {
        let is_torn = Status::parse(status).is_ok_and(|parsed| !matches!(&*parsed.status, "done" | WAITING));
        Convergence {
            own,
            is_torn,
            failed: None,
            seen,
        }
    }

    /// Returns the version that runs here.
    pub fn own(&self) -> Option<&Value> {
        self.own.as_ref()
    }

    /// Notes a reading of `/hosts`, and returns the memory to store if that has changed.
    pub fn observe(
        &mut self,
        hosts: Option<&HostsNode>,
        carried: Option<CarriedVersion>,
    ) -> Option<SeenWrites> {
        let seen = SeenWrites::after(self.seen, hosts?, carried)?;
        (self.seen.replace(seen) != Some(seen)).then_some(seen)
    }

    /// Returns whether the host would keep its version instead of deploying that of the last reading.
    pub fn is_holding(&self) -> bool {
        self.own.is_some() && self.seen.is_some_and(|seen| seen.is_outdated)
    }

    /// Returns the next step for this reading of `/hosts`.
    pub fn next(&self, hosts: Option<&HostsNode>) -> AgentStep {
        let Some((node, version)) = hosts.and_then(|node| Some((node, node.version.as_ref().ok()?))) else {
            return AgentStep::Rest(Rest::NoVersion);
        };
        let wanted = match (version, node.properties.get("version")) {
            (ClusterVersion::Stop, _) => return AgentStep::Rest(Rest::Stopped),
            (ClusterVersion::Paused, _) => return AgentStep::Rest(Rest::Paused),
            (_, None) => return AgentStep::Rest(Rest::NoVersion),
            (_, Some(wanted)) => wanted,
        };

        // `own` is the version last deployed here. The host is torn if another deploy has begun since,
        // because it may then run a mix of two versions.
        if self.own.as_ref() == Some(wanted) && !self.is_torn {
            return AgentStep::Rest(Rest::Converged);
        }

        if self.is_holding() && self.own.as_ref() != Some(wanted) {
            return AgentStep::Rest(Rest::Restored);
        }

        // A failed version is tried again only after `/hosts` has been written again.
        match &self.failed {
            Some(failed) if failed.version == *wanted && failed.at == node.data_version => {
                match &failed.unstopped {
                    // The agent has yet to raise ALL STOP for this failure.
                    Some(why) => AgentStep::Stop {
                        version: wanted.clone(),
                        why: why.clone(),
                    },
                    None => AgentStep::Rest(Rest::Failed),
                }
            }
            _ => AgentStep::Deploy(wanted.clone()),
        }
    }

    /// Returns whether a deploy has begun, and nothing was deployed since.
    pub fn is_torn(&self) -> bool {
        self.is_torn
    }

    /// Notes that a deploy has begun: if it doesn't end well, even the version before it has to be deployed again.
    pub fn begun(&mut self) {
        self.is_torn = true;
    }

    /// Notes that a version runs here now.
    pub fn deployed(&mut self, version: Value) {
        *self = Convergence {
            seen: self.seen,
            ..Convergence::new(Some(version))
        };
    }

    /// Notes that a version, asked for by `/hosts` at this data version, could not be deployed; if `stop` says why, all
    /// hosts are to be stopped for it.
    pub fn failed(&mut self, version: Value, at: DataVersion, stop: Option<String>) {
        self.failed = Some(Failure {
            version,
            at,
            unstopped: stop,
        });
    }

    /// Notes that ALL STOP was raised, or that it can't be.
    pub fn stopped(&mut self) {
        if let Some(failed) = &mut self.failed {
            failed.unstopped = None;
        }
    }
}

/// Why a command has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failed {
    pub message: String,
    /// The end of the command's output, masked.
    pub tail: String,
}

impl Failed {
    /// Returns a failure that no command caused.
    pub fn new(message: impl Into<String>) -> Failed {
        Failed {
            message: masked_text(&message.into()),
            tail: String::new(),
        }
    }

    /// Adds context to the failure's message.
    pub fn about(self, what: &str) -> Failed {
        Failed {
            message: format!("{what}: {}", self.message),
            ..self
        }
    }

    /// Returns the failure in one line: the message and the command's last line of output; safe to print.
    pub fn line(&self) -> String {
        let last_line = self.tail.lines().next_back();
        let last_line = last_line.map(|line| format!(": {}", printable(line)));
        format!("{}{}", printable(&self.message), last_line.unwrap_or_default())
    }
}

/// Returns whether a status says that this version is being deployed.
pub(crate) fn says_deploying(status: &str, version: &Value) -> bool {
    let parsed = Status::parse(status);
    parsed.is_ok_and(|parsed| parsed.version == status_word(version) && parsed.status == DEPLOYING)
}

/// Returns a version as one word, for the status file.
pub fn status_word(version: &Value) -> String {
    let version = ClusterVersion::from_value(version).to_string();
    version.replace(char::is_whitespace, "_")
}

/// The contents of a host's znode.
#[derive(Clone, Debug, Default)]
pub(crate) struct HostRecord {
    /// The machine's name.
    pub name: String,
    pub role: Option<String>,
    /// The agent's state, such as `deploying`, `done` or `error`.
    pub state: &'static str,
    /// The time at which the agent entered that state; unknown after a start.
    pub since: Option<Timestamp>,
    /// Why the last deploy failed.
    pub error: Option<String>,
    /// The end of the failed command's output.
    pub error_tail: Option<String>,
    /// Why the rendered files could not be repaired.
    pub repair_error: Option<String>,
}

impl HostRecord {
    /// Returns the bytes to store for a host that runs `version`.
    pub fn to_bytes(&self, version: Option<&Value>) -> Vec<u8> {
        let text = |text: &str| Value::String(Text::from(text));
        let entries = [
            (
                "agent",
                Some(text(concat!("treekeeper ", env!("CARGO_PKG_VERSION")))),
            ),
            ("error", self.error.as_deref().map(text)),
            ("error_tail", self.error_tail.as_deref().map(text)),
            ("name", Some(text(&self.name))),
            ("repair_error", self.repair_error.as_deref().map(text)),
            ("role", self.role.as_deref().map(text)),
            ("since", self.since.map(|since| text(&since.to_string()))),
            ("state", Some(text(self.state))),
            ("version", Some(version.cloned().unwrap_or(Value::Null))),
        ];
        let entries = entries
            .into_iter()
            .filter_map(|(key, value)| Some((Text::from(key), value?)));
        let properties = Properties::from_entries(entries.collect());
        encode(&properties).unwrap_or_else(|_| unreachable!("these are plain texts"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hosts(data: &str, at: i32) -> HostsNode {
        HostsNode::new(data.as_bytes(), DataVersion(at))
    }

    fn version(text: &str) -> Value {
        Value::String(Text::from(text))
    }

    #[test]
    fn agent_deploys_a_new_version_unless_stopped_or_paused() {
        let mut host = Convergence::new(Some(version("a")));
        let next = |host: &Convergence, data: &str| host.next(Some(&hosts(data, 1)));
        assert_eq!(
            next(&host, r#"{"version":"a"}"#),
            AgentStep::Rest(Rest::Converged)
        );
        assert_eq!(next(&host, r#"{"version":"b"}"#), AgentStep::Deploy(version("b")));
        assert_eq!(next(&host, r#"{"version":null}"#), AgentStep::Rest(Rest::Stopped));
        assert_eq!(next(&host, r#"{"version":false}"#), AgentStep::Rest(Rest::Paused));
        assert_eq!(next(&host, r#"{}"#), AgentStep::Rest(Rest::NoVersion));
        assert_eq!(host.next(None), AgentStep::Rest(Rest::NoVersion));
        host.deployed(Value::Int(1));
        assert_eq!(next(&host, r#"{"version":1}"#), AgentStep::Rest(Rest::Converged));
        // Old syncers tell 1 and "1" apart.
        assert_eq!(next(&host, r#"{"version":"1"}"#), AgentStep::Deploy(version("1")));
    }

    #[test]
    fn failed_deploy_is_retried_only_when_requested_again() {
        let mut host = Convergence::default();
        host.failed(version("b"), DataVersion(4), None);
        assert_eq!(
            host.next(Some(&hosts(r#"{"version":"b"}"#, 4))),
            AgentStep::Rest(Rest::Failed)
        );
        assert_eq!(
            host.next(Some(&hosts(r#"{"version":"b"}"#, 5))),
            AgentStep::Deploy(version("b"))
        );
        assert_eq!(
            host.next(Some(&hosts(r#"{"version":"c"}"#, 5))),
            AgentStep::Deploy(version("c"))
        );
    }

    #[test]
    fn old_version_is_redeployed_after_a_partial_deploy_fails() {
        let mut host = Convergence::new(Some(version("a")));
        host.begun();
        host.failed(version("b"), DataVersion(4), None);
        let back = hosts(r#"{"version":"a"}"#, 5);
        assert_eq!(host.next(Some(&back)), AgentStep::Deploy(version("a")));
        host.deployed(version("a"));
        assert_eq!(host.next(Some(&back)), AgentStep::Rest(Rest::Converged));
    }

    #[test]
    fn stop_is_raised_once_and_only_while_the_failed_version_is_current() {
        let mut host = Convergence::default();
        host.failed(version("b"), DataVersion(4), Some("exit code 3".to_owned()));
        let next = |host: &Convergence, data: &str, at| host.next(Some(&hosts(data, at)));
        let stop = AgentStep::Stop {
            version: version("b"),
            why: "exit code 3".to_owned(),
        };
        // Also on another session, if the first was lost.
        assert_eq!(next(&host, r#"{"version":"b"}"#, 4), stop);
        assert_eq!(next(&host, r#"{"version":"b"}"#, 4), stop);
        assert_eq!(
            next(&host, r#"{"version":"c"}"#, 5),
            AgentStep::Deploy(version("c"))
        );
        assert_eq!(
            next(&host, r#"{"version":false}"#, 5),
            AgentStep::Rest(Rest::Paused)
        );
        host.stopped();
        assert_eq!(
            next(&host, r#"{"version":"b"}"#, 4),
            AgentStep::Rest(Rest::Failed)
        );
    }

    #[test]
    fn host_record_uses_the_legacy_field_names() {
        let record = HostRecord {
            name: "web-1.example.com".to_owned(),
            state: "error",
            since: Some(Timestamp::UNIX_EPOCH),
            error: Some("exit code 3".to_owned()),
            ..HostRecord::default()
        };
        let said = String::from_utf8(record.to_bytes(Some(&version("a")))).unwrap();
        insta::assert_snapshot!(said, @r#"{"agent":"treekeeper 0.12.0","error":"exit code 3","name":"web-1.example.com","since":"1970-01-01T00:00:00Z","state":"error","version":"a"}"#);
        let first = HostRecord::default().to_bytes(None);
        assert!(String::from_utf8(first).unwrap().contains(r#""version":null"#));
    }
}
