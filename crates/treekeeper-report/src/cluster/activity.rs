//! The activity log of a daemon, with one line for each event.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use treekeeper_model::{Phrase, printable};

/// The kind of an activity.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum ActivityKind {
    /// A commit was deployed.
    Sync,
    /// A sync was refused until a blocker is resolved.
    Refusal,
    /// An operation failed, and a retry may succeed.
    Failure,
    /// The drift from the deployed commit has changed.
    Drift,
    /// Drift was reverted, or cannot be reverted.
    Heal,
    /// An action was requested or has finished.
    Order,
    /// This replica gained or lost the leadership.
    Leader,
    /// A webhook arrived.
    Hook,
    /// A notification was sent, or could not be sent.
    Notification,
    /// The configuration was read again.
    Configuration,
}

/// An entry in a daemon's activity log; all fields are safe to print.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Activity {
    /// Increases with each activity, even across restarts of the daemon.
    pub id: u64,
    /// RFC 3339.
    pub at: String,
    pub kind: ActivityKind,
    /// One sentence.
    pub text: Phrase,
    /// The requester, if an operator caused the activity.
    pub by: Option<String>,
    /// The id of the related action.
    pub order: Option<String>,
    /// The related commit.
    pub commit: Option<String>,
    /// Whether a drift activity says that no drift is left.
    #[serde(skip)]
    pub is_resolved: bool,
}

/// The recent activities, as JSON output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ActivityReport {
    /// Newest last.
    pub activities: Vec<Activity>,
}

impl Activity {
    /// Returns an activity that no operator requested. It gets its id and time when it is recorded.
    pub fn new(kind: ActivityKind, text: impl Into<Phrase>) -> Activity {
        Activity {
            id: 0,
            at: String::new(),
            kind,
            text: text.into(),
            by: None,
            order: None,
            commit: None,
            is_resolved: false,
        }
    }
}

impl ActivityReport {
    /// Returns a line for each activity; `None` if there is none.
    pub fn text(&self) -> Option<String> {
        let line = |activity: &Activity| {
            let by = activity.by.as_ref().map(|by| format!(" (by {by})"));
            let by = by.unwrap_or_default();
            let at = &activity.at;
            let kind = activity.kind.into_str();
            let line = format!("{at}  {kind:<13}  {}{by}", activity.text);
            printable(&line).into_owned() + "\n"
        };
        (!self.activities.is_empty()).then(|| self.activities.iter().map(line).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_activity_is_rendered_as_one_line() {
        let activity = |kind, text: &str, by: Option<&str>| Activity {
            id: 7,
            at: "2026-01-02T03:04:05Z".to_owned(),
            kind,
            text: text.to_owned().into(),
            by: by.map(str::to_owned),
            order: None,
            commit: None,
            is_resolved: false,
        };
        let mut report = ActivityReport {
            activities: Vec::new(),
        };
        assert_eq!(report.text(), None);
        report.activities = vec![
            activity(ActivityKind::Sync, "Deployed feed1234feed.", None),
            activity(ActivityKind::Order, "stop\u{1b}[2J", Some("jim")),
        ];
        insta::assert_snapshot!(report.text().unwrap(), @"
        2026-01-02T03:04:05Z  sync           Deployed feed1234feed.
        2026-01-02T03:04:05Z  order          stop\\u{1b}[2J (by jim)
        ");
        let json = serde_json::to_string(&report).unwrap();
        assert_eq!(serde_json::from_str::<ActivityReport>(&json).unwrap(), report);
    }
}
