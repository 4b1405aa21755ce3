//! The export of live ACLs as `[[acl.rule]]` sections, with the principals that the machine configuration must define.

use std::collections::BTreeMap;
use std::fmt::Write;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::acl::{Acl, Identity, READ, WRITE, letters};
use treekeeper_model::acl_rules::{ANYONE, AclRule, SELF};
use treekeeper_model::protect::Glob;
use treekeeper_model::{Subtrees, ZnodePath, printable_json};
use treekeeper_plan::acls::FoundAcl;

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

/// The identities that already have a name.
#[derive(Clone, Debug, Default)]
pub struct KnownIdentities {
    /// The identities of treekeeper's session.
    pub session: Vec<Identity>,
    /// `[acl.principals]` of the machine configuration.
    pub principals: BTreeMap<String, Vec<Identity>>,
}

/// The ACLs of some znodes and of their parents.
#[derive(Clone, Debug, Default)]
pub struct LiveAcls(pub BTreeMap<ZnodePath, FoundAcl>);

impl LiveAcls {
    /// Returns whether a znode's ACL is known to differ from its parent's.
    pub fn differs_from_parent(&self, path: &ZnodePath) -> bool {
        let parent = path.parent().and_then(|parent| self.acl(&parent));
        self.acl(path)
            .zip(parent)
            .is_some_and(|(own, parent)| !own.is_same_as(parent))
    }

    /// Returns whether a znode may not be readable by everyone, and would not inherit that from its parent in a copy
    /// of the subtrees `copied`.
    pub fn is_closed_by_itself(&self, path: &ZnodePath, copied: &Subtrees) -> bool {
        let Some(own) = self.acl(path) else {
            return true;
        };
        let parent = path
            .parent()
            .filter(|parent| !parent.is_root() && copied.covers(parent));
        let inherited = parent.and_then(|parent| self.acl(&parent));
        own.granted_to(&[]) & READ == 0 && !inherited.is_some_and(|inherited| own.is_same_as(inherited))
    }

    /// Returns whether anyone who can read an ancestor of a znode cannot read the znode.
    pub fn is_closed_below(&self, path: &ZnodePath, ancestor: &ZnodePath) -> bool {
        let acls = self.acl(path).zip(self.acl(ancestor));
        acls.is_some_and(|(own, above)| !above.beyond(own).having(READ).0.is_empty())
    }

    fn acl(&self, path: &ZnodePath) -> Option<&Acl> {
        match self.0.get(path)? {
            FoundAcl::Present(live) => Some(&live.acl),
            FoundAcl::Hidden | FoundAcl::Absent => None,
        }
    }
}

/// Returns the glob for a subtree, unless it would be too long or read a `*` in a name as a wildcard.
pub fn subtree_glob(top: &ZnodePath) -> Option<Glob> {
    if top.as_str().contains('*') {
        return None;
    }
    Glob::parse(&format!("{}/**", top.as_str())).ok()
}

impl ExportedRules {
    /// Returns the rules for these znodes, which come parents first.
    pub fn of(found: impl Iterator<Item = (ZnodePath, FoundAcl)>, known: &KnownIdentities) -> ExportedRules {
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
            // The parent's rule ends in `/**`, and so covers this znode.
            if path.parent().and_then(|parent| acls.get(&parent)) == Some(acl) {
                continue;
            }
            match subtree_glob(path) {
                Some(glob) => rules
                    .entry((path.names().count(), acl))
                    .or_default()
                    .push(glob.as_str().to_owned()),
                None => exported.left_out.push(path.as_str().to_owned()),
            }
        }

        // If the session has exactly one login, the rules name it by `SELF`, even where the server has masked
        // its hash. An `ip` identity needs no credentials, and an ACL cannot name `super`.
        let own: Vec<&Identity> = known
            .session
            .iter()
            .filter(|it| !["ip", "super"].contains(&&*it.scheme))
            .collect();
        let mut names = BTreeMap::from([(Identity::anyone(), ANYONE.to_owned())]);
        // A read-only login is not the syncer's.
        if let [own] = own[..]
            && acls.values().any(|acl| {
                acl.granted_to(std::slice::from_ref(own)) & WRITE != 0
                    && acl.grants().any(|(it, _)| it.label() == own.label())
            })
            && known
                .principals
                .get(SELF)
                .is_none_or(|configured| *configured == [own.clone()])
        {
            names.extend([own.clone(), Identity::of_label(&own.label())].map(|it| (it, SELF.to_owned())));
        }

        for ((_, acl), paths) in rules {
            let grant = acl.grants().map(|(identity, permissions)| {
                let name = names
                    .entry(identity)
                    .or_insert_with_key(|it| exported.principal(it, known));
                (name.clone(), letters(permissions))
            });
            let mut grant: BTreeMap<String, String> = grant.collect();
            // A rule must name a principal, even if only the superuser has access.
            if grant.is_empty() {
                grant.insert(ANYONE.to_owned(), String::new());
            }
            exported.rules.push(ExportedRule { paths, grant });
        }
        exported
    }

    /// Returns the rules for the ACLs that a copy of the `managed` subtrees would not inherit, here or in another
    /// cluster.
    pub fn of_exceptions(found: &LiveAcls, managed: &Subtrees, known: &KnownIdentities) -> ExportedRules {
        let mut exceptions = Subtrees::default();
        for path in found.0.keys().filter(|path| managed.covers(path)) {
            if found.differs_from_parent(path) || found.is_closed_by_itself(path, managed) {
                exceptions.insert(path.clone());
            }
        }
        let covered = found.0.iter().filter(|(path, _)| exceptions.covers(path));
        ExportedRules::of(covered.map(|(path, acl)| (path.clone(), acl.clone())), known)
    }

    /// Returns whether a repository file's rules already grant the same at the top of each of these rules' subtrees.
    pub fn are_in(&self, declared: &[AclRule]) -> bool {
        let is_declared = |glob: &str, grant: &BTreeMap<String, String>| {
            let Ok(top) = Glob::parse(glob).map(|glob| glob.prefix()) else {
                return false;
            };
            let last = declared
                .iter()
                .rfind(|rule| rule.paths.iter().any(|glob| glob.matches(&top)));
            last.is_some_and(|rule| {
                let granted = rule
                    .grant
                    .iter()
                    .map(|(name, bits)| (name.clone(), letters(*bits)));
                rule.paths.iter().any(|it| it.as_str() == glob) && granted.eq(grant.clone())
            })
        };
        self.rules
            .iter()
            .all(|rule| rule.paths.iter().all(|glob| is_declared(glob, &rule.grant)))
    }

    /// Returns the rules as an addition to a repository file, after an empty line.
    pub fn sections(&self) -> String {
        if self.rules.is_empty() {
            return String::new();
        }
        let advice = "A sync that sets one of these ACLs needs its principals in the machine configuration";
        format!(
            "\n# These rules keep the ACLs that the znodes had.\n{}",
            self.text_with(advice)
        )
    }

    /// Adds the principal of an identity, and returns its name: the configured one, or else a new one.
    fn principal(&mut self, identity: &Identity, known: &KnownIdentities) -> String {
        let is_meant = |it: &Identity| it == identity || Identity::of_label(&it.label()) == *identity;
        let configured = known
            .principals
            .iter()
            .find(|(name, identities)| *name != SELF && matches!(&identities[..], [only] if is_meant(only)));
        if let Some((name, _)) = configured {
            self.principals.insert(name.clone(), identity.label());
            return name.clone();
        }

        let words = identity.name().split(|it: char| !it.is_ascii_alphanumeric());
        let stem = words
            .filter(|word| !word.is_empty())
            .collect::<Vec<_>>()
            .join("-")
            .to_lowercase();
        let is_free = |name: &String| {
            !["", ANYONE, SELF].contains(&&**name)
                && !self.principals.contains_key(name)
                && !known.principals.contains_key(name)
        };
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
        self.text_with("Add these principals to the machine configuration")
    }

    fn text_with(&self, advice: &str) -> String {
        // A JSON string is a TOML string.
        let string = |text: &str| printable_json(&serde_json::Value::from(text).to_string()).into_owned();
        // A configured principal can have any name.
        let key = |name: &str| {
            let is_bare = name
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || "-_".contains(it));
            if is_bare { name.to_owned() } else { string(name) }
        };
        let mut out = String::new();

        for ExportedRule { paths, grant } in &self.rules {
            let paths: Vec<String> = paths.iter().map(|path| string(path)).collect();
            let grant: Vec<String> = grant
                .iter()
                .map(|(name, letters)| format!("{} = \"{letters}\"", key(name)))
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
            let _ = writeln!(out, "\n# {advice}:\n# [acl.principals]");
        }
        for (name, label) in &self.principals {
            let name = key(name);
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
