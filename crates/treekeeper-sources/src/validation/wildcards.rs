//! Warnings about globs that use the wildcards of other programs, and so match only literally.

use treekeeper_model::code::Code;
use treekeeper_model::printable;
use treekeeper_treefile::{Diagnostic, Label};

/// Returns the warning about a glob that is written at `label`, if it has an unsupported wildcard.
pub fn wildcard_warning(glob: &str, label: Label) -> Option<Diagnostic> {
    let found = unsupported(glob)?;
    let wildcard = printable(found);
    let message = format!("{wildcard} is not a supported wildcard and is matched literally");
    let help = cure(glob, found);
    Some(Diagnostic::new(Code::UNSUPPORTED_WILDCARD, message, label).with_help(printable(&help)))
}

/// Returns the globs that replace one with this wildcard.
fn cure(glob: &str, wildcard: &str) -> String {
    let with = |text: &str| format!("\"{}\"", glob.replacen(wildcard, text, 1));
    match wildcard.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) {
        Some(list) if list.contains(',') => {
            format!("write {}", Vec::from_iter(list.split(',').map(with)).join(", "))
        }
        _ => format!("write {}, or a glob for each alternative", with("*")),
    }
}

/// Returns the first `?`, `{a,b}` or `[a-z]` of a glob. `[0]` is an item of a list, and `[key]` a key of Spring's.
fn unsupported(glob: &str) -> Option<&str> {
    glob.match_indices(['?', '{', '[']).find_map(|(start, sign)| {
        let closing = match sign {
            "{" => '}',
            "[" => ']',
            _ => return Some(sign),
        };
        let found = &glob[start..=start + glob[start..].find(closing)?];
        let inside = &found.as_bytes()[1..found.len() - 1];
        let is_wildcard = match inside {
            _ if sign == "{" => inside.contains(&b',') || found.contains(".."),
            [b'!' | b'^', ..] | [_, b'-', _] | [_, b'-', _, _, b'-', _, ..] => true,
            [_, _] | [_, _, _] => inside.iter().all(u8::is_ascii_alphabetic),
            _ => false,
        };
        is_wildcard.then_some(found)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsupported_wildcards_are_distinguished_from_bracketed_names() {
        let globs = [
            "/a?",
            "/*.{yml,yaml}",
            "/s[0-9]",
            "/[Cc]onf",
            "/[!a]",
            "/hosts[10]",
            "/{uuid}",
            "/m[a.b]",
        ];
        let found = globs.map(|glob| unsupported(glob).unwrap_or("-"));
        assert_eq!(found.join(" "), "? {yml,yaml} [0-9] [Cc] [!a] - - -");
    }
}
