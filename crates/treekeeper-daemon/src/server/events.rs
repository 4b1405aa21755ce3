//! Server-sent events. An event names the topics that changed, never their content, and an open page then reloads itself.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, StatusCode};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use tokio::sync::{OwnedSemaphorePermit, watch};
use treekeeper_controller::signal::Receiver;

use super::{Context, ServerConfig, answer};
use crate::supervisor::{Changes, Topic};

/// The maximum number of concurrent streams; the remaining connections are reserved for queries and actions.
pub(super) const STREAMS_MAX: usize = 256;
/// The keep-alive interval of an idle stream. It is a page's sign of life, and keeps proxies from closing the stream.
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// How long a browser waits before it connects again.
const RETRY: Duration = Duration::from_secs(3);

/// One reader of the stream.
struct Listener {
    changes: Receiver<Changes>,
    server_config: watch::Receiver<ServerConfig>,
    /// The generation that the reader knows.
    known: u64,
    is_greeted: bool,
    _place: OwnedSemaphorePermit,
}

/// Returns the event stream; an interrupted stream resumes after `Last-Event-ID`.
pub(super) async fn events(context: Context, headers: HeaderMap) -> Response {
    let Ok(place) = Arc::clone(&context.streams).try_acquire_owned() else {
        return answer::refusal(StatusCode::SERVICE_UNAVAILABLE, "too many event streams", None);
    };
    let changes = context.changes();
    let mut server_config = context.server_config.clone();
    server_config.mark_unchanged();
    let last = headers.get("last-event-id").and_then(|id| id.to_str().ok());
    let known = last.and_then(|id| id.parse().ok());
    let listener = Listener {
        known: known.unwrap_or_else(|| changes.get().generation()),
        changes,
        server_config,
        is_greeted: false,
        _place: place,
    };
    let news = stream::unfold(listener, async |mut listener| {
        Some((Ok::<_, Infallible>(listener.next().await?), listener))
    });
    // Without this header, nginx holds events back until its buffer is full.
    ([("x-accel-buffering", "no")], Sse::new(news)).into_response()
}

impl Listener {
    /// Returns the next event. `None` ends the stream when the settings change, so that the client authenticates again.
    async fn next(&mut self) -> Option<Event> {
        if !self.is_greeted {
            self.is_greeted = true;
            return Some(Event::default().retry(RETRY));
        }
        loop {
            let (generation, topics) = {
                let changes = self.changes.take();
                (changes.generation(), changes.since(self.known))
            };
            self.known = generation;
            if !topics.is_empty() {
                return Some(event(generation, &topics));
            }
            tokio::select! {
                () = self.changes.changed() => {}
                _ = self.server_config.changed() => return None,
                () = tokio::time::sleep(PAUSE_MAX) => return Some(Event::default().comment("")),
            }
        }
    }
}

fn event(generation: u64, topics: &[Topic]) -> Event {
    let names: serde_json::Value = topics.iter().map(|topic| topic.into_str()).collect();
    Event::default()
        .id(generation.to_string())
        .event("changed")
        .data(names.to_string())
}
