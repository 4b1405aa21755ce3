//! Parses durations in the configuration and in flags.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};
use treekeeper_model::{Problem, quoted};
use treekeeper_sync::action::PauseEnd;

/// The longest duration accepted: anything longer is a typing error.
const YEAR: Duration = Duration::from_secs(31_536_000);

/// Parses `30s`, `500ms`, `5m`, `1h 30m`, `7d`, or a bare number of seconds.
///
/// # Errors
/// Returns a message if the text is not a duration, or is longer than a year.
pub fn parse(text: &str) -> Result<Duration, String> {
    let is_number = text.parse::<f64>().is_ok() && text.starts_with(|first: char| first.is_ascii_digit());
    let spelled = if is_number {
        format!("{text}s")
    } else {
        text.to_owned()
    };
    let span = spelled.parse::<Span>();
    let read = span
        .and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()))
        .ok();
    let read = read.and_then(|duration| Duration::try_from(duration).ok());
    read.filter(|duration| *duration <= YEAR).ok_or_else(|| {
        format!(
            "{} is not a valid duration; expected a value such as \"30s\", up to one year",
            quoted(text)
        )
    })
}

/// Parses the value of a configuration key.
pub fn duration(key: &str, text: &str) -> Result<Duration, Problem> {
    parse(text).map_err(|wrong| Problem::configuration(format!("{key} = {wrong}")))
}

/// Formats a duration as whole seconds, in the syntax of the configuration.
pub(crate) fn seconds(duration: Duration) -> String {
    format!("{}s", duration.as_secs())
}

/// Parses the end of a pause: a timestamp such as `2026-01-02T18:00Z`, or a duration.
///
/// # Errors
/// Fails if the text is neither.
pub fn until(text: &str) -> Result<PauseEnd, Problem> {
    if let Ok(time) = text.parse() {
        return Ok(PauseEnd::At(time));
    }

    // `18:00:00` could be a time of day or a duration.
    let is_ambiguous = text.contains(':');
    if !is_ambiguous && let Ok(duration) = parse(text) {
        return Ok(PauseEnd::after(duration));
    }

    Err(Problem::usage(format!("{} is not a valid time", quoted(text)))
        .with_hint("specify a time with a time zone, such as 2026-01-02T18:00Z, or a duration such as 2h"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_time_accepts_a_timestamp_or_a_duration() {
        let read = |text| until(text).map(|end| end.to_string());
        assert_eq!(read("2h").unwrap(), "2h");
        assert!(read("18:00:00").is_err());
        assert_eq!(read("2026-01-02T18:00Z").unwrap(), "2026-01-02T18:00:00Z");
        assert_eq!(read("2026-01-02T18:00:00+02:00").unwrap(), "2026-01-02T16:00:00Z");
        insta::assert_snapshot!(read("tomorrow").unwrap_err(), @r#""tomorrow" is not a valid time"#);
    }

    #[test]
    fn durations_are_parsed_with_optional_units() {
        let ms = |text| parse(text).map(|duration| duration.as_millis()).ok();
        assert_eq!(ms("30s"), Some(30_000));
        assert_eq!(ms("250ms"), Some(250));
        assert_eq!(ms("2m"), Some(120_000));
        assert_eq!(ms("1h 30m"), Some(5_400_000));
        assert_eq!(ms("2d"), Some(172_800_000));
        assert_eq!(ms("1d 12h"), Some(129_600_000));
        assert_eq!(ms("7"), Some(7_000));
        assert_eq!(ms("0.5"), Some(500));
        for wrong in ["soon", "", "-5s", "5s ago", "99999h", "5 4", "d", "-1d", "9999d"] {
            assert_eq!(ms(wrong), None, "{wrong}");
        }
    }
}
