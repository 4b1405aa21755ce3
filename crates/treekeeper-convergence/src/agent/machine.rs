//! The interface between an agent and its machine: sessions, time, a run directory, and commands.

use std::fmt::Display;
use std::time::Duration;

use jiff::Timestamp;
use treekeeper_model::{DataVersion, Value, ZnodePath};
use treekeeper_sync::exchange::{Client, Transport};

use crate::restore::SeenWrites;
use crate::rollout::Parallel;
use crate::{Convergence, Failed};

/// The settings of an agent that its protocol depends on.
#[derive(Clone, Debug)]
pub struct Rules {
    /// The hosts' node.
    pub hosts: ZnodePath,
    /// The name of the host's node.
    pub host: String,
    /// The name of the machine.
    pub machine: String,
    /// The machine and the run directory, which tell two agents of one name apart.
    pub place: String,
    pub role: Option<String>,
    pub lock: Option<ZnodePath>,
    pub max_parallel: Option<Parallel>,
    /// How often a failed deploy is tried again.
    pub retries: u32,
    /// The pause before the first retry; it doubles.
    pub retry_pause: Duration,
    /// Whether a failed deploy raises ALL STOP.
    pub stops: bool,
    /// How long the commands of one try take at most.
    pub commands_max: Duration,
    /// The extra lifetime of a slot, which allows for writing files and for clock skew between servers.
    pub slack: Duration,
}

/// An event for the log, the service manager or the metrics.
#[derive(Clone, Debug)]
pub enum Note {
    Info(String),
    Warning(String),
    /// A short description of the agent's current activity.
    Status(String),
    /// The host is registered.
    Ready,
    Stopping,
    /// A deploy begins.
    Deploying,
    /// The commands of one try have ended.
    Ran,
    /// A deploy has ended, with its retries.
    Ended {
        failed: Option<Failed>,
        seconds: f64,
    },
    /// A deploy was given up, since `/hosts` has changed or a slot was lost.
    Overtaken,
}

/// The reason why a wait ended.
#[derive(Debug, PartialEq, Eq)]
pub enum WaitOutcome<T> {
    By(T),
    TimedOut,
    /// The agent is shutting down, or has reloaded its settings.
    Interrupted,
}

/// The error of a machine's sessions.
pub type SessionError<M> = <<M as Machine>::Client as Transport>::Error;
/// A watch on a machine's session.
pub type Watch<M> = <<M as Machine>::Client as Client>::Watch;

/// A real machine, or one in the simulator.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Machine {
    type Client: Client;
    /// An error of the run directory.
    type Problem: Display;
    /// The files and commands of one try.
    type Work;

    /// Returns the settings as they were last loaded.
    fn rules(&self) -> &Rules;
    /// Returns the time of day, which is only reported.
    fn time(&self) -> Timestamp;
    /// Reports an event.
    fn note(&mut self, note: Note);

    /// Returns whether the agent was asked to shut down.
    fn is_cancelled(&self) -> bool;
    /// Waits until the agent is asked to shut down.
    async fn cancelled(&self);
    /// Sleeps, even if the agent is asked to shut down.
    async fn sleep(&self, span: Duration);
    /// Awaits `event` for at most `span`.
    async fn wait<T>(&mut self, event: impl Future<Output = T>, span: Duration) -> WaitOutcome<T>;

    /// Continues the session of an agent that was killed here, if it still lives.
    async fn resume(&self) -> Result<Option<Self::Client>, SessionError<Self>>;
    /// Opens a session, and keeps it for [`Machine::resume`].
    async fn open(&self) -> Result<Self::Client, SessionError<Self>>;
    /// Closes a session; `resume` no longer continues it.
    async fn close(&self, client: Self::Client);
    /// Returns whether another attempt to open a session would fail in the same way.
    fn is_fatal(error: &SessionError<Self>) -> bool;

    /// Returns the host's deploy state, as recorded in the run directory.
    fn convergence(&self) -> Convergence;
    /// Returns the content of the status file.
    fn status(&self) -> String;
    /// Restores the status file, if it only says that a deploy waits.
    fn restore_status(&self, status: &str);
    /// Writes the status file.
    fn write_status(&self, version: &Value, status: &str) -> Result<(), Self::Problem>;
    /// Remembers the version that runs here.
    fn write_version(&self, version: &Value) -> Result<(), Self::Problem>;

    /// Remembers the newest writes of `/hosts`.
    fn write_seen(&self, seen: SeenWrites) -> Result<(), Self::Problem>;
    /// Terminates a command that a killed agent has left running.
    async fn end_leftover(&self);
    /// Renders the files of the version that `/hosts` has at this data version; `None` if a sync has written meanwhile.
    async fn prepare(
        &self,
        client: &Self::Client,
        version: &Value,
        at: DataVersion,
        previous: Option<&Value>,
    ) -> Result<Option<Result<Self::Work, Failed>>, SessionError<Self>>;
    /// Installs the files and runs the commands.
    async fn execute(&self, work: Self::Work) -> Result<(), Failed>;
    /// Raises ALL STOP for a version that failed here; returns false if that is to be tried on the next session.
    async fn stop(&self, client: &Self::Client, version: Value, why: String) -> bool;

    /// Reads the changes that a sync or heal made to the sources of the files, and watches for the next sync or heal.
    async fn refresh(
        &mut self,
        client: &Self::Client,
        at: DataVersion,
    ) -> Result<Option<Watch<Self>>, SessionError<Self>>;
    /// Repairs the files if a comparison is due; returns the error if they are still wrong.
    async fn repair(&mut self, convergence: &Convergence) -> Option<String>;
}
