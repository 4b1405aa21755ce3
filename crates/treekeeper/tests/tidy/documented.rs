//! Public items say what they are; fields and variants do so only where that helps.

use crate::scan::{Source, all_sources, report};

/// How a public item begins.
const ITEMS: &[&str] = &[
    "pub fn ",
    "pub async fn ",
    "pub const ",
    "pub static ",
    "pub struct ",
    "pub enum ",
    "pub trait ",
    "pub type ",
];

#[test]
fn public_items_are_documented() {
    let is_library = |source: &&Source| source.path.contains("/src/");
    let faults: Vec<String> = all_sources()
        .iter()
        .filter(is_library)
        .flat_map(undocumented)
        .collect();
    report(&faults);
}

fn undocumented(source: &Source) -> Vec<String> {
    let production = source.production();
    let mut faults = Vec::new();
    let (mut is_documented, mut is_attribute) = (false, false);
    // What is compiled for tests only is an empty line in `production`.
    for (number, (line, code)) in source.text.lines().zip(production.lines()).enumerate() {
        let text = line.trim();
        if text.starts_with("///") {
            is_documented = true;
        } else if is_attribute || text.starts_with("#[") {
            is_attribute = !text.ends_with(']');
        } else {
            let is_item = ITEMS.iter().any(|item| code.trim_start().starts_with(item));
            if is_item && !is_documented {
                faults.push(format!("{}:{}: has no doc comment", source.path, number + 1));
            }
            is_documented = false;
        }
    }
    faults
}

#[test]
fn undocumented_public_item_is_detected() {
    let found = |text: &str| undocumented(&Source::made("crates/x/src/a.rs", text)).len();
    assert_eq!(found("pub fn x() {}\n"), 1);
    assert_eq!(found("/// X.\n\npub fn x() {}\n"), 1);
    assert_eq!(found("impl A {\n    pub const B: u8 = 1;\n}\n"), 1);
    assert_eq!(
        found("/// X.\n#[derive(\n    Debug,\n)]\npub struct X {\n    pub field: u8,\n}\n"),
        0
    );
    assert_eq!(found("pub(crate) fn x() {}\n#[cfg(test)]\npub fn y() {}\n"), 0);
}
