//! One line and one severity for monitoring systems, worded like zc.zkdeployment's monitors, since alerts depend on the
//! text.

use std::collections::BTreeSet;

use jiff::Timestamp;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{ClusterVersion, printable, utc};
use treekeeper_sync::gate::HostConvergence;

/// The severity; the number is the exit code for monitoring systems.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Ok = 0,
    Warning = 1,
    Critical = 2,
}

/// The result of a monitor check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub level: Level,
    /// One line, safe to print.
    pub text: String,
    /// The measurements, as performance data: `hosts=3`.
    measured: Vec<String>,
}

fn finding(level: Level, text: impl Into<String>) -> Finding {
    Finding {
        level,
        text: text.into(),
        measured: Vec::new(),
    }
}

impl Finding {
    /// Returns the result for a cluster that could not be read.
    pub fn unknown(why: &str) -> Finding {
        finding(Level::Critical, why)
    }

    /// Adds a problem and raises the severity to at least `level`, unless the result is already critical.
    pub fn with_problem(self, level: Level, why: &str) -> Finding {
        match self.level {
            Level::Critical => self,
            _ if self.text.contains(why) => Finding {
                level: self.level.max(level),
                ..self
            },
            _ => Finding {
                level: self.level.max(level),
                text: format!("{}; {}", self.text, printable(why)),
                ..self
            },
        }
    }

    /// Replaces the text and raises the severity to at least `level`, unless the result is already critical.
    pub fn replaced(self, level: Level, text: &str) -> Finding {
        match self.level {
            Level::Critical => self,
            _ => Finding {
                level: self.level.max(level),
                text: printable(text).into_owned(),
                ..self
            },
        }
    }

    fn with(self, measured: impl IntoIterator<Item = String>) -> Finding {
        Finding {
            measured: measured.into_iter().collect(),
            ..self
        }
    }

    /// Returns the line as plugins of Nagios print it: the level, the text, and the performance data.
    pub fn to_nagios(&self) -> String {
        let level = match self.level {
            Level::Ok => "OK",
            Level::Warning => "WARNING",
            Level::Critical => "CRITICAL",
        };
        // The first bar ends the text.
        let text = self.text.replace('|', "/");
        if self.measured.is_empty() {
            format!("{level} - {text}")
        } else {
            format!("{level} - {text} | {}", self.measured.join(" "))
        }
    }
}

/// The contents of an agent's status file, `TIME PID VERSION STATUS`.
#[derive(Clone, Debug, PartialEq)]
pub struct Status {
    /// In seconds since 1970.
    pub since: f64,
    pub version: String,
    /// The agent's state; `done` and `error` are final.
    pub status: String,
}

impl Status {
    /// Parses a status record.
    ///
    /// # Errors
    /// Fails if the record is malformed.
    pub fn parse(record: &str) -> Result<Status, String> {
        let mut fields = record.trim_end().splitn(4, ' ');
        let mut field = || fields.next().filter(|field| !field.is_empty());
        let mut read = || {
            let since = field()?.parse().ok()?;
            field()?;
            Some(Status {
                since,
                version: printable(field()?).into_owned(),
                status: printable(field()?).into_owned(),
            })
        };
        read().ok_or_else(|| "the status is not a valid agent record".to_owned())
    }
}

/// The thresholds for the duration of a deploy, in seconds.
#[derive(Clone, Copy, Debug)]
pub struct DeployThresholds {
    pub warning: f64,
    pub critical: f64,
}

/// Checks one host by comparing its agent's status file with its znode and with the cluster's version.
pub fn host(
    cluster: &ClusterReading,
    name: &str,
    status: Result<Status, String>,
    thresholds: DeployThresholds,
    now: Timestamp,
) -> Finding {
    use Level::{Critical, Ok as Fine, Warning};
    let Some(host) = cluster.hosts.iter().find(|host| host.name == name) else {
        return finding(Critical, "Host not registered");
    };
    let wanted = match cluster.version() {
        // This is zc.zkdeployment's wording for ALL STOP, which existing alerts may match.
        Ok(ClusterVersion::Stop) => return finding(Warning, "Cluster version is None"),
        Ok(ClusterVersion::Paused) => return finding(Fine, "Paused"),
        Ok(version) => version.to_string(),
        Err(fault) => return finding(Critical, format!("{} {fault}", cluster.hosts_path)),
    };

    let Status {
        since,
        version,
        status,
    } = match status {
        Ok(status) => status,
        Err(why) => return finding(Critical, why),
    };
    if status == "error" {
        return finding(Critical, format!("Error deploying {version}"));
    }

    if status == "done" {
        let reported = host.known_version().map(ToString::to_string);
        return match reported {
            _ if version != wanted => finding(
                Critical,
                format!("Version mismatch (status: {version}, cluster: {wanted})"),
            ),
            None if host.is_denied() => finding(Critical, "No permission to read the host's version"),
            None => finding(Critical, "No version information for host"),
            Some(reported) if reported != version => finding(
                Critical,
                format!("Version mismatch (status: {version}, zk: {reported})"),
            ),
            Some(_) => finding(Fine, version),
        };
    }

    // A deploy is in progress, so only its duration can be a problem.
    let age = now.as_millisecond() as f64 / 1_000.0 - since;
    let late = |limit: f64| format!("Too long deploying {version} ({status}; {age:.0} > {limit:.0})");
    let found = match age {
        _ if age > thresholds.critical => finding(Critical, late(thresholds.critical)),
        _ if age > thresholds.warning => finding(Warning, late(thresholds.warning)),
        _ => finding(Fine, status),
    };
    // Nagios performance data have the form `name=value;warning;critical`.
    found.with([format!(
        "age={age:.0}s;{};{}",
        thresholds.warning, thresholds.critical
    )])
}

/// Checks all hosts together, by the time that the slowest host has had to deploy the version.
pub fn cluster(cluster: &ClusterReading, hosts: &HostConvergence, now: Timestamp) -> Finding {
    let node = match &cluster.hosts_node {
        Some(node) => node,
        None => return finding(Level::Critical, format!("there is no {}", cluster.hosts_path)),
    };
    let wanted = match &node.version {
        // This is zc.zkdeployment's wording for ALL STOP, which existing alerts may match.
        Ok(ClusterVersion::Stop) => return finding(Level::Critical, "Cluster version is None"),
        Ok(ClusterVersion::Paused) => return finding(Level::Ok, "Paused"),
        Ok(version) => version,
        Err(fault) => return finding(Level::Critical, format!("{} {fault}", cluster.hosts_path)),
    };

    let since = node.modified_ms.unwrap_or_default();
    let minutes = (now.as_millisecond() - since).max(0) / 60_000;
    // Hosts whose version cannot be read are reported separately, as unknown.
    let unread = cluster.hosts.iter().filter(|host| host.version.fault().is_some());
    let unread: BTreeSet<&String> = unread.map(|host| &host.name).collect();
    let late = || hosts.late().filter(|name| !unread.contains(name));
    let cause = late()
        .next()
        .cloned()
        .or_else(|| hosts.absences.first().map(ToString::to_string));
    let level = match minutes {
        31.. => Level::Critical,
        16.. => Level::Warning,
        _ => Level::Ok,
    };

    let found = match (cause, cluster.host_fault_summary()) {
        (None, None) => {
            let since = Timestamp::from_millisecond(since).unwrap_or_default();
            let since = utc(since);
            finding(Level::Ok, format!("Converged ({wanted} since {since})"))
        }
        (None, Some(why)) => finding(level.max(Level::Warning), format!("Unknown ({why})")),
        (Some(host), _) => finding(level, format!("Unconverged ({host} after {minutes} minutes)")),
    };
    found.with([
        format!("hosts={}", cluster.hosts.len()),
        format!("late={}", late().count()),
    ])
}

#[cfg(test)]
mod tests {
    use treekeeper_model::cluster::{Host, HostsNode};
    use treekeeper_model::{DataVersion, Observed, Zxid};

    use super::*;

    fn reading(hosts: &str, version: Option<&str>) -> ClusterReading {
        let node = HostsNode::new(hosts.as_bytes(), DataVersion(1)).modified(60_000, Zxid(1));
        let version = version.map(|text| ClusterVersion::Text(text.into()));
        ClusterReading {
            hosts_node: Some(node),
            hosts: vec![Host::new("web-1", Observed::Known(version))],
            ..ClusterReading::never_synced()
        }
    }

    fn judged(reading: &ClusterReading, now: Timestamp) -> Finding {
        cluster(
            reading,
            &HostConvergence::of(reading, &Default::default(), now),
            now,
        )
    }

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_second(seconds).unwrap()
    }

    #[test]
    fn host_monitor_output_matches_zkdeployment_wording() {
        let thresholds = DeployThresholds {
            warning: 200.0,
            critical: 600.0,
        };
        let said = |hosts: &str, version: Option<&str>, record: &str, now| {
            let cluster = reading(hosts, version);
            let Finding { level, text, .. } =
                host(&cluster, "web-1", Status::parse(record), thresholds, at(now));
            format!("{} {text}", level as u8)
        };
        let a = r#"{"version":"a"}"#;
        let lines = [
            said(a, Some("a"), "100.5 7 a done", 200),
            said(a, Some("a"), "100.5 7 b done", 200),
            said(a, None, "100.5 7 a done", 200),
            said(a, Some("b"), "100.5 7 a done", 200),
            said(a, Some("b"), "100.5 7 a error", 200),
            said(a, Some("b"), "100.5 7 a running deploy", 200),
            said(a, Some("b"), "100.5 7 a running deploy", 400),
            said(a, Some("b"), "100.5 7 a running deploy", 4_000),
            said(a, Some("b"), "nonsense", 200),
            said(r#"{"version":null}"#, Some("b"), "100.5 7 a done", 200),
            said(r#"{"version":false}"#, Some("b"), "100.5 7 a done", 200),
        ];
        insta::assert_snapshot!(lines.join("\n"), @"
        0 a
        2 Version mismatch (status: b, cluster: a)
        2 No version information for host
        2 Version mismatch (status: a, zk: b)
        2 Error deploying a
        0 running deploy
        1 Too long deploying a (running deploy; 300 > 200)
        2 Too long deploying a (running deploy; 3900 > 600)
        2 the status is not a valid agent record
        1 Cluster version is None
        0 Paused
        ");
        let none = host(
            &ClusterReading::never_synced(),
            "web-1",
            Status::parse(""),
            thresholds,
            at(0),
        );
        assert_eq!(none, finding(Level::Critical, "Host not registered"));
    }

    #[test]
    fn cluster_severity_rises_with_the_delay_of_the_slowest_host() {
        let said = |version, minutes: i64| {
            let found = judged(&reading(r#"{"version":"a"}"#, version), at(60 + minutes * 60));
            format!("{} {}", found.level as u8, found.text)
        };
        let lines = [
            said(Some("a"), 5),
            said(None, 5),
            said(Some("b"), 16),
            said(Some("b"), 31),
        ];
        insta::assert_snapshot!(lines.join("\n"), @"
        0 Converged (a since 1970-01-01T00:01:00Z)
        0 Unconverged (web-1 after 5 minutes)
        1 Unconverged (web-1 after 16 minutes)
        2 Unconverged (web-1 after 31 minutes)
        ");
    }

    #[test]
    fn nagios_output_includes_severity_and_performance_data() {
        let late = judged(&reading(r#"{"version":"a|b"}"#, Some("a")), at(60 + 16 * 60));
        assert_eq!(
            late.to_nagios(),
            "WARNING - Unconverged (web-1 after 16 minutes) | hosts=1 late=1"
        );
        let fine = judged(&reading(r#"{"version":"a|b"}"#, Some("a|b")), at(60));
        assert_eq!(
            fine.to_nagios(),
            "OK - Converged (a/b since 1970-01-01T00:01:00Z) | hosts=1 late=0"
        );
        assert_eq!(finding(Level::Ok, "Paused").to_nagios(), "OK - Paused");
    }
}
