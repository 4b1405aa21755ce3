//! Reports the process's state to its service manager: systemd, or another that implements `sd_notify`.
//!
//! Sending blocks while the manager is busy or restarting. So a separate thread sends, and callers never wait for it,
//! except briefly at shutdown. Without a service manager nothing is sent.

use std::env;
use std::sync::LazyLock;
use std::sync::mpsc::{self, SyncSender};
use std::thread;
use std::time::Duration;

use sd_notify::NotifyState;

/// The most reports that are queued; further reports are dropped.
const WAITING_MAX: usize = 1_000;
/// How long shutdown waits for the last report to be sent.
const LAST_MAX: Duration = Duration::from_secs(1);

/// A report, and a sender that is dropped once the report is sent.
type Report = (String, Option<mpsc::Sender<()>>);

static REPORTS: LazyLock<Option<SyncSender<Report>>> = LazyLock::new(|| {
    env::var_os("NOTIFY_SOCKET")?;
    let (sender, reports) = mpsc::sync_channel::<Report>(WAITING_MAX);
    thread::spawn(move || {
        for (report, _sent) in reports {
            // Errors are ignored: a manager that is gone needs no report.
            let _ = sd_notify::notify(&[NotifyState::Custom(&report)]);
        }
    });
    Some(sender)
});

/// Reports that the process has started, or has reloaded its configuration.
pub fn ready() {
    send(NotifyState::Ready, None);
}

/// Reports a short status line. It must contain no secrets: every user of the machine can read it.
pub fn status(words: &str) {
    send(NotifyState::Status(&words.replace('\n', " ")), None);
}

/// Reports that the process is alive.
pub fn alive() {
    send(NotifyState::Watchdog, None);
}

/// Reports that the configuration is being read again; [`ready`] ends that.
pub fn reloading() {
    let reloading = NotifyState::Reloading;
    match NotifyState::monotonic_usec_now() {
        Ok(now) => send(NotifyState::Custom(&format!("{reloading}\n{now}")), None),
        Err(_) => send(reloading, None),
    }
}

/// Reports that the process is shutting down.
pub fn stopping() {
    let (sent, is_sent) = mpsc::channel();
    send(NotifyState::Stopping, Some(sent));
    // The channel disconnects once the report is sent.
    let _ = is_sent.recv_timeout(LAST_MAX);
}

fn send(state: NotifyState<'_>, sent: Option<mpsc::Sender<()>>) {
    if let Some(reports) = REPORTS.as_ref() {
        let _ = reports.try_send((state.to_string(), sent));
    }
}
