//! The results of checking the prerequisites of a sync, one line each, with the fix.

use schemars::JsonSchema;
use serde::Serialize;
use strum::IntoStaticStr;
use treekeeper_model::{Phrase, counted};

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Level {
    Ok,
    /// The subject works, but not as it should, or its state is unknown.
    Warning,
    /// Syncs fail, or will.
    Fail,
}

/// The result of one check; all fields are safe to print.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Finding {
    /// The subject of the check.
    pub subject: &'static str,
    pub level: Level,
    pub text: String,
    pub fix: Option<Phrase>,
}

impl Finding {
    /// Returns the finding of a check that passed.
    pub fn ok(subject: &'static str, text: impl Into<String>) -> Finding {
        Finding {
            subject,
            level: Level::Ok,
            text: text.into(),
            fix: None,
        }
    }

    /// Returns a warning with its fix.
    pub fn warning(subject: &'static str, text: impl Into<String>, fix: impl Into<Phrase>) -> Finding {
        Finding {
            subject,
            level: Level::Warning,
            text: text.into(),
            fix: Some(fix.into()),
        }
    }

    /// Returns a failure with its fix.
    pub fn fail(subject: &'static str, text: impl Into<String>, fix: impl Into<Phrase>) -> Finding {
        Finding {
            level: Level::Fail,
            ..Finding::warning(subject, text, fix)
        }
    }
}

/// The findings of all checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FindingsReport {
    /// Whether no check failed.
    pub well: bool,
    /// In the order of the checks.
    pub findings: Vec<Finding>,
}

impl FindingsReport {
    /// Returns the report of these findings.
    pub fn of(findings: Vec<Finding>) -> FindingsReport {
        FindingsReport {
            well: findings.iter().all(|finding| finding.level != Level::Fail),
            findings,
        }
    }

    /// Returns the counts by level, as a sentence.
    pub fn sum(&self) -> String {
        let count = |level| {
            let of_level = self.findings.iter().filter(|finding| finding.level == level);
            of_level.count()
        };
        match (count(Level::Warning), count(Level::Fail)) {
            (0, 0) => "All checks passed.".to_owned(),
            (warnings, failures) => format!(
                "{} ok, {}, {}.",
                count(Level::Ok),
                counted(warnings, "warning"),
                counted(failures, "failure")
            ),
        }
    }
}
