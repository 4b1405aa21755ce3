//! How browsers write what people fill in, in bodies of forms and behind the question mark of addresses.

pub(super) use crate::http::with_query as address;

/// Returns the fields of a form with their values; bytes that are no text become U+FFFD.
pub(super) fn fields(body: &str) -> Vec<(String, String)> {
    let pairs = body.split('&').filter(|pair| !pair.is_empty());
    let field = |pair: &str| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        (decoded(name), decoded(value))
    };
    pairs.map(field).collect()
}

fn decoded(text: &str) -> String {
    let text = text.as_bytes();
    let mut bytes = Vec::with_capacity(text.len());
    let mut place = 0;
    while let Some(byte) = text.get(place) {
        let digits = text.get(place + 1..place + 3);
        let digits = digits.and_then(|digits| std::str::from_utf8(digits).ok());
        match (
            byte,
            digits.and_then(|digits| u8::from_str_radix(digits, 16).ok()),
        ) {
            (b'%', Some(escaped)) => {
                bytes.push(escaped);
                place += 2;
            }
            (b'+', _) => bytes.push(b' '),
            _ => bytes.push(*byte),
        }
        place += 1;
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_filled_in_comes_out() {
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
