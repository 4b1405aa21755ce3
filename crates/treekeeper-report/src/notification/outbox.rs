//! The outbox: the undelivered messages, and the state that was last notified.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};
use treekeeper_model::record::{self, Declaration, Record};
use treekeeper_model::utc;
use treekeeper_status::ClusterStatus;
use treekeeper_sync::operation::Timestamp;

use super::news::NotifiedState;
use super::status::statuses;
use super::{CommitStatus, Event, News, Part, Until, chat};

/// The most queued messages; beyond that, the oldest is dropped.
const MESSAGES_MAX: usize = 200;

/// How long a failure waits for its rollback. With the lookup of its subjects, it is sent within ten seconds.
const HOLD: SignedDuration = SignedDuration::from_secs(8);
/// How long the error of a host waits for the stop that its agent may raise next.
const HOST_HOLD: SignedDuration = SignedDuration::from_secs(2);

/// A recipient of notifications.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sink {
    /// Unique among the sinks of a configuration.
    pub name: String,
    pub interest: Subscription,
}

/// The notifications that a sink subscribes to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subscription {
    /// One message for each of these events.
    Events(BTreeSet<Event>),
    /// The same for people, who get one message for a failure and its automatic rollback or stop.
    Chat(BTreeSet<Event>),
    Commits(Until),
}

/// A message for one sink.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The number of the observation, the event and a random part. The id stays the same when the message is resent.
    pub id: String,
    /// The name of the sink.
    pub to: String,
    /// When the event was observed; RFC 3339.
    pub at: String,
    pub content: Content,
    /// Until when a failure waits for its rollback or stop.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_until: Option<Timestamp>,
}

impl Message {
    /// Returns how long the message must still wait. A longer time than the hold comes from another clock.
    pub fn hold(&self, now: Timestamp) -> Duration {
        let left = self.held_until.map(|until| until.duration_since(now));
        left.filter(|left| *left <= HOLD)
            .and_then(|left| left.try_into().ok())
            .unwrap_or_default()
    }

    /// Returns the message's event, if it has one and is for this sink.
    fn news_for(&self, sink: &str) -> Option<&News> {
        match &self.content {
            Content::News(news) if self.to == sink => Some(news),
            _ => None,
        }
    }
}

/// The content of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Content {
    News(News),
    Status(CommitStatus),
}

/// The effect of an observation on the outbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Observed {
    Nothing,
    /// The outbox has changed and must be stored.
    News {
        /// How many messages were dropped because the outbox was full.
        dropped: usize,
    },
}

/// The outbox of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Outbox {
    /// How many observations have changed the outbox.
    number: u64,
    #[serde(rename = "said")]
    notified: NotifiedState,
    status: Option<CommitStatus>,
    /// The queued messages, oldest first.
    messages: Vec<Message>,
}

impl Outbox {
    /// Compares a published status with the last notified state, and queues messages for new events. `nonce` is a
    /// random string that makes their ids unique across clusters.
    pub fn observe(
        &mut self,
        report: &ClusterStatus,
        now: Timestamp,
        nonce: &str,
        sinks: &[Sink],
    ) -> Observed {
        let before = (self.notified.clone(), self.status.clone());
        let news = self.notified.news(report, now);
        // A sink receives either events or commit statuses. `until` says when a commit's status becomes a
        // success.
        let until = sinks.iter().find_map(|sink| match sink.interest {
            Subscription::Commits(until) => Some(until),
            Subscription::Events(_) | Subscription::Chat(_) => None,
        });
        let statuses = until.map(|until| statuses(&mut self.status, report, until));
        if before == (self.notified.clone(), self.status.clone()) {
            return Observed::Nothing;
        }

        self.number += 1;
        for sink in sinks {
            match &sink.interest {
                Subscription::Events(events) => {
                    let is_selected = |(news, part): &&(News, Part)| {
                        part.is_selected(news.event, events) && *part != Part::EarlyFailure
                    };
                    for (news, part) in news.iter().filter(is_selected) {
                        // Programs get the ids of commits without their subjects.
                        let news = News {
                            commits: Vec::new(),
                            ..news.clone()
                        };
                        self.add_news(&sink.name, news, *part, nonce, now);
                    }
                }
                Subscription::Chat(events) => {
                    let withdraw =
                        |event, commit: Option<&str>| self.withdraw(&sink.name, event, commit, now);
                    for (news, part) in chat::messages(&news, events, report, withdraw) {
                        self.add_news(&sink.name, news, part, nonce, now);
                    }
                }
                Subscription::Commits(_) => {
                    for status in statuses.iter().flatten() {
                        self.replace(&sink.name, status, now);
                    }
                }
            }
        }

        // A full outbox drops its oldest messages.
        let queued = self.messages.len();
        self.messages.drain(..queued.saturating_sub(MESSAGES_MAX));
        self.drop_details();
        Observed::News {
            dropped: queued - self.messages.len(),
        }
    }

    fn message(&self, to: &str, event: &str, now: Timestamp, content: Content) -> Message {
        Message {
            id: format!("{}-{event}", self.number),
            to: to.to_owned(),
            at: utc(now),
            content,
            held_until: None,
        }
    }

    fn add_news(&mut self, to: &str, news: News, part: Part, nonce: &str, now: Timestamp) {
        let held_until = match part {
            Part::EarlyFailure => Some(now + HOLD),
            Part::EarlyHostFailure => Some(now + HOST_HOLD),
            _ => None,
        };
        // No message may overtake the error of a host.
        if held_until.is_none() {
            for message in &mut self.messages {
                if message
                    .news_for(to)
                    .is_some_and(|it| it.event == Event::HostFailed)
                {
                    message.held_until = None;
                }
            }
        }

        let event = format!("{}-{nonce}", news.event.into_str());
        self.messages.push(Message {
            held_until,
            ..self.message(to, &event, now, Content::News(news))
        });
    }

    /// Removes the messages about an event of a commit that are still held, and returns whether there was one.
    fn withdraw(&mut self, to: &str, event: Event, commit: Option<&str>, now: Timestamp) -> bool {
        let is_wanted = |news: &News| news.event == event && news.commit.as_deref() == commit;
        let is_waiting = |message: &mut Message| {
            message.news_for(to).is_some_and(is_wanted) && !message.hold(now).is_zero()
        };
        self.messages.extract_if(.., is_waiting).count() > 0
    }

    /// Queues a commit status, replacing an older undelivered status of the same commit.
    fn replace(&mut self, to: &str, status: &CommitStatus, now: Timestamp) {
        let is_older =
            |content: &Content| matches!(content, Content::Status(old) if old.commit == status.commit);
        self.messages
            .retain(|message| message.to != to || !is_older(&message.content));
        let event = format!("{:.12}", status.commit);
        self.messages
            .push(self.message(to, &event, now, Content::Status(status.clone())));
    }

    /// Returns the queued messages for a sink, oldest first.
    pub fn waiting(&self, sink: &str) -> impl Iterator<Item = &Message> {
        self.messages.iter().filter(move |message| message.to == sink)
    }

    /// Removes a message that the sink has answered, and returns whether it was queued.
    pub fn answered(&mut self, sink: &str, id: &str) -> bool {
        let count = self.messages.len();
        self.messages
            .retain(|message| message.to != sink || message.id != id);
        self.messages.len() < count
    }

    /// Removes the messages for all sinks except `sinks`, and returns how many were removed.
    pub fn keep_only(&mut self, sinks: &[&str]) -> usize {
        let count = self.messages.len();
        self.messages
            .retain(|message| sinks.contains(&message.to.as_str()));
        count - self.messages.len()
    }
}

impl Record for Outbox {
    const DECLARED: Declaration = record::OUTBOX;

    fn drop_details(&mut self) {
        while self.to_bytes().len() > Self::DECLARED.bytes_max && !self.messages.is_empty() {
            self.messages.remove(0);
        }
    }
}
