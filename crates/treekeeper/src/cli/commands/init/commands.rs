//! The commands that `init` suggests.

use std::path::Path;

use treekeeper_app::authoring::init::Target;
use treekeeper_app::git::top_of_clone;
use treekeeper_app::settings::Settings;
use treekeeper_model::ZnodePath;

use crate::cli::global::Global;

/// Writes commands for the cluster and the directory of this run.
pub(super) struct Commands<'a> {
    global: &'a Global,
    pub directory: &'a Path,
}

impl<'a> Commands<'a> {
    pub fn new(global: &'a Global, directory: &'a Path) -> Commands<'a> {
        Commands { global, directory }
    }

    /// Returns the commands up to the first sync, with the options that no configuration supplies.
    pub fn to_first_sync(
        &self,
        settings: &Settings,
        target: &Target,
        added: Option<&ZnodePath>,
    ) -> Vec<String> {
        let absolute = target
            .directory
            .canonicalize()
            .unwrap_or_else(|_| target.directory.clone());
        let top = top_of_clone(&absolute).unwrap_or(&absolute);
        let git = if self.directory == Path::new(".") {
            "git".to_owned()
        } else {
            format!("git -C {}", word(self.directory))
        };

        let mut sync = self.command("sync");
        let configured = settings.git_url().filter(|_| self.global.url.is_none());
        if configured.is_none() {
            sync.push_str(&format!(" --url {}", word(top)));
        }

        // `--path` is needed if the directory's place in the clone differs from the configured `git.path`.
        let below = absolute.strip_prefix(top).unwrap_or(Path::new(""));
        let has_layers = target
            .existing
            .as_ref()
            .is_some_and(|existing| existing.layers.len() > 1);
        if has_layers || Path::new(".").join(below) == Path::new(".").join(settings.meaning().path) {
            sync += &self.path_options();
        } else {
            sync += &format!(
                " --path {}",
                word(if top == absolute { Path::new(".") } else { below })
            );
        }

        let subject = format!("Adopt {}", added.map_or("the cluster", ZnodePath::as_str));
        let mut commands = vec![format!("{git} commit -m {}", word(Path::new(&subject)))];
        if let Some(remote) = configured.and_then(|url| push_target(top, url)) {
            commands.push(format!("{git} push {remote} HEAD"));
        }
        commands.push(sync);
        commands
    }

    /// Returns the command that adopts a subtree.
    pub fn add(&self, path: &str) -> String {
        let add = format!(
            "{}{} --add {}",
            self.command("init"),
            self.path_options(),
            word(Path::new(path))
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
            word(Path::new(path))
        );
        if self.directory == Path::new(".") {
            export
        } else {
            format!("(cd {} && {export})", word(self.directory))
        }
    }

    /// Returns a command with the options that locate the cluster.
    fn command(&self, name: &str) -> String {
        let global = self.global;
        let mut command = format!("treekeeper {name}");
        let config = global
            .config
            .iter()
            .map(|file| file.canonicalize().unwrap_or_else(|_| file.clone()));
        command.extend(config.map(|file| format!(" --config {}", word(&file))));
        command.extend(
            global
                .zookeeper
                .iter()
                .map(|servers| format!(" --zookeeper {}", word(Path::new(servers)))),
        );
        command.extend(
            global
                .cluster
                .iter()
                .map(|cluster| format!(" --cluster {}", word(Path::new(cluster)))),
        );
        command
    }

    fn path_options(&self) -> String {
        let layers = self.global.path.iter();
        layers
            .map(|layer| format!(" --path {}", word(Path::new(layer))))
            .collect()
    }
}

/// Returns the name of the configured repository for `git push`; `None` if it is the clone itself.
fn push_target(top: &Path, url: &str) -> Option<String> {
    if treekeeper_app::git::has_remote(top, url) {
        return Some("origin".to_owned());
    }
    if Path::new(url.trim_start_matches("file://"))
        .canonicalize()
        .is_ok_and(|path| path == top)
    {
        return None;
    }

    // An HTTP address can hold a token, before its host or in its query.
    let public = match url.split_once("://") {
        Some((scheme @ ("http" | "https"), rest)) => {
            format!("{scheme}://{}", rest.rsplit('@').next()?.split('?').next()?)
        }
        _ => url.to_owned(),
    };
    Some(word(Path::new(&public)))
}

/// Quotes a path as one shell word.
fn word(text: &Path) -> String {
    let text = text.to_string_lossy();
    if text
        .chars()
        .all(|it| it.is_ascii_alphanumeric() || "/._-:,@".contains(it))
    {
        text.into_owned()
    } else {
        format!("'{}'", text.replace('\'', "'\\''"))
    }
}
