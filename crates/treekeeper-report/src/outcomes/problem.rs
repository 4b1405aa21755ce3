//! The output of a problem, and the problems whose hints name commands.

use treekeeper_model::Problem;
use treekeeper_model::problem::Kind;
use treekeeper_reconciler::election::RELEASE;
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_sync::action::{Action, RollbackBody, SyncBody};
use treekeeper_sync::remedies::{Command, sentences};

use crate::conclusion::Conclusion;
use crate::hint::Invocation;
use crate::line::{Line, Word, of_failure};
use crate::reply::{Messages, Reply};

/// Returns the refusal to queue an action for a leader of another release, with the command that needs no leader.
pub fn other_release(mut action: Action, section: Option<&str>) -> Problem {
    // The command must name the commit that was reviewed or resolved.
    match &mut action {
        Action::Sync(SyncBody {
            commit: Some(commit),
            revision,
            ..
        }) => *revision = Some(commit.to_string()),
        Action::Rollback(RollbackBody {
            commit: Some(commit),
            target,
            ..
        }) => *target = commit.to_string(),
        _ => {}
    }

    let mut problem = Problem::refused(format!(
        "the action was not queued: the leader runs another release than this replica ({RELEASE})"
    ));
    if let Some(command) = action.command_line() {
        // The command is plain text, since the reader's options would send it to this replica again.
        let command = section
            .map(Invocation::of_cluster)
            .unwrap_or_default()
            .command(&command);
        problem = problem.with_hint(format!(
            "run `{command}` without --server, on a machine with the daemon's configuration"
        ));
    }
    problem.with_hint("upgrade all replicas to the same release, and then try again")
}

/// Returns the refusal of a forced action that is older than the stop that it would override.
pub fn stopped_later() -> Problem {
    Problem::stopped(
        "ALL STOP was raised after this action was requested, so the force option does not override the \
         stop",
    )
    .with_hint("check `treekeeper status`, then repeat the action")
}

/// Returns the usage error of a repair that is asked to keep drift.
pub fn repair_must_overwrite() -> Problem {
    Problem::usage("--repair overwrites drift, so --on-drift must be `overwrite`")
}

/// Returns a problem as JSON output, with a reader's options in its hints.
pub fn problem_reply(problem: &Problem, reader: &Invocation) -> Reply<Messages> {
    let outcome = match problem.kind {
        Kind::Error | Kind::Absent | Kind::Denied => OutcomeWord::Failed,
        Kind::Usage => OutcomeWord::Usage,
        Kind::Refused | Kind::Stopped => OutcomeWord::Refused,
        Kind::Busy => OutcomeWord::LockHeld,
        Kind::Unknown => OutcomeWord::Unknown,
    };
    let messages = Messages {
        reasons: vec![problem.message().to_owned()],
        hints: sentences(problem.remedies(), Command::Sync)
            .iter()
            .map(|hint| reader.complete(hint).to_string())
            .collect(),
        ..Messages::default()
    };
    Reply::new(outcome, problem.code().into_iter().collect(), messages)
}

/// Returns the error or refusal of a command, and its hint.
pub fn lines(problem: &Problem, command: Command) -> Vec<Line> {
    let word = match problem.kind {
        Kind::Refused | Kind::Stopped => Word::Refused,
        Kind::Error | Kind::Absent | Kind::Denied | Kind::Unknown | Kind::Usage | Kind::Busy => Word::Error,
    };
    of_failure(word, problem.failure(), command)
}

impl From<&Problem> for Conclusion {
    fn from(problem: &Problem) -> Conclusion {
        Conclusion::new(problem.kind.into(), lines(problem, Command::Sync))
    }
}
