//! Reads the live tree: subtrees, properties and link targets.
//!
//! Secrets are masked only on request, because these functions return the actual data. The exception is the
//! hash of a digest in a backup, which is never shown.

pub mod acls;
pub(crate) mod blame;
pub(super) mod blame_input;
pub mod browse;
pub mod history;
pub mod inventory;
pub mod places;
pub(crate) mod search;
mod shown_data;
pub mod trees;
mod value_history;
pub(super) mod znode_comparison;

use std::collections::BTreeMap;

use treekeeper_adoption::{AdoptedSubtree, Adopter, AdoptionDepth, SkipKind, Skipped, Survey};
use treekeeper_model::backup::FORMAT_2;
use treekeeper_model::code::Code;
use treekeeper_model::links::{self, LinkError};
use treekeeper_model::protect::Glob;
use treekeeper_model::{LiveTree, NodeId, Problem, SecretPaths, SharedBytes, Value, ZnodePath, printable};
use treekeeper_process::parallel;
use treekeeper_report::exposure::Exposure;
use treekeeper_secrets::{SecretNames, has_secrets, mask_tree, without_hashes};
use treekeeper_session::{self as zk, ReadMethod, SeenAcls, Session, SessionOptions, ZkError};
use treekeeper_sources::{ExportedFiles, LayerLimits, Rules, export_files, print_leaves};
use treekeeper_sync::operation::Scope;
use treekeeper_treefile::{
    Exported, LeftOut, ParseLimits, PrintOptions, ReservedZnodes, export, live_to_json, print,
};

/// A live subtree.
pub struct Subtree {
    tree: LiveTree,
    path: ZnodePath,
    /// `None` if the state, which lists these znodes, is unreadable.
    decrypted: Option<SecretPaths>,
    seen_acls: SeenAcls,
}

/// Warnings about the applications that use an exported subtree.
pub struct ApplicationNotes {
    /// The znodes that applications write.
    pub state: Vec<Skipped>,
    /// A warning for each application that ignores a write.
    pub ignored_writes: Vec<String>,
}

impl Subtree {
    /// Reads a znode and everything below it that may be read.
    ///
    /// # Errors
    /// Fails if the znode does not exist, on NoAuth for the znode itself, or if the session is lost.
    pub async fn read(session: &Session, path: &ZnodePath) -> Result<Subtree, Problem> {
        let tree = zk::observe_permitted(session, path, None).await?;
        Subtree::of(session, path, tree, SeenAcls::default()).await
    }

    /// Like [`Subtree::read`], for a caller that also needs the ACLs, which then take few further requests.
    ///
    /// # Errors
    /// See [`Subtree::read`].
    pub async fn read_with_acls(session: &Session, path: &ZnodePath) -> Result<Subtree, Problem> {
        let acls = SeenAcls::default();
        let tree = zk::observe_permitted(session, path, Some(&acls)).await?;
        Subtree::of(session, path, tree, acls).await
    }

    async fn of(
        session: &Session,
        path: &ZnodePath,
        mut tree: LiveTree,
        seen_acls: SeenAcls,
    ) -> Result<Subtree, Problem> {
        // A backup part that starts with `FORMAT_2` includes the saved ACL. Mask it if it has password
        // hashes.
        let masked = |id| Some((id, without_hashes(&tree.path(id), &tree.content(id).data)?));
        let parts = tree
            .walk()
            .filter(|id| tree.content(*id).data.starts_with(FORMAT_2));
        for (id, data) in parts.filter_map(masked).collect::<Vec<_>>() {
            tree.content_mut(id).data = data.into();
        }

        let is_there = tree
            .find(path)
            .is_some_and(|node| !tree.content(node).is_unread());
        if is_there {
            let path = path.clone();
            // The list of decrypted znodes is read last, because a sync adds a znode to it before writing the data.
            let decrypted = zk::decrypted_below(session, "").await?;
            return Ok(Subtree {
                tree,
                path,
                decrypted,
                seen_acls,
            });
        }

        if path.is_root() {
            return Err(ZkError::NoChroot(session.chroot().to_owned()).into());
        }
        Err(ZkError::NoNode(path.as_str().to_owned()).into())
    }

    /// Masks the secrets in the subtree. `secret_names` are masked in addition to the built-in names.
    pub fn mask(&mut self, secret_names: &SecretNames) {
        let decrypted = self.decrypted.clone().unwrap_or_else(SecretPaths::everything);
        mask_tree(&mut self.tree, secret_names, &decrypted);
    }

    /// Returns the subtree as text for display.
    pub fn to_text(&self, options: &PrintOptions) -> String {
        print(&self.tree, self.node(), options)
    }

    /// Returns the subtree as a tree file that can be read within `limits`.
    pub fn export(&self, options: &PrintOptions, limits: &ParseLimits) -> Exported {
        export(&self.tree, self.node(), options, limits)
    }

    /// Returns the subtree as files that can be mounted within `limits`.
    pub fn to_files(&self, limits: &LayerLimits) -> ExportedFiles {
        export_files(&self.tree, self.node(), limits)
    }

    /// Returns the subtree as one YAML file that can be mounted within `limits`.
    pub fn to_leaves(&self, limits: &LayerLimits) -> ExportedFiles {
        let printed = print_leaves(&self.tree, self.node(), limits);
        let text = Some(printed.text).filter(|text| !text.is_empty());
        ExportedFiles {
            files: text
                .map(|text| (String::new(), text.into_bytes().into()))
                .into_iter()
                .collect(),
            left_out: printed.left_out,
        }
    }

    /// Returns the persistent znodes that hold a value which plans would mask.
    pub fn secret_znodes(&self, secret_names: &SecretNames) -> Vec<ZnodePath> {
        let tree = &self.tree;
        let is_secret = |id: &NodeId| {
            let node = tree.content(*id);
            node.ephemeral_owner.is_none() && has_secrets(&tree.path(*id), &node.data, secret_names)
        };
        let found = parallel::filter(&Vec::from_iter(tree.walk_from(self.node())), is_secret);
        found.into_iter().map(|id| tree.path(id)).collect()
    }

    /// Returns whether an export that omits `left_out` has any of these znodes.
    pub fn exports_any(&self, znodes: &[ZnodePath], left_out: &[LeftOut]) -> bool {
        let is_left_out = |path: &ZnodePath| {
            left_out
                .iter()
                .any(|it| it.path != self.path && path.is_within(&it.path))
        };
        !znodes.iter().all(is_left_out)
    }

    /// Returns the znodes of the subtree that are known to hold decrypted data.
    pub fn decrypted(&self) -> Vec<ZnodePath> {
        let Some(decrypted) = self.decrypted.as_ref().filter(|paths| !paths.is_empty()) else {
            return Vec::new();
        };
        self.tree
            .walk_from(self.node())
            .map(|id| self.tree.path(id))
            .filter(|path| decrypted.has(path))
            .collect()
    }

    /// Reads the ACLs, and returns the permissions that any client has in the subtree.
    ///
    /// # Errors
    /// Fails if the session is lost.
    pub async fn exposure(
        &self,
        session: &Session,
        options: &SessionOptions,
        secret_names: &SecretNames,
    ) -> Result<Exposure, Problem> {
        let mut acls = BTreeMap::new();
        for (path, found) in self.acls(session).await?.0 {
            acls.extend(found.into_acl().map(|acl| (path, acl)));
        }
        let enforcement = zk::enforcement(session, options, acls.clone()).await?;
        Ok(Exposure::of(
            &self.tree,
            self.node(),
            &acls,
            secret_names,
            &self.decrypted.clone().unwrap_or_default(),
            &enforcement,
        ))
    }

    /// Returns how many znodes may not be read.
    pub fn unread(&self) -> usize {
        self.tree.unread_from(self.node()).count()
    }

    /// Returns the parts that `init` would take for an application's state, and the applications that ignore writes.
    pub fn application_notes(&self, mut survey: Survey, rules: &Rules) -> ApplicationNotes {
        let adopter = Adopter {
            rules,
            exclusion: &|_| None,
            depth: AdoptionDepth::RuntimeState,
        };
        let within = Some(&self.path).filter(|path| !path.is_root());
        let (roots, mut state) = adopter.adopt_all(&mut self.tree.clone(), &mut survey, within);
        // The settings within a whole application are not among its roots.
        let inner = survey.settings_near(&self.path).into_iter();
        let inner = inner.filter(|(path, _)| *path != self.path && path.is_within(&self.path));
        let inner: Vec<_> = inner
            .map(|(path, system)| AdoptedSubtree::new(path, system))
            .collect();
        let ignored_writes = roots
            .iter()
            .chain(&inner)
            .filter_map(AdoptedSubtree::ignored_writes)
            .collect();

        for root in roots {
            state.extend(root.suspicion.into_iter().chain(root.ignored));
        }
        let exists = |glob: Glob| glob.matches_any(&self.tree, |_| true);
        state.retain(|skipped| {
            skipped.kind != SkipKind::Other && Glob::parse(&skipped.path).is_ok_and(exists)
        });
        ApplicationNotes {
            state,
            ignored_writes,
        }
    }

    /// Returns the subtree as JSON; with `all`, including reserved znodes.
    pub fn to_json(&self, all: bool) -> String {
        let reserved = if all {
            ReservedZnodes::Shown
        } else {
            ReservedZnodes::Hidden
        };
        live_to_json(&self.tree, self.node(), reserved)
    }

    fn node(&self) -> NodeId {
        self.tree
            .find(&self.path)
            .unwrap_or_else(|| unreachable!("it was read"))
    }
}

/// Returns the names of a znode's children, sorted.
///
/// # Errors
/// Fails if the znode does not exist, and on NoAuth or a lost session.
pub async fn children(session: &Session, path: &ZnodePath) -> Result<Vec<String>, Problem> {
    Ok(zk::child_names(session, path).await?)
}

/// Returns a znode's properties, or the value of one of them, following links.
///
/// # Errors
/// Fails if the znode or property does not exist, and on a broken link, NoAuth or a lost session.
pub async fn properties(session: &Session, path: &str, key: Option<&str>) -> Result<Value, Problem> {
    let found = match key {
        Some(key) => zk::read_links(session, |known| links::property(path, key, known)).await,
        None => {
            zk::read_links(session, |known| {
                let resolved = links::resolve(path, known)?;
                let properties = known.properties(&resolved.node)?;
                Ok(Value::Object(properties.clone().into_entries()))
            })
            .await
        }
    };
    found?.map_err(|error| match &error {
        LinkError::NoKey(key) => {
            Problem::error(format!("{} has no property {}", printable(path), printable(key)))
                .with_code(Code::NO_PROPERTY)
        }
        error => link_problem(error),
    })
}

/// Returns a znode's raw data, following symbolic links.
///
/// # Errors
/// Fails if the znode does not exist, and on a broken link, NoAuth or a lost session.
pub async fn data(session: &Session, path: &str) -> Result<SharedBytes, Problem> {
    let path = resolve(session, path).await?;
    let scope = Scope::new(Vec::new(), vec![path.clone()]);
    let tree = zk::observe(session, &scope, ReadMethod::Batched).await?;
    let node = tree.find(&path).map(|id| tree.content(id));
    match node.filter(|node| !node.is_unread()) {
        Some(node) => Ok(without_hashes(&path, &node.data).map_or_else(|| node.data.clone(), Into::into)),
        None => Err(ZkError::NoNode(path.as_str().to_owned()).into()),
    }
}

/// Returns the node that `path` resolves to, following symbolic links.
///
/// # Errors
/// Fails on a broken link, NoAuth or a lost session.
pub async fn resolve(session: &Session, path: &str) -> Result<ZnodePath, Problem> {
    let found = zk::read_links(session, |known| links::resolve(path, known)).await?;
    found
        .map(|resolved| resolved.node)
        .map_err(|error| link_problem(&error))
}

/// Returns a link error as a problem.
pub(super) fn link_problem(error: &LinkError) -> Problem {
    let mut message = error.to_string();
    let mut cause = std::error::Error::source(error);
    while let Some(inner) = cause {
        message.push_str(&format!(": {inner}"));
        cause = inner.source();
    }
    let problem = Problem::error(printable(&message).into_owned());
    match error {
        LinkError::NoNode { link: Some(_), .. } => problem.with_code(Code::BROKEN_LINK),
        LinkError::NoNode { link: None, .. } => problem.with_code(Code::NO_NODE),
        LinkError::NoKey(_) => problem.with_code(Code::NO_PROPERTY),
        LinkError::LinkLoop(_) | LinkError::BadPropertyLink { .. } => problem.with_code(Code::BROKEN_LINK),
        LinkError::Need(_) | LinkError::AboveRoot(_) => problem,
    }
}
