//! The configuration's documentation, generated from the table of keys: an example file, and treekeeper.toml(5).

use clap_mangen::roff::{Roff, bold, italic, roman};
use treekeeper_config::{KeyEntry, sections};

use super::fold;

/// The width of comments.
const COLUMNS: usize = 98;

const INTRODUCTION: &str = "The machine configuration of treekeeper, with every key and its default. \
                            Flags override the environment, which overrides this file. An unknown key is \
                            an error. `treekeeper config check` validates the file, and `treekeeper config \
                            show` shows where each value comes from.";
const VARIABLES: &str = "Every key can also be set in the environment: for example, TREEKEEPER_GIT_URL sets \
                         git.url. In a variable, write a list as in this file, or as comma-separated values.";

/// Returns a file that has every key as a comment.
pub fn example() -> String {
    let mut text = comment(INTRODUCTION) + &comment(VARIABLES);
    for section in sections() {
        text.push('\n');
        text.push_str(&comment(&section.about));
        if !section.name.is_empty() {
            let mark = if section.is_harmless { "" } else { "#" };
            text.push_str(&format!("{mark}[{}]\n", section.name));
        }
        for key in &section.keys {
            text.push('\n');
            text.push_str(&comment(&sentence(key)));
            text.push_str(&format!("#{} = {}\n", key.name(), key.value));
        }
    }
    text
}

/// Returns a key's description, followed by the behavior when the key is unset.
fn sentence(key: &KeyEntry) -> String {
    format!("{} {}", key.about, key.otherwise).trim_end().to_owned()
}

fn comment(text: &str) -> String {
    let lines = fold::fold(text, COLUMNS, 0);
    lines.iter().map(|line| format!("# {line}\n")).collect()
}

/// Returns the manual page of the configuration file.
pub fn manual() -> String {
    // In roff, TH is the title, SH a heading, PP a paragraph, TP a tagged paragraph and br a line break.
    let mut page = Roff::new();
    let source = concat!("treekeeper ", env!("CARGO_PKG_VERSION"));
    page.control("TH", ["treekeeper.toml", "5", "", source]);
    page.control("SH", ["NAME"]);
    page.text([roman("treekeeper.toml - machine configuration of treekeeper(1)")]);
    page.control("SH", ["DESCRIPTION"]);
    page.text([roman(INTRODUCTION)]);
    page.control("PP", []);
    page.text([roman(VARIABLES)]);

    for section in sections() {
        let title = match section.name.as_str() {
            "" => "BEFORE THE FIRST SECTION".to_owned(),
            name => format!("[{name}]"),
        };
        page.control("SH", [title.as_str()]);
        page.text([roman(&section.about)]);
        for key in &section.keys {
            page.control("TP", []);
            let value = format!(" = {}", key.value);
            page.text([bold(key.name()), roman(value)]);
            page.text([roman(sentence(key))]);
            page.control("br", []);
            page.text([italic(key.variable.as_str())]);
        }
    }

    page.control("SH", ["FILES"]);
    page.text([roman(
        "treekeeper reads /etc/treekeeper/treekeeper.toml, and then treekeeper/treekeeper.toml in the user's \
         configuration directory. The second file overrides the first. --config or TREEKEEPER_CONFIG selects \
         another file instead.",
    )]);
    page.control("SH", ["SEE ALSO"]);
    page.text([roman("treekeeper(1), treekeeper-config(1)")]);
    page.render()
}
