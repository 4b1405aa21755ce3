//! Computes git's object ids, so that a damaged mirror is detected and never trusted.
//!
//! Git's read commands don't check the hashes of the objects that they read. Neither hash protects a secret.

use std::fmt::{self, Display, Formatter};

use sha1::{Digest, Sha1};
use sha2::Sha256;

/// The id of an object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ObjectId {
    hash: [u8; 32],
    /// 20 or 32 bytes; 0 for a file outside any repository.
    length: u8,
}

impl ObjectId {
    /// Parses an id as git prints it; a short id is accepted too, as in tests.
    pub(super) fn parse(digits: &str) -> Option<ObjectId> {
        let mut id = ObjectId::default();
        let (pairs, rest) = digits.as_bytes().as_chunks::<2>();
        if !rest.is_empty() || pairs.len() > id.hash.len() {
            return None;
        }
        let digit = |digit: u8| char::from(digit).to_digit(16);
        for (byte, [high, low]) in id.hash.iter_mut().zip(pairs) {
            *byte = u8::try_from(digit(*high)? << 4 | digit(*low)?).ok()?;
        }
        id.length = u8::try_from(pairs.len()).ok()?;
        Some(id)
    }

    /// Returns the id of these bytes, at most 32.
    pub(super) fn of(hash: &[u8]) -> ObjectId {
        let mut id = ObjectId::default();
        id.hash[..hash.len()].copy_from_slice(hash);
        id.length = hash.len() as u8;
        id
    }

    /// Returns the number of hexadecimal digits.
    pub(super) fn digits(&self) -> usize {
        usize::from(self.length) * 2
    }

    /// Returns its first 16 digits as a number.
    pub(super) fn number(&self) -> u64 {
        self.hash
            .first_chunk()
            .map_or(0, |first| u64::from_be_bytes(*first))
    }
}

impl Display for ObjectId {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str(&treekeeper_model::hex(&self.hash[..usize::from(self.length)]))
    }
}

/// Returns whether the bytes are those of the object of this type that has the id.
pub(super) fn is_object(kind: &str, id: &ObjectId, bytes: &[u8]) -> bool {
    let mut found = BlobId::of_object(kind, id.digits(), bytes.len());
    found.take(bytes);
    found.finish() == *id
}

/// The id of a blob whose bytes arrive in chunks.
pub(crate) struct BlobId(Algorithm);

enum Algorithm {
    Sha1(Sha1),
    Sha256(Sha256),
}

impl BlobId {
    /// Starts a blob of `bytes` bytes, in a repository whose ids have `digits` digits (40: SHA-1, 64:
    /// SHA-256).
    pub(crate) fn new(digits: usize, bytes: usize) -> BlobId {
        BlobId::of_object("blob", digits, bytes)
    }

    fn of_object(kind: &str, digits: usize, bytes: usize) -> BlobId {
        let mut id = BlobId(match digits {
            64 => Algorithm::Sha256(Sha256::default()),
            _ => Algorithm::Sha1(Sha1::default()),
        });
        id.take(format!("{kind} {bytes}\0").as_bytes());
        id
    }

    /// Adds the next bytes.
    pub(crate) fn take(&mut self, bytes: &[u8]) {
        match &mut self.0 {
            Algorithm::Sha1(hash) => hash.update(bytes),
            Algorithm::Sha256(hash) => hash.update(bytes),
        }
    }

    /// Returns the id.
    pub(crate) fn finish(self) -> ObjectId {
        match self.0 {
            Algorithm::Sha1(hash) => ObjectId::of(&hash.finalize()),
            Algorithm::Sha256(hash) => ObjectId::of(&hash.finalize()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(digits: usize, chunks: &[&[u8]]) -> String {
        let mut id = BlobId::new(digits, chunks.iter().map(|chunk| chunk.len()).sum());
        chunks.iter().for_each(|chunk| id.take(chunk));
        let id = id.finish();
        assert_eq!(ObjectId::parse(&id.to_string()), Some(id));
        id.to_string()
    }

    #[test]
    fn object_ids_match_git_hash_object() {
        // From `git hash-object --stdin` in repositories of both formats.
        assert_eq!(id(40, &[b""]), "e69de29bb2d1d6434b8b29ae775ad8c2e48c5391");
        assert_eq!(
            id(64, &[b""]),
            "473a0f4c3be8a93681a267e3b1e9a7dcda1185436fe141f7749120a303721813"
        );
        assert_eq!(
            id(40, &[b"hel", b"lo\n"]),
            "ce013625030ba8dba906f756967f9e9ca394464a"
        );
    }

    #[test]
    fn object_id_is_independent_of_chunk_boundaries() {
        for length in 0..260 {
            let bytes: Vec<u8> = (0..length).map(|i| i as u8).collect();
            let (front, back) = bytes.split_at(bytes.len() / 3);
            for digits in [40, 64] {
                assert_eq!(id(digits, &[front, back]), id(digits, &[&bytes]), "{length}");
            }
        }
    }
}
