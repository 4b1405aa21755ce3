//! The rendering of commands in hints, so that the reader can run them exactly as printed.
//!
//! Reports, the audit log and the outbox store a command without context. The front end that shows it adds the options
//! that the reader needs to reach the same cluster.

use serde::{Deserialize, Serialize};
use treekeeper_model::{CommandLine, Phrase, SpanKind, phrase};
use treekeeper_sync::action::Role;

/// The commands that a daemon can run.
const REMOTE: &str = "activity approve audit blame diff fleet history hosts lock monitor pause plan \
                      promote reject restore resume retry rollback status stop sync unpin";
/// The other commands that work on one cluster.
const LOCAL: &str =
    "acl agent apply capture collections doctor export get import init ln ls resolve set tree";
/// The commands that read the repository.
const READS_GIT: &str = "apply approve blame capture collections diff doctor fleet history plan promote \
                         reject restore retry rollback serve status sync";
/// The commands that act on all clusters.
const FLEET_ACTIONS: &str = "approve fleet promote reject";
/// The commands that write a new commit, or a decision about one, to ZooKeeper.
const DEPLOYS: &str = "apply approve promote reject sync";
/// The options that keep a command from running in a daemon.
const LOCAL_OPTIONS: [&str; 5] = ["--out", "--worktree", "--against", "--base", "--show-secrets"];

/// The options that a reader needs in the commands of hints.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invocation {
    options: Vec<(Scope, String, Option<String>)>,
    /// The saved plan that is being applied.
    plan_file: Option<String>,
    /// The reader's role in a daemon; `None` if the commands do not go through one.
    #[serde(skip)]
    role: Option<Role>,
    /// Whether the reader's machine may only read the repository and roll back.
    #[serde(skip)]
    is_read_only: bool,
}

/// The commands that an option is added to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// The commands that a daemon can run.
    Server,
    /// The commands that act on one cluster.
    Cluster,
    /// The commands that read the machine configuration.
    Machine,
    /// The commands that read the repository.
    Repository,
    /// `sync` alone; like the next scopes, it repeats the reader's own arguments.
    Sync,
    Rollback,
    Apply,
    Plan,
}

impl Invocation {
    /// Returns the context of one cluster in a report about several.
    pub fn of_cluster(name: &str) -> Invocation {
        let mut invocation = Invocation::default();
        invocation.add(Scope::Cluster, "--cluster", Some(name));
        invocation
    }

    /// Adds an option, if it has a value.
    pub fn add(&mut self, scope: Scope, flag: &'static str, value: Option<impl ToString>) {
        let option = value.map(|value| (scope, flag.to_owned(), Some(value.to_string())));
        let option = option.filter(|option| !self.options.contains(option));
        self.options.extend(option);
    }

    /// Adds an option without a value, if it is set.
    pub fn add_switch(&mut self, scope: Scope, flag: &'static str, is_set: bool) {
        if is_set {
            self.options.push((scope, flag.to_owned(), None));
        }
    }

    /// Sets the file of a saved plan, which replaces `FILE` in commands.
    pub fn set_plan_file(&mut self, file: String) {
        self.plan_file = Some(file);
    }

    /// Sets the role that a daemon gives the reader.
    pub fn set_role(&mut self, role: Role) {
        self.role = Some(role);
    }

    /// Makes the commands that deploy say where they can run, since the reader's machine would refuse them.
    pub fn forbid_deploying(&mut self) {
        self.is_read_only = true;
    }

    /// Returns a command with the options that apply to it.
    pub fn command(&self, bare: &CommandLine) -> CommandLine {
        let is_in = |names: &str| is_one_of(names, bare);
        let has_any = |flags: &[&str]| flags.iter().any(|flag| bare.has(flag));
        let takes = |scope: Scope| match scope {
            Scope::Server => is_in(REMOTE) && !has_any(&LOCAL_OPTIONS),
            Scope::Cluster => {
                (is_in(REMOTE) || is_in(LOCAL) || bare.has("--retire"))
                    && !is_in(FLEET_ACTIONS)
                    && !has_any(&["--fleet", "--stage", "--all"])
            }
            Scope::Machine => is_in(REMOTE) || is_in(LOCAL) || is_in("config serve"),
            Scope::Repository => is_in(READS_GIT),
            Scope::Sync => is_in("sync"),
            Scope::Rollback => is_in("rollback"),
            Scope::Apply => is_in("apply"),
            Scope::Plan => is_in("plan") && !bare.has("--worktree"),
        };

        let mut line = bare.clone();
        if let Some(file) = &self.plan_file
            && is_in("apply plan")
            && let Some(placeholder) = line.0.iter_mut().find(|word| *word == "FILE")
        {
            placeholder.clone_from(file);
        }
        for (scope, flag, value) in &self.options {
            if takes(*scope) && !bare.has(flag) {
                line = line.with(flag).with_all(value);
            }
        }
        line
    }

    /// Returns a phrase with the options added to each of its commands, and with what the reader lacks to run them.
    pub fn complete(&self, phrase: &Phrase) -> Phrase {
        phrase.replacing(|_, span| {
            let SpanKind::Command(bare, role) = span else {
                return None;
            };
            let command = Phrase::default().command(self.command(bare));
            Some(match (self.obstacle(bare, role.as_deref()), role) {
                (Some(obstacle), _) => phrase!("{} ({})", command, obstacle),
                (None, Some(role)) => command.needing(role),
                (None, None) => command,
            })
        })
    }

    /// Returns why the reader cannot run a command, which needs this role in a daemon.
    fn obstacle(&self, command: &CommandLine, needed: Option<&str>) -> Option<String> {
        if self.is_read_only && is_one_of(DEPLOYS, command) && !command.has("--dry-run") {
            let other = if is_one_of(REMOTE, command) {
                ", or with --server"
            } else {
                ""
            };
            return Some(format!("on a configured machine{other}"));
        }
        let needed = needed?;
        (Some(self.role?) < Role::named(needed)).then(|| format!("needs the {needed} role"))
    }

    /// Returns only the options of these scopes.
    pub fn within(&self, scopes: &[Scope]) -> Invocation {
        Invocation {
            options: self
                .options
                .iter()
                .filter(|(scope, ..)| scopes.contains(scope))
                .cloned()
                .collect(),
            plan_file: None,
            role: self.role,
            is_read_only: self.is_read_only,
        }
    }

    /// Limits an option to another scope.
    pub fn narrow(&mut self, flag: &str, narrower: Scope) {
        for (scope, ..) in self.options.iter_mut().filter(|(_, own, _)| own == flag) {
            *scope = narrower;
        }
    }
}

fn is_one_of(names: &str, command: &CommandLine) -> bool {
    names.split(' ').any(|name| name == command.name())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hinted_commands_get_only_the_options_they_accept() {
        let mut reader = Invocation::default();
        reader.add(Scope::Server, "--server", Some("http://tk"));
        reader.add(Scope::Cluster, "--cluster", Some("eu 1"));
        reader.add(Scope::Sync, "--revision", Some("v1"));
        reader.set_plan_file("a.json".to_owned());
        let text = "`treekeeper resume`, `--force`, `treekeeper fleet`, `treekeeper explain TK1`, `treekeeper sync --adopt`,\n\
                    `treekeeper sync --revision v2`, `treekeeper plan --out FILE`, a stray ` and `treekeeper ";
        insta::assert_snapshot!(reader.complete(&text.into()), @"
        `treekeeper resume --server http://tk --cluster 'eu 1'`, `--force`, `treekeeper fleet --server http://tk`, `treekeeper explain TK1`, `treekeeper sync --adopt --server http://tk --cluster 'eu 1' --revision v1`,
        `treekeeper sync --revision v2 --server http://tk --cluster 'eu 1'`, `treekeeper plan --out a.json --cluster 'eu 1'`, a stray ` and `treekeeper
        ");
    }
}
