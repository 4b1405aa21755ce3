//! The options that several modules share.

pub(super) mod choices;
pub(super) mod intent;
pub(super) mod layers;
