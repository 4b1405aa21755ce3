//! Sends one message to one recipient, and returns the result.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::Method;
use hyper::body::Bytes;
use hyper::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use treekeeper_app::settings::notify::Channel;
use treekeeper_http::{Address, Call, Client};
use treekeeper_process::program::{Output, Program};
use treekeeper_report::notification::{Content, DeliveryOutcome, Message, News, Notification, chat_text};
use treekeeper_secrets::hmac;
use treekeeper_sync::operation::Timestamp;

use super::forge;
use super::sent::{SendResult, requested_pause};

/// Sends a message from `cluster`.
pub(super) async fn send(channel: &Channel, message: &Message, cluster: &str, client: &Client) -> SendResult {
    let (call, forge) = match (channel, &message.content) {
        (Channel::Command(words), Content::News(news)) => {
            return run_command(words, &json(message, news, cluster)).await;
        }
        (Channel::Post { address, key }, Content::News(news)) => {
            let body = json(message, news, cluster);
            (post(address, signed(key, &message.id, &body), body.into()), None)
        }
        (Channel::Slack(address), Content::News(news)) => {
            let body = serde_json::json!({"text": chat_text(news, cluster)}).to_string();
            (post(address, HeaderMap::new(), body.into()), None)
        }
        (Channel::Forge(forge), Content::Status(status)) => {
            (forge::call(forge, status, cluster), Some(forge.kind))
        }
        // The message is from a configuration in which this name belonged to another recipient.
        _ => {
            return SendResult::new(
                DeliveryOutcome::PermanentFailure,
                "the notification was intended for another recipient",
            );
        }
    };

    let origin = call.address.to_string();
    match client.send(call).await {
        Ok(reply) => {
            let status = reply.status().as_u16();
            let asked = requested_pause(&reply, Timestamp::now());
            // `least` is the pause before a retry if the recipient requests none. 410 Gone disables it.
            let (answer, least) = match (status, forge) {
                (200..=299, _) => (DeliveryOutcome::Delivered, Duration::ZERO),
                (410, _) => (DeliveryOutcome::SinkGone, Duration::ZERO),
                _ if asked.is_some() => (DeliveryOutcome::SinkUnavailable, Duration::ZERO),
                (_, Some(forge)) => forge::answer(forge, status, &String::from_utf8_lossy(reply.body())),
                // These may be about this message, or about a secret that is being replaced.
                (400 | 409 | 413 | 415 | 422, None) => (DeliveryOutcome::TemporaryFailure, Duration::ZERO),
                (_, None) => (DeliveryOutcome::SinkUnavailable, Duration::ZERO),
            };

            let about = match &message.content {
                Content::Status(status) => format!(" for {:.12}", status.commit),
                Content::News(_) => String::new(),
            };
            SendResult {
                asked: asked.unwrap_or(least),
                ..SendResult::new(answer, format!("{origin} answered {status}{about}"))
            }
        }
        Err(error) => SendResult::new(DeliveryOutcome::SinkUnavailable, error.to_string()),
    }
}

fn json(message: &Message, news: &News, cluster: &str) -> Vec<u8> {
    // Serializing a notification cannot fail.
    serde_json::to_vec(&Notification::of(message, news, cluster)).unwrap_or_default()
}

fn post(address: &Address, mut headers: HeaderMap, body: Bytes) -> Call {
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    Call {
        method: Method::POST,
        address: address.clone(),
        headers,
        body,
    }
}

/// Returns the headers of Standard Webhooks.
fn signed(key: &[u8], id: &str, body: &[u8]) -> HeaderMap {
    let time = Timestamp::now().as_second().to_string();
    let mut headers = HeaderMap::new();
    let signature = hmac(key, &[format!("{id}.{time}.").as_bytes(), body].concat());
    let signature = format!("v1,{}", STANDARD.encode(signature));
    for (name, value) in [
        ("webhook-id", id),
        ("webhook-timestamp", &time),
        ("webhook-signature", &signature),
    ] {
        if let Ok(value) = HeaderValue::from_str(value) {
            headers.insert(HeaderName::from_static(name), value);
        }
    }
    headers
}

/// How long a command may take.
const COMMAND_MAX: Duration = Duration::from_secs(60);

/// Runs a program and returns the delivery result that its exit code means. Its output is discarded.
async fn run_command(words: &[String], input: &[u8]) -> SendResult {
    let Some(program) = words.first() else {
        return SendResult::new(DeliveryOutcome::PermanentFailure, "no command is configured");
    };
    let command = Program {
        words,
        input,
        variables: &[],
        timeout: COMMAND_MAX,
        output: Output::Dropped,
    };
    let Err(error) = command.run().await else {
        return SendResult::new(DeliveryOutcome::Delivered, "");
    };
    SendResult::new(DeliveryOutcome::SinkUnavailable, format!("{program} {error}"))
}
