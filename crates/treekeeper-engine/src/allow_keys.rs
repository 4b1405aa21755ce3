//! Parses the `[[allow]]` entries of the repository file.

use std::ops::Range;

use serde::Deserialize;
use toml::Spanned;
use treekeeper_model::{Allowance, Allowed, ZnodePath, check_name};

const ENTRIES_MAX: usize = 100;
const TEXT_CHARACTERS_MAX: usize = 200;

/// The keys of one entry.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct AllowKeys {
    reindex: Option<String>,
    prune: Option<String>,
    delete: Option<usize>,
    under: Option<String>,
    reason: String,
}

/// Returns the entries, or the first fault with its place.
pub(super) fn allowances(entries: &[Spanned<AllowKeys>]) -> Result<Vec<Allowance>, (String, Range<usize>)> {
    if let Some(surplus) = entries.get(ENTRIES_MAX) {
        return Err((
            format!(
                "too many [[allow]] entries (the limit is {ENTRIES_MAX}); delete the entries that every \
                 cluster has already deployed"
            ),
            surplus.span(),
        ));
    }
    entries
        .iter()
        .map(|keys| {
            keys.get_ref()
                .parse()
                .map_err(|fault| (format!("in [[allow]], {fault}"), keys.span()))
        })
        .collect()
}

impl AllowKeys {
    fn parse(&self) -> Result<Allowance, String> {
        // Other line endings must not make a used entry a new one.
        let reason = self.reason.split_whitespace().collect::<Vec<_>>().join(" ");
        if reason.is_empty() {
            return Err("`reason` is empty".to_owned());
        }
        let texts = [&self.reindex, &self.prune, &self.under]
            .into_iter()
            .flatten()
            .chain([&reason]);
        if texts.map(|text| text.chars().count()).max() > Some(TEXT_CHARACTERS_MAX) {
            return Err(format!(
                "a value exceeds the limit of {TEXT_CHARACTERS_MAX} characters"
            ));
        }

        let allowed = match (&self.reindex, &self.prune, self.delete, &self.under) {
            (Some(name), None, None, None) if name.contains(['/', '*']) || check_name(name).is_err() => {
                return Err("`reindex` must be the name of one configset, such as \"shop\"".to_owned());
            }
            (Some(name), None, None, None) => Allowed::Reindex(name.clone()),
            (None, Some(root), None, None) => Allowed::Prune(subtree("prune", root)?),
            (None, None, Some(count), Some(under)) => Allowed::Delete {
                count,
                under: subtree("under", under)?,
            },
            _ => return Err("set exactly one of `reindex`, `prune` or `delete` (with `under`)".to_owned()),
        };
        Ok(Allowance {
            allowed,
            shown_reason: treekeeper_secrets::masked_text(&reason),
            reason,
        })
    }
}

fn subtree(key: &str, text: &str) -> Result<ZnodePath, String> {
    let path = ZnodePath::parse(text).map_err(|fault| format!("`{key}` is not a valid path: {fault}"))?;
    if path.is_root() {
        return Err(format!("`{key}` must be a znode below the root"));
    }
    Ok(path)
}
