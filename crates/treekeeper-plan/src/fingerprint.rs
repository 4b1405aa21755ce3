//! The identity of a plan for a form, which an operator sees and sends back.
//!
//! The commit determines the new data, so a fingerprint covers the changed paths and the live values that are replaced.
//! It must not help to guess a secret, so the data version stands for a masked value.
//!
//! Its text is a digest of most changes, followed by `.PLACE-MARK` for each of the znodes that are written most often.
//! Those can be named if they differ. An empty mark matches whatever the znode holds.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use sha2::{Digest, Sha256};
use treekeeper_model::{DataVersion, ZnodePath, decode, hex};
use treekeeper_secrets::SecretNames;

use crate::digest::spelled;
use crate::{Change, Plan, Secrets};

/// The most znodes with a mark of their own, which keeps the form of a large fleet small.
const MARKED_MAX: usize = 16;

impl Plan {
    /// Returns the fingerprint, in which the `unbound` znodes may hold anything.
    pub fn fingerprint(&self, unbound: &[ZnodePath], names: &SecretNames) -> String {
        let mut sets = Vec::new();
        for change in &self.changes {
            if let Change::Set { version, .. } = change {
                sets.push((Reverse(version.0), change));
            }
        }
        sets.sort_by_key(|(version, _)| *version);

        let busiest = sets.into_iter().take(MARKED_MAX);
        let mut marks = BTreeMap::from_iter(
            busiest.map(|(_, change)| (short(change.path().as_str()), self.mark(change, names))),
        );
        marks.extend(unbound.iter().map(|path| (short(path.as_str()), String::new())));

        let mut text = self.digest_of_rest(|place| marks.contains_key(place), names);
        text.extend(marks.iter().map(|(place, mark)| format!(".{place}-{mark}")));
        text
    }

    /// Returns the marked znodes that hold other values than a fingerprint says; `None` if the plan differs elsewhere.
    ///
    /// A marked change that is no longer needed is no difference.
    pub fn departures(&self, fingerprint: &str, names: &SecretNames) -> Option<Vec<ZnodePath>> {
        let mut parts = fingerprint.split('.');
        let rest = parts.next()?;
        let marks = BTreeMap::from_iter(parts.filter_map(|part| part.split_once('-')));

        let departs = |change: &&Change| {
            let mark = marks.get(&short(change.path().as_str())[..]);
            mark.is_some_and(|mark| !mark.is_empty() && *mark != self.mark(change, names))
        };
        let departed = self
            .changes
            .iter()
            .filter(departs)
            .map(|change| change.path().clone());
        (rest == self.digest_of_rest(|place| marks.contains_key(place), names)).then(|| departed.collect())
    }

    fn digest_of_rest(&self, is_marked: impl Fn(&str) -> bool, names: &SecretNames) -> String {
        let mut digest = Sha256::new();
        for change in self
            .changes
            .iter()
            .filter(|change| !is_marked(&short(change.path().as_str())))
        {
            digest.update(self.mark(change, names));
        }
        for change in &self.acls.changes {
            digest.update(format!("acl\0{}\0{}\0", change.path.as_str(), change.old.version));
        }

        hex(&digest.finalize())
    }

    fn mark(&self, change: &Change, names: &SecretNames) -> String {
        let Change::Set {
            path,
            old,
            data,
            version: DataVersion(version),
            ..
        } = change
        else {
            return short(&format!("{} {}", change.action(), change.path().as_str()));
        };

        let secrets = self.secrets_at(path, &[old, data], Secrets::Masked(names));
        let unchanged = decode(data).into_properties();
        let spell = |secrets| spelled(change.action(), path, Some(old), &unchanged, secrets);
        let replaced = spell(secrets);
        if self.secret.has(path) || replaced != spell(Secrets::Shown) {
            return short(&format!("{version} {}", path.as_str()));
        }
        short(&replaced)
    }
}

fn short(text: &str) -> String {
    hex(&Sha256::digest(text)[..8])
}

#[cfg(test)]
mod tests {
    use treekeeper_model::Zxid;

    use super::*;

    /// Returns the plan that writes `new` over `old` at `/app`, which has this data version.
    fn plan(old: &str, new: &str, version: i32) -> Plan {
        let change = Change::Set {
            path: ZnodePath::fixed("/app"),
            data: new.as_bytes().to_vec().into(),
            old: old.as_bytes().to_vec().into(),
            version: DataVersion(version),
            czxid: Zxid(1),
        };
        Plan {
            changes: vec![change],
            ..Plan::default()
        }
    }

    #[test]
    fn only_the_replaced_values_bind() {
        let names = &SecretNames::default();
        let app = vec![ZnodePath::fixed("/app")];
        let shown = plan(r#"{"beat":1,"limit":1}"#, r#"{"beat":1,"limit":2}"#, 1);
        let kept_key = plan(r#"{"beat":2,"limit":1}"#, r#"{"beat":2,"limit":2}"#, 2);
        let replaced_key = plan(r#"{"beat":1,"limit":3}"#, r#"{"beat":1,"limit":2}"#, 2);

        let bound = shown.fingerprint(&[], names);
        assert_eq!(kept_key.departures(&bound, names), Some(Vec::new()));
        assert_eq!(Plan::default().departures(&bound, names), Some(Vec::new()));
        assert_eq!(replaced_key.departures(&bound, names), Some(app.clone()));
        assert_eq!(
            replaced_key.departures(&shown.fingerprint(&app, names), names),
            Some(Vec::new())
        );
        assert_eq!(
            shown.departures(&Plan::default().fingerprint(&[], names), names),
            None
        );
    }

    #[test]
    fn data_version_stands_for_a_secret() {
        let fingerprint = |old, version| {
            plan(old, r#"{"password":"new"}"#, version).fingerprint(&[], &SecretNames::default())
        };

        assert_eq!(
            fingerprint(r#"{"password":"hunter2"}"#, 1),
            fingerprint(r#"{"password":"other"}"#, 1)
        );
        assert_ne!(
            fingerprint(r#"{"password":"hunter2"}"#, 1),
            fingerprint(r#"{"password":"other"}"#, 2)
        );
    }
}
