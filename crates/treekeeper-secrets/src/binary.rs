//! Secrets in binary data, in which a name such as `pw=` occurs by chance.

use super::leads::Leads;
use super::shapes;

/// How JKS, JCEKS, DER (as in PKCS #8 and #12), keytab and KeePass files begin.
const KEY_MAGIC: [&[u8]; 8] = [
    b"\xfe\xed\xfe\xed",
    b"\xce\xce\xce\xce",
    b"\x30\x80",
    b"\x30\x81",
    b"\x30\x82",
    b"\x30\x83",
    b"\x05\x02",
    b"\x03\xd9\xa2\x9a",
];
const KEY_EXTENSIONS: [&str; 12] = [
    "bcfks", "bks", "der", "gpg", "jceks", "jks", "key", "keystore", "keytab", "p12", "pem", "pfx",
];
/// Random bytes are rarely printable for this long.
const TEXT_BYTES_MIN: usize = 12;

/// Returns whether data are neither UTF-8, nor UTF-16, nor text with one byte for each character.
pub(super) fn is_binary(data: &[u8]) -> bool {
    let is_control = |byte: &&u8| matches!(byte, 1..=8 | 14..=26);
    let is_utf16 = |unit: fn([u8; 2]) -> u16| {
        char::decode_utf16(data.as_chunks().0.iter().copied().map(unit)).all(|it| it.is_ok())
    };
    std::str::from_utf8(data).is_err()
        && data.iter().filter(is_control).count() > data.len() / 50
        && !is_utf16(u16::from_le_bytes)
        && !is_utf16(u16::from_be_bytes)
}

/// Returns whether data are surely text. Small binary files, such as the classes in a jar, are often valid UTF-16 too.
pub(super) fn is_text(data: &[u8]) -> bool {
    std::str::from_utf8(data).is_ok()
        || matches!(data, [0xff, 0xfe, ..] | [0xfe, 0xff, ..])
        || (!data.contains(&0) && !is_binary(data))
}

/// Returns whether a file is a binary key or keystore, or by its names an archive of one.
pub(super) fn is_keystore(name: &str, data: &[u8]) -> bool {
    let has_member = |end: &str| data.windows(end.len()).any(|it| it == end.as_bytes());
    if data.starts_with(b"PK\x03\x04")
        && [".jceks", ".jks", ".keytab", ".p12", ".pem", ".pfx"]
            .into_iter()
            .any(has_member)
    {
        return true;
    }
    let name = [".bz2", ".gz", ".xz", ".zst"]
        .iter()
        .find_map(|end| name.strip_suffix(end))
        .unwrap_or(name);
    let extension = name.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    (KEY_EXTENSIONS.contains(&&*extension) || KEY_MAGIC.iter().any(|magic| data.starts_with(magic)))
        && std::str::from_utf8(data).is_err()
}

/// Returns whether binary data hold a PEM key, a token of a known shape, or a password.
pub(super) fn has_strong_pattern(data: &[u8]) -> bool {
    let runs = data.split(|byte| !byte.is_ascii_graphic() && !byte.is_ascii_whitespace());
    runs.filter(|run| run.len() >= TEXT_BYTES_MIN).any(|run| {
        let text = String::from_utf8_lossy(run);
        let mut found = Vec::new();
        shapes::find(&text, &Leads::of(&text), &mut found);
        let lowercase = text.to_ascii_lowercase();
        !found.is_empty()
            || [
                "password=",
                "password =",
                "<password>",
                "password:",
                "password\":",
            ]
            .iter()
            .any(|key| lowercase.contains(key))
    })
}
