//! The live Solr collections beside those that the deployed commit declares.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::reindex::DocumentCount;
use treekeeper_model::{printable, thousands};
use treekeeper_solr::{Collection, DeclaredCollection};
use treekeeper_status::ReindexReport;

use crate::output::table::table;

/// The collections of a cluster.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct CollectionsReport {
    pub collections: Vec<CollectionRow>,
    /// The collections that this command has created.
    pub created: Vec<String>,
    /// The collections that a dry run would create.
    pub would_create: Vec<String>,
    pub warnings: Vec<String>,
}

/// One collection.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct CollectionRow {
    pub name: String,
    pub state: CollectionState,
    /// The live configset, or else the declared one.
    pub configset: String,
    pub declared_configset: Option<String>,
    /// The live shards, without those that were split.
    pub shards: usize,
    pub replicas: usize,
    pub active_replicas: usize,
    pub aliases: Vec<String>,
    /// The reindex that is owed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reindex: Option<ReindexReport>,
    /// The schema changes after which searches can miss old documents, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub advised_reindexes: Vec<ReindexReport>,
}

/// How a collection compares with its declaration. Sizes are not compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema, strum::Display)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum CollectionState {
    Ok,
    /// It works, and is not declared.
    Undeclared,
    Missing,
    /// It does not exist, but an alias has its name.
    Alias,
    /// No core has ever registered, as during its creation or after an interrupted one.
    HalfCreated,
    /// A shard has no active replica.
    Down,
    OtherConfigset,
}

/// The targets of each alias, separated by commas.
pub type Aliases = BTreeMap<String, String>;

impl CollectionRow {
    /// Describes the owed and the advised reindexes in one line, since scripts take each line for a collection.
    fn reindexes(&self) -> String {
        let owed = self.reindex.iter().map(|reindex| match reindex.documents {
            Some(DocumentCount { old, total }) => format!("{} of {} old", thousands(old), thousands(total)),
            None => "owed".to_owned(),
        });
        let advised = self
            .advised_reindexes
            .iter()
            .map(|it| format!("advised for {}", it.advice()));
        Vec::from_iter(owed.chain(advised)).join("; ")
    }

    /// Returns the row of a collection that exists; `had_core` says whether a core of it has ever registered.
    pub fn live(
        live: &Collection,
        had_core: bool,
        declared: Option<&DeclaredCollection>,
        aliases: &Aliases,
    ) -> CollectionRow {
        let active_replicas = live.active_by_shard().iter().sum();
        let state = match declared {
            _ if active_replicas == 0 && !had_core => CollectionState::HalfCreated,
            _ if !live.serves_every_shard() => CollectionState::Down,
            None => CollectionState::Undeclared,
            Some(declared) if declared.configset != live.configset => CollectionState::OtherConfigset,
            Some(_) => CollectionState::Ok,
        };
        let own = aliases
            .iter()
            .filter(|(_, targets)| targets.split(',').any(|target| target == live.name));
        CollectionRow {
            name: live.name.clone(),
            state,
            configset: live.configset.clone(),
            declared_configset: declared.map(|it| it.configset.clone()),
            shards: live.shards.len(),
            replicas: live.shards.values().map(Vec::len).sum(),
            active_replicas,
            aliases: own.map(|(alias, _)| alias.clone()).collect(),
            reindex: None,
            advised_reindexes: Vec::new(),
        }
    }

    /// Returns the row of a declared collection that does not exist.
    pub fn absent(declared: &DeclaredCollection, aliases: &Aliases) -> CollectionRow {
        CollectionRow {
            name: declared.name.clone(),
            state: if aliases.contains_key(&declared.name) {
                CollectionState::Alias
            } else {
                CollectionState::Missing
            },
            configset: declared.configset.clone(),
            declared_configset: Some(declared.configset.clone()),
            shards: 0,
            replicas: 0,
            active_replicas: 0,
            aliases: Vec::new(),
            reindex: None,
            advised_reindexes: Vec::new(),
        }
    }

    /// Returns whether it is declared, and is not as declared.
    pub fn differs(&self) -> bool {
        self.declared_configset.is_some() && self.state != CollectionState::Ok
    }

    /// Describes a difference that no creation removes; safe to print.
    pub fn warning(&self) -> Option<String> {
        let declared = self.declared_configset.as_ref()?;
        let fault = match self.state {
            CollectionState::Ok | CollectionState::Undeclared | CollectionState::Missing => return None,
            CollectionState::Alias => "is the name of an alias, so the collection is not created".to_owned(),
            CollectionState::HalfCreated => {
                "is partially created: check Solr's log to see whether the creation has finished".to_owned()
            }
            CollectionState::Down => "has a shard with no active replica that accepts updates".to_owned(),
            CollectionState::OtherConfigset => format!(
                "uses the configset {}, but is declared with {declared}",
                printable(&self.configset)
            ),
        };
        Some(format!("{} {fault}", self.name))
    }
}

impl CollectionsReport {
    /// Returns the table; safe to print.
    pub fn text(&self) -> String {
        if self.collections.is_empty() {
            return "No collections exist, and no deployed commit declares any.\n".to_owned();
        }
        let mut rows = vec![
            [
                "COLLECTION",
                "STATE",
                "CONFIGSET",
                "SHARDS",
                "ACTIVE",
                "ALIASES",
                "REINDEX",
            ]
            .map(str::to_owned),
        ];
        for row in &self.collections {
            let cells = [
                row.name.clone(),
                row.state.to_string(),
                row.configset.clone(),
                row.shards.to_string(),
                format!("{}/{}", row.active_replicas, row.replicas),
                row.aliases.join(", "),
                row.reindexes(),
            ];
            rows.push(cells);
        }
        if self.collections.iter().all(|row| row.reindexes().is_empty()) {
            return table(rows.into_iter().map(|[cells @ .., _]| cells).collect::<Vec<_>>());
        }
        table(rows)
    }
}
