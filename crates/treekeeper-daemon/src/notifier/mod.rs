//! Sends notifications to people and forges, based on the daemon's published status.
//!
//! The notifier reads the supervisor's published status, and writes nothing but the outbox. `core::notification`
//! decides which events are new and how a response is classified. Each recipient is sent one message at a time, and
//! none of them waits for another; the daemon waits for none.

mod forge;
mod send;
mod sent;
mod store;

use std::time::{Duration, Instant};

use sent::SendResult;
use store::Store;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use treekeeper_app::repository::Repository;
use treekeeper_app::settings::notify::{Channel, Recipient};
use treekeeper_http::{Authorities, Client};
use treekeeper_model::Problem;
use treekeeper_process::progress::NOTE;
use treekeeper_report::activity::{Activity, ActivityKind};
use treekeeper_report::hint::Invocation;
use treekeeper_report::notification::{
    CommitStatus, Content, DeliveryAttempts, DeliveryOutcome, Message, Observed, Sink,
};
use treekeeper_session::SessionOptions;
use treekeeper_status::Kind;
use treekeeper_sync::operation::Timestamp;

use crate::supervisor::{Handle, Snapshot};

/// How long a server may take to answer.
const ANSWER_MAX: Duration = Duration::from_secs(30);
/// The pause after the outbox could not be read or written.
const STORE_PAUSE: Duration = Duration::from_secs(5);
/// The longest pause between checks while nothing happens.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// The notifier's settings: the cluster and its recipients.
#[derive(Clone)]
pub(crate) struct NotifierSettings {
    pub connection: SessionOptions,
    /// The cluster's display name.
    pub cluster: String,
    pub recipients: Vec<Recipient>,
    /// How the readers of notifications reach the cluster.
    pub invocation: Invocation,
    /// The source of the subjects of commits.
    pub repository: Repository,
}

/// Sends notifications until `cancel` is cancelled. Messages in flight when the settings change are sent again.
pub(crate) async fn notify(
    handle: &Handle,
    mut settings: watch::Receiver<NotifierSettings>,
    cancel: &CancellationToken,
) {
    while !cancel.is_cancelled() {
        let notifier = Notifier::new(handle.clone(), settings.borrow_and_update().clone());
        let replaced = cancel.child_token();
        let wait_for_another = async {
            if let Some(Err(_)) = cancel.run_until_cancelled(settings.changed()).await {
                cancel.cancelled().await;
            }
            replaced.cancel();
        };
        tokio::join!(notifier.run(&replaced), wait_for_another);
    }
}

/// The notifier of one cluster.
struct Notifier {
    handle: Handle,
    settings: NotifierSettings,
    recipients: Vec<RecipientState>,
    client: Client,
    started: Instant,
    store: Option<Store>,
    /// When the outbox may be accessed again.
    store_at: Duration,
    /// Messages that were answered, and are still in the outbox.
    answered: Vec<(String, String)>,
}

/// A recipient and its delivery state.
struct RecipientState {
    recipient: Recipient,
    attempts: DeliveryAttempts,
    is_busy: bool,
    /// The status that a forge was last sent with success.
    status: Option<CommitStatus>,
}

impl RecipientState {
    /// Returns when a message may be sent. Like `now`, that is measured from the start of the notifier.
    fn due_at(&self, message: &Message, now: Duration) -> Duration {
        self.attempts
            .due_at(&message.id)
            .max(now + message.hold(Timestamp::now()))
    }
}

/// The result of a delivery, with the recipient's index and the message.
type Delivery = (usize, Message, SendResult);

impl Notifier {
    /// Returns an idle notifier. It opens its `store`, the outbox in ZooKeeper, only once this replica leads.
    fn new(handle: Handle, settings: NotifierSettings) -> Notifier {
        let recipients = settings.recipients.clone();
        let names = recipients.iter().map(|recipient| recipient.sink.name.as_str());
        handle.measures.configured(names);

        let state = |recipient| RecipientState {
            recipient,
            attempts: DeliveryAttempts::default(),
            is_busy: false,
            status: None,
        };
        Notifier {
            handle,
            settings,
            recipients: recipients.into_iter().map(state).collect(),
            client: Client::new(Authorities::System, ANSWER_MAX),
            started: Instant::now(),
            store: None,
            store_at: Duration::ZERO,
            answered: Vec::new(),
        }
    }

    /// Sends notifications until `cancel` is cancelled. The next leader resends the messages that were in flight.
    async fn run(mut self, cancel: &CancellationToken) {
        if self.recipients.is_empty() {
            return;
        }

        let mut published = self.handle.published();
        let mut sending: JoinSet<Delivery> = JoinSet::new();
        loop {
            tokio::select! {
                () = cancel.cancelled() => break,
                Some(delivery) = sending.join_next() => match delivery {
                    Ok((index, message, sent)) => self.delivered(index, message, sent),
                    // Only a panic can end a delivery without an answer: it is not tried again.
                    Err(_) => tracing::warn!(target: NOTE, "a notification was interrupted"),
                },
                changed = published.changed() => if changed.is_err() { break },
                () = tokio::time::sleep(self.pause()) => {}
            }

            let snapshot = published.borrow_and_update().clone();
            let updated = tokio::select! {
                updated = self.update_outbox(&snapshot) => updated,
                () = cancel.cancelled() => break,
            };
            if let Err(error) = updated {
                tracing::debug!("cannot access the notification queue: {error}");
                self.store_at = self.started.elapsed() + STORE_PAUSE;
            }
            self.send(&mut sending);
        }

        if let Some(store) = self.store.take() {
            store.close().await;
        }
    }

    /// Returns the time until the next delivery or outbox access is due.
    fn pause(&self) -> Duration {
        let now = self.started.elapsed();
        let idle = self.recipients.iter().filter(|state| !state.is_busy);
        let due = idle.flat_map(|state| {
            let waiting = self
                .store
                .iter()
                .flat_map(|store| store.outbox().waiting(&state.recipient.sink.name));
            waiting.map(|message| state.due_at(message, now))
        });
        let due = due
            .filter(|at| *at > now)
            .chain((self.store_at > now).then_some(self.store_at));
        due.min().map_or(IDLE_MAX, |at| (at - now).min(IDLE_MAX))
    }

    /// Updates the outbox with the answered messages and the new events.
    async fn update_outbox(&mut self, snapshot: &Snapshot) -> Result<(), Problem> {
        // Only the leader notifies, so a standby closes its session to the outbox in ZooKeeper.
        if !snapshot.is_leader {
            if let Some(store) = self.store.take() {
                store.close().await;
            }
            return Ok(());
        }

        // Do not connect during the pause after a failure, or while ZooKeeper is known to be down.
        let is_early = self.started.elapsed() < self.store_at;
        if self.store.is_none() && (is_early || snapshot.outage.is_some()) {
            return Ok(());
        }
        let mut store = match self.store.take() {
            Some(store) => store,
            None => Store::open(&self.settings.connection).await?,
        };

        // Recipients that were disabled or removed lose their queued messages, and get no new ones.
        let open = self.recipients.iter().filter(|state| state.attempts.is_open());
        let sinks: Vec<Sink> = open.map(|state| state.recipient.sink.clone()).collect();
        let names: Vec<&str> = sinks.iter().map(|sink| sink.name.as_str()).collect();
        let now = Timestamp::now();
        // The nonce makes the ids of new messages unique across clusters.
        let nonce = uuid::Uuid::new_v4().simple().to_string();
        let mut lost = 0;
        let changed = store.change(|outbox| {
            for (sink, id) in &self.answered {
                outbox.answered(sink, id);
            }
            outbox.keep_only(&names);
            // An unknown state would be mistaken for a change: a stop that cannot be read has not ended.
            if snapshot.report.has(Kind::Unreachable) {
                return;
            }
            lost = match outbox.observe(&snapshot.report, now, &nonce, &sinks) {
                Observed::News { dropped } => dropped,
                Observed::Nothing => 0,
            };
        });
        changed.await?;

        self.store = Some(store);
        self.answered.clear();
        if lost > 0 {
            tracing::warn!(target: NOTE, "the notification queue is full: dropped {lost} of the oldest notifications");
        }
        Ok(())
    }

    /// Sends each idle recipient its oldest message that is due.
    fn send(&mut self, sending: &mut JoinSet<Delivery>) {
        let Some(store) = &self.store else {
            return;
        };

        let now = self.started.elapsed();
        for (index, state) in self.recipients.iter_mut().enumerate() {
            let waiting = || store.outbox().waiting(&state.recipient.sink.name);
            state
                .attempts
                .retain(|id| waiting().any(|message| message.id == id));
            if !state.attempts.is_open() || state.is_busy {
                continue;
            }
            let next = waiting().find(|message| state.due_at(message, now) <= now);
            let Some(message) = next.cloned() else {
                continue;
            };
            state.is_busy = true;

            // The forge would refuse this change, so it counts as delivered and the last status stays.
            if let Channel::Forge(forge) = &state.recipient.channel
                && let Some(last) = &state.status
                && let Content::Status(next) = &message.content
                && forge::is_stuck(forge.kind, last, next)
            {
                let message = Message {
                    content: Content::Status(last.clone()),
                    ..message
                };
                sending
                    .spawn(async move { (index, message, SendResult::new(DeliveryOutcome::Delivered, "")) });
                continue;
            }

            let channel = state.recipient.channel.clone();
            let cluster = self.settings.cluster.clone();
            let client = self.client.clone();
            let invocation = self.settings.invocation.clone();
            let repository = self.settings.repository.clone();
            sending.spawn(async move {
                let mut message = message;
                if let Content::News(news) = &mut message.content {
                    let subjects = repository
                        .subjects(news.commits.iter().map(|span| span.id.clone()).collect())
                        .await;
                    // Add `--server` and `--cluster` to the commands that the text suggests.
                    news.text = invocation
                        .complete(&subjects.added_to(&news.phrase()))
                        .to_string();
                }
                let sent = send::send(&channel, &message, &cluster, &client).await;
                (index, message, sent)
            });
        }
    }

    /// Records the result of a delivery attempt in the retry schedule, the log and the metrics.
    fn delivered(&mut self, index: usize, message: Message, sent: SendResult) {
        let Message { id, content, .. } = message;
        let now = self.started.elapsed();
        let jitter = self.jitter();
        let Some(state) = self.recipients.get_mut(index) else {
            return;
        };
        state.is_busy = false;
        let answer = state.attempts.answered(&id, sent.answer, sent.asked, now, jitter);
        // `send` needs the forge's last status to skip the transitions that the forge would refuse.
        if let (DeliveryOutcome::Delivered, Content::Status(status)) = (answer, content) {
            state.status = Some(status);
        }

        let name = &state.recipient.sink.name;
        let why = &sent.why;
        let outcome = match answer {
            DeliveryOutcome::Delivered => "delivered",
            DeliveryOutcome::PermanentFailure => {
                tracing::warn!(target: NOTE, "{name} rejected a notification: {why}");
                "refused"
            }
            DeliveryOutcome::SinkGone => {
                let text = format!(
                    "notifications to {name} are disabled until the configuration is reloaded: \
                     {why}"
                );
                tracing::warn!(target: NOTE, "{text}");
                self.handle.note(Activity::new(ActivityKind::Notification, text));
                self.handle.measures.disabled(name);
                "disabled"
            }
            DeliveryOutcome::TemporaryFailure | DeliveryOutcome::SinkUnavailable => {
                if state.attempts.has_begun_to_fail(&id) {
                    tracing::warn!(target: NOTE, "cannot notify {name} yet: {why}");
                }
                "retried"
            }
        };
        self.handle.measures.notified(name, outcome);

        // The next update of the outbox removes the messages that need no retry.
        if matches!(
            answer,
            DeliveryOutcome::Delivered | DeliveryOutcome::PermanentFailure
        ) {
            self.answered.push((name.clone(), id));
        }
    }

    /// Returns a random number from 0 to 1.
    fn jitter(&self) -> f64 {
        f64::from(self.started.elapsed().subsec_micros() % 1_000) / 1_000.0
    }
}
