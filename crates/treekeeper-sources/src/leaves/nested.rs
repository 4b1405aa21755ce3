//! Flattening of the nested maps and lists of YAML and JSON into leaves.

use std::ops::Range;

use treekeeper_formats::graph::{Graph, Value};
use treekeeper_formats::yaml;
use treekeeper_model::Separator;
use treekeeper_model::code::Code;
use treekeeper_treefile::budget::Budget;

use super::{Fault, Leaf, Reading, has_slash_in_brackets, pay_for, slash_in_key};
use crate::LayerLimits;

/// Returns the documents of a YAML file.
pub(super) fn of_yaml(
    text: &str,
    separator: Separator,
    limits: &LayerLimits,
    budget: &Budget,
) -> Result<Reading, Fault> {
    let yaml = yaml::read(text)?;
    match yaml.first_tagged {
        None => flattened(&yaml.graph, separator, limits, budget),
        Some(at) => Err(Fault {
            code: Code::ANCHOR_OR_TAG,
            message: "YAML tags are not supported".to_owned(),
            at,
            help: "remove the tag, or put a value that begins with ! in quotes",
        }),
    }
}

/// Returns the leaves of each document, and the duplicate keys.
pub(super) fn flattened(
    graph: &Graph,
    separator: Separator,
    limits: &LayerLimits,
    budget: &Budget,
) -> Result<Reading, Fault> {
    let flattener = Flattener {
        graph,
        separator,
        limits,
        budget,
    };
    let duplicate = |key: &usize| {
        let key = &graph.nodes[*key];
        let message = format!("duplicate key {}", key.spelling().unwrap_or_default());
        Fault::ambiguous(message, key.at.clone())
    };
    let documents = graph.documents.iter().map(|top| flattener.document(*top));
    Ok(Reading {
        documents: documents.collect::<Result<_, _>>()?,
        faults: graph.duplicates.iter().map(duplicate).collect(),
    })
}

struct Flattener<'a> {
    graph: &'a Graph,
    separator: Separator,
    limits: &'a LayerLimits,
    budget: &'a Budget,
}

impl Flattener<'_> {
    fn document(&self, top: usize) -> Result<Vec<Leaf>, Fault> {
        let node = &self.graph.nodes[top];
        let mut leaves = Vec::new();
        let not_a_map = |what| {
            Fault::syntax(
                format!("the file contains {what}, not a map of keys"),
                node.at.clone(),
            )
        };
        match &node.value {
            Value::Map(entries) => self.map(entries, "", &mut leaves)?,
            Value::List(_) => return Err(not_a_map("a list")),
            _ if node.is_null() => {}
            _ => return Err(not_a_map("a single value")),
        }
        Ok(leaves)
    }

    /// Adds the leaves of a map's entries below the path `parent`.
    fn map(&self, entries: &[(usize, usize)], parent: &str, leaves: &mut Vec<Leaf>) -> Result<(), Fault> {
        let nodes = &self.graph.nodes;
        let allowed = self.limits.child_names_bytes;
        let mut bytes = 0;
        for (key, value) in entries {
            let at = &nodes[*key].at;
            let Some(name) = nodes[*key].spelling() else {
                return Err(Fault::syntax(
                    "a key must be a string, not a map or a list",
                    at.clone(),
                ));
            };

            bytes += name.len();
            if bytes > allowed {
                return Err(Fault {
                    code: Code::CHILD_NAMES_TOO_LONG,
                    message: format!("the keys up to this point total {bytes} bytes; the limit is {allowed}"),
                    at: at.clone(),
                    help: "nest the keys, or raise limits.child_names_bytes; ZooKeeper lists all children in \
                           one reply",
                });
            }

            // Such a slash is part of the key, but would split it into two znodes. Between brackets, Spring
            // takes every character literally.
            if has_slash_in_brackets(name) || (self.separator == Separator::Slash && name.contains('/')) {
                return Err(slash_in_key(name, at.clone()));
            }
            let path = match (parent, name) {
                // The empty key holds the value of a key that also has children, or that of the mount point.
                (_, "") if nodes[*value].spelling().is_some() => parent.to_owned(),
                (_, "") => return Err(Fault::syntax("a key is empty", at.clone())),
                ("", name) => name.to_owned(),
                (parent, name) => format!("{parent}{}{name}", self.separator.sign()),
            };
            self.value(*value, path, at, leaves)?;
        }
        Ok(())
    }

    /// Adds the leaves of the value at `path`; null and an empty map or list are an empty znode.
    fn value(
        &self,
        index: usize,
        path: String,
        at: &Range<usize>,
        leaves: &mut Vec<Leaf>,
    ) -> Result<(), Fault> {
        let bytes = path.len();
        let allowed = self.limits.path_bytes;
        if bytes > allowed {
            return Err(Fault {
                code: Code::PATH_TOO_LONG,
                message: format!("the path of this key is {bytes} bytes; the limit is {allowed}"),
                at: at.clone(),
                help: "the limit is set by limits.path_bytes",
            });
        }

        let node = &self.graph.nodes[index];
        match &node.value {
            Value::Map(entries) if !entries.is_empty() => self.map(entries, &path, leaves)?,
            Value::List(items) if !items.is_empty() => {
                for (number, item) in items.iter().enumerate() {
                    let item_at = &self.graph.nodes[*item].at;
                    self.value(*item, format!("{path}[{number}]"), item_at, leaves)?;
                }
            }
            _ => {
                let text = match node.spelling() {
                    Some(text) if !node.is_null() => text.to_owned(),
                    _ => String::new(),
                };
                let at = at.clone();
                let leaf = Leaf {
                    path,
                    text,
                    at,
                    is_empty_map: matches!(node.value, Value::Map(_)),
                };
                pay_for(&leaf, leaves.last(), self.budget)?;
                leaves.push(leaf);
            }
        }
        Ok(())
    }
}
