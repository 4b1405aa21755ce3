//! The warnings of `validate` about the configsets of one commit.

use std::collections::BTreeSet;

use treekeeper_formats::{Document, Format};
use treekeeper_model::code::Code;
use treekeeper_model::{ContentFault, DesiredTree, ZnodePath};

use super::contradictions::{missing_files, of_config, of_schema};
use super::definition::Schema;
use super::finding::{Contradiction, FINDINGS_SHOWN_MAX};
use super::resources::Resources;
use super::updates::is_schemaless;
use crate::cloud::OwnFiles;
use crate::config::SolrConfig;
use crate::documents::Documents;
use crate::layout::{CONFIG_FILE, MISPLACED, configset_of};
use crate::overlay::JSON_FILES;
use crate::xml::{FileSet, path_of};

/// Returns a warning for the first contradictions in each configset, apart from those in encrypted files.
pub fn contradictions(desired: &DesiredTree) -> Vec<ContentFault> {
    let tree = &desired.tree;
    let mut found = Vec::new();
    for id in tree.walk().filter(|id| tree.name(*id) == CONFIG_FILE) {
        let path = tree.path(id);
        let Some(configset) = path.parent() else { continue };
        if desired.encrypted.contains_key(&path) {
            continue;
        }
        if configset_of(&configset).is_some_and(|top| tree.find(&top.join(CONFIG_FILE)).is_none()) {
            found.push(ContentFault {
                code: Code::MISPLACED_CONFIG,
                path: path.clone(),
                data: tree.content(id).data.clone(),
                at: 0,
                problem: MISPLACED.to_owned(),
            });
        }

        let documents = Documents::of(FileSet::of_desired(desired, &configset), []);
        if configset.parent().is_some_and(|it| it.name() == "configs") {
            found.extend(conversion(&path, &documents));
        }
        let all = of_configset(desired, &configset, &documents);
        for (count, Contradiction { element, fault }) in (1..=FINDINGS_SHOWN_MAX).zip(&all) {
            let mut problem = format!("contradicts its configset: {} is {}", fault.subject, fault.cause);
            if count == FINDINGS_SHOWN_MAX && all.len() > count {
                problem += &format!(" (and {} more)", all.len() - count);
            }
            let data = &documents.files.0[&*element.file];
            // The JSON parser keeps no offsets.
            let at = if JSON_FILES.contains(&&*element.file) {
                Document::new(data, Format::Json)
                    .text
                    .find(&element.text)
                    .unwrap_or(0)
            } else {
                element.at
            };
            found.push(ContentFault {
                code: Code::CONTRADICTORY_CONFIGSET,
                path: path_of(&configset, &element.file),
                data: data.clone(),
                at,
                problem,
            });
        }
    }
    found
}

/// Returns the warning that Solr will stop reading the `schema.xml` of the configuration at `path`.
fn conversion(path: &ZnodePath, documents: &Documents) -> Option<ContentFault> {
    let config = SolrConfig::of(documents, &OwnFiles::default());
    if !config.converts_schema() {
        return None;
    }
    let factory = config.enabled("schemaFactory").next();
    let mut problem = format!(
        "lets Solr convert schema.xml to a managed schema, after which edits of schema.xml have no \
         effect: {} <schemaFactory class=\"ClassicIndexSchemaFactory\"/>",
        if factory.is_some() {
            "replace the schemaFactory with"
        } else {
            "add"
        }
    );
    if is_schemaless(&config) {
        problem += ", and turn schemaless mode off";
    }
    let place = factory
        .filter(|it| &*it.file == CONFIG_FILE)
        .or(config.xml.root.as_ref())?;
    let data = &documents.files.0[CONFIG_FILE];
    Some(ContentFault {
        code: Code::REPLACED_SCHEMA,
        path: path.clone(),
        data: data.clone(),
        at: place.at,
        problem,
    })
}

fn of_configset<'a>(
    desired: &DesiredTree,
    configset: &ZnodePath,
    documents: &'a Documents,
) -> Vec<Contradiction<'a>> {
    let config = SolrConfig::of(documents, &OwnFiles::default());
    let main = config.schema_file();
    let is_encrypted = |file: &str| desired.encrypted.contains_key(&path_of(configset, file));
    // A mount that does not trim can add to files that only ZooKeeper has.
    let has_all_files = desired
        .mounted
        .iter()
        .rfind(|it| configset.is_within(&it.at))
        .is_some_and(|mount| mount.trims);

    let mut resources = Resources::new(&documents.files);
    let mut found = Vec::new();
    for file in [main].into_iter().chain(config.other_schemas()) {
        let xml = documents.xml(file);
        let schema = Schema::of(xml, &mut resources);
        if (file == main || !documents.has(main)) && !config.files().any(is_encrypted) {
            found.extend(of_config(&config, &schema));
        }
        if xml.files.iter().any(|file| is_encrypted(file)) {
            continue;
        }
        found.extend(of_schema(xml, &schema));
        if has_all_files {
            found.extend(missing_files(xml, documents));
        }
    }
    let mut seen = BTreeSet::new();
    found.retain(|it| seen.insert(it.fault.clone()));
    found
}
