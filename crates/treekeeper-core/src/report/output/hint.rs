//! The rendering of commands in hints, so that the reader can run them exactly as printed.
//!
//! Reports, the audit log and the outbox store a command without context, as a code span such as `treekeeper resume`.
//! The front end that shows the hint adds the options that the reader needs to reach the same cluster.

use std::borrow::Cow;

use crate::model::{printable, shell_word};

/// The commands that a daemon can run.
const REMOTE: &str = "activity approve audit blame diff fleet history hosts lock monitor pause plan promote reject restore \
                      resume retry rollback status stop sync unpin";
/// The other commands that work on one cluster.
const LOCAL: &str = "acl agent apply capture doctor export get import init ln ls resolve set tree";
/// The commands that read the repository.
const READS_GIT: &str = "apply approve blame capture diff doctor fleet history plan promote reject retry rollback serve status sync";
/// The commands that act on all clusters.
const FLEET_ACTIONS: &str = "approve fleet promote reject retry";
/// The options that keep a command from running in a daemon.
const LOCAL_OPTIONS: [&str; 4] = ["--out", "--worktree", "--against", "--show-secrets"];

/// The options that a reader needs in the commands of hints.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Invocation {
    options: Vec<(Scope, &'static str, Option<String>)>,
    /// The saved plan that is being applied.
    plan_file: Option<String>,
}

/// The commands that an option is added to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The commands that a daemon can run.
    Server,
    /// The commands that act on one cluster.
    Cluster,
    /// The commands that read the machine configuration.
    Machine,
    /// The commands that read the repository.
    Repository,
    /// One command, to repeat the reader's own arguments.
    Command(&'static str),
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
        let option = value.map(|value| (scope, flag, Some(value.to_string())));
        let option = option.filter(|option| !self.options.contains(option));
        self.options.extend(option);
    }

    /// Adds an option without a value, if it is set.
    pub fn add_switch(&mut self, scope: Scope, flag: &'static str, is_set: bool) {
        if is_set {
            self.options.push((scope, flag, None));
        }
    }

    /// Sets the file of a saved plan, which replaces `FILE` in commands.
    pub fn set_plan_file(&mut self, file: String) {
        self.plan_file = Some(file);
    }

    /// Returns a command with the options that apply to it. Text that is not a treekeeper command stays unchanged.
    pub fn command(&self, line: &str) -> String {
        let words: Vec<&str> = line.split(' ').collect();
        let ["treekeeper", name, arguments @ ..] = &words[..] else {
            return line.to_owned();
        };

        // The lists are command names, separated by spaces. A daemon can run the `REMOTE` commands, and
        // `LOCAL` has the other commands for one cluster. An option's scope says which commands accept it.
        let is_in = |names: &str| names.split(' ').any(|it| it == *name);
        let takes = |scope: Scope| match scope {
            Scope::Server => is_in(REMOTE) && !arguments.iter().any(|it| LOCAL_OPTIONS.contains(it)),
            Scope::Cluster => {
                (is_in(REMOTE) || is_in(LOCAL))
                    && !is_in(FLEET_ACTIONS)
                    && !arguments
                        .iter()
                        .any(|it| ["--fleet", "--stage", "--all"].contains(it))
            }
            Scope::Machine => is_in(REMOTE) || is_in(LOCAL) || is_in("config serve"),
            Scope::Repository => is_in(READS_GIT),
            Scope::Command(own) => own == *name,
        };

        let word = |value: &str| shell_word(&printable(value));
        // Hints use `FILE` as a placeholder for the saved plan.
        let mut line = match &self.plan_file {
            Some(file) if is_in("apply plan") => line.replacen(" FILE", &format!(" {}", word(file)), 1),
            _ => line.to_owned(),
        };
        for (scope, flag, value) in &self.options {
            if takes(*scope) && !arguments.contains(flag) {
                line += &format!(" {flag}");
                if let Some(value) = value {
                    line += &format!(" {}", word(value));
                }
            }
        }
        line
    }

    /// Returns a text with each command in backticks rendered.
    pub fn text<'a>(&self, text: &'a str) -> Cow<'a, str> {
        if *self == Invocation::default() || !text.contains("`treekeeper ") {
            return Cow::Borrowed(text);
        }
        let mut parts = text.split("`treekeeper ");
        let first = parts.next().unwrap_or_default().to_owned();
        Cow::Owned(parts.fold(first, |text, part| match part.split_once('`') {
            Some((command, rest)) => {
                format!("{text}`{}`{rest}", self.command(&format!("treekeeper {command}")))
            }
            None => format!("{text}`treekeeper {part}"),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_gets_only_the_options_that_it_takes() {
        let mut reader = Invocation::default();
        reader.add(Scope::Server, "--server", Some("http://tk"));
        reader.add(Scope::Cluster, "--cluster", Some("eu 1"));
        reader.add(Scope::Command("sync"), "--revision", Some("v1"));
        reader.set_plan_file("a.json".to_owned());
        let text = "`treekeeper resume`, `--force`, `treekeeper fleet`, `treekeeper explain TK1`, `treekeeper sync --adopt`,\n\
                    `treekeeper sync --revision v2`, `treekeeper plan --out FILE`, a stray ` and `treekeeper ";
        insta::assert_snapshot!(reader.text(text), @"
        `treekeeper resume --server http://tk --cluster 'eu 1'`, `--force`, `treekeeper fleet --server http://tk`, `treekeeper explain TK1`, `treekeeper sync --adopt --server http://tk --cluster 'eu 1' --revision v1`,
        `treekeeper sync --revision v2 --server http://tk --cluster 'eu 1'`, `treekeeper plan --out a.json --cluster 'eu 1'`, a stray ` and `treekeeper
        ");
    }
}
