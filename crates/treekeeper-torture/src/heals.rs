//! Counts how often a treekeeper writes over the same change of others.

use std::collections::BTreeMap;

/// What was reverted since the version was last set, and in all.
#[derive(Clone, Debug, Default)]
pub struct Heals {
    /// By znode and what was there.
    counts: BTreeMap<(String, Option<Vec<u8>>), usize>,
    /// Changes that were reverted.
    pub all: usize,
    /// How often the one that was reverted most often under one version.
    pub most: usize,
}

impl Heals {
    /// Begins anew: another version is another wish.
    pub fn forget(&mut self) {
        self.counts.clear();
    }

    /// Counts one.
    pub fn count(&mut self, path: &str, found: Option<&[u8]>) {
        let key = (path.to_owned(), found.map(<[u8]>::to_vec));
        let count = self.counts.entry(key).or_default();
        *count += 1;
        self.all += 1;
        self.most = self.most.max(*count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_heals_are_counted_per_change_and_reset_on_a_new_version() {
        let mut heals = Heals::default();
        heals.count("/a", Some(b"1"));
        heals.count("/a", Some(b"2"));
        heals.count("/a", None);
        assert_eq!((heals.all, heals.most), (3, 1));
        heals.count("/a", Some(b"1"));
        assert_eq!(heals.most, 2);
        heals.forget();
        heals.count("/a", Some(b"1"));
        assert_eq!((heals.all, heals.most), (5, 2));
    }
}
