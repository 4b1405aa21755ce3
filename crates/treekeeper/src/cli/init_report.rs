//! The report of `init`: the subtrees that it adopted or left out, and the commands to run next.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_adoption::{AdoptedSubtree, Form, Secret, SkipKind, Skipped, System};
use treekeeper_app::authoring::init::ClusterScan;
use treekeeper_app::settings::Settings;
use treekeeper_model::{counted, printable};

use super::init_commands::Commands;

/// A new repository.
#[derive(Serialize, JsonSchema)]
pub(crate) struct InitReply {
    directory: String,
    /// The prefix of the files' names in the text, which does not show `directory`.
    #[serde(skip)]
    layer: PathBuf,
    /// The subtrees that the repository manages.
    roots: Vec<RootReply>,
    /// Runtime state, and other subtrees that are left alone.
    skipped: Vec<Skipped>,
    /// Znodes that are left out because they contain secrets.
    secrets: Vec<String>,
    /// The location of the first secret in each of these znodes, and the command that adopts it anyway.
    secret_lines: Vec<Overridable>,
    /// The entries of `skipped` that only look like runtime state, each with the command that adopts it anyway.
    suspected: Vec<Overridable>,
    /// The parts of suspected subtrees that look like configuration, each with the command that adopts it.
    configuration_parts: Vec<Overridable>,
    /// Managed znodes that no validation rule checks, because they do not parse.
    unvalidated: Vec<Skipped>,
    /// The lines of the repository file that keep the ACLs that a new znode would not inherit.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    acl_rules: Vec<String>,

    /// The commands that lead to the first sync.
    next: Vec<String>,
    /// The section that the machine configuration still needs, so that syncs reload Solr.
    solr: Option<&'static str>,
}

/// A subtree that is left out because it may contain secrets or runtime state.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Overridable {
    path: String,
    reason: String,
    /// The line of a secret, from 1.
    line: Option<usize>,
    /// Whether its entry in `[ownership]` must be deleted for the command to take effect.
    is_ignored: bool,
    command: String,
    /// Whether the text offers the commands of its parts instead.
    #[serde(skip)]
    has_parts: bool,
}

/// A subtree of a new repository.
#[derive(Serialize, JsonSchema)]
pub(crate) struct RootReply {
    path: String,
    /// `solr`, `patroni`, `clickhouse`, `dubbo`, `spring`, `kafka`, `helix` or `other`.
    system: &'static str,
    /// `files`, `leaves` or `tree file`.
    layout: &'static str,
    /// Its file or directory in the repository.
    from: String,
    znodes: usize,
}

fn layout(root: &AdoptedSubtree) -> &'static str {
    match root.form {
        Form::Mount(layout) => layout.into_str(),
        Form::TreeFile => "tree file",
    }
}

impl InitReply {
    /// Summarizes which subtrees were adopted and which were left out, with the commands to run next.
    pub(super) fn new(
        commands: &Commands<'_>,
        settings: &Settings,
        found: &ClusterScan,
        places: Vec<String>,
        next: Vec<String>,
    ) -> InitReply {
        let roots = &found.roots;
        let root_reply = |(root, from): (&AdoptedSubtree, String)| RootReply {
            path: root.path.as_str().to_owned(),
            system: root.system.into_str(),
            layout: layout(root),
            from,
            znodes: root.znodes,
        };
        let secret = |secret: &Secret| Overridable {
            path: secret.path.as_str().to_owned(),
            reason: match (&secret.line, &secret.member) {
                (Some((line, text)), _) => format!("line {line}: {text}"),
                (None, Some(member)) => format!("{member} in this archive contains a secret"),
                (None, None) => "the name, location or content indicates a secret".to_owned(),
            },
            line: secret.line.as_ref().map(|(line, _)| *line),
            is_ignored: !next.is_empty(),
            command: commands.export(secret.path.as_str()),
            has_parts: false,
        };

        let secrets = roots.iter().flat_map(|root| &root.secrets);
        let ignored = roots.iter().flat_map(|root| &root.ignored).map(|it| (it, true));
        let skipped = found.skipped.iter().map(|it| (it, false)).chain(ignored);
        let mut suspected = Vec::new();
        let mut configuration_parts = Vec::new();
        for (subtree, is_ignored) in skipped.clone() {
            let SkipKind::Suspected(parts) = &subtree.kind else {
                continue;
            };
            let addable = |path: &str, reason: &str, has_parts| Overridable {
                path: path.to_owned(),
                reason: reason.to_owned(),
                line: None,
                is_ignored,
                command: commands.add(path),
                has_parts,
            };
            suspected.push(addable(&subtree.path, &subtree.reason, !parts.is_empty()));
            configuration_parts.extend(
                parts
                    .iter()
                    .map(|part| addable(part.as_str(), "the name suggests configuration", false)),
            );
        }
        let has_solr = roots.iter().any(|root| root.system == System::Solr);

        InitReply {
            directory: commands.files_directory().to_string_lossy().into_owned(),
            layer: commands.layer(),
            // `places` has the file or directory of each subtree, or an empty string if it has no files.
            roots: roots
                .iter()
                .zip(places)
                .filter(|(_, from)| !from.is_empty())
                .map(root_reply)
                .collect(),
            suspected,
            configuration_parts,
            skipped: skipped.map(|(it, _)| it.clone()).collect(),
            secrets: secrets.clone().map(|it| it.path.as_str().to_owned()).collect(),
            secret_lines: secrets.map(secret).collect(),
            unvalidated: roots.iter().flat_map(|root| root.unvalidated.clone()).collect(),
            acl_rules: found
                .acl_rules()
                .sections()
                .trim_start()
                .lines()
                .map(str::to_owned)
                .collect(),
            next,
            // Suggest a `[solr]` section if configsets were adopted and none is configured.
            solr: (has_solr && matches!(settings.solr(), Ok(None)))
                .then_some(treekeeper_engine::solr::SECTION_EXAMPLE),
        }
    }

    /// Returns the ways to manage the znodes with secrets.
    fn secret_advice(&self) -> Vec<String> {
        let Some(first) = self.secret_lines.first() else {
            return Vec::new();
        };
        let export = if first.is_ignored {
            "Delete the znode's line from [ownership] in treekeeper.toml, then export the znode"
        } else {
            "Export the znode"
        };
        vec![
            format!("1. {export}, as in: {}", first.command),
            "2. If the data is secret, encrypt the file with age or sops and delete the plaintext. Set the \
             mount's `from` to the encrypted file, and add an [[encrypted]] rule (docs/secure/secrets.md)."
                .to_owned(),
            "3. Otherwise, commit the file unchanged. To make `init` adopt the znode, list its path in \
             `not_secret` of [secrets] in the machine configuration."
                .to_owned(),
        ]
    }

    /// Renders the reply as titled lists of at most `rows_max` rows each.
    pub(super) fn text(&self, rows_max: usize) -> String {
        let root = |root: &RootReply| {
            (
                root.path.clone(),
                format!(
                    "{} ({}, {})",
                    self.layer.join(&root.from).display(),
                    root.layout,
                    counted(root.znodes, "znode")
                ),
            )
        };
        let skipped = |skipped: &Skipped| (skipped.path.clone(), skipped.reason.clone());
        let alone = |text: &String| (text.clone(), String::new());
        let secret = |secret: &Overridable| (secret.path.clone(), secret.reason.clone());
        let command = |excluded: &Overridable| {
            let first = if excluded.is_ignored {
                "  # and delete its line from [ownership] in treekeeper.toml"
            } else {
                ""
            };
            alone(&format!("{}{first}", excluded.command))
        };

        let solr = self.solr.iter().flat_map(|section| section.lines());
        let lists: [(&str, Vec<_>); 10] = [
            ("Managed:", self.roots.iter().map(root).collect()),
            ("Not managed:", self.skipped.iter().map(skipped).collect()),
            (
                "These parts of an application's state appear to be configuration. To adopt one:",
                self.configuration_parts.iter().map(command).collect(),
            ),
            (
                "To adopt a subtree that was mistaken for an application's state:",
                self.suspected
                    .iter()
                    .filter(|it| !it.has_parts)
                    .map(command)
                    .collect(),
            ),
            (
                "Managed, but not validated:",
                self.unvalidated.iter().map(skipped).collect(),
            ),
            (
                if self.next.is_empty() {
                    "Excluded because they contain secrets:"
                } else {
                    "Excluded because they contain secrets (see [ownership] in treekeeper.toml):"
                },
                self.secret_lines.iter().map(secret).collect(),
            ),
            (
                "To manage one of these znodes:",
                self.secret_advice().iter().map(alone).collect(),
            ),
            (
                "ACL rules in treekeeper.toml:",
                self.acl_rules.iter().map(alone).collect(),
            ),
            (
                "To reload Solr's collections after a sync, add this section to the machine configuration, \
                 with your URL:",
                solr.map(|line| alone(&line.to_owned())).collect(),
            ),
            (
                "The files are staged. Review them, then run:",
                self.next.iter().map(alone).collect(),
            ),
        ];

        let lists = lists.iter().filter(|(_, rows)| !rows.is_empty());
        lists
            .map(|(title, rows)| list(title, rows, rows_max))
            .collect::<Vec<_>>()
            .join("\n")
    }
}

/// Returns a title and rows of two columns.
fn list(title: &str, rows: &[(String, String)], rows_max: usize) -> String {
    const WIDTH_MAX: usize = 36;
    let width = rows
        .iter()
        .map(|(first, _)| first.chars().count())
        .max()
        .unwrap_or(0)
        .min(WIDTH_MAX);
    let mut text = format!("{title}\n");
    for (first, second) in rows.iter().take(rows_max) {
        text.push_str(format!("  {:<width$}  {}", printable(first), printable(second)).trim_end());
        text.push('\n');
    }
    if let more @ 1.. = rows.len().saturating_sub(rows_max) {
        text.push_str(&format!("  and {more} more (-v lists all)\n"));
    }
    text
}
