//! Webhooks. A verified push to the followed branch only triggers a fetch; the rest of its payload is ignored.

mod payload;
mod signature;

use std::collections::{BTreeSet, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockWriteGuard};
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use payload::PushTarget;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use signature::Verifier;
use strum::{IntoStaticStr, VariantArray};
use tokio::time::timeout;
use treekeeper_process::progress::NOTE;
use treekeeper_report::activity::{Activity, ActivityKind};
use treekeeper_sync::operation::Timestamp;

use super::{Context, RequestContext, answer};

pub use payload::Followed;
pub use signature::HookSecrets;
pub(super) use signature::Refusal;

/// The largest body; GitHub sends up to 25 MB.
const BODY_BYTES_MAX: usize = 25 << 20;
/// How much of a body is kept. A larger push triggers a fetch, regardless of its branch.
const KEPT_BYTES_MAX: usize = 1 << 20;
/// How long a body may take, and how long its sender may be silent.
pub(super) const BODY_MAX: Duration = Duration::from_secs(60);
const SILENT_MAX: Duration = Duration::from_secs(5);
/// The minimum interval between two webhook entries in the activity log.
const NOTE_PAUSE: Duration = Duration::from_secs(10);
/// The number of deliveries that are remembered, to detect duplicates.
const SEEN_MAX: usize = 1024;
/// The number of invalid signatures per minute after which senders get a 429 response.
const WRONG_A_MINUTE: u32 = 60;

/// The headers that identify each forge. Gitea also sends GitHub's, and Forgejo sends both Gitea's and GitHub's.
const FORGES: [(&str, &str); 5] = [
    ("x-forgejo-event", "forgejo"),
    ("x-gitea-event", "gitea"),
    ("x-gitlab-event", "gitlab"),
    ("x-event-key", "bitbucket"),
    ("x-github-event", "github"),
];

/// The headers that carry a delivery's id, which stays the same on redelivery.
const DELIVERIES: [&str; 7] = [
    "webhook-id",
    "idempotency-key",
    "x-forgejo-delivery",
    "x-gitea-delivery",
    "x-github-delivery",
    "x-request-uuid",
    "x-request-id",
];

/// The outcome of a webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case", const_into_str)]
pub(super) enum HookOutcome {
    /// The webhook triggers a fetch.
    Accepted,
    /// The delivery is a duplicate.
    Repeated,
    OtherBranch,
    OtherRepository,
    /// The signature is missing, wrong or old.
    Refused,
    /// The signature is invalid, and more than 60 were within a minute.
    Throttled,
}

impl HookOutcome {
    fn answer(self) -> (StatusCode, &'static str) {
        match self {
            HookOutcome::Accepted => (StatusCode::ACCEPTED, "looking\n"),
            HookOutcome::Repeated => (StatusCode::ACCEPTED, "duplicate delivery\n"),
            HookOutcome::OtherBranch => (StatusCode::ACCEPTED, "ignored: another branch\n"),
            HookOutcome::OtherRepository => (StatusCode::ACCEPTED, "ignored: another repository\n"),
            HookOutcome::Refused => (StatusCode::UNAUTHORIZED, "missing or invalid signature\n"),
            HookOutcome::Throttled => (StatusCode::TOO_MANY_REQUESTS, "too many invalid signatures\n"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct HookLabels {
    forge: &'static str,
    verdict: &'static str,
}

/// The secrets and branches that webhooks are checked against. Clones share them, so that they can be replaced while
/// the server runs.
#[derive(Clone)]
pub struct HookRules(Arc<RwLock<(HookSecrets, Followed)>>);

impl HookRules {
    /// Swaps these rules with the rules of `others`.
    pub fn replace(&self, others: &Hooks) {
        std::mem::swap(&mut *self.write(), &mut *others.rules.write());
    }

    fn write(&self) -> RwLockWriteGuard<'_, (HookSecrets, Followed)> {
        // Nothing panics while holding the lock.
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The webhook receiver's rules, recent deliveries and counters.
pub struct Hooks {
    rules: HookRules,
    seen: Mutex<RecentDeliveries>,
    pub(super) counted: Family<HookLabels, Counter>,
}

/// The recent deliveries, and the number of invalid signatures.
#[derive(smart_default::SmartDefault)]
struct RecentDeliveries {
    hasher: RandomState,
    /// Hashes of the delivery ids, oldest first.
    deliveries: VecDeque<u64>,
    wrong: u32,
    #[default(Instant::now())]
    wrong_since: Instant,
    /// When a webhook was last listed among the activities.
    noted: Option<Instant>,
    /// The causes of refusals that were logged since the last valid webhook.
    logged: BTreeSet<Refusal>,
}

impl Hooks {
    /// Returns a receiver that verifies webhooks with `secrets`, and compares them with the `followed` branch.
    pub fn new(secrets: HookSecrets, followed: Followed) -> Hooks {
        let counted = Family::<HookLabels, Counter>::default();
        for forge in FORGES.iter().map(|(_, forge)| *forge).chain(["other"]) {
            for verdict in HookOutcome::VARIANTS.iter().map(|it| it.into_str()) {
                counted.get_or_create(&HookLabels { forge, verdict }).inc_by(0);
            }
        }
        Hooks {
            rules: HookRules(Arc::new(RwLock::new((secrets, followed)))),
            seen: Mutex::default(),
            counted,
        }
    }

    /// Returns the rules, to replace them.
    pub fn rules(&self) -> HookRules {
        self.rules.clone()
    }

    /// Returns the outcome of a request received now, as its metric label. Headers that are not valid HTTP are ignored.
    pub fn verdict<'a>(
        &self,
        headers: impl Iterator<Item = (&'a [u8], &'a [u8])>,
        body: &[u8],
    ) -> &'static str {
        let known = headers.filter_map(|(name, value)| {
            let name = HeaderName::from_bytes(name).ok()?;
            Some((name, HeaderValue::from_bytes(value).ok()?))
        });
        // Of a repeated header, the first value counts.
        let all: HeaderMap = known.collect();
        self.judge(&all, body, Timestamp::now().as_second()).into_str()
    }

    pub(super) fn judge(&self, headers: &HeaderMap, body: &[u8], now: i64) -> HookOutcome {
        let mut verifier = self.verifier(headers, now);
        verifier.update(body);
        self.conclude(headers, verifier.verify().is_ok(), body)
    }

    fn verifier(&self, headers: &HeaderMap, now: i64) -> Verifier {
        let rules = self.rules.0.read().unwrap_or_else(PoisonError::into_inner);
        rules.0.verifier(headers, now)
    }

    fn conclude(&self, headers: &HeaderMap, is_verified: bool, body: &[u8]) -> HookOutcome {
        let rules = self.rules.0.read().unwrap_or_else(PoisonError::into_inner);
        let verdict = if !is_verified {
            self.seen().wrong()
        } else {
            match rules.1.push_target(body) {
                PushTarget::OtherBranch => HookOutcome::OtherBranch,
                PushTarget::OtherRepository => HookOutcome::OtherRepository,
                PushTarget::Followed => self.seen().delivered(headers),
            }
        };

        let forge = FORGES.iter().find(|(header, _)| headers.contains_key(*header));
        let labels = HookLabels {
            forge: forge.map_or("other", |(_, forge)| forge),
            verdict: verdict.into_str(),
        };
        self.counted.get_or_create(&labels).inc();
        verdict
    }

    fn seen(&self) -> std::sync::MutexGuard<'_, RecentDeliveries> {
        // No thread panics while holding the lock.
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RecentDeliveries {
    /// Returns whether to record a webhook in the activity log: a burst must not push out all other entries.
    fn is_worth_a_note(&mut self) -> bool {
        let is_worth = self.noted.is_none_or(|noted| noted.elapsed() >= NOTE_PAUSE);
        if is_worth {
            self.noted = Some(Instant::now());
        }
        is_worth
    }

    fn wrong(&mut self) -> HookOutcome {
        if self.wrong_since.elapsed() >= Duration::from_secs(60) {
            self.wrong = 0;
            self.wrong_since = Instant::now();
        }
        self.wrong = self.wrong.saturating_add(1);
        if self.wrong > WRONG_A_MINUTE {
            HookOutcome::Throttled
        } else {
            HookOutcome::Refused
        }
    }

    fn delivered(&mut self, headers: &HeaderMap) -> HookOutcome {
        let Some(name) = DELIVERIES.iter().find_map(|header| headers.get(*header)) else {
            return HookOutcome::Accepted;
        };
        let delivery = self.hasher.hash_one(name.as_bytes());
        if self.deliveries.contains(&delivery) {
            return HookOutcome::Repeated;
        }
        if self.deliveries.len() == SEEN_MAX {
            self.deliveries.pop_front();
        }
        self.deliveries.push_back(delivery);
        HookOutcome::Accepted
    }
}

/// Triggers a fetch if the request is signed and may concern the followed branch. A signed request always gets 202,
/// because forges disable webhooks that fail.
pub(super) async fn receive(context: Context, headers: HeaderMap, body: Body) -> Response {
    let mut verifier = context.hooks.verifier(&headers, Timestamp::now().as_second());
    // The whole body is verified, but only its beginning is kept, to find the repository and the branch.
    let kept = match read(body, &mut verifier).await {
        Ok(kept) => kept,
        Err(refusal) => {
            context.log_refusal(refusal);
            let status = if refusal == Refusal::TooLarge {
                StatusCode::PAYLOAD_TOO_LARGE
            } else {
                StatusCode::REQUEST_TIMEOUT
            };
            return answer::refusal(status, &format!("webhook rejected: {refusal}"), None);
        }
    };

    let verified = verifier.verify();
    match verified {
        // Each cause of a refusal is logged only once until the next valid webhook.
        Ok(()) => context.hooks.seen().logged.clear(),
        Err(refusal) => context.log_refusal(refusal),
    }

    // Pushes to another branch or repository, and repeated deliveries, trigger no fetch.
    let verdict = context.hooks.conclude(&headers, verified.is_ok(), &kept);
    if verdict == HookOutcome::Accepted {
        context.fleet.hook();
        // A burst of webhooks must not push all other entries out of the activity log.
        if context.hooks.seen().is_worth_a_note() {
            context.fleet.note(&Activity::new(
                ActivityKind::Hook,
                "Webhook received; fetching the branch.",
            ));
        }
    }
    verdict.answer().into_response()
}

/// Passes a body to the verifier, and returns its beginning.
async fn read(body: Body, verifier: &mut Verifier) -> Result<Vec<u8>, Refusal> {
    let mut parts = body.into_data_stream();
    let mut kept = Vec::new();
    let mut bytes = 0;
    while let Some(part) = timeout(SILENT_MAX, parts.next())
        .await
        .map_err(|_| Refusal::Incomplete)?
    {
        let part = part.map_err(|_| Refusal::Incomplete)?;
        bytes += part.len();
        if bytes > BODY_BYTES_MAX {
            return Err(Refusal::TooLarge);
        }
        verifier.update(&part);
        if bytes <= KEPT_BYTES_MAX {
            kept.extend_from_slice(&part);
        }
    }
    Ok(kept)
}

impl RequestContext {
    /// Logs the first refusal of each cause: otherwise pushes only seem slow.
    pub(super) fn log_refusal(&self, refusal: Refusal) {
        if self.hooks.seen().logged.insert(refusal) {
            tracing::warn!(target: NOTE, "rejected a webhook: {refusal}");
            self.fleet.note(&Activity::new(
                ActivityKind::Hook,
                format!("Rejected a webhook: {refusal}."),
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &str = "correct horse battery staple";

    fn hooks() -> Hooks {
        let secrets = HookSecrets::new([SECRET.to_owned()]);
        Hooks::new(secrets, Followed::new(Some("main"), None))
    }

    fn judge(hooks: &Hooks, secret: &str, delivery: &str, body: &str) -> HookOutcome {
        let mut headers = HeaderMap::new();
        headers.insert("x-gitlab-token", secret.parse().unwrap());
        headers.insert("idempotency-key", delivery.parse().unwrap());
        hooks.judge(&headers, body.as_bytes(), 0)
    }

    #[test]
    fn recent_duplicate_delivery_is_reported_as_repeated() {
        let hooks = hooks();
        assert_eq!(judge(&hooks, SECRET, "first", "{}"), HookOutcome::Accepted);
        assert_eq!(judge(&hooks, SECRET, "first", "{}"), HookOutcome::Repeated);
        for number in 0..SEEN_MAX {
            assert_eq!(
                judge(&hooks, SECRET, &number.to_string(), "{}"),
                HookOutcome::Accepted
            );
        }
        assert_eq!(judge(&hooks, SECRET, "first", "{}"), HookOutcome::Accepted);
    }

    #[test]
    fn replaced_webhook_secret_takes_effect_immediately() {
        let hooks = hooks();
        let secrets = HookSecrets::new(["another secret".to_owned()]);
        let others = Hooks::new(secrets, Followed::new(Some("main"), None));
        hooks.rules().replace(&others);
        assert_eq!(judge(&hooks, SECRET, "a", "{}"), HookOutcome::Refused);
        assert_eq!(judge(&hooks, "another secret", "a", "{}"), HookOutcome::Accepted);
    }

    #[test]
    fn valid_webhook_is_accepted_while_invalid_webhooks_are_throttled() {
        let hooks = hooks();
        for _ in 0..WRONG_A_MINUTE {
            assert_eq!(judge(&hooks, "wrong", "a", "{}"), HookOutcome::Refused);
        }
        assert_eq!(judge(&hooks, "wrong", "a", "{}"), HookOutcome::Throttled);
        assert_eq!(judge(&hooks, SECRET, "a", "{}"), HookOutcome::Accepted);
        let other = r#"{"ref": "refs/heads/next"}"#;
        assert_eq!(judge(&hooks, SECRET, "b", other), HookOutcome::OtherBranch);
    }
}
