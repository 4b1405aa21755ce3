//! The format of backups: copies of overwritten data that is not in git, stored below `/treekeeper/backups`.
//!
//! A backup is a set of parts named `NUMBER-PART-BYTES`, so one listing shows the contents of the store. A data part
//! holds an ACL and the bytes of the znodes that had this ACL, with a checksum. An index part, whose name ends in
//! `-index`, holds only the location of each znode's bytes. The content of a part is never changed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::acl::{ADMIN, Acl, CREATE};
use crate::{SharedBytes, ZnodePath, hex, history};

/// The parent of all parts.
pub const BACKUPS_PATH: &str = "/treekeeper/backups";
/// The default of `[backup] bytes_max`.
pub const BACKUP_BYTES_MAX: usize = 16 << 20;
/// The maximum number of parts in the store: their names must fit into one reply.
const PARTS_MAX: usize = 10_000;
/// The only schema of an index that this release writes and reads.
const INDEX_SCHEMA: u32 = 1;
/// The first line of a data part of format 1, whose own ACL is the saved one.
const FORMAT_1: &[u8] = b"backup\n";
/// The first line of a data part of format 2. A line with the SHA-256 of the rest and one with the saved ACL follow.
pub const FORMAT_2: &[u8] = b"backup 2\n";
const INDEX_SUFFIX: &str = "-index";
const PENDING_SUFFIX: &str = "-pending";
/// The largest part that fits into a request; only the index entry of a huge name is larger.
const PART_BYTES_LIMIT: usize = 1_000_000;

/// Returns the znode that marks a backup as pending: it is written, and none of its znodes has been overwritten.
pub fn pending_path(number: u64) -> ZnodePath {
    ZnodePath::fixed(BACKUPS_PATH).join(&(history::name(number) + PENDING_SUFFIX))
}

/// Returns the backup's number if `name` is that of a pending marker.
pub fn pending_number(name: &str) -> Option<u64> {
    history::number(name.strip_suffix(PENDING_SUFFIX)?)
}

/// Returns whether a znode is a part of a backup or holds a remembered ACL, also of a cluster in a chroot below.
pub fn is_backup(path: &ZnodePath) -> bool {
    let path = path.as_str();
    path.contains("/treekeeper/backups/") || path.contains("/treekeeper/acls/")
}

/// Returns whether a znode is a part of a backup that holds no data: an index, or one that only saves an ACL.
pub fn is_part_without_data(path: &ZnodePath, data: &[u8]) -> bool {
    is_backup(path)
        && ([INDEX_SUFFIX, PENDING_SUFFIX]
            .iter()
            .any(|end| path.name().ends_with(end))
            || DataPart::parse(data).is_some_and(|part| part.bytes.is_empty()))
}

/// The name of a part. Index parts sort first within a backup, so an evicted one stops being listed at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartName {
    /// The number of the operation in the history.
    pub number: u64,
    pub is_data: bool,
    pub part: usize,
    pub bytes: usize,
}

impl PartName {
    /// Parses the name of a part; `None` for any other name.
    pub fn parse(name: &str) -> Option<PartName> {
        let mut fields = name.strip_suffix(INDEX_SUFFIX).unwrap_or(name).split('-');
        let parsed = PartName {
            number: history::number(fields.next()?)?,
            is_data: !name.ends_with(INDEX_SUFFIX),
            part: fields.next()?.parse::<u32>().ok()? as usize,
            bytes: fields.next()?.parse::<u32>().ok()? as usize,
        };
        (parsed.to_string() == name).then_some(parsed)
    }

    /// Returns the part's znode.
    pub fn path(&self) -> ZnodePath {
        ZnodePath::fixed(BACKUPS_PATH).join(&self.to_string())
    }
}

impl fmt::Display for PartName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = history::name(self.number);
        let part = self.part;
        let bytes = self.bytes;
        let suffix = if self.is_data { "" } else { INDEX_SUFFIX };
        write!(formatter, "{number}-{part:05}-{bytes}{suffix}")
    }
}

/// A znode as it was before an operation changed or deleted it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OriginalZnode {
    pub path: ZnodePath,
    pub data: SharedBytes,
    pub acl: Acl,
    /// The widest ACL that the znode's copy may have.
    pub copy_acl: Acl,
    pub is_deleted: bool,
    pub replaced: Replaced,
}

/// The aspect of a znode that an operation replaced; if it replaced both, the znode is saved once for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Replaced {
    #[default]
    Data,
    /// The data are not saved: a copy would stay readable through the ACL that was replaced.
    Acl,
}

impl Replaced {
    /// Returns whether the ACL was left alone.
    pub fn is_data(&self) -> bool {
        *self == Replaced::Data
    }
}

/// A part to be written.
#[derive(Clone, Debug)]
pub struct Part {
    pub name: PartName,
    pub data: Vec<u8>,
    /// The widest ACL that the part may have; `None` for an index, which has the ACL of the store.
    pub acl: Option<Acl>,
}

/// The content of a data part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataPart<'a> {
    /// The saved ACL; `None` in format 1.
    pub acl: Option<Acl>,
    pub bytes: &'a [u8],
}

impl DataPart<'_> {
    /// Returns the data of a part that saves these bytes with this ACL.
    pub fn encode(acl: &Acl, bytes: &[u8]) -> Vec<u8> {
        let acl = serde_json::to_vec(acl).unwrap_or_else(|_| unreachable!("an ACL is plain JSON"));
        let rest = [&acl[..], b"\n", bytes].concat();
        [FORMAT_2, checksum(&rest).as_bytes(), &rest].concat()
    }

    /// Parses the data of a part; `None` if it is damaged, or of a newer release.
    pub fn parse(data: &[u8]) -> Option<DataPart<'_>> {
        if let Some(bytes) = data.strip_prefix(FORMAT_1) {
            return Some(DataPart { acl: None, bytes });
        }

        let (sum, rest) = split_line(data.strip_prefix(FORMAT_2)?)?;
        let (acl, bytes) = split_line(rest)?;
        if sum != checksum(rest).as_bytes() {
            return None;
        }
        let acl = Some(serde_json::from_slice(acl).ok()?);
        Some(DataPart { acl, bytes })
    }
}

fn checksum(bytes: &[u8]) -> String {
    hex(&Sha256::digest(bytes)) + "\n"
}

fn split_line(data: &[u8]) -> Option<(&[u8], &[u8])> {
    Some(data.split_at(data.iter().position(|byte| *byte == b'\n')? + 1))
}

/// Returns the widest ACL that the copy of a znode with this ACL may have, besides the access of the syncers.
pub fn copy_acl(original: &Acl, is_secret: bool) -> Acl {
    match original {
        // The ACL may be wider than the secret's current or future rule.
        _ if is_secret => Acl::default(),
        // The copy contains the hashes, which ZooKeeper shows only to clients with ADMIN.
        _ if original.has_hashes() => original.having(ADMIN),
        _ => original.clone(),
    }
}

/// Returns the ACL that a data part gets in a store with this ACL: no more than `limit`, and in a closed store only for
/// its administrators. The session that writes it is not included.
pub fn part_acl(limit: &Acl, store: &Acl) -> Acl {
    let admins = store.having(ADMIN);
    let is_closed = store.anonymous_permissions() & CREATE == 0 && !admins.0.is_empty();
    limit
        .intersect(if is_closed { &admins } else { store })
        .unmasked(&[])
        .0
}

/// An index entry: a znode's bytes start at `offset` of `part`, and continue in the following parts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupIndexEntry {
    pub path: String,
    pub part: usize,
    pub offset: usize,
    pub bytes: usize,
    pub deleted: bool,
    /// Whether the znode's data were null rather than empty.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub null: bool,
    #[serde(default, skip_serializing_if = "Replaced::is_data")]
    pub replaced: Replaced,
}

#[derive(Serialize, Deserialize)]
struct Index {
    schema: u32,
    znodes: Vec<BackupIndexEntry>,
}

/// Returns the parts that hold these znodes, numbered from `first` on, each of about `part_bytes`; the index is last.
pub fn lay_out(number: u64, first: usize, originals: &[OriginalZnode], part_bytes: usize) -> Vec<Part> {
    // A part records one ACL and is protected by one, so only znodes that agree in both can share it.
    let mut groups: BTreeMap<(&Acl, &Acl), Vec<&OriginalZnode>> = BTreeMap::new();
    for original in originals {
        groups
            .entry((&original.acl, &original.copy_acl))
            .or_default()
            .push(original);
    }

    let mut parts: Vec<(Vec<u8>, Option<Acl>)> = Vec::new();
    let mut located = Vec::with_capacity(originals.len());
    for ((acl, copy_acl), group) in groups {
        // Each part begins with the ACL. However long that is, a quarter of the size remains for data.
        let head_bytes = DataPart::encode(acl, &[]).len();
        let part_bytes = part_bytes.saturating_sub(head_bytes).max(part_bytes.div_ceil(4));
        // The group's data are concatenated and then cut into parts, so a znode can span several.
        let mut stream = Vec::new();
        for original in group {
            // An empty znode at the end of a full part still points into it, for its ACL.
            let start = stream.len() - usize::from(original.data.is_empty() && !stream.is_empty());
            located.push(BackupIndexEntry {
                path: original.path.as_str().to_owned(),
                part: first + parts.len() + start / part_bytes,
                offset: start % part_bytes,
                bytes: original.data.len(),
                deleted: original.is_deleted,
                null: original.data.is_null(),
                replaced: original.replaced,
            });
            stream.extend_from_slice(&original.data);
        }

        // A group of empty znodes still needs a part for its ACL.
        let chunks = stream
            .chunks(part_bytes)
            .chain(stream.is_empty().then_some(&[][..]));
        parts.extend(chunks.map(|chunk| (DataPart::encode(acl, chunk), Some(copy_acl.clone()))));
    }
    parts.extend(indexes(located, part_bytes).map(|data| (data, None)));

    let named = parts.into_iter().zip(first..).map(|((data, acl), part)| Part {
        name: PartName {
            number,
            is_data: acl.is_some(),
            part,
            bytes: data.len(),
        },
        data,
        acl,
    });
    named.collect()
}

/// Returns the data of index parts, each complete in itself.
fn indexes(located: Vec<BackupIndexEntry>, part_bytes: usize) -> impl Iterator<Item = Vec<u8>> {
    /// The approximate size of an entry without its path.
    const ENTRY_BYTES: usize = 70;
    let mut located = located.into_iter().peekable();
    std::iter::from_fn(move || {
        let mut znodes = Vec::new();
        let mut bytes = 0;
        while let Some(one) = located.next_if(|one| bytes == 0 || bytes + one.path.len() < part_bytes) {
            bytes += one.path.len() + ENTRY_BYTES;
            znodes.push(one);
        }
        let schema = INDEX_SCHEMA;
        let index = (!znodes.is_empty()).then_some(Index { schema, znodes })?;
        serde_json::to_vec(&index).ok()
    })
}

/// Returns the stored parts to delete so that the `new` parts fit: entire backups, oldest first. Returns `None` if the
/// new parts cannot be stored without deleting a `kept` backup, of which the first is the one being written.
///
/// A store that exceeds `bytes_max` already was filled under a higher limit, so nothing is evicted for size.
pub fn evicted(
    stored: &BTreeSet<PartName>,
    new: &[Part],
    bytes_max: usize,
    kept: &[Option<u64>],
) -> Option<Vec<PartName>> {
    let all = || stored.iter().chain(new.iter().map(|part| &part.name));
    let mut bytes: usize = all().map(|name| name.bytes).sum();
    let mut count: usize = all().count();
    let is_own = |name: &&PartName| kept.first() == Some(&Some(name.number));
    let earlier: usize = stored
        .iter()
        .filter(|name| !is_own(name))
        .map(|name| name.bytes)
        .sum();
    let is_overfull = earlier > bytes_max;
    if is_overfull {
        bytes -= earlier;
    }

    let mut evicted: Vec<PartName> = Vec::new();
    for name in stored.iter().filter(|name| !kept.contains(&Some(name.number))) {
        let is_begun = evicted.last().is_some_and(|last| last.number == name.number);
        if !is_begun && bytes <= bytes_max && count <= PARTS_MAX {
            break;
        }
        if !is_overfull {
            bytes -= name.bytes;
        }
        count -= 1;
        evicted.push(*name);
    }
    let can_be_sent = new.iter().all(|part| part.name.bytes <= PART_BYTES_LIMIT);
    (bytes <= bytes_max && count <= PARTS_MAX && can_be_sent).then_some(evicted)
}

/// Parses the entries of an index part; `None` if the part is damaged or from a newer release.
pub fn read_index(data: &[u8]) -> Option<Vec<BackupIndexEntry>> {
    let index: Index = serde_json::from_slice(data).ok()?;
    (index.schema == INDEX_SCHEMA).then_some(index.znodes)
}

impl BackupIndexEntry {
    /// Returns the znode's bytes, given the saved bytes in each part.
    ///
    /// # Errors
    /// The first part that is needed and is missing or damaged.
    pub fn content<'a>(&self, part: impl Fn(usize) -> Option<&'a [u8]>) -> Result<Vec<u8>, usize> {
        let mut content = Vec::new();
        let mut offset = self.offset;
        let mut place = self.part;
        loop {
            let data = part(place).and_then(|data| data.get(offset..));
            let data = data.ok_or(place)?;
            content.extend_from_slice(&data[..data.len().min(self.bytes - content.len())]);
            if content.len() == self.bytes {
                return Ok(content);
            }
            place += 1;
            offset = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::acl::AclEntry;
    use crate::acl::tests::acl;

    fn original(place: usize, data: Vec<u8>, reader: u8) -> OriginalZnode {
        OriginalZnode {
            replaced: Replaced::Data,
            path: ZnodePath::root().join(&format!("n{place}")),
            data: data.into(),
            acl: Acl(vec![AclEntry {
                scheme: "sasl".to_owned(),
                id: reader.to_string(),
                permissions: 1,
            }]),
            copy_acl: Acl::default(),
            is_deleted: place.is_multiple_of(2),
        }
    }

    proptest! {
        #[test]
        fn backed_up_znodes_are_readable_from_parts_with_the_same_acl(
            znodes in prop::collection::vec((prop::collection::vec(any::<u8>(), 0..9), 0..3_u8), 1..12),
            part_bytes in 1..8_usize,
        ) {
            let originals = znodes.into_iter().enumerate();
            let originals: Vec<_> = originals.map(|(place, (data, reader))| original(place, data, reader)).collect();
            let parts = lay_out(7, 3, &originals, part_bytes);
            for part in &parts {
                prop_assert_eq!(PartName::parse(&part.name.to_string()), Some(part.name));
            }
            let indexes = parts.iter().filter(|part| !part.name.is_data);
            let located: Vec<BackupIndexEntry> = indexes.flat_map(|part| read_index(&part.data).unwrap()).collect();
            prop_assert_eq!(located.len(), originals.len());
            for original in &originals {
                let located = located.iter().find(|it| it.path == original.path.as_str()).unwrap();
                let readable = |place: usize| {
                    let part = DataPart::parse(&parts[place - 3].data)?;
                    (part.acl.as_ref() == Some(&original.acl)).then_some(part.bytes)
                };
                prop_assert_eq!(located.content(readable), Ok(original.data.to_vec()));
            }
        }
    }

    #[test]
    fn corrupt_byte_in_a_backup_part_is_detected() {
        let part = DataPart::encode(&acl("sasl:a:r"), b"x\ny");
        assert_eq!(DataPart::parse(&part).unwrap().bytes, b"x\ny");
        for place in 0..part.len() {
            let mut changed = part.clone();
            changed[place] ^= 1;
            assert_eq!(DataPart::parse(&changed), None, "{place}");
        }
    }

    #[test]
    fn backup_acl_never_widens_access_to_the_data() {
        let open = "world:anyone:cdrwa";
        let hardened = "sasl:tk:cdrwa sasl:reader:r";
        let copy = |original, store, is_secret| {
            part_acl(&copy_acl(&acl(original), is_secret), &acl(store))
                .labels()
                .join(" ")
        };
        assert_eq!(copy(open, open, false), open);
        assert_eq!(copy(open, hardened, false), "sasl:tk:cdrwa");
        assert_eq!(copy("sasl:solr:r", hardened, false), "");
        assert_eq!(copy(open, open, true), "");
        assert_eq!(copy("digest:a:A=:ra world:anyone:r", open, false), "digest:a:ra");
    }

    #[test]
    fn eviction_removes_whole_backups_oldest_first_and_spares_the_new_backup() {
        let backup = |number| lay_out(number, 0, &[original(1, vec![0; 1_000], 0)], 500);
        let stored: BTreeSet<PartName> = (1..=3).flat_map(backup).map(|part| part.name).collect();
        let size: usize = backup(1).iter().map(|part| part.name.bytes).sum();
        let numbers = |new: u64, bytes_max| {
            let evicted = evicted(&stored, &backup(new), bytes_max, &[Some(new)])?;
            Some(evicted.iter().map(|name| name.number).collect::<Vec<_>>())
        };
        assert_eq!(numbers(4, 4 * size), Some(vec![]));
        assert_eq!(numbers(4, 4 * size - 1), Some(vec![1; 4]));
        assert_eq!(numbers(4, 3 * size), Some(vec![1; 4]));
        // The store was filled under a higher limit.
        assert_eq!(numbers(4, size), Some(vec![]));
        assert_eq!(numbers(4, size - 1), None);
        assert_eq!(numbers(3, 2 * size - 1), None);
    }
}
