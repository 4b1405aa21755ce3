//! Compares the desired and the live properties of one znode, for `blame`.

use std::collections::BTreeSet;

use treekeeper_model::{DesiredTree, Properties, Text, Value, ZnodePath, decode, encode, printable};
use treekeeper_plan::display::property_text;
use treekeeper_plan::text_view::numbered_lines;
use treekeeper_plan::{DisplayOptions, Secrets};
use treekeeper_report::blame::{LiveWord, PlaceReport, PropertyReport};
use treekeeper_secrets::{MASK, Neighbors, SecretNames};
use treekeeper_sources::{NodeOrigins, Origin};

use super::blame_input::BlameInput;
use super::shown_data::versions_at;

/// The desired and the live properties of a znode, without the keys that belong to an application.
pub(crate) struct ZnodeComparison<'a> {
    desired: Option<Properties>,
    live: Option<Properties>,
    secrets: Secrets<'a>,
    /// Whether the znode holds decrypted data, which is never shown.
    is_concealed: bool,
    /// Whether the files' data are unknown, since they could not be decrypted.
    is_sealed: bool,
}

impl<'a> ZnodeComparison<'a> {
    /// Returns the comparison for the blamed znode. `secret_names` are masked in addition to the built-in names.
    pub fn new(
        input: &'a BlameInput,
        desired: &DesiredTree,
        mut live: Option<Properties>,
        secret_names: &'a SecretNames,
    ) -> ZnodeComparison<'a> {
        let path = &input.path;
        let data = desired.data_at(path).map(|data| &data[..]);
        let live_data = live.as_ref().and_then(|live| encode(live).ok());
        let versions: Vec<&[u8]> = data.into_iter().chain(live_data.as_deref()).collect();
        let secrets = Secrets::Masked(secret_names).at(path, &versions);
        let mut defined = data.map(|data| decode(data).into_properties());
        for key in desired
            .ownership
            .keys_at(path)
            .into_iter()
            .flat_map(|keys| keys.0)
        {
            for properties in defined.iter_mut().chain(&mut live) {
                properties.remove(key);
            }
        }
        ZnodeComparison {
            desired: defined,
            live,
            is_concealed: desired.encrypted.contains_key(path) || input.cluster.state.decrypted().has(path),
            is_sealed: is_sealed(desired, path),
            secrets: secrets.beside(
                Some(&Neighbors::of(path, |other| {
                    versions_at(other, &input.around, Some(desired))
                })),
                &versions,
            ),
        }
    }

    /// Compares the property, or all of them if there is no key.
    pub fn compared(&self, key: Option<&Text>) -> LiveWord {
        let Some(desired) = &self.desired else {
            return LiveWord::Missing;
        };
        let Some(live) = &self.live else {
            return LiveWord::Missing;
        };
        if self.is_sealed {
            return LiveWord::NotCompared;
        }

        let same = match key {
            None => desired == live,
            Some(key) => match value_of(live, key) {
                None => return LiveWord::Missing,
                live => live == value_of(desired, key),
            },
        };
        if same { LiveWord::Same } else { LiveWord::Differs }
    }

    /// Returns a property as a plan shows it.
    pub fn text(&self, key: &Text, value: &Value) -> String {
        if self.is_concealed {
            return format!("{} = {MASK}", printable(&key.to_str_lossy()));
        }
        let options = DisplayOptions {
            secrets: self.secrets,
            ..DisplayOptions::default()
        };
        let versions: Vec<_> = self
            .desired
            .iter()
            .chain(&self.live)
            .map(Properties::entries)
            .collect();
        property_text(key, value, &versions, &options)
    }

    fn report(&self, key: &Text, place: PlaceReport) -> PropertyReport {
        let text = |properties: &Option<Properties>| {
            let value = value_of(properties.as_ref()?, key)?;
            Some(self.text(key, value))
        };
        PropertyReport {
            key: key.to_str_lossy().into_owned(),
            place,
            last_change: None,
            text: text(&self.desired).unwrap_or_default(),
            live: (self.compared(Some(key)), text(&self.live)),
            lines: [&self.desired, &self.live].map(|properties| {
                if self.is_concealed {
                    return None;
                }
                // Other properties can make one of them secret; raw data have no others.
                match properties.as_ref()?.entries() {
                    [] => Some(Vec::new()),
                    [(own, value)] if own == key => numbered_lines(key, value, self.secrets),
                    _ => None,
                }
            }),
        }
    }

    /// Returns the properties that have a line of their own.
    pub fn written(
        &self,
        found: &NodeOrigins,
        place: impl Fn(&Origin) -> PlaceReport,
    ) -> Vec<PropertyReport> {
        let is_ours = |key| {
            self.desired
                .as_ref()
                .is_none_or(|all| value_of(all, key).is_some())
        };
        let properties = found.properties.iter().filter(|it| is_ours(&it.key));
        let reports = properties.map(|property| self.report(&property.key, place(&property.origin)));
        reports.collect()
    }

    /// Returns the properties without a line of their own.
    pub fn besides(&self, has_line: impl Fn(&Text) -> bool, place: &PlaceReport) -> Vec<PropertyReport> {
        let both = self.desired.iter().chain(&self.live);
        let keys: BTreeSet<&Text> = both.flat_map(Properties::iter).map(|(key, _)| key).collect();
        let without = keys
            .into_iter()
            .filter(|key| !has_line(key) && !self.is_concealed);
        without.map(|key| self.report(key, place.clone())).collect()
    }
}

/// Returns the value of a property.
fn value_of<'a>(properties: &'a Properties, key: &Text) -> Option<&'a Value> {
    let found = properties.iter().find(|(known, _)| known == key);
    found.map(|(_, value)| value)
}

/// Returns whether a znode's data in the files are encrypted, and could not be decrypted.
pub(crate) fn is_sealed(desired: &DesiredTree, path: &ZnodePath) -> bool {
    desired
        .encrypted
        .get(path)
        .is_some_and(|it| it.plaintext.fault().is_some())
}
