//! Process setup at startup: core dumps, the open file limit, and a check of the clock.

use std::time::{SystemTime, UNIX_EPOCH};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use treekeeper_model::Problem;

/// The files, pipes and sockets that treekeeper and its git need at once, with some to spare.
const FILES_MIN: u64 = 64;

/// The latest supported time: a month before the end of the year 9999, after which timestamps cannot be formatted.
const CLOCK_MAX: u64 = 253_399_622_400;

/// Disables core dumps, which would contain credentials, and ensures that enough files can be open and that the clock
/// is in the supported range.
///
/// # Errors
/// A system that allows too few files, or a clock in the far future.
pub fn set() -> Result<(), Problem> {
    check_clock(SystemTime::now())?;

    let none = Rlimit {
        current: Some(0),
        maximum: Some(0),
    };
    // Lowering a limit needs no privilege, so a failure is not expected, and does not stop the command.
    let _ = setrlimit(Resource::Core, none);

    let files = getrlimit(Resource::Nofile);
    let is_enough = |limit: Option<u64>| limit.is_none_or(|limit| limit >= FILES_MIN);
    if is_enough(files.current) {
        return Ok(());
    }

    let raised = Rlimit {
        current: Some(FILES_MIN),
        ..files
    };
    if is_enough(files.maximum) && setrlimit(Resource::Nofile, raised).is_ok() {
        return Ok(());
    }

    let allowed = files.current.unwrap_or_default();
    Err(Problem::error(format!(
        "the open file limit is {allowed}; the minimum is {FILES_MIN}"
    ))
    .with_hint("raise the limit with `ulimit -n 1024`, or with LimitNOFILE= in a systemd unit"))
}

/// Refuses a clock whose time cannot be formatted.
fn check_clock(now: SystemTime) -> Result<(), Problem> {
    match now.duration_since(UNIX_EPOCH) {
        Ok(since) if since.as_secs() > CLOCK_MAX => Err(Problem::error(
            "the system clock is set to the end of the year 9999 or later",
        )
        .with_hint("check the time with `date` and correct the clock")),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn clock_near_the_maximum_timestamp_is_rejected() {
        let at = |seconds| UNIX_EPOCH + Duration::from_secs(seconds);
        assert!(check_clock(at(0)).is_ok());
        assert!(check_clock(at(CLOCK_MAX)).is_ok());
        assert!(check_clock(at(CLOCK_MAX + 1)).is_err());
        let last = jiff::Timestamp::try_from(at(CLOCK_MAX)).expect("it has a notation");
        assert!(last.checked_add(Duration::from_secs(28 * 24 * 3600)).is_ok());
    }
}
