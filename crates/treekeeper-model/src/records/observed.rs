//! The result of reading a stored record: its value, or why that is unknown.
//!
//! [`Observed`] must never get a `Default`: a record that could not be read would then pass for an empty one.

use std::fmt;

use serde::de::DeserializeOwned;

use crate::{NAMED_BRIEF_MAX, Withhold, ZnodePath, listed, printable};

/// A stored record as it was read. An absent znode is a known value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Observed<T> {
    Known(T),
    Unreadable {
        fault: RecordFault,
        /// The value of an earlier read, or the part that is certain. It can add restrictions, but never lift one.
        partial: Option<T>,
    },
}

impl<T: Withhold> Withhold for Observed<T> {
    fn withhold(&mut self) {
        match self {
            Observed::Known(value) => value.withhold(),
            Observed::Unreadable { partial, .. } => partial.withhold(),
        }
    }
}

/// The reason why a record is unknown although a server has answered; `Display` is safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordFault {
    /// The znode's ACL forbids reading it.
    Denied(ZnodePath),
    /// The znode's data cannot be parsed, for this reason.
    Damaged(ZnodePath, String),
}

impl<T> Observed<T> {
    /// Returns the value.
    ///
    /// # Errors
    /// Returns the fault of an unreadable record.
    pub fn known(&self) -> Result<&T, &RecordFault> {
        match self {
            Observed::Known(value) => Ok(value),
            Observed::Unreadable { fault, .. } => Err(fault),
        }
    }

    /// Returns the fault of an unreadable record.
    pub fn fault(&self) -> Option<&RecordFault> {
        self.known().err()
    }

    /// Returns the value, or as much as is known of an unreadable record.
    pub fn partial(&self) -> Option<&T> {
        match self {
            Observed::Known(value) => Some(value),
            Observed::Unreadable { partial, .. } => partial.as_ref(),
        }
    }

    /// Converts the value, and keeps the fault.
    pub fn map<U>(&self, convert: impl FnOnce(&T) -> U) -> Observed<U> {
        match self {
            Observed::Known(value) => Observed::Known(convert(value)),
            Observed::Unreadable { fault, partial } => Observed::Unreadable {
                fault: fault.clone(),
                partial: partial.as_ref().map(convert),
            },
        }
    }
}

impl<T: Clone> Observed<T> {
    /// Keeps the value of an earlier read if the record has become unreadable.
    pub fn remember(&mut self, earlier: &Observed<T>) {
        if let Observed::Unreadable {
            partial: partial @ None,
            ..
        } = self
        {
            *partial = earlier.partial().cloned();
        }
    }
}

impl<T: DeserializeOwned> Observed<T> {
    /// Parses the JSON of the record at `path`.
    pub fn parse(path: &str, data: &[u8]) -> Observed<T> {
        match serde_json::from_slice(data) {
            Ok(value) => Observed::Known(value),
            Err(error) => RecordFault::damaged(path, error).into(),
        }
    }
}

impl<T> From<RecordFault> for Observed<T> {
    fn from(fault: RecordFault) -> Observed<T> {
        Observed::Unreadable { fault, partial: None }
    }
}

impl RecordFault {
    /// Returns the fault of a znode whose ACL forbids reading it.
    pub fn denied(path: &str) -> RecordFault {
        RecordFault::Denied(ZnodePath::spelled(path))
    }

    /// Returns the fault of a znode whose data cannot be parsed.
    pub fn damaged(path: &str, reason: impl fmt::Display) -> RecordFault {
        RecordFault::Damaged(ZnodePath::spelled(path), reason.to_string())
    }

    /// Returns the znode.
    pub fn path(&self) -> &ZnodePath {
        match self {
            RecordFault::Denied(path) | RecordFault::Damaged(path, _) => path,
        }
    }

    /// Returns whether an ACL is the cause.
    pub fn is_denied(&self) -> bool {
        matches!(self, RecordFault::Denied(_))
    }

    /// Returns the message in the form `cannot read PATH: REASON`, also for a denial; safe to print.
    pub fn failed_read(&self) -> String {
        let reason = match self {
            RecordFault::Denied(_) => "permission denied",
            RecordFault::Damaged(_, reason) => reason,
        };
        printable(&format!("cannot read {}: {reason}", self.path())).into_owned()
    }

    /// Returns one phrase that names the denied znodes, or else the first damaged one; safe to print.
    pub fn summary(faults: &[&RecordFault]) -> Option<String> {
        let denied = faults.iter().filter(|fault| fault.is_denied());
        let mut denied: Vec<&ZnodePath> = denied.map(|fault| fault.path()).collect();
        if denied.is_empty() {
            return faults.first().map(|fault| fault.failed_read());
        }

        // Many hosts can link to the same znode.
        denied.sort();
        denied.dedup();
        Some(format!(
            "no permission to read {}",
            printable(&listed(&denied, NAMED_BRIEF_MAX))
        ))
    }
}

impl fmt::Display for RecordFault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&RecordFault::summary(&[self]).unwrap_or_default())
    }
}
