//! `approve`, `promote`, `reject` and `retry`: stores a person's decision in the clusters of its stages, and in their audit logs.

use futures_util::stream::{self, StreamExt};
use treekeeper_model::code::Code;
use treekeeper_model::problem::Kind;
use treekeeper_model::{Failure, Phrase, Problem, Revision, counted, listed, phrase, quoted};
use treekeeper_promotion::{ClusterBlocker, CommitAction, CommitRequest, Facts, LedgerChange, Member, Stage};
use treekeeper_report::Line;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_secrets::masked_reason;
use treekeeper_session::short_lived::{SESSIONS_MAX, with_short_connect_timeout};
use treekeeper_session::{Session, SessionOptions};
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;
use treekeeper_sync::operation::Timestamp;

use crate::operate::{audit, ledger};

/// An action on a commit, as it was requested.
#[derive(Clone, Copy, Debug)]
pub struct UnresolvedCommitRequest<'a> {
    pub action: CommitAction,
    pub stage: Option<&'a str>,
    /// A commit id, which may be abbreviated.
    pub commit: &'a str,
}

impl UnresolvedCommitRequest<'_> {
    /// Returns the parts of an action that is about a commit instead of a cluster.
    pub fn of(action: &Action) -> Option<UnresolvedCommitRequest<'_>> {
        let (action, stage, commit) = match action {
            Action::Approve(body) => (CommitAction::Approve, Some(&body.stage[..]), &body.commit),
            Action::Promote(body) => (CommitAction::Promote, Some(&body.stage[..]), &body.commit),
            Action::Reject(body) => (CommitAction::Reject, body.stage.as_deref(), &body.commit),
            Action::Retry(body) => (CommitAction::Retry, body.stage.as_deref(), &body.commit),
            _ => return None,
        };
        Some(UnresolvedCommitRequest {
            action,
            stage,
            commit,
        })
    }

    /// Returns the request, with its stage and its commit looked up.
    ///
    /// # Errors
    /// Fails if there are no stages, or the stage or commit is unknown.
    pub fn resolved(self, facts: &Facts, by: &str, reason: Option<&str>) -> Result<CommitRequest, Problem> {
        let stage = optional_stage(&facts.stages, self.stage)?;
        check_stages(&facts.stages)?;
        Ok(CommitRequest {
            action: self.action,
            stage,
            commit: commit_named(facts, self.commit)?,
            by: by.to_owned(),
            reason: reason.map(masked_reason),
        })
    }
}

/// Refuses a promotion without a reason.
///
/// # Errors
/// Returns a usage error.
pub fn check_reason(action: CommitAction, reason: Option<&str>) -> Result<(), Problem> {
    if action == CommitAction::Promote && reason.unwrap_or_default().trim().is_empty() {
        return Err(Problem::usage("a promotion requires a reason"));
    }
    Ok(())
}

/// Refuses a configuration without stages.
///
/// # Errors
/// Returns a usage error.
pub fn check_stages(stages: &[Stage]) -> Result<(), Problem> {
    if stages.is_empty() {
        let hint = "without stages, `treekeeper sync --wait` waits for a commit";
        return Err(Problem::usage("the configuration has no stages").with_hint(hint));
    }
    Ok(())
}

/// Returns the refusal of an action on a commit.
pub fn refusal(message: Phrase) -> Problem {
    Problem::of(Kind::Refused, Failure::of_phrase(message))
        .with_code(Code::PROMOTION)
        .with_hint("`treekeeper fleet` shows what each stage is waiting for")
}

/// Returns the index of a stage.
///
/// # Errors
/// There is no such stage, or it is hidden. A reader from whom any stage is hidden gets the same error for both.
pub fn stage_named(stages: &[Stage], name: &str) -> Result<usize, Problem> {
    let is_named = |stage: &Stage| stage.name == name && !stage.is_hidden;
    if let Some(index) = stages.iter().position(is_named) {
        return Ok(index);
    }

    let shown = stages.iter().filter(|stage| !stage.is_hidden);
    let names: Vec<&str> = shown.map(|stage| &stage.name[..]).collect();
    if names.len() < stages.len() {
        let message = format!("you have access only to these stages: {}", names.join(", "));
        return Err(Problem::of(Kind::Denied, Failure::new(message)));
    }

    let problem = Problem::usage(format!("the configuration has no stage {}", quoted(name)));
    if names.is_empty() {
        return Err(problem);
    }
    Err(problem.with_hint(format!("the stages are {}", listed(&names, 10))))
}

/// Returns the index of a stage, if one is named.
///
/// # Errors
/// See [`stage_named`].
pub fn optional_stage(stages: &[Stage], name: Option<&str>) -> Result<Option<usize>, Problem> {
    name.map(|name| stage_named(stages, name)).transpose()
}

/// Returns the commit of the branch with this id. Names are not accepted, since they can move after the review.
///
/// # Errors
/// Fails if the text is not a commit id, or does not match exactly one commit of the branch.
pub fn commit_named(facts: &Facts, id: &str) -> Result<Revision, Problem> {
    check_commit_id(id)?;
    facts
        .branch
        .find(&id.to_ascii_lowercase())
        .cloned()
        .ok_or_else(|| {
            Problem::absent(format!("{} does not identify a commit on the branch", quoted(id)))
                .with_code(Code::NO_REVISION)
        })
}

/// Refuses a text that is no commit id, or too short an abbreviation.
///
/// # Errors
/// Returns a usage error.
pub fn check_commit_id(id: &str) -> Result<(), Problem> {
    if id.len() < Revision::DIGITS_MIN || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(Problem::usage(format!(
            "{} is not a commit id of at least {} digits",
            quoted(id),
            Revision::DIGITS_MIN
        )));
    }
    Ok(())
}

/// Returns the decision that the clusters store for a request.
///
/// # Errors
/// Fails with the reason if the request is refused.
pub fn ruling(request: &CommitRequest, facts: &Facts) -> Result<LedgerChange, Problem> {
    let ruling = facts.ruling(request, Timestamp::now());
    ruling.map_err(|fault| {
        let why = facts.hidden_names().phrase(&fault.phrase());
        refusal(phrase!("cannot {}: {}", described(request, facts), why))
    })
}

/// Returns the clusters that store the result of a request.
pub(crate) fn concerned<'a>(
    request: &CommitRequest,
    facts: &'a Facts,
) -> impl Iterator<Item = &'a Member> + use<'a> {
    facts
        .stages_of(request)
        .into_iter()
        .flat_map(|stage| facts.members_of(stage))
}

/// Stores the result of a request in its clusters, and returns the audit entry. A refusal is recorded too.
///
/// `note` gets the outcome in each cluster as soon as that is known.
pub async fn store_decision(
    id: &str,
    request: &CommitRequest,
    facts: &Facts,
    connection: impl Fn(&str) -> Result<SessionOptions, Problem>,
    note: impl Fn(&str, &AuditEntry),
) -> AuditEntry {
    // The ruling is the change to each cluster's ledger, or the reason for refusing the request.
    let ruling = ruling(request, facts);
    let described = described(request, facts);
    let entry = AuditEntry::new(
        id,
        Timestamp::now(),
        &request.by,
        request.action.into_str(),
        &described,
        request.reason.as_deref(),
    );
    let conclude = |ended: Conclusion| {
        let commit = Some(request.commit.clone());
        entry
            .clone()
            .concluded(&Conclusion { commit, ..ended }, Timestamp::now())
    };
    let done = conclude(match &ruling {
        Ok(_) => Conclusion::new(Exit::Done, success(request, facts)),
        Err(refusal) => refusal.into(),
    });

    let store = async |Member { name, .. }: &Member| {
        let stored = async {
            store(
                name,
                &with_short_connect_timeout(connection(name)?),
                ruling.as_ref().ok(),
                &done,
            )
            .await
        };
        let problem = stored.await.err();
        note(
            name,
            &problem
                .as_ref()
                .map_or_else(|| done.clone(), |problem| conclude(problem.into())),
        );
        problem.map(|problem| format!("{name}: {problem}"))
    };
    let failures = stream::iter(concerned(request, facts))
        .map(store)
        .buffered(SESSIONS_MAX);
    let failures: Vec<String> = failures.filter_map(std::future::ready).collect().await;
    // A refusal changes no ledger, so it remains the result even if a cluster could not record it.
    if failures.is_empty() || ruling.is_err() {
        return done;
    }

    let all = concerned(request, facts).count();
    let text = format!(
        "the request to {described} was stored in {} of {}",
        all - failures.len(),
        counted(all, "cluster")
    );
    let mut lines = vec![Line::error(text)];
    lines.extend(failures.iter().map(|failure| Line::Text(format!("  {failure}"))));
    lines.push(Line::hint(
        "repeat the command when the remaining clusters are reachable, so that they also store the request",
    ));
    conclude(Conclusion::new(Exit::Error, lines))
}

/// Returns the warnings for an action: an earlier stage owes a reindex, a promoted commit has failed, or a rejected
/// commit stays deployed or has newer commits on top.
pub fn warnings(request: &CommitRequest, facts: &Facts) -> Vec<Phrase> {
    let commit = &request.commit;
    let reindexes = request
        .stage
        .into_iter()
        .flat_map(|stage| facts.reindex_warnings(stage));
    let mut warnings = Vec::new();

    match request.action {
        CommitAction::Promote => {
            warnings.extend(facts.failure_warning(commit));
            warnings.extend(idle_promotion(request, facts).map(Phrase::from));
            warnings.extend(reindexes);
        }
        CommitAction::Reject => {
            let having = facts.members.iter().filter(|it| it.current() == Some(commit));
            let having: Vec<&str> = having.map(|it| &it.name[..]).collect();
            if !having.is_empty() {
                warnings.push(phrase!(
                    "the commit remains deployed in {} until it is rolled back or replaced by a newer commit",
                    Phrase::clusters(&having)
                ));
            }

            let newer_count = facts.branch.after(commit).len();
            if newer_count > 0 {
                warnings.push(phrase!(
                    "the branch has {}; later commits still include the rejected change unless you revert it",
                    counted(newer_count, "newer commit")
                ));
            }
        }
        CommitAction::Approve => warnings.extend(reindexes),
        CommitAction::Retry => {}
    }
    warnings
}

/// Returns the note for an approval or a promotion that the earlier stages have finished a reindex.
pub fn reindex_note(request: &CommitRequest, facts: &Facts) -> Option<String> {
    if !matches!(request.action, CommitAction::Approve | CommitAction::Promote) {
        return None;
    }
    facts.reindex_note(request.stage?, &request.commit)
}

/// Returns why a request is a promotion that deploys nothing.
pub fn idle_promotion(request: &CommitRequest, facts: &Facts) -> Option<String> {
    if request.action != CommitAction::Promote {
        return None;
    }

    let stage = request.stage?;
    let view = facts.view(stage, Timestamp::now());
    let has_effect = view.rejection(&request.commit).is_some()
        || facts
            .members_of(stage)
            .any(|member| view.has_gate_to_skip(member, &request.commit));
    (!has_effect).then(|| {
        "the commit is not waiting at a gate that can be skipped, so this promotion deploys nothing"
            .to_owned()
    })
}

/// Returns the messages for a request that was granted.
fn success(request: &CommitRequest, facts: &Facts) -> Vec<Line> {
    let verb = match request.action {
        CommitAction::Approve => "Approved",
        CommitAction::Promote => "Promoted",
        CommitAction::Reject => "Rejected",
        CommitAction::Retry => "Retrying",
    };
    let mut lines: Vec<Line> = warnings(request, facts).into_iter().map(Line::warning).collect();
    lines.extend(reindex_note(request, facts).map(|note| Line::Text(format!("note: {note}"))));
    lines.push(Line::Text(format!("{verb} {}.", subject(request, facts))));
    if request.action != CommitAction::Retry {
        return lines;
    }

    // A retry lifts neither a stop nor a pin, so name the clusters that still have one.
    for stage in facts.stages_of(request) {
        for (trouble, state) in [
            (ClusterBlocker::Stopped, "stopped"),
            (ClusterBlocker::Pinned, "pinned"),
        ] {
            let is_held = |member: &&Member| {
                member
                    .health
                    .trouble
                    .as_ref()
                    .is_some_and(|(blocker, _)| *blocker == trouble)
            };
            let held: Vec<&str> = facts
                .members_of(stage)
                .filter(is_held)
                .map(|it| &it.name[..])
                .collect();
            let names = Phrase::clusters(&held);
            let hint = phrase!(
                "still {}: {}; `treekeeper fleet` shows the next step",
                state,
                names
            );
            if !held.is_empty() {
                lines.push(Line::Hint(hint));
            }
        }
    }
    lines
}

fn described(request: &CommitRequest, facts: &Facts) -> String {
    format!("{} {}", request.action.into_str(), subject(request, facts))
}

/// Returns the commit and the stage of a request, as words after its verb.
fn subject(request: &CommitRequest, facts: &Facts) -> String {
    let preposition = match request.action {
        CommitAction::Approve => "for",
        CommitAction::Promote => "to",
        CommitAction::Reject | CommitAction::Retry => "in",
    };
    let stage = request
        .stage
        .map(|stage| format!(" {preposition} stage {}", facts.stages[stage].name));
    format!("{:.12}{}", request.commit, stage.unwrap_or_default())
}

async fn store(
    name: &str,
    connection: &SessionOptions,
    ruling: Option<&LedgerChange>,
    entry: &AuditEntry,
) -> Result<(), Problem> {
    let session = Session::open(connection).await?;
    let stored = async {
        if let Some(ruling) = ruling {
            ledger::update(&session, |ledger, cluster| {
                ledger.apply(name, ruling, cluster, Timestamp::now())
            })
            .await?;
        }
        audit::record_or_warn(&session, entry, &format!("action {}", entry.id)).await;
        Ok(())
    };
    let stored = stored.await;
    session.close().await;
    stored
}
