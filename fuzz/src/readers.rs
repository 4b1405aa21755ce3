//! The laws of the readers of properties, YAML leaves, XML, backups and ledgers.

use std::sync::Arc;

use treekeeper_formats::{Document, Format};
use treekeeper_model::backup::{PartName, read_index};
use treekeeper_model::cluster::LEDGER_PATH;
use treekeeper_model::record::Record;
use treekeeper_model::{Layout, Mount, Observed, SourceFile};
use treekeeper_promotion::Ledger;
use treekeeper_sources::{LayerLimits, leaves};

/// A properties file: see [`keys`].
pub fn properties(bytes: &[u8]) {
    document(bytes, Format::Properties);
    keys(bytes, "a.properties");
}

/// A YAML file: see [`keys`].
pub fn yaml(bytes: &[u8]) {
    document(bytes, Format::Yaml);
    keys(bytes, "a.yaml");
}

/// An XML document or fragment: see [`document`].
pub fn xml(bytes: &[u8]) {
    document(bytes, Format::Xml);
    document(bytes, Format::XmlFragment);
}

/// A syntax error is at a character of the text.
fn document(bytes: &[u8], format: Format) {
    let document = Document::new(bytes, format);
    if let Err(error) = document.values() {
        assert!(document.text.is_char_boundary(error.at), "{error:?}");
    }
}

/// Every key is within the file, and every diagnostic renders as safe text.
fn keys(bytes: &[u8], name: &str) {
    let file = Arc::new(SourceFile {
        name: name.to_owned(),
        bytes: bytes.to_vec(),
    });
    let mount = format!(r#"{{"at":"/m","from":"{name}","layout":"leaves","profiles":["prod"]}}"#);
    let mount: Mount = serde_json::from_str(&mount).expect("the mount is valid");
    assert_eq!(mount.layout, Layout::Leaves);
    let diagnostics = match leaves(&file, &mount, &LayerLimits::default()) {
        Ok(found) => {
            assert!(
                found
                    .leaves
                    .iter()
                    .all(|leaf| found.source.bytes.get(leaf.at.clone()).is_some())
            );
            found.warnings
        }
        Err(errors) => errors,
    };
    for text in diagnostics.iter().map(|it| it.render()) {
        assert!(text.chars().all(|it| it == '\n' || !it.is_control()));
    }
}

/// A backup, as its parts between NUL bytes, the index first: a znode comes back at its recorded size or not at all.
pub fn backup(bytes: &[u8]) {
    let parts: Vec<&[u8]> = bytes.split(|byte| *byte == 0).collect();
    for located in read_index(parts[0]).unwrap_or_default() {
        if let Ok(content) = located.content(|number| parts.get(number).copied()) {
            assert_eq!(content.len(), located.bytes);
        }
    }
    if let Some(name) = PartName::parse(&String::from_utf8_lossy(bytes)) {
        assert_eq!(PartName::parse(name.path().name()), Some(name));
    }
}

/// A promotion ledger: one that is read can be described, and is written so that it reads the same.
pub fn ledger(bytes: &[u8]) {
    let Observed::<Ledger>::Known(ledger) = Observed::parse(LEDGER_PATH, bytes) else {
        return;
    };
    assert!(
        ledger
            .latest()
            .is_none_or(|verdict| !verdict.sentence().is_empty())
    );
    assert_eq!(
        Observed::parse(LEDGER_PATH, &ledger.to_bytes()),
        Observed::Known(ledger)
    );
}
