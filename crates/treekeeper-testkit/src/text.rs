//! Text files as different editors save them.

/// Returns a text with LF line endings as other editors save it, for tests of parsers.
pub fn variants(text: &str) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    for text in [text, text.trim_end_matches('\n')] {
        for end in ["\n", "\r\n", "\r"] {
            let text = text.replace('\n', end);
            let marked = format!("\u{feff}{text}");
            all.push(marked.encode_utf16().flat_map(u16::to_le_bytes).collect());
            all.push(marked.encode_utf16().flat_map(u16::to_be_bytes).collect());
            all.extend([text.into_bytes(), marked.into_bytes()]);
        }
    }
    all
}
