//! The free text that explains an action or a hold. It is always short, so that it cannot make a record too large.

use std::fmt;
use std::ops::Deref;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use crate::abridged;

/// The maximum number of characters in a reason.
const CHARACTERS_MAX: usize = 1_000;

/// A reason with its secrets masked. A long one loses its middle, also when it is read from a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(transparent)]
#[schemars(inline, description = "")]
pub struct Reason(String);

impl Reason {
    /// Returns the reason for a text whose secrets are masked already. For any other text, call `masked_reason`.
    pub fn of_masked(text: String) -> Reason {
        Reason(text).shortened(CHARACTERS_MAX)
    }

    /// Returns the reason with at most this many characters, which must be at least 20.
    pub(crate) fn shortened(self, characters_max: usize) -> Reason {
        const GAP: usize = " ... ".len();

        let tail = characters_max / 4;
        Reason(abridged(&self.0, characters_max - GAP - tail, tail))
    }
}

impl<'de> Deserialize<'de> for Reason {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Reason, D::Error> {
        Ok(Reason::of_masked(String::deserialize(deserializer)?))
    }
}

impl Deref for Reason {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_reason_keeps_its_start_and_its_end() {
        let longest = "é".repeat(CHARACTERS_MAX);
        assert_eq!(*Reason::of_masked(longest.to_string()), longest);

        let text = format!("start{}end", "é".repeat(100_000));
        let reason = Reason::of_masked(text.to_string());
        assert_eq!(reason.chars().count(), CHARACTERS_MAX);
        assert!(reason.starts_with("start") && reason.ends_with("end"));
        assert_eq!(Reason::of_masked(reason.to_string()), reason);
        assert_eq!(serde_json::from_value::<Reason>(text.into()).unwrap(), reason);
    }
}
