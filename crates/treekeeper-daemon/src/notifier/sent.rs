//! The result of sending a message, and the pauses that servers request.

use std::time::Duration;

use hyper::Response;
use hyper::body::Bytes;
use hyper::header::RETRY_AFTER;
use jiff::Timestamp;
use treekeeper_report::notification::DeliveryOutcome;

/// The result of sending a message.
#[derive(Debug)]
pub(super) struct SendResult {
    pub(super) answer: DeliveryOutcome,
    /// The pause that the recipient has requested before the next request.
    pub(super) asked: Duration,
    /// Why the message was not accepted; safe to print.
    pub(super) why: String,
}

impl SendResult {
    pub(super) fn new(answer: DeliveryOutcome, why: impl Into<String>) -> SendResult {
        SendResult {
            answer,
            asked: Duration::ZERO,
            why: why.into(),
        }
    }
}

/// Returns the pause that a server requests: by `Retry-After`, else by the headers of an exhausted rate limit.
pub(super) fn requested_pause(reply: &Response<Bytes>, now: Timestamp) -> Option<Duration> {
    let header = |name: &str| Some(reply.headers().get(name)?.to_str().ok()?.trim());
    let until = |at: Timestamp| Duration::try_from(at.duration_since(now)).unwrap_or_default();
    if let Some(after) = header(RETRY_AFTER.as_str()) {
        let date = || {
            jiff::fmt::rfc2822::DateTimeParser::new()
                .parse_timestamp(after)
                .ok()
        };
        return after
            .parse()
            .ok()
            .map(Duration::from_secs)
            .or_else(|| date().map(until));
    }
    ["x-ratelimit", "ratelimit"].iter().find_map(|name| {
        header(&format!("{name}-remaining")).filter(|left| *left == "0")?;
        // GitHub and GitLab send a time in seconds since 1970, others the seconds that are left.
        match header(&format!("{name}-reset"))?.parse::<u32>().ok()? {
            at @ 1_000_000_000.. => Timestamp::from_second(at.into()).ok().map(until),
            left => Some(Duration::from_secs(left.into())),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_delay_is_parsed_from_retry_after_and_rate_limit_headers() {
        let asked = |headers: &[(&str, &str)]| {
            let reply = headers.iter().fold(Response::builder(), |reply, (name, value)| {
                reply.header(*name, *value)
            });
            let now = Timestamp::from_second(1_700_000_000).unwrap();
            requested_pause(&reply.body(Bytes::new()).unwrap(), now).map(|pause| pause.as_secs())
        };
        assert_eq!(asked(&[("retry-after", "7")]), Some(7));
        assert_eq!(
            asked(&[("retry-after", "Tue, 14 Nov 2023 22:14:20 GMT")]),
            Some(60)
        );
        assert_eq!(
            asked(&[
                ("x-ratelimit-remaining", "0"),
                ("x-ratelimit-reset", "1700000030")
            ]),
            Some(30)
        );
        assert_eq!(
            asked(&[("ratelimit-remaining", "0"), ("ratelimit-reset", "9")]),
            Some(9)
        );
        assert_eq!(
            asked(&[
                ("x-ratelimit-remaining", "5"),
                ("x-ratelimit-reset", "1700000030")
            ]),
            None
        );
        assert_eq!(asked(&[("retry-after", "soon")]), None);
    }
}
