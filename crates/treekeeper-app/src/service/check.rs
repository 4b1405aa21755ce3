//! Checks the complete configuration at once, without a server and without git.

use std::collections::BTreeSet;
use std::path::Path;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_config::{self as config, Overrides};
use treekeeper_model::{Problem, printable, quoted};
use treekeeper_process::program::located;

use crate::service::ClusterService;
use crate::settings::Settings;
use crate::settings::fleet_settings::FleetSettings;
use crate::settings::serve::ServeSettings;

/// The result of a configuration check.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ConfigCheck {
    /// The files that were read.
    pub files: Vec<String>,
    /// The environment variables that set a key.
    pub variables: Vec<String>,
    /// Settings that are probably unintended.
    #[serde(skip)]
    pub warnings: Vec<String>,
    /// The errors of settings that can't be used.
    #[serde(skip)]
    pub problems: Vec<Problem>,
}

/// Reads the configuration and tries every part of it, as the commands would.
/// `start` builds the daemon and the agent, and returns their problems.
pub fn check(overrides: &Overrides, start: impl FnOnce(&FleetSettings) -> Vec<Problem>) -> ConfigCheck {
    let searched = config::searched(overrides);
    let files = searched.iter().filter(|path| path.exists());
    let fleet = FleetSettings::read(overrides);

    ConfigCheck {
        files: files.map(|path| path.to_string_lossy().into_owned()).collect(),
        variables: config::variables_set(),
        warnings: config::variables_unknown()
            .iter()
            .map(|name| ignored(name))
            .chain(fleet.iter().flat_map(FleetSettings::warnings))
            .chain(fleet.iter().flat_map(missing_programs))
            .collect(),
        problems: match fleet {
            Ok(fleet) => {
                let problems = of_fleet(&fleet, overrides.cluster.as_deref());
                if problems.is_empty() {
                    start(&fleet)
                } else {
                    problems
                }
            }
            Err(problem) => vec![problem],
        },
    }
}

fn ignored(name: &str) -> String {
    let name = printable(name);
    format!(
        "the environment variable {name} does not match any configuration key; `treekeeper config example` \
         lists the keys"
    )
}

/// Returns the problems of one cluster or of all clusters. A problem that several clusters share is reported once.
fn of_fleet(fleet: &FleetSettings, only: Option<&str>) -> Vec<Problem> {
    let mut seen = BTreeSet::new();
    let clusters = fleet
        .clusters
        .iter()
        .filter(|it| only.is_none_or(|only| it.cluster_name() == only));
    let found = clusters.flat_map(|cluster| {
        problems(cluster)
            .into_iter()
            .map(move |problem| (cluster, problem))
    });
    let found = found.filter(|(_, problem)| !fleet.has_sections || seen.insert(problem.message().to_owned()));
    found
        .map(|(cluster, problem)| fleet.of_cluster(cluster, problem))
        .collect()
}

/// Returns the problems of each part of the settings. A part that is not configured has no problem.
fn problems(settings: &Settings) -> Vec<Problem> {
    let of_service = ClusterService::new(settings).map_or_else(|problem| vec![problem], |it| it.problems());
    let repository = settings.has_repository().then(|| settings.repository());
    let recipients = repository
        .as_ref()
        .and_then(|repository| settings.recipients(repository.as_ref().ok()?).err());
    let mut agent = None;
    let mut run_directory = None;
    if settings.has_agent() {
        agent = settings.agent(None).err();
        run_directory = not_a_directory("agent.run_directory", &settings.config.agent.run_directory);
    }

    let found = [
        settings.decrypters().err(),
        repository.and_then(Result::err),
        recipients,
        settings.health().err(),
        settings
            .solr()
            .map_or_else(Some, |solr| solr?.login.err().map(Problem::configuration)),
        settings.serve().and_then(|serve| listening(&serve)).err(),
        settings.oidc().err(),
        settings.webhook_secrets().err(),
        agent,
        settings
            .config
            .git
            .mirror
            .as_deref()
            .and_then(|path| not_a_directory("git.mirror", path)),
        run_directory,
    ];

    // Several parts read the same keys.
    let mut seen = BTreeSet::new();
    let found = of_service.into_iter().chain(found.into_iter().flatten());
    found
        .filter(|problem| seen.insert(problem.message().to_owned()))
        .collect()
}

/// Returns a problem if a file is in the way of a configured directory.
fn not_a_directory(key: &str, path: &Path) -> Option<Problem> {
    let file = path
        .ancestors()
        .find(|it| it.exists())
        .filter(|it| !it.is_dir())?;
    let file = quoted(&file.to_string_lossy());
    Some(Problem::configuration(format!(
        "{key} cannot be used, because {file} is not a directory"
    )))
}

/// Checks the tokens, the address and the certificate, which the daemon needs before it listens.
fn listening(serve: &ServeSettings) -> Result<(), Problem> {
    serve.address(&serve.tokens()?)?;
    serve.certificate().map(drop)
}

/// Returns a warning for each program that cannot be started on this machine; the check may run on another one.
fn missing_programs(fleet: &FleetSettings) -> BTreeSet<String> {
    let mut warnings = BTreeSet::new();
    for config in fleet.clusters.iter().map(|settings| &settings.config) {
        let mut commands = vec![
            ("[agent]", &config.agent.deploy),
            ("[agent]", &config.agent.after),
        ];
        let of_files = config.agent.file.iter().flat_map(|it| [&it.check, &it.reload]);
        commands.extend(of_files.map(|words| ("[[agent.file]]", words)));
        commands.extend(config.before_sync.iter().map(|it| ("[[before_sync]]", &it.run)));
        commands.extend(config.after_sync.iter().map(|it| ("[[after_sync]]", &it.run)));
        commands.extend(config.notify.iter().map(|it| ("[[notify]]", &it.command)));
        commands.extend(config.decrypt.values().map(|it| ("[decrypt]", &it.run)));

        for (section, words) in commands {
            if let Some(name) = words.first()
                && located(name, Path::new(".")).is_none()
            {
                warnings.insert(format!(
                    "the program {} in {section} does not exist or is not executable",
                    quoted(name)
                ));
            }
        }
    }
    warnings
}
