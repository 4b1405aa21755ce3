//! The secrets that keep a live znode out of git, for `init` and `capture`.

use std::collections::BTreeSet;

use treekeeper_model::{Value, ZnodePath, decode};

use super::masked::masked;
use super::{MASK, Neighbors, SecretNames, binary, has_secrets, packed, secrets_in};

/// Returns whether a znode's data must stay out of git; `data_at` returns the data of other znodes.
pub fn is_secret_znode<'a, D>(
    path: &ZnodePath,
    data: &[u8],
    names: &SecretNames,
    data_at: impl Fn(&ZnodePath) -> D,
) -> bool
where
    D: IntoIterator<Item = &'a [u8]>,
{
    if data.is_empty() || names.not_secret.iter().any(|listed| listed == path.as_str()) {
        return false;
    }
    has_secrets(path, data, names) || Neighbors::of(path, data_at).make_secret(&[data], names)
}

/// Returns the secrets in the data of a secret znode, or the whole data if the secrets cannot be told from the rest.
pub fn secret_values(path: &ZnodePath, data: &[u8], names: &SecretNames) -> BTreeSet<Vec<u8>> {
    let mut found = BTreeSet::new();
    if !binary::is_binary(data) && !packed::is_archive(data) {
        let plain = Value::Object(decode(data).into_properties().into_entries());
        let masked = Value::Object(masked(path, data, names).into_entries());
        add_masked(&plain, &masked, names.at(path), &mut found);
    }
    if found.is_empty() {
        found.insert(data.to_vec());
    }
    found
}

/// Adds the parts of a value that its masked form hides.
fn add_masked(plain: &Value, masked: &Value, names: &SecretNames, found: &mut BTreeSet<Vec<u8>>) {
    if plain == masked {
        return;
    }
    match (plain, masked) {
        (Value::Object(plain), Value::Object(masked)) => {
            for ((_, plain), (_, masked)) in plain.iter().zip(masked) {
                add_masked(plain, masked, names, found);
            }
        }
        (Value::Array(plain), Value::Array(masked)) => {
            for (plain, masked) in plain.iter().zip(masked) {
                add_masked(plain, masked, names, found);
            }
        }
        _ => found.extend(masked_parts(&bytes_of(plain), &bytes_of(masked), names)),
    }
}

fn masked_parts(plain: &[u8], masked: &[u8], names: &SecretNames) -> Vec<Vec<u8>> {
    let text = std::str::from_utf8(plain).unwrap_or_default();
    let ranges = secrets_in(text, names);
    if masked == MASK.as_bytes() || ranges.is_empty() {
        return vec![plain.to_vec()];
    }
    ranges.into_iter().map(|range| plain[range].to_vec()).collect()
}

fn bytes_of(value: &Value) -> Vec<u8> {
    match value {
        Value::String(text) => text.to_str_lossy().as_bytes().to_vec(),
        Value::Bytes(bytes) => bytes.to_vec(),
        other => other.to_json(),
    }
}
