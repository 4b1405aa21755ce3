//! The formats of a notification: JSON for programs, and text for chats.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::SpanKind;

use super::{Event, Message, News};
use crate::reply::SCHEMA;

/// A notification for programs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Notification<'a> {
    /// The version of this interface; it is raised when a field changes its meaning or is removed.
    #[schemars(extend("const" = SCHEMA))]
    pub schema: u32,
    /// The same if the notification is sent again.
    pub id: &'a str,
    pub event: Event,
    /// When the event was observed; RFC 3339.
    pub at: &'a str,
    /// The cluster's name.
    pub cluster: &'a str,
    /// The commit that the event concerns.
    pub commit: Option<&'a str>,
    /// A sentence or two.
    pub text: &'a str,
    /// Only for `restored`: whether the daemon has paused automatic syncs and self-healing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,
}

impl<'a> Notification<'a> {
    /// Returns the notification for the event in a message.
    pub fn of(message: &'a Message, news: &'a News, cluster: &'a str) -> Notification<'a> {
        Notification {
            schema: SCHEMA,
            id: &message.id,
            event: news.event,
            at: &message.at,
            cluster,
            commit: news.commit.as_deref(),
            text: &news.text,
            paused: news.paused,
        }
    }
}

/// Formats an event for a chat, and escapes it: in Slack's markup, `<` starts links and mentions of everybody.
pub fn chat_text(news: &News, cluster: &str) -> String {
    // Slack has no escape for its own markup, and only our commands may look like code.
    let plain = news.phrase().replacing(|text, kind| {
        (*kind == SpanKind::Words).then(|| text.replace('`', "'").replace('*', "\u{2217}").into())
    });
    let text = format!("{cluster}: {plain}");
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chat_messages_escape_untrusted_markup() {
        let news = News {
            commands: Vec::new(),
            commits: Vec::new(),
            paused: None,
            event: Event::HostFailed,
            text: "Failed: a (<!channel> R&D `x` *y*).".to_owned(),
            commit: None,
        };
        insta::assert_snapshot!(chat_text(&news, "prod"), @"prod: Failed: a (&lt;!channel&gt; R&amp;D 'x' ∗y∗).");
    }
}
