//! Distinct types for the four kinds of version: git revisions, cluster versions, data versions and zxids.

use std::fmt;

use schemars::JsonSchema;
use serde::de::{Deserializer, Error, Unexpected};
use serde::{Deserialize, Serialize};

use crate::strings::withhold::public_types;
use crate::{Fragment, Phrase, Value};

/// A git commit id: 40 or 64 lower-case hexadecimal digits.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, JsonSchema)]
#[serde(transparent)]
pub struct Revision(Box<str>);

impl<'de> Deserialize<'de> for Revision {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Revision, D::Error> {
        let text = String::deserialize(deserializer)?;
        Revision::parse(&text)
            .ok_or_else(|| D::Error::invalid_value(Unexpected::Str(&text), &"a full commit id"))
    }
}

impl Revision {
    /// The fewest digits of an abbreviated id that cannot be taken for a number or a word.
    pub const DIGITS_MIN: usize = 7;

    /// Returns the revision that `text` names, if it is a full commit id.
    pub fn parse(text: &str) -> Option<Revision> {
        let whole = matches!(text.len(), 40 | 64)
            && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        whole.then(|| Revision(text.into()))
    }

    /// Returns whether a name has the form of a commit id, which may be abbreviated as far as git allows.
    pub fn is_id(name: &str) -> bool {
        (4..=64).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_hexdigit())
    }

    /// Returns whether a name is this commit's id, or an abbreviation of it.
    pub fn has_id(&self, name: &str) -> bool {
        Revision::is_id(name) && self.as_str().starts_with(&name.to_ascii_lowercase())
    }

    /// Returns all digits.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Fragment for Revision {
    fn append_to(&self, phrase: Phrase) -> Phrase {
        phrase.then(&Phrase::commit(&self.0))
    }
}

impl Fragment for ClusterVersion {
    fn append_to(&self, phrase: Phrase) -> Phrase {
        match self.revision() {
            Some(revision) => revision.append_to(phrase),
            None => phrase.words(&self.to_string()),
        }
    }
}

impl fmt::Display for Revision {
    /// Writes all digits, or as many as the precision asks for (`{:.12}`).
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&self.0)
    }
}

/// The version that `/hosts` requires or that a host reports; compared by type and value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterVersion {
    /// JSON null: ALL STOP.
    Stop,
    /// JSON false: hosts hold, a sync continues without asking for convergence.
    Paused,
    /// A string: a commit id, `initial`, or any text that an operator wrote.
    Text(crate::Text),
    /// An integer or a floating-point number.
    Number(Value),
    /// Anything else (true, a list, an object): never a version that can be synced from.
    Invalid(Value),
}

impl ClusterVersion {
    /// Returns the version that a property's value means.
    pub fn from_value(value: &Value) -> ClusterVersion {
        match value {
            Value::Null => ClusterVersion::Stop,
            Value::Bool(false) => ClusterVersion::Paused,
            Value::String(text) => ClusterVersion::Text(text.clone()),
            Value::Int(_) | Value::BigInt(_) | Value::Float(_) => ClusterVersion::Number(value.clone()),
            Value::Bool(true) | Value::Bytes(_) | Value::Array(_) | Value::Object(_) => {
                ClusterVersion::Invalid(value.clone())
            }
        }
    }

    /// Returns the commit that this version names, if it is a full commit id.
    pub fn revision(&self) -> Option<Revision> {
        match self {
            ClusterVersion::Text(text) => Revision::parse(text.as_str()?),
            _ => None,
        }
    }

    /// Returns the short form of the version: twelve digits of a commit.
    pub fn short(&self) -> String {
        match self.revision() {
            Some(revision) => format!("{revision:.12}"),
            None => self.to_string(),
        }
    }

    /// Returns the version for people; `Display` writes None and False, as the log lines and JSON must.
    pub fn in_words(&self) -> String {
        match self {
            ClusterVersion::Stop => "stopped".to_owned(),
            ClusterVersion::Paused => "paused".to_owned(),
            version => version.to_string(),
        }
    }

    /// Returns whether this version names `revision`.
    pub fn is(&self, revision: &Revision) -> bool {
        matches!(self, ClusterVersion::Text(text) if *text == *revision.as_str())
    }
}

/// Returns a version that is only known as text, as [`ClusterVersion::short`] shows it.
pub fn short_version(text: &str) -> String {
    ClusterVersion::Text(text.into()).short()
}

/// A znode's data version from its Stat; it restarts at 0 when the znode is deleted and created again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DataVersion(pub i32);

impl DataVersion {
    /// Matches any version, for a check that only tests whether the znode exists.
    pub const ANY: DataVersion = DataVersion(-1);
}

/// A ZooKeeper transaction id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Zxid(pub i64);

public_types!(DataVersion, Revision, Zxid);

impl fmt::Display for ClusterVersion {
    /// Formats like Python's `str`, as the original's log lines do; control characters are escaped.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClusterVersion::Stop => formatter.write_str("None"),
            ClusterVersion::Paused => formatter.write_str("False"),
            ClusterVersion::Text(text) => {
                write!(formatter, "{}", crate::printable(&text.to_str_lossy()))
            }
            ClusterVersion::Number(value) | ClusterVersion::Invalid(value) => {
                formatter.write_str(&String::from_utf8_lossy(&value.to_json()))
            }
        }
    }
}
