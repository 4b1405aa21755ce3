//! The export of live ACLs as `[[acl.rule]]` sections, with the principals that the machine configuration must define.

use std::collections::BTreeMap;
use std::fmt::Write;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::acl::{Acl, Identity, letters};
use treekeeper_model::acl_rules::{ANYONE, SELF};
use treekeeper_model::{NAMED_MAX, Subtrees, ZnodePath, listed, printable, printable_json};
use treekeeper_sync::plan::acls::FoundAcl;

/// ACL rules that reproduce the current ACLs of a subtree.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ExportedRules {
    /// The rules, in the order of the repository file. The last rule that matches a znode wins.
    pub rules: Vec<ExportedRule>,
    /// The identity of each principal, without the hash of a digest.
    pub principals: BTreeMap<String, String>,
    /// The znodes whose ACLs cannot be read, or that no glob can name alone.
    pub left_out: Vec<String>,
}

/// One `[[acl.rule]]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ExportedRule {
    pub paths: Vec<String>,
    pub grant: BTreeMap<String, String>,
}

impl ExportedRules {
    /// Returns the rules for these znodes, which come parents first. `session` lists treekeeper's own identities.
    pub fn of(found: impl Iterator<Item = (ZnodePath, FoundAcl)>, session: &[Identity]) -> ExportedRules {
        let mut exported = ExportedRules::default();
        let mut acls = BTreeMap::new();
        for (path, found) in found {
            match found {
                FoundAcl::Present(live) => drop(acls.insert(path, Acl::of_grants(live.acl.grants()))),
                FoundAcl::Hidden => exported.left_out.push(path.as_str().to_owned()),
                FoundAcl::Absent => {}
            }
        }

        // A deeper rule must come later. Rules of the same depth never overlap.
        let mut rules: BTreeMap<(usize, &Acl), Vec<String>> = BTreeMap::new();
        for (path, acl) in &acls {
            match path.parent().and_then(|parent| acls.get(&parent)) {
                // The parent's rule ends in `/**`, and so covers this znode.
                Some(above) if above == acl => {}
                // A glob would read the `*` as a wildcard.
                _ if path.as_str().contains('*') => exported.left_out.push(path.as_str().to_owned()),
                _ => rules
                    .entry((path.names().count(), acl))
                    .or_default()
                    .push(format!("{}/**", path.as_str())),
            }
        }

        // If the session has exactly one login, the rules name it by `SELF`, even where the server has masked
        // its hash. An `ip` identity needs no credentials, and an ACL cannot name `super`.
        let own: Vec<&Identity> = session
            .iter()
            .filter(|it| !["ip", "super"].contains(&&*it.scheme))
            .collect();
        let mut names = BTreeMap::from([(Identity::anyone(), ANYONE.to_owned())]);
        if let [own] = own[..] {
            names.extend([own.clone(), Identity::of_label(&own.label())].map(|it| (it, SELF.to_owned())));
        }

        for ((_, acl), paths) in rules {
            let grant = acl.grants().map(|(identity, permissions)| {
                let name = names
                    .entry(identity)
                    .or_insert_with_key(|it| exported.principal(it));
                (name.clone(), letters(permissions))
            });
            let grant = grant.collect();
            exported.rules.push(ExportedRule { paths, grant });
        }
        exported
    }

    /// Returns the rules for the subtrees whose ACLs differ from their parents', which a new znode would not inherit.
    pub fn of_exceptions(
        found: &BTreeMap<ZnodePath, FoundAcl>,
        managed: &Subtrees,
        session: &[Identity],
    ) -> ExportedRules {
        let mut exceptions = Subtrees::default();
        for (path, own) in found.iter().filter(|(path, _)| managed.covers(path)) {
            if let (FoundAcl::Present(own), Some(FoundAcl::Present(inherited))) =
                (own, path.parent().and_then(|parent| found.get(&parent)))
                && !own.acl.is_same_as(&inherited.acl)
            {
                exceptions.insert(path.clone());
            }
        }
        let covered = found.iter().filter(|(path, _)| exceptions.covers(path));
        ExportedRules::of(covered.map(|(path, acl)| (path.clone(), acl.clone())), session)
    }

    /// Names the subtrees of [`ExportedRules::of_exceptions`], as the start of a warning; safe to print.
    pub fn differences(&self) -> Option<String> {
        let globs = self
            .rules
            .iter()
            .flat_map(|rule| &rule.paths)
            .chain(&self.left_out);
        let paths = Vec::from_iter(globs.map(|glob| printable(glob.trim_end_matches("/**"))));
        (!paths.is_empty()).then(|| {
            format!(
                "the ACL of {} differs from the parent's ACL",
                listed(&paths, NAMED_MAX)
            )
        })
    }

    /// Adds a principal that is named after its identity, and returns the name.
    fn principal(&mut self, identity: &Identity) -> String {
        let words = identity.name().split(|it: char| !it.is_ascii_alphanumeric());
        let stem = words
            .filter(|word| !word.is_empty())
            .collect::<Vec<_>>()
            .join("-")
            .to_lowercase();
        let is_free =
            |name: &String| !["", ANYONE, SELF].contains(&&**name) && !self.principals.contains_key(name);
        let numbered = (1..).map(|number| {
            format!(
                "{}-{stem}-{number}",
                identity
                    .scheme
                    .replace(|it: char| !it.is_ascii_alphanumeric(), "")
            )
        });
        let name = [stem.clone()]
            .into_iter()
            .chain(numbered)
            .find(is_free)
            .unwrap_or_default();
        self.principals.insert(name.clone(), identity.label());
        name
    }

    /// Returns the rules as TOML, followed by the principals as a comment.
    pub fn text(&self) -> String {
        // A JSON string is a TOML string.
        let string = |text: &str| printable_json(&serde_json::Value::from(text).to_string()).into_owned();
        let mut out = String::new();

        for ExportedRule { paths, grant } in &self.rules {
            let paths: Vec<String> = paths.iter().map(|path| string(path)).collect();
            let grant: Vec<String> = grant
                .iter()
                .map(|(name, letters)| format!("{name} = \"{letters}\""))
                .collect();
            let apart = if out.is_empty() { "" } else { "\n" };
            let _ = writeln!(
                out,
                "{apart}[[acl.rule]]\npaths = [{}]\ngrant = {{ {} }}",
                paths.join(", "),
                grant.join(", ")
            );
        }

        if !self.principals.is_empty() {
            out.push_str("\n# Add these principals to the machine configuration:\n# [acl.principals]\n");
        }
        for (name, label) in &self.principals {
            // A digest identity includes a password hash, which belongs in a file and is not printed.
            let _ = if label.starts_with("digest:") {
                writeln!(
                    out,
                    "# {name} = {{ file = \"/etc/treekeeper/{name}.acl\" }}  # contains {}",
                    string(&format!("{label}:HASH"))
                )
            } else {
                writeln!(out, "# {name} = {}", string(label))
            };
        }
        out
    }
}
