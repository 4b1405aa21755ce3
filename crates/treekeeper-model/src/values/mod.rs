//! The data of a znode: values, versions and their encodings.

pub(super) mod codec;
pub(super) mod data;
pub mod json_layout;
pub(super) mod key_merge;
pub mod python;
pub(super) mod shared;
pub(super) mod value;
pub(super) mod version;
