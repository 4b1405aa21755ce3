//! The `[[collection]]` entries of the repository file.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use toml::Spanned;
use treekeeper_model::code::Code;
use treekeeper_model::{DesiredTree, SourceFile};
use treekeeper_solr::DeclaredCollection;
use treekeeper_treefile::{Diagnostic, Label};

/// The declared collections by name, each with its place.
#[derive(Clone, Debug, Default)]
pub struct Collections(BTreeMap<String, (DeclaredCollection, Label)>);

impl Collections {
    /// Checks the entries of one file; an error has its position.
    pub(super) fn of(
        entries: Vec<Spanned<DeclaredCollection>>,
        file: &Arc<SourceFile>,
    ) -> Result<Collections, (String, Range<usize>)> {
        let mut all = BTreeMap::new();
        for entry in entries {
            let span = entry.span();
            let collection = entry.into_inner();
            collection.check().map_err(|message| (message, span.clone()))?;
            let name = collection.name.clone();
            if all.contains_key(&name) {
                return Err((format!("the collection {name} is declared twice"), span));
            }
            all.insert(name, (collection, Label::new(file, span)));
        }
        Ok(Collections(all))
    }

    /// Adds those of a later layer, which replace the entries with their names.
    pub fn add_layer(&mut self, later: Collections) {
        self.0.extend(later.0);
    }

    /// Returns the collections in the order of their names.
    pub fn list(&self) -> Vec<DeclaredCollection> {
        self.0
            .values()
            .map(|(collection, _)| collection.clone())
            .collect()
    }

    /// Warns of the configsets and schemas that the repository lacks.
    pub fn warnings(&self, desired: &DesiredTree) -> impl Iterator<Item = Diagnostic> {
        self.0.values().filter_map(|(collection, label)| {
            let message = collection.warning(desired)?;
            Some(Diagnostic::new(Code::MISSING_CONFIGSET, message, label.clone()))
        })
    }
}
