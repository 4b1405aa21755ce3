//! JSON for files that people edit. Values are copied as text, so that no number is rounded or respelled.

use serde::de::IgnoredAny;

use super::codec::verbatim::decode_exact;

/// An object or a list, as it is written.
struct Container<'a> {
    brackets: [char; 2],
    members: Vec<Member<'a>>,
    /// The white space before the closing bracket.
    tail: &'a str,
}

struct Member<'a> {
    /// The white space before the member.
    lead: &'a str,
    /// The quoted key, and the colon with its white space; both are empty in a list.
    key: &'a str,
    colon: &'a str,
    value: &'a str,
}

/// Returns JSON with each member on a line of its own; `None` for other data.
pub fn indented(data: &[u8]) -> Option<String> {
    Some(laid_out(valid(data)?.trim(), "\n", "  ") + "\n")
}

/// Returns a file with the values of `data`, in which all else keeps its place and spelling; `None` unless both are
/// JSON.
pub fn updated(file: &[u8], data: &[u8]) -> Option<String> {
    let (before, value) = split_space(valid(file)?);
    let (value, after) = value.split_at(value.trim_end().len());
    let lead = Container::parse(value)?
        .members
        .first()
        .map_or("\n  ", |first| first.lead);
    let step = lead.rsplit('\n').next()?;
    let line = line_start(lead).strip_suffix(step).unwrap_or_default();
    Some([before, &replaced(value, valid(data)?.trim(), line, step), after].concat())
}

/// Returns the text of JSON whose depth is safe for recursion.
fn valid(data: &[u8]) -> Option<&str> {
    serde_json::from_slice::<serde_json::Value>(data).ok()?;
    str::from_utf8(data).ok()
}

/// Returns `new` in the layout of `old`. `line` begins a line at their level, and is empty within a line.
fn replaced(old: &str, new: &str, line: &str, step: &str) -> String {
    if is_same(old, new) {
        return old.to_owned();
    }
    let Some((ours, theirs)) = Container::parse(old).zip(Container::parse(new)) else {
        return laid_out(new, line, step);
    };
    let Some(last) = ours
        .members
        .last()
        .filter(|_| ours.brackets == theirs.brackets && !theirs.members.is_empty())
    else {
        return laid_out(new, line, step);
    };

    // The members of a list have equal keys, so they are paired in order.
    let mut added: Vec<&Member<'_>> = theirs.members.iter().collect();
    let mut members = Vec::new();
    for member in &ours.members {
        if let Some(place) = added.iter().position(|other| is_same(other.key, member.key)) {
            let value = replaced(
                member.value,
                added.remove(place).value,
                line_start(member.lead),
                step,
            );
            members.push([member.lead, member.key, member.colon, &value].concat());
        }
    }
    for member in added {
        members.push(
            [
                last.lead,
                member.key,
                last.colon,
                &laid_out(member.value, line_start(last.lead), step),
            ]
            .concat(),
        );
    }

    let [open, close] = ours.brackets;
    format!("{open}{}{}{close}", members.join(","), ours.tail)
}

fn laid_out(value: &str, line: &str, step: &str) -> String {
    let Some(container) = Container::parse(value).filter(|it| !it.members.is_empty() && !line.is_empty())
    else {
        return value.to_owned();
    };

    let inner = format!("{line}{step}");
    let members = container.members.iter().map(|member| {
        let colon = if member.key.is_empty() { "" } else { ": " };
        [&inner, member.key, colon, &laid_out(member.value, &inner, step)].concat()
    });
    let [open, close] = container.brackets;
    format!("{open}{}{line}{close}", members.collect::<Vec<_>>().join(","))
}

fn is_same(one: &str, other: &str) -> bool {
    let parsed = |value: &str| decode_exact(format!("{{\"value\":{value}}}").as_bytes());
    one == other || parsed(one) == parsed(other)
}

/// Returns the last line break of some white space, with the indentation after it.
fn line_start(space: &str) -> &str {
    space
        .rfind("\r\n")
        .or(space.rfind('\n'))
        .map_or("", |start| &space[start..])
}

fn split_space(text: &str) -> (&str, &str) {
    text.split_at(text.len() - text.trim_start().len())
}

fn split_value(text: &str) -> Option<(&str, &str)> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    text.split_at_checked(values.byte_offset())
}

impl<'a> Container<'a> {
    /// Splits valid JSON; `None` for a scalar.
    fn parse(text: &'a str) -> Option<Container<'a>> {
        let brackets = [['{', '}'], ['[', ']']]
            .into_iter()
            .find(|[open, _]| text.starts_with(*open))?;
        let mut rest = text[1..].strip_suffix(brackets[1])?;
        let mut members = Vec::new();
        while !rest.trim_start().is_empty() {
            let (lead, member) = split_space(rest);
            let (key, after_key) = if text.starts_with('{') {
                split_value(member)?
            } else {
                ("", member)
            };
            let (colon, after_colon) =
                after_key.split_at(after_key.find(|it: char| it != ':' && !it.is_whitespace())?);
            let (value, after) = split_value(after_colon)?;
            members.push(Member {
                lead,
                key,
                colon,
                value,
            });
            rest = after.trim_start().strip_prefix(',').unwrap_or(after);
        }
        Some(Container {
            brackets,
            members,
            tail: rest,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn updating_a_json_file_preserves_its_layout() {
        let file = "{\n\t\"z\": 1.50,\n\t\"gone\": 1,\n\t\"a\" : {\"y\": \"é\", \"x\": [1, 2]}\n}\n";
        let live = br#"{"a":{"x":[1,2,3],"y":"\u00e9"},"new":{"n":123456789012345678901234567890},"z":1.5}"#;
        let expected = "{\n\t\"z\": 1.50,\n\t\"a\" : {\"y\": \"é\", \"x\": [1, 2, 3]},\n\t\"new\" : {\n\t\t\"n\": \
                        123456789012345678901234567890\n\t}\n}\n";
        for (line, step) in [("\n", "\t"), ("\r\n", "    ")] {
            let saved = |text: &str| text.replace('\n', line).replace('\t', step);
            assert_eq!(updated(saved(file).as_bytes(), live), Some(saved(expected)));
        }
    }
}
