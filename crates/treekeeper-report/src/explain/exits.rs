//! The table of exit codes for all commands: their meanings, and the error codes that cause each.

use super::{Entry, entries};

/// One exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExitMeaning {
    pub number: u8,
    /// The meaning in a few words.
    pub meaning: &'static str,
}

/// All exit codes, in order.
pub const EXITS: [ExitMeaning; 14] = [
    of(0, "success, or in sync"),
    of(1, "error"),
    of(2, "differences were found"),
    of(3, "blocked by policy"),
    of(4, "hosts have not converged"),
    of(5, "stopped: the version of `/hosts` is None"),
    of(6, "another client holds the cluster lock"),
    of(7, "the plan is stale"),
    of(8, "the outcome is unknown"),
    of(
        9,
        "the deployment failed during a reload, during the health check, or on a host",
    ),
    of(10, "a pause holds the sync"),
    of(64, "usage error"),
    of(130, "interrupted by SIGINT (Ctrl-C)"),
    of(143, "terminated by SIGTERM"),
];

const fn of(number: u8, meaning: &'static str) -> ExitMeaning {
    ExitMeaning { number, meaning }
}

/// Returns the exit code for `3`, `exit 3` or `exit code 3`.
pub fn exit(wanted: &str) -> Option<ExitMeaning> {
    let mut words: Vec<&str> = wanted.split_whitespace().collect();
    let number: u8 = words.pop()?.parse().ok()?;
    let is_asked = matches!(words.as_slice(), [] | ["exit"] | ["exit", "code"]);
    EXITS.into_iter().find(|exit| is_asked && exit.number == number)
}

impl ExitMeaning {
    /// Returns the codes of refusals and failures that end with exactly this exit code.
    pub fn entries(self) -> Vec<Entry> {
        let words = format!("(exit code {})", self.number);
        let mut all = entries();
        all.retain(|entry| entry.title.ends_with(&words));
        all
    }
}
