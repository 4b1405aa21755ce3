//! Rendering of diagnostics in the style of rustc: code, location, the line, carets and a help line.
//!
//! Text from a file never reaches the terminal raw: control and bidirectional characters are escaped, secrets
//! are masked, and long lines are cut.

use std::borrow::Cow;
use std::ops::Range;

use treekeeper_model::code::Code;
use treekeeper_model::text_file::text_start;
use treekeeper_model::unprintable;
use treekeeper_secrets::{MASK, SecretNames, apart, secret_in_broken_line};

use super::{Diagnostic, Label};
use crate::secrets::secrets_in_line;

/// How many characters of a line are shown.
const SHOWN_MAX: usize = 120;

/// How many characters are shown left of the span in a line that is cut.
const BEFORE: usize = 40;

/// The errors after which a line's quotes and signs do not say where its values are.
const SYNTAX_ERRORS: [Code; 9] = [
    Code::UNRECOGNIZED_LINE,
    Code::BAD_LINK,
    Code::SYNTAX,
    Code::UNSUPPORTED_PYTHON,
    Code::BAD_STRING,
    Code::BAD_NUMBER,
    Code::BAD_LEAVES,
    Code::BAD_CONTENT,
    Code::UNPARSABLE,
];

impl Label {
    /// Returns the label's line and column, both from 1; columns count characters.
    pub fn place(&self) -> (usize, usize) {
        let shown = ShownLine::new(self);
        (shown.number, shown.characters_before(self.span.start) + 1)
    }
}

/// A span within one line, counted as editors and SARIF do: lines and columns from 1, columns in UTF-16 code units.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Region {
    pub line: usize,
    /// The first column, and the one past the last; `None` where they would reveal the length of a secret.
    pub columns: Option<Range<usize>>,
}

impl Label {
    /// Returns the label's region, without details that could reveal the value of a property that looks secret, also by
    /// the names in `secrets`. The region is cut off at the end of the line.
    pub fn region(&self, secrets: &SecretNames) -> Region {
        let shown = ShownLine::new(self);
        let column = |place: usize| 1 + shown.text_before(place).encode_utf16().count();
        let from = self.span.start;
        let to = self.span.end.max(self.span.start);
        let first = shown.text_before(from).len();
        let last = shown.text_before(to).len();
        let found = shown.secrets(secrets);
        let is_secret = found
            .iter()
            .any(|secret| last > secret.start && first < secret.end);
        Region {
            line: shown.number,
            columns: (!is_secret).then(|| column(from)..column(to)),
        }
    }
}

impl Diagnostic {
    /// Returns the line and column of the primary label, both from 1; columns count characters.
    pub fn place(&self) -> (usize, usize) {
        self.primary.place()
    }

    /// Returns `error` or `warning`.
    pub fn level(&self) -> &'static str {
        if self.code.is_warning() {
            "warning"
        } else {
            "error"
        }
    }

    /// Renders the diagnostic for a terminal, without a final newline.
    pub fn render(&self) -> String {
        self.render_masked(SecretNames::built_in())
    }

    /// Renders the diagnostic and also masks the values of properties that look secret by the names in
    /// `secrets`.
    pub fn render_masked(&self, secrets: &SecretNames) -> String {
        let primary = self.line();
        let secondary = self
            .secondary
            .as_ref()
            .map(|label| (label, ShownLine::new(label)));
        let last = secondary
            .as_ref()
            .map_or(0, |(_, line)| line.number)
            .max(primary.number);
        let margin = " ".repeat(last.to_string().len());

        let level = self.level();
        let code = self.code.as_str();
        let mut out = format!("{level}[{code}]: {}\n", escape(&self.masked_message(secrets)));
        primary.render("-->", '^', &self.primary, secrets, &margin, &mut out);
        if let Some((label, line)) = &secondary {
            line.render(":::", '-', label, secrets, &margin, &mut out);
        }

        match self.masked_help(secrets) {
            Some(help) => {
                out.push_str(&format!("{margin} = help: {}", escape(help)));
            }
            // Remove the final line break.
            _ => drop(out.pop()),
        }
        out
    }

    /// Returns the message, or a substitute if it is about the value of a secret.
    pub fn masked_message(&self, secrets: &SecretNames) -> Cow<'_, str> {
        match self.shows_value(secrets) {
            Some(key) => {
                format!("the value of {key} is invalid; details are hidden because it may be a secret").into()
            }
            None => Cow::Borrowed(&self.message),
        }
    }

    /// Returns the help, unless it may quote the value of a secret.
    pub fn masked_help(&self, secrets: &SecretNames) -> Option<&str> {
        let help = self.help.as_deref()?;
        if self.shows_value(secrets).is_some() {
            return None;
        }
        Some(help)
    }

    fn line(&self) -> ShownLine<'_> {
        ShownLine {
            is_broken: SYNTAX_ERRORS.contains(&self.code),
            ..ShownLine::new(&self.primary)
        }
    }

    /// Returns the property whose value the message or the help may quote, if the error is inside a secret.
    fn shows_value(&self, secrets: &SecretNames) -> Option<String> {
        if !self.code.is_of_a_value() {
            return None;
        }
        let line = self.line();
        let from = self.primary.span.start;
        let to = self.primary.span.end;
        let from = line.text_before(from).len();
        let to = line.text_before(to).len();
        let found = line.secrets(secrets);
        // The complete value is secret, or the error is inside a secret.
        let is_shown = |secret: &&Range<usize>| {
            let before = &line.text[..secret.start];
            !before.contains(['\'', '"', '{', '[', '(']) || (secret.start <= from && to <= secret.end)
        };
        let secret = found.iter().find(is_shown)?;
        let property = line.text[..secret.start].split_whitespace().next();
        Some(property.unwrap_or("a property").to_owned())
    }
}

/// Returns `text` with control and deceptive characters escaped.
pub fn escape(text: &str) -> Cow<'_, str> {
    if text.chars().all(|character| !unprintable(character)) {
        return Cow::Borrowed(text);
    }
    let mut out = String::new();
    for character in text.chars() {
        push(character, &mut out);
    }
    Cow::Owned(out)
}

/// Returns a line in a form that is safe for a terminal: escaped, cut, and with these parts of it masked.
pub(crate) fn shown_line(line: &str, secrets: &[Range<usize>]) -> String {
    let mut masked = String::new();
    let mut end = 0;
    for secret in secrets {
        masked.push_str(&line[end..secret.start]);
        masked.push_str(MASK);
        end = secret.end;
    }
    masked.push_str(&line[end..]);
    let escaped = escape(&masked);
    let mut out: String = escaped.chars().take(SHOWN_MAX).collect();
    if out.len() < escaped.len() {
        out.push_str("...");
    }
    out
}

fn push(character: char, out: &mut String) {
    if unprintable(character) {
        out.push_str(&format!("\\u{{{:x}}}", u32::from(character)));
    } else {
        out.push(character);
    }
}

/// The line of a label, without its end.
struct ShownLine<'a> {
    number: usize,
    /// The part of the file before the line.
    before: &'a [u8],
    bytes: &'a [u8],
    /// The line as text, with U+FFFD for invalid UTF-8.
    text: Cow<'a, str>,
    /// Whether the line has a syntax error.
    is_broken: bool,
}

impl<'a> ShownLine<'a> {
    fn new(label: &'a Label) -> ShownLine<'a> {
        let bytes = &label.source.bytes;
        let at = label.span.start.min(bytes.len());
        let start = bytes[..at]
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(text_start(bytes), |end| end + 1);
        let length = bytes[start..]
            .iter()
            .position(|byte| *byte == b'\n')
            .unwrap_or(bytes.len() - start);
        let line = &bytes[start..start + length];
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        let number = label.source.line_at(start);
        ShownLine {
            number,
            before: &bytes[..start],
            bytes: line,
            text: String::from_utf8_lossy(line),
            is_broken: false,
        }
    }

    /// Returns the number of characters of the line before `place` in the file.
    fn characters_before(&self, place: usize) -> usize {
        self.text_before(place).chars().count()
    }

    fn text_before(&self, place: usize) -> Cow<'_, str> {
        let length = place.saturating_sub(self.before.len());
        String::from_utf8_lossy(&self.bytes[..length.min(self.bytes.len())])
    }

    /// Returns where the line's text holds secrets.
    fn secrets(&self, names: &SecretNames) -> Vec<Range<usize>> {
        let mut found = secrets_in_line(self.before, &self.text, names);
        if self.is_broken {
            found.extend(secret_in_broken_line(&self.text, names));
        }
        apart(found)
    }

    /// Returns the printed line and the columns, from 0, of the label's span in it.
    ///
    /// A span that begins or ends in a mask covers all of it, so that the secret's length stays hidden.
    fn shown(&self, span: &Range<usize>, names: &SecretNames) -> (String, Range<usize>) {
        let from = self.text_before(span.start).len();
        let to = self.text_before(span.end.max(span.start)).len().max(from);
        // A long line is shown from shortly before the span.
        let characters_before = self.characters_before(span.start);
        let skipped = if self.text.chars().count() > SHOWN_MAX {
            characters_before.saturating_sub(BEFORE)
        } else {
            0
        };

        let secrets = self.secrets(names);
        let mut secrets = secrets.iter().peekable();
        let mut out = String::from(if skipped > 0 { "..." } else { "" });
        let mut width = out.len();
        // `from` and `to` are the span's byte offsets in the line; `first` and `end` become its printed
        // columns.
        let mut first = None;
        let mut end = 0;
        // The last secret that was met, and the columns of its mask.
        let mut masked = (0..0, 0..0);
        let mut chunk = String::new();
        for (place, character) in self.text.char_indices().skip(skipped) {
            while secrets.next_if(|secret| secret.end <= place).is_some() {}
            let secret = secrets.peek().filter(|secret| secret.contains(&place));
            let is_new = secret.is_none_or(|secret| **secret != masked.0);
            if is_new && width >= SHOWN_MAX {
                out.push_str("...");
                break;
            }

            chunk.clear();
            match (secret, character) {
                // A secret prints one mask at its first character, and nothing for the others.
                (Some(_), _) if is_new => chunk.push_str(MASK),
                (Some(_), _) => {}
                (None, '\t') => chunk.push(' '),
                (None, _) => push(character, &mut chunk),
            }
            let mut columns = width..width + chunk.chars().count();
            width = columns.end;
            out.push_str(&chunk);

            if let Some(secret) = secret {
                if is_new {
                    masked = ((*secret).clone(), columns);
                }
                columns = masked.1.clone();
            }
            if place == from {
                first = Some(columns.start);
            }
            if place < to || (place == from && secret.is_some()) {
                end = columns.end;
            }
        }

        // An error at the end of a secret counts as an error in the secret.
        let at_end = if masked.0.end == self.text.len() && !masked.0.is_empty() {
            masked.1.start
        } else {
            width
        };
        let first = first.unwrap_or(at_end);
        let end = if first == at_end { width } else { end };
        (out, first..end.max(first))
    }

    fn render(
        &self,
        arrow: &str,
        mark: char,
        label: &Label,
        secrets: &SecretNames,
        margin: &str,
        out: &mut String,
    ) {
        let (text, columns) = self.shown(&label.span, secrets);
        let column = self.characters_before(label.span.start) + 1;
        let name = escape(&label.source.name);
        let number = self.number;
        let marks = String::from(mark).repeat(columns.len().max(1));
        let gap = " ".repeat(columns.start);
        let number_gap = " ".repeat(margin.len() - number.to_string().len());
        out.push_str(&format!("{margin}{arrow} {name}:{number}:{column}\n{margin} |\n"));
        out.push_str(format!("{number_gap}{number} | {text}").trim_end());
        out.push_str(format!("\n{margin} | {gap}{marks} {}", escape(&label.text)).trim_end());
        out.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use treekeeper_model::SourceFile;
    use treekeeper_secrets::SecretNames;

    use crate::{ParseLimits, parse};

    /// Returns the regions of what is wrong with a file, as `line:first-behind`.
    fn regions(bytes: &[u8]) -> String {
        let source = SourceFile {
            name: "t.zk".to_owned(),
            bytes: bytes.to_vec(),
        };
        let (_, found) = parse(Arc::new(source), &ParseLimits::default());
        let regions = found
            .iter()
            .map(|found| found.primary.region(&SecretNames::with(&["pin"])));
        regions
            .map(|region| match region.columns {
                Some(columns) => format!("{}:{}-{} ", region.line, columns.start, columns.end),
                None => format!("{} ", region.line),
            })
            .collect()
    }

    #[test]
    fn columns_count_utf16_code_units() {
        assert_eq!(regions("/a\n  s = 'é\u{1f600}' + f()\r\n".as_bytes()), "2:15-18 ");
        assert_eq!(regions("/a\u{1f600}b\n".as_bytes()), "1:3-5 ");
        assert_eq!(regions(b"/a\n  s = 'caf\xe9'\n"), "2:11-12 ");
    }

    #[test]
    fn byte_order_mark_does_not_count_as_a_column() {
        assert_eq!(regions("\u{feff}/a\n  what\n".as_bytes()), "2:3-7 ");
        assert_eq!(regions("\u{feff}what\n".as_bytes()), "1:1-5 ");
    }

    #[test]
    fn the_length_of_a_secret_is_not_reported() {
        assert_eq!(regions(b"/a\n  pin = f(123)\n  n = f(123)\n"), "2 3:7-13 ");
        assert_eq!(regions(b"/a\n  password = 1\n  password = 2\n"), "3:3-11 ");
    }

    #[test]
    fn carets_align_with_a_line_whose_secrets_are_masked() {
        let source = SourceFile {
            name: "t.zk".to_owned(),
            bytes: b"/a\n  db = {'password': 'a long canary', 'x': foo}\n".to_vec(),
        };
        let (_, found) = parse(Arc::new(source), &ParseLimits::default());
        let shown = found[0].render();
        let excerpt = "2 |   db = {'password': '•••', 'x': foo}\n  |                                 ^^^\n";
        assert!(shown.contains(excerpt), "{shown}");
    }
}
