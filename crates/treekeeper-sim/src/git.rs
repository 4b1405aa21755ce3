//! Git as an operation sees it: a commit, its files, and how commits relate.

use std::sync::Arc;

use treekeeper_model::acl::{ALL, READ};
use treekeeper_model::acl_rules::AclRule;
use treekeeper_model::protect::Glob;
use treekeeper_model::{DesiredTree, Failure, Relation, Revision, SourceFile};
use treekeeper_sources::{self as layer, Rules};
use treekeeper_sync::exchange::Expected;
use treekeeper_sync::operation::KnownCommits;

use crate::commit::{Commit, READER};
use crate::repository::{Ancestry, Mirror, Repository};
use crate::stepper::Answer;
use crate::time::MILLISECOND;
use crate::world::World;

/// The message of a fetch that fails.
pub const UNREACHABLE: &str = "cannot fetch";

/// A repository, and what was fetched from it.
pub struct Source<'a> {
    pub repository: Repository,
    pub mirror: &'a mut Mirror,
    /// The commit to deploy instead of the newest one.
    pub revision: Option<String>,
    /// Whether the operation gets the files themselves, and evaluates them.
    pub passes_files: bool,
}

impl Source<'_> {
    /// Fetches, and returns the commit and the repository's root commit.
    pub fn fetch(&mut self, known: &KnownCommits) -> Answer {
        if let Some(chosen) = &known.chosen {
            self.revision = Some(chosen.to_string());
        }
        let tip = self.repository.tip();
        let target = revision(self.revision.as_ref().unwrap_or(&tip.revision));
        // As in the program: a tip whose root is known to the cluster is not fetched until its history is
        // needed.
        let root = known.root_of(&target).filter(|_| self.revision.is_none());
        if root.is_none() {
            self.mirror.fetch(&self.repository);
        }
        let root = root.cloned();
        Answer::Fetched {
            branch: None,
            revision: target,
            repository: root.unwrap_or_else(|| revision(&self.repository.root())),
        }
    }

    /// Returns how `target` relates to `deployed`.
    pub fn relation(&mut self, deployed: &Revision, target: &Revision) -> Relation {
        if !self.mirror.knows(target.as_str()) {
            self.mirror.fetch(&self.repository);
        }
        if !self.mirror.knows(deployed.as_str()) {
            return Relation::Unknown;
        }
        match self.repository.ancestry(target.as_str(), deployed.as_str()) {
            Ancestry::Same => Relation::Same,
            Ancestry::Descendant => Relation::Forward,
            Ancestry::Ancestor => Relation::Backward,
            Ancestry::Diverged => Relation::Diverged,
        }
    }

    /// Reads the files of a commit and makes the nodes that they name `expected`.
    pub fn read(
        &self,
        revision: &Revision,
        rules: &Rules,
        expected: &mut Expected,
    ) -> Result<Answer, Failure> {
        let files = self.repository.files(revision.as_str());
        let files = files.ok_or_else(|| Failure::new("the commit is not there"))?;
        let file = |(name, text): (String, String)| SourceFile {
            name,
            bytes: text.into_bytes(),
        };
        let files: Vec<_> = files.into_iter().map(file).collect();
        let names = files.iter().map(|file| file.name.clone()).collect();
        let sources: Vec<_> = files.iter().cloned().map(Arc::new).collect();
        let (desired, diagnostics) = layer::read(&sources, rules);
        let acl_rules = self
            .repository
            .get(revision.as_str())
            .map(|it| acl_rules(&it))
            .unwrap_or_default();
        // The files alone do not have the ACL rules.
        let passes_files = self.passes_files && acl_rules.is_empty();
        let desired = desired.filter(|_| diagnostics.is_empty() && !passes_files);
        let desired = desired.map(|desired| DesiredTree {
            acl_rules: acl_rules.into(),
            ..desired
        });
        desired
            .iter()
            .for_each(|desired| *expected = Expected::of(&desired.tree));
        Ok(match desired {
            Some(desired) => Answer::Desired {
                names,
                desired: Box::new(desired),
                protect: Vec::new(),
                unread: Vec::new(),
                validated: Default::default(),
            },
            None => Answer::Files {
                files,
                protect: Vec::new(),
            },
        })
    }
}

/// Returns the tree of a commit, with its ACL rules; `None` if its files have errors.
pub fn tree(repository: &Repository, commit: &Revision) -> Option<DesiredTree> {
    let file = |(name, text): (String, String)| {
        Arc::new(SourceFile {
            name,
            bytes: text.into_bytes(),
        })
    };
    let files: Vec<_> = repository.files(commit.as_str())?.into_iter().map(file).collect();
    Some(DesiredTree {
        acl_rules: acl_rules(repository.get(commit.as_str())?.as_ref()).into(),
        ..layer::read(&files, &Rules::default()).0?
    })
}

/// Returns a rule for each znode whose properties name a reader.
fn acl_rules(commit: &Commit) -> Vec<AclRule> {
    let rules = commit.desired.nodes.iter().filter_map(|(path, properties)| {
        let reader = properties.get(READER)?.as_str()?;
        Some(AclRule {
            paths: Glob::parse(path).into_iter().collect(),
            grant: [(reader.to_owned(), READ), ("self".to_owned(), ALL)]
                .into_iter()
                .collect(),
        })
    });
    rules.collect()
}

/// Returns the commit that a text names.
pub fn revision(text: &str) -> Revision {
    Revision::parse(text).unwrap_or_else(|| unreachable!("commits have 40 digits"))
}

/// Simulates reaching the remote, which takes time and may fail.
///
/// # Errors
/// The remote can't be reached.
pub async fn reach(world: &World, is_faulty: bool) -> Result<(), Failure> {
    world
        .sleep(world.between(5 * MILLISECOND, 80 * MILLISECOND))
        .await;
    let fails = world.with(|inner| inner.rates.git);
    if is_faulty && world.per_mille(fails) {
        world.count("fault: git");
        return Err(Failure::new(UNREACHABLE));
    }
    Ok(())
}
