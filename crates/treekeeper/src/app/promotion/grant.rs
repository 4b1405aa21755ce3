//! `approve` and `promote`: stores a person's permission in the clusters that it admits, and in their audit logs.

use futures_util::stream::{self, StreamExt};
use treekeeper_core::code::Code;
use treekeeper_core::model::{Revision, listed, quoted};
use treekeeper_core::operation::Timestamp;
use treekeeper_core::promotion::{Approval, Facts, Grant};
use treekeeper_core::report::audit::AuditEntry;
use treekeeper_core::report::conclusion::Conclusion;
use treekeeper_core::report::exit::Exit;
use treekeeper_core::report::{Line, Word, counted};

use crate::app::operate::{audit, ledger};
use crate::app::problem::Problem;
use crate::app::session::{SESSIONS_MAX, impatient};
use crate::zk::{Session, SessionOptions};

/// The shortest abbreviation of a commit id that is accepted.
pub const DIGITS_MIN: usize = 7;

/// A request to approve or promote one commit.
#[derive(Clone, Debug)]
pub struct GrantRequest {
    pub grant: Grant,
    pub stage: usize,
    pub commit: Revision,
    pub by: String,
    pub reason: Option<String>,
}

/// Refuses a promotion without a reason.
///
/// # Errors
/// A usage error.
pub fn check_reason(grant: Grant, reason: Option<&str>) -> Result<(), Problem> {
    if grant == Grant::Promote && reason.unwrap_or_default().trim().is_empty() {
        return Err(Problem::usage("a promotion requires a reason"));
    }
    Ok(())
}

/// Returns the refusal of an approval or a promotion.
pub fn refusal(message: String) -> Problem {
    Problem::refused(message)
        .with_code(Code::PROMOTION)
        .with_hint("`treekeeper fleet` shows what each stage is waiting for")
}

/// Returns the index of a stage.
///
/// # Errors
/// There is no such stage.
pub fn stage_named(stages: &[treekeeper_core::promotion::Stage], name: &str) -> Result<usize, Problem> {
    let names: Vec<&str> = stages.iter().map(|stage| &stage.name[..]).collect();
    names.iter().position(|it| *it == name).ok_or_else(|| {
        let problem = Problem::usage(format!("the configuration has no stage {}", quoted(name)));
        if names.is_empty() {
            problem
        } else {
            problem.with_hint(format!("the stages are {}", listed(&names, 10)))
        }
    })
}

/// Returns the commit of the branch with this id. Names are not accepted, since they can move after the review.
///
/// # Errors
/// A text that is no commit id, or not that of exactly one commit of the branch.
pub fn commit_named(facts: &Facts, id: &str) -> Result<Revision, Problem> {
    if id.len() < DIGITS_MIN || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(Problem::usage(format!(
            "{} is not a commit id of at least {DIGITS_MIN} digits",
            quoted(id)
        )));
    }
    facts
        .branch
        .find(&id.to_ascii_lowercase())
        .cloned()
        .ok_or_else(|| {
            Problem::absent(format!("{} does not identify a commit of the branch", quoted(id)))
                .with_code(Code::NO_REVISION)
        })
}

impl GrantRequest {
    /// Returns the approval to store.
    ///
    /// # Errors
    /// Why the commit cannot be approved or promoted.
    pub fn approval(&self, facts: &Facts) -> Result<Approval, Problem> {
        let granted = facts.approval(self.stage, (self.grant, &self.commit), &self.by, Timestamp::now());
        granted.map_err(|fault| refusal(format!("cannot {}: {fault}", self.described(facts))))
    }

    /// Stores the approval in the stage's clusters, each with its name and connection, and returns the audit entry.
    /// A refusal is recorded too.
    pub async fn carry_out(
        &self,
        facts: &Facts,
        clusters: Vec<(String, Result<SessionOptions, Problem>)>,
    ) -> AuditEntry {
        let (approval, described) = (self.approval(facts), self.described(facts));
        let action = (self.grant.into_str(), &described[..]);
        let entry = AuditEntry::new(
            &audit::new_id(),
            Timestamp::now(),
            &self.by,
            action,
            self.reason.as_deref(),
        );
        let (stage, all) = (&facts.stages[self.stage].name, clusters.len());
        let mut ended = match (&approval, self.grant) {
            (Err(refusal), _) => refusal.into(),
            (_, Grant::Approve) => {
                Conclusion::done(format!("Approved {:.12} for stage {stage}.", self.commit))
            }
            (_, Grant::Promote) => {
                Conclusion::done(format!("Promoted {:.12} to stage {stage}.", self.commit))
            }
        };
        ended.lines.splice(..0, self.warning(facts).map(Line::Warning));
        let conclude = |ended: Conclusion| {
            entry.clone().concluded(
                &Conclusion {
                    commit: Some(self.commit.to_string()),
                    ..ended
                },
                Timestamp::now(),
            )
        };
        let done = conclude(ended);
        let store = async |(name, connection): (String, Result<SessionOptions, Problem>)| {
            let stored = async { store(&impatient(connection?), approval.as_ref().ok(), &done).await };
            stored.await.err().map(|problem| format!("{name}: {problem}"))
        };
        let failures = stream::iter(clusters).map(store).buffered(SESSIONS_MAX);
        let failures: Vec<String> = failures.filter_map(std::future::ready).collect().await;
        if failures.is_empty() || approval.is_err() {
            return done;
        }
        let text = format!(
            "the request to {described} was stored in {} of {}",
            all - failures.len(),
            counted(all, "cluster")
        );
        let mut lines = vec![Line::Problem {
            word: Word::Error,
            code: None,
            text,
        }];
        lines.extend(failures.iter().map(|failure| Line::Text(format!("  {failure}"))));
        lines.push(Line::Hint(
            "the other clusters need it too: repeat the command when they are reachable".to_owned(),
        ));
        conclude(Conclusion::new(Exit::Error, lines))
    }

    /// Returns the warning that a promoted commit has failed somewhere.
    pub fn warning(&self, facts: &Facts) -> Option<String> {
        facts
            .failure_warning(&self.commit)
            .filter(|_| self.grant == Grant::Promote)
    }

    fn described(&self, facts: &Facts) -> String {
        let (commit, stage) = (&self.commit, &facts.stages[self.stage].name);
        match self.grant {
            Grant::Approve => format!("approve {commit:.12} for stage {stage}"),
            Grant::Promote => format!("promote {commit:.12} to stage {stage}"),
        }
    }
}

async fn store(
    connection: &SessionOptions,
    approval: Option<&Approval>,
    entry: &AuditEntry,
) -> Result<(), Problem> {
    let session = Session::open(connection).await?;
    let stored = async {
        if let Some(approval) = approval {
            ledger::update(&session, |ledger, _| ledger.approve(approval.clone())).await?;
        }
        audit::record_or_warn(&session, entry, &format!("action {}", entry.id)).await;
        Ok(())
    };
    let stored = stored.await;
    session.close().await;
    stored
}
