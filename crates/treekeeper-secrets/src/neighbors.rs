//! Values that are secret because of other znodes: a `leaves` mount stores `{"name": "API_KEY", "value": "x"}` as two.

use treekeeper_model::{Text, Value, ZnodePath, decode};

use super::harmless::is_harmless;
use super::keys::NAMES;
use super::siblings::{VALUES, is_one_of, secret_argument_indexes, secret_sibling_keys};
use crate::SecretNames;

/// The longest data that can be the name of a secret, or an option.
const LABEL_BYTES_MAX: usize = 256;

/// The data of neighboring znodes that can mark a znode as secret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Neighbors {
    /// The data of znodes such as `name`, by that name.
    labels: Vec<(Text, Value)>,
    /// The preceding item in a list, if that is a command-line option.
    options: Vec<Value>,
}

impl Neighbors {
    /// Returns the znodes that can make the data at `path` secret; none for most paths.
    pub fn paths(path: &ZnodePath) -> Vec<ZnodePath> {
        let text = path.as_str();
        let mut found = Vec::new();
        let mut start = 0;
        for part in text.split(['/', '.']) {
            if is_one_of(part, &VALUES) {
                for name in NAMES.into_iter().chain(["kind"]) {
                    let capitalized = name[..1].to_uppercase() + &name[1..];
                    found.extend([name, &capitalized].map(|name| format!("{}{name}", &text[..start])));
                }
            }
            start += part.len() + 1;
        }
        let item = text.strip_suffix(']').and_then(|rest| rest.rsplit_once('['));
        if let Some((list, Ok(place @ 1..))) = item.map(|(list, place)| (list, place.parse::<usize>())) {
            found.push(format!("{list}[{}]", place - 1));
        }
        found
            .iter()
            .filter_map(|path| ZnodePath::parse(path).ok())
            .collect()
    }

    /// Returns the neighbors of a znode; `data_at` returns every version of another znode's data that is known.
    pub fn of<'a, D>(path: &ZnodePath, data_at: impl Fn(&ZnodePath) -> D) -> Neighbors
    where
        D: IntoIterator<Item = &'a [u8]>,
    {
        let mut neighbors = Neighbors::default();
        for other in Neighbors::paths(path) {
            let name = other.as_str().rsplit(['/', '.']).next().unwrap_or_default();
            for data in data_at(&other)
                .into_iter()
                .filter(|data| data.len() <= LABEL_BYTES_MAX)
            {
                let Some(value) = decode(data).into_properties().get("string_value").cloned() else {
                    continue;
                };
                if !name.ends_with(']') {
                    neighbors.labels.push((Text::from(name), value));
                } else if data.starts_with(b"-") {
                    neighbors.options.push(value);
                }
            }
        }
        neighbors
    }

    /// Returns whether there are no neighbors.
    pub fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.options.is_empty()
    }

    /// Returns whether the neighbors make any of these versions of a znode's data secret.
    pub fn make_secret(&self, versions: &[&[u8]], extra: &SecretNames) -> bool {
        let may_be_secret = |data: &&[u8]| !std::str::from_utf8(data).is_ok_and(|text| is_harmless("", text));
        self.name_a_secret(extra) && versions.iter().any(may_be_secret)
    }

    fn name_a_secret(&self, extra: &SecretNames) -> bool {
        let takes_a_secret = |option: &Value| {
            let command = [option.clone(), Value::String(Text::from("user:word"))];
            !secret_argument_indexes(&command, extra).is_empty()
        };
        !secret_sibling_keys(&self.labels, extra).is_empty() || self.options.iter().any(takes_a_secret)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn znode_is_secret_when_a_neighboring_znode_names_a_secret() {
        let tree = [
            ("/c/env[0]/name", "API_KEY"),
            ("/c/env[1]/name", "COLOR"),
            ("/c/db.Name", "DB_PASSWORD"),
            ("/c/args[0]", "--password"),
            ("/c/args[2]", "--port"),
            ("/s/kind", "Secret"),
        ];
        let data_at = |path: &ZnodePath| {
            tree.iter()
                .find(|(at, _)| *at == path.as_str())
                .map(|(_, data)| data.as_bytes())
        };
        let is_secret =
            |path| Neighbors::of(&ZnodePath::fixed(path), data_at).name_a_secret(SecretNames::built_in());
        assert_eq!(
            ["/c/env[0]/value", "/c/db.value", "/c/args[1]", "/s/data/dsn"].map(is_secret),
            [true; 4]
        );
        assert_eq!(
            ["/c/env[1]/value", "/c/env[0]/name", "/c/args[3]", "/s/metadata"].map(is_secret),
            [false; 4]
        );
    }
}
