//! The settings of all clusters of a configuration, checked against each other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_config::{Overrides, Sources};
use treekeeper_engine::CommitCache;
use treekeeper_model::{Problem, quoted};
use treekeeper_promotion::{Member, Stage, Unavailable};
use treekeeper_session as zk;

use super::stages;
use crate::repository::Repository;
use crate::settings::Settings;

/// The settings of every cluster.
#[derive(Clone, Debug)]
pub struct FleetSettings {
    /// The keys outside of any cluster's section.
    pub shared: Settings,
    pub stages: Arc<[Stage]>,
    /// Sorted by name. Without `[clusters]`, there is exactly one cluster.
    pub clusters: Vec<Settings>,
    /// Whether the configuration has `[clusters]`.
    pub has_sections: bool,
}

impl FleetSettings {
    /// Reads the configuration.
    ///
    /// # Errors
    /// Fails if the configuration cannot be read, or its clusters and stages are inconsistent.
    pub fn read(overrides: &Overrides) -> Result<FleetSettings, Problem> {
        let sources = Sources::read(overrides)?;
        // All clusters are read, but an unknown name in `--cluster` is still an error.
        if overrides.cluster.is_some() {
            sources.selected(overrides.cluster.as_deref())?;
        }

        let shared = Settings::of(&sources, None, overrides)?;
        let named = sources
            .shared
            .clusters
            .keys()
            .map(|name| Settings::of(&sources, Some(name), overrides));
        let mut clusters: Vec<Settings> = named.collect::<Result<_, _>>()?;
        let has_sections = !clusters.is_empty();
        if !has_sections {
            clusters.push(shared.clone());
        }

        let mut stages = Vec::new();
        for keys in &sources.shared.stage {
            stages.push(with_members(
                stages::stage(keys)?,
                keys.timeout.is_none(),
                &stages,
                &clusters,
            )?);
        }

        let fleet = FleetSettings {
            shared,
            stages: stages.into(),
            clusters,
            has_sections,
        };
        fleet.check_distinct()?;
        Ok(fleet)
    }

    /// Returns the clusters, none of which has been read.
    pub fn members(&self) -> Vec<Member> {
        let audiences: Vec<String> = self
            .clusters
            .iter()
            .map(|it| format!("{:?}", it.config.notify))
            .collect();
        let member = |(cluster, audience): (&Settings, &String)| Member {
            has_section: cluster.section().is_some(),
            audience: audiences.iter().position(|it| it == audience).unwrap_or_default(),
            name: cluster.cluster_name(),
            stage: self.stages.iter().position(|stage| is_in(cluster, stage)),
            unavailable: Some(Unavailable::Unreachable(
                "the cluster has not been read yet".to_owned(),
            )),
            ..Member::default()
        };
        self.clusters.iter().zip(&audiences).map(member).collect()
    }

    /// Returns the repository of each cluster. Clusters that read a commit with the same settings share a cache.
    ///
    /// # Errors
    /// Fails if a repository cannot be used.
    pub fn repositories(&self) -> Result<Vec<Repository>, Problem> {
        let readings: Vec<String> = self.clusters.iter().map(reading).collect();
        let mut mirrors = BTreeMap::new();
        let mut trees = BTreeMap::new();
        let share = |(cluster, reading): (&Settings, &String)| {
            let repository = cluster
                .repository()
                .map_err(|problem| self.of_cluster(cluster, problem))?;
            let mirror: &mut CommitCache = mirrors.entry(repository.mirror().to_owned()).or_default();
            let readers = || readings.iter().filter(|other| *other == reading).count();
            let known = trees
                .entry(reading.clone())
                .or_insert_with(|| Arc::new(mirror.beside(readers())));
            Ok(repository.sharing(Arc::clone(known)))
        };
        self.clusters.iter().zip(&readings).map(share).collect()
    }

    /// Returns deduplicated warnings about settings that are valid but will not work on this machine.
    pub fn warnings(&self) -> BTreeSet<String> {
        let warning = |cluster: &Settings| cluster.health().ok()??.warning();
        self.clusters.iter().filter_map(warning).collect()
    }

    /// Returns a problem with the name of the cluster that has it, if the configuration has `[clusters]`.
    pub fn of_cluster(&self, cluster: &Settings, problem: Problem) -> Problem {
        if self.has_sections {
            problem.prefixed(&format!("cluster {}", cluster.cluster_name()))
        } else {
            problem
        }
    }

    /// Checks that the clusters do not collide in ZooKeeper or in a mirror, and that stages share a branch.
    fn check_distinct(&self) -> Result<(), Problem> {
        if !self.has_sections {
            return Ok(());
        }

        let mut ensembles = BTreeMap::new();
        let mut mirrors = BTreeMap::new();
        for cluster in &self.clusters {
            let wrong = |other: &Settings, why: &str| {
                let one = other.cluster_name();
                let other = cluster.cluster_name();
                Err(Problem::configuration(format!(
                    "clusters {one} and {other} {why}"
                )))
            };
            let git = &cluster.config.git;
            let first = &self.clusters[0];

            let (servers, chroot) = zk::split(&cluster.config.zookeeper)
                .map_err(|error| self.of_cluster(cluster, error.into()))?;
            for server in servers {
                let other = *ensembles
                    .entry((server.to_string(), chroot.to_string()))
                    .or_insert(cluster);
                if !std::ptr::eq(other, cluster) {
                    return wrong(
                        other,
                        "have the same `zookeeper`, so they would overwrite each other",
                    );
                }
            }

            let other = *mirrors.entry(&git.mirror).or_insert(cluster);
            if git.mirror.is_some() && other.config.git.url != git.url {
                return wrong(other, "have the same `git.mirror` but different repositories");
            }

            let followed = &first.config.git;
            if !self.stages.is_empty()
                && (&followed.url, &followed.branch, &followed.mirror) != (&git.url, &git.branch, &git.mirror)
            {
                return wrong(
                    first,
                    "are in stages, so they must have the same `git.url`, `git.branch` and `git.mirror`",
                );
            }
        }
        Ok(())
    }
}

/// Checks that a stage has clusters, and extends a default timeout to their longest health period.
fn with_members(
    mut stage: Stage,
    has_default_timeout: bool,
    earlier: &[Stage],
    clusters: &[Settings],
) -> Result<Stage, Problem> {
    let name = quoted(&stage.name);
    if earlier.iter().any(|other| other.name == stage.name) {
        return Err(Problem::configuration(format!("duplicate stage name {name}")));
    }

    let members: Vec<&Settings> = clusters.iter().filter(|cluster| is_in(cluster, &stage)).collect();
    if members.is_empty() {
        let hint = format!("add a section [clusters.NAME] with stage = {name}, or remove the stage");
        return Err(Problem::configuration(format!("stage {name} has no clusters")).with_hint(hint));
    }

    let watches = members
        .iter()
        .filter_map(|cluster| cluster.health().ok().flatten());
    let required = watches
        .map(|check| check.rules.required())
        .max()
        .unwrap_or_default();
    if has_default_timeout {
        stage.timeout = required.max(stage.soak) + stages::GRACE;
    }
    Ok(stage)
}

fn is_in(cluster: &Settings, stage: &Stage) -> bool {
    cluster.stage().is_some_and(|own| own.name == stage.name)
}

/// Returns every key that affects the tree of a commit.
fn reading(cluster: &Settings) -> String {
    let keys = &cluster.config;
    format!(
        "{:?}",
        (
            &keys.git,
            keys.overlay,
            &keys.mount,
            &keys.ownership,
            &keys.secrets,
            &keys.limits,
            &keys.decrypt
        )
    )
}
