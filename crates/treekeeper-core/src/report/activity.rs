//! What a daemon did and heard, one line each.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::model::printable;

/// What an activity is about.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum ActivityKind {
    /// A commit was deployed.
    Sync,
    /// A commit was not deployed: something else must change first.
    Refusal,
    /// Something could not be done, and may work the next time.
    Failure,
    /// The tree differs from the deployed commit in another way than before.
    Drift,
    /// Changes of others were reverted, or can't be.
    Heal,
    /// A person asked for something, or was answered.
    Order,
    /// This replica leads, or doesn't any more.
    Leader,
    /// A webhook arrived.
    Hook,
    /// Somebody was notified, or could not be.
    Notification,
    /// The configuration was read again.
    Configuration,
}

/// Something that a daemon did or heard; all of it is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Activity {
    /// Grows from one to the next, also over a restart of the daemon.
    pub id: u64,
    /// RFC 3339.
    pub at: String,
    pub kind: ActivityKind,
    /// One sentence.
    pub text: String,
    /// Who asked for it, if a person did.
    pub by: Option<String>,
    /// The id of the order that it belongs to.
    pub order: Option<String>,
    /// The commit that it is about.
    pub commit: Option<String>,
}

/// The last activities, for programs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ActivityReport {
    /// Newest last.
    pub activities: Vec<Activity>,
}

impl ActivityReport {
    /// Returns a line for each activity; `None` if there is none.
    pub fn text(&self) -> Option<String> {
        let line = |activity: &Activity| {
            let by = activity.by.as_ref().map(|by| format!(" (by {by})"));
            let by = by.unwrap_or_default();
            let (at, kind) = (&activity.at, activity.kind.into_str());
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
    fn each_activity_is_a_line() {
        let activity = |kind, text: &str, by: Option<&str>| Activity {
            id: 7,
            at: "2026-01-02T03:04:05Z".to_owned(),
            kind,
            text: text.to_owned(),
            by: by.map(str::to_owned),
            order: None,
            commit: None,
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
