//! Short keyed hashes, to compare values that must not be shown.
//!
//! HMAC-SHA256 (RFC 2104) under a random key, cut to 64 bits. A hash reveals nothing without its key; with
//! it, a weak secret can be guessed, so a file that holds both must be kept private.

use hmac::{Hmac, Mac};
use sha2::Sha256;
use treekeeper_model::{from_hex, hex};

/// A key, made at random for one run or one file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct HashKey([u8; 16]);

impl std::fmt::Debug for HashKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("HashKey(..)")
    }
}

impl HashKey {
    /// Returns the key of 128 random bits.
    pub fn new(random: [u8; 16]) -> HashKey {
        HashKey(random)
    }

    /// Reads 32 hexadecimal digits.
    pub fn parse(text: &str) -> Option<HashKey> {
        let key = from_hex(text.as_bytes())?.try_into().ok()?;
        Some(HashKey(key))
    }

    /// Returns the key as 32 hexadecimal digits.
    pub fn hex(&self) -> String {
        hex(&self.0)
    }

    /// Returns the first 16 hexadecimal digits of the keyed hash of `bytes`.
    pub fn short(&self, bytes: &[u8]) -> String {
        hex(&self.hash(bytes)[..8])
    }

    fn hash(&self, bytes: &[u8]) -> [u8; 32] {
        hmac(&self.0, bytes)
    }
}

/// Returns the HMAC-SHA256 of `bytes`.
pub fn hmac(key: &[u8], bytes: &[u8]) -> [u8; 32] {
    let mac =
        Hmac::<Sha256>::new_from_slice(key).unwrap_or_else(|_| unreachable!("HMAC takes keys of any length"));
    mac.chain_update(bytes).finalize().into_bytes().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hmac_matches_the_rfc_4231_test_vectors() {
        let reported = |key: &[u8], text: &str| hex(&hmac(key, text.as_bytes()));
        assert_eq!(
            reported(&[0x0b; 20], "Hi There"),
            "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7"
        );
        assert_eq!(
            reported(b"Jefe", "what do ya want for nothing?"),
            "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"
        );
    }

    #[test]
    fn hash_key_round_trips_through_hex() {
        let key = HashKey::new([7; 16]);
        assert_eq!(HashKey::parse(&key.hex()), Some(key));
        assert_eq!(key.short(b"x").len(), 16);
        assert_ne!(key.short(b"x"), HashKey::new([8; 16]).short(b"x"));
        for wrong in [
            "",
            "07",
            "zz070707070707070707070707070707",
            "é707070707070707070707070707070",
        ] {
            assert_eq!(HashKey::parse(wrong), None, "{wrong}");
        }
        assert_eq!(format!("{key:?}"), "HashKey(..)");
    }
}
