//! The checks before a host is registered (whether its commands and templates are usable), and the preview of a deploy.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::Path;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_app::settings::agent::AgentSettings;
use treekeeper_convergence::host_node::{read_carried, watch_hosts};
use treekeeper_convergence::{AgentStep, Rest};
use treekeeper_model::{ClusterVersion, DataVersion, Problem, printable, quoted};
use treekeeper_process::program::located;
use treekeeper_session::{Session, SessionOptions};

use super::destination::{Destination, writable_directory};
use super::exposure;
use super::files::{self, Rendered, cannot_write};
use super::run_directory::convergence_in;
use super::sources::{Sources, SourcesError};

/// How often the tree is read again if `/hosts` changes meanwhile.
const READS_MAX: usize = 5;

/// A preview of the agent's next deploy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Preview {
    pub host: String,
    /// The version that runs here.
    pub runs: Option<String>,
    /// The version that would be deployed.
    pub deploys: Option<String>,
    /// The reason why no version would be deployed, if the deploy is held.
    pub held: Option<&'static str>,
    /// Files that would be written: they are absent or differ.
    pub writes: Vec<String>,
    /// The commands that would run, in order.
    pub commands: Vec<Vec<String>>,
}

/// Fails if a command cannot be started, a template has an error in it, or a file cannot be written.
///
/// # Errors
/// The first problem.
pub fn check(settings: &AgentSettings) -> Result<(), Problem> {
    check_without_writing(settings)?;
    let usable = writable_directory(&settings.run_directory).map(drop);
    usable.map_err(|error| Problem::error(cannot_write(&settings.run_directory, &error).message))
}

/// Like [`check`], without creating the run directory, which would belong to the wrong user.
///
/// # Errors
/// The first problem.
pub fn check_without_writing(settings: &AgentSettings) -> Result<(), Problem> {
    // Every configured program must exist, and so must the interpreter of a script.
    let of_files = settings.files.iter().flat_map(|file| [&file.check, &file.reload]);
    for words in [&settings.deploy, &settings.after].into_iter().chain(of_files) {
        if let Some(program) = words.first()
            && let Some(why) = fault(program, &settings.run_directory)
        {
            let name = printable(program);
            return Err(
                Problem::configuration(format!("[agent] specifies the command {name}, {why}")).with_hint(
                    "specify the path of a program that this user can execute; the program is started \
                     without a shell",
                ),
            );
        }
    }

    let mut destinations = BTreeSet::new();
    for file in &settings.files {
        // This fails if the file's template is unreadable or invalid.
        file.format()?;
        let found = Destination::of(&file.path);
        let found =
            found.map_err(|error| Problem::configuration(cannot_write(&file.path, &error).message))?;
        if !destinations.insert(found.path) {
            return Err(Problem::configuration(format!(
                "two [[agent.file]] sections write {}",
                file.name()
            )));
        }
    }
    Ok(())
}

/// Returns why a program cannot be started in a directory, as the end of a sentence.
fn fault(program: &str, directory: &Path) -> Option<String> {
    let Some(path) = located(program, directory) else {
        return Some("which does not exist".to_owned());
    };
    let mut head = Vec::new();
    fs::File::open(path).ok()?.take(256).read_to_end(&mut head).ok()?;
    let head = String::from_utf8_lossy(&head);
    let line = head.strip_prefix("#!")?.split('\n').next()?;
    let mut words = line.split([' ', '\t']).filter(|word| !word.is_empty());
    let first = words.next()?;
    let by_env = words
        .next()
        .filter(|word| first.ends_with("/env") && !word.starts_with('-'));
    let missing = [first]
        .into_iter()
        .chain(by_env)
        .find(|name| located(name, directory).is_none())?;
    Some(format!("whose interpreter {} does not exist", quoted(missing)))
}

/// Previews the agent's next deploy without taking its run directory or its host's znode, since another agent may be
/// running.
///
/// # Errors
/// The errors of [`check`], an unreachable ZooKeeper, files that can't be rendered from the tree.
pub async fn preview(settings: &AgentSettings, connection: &SessionOptions) -> Result<Preview, Problem> {
    check(settings)?;
    let session = Session::open(connection).await?;
    let previewed = preview_on(&session, settings, connection).await;
    session.close().await;
    previewed
}

/// Works out the agent's next step, with the files and commands that it involves, and writes nothing.
async fn preview_on(
    session: &Session,
    settings: &AgentSettings,
    connection: &SessionOptions,
) -> Result<Preview, Problem> {
    let hosts = connection.hosts.clone().unwrap_or_default();
    let mut convergence = convergence_in(&settings.run_directory);

    // Start again if a sync changes the tree while it is being read.
    for _ in 0..READS_MAX {
        let (node, _) = watch_hosts(session, hosts.path()).await?;
        convergence.observe(node.as_ref(), read_carried(session).await?);
        let step = convergence.next(node.as_ref());
        let at = node.as_ref().map_or(DataVersion(0), |node| node.data_version);

        // A deploy reads all subtrees again; otherwise the agent starts from those stored on disk.
        let mut sources = match step {
            AgentStep::Deploy(_) => Sources::default(),
            _ => Sources::kept(&settings.run_directory),
        };
        // During a stop or a pause the tree may be a mix of two versions.
        if matches!(step, AgentStep::Deploy(_) | AgentStep::Rest(Rest::Converged)) {
            sources = match sources
                .refreshed(session, hosts.path(), at, &settings.files)
                .await
            {
                Ok(read) => read.unwrap_or(sources),
                Err(SourcesError::Overtaken) => continue,
                Err(SourcesError::Failed(failed)) => return Err(Problem::error(failed.message)),
                Err(SourcesError::Session(error)) => return Err(error.into()),
            };
        }

        let files = files::rendered(&settings.files, &sources);
        let files = files.map_err(|failed| Problem::error(failed.message))?;
        let mut preview = Preview {
            host: settings.host.clone(),
            runs: convergence
                .own()
                .map(|own| ClusterVersion::from_value(own).to_string()),
            deploys: None,
            held: None,
            writes: Vec::new(),
            commands: Vec::new(),
        };
        match step {
            AgentStep::Deploy(version) => {
                let checked = exposure::check(&files, &sources, &Sources::kept(&settings.run_directory));
                checked.map_err(|failed| Problem::error(failed.message))?;
                preview.deploys = Some(ClusterVersion::from_value(&version).to_string());
            }
            AgentStep::Rest(why) => preview.held = why.hindrance(),
            // The version has failed here, so the agent would raise ALL STOP and deploy nothing.
            AgentStep::Stop { .. } => {}
        }
        preview.add_work(settings, &files);
        return Ok(preview);
    }

    Err(Problem::error("the cluster version keeps changing"))
}

impl Preview {
    fn add_work(&mut self, settings: &AgentSettings, files: &[Rendered]) {
        let differing: Vec<&Rendered> = files.iter().filter(|file| file.differs()).collect();
        let path = |file: &&Rendered| file.settings.path.to_string_lossy().into_owned();
        self.writes = differing.iter().map(path).collect();

        let checks = differing.iter().map(|file| &file.settings.check);
        let changed = differing.iter().map(|file| file.settings.path.clone()).collect();
        let reloads = files::reloads(files, &changed);
        let mut commands: Vec<_> = checks.chain(&reloads).cloned().collect();
        if self.deploys.is_some() {
            commands.extend([settings.deploy.clone(), settings.after.clone()]);
        }
        commands.retain(|words| !words.is_empty());
        self.commands = commands;
    }
}
