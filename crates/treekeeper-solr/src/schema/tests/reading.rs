//! A field is found wherever Solr finds it, and only certain knowledge blocks.

use insta::assert_snapshot;
use treekeeper_model::{SecretPaths, ZnodePath};

use super::{INT, Index, Indexes, SchemaCheck, TYPES, files, include, messages, price, status};
use crate::cloud::OwnFiles;
use crate::documents::Documents;
use crate::{ConfigsetUsers, FileSet};

/// Changes the type of `price`, which the index holds, and returns whether each finding blocks.
fn blocks(schema: Option<&str>, configset: impl Fn(&str) -> FileSet) -> Vec<bool> {
    let own = OwnFiles {
        config: None,
        schema: schema.map(str::to_owned),
    };
    let name = "products".to_owned();
    let [before, after] = ["pint", "plong"].map(|kind| Documents::of(configset(kind), [&own]));
    let users = ConfigsetUsers {
        collections: vec![name.clone()],
        unknown: Vec::new(),
        own_files: [(name.clone(), own)].into(),
    };
    let mut check = SchemaCheck::of(
        &ZnodePath::fixed("/configs/shop"),
        [&before, &after],
        &users,
        &SecretPaths::default(),
    );
    check.may_block = true;
    let indexes = Indexes {
        by_collection: [(name, Index::of(&status(&[INT])))].into(),
        ..Indexes::default()
    };
    check
        .findings(Some(&indexes))
        .iter()
        .filter(|it| !it.is_note())
        .map(|it| it.blocks)
        .collect()
}

#[test]
fn entity_files_are_part_of_the_schema() {
    let schema = format!("<?xml version='1.0'?><!DOCTYPE schema [<!-- <!ENTITY a SYSTEM 'gone'> -->
        <!ENTITY a SYSTEM 'x/a.xml'><!ENTITY b PUBLIC 'id' \"b.xml\">]><schema version='1.6'>{TYPES}&a;<!-- &a; --></schema>");
    let with = |kind: &str| {
        files(
            "",
            &[
                ("schema.xml", &schema),
                (
                    "x/a.xml",
                    "\u{feff}<?xml encoding='UTF-8'?><field name='é' type='pint'/>\r\n&b;",
                ),
                ("b.xml", &price(kind)),
            ],
        )
    };
    assert_eq!(blocks(None, with), [true]);

    let looping = files("", &[("schema.xml", &schema), ("x/a.xml", "&a;&a;")]);
    assert!(messages(&with("pint"), &looping).contains("cycle"));
}

#[test]
fn indirectly_referenced_entity_file_is_part_of_the_schema() {
    let schema = |value: &str| {
        format!(
            "<!DOCTYPE schema [<!ENTITY file SYSTEM 'b.xml'><!ENTITY inner \"<!-- x -->&file;\">
            <!ENTITY chosen '{value}'>]><schema version='1.6'>{TYPES}&chosen;</schema>"
        )
    };
    let with = |kind: &str| files("", &[("schema.xml", &schema("&inner;")), ("b.xml", &price(kind))]);
    assert_eq!(blocks(None, with), [true]);

    let looping = schema("&chosen;&chosen;&file;");
    let looping = files("", &[("schema.xml", &looping), ("b.xml", &price("pint"))]);
    assert!(messages(&with("pint"), &looping).contains("schema.xml is"));
}

#[test]
fn check_uses_the_schema_file_configured_for_the_collection() {
    let nested = format!(
        "<!-- <a> --><schema version='1.6'>{TYPES}{}</schema>",
        include("../price.xml")
    );
    let beside = |kind: &str| {
        files(
            "",
            &[
                ("de/main.xml", &nested),
                ("en/main.xml", "<schema/>"),
                ("price.xml", &price(kind)),
            ],
        )
    };
    let alone = |kind: &str| {
        let mut files = beside(kind);
        files.0.remove("schema.xml");
        files
    };
    assert_eq!(blocks(Some("de/main.xml"), beside), [true]);
    assert!(blocks(Some("en/main.xml"), beside).is_empty());
    assert_eq!(blocks(None, beside), [false]);
    assert_eq!(blocks(None, alone), [true]);
}

#[test]
fn type_change_in_a_property_default_warns_without_blocking() {
    assert_eq!(
        blocks(None, |kind| files(&price(&format!("${{type:{kind}}}")), &[])),
        [false]
    );
}

#[test]
fn names_are_read_in_the_declared_encoding() {
    let said = |encoding| {
        let [before, after] = ["pint", "plong"].map(|kind| {
            let head = format!("<?xml version='1.0' encoding='{encoding}'?><field type='{kind}' name='");
            let mut files = files(&include("a.xml"), &[]);
            files.0.insert(
                "a.xml".to_owned(),
                [head.as_bytes(), b"\xf6\xe2\xe5\xf2'/>"].concat().into(),
            );
            files
        });
        messages(&before, &after)
    };
    assert!(said("windows-1251").starts_with("цвет: pint -> plong"));
    assert_snapshot!(said("IBM855"), @"the schema: a.xml uses an unknown encoding. treekeeper cannot determine the effect on products.");
}

#[test]
fn repeated_includes_are_limited_by_total_element_count() {
    let dense = format!("<fields>{}</fields>", "<a/>".repeat(10_000));
    let after = files(&include("dense.xml").repeat(900), &[("dense.xml", &dense)]);
    assert!(messages(&files("", &[]), &after).contains("150000 elements"));
}
