//! The lines of the repository file that describe adopted subtrees.

use std::fmt::Write;

use treekeeper_model::Mount;
use treekeeper_model::dubbo::RuleKind;
use treekeeper_model::{Layout, ZnodePath, json_object, printable};

use super::existing::allows_directory_files;
use super::root::AdoptedSubtree;
use super::uptake;

/// The start of a new repository file.
pub const NEW_SETTINGS: &str = "\
# The repository file: which files become which znodes, and the rules for them.
# Servers and credentials belong in the machine configuration.

# A sync keeps the changes of other clients, and is refused if a commit conflicts with them.
on_drift = \"never-overwrite\"
";

/// Additions to a repository file, as TOML.
#[derive(Clone, Debug, Default)]
pub struct Additions {
    /// `[[mount]]` sections, each after an empty line.
    pub mounts: String,
    /// The items of `ignore` in `[ownership]`, each with a comment.
    pub ignore: Vec<(String, String)>,
    /// The lines of `[ownership.json]`.
    pub json: String,
    /// `[[validate]]` sections, each after an empty line.
    pub validate: String,
    /// `[[acl.rule]]` sections, each after an empty line.
    pub acl_rules: String,
}

impl Additions {
    /// Adds the mount of a subtree, or of the directory at `at` that has its file.
    pub(super) fn add_mount(&mut self, root: &AdoptedSubtree, at: &ZnodePath, from: &str, layout: Layout) {
        self.mounts += &format!(
            "\n# {}\n{}",
            uptake::comment(root),
            mount_section(at, from, layout)
        );
        if layout == Layout::Files {
            self.mounts += &mount_options(root);
        }
    }

    /// Adds the mount of a `leaves` directory, with the keys that differ from their defaults.
    pub(super) fn add_directory(&mut self, root: &AdoptedSubtree, mount: &Mount) {
        self.add_mount(root, &mount.at, &mount.from, mount.layout);
        let keys = serde_json::to_value(mount).unwrap_or_default();
        let keys = keys.as_object().into_iter().flatten();
        for (key, value) in keys.filter(|(key, _)| !["at", "from", "layout"].contains(&key.as_str())) {
            // Such a JSON value is valid TOML.
            self.mounts += &format!("{key} = {value}\n");
        }
    }

    /// Adds the ownership and validation rules of a subtree.
    pub(super) fn add_rules(&mut self, root: &AdoptedSubtree) {
        for ignored in &root.ignored {
            self.ignore
                .push((quoted(&ignored.path), printable(&ignored.reason).into_owned()));
        }
        for secret in &root.secrets {
            self.ignore
                .push((quoted(secret.path.as_str()), "contains a secret".to_owned()));
        }

        if let (Some(keys), [(_, data)]) = (root.system.owned_keys(), &root.files[..])
            && json_object(data).is_some()
        {
            self.json += &format!(
                "{} = {}\n",
                quoted(root.path.as_str()),
                serde_json::Value::from(keys.0)
            );
        }

        // Writing to a String cannot fail.
        let text = &mut self.validate;
        for rule in &root.validate {
            let globs: Vec<String> = rule.globs.iter().map(|glob| quoted(glob)).collect();
            let globs = globs.join(",\n  ");
            let format = rule.format;
            let _ = write!(text, "\n[[validate]]\npaths = [{globs}]\nformat = \"{format}\"\n");
            if let Some(kind) = rule.kind {
                let _ = writeln!(text, "schema = {}", quoted(&schema_file(kind)));
            }
            if !rule.exclude.is_empty() {
                let lines = rule.exclude.iter().map(|path| format!("  {},\n", quoted(path)));
                let _ = write!(
                    text,
                    "# These znodes are invalid and are not checked.\nexclude = [\n{}]\n",
                    lines.collect::<String>()
                );
            }
        }
    }
}

/// Returns the section that declares a mount.
pub fn mount_section(at: &ZnodePath, from: &str, layout: Layout) -> String {
    let at = quoted(at.as_str());
    let from = quoted(from);
    let layout = quoted(layout.into_str());
    format!("[[mount]]\nat = {at}\nfrom = {from}\nlayout = {layout}\n")
}

/// Returns the file of the schema for a kind of Dubbo's rules.
pub(super) fn schema_file(kind: &RuleKind) -> String {
    format!("dubbo/schemas/{}.json", kind.suffix)
}

/// Returns a TOML string. JSON's escapes are valid TOML, and no path has a control character.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Returns the optional keys of a subtree's mount.
fn mount_options(root: &AdoptedSubtree) -> String {
    let mut text = String::new();
    // The application creates a znode for each new topic, user or instance, and needs it.
    if root.system.other_writers().is_some() {
        text += "trim = false\n";
    }
    let directory_files = match &root.existing {
        Some(existing) => existing.directory_files,
        None => allows_directory_files(root.files.iter().map(|(name, _)| name)),
    };
    if directory_files {
        text += "directory_files = true\n";
    }
    if let Some(existing) = &root.existing
        && !existing.ignore.is_empty()
    {
        let patterns: Vec<String> = existing.ignore.iter().map(|pattern| quoted(pattern)).collect();
        text += &format!("ignore = [{}]\n", patterns.join(", "));
    }
    text
}
