//! The remembered ACLs of deleted znodes, which those znodes get again when they return.
//!
//! The data of `/treekeeper/acls` are an index of paths. Each ACL is in a child that has the format and the protection
//! of a backup's data part, so the index holds no identity and no hash.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::acl::Acl;
use crate::backup::{DataPart, Part, PartName, copy_acl};
use crate::{DataVersion, Revision, ZnodePath};

/// The index, and the parent of the parts.
pub const ACLS_PATH: &str = "/treekeeper/acls";
/// The maximum number of remembered znodes. Each may have a part, and their names must fit into one reply.
pub const ACL_ENTRIES_MAX: usize = 5_000;
/// The maximum size of the index, which is written in one request.
pub const ACL_INDEX_BYTES_MAX: usize = 900_000;
/// The only schema of the index that this release writes and reads.
const INDEX_SCHEMA: u32 = 1;

/// The ACL that a znode had when it was deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletedAcl {
    /// `None` if it could not be read, then or now.
    pub acl: Option<Acl>,
    pub origin: AclOrigin,
}

/// The source of a remembered ACL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AclOrigin {
    /// Another client restricted the znode. Only these ACLs must not be lost.
    Manual,
    /// An `[[acl.rule]]` of the deployed commit, or `auth.acl`.
    Rule,
    /// Another client gave all permissions to anyone.
    Open,
}

/// The store, as far as it was read.
#[derive(Clone, Debug, Default)]
pub struct AclStore {
    /// The entries of the index, oldest first.
    entries: Vec<Entry>,
    /// The data version of the index; `None` if there is no store yet.
    pub version: Option<DataVersion>,
    /// The parts that exist.
    pub parts: BTreeSet<PartName>,
    /// The ACLs in the parts that were read.
    pub acls: BTreeMap<PartName, Acl>,
}

/// The writes that change the store, in the order of the fields.
#[derive(Clone, Debug)]
pub struct AclStoreUpdate {
    pub new_parts: Vec<Part>,
    pub index: Vec<u8>,
    /// The parts that the new index does not name.
    pub unused_parts: Vec<PartName>,
    /// The restricted znodes whose entries were dropped to keep the limits: old ones, or those of this update.
    pub forgotten: Vec<String>,
}

/// The cluster at the time of a deletion.
#[derive(Clone, Debug, Default)]
pub struct DeletionTime {
    pub deployed: Option<Revision>,
    /// The numbers of the oldest and the newest entry of the history, if that is known.
    pub history: Option<RangeInclusive<u64>>,
}

#[derive(Serialize, Deserialize)]
struct Index {
    schema: u32,
    znodes: Vec<Entry>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    path: String,
    origin: AclOrigin,
    /// The name of the part; `None` if the ACL was unreadable or open.
    part: Option<String>,
    /// The commit that was deployed until the deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    commit: Option<Revision>,
    /// The newest entry of the history by then. A rollback can reach the znode until the history drops that entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    after: Option<u64>,
}

/// Returns the znode of a part.
pub fn part_path(name: PartName) -> ZnodePath {
    ZnodePath::fixed(ACLS_PATH).join(&name.to_string())
}

impl AclStore {
    /// Returns the data of an index without entries.
    pub fn empty_index() -> Vec<u8> {
        encode(Vec::new())
    }

    /// Parses the index; `None` if it is damaged, or of a newer release.
    pub fn parse(data: &[u8], version: DataVersion) -> Option<AclStore> {
        let index: Index = serde_json::from_slice(data).ok()?;
        (index.schema == INDEX_SCHEMA).then(|| AclStore {
            entries: index.znodes,
            version: Some(version),
            ..AclStore::default()
        })
    }

    /// Returns the parts that hold the ACLs of these znodes and of their ancestors.
    pub fn parts_for(&self, paths: &[ZnodePath]) -> BTreeSet<PartName> {
        let lineages = paths.iter().flat_map(ZnodePath::and_ancestors);
        let wanted: BTreeSet<ZnodePath> = lineages.collect();
        let is_wanted =
            |entry: &&Entry| ZnodePath::of_server(&entry.path).is_some_and(|it| wanted.contains(&it));
        self.entries
            .iter()
            .filter(is_wanted)
            .filter_map(Entry::part)
            .collect()
    }

    /// Returns the remembered ACLs by path. Those whose parts were not read are unknown.
    pub fn remembered(&self) -> BTreeMap<ZnodePath, DeletedAcl> {
        let recall = |entry: &Entry| {
            let acl = match entry.origin {
                AclOrigin::Open => Some(Acl::open()),
                AclOrigin::Manual | AclOrigin::Rule => {
                    entry.part().and_then(|part| self.acls.get(&part).cloned())
                }
            };
            let origin = entry.origin;
            Some((ZnodePath::of_server(&entry.path)?, DeletedAcl { acl, origin }))
        };
        self.entries.iter().filter_map(recall).collect()
    }

    /// Returns the commits that were deployed until the deletions, by path, where they are recorded.
    pub fn last_commits(&self) -> BTreeMap<&str, &Revision> {
        self.entries
            .iter()
            .filter_map(|entry| Some((entry.path.as_str(), entry.commit.as_ref()?)))
            .collect()
    }

    /// Returns the writes that remember the ACLs of deleted znodes, and forget earlier ACLs of those that have `None`.
    /// Returns `None` if the store says that already.
    pub fn update(
        &self,
        deleted: &BTreeMap<ZnodePath, Option<DeletedAcl>>,
        time: &DeletionTime,
    ) -> Option<AclStoreUpdate> {
        let remembered = self.remembered();
        let commits = self.last_commits();
        let changed = deleted.iter().filter(|(path, acl)| {
            let is_of_other_commit =
                acl.is_some() && commits.get(path.as_str()).copied() != time.deployed.as_ref();
            remembered.get(path) != acl.as_ref() || is_of_other_commit
        });
        let changed: BTreeMap<&str, &Option<DeletedAcl>> =
            changed.map(|(path, acl)| (path.as_str(), acl)).collect();
        if changed.is_empty() {
            return None;
        }

        // Znodes with the same ACL share a part. An interrupted update may have left parts with higher numbers.
        let mut entries = self.entries.clone();
        entries.retain(|entry| !changed.contains_key(entry.path.as_str()));
        let newest = time.history.as_ref().map(|numbers| *numbers.end());
        for entry in &mut entries {
            entry.after = entry.after.or(newest);
        }
        let number = self.parts.iter().map(|name| name.number + 1).max().unwrap_or(1);
        let mut parts: BTreeMap<&Acl, Part> = BTreeMap::new();
        for (path, deleted) in changed {
            let Some(DeletedAcl { acl, origin }) = deleted else {
                continue;
            };
            let place = parts.len();
            let part = match acl {
                Some(acl) if *origin != AclOrigin::Open => Some(
                    parts
                        .entry(acl)
                        .or_insert_with(|| new_part(number, place, acl))
                        .name,
                ),
                _ => None,
            };
            entries.push(Entry {
                path: path.to_owned(),
                origin: *origin,
                part: part.map(|name| name.to_string()),
                commit: time.deployed.clone(),
                after: newest,
            });
        }

        let forgotten = evict(
            &mut entries,
            time.history.as_ref().map(|numbers| *numbers.start()),
        );
        let used: BTreeSet<PartName> = entries.iter().filter_map(Entry::part).collect();
        Some(AclStoreUpdate {
            new_parts: parts
                .into_values()
                .filter(|part| used.contains(&part.name))
                .collect(),
            index: encode(entries),
            unused_parts: self.parts.difference(&used).copied().collect(),
            forgotten,
        })
    }
}

impl Entry {
    fn part(&self) -> Option<PartName> {
        PartName::parse(self.part.as_ref()?)
    }

    /// Returns the size of the entry in the index, with its comma.
    fn bytes(&self) -> usize {
        serde_json::to_vec(self).map_or(0, |json| json.len() + 1)
    }
}

fn encode(znodes: Vec<Entry>) -> Vec<u8> {
    let schema = INDEX_SCHEMA;
    serde_json::to_vec(&Index { schema, znodes }).unwrap_or_else(|_| unreachable!("an index is plain JSON"))
}

fn new_part(number: u64, part: usize, acl: &Acl) -> Part {
    let data = DataPart::encode(acl, &[]);
    Part {
        name: PartName {
            number,
            is_data: true,
            part,
            bytes: data.len(),
        },
        data,
        acl: Some(copy_acl(acl, false)),
    }
}

/// Drops entries beyond the limits, and returns the paths of the manually restricted znodes among them. Of those, only
/// the ones from before the `oldest` entry of the history make room; after that, the newest find none.
fn evict(entries: &mut Vec<Entry>, oldest: Option<u64>) -> Vec<String> {
    /// Room for the index without its entries.
    const FRAME_BYTES: usize = 32;
    let mut count = entries.len();
    let mut bytes = FRAME_BYTES + entries.iter().map(Entry::bytes).sum::<usize>();
    let mut make_room = |entry: &Entry| {
        let is_over = count > ACL_ENTRIES_MAX || bytes > ACL_INDEX_BYTES_MAX;
        if is_over {
            count -= 1;
            bytes -= entry.bytes();
        }
        is_over
    };
    entries.retain(|entry| entry.origin == AclOrigin::Manual || !make_room(entry));
    let is_out_of_reach = |entry: &Entry| entry.after.is_some() && entry.after < oldest;
    let mut forgotten =
        Vec::from_iter(entries.extract_if(.., |entry| is_out_of_reach(entry) && make_room(entry)));
    while let Some(newest) = entries.pop_if(|entry| make_room(entry)) {
        forgotten.push(newest);
    }
    forgotten.into_iter().map(|entry| entry.path).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::acl::tests::acl;

    fn deleted(
        paths: impl Iterator<Item = String>,
        origin: AclOrigin,
    ) -> BTreeMap<ZnodePath, Option<DeletedAcl>> {
        let acl = Some(acl("digest:app:A=:cdrwa"));
        let entry = |path: String| {
            (
                ZnodePath::parse(&path).unwrap(),
                Some(DeletedAcl {
                    acl: acl.clone(),
                    origin,
                }),
            )
        };
        paths.map(entry).collect()
    }

    fn applied(store: &AclStore, update: &AclStoreUpdate) -> AclStore {
        let mut acls = store.acls.clone();
        acls.retain(|name, _| !update.unused_parts.contains(name));
        for part in &update.new_parts {
            acls.insert(part.name, DataPart::parse(&part.data).unwrap().acl.unwrap());
        }
        AclStore {
            parts: acls.keys().copied().collect(),
            acls,
            ..AclStore::parse(&update.index, DataVersion(0)).unwrap()
        }
    }

    #[test]
    fn index_names_paths_and_parts_but_no_identity() {
        let znodes = deleted(["/a".to_owned(), "/b".to_owned()].into_iter(), AclOrigin::Manual);
        let update = AclStore::default()
            .update(&znodes, &DeletionTime::default())
            .unwrap();
        insta::assert_snapshot!(String::from_utf8_lossy(&update.index), @r#"{"schema":1,"znodes":[{"path":"/a","origin":"manual","part":"0000000001-00000-127"},{"path":"/b","origin":"manual","part":"0000000001-00000-127"}]}"#);

        let store = applied(&AclStore::default(), &update);
        assert!(store.update(&znodes, &DeletionTime::default()).is_none());

        // Both were opened by hand before their next deletion.
        let opened = znodes.into_keys().map(|path| (path, None)).collect();
        let store = applied(&store, &store.update(&opened, &DeletionTime::default()).unwrap());
        assert!(store.remembered().is_empty() && store.parts.is_empty());
    }

    #[test]
    fn full_store_forgets_only_rules_and_what_the_history_has_forgotten() {
        let numbered = |top: &'static str, count| (0..count).map(move |number| format!("/{top}/{number:05}"));
        let mut store = AclStore::default();
        let mut add = |znodes, history| {
            let time = DeletionTime {
                deployed: None,
                history: Some(history),
            };
            let update = store.update(&znodes, &time).unwrap();
            assert!(update.index.len() <= ACL_INDEX_BYTES_MAX);
            store = applied(&store, &update);
            assert!(store.entries.len() <= ACL_ENTRIES_MAX);
            update.forgotten
        };
        assert!(add(deleted(numbered("old", 2), AclOrigin::Manual), 1..=1).is_empty());
        assert!(
            add(
                deleted(numbered("ruled", 2 * ACL_ENTRIES_MAX), AclOrigin::Rule),
                1..=2
            )
            .is_empty()
        );
        assert_eq!(
            add(
                deleted(numbered("new", ACL_ENTRIES_MAX - 1), AclOrigin::Manual),
                1..=3
            ),
            ["/new/04998"]
        );
        assert_eq!(
            add(deleted(numbered("late", 1), AclOrigin::Manual), 2..=101),
            ["/old/00000"]
        );
    }
}
