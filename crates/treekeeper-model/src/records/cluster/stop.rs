//! ALL STOP: who raised it, when and why, and which hosts report errors.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ClusterReading, Host, HostsNode};
use crate::{
    ClusterVersion, Fragment, Phrase, Reason, Revision, SpanKind, Value, Withhold, abridged, json_value,
    phrase,
};

/// The author of the stops and rollbacks that follow a failed deployment.
pub const HEALTH_CHECK: &str = "the health check";
/// The maximum number of failing hosts that are shown at once; more would hide the first.
pub const ERRORS_SHOWN_MAX: usize = 10;
/// The maximum number of characters shown of the start of a host's error; half as many are shown of its end.
const ERROR_CHARACTERS_MAX: usize = 200;

/// The record of a stop: who stopped the cluster, and the version to go back to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StopNote {
    /// The reason that the operator gave.
    pub reason: Option<Reason>,
    pub by: String,
    /// When, RFC 3339.
    pub at: String,
    /// The version that was replaced, as JSON text.
    pub replaced: Option<String>,
    /// The data version of `/hosts` after this stop; any other version means that another client has written there
    /// since.
    #[serde(default)]
    pub hosts_data_version: Option<i32>,
    /// Whether the host `by` raised the stop because the replaced version failed there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_failure: bool,
    /// The part of the reason that operators have added to an automatic stop.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub added: Option<Reason>,
}

/// Returns who has set a hold, when and why, as the end of a sentence; safe to print.
pub fn hold_origin(by: &str, at: &str, reason: Option<impl Fragment>) -> Phrase {
    let why = reason.map(|reason| phrase!(": {}", reason)).unwrap_or_default();
    phrase!("by {} since {}{}", by, Phrase::time(at), why).printable()
}

impl StopNote {
    /// Returns who, when and why, as the end of a sentence about a stop; safe to print.
    pub fn reported(&self) -> Phrase {
        hold_origin(&self.by, &self.at, self.reason_phrase())
    }

    /// Returns whether the failure of a commit has raised the stop.
    pub fn is_automatic(&self) -> bool {
        self.is_failure || self.by == HEALTH_CHECK
    }

    /// Removes the failure that has raised the stop from its reason.
    pub fn remove_cause(&mut self) {
        if self.is_automatic() {
            self.reason = self.added.clone();
        }
    }

    /// Returns whether host deploys were paused when the stop was raised.
    pub fn has_replaced_a_pause(&self) -> bool {
        let replaced = self
            .replaced
            .as_ref()
            .and_then(|json| json_value(json.as_bytes()));
        replaced == Some(Value::Bool(false))
    }

    /// Returns the reason, which quotes an error unless a person has written it.
    pub fn reason_phrase(&self) -> Option<Phrase> {
        let reason = self.reason.as_deref()?;
        Some(if self.is_automatic() {
            Phrase::quotation(reason)
        } else {
            Phrase::default().with(reason, SpanKind::Reason)
        })
    }

    /// Returns whether this is the note of the stop that `/hosts` is at, and not of an earlier one.
    pub fn is_of(&self, hosts: &HostsNode) -> bool {
        hosts.version == Ok(ClusterVersion::Stop)
            && self
                .hosts_data_version
                .is_none_or(|version| version == hosts.data_version.0)
    }
}

impl Withhold for StopNote {
    fn withhold(&mut self) {
        self.remove_cause();
    }
}

/// A host that reports an error; all fields are safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailingHost {
    /// The name of the host's znode.
    pub name: String,
    /// The version that the host reports.
    pub version: Option<ClusterVersion>,
    /// The error, truncated if it is long.
    pub error: String,
}

impl FailingHost {
    /// Returns the hosts that report an error.
    pub fn of(reading: &ClusterReading) -> Vec<FailingHost> {
        let failing = |host: &Host| {
            Some(FailingHost {
                name: host.name.clone(),
                version: host.known_version().cloned(),
                error: host.truncated_error()?,
            })
        };
        reading.hosts.iter().filter_map(failing).collect()
    }
}

/// A deployed commit whose deploy has failed on some hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedDeploy {
    pub commit: Revision,
    /// Safe to print.
    pub hosts: Vec<String>,
}

impl Host {
    /// Returns the host's error with the last line of its output, each truncated if it is long.
    pub fn error_with_output(&self) -> Option<String> {
        let error = self.truncated_error()?;
        Some(match &self.output {
            Some(output) => format!("{error}: {}", shortened(output)),
            None => error,
        })
    }

    /// Returns the host's error, truncated if it is long.
    pub fn truncated_error(&self) -> Option<String> {
        self.error.as_deref().map(shortened)
    }

    /// Returns why its files cannot be repaired, truncated if that is long.
    pub fn truncated_repair_error(&self) -> Option<String> {
        self.repair_error.as_deref().map(shortened)
    }
}

fn shortened(error: &str) -> String {
    abridged(error, ERROR_CHARACTERS_MAX, ERROR_CHARACTERS_MAX / 2)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{DataVersion, Observed};

    fn note(hosts_data_version: Option<i32>) -> StopNote {
        StopNote {
            is_failure: false,
            added: None,
            reason: None,
            by: "jim".to_owned(),
            at: "1970-01-01T00:00:00Z".to_owned(),
            replaced: None,
            hosts_data_version,
        }
    }

    #[test]
    fn stop_note_does_not_apply_to_a_later_stop() {
        let hosts = |json: &str, version| HostsNode::new(json.as_bytes(), DataVersion(version));
        let stopped = hosts("{\"version\":null}", 7);
        assert!(note(Some(7)).is_of(&stopped));
        assert!(!note(Some(6)).is_of(&stopped));
        assert!(!note(Some(7)).is_of(&hosts("{\"version\":\"v\"}", 7)));
        assert!(
            note(None).is_of(&stopped),
            "a note that does not say so is taken for what it is"
        );
    }

    #[test]
    fn long_host_errors_are_truncated() {
        let host = |error: &str| Host {
            error: Some(error.to_owned()),
            ..Host::new("web", Observed::Known(None))
        };
        assert_eq!(host("disk").truncated_error().as_deref(), Some("disk"));
        let cut = host(&"é".repeat(1_000)).truncated_error().unwrap();
        assert_eq!(cut, format!("{} ... {}", "é".repeat(200), "é".repeat(100)));
    }
}
