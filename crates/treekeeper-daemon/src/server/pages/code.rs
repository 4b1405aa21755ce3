//! Text on a page: numbered lines with syntax highlighting for XML, JSON, YAML and properties.
//!
//! The tokens of a line always add up to the line, and templates escape them, so a wrong guess costs only a color.

use treekeeper_formats::Format;
use treekeeper_plan::text_view::NumberedLine;

/// Lines of one text on a page.
pub(super) const LINES_MAX: usize = 5_000;
/// Longer lines are not highlighted, since their markup would be many times their size.
const HIGHLIGHTED_BYTES_MAX: usize = 2_000;

const PLAIN: &str = "";
const KEY: &str = "key";
const STRING: &str = "string";
const COMMENT: &str = "comment";

/// A line in parts, each with its CSS class.
pub(super) struct Line {
    pub(super) number: usize,
    pub(super) tokens: Vec<(&'static str, String)>,
}

/// The XML highlighter's state at the end of a line.
#[derive(Clone, Copy, Default)]
enum Xml {
    #[default]
    Text,
    Tag,
    Comment,
}

/// Returns the first lines of the znode called `name`, highlighted by its extension or its first character.
pub(super) fn highlighted(name: &str, lines: &[NumberedLine]) -> Vec<Line> {
    let first = lines
        .iter()
        .find_map(|(_, line)| line.trim_start().chars().next());
    let format = Format::of_name(name).or(match first {
        _ if name.ends_with(".properties") => Some(Format::Properties),
        // Dubbo stores its routing and override rules as YAML under these names.
        _ if name.ends_with("-router") || name.ends_with(".configurators") => Some(Format::Yaml),
        Some('<') => Some(Format::Xml),
        Some('{' | '[') => Some(Format::Json),
        _ => None,
    });

    // The state is kept between lines, because XML tags and comments can span several.
    let mut state = Xml::default();
    let line = |(number, text): &NumberedLine| {
        let text = untabbed(text);
        let format = if text.len() <= HIGHLIGHTED_BYTES_MAX {
            format
        } else {
            None
        };
        let mut tokens = Vec::new();
        let mut rest = text.as_str();
        while !rest.is_empty() {
            let (class, length) = match format {
                None => (PLAIN, rest.len()),
                Some(Format::Xml | Format::XmlFragment) => xml(rest, &mut state),
                Some(Format::Json) => json(rest),
                Some(format) => keyed(rest, format, tokens.is_empty()),
            };
            let (token, after) = rest.split_at(length);
            tokens.push((class, token.to_owned()));
            rest = after;
        }
        Line {
            number: *number,
            tokens,
        }
    };
    lines.iter().take(LINES_MAX).map(line).collect()
}

/// Returns a line with spaces for its tabs, which a page would show as code points.
pub(super) fn untabbed(line: &str) -> String {
    line.replace('\t', "    ")
}

/// Returns the length of `text` up to the next of `ends` after its first character.
fn until(text: &str, ends: &[char]) -> usize {
    let mut characters = text.char_indices().skip(1);
    characters
        .find(|(_, it)| ends.contains(it))
        .map_or(text.len(), |(at, _)| at)
}

/// Returns the class and length of the next token.
fn xml(text: &str, state: &mut Xml) -> (&'static str, usize) {
    if text.starts_with("<!--") {
        *state = Xml::Comment;
    }
    match (*state, text.chars().next()) {
        (Xml::Comment, _) => {
            let end = text.find("-->").inspect(|_| *state = Xml::Text);
            (COMMENT, end.map_or(text.len(), |at| at + 3))
        }
        (Xml::Text, Some('<')) => {
            *state = Xml::Tag;
            (KEY, until(text, &[' ', '>']))
        }
        (Xml::Text, _) => (PLAIN, until(text, &['<'])),
        (Xml::Tag, Some('>')) => {
            *state = Xml::Text;
            (KEY, 1)
        }
        (Xml::Tag, Some(quote @ ('"' | '\''))) => (STRING, text.len().min(until(text, &[quote]) + 1)),
        (Xml::Tag, _) => (PLAIN, until(text, &['"', '\'', '>'])),
    }
}

fn json(text: &str) -> (&'static str, usize) {
    if !text.starts_with('"') {
        return (PLAIN, until(text, &['"']));
    }
    let mut is_escaped = false;
    let end = text.bytes().skip(1).position(|byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    let length = end.map_or(text.len(), |at| at + 2);
    (
        if text[length..].trim_start().starts_with(':') {
            KEY
        } else {
            STRING
        },
        length,
    )
}

/// Returns the class and length of the next token in YAML or properties: a comment, a key or a value.
fn keyed(text: &str, format: Format, is_start: bool) -> (&'static str, usize) {
    let end_of_key = match format {
        Format::Properties => text.find(['=', ':']),
        _ => text.find(": ").or_else(|| text.strip_suffix(':').map(str::len)),
    };
    match end_of_key {
        _ if is_start && text.trim_start().starts_with('#') => (COMMENT, text.len()),
        Some(end) if is_start => (KEY, end + 1),
        _ => (STRING, text.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marked(name: &str, text: &str) -> String {
        let lines: Vec<NumberedLine> = (1..).zip(text.lines().map(str::to_owned)).collect();
        let token = |(class, text): &(&str, String)| match *class {
            PLAIN => text.clone(),
            class => format!("{}({text})", &class[..1]),
        };
        let line = |line: &Line| line.tokens.iter().map(token).collect::<String>() + "\n";
        highlighted(name, &lines).iter().map(line).collect()
    }

    #[test]
    fn keys_strings_and_comments_are_highlighted_in_each_format() {
        assert_eq!(
            marked("a.xml", "<a b=\"é\">x<!-- y\nz --></a>"),
            "k(<a) b=s(\"é\")k(>)xc(<!-- y)\nc(z -->)k(</a)k(>)\n"
        );
        assert_eq!(
            marked("a", r#"[{"a\"": "b"}, 1]"#),
            "[{k(\"a\\\"\"): s(\"b\")}, 1]\n"
        );
        assert_eq!(
            marked("a.yml", "# c\na:\n  b: x:y"),
            "c(# c)\nk(a:)\nk(  b:)s( x:y)\n"
        );
        assert_eq!(marked("a.properties", "a.b=c=d"), "k(a.b=)s(c=d)\n");
    }

    proptest::proptest! {
        #[test]
        fn highlighted_tokens_concatenate_to_the_original_line(text in "[<>\"'\\\\:=#!é -]{0,20}", name in "a\\.(xml|json|yaml|properties)") {
            let lines = highlighted(&name, &[(1, text.clone())]);
            let joined: String = lines[0].tokens.iter().map(|(_, text)| text.as_str()).collect();
            proptest::prop_assert_eq!(joined, text);
        }
    }
}
