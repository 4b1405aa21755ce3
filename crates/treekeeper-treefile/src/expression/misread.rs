//! The parts of an expression whose value certainly differs from their apparent meaning.
//!
//! Apart from a decimal comma, a doubtful part is not reported, since a finding blocks its commit.

use std::ops::Range;

use serde::de::IgnoredAny;
use treekeeper_model::code::Code;

use super::strings::literal_length;

/// A misread part of an expression.
pub(crate) struct MisreadPart {
    pub kind: MisreadKind,
    pub span: Range<usize>,
}

/// The ways in which a part is misread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MisreadKind {
    /// A date, a range or a telephone number without quotes.
    Arithmetic,
    /// A number with thousands separators or a decimal comma.
    GroupedNumber,
    /// Two numbers that are more likely a fraction with a decimal comma. Only this kind blocks nothing.
    DecimalComma,
    /// `\uXXXX` in a string without the prefix `u`.
    UnicodeEscape,
    /// `\/`, which only JSON knows.
    SlashEscape,
}

/// Returns whether a text can have a misread part; a cheap test.
pub(crate) fn may_be_misread(text: &[u8]) -> bool {
    let is_digit = |at: usize| text.get(at).is_some_and(u8::is_ascii_digit);
    let joins_digits = |at: usize| at > 0 && is_digit(at - 1) && is_digit(at + 1);
    memchr::memchr3_iter(b'-', b'/', b',', text).any(joins_digits)
        || memchr::memchr_iter(b'\\', text).any(|at| matches!(text.get(at + 1), Some(b'u' | b'U' | b'/')))
}

/// Returns the misread parts of a valid expression.
pub(crate) fn misread_parts(expression: &str) -> Vec<MisreadPart> {
    let bytes = expression.as_bytes();
    let mut parts = Vec::new();
    let mut at = 0;
    while at < bytes.len() && bytes[at] != b'#' {
        let count = |of: fn(&u8) -> bool| bytes[at..].iter().take_while(|byte| of(byte)).count();
        if let Some(length) = expression.get(at..).and_then(literal_length) {
            parts.extend(unresolved_escape(expression, at..at + length));
            at += length;
        } else if bytes[at].is_ascii_digit() {
            let length = count(|byte| byte.is_ascii_alphanumeric() || b".-/,".contains(byte));
            parts.extend(misread_numbers(expression, at..at + length));
            at += length;
        } else {
            at += count(u8::is_ascii_alphanumeric).max(1);
        }
    }
    parts
}

impl MisreadKind {
    /// Returns the code of the finding.
    pub fn code(self) -> Code {
        match self {
            MisreadKind::Arithmetic => Code::COMPUTED_TEXT,
            MisreadKind::GroupedNumber => Code::GROUPED_NUMBER,
            MisreadKind::DecimalComma => Code::DECIMAL_COMMA,
            MisreadKind::UnicodeEscape | MisreadKind::SlashEscape => Code::UNRESOLVED_ESCAPE,
        }
    }

    /// Returns how the part is read.
    pub fn message(self) -> &'static str {
        match self {
            MisreadKind::Arithmetic => "this value is evaluated as arithmetic",
            MisreadKind::GroupedNumber => "the comma splits this number into a list",
            MisreadKind::DecimalComma => "this value is a list of two numbers, not a fraction",
            MisreadKind::UnicodeEscape | MisreadKind::SlashEscape => {
                "the backslash of this escape stays in the value"
            }
        }
    }

    /// Returns the right spelling of the part, or of an example if the part must not be quoted.
    pub fn cure(self, part: Option<&str>) -> String {
        let write = if part.is_some() { "write" } else { "write it like" };
        match self {
            MisreadKind::Arithmetic => format!(
                "{write} '{}' with quotes; for arithmetic, put spaces around the operators",
                part.unwrap_or("2026-01-02")
            ),
            MisreadKind::GroupedNumber | MisreadKind::DecimalComma => {
                let part = part.unwrap_or("1,000");
                let sign = if has_thousands(part) { "" } else { "." };
                format!(
                    "{write} {}; for a list, put a space after each comma",
                    part.replace(',', sign)
                )
            }
            MisreadKind::UnicodeEscape => {
                let escape = part.unwrap_or("\\u00e9");
                format!(
                    "{write} u'{escape}', or the character itself; to keep the backslash, {write} \\{escape}"
                )
            }
            MisreadKind::SlashEscape => "write / alone; to keep the backslash, write \\\\/".to_owned(),
        }
    }
}

/// Returns the misread parts of a run of numbers and signs without blanks.
fn misread_numbers(expression: &str, run: Range<usize>) -> Vec<MisreadPart> {
    let text = expression[run.clone()].trim_end_matches(',');
    // A telephone number may begin with a plus.
    let before = expression[..run.start]
        .strip_suffix('+')
        .unwrap_or(&expression[..run.start])
        .trim_end();
    let after = expression[run.start + text.len()..].trim_start();
    let part = |kind, start: usize, text: &str| MisreadPart {
        kind,
        span: start..start + text.len(),
    };

    // In brackets, `1,05` and `1,500` are more likely lists than numbers.
    let is_bare = before.trim_end_matches('-').is_empty();
    let is_fraction = is_bare && has_decimal_comma(text);
    let has_padded_group = text.split(',').skip(1).any(|group| group.starts_with('0'));
    if is_fraction || (has_thousands(text) && (has_padded_group || (is_bare && is_unlikely_list(text)))) {
        return vec![part(MisreadKind::GroupedNumber, run.start, text)];
    }

    let is_alone = is_bare && (after.is_empty() || after.starts_with('#'));
    if is_alone
        && let Some((whole, fraction)) = text.split_once(',')
        && is_digits(whole)
        && is_digits(fraction)
        && (whole == "0" || (fraction.len() <= 2 && !whole.starts_with('0')))
    {
        return vec![part(MisreadKind::DecimalComma, run.start, text)];
    }

    // Beside another operator, the signs are arithmetic too.
    let is_apart = (before.is_empty() || before.ends_with(['[', '{', '(', ',', ':']))
        && (after.is_empty() || after.starts_with([']', '}', ',', ':', '#']) || after == ")");
    let mut parts = Vec::new();
    let mut start = run.start;
    for item in text.split(',') {
        if is_date(item) || (is_apart && is_dashed_text(item)) {
            let plus = usize::from(is_apart && expression[..start].ends_with('+'));
            parts.push(part(
                MisreadKind::Arithmetic,
                start - plus,
                &expression[start - plus..start + item.len()],
            ));
        }
        start += item.len() + 1;
    }
    parts
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns whether a text is a number with a comma before each three digits.
fn has_thousands(text: &str) -> bool {
    let whole = text.split('.').next().unwrap_or_default();
    let Some((first, groups)) = whole.split_once(',') else {
        return false;
    };
    first.len() <= 3
        && is_digits(first)
        && !first.starts_with('0')
        && groups
            .split(',')
            .all(|group| group.len() == 3 && is_digits(group))
}

/// Returns whether groups of three digits follow an item that is too short to be of their kind, unlike in `80,443`.
fn is_unlikely_list(text: &str) -> bool {
    let groups = text.matches(',').count();
    match text.find(',') {
        Some(1) => true,
        Some(2) => groups > 1,
        _ => false,
    }
}

/// Returns whether a text is a fraction such as `0,05`, whose second part is padded unlike its first.
fn has_decimal_comma(text: &str) -> bool {
    text.split_once(',').is_some_and(|(whole, fraction)| {
        let is_padded = |digits: &str| digits.len() > 1 && digits.starts_with('0');
        is_digits(whole) && is_digits(fraction) && is_padded(fraction) && !is_padded(whole)
    })
}

/// Returns whether a text is a day of the calendar, with its year first or last.
fn is_date(text: &str) -> bool {
    let sign = if text.contains('/') { '/' } else { '-' };
    let numbers: Result<Vec<u32>, _> = text.split(sign).map(str::parse).collect();
    let Ok([first, second, third]) = numbers.as_deref() else {
        return false;
    };
    let is_day = |year: &u32, month: &u32, day: &u32| {
        ((1900..=2100).contains(year) || *year == 9999) && (1..=12).contains(month) && (1..=31).contains(day)
    };
    is_day(first, second, third) || is_day(third, first, second) || is_day(third, second, first)
}

/// Returns whether whole numbers between dashes are a month, a range or a telephone number.
fn is_dashed_text(text: &str) -> bool {
    let parts = Vec::from_iter(text.split('-'));
    let numbers: Result<Vec<u64>, _> = parts.iter().map(|part| part.parse()).collect();
    let Ok([first, others @ ..]) = numbers.as_deref() else {
        return false;
    };
    let is_padded = parts.iter().any(|part| part.len() > 1 && part.starts_with('0'));
    let is_month = (1900..=2100).contains(first) && matches!(others, [1..=12]);
    // A subtraction with a negative result is more likely a range.
    let is_negative = *first > 0 && others.iter().any(|other| other > first);
    !others.is_empty() && (is_padded || is_month || is_negative)
}

/// Returns the first escape of JSON in a literal that keeps it, unless the string is JSON.
fn unresolved_escape(expression: &str, span: Range<usize>) -> Option<MisreadPart> {
    let literal = &expression[span.clone()];
    let prefix = literal[..literal.find(['\'', '"'])?].to_ascii_lowercase();
    if prefix.contains('r') {
        return None;
    }

    let mut at = 0;
    let (kind, length) = loop {
        at += literal[at..].find('\\')?;
        let has_hex = |digits: usize| {
            let found = literal.as_bytes().get(at + 2..at + 2 + digits);
            prefix != "u" && found.is_some_and(|found| found.iter().all(u8::is_ascii_hexdigit))
        };
        match literal[at + 1..].chars().next()? {
            '/' => break (MisreadKind::SlashEscape, 2),
            'u' if has_hex(4) => break (MisreadKind::UnicodeEscape, 6),
            'U' if has_hex(8) => break (MisreadKind::UnicodeEscape, 10),
            other => at += 1 + other.len_utf8(),
        }
    };

    // JSON may be put together from several literals.
    let is_json = |literals: &str| {
        let text = super::text(literals).ok();
        text.is_some_and(|text| {
            text.as_str()
                .is_some_and(|it| serde_json::from_str::<IgnoredAny>(it).is_ok())
        })
    };
    let start = span.start + at;
    (!is_json(literal) && !is_json(expression)).then_some(MisreadPart {
        kind,
        span: start..start + length,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cures(expression: &str) -> String {
        assert!(may_be_misread(expression.as_bytes()), "{expression}");
        let cure = |part: MisreadPart| {
            let cure = part.kind.cure(Some(&expression[part.span]));
            cure.split(';').next().unwrap().to_owned()
        };
        Vec::from_iter(misread_parts(expression).into_iter().map(cure)).join(", ")
    }

    #[test]
    fn misread_parts_come_with_their_right_spelling() {
        let expressions = [
            "2026-01-02",
            "2026-12-31  # the end",
            "{'a': 31/12/2026, 'b': [1,2026-1-2,3]}",
            "(2026-12)",
            "8080-8090",
            "555-0123",
            "+1-555-123-4567",
            "1,000",
            "-12,500,000",
            "[1,000.50, 2,050]",
            "1,500",
            "12,345,678",
            "0,05",
            "0,5",
            "12,75  # euros",
            r"'caf\u00e9'",
            r#"['é', b"\\\U0001F600"]"#,
            r"u'http:\/\/shop'",
            "'''a\n\\/'''",
        ];
        let lines = expressions.map(|it| format!("{it:?}: {}\n", cures(it)));
        insta::assert_snapshot!(lines.concat(), @r#"
        "2026-01-02": write '2026-01-02' with quotes
        "2026-12-31  # the end": write '2026-12-31' with quotes
        "{'a': 31/12/2026, 'b': [1,2026-1-2,3]}": write '31/12/2026' with quotes, write '2026-1-2' with quotes
        "(2026-12)": write '2026-12' with quotes
        "8080-8090": write '8080-8090' with quotes
        "555-0123": write '555-0123' with quotes
        "+1-555-123-4567": write '+1-555-123-4567' with quotes
        "1,000": write 1000
        "-12,500,000": write 12500000
        "[1,000.50, 2,050]": write 1000.50, write 2050
        "1,500": write 1500
        "12,345,678": write 12345678
        "0,05": write 0.05
        "0,5": write 0.5
        "12,75  # euros": write 12.75
        "'caf\\u00e9'": write u'\u00e9', or the character itself
        "['é', b\"\\\\\\U0001F600\"]": write u'\U0001F600', or the character itself
        "u'http:\\/\\/shop'": write / alone
        "'''a\n\\/'''": write / alone
        "#);
    }

    #[test]
    fn arithmetic_lists_and_deliberate_escapes_are_not_misread() {
        for expression in [
            "86400/60/60",
            "100-20-5",
            "60-15",
            "0-1",
            "1.0/3",
            "3*5-20",
            "30+5-20",
            "(5-20)*2",
            "2026 - 1 - 2",
            "1e-05",
            "0x10-100",
            "80,443",
            "200,404,500",
            "[1,500]",
            "[1,0]",
            "[10,05]",
            "0644,0755",
            "1, 000",
            "'2026-01-02' # 1,000",
            r"u'caf\u00e9'",
            r"r'^\/a\u00e9'",
            r"'\\u00e9 \\/ C:\users'",
            r#"'{"a": "\u00e9\/"}'"#,
            r#"'{"a": ' '"\/"}'"#,
        ] {
            assert!(misread_parts(expression).is_empty(), "{expression}");
        }
    }
}
