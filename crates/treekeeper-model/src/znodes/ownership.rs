//! Ownership rules, which leave znodes to applications: the globs of `[ownership]` and the ignore patterns of mounts.
//!
//! A glob covers the znodes that it matches and everything below them. The globs are kept in a trie, so a lookup
//! costs about the same for ten thousand globs as for one.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::Serialize;

use super::protect::{ANY_DEPTH, Glob, name_matches};
use super::shared_json::{JsonRule, OwnedKeys};
use super::tree::Tree;
use crate::{Layout, Mount, ZnodePath, printable, quoted};

/// The maximum number of globs in one `[ownership]` section.
const OWNERSHIP_GLOBS_MAX: usize = 10_000;

/// How much of a znode is left to the application; where several rules match, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Share {
    /// The znode matches a mount's `ignore`: it is never deleted.
    MountIgnore,
    /// The znode is created if absent, and never changed or deleted.
    CreateOnly,
    /// The znode is never read, created, changed, deleted or reported.
    Ignore,
}

/// Where a rule is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RuleSource {
    Repository,
    /// The configuration of the machine that syncs.
    Configuration,
}

/// One glob, and the degree to which its znodes belong to the application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnershipRule {
    /// The znode that the glob is relative to: the root, or a mount point.
    base: ZnodePath,
    glob: Glob,
    /// The glob or the pattern as it is written.
    pub written: Box<str>,
    pub share: Share,
    pub source: RuleSource,
}

/// A set of rules. A clone shares them.
#[derive(Clone, Default)]
pub struct Ownership {
    index: Option<Arc<Index>>,
    json: Arc<[JsonRule]>,
}

struct Index {
    rules: Vec<OwnershipRule>,
    /// The nodes of the trie, the root first.
    nodes: Vec<RuleNode>,
    has_ignores: bool,
}

#[derive(Default)]
struct RuleNode {
    literal: BTreeMap<Box<str>, usize>,
    /// Names with a `*`.
    patterns: BTreeMap<Box<str>, usize>,
    /// The node that `**` leads to.
    any_depth: Option<usize>,
    /// Whether `**` leads here, so that any further name stays here.
    repeats: bool,
    rules: Vec<usize>,
}

/// A cursor in the trie at one znode, from which the znode's children are looked up.
#[derive(Clone)]
pub struct OwnershipCursor<'a> {
    index: Option<&'a Index>,
    reached: Vec<usize>,
    rule: Option<&'a OwnershipRule>,
}

impl OwnershipRule {
    /// Returns the rule for a glob of `[ownership]`.
    ///
    /// # Errors
    /// Why the glob is invalid; the message includes the text and its key.
    pub fn parse(text: &str, share: Share, source: RuleSource) -> Result<OwnershipRule, String> {
        let glob = Glob::parse(text).map_err(|error| {
            let shown: String = text.chars().take(100).collect();
            format!("{} in `{}` of [ownership]: {error}", quoted(&shown), share.key())
        })?;
        Ok(OwnershipRule {
            base: ZnodePath::root(),
            glob,
            written: text.into(),
            share,
            source,
        })
    }

    /// Returns the rules for a mount's ignore patterns. In the `leaves` layout they match files, not znodes.
    pub fn of_mount(mount: &Mount, source: RuleSource) -> impl Iterator<Item = OwnershipRule> {
        let patterns = match mount.layout {
            Layout::Files => &mount.ignore[..],
            Layout::Leaves => &[],
        };
        patterns.iter().map(move |pattern| OwnershipRule {
            base: mount.at.clone(),
            glob: pattern.glob().clone(),
            written: pattern.to_string().into(),
            share: Share::MountIgnore,
            source,
        })
    }

    /// Returns whether the rule can apply to a znode at or below `top`.
    pub fn overlaps(&self, top: &ZnodePath) -> bool {
        if self.base.is_root() {
            return self.glob.overlaps(top);
        }
        self.base.is_within(top) || top.is_within(&self.base)
    }

    /// Returns the znode of an `ignore` entry in `[ownership]` that has no wildcard.
    pub(crate) fn ignored_znode(&self) -> Option<ZnodePath> {
        let is_literal = !self.glob.as_str().contains('*');
        (self.share == Share::Ignore && is_literal).then(|| self.glob.prefix())
    }

    /// Returns the warning about a znode that the files define and this rule ignores; safe to print.
    pub fn overriding(&self, path: &ZnodePath) -> String {
        let path = printable(path.as_str());
        let glob = printable(&self.written);
        format!(
            "{path} is defined in the files but never synced, because it matches {glob} in `ownership.ignore`"
        )
    }
}

impl Share {
    /// Returns the key that lists such globs.
    pub fn key(self) -> &'static str {
        match self {
            Share::MountIgnore | Share::Ignore => "ignore",
            Share::CreateOnly => "create_only",
        }
    }
}

impl fmt::Display for OwnershipRule {
    /// Writes the rule's effect and its source; safe to print.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (effect, section) = match self.share {
            Share::MountIgnore => ("never deletes this znode", "[[mount]]"),
            Share::CreateOnly => ("only creates this znode if it is missing", "[ownership]"),
            Share::Ignore => ("ignores this znode", "[ownership]"),
        };
        let source = match self.source {
            RuleSource::Repository => "repository",
            RuleSource::Configuration => "configuration",
        };
        let glob = printable(&self.written);
        let key = self.share.key();
        write!(
            formatter,
            "treekeeper {effect} ({glob} in `{key}` of {section} in the {source})"
        )
    }
}

impl Ownership {
    /// Returns the set of these rules.
    pub fn new(rules: Vec<OwnershipRule>) -> Ownership {
        if rules.is_empty() {
            return Ownership::default();
        }

        // Build a trie with one edge for each name, so that a walk down a tree matches all rules at once.
        let mut nodes = vec![RuleNode::default()];
        for (place, rule) in rules.iter().enumerate() {
            // The glob is relative to the rule's base, whose names are literal even if they contain a `*`.
            let base = rule.base.names().map(|name| (name, false));
            let glob = rule.glob.as_str()[1..].split('/');
            let names = base.chain(glob.map(|name| (name, name.contains('*'))));
            let end = names.fold(0, |at, (name, is_pattern)| {
                let new = nodes.len();
                let repeats = is_pattern && name == ANY_DEPTH;
                let next = *match (repeats, is_pattern) {
                    (true, _) => nodes[at].any_depth.get_or_insert(new),
                    (false, true) => nodes[at].patterns.entry(name.into()).or_insert(new),
                    (false, false) => nodes[at].literal.entry(name.into()).or_insert(new),
                };
                if next == new {
                    nodes.push(RuleNode {
                        repeats,
                        ..RuleNode::default()
                    });
                }
                next
            });
            nodes[end].rules.push(place);
        }

        let has_ignores = rules.iter().any(|rule| rule.share == Share::Ignore);
        Ownership {
            index: Some(Arc::new(Index {
                rules,
                nodes,
                has_ignores,
            })),
            json: Arc::default(),
        }
    }

    /// Checks the number of globs of one `[ownership]` section.
    ///
    /// # Errors
    /// There are too many globs.
    pub fn check_size(globs: usize) -> Result<(), String> {
        if globs <= OWNERSHIP_GLOBS_MAX {
            Ok(())
        } else {
            Err(format!(
                "[ownership] has {globs} globs; the limit is {OWNERSHIP_GLOBS_MAX}"
            ))
        }
    }

    /// Returns the rules, in the order in which they were given.
    pub fn rules(&self) -> &[OwnershipRule] {
        self.index.as_ref().map_or(&[], |index| &index.rules)
    }

    /// Returns the rules of both sets.
    pub fn with(&self, other: &Ownership) -> Ownership {
        let both = match (&self.index, &other.index) {
            (_, None) => self.clone(),
            (None, _) => other.clone(),
            _ => Ownership::new([self.rules(), other.rules()].concat()),
        };
        both.with_json([self.json(), other.json()].concat())
    }

    /// Returns the set with these rules for JSON znodes.
    pub fn with_json(self, rules: Vec<JsonRule>) -> Ownership {
        Ownership {
            json: rules.into(),
            ..self
        }
    }

    /// Returns the rules for JSON znodes.
    pub fn json(&self) -> &[JsonRule] {
        &self.json
    }

    /// Returns the application's keys of a znode that is compared as JSON; `None` for any other znode.
    pub fn keys_at(&self, path: &ZnodePath) -> Option<OwnedKeys<'_>> {
        let mut rules = self.json.iter().filter(|rule| rule.glob.matches(path)).peekable();
        rules.peek()?;
        Some(OwnedKeys(
            rules.flat_map(|rule| &rule.keys).map(String::as_str).collect(),
        ))
    }

    /// Returns whether git owns everything.
    pub fn is_empty(&self) -> bool {
        self.index.is_none() && self.json.is_empty()
    }

    /// Returns the znodes of the `ignore` entries in `[ownership]` that have no wildcard.
    pub fn ignored_znodes(&self) -> BTreeSet<ZnodePath> {
        self.rules()
            .iter()
            .filter_map(OwnershipRule::ignored_znode)
            .collect()
    }

    /// Returns whether any znode is ignored.
    pub fn has_ignores(&self) -> bool {
        self.index.as_ref().is_some_and(|index| index.has_ignores)
    }

    /// Looks a znode up.
    pub fn at(&self, path: &ZnodePath) -> OwnershipCursor<'_> {
        let mut lookup = OwnershipCursor {
            index: self.index.as_deref(),
            reached: Vec::new(),
            rule: None,
        };
        lookup.reach(0);
        path.names().fold(lookup, |lookup, name| lookup.child(name))
    }

    /// Returns how much of a znode is left to the application; `None` if git owns it.
    pub fn share(&self, path: &ZnodePath) -> Option<Share> {
        self.at(path).rule.map(|rule| rule.share)
    }

    /// Returns the first ignored znodes of a tree, without those below them, each with its rule.
    pub fn ignored_in<T>(&self, tree: &Tree<T>) -> Vec<(ZnodePath, &OwnershipRule)> {
        const FOUND_MAX: usize = 5;
        if !self.has_ignores() {
            return Vec::new();
        }

        let mut found = Vec::new();
        let mut open = vec![(tree.root(), self.at(&ZnodePath::root()))];
        while found.len() < FOUND_MAX
            && let Some((id, lookup)) = open.pop()
        {
            match lookup.rule {
                Some(rule) if lookup.is_ignored() => found.push((tree.path(id), rule)),
                _ if lookup.reached.is_empty() => {}
                _ => open.extend(
                    tree.children(id)
                        .map(|child| (child, lookup.child(tree.name(child)))),
                ),
            }
        }

        found.sort_by(|one, other| one.0.cmp(&other.0));
        found
    }

    /// Returns whether a znode is ignored.
    pub fn ignores(&self, path: &ZnodePath) -> bool {
        self.has_ignores() && self.at(path).is_ignored()
    }
}

impl PartialEq for Ownership {
    fn eq(&self, other: &Ownership) -> bool {
        (std::ptr::eq(self.rules(), other.rules()) || self.rules() == other.rules())
            && self.json == other.json
    }
}

impl Eq for Ownership {}

impl fmt::Debug for Ownership {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rules().fmt(formatter)
    }
}

impl<'a> OwnershipCursor<'a> {
    /// Returns the rule that applies to the znode; `None` if git owns the znode.
    pub fn rule(&self) -> Option<&'a OwnershipRule> {
        self.rule
    }

    /// Returns whether the znode is ignored.
    pub fn is_ignored(&self) -> bool {
        self.rule.is_some_and(|rule| rule.share == Share::Ignore)
    }

    /// Returns whether a glob that does not cover the znode can still match one below it.
    pub fn can_match_below(&self) -> bool {
        !self.reached.is_empty()
    }

    /// Looks a child of the znode up.
    pub fn child(&self, name: &str) -> OwnershipCursor<'a> {
        let mut child = OwnershipCursor {
            reached: Vec::new(),
            ..*self
        };
        let Some(index) = self.index else { return child };
        for at in &self.reached {
            let node = &index.nodes[*at];
            let matching = node.patterns.iter();
            let matching = matching.filter(|(pattern, _)| name_matches(pattern.as_bytes(), name.as_bytes()));
            for next in matching.map(|(_, next)| next).chain(node.literal.get(name)) {
                child.reach(*next);
            }
            if node.repeats {
                child.reach(*at);
            }
        }

        child.reached.sort_unstable();
        child.reached.dedup();
        child
    }

    /// Adds a node of the trie, and the nodes that `**` reaches from it without consuming a name.
    fn reach(&mut self, at: usize) {
        let Some(index) = self.index else { return };
        for at in std::iter::successors(Some(at), |at| index.nodes[*at].any_depth) {
            self.reached.push(at);
            for rule in index.nodes[at].rules.iter().map(|rule| &index.rules[*rule]) {
                if self.rule.is_none_or(|known| known.share < rule.share) {
                    self.rule = Some(rule);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn ownership_trie_agrees_with_matching_each_glob(
            globs in prop::collection::vec(("(/(a|b|\\*|a\\*|\\*b|\\*\\*)){1,4}", any::<bool>()), 0..6),
            path in "(/(a|b|ab|c)){1,5}",
        ) {
            let share = |ignores: bool| if ignores { Share::Ignore } else { Share::CreateOnly };
            let rule = |(text, ignores): &(String, bool)| {
                OwnershipRule::parse(text, share(*ignores), RuleSource::Repository).unwrap()
            };
            let rules: Vec<OwnershipRule> = globs.iter().map(rule).collect();
            let path = ZnodePath::parse(&path).unwrap();
            let covers = |rule: &&OwnershipRule| {
                path.and_ancestors().any(|it| rule.glob.matches(&it))
            };
            let expected = rules.iter().filter(covers).map(|rule| rule.share).max();
            prop_assert_eq!(Ownership::new(rules).share(&path), expected);
        }
    }
}
