//! Conversion of one subtree into files: chooses the znodes to omit, and the layout.

use std::collections::BTreeSet;

use treekeeper_formats::Format;
use treekeeper_model::protect::Glob;
use treekeeper_model::sequential::{sequence_glob, sequence_prefix};
use treekeeper_model::{
    KeyOrder, Layout, LiveTree, NODE_DATA_FILE, NodeData, NodeId, SharedBytes, ZnodePath, decode, dubbo,
    json_layout, printable, spring, survives_as_properties,
};
use treekeeper_secrets::{first_secret, is_unsearchable, secret_member};
use treekeeper_solr::layout;
use treekeeper_sources::{Rules, export_files, print_leaves};
use treekeeper_treefile::{PrintOptions, export, is_zc_zk_tree};

use super::applications::is_traefik;
use super::survey::Candidate;
use super::{FormatRule, SkipKind, Skipped, Survey, System, formats, key_values, unknown};

/// How a subtree is kept in the repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    Mount(Layout),
    TreeFile,
}

/// A subtree converted to files.
#[derive(Clone, Debug)]
pub struct AdoptedSubtree {
    pub path: ZnodePath,
    pub system: System,
    pub form: Form,
    /// How many znodes the files define.
    pub znodes: usize,
    /// The files, each with its path below the subtree's location; the path is empty for a single file.
    pub files: Vec<(String, SharedBytes)>,
    /// Parts that are left out, each with its glob for `[ownership] ignore`.
    pub ignored: Vec<Skipped>,
    /// Znodes that are left out, with their children, because they contain secrets.
    pub secrets: Vec<Secret>,
    pub validate: Vec<FormatRule>,
    /// The znodes that no rule checks, because they do not parse.
    pub unvalidated: Vec<Skipped>,
    /// The directory that already holds the subtree; `files` are then only those that it lacks.
    pub existing: Option<ExistingDirectory>,
    /// Why the subtree would have been skipped, had the operator not named it.
    pub suspicion: Option<Skipped>,
    /// Whether no child has children.
    pub is_flat: bool,
    pub is_traefik: bool,
}

/// A znode that contains a secret.
#[derive(Clone, Debug)]
pub struct Secret {
    pub path: ZnodePath,
    /// The number of the first line with a secret, and that line up to its mask; `None` if the znode's name marks it as
    /// secret.
    pub line: Option<(usize, String)>,
    /// The first member with a secret, if the znode holds an archive.
    pub member: Option<String>,
}

/// A directory of the repository that is mounted where it is.
#[derive(Clone, Debug)]
pub struct ExistingDirectory {
    pub path: String,
    /// Its hidden files that are not live; Solr's `upconfig` skips them.
    pub ignore: Vec<String>,
    /// Whether the mount can set `directory_files`.
    pub directory_files: bool,
}

/// The converter of subtrees into files.
pub struct Adopter<'a> {
    pub rules: &'a Rules,
    /// Says why a znode must stay out of the repository, whatever its data are.
    pub exclusion: &'a dyn Fn(&ZnodePath) -> Option<&'static str>,
    pub depth: AdoptionDepth<'a>,
}

/// How far an adoption goes.
#[derive(Clone, Copy)]
pub enum AdoptionDepth<'a> {
    /// It only finds the applications' state, which takes no search for secrets and makes no files.
    RuntimeState,
    /// It makes files. The function returns the znodes of a subtree that must stay out of git, which takes long.
    Files(&'a dyn Fn(&LiveTree, NodeId) -> BTreeSet<NodeId>),
}

impl Adopter<'_> {
    /// Divides a tree, or its subtree at `within`, into subtrees as files and skipped ones.
    pub fn adopt_all(
        &self,
        tree: &mut LiveTree,
        survey: &mut Survey,
        within: Option<&ZnodePath>,
    ) -> (Vec<AdoptedSubtree>, Vec<Skipped>) {
        let roles = survey.roles(tree);
        let division = within.map_or_else(|| roles.divide(), |path| roles.divide_within(path));
        let mut roots = Vec::new();
        let mut skipped = division.skipped;
        for candidate in division.candidates {
            match self.adopt(tree, candidate) {
                Ok(root) => roots.push(root),
                Err(reason) => skipped.push(reason),
            }
        }
        skipped.sort_by(|left, right| left.path.cmp(&right.path));
        (roots, skipped)
    }
    /// Returns a subtree as files, and removes the omitted znodes from `tree`.
    ///
    /// A subtree whose top znode contains a secret has no files.
    ///
    /// # Errors
    /// The reason why no part of the subtree belongs in a repository.
    fn adopt(&self, tree: &mut LiveTree, candidate: Candidate) -> Result<AdoptedSubtree, Skipped> {
        let Candidate {
            path,
            system,
            foreign,
            is_requested,
        } = candidate;
        let top = tree
            .find(&path)
            .ok_or_else(|| Skipped::new(&path, "the znode was deleted during the scan"))?;

        let mut adopted = AdoptedSubtree::new(path, system);
        let had_children = !tree.children(top).is_empty();
        adopted.ignored = foreign;
        adopted.is_traefik = is_traefik(tree, top);
        adopted.detach_ignored(tree, top);

        check_has_values(tree, top, system)?;
        if let Some(reason) = (self.exclusion)(&adopted.path) {
            return Err(Skipped::new(&adopted.path, reason));
        }
        // A subtree of an unknown application is skipped if it looks like runtime state.
        if system == System::Other
            && let Some(evidence) = unknown::evidence(tree, top)
        {
            if !is_requested {
                return Err(Skipped::suspected(
                    &adopted.path,
                    &evidence,
                    self.configuration_parts(tree, top),
                ));
            }
            adopted.suspicion = Some(Skipped::suspected(&adopted.path, &evidence, Vec::new()));
        }
        if let Some(writers) = system.other_writers() {
            adopted.suspicion = Some(Skipped::state(&adopted.path, writers));
        }

        // Remove secrets and runtime state. If that includes the top znode, no files are left to write.
        for id in adopted.sort_out(tree, top, self) {
            if id == top {
                return Ok(adopted);
            }
            tree.detach(id);
        }
        if system == System::Spring {
            adopted.ignore_partial_lists();
        }
        adopted.detach_ignored(tree, top);
        if matches!(self.depth, AdoptionDepth::RuntimeState) {
            adopted.znodes = tree.walk_from(top).count();
            return Ok(adopted);
        }

        if let Some(keys) = system.owned_keys() {
            let node = tree.content_mut(top);
            node.data = keys.merge(&node.data, b"");
            if let Some(text) = json_layout::indented(&node.data) {
                node.data = text.into_bytes().into();
            }
        }
        adopted.write(tree, top, self.rules)?;
        if had_children {
            adopted.keep_as_directory();
        }
        adopted.znodes = tree.walk_from(top).count();
        adopted.is_flat = adopted.znodes == 1 + tree.children(top).len();
        if adopted.form == Form::Mount(Layout::Files) {
            (adopted.validate, adopted.unvalidated) = formats::rules(tree, &adopted.path, system);
        }
        Ok(adopted)
    }

    /// Returns the parts of a suspected subtree that are named like configuration, and would be adopted by themselves.
    fn configuration_parts(&self, tree: &mut LiveTree, top: NodeId) -> Vec<ZnodePath> {
        let mut parts = Vec::new();
        let mut waiting: Vec<NodeId> = tree.children(top).rev().collect();
        while let Some(id) = waiting.pop() {
            if sequence_prefix(tree.name(id)).is_some() {
                continue;
            }
            if !unknown::is_configuration_name(tree.name(id)) {
                waiting.extend(tree.children(id).rev());
                continue;
            }
            let candidate = Candidate {
                path: tree.path(id),
                system: System::Other,
                foreign: Vec::new(),
                is_requested: false,
            };
            match self.adopt(tree, candidate).map_err(|skipped| skipped.kind) {
                Ok(part) if part.znodes > 0 => parts.push(part.path),
                Err(SkipKind::Suspected(inner)) => parts.extend(inner),
                _ => {}
            }
        }
        parts
    }
}

/// Returns a warning for each compressed file of the subtree at `top` in which a secret would go unnoticed.
pub fn unsearched_files(top: &ZnodePath, files: &[(String, SharedBytes)]) -> Vec<String> {
    let warning = |(name, _): &(String, SharedBytes)| {
        let path = format!("{top}/{name}");
        let path = printable(path.trim_end_matches('/'));
        format!("{path} cannot be unpacked: check the file for passwords before you commit")
    };
    files
        .iter()
        .filter(|(_, data)| is_unsearchable(data))
        .map(warning)
        .collect()
}

/// Skips a subtree that has no value to adopt.
fn check_has_values(tree: &LiveTree, top: NodeId, system: System) -> Result<(), Skipped> {
    let path = tree.path(top);
    if tree.content(top).is_unread() {
        return Err(Skipped::new(&path, "the znode's ACL denies read access"));
    }
    let is_transient =
        |id: NodeId| tree.content(id).ephemeral_owner.is_some() || sequence_prefix(tree.name(id)).is_some();
    let has_data = |id: NodeId| !tree.content(id).data.is_empty() && !is_transient(id);
    if system == System::Solr && layout::is_placeholder(tree, top) {
        return Err(Skipped::new(
            &path,
            "the znode is a placeholder that Solr's Security API fills",
        ));
    }
    if tree.walk_from(top).any(has_data) {
        return Ok(());
    }
    if tree.walk_from(top).any(is_transient) {
        return Err(Skipped::state(
            &path,
            "runtime state: ephemeral or sequential znodes",
        ));
    }
    if tree.name(top) == "services" {
        return Err(Skipped::state(&path, "a service registry"));
    }
    // Empty directories beside a known application are most likely its own.
    let is_nested = system == System::Other && tree.parent(top) != tree.root();
    if is_nested || tree.children(top).is_empty() {
        return Err(Skipped::new(&path, "the subtree is empty"));
    }
    Ok(())
}

impl AdoptedSubtree {
    /// Returns a subtree without files.
    pub fn new(path: ZnodePath, system: System) -> AdoptedSubtree {
        AdoptedSubtree {
            path,
            system,
            form: Form::Mount(Layout::Files),
            znodes: 0,
            files: Vec::new(),
            ignored: Vec::new(),
            secrets: Vec::new(),
            validate: Vec::new(),
            unvalidated: Vec::new(),
            existing: None,
            suspicion: None,
            is_flat: false,
            is_traefik: false,
        }
    }

    /// Returns the globs of the secrets and of the ignored znodes.
    pub(super) fn left_out(&self) -> impl Iterator<Item = &str> {
        let secrets = self.secrets.iter().map(|it| it.path.as_str());
        secrets.chain(self.ignored.iter().map(|it| it.path.as_str()))
    }

    /// Ignores each list with a member that is left out, since that member would not move with its item.
    fn ignore_partial_lists(&mut self) {
        let lists: BTreeSet<String> = self
            .left_out()
            .filter_map(spring::list_of)
            .map(spring::items_of)
            .collect();
        self.ignored.extend(lists.into_iter().map(|path| Skipped {
            path,
            reason: "an item of this list is excluded; adopt the list only as a whole".to_owned(),
            kind: SkipKind::Other,
        }));
    }

    /// Makes a directory of an empty znode whose children are all left out, so that files can be added to it.
    fn keep_as_directory(&mut self) {
        if let (Form::Mount(Layout::Files), [(name, data)]) = (self.form, &mut self.files[..])
            && name.is_empty()
            && data.is_empty()
        {
            NODE_DATA_FILE.clone_into(name);
        }
    }

    /// Makes Dubbo's empty groups directories, and keeps the default group's directory after its last rule.
    fn keep_groups(&mut self) {
        for (name, data) in &mut self.files {
            if data.is_empty() && !name.is_empty() && !name.contains('/') && name != NODE_DATA_FILE {
                *name = format!("{name}/{NODE_DATA_FILE}");
            }
        }

        let marker = format!("{}/{NODE_DATA_FILE}", dubbo::DEFAULT_GROUP);
        if !self
            .files
            .iter()
            .any(|(name, _)| ["", dubbo::DEFAULT_GROUP, &marker].contains(&name.as_str()))
        {
            self.files.push((marker, SharedBytes::default()));
        }
    }

    /// Removes the ignored znodes from the tree. A glob cannot escape a star, so a name with a star also covers its
    /// siblings.
    fn detach_ignored(&self, tree: &mut LiveTree, top: NodeId) {
        for glob in self.left_out() {
            let found = Glob::parse(glob).map(|glob| glob.find(tree)).unwrap_or_default();
            found
                .into_iter()
                .filter(|id| *id != top)
                .for_each(|id| tree.detach(id));
        }
    }

    /// Notes secrets and runtime state, and returns the znodes that are left out.
    fn sort_out(&mut self, tree: &LiveTree, top: NodeId, adopter: &Adopter<'_>) -> Vec<NodeId> {
        let mut left_out = Vec::new();
        let mut sequences = BTreeSet::new();
        let mut waiting = vec![top];
        let names = &adopter.rules.secret_names;
        let is_top_ignored = adopter.rules.ownership.ignores(&self.path);
        // Frequent rewrites suggest runtime state only in an unrecognized tree. A tree of the zc.zk library
        // is recognized by its properties, links and providers.
        let is_unknown = self.system == System::Other && !is_zc_zk_tree(tree, top);
        let secret = match adopter.depth {
            AdoptionDepth::RuntimeState => BTreeSet::new(),
            AdoptionDepth::Files(search) => search(tree, top),
        };

        while let Some(id) = waiting.pop() {
            let node = tree.content(id);
            let path = tree.path(id);

            if node.ephemeral_owner.is_some() || (adopter.rules.ownership.ignores(&path) && !is_top_ignored) {
                // No sync deletes this znode, so it needs no rule.
            } else if id != top
                && let Some(glob) = sequence_glob(&path)
            {
                sequences.insert(glob);
            } else if node.is_unread() {
                self.ignored
                    .push(Skipped::new(&path, "the znode's ACL denies read access"));
            } else if let Some(reason) = (adopter.exclusion)(&path) {
                self.ignored.push(Skipped::new(&path, reason));
            } else if secret.contains(&id) {
                let line = first_secret(&path, &node.data, names);
                let member = secret_member(&path, &node.data, names);
                self.secrets.push(Secret { path, line, member });
            } else if is_unknown
                && id != top
                && let Some(count) = unknown::rewrites(tree, id)
            {
                let evidence = format!("the znode was rewritten {count} times");
                self.ignored
                    .push(Skipped::suspected(&path, &evidence, Vec::new()));
            } else {
                waiting.extend(tree.children(id).rev());
                continue;
            }
            left_out.push(id);
        }

        self.ignored.extend(
            sequences
                .iter()
                .map(|glob| Skipped::state(glob, "sequential znodes")),
        );
        left_out
    }

    /// Chooses the most readable form that holds all of the subtree, and writes the files.
    fn write(&mut self, tree: &mut LiveTree, top: NodeId, rules: &Rules) -> Result<(), Skipped> {
        let one_file = |text: String| vec![(String::new(), text.into_bytes().into())];
        // Spring keeps one value in each leaf znode, so its subtree fits into one YAML file.
        let has_keys = !tree.children(top).is_empty();
        if self.system == System::Spring && has_keys {
            let printed = print_leaves(tree, top, &rules.layer_limits);
            if printed.left_out.is_empty() && !printed.text.is_empty() {
                self.form = Form::Mount(Layout::Leaves);
                self.files = one_file(printed.text);
                return Ok(());
            }
        }

        // A tree file would own the ancestors of a nested subtree.
        let is_top_level = tree.parent(top) == tree.root();
        if self.system == System::Other && is_top_level && suits_tree_file(tree, top) {
            let options = PrintOptions {
                lossless: Some(KeyOrder::Counts),
                ..PrintOptions::default()
            };
            let exported = export(tree, top, &options, &rules.parse_limits);
            if exported.left_out.is_empty() {
                self.form = Form::TreeFile;
                self.files = one_file(exported.text);
                return Ok(());
            }
        }

        if self.system == System::Other
            && has_keys
            && let Some(text) = key_values::as_leaves(tree, top, rules)
        {
            self.form = Form::Mount(Layout::Leaves);
            self.files = one_file(text);
            return Ok(());
        }

        // The fallback is a file for each znode. Znodes that cannot become files are ignored.
        let exported = export_files(tree, top, &rules.layer_limits);
        for left_out in exported.left_out {
            let skipped = Skipped::new(&left_out.path, &left_out.reason);
            if left_out.path == self.path {
                return Err(skipped);
            }
            if let Some(id) = tree.find(&left_out.path) {
                tree.detach(id);
            }
            self.ignored.push(skipped);
        }
        self.files = exported.files;
        if self.system == System::Dubbo && self.path.name() == "config" {
            self.keep_groups();
        }
        Ok(())
    }
}

/// Returns whether a subtree holds only properties. A tree of zc.zk stays a tree file even if a few values are texts
/// there.
fn suits_tree_file(tree: &LiveTree, top: NodeId) -> bool {
    let survives = |id| survives_as_properties(&tree.content(id).data, KeyOrder::Counts);
    tree.walk_from(top).all(|id| holds_properties(tree, id))
        && (is_zc_zk_tree(tree, top) || tree.walk_from(top).all(survives))
}

/// Returns whether a znode is empty or a JSON object, and not named like a document.
fn holds_properties(tree: &LiveTree, id: NodeId) -> bool {
    Format::of_name(tree.name(id)).is_none()
        && matches!(decode(&tree.content(id).data), NodeData::Properties(_))
}
