//! The one-sentence summary of a cluster's state.

use treekeeper_model::cluster::{ClusterReading, Phase};
use treekeeper_model::{Phrase, phrase};
use treekeeper_sync::gate::HostConvergence;

/// Describes a state that is broken or between two commits, or else how far the hosts have converged.
pub(super) fn reading_sentence(cluster: &ClusterReading, convergence: &HostConvergence) -> Phrase {
    if cluster.hosts_node.is_none() {
        return phrase!("Never synced: {} does not exist.", cluster.hosts_path.to_string());
    }
    let version = match cluster.version() {
        Err(fault) => {
            return phrase!(
                "Broken: {} {}.",
                cluster.hosts_path.to_string(),
                fault.to_string()
            );
        }
        Ok(version) => version,
    };
    if let Some(fault) = cluster.state.fault() {
        return phrase!("Broken: {}.", Phrase::quotation(&fault.failed_read()));
    }

    let state = cluster.state.state();
    if let Some(state) = state.filter(|state| state.phase == Phase::Applying) {
        let to = Phrase::commit(state.applying_commit());
        return phrase!(
            "Incomplete: {} of {} batches of {} were applied.",
            state.step,
            state.steps,
            to
        );
    }
    if let Some(why) = cluster.host_fault_summary() {
        return phrase!("Convergence is unknown: {}.", why);
    }

    let converged = convergence.converged;
    let hosts = convergence.total;
    let missing = match hosts.saturating_sub(cluster.hosts.len()) {
        0 => Phrase::default(),
        missing => phrase!(", {} missing", missing),
    };
    if convergence.is_waiting() {
        let unmet = convergence
            .absences
            .iter()
            .find(|absence| absence.hosts().is_empty());
        let unmet = unmet.map(|rule| format!("; {rule}")).unwrap_or_default();
        return phrase!(
            "Converging: {} of {} hosts at {}{}{}.",
            converged,
            hosts,
            version,
            missing,
            unmet
        );
    }
    match converged {
        0 if missing.is_empty() || !cluster.hosts.is_empty() => phrase!("At version {}.", version),
        0 => phrase!("At version {} (no hosts online{}).", version, missing),
        _ => phrase!(
            "Converged: {} of {} hosts at {}{}.",
            converged,
            hosts,
            version,
            missing
        ),
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::cluster::{Host, HostsNode};
    use treekeeper_model::{ClusterVersion, DataVersion, Observed, Text};

    use super::*;
    use crate::observation::ReadingWithRecords;

    #[test]
    fn summary_sentence_describes_the_cluster_state() {
        let said = |version: &str, hosts: &[(&str, Option<&str>)]| {
            let data = format!("{{\"version\":{version}}}");
            let host = |(name, version): &(&str, Option<&str>)| {
                Host::new(
                    *name,
                    Observed::Known(version.map(|text| ClusterVersion::Text(Text::from(text)))),
                )
            };
            let observed = ReadingWithRecords::without_records(ClusterReading {
                hosts_node: Some(HostsNode::new(data.as_bytes(), DataVersion(0))),
                hosts: hosts.iter().map(host).collect(),
                ..ClusterReading::never_synced()
            });
            reading_sentence(&observed.cluster, &observed.convergence)
        };
        insta::assert_snapshot!(said("\"v1\"", &[("a", Some("v1")), ("b", None)]), @"Converging: 1 of 2 hosts at v1.");
        insta::assert_snapshot!(said("\"v1\"", &[("a", Some("v1"))]), @"Converged: 1 of 1 hosts at v1.");
        insta::assert_snapshot!(said("true", &[]), @"Broken: /hosts has the version true; expected a string, a number, None or False.");
    }
}
