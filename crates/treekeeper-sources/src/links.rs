//! Detection of dangling and circular links in tree files. A client that follows such a link gets an error, but they
//! are only warnings, because a target that no file defines may still exist in the live tree.

use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::links::{self, KnownZnodes, LinkError};
use treekeeper_model::{DesiredTree, NodeId, Properties, SourceFile, ZnodePath, decode};
use treekeeper_treefile::{self as treefile, Diagnostic, FileTree, Label};

use super::Rules;
use super::origin::origins;

/// The maximum number of warnings: any more usually have the same cause.
const WARNINGS_MAX: usize = 100;

/// A link that can't be followed.
struct Dangling {
    node: ZnodePath,
    /// The stored key, ` ->` or ` =>` included.
    key: String,
    why: LinkError,
}

/// Returns warnings for the links that can't be followed in `desired`, located in its source `files`.
///
/// Links into a reserved root are skipped, because no file defines those znodes.
pub fn dangling_links(files: &[Arc<SourceFile>], desired: &DesiredTree, rules: &Rules) -> Vec<Diagnostic> {
    let found = dangling(desired);
    if found.is_empty() {
        return Vec::new();
    }

    // Desired trees keep no source locations, so the files are parsed again when there is a warning.
    let parse =
        |file: &Arc<SourceFile>| treefile::parse_with(Arc::clone(file), &rules.parse_limits, &rules.files).0;
    let trees: Vec<FileTree> = files.iter().map(parse).collect();

    let warning = |link: &Dangling| {
        let origins = origins(&trees, rules, &link.node)?;
        let property = origins
            .properties
            .iter()
            .find(|property| property.key == *link.key)?;
        let label = Label::new(&property.origin.source, property.origin.span());
        let help = "correct the path or define the znode; ignore this warning if an application \
                 creates the znode";
        Some(Diagnostic::new(Code::DANGLING_LINK, message(link), label).with_help(help))
    };

    let mut warnings: Vec<Diagnostic> = found.iter().filter_map(warning).collect();
    warnings.sort_by_key(|warning| (warning.primary.source.name.clone(), warning.primary.span.start));
    warnings
}

fn message(link: &Dangling) -> String {
    match root_cause(&link.why) {
        LinkError::NoNode { missing, .. } => {
            format!("broken link: no tree file defines {missing}")
        }
        LinkError::LinkLoop(_) => "this link is circular".to_owned(),
        LinkError::NoKey(key) => format!("broken link: the target has no property {key}"),
        other => format!("broken link: {other}"),
    }
}

/// Returns why the last property link of a chain can't be followed.
fn root_cause(error: &LinkError) -> &LinkError {
    match error {
        LinkError::BadPropertyLink { cause, .. } => root_cause(cause),
        other => other,
    }
}

fn dangling(desired: &DesiredTree) -> Vec<Dangling> {
    let tree = &desired.tree;
    let mut known = KnownZnodes::default();
    let mut found = Vec::new();
    for id in tree.walk() {
        for key in link_keys(desired, id) {
            let node = tree.path(id);
            let Err(why) = followed(&node, &key, desired, &mut known) else {
                continue;
            };
            let is_reserved = matches!(root_cause(&why), LinkError::NoNode { missing, .. }
                if ZnodePath::parse(missing).is_ok_and(|path| path.is_reserved()));
            if !is_reserved {
                found.push(Dangling { node, key, why });
            }
            if found.len() == WARNINGS_MAX {
                return found;
            }
        }
    }
    found
}

/// Returns the keys of a node's links; few nodes have any, so the data are searched before they are decoded.
fn link_keys(desired: &DesiredTree, id: NodeId) -> Vec<String> {
    let data = &desired.tree.content(id).data;
    if memchr::memmem::find(data, b">\":").is_none() {
        return Vec::new();
    }
    let properties = decode(data).into_properties();
    let keys = properties.iter().filter_map(|(key, _)| key.as_str());
    let is_link = |key: &&str| key.ends_with(" ->") || key.ends_with(" =>");
    keys.filter(is_link).map(str::to_owned).collect()
}

/// Follows a link within the desired tree.
fn followed(
    node: &ZnodePath,
    key: &str,
    desired: &DesiredTree,
    known: &mut KnownZnodes,
) -> Result<(), LinkError> {
    let at = if node.is_root() { "" } else { node.as_str() };
    // The resolver names each znode that it lacks; supply that znode, and resolve again.
    loop {
        // The key of a symbolic link ends in ` ->`, and that of a property link in ` =>`.
        let result = match key.strip_suffix(" ->") {
            Some(name) => links::resolve(&format!("{at}/{name}"), known).map(drop),
            None => links::property(at, key.trim_end_matches(" =>"), known).map(drop),
        };
        let Err(LinkError::Need(path)) = result else {
            return result;
        };
        let properties = desired.data_at(&path).map(|data| {
            if path.is_root() {
                Properties::default()
            } else {
                decode(data).into_properties()
            }
        });
        known.learn(path, properties);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warned(files: &[(&str, &str)]) -> String {
        let files: Vec<_> = files
            .iter()
            .map(|(name, text)| {
                Arc::new(SourceFile {
                    name: (*name).to_owned(),
                    bytes: text.as_bytes().to_vec(),
                })
            })
            .collect();
        let rules = Rules::default();
        let (desired, diagnostics) = crate::read(&files, &rules);
        assert!(diagnostics.is_empty(), "{}", diagnostics[0].message);
        let found = dangling_links(&files, &desired.unwrap(), &rules);
        let line = |found: &Diagnostic| {
            let (line, column) = found.place();
            format!(
                "{}:{line}:{column} {}\n",
                found.primary.source.name, found.message
            )
        };
        found.iter().map(line).collect()
    }

    #[test]
    fn dangling_and_circular_links_produce_warnings() {
        insta::assert_snapshot!(warned(&[
            ("a.zk", "/a\n  b -> /c/d\n  x -> y\n  y -> x\n  up -> ../c\n  n => /c n\n  m => /c/d/e m\n"),
            ("c.zk", "/c\n  k = 1\n  l -> /a/b\n"),
        ]), @"
        a.zk:2:3 broken link: no tree file defines /c/d
        a.zk:3:3 this link is circular
        a.zk:4:3 this link is circular
        a.zk:6:3 broken link: the target has no property n
        a.zk:7:3 broken link: no tree file defines /c/d
        c.zk:3:3 broken link: no tree file defines /c/d
        ");
    }

    #[test]
    fn valid_links_and_links_to_reserved_znodes_produce_no_warnings() {
        let files = [
            (
                "a.zk",
                "/a\n  c -> /b/c\n  r -> ../b/link/d\n  h -> /hosts/web-1\n  v => /hosts version\n  n => ../b n\n",
            ),
            ("b.zk", "/b\n  n = 1\n  link -> /b/c\n  /c\n    /d\n"),
        ];
        assert_eq!(warned(&files), "");
        assert_eq!(warned(&[("a.zk", "/a\n  l -> /b\n"), ("b.zkx", "/b\n")]), "");
    }
}
