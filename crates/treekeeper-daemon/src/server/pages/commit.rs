//! A commit as every page shows it: subject, author, age and a link to the forge (`commit.html`).

use std::sync::atomic::Ordering;
use std::time::Duration;

use treekeeper_model::{printable, short_version};
use treekeeper_report::history::{CommitReport, Commits};

use crate::server::RequestContext;

/// How long a page waits for git before it shows commits by their ids alone.
const READ_MAX: Duration = Duration::from_secs(1);
/// A subject is a whole paragraph, and a list needs only its start.
const TITLE_CHARACTERS_MAX: usize = 80;

/// A commit, and its description if the mirror has it.
#[derive(Clone, Default)]
pub(super) struct Commit {
    /// Empty if there is no commit.
    pub(super) id: String,
    pub(super) known: Option<CommitReport>,
}

impl Commit {
    pub(super) fn new(id: &str, commits: &Commits) -> Commit {
        Commit {
            id: printable(id).into_owned(),
            known: commits.get(id).cloned(),
        }
    }

    /// Reads the description of one commit from the mirror; an empty id stands for no commit.
    pub(super) async fn read(context: &RequestContext, id: &str) -> Commit {
        if id.is_empty() {
            return Commit::default();
        }
        Commit::new(id, &read(context, vec![id.to_owned()]).await)
    }

    pub(super) fn short(&self) -> String {
        short_version(&self.id)
    }

    /// Returns the start of the subject, or the short id if the subject is unknown or empty.
    pub(super) fn title(&self) -> String {
        let subject = self.known.as_ref().map_or("", |known| &known.subject);
        if subject.is_empty() {
            return self.short();
        }
        treekeeper_model::abridged(subject, TITLE_CHARACTERS_MAX, 0)
            .trim_end()
            .to_owned()
    }

    /// Returns the author's name without the email address.
    pub(super) fn author(&self) -> &str {
        self.known.as_ref().map_or("", CommitReport::author_name)
    }
}

/// Reads the descriptions of commits from the mirror; returns none if that takes too long.
pub(super) async fn read(context: &RequestContext, ids: Vec<String>) -> Commits {
    let commits = tokio::time::timeout(READ_MAX, context.reader().commits(ids)).await;
    context.is_outdated.fetch_or(commits.is_err(), Ordering::Relaxed);
    commits.unwrap_or_default()
}
