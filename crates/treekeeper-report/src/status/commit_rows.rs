//! The rows of `status` about the deployed commit and the branch, which fit one line each.
//!
//! A subject is cut first, and then a name. `-v` cuts nothing.

use jiff::Timestamp;
use treekeeper_model::cluster::{ClusterState, Phase};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{Revision, counted, printable};
use treekeeper_status::ClusterStatus;
use treekeeper_status::drift::Drift;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use crate::age;
use crate::cluster::reading::{Row, Rows};

/// The width of a row's text in a terminal of 80 columns.
const WIDTH: usize = 70;
/// The most columns for the user who has deployed, without the machine.
const USER_WIDTH_MAX: usize = 20;
/// A subject with fewer columns says nothing.
const SUBJECT_WIDTH_MIN: usize = 10;
const ELLIPSIS: &str = "...";

/// Returns the row that names the deployed commit, with its age and the user who has deployed it.
pub(super) fn deployed_row(
    state: &ClusterState,
    subjects: &Subjects,
    rows: Rows,
    now: Timestamp,
) -> Option<Row> {
    let name = subjects.name(state.commit.as_ref()?.as_str());
    let by = printable(&state.by);

    // While batches are being applied, the state records who began them.
    let text = match (state.phase == Phase::Clean, rows) {
        (false, Rows::All) => name,
        (false, Rows::Notable) => name_within(&name, WIDTH),
        (true, Rows::All) => format!("{name} by {by} at {}", printable(&state.at)),
        (true, Rows::Notable) => deployment_line(&name, &by, state.at.parse().ok(), now),
    };
    Some(("deployed", text.into()))
}

fn deployment_line(name: &str, by: &str, at: Option<Timestamp>, now: Timestamp) -> String {
    let when = at.map(|at| format!(", {} ago", age(at.as_millisecond(), now)));
    let origin = |by: &str| format!(" by {by}{}", when.as_deref().unwrap_or_default());

    // The machine in `USER@MACHINE` is the first part to go.
    if name.width() + origin(by).width() <= WIDTH {
        return format!("{name}{}", origin(by));
    }
    let user = by.split_once('@').map_or(by, |(user, _)| user);
    let origin = origin(&cut(user, USER_WIDTH_MAX));
    name_within(name, WIDTH - origin.width()) + &origin
}

/// Returns the row that names the branch, and says how far it is ahead and when it was fetched.
pub(super) fn branch_row(
    status: &ClusterStatus,
    subjects: &Subjects,
    rows: Rows,
    now: Timestamp,
) -> Option<Row> {
    let branch = status.branch().map(printable);
    let width = if rows == Rows::All { usize::MAX } else { WIDTH };
    let branch_width = branch.as_ref().map_or(0, |it| it.width() + ", ".len());

    let lead = branch_lead(status, subjects, width.saturating_sub(branch_width), now);
    let text = match (branch, lead) {
        (Some(branch), Some(lead)) => {
            let room = width.saturating_sub(lead.width() + ", ".len());
            format!("{}, {lead}", cut(&branch, room))
        }
        (Some(branch), None) => cut(&branch, width),
        (None, lead) => lead?,
    };
    Some(("branch", text.into()))
}

/// Returns how far the branch is ahead of the cluster and when it was fetched, in `width` columns if possible.
fn branch_lead(status: &ClusterStatus, subjects: &Subjects, width: usize, now: Timestamp) -> Option<String> {
    let Some(fetched) = status.known.git_at() else {
        let is_compared = matches!(status.drift(), Drift::Known(..));
        return is_compared.then(|| "not fetched yet (--fetch checks it)".to_owned());
    };

    let behind = status.known.git.behind?;
    let ahead = |tip: Option<&str>| match (behind, tip) {
        (0, None) => "up to date".to_owned(),
        (0, Some(tip)) => format!("at {tip}, which is not newer"),
        (commits, None) => format!("{} ahead, with the same tree", counted(commits, "commit")),
        (commits, Some(tip)) => format!("{} ahead, at {tip}", counted(commits, "commit")),
    };
    let name = next_commit(status).map(|tip| subjects.name(tip.as_str()));
    let age = age(fetched.as_millisecond(), now);

    let whole = format!(
        "{} (fetched {age} ago; --fetch refreshes)",
        ahead(name.as_deref())
    );
    if whole.width() <= width {
        return Some(whole);
    }
    let line = |tip: Option<&str>| format!("{} (fetched {age} ago)", ahead(tip));
    let room = width.saturating_sub(line(Some("")).width());
    Some(line(name.map(|name| name_within(&name, room)).as_deref()))
}

/// Returns the newest commit that the stage holds back, or else the commit that is to be deployed.
fn next_commit(status: &ClusterStatus) -> Option<&Revision> {
    let held = status.known.stage.held_back.last().map(|it| &it.commit);
    let target = if status.known.is_behind() {
        status.target()
    } else {
        None
    };
    held.or(status.known.pending_release()).or(target)
}

/// Fits `ID "SUBJECT"` into `width` columns by cutting or omitting the subject. The id always stays.
fn name_within(name: &str, width: usize) -> String {
    let Some((id, subject)) = name.split_once(' ') else {
        return name.to_owned();
    };
    let room = width.saturating_sub(id.len() + 1);
    if subject.width() <= room {
        return name.to_owned();
    }
    if room < SUBJECT_WIDTH_MIN {
        return id.to_owned();
    }
    format!("{id} {}\"", cut(subject, room - 1))
}

/// Returns the start of a text that fits `width` columns, with an ellipsis if it was cut.
fn cut(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }
    let mut kept = String::new();
    for character in text.chars() {
        if kept.width() + character.width().unwrap_or(0) + ELLIPSIS.len() > width {
            break;
        }
        kept.push(character);
    }
    kept.trim_end().to_owned() + ELLIPSIS
}

#[cfg(test)]
mod tests {
    use treekeeper_model::subjects::named_commit;

    use super::*;

    #[test]
    fn deployment_fits_one_line() {
        let now = Timestamp::from_second(720).unwrap();
        let line = |subject: &str, by: &str| {
            let name = named_commit("0123456789abcdef", Some(subject));
            let line = deployment_line(&name, by, Some(Timestamp::UNIX_EPOCH), now);
            assert!(line.width() <= WIDTH, "{line}");
            line
        };
        let long = "Raise the pool size after the load test on Friday";
        let lines = [
            line("Tune", "ada@ops-1"),
            line("Tune", "ada@ip-10-20-30-40.eu-central-1.compute.internal"),
            line(long, "ada@ops-1"),
            line(long, "a-service-account-with-a-long-name@ops-1"),
            line(&"設定".repeat(20), "ada@ops-1"),
        ];
        insta::assert_snapshot!(lines.join("\n"), @r#"
        0123456789ab "Tune" by ada@ops-1, 12m ago
        0123456789ab "Tune" by ada, 12m ago
        0123456789ab "Raise the pool size after the load t..." by ada, 12m ago
        0123456789ab "Raise the pool size..." by a-service-account..., 12m ago
        0123456789ab "設定設定設定設定設定設定設定設定設定..." by ada, 12m ago
        "#);
    }
}
