//! URL encoding of form bodies and query strings.

pub(super) use treekeeper_http::with_query as address;

/// The address of a form that was not submitted, with its input.
#[derive(Clone)]
pub(super) struct UnsentForm(pub(super) String);

/// The fields that name the subject of a form, or that its user fills in.
pub(super) const INPUTS: [&str; 11] = [
    "stage",
    "only",
    "except",
    "target",
    "commit",
    "prune_roots",
    "what",
    "path",
    "host",
    "until",
    "reason",
];

/// Returns the form at `page` with the input of a submission.
pub(super) fn refilled(page: &str, body: &str) -> UnsentForm {
    let fields = fields(body);
    UnsentForm(address(
        page,
        &INPUTS.map(|name| (name, field(&fields, name).unwrap_or_default())),
    ))
}

/// Returns the fields of a form with their values; invalid UTF-8 becomes U+FFFD.
pub(super) fn fields(body: &str) -> Vec<(String, String)> {
    form_urlencoded::parse(body.as_bytes()).into_owned().collect()
}

/// Returns the value of the first field with this name.
pub(super) fn field<'a>(fields: &'a [(String, String)], name: &str) -> Option<&'a str> {
    let found = fields.iter().find(|(own, _)| own == name);
    found.map(|(_, value)| value.as_str())
}

/// Returns the page to show after a form: only ever a path of this site.
pub(super) fn next(fields: &[(String, String)]) -> &str {
    let is_local = |next: &&str| {
        let is_plain = next.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
        is_plain && next.starts_with('/') && !next.starts_with("//")
    };
    field(fields, "next").filter(is_local).unwrap_or("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_fields_round_trip_through_url_encoding() {
        let texts = ["", "a b", "100%", "%zz", "+&=?#", "/a/\u{202e}\u{e9}", "<script>"];
        for text in texts {
            let address = address("/tree", &[("path", text), ("none", "")]);
            let found = fields(address.split_once('?').unwrap_or_default().1);
            let expected: Vec<_> = [("path".to_owned(), text.to_owned())]
                .into_iter()
                .filter(|_| !text.is_empty())
                .collect();
            assert_eq!(found, expected, "{address}");
            assert!(address.is_ascii() && !address.contains('<'), "{address}");
        }
        assert_eq!(
            fields("a=1+2&b&%ff=%"),
            [
                ("a".to_owned(), "1 2".to_owned()),
                ("b".to_owned(), String::new()),
                ("\u{fffd}".to_owned(), "%".to_owned()),
            ]
        );
    }
}
