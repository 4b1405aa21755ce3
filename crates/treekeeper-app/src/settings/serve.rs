//! The daemon's settings: its schedule, listen address, authentication and webhook secrets.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use treekeeper_config::duration::duration;
use treekeeper_config::{MetricsKey, SecretPlace, ServeKeys, TEST_PACE, WebhookKeys, read_text};
use treekeeper_controller::access::Tokens;
use treekeeper_model::Problem;
use treekeeper_model::remedy::Remedy;
use treekeeper_reconciler::Schedule;

use super::tokens;

/// The shortest secret of a webhook: a shorter one can be guessed.
const SECRET_BYTES_MIN: usize = 16;

/// The settings of the daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServeSettings {
    pub listen: String,
    /// The session timeout to request: a replica that dies is replaced after it.
    pub session_timeout: Duration,
    pub schedule: Schedule,
    /// The host names under which the daemon is reached, besides its address.
    pub hosts: Vec<String>,
    /// The path prefix under which a proxy serves the daemon; empty for none.
    pub base_path: String,
    /// The daemon's external URL.
    pub url: Option<String>,
    /// Whether everybody may read the metrics.
    pub has_open_metrics: bool,
    tokens: Option<PathBuf>,
    has_oidc: bool,
    allow_plaintext: bool,
    /// The files of the certificate and its key.
    tls: Option<(PathBuf, PathBuf)>,
}

impl ServeSettings {
    /// Builds the settings from `[serve]`.
    ///
    /// # Errors
    /// Fails if a duration can't be used.
    pub(crate) fn of(keys: &ServeKeys) -> Result<ServeSettings, Problem> {
        let schedule = Schedule {
            syncing: keys.sync,
            drift: keys.drift,
            poll: duration("serve.poll", &keys.poll)?,
            rescan: duration("serve.rescan", &keys.rescan)?,
            stale_max: duration("serve.stale_max", &keys.stale_max)?,
            pace: pace()?,
        };
        if schedule.poll.min(schedule.rescan) < schedule.pace {
            return Err(Problem::configuration(
                "serve.poll and serve.rescan must be at least 1s",
            ));
        }
        if let Some(Err(why)) = keys.url.as_deref().map(treekeeper_http::Address::parse) {
            return Err(Problem::configuration(format!("serve.url: {why}")));
        }

        Ok(ServeSettings {
            listen: keys.listen.clone(),
            session_timeout: duration("serve.session_timeout", &keys.session_timeout)?,
            schedule,
            hosts: keys.hosts.clone(),
            base_path: base_path(keys.base_path.as_deref().unwrap_or_default()).ok_or_else(|| {
                Problem::configuration("serve.base_path must be a path such as \"/treekeeper\"")
            })?,
            url: keys.url.clone(),
            has_open_metrics: keys.metrics == MetricsKey::Open,
            tokens: keys.tokens.clone(),
            has_oidc: keys.oidc.is_some(),
            allow_plaintext: keys.allow_plaintext,
            tls: match (&keys.tls.certificate, &keys.tls.key) {
                (None, None) => None,
                (Some(certificate), Some(key)) => Some((certificate.clone(), key.clone())),
                _ => {
                    return Err(Problem::configuration(
                        "[serve.tls] requires both certificate and key, or neither",
                    ));
                }
            },
        })
    }

    /// Reads the certificate and its key, as PEM texts; there are none for plain HTTP.
    ///
    /// # Errors
    /// Fails if a file can't be read.
    pub fn certificate(&self) -> Result<Option<(String, String)>, Problem> {
        let read = |(certificate, key): &(PathBuf, PathBuf)| Ok((read_text(certificate)?, read_text(key)?));
        self.tls.as_ref().map(read).transpose()
    }

    /// Reads the current tokens from the token file; there are none if no file is configured.
    ///
    /// # Errors
    /// Fails if the file can't be read or has an invalid line.
    pub fn tokens(&self) -> Result<Tokens, Problem> {
        match &self.tokens {
            Some(file) => tokens::read(file),
            None if self.has_oidc => Ok(Tokens::default().required()),
            None => Ok(Tokens::default()),
        }
    }

    /// Returns the address to listen at.
    ///
    /// # Errors
    /// Fails if the address is invalid, or if other machines can reach it without authentication or, unless plaintext
    /// is allowed, without TLS.
    pub fn address(&self, tokens: &Tokens) -> Result<SocketAddr, Problem> {
        let address: SocketAddr = self.listen.parse().map_err(|_| {
            Problem::usage(format!(
                "cannot listen on {:?}: expected an address with a port",
                self.listen
            ))
            .with_hint("use an address such as 127.0.0.1:7070 or [::1]:0")
        })?;
        if address.ip().is_loopback() {
            return Ok(address);
        }

        let refused = |why: &str, hint: &'static str| {
            let message = format!("other machines can reach {address}, and {why}");
            Err(Problem::usage(message).with_hint(hint))
        };
        if !tokens.are_required() {
            return refused(
                "no tokens are configured to authenticate users",
                "create a token with `treekeeper token new NAME --role admin`, save the token's line in a \
                 file, and set `tokens` in [serve] to that file; alternatively, listen on 127.0.0.1",
            );
        }
        if self.tls.is_none() && !self.allow_plaintext {
            return refused(
                "tokens would be sent unencrypted",
                "configure a certificate in [serve.tls], or set `allow_plaintext = true` in \
                 [serve] if a proxy terminates TLS",
            );
        }
        Ok(address)
    }
}

/// Returns a proxy's base path without a trailing slash; `None` unless it can be used in a link without escaping.
pub fn base_path(text: &str) -> Option<String> {
    let path = text.strip_suffix('/').unwrap_or(text);
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let is_name = |name: &str| !matches!(name, "" | "." | "..") && name.bytes().all(is_plain);
    (path.is_empty() || path.strip_prefix('/')?.split('/').all(is_name)).then(|| path.to_owned())
}

/// Reads the webhook secrets, the current secret first.
///
/// # Errors
/// Fails if a file or variable can't be read, or a secret is too short.
pub(crate) fn webhook_secrets(keys: &WebhookKeys) -> Result<Vec<String>, Problem> {
    let secrets = [&keys.secret, &keys.previous].into_iter().flatten();
    secrets.map(webhook_secret).collect()
}

fn webhook_secret(place: &SecretPlace) -> Result<String, Problem> {
    let secret = place.read("[webhook]")?;
    if secret.len() >= SECRET_BYTES_MIN {
        Ok(secret)
    } else {
        Err(Problem::configuration(format!(
            "a secret in [webhook] has {} bytes, but at least {SECRET_BYTES_MIN} are required",
            secret.len()
        ))
        .with_remedy(Remedy::custom("generate a secret with `openssl rand -hex 32`")))
    }
}

/// Returns the unit of the daemon's fixed pauses. Tests shorten it, and a release build ignores them.
fn pace() -> Result<Duration, Problem> {
    match std::env::var(TEST_PACE) {
        Ok(text) if cfg!(debug_assertions) => duration(TEST_PACE, &text),
        _ => Ok(Schedule::default().pace),
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_reconciler::Syncing;

    use super::*;

    fn settings(text: &str) -> Result<ServeSettings, String> {
        let keys: ServeKeys = toml::from_str(text).unwrap();
        ServeSettings::of(&keys).map_err(|problem| problem.to_string())
    }

    #[test]
    fn unset_schedule_keys_use_defaults() {
        assert_eq!(settings("").unwrap().schedule, Schedule::default());
        let slow = settings("poll = '5m'\nsync = 'manual'").unwrap().schedule;
        assert_eq!(
            (slow.poll, slow.syncing),
            (Duration::from_secs(300), Syncing::Manual)
        );
    }

    #[test]
    fn public_listen_address_requires_tokens_and_plaintext_opt_in() {
        let line = format!("ada admin {}", "0".repeat(64));
        let tokens = Tokens::parse(&line).unwrap();
        let listens = |text: &str, tokens: &Tokens| {
            let address = settings(text).unwrap().address(tokens);
            address.map_or_else(|problem| problem.to_string(), |address| address.to_string())
        };
        let none = Tokens::default();
        insta::assert_snapshot!(listens("", &none), @"127.0.0.1:7070");
        insta::assert_snapshot!(listens("listen = '[::1]:0'", &none), @"[::1]:0");
        insta::assert_snapshot!(listens("listen = '[::]:1'\nallow_plaintext = true", &none), @"other machines can reach [::]:1, and no tokens are configured to authenticate users");
        insta::assert_snapshot!(listens("listen = '10.0.0.7:1'", &tokens), @"other machines can reach 10.0.0.7:1, and tokens would be sent unencrypted");
        insta::assert_snapshot!(listens("listen = '10.0.0.7:1'\nallow_plaintext = true", &tokens), @"10.0.0.7:1");
    }

    #[test]
    fn base_path_rejects_other_hosts_traversal_and_markup() {
        assert_eq!(
            ["/a/b/", "/", ""].map(|text| base_path(text).unwrap()),
            ["/a/b", "", ""]
        );
        for wrong in [
            "a",
            "//evil.example",
            "/a/../b",
            "/\"><b>",
            "/a b",
            "/\\evil.example",
        ] {
            assert_eq!(base_path(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn zero_or_invalid_poll_interval_is_rejected() {
        insta::assert_snapshot!(settings("poll = '0s'").unwrap_err(), @"serve.poll and serve.rescan must be at least 1s");
        insta::assert_snapshot!(settings("poll = 'often'").unwrap_err(), @r#"serve.poll = "often" is not a valid duration; expected a value such as "30s", up to one year"#);
    }

    #[test]
    fn short_webhook_secret_is_rejected_without_being_shown() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("secret");
        std::fs::write(&file, "hunter2\n").unwrap();
        let keys = WebhookKeys {
            secret: Some(SecretPlace::File(file)),
            previous: None,
        };
        let problem = webhook_secrets(&keys).unwrap_err().to_string();
        insta::assert_snapshot!(problem, @"a secret in [webhook] has 7 bytes, but at least 16 are required");
    }
}
