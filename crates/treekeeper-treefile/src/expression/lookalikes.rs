//! Detects arithmetic that was probably meant as text: dates, telephone numbers, addresses, ranges.
//!
//! This module evaluates nothing and affects no value; it only produces warnings.

use std::ops::Range;

use super::strings::length;

/// Returns the first range of an expression in which `-` or `/` joins digits without blanks, which is common in text
/// and rare in a computation.
pub(crate) fn accidental_arithmetic(expression: &str) -> Option<Range<usize>> {
    let bytes = expression.as_bytes();
    let mut at = 0;
    while at < bytes.len() {
        let count = |of: fn(&u8) -> bool| bytes[at..].iter().take_while(|byte| of(byte)).count();
        match bytes[at] {
            b'#' => return None,
            b'\'' | b'"' => at += length(&expression[at..])?,
            b'0'..=b'9' => {
                let run = count(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'-' | b'/'));
                if looks_like_text(&expression[at..at + run]) {
                    return Some(at..at + run);
                }
                at += run;
            }
            // The digits of a name or of a hexadecimal number are no number of their own.
            letter if letter.is_ascii_alphabetic() || letter == b'_' => {
                at += count(|byte| byte.is_ascii_alphanumeric() || *byte == b'_');
            }
            _ => at += 1,
        }
    }
    None
}

/// Returns whether numbers and the signs between them, without blanks, are most likely text.
fn looks_like_text(run: &str) -> bool {
    let parts: Vec<&str> = run.split(['-', '/']).collect();
    let numbers: Result<Vec<f64>, _> = parts.iter().map(|part| part.parse()).collect();
    let Ok(numbers) = numbers else { return false };
    // A month, a day, or the end of a telephone number.
    let has_zero = |part: &&str| part.len() > 1 && part.starts_with('0') && !part.contains('.');
    match numbers[..] {
        [] | [_] => false,
        _ if parts.iter().any(has_zero) => true,
        [first, second] => {
            let is_month = (1900.0..=2100.0).contains(&first) && (1.0..=12.0).contains(&second);
            let is_network = parts[0].contains('.') && first >= 10.0 && (8.0..=32.0).contains(&second);
            // A range, or a fraction, which whole numbers would make 0.
            is_month || is_network || run == "10/8" || first < second
        }
        _ => run.contains('-') != run.contains('/'),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_addresses_and_ranges_are_flagged_as_accidental_arithmetic() {
        for text in [
            "2026-01-02",
            "2026-1-2",
            "31/12/2026",
            "2026/12/31",
            "2026-01",
            "2026-12",
            "01/02",
            "12/31",
            "555-0123",
            "555-123-4567",
            "8080-8090",
            "10.1/16",
            "192.168/16",
            "10/8",
            "192.168-192.169",
            "00-11-22-33-44-55",
            "9-17",
        ] {
            assert_eq!(accidental_arithmetic(text), Some(0..text.len()), "{text}");
            let nested = format!("['x', {{'a': {text}}}]");
            assert_eq!(
                accidental_arithmetic(&nested),
                Some(12..12 + text.len()),
                "{nested}"
            );
        }
    }

    #[test]
    fn intentional_arithmetic_and_strings_are_not_flagged() {
        for text in [
            "60 * 5",
            "1024*1024",
            "2026 - 1 - 2",
            "10-1",
            "1024/4",
            "100/2",
            "7",
            "-5",
            "1.5",
            "1e-5",
            "0x10-1",
            "'2026-01-02'",
            "\"1/2/2026\"",
            "u'2026-01-02'",
            "'''1-2-3'''",
            "5 # 2026-01-02",
            "",
            "10 - 5",
            "3600/60",
            "(1 + 2)/3",
            "'1-2",
            "1-2/3",
        ] {
            assert_eq!(accidental_arithmetic(text), None, "{text}");
        }
    }
}
