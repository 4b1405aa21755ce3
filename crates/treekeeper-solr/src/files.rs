//! The files of a configset as a plan leaves them: what they include, and which schema Solr reads.

use std::collections::BTreeSet;

use treekeeper_model::{LiveNode, LiveTree, printable};
use treekeeper_plan::Change;

use super::cloud::OwnFiles;
use super::config::{CLASSIC_SCHEMA, SolrConfig};
use super::configsets::{Configset, EssentialFile, SCHEMA_FILES};
use super::documents::Documents;
use super::hidden_edits;
use super::layout::{CONFIG_FILE, MISPLACED};
use super::overlay::OVERLAY_FILE;
use super::xml::FileSet;

/// A configset with the changes of a plan. Files are named relative to the configset.
pub(super) struct Files<'a> {
    pub configset: &'a Configset,
    pub live: &'a LiveTree,
    /// The files that the collections of the configset name.
    own: &'a BTreeSet<OwnFiles>,
    /// The configset after the plan.
    pub planned: Documents,
}

impl<'a> Files<'a> {
    /// Reads a configset as the plan leaves it.
    pub fn new(configset: &'a Configset, live: &'a LiveTree, own: &'a BTreeSet<OwnFiles>) -> Files<'a> {
        let mut files = FileSet::of_live(live, &configset.path);
        for (name, change) in &configset.changes {
            match change {
                Change::Create { data, .. } | Change::Set { data, .. } => {
                    files.0.insert(name.clone(), data.clone())
                }
                Change::Delete { .. } => files.0.remove(name),
            };
        }
        let planned = Documents::of(files, own);
        Files {
            configset,
            live,
            own,
            planned,
        }
    }

    /// Reads another version of the configset for the same collections.
    pub fn version(&self, files: FileSet) -> Documents {
        Documents::of(files, self.own)
    }

    /// Returns the essential file that the plan deletes, under a standard name or one that a collection gives.
    pub(crate) fn loss(&self) -> Option<EssentialFile> {
        let is_lost = |file: &str| self.before(file).is_some() && self.after(file).is_none();
        let of_own = |own: &OwnFiles| {
            if own.config.as_deref().is_some_and(is_lost) {
                return Some(EssentialFile::Config);
            }
            let is_schema_lost =
                own.schema.is_some() && is_lost(SolrConfig::of(&self.planned, own).schema_file());
            is_schema_lost.then_some(EssentialFile::Schema)
        };
        self.configset.loses.or_else(|| self.own.iter().find_map(of_own))
    }

    /// Returns a file as it is before the plan.
    pub fn before(&self, file: &str) -> Option<&LiveNode> {
        let top = self.live.find(&self.configset.path)?;
        let id = file
            .split('/')
            .try_fold(top, |id, name| self.live.child(id, name))?;
        Some(self.live.content(id))
    }

    fn after(&self, file: &str) -> Option<&[u8]> {
        match self.configset.changes.get(file) {
            Some(change) => change.data(),
            None => Some(&self.before(file)?.data),
        }
    }

    /// Returns the files that a file includes at any depth; `None` if they cannot all be known.
    pub(crate) fn included_by(&self, top: &str) -> Option<BTreeSet<String>> {
        let xml = self.planned.xml(top);
        let is_unread = |file: &String| self.before(file).is_some_and(LiveNode::is_unread);
        if xml.may_include_more || xml.files.iter().any(is_unread) {
            return None;
        }
        Some(xml.files.iter().filter(|file| *file != top).cloned().collect())
    }

    /// Returns the warnings about changes that Solr does not load as the commit means them; safe to print.
    pub fn warnings(&self) -> Vec<String> {
        let all = self
            .unread_schema_warnings()
            .into_iter()
            .chain(self.lost_include_warnings())
            .chain(self.overlay_warnings())
            .chain(self.conversion_warning())
            .chain(self.misplaced_warning());
        all.map(|warning| printable(&warning).into_owned()).collect()
    }

    /// Warns of edits to the configuration that Solr's overlay hides.
    fn overlay_warnings(&self) -> BTreeSet<String> {
        if !self.planned.has(OVERLAY_FILE) {
            return BTreeSet::new();
        }
        let before = self.version(FileSet::of_live(self.live, &self.configset.path));
        let usual = OwnFiles::default();
        let mut warnings = BTreeSet::new();
        for own in self.own.iter().chain(self.own.is_empty().then_some(&usual)) {
            let [old, new] = [&before, &self.planned].map(|version| SolrConfig::of(version, own));
            warnings.extend(hidden_edits::between(&old, &new).into_iter().map(|label| {
                format!(
                    "the change to {label} has no effect, because {}/{OVERLAY_FILE} replaces it: \
                     edit the overlay, or remove its entry with Solr's Config API",
                    self.configset.path
                )
            }));
        }
        warnings
    }

    fn misplaced_warning(&self) -> Option<String> {
        if self.after(CONFIG_FILE).is_some() || self.own.iter().any(|own| own.config.is_some()) {
            return None;
        }
        let nested = self
            .planned
            .files
            .0
            .keys()
            .find(|file| file.rsplit('/').next() == Some(CONFIG_FILE))?;
        Some(format!("{}/{nested} {MISPLACED}", self.configset.path))
    }

    /// Warns of changed files that git's schema includes and the live one does not: Solr inlines them when it saves it.
    fn lost_include_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for kept in self
            .configset
            .kept
            .iter()
            .filter(|change| matches!(change, Change::Set { .. }))
        {
            // The plan keeps this file's drift. Apply the omitted change to a copy to get git's version.
            let top = kept.path().name();
            if self.planned.xml(top).root.is_none() {
                continue;
            }
            let mut committed = self.configset.clone();
            committed.changes.insert(top.to_owned(), kept.clone());
            let in_git = Files::new(&committed, self.live, self.own);
            let Some(meant) = in_git.included_by(top) else {
                continue;
            };
            let Some(included) = self.included_by(top) else {
                continue;
            };

            for lost in meant
                .difference(&included)
                .filter_map(|file| self.configset.changes.get(file))
            {
                warnings.push(format!(
                    "the change to {} has no effect, because the live {top} no longer includes that file: \
                     capture or overwrite {top}",
                    lost.path()
                ));
            }
        }
        warnings
    }

    /// Returns whether the plan reverts Solr's conversion of `schema.xml`.
    pub(crate) fn reverts_conversion(&self) -> bool {
        let original = self.before("schema.xml.bak").or(self.before(CLASSIC_SCHEMA));
        original.is_some() && self.conversion_warning().is_some()
    }

    /// Warns if the plan deletes the managed schema so that Solr creates it again, at versions that it may have cached.
    fn conversion_warning(&self) -> Option<String> {
        let mut changes = SCHEMA_FILES
            .into_iter()
            .filter_map(|name| self.configset.changes.get(name));
        let deleted = changes.find(|change| change.data().is_none())?;
        (self.after(CLASSIC_SCHEMA).is_some() && self.schema_in_use().is_none()).then(|| {
            format!(
                "without {}, Solr converts {CLASSIC_SCHEMA} again and loses changes made through the Schema \
                 API; capture the managed schema, or use ClassicIndexSchemaFactory (Solr may also use a \
                 cached schema until it restarts)",
                deleted.path()
            )
        })
    }

    /// Returns a warning for each written schema that Solr does not read, or whose included files alone are written.
    fn unread_schema_warnings(&self) -> Vec<String> {
        let Some(read) = self.schema_in_use() else {
            return Vec::new();
        };
        // A file that the active schema also includes does take effect, so it needs no warning.
        let shared = self.included_by(&read).unwrap_or_default();
        let is_written = |file: &str| {
            !shared.contains(file)
                && self
                    .configset
                    .changes
                    .get(file)
                    .is_some_and(|change| change.data().is_some())
        };

        let mut warnings = Vec::new();
        for schema in SCHEMA_FILES.into_iter().filter(|schema| *schema != read) {
            if !is_written(schema)
                && !self
                    .included_by(schema)
                    .into_iter()
                    .flatten()
                    .any(|file| is_written(&file))
            {
                continue;
            }
            let cure = if schema == CLASSIC_SCHEMA {
                format!(
                    "add <schemaFactory class=\"ClassicIndexSchemaFactory\"/> to {CONFIG_FILE} and turn \
                     schemaless mode off"
                )
            } else if read == CLASSIC_SCHEMA {
                format!("remove ClassicIndexSchemaFactory from {CONFIG_FILE}")
            } else {
                "keep only one managed schema".to_owned()
            };
            warnings.push(format!(
                "the change to {}/{schema} has no effect, because Solr reads {read} instead: edit {read}, or \
                 {cure}",
                self.configset.path
            ));
        }
        warnings
    }

    /// Returns the schema that all collections read; `None` if that is unknown, or if Solr has yet to convert `schema.xml`.
    fn schema_in_use(&self) -> Option<String> {
        let of = |own: &OwnFiles| {
            SolrConfig::of(&self.planned, own)
                .schema_in_use()
                .map(str::to_owned)
        };
        let usual = of(&OwnFiles::default())?;
        self.own
            .iter()
            .all(|own| of(own).as_ref() == Some(&usual))
            .then_some(usual)
    }
}
