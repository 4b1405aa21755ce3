//! The commands that `init` suggests.

use std::path::{Path, PathBuf};

use treekeeper_app::authoring::clone_repository::{RecordedCluster, may_deploy};
use treekeeper_app::authoring::init::Target;
use treekeeper_app::settings::Settings;
use treekeeper_git::{UserClone, top_of_clone};
use treekeeper_model::ZnodePath;
use treekeeper_model::file_path::spelled;

use crate::cli::global::Global;

/// The exception to the last step of a generated README.
const UNLESS_SERVED: &str = "unless `treekeeper serve` follows the branch";

/// Writes commands for the cluster and the directory of this run.
pub(super) struct Commands<'a> {
    pub global: &'a Global,
    /// The directory that the operator has named.
    pub directory: &'a Path,
    pub target: &'a Target,
}

impl Commands<'_> {
    /// Returns the directory of the repository file, relative to the working directory if it is within that.
    pub fn files_directory(&self) -> &Path {
        let directory = &self.target.directory;
        let here = Path::new(".")
            .canonicalize()
            .ok()
            .filter(|_| self.target.existing.is_some());
        match here.and_then(|here| directory.strip_prefix(here).ok()) {
            Some(below) if below.as_os_str().is_empty() => Path::new("."),
            below => below.unwrap_or(directory),
        }
    }

    /// Returns the layer that gets the files, relative to the named directory; empty unless it lies below that.
    pub fn layer(&self) -> PathBuf {
        let Ok(named) = self.directory.canonicalize() else {
            return PathBuf::new();
        };
        let absolute = self.absolute();
        absolute
            .strip_prefix(named)
            .map(Path::to_owned)
            .unwrap_or_default()
    }

    /// Returns the commands up to the first sync, with the options that no configuration supplies.
    pub fn to_first_sync(
        &self,
        settings: &Settings,
        cluster: Option<&RecordedCluster>,
        synced_layers: Option<&str>,
        added: Option<&ZnodePath>,
    ) -> Vec<String> {
        let top = self.top();
        let git = if self.directory == Path::new(".") {
            "git".to_owned()
        } else {
            format!("git -C {}", word(self.directory))
        };
        let subject = format!("Adopt {}", added.map_or("the cluster", ZnodePath::as_str));
        let mut commands = vec![format!("{git} commit -m {}", word(&subject))];

        let sync = self.command("sync");
        let layers = self.layer_options(settings, synced_layers);
        if let Some(url) = self.configured_url(settings) {
            commands.extend(push_target(&top, url).map(|remote| format!("{git} push {remote} HEAD")));
            commands.push(sync + &layers);
            return commands;
        }

        // The clone as the URL would deploy a commit that the remote lacks.
        let clone = UserClone::open(&top).ok();
        let recorded = cluster
            .zip(clone.as_ref())
            .and_then(|(cluster, clone)| cluster.remote_in(clone));
        if let Some(remote) = recorded {
            commands.push(format!("{git} push {} HEAD", word(&remote.name)));
        } else if let Some((remote, url)) = remote_of(&top) {
            // The URL makes the sync record the repository, so that the team's other clones can deploy too.
            commands.push(format!("{git} push {remote} HEAD"));
            commands.push(format!("{sync} --url {url}{layers}"));
            return commands;
        }

        let is_in_clone = std::env::current_dir().is_ok_and(|here| top_of_clone(&here) == Some(&top));
        commands.push(
            if !cluster.is_some_and(|cluster| may_deploy(&top, settings, cluster)) {
                format!("{sync} --url {}{layers}", word(&top))
            } else if is_in_clone {
                sync + &layers
            } else {
                format!("(cd {} && {sync}{layers})", word(self.directory))
            },
        );
        commands
    }

    /// Returns the last section of the generated README.
    pub fn readme_steps(&self, settings: &Settings, synced_layers: Option<&str>) -> String {
        let top = self.top();
        let is_pushed = match self.configured_url(settings) {
            Some(url) => push_target(&top, url).is_some(),
            None => remote_of(&top).is_some(),
        };
        let commit = if is_pushed {
            "Commit and push it."
        } else {
            "Commit it."
        };
        let layers = self.layer_options(settings, synced_layers);
        let plan = self.command("plan");
        let sync = self.command("sync");
        format!(
            "\nTo make a change:\n\n\
             1. Edit a file, and preview the result with `{plan} --worktree{layers}`.\n\
             2. {commit}\n\
             3. Run `{sync}{layers}`, {UNLESS_SERVED}.\n"
        )
    }

    /// Returns the URL that the next command finds in the configuration.
    fn configured_url<'s>(&self, settings: &'s Settings) -> Option<&'s str> {
        if self.global.url.is_some() {
            return None;
        }
        settings.git_url()
    }

    /// Returns the absolute path of the files' directory, which need not exist yet.
    fn absolute(&self) -> PathBuf {
        let directory = &self.target.directory;
        let absolute = directory
            .canonicalize()
            .or_else(|_| std::path::absolute(directory));
        absolute.unwrap_or_else(|_| directory.clone())
    }

    /// Returns the top of the clone that the files are in, or will be in.
    fn top(&self) -> PathBuf {
        let absolute = self.absolute();
        top_of_clone(&absolute).unwrap_or(&absolute).to_owned()
    }

    /// Returns the `--path` options of a sync of the new files, unless the configuration has those layers.
    fn layer_options(&self, settings: &Settings, synced_layers: Option<&str>) -> String {
        let absolute = self.absolute();
        let top = self.top();
        let layers = self
            .target
            .existing
            .as_ref()
            .map_or(std::slice::from_ref(&absolute), |existing| &existing.layers);
        let below = |layer: &PathBuf| match layer.strip_prefix(&top) {
            Ok(below) if !below.as_os_str().is_empty() => below.to_string_lossy().into_owned(),
            _ => ".".to_owned(),
        };
        // The files may have gone into one of several layers, and a sync must read all of them.
        let configured_layers = settings.meaning().path;
        let known = synced_layers.into_iter().chain([&*configured_layers]);
        let mut known = known.map(|joined| Vec::from_iter(joined.split(':').map(spelled)));
        let layers = known
            .find(|known| known.contains(&below(&absolute)))
            .unwrap_or_else(|| layers.iter().map(below).collect());
        if layers.join(":") == configured_layers && self.global.path.is_empty() {
            return String::new();
        }
        path_options(&layers)
    }

    /// Returns the command that adopts a subtree.
    pub fn add(&self, path: &str) -> String {
        let add = format!(
            "{}{} --add {}",
            self.command("init"),
            path_options(&self.global.path),
            word(path)
        );
        if self.directory == Path::new(".") {
            add
        } else {
            format!("{add} {}", word(self.directory))
        }
    }

    /// Returns the command that writes a znode to a mounted file, even if it holds a secret.
    pub fn export(&self, path: &str) -> String {
        let plain = |character: char| {
            if character.is_ascii_alphanumeric() || "._,".contains(character) {
                character
            } else {
                '-'
            }
        };
        let place: String = path.trim_start_matches(['/', '.']).chars().map(plain).collect();
        let export = format!(
            "{} --layout files --mount {} adopted/{place}",
            self.command("export"),
            word(path)
        );
        match self.files_directory() {
            directory if directory == Path::new(".") => export,
            directory => format!("(cd {} && {export})", word(directory)),
        }
    }

    /// Returns a command with the options that locate the cluster.
    fn command(&self, name: &str) -> String {
        let global = self.global;
        let mut command = format!("treekeeper {name}");
        if let Some(file) = &global.config {
            let file = file.canonicalize().unwrap_or_else(|_| file.clone());
            command += &format!(" --config {}", word(file));
        }
        if let Some(servers) = &global.zookeeper {
            command += &format!(" --zookeeper {}", word(servers));
        }
        if let Some(cluster) = &global.cluster {
            command += &format!(" --cluster {}", word(cluster));
        }
        command
    }
}

fn path_options(layers: &[String]) -> String {
    layers
        .iter()
        .map(|layer| format!(" --path {}", word(layer)))
        .collect()
}

/// Returns the name of the configured repository for `git push`; `None` if it is the clone itself.
fn push_target(top: &Path, url: &str) -> Option<String> {
    if let Some(remote) = UserClone::open(top).ok().and_then(|clone| clone.remote_at(url)) {
        return Some(word(&remote.name));
    }
    if Path::new(url.trim_start_matches("file://"))
        .canonicalize()
        .is_ok_and(|path| path == top)
    {
        return None;
    }
    Some(public_url(url))
}

/// Returns the name and the URL of the clone's remote as shell words, or placeholders if it has several.
fn remote_of(top: &Path) -> Option<(String, String)> {
    match UserClone::open(top_of_clone(top)?).ok()?.remotes(None).as_slice() {
        [] => None,
        [remote] => Some((word(&remote.name), public_url(&remote.url))),
        _ => Some(("REMOTE".to_owned(), "GIT_URL".to_owned())),
    }
}

/// Returns a URL as a shell word, without the token that an HTTP address can hold before its host or in its query.
fn public_url(url: &str) -> String {
    let Some((scheme @ ("http" | "https"), rest)) = url.split_once("://") else {
        return word(url);
    };
    let place = rest.rsplit_once('@').map_or(rest, |(_, place)| place);
    let place = place.split_once('?').map_or(place, |(place, _)| place);
    word(format!("{scheme}://{place}"))
}

/// Quotes a path as one shell word.
fn word(text: impl AsRef<Path>) -> String {
    let text = text.as_ref().to_string_lossy();
    if text
        .chars()
        .all(|it| it.is_ascii_alphanumeric() || "/._-:,@".contains(it))
    {
        text.into_owned()
    } else {
        format!("'{}'", text.replace('\'', "'\\''"))
    }
}
