//! Formats bytes, times and shell words, for ZooKeeper and for every report.

use std::fmt::Display;
use std::time::Duration;

use jiff::{RoundMode, Span, SpanRound, Timestamp, Unit};

/// Returns bytes as hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    hex::encode(bytes)
}

/// Parses hexadecimal digits of either case; `None` for any other character or an odd number of digits.
pub fn from_hex(digits: &[u8]) -> Option<Vec<u8>> {
    hex::decode(digits).ok()
}

/// Returns a duration in the largest unit that is precise enough: `250ms`, `40s`, `12m`, `3h` or `5d`.
pub fn brief_duration(duration: Duration) -> String {
    let unit = match duration.as_secs() {
        0..2 if duration.subsec_nanos() != 0 => Unit::Millisecond,
        0..120 => Unit::Second,
        120..7_200 => Unit::Minute,
        7_200..172_800 => Unit::Hour,
        _ => Unit::Day,
    };
    let rounding = SpanRound::new()
        .smallest(unit)
        .largest(unit)
        .mode(RoundMode::Trunc);
    let span = Span::try_from(duration).and_then(|span| span.round(rounding.days_are_24_hours()));
    span.map_or_else(|_| "ages".to_owned(), |span| format!("{span:#}"))
}

/// Returns a time to the second, in UTC, as RFC 3339 writes it: `2026-12-24T01:02:03Z`.
pub fn utc(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// Drops the fraction of a second, so that a time compares, prints and serializes like its [`utc`] text.
pub fn whole_seconds(time: Timestamp) -> Timestamp {
    // Before 1970, the fraction is negative.
    let second = time.as_second() - i64::from(time.subsec_nanosecond() < 0);
    Timestamp::from_second(second).unwrap_or(time)
}

/// Quotes a word for a shell, unless it needs no quotes.
pub fn shell_word(word: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "/._-:,".contains(character);
    let is_flag = |character: char| character == '=' && word.starts_with("--");
    if !word.is_empty()
        && word
            .chars()
            .all(|character| is_plain(character) || is_flag(character))
    {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// The most items that a headline, or a clause of a longer message, names.
pub const NAMED_BRIEF_MAX: usize = 3;
/// The most items that an ordinary message names.
pub const NAMED_MAX: usize = 5;
/// The most items that a message names if the operator must attend to each of them.
pub const NAMED_DETAILED_MAX: usize = 10;
/// The most items that a message names if the operator reviews a change by them.
pub const NAMED_REVIEW_MAX: usize = 20;

/// Returns the first items of a list, at most `shown_max`, and how many more there are: `a, b and 3 more`.
pub fn listed<T: Display>(items: &[T], shown_max: usize) -> String {
    let shown: Vec<String> = items.iter().take(shown_max).map(ToString::to_string).collect();
    let shown = shown.join(", ");
    match items.len().saturating_sub(shown_max) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// Returns at most so many characters of each end of a text, in whole words if possible. A long error names its
/// subject first, and often its cause last.
pub fn abridged(text: &str, head_max: usize, tail_max: usize) -> String {
    const GAP: &str = " ... ";
    let characters: Vec<char> = text.chars().collect();
    if characters.len() <= head_max + GAP.len() + tail_max {
        return text.to_owned();
    }

    let head = String::from_iter(&characters[..head_max]);
    let tail = String::from_iter(&characters[characters.len() - tail_max..]);
    // Half of an end is too much to give up for a whole word.
    let whole_head = head.rsplit_once(' ').map(|(words, _)| words);
    let whole_tail = tail.split_once(' ').map(|(_, words)| words);
    format!(
        "{}{GAP}{}",
        whole_head
            .filter(|words| words.len() > head_max / 2)
            .unwrap_or(&head),
        whole_tail
            .filter(|words| words.len() > tail_max / 2)
            .unwrap_or(&tail)
    )
}

/// Returns `1 file`, `2 files`.
pub fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Returns `12,400`.
pub fn thousands(number: u64) -> String {
    match number / 1000 {
        0 => number.to_string(),
        upper => format!("{},{:03}", thousands(upper), number % 1000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hex_round_trips_and_rejects_invalid_digits() {
        assert_eq!(
            from_hex(hex(&[0, 9, 0xa5, 0xff]).as_bytes()),
            Some(vec![0, 9, 0xa5, 0xff])
        );
        assert_eq!(from_hex(b"A5"), Some(vec![0xa5]));
        for wrong in ["a", "abc", "+1", "0x", "g0", " 1"] {
            assert_eq!(from_hex(wrong.as_bytes()), None, "{wrong}");
        }
    }

    #[test]
    fn times_are_formatted_in_utc() {
        let time = "2026-12-24T03:02:03.9+02:00".parse().expect("a time");
        assert_eq!(utc(time), "2026-12-24T01:02:03Z");
        for milliseconds in [-1_500, 0, 1_999] {
            let time = Timestamp::from_millisecond(milliseconds).unwrap();
            assert_eq!(whole_seconds(time).to_string(), utc(time));
        }
    }

    #[test]
    fn shell_words_are_quoted_only_when_needed() {
        let words = ["v1.2/a_b-c", "", "a b", "$(x) 'y'"].map(shell_word);
        assert_eq!(words, ["v1.2/a_b-c", "''", "'a b'", r"'$(x) '\''y'\'''"]);
    }

    #[test]
    fn truncated_list_shows_the_number_of_omitted_items() {
        assert_eq!(listed(&["a", "b"], 2), "a, b");
        assert_eq!(listed(&["a", "b", "c"], 2), "a, b and 1 more");
        assert_eq!(listed::<&str>(&[], 2), "");
    }
}
