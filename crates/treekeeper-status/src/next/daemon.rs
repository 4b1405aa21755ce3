//! The changes to the next steps of a cluster whose daemon is not known to run.

use treekeeper_model::Revision;
use treekeeper_promotion::Wait;
use treekeeper_sync::action::{Action, Deployer, Overrides, Step, StepAction, StepKind, Subject};
use treekeeper_sync::remedies::SyncCommand;

use crate::condition::{Condition, NoDaemon};
use crate::observation::DaemonPresence;

/// Returns the sync of the deployed commit, which does the work that no daemon will do; `None` if one may run.
pub(super) fn continuation(daemon: &NoDaemon, text: &str) -> Option<Step> {
    if daemon.presence == DaemonPresence::Unknown {
        return None;
    }
    let commit = daemon.commit.as_ref()?;
    Some(SyncCommand::new(Deployer::Sync, commit, Overrides::default()).step(StepKind::Act, text))
}

/// Moves a sync that this machine could not run to one that can.
pub(super) fn delegate(step: &mut Step, has_daemon: bool) {
    if !matches!(step.run(), Some(Action::Sync(sync)) if !sync.overrides.outside_stages) {
        return;
    }
    let place = if has_daemon {
        "with `--server` or on a configured machine"
    } else {
        "on a configured machine"
    };
    step.text = match step.text.strip_prefix("or ") {
        Some(text) => format!("or, {place}, {text}"),
        None => format!("{place}, {}", step.text),
    };
    if step.kind == StepKind::Act {
        step.kind = StepKind::Decide;
    }
}

/// Puts the start of a dead daemon in the place of its work.
pub(super) fn adapt(steps: &mut Vec<Step>, daemon: &NoDaemon, conditions: &[Condition]) {
    if daemon.presence == DaemonPresence::Down
        && let Some(place) = steps
            .iter()
            .position(|step| awaits_daemon(step) || is_plain_sync(step))
    {
        steps.insert(place, start(conditions));
        steps.retain(|step| !awaits_daemon(step));
        for step in steps.iter_mut().filter(|step| is_plain_sync(step)) {
            step.text.insert_str(0, "or ");
        }
    }
}

/// Returns whether a step waits for anything but the hosts, the lock or git.
fn awaits_daemon(step: &Step) -> bool {
    use Subject::{Fetch, Hosts, Lock};
    step.kind == StepKind::Wait && !matches!(step.action, Some(StepAction::Show(Hosts | Lock | Fetch)))
}

fn is_plain_sync(step: &Step) -> bool {
    step.kind == StepKind::Act && step.consequences.is_empty() && matches!(step.run(), Some(Action::Sync(_)))
}

/// Returns the step that starts the daemon, with the commit that it would deploy.
pub(super) fn start(conditions: &[Condition]) -> Step {
    let is_held = conditions.iter().any(|condition| condition.kind().holds_syncs());
    match conditions.iter().find_map(coming_commit) {
        Some((text, commit)) if !is_held => Step::new(StepKind::Decide, text).of(commit),
        _ => Step::new(StepKind::Decide, "start the daemon"),
    }
}

/// Returns the commit that a daemon would deploy, with the words that lead to it.
fn coming_commit(condition: &Condition) -> Option<(&'static str, &Revision)> {
    const DUE: &str = "start the daemon, whose next sync deploys the newest commit, currently";
    const GATED: &str = "start the daemon, which waits for the gates and then deploys";
    match condition {
        Condition::Behind(next) => Some((DUE, next.commit.as_ref()?)),
        Condition::Released(commit) => Some((DUE, commit)),
        Condition::Withheld(next) | Condition::BlockedByHosts(next) => Some((GATED, next.commit.as_ref()?)),
        Condition::HeldBack(held) if !matches!(held.wait, Wait::Rejected(_)) => Some((GATED, &held.commit)),
        _ => None,
    }
}
