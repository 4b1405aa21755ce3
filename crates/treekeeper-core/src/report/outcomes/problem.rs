//! The output of a problem, and the problems whose hints name commands.

use treekeeper_model::RecordFault;
use treekeeper_model::cluster::ROLLOUT_PATH;
use treekeeper_model::code::Code;
use treekeeper_model::follow_up::{FAILURES_PATH, OWED_PREFIX};
use treekeeper_model::pauses::PAUSES_PATH;
use treekeeper_model::reindex::REINDEX_PATH;
use treekeeper_model::rewind::REWIND_PATH;
use treekeeper_model::safeguards::SAFEGUARDS_PATH;
use treekeeper_model::skipped::SKIPPED_PATH;
use treekeeper_sync::action::{Action, RollbackBody, SyncBody};
use treekeeper_sync::operation::Failure;
use treekeeper_sync::reconciler::HEALS_PATH;
use treekeeper_sync::reconciler::election::RELEASE;
use treekeeper_sync::remedies::{Command, sentences};

use crate::outcome::OutcomeWord;
use crate::outcome::exit::Exit;
use crate::problem::{Kind, Problem};
use crate::promotion::LEDGER_PATH;
use crate::report::conclusion::Conclusion;
use crate::report::hint::Invocation;
use crate::report::line::{Word, of_failure};
use crate::report::reply::{Messages, Reply};

impl Problem {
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

    /// Returns the problem as JSON output.
    pub fn reply(&self) -> Reply<Messages> {
        self.reply_for(&Invocation::default())
    }

    /// Returns the problem as JSON output, with a reader's options in its hints.
    pub fn reply_for(&self, reader: &Invocation) -> Reply<Messages> {
        let outcome = match self.kind {
            Kind::Error | Kind::Absent | Kind::Denied => OutcomeWord::Failed,
            Kind::Usage => OutcomeWord::Usage,
            Kind::Refused | Kind::Stopped => OutcomeWord::Refused,
            Kind::Busy => OutcomeWord::LockHeld,
            Kind::Unknown => OutcomeWord::Unknown,
        };
        let messages = Messages {
            reasons: vec![self.message().to_owned()],
            hints: sentences(self.remedies(), Command::Sync)
                .iter()
                .map(|hint| reader.complete(hint).to_string())
                .collect(),
            ..Messages::default()
        };
        Reply::new(outcome, self.code().into_iter().collect(), messages)
    }
}

impl From<Kind> for Exit {
    fn from(kind: Kind) -> Exit {
        match kind {
            Kind::Error | Kind::Absent | Kind::Denied => Exit::Error,
            Kind::Usage => Exit::Usage,
            Kind::Refused => Exit::Refused,
            Kind::Stopped => Exit::Stopped,
            Kind::Busy => Exit::LockHeld,
            Kind::Unknown => Exit::Unknown,
        }
    }
}

impl From<&Problem> for Conclusion {
    fn from(problem: &Problem) -> Conclusion {
        let word = match problem.kind {
            Kind::Refused | Kind::Stopped => Word::Refused,
            _ => Word::Error,
        };
        Conclusion::new(
            problem.kind.into(),
            of_failure(word, &problem.failure, Command::Sync),
        )
    }
}

impl From<&RecordFault> for Problem {
    /// Describes a record that cannot be read, with a hint on how to recover and what that loses.
    fn from(fault: &RecordFault) -> Problem {
        if fault.is_denied() {
            return Problem::of(Kind::Denied, Failure::new(fault.to_string()))
                .with_code(Code::DENIED)
                .with_hint("grant read permission to treekeeper's identity");
        }

        let hint = match fault.path().as_str() {
            LEDGER_PATH => {
                format!("delete {LEDGER_PATH}; the cluster then loses its verdicts and approvals")
            }
            PAUSES_PATH => format!(
                "commit any hotfix, then delete {PAUSES_PATH}; the cluster loses all pauses and the stops \
                 that it stores for unreachable clusters"
            ),
            HEALS_PATH => {
                format!("delete {HEALS_PATH}; self-healing then loses its record of contested znodes")
            }
            REWIND_PATH => {
                format!("delete {REWIND_PATH}; a daemon may then pause syncs, as it does after a restore")
            }
            SAFEGUARDS_PATH => format!(
                "delete {SAFEGUARDS_PATH}; the daemon or the next sync then records its own safeguards"
            ),
            ROLLOUT_PATH => format!(
                "delete {ROLLOUT_PATH}; hosts then deploy the cluster version without waiting for canaries"
            ),
            SKIPPED_PATH => {
                format!("delete {SKIPPED_PATH}, then reload the collections once all replicas are active")
            }
            REINDEX_PATH => {
                format!("delete {REINDEX_PATH}; the cluster then loses its record of owed reindexes")
            }
            FAILURES_PATH => {
                format!("delete {FAILURES_PATH}; the cluster then loses its record of failed reloads")
            }
            path if path.starts_with(OWED_PREFIX) => {
                "use the treekeeper release that wrote the znode, or sync with `--drop-reload`".to_owned()
            }
            // Any other record is taken to be the znode of a host.
            _ => "restart the host's agent, or delete the znode".to_owned(),
        };
        Problem::error(fault.to_string())
            .with_code(Code::SERVER_REFUSED)
            .with_hint(hint)
    }
}
