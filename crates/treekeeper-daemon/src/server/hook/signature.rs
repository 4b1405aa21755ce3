//! Signatures of webhooks: how each forge proves that it knows the secret.

use axum::http::{HeaderMap, HeaderValue};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, Mac};
use sha2::Sha256;
use treekeeper_model::from_hex;

/// Headers that hold the HMAC-SHA256 of the body in hexadecimal, with `sha256=` before it or without.
const SIGNATURES: [&str; 5] = [
    // GitHub.
    "x-hub-signature-256",
    // Bitbucket. GitHub's header of this name holds a SHA-1, which is not accepted.
    "x-hub-signature",
    "x-forgejo-signature",
    "x-gitea-signature",
    "x-signature",
];

/// GitLab sends the secret itself, or a Standard Webhooks signature made with a secret that begins with `whsec_`.
const TOKEN: &str = "x-gitlab-token";
const ID: &str = "webhook-id";
const TIMESTAMP: &str = "webhook-timestamp";
const STANDARD_SIGNATURE: &str = "webhook-signature";
const STANDARD_SECRET: &[u8] = b"whsec_";
/// The maximum clock skew of a forge, in seconds: an older request may be a replay.
const SKEW_MAX: u64 = 300;

/// The secrets that a webhook may be signed with; there are two during a rotation.
#[derive(Clone, Default)]
pub struct HookSecrets(Vec<Vec<u8>>);

/// Why a webhook is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(in crate::server) enum Refusal {
    #[error("no secret is configured; set `secret` in [webhook]")]
    NoSecret,
    #[error("the request has no signature; configure the secret from [webhook] in the forge")]
    Unsigned,
    #[error("the signature does not match the secret in [webhook]")]
    WrongSecret,
    #[error("the timestamp differs from the server's time by more than five minutes; check the clocks")]
    Old,
    #[error("the request body exceeds the limit of 25 MB")]
    TooLarge,
    #[error("timed out reading the request body")]
    Incomplete,
    #[error("the Host header is not listed in `hosts` in [serve]")]
    OtherHost,
}

/// Verifies one request while its body arrives.
pub(super) struct Verifier {
    /// Whether a header contains one of the secrets verbatim.
    is_known: bool,
    /// For each secret and scheme, the signatures that the request has.
    checks: Vec<(Hmac<Sha256>, Vec<Vec<u8>>)>,
    otherwise: Refusal,
}

impl Verifier {
    /// Takes the next part of the body.
    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.checks.iter_mut().for_each(|(mac, _)| mac.update(bytes));
    }

    /// Checks that the request proves that it knows one of the secrets.
    pub(super) fn verify(&self) -> Result<(), Refusal> {
        let matches = |(mac, given): &(Hmac<Sha256>, Vec<Vec<u8>>)| {
            given.iter().any(|given| mac.clone().verify_slice(given).is_ok())
        };
        if self.is_known || self.checks.iter().any(matches) {
            Ok(())
        } else {
            Err(self.otherwise)
        }
    }
}

impl HookSecrets {
    /// Returns the secrets; without any, no webhook is accepted.
    pub fn new(secrets: impl IntoIterator<Item = String>) -> HookSecrets {
        HookSecrets(secrets.into_iter().map(String::into_bytes).collect())
    }

    /// Begins to verify a request with these headers; `now` is in seconds since 1970.
    pub(super) fn verifier(&self, headers: &HeaderMap, now: i64) -> Verifier {
        // A forge sends either the secret itself as a token, or an HMAC of the body. Any of the configured
        // secrets, which are in `self.0`, may match.
        let token = headers.get(TOKEN);
        let signatures = SIGNATURES
            .iter()
            .filter_map(|name| headers.get(*name).map(HeaderValue::as_bytes));
        let is_signed = token.is_some()
            || signatures.clone().next().is_some()
            || headers.contains_key(STANDARD_SIGNATURE);

        let given: Vec<Vec<u8>> = signatures
            .filter_map(|value| from_hex(value.strip_prefix(b"sha256=").unwrap_or(value)))
            .collect();
        let mut checks = Vec::new();
        if !given.is_empty() {
            let macs = self.0.iter().filter_map(|secret| mac(secret, b""));
            checks.extend(macs.map(|mac| (mac, given.clone())));
        }
        let mut verifier = Verifier {
            is_known: token.is_some_and(|token| self.knows(token.as_bytes())),
            checks,
            // This is the reason to report if neither the token nor a signature matches.
            otherwise: match (self.0.is_empty(), is_signed) {
                (true, _) => Refusal::NoSecret,
                (_, false) => Refusal::Unsigned,
                (_, true) => Refusal::WrongSecret,
            },
        };

        if self.0.is_empty() {
            return verifier;
        }

        // A Standard Webhooks signature also covers an id and a timestamp, which limits replays.
        let Some(id) = headers.get(ID) else {
            return verifier;
        };
        let Some(timestamp) = headers.get(TIMESTAMP) else {
            return verifier;
        };
        let sent = timestamp.to_str().ok().and_then(|text| text.parse::<i64>().ok());
        if sent.is_none_or(|sent| sent.abs_diff(now) > SKEW_MAX) {
            verifier.otherwise = Refusal::Old;
            return verifier;
        }

        let start = [id.as_bytes(), b".", timestamp.as_bytes(), b"."].concat();
        let given = headers.get_all(STANDARD_SIGNATURE).into_iter();
        let given = given.flat_map(|value| value.as_bytes().split(|byte| *byte == b' '));
        let given: Vec<Vec<u8>> = given
            .filter_map(|text| STANDARD.decode(text.strip_prefix(b"v1,")?).ok())
            .collect();
        let keys = self
            .0
            .iter()
            .filter_map(|secret| STANDARD.decode(secret.strip_prefix(STANDARD_SECRET)?).ok());
        verifier
            .checks
            .extend(keys.filter_map(|key| Some((mac(&key, &start)?, given.clone()))));
        verifier
    }

    /// Compares hashes, so that timing reveals nothing about the secret.
    fn knows(&self, token: &[u8]) -> bool {
        let is_it = |secret: &Vec<u8>| {
            let given = mac(secret, token).map(|mac| mac.finalize().into_bytes());
            let own = mac(secret, secret);
            match (given, own) {
                (Some(given), Some(own)) => own.verify_slice(&given).is_ok(),
                _ => false,
            }
        };
        self.0.iter().any(is_it)
    }
}

fn mac(secret: &[u8], text: &[u8]) -> Option<Hmac<Sha256>> {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret).ok()?;
    mac.update(text);
    Some(mac)
}

#[cfg(test)]
mod tests {
    use super::*;

    impl HookSecrets {
        /// Verifies a body that arrives byte by byte.
        fn verify(&self, headers: &HeaderMap, body: &[u8], now: i64) -> bool {
            let mut verifier = self.verifier(headers, now);
            body.chunks(1).for_each(|byte| verifier.update(byte));
            verifier.verify().is_ok()
        }
    }

    /// GitHub's documented example.
    const SECRET: &str = "It's a Secret to Everybody";
    const BODY: &[u8] = b"Hello, World!";
    const SIGNATURE: &str = "757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";

    fn verified(secrets: &[&str], name: &'static str, value: &str) -> bool {
        let secrets = HookSecrets::new(secrets.iter().map(|secret| (*secret).to_owned()));
        let mut headers = HeaderMap::new();
        headers.insert(name, value.parse().unwrap());
        secrets.verify(&headers, BODY, 0)
    }

    /// The example of Standard Webhooks.
    fn verified_with_time(secret: &str, signature: &str, now: i64) -> bool {
        let mut headers = HeaderMap::new();
        headers.insert(ID, "msg_p5jXN8AQM9LWM0D4loKWxJek".parse().unwrap());
        headers.insert(TIMESTAMP, "1614265330".parse().unwrap());
        headers.insert(STANDARD_SIGNATURE, signature.parse().unwrap());
        HookSecrets::new([secret.to_owned()]).verify(&headers, br#"{"test": 2432232314}"#, now)
    }

    #[test]
    fn timestamped_signature_is_valid_for_five_minutes() {
        const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
        const SIGNATURE: &str = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=";
        const SENT: i64 = 1_614_265_330;
        assert!(verified_with_time(SECRET, SIGNATURE, SENT));
        let several = format!("v1a,AAAA v1,AAAA {SIGNATURE}");
        assert!(verified_with_time(SECRET, &several, SENT - 300));
        assert!(!verified_with_time(SECRET, SIGNATURE, SENT + 301));
        assert!(!verified_with_time(SECRET, SIGNATURE, SENT - 301));
        assert!(!verified_with_time(SECRET, "v1,AAAA", SENT));
        assert!(!verified_with_time(
            SECRET.trim_start_matches("whsec_"),
            SIGNATURE,
            SENT
        ));
    }

    #[test]
    fn signature_header_of_each_forge_is_verified() {
        let prefixed = format!("sha256={SIGNATURE}");
        assert!(verified(&[SECRET], "x-hub-signature-256", &prefixed));
        assert!(verified(&[SECRET], "x-hub-signature", &prefixed));
        assert!(verified(&[SECRET], "x-gitea-signature", SIGNATURE));
        assert!(verified(&[SECRET], "x-forgejo-signature", SIGNATURE));
        assert!(verified(&[SECRET], "x-signature", &prefixed));
        assert!(verified(&["the new one", SECRET], "x-signature", &prefixed));
        assert!(verified(&[SECRET], "x-gitlab-token", SECRET));
    }

    #[test]
    fn wrong_or_malformed_signatures_are_rejected() {
        let prefixed = format!("sha256={SIGNATURE}");
        assert!(!verified(&[], "x-hub-signature-256", &prefixed));
        assert!(!verified(&["another"], "x-hub-signature-256", &prefixed));
        assert!(!verified(
            &[SECRET],
            "x-hub-signature",
            "sha1=01dc10d0c83e72ed246219cdd91669667fe2ca59"
        ));
        for value in ["", "sha256=", "sha256=7", "sha256=zz", &SIGNATURE[2..]] {
            assert!(!verified(&[SECRET], "x-hub-signature-256", value), "{value}");
        }
        assert!(!verified(&[SECRET], "x-gitlab-token", "It's a Secret"));
        assert!(!verified(&[SECRET], "x-gitlab-token", ""));
    }
}
