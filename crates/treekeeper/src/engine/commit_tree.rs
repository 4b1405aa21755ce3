//! Reads all files of a commit into its desired tree: tree files, their values, settings and mounts.
//!
//! This is the reading that reports what is wrong; `revise` only ever agrees with it.

use std::collections::HashMap;
use std::sync::Arc;

use treekeeper_core::layer::validation::{Checks, Validated};
use treekeeper_core::layer::{self, Declared, Evaluated, Index, IndexedFile, Rules, Vault};
use treekeeper_core::model::{DesiredTree, Revision};
use treekeeper_core::operation::{Answer, Failure};
use treekeeper_core::treefile::{Diagnostic, SourceFile};

use super::chunks::ChunkReader;
use super::decrypt::Decrypters;
use super::file_values::with_file_values;
use super::git_failure::failure;
use super::mounts::mounted;
use super::settings::{RepositorySettings, SettingsApart, settings_of};
use crate::git::{Entry, FileSink, Mirror, OfCommit, ReadLimits, TreeFiles, is_settings_file};

/// What a valid commit says.
pub(super) struct CommitTree {
    pub desired: DesiredTree,
    /// With the mounts of the configuration.
    pub settings: Arc<RepositorySettings>,
    pub listing: Listing,
    /// Only where other commits will follow.
    pub index: Option<Index>,
    /// An upper bound of the bytes of all files: tree files, settings, values and mounts.
    pub bytes: u64,
    /// The validation rules that it has passed.
    pub checks: Checks,
    pub validated: Validated,
}

/// The tree files of a commit. A clone shares them.
#[derive(Clone)]
pub(super) struct Listing {
    pub files: Vec<Arc<Entry>>,
    /// The place of each, by name.
    pub places: Arc<HashMap<Vec<u8>, usize>>,
    /// Their names, and then those of the mounts.
    names: Arc<[String]>,
    unread: Vec<String>,
}

/// A commit in a mirror, and how it is read.
pub(super) struct Reading<'a> {
    pub mirror: &'a mut Mirror,
    pub revision: &'a Revision,
    pub limits: ReadLimits,
    pub rules: &'a Rules,
    pub decrypters: Decrypters,
}

/// Why a commit has no tree.
pub(super) enum NoTree {
    Failed(Failure),
    Invalid(Vec<Diagnostic>),
}

impl From<Failure> for NoTree {
    fn from(failure: Failure) -> NoTree {
        NoTree::Failed(failure)
    }
}

impl CommitTree {
    /// Returns it as an operation takes it.
    pub fn answer(&self) -> Answer {
        Answer::Desired {
            names: Arc::clone(&self.listing.names),
            desired: Box::new(DesiredTree {
                ownership: self.settings.ownership.clone(),
                acl_rules: Arc::clone(&self.settings.acl_rules),
                ..self.desired.clone()
            }),
            protect: self.settings.protect.clone(),
            unread: self.listing.unread.clone(),
            validated: self.validated.clone(),
        }
    }
}

impl Listing {
    /// Returns the listing of these files, without the settings among them.
    pub fn new(TreeFiles { mut files, unread }: TreeFiles, mounts: &[Declared]) -> Listing {
        files.retain(|file| !is_settings_file(&file.name));
        let mounted = mounts.iter().map(|declared| declared.mount.from.as_str());
        Listing {
            places: Arc::new(files.iter().map(|file| file.name.clone()).zip(0..).collect()),
            names: files
                .iter()
                .map(Entry::text)
                .chain(mounted)
                .map(str::to_owned)
                .collect(),
            files: files.into_iter().map(Arc::new).collect(),
            unread,
        }
    }
}

impl Reading<'_> {
    /// Reads everything, in chunks where that is possible.
    pub fn all(&mut self, mut reader: Indexing) -> Result<CommitTree, NoTree> {
        let mut sink = SettingsApart::new(&mut reader);
        let listed = self
            .mirror
            .read_into(self.revision, &self.limits, &mut sink)
            .map_err(failure)?;
        let settings = sink.into_settings();
        let Indexing {
            chunks, mut indexed, ..
        } = reader.ended();
        let mut vault = self.decrypters.vault(&[]);
        let (Evaluated { desired, steps }, settings) = match chunks.finish() {
            Some(evaluated) => (evaluated, settings_of(settings, self.revision)?),
            // Read them again, the settings too: git printed nothing if the files can't be read in chunks.
            None => {
                let (files, settings) = complete_files(self.mirror, self.revision, &self.limits)?;
                indexed = indexed.and_then(|_| files.iter().map(IndexedFile::of).collect());
                vault.rules = settings.encrypted[..].into();
                (self.evaluate(files, &mut vault)?, settings)
            }
        };
        let settings = settings.with_configured(self.rules);
        vault.rules = settings.encrypted[..].into();
        let desired = self.mount(desired, settings.mounts.clone(), &mut vault)?;
        let desired = vault
            .open(desired, &self.rules.layer_limits)
            .map_err(NoTree::Invalid)?;
        let bytes: u64 = listed.files.iter().filter_map(|file| file.bytes).sum();
        let tree = CommitTree {
            desired,
            listing: Listing::new(listed, &settings.mounts),
            settings: Arc::new(settings),
            index: indexed.map(|indexed| Index::new(indexed, steps)),
            bytes: bytes + self.mirror.take_bytes_below(),
            checks: Checks::default(),
            validated: Validated::default(),
        };
        self.validated(tree, None)
    }

    /// Returns what tree files desire, with the files that their values name.
    pub fn evaluate(&mut self, files: Vec<SourceFile>, vault: &mut Vault) -> Result<Evaluated, NoTree> {
        let mut below = OfCommit::new(self.mirror, self.revision, &self.limits);
        let mut with_values = with_file_values(self.rules, files.iter(), &mut below).map_err(failure)?;
        with_values
            .iter_mut()
            .for_each(|rules| vault.seal_values(&mut rules.files));
        layer::evaluate(files, with_values.as_ref().unwrap_or(self.rules)).map_err(NoTree::Invalid)
    }

    /// Returns the tree with these mounts.
    pub fn mount(
        &mut self,
        desired: DesiredTree,
        mounts: Vec<Declared>,
        vault: &mut Vault,
    ) -> Result<DesiredTree, NoTree> {
        if mounts.is_empty() {
            return Ok(desired);
        }
        let mut files = OfCommit::new(self.mirror, self.revision, &self.limits).in_directories();
        let mounted = mounted(desired, mounts, self.rules, &mut files, vault).map_err(failure)?;
        mounted.map(|(desired, _)| desired).map_err(NoTree::Invalid)
    }
}

/// Returns the tree files of a commit, and what the settings beside them say.
pub(super) fn complete_files(
    mirror: &mut Mirror,
    revision: &Revision,
    limits: &ReadLimits,
) -> Result<(Vec<SourceFile>, RepositorySettings), Failure> {
    let files = mirror.read(revision, limits).map_err(failure)?;
    let is_settings = |file: &SourceFile| is_settings_file(file.name.as_bytes());
    let (settings, files) = files.into_iter().partition(is_settings);
    Ok((files, settings_of(settings, revision)?))
}

/// Passes files on to be read in chunks, and may index them: the text of one file is held at a time.
pub(super) struct Indexing {
    chunks: ChunkReader,
    is_wanted: IsWanted,
    /// The files that are complete; `None` if no index is made.
    indexed: Option<Vec<IndexedFile>>,
    names: Vec<String>,
    /// What has arrived of the next one.
    text: Vec<u8>,
}

type IsWanted = fn(&[(&str, usize)]) -> bool;

impl Indexing {
    /// Returns a sink that makes an index if one `is_wanted` of files with these names and sizes.
    pub fn new(chunks: ChunkReader, is_wanted: IsWanted) -> Indexing {
        Indexing {
            chunks,
            is_wanted,
            indexed: None,
            names: Vec::new(),
            text: Vec::new(),
        }
    }

    fn ended(mut self) -> Indexing {
        self.advance(self.names.len());
        self
    }

    /// Indexes the files before this one; those without bytes are never received.
    fn advance(&mut self, file: usize) {
        while let Some(indexed) = self.indexed.as_mut().filter(|indexed| indexed.len() < file) {
            let name = std::mem::take(&mut self.names[indexed.len()]);
            let bytes = std::mem::take(&mut self.text);
            match IndexedFile::of(&SourceFile { name, bytes }) {
                Some(complete) => indexed.push(complete),
                None => self.indexed = None,
            }
        }
    }
}

impl FileSink for Indexing {
    fn begin(&mut self, files: &[(&str, usize)]) -> bool {
        self.indexed = (self.is_wanted)(files).then(Vec::new);
        if self.indexed.is_some() {
            self.text.clear();
            self.names = files.iter().map(|(name, _)| (*name).to_owned()).collect();
        }
        self.chunks.begin(files)
    }

    fn take(&mut self, file: usize, bytes: &[u8]) {
        self.chunks.take(file, bytes);
        if self.indexed.is_some() {
            self.advance(file);
            self.text.extend_from_slice(bytes);
        }
    }
}
