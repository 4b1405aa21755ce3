//! Commit statuses in the format of each forge's API.

use std::time::Duration;

use hyper::Method;
use hyper::body::Bytes;
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use treekeeper_app::settings::notify::Forge;
use treekeeper_config::ForgeKey;
use treekeeper_http::Call;
use treekeeper_model::hex;
use treekeeper_report::notification::{CommitStatus, DeliveryOutcome, Progress};

/// The longest key that Bitbucket accepts.
const KEY_MAX: usize = 40;
/// The longest name of a status that every forge accepts, in characters.
const CONTEXT_MAX: usize = 255;
/// How long GitHub wants a client to wait after a rate limit that names no time.
const GITHUB_PAUSE: Duration = Duration::from_secs(60);

/// Returns the request that sets a status; `cluster` tells the statuses of several clusters apart.
pub(super) fn call(forge: &Forge, status: &CommitStatus, cluster: &str) -> Call {
    let repository = &forge.repository;
    let commit = &status.commit;
    let path = match forge.kind {
        ForgeKey::GitHub => format!("/repos/{repository}/statuses/{commit}"),
        ForgeKey::GitLab => {
            let project = repository.replace('/', "%2F");
            format!("/api/v4/projects/{project}/statuses/{commit}")
        }
        ForgeKey::Gitea | ForgeKey::Forgejo => format!("/api/v1/repos/{repository}/statuses/{commit}"),
        ForgeKey::Bitbucket => format!("/2.0/repositories/{repository}/commit/{commit}/statuses/build"),
    };

    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
    let (name, value) = match forge.kind {
        ForgeKey::GitLab => (HeaderName::from_static("private-token"), forge.token.clone()),
        ForgeKey::Gitea | ForgeKey::Forgejo => (AUTHORIZATION, format!("token {}", forge.token)),
        ForgeKey::GitHub | ForgeKey::Bitbucket => (AUTHORIZATION, format!("Bearer {}", forge.token)),
    };
    if let Ok(mut value) = HeaderValue::from_str(&value) {
        value.set_sensitive(true);
        headers.insert(name, value);
    }

    Call {
        method: Method::POST,
        address: forge.address.below(&path),
        headers,
        body: Bytes::from(body(forge, status, cluster).to_string()),
    }
}

/// Returns a commit status as the JSON that the forge expects.
fn body(forge: &Forge, status: &CommitStatus, cluster: &str) -> Value {
    // The context is the name of the status check. GitHub refuses characters beyond U+FFFF.
    let context: String = replace_wide_characters(&format!("treekeeper/{cluster}"))
        .chars()
        .take(CONTEXT_MAX)
        .collect();
    let state = state(forge.kind, status);
    let text = replace_wide_characters(&status.text);

    let mut body = match forge.kind {
        ForgeKey::GitLab => json!({"state": state, "name": context, "description": text}),
        ForgeKey::Bitbucket => {
            json!({"state": state, "key": key(&context), "name": context, "description": text})
        }
        ForgeKey::GitHub | ForgeKey::Gitea | ForgeKey::Forgejo => {
            json!({"state": state, "context": context, "description": text})
        }
    };

    let (field, link) = match forge.kind {
        // Bitbucket rejects a status without a URL.
        ForgeKey::Bitbucket => {
            let commit = || {
                format!(
                    "https://bitbucket.org/{}/commits/{}",
                    forge.repository, status.commit
                )
            };
            ("url", Some(forge.link.clone().unwrap_or_else(commit)))
        }
        _ => ("target_url", forge.link.clone()),
    };
    if let Some(link) = link {
        body[field] = Value::String(link);
    }

    // Without the branch, GitLab chooses any branch that has the commit.
    if let (ForgeKey::GitLab, Some(branch)) = (forge.kind, forge.git.followed_branch()) {
        body["ref"] = Value::String(branch);
    }
    body
}

/// Replaces the characters beyond U+FFFF, which GitHub refuses.
fn replace_wide_characters(text: &str) -> String {
    text.replace(|character: char| character.len_utf8() == 4, "\u{fffd}")
}

/// Classifies a forge's error response, and returns how long to pause further requests.
pub(super) fn answer(forge: ForgeKey, status: u16, body: &str) -> (DeliveryOutcome, Duration) {
    let answer = match (forge, status) {
        (ForgeKey::GitHub, 403 | 429) if status == 429 || body.contains("rate limit") => {
            return (DeliveryOutcome::SinkUnavailable, GITHUB_PAUSE);
        }
        // The commit has this state already, from a request whose response was lost or from another replica.
        (ForgeKey::GitLab, 400) if body.contains("Cannot transition status") => DeliveryOutcome::Delivered,
        // Another update of the commit is in progress.
        (ForgeKey::GitLab, 409) => DeliveryOutcome::TemporaryFailure,
        (_, 400 | 409 | 422) => DeliveryOutcome::PermanentFailure,
        // Forges also return these for a commit that they do not have, and GitLab for a protected branch.
        (_, 404 | 500) | (ForgeKey::GitLab, 403) => DeliveryOutcome::TemporaryFailure,
        _ => DeliveryOutcome::SinkUnavailable,
    };
    (answer, Duration::ZERO)
}

/// Returns whether a forge refuses the status `next` after `last`: at GitLab, `pending` and `running` only move
/// forward.
pub(super) fn is_stuck(forge: ForgeKey, last: &CommitStatus, next: &CommitStatus) -> bool {
    let states = (state(forge, last), state(forge, next));
    forge == ForgeKey::GitLab
        && last.commit == next.commit
        && matches!(
            states,
            ("pending" | "running", "pending") | ("running", "running")
        )
}

fn state(forge: ForgeKey, status: &CommitStatus) -> &'static str {
    match (forge, status.progress) {
        (ForgeKey::Bitbucket, Progress::Pending) => "INPROGRESS",
        (ForgeKey::Bitbucket, Progress::Success) => "SUCCESSFUL",
        (ForgeKey::Bitbucket, Progress::Failure) => "FAILED",
        (ForgeKey::Bitbucket, Progress::Overtaken) => "STOPPED",
        (ForgeKey::GitLab, Progress::Pending) if status.is_deployed => "running",
        (_, Progress::Pending) => "pending",
        (_, Progress::Success) => "success",
        (ForgeKey::GitLab, Progress::Failure) => "failed",
        (ForgeKey::GitLab, Progress::Overtaken) => "canceled",
        (_, Progress::Failure) => "failure",
        // Gitea 1.25 counts `warning` as a success.
        (_, Progress::Overtaken) => "error",
    }
}

/// Returns a key of Bitbucket's: the context, or its digest if that is too long.
fn key(context: &str) -> String {
    if context.len() <= KEY_MAX {
        context.to_owned()
    } else {
        let mut digest = hex(&Sha256::digest(context));
        digest.truncate(KEY_MAX);
        digest
    }
}
