//! The one-sentence summary of a cluster's state.

use treekeeper_model::cluster::{ClusterReading, Phase};
use treekeeper_model::{ClusterVersion, printable};
use treekeeper_sync::gate::{self, Blocker, HostConvergence, Policy};

/// Summarizes the state of a cluster in one sentence.
pub(super) fn sentence(cluster: &ClusterReading, convergence: &HostConvergence) -> String {
    let condition = condition(cluster, convergence);
    let is_stopped = cluster.version() == Ok(ClusterVersion::Stop);
    match cluster.pin() {
        Some(pin) if !is_stopped => {
            let condition = condition.trim_end_matches('.');
            format!(
                "{condition}, pinned by {} since {}.",
                printable(&pin.by),
                printable(&pin.at)
            )
        }
        _ => condition,
    }
}

/// Describes the cluster's most serious condition, or else how far its hosts have converged.
fn condition(cluster: &ClusterReading, convergence: &HostConvergence) -> String {
    if cluster.hosts_node.is_none() {
        return format!("Never synced: {} does not exist.", cluster.hosts_path);
    }
    let version = match cluster.version() {
        Err(fault) => return format!("Broken: {} {fault}.", cluster.hosts_path),
        Ok(version) => version,
    };
    if let Some(fault) = cluster.state.fault() {
        return format!("Broken: {}.", fault.failed_read());
    }

    let state = cluster.state.state();
    if version == ClusterVersion::Stop {
        return stop_sentence(cluster);
    }
    if let Some(state) = state.filter(|state| state.phase == Phase::Applying) {
        let to = state.applying_commit();
        return format!(
            "Incomplete: {} of {} batches of {to:.12} were applied.",
            state.step, state.steps
        );
    }
    if version == ClusterVersion::Paused {
        return "Paused: hosts will not deploy, and the next sync does not \
             wait for them."
            .to_owned();
    }
    if let Some(why) = cluster.host_fault_summary() {
        return format!("Convergence is unknown: {why}.");
    }

    let converged = convergence.converged;
    let hosts = convergence.total;
    let missing = match hosts.saturating_sub(cluster.hosts.len()) {
        0 => String::new(),
        missing => format!(", {missing} missing"),
    };
    let version = version.short();
    if convergence.is_waiting() {
        let unmet = convergence
            .absences
            .iter()
            .find(|absence| absence.hosts().is_empty());
        let unmet = unmet.map(|rule| format!("; {rule}")).unwrap_or_default();
        return format!("Converging: {converged} of {hosts} hosts at {version}{missing}{unmet}.");
    }
    match converged {
        0 if missing.is_empty() || !cluster.hosts.is_empty() => format!("At version {version}."),
        0 => format!("At version {version} (no hosts online{missing})."),
        _ => format!("Converged: {converged} of {hosts} hosts at {version}{missing}."),
    }
}

/// Returns the sentence about a stop.
fn stop_sentence(cluster: &ClusterReading) -> String {
    let note = match gate::stopped(cluster, &Policy::default(), None) {
        Some(Blocker::Stopped { note: Some(note), .. }) => note,
        Some(Blocker::Stopped {
            since: Some(since), ..
        }) => format!("since {since} (by a host or a manual edit)"),
        _ => "by a host or a manual edit".to_owned(),
    };
    let failing = cluster.hosts.iter().filter(|host| host.error.is_some()).count();
    let failing = match failing {
        0 => String::new(),
        1 => " 1 host reports an error.".to_owned(),
        several => format!(" {several} hosts report errors."),
    };
    format!("ALL STOP, {note}.{failing}")
}
