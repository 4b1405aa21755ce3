//! Every configuration key and its default.
//!
//! The numbers come from the modules that use them, so they cannot diverge.

use std::time::Duration;

use toml::Value;
use treekeeper_core::model::backup::BACKUP_BYTES_MAX;
use treekeeper_core::plan::{BatchLimits, DeleteBudget};
use treekeeper_core::reconciler::Schedule;
use treekeeper_core::treefile::ParseLimits;

use crate::git::{GitOptions, ProcessLimits, ReadLimits};
use crate::zk::SessionOptions;

/// Where the daemon listens: only this machine reaches it.
pub const LISTEN: &str = "127.0.0.1:7070";

/// The first pause between two tries of a deploy.
pub const AGENT_RETRY_PAUSE: Duration = Duration::from_secs(10);
/// How long a dead host counts as alive; long enough for a short break of the connection.
pub const AGENT_SESSION_TIMEOUT: Duration = Duration::from_secs(10);

/// A configuration key.
pub struct Key {
    /// Including the section: `git.url`.
    pub name: &'static str,
    pub preset: Preset,
}

/// A key's default.
#[derive(Clone, Copy)]
pub enum Preset {
    /// A value that the file could hold.
    Value(fn() -> Value),
    /// A default that is no literal value, described in words.
    Words(&'static str),
}

const fn value(name: &'static str, value: fn() -> Value) -> Key {
    Key {
        name,
        preset: Preset::Value(value),
    }
}

const fn words(name: &'static str, words: &'static str) -> Key {
    Key {
        name,
        preset: Preset::Words(words),
    }
}

/// Every key, section by section.
pub const KEYS: &[Key] = &[
    value("zookeeper", || text(&SessionOptions::default().connect)),
    value("overlay", || text("merge")),
    value("lock", || text("zktools")),
    value("lock_wait", || text("0s")),
    value("bump", || text("commit")),
    value("repair", || Value::Boolean(false)),
    words(
        "on_drift",
        "not set: \"overwrite\", and \"keep\" for a daemon that reports drift",
    ),
    words("cluster", "not set: the connection string"),
    value("notify", || Value::Array(Vec::new())),
    value("mount", || Value::Array(Vec::new())),
    value("after_sync", || Value::Array(Vec::new())),
    value("before_sync", || Value::Array(Vec::new())),
    words("git.url", "not set: commands that read the repository need it"),
    words("git.branch", "not set: the branch that the remote's HEAD names"),
    value("git.path", || text(".")),
    words(
        "git.mirror",
        "not set: in the user's state directory, one for each repository",
    ),
    value("git.history", || text("fast-forward")),
    value("git.retries", || git(|options| number(options.retries))),
    value("git.retry_pause", || git(|options| duration(options.retry_pause))),
    value("git.environment", || Value::Array(Vec::new())),
    words(
        "hosts.path",
        "not set: the znode that the cluster names, else /hosts",
    ),
    value("hosts.gate", || text("live")),
    words(
        "hosts.missing_after",
        "not set: until it is back, drained or removed",
    ),
    value("hosts.min", || number(0)),
    value("hosts.list", || Value::Array(Vec::new())),
    value("hosts.canary", || Value::Array(Vec::new())),
    value("hosts.soak", || text("0s")),
    value("roots.allow", || Value::Array(Vec::new())),
    value("delete.znodes_max", || number(DeleteBudget::default().znodes_max)),
    value("delete.percent_max", || {
        number(DeleteBudget::default().percent_max)
    }),
    value("delete.take_over", || Value::Array(Vec::new())),
    value("delete.protect", || Value::Array(Vec::new())),
    value("delete.prune_roots", || Value::Boolean(false)),
    value("ownership.ignore", || Value::Array(Vec::new())),
    value("ownership.create_only", || Value::Array(Vec::new())),
    value("backup.bytes_max", || number(BACKUP_BYTES_MAX)),
    value("secrets.names", || Value::Array(Vec::new())),
    value("limits.file_bytes", || {
        number(ReadLimits::default().file_bytes_max)
    }),
    value("limits.repository_bytes", || {
        number(ReadLimits::default().total_bytes_max)
    }),
    value("limits.line_bytes", || number(ParseLimits::default().line_bytes)),
    value("limits.znodes", || number(ParseLimits::default().znodes)),
    value("limits.depth", || number(ParseLimits::default().depth)),
    value("limits.path_bytes", || number(ParseLimits::default().path_bytes)),
    value("limits.node_data_bytes", || {
        number(ParseLimits::default().node_data_bytes)
    }),
    value("limits.child_names_bytes", || {
        number(ParseLimits::default().child_names_bytes)
    }),
    value("limits.transaction_bytes", || {
        number(BatchLimits::default().transaction_bytes_max)
    }),
    value("limits.transaction_operations", || {
        number(BatchLimits::default().transaction_operations_max)
    }),
    value("limits.batch_bytes", || {
        number(BatchLimits::default().batch_bytes_max)
    }),
    value("limits.diagnostics", || {
        number(ParseLimits::default().diagnostics)
    }),
    value("limits.connect_timeout", || {
        duration(SessionOptions::default().connect_timeout)
    }),
    value("limits.request_timeout", || {
        duration(SessionOptions::default().request_timeout)
    }),
    value("limits.session_timeout", || {
        duration(SessionOptions::default().session_timeout)
    }),
    value("limits.git_timeout", || {
        duration(ProcessLimits::default().wall_max.unwrap_or_default())
    }),
    value("limits.git_memory_bytes", || {
        number(
            ProcessLimits::default()
                .address_space_bytes_max
                .unwrap_or_default(),
        )
    }),
    words("auth.digest", "not set: no credentials"),
    words("auth.sasl", "not set: no credentials"),
    value("auth.allow_plaintext", || Value::Boolean(false)),
    value("auth.acl", || text("inherit")),
    words("auth.tls.ca", "not set: no TLS, or the system's authorities"),
    words("auth.tls.certificate", "not set: no client certificate"),
    words("auth.tls.key", "not set: no client certificate"),
    value("serve.listen", || text(LISTEN)),
    value("serve.poll", || duration(Schedule::default().poll)),
    value("serve.rescan", || duration(Schedule::default().rescan)),
    value("serve.stale_max", || duration(Schedule::default().stale_max)),
    value("serve.session_timeout", || text("10s")),
    value("serve.sync", || text("auto")),
    value("serve.drift", || text("report")),
    words(
        "serve.tokens",
        "not set: this machine may read, and nobody may do more",
    ),
    value("serve.hosts", || Value::Array(Vec::new())),
    value("serve.allow_plaintext", || Value::Boolean(false)),
    value("serve.metrics", || text("token")),
    words("serve.tls.certificate", "not set: plain HTTP"),
    words("serve.tls.key", "not set: plain HTTP"),
    words("agent.host", "not set: the machine's name"),
    words("agent.role", "not set"),
    value("agent.run_directory", || text("/var/lib/treekeeper/agent")),
    value("agent.deploy", || Value::Array(Vec::new())),
    value("agent.after", || Value::Array(Vec::new())),
    value("agent.timeout", || text("600s")),
    words("agent.lock", "not set: hosts don't wait for each other"),
    value("agent.retries", || number(0)),
    value("agent.retry_pause", || duration(AGENT_RETRY_PAUSE)),
    value("agent.on_failure", || text("stop")),
    words("agent.max_parallel", "not set: all hosts at once"),
    value("agent.session_timeout", || duration(AGENT_SESSION_TIMEOUT)),
    words("agent.metrics", "not set: no port is opened"),
    value("agent.file", || Value::Array(Vec::new())),
    words("webhook.secret", "not set: no webhook is accepted"),
    words("webhook.previous", "not set"),
    words("commit_status.forge", "not set: no statuses"),
    words("commit_status.url", "not set: the forge's own address"),
    words("commit_status.token", "not set: statuses need it"),
    words("commit_status.repository", "not set: the one that git.url names"),
    value("commit_status.success", || text("converged")),
    words("commit_status.link", "not set"),
];

fn text(text: &str) -> Value {
    Value::String(text.to_owned())
}

fn number(number: impl TryInto<i64>) -> Value {
    Value::Integer(number.try_into().unwrap_or(i64::MAX))
}

fn duration(duration: Duration) -> Value {
    match duration.subsec_millis() {
        0 => text(&format!("{}s", duration.as_secs())),
        _ => text(&format!("{}ms", duration.as_millis())),
    }
}

/// Returns one of git's defaults. They need a repository, so a placeholder is used.
fn git(ask: impl Fn(&GitOptions) -> Value) -> Value {
    GitOptions::new("https://git.example.com/trees.git", "mirror")
        .map_or(Value::Boolean(false), |options| ask(&options))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::app::config::Config;

    /// Returns a section's keys, taken from the error message for an unknown key.
    fn taken(section: &str) -> Vec<String> {
        let text = match section {
            "" => "nonsense = 1".to_owned(),
            section => format!("[{section}]\nnonsense = 1"),
        };
        let error = toml::from_str::<Config>(&text).unwrap_err().message().to_owned();
        let (_, names) = error.split_once("expected").unwrap();
        let names = names.split('`').skip(1).step_by(2);
        names
            .map(|name| match section {
                "" => name.to_owned(),
                section => format!("{section}.{name}"),
            })
            .collect()
    }

    #[test]
    fn every_key_that_the_file_takes_is_shown() {
        let mut wanted = BTreeSet::new();
        let mut sections = vec![String::new()];
        while let Some(section) = sections.pop() {
            for key in taken(&section) {
                let text = format!("[{key}]\nnonsense = 1");
                let error = toml::from_str::<Config>(&text).unwrap_err().message().to_owned();
                // A key that rejects a table for another reason is a value, or a secret's place.
                if error.starts_with("unknown field") {
                    sections.push(key);
                } else {
                    wanted.insert(key);
                }
            }
        }
        let shown: BTreeSet<String> = KEYS.iter().map(|key| key.name.to_owned()).collect();
        assert_eq!(shown, wanted);
    }

    #[test]
    fn the_defaults_are_values_that_the_file_takes() {
        for key in KEYS {
            if let Preset::Value(value) = key.preset {
                let text = match key.name.rsplit_once('.') {
                    None => format!("{} = {}", key.name, value()),
                    Some((section, name)) => format!("[{section}]\n{name} = {}", value()),
                };
                assert!(toml::from_str::<Config>(&text).is_ok(), "{text}");
            }
        }
    }
}
