//! Opens a short-lived session for one unit of work, for callers that keep no session.

use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_controller::CANCEL_GRACE;
use treekeeper_model::{Failure, Problem};

use crate::{Session, SessionOptions};

/// The maximum number of concurrent sessions. A server accepts 60 from one address by default.
pub const SESSIONS_MAX: usize = 32;
/// How long one unreachable cluster may delay a command about all of them.
const CONNECT_MAX: Duration = Duration::from_secs(3);

/// Returns the session options with a short connect timeout.
pub fn with_short_connect_timeout(connection: SessionOptions) -> SessionOptions {
    SessionOptions {
        connect_timeout: connection.connect_timeout.min(CONNECT_MAX),
        ..connection
    }
}

/// Opens a session, passes it to the read-only `work`, and closes it regardless of the result.
///
/// When the token is cancelled, `work` is abandoned at once.
///
/// # Errors
/// Returns the errors of `work`. Also fails if the server cannot be reached or refuses the session, or the call is
/// cancelled.
pub fn on_session<T>(
    connection: &SessionOptions,
    work: impl AsyncFnOnce(&Session) -> Result<T, Problem>,
) -> impl AsyncFnOnce(CancellationToken) -> Result<T, Problem> {
    let connection = connection.clone().for_reading();
    async move |cancel| on_session_for(&connection, Duration::ZERO, work, &cancel).await
}

/// Like `on_session`, for `work` that writes. After a cancellation, a grace period remains to learn the outcome of a
/// write.
///
/// # Errors
/// See [`on_session`]. If the grace period runs out, the outcome is unknown.
pub fn on_writing_session<T>(
    connection: &SessionOptions,
    work: impl AsyncFnOnce(&Session) -> Result<T, Problem>,
) -> impl AsyncFnOnce(CancellationToken) -> Result<T, Problem> {
    async move |cancel| on_session_for(connection, CANCEL_GRACE, work, &cancel).await
}

async fn on_session_for<T>(
    connection: &SessionOptions,
    grace: Duration,
    work: impl AsyncFnOnce(&Session) -> Result<T, Problem>,
    cancel: &CancellationToken,
) -> Result<T, Problem> {
    let opened = cancel.run_until_cancelled(Session::open(connection)).await;
    let session = opened.ok_or_else(nothing_written)??;
    let ended = async {
        cancel.cancelled().await;
        tokio::time::sleep(grace).await;
    };
    let done = tokio::select! {
        biased;
        done = work(&session) => done,
        () = ended => Err(if grace.is_zero() { nothing_written() } else { Problem::unknown("interrupted; it is unknown whether the change was written") }),
    };
    session.close().await;
    done
}

fn nothing_written() -> Problem {
    Failure::interrupted_before_writing().into()
}
