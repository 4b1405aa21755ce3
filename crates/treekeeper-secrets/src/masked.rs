//! Masks the secrets in znode data. The result is for display only, and must never be written.

use treekeeper_model::acl::Acl;
use treekeeper_model::backup::{DataPart, FORMAT_2, is_backup};
use treekeeper_model::{LiveTree, Properties, SecretPaths, Text, Value, ZnodePath, decode, encode};

use super::{
    MASK, Neighbors, SecretNames, binary, bytes_without_secrets, is_one_of, is_secret, is_secret_data,
    is_secret_if_named, packed, secret_argument_indexes, secret_sibling_keys, secrets_in,
};

/// Masks the secrets in the data of every znode. The `extra` names are secret too, and decrypted data are masked
/// entirely.
///
/// Targets of links stay: they are paths.
pub fn mask_tree(tree: &mut LiveTree, extra: &SecretNames, decrypted: &SecretPaths) {
    let mask = |id| {
        let path = tree.path(id);
        let data = &tree.content(id).data;
        if decrypted.has(&path) {
            return (id, MASK.as_bytes().to_vec());
        }
        // A sibling can make this znode secret, such as a znode `name` that holds `DB_PASSWORD`.
        let neighbors = Neighbors::of(&path, |other| {
            tree.find(other).map(|id| &tree.content(id).data[..])
        });
        let is_secret = is_secret_data(&path, data, extra) || neighbors.make_secret(&[data], extra);
        let properties = masked_properties(data, is_secret, extra.at(&path));
        (id, encode(&properties).unwrap_or_default())
    };

    let masked: Vec<_> = tree
        .walk()
        .filter(|id| !tree.content(*id).data.is_empty())
        .map(mask)
        .collect();
    for (id, data) in masked {
        tree.content_mut(id).data = data.into();
    }
}

/// Returns a znode's data for display if it is a part of a backup whose saved ACL may have the hash of a digest. The ACL is
/// masked, and so is the checksum, against which a password could be guessed as well.
pub fn without_hashes(path: &ZnodePath, data: &[u8]) -> Option<Vec<u8>> {
    if !data.starts_with(FORMAT_2) || !is_backup(path) {
        return None;
    }
    let bytes = match DataPart::parse(data) {
        Some(part) if !part.acl.as_ref().is_some_and(Acl::has_hashes) => return None,
        Some(part) => part.bytes,
        // In a damaged part, the ACL can be anywhere.
        None => &[],
    };
    Some([FORMAT_2, MASK.as_bytes(), b"\n", bytes].concat())
}

/// Returns the data of a znode with the secrets in them masked.
pub fn masked_data(path: &ZnodePath, data: &[u8], extra: &SecretNames) -> Vec<u8> {
    // Values keep their types, so decoded data can always be encoded again.
    encode(&masked(path, data, extra)).unwrap_or_default()
}

/// Returns whether a znode must be kept out of git. For text, that is whether a plan would mask anything.
pub fn has_secrets(path: &ZnodePath, data: &[u8], extra: &SecretNames) -> bool {
    secret_member(path, data, extra).is_some() || file_has_secrets(path, data, extra)
}

/// Returns the path of an archive's first member that has a secret.
pub fn secret_member(path: &ZnodePath, data: &[u8], extra: &SecretNames) -> Option<String> {
    packed::Unpacked::of(data).members.into_iter().find_map(|member| {
        let name = member
            .path
            .unwrap_or_else(|| path.name().trim_end_matches(".gz").to_owned());
        member_has_secrets(path, &name, &member.data, extra).then_some(name)
    })
}

fn member_has_secrets(archive: &ZnodePath, member: &str, data: &[u8], extra: &SecretNames) -> bool {
    // The name matters, since it can mark a word list or a key.
    let name = member.rsplit('/').next().unwrap_or(member);
    if binary::is_text(data) {
        return file_has_secrets(&archive.join(name), data, extra);
    }
    binary::is_keystore(name, data) || binary::has_strong_pattern(data)
}

fn file_has_secrets(path: &ZnodePath, data: &[u8], extra: &SecretNames) -> bool {
    if binary::is_keystore(path.name(), data) {
        return true;
    }
    if binary::is_binary(data) {
        return is_secret_data(path, data, extra) || binary::has_strong_pattern(data);
    }
    masked(path, data, extra) != decode(data).into_properties()
}

/// Returns the 1-based line number of the first secret in a znode's text, and an excerpt of that line ending in a mask.
pub fn first_secret(path: &ZnodePath, data: &[u8], extra: &SecretNames) -> Option<(usize, String)> {
    const SHOWN_BYTES_MAX: usize = 50;
    let text = String::from_utf8_lossy(data);
    let first = secrets_in(&text, extra.at(path)).into_iter().next()?;
    if is_secret_data(path, data, extra) || binary::is_binary(data) || packed::is_archive(data) {
        return None;
    }

    let before = &text[..first.start];
    let line = before.rsplit('\n').next().unwrap_or_default().trim_start();
    let shown = &line[line.ceil_char_boundary(line.len().saturating_sub(SHOWN_BYTES_MAX))..];
    Some((1 + before.matches('\n').count(), format!("{shown}{MASK}")))
}

pub(super) fn masked(path: &ZnodePath, data: &[u8], extra: &SecretNames) -> Properties {
    masked_properties(data, is_secret_data(path, data, extra), extra.at(path))
}

/// Returns the properties of a znode with its secrets masked, or with every value masked if it `is_secret`.
fn masked_properties(data: &[u8], is_secret: bool, extra: &SecretNames) -> Properties {
    let entries = decode(data).into_properties().into_entries();
    let values = if is_secret {
        MaskedValues::All
    } else {
        MaskedValues::Secrets
    };
    Properties::from_entries(masked_entries(entries, values, extra))
}

/// The values that are masked among the entries of a znode or of an object.
#[derive(Clone, Copy, PartialEq, Eq)]
enum MaskedValues {
    All,
    Secrets,
}

/// Returns the entries of a znode or of an object with these `values` masked.
fn masked_entries(
    entries: Vec<(Text, Value)>,
    values: MaskedValues,
    extra: &SecretNames,
) -> Vec<(Text, Value)> {
    let beside = secret_sibling_keys(&entries, extra);
    let mask = |(key, value): (Text, Value)| {
        let name = key.to_str_lossy();
        let is_link = name.ends_with(" ->") || name.ends_with(" =>");
        let is_labelled = is_one_of(&name, beside) && is_secret_if_named(&name, &value, extra);
        let value = if is_link {
            value
        } else if values == MaskedValues::All || is_labelled || is_secret(&name, &value, extra) {
            hidden(&value)
        } else {
            within(value, extra)
        };
        (key, value)
    };
    entries.into_iter().map(mask).collect()
}

/// Returns the mask as a value; raw data stay raw.
fn hidden(value: &Value) -> Value {
    match value {
        Value::Bytes(_) => Value::Bytes(MASK.as_bytes().into()),
        _ => Value::String(Text::from(MASK)),
    }
}

/// Returns a value with the secrets in its texts masked.
fn within(value: Value, extra: &SecretNames) -> Value {
    match value {
        Value::String(found) => match extra.mask(&found.to_str_lossy()).into_owned() {
            masked if masked == found.to_str_lossy() => Value::String(found),
            masked => Value::String(Text::from(masked)),
        },
        Value::Bytes(bytes) => Value::Bytes(
            bytes_without_secrets(&bytes, extra, |_| MASK.to_owned())
                .into_owned()
                .into(),
        ),
        Value::Array(items) => {
            // A list may be a command line, in which an option marks the next item: `["--password", "x"]`.
            let secret = secret_argument_indexes(&items, extra);
            let item = |(place, item): (usize, Value)| {
                if secret.binary_search(&place).is_ok() {
                    hidden(&item)
                } else {
                    within(item, extra)
                }
            };
            Value::Array(items.into_iter().enumerate().map(item).collect())
        }
        Value::Object(entries) => Value::Object(masked_entries(entries, MaskedValues::Secrets, extra)),
        plain => plain,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_secret_values_are_masked() {
        let shown = |path: &str, data: &str| {
            let masked = masked(
                &ZnodePath::parse(path).unwrap(),
                data.as_bytes(),
                &SecretNames::with(&["pin"]),
            );
            String::from_utf8(encode(&masked).unwrap()).unwrap()
        };
        insta::assert_snapshot!(shown("/app", r#"{"n":1,"apiKey":"k","pin":7,"db":{"password":"p","port":3},"url":"https://u:p@h/"}"#), @r#"{"apiKey":"\u2022\u2022\u2022","db":{"password":"\u2022\u2022\u2022","port":3},"n":1,"pin":"\u2022\u2022\u2022","url":"https://\u2022\u2022\u2022@h/"}"#);
        insta::assert_snapshot!(shown("/app", "user=a\npassword=b\n"), @"
        user=a
        password=•••
        ");
        insta::assert_snapshot!(shown("/app/password", "b"), @"•••");
        insta::assert_snapshot!(shown("/app", r#"{"password =>":"/other password"}"#), @r#"{"password =>":"/other password"}"#);
    }

    #[test]
    fn value_is_masked_when_an_adjacent_field_names_a_secret() {
        let path = ZnodePath::parse("/app").unwrap();
        for (data, shown) in [
            (
                r#"{"name":"DB_PASS","value":"x"}"#,
                r#"{"name":"DB_PASS","value":"MASK"}"#,
            ),
            (
                r#"{"l":[{"Key":"apiKey","Value":7},{"key":"port","value":"7"}]}"#,
                r#"{"l":[{"Key":"apiKey","Value":"MASK"},{"key":"port","value":"7"}]}"#,
            ),
            (
                r#"{"data":{"a":"eA=="},"kind":"Secret","type":"Opaque"}"#,
                r#"{"data":"MASK","kind":"Secret","type":"Opaque"}"#,
            ),
            (
                r#"{"run":["a","--token","x","-v","--pw=y","-n",5]}"#,
                r#"{"run":["a","--token","MASK","-v","--pw=MASK","-n",5]}"#,
            ),
            (
                r#"{"run":["mysql","-px","-h","b"]}"#,
                r#"{"run":["mysql","MASK","-h","b"]}"#,
            ),
            (
                r#"{"names":["token","password"]}"#,
                r#"{"names":["token","password"]}"#,
            ),
        ] {
            let masked = encode(&masked(&path, data.as_bytes(), SecretNames::built_in())).unwrap();
            let masked = String::from_utf8(masked).unwrap();
            assert_eq!(masked.replace("\\u2022\\u2022\\u2022", "MASK"), shown);
        }
    }
}
