//! The one-sentence summary of a cluster's state.

use crate::gate::{self, Blocker, Policy};
use crate::model::cluster::{ClusterReading, Host, Phase};
use crate::model::{ClusterVersion, printable};
use crate::report::hosts::missing;
use crate::report::recovery::FailedDeployReport;

/// Summarizes the state of a cluster in one sentence.
pub(super) fn sentence(cluster: &ClusterReading, failed: Option<&FailedDeployReport>) -> String {
    let condition = condition(cluster, failed);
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
fn condition(cluster: &ClusterReading, failed: Option<&FailedDeployReport>) -> String {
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
        return stop_sentence(cluster, failed);
    }
    if let Some(state) = state.filter(|state| state.phase == Phase::Applying) {
        let to = state.applying_commit();
        let finishes = match state.pinned {
            Some(_) => format!("`treekeeper rollback {to:.12}` finishes it"),
            None => "the next sync finishes it".to_owned(),
        };
        return format!(
            "Incomplete: {} of {} batches of {to:.12} were applied; {finishes}.",
            state.step, state.steps
        );
    }
    if version == ClusterVersion::Paused {
        return "Paused: hosts will not deploy, and the next sync does not \
             wait for them. `treekeeper resume` ends the pause."
            .to_owned();
    }
    if let Some(why) = cluster.host_fault_summary() {
        return format!("Convergence is unknown: {why}.");
    }

    // A host that went offline while it deployed this version counts as lagging.
    let vanished = cluster.vanished_hosts(&version.to_string()).count();
    let hosts = cluster.hosts.len() + vanished;
    let missing = match missing(cluster).len() {
        0 => String::new(),
        missing => format!(", {missing} missing"),
    };
    match cluster
        .hosts
        .iter()
        .filter(|host| is_behind(host, cluster))
        .count()
        + vanished
    {
        _ if hosts == 0 && missing.is_empty() => format!("At version {}.", version.short()),
        _ if hosts == 0 => format!("At version {} (no hosts online{missing}).", version.short()),
        0 => format!(
            "Converged: {hosts} of {hosts} hosts at {}{missing}.",
            version.short()
        ),
        lagging => format!(
            "Converging: {} of {hosts} hosts at {}{missing}.",
            hosts - lagging,
            version.short()
        ),
    }
}

/// Returns the sentence about a stop.
fn stop_sentence(cluster: &ClusterReading, failed: Option<&FailedDeployReport>) -> String {
    let note = match gate::stopped(cluster, &Policy::default(), None) {
        Some(Blocker::Stopped { note: Some(note), .. }) => note,
        Some(Blocker::Stopped {
            since: Some(since), ..
        }) => format!("since {since}, by a host or by hand"),
        _ => "by a host or by hand".to_owned(),
    };
    let failing = cluster.hosts.iter().filter(|host| host.error.is_some()).count();
    let failing = match failing {
        0 => String::new(),
        1 => " 1 host reports an error.".to_owned(),
        several => format!(" {several} hosts report errors."),
    };
    let resume = match failed {
        Some(failed) => format!("Resuming would redeploy {:.12}", failed.commit),
        None => "`treekeeper resume` lifts the stop".to_owned(),
    };
    format!("ALL STOP, {note}.{failing} {resume}.")
}

/// Returns the version that hosts should run, unless the cluster is stopped, paused or broken.
fn expected(cluster: &ClusterReading) -> Option<ClusterVersion> {
    let version = cluster.version().ok()?;
    (!matches!(version, ClusterVersion::Stop | ClusterVersion::Paused)).then_some(version)
}

pub(super) fn is_behind(host: &Host, cluster: &ClusterReading) -> bool {
    expected(cluster).is_some_and(|expected| !host.runs(&expected))
}
