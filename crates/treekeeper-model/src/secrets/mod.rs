//! The detection, masking and redaction of secrets.

pub(super) mod ciphertext;
pub(super) mod keyed_hash;
pub(super) mod redaction;
pub mod secret;
